/*
 * The state of an open range. A range passes through these phases in order:
 *
 *   NEW -> MEASURING -> ADOPTING -> SIZING -> SIZED -> SEQUENTIAL
 *
 * It skips ADOPTING without a cached index, and SIZING if positions in the log give the size. Any
 * phase can be followed by SEQUENTIAL. MEASURING, ADOPTING and SIZING advance only while a request
 * waits for the size.
 */
#ifndef TOPICFS_FUSEFS_RANGE_IMPL_H
#define TOPICFS_FUSEFS_RANGE_IMPL_H

#include "fusefs/file_ops.h"
#include "fusefs/read/range.h"
#include "fusefs/read/range_seek.h"

/* The relay stores these values. */
enum range_phase {
	RANGE_NEW,	  /* nothing has asked for the size */
	RANGE_MEASURING,  /* looking up the byte positions of the ends in each partition */
	RANGE_ADOPTING,	  /* checking which marks of a cached index are still valid */
	RANGE_SIZING,	  /* rendering the records after the last mark */
	RANGE_SIZED,	  /* any position can be read */
	RANGE_SEQUENTIAL, /* the range has no true size, so its sequential reader serves it */
};

/* The part of the state that survives a restart of the broker. */
struct range_state {
	uint32_t part_cnt;
	uint8_t phase;
	uint8_t has_ends;     /* `first` and `stop` are set */
	uint8_t has_size;     /* `size` and `hash` are final */
	uint8_t is_active;    /* the sequential reader is no longer used */
	uint8_t is_stale;     /* the next read fails with ESTALE */
	uint8_t is_dense;     /* lines without gaps: the size follows from positions in the log */
	uint8_t is_lost;      /* after a restart, the range is not what it was; every read fails */
	uint8_t has_met_end;  /* the last read returned 0 */
	uint8_t is_tail;      /* every fstat() moves the end */
	uint8_t is_following; /* the window serves the bytes after `size` */
	uint8_t unused[2];
	uint64_t size, hash;
	uint64_t records, schemas; /* as in struct range_key, when the ends were set */
	uint64_t
		base_pos; /* of the first record in its partition file, if there is one partition */
};

struct range {
	struct range_state s;
	int64_t *first, *stop; /* offsets; both point into `ends` */
	struct handle *next;   /* the next open range of the same node */
	int32_t tid;	       /* the thread that opened it */

	uint32_t measured;    /* MEASURING: the next partition */
	uint64_t span_bytes;  /* the distance between the ends, summed over those before it */
	bool may_have_gaps;   /* not every offset between the ends need be in the range */
	int64_t *cached_stop; /* ADOPTING: the ends of the cached index; owned */
	struct range_key key; /* valid if is_cacheable */
	bool is_cacheable;
	bool is_untrusted; /* it depends on a thin mount's state, so the index is not shared */
	struct range_index index;
	struct range_walk walk;
	struct range_seek *seek; /* owned; an unfinished search, or NULL */
	uint64_t seek_work;	 /* of all searches so far, in the unit of part_work() */

	struct buf text; /* rendered bytes from text_pos on */
	uint64_t text_pos;
	uint64_t counted_pos;  /* the metrics include the records before this position */
	uint64_t verified_pos; /* up to here, the walk has produced the bytes that were sized */
	bool must_seek;	       /* the state of the walk is of no use */
	struct segment *held;  /* a ref of the segment that the last read by bytes ended in */
	uint64_t read_end;     /* the position after the last read */
	uint64_t batch_pos;    /* `batch`: where the next batch of a sequential reader starts */
	bool may_hide_error;   /* the last read may have been a part of a longer read() */
	struct handle *h;
	struct list open_link; /* fs->open_ranges */
	bool has_error_ahead;  /* the end could not be moved */
	int64_t ends[];
};

/* range.c: saves the state for the next broker process. */
void range_changed(struct fs *fs, const struct handle *h);
/* Returns true if it has scheduled a retry of the request, because err is -EINPROGRESS or -EAGAIN.
 */
bool range_retries(struct fs_req *req, int err);

/* range_follow.c: the bytes after the end that was sized. */
uint64_t range_followed_size(const struct handle *h);
/* Whether the calling process has that name open, and its end can move. */
bool range_is_followed(struct fs_req *req, const struct node *n);
/* Returns up to `max` of those that are in memory. */
struct iovec range_followed_bytes(const struct handle *h, uint64_t pos, size_t max);
void range_read_followed(struct file_read *rd);

/* range_size.c. The first four return -EINPROGRESS when the walk's work is used up. */
/* Records where the range starts. Does nothing once the file has returned data. */
MUST_CHECK int range_find_ends(struct read_ctx *rc, struct fs *fs, struct handle *h);
/* Advances to RANGE_SIZED or RANGE_SEQUENTIAL. Also returns -EAGAIN or an error. */
MUST_CHECK int range_compute_size(struct read_ctx *rc, struct fs *fs, struct handle *h);
/* Renders the next piece into walk.piece, and compares it with the index or extends the index. */
MUST_CHECK int range_next_piece(struct read_ctx *rc, struct range *r, bool *ret_is_end);
/* Makes the index start at or before this position. For lines without gaps, it also skips a long
 * stretch between the last mark and that position. Also returns -EAGAIN or an error. */
MUST_CHECK int range_approach(struct read_ctx *rc, struct range *r, uint64_t off);
/* Offers the index to the cache. */
void range_share_index(struct fs *fs, const struct range *r);

#endif
