/* Renders the records of one partition for a Fetch response. */
#include "daemon/kafka/fetch.h"

#include "daemon/coordinators/groups/offsets/offsets_view.h"
#include "daemon/kafka/intake.h"
#include "lib/base/assert.h"
#include "lib/record/compressed.h"
#include "replication/keys/part_erase.h"
#include "replication/read/part_cursor.h"

#include <errno.h>

/* Small stored batches are merged into Kafka batches of about this size. */
#define MERGED_BYTES (256U * KIB)
/* More unread records than this will probably fill the space for their partition. */
#define BACKLOG_CNT 1000
/* One call omits about this many bytes of __consumer_offsets at most, which bounds its time. */
#define OMITTED_MAX (256U * KIB)
/* One call stops trying put_run() after this many attempts without a result. */
#define RUN_MISSES_MAX 2U
/* The type of a control record. */
#define MARKER_COMMIT 1

struct rendering {
	struct wire_writer writer;
	size_t start, limit; /* positions in the output */
	bool takes_first;
	uint16_t codec;
	bool has_codec; /* the current batch should be compressed */
	int64_t offset, end;
	struct fetched done;
	unsigned run_miss_cnt;
	/* Only for __consumer_offsets. */
	struct host *translator;
	struct buf translated;
	size_t omitted_len;
	int64_t omitted_ms; /* the timestamp of the last omitted record */
};

/* All records of a Kafka batch have one leader epoch. With LogAppendTime they also have one
 * timestamp. */
static void begin_batch(struct rendering *x, const struct batch_head *h)
{
	struct wire_writer *w = &x->writer;
	uint16_t codec = x->codec ? x->codec : h->codec;
	uint16_t attributes = (w->omits_crc ? codec : 0) |
			      (h->attr & BATCH_LOG_APPEND_TIME ? WIRE_APPEND_TIME : 0);

	x->has_codec = codec;
	if (w->cnt && (w->leader_epoch != h->leader_epoch || w->attributes != attributes ||
		       (attributes & WIRE_APPEND_TIME && w->max_ts_ms != h->max_ts_ms) ||
		       w->out->len - w->start >= MERGED_BYTES ||
		       h->base_offset + h->cnt - w->base_offset > INT32_MAX))
		wire_end(w);
	w->leader_epoch = h->leader_epoch;
	w->attributes = attributes;
}

/* Returns false if a record did not fit. */
static bool put_records(struct rendering *x, const struct record *recs, uint32_t cnt)
{
	struct wire_writer *w = &x->writer;
	size_t before = w->out->len;
	uint32_t done = x->takes_first && !x->done.cnt ? wire_put_many(w, recs, 1, SIZE_MAX) : 0;

	done += wire_put_many(w, recs + done, cnt - done, x->limit);
	if (done) {
		x->done.cnt += done;
		x->done.codec_len += x->has_codec ? w->out->len - before : 0;
		x->done.next = recs[done - 1].offset + 1;
		x->done.epoch = w->leader_epoch;
	}
	return done == cnt;
}

static bool put_translated(struct rendering *x, const struct record *stored)
{
	struct record rec;

	if (offsets_view_translate(x->translator, stored, &x->translated, &rec))
		return put_records(x, &rec, 1);
	x->omitted_len += wire_record_max(stored);
	x->omitted_ms = stored->timestamp_ms;
	return !buf_err(&x->translated);
}

/* Moves the consumer past the last omitted records. A control record would not do, because Burrow
 * and kminion wait until they receive a record with the last offset. */
static void put_placeholder(struct rendering *x)
{
	struct record rec = offsets_view_placeholder(MIN(x->offset, x->end) - 1, x->omitted_ms);

	if (rec.offset >= x->done.next && !put_records(x, &rec, 1))
		x->offset = x->done.next;
	wire_end(&x->writer);
}

/* Returns false if a record did not fit. */
static bool put_batch(struct rendering *x, const struct batch *b)
{
	int64_t cnt = MIN((int64_t)b->head.cnt, x->end - b->head.base_offset);
	int64_t first = x->offset - b->head.base_offset;

	/* The batch continues the response without skipping or repeating a record. */
	PRE(b->head.base_offset <= x->offset && x->offset < b->head.base_offset + cnt);
	PRE(x->done.next <= x->offset);
	begin_batch(x, &b->head);
	if (!x->translator && !put_records(x, &b->recs[first], (uint32_t)(cnt - first)))
		return false;
	for (int64_t i = first; x->translator && i < cnt; i++)
		if (!put_translated(x, &b->recs[i]))
			return false;
	x->offset = b->head.base_offset + b->head.cnt;
	return true;
}

/* Returns the original of the batch at x->offset, if there is one that the client can take. */
static struct word find_original(const struct rendering *x, const struct fetch *f,
				 struct be_partition *p)
{
	const struct original_key key = intake_key(p, x->offset);
	struct word batch = originals_get(&f->front->tail, &key);
	uint16_t codec;

	if (!batch.len)
		batch = originals_get(&f->front->originals, &key);
	if (!batch.len)
		return batch;
	codec = batch.text[WIRE_AT_CODEC] & WIRE_COMPRESSION;
	/* The log can supply part of a plain batch. */
	if (!codec && !x->done.cnt && x->writer.out->len + batch.len > x->limit)
		return (struct word){ 0 };
	if ((x->codec && codec != x->codec) ||
	    (codec == WIRE_ZSTD && f->version < SOCKET_FETCH_ZSTD_SINCE) ||
	    x->offset < MAX(part_view(p)->start, part_hidden_end(p)) ||
	    x->offset + wire_cnt(batch.text) > x->end)
		return (struct word){ 0 };
	return batch;
}

/* Completes the header of a finished batch in the output, and counts its records. */
static void place_original(struct rendering *x, uint8_t *batch, size_t len, int64_t base,
			   int32_t epoch)
{
	x->done.saved_len += MAX(compressed_unpacked_len(batch), (uint64_t)len) - len;
	wire_place(batch, base, epoch);
	if (x->writer.omits_crc)
		batch[WIRE_AT_MAGIC] |= SOCKET_ORIGINAL;
	x->done.next = base + wire_cnt(batch);
	x->done.cnt += (uint32_t)(x->done.next - x->offset);
	x->offset = x->done.next;
	x->done.epoch = epoch;
}

/* Returns false if it does not fit. As in Kafka, it is not split. */
static bool put_original(struct rendering *x, struct word batch, int64_t base, int32_t epoch)
{
	struct buf *out = x->writer.out;
	size_t start = out->len;

	if (start + batch.len > x->limit && (x->done.cnt || !x->takes_first))
		return false;
	wire_end(&x->writer);
	buf_put(out, batch.text, batch.len);
	if (buf_err(out))
		return false;
	place_original(x, out->data + start, batch.len, base, epoch);
	return true;
}

/* Appends a run of stored batches. Returns 1 if the response can take more, 0 if it is full, or
 * -ENODATA if the next batch needs put_stored(). */
static int put_run(struct read_ctx *rc, struct rendering *x, const struct fetch *f,
		   struct be_partition *p)
{
	struct buf *out = x->writer.out;
	size_t start = out->len;
	struct stored_run run = { .offset = x->offset,
				  .end = x->end,
				  .max_len = x->limit - MIN(start, x->limit) };

	if (x->writer.cnt || f->plain_max || x->run_miss_cnt == RUN_MISSES_MAX ||
	    f->version < SOCKET_FETCH_ZSTD_SINCE)
		return -ENODATA;
	part_read_run(rc, p, &run, out);
	for (size_t pos = start, len; pos < out->len; pos += len) {
		len = (size_t)wire_batch_len(out->data + pos, out->len - pos);
		if (!compressed_is_portable((struct word){ (const char *)out->data + pos, len })) {
			out->len = pos;
			run.is_full = false;
			break;
		}
		place_original(x, out->data + pos, len, x->offset, run.leader_epoch);
	}
	if (run.is_full && (x->done.cnt || !(x->takes_first || run.is_bare)))
		return 0;
	if (out->len > start)
		return 1;
	x->run_miss_cnt++;
	return -ENODATA;
}

/* Sends a stored batch whole if possible. As with Kafka, the client skips the records before its
 * offset. Returns 1 if the response can take more. */
static int put_stored(struct read_ctx *rc, struct rendering *x, const struct fetch *f,
		      struct be_partition *p, const struct batch *b)
{
	const struct batch_head *h = &b->head;
	const struct word bytes = { (const char *)b->compressed, h->data_len };
	/* A part of a bare batch costs no more than one of lines. */
	bool is_part = !h->codec && !x->done.cnt &&
		       (h->base_offset < x->offset || x->writer.out->len + bytes.len > x->limit);
	int r;

	if (b->compressed && !is_part && h->base_offset >= part_view(p)->start &&
	    h->base_offset + h->cnt <= x->end && (h->base_offset == x->offset || !x->done.cnt) &&
	    (h->codec != WIRE_ZSTD || f->version >= SOCKET_FETCH_ZSTD_SINCE) &&
	    compressed_is_portable(bytes))
		return put_original(x, bytes, h->base_offset, h->leader_epoch);
	r = b->recs ? 0 : part_batch(rc, p, x->offset, &b);
	if (r || !put_batch(x, b))
		return r;
	/* Consumers at the end of the log share a small batch. */
	if (x->offset < x->end || b->head.plain_len >= MERGED_BYTES)
		part_batch_done(p, b);
	return 1;
}

/* The log ends with a gap or a skip. A commit marker at the last offset moves the consumer to
 * the end of the log. An empty batch would not change the position of a librdkafka consumer. */
static void put_gap(struct read_ctx *rc, struct rendering *x, struct be_partition *p)
{
	/* The key has a version and a type. The value has a version and a coordinator epoch. */
	static const uint8_t key[4] = { [3] = MARKER_COMMIT }, value[6];
	struct wire_writer w = { .out = x->writer.out,
				 .leader_epoch = part_epoch(p),
				 .attributes = WIRE_CONTROL | WIRE_TRANSACTIONAL };
	struct batch_epochs skip;

	if (!part_epochs(rc, p, x->end - 1, &skip))
		w.leader_epoch = skip.leader_epoch;
	wire_put_record(&w, &(struct record){ .offset = x->end - 1,
					      .timestamp_ms = -1,
					      .key = key,
					      .key_len = sizeof(key),
					      .value = value,
					      .value_len = sizeof(value) });
	wire_end(&w);
	x->done.epoch = w.leader_epoch;
	x->offset = x->done.next = x->end;
}

int fetch_records(struct read_ctx *rc, const struct fetch *f, struct be_partition *p,
		  int64_t offset, size_t max, bool takes_first, struct buf *out,
		  struct fetched *ret)
{
	struct rendering x = { .writer = { .out = out, .omits_crc = !fetch_is_direct(f) },
			       .start = out->len,
			       .limit = out->len + max,
			       .takes_first = takes_first,
			       .codec = p->topic->compresses ? WIRE_ZSTD : WIRE_PLAIN,
			       .offset = offset,
			       .end = part_view(p)->end,
			       .done = { .epoch = -1, .next = offset } };
	struct part_cursor cursor;
	int r = 0;

	if (p->topic->internal && !strcmp(p->topic->name, OFFSETS_TOPIC)) {
		x.translator = f->front->host;
		x.writer.leader_epoch = part_epoch(p);
	}
	part_cursor_init(&cursor, CURSOR_STORED, NULL);
	cursor.request = rc;
	/* Growing the buffer in steps would copy the records again. */
	if (x.end - x.offset > BACKLOG_CNT)
		stream_reserve(f->connection->stream, out, MIN(max, (size_t)FETCH_RENDERED_MAX));
	while (x.offset < x.end && x.omitted_len < OMITTED_MAX && !buf_err(out)) {
		size_t before = out->len;
		struct word original = find_original(&x, f, p);
		struct part_reading got;
		int has_room;

		if (f->plain_max && x.done.cnt &&
		    out->len - x.start + x.done.saved_len >= f->plain_max)
			break;
		if (original.len) {
			if (!put_original(&x, original, x.offset, part_epoch(p)))
				break;
			x.done.original_len += original.len;
			continue;
		}
		has_room = put_run(rc, &x, f, p);
		if (!has_room)
			break;
		if (has_room > 0)
			continue;
		part_cursor_seek(&cursor, p, x.offset, x.end);
		if (part_cursor_next(&cursor, &got) == READ_GAP && !got.is_deleted) {
			x.offset = got.to;
			continue;
		}
		r = got.is_deleted ? -ESTALE : got.err ?: put_stored(rc, &x, f, p, got.batch);
		/* Stop before a batch that will probably not fit, because the next fetch would have
		 * to decode it again. */
		if (r <= 0 || out->len + (out->len - before) > x.limit)
			break;
	}
	wire_end(&x.writer);
	if (x.translator)
		put_placeholder(&x);
	r = r < 0 ? r : buf_err(&x.translated);
	buf_fini(&x.translated);
	if (x.offset > offset && x.offset >= x.end && out->len == x.start)
		put_gap(rc, &x, p);
	/* A consumer receives only committed records. */
	ERGO(x.done.cnt, offset < x.done.next && x.done.next <= x.end);
	x.done.is_limited = x.offset < x.end;
	*ret = x.done;
	return out->len == x.start ? r : 0;
}
