/*
 * Preloaded into a broker whose data is in memory, this library makes its syncs as slow as
 * rows_slow.py says. TOPICFS_DRIVE names the file that the two share.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_S 1000000000
#define NEXT(name) ((typeof(name) *)dlsym(RTLD_NEXT, #name))

static const volatile struct {
	int64_t sync_ns;
	/* Syncs, and all other changes, wait until these monotonic times. */
	int64_t syncs_resume_ns, others_resume_ns;
} *drive;

[[gnu::constructor]] static void map_drive(void)
{
	const char *path = getenv("TOPICFS_DRIVE");
	const int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	drive = mmap(NULL, sizeof(*drive), PROT_READ, MAP_SHARED, fd, 0);
	if (drive == MAP_FAILED)
		abort();
	close(fd);
}

static void sleep_ns(int flags, int64_t ns)
{
	const struct timespec t = { ns / NS_PER_S, ns % NS_PER_S };

	if (ns)
		clock_nanosleep(CLOCK_MONOTONIC, flags, &t, NULL);
}

static void delay(bool is_sync)
{
	sleep_ns(0, is_sync ? drive->sync_ns : 0);
	sleep_ns(TIMER_ABSTIME, is_sync ? drive->syncs_resume_ns : drive->others_resume_ns);
}

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)
int fsync(int fd)
{
	delay(true);
	return NEXT(fsync)(fd);
}

int fdatasync(int fd)
{
	delay(true);
	return NEXT(fdatasync)(fd);
}

ssize_t pwrite64(int fd, const void *data, size_t len, off64_t pos)
{
	delay(fcntl(fd, F_GETFL) & O_DSYNC);
	return NEXT(pwrite64)(fd, data, len, pos);
}

ssize_t pwritev64(int fd, const struct iovec *iov, int cnt, off64_t pos)
{
	delay(fcntl(fd, F_GETFL) & O_DSYNC);
	return NEXT(pwritev64)(fd, iov, cnt, pos);
}

int fallocate64(int fd, int mode, off64_t pos, off64_t len)
{
	delay(false);
	return NEXT(fallocate64)(fd, mode, pos, len);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
