#include "daemon/supervisor.h"

#include "base/hash.h"
#include "base/log.h"
#include "daemon/notify.h"
#include "fusefs/restart/relay.h"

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
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Tells a newer binary which descriptors are its memory and the mount. */
#define RELAY_ENV "TOPICFS_RELAY"
/* How often a broker may end before it serves, one after the other. */
#define FAILURES_MAX 3U
/* What a service manager sends for a restart (docs/topicfs.service.in). */
#define SIGNAL_MOVE SIGUSR2
/* How often it is looked whether one serves that is being started. */
#define LOOK_MS 20

/* A binary, and the settings that it has read (CONFIG_KEPT_ENV). */
struct program {
	int fd; /* -1: there is none */
	int settings;
};

struct supervisor {
	const struct broker_options *options;
	char **argv;
	struct relay *relay;
	int signal_fd;
	struct program program; /* what serves; none: this binary */
	struct program newer;	/* what is being tried */
	char *path;		/* owned: where this one lay */
	pid_t child;
	int socket; /* the child sends its mount here; -1: it is there */
	unsigned failures;
	bool is_told; /* the service manager, that it can be used */
	bool moves;   /* the next process of the service is to go on */
	bool ends;    /* a signal has asked for it */
	struct signalfd_siginfo asked;
	bool was_asked;	  /* ... and the child was told */
	int64_t since_ms; /* so long nobody serves */
};

static int64_t now_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec * 1000LL + ts.tv_nsec / 1000000;
}

void supervisor_ready(const struct broker_options *o, int device)
{
	char room[CMSG_SPACE(sizeof(int))] = { 0 }, byte = 0;
	struct iovec iov = { &byte, 1 };
	struct msghdr msg = { .msg_iov = &iov,
			      .msg_iovlen = 1,
			      .msg_control = room,
			      .msg_controllen = sizeof(room) };
	struct cmsghdr *c = CMSG_FIRSTHDR(&msg);

	if (!o->relay)
		return;
	o->relay->m->reload = RELAY_NO_RELOAD;
	o->relay->m->is_ready = 1;
	if (o->supervisor < 0)
		return;
	*c = (struct cmsghdr){ .cmsg_level = SOL_SOCKET,
			       .cmsg_type = SCM_RIGHTS,
			       .cmsg_len = CMSG_LEN(sizeof(int)) };
	memcpy(CMSG_DATA(c), &device, sizeof(device));
	if (sendmsg(o->supervisor, &msg, MSG_NOSIGNAL) != 1)
		LOG_AT(LOG_WARN, "broker", -errno,
		       "cannot pass the mount to the supervisor; it will close when this process "
		       "exits");
	close(o->supervisor);
}

/* The child's mount, once it serves. */
static void take_device(struct supervisor *s)
{
	char room[CMSG_SPACE(sizeof(int))], byte;
	struct iovec iov = { &byte, 1 };
	struct msghdr msg = { .msg_iov = &iov,
			      .msg_iovlen = 1,
			      .msg_control = room,
			      .msg_controllen = sizeof(room) };
	const struct cmsghdr *c;

	if (recvmsg(s->socket, &msg, MSG_CMSG_CLOEXEC) == 1) {
		c = CMSG_FIRSTHDR(&msg);
		if (c && c->cmsg_type == SCM_RIGHTS)
			memcpy(&s->relay->device, CMSG_DATA(c), sizeof(int));
	}
	close(s->socket);
	s->socket = -1;
}

/* ---- The child ---- */

/* A binary that is not this process's own. Returns where it cannot be started. */
static void become(const struct supervisor *s, const struct program *program)
{
	char text[64], settings[16];

	snprintf(text, sizeof(text), "%d,%d", s->relay->fd, s->relay->device);
	snprintf(settings, sizeof(settings), "%d", program->settings);
	if (fcntl(s->relay->fd, F_SETFD, 0) || fcntl(s->relay->device, F_SETFD, 0) ||
	    fcntl(program->settings, F_SETFD, 0) || setenv(RELAY_ENV, text, 1) ||
	    setenv(CONFIG_KEPT_ENV, settings, 1))
		return;
	fexecve(program->fd, s->argv, environ);
	LOG_AT(LOG_ERROR, s->path, -errno, "cannot be started");
}

static int serve(const struct supervisor *s, pid_t parent, int socket)
{
	struct broker_options o = *s->options;
	const struct program *program = s->newer.fd >= 0 ? &s->newer : &s->program;

	sigset_t children;

	sigemptyset(&children);
	sigaddset(&children, SIGCHLD);
	/* This process must not outlive its supervisor, whose end is that of the mount. The other
	 * signals stay blocked until it is prepared for them. */
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent ||
	    sigprocmask(SIG_UNBLOCK, &children, NULL) || unsetenv("NOTIFY_SOCKET"))
		return EXIT_FAILURE;
	close(s->signal_fd);
	if (program->fd >= 0) {
		become(s, program);
		return EXIT_FAILURE;
	}
	o.relay = s->relay;
	o.supervisor = socket;
	return cmd_broker(&o);
}

static int begin(struct supervisor *s)
{
	pid_t parent = getpid();
	int fds[2] = { -1, -1 };

	if (s->relay->device < 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds))
		return -errno;
	if (s->relay->m->is_ready || !s->relay->m->lives)
		s->since_ms = now_ms();
	s->relay->m->is_ready = 0;
	s->relay->m->lives++;
	s->was_asked = false;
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

/* Told as it came, with who has sent it. Before a broker that takes over serves it could not
 * unmount. */
static void pass_on(struct supervisor *s)
{
	siginfo_t info = { .si_signo = (int)s->asked.ssi_signo, .si_code = SI_QUEUE };

	if (!s->ends || s->was_asked || (s->relay->device >= 0 && !s->relay->m->is_ready))
		return;
	info.si_pid = (pid_t)s->asked.ssi_pid;
	info.si_uid = s->asked.ssi_uid;
	s->was_asked = true;
	if (syscall(SYS_rt_sigqueueinfo, s->child, info.si_signo, &info) && errno != ESRCH)
		LOG_AT(LOG_WARN, "broker", -errno, "cannot forward a signal");
}

static void take_signals(struct supervisor *s)
{
	struct signalfd_siginfo info;

	while (read(s->signal_fd, &info, sizeof(info)) == sizeof(info)) {
		if (info.ssi_signo == SIGCHLD)
			continue;
		if (info.ssi_signo == SIGNAL_MOVE && s->relay->device >= 0) {
			s->moves = true;
			continue;
		}
		if (!s->ends)
			notify_forget("STOPPING=1");
		s->ends = true;
		s->asked = info;
		s->was_asked = false;
	}
}

static int block_signals(struct supervisor *s)
{
	struct sigaction hup;
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGTERM);
	if (!sigaction(SIGHUP, NULL, &hup) && hup.sa_handler != SIG_IGN)
		sigaddset(&set, SIGHUP);
	if (getenv("NOTIFY_SOCKET"))
		sigaddset(&set, SIGNAL_MOVE);
	if (sigprocmask(SIG_BLOCK, &set, NULL))
		return -errno;
	s->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	return s->signal_fd < 0 ? -errno : 0;
}

/* ---- One life after the other ---- */

/* Ends as the child has ended. */
static int end_as(int status)
{
	struct rlimit none = { 0 };
	struct sigaction plain = { .sa_handler = SIG_DFL };
	sigset_t set;

	if (!WIFSIGNALED(status))
		return WEXITSTATUS(status);
	/* There is a core of the child, if anywhere. */
	if (!setrlimit(RLIMIT_CORE, &none)) {
		sigaction(WTERMSIG(status), &plain, NULL);
		sigemptyset(&set);
		sigaddset(&set, WTERMSIG(status));
		raise(WTERMSIG(status));
		sigprocmask(SIG_UNBLOCK, &set, NULL);
	}
	return 128 + WTERMSIG(status);
}

static void tell_ready(struct supervisor *s)
{
	const int fds[] = { s->relay->fd, s->relay->device };

	if (!s->is_told)
		notify_keep("READY=1", fds);
	s->is_told = true;
}

/* Waits until the child has ended, and gives its status. */
static int wait_for_end(struct supervisor *s)
{
	int64_t until = s->since_ms + s->options->config.request_timeout_ms;
	int status;

	for (;;) {
		struct pollfd pfd[] = { { .fd = s->signal_fd, .events = POLLIN },
					{ .fd = s->socket, .events = POLLIN } };
		bool starts = s->relay->device >= 0 && !s->relay->m->is_ready;

		if (waitpid(s->child, &status, WNOHANG) == s->child)
			return status;
		if (s->relay->device >= 0 && !starts)
			tell_ready(s);
		/* Whoever uses the mount waits for it. */
		if ((s->moves || (starts && now_ms() > until)) && kill(s->child, SIGKILL))
			LOG_AT(LOG_WARN, "broker", -errno, "cannot be stopped");
		if (poll(pfd, ARRAY_CNT(pfd), starts ? LOOK_MS : -1) < 0 && errno != EINTR)
			return EXIT_FAILURE << 8;
		if (pfd[1].revents)
			take_device(s);
		take_signals(s);
		pass_on(s);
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

/* The binary that lies there now. */
static void take_newer(struct supervisor *s)
{
	struct program *n = &s->newer;

	n->fd = s->path ? open(s->path, O_RDONLY | O_CLOEXEC) : -1;
	n->settings = n->fd >= 0 ? memfd_create("settings", MFD_CLOEXEC) : -1;
	if (n->settings < 0)
		close_program(n);
	s->relay->m->reload = n->fd >= 0 ? RELAY_DONE : RELAY_REFUSED;
}

/* It has served, or will not: what was tried is what counts now, or is given up. */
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

/* Whether another broker is to go on behind one that has ended so. */
static bool goes_on(struct supervisor *s, int status)
{
	bool was_ready = s->relay->m->is_ready;
	bool was_killed = WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
	bool leaves = WIFEXITED(status) && WEXITSTATUS(status) == EXIT_LEAVES;

	if (s->relay->device < 0)
		return false;
	settle_newer(s, was_ready);
	if (was_ready && (s->ends || (WIFEXITED(status) && !leaves)))
		return false;
	if (leaves) {
		take_newer(s);
		return true;
	}
	if (was_ready)
		s->failures = 0;
	else if (!was_killed)
		s->failures++;
	LOG_AT(LOG_WARN, "broker", 0, "process %d %s %d; a new process takes over the mount",
	       s->child, WIFSIGNALED(status) ? "was killed by signal" : "exited with status",
	       WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
	if (s->failures < FAILURES_MAX &&
	    (was_ready || now_ms() - s->since_ms < s->options->config.request_timeout_ms))
		return true;
	LOG_AT(LOG_ERROR, s->options->mount, 0,
	       "no broker process became ready; giving up, so calls on the mount fail with "
	       "ENOTCONN");
	return false;
}

static int supervise(struct supervisor *s)
{
	int status, r = block_signals(s);

	s->since_ms = now_ms();
	if (!r)
		r = begin(s);
	while (!r) {
		status = wait_for_end(s);
		if (s->socket >= 0) {
			/* It may have sent its mount and ended at once. */
			struct pollfd pfd = { .fd = s->socket, .events = POLLIN };

			if (poll(&pfd, 1, 0) > 0)
				take_device(s);
		}
		if (s->moves) {
			LOG_AT(LOG_INFO, "broker", 0, "the service manager keeps the mount");
			return EXIT_SUCCESS;
		}
		if (!goes_on(s, status)) {
			if (!s->ends)
				notify_forget("STOPPING=1");
			return end_as(status);
		}
		r = begin(s);
	}
	LOG_AT(LOG_ERROR, "broker", r, "cannot be started");
	return EXIT_FAILURE;
}

/* A broker that was started by a supervisor of another version. */
static int take_part(const struct broker_options *options, const char *text)
{
	struct broker_options o = *options;
	int fd, device, r;

	if (sscanf(text, "%d,%d", &fd, &device) != 2 || fcntl(fd, F_SETFD, FD_CLOEXEC) ||
	    fcntl(device, F_SETFD, FD_CLOEXEC) || unsetenv(RELAY_ENV))
		return EXIT_FAILURE;
	/* It was started by a descriptor's number. */
	prctl(PR_SET_NAME, "topicfs");
	r = relay_map(fd, &o.relay);
	if (r) {
		LOG_AT(LOG_ERROR, "broker", r,
		       "cannot restore open files from the previous broker process");
		return EXIT_FAILURE;
	}
	o.relay->device = device;
	o.supervisor = -1;
	r = cmd_broker(&o);
	relay_free(o.relay);
	return r;
}

/* The mount of the process before this one, where a service manager has kept it; or memory for a
 * new one. */
static int take_relay(const struct broker_options *o, struct relay **ret)
{
	const char *const served[] = { o->mount, o->data, *o->listen ? "cluster" : "" };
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
		LOG_AT(LOG_WARN, o->mount, r,
		       "remounting: the state left by the previous process belongs to another %s",
		       r ? "version" : "mount");
		notify_forget("STATUS=");
		close(fds[0]);
		close(fds[1]);
	}
	r = relay_new(ret);
	if (!r)
		(*ret)->m->served = number;
	return r;
}

void supervisor_mind_terminal(void)
{
	int fd = open("/dev/tty", O_RDONLY | O_NOCTTY | O_CLOEXEC);

	if (fd >= 0)
		close(fd);
	else if (errno == ENXIO)
		(void)sigaction(SIGHUP, &(struct sigaction){ .sa_handler = SIG_IGN }, NULL);
}

int cmd_supervise(const struct broker_options *options, char **argv)
{
	const char *text = getenv(RELAY_ENV);
	struct supervisor s = { .options = options,
				.argv = argv,
				.program = { .fd = -1 },
				.newer = { .fd = -1 },
				.socket = -1,
				.signal_fd = -1 };
	int r;

	log_set_level(options->log_level);
	if (text)
		return take_part(options, text);
	supervisor_mind_terminal();
	if (options->config.io_refuse & REFUSE_SUPERVISOR || take_relay(options, &s.relay))
		return cmd_broker(options);
	s.path = realpath("/proc/self/exe", NULL);
	r = supervise(&s);
	free(s.path);
	relay_free(s.relay);
	return r;
}
