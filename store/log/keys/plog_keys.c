/*
 * Finds and lists keys through the index; see plog_keys.h.
 *
 * The *sources* of a log are its runs and then its tail, in offset order. A lookup searches them
 * from one end until it has a record. A listing takes the lowest next name of all sources, and
 * looks that name up.
 */
#include "store/log/keys/plog_keys.h"

#include "store/log/keys/key_impl.h"

/* A lookup fails if it finds the index wrong this many times in a row. */
#define DISCARDS_MAX 3U
/* A lookup passes this many entries of removed records, and then waits for the new run. */
#define REMOVED_MAX 64U
/* A listing passes this many keys without a value in one call. */
#define SKIPS_MAX 256U

struct lookup {
	struct record_key name;
	int64_t from, stop;
	bool is_backward, wants_record;
	const struct key_listing *listing; /* NULL for a single key */
	struct key_item *ret;
};

/* A source, and the part of a lookup's range that it covers. */
struct source {
	struct key_index *index;
	struct key_run *run; /* NULL: the tail */
	int64_t from, stop;
};

static struct source source_at(struct key_index *x, uint32_t idx, int64_t from, int64_t stop)
{
	struct key_run *run = idx < x->run_cnt ? x->runs[idx] : NULL;

	return (struct source){ x, run, MAX(from, run ? run->from : x->tail.start),
				MIN(stop, run ? run->id.end : INT64_MAX) };
}

/* Makes the lookup wait until the source has been built again. */
static int rebuild(const struct source *s, bool is_corrupt)
{
	struct key_index *x = s->index;

	if (!s->run)
		key_table_drop(&x->tail);
	else if (is_corrupt)
		key_run_discard(s->run);
	else
		key_run_set_stale(s->run);
	if (s->stop <= x->discarded_from || s->from >= x->discarded_stop)
		x->discard_cnt = 0;
	x->discarded_from = s->from;
	x->discarded_stop = s->stop;
	if (++x->discard_cnt < DISCARDS_MAX)
		return -EBUSY;
	plog_keys_wake(x->plog);
	x->plog->fault = "the key index is unreadable even after a rebuild";
	return -EIO;
}

static int find_entry(const struct source *s, struct record_key name, int64_t offset,
		      bool is_backward, struct key_entry *ret)
{
	const int r = s->run ? key_run_find(s->run, name, offset, is_backward, ret)
			     : key_table_find(&s->index->tail, name, offset, is_backward, ret);

	s->index->plog->cache->work++;
	return r == -EBADMSG ? rebuild(s, true) : r;
}

/* Fails unless the source has the keys of all records in [from, stop). */
static int check_known(const struct source *s, int64_t from, int64_t stop)
{
	const struct key_table *tail = &s->index->tail;
	const struct key_coverage *c = s->run ? &s->run->head.covered : &tail->covered;
	const struct batch *b;
	int r;

	if (!s->run && MAX(from, tail->end) < stop)
		return -EBUSY;
	if (!key_is_unknown(c, from, stop))
		return 0;
	if (s->run && s->run->is_stale)
		return -EBUSY;
	/* An ordinary read reports the corruption, unless it has been repaired or deleted. */
	r = plog_batch(s->index->plog, MAX(c->unknown_start, s->index->plog->start_offset), &b);
	return r && r != -ENODATA ? r : rebuild(s, false);
}

static bool has_name(const struct record *rec, struct record_key name)
{
	uint8_t room[KEY_NAME_MAX];

	return rec->key_len != RECORD_NULL &&
	       !key_name_compare(key_name_of((struct record_key){ rec->key, rec->key_len }, room),
				 name);
}

static int read_span(const struct source *s, uint32_t number, uint8_t ret[KEY_SPAN_LEN])
{
	const struct key_head *h;

	if (!s->run) {
		memcpy(ret, s->index->tail.spans.data + (size_t)number * KEY_SPAN_LEN,
		       KEY_SPAN_LEN);
		return 0;
	}
	h = &s->run->head;
	number -= h->span_first;
	return number < h->span_cnt
		       ? key_run_read(s->run, ret, KEY_SPAN_LEN,
				      key_spans_pos(h) + (uint64_t)number * KEY_SPAN_LEN)
		       : -EBADMSG;
}

/* Fails with -ENOENT if compaction has removed the record. */
static int read_record(const struct source *s, struct record_key name, const struct key_entry *e,
		       const struct batch **ret)
{
	struct plog *p = s->index->plog;
	uint8_t span[KEY_SPAN_LEN];
	bool is_span_valid = true;
	int r = 0;

	*ret = key_record_cached(p, e->offset);
	if (!*ret)
		r = read_span(s, e->ref, span)
			    ?: key_record_read(p, e->offset, span, &is_span_valid, ret);
	if (!r && !has_name((*ret)->recs, name))
		r = -ENOENT;
	if (r != -EBADMSG && s->run && s->run->is_stale)
		return r;
	return r == -EBADMSG || r == -ENOENT || (!r && !is_span_valid) ? rebuild(s, true) : r;
}

static int search_source(struct source s, const struct lookup *l)
{
	const bool is_stale = s.run && s.run->is_stale;
	const int64_t from = s.from, stop = s.stop;
	struct key_entry e = {};

	for (unsigned i = 0; i < REMOVED_MAX; i++) {
		const struct batch *b = NULL;
		int r = find_entry(&s, l->name, l->is_backward ? s.stop : s.from, l->is_backward,
				   &e);

		if (r < 0)
			return r;
		if (!r || e.offset < s.from || e.offset >= s.stop ||
		    key_name_compare(e.name, l->name))
			return check_known(&s, from, stop) ?: -ENODATA;
		r = l->is_backward ? check_known(&s, e.offset + 1, stop)
				   : check_known(&s, from, e.offset);
		if (!r && (is_stale || (l->wants_record && !(l->listing && e.is_tombstone))))
			r = read_record(&s, l->name, &e, &b);
		if (!r)
			*l->ret = (struct key_item){ l->name,
						     b ? b->recs->value_len != RECORD_NULL
						       : !e.is_tombstone,
						     e.offset, l->wants_record ? b : NULL };
		if (r != -ENOENT)
			return r;
		if (l->is_backward)
			s.stop = e.offset;
		else
			s.from = e.offset + 1;
	}
	return -EBUSY;
}

static int search(struct key_index *x, const struct lookup *l)
{
	const uint32_t first = key_index_find(x, l->from), last = key_index_find(x, l->stop - 1);
	int r = -ENODATA;

	for (uint32_t i = 0; r == -ENODATA && i <= last - first; i++)
		r = search_source(
			source_at(x, l->is_backward ? last - i : first + i, l->from, l->stop), l);
	return r;
}

/* Advances l->name, which is in the scratch memory, to the next name of any source. It also lowers
 * l->stop to the end of the newest source that has this name. */
static int next_name(struct key_index *x, struct lookup *l, bool is_inclusive)
{
	const uint32_t first = key_index_find(x, l->from), last = key_index_find(x, l->stop - 1);
	const int64_t stop = l->stop;
	uint8_t bytes[KEY_NAME_MAX];
	struct record_key lowest = {};

	for (uint32_t i = first; i <= last; i++) {
		const struct source s = source_at(x, i, l->from, stop);
		struct key_entry e = {};
		const int r =
			check_known(&s, s.from, s.stop)
				?: find_entry(&s, l->name, is_inclusive ? 0 : INT64_MAX, false, &e);
		int order;

		if (r < 0)
			return r;
		order = !r ? 1 : lowest.data ? key_name_compare(e.name, lowest) : -1;
		if (order <= 0)
			l->stop = s.stop;
		if (order < 0)
			// NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): a name has data.
			lowest = (struct record_key){ memcpy(bytes, e.name.data, e.name.len),
						      e.name.len };
	}
	if (!lowest.data || !record_key_has_prefix(lowest, l->listing->prefix))
		return -ENODATA;
	l->name.data = memcpy(key_pool_of(x)->scratch->name, bytes, lowest.len);
	l->name.len = lowest.len;
	return 0;
}

/* Looks up a name that next_name() has found. */
static int resolve(struct key_index *x, struct lookup l)
{
	const int64_t end = l.listing->end, stop = l.stop;
	int r = -ENODATA;

	l.stop = MIN(stop, end);
	if (l.from < l.stop)
		r = search(x, &l);
	if (r != -ENODATA || stop <= end)
		return r;
	l.from = MAX(l.from, end);
	l.stop = stop;
	l.is_backward = false;
	return search(x, &l);
}

static int list(struct key_index *x, struct lookup l)
{
	const struct key_listing *at = l.listing;
	const int64_t stop = l.stop;
	bool is_inclusive = !at->has_after || key_name_compare(at->after, at->prefix) < 0;
	const uint64_t work_max = x->plog->cache->work + key_pool_of(x)->slice_work;

	l.name = is_inclusive ? at->prefix : at->after;
	for (unsigned i = 0; i < SKIPS_MAX && x->plog->cache->work < work_max; i++) {
		int r;

		l.stop = stop;
		r = next_name(x, &l, is_inclusive);
		if (r)
			return r;
		r = resolve(x, l);
		if (r ? r != -ENODATA : l.ret->has_value)
			return r;
		is_inclusive = false;
	}
	*l.ret = (struct key_item){ .name = l.name };
	return 0;
}

static int attempt(struct key_index *x, const struct lookup *l)
{
	if (!x->is_loaded)
		return -EBUSY;
	return key_index_align(x) ?: l->listing ? list(x, *l) : search(x, l);
}

/* Does a slice of the background work, which is often all that the lookup needs. */
static int build(struct key_index *x)
{
	struct key_pool *pool = key_pool_of(x);
	struct disk *d = x->plog->disk;
	const uint64_t before = pool->work;
	const bool nowait = d->nowait;
	int r;

	d->nowait = true;
	r = key_index_complete(x, before + pool->slice_work);
	d->nowait = nowait;
	x->plog->cache->work += pool->work - before;
	if (!r)
		x->err = 0;
	return r == -EBUSY || r == -EAGAIN ? x->err : r;
}

// NOLINTBEGIN(clang-analyzer-core.StackAddressEscape): work_end() resets it.
static int look_up(struct plog *p, struct lookup l)
{
	WORK_ON_LOG(p);
	struct plog_keys *k = &p->keys;
	int r, err;

	if (!k->pool || !p->config.key_index)
		return -EOPNOTSUPP;
	l.from = MAX(l.from, p->start_offset);
	l.stop = MIN(l.stop, key_log_end(p));
	if (l.from >= l.stop)
		return -ENODATA;
	r = plog_cache(p) ? key_index_open(p) : -ENOMEM;
	if (r)
		return r;
	r = attempt(k->index, &l);
	/* While lookups are waiting, further ones leave the building to the background. */
	err = r != -EBUSY ? 0 : k->is_awaited ? k->index->err : build(k->index);
	if (r == -EBUSY && !k->is_awaited)
		r = attempt(k->index, &l);
	if (r != -EBUSY && r != -EAGAIN)
		k->index->discard_cnt = 0;
	if (r == -EBUSY && !err && !k->is_awaited) {
		k->is_awaited = true;
		list_remove(&k->link);
		list_put(k->pool->queue.next, &k->link);
	}
	return r == -EBUSY && err ? err : r;
}
// NOLINTEND(clang-analyzer-core.StackAddressEscape)

static int look_up_key(struct plog *p, struct record_key key, struct lookup l,
		       const struct batch **ret)
{
	uint8_t room[KEY_NAME_MAX];
	struct key_item item = {};
	int r;

	l.name = key_name_of(key, room);
	l.wants_record = true;
	l.ret = &item;
	r = look_up(p, l);
	*ret = item.batch;
	return r;
}

int plog_key_next(struct plog *p, struct record_key key, int64_t from, int64_t stop,
		  const struct batch **ret)
{
	return look_up_key(p, key, (struct lookup){ .from = from, .stop = stop }, ret);
}

int plog_key_last(struct plog *p, struct record_key key, int64_t start, int64_t before,
		  const struct batch **ret)
{
	return look_up_key(
		p, key, (struct lookup){ .from = start, .stop = before, .is_backward = true }, ret);
}

int plog_key_list(struct plog *p, const struct key_listing *listing, int64_t start, int64_t stop,
		  struct key_item *ret)
{
	struct key_listing at = *listing;
	uint8_t after[KEY_NAME_MAX];
	/* Compaction replaces a record only with one in a closed segment. */
	const int64_t closed_end =
		p->config.compact && p->seg_cnt ? plog_active(p)->base_offset : 0;

	/* It may be the last item's name, which the search overwrites. */
	at.after =
		(struct record_key){ after, at.has_after ? MIN(at.after.len, sizeof(after)) : 0 };
	if (at.after.len)
		memcpy(after, listing->after.data, at.after.len);
	return look_up(p, (struct lookup){ .from = start,
					   .stop = MIN(stop, MAX(at.end, closed_end)),
					   .is_backward = true,
					   .wants_record = at.wants_records,
					   .listing = &at,
					   .ret = ret });
}
