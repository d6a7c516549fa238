/* Reads the boot ID and random bytes. */
#include "lib/io/machine.h"

#include "lib/base/hex.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

int io_boot_id(struct disk *d, uint8_t ret[16])
{
	char text[64];
	unsigned digits = 0;
	ssize_t n;
	int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return -errno;
	n = read(fd, text, sizeof(text));
	close(fd);
	if (n < 0)
		return -EIO;
	memset(ret, 0, 16);
	for (ssize_t i = 0; i < n && digits < 32; i++) {
		int v = hex_get(text + i, 1);

		if (v < 0)
			continue;
		ret[digits / 2] |= (uint8_t)(digits % 2 ? v : v << 4);
		digits++;
	}
	return digits == 32 ? 0 : -EIO;
}

int io_random(struct disk *d, void *buf, size_t len)
{
	size_t done = 0;

	while (done < len) {
		ssize_t n = getrandom((char *)buf + done, len - done, 0);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return -errno;
		done += (size_t)n;
	}
	return 0;
}
