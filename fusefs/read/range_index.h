/*
 * The index of a range, which maps byte positions to records, and the cache that keeps indexes
 * after their files are closed. docs/internals/files.md#the-size-of-a-range describes the design.
 */
#ifndef TOPICFS_FUSEFS_RANGE_INDEX_H
#define TOPICFS_FUSEFS_RANGE_INDEX_H

#include "lib/base/buf.h"
#include "lib/base/limits.h"
#include "lib/base/list.h"

/* An index that would exceed this size drops every other mark. */
#define RANGE_INDEX_BYTES (8 * MIB)
/* The cache drops its least recently used index beyond either limit. */
#define RANGE_CACHE_BYTES (64 * MIB)
#define RANGE_CACHE_CNT 256U

/* A record boundary from which the range can be rendered. */
struct range_mark {
	uint64_t pos;
	/* These four summarize everything before pos. */
	uint64_t hash;		/* of the rendered bytes */
	uint64_t irregular_cnt; /* as in struct jsonl_writer */
	int64_t max_ts_ms;	/* the largest timestamp */
	int64_t next[];		/* the next offset in each partition */
};

struct range_index {
	struct buf marks; /* owned; ordered by position. In the cache, the first is at 0 */
	uint32_t part_cnt;
	uint64_t spacing;  /* the minimum distance between marks, except before the last one */
	bool is_complete;  /* the last mark is the end of the range */
	bool uses_schemas; /* a key or a value had a schema id */
};

static inline size_t range_mark_len(uint32_t part_cnt)
{
	return sizeof(struct range_mark) + part_cnt * sizeof(int64_t);
}

static inline size_t range_index_cnt(const struct range_index *x)
{
	return x->marks.len / range_mark_len(x->part_cnt);
}

static inline const struct range_mark *range_index_at(const struct range_index *x, size_t idx)
{
	return (const struct range_mark *)(x->marks.data + idx * range_mark_len(x->part_cnt));
}

static inline const struct range_mark *range_index_last(const struct range_index *x)
{
	return range_index_at(x, range_index_cnt(x) - 1);
}

/* The last mark at or before pos. The index must not be empty. */
const struct range_mark *range_index_find(const struct range_index *x, uint64_t pos);
/* The mark after m, or NULL. */
static inline const struct range_mark *range_index_next(const struct range_index *x,
							const struct range_mark *m)
{
	return m == range_index_last(x)
		       ? NULL
		       : (const void *)((const char *)m + range_mark_len(x->part_cnt));
}
/* Appends a copy of the mark, unless it is too close to the last one. The end of the range is
 * always appended. Fails with -ENOMEM. */
MUST_CHECK int range_index_add(struct range_index *x, const struct range_mark *m, bool is_end);
/*
 * Drops the marks that are wrong for a range with the same start but other end offsets. For each
 * partition that has grown, new_ts_ms is the timestamp of its first new record, or INT64_MAX.
 */
void range_index_move_end(struct range_index *x, const int64_t *old_stop, const int64_t *new_stop,
			  const int64_t *new_ts_ms);

/* What an index was built from. */
struct range_key {
	uint64_t start;	  /* a hash of the topic, the format, the time span and the first offsets */
	uint64_t records; /* changes when compaction may have removed records */
	uint64_t schemas; /* the reader's fingerprint of the schemas */
};

struct range_cache {
	struct list entries; /* the least recently used first */
	size_t len;
	uint32_t cnt;
};

/* Copies the index and its end offsets, replacing a shorter one with the same start. Does nothing
 * if out of memory. */
void range_cache_put(struct range_cache *c, const struct range_key *key,
		     const struct range_index *x, const int64_t *stop);
/* Copies a cached index to *ret, whose part_cnt must be set, and its end offsets to ret_stop.
 * Returns false if there is none that is still valid, or if out of memory. */
bool range_cache_get(struct range_cache *c, const struct range_key *key, struct range_index *ret,
		     int64_t *ret_stop);
void range_cache_drop(struct range_cache *c, const struct range_key *key);
void range_cache_fini(struct range_cache *c);

#endif
