/*
 * `topicfs mount`: a client-only mount. It runs the broker's code but hosts no partitions
 * (cluster_mounts.c). The files that it still writes, the metadata log and a few small ones, are
 * temporary and disappear when the process exits.
 */
#include "base/log.h"
#include "daemon/config/commands.h"
#include "daemon/supervisor.h"
#include "net/net.h"
#include "net/tls.h"

#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/random.h>
#include <unistd.h>

/* Creates a private tmpfs that is not attached anywhere. Returns its descriptor or a negative
 * errno, which is -EPERM unless the process runs as root. */
static int open_memory(void)
{
	int fs = fsopen("tmpfs", FSOPEN_CLOEXEC), fd = -1, err;

	if (fs < 0)
		return -errno;
	if (!fsconfig(fs, FSCONFIG_SET_STRING, "mode", "0700", 0) &&
	    !fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		fd = fsmount(fs, FSMOUNT_CLOEXEC, 0);
	err = errno;
	close(fs);
	return fd < 0 ? -err : fd;
}

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *at)
{
	(void)st;
	(void)flag;
	(void)at;
	return remove(path);
}

/* Creates a temporary directory, preferably in memory. */
static int make_directory(char path[PATH_MAX])
{
	const char *tmp = getenv("TMPDIR");

	snprintf(path, PATH_MAX, "/dev/shm/topicfs-XXXXXX");
	if (mkdtemp(path))
		return 0;
	snprintf(path, PATH_MAX, "%s/topicfs-XXXXXX", tmp ? tmp : "/tmp");
	return mkdtemp(path) ? 0 : -errno;
}

int cmd_mount(const struct broker_options *options)
{
	struct broker_options o = *options;
	char path[PATH_MAX];
	int fd = open_memory(), r = 0;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	if (fd < 0)
		r = make_directory(path);
	if (!r && getrandom(&o.node, sizeof(o.node), 0) != sizeof(o.node))
		r = -errno;
	if (r) {
		LOG_AT(LOG_ERROR, path, r, "cannot create a directory here");
		return EXIT_FAILURE;
	}
	o.data = path;
	o.node = o.name ? tls_mount_node(o.name) : o.node | NET_MOUNT_BIT;
	o.config.journal_bytes = 0;
	supervisor_mind_terminal();
	r = cmd_broker(&o);
	if (fd >= 0)
		close(fd);
	else if (nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS))
		LOG_AT(LOG_WARN, path, -errno, "cannot be removed");
	return r;
}
