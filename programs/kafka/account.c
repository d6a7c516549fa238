#include "programs/kafka/account.h"

static struct memory_claim *enter(struct account *a, enum memory_use use)
{
	struct account_side *side = &a->sides[use];

	pthread_mutex_lock(&a->budget->lock);
	if (side->is_idle)
		side->claim.uid = a->uid;
	return &side->claim;
}

/* Wakes the waiters, copies what the loop needs to know without the lock, and unlocks. */
static void leave(struct account *a)
{
	struct memory *m = &a->budget->memory;
	const struct memory_claim *requests = &a->sides[MEMORY_REQUESTS].claim;
	bool is_idle = true;

	memory_step(m, loop_now_ms(a->loop));
	for (struct account_side *side = a->sides; side < a->sides + MEMORY_POOL_CNT; side++) {
		side->is_reserved = side->claim.reserved;
		side->is_reserving = side->claim.reserved || side->claim.wanted;
		side->is_idle = !side->claim.held && !side->is_reserving;
		is_idle = is_idle && side->is_idle;
		a->is_evicted = a->is_evicted || side->claim.is_evicted;
	}
	a->is_tight = requests->held &&
		      !memory_fits(m, MEMORY_REQUESTS, requests->uid, MEMORY_SMALL_BYTES);
	pthread_mutex_unlock(&a->budget->lock);
	if (!is_idle && list_is_empty(&a->check.link))
		loop_set_timer(a->loop, &a->check, TIMER_MEMORY);
}

static void on_check(struct loop_timer *t)
{
	struct account *a = CONTAINER_OF(t, struct account, check);

	enter(a, MEMORY_REQUESTS);
	leave(a);
}

static void on_posted(struct job *job)
{
	struct account *a = CONTAINER_OF(job, struct account, job);

	if (a->is_closed)
		return;
	enter(a, MEMORY_REQUESTS);
	a->is_posted = false;
	leave(a);
	a->on_change(a);
}

/* Runs on any loop, with the lock. */
static void on_claim(struct memory_claim *c)
{
	struct account *a = CONTAINER_OF(c, struct account_side, claim)->account;

	if (!a->is_posted)
		loop_post(a->loop, &a->job);
	a->is_posted = true;
}

void account_init(struct account *a)
{
	for (enum memory_use use = 0; use < MEMORY_POOL_CNT; use++) {
		a->sides[use] = (struct account_side){ .account = a, .is_idle = true };
		memory_claim_init(&a->sides[use].claim, use, a->uid, on_claim);
	}
	a->job.run = on_posted;
	a->check.on_due = on_check;
	list_init(&a->check.link);
}

void account_close(struct account *a)
{
	enter(a, MEMORY_REQUESTS);
	for (enum memory_use use = 0; use < MEMORY_POOL_CNT; use++)
		memory_claim_fini(&a->budget->memory, &a->sides[use].claim);
	leave(a);
	list_remove(&a->check.link);
	a->is_closed = true;
}

void account_hold(struct account *a, enum memory_use use, size_t bytes, size_t moved,
		  bool is_on_peer)
{
	if (a->is_closed || (a->sides[use].is_idle && bytes <= MEMORY_SMALL_BYTES))
		return;
	memory_hold(&a->budget->memory, enter(a, use), bytes, moved, is_on_peer);
	leave(a);
}

bool account_reserve(struct account *a, enum memory_use use, size_t bytes)
{
	if (!a->sides[use].is_reserving && !a->is_closed) {
		memory_reserve(&a->budget->memory, enter(a, use), bytes);
		leave(a);
	}
	return a->sides[use].is_reserved;
}

void account_unreserve(struct account *a, enum memory_use use)
{
	if (!a->sides[use].is_reserving)
		return;
	memory_unreserve(&a->budget->memory, enter(a, use));
	leave(a);
}

bool account_admits(struct account *a, enum memory_use use)
{
	struct memory *m = &a->budget->memory;
	const struct memory_claim *c = enter(a, use);
	bool has_room = memory_has_overdraft(m, c) ? c->reserved || !c->wanted
						   : memory_fits(m, use, c->uid, 0);

	pthread_mutex_unlock(&a->budget->lock);
	return has_room || account_reserve(a, use, 1);
}
