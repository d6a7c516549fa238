/* Describes a thin mount's caller to the broker, which cannot read this machine's /proc. */
#ifndef TOPICFS_FUSEFS_SESSION_DESCRIBE_H
#define TOPICFS_FUSEFS_SESSION_DESCRIBE_H

#include "protocol/thin.h"

/*
 * Sets the request's process, name and caller, except for the lock owner. Both of its operations
 * must be set, and the thread must be waiting for the reply. path and ino are those of the file.
 * After -EAGAIN, call again in a later round with the next try_cnt. The tries are bounded.
 */
MUST_CHECK int session_describe(int32_t tid, const char *path, uint64_t ino, unsigned try_cnt,
				struct thin_request *q);

#endif
