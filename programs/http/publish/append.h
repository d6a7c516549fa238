/*
 * Group commit for publish requests. A request costs one round trip to the broker, however many
 * records it has: a write, and a read of the resulting offsets. Requests that arrive while a write
 * is in flight are combined into the next write. Each request gets its own offsets or error.
 *
 *	thread 1   append(a) ── write a ── read ──┐ done
 *	thread 2      append(b) … waits …         ├─ write b c d ── read ── done
 *	thread 3        append(c) … waits …       ┘                        done
 *	thread 4          append(d) … waits …                              done
 *
 * There is no dedicated writer thread. A thread that finds no write in flight writes for all
 * waiting requests. Only requests from the same user to the same topic are combined, because files
 * are opened with the user's permissions.
 *
 * If the broker rejects a combined write, each request is retried alone, so that no request fails
 * because of another one's records. If the outcome is unknown, all of the requests report that.
 */
#ifndef TOPICFS_HTTP_APPEND_H
#define TOPICFS_HTTP_APPEND_H

#include "programs/http/message.h"
#include "shared/client/mount.h"
#include "shared/client/user.h"

#include <stdatomic.h>

/* Records that are stored with one write. */
struct batch {
	const uint8_t *lines; /* borrowed; each line ends in a newline */
	size_t len;	      /* at most ATOMIC_WRITE_MAX, unless cnt is 1 */
	uint32_t cnt;	      /* number of lines, at least 1 */
	/* The partition of each line. The lines are in the json format and name the same
	 * partitions. A batch of more than appender_json_max() lines must be for a single
	 * partition. NULL: plain lines, which the broker appends to one partition of its choice.
	 * Borrowed. */
	const uint32_t *parts;
	bool is_encoded;      /* the lines are for the jsonl format, which encodes their values */
	struct place *places; /* borrowed; cnt entries, filled in on success */
	struct refusal refusal;
	uint32_t stored; /* on failure: records that are known to be stored */
	unsigned number; /* on failure: the rejected line, from 1; 0: no single line */
	/* The open file belonged to a deleted topic or a dead broker. Nothing was stored. A retry
	 * may succeed on the topic that has the name now, but the partitions may differ. */
	bool is_stale;

	/* Private to append.c. */
	struct batch *next;
	atomic_uint state;
};

struct appender;
struct appenders;

/* own is the gateway's own user if tokens are in use, otherwise NULL. Returns NULL if out of
 * memory. */
struct appenders *appenders_new(const struct mount *m, const struct user *own);
/* Accepts NULL. All appenders must have been released. */
void appenders_free(struct appenders *all);

/* Gets the appender for a topic and user (NULL: the process's user). Returns NULL with the error in
 * *r. Release it with appender_put(). If `syncs` is set, each write waits until the in-sync
 * replicas have synced it. That is a separate appender, so other requests do not wait for the disk.
 */
struct appender *appender_get(struct appenders *all, const struct user *u, const char *topic,
			      bool syncs, struct refusal *r);
/* Returns whether other requests or lanes are using the appender. */
bool appender_put(struct appenders *all, struct appender *a);

/* Chooses a record's partition with Kafka's hash of the key. Records without a key (NULL) or with a
 * key in hot.keys stick to one partition for a few KiB and then move to the next. Returns false
 * with the error in *r. */
bool appender_choose(struct appender *a, const struct buf *key, size_t len, uint32_t *ret,
		     struct refusal *r);
/* Drops the cached settings of a topic after they have changed. */
void appenders_forget(struct appenders *all, const char *topic);
/* Maximum number of json lines in a write to several partitions. The broker buffers only 1 MiB of
 * acknowledgements. */
uint32_t appender_json_max(const struct appender *a);

/* Blocks until each batch is stored or has an error in its `refusal`. The results must be zeroed.
 */
void append_all(struct appender *a, struct batch *const *batches, unsigned cnt);
/* Appends one batch of json lines to a file with an expected offset, such as "0@42". The write is
 * never combined with others, and does not wait for them. */
bool append_at(struct appender *a, struct batch *b, const char *file);

#endif
