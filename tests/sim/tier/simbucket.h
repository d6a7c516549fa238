/*
 * A model object store in virtual time (store/tier/bucket.h). Any number of clients share one
 * store. The same seed and the same calls give the same results.
 *
 * A request takes effect at a random time between its submission and its response, so requests
 * overtake each other. The model reports what the real client reports after its last retry.
 *
 * The model aborts if a key is invalid, or if two PUTs ever carry different contents for one key.
 */
#ifndef TOPICFS_TESTS_SIMBUCKET_H
#define TOPICFS_TESTS_SIMBUCKET_H

#include "store/tier/bucket.h"

struct simbucket;
struct simdisk;

/* Each `one_in` is the inverse of a probability per request, and 0 disables that fault. */
struct simbucket_faults {
	int64_t min_us, max_us; /* the time until the response */
	unsigned slow_one_in;	/* the response takes up to slow_us longer */
	int64_t slow_us;
	unsigned error_one_in; /* -EHOSTUNREACH, without any effect */
	unsigned lost_one_in;  /* -EHOSTUNREACH, after the request has taken effect */
	/* -EHOSTUNREACH, but a PUT or DELETE takes effect up to late_us afterwards. If late_us is
	 * set, the same can happen to a request that is cancelled or whose client has died. */
	unsigned late_one_in;
	int64_t late_us;
	int64_t stale_us;  /* a listing may not show a PUT or DELETE for this long */
	unsigned page_cnt; /* keys per page of a listing */
	/* An outage: new requests have no effect, and fail with this error. 0 ends it. */
	int outage_err;
};

/* Borrows the clock. If now_us is NULL, the store has a clock that simbucket_run() advances. The
 * store starts without faults, and responds within 1 to 5 ms. */
struct simbucket *simbucket_new(uint64_t seed, const int64_t *now_us);
/* Accepts NULL. All clients must have disconnected. */
void simbucket_free(struct simbucket *s);
/* The caller may change the faults at any time. A change applies to later requests. */
struct simbucket_faults *simbucket_faults(struct simbucket *s);
/* Enables every kind of fault except an outage, with rates that the seed chooses. */
void simbucket_shake(struct simbucket *s);
/* Ends all faults and holds. Late requests take effect now, and listings become current. */
void simbucket_heal(struct simbucket *s);
/* From now on, requests of this kind whose key contains `part` stay in flight. */
void simbucket_hold(struct simbucket *s, enum bucket_op op, const char *part);
unsigned simbucket_held_cnt(const struct simbucket *s);
/* Ends the hold. The held requests take effect, even if their clients have died. */
void simbucket_release(struct simbucket *s);

/* ---- Clients ---- */

struct bucket *simbucket_connect(struct simbucket *s);
/* The client has died. Its requests get no response, and later ones have no effect. */
void simbucket_cut(struct bucket *b);
/* The client dies as soon as this disk has stopped (simdisk_stop_after()). */
void simbucket_tie(struct bucket *b, const struct simdisk *disk);
/* Frees the client. Its requests in flight are not touched, and may still take effect. */
void simbucket_disconnect(struct bucket *b);
/* Returns the time of the client's next response, or INT64_MAX. */
int64_t simbucket_due_us(const struct bucket *b);
/* Completes the client's requests that are due, and returns their number. */
unsigned simbucket_step(struct bucket *b);
/* Advances the store's own clock until the client has only held requests. */
void simbucket_run(struct bucket *b);

/* ---- Inspection and damage. None of these counts as a request. ---- */

/* Returns the number of requests from all clients. BUCKET_OP_CNT selects all kinds. */
uint64_t simbucket_request_cnt(const struct simbucket *s, enum bucket_op op);
/* Returns the object's bytes, or NULL. They are valid until the next call. */
const struct buf *simbucket_find(struct simbucket *s, const char *key);
/* Returns the first key above `after` (NULL: the first of all), or NULL. The store owns it. */
const char *simbucket_next(struct simbucket *s, const char *after);
/* Returns the number of objects whose key contains `part`. */
unsigned simbucket_object_cnt(struct simbucket *s, const char *part);
/* These require that the object exists. Flipping the same bits again repairs it. */
void simbucket_flip(struct simbucket *s, const char *key, size_t pos, uint8_t mask);
void simbucket_truncate(struct simbucket *s, const char *key, size_t len);
void simbucket_remove(struct simbucket *s, const char *key);

#endif
