#include "programs/mirror/source/convert.h"

#include "lib/base/array.h"
#include "lib/record/codec.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

/* Positions in the header of a batch. */
enum { AT_LEN = 8, AT_EPOCH = 12, AT_LAST_DELTA = 23, AT_PRODUCER_ID = 43 };
#define MARKER_ABORT 0
/* Compressing a shorter run saves too little. */
#define PACKED_RUN_MIN (4U * KIB)
#define TOO_LARGE "it exceeds the limit of 65 MiB"
static_assert(WIRE_PRODUCED_MAX == 65 * MIB + RECORD_WIRE_HEAD_LEN, "TOO_LARGE states the limit");

int convert_peek(struct word bytes, struct batch_peek *ret, const char **ret_why)
{
	const uint8_t *p = (const uint8_t *)bytes.text;
	int32_t last_delta;
	int64_t len, base;

	if (bytes.len <= WIRE_AT_MAGIC)
		return 0;
	len = wire_batch_len(p, bytes.len);
	*ret_why = p[WIRE_AT_MAGIC] < 2	  ? "it has a message format from before Kafka 0.11"
		   : p[WIRE_AT_MAGIC] > 2 ? "it has an unknown message format"
		   : (len < 0)		  ? "its length is invalid"
		   : (len > (int64_t)WIRE_PRODUCED_MAX) ? TOO_LARGE
							: NULL;
	if (*ret_why)
		return -EINVAL;
	if ((size_t)len > bytes.len)
		return 0;
	base = (int64_t)be64toh(le64_load(p));
	last_delta = (int32_t)be32toh(le32_load(p + AT_LAST_DELTA));
	*ret_why = "its offsets are invalid";
	if (base < 0 || last_delta < 0 || base >= CONVERT_NUMBER_MAX - last_delta - 1)
		return -EINVAL;
	*ret = (struct batch_peek){
		.len = (size_t)len,
		.base_offset = base,
		.next_offset = base + last_delta + 1,
		.epoch = MAX((int32_t)be32toh(le32_load(p + AT_EPOCH)), -1),
		.is_placeholder = p[WIRE_AT_CODEC] & WIRE_CONTROL && (int8_t)p[AT_PRODUCER_ID] < 0,
	};
	return 1;
}

static int compare_aborted(const void *left, const void *right)
{
	const struct aborted *a = left, *b = right;

	if (a->producer_id != b->producer_id)
		return a->producer_id < b->producer_id ? -1 : 1;
	return (a->first_offset > b->first_offset) - (a->first_offset < b->first_offset);
}

void converter_begin(struct converter *v, const struct fetched_batches *in)
{
	v->in = *in;
	v->skip = (struct mirror_message){ 0 };
	v->is_encoding = false;
	if (in->aborted_cnt)
		qsort(in->aborted, in->aborted_cnt, sizeof(*in->aborted), compare_aborted);
}

void converter_fini(struct converter *v)
{
	buf_fini(&v->unpacked);
	buf_fini(&v->headers);
	buf_fini(&v->run);
	buf_fini(&v->packed);
	buf_fini(&v->recs);
	expansion_fini(&v->expansion);
}

/* ---- Messages ---- */

static int64_t batch_end(const struct wire_batch *b)
{
	return b->base_offset + b->last_delta + 1;
}

/* Returns a message from the position to `end`, and moves the position there. */
static struct mirror_message advance(struct converter *v, enum mirror_type type, int64_t end)
{
	const struct mirror_message m = { .type = type,
					  .slot = v->in.slot,
					  .serial = v->in.serial,
					  .epoch = v->batch.leader_epoch,
					  .offset = v->in.position,
					  .end = end };

	PRE(end > v->in.position);
	v->in.position = end;
	return m;
}

static void flush_skip(struct converter *v, struct buf *out)
{
	if (v->skip.end > v->skip.offset)
		mirror_message_put(out, &v->skip);
	v->skip.offset = v->skip.end;
}

static void skip_to(struct converter *v, enum mirror_skip kind, int64_t end, struct buf *out)
{
	if (end <= v->in.position)
		return;
	if (v->skip.end > v->skip.offset && v->skip.kind == kind &&
	    v->skip.epoch == v->batch.leader_epoch) {
		v->skip.end = v->in.position = end;
		return;
	}
	flush_skip(v, out);
	v->skip = advance(v, MIRROR_SKIP, end);
	v->skip.kind = (uint8_t)kind;
}

static size_t begin_records(struct converter *v, enum mirror_type type, uint32_t cnt,
			    struct buf *out)
{
	struct mirror_message m;

	flush_skip(v, out);
	m = advance(v, type, v->in.position + cnt);
	m.kind = v->batch.attributes & WIRE_COMPRESSION;
	m.number = !!(v->batch.attributes & WIRE_APPEND_TIME);
	m.stable_end = m.number ? v->batch.max_ts_ms : 0;
	return mirror_message_begin(out, &m);
}

static void end_records(struct converter *v, size_t start, struct buf *out)
{
	mirror_message_end(out, start);
	if (!buf_err(out))
		v->cost += (int64_t)(out->len - start - MIRROR_HEAD_LEN);
}

static void put_compressed(struct converter *v, const struct compressed *c, struct buf *out)
{
	size_t start = begin_records(v, MIRROR_COMPRESSED, c->cnt, out);

	compressed_put(out, c);
	end_records(v, start, out);
}

/* b has uncompressed records, and starts at the position. */
static void put_plain(struct converter *v, struct wire_batch b, struct buf *out)
{
	size_t start = begin_records(v, MIRROR_BATCH, b.cnt, out), head = out->len;

	b.attributes = 0;
	b.leader_epoch = v->batch.leader_epoch;
	b.producer_id = b.base_sequence = b.producer_epoch = -1;
	wire_put_head(out, &b);
	buf_put(out, b.records, b.records_len);
	buf_set_le32(out, head + AT_LEN,
		     htobe32((uint32_t)(out->len - head - RECORD_WIRE_LEN_LEN)));
	end_records(v, start, out);
}

/* ---- Records ---- */

/* Decodes a batch of valid records that is short enough to be stored compressed. Returns NULL for a
 * longer one. */
static const struct record *decode_all(struct converter *v, const struct wire_batch *b)
{
	struct record *recs;

	if (b->records_len > COMPRESSED_RECORDS_MAX ||
	    buf_reserve(&v->recs, b->cnt * sizeof(*recs)))
		return NULL;
	recs = (struct record *)v->recs.data;
	return wire_get_records(b, &v->headers, recs) ? NULL : recs;
}

/* Sends the current batch with the producer's compressed bytes, if the log can store them. max_ms
 * is the highest timestamp in those bytes. */
static bool put_original(struct converter *v, struct word packed, int64_t max_ms, struct buf *out)
{
	struct wire_batch produced = v->batch;
	const struct wire_batch *b = &produced;
	const struct record *recs;
	struct compressed c;

	produced.max_ts_ms = max_ms;
	if (!codecs_took_all(v->expansion.codecs) || !wire_is_canonical(b))
		return false;
	recs = decode_all(v, b);
	if (!recs)
		return false;
	buf_reset(&v->packed);
	if (!compressed_put_original(&v->packed, b, packed) || buf_err(&v->packed) ||
	    !compressed_describe(word_of_buf(&v->packed), recs, b->cnt, &c))
		return false;
	put_compressed(v, &c, out);
	return true;
}

static int put_run(struct converter *v, struct buf *out)
{
	enum wire_compression codec = v->batch.attributes & WIRE_COMPRESSION;
	const struct record *recs = NULL;
	struct compressed c;
	struct wire_batch b;
	const char *why;

	if (buf_err(&v->run) || wire_get_unpacked(v->run.data, v->run.len, &b, &why))
		return -ENOMEM;
	v->work += b.len;
	if (codec && b.records_len >= PACKED_RUN_MIN)
		recs = decode_all(v, &b);
	if (recs && compressed_build(&v->expansion, codec, recs, b.cnt, &v->packed, &c) &&
	    c.bytes.len < b.len)
		put_compressed(v, &c, out);
	else
		put_plain(v, b, out);
	return 1;
}

/* Encodes the next run of the current batch, whose records are valid. */
static int encode_run(struct converter *v, struct buf *out)
{
	const struct wire_batch *b = &v->batch;
	struct wire_writer w = { .out = &v->run, .omits_crc = true };

	buf_reset(&v->run);
	while (cur_left(&v->rest) && !buf_err(&v->run)) {
		struct cursor next = v->rest;
		struct record rec;

		buf_reset(&v->headers);
		if (wire_get_fetched(&next, b, &v->headers, &rec))
			return -ENOMEM;
		rec.headers = v->headers.data;
		if (b->attributes & WIRE_APPEND_TIME)
			rec.timestamp_ms = b->max_ts_ms;
		if (!w.cnt)
			skip_to(v, SKIP_HOLE, rec.offset, out);
		if (rec.offset >= v->in.position &&
		    (rec.offset != v->in.position + w.cnt ||
		     !wire_put_many(&w, &rec, 1, w.cnt ? COMPRESSED_RECORDS_MAX : SIZE_MAX)))
			break;
		v->rest = next;
	}
	if (w.cnt || buf_err(&v->run)) {
		wire_end(&w);
		return put_run(v, out);
	}
	skip_to(v, SKIP_HOLE, batch_end(b), out);
	v->is_encoding = false;
	return 1;
}

/* Validates the records of the current batch, and gets the range of their timestamps. */
static int check_records(struct converter *v, int64_t *ret_min_ms, int64_t *ret_max_ms)
{
	const struct wire_batch *b = &v->batch;
	int64_t next = b->base_offset, min_ms = INT64_MAX, max_ms = INT64_MIN;
	struct cursor c = cur_of(b->records, b->records_len);

	for (uint32_t i = 0; i < b->cnt; i++) {
		struct record rec;
		int r;

		v->headers.len = 0;
		r = wire_get_fetched(&c, b, &v->headers, &rec);
		if (r || rec.offset < next || rec.offset >= batch_end(b))
			return r ? r : -EBADMSG;
		next = rec.offset + 1;
		min_ms = MIN(min_ms, rec.timestamp_ms);
		max_ms = MAX(max_ms, rec.timestamp_ms);
	}
	*ret_min_ms = min_ms;
	*ret_max_ms = max_ms;
	return cur_left(&c) ? -EBADMSG : 0;
}

/* Replaces the records of the current batch with their decompressed form. */
static int unpack(struct converter *v, const char **ret_why)
{
	struct wire_batch *b = &v->batch;
	const struct word packed = { (const char *)b->records, b->records_len };
	int r;

	if (!(b->attributes & WIRE_COMPRESSION))
		return 0;
	if (!v->expansion.codecs)
		v->expansion.codecs = codecs_new();
	buf_reset(&v->unpacked);
	if (!v->expansion.codecs || buf_reserve(&v->unpacked, 2 * COMPRESSED_RECORDS_MAX))
		return -ENOMEM;
	r = codec_unpack(v->expansion.codecs, b->attributes & WIRE_COMPRESSION, packed,
			 WIRE_PRODUCED_MAX - RECORD_WIRE_HEAD_LEN, &v->unpacked);
	v->work += v->unpacked.len;
	b->records = v->unpacked.data;
	b->records_len = v->unpacked.len;
	*ret_why = r == -EMSGSIZE     ? TOO_LARGE " when it is decompressed"
		   : r == -EOPNOTSUPP ? "it has an unknown compression type"
				      : "its records cannot be decompressed";
	return r;
}

static int convert_records(struct converter *v, struct buf *out, const char **ret_why)
{
	struct wire_batch *b = &v->batch;
	const struct word packed = { (const char *)b->records, b->records_len };
	bool is_stamped = b->attributes & WIRE_APPEND_TIME, is_whole;
	int64_t min_ms, max_ms;
	int r = unpack(v, ret_why);

	if (r)
		return r;
	*ret_why = "its records are malformed";
	r = check_records(v, &min_ms, &max_ms);
	if (r)
		return r;
	b->max_ts_ms = is_stamped ? b->max_ts_ms : max_ms;
	*ret_why = "its timestamps are out of range";
	if (b->max_ts_ms >= CONVERT_NUMBER_MAX ||
	    (is_stamped ? b->max_ts_ms : min_ms) <= -CONVERT_NUMBER_MAX)
		return -ERANGE;
	is_whole = b->base_offset == v->in.position && b->cnt == (uint32_t)b->last_delta + 1;
	if (is_whole && b->attributes & WIRE_COMPRESSION && put_original(v, packed, max_ms, out))
		return 1;
	if (!is_whole || (is_stamped && (min_ms != max_ms || min_ms != b->base_ts_ms))) {
		cur_init(&v->rest, b->records, b->records_len);
		v->is_encoding = true;
		return 1;
	}
	if (is_stamped)
		b->base_ts_ms = b->max_ts_ms;
	put_plain(v, *b, out);
	return 1;
}

/* ---- Transactions ---- */

/* Returns the aborted transaction of the current batch, or NULL. That is the producer's last one
 * that has begun, unless its marker has passed. */
static struct aborted *find_aborted(const struct converter *v)
{
	const struct aborted key = { v->batch.producer_id, batch_end(&v->batch) - 1, false };
	size_t low = ARRAY_SEARCH(i, 0, v->in.aborted_cnt,
				  compare_aborted(&v->in.aborted[i], &key) <= 0);
	struct aborted *a = low ? &v->in.aborted[low - 1] : NULL;

	return a && key.producer_id >= 0 && a->producer_id == key.producer_id && !a->has_ended
		       ? a
		       : NULL;
}

/* A marker's key has a version and a type. Compaction can leave its batch empty. */
static int read_marker(struct converter *v, struct aborted *a, const char **ret_why)
{
	struct record rec;
	struct cursor c;
	int r;

	if (!a || !v->batch.cnt)
		return 0;
	r = unpack(v, ret_why);
	if (r)
		return r;
	cur_init(&c, v->batch.records, v->batch.records_len);
	buf_reset(&v->headers);
	*ret_why = "its transaction marker is malformed";
	r = wire_get_record(&c, &v->batch, &v->headers, &rec);
	if (r || !rec.key || rec.key_len < 4)
		return r ? r : -EBADMSG;
	a->has_ended = be16toh(le16_load(rec.key + 2)) == MARKER_ABORT;
	return 0;
}

static int convert_batch(struct converter *v, struct buf *out, const char **ret_why)
{
	struct wire_batch *b = &v->batch;
	struct batch_peek peek;
	struct aborted *aborted;
	int r = convert_peek(v->in.bytes, &peek, ret_why);

	if (r <= 0)
		return r;
	r = wire_get_batch(v->in.bytes.text, peek.len, b, ret_why);
	if (r)
		return r;
	b->leader_epoch = peek.epoch;
	v->in.bytes = (struct word){ v->in.bytes.text + peek.len, v->in.bytes.len - peek.len };
	v->work += peek.len;
	/* The gap that a placeholder fills may have had tombstones. */
	skip_to(v, SKIP_HOLE, peek.is_placeholder ? batch_end(b) : b->base_offset, out);
	aborted = find_aborted(v);
	if (b->attributes & WIRE_CONTROL) {
		r = read_marker(v, aborted, ret_why);
		if (r)
			return r;
	}
	if (b->attributes & WIRE_CONTROL || (aborted && b->attributes & WIRE_TRANSACTIONAL))
		skip_to(v, SKIP_TRANSACTION, batch_end(b), out);
	else if (!b->cnt)
		skip_to(v, SKIP_HOLE, batch_end(b), out);
	else if (batch_end(b) > v->in.position)
		return convert_records(v, out, ret_why);
	return 1;
}

int converter_step(struct converter *v, struct buf *out, char ret_why[SENTENCE_MAX])
{
	const char *why = "";
	int r = v->is_encoding ? encode_run(v, out) : convert_batch(v, out, &why);

	if (r <= 0)
		flush_skip(v, out);
	if (r == -ENOMEM || buf_err(out))
		return -ENOMEM;
	if (r < 0)
		return sentence_refuse(ret_why,
				       "the source's batch at offset %lld cannot be stored: %s",
				       (long long)v->in.position, why);
	return r;
}
