/*
 * The services that the broker provides to the group coordinator, producers, transactions and the
 * cluster: shared state, the topic table, and callbacks. The broker embeds one struct host and
 * fills it in. The modules know nothing else about the broker.
 */
#ifndef TOPICFS_DAEMON_HOST_H
#define TOPICFS_DAEMON_HOST_H

#include "daemon/config/options.h"
#include "daemon/core/quarantine.h"
#include "lib/base/acl.h"
#include "lib/base/id_scope.h"
#include "lib/base/log.h"
#include "lib/base/serials.h"
#include "lib/base/time/timer.h"
#include "lib/net/net.h"
#include "lib/protocol/place.h"
#include "lib/quota/memory.h"
#include "raft/metalog/metalog.h"
#include "replication/part.h"
#include "replication/replica/part_role.h"
#include "shared/backend/backend_access.h"
#include "shared/backend/backend_topics.h"
#include "shared/callers/session_process.h"
#include "store/store.h"
#include "store/tier/bucket.h"

#include <errno.h>

struct cluster;
struct coordinator;
struct forwarded;
struct fs;
struct kafka_front;
struct mirrors;
struct producer_shards;
struct schemas;
struct tiering;
struct txn_shards;
struct values;

/* The addresses of a broker's Kafka gateway. The gateway announces them periodically. */
struct kafka_place {
	char address[METADATA_STR_MAX + 1];
	char listeners[PLACE_LIST_MAX + 1]; /* a list as in lib/protocol/place.h, or "" */
	int64_t told_ms;		    /* monotonic time of the last announcement; 0: never */
};
/* How long an announcement is valid. */
#define KAFKA_PLACE_MS 10000

/* Returns p, or empty addresses if p is NULL or its announcement has expired. */
static inline const struct kafka_place *kafka_place_get(const struct kafka_place *p,
							int64_t mono_ms)
{
	static const struct kafka_place none;

	return p && mono_ms - p->told_ms < KAFKA_PLACE_MS ? p : &none;
}

/* Callbacks that the broker registers. */
struct host_ops {
	/* Checks and appends a command to the metadata log, like metalog_propose(). */
	int (*propose)(struct host *host, struct metadata_cmd *cmd, struct completion *token,
		       struct be_why *why);
	/* Makes only the checks of `propose`. */
	int (*check)(struct host *host, struct metadata_cmd *cmd, char ret_message[SENTENCE_MAX]);
	/* Like `propose`, but it only changes a metadata_copy(), and does so at once. */
	int (*rehearse)(struct host *host, struct metadata *copy, struct metadata_cmd *cmd,
			struct be_why *why);
	/* Like be_topic_create(), for a topic that is created automatically. */
	int (*topic_create)(struct host *host, const char *name, const struct be_caller *c,
			    uint32_t mode, struct completion *token, struct be_why *why);
	/* The same for a dead-letter topic, which gets retention.ms=-1. */
	int (*dlq_create)(struct host *host, const char *name, const struct be_caller *c,
			  uint32_t mode, struct be_why *why);
	/* Runs a line of cluster/control for a user who has no process here. */
	int (*control)(struct read_ctx *rc, struct host *host, const struct identity *who,
		       const char *line, struct completion *token, struct be_why *why);
	/* Adds a line to /errors, as soon as there is a mount. */
	void (*note)(struct host *host, int err, uint32_t uid, const char *path, const char *text);
	/* See cluster_scope(), cluster_is_lost() and schemas_are_short(). */
	const struct id_scope *(*scope)(const struct host *host);
	bool (*is_lost)(const struct host *host, uint32_t node);
	bool (*schemas_are_short)(const struct host *host);
	/* See cluster_is_reachable(). Requires a cluster. */
	bool (*is_reachable)(const struct host *host, uint32_t node);
	/* See cluster_is_isolated() and cluster_is_cut_off(). */
	bool (*is_isolated)(const struct host *host);
	bool (*is_cut_off)(const struct host *host, const struct be_partition *p);
	/* The addresses of a broker's Kafka gateway, and whether that broker is down. */
	const struct kafka_place *(*gateway)(const struct host *host, uint32_t node,
					     bool *ret_is_down);
	/* The last addresses that another broker has announced, however old, or NULL. */
	const struct kafka_place *(*last_gateway)(const struct host *host, uint32_t node);
	/* See cluster_controller(). */
	uint32_t (*controller)(const struct host *host);
	/* Sends a forwarded Kafka request or its response; see cluster_forward(). */
	void (*forward)(struct host *host, uint32_t node, const struct forwarded *head,
			const void *data, size_t len);
	/* Such a message has arrived. */
	void (*on_forwarded)(struct host *host, uint32_t node, const struct forwarded *head,
			     const void *data, size_t len);
	/* This broker has taken over a shard of groups. An error cancels that. */
	int (*on_groups_loaded)(struct host *host, uint32_t shard, char *sentence);
	/* This broker is about to drop the state of that shard. */
	void (*on_groups_unloaded)(struct host *host, uint32_t shard);
	/* A snapshot has replaced the metadata. */
	void (*on_metadata_replaced)(struct host *host);
	/* Applies the metadata to every topic again. */
	void (*refresh_topics)(struct host *host);
	/* Removes the partitions that the metadata does not place on this broker. Blocking. */
	int (*sweep)(struct host *host);
};

/* The calls from the coordinators to the open files of their members. fusefs/fs.h describes them.
 * Without a mount they do nothing. `owner` is the pointer that the file has passed at its open. */
struct mount_ops {
	void (*on_member)(struct host *host, void *owner);
	void (*on_member_seek)(struct host *host, void *owner, struct be_partition *p, int64_t off);
	void (*on_coordinator_lost)(struct host *host, void *owner);
	void (*on_group_deleted)(struct host *host, struct be_group *g);
	/* The host name of a node that has files open here, or "". The node 0 is this process. */
	void (*host_name)(const struct host *host, uint32_t node, char ret[GUEST_HOST_LEN]);
	/* See cluster_is_live() and cluster_remote(). */
	bool (*is_live)(struct host *host, uint32_t node);
	void (*send)(struct host *host, uint32_t node, const struct remote_head *head,
		     const void *data, size_t len);
};

/* The broker sets every pointer, and frees what it has created. */
struct host {
	const struct host_ops *ops;
	const struct mount_ops *mount;
	const struct broker_options *options;
	/* The settings in effect, and the same without the dynamic ones. In a cluster, the shared
	 * settings can differ from options->config in both. */
	struct config config, static_config;
	struct topic_config topic_defaults; /* from `config` */
	struct disk *disk;
	struct store *store;
	/* NULL if remote.storage.url is unset. A module cancels its requests when it is freed. */
	struct bucket *bucket;
	struct parts *parts;
	struct metalog *meta;
	struct fs *fs; /* NULL before the mount exists, and after it has ended */
	/* The hosted modules. A module may call only those that its module.mk entry allows. */
	struct cluster *cluster; /* NULL on a standalone broker */
	struct coordinator *groups;
	struct producer_shards *producers;
	struct txn_shards *transactions;
	struct tiering *tiering;
	struct schemas *schemas;
	struct values *values;
	struct mirrors *mirrors;
	struct kafka_front *front;
	struct serials topics; /* be_topics, including deleted ones that are still referenced */
	struct hash_table map; /* topics that are not deleted, by id */
	/* This broker's membership. */
	struct store_open_report report;
	uint64_t incarnation;
	bool ready; /* its registration has been applied */
	/* This single broker has inherited open files from its previous process. In a cluster, the
	 * mounts reopen their files instead. */
	bool has_kept_files;
	struct serials_kept *group_serials; /* borrowed memory that outlives the process, or NULL */
	bool is_removed;		    /* it was removed from the cluster, and exits */
	struct kafka_place kafka;
	struct limiter limiter;
	struct memory memory;
	uint64_t memory_bytes; /* that the process can use; 0: unknown */
	uint64_t open_serial;  /* the topics before it have had their logs opened after startup */
	/* The clocks, read once per round of the loop: a read costs a tenth of an append. */
	int64_t now_ms, mono_us;
	int64_t wall_ms; /* now_ms without the correction of store_stamp_ms() */
	struct timers timers;
};

/* Requests another round without a sleep, for work that a step of this round may have missed. */
static inline void host_wake(struct host *host)
{
	timers_wake_at(&host->timers, 0);
}

static inline const struct metadata *host_metadata(const struct host *host)
{
	return metalog_state(host->meta);
}

/* The monotonic time of this round. */
static inline int64_t host_round_ms(const struct host *host)
{
	return host->mono_us / 1000;
}

/* Whether this process is a client-only mount. */
static inline bool host_is_mount(const struct host *host)
{
	return net_is_mount(host->options->node);
}

/* Reads CLOCK_MONOTONIC. */
int64_t host_mono_us(void);
/* Adds a token to a buffer of completion IDs. Returns -EINPROGRESS, or -ENOMEM without a change. */
MUST_CHECK int waiters_add(struct buf *waiters, struct completion *token);
/* Completes those tokens while the file layer exists, and empties the buffer. */
void waiters_wake(const struct host *host, struct buf *waiters);

/* The cluster ID as Kafka shows it, in URL-safe base64 without padding. */
#define CLUSTER_ID_TEXT_LEN 22U
void host_cluster_id_text(const struct host *host, char ret[CLUSTER_ID_TEXT_LEN + 1]);
/* be_why.unique of the metadata log entry with that index. Each cluster adds its own offset. */
uint64_t host_unique(const struct host *host, uint64_t index);
/* Reports corruption that no request has run into: in the log, and in /errors for uid (0: only
 * root). path names the affected file. */
void host_tell_at(struct log_site *site, struct host *host, int err, uint32_t uid, const char *path,
		  const char *fmt, ...) PRINTF_LIKE(6, 7);
/* Each caller has its own rate limit in the log, so a frequent error cannot hide a rare one. */
#define host_tell(...)                                                                             \
	do {                                                                                       \
		static struct log_site log_site_;                                                  \
		host_tell_at(&log_site_, __VA_ARGS__);                                             \
	} while (0)

/* Reports each quarantined object in the same way, and keeps such partitions closed. */
void host_apply_quarantine(struct host *host);

MUST_CHECK static inline int host_propose(struct host *host, struct metadata_cmd *cmd,
					  struct completion *token, struct be_why *why)
{
	return host->ops->propose(host, cmd, token, why);
}

/* Builds the command that creates a compacted internal topic, except for the topic's id. */
void host_state_topic(const struct host *host, const char *name, uint32_t partition_cnt,
		      struct metadata_cmd *ret);
/* Builds the command for a chmod or chown, which the file layer has already permitted. */
void host_perms_cmd(enum metadata_kind kind, uint32_t actor, const struct be_perm *perm,
		    struct metadata_cmd *ret);
/* Commits a metadata entry that has no effect. The token receives be_why.unique. */
MUST_CHECK int host_propose_unique(struct host *host, struct completion *token, struct be_why *why);

/* host_access.c: permissions, as acls_decide() describes them. `want` has the MAY_* bits that the
 * user needs if no rule applies. */
const struct access *host_access(const struct host *host);
/* Whether Kafka's listings have only the topics that the user may describe. */
bool host_hides_topics(const struct host *host, const struct identity *who);
/* Whether the user is a login under `logins private`. The mode bits for others grant such a user
 * nothing, and it sees only the objects that it may describe. */
bool host_confines(const struct host *host, const struct identity *who);
/* These fail with -EACCES and the message of host_explain(). The last one also adds it to `errors`,
 * because the request of a Kafka client does not pass through the mount. */
MUST_CHECK int host_check(const struct host *host, const struct identity *who,
			  const struct acl_object *on, enum acl_op op, unsigned want,
			  struct be_why *why);
MUST_CHECK int host_check_caller(const struct host *host, const struct be_caller *c,
				 const struct acl_object *on, enum acl_op op, unsigned want,
				 struct be_why *why);
MUST_CHECK int host_check_client(struct host *host, const struct identity *who,
				 const struct acl_object *on, enum acl_op op, unsigned want,
				 struct be_why *why);
/* acls_team() for a caller. */
uint32_t host_team_of(const struct host *host, const struct be_caller *c, enum acl_resource type,
		      const char *name);
/* Whether the command binds a topic to another subject, and if so to which one. */
bool host_new_schema(const struct host *host, const struct metadata_cmd *cmd,
		     char ret[TOPIC_NAME_MAX + 1]);
/* Finds that subject, and returns the MAY_* bits that are needed to use it. Only a confined login
 * needs any. */
unsigned host_schema_needs(const struct host *host, bool is_confined, const char *name,
			   struct acl_object *ret);
/* Fails with -EACCES if the caller may not use that subject. Validation would reveal its
 * fields, and its versions could no longer be deleted. */
MUST_CHECK int host_check_schema(const struct host *host, const struct be_caller *c,
				 const struct metadata_cmd *cmd, struct be_why *why);
/* The resource ACL_CLUSTER. Its owner is the broker's user. */
struct acl_object host_cluster_object(const struct host *host);
/* Whether a group may show its offsets in this topic to `who`. NULL stands for a local account. */
bool host_shows_offsets(const struct host *host, const struct identity *who,
			const struct be_topic *t);
/* Without a rule, this allows only root and the broker's user. */
bool host_allows_cluster(const struct host *host, const struct identity *who, enum acl_op op);

/* host_state.c */
/* The memory that one group or transactional ID counts against its owner. Zero-initialize it. */
struct state_charge {
	uint32_t uid;
	uint64_t bytes;
};
/* Replaces the charge. This never fails, so stored state always loads. */
void host_set_state(struct host *host, struct state_charge *c, uint32_t uid, uint64_t bytes);
/* Fails with -ENOMEM, and reports that, unless the user's state may grow by `more` bytes. */
MUST_CHECK int host_check_state(struct host *host, uint32_t uid, uint64_t more, const char *path,
				struct be_why *why);
/* Only the report. Returns -ENOMEM. */
int host_refuse_state(struct host *host, uint32_t uid, const char *path, struct be_why *why);
/* The rate at which the user's requests may write state. */
struct allowance host_state_allowance(const struct host *host, uint32_t uid);

/* host_elect.c */
/* Builds the command that returns a partition to its preferred replica or, if the partition is
 * offline, elects any replica. Returns false if no election is possible or needed. */
MUST_CHECK bool host_choose_leader(struct host *host, const struct metadata_topic *mt,
				   uint32_t partition, struct metadata_cmd *ret);
/* Logs a warning if that command can lose records. */
void host_log_election(const struct metadata_topic *mt, const struct metadata_cmd *cmd);

/* host_topics.c */
/* Frees the table and every topic. */
void host_topics_fini(struct host *host);
/* Takes ownership of t, whose id must be set, and assigns its serial. */
void host_topic_insert(struct host *host, struct be_topic *t);
/* Marks t as deleted. Afterwards only host_topic_by_serial() finds it. */
void host_topic_unlink(struct host *host, struct be_topic *t);
/* Frees a deleted topic if it has no references. Otherwise the last host_topic_unref() does. */
void host_topic_free_unused(struct host *host, struct be_topic *t);
/* Lookups return NULL if there is no such topic. They take no reference. */
struct be_topic *host_topic_by_id(struct host *host, const uint8_t id[16]);
/* Unlike the other lookups, this one also finds a topic in the trash. */
struct be_topic *host_stored_topic(struct host *host, const uint8_t id[16]);
/* Gives the topic a new serial, for its new life. */
void host_topic_renumber(struct host *host, struct be_topic *t);
/* The serial of a topic or group, which is the same after a restart. */
uint64_t host_serial_add(struct serials *s, const uint8_t id[16], uint64_t life, void *what);

#endif
