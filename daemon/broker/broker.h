/*
 * The broker: topics as the mount sees them (be_topic), made from the metadata; appends, fsyncs and
 * texts. The composition root: it alone knows the store, the metadata and the mount.
 *
 * One thread drives everything (loop.c). Nothing here waits for the device after broker_start().
 */
#ifndef TOPICFS_DAEMON_BROKER_H
#define TOPICFS_DAEMON_BROKER_H

#include "daemon/access/access_file.h"
#include "daemon/access/audit_writer.h"
#include "daemon/broker/counters.h"
#include "daemon/broker/horizon.h"
#include "daemon/broker/key_erasure.h"
#include "daemon/broker/setting_log.h"
#include "daemon/broker/shared_settings.h"
#include "daemon/config/commands.h"
#include "daemon/core/host.h"
#include "daemon/kafka/front.h"
#include "daemon/registry/values.h"
#include "daemon/report/busiest.h"
#include "daemon/trash/trash.h"
#include "fusefs/fs.h"
#include "lib/protocol/stream.h"
#include "replication/parts.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_links.h"
#include "shared/backend/backend_producers.h"
#include "shared/backend/backend_queues.h"
#include "shared/backend/backend_schemas.h"
#include "shared/backend/backend_topics.h"
#include "shared/backend/backend_transactions.h"

struct broker_health;
struct follower;
struct gateway_reports;

/* A line for /errors that came before there was one. */
struct broker_note {
	struct list link;
	int err;
	uint32_t uid;
	char *path, *sentence; /* owned */
};

/* Logs that are opened in one tick because nobody has asked for them yet. */
#define OPEN_BATCH 16
/* They end at the first that takes the thread beyond this, and it rests for so many times that:
 * for more while requests keep coming, but they are opened all the same. */
#define OPEN_SLICE_US 500
#define OPEN_SHARE 4
#define OPEN_SHARE_BUSY 200
/* Without a request for so long nobody is in a hurry. */
#define OPEN_QUIET_US 20000
/* Meanwhile cleaning rests for so many times as long as it took. */
#define CLEAN_REST_BUSY 6

struct broker {
	struct host host; /* first: one context pointer serves the broker and its modules */
	struct topic_config topic_defaults; /* without the dynamic settings; see host */
	struct values values;
	struct broker_health *health;
	struct follower *follower; /* NULL unless this is a bucket mount */
	uint64_t store_bytes;	   /* charged to the memory budget */
	/* Where the opening of logs in the background has got to, with host.open_serial. */
	int64_t open_due_us; /* mono: when the next of them are opened */
	uint32_t open_partition;
	uint32_t orphans;	  /* partitions on disk that the metadata does not list */
	uint32_t unknown_dir_cnt; /* the directories that broker_sweep.c has reported */
	bool is_old_copy;	  /* its directory: see quorum_is_old_copy() */
	bool leaves;		  /* the next broker is to take over the mount */
	struct trash trash;
	int64_t key_guard_ms; /* mono: when key_guard_tick() has work; 0: never */
	unsigned logged_version;
	bool has_finalized;	/* a single broker has tried to finalize its upgrade */
	bool has_failed_reload; /* this process runs because the new binary did not start */
	struct list notes;	/* broker_notes, until there is a mount */
	int64_t request_us;	/* mono: when the last request came */

	/* The durations of the event loop's rounds. */
	struct histogram rounds;
	int64_t round_cpu_max_us;

	/* The memory for the partitions of this broker's proposals that may still be pending. */
	uint64_t proposed_bytes;

	int64_t started_ms;
	struct audit_writer audit;
	/* Pending deletions of records, erasures, elections and forecasts. Each is one allocation
	 * with its link first. */
	struct list trims;
	struct setting_log setting_log;
	struct shared_settings shared;
	struct scrape *scrape;
	struct counters counters;
	struct horizons horizons;
	struct key_erasure key_erasure;
	struct busiest busiest;
	struct gateway_reports *reports;
	struct kafka_front front;
	struct streams streams;	 /* the connections to the socket */
	const char *socket_path; /* borrowed; NULL if there is no socket */
	/* The check of the object store at startup. It is in flight while `done` is set. */
	struct bucket_req bucket_check;
};

static_assert(offsetof(struct broker, host) == 0, "see broker.host");

static inline struct broker *broker_of(const struct host *host)
{
	return CONTAINER_OF(host, struct broker, host);
}

/*
 * Reads the metadata, makes the topics, and registers this broker (a new incarnation): `ready` is
 * set when that is stable. Blocking. On an error sentence (SENTENCE_MAX) says why. cluster: NULL
 * where the broker is alone; else what the metadata say comes from there.
 */
MUST_CHECK int broker_start(struct broker *b, const struct broker_options *options,
			    struct disk *disk, struct store *store, struct cluster *cluster,
			    const struct store_open_report *report, char *sentence);
/* The broker is ready: takes up consumer groups, and removes what belongs to no topic. Blocking. */
MUST_CHECK int broker_take_up(struct broker *b, char *sentence);
void broker_fini(struct broker *b);
/* The parts that the mount is given. */
void broker_backend(struct broker *b, struct backend *ret);
/* Handles finished requests and events of the store. 0, or -EIO: a sync failed, the process must
 * stop. */
MUST_CHECK int broker_step(struct broker *b);
/* Adds the pending messages to `errors`. */
void broker_flush_notes(struct broker *b);
/* Looks at the clocks. */
void broker_clock(struct broker *b);
/* Does background work, and requests a round for the next. Call it before every sleep. */
void broker_tick(struct broker *b);

/* See host_ops.note and host_ops.sweep. */
void broker_note(struct broker *b, int err, uint32_t uid, const char *path, const char *sentence);
MUST_CHECK int broker_sweep(struct host *host);
/* broker_topic_changes.c */
/* be_topic_create() with a setting of its own, which may be NULL. */
MUST_CHECK int broker_topic_create_with(struct broker *b, const char *name,
					const struct be_caller *c, uint32_t mode,
					const struct setting_change *setting,
					struct completion *token, struct be_why *why);

/* Removes a topic that has left the metadata without being deleted, and keeps its files. */
void broker_topic_set_aside(struct broker *b, struct be_topic *t);

/* key_guard.c */
/* The index of this partition has seen a key that belongs in another one. Harmless if repeated. */
void key_guard_on_stray(struct broker *b, const uint8_t topic_id[16], uint32_t partition);
void key_guard_tick(struct broker *b);

/* broker_propose.c */
/* Checks and appends a command to the metadata log: as metalog_propose(), at the round's time. */
MUST_CHECK int broker_propose(struct broker *b, struct metadata_cmd *cmd, struct completion *token,
			      struct be_why *why);
/* Like broker_propose(), but it only changes a metadata_copy(), and does so at once. */
MUST_CHECK int broker_rehearse(struct host *host, struct metadata *copy, struct metadata_cmd *cmd,
			       struct be_why *why);
/* Like broker_propose(), but only checks the command. */
MUST_CHECK int broker_check(struct host *host, struct metadata_cmd *cmd,
			    char ret_message[SENTENCE_MAX]);

/* broker_bucket.c */
/* Sets host.bucket if an object store is configured. */
MUST_CHECK int broker_bucket_open(struct broker *b, char *sentence);
/* Warns if this cluster is new and the store has another cluster's backup. Call it when the broker
 * becomes ready. */
void broker_bucket_check_history(struct broker *b);
void broker_bucket_close(struct broker *b);

/* broker_settings.c */
/* Applies the dynamic settings in the metadata. The caller refreshes the topics. */
void broker_settings_refresh(struct broker *b);
/* The same after a change. It also refreshes the topics if their defaults have changed. */
void broker_settings_changed(struct broker *b);
/* Follows either of those. It acts on the settings only once the metadata is current. */
void broker_settings_settle(struct broker *b);
/* Adds the argument of a `set` line to an OVERRIDES command. Returns 0 or -EINVAL. */
MUST_CHECK int broker_settings_parse(const char *word, struct metadata_cmd *cmd,
				     char ret_message[SENTENCE_MAX]);
/* Warns about static settings that have no effect on this broker. */
void broker_settings_warn(struct broker *b);
/* Users or ACLs may have changed. Open files and group members are checked again. */
void broker_access_changed(struct broker *b);
/* Appends the content of cluster/overrides. */
void broker_settings_text(struct broker *b, struct buf *out);

/* broker_topics.c */
void broker_topics_init(struct broker *b);
/* The topic that the metadata say is there now. */
struct be_topic *broker_topic_add(struct broker *b, const struct metadata_topic *mt);
/* What is in force for a topic. Borrows its text. */
void broker_topic_config(struct broker *b, const struct metadata_topic *mt,
			 struct topic_config *ret);
/* Takes over what the metadata say of the topic now. */
void broker_topic_refresh(struct broker *b, struct be_topic *t, const struct metadata_topic *mt);
/* broker_topic_refresh() for every topic. */
void broker_topics_refresh(struct host *host);
/* A snapshot has taken the place of the metadata: topics are made, changed and removed. */
void broker_topics_replaced(struct broker *b);
/* Its readers are woken, its logs removed. */
void broker_topic_remove(struct broker *b, struct be_topic *t);

/* broker_host.c */
extern const struct host_ops broker_host_ops;
extern const struct mount_ops broker_mount_ops;

/* scrape.c */
void broker_metrics(struct broker *b, struct buf *out);

#endif
