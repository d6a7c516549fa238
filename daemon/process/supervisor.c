#include "daemon/process/supervisor.h"

#include "daemon/core/quarantine.h"
#include "daemon/process/gateway_process.h"
#include "daemon/process/notify.h"
#include "fusefs/restart/relay.h"
#include "lib/base/clock.h"
#include "lib/base/hash.h"
#include "lib/base/log.h"
#include "lib/io/beside.h"
#include "lib/io/bundle.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Passes the descriptors of the shared memory, the mount and the listening socket to a new binary.
 */
#define RELAY_ENV "TOPICFS_RELAY"
/* The supervisor gives up after this many consecutive brokers fail before they are ready. */
#define FAILURES_MAX 3U
/* Aborts that lead to a quarantine are not failures, up to this many in a row. */
#define EXCUSED_MAX 256U
/* The signal that the service manager sends for a restart (docs/topicfs.service.in). */
#define SIGNAL_RESTART SIGUSR2
/* How often to check whether a starting broker is ready. */
#define POLL_MS 20
/* During a shutdown, a process that makes no progress for this long is killed. */
#define SILENCE_MS 60000
#define SILENCE_CHECK_MS 1000

/* A binary and the settings that it has read (CONFIG_KEPT_ENV). */
struct program {
	int fd; /* -1: none */
	int settings;
};

struct supervisor {
	const struct broker_options *options;
	char **argv;
	struct relay *relay;
	int signal_fd;
	struct program program; /* the binary in use; none: the supervisor's own */
	struct program newer;	/* the binary that a reload is trying */
	char path[PATH_MAX];	/* of the supervisor's binary at startup */
	pid_t child;
	int socket;   /* receives the mount and the listener from the child; -1 afterward */
	int listener; /* -1: none */
	struct gateway_processes gateways;
	unsigned failures;
	off_t aborts_len;     /* quarantine_file_len() when the child started */
	unsigned excused_cnt; /* recorded aborts since a child was last ready */
	bool is_announced;    /* the service manager has been sent READY=1 */
	bool is_restarting;   /* hand the mount over to the service's next process */
	bool is_stopping;     /* a signal has requested a shutdown */
	struct signalfd_siginfo stop_signal;
	int64_t flush_ms;  /* the end of the wait for SIGNAL_FLUSH; 0: it was not sent */
	bool is_forwarded; /* that signal has been forwarded to the child */
	int64_t since_ms;  /* when the mount last lost its broker */
	bool is_stored;	   /* the service manager already holds the mount */
	/* The child's count of rounds and finished waits for the disk, and when it last changed. */
	uint32_t round_cnt;
	int64_t progress_ms;
};

static int64_t now_ms(void)
{
	return clock_read_ms(CLOCK_MONOTONIC);
}

void supervisor_ready(const struct broker_options *o, int device, int listener)
{
	const int fds[] = { device < 0 ? listener : device, listener };
	size_t len = (device >= 0 && listener >= 0 ? 2 : 1) * sizeof(int);
	char control[CMSG_SPACE(sizeof(fds))] = { 0 }, byte = 0;
	struct iovec iov = { &byte, 1 };
	struct msghdr msg = { .msg_iov = &iov,
			      .msg_iovlen = 1,
			      .msg_control = control,
			      .msg_controllen = CMSG_SPACE(len) };
	struct cmsghdr *c = CMSG_FIRSTHDR(&msg);

	if (!o->relay)
		return;
	o->relay->m->reload = RELAY_NO_RELOAD;
	o->relay->m->is_ready = 1;
	if (o->supervisor < 0)
		return;
	*c = (struct cmsghdr){ .cmsg_level = SOL_SOCKET,
			       .cmsg_type = SCM_RIGHTS,
			       .cmsg_len = CMSG_LEN(len) };
	memcpy(CMSG_DATA(c), fds, len);
	if (sendmsg(o->supervisor, &msg, MSG_NOSIGNAL) != 1)
		LOG_AT(LOG_WARN, "broker", -errno,
		       "cannot pass the mount to the supervisor; it will close when this process "
		       "exits");
	close(o->supervisor);
}

/* Whether clients wait for the next broker process if this one exits. */
static bool is_holding(const struct supervisor *s)
{
	return s->relay->device >= 0 || s->listener >= 0;
}

/* Keeps the first descriptor of each kind that it receives. */
static void keep_descriptor(struct supervisor *s, int fd)
{
	struct stat st;
	int *place = !fstat(fd, &st) && S_ISSOCK(st.st_mode) ? &s->listener : &s->relay->device;

	if (*place < 0)
		*place = fd;
	else
		close(fd);
}

/* Receives the mount and the listening socket, which the child sends when it is ready. */
static void take_device(struct supervisor *s)
{
	int fds[2];
	char control[CMSG_SPACE(sizeof(fds))], byte;
	struct iovec iov = { &byte, 1 };
	struct msghdr msg = { .msg_iov = &iov,
			      .msg_iovlen = 1,
			      .msg_control = control,
			      .msg_controllen = sizeof(control) };
	const struct cmsghdr *c =
		recvmsg(s->socket, &msg, MSG_CMSG_CLOEXEC) == 1 ? CMSG_FIRSTHDR(&msg) : NULL;
	size_t len = c && c->cmsg_type == SCM_RIGHTS ? c->cmsg_len - CMSG_LEN(0) : 0;

	if (len)
		memcpy(fds, CMSG_DATA(c), MIN(len, sizeof(fds)));
	for (size_t i = 0; i < MIN(len, sizeof(fds)) / sizeof(int); i++)
		keep_descriptor(s, fds[i]);
	close(s->socket);
	s->socket = -1;
}

/* ---- The child ---- */

static int run_broker(const struct broker_options *o)
{
	quarantine_open(o->data);
	return cmd_broker(o);
}

/* Sets the flags of a descriptor, unless it is -1. */
static int set_flags(int fd, int flags)
{
	return fd < 0 ? 0 : fcntl(fd, F_SETFD, flags);
}

/* Executes another binary as the broker. Returns only on failure. */
static void exec_program(const struct supervisor *s, const struct program *program)
{
	char text[64], settings[16];

	snprintf(text, sizeof(text), "%d,%d,%d", s->relay->fd, s->relay->device, s->listener);
	snprintf(settings, sizeof(settings), "%d", program->settings);
	if (set_flags(s->relay->fd, 0) || set_flags(s->relay->device, 0) ||
	    set_flags(s->listener, 0) || set_flags(program->settings, 0) ||
	    setenv(RELAY_ENV, text, 1) || setenv(CONFIG_KEPT_ENV, settings, 1))
		return;
	beside_exec(program->fd, s->path, s->argv);
	LOG_AT(LOG_ERROR, s->path, -errno, "cannot be started");
}

static int serve(const struct supervisor *s, pid_t parent, int socket)
{
	struct broker_options o = *s->options;
	const struct program *program = s->newer.fd >= 0 ? &s->newer : &s->program;

	sigset_t children;

	sigemptyset(&children);
	sigaddset(&children, SIGCHLD);
	/* The child must not outlive the supervisor, whose exit ends the mount. All signals but
	 * SIGCHLD stay blocked until the broker is ready to handle them. */
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent ||
	    sigprocmask(SIG_UNBLOCK, &children, NULL) || unsetenv("NOTIFY_SOCKET"))
		return EXIT_FAILURE;
	close(s->signal_fd);
	if (program->fd >= 0) {
		exec_program(s, program);
		return EXIT_FAILURE;
	}
	o.relay = s->relay;
	o.supervisor = socket;
	o.has_listener = s->listener >= 0;
	o.listener = s->listener;
	return run_broker(&o);
}

static int start_child(struct supervisor *s)
{
	pid_t parent = getpid();
	int fds[2] = { -1, -1 };

	if (s->listener < 0 && s->program.fd < 0 && s->newer.fd < 0 &&
	    socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds))
		return -errno;
	if (s->relay->m->is_ready || !s->relay->m->lives)
		s->since_ms = now_ms();
	s->relay->m->is_ready = 0;
	s->relay->m->lives++;
	s->is_forwarded = false;
	s->aborts_len = quarantine_file_len(s->options->data);
	s->child = fork();
	if (!s->child) {
		if (fds[0] >= 0)
			close(fds[0]);
		exit(serve(s, parent, fds[1]));
	}
	if (fds[1] >= 0)
		close(fds[1]);
	s->socket = fds[0];
	return s->child < 0 ? -errno : 0;
}

/* ---- Signals ---- */

static bool awaits_flush(struct supervisor *s)
{
	const struct config *c = &s->options->config;

	if (!s->flush_ms && *c->bucket.url && is_holding(s) && !kill(s->child, SIGNAL_FLUSH))
		s->flush_ms = now_ms() + c->remote_shutdown_ms;
	return now_ms() < s->flush_ms;
}

/* Forwards the shutdown signal with its original sender. A broker that is taking over a mount gets
 * the signal only once it is ready, because it could not unmount before that. */
static void forward_signal(struct supervisor *s)
{
	siginfo_t info = { .si_signo = (int)s->stop_signal.ssi_signo, .si_code = SI_QUEUE };

	if (!s->is_stopping || s->is_forwarded || (is_holding(s) && !s->relay->m->is_ready))
		return;
	/* The gateways go first, so that they can announce their exit through the broker. */
	if (awaits_flush(s) || !gateway_processes_stop(&s->gateways, now_ms()))
		return;
	info.si_pid = (pid_t)s->stop_signal.ssi_pid;
	info.si_uid = s->stop_signal.ssi_uid;
	s->is_forwarded = true;
	if (syscall(SYS_rt_sigqueueinfo, s->child, info.si_signo, &info) && errno != ESRCH)
		LOG_AT(LOG_WARN, "broker", -errno, "cannot forward a signal");
}

static void note_progress(struct supervisor *s)
{
	uint32_t round_cnt = s->relay->m->round_cnt;

	if (round_cnt != s->round_cnt)
		s->progress_ms = now_ms();
	s->round_cnt = round_cnt;
}

/* A hung broker never reads the shutdown signal. A slow one, such as one that completes a backup,
 * keeps running rounds. The startup has its own limit. */
static void kill_silent(struct supervisor *s, bool is_starting)
{
	gateway_processes_kill(&s->gateways, now_ms() - SILENCE_MS);
	if (is_starting || now_ms() - s->progress_ms < SILENCE_MS)
		return;
	LOG_AT(LOG_ERROR, "broker", 0,
	       "process %d has made no progress for %d s of the shutdown; killing it", s->child,
	       SILENCE_MS / 1000);
	if (!kill(s->child, SIGKILL))
		s->progress_ms = now_ms();
}

static void take_signals(struct supervisor *s)
{
	struct signalfd_siginfo info;

	while (read(s->signal_fd, &info, sizeof(info)) == sizeof(info)) {
		if (info.ssi_signo == SIGNAL_FLUSH)
			s->flush_ms = MIN(s->flush_ms, now_ms());
		if (info.ssi_signo == SIGCHLD || info.ssi_signo == SIGNAL_FLUSH)
			continue;
		if (info.ssi_signo == SIGNAL_RESTART && s->relay->device >= 0) {
			s->is_restarting = true;
			continue;
		}
		if (!s->is_stopping) {
			notify_forget("STOPPING=1");
			s->progress_ms = now_ms();
		}
		s->is_stopping = true;
		s->stop_signal = info;
		s->is_forwarded = false;
	}
}

static int block_signals(struct supervisor *s)
{
	struct sigaction hup;
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGNAL_FLUSH);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGTERM);
	if (!sigaction(SIGHUP, NULL, &hup) && hup.sa_handler != SIG_IGN)
		sigaddset(&set, SIGHUP);
	if (getenv("NOTIFY_SOCKET"))
		sigaddset(&set, SIGNAL_RESTART);
	if (sigprocmask(SIG_BLOCK, &set, NULL))
		return -errno;
	s->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	return s->signal_fd < 0 ? -errno : 0;
}

/* ---- Restarting the broker ---- */

int supervisor_mirror_exit(int status)
{
	struct rlimit none = { 0 };
	struct sigaction plain = { .sa_handler = SIG_DFL };
	sigset_t set;

	if (!WIFSIGNALED(status))
		return WEXITSTATUS(status);
	/* Suppress a second core dump. Only the child's is useful. */
	if (!setrlimit(RLIMIT_CORE, &none)) {
		sigaction(WTERMSIG(status), &plain, NULL);
		sigemptyset(&set);
		sigaddset(&set, WTERMSIG(status));
		raise(WTERMSIG(status));
		sigprocmask(SIG_UNBLOCK, &set, NULL);
	}
	return 128 + WTERMSIG(status);
}

static void announce_ready(struct supervisor *s)
{
	const int fds[] = { s->relay->fd, s->relay->device };

	if (!s->is_announced && s->relay->device >= 0 && !s->is_stored)
		notify_keep("READY=1", fds);
	else if (!s->is_announced)
		notify_manager("READY=1");
	s->is_announced = true;
}

/* Returns the timeout for the next poll. A gateway that cannot start stops the broker too. */
static int tend_gateways(struct supervisor *s)
{
	int timeout_ms = s->is_stopping ? -1 : gateway_processes_run(&s->gateways, now_ms());

	if (!s->gateways.has_failed || s->is_stopping)
		return timeout_ms;
	notify_forget("STOPPING=1");
	s->is_stopping = true;
	s->progress_ms = now_ms();
	s->stop_signal =
		(struct signalfd_siginfo){ .ssi_signo = SIGTERM, .ssi_pid = (uint32_t)getpid() };
	return 0;
}

/* As PID 1 of a container, the supervisor inherits the helper of a broker that has exited. It stops
 * at a process of its own, whose exit status other code collects. */
static void reap_orphans(const struct supervisor *s)
{
	for (;;) {
		siginfo_t info = { 0 };

		if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) || !info.si_pid ||
		    info.si_pid == s->child || gateway_processes_has(&s->gateways, info.si_pid))
			return;
		waitpid(info.si_pid, NULL, 0);
	}
}

/* Waits until the child exits, and returns its wait status. */
static int wait_for_exit(struct supervisor *s)
{
	const int64_t limit_ms = s->options->config.request_timeout_ms;
	int status;

	s->round_cnt = s->relay->m->round_cnt;
	s->progress_ms = s->since_ms;
	for (;;) {
		struct pollfd pfd[] = { { .fd = s->signal_fd, .events = POLLIN },
					{ .fd = s->socket, .events = POLLIN } };
		bool starts = is_holding(s) && !s->relay->m->is_ready;
		int timeout_ms = starts ? POLL_MS : -1;

		if (waitpid(s->child, &status, WNOHANG) == s->child)
			return status;
		if (is_holding(s) && !starts) {
			announce_ready(s);
			timeout_ms = tend_gateways(s);
		}
		note_progress(s);
		if (s->is_stopping)
			kill_silent(s, starts);
		if (s->is_stopping && timeout_ms < 0)
			timeout_ms = SILENCE_CHECK_MS;
		if (s->flush_ms && !s->is_forwarded)
			timeout_ms = POLL_MS;
		reap_orphans(s);
		/* Kill the child for a service restart, or if its startup makes no progress. */
		if ((s->is_restarting || (starts && now_ms() - s->progress_ms > limit_ms)) &&
		    kill(s->child, SIGKILL))
			LOG_AT(LOG_WARN, "broker", -errno, "cannot be stopped");
		if (poll(pfd, ARRAY_CNT(pfd), timeout_ms) < 0 && errno != EINTR)
			return EXIT_FAILURE << 8;
		if (pfd[1].revents)
			take_device(s);
		take_signals(s);
		forward_signal(s);
	}
}

static void close_program(struct program *p)
{
	if (p->fd >= 0) {
		close(p->fd);
		close(p->settings);
	}
	p->fd = -1;
}

/* Opens the newly installed binary for a reload. */
static void take_newer(struct supervisor *s)
{
	struct program *n = &s->newer;

	n->fd = open(s->path, O_RDONLY | O_CLOEXEC);
	n->settings = n->fd >= 0 ? memfd_create("settings", MFD_CLOEXEC) : -1;
	if (n->settings < 0) {
		LOG_AT(LOG_WARN, s->path, -errno,
		       "cannot be reloaded; the previous binary continues");
		close_program(n);
	}
	s->relay->m->reload = n->fd >= 0 ? RELAY_DONE : RELAY_REFUSED;
}

/* Ends a reload: adopts the new binary if it became ready, and otherwise discards it. */
static void settle_newer(struct supervisor *s, bool is_good)
{
	if (s->newer.fd < 0)
		return;
	if (is_good) {
		close_program(&s->program);
		s->program = s->newer;
		s->newer.fd = -1;
		return;
	}
	s->relay->m->reload = RELAY_REFUSED;
	close_program(&s->newer);
}

/* Whether to start another broker after one has exited with this status. */
static bool should_restart(struct supervisor *s, int status)
{
	bool was_ready = s->relay->m->is_ready;
	bool was_killed = WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
	bool leaves = WIFEXITED(status) && WEXITSTATUS(status) == EXIT_LEAVES;
	bool is_excused = !was_ready && !s->is_stopping && WIFSIGNALED(status) &&
			  quarantine_file_len(s->options->data) > s->aborts_len &&
			  s->excused_cnt++ < EXCUSED_MAX;

	if (!is_holding(s) && !is_excused)
		return false;
	settle_newer(s, was_ready);
	if (was_ready && (s->is_stopping || (WIFEXITED(status) && !leaves)))
		return false;
	if (leaves) {
		take_newer(s);
		return true;
	}
	if (was_ready)
		s->failures = s->excused_cnt = 0;
	else if (is_excused)
		s->since_ms = now_ms();
	else if (!was_killed)
		s->failures++;
	LOG_AT(LOG_WARN, "broker", 0, "process %d %s %d; a new process takes over the mount",
	       s->child, WIFSIGNALED(status) ? "was killed by signal" : "exited with status",
	       WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
	if (s->failures < FAILURES_MAX &&
	    (was_ready || now_ms() - s->since_ms < s->options->config.request_timeout_ms))
		return true;
	LOG_AT(LOG_ERROR, s->options->mount ? s->options->mount : s->options->data, 0,
	       "no broker process became ready; giving up, so calls on the mount fail with "
	       "ENOTCONN");
	return false;
}

static int supervise(struct supervisor *s)
{
	int status, r = block_signals(s);

	s->since_ms = now_ms();
	if (!r)
		r = start_child(s);
	while (!r) {
		status = wait_for_exit(s);
		if (s->socket >= 0) {
			/* The child may have sent its mount and exited immediately. */
			struct pollfd pfd = { .fd = s->socket, .events = POLLIN };

			if (poll(&pfd, 1, 0) > 0)
				take_device(s);
		}
		if (s->is_restarting) {
			LOG_AT(LOG_INFO, "broker", 0, "the service manager keeps the mount");
			return EXIT_SUCCESS;
		}
		if (!should_restart(s, status)) {
			if (!s->is_stopping)
				notify_forget("STOPPING=1");
			return s->gateways.has_failed ? EXIT_FAILURE
						      : supervisor_mirror_exit(status);
		}
		r = start_child(s);
	}
	LOG_AT(LOG_ERROR, "broker", r, "cannot be started");
	return EXIT_FAILURE;
}

/* Runs as the child of a supervisor that executed this binary, possibly from another release. */
static int run_supervised(const struct broker_options *options, const char *text)
{
	struct broker_options o = *options;
	int fd, device, r;

	if (sscanf(text, "%d,%d,%d", &fd, &device, &o.listener) != 3 || set_flags(fd, FD_CLOEXEC) ||
	    set_flags(device, FD_CLOEXEC) || set_flags(o.listener, FD_CLOEXEC) ||
	    unsetenv(RELAY_ENV))
		return EXIT_FAILURE;
	o.has_listener = o.listener >= 0;
	/* After fexecve(), the process name is a descriptor number. */
	prctl(PR_SET_NAME, "topicfs");
	r = relay_map(fd, &o.relay);
	if (r) {
		LOG_AT(LOG_ERROR, "broker", r,
		       "cannot restore open files from the previous broker process");
		return EXIT_FAILURE;
	}
	o.relay->device = device;
	o.supervisor = -1;
	r = run_broker(&o);
	relay_free(o.relay);
	return r;
}

/* Takes over the previous process's mount and shared memory if the service manager has stored them.
 * Otherwise creates the shared memory for a new mount. */
static int take_relay(const struct broker_options *o, struct relay **ret)
{
	/* A client-only mount gets a new directory when its service restarts. */
	const char *const served[] = { o->mount ? o->mount : "",
				       o->bucket      ? o->bucket
				       : o->bootstrap ? ""
						      : o->data,
				       *o->listen ? "cluster" : "" };
	bool has_stored = notify_has_kept();
	uint64_t number = 0;
	int fds[2], r;

	for (size_t i = 0; i < ARRAY_CNT(served); i++)
		number = hash_xxh3_seed(served[i], strlen(served[i]), number);
	if (notify_kept(fds)) {
		r = relay_map(fds[0], ret);
		if (!r && (*ret)->m->served == number) {
			(*ret)->device = fds[1];
			return 0;
		}
		LOG_AT(LOG_WARN, o->mount ? o->mount : o->data, r,
		       "remounting: the state left by the previous process belongs to another %s",
		       r ? "version" : "mount");
		close(fds[0]);
		close(fds[1]);
	}
	/* This also frees the store if the manager has dropped only an aborted mount from it. */
	if (has_stored)
		notify_forget("STATUS=");
	r = relay_new(ret);
	if (!r)
		(*ret)->m->served = number;
	return r;
}

/* Ignores SIGHUP if the process has no terminal. With a terminal, SIGHUP means that it was closed,
 * and the broker exits. A service gets SIGHUP from tools that announce new certificates or
 * settings, and must keep running. */
static void mind_terminal(void)
{
	int fd = open("/dev/tty", O_RDONLY | O_NOCTTY | O_CLOEXEC);

	if (fd >= 0)
		close(fd);
	else if (errno == ENXIO)
		(void)sigaction(SIGHUP, &(struct sigaction){ .sa_handler = SIG_IGN }, NULL);
}

bool supervisor_has_executed(void)
{
	return getenv(RELAY_ENV);
}

int cmd_supervise(const struct broker_options *options, char **argv)
{
	const char *text = getenv(RELAY_ENV);
	struct supervisor s = { .options = options,
				.argv = argv,
				.program = { .fd = -1 },
				.newer = { .fd = -1 },
				.socket = -1,
				.listener = -1,
				.signal_fd = -1 };
	int r;

	log_set_level(options->log_level);
	if (text)
		return run_supervised(options, text);
	/* As in main(): after EXIT_USAGE, the service manager would drop the mount that it keeps.
	 */
	if (!gateway_processes_check(options))
		return notify_has_kept() ? EXIT_FAILURE : EXIT_USAGE;
	bundle_warn();
	mind_terminal();
	if (options->config.io_refuse & REFUSE_SUPERVISOR || take_relay(options, &s.relay)) {
		if (!options->kafka && !options->http)
			return run_broker(options);
		LOG_AT(LOG_ERROR, "broker", 0,
		       "--kafka and --http need the supervisor, which is unavailable");
		return EXIT_FAILURE;
	}
	s.is_stored = s.relay->device >= 0;
	gateway_processes_init(&s.gateways, options);
	beside_self(s.path);
	r = supervise(&s);
	relay_free(s.relay);
	return r;
}
