/*
 * A *gathering* asks every broker that is up the same question, and waits a limited time for the
 * responses. One runs at a time, and all waiting readers share it. `health` and cluster/stats each
 * have their own.
 */
#ifndef TOPICFS_DAEMON_BROKER_GATHERING_H
#define TOPICFS_DAEMON_BROKER_GATHERING_H

#include "daemon/cluster/cluster_health.h"

struct gathering {
	/* The owner sets these four, and zeroes the rest. */
	struct host *host;
	enum health_question question;
	/* Returns false if the response is invalid. */
	bool (*on_response)(struct gathering *g, const struct forwarded *head, const void *data,
			    size_t len);
	/* Prepares the result for the readers. `awaited` has the brokers that did not respond. */
	void (*on_finish)(struct gathering *g);

	bool is_running;
	uint64_t id;
	int64_t deadline_ms, spent_us, next_ms;
	struct health_nodes awaited;
	struct buf waiting, served; /* the readers' tokens, before and after on_finish() */
	struct timer step, serve;
};

/* How long readers get a result that took this long to compute. */
int64_t gathering_rest_us(int64_t spent_us);
void gathering_start(struct gathering *g);
/* Returns -EINPROGRESS and completes the token within two seconds, or fails with -ENOMEM. */
MUST_CHECK int gathering_wait(struct gathering *g, struct completion *token);
/* Ignores the responses to other gatherings. */
void gathering_on_response(struct gathering *g, uint32_t node, const struct forwarded *head,
			   const void *data, size_t len);
void gathering_fini(struct gathering *g);

#endif
