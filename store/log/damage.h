/*
 * Damaged places that were met, each of them once however often it is read: for the log and for
 * topicfs_damage_total. Whoever meets one notes it (plog_set_fault); the store tells it.
 */
#ifndef TOPICFS_STORE_DAMAGE_H
#define TOPICFS_STORE_DAMAGE_H

#include "base/buf.h"

/* More places are not told: by then nobody counts. */
#define DAMAGE_PLACES_MAX 4096U

struct damage {
	struct buf places; /* what is known: a hash each */
	struct buf
		untold; /* of each that nobody has been told yet: object and sentence, with NULs */
	size_t told;	/* so much of untold was given */
	unsigned untold_cnt;
};

void damage_fini(struct damage *d);
/* place: a hash of file and position. Without memory it is noted when it is met again. */
void damage_put(struct damage *d, uint64_t place, const char *object, const char *sentence);
/* The next one that was not told; both texts are borrowed until the next call. False: no more. */
bool damage_next(struct damage *d, const char **ret_object, const char **ret_sentence);
/* Takes over what `from` has noted and nobody was told. */
void damage_take(struct damage *d, struct damage *from);
/* Forgets what was noted since there were so many places. For recovery, which finds a torn tail by
 * what does not hold in it. Nothing was told meanwhile. */
void damage_forget(struct damage *d, size_t place_cnt);
static inline size_t damage_place_cnt(const struct damage *d)
{
	return d->places.len / 8;
}

#endif
