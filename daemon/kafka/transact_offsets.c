/* TxnOffsetCommit. The group's coordinator checks the member (coordinator_sender.c). */
#include "daemon/coordinators/core/request.h"
#include "daemon/coordinators/groups/members/coordinator_roster.h"
#include "daemon/coordinators/groups/offsets/hold_message.h"
#include "daemon/kafka/transact.h"
#include "daemon/kafka/transact_job.h"
#include "lib/base/assert.h"
#include "lib/protocol/group_label.h"

#include <errno.h>

struct offsets_job {
	struct transact_job job;
	char group[TOPIC_TEXT_LEN]; /* empty if the name is invalid */
	struct word group_id;	    /* empty if it equals the name */
	bool is_member;
	struct roster_request sender;
	enum { GROUP_UNCHANGED, GROUP_CREATED, GROUP_CONFIGURED, GROUP_LABELED } progress;
	bool waits;	   /* for the end of a partition */
	int error;	   /* for all partitions */
	struct buf errors; /* otherwise: one byte for each */
	struct buf entries;
	uint32_t cnt;
	struct txn_hold *hold; /* owned until it is staged */
};

struct offset_entry {
	struct topic_key topic;
	int32_t partition;
	struct kafka_commit commit;
};

/* Returns the entry's error code. idx counts the entries of the request. */
typedef int visit_fn(struct request *r, const struct offset_entry *e, size_t idx);

/* Decodes the request, and writes a response with the errors that `visit` returns. */
static void walk(struct request *r, visit_fn *visit)
{
	struct offsets_job *o = r->state;
	struct call *q = &r->q;
	struct offset_entry e = { 0 };
	int32_t topic_cnt;
	size_t idx = 0;

	transact_in_id(r, &o->job);
	o->group_id = in_text(q);
	if (!group_name_of(o->group_id, o->group))
		*o->group = '\0';
	if (word_is(o->group_id, o->group))
		o->group_id.len = 0;
	transact_in_producer(r, &o->job);
	if (q->version >= 3) {
		o->sender.epoch = in_i32(q);
		o->sender.text[MEMBER_ID] = in_text(q);
		o->sender.text[MEMBER_INSTANCE] = in_text(q);
		o->is_member = o->sender.epoch >= 0;
	}
	topic_cnt = in_cnt(q);
	out_i32(q, 0); /* throttle time */
	out_cnt(q, topic_cnt);
	for (; topic_cnt > 0 && !q->in.err; topic_cnt--) {
		int32_t cnt;

		in_topic_key(q, false, &e.topic);
		out_topic_key(q, false, &e.topic);
		cnt = in_cnt(q);
		out_cnt(q, cnt);
		for (; cnt > 0 && !q->in.err; cnt--) {
			e.partition = in_i32(q);
			e.commit.offset = in_i64(q);
			e.commit.leader_epoch = q->version >= 2 ? in_i32(q) : -1;
			e.commit.metadata = in_text(q);
			in_tags(q);
			out_i32(q, e.partition);
			out_error(q, visit ? visit(r, &e, idx++) : ERROR_NONE);
			out_tags(q);
		}
		in_tags(q);
		out_tags(q);
	}
	out_tags(q);
}

static int check_entry(const struct request *r, const struct offset_entry *e, struct be_topic **ret)
{
	int error = request_topic(r, &e->topic, ACL_READ, MAY_READ, ret);

	if (error)
		return error;
	if (!topic_is_consumable(*ret) || !topic_partition(*ret, e->partition))
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	return e->commit.metadata.len > OFFSET_METADATA_MAX ? ERROR_OFFSET_METADATA_TOO_LARGE
							    : ERROR_NONE;
}

/* Starts to find the current end of the entry's partition, if its offset may be past it. */
static int find_end(struct request *r, const struct offset_entry *e, size_t idx)
{
	struct offsets_job *o = r->state;
	struct be_topic *t;

	if (!check_entry(r, e, &t))
		o->waits |= request_find_end(r, topic_partition(t, e->partition), e->commit.offset);
	return ERROR_NONE;
}

static int collect(struct request *r, const struct offset_entry *e, size_t idx)
{
	struct offsets_job *o = r->state;
	struct kafka_commit k = e->commit;
	struct be_topic *t;
	int error = check_entry(r, e, &t);

	if (!error)
		k.is_past_end = is_past_end(topic_partition(t, e->partition), k.offset);
	buf_put_u8(&o->errors, (uint8_t)error);
	if (!error)
		coordinator_encode_offset(t, (uint32_t)e->partition, &k, &o->entries);
	o->cnt += !error;
	return error;
}

/* A missing group is created with commit=manual, so that reading its files commits nothing. Returns
 * -EINPROGRESS until that is done. */
static int find_group(struct request *r, struct offsets_job *o, struct be_group **ret)
{
	struct coordinator *c = r->host->groups;
	int err = 0;

	*ret = coordinator_find(c, o->group);
	if (!*ret && o->progress == GROUP_UNCHANGED) {
		if (!request_permits(r, ACL_NEW(ACL_GROUP, o->group), ACL_READ, 0) ||
		    !request_permits(r, ACL_NEW(ACL_GROUP, o->group), ACL_CREATE, 0))
			return 0;
		o->progress = GROUP_CREATED;
		err = coordinator_create_as(c, &r->who, o->group, o->job.umask, request_token(r));
	} else if (*ret && o->progress == GROUP_CREATED && !r->err) {
		o->progress = GROUP_CONFIGURED;
		err = coordinator_configure_as(c, &r->who, *ret, word_of("commit=manual\n"),
					       request_token(r));
	} else if (*ret && o->progress == GROUP_CONFIGURED) {
		o->progress = GROUP_LABELED;
		/* Without the label, Kafka clients only see another name or type in listings. */
		(void)!coordinator_set_label(r->host->groups, *ret,
					     &(struct group_label){ .id = o->group_id });
	}
	if (request_count(r, err) == -EINPROGRESS)
		return err;
	return *ret || err == -EDQUOT ? 0 : -EHOSTUNREACH;
}

static int reject(struct offsets_job *o, int error)
{
	o->error = error;
	return 0;
}

static int check_membership(const struct request *r, struct offsets_job *o, int err)
{
	if (!sender_error(err))
		return err;
	return r->q.version < 3 ? -ECONNABORTED : reject(o, sender_error(err));
}

/* The group's coordinator checks the member. */
static int hold_offsets(struct request *r, struct offsets_job *o, const struct be_group *g)
{
	struct hold_message m = { .op = HOLD_ENTRIES,
				  .flags = o->is_member ? HOLD_IS_MEMBER : 0,
				  .cnt = o->cnt,
				  .words = r->q.client_id,
				  .data = { (const char *)o->entries.data, o->entries.len } };

	/* A hold is one record, in which each entry also has its order. */
	if (o->entries.len + o->cnt * sizeof(uint64_t) > SCALED(CLIENT_BATCH_MAX))
		return reject(o, ERROR_INVALID_COMMIT_OFFSET_SIZE);
	state_charge(r, o->entries.len);
	if (o->progress == GROUP_LABELED && o->group_id.len <= UINT16_MAX) {
		m.flags |= HOLD_SETS_LABEL;
		m.label = o->group_id;
	}
	return request_count(r, transactions_hold_offsets(o->job.all, &o->job.client, g, &m,
							  request_token(r), &o->hold));
}

static int stage_hold(struct request *r, struct offsets_job *o)
{
	int err = transactions_stage_hold(o->job.all, &o->job.client, o->hold);

	if (!err)
		o->hold = NULL;
	return check_membership(r, o, err);
}

static int run_offsets(struct request *r, struct transact_job *job)
{
	struct offsets_job *o = CONTAINER_OF(job, struct offsets_job, job);
	bool uses_holds = transactions_use_holds(job->all);
	struct be_group *g;
	uint64_t member;
	int err = transactions_check_open(job->all, &job->client);

	transactions_note_offsets(job->all, &job->client, true);
	/* The request may have been copied since it was last decoded. */
	walk(r, NULL);
	request_rewind(r);
	if (!err && o->hold)
		return stage_hold(r, o);
	if (!err && !*o->group)
		return reject(o, ERROR_INVALID_GROUP_ID);
	if (!err)
		err = find_group(r, o, &g);
	if (err)
		return err;
	if (!g || !request_permits(r, ACL_OBJECT(ACL_GROUP, g), ACL_READ, MAY_WRITE | MAY_SEARCH))
		return reject(o, ERROR_GROUP_AUTHORIZATION_FAILED);
	o->waits = false;
	walk(r, find_end);
	if (o->waits)
		return -EINPROGRESS;
	request_rewind(r);
	/* The offsets are collected once, so each result belongs to the right partition. */
	ASSERT(!o->cnt && !o->errors.len);
	walk(r, collect);
	if (buf_err(&o->errors) || buf_err(&o->entries))
		return -ENOMEM;
	if (o->cnt && uses_holds)
		return hold_offsets(r, o, g);
	if (!uses_holds)
		err = coordinator_check_member(r->host->groups, g, r->q.client_id, o->is_member,
					       word_of_buf(&o->entries));
	if (err)
		return check_membership(r, o, err);
	member = o->is_member ? sender_member(r->q.client_id) : 0;
	return o->cnt ? transactions_stage_offsets(job->all, &job->client, g, member, &o->entries)
		      : 0;
}

static int result_of(struct request *r, const struct offset_entry *e, size_t idx)
{
	const struct offsets_job *o = r->state;

	if (o->job.err == -EMSGSIZE)
		return ERROR_INVALID_COMMIT_OFFSET_SIZE;
	if (o->job.err)
		return transact_error(r, o->job.err);
	ASSERT(o->error || idx < o->errors.len);
	return o->error ? o->error : o->errors.data[idx];
}

static void respond_offsets(struct request *r, struct transact_job *job)
{
	walk(r, result_of);
}

static void offsets_fini(struct request *r, struct transact_job *job)
{
	struct offsets_job *o = CONTAINER_OF(job, struct offsets_job, job);

	txn_hold_free(o->hold);
	buf_fini(&o->errors);
	buf_fini(&o->entries);
}

static void name_sender(struct request *r, const struct offsets_job *o)
{
	struct buf words = { 0 };

	sender_put_words(&o->sender, &words);
	/* The words replace the client ID, and their readers ignore what follows them. */
	if (transact_is_streams(&r->q))
		buf_put_str(&words, STREAMS_MARK);
	r->q.in.err = words.len > INT16_MAX ? -EMSGSIZE : buf_err(&words);
	if (!r->q.in.err)
		request_set_client_id(r, word_of_buf(&words));
	buf_fini(&words);
}

void transact_commit_offsets(struct request *r)
{
	static const struct transact_ops ops = { .run = run_offsets,
						 .respond = respond_offsets,
						 .fini = offsets_fini };
	struct offsets_job *o = transact_job_new(r, sizeof(*o), &ops);

	if (!o)
		return;
	walk(r, NULL);
	if (o->is_member && !r->q.in.err && !forward_origin(r))
		name_sender(r, o);
	transact_start(r);
}
