#include "lib/protocol/spares.h"

#include <malloc.h>

/* The size of all spare buffers, and how long they are kept. */
#define SPARE_MAX (32U * MIB)
#define SPARE_MS 1000
/* A spare is at most this many times as large as needed, because a stalled peer keeps it. */
#define SPARE_EXCESS 8U
/* This much traffic has probably left free memory in the heap, which the next pause releases. */
#define BURST_BYTES (32U * MIB)

static struct buf take_spare(struct streams *all, unsigned idx)
{
	const struct buf b = all->spares[idx];

	memmove(&all->spares[idx], &all->spares[idx + 1], (--all->spare_cnt - idx) * sizeof(b));
	return b;
}

static size_t spare_bytes(const struct streams *all)
{
	size_t total = 0;

	for (unsigned i = 0; i < all->spare_cnt; i++)
		total += all->spares[i].cap;
	return total;
}

void spares_drop(struct streams *all)
{
	while (all->spare_cnt)
		buf_fini(&all->spares[--all->spare_cnt]);
	if (all->recycled_bytes >= BURST_BYTES) {
		all->recycled_bytes = 0;
		malloc_trim(0);
	}
}

void spares_put(struct streams *all, struct buf *b)
{
	if (b->cap <= ROOM_MIN || b->cap > SPARE_MAX) {
		buf_fini(b);
		return;
	}
	while (all->spare_cnt == STREAM_SPARES_MAX || spare_bytes(all) + b->cap > SPARE_MAX) {
		struct buf oldest = take_spare(all, 0);

		buf_fini(&oldest);
	}
	buf_reset(b);
	all->spares[all->spare_cnt++] = *b;
	all->spare_due_ms = 0;
	all->recycled_bytes += b->cap;
	buf_init(b);
}

void spares_use(struct streams *all, struct buf *b, size_t len)
{
	const struct buf *best = NULL;
	struct buf spare;

	if (b->cap - b->len >= len || buf_err(b))
		return;
	for (const struct buf *v = all->spares; v < all->spares + all->spare_cnt; v++)
		if (v->cap >= b->len + len && v->cap / SPARE_EXCESS <= b->len + len &&
		    (!best || v->cap <= best->cap))
			best = v;
	if (!best)
		return;
	spare = take_spare(all, (unsigned)(best - all->spares));
	buf_put(&spare, b->data, b->len);
	buf_fini(b);
	*b = spare;
}

int stream_reserve(struct socket_stream *s, struct buf *b, size_t len)
{
	spares_use(s->streams, b, len);
	return buf_reserve(b, len);
}

int64_t streams_tick(struct streams *all, int64_t mono_ms)
{
	if (!all->spare_due_ms)
		all->spare_due_ms = mono_ms + SPARE_MS;
	if (mono_ms >= all->spare_due_ms)
		spares_drop(all);
	return all->spare_cnt ? all->spare_due_ms : INT64_MAX;
}
