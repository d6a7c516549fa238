/* JoinGroup, SyncGroup, Heartbeat and LeaveGroup. The state machine is in group.h. */
#include "gateway/kafka/groups/claim.h"
#include "gateway/kafka/groups/consumer_protocol.h"
#include "gateway/kafka/groups/stored.h"
#include "gateway/kafka/groups/subscriber.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* Parses a name-value list into the encoding of group.h. */
static void in_list(struct call *q, struct buf *out)
{
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct word name = in_text(q), value = in_bytes(q);

		in_tags(q);
		if (!q->in.err)
			record_header_put(out, name.text, (uint32_t)name.len, value.text,
					  (uint32_t)value.len);
	}
}

/* Checks permissions and locks the request's group. Returns NULL with the error in *ret_error. */
static struct held_group *hold(struct call *q, const struct group_ref *g, int64_t *ret_now_ms,
			       int *ret_error)
{
	struct held_group *h = NULL;

	*ret_error = ERROR_INVALID_GROUP_ID;
	if (q->in.err || !g->id.len || !*g->name)
		return NULL;
	*ret_error = login_authorize_group(q, g->name, W_OK);
	if (*ret_error)
		return NULL;
	h = groups_hold(client_of(q)->kafka->groups, g->name, ret_now_ms);
	*ret_error = h ? ERROR_NONE : ERROR_COORDINATOR_NOT_AVAILABLE;
	return h;
}

/* ---- JoinGroup ---- */

static void out_members(struct call *q, const struct group *g, bool leads)
{
	out_cnt(q, leads ? (int32_t)g->cnt : 0);
	for (unsigned i = 0; leads && i < g->cnt; i++) {
		struct word metadata = member_metadata(g, g->v[i]);

		out_str(q, g->v[i]->id);
		if (q->version >= 5)
			out_str(q, g->v[i]->instance);
		out_bytes(q, metadata.text, metadata.len);
		out_tags(q);
	}
}

/* m is NULL on error. */
static void out_joined(struct call *q, int error, const struct group *g, const struct member *m,
		       const char *id)
{
	/* A leader that rejoins without a rebalance must not compute an assignment. Before version
	 * 9, the only way to tell it so is to name no leader. */
	bool is_leader = m && g->leader == m;
	bool skips = is_leader && g->state != GROUP_SYNCING;
	bool is_led = m && g->leader && (!skips || q->version >= 9);

	if (q->version >= 2)
		out_i32(q, 0);
	out_error(q, error);
	out_i32(q, m ? g->generation : -1);
	if (q->version >= 7)
		out_str(q, m ? g->type : NULL);
	out_str(q, m && g->protocol ? g->protocol : q->version >= 7 ? NULL : "");
	out_str(q, is_led ? g->leader->id : "");
	if (q->version >= 9)
		out_i8(q, skips ? 1 : 0);
	out_str(q, id);
	out_members(q, g, is_leader && is_led);
	out_tags(q);
}

/* The checks that come before a new member receives its ID. */
static int check_join(struct call *q, struct held_group *h, struct group_join *j)
{
	struct groups *all = client_of(q)->kafka->groups;

	if (j->session_ms <= 0)
		return ERROR_INVALID_SESSION_TIMEOUT;
	if (!j->type.len || j->type.len > INT16_MAX || !j->protocols->len ||
	    (j->is_new && h->group.cnt && !word_is(j->type, h->group.type)))
		return ERROR_INCONSISTENT_GROUP_PROTOCOL;
	/* The client retries with this ID. Otherwise a lost response would create a duplicate
	 * member. */
	if (j->is_new && q->version >= 4 && !j->who.instance.text) {
		groups_expect(all, h, j->who.member);
		return ERROR_MEMBER_ID_REQUIRED;
	}
	j->is_expected = !j->is_new && groups_take_expected(all, h, j->who.member);
	return j->is_new || j->is_expected || h->group.cnt ? ERROR_NONE : ERROR_UNKNOWN_MEMBER_ID;
}

static void join(struct call *q, const struct group_ref *g, struct group_join *j, const char *id)
{
	struct groups *all = client_of(q)->kafka->groups;
	struct member *m = NULL;
	bool is_leader;
	int64_t now_ms;
	int error;
	struct held_group *h = hold(q, g, &now_ms, &error);

	if (h)
		error = check_join(q, h, j);
	if (h && !error)
		error = claim_take(client_of(q)->kafka, h);
	if (h && !error)
		error = group_join(&h->group, now_ms, j, &m);
	if (h && !error) {
		m = groups_wait(all, h, id);
		if (!m || m->waits != MEMBER_FREE) {
			error = m ? ERROR_COORDINATOR_NOT_AVAILABLE : ERROR_UNKNOWN_MEMBER_ID;
			m = NULL;
		}
	}
	/* The client retries with the ID that it has sent. */
	if (h && j->is_expected && error == ERROR_COORDINATOR_NOT_AVAILABLE)
		groups_expect(all, h, j->who.member);
	out_joined(q, error, h ? &h->group : NULL, m,
		   m || !j->is_new || error == ERROR_MEMBER_ID_REQUIRED ? id : "");
	is_leader = m && m == h->group.leader;
	if (h)
		groups_unhold(all, h);
	if (is_leader)
		stored_label(q, g, false, j->type);
}

void call_join_group(struct call *q)
{
	struct group_join j = { .client_id = q->client_id, .host = word_of(client_of(q)->peer) };
	struct buf protocols;
	struct group_ref g;
	char id[MEMBER_ID_LEN];

	in_group(q, &g);
	buf_init(&protocols);
	j.protocols = &protocols;
	j.session_ms = j.rebalance_ms = in_i32(q);
	if (q->version >= 1)
		j.rebalance_ms = in_i32(q);
	if (j.rebalance_ms < 0)
		j.rebalance_ms = j.session_ms;
	j.who.member = in_text(q);
	if (q->version >= 5)
		j.who.instance = in_text(q);
	j.type = in_text(q);
	in_list(q, &protocols);
	j.is_new = !j.who.member.len;
	if (j.is_new)
		member_id_make(q, id);
	else
		snprintf(id, sizeof(id), "%.*s", (int)MIN(j.who.member.len, sizeof(id) - 1),
			 j.who.member.text);
	j.who.member = (struct word){ id, strlen(id) };
	if (q->in.err || buf_err(&protocols))
		q->in.err = -EBADMSG;
	else
		join(q, &g, &j, id);
	buf_fini(&protocols);
}

/* ---- SyncGroup, Heartbeat, LeaveGroup ---- */

static struct group_who in_who(struct call *q, int since)
{
	struct group_who who = { .generation = in_i32(q) };

	who.member = in_text(q);
	if (q->version >= since)
		who.instance = in_text(q);
	return who;
}

static void out_synced(struct call *q, int error, const struct group *g, const struct member *m)
{
	if (q->version >= 1)
		out_i32(q, 0);
	out_error(q, error);
	if (q->version >= 5) {
		out_str(q, m ? g->type : NULL);
		out_str(q, m ? g->protocol : NULL);
	}
	out_bytes(q, m ? m->assignment.data : NULL, m ? m->assignment.len : 0);
	out_tags(q);
}

/* The work for a consumer's assignment that the gateway does after it has released the lock. */
struct assigned {
	struct buf lines; /* for `commit` */
	struct buf pins;  /* the topics; those of retained partitions keep their IDs */
};

static void read_assigned(const struct group *g, const struct member *m, struct assigned *ret)
{
	struct buf owned = { 0 };

	consumer_read_assignment(
		(struct word){ (const char *)m->assignment.data, m->assignment.len }, &ret->pins,
		&ret->lines);
	topic_refs_sort(&ret->pins, TOPIC_BY_NAME);
	/* With cooperative rebalancing, a member keeps its positions in these topics. */
	consumer_read_subscription(member_metadata(g, m), NULL, &owned);
	for (size_t i = 0; i < topic_refs_cnt(&owned); i++) {
		struct word name = word_of(topic_refs_at(&owned, i)->name);
		struct topic_ref *old = topic_refs_find(&m->pins, name);
		struct topic_ref *pin = topic_refs_find(&ret->pins, name);

		if (old && pin)
			*pin = *old;
	}
	buf_fini(&owned);
}

/* Gives the member its pins (commit.c). Returns false if the broker cannot be asked. */
static bool pin_topics(struct call *q, const char *group, const char *id, struct buf *pins)
{
	struct groups *all = client_of(q)->kafka->groups;
	struct buf current = { 0 };
	struct held_group *h;
	struct member *m;
	int64_t now_ms;
	bool good;

	buf_put(&current, pins->data, pins->len);
	good = topic_refs_resolve(client_of(q), &current, TOPIC_BY_NAME) && !buf_err(pins);
	for (size_t i = 0; good && i < topic_refs_cnt(pins); i++)
		if (topic_id_is_zero(topic_refs_at(pins, i)->id))
			*topic_refs_at(pins, i) = *topic_refs_at(&current, i);
	buf_fini(&current);
	h = groups_hold(all, group, &now_ms);
	m = h ? group_find(&h->group, id) : NULL;
	if (m) {
		buf_fini(&m->pins);
		m->pins = *pins;
		*pins = (struct buf){ 0 };
	}
	if (h)
		groups_unhold(all, h);
	return good && h;
}

/* Clients compute the assignment, so the broker would not know the group's topics, and report no
 * lag, until the first commit. A failure here affects only that report. */
static void report_assigned(struct call *q, const char *group, const struct buf *lines)
{
	struct refusal ignored = { 0 };

	if (lines->len && !buf_err(lines))
		(void)!mount_write(&client_of(q)->kafka->mount, lines, &ignored, "groups/%s/commit",
				   group);
}

static bool differs(struct word sent, const char *actual)
{
	return sent.text && actual && !word_is(sent, actual);
}

/* Waits for the leader's assignment. On success, *ret is the member. */
static int sync_group(struct call *q, struct held_group *h, int64_t now_ms,
		      const struct group_who *who, const struct buf *assignments,
		      char id[MEMBER_ID_LEN], struct member **ret)
{
	int error = group_sync(&h->group, now_ms, who, assignments, ret);

	if (error)
		return error;
	snprintf(id, MEMBER_ID_LEN, "%s", (*ret)->id);
	*ret = groups_wait(client_of(q)->kafka->groups, h, id);
	if (!*ret)
		return ERROR_UNKNOWN_MEMBER_ID;
	return h->group.state == GROUP_STABLE && h->group.generation == who->generation
		       ? ERROR_NONE
		       : ERROR_REBALANCE_IN_PROGRESS;
}

void call_sync_group(struct call *q)
{
	struct word type = { 0 }, protocol = { 0 };
	size_t response_pos = q->out->len;
	struct buf assignments = { 0 };
	struct assigned assigned = { 0 };
	struct member *m = NULL;
	struct held_group *h;
	struct group_who who;
	struct group_ref g;
	bool is_consumer;
	char id[MEMBER_ID_LEN];
	int64_t now_ms;
	int error;

	in_group(q, &g);
	who = in_who(q, 3);
	if (q->version >= 5) {
		type = in_text(q);
		protocol = in_text(q);
	}
	in_list(q, &assignments);
	h = hold(q, &g, &now_ms, &error);
	if (h)
		error = group_check(&h->group, now_ms, &who, &m);
	if (h && !error && (differs(type, h->group.type) || differs(protocol, h->group.protocol)))
		error = ERROR_INCONSISTENT_GROUP_PROTOCOL;
	if (h && !error)
		error = sync_group(q, h, now_ms, &who, &assignments, id, &m);
	out_synced(q, error, h ? &h->group : NULL, error ? NULL : m);
	is_consumer = h && !error && !strcmp(h->group.type, CONSUMER_PROTOCOL);
	if (is_consumer)
		read_assigned(&h->group, m, &assigned);
	if (h)
		groups_unhold(client_of(q)->kafka->groups, h);
	if (is_consumer && !pin_topics(q, g.name, id, &assigned.pins)) {
		q->out->len = response_pos;
		out_synced(q, ERROR_COORDINATOR_NOT_AVAILABLE, NULL, NULL);
	}
	report_assigned(q, g.name, &assigned.lines);
	buf_fini(&assigned.lines);
	buf_fini(&assigned.pins);
	buf_fini(&assignments);
}

void call_heartbeat(struct call *q)
{
	struct held_group *h;
	struct group_who who;
	struct group_ref g;
	int64_t now_ms;
	int error;

	in_group(q, &g);
	who = in_who(q, 3);
	h = hold(q, &g, &now_ms, &error);
	if (h) {
		error = group_heartbeat(&h->group, now_ms, &who);
		groups_unhold(client_of(q)->kafka->groups, h);
	}
	if (q->version >= 1)
		out_i32(q, 0);
	out_error(q, error);
	out_tags(q);
}

static int leave(struct call *q, const struct group_ref *g, const struct group_who *who)
{
	struct groups *all = client_of(q)->kafka->groups;
	int64_t now_ms;
	int error;
	struct held_group *h = hold(q, g, &now_ms, &error);

	if (!h)
		return error;
	error = groups_take_expected(all, h, who->member) ? ERROR_NONE
							  : group_leave(&h->group, now_ms, who);
	groups_unhold(all, h);
	/* The admin client also removes members with group.protocol=consumer in this way. */
	if (error == ERROR_UNKNOWN_MEMBER_ID)
		error = subscriber_remove(q, g->name, who->member, who->instance);
	return error;
}

void call_leave_group(struct call *q)
{
	struct group_who who = { 0 };
	struct group_ref g;
	int32_t cnt;
	int error;

	in_group(q, &g);
	if (q->version >= 1)
		out_i32(q, 0);
	if (q->version < 3) {
		who.member = in_text(q);
		out_error(q, leave(q, &g, &who));
		return;
	}
	error = g.id.len && *g.name ? login_authorize_group(q, g.name, W_OK)
				    : ERROR_INVALID_GROUP_ID;
	out_error(q, error);
	cnt = error ? 0 : in_cnt(q);
	out_cnt(q, MAX(cnt, 0));
	while (cnt-- > 0 && !q->in.err) {
		who.member = in_text(q);
		who.instance = in_text(q);
		if (q->version >= 5)
			in_text(q); /* the reason */
		in_tags(q);
		out_text(q, who.member);
		out_text(q, who.instance);
		out_error(q, leave(q, &g, &who));
		out_tags(q);
	}
	out_tags(q);
}
