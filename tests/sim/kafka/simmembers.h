/*
 * Model members of Kafka groups in a simulated cluster (simcluster.h), for the classic, consumer
 * and share protocols. They send each request to any broker, and give up on slow responses.
 *
 * Invariant: once a member has been assigned a partition, no earlier owner can commit for it. The
 * members test that as zombies, which pause, and which repeat commits of earlier epochs.
 */
#ifndef TOPICFS_TESTS_SIMMEMBERS_H
#define TOPICFS_TESTS_SIMMEMBERS_H

#include "daemon/coordinators/core/kafka/roster.h"
#include "tests/sim/kafka/simsocket.h"

#define MEMBERS_TOPIC "consumed"
#define MEMBERS_PARTS 6U
#define MEMBERS_ALL ((1U << MEMBERS_PARTS) - 1)
#define MEMBERS_MAX 4U

struct model_group;

/* A client's view of its membership. Sets of partitions are bit masks. */
struct model_view {
	char id[80];
	int32_t epoch;
	unsigned owned;
	int32_t since[MEMBERS_PARTS]; /* the epoch in which it got each partition */
};

struct model_member {
	struct model_group *group;
	struct program *program;
	struct simsocket *socket;
	enum roster_kind protocol;
	char instance[8]; /* empty unless it is static */
	struct model_view now, past;
	bool must_join, must_report;
	unsigned beat_cnt; /* successful heartbeats */
};

struct model_group {
	const char *name;
	enum roster_kind protocol;
	bool migrates;	  /* a member chooses between classic and consumer at each start */
	bool is_restless; /* the members pause and restart */
	bool commits, ends;
	int32_t timeout_ms; /* of classic sessions, and of rebalances */
	struct model_member v[MEMBERS_MAX];
	unsigned cnt;
	uint8_t topic_id[16];
	struct {
		int32_t epoch;
		const struct model_member *member;
	} newest[MEMBERS_PARTS];
	unsigned change_cnt; /* new epochs, lost memberships and requests to join again */
	unsigned commit_cnt, fenced_cnt;
};

/* Runs a member in the calling program until g->ends is set. */
void member_run(struct program *p, struct model_group *g);
/* Whether all members have joined, and the partitions are spread evenly over them. */
bool members_are_stable(const struct model_group *g);

#endif
