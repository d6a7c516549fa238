/* JoinGroup, SyncGroup, Heartbeat and LeaveGroup. The state machine is in group.h. */
#include "gateway/kafka/claim.h"

#include <errno.h>
#include <stdio.h>
#include <sys/random.h>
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
static struct held_group *hold(struct call *q, struct word name, int64_t *ret_now_ms,
			       int *ret_error)
{
	char text[TOPIC_TEXT_LEN];
	struct held_group *h = NULL;

	*ret_error = ERROR_INVALID_GROUP_ID;
	if (q->in.err || !group_name_of(name, text))
		return NULL;
	*ret_error = login_authorize_group(q, text, W_OK);
	if (*ret_error)
		return NULL;
	h = groups_hold(client_of(q)->kafka->groups, text, ret_now_ms);
	*ret_error = h ? ERROR_NONE : ERROR_COORDINATOR_NOT_AVAILABLE;
	return h;
}

/* ---- JoinGroup ---- */

#define ID_LEN 300

/* Generates a unique member ID. */
static void make_id(struct call *q, char ret[ID_LEN])
{
	uint64_t random_bits[2] = { 0 };

	if (getrandom(random_bits, sizeof(random_bits), 0) != sizeof(random_bits))
		q->in.err = -EIO;
	snprintf(ret, ID_LEN, "%.*s-%016llx%016llx", (int)MIN(q->client_id.len, 200U),
		 q->client_id.text ? q->client_id.text : "", (unsigned long long)random_bits[0],
		 (unsigned long long)random_bits[1]);
}

static void out_members(struct call *q, const struct group *g, const struct member *m)
{
	bool leads = m && g->leader == m && g->state == GROUP_SYNCING;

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
	/* A member that rejoins without a rebalance must not compute an assignment, even if it is
	 * the leader. */
	bool is_led = m && g->leader && (g->leader != m || g->state == GROUP_SYNCING);

	if (q->version >= 2)
		out_i32(q, 0);
	out_error(q, error);
	out_i32(q, m ? g->generation : -1);
	if (q->version >= 7)
		out_str(q, m ? g->type : NULL);
	out_str(q, m && g->protocol ? g->protocol : "");
	out_str(q, is_led ? g->leader->id : "");
	out_str(q, id);
	out_members(q, g, m);
	out_tags(q);
}

static void join(struct call *q, struct word name, struct group_join *j, const char *id)
{
	struct member *m = NULL;
	int64_t now_ms;
	int error;
	struct held_group *h = hold(q, name, &now_ms, &error);

	if (h)
		error = claim_take(client_of(q)->kafka, h);
	if (h && !error)
		error = group_join(&h->group, now_ms, j, &m);
	if (h && !error) {
		m = groups_wait(client_of(q)->kafka->groups, h, id);
		if (!m || m->waits != MEMBER_FREE) {
			error = m ? ERROR_COORDINATOR_NOT_AVAILABLE : ERROR_UNKNOWN_MEMBER_ID;
			m = NULL;
		}
	}
	out_joined(q, error, h ? &h->group : NULL, m, id);
	if (h)
		groups_unhold(client_of(q)->kafka->groups, h);
}

void call_join_group(struct call *q)
{
	struct group_join j = { .client_id = q->client_id,
				.host = { client_of(q)->peer, strlen(client_of(q)->peer) } };
	struct word name = in_text(q);
	struct buf protocols;
	char id[ID_LEN];

	buf_init(&protocols);
	j.protocols = &protocols;
	j.session_ms = j.rebalance_ms = in_i32(q);
	if (q->version >= 1)
		j.rebalance_ms = in_i32(q);
	j.who.member = in_text(q);
	if (q->version >= 5)
		j.who.instance = in_text(q);
	j.type = in_text(q);
	in_list(q, &protocols);
	j.is_new = !j.who.member.len;
	if (j.is_new)
		make_id(q, id);
	else
		snprintf(id, sizeof(id), "%.*s", (int)MIN(j.who.member.len, sizeof(id) - 1),
			 j.who.member.text);
	j.who.member = (struct word){ id, strlen(id) };
	if (q->in.err || buf_err(&protocols)) {
		q->in.err = -EBADMSG;
	} else if (j.session_ms <= 0 || j.rebalance_ms < 0) {
		out_joined(q, ERROR_INVALID_SESSION_TIMEOUT, NULL, NULL, id);
	} else if (j.is_new && q->version >= 4 && !j.who.instance.text) {
		/* The client retries with this ID. Otherwise a lost response would create a
		 * duplicate member. */
		out_joined(q, ERROR_MEMBER_ID_REQUIRED, NULL, NULL, id);
	} else {
		join(q, name, &j, id);
	}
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

/* Appends "TOPIC PARTITION -" for one partition of each topic in a consumer's assignment. */
static void list_assigned(const struct buf *assignment, struct buf *lines)
{
	struct call a = { 0 };
	char topic[TOPIC_TEXT_LEN];

	cur_init(&a.in, assignment->data, assignment->len);
	in_i16(&a); /* version */
	for (int32_t cnt = in_cnt(&a); cnt > 0 && !a.in.err; cnt--) {
		struct word name = in_text(&a);
		int32_t partition = -1;

		for (int32_t i = in_cnt(&a); i > 0 && !a.in.err; i--)
			partition = in_i32(&a);
		if (!a.in.err && partition >= 0 && topic_name_of(name, topic))
			buf_printf(lines, "%s %d -\n", topic, partition);
	}
}

/* Clients compute the assignment, so the broker would not know the group's topics, and report no
 * lag, until the first commit. A failure here affects only that report. */
static void report_assigned(struct call *q, struct word name, const struct buf *lines)
{
	struct refusal ignored = { 0 };
	char group[TOPIC_TEXT_LEN];

	if (lines->len && !buf_err(lines) && group_name_of(name, group))
		(void)!mount_write(&client_of(q)->kafka->mount, lines, &ignored, "groups/%s/commit",
				   group);
}

void call_sync_group(struct call *q)
{
	struct word name = in_text(q);
	struct group_who who = in_who(q, 3);
	struct held_group *h = NULL;
	struct member *m = NULL;
	struct buf assignments, assigned;
	char id[ID_LEN];
	int64_t now_ms;
	int error;

	if (q->version >= 5) {
		in_text(q); /* protocol type and name: implied by the generation */
		in_text(q);
	}
	buf_init(&assignments);
	buf_init(&assigned);
	in_list(q, &assignments);
	h = hold(q, name, &now_ms, &error);
	if (h)
		error = group_sync(&h->group, now_ms, &who, &assignments, &m);
	if (h && !error) {
		snprintf(id, sizeof(id), "%s", m->id);
		m = groups_wait(client_of(q)->kafka->groups, h, id);
		if (!m)
			error = ERROR_UNKNOWN_MEMBER_ID;
		else if (h->group.state != GROUP_STABLE || h->group.generation != who.generation)
			error = ERROR_REBALANCE_IN_PROGRESS;
	}
	out_synced(q, error, h ? &h->group : NULL, error ? NULL : m);
	if (h && !error && !strcmp(h->group.type, "consumer"))
		list_assigned(&m->assignment, &assigned);
	if (h)
		groups_unhold(client_of(q)->kafka->groups, h);
	report_assigned(q, name, &assigned);
	buf_fini(&assigned);
	buf_fini(&assignments);
}

void call_heartbeat(struct call *q)
{
	struct word name = in_text(q);
	struct group_who who = in_who(q, 3);
	int64_t now_ms;
	int error;
	struct held_group *h = hold(q, name, &now_ms, &error);

	if (h) {
		error = group_heartbeat(&h->group, now_ms, &who);
		groups_unhold(client_of(q)->kafka->groups, h);
	}
	if (q->version >= 1)
		out_i32(q, 0);
	out_error(q, error);
	out_tags(q);
}

static int leave(struct call *q, struct word name, const struct group_who *who)
{
	int64_t now_ms;
	int error;
	struct held_group *h = hold(q, name, &now_ms, &error);

	if (!h)
		return error;
	error = group_leave(&h->group, now_ms, who);
	groups_unhold(client_of(q)->kafka->groups, h);
	return error;
}

void call_leave_group(struct call *q)
{
	struct word name = in_text(q);
	struct group_who who = { 0 };
	int32_t cnt;

	if (q->version >= 1)
		out_i32(q, 0);
	if (q->version < 3) {
		who.member = in_text(q);
		out_error(q, leave(q, name, &who));
		return;
	}
	out_error(q, ERROR_NONE);
	cnt = in_cnt(q);
	out_cnt(q, cnt);
	while (cnt-- > 0 && !q->in.err) {
		who.member = in_text(q);
		who.instance = in_text(q);
		in_tags(q);
		out_text(q, who.member);
		out_text(q, who.instance);
		out_error(q, leave(q, name, &who));
		out_tags(q);
	}
	out_tags(q);
}
