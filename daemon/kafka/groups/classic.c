/* JoinGroup, SyncGroup, Heartbeat and LeaveGroup. */
#include "daemon/kafka/groups/group_job.h"

#include <errno.h>

/* Returns the number of pairs. */
static int32_t in_pairs(struct call *q, struct buf *out)
{
	int32_t cnt = in_cnt(q);

	for (int32_t i = 0; i < cnt && !q->in.err; i++) {
		struct word name = in_text(q), value = in_bytes(q);

		in_tags(q);
		pair_put(out, name, value);
		if (name.len > INT16_MAX)
			q->in.err = -EBADMSG;
	}
	q->in.err = q->in.err ?: buf_err(out);
	return cnt;
}

static int open_group(struct group_job *j, struct word id, bool creates)
{
	int error = id.len ? group_job_open(j, id, creates ? GROUP_TO_CREATE : GROUP_TO_USE)
			   : ERROR_INVALID_GROUP_ID;

	return error == ERROR_GROUP_ID_NOT_FOUND ? ERROR_UNKNOWN_MEMBER_ID : error;
}

static void in_member(struct call *q, int instance_since, struct roster_request *ret)
{
	ret->text[MEMBER_ID] = in_text(q);
	if (q->version >= instance_since)
		ret->text[MEMBER_INSTANCE] = in_text(q);
	if (ret->text[MEMBER_INSTANCE].len > INT16_MAX)
		q->in.err = -EBADMSG;
}

static void out_head(struct call *q, int throttle_since, int error)
{
	if (q->version >= throttle_since)
		out_i32(q, 0);
	out_error(q, error);
}

/* ---- JoinGroup ---- */

static void out_members(struct call *q, const struct roster *r)
{
	out_cnt(q, (int32_t)r->cnt);
	ROSTER_FOREACH(m, r) {
		struct word metadata = roster_metadata(r, m, NULL);

		out_text(q, m->text[MEMBER_ID]);
		if (q->version >= 5)
			out_text(q, m->text[MEMBER_INSTANCE]);
		out_bytes(q, metadata.text, metadata.len);
		out_tags(q);
	}
}

/* m is NULL after an error. */
static void out_joined(struct call *q, const struct roster *r, const struct roster_member *m,
		       struct word id)
{
	/* A leader that rejoins without a rebalance must not compute an assignment. Before version
	 * 9, the only way to tell it so is to name no leader. */
	bool is_leader = m && r->leader == m;
	bool skips = is_leader && r->state != GROUP_COMPLETING;
	bool is_led = m && r->leader && (!skips || q->version >= 9);
	struct word protocol = word_of(q->version >= 7 ? NULL : "");

	if (m)
		roster_metadata(r, m, &protocol);
	out_i32(q, m ? m->epoch : -1);
	if (q->version >= 7)
		out_text(q, m ? r->type : word_of(NULL));
	out_text(q, protocol);
	out_text(q, is_led ? r->leader->text[MEMBER_ID] : word_of(""));
	if (q->version >= 9)
		out_i8(q, skips ? 1 : 0);
	out_text(q, id);
	if (is_leader && is_led)
		out_members(q, r);
	else
		out_cnt(q, 0);
	out_tags(q);
}

static int join(struct group_job *j, struct word id, struct roster_request *w,
		struct roster_member **ret)
{
	int error = open_group(j, id, w->is_new);

	if (!error && !j->has_begun)
		error = group_job_take_turn(j);
	if (!error && !j->has_begun) {
		j->has_begun = true;
		group_job_limit_growth(j);
		error = group_job_settle(j, roster_join(j->roster, w));
		if (!error)
			group_job_label(j, j->roster->kind == ROSTER_CONSUMER, w->type);
	}
	if (!error)
		error = roster_find(j->roster, w, ret);
	return !error && (*ret)->waits == MEMBER_JOINS ? group_job_wait_for_roster(j) : error;
}

static void serve_join(struct group_job *j)
{
	struct roster_request w = group_job_request(j);
	struct call *q = &j->q;
	struct word id = in_text(q);
	struct roster_member *m = NULL;
	struct buf protocols = { 0 };
	char new_id[MEMBER_ID_LEN];
	int error = ERROR_INCONSISTENT_GROUP_PROTOCOL;
	int32_t cnt;

	w.session_ms = in_i32(q);
	w.rebalance_ms = q->version >= 1 ? in_i32(q) : -1;
	if (w.rebalance_ms < 0)
		w.rebalance_ms = w.session_ms;
	in_member(q, 5, &w);
	w.type = in_text(q);
	cnt = in_pairs(q, &protocols);
	w.text[MEMBER_PROTOCOLS] = word_of_buf(&protocols);
	w.is_new = !w.text[MEMBER_ID].len;
	w.confirms_id = q->version >= 4;
	if (w.is_new)
		w.text[MEMBER_ID] = group_job_member_id(j, new_id);
	if (cnt <= ROSTER_PROTOCOLS_MAX && w.type.len <= INT16_MAX)
		error = join(j, id, &w, &m);
	if (error && w.is_new && error != ERROR_MEMBER_ID_REQUIRED)
		w.text[MEMBER_ID].len = 0;
	out_head(q, 2, error);
	out_joined(q, j->roster, error ? NULL : m, w.text[MEMBER_ID]);
	buf_fini(&protocols);
}

void groups_join(struct request *r)
{
	group_job_one(r, serve_join);
}

/* ---- SyncGroup ---- */

static bool differs(struct word sent, struct word actual)
{
	return sent.text && word_compare(sent, actual);
}

static int sync_member(struct group_job *j, const struct roster_request *w, struct word assignments,
		       struct word *protocol, struct buf *out)
{
	struct roster_member *m = NULL;
	struct word sent = *protocol;
	int error = roster_find(j->roster, w, &m);

	if (error)
		return error;
	roster_metadata(j->roster, m, protocol);
	if (m->epoch == w->epoch && (differs(w->type, j->roster->type) || differs(sent, *protocol)))
		return ERROR_INCONSISTENT_GROUP_PROTOCOL;
	group_job_limit_growth(j);
	error = group_job_settle(j, roster_sync(j->roster, w, assignments));
	if (error)
		return error;
	if (j->roster->state == GROUP_COMPLETING ||
	    (!roster_find(j->roster, w, &m) &&
	     coordinator_delays_handover(j->r->host->groups, j->group, m, -1)))
		return group_job_wait_for_roster(j);
	/* A failover must not undo an abort that has removed pending offsets. */
	j->has_offsets = true;
	return roster_get_synced(j->roster, w, out);
}

static void serve_sync(struct group_job *j)
{
	struct roster_request w = group_job_request(j);
	struct buf assignments = { 0 }, own = { 0 };
	struct call *q = &j->q;
	struct word id = in_text(q), protocol = { 0 };
	int error;

	w.epoch = in_i32(q);
	in_member(q, 3, &w);
	if (q->version >= 5) {
		w.type = in_text(q);
		protocol = in_text(q);
	}
	if (in_pairs(q, &assignments) > 2 * (int32_t)GROUP_MEMBER_MAX)
		q->in.err = -EMSGSIZE;
	error = open_group(j, id, false);
	if (!error)
		error = sync_member(j, &w, word_of_buf(&assignments), &protocol, &own);
	error = error ?: group_error(own.err);
	out_head(q, 1, error);
	if (q->version >= 5) {
		out_text(q, error ? word_of(NULL) : j->roster->type);
		out_text(q, error ? word_of(NULL) : protocol);
	}
	out_bytes(q, own.data, error ? 0 : own.len);
	out_tags(q);
	buf_fini(&assignments);
	buf_fini(&own);
}

void groups_sync(struct request *r)
{
	group_job_one(r, serve_sync);
}

/* ---- Heartbeat and LeaveGroup ---- */

static void serve_heartbeat(struct group_job *j)
{
	struct roster_request w = group_job_request(j);
	struct call *q = &j->q;
	struct word id = in_text(q);

	w.epoch = in_i32(q);
	in_member(q, 3, &w);
	out_head(q, 1,
		 open_group(j, id, false) ?: group_job_settle(j, roster_heartbeat(j->roster, &w)));
	out_tags(q);
}

void groups_heartbeat(struct request *r)
{
	group_job_one(r, serve_heartbeat);
}

/* Decodes the members and writes their results. It removes them unless r is NULL. */
static void leave_each(struct call *q, struct roster *r, struct roster_request *w)
{
	int32_t cnt = in_cnt(q);

	if (cnt > 2 * (int32_t)GROUP_MEMBER_MAX)
		q->in.err = -EMSGSIZE;
	buf_reset(q->out);
	out_head(q, 1, ERROR_NONE);
	out_cnt(q, MAX(cnt, 0));
	for (; cnt > 0 && !q->in.err; cnt--) {
		in_member(q, 3, w);
		if (q->version >= 5)
			in_text(q); /* the reason */
		in_tags(q);
		out_text(q, w->text[MEMBER_ID]);
		out_text(q, w->text[MEMBER_INSTANCE]);
		out_error(q, r ? roster_leave(r, w) : ERROR_UNKNOWN_MEMBER_ID);
		out_tags(q);
	}
}

static void serve_leave(struct group_job *j)
{
	struct roster_request w = group_job_request(j);
	struct call *q = &j->q;
	struct word id = in_text(q);
	struct call again = *q;
	int error;

	if (q->version < 3) {
		in_member(q, 3, &w);
		error = open_group(j, id, false);
		out_head(q, 1, error ?: group_job_settle(j, roster_leave(j->roster, &w)));
		return;
	}
	leave_each(q, NULL, &w);
	error = open_group(j, id, false);
	if (!error) {
		leave_each(&again, j->roster, &w);
		error = group_job_settle(j, ERROR_NONE);
	}
	if (error && error != ERROR_UNKNOWN_MEMBER_ID) {
		buf_reset(q->out);
		out_head(q, 1, error);
		out_cnt(q, 0);
	}
	out_tags(q);
}

void groups_leave(struct request *r)
{
	group_job_one(r, serve_leave);
}
