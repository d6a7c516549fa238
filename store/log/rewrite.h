/*
 * A closed segment that is written anew: new files beside the old ones, which take their place when
 * they are whole and stable. What stands in them is the caller's affair, and so are the syncs
 * between the steps:
 *
 *   rewrite_begin    BASE.data.N and BASE.meta.new are made, N the next generation
 *   rewrite_flush    ... and written
 *   (both are synced, and the directory)                  <- stop: forgotten by the next start
 *   rewrite_commit   BASE.meta.new is renamed to BASE.meta
 *   (the directory is synced)
 *   rewrite_replace  BASE.data.N is renamed to BASE.data  <- stop: done by the next start
 *
 * The generation in the head of .meta alone says which values are the segment's, and the rename of
 * .meta is the one moment at which that changes. The log shows the new segment when that rename is
 * stable, so that nobody sees what a power loss takes back. Who has the old one open keeps it: it
 * goes to plog->gone, as what retention removes.
 *
 * Beforehand all of the log must be synced, nothing of the segment may be put back, and no recovery
 * point lie in it: see cleaning.c.
 */
#ifndef TOPICFS_STORE_REWRITE_H
#define TOPICFS_STORE_REWRITE_H

#include "store/log/clean.h"
#include "store/log/segment.h"

struct rewrite {
	struct plog *p;
	struct segment *seg; /* being written; owned until it is the log's; NULL: none */
	struct clean_out out;
	uint64_t meta_done, data_done; /* written so far */
};

void rewrite_init(struct rewrite *w, struct plog *p);
/* Frees memory and closes descriptors; files stay as they are. */
void rewrite_fini(struct rewrite *w);
/* Makes the files that are to take the place of old's. Of `as` base_pos, prev_max_ts_ms and
 * created_ms count. old->generation is not the last one that there can be. */
MUST_CHECK int rewrite_begin(struct rewrite *w, const struct segment *old,
			     const struct segment_head *as);
/* Writes what stands in w->out. */
MUST_CHECK int rewrite_flush(struct rewrite *w);
/* All is written: the index of the old descriptions must not stand beside the new ones. */
MUST_CHECK int rewrite_end(struct rewrite *w, struct segment *old);
/* *ret_begun: the names may have changed, and only rewrite_replace() leads on. */
MUST_CHECK int rewrite_commit(struct rewrite *w, const struct segment *old, bool *ret_begun);
/* The log has the new segment in old's place, and the caller a reference to it, instead of that to
 * old: *seg. An error of the disk: to be tried again, but for -EIO. */
MUST_CHECK int rewrite_replace(struct rewrite *w, struct segment **seg);
/* Before rewrite_commit(): the new files go. What cannot be removed is by the next start. */
MUST_CHECK int rewrite_forget(struct rewrite *w);

#endif
