/*
 * Writes the checkpoint, which records each log's start and the point up to which it is synced in
 * place. checkpoint.h lays out the bytes.
 *
 * The file has two slots, and a write replaces the older one, so a torn write loses nothing. At
 * most one write is in flight. `sequence` rises only when a write is durable, so a caller that
 * needs its change on the disk waits until it reaches the current value + 1 + is_busy.
 *
 * Larger slots need a new file. A write that was in flight to the replaced file is repeated.
 */
#ifndef TOPICFS_STORE_JOURNAL_CHECKPOINTING_H
#define TOPICFS_STORE_JOURNAL_CHECKPOINTING_H

#include "store/journal/checkpoint.h"

/* A checkpoint is due this long after a sync that it does not record. */
#define STORE_CHECKPOINT_AGE_MS 5000

struct checkpointing {
	struct store *store;
	int fd;
	uint64_t sequence;
	size_t slot_len;
	unsigned file, req_file; /* `file` rises when the file is replaced */
	bool is_busy, is_wanted;
	int64_t due_ms; /* mono; 0 if nothing has changed */
	struct buf buf;
	struct disk_req req;
	uint64_t ring_start, ring_seed; /* what the write in flight permits and records */
	struct ckpt_growth {		/* a write to a larger file, on a helper thread */
		size_t slot_len;	/* 0: none is in flight */
		size_t failed_len;	/* this length is not tried again before it is needed */
		int fd;			/* of the new file once it has its name, or -1 */
		int sync_err;
	} growth;
};

/* Starts a write, or schedules another one if one is in flight. */
void ckpt_begin(struct checkpointing *c);
void ckpt_on_disk(struct checkpointing *c);
/* Blocking. */
MUST_CHECK int ckpt_write_now(struct checkpointing *c);
/* Makes room for one more partition. It blocks only if the background growth is late. */
MUST_CHECK int ckpt_reserve(struct checkpointing *c);
/* Call when req is complete. Returns true if it has replaced the file. */
bool ckpt_end_growth(struct checkpointing *c);

#endif
