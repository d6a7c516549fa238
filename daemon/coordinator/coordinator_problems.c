/* Finds the problems of groups, and shows them in `health` and `state`. */
#include "daemon/coordinator/coordinator_watch.h"

#include "record/json_text.h"

#include <stdarg.h>
#include <stdio.h>

/* The threshold of the alert TopicfsGroupLag. */
#define LAG_RECORDS_MAX 100000
/* For this long, a group that had caught up when its last member left is between two runs. */
#define BETWEEN_RUNS_MS (INT64_C(25) * 3600 * 1000)

static const struct coord_problem *problem_at(const struct coord_group *g, size_t idx)
{
	return g->watch && idx < g->watch->problems.len / sizeof(struct coord_problem)
		       ? (const struct coord_problem *)(const void *)g->watch->problems.data + idx
		       : NULL;
}

void coord_add_problem(struct coord_group *g, enum health_condition condition, int64_t since_ms,
		       const char *fmt, ...)
{
	struct coord_problem problem = { .condition = condition, .since_ms = since_ms };
	const struct coord_problem *other;
	va_list args;

	for (size_t i = 0; (other = problem_at(g, i)); i++)
		if (other->condition == condition)
			return;
	va_start(args, fmt);
	vsnprintf(problem.cause, sizeof(problem.cause), fmt, args);
	va_end(args);
	buf_put(&g->watch->problems, &problem, sizeof(problem));
}

void coordinator_problems(struct coordinator *c, struct health *h)
{
	for (uint32_t i = 0; i < c->group_cnt && !c->groups[i]->be.key; i++) {
		const struct coord_group *g = c->groups[i];
		const struct coord_problem *p;

		for (size_t k = 0; (p = problem_at(g, k)); k++)
			health_report(h, p->condition, HEALTH_OF(ACL_GROUP, &g->be),
				      c->host->now_ms - (watch_now_ms(c) - p->since_ms), "%s",
				      p->cause);
	}
}

void coord_put_problems(const struct coord_group *g, struct buf *out)
{
#define X(id, name, level, advice) name,
	static const char *const names[] = { HEALTH_CONDITIONS(X) };
#undef X
	const struct coord_problem *p;

	for (size_t i = 0; (p = problem_at(g, i)); i++) {
		buf_printf(out, "%s{\"name\":\"%s\",\"cause\":", i ? "," : ",\"problems\":[",
			   names[p->condition]);
		json_put_string(out, p->cause, strlen(p->cause));
		buf_put_str(out, problem_at(g, i + 1) ? "}" : "}]");
	}
}

/* ---- group-lag ---- */

static bool is_between_runs(const struct coord_group *g, int64_t age_ms)
{
	int64_t empty_ms = g->c->host->now_ms - g->emptied_ms;

	return !group_member_cnt(g->core) && empty_ms < BETWEEN_RUNS_MS && age_ms <= empty_ms;
}

void coord_check_lag(struct coord_group *g, int64_t lag, int64_t age_ms)
{
	struct coord_watch *w = g->watch;
	int64_t now_ms = watch_now_ms(g->c);
	char age[64] = "";

	/* A fast group can be that many records behind and still keep up. */
	if (lag <= LAG_RECORDS_MAX || (age_ms >= 0 && age_ms < watch_interval_ms(g)) ||
	    is_between_runs(g, age_ms)) {
		w->behind_ms = 0;
		return;
	}
	w->behind_ms = w->behind_ms ?: now_ms;
	if (now_ms - w->behind_ms < watch_interval_ms(g))
		return;
	if (age_ms >= 0)
		snprintf(age, sizeof(age), ", the oldest is %s old", health_age(age_ms).text);
	coord_add_problem(g, HEALTH_GROUP_LAG, w->behind_ms,
			  "%s records wait%s, and the group has %u member%s",
			  health_count((uint64_t)lag).text, age, group_member_cnt(g->core),
			  group_member_cnt(g->core) == 1 ? "" : "s");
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
			b = (struct backlog){ v[i], m->next, m->waits_ms, b.lag };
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
	int64_t stuck_ms = watch_now_ms(g->c) - since_ms;
	int64_t unread_ms = who->read_ms ? g->c->host->now_ms - who->read_ms : stuck_ms;
	bool is_stream = who->file && who->file->is_stream;
	bool hangs = is_stream && unread_ms >= who->interval_ms;
	char text[WHO_LEN];

	if (!b.part || stuck_ms < who->interval_ms)
		return;
	coord_describe(g->c, who, text);
	coord_add_problem(g, HEALTH_GROUP_STUCK, since_ms,
			  "%s %s for %s, and %s record%s, starting with topics/%s/%u@%lld", text,
			  hangs	      ? "has not read"
			  : is_stream ? "keeps reading but has not committed"
				      : "has committed no progress",
			  health_age(hangs ? unread_ms : stuck_ms).text,
			  health_count((uint64_t)b.lag).text, b.lag == 1 ? " waits" : "s wait",
			  b.part->topic->name, b.part->number, (long long)b.next);
}

/* ---- All partitions ---- */

/* The partition on which members have failed most, and the age of the group's lag. */
struct findings {
	const struct be_partition *part;
	struct coord_mark mark;
	int64_t age_ms;
};

static void examine(struct coord_group *g, struct be_partition *p, struct findings *f)
{
	const struct coord_mark *m = coord_mark_of(g, p);

	if (!m || !m->lag)
		return;
	if (m->is_abandoned && watch_now_ms(g->c) - m->waits_ms >= watch_interval_ms(g))
		coord_add_problem(
			g, HEALTH_GROUP_STUCK, m->waits_ms,
			"%s stopped making progress and has left, and no member reads the "
			"records from topics/%s/%u@%lld",
			g->watch->hung, p->topic->name, p->number, (long long)m->next);
	if (m->fail_cnt >= CRASH_LOOP_CNT &&
	    (!f->part || m->was_given > f->mark.was_given ||
	     (m->was_given == f->mark.was_given && m->fail_cnt > f->mark.fail_cnt))) {
		f->part = p;
		f->mark = *m;
	}
	if (g->watch->lag > LAG_RECORDS_MAX) {
		int64_t age_ms = coord_age_ms(g, p, m->next);

		f->age_ms = MAX(f->age_ms, age_ms);
	}
}

void coord_find_problems(struct coord_group *g)
{
	struct findings f = { .age_ms = -1 };
	struct buf scratch = { 0 };
	uint32_t cnt;
	struct be_topic **topics = coord_topics(g->c, g, &scratch, &cnt);
	const struct coord_who *all;

	for (uint32_t i = 0; g->watch->lag && i < cnt; i++)
		for (uint32_t k = 0; k < topics[i]->part_cnt; k++)
			examine(g, topics[i]->parts[k], &f);
	if (f.part)
		coord_add_problem(g, HEALTH_GROUP_CRASH_LOOP, g->watch->first_failure_ms,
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
	coord_check_lag(g, g->watch->lag, f.age_ms);
}
