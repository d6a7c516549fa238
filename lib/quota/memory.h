/*
 * The memory budget of one process: the bytes that it holds on behalf of its clients, per user.
 *
 * A charge never fails, so stored state always loads. An owner asks before it accepts more, and
 * releases exactly what it has charged, for the same user.
 *
 * Requests and responses each have a *pool*, which is half of what the state leaves. A connection
 * has one *claim* on each pool. It reserves the whole length of a large frame before it accepts the
 * frame, so a connection never waits with half of one. If a reservation does not fit, it takes the
 * pool's single *overdraft*, or else waits. Frames of any size therefore pass in turn.
 *
 * A claim is *stalled* while its peer neither reads nor sends. The budget evicts stalled claims,
 * which closes their connections, only if others wait or if the pool is far over its size.
 *
 * The pools are separate so that stalled producers and consumers do not delay each other. A Fetch
 * does not reserve its max_bytes, because idle consumers would use up the budget. A fixed timeout
 * for unread responses would close connections while memory is plentiful.
 */
#ifndef TOPICFS_QUOTA_MEMORY_H
#define TOPICFS_QUOTA_MEMORY_H

#include "lib/base/list.h"
#include "lib/quota/tally.h"

/* A connection may hold this much in each direction without being counted or delayed. */
#define MEMORY_SMALL_BYTES ((size_t)64 * 1024)
/* A claim is stalled after it has moved less than MEMORY_SMALL_BYTES in this time. */
#define MEMORY_STALL_MS 2000
/* How often memory_step() must run while a claim holds memory or waits. */
#define MEMORY_CHECK_MS 250

enum memory_use {
	MEMORY_REQUESTS,
	MEMORY_RESPONSES,
	MEMORY_STATE, /* whatever outlives a request, such as groups and open files */
	MEMORY_USE_CNT,
};
#define MEMORY_POOL_CNT MEMORY_STATE

enum memory_event { MEMORY_REDUCED, MEMORY_WAITED, MEMORY_EVICTED, MEMORY_EVENT_CNT };

struct memory_claim {
	/* The owner sets these. The uid may change only while the claim is idle. */
	enum memory_use use;
	uint32_t uid;
	/* The awaited reservation was granted, or is_evicted was set. It runs inside memory_step(),
	 * and must not call this module. */
	void (*on_change)(struct memory_claim *c);

	/* The owner may read these. */
	uint64_t held, reserved;
	uint64_t wanted; /* the reservation that it waits for, or 0 */
	bool is_evicted; /* it counts as empty from now on, and its connection must be closed */

	/* Private. */
	uint64_t moved;	  /* since the last progress */
	int64_t since_ms; /* the first check after the last progress; 0: none yet */
	struct list wait_link, peer_link;
};

struct memory_pool {
	struct memory_claim *overdraft; /* its bytes do not count against the other claims */
	struct list waiting;		/* oldest first */
	struct list on_peer;		/* claims that wait for their peers, by last progress */
	bool has_changed;
};

struct memory {
	uint64_t limit; /* in bytes; 0: unlimited */
	struct tally held[MEMORY_USE_CNT];
	uint64_t events[MEMORY_EVENT_CNT];
	uint64_t refusals; /* requests that failed because the state could not grow */

	/* Private. */
	struct memory_pool pools[MEMORY_POOL_CNT];
	int64_t check_ms;
};

/* Without claims, a zeroed struct also works. */
void memory_init(struct memory *m, uint64_t limit);
void memory_fini(struct memory *m);
void memory_charge(struct memory *m, enum memory_use use, uint32_t uid, uint64_t bytes);
void memory_release(struct memory *m, enum memory_use use, uint32_t uid, uint64_t bytes);
/*
 * Whether the user's state may grow by `bytes`. The pools give way to state, so they do not affect
 * the result. The last sixteenth of the limit is only for users who hold less than would remain,
 * so a single user never causes the rejection of a small one.
 */
bool memory_may_grow(const struct memory *m, uint32_t uid, uint64_t bytes);
/* The most that one structure may hold if its growth can wait or fail, such as a queue's index.
 * It shrinks as the state grows, so the largest structures stop first. It is 0 once a quarter of
 * the limit is left, which remains for commits, requests and responses. */
uint64_t memory_spare_bytes(const struct memory *m);

/* ---- Sizes ---- */

uint64_t memory_pool_bytes(const struct memory *m);
/* The size for a kernel buffer of one connection, whose contents the budget cannot count. */
int memory_socket_bytes(const struct memory *m);
/* Whether `bytes` fit without the overdraft. They may take half of what is free, and a user may
 * hold four times what is free, so large frames and heavy users wait first. */
bool memory_fits(const struct memory *m, enum memory_use use, uint32_t uid, uint64_t bytes);
/* The size of the user's next fetch, at most `wanted`. It falls as the user's responses pile up. */
uint64_t memory_fetch_bytes(struct memory *m, uint32_t uid, uint64_t wanted);

/* ---- Claims ---- */

void memory_claim_init(struct memory_claim *c, enum memory_use use, uint32_t uid,
		       void (*on_change)(struct memory_claim *c));
/* Releases everything. The claim is idle afterwards. */
void memory_claim_fini(struct memory *m, struct memory_claim *c);
/* Reports what the connection holds apart from its reservation, the bytes that it has exchanged
 * with its peer since the last call, and whether only the peer can let it release its memory. */
void memory_hold(struct memory *m, struct memory_claim *c, uint64_t bytes, uint64_t moved,
		 bool is_on_peer);
/* Returns whether the claim has a reservation, which may be an earlier one. If not, it waits. */
bool memory_reserve(struct memory *m, struct memory_claim *c, uint64_t bytes);
/* Ends the reservation, or the wait for it. Report its bytes with memory_hold() first. */
void memory_unreserve(struct memory *m, struct memory_claim *c);
/* Grants reservations and evicts claims. Returns the next deadline. Times are monotonic. */
int64_t memory_step(struct memory *m, int64_t mono_ms);

/* Whether memory_hold() would do nothing, which is the usual case. */
static inline bool memory_is_idle(const struct memory_claim *c, uint64_t bytes)
{
	return bytes <= MEMORY_SMALL_BYTES && !c->held && !c->reserved;
}

static inline bool memory_has_overdraft(const struct memory *m, const struct memory_claim *c)
{
	return m->pools[c->use].overdraft == c;
}

/* Describes events for a log line. */
void memory_print_events(const uint64_t events[MEMORY_EVENT_CNT], char *ret, size_t len);

#endif
