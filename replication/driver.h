/*
 * How a broker drives its partitions. replication/ reads no clock and opens no connection. The
 * broker passes it the time, the metadata and the messages of other brokers through the calls
 * below, and gets its messages and notifications through struct part_events. The simulations drive
 * it in the same way.
 *
 * Only the assembly of the broker includes this header: daemon/broker/, daemon/cluster/ and
 * daemon/process/, and tiering, which fills in its own events.
 */
#ifndef TOPICFS_REPLICATION_DRIVER_H
#define TOPICFS_REPLICATION_DRIVER_H

#include "replication/part.h"

struct append_answer;
struct append_head;
struct disk;
struct query;
struct query_answer;
struct replica_answer;
struct replica_fetch;
struct replica_proposal;
struct replica_set;
struct store;
struct tier_fault;

struct part_events {
	void *ctx;
	int64_t (*now_ms)(void *ctx);  /* the time for an append; the round's time may be older */
	int64_t (*mono_ms)(void *ctx); /* reads the monotonic clock; only in a cluster */
	/* The newest known term of the coordinator that may append to p as ORIGIN_PRODUCER, or
	 * -1. It never decreases. */
	int32_t (*term)(void *ctx, const struct be_partition *p);
	/* The end of the view has risen. If is_late is set, the append is part of an operation that
	 * readers must not interrupt, so they are woken afterwards. */
	void (*on_risen)(void *ctx, struct be_partition *p, bool is_late);
	/* The log was opened. On an error the log is treated as not open, and the requester gets
	 * the error. Called again when a replica has caught up with the committed records. */
	int (*on_open)(void *ctx, struct be_partition *p);
	/* An append to a hidden partition cannot wait. Unless it is the commit's own, the commit
	 * appends its remaining records and shows its partitions. */
	void (*hurry)(void *ctx);
	/* For tiered topics: report a change of the replica's role, and ask for a higher log start
	 * as the leader. */
	void (*on_role)(void *ctx, struct be_partition *p);
	void (*trim_tiered)(void *ctx, struct be_partition *p, int64_t offset);
	/* See tier_cache_options.on_fault. */
	void (*on_remote_fault)(void *ctx, const struct tier_fault *fault);
	/* Validates a value against the topic's schema; see part_check_value(). */
	int (*check)(void *ctx, const struct be_topic *t, const void *value, size_t len,
		     struct be_why *why);
	/* For replicated partitions: send a fetch to the leader, send a fetch response to a
	 * follower, and propose an ISR change as the leader. */
	void (*ask)(void *ctx, struct be_partition *p, uint32_t node,
		    const struct replica_fetch *f);
	void (*give)(void *ctx, struct be_partition *p, uint32_t node,
		     const struct replica_answer *a, const void *batches, size_t len);
	void (*propose)(void *ctx, struct be_partition *p, const struct replica_proposal *change);
	/* Commits an empty change to the metadata log; parts_on_confirmed() follows. Returns false
	 * if it could not be proposed. */
	bool (*confirm)(void *ctx);
	/* Send an append from this mount to the leader, and send the result of an append to its
	 * sender. */
	void (*send)(void *ctx, struct be_partition *p, uint32_t node, const struct append_head *h,
		     const void *data, size_t len);
	void (*answer)(void *ctx, struct be_partition *p, uint32_t node,
		       const struct append_answer *a);
	/* Reports the local log end to the controller. Called repeatedly while the partition has no
	 * leader, as when all in-sync replicas may have lost records. */
	void (*claim)(void *ctx, struct be_partition *p, int32_t last_epoch, int64_t end);
	/* Send a remote read request to a broker that has a replica, and send the response to
	 * one. */
	void (*query)(void *ctx, struct be_partition *p, uint32_t node, const struct query *l);
	void (*respond)(void *ctx, struct be_partition *p, uint32_t node,
			const struct query_answer *a, const void *data, size_t len);
	/* Gets the current metadata of a dormant partition. Returns false if there is none. */
	bool (*placement)(void *ctx, const struct be_partition *p, struct replica_set *ret);
	bool (*is_reachable)(void *ctx, uint32_t node);
	/* Without a quorum, returns 0 if the partition cannot have continued without this broker,
	 * -EAGAIN while a controller may soon be elected, and otherwise -EHOSTUNREACH. */
	int (*check_placement)(void *ctx, const struct be_partition *p);
	/* Whether the connection to that broker has room for more fetched records, and whether a
	 * third broker relays them. */
	bool (*has_room)(void *ctx, uint32_t node);
	bool (*is_relayed)(void *ctx, uint32_t node);
	/* The size that the bandwidth limit of moves allows for a response to that broker now,
	 * which can be 0, and the size of a response that counts toward the limit. */
	int64_t (*may_move)(void *ctx, uint32_t node);
	void (*moved)(void *ctx, uint32_t node, size_t len);
	/* A follower has acknowledged records that were sent this long ago. May be NULL. */
	void (*acknowledged)(void *ctx, uint32_t node, int64_t delay_us);
	/* Ask a replica to delete the records before this offset, and respond with the log start.
	 * Only the leader deletes. */
	void (*trim)(void *ctx, struct be_partition *p, uint32_t node, int64_t offset);
	void (*trimmed)(void *ctx, struct be_partition *p, uint32_t node, int64_t start);
	/* Ask another replica for the batch that is corrupt at this offset, and respond to such a
	 * repair request. */
	void (*ask_repair)(void *ctx, struct be_partition *p, uint32_t node, int64_t offset);
	void (*give_repair)(void *ctx, struct be_partition *p, uint32_t node, const void *batches,
			    size_t len);
};

/* ---- Starting and stopping ---- */

MUST_CHECK int parts_new(struct store *s, struct disk *d, const struct part_events *events,
			 struct parts **ret);
/* Accepts NULL. All partitions must be closed. */
void parts_free(struct parts *all);
/* Call this at shutdown before any waiter is freed. No token is completed afterwards. */
void parts_drop_waiters(struct parts *all);
/* After startup: whether every partition that has a leader shows all committed records. */
bool parts_are_current(const struct parts *all);
/* parts_keep() saves the high watermarks at a clean shutdown, so that the next run can serve
 * committed records at once. It blocks. While parts_is_keeping() reports a save in flight, it only
 * makes the next save due at once. */
bool parts_is_keeping(const struct parts *all);
void parts_keep(struct parts *all);
/* At shutdown: fails all pending remote reads. */
void parts_give_up(struct parts *all);

/* ---- Each round ---- */

/* Resumes the requests that yielded to others. Returns false if there were none. */
bool parts_step(struct parts *all);
bool parts_have_more(const struct parts *all);
/* Whether a writer on this mount is waiting for other brokers. */
bool parts_wait(const struct parts *all);
/* Resumes delayed appends and replication after STORE_DRAINED. */
void parts_on_drained(struct parts *all);
/* Call at the end of each round. Sends the responses and requests that have become due. */
void parts_replica_step(struct parts *all, int64_t mono_us);
/* Completes the part_await() calls that have ended. Call it after the replicas' step. */
void parts_check_awaits(struct parts *all);
/* Whether a high watermark update is being delayed briefly, to be sent together with records. */
bool parts_are_late(const struct parts *all);
/* When the high watermarks for followers without readers must be sent, or INT64_MAX. */
int64_t parts_update_deadline(const struct parts *all);
/* Sends them now. */
void parts_send_updates(struct parts *all);

/* ---- The metadata ---- */

/* Applies the current metadata of a replicated partition. Can fail with -ENOMEM. */
MUST_CHECK int part_on_set(struct be_partition *p, uint64_t incarnation,
			   const struct replica_set *s);
/* Like part_on_set(), for a partition that only other brokers host. Returns false if it is in use,
 * and so needs part_on_set(). */
bool part_on_dormant(struct be_partition *p, uint32_t leader, int32_t epoch);
/* For a broker that is rejoining: makes the local replica readable, if it has one, without a leader
 * or an ISR. Harmless if repeated. -ENOMEM. */
MUST_CHECK int part_restore(struct be_partition *p, bool is_member);
/* All live brokers have applied the partition metadata known here. Repeats the fetches that may
 * have reached a leader before it knew of its role. */
void parts_on_everywhere(struct parts *all);
/* The change of part_events.confirm is applied here, or has failed with err. */
void parts_on_confirmed(struct parts *all, int err);
/* Store and get the progress of a reassignment, as the leader reports it. */
void part_on_move(struct be_partition *p, uint64_t bytes, uint64_t of_bytes);
void part_move_progress(const struct be_partition *p, uint64_t *ret_bytes, uint64_t *ret_of_bytes);

/* ---- Messages of other brokers ---- */

/* Handle a follower's fetch, and the leader's response. */
void part_on_fetch(struct be_partition *p, const struct replica_fetch *f);
void part_on_records(struct be_partition *p, uint32_t node, const struct replica_answer *a,
		     const void *data, size_t len);
/* Handle an append from another broker's mount, and the leader's response to one from this
 * mount. */
void part_on_append(struct be_partition *p, uint32_t node, const struct append_head *h,
		    const void *data, size_t len);
void part_on_answer(struct be_partition *p, const struct append_answer *a);
/* Handle a remote read request, and its response. */
void part_on_query(struct be_partition *p, uint32_t node, const struct query *l);
void part_on_response(struct be_partition *p, const struct query_answer *a, const void *data,
		      size_t len);
/* Handle another mount's request to delete the records before this offset, and a response. */
void part_on_trim(struct be_partition *p, uint32_t node, int64_t offset);
void part_on_trimmed(struct be_partition *p, uint32_t node, int64_t start);
/* For a repair request: gets the offset up to which later tombstones have been removed, or 0. */
MUST_CHECK int part_purged_end(struct be_partition *p, int64_t offset, int64_t *ret);
/* Handle another replica's repair request, and the response to a repair request of this one. */
void part_on_repair_query(struct be_partition *p, uint32_t node, int64_t offset,
			  int64_t purged_end);
void part_on_repair(struct be_partition *p, uint32_t node, const void *batches, size_t len);

#endif
