/* Finds out whether two hosts of `topicfs init` are one machine, as far as this machine can tell.
 */
#ifndef TOPICFS_CLI_INIT_HOSTS_H
#define TOPICFS_CLI_INIT_HOSTS_H

#include "programs/cli/init_files.h"

/* Looks up names at their first use. A name that cannot be resolved equals only itself. */
bool init_is_same_machine(struct init_broker *a, struct init_broker *b);

#endif
