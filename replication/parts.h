/*
 * The state that all partitions of a broker share. The broker and its cluster code configure this
 * state, and pass it the store's events. Code that only appends and reads uses part.h.
 */
#ifndef TOPICFS_REPLICATION_PARTS_H
#define TOPICFS_REPLICATION_PARTS_H

#include "lib/base/time/timer.h"
#include "replication/driver.h"
#include "replication/part_latency.h"
#include "replication/read/part_lease.h"
#include "store/store.h"

#define PART_OWNER 2U /* disk_req.owner of reads that bring bytes into the page cache */

struct kept_save; /* part_watermarks.c */
struct bucket;
struct part_cursor;
struct tier_cache;

/* Describes the contents of parts.batches. Serial 0 means that they cannot be reused. */
struct part_exported {
	uint32_t max_len;
	uint64_t serial; /* part_replica.serial */
	int32_t epoch;
	int64_t offset, next; /* the range of offsets */
	int64_t end;	      /* of the log at that time */
};

// NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): the fields are grouped by job.
struct parts {
	struct store *store; /* borrowed */
	struct disk *disk;   /* borrowed */
	struct part_events events;
	struct list openings;
	struct list unasked;	  /* openings of part_open_soon() that have not begun */
	bool awaits_ends;	  /* part_check_end() holds a request */
	bool is_opening_blocked;  /* the first queued opening waits for a running one */
	unsigned opens_left;	  /* logs that may be opened before yielding */
	unsigned prefetches_left; /* queued logs that this round may still open */
	int32_t leader_epoch;
	struct list turns, held; /* lists of struct part_waiter */
	uint32_t hidden_cnt;	 /* partitions with is_hidden */
	/* May be NULL. */
	bool (*is_quarantined)(const struct be_partition *p, struct be_why *why);
	uint64_t own_bytes; /* the total of the broker's own records */
	struct list claims; /* part_claim.h */
	struct hash_table claims_by_key;
	struct list reads;	       /* disk reads in flight for part_fetch() */
	struct list flushes, unsynced; /* for part_flush_impl.h */
	struct stopwatch clock;
	struct histogram appends, syncs, latencies[LATENCY_CNT];
	int64_t append_us; /* for parts_time_append() */
	/* For part_replica.c. */
	uint32_t self; /* the node ID of this broker */
	unsigned tended_cnt;
	struct list replicas;
	struct list hosted;   /* those of them that have a local log, open or not */
	struct list unhosted; /* those that become dormant when they are no longer used */
	struct list replicas_due, replicas_queued, replicas_tended; /* part_schedule.c */
	unsigned retry_cnt;	      /* since the last periodic check */
	bool is_full;		      /* the disk, as of that check */
	struct list replicas_changed; /* their leaders may not have seen the new metadata */
	struct list late;
	/* Leaders whose updates wait for other traffic (part_fetch_serve.c), at most until then. */
	struct list updates;
	int64_t updates_due_ms;
	bool sends_updates;	 /* parts_send_updates() is running */
	struct list feed_queues; /* part_fetch_serve.c */
	struct list unsure; /* for part_read_barrier.c: replicas whose high watermark may lag */
	struct part_lease lease;
	uint64_t replica_serial; /* of the newest replica */
	struct list retired;	 /* deleted replicas with outstanding operations */
	bool drops_waiters;	 /* parts_drop_waiters() */
	bool has_lost;		 /* a replica has lost records since this broker last registered */
	bool has_torn_log;	 /* the same, but recovery has only truncated an incomplete write */
	bool is_new;		 /* cluster_begin_anew() is in progress */
	bool has_no_quorum;	 /* see parts_have_quorum() */
	bool is_rejoining;	 /* mounted with saved metadata, and not registered yet */
	struct buf batches;	 /* batches being sent to another broker */
	struct part_exported exported;
	int64_t lag_ms, timeout_ms, mono_ms, mono_us, tended_ms;
	struct {
		uint64_t in_bytes, out_bytes; /* of batches, from and to other brokers */
		uint64_t shrinks, expands;    /* ISR changes made as the leader */
		uint64_t elections;	      /* times that this broker became a leader */
		uint64_t truncations;
	} copies;	/* counters for metrics */
	int64_t sender; /* sender ID of this run; see replication/core/senders.h */
	/* For part_await.c. */
	struct list awaits, ended_awaits;
	struct completion await_synced;
	/* For part_receipts.c. A general loss may concern any partition. */
	uint32_t loss_cnt, general_loss_cnt;
	uint64_t pending_bytes, sender_cnt; /* see parts_report_memory() */
	uint64_t pending_max;		    /* the limit until the next report */
	bool lacks_memory;
	unsigned waiting_cnt;		/* writers that wait for other brokers */
	struct receipt_table *receipts; /* borrowed, or NULL */
	struct list trimmings;		/* for part_trim.c */
	/* For part_append_serve.c. Leadership confirmations are numbered from 1. */
	struct {
		uint64_t wanted, proposed, done;
		bool is_in_flight;
	} confirmations;
	/* For part_remote_read.c. */
	struct list remotes;	 /* remote partitions that are in use */
	uint64_t round;		 /* number of the current round, from 1 */
	size_t remote_bytes;	 /* size of the cached responses */
	uint64_t source_changes; /* parts_source_changes() */
	uint64_t query_id;	 /* ID of the last remote read request */
	unsigned query_cnt;	 /* for part_remote_serve.c: pending requests from other brokers */
	/* For part_cursor.c. The times are monotonic. */
	struct list cursor_loads, cursor_pauses;
	struct timers *timers; /* borrowed; for flush settings and cursors with `wake` */
	/* For part_key_watch.c. */
	struct list key_watches;
	/* For part_expiry.c: the records that were scanned in this millisecond. */
	struct {
		int64_t ms;
		uint32_t work;
	} expiry;
	/* For part_tier.c. */
	struct bucket *bucket;	  /* borrowed; NULL if none is configured */
	struct tier_cache *cache; /* owned; NULL until a partition has an extent */
	struct list deferred;	  /* part_defer() */
	bool is_read_only;	  /* parts_are_read_only() */
	/* For part_watermarks.c. */
	struct buf kept; /* high watermarks saved by the previous run, sorted */
	struct kept_save *saving;
	int64_t saved_ms;
	unsigned saved_cnt;			/* the replicas that the last save visited */
	bool has_unsaved;			/* the file would change */
	uint64_t metadata_index, metadata_term; /* part_kept_set_metadata() */
	/* Start times of pending syncs, for the latency metric. Indexed by a hash of the token. */
	struct {
		struct completion *token;
		uint64_t ticks;
		bool is_internal; /* the topic */
	} starts[256];
	unsigned slow_open_cnt; /* the logs that part_open_now() had to sync in this round */
};

static inline void part_complete(struct parts *all, struct completion *token, int err,
				 const struct be_why *why)
{
	if (!all->drops_waiters)
		complete(token, err, why);
}

/* Like part_open(), but opens the local log even if the partition is read remotely. */
MUST_CHECK int part_open_log(struct read_ctx *rc, struct be_partition *p, struct be_why *why);
/* Opens the local log without a request, in a later round if many logs are being opened. */
void part_open_soon(struct be_partition *p);
/* Detaches the log, which is about to be deleted. */
void part_leave_log(struct be_partition *p);
/* Applies a change of the topic's log_config. */
void part_on_config(struct be_partition *p);
/* Completes the token of a STORE_SYNCED event, and records the latency if part_wait() began it. */
void part_on_synced(struct parts *all, struct completion *token);
/* Counts a writer's wait for a replicated partition, which ends now. `synced` is when this broker
 * synced the records as their leader, or 0. */
void parts_time_wait(struct parts *all, uint64_t since, bool awaits_sync, uint64_t synced);
/* Advances the clock of the downloads from the bucket. Returns when to call it again. */
int64_t parts_tier_tick(struct parts *all, int64_t mono_ms);
/* Handles a STORE_OPENED event. */
void part_on_opened(struct parts *all, const struct store_event *ev);
/* Handles a finished disk request whose owner is PART_OWNER. */
void part_on_disk(struct parts *all, struct disk_req *req);
/* Reads the high watermarks that the previous run has saved. */
void part_kept_load(struct parts *all);
/* The metadata log is committed and durable up to this entry. It is saved with the watermarks. */
void part_kept_set_metadata(struct parts *all, uint64_t index, uint64_t term);
/* The entry that the previous run saved. False: there is none. */
bool part_kept_metadata(const struct parts *all, uint64_t *ret_index, uint64_t *ret_term);

#endif
