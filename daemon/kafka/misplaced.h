/*
 * Remembers the producers whose records were rejected for being in the wrong partition of an
 * indexed topic (replication/keys/part_key_home.h), for `health`. librdkafka does not pass the
 * broker's message on, so the producer's operator sees no reason.
 */
#ifndef TOPICFS_DAEMON_KAFKA_MISPLACED_H
#define TOPICFS_DAEMON_KAFKA_MISPLACED_H

#include "daemon/core/health.h"
#include "daemon/core/host.h"

/* Further topics replace the one that has been quiet for the longest time. */
#define MISPLACED_TOPICS_MAX 64U

struct request;

/* Zero-initialize it. */
struct misplaced {
	struct misplaced_topic {
		uint8_t id[16];
		int64_t last_us;    /* 0: the entry is free */
		uint32_t uid;	    /* of the last producer */
		char client_id[64]; /* likewise; shortened */
	} topics[MISPLACED_TOPICS_MAX];
};

void misplaced_note(struct misplaced *m, const struct request *r, const struct be_topic *t);
void misplaced_health(const struct misplaced *m, struct host *host, struct health *h);

#endif
