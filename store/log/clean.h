/*
 * What cleaning decides, without touching anything: when a log is due, which record is the newest
 * of its key, and what of a batch stays. cleaner.h does the work.
 *
 *      cleaned before              dirty               too young, or not sealed
 *   |--- generation > 0 ---|--- generation 0 ----|--------- active ---|
 *                          |<-- the map is of -->|
 *
 * Of a key that stands in the map only the record at the offset that the map tells stays; a key
 * that does not was not written in the dirty part, and before it stands once already. So cleaning
 * all sealed segments from the first on, in order, with one map leaves each key once before the end
 * of the dirty part, however often it is stopped in between.
 *
 * The map knows keys by a 128-bit hash under a seed of its own, which nobody can choose keys for.
 * When it is full the rest of the dirty part waits for the next time: an entry that is missing only
 * keeps records. A segment that fills it alone is cleaned by one part of its keys after the other,
 * and stays dirty until the last of them (CLEAN_PARTLY).
 */
#ifndef TOPICFS_STORE_CLEAN_H
#define TOPICFS_STORE_CLEAN_H

#include "lib/record/erased.h"
#include "lib/record/format.h"
#include "store/log/plog.h"

/* Times of the first cleaning that are none, of segments whose tombstones stay. Before this one is
 * something that could not be cleaned: for good. */
#define CLEAN_NEVER_WHOLE INT64_MAX
/* Not all its keys have been told yet. */
#define CLEAN_PARTLY (INT64_MAX - 1)
/* Tombstones may have been removed. To older releases this is a time long ago. */
#define CLEAN_PURGED (-1)

static inline bool clean_is_dirty(uint32_t generation, int64_t created_ms)
{
	return !generation || created_ms == CLEAN_PARTLY;
}

struct clean_slot {
	uint64_t hash[2];
	uint64_t next; /* offset + 1; 0: free */
};

struct clean_map {
	struct clean_slot *slots; /* owned */
	uint32_t slot_cnt;	  /* a power of two */
	uint32_t full_cnt;	  /* what it grows to when those are not enough */
	uint32_t key_cnt, key_max;
	uint64_t seed;
};

/* A map for the keys of so many records, or as many as slots_max slots take (64 at least). -ENOMEM.
 */
MUST_CHECK int clean_map_init(struct clean_map *m, uint64_t record_cnt, uint32_t slots_max,
			      uint64_t seed);
/* Takes one that is zeros. */
void clean_map_fini(struct clean_map *m);
/* The newest record of the key is at this offset; told in ascending order. -ENOSPC: the map is
 * full. */
MUST_CHECK int clean_map_put(struct clean_map *m, const void *key, size_t len, int64_t offset);
/* The newest offset, or -1. A map that is zeros knows no key. */
int64_t clean_map_find(const struct clean_map *m, const void *key, size_t len);
/* Tells the keys of a checked description from record *offset on. -ENOSPC: *offset is the first
 * whose key has no room. */
MUST_CHECK int clean_map_put_batch(struct clean_map *m, const uint8_t *desc,
				   const struct batch_head *h, int64_t *offset);

/* What stands in the segments that may be cleaned now. */
struct clean_state {
	uint64_t sealed_bytes, dirty_bytes;
	int64_t dirty_since_ms; /* when the oldest dirty one was begun */
	int64_t idle_since_ms;	/* the last append */
};

/*
 * Whether it is time for what is dirty: it is min_dirty_ratio of all, or has waited for
 * max_clean_lag_ms; or nobody has appended for delete_retention_ms, so that tombstones go of logs
 * that are not used any more.
 */
bool clean_is_due(const struct clean_state *st, const struct plog_config *config, int64_t now_ms);

/* By what the records of one segment are judged. */
struct clean_rule {
	const struct clean_map *map;	  /* borrowed */
	const struct erased_keys *erased; /* borrowed; may be NULL */
	bool drop_tombstones, drop_keyless;
	int64_t drop_from; /* nothing from this offset on stays; 0: there is no such bound */
	/* This one stays, whatever it is: by the last record of a log copies are compared. -1: it
	 * has none. */
	int64_t last_offset;
};

/*
 * Whether tombstones of a segment may go: it was cleaned before, so that nothing older than they is
 * left, and that was delete.retention.ms ago, so that whoever had read such an older record has had
 * that time to see them. created_ms: of a cleaned segment when it was cleaned first.
 */
bool clean_drops_tombstones(uint32_t generation, int64_t created_ms, int64_t now_ms,
			    int64_t delete_retention_ms);

/* How many records of a checked description stay. For a skip it is 1 if the skip ends the log, and
 * otherwise 0. */
uint32_t clean_count(const struct clean_rule *rule, const uint8_t *desc,
		     const struct batch_head *h);

/* Where the next batch goes. */
struct clean_out {
	struct buf meta, data;	     /* what is to be written behind what was already */
	uint64_t meta_pos, data_pos; /* in the files; move on with each batch */
	uint64_t seed;
	/* Scratch memory for compressed batches. */
	struct expansion decoded, encoded;
	struct buf run, stamped;
};
void clean_out_fini(struct clean_out *out);

/*
 * Puts what stays of a batch: runs of consecutive records, as batches of their own, which keep
 * offsets, positions in the plain file, timestamps and all else. values: h->data_len bytes; recs:
 * room for h->cnt records. -EBADMSG where the values do not match the description; -ENOMEM.
 *
 * A compressed batch that loses no record is copied. Otherwise its long runs are compressed again.
 * A skip is copied, and needs no `recs`.
 */
MUST_CHECK int clean_put_batch(const struct clean_rule *rule, const uint8_t *desc,
			       const uint8_t *values, const struct batch_head *h,
			       struct record *recs, struct clean_out *out);

#endif
