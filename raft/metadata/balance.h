/*
 * Plans a rebalance: the reassignments that even out the load of the brokers.
 *
 * The goals, in this order:
 *
 *   1. The replicas of a partition are on as many hosts and racks as possible.
 *   2. The brokers have the same number of replicas, give or take one.
 *   3. Their bytes differ by at most a tenth of the average.
 *   4. They are the preferred leaders of the same number of partitions, give or take one.
 *
 * No goal is pursued at the expense of an earlier one. The planner is greedy: it moves load from
 * the heaviest broker to the lightest one that can take it, until no such move is left. A balanced
 * cluster therefore gets an empty plan. A topic with one leader is neither counted nor moved.
 *
 * The planner works on a copy of the metadata, in short steps, so the event loop keeps running. It
 * needs about 70 bytes per partition. The same input gives the same plan.
 */
#ifndef TOPICFS_METADATA_BALANCE_H
#define TOPICFS_METADATA_BALANCE_H

#include "raft/metadata/metadata.h"

/* A smaller difference between two brokers' bytes is never worth a move. */
#define BALANCE_SLACK_BYTES MIB

struct balance;

struct balance_load {
	uint64_t replicas, leaders, bytes;
};

struct balance_broker {
	uint32_t node;
	struct balance_load before, after;
};

struct balance_move {
	struct metadata_assign to;
	uint32_t from[FACTOR_MAX]; /* the replicas that the plan is based on, padded with 0 */
	unsigned copy_cnt;	   /* new replicas; 0: only the preferred leader changes */
	uint64_t bytes;		   /* of one replica */
};

/* Copies the placement of a cluster. Moves in progress count as finished. Fails with -ENOMEM. */
MUST_CHECK int balance_new(const struct metadata *md, struct balance **ret);
/* Accepts NULL. */
void balance_free(struct balance *b);
/* Sets a partition's size, which is 0 otherwise. Ignores an unknown partition. Call it before the
 * first step. */
void balance_set_bytes(struct balance *b, const uint8_t topic_id[16], uint32_t partition,
		       uint64_t bytes);
/* Plans for a few milliseconds. Returns true when the plan is complete. */
bool balance_step(struct balance *b);

/* The rest requires a complete plan. */
uint32_t balance_move_cnt(const struct balance *b);
/* Consecutive moves tend to concern different topics and brokers. */
void balance_get_move(const struct balance *b, uint32_t idx, struct balance_move *ret);
/* The brokers that can host replicas, by node ID. NULL after the last. */
const struct balance_broker *balance_broker_at(const struct balance *b, uint32_t idx);
/* Whether the partition still exists, is not moving and has the replicas in m->from. */
bool balance_is_current(const struct metadata *md, const struct balance_move *m);

#endif
