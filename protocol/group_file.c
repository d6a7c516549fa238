#include "protocol/group_file.h"

#include "base/limits.h"

#include <errno.h>
#include <stdlib.h>

enum tag { TAG_HEAD = 1, TAG_LABEL, TAG_TOPIC, TAG_OFFSET, TAG_MEMBER, TAG_SHARE };
enum { TOPICS, OFFSETS, MEMBERS, SHARES };

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

static void put_str8(struct buf *out, struct word w)
{
	PRE(w.len <= UINT8_MAX);
	buf_put_u8(out, (uint8_t)w.len);
	buf_put(out, w.text, w.len);
}

static void put_str16(struct buf *out, struct word w)
{
	PRE(w.len <= UINT16_MAX);
	buf_put_le16(out, (uint16_t)w.len);
	buf_put(out, w.text, w.len);
}

/* The text is never NULL, which Kafka's encoding would take for a null string. */
static struct word get_word(struct cursor *c, size_t len)
{
	const char *text = cur_get(c, len);

	return c->err || !len ? (struct word){ "", 0 } : (struct word){ text, len };
}

static struct word get_str8(struct cursor *c)
{
	return get_word(c, cur_get_u8(c));
}

static struct word get_str16(struct cursor *c)
{
	return get_word(c, cur_get_le16(c));
}

static void get_id(struct cursor *c, uint8_t ret[16])
{
	const void *id = cur_get(c, 16);

	if (id)
		memcpy(ret, id, 16);
}

static uint8_t get_up_to(struct cursor *c, uint8_t max)
{
	uint8_t value = cur_get_u8(c);

	if (value > max)
		c->err = -EBADMSG;
	return c->err ? 0 : value;
}

/* ---- Changes ---- */

void group_entry_put(const struct group_entry *e, struct buf *out)
{
	put_str8(out, e->topic);
	buf_put(out, e->topic_id, 16);
	buf_put_le32(out, e->partition);
	buf_put_le64(out, (uint64_t)e->offset);
	buf_put_le32(out, (uint32_t)e->leader_epoch);
	put_str16(out, e->metadata);
}

int group_entry_get(struct cursor *c, struct group_entry *ret)
{
	ret->topic = get_str8(c);
	get_id(c, ret->topic_id);
	ret->partition = cur_get_le32(c);
	ret->offset = (int64_t)cur_get_le64(c);
	ret->leader_epoch = (int32_t)cur_get_le32(c);
	ret->metadata = get_str16(c);
	return c->err;
}

void group_label_put(const struct group_label *l, struct buf *out)
{
	buf_put_u8(out, l->is_consumer);
	put_str16(out, l->protocol_type);
	put_str16(out, l->id);
}

int group_label_get(struct cursor *c, struct group_label *ret)
{
	ret->is_consumer = get_up_to(c, 1);
	ret->protocol_type = get_str16(c);
	ret->id = get_str16(c);
	/* Kafka's strings are no longer. */
	if (ret->protocol_type.len > INT16_MAX || ret->id.len > INT16_MAX)
		c->err = -EBADMSG;
	return c->err;
}

/* ---- Encoding a report ---- */

void report_put_head(const struct report_head *h, struct buf *out)
{
	buf_put_u8(out, TAG_HEAD);
	put_str8(out, h->state);
	put_str8(out, h->strategy);
	put_str8(out, h->exclusive);
	buf_put_le64(out, h->generation);
}

void report_put_label(const struct group_label *l, struct buf *out)
{
	buf_put_u8(out, TAG_LABEL);
	group_label_put(l, out);
}

void report_put_topic(const struct report_topic *t, struct buf *out)
{
	buf_put_u8(out, TAG_TOPIC);
	put_str8(out, t->name);
	buf_put(out, t->id, 16);
	buf_put_u8(out, t->is_subscribed);
}

void report_put_offset(const struct report_offset *o, struct buf *out)
{
	buf_put_u8(out, TAG_OFFSET);
	buf_put_le32(out, o->topic);
	buf_put_le32(out, o->partition);
	buf_put_u8(out, o->is_pending);
	buf_put_le64(out, (uint64_t)o->offset);
	buf_put_le32(out, (uint32_t)o->leader_epoch);
	put_str16(out, o->metadata);
}

void report_put_member(const struct report_member *m, struct buf *out)
{
	buf_put_u8(out, TAG_MEMBER);
	buf_put_le32(out, m->slot);
	put_str8(out, m->name);
	put_str8(out, m->instance);
	put_str8(out, m->client_id);
	put_str8(out, m->host);
}

void report_put_share(const struct report_share *s, struct buf *out)
{
	buf_put_u8(out, TAG_SHARE);
	buf_put_le32(out, s->slot);
	buf_put_u8(out, (uint8_t)s->role);
	buf_put_le32(out, s->topic);
	buf_put_le32(out, s->partition);
}

/* ---- Decoding a report ---- */

static uint32_t get_topic_idx(struct cursor *c, const struct report *r)
{
	uint32_t idx = cur_get_le32(c);

	if (idx >= r->arrays[TOPICS].len / sizeof(struct report_topic))
		c->err = -EBADMSG;
	return idx;
}

static void get_head(struct cursor *c, struct report_head *ret)
{
	ret->state = get_str8(c);
	ret->strategy = get_str8(c);
	ret->exclusive = get_str8(c);
	ret->generation = cur_get_le64(c);
}

static void get_topic(struct cursor *c, struct report *r)
{
	struct report_topic t = { .name = get_str8(c) };

	get_id(c, t.id);
	t.is_subscribed = get_up_to(c, 1);
	buf_put(&r->arrays[TOPICS], &t, sizeof(t));
}

static void get_offset(struct cursor *c, struct report *r)
{
	struct report_offset o = { .topic = get_topic_idx(c, r) };

	o.partition = cur_get_le32(c);
	o.is_pending = get_up_to(c, 1);
	o.offset = (int64_t)cur_get_le64(c);
	o.leader_epoch = (int32_t)cur_get_le32(c);
	o.metadata = get_str16(c);
	buf_put(&r->arrays[OFFSETS], &o, sizeof(o));
}

static void get_member(struct cursor *c, struct report *r)
{
	struct report_member m = { .slot = cur_get_le32(c) };

	m.name = get_str8(c);
	m.instance = get_str8(c);
	m.client_id = get_str8(c);
	m.host = get_str8(c);
	buf_put(&r->arrays[MEMBERS], &m, sizeof(m));
}

static void get_share(struct cursor *c, struct report *r)
{
	struct report_share s = { .slot = cur_get_le32(c) };

	s.role = (enum report_role)get_up_to(c, REPORT_TARGET);
	s.topic = get_topic_idx(c, r);
	s.partition = cur_get_le32(c);
	buf_put(&r->arrays[SHARES], &s, sizeof(s));
}

static void get_item(struct cursor *c, struct report *r)
{
	switch (cur_get_u8(c)) {
	case TAG_HEAD:
		get_head(c, &r->head);
		break;
	case TAG_LABEL:
		r->has_label = !group_label_get(c, &r->label);
		break;
	case TAG_TOPIC:
		get_topic(c, r);
		break;
	case TAG_OFFSET:
		get_offset(c, r);
		break;
	case TAG_MEMBER:
		get_member(c, r);
		break;
	case TAG_SHARE:
		get_share(c, r);
		break;
	default:
		c->err = -EBADMSG;
	}
}

static int compare_topics(const void *a, const void *b)
{
	const struct report_topic *x = a, *y = b;

	return word_compare(x->name, y->name);
}

static int compare_offsets(const void *a, const void *b)
{
	const struct report_offset *x = a, *y = b;

	if (x->topic != y->topic)
		return COMPARE(x->topic, y->topic);
	return x->partition != y->partition ? COMPARE(x->partition, y->partition)
					    : COMPARE(x->is_pending, y->is_pending);
}

static int compare_shares(const void *a, const void *b)
{
	const struct report_share *x = a, *y = b;

	if (x->slot != y->slot)
		return COMPARE(x->slot, y->slot);
	if (x->role != y->role)
		return COMPARE(x->role, y->role);
	return x->topic != y->topic ? COMPARE(x->topic, y->topic)
				    : COMPARE(x->partition, y->partition);
}

int report_decode(const void *data, size_t len, struct report *ret)
{
	struct buf *arrays = ret->arrays;
	struct cursor c;

	*ret = (struct report){ 0 };
	cur_init(&c, data, len);
	while (!c.err && cur_left(&c))
		get_item(&c, ret);
	if (c.err || !ret->head.state.len)
		return -EBADMSG;
	for (size_t i = 0; i < ARRAY_CNT(ret->arrays); i++)
		if (buf_err(&arrays[i]))
			return -ENOMEM;
	ret->topics = (const void *)arrays[TOPICS].data;
	ret->topic_cnt = arrays[TOPICS].len / sizeof(*ret->topics);
	ret->offsets = (const void *)arrays[OFFSETS].data;
	ret->offset_cnt = arrays[OFFSETS].len / sizeof(*ret->offsets);
	ret->members = (const void *)arrays[MEMBERS].data;
	ret->member_cnt = arrays[MEMBERS].len / sizeof(*ret->members);
	ret->shares = (const void *)arrays[SHARES].data;
	ret->share_cnt = arrays[SHARES].len / sizeof(*ret->shares);
	if (ret->offset_cnt)
		qsort(arrays[OFFSETS].data, ret->offset_cnt, sizeof(*ret->offsets),
		      compare_offsets);
	if (ret->share_cnt)
		qsort(arrays[SHARES].data, ret->share_cnt, sizeof(*ret->shares), compare_shares);
	for (size_t i = 1; i < ret->topic_cnt; i++)
		if (compare_topics(&ret->topics[i - 1], &ret->topics[i]) >= 0)
			return -EBADMSG;
	return 0;
}

void report_fini(struct report *r)
{
	for (size_t i = 0; i < ARRAY_CNT(r->arrays); i++)
		buf_fini(&r->arrays[i]);
	*r = (struct report){ 0 };
}

const struct report_topic *report_find_topic(const struct report *r, struct word name)
{
	const struct report_topic key = { .name = name };

	return r->topic_cnt ? bsearch(&key, r->topics, r->topic_cnt, sizeof(key), compare_topics)
			    : NULL;
}

const struct report_offset *report_find_offset(const struct report *r, const struct report_topic *t,
					       uint32_t partition, bool is_pending)
{
	struct report_offset key = { .partition = partition, .is_pending = is_pending };

	if (!t || !r->offset_cnt)
		return NULL;
	key.topic = (uint32_t)(t - r->topics);
	return bsearch(&key, r->offsets, r->offset_cnt, sizeof(key), compare_offsets);
}

size_t report_find_shares(const struct report *r, uint32_t slot, enum report_role role,
			  const struct report_share **ret)
{
	const struct report_share key = { .slot = slot, .role = role };
	size_t first = 0, end = r->share_cnt;

	while (first < end) {
		size_t middle = first + (end - first) / 2;

		if (compare_shares(&r->shares[middle], &key) < 0)
			first = middle + 1;
		else
			end = middle;
	}
	while (end < r->share_cnt && r->shares[end].slot == slot && r->shares[end].role == role)
		end++;
	*ret = end > first ? &r->shares[first] : NULL;
	return end - first;
}
