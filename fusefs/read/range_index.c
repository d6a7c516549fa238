#include "fusefs/read/range_index.h"

#include "lib/base/array.h"

#include <errno.h>
#include <stdlib.h>

const struct range_mark *range_index_find(const struct range_index *x, uint64_t pos)
{
	const size_t cnt = range_index_cnt(x);

	PRE(cnt);
	return range_index_at(x, ARRAY_SEARCH(i, 1, cnt, range_index_at(x, i)->pos <= pos) - 1);
}

static void drop_every_other(struct range_index *x)
{
	const size_t len = range_mark_len(x->part_cnt), cnt = range_index_cnt(x);

	x->spacing = MAX(2 * x->spacing, 2 * range_index_last(x)->pos / cnt);
	for (size_t i = 2; i < cnt; i += 2)
		memcpy(x->marks.data + i / 2 * len, x->marks.data + i * len, len);
	x->marks.len = (cnt + 1) / 2 * len;
}

int range_index_add(struct range_index *x, const struct range_mark *m, bool is_end)
{
	const size_t len = range_mark_len(x->part_cnt);

	PRE(!x->is_complete);
	if (x->marks.len) {
		uint64_t distance = m->pos - range_index_last(x)->pos;

		if (!distance || (distance < x->spacing && !is_end)) {
			x->is_complete = is_end;
			return 0;
		}
		if (x->marks.len + len > RANGE_INDEX_BYTES)
			drop_every_other(x);
	}
	buf_put(&x->marks, m, len);
	if (x->marks.err) {
		x->marks.err = 0;
		return -ENOMEM;
	}
	x->is_complete = is_end;
	return 0;
}

/* Whether the records before the mark are still the first ones of the merge. That is not so if a
 * partition had run out, and its new records sort before one of them. */
static bool is_valid(const struct range_mark *m, uint32_t part_cnt, const int64_t *old_stop,
		     const int64_t *new_stop, const int64_t *new_ts_ms)
{
	for (uint32_t i = 0; i < part_cnt; i++)
		if (m->next[i] > new_stop[i] ||
		    (m->next[i] >= old_stop[i] && new_stop[i] > old_stop[i] &&
		     new_ts_ms[i] <= m->max_ts_ms))
			return false;
	return true;
}

void range_index_move_end(struct range_index *x, const int64_t *old_stop, const int64_t *new_stop,
			  const int64_t *new_ts_ms)
{
	size_t cnt = range_index_cnt(x);

	if (!memcmp(old_stop, new_stop, x->part_cnt * sizeof(*old_stop)))
		return;
	/* The old end is in the middle of a piece of the new range. */
	if (x->is_complete && cnt > 1)
		cnt--;
	x->is_complete = false;
	while (cnt > 1 &&
	       !is_valid(range_index_at(x, cnt - 1), x->part_cnt, old_stop, new_stop, new_ts_ms))
		cnt--;
	x->marks.len = cnt * range_mark_len(x->part_cnt);
}

/* ---- The cache ---- */

struct entry {
	struct list link;
	struct range_key key;
	struct range_index index;
	int64_t stop[];
};

static bool copy_index(const struct range_index *x, struct range_index *ret)
{
	struct buf marks = { 0 };

	buf_put(&marks, x->marks.data, x->marks.len);
	if (marks.err)
		return false;
	buf_fini(&ret->marks);
	*ret = *x;
	ret->marks = marks;
	return true;
}

static struct entry *find_entry(struct range_cache *c, const struct range_key *key)
{
	LIST_FOREACH_ENTRY(struct entry, e, &c->entries, link)
		if (e->key.start == key->start)
			return e;
	return NULL;
}

static void drop_entry(struct range_cache *c, struct entry *e)
{
	if (!e)
		return;
	c->len -= e->index.marks.cap;
	c->cnt--;
	list_remove(&e->link);
	buf_fini(&e->index.marks);
	free(e);
}

void range_cache_put(struct range_cache *c, const struct range_key *key,
		     const struct range_index *x, const int64_t *stop)
{
	struct entry *e = find_entry(c, key);

	if (e && range_index_last(&e->index)->pos >= range_index_last(x)->pos)
		return;
	drop_entry(c, e);
	e = calloc(1, sizeof(*e) + x->part_cnt * sizeof(*stop));
	if (!e || !copy_index(x, &e->index)) {
		free(e);
		return;
	}
	e->key = *key;
	memcpy(e->stop, stop, x->part_cnt * sizeof(*stop));
	list_put(&c->entries, &e->link);
	c->len += e->index.marks.cap;
	c->cnt++;
	LIST_FOREACH_SAFE(pos, tmp, &c->entries)
		if (c->len > RANGE_CACHE_BYTES || c->cnt > RANGE_CACHE_CNT)
			drop_entry(c, LIST_ENTRY(pos, struct entry, link));
}

bool range_cache_get(struct range_cache *c, const struct range_key *key, struct range_index *ret,
		     int64_t *ret_stop)
{
	struct entry *e = find_entry(c, key);

	if (!e)
		return false;
	if (e->index.part_cnt != ret->part_cnt || e->key.records != key->records ||
	    (e->index.uses_schemas && e->key.schemas != key->schemas)) {
		drop_entry(c, e);
		return false;
	}
	list_move(&c->entries, &e->link);
	memcpy(ret_stop, e->stop, ret->part_cnt * sizeof(*ret_stop));
	return copy_index(&e->index, ret);
}

void range_cache_drop(struct range_cache *c, const struct range_key *key)
{
	drop_entry(c, find_entry(c, key));
}

void range_cache_fini(struct range_cache *c)
{
	LIST_FOREACH_SAFE(pos, tmp, &c->entries)
		drop_entry(c, LIST_ENTRY(pos, struct entry, link));
}
