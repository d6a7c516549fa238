#include "fusefs/throttle.h"

#include "fusefs/restart/relay.h"

struct turn {
	struct limiter *limiter;
	struct allowance allowance;
};

static bool has_records(const struct handle *h, enum quota_key key)
{
	if (key == QUOTA_PRODUCE)
		return node_appends(h->kind) || h->kind == NODE_PRODUCER;
	return h->kind == NODE_STREAM || h->kind == (h->can_write ? NODE_RECEIVE : NODE_DATA);
}

static struct allowance allowance_of(fuse_req_t req, const struct handle *h, enum quota_key key)
{
	if (h->is_guests || !has_records(h, key))
		return (struct allowance){ 0 };
	return limiter_allowance(fs_of(req)->be.limiter, fuse_req_ctx(req)->uid, (struct word){ 0 },
				 key);
}

static void on_wake(struct limiter_waiter *w, bool has_turn)
{
	struct parked *p = CONTAINER_OF(w, struct parked, turn);

	redo_on_turn(p->fs, p, has_turn);
}

static int await_turn(void *ctx, struct completion *token)
{
	struct parked *p = CONTAINER_OF(token, struct parked, done);
	const struct turn *t = ctx;

	p->turn.wake = on_wake;
	limiter_wait(t->limiter, &t->allowance, &p->turn);
	return -EINPROGRESS;
}

bool throttle_take_turn(fuse_req_t req, const struct handle *h, enum quota_key key, size_t len,
			bool can_interrupt)
{
	struct fs *fs = fs_of(req);
	struct turn t = { fs->be.limiter, allowance_of(req, h, key) };
	/* The previous process may have stored a part of a write that is replayed. */
	bool is_replay = fs->relay && fs->relay->is_again;

	if (!t.allowance.rate || fs->turn == TURN_CHARGED)
		return true;
	if (fs->turn == TURN_NONE && !is_replay && limiter_must_wait(t.limiter, &t.allowance)) {
		(can_interrupt ? fs_redo_after : fs_redo_begun)(req, await_turn, &t);
		return false;
	}
	limiter_charge(t.limiter, &t.allowance, len);
	fs->turn = TURN_CHARGED;
	return true;
}

void throttle_charge_read(fuse_req_t req, const struct handle *h, size_t len)
{
	const struct allowance a = allowance_of(req, h, QUOTA_CONSUME);

	limiter_charge(fs_of(req)->be.limiter, &a, len);
}
