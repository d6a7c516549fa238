/* Finds the broker's socket and connects to it. */
#include "shared/client/mount_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/un.h>
#include <sys/vfs.h>
#include <unistd.h>

int mount_connect_path(const char *path, int flags)
{
	struct sockaddr_un to = { .sun_family = AF_UNIX };
	int fd, path_fd = -1, r;

	/* A path that does not fit into the address is reached through a descriptor. */
	if (snprintf(to.sun_path, sizeof(to.sun_path), "%s", path) >= (int)sizeof(to.sun_path)) {
		path_fd = open(path, O_PATH | O_CLOEXEC);
		if (path_fd < 0)
			return -errno;
		snprintf(to.sun_path, sizeof(to.sun_path), "/proc/self/fd/%d", path_fd);
	}
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | flags, 0);
	r = fd < 0 || TEMP_FAILURE_RETRY(connect(fd, (struct sockaddr *)&to, sizeof(to))) ? -errno
											  : fd;
	if (r < 0 && fd >= 0)
		close(fd);
	if (path_fd >= 0)
		close(path_fd);
	return r;
}

int mount_examine(const struct mount *m)
{
	struct statfs st;

	if (m->is_socket)
		return 0;
	if (statfs(m->dir, &st))
		return -errno;
	if (st.f_type != FUSE_SUPER_MAGIC)
		return -ENOENT;
	m->pool->is_read_only = st.f_flags & ST_RDONLY;
	return 0;
}

int mount_find_socket(const struct mount *m, char ret_path[PATH_MAX], uint64_t *ret_socket_id)
{
	char name[PATH_MAX], line[PATH_MAX + 64];
	int fd, err, path_pos = 0;
	ssize_t len;

	*ret_socket_id = 0;
	if (m->is_socket) {
		snprintf(ret_path, PATH_MAX, "%s", m->dir);
		return 0;
	}
	snprintf(name, sizeof(name), "%s/cluster/socket", m->dir);
	fd = open(name, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	len = read(fd, line, sizeof(line) - 1);
	err = errno;
	close(fd);
	if (len < 0)
		return -err;
	line[len] = '\0';
	line[strcspn(line, "\n")] = '\0';
	if (sscanf(line, "id=%" SCNx64 " path=%n", ret_socket_id, &path_pos) != 1 || !path_pos ||
	    !line[path_pos])
		return -ENOENT;
	return snprintf(ret_path, PATH_MAX, "%s", line + path_pos) < PATH_MAX ? 0 : -ENAMETOOLONG;
}

int mount_connect(const struct mount *m, uint64_t *ret_socket_id)
{
	char path[PATH_MAX];
	int r = mount_examine(m) ?: mount_find_socket(m, path, ret_socket_id);

	if (!r && m->pool->is_read_only)
		return -EROFS;
	return r ? r : mount_connect_path(path, 0);
}
