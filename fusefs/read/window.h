/*
 * Reading record by record. The opening comment of window.c describes the design.
 */
#ifndef TOPICFS_FUSEFS_WINDOW_H
#define TOPICFS_FUSEFS_WINDOW_H

#include "fusefs/file_ops.h"

#include "fusefs/read/merge.h"
#include "lib/record/record_wire.h"

/* The read state of one partition. */
struct feed {
	struct be_partition *part;
	int64_t next, stop; /* offsets; stop is -1 for a stream */
	int64_t end, back;  /* the log's end at open; how far find_ends() has walked back from it */
	int64_t wait_ts_ms; /* skip records before this time, which is in the future; -1: none */
	union {
		int64_t run_end;   /* for a range that ends at a time: all earlier records are in it
				    */
		int64_t quiet_end; /* for a watched key: no unread record is before this offset */
	};
	bool stale; /* the next read fails with ESTALE */
	bool has_ts;
	int64_t ts_ms; /* the timestamp of record `next`, if has_ts */
};

/* The state of an open file that is read record by record. */
struct window {
	struct buf text;
	uint64_t text_start; /* position of text.data[0] */
	struct feed *feeds;
	unsigned feed_cnt;
	struct merge heap; /* of the feeds; valid only during one search or fill */
	/* The search for the start and end: times in each partition, or `-N` across `all`. */
	enum { FIND_DONE, FIND_EACH, FIND_STOP, FIND_FROM } finding;
	int64_t find_left;	 /* FIND_EACH: the next feed; otherwise records left to step back */
	uint64_t work, work_max; /* a read yields to other requests at work_max */
	struct wire_writer wire; /* batch format: the batch that is being built */
	const struct feed *wire_feed;
	uint64_t *marks; /* msg format: the start of each record */
	size_t mark_cnt, mark_cap;
	/* For keys/key_feed.h: the watch moves the file's waiting requests to fs.again. */
	struct {
		struct part_key_watch watch;
		struct list *waiting, *again;
	} key;
};

static inline struct window *window_of(const struct handle *h)
{
	return h->priv;
}

MUST_CHECK int window_open(struct read_ctx *rc, struct fs *fs, struct handle *h,
			   struct be_why *why);
void window_read(struct file_read *rd);
/* Continues the search for the start and the end. Returns 0, -EINPROGRESS, -EAGAIN or an error. */
MUST_CHECK int window_find_ends(struct read_ctx *rc, struct handle *h);
/* Adds the partitions that the topic of `all` has gained. They are read from their start. */
MUST_CHECK int window_add_feeds(struct read_ctx *rc, struct handle *h);
/* Renders up to about `want` unread bytes. Fails only if there are none: -ENODATA at the end. */
MUST_CHECK int window_fill(struct read_ctx *rc, struct fs *fs, struct handle *h, size_t want);
bool window_ready(struct read_ctx *rc, struct fs *fs, struct handle *h);
/* Batch format: adds a record to the last Kafka batch in the window, or starts a new batch. Returns
 * false if more than `want` bytes would be unread, or if out of memory. */
bool window_put_wire(struct handle *h, const struct feed *f, int32_t epoch, const struct record *r,
		     size_t want);
/* Batch format: tells a stream that compaction removed the records from f->next to the log end. */
MUST_CHECK int window_put_gap(struct handle *h, struct feed *f);
void window_close(struct fs *fs, struct handle *h);
size_t window_file_bytes(const struct handle *h);

/* window_range.c */
extern const struct range_reader window_range_reader;
/* Whether the file is a range, and all its records have been rendered. */
bool window_is_drained(const struct handle *h);
/* Moves the end of a range to the ends of its logs, and renders the first new records. Returns 0,
 * -EINPROGRESS, -EAGAIN, or the error that the next read will get. */
MUST_CHECK int window_extend(struct read_ctx *rc, struct fs *fs, struct handle *h);

/* window_restart.c */
/* Saves the unread text and each partition's next offset for the next process. */
void window_put(struct fs *fs, const struct handle *h);
/* Restores that state. Returns -ENODATA if it was not saved completely. */
MUST_CHECK int window_resume(struct fs *fs, struct handle *h, const struct saved_file *saved);

#endif
