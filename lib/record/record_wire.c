#include "lib/record/record_wire.h"

#include "lib/base/hash.h"

#include <endian.h>
#include <errno.h>
#include <stdckdint.h>

/* Byte positions of the header fields. */
enum {
	AT_LEN = 8,
	AT_EPOCH = 12,
	AT_CRC = 17,
	AT_ATTRIBUTES = 21,
	AT_LAST_DELTA = 23,
	AT_BASE_TS = 27,
	AT_PRODUCER_ID = 43,
};

static uint64_t get_be(struct cursor *c, size_t len)
{
	const uint8_t *p = cur_get(c, len);
	uint64_t v = 0;

	for (size_t i = 0; p && i < len; i++)
		v = v << 8 | p[i];
	return v;
}

static void put_be(struct buf *b, uint64_t v, size_t len)
{
	v = htobe64(v << (64 - 8 * len));
	buf_put(b, &v, len);
}

static inline size_t varint_len(int64_t n)
{
	uint64_t v = (uint64_t)n << 1 ^ (uint64_t)(n >> 63);

	return v < 1U << 7 ? 1 : v < 1U << 14 ? 2 : (70U - (unsigned)__builtin_clzll(v)) / 7;
}

static inline uint8_t *store_varint(uint8_t *p, int64_t n)
{
	uint64_t v = (uint64_t)n << 1 ^ (uint64_t)(n >> 63);

	for (; v >= 0x80; v >>= 7)
		*p++ = (uint8_t)(v | 0x80);
	*p++ = (uint8_t)v;
	return p;
}

/* ---- Decoding ---- */

int64_t wire_batch_len(const void *data, size_t len)
{
	struct cursor c;
	int32_t rest;

	if (len < RECORD_WIRE_LEN_LEN)
		return 0;
	cur_init(&c, (const uint8_t *)data + AT_LEN, 4);
	rest = (int32_t)get_be(&c, 4);
	if (rest < (int32_t)(RECORD_WIRE_HEAD_LEN - RECORD_WIRE_LEN_LEN))
		return -EBADMSG;
	return (int64_t)rest + RECORD_WIRE_LEN_LEN;
}

static int64_t be_at(const void *head, size_t at, size_t len)
{
	struct cursor c = cur_of((const uint8_t *)head + at, len);

	return (int64_t)get_be(&c, len);
}

void wire_first(const void *head, int64_t *ret_offset, int64_t *ret_ts_ms, int32_t *ret_epoch)
{
	*ret_offset = be_at(head, 0, 8);
	*ret_epoch = (int32_t)be_at(head, AT_EPOCH, 4);
	*ret_ts_ms = be_at(head, AT_BASE_TS, 8);
}

int64_t wire_next_offset(const void *head)
{
	return be_at(head, 0, 8) + be_at(head, AT_LAST_DELTA, 4) + 1;
}

uint32_t wire_cnt(const void *head)
{
	return (uint32_t)be_at(head, RECORD_WIRE_HEAD_LEN - 4, 4);
}

bool wire_is_empty(const void *head)
{
	return !wire_cnt(head);
}

/* Returns the reason why a batch is invalid, or NULL if it is valid. */
static const char *check_batch(const struct wire_batch *b, int magic, uint32_t crc,
			       const uint8_t *data, bool is_unpacked)
{
	if (magic != 2)
		return "it is not a record batch with magic 2";
	if (!is_unpacked && crc != hash_crc32c(data + AT_ATTRIBUTES, b->len - AT_ATTRIBUTES))
		return "its CRC-32C is wrong";
	if (b->cnt > INT32_MAX || b->last_delta < 0)
		return "its record count is wrong";
	if ((is_unpacked || !(b->attributes & WIRE_COMPRESSION)) &&
	    b->cnt > b->records_len / RECORD_WIRE_MIN)
		return "it has fewer records than its header says";
	return NULL;
}

static int get_batch(const void *data, size_t len, bool is_unpacked, struct wire_batch *ret,
		     const char **ret_why)
{
	int64_t whole = wire_batch_len(data, len);
	struct wire_batch b = { .len = (size_t)MAX(whole, 0) };
	struct cursor c;
	uint32_t crc;
	int magic;

	*ret_why = "it is incomplete";
	if (whole <= 0 || b.len > len)
		return -EBADMSG;
	cur_init(&c, data, b.len);
	b.base_offset = (int64_t)get_be(&c, 8);
	get_be(&c, 4);
	b.leader_epoch = (int32_t)get_be(&c, 4);
	magic = cur_get_u8(&c);
	crc = (uint32_t)get_be(&c, 4);
	b.attributes = (uint16_t)get_be(&c, 2);
	b.last_delta = (int32_t)get_be(&c, 4);
	b.base_ts_ms = (int64_t)get_be(&c, 8);
	b.max_ts_ms = (int64_t)get_be(&c, 8);
	b.producer_id = (int64_t)get_be(&c, 8);
	b.producer_epoch = (int16_t)get_be(&c, 2);
	b.base_sequence = (int32_t)get_be(&c, 4);
	b.cnt = (uint32_t)get_be(&c, 4);
	b.records_len = cur_left(&c);
	b.records = cur_get(&c, b.records_len);
	*ret_why = check_batch(&b, magic, crc, data, is_unpacked);
	if (*ret_why)
		return -EBADMSG;
	*ret = b;
	return 0;
}

int wire_get_batch(const void *data, size_t len, struct wire_batch *ret, const char **ret_why)
{
	return get_batch(data, len, false, ret, ret_why);
}

int wire_get_unpacked(const void *data, size_t len, struct wire_batch *ret, const char **ret_why)
{
	return get_batch(data, len, true, ret, ret_why);
}

/* Like cur_get_varint(), but without a call for the short values that records mostly have. */
static inline __attribute__((always_inline)) int64_t get_varint(struct cursor *c)
{
	const uint8_t *p = c->data + c->pos;
	size_t left = c->err ? 0 : c->len - c->pos;
	unsigned v;

	if (left >= 1 && p[0] < 0x80) {
		v = p[0];
		c->pos += 1;
	} else if (left >= 2 && p[1] < 0x80) {
		v = (p[0] & 0x7fU) | (unsigned)p[1] << 7;
		c->pos += 2;
	} else if (left >= 3 && p[2] < 0x80) {
		v = (p[0] & 0x7fU) | (p[1] & 0x7fU) << 7 | (unsigned)p[2] << 14;
		c->pos += 3;
	} else {
		return cur_get_varint(c);
	}
	return (int64_t)(v >> 1) ^ -(int64_t)(v & 1);
}

/* Reads length-prefixed bytes. A length of -1 yields NULL and RECORD_NULL. */
static inline const uint8_t *get_bytes(struct cursor *c, uint32_t *ret_len)
{
	int64_t len = get_varint(c);

	*ret_len = RECORD_NULL;
	if (len == -1)
		return NULL;
	if (c->err || (uint64_t)len > c->len - c->pos) {
		c->err = -EBADMSG;
		return NULL;
	}
	*ret_len = (uint32_t)len;
	c->pos += (size_t)len;
	return c->data + c->pos - len;
}

static int get_headers(struct cursor *in, int64_t cnt, struct buf *headers)
{
	for (; cnt && !in->err; cnt--) {
		uint32_t name_len, value_len;
		const uint8_t *name = get_bytes(in, &name_len), *value = get_bytes(in, &value_len);

		if (!name)
			return -EBADMSG;
		if (!in->err)
			record_header_put(headers, name, name_len, value, value_len);
	}
	return in->err;
}

int wire_get_fetched(struct cursor *c, const struct wire_batch *b, struct buf *headers,
		     struct record *ret)
{
	size_t before = headers->len;
	uint32_t len;
	/* The position is after the attributes. */
	struct cursor in = { .data = get_bytes(c, &len), .pos = 1 };
	int64_t cnt;

	if (!in.data || !len)
		return -EBADMSG;
	in.len = len;
	ret->timestamp_ms = (int64_t)((uint64_t)b->base_ts_ms + (uint64_t)get_varint(&in));
	ret->offset = (int64_t)((uint64_t)b->base_offset + (uint64_t)get_varint(&in));
	ret->key = get_bytes(&in, &ret->key_len);
	ret->value = get_bytes(&in, &ret->value_len);
	cnt = get_varint(&in);
	if (cnt < 0 || cnt > len || get_headers(&in, cnt, headers) || in.pos != in.len)
		return -EBADMSG;
	ret->headers = NULL;
	ret->headers_len = (uint32_t)(headers->len - before);
	return headers->err;
}

int wire_get_record(struct cursor *c, const struct wire_batch *b, struct buf *headers,
		    struct record *ret)
{
	int r = wire_get_fetched(c, b, headers, ret);

	ret->offset = -1;
	return r;
}

const uint8_t *wire_get_key(struct cursor *c, uint32_t *ret_len, bool *ret_is_tombstone)
{
	struct cursor in = { .data = get_bytes(c, ret_len), .pos = 1 };
	const uint8_t *key;

	if (!in.data || !*ret_len) {
		c->err = -EBADMSG;
		return NULL;
	}
	in.len = *ret_len;
	get_varint(&in);
	get_varint(&in);
	key = get_bytes(&in, ret_len);
	*ret_is_tombstone = get_varint(&in) < 0;
	c->err = in.err;
	return key;
}

int wire_get_records(const struct wire_batch *b, struct buf *headers, struct record *recs)
{
	size_t headers_pos = 0;
	struct cursor c;

	buf_reset(headers);
	cur_init(&c, b->records, b->records_len);
	for (uint32_t i = 0; i < b->cnt; i++) {
		int r = wire_get_record(&c, b, headers, &recs[i]);

		if (r)
			return r;
	}
	/* The buffer no longer grows, so pointers into it stay valid. */
	for (uint32_t i = 0; headers->len && i < b->cnt; i++) {
		recs[i].headers = headers->data + headers_pos;
		headers_pos += recs[i].headers_len;
	}
	return cur_left(&c) ? -EBADMSG : 0;
}

/* Reads a varint that has its shortest form, and is between -1 and INT32_MAX unless is_long. */
static int64_t get_canonical(struct cursor *c, bool is_long)
{
	size_t pos = c->pos;
	int64_t n = get_varint(c);

	if (c->pos - pos != varint_len(n) || c->pos - pos > 9 ||
	    (!is_long && (n < -1 || n > INT32_MAX)))
		c->err = -EBADMSG;
	return c->err ? 0 : n;
}

static void skip_bytes(struct cursor *c)
{
	int64_t len = get_canonical(c, false);

	cur_get(c, (size_t)MAX(len, 0));
}

bool wire_is_canonical(const struct wire_batch *b)
{
	int64_t max_ts_ms = -1;
	struct cursor c = cur_of(b->records, b->records_len);

	for (uint32_t i = 0; i < b->cnt && !c.err; i++) {
		int64_t ts_ms;

		get_canonical(&c, false); /* the length, which wire_get_record() checks */
		if (cur_get_u8(&c) || ckd_add(&ts_ms, b->base_ts_ms, get_canonical(&c, true)) ||
		    ts_ms < 0 || get_canonical(&c, false) != i)
			return false;
		max_ts_ms = MAX(max_ts_ms, ts_ms);
		skip_bytes(&c);
		skip_bytes(&c);
		for (int64_t cnt = 2 * get_canonical(&c, false); cnt > 0 && !c.err; cnt--)
			skip_bytes(&c);
	}
	return !c.err && !cur_left(&c) && max_ts_ms == b->max_ts_ms &&
	       (int64_t)b->last_delta + 1 == b->cnt;
}

/* ---- Encoding ---- */

void wire_put_head(struct buf *out, const struct wire_batch *b)
{
	put_be(out, (uint64_t)b->base_offset, 8);
	put_be(out, 0, 4);
	put_be(out, (uint32_t)b->leader_epoch, 4);
	buf_put_u8(out, 2);
	put_be(out, 0, 4);
	put_be(out, b->attributes, 2);
	put_be(out, (uint32_t)b->last_delta, 4);
	put_be(out, (uint64_t)b->base_ts_ms, 8);
	put_be(out, (uint64_t)b->max_ts_ms, 8);
	put_be(out, (uint64_t)b->producer_id, 8);
	put_be(out, (uint16_t)b->producer_epoch, 2);
	put_be(out, (uint32_t)b->base_sequence, 4);
	put_be(out, b->cnt, 4);
}

void wire_place(void *head, int64_t base_offset, int32_t leader_epoch)
{
	le64_store(head, htobe64((uint64_t)base_offset));
	le32_store((uint8_t *)head + AT_EPOCH, htobe32((uint32_t)leader_epoch));
}

bool wire_is_produced(const void *data, size_t len)
{
	return len >= 8 && (int64_t)be64toh(le64_load(data)) == WIRE_PRODUCED;
}

bool wire_is_idempotent(const void *data, size_t len)
{
	return len >= RECORD_WIRE_HEAD_LEN && wire_is_produced(data, len) &&
	       (int8_t)((const uint8_t *)data)[AT_PRODUCER_ID] >= 0;
}

void wire_seal(struct buf *out, size_t start)
{
	uint8_t *data = out->data + start;
	size_t len = out->len - start;

	if (buf_err(out))
		return;
	buf_set_le32(out, start + AT_LEN, htobe32((uint32_t)(len - RECORD_WIRE_LEN_LEN)));
	buf_set_le32(out, start + AT_CRC,
		     htobe32(hash_crc32c(data + AT_ATTRIBUTES, len - AT_ATTRIBUTES)));
}

size_t wire_record_max(const struct record *r)
{
	/* The two lengths of a record header take 8 bytes when stored and up to 10 here. */
	return 40 + (r->key_len == RECORD_NULL ? 0 : r->key_len) +
	       (r->value_len == RECORD_NULL ? 0 : r->value_len) + 2 * (size_t)r->headers_len;
}

static inline size_t bytes_len(uint32_t len)
{
	return len == RECORD_NULL ? 1 : varint_len(len) + len;
}

static inline uint8_t *store_bytes(uint8_t *p, const void *data, uint32_t len)
{
	if (len == RECORD_NULL)
		return store_varint(p, -1);
	p = store_varint(p, len);
	if (len)
		memcpy(p, data, len);
	return p + len;
}

/* Returns the encoded length of the record's headers, including their count. */
static inline size_t headers_len(const struct record *r, int64_t *ret_cnt)
{
	struct cursor c = { .data = r->headers, .len = r->headers_len };
	const uint8_t *name, *value;
	uint32_t name_len, value_len;
	size_t len = 0;

	*ret_cnt = 0;
	while (c.pos < c.len && !record_header_next(&c, &name, &name_len, &value, &value_len)) {
		len += bytes_len(name_len) + bytes_len(value_len);
		++*ret_cnt;
	}
	return varint_len(*ret_cnt) + len;
}

static inline uint8_t *store_headers(uint8_t *p, const struct record *r, int64_t cnt)
{
	struct cursor c = { .data = r->headers, .len = r->headers_len };
	const uint8_t *name, *value;
	uint32_t name_len, value_len;

	p = store_varint(p, cnt);
	while (cnt-- && !record_header_next(&c, &name, &name_len, &value, &value_len)) {
		p = store_bytes(p, name, name_len);
		p = store_bytes(p, value, value_len);
	}
	return p;
}

uint32_t wire_put_many(struct wire_writer *w, const struct record *recs, uint32_t cnt, size_t limit)
{
	struct buf *out = w->out;
	size_t pos = out->len;
	uint32_t i;

	if (!cnt || out->err)
		return 0;
	/* wire_end() writes the header. */
	if (!w->cnt) {
		w->start = pos;
		w->base_offset = recs->offset;
		w->base_ts_ms = w->max_ts_ms = recs->timestamp_ms;
		pos += RECORD_WIRE_HEAD_LEN;
	}
	for (i = 0; i < cnt; i++) {
		const struct record r = recs[i];
		int64_t ts_delta = (int64_t)((uint64_t)r.timestamp_ms - (uint64_t)w->base_ts_ms);
		int64_t header_cnt;
		int32_t delta = (int32_t)(r.offset - w->base_offset);
		size_t len = 1 + varint_len(ts_delta) + varint_len(delta) + bytes_len(r.key_len) +
			     bytes_len(r.value_len) + headers_len(&r, &header_cnt);
		size_t end = pos + varint_len((int64_t)len) + len;
		uint8_t *p;

		if (end > limit || (end > out->cap && buf_reserve(out, end - out->len)))
			break;
		p = store_varint(out->data + pos, (int64_t)len);
		*p++ = 0;
		p = store_varint(p, ts_delta);
		p = store_varint(p, delta);
		p = store_bytes(p, r.key, r.key_len);
		p = store_bytes(p, r.value, r.value_len);
		p = store_headers(p, &r, header_cnt);
		POST(p == out->data + end);
		out->len = pos = end;
		w->last_delta = delta;
		w->max_ts_ms = MAX(w->max_ts_ms, r.timestamp_ms);
	}
	w->cnt += i;
	return i;
}

void wire_put_record(struct wire_writer *w, const struct record *r)
{
	wire_put_many(w, r, 1, SIZE_MAX);
}

void wire_end(struct wire_writer *w)
{
	struct wire_batch b = { .base_offset = w->base_offset,
				.leader_epoch = w->leader_epoch,
				.attributes = w->attributes,
				.last_delta = w->last_delta,
				.base_ts_ms = w->base_ts_ms,
				.max_ts_ms = w->max_ts_ms,
				.producer_id = -1,
				.producer_epoch = -1,
				.base_sequence = -1,
				.cnt = w->cnt };
	size_t end;

	if (!w->cnt || buf_err(w->out))
		return;
	end = w->out->len;
	w->out->len = w->start;
	wire_put_head(w->out, &b);
	w->out->len = end;
	if (w->omits_crc)
		buf_set_le32(w->out, w->start + AT_LEN,
			     htobe32((uint32_t)(end - w->start - RECORD_WIRE_LEN_LEN)));
	else
		wire_seal(w->out, w->start);
	w->cnt = 0;
}
