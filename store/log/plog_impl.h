/*
 * What the files of the plog share: the scanner of descriptions, the cache, small helpers. Nobody
 * else includes this.
 */
#ifndef TOPICFS_STORE_PLOG_IMPL_H
#define TOPICFS_STORE_PLOG_IMPL_H

#include "lib/record/codec.h"
#include "store/log/damage.h"
#include "store/log/pack.h"
#include "store/log/segment.h"

/* Values are read for checking in pieces of so many bytes: they fit a core's cache. */
#define CHUNK_LEN (256U * 1024U)
/* Descriptions are read in pieces of so many bytes. */
#define META_CHUNK_LEN (32U * 1024U)

struct cached_batch {
	struct cache_entry entry; /* its positions are those of the batch metadata */
	/* For a compressed batch, these are the records' headers and the decompressed bytes. */
	struct buf desc, values;
	struct record *recs;
	uint32_t *value_pos;
	uint32_t cap; /* of recs; value_pos has one more */
	struct batch batch;
};

/* The batch that was found last: who walks along a log asks for what stands behind it. */
struct last_found {
	uint64_t seed;	     /* of its segment; 0: none */
	int64_t next_offset; /* behind it */
	uint64_t next_pos;
	uint64_t meta_pos; /* where its description ends */
	struct buf meta;   /* descriptions around there */
	uint64_t buf_pos;  /* where in the file they begin */
};

/* The part of a .data file that was last read for a compressed batch. */
struct stored_window {
	uint64_t seed, pos;
	struct buf bytes;
	struct batch batch; /* the result of segment_stored_batch() */
};

struct batch_cache {
	struct stored_window stored;
	struct codecs *codecs;
	struct buf meta; /* the scanner's */
	struct last_found last;
	struct buf out_desc, out_values; /* of an append */
	uint8_t *chunk;			 /* CHUNK_LEN bytes, or NULL */
	struct hash_run *run;
	int64_t aged_ms;
	uint64_t work; /* see plog_work() */
	struct damage damage;
	struct read_cache batches;
	struct read_cache frames; /* of packed values */
};

static inline struct cache_key segment_key(const struct segment *seg)
{
	return (struct cache_key){ le64_load(seg->plog->topic_id) + seg->plog->partition, seg->seed,
				   seg->base_offset };
}

/* The plog's cache; made where it has none. NULL: no memory. */
struct batch_cache *plog_cache(struct plog *p);
/* Frees the decoded batches and frames that have not been used for a while. */
void batch_cache_age(struct batch_cache *c, int64_t mono_ms);
/* The chunk and the running hash of a cache. -ENOMEM. */
MUST_CHECK int batch_cache_scratch(struct batch_cache *c);

/*
 * Walks over descriptions from `pos` to `end`. A description that does not hold is passed: the next
 * whole one behind it is searched, and `gap` says so; the plog's fault names the place.
 */
struct meta_scan {
	struct segment *seg;
	struct buf *buf;  /* borrowed */
	uint64_t buf_pos; /* where in the file buf begins */
	uint64_t pos, end;
	bool strict;	  /* -EBADMSG instead of passing */
	bool gap;	  /* between the batch before and this one stands damage */
	uint64_t bad_pos; /* the last damage that was passed; 0: none */
	const uint8_t *desc;
};
void meta_scan_init(struct meta_scan *s, struct segment *seg, struct buf *buf, uint64_t pos,
		    uint64_t end);
/* The same from pos on, for who looks for offset; where the last search ended right before it, from
 * there on. Who finds a batch says so. */
void meta_scan_go_on(struct meta_scan *s, struct segment *seg, int64_t offset, uint64_t pos);
void meta_scan_found(const struct meta_scan *s, const struct batch_head *h);
/* The same after a hole, so the next search starts at h itself. */
void meta_scan_found_next(struct meta_scan *s, const struct batch_head *h);
/* 1 and the next batch; 0 at the end; -EBADMSG where strict; -EAGAIN (nothing has changed), -EIO,
 * -ENOMEM. */
MUST_CHECK int meta_scan_next(struct meta_scan *s, struct batch_head *ret);
/* Whether nothing of a segment holds where its .data is empty. */
bool plog_is_hollow(struct segment *seg);

/* Hash of len bytes of .data at pos. -EBADMSG where the file is shorter. */
MUST_CHECK int data_hash(struct segment *seg, struct batch_cache *c, uint64_t pos, uint64_t len,
			 uint64_t *ret_hash);

/* Notes that the segment with this base offset should exist. */
void plog_note_missing(struct plog *p, int64_t base);
/* Inserts a suspect placeholder for a missing segment, in memory only. It has a corrupt header and
 * no contents, so reads of its range fail. No segment may have this base offset. */
MUST_CHECK int plog_add_placeholder(struct plog *p, int64_t base);
/* Recovery detects a torn tail by faults that are not corruption. This takes them back. */
void plog_forget_suspects(struct plog *p);
/* Notes a fault; returns -EIO. A segment without references stands for a missing one. */
int plog_set_fault(struct plog *p, const struct segment *seg, enum segment_file file, uint64_t pos,
		   const char *what);

static inline struct segment *plog_active(const struct plog *p)
{
	return p->seg_cnt ? p->segs[p->seg_cnt - 1] : NULL;
}

/* Where the plain file's part of segment idx ends. Its successor must be loaded. */
static inline uint64_t plog_seg_end(const struct plog *p, uint32_t idx)
{
	return idx + 1 < p->seg_cnt ? p->segs[idx + 1]->base_pos : p->end_pos;
}

/* plog.c: what appends are made of. */

/* Before anything is appended behind a description: the log is as it should be, and the active
 * segment is one that takes a batch with the lengths in h. */
MUST_CHECK int plog_prepare(struct plog *p, int64_t now_ms, const struct batch_head *h);
/* Whether the active segment has room for more bytes, as stored and as expanded. */
bool plog_has_room(const struct plog *p, uint64_t stored_len, uint64_t expanded_len);
/* Appends a batch with the given .data bytes. h has all fields but its place and leader epoch. recs
 * is as for format_put_batch(). */
MUST_CHECK int plog_append_batch(struct plog *p, int64_t now_ms, struct batch_head *h,
				 const struct record *recs, const void *data,
				 struct plog_appended *ret);
/* What an append came to: its error, after the files are as before, or not yet. */
int plog_undone(struct plog *p, int err);
/* What both files of a segment may have together. */
uint64_t plog_segment_max(const struct plog *p);
/* Whether the active segment must be synced before another one may follow it. */
bool plog_must_settle(const struct plog *p);
enum {
	NEW_FOR_BATCHES = 1, /* compacted batches follow at once */
	NEW_NO_SYNC = 2,     /* instead of a sync, return -EINPROGRESS as plog_import() does */
};
/* Begins a segment at the end of the log. created_ms: see docs/internals/disk-format.md. */
MUST_CHECK int plog_new_segment(struct plog *p, uint32_t generation, int64_t created_ms,
				unsigned flags);

/* The segment that holds offset, or would: the last whose base is not beyond it. seg_cnt > 0. */
uint32_t plog_seg_of_offset(const struct plog *p, int64_t offset);
/* The same for a position; reads heads. -EIO also where no segment that is there begins before. */
MUST_CHECK int plog_seg_of_pos(struct plog *p, uint64_t pos, uint32_t *ret_idx);
/* Puts a segment at the end of p->segs. -ENOMEM. */
MUST_CHECK int plog_put_segment(struct plog *p, struct segment *seg);
/* Repeats an undo that failed. */
MUST_CHECK int plog_finish_undo(struct plog *p);
/* Call after a search by time has passed the offsets [from, to) of segment idx. Fails with -EIO if
 * its index omits corrupt records there that could have a timestamp of min_ms or later. */
MUST_CHECK int plog_check_passed(struct plog *p, uint32_t idx, int64_t from, int64_t to,
				 int64_t min_ms);
/* The same for missing segments between `from` and the first segment. */
MUST_CHECK int plog_check_passed_start(struct plog *p, int64_t from, int64_t min_ms);
/* -EIO if the offset is before the first segment, which means that a segment is missing. */
MUST_CHECK int plog_check_not_lost(struct plog *p, int64_t offset);
/* The largest timestamp in segment idx, or an upper bound for it if the segment is corrupt. */
MUST_CHECK int plog_seg_max_ts(struct plog *p, uint32_t idx, int64_t *ret);
/* plog_copy.c: the first batch of a segment that reaches beyond offset; the scan goes on behind it
 * and holds its description. 1; 0: none does; -EIO at damage before it. */
MUST_CHECK int plog_batch_head(struct plog *p, struct segment *seg, int64_t offset,
			       struct meta_scan *ret_scan, struct batch_head *ret);
/* The last batch of segment idx that begins before offset. 1; 0: none does. */
MUST_CHECK int plog_last_before(struct plog *p, uint32_t idx, int64_t offset,
				struct batch_head *ret);
/* The log's reference is gone; whoever else refers to it reads on, up to end_pos. */
void plog_retire(struct plog *p, struct segment *seg, uint64_t end_pos);
/* plog_clean.c: seg takes the place of old, which is sealed and of an earlier generation. */
void plog_replace_segment(struct plog *p, struct segment *old, struct segment *seg,
			  bool only_removes);
/* Removes a cleaned segment in which nothing stayed, behind another cleaned one. */
void plog_remove_empty(struct plog *p, struct segment *seg);
/* Deletes the files of all segments before the first one. */
MUST_CHECK int plog_remove_strays(struct plog *p);
/* Finishes or forgets what a stop left of cleaning. */
MUST_CHECK int plog_finish_cleaning(struct plog *p);
/* Of a segment in which cleaning left nothing one file may be gone and the other not: then the
 * other is removed, and *ret_settled set. */
MUST_CHECK int plog_settle_lone_data(struct plog *p, int64_t base, bool *ret_settled);
MUST_CHECK int plog_settle_lone_meta(struct plog *p, int64_t base, bool *ret_settled);
/* False does not prove that the granule has no compressed batch. */
bool segment_granule_is_compressed(const struct segment *seg, uint32_t idx);
/* plog_extent() within one segment whose bytes end at end_pos. */
MUST_CHECK int segment_extent(struct segment *seg, uint64_t end_pos, uint64_t pos, size_t max_len,
			      struct plog_extent *ret, uint64_t *ret_next);

/* plog_decode.c. The batches are borrowed from the cache. */

/* Reads, verifies and decodes the scan's current batch. */
MUST_CHECK int segment_decode(const struct meta_scan *s, const struct batch_head *h,
			      const struct batch **ret);
/* Decodes what the metadata says about a batch with corrupt values. *ret may be NULL. */
MUST_CHECK int segment_decode_keys(const struct meta_scan *s, const struct batch_head *h,
				   const struct batch **ret);
/* Reads and verifies a compressed batch without decoding it. */
MUST_CHECK int segment_stored_batch(struct segment *seg, const struct batch_head *h,
				    const struct batch **ret);
/* The cached batch with this offset, and the cached compressed batch with this position, or NULL.
 */
const struct batch *segment_cached_offset(const struct segment *seg, int64_t offset);
const struct batch *segment_cached_compressed(const struct segment *seg, uint64_t pos);
/* The index of the record that has this position. */
uint32_t batch_record_at(const struct batch *b, uint64_t pos);
/* Finds the first record of the scan's current batch, from *offset on, whose timestamp is in
 * [min_ms, max_ms] or, unless `inside`, outside it. Returns 1 and sets *offset, or 0. */
MUST_CHECK int segment_match_time(const struct meta_scan *s, const struct batch_head *h,
				  int64_t min_ms, int64_t max_ms, bool inside, int64_t *offset);
/* Where the values begin, relative to the first one, and, in ret[h->cnt], where they end. */
void plog_value_positions(const struct batch_head *h, const struct record *recs, uint32_t *ret);

#endif
