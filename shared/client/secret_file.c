#include "shared/client/secret_file.h"

#include "lib/base/limits.h"
#include "lib/io/transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int secret_file_read(const char *path, struct buf *ret)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), r;

	if (fd < 0)
		return -errno;
	r = transfer_read_all(fd, 16 * MIB, TRANSFER_NO_DEADLINE, ret);
	close(fd);
	return r;
}
