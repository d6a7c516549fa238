#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/process/covered.h"

/* The test runner provides a private working directory and deletes it afterward. */
static char names[1000];

static const char *covered(const char *dir)
{
	covered_names(dir, names, sizeof(names));
	return names;
}

static void put(const char *path)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	assert_true(fd >= 0);
	assert_int_equal(close(fd), 0);
}

static void test_files_are_told_by_their_paths(void **state)
{
	assert_int_equal(mkdir("some", 0700), 0);
	assert_string_equal(covered("some"), "");
	assert_string_equal(covered("absent"), "");
	assert_int_equal(mkdir("some/topics", 0700), 0);
	assert_string_equal(covered("some"), "topics");
	assert_int_equal(mkdir("some/topics/h", 0700), 0);
	put("some/topics/h/0");
	assert_string_equal(covered("some"), "topics/h/0");
	/* A symbolic link is listed but not followed. */
	assert_int_equal(symlink("..", "some/topics/h/link"), 0);
	put("some/topics/h/1");
	covered("some");
	assert_non_null(strstr(names, "topics/h/0"));
	assert_non_null(strstr(names, "topics/h/1"));
	assert_non_null(strstr(names, "topics/h/link"));
	assert_null(strstr(names, "..."));
	put("some/topics/h/2");
	assert_non_null(strstr(covered("some"), ", ..."));
}

static void test_many_and_deep_ones_are_bounded(void **state)
{
	char path[4096] = "many";

	assert_int_equal(mkdir(path, 0700), 0);
	for (unsigned i = 0; i < 5; i++) {
		snprintf(path, sizeof(path), "many/%0250u", i);
		put(path);
	}
	/* The list is truncated, with space for the terminating NUL. */
	covered_names("many", names, 300);
	assert_int_equal(strlen(names), 299);
	*path = '\0';
	for (unsigned i = 0; i < 30; i++) {
		strncat(path, i ? "/deep" : "deep", sizeof(path) - strlen(path) - 1);
		assert_int_equal(mkdir(path, 0700), 0);
	}
	assert_string_equal(covered("deep"), "deep/deep/deep/deep/deep/deep/deep/deep/deep");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_files_are_told_by_their_paths),
		cmocka_unit_test(test_many_and_deep_ones_are_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
