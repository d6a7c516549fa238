#include "fusefs/read/range_walk.h"

#include "fusefs/keys/key_feed.h"
#include "fusefs/read/render.h"
#include "lib/base/hash.h"

#include <stdlib.h>

#define NONE UINT32_MAX

int range_pos_of(struct read_ctx *rc, struct be_partition *part, int64_t offset, uint64_t *ret)
{
	const struct part_view *v = part_view(part);

	if (offset != v->start && offset != v->end)
		return part_pos_of(rc, part, offset, ret);
	*ret = offset == v->end ? v->end_pos : v->start_pos;
	return 0;
}

int range_walk_init(struct range_walk *w)
{
	w->at = calloc(1, range_mark_len(w->cnt));
	w->head_ts_ms = calloc(w->cnt, sizeof(*w->head_ts_ms));
	return w->at && w->head_ts_ms ? merge_start(&w->heap, w->cnt) : -ENOMEM;
}

void range_walk_fini(struct range_walk *w)
{
	free(w->at);
	free(w->head_ts_ms);
	merge_fini(&w->heap);
	buf_fini(&w->piece);
	*w = (struct range_walk){ 0 };
}

void range_walk_seek(struct range_walk *w, const struct range_mark *m)
{
	if (m)
		memcpy(w->at, m, range_mark_len(w->cnt));
	buf_reset(&w->piece);
	w->wire = (struct wire_writer){ .out = &w->piece };
	w->heap.cnt = w->peeked = 0;
	w->current = NONE;
	w->is_outside = false;
}

static struct merge_head head_of(const struct range_walk *w, uint32_t idx)
{
	return (struct merge_head){ w->head_ts_ms[idx], idx };
}

static bool is_inside(const struct range_walk *w, const struct record *rec)
{
	return !w->is_timed ||
	       (rec->timestamp_ms >= w->span.from_ms && rec->timestamp_ms < w->span.to_ms);
}

/* Whether compaction may have left the gap before this batch, or before the end if b is NULL.
 * Otherwise it is a skip, which does not change the size. */
static bool may_be_compacted(const struct be_partition *part, const struct batch *b)
{
	return topic_may_have_gaps(part->topic) ||
	       (part_rewrite_cnt(part) > 0 && b && !(b->head.attr & BATCH_MIRRORED));
}

/* Finds the batch with a partition's next record, and moves its offset past any gap. Returns
 * -ENODATA at the partition's end. */
static int next_batch(struct read_ctx *rc, struct range_walk *w, uint32_t idx,
		      const struct batch **ret)
{
	struct be_partition *part = range_part(w->h, idx);
	const int64_t stop = w->stop[idx];
	const uint64_t work = part_work(part);
	int64_t *next = &w->at->next[idx], found;
	int r = 0;

	if (w->work_left <= 0)
		return -EINPROGRESS;
	if (*next < stop && *next < part_view(part)->start)
		return -ESTALE;
	if (*next < stop && w->is_outside && !w->h->key)
		r = part_find_time(rc, part, &w->span, true, *next, stop,
				   work + (uint64_t)w->work_left, next);
	if (!r) {
		w->is_outside = false;
		r = *next < stop ? feed_batch(rc, w->h, part, *next, ret) : -ENODATA;
	}
	w->work_left -=
		(w->h->key ? KEY_LOOKUP_WORK : 1) + (int64_t)(MAX(part_work(part), work) - work);
	if (r && r != -ENODATA)
		return r;
	found = r ? stop : MIN(MAX(*next, (*ret)->head.base_offset), stop);
	if (found != *next && w->is_dense && may_be_compacted(part, r ? NULL : *ret))
		return RANGE_CHANGED;
	*next = found;
	w->is_outside = false;
	return found < stop ? 0 : -ENODATA;
}

/* Returns the partition's next record in this batch that belongs to the range, or NULL. */
static const struct record *next_record(struct range_walk *w, uint32_t idx, const struct batch *b)
{
	const int64_t end = MIN(w->stop[idx], b->head.base_offset + b->head.cnt);

	for (int64_t *next = &w->at->next[idx]; *next < end; ++*next) {
		const struct record *rec = &b->recs[*next - b->head.base_offset];

		w->work_left--;
		w->is_outside = !is_inside(w, rec);
		if (!w->is_outside) {
			w->head_ts_ms[idx] = rec->timestamp_ms;
			return rec;
		}
	}
	return NULL;
}

int range_walk_peek(struct read_ctx *rc, struct range_walk *w)
{
	while (w->peeked < w->cnt) {
		const struct batch *b;
		int r = next_batch(rc, w, w->peeked, &b);

		if (r == -ENODATA)
			w->head_ts_ms[w->peeked++] = INT64_MAX;
		else if (r)
			return r;
		else if (next_record(w, w->peeked, b))
			merge_push(&w->heap, head_of(w, w->peeked++));
	}
	return 0;
}

static void put_wire(struct range_walk *w, int32_t epoch, const struct record *rec)
{
	struct wire_writer *wire = &w->wire;

	/* Reserve space first, so that the batch can always be finished. */
	if (buf_reserve(&w->piece, RECORD_WIRE_HEAD_LEN + wire_record_max(rec)))
		return;
	if (wire->cnt && (w->wire_idx != w->current || wire->leader_epoch != epoch ||
			  rec->offset - wire->base_offset > INT32_MAX))
		wire_end(wire);
	w->wire_idx = w->current;
	wire->leader_epoch = epoch;
	wire_put_record(wire, rec);
}

/* Renders records of the current partition, until the batch or the piece ends or another partition
 * has an earlier record. */
static void render_run(struct range_walk *w, const struct batch *b)
{
	struct be_partition *part = range_part(w->h, w->current);
	const struct record *rec;

	while (w->piece.len < RANGE_PIECE_BYTES && (rec = next_record(w, w->current, b))) {
		const uint64_t work = render_work(w->h) + w->piece.len / 32;
		const size_t before = w->piece.len;

		if (w->heap.cnt && merge_precedes(w->heap.v[0], head_of(w, w->current))) {
			merge_push(&w->heap, head_of(w, w->current));
			w->current = NONE;
			return;
		}
		if (w->h->view.format == VIEW_BATCH)
			put_wire(w, b->head.leader_epoch, rec);
		else
			render_record(w->h, &w->piece, part, rec);
		w->at->next[w->current]++;
		part->records_out += w->is_counted;
		/* A file of one partition counts its bytes at the reply. */
		if (w->is_counted && !w->h->part)
			part->bytes_out += w->piece.len - before;
		w->at->max_ts_ms = MAX(w->at->max_ts_ms, rec->timestamp_ms);
		w->work_left -= (int64_t)(render_work(w->h) + w->piece.len / 32 - work);
		if (w->piece.err || w->work_left <= 0)
			return;
	}
}

int range_walk_next(struct read_ctx *rc, struct range_walk *w, bool *ret_is_end)
{
	int r = range_walk_peek(rc, w);

	while (!r && w->piece.len < RANGE_PIECE_BYTES && (w->current != NONE || w->heap.cnt)) {
		const struct batch *b;

		if (w->current == NONE)
			w->current = merge_pop(&w->heap);
		r = next_batch(rc, w, w->current, &b);
		if (r == -ENODATA) {
			w->current = NONE;
			r = 0;
		} else if (!r) {
			render_run(w, b);
			r = buf_err(&w->piece);
		}
	}
	if (r)
		return r;
	wire_end(&w->wire);
	*ret_is_end = w->piece.len < RANGE_PIECE_BYTES;
	if (w->piece.len)
		w->at->hash = hash_xxh3_seed(w->piece.data, w->piece.len, w->at->hash);
	w->at->pos += w->piece.len;
	return 0;
}
