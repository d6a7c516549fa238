/* Identifies the members of a group: their process or address, and their last activity. */
#include "daemon/coordinators/groups/status/coordinator_watch.h"

#include "lib/record/json_text.h"

#include <stdio.h>

int32_t coord_pid_of(int32_t tgid)
{
	int32_t pid = MAX(tgid, 0) % SESSION_FOREIGN;

	return (uint32_t)pid < SESSION_FOREIGN - SESSION_HIDDEN_CNT || session_pid_exists(pid) ? pid
											       : 0;
}

static const char *text_of(const struct roster_member *m, enum member_text which)
{
	return m->text[which].text ?: "";
}

static void set_kafka(const struct roster_member *m, struct coord_who *who)
{
	const char *host = text_of(m, MEMBER_HOST);

	who->kafka = m;
	who->name = text_of(m, MEMBER_CLIENT_ID);
	who->address = host + (*host == '/');
}

/* Both lists are in the order of joining, so the search starts after the previous result. */
static const struct roster_member *find_kafka(const struct roster *r, const char *name,
					      const struct roster_member *previous)
{
	const struct roster_member *m = previous;

	for (uint32_t i = 0; i <= r->cnt; i++) {
		m = roster_next(r, m);
		if (m && !strcmp(m->name, name))
			return m;
	}
	return NULL;
}

void coord_who_of_view(const struct coord_group *g, const struct group_member_view *v,
		       const struct roster_member **hint, struct coord_who *ret)
{
	const struct be_member *m = v->owner;

	*ret = (struct coord_who){ .id = v->id,
				   .name = v->client_id,
				   .address = "",
				   .slot = v->slot,
				   .file = m,
				   .node = v->mount.node,
				   .interval_ms = watch_interval_ms(g) };
	if (v->is_managed) {
		*hint = find_kafka(&g->kafka.roster, v->id, *hint);
		if (*hint)
			set_kafka(*hint, ret);
		return;
	}
	/* A gateway sets the maximum, because it enforces its clients' timeouts itself. */
	if (v->max_poll_interval_ms > 0 && v->max_poll_interval_ms < INT32_MAX)
		ret->interval_ms = v->max_poll_interval_ms;
	if (!m)
		return;
	ret->address = m->first.address ?: "";
	ret->pid = coord_pid_of(m->last_tgid);
	ret->node = m->caller.node ?: g->c->host->options->node;
	ret->read_ms =
		v->liveness == GROUP_WAITS || m->awaits_job ? g->c->host->now_ms : m->read_ms;
}

static bool has_classic_members(const struct coord_group *g)
{
	return g->kafka.roster.kind == ROSTER_CLASSIC && g->kafka.roster.cnt;
}

uint32_t coord_member_cnt(const struct coord_group *g)
{
	return has_classic_members(g) ? g->kafka.roster.cnt : group_member_cnt(g->core);
}

static struct coord_who who_of_classic(const struct coord_group *g, const struct roster_member *m)
{
	struct coord_who who = { .id = text_of(m, MEMBER_ID),
				 .slot = GROUP_NONE,
				 .interval_ms = watch_interval_ms(g) };

	set_kafka(m, &who);
	return who;
}

void coord_list_members(const struct coord_group *g, struct buf *out)
{
	struct group_member_view v = { .slot = GROUP_NONE };
	const struct roster_member *hint = NULL;
	struct coord_who who;

	if (has_classic_members(g)) {
		ROSTER_FOREACH(m, &g->kafka.roster) {
			who = who_of_classic(g, m);
			buf_put(out, &who, sizeof(who));
		}
		return;
	}
	while (group_member_next(g->core, v.slot, &v)) {
		coord_who_of_view(g, &v, &hint, &who);
		buf_put(out, &who, sizeof(who));
	}
}

/* ---- Assigned partitions ---- */

static void put_part(const struct coord_group *g, const uint8_t topic_id[16], uint32_t partition,
		     struct buf *out)
{
	const struct be_topic *t = host_topic_by_id(g->c->host, topic_id);

	if (t && partition < t->part_cnt)
		buf_put(out, &t->parts[partition], sizeof(struct be_partition *));
}

static void put_all_parts(const struct coord_group *g, struct buf *out)
{
	struct buf scratch = { 0 };
	uint32_t cnt;
	struct be_topic **topics = coord_topics(g->c, g, &scratch, &cnt);

	for (uint32_t i = 0; i < cnt; i++)
		buf_put(out, topics[i]->parts, topics[i]->part_cnt * sizeof(struct be_partition *));
	buf_fini(&scratch);
}

void coord_list_parts(const struct coord_group *g, const struct coord_who *who, struct buf *out)
{
	struct buf scratch = { 0 };
	struct group_share *shares;
	uint32_t cnt;

	if (who->kafka && who->slot == GROUP_NONE) {
		SHARES_FOREACH(s, &who->kafka->shares)
			if (!s->revoked)
				put_part(g, s->topic_id, s->partition, out);
		return;
	}
	if (group_exclusive(g->core)) {
		put_all_parts(g, out);
		return;
	}
	cnt = group_shares(g->core, who->slot, NULL, 0);
	if (!cnt || buf_reserve(&scratch, cnt * sizeof(*shares)))
		return;
	shares = (void *)scratch.data;
	cnt = group_shares(g->core, who->slot, shares, cnt);
	for (uint32_t i = 0; i < cnt; i++)
		put_part(g, shares[i].topic_id, shares[i].partition, out);
	buf_fini(&scratch);
}

/* ---- Texts ---- */

static void get_host(const struct coordinator *c, uint32_t node, char ret[GUEST_HOST_LEN])
{
	*ret = '\0';
	if (node)
		c->host->mount->host_name(c->host, node == c->host->options->node ? 0 : node, ret);
}

void coord_describe_process(const struct coordinator *c, int32_t pid, uint32_t node,
			    char ret[WHO_LEN])
{
	char host[GUEST_HOST_LEN];
	int len = pid ? snprintf(ret, WHO_LEN, "pid %d", pid)
		      : snprintf(ret, WHO_LEN, "an unknown process");

	get_host(c, node, host);
	if (*host)
		snprintf(ret + len, WHO_LEN - (size_t)len, " on %s", host);
	else if (node)
		snprintf(ret + len, WHO_LEN - (size_t)len, " on node %u", node);
}

void coord_describe(const struct coordinator *c, const struct coord_who *who, char ret[WHO_LEN])
{
	char place[WHO_LEN];

	if (*who->address || who->kafka)
		snprintf(place, sizeof(place), "%s client at %s", who->kafka ? "Kafka" : "HTTP",
			 *who->address ? who->address : "an unknown address");
	else
		coord_describe_process(c, who->pid, who->node, place);
	snprintf(ret, WHO_LEN, "member %.64s (%.32s%s%.88s)", who->id, who->name,
		 *who->name ? ", " : "", place);
}

static void put_text(const char *field, const char *text, struct buf *out)
{
	buf_printf(out, ",\"%s\":", field);
	json_put_string(out, text, strlen(text));
}

static void put_known(const char *field, int64_t number, struct buf *out)
{
	if (number > 0)
		buf_printf(out, ",\"%s\":%lld", field, (long long)number);
}

void coord_put_process(const struct coordinator *c, int32_t pid, uint32_t node, struct buf *out)
{
	char host[GUEST_HOST_LEN];

	get_host(c, node, host);
	put_known("pid", pid, out);
	if (*host)
		put_text("host", host, out);
	/* The node ID of a client-only mount is random. */
	if (metadata_find_broker(host_metadata(c->host), node))
		put_known("broker", node, out);
}

/* The offsets have their times, so this survives a failover and covers every way to commit. */
static int64_t last_commit_ms(const struct coord_group *g, const struct buf *parts)
{
	struct be_partition *const *v = (const void *)parts->data;
	int64_t last_ms = 0;

	for (size_t i = 0; i < parts->len / sizeof(struct be_partition *); i++) {
		const struct group_offset *o =
			group_offset_find(g->core, v[i]->topic->id, v[i]->number);

		if (o && o->offset >= 0)
			last_ms = MAX(last_ms, o->commit_ms);
	}
	return last_ms;
}

void coord_put_who(const struct coord_group *g, const struct coord_who *who, struct buf *out)
{
	const struct coordinator *c = g->c;
	struct buf parts = { 0 };

	coord_put_process(c, who->pid, who->node, out);
	if (*who->address)
		put_text("address", who->address, out);
	put_known("last_read", who->read_ms, out);
	if (who->kafka)
		put_known("last_heartbeat",
			  c->host->now_ms - (host_round_ms(c->host) - who->kafka->seen_ms), out);
	coord_list_parts(g, who, &parts);
	put_known("last_commit",
		  g->queue && who->file ? who->file->accepted_ms : last_commit_ms(g, &parts), out);
	buf_fini(&parts);
}

/* The partitions of a topic are adjacent. */
static void put_assignment(const struct buf *parts, struct buf *out)
{
	struct be_partition *const *v = (const void *)parts->data;

	buf_put_str(out, ",\"assignment\":{");
	for (size_t i = 0; i < parts->len / sizeof(struct be_partition *); i++) {
		if (i && v[i]->topic == v[i - 1]->topic)
			buf_printf(out, ",%u", v[i]->number);
		else
			buf_printf(out, "%s\"%s\":[%u", i ? "]," : "", v[i]->topic->name,
				   v[i]->number);
	}
	buf_put_str(out, parts->len ? "]}" : "}");
}

void coord_put_classic_members(const struct coord_group *g, struct buf *out)
{
	const char *before = ",\"kafka_members\":[";
	struct buf parts = { 0 };

	if (!has_classic_members(g))
		return;
	ROSTER_FOREACH(m, &g->kafka.roster) {
		struct coord_who who = who_of_classic(g, m);

		buf_printf(out, "%s{\"member_id\":", before);
		before = ",";
		json_put_string(out, who.id, strlen(who.id));
		put_text("client_id", who.name, out);
		put_text("client_host", text_of(m, MEMBER_HOST), out);
		buf_reset(&parts);
		coord_list_parts(g, &who, &parts);
		put_assignment(&parts, out);
		coord_put_who(g, &who, out);
		buf_put_u8(out, '}');
	}
	buf_put_u8(out, ']');
	buf_fini(&parts);
}
