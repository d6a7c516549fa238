/* The coordinator's interface for the Kafka requests about groups (daemon/kafka/groups). */
#ifndef TOPICFS_DAEMON_COORDINATOR_ROSTER_H
#define TOPICFS_DAEMON_COORDINATOR_ROSTER_H

#include "daemon/coordinators/core/kafka/roster.h"
#include "daemon/coordinators/groups/coordinator.h"
#include "lib/base/hash.h"
#include "lib/protocol/group_label.h"

/* ---- Groups (coordinator_clients.c) ---- */

/* The remainder of this by the number of shards is the group's shard. */
static inline uint32_t coordinator_hash(const char *name)
{
	return (uint32_t)hash_murmur2(name, strlen(name)) & 0x7fffffffU;
}

/* Differs for each of this broker's tenures of the shard, and is -1 outside them. */
int64_t coordinator_term(const struct coordinator *c, uint32_t shard);
/* These two return NULL if there is no such group, and take no reference. */
/* The hash that selects the shard of this name. A restored group keeps that of its first name. */
uint32_t coordinator_route(struct coordinator *c, const char *name);
struct be_group *coordinator_find(struct coordinator *c, const char *name);
struct be_group *coordinator_group_at(struct coordinator *c, uint32_t idx);
/* Like be_group_create() and its neighbors, for a user who has no process here. */
MUST_CHECK int coordinator_create_as(struct coordinator *c, const struct identity *who,
				     const char *name, uint16_t umask, struct completion *token);
MUST_CHECK int coordinator_configure_as(struct coordinator *c, const struct identity *who,
					struct be_group *g, struct word lines,
					struct completion *token);
MUST_CHECK int coordinator_delete_as(struct coordinator *c, const struct identity *who,
				     struct be_group *g, struct completion *token);
/* Stores what has changed in the group or its roster. */
MUST_CHECK int coordinator_settle(struct coordinator *c, struct be_group *g);
struct roster *coordinator_roster(struct be_group *g);
/* Returns false if the group has no label. *ret borrows from the group. */
bool coordinator_label(struct be_group *g, struct group_label *ret);

/* To cancel the wait, remove `link` from its list. */
struct roster_waiter {
	struct list link;
	struct completion *token;
};

/* Completes the token when the roster has new results, or is unloaded. */
void coordinator_await_roster(struct be_group *g, struct roster_waiter *w);

struct roster_receipt {
	uint8_t group_id[16];
	uint64_t version;
	int64_t end;
};

/* Waits until the roster is synced and, if has_offsets is set, the offsets are replicated. After
 * -EINPROGRESS, that is so only if the token succeeds and coordinator_redeem() returns true. */
MUST_CHECK int coordinator_confirm(struct coordinator *c, struct be_group *g, bool has_offsets,
				   struct completion *token, struct roster_receipt *ret);
MUST_CHECK bool coordinator_redeem(struct coordinator *c, const struct roster_receipt *receipt);

/* Call before reading the offsets. Returns -EAGAIN like a partition. */
MUST_CHECK int coordinator_prepare_offsets(struct read_ctx *rc, struct coordinator *c,
					   struct be_group *g);
/* Appends a struct lag_row for each partition that the user may see. The rows are valid until the
 * group or a topic changes. Returns -EAGAIN like a partition. */
MUST_CHECK int coordinator_get_lag(struct read_ctx *rc, struct coordinator *c, struct be_group *g,
				   const struct identity *who, struct buf *rows);
/* Visits each partition for which an unfinished transaction holds an offset. */
void coordinator_visit_pending(struct coordinator *c, struct be_group *g,
			       void (*visit)(void *ctx, struct be_topic *t, uint32_t partition),
			       void *ctx);
/* Whether another member's unfinished transaction has an offset for a partition that the member was
 * assigned after `epoch`. If so, coordinator_await_roster() reports its end, and it is aborted if
 * that member has left. */
bool coordinator_delays_handover(struct coordinator *c, struct be_group *g,
				 const struct roster_member *m, int32_t epoch);
/* The message for a topic of group_excess_topic(). */
void coord_explain_excess(const char *topic, struct be_why *why);
void coordinator_count_fenced(struct coordinator *c);

/* ---- The senders of transactional commits (coordinator_sender.c) ---- */

/* Appends the words for coordinator_check_member() that name a member of the roster. */
void sender_put_words(const struct roster_request *q, struct buf *out);
/* The roster_member.id_hash that such words name, or 0. */
uint64_t sender_member(struct word words);
/* The Kafka error for a result of coordinator_check_member() that rejects the sender, or 0. */
int sender_error(int err);

/* ---- Offsets (coordinator_kafka.c) ---- */

struct offset_change {
	struct be_partition *part; /* NULL: the change is skipped */
	struct kafka_commit commit;
};

/* These two check nothing. After a failure, some of the changes may have been made. */
MUST_CHECK int coordinator_commit(struct read_ctx *rc, struct coordinator *c, struct be_group *g,
				  const struct offset_change *v, size_t cnt);
MUST_CHECK int coordinator_delete_offsets(struct read_ctx *rc, struct coordinator *c,
					  struct be_group *g, const struct offset_change *v,
					  size_t cnt);
/* Whether the group has no members and no offsets, and no Kafka consumer has joined it. */
bool coordinator_is_unused(struct be_group *g);

/* ---- Offsets from a link's source (coordinator_import.c) ---- */

struct group_import {
	const char *name;
	struct word id;	       /* Kafka's group ID */
	struct identity owner; /* of a new group */
	uint16_t mode;
	bool is_queue;
	struct offset_change *v;
	size_t cnt;
};

/* Creates the group if necessary, and stores the offsets that differ. Returns 0 once all in-sync
 * replicas have synced them, and -EAGAIN until then. Fails with -EBUSY if the group has members. */
MUST_CHECK int coordinator_import(struct coordinator *c, struct group_import *import,
				  struct be_why *why);

#endif
