/*
 * OffsetCommit, TxnOffsetCommit and OffsetDelete. Offsets are stored in the mount's group of the
 * same name. `lag` and `state` therefore cover Kafka consumers too, and a group keeps its position
 * whichever interface its members use.
 *
 * Clients keep their positions by topic name, so a member's offset for a topic that was deleted and
 * created again would skip records of the new topic. Each member therefore has *pins*: the IDs that
 * its topics had when they were assigned. An offset is committed only to the pinned topic.
 */
#include "gateway/kafka/groups/claim.h"
#include "gateway/kafka/groups/consumer_protocol.h"
#include "gateway/kafka/groups/offset_list.h"
#include "gateway/kafka/groups/stored.h"
#include "gateway/kafka/groups/subscriber.h"
#include "gateway/kafka/limits.h"

#include <errno.h>
#include <unistd.h>

/* Stands for UNKNOWN_TOPIC_OR_PARTITION until the response is written. */
#define ERROR_RECREATED INT16_MIN

struct commit {
	struct group_ref group;
	struct group_who who;
	struct offset_list list;
	struct buf pins;
};

static void commit_fini(struct commit *c)
{
	offset_list_fini(&c->list);
	buf_fini(&c->pins);
}

/* ---- Changing offsets ---- */

static int change_error(int err)
{
	switch (err) {
	case 0:
		return ERROR_NONE;
	case ESRCH:
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	case EKEYREJECTED:
		return ERROR_TOPIC_AUTHORIZATION_FAILED;
	case EIDRM:
		return ERROR_RECREATED;
	case EBUSY:
		return ERROR_GROUP_SUBSCRIBED_TO_TOPIC;
	case ESTALE:
		return ERROR_UNKNOWN_MEMBER_ID;
	case ERANGE:
		return ERROR_OFFSET_OUT_OF_RANGE;
	case EOPNOTSUPP:
		return ERROR_INVALID_REQUEST;
	case EACCES:
	case EPERM:
	case ENOENT:
	case EMEDIUMTYPE:
	case EAGAIN:
	case ENOTCONN:
	case ECONNABORTED:
		return error_of_group(err);
	default:
		return error_of_change(err);
	}
}

/* Whether the other partitions would fail in the same way. */
static bool concerns_group(int error)
{
	return error == ERROR_COORDINATOR_NOT_AVAILABLE || error == ERROR_REQUEST_TIMED_OUT ||
	       error == ERROR_GROUP_AUTHORIZATION_FAILED || error == ERROR_GROUP_ID_NOT_FOUND;
}

static void put_entry(const struct commit *c, const struct listed_partition *p, struct buf *out)
{
	const struct listed_topic *t = &c->list.topics[p->topic];
	const struct topic_ref *pin = topic_refs_find(&c->pins, t->name);
	struct group_entry e = { .topic = t->name,
				 .partition = (uint32_t)p->number,
				 .offset = p->offset,
				 .leader_epoch = p->leader_epoch,
				 .metadata = p->metadata };

	memcpy(e.topic_id, pin && !topic_id_is_zero(pin->id) ? pin->id : t->id, TOPIC_ID_LEN);
	group_entry_put(&e, out);
}

/* Sends up to max partitions from *idx on as one change, and advances *idx. */
static int change_some(struct call *q, const struct commit *c, size_t *idx, size_t max)
{
	struct buf change = { 0 };
	int err = 0;

	buf_put_u8(&change,
		   q->key == API_OFFSET_DELETE ? GROUP_CHANGE_DELETE : GROUP_CHANGE_COMMIT);
	for (; max && *idx < c->list.partition_cnt; max--, ++*idx) {
		size_t len = change.len;

		if (!c->list.partitions[*idx].error)
			put_entry(c, &c->list.partitions[*idx], &change);
		if (change.len > ATOMIC_WRITE_MAX) {
			change.len = len;
			break;
		}
	}
	if (change.len != 1 || buf_err(&change))
		err = stored_change(q, &c->group, &change);
	buf_fini(&change);
	return change_error(err);
}

/* A change takes one round trip to the replicas, so it has as many partitions as fit. After a
 * failure, ever smaller changes find the partition that has caused it. */
static void change_all(struct call *q, struct commit *c)
{
	struct offset_list *l = &c->list;
	size_t first = 0, max = l->partition_cnt;

	for (size_t i = 0; i < l->topic_cnt; i++) {
		char name[TOPIC_TEXT_LEN];

		if (!topic_name_of(l->topics[i].name, name))
			offset_list_fail(l, &l->topics[i], ERROR_UNKNOWN_TOPIC_OR_PARTITION);
	}
	for (size_t i = 0; i < l->partition_cnt; i++)
		if (!l->partitions[i].error && l->partitions[i].metadata.len > OFFSET_METADATA_MAX)
			l->partitions[i].error = ERROR_OFFSET_METADATA_TOO_LARGE;
	while (first < l->partition_cnt) {
		size_t end = first;
		int error = change_some(q, c, &end, max);

		if (concerns_group(error)) {
			offset_list_fail(
				l,
				&(struct listed_topic){ .first = first, .end = l->partition_cnt },
				error);
			return;
		}
		if (error && end - first > 1) {
			max = (end - first) / 2;
			continue;
		}
		if (error)
			l->partitions[first].error = error;
		else
			max = 2 * (end - first);
		first = end;
	}
}

/* ---- Members ---- */

static int check_classic(struct call *q, struct commit *c)
{
	struct groups *all = client_of(q)->kafka->groups;
	struct member *m = NULL;
	int error = ERROR_NONE;
	int64_t now_ms;
	struct held_group *h = groups_hold(all, c->group.name, &now_ms);

	if (!h)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	if (h->group.cnt || c->who.generation >= 0)
		error = group_check(&h->group, now_ms, &c->who, &m);
	if (m)
		buf_put(&c->pins, m->pins.data, m->pins.len);
	/* The member does not know its new partitions yet. */
	if (!error && q->key == API_OFFSET_COMMIT && h->group.state == GROUP_SYNCING)
		error = ERROR_REBALANCE_IN_PROGRESS;
	groups_unhold(all, h);
	return error;
}

/* The error for a member that this gateway does not know. */
static int reject_stranger(struct call *q, const struct commit *c)
{
	struct refusal r = { 0 };

	/* A producer keeps using its cached coordinator until it gets NOT_COORDINATOR. */
	if (claim_is_elsewhere(q, c->group.name))
		return ERROR_NOT_COORDINATOR;
	if (mount_permits(&client_of(q)->kafka->mount, F_OK, &r, "groups/%s", c->group.name) ||
	    r.err != ENOENT)
		return ERROR_UNKNOWN_MEMBER_ID;
	return q->version >= 9 ? ERROR_GROUP_ID_NOT_FOUND : ERROR_ILLEGAL_GENERATION;
}

/* Checks that the sender may commit, and gets its pins. Anyone may commit to a group without
 * members. */
static int check_member(struct call *q, struct commit *c)
{
	struct subscribers *all = client_of(q)->kafka->subscribers;
	int error = ERROR_UNKNOWN_MEMBER_ID;

	if (c->who.generation >= 0)
		error = subscriber_check(all, c->group.name, c->who.member, c->who.generation,
					 &c->pins);
	else if (subscribers_has_group(all, c->group.name))
		return error;
	if (error == ERROR_UNKNOWN_MEMBER_ID)
		error = check_classic(q, c);
	if (error == ERROR_UNKNOWN_MEMBER_ID)
		return reject_stranger(q, c);
	return buf_err(&c->pins) ? ERROR_COORDINATOR_NOT_AVAILABLE : error;
}

/* Makes a classic member drop its positions and join again. Nothing else would tell it that a topic
 * was recreated. A member with group.protocol=consumer has the partitions revoked instead. */
static void fence(struct call *q, const struct commit *c)
{
	struct groups *all = client_of(q)->kafka->groups;
	int64_t now_ms;
	struct held_group *h = groups_hold(all, c->group.name, &now_ms);

	if (!h)
		return;
	group_leave(&h->group, now_ms, &c->who);
	groups_unhold(all, h);
}

static int authorize(struct call *q, const struct commit *c)
{
	return *c->group.name ? login_authorize_group(q, c->group.name, W_OK)
			      : ERROR_INVALID_GROUP_ID;
}

/* ---- OffsetCommit ---- */

static void commit_offsets(struct call *q, struct commit *c)
{
	bool is_recreated = false;
	int error = authorize(q, c);

	if (!error && !offset_list_resolve(q, &c->list))
		error = ERROR_COORDINATOR_NOT_AVAILABLE;
	if (!error)
		error = check_member(q, c);
	if (error) {
		offset_list_fail(&c->list, NULL, error);
		return;
	}
	change_all(q, c);
	for (size_t i = 0; i < c->list.partition_cnt; i++) {
		if (c->list.partitions[i].error != ERROR_RECREATED)
			continue;
		c->list.partitions[i].error = ERROR_UNKNOWN_TOPIC_OR_PARTITION;
		is_recreated = true;
	}
	if (is_recreated && c->pins.len)
		fence(q, c);
}

void call_offset_commit(struct call *q)
{
	struct commit c = { 0 };

	in_group(q, &c.group);
	c.who.generation = in_i32(q);
	c.who.member = in_text(q);
	if (q->version >= 7)
		c.who.instance = in_text(q);
	if (q->version <= 4)
		in_i64(q); /* retention time: the group's `config` decides instead */
	in_offset_list(q, &c.list);
	if (!q->in.err)
		commit_offsets(q, &c);
	if (q->version >= 3)
		out_i32(q, 0);
	out_offset_errors(q, &c.list);
	out_tags(q);
	commit_fini(&c);
}

/* ---- TxnOffsetCommit ---- */

/* Builds the request for the broker. Its client ID is replaced with the member and the generation
 * in the mount's group, which the broker checks. Returns a Kafka error code. */
static int put_fenced(struct call *q, const char *group, struct word member)
{
	/* The client ID follows the API key, the version and the correlation ID. */
	const size_t id_pos = 8, rest_pos = id_pos + 2 + q->client_id.len;
	char fence[SOCKET_ADDRESS_LEN + 64];
	int error = claim_words(client_of(q)->kafka, group, member, fence, sizeof(fence));

	if (error)
		return error;
	buf_reset(q->out);
	socket_frame_begin(q->out);
	buf_put(q->out, q->in.data, id_pos);
	out_str(&(struct call){ .out = q->out }, fence);
	buf_put(q->out, q->in.data + rest_pos, q->in.len - rest_pos);
	return ERROR_NONE;
}

/* Fails with ILLEGAL_GENERATION if a topic was recreated. Producers abort after that error, whereas
 * they would retry UNKNOWN_TOPIC_OR_PARTITION until they time out. */
static int check_pins(struct call *q, const struct commit *c)
{
	struct buf current = { 0 };
	int error = ERROR_NONE;

	for (size_t i = 0; i < c->list.topic_cnt; i++)
		if (topic_refs_find(&c->pins, c->list.topics[i].name))
			topic_refs_add(&current, c->list.topics[i].name, NULL);
	if (!topic_refs_resolve(client_of(q), &current, TOPIC_BY_NAME))
		error = ERROR_COORDINATOR_NOT_AVAILABLE;
	for (size_t i = 0; !error && i < topic_refs_cnt(&current); i++) {
		const struct topic_ref *now = topic_refs_at(&current, i);
		const struct topic_ref *pin =
			topic_refs_find(&c->pins, (struct word){ now->name, strlen(now->name) });

		if (pin && !topic_id_is_zero(now->id) && !topic_id_is_zero(pin->id) &&
		    memcmp(now->id, pin->id, TOPIC_ID_LEN) != 0)
			error = ERROR_ILLEGAL_GENERATION;
	}
	buf_fini(&current);
	if (error == ERROR_ILLEGAL_GENERATION)
		fence(q, c);
	return error;
}

static int check_transactional(struct call *q, struct commit *c)
{
	int error = authorize(q, c);

	if (error || c->who.generation < 0)
		return error;
	error = check_member(q, c);
	/* Producers do not know this error. */
	if (error == ERROR_STALE_MEMBER_EPOCH)
		return ERROR_ILLEGAL_GENERATION;
	return error ? error : check_pins(q, c);
}

/*
 * The broker stages the offsets in the transaction, but only the gateway knows the members. This
 * check runs before and after the broker's step. A member that passes both still had its partitions
 * when the offsets became pending, so its successor waits for them in OffsetFetch.
 */
void call_commit_in_transaction(struct call *q)
{
	struct commit c = { .who.generation = -1 };
	int error;

	in_text(q); /* the transactional ID */
	in_group(q, &c.group);
	in_i64(q); /* the producer's ID and epoch */
	in_i16(q);
	if (q->version >= 3) {
		c.who.generation = in_i32(q);
		c.who.member = in_text(q);
		c.who.instance = in_text(q);
	}
	in_offset_list(q, &c.list);
	error = q->in.err ? ERROR_INVALID_REQUEST : check_transactional(q, &c);
	if (!error && !client_of(q)->is_approved)
		error = put_fenced(q, c.group.name, c.who.member);
	client_of(q)->is_approved = !error;
	if (error) {
		offset_list_fail(&c.list, NULL, error);
		out_i32(q, 0);
		out_offset_errors(q, &c.list);
		out_tags(q);
	}
	commit_fini(&c);
}

/* ---- OffsetDelete ---- */

/* Protects the topics of classic members. The broker knows only those of the other members. */
static int protect_subscribed(struct call *q, struct commit *c)
{
	struct groups *all = client_of(q)->kafka->groups;
	struct buf topics = { 0 };
	bool is_known = true;
	int error = ERROR_NONE;
	int64_t now_ms;
	struct held_group *h = groups_hold(all, c->group.name, &now_ms);

	if (!h)
		return ERROR_COORDINATOR_NOT_AVAILABLE;
	if (h->group.cnt && strcmp(h->group.type, CONSUMER_PROTOCOL) != 0)
		error = ERROR_NON_EMPTY_GROUP;
	for (unsigned i = 0; !error && i < h->group.cnt; i++)
		is_known &= consumer_read_subscription(member_metadata(&h->group, h->group.v[i]),
						       &topics, NULL);
	groups_unhold(all, h);
	topic_refs_sort(&topics, TOPIC_BY_NAME);
	for (size_t i = 0; i < c->list.topic_cnt; i++)
		if (!is_known || buf_err(&topics) ||
		    topic_refs_find(&topics, c->list.topics[i].name))
			offset_list_fail(&c->list, &c->list.topics[i],
					 stored_deletion_error(q, c->list.topics[i].name,
							       ERROR_GROUP_SUBSCRIBED_TO_TOPIC));
	buf_fini(&topics);
	return error;
}

static int delete_offsets(struct call *q, struct commit *c)
{
	struct stored s = { 0 };
	int error = c->group.id.len && *c->group.name ? stored_authorize_deletion(q, c->group.name)
						      : ERROR_INVALID_GROUP_ID;

	if (!error)
		error = stored_read(q, c->group.name, GROUP_FILE_MEMBERS, &s);
	if (!error && s.report.head.exclusive.len && !claim_is_own(client_of(q)->kafka, &s.report))
		error = claim_holder(&s.report).len ? ERROR_NOT_COORDINATOR : ERROR_NON_EMPTY_GROUP;
	stored_fini(&s);
	if (!error)
		error = protect_subscribed(q, c);
	if (error)
		return error;
	change_all(q, c);
	/* Clients retry only if the whole request reports the error. */
	for (size_t i = 0; i < c->list.partition_cnt; i++)
		if (concerns_group(c->list.partitions[i].error))
			return c->list.partitions[i].error == ERROR_REQUEST_TIMED_OUT
				       ? ERROR_COORDINATOR_NOT_AVAILABLE
				       : c->list.partitions[i].error;
	return ERROR_NONE;
}

void call_offset_delete(struct call *q)
{
	struct commit c = { 0 };
	int error;

	in_group(q, &c.group);
	in_offset_list(q, &c.list);
	error = q->in.err ? ERROR_INVALID_REQUEST : delete_offsets(q, &c);
	out_error(q, error);
	out_i32(q, 0);
	out_offset_errors(q, error ? &(struct offset_list){ 0 } : &c.list);
	commit_fini(&c);
}
