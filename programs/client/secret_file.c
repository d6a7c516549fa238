#include "programs/client/secret_file.h"

#include "lib/base/limits.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int secret_file_read(const char *path, struct buf *ret)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), r = fd < 0 ? -errno : 0;

	for (ssize_t len = 1; !r && len;) {
		r = ret->len > 16 * MIB ? -EFBIG : buf_reserve(ret, 4096);
		len = r ? 0 : read(fd, ret->data + ret->len, ret->cap - ret->len);
		if (len < 0)
			r = -errno;
		else
			ret->len += (size_t)len;
	}
	if (fd >= 0)
		close(fd);
	return r;
}
