/*
 * Summarizes all groups that this broker coordinates. See lib/protocol/group_list.h.
 *
 * A summary shows what the group's `state` and `lag` would show to the same reader. A group that
 * does not consume the requested topic is neither settled nor sampled, so it costs only its name.
 */
#include "daemon/coordinators/groups/coordinator_watch.h"

#include "daemon/core/backend/backend_access.h"
#include "daemon/core/callers/session_process.h"
#include "lib/protocol/group_list.h"

#include <errno.h>

struct lister {
	struct coordinator *c;
	struct identity who;
	const char *topic; /* NULL for all topics */
	struct buf scratch;
};

static bool may(const struct lister *l, struct coord_group *g, unsigned want)
{
	return host_allows(l->c->host, &l->who, ACL_OBJECT(ACL_GROUP, &g->be), ACL_DESCRIBE, want);
}

static bool consumes_topic(struct lister *l, const struct coord_group *g)
{
	struct be_topic **topics;
	uint32_t cnt;

	buf_consume(&l->scratch, l->scratch.len);
	topics = coord_shown_topics(l->c, g, &l->who, &l->scratch, &cnt);
	for (uint32_t i = 0; i < cnt; i++)
		if (!strcmp(topics[i]->name, l->topic))
			return true;
	return false;
}

static int put_summary(struct lister *l, struct coord_group *g, struct buf *out)
{
	struct group_summary s = { .name = word_of(g->be.name) };
	const struct lag_row *rows;
	int r;

	if (coord_settle(l->c, g))
		coord_touch(l->c, g);
	buf_consume(&l->scratch, l->scratch.len);
	r = coordinator_get_lag(l->c, &g->be, &l->who, &l->scratch) ?: coord_know_ends(l->c, g);
	if (r)
		return r;
	rows = (const void *)l->scratch.data;
	for (size_t i = 0; i < l->scratch.len / sizeof(*rows); i++)
		lag_sum_add(&s.lag, &rows[i], l->topic);
	if (l->topic && !s.lag.cnt)
		return 0;
	s.state = word_of(group_state_name(group_state(g->core)));
	s.member_cnt = group_member_cnt(g->core);
	coord_watch_check(g);
	coord_put_problem_names(g, &l->who, &s.problems);
	group_summary_put(&s, out);
	buf_fini(&s.problems);
	return 0;
}

static bool has_line(const struct lister *l, struct coord_group *g)
{
	return !coord_is_away(l->c, g) &&
	       (!host_confines(l->c->host, &l->who) || may(l, g, MAY_SEARCH));
}

static int put_line(struct lister *l, struct coord_group *g, struct buf *out)
{
	WORK_ON_GROUP(g);
	int r = 0;

	buf_put_str(out, g->be.name);
	buf_put_u8(out, '/');
	if ((!l->topic || consumes_topic(l, g)) && may(l, g, MAY_SEARCH) && may(l, g, MAY_READ))
		r = put_summary(l, g, out);
	buf_put_u8(out, '\n');
	return r;
}

int be_group_list(struct host *host, struct be_group *bg, const char *topic,
		  const struct be_caller *caller, struct buf *out, struct be_why *why)
{
	struct lister l = { .c = host->groups,
			    .who = { .uid = caller->uid, .gid = caller->gid },
			    .topic = topic };
	int r = bg->deleted ? -ESTALE : coord_refuse_away(l.c, coord_group_of(bg), why);

	r = r ?: session_groups(caller->pid, &l.who.groups, &l.who.group_cnt);
	/* Go on after -EAGAIN, so that the logs of all groups are opened at the same time. */
	for (uint32_t i = 0; (!r || r == -EAGAIN) && coordinator_group_at(l.c, i); i++)
		if (has_line(&l, l.c->groups[i]))
			r = put_line(&l, l.c->groups[i], out) ?: r;
	r = r ?: buf_err(&l.scratch) ?: buf_err(out);
	buf_fini(&l.scratch);
	identity_fini(&l.who);
	return r;
}
