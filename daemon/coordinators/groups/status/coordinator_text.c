/*
 * What can be read of groups: config, state, lag, members/ID, offsets/T/P, and metrics.
 */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include "lib/base/sort.h"
#include "lib/record/json_text.h"

#include <errno.h>
#include <stdlib.h>

/* `state` lists only the oldest leases of each member. */
#define STATE_LEASES_MAX 10U

static void put_text(struct buf *out, const char *s)
{
	json_put_string(out, s, strlen(s));
}

/* "orders":[0,1],… of shares that stand in the order of topics. */
static void put_shares(struct buf *out, const struct coord_group *g, uint32_t slot, bool as_list)
{
	uint32_t cnt = group_shares(g->core, slot, NULL, 0);
	struct group_share *all = cnt ? malloc(cnt * sizeof(*all)) : NULL;
	const char *topic = NULL;

	if (cnt && !all) {
		out->err = -ENOMEM;
		return;
	}
	cnt = cnt ? group_shares(g->core, slot, all, cnt) : 0;
	for (uint32_t i = 0; i < cnt; i++) {
		if (all[i].leaving && as_list)
			continue; /* the line says what it may go on with */
		if (topic && !strcmp(topic, all[i].topic)) {
			buf_printf(out, ",%u", all[i].partition);
			continue;
		}
		buf_put_str(out, topic ? as_list ? "]}," : "]," : "");
		topic = all[i].topic;
		buf_put_str(out, as_list ? "{\"topic\":" : "");
		put_text(out, topic);
		buf_printf(out, as_list ? ",\"partitions\":[%u" : ":[%u", all[i].partition);
	}
	buf_put_str(out, topic ? as_list ? "]}" : "]" : "");
	free(all);
}

void coord_line(struct coordinator *c, struct be_member *m, struct buf *out)
{
	struct coord_group *g = m->g;
	struct group_member_view v;

	if (!group_member_get(g->core, m->slot, &v))
		return;
	buf_put_str(out, "{\"group\":");
	put_text(out, g->be.name);
	buf_put_str(out, ",\"member\":");
	put_text(out, v.id);
	buf_printf(out, ",\"generation\":%llu,\"strategy\":\"%s\",\"assignment\":[",
		   (unsigned long long)group_generation(g->core),
		   coord_strategy_name(group_strategy(g->core)));
	put_shares(out, g, m->slot, true);
	buf_put_str(out, "]}\n");
}

static void put_member(struct coordinator *c, struct buf *out, const struct coord_group *g,
		       const struct identity *login, const struct group_member_view *v,
		       const struct roster_member **hint, bool with_generation)
{
	struct coord_who who;

	buf_put_str(out, "{\"member_id\":");
	put_text(out, v->id);
	if (v->instance) {
		buf_put_str(out, ",\"group_instance_id\":");
		put_text(out, v->instance);
	}
	buf_put_str(out, ",\"client_id\":");
	put_text(out, v->client_id);
	buf_put_str(out, ",\"client_host\":");
	put_text(out, v->client_host);
	buf_printf(out, ",\"session_timeout\":%lld,\"rebalance_timeout\":%lld,",
		   (long long)v->session_timeout_ms, (long long)v->rebalance_timeout_ms);
	if (with_generation)
		buf_printf(out, "\"generation\":%llu,", (unsigned long long)v->generation);
	buf_put_str(out, "\"assignment\":{");
	put_shares(out, g, v->slot, false);
	buf_put_u8(out, '}');
	if (g->queue)
		c->hooks->put_leases(g->queue, login, v->owner,
				     with_generation ? UINT32_MAX : STATE_LEASES_MAX, out);
	coord_who_of_view(g, v, hint, &who);
	coord_put_who(g, &who, out);
	buf_put_u8(out, '}');
}

/* ---- Topics that the group has to do with ---- */

static void put_topic_offsets(const struct coord_group *g, const struct be_topic *t,
			      const char **before, struct buf *out)
{
	bool is_first = true;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		const struct group_offset *o = group_offset_find(g->core, t->id, i);

		if (!o || o->offset < 0)
			continue;
		if (is_first) {
			buf_put_str(out, *before);
			put_text(out, t->name);
			buf_put_str(out, ":{");
			*before = "},";
		} else {
			buf_put_u8(out, ',');
		}
		is_first = false;
		buf_printf(out, "\"%u\":{\"offset\":%lld,\"metadata\":", i, (long long)o->offset);
		json_put_string(out, o->metadata, o->metadata_len);
		buf_printf(out, ",\"timestamp\":%lld}", (long long)o->commit_ms);
	}
}

static void put_offsets(struct coordinator *c, const struct coord_group *g,
			const struct identity *login, struct buf *out)
{
	struct be_topic **topics;
	const char *before = "";
	struct buf buf;
	uint32_t cnt;

	buf_init(&buf);
	topics = coord_shown_topics(c, g, login, &buf, &cnt);
	for (uint32_t i = 0; i < cnt; i++)
		put_topic_offsets(g, topics[i], &before, out);
	buf_put_str(out, *before ? "}" : "");
	if (buf.err)
		out->err = buf.err;
	buf_fini(&buf);
}

static void put_state(struct coordinator *c, struct coord_group *g, const struct identity *login,
		      struct buf *out)
{
	const struct roster_member *hint = NULL;
	struct group_member_view v;

	buf_put_str(out, "{\"group_id\":");
	put_text(out, g->be.name);
	buf_printf(out, ",\"state\":\"%s\",\"protocol_type\":\"consumer\",\"protocol\":\"%s\"",
		   group_state_name(group_state(g->core)),
		   coord_strategy_name(group_strategy(g->core)));
	buf_put_str(out, ",\"leader\":");
	if (group_member_next(g->core, GROUP_NONE, &v))
		put_text(out, v.id);
	else
		buf_put_str(out, "null");
	if (group_exclusive(g->core)) {
		buf_put_str(out, ",\"exclusive\":");
		put_text(out, group_exclusive(g->core));
	}
	buf_printf(out, ",\"generation\":%llu,\"members\":[",
		   (unsigned long long)group_generation(g->core));
	for (v.slot = GROUP_NONE; group_member_next(g->core, v.slot, &v);) {
		buf_put_str(out, v.is_leader ? "" : ",");
		put_member(c, out, g, login, &v, &hint, false);
	}
	buf_put_str(out, "],\"offsets\":{");
	put_offsets(c, g, login, out);
	buf_put_str(out, "}");
	coord_put_pending(c, g, login, out);
	if (g->queue)
		c->hooks->put_state(g->queue, login, out);
	coord_put_classic_members(g, out);
	coord_watch_check(g);
	coord_put_problems(g, login, out);
	buf_put_str(out, "}\n");
}

/* Returns -EAGAIN while the log is being recovered. A log that cannot be opened gets no row. */
static int add_lag_row(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
		       struct be_partition *p, bool is_begun, bool is_retried, struct buf *rows)
{
	struct lag_row row = lag_empty_row();
	const struct group_offset *o;
	struct group_member_view v;
	int64_t start, lag = LAG_MISSING;
	struct be_why why;
	bool is_known = part_end_is(p, END_FRESH);
	int r = is_known ? coord_ends(rc, p, &start, &row.end, &why) : 0;

	if (!r && is_known)
		r = coord_lag(rc, g, p, is_begun, start, row.end, &lag);
	if (r)
		return r == -EAGAIN ? r : 0;
	row.topic = word_of(p->topic->name);
	row.partition = p->number;
	row.state = word_of(is_known ? "" : part_state_name(part_state(p)));
	/* Opening the log may have lowered the offset. */
	o = group_offset_find(g->core, p->topic->id, p->number);
	if (o && o->offset >= 0)
		row.committed = o->offset;
	if (g->queue) {
		c->hooks->get_lag(g->queue, p, &row);
	} else {
		row.lag = lag;
		if (group_member_get(g->core, group_holder(g->core, p->topic->id, p->number), &v))
			row.owner = word_of(v.id);
		/* A probe would take over the load that the request has to wait for. */
		if (is_known && !is_retried)
			row.age_ms = lag > 0 ? coord_age_ms(g, p, row.end - lag) : 0;
		if (row.age_ms < 0)
			row.age_ms = LAG_MISSING;
	}
	buf_put(rows, &row, sizeof(row));
	return 0;
}

static int get_lag(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
		   const struct identity *login, struct buf *rows)
{
	struct buf buf = { 0 };
	uint32_t cnt;
	struct be_topic **topics = coord_shown_topics(c, g, login, &buf, &cnt);
	int r = 0;

	for (uint32_t i = 0; i < cnt; i++) {
		bool is_begun = coord_is_begun(g, topics[i]);

		for (uint32_t k = 0; k < topics[i]->part_cnt; k++)
			if (add_lag_row(rc, c, g, topics[i]->parts[k], is_begun, r, rows))
				r = -EAGAIN;
	}
	r = r ?: buf_err(&buf) ?: buf_err(rows);
	buf_fini(&buf);
	return r;
}

static void put_config(struct coordinator *c, struct coord_group *g, struct buf *out)
{
	const struct metadata_group *mg = metadata_find_group_id(host_metadata(c->host), g->be.id);
	struct group_config config;

	if (!mg)
		return;
	group_config_merge(&mg->own, metadata_version(host_metadata(c->host)), &config);
	group_config_print(&config, g->be.name, out);
}

/* Settled first: nobody sees a group between two states. What cannot be written shows as it is. */
static void settle(struct coordinator *c, struct coord_group *g)
{
	if (coord_settle(c, g))
		coord_touch(c, g);
}

/*
 * A queue defers the write of its start offsets. Write them before they are shown, so that a
 * worker sees its own acknowledgments. After an error, the stored offsets remain correct.
 */
static void store_queue(struct coordinator *c, struct coord_group *g)
{
	if (g->queue && !g->be.deleted)
		(void)c->hooks->store(g->queue);
}

int coordinator_get_lag(struct read_ctx *rc, struct coordinator *c, struct be_group *g,
			const struct identity *who, struct buf *rows)
{
	store_queue(c, coord_group_of(g));
	return get_lag(rc, c, coord_group_of(g), who, rows);
}

/* Only a new leader can lack the records before a committed offset. */
static bool is_of_older_epoch(const struct coord_group *g, const struct be_partition *p)
{
	const struct group_offset *o = group_offset_find(g->core, p->topic->id, p->number);

	return o && o->leader_epoch < part_leader_epoch(p);
}

/* Committed offsets are not told before they are known to be no further than the logs' ends. */
int coord_know_ends(struct read_ctx *rc, struct coordinator *c, struct coord_group *g)
{
	struct be_topic **topics;
	struct buf buf;
	uint32_t cnt;
	int r = 0;

	buf_init(&buf);
	topics = coord_topics(c, g, &buf, &cnt);
	for (uint32_t i = 0; i < cnt; i++) {
		for (uint32_t k = 0; k < topics[i]->part_cnt; k++) {
			struct be_partition *p = topics[i]->parts[k];
			int64_t start, end;
			struct be_why why;

			/* What fails is left out, or told by whoever uses it. */
			if (part_end_is(p, END_FRESH) &&
			    (coord_ends(rc, p, &start, &end, &why) == -EAGAIN ||
			     (is_of_older_epoch(g, p) &&
			      coord_check_commit(rc, c, g, p) == -EAGAIN)))
				r = -EAGAIN;
		}
	}
	buf_fini(&buf);
	return r;
}

/* *ret has no groups unless the caller is a confined login. Call identity_fini() in any case. */
static int identify(const struct coordinator *c, const struct be_caller *caller,
		    struct identity *ret)
{
	*ret = (struct identity){ .uid = caller->uid, .gid = caller->gid };
	return host_confines_caller(c->host, caller)
		       ? session_groups(caller->pid, &ret->groups, &ret->group_cnt)
		       : 0;
}

static int put_file(struct read_ctx *rc, struct coordinator *c, enum be_text what,
		    struct be_group *bg, const struct identity *login, struct buf *out,
		    struct be_why *why)
{
	struct coord_group *g = coord_group_of(bg);
	struct buf rows = { 0 };
	int r = 0;

	if (bg->deleted)
		return -ESTALE;
	r = what == BE_TEXT_GROUP_CONFIG ? 0 : coord_refuse_away(c, g, why);
	if (r)
		return r;
	settle(c, g);
	if (what != BE_TEXT_GROUP_CONFIG)
		store_queue(c, g);
	switch (what) {
	case BE_TEXT_GROUP_CONFIG:
		put_config(c, g, out);
		break;
	case BE_TEXT_GROUP_STATE:
		r = coord_know_ends(rc, c, g);
		if (!r)
			put_state(c, g, login, out);
		break;
	case BE_TEXT_GROUP_LAG:
		r = get_lag(rc, c, g, login, &rows);
		if (!r)
			lag_put_text(&rows, g->queue, out);
		buf_fini(&rows);
		break;
	default:
		return -EINVAL;
	}
	return r ? r : buf_err(out);
}

int be_group_text(struct read_ctx *rc, struct host *host, enum be_text what, struct be_group *bg,
		  const struct be_caller *caller, struct buf *out, struct be_why *why)
{
	struct coordinator *c = host->groups;
	struct identity who;
	int r = identify(c, caller, &who) ?: put_file(rc, c, what, bg, &who, out, why);

	identity_fini(&who);
	return r;
}

int be_group_check_shown(struct host *host, const struct be_caller *caller, struct be_topic *t,
			 struct be_why *why)
{
	if (!host_confines_caller(host, caller))
		return 0;
	return host_check_caller(host, caller, ACL_OBJECT(ACL_TOPIC, t), ACL_DESCRIBE, MAY_SEARCH,
				 why);
}

int be_member_text(struct host *host, struct be_group *bg, const char *id,
		   const struct be_caller *caller, struct buf *out)
{
	struct coordinator *c = host->groups;
	struct coord_group *g = coord_group_of(bg);
	struct group_member_view v;
	struct be_member *self;
	struct identity who;
	int r;

	settle(c, g);
	if (strcmp(id, "self")) {
		if (!group_member_find(g->core, id, &v))
			return -ENOENT;
	} else {
		self = coord_own_member(g, caller->tgid, NULL);
		if (!self || self->slot == GROUP_NONE || !group_member_get(g->core, self->slot, &v))
			return -ENOENT;
	}
	r = identify(c, caller, &who);
	if (!r)
		put_member(c, out, g, &who, &v, &(const struct roster_member *){ NULL }, true);
	identity_fini(&who);
	buf_put_u8(out, '\n');
	return r ?: buf_err(out);
}

const char *be_member_id_next(struct be_group *bg, uint32_t *slot)
{
	struct group_member_view v;

	if (!group_member_next(coord_group_of(bg)->core, *slot, &v))
		return NULL;
	*slot = v.slot;
	return v.id;
}

static const struct group_offset *find_offset(struct be_group *bg, struct be_topic *t,
					      uint32_t partition)
{
	const struct group_offset *o =
		group_offset_find(coord_group_of(bg)->core, t->id, partition);

	return o && o->offset >= 0 ? o : NULL;
}

/* A Kafka client's metadata may have bytes that cannot be part of a line. */
static void put_metadata(const struct group_offset *o, struct buf *out)
{
	for (uint32_t i = 0; i < o->metadata_len; i++) {
		if (o->metadata[i] && o->metadata[i] != '\n')
			buf_put_u8(out, (uint8_t)o->metadata[i]);
		else
			buf_printf(out, "\\x%02x", o->metadata[i]);
	}
}

/* Without a quorum, another coordinator may have taken over unnoticed. */
static int check_tenure(struct read_ctx *rc, const struct tenure *t, struct be_why *why)
{
	const int r = parts_have_quorum(t->host->parts) || !t->topic
			      ? 0
			      : part_require_end(rc, t->topic->parts[t->first], END_COMPLETE, NULL);

	return r && why ? why_fail(why, r, "there is no quorum, so the offset may be outdated") : r;
}

int be_group_offset_text(struct read_ctx *rc, struct host *host, struct be_group *bg,
			 struct be_topic *t, uint32_t partition, struct buf *out,
			 struct be_why *why)
{
	const struct group_offset *o;
	struct be_why ends_why;
	int64_t start, end;
	int r = coord_refuse_away(host->groups, coord_group_of(bg), why);

	if (!r)
		r = coord_wait_held(rc, host->groups, coord_group_of(bg));
	if (!r)
		r = check_tenure(rc, coord_shard(host->groups, coord_group_of(bg)), why);
	if (r)
		return r;
	/* It may be lowered by that. One whose log cannot be opened is told as it was committed. */
	if (part_state(t->parts[partition]) != PART_OFFLINE &&
	    (coord_ends(rc, t->parts[partition], &start, &end, &ends_why) == -EAGAIN ||
	     coord_check_commit(rc, host->groups, coord_group_of(bg), t->parts[partition]) ==
		     -EAGAIN))
		return -EAGAIN;
	store_queue(host->groups, coord_group_of(bg));
	o = find_offset(bg, t, partition);
	if (!o)
		return 0;
	buf_printf(out, "%lld", (long long)o->offset);
	if (o->metadata_len) {
		buf_put_u8(out, ' ');
		put_metadata(o, out);
	}
	buf_put_u8(out, '\n');
	return buf_err(out);
}

bool be_group_has_offset(struct host *host, struct be_group *bg, struct be_topic *t,
			 uint32_t partition)
{
	store_queue(host->groups, coord_group_of(bg));
	return find_offset(bg, t, partition) != NULL;
}

static int by_topic_name(const void *a, const void *b)
{
	return strcmp((*(struct be_topic *const *)a)->name, (*(struct be_topic *const *)b)->name);
}

void be_group_offset_topics(struct host *host, struct be_group *bg, struct buf *ret)
{
	struct coord_group *g = coord_group_of(bg);
	const struct group_offset *o;

	store_queue(host->groups, g);
	for (uint32_t i = 0; (o = group_offset_at(g->core, i)); i++) {
		struct be_topic *t = host_topic_by_id(host, o->topic_id);

		if (t && o->offset >= 0 && o->partition < t->part_cnt)
			buf_put(ret, (const void *)&t, sizeof(struct be_topic *));
	}
	buf_sort(ret, sizeof(struct be_topic *), by_topic_name);
}
