/* The changes that concern every kind of roster: departures, timeouts and those of the core. */
#include "daemon/coordinators/core/kafka/roster_impl.h"

int roster_leave(struct roster *r, const struct roster_request *q)
{
	struct roster_member *m = roster_find_instance(r, q->text[MEMBER_INSTANCE]);
	int error = ERROR_NONE;

	if (roster_take_expected(r, q->text[MEMBER_ID]))
		return ERROR_NONE;
	/* An operator may remove a static member by its instance ID alone. */
	if (!m || q->text[MEMBER_ID].len)
		error = roster_find(r, q, &m);
	if (error)
		return error;
	roster_remove(r, m);
	roster_rebalance(r, q->now_ms);
	return ERROR_NONE;
}

void roster_on_recreated(struct roster *r, const struct roster_request *q)
{
	if (r->kind == ROSTER_CLASSIC)
		roster_leave(r, q);
}

uint32_t roster_tick(struct roster *r, int64_t now_ms)
{
	uint32_t cnt = r->cnt;

	if (now_ms < r->due_ms)
		return 0;
	if (r->state == GROUP_COMPLETING && now_ms >= r->until_ms)
		roster_remove(r, r->leader);
	ROSTER_FOREACH(m, r)
		if (roster_expiry_ms(r, m) <= now_ms)
			roster_remove(r, m);
	r->due_ms = INT64_MAX;
	if (r->cnt < cnt || r->state == GROUP_PREPARING)
		roster_rebalance(r, now_ms);
	if (r->state == GROUP_PREPARING || r->state == GROUP_COMPLETING)
		r->due_ms = MIN(r->due_ms, r->until_ms);
	ROSTER_FOREACH(m, r)
		r->due_ms = MIN(r->due_ms, roster_expiry_ms(r, m));
	return cnt - r->cnt;
}

/* A file reader can take over a static member, and the group's mode can change. */
static void drop_outsiders(struct roster *r)
{
	bool fits = group_settings(r->core)->is_queue == (r->kind == ROSTER_SHARE);

	if (r->kind == ROSTER_CLASSIC)
		fits &= roster_claim_slot(r) != GROUP_NONE;
	ROSTER_FOREACH(m, r)
		if (!fits || (r->kind != ROSTER_CLASSIC && roster_slot(r, m) == GROUP_NONE))
			roster_remove(r, m);
}

static bool has_only_classic(const struct roster *r)
{
	ROSTER_FOREACH(m, r)
		if (m->protocol != ROSTER_CLASSIC)
			return false;
	return r->cnt == group_member_cnt(r->core);
}

static int assign(struct roster *r, int64_t now_ms)
{
	int32_t next = r->epoch + 1;
	int err = 0;

	ROSTER_FOREACH(m, r) {
		err = err ?: roster_reconcile(r, m, next, now_ms);
		if (m->changed != next)
			continue;
		r->epoch = next;
		r->is_unwritten = true;
	}
	ROSTER_FOREACH(m, r) {
		if (err || m->waits == MEMBER_FREE)
			continue;
		if (m->waits == MEMBER_JOINS)
			m->epoch = r->epoch;
		m->waits = MEMBER_FREE;
		roster_touch(r, m, now_ms);
		r->is_unwritten = r->has_results = true;
	}
	return err;
}

int roster_update(struct roster *r, int64_t now_ms)
{
	int err = 0;

	if (!r->cnt || !r->is_stale)
		return 0;
	PRE(!group_is_unsettled(r->core) && !group_is_unwritten(r->core));
	drop_outsiders(r);
	if (r->cnt && r->kind == ROSTER_CONSUMER && has_only_classic(r))
		roster_downgrade(r, now_ms);
	else if (r->kind == ROSTER_CONSUMER)
		err = assign(r, now_ms);
	r->is_stale = err || group_is_unsettled(r->core);
	return err;
}
