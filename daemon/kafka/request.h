/*
 * The life cycle of one Kafka request in the broker.
 *
 * A request runs as a sequence of *steps*. The first step is the handler of its API. If a step
 * returns without having called request_then(), the response in r->q.out is complete. Otherwise the
 * next step runs once every token from request_token() has been completed. Steps run only inside
 * request_start() and kafka_step(), never inside a completion.
 *
 * A step rejects a malformed request by leaving r->q.in.err set, which closes the client's
 * connection. It must decode the whole request before it changes anything.
 */
#ifndef TOPICFS_DAEMON_KAFKA_REQUEST_H
#define TOPICFS_DAEMON_KAFKA_REQUEST_H

#include "daemon/core/host.h"
#include "lib/base/identity.h"
#include "lib/protocol/api.h"
#include "replication/part_latency.h"

/* The most partitions or topics that one request may name. */
#define REQUEST_PARTITIONS_MAX 131072U

struct connection;
struct kafka_front;
struct request;

typedef void request_step(struct request *r);

/* The sender of a request: a connection, or another broker that has forwarded the request. */
struct request_owner {
	/* The request is finished, or r->is_submitted has become true. */
	void (*on_progress)(struct request_owner *owner, struct request *r);
};

struct request {
	struct kafka_front *front;
	struct host *host;
	struct identity who;
	struct allowance allowance; /* of a Produce or Fetch from a client; otherwise unlimited */
	struct connection
		*connection; /* NULL if the request was forwarded, or the client has left */
	/* The whole request. Unless request_keep() was called, it is valid only in the first step.
	 */
	struct word bytes;
	struct call q;	     /* q.in starts after the header; q.out is &response */
	struct buf response; /* a frame: a length prefix, the response header, and the body */
	struct buf inserts;  /* struct stream_insert, for the response */
	/* For the handler. on_free, if set, is called when the request is freed, finished or not.
	 */
	void *state;
	request_step *on_free;
	/* Optional. The client has left, or the process is about to end, so the request should not
	 * wait longer than it must. */
	request_step *on_hurry;
	/* Set if the request is only waiting for its changes to become durable. The connection's
	 * next request may then start. */
	bool is_submitted;
	bool is_silent;	  /* the client expects no response */
	bool is_changing; /* it may have changed something, so it cannot be withdrawn */
	/* The first error that a token has reported since the last step began. */
	int err;
	struct be_why why;
	struct list wait_link; /* for a handler's own list of suspended requests */

	/* For the owner. */
	struct list link;
	int64_t started_ms; /* monotonic */
	/* For the latency metrics. A Produce may wait for a quota between arriving and starting. A
	 * Fetch starts again when it is woken. */
	uint64_t arrived_ticks, started_ticks;
	size_t weight; /* the bytes that it counts as in the pipeline */
	bool is_finished, waits_for_turn;
	bool is_rejected; /* finished without a response; the connection must be closed */

	/* Private. */
	struct request_owner *owner;
	request_step *next;
	struct completion token;
	unsigned wait_cnt;
	struct buf copy;
	size_t body_pos, header_len;
	size_t charged; /* to its connection, or else directly to the memory budget */
	struct read_ctx read;
	bool must_block, is_sure;
	unsigned open_cnt, load_cnt; /* in the current step */
	struct list all_link, run_link;
};

/* ---- For owners ---- */

/* Creates a request and runs its first step. owner->on_progress is called only for later steps.
 * Returns NULL if there is no memory. */
struct request *request_start(struct kafka_front *front, struct request_owner *owner,
			      struct connection *c, const struct identity *who, const void *data,
			      size_t len);
/* Gives up the request. It is freed now if it is finished. Otherwise it runs to its end first. */
void request_release(struct request *r);
/* Runs no further step. The request must still be released. */
void request_cancel(struct request *r);
/* Frees all requests at shutdown. */
void requests_free(struct kafka_front *front);

/* ---- For handlers ---- */

/* Returns a token for an operation that may return -EINPROGRESS. Pass the result of the operation
 * to request_count(), which returns it. */
struct completion *request_token(struct request *r);
int request_count(struct request *r, int result);
/* Whether a token or a request_suspend() is outstanding. Call it only in a step. */
bool request_is_waiting(const struct request *r);
/* Sets the next step. If no token is outstanding, the step runs in the next round. */
void request_then(struct request *r, request_step *next);
/* Delays the next step like an outstanding token, until request_resume() is called once. */
void request_suspend(struct request *r);
void request_resume(struct request *r);
/* Copies the request, so that r->bytes and r->q.in stay valid in later steps. Pointers that were
 * taken from them before still point to the original. On failure, sets r->q.in.err. */
void request_keep(struct request *r);
/* Like request_keep(), but takes `bytes` as the copy. They must start with the same header. */
void request_replace(struct request *r, struct buf *bytes);
/* Like request_keep(), but the copy has another client ID. It also rewinds the request. */
void request_set_client_id(struct request *r, struct word id);
/* Rewinds r->q to the start of the request's body and of the response's body. */
void request_rewind(struct request *r);
/* Runs the handler again from the start, after the outstanding tokens have been completed. */
void request_restart(struct request *r);
/* After -EAGAIN from a partition: starts to load the missing data, which delays the next step. */
void request_miss(struct request *r);
/* Like part_open(), but calls request_miss() itself, and opens only a few logs in one step. After
 * -EAGAIN, call it again in the next step. */
MUST_CHECK int request_open(struct request *r, struct be_partition *p, struct be_why *why);
/* Call before reporting the end of a partition. Returns true if the request must first wait for the
 * read barrier of part.h, which delays the next step. That happens at most once. */
bool request_barrier(struct request *r, const struct be_partition *p);
/* Starts to find the current end of the partition, if a committed offset may be past it. Returns
 * true if the request must wait for that. Otherwise is_past_end() has the answer. */
bool request_find_end(struct request *r, struct be_partition *p, int64_t offset);
bool is_past_end(struct be_partition *p, int64_t offset);

/* ---- Topics ---- */

/* A topic as a request names it: by name, or by id if name.text is NULL. */
struct topic_key {
	struct word name;
	uint8_t id[16];
};

void in_topic_key(struct call *q, bool is_id, struct topic_key *ret);
void out_topic_key(struct call *q, bool is_id, const struct topic_key *key);
/* Whether the user may do that with the topic. If no rule applies, it needs search permission and
 * `want`, which is MAY_READ, MAY_WRITE, or 0 for either. */
bool request_may(const struct request *r, const struct be_topic *t, enum acl_op op, unsigned want);
/* Whether a listing of all topics has this one. */
bool request_sees(const struct request *r, const struct metadata_topic *t);
/* The mode bits that an object does not get if this request creates it. */
uint16_t request_umask(const struct request *r);
/* Like host_allows(), and a denial is listed in `errors`. */
bool request_permits(const struct request *r, const struct acl_object *on, enum acl_op op,
		     unsigned want);
bool request_permits_cluster(const struct request *r, enum acl_op op, unsigned want);
/* Returns NULL if there is no topic of this name. Checks no permission. */
struct be_topic *request_find_topic(const struct request *r, struct word name);
/* Finds the topic and checks request_may(). Returns a Kafka error code. Takes no reference. */
int request_topic(const struct request *r, const struct topic_key *key, enum acl_op op,
		  unsigned want, struct be_topic **ret);
/* Decodes an array of topics with their partitions, and ends the response with the same array.
 * `visit` reads and writes one partition. `error` is the result of request_topic(). */
typedef void request_visit(struct request *r, const struct be_topic *t, int error, void *ctx);
void request_walk(struct request *r, enum acl_op op, request_visit *visit, void *ctx);
/* Returns NULL if there is no such partition. */
struct be_partition *topic_partition(const struct be_topic *t, int32_t number);
/* Call before a write. Returns true if this broker is isolated and could not commit it. */
bool request_is_cut_off(struct request *r, const struct be_partition *p);
/* The leader epoch that Metadata reports. */
int32_t request_leader_epoch(const struct request *r, const struct be_partition *p);

/* The Kafka error for a negative errno from an operation that has changed nothing. */
int request_error(int err);
/* The same for an operation that may have taken effect. An unknown outcome is REQUEST_TIMED_OUT. */
int request_change_error(int err);

#endif
