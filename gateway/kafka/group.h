/*
 * The members of a consumer group, by Kafka's classic protocol: a client computes who gets which
 * partition, and the group carries it to the others. Committed offsets are the mount's (commit.c).
 *
 *                     the first joins                  all have joined again, or the time is over
 *        GROUP_EMPTY ────────────────> GROUP_JOINING ───────────────────> GROUP_SYNCING
 *             ^                         ^    ^                                  │ the leader's
 *             │ the last has left       │    │ one joins, leaves or is silent   v assignment
 *             └─────────────────────────┘    └────────────────────────── GROUP_STABLE
 *
 * Who joins waits in GROUP_JOINING, who syncs in GROUP_SYNCING; what ends the state ends the wait.
 * Time is an argument, and a group looks at it when it is asked: nothing else has to wake it.
 */
#ifndef TOPICFS_KAFKA_GROUP_H
#define TOPICFS_KAFKA_GROUP_H

#include "gateway/client/text.h"
#include "gateway/kafka/error.h"
#include "record/record.h"

enum group_state { GROUP_EMPTY, GROUP_JOINING, GROUP_SYNCING, GROUP_STABLE };
enum member_wait { MEMBER_FREE, MEMBER_JOINS, MEMBER_SYNCS };

/* Lists of names and what belongs to them (protocols and their metadata, members and their
 * assignment) are as headers of a record: record_header_put(), record_header_next(). */
struct member {
	char *id, *instance; /* owned; instance NULL: it is not static */
	char *client_id, *host;
	int32_t session_ms, rebalance_ms;
	struct buf protocols, assignment;
	int64_t seen_ms; /* its last sign of life */
	enum member_wait waits;
};

struct group {
	enum group_state state;
	int32_t generation;
	char *type;	   /* owned; what its members are: "consumer" */
	char *protocol;	   /* owned; the strategy that all know */
	struct member **v; /* owned, each too; the first has been there longest */
	unsigned cnt, cap;
	struct member *leader;
	int64_t until_ms; /* GROUP_JOINING: who has not joined by then has left */
};

/* Who asks. */
struct group_who {
	struct word member, instance; /* instance.text NULL: it is not static */
	int32_t generation;
};

struct group_join {
	struct group_who who; /* without a generation */
	bool is_new;	      /* it had no id, and who.member was made for it */
	struct word type, client_id, host;
	int32_t session_ms, rebalance_ms;
	const struct buf *protocols;
};

void group_init(struct group *g);
void group_fini(struct group *g);
/* What is due by the clock. Before every other call. */
void group_step(struct group *g, int64_t now_ms);
/* When something is due next; INT64_MAX: never. */
int64_t group_due_ms(const struct group *g);

/* Each returns one of Kafka's errors. *ret is answered when it does not wait any more. */
int group_join(struct group *g, int64_t now_ms, const struct group_join *j, struct member **ret);
int group_sync(struct group *g, int64_t now_ms, const struct group_who *who,
	       const struct buf *assignments, struct member **ret);
int group_heartbeat(struct group *g, int64_t now_ms, const struct group_who *who);
int group_leave(struct group *g, int64_t now_ms, const struct group_who *who);
/* Whether he may commit. */
int group_check(struct group *g, int64_t now_ms, const struct group_who *who);

/* NULL: there is none of that id. */
struct member *group_find(const struct group *g, const char *id);
/* What a member has sent with the chosen protocol. */
struct word member_metadata(const struct group *g, const struct member *m);

#endif
