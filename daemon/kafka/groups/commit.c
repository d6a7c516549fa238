/*
 * OffsetCommit and OffsetDelete.
 *
 * Clients keep their positions by topic name, so a member's offset for a topic that was deleted and
 * created again would skip records of the new topic. Such a commit is rejected.
 */
#include "daemon/kafka/groups/group_job.h"

#include "lib/protocol/offset_list.h"

#include <errno.h>
#include <stdlib.h>

/* A member's commit of up to this size is never throttled. It has about 900 partitions. */
#define SMALL_COMMIT_LEN (16 * KIB)

struct commit {
	struct offset_list list;
	struct offset_change *changes; /* owned; one for each partition of the list */
	struct roster_request w;
	struct roster_member *member;
};

static void in_commit(struct call *q, struct commit *c)
{
	in_offset_list(q, &c->list);
	c->changes = calloc(c->list.partition_cnt + 1, sizeof(*c->changes));
	if (!c->changes)
		q->in.err = -ENOMEM;
}

static void commit_fini(struct commit *c)
{
	offset_list_fini(&c->list);
	free(c->changes);
}

/* Only a rule can deny this. The topic's mode does not. */
static int find_topic(const struct request *r, const struct offset_list *l,
		      const struct listed_topic *key, struct be_topic **ret)
{
	struct be_topic *t =
		l->has_ids ? host_topic_by_id(r->host, key->id) : request_find_topic(r, key->name);

	if (!t || !topic_is_consumable(t))
		return !t && l->has_ids ? ERROR_UNKNOWN_TOPIC_ID : ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	*ret = t;
	return request_permits(r, ACL_OBJECT(ACL_TOPIC, t), ACL_READ,
			       host_confines(r->host, &r->who) ? MAY_READ : 0)
		       ? ERROR_NONE
		       : ERROR_TOPIC_AUTHORIZATION_FAILED;
}

/* Gives each partition of the list either an error or a change. */
static void find_partitions(const struct group_job *j, struct commit *c)
{
	struct offset_list *l = &c->list;
	struct buf subscribed = { 0 };
	bool deletes = j->q.key == API_OFFSET_DELETE;
	bool is_known = deletes && roster_get_subscribed(j->roster, &subscribed);

	for (size_t i = 0; i < l->topic_cnt; i++) {
		struct be_topic *t = NULL;
		int error = find_topic(j->r, l, &l->topics[i], &t);

		if (!error && deletes &&
		    (group_wants(j->roster->core, t->name) || !is_known ||
		     shares_have_topic(&subscribed, t->name)))
			error = ERROR_GROUP_SUBSCRIBED_TO_TOPIC;
		for (size_t k = l->topics[i].first; k < l->topics[i].end; k++) {
			struct listed_partition *p = &l->partitions[k];

			if (error)
				p->error = error;
			else if (!topic_partition(t, p->number))
				p->error = ERROR_UNKNOWN_TOPIC_OR_PARTITION;
			else if (p->metadata.len > OFFSET_METADATA_MAX)
				p->error = ERROR_OFFSET_METADATA_TOO_LARGE;
			else
				c->changes[k].part = topic_partition(t, p->number);
		}
	}
	buf_fini(&subscribed);
}

/* ---- OffsetCommit ---- */

static int check_change(const struct group_job *j, const struct commit *c, struct offset_change *o)
{
	static const struct group_who other = { .kind = GROUP_BY_OTHER };
	const struct be_topic *t = o->part->topic;
	char unused[SENTENCE_MAX];
	int error = ERROR_NONE;

	if (c->member)
		error = roster_check_offset(c->member, c->w.epoch, t->name, t->id, o->part->number);
	else if (group_check_commit(j->roster->core, &other, t->id, o->part->number,
				    o->commit.offset, unused))
		error = ERROR_UNKNOWN_MEMBER_ID;
	if (error)
		coordinator_count_fenced(j->r->host->groups);
	return error;
}

static int store(struct group_job *j, struct commit *c)
{
	bool waits = false, is_recreated = false;
	size_t cnt = c->list.partition_cnt;

	for (size_t i = 0; i < cnt; i++)
		waits |= c->changes[i].part &&
			 request_find_end(j->r, c->changes[i].part, c->list.partitions[i].offset);
	if (waits)
		return group_job_wait(j);
	for (size_t i = 0; i < cnt; i++) {
		struct listed_partition *p = &c->list.partitions[i];
		struct offset_change *o = &c->changes[i];

		if (!o->part)
			continue;
		o->commit = (struct kafka_commit){ .offset = p->offset,
						   .leader_epoch = p->leader_epoch,
						   .is_past_end = is_past_end(o->part, p->offset),
						   .metadata = p->metadata };
		p->error = check_change(j, c, o);
		if (p->error == ERROR_UNKNOWN_TOPIC_ID) {
			p->error = ERROR_UNKNOWN_TOPIC_OR_PARTITION;
			is_recreated = true;
		}
		if (p->error)
			o->part = NULL;
	}
	j->has_offsets = true;
	if (is_recreated)
		roster_on_recreated(j->roster, &c->w);
	return coordinator_commit(&j->r->read, j->r->host->groups, j->group, c->changes, cnt) ||
			       group_job_settle(j, ERROR_NONE)
		       ? ERROR_REQUEST_TIMED_OUT
		       : ERROR_NONE;
}

static int commit(struct group_job *j, struct word id, struct commit *c)
{
	int error = group_job_open(j, id, c->w.epoch < 0 ? GROUP_TO_CREATE : GROUP_TO_USE);

	if (error == ERROR_GROUP_ID_NOT_FOUND && j->q.version < 9)
		return ERROR_ILLEGAL_GENERATION;
	if (error)
		return error;
	if (j->group->is_queue)
		return ERROR_GROUP_ID_NOT_FOUND;
	if (j->has_created)
		group_job_label(j, false, word_of(""));
	/* Anyone may commit to a group without Kafka members. */
	if (c->w.epoch >= 0 || j->roster->cnt)
		error = roster_check_commit(j->roster, &c->w, false, &c->member);
	if (!error && !c->member)
		error = group_job_take_turn(j);
	else if (!error && j->q.in.len > SMALL_COMMIT_LEN)
		error = group_job_skip_turn(j);
	if (error)
		return error;
	find_partitions(j, c);
	return store(j, c);
}

static void serve_commit(struct group_job *j)
{
	struct commit c = { .w = group_job_request(j) };
	struct call *q = &j->q;
	struct word id = in_text(q);

	c.w.epoch = in_i32(q);
	c.w.text[MEMBER_ID] = in_text(q);
	if (q->version >= 7)
		c.w.text[MEMBER_INSTANCE] = in_text(q);
	if (q->version <= 4)
		in_i64(q); /* retention time: the broker's setting decides instead */
	in_commit(q, &c);
	if (!q->in.err)
		offset_list_fail(&c.list, commit(j, id, &c));
	if (q->version >= 3)
		out_i32(q, 0);
	out_offset_errors(q, &c.list);
	out_tags(q);
	commit_fini(&c);
}

void groups_commit(struct request *r)
{
	group_job_one(r, serve_commit);
}

/* ---- OffsetDelete ---- */

static int delete_offsets(struct group_job *j, struct word id, struct commit *c)
{
	int error = id.len ? group_job_open(j, id, GROUP_TO_FIND) : ERROR_INVALID_GROUP_ID;
	const struct roster *r = j->roster;

	if ((!error || error == ERROR_GROUP_ID_NOT_FOUND) &&
	    !group_job_permits(j, j->group, ACL_DELETE, MAY_WRITE | MAY_SEARCH))
		return ERROR_GROUP_AUTHORIZATION_FAILED;
	if (error)
		return error;
	if (group_exclusive(r->core) && (!r->cnt || !word_is(r->type, CONSUMER_PROTOCOL)))
		return ERROR_NON_EMPTY_GROUP;
	find_partitions(j, c);
	j->has_offsets = true;
	return group_error(coordinator_delete_offsets(&j->r->read, j->r->host->groups, j->group,
						      c->changes, c->list.partition_cnt));
}

static void serve_delete(struct group_job *j)
{
	struct call *q = &j->q;
	struct word id = in_text(q);
	struct commit c = { 0 };
	int error;

	in_commit(q, &c);
	error = q->in.err ? ERROR_INVALID_REQUEST : delete_offsets(j, id, &c);
	out_error(q, error);
	out_i32(q, 0); /* throttle time */
	out_offset_errors(q, error ? &(struct offset_list){ 0 } : &c.list);
	commit_fini(&c);
}

void groups_delete_offsets(struct request *r)
{
	group_job_one(r, serve_delete);
}
