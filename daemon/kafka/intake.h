/* Decodes and validates the batch that a Produce request has for one partition. */
#ifndef TOPICFS_DAEMON_KAFKA_INTAKE_H
#define TOPICFS_DAEMON_KAFKA_INTAKE_H

#include "daemon/kafka/originals.h"
#include "daemon/kafka/request.h"
#include "lib/record/compressed.h"

/* Zero-initialize it. It can be used for one batch after another. */
struct intake {
	struct wire_batch head;
	/* head.cnt records. They borrow from the batch and from `headers`. */
	struct record *recs;
	uint32_t cap;
	struct buf headers;
	/* The indexes (le32) of the records for which the last batch was rejected, if known. */
	struct buf invalid;
	struct word original; /* borrowed from the batch; empty if there is none */
	/* If is_summarized, the partition keeps `summary`, and `recs` is not valid. */
	struct compressed summary;
	bool is_summarized;
	struct expansion expansion; /* for a summary that is not enough */
	bool has_expanded;	    /* any of the batches so far */
};

/* `batch` is in the form that lib/protocol/socket.h describes. Checks the encoding, the size
 * limits, keys, timestamps and the topic's schema, and that the batch is transactional if and only
 * if is_transactional is set. Returns a Kafka error code, with a message in why. */
int intake_decode(struct intake *in, const struct request *r, const struct be_partition *p,
		  struct word batch, bool is_transactional, struct be_why *why);
/* Like intake_decode() for a batch that is not transactional, but also accepts a summary. */
int intake_take(struct intake *in, const struct request *r, const struct be_partition *p,
		struct word batch, struct be_why *why);
/* The bytes that quotas count: the batch once, and uncompressed. */
uint64_t intake_charged_len(struct word batch);
/* The key of the original of the batch that starts at `offset`. */
struct original_key intake_key(const struct be_partition *p, int64_t offset);
/* Whether the bytes after the decompressed batch b are one batch of the length that was sent. */
bool intake_has_original(const struct wire_batch *b, struct word batch);
void intake_fini(struct intake *in);

#endif
