/*
 * Look-ups by offset, position and time.
 */
#include "store/log/plog_impl.h"
#include "store/log/stored_run.h"

#include <errno.h>

/* What it costs to find a batch, in records decoded. */
#define FIND_WORK 64U
/* The batches of one plog_read_run(). */
#define RUN_CNT_MAX 64U

enum want_kind { WANT_OFFSET, WANT_POS, WANT_TIME };

/* What is looked for: the first batch that reaches beyond it. */
struct want {
	enum want_kind kind;
	int64_t offset; /* WANT_TIME: only batches that reach beyond this one too */
	uint64_t pos;
	int64_t ts_ms;
	bool takes_skip; /* otherwise the search passes skips */
};

/* Where it was found. The scan holds the description. */
struct found {
	struct segment *seg;
	struct meta_scan scan;
	struct batch_head head;
	bool has_head; /* whether there is one, damage or not */
};

uint32_t plog_seg_of_offset(const struct plog *p, int64_t offset)
{
	uint32_t lo = 0, hi = p->seg_cnt;

	PRE(p->seg_cnt > 0);
	while (hi - lo > 1) {
		uint32_t mid = lo + (hi - lo) / 2;

		if (p->segs[mid]->base_offset <= offset)
			lo = mid;
		else
			hi = mid;
	}
	return lo;
}

int plog_check_not_lost(struct plog *p, int64_t offset)
{
	struct segment first = { .plog = p, .base_offset = p->start_offset };
	int64_t base = p->seg_cnt ? p->segs[0]->base_offset : p->next_offset;

	return offset >= base
		       ? 0
		       : plog_set_fault(p, &first, SEGMENT_META, 0, "segments are missing here");
}

int plog_seg_of_pos(struct plog *p, uint64_t pos, uint32_t *ret_idx)
{
	uint32_t lo = 0, hi = p->seg_cnt;
	int r;

	PRE(p->seg_cnt || p->start_offset < p->next_offset);
	if (!p->seg_cnt)
		return plog_check_not_lost(p, p->start_offset);
	r = segment_load(p->segs[hi - 1]);
	/* Most readers are at the end. */
	if (!r && p->segs[hi - 1]->base_pos <= pos)
		lo = hi - 1;
	while (!r && hi - lo > 1) {
		uint32_t mid = lo + (hi - lo) / 2;

		r = segment_load(p->segs[mid]);
		if (!r && p->segs[mid]->base_pos <= pos)
			lo = mid;
		else
			hi = mid;
	}
	if (!r)
		r = segment_load(p->segs[lo]);
	if (!r && pos < p->segs[lo]->base_pos)
		r = plog_check_not_lost(p, p->start_offset);
	if (!r)
		*ret_idx = lo;
	return r;
}

static bool reaches(const struct want *w, const struct batch_head *h)
{
	switch (w->kind) {
	case WANT_OFFSET:
		return h->base_offset + h->cnt > w->offset;
	case WANT_POS:
		return h->plain_pos + h->plain_len > w->pos;
	case WANT_TIME:
		return h->max_ts_ms >= w->ts_ms && h->base_offset + h->cnt > w->offset;
	}
	return false;
}

/* Whether damage, and not cleaning, is the reason that nothing stands at what is wanted. */
static bool is_torn_out(const struct plog *p, uint32_t idx, const struct want *w,
			const struct batch_head *h, bool gap)
{
	const struct segment *seg = p->segs[idx];
	int64_t end = idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : p->next_offset;

	if (w->kind == WANT_TIME)
		return gap && (h ? h->base_offset : end) > w->offset;
	if (seg->generation && !gap)
		return !h && !segment_is_described(seg);
	if (w->kind == WANT_OFFSET)
		return w->offset >= seg->base_offset &&
		       (h ? h->base_offset > w->offset : end > w->offset);
	return w->pos >= seg->base_pos &&
	       (h ? h->plain_pos > w->pos : plog_seg_end(p, idx) > w->pos);
}

/* Moves the search past a skip, and past all granules after it that have no bytes either. */
static void pass_skip(struct found *f, struct want *w)
{
	const struct segment *seg = f->seg;
	const struct index_entry *e =
		&seg->index.entries[index_find_pos(&seg->index, f->head.plain_pos - seg->base_pos)];

	w->offset = MAX(w->offset, f->head.base_offset + f->head.cnt);
	w->pos = MAX(w->pos, f->head.plain_pos);
	if (e->meta_pos <= f->scan.pos)
		return;
	f->scan.pos = e->meta_pos;
	w->offset = MAX(w->offset, seg->base_offset + e->offset);
}

/* Scans up to the wanted batch, and returns 1 or 0. w moves past the skips on the way. */
static int scan_to(const struct plog *p, uint32_t idx, struct want *w, struct found *f)
{
	int r;

	while ((r = meta_scan_next(&f->scan, &f->head)) > 0) {
		bool is_skip = format_is_skip(&f->head);

		if (w->kind == WANT_TIME && is_torn_out(p, idx, w, &f->head, f->scan.gap))
			break;
		if (!reaches(w, &f->head) && !(is_skip && w->kind == WANT_TIME))
			continue;
		if (!is_skip || w->takes_skip || is_torn_out(p, idx, w, &f->head, f->scan.gap))
			break;
		pass_skip(f, w);
	}
	return r;
}

/* 1: found; 0: not in this segment. */
static int find_in_segment(struct plog *p, uint32_t idx, const struct want *w, struct found *f)
{
	struct segment *seg = p->segs[idx];
	const struct index *x = &seg->index;
	struct want rest = *w;
	uint32_t at = 0;
	int r = segment_load(seg);

	f->has_head = false;
	/* Its length is known only now. */
	if (!r)
		r = segment_index(seg, seg->meta_len);
	seg->used = true;
	if (r)
		return r;
	if (w->kind == WANT_TIME && x->next.max_ts_ms < w->ts_ms)
		return 0;
	if (x->cnt && w->kind == WANT_OFFSET && w->offset > seg->base_offset)
		at = index_find_offset(
			x, (uint32_t)MIN(w->offset - seg->base_offset, (int64_t)UINT32_MAX));
	else if (x->cnt && w->kind == WANT_POS && w->pos > seg->base_pos)
		at = index_find_pos(x, w->pos - seg->base_pos);
	else if (x->cnt && w->kind == WANT_TIME)
		at = index_find_time(x, w->ts_ms);
	f->seg = seg;
	f->scan.gap = false;
	f->scan.bad_pos = 0;
	if (x->cnt) {
		/* The first entry may follow corrupt metadata, which must not pass for a gap. */
		meta_scan_go_on(&f->scan, seg, w->kind == WANT_OFFSET ? w->offset : -1,
				at ? x->entries[at].meta_pos : FORMAT_HEAD_LEN);
		r = scan_to(p, idx, &rest, f);
		if (r < 0)
			return r;
		f->has_head = r > 0;
		if (f->has_head && !f->scan.gap)
			meta_scan_found(&f->scan, &f->head);
	}
	if (is_torn_out(p, idx, &rest, r ? &f->head : NULL, f->scan.gap))
		return plog_set_fault(p, seg, SEGMENT_META,
				      !x->cnt		? FORMAT_HEAD_LEN
				      : f->scan.bad_pos ? f->scan.bad_pos
							: x->entries[at].meta_pos,
				      "no valid batch metadata after this position");
	return r;
}

/* The first batch from segment idx on. 1 or 0. */
static int find(struct plog *p, uint32_t idx, const struct want *w, struct found *f)
{
	struct want at = *w;

	if (!plog_cache(p))
		return -ENOMEM;
	for (; idx < p->seg_cnt; idx++) {
		int r = idx + 1 < p->seg_cnt ? segment_load(p->segs[idx + 1]) : 0;

		if (!r)
			r = find_in_segment(p, idx, &at, f);
		if (w->kind == WANT_TIME && (r >= 0 || (r == -EIO && p->segs[idx]->bad_head)))
			r = plog_check_passed(p, idx, w->offset,
					      r > 0 ? f->head.base_offset : INT64_MAX, w->ts_ms)
				    ?: r > 0;
		if (r)
			return r;
		if (idx + 1 == p->seg_cnt)
			break;
		/* Where cleaning has left nothing, the first of the next one is what is wanted:
		 * what is damaged there is not passed without a word. */
		at.offset = MAX(at.offset, p->segs[idx + 1]->base_offset);
		at.pos = MAX(at.pos, p->segs[idx + 1]->base_pos);
	}
	return 0;
}

static int decode(struct found *f, const struct batch **ret)
{
	return segment_decode(&f->scan, &f->head, ret);
}

/* What every look-up begins with. */
static int begin(struct plog *p, int64_t offset)
{
	int r = plog_describe(p);

	if (r)
		return r;
	if (offset < p->start_offset)
		return -ESTALE;
	return offset >= p->next_offset ? -ENODATA : plog_check_not_lost(p, offset);
}

uint64_t plog_work(const struct plog *p)
{
	return p->cache ? p->cache->work : 0;
}

static int get_batch(struct plog *p, int64_t offset, bool expands, const struct batch **ret)
{
	struct want w = { .kind = WANT_OFFSET, .offset = offset };
	struct found f;
	uint32_t idx;
	int r = begin(p, offset);

	if (r)
		return r;
	idx = plog_seg_of_offset(p, offset);
	*ret = segment_cached_offset(p->segs[idx], offset);
	if (*ret && (expands || !((*ret)->head.attr & BATCH_COMPRESSED)))
		return 0;
	if (p->cache)
		p->cache->work += FIND_WORK;
	r = find(p, idx, &w, &f);
	if (r <= 0)
		return r ? r : -ENODATA;
	if (!expands && f.head.attr & BATCH_COMPRESSED)
		return segment_stored_batch(f.seg, &f.head, ret);
	return decode(&f, ret);
}

int plog_batch(struct plog *p, int64_t offset, const struct batch **ret)
{
	WORK_ON_LOG(p);
	return get_batch(p, offset, true, ret);
}

int plog_batch_stored(struct plog *p, int64_t offset, const struct batch **ret)
{
	return get_batch(p, offset, false, ret);
}

/* A guess from the index, which saves readers of plain batches a second search. */
static bool seems_compressed(const struct segment *seg, int64_t offset)
{
	uint32_t delta = (uint32_t)MIN(offset - seg->base_offset, (int64_t)UINT32_MAX);

	return seg->index.loaded && seg->index.cnt &&
	       segment_granule_is_compressed(seg, index_find_offset(&seg->index, delta));
}

/* Collects the headers of a run, from the batch that was found. Returns their number. The run ends
 * after CHUNK_LEN bytes, so that it is still in the CPU's cache when it is verified. */
static unsigned plan_run(struct found *f, struct stored_run *run, struct batch_head *heads)
{
	struct batch_head h = f->head;
	int64_t next = run->offset;
	unsigned cnt = 0;
	size_t len = 0;

	f->scan.strict = true;
	while (h.attr & BATCH_COMPRESSED && h.base_offset == next && next + h.cnt <= run->end &&
	       h.leader_epoch == f->head.leader_epoch && h.data_pos == f->head.data_pos + len) {
		len += h.data_len;
		next += h.cnt;
		run->is_full = len > run->max_len;
		if (run->is_full)
			break;
		heads[cnt++] = h;
		if (cnt == RUN_CNT_MAX || len >= CHUNK_LEN || meta_scan_next(&f->scan, &h) <= 0)
			break;
	}
	if (cnt) {
		f->scan.pos = heads[cnt - 1].meta_pos + heads[cnt - 1].total_len;
		meta_scan_found(&f->scan, &heads[cnt - 1]);
	}
	return cnt;
}

/* Appends the batches up to the first unreadable one. Returns whether it has appended all. */
static bool copy_run(struct segment *seg, const struct batch_head *heads, unsigned cnt,
		     struct buf *out)
{
	size_t len = heads[cnt - 1].data_pos + heads[cnt - 1].data_len - heads->data_pos;

	if (segment_fd(seg, SEGMENT_DATA) < 0 || buf_reserve(out, len) ||
	    segment_read_full(seg, out->data + out->len, len, heads->data_pos))
		return false;
	seg->plog->cache->work += FIND_WORK + len / 64;
	for (const struct batch_head *h = heads; h < heads + cnt; h++) {
		const uint8_t *bytes = out->data + out->len;

		if (hash_xxh3(bytes, h->data_len) != h->values_hash ||
		    wire_batch_len(bytes, h->data_len) != h->data_len || wire_cnt(bytes) != h->cnt)
			return false;
		out->len += h->data_len;
	}
	return true;
}

void plog_read_run(struct plog *p, struct stored_run *run, struct buf *out)
{
	const struct want w = { .kind = WANT_OFFSET, .offset = run->offset, .takes_skip = true };
	struct batch_head heads[RUN_CNT_MAX];
	struct found f;
	uint32_t idx;
	unsigned cnt;

	if (begin(p, run->offset))
		return;
	idx = plog_seg_of_offset(p, run->offset);
	if (!seems_compressed(p->segs[idx], run->offset) || find(p, idx, &w, &f) <= 0)
		return;
	run->leader_epoch = f.head.leader_epoch;
	run->is_bare = format_is_bare(&f.head);
	cnt = plan_run(&f, run, heads);
	if (cnt && !copy_run(f.seg, heads, cnt, out))
		run->is_full = false;
}

/* Verifies a bare batch at its first read. The reader that copies it instead reports an error. */
static bool may_send(struct segment *seg, const struct batch_head *h)
{
	const struct batch *b;

	if (disk_is_spooled(seg->plog->disk, seg->data_fd, h->data_pos + h->data_len))
		return false;
	if (format_is_bare(h) && !segment_is_sendable(seg, h) && !segment_stored_batch(seg, h, &b))
		segment_set_sendable(seg, h, b->compressed);
	return segment_is_sendable(seg, h);
}

static void plan_range(struct found *f, struct stored_run *run, struct stored_range *ret)
{
	struct batch_head h = f->head, last = h;

	*ret = (struct stored_range){ .pos = h.data_pos, .next = run->offset };
	f->scan.strict = true;
	while (h.base_offset == ret->next && ret->next + h.cnt <= run->end &&
	       h.data_pos == ret->pos + ret->len && may_send(f->seg, &h)) {
		run->is_full = ret->len + h.data_len > run->max_len;
		if (run->is_full)
			break;
		ret->len += h.data_len;
		ret->next += h.cnt;
		last = h;
		if (ret->next == run->end || meta_scan_next(&f->scan, &h) <= 0)
			break;
	}
	run->leader_epoch = last.leader_epoch;
	f->scan.pos = last.meta_pos + last.total_len;
	if (ret->len)
		meta_scan_found(&f->scan, &last);
}

bool plog_find_range(struct plog *p, struct stored_run *run, struct stored_range *ret)
{
	const struct want w = { .kind = WANT_OFFSET, .offset = run->offset, .takes_skip = true };
	struct found f;
	uint32_t idx;

	if (begin(p, run->offset))
		return false;
	idx = plog_seg_of_offset(p, run->offset);
	if (!seems_compressed(p->segs[idx], run->offset) || find(p, idx, &w, &f) <= 0 ||
	    f.seg->is_packed || !format_is_bare(&f.head))
		return false;
	/* An earlier copy does not prove that the file is intact. */
	buf_reset(&p->cache->stored.bytes);
	segment_check_watch(f.seg);
	plan_range(&f, run, ret);
	if (!ret->len || segment_fd(f.seg, SEGMENT_DATA) < 0)
		return false;
	/* The bytes will come from the disk again. */
	if (!disk_is_warm(p->disk, f.seg->data_fd, ret->pos, ret->len)) {
		buf_fini(&f.seg->sendable);
		return false;
	}
	p->sent_end = MAX(p->sent_end, ret->next);
	ret->fd = disk_os_fd(p->disk, f.seg->data_fd);
	return true;
}

int plog_pass_damage(struct plog *p, int64_t offset, int64_t *ret_from, int64_t *ret_next,
		     const struct batch **ret)
{
	struct want w = { .kind = WANT_OFFSET, .offset = offset };
	struct found f = { 0 };
	uint32_t idx;
	int r;

	PRE(offset >= p->start_offset && offset < p->next_offset);
	*ret = NULL;
	*ret_from = offset;
	if (!p->seg_cnt || offset < p->segs[0]->base_offset) {
		*ret_next = p->seg_cnt ? p->segs[0]->base_offset : p->next_offset;
		return 0;
	}
	if (!plog_cache(p))
		return -ENOMEM;
	idx = plog_seg_of_offset(p, offset);
	/* Of a segment that cleaning has left nothing behind the offset nothing is damaged. */
	while (!(r = find_in_segment(p, idx, &w, &f)) && idx + 1 < p->seg_cnt)
		w.offset = p->segs[++idx]->base_offset;
	if (r < 0 && r != -EIO)
		return r;
	*ret_from = w.offset;
	*ret_next = idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : p->next_offset;
	if (!f.has_head)
		return 0;
	if (f.head.base_offset > w.offset && r < 0) {
		*ret_next = f.head.base_offset;
		return 0;
	}
	*ret_from = MAX(w.offset, f.head.base_offset);
	*ret_next = f.head.base_offset + f.head.cnt;
	return segment_decode_keys(&f.scan, &f.head, ret);
}

int plog_offset_to_pos(struct plog *p, int64_t offset, uint64_t *ret_pos)
{
	struct want w = { .kind = WANT_OFFSET, .offset = offset, .takes_skip = true };
	const struct batch *b;
	struct found f;
	int r;

	if (offset == p->next_offset) {
		*ret_pos = p->end_pos;
		return 0;
	}
	r = begin(p, offset);
	if (r)
		return r;
	r = find(p, plog_seg_of_offset(p, offset), &w, &f);
	if (r < 0)
		return r;
	if (!r) {
		*ret_pos = p->end_pos;
		return 0;
	}
	if (offset <= f.head.base_offset || format_is_skip(&f.head)) {
		*ret_pos = f.head.plain_pos;
		return 0;
	}
	r = decode(&f, &b);
	if (!r)
		*ret_pos = b->head.plain_pos + b->value_pos[offset - b->head.base_offset];
	return r;
}

int plog_pos_to_offset(struct plog *p, uint64_t pos, int64_t *ret_offset)
{
	struct want w = { .kind = WANT_POS, .pos = pos };
	const struct batch *b;
	struct found f;
	uint32_t idx;
	int r;

	if (pos >= p->end_pos) {
		*ret_offset = p->next_offset;
		return pos > p->end_pos ? -ENODATA : 0;
	}
	if (pos < p->start_pos)
		return -ESTALE;
	r = plog_describe(p);
	if (!r)
		r = plog_seg_of_pos(p, pos, &idx);
	if (r)
		return r;
	r = find(p, idx, &w, &f);
	if (r < 0)
		return r;
	if (!r || pos <= f.head.plain_pos) {
		*ret_offset = r ? f.head.base_offset : p->next_offset;
		return 0;
	}
	r = decode(&f, &b);
	if (!r)
		*ret_offset = b->head.base_offset + batch_record_at(b, pos);
	return r;
}

/* The begin of a granule in (from, to], where one is near to `to`: most answers need no more. */
static bool cut_by_index(const struct segment *seg, uint64_t from, uint64_t to,
			 struct batch_cut *ret)
{
	const struct index_entry *e;
	uint64_t pos;

	if (!seg->index.cnt || to <= seg->base_pos)
		return false;
	e = &seg->index.entries[index_find_pos(&seg->index, to - seg->base_pos)];
	pos = seg->base_pos + e->plain_pos;
	if (pos > to || pos <= from || to - pos > (to - from) / 4)
		return false;
	*ret = (struct batch_cut){ .pos = pos, .off = seg->base_offset + e->offset };
	return true;
}

/* Within the batch that holds `to`. */
static int cut_in_batch(struct found *f, uint64_t from, int64_t from_off, uint64_t to,
			struct batch_cut *ret)
{
	const struct batch_head *h = &f->head;
	const struct batch *b;
	uint32_t i;
	int r;

	/* from_off may be in a skip or a gap before the batch. */
	*ret = (struct batch_cut){ .pos = MAX(from, h->plain_pos),
				   .off = MAX(from_off, h->base_offset) };
	if (h->plain_pos > from && to - h->plain_pos <= (to - from) / 4)
		return 0;
	if (h->attr & BATCH_PLAIN) {
		ret->is_lines = true;
		return 0;
	}
	r = decode(f, &b);
	if (r)
		return r;
	i = batch_record_at(b, to);
	if (b->head.plain_pos + b->value_pos[i] > from) {
		ret->pos = b->head.plain_pos + b->value_pos[i];
		ret->off = b->head.base_offset + i;
	}
	return 0;
}

int plog_cut(struct plog *p, uint64_t from, int64_t from_off, uint64_t to, struct batch_cut *ret)
{
	struct want w = { .kind = WANT_POS, .pos = to };
	struct found f;
	uint32_t idx;
	int r;

	PRE(from >= p->start_pos && from < to && to <= p->end_pos);
	*ret = (struct batch_cut){ .pos = to, .off = p->next_offset };
	if (to == p->end_pos)
		return 0;
	r = plog_describe(p);
	if (!r)
		r = plog_seg_of_pos(p, to, &idx);
	if (!r)
		r = segment_index(p->segs[idx], p->segs[idx]->meta_len);
	if (r || cut_by_index(p->segs[idx], from, to, ret))
		return r;
	r = find(p, idx, &w, &f);
	if (r <= 0)
		return r;
	if (f.head.plain_pos < to)
		return cut_in_batch(&f, from, from_off, to, ret);
	ret->off = f.head.base_offset; /* or a gap begins there */
	return 0;
}

int plog_walk(struct plog *p, int64_t offset, plog_record_fn *fn, void *ctx, int64_t *ret_next)
{
	*ret_next = offset;
	while (*ret_next < p->next_offset) {
		const struct batch *b;
		int r = plog_batch(p, *ret_next, &b);

		/* Of what is left nothing stays. */
		if (r)
			return r == -ENODATA ? 0 : r;
		for (uint32_t i = 0; i < b->head.cnt; i++) {
			if (b->recs[i].offset < *ret_next)
				continue;
			*ret_next = b->recs[i].offset + 1;
			r = fn(ctx, &b->head, &b->recs[i]);
			if (r)
				return r;
		}
	}
	return 0;
}

/* The last segment before which no record ever was as late. Where heads are damaged: the first. */
static int seg_of_time(struct plog *p, int64_t ts_ms, uint32_t *ret_idx)
{
	uint32_t lo = 0, hi = p->seg_cnt;

	while (hi - lo > 1) {
		uint32_t mid = lo + (hi - lo) / 2;
		int r = segment_load(p->segs[mid]);

		if (r)
			return r;
		if (p->segs[mid]->bad_head) {
			*ret_idx = 0;
			return 0;
		}
		if (p->segs[mid]->prev_max_ts_ms < ts_ms)
			lo = mid;
		else
			hi = mid;
	}
	*ret_idx = lo;
	return 0;
}

int plog_time_to_offset(struct plog *p, int64_t ts_ms, int64_t *ret_offset)
{
	struct want w = { .kind = WANT_TIME, .ts_ms = ts_ms, .offset = p->start_offset };
	struct found f;
	uint32_t idx;
	int r = plog_describe(p);

	if (!r && !p->seg_cnt)
		r = plog_check_not_lost(p, p->start_offset);
	if (!r && (!p->seg_cnt || ts_ms > p->max_ts_ms)) {
		*ret_offset = p->next_offset;
		return 0;
	}
	if (!r)
		r = plog_check_passed_start(p, p->start_offset, ts_ms);
	if (!r)
		r = seg_of_time(p, ts_ms, &idx);
	while (!r) {
		r = find(p, idx, &w, &f);
		if (r < 0)
			return r;
		*ret_offset = r ? w.offset : p->next_offset;
		r = r ? segment_match_time(&f.scan, &f.head, ts_ms, INT64_MAX, true, ret_offset)
		      : 1;
		if (r)
			return MIN(r, 0);
		w.offset = f.head.base_offset + f.head.cnt;
	}
	return r;
}

/* Whether the index certainly covers every batch that the segment had. */
static bool is_fully_indexed(const struct plog *p, uint32_t idx)
{
	const struct segment *seg = p->segs[idx];
	int64_t end = idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : p->next_offset;

	return !seg->is_suspect && !seg->damage && segment_is_described(seg) &&
	       (seg->generation || seg->base_offset + seg->index.next.offset == end);
}

/* Gets an upper bound for a corrupt segment's timestamps. It also covers the last append, from
 * which records without timestamps age. A rewritten header no longer has its creation time. */
static int find_ts_bound(struct plog *p, uint32_t idx, int64_t *ret)
{
	while (++idx < p->seg_cnt) {
		struct segment *seg = p->segs[idx];
		int r = segment_load(seg);

		if (r && r != -EIO)
			return r;
		if (!r && !seg->bad_head && !seg->generation) {
			*ret = MAX(seg->prev_max_ts_ms, seg->created_ms);
			return 0;
		}
	}
	*ret = MAX(p->max_ts_ms, p->mtime_ms);
	return 0;
}

int plog_seg_max_ts(struct plog *p, uint32_t idx, int64_t *ret)
{
	struct segment *seg = p->segs[idx];
	int r = plog_describe(p);

	if (!r)
		r = segment_load(seg);
	if (!r && idx + 1 < p->seg_cnt)
		r = segment_load(p->segs[idx + 1]);
	if (r)
		return r == -EIO ? find_ts_bound(p, idx, ret) : r;
	/* What raised the largest timestamp of all stands in this segment. */
	if (idx + 1 < p->seg_cnt && !p->segs[idx + 1]->bad_head && !seg->bad_head &&
	    p->segs[idx + 1]->prev_max_ts_ms > seg->prev_max_ts_ms) {
		*ret = p->segs[idx + 1]->prev_max_ts_ms;
		return 0;
	}
	r = segment_index(seg, seg->meta_len);
	if (r == -EIO || (!r && !is_fully_indexed(p, idx)))
		return find_ts_bound(p, idx, ret);
	if (!r)
		*ret = seg->index.next.max_ts_ms;
	return r;
}
