/*
 * Summarizes all groups that this broker coordinates. See lib/protocol/group_list.h.
 *
 * A summary shows what the group's `state` and `lag` would show to the same reader. A group that
 * does not consume the requested topic costs only a look at its offsets and subscriptions.
 */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include "lib/protocol/group_list.h"
#include "shared/backend/backend_access.h"
#include "shared/callers/session_process.h"

#include <errno.h>

struct lister {
	struct coordinator *c;
	struct identity who;
	const char *topic;	      /* NULL for all topics */
	const struct be_topic *found; /* the topic with that name, or NULL */
	struct buf scratch;
};

static bool may_read(const struct lister *l, struct coord_group *g)
{
	const struct acl_object *on = ACL_OBJECT(ACL_GROUP, &g->be);

	return host_allows(l->c->host, &l->who, on, ACL_DESCRIBE, MAY_SEARCH) &&
	       host_allows(l->c->host, &l->who, on, ACL_DESCRIBE, MAY_READ);
}

/* Looks at the group's offsets or at the topic's partitions, whichever are fewer. */
static bool has_offset(const struct group *g, const struct be_topic *t)
{
	const uint32_t cnt = group_offset_cnt(g);

	for (uint32_t i = 0; i < MIN(cnt, t->part_cnt); i++)
		if (cnt > t->part_cnt
			    ? !!group_offset_find(g, t->id, i)
			    : !memcmp(group_offset_at(g, i)->topic_id, t->id, sizeof(t->id)))
			return true;
	return false;
}

static bool consumes(const struct group *g, const struct be_topic *t)
{
	const char *name;

	for (uint32_t i = 0; (name = group_topic_name(g, i)); i++)
		if (!strcmp(name, t->name))
			return true;
	return has_offset(g, t);
}

static int put_summary(struct read_ctx *rc, struct lister *l, struct coord_group *g,
		       struct buf *out)
{
	struct group_summary s = { .name = word_of(g->be.name) };
	const struct lag_row *rows;
	WORK_ON_GROUP(g);
	int r;

	if (coord_settle(l->c, g))
		coord_touch(l->c, g);
	buf_consume(&l->scratch, l->scratch.len);
	r = coordinator_get_lag(rc, l->c, &g->be, &l->who, &l->scratch)
		    ?: coord_know_ends(rc, l->c, g);
	if (r)
		return r;
	rows = (const void *)l->scratch.data;
	for (size_t i = 0; i < l->scratch.len / sizeof(*rows); i++)
		lag_sum_add(&s.lag, &rows[i], l->topic);
	if (l->topic && !s.lag.cnt)
		return 0;
	s.state = word_of(group_state_name(group_state(g->core)));
	s.member_cnt = coord_member_cnt(g);
	coord_watch_check(g);
	coord_put_problem_names(g, &l->who, &s.problems);
	buf_printf(out, "%s/", g->be.name);
	group_summary_put(&s, out);
	buf_put_u8(out, '\n');
	buf_fini(&s.problems);
	return 0;
}

static int put_line(struct read_ctx *rc, struct lister *l, struct coord_group *g, struct buf *out)
{
	const bool is_wanted =
		!l->topic || g->is_quarantined || (l->found && consumes(g->core, l->found));

	if (!is_wanted || !tenure_is_held(coord_shard(l->c, g)) || !may_read(l, g))
		return 0;
	if (!g->is_quarantined)
		return put_summary(rc, l, g, out);
	buf_printf(out, "%s/\n", g->be.name);
	return 0;
}

static int lister_init(struct lister *l, struct host *host, const struct be_caller *caller)
{
	*l = (struct lister){ .c = host->groups,
			      .who = { .uid = caller->uid, .gid = caller->gid } };
	return session_groups(caller->pid, &l->who.groups, &l->who.group_cnt);
}

static int lister_fini(struct lister *l, int r, const struct buf *out)
{
	r = r ?: buf_err(&l->scratch) ?: buf_err(out);
	buf_fini(&l->scratch);
	identity_fini(&l->who);
	return r;
}

int be_group_list(struct read_ctx *rc, struct host *host, struct be_group *bg, const char *topic,
		  const struct be_caller *caller, struct buf *out, struct be_why *why)
{
	int r = bg->deleted ? -ESTALE : coord_refuse_away(host->groups, coord_group_of(bg), why);
	struct lister l;

	if (r)
		return r;
	r = lister_init(&l, host, caller);
	l.topic = topic;
	l.found = topic ? host_topic_find(host, topic) : NULL;
	buf_printf(out, "%u", l.c->shard_cnt);
	for (uint32_t i = 0; i < l.c->shard_cnt; i++)
		if (tenure_is_held(&l.c->shards[i]))
			buf_printf(out, " %u", i);
	buf_put_u8(out, '\n');
	/* Go on after -EAGAIN, so that the logs of all groups are opened at the same time. */
	for (uint32_t i = 0; (!r || r == -EAGAIN) && coordinator_group_at(l.c, i); i++)
		r = put_line(rc, &l, l.c->groups[i], out) ?: r;
	return lister_fini(&l, r, out);
}

int be_group_shards(struct host *host, const struct be_caller *caller, struct buf *out)
{
	const uint32_t cnt = be_group_shard_cnt(host);
	bool is_named[GROUP_SHARDS_MAX] = { 0 };
	struct lister l;
	const int r = lister_init(&l, host, caller);

	buf_printf(out, "%u\n", cnt);
	for (uint32_t i = 0, left = cnt; !r && left && coordinator_group_at(l.c, i); i++) {
		struct coord_group *g = l.c->groups[i];
		const uint32_t shard = g->be.hash % cnt;

		if (is_named[shard] || !may_read(&l, g))
			continue;
		buf_printf(out, "%u %s\n", shard, g->be.name);
		is_named[shard] = true;
		left--;
	}
	return lister_fini(&l, r, out);
}
