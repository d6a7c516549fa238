/* Describes, decodes and builds compressed batches; see compressed.h. */
#include "lib/record/compressed.h"

#include "lib/record/codec.h"
#include "lib/record/framing.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

/* In place of the leader epoch, this marks a batch that has passed framing_is_portable(). Change it
 * whenever that check gets stricter. */
#define PORTABLE_MARK (-0x504F5254)

uint64_t compressed_unpacked_len(const void *bytes)
{
	if (!compressed_codec(bytes))
		return (uint64_t)wire_batch_len(bytes, RECORD_WIRE_HEAD_LEN);
	return be64toh(le64_load(bytes));
}

/* Decodes the Kafka header and compares it with c. `flags` are its attributes besides the codec. */
static bool get_head(const struct compressed *c, uint16_t flags, struct wire_batch *ret)
{
	bool is_bare = c->bytes.len > RECORD_WIRE_HEAD_LEN && !compressed_codec(c->bytes.text);
	const char *why;
	struct batch_head h;

	if ((is_bare ? wire_get_unpacked : wire_get_batch)(c->bytes.text, c->bytes.len, ret,
							   &why) ||
	    ret->len != c->bytes.len)
		return false;
	if (is_bare)
		ret->base_offset = (int64_t)ret->len;
	h = (struct batch_head){ 0 };
	compressed_fill_head(c, &h);
	return format_is_compressed_head(&h) && ret->attributes == (h.codec | flags) &&
	       ret->cnt == c->cnt && (uint32_t)ret->last_delta == c->cnt - 1 &&
	       ret->max_ts_ms == c->max_ts_ms && c->min_ts_ms <= c->max_ts_ms &&
	       (flags || c->min_ts_ms >= 0) &&
	       ret->base_offset >= RECORD_WIRE_HEAD_LEN + (int64_t)c->cnt * RECORD_WIRE_MIN &&
	       ret->base_offset <= RECORD_WIRE_HEAD_LEN + (int64_t)COMPRESSED_RECORDS_MAX;
}

static struct compressed summarize(struct word bytes, const struct record *recs, uint32_t cnt)
{
	struct compressed c = { bytes, cnt, .min_ts_ms = INT64_MAX, .max_ts_ms = INT64_MIN };

	for (const struct record *r = recs; r < recs + cnt; r++) {
		c.plain_len += 1 + (r->value_len == RECORD_NULL ? 0 : r->value_len);
		c.sections_len += FORMAT_ENTRY_LEN + r->headers_len +
				  (r->key_len == RECORD_NULL ? 0 : r->key_len);
		c.min_ts_ms = MIN(c.min_ts_ms, r->timestamp_ms);
		c.max_ts_ms = MAX(c.max_ts_ms, r->timestamp_ms);
	}
	return c;
}

bool compressed_put_original(struct buf *out, const struct wire_batch *plain, struct word packed)
{
	struct wire_batch head = *plain;
	size_t start = out->len;

	if (!framing_is_portable(plain->attributes & WIRE_COMPRESSION, packed))
		return false;
	head.leader_epoch = PORTABLE_MARK;
	head.base_offset = (int64_t)(RECORD_WIRE_HEAD_LEN + plain->records_len);
	head.attributes &= WIRE_COMPRESSION;
	head.producer_id = head.base_sequence = head.producer_epoch = -1;
	wire_put_head(out, &head);
	buf_put(out, packed.text, packed.len);
	wire_seal(out, start);
	return true;
}

bool compressed_is_portable(struct word bytes)
{
	int64_t len, ts_ms;
	int32_t mark;

	if (bytes.len < RECORD_WIRE_HEAD_LEN)
		return false;
	wire_first(bytes.text, &len, &ts_ms, &mark);
	return mark == PORTABLE_MARK || !compressed_codec(bytes.text) ||
	       framing_is_portable(compressed_codec(bytes.text),
				   (struct word){ bytes.text + RECORD_WIRE_HEAD_LEN,
						  bytes.len - RECORD_WIRE_HEAD_LEN });
}

bool compressed_describe(struct word bytes, const struct record *recs, uint32_t cnt,
			 struct compressed *ret)
{
	struct wire_batch head;

	if (!bytes.len)
		return false;
	*ret = summarize(bytes, recs, cnt);
	return get_head(ret, 0, &head);
}

bool compressed_is_valid(const struct compressed *c, bool is_append_time)
{
	struct wire_batch head;

	return get_head(c, is_append_time ? WIRE_APPEND_TIME : 0, &head) &&
	       (!is_append_time || c->min_ts_ms == c->max_ts_ms);
}

void compressed_put(struct buf *out, const struct compressed *c)
{
	buf_put_le32(out, c->cnt);
	buf_put_le32(out, c->plain_len);
	buf_put_le32(out, c->sections_len);
	buf_put_le64(out, (uint64_t)c->min_ts_ms);
	buf_put_le64(out, (uint64_t)c->max_ts_ms);
	buf_put_le32(out, (uint32_t)c->bytes.len);
	buf_put(out, c->bytes.text, c->bytes.len);
}

int compressed_get(struct cursor *in, struct compressed *ret)
{
	struct wire_batch head;

	ret->cnt = cur_get_le32(in);
	ret->plain_len = cur_get_le32(in);
	ret->sections_len = cur_get_le32(in);
	ret->min_ts_ms = (int64_t)cur_get_le64(in);
	ret->max_ts_ms = (int64_t)cur_get_le64(in);
	ret->bytes.len = cur_get_le32(in);
	ret->bytes.text = cur_get(in, ret->bytes.len);
	return !in->err && get_head(ret, 0, &head) ? 0 : -EBADMSG;
}

void compressed_fill_head(const struct compressed *c, struct batch_head *h)
{
	h->attr |= BATCH_COMPRESSED;
	h->codec = (uint8_t)compressed_codec(c->bytes.text);
	h->cnt = c->cnt;
	h->plain_len = c->plain_len;
	h->data_len = (uint32_t)c->bytes.len;
	h->sections_len = c->sections_len;
	h->base_ts_ms = c->min_ts_ms;
	h->max_ts_ms = c->max_ts_ms;
}

int compressed_stamp(struct compressed *c, int64_t ts_ms, struct buf *mem)
{
	struct wire_batch head;
	bool is_valid = get_head(c, 0, &head);

	PRE(is_valid);
	head.attributes |= WIRE_APPEND_TIME;
	head.max_ts_ms = c->min_ts_ms = c->max_ts_ms = ts_ms;
	buf_reset(mem);
	wire_put_head(mem, &head);
	buf_put(mem, head.records, head.records_len);
	wire_seal(mem, 0);
	c->bytes.text = (const char *)mem->data;
	return buf_err(mem);
}

int compressed_place(struct compressed *c, int64_t offset, int32_t leader_epoch, struct buf *mem)
{
	struct wire_batch head;
	const char *why;
	int r = wire_get_unpacked(c->bytes.text, c->bytes.len, &head, &why);

	PRE(!r && !compressed_codec(c->bytes.text));
	head.base_offset = offset;
	head.leader_epoch = leader_epoch;
	head.producer_id = head.base_sequence = head.producer_epoch = -1;
	buf_reset(mem);
	wire_put_head(mem, &head);
	if (c->bytes.text == (const char *)mem->data)
		mem->len = c->bytes.len;
	else
		buf_put(mem, head.records, head.records_len);
	wire_seal(mem, 0);
	c->bytes.text = (const char *)mem->data;
	return buf_err(mem);
}

/* ---- Decompression ---- */

void expansion_fini(struct expansion *x)
{
	codecs_free(x->codecs);
	buf_fini(&x->unpacked);
	buf_fini(&x->headers);
	free(x->recs);
	*x = (struct expansion){ 0 };
}

static int prepare(struct expansion *x, uint32_t cnt)
{
	if (!x->codecs)
		x->codecs = codecs_new();
	if (x->cap < cnt) {
		free(x->recs);
		x->recs = reallocarray(NULL, cnt, sizeof(*x->recs));
		x->cap = x->recs ? cnt : 0;
	}
	buf_reset(&x->unpacked);
	buf_reset(&x->headers);
	return x->codecs && x->cap >= cnt ? 0 : -ENOMEM;
}

static int unpack(struct expansion *x, struct wire_batch *b)
{
	const struct word packed = { (const char *)b->records, b->records_len };
	size_t len = (size_t)b->base_offset - RECORD_WIRE_HEAD_LEN;
	int r = prepare(x, b->cnt);

	if (!r)
		r = buf_reserve(&x->unpacked, len + 1);
	if (!r && !(b->attributes & WIRE_COMPRESSION))
		buf_put(&x->unpacked, packed.text, packed.len);
	else if (!r)
		r = codec_unpack(x->codecs, b->attributes & WIRE_COMPRESSION, packed, len,
				 &x->unpacked);
	if (r || x->unpacked.len != len)
		return r == -ENOMEM ? r : -EBADMSG;
	b->records = x->unpacked.data;
	b->records_len = len;
	return wire_get_records(b, &x->headers, x->recs);
}

static int decode(struct expansion *x, const struct compressed *c, uint16_t flags)
{
	struct compressed found;
	struct wire_batch b;
	int r = get_head(c, flags, &b) ? unpack(x, &b) : -EBADMSG;

	if (r)
		return r;
	for (uint32_t i = 0; flags & WIRE_APPEND_TIME && i < c->cnt; i++)
		x->recs[i].timestamp_ms = b.max_ts_ms;
	found = summarize(c->bytes, x->recs, c->cnt);
	return found.plain_len == c->plain_len && found.sections_len == c->sections_len &&
			       found.min_ts_ms == c->min_ts_ms && found.max_ts_ms == c->max_ts_ms
		       ? 0
		       : -EBADMSG;
}

int compressed_records(struct expansion *x, const struct compressed *c)
{
	return decode(x, c, 0);
}

int compressed_decode(struct expansion *x, const struct batch_head *h, const void *data)
{
	const struct compressed c = { .bytes = { data, h->data_len },
				      .cnt = h->cnt,
				      .plain_len = h->plain_len,
				      .sections_len = h->sections_len,
				      .min_ts_ms = h->base_ts_ms,
				      .max_ts_ms = h->max_ts_ms };
	int r = decode(x, &c, h->attr & BATCH_LOG_APPEND_TIME ? WIRE_APPEND_TIME : 0);

	for (uint32_t i = 0; !r && i < h->cnt; i++)
		x->recs[i].offset = h->base_offset + i;
	return r;
}

int compressed_expand(struct expansion *x, struct batch_head *h, const void *data, struct buf *desc,
		      struct buf *values)
{
	int r = compressed_decode(x, h, data);

	return r ? r : format_put_records(desc, values, h, x->recs, 0);
}

/* ---- Compression ---- */

bool compressed_build(struct expansion *x, enum wire_compression codec, const struct record *recs,
		      uint32_t cnt, struct buf *mem, struct compressed *ret)
{
	struct wire_writer w = { .out = &x->unpacked, .attributes = codec, .omits_crc = true };
	struct word plain;

	PRE(cnt);
	if (prepare(x, 0))
		return false;
	for (uint32_t i = 0; i < cnt; i++) {
		struct record rec = recs[i];

		if (rec.timestamp_ms < 0)
			return false;
		rec.offset = i;
		wire_put_record(&w, &rec);
	}
	wire_end(&w);
	if (buf_err(w.out))
		return false;
	wire_place(w.out->data, (int64_t)w.out->len, PORTABLE_MARK);
	plain = (struct word){ (const char *)w.out->data + RECORD_WIRE_HEAD_LEN,
			       w.out->len - RECORD_WIRE_HEAD_LEN };
	buf_reset(mem);
	buf_put(mem, w.out->data, RECORD_WIRE_HEAD_LEN);
	if (!codec)
		buf_put(mem, plain.text, plain.len);
	if (codec ? !codec_pack(x->codecs, codec, plain, mem) : buf_err(mem) != 0)
		return false;
	wire_seal(mem, 0);
	return compressed_describe((struct word){ (const char *)mem->data, mem->len }, recs, cnt,
				   ret);
}
