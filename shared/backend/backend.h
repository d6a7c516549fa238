/*
 * The interface between the broker and the file layer, and the types that the file layer, the Kafka
 * requests and the coordinators share. Each subject has its own backend_*.h, whose functions the
 * module that owns the subject defines. To the file layer, struct host is opaque.
 *
 * Everything runs on the one thread that owns the mount. A change that cannot be answered at once
 * returns -EINPROGRESS and is answered later through fs_on_done() with the token that was given.
 *
 * Topics and partitions are objects of the broker. A pointer to one stays good while the holder has
 * a ref of the topic; `deleted` says that the topic is gone (every later use is ESTALE).
 */
#ifndef TOPICFS_FUSEFS_BACKEND_H
#define TOPICFS_FUSEFS_BACKEND_H

#include "lib/base/limits.h"
#include "lib/quota/limiter.h"
#include "lib/quota/memory.h"
#include "replication/part.h"

struct host;

/* When a group's stream commits. The values after the first are those of the setting `commit`. */
enum be_commit_mode {
	BE_COMMIT_UNSET,
	BE_COMMIT_NEXT_READ,
	BE_COMMIT_ON_READ,
	BE_COMMIT_MANUAL,
	BE_COMMIT_SHELL,
};

struct be_caller {
	uint32_t uid, gid;
	int32_t pid;	 /* the thread's, as FUSE tells it */
	int32_t tgid;	 /* its process; 0: not asked for */
	uint32_t node;	 /* the broker or client-only mount that it uses; set only for members */
	bool can_resume; /* that node keeps the state of the member's file */
	bool is_socket;	 /* so does a client of the node's socket */
	enum be_commit_mode commit; /* from the name of its stream */
	/* Of a roaming file (lib/protocol/roaming.h). Otherwise they are 0. */
	uint64_t key, turn;
	int32_t reader; /* the process that read it last, on its previous connection; 0: none */
};

/* A consumer group (docs/guides/consumer-groups.md). As with topics: a pointer stays good while the
 * holder has a ref. */
struct be_group {
	char name[TOPIC_NAME_MAX + 1];
	char *key; /* owned; NULL unless it is in the trash, where its entry is called key + 1 */
	uint64_t life; /* as in be_topic */
	uint8_t id[16];
	uint64_t serial; /* unique in this process; part of directory node ids */
	uint32_t uid, gid, mode;
	int64_t created_ms, changed_ms;
	uint32_t hash; /* of its first name; selects its shard and its partition of the offsets */
	int64_t max_poll_records;   /* 0: no limit */
	bool counts_deliveries;	    /* max.deliveries is set: one read gives one record */
	enum be_commit_mode commit; /* never BE_COMMIT_UNSET */
	bool is_queue;
	bool deleted;
	unsigned refs;
};

/* A directory in transactions/: a transactional id, or one session of it (ID@N). As with topics: a
 * pointer stays good while the holder has a ref. */
struct be_transaction {
	char name[TOPIC_NAME_MAX + 24];
	uint64_t serial;  /* unique; part of directory node ids. 0: of a session that was not looked
			   * up by name */
	uint64_t session; /* its number; 0: of an id */
	uint64_t current; /* number of the session that began last */
	uint64_t turn;	  /* how many transactions it has begun */
	int32_t tgid;	  /* of a session: the process that has begun it */
	uint32_t uid, gid, mode;
	int64_t changed_ms; /* of an open transaction: when it began */
	uint64_t bytes;	    /* that it keeps */
	bool deleted;	    /* or the session is over */
	unsigned refs;
	/* The mount's: of a session, the files that are written to. */
	struct list files;
};

/* These accept NULL. The backend's unref functions release the references. */
static inline void topic_ref(struct be_topic *t)
{
	if (t)
		t->refs++;
}

static inline void group_ref(struct be_group *g)
{
	if (g)
		g->refs++;
}

static inline void transaction_ref(struct be_transaction *t)
{
	if (t)
		t->refs++;
}

/* A subject of schemas. What it names is borrowed until the next change. */
struct be_subject {
	const char *name; /* NULL: none */
	uint64_t serial;  /* unique, on every broker the same */
	uint32_t uid, gid, mode;
	int64_t created_ms, changed_ms;
	bool has_config; /* something was set */
};

enum be_text {
	BE_TEXT_CONFIG, /* of a topic */
	BE_TEXT_STATUS, /* of a topic */
	BE_TEXT_BROKERS,
	BE_TEXT_CONTROLLER,
	BE_TEXT_PARTITIONS,
	BE_TEXT_JOBS, /* cluster/control, read */
	BE_TEXT_SCHEMAS,
	BE_TEXT_SOCKET,
	BE_TEXT_METRICS,
	BE_TEXT_GROUP_CONFIG,
	BE_TEXT_GROUP_STATE,
	BE_TEXT_GROUP_LAG,
	BE_TEXT_OVERRIDES,
	BE_TEXT_PLAN,
	BE_TEXT_SETTINGS,
	BE_TEXT_BACKUP,
};

/* Of what mounts hand on to the coordinator of groups: remote.h. */
enum remote_kind {
	REMOTE_REQUEST,
	REMOTE_FIRST, /* a request of a mount that has had no answer in this session */
	REMOTE_ANSWER,
	REMOTE_NOTICE,	  /* a file that is polled has something */
	REMOTE_UNKNOWN,	  /* the session is not known here */
	REMOTE_ROLL_CALL, /* asks a mount to reclaim its leases; `session` has only the role */
	REMOTE_KIND_LAST = REMOTE_ROLL_CALL,
};

/* A session number includes its *role*. The lowest bit is an enum remote_for. The highest bits are
 * the shard plus 1, or 0 while there is only one shard. */
enum remote_for { REMOTE_FOR_GROUPS, REMOTE_FOR_PRODUCERS, REMOTE_FOR_CNT };
#define REMOTE_SHARD_SHIFT 50
#define REMOTE_ROLE_MASK (UINT64_MAX << REMOTE_SHARD_SHIFT | 1)

struct remote_head {
	enum remote_kind kind;
	uint64_t session; /* of the mount that hands on */
	uint64_t serial;  /* of the request */
	uint64_t oldest;  /* of its requests that are not answered yet */
};

/* The size of a mount's host name. */
#define GUEST_HOST_LEN 65

struct be_perm {
	bool set_mode, set_uid, set_gid;
	uint32_t mode, uid, gid;
};

/* Whether a write to cluster/control is the command `unique`. Its reply is be_why.unique. */
static inline bool be_is_unique(const char *text, size_t len)
{
	return (len == 6 || len == 7) && !memcmp(text, "unique\n", len);
}

/* The parts of the broker that the file layer uses directly. All are borrowed. */
struct backend {
	struct host *host;
	struct parts *parts;
	struct limiter *limiter;
	struct memory *memory;
	struct timers *timers;
	struct streams *streams; /* lib/protocol/stream.h */
	uint32_t node;		 /* this broker */
	int64_t timeout_ms;	 /* request.timeout.ms */
};

/* Whether this is a client-only mount whose certificate lists its users. */
bool be_is_restricted(struct host *host);
/* CLOCK_REALTIME, as of this round. */
int64_t be_now_ms(struct host *host);

/* A write to cluster/control. Either all of its lines are executed or none is. Returns 0,
 * -EINPROGRESS (token), or an errno with why. */
int be_cluster_control(struct read_ctx *rc, struct host *host, const struct be_caller *c,
		       const char *text, size_t len, struct completion *token, struct be_why *why);

/* Appends the text to out. t is NULL where it is not a topic's. 0 or an errno. */
int be_text(struct read_ctx *rc, struct host *host, enum be_text what, struct be_topic *t,
	    struct buf *out);
/* Asks the other brokers for their problems. Returns -EINPROGRESS, and completes the token
 * within two seconds. Requires a cluster. */
int be_health_gather(void *host, struct completion *token);
/* Appends the lines of `health` that the caller may see. 0 or -ENOMEM. */
int be_health_print(struct host *host, const struct be_caller *c, struct buf *out);
/* The same two for cluster/stats. */
int be_stats_gather(void *host, struct completion *token);
int be_stats_print(struct host *host, struct buf *out);
/* If true, a reader calls be_metrics_prepare(), which returns -EINPROGRESS, and
 * takes BE_TEXT_METRICS when the token completes. */
bool be_metrics_are_sliced(struct host *host);
int be_metrics_prepare(void *host, struct completion *token);
/* For statfs. */
void be_space(struct host *host, uint64_t *ret_total, uint64_t *ret_free);

/* ---- Forwarding in a cluster ---- */
bool cluster_is_live(struct host *host, uint32_t node);
/* Changes when the broker registers after a restart. It is 0 for a client-only mount. */
uint64_t cluster_incarnation(const struct host *host, uint32_t node);
/* To the mount of another broker, or of this one. May be lost. */
void cluster_remote(struct host *host, uint32_t node, const struct remote_head *head,
		    const void *data, size_t len);

#endif
