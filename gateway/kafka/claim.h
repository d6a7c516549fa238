/*
 * Groups that this server has on the mount. While a group has members here, one member of the
 * mount's group of that name has it for itself (`exclusive=yes`): so nobody else shares its
 * partitions out, neither the broker to shell loops nor another server to its own members.
 */
#ifndef TOPICFS_KAFKA_CLAIM_H
#define TOPICFS_KAFKA_CLAIM_H

#include "gateway/kafka/call.h"
#include "gateway/kafka/groups.h"
#include "gateway/kafka/nodes.h"

/* The server that has the group's members, or is to have them; it may borrow from *place. One of
 * Kafka's errors, without a server. */
MUST_CHECK int claim_server(const struct kafka *k, const struct nodes *nodes, const char *group,
			    struct buf *place, struct node *ret, struct refusal *r);
/* Whether clients that ask for the group's server are told of another one. */
bool claim_is_elsewhere(struct call *q, const char *group);
/* The words `member=… generation=… ` by which a member of the group here commits in a transaction;
 * nothing where it has no members. One of Kafka's errors. */
MUST_CHECK int claim_words(struct kafka *k, const char *group, struct word member, char *ret,
			   size_t len);
/* Takes the group that is held (groups_hold()), where this server has it not. The lock is let go
 * meanwhile. One of Kafka's errors. */
MUST_CHECK int claim_take(struct kafka *k, struct held_group *h);
/* Now and then: silent members leave, groups without members are given back, and what the mount has
 * lost is taken again. */
void claims_tend(struct kafka *k);

#endif
