/*
 * Types and functions that the files of daemon/coordinators/queues share.
 *
 *   coord_queue   a group with mode=queue, while this broker coordinates it
 *   coord_feed    one topic of a queue, with the workers that wait for it
 *   coord_part    one partition of a feed, with its state machine
 * (daemon/coordinators/core/queue.h) be_worker     an open stream or `receive`
 *
 * Call qpart_changed() after each change of a state machine. It puts the partition on the lists
 * that tell queues_step() what to do: scan, store, wake workers, or write a dead letter.
 */
#ifndef TOPICFS_DAEMON_QUEUES_IMPL_H
#define TOPICFS_DAEMON_QUEUES_IMPL_H

#include "daemon/coordinators/core/queue_record.h"
#include "daemon/coordinators/core/queue_request.h"
#include "daemon/coordinators/groups/status/coordinator_watch.h"
#include "daemon/coordinators/queues/queues.h"
#include "lib/base/identity.h"
#include "shared/backend/backend_queues.h"

/* Acknowledgments by the next read are stored this much later, together. */
#define QUEUE_STORE_MS 1
/* The pause after an error that is unlikely to go away soon. */
#define QUEUE_FAULT_MS 1000
/* A stream's claims accompany its replies, so their number is limited. */
#define STREAM_LEASES_MAX 4096
/* The scan looks for this many ready records in a topic, and for at least 32 in a partition. */
#define FEED_READY_MAX 8192U

/* The name of a roaming stream's holder starts with this character, which no request can use. */
#define ROAMING_PREFIX '~'
#define ROAMING_NAME_LEN 32

/* The subjects of the notes in `errors`. Each has its own rate limit. */
enum queue_note {
	NOTE_HEADER,
	NOTE_FULL,
	NOTE_LOSS,
	NOTE_EXPIRY,
	NOTE_LETTER,
	NOTE_STORE,
	NOTE_READ,
	NOTE_DELAY,
	NOTE_CNT
};

/* The failed reads of a partition. An offset is -1 if there is no such failure. */
struct coord_stall {
	int64_t since_ms; /* monotonic; valid while any of the next three is set */
	bool has_scan_failed;
	int64_t get_off; /* a scanned record that could not be read */
	/* A record in an unreachable object store. Until `probe` has read it, the other cursors
	 * avoid the store, because each attempt would hold up the local records. */
	int64_t cold_off;
	struct part_cursor probe;
	bool has_skipped; /* the scan has skipped records in the store */
};

struct coord_part {
	struct queue q;
	struct coord_feed *feed;
	struct be_partition *p;
	struct list of_ready, of_todo, of_timed; /* in the feed's lists */
	struct list of_changed, of_dead;	 /* in the queue's lists */
	bool has_start;	 /* otherwise the start is 0 until auto.offset.reset is applied */
	bool is_woken;	 /* the log may have changed since the last scan */
	bool has_more;	 /* the last scan has stopped before the end of the log */
	bool is_checked; /* the log had the records below q.top in the epoch `checked_epoch` */
	int32_t checked_epoch;
	struct part_cursor scan, get; /* for the scan, and for the records to deliver */
	bool is_loading;	      /* either of them was, at the last qpart_changed() */
	int64_t letter_ms;	      /* monotonic; no dead letter starts earlier */
	uint64_t stored_letter_cnt;
	int64_t lost_cnt; /* waiting records that were deleted since the queue was loaded */
	bool is_full;	  /* a limit holds up its records, and that was reported */
	struct state_charge charge;
	struct coord_stall stall;
};

/* An error for one reader. */
struct coord_notice {
	int err;
	struct be_why why;
};

struct coord_feed {
	struct coord_queue *queue;
	struct be_topic *topic;	   /* the feed is freed when it is deleted */
	struct coord_feed *next;   /* in topic->queues */
	struct list link;	   /* queue->feeds */
	struct list of_busy;	   /* in struct coord_queues */
	struct coord_part **parts; /* owned */
	uint32_t part_cnt;
	struct list ready;    /* partitions that can lease a record, in turn */
	struct list todo;     /* partitions to scan */
	struct list timed;    /* partitions with a deadline */
	struct timer timer;   /* calls feed_tick() */
	uint32_t loading_cnt; /* of its partitions */
	struct list readers;  /* workers that wait in a read or a poll, in turn */
	struct list watchers; /* workers that poll, or wait for the scan */
	bool has_had_worker;
	struct coord_notice loss;	     /* reported before any record */
	struct coord_notice fault;	     /* reported if no record is available */
	const struct coord_part *fault_part; /* its next successful read withdraws the fault */
	/* For queues_problems.c. The times are monotonic. */
	int64_t idle_ms;	   /* since when no worker has taken an available record, or 0 */
	int64_t unprotected_ms;	   /* since when queue-unprotected applies, or 0 */
	int64_t lost_cnt, lost_ms; /* the total of its partitions, and when it last rose */
	int64_t old_lost_cnt;	   /* the part of that total that is no longer reported */
};

/* A mount that has streams, or may have leases to reclaim. */
struct coord_mount {
	struct list link; /* queue->mounts */
	uint32_t node;
	uint32_t stream_cnt;
	bool is_awaited;	      /* it has yet to report that it has reopened its streams */
	bool may_restore;	      /* that has been so since the queue was loaded */
	int64_t seen_ms;	      /* monotonic; when it was last known to be alive */
	struct queue_holder detached; /* the leases of streams whose session has ended */
};

/* The leases that `receive` has given out under one name. */
struct coord_holder {
	struct queue_holder leases;
	char name[GROUP_NAME_MAX + 1];
};

/* The streams that have closed with leases since a job was last accepted. */
struct coord_crashes {
	uint32_t cnt;
	int64_t first_ms, last_ms; /* monotonic */
	char worker[WHO_LEN];	   /* the last one */
};

struct coord_queue {
	struct coordinator *c;
	struct coord_group *g;
	struct queue_settings set;
	struct list link;			     /* coord_queues.all */
	struct list of_changed, of_dead, of_calling; /* in struct coord_queues */
	struct list feeds, workers, mounts;
	struct list changed, dead;     /* partitions */
	struct list rejects;	       /* writes that wait for their dead letters */
	struct coord_holder **holders; /* owned; in the order of their names */
	uint32_t holder_cnt, holder_cap;
	struct state_charge holders_charge;
	uint64_t next_token, token_limit;
	bool is_head_changed, is_head_stored;
	int64_t head_end;  /* the end of the group's log after the head was written */
	bool is_loaded;	   /* all records are loaded, and queue_begin() was called */
	bool is_restoring; /* leases are being reclaimed, so nothing is scanned or leased */
	int64_t quiet_ms[NOTE_CNT]; /* monotonic; no such note is added before this time */
	struct coord_crashes crashes;
	int64_t poison_ms; /* monotonic; since when it has a poison job, or 0 */
};

struct be_worker {
	struct coord_queue *queue; /* NULL if the queue was unloaded or has ended */
	struct coord_feed *feed;   /* NULL while the topic does not exist */
	struct be_member *member;  /* NULL for `receive` */
	struct coord_mount *mount; /* of a stream in a cluster */
	void *owner;
	void (*on_wake)(void *owner); /* NULL if it has a file */
	struct list link, of_readers, of_watchers, of_confirming;
	struct identity who; /* owned */
	uint32_t node;
	int32_t opened_tgid, last_tgid;
	int64_t opened_ms;		/* monotonic */
	struct receive_request request; /* a stream has only the topic and `records` */
	const int64_t *ends;		/* see be_queue_limit() */
	uint32_t end_cnt;
	struct queue_holder leases;	     /* of a stream */
	char roaming_name[ROAMING_NAME_LEN]; /* the holder of a roaming stream; otherwise empty */
	bool polls, awaits_scan;
	/* Its place in feed->readers is skipped unless one of these is set. */
	bool is_blocked, polls_in_turn;
	int64_t turn_end_ms; /* monotonic; 0 unless its poll was woken for a record */
	/* The last take, until it is confirmed. */
	uint64_t token;
	char taker[GROUP_NAME_MAX + 1]; /* the holder, for `receive` */
	uint32_t lease_cnt;		/* of the take */
	bool must_store, has_waited;
	int64_t stored_end; /* the records before this one must be replicated; -1: not stored yet */
	struct coord_notice notice;
};

/* The queues of one broker. */
struct coord_queues {
	struct coordinator *c;
	struct list all;
	struct list busy;		    /* feeds */
	struct list changed, dead, calling; /* queues */
	struct list confirming;		    /* workers */
	struct timer changed_timer, dead_timer, calling_timer;
	bool is_draining; /* see queues_drain() */
	struct buf scratch[3];
	struct buf orphans; /* during a load: records that belong to no queue */
};

static inline struct coord_part *qpart_of_entry(const struct queue_entry *e)
{
	return CONTAINER_OF(e->queue, struct coord_part, q);
}

/* From now on, the leases of this result of holder_find() are stored. */
static inline void holder_store(struct queue_holder *h)
{
	h->name = CONTAINER_OF(h, struct coord_holder, leases)->name;
}

static inline struct queue_time queue_now(const struct coordinator *c)
{
	return (struct queue_time){ c->host->now_ms, c->host->mono_us / 1000 };
}

static inline uint32_t qpart_ready_max(const struct coord_part *part)
{
	return MIN(MAX(FEED_READY_MAX / part->feed->topic->part_cnt, 32U), part->q.lookahead_max);
}

/* Whether the feed has found all records that it can deliver now. */
static inline bool feed_is_settled(const struct coord_feed *f)
{
	return list_is_empty(&f->todo) && !f->loading_cnt;
}

/* Whether the record is within the limit of be_queue_limit(). */
static inline bool worker_covers(const struct be_worker *w, uint32_t partition, int64_t off)
{
	return !w->ends ||
	       (partition < w->end_cnt && (w->ends[partition] < 0 || off < w->ends[partition]));
}

/* Accepts a leased record, and notes the progress. */
static inline void worker_accept(struct coord_queue *q, struct queue_entry *e)
{
	const struct be_worker *w = e->holder->owner;

	if (w)
		w->member->accepted_ms = q->c->host->now_ms;
	q->crashes.cnt = 0;
	queue_accept(e);
}

/* ---- queues_feed.c ---- */

struct coord_feed *feed_find(const struct coord_queue *q, const struct be_topic *t);
/* Creates the feed, or adds the topic's new partitions to it. */
struct coord_feed *feed_get(struct coord_queue *q, struct be_topic *t);
/* Starts a partition from the group's committed offset. */
void qpart_begin(struct coord_part *part);
/* The feed must have no workers. */
void feed_free(struct coord_feed *f);
/* Schedules a step for the feed. */
void feed_touch(struct coord_feed *f);
void qpart_changed(struct coord_part *part);
/* Counts the partition against the memory budget, and limits its growth. */
void qpart_charge(struct coord_part *part);
/* The log has changed, so the partition is scanned again. */
void qpart_wake_up(struct coord_part *part);
/* Schedules storing the queue's changes. */
void queue_touch(struct coord_queue *q);
/* Adds a line to `errors` for the group's owner, unless one was added recently. */
void queue_note(struct coord_queue *q, enum queue_note kind, int err, const char *fmt, ...)
	PRINTF_LIKE(4, 5);
/* Warns that retention may delete this record before it is due. */
void queue_note_long_delay(struct coord_queue *q, const struct be_partition *p, int64_t off);
/* Schedules queue_step_letters(). */
void queue_wake_letters(struct coord_queue *q, int64_t mono_ms);
void worker_wake(const struct be_worker *w);
/* The most records that the worker's next read can lease. */
uint32_t worker_limit(const struct be_worker *w);
/* The next partition that has a record for the worker, or NULL. */
struct coord_part *worker_next_part(const struct be_worker *w);
/* Whether its feed has a record or an error for it. */
bool worker_is_ready(const struct be_worker *w);
/* Removes it from the workers that wait in turn. */
void worker_end_turn(struct be_worker *w);
/* Wakes as many waiting workers as there are records for. */
void feed_dispatch(struct coord_feed *f);
/* Returns NULL if there is no such holder and `creates` is false. */
struct queue_holder *holder_find(struct coord_queue *q, const char *name, bool creates);
/* Fails all leases of the holder. A negative delay selects the backoff. */
void holder_release(struct coordinator *c, struct queue_holder *h, int64_t delay_ms);
/* Ends the leases with the tokens from `first` to `last`, without counting their deliveries. */
void holder_return(struct queue_holder *h, uint64_t first, uint64_t last);

/* ---- queues_scan.c ---- */

/* Drops the state of records that the log has lost. Returns PART_AT_END if that is not known yet,
 * or the error of a read. */
int qpart_check_end(struct read_ctx *rc, struct coord_part *part);
/* How long the partition has had records that it cannot read, or 0 if it has none. */
int64_t qpart_stalled_ms(const struct coord_part *part);
/* Applies retention. */
void qpart_check_start(struct coord_part *part);
/* Scans the feed's partitions for a bounded time. */
void feed_scan(struct coord_feed *f);
/* Reads a record, and reports a failure. The partition is woken when it can be read again. */
enum part_result qpart_get(struct coord_part *part, int64_t off, struct part_reading *ret);
/* Handles the deadlines of the feed's partitions. */
void feed_tick(struct coord_feed *f);

/* ---- queues_log.c ---- */

/* Writes all changes. If `ended` is not NULL, its intent ends in the same batch. */
MUST_CHECK int queue_store(struct coord_queue *q, const struct coord_part *ended);
/* Writes tombstones for the feed's records, or for the head. */
void feed_erase(struct coord_feed *f);
void queue_erase_head(struct coord_queue *q);
/* q is NULL if the record belongs to no queue. */
MUST_CHECK int queue_load_record(struct coordinator *c, struct coord_queue *q,
				 struct be_partition *home, const struct group_key *k,
				 const struct record *rec);
/* Writes tombstones for the loaded records that belong to no queue. */
MUST_CHECK int queues_erase_orphans(struct coordinator *c);

/* ---- queues_mounts.c ---- */

struct coord_mount *mount_get(struct coord_queue *q, uint32_t node);
/* Forgets the mount if it has no streams and is not awaited. */
void mount_put(struct coord_queue *q, struct coord_mount *m);
/* Starts to ask the mount for its streams. */
void mount_await(struct coord_queue *q, struct coord_mount *m);
/* All surviving leases are reclaimed, so deliveries can start. */
void queue_end_restore(struct coord_queue *q);
/* Repeats the roll call, and gives up on dead mounts. */
void mounts_call(struct timer *t);

/* ---- queues_roaming.c ---- */

/* Starts to store the leases of a roaming stream, and takes them from its previous file. */
void roaming_begin(struct be_worker *w, const struct be_caller *c);
/* The stream has lost its file. Its leases wait for the next one. */
void roaming_hold(struct be_worker *w);
/* Call before stored leases are given to this holder. */
void roaming_on_load(const struct coord_queue *q, struct queue_holder *h);

/* ---- queues_ack.c ---- */

/* Handles a write to `ack` or `reject`, like be_group_write(). */
MUST_CHECK int queue_write_ack(struct coord_queue *q, enum be_group_file file,
			       const struct be_caller *caller, const char *text, size_t len,
			       struct completion *token, struct be_why *why);
/* Starts the dead letters that are due, and answers the writes that waited for them. */
void queue_step_letters(struct coord_queue *q);
void queue_fail_rejects(struct coord_queue *q, int err, const char *text);

/* ---- queues_worker.c ---- */

/* Connects the worker to its topic, if that exists. The next read reports a failure. */
void worker_try_attach(struct be_worker *w);
/* Disconnects it, and sets the error for its next read. */
void worker_detach(struct be_worker *w, int err, const char *text);
/* Returns the records of a take that the worker has not received. */
void worker_undo_take(struct be_worker *w);
/* Starts to decode the result of be_queue_save(). Returns 1 if claims for the worker's topic
 * follow, and otherwise 0 or -EBADMSG. */
MUST_CHECK int worker_open_claims(const struct be_worker *w, struct cursor *cur, int32_t *ret_tgid);
/* Wakes the workers whose takes are replicated now. Returns whether there are any. */
bool workers_confirm(struct coordinator *c, bool wakes);

/* ---- queues_problems.c ---- */

void queue_find_problems(struct coord_queue *q);
/* Call before the leases of a stream that was closed are released. */
void queue_on_worker_closed(const struct be_worker *w);

/* ---- queues_text.c: see struct queue_hooks ---- */

/* Returns false if the end of the log is not known. */
bool qpart_stats(struct coord_part *part, struct queue_stats *ret);
void queue_get_lag(struct coord_queue *q, struct be_partition *p, struct lag_row *ret);
int64_t queue_lag(struct coord_queue *q, struct be_partition *p, int64_t otherwise);
void queue_put_state(struct coord_queue *q, const struct identity *login, struct buf *out);
void queue_put_leases(struct coord_queue *q, const struct identity *login,
		      const struct be_member *m, uint32_t max, struct buf *out);
void queues_put_metrics(struct coordinator *c, struct buf *out);

#endif
