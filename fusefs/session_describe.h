/* Describes a thin mount's caller to the broker, which cannot read this machine's /proc. */
#ifndef TOPICFS_FUSEFS_SESSION_DESCRIBE_H
#define TOPICFS_FUSEFS_SESSION_DESCRIBE_H

#include "lib/protocol/thin.h"

/*
 * Sets the request's process, name and caller. Both of its operations and its lock owner must
 * already be set, and the thread must be waiting for the reply. path is never NULL, and ino is the
 * file's st_ino. Only a read can return -EAGAIN. Then call again in a later round with the next
 * try_cnt, which starts at 0. The tries are bounded.
 */
MUST_CHECK int session_describe(int32_t tid, const char *path, uint64_t ino, unsigned try_cnt,
				struct thin_request *q);

#endif
