/*
 * Moves the end of an open `all`, `0.json` or similar file, so that `tail -f` can follow it.
 *
 * The range that was sized stays as it is. Its window (window.h) continues after it, and keeps the
 * new bytes as it does for a stream, also across a restart. No byte therefore changes, although the
 * order of a merge depends on when the records arrive.
 *
 *   0                      s.size          the reported size
 *   |--- sized by the index ---|--- the window's text ---|
 */
#include "fusefs/read/range_impl.h"

#include "fusefs/read/reader.h"
#include "fusefs/read/window.h"
#include "fusefs/session.h"

static bool has_open_end(const struct view *v)
{
	return range_can_have_size(v) && !v->has_at && v->format != VIEW_BATCH;
}

static uint64_t text_end(const struct window *w)
{
	return w->text_start + w->text.len;
}

void range_follow_open(struct fs *fs, struct handle *h, int32_t tid)
{
	if (!h->range || !has_open_end(&h->view))
		return;
	h->tgid = handle_tgid(h, tid);
	list_put(&fs->open_ranges, &h->range->open_link);
}

void range_on_read(struct fs *fs, const struct handle *h, size_t size, size_t len)
{
	/* Python's read() without a length finds the end with a read of one byte, and the next one
	 * starts with fstat(). A loop of them would never end on a busy topic. */
	const bool has_met_end = !len && size > 1;

	if (h->range && has_open_end(&h->view) && h->range->s.has_met_end != has_met_end) {
		h->range->s.has_met_end = has_met_end;
		range_changed(fs, h);
	}
}

static bool is_due(struct fs_req *req, struct handle *h)
{
	struct range_state *s = &h->range->s;

	if (h->mode != READ_WINDOW || h->view.format == VIEW_BATCH || !s->has_size ||
	    (!s->is_following && (s->is_lost || (!s->is_active && !window_is_drained(h)))))
		return false;
	/* A fixed range without a size only reports how much was read, or tail would take it for
	 * truncated. */
	if (h->view.has_at && s->phase != RANGE_SEQUENTIAL)
		return false;
	/* GNU tail reads exactly up to the size, so none of its reads returns 0. */
	s->is_tail = s->is_tail || reader_is_tail(req, h);
	return s->is_tail || (s->has_met_end && s->phase != RANGE_SEQUENTIAL);
}

static int follow(struct read_ctx *rc, struct fs *fs, struct handle *h)
{
	struct range *r = h->range;
	int err = 0;

	if (!r->s.is_following && r->s.is_active) {
		h->frontier = r->s.size;
		h->ops->range->continue_at(h, r->stop);
	}
	r->s.is_following = true;
	if (!h->view.has_at)
		err = window_extend(rc, fs, h);
	range_changed(fs, h);
	return err;
}

bool range_waits_for_end(struct fs_req *req, struct handle *h)
{
	struct fs *fs = req->fs;
	int err;

	if (!is_due(req, h))
		return false;
	if (fs_makes_sure(req, &(struct where){ .kind = h->kind, .topic = h->topic }))
		return true;
	err = follow(fs_reading(req, false), fs, h);
	if (range_retries(req, err))
		return true;
	h->range->has_error_ahead = err;
	return false;
}

/* Whether the calling process has opened that name as h. */
static bool is_follower(struct fs_req *req, const struct node *n, const struct handle *h)
{
	return h->topic == n->topic && h->key == n->key && h->uid == req->caller.uid &&
	       !h->is_for_stat && !handle_is_gone(h) && !strcmp(h->name, n->name) &&
	       h->tgid == session_tgid(req->caller.pid);
}

bool range_is_followed(struct fs_req *req, const struct node *n)
{
	LIST_FOREACH(pos, &req->fs->open_ranges)
		if (is_follower(req, n, LIST_ENTRY(pos, struct range, open_link)->h))
			return true;
	return false;
}

bool range_waits_for_followers(struct fs_req *req, const struct node *n)
{
	if (!n || n->kind != NODE_DATA || n->opens || !has_open_end(&n->view))
		return false;
	LIST_FOREACH(pos, &req->fs->open_ranges) {
		struct handle *h = LIST_ENTRY(pos, struct range, open_link)->h;

		if (is_follower(req, n, h) && range_waits_for_end(req, h))
			return true;
	}
	return false;
}

uint64_t range_followed_size(const struct handle *h)
{
	/* A program that trusts the size must read far enough to get the error. */
	return text_end(window_of(h)) + h->range->has_error_ahead;
}

struct iovec range_followed_bytes(const struct handle *h, uint64_t pos, size_t max)
{
	const struct window *w = window_of(h);

	if (!h->range->s.is_following || pos < w->text_start || pos >= text_end(w))
		return (struct iovec){ 0 };
	return (struct iovec){ w->text.data + (pos - w->text_start),
			       (size_t)MIN(text_end(w) - pos, (uint64_t)max) };
}

void range_read_followed(struct file_read *rd)
{
	struct handle *h = rd->h;
	const struct window *w = window_of(h);

	if (rd->off > text_end(w) || (rd->flags & READ_MAPPED && rd->off >= w->text_start)) {
		const struct iovec bytes = range_followed_bytes(h, rd->off, rd->size);

		unpark(rd->fs, rd->p);
		fs_reply_buf(rd->req, bytes.iov_base, bytes.iov_len);
		return;
	}
	h->range->has_error_ahead = false;
	h->frontier = MAX(h->frontier, rd->off);
	window_read(rd);
}
