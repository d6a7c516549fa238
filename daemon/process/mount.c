/*
 * `topicfs mount`: a client-only mount. It runs the broker's code but hosts no partitions
 * (cluster_mounts.c). The files that it still writes, the metadata log and a few small ones, are
 * temporary and disappear when the mount ends.
 *
 * The directory and the node ID belong to the supervisor (supervisor.h). The process that takes
 * over after a crash or a reload therefore has the metadata, and the brokers know it as the same
 * mount.
 *
 * With --bucket, there are no brokers. The first snapshot is downloaded before the supervisor
 * starts, and daemon/broker/follower.h continues from it.
 */
#include "daemon/broker/follower.h"
#include "daemon/config/commands.h"
#include "daemon/process/paths.h"
#include "daemon/process/supervisor.h"
#include "daemon/tiering/backup/backup.h"
#include "lib/base/log.h"
#include "lib/net/net.h"
#include "lib/net/tls.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/mount.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

/* "NODE,DIRECTORY". Other releases read it, so its format must not change. */
#define MOUNT_ENV "TOPICFS_RELAY_MOUNT"

/* Creates a private tmpfs that is not attached anywhere. Returns its descriptor or a negative
 * errno, which is -EPERM unless the process runs as root. glibc has wrappers for these
 * calls only since 2.36. */
static int open_memory(void)
{
	int fs = (int)syscall(SYS_fsopen, "tmpfs", FSOPEN_CLOEXEC), fd = -1, err;

	if (fs < 0)
		return -errno;
	if (!syscall(SYS_fsconfig, fs, FSCONFIG_SET_STRING, "mode", "0700", 0) &&
	    !syscall(SYS_fsconfig, fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		fd = (int)syscall(SYS_fsmount, fs, FSMOUNT_CLOEXEC, 0);
	err = errno;
	close(fs);
	return fd < 0 ? -err : fd;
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

/* Runs in the binary that a reload has started, with the previous process's identity and files. */
static int resume_mount(struct broker_options *o, char **argv)
{
	const char *text = getenv(MOUNT_ENV);
	char *end = NULL;

	o->node = text ? (uint32_t)strtoul(text, &end, 10) : 0;
	if (!end || !(o->bucket || net_is_mount(o->node)) || *end != ',') {
		LOG_AT(LOG_ERROR, "mount", 0, "the supervisor passed no valid " MOUNT_ENV);
		return EXIT_FAILURE;
	}
	o->data = end + 1;
	return cmd_supervise(o, argv);
}

/* Chooses the node ID, and passes it and the directory to the binaries that a reload starts. fd is
 * the directory's descriptor, or negative if the directory has an ordinary path. */
static int set_identity(struct broker_options *o, int fd)
{
	char text[PATH_MAX + 16];

	if (getrandom(&o->node, sizeof(o->node), 0) != sizeof(o->node))
		return -errno;
	if (o->bucket)
		o->node = 1;
	else
		o->node = o->name ? tls_mount_node(o->name) : o->node | NET_MOUNT_BIT;
	snprintf(text, sizeof(text), "%u,%s", o->node, o->data);
	return (fd >= 0 && fcntl(fd, F_SETFD, 0)) || setenv(MOUNT_ENV, text, 1) ? -errno : 0;
}

/* Gets the content of FOLLOWER_FILE. It prints its own error messages. */
static int download_snapshot(const struct broker_options *o, struct buf *out)
{
	struct backup b;
	int r;

	log_set_level(LOG_ERROR);
	r = backup_open(&b, &o->config);
	if (!r)
		r = backup_load(&b, o->snapshot);
	if (!r)
		follower_encode(&b.name, &b.snapshot, out);
	backup_close(&b);
	/* Otherwise each child would print the buffer again. */
	fflush(stdout);
	return r;
}

static int save_snapshot(const char *directory, const struct buf *snapshot)
{
	char path[PATH_MAX + sizeof(FOLLOWER_FILE) + 1];
	bool is_written;
	FILE *f;

	if (buf_err(snapshot))
		return -ENOMEM;
	snprintf(path, sizeof(path), "%s/" FOLLOWER_FILE, directory);
	f = fopen(path, "we");
	if (!f)
		return -errno;
	is_written = fwrite(snapshot->data, snapshot->len, 1, f) == 1;
	return fclose(f) || !is_written ? -errno : 0;
}

int cmd_mount(const struct broker_options *options, char **argv)
{
	struct broker_options o = *options;
	struct buf snapshot = { 0 };
	char path[PATH_MAX];
	int fd, r;

	o.config.journal_bytes = 0;
	if (supervisor_has_executed())
		return resume_mount(&o, argv);
	if (o.bucket && download_snapshot(&o, &snapshot))
		return EXIT_FAILURE;
	fd = open_memory();
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	r = fd < 0 ? make_directory(path) : 0;
	if (r) {
		LOG_AT(LOG_ERROR, path, r, "cannot create a directory here");
		buf_fini(&snapshot);
		return EXIT_FAILURE;
	}
	o.data = path;
	r = o.bucket ? save_snapshot(path, &snapshot) : 0;
	buf_fini(&snapshot);
	if (!r)
		r = set_identity(&o, fd);
	if (r)
		LOG_AT(LOG_ERROR, "mount", r, "cannot be started");
	r = r ? EXIT_FAILURE : cmd_supervise(&o, argv);
	if (fd >= 0)
		close(fd);
	else if (paths_remove(path))
		LOG_AT(LOG_WARN, path, -errno, "cannot be removed");
	return r;
}
