/*
 * ShareGroupHeartbeat and ShareGroupDescribe. Every member is assigned all partitions of its
 * topics, because the queue spreads the records. A member's epoch therefore changes only with its
 * own subscription and topics.
 *
 * Each member keeps one stream of the queue open and never reads it. The broker then counts it as a
 * member, and rejects a seek, a change of mode or the deletion of the group.
 */
#include "gateway/kafka/groups/claim.h"
#include "gateway/kafka/share/share.h"
#include "gateway/kafka/share/share_group.h"
#include "gateway/kafka/topic_id.h"

#include "base/list.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { EPOCH_JOINS = 0, EPOCH_LEAVES = -1 };

/* The thread that has set is_busy owns the member. It changes epoch and topics under the table's
 * lock, so that other threads can describe the member. */
struct share_member {
	struct list link;
	char *group, *id, *rack, *client_id, *host; /* owned; rack may be NULL */
	const struct user *user;		    /* no other user may act as this member */
	struct buf topics; /* the subscription, as a set of topic_id.h that is sorted by name */
	struct mount_file *stream; /* NULL while none of the topics exists */
	int32_t epoch;
	int64_t seen_ms;
	bool is_busy;
};

struct share_members {
	pthread_mutex_t lock;
	struct list all;
};

struct share_beat {
	struct group_ref group;
	struct word id, rack;
	int32_t epoch;
	bool has_topics;
	struct buf topics;
	struct refusal why;
};

/* ---- The table ---- */

static struct share_member *next_member(struct share_members *all, const struct share_member *m)
{
	struct list *next = m ? m->link.next : all->all.next;

	return next == &all->all ? NULL : LIST_ENTRY(next, struct share_member, link);
}

static struct share_member *next_in_group(struct share_members *all, struct share_member *m,
					  const char *group)
{
	do
		m = next_member(all, m);
	while (m && strcmp(m->group, group) != 0);
	return m;
}

static void member_free(struct share_member *m)
{
	mount_file_close(m->stream);
	buf_fini(&m->topics);
	free(m->group);
	free(m->id);
	free(m->rack);
	free(m->client_id);
	free(m->host);
	free(m);
}

static void free_list(struct list *members)
{
	for (struct list *link = members->next, *next; link != members; link = next) {
		next = link->next;
		member_free(LIST_ENTRY(link, struct share_member, link));
	}
}

struct share_members *share_members_new(void)
{
	struct share_members *all = calloc(1, sizeof(*all));

	if (all) {
		pthread_mutex_init(&all->lock, NULL);
		list_init(&all->all);
	}
	return all;
}

void share_members_free(struct share_members *all)
{
	if (!all)
		return;
	free_list(&all->all);
	pthread_mutex_destroy(&all->lock);
	free(all);
}

void share_members_tend(const struct kafka *k)
{
	struct share_members *all = k->share_members;
	struct nodes nodes;
	bool has_nodes = nodes_look(k, &nodes);
	struct list gone;

	list_init(&gone);
	pthread_mutex_lock(&all->lock);
	for (struct share_member *m = next_member(all, NULL), *next; m; m = next) {
		int32_t node = has_nodes ? nodes_choose(&nodes, word_of(m->group)).id : 0;

		next = next_member(all, m);
		if (m->is_busy || (m->seen_ms >= mount_now_ms() - KAFKA_SESSION_MS &&
				   (!node || node == nodes.self)))
			continue;
		list_remove(&m->link);
		list_put(&gone, &m->link);
	}
	pthread_mutex_unlock(&all->lock);
	free_list(&gone);
	nodes_fini(&nodes);
}

bool share_members_has_group(struct share_members *all, const char *group)
{
	bool found;

	pthread_mutex_lock(&all->lock);
	found = next_in_group(all, NULL, group);
	pthread_mutex_unlock(&all->lock);
	return found;
}

static struct share_member *member_new(const struct call *q, const struct share_beat *b)
{
	struct share_member *m = calloc(1, sizeof(*m));

	if (!m)
		return NULL;
	m->user = client_of(q)->user;
	m->group = strdup(b->group.name);
	m->id = strndup(b->id.text, b->id.len);
	m->rack = b->rack.text ? strndup(b->rack.text, b->rack.len) : NULL;
	m->client_id = strndup(q->client_id.len ? q->client_id.text : "", q->client_id.len);
	m->host = strdup(client_of(q)->peer);
	if (m->group && m->id && m->client_id && m->host)
		return m;
	member_free(m);
	return NULL;
}

/* Finds or adds the member, and reserves it until put_member(). Returns a Kafka error code. */
static int get_member(const struct call *q, const struct share_beat *b, struct share_member **ret)
{
	struct share_members *all = client_of(q)->kafka->share_members;
	struct share_member *m = NULL;
	unsigned cnt = 0;
	int error;

	pthread_mutex_lock(&all->lock);
	while ((m = next_in_group(all, m, b->group.name)) && !word_is(b->id, m->id))
		cnt++;
	if (m) {
		error = m->user != client_of(q)->user ? ERROR_GROUP_AUTHORIZATION_FAILED
			: m->is_busy		      ? ERROR_COORDINATOR_NOT_AVAILABLE
						      : ERROR_NONE;
	} else if (b->epoch != EPOCH_JOINS) {
		error = ERROR_UNKNOWN_MEMBER_ID;
	} else if (cnt >= KAFKA_MEMBERS_MAX) {
		error = ERROR_GROUP_MAX_SIZE_REACHED;
	} else {
		m = member_new(q, b);
		error = m ? ERROR_NONE : ERROR_COORDINATOR_NOT_AVAILABLE;
		if (m)
			list_put(&all->all, &m->link);
	}
	if (!error) {
		m->is_busy = true;
		*ret = m;
	}
	pthread_mutex_unlock(&all->lock);
	return error;
}

static void put_member(struct share_members *all, struct share_member *m, bool is_gone)
{
	pthread_mutex_lock(&all->lock);
	m->is_busy = false;
	m->seen_ms = mount_now_ms();
	if (is_gone)
		list_remove(&m->link);
	pthread_mutex_unlock(&all->lock);
	if (is_gone)
		member_free(m);
}

/* ---- ShareGroupHeartbeat ---- */

static int in_beat(struct call *q, struct share_beat *b)
{
	char topic[TOPIC_TEXT_LEN];
	const char *fault = NULL;
	int32_t cnt;

	in_group(q, &b->group);
	b->id = in_text(q);
	b->epoch = in_i32(q);
	b->rack = in_text(q);
	cnt = in_cnt(q);
	b->has_topics = cnt >= 0;
	if (!b->group.id.len || !*b->group.name)
		fault = "the group ID is empty or too long";
	else if (!b->id.len || b->id.len >= MEMBER_ID_LEN || memchr(b->id.text, 0, b->id.len))
		fault = "the member ID is empty, too long or not text";
	else if (b->rack.text && !b->rack.len)
		fault = "the rack is empty";
	else if (b->epoch < EPOCH_LEAVES)
		fault = "the member epoch is invalid";
	else if (b->epoch == EPOCH_JOINS && cnt <= 0)
		fault = "a joining member must send a subscription";
	else if (cnt > (int32_t)KAFKA_SHARE_TOPICS_MAX)
		fault = "the subscription has too many topics";
	/* An invalid name is that of a topic that will never exist. */
	for (; !fault && cnt > 0 && !q->in.err; cnt--)
		if (topic_name_of(in_text(q), topic))
			topic_refs_add(&b->topics, word_of(topic), NULL);
	if (!fault)
		return ERROR_NONE;
	refuse(&b->why, EINVAL, "%s", fault);
	return ERROR_INVALID_REQUEST;
}

static bool is_assigned(const struct topic_ref *t)
{
	return t->partition_cnt && !topic_id_is_zero(t->id);
}

static bool is_same_topics(const struct buf *a, const struct buf *b)
{
	for (size_t i = 0; a->len == b->len && i < topic_refs_cnt(a); i++) {
		const struct topic_ref *x = topic_refs_at(a, i), *y = topic_refs_at(b, i);

		if (strcmp(x->name, y->name) != 0 || memcmp(x->id, y->id, TOPIC_ID_LEN) != 0 ||
		    x->partition_cnt != y->partition_cnt)
			return false;
	}
	return a->len == b->len;
}

/* A failure is left to the next heartbeat. A file on the socket ends with the broker process. */
static void open_stream(const struct mount *mount, struct share_member *m, bool is_changed)
{
	struct mount_file *old = m->stream;
	struct refusal r = { 0 };

	if (old && !is_changed && mount_file_size(old, NULL) >= 0)
		return;
	m->stream = NULL;
	for (size_t i = 0; !m->stream && i < topic_refs_cnt(&m->topics); i++)
		if (is_assigned(topic_refs_at(&m->topics, i)))
			m->stream = mount_file_open(mount, O_RDONLY | O_NONBLOCK, &r,
						    "groups/%s/topics/%s", m->group,
						    topic_refs_at(&m->topics, i)->name);
	mount_file_close(old);
}

/* Looks up the member's topics, and starts a new epoch if they have changed. */
static int refresh(const struct call *q, struct share_beat *b, struct share_member *m)
{
	struct kafka *k = client_of(q)->kafka;
	bool is_changed;

	for (size_t i = 0; !b->has_topics && i < topic_refs_cnt(&m->topics); i++)
		topic_refs_add(&b->topics, word_of(topic_refs_at(&m->topics, i)->name), NULL);
	if (!topic_refs_resolve(client_of(q), &b->topics, TOPIC_BY_NAME))
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	for (size_t i = 0; i < topic_refs_cnt(&b->topics); i++)
		if (topic_refs_at(&b->topics, i)->is_denied)
			return ERROR_TOPIC_AUTHORIZATION_FAILED;
	is_changed = !m->epoch || !is_same_topics(&b->topics, &m->topics);
	if (is_changed) {
		struct buf old = m->topics;

		pthread_mutex_lock(&k->share_members->lock);
		m->topics = b->topics;
		m->epoch = m->epoch % INT32_MAX + 1;
		pthread_mutex_unlock(&k->share_members->lock);
		b->topics = old;
	}
	open_stream(&k->mount, m, is_changed);
	return ERROR_NONE;
}

static void out_assignment(struct call *q, const struct buf *topics, bool has_names)
{
	int32_t cnt = 0;

	for (size_t i = 0; i < topic_refs_cnt(topics); i++)
		cnt += is_assigned(topic_refs_at(topics, i));
	out_cnt(q, cnt);
	for (size_t i = 0; i < topic_refs_cnt(topics); i++) {
		const struct topic_ref *t = topic_refs_at(topics, i);

		if (!is_assigned(t))
			continue;
		buf_put(q->out, t->id, TOPIC_ID_LEN);
		if (has_names)
			out_str(q, t->name);
		out_cnt(q, t->partition_cnt);
		for (int32_t number = 0; number < t->partition_cnt; number++)
			out_i32(q, number);
		out_tags(q);
	}
	out_tags(q);
}

static int admit(struct call *q, struct share_beat *b, struct share_member **ret)
{
	int error = login_authorize_group(q, b->group.name, W_OK);

	if (!error && b->epoch == EPOCH_JOINS)
		error = claim_is_elsewhere(q, b->group.name)
				? ERROR_NOT_COORDINATOR
				: share_group_create(q, &b->group, &b->why);
	if (error)
		return error;
	b->why = (struct refusal){ 0 };
	error = get_member(q, b, ret);
	if (error == ERROR_UNKNOWN_MEMBER_ID && claim_is_elsewhere(q, b->group.name))
		return ERROR_NOT_COORDINATOR;
	return error;
}

void call_share_heartbeat(struct call *q)
{
	struct share_member *m = NULL;
	struct share_beat b = { 0 };
	int error = in_beat(q, &b);
	bool stays, has_assignment;

	if (!error && !q->in.err)
		error = admit(q, &b, &m);
	/* The previous epoch is accepted, because the last response may have been lost. */
	if (m && b.epoch > 0 && b.epoch != m->epoch && b.epoch != m->epoch - 1)
		error = ERROR_FENCED_MEMBER_EPOCH;
	else if (m && b.epoch != EPOCH_LEAVES)
		error = refresh(q, &b, m);
	stays = m && !error && b.epoch != EPOCH_LEAVES;
	has_assignment = stays && (b.has_topics || b.epoch != m->epoch);
	out_i32(q, 0);
	out_share_error(q, error, &b.why);
	out_text(q, error ? word_of(NULL) : b.id);
	out_i32(q, stays ? m->epoch : error ? 0 : b.epoch);
	out_i32(q, stays ? KAFKA_BEAT_MS : 0);
	out_i8(q, has_assignment ? 1 : -1);
	if (has_assignment)
		out_assignment(q, &m->topics, false);
	out_tags(q);
	if (m)
		put_member(client_of(q)->kafka->share_members, m,
			   b.epoch == EPOCH_LEAVES || !m->epoch);
	buf_fini(&b.topics);
}

/* ---- ShareGroupDescribe ---- */

/* The encoded members of one group. */
struct roster {
	struct buf members;
	int32_t cnt, epoch;
};

static void list_consumers(struct share_members *all, const char *group, struct roster *r)
{
	struct call out = { .is_flexible = true, .out = &r->members };

	pthread_mutex_lock(&all->lock);
	for (struct share_member *m = NULL; (m = next_in_group(all, m, group)); r->cnt++) {
		r->epoch = MAX(r->epoch, m->epoch);
		out_str(&out, m->id);
		out_str(&out, m->rack);
		out_i32(&out, m->epoch);
		out_str(&out, m->client_id);
		out_str(&out, m->host);
		out_cnt(&out, (int32_t)topic_refs_cnt(&m->topics));
		for (size_t i = 0; i < topic_refs_cnt(&m->topics); i++)
			out_str(&out, topic_refs_at(&m->topics, i)->name);
		out_assignment(&out, &m->topics, true);
		out_tags(&out);
	}
	pthread_mutex_unlock(&all->lock);
}

/* The workers that read a stream. The streams of a gateway have its command name. */
static void list_workers(const struct report *report, struct roster *r)
{
	struct call out = { .is_flexible = true, .out = &r->members };
	char own_name[16] = "";

	prctl(PR_GET_NAME, own_name);
	for (size_t i = 0; i < report->member_cnt; i++) {
		const struct report_member *m = &report->members[i];
		const struct report_share *topics;
		size_t cnt = report_find_shares(report, m->slot, REPORT_SUBSCRIBED, &topics);

		if (word_is(m->client_id, own_name))
			continue;
		out_text(&out, m->name);
		out_str(&out, NULL); /* rack */
		out_i32(&out, 0);    /* epoch */
		out_text(&out, m->client_id);
		out_text(&out, m->host);
		out_cnt(&out, (int32_t)cnt);
		for (size_t j = 0; j < cnt; j++)
			out_text(&out, report->topics[topics[j].topic].name);
		out_assignment(&out, &(struct buf){ 0 }, true);
		out_tags(&out);
		r->cnt++;
	}
}

static void describe(struct call *q, bool has_operations)
{
	int error = ERROR_INVALID_GROUP_ID;
	struct refusal why = { 0 };
	struct roster r = { 0 };
	struct stored s = { 0 };
	struct group_ref g;

	in_group(q, &g);
	if (g.id.len && *g.name)
		error = share_group_read(q, g.name, NULL, &why);
	if (!error)
		error = claim_is_elsewhere(q, g.name)
				? ERROR_NOT_COORDINATOR
				: stored_read(q, g.name, GROUP_FILE_MEMBERS, &s);
	if (!error) {
		list_consumers(client_of(q)->kafka->share_members, g.name, &r);
		list_workers(&s.report, &r);
	}
	if (buf_err(&r.members))
		q->in.err = -ENOMEM;
	out_share_error(q, error, &why);
	out_text(q, g.id);
	out_str(q, error ? "" : r.cnt ? "Stable" : "Empty");
	out_i32(q, r.epoch); /* of the group, and of its assignment */
	out_i32(q, r.epoch);
	out_str(q, error ? "" : "simple");
	out_cnt(q, r.cnt);
	buf_put(q->out, r.members.data, r.members.len);
	out_i32(q, stored_operations(q, g.name, has_operations && !error));
	out_tags(q);
	buf_fini(&r.members);
	stored_fini(&s);
}

void call_share_describe(struct call *q)
{
	int32_t cnt = in_cnt(q);
	bool has_operations = stored_wants_operations(q, cnt);

	out_i32(q, 0);
	out_cnt(q, MAX(cnt, 0));
	while (cnt-- > 0 && !q->in.err)
		describe(q, has_operations);
	out_tags(q);
}
