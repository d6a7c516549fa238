/* Renders the records of one partition for a Fetch response. */
#include "daemon/kafka/fetch.h"

#include "record/record_wire.h"

#include <errno.h>

/* Small stored batches are merged into Kafka batches of about this size. */
#define MERGED_BYTES (256U * KIB)
/* More unread records than this will probably fill the space for their partition. */
#define BACKLOG_CNT 1000

struct rendering {
	struct wire_writer writer;
	size_t start, limit; /* positions in the output */
	bool takes_first;
	bool is_unmerged; /* the open batch; see SOCKET_UNMERGED_MIN */
	uint16_t codec;
	int64_t offset, end;
	struct fetched done;
};

/* All records of a Kafka batch have one leader epoch. With LogAppendTime they also have one
 * timestamp. */
static void begin_batch(struct rendering *x, const struct batch_head *h)
{
	struct wire_writer *w = &x->writer;
	uint16_t codec = x->codec ? x->codec : h->codec;
	uint16_t attributes = (w->omits_crc ? codec : 0) |
			      (h->attr & BATCH_LOG_APPEND_TIME ? WIRE_APPEND_TIME : 0);
	bool is_unmerged = h->codec && h->codec == codec &&
			   (uint64_t)h->plain_len + h->keys_len >= SOCKET_UNMERGED_MIN;

	x->done.has_codec = x->done.has_codec || codec;
	if (w->cnt && (is_unmerged || x->is_unmerged || w->leader_epoch != h->leader_epoch ||
		       w->attributes != attributes ||
		       (attributes & WIRE_APPEND_TIME && w->max_ts_ms != h->max_ts_ms) ||
		       w->out->len - w->start >= MERGED_BYTES ||
		       h->base_offset + h->cnt - w->base_offset > INT32_MAX))
		wire_end(w);
	w->leader_epoch = h->leader_epoch;
	w->attributes = attributes;
	x->is_unmerged = is_unmerged;
}

/* Returns false if a record did not fit. */
static bool put_batch(struct rendering *x, const struct batch *b)
{
	struct wire_writer *w = &x->writer;
	int64_t cnt = MIN((int64_t)b->head.cnt, x->end - b->head.base_offset);

	begin_batch(x, &b->head);
	/* The next fetch can return the batch in one piece. */
	if (x->is_unmerged && x->done.cnt &&
	    w->out->len + b->head.plain_len + b->head.total_len > x->limit)
		return false;
	for (int64_t i = MAX(x->offset - b->head.base_offset, 0); i < cnt; i++) {
		const struct wire_writer before = *w;
		size_t len = w->out->len;

		wire_put_record(w, &b->recs[i]);
		if (w->out->len > x->limit && (x->done.cnt || !x->takes_first)) {
			*w = before;
			w->out->len = len;
			return false;
		}
		x->done.cnt++;
		x->done.next = b->recs[i].offset + 1;
		x->done.epoch = b->head.leader_epoch;
	}
	x->offset = b->head.base_offset + b->head.cnt;
	return true;
}

/* Compaction has removed the last records. As in Kafka, an empty batch that ends at the last offset
 * moves the consumer to the end of the log. */
static void put_gap(struct rendering *x, struct be_partition *p)
{
	struct buf *out = x->writer.out;
	size_t start = out->len;

	x->done.epoch = part_epoch(p);
	wire_put_head(out, &(struct wire_batch){ .base_offset = x->end - 1,
						 .leader_epoch = x->done.epoch,
						 .base_ts_ms = -1,
						 .max_ts_ms = -1,
						 .producer_id = -1,
						 .producer_epoch = -1,
						 .base_sequence = -1 });
	wire_seal(out, start);
	x->offset = x->done.next = x->end;
}

int fetch_records(struct be_partition *p, int64_t offset, size_t max, unsigned flags,
		  struct buf *out, struct fetched *ret)
{
	struct rendering x = { .writer = { .out = out, .omits_crc = !(flags & FETCH_DIRECT) },
			       .start = out->len,
			       .limit = out->len + max,
			       .takes_first = flags & FETCH_TAKES_FIRST,
			       .codec = p->topic->compresses ? WIRE_ZSTD : WIRE_PLAIN,
			       .offset = offset,
			       .end = part_view(p)->end,
			       .done = { .epoch = -1, .next = offset } };
	int r = 0;

	/* Growing the buffer in steps would copy the records again. */
	if (x.end - x.offset > BACKLOG_CNT)
		buf_reserve(out, MIN(max, (size_t)FETCH_RENDERED_MAX));
	while (x.offset < x.end && !buf_err(out)) {
		size_t before = out->len;
		const struct batch *b;

		r = part_batch(p, x.offset, &b);
		/* Stop before a batch that will probably not fit, because the next fetch would have
		 * to decode it again. */
		if (r || !put_batch(&x, b) || out->len + (out->len - before) > x.limit)
			break;
	}
	wire_end(&x.writer);
	/* Without compaction, a remote replica that has no records here is only behind. The client
	 * must retry instead of skipping them. */
	if (r == -ENODATA && p->far && !p->topic->wants_keys)
		r = -EHOSTUNREACH;
	if (r == -ENODATA && out->len == x.start)
		put_gap(&x, p);
	x.done.is_limited = x.offset < x.end;
	*ret = x.done;
	return out->len == x.start ? r : 0;
}
