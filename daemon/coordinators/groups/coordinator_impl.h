/*
 * What the coordinator's files share.
 */
#ifndef TOPICFS_DAEMON_COORDINATOR_IMPL_H
#define TOPICFS_DAEMON_COORDINATOR_IMPL_H

#include "daemon/coordinators/commit/commit.h"
#include "daemon/coordinators/core/group.h"
#include "daemon/coordinators/core/group_record.h"
#include "daemon/coordinators/core/request.h"
#include "daemon/coordinators/groups/members/coordinator_roster.h"
#include "daemon/core/tenure.h"
#include "lib/base/log.h"
#include "lib/base/time/backoff.h"
#include "lib/protocol/group_label.h"
#include "lib/protocol/lag.h"
#include "replication/read/part_cursor.h"

/* One group owner's share of the dead letters in flight. Each waits for two syncs, and holds up one
 * partition. */
#define LETTER_CNT_MAX 1024U
/* A longer reason of a rejection is cut in a queue, and if the dead letter would be too large. */
#define REASON_LEN_MAX 4096
/* A write about records that this broker does not have yet is tried again that often. */
#define LATE_RETRY_MS 20
/* So long a new coordinator waits to hear where logs end of which it has no copy. */
#define PLACING_MS 1000
/* Names that are looked at for the nearest to one that is unknown: some 2 us each. */
#define NEAREST_TOPICS 4096U
/* Positions that one write to seek may ask for: it is done at once in the end, and each line may be
 * about 65536 partitions. */
#define SEEKS_A_WRITE (UINT32_C(1) << 18)
/* More than a group has in one life of the broker; and 2^33 lives stay below 2^53, up to where
 * everybody's JSON counts. */
#define GENERATIONS_PER_LIFE (UINT64_C(1) << 20)

/* A roll call is repeated this often, because messages can be lost. */
#define ROLL_CALL_MS 50

/* A letter that could not be stored: whoever is given the record next is told. */
struct letter_failed {
	int err; /* 0: none */
	uint8_t topic_id[16];
	uint32_t partition;
	int64_t offset;
};

struct coord_roster {
	struct roster roster;
	struct list waiters;	  /* struct roster_waiter */
	uint64_t version, synced; /* count its records; 0: there is none */
	struct buf loaded;	  /* the newest record, during a load */
	size_t memory;		  /* as of the last record */
};

struct coord_group {
	struct be_group be;
	struct coord_group *next_moved; /* only in coordinator_on_replaced() */
	struct group *core;
	struct coord_roster kafka;
	struct be_partition *home; /* of __consumer_offsets; NULL: not found yet */
	struct list members;	   /* be_members */
	struct list link;	   /* coordinator's `unsettled`, or alone */
	struct coordinator *c;
	struct timer deadline;	/* of core */
	struct timer retry;	/* the end of the backoff of a record that a member waits for */
	int64_t emptied_ms;	/* CLOCK_REALTIME: since when it has no members */
	bool asked_for_dlq;	/* the topic of its letters is being made */
	int64_t dlq_tiering_ms; /* monotonic; no attempt to tier that topic starts earlier */
	struct letter_failed failed;
	int64_t sync_end; /* responses wait until `home` is synced up to this offset */
	uint64_t commits, letters;
	uint64_t checked_letters; /* `letters` at the last check for problems */
	struct state_charge charge;
	struct buf loaded;   /* during a load: the time and the value of the newest state record */
	bool is_quarantined; /* this process neither loads nor changes it */
	int64_t import_end, import_term; /* where its imported offsets end, and in which tenure */
	uint64_t order;		       /* of the last TxnOffsetCommit; see coordinator_pending.c */
	unsigned held;		       /* unfinished transaction commits that include its offsets */
	struct list pending;	       /* struct pending_offsets */
	struct buf label;	       /* the value of its LABEL record, or empty */
	struct coord_queue *queue;     /* owned; set for a queue that this broker coordinates */
	struct coord_watch *watch;     /* owned; may be NULL */
	struct coord_redrive *redrive; /* owned; NULL unless the group has had a redrive */
	/* A queue's offsets as its coordinator has reported them (coordinator_retain.c). */
	struct buf report;
	int64_t report_end_ms; /* monotonic; the report is valid until then */
};

struct be_member {
	struct coord_group *g;
	struct list link; /* g->members */
	void *owner;	  /* the mount's */
	uint32_t slot;	  /* GROUP_NONE: it is no member (expelled, fenced) */
	bool is_stream;
	bool expelled;	 /* its next read fails with ESTALE, and it then rejoins */
	bool fenced;	 /* ESTALE until it asks again */
	bool is_barred;	 /* a stream whose topic may not be read */
	bool was_absent; /* it was expelled while its file was away, and rejoins without ESTALE */
	char id[GROUP_NAME_MAX + 1]; /* of its last join */
	struct be_claim claim;	     /* without the stamp */
	const char *why;
	struct be_caller caller;
	uint32_t *gids; /* supplementary groups; owned */
	unsigned gid_cnt;
	char *topic; /* of a stream; owned */
	/* Of `join`: its first request, and the newest of the later ones; owned. */
	struct join_request first, request;
	char client_id[17];
	int32_t opened_tgid, last_tgid;
	uint64_t source_changes; /* parts_source_changes(), when its shares were looked at */
	struct be_share *shares; /* as told last; owned */
	unsigned share_cnt, share_cap;
	/* What was written for its read, which waits until others have it (coord_keep_read()), and
	 * the delivery that was counted for that; NULL: none. */
	int64_t kept_end;
	struct completion kept; /* its callback is set while the read waits */
	const struct be_partition *counted;
	int64_t counted_off;
	struct be_worker *worker;     /* of a queue's stream; it is closed first */
	bool awaits_job;	      /* that stream is blocked in a read */
	int64_t read_ms, accepted_ms; /* wall clock; its last read and accepted job, or 0 */
};

static inline enum be_commit_mode coord_commit_mode(const struct be_member *m)
{
	const enum be_commit_mode mode = m->caller.commit ?: m->g->be.commit;

	/* The mount has checked the size of the read. */
	return mode == BE_COMMIT_SHELL ? BE_COMMIT_NEXT_READ : mode;
}

/* A record on its way to a dead-letter topic (coordinator_letter.c). */
struct letter {
	struct list link;
	struct coordinator *c;
	struct coord_group *g;	    /* NULL: it was deleted or unloaded, and the letter ends */
	struct be_topic *from, *to; /* refs */
	uint32_t partition;
	uint32_t uid; /* whose share it takes */
	struct group_intent intent;
	int64_t began_ms; /* monotonic; INT64_MIN if the intent was loaded */
	struct commit commit;
	struct commit_target target;
	struct part_cursor source; /* reads the original record */
	struct record record;	   /* the dead-letter record; it points into these buffers */
	struct buf original, headers;
	uint64_t logged;	  /* a hash of the last reason to wait that was logged */
	bool is_late;		  /* the offset commit has failed, and that is logged */
	char *reason;		  /* owned; any bytes without a NUL */
	struct completion *token; /* of a write to `reject` that waits; NULL: none */
};

/* A change that waits for a topic to be made, or for another letter. */
struct coord_wait {
	struct list link;
	struct coord_group *g;	 /* whose file was written; NULL: of a new group */
	enum be_group_file file; /* which */
	struct be_caller caller;
	struct completion *token;
	char *text; /* the new group's name, or what was written; owned */
	size_t len;
	uint32_t mode;
	/* Of offsets/T/P: a ref, or NULL; and since when records are missing. */
	struct be_topic *topic;
	uint32_t partition;
	int64_t late_ms;
};

struct queue_entry;

/* The calls from the coordinator to its queues, which build on it (daemon/coordinators/queues). */
struct queue_hooks {
	void (*init)(struct coordinator *c);
	void (*fini)(struct coordinator *c);
	/* Loads a record of a queue. g may be deleted, or no longer a queue. */
	int (*load)(struct coordinator *c, struct coord_group *g, struct be_partition *home,
		    const struct group_key *k, const struct record *rec);
	/* The shard's records are loaded, unless err is set. Returns err or its own error. */
	int (*on_loaded)(struct coordinator *c, const struct tenure *shard, int err);
	void (*on_config)(struct coordinator *c, struct coord_group *g);
	void (*on_deleted)(struct coord_queue *q);
	void (*on_unloaded)(struct coord_queue *q);
	void (*on_topic)(struct coord_queue *q, struct be_topic *t);
	void (*on_opened)(struct be_partition *p);
	/* The committed offset was reset or deleted by a user or, unless is_seek, lowered. */
	void (*on_moved)(struct coord_queue *q, struct be_partition *p, bool is_seek);
	/* Writes the deferred acknowledgments. */
	int (*store)(struct coord_queue *q);
	/* Handles a write to `ack` or `reject`. For `seek`, it returns 0 if that may proceed. */
	int (*write)(struct coord_queue *q, enum be_group_file file, const struct be_caller *caller,
		     const char *text, size_t len, struct completion *token, struct be_why *why);
	bool (*may_have_members)(const struct coord_queue *q);
	/* Returns NULL unless the record waits for its dead letter. */
	const struct queue_entry *(*find_dead)(struct coord_queue *q, const struct be_partition *p,
					       int64_t off);
	/* Stores that the dead letter is written, together with the end of its intent. */
	int (*on_letter)(struct coord_queue *q, struct be_partition *p, int64_t off);
	/* Another dead letter may be able to start. */
	void (*wake)(struct coord_queue *q);
	int64_t (*lag)(struct coord_queue *q, struct be_partition *p, int64_t otherwise);
	/* Sets LAG and the columns after OWNER, unless the end of the log is unknown. */
	void (*get_lag)(struct coord_queue *q, struct be_partition *p, struct lag_row *row);
	void (*put_state)(struct coord_queue *q, const struct identity *login, struct buf *out);
	void (*put_leases)(struct coord_queue *q, const struct identity *login,
			   const struct be_member *m, uint32_t max, struct buf *out);
	void (*put_metrics)(struct coordinator *c, struct buf *out);
	/* Calls coord_add_problem() for each problem. */
	void (*find_problems)(struct coord_queue *q);
};

/* The background reads of coordinator_age.c. */
struct coord_probes {
	struct list due, loading;
	struct timer timer;
	uint32_t cnt, load_cnt;
	uint64_t work; /* of the round that began at round_us */
	int64_t round_us;
};

struct coordinator {
	struct host *host;
	const struct queue_hooks *hooks;
	struct coord_queues *queues; /* owned */
	struct coord_group **groups; /* in the order of names */
	uint32_t group_cnt, group_cap;
	struct serials by_serial; /* also deleted ones that are referred to */
	struct list unsettled, letters, chores;
	struct list new_groups, rejects; /* coord_waits; of all that is written to groups' files */
	struct timer retry;		 /* for rejects */
	int64_t late_ms;		 /* of the write that is being tried again; 0: it is new */
	struct timer expiry, report_timer;
	struct timer watch_timer; /* continues with the group at watch_idx */
	uint32_t watch_idx;
	struct coord_probes probes;
	bool making_offsets;   /* the topic */
	bool is_clean;	       /* a single broker lost nothing at its last stop */
	struct tenure *shards; /* owned; one, or one per partition of __consumer_offsets */
	uint32_t shard_cnt;
	int64_t first_term;		  /* no shard is loaded in an earlier term */
	struct list holds, hold_requests; /* coordinator_holds.c */
	int64_t placing_ms;		  /* monotonic; when the load of the current shard began */
	bool may_be_ahead;  /* of logs whose ends were not known, when offsets were lowered */
	bool may_begin;	    /* the same, when members were to begin at their ends */
	bool letters_short; /* a member waits because too many letters are pending */
	/* For coordinator_resume.c. */
	struct buf awaited;
	struct timer roll_call;
	uint64_t last_token;
	/* A batch under construction; owned. */
	struct buf scratch;
	struct record *recs;
	uint8_t *keys;
	size_t *value_pos;
	uint32_t room_cnt;
	struct tally letter_owners, redrive_owners;
	struct list redrive_requests, redrive_jobs;
	struct commit_engine engine;
	uint64_t rebalances, commits, letters_sent, rewound, fenced;
};

/* What a start could not read, and whom it concerns; coordinator_damage.c. */
struct coord_damage {
	uint32_t cnt, home; /* stretches that were passed over; where the last one stands */
	int64_t from, to;
	struct buf lost; /* keys without a later record */
	uint64_t untold; /* more of them */
};

static inline struct coord_group *coord_group_of(struct be_group *g)
{
	return CONTAINER_OF(g, struct coord_group, be);
}

static inline struct tenure *coord_shard(const struct coordinator *c, const struct coord_group *g)
{
	return &c->shards[g->be.hash % c->shard_cnt];
}

#define WORK_ON_GROUP(g) WORK_ON(OF_GROUPS, (g) ? (g)->be.name : NULL)

/* Whether this broker is not the group's coordinator, or does not serve it. */
static inline bool coord_is_away(const struct coordinator *c, const struct coord_group *g)
{
	return g->is_quarantined || !tenure_is_held(coord_shard(c, g));
}

/* coordinator.c */
/* Settles, writes and tells; -ENOSPC and others where it cannot be written (nobody is told then).
 */
MUST_CHECK int coord_settle(struct coordinator *c, struct coord_group *g);
/* Something of the group changed: it is settled at the end of the round. */
static inline void coord_touch(struct coordinator *c, struct coord_group *g)
{
	if (list_is_empty(&g->link) && !g->be.deleted)
		list_put(&c->unsettled, &g->link);
}

/* Counts the group's current memory against its owner. */
static inline void coord_charge(struct coordinator *c, struct coord_group *g)
{
	host_set_state(c->host, &g->charge, g->be.uid,
		       group_memory(g->core) + g->kafka.memory + g->label.cap);
}

static inline int coord_check_growth(struct coordinator *c, const struct coord_group *g,
				     size_t more, struct be_why *why)
{
	return host_check_state(c->host, g->be.uid, more, "groups", why);
}

/* A ref of the mount is given back. */
void coord_unref(struct coordinator *c, struct coord_group *g);

/* The name of the topic that somebody may have meant who wrote this one; NULL. */
const char *coord_nearest_topic(struct coordinator *c, const char *name);
/* What metadata say of a topic, told to the group where it is due. */
void coord_tell_topics(struct coordinator *c, struct coord_group *g);
/* Writes to `reject` that waited, for a topic or another letter, are done again. */
void coord_retry_rejects(struct coordinator *c);
/* coordinator_expiry.c: starts the periodic check for expired offsets. */
void coord_schedule_expiry(struct coordinator *c);
/* All members of the group read again. */
void coord_wake(struct coordinator *c, struct coord_group *g);
/* A change that waits, put on that list; copies the text. NULL: no memory. */
struct coord_wait *coord_wait_new(struct list *on, struct coord_group *g, enum be_group_file file,
				  const struct be_caller *caller, const char *text, size_t len,
				  struct completion *token);
void coord_wait_free(struct coordinator *c, struct coord_wait *w);

/* coordinator_mode.c */
void coord_settings_of(const struct group_config *c, struct group_settings *ret);
/* Returns -EMEDIUMTYPE with why, for a request that needs a queue. */
int coord_refuse_group(struct be_why *why);
/* Checks the settings for queues in a command that has changes. Fails with -EBUSY. */
MUST_CHECK int coord_check_config(struct coordinator *c, struct coord_group *g,
				  const struct metadata_cmd *cmd, struct be_why *why);

/* coordinator_metrics.c */
/* Appends {group="NAME" without the closing brace. */
void coord_put_group_label(struct buf *out, const char *name);

/* coordinator_log.c and coordinator_load.c */
struct be_partition *coord_home_of(struct be_topic *t, const struct coord_group *g);
MUST_CHECK int coord_write_tombstone(struct coordinator *c, struct coord_group *g,
				     enum group_key_type type, const uint8_t *topic_id,
				     uint32_t partition);
/* The group's partition of __consumer_offsets, opened. -ENOENT: the topic is not there. */
MUST_CHECK int coord_home(struct coordinator *c, struct coord_group *g, struct be_partition **ret);
/* Where the log of p begins and ends, where that is known without opening it. */
bool coord_knows_ends(struct be_partition *p, int64_t *ret_start, int64_t *ret_end);
/* The same; it is opened where nothing else tells. -EAGAIN: it is being recovered. */
MUST_CHECK int coord_ends(struct read_ctx *rc, struct be_partition *p, int64_t *ret_start,
			  int64_t *ret_end, struct be_why *why);
/* Appends records to it as one batch. */
MUST_CHECK int coord_append(struct coordinator *c, struct coord_group *g, struct record *recs,
			    uint32_t cnt);
MUST_CHECK int coord_write_state(struct coordinator *c, struct coord_group *g);
/* Writes offsets and applies them. That is atomic unless they need several batches, which takes
 * tens of MiB. */
MUST_CHECK int coord_write_offsets(struct coordinator *c, struct coord_group *g,
				   const struct group_offset *offsets, uint32_t cnt);
/* The same, with other records after the offsets. Either count may be 0. A commit that recovery
 * must recognize has a label, and the others pass NULL. */
MUST_CHECK int coord_write_batch(struct coordinator *c, struct coord_group *g,
				 const struct group_offset *offsets, uint32_t cnt,
				 const struct record *others, uint32_t other_cnt,
				 const struct part_origin *label);
/* The same of one, together with the end of an intent. */
MUST_CHECK int coord_end_intent(struct coordinator *c, struct coord_group *g,
				const struct group_offset *o);
MUST_CHECK int coord_write_intent(struct coordinator *c, struct coord_group *g,
				  const struct be_topic *t, uint32_t partition,
				  const struct group_intent *i);
/* An intent comes to nothing. */
MUST_CHECK int coord_drop_intent(struct coordinator *c, struct coord_group *g,
				 const uint8_t topic_id[16], uint32_t partition);
MUST_CHECK int coord_write_null(struct coordinator *c, struct coord_group *g,
				const uint8_t topic_id[16], uint32_t partition);
MUST_CHECK int coord_write_label(struct coordinator *c, struct coord_group *g,
				 const struct buf *value);
/* Writes one batch of tombstones: for the offset at *idx, and for those of the same topic that
 * follow it. Advances *idx past them, even on failure. t is their topic, or NULL if it is unknown.
 */
MUST_CHECK int coord_write_null_run(struct coordinator *c, struct coord_group *g,
				    const struct be_topic *t, bool is_notice, uint32_t *idx);
/* Tells lag monitors that the group is in the trash. See OFFSETS_NOTICE_TYPE. */
MUST_CHECK int coord_write_notices(struct coordinator *c, struct coord_group *g);
/* Writes tombstones for the group's offsets and, if `all` is set, for its state. */
MUST_CHECK int coord_write_nulls(struct coordinator *c, struct coord_group *g, bool all);
MUST_CHECK int coord_load(struct coordinator *c, const struct tenure *shard, bool clean,
			  char *sentence);
/* Removes the loaded members that have not returned, except static ones. */
void coord_drop_absent(struct coordinator *c, struct coord_group *g);
/* __consumer_offsets, for who needs a coordinator and has no group. */
void coord_make_topic(struct coordinator *c);
/* Informs the group's core of the topic that has this name, which may be NULL or gone. */
int coord_tell(struct coordinator *c, struct coord_group *g, const char *name,
	       const struct be_topic *t);
/* Creates the groups that have waited for that topic. */
void coord_on_offsets_topic(struct coordinator *c);
/* Before its offsets are told: -EAGAIN while a transaction is committing some. */
MUST_CHECK int coord_wait_held(struct read_ctx *rc, struct coordinator *c,
			       const struct coord_group *g);
/* Returns -EAGAIN while an unfinished Kafka transaction holds an offset for the partition. */
MUST_CHECK int coord_wait_pending(struct read_ctx *rc, struct coordinator *c,
				  const struct coord_group *g, const struct be_partition *p);
/* Calls visit for each such offset whose topic still exists. */
void coord_visit_pending(struct coordinator *c, const struct coord_group *g,
			 void (*visit)(void *ctx, struct be_topic *t, uint32_t partition),
			 void *ctx);
/* Decodes an entry of coordinator_encode_offset(). Returns its topic id, or NULL at the end. */
const uint8_t *coord_decode_offset(struct cursor *entries, uint32_t *ret_partition,
				   struct kafka_commit *ret);
/* Appends the "pending" field of `state`, if there are such offsets. */
void coord_put_pending(struct coordinator *c, const struct coord_group *g,
		       const struct identity *login, struct buf *out);
/* Lowers the committed offset if the log's leader epochs show that it has lost those records. A
 * busy replica may never be settled, so this does not wait for that. Fails like part_remote_kept().
 */
MUST_CHECK int coord_check_commit(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
				  struct be_partition *p);
/* A commit of offset, without metadata. What was counted of deliveries behind it stays. */
struct group_offset coord_commit(struct read_ctx *rc, const struct coordinator *c,
				 const struct coord_group *g, struct be_partition *p,
				 int64_t offset);

/* coordinator_lower.c */
/* Lowers the group's offsets to the ends of logs that have lost records. */
MUST_CHECK int coord_lower_offsets(struct coordinator *c, struct coord_group *g);
/* The same for one open log. */
MUST_CHECK int coord_lower_offset(struct coordinator *c, struct coord_group *g,
				  struct be_partition *p);
/* Gives a new commit the epoch in which its last record was read, and lowers it if the local log
 * shows that the record was lost. coord_check_commit() does that later for a remote log. */
void coord_set_epoch(struct coordinator *c, const struct coord_group *g, struct be_partition *p,
		     int32_t epoch, struct group_offset *o);
/* Like coord_set_epoch(), with the epoch of the last read by the partition's stream, if any. */
void coord_set_read_epoch(struct coordinator *c, struct coord_group *g, struct be_partition *p,
			  struct group_offset *o);
/* Records that the partition's stream receives the records before `end`. */
void coord_note_read(struct coord_group *g, struct be_partition *p, int64_t end);
/* Moves that stream back if the log has lost records that it received. Can return -EAGAIN. */
MUST_CHECK int coord_check_read(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
				struct be_partition *p);
/* Returns -ESTALE if a manual commit of this offset may refer to such records, or -EAGAIN. */
MUST_CHECK int coord_check_loss(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
				struct be_partition *p, int64_t offset, struct be_why *why);

/* coordinator_kafka.c */
MUST_CHECK int coord_load_label(struct coord_group *g, const struct record *rec);

/* coordinator_roster.c */
void coord_roster_init(struct coordinator *c, struct coord_group *g);
/* Drops the waiters without completing them. */
void coord_roster_fini(struct coord_group *g);
void coord_roster_wake(struct coord_group *g);
/* Returns the group id if the record is a roster, and otherwise NULL. */
const uint8_t *coord_roster_key(const struct record *rec);
/* A load reads each such record, and finally loads the last one. */
MUST_CHECK int coord_roster_read(struct coord_group *g, const struct record *rec, bool is_lost);
MUST_CHECK int coord_roster_load(struct coordinator *c, struct coord_group *g);
/* Tells the core which topics the members may read, if that may have changed. */
void coord_roster_check_access(struct coordinator *c, struct coord_group *g);
MUST_CHECK int coord_roster_store(struct coordinator *c, struct coord_group *g);
/* A NULL value writes a tombstone. */
MUST_CHECK int coord_write_roster(struct coordinator *c, struct coord_group *g,
				  const struct buf *value);
/* Removes the record of a deleted group. */
MUST_CHECK int coord_roster_bury(struct coordinator *c, struct coord_group *g);
void coord_roster_tick(struct coord_group *g, int64_t now_ms);

/* coordinator_lookup.c */
#define LABEL_VERSION 1
/* The index of the first group whose name is not before `name`. */
uint32_t coord_position(const struct coordinator *c, const char *name);
struct coord_group *coord_find(struct coordinator *c, const char *name);
struct coord_group *coord_find_id(struct coordinator *c, const uint8_t id[16]);
/* The broker that coordinates the shard, or 0 if there is none at the moment. */
uint32_t coord_shard_node(const struct coordinator *c, uint32_t shard);

/* What those two go by. */
static inline const char *coord_key(const struct coord_group *g)
{
	return g->be.key ?: g->be.name;
}

/* Returns the topics for which the group has offsets or members, sorted by name. The array is in
 * buf, which also records any error. */
struct be_topic **coord_topics(struct coordinator *c, const struct coord_group *g, struct buf *buf,
			       uint32_t *ret_cnt);
/* Like coord_topics(), without those that host_shows_offsets() hides from `login`. */
struct be_topic **coord_shown_topics(struct coordinator *c, const struct coord_group *g,
				     const struct identity *login, struct buf *buf,
				     uint32_t *ret_cnt);
const char *coord_strategy_name(enum assign_strategy s);
/* Returns false if the group has no label. *ret borrows from the group. */
bool coord_label(const struct coord_group *g, struct group_label *ret);
MUST_CHECK int coord_decode_label(const void *data, size_t len, struct group_label *ret);

/* coordinator_retain.c */
void coord_schedule_reports(struct coordinator *c);
/* Whether the topic's age limit yields to the group's unfinished jobs and dead letters. */
bool coord_may_retain(const struct coord_group *g, const struct be_topic *t);

/* coordinator_backlog.c */
/* The age at which retention deletes records that the group has not processed, or -1. */
int64_t coord_age_limit_ms(const struct coord_group *g, const struct be_topic *t);

/* coordinator_failover.c */
/* 0; -EHOSTUNREACH where another broker coordinates the group, with why, which may be NULL. */
MUST_CHECK int coord_refuse_away(const struct coordinator *c, const struct coord_group *g,
				 struct be_why *why);
/* Replaces the shards, none of which may be held, with cnt new ones. */
void coord_set_shards(struct coordinator *c, uint32_t cnt);

/* coordinator_holds.c */
bool coord_is_hold(const struct record *rec);
MUST_CHECK int coord_load_hold(struct coordinator *c, const struct record *rec);
/* The group has moved to another coordinator, or was deleted. */
void coord_forget_holds(struct coordinator *c, struct coord_group *g, bool is_deleted);
void coord_free_holds(struct coordinator *c);

/* coordinator_acks.c */
/* 0: the next coordinator will know what was written of the group; -EINPROGRESS: the token comes
 * back when it does, or with -EHOSTUNREACH. -ENOMEM. */
MUST_CHECK int coord_keep(struct coordinator *c, struct coord_group *g, struct completion *token);
/* Starts a sync of the group's records so far. coord_keep() then also waits for that sync. */
void coord_sync(struct coord_group *g);
/* The same for a member's read, which is done again then. has_written: for it. */
MUST_CHECK int coord_keep_read(struct coordinator *c, struct be_member *m, bool has_written);
void coord_kept_forget_member(struct coordinator *c, struct be_member *m);

/* coordinator_access.c */
/* Both fail with -EACCES unless the user may read the topic, or for ACL_WRITE write to it. No user
 * may do that with an internal topic. */
MUST_CHECK int coord_check_caller(const struct coordinator *c, const struct be_caller *caller,
				  const struct be_topic *t, enum acl_op op, struct be_why *why);
MUST_CHECK int coord_check_topic(const struct coordinator *c, const struct identity *who,
				 const struct be_topic *t, struct be_why *why);
/* Dead letters are written with the permissions of the group's owner. Any other user who chooses
 * their topic must be able to write to it. */
MUST_CHECK int access_dlq(struct coordinator *c, const struct be_group *g,
			  const struct be_caller *caller, const struct metadata_cmd *cmd,
			  struct be_why *why);
/* Fails with -EACCES if a rule denies the caller reading a topic in which it commits or seeks.
 * *checked is the last topic of the request that has passed. A NULL caller was checked earlier. */
MUST_CHECK int access_offsets(struct coordinator *c, const struct be_caller *caller,
			      const struct be_topic *t, const struct be_topic **checked,
			      struct be_why *why);
/* Whether it may join the group, and read the topic: -EACCES. */
MUST_CHECK int access_group(const struct coordinator *c, const struct be_member *m,
			    struct be_why *why);
MUST_CHECK int access_topic(const struct coordinator *c, const struct be_member *m,
			    const struct be_topic *t, struct be_why *why);
/* Tells the group what of all that the member subscribes it may read; what each member may of this
 * topic. */
void access_on_member(struct coordinator *c, struct be_member *m);
/* The same for every member and every topic. */
void access_on_rules(struct coordinator *c, struct coord_group *g);
void access_on_topic(struct coordinator *c, struct coord_group *g, const struct be_topic *t);

/* coordinator_member.c */
void coord_on_events(struct coordinator *c, struct coord_group *g);
void member_free(struct be_member *m);
MUST_CHECK int coord_member_new(struct coord_group *g, const struct be_caller *caller, void *owner,
				struct be_member **ret);
/* Joins or subscribes as the member has last asked. */
int coord_repeat_join(struct coordinator *c, struct be_member *m, struct be_why *why);
/* Updates m->shares, without the partitions of deleted topics. */
void coord_tell_shares(struct coordinator *c, struct be_member *m);
/* The stream of the caller's process. Of several the one that holds p, where p is not NULL and one
 * does. NULL: none. */
struct be_member *coord_member_of(struct coord_group *g, int32_t tgid,
				  const struct be_partition *p);
/* The same, where what it opened `join` for counts, too. */
struct be_member *coord_own_member(struct coord_group *g, int32_t tgid,
				   const struct be_partition *p);

/* coordinator_resume.c */
/* Sets j->mount for a new member, and removes an awaited member whose ID it asks for. */
MUST_CHECK int coord_prepare_join(struct coordinator *c, const struct be_member *m,
				  struct group_join *j, struct be_why *why);
/* After a load: awaits the members whose files may still be open. Returns whether there are any. */
bool coord_await_members(struct coordinator *c, struct coord_group *g, bool is_clean);
/* Sends a roll call for the group's shard, unless `sent` has it. Returns whether the node is alive.
 */
bool coord_call_mount(struct coordinator *c, const struct coord_group *g, uint32_t node,
		      struct buf *sent);

/* coordinator_lag.c */
/* Whether the log has yet to reach an offset that a Kafka client committed past its end. */
static inline bool coord_is_out_of_reach(const struct group_offset *o, int64_t end)
{
	return o && o->is_past_end && o->offset > end;
}

/* Whether the group has anything of the topic: what `latest` does with the others depends on it. */
bool coord_is_begun(const struct coord_group *g, const struct be_topic *t);
/* The group's lag in p, whose log has these ends. -EAGAIN: the log is being opened, and *ret is an
 * upper bound. */
int coord_lag(struct read_ctx *rc, const struct coord_group *g, struct be_partition *p,
	      bool is_begun, int64_t start, int64_t end, int64_t *ret);
/* The offset that a member would read first now, given the start and end of the log. */
int64_t coord_next_offset(const struct coord_group *g, const struct be_partition *p, bool is_begun,
			  int64_t start, int64_t end);
/* The offset at which the group starts in a partition of a topic that it has begun. */
int64_t coord_first_offset(const struct coord_group *g, const struct be_partition *p, int64_t start,
			   int64_t end);

/* coordinator_begin.c */
/* Like coord_begin(), for all partitions of a topic. */
MUST_CHECK int coord_begin_topic(struct coordinator *c, struct coord_group *g, struct be_topic *t);
/* The member was told its shares: those that begin at their ends do so at the ends of now. */
void coord_begin(struct coordinator *c, struct be_member *m);
/* Somebody is about to commit in the topic, who may be the first: its other partitions are not
 * younger for that. */
MUST_CHECK int coord_begin_by_hand(struct coordinator *c, struct coord_group *g,
				   struct be_topic *t);
/* Whether logs that are elsewhere still have what the group has dealt with: before a member reads.
 * -EAGAIN. */
MUST_CHECK int coord_check_shares(struct read_ctx *rc, struct coordinator *c, struct be_member *m);

/* coordinator_offset.c */
/* Fails with -ENOENT and why. */
MUST_CHECK int coord_find_partition(struct coordinator *c, const char *topic, uint32_t partition,
				    struct be_partition **ret, struct be_why *why);

/* coordinator_letter.c */
/*
 * The record at off of p goes to the group's dead letters, and its offset is committed.
 * -EINPROGRESS: it is under way (the member is told by fs_on_member(), a write by its token).
 * -ENOENT and others: refused, with why.
 */
MUST_CHECK int letter_begin(struct read_ctx *rc, struct coordinator *c, struct coord_group *g,
			    struct be_partition *p, int64_t off, const char *reason,
			    size_t reason_len, struct completion *token, struct be_why *why);
bool letter_is_under_way(const struct coordinator *c, const struct coord_group *g,
			 const struct be_partition *p);
/* The topic for the group's letters; -EINPROGRESS where it is being made. */
MUST_CHECK int letter_topic(struct coordinator *c, struct coord_group *g,
			    const struct be_topic *from, struct be_topic **ret, struct be_why *why);
/* Call in each round. Continues the dead letters in flight. */
void letters_step(struct coordinator *c);
/* A topic was made: members that wait for it as the topic of their letters go on. */
void coord_wake_letters(struct coordinator *c, struct coord_group *g, const struct be_topic *t);
/* The group is gone; has_moved: to another coordinator. */
void letters_forget(struct coordinator *c, struct coord_group *g, bool has_moved);
void letter_free(struct coordinator *c, struct letter *l);
/* At a start: the step that a stop interrupted. Blocking. */
MUST_CHECK int letter_resume(struct coordinator *c, struct coord_group *g, struct be_topic *t,
			     uint32_t partition, const struct group_intent *i);

/* The redrives of dead letters (redrive_impl.h). */
/* Call in each round. */
void redrives_step(struct coordinator *c);
void redrives_free(struct coordinator *c);
bool redrive_is_running(const struct coord_group *g);
/* A load reads each record of a redrive, and finally loads the last ones. */
MUST_CHECK int redrive_read(struct coord_group *g, enum group_key_type type,
			    const struct record *rec);
MUST_CHECK int redrive_load(struct coord_group *g);
/* Removes the records of a deleted group. */
MUST_CHECK int redrive_bury(struct coordinator *c, struct coord_group *g);
/* Frees the group's redrive. A write that waits for it fails with err, unless that is 0. */
void redrive_forget(struct coord_group *g, int err);

/* coordinator_text.c */
/* Finds the ends of coord_topics(), which may lower offsets. Returns 0 or -EAGAIN. */
MUST_CHECK int coord_know_ends(struct read_ctx *rc, struct coordinator *c, struct coord_group *g);

/* The line of the present generation, for `join`. */
void coord_line(struct coordinator *c, struct be_member *m, struct buf *out);

/* coordinator_damage.c */
void coord_damage_fini(struct coord_damage *d);
/* The records from offset `from` up to `to` cannot be read: told at once. */
void coord_damage_found(struct coordinator *c, struct coord_damage *d, const struct be_partition *p,
			int64_t from, int64_t to);
/* A record of that key was among them; or any of the group's may have been. */
void coord_damage_key(struct coord_damage *d, struct coord_group *g, const struct group_key *key);
void coord_damage_any(struct coord_damage *d, struct coord_group *g);
/* A later record of that key holds. */
void coord_damage_mended(struct coord_damage *d, const struct coord_group *g,
			 const struct group_key *key);
/* When all was read: what counts now, a line a key. */
void coord_damage_tell(struct coordinator *c, const struct coord_damage *d);

/* coordinator_sender.c: coordinator_check_member() for a settled group. */
MUST_CHECK int sender_check(struct coordinator *c, struct coord_group *g, struct word words,
			    bool is_member, struct word entries);

/* coordinator_chores.c */
/* Removes the group's entries for a deleted topic, which cannot fail. For another topic, it gives
 * each partition without an entry one of -1. A wide topic is finished in later rounds. */
int coord_update_entries(struct coordinator *c, struct coord_group *g, struct be_topic *t);
void coord_chores_step(struct coordinator *c);
void coord_chores_free(struct coordinator *c);

#endif
