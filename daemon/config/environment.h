/*
 * Options and settings from environment variables, for --from-env.
 *
 * TOPICFS_LOG_LEVEL stands for --log-level, and TOPICFS_SET_LOG_ROLL_MS for the setting
 * log.roll.ms. An empty variable counts as unset, so that it can cancel a default of the container
 * image. An unknown setting is an error. Any other unknown TOPICFS_ variable only causes a warning,
 * because it may belong to another program. The variables that Kubernetes derives from the names of
 * services, such as TOPICFS_KAFKA_PORT, are ignored.
 */
#ifndef TOPICFS_DAEMON_CONFIG_ENVIRONMENT_H
#define TOPICFS_DAEMON_CONFIG_ENVIRONMENT_H

#include "daemon/config/config.h"

#include <getopt.h>
#include <stdio.h>

#define ENVIRONMENT_NAME_MAX 64

/* Returns the value of the option's variable, or NULL if it is unset or the option has none. */
const char *environment_option(const struct option *o, char ret_name[ENVIRONMENT_NAME_MAX]);
/* Applies the TOPICFS_SET_ variables. Fails with -EINVAL and a message that names the variable. */
MUST_CHECK int environment_settings(struct config *c, char ret_sentence[SENTENCE_MAX]);
/* Prints a warning for each TOPICFS_ variable that is neither a setting nor an option. The list of
 * tables ends with NULL. */
void environment_warn(const struct option *const *tables, FILE *out);

#endif
