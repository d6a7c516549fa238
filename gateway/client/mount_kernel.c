/* The backend of mount.h that makes system calls on a mount. */
#include "gateway/client/mount_impl.h"

#include "base/log.h"
#include "base/rfc3339.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#define FUSE_MAGIC 0x65735546
/* How many bytes at the end of /errors are searched. Other errors may have been logged since
 * ours. */
#define ERRORS_TAIL (64 * 1024)
/* The broker may have read its clock shortly before the call that it logs. */
#define CLOCK_SLACK_MS 1000
#define READ_BYTES (64 * 1024)

/* ---- Finding the error message ---- */

/* A failed call, as the broker would log it. */
struct failed_call {
	const char *path;
	int64_t since_ms;
	int err;
	int tid; /* 0: the gateway is outside the broker's PID namespace */
	uint32_t uid;
};

static bool is_older(const char *line, int64_t since_ms)
{
	int64_t when;

	return strlen(line) > RFC3339_LEN && !rfc3339_decode(line, RFC3339_LEN, &when) &&
	       when < since_ms;
}

/*
 * Returns the message in a line of /errors if the line can be about this call, otherwise NULL:
 *
 *	2026-02-02T10:30:00.123Z EINVAL uid=0 pid=4711 tid=4712 topics/t/config: MESSAGE
 *
 * A broker that does not write "tid=" puts the thread ID in "pid=".
 */
static const char *message_of(const char *line, const struct failed_call *f)
{
	int thread, taken = 0, more = 0;
	size_t len = strlen(f->path);
	char name[32];
	int64_t when;
	uint32_t uid;

	if (strlen(line) <= RFC3339_LEN || rfc3339_decode(line, RFC3339_LEN, &when) ||
	    when < f->since_ms)
		return NULL;
	line += RFC3339_LEN;
	if (sscanf(line, " %31s uid=%u pid=%d%n", name, &uid, &thread, &taken) != 3)
		return NULL;
	line += taken;
	if (sscanf(line, " tid=%d%n", &thread, &more) == 1)
		line += more;
	if (thread != f->tid || (!thread && uid != f->uid) ||
	    strcmp(name, log_errno_name(f->err)) || *line++ != ' ' || strncmp(line, f->path, len) ||
	    strncmp(line + len, ": ", 2))
		return NULL;
	return line + len + 2;
}

/* Searches the end of /errors from the newest line on. Without a thread ID, other callers' lines
 * match too, so a message is used only if all lines since the call began agree on it. */
static void find_in(struct mount_call *c, const struct failed_call *f, char *text, size_t len,
		    bool is_complete)
{
	const char *found = NULL;
	bool is_ambiguous = false;

	for (char *end = text + len; end > text && !(found && f->tid);) {
		const char *message;
		char *begin;

		*--end = 0;
		begin = memrchr(text, '\n', (size_t)(end - text));
		end = begin ? begin + 1 : text;
		is_complete |= is_older(end, f->since_ms);
		message = message_of(end, f);
		is_ambiguous |= message && found && strcmp(message, found) != 0;
		found = message ? message : found;
	}
	if (found && !f->tid && (is_ambiguous || !is_complete))
		snprintf(c->message, sizeof(c->message),
			 "%.200s: %s; the reason is in the mount's errors file, but the gateway "
			 "cannot "
			 "identify its line from outside the broker's PID namespace: use --socket, "
			 "or "
			 "run the broker with hostPID: true or --pid=host",
			 f->path, strerror(f->err));
	else if (found)
		snprintf(c->message, sizeof(c->message), "%s", found);
}

void mount_kernel_find_message(struct mount_call *c, int err)
{
	struct failed_call f = { .path = c->path,
				 .since_ms = c->begin_ms - CLOCK_SLACK_MS,
				 .err = err,
				 .uid = (uint32_t)syscall(SYS_setfsuid, -1) };
	char name[PATH_MAX], *text = malloc(ERRORS_TAIL + 1);
	struct stat st;
	ssize_t len;
	int fd;

	snprintf(name, sizeof(name), "%s/errors", c->mount->dir);
	fd = text ? open(name, O_RDONLY | O_CLOEXEC) : -1;
	if (fd >= 0 && !fstat(fd, &st)) {
		f.tid = ioctl(fd, FILES_IOCTL_TID);
		if (f.tid < 0)
			f.tid = gettid();
		len = pread(fd, text, ERRORS_TAIL, MAX(st.st_size - ERRORS_TAIL, 0));
		find_in(c, &f, text, (size_t)MAX(len, 0), st.st_size <= ERRORS_TAIL);
	}
	if (fd >= 0)
		close(fd);
	free(text);
}

static bool has_topics(const struct mount *m)
{
	char name[PATH_MAX];
	struct stat st;

	snprintf(name, sizeof(name), "%s/topics", m->dir);
	return !stat(name, &st);
}

bool mount_kernel_is_bare(const struct mount *m)
{
	struct statfs st;

	return !statfs(m->dir, &st) && st.f_type != FUSE_MAGIC;
}

bool mount_kernel_answers(const struct mount *m, struct refusal *r)
{
	struct statfs st;

	if (statfs(m->dir, &st))
		return refuse_http(r, 503, "%s is not responding: %s", m->dir, strerror(errno));
	if (st.f_type != FUSE_MAGIC || !has_topics(m))
		return refuse_http(r, 503, "topicfs is not mounted on %s", m->dir);
	return true;
}

/* ---- System calls ---- */

static int result(long r)
{
	return r < 0 ? -errno : 0;
}

/* Returns a descriptor or a negative errno. */
static int open_path(const struct mount_call *c, const char *full)
{
	int flags = (int)c->q.flags | O_CLOEXEC, fd = open(full, flags, c->q.mode), err = errno;
	struct refusal ignored;
	struct stat st;

	/* The directory may have been empty because the mount was restarting. */
	if (fd < 0 && err == ENOENT && mount_kernel_answers(c->mount, &ignored) &&
	    !stat(full, &st)) {
		fd = open(full, flags, c->q.mode);
		err = errno;
	}
	return fd < 0 ? -err : fd;
}

static int read_some(struct mount_call *c, int fd, size_t max)
{
	ssize_t len;

	if (buf_reserve(c->out, max))
		return -ENOMEM;
	len = read(fd, c->out->data + c->out->len, max);
	c->value = (uint64_t)MAX(len, 0);
	c->out->len += c->value;
	return result(len);
}

static int write_some(struct mount_call *c, int fd)
{
	const struct word *data = &c->q.data;
	ssize_t len = c->q.pos == FILES_POS_CURRENT
			      ? write(fd, data->text, data->len)
			      : pwrite(fd, data->text, data->len, (off_t)c->q.pos);

	c->value = (uint64_t)MAX(len, 0);
	return result(len);
}

static int open_and_use(struct mount_call *c, const char *full)
{
	int fd = open_path(c, full), r, closed;

	if (fd < 0)
		return fd;
	if (c->q.op == FILES_OPEN) {
		c->file->fd = fd;
		return 0;
	}
	do
		r = c->q.op == FILES_PUT ? write_some(c, fd) : read_some(c, fd, READ_BYTES);
	while (!r && c->q.op == FILES_GET && c->value);
	if (!r && files_is_query(&c->q)) {
		c->file->fd = fd;
		return 0;
	}
	closed = result(close(fd));
	return r || c->q.op == FILES_GET ? r : closed;
}

static int list(struct mount_call *c, const char *full)
{
	DIR *dir = opendir(full);
	const struct dirent *e;
	int r;

	if (!dir)
		return -errno;
	for (errno = 0; (e = readdir(dir)); errno = 0)
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
			buf_put(c->out, e->d_name, strlen(e->d_name) + 1);
	r = -errno;
	closedir(dir);
	return r;
}

static int get_size(struct mount_call *c, const char *full)
{
	struct stat st;

	if (c->file ? fstat(c->file->fd, &st) : stat(full, &st))
		return -errno;
	c->value = (uint64_t)st.st_size;
	if (!c->out)
		return 0;
	buf_put_le64(c->out, (uint64_t)(st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000));
	buf_put_le64(c->out, st.st_ino);
	return 0;
}

int mount_kernel_call(struct mount_call *c)
{
	char full[PATH_MAX] = "";

	if (files_op_has_path(c->q.op))
		snprintf(full, sizeof(full), "%s/%s", c->mount->dir, c->path);
	switch (c->q.op) {
	case FILES_OPEN:
	case FILES_GET:
	case FILES_PUT:
		return open_and_use(c, full);
	case FILES_LIST:
		return list(c, full);
	case FILES_STAT:
	case FILES_FSTAT:
		return get_size(c, full);
	case FILES_ACCESS:
		/* The C library's fallback would check the process's user, not the thread's. */
		return result(syscall(SYS_faccessat2, AT_FDCWD, full, c->q.mode, AT_EACCESS));
	case FILES_MKDIR:
		return result(mkdir(full, c->q.mode));
	case FILES_RMDIR:
		return result(rmdir(full));
	case FILES_UNLINK:
		return result(unlink(full));
	case FILES_CHMOD:
		return result(chmod(full, c->q.mode));
	case FILES_CHOWN:
		return result(chown(full, c->q.uid, c->q.gid));
	case FILES_READ:
		return read_some(c, c->file->fd, c->q.size);
	case FILES_WRITE:
		return write_some(c, c->file->fd);
	case FILES_FSYNC:
		return result(fsync(c->file->fd));
	case FILES_CLOSE:
		return result(close(c->file->fd));
	case FILES_WAIT:
	case FILES_OP_CNT:
		break;
	}
	return -EINVAL;
}
