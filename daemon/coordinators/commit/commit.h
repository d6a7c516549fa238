/*
 * The commit engine appends records to several partitions exactly once, whatever fails meanwhile.
 * Transactions, dead letters, redrives and JSON producers are its *owners*.
 *
 * No log can be written atomically with another one. An owner therefore first stores a *decision*
 * in its state log: a record from which any later coordinator can produce the same batches. The
 * engine waits until the decision is durable, appends the batches, and reports when they are
 * durable too. Only then does the owner remove the decision.
 *
 *   OPEN --> DECIDING --> APPENDING --> APPENDED --> ACKNOWLEDGED
 *     |    commit_decide()    ^
 *     +--- commit_resume() ---+
 *
 * A *target* is one partition and the batches for it. They are appended in order, in *chunks* of
 * one or more batches. A log stores a chunk completely or not at all, and never after a missing
 * one. It therefore always has a prefix of the batches, and a single count describes the progress.
 *
 * That count is *in doubt* after a restart, a failover or an append with an unknown outcome. Two
 * mechanisms then prevent a duplicate, and neither suffices alone:
 *
 * - The engine searches the log before it sends anything. A search cannot see an append that is
 *   still on its way.
 * - Each chunk has a sender and a sequence number, by which the partition leader drops a second
 *   copy. A leader forgets a sender that has been idle for long.
 *
 * If the stored records are deleted before the search and the leader has forgotten their sender,
 * nothing shows that they were stored. The engine then prefers a duplicate to a loss. An atomic
 * commit does not have that gap, because it controls the deletion. In a cluster, the owners keep
 * their senders from being forgotten (daemon/broker/horizon.h), and delete-records waits if a full
 * table could drop one (sequences_allow_deletion()).
 *
 * The engine calls an owner only to read or recognize a batch, and only from within the owner's own
 * call. An owner that has to wait repeats its call in a later round, which the engine requests.
 */
#ifndef TOPICFS_DAEMON_COORDINATORS_COMMIT_H
#define TOPICFS_DAEMON_COORDINATORS_COMMIT_H

#include "replication/read/part_cursor.h"

/* A *budget* is the number of bytes that a call may process before the event loop continues. Each
 * read counts as at least COMMIT_READ_COST bytes. */
#define COMMIT_READ_COST 1024
#define COMMIT_UNLIMITED INT64_MAX

/* The state that the commits of one owner share. */
struct commit_engine {
	struct parts *parts;
	struct timers *timers;

	/* Private. */
	struct list windows;   /* it owns them, because an append can outlive its commit */
	struct list pinning;   /* the atomic commits that still lack batches */
	struct commit *hiding; /* the one among them whose batches are hidden, or NULL */
	bool is_appending;
};

struct commit_target {
	/* The owner holds a reference to the topic. A deleted topic needs no batches. */
	struct be_partition *part;
	int64_t from; /* no missing batch can be stored before this offset */
	uint32_t cnt; /* of batches; it may rise until the decision */

	/* Read-only for the owner. */
	struct commit *commit;
	uint32_t stored_cnt; /* the log has this many batches, or more if is_in_doubt */
	uint32_t sent_cnt;   /* the batches after those that are in flight */
	uint32_t append_cnt; /* their appends */
	size_t sent_len;
	bool is_in_doubt;
	bool may_arrive; /* an append with an unknown outcome may be stored even after a search */

	/* Private. */
	struct list link;
	struct commit_window *window; /* the appends in flight, or NULL */
	struct part_cursor search;
	bool was_in_doubt;
	int64_t end;	/* the local log must be synced up to this offset */
	int64_t due_ms; /* monotonic; the end of the pause after a failure */
};

/* One append. Its data is borrowed until the next call of the owner. */
struct commit_chunk {
	uint32_t batch_cnt;
	struct part_payload what; /* no records: the owner gives these batches up */
	size_t len;		  /* the bytes that count as in flight */
	/* ORIGIN_COMMIT or ORIGIN_PRODUCER. Every coordinator must give a record the same numbers.
	 */
	struct part_origin from;
};

struct commit_ops {
	/* Fills in the chunk that starts with batch `first`, and subtracts its cost from the
	 * budget. After an error, no other target is read before this one. -EAGAIN is not a
	 * failure. */
	int (*read)(struct commit_target *t, uint32_t first, int64_t *budget,
		    struct commit_chunk *ret, struct be_why *why);
	/* The number of batches that are stored if the log has this batch or gap. */
	uint32_t (*recognize)(struct commit_target *t, enum part_result result,
			      const struct part_reading *got);
	/* Whether the next chunk may be sent now. If it is NULL, one chunk is in flight at most. */
	bool (*may_send)(const struct commit_target *t);
};

enum commit_flags {
	/* For unreplicated partitions. Readers get the batches of all partitions at once, unless an
	 * append fails. No record past `from` is deleted or compacted until all batches are
	 * appended. */
	COMMIT_ATOMIC = 1,
	/* Appends to unreplicated partitions may use the disk reserve. */
	COMMIT_USES_RESERVE = 2,
	/* The owner itself detects a loss in a replicated partition (part_receipts.h). Otherwise
	 * each append stays pending until it is synced. If all replicas lose power while the
	 * coordinator keeps running, only a pending append is sent again. */
	COMMIT_HAS_RECEIPTS = 4,
};

enum commit_state {
	COMMIT_OPEN,	     /* the owner adds the targets */
	COMMIT_DECIDING,     /* waits until the decision is durable */
	COMMIT_APPENDING,    /* nothing can undo it from here on */
	COMMIT_APPENDED,     /* waits for the syncs that the acknowledgment requires */
	COMMIT_ACKNOWLEDGED, /* waits for the other syncs */
};

struct commit {
	/* Read-only for the owner. */
	enum commit_state state;
	unsigned flags;
	int64_t decision_end;
	int sync_err; /* of the last wait for a sync, which the engine repeats */

	/* Private. */
	struct commit_engine *engine;
	const struct commit_ops *ops;
	enum part_until until;
	struct list link;    /* in engine->pinning */
	struct list targets; /* the first one is served next */
	uint32_t target_cnt;
	struct be_partition *decision_log;
	struct part_tie *tie; /* owned */
	size_t sent_len;
	struct completion synced;
	unsigned sync_cnt;	 /* its part_await() calls in progress */
	int64_t acknowledged_ms; /* monotonic */
};

enum commit_result {
	COMMIT_DONE,
	COMMIT_WAITING,
	/* Like COMMIT_WAITING, and the failure is filled in. The engine retries after a pause. */
	COMMIT_FAILED,
};

struct commit_failure {
	struct commit_target *target;
	enum commit_action { COMMIT_SEARCH, COMMIT_READ, COMMIT_APPEND } action;
	int err;
	struct be_why why;
};

void commit_engine_init(struct commit_engine *e, struct parts *parts, struct timers *timers);
/* Call after parts_drop_waiters() and commit_fini(). */
void commit_engine_fini(struct commit_engine *e);
/* For part_events.hurry: appends the rest of the commit that hides its batches. Returns that
 * commit, or NULL if the append that cannot wait is the commit's own. */
struct commit *commit_engine_hurry(struct commit_engine *e);

/* `until` is the durability that the acknowledgment requires at least. */
void commit_init(struct commit *c, struct commit_engine *e, const struct commit_ops *ops,
		 unsigned flags, enum part_until until);
/* Allowed in any state, and harmless if repeated. Appends in flight may still be stored. Call it
 * before the targets are freed. */
void commit_fini(struct commit *c);
/* Adds a target whose first three fields are set. The log of an atomic commit must be open. */
void commit_add(struct commit *c, struct commit_target *t);
/* The owner has itself written a part of the commit to a state log, before offset `end`. The commit
 * then waits for that log as for a partition. */
void commit_include(struct commit *c, struct commit_target *t, struct be_partition *log,
		    int64_t end);

/* The owner has written the decision to its state log, before offset `end`. It may do so again
 * while nothing is in flight, to lower a target's `from`. An owner that has itself waited for its
 * decision passes NULL and 0. */
void commit_decide(struct commit *c, struct be_partition *log, int64_t end);
/* Whether the decision is durable. */
bool commit_is_decided(struct commit *c);
/* The owner has loaded a durable decision, so all targets are in doubt. */
void commit_resume(struct commit *c);
/* Puts all targets in doubt, if it is unknown whether there is a decision. */
void commit_doubt(struct commit *c);

/* Resolves the target's doubt, if any. commit_append() does that too. */
enum commit_result commit_search(struct commit_target *t, int64_t *budget,
				 struct commit_failure *ret);
/* Continues a decided commit. After COMMIT_DONE, the owner may acknowledge it. */
enum commit_result commit_append(struct commit *c, int64_t budget, struct commit_failure *ret);
/* Whether the batches of an acknowledged commit are durable, so that the decision may be removed.
 * The logs get a second to be synced for other reasons. Unlike the other calls, this one requests
 * no round. */
bool commit_is_durable(struct commit *c);

#endif
