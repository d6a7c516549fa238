/*
 * A request to the file layer, and its reply.
 *
 * A *transport* turns the calls of its clients into requests, and passes the replies back. There
 * are three: the kernel's mount (kernel/), the broker's socket (socket/), and the mounts of other
 * brokers, which are called guests (forward/). The operations (ops.h) serve them all alike.
 *
 * Every request gets exactly one reply. An operation that cannot reply at once keeps the request
 * parked (parked.h), forwards it (forward/remote.h), or has it run again from its start
 * (redo.c). Each such run is an *attempt*.
 *
 * Names and data are borrowed from the transport for the first attempt. fs_req_keep() makes them
 * last until the reply.
 */
#ifndef TOPICFS_FUSEFS_REQUEST_H
#define TOPICFS_FUSEFS_REQUEST_H

#include "lib/base/assert.h"
#include "lib/base/list.h"
#include "lib/base/word.h"
#include "replication/read/read_ctx.h"

#include <fcntl.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

struct fs;
struct fs_req;
struct part_bytes;

/* The comments list the arguments besides `node`, and then the fields of the reply. */
enum fs_op {
	FS_UNSUPPORTED,
	FS_FORGET,  /* pos is the number of lookups; data has further u64 nodes and numbers */
	FS_GETATTR, /* fh for SEEK_END -> attr */
	FS_SETATTR, /* flags (FS_SET_), mode, uid, gid, pos as the size, fh for ftruncate -> attr */
	FS_ACCESS,  /* mode */
	FS_READLINK, /* -> data */
	FS_STATFS,   /* -> space */

	/* These have a name in the directory `node`. */
	FS_LOOKUP, /* -> value is the node, attr */
	FS_MKDIR,  /* mode -> the same */
	FS_MKNOD,  /* likewise */
	FS_CREATE, /* flags -> as for FS_MKNOD and FS_OPEN, which it becomes: fs_req.created */
	FS_LINK,   /* a hard or symbolic one */
	FS_RENAME, /* new_dir, new_name, flags */
	FS_RMDIR,
	FS_UNLINK,

	FS_OPENDIR, /* data is the name of a key to continue after -> value is the fh */
	FS_READDIR, /* fh, pos, size -> data is a sequence of struct dir_entry */
	FS_FSYNCDIR,
	FS_RELEASEDIR, /* fh */
	FS_OPEN,       /* flags, data is a state to resume -> value is the fh, open_flags */

	/* These have the fh of an open file. */
	FS_READ,  /* pos, size, flags, owner -> data, more */
	FS_WRITE, /* pos, data, flags, write_flags, owner -> value is the length */
	FS_FLUSH, /* owner */
	FS_FSYNC,
	FS_RELEASE, /* flags (FS_RELEASE_) */
	FS_POLL,    /* flags (FS_POLL_), poll_key -> value has the events */
	FS_LSEEK,   /* pos, mode is SEEK_DATA or SEEK_HOLE -> value */
	FS_FALLOCATE,
	FS_GETLK,  /* lock, owner -> lock */
	FS_SETLK,  /* lock, owner, flags (FS_LOCK_) */
	FS_SETLKW, /* likewise, and it may wait */
	FS_IOCTL,  /* always fails */

	/* A transport handles these itself. */
	FS_INTERRUPT,
	FS_RECLAIMED, /* a guest answers a roll call (forward/remote_workers.c) */
	FS_OP_CNT,
};

/* The kernel and other brokers send these flags, so their values must not change. */
#define FS_SET_MODE (1U << 0)
#define FS_SET_UID (1U << 1)
#define FS_SET_GID (1U << 2)
#define FS_SET_SIZE (1U << 3)
#define FS_SET_TIMES (3U << 4)
#define FS_SET_TIMES_NOW (3U << 7)
#define FS_OPEN_NONSEEKABLE (1U << 2)
#define FS_OPEN_STREAM (1U << 4)      /* the file has no position */
#define FS_WRITE_MAPPED 1U	      /* the kernel writes back a page of a shared mapping */
#define FS_RELEASE_CUT (1U << 30)     /* the writer has not finished its last line */
#define FS_RELEASE_RESTART (1U << 31) /* see BE_CLOSE_RESTART */
#define FS_POLL_NOTIFY 1U
#define FS_LOCK_FLOCK 1U
/* A READ has these besides the flags of open(). The kernel reads a page of a mapping. */
#define READ_MAPPED (1U << 31)
/* The read has waited for its stream's wait=, and returns 0 unless there is a record. */
#define READ_HAS_WAITED (1U << 30)
/* Another mount serves the bytes one at a time, so the read returns at most one record. */
#define READ_ONE_RECORD (1U << 29)

struct fs_who {
	uint32_t uid, gid;
	int32_t pid; /* a thread; negative for a struct caller (caller.h) */
};

struct fs_lock {
	uint64_t start, end; /* inclusive */
	uint32_t type, pid;  /* as in struct flock */
};

/* The arguments that an operation does not have are zero. */
struct fs_args {
	enum fs_op op;
	struct fs_who who;
	uint64_t id; /* unique among the requests on one open file */
	uint64_t node, fh, pos, new_dir, poll_key;
	uint64_t owner; /* of locks: it identifies the caller's table of descriptors */
	uint32_t size, flags, write_flags, mode, uid, gid;
	bool ignores_size; /* a LOOKUP or GETATTR whose caller is about to read the whole file */
	struct fs_lock lock;
	const char *name, *new_name;
	struct word data;
};

/* Everything is borrowed until the transport has taken the reply. */
struct fs_reply {
	int err; /* 0 or a negative errno. After an error, the other fields are unused. */
	uint32_t open_flags;
	uint64_t value;
	const struct stat *attr;
	const struct statvfs *space;
	const struct fs_lock *lock;
	struct word data, more; /* `more` continues `data` */
};

/* The name has no NUL. The next entry starts at a multiple of 8 bytes. */
struct dir_entry {
	uint64_t ino;
	uint64_t next; /* the position from which READDIR continues */
	uint32_t name_len;
	uint32_t type; /* DT_DIR or DT_REG */
	char name[];
};

static inline size_t dir_entry_len(size_t name_len)
{
	return (sizeof(struct dir_entry) + name_len + 7) / 8 * 8;
}

enum fs_origin { FROM_KERNEL, FROM_SOCKET, FROM_GUEST };

/* A transport outlives its requests, and the files that they have opened. */
struct fs_transport {
	struct fs *fs;
	enum fs_origin origin;
	/* Returns 0, or an errno if the client will never learn of the reply. */
	int (*reply)(struct fs_req *req, const struct fs_reply *reply);
	/* Optional. Replies to a READ with len bytes of files, without copying them. Returns false
	 * if it has sent nothing. */
	bool (*splice)(struct fs_req *req, const struct part_bytes *extents, unsigned cnt,
		       size_t len);
	/* The file of a POLL with this key may have become ready. */
	void (*notify)(struct fs_transport *t, uint64_t poll_key);
};

/* How far a request has got with its byte rate (throttle.h). */
enum fs_turn { TURN_NONE, TURN_GRANTED, TURN_CHARGED };

/* What one attempt passes on to the next one. */
struct fs_attempts {
	unsigned cnt; /* before the current one */
	bool is_sure; /* the request has waited at the read barrier: fs_makes_sure() */
	enum fs_turn turn;
	uint64_t source_changes;   /* parts_source_changes() when it reached the read barrier */
	uint64_t closed_value_cnt; /* that of the mount when it first waited for a value, or 0 */
	struct read_ctx read;	   /* see fs_reading() */
};

typedef void fs_interrupt_fn(struct fs_req *req, void *ctx);

struct fs_req {
	/* The transport sets these. */
	struct fs_args in;
	struct word message; /* the bytes that `in` was decoded from, if any */
	bool is_allocated;   /* with malloc(), so it is freed after its reply */
	bool is_at_once;     /* it must not wait, whatever is missing */
	bool is_repeated;    /* it may have taken effect before a restart or a failover */
	struct list link;    /* the transport may use it; the reply removes it */

	struct fs *fs;
	struct fs_transport *transport;
	struct fs_who caller; /* in.who, unless this attempt acts for a held line's writer */
	struct fs_attempts attempts;
	uint64_t created; /* the node of an FS_CREATE that has become an FS_OPEN, or 0 */
	bool is_interrupted, is_answered;
	bool is_intercepted; /* this attempt's reply goes to the file's interceptor */
	/* For the latency metrics, in stopwatch_ticks(). 0: that time is not being measured. */
	uint64_t publish_ticks, stage_ticks, fetch_ticks;

	/* Private. */
	unsigned use_cnt; /* attempts and interrupt handlers that are running */
	char *copy;	  /* owned; of `message`, or NULL */
	fs_interrupt_fn *on_interrupt;
	void *interrupt_ctx;
};

/* Replies in place of a file's operation. A request that completes a held line
 * (write/held_line.h) has another length or operation than the write that the file sees. */
struct interceptor {
	struct fs_req *req; /* NULL: none */
	void (*reply)(struct interceptor *i, int err);
	void (*free)(struct interceptor *i);
	size_t (*bytes)(struct interceptor *i);
};

/* ---- For transports ---- */

/* Unless it has a `message`, everything that `in` points to must last until the reply. */
void fs_req_init(struct fs_req *req, struct fs_transport *t, const struct fs_args *in);
/* Makes an attempt. The reply may come before this returns, or at any later time. */
void fs_req_run(struct fs_req *req);
/* A signal has reached the caller, or it has gone. The request still gets its reply. */
void fs_req_interrupt(struct fs_req *req);

/* ---- For operations ---- */

/* Call during an attempt if there may be another one. Fails with -ENOMEM. */
MUST_CHECK int fs_req_keep(struct fs_req *req);
/* Sets the handler for this attempt, and calls it if the request is already interrupted. */
void fs_req_on_interrupt(struct fs_req *req, fs_interrupt_fn *handler, void *ctx);
/* Counts the time from the first such call until the reply as the latency of publishing. */
void fs_req_time_publish(struct fs_req *req);

/* These end the request, which then stays valid only for the rest of a running attempt. The result
 * is that of fs_transport.reply. */
int fs_reply(struct fs_req *req, const struct fs_reply *reply);
void fs_reply_err(struct fs_req *req, int err); /* 0 or a negative errno */
void fs_reply_value(struct fs_req *req, uint64_t value);
int fs_reply_buf(struct fs_req *req, const void *data, size_t len);
void fs_reply_attr(struct fs_req *req, const struct stat *attr);
/* As fs_transport.splice. After false, the request still needs its reply. */
bool fs_reply_spliced(struct fs_req *req, const struct part_bytes *extents, unsigned cnt,
		      size_t len);

#endif
