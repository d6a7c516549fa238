/*
 * Describe-, Alter- and DeleteShareGroupOffsets. A queue's start offsets are its committed offsets,
 * so these requests use `lag`, `seek` and the deletion of offsets.
 */
#include "lib/protocol/offset_list.h"
#include "programs/kafka/limits.h"
#include "programs/kafka/share/share.h"
#include "programs/kafka/share/share_group.h"
#include "programs/kafka/topic_id.h"

#include "lib/base/array.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A line of `lag` that has a start offset. */
struct start {
	struct word topic;
	int32_t number;
	int64_t off, lag;
};

struct offsets {
	struct group_ref group;
	struct offset_list list;
	struct buf refs;   /* the topics, as a set of topic_id.h */
	struct buf text;   /* of `lag` */
	struct buf starts; /* struct start, sorted; they borrow from text */
	struct refusal why;
};

static void offsets_fini(struct offsets *o)
{
	offset_list_fini(&o->list);
	buf_fini(&o->refs);
	buf_fini(&o->text);
	buf_fini(&o->starts);
}

static size_t start_cnt(const struct offsets *o)
{
	return o->starts.len / sizeof(struct start);
}

static const struct start *start_at(const struct offsets *o, size_t idx)
{
	return (const struct start *)o->starts.data + idx;
}

static int by_partition(const void *a, const void *b)
{
	const struct start *x = a, *y = b;
	int order = word_compare(x->topic, y->topic);

	return order ? order : (x->number > y->number) - (x->number < y->number);
}

/* The index of the first start that is not before this partition. */
static size_t find_start(const struct offsets *o, struct word topic, int32_t number)
{
	const struct start key = { .topic = topic, .number = number };

	return ARRAY_SEARCH(i, 0, start_cnt(o), by_partition(start_at(o, i), &key) < 0);
}

static bool is_of_topic(const struct offsets *o, size_t idx, struct word topic)
{
	return idx < start_cnt(o) && !word_compare(start_at(o, idx)->topic, topic);
}

static int read_starts(const struct call *q, struct offsets *o)
{
	struct word line, w[5];

	if (!mount_read(&client_of(q)->kafka->mount, &o->text, &o->why, "groups/%s/lag",
			o->group.name))
		return error_of_group(o->why.err);
	for (size_t pos = 0; text_line(&o->text, &pos, &line);) {
		size_t cnt = 0;

		while (cnt < ARRAY_CNT(w) && text_word(&line, &w[cnt]))
			cnt++;
		if (cnt < ARRAY_CNT(w) || w[0].len > TOPIC_NAME_MAX || !word_is_int(w[2]))
			continue;
		buf_put(&o->starts,
			&(struct start){ w[0], (int32_t)word_uint(w[1]), (int64_t)word_uint(w[2]),
					 word_is_int(w[4]) ? (int64_t)word_uint(w[4]) : -1 },
			sizeof(struct start));
	}
	if (o->starts.len)
		qsort(o->starts.data, start_cnt(o), sizeof(struct start), by_partition);
	return buf_err(&o->starts) ? ERROR_COORDINATOR_NOT_AVAILABLE : ERROR_NONE;
}

static int resolve(const struct call *q, struct offsets *o)
{
	char name[TOPIC_TEXT_LEN];

	for (size_t i = 0; i < o->list.topic_cnt; i++)
		if (topic_name_of(o->list.topics[i].name, name))
			topic_refs_add(&o->refs, word_of(name), NULL);
	for (size_t i = 0; o->list.is_null && i < start_cnt(o); i++)
		if (!i || !is_of_topic(o, i - 1, start_at(o, i)->topic))
			topic_refs_add(&o->refs, start_at(o, i)->topic, NULL);
	return topic_refs_resolve(client_of(q), &o->refs, TOPIC_BY_NAME)
		       ? ERROR_NONE
		       : ERROR_COORDINATOR_NOT_AVAILABLE;
}

static void out_topic(struct call *q, const struct offsets *o, struct word name)
{
	const struct topic_ref *ref = topic_refs_find(&o->refs, name);

	out_text(q, name);
	if (ref)
		buf_put(q->out, ref->id, TOPIC_ID_LEN);
	else
		buf_put_zero(q->out, TOPIC_ID_LEN);
}

static int in_offsets(struct call *q, struct offsets *o)
{
	in_group(q, &o->group);
	in_offset_list(q, &o->list);
	return q->in.err || !o->group.id.len || !*o->group.name ? ERROR_INVALID_GROUP_ID
								: ERROR_NONE;
}

/* ---- DescribeShareGroupOffsets ---- */

static void out_start(struct call *q, const struct offsets *o, struct word topic, int32_t number)
{
	size_t idx = find_start(o, topic, number);
	bool is_found = is_of_topic(o, idx, topic) && start_at(o, idx)->number == number;

	out_i32(q, number);
	out_i64(q, is_found ? start_at(o, idx)->off : -1);
	out_i32(q, 0); /* leader epoch */
	if (q->version >= 1)
		out_i64(q, is_found ? start_at(o, idx)->lag : -1);
	out_error(q, ERROR_NONE);
	out_str(q, NULL);
	out_tags(q);
}

static void out_listed_starts(struct call *q, const struct offsets *o)
{
	out_cnt(q, (int32_t)o->list.topic_cnt);
	for (size_t i = 0; i < o->list.topic_cnt; i++) {
		const struct listed_topic *t = &o->list.topics[i];

		out_topic(q, o, t->name);
		out_cnt(q, (int32_t)(t->end - t->first));
		for (size_t k = t->first; k < t->end; k++)
			out_start(q, o, t->name, o->list.partitions[k].number);
		out_tags(q);
	}
}

static void out_all_starts(struct call *q, const struct offsets *o)
{
	out_cnt(q, (int32_t)topic_refs_cnt(&o->refs));
	for (size_t i = 0, end; i < start_cnt(o); i = end) {
		struct word topic = start_at(o, i)->topic;

		end = find_start(o, topic, INT32_MAX);
		out_topic(q, o, topic);
		out_cnt(q, (int32_t)(end - i));
		for (; i < end; i++)
			out_start(q, o, topic, start_at(o, i)->number);
		out_tags(q);
	}
}

/* As in Kafka, a group that is not a share group has no offsets. */
static void describe(struct call *q)
{
	struct offsets o = { 0 };
	int error = in_offsets(q, &o);

	in_tags(q);
	if (!error)
		error = share_group_read(q, o.group.name, NULL, &o.why);
	if (!error)
		error = read_starts(q, &o);
	if (!error || error == ERROR_GROUP_ID_NOT_FOUND)
		error = resolve(q, &o);
	out_text(q, o.group.id);
	if (error)
		out_cnt(q, 0);
	else if (o.list.is_null)
		out_all_starts(q, &o);
	else
		out_listed_starts(q, &o);
	out_share_error(q, error, &o.why);
	out_tags(q);
	offsets_fini(&o);
}

void call_share_describe_offsets(struct call *q)
{
	int32_t cnt = in_cnt(q);

	out_i32(q, 0);
	out_cnt(q, MAX(cnt, 0));
	while (cnt-- > 0 && !q->in.err) {
		describe(q);
		/* A small request can name one large group many times. */
		if (q->out->len > KAFKA_REQUEST_MAX)
			q->in.err = -ENOMEM;
	}
	out_tags(q);
}

/* ---- Changes ---- */

static int change_error(int err)
{
	switch (err) {
	case EBUSY:
		return ERROR_NON_EMPTY_GROUP;
	case ENOENT:
	case ESRCH:
		return ERROR_UNKNOWN_TOPIC_OR_PARTITION;
	case EINVAL:
	case ERANGE:
		return ERROR_OFFSET_OUT_OF_RANGE;
	case EKEYREJECTED:
		return ERROR_TOPIC_AUTHORIZATION_FAILED;
	case EACCES:
	case EPERM:
		return ERROR_GROUP_AUTHORIZATION_FAILED;
	default:
		return refusal_outcome(err) == OUTCOME_NOT_DONE ? ERROR_COORDINATOR_NOT_AVAILABLE
								: ERROR_REQUEST_TIMED_OUT;
	}
}

static int check_empty(const struct call *q, struct offsets *o)
{
	struct buf names = { 0 };
	int error = ERROR_NONE;
	char path[TOPIC_TEXT_LEN + sizeof("groups//members")];

	snprintf(path, sizeof(path), "groups/%s/members", o->group.name);
	if (!mount_list(&client_of(q)->kafka->mount, &names, &o->why, path)) {
		error = error_of_group(o->why.err);
	} else if (names.len) {
		refuse(&o->why, EBUSY, "Group %s has members.", o->group.name);
		error = ERROR_NON_EMPTY_GROUP;
	}
	buf_fini(&names);
	return error;
}

/* Seeks the partitions from *idx on that fit into one write, up to max, and advances *idx. */
static int seek_some(const struct call *q, struct offsets *o, size_t *idx, size_t max)
{
	struct buf lines = { 0 };
	int error = ERROR_NONE;

	for (; max && *idx < o->list.partition_cnt && lines.len < ATOMIC_WRITE_MAX / 2;
	     max--, ++*idx) {
		const struct listed_partition *p = &o->list.partitions[*idx];
		struct word topic = o->list.topics[p->topic].name;

		if (!p->error)
			buf_printf(&lines, "%.*s %d %lld\n", (int)topic.len, topic.text, p->number,
				   (long long)p->offset);
	}
	if (buf_err(&lines))
		error = ERROR_COORDINATOR_NOT_AVAILABLE;
	else if (lines.len && !mount_write(&client_of(q)->kafka->mount, &lines, &o->why,
					   "groups/%s/seek", o->group.name))
		error = change_error(o->why.err);
	buf_fini(&lines);
	return error;
}

/* After a failure that concerns one partition, ever smaller writes find that partition. Returns an
 * error that concerns the whole group. */
static int seek_all(const struct call *q, struct offsets *o)
{
	struct offset_list *l = &o->list;

	for (size_t i = 0; i < l->partition_cnt; i++) {
		struct listed_partition *p = &l->partitions[i];
		const struct topic_ref *ref = topic_refs_find(&o->refs, l->topics[p->topic].name);

		if (!ref || p->number < 0 || p->number >= ref->partition_cnt)
			p->error = ERROR_UNKNOWN_TOPIC_OR_PARTITION;
		else if (p->offset < 0)
			p->error = ERROR_OFFSET_OUT_OF_RANGE;
	}
	for (size_t first = 0, max = l->partition_cnt; first < l->partition_cnt;) {
		size_t end = first;
		int error = seek_some(q, o, &end, max);

		if (error && error != ERROR_OFFSET_OUT_OF_RANGE &&
		    error != ERROR_UNKNOWN_TOPIC_OR_PARTITION)
			return first ? ERROR_REQUEST_TIMED_OUT : error;
		if (error && end - first > 1) {
			max = (end - first) / 2;
			continue;
		}
		if (error)
			l->partitions[first].error = error;
		first = end;
		max = MIN(2 * max, l->partition_cnt);
	}
	return ERROR_NONE;
}

void call_share_alter_offsets(struct call *q)
{
	struct offsets o = { 0 };
	int error = in_offsets(q, &o);

	if (!error)
		error = login_authorize_group(q, o.group.name, W_OK);
	if (!error)
		error = share_group_create(q, &o.group, &o.why);
	if (!error)
		error = check_empty(q, &o);
	if (!error)
		error = resolve(q, &o);
	if (!error)
		error = seek_all(q, &o);
	out_i32(q, 0);
	out_share_error(q, error, &o.why);
	out_cnt(q, error ? 0 : (int32_t)o.list.topic_cnt);
	for (size_t i = 0; !error && i < o.list.topic_cnt; i++) {
		const struct listed_topic *t = &o.list.topics[i];

		out_topic(q, &o, t->name);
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

/* Tries an empty deletion, and leaves any other failure than a denial to the real one. */
static int authorize_deletion(const struct call *q, const char *group)
{
	uint8_t kind = GROUP_CHANGE_DELETE;
	int err = share_group_change(q, group, &(struct buf){ .data = &kind, .len = 1 });

	return err == EACCES || err == EPERM ? ERROR_GROUP_AUTHORIZATION_FAILED : ERROR_NONE;
}

/* As in Kafka, a client that may not read the topic gets TOPIC_AUTHORIZATION_FAILED instead. */
static int deletion_error(const struct call *q, struct word topic, int error)
{
	struct refusal r = { 0 };
	char name[TOPIC_TEXT_LEN];

	if (!client_of(q)->user || !topic_name_of(topic, name) ||
	    mount_permits(&client_of(q)->kafka->mount, R_OK, &r, "topics/%s/0", name))
		return error;
	return r.err == EACCES ? ERROR_TOPIC_AUTHORIZATION_FAILED : error;
}

static int delete_topic(const struct call *q, struct offsets *o, struct word topic)
{
	size_t first = find_start(o, topic, 0), idx = first;
	struct buf change = { 0 };
	int error = ERROR_NONE;

	o->why = (struct refusal){ 0 };
	if (!is_of_topic(o, idx, topic)) {
		error = deletion_error(q, topic, ERROR_UNKNOWN_TOPIC_OR_PARTITION);
		if (error == ERROR_UNKNOWN_TOPIC_OR_PARTITION)
			refuse(&o->why, ENOENT, "the group has no offsets for this topic");
		return error;
	}
	while (!error && is_of_topic(o, idx, topic)) {
		size_t begin = idx;
		int err;

		buf_reset(&change);
		buf_put_u8(&change, GROUP_CHANGE_DELETE);
		for (; is_of_topic(o, idx, topic) && change.len < ATOMIC_WRITE_MAX / 2; idx++)
			group_entry_put(
				&(struct group_entry){ .topic = topic,
						       .partition =
							       (uint32_t)start_at(o, idx)->number },
				&change);
		err = share_group_change(q, o->group.name, &change);
		if (err)
			error = begin == first ? change_error(err) : ERROR_REQUEST_TIMED_OUT;
	}
	buf_fini(&change);
	return error;
}

void call_share_delete_offsets(struct call *q)
{
	struct offsets o = { 0 };
	int error = in_offsets(q, &o);

	if (!error)
		error = authorize_deletion(q, o.group.name);
	if (!error)
		error = share_group_read(q, o.group.name, NULL, &o.why);
	if (!error)
		error = check_empty(q, &o);
	if (!error)
		error = read_starts(q, &o);
	if (!error)
		error = resolve(q, &o);
	out_i32(q, 0);
	out_share_error(q, error, &o.why);
	out_cnt(q, error ? 0 : (int32_t)o.list.topic_cnt);
	for (size_t i = 0; !error && i < o.list.topic_cnt; i++) {
		out_topic(q, &o, o.list.topics[i].name);
		out_share_error(q, delete_topic(q, &o, o.list.topics[i].name), &o.why);
		out_tags(q);
	}
	out_tags(q);
	offsets_fini(&o);
}
