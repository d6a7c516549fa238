/*
 * The subscriptions and assignments that members of a classic group exchange if its protocol type
 * is "consumer". The gateway does not depend on them, so it accepts malformed ones.
 */
#ifndef TOPICFS_KAFKA_CONSUMER_PROTOCOL_H
#define TOPICFS_KAFKA_CONSUMER_PROTOCOL_H

#include "gateway/kafka/topic_id.h"
#include "protocol/group_file.h"

#define CONSUMER_PROTOCOL "consumer"

/* Adds the subscribed topics, and those of which the member still owns partitions, to sets of
 * topic_id.h. Either set may be NULL. Returns false if the subscription is malformed. */
bool consumer_read_subscription(struct word subscription, struct buf *topics, struct buf *owned);
/* Adds the assigned topics to a set, and appends the line "TOPIC PARTITION -" for each. */
void consumer_read_assignment(struct word assignment, struct buf *topics, struct buf *lines);
/* Encodes the partitions that a member of the broker's group is assigned. */
void consumer_put_assignment(const struct report *r, uint32_t slot, struct buf *out);

/* Writes shares, sorted by topic, as an array of topics with their partitions. */
void out_report_shares(struct call *q, const struct report *r, uint32_t slot,
		       enum report_role role);

#endif
