#include "gateway/client/mount.h"

#include "base/log.h"
#include "base/rfc3339.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#define FUSE_MAGIC 0x65735546
/* How many bytes at the end of /errors are searched. Other errors may have been logged since
 * ours. */
#define ERRORS_TAIL (64 * 1024)
/* The broker may have read its clock shortly before the call that it logs. */
#define CLOCK_SLACK_MS 1000
#define READ_BYTES (64 * 1024)

bool mount_init(struct mount *m, const char *dir)
{
	size_t len = 0;

	m->is_socket = false;
	if (*dir != '/') {
		if (!getcwd(m->dir, sizeof(m->dir)))
			return false;
		len = strlen(m->dir);
	}
	if (snprintf(m->dir + len, sizeof(m->dir) - len, "%s%s", len ? "/" : "", dir) <
	    (int)(sizeof(m->dir) - len))
		return true;
	errno = ENAMETOOLONG;
	return false;
}

bool mount_init_socket(struct mount *m, const char *path)
{
	if (!mount_init(m, path))
		return false;
	m->is_socket = true;
	return true;
}

int64_t mount_now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_REALTIME, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* ---- Finding the error message ---- */

/*
 * Returns the message in a line of /errors if the line is about this thread's call, otherwise NULL:
 *
 *	2026-02-02T10:30:00.123Z EINVAL uid=0 pid=4711 tid=4712 topics/t/config: MESSAGE
 *
 * A broker that does not write "tid=" puts the thread ID in "pid=".
 */
static const char *message_of(const char *line, int err, int64_t begin_ms, const char *path)
{
	int thread, taken = 0, more = 0;
	char name[32];
	int64_t when;

	if (strlen(line) <= RFC3339_LEN || rfc3339_decode(line, RFC3339_LEN, &when) ||
	    when < begin_ms - CLOCK_SLACK_MS)
		return NULL;
	line += RFC3339_LEN;
	if (sscanf(line, " %31s uid=%*u pid=%d%n", name, &thread, &taken) != 2)
		return NULL;
	line += taken;
	if (sscanf(line, " tid=%d%n", &thread, &more) == 1)
		line += more;
	if (thread != gettid() || strcmp(name, log_errno_name(err)) || *line++ != ' ' ||
	    strncmp(line, path, strlen(path)) || strncmp(line + strlen(path), ": ", 2))
		return NULL;
	return line + strlen(path) + 2;
}

/* Copies the message from the newest line of /errors that matches this thread's call. */
static bool find_message(const struct mount *m, int err, int64_t begin_ms, const char *path,
			 char *ret, size_t ret_len)
{
	char name[PATH_MAX], *text = malloc(ERRORS_TAIL + 1), *end;
	const char *found = NULL;
	struct stat st;
	ssize_t len;
	int fd;

	snprintf(name, sizeof(name), "%s/errors", m->dir);
	fd = text ? open(name, O_RDONLY | O_CLOEXEC) : -1;
	if (fd >= 0 && !fstat(fd, &st)) {
		len = pread(fd, text, ERRORS_TAIL, MAX(st.st_size - ERRORS_TAIL, 0));
		end = text + MAX(len, 0);
		while (!found && end > text) {
			char *begin;

			*--end = 0;
			begin = memrchr(text, '\n', (size_t)(end - text));
			begin = begin ? begin + 1 : text;
			found = message_of(begin, err, begin_ms, path);
			end = begin;
		}
	}
	if (found)
		snprintf(ret, ret_len, "%s", found);
	if (fd >= 0)
		close(fd);
	free(text);
	return found;
}

static bool path_exists(const struct mount *m, const char *path, size_t len)
{
	char name[PATH_MAX];
	struct stat st;

	snprintf(name, sizeof(name), "%s/%.*s", m->dir, (int)len, path);
	return !stat(name, &st);
}

/* A failed lookup is not logged in /errors, so the message is built here. */
static bool refuse_absent(const struct mount *m, struct refusal *r, const char *path)
{
	const char *name = strchr(path, '/'), *rest = name ? strchr(name + 1, '/') : NULL;
	size_t len = rest ? (size_t)(rest - path) : strlen(path);

	if (!mount_answers(m, r))
		return false;
	if (name && !path_exists(m, path, len))
		return refuse(r, ENOENT, "%s \"%.*s\" does not exist",
			      *path == 't'   ? "topic"
			      : *path == 's' ? "subject"
					     : "consumer group",
			      (int)(len - (size_t)(name + 1 - path)), name + 1);
	return refuse(r, ENOENT, "%s does not exist", path);
}

bool mount_refuse(const struct mount *m, struct refusal *r, int err, int64_t begin_ms,
		  const char *path)
{
	char message[sizeof(r->detail)];

	if (err == ENOTCONN || err == ECONNABORTED)
		return refuse(r, err,
			      "lost the connection to the broker of %s; the request may or may not "
			      "have taken effect",
			      m->dir);
	if (find_message(m, err, begin_ms, path, message, sizeof(message)))
		return refuse(r, err, "%s", message);
	if (err == ENOENT || err == ENOTDIR)
		return refuse_absent(m, r, path);
	return refuse(r, err, "%s: %s", path, strerror(err));
}

bool mount_answers(const struct mount *m, struct refusal *r)
{
	struct statfs st;

	if (statfs(m->dir, &st))
		return refuse_http(r, 503, "%s is not responding: %s", m->dir, strerror(errno));
	if (st.f_type != FUSE_MAGIC || !path_exists(m, "topics", 6))
		return refuse_http(r, 503, "topicfs is not mounted on %s", m->dir);
	return true;
}

/* ---- File operations ---- */

/* Formats the absolute path into full, and points rel at the part below the mount point. */
#define PUT_PATH(m, full, rel, fmt)                                                                \
	do {                                                                                       \
		int head_ = snprintf(full, sizeof(full), "%s/", (m)->dir);                         \
		va_list ap_;                                                                       \
		va_start(ap_, fmt);                                                                \
		vsnprintf((full) + head_, sizeof(full) - (size_t)head_, fmt, ap_);                 \
		va_end(ap_);                                                                       \
		(rel) = (full) + head_;                                                            \
	} while (0)

static int open_at(const struct mount *m, int flags, struct refusal *r, const char *full,
		   const char *rel)
{
	int64_t begin_ms = mount_now_ms();
	int fd = open(full, flags | O_CLOEXEC, 0666);
	int err = errno;

	/* The directory may have been empty because the mount was restarting. */
	if (fd < 0 && err == ENOENT) {
		if (!mount_answers(m, r))
			return -1;
		if (path_exists(m, rel, strlen(rel))) {
			fd = open(full, flags | O_CLOEXEC, 0666);
			err = errno;
		}
	}
	if (fd < 0)
		mount_refuse(m, r, err, begin_ms, rel);
	return fd;
}

int mount_open(const struct mount *m, int flags, struct refusal *r, const char *path, ...)
{
	char full[PATH_MAX], *rel;

	PUT_PATH(m, full, rel, path);
	return open_at(m, flags, r, full, rel);
}

bool mount_read(const struct mount *m, struct buf *out, struct refusal *r, const char *path, ...)
{
	char full[PATH_MAX], *rel;
	int64_t begin_ms = mount_now_ms();
	ssize_t len;
	int fd;

	PUT_PATH(m, full, rel, path);
	fd = open_at(m, O_RDONLY, r, full, rel);
	if (fd < 0)
		return false;
	do {
		len = buf_reserve(out, READ_BYTES) ? 0 : read(fd, out->data + out->len, READ_BYTES);
		if (len > 0)
			out->len += (size_t)len;
	} while (len > 0);
	if (len < 0)
		mount_refuse(m, r, errno, begin_ms, rel);
	close(fd);
	if (buf_err(out))
		return refuse(r, ENOMEM, "not enough memory to read %s", rel);
	return len == 0;
}

static bool write_at(const struct mount *m, int flags, const struct buf *text, struct refusal *r,
		     const char *full, const char *rel)
{
	int64_t begin_ms = mount_now_ms();
	int fd = open_at(m, O_WRONLY | flags, r, full, rel);
	bool good = false;

	if (fd < 0)
		return false;
	if (write(fd, text->data, text->len) < 0)
		mount_refuse(m, r, errno, begin_ms, rel);
	else
		good = true;
	if (close(fd) && good)
		return mount_refuse(m, r, errno, begin_ms, rel);
	return good;
}

bool mount_write(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		 ...)
{
	char full[PATH_MAX], *rel;

	PUT_PATH(m, full, rel, path);
	return write_at(m, 0, text, r, full, rel);
}

bool mount_make(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		...)
{
	char full[PATH_MAX], *rel;

	PUT_PATH(m, full, rel, path);
	return write_at(m, O_CREAT, text, r, full, rel);
}

bool mount_permits(const struct mount *m, int mode, struct refusal *r, const char *path, ...)
{
	int64_t begin_ms = mount_now_ms();
	char full[PATH_MAX], *rel;

	PUT_PATH(m, full, rel, path);
	/* The C library's fallback would check the user of the process, not that of the thread. */
	return !syscall(SYS_faccessat2, AT_FDCWD, full, mode, AT_EACCESS) ||
	       mount_refuse(m, r, errno, begin_ms, rel);
}

bool mount_unlink(const struct mount *m, struct refusal *r, const char *path, ...)
{
	int64_t begin_ms = mount_now_ms();
	char full[PATH_MAX], *rel;

	PUT_PATH(m, full, rel, path);
	return !unlink(full) || mount_refuse(m, r, errno, begin_ms, rel);
}

bool mount_mkdir(const struct mount *m, struct refusal *r, const char *path, ...)
{
	int64_t begin_ms = mount_now_ms();
	char full[PATH_MAX], *rel;

	PUT_PATH(m, full, rel, path);
	return !mkdir(full, 0777) || mount_refuse(m, r, errno, begin_ms, rel);
}

bool mount_rmdir(const struct mount *m, struct refusal *r, const char *path, ...)
{
	int64_t begin_ms = mount_now_ms();
	char full[PATH_MAX], *rel;

	PUT_PATH(m, full, rel, path);
	return !rmdir(full) || mount_refuse(m, r, errno, begin_ms, rel);
}

bool mount_list(const struct mount *m, struct buf *out, struct refusal *r, const char *path)
{
	int64_t begin_ms = mount_now_ms();
	char full[PATH_MAX];
	struct dirent **names;
	int cnt;

	snprintf(full, sizeof(full), "%s/%s", m->dir, path);
	cnt = scandir(full, &names, NULL, alphasort);
	if (cnt < 0)
		return mount_refuse(m, r, errno, begin_ms, path);
	for (int i = 0; i < cnt; i++) {
		if (*names[i]->d_name != '.' ||
		    names[i]->d_name[1 + (names[i]->d_name[1] == '.')]) {
			buf_put_str(out, names[i]->d_name);
			buf_put_u8(out, '\n');
		}
		free(names[i]);
	}
	free(names);
	return !buf_err(out) || refuse(r, ENOMEM, "not enough memory to list %s", path);
}
