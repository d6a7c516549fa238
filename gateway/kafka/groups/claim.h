/*
 * Exclusive holds on the mount's consumer groups. While a group has members on this gateway, the
 * gateway joins the mount's group of the same name with `exclusive=yes`. This stops the broker from
 * assigning the partitions to file system consumers, and other gateways from assigning them to
 * their own members.
 */
#ifndef TOPICFS_KAFKA_CLAIM_H
#define TOPICFS_KAFKA_CLAIM_H

#include "gateway/kafka/call.h"
#include "gateway/kafka/groups/groups.h"
#include "gateway/kafka/nodes.h"
#include "protocol/group_file.h"

/* Finds the gateway that coordinates the group, or that should. *ret may borrow from *place.
 * Returns a Kafka error code, and leaves *ret unset on error. */
MUST_CHECK int claim_server(const struct kafka *k, const struct nodes *nodes, const char *group,
			    struct buf *place, struct node *ret, struct refusal *r);
/* The address of the gateway that holds the group of this report, or an empty word. */
struct word claim_holder(const struct report *r);
bool claim_is_own(const struct kafka *k, const struct report *r);
/* Whether FindCoordinator for this group returns another gateway. */
bool claim_is_elsewhere(struct call *q, const char *group);
/* Gets the prefix `member=… generation=… ` that a member needs to commit offsets in a transaction.
 * The prefix is empty if the group has no members. Returns a Kafka error code. */
MUST_CHECK int claim_words(struct kafka *k, const char *group, struct word member, char *ret,
			   size_t len);
/* Acquires the exclusive hold, unless this gateway already has it. h comes from groups_hold(), and
 * the lock is released temporarily. Returns a Kafka error code. */
MUST_CHECK int claim_take(struct kafka *k, struct held_group *h);
/* Periodic task: expires silent members, releases empty groups and reacquires holds that the mount
 * has lost. */
void claims_tend(struct kafka *k);

#endif
