/*
 * One pass of cleaning over the sealed segments of a log, in slices. It decides nothing about when
 * (cleaning.c), and by clean.h which records stay; here is the order in which files change.
 *
 *   K_MAP    the keys of all dirty segments, newest offset of each; of one that has more than the
 *            map takes those from segment->told_offset on, up to where it is full
 *   for each sealed segment from the first on:
 *   K_LOOK   does anything of it go? One that is clean and loses nothing stays as it is.
 *   K_WRITE  what stays is written beside it, and takes its place as rewrite.h says:
 *   K_SYNC   both files are synced, and the directory
 *   K_DIR    .meta has its name, and the directory is synced
 *   K_EMPTY  where nothing stayed: the directory is synced, .data (no bytes) and .meta are removed
 *
 * A segment that does not hold is set aside: it stays as it is, and the others are cleaned as if it
 * were not there. Its keys do not count, so that no record goes for the sake of one that cannot be
 * read; of a dirty segment descriptions and values are checked before any of its keys do. What it
 * has of a key may be older than a tombstone behind it: those that are cleaned first while it is
 * set aside stay for good.
 *
 * Beforehand the caller has all of the log synced, and made sure that nothing of these segments is
 * put back and no recovery point lies in them: see cleaning.c.
 */
#ifndef TOPICFS_STORE_CLEANER_H
#define TOPICFS_STORE_CLEANER_H

#include "store/log/plog.h"

struct cleaner;
struct erased_keys;

/* What the caller is to do before the next step. */
enum cleaner_need {
	CLEANER_STEP,	    /* nothing: there is more to do */
	CLEANER_SYNC_FILES, /* sync both files of cleaner_fds(), and the log's directory */
	CLEANER_SYNC_DIR,   /* sync the log's directory */
	CLEANER_END,	    /* nothing: it is done */
};

struct cleaner_stats {
	uint32_t segments, removed; /* written anew; of them, removed since nothing stayed */
	uint32_t set_aside;	    /* the log's fault says what is wrong with the last one */
	uint64_t bytes_before, bytes_after;
	uint64_t records_gone;
};

/*
 * The segments below `end`, the base offset of one, are to be cleaned, by a map of at most
 * slots_max slots (CLEAN_SLOTS_MAX). It refers to one of them at a time, and must be freed before
 * the log, whose start must not be raised meanwhile. -ENOMEM, or that of the disk.
 */
MUST_CHECK int cleaner_new(struct plog *p, int64_t end, int64_t now_ms, uint32_t slots_max,
			   struct cleaner **ret);
/* The time from which the tombstones of newly compacted segments age, if it is not now_ms. */
void cleaner_set_stamp(struct cleaner *c, int64_t stamp_ms);
/* Makes a new pass remove only the batches before the log start, whatever the cleanup policy. */
void cleaner_set_trim(struct cleaner *c);
/* Makes a new pass remove only these records, and rewrite only their segments. It borrows `keys`.
 */
void cleaner_set_erasure(struct cleaner *c, const struct erased_keys *keys);
/* Keeps the tombstones of the segments that end after this offset. */
void cleaner_hold_tombstones(struct cleaner *c, int64_t offset);
/*
 * Goes on, for about CLEAN_SLICE_BYTES. 0, and *ret says what is needed. -EAGAIN: see disk.h. Any
 * other error: otherwise than cleaner_is_committed() the segment is as it was, and the caller gives
 * up. Where it is, -EIO says that what the disk has is not known, and the process must stop; after
 * another one the same step is to be tried again later, when there is room for a name.
 */
MUST_CHECK int cleaner_step(struct cleaner *c, enum cleaner_need *ret);
/* The bytes that the last step has processed, up to CLEAN_SLICE_BYTES. */
uint32_t cleaner_step_bytes(const struct cleaner *c);
/* The descriptors of the files being written. */
void cleaner_fds(const struct cleaner *c, int *ret_data_fd, int *ret_meta_fd);
/* Whether a rename was begun that is not known to be stable. */
bool cleaner_is_committed(const struct cleaner *c);
/* For a stop: ends what was begun, or removes it. Blocking. */
MUST_CHECK int cleaner_stop(struct cleaner *c);
void cleaner_stats(const struct cleaner *c, struct cleaner_stats *ret);
/* Frees memory and closes descriptors; files stay as they are. Takes NULL. */
void cleaner_free(struct cleaner *c);

#endif
