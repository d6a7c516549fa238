/* A lookup by key, through the index and as a scan of the log, with comparable results. */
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

#endif
