/*
 * Finds a group or queue that has no consumer, that is about to lose records or has lost
 * some, or that turns them into dead letters. docs/internals/coordinators.md#stuck-groups has the
 * reasons for the rules.
 *
 * A *run* is a time in which the group has a consumer, and a *pause* is the time between two runs.
 */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

/* A pause of this length is always normal for a job that runs periodically. */
#define DAILY_PAUSE_MS (INT64_C(25) * 3600 * 1000)
/* Unprocessed records are at risk when they have used up this much of a retention limit. */
#define RISK_MIN 0.8
/* A surge has this many dead letters, and at least one in SURGE_SHARE processed records. */
#define SURGE_CNT 10U
#define SURGE_SHARE 10U

/* ---- Runs and pauses ---- */

void coord_note_attendance(struct coord_group *g, bool is_attended)
{
	struct coord_runs *r = &g->watch->runs;
	int64_t now_ms = host_round_ms(g->c->host);

	if (is_attended && !r->is_attended) {
		r->pause_ms = r->seen_ms ? now_ms - r->seen_ms : 0;
		r->goal = r->caught_up_ms = 0;
	}
	if (is_attended || r->is_attended) {
		r->seen_ms = now_ms;
		r->has_grown = false;
		/* A periodic job exits when it has caught up, or pauses for longer than it stays.
		 */
		r->is_service = r->caught_up_ms &&
				now_ms - r->caught_up_ms >= MAX(watch_interval_ms(g), r->pause_ms);
	}
	r->is_attended = is_attended;
}

int64_t coord_pause_limit_ms(const struct coord_group *g)
{
	int64_t limit_ms = group_settings(g->core)->health_idle_ms;

	if (limit_ms)
		return limit_ms < 0 ? INT64_MAX : limit_ms;
	return g->watch->runs.is_service ? watch_interval_ms(g)
					 : MAX(DAILY_PAUSE_MS, g->watch->runs.pause_ms / 2 * 3);
}

/* A consumer that assigns its own partitions is not a member, and shows only in its commits. */
static int64_t paused_ms(const struct coord_group *g, const struct coord_backlog *b)
{
	const struct coord_runs *r = &g->watch->runs;
	int64_t stored_ms = g->c->host->now_ms - MAX(g->emptied_ms, b->commit_ms);

	return r->seen_ms ? MIN(stored_ms, host_round_ms(g->c->host) - r->seen_ms) : stored_ms;
}

static void follow_run(struct coord_group *g, const struct coord_backlog *b)
{
	struct coord_runs *r = &g->watch->runs;
	int64_t now_ms = host_round_ms(g->c->host);

	r->waits_ms = !b->lag ? 0 : r->waits_ms ?: now_ms;
	if (!r->is_attended)
		return;
	/* At first, its topics may be empty or not known. */
	if (!r->goal && b->end) {
		r->goal = b->end;
		r->caught_up_ms = b->lag ? 0 : r->caught_up_ms;
	}
	if (!r->caught_up_ms && b->end - b->lag >= r->goal)
		r->caught_up_ms = now_ms;
}

static void check_unattended(struct coord_group *g, const struct coord_backlog *b)
{
	const struct coord_runs *r = &g->watch->runs;
	int64_t now_ms = host_round_ms(g->c->host), pause_ms = paused_ms(g, b);

	if (r->is_attended || !b->lag || !(g->queue || r->has_grown) ||
	    MIN(pause_ms, MAX(now_ms - r->waits_ms, b->age_ms)) < coord_pause_limit_ms(g))
		return;
	coord_add_problem(g, g->queue ? HEALTH_QUEUE_NO_WORKERS : HEALTH_GROUP_NO_MEMBERS,
			  b->largest.topic, now_ms - pause_ms,
			  "it has had no %s for %s, and %s%s %s%s", g->queue ? "worker" : "member",
			  health_age(pause_ms).text, b->largest.lag < b->lag ? "at least " : "",
			  health_count((uint64_t)b->largest.lag).text, g->queue ? "job" : "record",
			  b->largest.lag == 1 ? " waits" : "s wait");
}

/* ---- Retention ---- */

void coord_note_deleted(struct coord_group *g, struct be_partition *p, int64_t start)
{
	const struct group_offset *o = group_offset_find(g->core, p->topic->id, p->number);
	struct coord_mark *m =
		o && o->offset >= 0 && o->offset < start ? coord_mark_of(g, p) : NULL;

	if (!m || start <= m->accounted)
		return;
	/* A mirror has offsets without records, which only an earlier sample could tell apart. */
	if (!part_has_whole_history(p) && (m->next >= 0 || !p->topic->mirror)) {
		m->lost_cnt += start - MAX(o->offset, m->accounted);
		m->lost_ms = host_round_ms(g->c->host);
	}
	m->accounted = start;
}

void coord_report_lost(struct coord_group *g, const struct be_topic *t)
{
	int64_t lost_cnt = 0, since_ms = INT64_MAX;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		struct coord_mark *m = coord_mark_of(g, t->parts[i]);
		const struct group_offset *o;

		if (!m || !m->lost_cnt)
			continue;
		o = group_offset_find(g->core, t->id, i);
		if (host_round_ms(g->c->host) - m->lost_ms >
			    LOSS_INTERVALS * watch_interval_ms(g) &&
		    (g->watch->runs.is_attended || !o || o->offset >= m->next))
			m->lost_cnt = 0;
		lost_cnt += m->lost_cnt;
		since_ms = MIN(since_ms, m->lost_ms);
	}
	if (lost_cnt)
		coord_add_problem(
			g, HEALTH_GROUP_LOST_RECORDS, t, since_ms,
			"%s record%s of topics/%s %s deleted before the group processed %s",
			health_count((uint64_t)lost_cnt).text, lost_cnt == 1 ? "" : "s", t->name,
			lost_cnt == 1 ? "was" : "were", lost_cnt == 1 ? "it" : "them");
}

/* Estimates the part of retention.bytes that the last `lag` records occupy. */
static double size_risk(struct be_partition *p, int64_t lag)
{
	const struct part_view *v = part_view(p);
	int64_t limit = p->topic->retention_bytes;
	struct part_size size;

	/* The limit of a tiered topic applies to compressed objects, whose size is not known here.
	 */
	if (limit < 0 || p->topic->tiering || !(p->is_open || part_is_remote(p)) ||
	    part_size(p, &size))
		return 0;
	return (double)size.bytes * (double)lag / (double)MAX(v->end - v->start, lag) /
	       (double)MAX(limit, 1);
}

int64_t coord_age_limit_ms(const struct coord_group *g, const struct be_topic *t)
{
	return g->queue && coord_may_retain(g, t) ? -1 : t->retention_ms;
}

void coord_backlog_add(const struct coord_group *g, struct be_partition *p, int64_t lag,
		       int64_t age_ms, struct coord_backlog *b)
{
	const struct group_offset *o = group_offset_find(g->core, p->topic->id, p->number);
	int64_t retention_ms = coord_age_limit_ms(g, p->topic);
	double by_time, by_size;

	/* Unsigned, because the offsets of a mirror can be arbitrarily high. */
	b->end = (int64_t)(((uint64_t)b->end + (uint64_t)part_view(p)->end) & INT64_MAX);
	b->lag += lag;
	b->age_ms = MAX(b->age_ms, age_ms);
	if (b->current.topic != p->topic)
		b->current = (struct coord_topic_lag){ p->topic, 0, -1 };
	b->current.lag += lag;
	b->current.age_ms = MAX(b->current.age_ms, age_ms);
	if (b->current.lag >= b->largest.lag)
		b->largest = b->current;
	/* Retention advances the offsets of a queue too. */
	if (o && !g->queue)
		b->commit_ms = MAX(b->commit_ms, o->commit_ms);
	/* A group without an offset may not want the old records. */
	if (!lag || !(g->queue || (o && o->offset >= 0)))
		return;
	by_time = retention_ms < 0 ? 0 : (double)age_ms / (double)MAX(retention_ms, 1);
	by_size = size_risk(p, lag);
	if (MAX(by_time, by_size) <= b->risk)
		return;
	b->risk = MAX(by_time, by_size);
	b->risk_part = p;
	b->risk_limit = by_time > by_size ? "retention.ms" : "retention.bytes";
}

static void check_risk(struct coord_group *g, const struct coord_backlog *b)
{
	struct coord_watch *w = g->watch;
	int64_t now_ms = host_round_ms(g->c->host);

	if (b->risk < RISK_MIN) {
		w->risk_ms = 0;
		return;
	}
	/* A consumer that replays a topic starts at the limit, but moves away from it. */
	if (!w->risk_ms || b->risk < w->risk) {
		w->risk_ms = now_ms;
		w->risk = b->risk;
	}
	if (now_ms - w->risk_ms < watch_interval_ms(g) ||
	    coord_has_problem(g, HEALTH_GROUP_LOST_RECORDS) ||
	    coord_has_problem(g, HEALTH_QUEUE_LOST_RECORDS))
		return;
	coord_add_problem(g, HEALTH_GROUP_NEAR_RETENTION, b->risk_part->topic, w->risk_ms,
			  "unprocessed records of topics/%s/%u have reached %.0f%% of %s, and will "
			  "be deleted",
			  b->risk_part->topic->name, b->risk_part->number, MIN(b->risk, 1.0) * 100,
			  b->risk_limit);
}

/* ---- Dead letters ---- */

/* Considers the current window and the previous one, each of max.poll.interval.ms. */
static void check_letters(struct coord_group *g, const struct coord_backlog *b)
{
	struct coord_window *v = g->watch->windows;
	struct coord_window now = { host_round_ms(g->c->host), b->end - b->lag, g->letters };
	uint64_t cnt;

	if (!v[0].start_ms) {
		v[0] = now;
		v[0].letters = g->checked_letters;
		v[1] = v[0];
	} else if (now.start_ms - v[1].start_ms >= watch_interval_ms(g)) {
		v[0] = v[1];
		v[1] = now;
	}
	g->checked_letters = g->letters;
	cnt = now.letters - v[0].letters;
	if (cnt >= SURGE_CNT && (int64_t)(cnt * SURGE_SHARE) >= now.done - v[0].done)
		coord_add_problem(g, HEALTH_DEAD_LETTER_SURGE, NULL, now.start_ms,
				  "%s records have become dead letters in the last %s",
				  health_count(cnt).text,
				  health_age(MAX(now.start_ms - v[0].start_ms, 1000)).text);
}

void coord_check_backlog(struct coord_group *g, const struct coord_backlog *b)
{
	follow_run(g, b);
	check_unattended(g, b);
	check_risk(g, b);
	check_letters(g, b);
}
