/*
 * Collects the corrupt locations that reads have found, for the log and for topicfs_damage_total.
 * Each location is reported once, however often it is read. Readers add locations through
 * plog_set_fault(), and the store reports them.
 */
#ifndef TOPICFS_STORE_DAMAGE_H
#define TOPICFS_STORE_DAMAGE_H

#include "lib/base/buf.h"

/* Locations beyond this number are not reported. */
#define DAMAGE_PLACES_MAX 4096U

struct damage {
	struct buf places; /* the hash of each known location */
	struct buf untold; /* unreported entries: object and message, each with a NUL */
	size_t told;	   /* bytes of `untold` already returned */
	unsigned untold_cnt;
};

void damage_fini(struct damage *d);
/* Records a location. `place` is a hash of its file and position. If memory runs out, the location
 * is recorded the next time it is found. */
void damage_put(struct damage *d, uint64_t place, const char *object, const char *message);
/* Returns the next unreported entry, or false if there is none. Both strings are borrowed until the
 * next call. */
bool damage_next(struct damage *d, const char **ret_object, const char **ret_sentence);
/* Moves the unreported entries of `from` to d. */
void damage_take(struct damage *d, struct damage *from);
/* Discards all but the first place_cnt locations. The discarded ones must still be unreported.
 * Recovery uses this because it detects a torn tail by checksum failures, which are not
 * corruption. */
void damage_forget(struct damage *d, size_t place_cnt);
static inline size_t damage_place_cnt(const struct damage *d)
{
	return d->places.len / 8;
}

#endif
