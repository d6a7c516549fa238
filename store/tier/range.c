/* Builds and decodes range objects; see range.h. */
#include "store/tier/range.h"

#include "lib/base/hash.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdlib.h>
#include <zstd.h>

#define METADATA_MAGIC 0x184d2a51U
#define SEQUENCES_MAGIC 0x184d2a52U
#define SKIPPABLE_HEAD_LEN 8U
/* Bounds the memory for a frame whose stated size no manifest confirms. */
#define SALVAGE_MAX (256 * MIB)

/* Positions in the header of an export (store/replica/copy.h). */
enum { AT_HEAD_HASH = 4, AT_FROM = 8, AT_NEXT = 16, AT_NEXT_POS = 24, AT_CLEANED = 32 };

/* Positions in a batch's metadata (lib/record/format.h). */
enum {
	AT_HASH = 8,
	AT_TOTAL_LEN = 16,
	AT_CNT = 28,
	AT_VALUES_HASH = 40,
	AT_OFFSET = 48,
	AT_POS = 56,
	AT_PLAIN_LEN = 72,
	AT_DATA_LEN = 76,
	AT_BASE_TS = 80,
	AT_MAX_TS = 88,
	AT_SEQUENCE = 104,
};

void tier_span_add(struct tier_span *s, const struct tier_span *next)
{
	s->end = next->end;
	s->end_pos = next->end_pos;
	s->min_ts_ms = MIN(s->min_ts_ms, next->min_ts_ms);
	s->max_ts_ms = MAX(s->max_ts_ms, next->max_ts_ms);
	s->record_cnt += next->record_cnt;
	s->bytes += next->bytes;
	s->last_epoch = next->last_epoch;
}

static struct tier_span empty_span(int64_t offset, uint64_t pos, int32_t last_epoch)
{
	return (struct tier_span){ .start = offset,
				   .end = offset,
				   .start_pos = pos,
				   .end_pos = pos,
				   .min_ts_ms = INT64_MAX,
				   .max_ts_ms = INT64_MIN,
				   .last_epoch = last_epoch };
}

/* Extends a span by a batch. Returns false if the batch cannot follow it. */
static bool span_add_batch(struct tier_span *s, const struct batch_head *h, bool has_gaps)
{
	/* The bucket has only expanded batches. */
	if (h->attr & BATCH_COMPRESSED || h->base_offset < s->end || h->plain_pos < s->end_pos ||
	    (!has_gaps && (h->base_offset != s->end || h->plain_pos != s->end_pos)))
		return false;
	tier_span_add(
		s, &(struct tier_span){ .end = h->base_offset + h->cnt,
					.end_pos = h->plain_pos + h->plain_len,
					.min_ts_ms = format_is_skip(h) ? INT64_MAX : h->base_ts_ms,
					.max_ts_ms = h->max_ts_ms,
					.record_cnt = format_record_cnt(h),
					.last_epoch = h->leader_epoch });
	return true;
}

/*
 * The metadata of a tiny batch is larger than its values, and its hashes do not compress. A block
 * therefore stores no hashes, and stores the fields that change as differences.
 */
struct prediction {
	uint64_t offset, pos, ts_ms;
	uint32_t sequence;
};

static struct prediction predict(const uint8_t *m)
{
	return (struct prediction){ le64_load(m + AT_OFFSET) + le32_load(m + AT_CNT),
				    le64_load(m + AT_POS) + le32_load(m + AT_PLAIN_LEN),
				    le64_load(m + AT_BASE_TS), le32_load(m + AT_SEQUENCE) };
}

/* Adds the predicted values to a batch's fields, or subtracts them if sign is -1. */
static void apply(uint8_t *m, const struct prediction *p, int sign)
{
	uint64_t factor = (uint64_t)(int64_t)sign, ts_ms = le64_load(m + AT_BASE_TS);

	le64_store(m + AT_OFFSET, le64_load(m + AT_OFFSET) + factor * p->offset);
	le64_store(m + AT_POS, le64_load(m + AT_POS) + factor * p->pos);
	le64_store(m + AT_BASE_TS, ts_ms + factor * p->ts_ms);
	le64_store(m + AT_MAX_TS,
		   le64_load(m + AT_MAX_TS) + factor * (sign < 0 ? ts_ms : ts_ms + p->ts_ms));
	le32_store(m + AT_SEQUENCE, le32_load(m + AT_SEQUENCE) + (uint32_t)factor * p->sequence);
	le32_store(m + AT_DATA_LEN,
		   le32_load(m + AT_DATA_LEN) + (uint32_t)factor * le32_load(m + AT_PLAIN_LEN));
}

static void reduce_metadata(uint8_t *m, const uint8_t *end)
{
	struct prediction p = { 0 };

	for (; m < end; m += le32_load(m + AT_TOTAL_LEN)) {
		struct prediction next = predict(m);

		apply(m, &p, -1);
		le64_store(m + AT_HASH, 0);
		le64_store(m + AT_VALUES_HASH, 0);
		p = next;
	}
}

/* The reverse. The values follow the metadata. Returns the number of batches, or -EBADMSG. */
static int restore_metadata(uint8_t *m, const uint8_t *end, size_t values_len)
{
	const uint8_t *values = end;
	struct prediction p = { 0 };
	int cnt = 0;

	for (; m < end; cnt++) {
		uint32_t total_len = end - m < FORMAT_BATCH_LEN ? 0 : le32_load(m + AT_TOTAL_LEN);
		uint32_t len;

		if (total_len < FORMAT_BATCH_LEN || total_len > (size_t)(end - m))
			return -EBADMSG;
		apply(m, &p, 1);
		p = predict(m);
		len = le32_load(m + AT_DATA_LEN);
		if (len > values_len)
			return -EBADMSG;
		le64_store(m + AT_VALUES_HASH, hash_xxh3(values, len));
		format_move_batch(m, total_len, 0, 0, 0);
		values += len;
		values_len -= len;
		m += total_len;
	}
	return values_len ? -EBADMSG : cnt;
}

void tier_export_head(uint8_t *head, size_t metadata_len, const struct tier_span *s,
		      int64_t cleaned_ms)
{
	le32_store(head, (uint32_t)metadata_len);
	le64_store(head + AT_FROM, (uint64_t)s->start);
	le64_store(head + AT_NEXT, (uint64_t)s->end);
	le64_store(head + AT_NEXT_POS, s->end_pos);
	le64_store(head + AT_CLEANED, (uint64_t)cleaned_ms);
	le32_store(head + AT_HEAD_HASH,
		   (uint32_t)hash_xxh3(head + AT_FROM, COPY_HEAD_LEN - AT_FROM));
}

void tier_export_gap(struct buf *export, const struct tier_span *s)
{
	tier_export_head(export->data, 0, s, (int64_t)le64_load(export->data + AT_CLEANED));
	export->len = COPY_HEAD_LEN;
}

/* ---- Building ---- */

void tier_builder_init(struct tier_builder *b, const struct tier_owner *o, int64_t start,
		       uint64_t start_pos, int32_t last_epoch, int level)
{
	*b = (struct tier_builder){ .seed = tier_seed(o), .level = level };
	b->open = b->range.span = empty_span(start, start_pos, last_epoch);
}

static void free_scratch(struct tier_builder *b)
{
	buf_fini(&b->metadata);
	buf_fini(&b->values);
	buf_init(&b->metadata);
	buf_init(&b->values);
	ZSTD_freeCCtx(b->zstd);
	b->zstd = NULL;
}

void tier_builder_fini(struct tier_builder *b)
{
	free_scratch(b);
	buf_fini(&b->object);
	free(b->range.blocks);
	*b = (struct tier_builder){ 0 };
}

static int put_compressed(struct tier_builder *b, const void *data, size_t len)
{
	size_t n = ZSTD_compressBound(len);

	if (!b->zstd)
		b->zstd = ZSTD_createCCtx();
	if (!b->zstd || buf_reserve(&b->object, n))
		return -ENOMEM;
	/* The frame's own checksum is for zstdcat. */
	ZSTD_CCtx_setParameter(b->zstd, ZSTD_c_checksumFlag, 1);
	ZSTD_CCtx_setParameter(b->zstd, ZSTD_c_compressionLevel, b->level);
	n = ZSTD_compress2(b->zstd, b->object.data + b->object.len, n, data, len);
	if (ZSTD_isError(n))
		return -ENOMEM;
	b->object.len += n;
	return 0;
}

static int put_skippable(struct tier_builder *b, uint32_t magic, const void *data, size_t len)
{
	size_t at = b->object.len;
	int r;

	buf_put_le32(&b->object, magic);
	buf_put_le32(&b->object, 0);
	r = put_compressed(b, data, len);
	if (!r)
		buf_set_le32(&b->object, at + 4,
			     (uint32_t)(b->object.len - at - SKIPPABLE_HEAD_LEN));
	return r;
}

static uint64_t hash_block(uint64_t seed, const void *metadata, size_t metadata_len,
			   const void *values, size_t values_len)
{
	return hash_xxh3_seed(values, values_len, hash_xxh3_seed(metadata, metadata_len, seed));
}

static int close_block(struct tier_builder *b)
{
	struct tier_block block = { .span = b->open, .frame.pos = (uint32_t)b->object.len };
	size_t len = b->metadata.len;
	uint8_t *m = b->metadata.data;
	int r;

	if (b->open.start == b->open.end)
		return 0;
	if (!b->range.blocks)
		b->range.blocks = calloc(TIER_RANGE_BLOCKS_MAX, sizeof(block));
	if (!b->range.blocks)
		return -ENOMEM;
	tier_export_head(m, len - COPY_HEAD_LEN, &b->open, b->cleaned_ms);
	block.frame.decoded_len = (uint32_t)(len + b->values.len);
	block.frame.hash = hash_block(b->seed, m, len, b->values.data, b->values.len);
	reduce_metadata(m + COPY_HEAD_LEN, m + len);
	r = put_skippable(b, METADATA_MAGIC, m, len);
	if (!r)
		r = put_compressed(b, b->values.data, b->values.len);
	if (r)
		return r;
	block.span.bytes = block.frame.len = (uint32_t)(b->object.len - block.frame.pos);
	ASSERT(b->range.block_cnt < TIER_RANGE_BLOCKS_MAX);
	b->range.blocks[b->range.block_cnt++] = block;
	b->open = empty_span(b->open.end, b->open.end_pos, b->open.last_epoch);
	buf_reset(&b->metadata);
	buf_reset(&b->values);
	return 0;
}

/* Summarizes the batches up to `limit`, and finds the lengths of their metadata and values. */
static int measure(struct copy_reader *reader, int64_t limit, struct tier_span *span,
		   size_t *ret_metadata_len, size_t *ret_values_len)
{
	int r;

	while ((r = copy_reader_next(reader)) > 0 &&
	       reader->head.base_offset + reader->head.cnt <= limit) {
		if (!span_add_batch(span, &reader->head, reader->is_cleaned))
			return -ERANGE;
		*ret_metadata_len = reader->at;
		*ret_values_len = reader->values_at;
	}
	return MIN(r, 0);
}

int tier_builder_add(struct tier_builder *b, const void *export, size_t len, int64_t limit)
{
	struct tier_span span = empty_span(b->open.end, b->open.end_pos, b->open.last_epoch);
	size_t metadata_len = 0, values_len = 0;
	const uint8_t *head = export;
	struct copy_reader reader;
	int64_t cleaned_ms;
	int r = copy_reader_init(&reader, export, len);

	PRE(!tier_builder_is_full(b));
	if (!r && reader.from != span.start)
		r = -ERANGE;
	if (!r)
		r = measure(&reader, limit, &span, &metadata_len, &values_len);
	if (r)
		return r;
	if (!reader.descs_len && reader.next <= limit) {
		span.end = reader.next;
		span.end_pos = le64_load(head + AT_NEXT_POS);
		if (!reader.is_cleaned || span.end_pos < span.start_pos)
			return -ERANGE;
	}
	if (span.end == span.start)
		return 0;
	/* An export that has batches cannot end in a gap, and has one compaction time. */
	cleaned_ms = (int64_t)le64_load(head + AT_CLEANED);
	if (cleaned_ms != b->cleaned_ms || (!metadata_len && b->metadata.len > COPY_HEAD_LEN) ||
	    b->metadata.len + b->values.len + metadata_len + values_len > TIER_BLOCK_BYTES)
		r = close_block(b);
	if (r)
		return r;
	if (!b->metadata.len)
		buf_put_zero(&b->metadata, COPY_HEAD_LEN);
	buf_put(&b->metadata, reader.descs, metadata_len);
	buf_put(&b->values, reader.values, values_len);
	b->cleaned_ms = cleaned_ms;
	b->is_mirrored |= reader.head.attr & BATCH_MIRRORED;
	b->decoded_bytes += metadata_len + values_len;
	tier_span_add(&b->open, &span);
	tier_span_add(&b->range.span, &span);
	return buf_err(&b->metadata) ? -ENOMEM : buf_err(&b->values);
}

bool tier_builder_is_full(const struct tier_builder *b)
{
	return b->decoded_bytes >= TIER_RANGE_BYTES ||
	       b->range.block_cnt + 1 >= TIER_RANGE_BLOCKS_MAX;
}

int tier_builder_finish(struct tier_builder *b, const void *sequences, size_t len,
			const struct tier_stamp *stamp)
{
	struct tier_entry *e = &b->range;
	int r = e->span.start == e->span.end ? -ENODATA : close_block(b);
	size_t at = b->object.len;

	if (!r && len)
		r = put_skippable(b, SEQUENCES_MAGIC, sequences, len);
	if (r)
		return r;
	if (len)
		e->sequences = (struct tier_frame){
			.pos = (uint32_t)at,
			.len = (uint32_t)(b->object.len - at),
			.decoded_len = (uint32_t)len,
			.hash = hash_xxh3_seed(sequences, len, b->seed + (uint64_t)e->span.end),
		};
	e->span.bytes = b->object.len;
	if (b->is_mirrored && e->span.max_ts_ms < 0)
		e->span.max_ts_ms = e->blocks[e->block_cnt - 1].span.max_ts_ms = b->appended_ms;
	e->ref = (struct tier_ref){
		.name = { TIER_RANGE, *stamp, e->span.start, e->span.end },
		.len = (uint32_t)b->object.len,
		.hash = hash_xxh3_seed(b->object.data, b->object.len, b->seed),
	};
	free_scratch(b);
	return 0;
}

/* ---- Decoding ---- */

/* Appends the decompressed bytes to out, which has room for `max` bytes in total. */
static int get_compressed(ZSTD_DCtx *zstd, const void *data, size_t len, struct buf *out,
			  size_t max)
{
	size_t n = ZSTD_decompressDCtx(zstd, out->data + out->len, max - out->len, data, len);

	if (ZSTD_isError(n))
		return -EBADMSG;
	out->len += n;
	return 0;
}

/* Decompresses a skippable frame and the frames after it. *ret_first_len is the decoded length of
 * the skippable one. */
static int decompress(const struct tier_frame *f, uint32_t magic, const uint8_t *data, size_t len,
		      struct buf *ret, size_t *ret_first_len)
{
	struct buf out = { .cap = (size_t)f->decoded_len + 1 };
	ZSTD_DCtx *zstd;
	size_t first;
	int r;

	if (len != f->len || len < SKIPPABLE_HEAD_LEN || le32_load(data) != magic)
		return -EBADMSG;
	first = le32_load(data + 4);
	data += SKIPPABLE_HEAD_LEN;
	len -= SKIPPABLE_HEAD_LEN;
	if (first > len)
		return -EBADMSG;
	/* buf_reserve() would round the size up. */
	out.data = malloc(out.cap);
	zstd = ZSTD_createDCtx();
	r = out.data && zstd ? get_compressed(zstd, data, first, &out, f->decoded_len) : -ENOMEM;
	*ret_first_len = out.len;
	if (!r)
		r = get_compressed(zstd, data + first, len - first, &out, f->decoded_len);
	ZSTD_freeDCtx(zstd);
	if (!r && out.len != f->decoded_len)
		r = -EBADMSG;
	if (r)
		buf_fini(&out);
	else
		*ret = out;
	return r;
}

/* Validates the batches against the block's span, and records their locations. */
static int index_batches(const struct tier_span *want, uint32_t cnt, struct tier_decoded *d)
{
	struct tier_span span = empty_span(want->start, want->start_pos, want->last_epoch);
	struct copy_reader reader;
	const struct batch_head *h = &reader.head;

	if (copy_reader_init(&reader, d->export.data, d->export.len) ||
	    reader.from != want->start || reader.next != want->end)
		return -EBADMSG;
	d->batches = calloc((size_t)cnt + 1, sizeof(*d->batches));
	if (!d->batches)
		return -ENOMEM;
	for (; d->batch_cnt < cnt; d->batch_cnt++) {
		struct tier_batch *b = &d->batches[d->batch_cnt];

		b->metadata_at = (uint32_t)(COPY_HEAD_LEN + reader.at);
		b->values_at = (uint32_t)(COPY_HEAD_LEN + reader.descs_len + reader.values_at);
		if (copy_reader_next(&reader) != 1 || !span_add_batch(&span, h, reader.is_cleaned))
			return -EBADMSG;
		b->start = h->base_offset;
		b->end = span.end;
		b->pos = h->plain_pos;
		b->len = h->data_len;
		b->is_skip = format_is_skip(h);
	}
	if (cnt && (span.end != want->end || span.end_pos != want->end_pos))
		return -EBADMSG;
	return span.record_cnt == want->record_cnt ? 0 : -EBADMSG;
}

/* Returns the number of batches, or -EBADMSG. */
static int restore_export(struct buf *export, size_t metadata_end)
{
	uint8_t *m = export->data;

	if (metadata_end < COPY_HEAD_LEN || le32_load(m) != metadata_end - COPY_HEAD_LEN)
		return -EBADMSG;
	return restore_metadata(m + COPY_HEAD_LEN, m + metadata_end, export->len - metadata_end);
}

/* Finds the lengths of the block at the start of the data. */
static bool measure_block(const uint8_t *data, size_t len, struct tier_frame *ret)
{
	size_t pos = SKIPPABLE_HEAD_LEN;

	if (len < pos || le32_load(data) != METADATA_MAGIC)
		return false;
	for (unsigned i = 0; i < 2; i++) {
		size_t stored = ZSTD_findFrameCompressedSize(data + pos, len - pos);
		uint64_t decoded = ZSTD_getFrameContentSize(data + pos, len - pos);

		if (ZSTD_isError(stored) || decoded > SALVAGE_MAX)
			return false;
		pos += stored;
		ret->decoded_len += (uint32_t)decoded;
	}
	ret->len = (uint32_t)pos;
	return true;
}

void tier_export_skip(struct buf *export, int64_t offset)
{
	size_t metadata_cut = 0, values_cut = 0, metadata_len;
	uint8_t *head = export->data;
	struct copy_reader r;
	struct tier_span span;

	if (copy_reader_init(&r, head, export->len))
		return;
	span = (struct tier_span){ r.from, r.next, .end_pos = le64_load(head + AT_NEXT_POS) };
	while (copy_reader_next(&r) == 1 && r.head.base_offset + r.head.cnt <= offset) {
		span.start = r.head.base_offset + r.head.cnt;
		metadata_cut = r.at;
		values_cut = r.values_at;
	}
	metadata_len = r.descs_len - metadata_cut;
	memmove(head + COPY_HEAD_LEN, r.descs + metadata_cut, metadata_len);
	memmove(head + COPY_HEAD_LEN + metadata_len, r.values + values_cut,
		r.values_len - values_cut);
	export->len -= metadata_cut + values_cut;
	tier_export_head(head, metadata_len, &span, (int64_t)le64_load(head + AT_CLEANED));
}

int tier_block_salvage(const struct buf *object, size_t *pos, struct buf *export)
{
	const uint8_t *data = object->data + *pos;
	struct tier_frame f = { 0 };
	size_t first = 0;
	int r;

	PRE(*pos < object->len);
	if (!measure_block(data, object->len - *pos, &f)) {
		uint8_t magic[4];
		const uint8_t *next;

		le32_store(magic, METADATA_MAGIC);
		next = memmem(data + 1, object->len - *pos - 1, magic, sizeof(magic));
		*pos = next ? (size_t)(next - object->data) : object->len;
		return -EBADMSG;
	}
	*pos += f.len;
	buf_fini(export);
	r = decompress(&f, METADATA_MAGIC, data, f.len, export, &first);
	if (!r)
		r = restore_export(export, first);
	return MIN(r, 0);
}

int tier_block_decode(uint64_t seed, const struct tier_block *block, const void *data, size_t len,
		      struct tier_decoded *ret)
{
	struct tier_decoded d = { 0 };
	size_t first = 0;
	int r = decompress(&block->frame, METADATA_MAGIC, data, len, &d.export, &first);
	uint8_t *m = d.export.data;

	if (r)
		return r;
	r = restore_export(&d.export, first);
	if (r >= 0 &&
	    hash_block(seed, m, first, m + first, d.export.len - first) != block->frame.hash)
		r = -EBADMSG;
	if (r >= 0)
		r = index_batches(&block->span, (uint32_t)r, &d);
	if (r)
		tier_decoded_fini(&d);
	else
		*ret = d;
	return r;
}

void tier_decoded_fini(struct tier_decoded *d)
{
	buf_fini(&d->export);
	free(d->batches);
	*d = (struct tier_decoded){ 0 };
}

int tier_sequences_decode(uint64_t seed, const struct tier_entry *range, const void *data,
			  size_t len, struct buf *out)
{
	struct buf table;
	size_t first;
	int r = decompress(&range->sequences, SEQUENCES_MAGIC, data, len, &table, &first);

	if (r)
		return r;
	if (hash_xxh3_seed(table.data, table.len, seed + (uint64_t)range->span.end) ==
	    range->sequences.hash)
		buf_put(out, table.data, table.len);
	else
		r = -EBADMSG;
	buf_fini(&table);
	return r ? r : buf_err(out);
}
