/*
 * `topicfs broker`: start, the one thread's loop, and the end.
 *
 * The thread that owns the mount owns everything. It reads /dev/fuse without waiting, spins a
 * little while requests keep coming (one thread that spins a little beats many that
 * sleep), and sleeps in epoll on the mount, the disk's finished requests, and signals.
 */
#include "daemon/bucket/client.h"
#include "daemon/cluster/cluster.h"
#include "daemon/cluster/cluster_stop.h"
#include "daemon/coordinators/producers/producers.h"
#include "daemon/coordinators/queues/queues.h"
#include "daemon/offline/standalone.h"
#include "daemon/process/covered.h"
#include "daemon/process/io_threads.h"
#include "daemon/process/mirror_process.h"
#include "daemon/process/notifier.h"
#include "daemon/process/notify.h"
#include "daemon/process/paths.h"
#include "daemon/process/polling.h"
#include "daemon/process/round.h"
#include "daemon/process/sent_files.h"
#include "daemon/process/signals.h"
#include "daemon/process/supervisor.h"
#include "daemon/tiering/tiering.h"
#include "fusefs/forward/remote.h"
#include "fusefs/groups/member.h"
#include "fusefs/keys/key_feed.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/socket/service.h"
#include "lib/io/disk.h"
#include "shared/client/cgroup.h"

#include "daemon/process/wake_set.h"
#include "lib/base/clock.h"
#include "lib/base/log.h"
#include "raft/metalog/quorum.h"
#include "replication/driver.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* Empty reads of /dev/fuse before the thread sleeps; see docs/internals/decisions/one-thread.md. */
#define SPIN_MAX 200
/* Sleeps one after the other from which on it does so at once; and how often it still spins. */
#define SPIN_VAIN 8U
#define SPIN_RETRY 256U
/*
 * While the journal is being written nothing else comes for a while, and spinning takes the core
 * from the writers and from the disk's interrupts: it cost a quarter of the rate of one writer that
 * syncs each line (docs/internals/decisions/performance.md).
 */
#define SPIN_DISK_MAX 1
/* How long a start in a cluster waits, at most, to show no less than was shown before it. */
#define CURRENT_MS 2000
/* How long a stop waits for what is under way. */
#define STOP_MS 3000
/* How long it goes on serving, at most, before it leaves its mount to the next one. */
#define LEAVE_MS 1000
/* Signals are looked for at least that often. */
#define SIGNAL_MS 50
/*
 * Unsynced bytes from which they are written out, so that no append meets the kernel's own bound (a
 * fifth of the memory by default). Writing out earlier costs: at 64 MiB it took three quarters of
 * the rate of 1 MiB writes.
 */
#define UNSYNCED_BYTES_MAX (512 * MIB)
#define UNSYNCED_MEMORY_SHARE 32

struct server {
	struct broker broker;
	struct fs fs;
	struct disk *disk;
	struct store *store;
	struct session *session; /* NULL: there is no mount */
	struct sent_files sent_files;
	struct io_threads threads;
	struct listener *listener; /* NULL: there is no socket */
	bool may_have_input;	   /* on the socket's connections */
	bool is_serving, is_stopping;
	struct cluster *cluster; /* NULL: this broker is alone */
	int signal_fd;
	struct wake_set wakes;
	bool is_mount_idle; /* the sleep that has just ended found no request of the kernel */
	struct round round;
	struct mirror_processes mirrors;
	struct notifier notifier;
	int64_t looked_ms;     /* when signals were looked for last, on the monotonic clock */
	int64_t leave_ms;      /* when it leaves in any case; 0: it was not asked to */
	uint64_t memory_bytes; /* of the machine or the cgroup */
	bool has_fs;
	bool owes_flush; /* the supervisor waits for SIGNAL_FLUSH */
	char *mount, *data, *socket;
};

static void raise_file_limit(void)
{
	struct rlimit lim;

	if (getrlimit(RLIMIT_NOFILE, &lim))
		return;
	lim.rlim_cur = lim.rlim_max;
	if (setrlimit(RLIMIT_NOFILE, &lim))
		LOG_AT(LOG_WARN, "broker", -errno, "the limit of open files could not be raised");
}

static uint64_t data_limit(void)
{
	struct rlimit lim;

	return getrlimit(RLIMIT_DATA, &lim) ? UINT64_MAX : lim.rlim_cur;
}

/* Makes the data directory where it is missing. Its name is stable before anything in it is, also
 * where the start that made it was ended before that. */
static int make_data(const char *data)
{
	char *above;
	int fd, r = 0;

	if (mkdir(data, 0750) && errno != EEXIST)
		return -errno;
	above = paths_join(data, "..");
	if (!above)
		return -ENOMEM;
	fd = open(above, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	free(above);
	/* Some file systems cannot sync directories, or cannot change, and have no need to; and who
	 * may not read what is above has made it all the same. */
	if (fd < 0)
		return errno == EACCES ? 0 : -errno;
	if (fsync(fd) && errno != EINVAL && errno != EROFS)
		r = -errno;
	close(fd);
	return r;
}

/* Whether the mount is there, of the broker before. Whoever touched it would wait for this one. */
static bool takes_over(const struct broker_options *o)
{
	return o->relay && o->relay->device >= 0;
}

static bool in_cluster(const struct broker_options *o)
{
	return *o->listen || o->bootstrap;
}

static int open_store(struct server *s, const struct broker_options *o,
		      struct store_open_report *report)
{
	struct io_disk_config io = { .refuse_io_uring = o->config.io_refuse & REFUSE_IO_URING,
				     .refuse_direct = o->config.io_refuse & REFUSE_O_DIRECT,
				     .threads = (unsigned)o->config.io_threads,
				     .cores = cgroup_usable_cores(),
				     .progress = o->relay ? &o->relay->m->round_cnt : NULL };
	struct store_config config = {
		.journal_bytes = (uint64_t)o->config.journal_bytes,
		.refuse_direct = io.refuse_direct,
		.reserve_fraction = (double)o->config.disk_reserve_percent / 100,
		.reserve_bytes = (uint64_t)o->config.disk_reserve_bytes,
		.retention_check_ms = o->config.retention_check_ms,
		.dirty_bytes_max = MIN(UNSYNCED_BYTES_MAX, s->memory_bytes / UNSYNCED_MEMORY_SHARE),
		.clean_check_ms = o->config.clean_check_ms,
		.clean_map_bytes = (uint64_t)o->config.clean_map_bytes,
		.scrub_ms = o->config.scrub_ms,
		.stall_ms = o->config.replica_lag_ms,
		.producer_expiration_ms = o->config.producer_expiration_ms,
		.clean_copies_ms = 2 * o->config.request_timeout_ms,
		/* In a cluster each life has a number of its own, which the checkpoint tells. */
		.kept = o->relay && !in_cluster(o) && !o->bucket
				? (struct store_kept *)o->relay->m->store
				: NULL,
		.kept_len = RELAY_STORE_LEN,
	};
	int r;

	LOG_AT(LOG_DEBUG, "broker", 0, "sizing buffers for %llu MiB of memory",
	       (unsigned long long)(s->memory_bytes / MIB));
	config.backlog_bytes_max = 3 * config.dirty_bytes_max;
	ASSERT(config.kept_len >= store_kept_len(PARTITION_CNT_MAX));
	r = takes_over(o) ? 0 : make_data(s->data);
	if (!r)
		r = io_disk_open(s->data, &io, &s->disk);
	if (r) {
		LOG_AT(LOG_ERROR, s->data, r, "the data directory cannot be opened");
		return r;
	}
	r = *o->listen ? standalone_check_growth(s->disk, s->data, o->log_level) : 0;
	if (r)
		return r;
	r = store_open(s->disk, &config, clock_read_ms(CLOCK_REALTIME), &s->store, report);
	if (r)
		LOG_AT(LOG_ERROR, s->data, r, "%s",
		       *report->sentence ? report->sentence : "the data directory cannot be used");
	return r;
}

static int64_t mono_ms(const struct server *s)
{
	return s->broker.host.mono_us / 1000;
}

/* Finished requests, and what the others say, until the broker is registered or has found no
 * quorum. Used only during startup. */
static int wait_ready(struct server *s, char *sentence)
{
	struct pollfd pfd[] = { { .fd = io_disk_event_fd(s->disk), .events = POLLIN },
				{ .fd = s->cluster ? cluster_fd(s->cluster) : -1,
				  .events = POLLIN } };
	int64_t until = INT64_MAX;

	for (;;) {
		broker_clock(&s->broker);
		store_kick(s->store);
		parts_step(s->broker.host.parts);
		if (broker_step(&s->broker) || (s->cluster && cluster_step(s->cluster)))
			return -EIO;
		if (s->broker.host.ready && !s->cluster)
			return 0;
		if (s->cluster && !s->broker.host.ready &&
		    (cluster_check_number(s->cluster, sentence) ||
		     cluster_check_age(s->cluster, sentence)))
			return -EINVAL;
		if (s->cluster && cluster_start_without_quorum(s->cluster))
			return 0;
		if (s->broker.host.ready && until == INT64_MAX)
			until = mono_ms(s) + CURRENT_MS;
		if (s->broker.host.ready && cluster_is_formed(s->cluster) &&
		    (parts_are_current(s->broker.host.parts) || mono_ms(s) >= until))
			return 0;
		if (!parts_have_more(s->broker.host.parts) &&
		    poll(pfd, ARRAY_CNT(pfd) - !s->cluster, s->cluster ? 10 : 100) < 0 &&
		    errno != EINTR)
			return -errno;
		io_disk_ack(s->disk);
		broker_tick(&s->broker);
	}
}

/* Finds out which cluster this broker belongs to; an empty one may wait long for the others. */
/* A new broker that joined and then failed to mount would be a voter that the others wait for. */
static int try_mount(struct server *s, const struct broker_options *o)
{
	struct session_why why = { 0 };
	bool is_new = false;
	int r;

	if (!s->mount || takes_over(o) || o->bootstrap || quorum_is_empty(s->store, &is_new) ||
	    !is_new)
		return 0;
	r = session_try(s->mount, &why);
	if (r)
		LOG_AT(LOG_ERROR, "mount", r, "%s", why.text);
	return r;
}

static int meet(struct server *s, const struct broker_options *o, char *sentence)
{
	struct pollfd pfd = { .events = POLLIN };
	int r = cluster_open(o, s->store, &s->cluster, sentence);

	while (!r && (r = cluster_meet(s->cluster, sentence)) == -EAGAIN) {
		pfd.fd = cluster_fd(s->cluster);
		r = poll(&pfd, 1, 100) < 0 && errno != EINTR ? -errno : 0;
	}
	return r;
}

/* Just before the mount: until then somebody may write there. */
static void warn_covered(const char *mount)
{
	char names[1000];

	covered_names(mount, names, sizeof(names));
	if (*names)
		LOG_AT(LOG_WARN, mount, 0,
		       "the mount hides files written here while no broker was running: %s; to "
		       "recover them, stop the broker and move them",
		       names);
}

static int check_paths(struct server *s, const struct broker_options *o)
{
	struct session_why why = { 0 };
	int r;

	s->mount = o->mount ? paths_canonical(o->mount) : NULL;
	s->data = paths_absolute(o->data);
	if ((o->mount && !s->mount) || !s->data) {
		LOG_AT(LOG_ERROR, s->data ? o->mount : o->data, -ENOENT,
		       "the parent directory does not exist; create it first");
		return -ENOENT;
	}
	if (!s->mount)
		return 0;
	r = takes_over(o) ? 0 : session_prepare(s->mount, &why);
	if (r) {
		LOG_AT(LOG_ERROR, "mount", r, "%s", why.text);
		return r;
	}
	if (paths_hides(s->mount, s->data)) {
		LOG_AT(LOG_ERROR, s->data, -EINVAL, "the mount %s would hide the data directory",
		       s->mount);
		return -EINVAL;
	}
	return 0;
}

/* The default socket is as private as the data. With --socket, its directory restricts access. */
static int open_socket(struct server *s, const struct broker_options *o)
{
	int r;

	s->socket = o->socket ? paths_absolute(o->socket) : paths_join(s->data, SOCKET_NAME);
	if (!s->socket)
		return -ENOMEM;
	r = o->has_listener ? o->listener : listener_bind(s->socket, o->socket ? 0666 : 0660);
	if (r >= 0)
		r = listener_new(r, &s->broker.streams, &s->listener);
	if (!r) {
		sent_files_init(&s->sent_files, s->broker.host.disk);
		s->broker.streams.files = &s->sent_files.ops;
		s->broker.socket_path = s->socket;
		return 0;
	}
	if (o->socket || !s->mount) {
		LOG_AT(LOG_ERROR, s->socket, r, "cannot listen on this socket; see --socket");
		return r;
	}
	LOG_AT(LOG_WARN, s->socket, r,
	       "cannot listen on this socket, so gateways and commands will be slower; see "
	       "--socket");
	return 0;
}

/* Without a socket, the tunnel still carries file operations. */
static int serve_files(struct server *s)
{
	int r;

	s->fs.uid = geteuid();
	s->fs.gid = getegid();
	r = files_start(&s->fs, &s->broker.streams);
	if (r)
		LOG_AT(LOG_ERROR, s->socket, r, "cannot serve files on this socket");
	return r;
}

static int open_mount(struct server *s, const struct broker_options *o)
{
	struct session_why why = { 0 };
	int r;

	if (!takes_over(o))
		warn_covered(s->mount);
	s->fs.kernel_checks = o->config.kernel_checks == KERNEL_CHECKS_AUTO
				      ? !session_sees_all_callers()
				      : o->config.kernel_checks;
	r = session_mount(&s->fs, s->mount, o->config.io_refuse & REFUSE_SPLICE, &s->session, &why);
	if (r)
		LOG_AT(LOG_ERROR, "mount", r, "%s", why.text);
	return r;
}

static int open_wakes(struct server *s)
{
	const int fds[] = { [WAKE_MOUNT] = s->session ? session_fd(s->session) : -1,
			    [WAKE_DISK] = io_disk_event_fd(s->disk),
			    [WAKE_SIGNAL] = s->signal_fd,
			    [WAKE_SOCKET] = s->listener ? listener_fd(s->listener) : -1,
			    [WAKE_CLUSTER] = s->cluster ? cluster_fd(s->cluster) : -1,
			    [WAKE_BUCKET] = bucket_fd(s->broker.host.bucket) };
	int r = wake_set_open(&s->wakes);

	for (enum wake_source i = 0; !r && i < ARRAY_CNT(fds); i++)
		r = wake_set_put(&s->wakes, i, fds[i]);
	if (r)
		LOG_AT(LOG_ERROR, "broker", r, "cannot create an epoll set");
	return r;
}

static int start(struct server *s, const struct broker_options *o)
{
	struct store_open_report report = { 0 };
	char sentence[SENTENCE_MAX] = "";
	struct backend be;
	int r = check_paths(s, o);

	if (!r)
		r = open_store(s, o, &report);
	if (!r && in_cluster(o))
		r = try_mount(s, o);
	if (r)
		return r;
	if (in_cluster(o))
		r = meet(s, o, sentence);
	if (r) {
		LOG_AT(LOG_ERROR, "cluster", r, "%s", sentence);
		return r;
	}
	r = broker_start(&s->broker, o, s->disk, s->store, s->cluster, &report, sentence);
	if (r) {
		LOG_AT(LOG_ERROR, "metadata", r, "%s", sentence);
		return r;
	}
	s->broker.front.originals.max_bytes =
		MIN(s->memory_bytes / ORIGINALS_MEMORY_SHARE, (uint64_t)ORIGINALS_BYTES_MAX);
	s->broker.front.tail = (struct originals){
		.max_bytes = MIN(s->broker.front.originals.max_bytes, (size_t)ORIGINALS_TAIL_BYTES),
		.min_len = ORIGINALS_TAIL_MIN,
	};
	if (!s->broker.host.memory.limit)
		s->broker.host.memory.limit = s->memory_bytes / 2;
	s->broker.host.memory_bytes = MIN(s->memory_bytes, data_limit());
	broker_backend(&s->broker, &be);
	r = fs_init(&s->fs, &be);
	if (r)
		return r;
	s->has_fs = true;
	relay_take(&s->fs, s->mount ? o->relay : NULL);
	s->broker.host.fs = &s->fs;
	r = s->fs.relay ? key_dirs_load(&s->fs.keys, s->fs.relay->fd) : 0;
	if (r)
		return r;
	r = wait_ready(s, sentence);
	if (!r && s->cluster)
		r = broker_take_up(&s->broker, sentence);
	if (!r && s->cluster)
		r = remote_new(&s->fs);
	if (r) {
		LOG_AT(LOG_ERROR, "broker", r, "%s", sentence);
		return r;
	}
	s->signal_fd = take_signals();
	if (s->signal_fd < 0) {
		LOG_AT(LOG_ERROR, "broker", s->signal_fd, "cannot create a signalfd");
		return s->signal_fd;
	}
	r = open_socket(s, o) ?: serve_files(s);
	if (!r)
		r = io_threads_start(&s->threads, &s->broker.host, s->listener);
	if (!r && s->mount)
		r = notifier_init(&s->notifier, &s->fs, s->mount) ?: open_mount(s, o);
	if (!r)
		r = open_wakes(s);
	s->is_serving = !r;
	mirrors_start(s->broker.host.mirrors, &s->mirrors.transport);
	return r;
}

static int next_request(void *ctx)
{
	struct server *s = ctx;
	int r = s->session && !s->is_mount_idle ? session_step(s->session) : 0;

	s->is_mount_idle = false;
	/* An error ends the round, and a shutdown needs whole rounds after the mount is gone. */
	return r == -ENODEV && s->is_stopping ? 0 : r;
}

/* An unused socket costs the mount's requests no system call. */
static unsigned read_sockets(void *ctx)
{
	struct server *s = ctx;
	unsigned cnt = s->may_have_input ? listener_step(s->listener) : 0;

	s->may_have_input = s->listener && listener_connection_cnt(s->listener);
	return cnt;
}

static bool has_finished(void *ctx)
{
	struct server *s = ctx;

	return io_disk_has_finished(s->disk);
}

static int sleep_until(struct server *s, int64_t deadline, bool *ret_stop)
{
	int64_t left = deadline - host_mono_us() / 1000;
	struct signalfd_siginfo info;
	int ready =
		wake_set_put(&s->wakes, WAKE_MIRRORS,
			     mirrors_want_input(s->broker.host.mirrors) ? s->mirrors.epoll_fd : -1)
			?: wake_set_wait(&s->wakes, (int)MAX(MIN(left, 1000), 0));

	if (ready < 0)
		return ready;
	mirror_processes_collect(&s->mirrors);
	/* The next round skips the system calls that would find nothing. After a busy round, the
	 * session must still end its last request. */
	s->is_mount_idle = deadline && !(ready & 1 << WAKE_MOUNT);
	s->may_have_input = ready & 1 << WAKE_SOCKET;
	if (s->cluster && !(ready & 1 << WAKE_CLUSTER))
		cluster_on_no_input(s->cluster);
	if (!(ready & 1 << WAKE_SIGNAL) || read(s->signal_fd, &info, sizeof(info)) != sizeof(info))
		return 0;
	if (info.ssi_signo == SIGNAL_FLUSH) {
		s->owes_flush |= (pid_t)info.ssi_pid == getppid();
		return 0;
	}
	LOG_AT(LOG_INFO, "broker", 0, "stopping: signal %u from process %u", info.ssi_signo,
	       info.ssi_pid);
	*ret_stop = true;
	return 0;
}

/*
 * How long to spin. A client on this core cannot ask while we spin, and at times the scheduler
 * leaves us there: each of its requests would wait for that. So who had to sleep in the end some
 * times one after the other does so at once, until a spin, which is tried now and then, finds a
 * request.
 */
static unsigned spin_max(const struct server *s, unsigned vain)
{
	/* The other brokers may need this core to answer. Bulk work would preempt a spinning thread
	 * for a whole tick, whereas a thread that wakes up preempts bulk work. */
	if (parts_wait(s->broker.host.parts) || !s->session || io_disk_has_bulk_work(s->disk))
		return 1;
	return vain < SPIN_VAIN || vain % SPIN_RETRY == 0 ? SPIN_MAX : 1;
}

/* Finishes the socket's pending requests, and then tells its clients to connect again. */
static void drain_socket(struct server *s)
{
	io_threads_stop(&s->threads, s->disk);
	if (s->listener)
		listener_stop_accepting(s->listener);
	limiter_stop(&s->broker.host.limiter);
	streams_drain(&s->broker.streams);
}

static bool has_connections(const struct server *s)
{
	return !list_is_empty(&s->broker.streams.all);
}

/* The next broker is to take over the mount: after what is under way on the disk, since everybody
 * would wait for that. */
static bool leaves(struct server *s)
{
	if (!s->broker.leaves)
		return false;
	if (!s->leave_ms) {
		s->leave_ms = mono_ms(s) + LEAVE_MS;
		drain_socket(s);
	}
	return (round_hand_over(&s->round) && store_is_idle(s->store) && !has_connections(s) &&
		!parts_is_keeping(s->broker.host.parts)) ||
	       mono_ms(s) >= s->leave_ms;
}

/* In a cluster, the broker keeps serving while it completes the backup, because it still leads. */
static bool may_stop(struct server *s, bool is_asked)
{
	if (!is_asked && !s->owes_flush)
		return false;
	if (s->cluster) {
		tiering_flush(s->broker.host.tiering);
		if (!tiering_is_flushed(s->broker.host.tiering))
			return false;
	}
	if (s->owes_flush && kill(getppid(), SIGNAL_FLUSH))
		LOG_AT(LOG_WARN, "broker", -errno, "cannot signal the supervisor");
	s->owes_flush = false;
	return is_asked;
}

static int serve(struct server *s)
{
	unsigned spins = 0, vain = 0, cnt;
	bool slept = false;
	bool stop = false;
	int r = 0;

	s->round = (struct round){ .broker = &s->broker,
				   .fs = &s->fs,
				   .next_request = next_request,
				   .has_finished = has_finished,
				   .await_disk = poll_disk_briefly,
				   .read_sockets = read_sockets,
				   .burst_us = ROUND_BURST_US,
				   .ctx = s };
	broker_clock(&s->broker);
	round_tick(&s->round);
	while (!may_stop(s, stop) && !leaves(s) && !s->broker.host.is_removed) {
		io_threads_step(&s->threads);
		r = round_turn(&s->round, &cnt);
		if (r)
			break;
		if (cnt && slept)
			vain++;
		else if (cnt && spins)
			vain = 0;
		slept = slept && !cnt;
		spins = cnt ? 0 : spins + 1;
		/* Signals are looked for even while requests never cease. */
		if (spins < (io_disk_ring_is_busy(s->disk) ? SPIN_DISK_MAX : spin_max(s, vain)) &&
		    mono_ms(s) - s->looked_ms < SIGNAL_MS)
			continue;
		if ((!cnt && fs_idle(&s->fs)) || may_stop(s, stop))
			continue;
		if (!cnt)
			round_tick(&s->round);
		cnt += io_threads_step(&s->threads);
		r = sleep_until(s, cnt || round_has_more(&s->round) ? 0 : s->round.deadline_ms,
				&stop);
		if (r)
			break;
		broker_clock(&s->broker);
		s->looked_ms = mono_ms(s);
		slept = slept || spins >= spin_max(s, vain);
		spins = spin_max(s, vain) - 1;
	}
	if (r == -ECONNABORTED)
		LOG_AT(LOG_ERROR, "mount", r, "the kernel closed the FUSE connection; exiting");
	s->fs.is_unmounted = r == -ENODEV;
	if (r == -ENODEV)
		LOG_AT(LOG_WARN, "mount", 0, "unmounted by another process; exiting");
	return r == -ENODEV ? 0 : r;
}

/* A clean end: nothing new comes in, what was accepted is finished, what waits is answered. */
static int stop(struct server *s)
{
	const int64_t start_ms = host_mono_us() / 1000, until = start_ms + STOP_MS;
	struct pollfd pfd[] = { { io_disk_event_fd(s->disk), POLLIN, 0 },
				{ s->cluster ? cluster_fd(s->cluster) : -1, POLLIN, 0 } };
	const char *unfinished;
	unsigned cnt;
	int r = 0;

	s->is_stopping = true;
	mirrors_stop(s->broker.host.mirrors);
	if (s->session)
		session_detach(s->session);
	drain_socket(s);
	if (s->cluster)
		tiering_stop(s->broker.host.tiering);
	while (!r && host_mono_us() / 1000 < until) {
		r = round_turn(&s->round, &cnt);
		/* As in a reload, the socket's clients get the results of the changes that have
		 * started. Giving up would make their outcome unknown. */
		if (files_have_clients(&s->fs) && host_mono_us() / 1000 < start_ms + LEAVE_MS) {
			if (!cnt && poll(pfd, ARRAY_CNT(pfd), 1) > 0)
				io_disk_ack(s->disk);
			continue;
		}
		fs_shutdown(&s->fs);
		parts_give_up(s->broker.host.parts);
		if (cnt)
			continue;
		if (round_hand_over(&s->round) && !round_unfinished(&s->round))
			return r;
		if (poll(pfd, ARRAY_CNT(pfd), 1) > 0)
			io_disk_ack(s->disk);
	}
	unfinished = round_unfinished(&s->round);
	if (!r)
		LOG_AT(LOG_WARN, "broker", 0, "shutdown stops waiting for %s after %d ms",
		       unfinished ? unfinished : "new requests", STOP_MS);
	return r;
}

/* A single broker completes the backup last, so that it includes every record. */
static int complete_backup(struct server *s)
{
	struct host *host = &s->broker.host;
	struct pollfd pfd[] = { { io_disk_event_fd(s->disk), POLLIN, 0 },
				{ bucket_fd(host->bucket), POLLIN, 0 } };
	unsigned cnt;
	int r = 0;

	tiering_flush(host->tiering);
	while (!r && !tiering_is_flushed(host->tiering)) {
		r = round_turn(&s->round, &cnt);
		if (!cnt && !round_has_more(&s->round) &&
		    poll(pfd, ARRAY_CNT(pfd), s->round.deadline_ms > mono_ms(s)) > 0)
			io_disk_ack(s->disk);
	}
	tiering_stop(host->tiering);
	return r;
}

static int finish(struct server *s, int r)
{
	int r2 = 0;

	wake_set_close(&s->wakes);
	io_threads_stop(&s->threads, s->disk);
	if (s->is_serving && r != -EIO) {
		r = stop(s) || (!s->cluster && complete_backup(s)) ? -EIO : r;
	} else {
		/* Links use the logs, so they end before the store. */
		if (s->broker.host.mirrors)
			mirrors_stop(s->broker.host.mirrors);
		if (s->session)
			session_detach(s->session);
	}
	if (s->listener && unlink(s->socket) && errno != ENOENT)
		LOG_AT(LOG_WARN, s->socket, -errno, "cannot be removed");
	listener_free(s->listener);
	/* Open files hold segments, so they go before the store. */
	if (s->has_fs)
		fs_fini(&s->fs);
	s->broker.host.fs = NULL;
	kafka_stop(&s->broker.front);
	parts_drop_waiters(s->broker.host.parts);
	/* The last syncs can take seconds, and the other brokers must not wait for them. */
	if (s->cluster && !r)
		cluster_leave(s->cluster);
	if (s->store && r != -EIO && s->is_serving) {
		if (s->cluster)
			parts_keep(s->broker.host.parts);
		producers_keep(s->broker.host.producers);
		r2 = store_close(s->store);
		if (r2)
			LOG_AT(LOG_ERROR, "store", r2,
			       "unclean shutdown; recovery will run at the next startup");
	} else if (s->store) {
		/* What is under way uses the store's memory. */
		io_disk_stop(s->disk);
		store_free(s->store);
	}
	/* ... and what is read for partitions, theirs. */
	if (s->disk)
		io_disk_stop(s->disk);
	notifier_stop(&s->notifier);
	session_free(s->session);
	broker_fini(&s->broker);
	mirror_processes_fini(&s->mirrors);
	cluster_free(s->cluster);
	io_threads_fini(&s->threads);
	io_disk_free(s->disk);
	free(s->mount);
	free(s->data);
	free(s->socket);
	if (s->signal_fd >= 0)
		close(s->signal_fd);
	return r || r2 ? 1 : 0;
}

/* The mount stays, and who waits for an answer goes on waiting: the next broker does all that again
 * which is left. Nothing is given back, for that would be told to the next one, too. */
static void leave(struct server *s)
{
	int64_t until = host_mono_us() / 1000 + STOP_MS;
	struct pollfd pfd = { .fd = io_disk_event_fd(s->disk), .events = POLLIN };

	struct buf metrics;

	buf_init(&metrics);
	broker_metrics(&s->broker, &metrics);
	buf_fini(&metrics);
	member_flush(&s->fs);
	key_feeds_save(&s->fs);
	queues_store(s->broker.host.groups);
	while (!metalog_is_idle(s->broker.host.meta) && host_mono_us() / 1000 < until) {
		broker_clock(&s->broker);
		store_kick(s->store);
		if (broker_step(&s->broker))
			break;
		if (poll(&pfd, 1, 10) > 0)
			io_disk_ack(s->disk);
	}
	/* The others need not wait to find out. */
	if (s->cluster) {
		cluster_announce_reload(s->cluster);
		cluster_leave(s->cluster);
		parts_keep(s->broker.host.parts);
	}
	LOG_AT(LOG_INFO, "broker", 0, "handing the mount over to the next broker process");
	_exit(EXIT_LEAVES);
}

int cmd_broker(const struct broker_options *o)
{
	struct server s = { .signal_fd = -1,
			    .wakes.epoll_fd = -1,
			    .memory_bytes = cgroup_usable_memory() };
	int64_t began = host_mono_us();
	int r;

	mirror_processes_init(&s.mirrors);
	log_set_level(o->log_level);
	raise_file_limit();
	r = catch_early_signals(o->relay);
	if (!r)
		r = start(&s, o);
	/* What was left is for the next one that tries. */
	if (r && (takes_over(o) || o->has_listener))
		_exit(EXIT_FAILURE);
	if (!r) {
		if (o->bootstrap || o->bucket)
			LOG_AT(LOG_INFO, "mount", 0, "the cluster's topics are mounted on %s",
			       s.mount);
		else
			LOG_AT(LOG_INFO, "broker", 0,
			       "broker %u serves %s on %s, started in %lld ms", o->node, s.data,
			       s.mount ? s.mount : s.socket,
			       (long long)((host_mono_us() - began) / 1000));
		LOG_AT(LOG_INFO, "broker", 0, "ready");
		notify_manager("READY=1");
		supervisor_ready(o, s.session ? session_fd(s.session) : -1,
				 s.listener ? listener_socket(s.listener) : -1);
		r = serve(&s);
		if (!r && s.broker.leaves)
			leave(&s);
		notify_manager("STOPPING=1");
	}
	r = finish(&s, r);
	LOG_AT(LOG_INFO, "broker", 0, r ? "ended after an error" : "ended");
	return r;
}
