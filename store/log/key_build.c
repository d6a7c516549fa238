/* Loads key indexes, builds their missing parts from the log, and runs the background work. */
#include "lib/base/log.h"
#include "store/log/key_impl.h"

/* The cost of opening or removing a segment's files, in records. */
#define OPEN_WORK 256U
/* A lookup may visit every segment, so only the newest ones keep their descriptors. */
#define OPEN_SEGMENTS 16U

void key_segment_release(struct plog *p, uint32_t idx)
{
	struct segment *seg = p->segs[idx];

	if (idx + OPEN_SEGMENTS >= p->seg_cnt)
		return;
	segment_keys_close(seg);
	if (seg->refs == 1 && !seg->index.loaded)
		segment_close(seg, false);
}

/* ---- Loading ---- */

/* A truncated segment keeps its seed, so the last indexed batch must also be the same. */
static int check_coverage(struct segment *seg, const struct key_coverage *c)
{
	uint8_t head[FORMAT_BATCH_LEN];
	int fd, r;

	if (c->meta_end > seg->meta_len || !c->last_pos)
		return -EBADMSG;
	fd = segment_fd(seg, SEGMENT_META);
	r = fd < 0 ? fd : disk_read_full(seg->plog->disk, fd, head, sizeof(head), c->last_pos);
	return !r && hash_xxh3(head, sizeof(head)) != c->last_hash ? -EBADMSG : r;
}

static int load(struct segment *seg)
{
	struct key_run runs[KEY_RUNS_MAX];
	struct key_manifest m = { .runs = runs };
	int r = segment_load(seg);

	if (r)
		return r;
	if (seg->bad_head)
		return plog_set_fault(seg->plog, seg, SEGMENT_META, 0,
				      "the header is missing or corrupt");
	r = key_manifest_read(seg, &m) ?: check_coverage(seg, &m.covered);
	if (r && r != -ENOENT && r != -EBADMSG)
		return r;
	seg->plog->keys.pool->work += OPEN_WORK;
	if (r != -EBADMSG)
		return key_index_new(seg, r ? NULL : &m);
	key_index_discard(seg);
	return seg->keys ? 0 : -ENOMEM;
}

/* ---- Building ---- */

/* Reads and verifies a batch's values. *ret is NULL if they are corrupt or not needed. The scratch
 * buffer has the part of .data that starts at *window_pos. */
static int read_values(struct key_index *x, const struct batch_head *h, uint64_t *window_pos,
		       const uint8_t **ret)
{
	struct buf *b = &key_pool_of(x)->scratch->data;
	struct segment *seg = x->seg;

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

/* Records that the keys up to this place are unknown. */
static void skip_unreadable(struct key_index *x, uint64_t meta_end, int64_t end_offset)
{
	struct key_coverage *c = &x->covered;

	if (!c->bad_pos) {
		c->bad_pos = c->meta_end;
		c->bad_off = c->end_off;
	}
	c->meta_end = (uint32_t)meta_end;
	c->bad_end = (uint32_t)MIN(end_offset - x->seg->base_offset, (int64_t)UINT32_MAX);
	c->bad_end = c->end_off = MAX(c->bad_end, c->end_off);
}

static int add_next(struct key_index *x, struct meta_scan *scan, int64_t end, uint64_t *window_pos)
{
	struct segment *seg = x->seg;
	const int64_t next = seg->base_offset + x->covered.end_off;
	const uint8_t *data;
	struct batch_head h;
	int r = meta_scan_next(scan, &h);

	if (!r)
		skip_unreadable(x, seg->meta_len, end);
	if (r <= 0)
		return r;
	if (h.base_offset < next || h.base_offset - seg->base_offset > UINT32_MAX - h.cnt ||
	    (h.base_offset > next && !seg->generation && !scan->gap))
		return plog_set_fault(seg->plog, seg, SEGMENT_META, h.meta_pos,
				      "the batch metadata is out of sequence");
	if (scan->gap)
		skip_unreadable(x, h.meta_pos, h.base_offset);
	r = read_values(x, &h, window_pos, &data) ?: key_table_add(x, &h, scan->desc, data);
	if (r != -EILSEQ)
		return r;
	skip_unreadable(x, scan->pos, h.base_offset + h.cnt);
	return 0;
}

static bool is_complete(const struct segment *seg)
{
	return seg->keys && seg->keys->covered.meta_end >= seg->meta_len;
}

int key_index_complete(struct plog *p, uint32_t idx, uint64_t work_max)
{
	struct key_pool *pool = p->keys.pool;
	struct segment *seg = p->segs[idx];
	uint64_t window_pos = UINT64_MAX;
	struct meta_scan scan;
	int r;

	if (is_complete(seg))
		return 0;
	if (pool->work >= work_max)
		return -EBUSY;
	r = seg->keys ? segment_load(seg) : load(seg);
	if (r)
		return r;
	meta_scan_init(&scan, seg, &pool->scratch->meta, seg->keys->covered.meta_end,
		       seg->meta_len);
	while (!r && !is_complete(seg))
		r = pool->work < work_max
			    ? add_next(seg->keys, &scan, key_segment_end(p, idx), &window_pos)
			    : -EBUSY;
	return r;
}

int key_index_recheck(struct key_index *x)
{
	struct key_scratch *s = key_pool_of(x)->scratch;
	uint64_t window_pos = UINT64_MAX;
	struct segment *seg = x->seg;
	const uint8_t *data;
	struct meta_scan scan;
	struct batch_head h;
	int r;

	meta_scan_init(&scan, seg, &s->meta, x->covered.bad_pos, seg->meta_len);
	scan.strict = true;
	r = meta_scan_next(&scan, &h);
	if (r > 0 && h.attr & BATCH_COMPRESSED) {
		r = read_values(x, &h, &window_pos, &data);
		if (!r)
			r = data ? compressed_decode(&s->expansion, &h, data) : -EIO;
	}
	if (r == -EBADMSG)
		return plog_set_fault(seg->plog, seg, SEGMENT_META, x->covered.bad_pos,
				      "the batch is corrupt");
	return MIN(r, 0);
}

/* ---- Background work ---- */

/* Brings a closed segment's index toward a single run, and merges the runs of an active one. */
static int consolidate(struct key_index *x)
{
	struct key_manifest *m = &x->stored;
	struct segment *seg = x->seg;
	int r = seg != plog_active(seg->plog) && is_complete(seg) ? key_table_flush(x) : 0;

	if (r && r != -EBUSY)
		return r;
	if (m->len[KEY_FILE_RUNS] && m->run_cnt == 1 && m->runs->file == KEY_FILE_MAIN) {
		r = key_unlink(seg, KEY_FILE_RUNS);
		if (!r)
			m->len[KEY_FILE_RUNS] = 0;
		return r;
	}
	return key_merge_begin(x);
}

static void log_failure(struct plog *p, int err)
{
	if (err != p->keys.logged_err)
		LOG_AT(LOG_WARN, p->dir, err, "cannot update the key index; retrying");
	p->keys.logged_err = err;
}

static void set_building(struct plog *p, bool is_building)
{
	if (is_building == p->keys.is_building)
		return;
	p->keys.pool->building_cnt -= p->keys.is_building;
	p->keys.pool->building_cnt += is_building;
	p->keys.is_building = is_building;
	if (is_building)
		LOG_AT(LOG_INFO, p->dir, 0, "started building the key index");
	else if (p->config.key_index)
		LOG_AT(LOG_INFO, p->dir, 0, "finished building the key index");
}

/* Fails with -EBUSY if work remains. Sets *ret_is_ready if a lookup may now get further. The newest
 * segments come first, because most lookups want the latest value. */
static int maintain(struct plog *p, uint64_t work_max, bool *ret_is_ready)
{
	bool is_busy = false, is_whole = true;
	int err = 0;

	p->keys.removed_end = 0;
	for (uint32_t i = p->seg_cnt; i-- > 0;) {
		struct segment *seg = p->segs[i];
		const bool was_complete = is_complete(seg),
			   has_turn = p->keys.pool->work < work_max;
		int r = key_index_complete(p, i, work_max), later = 0;

		/* Lookups report this corruption themselves, and a repair replaces the segment. */
		if (seg->bad_head)
			continue;
		if (r == -EAGAIN) {
			set_building(p, p->keys.is_building || seg->keys);
			return r;
		}
		if (r != -EBUSY ||
		    (has_turn && seg->keys && seg->keys->stored.run_cnt < KEY_RUNS_MAX))
			seg->key_err = r == -EBUSY ? 0 : r;
		*ret_is_ready |= !was_complete && r != -EBUSY;
		is_whole &= !r;
		if (seg->keys && (r || p->keys.pool->work < work_max))
			later = consolidate(seg->keys);
		if (r == -EBUSY && later && later != -EBUSY) {
			r = seg->key_err = later;
			*ret_is_ready = true;
		}
		if (seg->key_err)
			log_failure(p, seg->key_err);
		if (!was_complete)
			key_segment_release(p, i);
		r = r ?: later;
		is_busy |= r == -EBUSY || (!r && p->keys.pool->work >= work_max);
		err = r && r != -EBUSY ? r : err;
	}
	set_building(p, !is_whole);
	*ret_is_ready |= is_whole;
	return is_busy && (!err || p->keys.is_awaited) ? -EBUSY : err;
}

static int remove_all(struct plog *p, uint64_t work_max)
{
	struct plog_keys *k = &p->keys;

	set_building(p, false);
	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		struct segment *seg = p->segs[i];
		int r;

		if (seg->base_offset < k->removed_end && !seg->keys)
			continue;
		r = k->pool->work < work_max ? segment_keys_unlink(seg) : -EBUSY;
		if (r)
			return r;
		k->pool->work += OPEN_WORK;
		k->removed_end = seg->base_offset + 1;
	}
	k->has_files = k->is_used = false;
	k->removed_end = 0;
	return 0;
}

static void postpone(struct plog *p, int err)
{
	struct plog_keys *k = &p->keys;

	log_failure(p, err);
	k->pool->failure_cnt++;
	list_remove(&k->link);
	list_put(&k->pool->failed, &k->link);
}

static int step_merge(struct key_pool *pool, struct plog **ret_ready)
{
	struct segment *seg = pool->merge->index->seg;
	WORK_ON_LOG(seg->plog);
	int r = key_merge_step(pool);

	if (!r || r == -EAGAIN)
		return r;
	if (r == -EBADMSG)
		key_index_discard(seg);
	else if (seg->keys->stored.run_cnt == KEY_RUNS_MAX)
		seg->key_err = r;
	postpone(seg->plog, r);
	*ret_ready = seg->plog;
	return 0;
}

static int step_log(struct plog *p, struct plog **ret_ready)
{
	WORK_ON_LOG(p);
	struct key_pool *pool = p->keys.pool;
	const uint64_t work_max = pool->work + pool->slice_work;
	bool is_ready = !p->config.key_index;
	int r = p->config.key_index ? maintain(p, work_max, &is_ready) : remove_all(p, work_max);

	if (is_ready)
		*ret_ready = p;
	if (r == -EAGAIN)
		return r;
	list_remove(&p->keys.link);
	if (r == -EBUSY)
		list_put(&pool->queue, &p->keys.link);
	else if (r)
		postpone(p, r);
	else if (!pool->merge)
		p->keys.logged_err = 0;
	// NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): work_end() resets it.
	return 0;
}

int key_pool_step(struct key_pool *pool, struct plog **ret_ready)
{
	struct plog *p = NULL;
	int r = pool->merge ? step_merge(pool, &p) : 0;

	if (!r && !p && !list_is_empty(&pool->queue))
		r = step_log(LIST_ENTRY(pool->queue.next, struct plog, keys.link), &p);
	if (pool->scratch)
		key_scratch_trim(pool->scratch);
	*ret_ready = p && p->keys.is_awaited ? p : NULL;
	if (p)
		p->keys.is_awaited = false;
	return r;
}
