/*
 * The state of the client. Its files are:
 *
 *   source.c          the broker's messages, the actions and the step
 *   source_conn.c     the source's brokers, the connections to them, and the framing of requests
 *   source_login.c    a connection's handshake, with sasl.c
 *   source_pull.c     a slot's states, and the search for its leader
 *   source_lane.c     the requests that validate a slot's position
 *   source_fetch.c    fetch sessions
 *   source_deliver.c  the queue of fetched batches, with convert.c
 *   source_query.c    the rounds of a query, with the requests of source_ask.c
 *
 * Requests are written and responses are read with lib/protocol/call.h. A function that reads a
 * response leaves an error in the cursor if the response is malformed, which ends the connection.
 */
#ifndef TOPICFS_MIRROR_SOURCE_IMPL_H
#define TOPICFS_MIRROR_SOURCE_IMPL_H

#include "lib/base/list.h"
#include "lib/base/time/backoff.h"
#include "lib/protocol/api.h"
#include "programs/mirror/source/convert.h"
#include "programs/mirror/source/explain.h"
#include "programs/mirror/source/layout.h"
#include "programs/mirror/source/sasl.h"
#include "programs/mirror/source/source.h"

/* The bootstrap servers and the brokers of a source. */
#define NODE_MAX 1536U
/* Each broker has this many connections for fetches, and one for everything else. A connection
 * carries one Fetch at a time, and Kafka's default send buffer limits it on a long path. */
#define LANE_CNT 4U
#define CONN_CNT (1 + LANE_CNT)
static_assert(NODE_MAX * CONN_CNT <= SOURCE_CONN_MAX, "each connection has its own index");
/* The requests in flight on one connection. Old brokers need a request for each group. */
#define PIPELINE_MAX 32U
/* The largest max_bytes of a Fetch. With its overhead, malloc() still reuses the memory. */
#define FETCH_BYTES_MAX (30U * MIB)
/* The first version of Fetch that names topics by their IDs. */
#define FETCH_IDS_SINCE 13
/* Conversion pauses while this much output waits, so the bytes are written while they are cached.
 */
#define OUTPUT_BYTES (256U * KIB)

enum request_kind {
	REQUEST_VERSIONS,
	REQUEST_MECHANISM,
	REQUEST_LOGIN,
	REQUEST_METADATA,
	REQUEST_FETCH,
	REQUEST_OFFSETS,
	REQUEST_EPOCHS,
	REQUEST_CONFIGS,
	REQUEST_GROUPS,
	REQUEST_COORDINATORS,
	REQUEST_COMMITS,
	REQUEST_SHARE_OFFSETS,
	REQUEST_ACLS,
	REQUEST_PEER,
	REQUEST_CNT,
};

struct request_type {
	const char *name;
	int16_t key, min, max, flexible;
	const char *since; /* the first release of Kafka with version `min` */
};
extern const struct request_type source_requests[REQUEST_CNT];

enum request_owner { OWNER_LOGIN, OWNER_LOOKUP, OWNER_LANE, OWNER_QUERY };

struct pending {
	enum request_owner owner;
	enum request_kind kind;
	int16_t version;
	int32_t correlation_id;
	struct errand *errand; /* for OWNER_QUERY; owned */
};

/*
 * CLOSED -> CONNECTING -> VERSIONS -> MECHANISM -> SECRET -> LOGIN -> IDENTITY -> READY
 *
 * SECRET and CONNECTING wait for the driver, and the others for a response. Without SASL, IDENTITY
 * follows VERSIONS. READY returns to MECHANISM before the session expires. Any state can close.
 */
enum conn_state {
	CONN_CLOSED,
	CONN_CONNECTING,
	CONN_VERSIONS,
	CONN_MECHANISM,
	CONN_SECRET,
	CONN_LOGIN,
	CONN_IDENTITY,
	CONN_READY,
};

struct source_conn {
	struct source_node *node;
	struct lane *lane; /* NULL for the connection that does not fetch */
	uint64_t id;
	enum conn_state state;
	bool was_ready;
	int16_t versions[REQUEST_CNT]; /* -1: no common version */
	struct sasl sasl;
	struct pending pending[PIPELINE_MAX]; /* a ring */
	unsigned pending_idx, pending_cnt;
	int64_t active_ms; /* the start of the current silence */
	int64_t grace_ms;  /* how much longer than request.timeout.ms it may last */
	int64_t renew_ms;  /* when to log in again */
	int64_t rtt_ms;	   /* the shortest time until the first byte of a response */
	/* The response that is arriving. */
	uint8_t prefix[4];
	size_t prefix_len;
	struct buf frame; /* its capacity is the length to receive */
	bool is_cut;	  /* the response is too large, so the frame is only its start */
};

enum pull_check { CHECK_EPOCH, CHECK_START, CHECK_END, CHECK_CNT };

/* A connection for fetches, with its pulls. */
struct lane {
	struct source_conn *conn;
	bool is_busy; /* a request is in flight */
	/* Each pull of the lane is in one of these lists. */
	struct list unchecked[CHECK_CNT], checking, fetching;
	enum pull_check check; /* the one in flight */
	struct buf places;     /* struct place, of that check; each has a reference to its pull */
	/* The fetch session. It starts again whenever a pull joins or leaves. */
	struct buf members; /* struct member, sorted */
	struct list moved;  /* pulls whose offset the session does not have yet */
	bool has_changed, has_ids;
	int32_t session_id, session_epoch, response_cnt;
	int64_t sent_ms, wait_ms, next_ms;
	int64_t long_wait_ms;  /* the wait while the source is slow to read a backlog, or 0 */
	size_t window;	       /* max_bytes while the lane has a backlog */
	unsigned behind_cnt;   /* the partitions with a backlog in the last response */
	unsigned barren_cnt;   /* early responses in a row that brought nothing */
	unsigned delivery_cnt; /* responses that wait for conversion */
	bool is_current;       /* it has fetched since the node's last MIRROR_FETCHED */
};

struct source_node {
	int32_t id; /* -1: a bootstrap server */
	unsigned idx;
	char host[LAYOUT_HOST_MAX + 1];
	uint16_t port;
	bool is_listed; /* in bootstrap.servers, or in the latest metadata */
	struct source_conn conns[CONN_CNT];
	struct lane lanes[LANE_CNT];
	unsigned next_lane;
	/* The last failed handshake. failed_serial is 0 once one has succeeded. */
	uint64_t failed_serial;
	enum conn_state failed_state;
	char failure[SENTENCE_MAX];
	unsigned fail_cnt;
	int64_t retry_ms;
};

/* The fields of MIRROR_STATE, except for its text. */
struct pull_facts {
	enum mirror_condition condition;
	int32_t node_id;
	int64_t start, stable_end, end;
};

/*
 * A slot. It is in one list, which gives its phase:
 *
 *   source.lost -> source.seeking -> lane.unchecked <-> lane.checking -> lane.fetching
 *
 * Every failure returns it to source.lost, so no Fetch follows a reconnect or a leader change
 * without new metadata and a new check. A stopped or dropped pull is in no list.
 */
struct pull {
	struct list link, moved_link;
	unsigned refs; /* from its slot, from pieces and from places */
	uint32_t slot, serial;
	int32_t partition;
	uint8_t id[16]; /* zeros until one is known */
	bool has_ended; /* it was dropped, or a batch was unusable */
	bool was_missing;
	/* The position of the next Fetch. Batches before it may still wait for conversion. */
	int64_t offset;
	int32_t epoch;
	unsigned piece_cnt;
	/* The leader. */
	struct lane *lane;
	struct member *member;
	int32_t leader_epoch; /* the highest one seen */
	bool has_id;	      /* the leader knows the topic by its ID */
	bool is_confirmed;    /* the leader has `epoch`, so it can check last_fetched_epoch */
	bool is_probing;      /* the next Fetch starts one offset early, to compare its epoch */
	int64_t diverged_at;  /* a finding that the next metadata must confirm, or -1 */
	unsigned fail_cnt;
	int64_t retry_ms;
	struct pull_facts facts, told;
	char *reason;	      /* owned; NULL: none */
	uint64_t told_reason; /* a hash */
	char topic[];
};

struct member {
	uint8_t key[16]; /* the topic's ID, or a hash of its name */
	int32_t partition;
	int32_t seen_id;   /* the last response that listed it */
	struct pull *pull; /* NULL if it has left */
};

/* One partition of a Fetch response. */
struct piece {
	struct pull *pull; /* a reference, once the piece is in a delivery */
	int error;
	bool has_diverged;
	struct pull_facts facts;
	struct word batches;
	size_t aborted_idx, aborted_cnt;
	int64_t position;
};

/* A Fetch response that waits for conversion. */
struct delivery {
	struct list link;
	struct lane *lane;
	struct buf frame, pieces, aborted;
	size_t piece_idx;
	bool has_begun;	 /* the converter has that piece */
	bool is_current; /* the response covers all pulls of the lane */
};

struct source {
	int64_t now_ms, due_ms;
	int err;
	char *text; /* owned; the settings borrow from it */
	struct link_settings settings;
	char invalid[SENTENCE_MAX]; /* why the settings are unusable, or "" */
	char cluster_id[MIRROR_CLUSTER_ID_MAX + 1];
	bool is_pinned, is_topicfs;
	/* For the driver. The positions are those of the bytes that it has not taken. */
	struct buf actions, out;
	size_t actions_pos, out_pos;
	char pulse[SENTENCE_MAX];
	int64_t pulse_ms;
	/* Connections. */
	struct source_node *nodes[NODE_MAX]; /* owned */
	unsigned node_cnt, preferred_idx, dial_idx, ready_cnt;
	int64_t dial_ms;
	uint64_t conn_serial, fail_serial;
	/* The request that is being written. */
	struct buf request;
	int32_t correlation_id;
	int16_t version;
	/* Pulls. */
	struct pull **slots; /* owned */
	size_t slot_cnt;
	struct list lost, seeking;
	bool is_seeking;
	int64_t seek_ms;
	/* Deliveries. */
	int64_t credit, queued_len;
	unsigned behind_cnt; /* lanes with a backlog */
	bool has_held_fetch; /* in this step, a lane waits for the queue or for credit */
	struct list deliveries;
	struct converter converter;
	int64_t converted_ms; /* 0: the converter has no memory */
	struct list queries;
};

static inline struct pull *pull_of(struct list *link)
{
	return LIST_ENTRY(link, struct pull, link);
}

static inline int64_t source_timeout_ms(const struct source *s)
{
	return s->settings.num[LINK_REQUEST_TIMEOUT_MS];
}

static inline bool source_is_output_full(const struct source *s)
{
	return s->out.len - s->out_pos >= OUTPUT_BYTES;
}

/* The pause after this many failures in a row. */
static inline int64_t source_backoff_ms(unsigned fail_cnt, int64_t max_ms)
{
	return backoff_nth_ms(fail_cnt, 10, max_ms);
}

/* ---- source.c ---- */
/* Whether the time has come. If not, it schedules a step for then. */
bool source_is_due(struct source *s, int64_t at_ms);
/* Returns zeroed memory. Like the next two, it makes the step fail if there is none. */
void *source_alloc(struct source *s, size_t len);
/* Replaces an owned text. NULL frees it. */
void source_set_text(struct source *s, char **text, const char *value);
/* Returns whether the buffer has no error. */
bool source_check(struct source *s, const struct buf *b);
void source_act(struct source *s, const struct source_action *a);
void source_reply(struct source *s, uint32_t serial, int err, struct word result);

/* ---- source_conn.c ---- */
/* Adds or updates a broker, or adds a bootstrap server if the ID is -1. Returns NULL if the table
 * is full. */
struct source_node *source_node_put(struct source *s, const struct layout_broker *b);
struct source_node *source_node_find(const struct source *s, int32_t id);
/* Reads a Metadata response, and updates the brokers. Returns false if it is malformed. */
bool source_nodes_read(struct source *s, struct call *q, struct layout *ret);
void source_nodes_step(struct source *s);
void source_nodes_fini(struct source *s);
/* Makes source_conn_any() prefer another broker, whose metadata may be newer. */
void source_nodes_rotate(struct source *s);
/* Why no broker can be used, if each has failed after s->fail_serial was `since`. Otherwise NULL.
 */
const char *source_nodes_failure(const struct source *s, uint64_t since);
/* Whether the connection can take a request. If not, it starts to connect or to log in. */
bool source_conn_prepare(struct source *s, struct source_conn *c);
/* Returns a connection to any broker that can take a request, or NULL. */
struct source_conn *source_conn_any(struct source *s);
/* Writes the header of a request. Append the body, and then call source_conn_send(). */
struct call source_conn_begin(struct source *s, struct source_conn *c, enum request_kind kind);
void source_conn_send(struct source *s, struct source_conn *c, struct pending p);
/* Closes the connection, and reports the reason to the owners of its requests. */
void source_conn_fail(struct source *s, struct source_conn *c, const char *fmt, ...)
	PRINTF_LIKE(3, 4);
void source_conn_on_ready(struct source *s, struct source_conn *c);

/* ---- source_login.c ---- */
void source_login_begin(struct source *s, struct source_conn *c);
/* Starts SASL, or else continues with source_login_identify(). */
void source_login_renew(struct source *s, struct source_conn *c);
/* Asks for the cluster ID. On a ready connection, that serves as a heartbeat. */
void source_login_identify(struct source *s, struct source_conn *c);
void source_login_on_secret(struct source *s, struct source_conn *c, struct word secret,
			    const uint8_t random[SOURCE_RANDOM_LEN]);
void source_login_on_response(struct source *s, struct source_conn *c, struct call *q);
/* The likely reason why the broker has closed the connection. */
const char *source_login_hint(const struct source *s, const struct source_conn *c);

/* ---- source_pull.c ---- */
MUST_CHECK int source_pull_start(struct source *s, const struct mirror_message *m);
void source_pull_drop(struct source *s, uint32_t slot);
void source_pull_unref(struct pull *p);
/* Takes the pull out of its list and its lane. */
void source_pull_leave(struct pull *p);
/* Sends MIRROR_STATE if the facts have changed. */
void source_pull_tell(struct source *s, struct pull *p, const struct pull_facts *facts,
		      const char *reason);
/* Sets the condition. The broker gets it after the pull's queued batches. */
void source_pull_set(struct source *s, struct pull *p, enum mirror_condition condition,
		     const char *reason);
void source_pull_retry(struct source *s, struct pull *p, const char *reason);
void source_pulls_retry(struct source *s, struct list *pulls, const char *reason);
/* Retries after one of Kafka's errors. `operation` is the permission that the request needs. */
void source_pull_on_error(struct source *s, struct pull *p, int error, const char *operation);
/* The source lacks the offsets from `at` on. */
void source_pull_on_diverged(struct source *s, struct pull *p, int64_t at);
void source_pull_on_overtaken(struct source *s, struct pull *p, int64_t start);
void source_pulls_step(struct source *s);
void source_pulls_on_metadata(struct source *s, struct call *q);
void source_pulls_on_failure(struct source *s, const char *why);

/* ---- source_lane.c ---- */
void source_lane_init(struct lane *l, struct source_conn *c);
bool source_lane_is_empty(const struct lane *l);
/* Gives the pull to a lane of its leader. */
void source_lane_join(struct source_node *n, struct pull *p);
void source_lane_check(struct lane *l, struct pull *p, enum pull_check check);
void source_lane_step(struct source *s, struct lane *l);
void source_lane_on_checked(struct source *s, struct lane *l, struct call *q);
/* The connection has closed. */
void source_lane_on_failure(struct source *s, struct lane *l, const char *why);
void source_lane_fini(struct lane *l);

/* ---- source_fetch.c ---- */
void source_fetch_step(struct source *s, struct lane *l);
/* Takes the frame, from which q reads. */
void source_fetch_on_response(struct source *s, struct lane *l, struct call *q, struct buf *frame,
			      bool is_cut);
void source_fetch_set_behind(struct source *s, struct lane *l, unsigned cnt);

/* ---- source_deliver.c ---- */
void source_deliveries_step(struct source *s);
/* Whether source_deliveries_step() would do something. */
bool source_deliveries_can_step(const struct source *s);
void source_deliveries_fini(struct source *s);

/* ---- source_query.c ---- */
MUST_CHECK int source_query_start(struct source *s, const struct mirror_message *m);
void source_queries_step(struct source *s);
/* Takes the errand, unless the response is malformed. */
void source_query_on_response(struct source *s, struct errand *e, struct call *q);
/* Takes the errand. */
void source_query_on_failure(struct source *s, struct errand *e, const char *why);
void source_queries_fini(struct source *s);

#endif
