#include "tests/sim/lib/simmount.h"

#include "daemon/config/commands.h"
#include "daemon/process/notifier.h"
#include "daemon/process/wake_set.h"
#include "fusefs/session.h"
#include "lib/io/disk.h"
#include "shared/callers/caller.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define EPOCH_US 1770028200000000LL
/* A broker that sleeps so often while nothing is under way will do so for ever. */
#define IDLE_MAX 20000

static struct simmount *mount_now;

int64_t simmount_now_ms(const struct simmount *m)
{
	return (EPOCH_US + m->now_us) / 1000;
}

struct simmount *simmount_running(void)
{
	return mount_now;
}

struct simmount *simmount_switch(struct simmount *m)
{
	struct simmount *old = mount_now;

	mount_now = m;
	return old;
}

static bool is_stopped(const struct simmount *m)
{
	return m->sim && simdisk_is_stopped(m->sim);
}

bool simmount_is_gone(void)
{
	return mount_now && is_stopped(mount_now);
}

/* ---- lib/io/disk.h ---- */

int io_disk_open(const char *data_dir, const struct io_disk_config *config, struct disk **ret)
{
	*ret = mount_now->disk;
	return 0;
}

void io_disk_stop(struct disk *d)
{
	if (mount_now->sim)
		simdisk_drain(mount_now->sim);
}

void io_disk_free(struct disk *d)
{
	if (d)
		io_disk_stop(d);
}

int io_disk_event_fd(struct disk *d)
{
	return SIMMOUNT_DISK_FD;
}

void io_disk_ack(struct disk *d)
{
}

bool io_disk_has_finished(struct disk *d)
{
	struct simmount *m = mount_now;

	return m->finished ? m->finished(m->ctx) : simdisk_has_pending(m->sim);
}

bool io_disk_has_bulk_work(struct disk *d)
{
	return false;
}

bool io_disk_ring_is_busy(struct disk *d)
{
	return true;
}

bool io_disk_has_ring(struct disk *d)
{
	return true;
}

/* ---- fusefs/session.h ---- */

int session_prepare(const char *dir, struct session_why *why)
{
	return 0;
}

int session_try(const char *dir, struct session_why *why)
{
	return 0;
}

static int on_answer(struct kernel *k, const struct iovec *iov, int cnt)
{
	struct simmount *m = mount_now;
	struct fuse_out_header h;
	size_t len = 0, pos = 0;
	uint8_t *all;

	for (int i = 0; i < cnt; i++)
		len += iov[i].iov_len;
	all = malloc(len);
	ASSERT(all && len >= sizeof(h));
	for (int i = 0; i < cnt; i++) {
		if (iov[i].iov_len)
			memcpy(all + pos, iov[i].iov_base, iov[i].iov_len);
		pos += iov[i].iov_len;
	}
	memcpy(&h, all, sizeof(h));
	if (!is_stopped(m) && h.unique)
		m->answered(m->ctx, h.unique, h.error, all + sizeof(h), len - sizeof(h));
	free(all);
	return 0;
}

uint64_t simmount_send(struct simmount *m, uint32_t op, uint64_t node, const void *body, size_t len,
		       const void *more, size_t more_len)
{
	struct fuse_in_header h = { .opcode = op, .unique = ++m->unique, .nodeid = node };
	const size_t size = sizeof(h) + len + more_len;
	uint8_t *all = malloc(size);
	uint64_t unique = m->unique;

	ASSERT(all);
	h.uid = h.gid = m->uid;
	h.len = (uint32_t)size;
	h.pid = m->pid ? m->pid : (uint32_t)getpid();
	memcpy(all, &h, sizeof(h));
	memcpy(all + sizeof(h), body, len);
	memcpy(all + sizeof(h) + len, more, more_len);
	kernel_receive(&m->kernel, all, size);
	free(all);
	return unique;
}

int session_mount(struct fs *fs, const char *dir, bool no_splice, struct session **ret,
		  struct session_why *why)
{
	struct simmount *m = mount_now;

	kernel_init(&m->kernel, fs, on_answer);
	m->fs = fs;
	m->unique = 0;
	*ret = (struct session *)m;
	return 0;
}

int session_fd(const struct session *s)
{
	return SIMMOUNT_SESSION_FD;
}

int session_step(struct session *s)
{
	struct simmount *m = mount_now;

	if (is_stopped(m) || m->hangs)
		return -ENODEV;
	if (!m->next(m->ctx))
		return 0;
	m->idle = 0;
	return 1;
}

int32_t session_tgid(int32_t tid)
{
	return caller_find(tid) ? caller_find(tid)->tgid : tid;
}

bool session_pid_exists(int32_t pid)
{
	return false;
}

bool session_is_thread_of(int32_t tid, int32_t tgid)
{
	return session_tgid(tid) == tgid;
}

enum session_call session_call_of(int32_t tid)
{
	return SESSION_CALL_OTHER;
}

/* A simulated process duplicates no descriptors. */
enum session_close session_close_kind(int32_t tid, uint64_t ino)
{
	return SESSION_CLOSE_LAST;
}

bool session_descends(int32_t tgid, int32_t from)
{
	return tgid == from;
}

int session_groups(int32_t tid, uint32_t **ret, unsigned *ret_cnt)
{
	(void)tid;
	*ret = NULL;
	*ret_cnt = 0;
	return 0;
}

bool session_is_login(int32_t tid)
{
	return false;
}

uint32_t session_umask(int32_t tid)
{
	return 022;
}

uint32_t session_capabilities(int32_t tid, uint32_t uid)
{
	return uid ? 0 : UINT32_MAX;
}

bool session_sees_all_callers(void)
{
	return true;
}

void session_comm(int32_t tid, char *ret, size_t len)
{
	snprintf(ret, len, "sim%d", session_tgid(tid));
}

int session_command(int32_t tid, char *ret, size_t len)
{
	session_comm(tid, ret, len);
	return 0;
}

void session_detach(struct session *s)
{
}

void session_free(struct session *s)
{
	struct simmount *m = mount_now;

	if (!s)
		return;
	m->fs = NULL;
}

/* ---- the machine ---- */

int clock_gettime(clockid_t id, struct timespec *ret)
{
	int64_t us = id == CLOCK_REALTIME ? EPOCH_US : 1000000000;
	/* How often the broker reads its CPU time depends on the real processor. */
	struct simmount *m = id == CLOCK_THREAD_CPUTIME_ID ? NULL : mount_now;

	if (m) {
		m->now_us += 3;
		us += m->now_us + (id == CLOCK_REALTIME ? m->ahead_us : 0);
	}
	ret->tv_sec = us / 1000000;
	ret->tv_nsec = us % 1000000 * 1000;
	if (m && m->looked)
		m->looked(m);
	return 0;
}

/* Replaces the CPU's counter, so that real time does not affect a run. */
uint64_t __wrap_stopwatch_ticks(void);

uint64_t __wrap_stopwatch_ticks(void)
{
	return 0;
}

/* A sleep: as long as was asked for, or until the next thing finishes. */
int poll(struct pollfd *fds, nfds_t cnt, int timeout_ms)
{
	struct simmount *m = mount_now;
	int hits = 0;
	bool finished;

	if (m->poll)
		return m->poll(m, fds, cnt, timeout_ms);
	finished = io_disk_has_finished(m->disk);
	m->rnd = m->rnd * 6364136223846793005ULL + 1442695040888963407ULL;
	m->now_us += 20 + (int64_t)(m->rnd >> 33) % 400;
	if (++m->idle > IDLE_MAX)
		m->hangs = true;
	ASSERT(m->idle < 2 * IDLE_MAX);
	for (nfds_t i = 0; i < cnt; i++) {
		fds[i].revents = 0;
		if (fds[i].fd == SIMMOUNT_DISK_FD && finished) {
			fds[i].revents = POLLIN;
		} else if (fds[i].fd >= 0 && fds[i].fd < SIMMOUNT_SESSION_FD && m->ends) {
			fds[i].revents = POLLIN;
			m->ends = false;
			raise(SIGTERM);
		}
		hits += fds[i].revents != 0;
	}
	if (!hits && timeout_ms > 0 && !m->awake)
		m->now_us += 1 + (int64_t)(m->rnd >> 40) % timeout_ms * 1000;
	return hits;
}

int wake_set_open(struct wake_set *w)
{
	return 0;
}

void wake_set_close(struct wake_set *w)
{
}

int wake_set_put(struct wake_set *w, enum wake_source source, int fd)
{
	w->fds[source] = fd;
	return 0;
}

int wake_set_wait(struct wake_set *w, int timeout_ms)
{
	struct pollfd fds[WAKE_SOURCE_CNT];
	/* Only a fleet knows in advance whether the test has a request. */
	int ready = mount_now->poll ? 0 : 1 << WAKE_MOUNT;

	for (unsigned i = 0; i < WAKE_SOURCE_CNT; i++)
		fds[i] = (struct pollfd){ .fd = w->fds[i], .events = POLLIN };
	poll(fds, WAKE_SOURCE_CNT, timeout_ms);
	for (unsigned i = 0; i < WAKE_SOURCE_CNT; i++)
		ready |= fds[i].revents ? 1 << i : 0;
	return ready;
}

void simmount_end(struct simmount *m)
{
	m->ends = true;
}

int simmount_run(struct simmount *m, const struct broker_options *o)
{
	struct simmount *before = simmount_switch(m);
	int status;

	m->idle = 0;
	m->ends = m->hangs = false;
	status = cmd_broker(o);
	ASSERT(!m->fs);
	simmount_switch(before);
	return status;
}

/* cmd_verify() prints. */
int simmount_verify(struct simmount *m, struct buf *out)
{
	FILE *f = tmpfile();
	int saved = dup(STDOUT_FILENO), status;
	ssize_t len;

	ASSERT(f && saved >= 0);
	fflush(stdout);
	ASSERT(dup2(fileno(f), STDOUT_FILENO) >= 0);
	mount_now = m;
	status = cmd_verify("data");
	mount_now = NULL;
	fflush(stdout);
	ASSERT(dup2(saved, STDOUT_FILENO) >= 0);
	close(saved);
	buf_reset(out);
	ASSERT(!buf_reserve(out, 65536));
	len = pread(fileno(f), out->data, 65535, 0);
	out->len = len > 0 ? (size_t)len : 0;
	out->data[out->len] = 0;
	fclose(f);
	return status;
}

/* The simulated kernel has no inotify. The real notifier would run the test program again. */
int notifier_init(struct notifier *n, struct fs *fs, const char *mount)
{
	return 0;
}

void notifier_stop(struct notifier *n)
{
}
