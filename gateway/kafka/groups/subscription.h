/*
 * The subscription of a member with group.protocol=consumer. A heartbeat has only the fields that
 * have changed, whereas a request to the broker's `join` file has all of them.
 */
#ifndef TOPICFS_KAFKA_SUBSCRIPTION_H
#define TOPICFS_KAFKA_SUBSCRIPTION_H

#include "gateway/kafka/call.h"

/* Zero-initialize it. */
struct subscription {
	bool has_names, has_regex;
	struct buf names; /* one valid topic name per line */
	struct buf regex;
	const char *strategy; /* static; NULL: the group's */
	int32_t rebalance_timeout_ms;
};

/* Decodes a heartbeat's fields from the rebalance timeout to the assignor. Returns a Kafka error
 * code, with the reason in *r. */
int in_subscription(struct call *q, struct subscription *ret, struct refusal *r);
void subscription_fini(struct subscription *s);
/* Whether a heartbeat has any of these fields. */
bool subscription_is_change(const struct subscription *s);
/* Completes a change with the fields of the previous subscription. */
void subscription_inherit(struct subscription *s, const struct subscription *previous);
/* Appends the line for `join`. instance may be NULL. Returns a Kafka error code, with the reason in
 * *r. */
int subscription_put_request(const struct subscription *s, const char *instance, struct buf *out,
			     struct refusal *r);

#endif
