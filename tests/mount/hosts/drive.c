/*
 * A drive with a volatile write cache, served as one file that a loop device can use.
 * Usage: drive MEBIBYTES SEED FILE [FLUSH_US]     (FILE must exist, and is mounted over)
 *
 * SIGUSR1 cuts the power: each block written since the last flush is kept or lost, and all later
 * requests fail. SIGUSR2 restores the power. SIGTSTP stalls all I/O until SIGCONT.
 */
#include <errno.h>
#include <fuse3/fuse.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define BLOCK 4096
/* A slow flush widens the window in which an early acknowledgment would be exposed. */
#define DEFAULT_FLUSH_US 4000
#define STALL_POLL_US 20000

static char *current, *flushed, *is_dirty;
static size_t size, *dirty, dirty_cnt;
static unsigned seed, flush_us;
static atomic_int is_off, was_cut, is_stalled;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void on_signal(int sig)
{
	if (sig == SIGTSTP || sig == SIGCONT)
		is_stalled = sig == SIGTSTP;
	else
		is_off = sig == SIGUSR1;
	was_cut |= is_off;
}

/* Empties the cache. Each of its blocks reaches the medium with this probability. */
static void settle(int percent)
{
	while (dirty_cnt) {
		size_t b = dirty[--dirty_cnt];

		is_dirty[b] = 0;
		if (rand_r(&seed) % 100 >= percent)
			memcpy(current + b * BLOCK, flushed + b * BLOCK, BLOCK);
		else
			memcpy(flushed + b * BLOCK, current + b * BLOCK, BLOCK);
	}
}

/* Takes the lock, unless the power is off. */
static int begin(void)
{
	while (is_stalled)
		usleep(STALL_POLL_US);
	pthread_mutex_lock(&lock);
	if (was_cut) {
		was_cut = 0;
		settle(rand_r(&seed) % 2 * 50);
	}
	if (!is_off)
		return 0;
	pthread_mutex_unlock(&lock);
	return -EIO;
}

static int end(int result)
{
	pthread_mutex_unlock(&lock);
	return result;
}

/* This never stalls, because every program that lists the loop devices waits for it. */
static int do_getattr(const char *path, struct stat *st, struct fuse_file_info *fi)
{
	*st = (struct stat){ .st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = (off_t)size };
	return 0;
}

static int do_read(const char *path, char *buf, size_t len, off_t at, struct fuse_file_info *fi)
{
	if ((size_t)at + len > size || begin())
		return -EIO;
	memcpy(buf, current + at, len);
	return end((int)len);
}

static int do_write(const char *path, const char *buf, size_t len, off_t at,
		    struct fuse_file_info *fi)
{
	if ((size_t)at + len > size || begin())
		return -EIO;
	for (size_t b = (size_t)at / BLOCK; b * BLOCK < (size_t)at + len; b++)
		if (!is_dirty[b]) {
			is_dirty[b] = 1;
			dirty[dirty_cnt++] = b;
		}
	memcpy(current + at, buf, len);
	return end((int)len);
}

static int do_fsync(const char *path, int datasync, struct fuse_file_info *fi)
{
	usleep(flush_us);
	if (begin())
		return -EIO;
	settle(100);
	return end(0);
}

static void *zeroed(size_t len)
{
	return mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
		    -1, 0);
}

int main(int argc, char **argv)
{
	static const struct fuse_operations ops = {
		.getattr = do_getattr, .read = do_read, .write = do_write, .fsync = do_fsync
	};
	struct sigaction action = { .sa_handler = on_signal, .sa_flags = SA_RESTART };

	if (argc != 4 && argc != 5)
		return 2;
	flush_us = argc == 5 ? (unsigned)strtoul(argv[4], NULL, 10) : DEFAULT_FLUSH_US;
	size = strtoul(argv[1], NULL, 10) << 20;
	seed = (unsigned)strtoul(argv[2], NULL, 10);
	current = zeroed(size);
	flushed = zeroed(size);
	is_dirty = zeroed(size / BLOCK);
	dirty = zeroed(size / BLOCK * sizeof(*dirty));
	sigaction(SIGUSR1, &action, NULL);
	sigaction(SIGUSR2, &action, NULL);
	sigaction(SIGTSTP, &action, NULL);
	sigaction(SIGCONT, &action, NULL);
	return fuse_main(
		4,
		((char *[]){ argv[0], "-f", "-omax_threads=8,max_idle_threads=8", argv[3], NULL }),
		&ops, NULL);
}
