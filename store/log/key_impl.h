/* Shared by the files of the key index. In these, -EBADMSG means that the index is corrupt. */
#ifndef TOPICFS_STORE_KEY_IMPL_H
#define TOPICFS_STORE_KEY_IMPL_H

#include "lib/base/array.h"
#include "store/log/key_file.h"
#include "store/log/key_index.h"
#include "store/log/plog_impl.h"

#define KEY_CACHED_BLOCKS 128U
/* The most entries in one read of a run. */
#define KEY_READ_ENTRIES (8U * KEY_BLOCK_ENTRIES)

/* The entries that are in no run yet, by offset. Their `span` is an index into `spans`. */
struct key_table {
	struct key_entry *entries;
	struct key_span *spans;
	uint32_t cnt, cap, span_cnt, span_cap;
	uint64_t charged; /* to the pool */
};

struct key_index {
	struct segment *seg;
	struct key_manifest stored; /* owns its runs */
	uint32_t run_cap;
	struct key_coverage covered; /* by the runs and the table */
	struct key_table table;
	struct list link; /* in key_pool.tables */
};

struct key_block {
	uint64_t salt; /* of its run */
	uint32_t idx, cnt;
	struct key_entry entries[KEY_BLOCK_ENTRIES];
};

/* The span that was read last. */
struct key_records {
	const struct key_index *owner; /* NULL: none */
	struct key_span span;
	struct batch_head head;
	struct buf bytes, headers;
	struct record recs[KEY_SPAN_RECORDS];
};

struct key_scratch {
	struct key_block blocks[KEY_CACHED_BLOCKS];
	const struct key_block *last_block;
	struct key_records records;
	struct batch result;
	uint32_t value_pos[2];
	struct buf meta, data, sorted, out;
	struct expansion expansion;
};

struct key_input {
	uint32_t read_cnt, idx, cnt;
	struct key_entry entries[KEY_READ_ENTRIES];
};

/* A merge of the runs [first, first + cnt) of one index. */
struct key_merge {
	struct key_index *index;
	uint32_t first, cnt;
	struct key_run run;
	uint32_t written_cnt, out_cnt;
	struct key_entry out[8 * KEY_READ_ENTRIES];
	struct key_input inputs[];
};

static inline struct key_pool *key_pool_of(const struct key_index *x)
{
	return x->seg->plog->keys.pool;
}

/* The segment's random seed keeps clients from choosing keys that collide. */
static inline uint32_t key_hash(const struct segment *seg, const void *key, size_t len)
{
	return (uint32_t)hash_xxh3_seed(key, len, seg->seed);
}

/* The offset at which the next segment starts, or would. */
static inline int64_t key_segment_end(const struct plog *p, uint32_t idx)
{
	return idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : p->next_offset;
}

/* key_index.c */
/* Sets seg->keys to a copy of the manifest, or to an empty index if m is NULL. */
MUST_CHECK int key_index_new(struct segment *seg, const struct key_manifest *m);
/* Sets plog.has_misplaced_key if the index has such a record that is not deleted. */
void key_index_report_misplaced(const struct key_index *x);
/* Reports and removes a corrupt index, and schedules its rebuild. */
void key_index_discard(struct segment *seg);
MUST_CHECK int key_read(struct segment *seg, enum key_file file, void *buf, size_t len,
			uint64_t pos);
MUST_CHECK int key_write(struct segment *seg, enum key_file file, const void *buf, size_t len,
			 uint64_t pos);
MUST_CHECK int key_unlink(struct segment *seg, enum key_file file);
/* Fails with -ENOENT if there is no file. */
MUST_CHECK int key_manifest_read(struct segment *seg, struct key_manifest *ret);
MUST_CHECK int key_manifest_write(struct segment *seg, const struct key_manifest *m);
/* Frees the table, so that the index covers only what is stored. */
void key_table_drop(struct key_index *x);
/* Frees buffers that an unusually large batch has grown. */
void key_scratch_trim(struct key_scratch *s);

/* key_table.c. Both fail with -EBUSY if the index has too many runs, until those are merged. */
/* Adds the next batch. `data` is NULL if its values are corrupt. Fails with -EILSEQ if its keys are
 * unreadable. */
MUST_CHECK int key_table_add(struct key_index *x, const struct batch_head *h, const uint8_t *desc,
			     const uint8_t *data);
MUST_CHECK int key_table_flush(struct key_index *x);

/* key_runs.c */
/* Finds the first entry at or after the rank, or the last one at or before it. Returns 1 or 0. */
MUST_CHECK int key_run_find(struct key_index *x, const struct key_run *run, uint64_t rank,
			    bool is_backward, struct key_entry *ret);
/* Starts a merge if one is due. Fails with -EBUSY if it must wait for that of another index. */
MUST_CHECK int key_merge_begin(struct key_index *x);
/* Continues pool->merge. Any error but -EAGAIN ends it. */
MUST_CHECK int key_merge_step(struct key_pool *pool);

/* key_build.c */
/* Completes the index of a segment. Fails with -EBUSY when pool->work reaches work_max. */
MUST_CHECK int key_index_complete(struct plog *p, uint32_t idx, uint64_t work_max);
/* Fails with -EIO if the batch at covered.bad_pos is still unreadable. */
MUST_CHECK int key_index_recheck(struct key_index *x);
/* Closes the files of a segment that is not among the newest, unless they are in use. */
void key_segment_release(struct plog *p, uint32_t idx);

/* key_record.c */
/* Reads the entry's record as a batch of one. */
MUST_CHECK int key_record_read(struct key_index *x, const struct key_entry *e,
			       const struct batch **ret);

#endif
