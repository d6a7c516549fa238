/*
 * The disk, as the store sees it: the one interface behind which every system call on the data
 * directory stands. lib/io/disk.c does it for real; tests/sim/lib/simdisk.c does it in memory,
 * loses and garbles what was not synced, and fails the n-th call.
 *
 * All paths are relative to the data directory. Descriptors are small numbers that mean something
 * to this disk only. Every function returns 0 (or a count) or a negative errno.
 *
 * Two kinds of calls. The *plain* ones are done at once by the thread that owns the store; they
 * touch the page cache and directories. What may wait for the device is a *request*: it is
 * submitted, goes on beside the owner (io_uring, or a helper thread), and comes back through
 * disk_reap(). A request is owned by the submitter, stays untouched until it is reaped, and is
 * reaped exactly once.
 *
 * A request in flight shares the ownership of its descriptors. disk_close() ends the caller's use
 * of a descriptor at once, but the file stays open until the last request that names it is reaped.
 * A request therefore never reaches a closed descriptor, or another file with the same number.
 */
#ifndef TOPICFS_STORE_DISK_H
#define TOPICFS_STORE_DISK_H

#include "lib/base/assert.h"
#include "lib/base/buf.h"
#include "lib/base/list.h"
#include "lib/base/stopwatch.h"
#include "lib/disk/behind.h"

#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

enum disk_open_flags {
	DISK_CREATE = 1, /* make it where it is missing, mode 0640 */
	DISK_EXCL = 2,	 /* with DISK_CREATE: -EEXIST where it is there */
	DISK_RDONLY = 4,
	DISK_DIRECT = 8, /* O_DIRECT|O_DSYNC: buffers, lengths and positions in blocks of 4096 */
};

enum disk_op {
	/* buf, len, pos: a read whose only purpose is to have the pages in the page cache (then buf
	 * is NULL), or of an O_DIRECT descriptor into buf. res: bytes. */
	DISK_OP_READ,
	/* A durable write (descriptor opened with DISK_DIRECT). res: bytes, all of len or an error.
	 */
	DISK_OP_WRITE,
	/* A segment in place: sync_file_range(fd, WRITE), fdatasync(fd2), fdatasync(fd), where fd
	 * is .data and fd2 is .meta; then, where dir is not NULL, fsync of that directory; and
	 * where dir2 is not NULL of that one too. .data is probably clean before pos. */
	DISK_OP_SYNC_SEGMENT,
	/* Writes buf to fd at pos and calls fdatasync(fd). */
	DISK_OP_WRITE_SYNC,
	/* sync_file_range(fd, pos, len, WRITE): begins write-out, waits for nothing durable. */
	DISK_OP_WRITE_OUT,
	/* Calls call(disk, buf) beside the owner. That disk has the same files and descriptors; its
	 * plain calls may wait, and it takes no requests. fd and fd2 are the descriptors that the
	 * call borrows. If fd is -1, it borrows none. */
	DISK_OP_CALL,
};

struct disk;
struct spool; /* spool.h */

struct disk_req {
	enum disk_op op;
	int fd, fd2;
	void *buf; /* borrowed until reaped */
	size_t len;
	uint64_t pos;
	const char *dir, *dir2; /* borrowed until reaped */
	void (*call)(struct disk *d, void *buf);
	bool is_bulk;	  /* a call that only computes, and that appends and syncs may overtake */
	bool is_urgent;	  /* clients wait for the call, which is short unless is_bulk is set */
	bool is_paced;	  /* a sync of a segment that must not delay the journal */
	bool is_awaited;  /* a sync that commits records, which disk.syncs counts */
	int64_t res;	  /* set when reaped: >= 0, or a negative errno */
	unsigned owner;	  /* set by the submitter: the recipient */
	void *ctx;	  /* the submitter's */
	int64_t seen_ms;  /* the submitter's: when it was first seen in flight, or 0 */
	struct list link; /* owned by the disk while the request is in flight */
	struct disk_req *next; /* the disk's, of one that was put back */
	/* Private to disk.c: the entry in disk.in_flight, and whether reaping closes fd and fd2. */
	struct disk_req *flight_next, **flight_prev;
	bool closes[2];
	int64_t submitted_us; /* disk.round_us at that time */
};

struct disk_stat {
	uint64_t size;	 /* bytes */
	uint64_t blocks; /* of 512 bytes */
	int64_t mtime_ms;
	bool is_dir;
	uint64_t ino; /* tells two files of one name apart; 0 on a disk that has none */
};

struct disk_space {
	uint64_t total_bytes, free_bytes;   /* free: for an ordinary user */
	uint64_t total_inodes, free_inodes; /* both 0 if there is no fixed number */
};

/* Called for each name of a directory ("." and ".." left out), in no order. Nonzero stops the walk
 * and is returned. */
typedef int disk_name_fn(void *ctx, const char *name);

struct disk_ops {
	int (*open)(struct disk *d, const char *path, unsigned flags, int *ret_fd);
	int (*close)(struct disk *d, int fd);
	ssize_t (*read)(struct disk *d, int fd, void *buf, size_t len, uint64_t pos);
	ssize_t (*writev)(struct disk *d, int fd, const struct iovec *iov, int cnt, uint64_t pos);
	int (*truncate)(struct disk *d, int fd, uint64_t len);
	int (*allocate)(struct disk *d, int fd, uint64_t pos, uint64_t len);
	int (*fsync)(struct disk *d, int fd);
	int (*stat)(struct disk *d, const char *path, struct disk_stat *ret);
	int (*fstat)(struct disk *d, int fd, struct disk_stat *ret);
	int (*rename)(struct disk *d, const char *from, const char *to);
	int (*unlink)(struct disk *d, const char *path);
	int (*mkdir)(struct disk *d, const char *path);
	int (*rmdir)(struct disk *d, const char *path);
	int (*sync_dir)(struct disk *d, const char *path);
	int (*list)(struct disk *d, const char *path, disk_name_fn *fn, void *ctx);
	int (*map)(struct disk *d, int fd, size_t len, void **ret);
	void (*unmap)(struct disk *d, void *mem, size_t len);
	int (*lock)(struct disk *d, int fd);
	int (*space)(struct disk *d, struct disk_space *ret);
	int (*boot_id)(struct disk *d, uint8_t ret[16]);
	uint64_t (*mount_id)(struct disk *d); /* may be NULL: it is never mounted again */
	int (*random)(struct disk *d, void *buf, size_t len);
	int (*submit)(struct disk *d, struct disk_req *req);
	struct disk_req *(*reap)(struct disk *d);
	bool (*is_warm)(struct disk *d, int fd, uint64_t pos, size_t len);
	bool (*watch)(struct disk *d, int fd); /* may be NULL */
	bool (*is_watched)(struct disk *d, int fd);
	int (*os_fd)(struct disk *d, int fd);
	bool (*own)(struct disk *d, int fd, uint64_t pos); /* may be NULL: it always is */
	int (*drop)(struct disk *d, int fd);		   /* may be NULL: nothing is cached */
	void (*sync_all)(struct disk *d);		   /* may be NULL */
	void (*set_mtime)(struct disk *d, const char *path, int64_t ms); /* may be NULL */
	void (*wait)(struct disk *d); /* may be NULL: nothing takes time */
	/* Both may be NULL: the data directory is on a device. */
	int (*open_on_device)(struct disk *d, int *ret_fd);
	int (*space_of)(struct disk *d, int fd, struct disk_space *ret);
};

struct disk {
	const struct disk_ops *ops;
	/* While set, disk_read() never waits for the device: where bytes are not in the page cache
	 * it answers -EAGAIN and says in cold which, so that the caller can submit a DISK_OP_READ
	 * for them and do the whole thing again. Off during recovery and in offline tools. */
	bool nowait;
	struct {
		int fd; /* -1 if it has been closed since; the read then fails with -EBADF */
		uint64_t pos;
		size_t len;
	} cold;
	bool shares; /* copies and snapshots may share blocks with a file: see disk_own() */
	/* Where descriptors have run out: closes some that are not in use and says whether it did;
	 * disk_open() then tries again. May be NULL. What was opened in the present round (the
	 * owner raises it between two operations) may be in use. */
	bool (*relieve)(void *ctx);
	void *relieve_ctx;
	uint32_t round;
	/* If is_limited, disk_allocate_ahead() may take only this many more bytes. */
	bool is_limited;
	uint64_t ahead_left;
	bool is_congested;     /* so much is being written that an allocation may wait long */
	unsigned bulk_threads; /* that run calls with is_bulk of either urgency; 0 counts as 1 */
	struct disk_req *back; /* of disk_put_back() */
	struct disk_req *in_flight;  /* the submitted requests that have not been reaped */
	struct write_behind *behind; /* borrowed, or NULL */
	/* Reads may get pending appends without waiting, because only a sender gets the result. */
	bool reads_pending;
	/* Spooling pays above this many appends per second, in a mapping of this size. 0: never. */
	uint32_t spool_rate;
	size_t spool_len;
	struct spool *spool; /* borrowed, or NULL */
	uint32_t spool_cnt;  /* tells it from the earlier ones */
	int64_t mono_ms;     /* the time of the store's last tick */
	int64_t round_us;    /* monotonic; the owner may set it in each round, for `syncs` */
	struct histogram syncs;
};

/* Waits for the pending appends. Call it before revealing the state of a log, except in a send. */
static inline void disk_settle(const struct disk *d)
{
	if (d->behind)
		d->behind->settle(d->behind);
}

/* Opens a file (read-write unless DISK_RDONLY). -ENOENT, -EEXIST, -EMFILE, -ENOSPC, -EIO, -EINVAL
 * (DISK_DIRECT where the file system refuses it). What is no file: -EISDIR, -ELOOP (a symbolic
 * link), -ENODEV (a fifo, a device). */
MUST_CHECK int disk_open(struct disk *d, const char *path, unsigned flags, int *ret_fd);
/* Whether that is why it was not opened. */
static inline bool disk_is_no_file(int err)
{
	return err == -EISDIR || err == -ELOOP || err == -ENODEV;
}
/* Whether there was no room: on the disk, or within a quota. */
static inline bool disk_is_full(int err)
{
	return err == -ENOSPC || err == -EDQUOT;
}
/* What stands in the place of a file and is none is renamed to PATH.foreign, or .foreign1 to
 * .foreign99 where there is one: it may be somebody's, and its place is ours. */
MUST_CHECK int disk_set_aside(struct disk *d, const char *path);
/* Close of a descriptor that was written must come after a successful sync of it. */
MUST_CHECK int disk_close(struct disk *d, int fd);
/* Whether fd has been closed, and stays open only for requests in flight. */
bool disk_is_closing(const struct disk *d, int fd);
/* Whether the request names the descriptor. */
bool disk_req_uses(const struct disk_req *req, int fd);
/* Up to len bytes from pos; fewer only at the end of the file (EINTR and short counts are repeated
 * inside). -EAGAIN as d->nowait says; -EIO. */
MUST_CHECK ssize_t disk_read(struct disk *d, int fd, void *buf, size_t len, uint64_t pos);
/* Exactly len bytes; -EBADMSG where the file ends before. */
MUST_CHECK int disk_read_full(struct disk *d, int fd, void *buf, size_t len, uint64_t pos);
/* Replaces the contents of b with those of a file, which a NUL follows. Fails with -EFBIG for a
 * directory or more than max bytes. */
MUST_CHECK int disk_read_file(struct disk *d, const char *path, size_t max, struct buf *b);
/* All of it, or a negative errno, and then an unknown part may stand there (EINTR and short counts
 * are repeated inside). */
MUST_CHECK int disk_writev(struct disk *d, int fd, const struct iovec *iov, int cnt, uint64_t pos);
MUST_CHECK int disk_write(struct disk *d, int fd, const void *buf, size_t len, uint64_t pos);
/* Like disk_writev(), at the end of the file. With may_defer, the append may stay pending. */
MUST_CHECK int disk_append(struct disk *d, int fd, const struct iovec *iov, int cnt, uint64_t pos,
			   bool may_defer);
/* Whether the appends of a batch with this length should be deferred. */
bool disk_defers(const struct disk *d, size_t len);
MUST_CHECK int disk_truncate(struct disk *d, int fd, uint64_t len);
/* fallocate with FALLOC_FL_KEEP_SIZE. 0 where the file system cannot (then nothing is promised). */
MUST_CHECK int disk_allocate(struct disk *d, int fd, uint64_t pos, uint64_t len);
/* Allocates [pos, end) and up to `ahead` more bytes, as far as d->ahead_left permits, rounded up to
 * a block. On success *ret_end is the end of the allocation. */
MUST_CHECK int disk_allocate_ahead(struct disk *d, int fd, uint64_t pos, uint64_t end,
				   uint64_t ahead, uint64_t *ret_end);
/*
 * Where files may share blocks with copies (d->shares): makes sure that what stands in the file
 * from pos on can be overwritten where it stands, which needs no room on the disk. False: it cannot
 * be made so (no room, or btrfs), but a new file will be. Blocking.
 */
MUST_CHECK bool disk_own(struct disk *d, int fd, uint64_t pos);
/* A blocking fdatasync: only for start-up, shutdown and offline tools. */
MUST_CHECK int disk_fsync(struct disk *d, int fd);
MUST_CHECK int disk_stat(struct disk *d, const char *path, struct disk_stat *ret);
MUST_CHECK int disk_fstat(struct disk *d, int fd, struct disk_stat *ret);
MUST_CHECK int disk_rename(struct disk *d, const char *from, const char *to);
MUST_CHECK int disk_unlink(struct disk *d, const char *path);
MUST_CHECK int disk_mkdir(struct disk *d, const char *path); /* mode 0750 */
MUST_CHECK int disk_rmdir(struct disk *d, const char *path);
MUST_CHECK int disk_sync_dir(struct disk *d,
			     const char *path); /* blocking; "." is the data directory */
MUST_CHECK int disk_list(struct disk *d, const char *path, disk_name_fn *fn, void *ctx);
/* A shared mapping of the first len bytes of the file, which must be that long. */
MUST_CHECK int disk_map(struct disk *d, int fd, size_t len, void **ret);
void disk_unmap(struct disk *d, void *mem, size_t len);
/* flock(LOCK_EX) on the descriptor: -EWOULDBLOCK where another holds it, for longer than a process
 * that was killed can. */
MUST_CHECK int disk_lock(struct disk *d, int fd);
MUST_CHECK int disk_space(struct disk *d, struct disk_space *ret);
/* Creates a file without a name, for data that is too large for memory. `path` may be its name for
 * a moment. If the data directory is itself in memory, the file is in $TMPDIR or /var/tmp. */
MUST_CHECK int disk_open_temporary(struct disk *d, const char *path, int *ret_fd);
/* Like disk_space(), for the file system of such a file. */
MUST_CHECK int disk_space_of(struct disk *d, int fd, struct disk_space *ret);
/* Has all of the file system written out, which makes the syncs that follow cheap. No promise. */
void disk_sync_all(struct disk *d);
/* Sets when the file was changed last, as disk_stat() tells it. No promise. */
void disk_set_mtime(struct disk *d, const char *path, int64_t mtime_ms);
/* What identifies this boot of the machine (/proc/sys/kernel/random/boot_id). */
MUST_CHECK int disk_boot_id(struct disk *d, uint8_t ret[16]);
#define DISK_MOUNT_UNKNOWN UINT64_MAX
/* Within one boot, equal results other than DISK_MOUNT_UNKNOWN prove that the file system has
 * stayed mounted. */
uint64_t disk_mount_id(struct disk *d);
/* Seeds and ids (getrandom); the simulated disk draws them from its own seed. */
MUST_CHECK int disk_random(struct disk *d, void *buf, size_t len);
/* Begins a request. -EAGAIN where too many are under way (submit again after a reap). */
MUST_CHECK int disk_submit(struct disk *d, struct disk_req *req);
/* The next finished request, or NULL. Never waits. */
struct disk_req *disk_reap(struct disk *d);
/* The age of the oldest request in flight that has is_awaited, or 0. */
int64_t disk_longest_sync_us(const struct disk *d);
/* Releases the descriptors of all requests that have ended and will never be reaped. */
void disk_abandon(struct disk *d);
/* It is finished, but for somebody else: disk_reap() gives it again. */
void disk_put_back(struct disk *d, struct disk_req *req);
/* Returns when disk_reap() would give something, or earlier. While requests are under way. */
void disk_wait(struct disk *d);
/* Whether these bytes are in the page cache, so that a splice of them would not wait. May guess. */
bool disk_is_warm(struct disk *d, int fd, uint64_t pos, size_t len);
#define DISK_WATCH_LEN 4096U
/* Begins to watch whether a file's pages are loaded from the device. The file must be shorter than
 * DISK_WATCH_LEN. Returns false if it cannot. */
bool disk_watch(struct disk *d, int fd);
/* After a successful disk_watch(): whether the bytes that were written since then are proven to be
 * unchanged wherever they are cached. A DISK_OP_CALL must not read through such a descriptor. */
bool disk_is_watched(struct disk *d, int fd);
/* Whether any of the file's bytes before `end` are spooled, so that only disk_read() gets them. */
bool disk_is_spooled(const struct disk *d, int fd, uint64_t end);
/* Writes the file's spooled bytes, for a reader with a descriptor of its own. Accepts -1. */
MUST_CHECK int disk_flush(struct disk *d, int fd);
/* The process's own descriptor behind fd, for splice; -1 on a disk that has none. */
int disk_os_fd(struct disk *d, int fd);
/* Forgets what the page cache holds of a file (after a sync of it), so that reads show what the
 * device has: after a failed fsync the cache shows bytes that are nowhere else. Best effort. */
MUST_CHECK int disk_drop(struct disk *d, int fd);

#endif
