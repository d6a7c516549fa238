/* The topics and partitions of a request about the offsets of a group. */
#ifndef TOPICFS_PROTOCOL_OFFSET_LIST_H
#define TOPICFS_PROTOCOL_OFFSET_LIST_H

#include "lib/protocol/api.h"

/* The topics, and the partitions, of one group in a request. */
#define OFFSET_LIST_MAX 131072U

struct listed_topic {
	struct word name; /* empty if the request has IDs */
	uint8_t id[16];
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
	struct buf topic_array, partition_array; /* private */
};

/* Decodes the array of topics. The list borrows from the request. Errors are in q->in.err. */
void in_offset_list(struct call *q, struct offset_list *ret);
void offset_list_fini(struct offset_list *l);
/* Sets the error of the partitions that have none yet. */
void offset_list_fail(struct offset_list *l, int error);
/* Writes the topic's name or ID, as in the request. */
void out_listed_topic(struct call *q, const struct offset_list *l, const struct listed_topic *t);
/* Writes the array of topics with the error of each partition. */
void out_offset_errors(struct call *q, const struct offset_list *l);

#endif
