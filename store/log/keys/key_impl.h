/*
 * Shared by the files of the key index. In these, -EBADMSG means that a run is corrupt.
 *
 *   log start                                                       log end
 *   ..|..... run ......|.. run ..|  patch  >. stale run ..|. run .|  tail  >
 *
 * Once the index is loaded, its runs cover adjacent ranges from the log start to the tail. A
 * *stale* run is to be replaced, from its first offset on, by the runs that the *patch* table
 * becomes. Until then it serves lookups outside its unknown range, but may have entries of records
 * that compaction has removed. A range without a valid file is a stale run that is all unknown.
 */
#ifndef TOPICFS_STORE_KEY_IMPL_H
#define TOPICFS_STORE_KEY_IMPL_H

#include "lib/base/array.h"
#include "lib/base/table.h"
#include "store/log/keys/key_file.h"
#include "store/log/keys/key_index.h"
#include "store/log/plog_impl.h"

#define KEY_MERGE_WIDTH_MAX 8U
/* The blocks in one read of a merge, and in one write. */
#define KEY_IO_BLOCKS 16U
#define KEY_CACHED_SPANS 128U
/* The cost of opening or deleting a file, in records. */
#define KEY_OPEN_WORK 256U

struct key_row {
	int64_t offset;
	uint32_t name_pos;
	uint32_t span : 20, name_len : 11, is_tombstone : 1;
};

/* The entries of [start, end), in offset order. Appends are far more frequent than lookups, so they
 * are sorted only when they are needed. */
struct key_table {
	struct key_index *index;
	int64_t start, end;
	struct key_coverage covered;
	struct key_row *rows;
	uint32_t cnt, cap;
	struct buf names, spans;
	struct buf order;   /* the indexes of the first rows as uint32_t, in the order of entries */
	uint32_t hint;	    /* in `order`, where the last search ended */
	uint64_t log_bytes; /* that a rebuild would read */
	uint64_t charged;   /* to the pool */
	struct list link;   /* in key_pool.tables */
};

struct key_run {
	struct key_index *index;
	struct key_file_id id;
	int64_t from; /* at least id.start; the patch has replaced the entries before it */
	struct key_head head;
	bool has_file, is_finished;
	bool is_checked; /* `head` is valid, and the file matched the log */
	bool is_stale;
	int fd;			 /* -1: not open */
	uint64_t born;		 /* key_pool.retry_cnt when it was written */
	struct key_cached *hint; /* the leaf that was searched last, unless it has been evicted */
	struct key_merge *merge; /* that reads it, or NULL */
};

struct key_index {
	struct plog *plog;
	struct key_run **runs; /* owned; ascending */
	uint32_t run_cnt, run_cap;
	struct key_table tail, patch;
	struct buf litter;    /* the names of files to delete, in KEY_FILE_NAME_MAX bytes each */
	bool is_loaded;	      /* all runs are checked */
	int64_t loaded_start; /* the check of a run has loaded the segments from here on */
	int err;	      /* why the background work could not complete the index */
	/* How often the same offsets were discarded since the last lookup that ended. */
	unsigned discard_cnt;
	int64_t discarded_from, discarded_stop;
	/* A block that the background work reads for a lookup. */
	struct key_run *wanted_run;
	uint32_t wanted_block;
};

struct key_cached {
	struct table_link by_place;
	struct list link; /* in key_scratch.lru */
	uint64_t salt;	  /* of its run */
	uint32_t number;  /* 0: it is unused */
	uint32_t hint;	  /* the slot where the last search ended */
	struct key_block block;
};

/* The records of a span that has been read. */
struct key_records {
	struct key_span span;
	struct batch_head head;
	struct buf bytes, headers;
	struct record recs[KEY_SPAN_RECORDS];
};

struct key_scratch {
	struct hash_table blocks;
	struct list lru; /* the least recently used block comes first */
	uint32_t block_cnt;
	/* A listing alternates between partitions, whose neighboring keys often share spans. */
	struct key_span_tag {
		uint64_t seed; /* of the segment */
		int64_t offset;
		uint32_t cnt; /* 0: unused */
	} span_tags[KEY_CACHED_SPANS];
	struct key_records *spans[KEY_CACHED_SPANS]; /* owned; NULL until it is needed */
	uint64_t span_bytes;
	uint32_t next_span; /* to replace */
	struct batch result;
	uint32_t value_pos[2];
	uint8_t name[KEY_NAME_MAX]; /* of the last item of a listing */
	struct buf meta, data, sorted;
	struct expansion expansion;
	struct key_writer *writer; /* for tables */
};

/* Writes a run from its sorted entries. Each level of the tree has one block in progress. */
struct key_writer {
	struct key_run *run; /* owned until key_writer_finish() succeeds */
	uint32_t level_cnt, out_cnt;
	struct key_block out[KEY_IO_BLOCKS];
	struct key_block levels[KEY_LEVELS_MAX];
};

struct key_input {
	struct key_run *run;
	uint32_t next_block;	 /* to read */
	uint32_t idx, cnt, slot; /* in `blocks` */
	uint32_t span_delta;	 /* from its span numbers to those of the output */
	struct key_entry entry;	 /* the next one; its offset is -1 at the end */
	struct key_block blocks[KEY_IO_BLOCKS];
};

/* A merge of adjacent runs of one index. */
struct key_merge {
	struct key_merge *below;
	uint64_t left;	     /* the entries still to read */
	uint32_t dead_spans; /* at the start of the first input; no entry needs them */
	uint32_t cnt;
	bool has_tree;
	uint32_t copied_input, copied_spans;
	struct key_run *last_read;
	struct key_writer writer;
	struct key_input inputs[];
};

static inline struct key_pool *key_pool_of(const struct key_index *x)
{
	return x->plog->keys.pool;
}

/* The offset at which the next segment starts, or would. */
static inline int64_t key_segment_end(const struct plog *p, uint32_t idx)
{
	return idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_offset : p->next_offset;
}

/* Lines with pending metadata have no keys, and are not in a batch yet. */
static inline int64_t key_log_end(const struct plog *p)
{
	return p->next_offset - (int64_t)p->debt.cnt;
}

static inline uint64_t key_segment_mark(const struct segment *seg)
{
	return seg->seed + (uint64_t)seg->base_offset;
}

static inline bool key_is_unknown(const struct key_coverage *c, int64_t from, int64_t stop)
{
	return MAX(from, c->unknown_start) < MIN(stop, c->unknown_end);
}

static inline void key_add_unknown(struct key_coverage *c, int64_t from, int64_t stop)
{
	if (from >= stop)
		return;
	c->unknown_start = c->unknown_end ? MIN(c->unknown_start, from) : from;
	c->unknown_end = MAX(c->unknown_end, stop);
}

/* key_index.c */
/* Creates plog.keys.index from the names of the files, and the pool's scratch memory. */
MUST_CHECK int key_index_open(struct plog *p);
/* Forgets the index. Its files stay. */
void key_index_free(struct plog *p);
/* Sets plog.has_misplaced_key if there is such a record that is not deleted. */
void key_index_report_misplaced(struct key_index *x, const struct key_coverage *c);
/* Makes sure that key_index_insert() has room for a run. */
MUST_CHECK int key_index_reserve(struct key_index *x);
void key_index_insert(struct key_index *x, uint32_t idx, struct key_run *run);
/* Frees a run, and deletes its file. */
void key_index_remove(struct key_index *x, uint32_t idx);
/* The index of the first run that ends after the offset. */
uint32_t key_index_find(const struct key_index *x, int64_t offset);
/* Deletes a file from the litter. */
MUST_CHECK int key_index_tidy(struct key_index *x);
/* Returns a run without a file, or NULL. */
struct key_run *key_run_new(struct key_index *x, int64_t start, int64_t end);
/* Also deletes its file. Accepts NULL. */
void key_run_delete(struct key_run *run);
void key_run_set_stale(struct key_run *run);
/* Deletes the file, so that the run's whole range is indexed again. */
void key_run_clear(struct key_run *run);
/* The same for a corrupt run, which is reported. */
void key_run_discard(struct key_run *run);
MUST_CHECK int key_run_read(struct key_run *run, void *buf, size_t len, uint64_t pos);
MUST_CHECK int key_run_write(struct key_run *run, const void *buf, size_t len, uint64_t pos);
/* Gives the file its final name. */
MUST_CHECK int key_run_finish(struct key_run *run);
MUST_CHECK int key_run_read_head(struct key_run *run);
/* Frees buffers that an unusually large batch has grown. */
void key_scratch_trim(struct key_scratch *s);

/* key_table.c */
/* The name of a key. That of a long one is stored in `room`. */
struct record_key key_name_of(struct record_key key, uint8_t room[KEY_NAME_MAX]);
/* Frees the entries, and makes the table an empty one at its start. */
void key_table_drop(struct key_table *t);
/* Adds the batch's records in [t->end, limit). `data` is NULL if its values are corrupt. */
MUST_CHECK int key_table_add(struct key_table *t, const struct segment *seg,
			     const struct batch_head *h, const uint8_t *desc, const uint8_t *data,
			     int64_t limit);
/* Moves the entries to a new run. */
MUST_CHECK int key_table_flush(struct key_table *t);
/* Flushes tables until this one and the pool are within their limits. */
MUST_CHECK int key_table_make_room(struct key_table *t);
/* Like key_run_find(). */
MUST_CHECK int key_table_find(struct key_table *t, struct record_key name, int64_t offset,
			      bool is_backward, struct key_entry *ret);

/* key_sort.c */
/* Extends t->order to all rows. */
MUST_CHECK int key_table_sort(struct key_table *t);

static inline struct key_entry key_table_entry(const struct key_table *t, uint32_t row)
{
	const struct key_row *r = &t->rows[row];

	return (struct key_entry){
		{ t->names.data + r->name_pos, r->name_len }, r->offset, r->span, r->is_tombstone
	};
}

static inline uint32_t *key_table_order(const struct key_table *t)
{
	return (void *)t->order.data;
}

/* key_run.c */
/* Finds the first entry at or after (name, offset), or the last one before it. Returns 1 or 0. The
 * entry's name is valid until the next search. It never waits for the disk: if the caller cannot
 * take -EAGAIN, it fails with -EBUSY and leaves the read to the background work. */
MUST_CHECK int key_run_find(struct key_run *run, struct record_key name, int64_t offset,
			    bool is_backward, struct key_entry *ret);
/* Reads a block through the cache. */
MUST_CHECK int key_run_block(struct key_run *run, uint32_t number, struct key_cached **ret);

/* key_writer.c. After an error, the caller deletes w->run. */
MUST_CHECK int key_writer_begin(struct key_writer *w, struct key_index *x, int64_t start,
				int64_t end);
MUST_CHECK int key_writer_put(struct key_writer *w, const struct key_entry *e);
/* Call these in this order, after the last entry. */
MUST_CHECK int key_writer_end_tree(struct key_writer *w);
MUST_CHECK int key_writer_put_spans(struct key_writer *w, const void *spans, uint32_t cnt);
MUST_CHECK int key_writer_finish(struct key_writer *w, const struct key_coverage *covered);

/* key_merge.c */
/* Starts a merge if one is due. Fails with -EBUSY if one must wait. */
MUST_CHECK int key_merge_begin(struct key_index *x);
/* Continues pool->merge. Any error but -EAGAIN ends it. */
MUST_CHECK int key_merge_step(struct key_pool *pool);
/* Abandons a merge. Accepts NULL. */
void key_merge_cancel(struct key_merge *m);
/* Lets an append pay for the merges if the background work cannot keep up. */
void key_merge_assist(struct key_index *x);

/* key_build.c */
/* Loads and completes the index, and replaces its stale runs. Fails with -EBUSY when pool->work
 * reaches work_max. */
MUST_CHECK int key_index_complete(struct key_index *x, uint64_t work_max);
/* Makes the runs and the tail adjacent from the log start on. The index must be loaded. */
MUST_CHECK int key_index_align(struct key_index *x);

/* key_record.c */
/* Reads the record at an offset as a batch of one. Fails with
 * -ENOENT if there is no such record. *ret_is_span_valid is whether the span was of its segment. */
MUST_CHECK int key_record_read(struct plog *p, int64_t offset, const uint8_t *stored,
			       bool *ret_is_span_valid, const struct batch **ret);
/* Returns the record if it is in memory, or NULL. */
const struct batch *key_record_cached(struct plog *p, int64_t offset);
/* Call when offsets may be reused. */
static inline void key_record_forget(struct key_scratch *s)
{
	memset(s->span_tags, 0, sizeof(s->span_tags));
}

#endif
