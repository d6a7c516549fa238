/* The topics and partitions of an OffsetCommit, TxnOffsetCommit, OffsetDelete or OffsetFetch. */
#ifndef TOPICFS_KAFKA_OFFSET_LIST_H
#define TOPICFS_KAFKA_OFFSET_LIST_H

#include "gateway/kafka/topic_id.h"

struct listed_topic {
	struct word name; /* empty until offset_list_resolve() if the request has IDs */
	uint8_t id[TOPIC_ID_LEN];
	size_t first, end; /* its partitions */
};

struct listed_partition {
	int32_t number, leader_epoch;
	int64_t offset;
	struct word metadata;
	size_t topic;
	int error;
};

struct offset_list {
	bool is_null; /* the array of topics */
	bool has_ids;
	struct listed_topic *topics;
	struct listed_partition *partitions;
	size_t topic_cnt, partition_cnt;
	struct buf topic_array, partition_array, refs; /* private */
};

/* Decodes the array of topics. The list borrows from the request. Errors are in q->in.err. */
void in_offset_list(struct call *q, struct offset_list *ret);
void offset_list_fini(struct offset_list *l);
/* Finds the names of topics that the request has named by ID. The partitions of the others get
 * UNKNOWN_TOPIC_ID. Returns false if the broker cannot be asked. */
MUST_CHECK bool offset_list_resolve(const struct call *q, struct offset_list *l);
/* Sets the error of the topic's partitions that have none yet. NULL means every topic. */
void offset_list_fail(struct offset_list *l, const struct listed_topic *t, int error);
/* Writes the topic's name or ID, as in the request. */
void out_listed_topic(struct call *q, const struct offset_list *l, const struct listed_topic *t);
/* Writes the array of topics with the error of each partition. */
void out_offset_errors(struct call *q, const struct offset_list *l);

#endif
