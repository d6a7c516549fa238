/* Finds the records of a key through the indexes of the segments; see plog_keys.h. */
#include "store/log/plog_keys.h"

#include "store/log/key_impl.h"

/* A lookup fails if a segment's index is corrupt this many times in a row. */
#define DISCARDS_MAX 3

struct lookup {
	struct record_key key;
	int64_t from, stop;
	bool is_backward;
	uint64_t work_max; /* for building */
};

/* A lookup in one segment, with relative offsets. */
struct probe {
	uint32_t hash, from, stop;
	bool is_backward;
};

static int find_in_table(const struct key_index *x, const struct probe *q, struct key_entry *ret)
{
	const struct key_entry *v = x->table.entries;
	uint32_t low = ARRAY_SEARCH(i, 0, x->table.cnt, v[i].off < q->from);
	uint32_t high = ARRAY_SEARCH(i, low, x->table.cnt, v[i].off < q->stop);
	const uint32_t cnt = high - low;

	while (q->is_backward && low < high && v[high - 1].hash != q->hash)
		high--;
	while (!q->is_backward && low < high && v[low].hash != q->hash)
		low++;
	x->seg->plog->cache->work += (cnt - (high - low)) / 64;
	if (low < high)
		*ret = v[q->is_backward ? high - 1 : low];
	return low < high;
}

static int find_in_run(struct key_index *x, uint32_t idx, const struct probe *q,
		       struct key_entry *ret)
{
	const struct key_run *run = &x->stored.runs[idx];
	const uint32_t from = MAX(q->from, idx ? run[-1].end_off : 0);
	const uint32_t stop = MIN(q->stop, run->end_off);
	int r;

	if (from >= stop)
		return 0;
	r = key_run_find(x, run, key_rank(q->hash, q->is_backward ? stop - 1 : from),
			 q->is_backward, ret);
	return r <= 0 ? r : ret->hash == q->hash && ret->off >= from && ret->off < stop;
}

/* The nearest entry with the hash. Returns 1 or 0. */
static int find_entry(struct key_index *x, const struct probe *q, struct key_entry *ret)
{
	const uint32_t cnt = x->stored.run_cnt;
	int r = 0;

	for (uint32_t i = 0; !r && i <= cnt; i++) {
		uint32_t idx = q->is_backward ? cnt - i : i;

		r = idx == cnt ? find_in_table(x, q, ret) : find_in_run(x, idx, q, ret);
	}
	return r;
}

static int find_record(struct key_index *x, const struct lookup *l, const struct batch **ret)
{
	const int64_t base = x->seg->base_offset, end = x->covered.end_off;
	struct probe q = { .hash = key_hash(x->seg, l->key.data, l->key.len),
			   .from = (uint32_t)MIN(l->from - base, end),
			   .stop = (uint32_t)MIN(l->stop - base, end),
			   .is_backward = l->is_backward };
	struct key_entry e = { 0 };
	int r;

	x->seg->plog->cache->work += 4;
	while ((r = find_entry(x, &q, &e)) > 0) {
		r = key_record_read(x, &e, ret);
		if (r || record_has_key((*ret)->recs, l->key))
			return r;
		if (q.is_backward)
			q.stop = e.off;
		else
			q.from = e.off + 1;
	}
	return r ?: -ENODATA;
}

/* Fails unless the keys of all the segment's records in [from, stop) are known. */
static int check_known(struct key_index *x, int64_t from, int64_t stop)
{
	const struct key_coverage *c = &x->covered;
	struct segment *seg = x->seg;

	from -= seg->base_offset;
	stop -= seg->base_offset;
	/* If the batch has been repaired, the index is outdated. */
	if (MAX(from, (int64_t)c->bad_off) < MIN(stop, (int64_t)c->bad_end))
		return key_index_recheck(x) ?: -EBADMSG;
	if (MAX(from, (int64_t)c->end_off) < stop &&
	    (!seg->generation || c->data_end < seg->data_len))
		return plog_set_fault(seg->plog, seg, SEGMENT_META, c->meta_end,
				      "no valid batch metadata after this position");
	return 0;
}

static int try_segment(struct plog *p, uint32_t idx, struct lookup l, const struct batch **ret)
{
	struct segment *seg = p->segs[idx];
	int r = key_index_complete(p, idx, l.work_max);

	if (r)
		return r == -EBUSY && seg->key_err ? seg->key_err : r;
	l.from = MAX(l.from, seg->base_offset);
	l.stop = MIN(l.stop, key_segment_end(p, idx));
	r = find_record(seg->keys, &l, ret);
	if (r && r != -ENODATA)
		return r;
	if (!r && l.is_backward)
		l.from = (*ret)->head.base_offset + 1;
	else if (!r)
		l.stop = (*ret)->head.base_offset;
	return check_known(seg->keys, l.from, l.stop) ?: r;
}

static int search_segment(struct plog *p, uint32_t idx, const struct lookup *l,
			  const struct batch **ret)
{
	struct segment *seg = p->segs[idx];
	int r;

	while ((r = try_segment(p, idx, *l, ret)) == -EBADMSG) {
		key_index_discard(seg);
		if (++seg->key_discard_cnt == DISCARDS_MAX) {
			p->fault = "the key index is unreadable even after a rebuild";
			r = -EIO;
			break;
		}
	}
	if (r != -EBUSY && r != -EAGAIN)
		seg->key_discard_cnt = 0;
	if (r == -ENODATA)
		key_segment_release(p, idx);
	return r;
}

static int report_lost_start(struct plog *p)
{
	const struct segment first = { .plog = p, .base_offset = p->start_offset };

	return plog_set_fault(p, &first, SEGMENT_META, 0, "segments are missing here");
}

static int search_log(struct plog *p, const struct lookup *l, const struct batch **ret)
{
	const int64_t base = p->seg_cnt ? p->segs[0]->base_offset : p->next_offset;
	uint32_t first, last;
	int r = -ENODATA;

	if (l->stop <= base || (l->from < base && !l->is_backward))
		return report_lost_start(p);
	first = plog_seg_of_offset(p, l->from);
	last = plog_seg_of_offset(p, l->stop - 1);
	for (uint32_t i = 0; r == -ENODATA && i <= last - first; i++)
		r = search_segment(p, l->is_backward ? last - i : first + i, l, ret);
	return r == -ENODATA && l->from < base ? report_lost_start(p) : r;
}

// NOLINTBEGIN(clang-analyzer-core.StackAddressEscape): work_end() resets it.
static int look_up(struct plog *p, struct lookup l, const struct batch **ret)
{
	WORK_ON_LOG(p);
	struct key_pool *pool = p->keys.pool;
	uint64_t before;
	int r;

	if (!pool || !p->config.key_index)
		return -EOPNOTSUPP;
	if (!plog_cache(p))
		return -ENOMEM;
	l.from = MAX(l.from, p->start_offset);
	/* Lines with pending metadata have no keys. */
	l.stop = MIN(l.stop, p->next_offset - (int64_t)p->debt.cnt);
	if (l.from >= l.stop)
		return -ENODATA;
	/* While lookups are waiting, further ones leave the building to the background. */
	before = pool->work;
	l.work_max = before + (p->keys.is_awaited ? 0 : pool->slice_work);
	r = search_log(p, &l, ret);
	p->cache->work += pool->work - before;
	if (r == -EBUSY && !p->keys.is_awaited) {
		p->keys.is_awaited = true;
		list_remove(&p->keys.link);
		list_put(pool->queue.next, &p->keys.link);
	}
	return r;
}
// NOLINTEND(clang-analyzer-core.StackAddressEscape)

int plog_key_next(struct plog *p, struct record_key key, int64_t from, int64_t stop,
		  const struct batch **ret)
{
	return look_up(p, (struct lookup){ .key = key, .from = from, .stop = stop }, ret);
}

int plog_key_last(struct plog *p, struct record_key key, int64_t start, int64_t before,
		  const struct batch **ret)
{
	const struct lookup l = { .key = key, .from = start, .stop = before, .is_backward = true };

	return look_up(p, l, ret);
}
