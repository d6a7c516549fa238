/*
 * Fetch. The partitions of a request form a *session*. With KIP-227 the session outlives the
 * request, and later requests name only the changes. Otherwise it ends with the response.
 *
 * Each entry of a session is linked to its partition, which marks it *dirty* when records arrive. A
 * fetch examines only dirty entries, and a waiting fetch does no work until one becomes dirty.
 *
 * A session belongs to one connection. After a reconnect the client gets
 * FETCH_SESSION_ID_NOT_FOUND, and starts a new session.
 */
#ifndef TOPICFS_DAEMON_KAFKA_FETCH_H
#define TOPICFS_DAEMON_KAFKA_FETCH_H

#include "daemon/kafka/connection.h"

#include "lib/base/table.h"

/* The bytes that a session renders in one round, which keeps the event loop responsive. A session
 * can afford a limit because it serves its partitions in turn. */
#define FETCH_RENDERED_MAX (4U * MIB)

/* A topic as the client has named it. Several entries share it. */
struct fetch_topic {
	struct topic_key key; /* its name points to `name` */
	uint64_t hash;
	unsigned refs;
	/* The result of request_topic(), valid during pass number `pass`. */
	uint64_t pass;
	struct be_topic *found;
	int error;
	char name[];
};

/* The steps that confirm that an offset is past the end of a replicated partition. */
enum fetch_doubt { DOUBT_NONE, DOUBT_ASKED_CONTROLLER, DOUBT_ASKED_LEADER };

struct fetch_entry {
	struct fetch_session *session;
	struct fetch_topic *topic;
	int32_t number;
	/* From the client. */
	int32_t epoch; /* the leader epoch that it knows; -1: none */
	int64_t offset;
	uint32_t max_bytes;
	/* From the last examination. */
	struct be_partition *part; /* NULL if it is not found or not open */
	int error;
	enum fetch_doubt doubt;
	int32_t preferred; /* the replica that the client should read instead; -1: none */
	int64_t start, end;
	uint64_t end_pos;
	bool is_new;  /* it has not been examined yet */
	bool is_news; /* an incremental response must include it */
	/* In the response that is being written. */
	size_t read_cnt, read_bytes, original_bytes, saved_bytes;
	int64_t read_end;
	struct buf *held;	   /* the records, if they are a piece of a lent connection */
	struct stream_range range; /* or if they stay in their file; valid during one pass */
	bool is_from_file;
	size_t held_pos; /* their position in the response */
	int64_t sent_start, sent_end;
	struct list link, dirty_link, watch_link; /* session.entries, .dirty, part->fetchers */
	struct table_link by_key;
};

struct fetch_session {
	struct fetch *fetch;
	int32_t id, epoch; /* the ID is 0 if the session ends with its request */
	bool has_topic_ids;
	struct list entries, dirty;
	uint32_t cnt;
	size_t bytes, charged;	 /* its memory, and how much of that the budget has counted */
	struct hash_table table; /* only if it has an ID */
	uint64_t pass;
	int64_t checked_ms; /* when all entries were last made dirty */
};

struct fetched {
	int32_t epoch; /* the leader epoch of the last record */
	int64_t next;  /* the offset after the last record */
	uint32_t cnt;  /* records */
	/* The bytes from the cache of originals, and the bytes that compression has saved. */
	size_t original_len, saved_len;
	size_t codec_len; /* the bytes that should be compressed */
	bool is_limited;  /* more records are available */
};

struct fetch_piece;

struct fetch_ahead {
	struct fetch_piece *pieces; /* owned; the first sent_cnt have been rendered */
	uint32_t cnt, sent_cnt;
	size_t bytes;
	unsigned pause_cnt;
	struct list link;
};

/* A connection's state. It has at most one Fetch in progress. */
struct fetch {
	struct kafka_front *front;
	struct connection *connection;
	struct fetch_ahead ahead;
	struct fetch_session *kept;    /* owned; the one with an ID, or NULL */
	struct fetch_session *session; /* of the current request; owned unless it is `kept` */
	size_t last_len;	       /* of the last response */
	/* The current request. */
	int16_t version;
	bool is_full; /* its response lists all entries */
	size_t min_bytes, max_bytes;
	size_t plain_max;    /* the uncompressed bytes that the client's rate allows, or 0 */
	size_t rendered_max; /* beyond it, the response takes only pieces that were read ahead */
	int64_t deadline_ms;
	bool is_oversized; /* the session must end with this request, which must not wait */
	char *rack;	   /* owned; the client's, or NULL */
	/* While it waits. */
	struct request *waiter;
	struct timer timer;
	int64_t lacking; /* the estimated bytes that must still arrive */
};

/* Whether a response of at most `max` bytes that has `used` should get another partition. The last
 * sixteenth is left empty, because it would cut a stored batch. */
static inline bool fetch_has_room(size_t max, size_t used, size_t partition_max)
{
	return used < max && (!used || max - used > MIN(max / 16, partition_max));
}

static inline bool fetch_is_direct(const struct fetch *f)
{
	return stream_is_lent(f->connection->stream);
}

/* ---- fetch.c ---- */
request_step fetch_handle;
/* Frees the connection's fetch state. A Fetch in progress must have been cancelled. */
void fetch_close(struct connection *c);

/* ---- fetch_session.c ---- */
/* Returns NULL if there is no memory. */
struct fetch_session *fetch_session_new(struct fetch *f, int32_t id, bool has_topic_ids);
/* Accepts NULL. */
void fetch_session_free(struct fetch_session *s);
/* Applies the lists of topics and of forgotten topics in a request. Sets q->in.err on failure. */
void fetch_session_update(struct fetch_session *s, struct call *q);
/* Counts the session against the memory budget. Returns false if it is too large to keep. */
MUST_CHECK bool fetch_session_charge(struct fetch_session *s);
void fetch_entry_touch(struct fetch_entry *e);
/* Links the entry to its partition, or unlinks it if p is NULL. */
void fetch_entry_watch(struct fetch_entry *e, struct be_partition *p);
bool fetch_topic_equals(const struct fetch_topic *a, const struct fetch_topic *b);

/* ---- fetch_wait.c ---- */
/* Suspends the request until `lacking` bytes have arrived, or until the deadline. */
void fetch_wait(struct fetch *f, struct request *r, int64_t lacking);
/* Resumes the waiting request, if there is one. */
void fetch_wake(struct fetch *f);

/* ---- fetch_ahead.c ---- */
/* Plans to read the entry's records from `offset`. The pieces are read in the order of the calls.
 */
void fetch_ahead_plan(struct fetch *f, const struct fetch_entry *e, int64_t offset);
/* Returns the length of a piece of at most `max` bytes for the entry, or 0 if there is none. Writes
 * the reference to the piece, or sets e->held if the connection is lent. */
size_t fetch_ahead_take(struct fetch *f, struct fetch_entry *e, size_t max, struct call *q,
			struct fetched *ret);
/* Forgets the pieces, as the gateway does after each Fetch response. */
void fetch_ahead_drop(struct fetch *f, size_t used_bytes);
/* Forgets the pieces without counting them as wasted. */
void fetch_ahead_reset(struct fetch *f);

/* ---- fetch_file.c ---- */
/* Sets e->range to at most `max` bytes of the entry's records. Returns false if they need a copy.
 */
bool fetch_file_take(struct read_ctx *rc, const struct fetch *f, struct fetch_entry *e, size_t max,
		     struct fetched *ret);

/* ---- fetch_records.c ---- */
/* Appends the records from `offset` as Kafka batches: finished ones if the connection is lent, and
 * otherwise in the form that lib/protocol/socket.h describes. They take at most `max` bytes, except
 * for the first record or original if takes_first is set. An error, including -EAGAIN, is returned
 * only if nothing was appended. */
MUST_CHECK int fetch_records(struct read_ctx *rc, const struct fetch *f, struct be_partition *p,
			     int64_t offset, size_t max, bool takes_first, struct buf *out,
			     struct fetched *ret);

#endif
