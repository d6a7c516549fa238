#include "daemon/kafka/state_turn.h"

bool state_is_overdrawn(const struct request *r)
{
	struct allowance a = host_state_allowance(r->host, r->who.uid);

	return limiter_must_wait(&r->host->limiter, &a);
}

static void on_turn(struct limiter_waiter *w, bool has_turn)
{
	struct state_turn *t = CONTAINER_OF(w, struct state_turn, waiter);

	t->is_granted = has_turn;
	request_resume(t->request);
}

bool state_turn_waits(struct state_turn *t, struct request *r)
{
	struct allowance a = host_state_allowance(r->host, r->who.uid);

	if (t->is_granted || !state_is_overdrawn(r)) {
		t->is_granted = true;
		return false;
	}
	t->request = r;
	t->waiter.wake = on_turn;
	limiter_wait(&r->host->limiter, &a, &t->waiter);
	request_suspend(r);
	return true;
}

void state_charge(const struct request *r, uint64_t bytes)
{
	struct allowance a = host_state_allowance(r->host, r->who.uid);

	if (bytes)
		limiter_charge(&r->host->limiter, &a, bytes);
}

void state_turn_begin(struct state_turn *t, const struct request *r)
{
	t->own_bytes = parts_own_bytes(r->host->parts);
}

void state_turn_end(struct state_turn *t, const struct request *r)
{
	state_charge(r, parts_own_bytes(r->host->parts) - t->own_bytes);
}

void state_turn_fini(struct state_turn *t)
{
	if (t->request)
		list_remove(&t->waiter.link);
}
