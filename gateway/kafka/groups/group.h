/*
 * The state machine of a consumer group in Kafka's classic protocol. One client, the leader,
 * computes the assignment, and the group distributes it. The mount stores the offsets (commit.c).
 *
 *                     first member joins               all have rejoined, or timeout
 *        GROUP_EMPTY ────────────────> GROUP_JOINING ───────────────────> GROUP_SYNCING
 *             ^                         ^    ^                                  │ the leader's
 *             │ last member leaves      │    │ a member joins, leaves, expires  v assignment
 *             └─────────────────────────┘    └────────────────────────── GROUP_STABLE
 *
 * JoinGroup waits until GROUP_JOINING ends, and SyncGroup until GROUP_SYNCING ends. The caller
 * passes in the time, and timeouts are evaluated on each call, so a group needs no timer.
 */
#ifndef TOPICFS_KAFKA_GROUP_H
#define TOPICFS_KAFKA_GROUP_H

#include "gateway/client/text.h"
#include "gateway/kafka/error.h"
#include "record/record.h"

enum group_state { GROUP_EMPTY, GROUP_JOINING, GROUP_SYNCING, GROUP_STABLE };
enum member_wait { MEMBER_FREE, MEMBER_JOINS, MEMBER_SYNCS };

/* Name-value lists (protocols with their metadata, members with their assignments) are encoded like
 * record headers. See record_header_put() and record_header_next(). */
struct member {
	char *id, *instance; /* owned; instance is NULL unless the member is static */
	char *client_id, *host;
	int32_t session_ms, rebalance_ms;
	struct buf protocols, assignment;
	struct buf pins; /* its assigned topics with their IDs; see commit.c */
	int64_t seen_ms; /* time of the last heartbeat */
	enum member_wait waits;
};

struct group {
	enum group_state state;
	int32_t generation;
	char *type;	   /* owned; protocol type, such as "consumer" */
	char *protocol;	   /* owned; the assignor that all members support */
	struct member **v; /* owns the array and its elements; oldest first */
	unsigned cnt, cap;
	struct member *leader;
	int64_t until_ms; /* in GROUP_JOINING: the deadline for rejoining */
};

/* The sender of a request. */
struct group_who {
	struct word member, instance; /* instance.text is NULL unless the member is static */
	int32_t generation;
};

struct group_join {
	struct group_who who; /* generation is unused */
	bool is_new;	      /* who.member was generated, because the client sent no ID */
	bool is_expected;     /* who.member is an ID that the client has just been told to use */
	struct word type, client_id, host;
	int32_t session_ms, rebalance_ms;
	const struct buf *protocols;
};

void group_init(struct group *g);
void group_fini(struct group *g);
/* Applies expired timeouts. Call it before any other function. */
void group_step(struct group *g, int64_t now_ms);
/* The time of the next timeout, or INT64_MAX if there is none. */
int64_t group_due_ms(const struct group *g);

/* These return a Kafka error code. The caller responds once the member *ret has stopped waiting. */
int group_join(struct group *g, int64_t now_ms, const struct group_join *j, struct member **ret);
int group_sync(struct group *g, int64_t now_ms, const struct group_who *who,
	       const struct buf *assignments, struct member **ret);
int group_heartbeat(struct group *g, int64_t now_ms, const struct group_who *who);
int group_leave(struct group *g, int64_t now_ms, const struct group_who *who);
/* Checks the sender's member ID and generation. Sets *ret if it is a member. */
int group_check(struct group *g, int64_t now_ms, const struct group_who *who, struct member **ret);

/* Returns NULL if no member has this ID. */
struct member *group_find(const struct group *g, const char *id);
/* The metadata that the member sent for the chosen protocol. */
struct word member_metadata(const struct group *g, const struct member *m);

#endif
