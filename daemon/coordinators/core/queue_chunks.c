/*
 * The chunks of a queue: which records are done, and the entries of the delivered ones.
 */
#include "daemon/coordinators/core/queue_impl.h"

#include "lib/base/array.h"
#include "lib/base/fund.h"

#include <stdlib.h>

static void drop_reason(struct queue_entry *e)
{
	struct queue_reason *r = e->reason;

	e->reason = NULL;
	if (!r || --r->refs)
		return;
	if (e->queue->last_reason == r)
		e->queue->last_reason = NULL;
	e->queue->reason_bytes -= sizeof(*r) + r->len;
	free(r);
}

void entry_set_reason(struct queue_entry *e, const char *text, size_t len)
{
	struct queue *q = e->queue;
	struct queue_reason *r = q->last_reason;

	/* One line can name a million records. */
	if (!r || r->len != len || memcmp(r->text, text, len) != 0) {
		r = fund_calloc(1, sizeof(*r) + len + 1);
		r->len = (uint32_t)len;
		memcpy(r->text, text, len);
		q->reason_bytes += sizeof(*r) + len;
	}
	r->refs++;
	drop_reason(e);
	e->reason = q->last_reason = r;
}

/* Removes the references to and from an entry that is about to be freed. */
static void forget_entry(struct queue_entry *e)
{
	drop_reason(e);
	if (e->queue->poison == e)
		e->queue->poison = NULL;
}

static int64_t base_of(int64_t off)
{
	return off - off % QUEUE_CHUNK_LEN;
}

uint32_t chunks_search(const struct queue *q, int64_t off)
{
	return ARRAY_SEARCH(i, 0, q->chunk_cnt, q->chunks[i]->base + QUEUE_CHUNK_LEN <= off);
}

/* The first chunk that ends after `off`, or NULL. */
static struct queue_chunk *chunk_at(const struct queue *q, int64_t off)
{
	uint32_t idx = chunks_search(q, off);

	return idx < q->chunk_cnt ? q->chunks[idx] : NULL;
}

static void touch(struct queue *q, struct queue_chunk *c)
{
	list_set(&q->changed, &c->link, true);
}

void chunks_touch(struct queue *q, int64_t off)
{
	touch(q, chunk_at(q, off));
}

struct queue_chunk *chunks_insert(struct queue *q, uint32_t idx, int64_t base)
{
	struct queue_chunk *c = fund_calloc(1, sizeof(*c));

	ARRAY_RESERVE_FUNDED(q->chunks, q->chunk_cnt, q->chunk_cap, 4);
	ARRAY_OPEN_GAP(q->chunks, q->chunk_cnt, idx);
	q->chunks[idx] = c;
	c->run_from = c->base = base;
	list_init(&c->link);
	return c;
}

static void note_removed(struct queue *q, int64_t base)
{
	struct buf *b = &q->removed;

	/* The removal cannot fail, or the stored chunk would stay. */
	ARRAY_RESERVE_FUNDED(b->data, b->len, b->cap, 8 * sizeof(base));
	le64_store(b->data + b->len, (uint64_t)base);
	b->len += sizeof(base);
}

void chunks_remove(struct queue *q, uint32_t idx)
{
	struct queue_chunk *c = q->chunks[idx];

	if (c->is_stored)
		note_removed(q, c->base);
	for (uint32_t i = 0; i < c->entry_cnt; i++) {
		forget_entry(c->entries[i]);
		free(c->entries[i]->holder_name);
		free(c->entries[i]);
	}
	q->entry_cnt -= c->entry_cnt;
	free(c->entries);
	list_remove(&c->link);
	free(c);
	memmove(q->chunks + idx, q->chunks + idx + 1,
		(--q->chunk_cnt - idx) * sizeof(struct queue_chunk *));
}

uint32_t chunk_done_cnt(const struct queue_chunk *c)
{
	uint32_t cnt = 0;

	for (unsigned i = 0; i < CHUNK_WORDS; i++)
		cnt += c->done[i] ? (uint32_t)__builtin_popcountll(c->done[i]) : 0;
	return cnt;
}

static void remove_if_empty(struct queue *q, uint32_t idx)
{
	const struct queue_chunk *c = q->chunks[idx];

	if (!c->entry_cnt && c->run_from == c->base && !chunk_done_cnt(c))
		chunks_remove(q, idx);
}

/* The chunk for a record that is not done. */
static struct queue_chunk *get_chunk(struct queue *q, int64_t off)
{
	uint32_t idx = chunks_search(q, off);

	if (idx < q->chunk_cnt && q->chunks[idx]->base <= off)
		return q->chunks[idx];
	return chunks_insert(q, idx, base_of(off));
}

/* ---- Entries ---- */

/* The index of the first entry at or after `off`. */
static uint32_t entry_search(const struct queue_chunk *c, int64_t off)
{
	return ARRAY_SEARCH(i, 0, c->entry_cnt, c->entries[i]->off < off);
}

struct queue_entry *queue_find(const struct queue *q, int64_t off)
{
	const struct queue_chunk *c = chunk_at(q, off);
	uint32_t i = c ? entry_search(c, off) : 0;

	return c && i < c->entry_cnt && c->entries[i]->off == off ? c->entries[i] : NULL;
}

struct queue_entry *entry_next(const struct queue *q, int64_t off)
{
	for (uint32_t idx = chunks_search(q, off); idx < q->chunk_cnt; idx++) {
		const struct queue_chunk *c = q->chunks[idx];
		uint32_t i = entry_search(c, off);

		if (i < c->entry_cnt)
			return c->entries[i];
	}
	return NULL;
}

struct queue_entry *entry_new(struct queue *q, int64_t off)
{
	struct queue_chunk *c = get_chunk(q, off);
	struct queue_entry *e = fund_calloc(1, sizeof(*e));
	uint32_t i = entry_search(c, off);

	ARRAY_RESERVE_FUNDED(c->entries, c->entry_cnt, c->entry_cap, 4);
	ARRAY_OPEN_GAP(c->entries, c->entry_cnt, i);
	c->entries[i] = e;
	q->entry_cnt++;
	e->queue = q;
	e->off = off;
	list_init(&e->of_holder);
	list_init(&e->link);
	return e;
}

void entry_free(struct queue_entry *e)
{
	struct queue *q = e->queue;
	uint32_t idx = chunks_search(q, e->off);
	struct queue_chunk *c = q->chunks[idx];
	uint32_t i = entry_search(c, e->off);

	PRE(c->entries[i] == e && list_is_empty(&e->link));
	memmove(c->entries + i, c->entries + i + 1,
		(--c->entry_cnt - i) * sizeof(struct queue_entry *));
	q->entry_cnt--;
	if (e->is_counted)
		touch(q, c);
	forget_entry(e);
	free(e->holder_name);
	free(e);
	remove_if_empty(q, idx);
}

/* ---- Records that are done ---- */

bool queue_is_done(const struct queue *q, int64_t off)
{
	const struct queue_chunk *c = chunk_at(q, off);

	if (off < q->start)
		return true;
	return c && (off < c->base ? off >= c->run_from : chunk_has_bit(c, off - c->base));
}

int64_t queue_skip_done(const struct queue *q, int64_t off)
{
	off = MAX(off, q->start);
	for (uint32_t idx = chunks_search(q, off); idx < q->chunk_cnt; idx++) {
		const struct queue_chunk *c = q->chunks[idx];

		if (off < c->run_from)
			break;
		off = MAX(off, c->base);
		while (off < c->base + QUEUE_CHUNK_LEN && chunk_has_bit(c, off - c->base))
			off++;
		if (off < c->base + QUEUE_CHUNK_LEN)
			break;
	}
	return off;
}

/* Clears the bits of the offsets [from, to), as far as they belong to the chunk. */
static void clear_bits(struct queue *q, struct queue_chunk *c, int64_t from, int64_t to)
{
	int64_t end = MIN(to - c->base, (int64_t)QUEUE_CHUNK_LEN);

	for (int64_t i = MAX(from - c->base, (int64_t)0); i < end; i++) {
		q->done_cnt -= chunk_has_bit(c, i);
		c->done[i / 64] &= ~(UINT64_C(1) << i % 64);
	}
}

/* Removes the whole chunk from the count of done records. */
static void discard(struct queue *q, uint32_t idx)
{
	const struct queue_chunk *c = q->chunks[idx];

	PRE(!c->entry_cnt);
	q->done_cnt -= c->base - c->run_from + chunk_done_cnt(c);
	chunks_remove(q, idx);
}

static void chunks_cut_below(struct queue *q, int64_t start)
{
	struct queue_chunk *c;

	while (q->chunk_cnt && q->chunks[0]->base + QUEUE_CHUNK_LEN <= start)
		discard(q, 0);
	c = q->chunk_cnt ? q->chunks[0] : NULL;
	if (c && c->run_from < start) {
		/* The rest of the run is done too, and so is whatever follows it. */
		q->done_cnt -= c->base - c->run_from;
		c->run_from = c->base;
		clear_bits(q, c, q->start, start);
		start = MAX(start, c->base);
		remove_if_empty(q, 0);
	}
	q->has_moved |= start != q->start;
	q->start = start;
}

static void advance(struct queue *q)
{
	int64_t start = queue_skip_done(q, q->start);

	if (start > q->start)
		chunks_cut_below(q, start);
}

/* Adds a run of whole chunks that overlaps no chunk and no other run. */
static void add_run(struct queue *q, int64_t from, int64_t to)
{
	uint32_t idx = chunks_search(q, to);
	struct queue_chunk *c = idx < q->chunk_cnt && q->chunks[idx]->run_from == to
					? q->chunks[idx]
					: chunks_insert(q, idx, to);

	c->run_from = from;
	touch(q, c);
}

static void finish_one(struct queue *q, int64_t off)
{
	struct queue_chunk *c = get_chunk(q, off);
	int64_t idx = off - c->base, from = c->run_from, to = c->base + QUEUE_CHUNK_LEN;

	c->done[idx / 64] |= UINT64_C(1) << idx % 64;
	q->done_cnt++;
	touch(q, c);
	if (c->entry_cnt || chunk_done_cnt(c) < QUEUE_CHUNK_LEN)
		return;
	chunks_remove(q, chunks_search(q, off));
	add_run(q, from, to);
}

void chunks_finish(struct queue *q, int64_t from, int64_t to)
{
	if (from <= q->start && to > q->start)
		chunks_cut_below(q, to);
	while ((from = queue_skip_done(q, from)) < to) {
		const struct queue_chunk *next = chunk_at(q, from);
		int64_t run_end = MIN(base_of(to), next ? next->run_from : INT64_MAX);

		if (from == base_of(from) && from < run_end) {
			add_run(q, from, run_end);
			q->done_cnt += run_end - from;
		} else {
			finish_one(q, from);
		}
	}
	advance(q);
}

void chunks_cut_from(struct queue *q, int64_t end)
{
	int64_t run_from = end;

	while (q->chunk_cnt && q->chunks[q->chunk_cnt - 1]->base >= end) {
		run_from = MIN(end, q->chunks[q->chunk_cnt - 1]->run_from);
		discard(q, q->chunk_cnt - 1);
	}
	if (q->chunk_cnt) {
		clear_bits(q, q->chunks[q->chunk_cnt - 1], end, INT64_MAX);
		remove_if_empty(q, q->chunk_cnt - 1);
	}
	q->has_moved |= end < q->start;
	q->start = MIN(q->start, end);
	if (run_from < end)
		chunks_finish(q, run_from, end);
	/* Each stored chunk has the queue's top, which is about to fall. */
	for (uint32_t i = 0; i < q->chunk_cnt; i++)
		touch(q, q->chunks[i]);
}
