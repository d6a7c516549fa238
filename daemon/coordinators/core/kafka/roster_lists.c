/* The lists of a roster's members, and their encodings in Kafka's consumer protocol. */
#include "daemon/coordinators/core/kafka/roster_impl.h"

#include "lib/base/hash.h"
#include "lib/base/sort.h"

#include <errno.h>
#include <stdlib.h>

void pair_put(struct buf *list, struct word name, struct word value)
{
	struct call q = { .out = list };

	out_bytes(&q, name.text, name.len);
	out_bytes(&q, value.text, value.len);
}

static struct call reader_of(struct word w)
{
	struct call q = { 0 };

	cur_init(&q.in, w.text, w.len);
	return q;
}

bool pair_next(struct word *list, struct word *ret_name, struct word *ret_value)
{
	struct call q = reader_of(*list);
	struct word name = in_bytes(&q), value = in_bytes(&q);

	if (q.in.err)
		return false;
	*list = (struct word){ list->text + q.in.pos, cur_left(&q.in) };
	*ret_name = name;
	*ret_value = value;
	return true;
}

const char *topics_next(struct word *list)
{
	const char *name = list->text, *end = list->len ? memchr(name, 0, list->len) : NULL;

	if (!end)
		return NULL;
	*list = (struct word){ end + 1, list->len - (size_t)(end + 1 - name) };
	return name;
}

void in_topic_names(struct call *q, int32_t cnt, struct buf *out)
{
	struct buf names = { 0 };
	struct word *v;

	for (; cnt > 0 && !q->in.err; cnt--) {
		struct word w = in_text(q);
		char name[TOPIC_TEXT_LEN];

		if (out && topic_name_of(w, name))
			buf_put(&names, &w, sizeof(w));
	}
	v = (struct word *)names.data;
	if (names.len)
		qsort(v, names.len / sizeof(*v), sizeof(*v), order_word);
	for (size_t i = 0; i < names.len / sizeof(*v); i++) {
		if (i && !word_compare(v[i - 1], v[i]))
			continue;
		buf_put(out, v[i].text, v[i].len);
		buf_put_u8(out, '\0');
	}
	if (out && names.err)
		out->err = names.err;
	buf_fini(&names);
}

/* ---- Shares ---- */

uint64_t share_name_hash(const char *topic)
{
	return hash_xxh3(topic, strlen(topic));
}

static int by_partition(const void *a, const void *b)
{
	const struct roster_share *x = a, *y = b;
	int order = order_u64(a, b) ?: memcmp(x->topic_id, y->topic_id, 16);

	return order ?: (x->partition > y->partition) - (x->partition < y->partition);
}

void shares_sort(struct buf *shares)
{
	struct roster_share *v = (struct roster_share *)shares->data;
	size_t cnt = shares->len / sizeof(*v), last = 0;

	if (!cnt)
		return;
	qsort(v, cnt, sizeof(*v), by_partition);
	for (size_t i = 1; i < cnt; i++) {
		if (by_partition(&v[last], &v[i]))
			v[++last] = v[i];
		else if (!v[i].revoked)
			v[last] = v[i];
	}
	shares->len = (last + 1) * sizeof(*v);
}

size_t shares_stored_len(const struct buf *shares)
{
	const struct roster_share *last = NULL;
	size_t len = 0;

	/* roster_record.c writes three numbers for each, and two more at the start of a topic. */
	SHARES_FOREACH(s, shares) {
		len += last && !memcmp(last->topic_id, s->topic_id, 16) ? 12 : 12 + 24;
		last = s;
	}
	return len;
}

static const struct roster_share *search(const struct buf *shares, const struct roster_share *key,
					 int (*compare)(const void *, const void *))
{
	if (!shares->len)
		return NULL;
	return bsearch(key, shares->data, shares->len / sizeof(*key), sizeof(*key), compare);
}

const struct roster_share *shares_find(const struct buf *shares, const struct roster_share *key)
{
	return search(shares, key, by_partition);
}

const struct roster_share *shares_find_topic(const struct buf *shares, uint64_t name_hash)
{
	return search(shares, &(struct roster_share){ .name_hash = name_hash }, order_u64);
}

bool shares_have_topic(const struct buf *shares, const char *topic)
{
	return shares_find_topic(shares, share_name_hash(topic));
}

void out_shares(struct call *q, const struct buf *shares, unsigned by)
{
	const struct group_share *v = (const struct group_share *)shares->data;
	size_t cnt = shares->len / sizeof(*v), end;
	int32_t topic_cnt = 0;

	if (shares->err)
		q->out->err = shares->err;
	for (size_t i = 0; i < cnt; i++)
		topic_cnt += !i || memcmp(v[i].topic_id, v[i - 1].topic_id, 16) != 0;
	out_cnt(q, topic_cnt);
	for (size_t i = 0; i < cnt; i = end) {
		for (end = i; end < cnt && !memcmp(v[end].topic_id, v[i].topic_id, 16);)
			end++;
		if (by & SHARES_BY_ID)
			buf_put(q->out, v[i].topic_id, 16);
		if (by & SHARES_BY_NAME)
			out_str(q, v[i].topic);
		out_cnt(q, (int32_t)(end - i));
		for (; i < end; i++)
			out_i32(q, (int32_t)v[i].partition);
		out_tags(q);
	}
}

/* ---- Classic consumers ---- */

void put_classic_assignment(const struct buf *shares, struct buf *out)
{
	struct call q = { .out = out };

	out_i16(&q, 0); /* version */
	out_shares(&q, shares, SHARES_BY_NAME);
	out_i32(&q, -1); /* no user data */
}

int list_error(const struct buf *list)
{
	return list->err == -E2BIG ? ERROR_GROUP_MAX_SIZE_REACHED : list->err ? ERROR_NO_MEMORY : 0;
}

/* Leaves out the partitions that do not exist. */
static void in_partitions(const struct roster *r, struct call *q, struct buf *out)
{
	size_t total = 0;

	for (int32_t cnt = in_cnt(q); cnt > 0 && !q->in.err; cnt--) {
		struct roster_share s = { 0 };
		char name[TOPIC_TEXT_LEN];
		uint32_t part_cnt = topic_name_of(in_text(q), name)
					    ? r->find_topic(r->ctx, name, s.topic_id)
					    : 0;
		int32_t left = in_cnt(q);

		s.name_hash = part_cnt ? share_name_hash(name) : 0;
		total += (size_t)MAX(left, 0);
		if (out && !q->in.err && total > SCALED(GROUP_SHARE_MAX))
			out->err = -E2BIG;
		for (; left > 0 && !q->in.err; left--) {
			s.partition = (uint32_t)in_i32(q);
			if (out && !q->in.err && s.partition < part_cnt)
				buf_put(out, &s, sizeof(s));
		}
	}
}

bool read_classic_subscription(const struct roster *r, struct word metadata, struct buf *topics,
			       struct buf *owned)
{
	struct call q = reader_of(metadata);
	int16_t version = in_i16(&q);

	in_topic_names(&q, in_cnt(&q), topics);
	if (owned && version >= 1) {
		in_bytes(&q); /* user data */
		in_partitions(r, &q, owned);
	}
	return !q.in.err;
}

bool read_classic_assignment(const struct roster *r, struct word assignment, struct buf *shares)
{
	struct call q = reader_of(assignment);

	if (!assignment.len)
		return true;
	in_i16(&q); /* version */
	in_partitions(r, &q, shares);
	/* librdkafka's sticky assignor repeats the member's earlier partitions as user data. */
	return (!in_bytes(&q).len || word_is(r->protocol, "cooperative-sticky")) && !q.in.err;
}
