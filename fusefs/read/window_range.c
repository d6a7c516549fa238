/*
 * A window as the sequential reader of a range (range.h).
 */
#include "fusefs/read/range.h"
#include "fusefs/read/window.h"

static int get_ends(struct handle *h, int64_t *ret_next, int64_t *ret_stop, bool *ret_is_stale)
{
	const struct window *w = window_of(h);
	int r = window_find_ends(h);

	for (unsigned i = 0; !r && i < w->feed_cnt; i++) {
		ret_next[i] = w->feeds[i].next;
		ret_stop[i] = w->feeds[i].stop;
		*ret_is_stale |= w->feeds[i].stale;
	}
	return r;
}

static bool holds(const struct handle *h, uint64_t pos)
{
	return pos >= window_of(h)->text_start;
}

static void continue_at(struct handle *h, const int64_t *next)
{
	struct window *w = window_of(h);

	buf_reset(&w->text);
	w->text_start = h->frontier;
	for (unsigned i = 0; i < w->feed_cnt; i++) {
		struct feed *f = &w->feeds[i];

		f->next = f->run_end = next[i];
		f->stale = f->has_ts = false;
	}
}

const struct range_reader window_range_reader = { get_ends, holds, continue_at };
