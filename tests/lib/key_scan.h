/* Lookups and listings by key, through the index and as a scan of the log, with comparable results.
 */
#ifndef TOPICFS_TESTS_LIB_KEY_SCAN_H
#define TOPICFS_TESTS_LIB_KEY_SCAN_H

#include "store/log/plog_keys.h"

struct key_query {
	struct record_key key;
	int64_t from, stop;
	bool is_backward;
};

struct key_found {
	int64_t offset;	 /* -1: none */
	uint64_t digest; /* of the record and its leader epoch */
};

static inline struct key_found key_found_of(const struct batch *b, const struct record *rec)
{
	uint64_t sum = (uint64_t)rec->timestamp_ms * 1000 + (uint64_t)b->head.leader_epoch;

	sum = hash_xxh3_seed(rec->key, rec->key_len, sum);
	sum = hash_xxh3_seed(rec->headers, rec->headers_len, sum);
	if (rec->value_len != RECORD_NULL)
		sum = hash_xxh3_seed(rec->value, rec->value_len, sum);
	return (struct key_found){ rec->offset, sum };
}

static inline int key_by_index(struct plog *p, const struct key_query *q, struct key_found *ret)
{
	const struct batch *b;
	int r = (q->is_backward ? plog_key_last : plog_key_next)(p, q->key, q->from, q->stop, &b);

	ERGO(!r, b->head.cnt == 1 && b->head.base_offset == b->recs->offset);
	*ret = r ? (struct key_found){ .offset = -1 } : key_found_of(b, b->recs);
	return r == -ENODATA ? 0 : r;
}

static inline int key_by_scan(struct plog *p, const struct key_query *q, struct key_found *ret)
{
	const struct batch *b;

	*ret = (struct key_found){ .offset = -1 };
	for (int64_t at = MAX(q->from, p->start_offset); at < q->stop;
	     at = b->head.base_offset + b->head.cnt) {
		int r = plog_batch(p, at, &b);

		if (r)
			return r == -ENODATA ? 0 : r;
		/* The index would otherwise find every batch in the cache. */
		plog_batch_done(p, b);
		for (const struct record *rec = b->recs; rec < b->recs + b->head.cnt; rec++) {
			if (rec->offset < at || rec->offset >= q->stop ||
			    !record_has_key(rec, q->key))
				continue;
			*ret = key_found_of(b, rec);
			if (!q->is_backward)
				return 0;
		}
	}
	return 0;
}

/* The next key of a listing that has a value, with a copy of its name. */
struct key_listed {
	uint8_t name[KEY_NAME_MAX];
	size_t len;
	struct key_found found; /* the digest is 0 without wants_records */
};

/* Advances the listing to the item. Fails with -EINPROGRESS if the item has no value. */
static inline int key_list_step(struct plog *p, struct key_listing *l, struct key_listed *ret)
{
	struct key_item item;
	const int r = plog_key_list(p, l, 0, l->end, &item);

	if (r)
		return r;
	memcpy(ret->name, item.name.data, item.name.len);
	ret->len = item.name.len;
	l->after = (struct record_key){ ret->name, ret->len };
	l->has_after = true;
	if (!item.has_value)
		return -EINPROGRESS;
	ERGO(item.batch, item.batch->recs->offset == item.offset);
	ret->found = l->wants_records ? key_found_of(item.batch, item.batch->recs)
				      : (struct key_found){ item.offset, 0 };
	return 0;
}

/* The same by scanning, for keys that are their own names. */
static inline int key_list_by_scan(struct plog *p, struct key_listing *l, struct key_listed *ret)
{
	struct key_listed best = { .found.offset = -1 };
	bool has_value = false;
	const struct batch *b;

	for (int64_t at = p->start_offset; at < l->end; at = b->head.base_offset + b->head.cnt) {
		const int r = plog_batch(p, at, &b);

		if (r == -ENODATA)
			break;
		if (r)
			return r;
		plog_batch_done(p, b);
		for (const struct record *rec = b->recs; rec < b->recs + b->head.cnt; rec++) {
			const struct record_key key = { rec->key, rec->key_len };

			if (rec->offset < at || rec->offset >= l->end || key.len == RECORD_NULL ||
			    !record_key_has_prefix(key, l->prefix) ||
			    (l->has_after && record_key_compare(key, l->after) <= 0) ||
			    (best.found.offset >= 0 &&
			     record_key_compare(key, (struct record_key){ best.name, best.len }) >
				     0))
				continue;
			ASSERT(key.len <= KEY_NAME_PLAIN_MAX);
			if (key.len)
				memcpy(best.name, key.data, key.len);
			best.len = key.len;
			best.found = key_found_of(b, rec);
			has_value = rec->value_len != RECORD_NULL;
		}
	}
	if (best.found.offset < 0)
		return -ENODATA;
	*ret = best;
	ret->found.digest *= l->wants_records;
	l->after = (struct record_key){ ret->name, ret->len };
	l->has_after = true;
	return has_value ? 0 : -EINPROGRESS;
}

#endif
