/*
 * The steps that all transactional requests share.
 *
 *   route     forwards the request, unless this broker is the coordinator
 *   run       does the request's work, and may be repeated after it has waited
 *   confirm   waits until the result survives a crash or a failover
 *   respond   also if the request has failed at an earlier step
 *   amend     optional; edits the response on the broker that has the client's connection
 *
 * A request that is not about a single transactional id takes the first four steps once for each
 * shard, and their responses are merged.
 */
#ifndef TOPICFS_DAEMON_KAFKA_TRANSACT_JOB_H
#define TOPICFS_DAEMON_KAFKA_TRANSACT_JOB_H

#include "daemon/kafka/forward.h"
#include "daemon/kafka/state_turn.h"

struct transact_job;

struct transact_ops {
	/* Returns 0, an error of transactions_kafka.h, or -EINPROGRESS to be called again. */
	int (*run)(struct request *r, struct transact_job *job);
	/* Writes the response. job->err is the result. */
	void (*respond)(struct request *r, struct transact_job *job);
	void (*fini)(struct request *r, struct transact_job *job); /* may be NULL */
	/* For a request to all shards: writes a response that combines those of the earlier shards
	 * with that of job->shard. Returns false if the remaining shards need not be asked. */
	bool (*merge)(struct request *r, struct transact_job *job, struct call *earlier,
		      struct call *last);
	/* Optional: whether the request needs that shard. */
	bool (*needs)(const struct request *r, uint32_t shard);
};

/* The first member of a handler's state. */
struct transact_job {
	const struct transact_ops *ops;
	request_step *amend; /* may be NULL */
	struct txn_client client;
	uint32_t shard;
	struct transactions *all; /* that shard; valid in `run` */
	uint16_t umask;
	int err;
	struct buf saved; /* see transact_save_response() */

	/* Private. */
	uint32_t tag;
	struct buf merged; /* the response of the earlier shards; empty: none */
	struct txn_moment since, seen;
	struct forward forward;
	struct state_turn turn;
};

/* Allocates `size` zeroed bytes as the request's state. On failure, sets r->q.in.err. */
void *transact_job_new(struct request *r, size_t size, const struct transact_ops *ops);
/* Reads the transactional ID, and the producer's ID and epoch. */
void transact_in_id(struct request *r, struct transact_job *job);
void transact_in_producer(struct request *r, struct transact_job *job);
/* Whether the ID's coordinator has responded on this connection; see forward_seen(). */
bool transact_has_seen(const struct request *r, const struct transact_job *job);
/* Call once the whole request is decoded. */
void transact_start(struct request *r);
/* For `run` of a read-only request: moves the response's body to job->saved, until it is confirmed.
 * Returns 0 or -ENOMEM. */
MUST_CHECK int transact_save_response(struct request *r, struct transact_job *job);
/* For `amend`: moves the response's body to job->saved, and returns a reader of it. */
struct call transact_take_response(struct request *r, struct transact_job *job);
/* Rejects the request if its response has become too long to be forwarded. */
void transact_limit_response(struct request *r);
/* The error code for a result, among those that the request's version has. */
int transact_error(const struct request *r, int err);

/* Kafka Streams has this in the client ID of each producer. */
#define STREAMS_MARK "-StreamThread-"
bool transact_is_streams(const struct call *q);

#endif
