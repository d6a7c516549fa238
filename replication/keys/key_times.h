/*
 * The ages of a replica's records, which key.ttl.ms needs, and the format of the file
 * `key-times` that stores it (docs/internals/disk-format.md).
 *
 * A record's timestamp is the producer's choice, and the log has no time of the append. So a
 * replica notes the end of its log now and then. Such a *mark* stays true after a truncation,
 * because the records that replace the truncated ones have a higher leader epoch. Dropping a mark
 * is always safe: its records only seem younger.
 */
#ifndef TOPICFS_REPLICATION_KEY_TIMES_H
#define TOPICFS_REPLICATION_KEY_TIMES_H

#include "lib/base/buf.h"

#define KEY_TIMES_FILE "key-times"
#define KEY_MARKS_MAX 128U

/* The records before `end` whose leader epoch is at most `epoch` were appended by time_ms. */
struct key_mark {
	int64_t end, time_ms;
	int32_t epoch;
	int64_t delay_ms; /* how much of time_ms was added for outages */
};

struct key_times {
	/* No record before `scanned` is the newest of its key and has a value. The records that
	 * prove this are before proof_end, and the last of those has proof_epoch. */
	int64_t scanned, proof_end;
	int32_t proof_epoch;
	int64_t served_ms; /* when the partition was last seen to accept records; 0: never */
	uint32_t cnt;
	struct key_mark marks[KEY_MARKS_MAX]; /* oldest first */
};

/* Adds a mark, unless the last one has the same records. Returns whether it has. */
bool key_times_add(struct key_times *k, struct key_mark mark);
/* Makes each mark younger by its part of the outage since served_ms, but by at most max_ms over all
 * outages. */
void key_times_delay(struct key_times *k, int64_t now_ms, int64_t max_ms);
/* Returns the last mark whose time is at most due_ms, or NULL, and drops the marks before it.
 * *ret_next_ms is the lowest time of the marks after it, or INT64_MAX. */
const struct key_mark *key_times_due(struct key_times *k, int64_t due_ms, int64_t *ret_next_ms);

void key_times_encode(const struct key_times *k, struct buf *out);
/* Ignores the delays if they are missing or invalid, and any later bytes. Fails with -EBADMSG. */
MUST_CHECK int key_times_decode(const void *data, size_t len, struct key_times *ret);

#endif
