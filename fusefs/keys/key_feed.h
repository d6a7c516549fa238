/*
 * The parts of a window (read/window.h) that differ for keys/KEY/all. It has one feed, and sees the
 * records of other keys as gaps.
 */
#ifndef TOPICFS_FUSEFS_KEY_FEED_H
#define TOPICFS_FUSEFS_KEY_FEED_H

#include "fusefs/read/window.h"

/* The cost of one lookup, in the unit of part_work(). */
#define KEY_LOOKUP_WORK 32

/* part_batch(), for the records that the file shows. */
MUST_CHECK static inline int feed_batch(struct read_ctx *rc, const struct handle *h,
					struct be_partition *part, int64_t offset,
					const struct batch **ret)
{
	int64_t end;

	return h->key ? part_key_batch(rc, part, h->key->key, offset, ret, &end)
		      : part_batch(rc, part, offset, ret);
}

/* Makes the key's new records wake the file, if it is a key's. Fails with -ENOMEM. */
MUST_CHECK int key_feed_watch(struct fs *fs, struct handle *h);
/* Moves the feed past offsets that are known to lack the key, so that it ignores their deletion. */
void key_feed_skip(const struct handle *h);
/* Saves that knowledge of idle files, for a restart or a failover. It also runs periodically. */
void key_feeds_save(struct fs *fs);
/* Schedules that. */
void key_feeds_arm(struct fs *fs);
/* Moves feed.back over up to *n records of the key, and subtracts them. Returns -EINPROGRESS until
 * *n is 0. */
MUST_CHECK int key_feed_back(struct read_ctx *rc, const struct handle *h, int64_t *n);
/* Finds the next record that belongs to the file. Returns -ENODATA at the end, and -EINPROGRESS
 * after skipping many records that are outside its time span. */
MUST_CHECK int key_feed_peek(struct read_ctx *rc, const struct handle *h);
/* Whether a read of the stream would not wait. -EAGAIN: the answer needs part_fetch(). */
int key_feed_poll(struct read_ctx *rc, struct fs *fs, const struct handle *h);

#endif
