/*
 * What part.c and part_read.c share, and what the broker tells them of the store's events.
 */
#ifndef TOPICFS_DAEMON_PART_IMPL_H
#define TOPICFS_DAEMON_PART_IMPL_H

#include "base/serials.h"
#include "base/stopwatch.h"
#include "replication/part.h"
#include "store/store.h"

#define PART_OWNER 2U /* disk_req.owner of reads that bring bytes into the page cache */

struct kept_save; /* part_watermarks.c */
struct question;  /* part_remote_read.c */

/* Somebody whose token comes back. */
struct part_waiter {
	struct list link;
	struct completion *token;
};

/* What stands in parts.batches; serial 0: nothing that is of use. */
struct part_exported {
	uint64_t serial; /* in parts.replica_serials */
	int32_t epoch;
	int64_t offset, next; /* from there, and up to there */
	int64_t end;	      /* of the log at that time */
};

struct parts {
	struct store *store; /* borrowed */
	struct disk *disk;   /* borrowed */
	struct part_events events;
	int32_t leader_epoch;
	struct list openings;
	/* Why the last -EAGAIN was given: a log is being recovered, it is the turn of others, or
	 * parts_let_go() tells the end of it; else disk->cold says it. */
	struct opening *missing;
	bool is_turn, is_held;
	unsigned opens_left;	 /* of this turn */
	struct list turns, held; /* waiters */
	struct list reads;	 /* of part_fetch(), under way */
	struct stopwatch clock;
	struct histogram appends, syncs;
	/* part_replica.c's */
	struct list replicas, replicas_due;
	struct list replicas_changed; /* others may not know yet what changed of them */
	struct list late;
	struct list unsure; /* part_read_barrier.c's: more may be committed than is known here */
	struct serials replica_serials;
	struct list retired; /* deleted replicas with outstanding operations */
	bool drops_waiters;  /* parts_drop_waiters() */
	bool has_lost;	     /* a replica has lost records since this broker was registered last */
	bool is_new;	     /* cluster_begin_anew() is under way */
	bool has_no_quorum;  /* no controller was heard for broker.session.timeout.ms */
	bool is_rejoining;   /* mounted with saved metadata, and not registered yet */
	struct buf batches;  /* on their way to another broker */
	struct part_exported exported;
	int64_t lag_ms, timeout_ms, mono_ms, mono_us, tended_ms;
	unsigned tended_cnt;
	struct {
		uint64_t in_bytes, out_bytes; /* of batches, from and to other brokers */
		uint64_t shrinks, expands;    /* of in-sync sets, while this broker leads */
		uint64_t elections;	      /* it took over a partition */
		uint64_t truncations;
	} copies;		/* counters for metrics */
	int64_t sender;		/* this life of this broker, in replication/core/senders.h */
	struct part_sent again; /* the next append has this, if anything */
	int32_t term;		/* ... and is a producer's, by that; -1: a mount's */
	struct list trimmings;	/* part_trim.c's */
	unsigned waiting_cnt;	/* writers that wait for other brokers */
	/* part_append_serve.c's: leadership confirmations are numbered from 1 */
	struct {
		uint64_t wanted, proposed, done;
		bool is_in_flight;
	} confirmations;
	/* part_remote_read.c's */
	struct list fars;	      /* partitions that are read elsewhere and in use */
	struct question *far_missing; /* why the last -EAGAIN was given; NULL: see above */
	uint64_t round;		      /* number of this one, from 1 on */
	uint64_t since;		      /* parts_begin() */
	size_t far_bytes;	      /* that were fetched, and are kept */
	uint64_t far_leaders;	      /* parts_far_leaders() */
	uint64_t look_id;	      /* of the last question */
	unsigned looking_cnt;	      /* part_remote_serve.c: questions of others */
	/* part_watermarks.c's */
	struct buf kept; /* watermarks of the last life, sorted */
	struct kept_save *saving;
	int64_t saved_ms;
	uint64_t metadata_index, metadata_term; /* part_kept_set_metadata() */
	/* When those that wait for a sync began to, by token: a small ring. */
	struct {
		struct completion *token;
		uint64_t ticks;
	} starts[256];
};

static inline void part_complete(struct parts *all, struct completion *token, int err,
				 const struct be_why *why)
{
	if (!all->drops_waiters)
		complete(token, err, why);
}

/* What the next -EAGAIN is about; nothing: the disk. */
static inline void parts_miss(struct parts *all, struct opening *o, struct question *q,
			      bool is_turn)
{
	all->missing = o;
	all->far_missing = q;
	all->is_turn = is_turn;
	all->is_held = false;
}

static inline void parts_miss_held(struct parts *all)
{
	parts_miss(all, NULL, NULL, false);
	all->is_held = true;
	/* What is missed on the disk from now on is another matter. */
	all->disk->cold.len = 0;
}

/* part_open() of the log here, also where the partition is read elsewhere. */
MUST_CHECK int part_open_log(struct be_partition *p, struct be_why *why);
/* The log is about to be deleted. */
void part_leave_log(struct be_partition *p);
/* The topic's log_config has changed. */
void part_on_config(struct be_partition *p);
/* Frees what the partition owns. */
void part_fini(struct be_partition *p);
/* Completes the token of a STORE_SYNCED event, and records the latency if part_wait() began it. */
void part_on_synced(struct parts *all, struct completion *token);
/* An event STORE_OPENED. */
void part_on_opened(struct parts *all, const struct store_event *ev);
/* A finished request whose owner is PART_OWNER. */
void part_on_disk(struct parts *all, struct disk_req *req);

/* part_dedup.c */
/* The part of an append that the log has already. */
struct part_stored {
	uint32_t cnt; /* its first records; 0: none */
	struct part_appended at;
	int64_t end; /* the offset after them */
};
/*
 * Checks the sequence numbers of an append. On success the caller appends the records that are not
 * stored yet, and then calls part_once_put(). Fails with -EAGAIN while the sequence table is
 * loading, with -ERANGE if an earlier append of the sender must come first, and as
 * part_append_once() does. May block.
 */
MUST_CHECK int part_once_look(struct be_partition *p, const struct append_head *h,
			      struct part_stored *ret, struct be_why *why);
/* The producer fields for the batch that holds the rest of the append. */
struct plog_producer part_once_producer(const struct append_head *h,
					const struct part_stored *stored);
/* The log now ends with that batch. len: its bytes, if it consists of lines. */
void part_once_put(struct be_partition *p, const struct append_head *h,
		   const struct part_stored *stored, size_t len);
/* The log is another one, or others have appended to it. */
void part_once_forget(struct be_partition *p);

/* Tokens that wait for something. 0: there is no memory; else -EINPROGRESS. */
int waiter_put(struct list *waiters, struct completion *token);
/* The list ends with them. */
void waiters_free(struct list *waiters);

#endif
