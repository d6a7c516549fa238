/*
 * One partition of a work queue (docs/internals/coordinators.md#queues). This is a pure state
 * machine.
 *
 * Every record below `start` is done. The caller *scans* the later records in offset order, and
 * each one that is not done yet goes through these states:
 *
 *                  deliver-at has passed        its key is free             queue_lease()
 *     scanned ---> delayed ------------> blocked -----------> ready ------------------> leased
 *                                                               ^                        | | |
 *                                                               +--- backoff <-----------+ | |
 *                                                                      released, expired   | |
 *     done <--- queue_on_letter() --- dead <--- rejected, or no deliveries left -----------+ |
 *       ^------------------------------------ queue_accept() --------------------------------+
 *
 * After an expiry, queue_accept_late() can finish the record until it is leased again or dead.
 *
 * With order=key, a record holds its key from `ready` until it is done.
 *
 * The stored state is `start` and the *chunks* (queue_record.h). They say which records are done,
 * and how often the others were delivered. Everything else is rebuilt by scanning the log, except
 * for the leases. A chunk has those of named holders, and other holders reclaim theirs before the
 * first scan.
 *
 * Due times use the wall clock, and leases the monotonic clock. Memory comes from lib/base/fund.h.
 */
#ifndef TOPICFS_GROUPS_QUEUE_H
#define TOPICFS_GROUPS_QUEUE_H

#include "daemon/coordinators/core/redrive_marks.h"
#include "lib/base/buf.h"
#include "lib/base/list.h"

/* The scan stops while this many records of a partition are delayed, blocked, or wait for their
 * dead letters. */
#define QUEUE_LOOKAHEAD_MAX (1U << 21)
/* Without any spare memory, a partition still tracks this many waiting and delivered records. */
#define QUEUE_ROOM_MIN 32U
/* The number of offsets in the bitmap of one chunk. */
#define QUEUE_CHUNK_LEN 512
/* No stored offset is higher, so that adding the length of a chunk cannot overflow. */
#define QUEUE_OFFSET_MAX (INT64_C(1) << 62)
/* A record that has failed this often is a poison job. */
#define QUEUE_POISON_CNT 3U
/* While a partition's reasons take more memory, only a record's last failure keeps a new one. */
#define QUEUE_REASONS_MAX (4U << 20)
/* A partition remembers this many runs of dead letters, and stores the last QUEUE_LETTERS_STORED.
 */
#define QUEUE_LETTERS_MAX 4096U
#define QUEUE_LETTERS_STORED 32U

struct queue_settings {
	bool is_ordered;	/* order=key */
	int64_t max_deliveries; /* 0: no limit */
	int64_t backoff_ms;
	int64_t max_leases;
};

struct queue_time {
	int64_t wall_ms, mono_ms;
};

/* The owner of leases, in any number of partitions. */
struct queue_holder {
	struct list leases; /* queue_entry.of_holder, the oldest first */
	uint32_t cnt;
	void *owner;	  /* for the caller */
	const char *name; /* borrowed; if set, the leases are stored under this name */
	int64_t end_ms;	  /* monotonic; if not 0, no lease lasts longer */
};

/* The stored format uses these values. */
enum queue_state { QUEUE_WAITING, QUEUE_LEASED, QUEUE_DEAD };

struct queue_lease {
	uint64_t token;
	uint64_t mark;	     /* for the holder: the stream position at which the record ends */
	int64_t duration_ms; /* 0: the lease does not expire */
	/* For the holder: the process that took the record, and its node. Not stored. */
	int32_t pid;
	uint32_t node;
};

/* Why records were released or rejected. */
struct queue_reason {
	uint32_t refs, len;
	char text[];
};

/* A record that was delivered and is not done. Only the queue changes it. */
struct queue_entry {
	struct queue *queue;
	int64_t off;
	uint32_t deliveries;
	enum queue_state state;
	int64_t due_ms; /* WAITING: the end of its backoff */
	/* These two are valid if is_known. */
	int64_t since_ms;
	uint64_t key;
	bool is_known; /* it was scanned, reclaimed or dead, so the scan skips it */
	bool holds_key;
	bool is_counted;  /* the stored state has its delivery count */
	bool has_expired; /* its last lease has expired; not stored */
	/* LEASED. The holder is NULL if the lease was loaded and has not been reclaimed. */
	struct queue_holder *holder;
	struct queue_lease lease;
	int64_t expiry_ms;
	int64_t leased_ms, renewed_ms; /* monotonic; both start again with a new coordinator */
	struct list of_holder;
	struct list link;	     /* queue.leases or queue.dead */
	struct queue_reason *reason; /* a ref; the last one that was given, or NULL */
	char *holder_name; /* owned; set from the load of a stored lease until queue_restore() */
};

/* A record in a heap. `key` is the hash of its key, or 0 if it has none. */
struct queue_item {
	int64_t off;
	int64_t time_ms; /* the later of its timestamp and its due time */
	uint64_t key;
};

struct queue_heap {
	struct queue_item *v; /* owned */
	uint32_t cnt, cap;
	uint32_t done_cnt; /* items that were accepted late; the first item is never one of them */
	bool is_by_time;   /* otherwise by offset */
};

/* The keys that records hold, and the records that wait for them (queue_keys.c). */
struct queue_keys {
	struct queue_key *slots;      /* owned */
	struct queue_waiter *waiters; /* owned */
	uint32_t cnt, cap;
	uint32_t waiter_cnt, waiter_top, waiter_cap, free_waiter;
};

/* The caller may read the fields up to `ready`. */
struct queue {
	int64_t start;
	int64_t top;   /* no state refers to this offset or a later one */
	int32_t epoch; /* no record below `top` had a higher leader epoch; -1: unknown */
	uint64_t letter_cnt;
	uint32_t lease_cnt, dead_cnt, entry_cnt;
	uint32_t lookahead_max, entry_max; /* see queue_set_room() */
	struct queue_heap ready;

	const struct queue_settings *set; /* borrowed */
	int64_t scan;			  /* the records before this offset are scanned */
	int64_t done_cnt;		  /* at or after `start` */
	int64_t expiry_ms;		  /* no lease expires earlier */
	struct queue_heap delayed;
	uint32_t backoff_cnt; /* its items that have an entry */
	struct queue_keys keys;
	struct list leases, dead;
	bool has_lost_letters;	     /* `letters` has shrunk since it was stored */
	struct marks letters;	     /* the offsets of the last dead letters */
	struct queue_chunk **chunks; /* owned; in offset order */
	uint32_t chunk_cnt, chunk_cap;
	struct list changed; /* the chunks that differ from their stored versions */
	struct buf removed;  /* the int64_t bases of stored chunks that no longer exist */
	bool has_moved;	     /* `start` has changed since it was stored */
	struct queue_reason *last_reason; /* borrowed; the newest one, or NULL */
	size_t reason_bytes;
	const struct queue_entry *poison; /* see queue_poison() */
};

/* Follow with queue_load() for each stored chunk, and then with queue_begin(). */
void queue_init(struct queue *q, const struct queue_settings *set);
/* Also takes the leases from their holders. */
void queue_fini(struct queue *q);
/* `epoch` is that of the record before `start`, or -1. */
void queue_begin(struct queue *q, int64_t start, int32_t epoch);
void queue_holder_init(struct queue_holder *h);

/* ---- Memory ---- */

/* The memory that the queue has allocated. */
uint64_t queue_bytes(const struct queue *q);
/* Limits the look-ahead, and the delivered records that are not done, to about this much each. */
void queue_set_room(struct queue *q, uint64_t bytes);
/* Whether that limit keeps the next ready record from being leased. */
bool queue_lacks_entry(const struct queue *q);

/* ---- Scanning ---- */

/* The next offset to scan. */
int64_t queue_scan_next(struct queue *q);
/* Whether the scan has to wait, because of QUEUE_LOOKAHEAD_MAX or queue_set_room(). */
bool queue_is_full(const struct queue *q);
/* Adds a record at or after queue_scan_next(). The offsets before it have no records. due_ms is its
 * deliver-at time, or 0. */
void queue_scan(struct queue *q, const struct queue_item *item, int64_t due_ms, int32_t epoch,
		int64_t wall_ms);
/* There are no records from queue_scan_next() up to `end`. `epoch` is the leader epoch at the last
 * of these offsets, or -1. */
void queue_scan_gap(struct queue *q, int64_t end, int32_t epoch);
/* Continues the scan at `end`. The records before it stay in the queue, and wait for
 * queue_rescan(). An ordered queue cannot skip records, because it needs their keys. */
void queue_scan_skip(struct queue *q, int64_t end);
/* Starts the scan again. Call this after a change of is_ordered. */
void queue_rescan(struct queue *q);

/* ---- Leases ---- */

/* Gets the ready record with the lowest offset, and the number of its next delivery. Returns false
 * if there is none, or if max_leases is reached. */
bool queue_peek(struct queue *q, int64_t *ret_off, uint32_t *ret_deliveries);
/* The most records of a batch that contains this delivery of a record, if the worker has asked for
 * `limit`. Each retry halves the batch, and the last one is alone. */
uint32_t queue_batch_limit(const struct queue *q, uint32_t deliveries, uint32_t limit);
/* How many records can be leased now. */
uint32_t queue_leasable(const struct queue *q);
/* The next three take the record that queue_peek() has just returned. */
struct queue_entry *queue_lease(struct queue *q, struct queue_holder *h,
				const struct queue_lease *lease, int64_t mono_ms);
/* Compaction has removed the record. */
void queue_drop(struct queue *q);
/* The record cannot be read now. */
void queue_postpone(struct queue *q, int64_t due_ms);

/* Returns NULL if the record is done or was never delivered. */
struct queue_entry *queue_find(const struct queue *q, int64_t off);
bool queue_is_done(const struct queue *q, int64_t off);
/* The first offset at or after `off` that is not done. */
int64_t queue_skip_done(const struct queue *q, int64_t off);
/* Call before queue_release() to say why the delivery has failed. */
void queue_explain(struct queue_entry *e, const char *reason, size_t reason_len);
/* The next five take an entry that has a holder, and may free it. */
void queue_accept(struct queue_entry *e);
/* A negative delay selects the backoff. */
void queue_release(struct queue_entry *e, int64_t delay_ms, int64_t wall_ms);
/* The worker has never seen the record, so the delivery does not count. */
void queue_return(struct queue_entry *e);
/* A negative duration repeats the previous one. */
void queue_renew(struct queue_entry *e, int64_t duration_ms, int64_t mono_ms);
void queue_reject(struct queue_entry *e, const char *reason, size_t reason_len);
/* Whether the record waits for another delivery because the lease with this token has expired. */
bool queue_can_accept_late(const struct queue_entry *e, uint64_t token);
/* Finishes such a record, and frees the entry. This may start the scan again. */
void queue_accept_late(struct queue_entry *e);
/* Moves all leases to another holder. */
void queue_holder_move(struct queue_holder *from, struct queue_holder *to);
/* Moves one lease to another holder, which supplies its mark, pid and node. It keeps its expiry,
 * unless that was the end_ms of its previous holder. */
void queue_hand_over(struct queue_entry *e, struct queue_holder *to,
		     const struct queue_lease *lease);

/* The state of a lease that its holder keeps, to reclaim it from the next coordinator. */
struct queue_claim {
	struct queue_item item;
	uint32_t deliveries;
	int32_t epoch;
	struct queue_lease lease;
};
void queue_claim_of(const struct queue_entry *e, struct queue_claim *ret);
/*
 * Gives the lease to h, and returns whether it did. That succeeds if the lease still exists. If
 * may_restore is set, which requires that nothing was scanned or leased yet, it also succeeds
 * unless the stored state or another claim shows that the lease has ended.
 */
bool queue_reclaim(struct queue *q, struct queue_holder *h, const struct queue_claim *claim,
		   bool may_restore, int64_t mono_ms);

/* The first entry at or after `off` whose stored lease needs queue_restore(), or NULL. */
struct queue_entry *queue_next_stored(const struct queue *q, int64_t off);
/* Gives a stored lease to its holder for its full duration. Call before the first scan. */
void queue_restore(struct queue_entry *e, struct queue_holder *h, int64_t mono_ms);

/* ---- Time ---- */

/* Expires leases, and advances a bounded number of due records. Returns how many leases expired. */
uint32_t queue_tick(struct queue *q, struct queue_time now);
/* The monotonic time of the next queue_tick(), or INT64_MAX. */
int64_t queue_deadline(const struct queue *q, struct queue_time now);

/* ---- Dead letters ---- */

/* Returns a dead record, or NULL. The dead records take turns. */
const struct queue_entry *queue_next_dead(struct queue *q);
bool queue_is_dead(const struct queue *q, int64_t off);
/* Whether the record is known to be done because it has become a dead letter. */
bool queue_is_letter(const struct queue *q, int64_t off);
/* The record's dead letter is stored or, unless is_stored, the record no longer exists. Does
 * nothing if the record is not dead. */
void queue_on_letter(struct queue *q, int64_t off, bool is_stored);

/* ---- Changes of the log ---- */

/* The records before `start` were deleted. Returns how many of them were waiting for a delivery. */
int64_t queue_on_deleted(struct queue *q, int64_t start);
/* The log has lost its records from `end` on. */
void queue_on_truncated(struct queue *q, int64_t end);
/* Discards all leases and acknowledgments. */
void queue_seek(struct queue *q, int64_t start, int32_t epoch);

struct queue_stats {
	int64_t remaining, available, leased, delayed, blocked;
	int64_t age_ms;
};
/* The lease after e in the order of their age, or the oldest for NULL. Returns NULL at the end. */
const struct queue_entry *queue_next_lease(const struct queue *q, const struct queue_entry *e);
/* A record that keeps failing and will be delivered again, or NULL. */
const struct queue_entry *queue_poison(const struct queue *q);
/* Takes constant time. `end` is the end of the log. */
void queue_stats(const struct queue *q, int64_t end, int64_t wall_ms, struct queue_stats *ret);

#endif
