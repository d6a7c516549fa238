/*
 * Describe-, Alter- and DeleteShareGroupOffsets. The start offsets of a queue are its committed
 * offsets, so these requests read its lag, seek, and delete offsets.
 */
#include "daemon/kafka/share/share_group.h"

#include "lib/base/array.h"
#include "lib/protocol/lag.h"
#include "lib/protocol/offset_list.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct offsets {
	struct group_job *job;
	struct word id;
	struct offset_list list;
	struct buf rows; /* struct lag_row: the partitions that have a start offset, sorted */
	struct be_why why;
};

static void in_offsets(struct group_job *j, struct offsets *ret)
{
	*ret = (struct offsets){ .job = j, .id = in_text(&j->q) };
	in_offset_list(&j->q, &ret->list);
}

static void offsets_fini(struct offsets *o)
{
	offset_list_fini(&o->list);
	buf_fini(&o->rows);
}

/* Returns NULL unless the topic exists, and the user may know that. */
static struct be_topic *find_topic(const struct offsets *o, struct word name)
{
	struct be_topic *t = request_find_topic(o->job->r, name);

	return t && request_may(o->job->r, t, ACL_DESCRIBE, 0) ? t : NULL;
}

static void out_topic(const struct offsets *o, struct word name)
{
	static const uint8_t unknown[16];
	const struct be_topic *t = find_topic(o, name);

	out_text(&o->job->q, name);
	buf_put(o->job->q.out, t ? t->id : unknown, sizeof(unknown));
}

/* ---- Start offsets ---- */

static size_t row_cnt(const struct offsets *o)
{
	return o->rows.len / sizeof(struct lag_row);
}

static struct lag_row *row_at(const struct offsets *o, size_t idx)
{
	return (struct lag_row *)o->rows.data + idx;
}

static int by_partition(const void *a, const void *b)
{
	const struct lag_row *x = a, *y = b;

	return word_compare(x->topic, y->topic)
		       ?: (x->partition > y->partition) - (x->partition < y->partition);
}

/* The index of the first row that is not before this partition. */
static size_t find_row(const struct offsets *o, struct word topic, int64_t partition)
{
	const struct lag_row key = { .topic = topic, .partition = partition };

	return ARRAY_SEARCH(i, 0, row_cnt(o), by_partition(row_at(o, i), &key) < 0);
}

static int read_rows(struct offsets *o)
{
	struct group_job *j = o->job;
	struct request *r = j->r;
	size_t cnt = 0;
	int err =
		coordinator_get_lag(&o->job->r->read, r->host->groups, j->group, &r->who, &o->rows);

	if (err == -EAGAIN)
		request_miss(r);
	if (err == -EAGAIN && r->owner)
		return group_job_wait(j);
	for (size_t i = 0; !err && i < row_cnt(o); i++)
		if (row_at(o, i)->committed != LAG_MISSING)
			*row_at(o, cnt++) = *row_at(o, i);
	o->rows.len = cnt * sizeof(struct lag_row);
	if (cnt)
		qsort(o->rows.data, cnt, sizeof(struct lag_row), by_partition);
	return group_error(err);
}

/* ---- DescribeShareGroupOffsets ---- */

static void out_start(const struct offsets *o, struct word topic, int32_t number)
{
	size_t idx = find_row(o, topic, number);
	const struct lag_row *row = idx < find_row(o, topic, number + 1LL) ? row_at(o, idx) : NULL;
	struct call *q = &o->job->q;

	out_i32(q, number);
	out_i64(q, row ? row->committed : -1);
	out_i32(q, 0); /* leader epoch */
	if (q->version >= 1)
		out_i64(q, row ? MAX(row->lag, -1) : -1);
	out_error(q, ERROR_NONE);
	out_str(q, NULL);
	out_tags(q);
}

static void out_listed_starts(const struct offsets *o)
{
	struct call *q = &o->job->q;

	out_cnt(q, (int32_t)o->list.topic_cnt);
	for (size_t i = 0; i < o->list.topic_cnt; i++) {
		const struct listed_topic *t = &o->list.topics[i];

		out_topic(o, t->name);
		out_cnt(q, (int32_t)(t->end - t->first));
		for (size_t k = t->first; k < t->end; k++)
			out_start(o, t->name, o->list.partitions[k].number);
		out_tags(q);
	}
}

static void out_all_starts(const struct offsets *o)
{
	struct call *q = &o->job->q;
	int32_t cnt = 0;

	for (size_t i = 0; i < row_cnt(o); i = find_row(o, row_at(o, i)->topic, INT64_MAX))
		cnt++;
	out_cnt(q, cnt);
	for (size_t i = 0, end; i < row_cnt(o);) {
		struct word topic = row_at(o, i)->topic;

		end = find_row(o, topic, INT64_MAX);
		out_topic(o, topic);
		out_cnt(q, (int32_t)(end - i));
		for (; i < end; i++)
			out_start(o, topic, (int32_t)row_at(o, i)->partition);
		out_tags(q);
	}
}

static void serve_describe(struct group_job *j)
{
	struct offsets o;
	int error;

	in_offsets(j, &o);
	error = share_open(j, o.id, ACL_DESCRIBE, MAY_READ, &o.why);
	if (!error && j->group->is_queue)
		error = read_rows(&o);
	/* As in Kafka, a group that is not a share group has no offsets. */
	if (error == ERROR_GROUP_ID_NOT_FOUND)
		error = ERROR_NONE;
	out_text(&j->q, o.id);
	if (error)
		out_cnt(&j->q, 0);
	else if (o.list.is_null)
		out_all_starts(&o);
	else
		out_listed_starts(&o);
	out_share_error(&j->q, error, &o.why);
	out_tags(&j->q);
	offsets_fini(&o);
}

static void skip(struct call *q)
{
	struct offset_list list;

	in_offset_list(q, &list);
	in_tags(q);
	offset_list_fini(&list);
}

void share_describe_offsets(struct request *r)
{
	group_job_each(r, serve_describe, skip, false);
}

/* ---- Changes ---- */

static int change_error(struct offsets *o, int err)
{
	switch (-err) {
	case 0:
		return ERROR_NONE;
	case EINPROGRESS:
		return group_job_wait(o->job);
	case EBUSY:
		return why_fail(&o->why, ERROR_NON_EMPTY_GROUP, "Group %s has members.",
				o->job->name);
	case ENOENT:
	case ESRCH:
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	case EINVAL:
		return ERROR_OFFSET_OUT_OF_RANGE;
	case EKEYREJECTED:
		return ERROR_TOPIC_AUTHORIZATION_FAILED;
	case EACCES:
	case EPERM:
		return ERROR_GROUP_AUTHORIZATION_FAILED;
	default:
		return request_change_error(err) == ERROR_REQUEST_TIMED_OUT
			       ? ERROR_REQUEST_TIMED_OUT
			       : ERROR_COORDINATOR_NOT_AVAILABLE;
	}
}

static int check_empty(struct offsets *o)
{
	return change_error(o, group_member_cnt(o->job->roster->core) ? -EBUSY : 0);
}

/* A write to `seek` fails as a whole, so each partition is checked before it gets a line. */
static int put_seeks(struct offsets *o, struct buf *lines)
{
	bool waits = false;

	for (size_t i = 0; i < o->list.partition_cnt; i++) {
		struct listed_partition *p = &o->list.partitions[i];
		const struct be_topic *t = find_topic(o, o->list.topics[p->topic].name);
		struct be_partition *part =
			t && topic_is_consumable(t) ? topic_partition(t, p->number) : NULL;

		if (!part)
			p->error = ERROR_UNKNOWN_TOPIC_OR_PARTITION;
		else if (request_find_end(o->job->r, part, p->offset))
			waits = true;
		else if (p->offset < 0 || is_past_end(part, p->offset))
			p->error = ERROR_OFFSET_OUT_OF_RANGE;
		else
			buf_printf(lines, "%s %d %lld\n", t->name, p->number, (long long)p->offset);
	}
	return waits ? -EINPROGRESS : buf_err(lines);
}

static int alter(struct offsets *o)
{
	struct group_job *j = o->job;
	struct buf lines = { 0 };
	int error = share_create(j, share_open(j, o->id, ACL_READ, MAY_WRITE, &o->why), &o->why);

	if (!error)
		error = change_error(o, put_seeks(o, &lines));
	/* A seek fails if the group has members. One that joins after the seek must not fail it. */
	if (!error && lines.len)
		error = change_error(o,
				     share_write(j, BE_GROUP_SEEK, word_of_buf(&lines), &o->why));
	else if (!error)
		error = check_empty(o);
	buf_fini(&lines);
	if (error != ERROR_OFFSET_OUT_OF_RANGE && error != ERROR_UNKNOWN_TOPIC_OR_PARTITION)
		return error;
	offset_list_fail(&o->list, error);
	return ERROR_NONE;
}

static void serve_alter(struct group_job *j)
{
	struct call *q = &j->q;
	struct offsets o;
	int error;

	in_offsets(j, &o);
	error = alter(&o);
	out_i32(q, 0); /* throttle time */
	out_share_error(q, error, &o.why);
	out_cnt(q, error ? 0 : (int32_t)o.list.topic_cnt);
	for (size_t i = 0; !error && i < o.list.topic_cnt; i++) {
		const struct listed_topic *t = &o.list.topics[i];

		out_topic(&o, t->name);
		out_cnt(q, (int32_t)(t->end - t->first));
		for (size_t k = t->first; k < t->end; k++) {
			out_i32(q, o.list.partitions[k].number);
			out_error(q, o.list.partitions[k].error);
			out_str(q, NULL);
			out_tags(q);
		}
		out_tags(q);
	}
	out_tags(q);
	offsets_fini(&o);
}

void share_alter_offsets(struct request *r)
{
	group_job_one(r, serve_alter);
}

static int delete_all(struct group_job *j, const struct be_topic *t)
{
	struct offset_change *v = calloc(t->part_cnt, sizeof(*v));
	int err = -ENOMEM;

	for (uint32_t i = 0; v && i < t->part_cnt; i++)
		v[i].part = t->parts[i];
	if (v)
		err = coordinator_delete_offsets(&j->r->read, j->r->host->groups, j->group, v,
						 t->part_cnt);
	j->has_offsets = true;
	free(v);
	return err;
}

static int delete_topic(struct offsets *o, struct word name)
{
	struct group_job *j = o->job;
	const struct request *r = j->r;
	const struct be_topic *t = request_find_topic(r, name);
	bool has_offsets = t && find_row(o, name, 0) < find_row(o, name, INT64_MAX);

	*o->why.text = '\0';
	/* As in Kafka, a denial comes first. The mode protects offsets only from a confined login.
	 */
	if (t && !request_permits(r, ACL_OBJECT(ACL_TOPIC, t), ACL_READ,
				  !has_offsets || host_confines(r->host, &r->who) ? MAY_READ : 0))
		return ERROR_TOPIC_AUTHORIZATION_FAILED;
	if (has_offsets)
		return change_error(o, delete_all(j, t));
	return why_fail(&o->why, ERROR_UNKNOWN_TOPIC_OR_PARTITION,
			"the group has no offsets for this topic");
}

static void serve_delete(struct group_job *j)
{
	struct call *q = &j->q;
	struct offsets o;
	int error;

	in_offsets(j, &o);
	error = share_open(j, o.id, ACL_DELETE, MAY_WRITE, &o.why);
	if (!error)
		error = j->group->is_queue ? check_empty(&o) ?: read_rows(&o)
					   : share_refuse_type(j, &o.why);
	out_i32(q, 0); /* throttle time */
	out_share_error(q, error, &o.why);
	out_cnt(q, error ? 0 : (int32_t)o.list.topic_cnt);
	for (size_t i = 0; !error && !j->is_waiting && i < o.list.topic_cnt; i++) {
		out_topic(&o, o.list.topics[i].name);
		out_share_error(q, delete_topic(&o, o.list.topics[i].name), &o.why);
		out_tags(q);
	}
	out_tags(q);
	offsets_fini(&o);
}

/* A repeated item does not find the offsets that its first attempt may have deleted. */
static void on_deleted(struct group_job *j)
{
	struct call result = j->q;

	cur_init(&result.in, j->q.out->data, j->q.out->len);
	cur_get(&result.in, 4 + 2); /* throttle time and error */
	in_text(&result);
	for (int32_t cnt = in_cnt(&result); j->attempt_cnt > 1 && cnt > 0 && !result.in.err;
	     cnt--) {
		in_text(&result);
		cur_get(&result.in, 16);
		if (in_i16(&result) == ERROR_UNKNOWN_TOPIC_OR_PARTITION)
			j->q.out->data[result.in.pos - 1] = ERROR_REQUEST_TIMED_OUT;
		in_text(&result);
		in_tags(&result);
	}
	group_job_put_result(j);
}

void share_delete_offsets(struct request *r)
{
	struct group_job *j = group_job_new(r, serve_delete);
	struct word item = call_rest(&r->q);

	if (j)
		group_job_send(j, in_text(&r->q), item, on_deleted);
}
