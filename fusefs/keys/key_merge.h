/*
 * Lists the keys of a topic that have a value, in byte order, by merging its partitions.
 *
 * The position is the last key's name, so a listing can continue in another process or on another
 * broker. Everything else is a cache of each partition's next key, which is called its *head*.
 */
#ifndef TOPICFS_FUSEFS_KEY_MERGE_H
#define TOPICFS_FUSEFS_KEY_MERGE_H

#include "fusefs/fs.h"

struct key_head {
	struct buf name;
	struct buf text; /* the rendered record, if has_text */
	bool has_value, has_text;
};

struct key_merge {
	/* The caller sets these after key_merge_init(). */
	struct record_key prefix; /* borrowed */
	const int64_t
		*ends; /* borrowed; each partition is listed as of its offset; NULL: as of now */
	bool wants_records;
	uint64_t work; /* in the unit of part_work(); the caller resets it in each round */

	struct buf after;
	bool has_after;
	struct be_partition *failed; /* the one that has returned the last error, or NULL */

	/* Private. */
	const struct handle *h;
	uint32_t part_cnt;
	struct key_head *heads; /* owned; by partition */
	uint32_t *heap, *due; /* owned; the partitions that have a head, and those that need one */
	uint32_t heap_cnt, due_cnt;
	size_t name_bytes, text_bytes; /* of the heads */
	uint64_t since;		       /* replaces read_ctx.since, or is 0 */
	size_t since_bytes;	       /* listed since that was set */
	uint32_t wanted;	       /* the partition whose record is needed now, or UINT32_MAX */
};

/* Lists the topic of h, whose format applies to the records. Fails with -ENOMEM. */
MUST_CHECK int key_merge_init(struct key_merge *m, const struct handle *h);
/* Accepts a zeroed struct. */
void key_merge_fini(struct key_merge *m);
size_t key_merge_bytes(const struct key_merge *m);
/* Opens the partitions, and checks that they show all acknowledged records. Returns 0, -EAGAIN, or
 * an error with why. */
MUST_CHECK int key_merge_open(struct read_ctx *rc, struct key_merge *m, struct be_why *why);

/* Starts again at the first key, and forgets the heads. */
void key_merge_rewind(struct key_merge *m);
/* Continues after this name, which must not be before the position. Fails with -ENOMEM, or with
 * -EBADMSG if it is too long. */
MUST_CHECK int key_merge_skip(struct key_merge *m, struct record_key name);
/* The same after all keys that start with these bytes. */
MUST_CHECK int key_merge_skip_prefix(struct key_merge *m, struct record_key prefix);
/* Gets the next key, which is borrowed until the next call, and stays the next one until it is
 * skipped. Returns -ENODATA at the end, -EINPROGRESS once `work` exceeds READ_WORK_MAX, -EAGAIN, or
 * another error of part_key_list(). */
MUST_CHECK int key_merge_peek(struct read_ctx *rc, struct key_merge *m,
			      const struct key_head **ret);

static inline struct record_key key_of_buf(const struct buf *b)
{
	return (struct record_key){ word_of_buf(b).text, b->len };
}

#endif
