/* The gateway's state for a request, and the handlers of the requests that it serves. */
#ifndef TOPICFS_KAFKA_CALL_H
#define TOPICFS_KAFKA_CALL_H

#include "base/limits.h"
#include "gateway/client/mount.h"
#include "gateway/client/text.h"
#include "gateway/kafka/error.h"
#include "protocol/api.h"

#include <stdatomic.h>

struct groups;
struct subscribers;
struct transactions;
struct user;
struct users;

/* State shared by all connections. */
struct kafka {
	struct mount mount;
	const char *host; /* advertised host; "": the address that each client connected to */
	int32_t port;
	char place[512];     /* HOST:PORT that identifies this gateway to other gateways */
	bool is_placed;	     /* whether `place` may be advertised to clients */
	atomic_int node;     /* the broker that this gateway is registered with; 0: none */
	struct users *users; /* NULL: no tokens, so requests run as the process's user */
	struct groups *groups;
	struct subscribers *subscribers;
	struct transactions *transactions;
	int quit_fd; /* becomes readable at shutdown */
};

/* The response that is already known for the next batch of an idempotent producer. */
struct pipeline {
	int64_t producer_id;
	int16_t producer_epoch;
	int32_t sequence;
	unsigned stored_cnt; /* upcoming batches that were stored with an earlier one */
	int64_t offset;	     /* base offset of the first of those batches */
	int error;	     /* retriable, because the previous batch failed; 0: none */
};

/* A partition that a connection has open, with its files and read position. */
struct tap {
	char *topic, *transaction; /* owned; transaction is the session, or "" */
	int32_t partition;
	int read_fd, write_fd; /* -1: not open */
	int64_t next;	       /* the next offset that read_fd returns */
	int32_t epoch;	       /* the leader epoch of the last batch that was read */
	int64_t start, end;    /* log start and end offsets as of looked_ms */
	int64_t looked_ms;
	struct buf data; /* batches for the current response, or prefetched for the next */
	int64_t ahead;	 /* first offset of data if it was prefetched; otherwise -1 */
	int64_t ahead_ms;
	uint64_t used; /* taps.uses at its last use */
	struct pipeline pipeline;
};

struct taps {
	struct tap **v; /* owns the array and its elements */
	unsigned cnt, cap, last;
	uint64_t uses;
	struct tap *behind; /* the tap to prefetch, because its reader lags; or NULL */
	/* With tokens, each request checks the permissions again on this mount. NULL: no tokens. */
	const struct mount *guard;
	char permitted[TOPIC_NAME_MAX + 1]; /* the topic that this request checked last */
	int permitted_mode;
	size_t behind_max;  /* bytes to prefetch */
	bool was_sent_away; /* a read got NOT_LEADER since the last metadata request */
};

/* A client's connection. */
struct client {
	struct kafka *kafka;
	struct taps *taps; /* the connection's open partitions */
	const char *peer;  /* the client's address */
	const char *host;  /* this gateway's address, as seen by the client */
	int32_t port;
	bool is_silent; /* no response is sent */
	bool is_known;	/* the connection has authenticated */
	/* The first user that authenticated on the connection. NULL before that, or without
	 * tokens. */
	const struct user *user;
	struct word transaction; /* Produce only: the transactional ID */
	struct word later;	 /* bytes received after this request */
	unsigned ahead_cnt;	 /* later requests that are done and only need a response */
};

static inline struct client *client_of(const struct call *q)
{
	return q->ctx;
}

/* ---- Permissions ---- */
/* Checks that the caller has mode (R_OK, W_OK) on the group. Every request must check this before
 * it uses the gateway's own state of a group. Returns a Kafka error code. */
int login_authorize_group(const struct call *q, const char *group, int mode);

/* ---- The handlers ---- */
typedef void call_handler(struct call *q);
call_handler call_metadata, call_produce, call_fetch, call_list_offsets, call_find_coordinator,
	call_join_group, call_sync_group, call_heartbeat, call_leave_group, call_sasl_handshake,
	call_sasl_authenticate, call_offset_commit, call_offset_fetch, call_init_producer_id,
	call_create_topics, call_delete_topics, call_create_partitions, call_delete_records,
	call_describe_configs, call_alter_configs, call_describe_acls, call_describe_groups,
	call_list_groups, call_delete_groups, call_consumer_heartbeat, call_add_partitions,
	call_add_offsets, call_end_transaction, call_commit_in_transaction, call_epoch_ends,
	call_describe_cluster;

/* Consumes the request header at next->in. Returns whether it has the same API key and version as
 * q. */
MUST_CHECK bool call_is_alike(struct call *next, const struct call *q);
/* Prefetches records for the next Fetch while the client processes the last response. */
void fetch_ahead(struct taps *taps);
/* Handles one request. data excludes the length prefix. Returns false if the connection must be
 * closed. If q->is_silent is set afterwards, no response must be sent. */
MUST_CHECK bool call_do(struct call *q, const void *data, size_t len);

#endif
