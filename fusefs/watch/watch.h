/*
 * Reports new records to inotify. docs/internals/files.md#inotify has the design.
 *
 * FUSE neither reveals a watch nor lets a server raise an event. watch_table.c therefore infers
 * from the kernel's requests which inodes may be watched. watch_events.c decides which events are
 * due. A separate process, the *notifier*, raises each event by setting an mtime through the mount,
 * and watch_ops.c answers its requests.
 */
#ifndef TOPICFS_FUSEFS_WATCH_H
#define TOPICFS_FUSEFS_WATCH_H

#include "fusefs/fs.h"

struct watch_notifier {
	/* Asks the notifier to raise up to cnt events, and starts it if necessary. Does not wait.
	 * Returns 0 or a negative errno. */
	int (*ring)(struct watch_notifier *n, uint32_t cnt);
	int32_t pid; /* 0: it is not running */
};

struct watch_stats {
	uint64_t watch_cnt, event_cnt, failure_cnt;
};

/* Call before session_mount(). Borrows the notifier until watch_stop(). Fails with -ENOMEM. */
MUST_CHECK int watch_start(struct fs *fs, struct watch_notifier *notifier);
/* This and the following functions do nothing without watch_start(). */
void watch_stop(struct fs *fs);
/* Replies to the request if it is one of the notifier's. */
bool watch_serves(struct fs_req *req);
/* Call with each message from the kernel, before it is processed. */
void watch_on_request(struct fs *fs, enum fs_op op, uint64_t nodeid, uint32_t tid);
/* Call before the reply to a successful lookup. */
void watch_on_lookup(struct fs_req *req, uint64_t nodeid, const struct where *w);
void watch_on_forget(struct fs *fs, uint64_t nodeid, uint64_t lookup_cnt);
/* The partition may have new records. */
void watch_on_records(struct fs *fs, const struct be_partition *part);
struct watch_stats watch_stats(const struct fs *fs);

#endif
