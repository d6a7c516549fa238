/*
 * Lookups in a partition's manifests and blocks; see reader.h.
 *
 * A lookup consists of *steps*. A step descends from the root to the first block that may have the
 * result. It either finds the result there, or reports where the next step continues. Each step has
 * a memo in the cache.
 *
 * Reads of records bypass the manifests through *streams*, which remember the blocks that were read
 * last. A stream that moves on to the following block starts read-ahead.
 */
#include "store/tier/reader_impl.h"

#include "lib/base/array.h"
#include "store/replica/copy.h"

#include <errno.h>
#include <stdlib.h>

/* The sequential readers of one partition that get read-ahead. */
#define STREAM_CNT 4U
enum query_kind {
	/* By offset. */
	QUERY_BATCH, /* a: the bytes that will be read */
	QUERY_RECORD,
	QUERY_EPOCHS,
	QUERY_POS_OF,
	QUERY_INSIDE,  /* a, b: the time span */
	QUERY_OUTSIDE, /* the same */
	QUERY_EPOCH,   /* a: the epoch */
	QUERY_BACK,    /* a: the number of records; stop: the log start */
	/* By position. */
	QUERY_BYTES, /* a: the same */
	QUERY_OFFSET_AT,
	QUERY_BOUNDARY,
};

/* The key of a memo, so it has no padding. */
struct query {
	int64_t kind, at, stop, a, b;
	uint64_t serial;
};

void tier_reader_init(struct tier_reader *r, struct tier_cache *c, const struct tier_owner *o)
{
	*r = (struct tier_reader){ .cache = c, .owner = *o, .serial = tier_cache_serial(c) };
}

/* Forgets all that was learned from earlier manifests. */
static void start_over(struct tier_reader *r)
{
	r->serial = tier_cache_serial(r->cache);
	free(r->streams);
	r->streams = NULL;
}

void tier_reader_fini(struct tier_reader *r)
{
	free(r->streams);
	free(r->fault);
}

void tier_reader_set(struct tier_reader *r, const struct tier_extent *e)
{
	if (tier_extent_may_replace(&r->extent, e))
		start_over(r);
	r->extent = *e;
}

static int report(struct tier_reader *r, int err)
{
	if (err != -ENOENT && err != -EIO && err != -EHOSTUNREACH)
		return err == -EBADMSG ? -EIO : err;
	free(r->fault);
	r->fault = strdup(tier_cache_fault(r->cache));
	tier_cache_report(r->cache, &r->owner);
	return err == -ENOENT ? -EIO : err;
}

/* ---- The descent ---- */

static bool is_by_pos(const struct query *q)
{
	return q->kind >= QUERY_BYTES;
}

static int64_t end_of(const struct query *q, const struct tier_span *s)
{
	return is_by_pos(q) ? (int64_t)s->end_pos : s->end;
}

static bool is_dense(const struct tier_span *s)
{
	return s->record_cnt == s->end - s->start;
}

static bool may_match(const struct query *q, int64_t min_ts_ms, int64_t max_ts_ms)
{
	return q->kind == QUERY_INSIDE ? max_ts_ms >= q->a && min_ts_ms < q->b
				       : min_ts_ms < q->a || max_ts_ms >= q->b;
}

/* Counts backwards through a span if that needs no look inside. Returns false if it does. */
static bool pass_back(const struct query *q, const struct tier_span *s, struct tier_memo *m)
{
	int64_t *at = &m->v[0], *left = &m->v[1], first = MAX(s->start, q->stop);

	if (first >= *at || !*left)
		return true;
	if (is_dense(s)) {
		first = MAX(first, *at - *left);
		*left -= *at - first;
	} else if (!s->record_cnt ||
		   (s->end <= *at && s->start == first && s->record_cnt < *left)) {
		*left -= s->record_cnt;
	} else {
		return false;
	}
	*at = first;
	return true;
}

/* Whether the step must look inside this span. */
static bool enters(const struct query *q, const struct tier_span *s, struct tier_memo *m)
{
	if (q->kind == QUERY_BACK)
		return !pass_back(q, s, m);
	/* Skips have epochs, too. */
	if ((!s->record_cnt && q->kind != QUERY_EPOCHS && q->kind != QUERY_EPOCH) ||
	    end_of(q, s) <= q->at)
		return false;
	if (q->kind == QUERY_INSIDE || q->kind == QUERY_OUTSIDE)
		return s->start < q->stop && may_match(q, s->min_ts_ms, s->max_ts_ms);
	return q->kind != QUERY_EPOCH || s->last_epoch > q->a;
}

static uint32_t nth(const struct query *q, uint32_t i, uint32_t cnt)
{
	return q->kind == QUERY_BACK ? cnt - 1 - i : i;
}

/* Moves the memo to the page or block of the manifest that comes next. False: there is none. */
static bool choose(const struct query *q, const struct tier_manifest *manifest, struct tier_memo *m)
{
	for (uint32_t i = 0; i < manifest->cnt; i++) {
		uint32_t idx = nth(q, i, manifest->cnt);
		const struct tier_entry *e = &manifest->v[idx];
		int32_t before = idx ? e[-1].span.last_epoch : m->place.epoch_before;

		if (!enters(q, &e->span, m))
			continue;
		if (e->level) {
			m->place = (struct tier_place){
				e->ref, { .span = e->span }, e->level, before
			};
			return true;
		}
		for (uint32_t k = 0; k < e->block_cnt; k++) {
			const struct tier_block *b = &e->blocks[nth(q, k, e->block_cnt)];

			if (!enters(q, &b->span, m))
				continue;
			before = b > e->blocks ? b[-1].span.last_epoch : before;
			m->place = (struct tier_place){ e->ref, *b, 0, before };
			return true;
		}
	}
	return false;
}

/* Ends a step without a result. The next one starts after the memo's place. */
static void pass(const struct query *q, struct tier_memo *m)
{
	m->is_done = true;
	if (q->kind != QUERY_BACK)
		m->v[0] = end_of(q, &m->place.block.span);
}

/* On success the memo is at a block, or it is done. */
static int descend(struct tier_reader *r, const struct query *q, enum tier_need need,
		   struct tier_memo *m)
{
	if (m->place.ref.name.kind == TIER_NONE)
		*m = (struct tier_memo){ .place = root_of(r),
					 .root_hash = r->extent.manifest.hash,
					 .v = { q->at, q->a } };
	while (!m->is_done && m->place.ref.name.kind != TIER_RANGE) {
		const struct tier_manifest *manifest;
		int err = tier_cache_manifest(r->cache, &r->owner, &m->place, need, &manifest);

		if (err)
			return err;
		if (!choose(q, manifest, m))
			pass(q, m);
	}
	return 0;
}

/* If an object of an earlier manifest is unusable, the step must start again at the current one. */
static bool restarts(const struct tier_reader *r, int err, struct tier_memo *m)
{
	if ((err != -ENOENT && err != -EIO) || m->root_hash == r->extent.manifest.hash)
		return false;
	*m = (struct tier_memo){ 0 };
	return true;
}

/* ---- Steps inside a block ---- */

static void found(struct tier_memo *m, int64_t v0, int64_t v1, int64_t v2, int64_t v3)
{
	m->is_done = m->is_found = true;
	memcpy(m->v, (int64_t[]){ v0, v1, v2, v3 }, sizeof(m->v));
}

static struct batch_head head_of(const struct tier_decoded *d, uint32_t idx)
{
	struct batch_head h = { 0 };
	int r = format_get_batch(d->export.data + d->batches[idx].metadata_at, FORMAT_BATCH_LEN, 0,
				 &h);

	ASSERT(!r);
	return h;
}

static int find_time(struct tier_reader *r, const struct query *q, const struct tier_decoded *d,
		     uint32_t idx, struct tier_memo *m)
{
	for (; idx < d->batch_cnt; idx++) {
		const struct batch_head h = head_of(d, idx);
		const struct batch *b;
		int err;

		if (format_is_skip(&h) || !may_match(q, h.base_ts_ms, h.max_ts_ms))
			continue;
		err = tier_cache_batch(r->cache, d, idx, &b);
		if (err)
			return err;
		for (int64_t i = MAX(q->at - h.base_offset, 0); i < h.cnt; i++) {
			if (!may_match(q, b->recs[i].timestamp_ms, b->recs[i].timestamp_ms))
				continue;
			found(m, h.base_offset + i, 0, 0, 0);
			return 0;
		}
	}
	return 0;
}

static void find_epoch(const struct query *q, const struct tier_decoded *d, uint32_t idx,
		       struct tier_memo *m)
{
	for (; idx < d->batch_cnt && !m->is_found; idx++)
		if (head_of(d, idx).leader_epoch > q->a)
			found(m, MAX(d->batches[idx].start, q->at),
			      idx ? head_of(d, idx - 1).leader_epoch : m->place.epoch_before, 0, 0);
}

static void count_back(const struct query *q, const struct tier_decoded *d, struct tier_memo *m)
{
	for (uint32_t i = d->batch_cnt; i-- > 0 && m->v[1];) {
		int64_t end = MIN(m->v[0], d->batches[i].end);
		int64_t first = MAX(MAX(d->batches[i].start, q->stop), end - m->v[1]);

		if (first >= end || d->batches[i].is_skip)
			continue;
		m->v[0] = first;
		m->v[1] -= end - first;
	}
	if (m->v[1])
		m->v[0] = MAX(m->place.block.span.start, q->stop);
}

/* The index of the record that contains the position. */
static uint32_t record_at(const struct batch *b, uint64_t pos)
{
	return ARRAY_SEARCH(i, 1, b->head.cnt, b->head.plain_pos + b->value_pos[i] <= pos) - 1;
}

/* Moves *idx past skips. Returns false if d, which may be a part of a block, has no more records.
 */
static bool pass_skips(const struct tier_decoded *d, uint32_t *idx)
{
	while (*idx < d->batch_cnt && d->batches[*idx].is_skip)
		++*idx;
	return *idx < d->batch_cnt;
}

/* A result by position is the offset and position of a record, and whether it starts plain lines.
 */
static int find_record(struct tier_reader *r, const struct query *q, const struct tier_decoded *d,
		       uint32_t idx, struct tier_memo *m)
{
	struct batch_head h;
	const struct batch *b;
	int64_t i;
	int err;

	if (q->kind == QUERY_RECORD && !pass_skips(d, &idx)) {
		m->is_done = true;
		m->v[0] = d->batches[idx - 1].end;
		return 0;
	}
	h = head_of(d, idx);
	if (q->kind == QUERY_EPOCHS) {
		found(m, h.base_offset, format_source_epoch(&h), h.base_offset + h.cnt,
		      h.leader_epoch);
		return 0;
	}
	if (format_is_skip(&h)) {
		found(m, h.base_offset, (int64_t)h.plain_pos, false, 0);
		return 0;
	}
	if (q->kind == QUERY_BOUNDARY && h.attr & BATCH_PLAIN) {
		found(m, h.base_offset, (int64_t)h.plain_pos, true, 0);
		return 0;
	}
	err = tier_cache_batch(r->cache, d, idx, &b);
	if (err)
		return err;
	i = is_by_pos(q) ? record_at(b, (uint64_t)q->at) : MAX(q->at - h.base_offset, 0);
	if (q->kind == QUERY_RECORD)
		found(m, h.base_offset + i, b->recs[i].timestamp_ms, 0, h.leader_epoch);
	else
		found(m, h.base_offset + i, (int64_t)(h.plain_pos + b->value_pos[i]), false, 0);
	return 0;
}

static struct tier_point point_of(const struct query *q)
{
	return (struct tier_point){ is_by_pos(q)	      ? TIER_POS
				    : q->kind <= QUERY_POS_OF ? TIER_OFFSET
							      : TIER_WHOLE,
				    q->at,
				    q->kind == QUERY_BATCH || q->kind == QUERY_BYTES ? (size_t)q->a
										     : 0 };
}

static int search_block(struct tier_reader *r, const struct query *q, struct tier_memo *m)
{
	const struct tier_span *s = &m->place.block.span;
	const struct tier_decoded *d;
	uint32_t idx;
	int err;

	/* The manifest has the start of each block. */
	if (is_dense(s) && ((q->kind == QUERY_POS_OF && q->at <= s->start) ||
			    (q->kind == QUERY_BOUNDARY && q->at <= (int64_t)s->start_pos))) {
		found(m, s->start, (int64_t)s->start_pos, false, 0);
		return 0;
	}
	err = tier_cache_block(r->cache, &r->owner, &m->place, TIER_NOW, point_of(q), &d, &idx);
	if (err)
		return err;
	if (q->kind == QUERY_INSIDE || q->kind == QUERY_OUTSIDE)
		err = find_time(r, q, d, idx, m);
	else if (q->kind == QUERY_EPOCH)
		find_epoch(q, d, idx, m);
	else if (q->kind == QUERY_BACK)
		count_back(q, d, m);
	else if (idx < d->batch_cnt)
		err = find_record(r, q, d, idx, m);
	if (!err && !m->is_done)
		pass(q, m);
	return err;
}

/* On success *ret is done. On -EIO it is at the object that has failed. */
static int step(struct tier_reader *r, struct query *q, struct tier_memo **ret)
{
	struct tier_memo *m;
	int err;

	r->step_cnt++;
	q->serial = r->serial;
	m = *ret = tier_cache_memo(r->cache, q, sizeof(*q));
	if (!m)
		return -ENOMEM;
	do {
		err = descend(r, q, TIER_NOW, m);
		if (!err && !m->is_done)
			err = search_block(r, q, m);
	} while (restarts(r, err, m));
	return report(r, err);
}

static int check_bounds(const struct tier_reader *r, const struct query *q)
{
	const struct tier_extent *e = &r->extent;

	if (q->at < (is_by_pos(q) ? (int64_t)e->start_pos : e->start))
		return -ESTALE;
	return q->at >= (is_by_pos(q) ? (int64_t)e->end_pos : e->end) || q->at >= q->stop ||
			       !tier_extent_has_manifest(e)
		       ? -ENODATA
		       : 0;
}

/* Takes steps until one has a result. q->at shows the progress. */
static int search(struct tier_reader *r, struct query *q, int64_t ret[4])
{
	for (;;) {
		struct tier_memo *m;
		int err = check_bounds(r, q);

		if (!err)
			err = step(r, q, &m);
		if (err)
			return err;
		if (m->is_found) {
			memcpy(ret, m->v, sizeof(m->v));
			return 0;
		}
		ASSERT(m->v[0] > q->at);
		q->at = m->v[0];
	}
}

static struct query query_at(enum query_kind kind, int64_t at)
{
	return (struct query){ .kind = kind, .at = at, .stop = INT64_MAX };
}

int tier_read_record(struct tier_reader *r, int64_t offset, struct tier_record *ret)
{
	struct query q = query_at(QUERY_RECORD, offset);
	int64_t v[4];
	int err = search(r, &q, v);

	if (!err)
		*ret = (struct tier_record){ v[0], v[1], (int32_t)v[3] };
	return err;
}

int tier_read_epochs(struct tier_reader *r, int64_t offset, struct batch_epochs *ret)
{
	struct query q = query_at(QUERY_EPOCHS, offset);
	int64_t v[4];
	int err = search(r, &q, v);

	if (!err)
		*ret = (struct batch_epochs){ v[0], v[2], (int32_t)v[3], (int32_t)v[1] };
	return err;
}

int tier_read_pos_of(struct tier_reader *r, int64_t offset, uint64_t *ret_pos)
{
	struct query q = query_at(QUERY_POS_OF, offset);
	int64_t v[4];
	int err = search(r, &q, v);

	if (!err)
		*ret_pos = (uint64_t)v[1];
	return err;
}

int tier_read_offset_at(struct tier_reader *r, uint64_t pos, int64_t *ret_offset)
{
	struct query q = query_at(QUERY_OFFSET_AT, (int64_t)pos);
	int64_t v[4];
	int err = search(r, &q, v);

	if (!err)
		*ret_offset = v[0];
	return err;
}

int tier_read_seek_data(struct tier_reader *r, uint64_t pos, uint64_t *ret_pos)
{
	struct query q = query_at(QUERY_BOUNDARY, (int64_t)pos);
	int64_t v[4];
	int err = search(r, &q, v);

	if (!err)
		*ret_pos = MAX(pos, (uint64_t)v[1]);
	return err;
}

int tier_read_cut(struct tier_reader *r, uint64_t from, int64_t from_off, uint64_t to,
		  struct batch_cut *ret)
{
	struct query q = query_at(QUERY_BOUNDARY, (int64_t)to);
	int64_t v[4];
	int err = search(r, &q, v);

	if (err)
		return err;
	if ((uint64_t)v[1] >= to)
		*ret = (struct batch_cut){ to, v[0], false };
	else if ((uint64_t)v[1] > from)
		*ret = (struct batch_cut){ (uint64_t)v[1], v[0], v[2] };
	else
		*ret = (struct batch_cut){ from, MAX(from_off, v[0]), v[2] };
	return 0;
}

int tier_read_find_time(struct tier_reader *r, const struct time_span *t, bool inside, int64_t stop,
			int64_t *offset)
{
	/* A stop beyond the extent must not change the memo's key whenever the log grows. */
	struct query q = { inside ? QUERY_INSIDE : QUERY_OUTSIDE,
			   *offset,
			   stop < r->extent.end ? stop : INT64_MAX,
			   t->from_ms,
			   t->to_ms,
			   0 };
	int64_t v[4];
	int err = inside && t->from_ms > r->extent.max_ts_ms ? -ENODATA : search(r, &q, v);

	*offset = err ? q.at : v[0];
	return !err && v[0] >= stop ? -ENODATA : err;
}

int tier_read_back(struct tier_reader *r, int64_t *offset, int64_t *left)
{
	struct query q = { QUERY_BACK, MIN(*offset, r->extent.end), r->extent.start, *left, 0, 0 };
	int64_t v[4];
	int err;

	while (q.a > 0 && q.at > q.stop && tier_extent_has_manifest(&r->extent)) {
		struct tier_memo *m;

		err = step(r, &q, &m);
		if (err)
			return err;
		if (m->v[0] == q.at)
			break;
		q.at = m->v[0];
		q.a = m->v[1];
	}
	if (q.a == *left)
		return 0;
	if (q.a) {
		/* The count has ended at the log start, which may be in a gap. */
		struct query first = query_at(QUERY_RECORD, q.at);

		err = search(r, &first, v);
		if (err)
			return err;
		q.at = v[0];
	}
	*offset = q.at;
	*left = q.a;
	return 0;
}

int tier_read_epoch_end(struct tier_reader *r, int32_t epoch, int32_t *ret_epoch, int64_t *ret_end)
{
	struct query q = { QUERY_EPOCH, r->extent.start, INT64_MAX, epoch, 0, 0 };
	int64_t v[4];
	int err = r->extent.last_epoch <= epoch ? -ENODATA : search(r, &q, v);

	if (err)
		return err;
	*ret_end = v[0];
	*ret_epoch = v[0] > r->extent.start && v[1] <= epoch ? (int32_t)v[1] : -1;
	return 0;
}

int tier_read_pass_damage(struct tier_reader *r, int64_t offset, int64_t *ret_next)
{
	struct query q = query_at(QUERY_RECORD, offset);
	struct tier_memo *m = NULL;
	int err = check_bounds(r, &q);

	if (!err)
		err = step(r, &q, &m);
	if (err && (err != -EIO || !m))
		return err;
	/* If the object has become readable, nothing is skipped. */
	*ret_next = err ? m->place.block.span.end : m->is_found ? offset : m->v[0];
	return 0;
}

/* ---- Streams ---- */

static struct tier_stream *find_stream(const struct tier_reader *r, const struct query *q)
{
	for (unsigned i = 0; r->streams && i < STREAM_CNT; i++) {
		const struct tier_span *s = &r->streams[i].place.block.span;

		if (q->at < end_of(q, s) &&
		    q->at >= (is_by_pos(q) ? (int64_t)s->start_pos : s->start))
			return &r->streams[i];
	}
	return NULL;
}

/* A read has entered this block. The streams are ordered by when they last did so. */
static void enter_block(struct tier_reader *r, const struct tier_place *at)
{
	struct tier_stream s = { 0 }, *v = r->streams;
	unsigned idx = 0;

	if (!v)
		v = r->streams = calloc(STREAM_CNT, sizeof(*v));
	if (!v)
		return;
	while (idx < STREAM_CNT &&
	       (!v[idx].place.ref.name.kind || v[idx].place.block.span.end != at->block.span.start))
		idx++;
	if (idx < STREAM_CNT) {
		s = v[idx];
		s.run = MIN(s.run + 1, CHUNKS_AHEAD);
		tier_cache_pass(r->cache, &r->owner, &s.place, at);
	}
	s.place = *at;
	memmove(v + 1, v, MIN(idx, STREAM_CNT - 1) * sizeof(*v));
	v[0] = s;
	if (s.run)
		tier_read_ahead(r, v);
}

/* Like step(), but it ends at the block. *ret is NULL if the search must continue at q->at. */
static int step_to_block(struct tier_reader *r, struct query *q, enum tier_need need,
			 const struct tier_decoded **ret, uint32_t *ret_idx)
{
	struct tier_memo *m;
	int err;

	q->serial = r->serial;
	m = tier_cache_memo(r->cache, q, sizeof(*q));
	if (!m)
		return -ENOMEM;
	*ret = NULL;
	do {
		err = descend(r, q, need, m);
		if (!err && !m->is_done)
			err = tier_cache_block(r->cache, &r->owner, &m->place, need, point_of(q),
					       ret, ret_idx);
	} while (restarts(r, err, m));
	if (err)
		return report(r, err);
	if (*ret && *ret_idx < (*ret)->batch_cnt) {
		enter_block(r, &m->place);
		return 0;
	}
	*ret = NULL;
	q->at = end_of(q, &m->place.block.span);
	return 0;
}

/* Finds the first batch that ends after the offset or position. len is a hint for the cache. */
static int find_batch(struct tier_reader *r, struct query q, size_t len, enum tier_need need,
		      const struct tier_decoded **ret, uint32_t *ret_idx)
{
	const struct tier_stream *s = find_stream(r, &q);
	int err = check_bounds(r, &q);

	q.a = (int64_t)MIN(len, TIER_BLOCK_BYTES);
	if (!err && s) {
		err = tier_cache_block(r->cache, &r->owner, &s->place, need, point_of(&q), ret,
				       ret_idx);
		if (!err && *ret_idx < (*ret)->batch_cnt)
			return 0;
		if (err && err != -ENOENT && err != -EIO)
			return report(r, err);
		err = 0;
	}
	while (!err) {
		err = step_to_block(r, &q, need, ret, ret_idx);
		if (err || *ret)
			break;
		err = check_bounds(r, &q);
	}
	return err;
}

int tier_read_bytes(struct tier_reader *r, uint64_t pos, size_t max_len, const uint8_t **ret,
		    size_t *ret_len, uint64_t *ret_next)
{
	const struct tier_batch *b, *last;
	const struct tier_decoded *d;
	uint32_t idx;
	/* A read of a stream that has its first bytes ends at a miss, and may be the last one. */
	int err = find_batch(r, query_at(QUERY_BYTES, (int64_t)pos), max_len, TIER_IF_WAITED, &d,
			     &idx);

	if (err)
		return err;
	b = last = &d->batches[idx];
	if (b->pos > pos) {
		*ret_next = b->pos;
		return -ENXIO;
	}
	while (last->pos + last->len - pos < max_len && last + 1 < d->batches + d->batch_cnt &&
	       last[1].pos == last->pos + last->len &&
	       last[1].values_at == last->values_at + last->len)
		last++;
	*ret = d->export.data + b->values_at + (pos - b->pos);
	*ret_len = (size_t)MIN(last->pos + last->len - pos, max_len);
	return 0;
}

int tier_read_batch(struct tier_reader *r, int64_t offset, const struct batch **ret)
{
	const struct tier_decoded *d;
	uint32_t idx;
	int err;

	while (!(err = find_batch(r, query_at(QUERY_BATCH, offset), 0, TIER_NOW, &d, &idx)) &&
	       !pass_skips(d, &idx))
		offset = d->batches[idx - 1].end;
	return err ? err : report(r, tier_cache_batch(r->cache, d, idx, ret));
}

int tier_read_export(struct tier_reader *r, int64_t offset, struct buf *out, int64_t *ret_next)
{
	const struct tier_batch *last;
	const struct tier_decoded *d;
	size_t at = out->len, metadata_len;
	uint32_t idx;
	int err =
		find_batch(r, query_at(QUERY_BATCH, offset), TIER_BLOCK_BYTES, TIER_NOW, &d, &idx);

	if (err)
		return err;
	last = &d->batches[d->batch_cnt - 1];
	buf_put_zero(out, COPY_HEAD_LEN);
	for (uint32_t i = idx; i < d->batch_cnt; i++)
		buf_put(out, d->export.data + d->batches[i].metadata_at, head_of(d, i).total_len);
	metadata_len = out->len - at - COPY_HEAD_LEN;
	for (uint32_t i = idx; i < d->batch_cnt; i++)
		buf_put(out, d->export.data + d->batches[i].values_at, d->batches[i].len);
	if (buf_err(out))
		return -ENOMEM;
	*ret_next = last->end;
	/* A compaction time says that there may be gaps. */
	tier_export_head(out->data + at, metadata_len,
			 &(struct tier_span){ .start = MIN(offset, d->batches[idx].start),
					      .end = last->end,
					      .end_pos = last->pos + last->len },
			 0);
	return 0;
}
