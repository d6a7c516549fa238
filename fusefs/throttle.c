#include "fusefs/throttle.h"

#include "fusefs/restart/relay.h"

struct turn {
	struct limiter *limiter;
	struct allowance allowance;
};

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

/* The previous process may have stored a part of a write that is replayed. */
static bool is_replay(const struct fs *fs)
{
	return fs->relay && fs->relay->is_again;
}

static int await_disk(void *ctx, struct completion *token)
{
	struct fs_req *req = ctx;

	return part_fetch(&req->attempts.read, req->fs->parts, token) ?: -ENOMEM;
}

bool throttle_awaits_disk(struct fs *fs, struct fs_req *req, const struct handle *h)
{
	if (!h->topic || !throttle_has_records(h, QUOTA_PRODUCE) || is_replay(fs) ||
	    !part_delays_appends(fs_reading(req, true), h->topic, h->part))
		return false;
	fs_redo_begun(req, await_disk, req);
	return true;
}

bool throttle_take_turn(struct fs_req *req, const struct handle *h, enum quota_key key, size_t len,
			bool can_interrupt)
{
	struct fs *fs = req->fs;
	struct turn t = { fs->be.limiter, throttle_allowance(req, h, key) };

	if (!t.allowance.rate || req->attempts.turn == TURN_CHARGED)
		return true;
	if (req->attempts.turn == TURN_NONE && !is_replay(fs) &&
	    limiter_must_wait(t.limiter, &t.allowance)) {
		(can_interrupt ? fs_redo_after : fs_redo_begun)(req, await_turn, &t);
		return false;
	}
	limiter_charge(t.limiter, &t.allowance, len);
	req->attempts.turn = TURN_CHARGED;
	return true;
}
