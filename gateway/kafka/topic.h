/* Reads topic metadata from the mount: partitions, replicas, and start and end offsets. */
#ifndef TOPICFS_KAFKA_TOPIC_H
#define TOPICFS_KAFKA_TOPIC_H

#include "gateway/kafka/call.h"

/* A list of node IDs. */
struct topic_nodes {
	int32_t v[REPLICA_MAX];
	int32_t cnt;
};

/* The field state= of a status line, from best to worst. */
enum topic_state { TOPIC_ONLINE, TOPIC_NO_QUORUM, TOPIC_STALE, TOPIC_OFFLINE };

struct topic_part {
	int32_t number, epoch;
	int32_t leader; /* 0: none */
	struct topic_nodes replicas, in_sync;
	int64_t start, end; /* the last known ones, unless the partition is online */
	enum topic_state state;
};

struct topic {
	char name[TOPIC_TEXT_LEN];
	struct topic_part *parts; /* owned */
	int32_t cnt;
};

struct topics {
	struct topic *v; /* owned */
	int32_t cnt;
};

/* Reads one topic. Returns false with the error in *r. */
MUST_CHECK bool topic_read(const struct mount *m, const char *name, struct topic *ret,
			   struct refusal *r);
void topic_fini(struct topic *t);
/* Derives Kafka's topic ID from the topic's name. */
void topic_id(struct word name, uint8_t ret[16]);
/* Creates a topic with the broker's default settings. */
MUST_CHECK bool topic_make(const struct mount *m, const char *name, struct refusal *r);
/* Returns NULL if the topic has no such partition. */
const struct topic_part *topic_part(const struct topic *t, int32_t number);
/* Reads all topics. */
MUST_CHECK bool topics_read(const struct mount *m, struct topics *ret, struct refusal *r);
void topics_fini(struct topics *all);

#endif
