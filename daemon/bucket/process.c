#include "daemon/bucket/process.h"

#include "lib/io/beside.h"
#include "lib/io/transfer.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* A process that is stuck in a network file system may never exit. */
#define EXIT_WAIT_MS 1000

void bucket_process_init(struct bucket_process *p, const struct bucket_settings *settings)
{
	*p = (struct bucket_process){ .settings = *settings, .lock = PTHREAD_MUTEX_INITIALIZER };
}

static void stop(struct bucket_process *p)
{
	struct pollfd closed = { .fd = p->control };

	if (!p->pid)
		return;
	kill(p->pid, SIGKILL);
	waitpid(p->pid, NULL, poll(&closed, 1, EXIT_WAIT_MS) > 0 ? 0 : WNOHANG);
	close(p->control);
	p->pid = 0;
}

void bucket_process_fini(struct bucket_process *p)
{
	stop(p);
	pthread_mutex_destroy(&p->lock);
}

/* The arguments are the protocol version, the timeout, and the value of each setting. */
static int start(struct bucket_process *p, char ret_why[BUCKET_WHY_LEN])
{
	char path[PATH_MAX], timeout[24];
	char *argv[BUCKET_SETTING_CNT + 4] = { "topicfs-bucket", BUCKET_PROTOCOL, timeout };
	int fds[2], r;

	snprintf(timeout, sizeof(timeout), "%" PRId64, p->settings.timeout_ms);
	for (unsigned i = 0; i < BUCKET_SETTING_CNT; i++)
		argv[3 + i] = (char *)&p->settings + bucket_setting_table[i].field;
	beside_find("bucket", path);
	r = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) ? -errno : 0;
	if (!r) {
		r = beside_spawn(path, argv, fds[1], BUCKET_CONTROL_FD, &p->pid);
		close(fds[1]);
		p->control = fds[0];
		if (r)
			close(fds[0]);
	}
	if (r) {
		p->pid = 0;
		snprintf(ret_why, BUCKET_WHY_LEN, "cannot run %.300s: %s", path, strerror(-r));
	}
	return r;
}

int bucket_process_connect(struct bucket_process *p, char ret_why[BUCKET_WHY_LEN])
{
	int fds[2], r = -EPIPE;

	*ret_why = 0;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds)) {
		r = -errno;
		snprintf(ret_why, BUCKET_WHY_LEN, "cannot create a socket: %s", strerror(-r));
		return r;
	}
	pthread_mutex_lock(&p->lock);
	if (p->pid)
		r = transfer_send_fd(p->control, fds[1]);
	/* A full control socket means that the process has hung. */
	if (r == -EPIPE || r == -EAGAIN) {
		stop(p);
		r = start(p, ret_why);
		if (!r)
			r = transfer_send_fd(p->control, fds[1]);
	}
	pthread_mutex_unlock(&p->lock);
	close(fds[1]);
	if (r)
		close(fds[0]);
	return r ? r : fds[0];
}
