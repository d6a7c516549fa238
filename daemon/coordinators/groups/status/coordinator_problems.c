/* Finds the problems of groups, and shows them in `health` and `state`. */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include "lib/record/json_text.h"

#include <stdarg.h>
#include <stdio.h>

/* The threshold of the alert TopicfsGroupLag. */
#define LAG_RECORDS_MAX 100000

static const struct coord_problem *problem_at(const struct coord_group *g, size_t idx)
{
	return g->watch && idx < g->watch->problems.len / sizeof(struct coord_problem)
		       ? (const struct coord_problem *)(const void *)g->watch->problems.data + idx
		       : NULL;
}

bool coord_has_problem(const struct coord_group *g, enum health_condition condition)
{
	const struct coord_problem *p;

	for (size_t i = 0; (p = problem_at(g, i)); i++)
		if (p->condition == condition)
			return true;
	return false;
}

void coord_add_problem(struct coord_group *g, enum health_condition condition,
		       const struct be_topic *t, int64_t since_ms, const char *fmt, ...)
{
	struct coord_problem problem = { .condition = condition,
					 .since_ms = since_ms,
					 .has_topic = t };
	va_list args;

	if (coord_has_problem(g, condition))
		return;
	if (t)
		memcpy(problem.topic_id, t->id, sizeof(problem.topic_id));
	va_start(args, fmt);
	vsnprintf(problem.cause, sizeof(problem.cause), fmt, args);
	va_end(args);
	buf_put(&g->watch->problems, &problem, sizeof(problem));
}

static void report(const struct coord_group *g, const struct coord_problem *p, struct health *h)
{
	struct host *host = g->c->host;
	const struct be_topic *t = p->has_topic ? host_topic_by_id(host, p->topic_id) : NULL;
	struct health_object object = { .on = ACL_OBJECT(ACL_GROUP, &g->be),
					.named = t ? ACL_OBJECT(ACL_TOPIC, t) : NULL };

	if (t || !p->has_topic)
		health_report(h, p->condition, object,
			      host->now_ms - (host_round_ms(g->c->host) - p->since_ms), "%s",
			      p->cause);
}

void coordinator_problems(struct coordinator *c, struct health *h)
{
	for (uint32_t i = 0; i < c->group_cnt && !c->groups[i]->be.key; i++) {
		const struct coord_group *g = c->groups[i];
		const struct coord_problem *p;

		for (size_t k = 0; (p = problem_at(g, k)); k++)
			report(g, p, h);
	}
}

static const char *name_of(const struct coord_problem *p)
{
#define X(id, name, level, advice) name,
	static const char *const names[] = { HEALTH_CONDITIONS(X) };
#undef X
	return names[p->condition];
}

static bool is_shown(const struct coord_group *g, const struct identity *login,
		     const struct coord_problem *p)
{
	const struct be_topic *t = p->has_topic ? host_topic_by_id(g->c->host, p->topic_id) : NULL;

	return !p->has_topic || (t && host_shows_offsets(g->c->host, login, t));
}

void coord_put_problems(const struct coord_group *g, const struct identity *login, struct buf *out)
{
	const struct coord_problem *p;
	size_t cnt = 0;

	for (size_t i = 0; (p = problem_at(g, i)); i++) {
		if (!is_shown(g, login, p))
			continue;
		buf_printf(out, "%s{\"name\":\"%s\",\"cause\":", cnt++ ? "," : ",\"problems\":[",
			   name_of(p));
		json_put_string(out, p->cause, strlen(p->cause));
		buf_put_u8(out, '}');
	}
	buf_put_str(out, cnt ? "]" : "");
}

void coord_put_problem_names(const struct coord_group *g, const struct identity *login,
			     struct buf *out)
{
	const struct coord_problem *p;

	for (size_t i = 0, cnt = 0; (p = problem_at(g, i)); i++)
		if (is_shown(g, login, p))
			buf_printf(out, "%s\"%s\"", cnt++ ? "," : "", name_of(p));
}

/* ---- group-lag ---- */

static bool is_between_runs(const struct coord_group *g, int64_t age_ms)
{
	int64_t empty_ms = g->c->host->now_ms - g->emptied_ms;

	return !group_member_cnt(g->core) && empty_ms < coord_pause_limit_ms(g) &&
	       age_ms <= empty_ms;
}

void coord_check_lag(struct coord_group *g, int64_t lag, const struct coord_backlog *b)
{
	struct coord_watch *w = g->watch;
	int64_t now_ms = host_round_ms(g->c->host), age_ms = b->age_ms;
	char age[64] = "";

	/* A fast group can be that many records behind and still keep up. */
	if (lag <= LAG_RECORDS_MAX || (age_ms >= 0 && age_ms < watch_interval_ms(g)) ||
	    is_between_runs(g, age_ms) || coord_has_problem(g, HEALTH_GROUP_NO_MEMBERS) ||
	    coord_has_problem(g, HEALTH_QUEUE_NO_WORKERS)) {
		w->behind_ms = 0;
		return;
	}
	w->behind_ms = w->behind_ms ?: now_ms;
	if (now_ms - w->behind_ms < watch_interval_ms(g) || !b->largest.topic)
		return;
	if (b->largest.age_ms >= 0)
		snprintf(age, sizeof(age), ", the oldest is %s old",
			 health_age(b->largest.age_ms).text);
	coord_add_problem(g, HEALTH_GROUP_LAG, b->largest.topic, w->behind_ms,
			  "%s%s records wait%s, and the group has %u member%s",
			  b->largest.lag < lag ? "at least " : "",
			  health_count((uint64_t)b->largest.lag).text, age,
			  group_member_cnt(g->core), group_member_cnt(g->core) == 1 ? "" : "s");
}

/* ---- group-stuck ---- */

/* The partitions in which a member has left records waiting. */
struct backlog {
	const struct be_partition *part; /* the one that has waited longest, or NULL */
	int64_t next, since_ms, lag;
};

static struct backlog backlog_of(struct coord_group *g, const struct coord_who *who)
{
	struct backlog b = { 0 };
	struct buf parts = { 0 };
	struct be_partition **v;

	coord_list_parts(g, who, &parts);
	v = (void *)parts.data;
	for (size_t i = 0; i < parts.len / sizeof(struct be_partition *); i++) {
		const struct coord_mark *m = coord_mark_of(g, v[i]);

		if (!m || !m->lag)
			continue;
		if (!b.part || m->waits_ms < b.since_ms)
			b = (struct backlog){ v[i], m->next, m->waits_ms, 0 };
	}
	/* The reader of the problem may not be allowed to see the other topics. */
	for (size_t i = 0; b.part && i < parts.len / sizeof(struct be_partition *); i++) {
		const struct coord_mark *m = coord_mark_of(g, v[i]);

		// NOLINTNEXTLINE(clang-analyzer-core.NullDereference): the list has no null entry.
		if (m && v[i]->topic == b.part->topic)
			b.lag += m->lag;
	}
	buf_fini(&parts);
	return b;
}

static void check_member(struct coord_group *g, const struct coord_who *who)
{
	const struct coord_seen *seen = coord_seen_of(g->watch, who);
	struct backlog b = backlog_of(g, who);
	int64_t since_ms = MAX(b.since_ms, seen ? seen->moved_ms : 0);
	int64_t stuck_ms = host_round_ms(g->c->host) - since_ms;
	int64_t unread_ms = who->read_ms ? g->c->host->now_ms - who->read_ms : stuck_ms;
	bool is_stream = who->file && who->file->is_stream;
	bool hangs = is_stream && unread_ms >= who->interval_ms;
	char text[WHO_LEN];

	if (!b.part || stuck_ms < who->interval_ms)
		return;
	coord_describe(g->c, who, text);
	coord_add_problem(g, HEALTH_GROUP_STUCK, b.part->topic, since_ms,
			  "%s %s for %s, and %s record%s, starting with topics/%s/%u@%lld", text,
			  hangs	      ? "has not read"
			  : is_stream ? "keeps reading but has not committed"
				      : "has committed no progress",
			  health_age(hangs ? unread_ms : stuck_ms).text,
			  health_count((uint64_t)b.lag).text, b.lag == 1 ? " waits" : "s wait",
			  b.part->topic->name, b.part->number, (long long)b.next);
}

/* ---- All partitions ---- */

/* The partition on which members have failed most, and the group's totals. */
struct findings {
	const struct be_partition *part;
	struct coord_mark mark;
	struct coord_backlog backlog;
};

/* Finding the age costs a read, which a group that keeps up does not need. */
static bool needs_age(const struct coord_group *g, struct be_partition *p,
		      const struct coord_mark *m)
{
	int64_t before_ms = host_round_ms(g->c->host) - watch_interval_ms(g);
	const struct coord_watch *w = g->watch;

	return w->lag > LAG_RECORDS_MAX || m->waits_ms <= before_ms ||
	       (w->runs.waits_ms && w->runs.waits_ms <= before_ms &&
		m->lag > m->next - part_view(p)->start);
}

static void examine(struct coord_group *g, struct be_partition *p, struct findings *f)
{
	const struct coord_mark *m = coord_mark_of(g, p);
	int64_t lag = m ? m->lag : 0;

	if (!lag) {
		if (m && m->next >= 0)
			coord_backlog_add(g, p, 0, -1, &f->backlog);
		return;
	}
	if (m->is_abandoned && host_round_ms(g->c->host) - m->waits_ms >= watch_interval_ms(g))
		coord_add_problem(
			g, HEALTH_GROUP_STUCK, p->topic, m->waits_ms,
			"%s stopped making progress and has left, and no member reads the "
			"records from topics/%s/%u@%lld",
			g->watch->hung, p->topic->name, p->number, (long long)m->next);
	if (m->fail_cnt >= CRASH_LOOP_CNT &&
	    (!f->part || m->was_given > f->mark.was_given ||
	     (m->was_given == f->mark.was_given && m->fail_cnt > f->mark.fail_cnt))) {
		f->part = p;
		f->mark = *m;
	}
	coord_backlog_add(g, p, lag, needs_age(g, p, m) ? coord_age_ms(g, p, m->next) : -1,
			  &f->backlog);
}

void coord_find_problems(struct coord_group *g)
{
	struct findings f = { .backlog.age_ms = -1 };
	struct buf scratch = { 0 };
	uint32_t cnt;
	struct be_topic **topics = coord_topics(g->c, g, &scratch, &cnt);
	const struct coord_who *all;

	for (uint32_t i = 0; i < cnt; i++) {
		for (uint32_t k = 0; k < topics[i]->part_cnt; k++)
			examine(g, topics[i]->parts[k], &f);
		coord_report_lost(g, topics[i]);
	}
	if (f.part)
		coord_add_problem(g, HEALTH_GROUP_CRASH_LOOP, f.part->topic,
				  g->watch->first_failure_ms,
				  "%u members in a row have left without committing "
				  "topics/%s/%u@%lld, most recently %s",
				  f.mark.fail_cnt, f.part->topic->name, f.part->number,
				  (long long)f.mark.next, g->watch->failed);
	buf_reset(&scratch);
	if (g->watch->lag)
		coord_list_members(g, &scratch);
	all = (const void *)scratch.data;
	for (size_t i = 0; i < scratch.len / sizeof(*all); i++)
		check_member(g, &all[i]);
	buf_fini(&scratch);
	coord_check_backlog(g, &f.backlog);
	coord_check_lag(g, g->watch->lag, &f.backlog);
}
