/*
 * The checks of a pull's position. Each names the leader epoch, so only the current leader
 * responds.
 *
 * Before the first Fetch, OffsetForLeaderEpoch asks where the epoch of the last copied offset ends.
 * That is a position in the leader's log, so a lagging high watermark does not affect it.
 *
 *   It ends before the position.     The source has diverged.
 *   It ends at or after it.          The position is valid.
 *   The leader lacks that epoch.     Either other records have replaced those of the epoch, or
 *                                    compaction has removed them. The first Fetch is then a
 * *probe*. It starts one offset early, and compares that batch's epoch.
 *
 * OFFSET_OUT_OF_RANGE does not say at which end, so ListOffsets asks for one and then the other. A
 * new leader rejects that request until its high watermark has caught up.
 */
#include "programs/mirror/source/source_impl.h"

#include <stdlib.h>

void source_lane_init(struct lane *l, struct source_conn *c)
{
	l->conn = c;
	c->lane = l;
	for (unsigned i = 0; i < CHECK_CNT; i++)
		list_init(&l->unchecked[i]);
	list_init(&l->checking);
	list_init(&l->fetching);
	list_init(&l->moved);
}

static void release_places(struct lane *l)
{
	const struct place *v = (const struct place *)l->places.data;

	for (size_t i = 0; i < l->places.len / sizeof(*v); i++)
		source_pull_unref(v[i].owner);
	buf_fini(&l->places);
}

void source_lane_fini(struct lane *l)
{
	release_places(l);
	buf_fini(&l->members);
}

bool source_lane_is_empty(const struct lane *l)
{
	for (unsigned i = 0; i < CHECK_CNT; i++)
		if (!list_is_empty(&l->unchecked[i]))
			return false;
	return list_is_empty(&l->checking) && list_is_empty(&l->fetching);
}

void source_lane_check(struct lane *l, struct pull *p, enum pull_check check)
{
	source_pull_leave(p);
	p->lane = l;
	list_put(&l->unchecked[check], &p->link);
}

void source_lane_join(struct source_node *n, struct pull *p)
{
	source_lane_check(&n->lanes[n->next_lane++ % LANE_CNT], p, CHECK_EPOCH);
}

static void start_fetching(struct lane *l, struct pull *p, bool is_confirmed)
{
	list_move(&l->fetching, &p->link);
	p->is_confirmed = is_confirmed;
	p->is_probing = !is_confirmed && p->epoch >= 0;
	l->has_changed = true;
}

/* Collects the places of a check. A second pull of one partition waits for the next request. */
static size_t collect(struct source *s, struct lane *l, enum pull_check check)
{
	bool has_epochs = l->conn->versions[REQUEST_EPOCHS] >= 0;
	struct buf all = { 0 };
	struct place *v;
	size_t cnt = 0;

	LIST_FOREACH_SAFE(pos, tmp, &l->unchecked[check]) {
		struct pull *p = pull_of(pos);
		const struct place place = { word_of(p->topic), p->partition, p->leader_epoch,
					     check == CHECK_EPOCH   ? p->epoch
					     : check == CHECK_START ? QUERY_START
								    : QUERY_END,
					     .owner = p };

		if (check == CHECK_EPOCH && (p->epoch < 0 || !has_epochs))
			start_fetching(l, p, has_epochs);
		else
			buf_put(&all, &place, sizeof(place));
	}
	source_check(s, &all);
	v = (struct place *)all.data;
	if (all.len)
		qsort(v, all.len / sizeof(*v), sizeof(*v), places_compare);
	for (size_t i = 0; i < all.len / sizeof(*v); i++) {
		struct pull *p = v[i].owner;

		if (cnt && !places_compare(&v[cnt - 1], &v[i]))
			continue;
		v[cnt++] = v[i];
		p->refs++;
		list_move(&l->checking, &p->link);
	}
	all.len = cnt * sizeof(*v);
	buf_fini(&l->places);
	l->places = all;
	return cnt;
}

void source_lane_step(struct source *s, struct lane *l)
{
	if (!l->is_busy && list_is_empty(&l->fetching))
		source_fetch_set_behind(s, l, 0);
	if (l->is_busy || source_lane_is_empty(l) || !source_conn_prepare(s, l->conn))
		return;
	for (unsigned check = 0; check < CHECK_CNT; check++) {
		enum request_kind kind = check == CHECK_EPOCH ? REQUEST_EPOCHS : REQUEST_OFFSETS;
		size_t cnt = collect(s, l, check);
		struct call q;

		if (!cnt)
			continue;
		q = source_conn_begin(s, l->conn, kind);
		places_put(&q, (const struct place *)l->places.data, cnt);
		source_conn_send(s, l->conn, (struct pending){ .owner = OWNER_LANE, .kind = kind });
		l->check = check;
		l->is_busy = true;
		return;
	}
	source_fetch_step(s, l);
}

static void on_place(struct source *s, struct lane *l, struct pull *p, const struct place *at)
{
	if (at->error) {
		source_pull_on_error(s, p, at->error, "Read");
		return;
	}
	switch (l->check) {
	case CHECK_EPOCH:
		if (at->epoch >= 0 && at->offset >= 0 && at->offset < p->offset)
			source_pull_on_diverged(s, p, at->offset);
		else
			start_fetching(l, p, at->offset >= 0 && at->epoch == p->epoch);
		break;
	case CHECK_START:
		if (at->offset > p->offset) {
			source_pull_on_overtaken(s, p, at->offset);
		} else if (p->is_probing && at->offset == p->offset) {
			/* The source has deleted the offset that the probe would compare. */
			start_fetching(l, p, false);
			p->is_probing = false;
		} else {
			source_lane_check(l, p, CHECK_END);
		}
		break;
	case CHECK_END:
		if (at->offset < p->offset)
			source_pull_on_diverged(s, p, at->offset);
		else
			source_pull_on_error(s, p, ERROR_OFFSET_OUT_OF_RANGE, "Read");
		break;
	case CHECK_CNT:
		break;
	}
}

void source_lane_on_checked(struct source *s, struct lane *l, struct call *q)
{
	struct place *v = (struct place *)l->places.data;
	size_t cnt = l->places.len / sizeof(*v);

	places_get(q, v, cnt);
	if (q->in.err)
		return;
	for (size_t i = 0; i < cnt; i++) {
		struct pull *p = v[i].owner;

		if (!p->has_ended)
			on_place(s, l, p, &v[i]);
	}
	release_places(l);
	l->is_busy = false;
}

void source_lane_on_failure(struct source *s, struct lane *l, const char *why)
{
	for (unsigned i = 0; i < CHECK_CNT; i++)
		source_pulls_retry(s, &l->unchecked[i], why);
	source_pulls_retry(s, &l->checking, why);
	source_pulls_retry(s, &l->fetching, why);
	source_lane_fini(l);
	source_fetch_set_behind(s, l, 0);
	l->is_busy = l->is_current = false;
	l->next_ms = 0;
}
