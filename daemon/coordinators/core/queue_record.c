#include "daemon/coordinators/core/queue_record.h"
#include "daemon/coordinators/core/queue_impl.h"

#include "lib/base/fund.h"
#include "lib/base/limits.h"
#include "lib/base/word.h"

#include <errno.h>

#define VERSION 1
/* Each change rewrites the whole chunk, so it stores only this many bytes of reasons for its dead
 * records, and as many for the others. */
#define CHUNK_REASONS_MAX (32U << 10)

/* The bits of an entry's state byte. */
enum {
	ENTRY_STATE = 0x0f,
	ENTRY_STORED = 0x10, /* its lease is stored */
	ENTRY_LEASE =
		0x20, /* the lease follows; otherwise it is the last one in the chunk so far */
	ENTRY_KEY = 0x40,
	ENTRY_REASON = 0x80,
};

/* The reasons that a chunk has stored so far. */
struct stored_reasons {
	const struct queue_reason *last;
	size_t dead_len, other_len;
};

struct stored_lease {
	struct queue_lease lease;
	int64_t since_ms;
	const char *name;
	uint8_t name_len;
};

static int begin_value(struct cursor *c, const void *data, size_t len)
{
	uint8_t version;

	cur_init(c, data, len);
	version = cur_get_u8(c);
	return c->err ? -EBADMSG : version == VERSION ? 0 : -EPROTONOSUPPORT;
}

/* ---- Chunks ---- */

static bool has_stored_state(const struct queue_chunk *c)
{
	for (uint32_t i = 0; i < c->entry_cnt; i++)
		if (c->entries[i]->is_counted)
			return true;
	return c->run_from < c->base || chunk_done_cnt(c);
}

static bool stores_reason(const struct queue_entry *e, struct stored_reasons *s)
{
	size_t *len = e->state == QUEUE_DEAD ? &s->dead_len : &s->other_len;

	if (!e->reason || !e->reason->len)
		return false;
	if (e->reason == s->last)
		return true;
	if (*len + e->reason->len > CHUNK_REASONS_MAX)
		return false;
	*len += e->reason->len;
	return true;
}

/* The length 0 repeats the previous reason. */
static void encode_reason(const struct queue_reason *r, struct stored_reasons *s, struct buf *out)
{
	uint16_t len = r == s->last ? 0 : (uint16_t)r->len;

	buf_put_le16(out, len);
	buf_put(out, r->text, len);
	s->last = r;
}

/* *last is the last entry whose lease was encoded, or NULL. */
static void encode_entry(const struct queue_entry *e, const struct queue_entry **last,
			 struct stored_reasons *reasons, struct buf *out)
{
	const char *name = e->holder ? e->holder->name : NULL;
	bool has_key = name && e->key, has_reason = stores_reason(e, reasons);
	bool has_lease = name && (!*last || (*last)->lease.token != e->lease.token ||
				  (*last)->lease.duration_ms != e->lease.duration_ms);

	buf_put_le16(out, (uint16_t)(e->off % QUEUE_CHUNK_LEN));
	buf_put_u8(out,
		   (uint8_t)(e->state | (name ? ENTRY_STORED : 0) | (has_lease ? ENTRY_LEASE : 0) |
			     (has_key ? ENTRY_KEY : 0) | (has_reason ? ENTRY_REASON : 0)));
	buf_put_le32(out, e->deliveries);
	if (e->state == QUEUE_WAITING)
		buf_put_le64(out, (uint64_t)e->due_ms);
	if (has_key)
		buf_put_le64(out, e->key);
	if (has_reason)
		encode_reason(e->reason, reasons, out);
	if (!has_lease)
		return;
	buf_put_le64(out, e->lease.token);
	buf_put_le32(out, (uint32_t)e->lease.duration_ms);
	buf_put_le64(out, (uint64_t)e->since_ms);
	buf_put_u8(out, (uint8_t)strlen(name));
	buf_put_str(out, name);
	*last = e;
}

static void encode_chunk(const struct queue *q, const struct queue_chunk *c, struct buf *out)
{
	const struct queue_entry *last = NULL;
	struct stored_reasons reasons = { 0 };

	buf_put_u8(out, VERSION);
	buf_put_le64(out, (uint64_t)q->top);
	buf_put_le32(out, (uint32_t)q->epoch);
	buf_put_le64(out, (uint64_t)c->run_from);
	for (unsigned i = 0; i < CHUNK_WORDS; i++)
		buf_put_le64(out, c->done[i]);
	for (uint32_t i = 0; i < c->entry_cnt; i++)
		if (c->entries[i]->is_counted)
			encode_entry(c->entries[i], &last, &reasons, out);
}

/* Decodes the fields before the entries. ret->base is set. */
static int decode_head(struct cursor *cur, struct queue_chunk *ret)
{
	ret->top = (int64_t)cur_get_le64(cur);
	ret->epoch = (int32_t)cur_get_le32(cur);
	ret->run_from = (int64_t)cur_get_le64(cur);
	for (unsigned i = 0; i < CHUNK_WORDS; i++)
		ret->done[i] = cur_get_le64(cur);
	if (cur->err || ret->epoch < -1 || ret->top < ret->base || ret->top > QUEUE_OFFSET_MAX ||
	    ret->run_from < 0 || ret->run_from > ret->base || ret->run_from % QUEUE_CHUNK_LEN)
		return -EBADMSG;
	for (int64_t i = ret->top - ret->base; i < QUEUE_CHUNK_LEN; i++)
		if (chunk_has_bit(ret, i))
			return -EBADMSG;
	return 0;
}

/* Updates *l if the entry has a new lease. Returns whether the flags and the lease are valid. */
static bool decode_lease(struct cursor *cur, uint8_t flags, struct stored_lease *l)
{
	if (flags <= QUEUE_DEAD)
		return true;
	if (flags & ENTRY_LEASE) {
		l->lease.token = cur_get_le64(cur);
		l->lease.duration_ms = cur_get_le32(cur);
		l->since_ms = (int64_t)cur_get_le64(cur);
		l->name_len = cur_get_u8(cur);
		l->name = cur_get(cur, l->name_len);
	}
	return (flags & ~(ENTRY_LEASE | ENTRY_KEY)) == (ENTRY_STORED | QUEUE_LEASED) &&
	       l->lease.token;
}

/* Updates *reason if the entry has a new one. Returns whether that is valid. */
static bool decode_reason(struct cursor *cur, struct word *reason)
{
	uint16_t len = cur_get_le16(cur);

	if (len)
		*reason = (struct word){ cur_get(cur, len), len };
	return reason->text && (!len || !memchr(reason->text, '\0', len));
}

/* Creates the entries in q, or only checks them if q is NULL. */
static int decode_entries(struct cursor cur, const struct queue_chunk *c, struct queue *q)
{
	struct stored_lease l = { 0 };
	struct word reason = { 0 };

	for (int64_t last = -1; cur_left(&cur);) {
		int64_t idx = cur_get_le16(&cur);
		uint8_t flags = cur_get_u8(&cur), state = flags & ENTRY_STATE;
		uint32_t deliveries = cur_get_le32(&cur);
		int64_t due_ms = state == QUEUE_WAITING ? (int64_t)cur_get_le64(&cur) : 0;
		uint64_t key = flags & ENTRY_KEY ? cur_get_le64(&cur) : 0;
		struct queue_entry *e;

		if ((flags & ENTRY_REASON && !decode_reason(&cur, &reason)) ||
		    !decode_lease(&cur, flags & (uint8_t)~ENTRY_REASON, &l) || cur.err ||
		    idx <= last || idx >= QUEUE_CHUNK_LEN || c->base + idx >= c->top ||
		    chunk_has_bit(c, idx) || due_ms < 0)
			return -EBADMSG;
		last = idx;
		if (!q)
			continue;
		e = entry_new(q, c->base + idx);
		e->state = (enum queue_state)state;
		e->deliveries = deliveries;
		e->due_ms = due_ms;
		e->is_counted = true;
		if (flags & ENTRY_REASON)
			entry_set_reason(e, reason.text, reason.len);
		if (!(flags & ENTRY_STORED))
			continue;
		e->lease = l.lease;
		e->since_ms = l.since_ms;
		e->key = key;
		e->holder_name = fund_strndup(l.name_len ? l.name : "", l.name_len);
	}
	return 0;
}

int queue_load(struct queue *q, int64_t base, const void *data, size_t len)
{
	struct queue_chunk head = { .base = base }, *c;
	uint32_t idx = chunks_search(q, base);
	struct cursor cur;
	int r = base < 0 || base >= QUEUE_OFFSET_MAX || base % QUEUE_CHUNK_LEN ? -EBADMSG : 0;

	if (!r && data)
		r = begin_value(&cur, data, len);
	if (!r && data)
		r = decode_head(&cur, &head);
	if (!r && data)
		r = decode_entries(cur, &head, NULL);
	if (r)
		return r;
	if (idx < q->chunk_cnt && q->chunks[idx]->base == base) {
		q->chunks[idx]->is_stored = false;
		chunks_remove(q, idx);
	}
	if (!data)
		return 0;
	c = chunks_insert(q, idx, base);
	c->run_from = head.run_from;
	c->top = head.top;
	c->epoch = head.epoch;
	c->is_stored = true;
	memcpy(c->done, head.done, sizeof(c->done));
	return decode_entries(cur, c, q);
}

bool queue_has_changes(const struct queue *q)
{
	return q->has_moved || q->removed.len || !list_is_empty(&q->changed);
}

/* Whether a chunk was created in the place of a removed one, and has a value to store. */
static bool is_replaced(const struct queue *q, int64_t base)
{
	uint32_t idx = chunks_search(q, base);

	return idx < q->chunk_cnt && q->chunks[idx]->base == base &&
	       has_stored_state(q->chunks[idx]);
}

/* Tombstones come last, because a removed chunk may have become part of another one's run. */
bool queue_next_change(const struct queue *q, struct queue_changes *it, struct buf *out,
		       int64_t *ret_base)
{
	while (!it->are_removals) {
		const struct queue_chunk *c;

		it->pos = it->pos ? it->pos->next : q->changed.next;
		it->are_removals = it->pos == &q->changed;
		if (it->are_removals)
			break;
		c = LIST_ENTRY(it->pos, const struct queue_chunk, link);
		*ret_base = c->base;
		if (has_stored_state(c))
			encode_chunk(q, c, out);
		else if (!c->is_stored)
			continue;
		return true;
	}
	while (it->removed_pos < q->removed.len) {
		*ret_base = (int64_t)le64_load(q->removed.data + it->removed_pos);
		it->removed_pos += sizeof(*ret_base);
		if (!is_replaced(q, *ret_base))
			return true;
	}
	return false;
}

void queue_on_stored(struct queue *q)
{
	LIST_FOREACH_SAFE(pos, tmp, &q->changed) {
		struct queue_chunk *c = LIST_ENTRY(pos, struct queue_chunk, link);

		c->is_stored = has_stored_state(c);
		list_remove(pos);
	}
	q->removed.len = 0;
	q->has_moved = q->has_lost_letters = false;
}

int queue_fit_chunk(int64_t base, const void *data, size_t len, int64_t end, struct buf *out)
{
	static const struct queue_settings none;
	struct queue q;
	int r;

	queue_init(&q, &none);
	r = queue_load(&q, base, data, len);
	if (!r && base < end) {
		struct queue_chunk *c = q.chunks[0];

		for (int64_t i = end - base; i < QUEUE_CHUNK_LEN; i++)
			c->done[i / 64] &= ~(UINT64_C(1) << i % 64);
		for (uint32_t i = 0; i < c->entry_cnt; i++)
			c->entries[i]->is_counted = c->entries[i]->off < end;
		q.top = MIN(c->top, end);
		encode_chunk(&q, c, out);
	}
	queue_fini(&q);
	return r ? r : buf_err(out);
}

/* ---- The dead letters ---- */

void queue_letters_encode(uint64_t cnt, const struct marks *offsets, struct buf *out)
{
	buf_put_u8(out, VERSION);
	buf_put_le64(out, cnt);
	for (uint32_t i = offsets->cnt - MIN(offsets->cnt, QUEUE_LETTERS_STORED); i < offsets->cnt;
	     i++) {
		buf_put_le64(out, (uint64_t)offsets->v[i].from);
		buf_put_le64(out, (uint64_t)offsets->v[i].to);
	}
}

int queue_letters_decode(const void *data, size_t len, uint64_t *ret_cnt, struct marks *offsets)
{
	struct marks found = {};
	struct cursor c;
	int r = begin_value(&c, data, len);
	const uint64_t cnt = cur_get_le64(&c);

	for (int64_t last = -1; !r && !c.err && cur_left(&c);) {
		const int64_t from = (int64_t)cur_get_le64(&c), to = (int64_t)cur_get_le64(&c);

		r = from <= last || to <= from || found.cnt == QUEUE_LETTERS_STORED
			    ? -EBADMSG
			    : marks_add(&found, from, to);
		last = to;
	}
	if (r || c.err) {
		marks_fini(&found);
		return r ?: -EBADMSG;
	}
	marks_fini(offsets);
	*offsets = found;
	*ret_cnt = cnt;
	return 0;
}

/* ---- The head ---- */

void queue_head_encode(const struct queue_head *h, struct buf *out)
{
	buf_put_u8(out, VERSION);
	buf_put_le64(out, h->token_limit);
	buf_put(out, h->mounts, h->mount_cnt * sizeof(uint32_t));
}

int queue_head_decode(const void *data, size_t len, struct queue_head *ret)
{
	struct queue_head h;
	struct cursor c;
	int r = begin_value(&c, data, len);

	if (r)
		return r;
	h.token_limit = cur_get_le64(&c);
	if (c.err || cur_left(&c) % sizeof(uint32_t) || h.token_limit > INT64_MAX)
		return -EBADMSG;
	h.mount_cnt = (uint32_t)(cur_left(&c) / sizeof(uint32_t));
	h.mounts = cur_get(&c, cur_left(&c));
	*ret = h;
	return 0;
}

/* ---- Claims ---- */

void queue_claim_encode(uint32_t partition, const struct queue_claim *claim, struct buf *out)
{
	buf_put_le32(out, partition);
	buf_put_le64(out, (uint64_t)claim->item.off);
	buf_put_le64(out, (uint64_t)claim->item.time_ms);
	buf_put_le64(out, claim->item.key);
	buf_put_le32(out, claim->deliveries);
	buf_put_le32(out, (uint32_t)claim->epoch);
	buf_put_le64(out, claim->lease.token);
	buf_put_le64(out, claim->lease.mark);
	buf_put_le32(out, (uint32_t)claim->lease.duration_ms);
}

int queue_claim_decode(struct cursor *c, uint32_t *ret_partition, struct queue_claim *ret)
{
	uint32_t partition = cur_get_le32(c);
	struct queue_claim claim = { 0 };

	claim.item.off = (int64_t)cur_get_le64(c);
	claim.item.time_ms = (int64_t)cur_get_le64(c);
	claim.item.key = cur_get_le64(c);
	claim.deliveries = cur_get_le32(c);
	claim.epoch = (int32_t)cur_get_le32(c);
	claim.lease.token = cur_get_le64(c);
	claim.lease.mark = cur_get_le64(c);
	claim.lease.duration_ms = cur_get_le32(c);
	if (c->err || partition >= PARTITION_CNT_MAX || claim.item.off < 0 ||
	    claim.item.off >= QUEUE_OFFSET_MAX || !claim.deliveries || claim.epoch < -1)
		return -EBADMSG;
	*ret_partition = partition;
	*ret = claim;
	return 0;
}
