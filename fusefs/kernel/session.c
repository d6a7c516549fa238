#include "fusefs/session.h"

#include "fusefs/fs_wire.h"
#include "fusefs/kernel/kernel.h"
#include "fusefs/kernel/mount_point.h"
#include "fusefs/kernel/splicer.h"
#include "fusefs/restart/relay.h"
#include "fusefs/throttle.h"
#include "fusefs/watch/watch.h"
#include "fusefs/write/append_only.h"
#include "fusefs/write/close_sync.h"
#include "fusefs/write/produce.h"
#include "fusefs/write/producer_file.h"
#include "fusefs/write/rdwr.h"
#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <limits.h>
#include <linux/fuse.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* The smallest page size. */
#define PAGE_LEN 4096U
#define CACHE_LINE_LEN 64U
/* What stands before the bytes of a write. */
#define WRITE_HEAD_LEN (sizeof(struct fuse_in_header) + sizeof(struct fuse_write_in))
/* More than a request can have: max_write and a page. What is never used takes no memory. */
#define REQUEST_LEN_MAX (2 * FUSE_WRITE_MAX)
static_assert(PAGE_LEN + REQUEST_LEN_MAX <= RELAY_REQUEST_LEN, "there is as much room in a relay");
/* How long a mount that is there already has to answer. */
#define ANSWER_MS 5000
/* So long it is asked again: the broker behind a supervisor that was just killed dies a moment
 * later.
 */
#define DYING_MS 1000
#define DYING_POLL_MS 20

struct session {
	struct fuse_session *se;
	struct fs *fs; /* NULL in a thin mount */
	struct kernel kernel;
	struct splicer splicer;
	struct session_thin thin;
	void *room; /* owned: where requests are read to; NULL: the relay has the room */
	struct fuse_buf buf;
	char *dir;
	bool detached, ended, is_trial;
};

static void on_init(void *userdata, struct fuse_conn_info *conn)
{
	unsigned want = FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS |
			FUSE_CAP_ASYNC_READ | FUSE_CAP_PARALLEL_DIROPS;

	/* Requests are read into memory, since every byte of a write is looked at. */
	conn->want = want & conn->capable;
	conn->max_write = FUSE_WRITE_MAX;
	conn->max_read = FUSE_WRITE_MAX; /* as the mount option says */
	/* RELEASE is a background request: it must never queue behind others. */
	conn->max_background = 65535;
	conn->congestion_threshold = 65535;
}

static void on_log(enum fuse_log_level level, const char *fmt, va_list ap)
{
	char text[512];
	size_t len;

	vsnprintf(text, sizeof(text), fmt, ap);
	len = strlen(text);
	while (len && text[len - 1] == '\n')
		text[--len] = 0;
	LOG_AT(level <= FUSE_LOG_WARNING ? LOG_WARN : LOG_DEBUG, "libfuse", 0, "%s", text);
}

/* The type of what is mounted exactly at dir ("" where nothing is), the topmost last. */
static void mounted_type(const char *dir, char *ret_type, size_t len)
{
	FILE *f = fopen("/proc/self/mountinfo", "re");
	char *line = NULL;
	size_t cap = 0;

	*ret_type = 0;
	if (!f)
		return;
	while (getline(&line, &cap, f) > 0) {
		char at[4096], type[64], path[4096], *dash = strstr(line, " - ");
		size_t n = 0;

		if (!dash || sscanf(line, "%*s %*s %*s %*s %4095s", at) != 1 ||
		    sscanf(dash, " - %63s", type) != 1)
			continue;
		/* Spaces and the like stand there as \ooo. */
		for (char *p = at; *p; p++) {
			if (*p == '\\' && p[1] && p[2] && p[3]) {
				path[n++] =
					(char)((p[1] - '0') * 64 + (p[2] - '0') * 8 + p[3] - '0');
				p += 3;
			} else {
				path[n++] = *p;
			}
		}
		path[n] = 0;
		if (!strcmp(path, dir))
			snprintf(ret_type, len, "%s", type);
	}
	free(line);
	fclose(f);
}

static int run_fusermount(const char *dir)
{
	pid_t pid = fork();
	int status = 0;

	if (pid < 0)
		return -errno;
	if (!pid) {
		execlp("fusermount3", "fusermount3", "-u", "-z", "-q", "--", dir, (char *)NULL);
		_exit(127);
	}
	while (waitpid(pid, &status, 0) < 0) {
		if (errno != EINTR)
			return -errno;
	}
	return WIFEXITED(status) && !WEXITSTATUS(status) ? 0 : -EPERM;
}

static int detach(const char *dir)
{
	if (!umount2(dir, MNT_DETACH | UMOUNT_NOFOLLOW))
		return 0;
	return run_fusermount(dir);
}

/* An administrator's bound on the age of requests would abort the mount under its waiting readers.
 * Either sysctl is one. */
static bool is_set(const char *sysctl)
{
	unsigned seconds = 0;
	char path[64];
	FILE *f;

	snprintf(path, sizeof(path), "/proc/sys/fs/fuse/%s", sysctl);
	f = fopen(path, "re");
	if (!f)
		return false;
	if (fscanf(f, "%u", &seconds) != 1)
		seconds = 0;
	fclose(f);
	return seconds != 0;
}

/*
 * What stat() says of a mount point, 0 or a negative errno; -ETIMEDOUT: nothing, for the broker
 * that serves it is stopped or waits. It would wait for ever, and is not to be interrupted by every
 * signal: so a child asks, which ends with this process. The mount of a broker that died answers
 * at once, so the time only matters where one lives.
 */
static int ask_mount(const char *dir)
{
	struct pollfd pfd = { .events = POLLIN };
	int fds[2], answer = -ETIMEDOUT;
	struct stat st;
	pid_t pid;

	if (pipe2(fds, O_CLOEXEC))
		return -errno;
	pid = fork();
	if (!pid) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		answer = stat(dir, &st) ? -errno : 0;
		_exit(write(fds[1], &answer, sizeof(answer)) != sizeof(answer));
	}
	close(fds[1]);
	pfd.fd = fds[0];
	if (pid < 0 || (poll(&pfd, 1, ANSWER_MS) > 0 &&
			read(fds[0], &answer, sizeof(answer)) != sizeof(answer)))
		answer = -EAGAIN;
	close(fds[0]);
	if (pid > 0) {
		kill(pid, SIGKILL);
		/* One that the kernel does not let go is left to init. */
		waitpid(pid, NULL, answer == -ETIMEDOUT ? WNOHANG : 0);
	}
	return answer;
}

/* Takes away mounts of brokers that died. -EBUSY: something else is mounted there. */
static int clear_mount_point(const char *dir, struct session_why *why)
{
	char type[64];
	int r, waited_ms = 0;

	for (;;) {
		mounted_type(dir, type, sizeof(type));
		if (!*type)
			return 0;
		r = !strcmp(type, "fuse.topicfs") || !strcmp(type, "fuse") ? ask_mount(dir) : 0;
		if ((!r || r == -ECONNABORTED) && !strcmp(type, "fuse.topicfs") &&
		    waited_ms < DYING_MS) {
			waited_ms += DYING_POLL_MS;
			if (poll(NULL, 0, DYING_POLL_MS) < 0 && errno != EINTR)
				return -errno;
			continue;
		}
		if (r != -ENOTCONN)
			break;
		LOG_AT(LOG_INFO, dir, 0, "replacing the stale mount of a crashed broker");
		r = detach(dir);
		if (r) {
			snprintf(why->text, sizeof(why->text),
				 "%s: cannot remove the stale mount of a crashed broker (%s): run "
				 "fusermount3 -uz on it as the user who mounted it",
				 dir, strerror(-r));
			return r;
		}
	}
	snprintf(why->text, sizeof(why->text),
		 "%s: a file system of type %s is already mounted there%s; unmount it first or "
		 "choose another directory",
		 dir, type,
		 r == -ETIMEDOUT ? ", and its process is not responding (stopped or blocked)" : "");
	return -EBUSY;
}

int session_prepare(const char *dir, struct session_why *why)
{
	static const char *const timeouts[] = { "default_request_timeout", "max_request_timeout" };
	struct stat st;
	int r = clear_mount_point(dir, why);

	if (r)
		return r;
	r = stat(dir, &st) ? -errno : 0;
	if (r == -ENOENT)
		r = mkdir(dir, 0755) || stat(dir, &st) ? -errno : 0;
	if (r || !S_ISDIR(st.st_mode)) {
		r = r ? r : -ENOTDIR;
		snprintf(why->text, sizeof(why->text), "%s: cannot use as a mount point: %s", dir,
			 strerror(-r));
		return r;
	}
	if (access("/dev/fuse", F_OK)) {
		snprintf(why->text, sizeof(why->text),
			 "/dev/fuse is missing: load the module (modprobe fuse), or start the "
			 "container with --device /dev/fuse; a broker also runs without --mount");
		return -ENODEV;
	}
	for (size_t i = 0; i < ARRAY_CNT(timeouts); i++) {
		if (!is_set(timeouts[i]))
			continue;
		snprintf(why->text, sizeof(why->text),
			 "the sysctl fs.fuse.%s is set, which would abort the mount while readers "
			 "wait for records; set it to 0",
			 timeouts[i]);
		return -EOPNOTSUPP;
	}
	return 0;
}

static bool user_allows_other(void)
{
	FILE *f = fopen("/etc/fuse.conf", "re");
	char line[256];
	bool found = false;

	while (f && fgets(line, sizeof(line), f)) {
		char word[64];

		if (sscanf(line, " %63s", word) == 1 && !strcmp(word, "user_allow_other"))
			found = true;
	}
	if (f)
		fclose(f);
	return found;
}

/* libfuse tries its distribution's location, and then PATH. */
static bool has_fusermount(void)
{
	char path[PATH_MAX];

	for (const char *dirs = getenv("PATH") ?: "/bin"; *dirs; dirs += *dirs == ':') {
		size_t len = strcspn(dirs, ":");

		snprintf(path, sizeof(path), "%.*s/fusermount3", (int)len, dirs);
		if (!access(path, X_OK))
			return true;
		dirs += len;
	}
	return !access("/usr/bin/fusermount3", X_OK);
}

static void why_not_mounted(const char *dir, struct session_why *why)
{
	struct stat st;

	if (access("/dev/fuse", R_OK | W_OK))
		snprintf(
			why->text, sizeof(why->text),
			"%s: /dev/fuse cannot be opened by this user (%s): run as root, or ask for "
			"chmod 666 /dev/fuse; a broker also runs without --mount",
			dir, strerror(errno));
	else if (geteuid() && !has_fusermount())
		snprintf(why->text, sizeof(why->text),
			 "%s: fusermount3 is missing: install the package fuse3, or run as root",
			 dir);
	else if (geteuid() && access(dir, W_OK | X_OK) && !stat(dir, &st) && st.st_uid != geteuid())
		snprintf(why->text, sizeof(why->text),
			 "%s: mounting requires write permission on the directory: make this user "
			 "its owner",
			 dir);
	else
		snprintf(why->text, sizeof(why->text),
			 "%s: the mount is not permitted here: run as root, or give the container "
			 "the capability SYS_ADMIN and the device /dev/fuse",
			 dir);
}

/*
 * Room for a request in which the bytes of a write begin with a cache line: hashing and counting
 * newlines by 64 bytes at a time takes half as long again where each load is of two lines. A small
 * request lies within one page, since the kernel looks up each page that it copies to.
 */
static int make_room(struct session *s)
{
	size_t lines = (WRITE_HEAD_LEN + CACHE_LINE_LEN - 1) / CACHE_LINE_LEN;
	struct relay *r = s->fs ? s->fs->relay : NULL;
	char *room;

	if (!r)
		s->room = aligned_alloc(PAGE_LEN, PAGE_LEN + REQUEST_LEN_MAX);
	room = r ? (char *)r->m->request : s->room;
	if (!room || (r && relay_begin(r)))
		return -ENOMEM;
	s->buf.mem = room + lines * CACHE_LINE_LEN - WRITE_HEAD_LEN;
	if (r)
		r->unique = &((struct fuse_in_header *)s->buf.mem)->unique;
	return 0;
}

/* Has libfuse take the kernel's INIT. Its answer goes into a pipe that stands in the device's
 * place. Returns its length, or an errno. */
static ssize_t take_init(struct session *s, void *init, size_t len, uint8_t answer[RELAY_INIT_LEN])
{
	int fd = fuse_session_fd(s->se), device = fcntl(fd, F_DUPFD_CLOEXEC, 3), fds[2];
	ssize_t n;

	if (device < 0)
		return -errno;
	if (pipe2(fds, O_CLOEXEC | O_NONBLOCK)) {
		n = -errno;
		close(device);
		return n;
	}
	n = dup3(fds[1], fd, O_CLOEXEC) < 0 ? -errno : 0;
	close(fds[1]);
	if (!n) {
		fuse_session_process_buf(s->se, &(struct fuse_buf){ .mem = init, .size = len });
		n = read(fds[0], answer, RELAY_INIT_LEN);
		if (n < 0)
			n = -errno;
		if (dup3(device, fd, O_CLOEXEC) < 0)
			n = -errno;
	}
	close(fds[0]);
	close(device);
	return n;
}

/* Lets programs map ranges with MAP_SHARED, if the kernel offers that for files with direct I/O.
 * libfuse 3.14 does not know the flag. */
static void allow_shared_mmap(const void *request, size_t len, void *reply, size_t reply_len)
{
	const uint32_t direct_io_allow_mmap = 1U << 4;
	const struct fuse_init_in *in = (const void *)((const struct fuse_in_header *)request + 1);
	struct fuse_init_out *out = (void *)((struct fuse_out_header *)reply + 1);

	if (len < sizeof(struct fuse_in_header) + sizeof(*in) ||
	    reply_len < sizeof(struct fuse_out_header) + sizeof(*out) ||
	    !(in->flags & FUSE_INIT_EXT) || !(in->flags2 & direct_io_allow_mmap))
		return;
	out->flags |= FUSE_INIT_EXT;
	out->flags2 |= direct_io_allow_mmap;
}

/*
 * libfuse limits a request to the pages that max_write fills. With pages of 16 or 64 KiB, an
 * unaligned buffer of ATOMIC_WRITE_MAX bytes spans one more, so the kernel would split that write.
 * This sets the limit that 4 KiB pages get. max_write still bounds the bytes of a request.
 */
static void keep_writes_atomic(void *reply, size_t reply_len)
{
	struct fuse_init_out *out = (void *)((struct fuse_out_header *)reply + 1);

	if (reply_len >= sizeof(struct fuse_out_header) + sizeof(*out))
		out->max_pages = FUSE_WRITE_MAX / PAGE_LEN;
}

/* The first request of a mount. The relay keeps it and libfuse's reply for the next broker. */
static int answer_init(struct session *s, size_t len)
{
	struct relay_memory *m = s->fs && s->fs->relay ? s->fs->relay->m : NULL;
	_Alignas(8) uint8_t reply[RELAY_INIT_LEN];
	ssize_t n = take_init(s, s->buf.mem, len, reply);

	if (n <= 0 || len > RELAY_INIT_LEN)
		return n < 0 ? (int)n : -EPROTO;
	if (m) {
		memcpy(m->agreed, reply, (size_t)n);
		memcpy(m->init, s->buf.mem, len);
		m->init_len = (uint32_t)len;
		relay_order();
		m->agreed_len = (uint32_t)n;
	}
	allow_shared_mmap(s->buf.mem, len, reply, (size_t)n);
	keep_writes_atomic(reply, (size_t)n);
	return write(fuse_session_fd(s->se), reply, (size_t)n) < 0 ? -errno : 0;
}

/* The kernel is asked by an answer to an interrupt of that request: it does not know of one where
 * it has the answer to the request itself. An interrupt that there was is sent once more. */
static bool still_waits(struct kernel *k, uint64_t unique)
{
	const struct session *s = CONTAINER_OF(k, struct session, kernel);
	struct fuse_out_header h = { .len = sizeof(h), .error = -EAGAIN, .unique = unique | 1 };

	return write(fuse_session_fd(s->se), &h, sizeof(h)) >= 0 || errno != ENOENT;
}

static int send_message(struct kernel *k, const struct iovec *iov, int cnt)
{
	const struct session *s = CONTAINER_OF(k, struct session, kernel);
	const int r = writev(fuse_session_fd(s->se), iov, cnt) < 0 ? -errno : 0;

	/* ENOENT only means that the caller or the mount has gone. */
	if (r && r != -ENOENT && !s->ended)
		LOG_AT(LOG_WARN, s->dir, r, "cannot write to /dev/fuse");
	return r;
}

static bool splice_reply(struct fs_req *req, const struct part_bytes *extents, unsigned cnt,
			 size_t len)
{
	struct session *s = CONTAINER_OF(req->transport, struct session, kernel.transport);

	return splicer_reply(&s->splicer, fuse_session_fd(s->se), req->in.id, extents, cnt, len);
}

/* Goes on with the mount of the broker before. */
static int go_on(struct session *s)
{
	struct relay_memory *m = s->fs->relay->m;
	const struct fuse_in_header *in = s->buf.mem;
	uint8_t answer[RELAY_INIT_LEN];
	ssize_t n;

	if (m->agreed_len) {
		n = take_init(s, m->init, m->init_len, answer);
		if (n < 0)
			return (int)n;
		if ((size_t)n != m->agreed_len || memcmp(answer, m->agreed, m->agreed_len) != 0)
			return -EPROTO;
	} else if (in->unique && in->opcode == FUSE_INIT) {
		n = answer_init(s, in->len);
		if (n)
			return (int)n;
		relay_end_request(s->fs->relay);
	}
	return resume(s->fs, &s->kernel, still_waits);
}

/* Frees s if it fails. */
static int begin_serving(struct session *s, bool is_new, struct session **ret,
			 struct session_why *why)
{
	int flags = fcntl(session_fd(s), F_GETFL), r = 0;

	if (flags < 0 || fcntl(session_fd(s), F_SETFL, flags | O_NONBLOCK) < 0)
		r = -errno;
	/* A new mount is not usable until its first request, FUSE_INIT, has been answered. */
	if (!r && is_new)
		r = session_step(s);
	if (r >= 0) {
		*ret = s;
		return 0;
	}
	snprintf(why->text, sizeof(why->text), "%s: cannot set up the FUSE connection: %s", s->dir,
		 strerror(-r));
	session_free(s);
	return -EPERM;
}

/* Mounts, unless `device` is that of an existing mount. Frees s if it fails. */
static int open_session(struct session *s, char *opts, struct fuse_lowlevel_ops ops, int device,
			struct session_why *why)
{
	char *argv[] = { "topicfs", "-o", opts, NULL }, path[32];
	struct fuse_args args = FUSE_ARGS_INIT(3, argv);
	int r = -ENOMEM;

	fuse_set_log_func(on_log);
	ops.init = on_init;
	if (s->dir && !make_room(s))
		s->se = fuse_session_new(&args, &ops, sizeof(ops), s->thin.userdata);
	fuse_opt_free_args(&args);
	snprintf(path, sizeof(path), "/dev/fd/%d", device);
	if (s->se) {
		if (!(device >= 0 || s->is_trial
			      ? fuse_session_mount(s->se, s->is_trial ? s->dir : path)
			      : mount_point_mount(s->se, s->dir)))
			return 0;
		fuse_session_destroy(s->se);
		why_not_mounted(s->dir, why);
		r = -EPERM;
	}
	free(s->room);
	free(s->dir);
	free(s);
	return r;
}

int session_mount(struct fs *fs, const char *dir, bool no_splice, struct session **ret,
		  struct session_why *why)
{
	const int device = fs->relay ? fs->relay->device : -1;
	struct session *s = calloc(1, sizeof(*s));
	char opts[128];
	int r;

	if (!s)
		return -ENOMEM;
	s->fs = fs;
	s->dir = strdup(dir);
	kernel_init(&s->kernel, fs, send_message);
	s->kernel.transport.splice = no_splice ? NULL : splice_reply;
	fs->uid = geteuid();
	fs->gid = getegid();
	if (fs->relay)
		fs->kernel_checks = relay_settle_checks(fs->relay, fs->kernel_checks);
	snprintf(opts, sizeof(opts), "%sfsname=topicfs,subtype=topicfs,max_read=%u%s",
		 fs->kernel_checks ? "default_permissions," : "", FUSE_WRITE_MAX,
		 !geteuid() || user_allows_other() ? ",allow_other" : "");
	/* libfuse only mounts and answers FUSE_INIT here, so it needs no operations. */
	r = open_session(s, opts, (struct fuse_lowlevel_ops){ 0 }, device, why);
	if (r)
		return r;
	fs->se = s->se;
	if (fs->relay && device < 0) {
		lock_keep(fs->locks, &fs->relay->m->locks);
		relay_keep_receipts(fs);
	}
	r = device >= 0 ? go_on(s) : 0;
	if (r) {
		snprintf(why->text, sizeof(why->text),
			 "%s: cannot take over the mount from the previous broker process: %s", dir,
			 strerror(-r));
		return r;
	}
	return begin_serving(s, device < 0, ret, why);
}

int session_mount_thin(const struct session_thin *thin, const char *dir, struct session **ret,
		       struct session_why *why)
{
	struct session *s;
	char opts[128];

	if (thin->allows_others && geteuid() && !user_allows_other()) {
		snprintf(why->text, sizeof(why->text),
			 "--allow-other requires root, or user_allow_other in /etc/fuse.conf");
		return -EPERM;
	}
	s = calloc(1, sizeof(*s));
	if (!s)
		return -ENOMEM;
	s->thin = *thin;
	s->dir = strdup(dir);
	snprintf(opts, sizeof(opts), "fsname=topicfs-thin,subtype=topicfs,max_read=%u%s",
		 FUSE_WRITE_MAX, thin->allows_others ? ",allow_other" : "");
	return open_session(s, opts, *thin->ops, -1, why) ?: begin_serving(s, true, ret, why);
}

struct fuse_session *session_fuse(const struct session *s)
{
	return s->se;
}

int session_fd(const struct session *s)
{
	return fuse_session_fd(s->se);
}

/*
 * The commonest request is a write of lines that is answered at once. It skips the decoding and the
 * allocation of a struct fs_req. An interrupt of it cannot come any more when it is answered, for
 * the kernel takes that back.
 */
static bool write_at_once(struct session *s)
{
	const struct fuse_in_header *in = s->buf.mem;
	const struct fuse_write_in *w = (const void *)(in + 1);
	struct handle *h;
	struct {
		struct fuse_out_header head;
		struct fuse_write_out write;
	} out;

	if (in->opcode != FUSE_WRITE || s->buf.size < WRITE_HEAD_LEN ||
	    w->size != s->buf.size - WRITE_HEAD_LEN || w->write_flags & FUSE_WRITE_CACHE)
		return false;
	h = slots_find(&s->fs->files, w->fh);
	if (!h || throttle_limits_writes(s->fs, in->uid) ||
	    !append_only_takes_write(h, w->offset, w->size, (int)w->flags))
		return false;
	close_sync_note_writer(h, w->lock_owner);
	rdwr_wrote(h, w->offset, w->size, (int)w->flags);
	if (h->ops == &producer_file_ops
		    ? !producer_file_at_once(s->fs, h, in->unique, (const char *)(w + 1), w->size,
					     w->offset, (int)w->flags)
		    : !produce_at_once(s->fs, h, (const char *)(w + 1), w->size, (int)w->flags))
		return false;
	parts_time_append(s->fs->parts);
	out.head = (struct fuse_out_header){ .len = sizeof(out), .unique = in->unique };
	out.write = (struct fuse_write_out){ .size = w->size };
	/* Who asked may be gone: then nobody waits for the answer. */
	if (write(fuse_session_fd(s->se), &out, sizeof(out)) < 0 && errno != ENOENT)
		LOG_AT(LOG_WARN, s->dir, -errno, "cannot send the response to a write");
	return true;
}

static bool is_mounted(const struct session *s)
{
	char type[64];

	mounted_type(s->dir, type, sizeof(type));
	return !strcmp(type, "fuse.topicfs");
}

int session_step(struct session *s)
{
	const struct fuse_in_header *in = s->buf.mem;
	ssize_t n;

	if (s->ended)
		return -ENODEV;
	if (s->fs && s->fs->relay)
		relay_end_request(s->fs->relay);
	n = read(fuse_session_fd(s->se), s->buf.mem, REQUEST_LEN_MAX);
	if (n < 0 && (errno == EAGAIN || errno == EINTR || errno == ENOENT))
		return errno != EAGAIN;
	if (n < (ssize_t)sizeof(struct fuse_in_header) || fuse_session_exited(s->se)) {
		s->ended = true;
		return is_mounted(s) ? -ECONNABORTED : -ENODEV;
	}
	s->buf.size = (size_t)n;
	if (in->opcode == FUSE_INIT) {
		int r = answer_init(s, s->buf.size);

		if (r)
			LOG_AT(LOG_ERROR, s->dir, r,
			       "cannot respond to the kernel's FUSE_INIT request");
		return r ? r : 1;
	}
	if (!s->fs) {
		if (s->thin.on_request)
			s->thin.on_request(s->thin.userdata, s->buf.mem);
		fuse_session_process_buf(s->se, &s->buf);
		return 1;
	}
	watch_on_request(s->fs, fs_wire_op(in->opcode), in->nodeid, in->pid);
	if (!write_at_once(s))
		kernel_receive(&s->kernel, in, s->buf.size);
	return 1;
}

void session_detach(struct session *s)
{
	int r;

	if (s->detached)
		return;
	/* Where somebody else unmounted it, there is nothing of ours to take away. */
	if (!is_mounted(s)) {
		s->detached = true;
		return;
	}
	r = detach(s->dir);
	if (r)
		LOG_AT(LOG_WARN, s->dir, r, "cannot unmount; closing the FUSE connection anyway");
	s->detached = !r;
}

/*
 * Ends the connection of a mount that is detached already. fuse_session_unmount() would unmount
 * what stands at the mount point by now, unless poll says POLLERR of the device: so does a pipe
 * that nobody reads. In the device's place it closes that, and libfuse frees what it holds.
 */
static void close_device(struct fuse_session *se)
{
	int fds[2];

	if (pipe2(fds, O_CLOEXEC)) {
		close(fuse_session_fd(se));
		return;
	}
	close(fds[0]);
	if (dup2(fds[1], fuse_session_fd(se)) >= 0)
		fuse_session_unmount(se);
	close(fds[1]);
}

static int try_mount(const char *dir, struct session_why *why)
{
	struct session *s = calloc(1, sizeof(*s));
	char opts[] = "fsname=topicfs,subtype=topicfs";
	int r;

	if (!s)
		return -ENOMEM;
	s->dir = strdup(dir);
	s->is_trial = true;
	r = open_session(s, opts, (struct fuse_lowlevel_ops){ 0 }, -1, why);
	if (r)
		return r;
	fuse_session_unmount(s->se);
	fuse_session_destroy(s->se);
	free(s->room);
	free(s->dir);
	free(s);
	return 0;
}

/* A script may wait for a mount on `dir`, so the trial uses a subdirectory. */
int session_try(const char *dir, struct session_why *why)
{
	char path[PATH_MAX];
	struct stat st;
	int r;

	snprintf(path, sizeof(path), "%s/.topicfs-trial", dir);
	if (!mkdir(path, 0700) || errno == EEXIST)
		r = try_mount(path, why);
	else
		r = errno == EACCES && !stat(dir, &st) && st.st_uid != geteuid() ? -EPERM : 0;
	rmdir(path);
	if (r == -EPERM)
		why_not_mounted(dir, why);
	return r;
}

void session_free(struct session *s)
{
	if (!s)
		return;
	session_detach(s);
	if (s->detached)
		close_device(s->se);
	else
		fuse_session_unmount(s->se);
	fuse_session_destroy(s->se);
	splicer_fini(&s->splicer);
	free(s->room);
	free(s->dir);
	free(s);
}
