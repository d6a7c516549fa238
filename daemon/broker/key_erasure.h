/* Removes the bytes of erased keys from this broker's disk, and reports that. */
#ifndef TOPICFS_DAEMON_BROKER_KEY_ERASURE_H
#define TOPICFS_DAEMON_BROKER_KEY_ERASURE_H

#include "daemon/core/host.h"

/* All zeros is the initial state. */
struct key_erasure {
	struct timer step;
	enum erasure_phase {
		ERASURE_IDLE,
		ERASURE_COMMITS,
		ERASURE_LOGS,
		ERASURE_INTERNAL_REPLICAS,
		ERASURE_INTERNAL_LOGS,
		ERASURE_JOURNAL,
	} phase;
	int64_t since_ms; /* monotonic; when the phase began */
	uint64_t target;  /* the cycle covers the erasures up to this index */
	struct completion proposal;
	bool is_proposing;
	struct list letters; /* letter_erasure.c; not initialized until it is needed */
};

struct broker;

/* Takes over the topic's erasures from the metadata. */
void key_erasure_on_topic(struct broker *b, struct be_topic *t, const struct metadata_topic *mt);
void key_erasure_on_applied(struct broker *b, const struct metadata_result *res);
/* Appends the fields of a partition's status line. */
void key_erasure_status(struct broker *b, const struct be_partition *p, struct buf *out);

#endif
