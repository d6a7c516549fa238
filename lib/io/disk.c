#include "lib/io/disk.h"

#include "lib/base/clock.h"
#include "lib/base/limits.h"
#include "lib/base/log.h"
#include "lib/io/machine.h"
#include "lib/io/mount_id.h"
#include "lib/io/own.h"
#include "lib/io/page_cache.h"
#include "lib/io/pool.h"
#include "lib/io/reclaim.h"
#include "lib/io/ring.h"
#include "lib/io/route.h"
#include "lib/io/writeback.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* How long a lock that another process holds is asked for, and how often. */
#define LOCK_WAIT_MS 3000U
#define LOCK_POLL_MS 5U

/* Descriptors that are not given to files. */
#define IO_FD_RESERVE 64U
#define IO_FD_TABLE 32768U
/* Writing this many appends per second takes well under a hundredth of a core. */
#define SPOOL_RATE 400U
/* This is half of the default journal, whose syncs write the spooled bytes in any case. */
#define SPOOL_LEN (32U * MIB)

struct io_disk {
	struct disk d;
	int dir_fd, event_fd;
	rlim_t fd_max; /* descriptors of files are below */
	bool refuse_direct;
	bool no_nowait; /* RWF_NOWAIT is not supported here */
	enum own_fs fs;
	struct ring *ring; /* NULL: refused */
	struct route route;
	struct disk_req *timed; /* the write in flight that `route` will count, or NULL */
	int64_t timed_us;	/* its start */
	struct pools pools;
	struct reclaimer reclaimer;
	struct page_watches watches;
	struct recent_reads recent;
	_Atomic uint32_t *progress; /* NULL on a helper thread */
};

static struct io_disk *io_disk_of(struct disk *d)
{
	return CONTAINER_OF(d, struct io_disk, d);
}

static int io_result(int r)
{
	return r < 0 ? -errno : 0;
}

/* Of a file that nobody may change it is told here which one it is. */
static int io_told(const char *path, int err)
{
	if (err == -EPERM || err == -EACCES)
		LOG_AT(LOG_ERROR, path, err, "no permission to open, rename or remove it");
	return err;
}

/* What is no file is not opened: a fifo would wait for its other end, a device may do anything. */
static int io_check_file(struct io_disk *io, const char *path)
{
	struct stat st;
	int err;

	if (fstatat(io->dir_fd, path, &st, AT_SYMLINK_NOFOLLOW))
		return errno == ENOENT ? 0 : -errno;
	if (S_ISREG(st.st_mode))
		return 0;
	err = S_ISDIR(st.st_mode) ? -EISDIR : S_ISLNK(st.st_mode) ? -ELOOP : -ENODEV;
	LOG_AT(LOG_ERROR, path, err, "cannot be opened: not a regular file");
	return err;
}

/* With larger sectors, O_DIRECT is accepted, but every read and write of a block fails. */
static bool takes_direct_blocks(int fd)
{
	struct statx st;

	return statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &st) ||
	       !(st.stx_mask & STATX_DIOALIGN) || st.stx_dio_offset_align <= 4096;
}

static int io_open(struct disk *d, const char *path, unsigned flags, int *ret_fd)
{
	struct io_disk *io = io_disk_of(d);
	int fd, fl = O_CLOEXEC | O_NOFOLLOW, err;

	if ((flags & DISK_DIRECT) && io->refuse_direct)
		return -EINVAL;
	err = flags & DISK_EXCL ? 0 : io_check_file(io, path);
	if (err)
		return err;
	fl |= flags & DISK_RDONLY ? O_RDONLY : O_RDWR;
	fl |= flags & DISK_CREATE ? O_CREAT : 0;
	fl |= flags & DISK_EXCL ? O_EXCL : 0;
	fl |= flags & DISK_DIRECT ? O_DIRECT | O_DSYNC : 0;
	do
		fd = openat(io->dir_fd, path, fl, 0640);
	while (fd < 0 && errno == EINTR);
	if (fd < 0)
		return io_told(path, -errno);
	/* The last ones are for directories, which are opened to be synced: that must not fail. */
	if ((rlim_t)fd >= io->fd_max) {
		close(fd);
		/* What it has made just now is not left: it is tried again with room. */
		if ((flags & DISK_EXCL) && unlinkat(io->dir_fd, path, 0))
			return -errno;
		return -EMFILE;
	}
	if (flags & DISK_CREATE)
		own_new(io->fs, fd);
	if (flags & DISK_DIRECT && !takes_direct_blocks(fd)) {
		close(fd);
		return -EINVAL;
	}
	*ret_fd = fd;
	return 0;
}

static int io_close(struct disk *d, int fd)
{
	page_watch_end(&io_disk_of(d)->watches, fd);
	return reclaim_close(&io_disk_of(d)->reclaimer, fd);
}

static bool io_is_warm(struct disk *d, int fd, uint64_t pos, size_t len)
{
	struct io_disk *io = io_disk_of(d);

	if (page_cache_has(fd, pos, len))
		return true;
	page_watch_end(&io->watches, fd);
	return recent_reads_have(&io->recent, fd, pos, len);
}

/* XFS refuses RWF_NOWAIT while the I/O thread appends to the file, which takes only a moment. */
static bool io_is_false_miss(const struct disk *d, int fd, uint64_t pos, size_t len)
{
	struct stat st;

	return d->behind && !fstat(fd, &st) &&
	       page_cache_has(fd, pos, MIN(len, MAX((uint64_t)st.st_size, pos) - pos));
}

static ssize_t io_read(struct disk *d, int fd, void *buf, size_t len, uint64_t pos)
{
	struct io_disk *io = io_disk_of(d);
	ssize_t n;

	/* RWF_NOWAIT does not reveal every miss, because a fast device can serve it in time. */
	if (page_watch_exists(&io->watches, fd))
		io_is_warm(d, fd, pos, len);
	if (d->nowait && !io->no_nowait) {
		n = preadv2(fd, &(struct iovec){ buf, len }, 1, (off_t)pos, RWF_NOWAIT);
		if (n >= 0)
			return n;
		n = -errno;
		io->no_nowait = n == -EOPNOTSUPP || n == -ENOSYS;
		if (n != -EAGAIN && !io->no_nowait)
			return n;
		if (n == -EAGAIN && !io_is_false_miss(d, fd, pos, len)) {
			d->cold.fd = fd;
			d->cold.pos = pos;
			d->cold.len = len;
			return n;
		}
	}
	n = pread(fd, buf, len, (off_t)pos);
	return n < 0 ? -errno : n;
}

/* A change that starts inside a page loads the rest of that page. */
static void io_check_last_page(struct disk *d, int fd, uint64_t pos)
{
	if (pos && page_watch_exists(&io_disk_of(d)->watches, fd))
		io_is_warm(d, fd, pos - 1, 1);
}

static ssize_t io_writev(struct disk *d, int fd, const struct iovec *iov, int cnt, uint64_t pos)
{
	ssize_t n;

	io_check_last_page(d, fd, pos);
	n = cnt == 1 ? pwrite(fd, iov->iov_base, iov->iov_len, (off_t)pos)
		     : pwritev(fd, iov, cnt, (off_t)pos);

	return n < 0 ? -errno : n;
}

static int io_truncate(struct disk *d, int fd, uint64_t len)
{
	int err;

	io_check_last_page(d, fd, len);
	do
		err = io_result(ftruncate(fd, (off_t)len));
	while (err == -EINTR);
	return err;
}

static int io_allocate(struct disk *d, int fd, uint64_t pos, uint64_t len)
{
	int err;

	do
		err = io_result(fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)pos, (off_t)len));
	while (err == -EINTR);
	return err == -EOPNOTSUPP || err == -ENOSYS ? 0 : err;
}

static bool io_own(struct disk *d, int fd, uint64_t pos)
{
	return own_blocks(io_disk_of(d)->fs, fd, pos);
}

static int io_fdatasync(int fd)
{
	int err;

	do
		err = io_result(fdatasync(fd));
	while (err == -EINTR);
	return err;
}

static void show_progress(struct disk *d)
{
	if (io_disk_of(d)->progress)
		++*io_disk_of(d)->progress;
}

static int io_fsync(struct disk *d, int fd)
{
	int err = io_fdatasync(fd);

	show_progress(d);
	return err;
}

static void io_stat_fill(const struct stat *st, struct disk_stat *ret)
{
	ret->size = (uint64_t)st->st_size;
	ret->blocks = (uint64_t)st->st_blocks;
	ret->mtime_ms = (int64_t)st->st_mtim.tv_sec * 1000 + st->st_mtim.tv_nsec / 1000000;
	ret->is_dir = S_ISDIR(st->st_mode);
	ret->ino = st->st_ino;
}

static int io_stat(struct disk *d, const char *path, struct disk_stat *ret)
{
	struct stat st;

	if (fstatat(io_disk_of(d)->dir_fd, path, &st, AT_SYMLINK_NOFOLLOW))
		return -errno;
	io_stat_fill(&st, ret);
	return 0;
}

static int io_fstat(struct disk *d, int fd, struct disk_stat *ret)
{
	struct stat st;

	if (fstat(fd, &st))
		return -errno;
	io_stat_fill(&st, ret);
	return 0;
}

static int io_rename(struct disk *d, const char *from, const char *to)
{
	return io_told(from, reclaim_rename(&io_disk_of(d)->reclaimer, from, to));
}

static int io_unlink(struct disk *d, const char *path)
{
	return io_told(path, reclaim_unlink(&io_disk_of(d)->reclaimer, path));
}

static int io_mkdir(struct disk *d, const char *path)
{
	return io_result(mkdirat(io_disk_of(d)->dir_fd, path, 0750));
}

static int io_rmdir(struct disk *d, const char *path)
{
	return io_result(unlinkat(io_disk_of(d)->dir_fd, path, AT_REMOVEDIR));
}

static int io_open_dir(struct io_disk *io, const char *path)
{
	int fd = openat(io->dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

/*
 * Without a descriptor, as where the limit was lowered under a running broker, the whole file
 * system is synced instead, which needs none. A directory of another one has to have its own.
 */
static int io_sync_around(struct io_disk *io, const char *path)
{
	struct stat all, dir;
	int err;

	if (fstat(io->dir_fd, &all) || fstatat(io->dir_fd, path, &dir, 0))
		return -errno;
	if (all.st_dev != dir.st_dev)
		return -EMFILE;
	do
		err = io_result(syncfs(io->dir_fd));
	while (err == -EINTR);
	return err;
}

/* Called by the pool's threads too: dir_fd never changes. */
static int io_sync_path(struct io_disk *io, const char *path)
{
	int err, fd = io_open_dir(io, path);

	if (fd == -EMFILE || fd == -ENFILE)
		return io_sync_around(io, path);
	if (fd < 0)
		return fd;
	do
		err = io_result(fsync(fd));
	while (err == -EINTR);
	if (close(fd) && !err)
		err = -errno;
	/* Some file systems cannot sync directories, and have no need to. */
	return err == -EINVAL ? 0 : err;
}

static int io_sync_dir(struct disk *d, const char *path)
{
	int err = io_sync_path(io_disk_of(d), path);

	show_progress(d);
	return err;
}

static int io_list(struct disk *d, const char *path, disk_name_fn *fn, void *ctx)
{
	int err = 0, fd = io_open_dir(io_disk_of(d), path);
	struct dirent *e;
	DIR *dir;

	if (fd < 0)
		return fd;
	dir = fdopendir(fd);
	if (!dir) {
		err = -errno;
		close(fd);
		return err;
	}
	while (!err) {
		errno = 0;
		e = readdir(dir);
		if (!e) {
			err = -errno;
			break;
		}
		if (strcmp(e->d_name, ".") && strcmp(e->d_name, ".."))
			err = fn(ctx, e->d_name);
	}
	closedir(dir);
	return err;
}

static int io_map(struct disk *d, int fd, size_t len, void **ret)
{
	void *mem = mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	if (mem == MAP_FAILED)
		return -errno;
	*ret = mem;
	return 0;
}

static void io_unmap(struct disk *d, void *mem, size_t len)
{
	int err = munmap(mem, len);

	ASSERT(!err);
}

/* Writes under way outlive the process that was killed by some 150 ms, and so does its lock. */
static int io_lock(struct disk *d, int fd)
{
	int r = io_result(flock(fd, LOCK_EX | LOCK_NB));

	for (unsigned waited_ms = 0; r == -EWOULDBLOCK && waited_ms < LOCK_WAIT_MS;
	     waited_ms += LOCK_POLL_MS) {
		if (poll(NULL, 0, LOCK_POLL_MS) < 0 && errno != EINTR)
			return -errno;
		r = io_result(flock(fd, LOCK_EX | LOCK_NB));
	}
	return r;
}

static int io_space_of(struct disk *d, int fd, struct disk_space *ret)
{
	struct statvfs st;

	if (fstatvfs(fd, &st))
		return -errno;
	ret->total_bytes = (uint64_t)st.f_blocks * st.f_frsize;
	ret->free_bytes = (uint64_t)st.f_bavail * st.f_frsize;
	ret->total_inodes = st.f_files;
	ret->free_inodes = st.f_favail;
	return 0;
}

static int io_space(struct disk *d, struct disk_space *ret)
{
	return io_space_of(d, io_disk_of(d)->dir_fd, ret);
}

/* Fails unless the data directory is in memory. */
static int io_open_on_device(struct disk *d, int *ret_fd)
{
	const char *tmp = getenv("TMPDIR");
	char path[PATH_MAX];
	struct statfs st;
	int fd;

	if (fstatfs(io_disk_of(d)->dir_fd, &st) || st.f_type != TMPFS_MAGIC)
		return -EOPNOTSUPP;
	/* Not all file systems have O_TMPFILE. */
	snprintf(path, sizeof(path), "%s/topicfs-spill-XXXXXX", tmp && *tmp ? tmp : "/var/tmp");
	fd = mkostemp(path, O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (unlink(path))
		LOG_AT(LOG_WARN, path, -errno, "cannot be removed");
	*ret_fd = fd;
	return 0;
}

static int io_drop(struct disk *d, int fd)
{
	int err = -posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);

	return err == -ESPIPE || err == -EINVAL ? 0 : err;
}

static void io_sync_all(struct disk *d)
{
	if (syncfs(io_disk_of(d)->dir_fd))
		LOG_AT(LOG_WARN, "store", -errno, "cannot sync the file system");
}

static void io_set_mtime(struct disk *d, const char *path, int64_t ms)
{
	struct timespec times[2] = { { .tv_nsec = UTIME_OMIT },
				     { .tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000 } };

	if (utimensat(io_disk_of(d)->dir_fd, path, times, AT_SYMLINK_NOFOLLOW))
		LOG_AT(LOG_WARN, path, -errno, "cannot set the modification time");
}

static void io_wait(struct disk *d)
{
	struct pollfd pfd = { .fd = io_disk_of(d)->event_fd, .events = POLLIN };

	/* The bound is for what was told before it was looked for. */
	if (!io_disk_has_finished(d) && poll(&pfd, 1, 10) > 0)
		io_disk_ack(d);
	if (io_disk_has_finished(d))
		show_progress(d);
}

static int64_t io_do_read(const struct disk_req *req)
{
	char scratch[16384];
	size_t done = 0;

	while (done < req->len) {
		size_t left = req->len - done;
		ssize_t n = req->buf ? pread(req->fd, (char *)req->buf + done, left,
					     (off_t)(req->pos + done))
				     : pread(req->fd, scratch, MIN(left, sizeof(scratch)),
					     (off_t)(req->pos + done));

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		if (!n)
			break;
		done += (size_t)n;
	}
	return (int64_t)done;
}

static int64_t io_do_write(const struct disk_req *req)
{
	size_t done = 0;

	while (done < req->len) {
		ssize_t n = pwrite(req->fd, (const char *)req->buf + done, req->len - done,
				   (off_t)(req->pos + done));

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n < 0 ? -errno : -EIO;
		done += (size_t)n;
	}
	return (int64_t)done;
}

/* Beginning write-out is a help, not a promise: a file system that cannot is none the worse. */
static int io_write_out(int fd, uint64_t pos, uint64_t len)
{
	int err = io_result(sync_file_range(fd, (off_t)pos, (off_t)len, SYNC_FILE_RANGE_WRITE));

	return err == -ENOSYS || err == -ESPIPE || err == -EINVAL || err == -EINTR ? 0 : err;
}

static int64_t io_do_sync_segment(struct io_disk *io, const struct disk_req *req)
{
	int err = writeback_start(req->fd, req->pos, req->is_paced);

	if (!err)
		err = io_fdatasync(req->fd2);
	if (!err)
		err = io_fdatasync(req->fd);
	if (!err && req->dir)
		err = io_sync_path(io, req->dir);
	if (!err && req->dir2)
		err = io_sync_path(io, req->dir2);
	return err;
}

/* A disk of this thread's own, with what never changes of the other. */
static void io_call(const struct io_disk *io, const struct disk_req *req)
{
	struct io_disk own = {
		.d = { .ops = io->d.ops, .shares = io->d.shares },
		.dir_fd = io->dir_fd,
		.event_fd = -1,
		.fd_max = io->fd_max,
		.refuse_direct = io->refuse_direct,
		.fs = io->fs,
		.reclaimer.dir_fd = io->dir_fd,
	};

	req->call(&own.d, req->buf);
}

/* One request, on a thread of the pool. It reads of io only what never changes. */
static void io_work(void *ctx, struct disk_req *req)
{
	struct io_disk *io = ctx;

	switch (req->op) {
	case DISK_OP_READ:
		req->res = io_do_read(req);
		break;
	case DISK_OP_WRITE:
		req->res = io_do_write(req);
		break;
	case DISK_OP_SYNC_SEGMENT:
		req->res = io_do_sync_segment(io, req);
		break;
	case DISK_OP_WRITE_SYNC:
		req->res = io_do_write(req);
		if (req->res >= 0) {
			int err = io_fdatasync(req->fd);

			req->res = err ? err : req->res;
		}
		break;
	case DISK_OP_WRITE_OUT:
		req->res = io_write_out(req->fd, req->pos, req->len);
		break;
	case DISK_OP_CALL:
		io_call(io, req);
		req->res = 0;
		break;
	}
}

static int submit_write(struct io_disk *io, struct disk_req *req)
{
	const int64_t now_us = clock_read_us(CLOCK_MONOTONIC);
	/* In POOL_DISK, the write could wait behind long syncs of segments. */
	int err = io->route.uses_thread ? pool_submit(io->pools.v[POOL_URGENT], req) : -EAGAIN;

	if (err)
		err = ring_submit(io->ring, req);
	if (!err && !io->timed) {
		io->timed = req;
		io->timed_us = now_us;
	}
	return err;
}

static int io_submit(struct disk *d, struct disk_req *req)
{
	struct io_disk *io = io_disk_of(d);

	if (req->op == DISK_OP_READ)
		page_watch_end(&io->watches, req->fd);
	if (io->ring && req->op == DISK_OP_READ)
		return ring_submit(io->ring, req);
	if (io->ring && req->op == DISK_OP_WRITE)
		return submit_write(io, req);
	return pools_submit(&io->pools, req);
}

static struct disk_req *io_reap(struct disk *d)
{
	struct io_disk *io = io_disk_of(d);
	struct disk_req *req = io->ring ? ring_reap(io->ring) : NULL;

	reclaim_reap(&io->reclaimer);
	req = req ?: pools_reap(&io->pools);
	/* With a page cache, a later miss is an eviction, so only reads that bypass it count. */
	if (req && req->op == DISK_OP_READ && req->res > 0 && !page_cache_has(req->fd, req->pos, 1))
		recent_reads_put(&io->recent, req->fd, req->pos, req->len);
	if (req && req == io->timed) {
		route_on_write(&io->route, clock_read_us(CLOCK_MONOTONIC) - io->timed_us);
		io->timed = NULL;
	}
	return req;
}

/* A watch would not see the writes of an I/O thread. */
static bool io_watch(struct disk *d, int fd)
{
	return !d->behind && page_watch_begin(&io_disk_of(d)->watches, fd);
}

static bool io_is_watched(struct disk *d, int fd)
{
	return page_watch_holds(&io_disk_of(d)->watches, fd);
}

static int io_os_fd(struct disk *d, int fd)
{
	return fd;
}

static uint64_t io_mount_id(struct disk *d)
{
	return mount_id_of(io_disk_of(d)->dir_fd);
}

static const struct disk_ops IO_DISK_OPS = {
	.open = io_open,
	.close = io_close,
	.read = io_read,
	.writev = io_writev,
	.truncate = io_truncate,
	.allocate = io_allocate,
	.fsync = io_fsync,
	.stat = io_stat,
	.fstat = io_fstat,
	.rename = io_rename,
	.unlink = io_unlink,
	.mkdir = io_mkdir,
	.rmdir = io_rmdir,
	.sync_dir = io_sync_dir,
	.list = io_list,
	.map = io_map,
	.unmap = io_unmap,
	.lock = io_lock,
	.space = io_space,
	.space_of = io_space_of,
	.open_on_device = io_open_on_device,
	.boot_id = io_boot_id,
	.mount_id = io_mount_id,
	.random = io_random,
	.submit = io_submit,
	.reap = io_reap,
	.is_warm = io_is_warm,
	.watch = io_watch,
	.is_watched = io_is_watched,
	.os_fd = io_os_fd,
	.own = io_own,
	.drop = io_drop,
	.sync_all = io_sync_all,
	.set_mtime = io_set_mtime,
	.wait = io_wait,
};

static rlim_t io_fd_max(void)
{
	struct rlimit lim;

	if (getrlimit(RLIMIT_NOFILE, &lim) || lim.rlim_cur == RLIM_INFINITY)
		return RLIM_INFINITY;
	return lim.rlim_cur - MIN(lim.rlim_cur / 4, IO_FD_RESERVE);
}

/* Once there are threads, each growth of the descriptor table pauses the caller for an RCU grace
 * period, which can be 20 ms. */
static void io_grow_fd_table(const struct io_disk *io)
{
	int fd = fcntl(io->dir_fd, F_DUPFD_CLOEXEC, (int)MIN(io->fd_max, IO_FD_TABLE) - 1);

	if (fd >= 0)
		close(fd);
}

int io_disk_open(const char *data_dir, const struct io_disk_config *config, struct disk **ret)
{
	struct io_disk *io = calloc(1, sizeof(*io));
	int err;

	PRE(config->threads <= IO_POOL_THREADS_MAX);
	if (!io)
		return -ENOMEM;
	io->d.ops = &IO_DISK_OPS;
	io->d.bulk_threads = pools_bulk_threads(config->cores);
	io->d.spool_rate = SPOOL_RATE;
	io->d.spool_len = SPOOL_LEN;
	io->fd_max = io_fd_max();
	io->refuse_direct = config->refuse_direct;
	io->progress = config->progress;
	io->event_fd = -1;
	io->dir_fd = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (io->dir_fd < 0) {
		err = -errno;
		goto fail;
	}
	io_grow_fd_table(io);
	io->fs = own_fs(io->dir_fd);
	io->d.shares = io->fs != OWN_ALWAYS;
	io->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (io->event_fd < 0) {
		err = -errno;
		goto fail;
	}
	err = pools_init(&io->pools, config->threads, config->cores, io->event_fd, io_work, io);
	io->reclaimer = (struct reclaimer){ .dir_fd = io->dir_fd, .fd_max = io->fd_max / 4 * 3 };
	if (!err)
		err = reclaim_start(&io->reclaimer, io->event_fd);
	if (err)
		goto fail;
	err = config->refuse_io_uring ? -EPERM : ring_open(io->event_fd, &io->ring);
	if (err)
		LOG_AT(LOG_WARN, "io_uring", err, "not available; using a thread pool instead");
	*ret = &io->d;
	return 0;
fail:
	io_disk_free(&io->d);
	return err;
}

void io_disk_stop(struct disk *d)
{
	struct io_disk *io = io_disk_of(d);

	ring_free(io->ring);
	io->ring = NULL;
	pools_fini(&io->pools);
	reclaim_stop(&io->reclaimer);
	disk_abandon(d);
}

void io_disk_free(struct disk *d)
{
	struct io_disk *io;

	if (!d)
		return;
	io = io_disk_of(d);
	io_disk_stop(d);
	page_watches_fini(&io->watches);
	if (io->event_fd >= 0)
		close(io->event_fd);
	if (io->dir_fd >= 0)
		close(io->dir_fd);
	free(io);
}

int io_disk_event_fd(struct disk *d)
{
	return io_disk_of(d)->event_fd;
}

void io_disk_ack(struct disk *d)
{
	eventfd_t cnt;

	/* -EAGAIN says that it was not raised, which is as good. */
	if (eventfd_read(io_disk_of(d)->event_fd, &cnt))
		ASSERT(errno == EAGAIN || errno == EINTR);
}

bool io_disk_has_finished(struct disk *d)
{
	struct io_disk *io = io_disk_of(d);

	return d->back || (io->ring && ring_has_finished(io->ring)) ||
	       pools_have_finished(&io->pools);
}

bool io_disk_has_bulk_work(struct disk *d)
{
	return pools_are_computing(&io_disk_of(d)->pools);
}

bool io_disk_ring_is_busy(struct disk *d)
{
	struct io_disk *io = io_disk_of(d);

	return io->ring && (io->timed || ring_is_busy(io->ring));
}

bool io_disk_has_ring(struct disk *d)
{
	return io_disk_of(d)->ring;
}
