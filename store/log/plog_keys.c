/* Finds the records of a key by scanning the log; see plog_keys.h. */
#include "store/log/plog_keys.h"

#include "store/log/plog_impl.h"

int plog_key_next(struct plog *p, struct record_key key, int64_t from, int64_t stop,
		  const struct batch **ret)
{
	for (from = MAX(from, p->start_offset); from < stop; from++) {
		const struct batch *b;
		const struct record *rec;
		int r = plog_batch(p, from, &b);

		if (r)
			return r;
		from = MAX(from, b->head.base_offset);
		rec = &b->recs[from - b->head.base_offset];
		if (from >= stop || b->head.attr & BATCH_CONTROL || !record_has_key(rec, key))
			continue;
		p->cache->keyed =
			(struct batch){ b->head, rec, b->value_pos + (rec - b->recs), NULL };
		p->cache->keyed.head.base_offset = from;
		p->cache->keyed.head.cnt = 1;
		*ret = &p->cache->keyed;
		return 0;
	}
	return -ENODATA;
}

int plog_key_last(struct plog *p, struct record_key key, int64_t start, int64_t before,
		  const struct batch **ret)
{
	int64_t last = before;
	int r;

	while (!(r = plog_key_next(p, key, start, before, ret))) {
		last = (*ret)->head.base_offset;
		start = last + 1;
	}
	return r == -ENODATA ? plog_key_next(p, key, last, before, ret) : r;
}
