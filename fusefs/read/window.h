/*
 * Reading by records. How it goes stands at the head of window.c.
 */
#ifndef TOPICFS_FUSEFS_WINDOW_H
#define TOPICFS_FUSEFS_WINDOW_H

#include "fusefs/file_ops.h"

#include "record/record_wire.h"

/* One partition. */
struct feed {
	struct be_partition *part;
	int64_t next, stop; /* offsets; stop -1: a stream */
	int64_t end, back;  /* the log's end at open; how far find_ends() has walked back from it */
	int64_t wait_ts_ms; /* records before that time are passed (a time in the future); -1: none
			     */
	int64_t run_end;    /* of a range that ends at a time: so far every record lies in it */
	bool stale;	    /* ESTALE is due once */
	bool has_ts;
	int64_t ts_ms; /* of record `next`, where has_ts */
};

/* What an open file needs that is read by records. */
struct window {
	struct buf text;
	uint64_t text_start; /* position of text.data[0] */
	struct feed *feeds;
	unsigned feed_cnt;
	/* Times, of each partition by itself; `-N` of `all` */
	enum { FIND_DONE, FIND_EACH, FIND_STOP, FIND_FROM } finding;
	int64_t find_left; /* FIND_EACH: the next feed; else records still to step back over */
	uint64_t work, work_max; /* a read is done in several goes */
	struct wire_writer wire; /* batch: the one that is being written */
	const struct feed *wire_feed;
	uint64_t *marks; /* msg: mark_cnt of them */
	size_t mark_cnt, mark_cap;
};

static inline struct window *window_of(const struct handle *h)
{
	return h->priv;
}

MUST_CHECK int window_open(struct fs *fs, struct handle *h, struct be_why *why);
void window_read(struct fs *fs, fuse_req_t req, struct handle *h, size_t size, uint64_t off,
		 unsigned flags, struct parked *p);
bool window_ready(struct fs *fs, struct handle *h);
/* batch: puts a record into the Kafka batch at the window's end, or into a new one. False: with it
 * there would be more than `want` bytes ahead, or there is no memory. */
bool window_put_wire(struct handle *h, const struct feed *f, int32_t epoch, const struct record *r,
		     size_t want);
/* batch: tells a stream that compaction removed the records from f->next to the end of the log. */
MUST_CHECK int window_put_gap(struct handle *h, struct feed *f);
/* Appends one record; not of the format batch. */
void window_render(struct buf *out, enum view_format format, const struct be_partition *part,
		   const struct record *r);
void window_close(struct fs *fs, struct handle *h);

/* window_restart.c */
/* Tells the next process what stands ahead, and where the partitions go on. */
void window_put(struct fs *fs, const struct handle *h);
/* Goes on there. -ENODATA: that was not known yet. */
MUST_CHECK int window_resume(struct fs *fs, struct handle *h, const struct relay_file *saved,
			     const struct be_caller *c);

#endif
