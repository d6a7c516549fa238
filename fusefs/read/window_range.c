/*
 * A window as the sequential reader of a range (range.h).
 */
#include "fusefs/read/range.h"
#include "fusefs/read/window.h"

static int get_ends(struct read_ctx *rc, struct handle *h, int64_t *ret_next, int64_t *ret_stop,
		    bool *ret_is_stale)
{
	const struct window *w = window_of(h);
	int r = window_find_ends(rc, h);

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

		if (!h->key || next[i] != f->stop)
			f->run_end = next[i];
		f->next = next[i];
		f->stale = f->has_ts = false;
	}
}

const struct range_reader window_range_reader = { get_ends, holds, continue_at };

bool window_is_drained(const struct handle *h)
{
	const struct window *w = window_of(h);

	for (unsigned i = 0; h->is_range && i < w->feed_cnt; i++)
		if (w->feeds[i].next < w->feeds[i].stop)
			return false;
	return h->is_range && w->finding == FIND_DONE;
}

static void extend_feed(struct handle *h, struct feed *f)
{
	const int64_t end = part_view(f->part)->end;

	f->stop = MAX(f->stop, end);
	/* The log has lost records that this file has returned. */
	if (f->next > end && part_end_is(f->part, END_SETTLED)) {
		h->is_beyond = f->stale = true;
		h->met_end = f->next = f->stop = end;
	}
}

int window_extend(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct window *w = window_of(h);
	struct be_why why;
	int err = h->ops->reopen(rc, h, &why);

	if (!err)
		err = window_add_feeds(rc, h);
	if (err)
		return err;
	for (unsigned i = 0; i < w->feed_cnt; i++)
		if (w->feeds[i].part->is_open)
			extend_feed(h, &w->feeds[i]);
	if (h->frontier < w->text_start + w->text.len)
		return 0;
	err = window_fill(rc, fs, h, STREAM_WINDOW_BYTES);
	/* A feed reports deleted records only once, and that report belongs to the next read. */
	w->feeds[0].stale |= err == -ESTALE;
	return err == -ENODATA ? 0 : err;
}
