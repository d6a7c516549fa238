#include "fusefs/read/path_size.h"

#include "fusefs/caller.h"
#include "fusefs/read/inode_size.h"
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

/* The sum of the partition files. It is the true size of `all` until records are deleted. An
 * unavailable partition counts as a byte, so that a program opens the file and gets the error. */
static uint64_t sum_partitions(struct be_topic *t)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < t->part_cnt; i++) {
		struct be_partition *p = t->parts[i];

		sum += p->is_open && !consume_is_end_unknown(p) ? part_view(p)->end_pos : 1;
	}
	return sum;
}

static bool may_have_deleted(struct be_topic *t)
{
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		if (!t->parts[i]->is_open || part_view(t->parts[i])->start_pos)
			return true;
	}
	return t->wants_keys;
}

bool path_size_stops_seek_data(fuse_req_t req, const struct handle *h, off_t off)
{
	if (off || h->can_write || !is_range_or_stream(h->kind, &h->view) ||
	    (is_all_lines(h->kind, &h->view) && !may_have_deleted(h->topic)))
		return false;
	fs_refuse_handle(req, -EINVAL, h,
			 "this file has no holes, and is shorter than stat() by path shows: use "
			 "fstat(), or copy it with cat");
	return true;
}

/* tar archives no bytes of an open file without a size. It reports an error if the file's times
 * differ between two calls, so they advance by the resolution of a thin mount. */
static void advance_times(struct fs *fs, struct node *n, struct stat *st)
{
	n->value.time_ms = MAX(n->value.time_ms + 1, fs->be.now_ms(fs->be.ctx));
	st->st_mtim =
		(struct timespec){ n->value.time_ms / 1000, n->value.time_ms % 1000 * 1000000 };
	st->st_ctim = st->st_mtim;
}

bool path_size_replies(fuse_req_t req, const struct where *w, struct stat *st)
{
	const struct view *v;

	if (!w->node || w->transaction || !is_range_or_stream(w->kind, &w->node->view) ||
	    !(fs_is_kernels(req) || caller_thin_mount(fuse_req_ctx(req)->pid)))
		return false;
	v = &w->node->view;
	if (w->node->opens) {
		if (!w->node->writers && !range_can_have_size(v))
			advance_times(fs_of(req), w->node, st);
		return false;
	}
	st->st_size = INODE_SIZE_UNKNOWN;
	if (is_all_lines(w->kind, v)) {
		if (part_open_all(w->topic) == -EAGAIN) {
			fs_redo(req);
			return true;
		}
		st->st_size = (off_t)sum_partitions(w->topic);
	}
	inode_size_reply_once(req, w, st);
	return true;
}
