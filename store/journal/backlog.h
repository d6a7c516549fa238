/*
 * Counts the appended bytes that the device does not have yet, writes them out early, and decides
 * which writers must wait (store_is_backlogged()). A byte is *dirty* until a write-out or a sync is
 * submitted for it. Each total is the sum of the partitions' counts.
 */
#ifndef TOPICFS_STORE_JOURNAL_BACKLOG_H
#define TOPICFS_STORE_JOURNAL_BACKLOG_H

#include "store/log/plog.h"

#define STORE_WRITE_OUTS 8U

struct part;

struct backlog {
	struct store *store;
	struct list dirty; /* the parts with dirty bytes */
	uint64_t dirty_bytes, submitted_bytes;
	bool has_waiters;
	int64_t report_ms; /* mono: no report before that */
	struct {
		struct disk_req req;
		struct segment *seg; /* referred to while req is in flight, or NULL */
	} outs[STORE_WRITE_OUTS];
};

void backlog_tick(struct backlog *b);
/* Returns false if the request is of another kind. */
bool backlog_on_disk(struct backlog *b, struct disk_req *req);
/* Moves the part's dirty bytes to one of its counts of submitted bytes, and later clears that. */
void backlog_submit(struct backlog *b, struct part *part, uint64_t *bytes);
void backlog_complete(struct backlog *b, uint64_t *bytes);
void backlog_drop(struct backlog *b, struct part *part);
/* Sends STORE_DRAINED if a writer waits. */
void backlog_wake(struct backlog *b);

#endif
