/*
 * The kernel keeps pages locked while it waits for room in the device's queue, and an append needs
 * the lock of the file's last page. The earlier pages therefore go first, in steps that keep the
 * queue short. That also shortens the waits of small syncs and of reads.
 */
#include "lib/io/writeback.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

/* A multiple of the largest folio. Up to STEPS_IN_FLIGHT steps are in the queue. */
#define STEP (2ULL << 20)
#define STEPS_IN_FLIGHT 2U
#define PACED_STEP (256ULL << 10)

/* Some file systems do not support the call, which is harmless. */
static int range(int fd, uint64_t pos, uint64_t len, unsigned flags)
{
	if (!sync_file_range(fd, (off_t)pos, (off_t)len, flags))
		return 0;
	return errno == ENOSYS || errno == ESPIPE || errno == EINVAL || errno == EINTR ? 0 : -errno;
}

int writeback_start(int fd, uint64_t pos, bool is_paced)
{
	const uint64_t step = is_paced ? PACED_STEP : STEP, depth = is_paced ? 1 : STEPS_IN_FLIGHT;
	uint64_t first = pos / step, end;
	struct stat st;
	int r = 0;

	end = fstat(fd, &st) ? 0 : (uint64_t)st.st_size / step;
	for (uint64_t i = first; !r && i < end + depth; i++) {
		if (i >= first + depth)
			r = range(fd, (i - depth) * step, step, SYNC_FILE_RANGE_WAIT_AFTER);
		if (!r && i < end)
			r = range(fd, i * step, step, SYNC_FILE_RANGE_WRITE);
	}
	return r ?: range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
}
