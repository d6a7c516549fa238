/*
 * The claims of one connection on the gateway's memory budget. Only the connection's loop may call
 * these functions. They take the budget's lock only while the connection holds much memory.
 */
#ifndef TOPICFS_KAFKA_ACCOUNT_H
#define TOPICFS_KAFKA_ACCOUNT_H

#include "programs/kafka/loop.h"
#include "shared/client/budget.h"

struct account {
	/* Set before account_init(). */
	struct budget *budget;
	struct loop *loop;
	/* Called from the loop: a reservation was granted, or is_evicted was set. */
	void (*on_change)(struct account *a);

	uint32_t uid;	 /* the owner sets it after a login */
	bool is_evicted; /* the connection must be closed */
	bool is_tight;	 /* it must finish its requests before it reads more */

	/* Private. */
	struct account_side {
		struct memory_claim claim;
		struct account *account;
		bool is_idle, is_reserving, is_reserved;
	} sides[MEMORY_POOL_CNT];
	struct loop_timer check;
	struct job job;
	bool is_posted; /* the budget's lock guards it */
	bool is_closed;
};

void account_init(struct account *a);
/* Releases everything. The memory must stay valid for the jobs that were posted before the call. */
void account_close(struct account *a);
/* These are memory_hold(), memory_reserve() and memory_unreserve(). */
void account_hold(struct account *a, enum memory_use use, size_t bytes, size_t moved,
		  bool is_on_peer);
bool account_reserve(struct account *a, enum memory_use use, size_t bytes);
void account_unreserve(struct account *a, enum memory_use use);
/* Whether the pool has room, for work whose size is unknown. If not, this is account_reserve(). */
bool account_admits(struct account *a, enum memory_use use);

#endif
