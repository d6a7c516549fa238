#include "store/log/rewrite.h"

#include "store/log/marker.h"
#include "store/log/plog_impl.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

void rewrite_init(struct rewrite *w, struct plog *p)
{
	*w = (struct rewrite){ .p = p };
	buf_init(&w->out.meta);
	buf_init(&w->out.data);
}

void rewrite_fini(struct rewrite *w)
{
	segment_unref(w->seg);
	w->seg = NULL;
	clean_out_fini(&w->out);
}

static void new_meta_path(const struct rewrite *w, char ret[SEGMENT_PATH_MAX])
{
	snprintf(ret, SEGMENT_PATH_MAX, "%s/%020" PRId64 ".meta.new", w->p->dir,
		 w->seg->base_offset);
}

static int create_file(struct rewrite *w, const char *path, int *ret_fd)
{
	int r = disk_open(w->p->disk, path, DISK_CREATE, ret_fd);

	return r ? r : disk_truncate(w->p->disk, *ret_fd, 0);
}

/* Creates the new segment in memory. */
static int make_segment(struct rewrite *w, const struct segment *old, const struct segment_head *as)
{
	struct segment *n = segment_new(w->p, old->base_offset);
	char name[48];

	if (!n)
		return -ENOMEM;
	w->seg = n;
	n->generation = old->generation + 1;
	n->prev_max_ts_ms = as->prev_max_ts_ms;
	n->created_ms = as->created_ms;
	n->is_mirrored = old->is_mirrored;
	n->loaded = n->sized = true;
	snprintf(name, sizeof(name), "%020" PRId64 ".data.%" PRIu32, n->base_offset, n->generation);
	n->data_name = strdup(name);
	return n->data_name ? disk_random(w->p->disk, &n->seed, sizeof(n->seed)) : -ENOMEM;
}

void rewrite_set_base_pos(struct rewrite *w, uint64_t pos)
{
	PRE(w->out.meta_pos == FORMAT_HEAD_LEN);
	w->seg->base_pos = w->head.base_pos = pos;
	buf_reset(&w->out.meta);
	format_put_head(&w->out.meta, &w->head);
	w->meta_done = 0;
}

int rewrite_begin(struct rewrite *w, const struct segment *old, const struct segment_head *as)
{
	struct segment_head h = *as;
	char path[SEGMENT_PATH_MAX];
	struct segment *n;
	int r;

	PRE(!w->seg && old->generation < UINT32_MAX);
	r = marker_create(w->p->segs[plog_seg_of_offset(w->p, old->base_offset) + 1]);
	if (!r)
		r = make_segment(w, old, as);
	if (r)
		return r;
	n = w->seg;
	memcpy(h.topic_id, w->p->topic_id, 16);
	h.partition = w->p->partition;
	h.generation = n->generation;
	h.base_offset = n->base_offset;
	h.seed = n->seed;
	/* The header names the data file as it will be called after the replacement. */
	snprintf(h.data_name, sizeof(h.data_name), "%020" PRId64 ".data", n->base_offset);
	buf_reset(&w->out.data);
	w->head = h;
	w->out.seed = n->seed;
	w->out.meta_pos = FORMAT_HEAD_LEN;
	w->out.data_pos = w->data_done = 0;
	rewrite_set_base_pos(w, as->base_pos);
	segment_path(n, SEGMENT_DATA, path);
	r = create_file(w, path, &n->data_fd);
	if (r)
		return r;
	new_meta_path(w, path);
	return create_file(w, path, &n->meta_fd);
}

int rewrite_flush(struct rewrite *w)
{
	struct clean_out *out = &w->out;
	int r = buf_err(&out->meta) ? buf_err(&out->meta) : buf_err(&out->data);

	if (!r && MAX(out->meta_pos, out->data_pos) > UINT32_MAX)
		r = -EOVERFLOW;
	if (!r && out->data.len)
		r = disk_write(w->p->disk, w->seg->data_fd, out->data.data, out->data.len,
			       w->data_done);
	if (!r && out->meta.len)
		r = disk_write(w->p->disk, w->seg->meta_fd, out->meta.data, out->meta.len,
			       w->meta_done);
	if (r)
		return r;
	w->data_done += out->data.len;
	w->meta_done += out->meta.len;
	buf_reset(&out->data);
	buf_reset(&out->meta);
	return 0;
}

static int write_head(struct rewrite *w)
{
	struct buf b = { 0 };
	int r;

	format_put_head(&b, &w->head);
	r = buf_err(&b) ?: disk_write(w->p->disk, w->seg->meta_fd, b.data, b.len, 0);
	buf_fini(&b);
	return r;
}

static int set_has_batches(struct rewrite *w)
{
	w->seg->has_batches = w->head.has_batches = true;
	return write_head(w);
}

int rewrite_set_created(struct rewrite *w, int64_t created_ms)
{
	w->seg->created_ms = w->head.created_ms = created_ms;
	return write_head(w);
}

int rewrite_end(struct rewrite *w, struct segment *old)
{
	int r = w->meta_done > FORMAT_HEAD_LEN && w->p->config.sets_has_batches ? set_has_batches(w)
										: 0;

	POST(w->meta_done == w->out.meta_pos && w->data_done == w->out.data_pos);
	w->seg->meta_len = w->meta_done;
	w->seg->data_len = w->data_done;
	old->leaving = true;
	return r ?: segment_unlink_index(old);
}

int rewrite_commit(struct rewrite *w, const struct segment *old, bool *ret_begun)
{
	char from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX];
	int r;

	new_meta_path(w, from);
	segment_path(old, SEGMENT_META, to);
	r = disk_rename(w->p->disk, from, to);
	/* After EIO the outcome is unknown. Any other failure has changed nothing. */
	*ret_begun = !r || r == -EIO;
	return r;
}

/* Renames the new data file over the old one, which current readers still have open. */
static int rename_data(struct rewrite *w, const struct segment *old)
{
	char from[SEGMENT_PATH_MAX], to[SEGMENT_PATH_MAX];
	struct segment *n = w->seg;
	char *name = n->data_name;
	int r;

	segment_path(n, SEGMENT_DATA, from);
	n->data_name = NULL;
	segment_path(n, SEGMENT_DATA, to);
	r = disk_rename(w->p->disk, from, to);
	if (r) {
		n->data_name = name;
		return r;
	}
	free(name);
	if (!old->is_packed)
		return 0;
	/* A leftover .data.zst is harmless, because .data takes precedence. */
	segment_path(old, SEGMENT_DATA, from);
	r = disk_unlink(w->p->disk, from);
	ERGO(r, r != -EBADF);
	return 0;
}

int rewrite_replace(struct rewrite *w, struct segment **seg)
{
	struct segment *old = *seg, *n = w->seg;
	int r = rename_data(w, old);

	if (r)
		return r;
	segment_ref(n);
	plog_replace_segment(w->p, old, n, w->only_removes);
	w->seg = NULL;
	segment_unref(old);
	*seg = n;
	return 0;
}

int rewrite_forget(struct rewrite *w)
{
	char path[SEGMENT_PATH_MAX];
	int r, r2;

	if (!w->seg)
		return 0;
	segment_path(w->seg, SEGMENT_DATA, path);
	segment_close(w->seg, true);
	r = disk_unlink(w->p->disk, path);
	new_meta_path(w, path);
	r2 = disk_unlink(w->p->disk, path);
	r = r ? r : r2;
	segment_unref(w->seg);
	w->seg = NULL;
	return r == -ENOENT ? 0 : r;
}
