/*
 * Appends, joined. One request costs the mount two calls (a write, and a read of where the records
 * stand), however many records it has; so requests that come while a write is under way go together
 * in the next one. Each gets its own places, or its own refusal.
 *
 *	thread 1   append(a) ── write a ── read ──┐ done
 *	thread 2      append(b) … waits …         ├─ write b c d ── read ── done
 *	thread 3        append(c) … waits …       ┘                        done
 *	thread 4          append(d) … waits …                              done
 *
 * There is no thread for it: whoever finds nobody at work does the work for all that wait. Requests
 * for one topic by one user go together, since files are opened with a user's rights.
 *
 * A joined write that is refused is done again for each request alone, so nobody is refused for
 * what another one sent. Where the outcome is unknown, all of them are told so.
 */
#ifndef TOPICFS_HTTP_APPEND_H
#define TOPICFS_HTTP_APPEND_H

#include "gateway/client/mount.h"
#include "gateway/client/user.h"
#include "gateway/http/message.h"

#include <stdatomic.h>

/* Records that go in one write. */
struct batch {
	const uint8_t *lines; /* borrowed; each with its newline */
	size_t len;	      /* at most ATOMIC_WRITE_MAX, but for a single line */
	uint32_t cnt;	      /* of lines, at least 1 */
	/* Of each line, which is of the json format and says the same; of more than
	 * appender_json_max() lines all are for one. NULL: plain lines, which the broker puts into
	 * one partition of its choice. Borrowed. */
	const uint32_t *parts;
	struct place *places; /* room for cnt; filled where it succeeds. Borrowed */
	struct refusal refusal;
	uint32_t stored; /* of a failed one: records that are known to be stored */
	unsigned number; /* of a refused one: which line was bad, from 1; 0: none of them alone */
	/* The open file was of a topic, or a broker, that is gone. Nothing was stored, and what has
	 * its name now may take the records, though perhaps in other partitions. */
	bool is_stale;

	/* Of append.c. */
	struct batch *next;
	atomic_uint state;
};

struct appender;
struct appenders;

/* own: the server itself, where requests are made for others, else NULL. NULL without memory. */
struct appenders *appenders_new(const struct mount *m, const struct user *own);
/* Takes NULL. Nobody has an appender. */
void appenders_free(struct appenders *all);

/* A topic to append to, for this user (NULL: the process). NULL with a refusal. The caller gives it
 * back. */
struct appender *appender_get(struct appenders *all, const struct user *u, const char *topic,
			      struct refusal *r);
void appender_put(struct appenders *all, struct appender *a);

/* Which partition takes a record: Kafka's choice for its key (NULL: none). Records without one, and
 * those of hot.keys, stay in one partition for some KiB and then go to the next. False with a
 * refusal. */
bool appender_choose(struct appender *a, const struct buf *key, size_t len, uint32_t *ret,
		     struct refusal *r);
/* The settings of this topic were changed. */
void appenders_forget(struct appenders *all, const char *topic);
/* How many lines of the json format may go to several partitions in one write: the broker keeps 1
 * MiB of answers. */
uint32_t appender_json_max(const struct appender *a);

/* Returns when the records are stored or refused. */
bool append(struct appender *a, struct batch *b);

#endif
