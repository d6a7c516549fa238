/*
 * The subcommands that daemon/ implements. Each returns the exit status of the process.
 */
#ifndef TOPICFS_DAEMON_COMMANDS_H
#define TOPICFS_DAEMON_COMMANDS_H

#include "daemon/config/options.h"

/* Serves until SIGTERM or SIGINT. 0: a clean end; 1: anything else, told in the log. */
int cmd_broker(const struct broker_options *options);
/* The same without a data directory: the brokers elsewhere have the topics. */
int cmd_mount(const struct broker_options *options, char **argv);
/* The same through an HTTP gateway. */
int cmd_thin_mount(const struct thin_options *options);
/* Checks every batch of a data directory; a line on stdout for each fault. 0; 1: faults; 2: the
 * directory is in use or absent. */
int cmd_verify(const char *dir);
/* Batches and records of a data directory or one .meta file as JSON lines on stdout. As above. */
int cmd_dump(const char *path);
/* Says what of a cluster a stopped broker has; --yes: and makes it a broker alone. 0; 1:
 * nothing was changed; 2: the directory is in use, absent, or of no cluster. */
int cmd_rescue(const struct backup_options *options, const struct config *config);
/* Creates a data directory from an object store. Returns 0, or 1 with a message on stderr. */
int cmd_restore(const struct backup_options *options, const struct config *config);
/* Returns 0, 1 if objects are missing or corrupt, or 2 if the store cannot be read. */
int cmd_verify_bucket(const struct backup_options *options, const struct config *config);
/* A mount over HTTP, or for Kafka's clients. argv[0] is "http" or "kafka"; becomes the program
 * topicfs-http or topicfs-kafka, so it returns only where that is missing. */
int cmd_beside(char **argv);

#endif
