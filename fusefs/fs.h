/*
 * The mount's own state: nodes, open files ("handles"), parked requests. Everything here belongs to
 * the one thread that owns the mount; there are no locks.
 *
 * Node ids. Directories and the few fixed files have ids that follow from what they are, for a
 * directory must keep its id or the kernel loses paths. Every look-up of a topic's file makes a
 * fresh node, so that each open has a kernel inode, and so a lock, of its own (the kernel
 * serializes appends to one inode):
 *
 *   1 .. 15                    fixed: enum node_kind; also the later files of cluster/
 *   kind << 56 | serial        a topic's or a group's directories, by its serial
 *   kind << 56 | group's serial << 28 | topic's serial     groups/G/offsets/T; and of transactions/
 *   1 << 63 | gen << 32 | idx  a slot of the node table
 *
 * A request that waits is a `struct parked`: it holds no thread. It is answered exactly once, by
 * whichever comes first of: more data, a finished sync or change, an interrupt, the topic's
 * deletion, the end of the broker.
 */
#ifndef TOPICFS_FUSEFS_FS_H
#define TOPICFS_FUSEFS_FS_H

#include "daemon/core/backend/backend.h"
#include "daemon/core/backend/backend_links.h"
#include "daemon/core/backend/view.h"
#include "fusefs/errors.h"
#include "fusefs/groups/stream_name.h"
#include "fusefs/keys/key_dir.h"
#include "fusefs/lock.h"
#include "fusefs/read/gathered.h"
#include "fusefs/read/range_index.h"
#include "fusefs/read/reader_state.h"
#include "fusefs/request.h"
#include "fusefs/slots.h"
#include "fusefs/write/marks.h"
#include "lib/base/time/timer.h"
#include "replication/partition.h"
#include "replication/record_check.h"

#include <errno.h>
#include <sys/uio.h>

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
	NODE_GROUP_KAFKA,    /* the file of lib/protocol/group_file.h */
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
	NODE_KEYS,     /* topics/T/keys, by the topic's serial */
	NODE_KEY_DIR,  /* keys/key_dir.h */
	NODE_SETTINGS, /* a fixed file */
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
	} value;	  /* of keys/KEY/value, as of its lookup or open */
	struct view view; /* NODE_DATA, NODE_STREAM, NODE_OFFSET */
	char *name;	  /* owned; the name it was looked up by */
	uint32_t idx, next_free;
	/* Open files that may write, and the size that the last stat was told. */
	uint32_t writers;
	uint64_t told_size, output_size; /* output_size: write/append_only.h */
	struct inode_size inode_size;
	struct handle *ranges; /* its open ranges, the newest first (read/range.h) */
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

/* How an open file is read. The relay stores these values, so they must not change. */
enum read_mode {
	READ_NONE,
	READ_TEXT,    /* a snapshot made at open */
	READ_PLAIN,   /* the growing file */
	READ_LINES,   /* a stream or range of one partition in lines */
	READ_WINDOW,  /* json, msg, and everything of `all` */
	READ_ANSWERS, /* a produce file opened read-write */
	READ_MEMBER,  /* a group's stream */
	READ_JOIN,    /* `join`, opened read-write */
	READ_REMOTE,  /* of a group that another broker coordinates */
	READ_LOST,    /* nothing works: of the broker before, and what it was is not known */
	READ_QUEUE,   /* a queue's stream, or `receive` */
	READ_VALUE,   /* keys/KEY/value */
};

#define HANDLE_MAGIC 0x68646c65U
#define PARKED_MAGIC 0x7061726bU

struct waiter {
	struct list link;
	bool is_poll;
};

struct file_ops;

struct handle {
	uint32_t magic;
	enum node_kind kind;
	uint64_t life;		/* life_of() at the open */
	uint64_t fh;		/* what the kernel calls it: its key in fs->files */
	struct be_topic *topic; /* hold refs, or NULL */
	struct be_group *group;
	struct be_partition *part; /* NODE_DATA of one partition */
	struct key_dir *key;	   /* that of its node, or NULL */
	struct view view;
	char *name; /* owned copy, for by-key and sentences */
	char *path; /* owned; NULL: what is above says it */
	bool can_read, can_write;
	bool is_truncated;	    /* by O_TRUNC */
	bool is_guests;		    /* another mount has opened it */
	bool is_thin;		    /* a thin client has opened it */
	bool is_allowed_by_rule;    /* permission.h */
	uint32_t access_generation; /* that of the mount when the permission was last checked */
	uint32_t uid;
	uint32_t loss_cnt; /* parts_loss_cnt() at the open or the last fsync */
	struct list link;  /* fs->handles */
	struct node *node; /* held; NULL for what has an id of its own */

	const struct file_ops *ops; /* file_ops.h; never NULL */
	void *priv;		    /* the state of this kind of file; ops->release() frees it */

	enum { REWRITE_NONE, REWRITE_EMPTY, REWRITE_REFUSED } rewrite; /* write/append_only.h */

	/* State that several kinds share. */
	struct renderer *renderer; /* of a jsonl reader (read/render.h); owned, or NULL */
	struct rdwr *rdwr; /* the position of a file opened read-write (rdwr.h); owned, or NULL */
	/* Below transactions/: what is written goes there; holds a ref. transaction_file.c */
	struct be_transaction *transaction;
	struct list of_transaction; /* its `files` */
	/* Of a transaction's `control` (transactions/transaction_guard.h). */
	int rejected;			 /* the errno of a write that fails the commit */
	struct interceptor *interceptor; /* of write/held_line.h; owned, or NULL */
	int32_t opener; /* the process that opened a file that can hold lines; 0: unknown */
	struct write_marks marks;
	struct written written;

	/* reading */
	enum read_mode mode;
	struct reader_state reader;
	struct position from; /* of a stream or a range */
	bool is_range;
	struct range *range; /* of a range that can have a size (read/range.h); owned, or NULL */
	/* ESTALE is due for an offset behind the end, which was at met_end. */
	bool is_beyond;
	int64_t met_end;
	uint64_t frontier; /* stream position behind the last byte given */
	/* groups */
	struct be_member *member; /* a stream, or a `join` that was written to */
	struct list waiting;	  /* reads and poll handles that wait for this member */
	int32_t tid, tgid;	  /* the thread that was asked about last, and its process */

	/* For a group's stream (groups/stream_end.h). */
	struct stream_options options;
	struct stream_ends *ends; /* owned, or NULL */
	bool is_resting;	  /* its last read returned 0, and no record has arrived */

	/* For the files of members and workers (groups/member_state.h). */
	bool is_guests_member;		/* another mount has opened it */
	bool sends_state, is_state_new; /* that mount keeps its state; the state has changed */
	bool is_socket_member;		/* a client of a socket keeps its state */
	bool has_lost_member;		/* this broker has stopped coordinating its group */

	int32_t last_reader; /* thread; 0: none yet */
	int32_t last_tgid;   /* its process, once it was asked for */
	bool is_polled;
	bool is_resumed; /* of the process before: its logs may not be open yet */

	uint64_t *lock_owners; /* of fcntl locks set through this; lock_owner_cnt of them */
	unsigned lock_owner_cnt;

	struct waiter poll_wait;
	struct fs_transport
		*poller; /* it waits for a notification with poll_key; NULL: none does */
	uint64_t poll_key;
	size_t charged;	       /* file_memory.h */
	uint64_t starved_hash; /* see file_memory_note_refusal(); 0: none */
	struct list parked;    /* this handle's parked requests */
};

enum park_kind {
	PARK_DATA,
	PARK_WARM,
	PARK_SYNC,
	PARK_CHANGE,
	PARK_LOCK,
	PARK_REDO,
	PARK_OPEN, /* it is open, and what it shows is told when the next coordinator knows it */
};

struct fs;

struct parked {
	struct waiter wait;	/* first: wakers see this */
	struct completion done; /* calls fs_on_done() */
	struct fs *fs;
	uint32_t magic;
	enum park_kind kind;
	struct fs_req *req; /* NULL once answered */
	struct handle *h;
	struct list link; /* h->parked, or fs->changes */
	size_t size;	  /* of the read, or what the write answers with */
	uint64_t off;
	unsigned flags;
	unsigned pending;      /* PARK_SYNC: partitions still under way */
	unsigned part_cnt;     /* ... of a write: to so many it has gone; 0: not known */
	unsigned failed_cnt;   /* ... of so many it is told */
	char *why;	       /* ... what the first one said. Owned */
	enum part_until until; /* ... how safe all is to be that was appended */
	unsigned tries;
	uint64_t since; /* PARK_WARM: parts_begin() */
	struct gathered gathered;
	struct buf text; /* owned; the content of a link's file, or a command for the link */
	int err;
	size_t charged; /* file_memory.h */
	uint32_t relay_place;
	uint32_t uid;		    /* of the request */
	struct limiter_waiter turn; /* PARK_REDO: throttle.h */
	struct timer timer;	    /* retries a read of a stream that can end */
	int64_t wait_end_ms;	    /* of its wait=; 0: not started */
	bool is_write, is_close;
	bool is_repeated;   /* PARK_CHANGE: it may fail because of its own first attempt */
	bool checks_losses; /* PARK_SYNC: lost_writes_check() follows */
	bool can_redo;	    /* redo_keep() */
	/* Replaces the default reply, and unparks the request. PARK_CHANGE: optional, and called
	 * only on success. PARK_OPEN: required. */
	void (*finish)(struct fs *fs, struct parked *p, int err, const struct be_why *why);
	/* PARK_CHANGE: */
	char name[NODE_NAME_MAX + 1];
	uint64_t nodeid;
	uint64_t reply_fh; /* the handle that reads the reply to `unique`; 0: none */
	int32_t pid;
	const struct be_group
		*group; /* it waits until that one is deleted; not to be looked into */
};

/* A process that was refused an unlink below a topic or a group (docs/reference/posix.md). */
struct remover {
	int32_t tgid;
	uint64_t nodeid; /* of its directory; 0: elsewhere in the mount */
	int64_t until_ms;
};
#define REMOVER_CNT 64U
/* The relay has tables of these sizes, so each keeps a reserve: fs_has_room(). */
#define PARKED_CNT_MAX 65536U
#define HANDLE_CNT_MAX 262144U
/* Nodes of names that nobody has open. The kernel forgets them when it is short of memory, which
 * may be never; a node that has been looked up as long ago as this is forgotten here: the kernel
 * looks up a name before each use, and does so again at ESTALE. */
#define IDLE_NODES_MAX 16384U

/* Names with "@" whose node is remembered. */
#define SHARED_NODE_CNT 256U

struct file_write;
struct fuse_session;
struct relay;

struct fs {
	struct backend be;
	/* The tables of be, by subject. */
	const struct topic_backend *topics;
	const struct group_backend *groups;
	const struct producer_backend *producers;
	const struct transaction_backend *transactions;
	const struct schema_backend *schemas;
	const struct link_backend *links;
	struct relay *relay; /* borrowed; NULL: the mount ends with this process */
	struct parts *parts; /* borrowed */
	struct fuse_session
		*se; /* for kernel/inode_size.h; NULL in a simulation, and without a mount */
	struct fs_req *request; /* the one whose attempt is running, or NULL */
	int64_t varied_ms;	/* read/path_size.c */
	/* What was last said in `errors`, until its request is answered: for its transport. */
	char remark[512];
	int remark_err;
	struct remote *remote; /* remote.h: REMOTE_FOR_CNT of them; NULL: there is no cluster */
	bool has_lost_members; /* some handle has_lost_member; for remote_step() */
	struct list guests;    /* guest.c */
	struct files *socket_files; /* socket/service.h; NULL: the service is not offered */
	struct list known;	    /* remote_ids.c: transactional ids, known_cnt of them */
	unsigned known_cnt;
	uint64_t known_saved_cnt;
	struct watches *watches; /* watch/watch.h; NULL: there is no kernel mount */
	struct errors *errors;
	struct lock_table *locks;
	struct slots files, dirs; /* what is open, by what the kernel was given */
	struct list handles, changes, held_lines;
	struct give *late; /* member.h: the broker is to be told of it; NULL: of nothing */
	int64_t late_ms;   /* since when */
	struct list again; /* reads and opens that are not done, but gave the others a turn */
	struct node **node_chunks;
	uint32_t node_cnt, node_cap, node_free, node_gen;
	struct list idle_nodes; /* the oldest first */
	uint32_t idle_cnt;
	uint64_t shared_nodes[SHARED_NODE_CNT]; /* node ids by the hash of topic and name */
	struct key_dirs keys;
	struct timer key_timer; /* for key_feeds_save() */
	struct tally user_handles, user_parked;
	struct tally user_bytes; /* file_memory.h */
	struct remover removers[REMOVER_CNT];
	unsigned remover_next;
	uint32_t uid, gid;	    /* of the mount's own directories */
	bool kernel_checks;	    /* the mount has the option default_permissions */
	uint32_t access_generation; /* rises when users or ACLs may have changed; never 0 */
	/* The sizes of cluster/users, acls and quotas in an access_generation. */
	struct {
		uint32_t generation;
		uint64_t len;
	} access_sizes[3];
	/* viewer_filter() */
	int (*filter_text)(struct fs *fs, const struct be_caller *c, const struct where *w,
			   struct buf *text);
	bool is_unmounted; /* every file is closed, but the kernel has dropped the unread RELEASEs
			    */
	struct released_lines released;
	/* ops_serve(), ops_write() and ops_release(), for the code below them. */
	void (*serve)(struct fs_req *req);
	void (*write)(struct fs_req *req, struct handle *h, const struct file_write *wr);
	void (*release)(struct fs *fs, struct handle *h);
	int64_t born_ms;
	bool ends;			 /* tails were ended: nothing is written any more */
	uint64_t lookups, reads, writes; /* requests of each kind so far */
	struct list free_parked;
	struct range_cache ranges;
	struct list open_ranges;	    /* those whose end can move (read/range_follow.c) */
	struct inode_size fixed_sizes[128]; /* of the fixed files, by kind */
	uint8_t *scratch;		    /* SCRATCH_LEN, for copied reads */
	struct {
		uint64_t seed, pos; /* of a segment, and where in its .data */
		size_t len;
	} copied; /* what stands in scratch; len 0: something else */
};
#define SCRATCH_LEN FUSE_WRITE_MAX

/* Whether the file's reads wait in its own list, for fs_on_member(). */
static inline bool handle_is_consumer(const struct handle *h)
{
	return h->mode == READ_MEMBER || h->mode == READ_JOIN || h->mode == READ_QUEUE;
}

/* Whether an attempt is running, and its request has this origin. */
static inline bool fs_is_from(const struct fs *fs, enum fs_origin origin)
{
	return fs->request && fs->request->transport->origin == origin;
}

/* Whether the current request may have taken effect before a restart or a failover. */
static inline bool fs_is_repeated(const struct fs *fs)
{
	return fs->request && fs->request->is_repeated;
}

/* Whether a request comes from a real kernel, which has inodes and shows its callers in /proc. */
static inline bool fs_is_kernels(const struct fs_req *req)
{
	return req->fs->se && req->transport->origin == FROM_KERNEL;
}

#define NODE_TABLE_BIT (1ULL << 63)
static inline uint64_t node_id(const struct node *n)
{
	return NODE_TABLE_BIT | (uint64_t)n->gen << 32 | n->idx;
}

/* node.c */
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
 * topic would find sizes without bytes in producers. */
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

/* The same for an open file. It stays gone after a restore. */
static inline bool handle_is_gone(const struct handle *h)
{
	return (h->topic && h->topic->deleted) || (h->group && h->group->deleted) ||
	       h->life != life_of(h->topic, h->group);
}

/* Turns -ESTALE into -ENODEV if the file will never work again, because programs retry ESTALE. */
int handle_errno(const struct fs *fs, const struct handle *h, int err);

static inline bool where_is_trashed(const struct where *w)
{
	return (w->topic && w->topic->entry) || (w->group && w->group->key);
}

/* The path below the mount point, for /errors: "topics/orders/0@latest". */
void node_path(const struct where *w, const char *child, char *buf, size_t len);
/* st_ino: the same for every node of one object. HTTP clients store that of a topic's directory, so
 * it must be equal on all brokers and in all releases. */
uint64_t node_ino(const struct where *w);

/* fs.c */
/* Answers a request with an error and writes its line into /errors. err is negative. */
void fs_refuse(struct fs_req *req, int err, const struct where *w, const char *child,
	       const char *fmt, ...) PRINTF_LIKE(5, 6);
void fs_refuse_handle(struct fs_req *req, int err, const struct handle *h, const char *fmt, ...)
	PRINTF_LIKE(4, 5);
/* The line without an answer (last close). */
void fs_note(struct fs *fs, int err, const struct be_caller *c, const struct handle *h,
	     const char *sentence);
/* A line about what no request has met: for uid, by nobody. path: whatever it is about. */
void fs_tell(struct fs *fs, int err, uint32_t uid, const char *path, const char *sentence);
void fs_caller(struct fs_req *req, struct be_caller *ret);
/* Whether the user may take another of `max` places. Root and the broker's user may take all. */
bool fs_has_room(const struct fs *fs, const struct tally *t, uint32_t uid, uint32_t max);
/* Parks a request; NULL where there are too many (answered with ENOMEM already). */
struct parked *park(struct fs *fs, struct fs_req *req, enum park_kind kind, struct handle *h);
/* Takes it out of every list and frees it. Its request is left to the caller. Accepts NULL. */
void unpark(struct fs *fs, struct parked *p);
/* PARK_SYNC: one of those that it waits for has refused; why may be NULL. */
void fs_sync_failed(struct parked *p, int err, const struct be_why *why);
/* More data in this partition: its waiting readers read again, poll handles are told. Group streams
 * do so in the next fs_step(), since their reads ask the groups' coordinator, who may be the
 * caller. */
void fs_wake(struct fs *fs, struct be_partition *part);
/* The same, of which nothing happens before the next fs_step(): for who may be in the middle of a
 * read, whose bytes and descriptors another read must not touch. */
void fs_wake_later(struct fs *fs, struct be_partition *part);
void fs_wake_list(struct fs *fs, struct list *waiting);
/* The requests in h->waiting are retried in the next fs_step(). */
void fs_wake_handle(struct fs *fs, struct handle *h);
/* More of this partition may be read: fs_wake() of everybody, group streams too, or
 * fs_wake_later().
 */
void fs_on_risen(struct fs *fs, struct be_partition *part, bool is_late);
/* Goes on with what gave way to others. False: there is nothing of that kind. */
bool fs_step(struct fs *fs);
/* Whether fs_step() has something to do. */
bool fs_has_more(const struct fs *fs);
/* Nothing else is to be done for a moment. True: something was done that others may have to go on
 * with. */
bool fs_idle(struct fs *fs);
/* A token came back. why may be NULL. */
void fs_on_done(struct fs *fs, struct completion *token, int err, const struct be_why *why);
/* The topic is gone: its waiting readers are answered with ESTALE. */
void fs_on_topic_deleted(struct fs *fs, struct be_topic *t);
/* Something of this member has changed (its shares, a new generation, expelled, fenced, a
 * dead-letter topic is there now): its waiting reads read again, poll handles are told. */
void fs_on_member(struct fs *fs, void *owner);
/* The process that owns the stream has sought: what lies behind the position of its next read is
 * void, and partition p goes on at off there. */
void fs_on_member_seek(struct fs *fs, void *owner, struct be_partition *p, int64_t off);
/* The file of a member or a worker has to be reopened on the next coordinator. */
void fs_on_coordinator_lost(struct fs *fs, void *owner);
/* The group is gone: waiting reads of its files are answered. */
void fs_on_group_deleted(struct fs *fs, struct be_group *g);
/* Errors are refused later with this text where the log itself has a sentence. */
const char *fs_log_fault(const struct be_partition *part, int err);

/* mount.c */
/* The end of the broker: tails become records, everything that waits is answered, and later writes
 * are refused, since one may hold the rest of a line whose begin is a record now. */
void fs_shutdown(struct fs *fs);
MUST_CHECK int fs_init(struct fs *fs, const struct backend *be);
void fs_fini(struct fs *fs);

/* redo.c */
/* After -EAGAIN: the request is done again when what it needs is there. Nothing has changed yet,
 * and every answer is given by then. */
void fs_redo(struct fs_req *req);
/* The same once other requests have had a turn. */
void fs_redo_next_round(struct fs_req *req);
/* Whether this attempt should wait for the disk, because a retry would fail or may not help. */
bool fs_must_block(struct fs_req *req);
/* The same of what bring() brings: -EINPROGRESS, and the token comes back. */
void fs_redo_after(struct fs_req *req, int (*bring)(void *ctx, struct completion *token),
		   void *ctx);
/* The same of what has begun: no signal ends it. */
void fs_redo_begun(struct fs_req *req, int (*bring)(void *ctx, struct completion *token),
		   void *ctx);
/* For who tells the end of a partition: whether the request is done again when it is sure (part.h).
 * Nothing has changed yet. */
bool fs_makes_sure(struct fs_req *req, const struct where *w);
/* Like fs_makes_sure(), before a group's reader gets EAGAIN. It waits only for online partitions,
 * so that the reader can continue with those. */
bool fs_awaits_topic(struct fs_req *req, const char *name);
/* Whether the request is retried when the text of `health`, `stats` or `metrics` is ready. */
bool fs_awaits_text(struct fs_req *req, enum node_kind kind);
void redo_on_done(struct fs *fs, struct parked *p);
/* The same for a request that has waited for the limiter. */
void redo_on_turn(struct fs *fs, struct parked *p, bool has_turn);
/* Keeps the request that is being done with p. Where something is missing after all, or the groups
 * move to another broker before it is answered, it is done again: true. */
void redo_keep(struct fs *fs, struct parked *p);
bool redo_kept(struct fs *fs, struct parked *p, int err);
/* Nobody waits any longer. */
void redo_end(struct fs *fs);

/* handle.c */
/* fh: the key that the kernel knows it by already, or 0. */
MUST_CHECK int handle_new(struct fs *fs, const struct where *w, int flags, uint32_t uid,
			  uint64_t fh, struct handle **ret);
void handle_free(struct fs *fs, struct handle *h);
/* Releases the state of the file's current kind, and makes it a file of another kind. */
void handle_set_ops(struct fs *fs, struct handle *h, const struct file_ops *ops, void *priv);
/* Sets h->part if the file names one partition, and opens its log. 0 or an errno with why. */
MUST_CHECK int handle_open_part(struct handle *h, struct be_why *why);
/* The same after a restart, without waiting for the log. -EIO: there is no such partition. */
MUST_CHECK int handle_resume_part(struct handle *h);
/* Whether a read at the frontier would not wait. */
bool handle_is_readable(struct fs *fs, struct handle *h);
/* If the POLL asks for a notification, makes its transport the file's poller. */
void handle_set_poller(struct fs_req *req, struct handle *h);
/* Notifies the file's poller, if it has one. */
void handle_wake_poller(const struct handle *h);
void handle_path(const struct handle *h, char *buf, size_t len);
/* An owner of fcntl locks that were set through this open file: a process, whose FLUSH ends them,
 * or the open file itself (F_OFD_SETLK), of which only RELEASE tells. 0 or -ENOMEM. */
MUST_CHECK int handle_own_lock(struct handle *h, uint64_t owner);
/* The process of a thread; the last answer is kept. */
int32_t handle_tgid(struct handle *h, int32_t tid);

/* consume.c, waiting.c */
/* A read lets other requests have a turn after this much part_work(): a few milliseconds. */
#define READ_WORK_MAX 50000U
/* Beside the flags of open(): the kernel reads a page of a mapping. */
#define READ_MAPPED (1U << 31)
/* The read has waited for its stream's wait=, and returns 0 unless there is a record. */
#define READ_HAS_WAITED (1U << 30)
/* Another mount serves the bytes one at a time, so the read returns at most one record. */
#define READ_ONE_RECORD (1U << 29)
/* One READ request; answers or parks. p is NULL for a new request. */
void consume_read(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		  unsigned flags, struct parked *p);
/* consume_read() of a new request, as file_ops.read. */
void consume_begin_read(struct fs *fs, struct fs_req *req, struct handle *h, size_t size,
			uint64_t off, unsigned flags);
/* Parks (or keeps parked) a read until there is more, or answers EAGAIN. */
void consume_wait(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		  unsigned flags, struct parked *p);
/* Waits even with O_NONBLOCK, which applies again when the read is woken. */
void consume_park(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		  unsigned flags, struct parked *p);
/* Has the pages read that the disk said were cold, then repeats the read. */
void consume_warm(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		  unsigned flags, struct parked *p);
/* Parks a read that goes on when the others have had their turn. */
void consume_again(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		   unsigned flags, struct parked *p);
/* Parks a read of a range until another request of the same file has ended. */
void consume_queue(struct fs *fs, struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		   unsigned flags, struct parked *p);
/* Where its waiting reads and poll handles stand. */
struct list *consume_list(struct handle *h);
/* An errno for a read that was new or parked. */
void consume_fail(struct fs *fs, struct fs_req *req, struct handle *h, struct parked *p, int err,
		  const char *sentence);
/* Fails a non-blocking read of Kafka batches if no broker can serve it. One Fetch reads many
 * partitions, and an offline one must not delay the others. */
bool consume_fail_offline(struct fs *fs, struct fs_req *req, struct handle *h, unsigned flags,
			  struct parked *p);
/* Fails like part_check_end() if the ends that the file depends on might be too low. */
MUST_CHECK int consume_check_end(const struct handle *h, struct be_why *why);
/* ESTALE, and why: retention removed what was asked for, or the log ends before it. */
void consume_fail_stale(struct fs *fs, struct fs_req *req, struct handle *h, struct parked *p);
/* Where the asked offset lies behind the end of the log, remembers that. */
bool consume_is_beyond(struct handle *h, struct be_partition *part);
/* Whether the handle is a range that ends at a time: of it each record counts by its own time. */
bool consume_is_timed(const struct handle *h, struct time_span *ret);

/* text.c */
/* The length that stat shows. */
uint64_t text_len(struct fs *fs, const struct where *w, uint32_t uid);
extern const char text_readme[];

/* attr.c, ops_name.c, ops_dir.c, listing.c */
void fs_attr(struct fs *fs, const struct where *w, uint32_t uid, struct stat *ret);
/* Sets only the owner, the group, the mode and the times. */
void fs_attr_owner(struct fs *fs, const struct where *w, struct stat *st);
void fs_attr_size(struct stat *st, uint64_t size);
/* Remembers a struct remover. */
void fs_add_remover(struct fs *fs, pid_t pid, uint64_t nodeid);
struct listing;
/* Puts the entries of a directory into its listing. */
void ops_list_dir(struct fs_req *req, struct listing *l, const struct where *w);
/* Puts one there. */
void ops_list_name(struct fs_req *req, struct listing *l, const char *name, uint64_t ino, bool dir);
/* The same of a file; w is as it is found, but for its name. */
void ops_list_file(struct fs_req *req, struct listing *l, struct where w, const char *name);

/* A name that each directory of a group has, or of a transactional id. */
struct fixed_name {
	const char *name;
	enum node_kind kind;
	bool is_dir;
};
/* -ENOENT: dir has none of that name. */
MUST_CHECK int ops_find_fixed(struct fs *fs, const struct where *dir,
			      const struct fixed_name *names, unsigned cnt, const char *name,
			      uint64_t *ret_id);
void ops_list_fixed(struct fs_req *req, struct listing *l, const struct where *dir,
		    const struct fixed_name *names, unsigned cnt);
/* Directories that are open still. */
void ops_free_listings(struct fs *fs);

#endif
