/*
 * The state of the file layer. One thread owns all of it, so there are no locks.
 *
 * A request (request.h) names a node (node.h) or an open file (handle.h). If it has to wait, it is
 * parked (parked.h).
 */
#ifndef TOPICFS_FUSEFS_FS_H
#define TOPICFS_FUSEFS_FS_H

#include "fusefs/errors.h"
#include "fusefs/handle.h"
#include "fusefs/lock.h"
#include "fusefs/read/range_index.h"
#include "fusefs/slots.h"
#include "replication/append/partition.h"
#include "replication/append/record_check.h"
#include "replication/part_latency.h"
#include "replication/replica/part_role.h"

#include <errno.h>
#include <sys/uio.h>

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
/* Names with "@" whose node is remembered. */
#define SHARED_NODE_CNT 256U

struct file_write;
struct fuse_session;
struct listing;
struct relay;

struct fs {
	struct backend be;
	struct host *host;   /* borrowed */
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
	struct timer key_timer;	   /* for key_feeds_save() */
	struct list closed_values; /* their RELEASE waits for the record (keys/key_writer.c) */
	uint64_t closed_value_cnt; /* so far */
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
/* The partition's readers and pollers are woken in the next fs_step(). This is for a caller that
 * may be in the middle of a read, whose bytes and descriptors another read must not touch. */
void fs_wake_later(struct fs *fs, struct be_partition *part);
void fs_wake_list(struct fs *fs, struct list *waiting);
/* The requests in h->waiting are retried in the next fs_step(). */
void fs_wake_handle(struct fs *fs, struct handle *h);
/* More of this partition may be read. Wakes its readers now, or as fs_wake_later() does. */
void fs_on_risen(struct fs *fs, struct be_partition *part, bool is_late);
/* Goes on with what gave way to others. False: there is nothing of that kind. */
bool fs_step(struct fs *fs);
/* Whether fs_step() has something to do. */
bool fs_has_more(const struct fs *fs);
/* Nothing else is to be done for a moment. True: something was done that others may have to go on
 * with. */
bool fs_idle(struct fs *fs);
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

/* attr.c, ops_name.c */
void fs_attr(struct fs *fs, const struct where *w, uint32_t uid, struct stat *ret);
/* The same for a LOOKUP or a GETATTR. Renders no text for a size that the caller does not use. */
void fs_attr_for(struct fs_req *req, const struct where *w, struct stat *ret);
/* Sets only the owner, the group, the mode and the times. */
void fs_attr_owner(struct fs *fs, const struct where *w, struct stat *st);
void fs_attr_size(struct stat *st, uint64_t size);
/* Remembers a struct remover. */
void fs_add_remover(struct fs *fs, pid_t pid, uint64_t nodeid);

#endif
