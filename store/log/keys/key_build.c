/* Checks the runs that a log was opened with, and builds the missing parts of its index. */
#include "store/log/keys/key_impl.h"

/* Building visits every segment, so only the newest ones keep their descriptors. */
#define OPEN_SEGMENTS 16U
/* A first build of more tables than this starts with the active segment. */
#define LONG_BUILD_TABLES 64

static void release_segment(struct plog *p, uint32_t idx)
{
	struct segment *seg = p->segs[idx];

	if (idx + OPEN_SEGMENTS < p->seg_cnt && seg->refs == 1 && !seg->index.loaded)
		segment_close(seg, false);
}

/* ---- Checking the stored runs. -ESTALE means that a run is of an earlier state of the log. ----
 */

static int load_segments(struct key_index *x, uint32_t first, uint32_t end, uint64_t work_max)
{
	struct key_pool *pool = key_pool_of(x);
	struct plog *p = x->plog;

	end = ARRAY_SEARCH(i, first, end, p->segs[i]->base_offset < x->loaded_start);
	while (end-- > first) {
		const bool was_loaded = p->segs[end]->loaded;
		const int r = pool->work < work_max ? segment_load(p->segs[end]) : -EBUSY;

		if (r)
			return r == -EIO ? -ESTALE : r;
		x->loaded_start = p->segs[end]->base_offset;
		pool->work += was_loaded ? 1 : KEY_OPEN_WORK;
		if (!was_loaded)
			release_segment(p, end);
	}
	return 0;
}

/* Every rewrite changes a segment's seed. Retention may have deleted the first segments. */
static int check_segments(struct key_run *run, uint64_t work_max)
{
	const struct plog *p = run->index->plog;
	const uint32_t first = plog_seg_of_offset(p, run->id.start);
	const uint32_t end =
		ARRAY_SEARCH(i, first, p->seg_cnt, p->segs[i]->base_offset < run->id.end);
	struct buf *marks = &p->keys.pool->scratch->meta;
	const uint32_t cnt = end - first, stored_cnt = run->head.segment_cnt;
	const size_t len = 8 * (size_t)stored_cnt;
	int r = load_segments(run->index, first, end, work_max);

	if (r)
		return r;
	if (!cnt || cnt > stored_cnt ||
	    (cnt < stored_cnt && p->segs[first]->base_offset <= run->id.start))
		return -ESTALE;
	buf_reset(marks);
	r = buf_reserve(marks, len)
		    ?: key_run_read(run, marks->data, len, key_marks_pos(&run->head));
	if (!r && hash_xxh3(marks->data, len) != run->head.marks_hash)
		r = -EBADMSG;
	for (size_t i = 1; !r && i <= cnt; i++)
		if (le64_load(marks->data + len - 8 * i) != key_segment_mark(p->segs[end - i]))
			r = -ESTALE;
	return r;
}

/* A truncated segment keeps its seed, so the last indexed batch must also be the same. */
static int check_last_batch(struct plog *p, const struct key_place *last)
{
	const uint32_t idx = plog_seg_of_offset(p, last->offset);
	uint8_t head[FORMAT_BATCH_LEN];
	int fd, r;

	if (!last->meta_pos || p->segs[idx]->seed != last->seed)
		return 0;
	fd = segment_fd(p->segs[idx], SEGMENT_META);
	r = fd < 0 ? fd : disk_read_full(p->disk, fd, head, sizeof(head), last->meta_pos);
	if (r != -EAGAIN)
		release_segment(p, idx);
	if (r)
		return r == -EBADMSG || r == -EIO ? -ESTALE : r;
	return hash_xxh3(head, sizeof(head)) == last->hash ? 0 : -ESTALE;
}

static int check_run(struct key_run *run, uint64_t work_max)
{
	struct plog *p = run->index->plog;
	int r = p->seg_cnt && run->id.end > p->start_offset ? 0 : -ESTALE;

	if (!r)
		r = key_run_read_head(run) ?: check_segments(run, work_max);
	if (!r)
		r = check_last_batch(p, &run->head.covered.last);
	if (r && r != -ESTALE && r != -EBADMSG)
		return r;
	p->keys.pool->work += KEY_OPEN_WORK;
	run->is_checked = true;
	if (r == -EBADMSG)
		key_run_discard(run);
	else if (r)
		key_run_clear(run);
	key_index_report_misplaced(run->index, &run->head.covered);
	return 0;
}

/* Covers a range with a run that has no file. */
static int insert_gap(struct key_index *x, uint32_t idx, int64_t start, int64_t end)
{
	struct key_run *run = key_index_reserve(x) ? NULL : key_run_new(x, start, end);

	if (!run)
		return -ENOMEM;
	key_index_insert(x, idx, run);
	key_run_clear(run);
	return 0;
}

/* A kill can leave the inputs of a merge together with its output, which comes later in x->runs. */
static int load(struct key_index *x, uint64_t work_max)
{
	for (uint32_t i = x->run_cnt; i-- > 0;) {
		struct key_run *run = x->runs[i];
		const int64_t next = i + 1 < x->run_cnt ? x->runs[i + 1]->from : run->id.end;
		int r = run->id.end < next ? insert_gap(x, i + 1, run->id.end, next) : 0;

		if (!r && run->id.end > next)
			key_index_remove(x, i);
		else if (!r && !run->is_checked)
			r = key_pool_of(x)->work < work_max ? check_run(run, work_max) : -EBUSY;
		if (r)
			return r;
	}
	x->is_loaded = true;
	return 0;
}

/* ---- Building ---- */

/* Moves an empty table to an offset, which is the log start or the end of a run. */
static void anchor(struct key_table *t, int64_t offset)
{
	const struct key_index *x = t->index;
	const uint32_t idx = key_index_find(x, offset);

	if (t->start != offset) {
		t->start = offset;
		key_table_drop(t);
	}
	if (!t->covered.last.meta_pos && idx && x->runs[idx - 1]->id.end == offset)
		t->covered.last = x->runs[idx - 1]->head.covered.last;
}

int key_index_align(struct key_index *x)
{
	const int64_t start = x->plog->start_offset;
	struct key_table *t = &x->tail;
	int64_t first;

	while (x->run_cnt && x->runs[0]->id.end <= start)
		key_index_remove(x, 0);
	/* The tail is cheaper to rebuild than a run without a file. */
	while (t->start == t->end && x->run_cnt && !x->runs[x->run_cnt - 1]->has_file &&
	       x->runs[x->run_cnt - 1]->id.end != t->start)
		key_index_remove(x, x->run_cnt - 1);
	if (t->start == t->end || t->end <= start)
		anchor(t, x->run_cnt ? x->runs[x->run_cnt - 1]->id.end : start);
	first = x->run_cnt ? x->runs[0]->from : t->start;
	return first > start ? insert_gap(x, 0, start, first) : 0;
}

/* Reads and verifies a batch's values. *ret is NULL if they are corrupt or not needed. The scratch
 * buffer has the part of .data that starts at *window_pos. */
static int read_values(struct segment *seg, const struct batch_head *h, uint64_t *window_pos,
		       const uint8_t **ret)
{
	struct buf *b = &seg->plog->keys.pool->scratch->data;

	*ret = NULL;
	if (h->attr & (BATCH_PLAIN | BATCH_SKIP | BATCH_CONTROL))
		return 0;
	if (h->data_pos < *window_pos || h->data_pos + h->data_len > *window_pos + b->len) {
		uint64_t left = seg->data_len - MIN(seg->data_len, h->data_pos);
		size_t len = MAX(h->data_len, MIN(left, (uint64_t)META_CHUNK_LEN));
		ssize_t n;

		buf_reset(b);
		if (buf_reserve(b, len))
			return -ENOMEM;
		n = segment_read(seg, b->data, len, h->data_pos);
		/* The error may belong to a later batch. */
		if ((n == -EIO || n == -EBADMSG) && len > h->data_len)
			n = segment_read(seg, b->data, h->data_len, h->data_pos);
		if (n < 0 && n != -EIO && n != -EBADMSG)
			return (int)n;
		*window_pos = h->data_pos;
		b->len = (size_t)MAX(n, 0);
	}
	if (b->len >= h->data_len &&
	    hash_xxh3(b->data + (h->data_pos - *window_pos), h->data_len) == h->values_hash)
		*ret = b->data + (h->data_pos - *window_pos);
	else
		plog_set_fault(seg->plog, seg, SEGMENT_DATA, h->data_pos,
			       "the values do not match their checksum");
	return 0;
}

/* Extends the table over offsets whose records cannot be read. */
static void skip_unreadable(struct key_table *t, int64_t end)
{
	key_add_unknown(&t->covered, t->end, end);
	t->end = MAX(t->end, end);
}

struct filling {
	struct key_table *table;
	struct segment *seg;
	int64_t limit; /* within the segment */
	struct meta_scan scan;
	uint64_t window_pos, data_end;
};

static int add_next(struct filling *f)
{
	struct key_table *t = f->table;
	struct segment *seg = f->seg;
	const uint8_t *data = NULL;
	struct batch_head h;
	int r = meta_scan_next(&f->scan, &h);

	if (r < 0 && r != -EIO)
		return r;
	/* Only a compacted segment may lack offsets, and its batches describe all of its values. */
	if (!r && seg->generation && !f->scan.gap && f->data_end >= seg->data_len)
		t->end = f->limit;
	if (r <= 0 || h.base_offset < seg->base_offset ||
	    h.base_offset - seg->base_offset > UINT32_MAX - h.cnt) {
		skip_unreadable(t, f->limit);
		return 0;
	}
	f->data_end = h.data_pos + h.data_len;
	if (h.meta_pos == t->covered.last.meta_pos && t->covered.last.seed == seg->seed &&
	    h.base_offset + h.cnt <= t->end)
		return 0;
	if (h.base_offset + h.cnt > t->end && h.base_offset < f->limit)
		r = read_values(seg, &h, &f->window_pos, &data);
	if (r < 0)
		return r;
	if (f->scan.gap || !seg->generation)
		skip_unreadable(t, MIN(h.base_offset, f->limit));
	if (h.base_offset < f->limit)
		return key_table_add(t, seg, &h, f->scan.desc, data, f->limit);
	t->end = f->limit;
	return 0;
}

static int fill_from_segment(struct key_table *t, uint32_t idx, int64_t limit, uint64_t work_max)
{
	struct plog *p = t->index->plog;
	struct key_pool *pool = p->keys.pool;
	const struct key_place *last = &t->covered.last;
	struct filling f = { t, p->segs[idx], MIN(limit, key_segment_end(p, idx)),
			     .window_pos = UINT64_MAX };
	int r = segment_load(f.seg);

	if (r == -EIO || (!r && f.seg->bad_head)) {
		skip_unreadable(t, f.limit);
		r = 0;
	}
	meta_scan_init(&f.scan, f.seg, &pool->scratch->meta,
		       last->meta_pos && last->seed == f.seg->seed ? last->meta_pos
								   : FORMAT_HEAD_LEN,
		       f.seg->meta_len);
	while (!r && t->end < f.limit)
		r = pool->work < work_max ? key_table_make_room(t) ?: add_next(&f) : -EBUSY;
	if (r)
		return r;
	pool->work += KEY_OPEN_WORK;
	release_segment(p, idx);
	return 0;
}

static int fill(struct key_table *t, int64_t limit, uint64_t work_max)
{
	const struct plog *p = t->index->plog;
	int r = 0;

	if (!p->seg_cnt || t->end < p->segs[0]->base_offset) {
		const int64_t base = p->seg_cnt ? MIN(p->segs[0]->base_offset, limit) : limit;

		/* Segments are missing, unless retention has deleted them. */
		t->end = MAX(t->end, MIN(p->start_offset, base));
		skip_unreadable(t, base);
	}
	while (!r && t->end < limit)
		r = p->keys.pool->work < work_max
			    ? fill_from_segment(t, plog_seg_of_offset(p, t->end), limit, work_max)
			    : -EBUSY;
	return r;
}

/* Lookups wait for the unknown ranges, and most of them need only the newest. */
static struct key_run *choose_stale(const struct key_index *x)
{
	struct key_run *chosen = NULL;

	if (x->patch.start < x->patch.end)
		return x->runs[key_index_find(x, x->patch.start)];
	for (uint32_t i = 0; i < x->run_cnt; i++) {
		struct key_run *run = x->runs[i];

		if (run->is_stale &&
		    (!chosen || key_is_unknown(&run->head.covered, run->from, INT64_MAX)))
			chosen = run;
	}
	return chosen;
}

static int replace_stale(struct key_index *x, struct key_run *run, uint64_t work_max)
{
	struct key_table *t = &x->patch;

	if (t->start == t->end) {
		run->from = MAX(run->from, x->plog->start_offset);
		anchor(t, run->from);
	}
	return fill(t, run->id.end, work_max) ?: key_table_flush(t);
}

/* Lets the newest records be found long before a large log is indexed. */
static int skip_to_active(struct key_index *x)
{
	const struct plog *p = x->plog;
	const int64_t base = p->seg_cnt ? plog_active(p)->base_offset : 0, start = x->tail.start;
	int r;

	if (start < x->tail.end ||
	    base - start < LONG_BUILD_TABLES * (int64_t)p->keys.pool->table_entries)
		return 0;
	r = insert_gap(x, x->run_cnt, start, base);
	if (!r)
		anchor(&x->tail, base);
	return r;
}

int key_index_complete(struct key_index *x, uint64_t work_max)
{
	int r = x->is_loaded ? 0 : load(x, work_max);

	if (!r)
		r = key_index_align(x) ?: skip_to_active(x);
	if (!r)
		r = fill(&x->tail, key_log_end(x->plog), work_max);
	for (struct key_run *run; !r && (run = choose_stale(x));)
		r = replace_stale(x, run, work_max);
	return r;
}
