#include "gateway/kafka/groups/consumer_protocol.h"

/* Reads an array of topics with partitions. */
static void in_partitions(struct call *q, struct buf *topics, struct buf *lines)
{
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct word name = in_text(q);
		char topic[TOPIC_TEXT_LEN];
		int32_t partition = -1;

		for (int32_t i = in_cnt(q); i > 0 && !q->in.err; i--)
			partition = in_i32(q);
		if (q->in.err || partition < 0 || !topic_name_of(name, topic))
			continue;
		topic_refs_add(topics, name, NULL);
		if (lines)
			buf_printf(lines, "%s %d -\n", topic, partition);
	}
}

bool consumer_read_subscription(struct word subscription, struct buf *topics, struct buf *owned)
{
	struct call q = { 0 };

	cur_init(&q.in, subscription.text, subscription.len);
	q.version = in_i16(&q);
	for (int32_t cnt = in_cnt(&q); cnt > 0 && !q.in.err; cnt--) {
		struct word name = in_text(&q);
		char topic[TOPIC_TEXT_LEN];

		if (topics && topic_name_of(name, topic))
			topic_refs_add(topics, name, NULL);
	}
	if (owned && q.version >= 1) {
		in_bytes(&q); /* user data */
		in_partitions(&q, owned, NULL);
	}
	return !q.in.err;
}

void consumer_read_assignment(struct word assignment, struct buf *topics, struct buf *lines)
{
	struct call q = { 0 };

	cur_init(&q.in, assignment.text, assignment.len);
	in_i16(&q); /* version */
	in_partitions(&q, topics, lines);
}

void out_report_shares(struct call *q, const struct report *r, uint32_t slot, enum report_role role)
{
	const struct report_share *all;
	size_t cnt = report_find_shares(r, slot, role, &all), end;
	int32_t topic_cnt = 0;

	for (size_t i = 0; i < cnt; i++)
		topic_cnt += !i || all[i].topic != all[i - 1].topic;
	out_cnt(q, topic_cnt);
	for (size_t i = 0; i < cnt; i = end) {
		const struct report_topic *t = &r->topics[all[i].topic];

		for (end = i; end < cnt && all[end].topic == all[i].topic;)
			end++;
		if (q->key == API_CONSUMER_GROUP_DESCRIBE)
			buf_put(q->out, t->id, sizeof(t->id));
		out_text(q, t->name);
		out_cnt(q, (int32_t)(end - i));
		for (; i < end; i++)
			out_i32(q, (int32_t)all[i].partition);
		out_tags(q);
	}
}

void consumer_put_assignment(const struct report *r, uint32_t slot, struct buf *out)
{
	struct call q = { .out = out };

	out_i16(&q, 0); /* version */
	out_report_shares(&q, r, slot, REPORT_ASSIGNED);
	out_i32(&q, -1); /* no user data */
}
