/*
 * Read-only views of the Kafka producers that the coordinator knows, for administration requests.
 * All pointers in the results are borrowed until the coordinator's state changes.
 */
#ifndef TOPICFS_DAEMON_TRANSACTIONS_DESCRIBE_H
#define TOPICFS_DAEMON_TRANSACTIONS_DESCRIBE_H

#include "daemon/coordinators/transactions/transactions_kafka.h"

struct txn_description {
	const char *id;	   /* the transactional ID as the producer sent it; NUL-terminated */
	size_t id_len;	   /* it may contain a NUL */
	const char *state; /* Kafka's name for it, such as "Ongoing" */
	int64_t producer;
	int16_t epoch;
	int32_t timeout_ms;
	int64_t started_ms; /* of the last transaction in this epoch, or -1 */
	bool has_offsets;   /* see transactions_note_offsets() */
};

/* Fails with -ENOENT unless the id's last user was a Kafka producer, and with -EACCES unless `who`
 * may read the id's directory. If the client has named the id, `errors` lists that denial. */
MUST_CHECK int transactions_describe(const struct transactions *all, const char *name,
				     const struct identity *who, bool is_named,
				     struct txn_description *ret);
/* The names of all ids, in order. Returns NULL after the last one. */
const char *transactions_name_at(const struct transactions *all, uint32_t idx);

struct txn_target {
	const struct be_topic *topic;
	uint32_t partition;
};

/* Appends a struct txn_target for each partition for which the id's unfinished transaction has
 * records. The partitions of a topic are adjacent. */
void transactions_targets(const struct transactions *all, const char *name, struct buf *out);

/* The state of a transactional producer for one partition, in its current epoch. */
struct txn_writer {
	const char *topic;
	uint64_t topic_serial; /* the start of the topic's id */
	uint32_t partition;
	int64_t producer;
	int16_t epoch;
	int32_t last_sequence;
	int64_t changed_ms;   /* when its last transaction began or ended */
	int64_t start_offset; /* as in the first Produce response of an open transaction, or -1 */
};

/* Appends a struct txn_writer for each producer and partition, in no particular order. */
void transactions_writers(const struct transactions *all, struct buf *out);

#endif
