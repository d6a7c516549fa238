/*
 * Renders the batch format, which consists of Kafka record batches. A read packs its records into
 * as few batches as possible. Each batch has one partition and one leader epoch.
 */
#include "fusefs/read/window.h"

bool window_put_wire(struct handle *h, const struct feed *f, int32_t epoch, const struct record *r,
		     size_t want)
{
	struct window *w = window_of(h);
	struct wire_writer *b = &w->wire;
	size_t ahead = (size_t)(w->text_start + w->text.len - h->frontier);

	if (ahead && ahead + RECORD_WIRE_HEAD_LEN + wire_record_max(r) > want)
		return false;
	/* Reserve space first, so that the batch can always be finished. */
	if (buf_reserve(&w->text, RECORD_WIRE_HEAD_LEN + wire_record_max(r))) {
		w->text.err = 0;
		return false;
	}
	if (b->cnt && (w->wire_feed != f || b->leader_epoch != epoch ||
		       r->offset - b->base_offset > INT32_MAX))
		wire_end(b);
	w->wire_feed = f;
	b->out = &w->text;
	b->leader_epoch = epoch;
	wire_put_record(b, r);
	return true;
}

/* As in Kafka, an empty batch that ends at the last offset moves a consumer to the log end. */
int window_put_gap(struct handle *h, struct feed *f)
{
	struct window *w = window_of(h);
	int64_t end = part_view(f->part)->end;
	size_t start = w->text.len;

	/* The batch might not fit after those already rendered. The next read gets here again. */
	if (w->text_start + start > h->frontier)
		return 0;
	if (buf_reserve(&w->text, RECORD_WIRE_HEAD_LEN))
		return -ENOMEM;
	wire_put_head(&w->text, &(struct wire_batch){ .base_offset = end - 1,
						      .leader_epoch = part_epoch(f->part),
						      .base_ts_ms = -1,
						      .max_ts_ms = -1,
						      .producer_id = -1,
						      .producer_epoch = -1,
						      .base_sequence = -1 });
	wire_seal(&w->text, start);
	f->next = end;
	return 0;
}
