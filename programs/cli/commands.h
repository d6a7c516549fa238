/* The subcommands that this folder implements. Each returns the exit status of the process. */
#ifndef TOPICFS_CLI_COMMANDS_H
#define TOPICFS_CLI_COMMANDS_H

#include "daemon/config/options.h"

/* The binary that lies there now takes over the mount. 0, or 1 with a sentence on stderr. */
int cmd_reload(const char *broker);
/* Waits until the cluster can do without the broker. Returns 0, or 1 with a message on stderr. */
int cmd_prepare_stop(const char *broker, const struct bridge_options *bridge);
/* Completes the backup in the object store. Returns 0, or 1 with a message on stderr. */
int cmd_backup(const char *broker, const struct bridge_options *bridge);
/* Figures beside the native file system's. argv[0] is "bench"; parses its own arguments. */
int cmd_bench(int argc, char **argv);
/* Certificates for brokers. argv[0] is "cert"; parses its own arguments. */
int cmd_cert(int argc, char **argv);
/* Writes the directories of a new cluster, or of more brokers. Parses its own arguments. */
int cmd_init(int argc, char **argv);
/* File operations without a mount. argv has the arguments that follow the options. */
int cmd_file(const struct bridge_options *bridge, int argc, char **argv);
/* Runs a command for each record of a queue. Returns 0 after SIGTERM or SIGINT, or 1. */
int cmd_work(const struct work_options *options);
int cmd_pipe(const struct pipe_options *options);
/* Runs a command next to a temporary broker, and ends as that command did. */
int cmd_sandbox(const struct sandbox_options *options);
/* Prints the current problems. Returns 0, 1 or 2. If broker is NULL, find_mount() decides. */
int cmd_health(const char *broker, const struct bridge_options *bridge, uint32_t timeout_ms,
	       bool prints_ok);
/* What flows, live. */
int cmd_top(const struct top_options *options);

#endif
