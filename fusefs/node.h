/*
 * Nodes are what the names of the file layer stand for.
 *
 * A directory must keep its ID, or the kernel loses its paths. Directories and fixed files
 * therefore have IDs that follow from what they are. Every lookup of a topic's file creates a node,
 * so that each open has its own inode, because the kernel serializes the appends to one inode.
 *
 *   1 .. 15                    fixed: enum node_kind; also the later files of cluster/
 *   kind << 56 | serial        a topic's or a group's directories, by its serial
 *   kind << 56 | group's serial << 28 | topic's serial     groups/G/offsets/T; and of transactions/
 *   1 << 63 | gen << 32 | idx  a slot of the node table
 */
#ifndef TOPICFS_FUSEFS_NODE_H
#define TOPICFS_FUSEFS_NODE_H

#include "fusefs/keys/key_dir.h"
#include "fusefs/read/reader_state.h"
#include "shared/backend/backend.h"
#include "shared/backend/backend_links.h"
#include "shared/backend/view.h"

struct fs;
struct fs_req;
struct stat;

enum node_kind {
	NODE_NONE,
	NODE_ROOT, /* 1, as the kernel requires */
	NODE_TOPICS,
	NODE_CLUSTER,
	NODE_README,
	NODE_METRICS,
	NODE_ERRORS,
	NODE_BROKERS,
	NODE_CONTROLLER,
	NODE_PARTITIONS,
	NODE_CONTROL,
	NODE_GROUPS,
	NODE_TRANSACTIONS,
	NODE_SCHEMAS,
	NODE_SCHEMA_LIST, /* cluster/schemas */
	NODE_SOCKET,
	NODE_FIXED_END,
	NODE_TOPIC = 16, /* by serial */
	NODE_BY_KEY,
	NODE_GROUP, /* by the group's */
	NODE_STREAMS,
	NODE_OFFSETS,
	NODE_MEMBERS,
	NODE_OFFSETS_TOPIC, /* by both */
	NODE_PRODUCERS,	    /* by the topic's serial */
	NODE_TRANSACTION,   /* transactions/ID, by its serial */
	NODE_TRANSACTION_TOPICS,
	NODE_TRANSACTION_OFFSETS,
	NODE_TRANSACTION_TOPIC, /* transactions/ID/topics/T, by both */
	NODE_TRANSACTION_BY_KEY,
	NODE_SUBJECT, /* schemas/S, by the subject's */
	NODE_AFTER,   /* topics/T/after, by the topic's serial */
	NODE_LINK,    /* links/L, by the link's serial */
	NODE_DIR_END,
	NODE_DATA = 32, /* by table: N and all, with position and format */
	NODE_KEY,
	NODE_CONFIG,
	NODE_STATUS,
	NODE_STREAM, /* of a group: groups/G/topics/T, with format */
	NODE_JOIN,
	NODE_COMMIT,
	NODE_SEEK,
	NODE_REJECT,
	NODE_OFFSET, /* groups/G/offsets/T/P: view.partition */
	NODE_MEMBER,
	NODE_GROUP_CONFIG,
	NODE_STATE,
	NODE_LAG,
	NODE_PRODUCER, /* topics/T/producers/ID */
	/* transactions/ID/: control, state, offsets/G; and a topic's files, which are NODE_DATA and
	 * NODE_KEY when they are open. */
	NODE_TRANSACTION_CONTROL,
	NODE_TRANSACTION_STATE,
	NODE_TRANSACTION_GROUP,
	NODE_TRANSACTION_DATA,
	NODE_TRANSACTION_KEY,
	NODE_SCHEMA,	     /* schemas/S/N: its name is "S/N" */
	NODE_SUBJECT_CONFIG, /* "S/config" */
	NODE_UNUSED,	     /* the later kinds keep their numbers across a reload */
	NODE_OVERRIDES,	     /* a fixed file; the numbers below NODE_TOPIC are used up */
	NODE_PLAN,	     /* likewise */
	NODE_DELAY,	     /* topics/T/after/DURATION */
	NODE_ACK,	     /* of a queue */
	NODE_RECEIVE,
	NODE_USERS, /* three fixed files */
	NODE_ACLS,
	NODE_QUOTAS,
	NODE_USAGE, /* two more fixed files */
	NODE_VERIFIERS,
	NODE_LINKS,	  /* a fixed directory */
	NODE_LINK_CONFIG, /* the files of a link, in the order of enum be_link_file */
	NODE_LINK_CONTROL,
	NODE_LINK_REPORT,
	NODE_LINK_STATUS,
	NODE_TRASH, /* three fixed directories */
	NODE_TRASH_TOPICS,
	NODE_TRASH_GROUPS,
	NODE_HEALTH, /* two fixed files */
	NODE_STATS,
	NODE_KEYS,	 /* topics/T/keys, by the topic's serial */
	NODE_KEY_DIR,	 /* keys/key_dir.h */
	NODE_SETTINGS,	 /* a fixed file */
	NODE_GROUP_LIST, /* the two files of lib/protocol/group_list.h */
	NODE_GROUP_SHARDS,
	NODE_REDRIVE, /* topics/T/redrive */
	NODE_BACKUP,  /* a fixed file */
};
static_assert(NODE_DIR_END <= NODE_DATA, "directories and files have separate kinds");

/* Whether its contents come from all brokers. */
static inline bool node_is_gathered(enum node_kind kind)
{
	return kind == NODE_HEALTH || kind == NODE_STATS;
}

static inline bool node_is_link_file(enum node_kind kind)
{
	return kind >= NODE_LINK_CONFIG && kind <= NODE_LINK_STATUS;
}

/* Whether it is links/ or anything in it. */
static inline bool node_is_link(enum node_kind kind)
{
	return kind == NODE_LINKS || kind == NODE_LINK || node_is_link_file(kind);
}

/* Whether it is cluster/users, cluster/acls or cluster/quotas. */
static inline bool node_is_access(uint64_t kind)
{
	return kind >= NODE_USERS && kind <= NODE_QUOTAS;
}

/* Whether a write to such a file appends records to its topic. */
static inline bool node_appends(enum node_kind kind)
{
	return kind == NODE_DATA || kind == NODE_KEY || kind == NODE_DELAY;
}

/* It changes when the topic or group is moved to the trash or restored. Either may be NULL. */
static inline uint64_t life_of(const struct be_topic *t, const struct be_group *g)
{
	return (t ? t->life : 0) + (g ? g->life : 0);
}

struct node {
	uint64_t life; /* life_of() at the lookup */
	uint32_t gen;
	uint32_t opens;	  /* open files, and opens that are under way */
	uint64_t lookups; /* that the kernel has not forgotten */
	struct list idle; /* fs->idle_nodes, while opens is 0 */
	enum node_kind kind;
	struct be_topic *topic; /* hold refs, or NULL */
	struct be_group *group;
	struct be_transaction *transaction;
	struct key_dir *key;
	struct node_value {
		uint64_t size;
		int64_t time_ms;
	} value; /* of keys/KEY/value, as of its lookup or open */
	/* The offset after the value's record, or 0. It is added to st_ino, because a new value is
	 * a new file. */
	uint64_t value_end;
	bool is_write_only; /* the value was not looked up, because its user may not read it */
	struct view view;   /* NODE_DATA, NODE_STREAM, NODE_OFFSET */
	char *name;	    /* owned; the name it was looked up by */
	uint32_t idx, next_free;
	/* Open files that may write, and the size that the last stat was told. */
	uint32_t writers;
	uint64_t told_size, output_size; /* output_size: write/append_only.h */
	struct inode_size inode_size;
	struct handle *ranges;	 /* its open ranges, the newest first (read/range.h) */
	struct handle *follower; /* its newest open values.json (keys/key_prefix.h) */
};

/* What a node id names. */
struct where {
	enum node_kind kind;
	struct be_topic *topic; /* borrowed from the request's node; NULL where it is of none */
	struct be_group *group; /* the same */
	struct be_transaction *transaction; /* the same */
	struct key_dir *key;		    /* the same */
	struct be_subject subject;	    /* NODE_SUBJECT */
	struct be_link link;		    /* NODE_LINK */
	struct node *node;		    /* NULL for directories and fixed files */
};

/* A file or directory that every mount has. */
struct fixed_node {
	enum node_kind parent, kind;
	const char *path;
	bool is_dir;
};

/* In the order of the listings. The last entry has no path. */
extern const struct fixed_node fixed_nodes[];

static inline const char *fixed_node_name(const struct fixed_node *f)
{
	return f->parent == NODE_ROOT ? f->path : strchr(f->path, '/') + 1;
}

/* Nodes of names that nobody has open. The kernel forgets them when it is short of memory, which
 * may be never; a node that has been looked up as long ago as this is forgotten here: the kernel
 * looks up a name before each use, and does so again at ESTALE. */
#define IDLE_NODES_MAX 16384U

#define NODE_TABLE_BIT (1ULL << 63)
static inline uint64_t node_id(const struct node *n)
{
	return NODE_TABLE_BIT | (uint64_t)n->gen << 32 | n->idx;
}

/* Resolves a node id. False: unknown (answer ENOENT or ESTALE). */
bool node_find(struct fs *fs, uint64_t nodeid, struct where *ret);
/*
 * A fresh node of what's kind; takes refs of its topic and group (either may be NULL). -ENOMEM. A
 * stream is only read and has no size, so its lookups share a node if the last one is still
 * known. If IDLE_NODES_MAX nodes are idle, this releases the oldest of them first.
 */
MUST_CHECK int node_new(struct fs *fs, const struct where *what, const struct view *view,
			const char *name, uint64_t *ret_nodeid);
void node_forget(struct fs *fs, uint64_t nodeid, uint64_t lookups);
/* Replies with one lookup of the node, and forgets that if the client does not get the reply. */
void fs_reply_entry(struct fs_req *req, uint64_t node, const struct stat *attr);
/* One that the kernel knows from the process before, and when all are there: node_relink().
 * -ENOMEM, -EEXIST. */
MUST_CHECK int node_restore(struct fs *fs, uint64_t nodeid, const struct where *what,
			    const struct view *view, const char *name);
void node_relink(struct fs *fs);
/* It stays while it is held, or open. Both take NULL. */
void node_hold(struct fs *fs, struct node *n);
void node_unhold(struct fs *fs, struct node *n);
void node_fini(struct fs *fs);
/* The node of a directory of a topic or a group. */
static inline uint64_t node_dir_id(enum node_kind kind, uint64_t serial)
{
	PRE(serial < 1ULL << 56);
	return (uint64_t)kind << 56 | serial;
}

/* The kind of a topic's subdirectory, or NODE_NONE. Only by-key is listed. A program that copies a
 * topic would find sizes without bytes in producers, and every record again in keys. */
enum node_kind node_topic_dir(const char *name);
/* That of a directory of two; 0 where the serials are too large for one. */
uint64_t node_pair_id(enum node_kind kind, uint64_t first, uint64_t second);
/* That of offsets/T; the same. */
uint64_t node_offsets_id(const struct be_group *g, const struct be_topic *t);
/* Whether its topic or its group was deleted. */
static inline bool where_is_gone(const struct where *w)
{
	return (w->topic && w->topic->deleted) || (w->group && w->group->deleted) ||
	       (w->transaction && w->transaction->deleted) ||
	       (w->node && w->node->life != life_of(w->topic, w->group));
}

static inline bool where_is_trashed(const struct where *w)
{
	return (w->topic && w->topic->entry) || (w->group && w->group->key);
}

/* The path below the mount point, for /errors: "topics/orders/0@latest". */
void node_path(const struct where *w, const char *child, char *buf, size_t len);
/* st_ino: the same for every node of one object. HTTP clients store that of a topic's directory, so
 * it must be equal on all brokers and in all releases. */
uint64_t node_ino(const struct where *w);

#endif
