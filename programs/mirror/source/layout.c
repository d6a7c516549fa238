#include "programs/mirror/source/layout.h"

#include "lib/base/sort.h"
#include "lib/protocol/api.h"

#include <errno.h>
#include <stdlib.h>

/* A topic takes several times more memory here than in the response. */
#define TOPICS_MAX (1U << 20)
#define CONSUMER_ID (-1)

bool layout_has_id(const uint8_t id[16])
{
	return le64_load(id) || le64_load(id + 8);
}

bool layout_is_address(const struct layout_broker *b)
{
	for (size_t i = 0; i < b->host.len; i++)
		if (b->host.text[i] <= ' ' || b->host.text[i] > '~')
			return false;
	return b->id >= 0 && b->host.len && b->host.len <= LAYOUT_HOST_MAX && b->port > 0 &&
	       b->port <= UINT16_MAX;
}

static int compare_partitions(const void *left, const void *right)
{
	const struct layout_partition *a = left, *b = right;

	return (a->number > b->number) - (a->number < b->number);
}

void layout_put_request(struct call *q, struct buf *names)
{
	struct word *v = names ? (struct word *)names->data : NULL;
	size_t all_cnt = names ? names->len / sizeof(*v) : 0, cnt = 0;

	if (all_cnt)
		qsort(v, all_cnt, sizeof(*v), order_word);
	for (size_t i = 0; i < all_cnt; i++)
		if (!cnt || word_compare(v[cnt - 1], v[i]))
			v[cnt++] = v[i];
	out_cnt(q, names ? (int32_t)cnt : -1);
	for (size_t i = 0; i < cnt; i++) {
		if (q->version >= 10)
			buf_put_zero(q->out, 16);
		out_text(q, v[i]);
		out_tags(q);
	}
	out_i8(q, false); /* allow_auto_topic_creation */
	if (q->version >= 8 && q->version <= 10)
		out_i8(q, false); /* the authorized operations of the cluster */
	if (q->version >= 8)
		out_i8(q, false); /* and of the topics */
	out_tags(q);
}

static void get_partition(struct call *q, struct layout *l)
{
	struct layout_partition p;

	in_i16(q); /* An error that matters leaves the partition without a leader. */
	p.number = in_i32(q);
	p.leader_id = in_i32(q);
	p.leader_epoch = in_i32(q);
	/* The replicas, the ISR and the offline replicas. */
	for (unsigned i = 0; i < 3; i++) {
		int32_t cnt = in_cnt(q);

		cur_get(&q->in, 4 * (size_t)MAX(cnt, 0));
	}
	in_tags(q);
	buf_put(&l->partitions, &p, sizeof(p));
}

static void get_topic(struct call *q, struct layout *l)
{
	const size_t size = sizeof(struct layout_partition);
	struct layout_topic t = { .first_idx = (uint32_t)(l->partitions.len / size) };

	t.error = in_i16(q);
	t.name = in_text(q);
	if (q->version >= 10)
		in_id(q, t.id);
	t.is_internal = in_i8(q);
	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--)
		get_partition(q, l);
	if (q->version >= 8)
		in_i32(q); /* authorized operations */
	in_tags(q);
	t.cnt = (uint32_t)(l->partitions.len / size) - t.first_idx;
	if (t.cnt)
		qsort(l->partitions.data + t.first_idx * size, t.cnt, size, compare_partitions);
	buf_put(&l->topics, &t, sizeof(t));
}

/* Reads the length of an array that may have at most `max` elements. */
static int32_t in_bounded_cnt(struct call *q, uint32_t max)
{
	int32_t cnt = in_cnt(q);

	if (cnt > (int32_t)max)
		q->in.err = -EBADMSG;
	return cnt;
}

int layout_get(struct call *q, struct layout *ret)
{
	*ret = (struct layout){ 0 };
	in_i32(q); /* throttle time */
	for (int32_t cnt = in_bounded_cnt(q, LAYOUT_BROKERS_MAX); cnt > 0 && !q->in.err; cnt--) {
		struct layout_broker b;

		b.id = in_i32(q);
		b.host = in_text(q);
		b.port = in_i32(q);
		in_text(q); /* rack */
		in_tags(q);
		if (!layout_is_address(&b))
			q->in.err = -EBADMSG;
		buf_put(&ret->brokers, &b, sizeof(b));
	}
	ret->cluster_id = in_text(q);
	in_i32(q); /* controller */
	for (int32_t cnt = in_bounded_cnt(q, TOPICS_MAX); cnt > 0 && !q->in.err; cnt--)
		get_topic(q, ret);
	if (buf_err(&ret->brokers) || buf_err(&ret->topics) || buf_err(&ret->partitions))
		return -ENOMEM;
	/* A topic starts with its name. */
	buf_sort(&ret->topics, sizeof(struct layout_topic), order_word);
	return q->in.err;
}

void layout_fini(struct layout *l)
{
	buf_fini(&l->brokers);
	buf_fini(&l->topics);
	buf_fini(&l->partitions);
}

const struct layout_topic *layout_find_topic(const struct layout *l, struct word name)
{
	return buf_search(&l->topics, &name, sizeof(struct layout_topic), order_word);
}

const struct layout_partition *layout_find_partition(const struct layout *l,
						     const struct layout_topic *t, int32_t number)
{
	const struct layout_partition key = { .number = number };

	return t->cnt ? bsearch(&key, l->partitions.data + t->first_idx * sizeof(key), t->cnt,
				sizeof(key), compare_partitions)
		      : NULL;
}

/* ---- Places ---- */

int places_compare(const void *left, const void *right)
{
	const struct place *a = left, *b = right;

	return word_compare(a->topic, b->topic)
		       ?: (a->partition > b->partition) - (a->partition < b->partition);
}

static size_t topic_end(const struct place *v, size_t cnt, size_t idx)
{
	size_t end = idx + 1;

	while (end < cnt && !word_compare(v[end].topic, v[idx].topic))
		end++;
	return end;
}

void places_put(struct call *q, const struct place *v, size_t cnt)
{
	bool is_list = q->key == API_LIST_OFFSETS;
	int32_t topic_cnt = 0;

	if (q->version >= 3)
		out_i32(q, CONSUMER_ID);
	if (is_list)
		out_i8(q, 0); /* read_uncommitted, so the end is the high watermark */
	for (size_t i = 0; i < cnt; i = topic_end(v, cnt, i))
		topic_cnt++;
	out_cnt(q, topic_cnt);
	for (size_t i = 0; i < cnt;) {
		size_t end = topic_end(v, cnt, i);

		out_text(q, v[i].topic);
		out_cnt(q, (int32_t)(end - i));
		for (; i < end; i++) {
			out_i32(q, v[i].partition);
			out_i32(q, v[i].leader_epoch);
			if (is_list)
				out_i64(q, v[i].asked);
			else
				out_i32(q, (int32_t)v[i].asked);
			out_tags(q);
		}
		out_tags(q);
	}
	out_tags(q);
}

static void get_place(struct call *q, struct place *p)
{
	if (q->key == API_LIST_OFFSETS) {
		p->partition = in_i32(q);
		p->error = in_i16(q);
		in_i64(q); /* timestamp */
		p->offset = in_i64(q);
		p->epoch = in_i32(q);
		if (!p->error && p->offset < 0)
			p->error = ERROR_OFFSET_NOT_AVAILABLE;
	} else {
		p->error = in_i16(q);
		p->partition = in_i32(q);
		p->epoch = in_i32(q);
		p->offset = in_i64(q);
	}
	in_tags(q);
}

void places_get(struct call *q, struct place *v, size_t cnt)
{
	for (size_t i = 0; i < cnt; i++)
		v[i].error = ERROR_NETWORK;
	in_i32(q); /* throttle time */
	for (int32_t topic_cnt = in_cnt(q); topic_cnt > 0 && !q->in.err; topic_cnt--) {
		struct place got = { .topic = in_text(q) };

		for (int32_t left = in_cnt(q); left > 0 && !q->in.err; left--) {
			struct place *p;

			get_place(q, &got);
			p = bsearch(&got, v, cnt, sizeof(*v), places_compare);
			if (!p)
				continue;
			p->error = got.error;
			p->epoch = got.epoch;
			p->offset = got.offset;
		}
		in_tags(q);
	}
}
