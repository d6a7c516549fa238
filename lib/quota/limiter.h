/*
 * Enforces the byte rates and counts the connections of one broker.
 * docs/internals/security.md#permissions has the reasons.
 *
 * A *budget* is the time until which a user's bytes are paid for. A transfer may start unless that
 * time is in the future, whatever its size, and then moves the time forward. A large transfer
 * therefore never starves, and it delays the transfers that follow. Waiters take turns in order.
 *
 * A budget exists only for a user and a client ID that a quota names, so clients cannot add budgets
 * by inventing IDs. Idle budgets are freed.
 */
#ifndef TOPICFS_QUOTA_LIMITER_H
#define TOPICFS_QUOTA_LIMITER_H

#include "lib/base/buf.h"
#include "lib/base/list.h"
#include "lib/base/word.h"
#include "lib/quota/quota.h"
#include "lib/quota/tally.h"

/* An idle user saves up the bytes of at most this time. */
#define LIMITER_BURST_MS 400

/* Selects a budget and its rate. A zeroed struct is unlimited. */
struct allowance {
	uint64_t rate; /* bytes per second; 0: unlimited */
	uint32_t uid, client, generation;
	enum quota_key key;
	bool is_shared;
};

/* To cancel the wait, remove `link` from its list. */
struct limiter_waiter {
	struct list link;
	/* If has_turn is set, the transfer may start. Otherwise the quotas have changed, and the
	 * waiter must ask again. */
	void (*wake)(struct limiter_waiter *w, bool has_turn);
};

struct limiter {
	/* The owner sets these. */
	struct quota_limit (*find)(void *ctx, uint32_t uid, struct word client_id,
				   enum quota_key key);
	void *ctx;
	int64_t now_us; /* monotonic */

	bool is_active; /* there are quotas; otherwise callers can skip the limiter */
	struct tally connections;
	/* For the metrics. The arrays are indexed by the key. */
	uint64_t throttled_cnt[QUOTA_STATE + 1], throttled_ns[QUOTA_STATE + 1],
		rejected_connection_cnt;

	/* Private. */
	struct budget **budgets; /* owned; sorted */
	uint32_t cnt, cap, generation;
	struct list queued; /* the budgets that may have waiters */
	struct list woken;  /* waiters whose budgets were dropped */
	int64_t sweep_us;
	bool is_stopped;
};

void limiter_init(struct limiter *l);
/* Accepts a zeroed struct. Drops the waiters without waking them. */
void limiter_fini(struct limiter *l);
/* The quotas have changed. Drops all budgets. The next step wakes their waiters. */
void limiter_reset(struct limiter *l, bool has_quotas);
/* The process is about to end, so nothing waits or is limited from now on. */
void limiter_stop(struct limiter *l);
/* Wakes the waiters that are due, at most one per budget. Returns whether there were any. */
bool limiter_step(struct limiter *l);
/* When the next step is due, in monotonic milliseconds, or INT64_MAX. */
int64_t limiter_deadline_ms(const struct limiter *l);

/* The user's limit for a key, or QUOTA_UNLIMITED. */
uint64_t limiter_limit(const struct limiter *l, uint32_t uid, enum quota_key key);

/* ---- Rates. Without memory for a budget, a transfer is not limited ---- */

struct allowance limiter_allowance(const struct limiter *l, uint32_t uid, struct word client_id,
				   enum quota_key key);
/* Whether the budget is overdrawn, or earlier transfers are waiting for it. */
bool limiter_must_wait(const struct limiter *l, const struct allowance *a);
/* Call only if limiter_must_wait() is true. */
void limiter_wait(struct limiter *l, const struct allowance *a, struct limiter_waiter *w);
/* Does nothing if the quotas have changed since the allowance was made. */
void limiter_charge(struct limiter *l, const struct allowance *a, uint64_t bytes);
/* The time until the budget is no longer overdrawn. */
int64_t limiter_delay_ms(const struct limiter *l, const struct allowance *a);
/*
 * For a client that retries instead of waiting. Returns 0 if it may start, and otherwise the whole
 * seconds after which to retry. The budget saves up all the bytes of that time. One retry is then
 * admitted even if other transfers have overdrawn the budget again, and waits like them.
 */
uint32_t limiter_admit(struct limiter *l, const struct allowance *a);

/* A quota's budget that has been overdrawn again and again for several seconds, and still is. */
struct overdraft {
	uint32_t uid; /* of a shared budget: the last user that has overdrawn it */
	enum quota_key key;
	uint64_t rate;
	int64_t age_ms;
};
/* Finds the next one. *idx starts at 0. */
bool limiter_next_overdraft(const struct limiter *l, uint32_t *idx, struct overdraft *ret);

/* ---- Connections ---- */

/* Counts a connection. Returns false instead if the user has reached the limit. */
MUST_CHECK bool limiter_connect(struct limiter *l, uint32_t uid);
void limiter_disconnect(struct limiter *l, uint32_t uid);

void limiter_put_metrics(const struct limiter *l, struct buf *out);

#endif
