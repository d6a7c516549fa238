/*
 * One request of Kafka's protocol and its answer. A handler takes the request apart and puts the
 * answer together, member by member, in the order of the message schemas in Apache Kafka
 * (clients/src/main/resources/common/message): `if (q->version >= 3)` is what they call "3+".
 *
 * From some version on each message is *flexible*: lengths are varints, and each structure ends
 * with tagged members (in_tags, out_tags). The functions below know which form the request has.
 *
 * What is read past the end is zero and sticks (q->in.err): the connection is closed then.
 */
#ifndef TOPICFS_KAFKA_CALL_H
#define TOPICFS_KAFKA_CALL_H

#include "base/limits.h"
#include "gateway/client/mount.h"
#include "gateway/client/text.h"
#include "gateway/kafka/error.h"

#include <stdatomic.h>

struct groups;
struct subscribers;
struct transactions;
struct user;
struct users;

/* What all connections share. */
struct kafka {
	struct mount mount;
	const char *host; /* where clients are told to come to; "": where each came to */
	int32_t port;
	char place[512];     /* HOST:PORT, by which other servers know this one */
	bool is_placed;	     /* ... and clients may be told it */
	atomic_int node;     /* the broker in whose line it stands; 0: none */
	struct users *users; /* NULL: no tokens, the process's own rights count */
	struct groups *groups;
	struct subscribers *subscribers;
	struct transactions *transactions;
	int quit_fd; /* readable when the server ends */
};

/* The response that is already known for the next batch of an idempotent producer. */
struct pipeline {
	int64_t producer_id;
	int16_t producer_epoch;
	int32_t sequence;
	unsigned stored_cnt; /* batches from here on that were stored along with an earlier one */
	int64_t offset;	     /* of the first of them */
	int error;	     /* retriable, because the previous batch failed; 0: none */
};

/* A partition that a connection has open. */
struct tap {
	char *topic, *transaction; /* owned; the latter is its session, "": of none */
	int32_t partition;
	int read_fd, write_fd; /* -1: not open */
	int64_t next;	       /* the offset at which read_fd stands */
	int32_t epoch;	       /* the leader epoch of the last batch that was read */
	int64_t start, end;    /* of the log, when they were looked up last */
	int64_t looked_ms;
	struct buf data; /* what was read for the answer that is made now, or the next one */
	int64_t ahead;	 /* the offset at which that begins, of the next one; -1: it is of this */
	int64_t ahead_ms;
	struct pipeline pipeline;
};

struct taps {
	struct tap **v; /* owned, each too */
	unsigned cnt, cap, last;
	struct tap *behind; /* has more for its reader than one answer holds; NULL: none */
	/* With tokens, each request checks the permissions again on this mount. NULL: no tokens. */
	const struct mount *guard;
	char permitted[TOPIC_NAME_MAX + 1]; /* the topic that this request checked last */
	int permitted_mode;
	size_t behind_max;  /* bytes that such an answer may have */
	bool was_sent_away; /* it got NOT_LEADER for a read since it last asked for metadata */
};

struct call {
	struct kafka *kafka;
	struct taps *taps; /* of the connection */
	const char *peer;  /* its address */
	const char *host;  /* where it finds this server */
	int32_t port;
	int16_t key, version;
	bool is_flexible;
	bool is_silent; /* there is no answer */
	bool is_known;	/* of the connection: it has said who it is */
	/* The first user who logged in on the connection; NULL: nobody yet, or no tokens. */
	const struct user *user;
	struct word client_id;
	struct word transaction; /* of Produce: its id */
	struct cursor in;
	struct buf *out;
	struct word later;  /* what has come behind this request */
	unsigned ahead_cnt; /* requests of it that are done already, and have to be answered */
};

/* ---- The request ---- */
int8_t in_i8(struct call *q);
int16_t in_i16(struct call *q);
int32_t in_i32(struct call *q);
int64_t in_i64(struct call *q);
/* Borrowed; text NULL: null. */
struct word in_text(struct call *q);
struct word in_bytes(struct call *q);
/* Of a topic. */
void in_id(struct call *q, uint8_t ret[16]);
/* How many elements follow; -1: null. */
int32_t in_cnt(struct call *q);
/* Tagged members, of which none has a meaning here. */
void in_tags(struct call *q);

/* ---- The answer ---- */
void out_i8(struct call *q, int8_t v);
void out_i16(struct call *q, int16_t v);
/* One of enum kafka_error. */
void out_error(struct call *q, int error);
void out_i32(struct call *q, int32_t v);
void out_i64(struct call *q, int64_t v);
void out_text(struct call *q, struct word w);
/* NULL: null. */
void out_str(struct call *q, const char *s);
void out_bytes(struct call *q, const void *data, size_t len);
void out_cnt(struct call *q, int32_t cnt);
void out_tags(struct call *q);

/* ---- Names ---- */
#define TOPIC_TEXT_LEN (TOPIC_NAME_MAX + 1)
/* False where no topic can be called so. */
MUST_CHECK bool topic_name_of(struct word w, char ret[TOPIC_TEXT_LEN]);
MUST_CHECK bool group_name_of(struct word w, char ret[TOPIC_TEXT_LEN]);

/* ---- Permissions ---- */
/* Whether the caller has mode (R_OK, W_OK) on the group. Every request asks before it uses the
 * gateway's own state of a group. One of Kafka's errors. */
int login_authorize_group(const struct call *q, const char *group, int mode);

/* ---- The handlers ---- */
typedef void call_handler(struct call *q);
call_handler call_api_versions, call_metadata, call_produce, call_fetch, call_list_offsets,
	call_find_coordinator, call_join_group, call_sync_group, call_heartbeat, call_leave_group,
	call_sasl_handshake, call_sasl_authenticate, call_offset_commit, call_offset_fetch,
	call_init_producer_id, call_create_topics, call_delete_topics, call_create_partitions,
	call_delete_records, call_describe_configs, call_alter_configs, call_describe_acls,
	call_describe_groups, call_list_groups, call_delete_groups, call_consumer_heartbeat,
	call_add_partitions, call_add_offsets, call_end_transaction, call_commit_in_transaction,
	call_epoch_ends, call_describe_cluster;

/* Whether the request that begins at next->in is of q's kind and version; takes its head. */
MUST_CHECK bool call_is_alike(struct call *next, const struct call *q);
/* Reads on for the next Fetch, while the client is busy with the last one. */
void fetch_ahead(struct taps *taps);
/* Answers one request, whose bytes begin behind the length. False: the connection is to be closed.
 * Where q->is_silent nothing is to be sent. */
MUST_CHECK bool call_do(struct call *q, const void *data, size_t len);

#endif
