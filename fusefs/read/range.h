/*
 * True sizes, and reads at any position, for open ranges
 * (docs/internals/files.md#the-size-of-a-range).
 *
 * A range starts with the sequential reader of its kind (consume.c or window.c). fstat, or a read
 * that this reader cannot serve, computes the size. The files range*.c then serve the reads.
 */
#ifndef TOPICFS_FUSEFS_RANGE_H
#define TOPICFS_FUSEFS_RANGE_H

#include "fusefs/fs.h"

/* The calls from a range to its sequential reader. */
struct range_reader {
	/* Gets the next offset and the end offset of each partition, and whether the next read must
	 * fail with ESTALE. Can return -EINPROGRESS, -EAGAIN or an error. */
	int (*get_ends)(struct read_ctx *rc, struct handle *h, int64_t *ret_next, int64_t *ret_stop,
			bool *ret_is_stale);
	/* Whether it can return the bytes at this position, which is not past the frontier. */
	bool (*holds)(const struct handle *h, uint64_t pos);
	/* Makes it continue with these offsets at h->frontier, forgetting all earlier bytes. */
	void (*continue_at)(struct handle *h, const int64_t *next);
};

static inline bool range_can_have_size(const struct view *v)
{
	return v->is_range && v->format != VIEW_MSG;
}

/* Creates h->range if the file can have a size. tid is the thread that opens it. -ENOMEM. */
MUST_CHECK int range_open(struct handle *h, uint32_t part_cnt, int32_t tid);
void range_close(struct fs *fs, struct handle *h);
/* The memory of the file's range, or 0 if it has none. */
size_t range_bytes(const struct handle *h);
/* Implements file_ops.try_read_range(). */
void range_read(struct file_read *rd);

/* The open range that a request for a node's attributes refers to, or NULL. */
struct handle *range_of_request(struct fs_req *req, const struct node *n);
/* Works on the size. Returns true if the request has failed or will be retried. */
bool range_waits_for_size(struct fs_req *req, struct handle *h);
/* The size, or 0 if it has not been computed or the range has none. Accepts NULL. */
uint64_t range_size(const struct handle *h);

/* range_follow.c: the end of a name without a position can move. */
/* Call when a window has been opened or resumed. */
void range_follow_open(struct fs *fs, struct handle *h, int32_t tid);
/* Call before the reply to a read of `size` bytes that returns `len`. Accepts any handle. */
void range_on_read(struct fs *fs, const struct handle *h, size_t size, size_t len);
/* For fstat(): moves the end if the caller follows the file. Returns true if the request will be
 * retried. */
bool range_waits_for_end(struct fs_req *req, struct handle *h);
/* The same for stat() by path, and the files of that name that the calling process has opened. The
 * tail of uutils never calls fstat(). n may be NULL. */
bool range_waits_for_followers(struct fs_req *req, const struct node *n);

/* Appends the state that the next broker process needs, if the handle has a range. */
void range_save(const struct handle *h, struct buf *out);
/* Recreates h->range from those bytes. Does nothing if there are none. -ENOMEM. */
MUST_CHECK int range_resume(struct handle *h, const void *data, size_t len, int32_t tid);

#endif
