/*
 * The context of a read. The caller says whether the read may block, and since when it has been
 * trying. A read that returns -EAGAIN says what it has missed, and part_fetch() waits for that.
 *
 * A request keeps one context for all its attempts. That matters for a partition on another broker:
 * only a response that was requested after the request began is current, so a caller that used a
 * new context for each attempt would never accept one.
 */
#ifndef TOPICFS_REPLICATION_READ_CTX_H
#define TOPICFS_REPLICATION_READ_CTX_H

#include "lib/base/assert.h"

#include <errno.h>
#include <stdint.h>

struct be_partition;
struct completion;
struct parts;

enum read_miss : uint8_t {
	MISS_NONE,     /* nothing but the next round, for example after a slice of work */
	MISS_DISK,     /* bytes that are not in the page cache; the disk keeps their range */
	MISS_RECOVERY, /* the log of `part` */
	MISS_REMOTE,   /* another broker's response to `request_id` */
	MISS_BUCKET,   /* a download */
	MISS_HELD,     /* a change of some state, after which its owner calls parts_let_go() */
};

struct read_ctx {
	/* A read of an open log waits for the disk instead of returning -EAGAIN. It never waits for
	 * another broker or for the bucket. */
	bool may_block;
	/* The last miss. A caller may go on after -EAGAIN, so that all its loads start at once. */
	enum read_miss miss;
	struct be_partition *part;
	uint64_t request_id;
	uint64_t since; /* the parts_round() in which the request began; 0: the current one */
};

/* For a caller that cannot wait. After -EAGAIN, it gives up or polls. */
#define READ_NOW (&(struct read_ctx){ .may_block = true })
/* For a caller that does without the result rather than wait for the disk. */
#define READ_CACHED (&(struct read_ctx){})

static inline int read_misses(struct read_ctx *rc, enum read_miss miss)
{
	rc->miss = miss;
	return -EAGAIN;
}

/* The number of the event loop's current round, from 1. */
uint64_t parts_round(const struct parts *all);
/* Lets the requests with MISS_HELD try again. */
void parts_let_go(struct parts *all);
/* Call after -EAGAIN to load the missing data. Returns -EINPROGRESS and completes the token later.
 * Returns 0 if the data cannot be loaded in the background; then retry with may_block.
 * Without a token, it only starts the load. */
MUST_CHECK int part_fetch(struct read_ctx *rc, struct parts *all, struct completion *token);
/* Call instead after a read of p has returned -EAGAIN, in a request that also serves other
 * partitions. Returns true if the records are being downloaded from the bucket. Readers of p are
 * then woken when they arrive, as if the end had risen. Otherwise call part_fetch(). */
bool part_defer(struct read_ctx *rc, struct be_partition *p);
/* For a request that yields to others: completes the token in the next round. Returns -EINPROGRESS
 * or -ENOMEM. */
MUST_CHECK int parts_take_turn(struct parts *all, struct completion *token);

#endif
