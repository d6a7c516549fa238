/* Reads a topic's partitions from the mount. */
#ifndef TOPICFS_KAFKA_TOPIC_H
#define TOPICFS_KAFKA_TOPIC_H

#include "programs/kafka/call.h"

struct topic_part {
	int32_t number;
	int64_t start; /* the log start offset */
};

struct topic {
	struct topic_part *parts; /* owned */
	int32_t cnt;
};

/* Reads one topic. Returns false with the error in *r. */
MUST_CHECK bool topic_read(const struct mount *m, const char *name, struct topic *ret,
			   struct refusal *r);
void topic_fini(struct topic *t);
/* Returns NULL if the topic has no such partition. */
const struct topic_part *topic_part(const struct topic *t, int32_t number);

#endif
