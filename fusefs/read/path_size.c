#include "fusefs/read/path_size.h"

#include "daemon/core/callers/caller.h"
#include "fusefs/kernel/inode_size.h"
#include "fusefs/read/range.h"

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
static uint64_t sum_partitions(struct be_topic *t)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		struct be_partition *p = t->parts[i];
		const struct part_view *v = part_view(p);

		sum += p->is_open && !part_check_end(p) ? v->end_pos - v->start_pos : 1;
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

bool path_size_replies(struct fs_req *req, const struct where *w, struct stat *st)
{
	const struct node *n = w->node;

	if (!n || w->transaction || !is_range_or_stream(w->kind, &n->view) ||
	    !(fs_is_kernels(req) || caller_thin_mount(req->caller.pid)))
		return false;
	if (n->writers || (n->opens && range_can_have_size(&n->view)))
		return false;
	if (!is_all_lines(w->kind, &n->view)) {
		vary_times(req->fs, st);
		return false;
	}
	if (part_open_all(w->topic) == -EAGAIN) {
		fs_redo(req);
		return true;
	}
	st->st_size = (off_t)sum_partitions(w->topic);
	inode_size_reply_once(req, w, st);
	return true;
}
