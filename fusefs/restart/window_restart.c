/*
 * Saves and restores a window across a broker restart (relay.h). The merge order of several
 * partitions depends on when their records arrived, so the rendered text is saved verbatim:
 *
 *   head | feed_cnt feeds | text, starting shortly before the frontier | range_save()
 *
 * While the search for the start or the end is unfinished, its state takes the place of the text.
 */
#include "fusefs/keys/key_feed.h"
#include "fusefs/read/range.h"
#include "fusefs/read/window.h"
#include "fusefs/restart/relay.h"

#include <errno.h>
#include <stdlib.h>

/* A reader that reads in blocks may seek back within the last block. */
#define BACK_LEN 4096U

struct saved_head {
	uint64_t start, len; /* of the text */
	uint32_t feed_cnt, is_found;
};

struct saved_feed {
	int64_t next, stop, wait_ts_ms, run_end;
	uint64_t stale;
};

static void put_search(const struct window *w, struct buf *out)
{
	buf_put_le32(out, w->finding);
	buf_put_le64(out, (uint64_t)w->find_left);
	for (unsigned i = 0; i < w->feed_cnt; i++) {
		buf_put_le64(out, (uint64_t)w->feeds[i].end);
		buf_put_le64(out, (uint64_t)w->feeds[i].back);
	}
}

static int take_search(struct window *w, const void *data, size_t len)
{
	struct cursor c = cur_of(data, len);

	w->finding = cur_get_le32(&c);
	w->find_left = (int64_t)cur_get_le64(&c);
	for (unsigned i = 0; i < w->feed_cnt; i++) {
		w->feeds[i].end = (int64_t)cur_get_le64(&c);
		w->feeds[i].back = (int64_t)cur_get_le64(&c);
	}
	return c.err ? -ENODATA : 0;
}

void window_put(struct fs *fs, const struct handle *h)
{
	const struct window *w = window_of(h);
	size_t given = (size_t)(h->frontier - w->text_start), back = 0;
	struct saved_head head = { .feed_cnt = w->feed_cnt, .is_found = w->finding == FIND_DONE };
	struct saved_feed *feeds;
	struct buf range = { 0 }, search = { 0 };

	if (!fs->relay)
		return;
	feeds = calloc(w->feed_cnt, sizeof(*feeds));
	if (!feeds)
		return;
	if (h->view.format != VIEW_MSG)
		back = MIN(given, (size_t)BACK_LEN);
	head.start = h->frontier - back;
	head.len = w->text.len - (given - back);
	for (unsigned i = 0; i < w->feed_cnt; i++) {
		const struct feed *f = &w->feeds[i];

		feeds[i] = (struct saved_feed){ f->next, f->stop, f->wait_ts_ms, f->run_end,
						f->stale };
	}
	range_save(h, &range);
	if (!head.is_found) {
		put_search(w, &search);
		head.len = search.len;
	}
	relay_put_bytes(
		fs, h,
		(struct iovec[]){
			{ &head, sizeof(head) },
			{ feeds, w->feed_cnt * sizeof(*feeds) },
			{ head.is_found ? w->text.data + given - back : search.data, head.len },
			{ range.data, range.len } },
		4);
	buf_fini(&range);
	buf_fini(&search);
	free(feeds);
}

static int take(struct handle *h, const struct buf *b, int32_t tid)
{
	const struct saved_head *head = (const void *)b->data;
	const struct saved_feed *feeds = (const void *)(head + 1);
	struct window *w = window_of(h);
	const uint8_t *range;

	if (!head->feed_cnt || (!h->part && head->feed_cnt > h->topic->part_cnt))
		return -ENODATA;
	w->feeds = calloc(head->feed_cnt, sizeof(*w->feeds));
	w->marks = calloc(1, sizeof(*w->marks));
	if (!w->feeds || !w->marks)
		return -ENOMEM;
	w->feed_cnt = head->feed_cnt;
	for (uint32_t i = 0; i < head->feed_cnt; i++)
		w->feeds[i] = (struct feed){ .part = h->part ? h->part : h->topic->parts[i],
					     .next = feeds[i].next,
					     .stop = feeds[i].stop,
					     .wait_ts_ms = feeds[i].wait_ts_ms,
					     .run_end = feeds[i].run_end,
					     .stale = feeds[i].stale };
	w->text_start = w->marks[0] = head->start;
	/* The frontier is saved after the text, which can start past the previous frontier. */
	h->frontier = MAX(h->frontier, head->start);
	w->mark_cap = 1;
	w->mark_cnt = head->is_found && head->len > 0;
	if (head->is_found)
		buf_put(&w->text, feeds + head->feed_cnt, head->len);
	else if (take_search(w, feeds + head->feed_cnt, head->len))
		return -ENODATA;
	range = (const uint8_t *)(feeds + head->feed_cnt) + head->len;
	if (range_resume(h, range, b->len - (size_t)(range - b->data), tid))
		return -ENOMEM;
	return buf_err(&w->text);
}

int window_resume(struct fs *fs, struct handle *h, const struct saved_file *saved)
{
	int r = saved->bytes.len ? handle_resume_part(h) : -ENODATA;

	if (r)
		return r;
	h->is_resumed = true;
	h->priv = calloc(1, sizeof(struct window));
	if (!h->priv)
		return -ENOMEM;
	h->from = h->view.from;
	h->is_range = h->view.is_range;
	h->frontier = saved->record->frontier;
	r = take(h, &saved->bytes, saved->opener.pid) ?: key_feed_watch(fs, h);
	if (!r)
		range_follow_open(fs, h, saved->opener.pid);
	return r;
}
