/*
 * Samples the progress of groups. A timer visits each group every few seconds, and a change of the
 * assignment causes an extra sample. Reads and commits do no work for this.
 */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include "lib/base/array.h"
#include "lib/base/sort.h"

#include <stdlib.h>

#define TICK_MS 1000
/* A group without problems is checked this often, unless its max.poll.interval.ms is lower. */
#define PERIOD_MS 3000
/* The partitions that one round samples, except to finish a group, and the pause after that. */
#define SLICE_PARTS 4096U
#define SLICE_PAUSE_MS 50
/* A member that leaves after this long without progress has hung. It is Kafka's shortest session,
 * and longer than the interval of its automatic commits. */
#define HUNG_MS INT64_C(6000)

/* ---- Marks ---- */

static struct coord_watch *coord_watch_of(struct coord_group *g)
{
	if (!g->watch)
		g->watch = calloc(1, sizeof(*g->watch));
	return g->watch;
}

static struct coord_marks *marks_at(const struct coord_watch *w, size_t idx)
{
	return idx < w->topics.len / sizeof(struct coord_marks)
		       ? (struct coord_marks *)(void *)w->topics.data + idx
		       : NULL;
}

/* Finds or inserts the marks of a topic. */
static struct coord_marks *get_marks(struct coord_watch *w, const uint8_t id[16])
{
	size_t cnt = w->topics.len / sizeof(struct coord_marks);
	struct coord_marks *all = (void *)w->topics.data;
	size_t low = ARRAY_SEARCH(i, 0, cnt, memcmp(all[i].topic_id, id, 16) < 0);

	if (low < cnt && !memcmp(all[low].topic_id, id, 16))
		return &all[low];
	w->topics.err = 0;
	if (buf_reserve(&w->topics, sizeof(*all)))
		return NULL;
	all = (void *)w->topics.data;
	memmove(all + low + 1, all + low, (cnt - low) * sizeof(*all));
	w->topics.len += sizeof(*all);
	all[low] = (struct coord_marks){ 0 };
	memcpy(all[low].topic_id, id, 16);
	return &all[low];
}

struct coord_mark *coord_mark_of(struct coord_group *g, const struct be_partition *p)
{
	struct coord_marks *marks = coord_watch_of(g) ? get_marks(g->watch, p->topic->id) : NULL;
	struct coord_mark *v;

	if (!marks)
		return NULL;
	marks->is_used = true;
	if (p->number < marks->cnt)
		return &marks->v[p->number];
	v = realloc(marks->v, p->topic->part_cnt * sizeof(*v));
	if (!v)
		return NULL;
	for (marks->v = v; marks->cnt < p->topic->part_cnt; marks->cnt++)
		v[marks->cnt] = (struct coord_mark){ .next = -1, .sample_off = -1 };
	return &v[p->number];
}

/* Frees the marks of the topics that were not used since the last call. */
static void prune(struct coord_watch *w)
{
	struct coord_marks *marks;
	size_t cnt = 0;

	for (size_t i = 0; (marks = marks_at(w, i)); i++) {
		if (!marks->is_used) {
			free(marks->v);
			continue;
		}
		marks->is_used = false;
		*marks_at(w, cnt++) = *marks;
	}
	w->topics.len = cnt * sizeof(*marks);
}

void coord_watch_free(struct coord_group *g)
{
	struct coord_watch *w = g->watch;
	const struct coord_marks *marks;

	if (!w)
		return;
	coord_cancel_probes(g);
	for (size_t i = 0; (marks = marks_at(w, i)); i++)
		free(marks->v);
	buf_fini(&w->topics);
	buf_fini(&w->members);
	buf_fini(&w->problems);
	free(w);
	g->watch = NULL;
}

/* ---- Members ---- */

static uint64_t hash_of(const struct coord_who *who)
{
	return hash_xxh3(who->id, strlen(who->id)) | 1;
}

static struct coord_seen *find_seen(const struct buf *members, uint64_t hash)
{
	size_t cnt = members->len / sizeof(struct coord_seen);

	return hash && cnt
		       ? bsearch(&hash, members->data, cnt, sizeof(struct coord_seen), order_u64)
		       : NULL;
}

struct coord_seen *coord_seen_of(const struct coord_watch *w, const struct coord_who *who)
{
	return find_seen(&w->members, hash_of(who));
}

/* Counts a failure for each partition whose owner has left it waiting, without progress in any
 * partition. Members that stop one after another do not form a loop, so one must have joined in
 * between.
 */
static void count_failures(struct coord_watch *w, int64_t now_ms, int64_t interval_ms)
{
	bool is_series = w->last_failure_ms && now_ms - w->last_failure_ms <= interval_ms;
	const struct coord_seen *failed = NULL;
	const struct coord_marks *marks;

	for (size_t i = 0; (marks = marks_at(w, i)); i++) {
		for (struct coord_mark *m = marks->v; m < marks->v + marks->cnt; m++) {
			const struct coord_seen *owner = find_seen(&w->members, m->owner);

			m->fail_cnt = is_series ? m->fail_cnt : 0;
			if (!owner || !owner->has_left)
				continue;
			m->owner = 0;
			m->is_abandoned = m->lag && now_ms - MAX(m->waits_ms, owner->moved_ms) >=
							    MIN(interval_ms, HUNG_MS);
			if (m->is_abandoned)
				memcpy(w->hung, owner->text, sizeof(w->hung));
			if (!m->lag || owner->moved_ms || !w->has_joined)
				continue;
			m->fail_cnt++;
			failed = owner;
		}
	}
	if (!failed)
		return;
	w->has_joined = false;
	w->first_failure_ms = is_series ? w->first_failure_ms : now_ms;
	w->last_failure_ms = now_ms;
	memcpy(w->failed, failed->text, sizeof(w->failed));
}

/* Replaces w->members, and counts the failures of those that have left. */
static void update_members(struct coord_group *g, const struct coord_who *all, size_t cnt)
{
	struct coord_watch *w = g->watch;
	struct coord_seen *old = (void *)w->members.data;
	struct buf members = { 0 };
	bool has_joined = false;

	if (cnt && buf_reserve(&members, cnt * sizeof(*old)))
		return;
	for (size_t i = 0; i < w->members.len / sizeof(*old); i++)
		old[i].has_left = true;
	for (size_t i = 0; i < cnt; i++) {
		struct coord_seen seen = { .hash = hash_of(&all[i]) };
		struct coord_seen *known = find_seen(&w->members, seen.hash);

		if (known)
			known->has_left = false;
		else
			coord_describe(g->c, &all[i], seen.text);
		has_joined |= !known;
		buf_put(&members, known ?: &seen, sizeof(seen));
	}
	count_failures(w, host_round_ms(g->c->host), watch_interval_ms(g));
	w->has_joined |= has_joined;
	if (cnt)
		qsort(members.data, cnt, sizeof(*old), order_u64);
	buf_fini(&w->members);
	w->members = members;
}

static bool lacks_offset(const struct coord_group *g, struct be_partition *p)
{
	const struct group_offset *o = group_offset_find(g->core, p->topic->id, p->number);

	return !o || o->offset < part_view(p)->start;
}

/* m is invalid afterwards. */
static void assign(struct coord_group *g, const struct coord_who *who, struct be_partition *p,
		   struct coord_mark *m)
{
	m->owner = hash_of(who);
	m->is_abandoned = false;
	m->waits_ms = host_round_ms(g->c->host);
	m->is_kafkas = who->kafka;
	m->joined_end = m->next < 0 || p->is_elsewhere ? -1 : m->end;
	if (!m->is_kafkas || !lacks_offset(g, p))
		return;
	g->watch->lag -= m->lag;
	m->lag = 0;
	if (p->is_elsewhere)
		coord_refresh_end(g, p);
}

static void update_owner(struct coord_group *g, const struct coord_who *who)
{
	uint64_t hash = hash_of(who);
	struct buf parts = { 0 };
	struct be_partition **v;

	coord_list_parts(g, who, &parts);
	v = (void *)parts.data;
	for (size_t i = 0; i < parts.len / sizeof(struct be_partition *); i++) {
		struct coord_mark *m = coord_mark_of(g, v[i]);

		if (m && m->owner != hash)
			assign(g, who, v[i], m);
	}
	buf_fini(&parts);
}

/* ---- Samples ---- */

/* Unless is_exact, the lag may include offsets that have no records. */
static void sample_part(struct coord_group *g, struct be_partition *p, bool is_begun, bool is_exact)
{
	struct coord_mark *m = coord_mark_of(g, p);
	const struct group_offset *o;
	int64_t start, end, next, lag;
	struct coord_seen *owner;
	bool has_moved, is_guessed;

	if (!m)
		return;
	/* No member is to blame for an offline partition. */
	if (watch_skips(p) || !coord_knows_ends(p, &start, &end) || !part_end_is(p, END_FRESH)) {
		m->lag = 0;
		return;
	}
	o = group_offset_find(g->core, p->topic->id, p->number);
	next = coord_next_offset(g, p, is_begun, start, end);
	lag = MAX(end - next, 0);
	if (lag && is_exact && p->is_open)
		coord_lag(READ_NOW, g, p, is_begun, start, end, &lag);
	coord_note_deleted(g, p, start);
	if (!lag)
		m->accounted = end;
	else if (next < m->next)
		m->accounted = next;
	g->watch->runs.has_grown |= m->next >= 0 && end > m->end;
	m->end = end;
	if (m->joined_end < 0 && !m->is_probing)
		m->joined_end = end;
	is_guessed = m->is_kafkas && lacks_offset(g, p);
	if (is_guessed) {
		next = MAX(next, m->joined_end < 0 ? end : MIN(m->joined_end, end));
		lag = MIN(lag, end - next);
	}
	/* If retention has moved the next offset, the group has made no progress. */
	has_moved = m->next >= 0 && next != m->next && o && o->offset == next;
	if (has_moved || !m->lag)
		m->waits_ms = host_round_ms(g->c->host);
	if (!is_guessed && (next != m->next || !lag)) {
		m->fail_cnt = 0;
		m->is_abandoned &= lag && !has_moved;
		m->was_given &= !has_moved;
	}
	owner = has_moved ? find_seen(&g->watch->members, m->owner) : NULL;
	if (owner)
		owner->moved_ms = host_round_ms(g->c->host);
	m->next = next;
	m->lag = lag;
	g->watch->lag += lag;
}

static void sample(struct coord_group *g, bool is_exact, bool refreshes)
{
	struct coord_watch *w = g->watch;
	struct buf scratch = { 0 };
	uint32_t cnt;
	struct be_topic **topics = coord_topics(g->c, g, &scratch, &cnt);
	const struct coord_who *all;

	w->lag = w->part_cnt = 0;
	for (uint32_t i = 0; i < cnt; i++) {
		bool is_begun = coord_is_begun(g, topics[i]);

		for (uint32_t k = 0; k < topics[i]->part_cnt; k++) {
			struct be_partition *p = topics[i]->parts[k];

			sample_part(g, p, is_begun, is_exact);
			if (refreshes && p->is_elsewhere)
				coord_refresh_end(g, p);
		}
		w->part_cnt += topics[i]->part_cnt;
	}
	prune(w);
	buf_reset(&scratch);
	coord_list_members(g, &scratch);
	all = (const void *)scratch.data;
	if (!buf_err(&scratch)) {
		update_members(g, all, scratch.len / sizeof(*all));
		for (size_t i = 0; i < scratch.len / sizeof(*all); i++)
			update_owner(g, &all[i]);
		coord_note_attendance(g, scratch.len || group_member_cnt(g->core));
	}
	buf_fini(&scratch);
}

void coord_watch_on_settled(struct coord_group *g)
{
	uint64_t stamp = group_generation(g->core) + g->kafka.version;

	if (g->queue || !coord_watch_of(g) || g->watch->stamp == stamp)
		return;
	g->watch->stamp = stamp;
	sample(g, false, false);
}

void coord_watch_on_close(const struct be_member *m)
{
	for (unsigned i = 0; m->slot != GROUP_NONE && i < m->share_cnt; i++) {
		const struct be_partition *p = m->shares[i].part;
		struct coord_mark *mark;
		struct group_share s;

		if (!group_holds(m->g->core, m->slot, p->topic->id, p->number, &s) ||
		    s.given <= s.dealt)
			continue;
		mark = coord_mark_of(m->g, p);
		if (mark)
			mark->was_given = true;
	}
}

static void check(struct coord_group *g, bool is_periodic)
{
	struct coord_watch *w = g->watch;
	int64_t now_ms = host_round_ms(g->c->host);
	bool refreshes = is_periodic && now_ms - w->refreshed_ms >= watch_interval_ms(g) / 4;

	if (is_periodic)
		w->checked_ms = now_ms;
	if (refreshes)
		w->refreshed_ms = now_ms;
	buf_reset(&w->problems);
	if (g->queue) {
		g->c->hooks->find_problems(g->queue);
	} else {
		sample(g, true, refreshes);
		coord_find_problems(g);
	}
	if (!w->runs.is_attended && group_settings(g->core)->health_idle_ms < 0)
		buf_reset(&w->problems);
}

void coord_watch_check(struct coord_group *g)
{
	if (coord_watch_of(g))
		check(g, false);
}

/* A group with many partitions is checked less often, so that the cost per second is bounded. */
static bool is_due(const struct coord_group *g, int64_t now_ms)
{
	const struct coord_watch *w = g->watch;
	int64_t period_ms = w->problems.len ? 0 : MIN(watch_interval_ms(g) / 2, PERIOD_MS);

	return now_ms - w->checked_ms >= MAX(period_ms, (int64_t)w->part_cnt);
}

static void on_tick(struct timer *t)
{
	struct coordinator *c = CONTAINER_OF(t, struct coordinator, watch_timer);
	int64_t now_ms = host_round_ms(c->host);
	uint32_t part_cnt = 0;

	for (; c->watch_idx < c->group_cnt && part_cnt < SLICE_PARTS; c->watch_idx++) {
		struct coord_group *g = c->groups[c->watch_idx];
		WORK_ON_GROUP(g);

		if (g->be.key || coord_is_away(c, g) || !coord_watch_of(g) || !is_due(g, now_ms))
			continue;
		check(g, true);
		part_cnt += g->watch->part_cnt + 1;
	}
	if (c->watch_idx >= c->group_cnt)
		c->watch_idx = 0;
	timer_arm(&c->host->timers, t, now_ms + (c->watch_idx ? SLICE_PAUSE_MS : TICK_MS));
}

void coord_watch_start(struct coordinator *c)
{
	c->watch_timer.fire = on_tick;
	timer_arm(&c->host->timers, &c->watch_timer, host_round_ms(c->host) + TICK_MS);
}
