#include "lib/disk/disk.h"

#include "lib/base/limits.h"
#include "lib/base/log.h"
#include "lib/disk/spool.h"

#include <errno.h>
#include <stdio.h>

/* A helper thread may take the descriptors that were just closed, so one try is not enough. */
#define RELIEVE_TRIES 8U
/* A shorter append takes less time than handing it over. */
#define DEFERRED_LEN_MIN (8U * KIB)
/* A deferred append cannot report a full disk, so it needs this much of disk.ahead_left. */
#define DEFERRED_SPACE_MIN (64U * MIB)

static uint64_t first_pending(const struct disk *d, int fd)
{
	return d->behind ? d->behind->first(d->behind, fd) : UINT64_MAX;
}

/* Waits if the file has pending bytes before `end`. */
static void settle_file(const struct disk *d, int fd, uint64_t end)
{
	if (first_pending(d, fd) < end)
		disk_settle(d);
}

bool disk_is_spooled(const struct disk *d, int fd, uint64_t end)
{
	return spool_start(d->spool, fd) < end;
}

int disk_flush(struct disk *d, int fd)
{
	disk_settle(d);
	return spool_flush(d->spool, fd);
}

int disk_open(struct disk *d, const char *path, unsigned flags, int *ret_fd)
{
	int err;

	disk_settle(d);
	err = d->ops->open(d, path, flags, ret_fd);
	for (unsigned i = 0; i < RELIEVE_TRIES && (err == -EMFILE || err == -ENFILE) &&
			     d->relieve && d->relieve(d->relieve_ctx);
	     i++)
		err = d->ops->open(d, path, flags, ret_fd);
	return err;
}

int disk_set_aside(struct disk *d, const char *path)
{
	char to[TOPIC_DIR_MAX + 128];

	for (unsigned i = 0; i < 100; i++) {
		struct disk_stat st;
		int n = snprintf(to, sizeof(to), i ? "%s.foreign%u" : "%s.foreign", path, i);
		int err;

		if (n < 0 || (size_t)n >= sizeof(to))
			return -ENAMETOOLONG;
		err = disk_stat(d, to, &st);
		if (!err)
			continue;
		if (err == -ENOENT)
			err = disk_rename(d, path, to);
		if (!err)
			LOG_AT(LOG_ERROR, path, 0, "is not a regular file; renamed to %s", to);
		return err;
	}
	return -EEXIST;
}

bool disk_req_uses(const struct disk_req *req, int fd)
{
	bool has_two = req->op == DISK_OP_SYNC_SEGMENT || req->op == DISK_OP_CALL;

	return req->fd >= 0 && (req->fd == fd || (has_two && req->fd2 == fd));
}

bool disk_is_closing(const struct disk *d, int fd)
{
	for (const struct disk_req *req = d->in_flight; req; req = req->flight_next)
		if ((req->closes[0] && req->fd == fd) || (req->closes[1] && req->fd2 == fd))
			return true;
	return false;
}

int disk_close(struct disk *d, int fd)
{
	settle_file(d, fd, UINT64_MAX);
	/* Only a file that is no longer wanted is closed without a sync. */
	if (spool_flush(d->spool, fd))
		spool_discard(d->spool, fd);
	if (d->cold.fd == fd)
		d->cold.fd = -1;
	/* One request takes over the close. When it is reaped, it passes the close to the next. */
	for (struct disk_req *req = d->in_flight; req; req = req->flight_next) {
		if (!disk_req_uses(req, fd))
			continue;
		PRE(!disk_is_closing(d, fd));
		req->closes[req->fd != fd] = true;
		return 0;
	}
	return d->ops->close(d, fd);
}

static ssize_t read_some(struct disk *d, int fd, void *buf, size_t len, uint64_t pos)
{
	const uint64_t first = first_pending(d, fd), spooled = spool_start(d->spool, fd);

	if (pos >= spooled)
		return (ssize_t)spool_read(d->spool, fd, buf, len, pos);
	len = MIN(len, spooled - pos);
	if (pos < first || !d->behind)
		return d->ops->read(d, fd, buf, d->behind ? MIN(len, first - pos) : len, pos);
	if (d->reads_pending)
		return (ssize_t)d->behind->get(d->behind, fd, buf, len, pos);
	disk_settle(d);
	return d->ops->read(d, fd, buf, len, pos);
}

ssize_t disk_read(struct disk *d, int fd, void *buf, size_t len, uint64_t pos)
{
	size_t done = 0;

	while (done < len) {
		ssize_t n = read_some(d, fd, (char *)buf + done, len - done, pos + done);

		if (n == -EINTR)
			continue;
		if (n < 0)
			return n;
		if (!n)
			break;
		done += (size_t)n;
	}
	return (ssize_t)done;
}

int disk_read_full(struct disk *d, int fd, void *buf, size_t len, uint64_t pos)
{
	ssize_t n = disk_read(d, fd, buf, len, pos);

	if (n < 0)
		return (int)n;
	return (size_t)n == len ? 0 : -EBADMSG;
}

int disk_read_file(struct disk *d, const char *path, size_t max, struct buf *b)
{
	struct disk_stat st = { 0 };
	int fd, close_err, r;

	buf_reset(b);
	r = disk_open(d, path, DISK_RDONLY, &fd);
	if (r)
		return r;
	r = disk_fstat(d, fd, &st);
	if (!r && (st.is_dir || st.size > max))
		r = -EFBIG;
	if (!r)
		r = buf_reserve(b, (size_t)st.size + 1);
	if (!r)
		r = disk_read_full(d, fd, b->data, (size_t)st.size, 0);
	if (!r) {
		b->len = (size_t)st.size;
		b->data[b->len] = '\0';
	}
	close_err = disk_close(d, fd);
	r = r == -EBADMSG ? -EIO : r;
	return r ? r : close_err;
}

int disk_writev(struct disk *d, int fd, const struct iovec *iov, int cnt, uint64_t pos)
{
	struct iovec left[8];
	int first = 0, err = disk_flush(d, fd);

	PRE(cnt > 0 && cnt <= (int)ARRAY_CNT(left));
	if (err)
		return err;
	for (int i = 0; i < cnt; i++)
		left[i] = iov[i];
	while (first < cnt) {
		ssize_t n = d->ops->writev(d, fd, left + first, cnt - first, pos);

		if (n == -EINTR)
			continue;
		if (n < 0)
			return (int)n;
		/* Bytes were asked for and none taken: no file does that. */
		if (!n)
			return -EIO;
		pos += (uint64_t)n;
		while (first < cnt && (size_t)n >= left[first].iov_len)
			n -= (ssize_t)left[first++].iov_len;
		if (first < cnt) {
			left[first].iov_base = (char *)left[first].iov_base + n;
			left[first].iov_len -= (size_t)n;
		}
	}
	return 0;
}

int disk_write(struct disk *d, int fd, const void *buf, size_t len, uint64_t pos)
{
	struct iovec iov = { .iov_base = (void *)buf, .iov_len = len };

	return disk_writev(d, fd, &iov, 1, pos);
}

bool disk_defers(const struct disk *d, size_t len)
{
	return d->behind && len >= DEFERRED_LEN_MIN &&
	       (!d->is_limited || d->ahead_left >= DEFERRED_SPACE_MIN);
}

int disk_append(struct disk *d, int fd, const struct iovec *iov, int cnt, uint64_t pos,
		bool may_defer)
{
	int err = spool_flush(d->spool, fd);

	if (err || (may_defer && d->behind->put(d->behind, fd, iov, cnt, pos)))
		return err;
	return disk_writev(d, fd, iov, cnt, pos);
}

int disk_truncate(struct disk *d, int fd, uint64_t len)
{
	return disk_flush(d, fd) ?: d->ops->truncate(d, fd, len);
}

int disk_allocate(struct disk *d, int fd, uint64_t pos, uint64_t len)
{
	disk_settle(d);
	return d->ops->allocate(d, fd, pos, len);
}

int disk_allocate_ahead(struct disk *d, int fd, uint64_t pos, uint64_t end, uint64_t ahead,
			uint64_t *ret_end)
{
	const uint64_t block = 4096;
	int r;

	if (d->is_limited) {
		ahead = MIN(ahead, d->ahead_left);
		d->ahead_left -= ahead;
	}
	end = (end + ahead + block - 1) / block * block;
	r = disk_allocate(d, fd, pos, end - pos);
	if (!r)
		*ret_end = end;
	return r;
}

int disk_fsync(struct disk *d, int fd)
{
	return disk_flush(d, fd) ?: d->ops->fsync(d, fd);
}

int disk_stat(struct disk *d, const char *path, struct disk_stat *ret)
{
	disk_settle(d);
	return d->ops->stat(d, path, ret);
}

int disk_fstat(struct disk *d, int fd, struct disk_stat *ret)
{
	return disk_flush(d, fd) ?: d->ops->fstat(d, fd, ret);
}

int disk_rename(struct disk *d, const char *from, const char *to)
{
	disk_settle(d);
	return d->ops->rename(d, from, to);
}

int disk_unlink(struct disk *d, const char *path)
{
	disk_settle(d);
	return d->ops->unlink(d, path);
}

int disk_mkdir(struct disk *d, const char *path)
{
	disk_settle(d);
	return d->ops->mkdir(d, path);
}

int disk_rmdir(struct disk *d, const char *path)
{
	disk_settle(d);
	return d->ops->rmdir(d, path);
}

int disk_sync_dir(struct disk *d, const char *path)
{
	disk_settle(d);
	return d->ops->sync_dir(d, path);
}

int disk_list(struct disk *d, const char *path, disk_name_fn *fn, void *ctx)
{
	return d->ops->list(d, path, fn, ctx);
}

int disk_map(struct disk *d, int fd, size_t len, void **ret)
{
	return d->ops->map(d, fd, len, ret);
}

void disk_unmap(struct disk *d, void *mem, size_t len)
{
	d->ops->unmap(d, mem, len);
}

int disk_lock(struct disk *d, int fd)
{
	return d->ops->lock(d, fd);
}

int disk_open_temporary(struct disk *d, const char *path, int *ret_fd)
{
	int fd, r;

	if (d->ops->open_on_device && !d->ops->open_on_device(d, ret_fd))
		return 0;
	r = disk_open(d, path, DISK_CREATE, &fd);
	if (r)
		return r;
	r = disk_unlink(d, path);
	if (r)
		(void)!disk_close(d, fd);
	else
		*ret_fd = fd;
	return r;
}

int disk_space_of(struct disk *d, int fd, struct disk_space *ret)
{
	return d->ops->space_of ? d->ops->space_of(d, fd, ret) : disk_space(d, ret);
}

int disk_space(struct disk *d, struct disk_space *ret)
{
	return d->ops->space(d, ret);
}

bool disk_own(struct disk *d, int fd, uint64_t pos)
{
	disk_settle(d);
	return !d->shares || !d->ops->own || d->ops->own(d, fd, pos);
}

void disk_set_mtime(struct disk *d, const char *path, int64_t mtime_ms)
{
	if (d->ops->set_mtime)
		d->ops->set_mtime(d, path, mtime_ms);
}

uint64_t disk_mount_id(struct disk *d)
{
	return d->ops->mount_id ? d->ops->mount_id(d) : 0;
}

int disk_boot_id(struct disk *d, uint8_t ret[16])
{
	return d->ops->boot_id(d, ret);
}

int disk_random(struct disk *d, void *buf, size_t len)
{
	return d->ops->random(d, buf, len);
}

/* A read request only loads pages that have been in the file. */
static int flush_for(struct disk *d, const struct disk_req *req)
{
	if (req->op == DISK_OP_READ)
		return 0;
	return spool_flush(d->spool, req->fd)
		       ?: disk_req_uses(req, req->fd2) ? spool_flush(d->spool, req->fd2)
						       : 0;
}

int disk_submit(struct disk *d, struct disk_req *req)
{
	int err;

	disk_settle(d);
	err = flush_for(d, req) ?: d->ops->submit(d, req);
	if (err)
		return err;
	req->closes[0] = req->closes[1] = false;
	req->submitted_us = d->round_us;
	req->flight_next = d->in_flight;
	req->flight_prev = &d->in_flight;
	if (d->in_flight)
		d->in_flight->flight_prev = &req->flight_next;
	d->in_flight = req;
	return 0;
}

/* Ends the request's share in its descriptors. */
static void release(struct disk *d, struct disk_req *req)
{
	PRE(req->flight_prev && *req->flight_prev == req);
	*req->flight_prev = req->flight_next;
	if (req->flight_next)
		req->flight_next->flight_prev = req->flight_prev;
	req->flight_prev = NULL;
	for (unsigned i = 0; i < ARRAY_CNT(req->closes); i++) {
		int err = req->closes[i] ? disk_close(d, i ? req->fd2 : req->fd) : 0;

		if (err)
			LOG_AT(LOG_WARN, "store", err, "cannot close a file after a disk request");
	}
}

void disk_abandon(struct disk *d)
{
	while (d->in_flight)
		release(d, d->in_flight);
	d->back = NULL;
}

struct disk_req *disk_reap(struct disk *d)
{
	struct disk_req *req = d->back;

	if (req) {
		d->back = req->next;
		return req;
	}
	req = d->ops->reap(d);
	if (req)
		release(d, req);
	if (req && req->is_awaited)
		histogram_put(&d->syncs, d->round_us - req->submitted_us);
	return req;
}

int64_t disk_longest_sync_us(const struct disk *d)
{
	int64_t since_us = d->round_us;

	for (const struct disk_req *req = d->in_flight; req; req = req->flight_next)
		if (req->is_awaited)
			since_us = MIN(since_us, req->submitted_us);
	return d->round_us - since_us;
}

void disk_put_back(struct disk *d, struct disk_req *req)
{
	req->next = d->back;
	d->back = req;
}

bool disk_is_warm(struct disk *d, int fd, uint64_t pos, size_t len)
{
	settle_file(d, fd, pos + len);
	if (disk_is_spooled(d, fd, pos + len) && disk_flush(d, fd))
		return false;
	return d->ops->is_warm(d, fd, pos, len);
}

bool disk_watch(struct disk *d, int fd)
{
	return d->ops->watch && d->ops->watch(d, fd);
}

bool disk_is_watched(struct disk *d, int fd)
{
	return d->ops->is_watched(d, fd);
}

int disk_os_fd(struct disk *d, int fd)
{
	return d->ops->os_fd(d, fd);
}

void disk_sync_all(struct disk *d)
{
	if (d->ops->sync_all)
		d->ops->sync_all(d);
}

int disk_drop(struct disk *d, int fd)
{
	return d->ops->drop ? d->ops->drop(d, fd) : 0;
}

void disk_wait(struct disk *d)
{
	if (d->ops->wait)
		d->ops->wait(d);
}
