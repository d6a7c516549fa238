/* The real disk, with the page size and the cachestat(2) of a kernel that has 64 KiB pages. */
#include "lib/base/log.h"
#include "lib/io/disk.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#define PAGE_LEN 65536UL
#define SYS_CACHESTAT 451
/* The page cache has this many pages at the start of every file. */
#define CACHED_CNT 3UL

/* cachestat(2) misses a cached page, as it can when it yields inside a large folio. */
static bool undercounts;
/* The kernel is older than 6.5, and the second page has left the cache. */
static bool lacks_cachestat, lacks_page;

int getpagesize(void)
{
	return PAGE_LEN;
}

long syscall(long number, ...)
{
	const uint64_t *range; /* the position and the length */
	uint64_t *cached, first, end;
	va_list ap;

	if (number != SYS_CACHESTAT || lacks_cachestat) {
		errno = ENOSYS;
		return -1;
	}
	va_start(ap, number);
	(void)va_arg(ap, int);
	range = va_arg(ap, const uint64_t *);
	cached = va_arg(ap, uint64_t *);
	va_end(ap);
	first = range[0] / PAGE_LEN;
	end = MIN((range[0] + range[1] - 1) / PAGE_LEN + 1, CACHED_CNT);
	*cached = end > first ? end - first - undercounts : 0;
	return 0;
}

/* For a mapping that starts at the file's first page. */
int mincore(void *start, size_t len, unsigned char *vec)
{
	for (size_t i = 0; i < len / PAGE_LEN; i++)
		vec[i] = i < CACHED_CNT && !(lacks_page && i == 1);
	return 0;
}

static void test_cached_bytes_are_warm(void **state)
{
	static const char bytes[(CACHED_CNT + 1) * PAGE_LEN];
	const struct io_disk_config config = { .refuse_io_uring = true };
	char dir[] = "large_pages.XXXXXX";
	struct disk *d;
	int fd;

	assert_non_null(mkdtemp(dir));
	assert_int_equal(io_disk_open(dir, &config, &d), 0);
	assert_int_equal(disk_open(d, "file", DISK_CREATE, &fd), 0);
	assert_int_equal(disk_write(d, fd, bytes, sizeof(bytes), 0), 0);
	assert_true(disk_is_warm(d, fd, 0, CACHED_CNT * PAGE_LEN));
	assert_true(disk_is_warm(d, fd, PAGE_LEN - 1, 10000));
	assert_false(disk_is_warm(d, fd, 1, CACHED_CNT * PAGE_LEN));
	undercounts = true;
	assert_true(disk_is_warm(d, fd, 0, CACHED_CNT * PAGE_LEN));
	lacks_cachestat = true;
	assert_true(disk_is_warm(d, fd, 0, CACHED_CNT * PAGE_LEN));
	lacks_page = true;
	assert_false(disk_is_warm(d, fd, 0, CACHED_CNT * PAGE_LEN));
	assert_int_equal(disk_close(d, fd), 0);
	assert_int_equal(disk_unlink(d, "file"), 0);
	io_disk_free(d);
	assert_int_equal(rmdir(dir), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_cached_bytes_are_warm) };
	const char *tmp = getenv("TMPDIR");

	log_set_level(LOG_NONE);
	if (chdir(tmp ? tmp : "/tmp"))
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
