/*
 * Forwards transactional requests to the coordinator, and runs them there. In the same way,
 * DescribeQuorum goes to the controller, and a *query* goes to the leader of a partition or to the
 * coordinator of a group.
 *
 * A connection has one forwarded request at a time, which keeps its batches in order. A request is
 * resent until it gets a response, also to a new coordinator.
 *
 * A delayed or duplicated message must not act on a later transaction. A request therefore carries
 * the last *moment* of the coordinator's history that the sender knew while its client was still
 * waiting. If the transactional id has changed since then, the coordinator responds with its
 * current moment, and the sender tries again only if the client is still there. Batches need no
 * such check, because they have sequence numbers. EndTxn can also be delayed before it reaches the
 * sender, so it carries the moment of forward_seen().
 *
 * An item about a group is outdated in the same way if a later one from its sender has arrived.
 *
 * A moment belongs to one shard. A request therefore has a *tag* in the highest bits of the
 * moment's offset: the shard plus 1 once the coordinators are spread, and otherwise 0.
 */
#ifndef TOPICFS_DAEMON_KAFKA_FORWARD_H
#define TOPICFS_DAEMON_KAFKA_FORWARD_H

#include "daemon/coordinators/transactions/transactions_kafka.h"
#include "daemon/core/forwarded.h"
#include "shared/backend/backend_groups.h"

struct kafka_front;
struct request;

/* The longest request that can be forwarded. It leaves room for the user's groups in a message. */
#define FORWARD_BYTES_MAX SCALED(CLIENT_BATCH_MAX)

/* More senders than this share the slots of forwarder.newest. */
#define FORWARD_SENDERS 256U

struct forwarder {
	struct list sent;			   /* struct forward */
	struct list guests;			   /* requests from other brokers */
	struct txn_moment known[GROUP_SHARDS_MAX]; /* by shard */
	struct forward_sender {
		uint32_t node;
		uint64_t id;
	} newest[FORWARD_SENDERS]; /* their newest requests */
	uint64_t last_id;
};

enum forward_result {
	FORWARD_ANSWERED, /* the request's response is complete */
	FORWARD_LOCAL,	  /* this broker is now the destination, or the tag is outdated */
	FORWARD_FAILED,	  /* the outcome is unknown */
};

/* A request that a handler has composed. It must be harmless to repeat. */
struct forward_query {
	uint8_t topic_id[16];
	uint32_t partition;
	struct buf request;  /* with its header */
	struct buf response; /* only the body */
};

/* The epoch of a query's moment. */
#define FORWARD_QUERY_EPOCH (-2)

struct forward {
	enum forward_result result;
	unsigned send_cnt;

	/* Private. */
	struct list link;
	struct request *request;
	struct forward_query *query; /* NULL: the request itself is sent */
	uint64_t id;
	uint32_t node, tag;
	int32_t leader_epoch;
	struct txn_moment moment;
	int64_t since_ms, due_ms;
};

/* The sender of a forwarded request, as the coordinator sees it. */
struct forward_origin {
	struct txn_moment moment;
	uint32_t tag;
	uint16_t umask;
	bool is_overtaken;	     /* by a later request from the same sender */
	bool is_repeated;	     /* it is the sender's newest request, and has arrived before */
	bool checks_batches;	     /* the sender may send a struct txn_checked */
	enum forwarded_kind verdict; /* the handler may replace FORWARDED_RESPONSE */
};

void forwarder_init(struct forwarder *f);
/* Call after all requests are freed. */
void forwarder_fini(struct forwarder *f);
/* Sends what is due. */
void forwarder_tick(struct kafka_front *front, int64_t mono_ms);
void forwarder_receive(struct kafka_front *front, uint32_t node, const struct forwarded *head,
		       const void *data, size_t len);

uint32_t forward_tag(const struct host *host, uint32_t shard);
/* Whether the tag was made with this broker's number of shards. */
bool forward_is_current(const struct host *host, uint32_t tag);

static inline uint32_t forward_shard(uint32_t tag)
{
	return tag ? tag - 1 : 0;
}

/* The moment of the coordinator's last response on the request's connection. A client waits for
 * that response, so it has sent this request later. If there was none, or another coordinator has
 * responded since, this is the earliest moment. */
struct txn_moment forward_seen(const struct request *r, uint32_t tag);
/* Records the moment of the coordinator's response to the request. */
void forward_set_seen(const struct request *r, uint32_t tag, struct txn_moment moment);

/* Delays the request's next step until f->result is set. The tag is 0 for DescribeQuorum. */
void forward_start(struct forward *f, struct request *r, uint32_t tag);
/* The same for a query, which is borrowed until then. The result is never FORWARD_LOCAL. */
void forward_ask_leader(struct forward *f, struct request *r, struct forward_query *query);
/* The same for an item of groups/group_job.h. The query's partition is unused. */
void forward_ask_coordinator(struct forward *f, struct request *r, uint32_t tag,
			     struct forward_query *query);
/* Ends the wait with FORWARD_FAILED. Accepts a struct that is not waiting. */
void forward_give_up(struct forward *f);
/* Accepts a zeroed struct. */
void forward_fini(struct forward *f);
/* Returns NULL unless another broker has forwarded the request. */
struct forward_origin *forward_origin(const struct request *r);

#endif
