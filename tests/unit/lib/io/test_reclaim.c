/* The caller's thread never drops the last reference to a deleted file, unless the file is small
 * and the disk is nearly full. */
#include "lib/io/disk.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#define LEN (1 << 20)

static atomic_uint by_caller, by_helper;
static off_t file_len;
static uint64_t free_bytes;

int fstatvfs(int fd, struct statvfs *ret)
{
	*ret = (struct statvfs){ .f_frsize = 1, .f_bavail = free_bytes };
	return 0;
}

/* Replaces the C library's function, to count the closes of deleted files. */
int close(int fd)
{
	struct stat st;

	if (!fstat(fd, &st) && !st.st_nlink && st.st_size == file_len)
		++*(gettid() == getpid() ? &by_caller : &by_helper);
	return (int)syscall(SYS_close, fd);
}

static int create(struct disk *d, const char *name)
{
	static char bytes[LEN];
	int fd;

	assert_int_equal(disk_random(d, bytes, LEN), 0);
	assert_int_equal(disk_open(d, name, DISK_CREATE | DISK_EXCL, &fd), 0);
	assert_int_equal(disk_write(d, fd, bytes, (size_t)file_len, 0), 0);
	return fd;
}

static void delete_files(off_t len, uint64_t space)
{
	char dir[] = "reclaim.XXXXXX", byte;
	struct disk *d;
	int reader;

	file_len = len;
	free_bytes = space;
	by_caller = by_helper = 0;
	assert_non_null(mkdtemp(dir));
	assert_int_equal(io_disk_open(dir, &(struct io_disk_config){ 0 }, &d), 0);
	assert_int_equal(disk_close(d, create(d, "a")), 0);
	assert_int_equal(disk_unlink(d, "a"), 0);
	assert_int_equal(disk_unlink(d, "a"), -ENOENT);
	/* The name is free at once. */
	assert_int_equal(disk_close(d, create(d, "a")), 0);
	reader = create(d, "b");
	assert_int_equal(disk_rename(d, "b", "a"), 0);
	assert_int_equal(disk_unlink(d, "a"), 0);
	assert_int_equal(disk_read_full(d, reader, &byte, 1, (uint64_t)file_len - 1), 0);
	assert_int_equal(disk_close(d, reader), 0);
	io_disk_free(d);
	assert_int_equal(rmdir(dir), 0);
}

static void test_a_helper_frees_large_files(void **state)
{
	delete_files(LEN, 0);
	assert_int_equal(by_caller, 0);
	assert_int_equal(by_helper, 4);
}

static void test_a_helper_frees_small_files(void **state)
{
	delete_files(8192, 1ULL << 40);
	assert_int_equal(by_caller, 0);
	assert_int_equal(by_helper, 4);
}

static void test_a_full_disk_gets_small_files_back_at_once(void **state)
{
	delete_files(8192, 0);
	assert_int_equal(by_caller, 4);
	assert_int_equal(by_helper, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_helper_frees_large_files),
		cmocka_unit_test(test_a_helper_frees_small_files),
		cmocka_unit_test(test_a_full_disk_gets_small_files_back_at_once),
	};
	const char *tmp = getenv("TMPDIR");

	return chdir(tmp ? tmp : "/tmp") || cmocka_run_group_tests(tests, NULL, NULL);
}
