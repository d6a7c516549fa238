#include "store/replica/sequences.h"

#include "lib/base/array.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* An export cannot start with these bytes: its first field would be a length of over 1 GiB. */
#define SEQUENCES_MAGIC 0x51534654U
#define SEQUENCES_VERSION 1U
#define PRODUCER_MASK ((1ULL << SEQUENCE_EPOCH_SHIFT) - 1)
/* Keeps the numbers of one range comparable. */
#define RANGE_CNT_MAX (1U << 28)

void sequences_fini(struct sequences *t)
{
	for (unsigned i = 0; i < t->cnt; i++)
		free(t->v[i]);
	free(t->v);
	*t = (struct sequences){ 0 };
}

/* The sort key. It makes the epoch bits the least significant ones. */
static uint64_t key_of(int64_t id)
{
	return (uint64_t)id << (64 - SEQUENCE_EPOCH_SHIFT) | (uint64_t)id >> SEQUENCE_EPOCH_SHIFT;
}

/* The index of the first sender whose key is not less than that of id. */
static unsigned position(const struct sequences *t, int64_t id)
{
	return ARRAY_SEARCH(i, 0, t->cnt, key_of(t->v[i]->id) < key_of(id));
}

struct sender *sequences_find(const struct sequences *t, int64_t id)
{
	unsigned i = position(t, id);

	return i < t->cnt && t->v[i]->id == id ? t->v[i] : NULL;
}

/* ---- Dropping senders ---- */

typedef bool sender_test(const struct sender *s, const void *ctx);

static void drop_if(struct sequences *t, sender_test *is_dropped, const void *ctx)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < t->cnt; i++) {
		if (is_dropped(t->v[i], ctx))
			free(t->v[i]);
		else
			t->v[cnt++] = t->v[i];
	}
	t->cnt = cnt;
}

static bool is_expired(const struct sender *s, const void *expiry)
{
	const struct sequences_expiry *e = expiry;

	if (s->is_client)
		return s->used_ms < e->client_ms;
	return s->used_ms < e->broker_ms && s->end <= e->broker_offset;
}

/* A scan visits every sender, so its interval grows with the table. A fixed long interval would
 * let every partition collect thousands of finished transactions between scans. */
bool sequences_is_expiry_due(const struct sequences *t, int64_t offset)
{
	int64_t records = 256;

	while (records < t->cnt / 16)
		records *= 2;
	return t->offset / records != offset / records;
}

void sequences_expire(struct sequences *t, const struct sequences_expiry *e)
{
	drop_if(t, is_expired, e);
}

/* A commit finds its records in the log. Once they are deleted, it depends on its sender. */
enum sender_kind { KIND_CLIENT, KIND_BROKER, KIND_DELETED, KIND_CNT };
static_assert(SENDERS_KEPT * KIND_CNT < SENDERS_MAX, "a full table must have a sender to drop");

struct eviction {
	const struct sequences *table;
	enum sender_kind kind;
	int64_t end;
};

static enum sender_kind kind_of(const struct sequences *t, const struct sender *s)
{
	if (s->is_client)
		return KIND_CLIENT;
	return s->end <= t->deleted_end ? KIND_DELETED : KIND_BROKER;
}

static bool is_evicted(const struct sender *s, const void *eviction)
{
	const struct eviction *e = eviction;

	return kind_of(e->table, s) == e->kind && s->end <= e->end;
}

/* Drops older senders of the most numerous kind, so that a flood of one kind cannot evict a few
 * idle senders of another. */
static void evict(struct sequences *t)
{
	struct eviction e = { .table = t };
	unsigned cnts[KIND_CNT] = {}, left;
	int64_t lo = INT64_MAX;

	for (unsigned i = 0; i < t->cnt; i++)
		cnts[kind_of(t, t->v[i])]++;
	for (enum sender_kind kind = 0; kind < KIND_CNT; kind++)
		e.kind = cnts[kind] > cnts[e.kind] ? kind : e.kind;
	for (unsigned i = 0; i < t->cnt; i++) {
		if (kind_of(t, t->v[i]) != e.kind)
			continue;
		lo = MIN(lo, t->v[i]->end);
		e.end = MAX(e.end, t->v[i]->end);
	}
	do {
		e.end = lo + (e.end - lo) / 2;
		left = cnts[e.kind];
		for (unsigned i = 0; i < t->cnt; i++)
			left -= is_evicted(t->v[i], &e);
	} while (left < SENDERS_KEPT && e.end > lo);
	drop_if(t, is_evicted, &e);
	POST(t->cnt < SENDERS_MAX);
}

/* If a recent sender has been evicted, SENDERS_KEPT later ones are still there to be counted. */
bool sequences_allow_deletion(const struct sequences *t, int64_t offset, int64_t horizon_ms)
{
	unsigned recent_cnt = 0;

	for (unsigned i = 0; i < t->cnt; i++) {
		const struct sender *s = t->v[i];

		if (s->used_ms < horizon_ms && s->end >= offset)
			return true;
		recent_cnt += !s->is_client && s->used_ms >= horizon_ms;
	}
	return recent_cnt <= SENDERS_DELETABLE;
}

static bool is_outside(const struct sender *s, const void *span)
{
	const int64_t *from_to = span;
	int64_t first = s->range_cnt ? s->ranges[0].offset : s->end - 1;

	return s->end <= from_to[0] || first >= from_to[1];
}

void sequences_select(struct sequences *t, int64_t from, int64_t to)
{
	const int64_t span[2] = { from, to };

	drop_if(t, is_outside, span);
}

/* ---- Adding senders ---- */

/* Finds the sender or adds an empty one. Returns NULL if there is no memory. */
static struct sender *get_sender(struct sequences *t, int64_t id)
{
	struct sender *s = sequences_find(t, id);
	unsigned i;

	if (s)
		return s;
	if (t->cnt == SENDERS_MAX)
		evict(t);
	if (ARRAY_RESERVE(t->v, t->cnt, t->cap, 4))
		return NULL;
	s = calloc(1, sizeof(*s));
	if (!s)
		return NULL;
	s->id = id;
	i = position(t, id);
	ARRAY_OPEN_GAP(t->v, t->cnt, i);
	t->v[i] = s;
	return s;
}

static void put_range(struct sender *s, const struct sequence_range *r)
{
	struct sequence_range *last = s->range_cnt ? &s->ranges[s->range_cnt - 1] : NULL;

	if (last && s->end == r->offset && s->next == r->sequence && last->cnt < RANGE_CNT_MAX) {
		last->cnt += r->cnt;
		return;
	}
	if (s->range_cnt == SEQUENCE_RANGES)
		memmove(s->ranges, s->ranges + 1, --s->range_cnt * sizeof(*s->ranges));
	s->ranges[s->range_cnt++] = *r;
}

static uint32_t sequence_cnt(const struct batch_head *h)
{
	if (h->producer_epoch == SEQUENCE_BYTES)
		return h->plain_len;
	return h->producer_epoch == SEQUENCE_LAST_BYTE ? 1 : h->cnt;
}

int sequences_put(struct sequences *t, const struct batch_head *h, int64_t used_ms)
{
	struct sequence_range r = { h->base_offset, (uint32_t)h->base_sequence, h->cnt };
	struct sender *s;

	if (h->producer_id < 0 || h->base_sequence < 0)
		return 0;
	s = get_sender(t, h->producer_id);
	if (!s)
		return -ENOMEM;
	if (s->end >= h->base_offset + h->cnt)
		return 0;
	s->is_client = h->producer_epoch == SEQUENCE_CLIENT;
	if (s->is_client)
		put_range(s, &r);
	else
		s->range_cnt = 0;
	s->next = sequence_add(r.sequence, sequence_cnt(h));
	s->end = h->base_offset + h->cnt;
	s->used_ms = MAX(s->used_ms, used_ms);
	return 0;
}

int sequences_merge(struct sequences *t, const struct sequences *other)
{
	for (unsigned i = 0; i < other->cnt; i++) {
		struct sender *s = get_sender(t, other->v[i]->id);

		if (!s)
			return -ENOMEM;
		if (s->end < other->v[i]->end)
			*s = *other->v[i];
	}
	t->hole_end = MAX(t->hole_end, other->hole_end);
	return 0;
}

/* ---- Checking appends ---- */

enum sequence_verdict sequences_check(const struct sender *s, uint32_t sequence, uint32_t cnt)
{
	int32_t ahead;

	if (!s)
		return SEQUENCE_UNKNOWN;
	ahead = sequence_diff(sequence, s->next);
	if (ahead >= 0)
		return ahead ? SEQUENCE_GAP : SEQUENCE_NEXT;
	return (int64_t)ahead + cnt > 0 ? SEQUENCE_OVERLAP : SEQUENCE_DUPLICATE;
}

enum sequence_verdict sequences_check_client(const struct sequences *t, int64_t id, uint16_t epoch,
					     uint32_t sequence, uint32_t cnt, int64_t expired_ms)
{
	const struct sender *own = NULL;
	enum sequence_verdict verdict;
	int64_t end = -1;

	for (unsigned i = position(t, id & (int64_t)PRODUCER_MASK);
	     i < t->cnt && !((t->v[i]->id ^ id) & (int64_t)PRODUCER_MASK); i++) {
		const struct sender *s = t->v[i];

		if (!s->is_client || s->used_ms < expired_ms)
			continue;
		if (((s->id ^ id) >> SEQUENCE_EPOCH_SHIFT ^ epoch) > epoch)
			return SEQUENCE_FENCED;
		if (s->id == id)
			own = s;
		end = MAX(end, s->end);
	}
	if (own)
		verdict = sequences_check(own, sequence, cnt);
	else
		verdict = sequence ? SEQUENCE_GAP : SEQUENCE_NEXT;
	return verdict == SEQUENCE_GAP && end < t->hole_end ? SEQUENCE_UNKNOWN : verdict;
}

int64_t sequences_offset_of(const struct sender *s, uint32_t sequence)
{
	for (unsigned i = s->range_cnt; i-- > 0;) {
		int32_t idx = sequence_diff(sequence, s->ranges[i].sequence);

		if (idx >= 0 && (uint32_t)idx < s->ranges[i].cnt)
			return s->ranges[i].offset + idx;
	}
	return -1;
}

/* ---- Encoding ---- */

static void encode_sender(const struct sender *s, struct buf *out)
{
	buf_put_le64(out, (uint64_t)s->id);
	buf_put_le64(out, (uint64_t)s->end);
	buf_put_le64(out, (uint64_t)s->used_ms);
	buf_put_le32(out, s->next);
	buf_put_u8(out, s->is_client);
	buf_put_u8(out, s->range_cnt);
	for (unsigned i = 0; i < s->range_cnt; i++) {
		buf_put_le64(out, (uint64_t)s->ranges[i].offset);
		buf_put_le32(out, s->ranges[i].sequence);
		buf_put_le32(out, s->ranges[i].cnt);
	}
}

void sequences_encode(const struct sequences *t, const uint8_t topic_id[16], struct buf *out)
{
	size_t at = out->len;

	buf_put_le32(out, SEQUENCES_MAGIC);
	buf_put_le32(out, SEQUENCES_VERSION);
	buf_put_le32(out, 0);
	buf_put_le32(out, t->cnt);
	buf_put(out, topic_id, 16);
	buf_put_le64(out, (uint64_t)t->offset);
	buf_put_le64(out, (uint64_t)t->hole_end);
	for (unsigned i = 0; i < t->cnt; i++)
		encode_sender(t->v[i], out);
	if (buf_err(out))
		return;
	buf_set_le32(out, at + 8, (uint32_t)(out->len - at + 8));
	buf_put_le64(out, hash_xxh3(out->data + at, out->len - at));
}

size_t sequences_encoded_len(const void *data, size_t len)
{
	if (len < SEQUENCES_HEAD_LEN || le32_load(data) != SEQUENCES_MAGIC)
		return 0;
	return MIN(len, (size_t)le32_load((const uint8_t *)data + 8));
}

int64_t sequences_encoded_offset(const void *head)
{
	return (int64_t)le64_load((const uint8_t *)head + 32);
}

static bool decode_sender(struct cursor *c, struct sender *ret)
{
	unsigned kind;

	*ret = (struct sender){ .id = (int64_t)cur_get_le64(c) };
	ret->end = (int64_t)cur_get_le64(c);
	ret->used_ms = (int64_t)cur_get_le64(c);
	ret->next = cur_get_le32(c);
	kind = cur_get_u8(c);
	ret->is_client = kind;
	ret->range_cnt = cur_get_u8(c);
	if (ret->id < 0 || ret->end <= 0 || ret->next > SEQUENCE_MASK || kind > 1 ||
	    ret->range_cnt > SEQUENCE_RANGES)
		return false;
	for (unsigned i = 0; i < ret->range_cnt; i++) {
		struct sequence_range *r = &ret->ranges[i];

		r->offset = (int64_t)cur_get_le64(c);
		r->sequence = cur_get_le32(c);
		r->cnt = cur_get_le32(c);
		if (r->offset < 0 || r->offset > ret->end - r->cnt || r->sequence > SEQUENCE_MASK)
			return false;
	}
	return !c->err;
}

static int decode_senders(struct cursor *c, uint32_t cnt, struct sequences *t)
{
	while (t->cnt < cnt) {
		struct sender decoded, *s;

		if (!decode_sender(c, &decoded) ||
		    (t->cnt && key_of(t->v[t->cnt - 1]->id) >= key_of(decoded.id)))
			return -EBADMSG;
		s = get_sender(t, decoded.id);
		if (!s)
			return -ENOMEM;
		*s = decoded;
	}
	return cur_left(c) ? -EBADMSG : 0;
}

int sequences_decode(const void *data, size_t len, const uint8_t topic_id[16],
		     struct sequences *ret)
{
	const uint8_t *p = data;
	struct sequences t = { 0 };
	struct cursor c;
	int r;

	if (len < SEQUENCES_HEAD_LEN + 8 || le32_load(p) != SEQUENCES_MAGIC ||
	    le32_load(p + 4) != SEQUENCES_VERSION || le32_load(p + 8) != len ||
	    le32_load(p + 12) > SENDERS_MAX || memcmp(p + 16, topic_id, 16) != 0 ||
	    le64_load(p + len - 8) != hash_xxh3(p, len - 8))
		return -EBADMSG;
	t.offset = sequences_encoded_offset(p);
	t.hole_end = (int64_t)le64_load(p + 40);
	cur_init(&c, p + SEQUENCES_HEAD_LEN, len - SEQUENCES_HEAD_LEN - 8);
	r = t.offset < 0 || t.hole_end < 0 ? -EBADMSG : decode_senders(&c, le32_load(p + 12), &t);
	if (r)
		sequences_fini(&t);
	else
		*ret = t;
	return r;
}
