/* DescribeGroups, ConsumerGroupDescribe and ShareGroupDescribe. They also list file readers. */
#include "daemon/kafka/groups/group_job.h"
#include "daemon/kafka/groups/summary.h"

#include "lib/base/array.h"
#include "lib/base/sort.h"

#include <stdio.h>

/* Kafka's ACL operations, as bits. */
#define OPERATION_READ (1 << 3)
#define OPERATIONS_OF_READER (1 << 8 | 1 << 10) /* DESCRIBE, DESCRIBE_CONFIGS */
#define OPERATIONS_OF_OWNER (1 << 6 | 1 << 11)	/* DELETE, ALTER_CONFIGS */

/* A member of the core. */
struct member {
	struct group_member_view v;
	const struct roster_member *client; /* NULL for a file reader or an absent static member */
	struct word text[MEMBER_TEXT_CNT];
	struct buf topics, shares;
};

static void put_shares(const struct group *core, uint32_t slot, struct buf *out)
{
	uint32_t cnt = group_shares(core, slot, NULL, 0);

	if (cnt && !buf_reserve(out, cnt * sizeof(struct group_share)))
		out->len += sizeof(struct group_share) *
			    group_shares(core, slot, (void *)(out->data + out->len), cnt);
}

/* Start with m->v.slot at GROUP_NONE, and continue until this returns false. */
static bool next_member(const struct roster *r, struct member *m)
{
	const char *topic;

	buf_fini(&m->topics);
	buf_fini(&m->shares);
	*m = (struct member){ .v = m->v };
	if (!group_member_next(r->core, m->v.slot, &m->v))
		return false;
	put_shares(r->core, m->v.slot, &m->shares);
	ROSTER_FOREACH(client, r) {
		if (strcmp(client->name, m->v.id) != 0)
			continue;
		m->client = client;
		memcpy(m->text, client->text, sizeof(m->text));
		m->text[MEMBER_REGEX].text = m->text[MEMBER_REGEX].text ?: "";
		return true;
	}
	for (uint32_t i = 0; (topic = group_topic_at(r->core, m->v.slot, i)); i++)
		buf_put(&m->topics, topic, strlen(topic) + 1);
	m->text[MEMBER_ID] = word_of(m->v.id);
	m->text[MEMBER_INSTANCE] = word_of(m->v.instance);
	m->text[MEMBER_CLIENT_ID] = word_of(m->v.client_id);
	m->text[MEMBER_HOST] = word_of(m->v.client_host);
	m->text[MEMBER_TOPICS] = word_of_buf(&m->topics);
	return true;
}

/* Writes the message for GROUP_ID_NOT_FOUND, or else null. */
static void out_message(struct group_job *j, int error, const char *wanted_kind)
{
	char text[TOPIC_TEXT_LEN + 64];

	if (j->group)
		snprintf(text, sizeof(text), "Group %s is not a %s group.", j->name, wanted_kind);
	else
		snprintf(text, sizeof(text), "Group %s not found.", j->name);
	out_str(&j->q, error == ERROR_GROUP_ID_NOT_FOUND ? text : NULL);
}

static bool allows(const struct group_job *j, enum acl_op op, unsigned want)
{
	/* Anyone may create a missing group. */
	return !j->group ||
	       host_allows(j->r->host, &j->r->who, ACL_OBJECT(ACL_GROUP, j->group), op, want);
}

static int32_t operations_of(const struct group_job *j, int error)
{
	if (error || !j->flag)
		return INT32_MIN;
	return OPERATIONS_OF_READER | (allows(j, ACL_READ, MAY_WRITE) ? OPERATION_READ : 0) |
	       (allows(j, ACL_ALTER_CONFIGS, MAY_OWN) ? OPERATIONS_OF_OWNER : 0);
}

/* ---- DescribeGroups ---- */

static void out_classic(struct call *q, const struct word *text, struct word metadata,
			struct word assignment)
{
	out_text(q, text[MEMBER_ID]);
	if (q->version >= 4)
		out_text(q, text[MEMBER_INSTANCE]);
	out_text(q, text[MEMBER_CLIENT_ID]);
	out_text(q, text[MEMBER_HOST]);
	out_bytes(q, metadata.text, metadata.len);
	out_bytes(q, assignment.text, assignment.len);
	out_tags(q);
}

static void out_classic_members(struct call *q, const struct roster *r)
{
	bool is_stable = r->state == GROUP_STABLE;
	const struct word none = word_of("");

	out_text(q, is_stable ? r->protocol : none);
	out_cnt(q, (int32_t)r->cnt);
	ROSTER_FOREACH(m, r)
		out_classic(q, m->text, is_stable ? roster_metadata(r, m, NULL) : none,
			    is_stable ? m->text[MEMBER_ASSIGNMENT] : none);
}

/* r is NULL after an error. */
static void out_core_members(struct call *q, const struct roster *r)
{
	struct member m = { .v.slot = GROUP_NONE };
	struct buf assignment = { 0 };

	out_str(q, "");
	out_cnt(q, r ? (int32_t)group_member_cnt(r->core) : 0);
	while (r && next_member(r, &m)) {
		buf_reset(&assignment);
		put_classic_assignment(&m.shares, &assignment);
		q->in.err = q->in.err ?: assignment.err;
		out_classic(q, m.text, word_of(""), word_of_buf(&assignment));
	}
	buf_fini(&assignment);
}

static void serve_classic(struct group_job *j)
{
	struct summary s = { .state = GROUP_DEAD, .protocol_type = word_of("") };
	struct call *q = &j->q;
	int error = group_job_open(j, in_text(q), GROUP_TO_DESCRIBE);
	const struct roster *r;

	if (!error && j->group->is_queue)
		error = ERROR_GROUP_ID_NOT_FOUND;
	r = error ? NULL : j->roster;
	if (r)
		s = summary_of(j->group);
	if (error == ERROR_GROUP_ID_NOT_FOUND && q->version < 6)
		error = ERROR_NONE;
	out_error(q, error);
	if (q->version >= 6)
		out_message(j, error, "classic");
	out_text(q, j->id);
	out_str(q, group_state_name(s.state));
	out_text(q, s.protocol_type);
	if (r && group_exclusive(r->core))
		out_classic_members(q, r);
	else
		out_core_members(q, r);
	if (q->version >= 3)
		out_i32(q, operations_of(j, error));
	out_tags(q);
}

/* ---- ConsumerGroupDescribe and ShareGroupDescribe ---- */

static int by_target(const void *a, const void *b)
{
	const struct group_share *x = a, *y = b;

	if (x->target != y->target)
		return x->target < y->target ? -1 : 1;
	return strcmp(x->topic, y->topic) ?: (int)x->partition - (int)y->partition;
}

/* The index of the first share whose target is not below that slot. */
static size_t find_target(const struct buf *all, uint32_t slot)
{
	const struct group_share *v = (const struct group_share *)all->data;

	return ARRAY_SEARCH(i, 0, all->len / sizeof(*v), v[i].target < slot);
}

static void out_target(struct call *q, const struct buf *all, uint32_t slot)
{
	size_t pos = find_target(all, slot) * sizeof(struct group_share);
	struct buf own = { .len = find_target(all, slot + 1) * sizeof(struct group_share) - pos,
			   .err = all->err };

	own.data = own.len ? all->data + pos : NULL;
	out_shares(q, &own, SHARES_BY_ID | SHARES_BY_NAME);
	out_tags(q);
}

static int32_t epoch_of(const struct roster *r, const struct roster_member *m, bool is_share)
{
	if (!m)
		return is_share ? 0 : r->epoch;
	return m->protocol == ROSTER_CONSUMER ? m->told : m->epoch;
}

static void out_member(struct group_job *j, const struct member *m, const struct buf *targets)
{
	struct word topics = m->text[MEMBER_TOPICS];
	bool is_share = j->group->is_queue;
	struct call *q = &j->q;
	int32_t cnt = 0;

	out_text(q, m->text[MEMBER_ID]);
	if (!is_share)
		out_text(q, m->text[MEMBER_INSTANCE]);
	out_text(q, m->text[MEMBER_RACK]);
	out_i32(q, epoch_of(j->roster, m->client, is_share));
	out_text(q, m->text[MEMBER_CLIENT_ID]);
	out_text(q, m->text[MEMBER_HOST]);
	for (struct word list = topics; topics_next(&list);)
		cnt++;
	out_cnt(q, cnt);
	for (struct word list = topics; cnt > 0; cnt--)
		out_str(q, topics_next(&list));
	if (is_share) {
		out_all_partitions(j, m->client ? topics : word_of(""),
				   SHARES_BY_ID | SHARES_BY_NAME);
		out_tags(q);
	} else {
		out_text(q, m->text[MEMBER_REGEX]);
		out_shares(q, &m->shares, SHARES_BY_ID | SHARES_BY_NAME);
		out_tags(q);
		out_target(q, targets, m->v.slot);
		if (q->version >= 1)
			out_i8(q, m->client && m->client->protocol == ROSTER_CLASSIC ? 0 : 1);
	}
	out_tags(q);
}

static void out_group(struct group_job *j, const struct summary *s)
{
	const struct roster *r = j->roster;
	struct group_member_view v = { .slot = GROUP_NONE };
	bool is_share = s->kind == ROSTER_SHARE;
	int32_t epoch = epoch_of(r, NULL, is_share);
	struct member m = { .v = v };
	struct buf targets = { 0 };
	struct call *q = &j->q;

	ROSTER_FOREACH(client, r)
		epoch = MAX(epoch, client->epoch);
	out_str(q, summary_state(s));
	out_i32(q, epoch); /* of the group, and of its assignment */
	out_i32(q, epoch);
	if (is_share)
		out_str(q, "simple");
	else
		out_str(q, group_strategy(r->core) == ASSIGN_RANGE ? "range" : "uniform");
	while (group_member_next(r->core, v.slot, &v))
		put_shares(r->core, v.slot, &targets);
	buf_sort(&targets, sizeof(struct group_share), by_target);
	out_cnt(q, (int32_t)group_member_cnt(r->core));
	while (next_member(r, &m))
		out_member(j, &m, &targets);
	buf_fini(&targets);
}

static void serve_modern(struct group_job *j)
{
	struct call *q = &j->q;
	bool is_share = q->key == API_SHARE_GROUP_DESCRIBE;
	struct word id = in_text(q);
	int error = id.len ? group_job_open(j, id, GROUP_TO_DESCRIBE) : ERROR_INVALID_GROUP_ID;
	struct summary s = error ? (struct summary){ 0 } : summary_of(j->group);

	if (!error && s.kind != (is_share ? ROSTER_SHARE : ROSTER_CONSUMER))
		error = ERROR_GROUP_ID_NOT_FOUND;
	out_error(q, error);
	out_message(j, error, is_share ? "share" : "consumer");
	out_text(q, id);
	if (error) {
		out_str(q, ""); /* the state */
		out_i64(q, 0);	/* two epochs */
		out_str(q, ""); /* the assignor */
		out_cnt(q, 0);
	} else {
		out_group(j, &s);
	}
	out_i32(q, operations_of(j, error));
	out_tags(q);
}

void groups_describe(struct request *r)
{
	if (r->q.key == API_DESCRIBE_GROUPS)
		group_job_each(r, serve_classic, NULL, r->q.version >= 3);
	else
		group_job_each(r, serve_modern, NULL, true);
}
