#include "daemon/process/notifier.h"

#include "lib/base/log.h"
#include "lib/io/beside.h"
#include "lib/io/bundle.h"

#include <fcntl.h>
#include <linux/mount.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROCESS_NAME "topicfs-notify"
/* Each message on this socket is the number of pending events, as a uint32_t. */
#define SOCKET_FD 3
#define EXIT_WAIT_MS 1000

/* ---- In the broker ---- */

static int start(struct notifier *n)
{
	char *argv[] = { PROCESS_NAME, NOTIFIER_ARGUMENT, (char *)n->mount, NULL };
	int fds[2], r;
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds))
		return -errno;
	r = beside_spawn(n->program, argv, fds[1], SOCKET_FD, &pid);
	close(fds[1]);
	if (r) {
		close(fds[0]);
		return r;
	}
	n->fd = fds[0];
	n->base.pid = pid;
	return 0;
}

static int ring(struct watch_notifier *base, uint32_t cnt)
{
	struct notifier *n = CONTAINER_OF(base, struct notifier, base);
	int r;

	if (base->pid && waitpid(base->pid, NULL, WNOHANG)) {
		close(n->fd);
		base->pid = 0;
	}
	r = base->pid ? 0 : start(n);
	/* If the message is lost, the events stay pending and the caller rings again. */
	if (!r)
		send(n->fd, &cnt, sizeof(cnt), MSG_NOSIGNAL | MSG_DONTWAIT);
	return r;
}

void notifier_prepare(struct notifier *n, const char *mount)
{
	char root[PATH_MAX];

	/* This path still works after an upgrade has replaced the file. */
	*n = (struct notifier){ .base.ring = ring, .mount = mount, .program = "/proc/self/exe" };
	if (bundle_root(root))
		beside_self(n->program);
}

int notifier_init(struct notifier *n, struct fs *fs, const char *mount)
{
	int r;

	notifier_prepare(n, mount);
	r = watch_start(fs, &n->base);
	if (r)
		LOG_AT(LOG_ERROR, "mount", r, "cannot allocate the table of inotify watches");
	return r;
}

void notifier_stop(struct notifier *n)
{
	struct pollfd closed = { .fd = n->fd };

	if (!n->base.pid)
		return;
	kill(n->base.pid, SIGKILL);
	waitpid(n->base.pid, NULL, poll(&closed, 1, EXIT_WAIT_MS) > 0 ? 0 : WNOHANG);
	close(n->fd);
	n->base.pid = 0;
}

/* ---- In the child ---- */

/* Setting only the mtime raises IN_MODIFY. The link disappears at the end of the batch. */
static void raise_events(int dir, const char *link, uint32_t cnt)
{
	const struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, { .tv_nsec = UTIME_NOW } };

	while (cnt-- && (!utimensat(dir, link, times, 0) || errno != ENOENT))
		continue;
}

/* Calls through a detached copy of the mount do not make `umount` fail with EBUSY. Only root can
 * make one. It is closed at any change of the mount table, so that it does not outlive the mount.
 */
static void serve(const char *mount, const char *link, const char *link_path)
{
	struct pollfd fds[] = { { SOCKET_FD, POLLIN, 0 },
				{ open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC), POLLPRI,
				  0 } };
	int copy = -1;
	uint32_t cnt;

	while (poll(fds, ARRAY_CNT(fds), -1) > 0) {
		if (fds[1].revents && copy >= 0) {
			close(copy);
			copy = -1;
		}
		if (!fds[0].revents)
			continue;
		if (recv(SOCKET_FD, &cnt, sizeof(cnt), 0) != sizeof(cnt))
			return;
		if (copy < 0 && fds[1].fd >= 0)
			copy = (int)syscall(SYS_open_tree, AT_FDCWD, mount,
					    OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
		raise_events(copy < 0 ? AT_FDCWD : copy, copy < 0 ? link_path : link, cnt);
	}
}

int notifier_main(const char *mount)
{
	char link[32], link_path[PATH_MAX + sizeof(link)];
	unsigned long long secret;

	/* The name is random, so it does not exist in whatever replaces the mount. */
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || prctl(PR_SET_NAME, PROCESS_NAME) || chdir("/") ||
	    getrandom(&secret, sizeof(secret), 0) != sizeof(secret))
		return EXIT_FAILURE;
	snprintf(link, sizeof(link), ".notify-%016llx", secret);
	snprintf(link_path, sizeof(link_path), "%s/%s", mount, link);
	serve(mount, link, link_path);
	return EXIT_SUCCESS;
}
