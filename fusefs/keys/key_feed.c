#include "fusefs/keys/key_feed.h"

#include "fusefs/keys/key_prefix.h"
#include "fusefs/read/range_impl.h"
#include "fusefs/watch/watch_impl.h"

/* Each lookup may decompress a batch or wait for the disk. */
#define SLICE_LOOKUP_CNT 16
#define SAVE_MS 5000

static void on_records(struct part_key_watch *watch)
{
	struct window *w = CONTAINER_OF(watch, struct window, key.watch);

	list_put_all(w->key.again, w->key.waiting);
}

static void save_quiet_end(struct fs *fs, const struct handle *h)
{
	const struct part_view *v = part_view(h->part);
	struct window *w = window_of(h);
	struct feed *f = w->feeds;
	/* The window of a sized range starts to read at the range's end. */
	const bool is_sized = h->range && h->range->s.is_active && !h->range->s.is_following;
	const int64_t known = MAX(is_sized ? f->stop : f->next, f->quiet_end);
	int64_t end;

	/* Retention does not reach the newer half of the log soon. */
	if (w->finding || known - v->start > v->end - known)
		return;
	end = part_key_skip(&w->key.watch, known);
	if (end == known)
		return;
	f->quiet_end = end;
	window_put(fs, h);
}

void key_feeds_save(struct fs *fs)
{
	LIST_FOREACH_ENTRY(const struct handle, h, &fs->handles, link) {
		if (!h->key || handle_is_gone(h))
			continue;
		if (h->mode == READ_PREFIX)
			key_prefix_save_idle(fs, h);
		else if (h->mode == READ_WINDOW && window_of(h)->key.watch.fire)
			save_quiet_end(fs, h);
		else
			continue;
		key_feeds_arm(fs);
	}
}

static void on_save_timer(struct timer *t)
{
	key_feeds_save(CONTAINER_OF(t, struct fs, key_timer));
}

void key_feeds_arm(struct fs *fs)
{
	fs->key_timer.fire = on_save_timer;
	timer_arm_by(fs->be.timers, &fs->key_timer, fs->be.timers->now_ms + SAVE_MS);
}

int key_feed_watch(struct fs *fs, struct handle *h)
{
	struct window *w = window_of(h);

	if (!h->key || (h->view.is_range && h->view.has_at))
		return 0;
	if (!h->view.has_at)
		h->key->read_suffixes |= (uint8_t)(1U << watch_suffix_of(&h->view, h->name));
	key_feeds_arm(fs);
	w->key.again = &fs->again;
	w->key.waiting = &h->waiting;
	w->key.watch.fire = on_records;
	return part_key_watch(h->part, h->key->key, &w->key.watch);
}

void key_feed_skip(const struct handle *h)
{
	struct window *w = window_of(h);
	struct feed *f = w->feeds;
	int64_t next;

	if (!w->key.watch.fire || w->finding)
		return;
	/* Retained offsets are looked up again, because a failover may have replaced them. */
	next = MAX(f->next, MIN(f->quiet_end, part_view(f->part)->start));
	next = part_key_skip(&w->key.watch, next);
	f->next = MAX(f->next, f->stop < 0 ? next : MIN(next, f->stop));
	if (f->next == part_view(f->part)->end)
		part_key_drained(&w->key.watch, f->next, f->next);
}

int key_feed_back(struct read_ctx *rc, const struct handle *h, int64_t *n)
{
	struct feed *f = window_of(h)->feeds;
	const int64_t want = MIN(*n, (int64_t)SLICE_LOOKUP_CNT);
	int64_t offset, cnt = 0;
	const int r =
		want && f->back > part_view(f->part)->start
			? part_key_back(rc, f->part, h->key->key, f->back, want, &offset, &cnt)
			: 0;

	if (r)
		return r;
	if (cnt)
		f->back = offset;
	*n = cnt < want ? 0 : *n - cnt;
	return *n ? -EINPROGRESS : 0;
}

int key_feed_peek(struct read_ctx *rc, const struct handle *h)
{
	struct window *w = window_of(h);
	struct feed *f = w->feeds;
	const int64_t stop = f->stop < 0 ? INT64_MAX : f->stop;
	struct time_span span;
	const bool is_timed = consume_is_timed(h, &span);

	for (unsigned i = 0; i < SLICE_LOOKUP_CNT; i++) {
		const struct batch *b;
		int64_t end = stop;
		const int r = part_key_batch(rc, f->part, h->key->key, f->next, &b, &end);

		w->work += KEY_LOOKUP_WORK;
		if (r == -ENODATA)
			part_key_drained(&w->key.watch, f->next, end);
		if (r == -ENODATA || (!r && b->recs->offset >= stop)) {
			f->next = MAX(f->next, r ? MIN(end, stop) : stop);
			/* Another broker's response can be older than the end of a range. */
			return f->next < f->stop ? -EINPROGRESS : -ENODATA;
		}
		if (r)
			return r;
		f->ts_ms = b->recs->timestamp_ms;
		f->has_ts = !is_timed || (f->ts_ms >= span.from_ms && f->ts_ms < span.to_ms);
		f->next = b->recs->offset + !f->has_ts;
		if (is_timed)
			f->run_end = b->recs->offset + 1;
		if (f->has_ts)
			return 0;
	}
	return -EINPROGRESS;
}

int key_feed_poll(struct read_ctx *rc, struct fs *fs, const struct handle *h)
{
	const struct window *w = window_of(h);
	const struct part_view *v = part_view(h->part);
	const struct feed *f = w->feeds;
	struct be_why why;
	int r;

	if (h->is_range || w->finding || f->stale || f->has_ts || !h->topic->has_key_index ||
	    h->frontier < w->text_start + w->text.len)
		return true;
	r = h->part->is_open ? 0 : part_open(rc, h->part, &why);
	if (r)
		return r == -EAGAIN ? r : true;
	key_feed_skip(h);
	if (f->next >= v->end || f->wait_ts_ms > v->max_ts_ms)
		return false;
	rc->may_block = false;
	r = f->wait_ts_ms < 0 ? key_feed_peek(rc, h) : 0;
	return r == -EAGAIN ? r : r != -ENODATA;
}
