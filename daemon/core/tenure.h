/*
 * The state log of the coordinators. Groups, queues, transactions and producers keep their state in
 * memory, and record each change in a partition of a compacted internal topic. This file has all
 * that they need to know about that log, so that they work alike with and without a cluster:
 *
 *   tenure_step()     loads the state when this broker becomes the leader, and unloads it
 * afterwards tenure_replay()   reads the records for that load tenure_append()   records a change,
 * unless another broker may have taken over tenure_await()    waits until every later coordinator
 * would load the changes so far tenure_needs_proof()  says whether a response needs a new record to
 * confirm the leadership
 *
 * A broker *holds* a tenure while it leads all of the tenure's partitions and has loaded their
 * records. After any election, another broker may have written in between, so the state is unloaded
 * even if this broker leads again. A single broker holds every tenure from its startup.
 */
#ifndef TOPICFS_DAEMON_HOST_TENURE_H
#define TOPICFS_DAEMON_HOST_TENURE_H

#include "daemon/core/host.h"
#include "replication/read/part_cursor.h"

struct tenure;

struct tenure_ops {
	const char *topic;	   /* NULL: the owner sets tenure.topic */
	const char *object, *role; /* for the log */
	/* The time between an unload and the next load. */
	int64_t pause_ms;
	/* Blocks. After -EAGAIN, remote reads are in flight and the call is repeated. `message` has
	 * SENTENCE_MAX bytes. In a cluster, unload() follows any failure. */
	int (*load)(struct tenure *t, char *message);
	/* Follows load() after an election, and fails in the same way. A single broker has none. */
	int (*take_over)(struct tenure *t, char *message);
	void (*unload)(struct tenure *t);
};

struct tenure {
	struct host *host;
	const struct tenure_ops *ops;
	uint32_t first, stride; /* its partitions are first, first + stride, ... */
	bool syncs_first; /* load() needs the first partition synced on all in-sync replicas */
	int64_t term;	  /* the sum of the leader epochs while it is held, or -1 */
	int64_t load_cnt; /* attempts so far; the state can be loaded twice in one term */
	int64_t began_ms; /* monotonic; the first attempt of the current load */
	struct be_topic *topic; /* NULL: not found yet. An internal topic is never deleted. */

	/* Private. */
	int64_t retry_ms; /* monotonic; no load starts before this time */
	uint64_t since;	  /* parts_round() at began_ms; 0: no load has been attempted */
};

void tenure_init(struct tenure *t, struct host *host, const struct tenure_ops *ops, uint32_t first,
		 uint32_t stride);
/* Call at startup. A single broker loads the state now. */
MUST_CHECK int tenure_open(struct tenure *t, char *message);
/* In a cluster: loads or unloads the state if the leadership has changed. */
void tenure_step(struct tenure *t);
/* Unloads the state, if it is loaded. tenure_step() loads it again if this broker still leads. */
void tenure_resign(struct tenure *t);
/* The broker that holds the tenure, or 0 if there is none at the moment. */
uint32_t tenure_node(const struct tenure *t);

/* Whether this broker may write the log. A deposed coordinator unloads its state only at the end of
 * the round. Until then, its records would follow those of its successor. */
bool tenure_may_write(const struct be_partition *log);
/* Opens a partition of an internal topic, and blocks. Fails with -ENOENT if the topic does not
 * exist yet, or like part_open_now(). *ret is set in the second case too. */
MUST_CHECK int tenure_open_log(struct host *host, const char *topic, uint32_t partition,
			       struct be_partition **ret);
/* Appends one batch to an open log. Fails with -EHOSTUNREACH unless tenure_may_write(). `label` is
 * NULL or an ORIGIN_PRODUCER, and ret_offset may be NULL. */
MUST_CHECK int tenure_append(struct be_partition *log, const struct record *recs, uint32_t cnt,
			     const struct part_origin *label, int64_t *ret_offset);
/* part_await() for all records so far. tenure_resign() fails the token with -EHOSTUNREACH. */
MUST_CHECK int tenure_await(struct be_partition *log, enum part_until until,
			    struct completion *token);
/* Whether another broker can have taken over unnoticed. Only a new record that becomes durable
 * proves otherwise, so a response that changes nothing must then append one and await it. */
bool tenure_needs_proof(const struct be_partition *log);

/* Receives the records of one batch. If is_damaged, [got->from, got->to) is corrupt beyond repair,
 * and `got` has the records whose keys are intact, if any. */
typedef int tenure_visit_fn(void *ctx, const struct part_reading *got, bool is_damaged);
/* Passes the whole log to `visit`, and stops at the first error. `message` may be NULL, or receives
 * the place and the cause in SENTENCE_MAX bytes. */
MUST_CHECK int tenure_replay(struct be_partition *log, tenure_visit_fn *visit, void *ctx,
			     char *message);

/* The name of its topic, which need not exist yet. */
static inline const char *tenure_topic_name(const struct tenure *t)
{
	return t->topic ? t->topic->name : t->ops->topic;
}

/* Also true during load(), and false during unload(). */
static inline bool tenure_is_held(const struct tenure *t)
{
	return t->term >= 0;
}

#endif
