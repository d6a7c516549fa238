/*
 * Checks that the data directory of a standalone broker may start a cluster.
 *
 * A standalone broker keeps its transactions in __transaction_state, and a cluster keeps them in
 * __consumer_offsets. A cluster would therefore drop an open transaction, and leave an interrupted
 * commit half visible.
 */
#ifndef TOPICFS_DAEMON_STANDALONE_H
#define TOPICFS_DAEMON_STANDALONE_H

#include "lib/base/log.h"
#include "lib/disk/disk.h"

/* `disk` is the directory at `path`, whose store must not be open. Changes nothing, and accepts a
 * directory that is empty or already belongs to a cluster. Logs the reason for a failure. `level`
 * is the log level to restore after the inspection. */
MUST_CHECK int standalone_check_growth(struct disk *disk, const char *path, enum log_level level);

#endif
