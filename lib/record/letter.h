/* Reads the headers of dead letters, and writes those of their redriven copies. */
#ifndef TOPICFS_RECORD_LETTER_H
#define TOPICFS_RECORD_LETTER_H

#include "lib/base/limits.h"
#include "lib/base/word.h"
#include "lib/record/record.h"

/* The header of the tombstone that an erasure leaves in a dead-letter topic. */
#define LETTER_ERASED "dlq.erased"

/* The record that a dead letter is a copy of. */
struct letter_origin {
	char topic[TOPIC_NAME_MAX + 1];
	char group[GROUP_NAME_MAX + 1]; /* "": unknown */
	uint32_t partition;		/* UINT32_MAX: unknown */
	int64_t offset, timestamp_ms;	/* -1: unknown */
};

/* Returns the record's last header with this name. The text is NULL if there is none. */
struct word record_last_header(const struct record *rec, const char *name);
/* Removes the headers of the last rejection and of earlier redrives, and ret_origin gets the
 * former. *ret borrows from `letter` and `headers`. Fails with -ENOMSG if the record is not a dead
 * letter, or with -ENOMEM. */
MUST_CHECK int letter_unwrap(const struct record *letter, struct buf *headers,
			     struct letter_origin *ret_origin, struct record *ret);
/* Adds the headers of a redriven copy to the result of letter_unwrap(). Fails with -ENOMEM. */
MUST_CHECK int letter_mark_copy(const struct record *letter, const struct letter_origin *origin,
				struct buf *headers, struct record *copy);
/* Whether any of its rejections names a record of this topic before the offset `end`. */
bool letter_is_from(const struct record *letter, const char *topic, int64_t end);

#endif
