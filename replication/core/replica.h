/*
 * One copy of a partition: leader or follower, the in-sync set, the high watermark.
 *
 * A pure state machine, without I/O and clock. The log itself is the caller's: where a decision
 * depends on it, what the log says is an argument.
 *
 *   follower                                   leader
 *      │  fetch: my log ends at E, its last       │
 *      │  record is of epoch K, stable to S,      │  replica_on_fetch(): has it the same record
 *      │  I know the watermark W ────────────────▶│  there? No: "cut", and where epoch K ended
 *      │                                          │  here. Yes: it has all up to E, so the
 *      │◀──────────── batches from E on, watermark │  watermark may rise
 *   replica_on_answer(), append, fetch again
 *
 * The *high watermark* is the end that may be read: the smallest end in the in-sync set. A writer
 * with acks=all is answered when it covers its records. The others have them then, and learn a
 * moment later that they are committed: who is asked for an end meanwhile waits for that
 * (replica_is_unsure()), so every mount in sync shows what was answered, and asks nobody.
 *
 * The rules were searched by a model, and each one that looks like a detail is there because a
 * record was lost or doubled without it: docs/cluster.md has them.
 */
#ifndef TOPICFS_REPLICATION_REPLICA_H
#define TOPICFS_REPLICATION_REPLICA_H

#include "base/assert.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stdint.h>

/* What the metadata say of a partition. */
struct replica_set {
	uint32_t leader;  /* node; 0: none */
	int32_t epoch;	  /* rises with each leader, and when a replica is added */
	uint32_t version; /* rises with each change of v, but of is_live */
	unsigned min_insync;
	unsigned cnt;
	struct replica_member {
		uint32_t node;
		uint64_t incarnation; /* of its registration: what an earlier one said is void */
		bool in_sync;
		bool is_marked; /* it may have lost something, and has not caught up since */
		bool is_live;
	} v[REPLICA_MAX];
};

/* What a follower asks for. */
struct replica_fetch {
	uint32_t node;
	uint64_t incarnation;
	int32_t epoch; /* of the leader that it knows */
	int64_t end;
	int32_t last_epoch; /* of the record before end; -1: there is none */
	int64_t stable;	    /* its log is on stable storage up to here */
	int64_t watermark;
	int64_t want_stable; /* it knows that somebody waits for this much to be so */
	bool is_full;	     /* its disk is */
};

/* What a leader answers. */
struct replica_answer {
	int32_t epoch; /* as in the fetch, as are the next two: it counts for these only */
	int64_t end;
	int32_t last_epoch;
	bool is_cut;	     /* the logs differ there: */
	int32_t cut_epoch;   /* the newest epoch here that is not above last_epoch, */
	int64_t cut_end;     /* and where it ended */
	int64_t watermark;   /* -1: the leader does not tell one yet */
	int64_t start;	     /* of the leader's log, */
	uint64_t start_pos;  /* and its position, which the caller fills in */
	int64_t want_stable; /* somebody waits for this much to be on stable storage; 0: nobody */
	bool is_beside;	     /* the fetch waits on, for records: it is not to be sent again */
};

/* A change of the in-sync set, or of itself, that a leader wants. It is made if epoch and version
 * are still those of the set, also if the node has died meanwhile. */
struct replica_proposal {
	int32_t epoch;
	uint32_t version; /* that it was decided on */
	uint32_t node;
	/* REPLICA_JOIN also says that a marked member has caught up. */
	enum { REPLICA_JOIN, REPLICA_DROP, REPLICA_LEAD } what;
};

/* What a leader knows of a follower. */
struct replica_peer {
	int64_t end, stable; /* as its last fetch said; -1: not known */
	/* What it is to have next, and since when: the state of the log here at that time. */
	int64_t goal_end, goal_stable, goal_ms;
	bool is_late;	 /* it takes too long for that */
	bool is_full;	 /* as its last fetch said */
	bool is_pending; /* it was proposed to take it back, and it is counted already */
};

struct replica {
	uint32_t self;
	uint64_t incarnation; /* of self */
	int64_t lag_ms;	      /* replica.lag.time.max.ms */
	struct replica_set set;
	struct replica_peer peers[REPLICA_MAX]; /* a leader's; as set.v */
	int64_t start, end, stable;		/* of the own log; end -1: it is not open yet */
	int64_t elected_end;			/* a leader's: of its log when it was elected */
	int64_t watermark;
	int64_t synced;	     /* a leader's: every member in sync has that much stable */
	int64_t want_stable; /* see struct replica_answer */
	bool is_full;	     /* the own disk is */
	int64_t proposed_ms; /* when the present proposal was told last; INT64_MIN: none is */
};

/* Nothing is known yet: neither metadata nor the log. */
void replica_init(struct replica *r, uint32_t self, uint64_t incarnation, int64_t lag_ms);
/* The metadata say something new. Sets of older versions are not given any more. */
void replica_on_set(struct replica *r, const struct replica_set *s, int64_t now_ms);

static inline bool replica_leads(const struct replica *r)
{
	return r->set.leader == r->self;
}

/* The own log goes from start to end now, and is stable up to there: when it was opened, and after
 * appends, syncs, cuts and retention. */
void replica_on_log(struct replica *r, int64_t start, int64_t end, int64_t stable);
/* What a leader's answer said, or what was kept over a restart: it counts as far as the own log
 * goes. */
void replica_on_watermark(struct replica *r, int64_t watermark);
/* Whether the own log is to be synced now: somebody waits for that, or this copy is to be taken
 * back into the set, for which it has to be stable. */
bool replica_wants_sync(const struct replica *r);

/* Whether the own disk is full. A copy with such a disk neither leads nor is in sync, where there
 * are enough others. */
void replica_on_disk(struct replica *r, bool is_full);

/* Whether more may be committed than the watermark says, so that a moment later it says more. */
bool replica_is_unsure(const struct replica *r);

/*
 * Whether an append is taken now: 0; -EROFS: too few are in sync, with how many in *ret_insync;
 * -ENOSPC: there are enough, but too many disks are full; -EAGAIN: the own one is, and another
 * member is about to lead; -EHOSTUNREACH: another broker leads, or none.
 */
MUST_CHECK int replica_check(const struct replica *r, unsigned *ret_insync);

/* ---- A leader ---- */

/* Members that are in sync in fact: alive, whole and keeping pace. */
unsigned replica_sound_cnt(const struct replica *r);
/*
 * A fetch came. False: it is void (of another epoch or registration, or this one does not lead).
 * own_epoch: of this log's record before f->end, or of the next one where compaction has removed
 * that; -1: there is none, or the log ends before.
 * cut_epoch, cut_end: of f->last_epoch, as struct replica_answer has them (-1 and the log's start:
 * there is none); looked at only where own_epoch is not f->last_epoch.
 * Where the answer is no cut, the caller adds batches from f->end on, or from the log's start.
 */
bool replica_on_fetch(struct replica *r, int64_t now_ms, const struct replica_fetch *f,
		      int32_t own_epoch, int32_t cut_epoch, int64_t cut_end,
		      struct replica_answer *ret);
/* Whether a fetch that was kept, since there was nothing new, is to be given to replica_on_fetch()
 * again: there are batches, a watermark, something to be made stable, or it is void now. */
bool replica_has_news(const struct replica *r, const struct replica_fetch *f);
/* Whether it is sent records: for a full disk only where it is, or has to be, in sync. */
bool replica_is_fed(const struct replica *r, const struct replica_fetch *f);
/* Whether that can be told beside, and the fetch goes on waiting: only the watermark is new. */
bool replica_is_beside(const struct replica *r, const struct replica_fetch *f);
/* The next change of the in-sync set that is wanted; each is told again every 500 ms until the
 * metadata have a newer version. Call it when something came, and at replica_deadline(). */
bool replica_propose(struct replica *r, int64_t now_ms, struct replica_proposal *ret);
/* When replica_propose() wants to be asked again; INT64_MAX: not before something comes. */
int64_t replica_deadline(const struct replica *r);
/* Somebody waits until `end` is on stable storage everywhere. */
void replica_want_stable(struct replica *r, int64_t end);

/* ---- A follower ---- */

/* What to ask the leader for now: after each answer, after each sync, when the metadata have
 * changed, and when no answer comes. last_epoch: of the own record before the end. False: there is
 * nobody to ask. */
bool replica_fetch(const struct replica *r, int32_t last_epoch, struct replica_fetch *ret);
/*
 * An answer came. -1: it is void. Else where the own log has to end first: it is cut to there. At
 * a->start nothing here is known to be the same: a log that is not empty there is emptied, and
 * begins anew there.
 * own_end is the end of the newest own epoch that is not above a->cut_epoch; the log's start: there
 * is none.
 * Then, if a->is_cut is false, the batches that came with it are appended, and replica_on_log() and
 * replica_on_watermark() called.
 */
int64_t replica_on_answer(struct replica *r, const struct replica_answer *a, int32_t last_epoch,
			  int64_t own_end);

#endif
