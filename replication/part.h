/*
 * The interface to a partition. Everything above the log (the mount, consumer groups, dead letters)
 * accesses records through it, and never uses a log directly.
 *
 * A request can wait in two ways:
 *
 * - Before it has changed anything, because a log needs recovery or bytes are not in the page
 *   cache. The call returns -EAGAIN, part_fetch() completes a token when the data is available,
 *   and the request is retried from the start (read_ctx.h). One pass requests everything that it
 * finds missing, so a second retry is rare.
 * - After it has submitted an append. Such a request is never run again. It waits for the tokens
 *   of all its partitions, until the records are as durable as it asked for (enum part_until).
 *
 * The *view* is the readable range: the offsets and positions from the log start to an end that
 * only rises, unless records are lost. Waiting readers are woken when the end rises (struct
 * part_events).
 *
 * An *offset* numbers records. A *position* is a byte position in the partition file.
 */
#ifndef TOPICFS_DAEMON_PART_H
#define TOPICFS_DAEMON_PART_H

#include "lib/base/assert.h"
#include "lib/base/completion.h"
#include "lib/base/limits.h"
#include "lib/base/list.h"
#include "lib/base/table.h"
#include "lib/record/batch.h"
#include "replication/read/part_end.h"
#include "replication/verdict.h"

#include <stdio.h>
#include <sys/uio.h>

struct compressed;
struct coord_feed;
struct disk;
struct plog;
struct plog_config;
struct segment;
struct store;
struct tier_extent;
struct tier_fault;
struct tier_topic;
struct part_tier;
struct mirror_topic;

/* An error message for the `errors` file, filled in by the code that rejects a request. */
struct be_why {
	char text[400];
	/* After a successful metadata change: a number that is unique to that change. */
	uint64_t unique;
};

/* Writes the message, and has the result `err`, like sentence_fail(). */
#define why_fail(why, err, ...)                                                                    \
	({                                                                                         \
		snprintf((why)->text, sizeof((why)->text), __VA_ARGS__);                           \
		(err);                                                                             \
	})

struct part_view {
	int64_t start, end; /* offsets */
	uint64_t start_pos, end_pos;
	int64_t max_ts_ms; /* the largest timestamp ever appended; -1: none */
};

enum be_acks { BE_ACKS_0, BE_ACKS_1, BE_ACKS_ALL };

/* A topic's erasures of keys on this broker (part_erase.h). Indexes are those of the metadata. */
struct topic_erasure {
	bool is_possible;
	bool has_begun; /* at any time, so the logs may have gaps */
	uint32_t pending_cnt;
	uint32_t change_cnt; /* rises when an erasure begins or ends */
	/* The erasures up to these indexes are gone from the local logs, and from the whole disk.
	 */
	uint64_t cleaned_index, scrubbed_index;
	/* The metadata has this broker's report, or can still get one until it has settled_version.
	 */
	bool is_reported;
	uint64_t settled_version;
	bool must_withdraw; /* the report delays an import */
	/* No erasure has ended after changed_index. One that this process has not seen has ended by
	 * joined_index. */
	uint64_t changed_index, joined_index;
};

/* The broker owns topics and partitions. A pointer to either stays valid while its holder has a
 * reference to the topic. Once `deleted` is set, every use fails with ESTALE. */
struct be_topic {
	char name[TOPIC_NAME_MAX + 1];
	char home[TOPIC_NAME_MAX + 1]; /* the name of its directories, objects and shard */
	struct table_link by_id;
	char *entry;   /* owned; its name in the trash, or NULL */
	uint64_t life; /* rises when it is moved to the trash or restored */
	uint8_t id[16];
	uint64_t serial; /* unique in this process; part of directory node ids */
	struct parts *all;
	struct be_partition **parts;
	uint32_t part_cnt;
	uint32_t uid, gid, mode; /* mode: permission bits only */
	int64_t created_ms, changed_ms;
	enum be_acks acks;
	uint32_t max_message_bytes;
	uint32_t min_insync_replicas;
	int64_t ts_before_max_ms, ts_after_max_ms; /* message.timestamp.*.max.ms */
	int64_t retention_ms;	 /* over both tiers; -1 if records do not expire */
	int64_t retention_bytes; /* likewise */
	int64_t key_ttl_ms;	 /* key.ttl.ms; 0 while no key expires */
	/* flush.messages, and flush.ms if it shortens the background sync. 0: not in effect. */
	int64_t flush_messages, flush_ms;
	bool syncs;	 /* the setting `sync`: only synced records are committed */
	char **hot_keys; /* hot_key_cnt entries */
	uint32_t hot_key_cnt;
	bool log_append_time; /* message.timestamp.type */
	bool wants_keys;      /* cleanup.policy is compact: records without a key are rejected */
	bool has_key_index;   /* key.index */
	bool has_stray_key;   /* a local log has a key of another partition (part_key_home.h) */
	struct topic_erasure erasure;
	char *schema; /* owned; the subject that values are validated against, or NULL */
	struct plog_config *log_config; /* owned; private to part.c */
	struct tier_topic *tiering; /* daemon/tiering's; NULL if tiered storage was never enabled */
	struct mirror_topic *mirror; /* daemon/mirrors's; NULL if it has never been a mirror */
	bool is_mirror;		     /* or is becoming one: no transaction may commit */
	uint32_t demotion;	   /* differs after each demotion to a mirror; 0: there was none */
	bool needs_producer_start; /* resumable.start: a new producer does not start at 0 */
	bool internal;		   /* only the broker may write, change or delete this topic */
	bool is_audit;	     /* internal, but groups may read it and its settings can change */
	bool compresses;     /* compression.type is a codec */
	uint8_t kept_codecs; /* batches in these stay compressed: 1 << enum wire_compression */
	uint64_t listed;     /* for Kafka's Metadata: the pass that has listed it last */
	bool deleted;	     /* for good */
	/* For the eviction of the trash, which checks whether the topic has records. */
	struct topic_probe {
		uint64_t life, since;
		uint32_t empty_cnt; /* the first partitions, which have none */
		bool has_records;
	} probe;
	unsigned refs;
	/* For the mount: the partition that took the last keyless write, and its turn at that
	 * time. */
	uint32_t last_part;
	uint64_t last_turn;
	struct list waiting;	   /* for the mount: waiting readers of `all` */
	struct coord_feed *queues; /* for the group coordinator: the queues that read it, or NULL */
};

/* Whether clients must see the topic as deleted. */
static inline bool topic_is_gone(const struct be_topic *t)
{
	return t->deleted || t->entry;
}

/* Whether compaction or an erasure may have removed records from the middle of a log. */
static inline bool topic_may_have_gaps(const struct be_topic *t)
{
	return t->wants_keys || t->erasure.has_begun;
}

/* Whether consumer groups can read the topic. */
static inline bool topic_is_consumable(const struct be_topic *t)
{
	return !t->internal || t->is_audit;
}

struct opening;	     /* part.c */
struct part_replica; /* part_replica.h */
struct sequences;
struct replica_answer;
struct replica_fetch;
struct replica_proposal;
struct replica_set;
struct append_answer;
struct append_head;
struct look;
struct look_answer;
struct part_far;
struct part_flush;

/* Every broker has one for each partition of the cluster, so it must stay small. */
struct be_partition {
	struct be_topic *topic;
	uint32_t number;
	bool is_open : 1;	/* part_open() succeeded, and the topic still exists */
	bool may_have_lost : 1; /* a failover in this run may have lost committed records */
	bool saw_unclean : 1;	/* such a failover, since the log last matched a leader's */
	bool is_elsewhere : 1;	/* only other brokers have replicas */
	bool is_hidden : 1;	/* see part_hide() */
	bool is_mirror : 1;	/* only part_import() may append */
	bool shows_synced : 1;	/* it is unreplicated, and its view ends at the last sync */

	/* Private to replication/. Other code may only test the pointers against NULL. */
	bool is_dormant : 1;		  /* replica and far are placeholders (part_placement.c) */
	bool has_asked : 1, has_ends : 1; /* closed log: its ends were looked up, and found */
	bool has_sequences : 1;		  /* the table is loaded up to the end of the log */
	/* The producers' state must be loaded first, and requests wait for that (part_tier_log.h).
	 */
	bool must_resume : 1, holds_requests : 1;
	bool was_truncated : 1; /* since its key watches last checked */
	int open_err;		/* error of the last open, reported to the next caller */
	struct {
		uint32_t leader;
		int32_t epoch, view_epoch;
	} dormant;
	struct plog *log;
	struct part_view view;	      /* as of the last part_view() */
	struct opening *opening;      /* the recovery in progress, or NULL */
	char *open_why;		      /* owned; the message for open_err, or NULL */
	struct part_replica *replica; /* owned; NULL if no other broker has a replica */
	struct part_far *far;	      /* owned; remote read state, or NULL if reads are local */
	struct part_tier *tier;	      /* owned; NULL unless the bucket has records */
	struct part_flush *flush;    /* owned; NULL unless a flush setting has applied to the log */
	int64_t first_offset;	     /* of the records appended in this run */
	struct sequences *sequences; /* owned; NULL until the first numbered append as leader */

	/* Owned; NULL until this mount has acknowledged an append (part_receipts.h). */
	struct part_receipts *receipts;
	/* NULL unless a key is being watched (part_keys.h). */
	struct key_watches *key_watches;
	/* Owned; NULL unless the log is open and its keys expire (part_expiry.h). */
	struct part_expiry *expiry;
	/* Owned; NULL unless erasures are pending (part_erase.h). */
	struct part_erasures *erasures;
	int64_t erased_end; /* the highest end of all erasures that this process has seen */

	/* For the mount: parked reads and poll handles that wait for new records, and the group
	 * streams that are assigned this partition. */
	struct list waiting, feeds;
	uint64_t turn;	      /* for the mount: its turn for keyless writes (partition.c) */
	struct list fetchers; /* for Kafka clients: the entries of fetch sessions */
	/* Counters for metrics and top. */
	uint64_t records_in, bytes_in, records_out, bytes_out;
};

/* State shared by all partitions of a broker. */
struct parts;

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
	void (*look)(void *ctx, struct be_partition *p, uint32_t node, const struct look *l);
	void (*seen)(void *ctx, struct be_partition *p, uint32_t node, const struct look_answer *a,
		     const void *data, size_t len);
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
	void (*lack)(void *ctx, struct be_partition *p, uint32_t node, int64_t offset);
	void (*mend)(void *ctx, struct be_partition *p, uint32_t node, const void *batches,
		     size_t len);
};

/* Waits until the leader has committed its whole log and rejects appends from producer owners older
 * than this term. Returns 0, or -EINPROGRESS and completes the token later. */
MUST_CHECK int part_fence(struct be_partition *p, int32_t term, struct completion *token);
/* The offset after the records that were waited for. Valid only while the token of a producer's
 * append, or of part_fence(), is being completed. */
int64_t part_done_end(const struct be_partition *p);

MUST_CHECK int parts_new(struct store *s, struct disk *d, const struct part_events *events,
			 struct parts **ret);
/* Returns the memory of the pending appends and the remembered producers. Without spare bytes, a
 * partition that remembers many producers rejects new ones with -ENOMEM. */
uint64_t parts_report_memory(struct parts *all, uint64_t spare_bytes);
/* Whether so many appends are pending that writers must wait for theirs, even with acks=0 or 1. */
bool parts_are_congested(const struct parts *all);
/* See disk_settle(). */
void parts_settle_disk(const struct parts *all);
/* Accepts NULL. All partitions must be closed. */
void parts_free(struct parts *all);
/* Call this at shutdown before any waiter is freed. No token is completed afterwards. */
void parts_drop_waiters(struct parts *all);
/* The leader's node ID. 0 if there is none, if it is unknown, or on a standalone broker. */
uint32_t part_leader(const struct be_partition *p);
/* The leader epoch, even if this broker has no replica. -1 if it is unknown. */
int32_t part_leader_epoch(const struct be_partition *p);
/* The newest epoch whose leader is known to have the local replica's committed records, or -1. A
 * later leader may have dropped some of them. */
int32_t part_matched_epoch(const struct be_partition *p);
/* Whether this broker is the leader and has committed every record that it had when elected. */
bool part_is_led(const struct be_partition *p);
/* Loads the whole log of a partition that this broker leads into the page cache, once per leader
 * epoch. Returns false while that is in progress. */
bool part_prefetch_log(struct be_partition *p);
/* Whether the local replica is on a new disk and has not yet recovered what the old disk had. */
bool part_is_blank(const struct be_partition *p);
/* After startup: whether every partition that has a leader shows all committed records. */
bool parts_are_current(const struct parts *all);
/* parts_keep() saves the high watermarks at a clean shutdown, so that the next run can serve
 * committed records at once. It blocks. While parts_is_keeping() reports a save in flight, it only
 * makes the next save due at once. */
bool parts_is_keeping(const struct parts *all);
void parts_keep(struct parts *all);
/* At shutdown: fails all pending remote reads. */
void parts_give_up(struct parts *all);
/* Resumes the requests that yielded to others. Returns false if there were none. */
bool parts_step(struct parts *all);
bool parts_have_more(const struct parts *all);
/* Whether a writer on this mount is waiting for other brokers. */
bool parts_wait(const struct parts *all);

/* Applies the current metadata of a replicated partition. Can fail with -ENOMEM. */
MUST_CHECK int part_on_set(struct be_partition *p, uint64_t incarnation,
			   const struct replica_set *s);
/*
 * Sets the records that the bucket has, after each change and before any local record is evicted.
 * From then on the view starts at the extent's start, and records below the local log start are
 * read from the bucket. NULL: there are none. The extent is copied. Can fail with -ENOMEM.
 */
MUST_CHECK int part_on_remote(struct be_partition *p, const struct tier_extent *extent);
/* The extent of the last part_on_remote(), or NULL. */
const struct tier_extent *part_remote(const struct be_partition *p);
/* Like part_on_set(), for a partition that only other brokers host. Returns false if it is in use,
 * and so needs part_on_set(). */
bool part_on_dormant(struct be_partition *p, uint32_t leader, int32_t epoch);
/* For a broker that is rejoining: makes the local replica readable, if it has one, without a leader
 * or an ISR. Harmless if repeated. -ENOMEM. */
MUST_CHECK int part_restore(struct be_partition *p, bool is_member);
/* Whether the broker has mounted with saved metadata, and is not registered yet. */
bool parts_are_rejoining(const struct parts *all);
/* False if no controller was heard for broker.session.timeout.ms, and then until this broker has
 * applied the metadata that it missed. */
bool parts_have_quorum(const struct parts *all);
/* All live brokers have applied the partition metadata known here. Repeats the fetches that may
 * have reached a leader before it knew of its role. */
void parts_on_everywhere(struct parts *all);
/* The change of part_events.confirm is applied here, or has failed with err. */
void parts_on_confirmed(struct parts *all, int err);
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
void part_on_look(struct be_partition *p, uint32_t node, const struct look *l);
void part_on_seen(struct be_partition *p, const struct look_answer *a, const void *data,
		  size_t len);
/* Handle another mount's request to delete the records before this offset, and a response. */
void part_on_trim(struct be_partition *p, uint32_t node, int64_t offset);
void part_on_trimmed(struct be_partition *p, uint32_t node, int64_t start);
/* For a repair request: gets the offset up to which later tombstones have been removed, or 0. */
MUST_CHECK int part_purged_end(struct be_partition *p, int64_t offset, int64_t *ret);
/* Handle another replica's repair request, and the response to a repair request of this one. */
void part_on_lack(struct be_partition *p, uint32_t node, int64_t offset, int64_t purged_end);
void part_on_mend(struct be_partition *p, uint32_t node, const void *batches, size_t len);
/* Call at the end of each round. Sends the responses and requests that have become due. */
void parts_replica_step(struct parts *all, int64_t mono_us);
/* Whether a high watermark update is being delayed briefly, to be sent together with records. */
bool parts_are_late(const struct parts *all);
/* When the high watermarks for followers without readers must be sent, or INT64_MAX. */
int64_t parts_update_deadline(const struct parts *all);
/* Sends them now. */
void parts_send_updates(struct parts *all);

/* parts_trim() deletes records from the start of open partitions. It returns 0 when done, or
 * -EINPROGRESS and completes the token later. It fails with -EIO, -ENOSPC or -ENOMEM, and fills in
 * why. */
struct part_trim {
	struct be_partition *part;
	int64_t offset; /* the first record to retain; not past the view's end */
};
MUST_CHECK int parts_trim(struct parts *all, const struct part_trim *v, unsigned cnt,
			  struct completion *token, struct be_why *why);

/* Store and get the progress of a reassignment, as the leader reports it. */
void part_on_move(struct be_partition *p, uint64_t bytes, uint64_t of_bytes);
void part_move_progress(const struct be_partition *p, uint64_t *ret_bytes, uint64_t *ret_of_bytes);

/* Frees what the partition owns. */
void part_fini(struct be_partition *p);
/* The partition's topic was deleted. Waiting requests fail with -ESTALE. */
void part_delete(struct be_partition *p);

/* Opens the log, which is a precondition of all appends and reads below. Returns 0, or -EAGAIN
 * while the log is being recovered. Fails with -ESTALE, -EIO or another error, and fills in why. */
MUST_CHECK int part_open(struct read_ctx *rc, struct be_partition *p, struct be_why *why);
/* Like part_open(), but blocks the event loop on the disk. Use it at startup and in operations that
 * cannot be retried. Returns -EAGAIN only for a remote partition whose view was never fetched. */
MUST_CHECK int part_open_now(struct read_ctx *rc, struct be_partition *p, struct be_why *why);
/* Like part_open_now(), but a remote partition may have grown, so a view from before rc->since is
 * refreshed. Fails with -EHOSTUNREACH if no replica responds. */
MUST_CHECK int part_open_fresh(struct read_ctx *rc, struct be_partition *p, struct be_why *why);
/* Like part_open_now(), for a caller that only appends. Never returns -EAGAIN. */
MUST_CHECK int part_open_to_append(struct be_partition *p, struct be_why *why);
/* Opens all partitions of a topic. Returns 0 or -EAGAIN; part_open() reports other errors. Opening
 * thousands of logs takes a while, so it yields to other requests. */
MUST_CHECK int part_open_all(struct read_ctx *rc, struct be_topic *t);
/* The same for the local logs only. */
MUST_CHECK int part_open_logs(struct read_ctx *rc, struct be_topic *t);
/* The readable range, borrowed until the next call. If the log is not open, only start and end are
 * valid, and only with END_KNOWN. */
const struct part_view *part_view(struct be_partition *p);
/* The first offset that the recovery of producers and transactions searches. On a standalone broker
 * that is the local log start, because eviction keeps the records that recovery needs. */
int64_t part_recovery_start(struct be_partition *p);
/* A counter that rises when a remote partition is found to have a new leader, which may have lost
 * the end of the log. It also rises when reads move to or from a local replica. */
uint64_t parts_far_leaders(const struct parts *all);
/* The leader epoch of a remote partition; no record in its view has a higher one. -1 if the epoch
 * is unknown or the partition is read locally. */
int32_t part_far_epoch(const struct be_partition *p);
/* Finds how far a remote log still has the records that it had before `offset` in the given epoch.
 * Returns -EAGAIN, or -ENODATA if the view does not reach that far yet. */
MUST_CHECK enum read_verdict part_far_kept(struct read_ctx *rc, struct be_partition *p,
					   int64_t offset, int32_t epoch, int64_t *ret);
/* Whether all brokers that could serve the partition are down, so that reads would wait. When one
 * returns, readers are woken as if the end had risen. */
bool part_is_away(const struct be_partition *p);

/* How durable an append is when it is acknowledged. All but the first also wait for the sync that
 * flush.messages requires. Brokers exchange these numbers. */
enum part_until {
	PART_TAKEN,	 /* acks=0 */
	PART_WRITTEN,	 /* acks=1: in the leader's log */
	PART_COMMITTED,	 /* acks=all: on all in-sync replicas, and synced if the topic syncs */
	PART_STABLE,	 /* fsync: committed and synced, even if the topic does not sync */
	PART_REPLICATED, /* write() to a topic that syncs: in the logs of all in-sync replicas */
};

static inline bool topic_syncs_each(const struct be_topic *t)
{
	return t->syncs || t->flush_messages == 1;
}

/* The level of a write that waits for the replicas, but not for their disks. */
static inline enum part_until topic_write_level(const struct be_topic *t)
{
	return t->syncs ? PART_REPLICATED : PART_COMMITTED;
}

struct part_appended {
	/* Of the first record. -1: it is not known yet, or the append was a retry whose records are
	 * not at consecutive offsets. */
	int64_t offset;
	/* The partition is replicated. A failover may store the records at another offset, so the
	 * final one comes from part_answer() with this ticket when part_wait() is over. */
	bool is_provisional;
	uint32_t ticket;
	int64_t timestamp_ms; /* of the first record */
	bool is_stamped;      /* all records got that timestamp, replacing their own */
};

/* Sets the function behind part_is_quarantined(), which may be NULL. */
void parts_set_quarantine(struct parts *all,
			  bool (*is_quarantined)(const struct be_partition *p, struct be_why *why));
/* Whether this process never opens the local log. A cluster then elects another leader. */
bool part_is_quarantined(const struct be_partition *p, struct be_why *why);
/* Its name for WORK_ON(), or NULL if it is internal or its log is closed. */
const char *part_work_name(const struct be_partition *p);
/* Whether this is a bucket mount, whose partitions have only the records in the bucket. */
bool parts_are_read_only(const struct parts *all);
#define READ_ONLY_TEXT "this is a read-only mount of an object store"
#define MIRROR_TEXT "this topic is a read-only mirror: write to its source, or promote it"
/* The message when a broker rejects a restricted mount's append or read with -EACCES. */
#define SCOPE_DENIED_TEXT "no user in the certificate of this client-only mount has this permission"

/* For a commit that appends to an unreplicated partition in several rounds. Until part_show(), the
 * view keeps its end, and other appends wait. Both calls are harmless if repeated. */
void part_hide(struct be_partition *p);
void part_show(struct be_partition *p);
/* An open, unreplicated log deletes and compacts no record from this offset on. It keeps the lowest
 * of its pins, until INT64_MAX removes them all. */
void part_pin(struct be_partition *p, int64_t offset);
/* Call before an append that cannot wait, if it depends on the end of the view. */
void part_hurry(const struct be_partition *p);
/* Whether a client's append should wait for the disk or for a commit. If p is NULL, it concerns any
 * partition of the topic. Then call part_fetch(), as after -EAGAIN. */
bool part_delays_appends(struct read_ctx *rc, const struct be_topic *t,
			 const struct be_partition *p);
/* If this is false, no append is delayed. */
bool parts_have_backlog(const struct parts *all);
/* Resumes those appends, and replication, after STORE_DRAINED. */
void parts_on_drained(struct parts *all);
/* Checks whether an append would be rejected now: -EROFS or -ENOSPC, with why. Stores nothing. */
MUST_CHECK int part_check(struct be_partition *p, struct be_why *why);
/* Its two halves: the partition is not a mirror, and its replicas can take records. */
MUST_CHECK int part_check_writer(const struct be_partition *p, struct be_why *why);
MUST_CHECK int part_check_storage(struct be_partition *p, struct be_why *why);
/* Fails with -EMSGSIZE if the records take more than `max` bytes as one batch. part_append()
 * does so for BATCH_LEN_MAX, because no replica could receive a larger batch. */
MUST_CHECK int part_check_len(const struct record *recs, uint32_t cnt, uint64_t max,
			      struct be_why *why);
/* Validates a value against the topic's schema, if any. Fails with -EBADMSG and fills in why. */
MUST_CHECK int part_check_value(const struct be_topic *t, const void *value, size_t len,
				struct be_why *why);
/* The same for lines, passed as in struct part_payload. */
MUST_CHECK int part_check_lines(const struct be_topic *t, const struct iovec *iov, int iov_cnt,
				struct be_why *why);
/* Whether the topic stores batches in this codec as they were sent, and every node can read them.
 */
bool part_keeps_compressed(const struct be_partition *p, unsigned codec);

/* The records of an append, in exactly one of three forms. They are stored as one batch. */
struct part_payload {
	uint32_t cnt;

	const struct record *recs;
	uint8_t codec; /* the one that the producer used, which becomes the batch's hint */

	/* It is expanded if it is partly stored already, or unless part_keeps_compressed(). */
	const struct compressed *batch;
	bool is_unchecked; /* its sender is not trusted, so only its records are stored */

	/* Together, the pieces are len bytes long, end in '\n' and contain exactly cnt newlines.
	 * Each line must be valid against the topic's schema. */
	const struct iovec *lines;
	int piece_cnt;
	size_t len;
	/* The batch metadata may be written later, because no sync follows and the caller reports
	 * no offset or timestamp. */
	bool may_defer;
};
#define PART_RECORDS(records, count) (&(struct part_payload){ .recs = (records), .cnt = (count) })

/* How a repeated append is recognized. */
enum origin_kind {
	/* The mount numbers the append itself if it must send it to a leader. */
	ORIGIN_NEW,
	/* An earlier process or coordinator may have sent the append with these numbers, and the
	 * leader then stores only one of the two. An unreplicated partition ignores the numbers. */
	ORIGIN_RESENT,
	/* The batch is labeled with the numbers, so that recovery can find it. The sender is a
	 * resumable producer or a commit, and the sequence is a position in its stream
	 * (replication/core/senders.h). A leader drops duplicates, and rejects older terms. */
	ORIGIN_PRODUCER,
	/* Only for an unreplicated partition: stored like ORIGIN_COMMIT, but without a check. */
	ORIGIN_LABELED,
	/* The next three are stored once, however often they are retried. This one follows Kafka's
	 * rules. The sender is a sequence_client_id(). */
	ORIGIN_IDEMPOTENT,
	/* The same producer after APPEND_UNKNOWN_PRODUCER, which may start at any number. */
	ORIGIN_RESUMED,
	/* These senders may skip numbers. If only the first records are stored already, the append
	 * fails with -EHOSTUNREACH. */
	ORIGIN_UNCHECKED,
	ORIGIN_COMMIT, /* the commit engine */
};

struct part_origin {
	enum origin_kind kind;
	int64_t sender;
	uint32_t sequence;    /* of the first record */
	uint16_t epoch;	      /* of a Kafka producer */
	int32_t term;	      /* for ORIGIN_PRODUCER: of the coordinator that appends */
	bool names_last_byte; /* for ORIGIN_PRODUCER: see SEQUENCE_LAST_BYTE */
	/* The broker must store these records to keep a guarantee. The leader or a single broker
	 * appends them at once, may block, and may use the disk reserve. */
	bool is_own;
};

/* The offset that an append's first record must get. Otherwise the append or its wait fails with
 * APPEND_CONFLICT, or with APPEND_PAST_END if the log is shorter. The caller must call part_wait()
 * next, with at least PART_COMMITTED. */
struct part_condition {
	int64_t offset;
	uint32_t writer; /* a small number that no pending append of this mount uses */
	/* All records have one key, and `offset` follows that key's newest record instead. 0
	 * expects no record or a tombstone. Every mismatch is APPEND_CONFLICT. See
	 * part_key_prepare(). */
	bool is_by_key;
};

/* Appends to an open partition. `from` is NULL for ORIGIN_NEW, and `condition` is NULL if there is
 * none. A condition requires `recs`, and ORIGIN_NEW or ORIGIN_RESENT. On any error, this call has
 * stored nothing. */
MUST_CHECK enum append_verdict part_append(struct be_partition *p, const struct part_payload *what,
					   const struct part_origin *from,
					   const struct part_condition *condition,
					   struct part_appended *ret, struct be_why *why);
/* The ORIGIN_RESENT that would repeat the next ORIGIN_NEW append with this condition, which may be
 * NULL. Its sender is 0 if the partition is not replicated. */
struct part_origin part_next_origin(const struct be_partition *p,
				    const struct part_condition *condition);

/* Shorthand for records that only the broker writes. */
MUST_CHECK static inline enum append_verdict part_append_own(struct be_partition *p,
							     const struct record *recs,
							     uint32_t cnt,
							     struct part_appended *ret)
{
	struct be_why why;

	why.text[0] = 0;
	return part_append(p, PART_RECORDS(recs, cnt), &(struct part_origin){ .is_own = true },
			   NULL, ret, &why);
}
/* The total size of the broker's own records so far. */
uint64_t parts_own_bytes(const struct parts *all);
/* Gets the final result of a provisional append. Returns false if it is no longer remembered. */
bool part_answer(const struct be_partition *p, uint32_t ticket, struct part_appended *ret);
/* The end of the local log, or 0 if it is not open. */
int64_t part_written(const struct be_partition *p);
/* The end of what the local log has synced to disk, or -1 if it is not open. */
int64_t part_synced_end(const struct be_partition *p);
/* Whether the local log's records before `end` are PART_COMMITTED or PART_STABLE, with or without
 * replicas. It is false on a broker that is not the leader. */
bool part_is_durable(const struct be_partition *p, enum part_until until, int64_t end);
/*
 * Waits until part_is_durable(), and starts the syncs that this needs. Returns 0 if the records are
 * durable already, or -EINPROGRESS and completes the token later. A caller that polls passes NULL.
 *
 * The call or the token fails with -EHOSTUNREACH if this broker is not the leader or stops being
 * it. The token fails with -ETIMEDOUT if the replicas do not respond within request.timeout.ms. In
 * both cases the records may still become durable. Other errors are -ESTALE and -ENOMEM.
 */
MUST_CHECK int part_await(struct be_partition *p, enum part_until until, int64_t end,
			  struct completion *token);
/* Polls for PART_STABLE. */
static inline bool part_sync_copies(struct be_partition *p, int64_t end)
{
	return !part_await(p, PART_STABLE, end, NULL);
}
/* Ends this token's part_await() calls without completing it. */
void parts_cancel_await(struct parts *all, const struct completion *token);
/* Fails all part_await() calls for p. */
void part_fail_awaits(struct be_partition *p, int err);
/* Completes the part_await() calls that have ended. Call it after the replicas' step. */
void parts_check_awaits(struct parts *all);
/* Syncs an open, unreplicated log, and blocks. */
MUST_CHECK int part_sync_now(struct be_partition *p);
/* Whether the records up to `end` must be synced before they count as PART_COMMITTED. It is
 * false for a replicated partition, whose leader decides. */
bool part_must_flush(const struct be_partition *p, int64_t end);
/* Whether an append that this mount has acknowledged to a topic that syncs may not be synced yet.
 */
bool part_has_unsynced(const struct be_partition *p);
/* Like part_must_flush(), for any level of durability. */
bool part_must_sync(const struct be_partition *p, enum part_until until, int64_t end);
/* The end of the view, including the records of an unreplicated partition that await a sync. */
int64_t part_next_offset(struct be_partition *p);
/* Waits until everything appended to p so far is as durable as `until`. Returns 0 if it already is,
 * or -EINPROGRESS and completes the token later. */
MUST_CHECK int part_wait(struct be_partition *p, enum part_until until, struct completion *token);
/* The same for the broker's own records, which the sync latency metric does not include. */
MUST_CHECK int part_wait_internal(struct be_partition *p, enum part_until until,
				  struct completion *token);
/* Call this after a sync. It has the leader check the receipts of earlier epochs, if there are any.
 * Returns like part_wait(). See part_receipts.h. */
MUST_CHECK int part_verify_receipts(struct be_partition *p, struct completion *token);
/* The number of losses that such checks have found in all partitions. */
uint32_t parts_loss_cnt(const struct parts *all);
/* Whether this partition has a new loss, or has had one since parts_loss_cnt() returned loss_cnt.
 * The caller must report it. */
MUST_CHECK bool part_take_loss(struct be_partition *p, uint32_t loss_cnt);
/* The same, but the loss stays new. */
bool part_has_loss(const struct be_partition *p, uint32_t loss_cnt);
/* Keeps the receipts in memory that outlives this process, and adopts those that are there. */
void parts_keep_receipts(struct parts *all, void *memory, size_t len,
			 struct be_topic *(*by_serial)(void *ctx, uint64_t serial), void *ctx);

/* Convert between offsets and positions. view.end maps to end_pos, and a compacted offset maps to
 * the position of the next record. */
MUST_CHECK enum read_verdict part_pos_of(struct read_ctx *rc, struct be_partition *p,
					 int64_t offset, uint64_t *ret_pos);
MUST_CHECK enum read_verdict part_offset_at(struct read_ctx *rc, struct be_partition *p,
					    uint64_t pos, int64_t *ret_offset);
/* Finds the first record that is not older than ts_ms, or view.end if there is none. */
MUST_CHECK enum read_verdict part_offset_of_time(struct read_ctx *rc, struct be_partition *p,
						 int64_t ts_ms, int64_t *ret_offset);
/* Finds the first record in [off, stop) whose timestamp is inside t or, if `inside` is false,
 * outside t. *ret_off is `stop` if there is none. Returns PART_UNFINISHED if part_work() reached
 * work_max without a match before *ret_off; call again from there. */
MUST_CHECK enum read_verdict part_find_time(struct read_ctx *rc, struct be_partition *p,
					    const struct time_span *t, bool inside, int64_t off,
					    int64_t stop, uint64_t work_max, int64_t *ret_off);
/* Finds the first of the last n records before `offset`. *ret_cnt is how many of them exist. */
MUST_CHECK enum read_verdict part_back(struct read_ctx *rc, struct be_partition *p, int64_t offset,
				       int64_t n, int64_t *ret_offset, int64_t *ret_cnt);
/* The same, but the offsets of skips (part_import.h) count as records. That is faster, and shows
 * whether the partition file has a hole. */
MUST_CHECK enum read_verdict part_back_offsets(struct read_ctx *rc, struct be_partition *p,
					       int64_t offset, int64_t n, int64_t *ret_offset,
					       int64_t *ret_cnt);
/* Whether no record is left from this offset on. The log must be open and local. */
bool part_is_drained(struct be_partition *p, int64_t offset);
/* Whether only skips are left from this offset on. It is false if the answer would need to wait. */
bool part_has_only_skips(struct be_partition *p, int64_t offset);
/* Whether the log is open, and never had a record before its start. That is true of a new mirror,
 * whose start jumps to that of its source. */
bool part_has_whole_history(struct be_partition *p);

/* A contiguous byte range in one file, or in the response to a remote read. */
struct part_bytes {
	const uint8_t *mem;  /* borrowed until the end of the round; NULL if in a file */
	struct segment *seg; /* borrowed; part_hold() keeps it readable; NULL if remote */
	uint64_t file;	     /* identifies the file, whose bytes never change once written */
	int os_fd;	     /* for splice; -1 if the bytes can only be copied */
	int fd;
	uint64_t file_pos;
	size_t len;
};

/* Locates at most max_len bytes of the partition file at pos. Fails with PART_HOLE in a hole and
 * PART_DELETED before the start; both set *ret_next to the next position that has data. Fails with
 * PART_AT_END at the end. */
MUST_CHECK enum read_verdict part_bytes(struct read_ctx *rc, struct be_partition *p, uint64_t pos,
					size_t max_len, struct part_bytes *ret, uint64_t *ret_next);
/* The same for a held segment that compaction has replaced. PART_HOLE if pos is outside it. */
MUST_CHECK enum read_verdict part_held_bytes(struct read_ctx *rc, struct segment *seg, uint64_t pos,
					     size_t max_len, struct part_bytes *ret);
/* Copies the bytes to buf. Can fail with PART_MISSED or PART_CORRUPT. */
MUST_CHECK enum read_verdict part_copy(struct read_ctx *rc, const struct part_bytes *b, void *buf);
/* Whether the bytes can be spliced without blocking. If not, part_fetch() loads them. */
bool part_is_warm(struct read_ctx *rc, struct parts *all, const struct part_bytes *b);
/* Keep a segment readable for an open file, even if it is deleted or replaced. */
void part_hold(struct segment *seg);   /* Accepts NULL. */
void part_unhold(struct segment *seg); /* Accepts NULL. */
/* SEEK_DATA: the first position >= pos that has data. PART_HOLE at or past the end. */
MUST_CHECK enum read_verdict part_seek_data(struct read_ctx *rc, struct be_partition *p,
					    uint64_t pos, uint64_t *ret_pos);

/*
 * Finds a record boundary in the byte range [from, to) of the partition file, which starts with
 * record from_off. The result is in (from, to], though not always the last boundary, or is `from`
 * if no record ends in the range.
 *
 * A batch of plain lines is not searched. If the range ends inside one, ret->pos is the start of
 * that batch (or `from`), and the caller finds the last newline before `to`.
 */
MUST_CHECK enum read_verdict part_cut(struct read_ctx *rc, struct be_partition *p, uint64_t from,
				      int64_t from_off, uint64_t to, struct batch_cut *ret);

/* Decodes the batch that contains `offset`, or the next one. The result is borrowed until the next
 * read of any partition. PART_AT_END before the view's end proves that no record is left up to that
 * end. Code outside the mount reads through a cursor instead (part_cursor.h). */
MUST_CHECK enum read_verdict part_batch(struct read_ctx *rc, struct be_partition *p, int64_t offset,
					const struct batch **ret);
/* Gets a batch that the view hides until its sync, or until this replica learns that it is
 * committed. The caller must know that the offset was acknowledged. It may block. */
bool part_batch_unsynced(struct be_partition *p, int64_t offset, const struct batch **ret);
/* The same, but may return batch.compressed instead of the records. */
MUST_CHECK enum read_verdict part_batch_stored(struct read_ctx *rc, struct be_partition *p,
					       int64_t offset, const struct batch **ret);
/* No reader is likely to need b again soon. The next batch reuses its memory, which is still in the
 * CPU's cache. */
void part_batch_done(struct be_partition *p, const struct batch *b);
struct part_record {
	int64_t offset, timestamp_ms;
	int32_t leader_epoch;
};
/* Describes the first record at or after `offset`. */
MUST_CHECK enum read_verdict part_record(struct read_ctx *rc, struct be_partition *p,
					 int64_t offset, struct part_record *ret);
/* Describes the first batch or skip that ends after `offset`. */
MUST_CHECK enum read_verdict part_epochs(struct read_ctx *rc, struct be_partition *p,
					 int64_t offset, struct batch_epochs *ret);
/* The first offset that needs no download, as far as this broker knows. */
int64_t part_local_start(struct be_partition *p);
/* The records from this offset on can be read without the object store. */
int64_t part_cold_end(struct be_partition *p);
/* The decoding work done so far, in records. Long operations use it to decide when to yield. */
uint64_t part_work(const struct be_partition *p);
/* A counter that rises when compaction or an erasure changes the log. -1 if the partition is read
 * remotely. */
int64_t part_rewrite_cnt(const struct be_partition *p);
/* After part_batch() failed with PART_CORRUPT: finds where the corruption starts, where the log
 * resumes, and the intact parts of the batch in between. See plog_pass_damage(). */
MUST_CHECK enum read_verdict part_pass_damage(struct read_ctx *rc, struct be_partition *p,
					      int64_t offset, int64_t *ret_from, int64_t *ret_next,
					      const struct batch **ret);
/* Detects truncation. The caller saw the record before `offset` in this leader epoch or an older
 * one. *ret_from is the offset from which a newer leader has replaced the log since then, or
 * INT64_MAX. Fails with PART_AT_END unless the partition is replicated and read locally. */
MUST_CHECK enum read_verdict part_find_lost(struct read_ctx *rc, struct be_partition *p,
					    int64_t offset, int32_t epoch, int64_t *ret_from);
/* The leader epoch of the record before `offset`, or -1 if unknown. PART_AT_END as above. */
MUST_CHECK enum read_verdict part_epoch_before(struct read_ctx *rc, struct be_partition *p,
					       int64_t offset, int32_t *ret);
/* Like plog_epoch_end(), in both tiers. Fails with PART_AT_END if the partition is read remotely.
 */
MUST_CHECK enum read_verdict part_epoch_end(struct read_ctx *rc, struct be_partition *p,
					    int32_t epoch, int32_t *ret_epoch, int64_t *ret_end);
/* The leader epoch of a single broker. The setter applies to logs that are opened later, and
 * part_adopt_epoch() to an open one. */
int32_t parts_epoch(const struct parts *all);
void parts_set_epoch(struct parts *all, int32_t epoch);
void part_adopt_epoch(struct be_partition *p);
/* The leader epoch that new records get. */
int32_t part_epoch(const struct be_partition *p);

/* For stat and status. part_size() fails with -EIO if pending batch metadata cannot be written. */
struct part_size {
	uint64_t data_bytes, bytes; /* retained size: of the values, and in total */
	uint32_t segments;
	int64_t mtime_ms;
	int32_t leader_epoch;
};
MUST_CHECK int part_size(struct be_partition *p, struct part_size *ret);
/* Writes the pending batch metadata. Call it before a sync, or before reporting timestamps. */
MUST_CHECK int part_describe(struct be_partition *p);
/* The error message for the last PART_CORRUPT, or "". */
const char *part_fault(const struct be_partition *p);
/* The message for the error that a read has just returned, or "" if there is none. */
const char *part_error(const struct be_partition *p, int err);

#endif
