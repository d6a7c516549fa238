/*
 * ConsumerGroupHeartbeat (KIP-848) and ShareGroupHeartbeat (KIP-932). A member uses this one
 * request to join, to report its partitions, to receive its assignment and to leave.
 */
#include "daemon/kafka/share/share_group.h"

#include <errno.h>
#include <stdio.h>

struct beat {
	enum roster_kind protocol;
	struct word group, assignor;
	struct roster_request w;
	int32_t topic_cnt;
	struct buf topics, owned;
	char new_id[MEMBER_ID_LEN];
};

/* ---- The request ---- */

static void in_owned(struct call *q, struct beat *b)
{
	int32_t topic_cnt = in_cnt(q);
	struct roster_share s = { 0 };

	b->w.owned = topic_cnt >= 0 ? &b->owned : NULL;
	for (; topic_cnt > 0 && !q->in.err; topic_cnt--) {
		in_id(q, s.topic_id);
		for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
			s.partition = (uint32_t)in_i32(q);
			buf_put(&b->owned, &s, sizeof(s));
			if (b->owned.len > GROUP_SHARE_MAX * sizeof(s))
				q->in.err = -EMSGSIZE;
		}
		in_tags(q);
	}
}

static void in_beat(struct call *q, struct beat *b)
{
	bool is_consumer = b->protocol == ROSTER_CONSUMER;
	struct word *text = b->w.text;

	b->group = in_text(q);
	text[MEMBER_ID] = in_text(q);
	b->w.epoch = in_i32(q);
	if (is_consumer)
		text[MEMBER_INSTANCE] = in_text(q);
	text[MEMBER_RACK] = in_text(q);
	if (is_consumer)
		b->w.rebalance_ms = in_i32(q);
	b->topic_cnt = in_cnt(q);
	in_topic_names(q, b->topic_cnt,
		       b->topic_cnt > (int32_t)GROUP_TOPIC_MAX ? NULL : &b->topics);
	if (b->topic_cnt >= 0)
		text[MEMBER_TOPICS] = word_of_buf(&b->topics);
	if (is_consumer && q->version >= 1)
		text[MEMBER_REGEX] = in_text(q);
	if (is_consumer) {
		b->assignor = in_text(q);
		in_owned(q, b);
	}
	q->in.err = q->in.err ?: b->topics.err ?: b->owned.err;
}

static bool is_unfit(struct word w)
{
	return w.text && (!w.len || w.len > INT16_MAX);
}

/* Returns what is wrong with the request, or NULL. */
static const char *find_fault(const struct beat *b)
{
	const struct word *text = b->w.text;
	bool is_share = b->protocol == ROSTER_SHARE;

	if (!b->group.len || b->group.len > INT16_MAX)
		return "the group ID is empty or too long";
	if (!text[MEMBER_ID].len ||
	    text[MEMBER_ID].len > (is_share ? MEMBER_ID_LEN - 1U : (unsigned)INT16_MAX))
		return "the member ID is empty or too long";
	if (is_unfit(text[MEMBER_INSTANCE]) || is_unfit(text[MEMBER_RACK]))
		return "the instance ID or the rack is empty or too long";
	if (b->w.epoch < (is_share ? EPOCH_LEAVES : EPOCH_STATIC_LEAVES))
		return "the member epoch is invalid";
	if (b->w.epoch == EPOCH_STATIC_LEAVES && !text[MEMBER_INSTANCE].text)
		return "a static member must send its instance ID";
	if (b->topic_cnt > (int32_t)GROUP_TOPIC_MAX)
		return "the subscription has too many topics";
	if (b->w.epoch == EPOCH_JOINS && b->topic_cnt < is_share && !text[MEMBER_REGEX].text)
		return "a joining member must send a subscription";
	if (b->w.epoch == EPOCH_JOINS && b->owned.len)
		return "a joining member cannot own partitions";
	return NULL;
}

static int refuse(struct beat *b, int error, const char *message)
{
	snprintf(b->w.message, sizeof(b->w.message), "%s", message);
	return error;
}

static int check_beat(struct beat *b)
{
	const char *fault = find_fault(b);

	if (fault)
		return refuse(b, ERROR_INVALID_REQUEST, fault);
	if (word_is(b->assignor, "range"))
		b->w.strategy = ASSIGN_RANGE;
	else if (word_is(b->assignor, "uniform"))
		b->w.strategy = ASSIGN_COOPERATIVE_STICKY;
	else if (b->assignor.len)
		return refuse(b, ERROR_UNSUPPORTED_ASSIGNOR,
			      "the supported assignors are uniform and range");
	return ERROR_NONE;
}

/* ---- Handling ---- */

/* A consumer is assigned only what it may read. A share consumer's fetches are checked instead. */
static int check_topics(const struct group_job *j, struct beat *b, struct word topics)
{
	bool is_share = b->protocol == ROSTER_SHARE;

	for (const char *name; (name = topics_next(&topics));) {
		struct be_topic *t;
		int error = request_topic(j->r, &(struct topic_key){ .name = word_of(name) },
					  is_share ? ACL_DESCRIBE : ACL_READ,
					  is_share ? 0 : MAY_READ, &t);

		if (error != ERROR_TOPIC_AUTHORIZATION_FAILED && (!t || topic_is_consumable(t)))
			continue;
		snprintf(b->w.message, sizeof(b->w.message), "the member may not read %s", name);
		return ERROR_TOPIC_AUTHORIZATION_FAILED;
	}
	return ERROR_NONE;
}

/* A client repeats its subscription after any error. Rejecting that would end its session while it
 * still reads its other topics. */
static bool is_repeated(const struct group_job *j, const struct beat *b)
{
	struct roster_member *m;

	return b->w.epoch > 0 && b->w.text[MEMBER_TOPICS].text &&
	       !roster_find(j->roster, &b->w, &m) &&
	       !word_compare(m->text[MEMBER_TOPICS], b->w.text[MEMBER_TOPICS]);
}

/* The first share consumer makes an unused group a queue. */
static int make_queue(struct group_job *j, struct beat *b)
{
	struct be_why why = { 0 };
	int error = share_make_queue(j, &why);

	snprintf(b->w.message, sizeof(b->w.message), "%.*s", SENTENCE_MAX - 1, why.text);
	return error;
}

/* Only a new member waits. A member whose new subscription is rejected sends it again. */
static int throttle(struct group_job *j, const struct beat *b)
{
	struct roster_member *m = NULL;

	if (b->w.epoch == EPOCH_JOINS)
		return group_job_take_turn(j);
	if (!state_is_overdrawn(j->r) || roster_find(j->roster, &b->w, &m) ||
	    m->who.uid != j->r->who.uid || !roster_resubscribes(m, &b->w))
		return ERROR_NONE;
	roster_touch(j->roster, m, b->w.now_ms);
	return group_job_skip_turn(j);
}

/* Removes a new member again if its topics have too many partitions for the group. */
static int check_excess(struct group_job *j, struct beat *b)
{
	struct roster_member *m = NULL;
	const char *topic =
		roster_find(j->roster, &b->w, &m)
			? NULL
			: group_excess_topic(j->roster->core, roster_slot(j->roster, m));
	struct be_why why;

	if (!topic)
		return ERROR_NONE;
	coord_explain_excess(topic, &why);
	group_job_settle(j, roster_leave(j->roster, &b->w));
	snprintf(b->w.message, sizeof(b->w.message), "%.*s", SENTENCE_MAX - 1, why.text);
	return ERROR_GROUP_MAX_SIZE_REACHED;
}

static int beat(struct group_job *j, struct beat *b, struct roster_member **ret)
{
	bool joins = b->w.epoch == EPOCH_JOINS, is_share = b->protocol == ROSTER_SHARE;
	int error = group_job_open(j, b->group, joins ? GROUP_TO_CREATE : GROUP_TO_USE);

	if (error)
		return error == ERROR_GROUP_ID_NOT_FOUND ? ERROR_UNKNOWN_MEMBER_ID : error;
	if (joins && is_share && !j->group->is_queue)
		error = make_queue(j, b);
	if (!error && b->w.epoch >= 0 && !is_repeated(j, b))
		error = check_topics(j, b, b->w.text[MEMBER_TOPICS]);
	if (!error && b->w.epoch >= 0)
		error = throttle(j, b);
	if (error)
		return error;
	group_job_limit_growth(j);
	error = group_job_settle(j, roster_beat(j->roster, b->protocol, &b->w));
	if (!error && joins)
		error = check_excess(j, b);
	if (error || b->w.epoch < 0)
		return error;
	if (joins && (!is_share || !word_is(j->id, j->name)))
		group_job_label(j, !is_share, word_of(is_share ? "" : CONSUMER_PROTOCOL));
	b->w.text[MEMBER_INSTANCE] = word_of(NULL);
	error = roster_find(j->roster, &b->w, ret);
	if (error || !(is_share || (*ret)->is_denied))
		return error;
	(*ret)->is_denied = false;
	return check_topics(j, b, (*ret)->text[MEMBER_TOPICS]);
}

static void out_assignment(struct group_job *j, const struct roster_member *m, int32_t epoch)
{
	struct buf shares = { 0 };

	SHARES_FOREACH(s, &m->shares) {
		struct group_share g = { .topic_id = s->topic_id, .partition = s->partition };

		if (share_is_assigned(s, epoch))
			buf_put(&shares, &g, sizeof(g));
	}
	if (m->protocol == ROSTER_SHARE)
		out_all_partitions(j, m->text[MEMBER_TOPICS], SHARES_BY_ID);
	else
		out_shares(&j->q, &shares, SHARES_BY_ID);
	out_tags(&j->q);
	buf_fini(&shares);
}

/* New partitions wait for the transactions of their previous owners. */
static int32_t next_epoch(struct group_job *j, const struct beat *b, struct roster_member *m)
{
	if (b->protocol == ROSTER_CONSUMER && m->changed > b->w.epoch) {
		if (coordinator_delays_handover(j->r->host->groups, j->group, m, b->w.epoch))
			return roster_hold_epoch(j->roster, m, &b->w);
		/* A failover must not undo an abort that has removed pending offsets. */
		j->has_offsets = true;
	}
	return roster_get_epoch(j->roster, m, b->w.epoch);
}

static void serve(struct group_job *j)
{
	struct call *q = &j->q;
	struct beat b = { .w = group_job_request(j) };
	struct roster_member *m = NULL;
	bool has_assignment;
	int32_t epoch;
	int error;

	b.protocol = q->key == API_SHARE_GROUP_HEARTBEAT ? ROSTER_SHARE : ROSTER_CONSUMER;
	in_beat(q, &b);
	/* In version 0, the coordinator generates the ID. */
	if (!q->version && b.w.epoch == EPOCH_JOINS && !b.w.text[MEMBER_ID].len)
		b.w.text[MEMBER_ID] = group_job_member_id(j, b.new_id);
	error = check_beat(&b) ?: beat(j, &b, &m);
	if (error)
		m = NULL;
	epoch = m ? next_epoch(j, &b, m) : error ? 0 : b.w.epoch;
	has_assignment = m && (epoch != b.w.epoch || b.topic_cnt >= 0);
	out_i32(q, 0); /* throttle time */
	out_error(q, error);
	out_str(q, error && *b.w.message ? b.w.message : NULL);
	out_text(q, error ? word_of(NULL) : b.w.text[MEMBER_ID]);
	out_i32(q, epoch);
	out_i32(q, m ? roster_heartbeats(j->roster).interval_ms : 0);
	out_i8(q, has_assignment ? 1 : -1);
	if (has_assignment)
		out_assignment(j, m, epoch);
	out_tags(q);
	buf_fini(&b.topics);
	buf_fini(&b.owned);
}

void groups_beat(struct request *r)
{
	group_job_one(r, serve);
}
