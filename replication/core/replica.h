/*
 * The state machine of one replica: its role, the in-sync replicas (ISR) and the high watermark. It
 * does no I/O and reads no clock. The caller owns the log, and passes in the facts about it that a
 * decision needs.
 *
 *   follower                                  leader
 *      │  fetch: log end E, last epoch K,       │
 *      │  synced to S, high watermark W ───────▶│  replica_on_fetch(): do the logs match at E?
 *      │                                        │  No: respond with where epoch K ended.
 *      │                                        │  Yes: the follower has all records before E,
 *      │◀────── batches from E, high watermark  │  so the high watermark may rise.
 *   replica_on_answer(), append, fetch again
 *
 * The *high watermark* is the end of the readable records: the smallest log end in the ISR. A write
 * with acks=all is acknowledged when the high watermark covers it. The followers have the records
 * by then, but learn a moment later that they are committed. A request for the end offset waits for
 * that update (replica_is_unsure()). Every in-sync mount therefore shows all acknowledged writes
 * without asking another broker.
 *
 * If the topic syncs, the leader requests a sync in each response that carries records. The high
 * watermark then also waits for the syncs of the ISR, except for as many members as the metadata's
 * *slack* allows. A plain write() returns earlier, when its records are *replicated* to the memory
 * of the ISR. That is a *promise* that readers will see them, so the leader's readers also wait for
 * the high watermark.
 *
 * With flush.messages=N, the leader requests a sync after every N records. N = 1 implies syncing.
 *
 * The rules were tested with a model, which lost or duplicated a record without any one of them,
 * however minor it looks. docs/internals/replication.md explains them.
 */
#ifndef TOPICFS_REPLICATION_REPLICA_H
#define TOPICFS_REPLICATION_REPLICA_H

#include "lib/base/assert.h"
#include "lib/base/limits.h"

#include <stdint.h>

/* A partition's replicas, according to the metadata. */
struct replica_set {
	uint32_t leader;  /* node; 0: none */
	int32_t epoch;	  /* rises with each leader, and when a replica is added */
	uint32_t version; /* rises with each change of v, except for is_live and is_lagging */
	unsigned min_insync;
	unsigned cnt;
	struct replica_member {
		/* of its registration; messages from earlier ones are ignored */
		uint64_t incarnation;
		uint32_t node;
		bool in_sync;
		bool is_marked;	 /* it may have lost records, and has not caught up since */
		bool has_synced; /* it is marked, but has kept all that it had synced */
		bool is_live;
		bool is_lagging; /* this broker has put it on probation */
		bool is_leased;	 /* it has left the ISR, and its readers may not know that yet */
		bool is_moving;	 /* it replaces a leaving replica, and has never been in sync */
	} v[REPLICA_MAX];
	bool awaits_flush;    /* the metadata waits for REPLICA_FLUSHED */
	bool elects_survivor; /* members with has_synced may be elected without the others */
	/* At most `slack` members have not synced a committed record. While it is above 0, only
	 * REPLICA_QUORUM shrinks the ISR. The leader lowers it to wanted_slack. */
	uint8_t slack, wanted_slack;
	/* The records before this offset are deleted, unless they have a later epoch. */
	int32_t trim_epoch;
	int64_t trim_offset;
};

/* A follower's fetch request. */
struct replica_fetch {
	uint32_t node;
	uint64_t incarnation;
	int32_t epoch; /* the leader epoch that the follower knows */
	int64_t end;
	int32_t last_epoch; /* of the record before end; -1: there is none */
	int64_t stable;	    /* the follower's log is synced up to here */
	int64_t watermark;
	int64_t want_stable; /* the highest sync request that the follower has seen */
	bool is_full;	     /* the follower's disk is full */
	bool is_unread;	     /* it has no readers, so its high watermark may lag */
};

/* The leader's response to a fetch. */
struct replica_answer {
	int32_t epoch; /* this and the next two echo the fetch, and must still match */
	int64_t end;
	int32_t last_epoch;
	bool is_cut;	     /* the logs have diverged, so the follower must truncate */
	int32_t cut_epoch;   /* the leader's newest epoch that is not above last_epoch */
	int64_t cut_end;     /* the end offset of cut_epoch */
	int64_t cut_gap;     /* the offsets from cut_end on that compaction has removed */
	int64_t watermark;   /* -1: the leader does not report one yet */
	int64_t start;	     /* of the leader's log */
	uint64_t start_pos;  /* the position of start, filled in by the caller */
	int64_t want_stable; /* a client waits for a sync up to here; 0: none */
	bool is_beside;	     /* only an update: the fetch stays pending and must not be resent */
	bool is_patient;     /* the next fetch may wait until the records are synced */
};

/* All but `slack` of these replicas have synced every committed record. */
struct replica_quorum {
	uint8_t members; /* bits by index in the set */
	uint8_t slack;
};

/* A leader's proposal to change the ISR or to transfer leadership. It takes effect if the epoch and
 * version still match, even if the node has died in the meantime. */
struct replica_proposal {
	int32_t epoch;
	uint32_t version; /* of the set that the proposal is based on */
	uint32_t node;
	/* REPLICA_JOIN also says that a marked member has caught up. */
	enum {
		REPLICA_JOIN,
		REPLICA_DROP,
		REPLICA_LEAD,
		REPLICA_FLUSHED, /* every ISR member has synced every committed record */
		REPLICA_TRIM,	 /* the records before `offset` are deleted */
		REPLICA_QUORUM,	 /* `quorum` holds, and replaces the ISR and its slack */
	} what;
	int64_t offset;
	struct replica_quorum quorum;
};

/* The leader's view of a follower. */
struct replica_peer {
	int64_t end, stable; /* from its last fetch; -1: unknown */
	/* The follower's next catch-up target: the state of the leader's log at goal_ms. */
	int64_t goal_end, goal_stable, goal_ms;
	bool is_late;	 /* it did not reach the target in time */
	bool is_full;	 /* from its last fetch */
	bool is_pending; /* proposed for the ISR, and already treated as a member */
};

struct replica {
	uint32_t self;
	uint64_t incarnation; /* of self */
	int64_t lag_ms;	      /* replica.lag.time.max.ms */
	struct replica_set set;
	struct replica_peer *peers; /* borrowed; leader only; indexed like set.v */
	int64_t start, end, stable; /* of the local log; end is -1 until it is open */
	int64_t elected_end;	    /* leader only: the log end at its election */
	int64_t watermark;
	/* Leader only: all in-sync replicas have these records, and a writer has been told so. */
	int64_t replicated, promised;
	int64_t synced;	     /* leader only: all in-sync replicas have synced up to here */
	int64_t want_stable; /* see struct replica_answer */
	int64_t flush_cnt;   /* flush.messages; 0: unlimited */
	bool syncs;	     /* only synced records are committed */
	bool is_full;	     /* the local disk is full */
	int64_t proposed_ms; /* when the pending proposal was last sent; INT64_MIN: none */
	/* Leader only: implies each quorum that it has wanted to propose for this set's version. */
	struct replica_quorum next;
};

/* Initializes a replica that knows neither the metadata nor its log yet. */
void replica_init(struct replica *r, uint32_t self, uint64_t incarnation, int64_t lag_ms);
/* Applies new metadata. The caller must not pass an older version afterwards. `peers` has s->cnt
 * elements and replaces r->peers, which may be the same array. It may be NULL unless this replica
 * leads. */
void replica_on_set(struct replica *r, const struct replica_set *s, struct replica_peer *peers,
		    int64_t now_ms);

/* Clears is_leased. Returns whether a member had it. */
bool replica_end_leases(struct replica *r);

/* Returns NULL if the node has no replica. */
const struct replica_member *replica_member(const struct replica_set *s, uint32_t node);
bool replica_set_equals(const struct replica_set *a, const struct replica_set *b);
/* Whether enough replicas are in sync. If not, the leader's high watermark may be too low. */
bool replica_set_can_commit(const struct replica_set *s);
/* Whether the controller must compare the logs to elect a leader. */
bool replica_set_needs_claims(const struct replica_set *s);
/* Whether the new leader was elected although it may lack committed records. */
bool replica_set_may_lose(const struct replica_set *old, const struct replica_set *s);

static inline bool replica_leads(const struct replica *r)
{
	return r->set.leader == r->self;
}

/* Reports the range of the local log and how far it is synced. Call it after opening the log, and
 * after each append, sync, truncation and deletion by retention. */
void replica_on_log(struct replica *r, int64_t start, int64_t end, int64_t stable);
/* Raises the high watermark to a value from the leader or from the previous run, but not past the
 * local log end. */
void replica_on_watermark(struct replica *r, int64_t watermark);
/* Whether to sync the local log now, because a client waits for that or because the replica must be
 * synced to rejoin the ISR. */
bool replica_wants_sync(const struct replica *r);

/* Applies a change of the settings sync and flush.messages. */
void replica_on_flush(struct replica *r, bool syncs, int64_t flush_cnt);

/* Reports whether the local disk is full. A replica with a full disk gives up leadership and leaves
 * the ISR, provided that enough others remain. */
void replica_on_disk(struct replica *r, bool is_full);

/* Whether records past the high watermark may be committed, so that it is about to rise. */
bool replica_is_unsure(const struct replica *r);

/*
 * Checks whether an append is accepted now. Returns 0 or:
 *
 *   -EROFS         too few replicas are in sync; *ret_insync is their number
 *   -ENOSPC        there are enough replicas, but too many have a full disk
 *   -EAGAIN        the local disk is full, and another replica is about to become leader; or
 *                  a replica on probation is needed, and may be about to rejoin
 *   -EHOSTUNREACH  this broker is not the leader
 */
MUST_CHECK int replica_check(const struct replica *r, unsigned *ret_insync);

/* ---- Leader ---- */

/* The number of ISR members that are healthy: alive, not marked and not lagging. */
unsigned replica_sound_cnt(const struct replica *r);
/*
 * Handles a fetch. Returns false if it must be ignored, because it has the wrong epoch or
 * registration or this broker is not the leader.
 *
 * own_epoch is the epoch of the local record before f->end, or of the next record if compaction has
 * removed that one. It is -1 if there is no such record or the log ends earlier. cut_epoch and
 * cut_end describe f->last_epoch as in struct replica_answer (-1 and the log start if there is no
 * such epoch). They are used only if own_epoch differs from f->last_epoch.
 *
 * Unless the response orders a truncation, the caller adds batches from f->end or from the log
 * start.
 */
bool replica_on_fetch(struct replica *r, int64_t now_ms, const struct replica_fetch *f,
		      int32_t own_epoch, int32_t cut_epoch, int64_t cut_end,
		      struct replica_answer *ret);
/* Whether to pass a pending fetch to replica_on_fetch() again: there are new batches, a new high
 * watermark or a sync request, or the fetch has become invalid. */
bool replica_has_news(const struct replica *r, const struct replica_fetch *f);
/* Whether the follower gets records. With a full disk, only if it is in the ISR or needed there. */
bool replica_is_fed(const struct replica *r, const struct replica_fetch *f);
/* Whether only the high watermark is new, so that it can be sent while the fetch stays pending. */
bool replica_is_beside(const struct replica *r, const struct replica_fetch *f);
/* Gets the next proposal, if any. A proposal is repeated every 500 ms until the metadata has a
 * newer version. Call this after each event and at replica_deadline(). */
bool replica_propose(struct replica *r, int64_t now_ms, struct replica_proposal *ret);
/* When to call replica_propose() again. INT64_MAX: not before the next event. */
int64_t replica_deadline(const struct replica *r);
/* Reports that a follower cannot make progress. If it is behind, it counts as lagging at once. */
void replica_on_stuck(struct replica *r, uint32_t node);
/* Records that a client waits for all in-sync replicas to sync up to `end`. */
void replica_want_stable(struct replica *r, int64_t end);
/* Whether all in-sync replicas have the records before `end`. If so, they count as promised. */
bool replica_promise(struct replica *r, int64_t end);
/* The end of the records that fsync() may acknowledge. With slack, all committed ones are synced.
 */
static inline int64_t replica_stable_end(const struct replica *r)
{
	return r->set.slack ? r->watermark : r->synced;
}
/* Whether flush.messages allows the records before `end` to be acknowledged. */
static inline bool replica_is_flushed(const struct replica *r, int64_t end)
{
	return !r->flush_cnt || end - r->synced < r->flush_cnt;
}

/* ---- Follower ---- */

/* Whether the follower is in sync, and knows that all its records are committed. */
bool replica_has_all(const struct replica *r);
/* Builds the next fetch. Call it after each response, sync, metadata change and fetch timeout.
 * last_epoch is the epoch of the last local record. Returns false if there is no leader to fetch
 * from. */
bool replica_fetch(const struct replica *r, int32_t last_epoch, struct replica_fetch *ret);
/*
 * Handles a fetch response. Returns -1 if it must be ignored, and otherwise the offset at which the
 * local log must end; the caller truncates to it. If that is a->start, no local record is known to
 * match the leader's, so the caller empties the log and restarts it there.
 *
 * own_end is the end of the newest local epoch that is not above a->cut_epoch, or the log start if
 * there is none.
 *
 * If a->is_cut is false, the caller then appends the batches of the response, and calls
 * replica_on_log() and replica_on_watermark().
 */
int64_t replica_on_answer(struct replica *r, const struct replica_answer *a, int32_t last_epoch,
			  int64_t own_end);

#endif
