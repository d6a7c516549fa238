#include "lib/base/line_error.h"
#include "lib/base/sort.h"
#include "lib/record/key_path.h"
#include "shared/client/mount_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

static bool set_dir(struct mount *m, const char *dir)
{
	size_t len = 0;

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

bool mount_init(struct mount *m, const char *dir)
{
	m->is_socket = false;
	m->bridge = NULL;
	m->files = &m->own_files;
	shares_init(m->files);
	m->umask = umask(0);
	umask(m->umask);
	m->own_pool = (struct mount_pool){ .lock = PTHREAD_MUTEX_INITIALIZER };
	m->pool = &m->own_pool;
	return set_dir(m, dir) &&
	       getrandom(&m->process, sizeof(m->process), 0) == sizeof(m->process);
}

bool mount_init_socket(struct mount *m, const char *path)
{
	if (!mount_init(m, path))
		return false;
	m->is_socket = true;
	return true;
}

static bool has_entry(const char *dir, const char *name)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return !stat(path, &st);
}

bool mount_init_any(struct mount *m, const char *path, struct refusal *r)
{
	char inside[PATH_MAX];
	struct stat st;
	bool good;

	snprintf(inside, sizeof(inside), "%s/" SOCKET_NAME, path);
	errno = 0;
	if (!stat(inside, &st) && S_ISSOCK(st.st_mode))
		good = mount_init_socket(m, inside);
	else if (errno == EACCES || stat(path, &st))
		good = false;
	else if (S_ISSOCK(st.st_mode))
		good = mount_init_socket(m, path);
	else if (!has_entry(path, "meta.properties"))
		good = mount_init(m, path);
	else if (has_entry(path, "clean-shutdown"))
		return refuse(r, ENOENT, "no broker is running in %s", path);
	else
		return refuse(r, ENOENT,
			      "the data directory %s has no socket; if its broker runs with "
			      "--socket, pass that path instead",
			      path);
	if (!good && errno == ENOTCONN)
		return refuse(r, errno, "%s is disconnected: its broker exited without unmounting",
			      path);
	return good || refuse(r, errno, "%s: %s", path, strerror(errno));
}

/* ---- Calls and their errors ---- */

static int call(struct mount_call *c)
{
	int r = mount_socket_call(c);

	return r || !c->out ? r : buf_err(c->out);
}

/* For a mount, err is the reason why its tunnel could not be opened. */
static bool refuse_unreachable(const struct mount *m, struct refusal *r, int err)
{
	if (m->is_socket)
		return refuse_http(r, 503, "no broker is listening on %s: %s", m->dir,
				   strerror(err));
	if (err == ENOENT || err == ENOTDIR)
		return refuse_http(r, 503, "topicfs is not mounted on %s", m->dir);
	if (err == EPERM)
		return refuse_http(r, 503,
				   "%s is a thin mount, which has no socket; give commands its "
				   "--url instead, and run gateways next to a broker",
				   m->dir);
	if (err == EROFS)
		return refuse_http(r, 503,
				   "%s is mounted read-only, and its broker's socket is out of "
				   "reach; mount it read-write, or pass the path of the socket",
				   m->dir);
	if (err == EACCES)
		return refuse_http(r, 503, "cannot use %s: %s", m->dir, strerror(err));
	return refuse_http(r, 503, "%s is not responding: %s", m->dir, strerror(err));
}

bool mount_answers(const struct mount *m, struct refusal *r)
{
	struct mount_call c = { .mount = m, .path = "", .q.op = FILES_STAT };
	int err = -call(&c);

	if (*c.message && m->bridge)
		return refuse_http(r, 503, "%s", c.message);
	if (*c.message)
		return refuse_http(r, 503, "%s: %s", m->dir, c.message);
	return !err || refuse_unreachable(m, r, err);
}

static bool path_exists(const struct mount *m, const char *path, size_t len)
{
	char name[FILES_PATH_LEN];
	struct mount_call c = { .mount = m, .path = name, .q.op = FILES_STAT };

	snprintf(name, sizeof(name), "%.*s", (int)len, path);
	return !call(&c);
}

/* The broker has no message for a failed lookup, so it is built here. */
static bool refuse_absent(const struct mount *m, struct refusal *r, const char *path)
{
	const char *name = strchr(path, '/'), *rest = name ? strchr(name + 1, '/') : NULL;
	size_t len = rest ? (size_t)(rest - path) : strlen(path);

	if (name && !path_exists(m, path, len))
		return refuse(r, ENOENT, "%s \"%.*s\" does not exist",
			      *path == 't'   ? "topic"
			      : *path == 's' ? "subject"
			      : *path == 'l' ? "link"
					     : "consumer group",
			      (int)(len - (size_t)(name + 1 - path)), name + 1);
	return refuse(r, ENOENT, "%s does not exist", path);
}

/* Fills in *r for a call that has failed with the positive errno err. Returns false. */
static bool refuse_call(struct mount_call *c, int err, struct refusal *r)
{
	const struct mount *m = c->mount;

	if (c->is_unreachable)
		return refuse_unreachable(m, r, err);
	if ((err == ENOTCONN || err == ECONNABORTED) && !files_is_change(&c->q) &&
	    !files_is_query(&c->q))
		return refuse(r, err, "lost the connection to the broker of %s", m->dir);
	if (err == ENOTCONN || err == ECONNABORTED)
		return refuse(r, err,
			      "lost the connection to the broker of %s; the request may or may not "
			      "have taken effect",
			      m->dir);
	if (*c->message)
		return refuse(r, err, "%s", c->message);
	if (err == ENOENT || err == ENOTDIR)
		return refuse_absent(m, r, c->path);
	return refuse(r, err, "%s: %s", c->path, strerror(err));
}

static bool try_call(struct mount_call *c, struct refusal *r)
{
	int err = -call(c);

	return !err || refuse_call(c, err, r);
}

/* ---- Operations by path ---- */

/* Formats the function's variable arguments. A longer path is cut inside a name, which is then
 * longer than any valid one. */
#define FORMAT_PATH(to, fmt)                                                                       \
	do {                                                                                       \
		va_list ap_;                                                                       \
		va_start(ap_, fmt);                                                                \
		vsnprintf(to, sizeof(to), fmt, ap_);                                               \
		va_end(ap_);                                                                       \
	} while (0)

static bool call_path(const struct mount *m, const char *path, struct files_request q,
		      struct buf *out, struct refusal *r)
{
	struct mount_call c = { .mount = m, .path = path, .q = q, .out = out };

	c.q.pos = FILES_POS_CURRENT;
	return try_call(&c, r);
}

bool mount_read(const struct mount *m, struct buf *out, struct refusal *r, const char *path, ...)
{
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	return call_path(m, name, (struct files_request){ .op = FILES_GET }, out, r);
}

static bool put(const struct mount *m, const char *path, int flags, const struct buf *text,
		struct refusal *r)
{
	struct files_request q = { .op = FILES_PUT,
				   .flags = (uint32_t)(O_WRONLY | flags),
				   .mode = 0666,
				   .data = { (const char *)text->data, text->len } };

	if (buf_err(text))
		return refuse(r, ENOMEM, "not enough memory to write %s", path);
	return call_path(m, path, q, NULL, r);
}

bool mount_write_str(const struct mount *m, const char *text, struct refusal *r, const char *path,
		     ...)
{
	const struct buf borrowed = { .data = (uint8_t *)text, .len = strlen(text) };
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	return put(m, name, O_APPEND, &borrowed, r);
}

bool mount_write(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		 ...)
{
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	return put(m, name, O_APPEND, text, r);
}

/* A schema is written whole, and a resumable producer skips the bytes that it already has. */
static bool is_positional(const char *path)
{
	return !fnmatch("schemas/*", path, 0) || !fnmatch("*/*/producers/*", path, 0);
}

bool mount_make(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		...)
{
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	if (key_path_is_value(name))
		return put(m, name, O_CREAT | O_TRUNC, text, r);
	return put(m, name, O_CREAT | (is_positional(name) ? 0 : O_APPEND), text, r);
}

bool mount_permits(const struct mount *m, int mode, struct refusal *r, const char *path, ...)
{
	struct files_request q = { .op = FILES_ACCESS, .mode = (uint32_t)mode };
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	return call_path(m, name, q, NULL, r);
}

bool mount_hides(const struct mount *m, const char *dir, struct word name)
{
	struct refusal r = { 0 };

	return !mount_permits(m, R_OK | X_OK, &r, "%s/%.*s", dir, (int)name.len, name.text) &&
	       r.err == EACCES;
}

bool mount_stat(const struct mount *m, struct mount_attr *ret, struct refusal *r, const char *path,
		...)
{
	char name[FILES_PATH_LEN];
	struct buf data = { 0 };
	bool good;

	FORMAT_PATH(name, path);
	good = call_path(m, name, (struct files_request){ .op = FILES_STAT }, &data, r);
	ret->modified_ms = data.len >= 16 ? (int64_t)le64_load(data.data) : 0;
	ret->inode = data.len >= 16 ? le64_load(data.data + 8) : 0;
	buf_fini(&data);
	return good;
}

bool mount_topic_instance(const struct mount *m, const char *topic, uint64_t *ret,
			  struct refusal *r)
{
	struct mount_attr attr;
	bool good = mount_stat(m, &attr, r, "topics/%s", topic);

	*ret = attr.inode;
	return good;
}

bool mount_unlink(const struct mount *m, struct refusal *r, const char *path, ...)
{
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	return call_path(m, name, (struct files_request){ .op = FILES_UNLINK }, NULL, r);
}

bool mount_mkdir(const struct mount *m, struct refusal *r, const char *path, ...)
{
	struct files_request q = { .op = FILES_MKDIR, .mode = 0777 };
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	return call_path(m, name, q, NULL, r);
}

bool mount_rmdir(const struct mount *m, struct refusal *r, const char *path, ...)
{
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	return call_path(m, name, (struct files_request){ .op = FILES_RMDIR }, NULL, r);
}

bool mount_chmod(const struct mount *m, mode_t mode, struct refusal *r, const char *path)
{
	struct files_request q = { .op = FILES_CHMOD, .mode = mode };

	return call_path(m, path, q, NULL, r);
}

bool mount_chown(const struct mount *m, uid_t uid, gid_t gid, struct refusal *r, const char *path)
{
	struct files_request q = { .op = FILES_CHOWN, .uid = uid, .gid = gid };

	return call_path(m, path, q, NULL, r);
}

bool mount_list_page(const struct mount *m, struct buf *out, char after[NAME_MAX + 1],
		     struct refusal *r, const char *path)
{
	struct buf text = { 0 }, index = { 0 };
	struct mount_call c = { .mount = m,
				.path = path,
				.q = { .op = FILES_LIST,
				       .mode = FILES_PAGED,
				       .pos = FILES_POS_CURRENT,
				       .data = word_of(after) },
				.out = &text };
	bool good = try_call(&c, r);
	const char **names;
	size_t cnt;

	for (size_t pos = 0; good && pos < text.len;) {
		const char *name = (const char *)text.data + pos;

		pos += strnlen(name, text.len - pos) + 1;
		if (pos <= text.len)
			buf_put(&index, (const void *)&name, sizeof(name));
	}
	names = (const char **)index.data;
	cnt = index.len / sizeof(*names);
	if (!*after && !c.value)
		buf_sort(&index, sizeof(*names), order_str);
	snprintf(after, NAME_MAX + 1, "%s", c.value && cnt ? names[cnt - 1] : "");
	for (size_t i = 0; i < cnt; i++)
		buf_printf(out, "%s\n", names[i]);
	if (good && (buf_err(&index) || buf_err(out)))
		good = refuse(r, ENOMEM, "not enough memory to list %s", path);
	buf_fini(&index);
	buf_fini(&text);
	return good;
}

bool mount_list(const struct mount *m, struct buf *out, struct refusal *r, const char *path)
{
	char after[NAME_MAX + 1] = "";
	bool good;

	do
		good = mount_list_page(m, out, after, r, path);
	while (good && *after);
	return good;
}

/* ---- Open files ---- */

static bool take_descriptor(struct mount_file *f)
{
	uint32_t uid = f->fd < 0 ? 0 : user_entered_uid();

	if (uid && !shares_take_descriptor(f->mount->files, uid, f->fd))
		return false;
	f->uid = uid;
	return true;
}

static struct mount_file *open_file(const struct mount *m, struct files_request q, const char *name,
				    struct roaming_id *last_id, struct buf *out, struct refusal *r)
{
	struct mount_call c = { .mount = m, .q = q, .out = out };

	c.file = malloc(sizeof(*c.file) + strlen(name) + 1);
	if (!c.file) {
		refuse(r, ENOMEM, "not enough memory to open %s", name);
		return NULL;
	}
	*c.file = (struct mount_file){ .mount = m, .fd = -1, .last_id = last_id };
	c.path = memcpy(c.file->path, name, strlen(name) + 1);
	if (last_id)
		c.file->roaming.id = *last_id;
	/* Without a key, the file does not roam. */
	if (q.op == FILES_OPEN && q.size == FILES_ROAMING && !c.file->roaming.id.key &&
	    getrandom(&c.file->roaming.id.key, sizeof(uint64_t), 0) != sizeof(uint64_t))
		c.file->roaming.id.key = 0;
	if (!try_call(&c, r)) {
		/* A query can have opened the file before `out` ran out of memory. */
		mount_file_close(c.file);
		return NULL;
	}
	if (take_descriptor(c.file))
		return c.file;
	mount_file_close(c.file);
	refuse(r, EMFILE, "cannot open %s: the user has too many open files in this gateway", name);
	return NULL;
}

struct mount_file *mount_file_open(const struct mount *m, int flags, struct refusal *r,
				   const char *path, ...)
{
	struct files_request q = { .op = FILES_OPEN, .flags = (uint32_t)flags, .mode = 0666 };
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	return open_file(m, q, name, NULL, NULL, r);
}

struct mount_file *mount_values_open(const struct mount *m, const struct buf *position,
				     struct refusal *r, const char *path, ...)
{
	const struct files_request q = { .op = FILES_OPEN,
					 .flags = O_RDONLY | O_NONBLOCK,
					 .size = FILES_AT_KEY,
					 .data = word_of_buf(position) };
	char name[FILES_PATH_LEN];

	FORMAT_PATH(name, path);
	if (!buf_err(position))
		return open_file(m, q, name, NULL, NULL, r);
	refuse(r, ENOMEM, "not enough memory to open %s", name);
	return NULL;
}

struct mount_file *mount_file_query(const struct mount *m, const char *path, const struct buf *text,
				    size_t max, struct buf *out, struct refusal *r)
{
	struct files_request q = { .op = FILES_PUT,
				   .flags = O_RDWR | O_NONBLOCK,
				   .pos = FILES_POS_CURRENT,
				   .size = (uint32_t)MIN(max, (size_t)FILES_DATA_MAX),
				   .data = { (const char *)text->data, text->len } };

	PRE(max && !out->len);
	return open_file(m, q, path, NULL, out, r);
}

/* Returns the response's value, or a negative errno. */
static int64_t call_file(struct mount_file *f, struct files_request q, struct buf *out,
			 struct refusal *r)
{
	struct mount_call c = { .mount = f->mount, .file = f, .path = f->path, .q = q, .out = out };
	int err = -call(&c);

	/* Callers repeat a short write, so a write must make progress. */
	if (!err && q.data.len && !c.value)
		err = EIO;
	if (err && r && !(q.op == FILES_READ && (err == EAGAIN || err == EINTR)))
		refuse_call(&c, err, r);
	return err ? -err : (int64_t)c.value;
}

bool mount_file_finish(struct mount_file *f, struct refusal *r)
{
	const struct files_request q = { .op = FILES_CLOSE };
	bool good = f->fd >= 0 && call_file(f, q, NULL, r) >= 0;

	/* Otherwise the member would be held until its timeout. */
	if (!good && mount_stream_roams(f))
		good = mount_stream_resume(f, &(struct refusal){ 0 }) &&
		       call_file(f, q, NULL, r) >= 0;
	if (f->fd < 0 && r)
		refuse(r, EHOSTUNREACH, "the broker has stopped, so the outcome is unknown");
	if (f->last_id)
		*f->last_id = f->roaming.id;
	shares_give_back(f->mount->files, f->uid, f->uid != 0);
	buf_fini(&f->state);
	buf_fini(&f->roaming.state);
	buf_fini(&f->ahead);
	free(f);
	return good;
}

void mount_file_close(struct mount_file *f)
{
	if (f)
		mount_file_finish(f, NULL);
}

ssize_t mount_file_read(struct mount_file *f, struct buf *out, size_t max, struct refusal *r)
{
	struct files_request q = { .op = FILES_READ,
				   .pos = FILES_POS_CURRENT,
				   .size = (uint32_t)MIN(max, (size_t)FILES_DATA_MAX) };
	ssize_t len;

	if (f->is_cut) {
		f->is_cut = false;
		refuse(r, ESTALE,
		       "the connection to the broker was lost in the middle of a record, which "
		       "will be delivered again");
		return -ESTALE;
	}
	len = call_file(f, q, out, r);
	if (len > 0) {
		f->progress.pos += (uint64_t)len;
		f->progress.is_torn = out->data[out->len - 1] != '\n';
	}
	return len;
}

ssize_t mount_file_write(struct mount_file *f, const void *data, size_t len, uint64_t pos,
			 struct refusal *r)
{
	struct files_request q = { .op = FILES_WRITE, .pos = pos, .data = { data, len } };
	const size_t advice_len = strlen(LINE_ERROR_REOPEN ": ");
	const ssize_t written = call_file(f, q, NULL, r);

	/* The user of a gateway or a command has not opened the file. */
	if (written < 0 && r && !strncmp(r->detail, LINE_ERROR_REOPEN ": ", advice_len))
		memmove(r->detail, r->detail + advice_len, strlen(r->detail + advice_len) + 1);
	return written;
}

void mount_file_read_ahead(struct mount_file *f, size_t max)
{
	f->read_size = (uint32_t)MIN(max, (size_t)FILES_DATA_MAX);
}

void mount_file_write_as(struct mount_file *f, uint32_t uid)
{
	f->has_writer = true;
	f->writer = uid;
}

bool mount_file_sync(struct mount_file *f, struct refusal *r)
{
	return call_file(f, (struct files_request){ .op = FILES_FSYNC }, NULL, r) >= 0;
}

int64_t mount_file_size(struct mount_file *f, struct refusal *r)
{
	return call_file(f, (struct files_request){ .op = FILES_FSTAT }, NULL, r);
}

bool mount_file_state(struct mount_file *f, struct buf *out, struct refusal *r)
{
	const struct files_request q = { .op = FILES_READ,
					 .flags = FILES_GET_STATE,
					 .pos = FILES_POS_CURRENT };

	return call_file(f, q, out, r) >= 0;
}

int mount_file_poll_fd(struct mount_file *f)
{
	if (!f)
		return -1;
	mount_socket_wait(f);
	return f->fd;
}

bool mount_file_has_ended(const struct mount_file *f)
{
	return f->fd < 0 || poll(&(struct pollfd){ .fd = f->fd, .events = POLLRDHUP }, 1, 0) > 0;
}

static const struct files_request open_stream = { .op = FILES_OPEN,
						  .flags = O_RDONLY | O_NONBLOCK,
						  .size = FILES_ROAMING };

struct mount_file *mount_stream_open(const struct mount *m, const char *path,
				     struct roaming_id *last, struct refusal *r)
{
	return open_file(m, open_stream, path, last, NULL, r);
}

bool mount_stream_roams(const struct mount_file *f)
{
	return f && f->roaming.is_held;
}

bool mount_stream_resume(struct mount_file *f, struct refusal *r)
{
	struct mount_call c = { .mount = f->mount, .file = f, .path = f->path, .q = open_stream };

	PRE(mount_stream_roams(f));
	if (!try_call(&c, r))
		return false;
	if (c.mode & FILES_HAS_CONTINUED)
		return true;
	f->loss_cnt++;
	f->is_cut |= f->progress.is_torn;
	f->progress.is_torn = false;
	return true;
}

unsigned mount_stream_loss_cnt(const struct mount_file *f)
{
	return f->loss_cnt;
}

int mount_stream_end_fd(const struct mount_file *f)
{
	return mount_stream_roams(f) ? f->fd : -1;
}

static const struct files_request open_join = { .op = FILES_OPEN,
						.flags = O_RDWR | O_NONBLOCK,
						.size = FILES_RESUMABLE };

struct mount_file *mount_join_open(const struct mount *m, const char *group, struct refusal *r)
{
	char name[FILES_PATH_LEN];

	snprintf(name, sizeof(name), "groups/%s/join", group);
	return open_file(m, open_join, name, NULL, NULL, r);
}

void mount_join_save(struct mount_file *f)
{
	struct buf state = { 0 };

	if (mount_file_state(f, &state, NULL)) {
		buf_fini(&f->state);
		f->state = state;
	} else {
		buf_fini(&state);
	}
}

bool mount_join_resume(struct mount_file *f)
{
	struct files_request q = open_join;

	q.data = word_of_buf(&f->state);
	return q.data.len &&
	       !call(&(struct mount_call){ .mount = f->mount, .file = f, .path = f->path, .q = q });
}
