/* The requests about partitions that both pulls and queries send: Metadata, ListOffsets and
 * OffsetForLeaderEpoch. */
#ifndef TOPICFS_MIRROR_SOURCE_LAYOUT_H
#define TOPICFS_MIRROR_SOURCE_LAYOUT_H

#include "lib/protocol/call.h"

#define LAYOUT_HOST_MAX 255U
#define LAYOUT_BROKERS_MAX 1024U

struct layout_broker {
	int32_t id, port;
	struct word host;
};

struct layout_partition {
	int32_t number, leader_id, leader_epoch;
};

struct layout_topic {
	struct word name;
	uint8_t id[16];
	int error;
	bool is_internal;
	uint32_t first_idx, cnt; /* of its partitions */
};

/* A Metadata response. It borrows the names. Topics and partitions are sorted. */
struct layout {
	struct word cluster_id;
	struct buf brokers, topics, partitions;
};

/* Writes a request for the topics in `names`, an array of struct word that it sorts. NULL asks for
 * all topics. The request never creates a topic. */
void layout_put_request(struct call *q, struct buf *names);
/* Returns 0, -EBADMSG or -ENOMEM. Call layout_fini() in any case. */
MUST_CHECK int layout_get(struct call *q, struct layout *ret);
void layout_fini(struct layout *l);
const struct layout_topic *layout_find_topic(const struct layout *l, struct word name);
const struct layout_partition *layout_find_partition(const struct layout *l,
						     const struct layout_topic *t, int32_t number);
bool layout_is_address(const struct layout_broker *b);
bool layout_has_id(const uint8_t id[16]);

/* One partition of a ListOffsets or an OffsetForLeaderEpoch request. */
struct place {
	struct word topic;
	int32_t partition, leader_epoch;
	int64_t asked; /* a timestamp, or an epoch */
	void *owner;
	/* From the response. The error is ERROR_NETWORK if the response omits the partition. */
	int error;
	int32_t epoch;
	int64_t offset;
};

int places_compare(const void *left, const void *right);
/* q->key selects the request. The places are sorted and distinct. */
void places_put(struct call *q, const struct place *v, size_t cnt);
void places_get(struct call *q, struct place *v, size_t cnt);

#endif
