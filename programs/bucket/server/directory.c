#include "programs/bucket/server/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/base/sort.h"

/* Objects bypass the permissions of their topics, so other users get no access. */
#define FILE_MODE 0660
#define DIRECTORY_MODE 0770
/* Removing a temporary file that is still in use only makes its PUT fail. */
#define STALE_S 3600
/* How often a PUT creates its directories if concurrent DELETEs keep removing them. */
#define PUBLISH_CNT 20

static int open_directory(int at, const char *name)
{
	int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

/* Some network file systems cannot sync a directory, and do not need to. */
static int sync_directory(int fd)
{
	return fsync(fd) && errno != EINVAL ? -errno : 0;
}

/* Syncs the parent even if the name exists, because its creator may not have synced it yet. */
static int make_directory(int at, const char *name)
{
	return mkdirat(at, name, DIRECTORY_MODE) && errno != EEXIST ? -errno : sync_directory(at);
}

/* Opens the directory that contains the key. */
static int open_parent(int root, const char *key, bool creates)
{
	int fd = open_directory(root, ".");

	for (const char *end; fd >= 0 && (end = strchr(key, '/')); key = end + 1) {
		char name[NAME_MAX + 1];
		int next;

		snprintf(name, sizeof(name), "%.*s", (int)(end - key), key);
		next = creates ? make_directory(fd, name) : 0;
		if (!next)
			next = open_directory(fd, name);
		close(fd);
		fd = next;
	}
	return fd == -ENOTDIR && !creates ? -ENOENT : fd;
}

/* ---- GET ---- */

static int read_range(int fd, struct job *j)
{
	uint64_t pos = j->request.pos, len;
	struct stat st;

	if (fstat(fd, &st))
		return -errno;
	if (!S_ISREG(st.st_mode))
		return -ENOENT;
	j->response.object_len = (uint64_t)st.st_size;
	len = pos < (uint64_t)st.st_size ? MIN(j->request.len, (uint64_t)st.st_size - pos) : 0;
	if (len > BUCKET_BODY_MAX)
		return -EFBIG;
	if (buf_reserve(&j->out, len))
		return -ENOMEM;
	while (j->out.len < len) {
		ssize_t r = pread(fd, j->out.data + j->out.len, len - j->out.len,
				  (off_t)(pos + j->out.len));

		if (r <= 0)
			return r ? -errno : -EIO;
		j->out.len += (size_t)r;
	}
	return 0;
}

static int get(int root, struct job *j)
{
	int dir = open_parent(root, j->request.key, false), fd, r;

	if (dir < 0)
		return dir;
	fd = openat(dir, basename(j->request.key), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	r = fd < 0 ? -errno : read_range(fd, j);
	if (fd >= 0)
		close(fd);
	close(dir);
	return r;
}

/* ---- PUT ---- */

static void remove_stale_files(struct directory *d, int temporary)
{
	int64_t now_ms = clock_read_ms(CLOCK_MONOTONIC);
	const struct dirent *e;
	struct stat st;
	DIR *dir;
	int fd;

	if (now_ms < atomic_load(&d->cleanup_ms))
		return;
	atomic_store(&d->cleanup_ms, now_ms + STALE_S * 1000LL);
	fd = open_directory(temporary, ".");
	dir = fd < 0 ? NULL : fdopendir(fd);
	while (dir && (e = readdir(dir)))
		if (!fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) && S_ISREG(st.st_mode) &&
		    st.st_mtime < time(NULL) - STALE_S)
			unlinkat(fd, e->d_name, 0);
	if (dir)
		closedir(dir);
	else if (fd >= 0)
		close(fd);
}

static int write_file(int dir, const char *name, const struct buf *data)
{
	int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE), r = 0;

	if (fd < 0)
		return -errno;
	for (size_t pos = 0; !r && pos < data->len;) {
		ssize_t len = write(fd, data->data + pos, data->len - pos);

		if (len <= 0)
			r = len ? -errno : -EIO;
		pos += (size_t)MAX(len, 0);
	}
	if (!r && fsync(fd))
		r = -errno;
	if (close(fd) && !r)
		r = -errno;
	return r;
}

static int publish(int root, int temporary, const char *name, const char *key)
{
	int r = -ENOENT;

	for (unsigned i = 0; i < PUBLISH_CNT && r == -ENOENT; i++) {
		int dir = open_parent(root, key, true);

		r = dir;
		if (dir < 0)
			continue;
		r = renameat(temporary, name, dir, basename(key)) ? -errno : sync_directory(dir);
		close(dir);
	}
	return r;
}

static int put(struct directory *d, int root, const struct job *j)
{
	uint64_t id[2];
	char name[40];
	int temporary, r;

	if (getrandom(id, sizeof(id), 0) != sizeof(id) ||
	    (mkdirat(root, BUCKET_TEMPORARY, DIRECTORY_MODE) && errno != EEXIST))
		return -errno;
	temporary = open_directory(root, BUCKET_TEMPORARY);
	if (temporary < 0)
		return temporary;
	remove_stale_files(d, temporary);
	snprintf(name, sizeof(name), "%016" PRIx64 "%016" PRIx64, id[0], id[1]);
	r = write_file(temporary, name, &j->in);
	if (!r)
		r = publish(root, temporary, name, j->request.key);
	if (r)
		unlinkat(temporary, name, 0);
	close(temporary);
	return r;
}

/* ---- DELETE ---- */

static int delete_object(int root, const char *key)
{
	int dir = open_parent(root, key, false), r;
	char path[BUCKET_KEY_MAX + 1], *slash;

	if (dir < 0)
		return dir == -ENOENT ? 0 : dir;
	r = unlinkat(dir, basename(key), 0) ? -errno : sync_directory(dir);
	close(dir);
	if (r && r != -ENOENT && r != -EISDIR)
		return r;
	snprintf(path, sizeof(path), "%s", key);
	while ((slash = strrchr(path, '/'))) {
		*slash = 0;
		if (unlinkat(root, path, AT_REMOVEDIR))
			break;
	}
	return 0;
}

/* ---- LIST ---- */

struct listing {
	struct job *job;
	unsigned cnt;
	char path[BUCKET_KEY_MAX + NAME_MAX + 2];
};

/* Whether the file at l->path belongs on the page, or the directory can contain such a file. */
static bool is_wanted(const struct listing *l, bool is_directory)
{
	const struct bucket_request *r = &l->job->request;
	size_t len = strlen(l->path);

	if (!bucket_key_is_valid(l->path, is_directory) ||
	    strncmp(l->path, r->key, strlen(r->key)) != 0)
		return false;
	return is_directory ? strncmp(l->path, r->after, len) >= 0 : strcmp(l->path, r->after) > 0;
}

/* Collects the wanted names. A directory's name ends with a slash, so that it sorts as its keys. */
static int read_names(struct listing *l, DIR *dir, size_t path_len, struct buf *names)
{
	for (;;) {
		const struct dirent *e;
		unsigned type;
		struct stat st;

		errno = 0;
		e = readdir(dir);
		if (!e)
			return errno && errno != ENOENT ? -errno : buf_err(names);
		type = e->d_type;
		if (type == DT_UNKNOWN && !fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW))
			type = IFTODT(st.st_mode);
		snprintf(l->path + path_len, sizeof(l->path) - path_len, "%s%s", e->d_name,
			 type == DT_DIR ? "/" : "");
		if ((type == DT_DIR || type == DT_REG) && is_wanted(l, type == DT_DIR))
			buf_put(names, l->path + path_len, strlen(l->path + path_len) + 1);
	}
}

/* Returns the names in byte order, followed by NULL. */
static char **sort_names(const struct buf *names)
{
	size_t cnt = 0;
	char **sorted;

	for (size_t pos = 0; pos < names->len; pos++)
		cnt += !names->data[pos];
	sorted = calloc(cnt + 1, sizeof(*sorted));
	if (!sorted)
		return NULL;
	for (size_t i = 0, pos = 0; i < cnt; pos += strlen(sorted[i++]) + 1)
		sorted[i] = (char *)names->data + pos;
	qsort(sorted, cnt, sizeof(*sorted), order_str);
	return sorted;
}

/* Takes fd, which may be an error. The length of a key bounds the recursion. */
static int walk(struct listing *l, int fd, size_t path_len) /* NOLINT(misc-no-recursion) */
{
	struct buf names = { 0 };
	char **sorted = NULL;
	DIR *dir;
	int r;

	if (fd < 0)
		return fd == -ENOENT ? 0 : fd;
	dir = fdopendir(fd);
	if (!dir) {
		close(fd);
		return -ENOMEM;
	}
	r = read_names(l, dir, path_len, &names);
	if (!r) {
		sorted = sort_names(&names);
		r = sorted ? 0 : -ENOMEM;
	}
	for (char **name = sorted; !r && *name && !l->job->response.has_more; name++) {
		size_t len = strlen(*name);

		memcpy(l->path + path_len, *name, len + 1);
		if ((*name)[len - 1] == '/') {
			(*name)[len - 1] = 0;
			r = walk(l, open_directory(fd, *name), path_len + len);
		} else if (l->cnt++ < BUCKET_PAGE_CNT) {
			buf_put(&l->job->out, l->path, path_len + len + 1);
		} else {
			l->job->response.has_more = true;
		}
	}
	free(sorted);
	buf_fini(&names);
	closedir(dir);
	return r ? r : buf_err(&l->job->out);
}

static int list(int root, struct job *j)
{
	const char *prefix = j->request.key;
	struct listing l = { .job = j };

	snprintf(l.path, sizeof(l.path), "%s", prefix);
	return walk(&l, open_parent(root, prefix, false), (size_t)(basename(prefix) - prefix));
}

/* ---- Requests ---- */

static int result_of(int err, int otherwise)
{
	switch (-err) {
	case EACCES:
	case EPERM:
	case EROFS:
		return -EACCES;
	case ENOSPC:
	case EDQUOT:
		return -ENOSPC;
	case ESTALE:
	case ETIMEDOUT:
	case EHOSTDOWN:
	case EHOSTUNREACH:
	case ENOTCONN:
		return -EHOSTUNREACH;
	case ENOMEM:
		return err;
	default:
		return otherwise;
	}
}

int directory_perform(struct directory *d, struct job *j)
{
	static const char *const verbs[BUCKET_OP_CNT] = { "read", "write", "delete", "list" };
	int root = open(d->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC), r = -EINVAL;

	PRE(j->request.op < BUCKET_OP_CNT);
	if (root < 0 && errno == ENOENT)
		return job_fail(j, -ENXIO, "the directory %s does not exist; create or mount it",
				d->root);
	if (root < 0)
		return job_fail(j, result_of(-errno, -ENXIO), "cannot open the directory %s: %s",
				d->root, strerror(errno));
	switch (j->request.op) {
	case BUCKET_GET:
		r = get(root, j);
		break;
	case BUCKET_PUT:
		r = put(d, root, j);
		break;
	case BUCKET_DELETE:
		r = delete_object(root, j->request.key);
		break;
	case BUCKET_LIST:
		r = list(root, j);
		break;
	case BUCKET_OP_CNT:
		break;
	}
	close(root);
	if (r == -ENOENT && j->request.op == BUCKET_GET)
		return job_fail(j, r, "the object does not exist");
	if (r)
		return job_fail(j, result_of(r, -EIO), "cannot %s files in %s: %s",
				verbs[j->request.op], d->root, strerror(-r));
	return 0;
}
