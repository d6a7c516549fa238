#include "lib/protocol/offset_list.h"

#include <errno.h>

static struct listed_partition in_partition(struct call *q)
{
	struct listed_partition p = { .number = in_i32(q), .leader_epoch = -1 };

	if (q->key == API_OFFSET_FETCH || q->key == API_OFFSET_DELETE ||
	    q->key == API_DESCRIBE_SHARE_GROUP_OFFSETS)
		return p;
	p.offset = in_i64(q);
	if (q->key == API_OFFSET_COMMIT && q->version >= 6)
		p.leader_epoch = in_i32(q);
	if (q->key != API_ALTER_SHARE_GROUP_OFFSETS)
		p.metadata = in_text(q);
	in_tags(q);
	return p;
}

static void in_topic(struct call *q, struct offset_list *l)
{
	struct listed_topic t = { .name = word_of(""), .first = l->partition_cnt };
	int32_t cnt;

	if (l->has_ids)
		in_id(q, t.id);
	else
		t.name = in_text(q);
	cnt = q->key == API_DELETE_SHARE_GROUP_OFFSETS ? 0 : in_cnt(q);
	if (!t.name.text)
		q->in.err = -EBADMSG;
	else if (cnt > (int32_t)(OFFSET_LIST_MAX - l->partition_cnt))
		q->in.err = -EMSGSIZE;
	for (; cnt > 0 && !q->in.err; cnt--, l->partition_cnt++) {
		struct listed_partition p = in_partition(q);

		p.topic = l->topic_cnt;
		buf_put(&l->partition_array, &p, sizeof(p));
	}
	in_tags(q);
	t.end = l->partition_cnt;
	buf_put(&l->topic_array, &t, sizeof(t));
	l->topic_cnt++;
}

void in_offset_list(struct call *q, struct offset_list *ret)
{
	int32_t cnt = in_cnt(q);

	*ret = (struct offset_list){ .is_null = cnt < 0, .has_ids = q->version >= 10 };
	if (cnt > (int32_t)OFFSET_LIST_MAX)
		q->in.err = -EMSGSIZE;
	for (; cnt > 0 && !q->in.err; cnt--)
		in_topic(q, ret);
	if (buf_err(&ret->topic_array) || buf_err(&ret->partition_array))
		q->in.err = -ENOMEM;
	if (q->in.err)
		ret->topic_cnt = ret->partition_cnt = 0;
	ret->topics = (void *)ret->topic_array.data;
	ret->partitions = (void *)ret->partition_array.data;
}

void offset_list_fini(struct offset_list *l)
{
	buf_fini(&l->topic_array);
	buf_fini(&l->partition_array);
}

void offset_list_fail(struct offset_list *l, int error)
{
	for (size_t i = 0; i < l->partition_cnt; i++)
		if (!l->partitions[i].error)
			l->partitions[i].error = error;
}

void out_listed_topic(struct call *q, const struct offset_list *l, const struct listed_topic *t)
{
	if (l->has_ids)
		buf_put(q->out, t->id, sizeof(t->id));
	else
		out_text(q, t->name);
}

void out_offset_errors(struct call *q, const struct offset_list *l)
{
	out_cnt(q, (int32_t)l->topic_cnt);
	for (size_t i = 0; i < l->topic_cnt; i++) {
		const struct listed_topic *t = &l->topics[i];

		out_listed_topic(q, l, t);
		out_cnt(q, (int32_t)(t->end - t->first));
		for (size_t k = t->first; k < t->end; k++) {
			out_i32(q, l->partitions[k].number);
			out_error(q, l->partitions[k].error);
			out_tags(q);
		}
		out_tags(q);
	}
}
