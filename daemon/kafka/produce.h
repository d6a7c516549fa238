/* Produce. The encoding is shared by plain and transactional requests. */
#ifndef TOPICFS_DAEMON_KAFKA_PRODUCE_H
#define TOPICFS_DAEMON_KAFKA_PRODUCE_H

#include "daemon/kafka/request.h"

/* One partition of the request, and its result. */
struct produce_part {
	struct topic_key topic; /* the name is owned by the struct produce */
	int32_t partition;
	bool is_first;		     /* of its topic in the request */
	size_t batch_pos, batch_len; /* in request.bytes */
	size_t field_pos;	     /* of the length before the batch */
	int error;
	struct buf invalid;			   /* see produce_name_records() */
	char *message;				   /* owned; may be NULL */
	int64_t offset, append_time_ms, log_start; /* -1 until they are set */
};

struct produce {
	bool is_transactional;
	size_t id_pos, id_len; /* the transactional ID in request.bytes */
	int16_t acks;
	struct produce_part *parts;
	uint32_t cnt;
	struct buf names;
};

/* Decodes the whole request and sets r->is_silent. On failure, sets r->q.in.err. */
void produce_decode(struct request *r, struct produce *ret);
/* Sets the error of a partition. message may be NULL. */
void produce_fail(struct produce_part *part, int error, const char *message);
/* After produce_fail(): takes intake.invalid. The message is about the first of those records. */
void produce_name_records(struct produce_part *part, struct buf *invalid);
/* Writes the response from the results of the partitions. */
void produce_respond(struct request *r, const struct produce *p);
void produce_fini(struct produce *p);

/* The handler. It passes a request with a transactional ID to transact_produce(). */
request_step produce_handle;
/* Whether a request that comes directly from a client is valid in the socket's form as it is: all
 * batches are uncompressed and have a correct CRC. q is at the start of the body. */
bool produce_is_plain(struct call *q);

#endif
