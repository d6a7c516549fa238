/*
 * Follows a topic from a given offset in each partition, with at most two open files.
 *
 * A stream of all partitions cannot be opened at offsets. A tail therefore opens all@latest, and
 * then reads the end offsets, which cannot be before the start of that stream. It returns the
 * records up to those ends from ranges, one partition at a time, and the later ones from the
 * stream.
 */
#ifndef TOPICFS_HTTP_TAIL_H
#define TOPICFS_HTTP_TAIL_H

#include "lib/base/limits.h"
#include "programs/http/consume/feed.h"
#include "programs/http/consume/offsets.h"
#include "programs/http/message.h"

struct tail_source {
	const struct mount *mount;
	char topic[TOPIC_NAME_MAX + 1];
	uint64_t instance; /* not 0 */
	int64_t partition; /* or OFFSETS_ALL */
	bool is_decoded;
};

/* A zeroed struct is closed. */
struct tail {
	/* All earlier records have been returned. A missing offset is 0. The caller sets this
	 * before tail_open(), and frees it. */
	struct offsets next;
	struct feed stream; /* wait on it after FEED_NOTHING */

	/* Private. */
	const struct tail_source *source;
	struct offsets ends;
	uint32_t partition; /* the one that the ranges have reached */
	struct feed range;
};

/* Borrows the source. Returns false with the error in *r. */
bool tail_open(struct tail *t, const struct tail_source *source, struct refusal *r);
/* Like feed_next(). */
enum feed_got tail_next(struct tail *t, struct refusal *r, const char **ret_line, size_t *ret_len);
void tail_close(struct tail *t);

/* Moves *next past a record. Returns false if out of memory. */
bool tail_advance(struct offsets *next, const struct place *record);

#endif
