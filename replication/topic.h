/*
 * A topic and its partitions, as one broker knows them. The broker creates both from the metadata,
 * and copies the settings into them. Everything else reads their public fields, and uses the
 * records through part.h.
 */
#ifndef TOPICFS_REPLICATION_TOPIC_H
#define TOPICFS_REPLICATION_TOPIC_H

#include "lib/base/assert.h"
#include "lib/base/limits.h"
#include "lib/base/list.h"
#include "lib/base/table.h"

#include <stdio.h>

struct coord_feed;
struct parts; /* the state that all partitions of a broker share */
struct plog;
struct plog_config;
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
	struct plog_config *log_config; /* owned; the settings of its logs */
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
struct part_remote;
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

	/* Private to replication/, as far as `erased_end`. */
	bool is_dormant : 1;		  /* it has only placeholders (part_placement.c) */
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
	struct part_remote *remote;   /* owned; remote read state, or NULL if reads are local */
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

#endif
