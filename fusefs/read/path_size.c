#include "fusefs/read/path_size.h"

#include "fusefs/kernel/inode_size.h"
#include "fusefs/ops.h"
#include "fusefs/permission/permission.h"
#include "fusefs/read/range_impl.h"
#include "shared/callers/caller.h"

#include <fcntl.h>

/* Whether it is a readable file of records whose size takes more than a lookup. */
static bool is_range_or_stream(enum node_kind kind, const struct view *v)
{
	return kind == NODE_STREAM || (kind == NODE_DATA && !v->is_plain && v->what != VIEW_VALUE);
}

static bool is_all_lines(enum node_kind kind, const struct view *v)
{
	return kind == NODE_DATA && v->what == VIEW_ALL && v->format == VIEW_LINES && !v->has_at;
}

/* The true size of `all`, or more if compaction has left gaps. An
 * unavailable partition counts as a byte, so that a program opens the file and gets the error. */
static uint64_t sum_partitions(struct read_ctx *rc, struct be_topic *t)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		struct be_partition *p = t->parts[i];
		const struct part_view *v = part_view(p);

		sum += p->is_open && !part_require_end(rc, p, END_COMPLETE, NULL)
			       ? v->end_pos - v->start_pos
			       : 1;
	}
	return sum;
}

bool path_size_stops_seek_data(struct fs_req *req, const struct handle *h, off_t off)
{
	if (off || h->can_write || !is_all_lines(h->kind, &h->view) ||
	    !topic_may_have_gaps(h->topic))
		return false;
	fs_refuse_handle(req, -EINVAL, h,
			 "this file has no holes, and is shorter than stat() by path shows: use "
			 "fstat(), or copy it with cat");
	return true;
}

/* GNU tar archives no bytes of a file without a size, but reports an error if its times differ
 * between two calls. Version 1.35 compares the modification time, which stays in its millisecond.
 */
static void vary_times(struct fs *fs, struct stat *st)
{
	const int64_t ms = MAX(fs->varied_ms + 1, be_now_ms(fs->host));

	fs->varied_ms = ms;
	st->st_ctim = (struct timespec){ ms / 1000, ms % 1000 * 1000000 };
	st->st_mtim.tv_nsec += ms % 1000000;
}

static bool is_from_mount(struct fs_req *req)
{
	return fs_is_kernels(req) || caller_thin_mount(req->caller.pid);
}

static struct handle *find_opened(const struct node *n)
{
	struct handle *h = n ? n->ranges : NULL;

	while (h && !h->is_for_stat)
		h = h->range->next;
	return h;
}

/* A follower's open file has a size of its own, and a smaller one would look like a truncation. */
static bool needs_size(struct fs_req *req, const struct where *w)
{
	const struct node *n = w->node;

	return n && !n->opens && w->kind == NODE_DATA && !w->group && !w->transaction &&
	       !(w->key && w->key->is_prefix) && is_range_or_stream(w->kind, &n->view) &&
	       range_can_have_size(&n->view) && !is_all_lines(w->kind, &n->view) &&
	       !where_is_gone(w) && is_from_mount(req) && !range_is_followed(req, n) &&
	       permission_may_read_records(req, w);
}

/* Returns -EAGAIN, or 0 with NULL if the caller's open() would fail too. */
static int open_range(struct fs_req *req, const struct where *w, struct handle **ret)
{
	struct handle *h = NULL;
	struct be_why why = { 0 };
	int r = handle_new(req->fs, w, O_RDONLY, req->caller.uid, 0, &h)
			?: ops_begin_open(req->fs, req, h, w, &why);

	*ret = !r && h->range ? h : NULL;
	if (*ret)
		h->is_for_stat = true;
	else
		handle_free(req->fs, h);
	return r == -EAGAIN ? r : 0;
}

bool path_size_computes(struct fs_req *req, const struct where *w)
{
	struct handle *h = find_opened(w->node);
	struct fs *fs = req->fs;
	struct stat st;

	/* The node now has an open file, which answers for it. */
	if (h && w->node->opens > 1) {
		handle_free(fs, h);
		return false;
	}
	if (!h && needs_size(req, w)) {
		if (fs_makes_sure(req, w))
			return true;
		if (open_range(req, w, &h)) {
			fs_redo(req);
			return true;
		}
	}
	if (!h)
		return false;
	if (where_is_gone(w)) {
		fs_reply_err(req, -ESTALE);
	} else if (!range_waits_for_size(req, h)) {
		fs_attr_for(req, w, &st);
		fs_attr_size(&st, range_size(h));
		if (h->range->s.phase == RANGE_SEQUENTIAL)
			vary_times(fs, &st);
		inode_size_reply_once(req, w, &st);
	}
	if (req->is_answered)
		handle_free(fs, h);
	return true;
}

bool path_size_replies(struct fs_req *req, const struct where *w, struct stat *st)
{
	const struct node *n = w->node;

	if (!n || w->transaction || !is_range_or_stream(w->kind, &n->view) || !is_from_mount(req))
		return false;
	if (n->writers || (n->opens && range_can_have_size(&n->view)))
		return false;
	if (!is_all_lines(w->kind, &n->view)) {
		vary_times(req->fs, st);
		return false;
	}
	if (part_open_all(fs_reading(req, true), w->topic) == -EAGAIN) {
		fs_redo(req);
		return true;
	}
	st->st_size = (off_t)sum_partitions(fs_reading(req, true), w->topic);
	inode_size_reply_once(req, w, st);
	return true;
}
