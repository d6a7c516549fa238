#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "lib/base/assert.h"
#include "shared/client/cgroup.h"

/* The test runner provides a private working directory and deletes it afterward. */
static void put(const char *path, const char *text)
{
	char dir[256];
	FILE *f;

	for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
		snprintf(dir, sizeof(dir), "%.*s", (int)(slash - path), path);
		mkdir(dir, 0700);
	}
	f = fopen(path, "we");
	ASSERT(f);
	assert_true(fputs(text, f) >= 0);
	assert_int_equal(fclose(f), 0);
}

static void test_the_lowest_limit_of_all_ancestors_applies(void **state)
{
	put("v2/proc/self/cgroup", "0::/a.slice/b:c.service\n");
	put("v2/sys/fs/cgroup/a.slice/b:c.service/memory.max", "max\n");
	put("v2/sys/fs/cgroup/other.slice/memory.max", "1\n");
	assert_int_equal(cgroup_memory_limit("v2"), UINT64_MAX);
	put("v2/sys/fs/cgroup/a.slice/b:c.service/memory.max", "8589934592\n");
	assert_int_equal(cgroup_memory_limit("v2"), 8589934592);
	put("v2/sys/fs/cgroup/a.slice/memory.max", "4096\n");
	assert_int_equal(cgroup_memory_limit("v2"), 4096);
}

static void test_version_1_uses_the_memory_controller(void **state)
{
	put("v1/proc/self/cgroup", "5:cpu,cpuacct:/other\n4:blkio,memory:/own\nbad\n0::/\n");
	put("v1/sys/fs/cgroup/memory/other/memory.stat", "hierarchical_memory_limit 1\n");
	put("v1/sys/fs/cgroup/memory/own/memory.stat",
	    "rss 5\nhierarchical_memory_limit 8192\nhierarchical_memsw_limit 9000\n");
	assert_int_equal(cgroup_memory_limit("v1"), 8192);
}

static void test_a_container_has_its_cgroup_at_the_top(void **state)
{
	put("c1/proc/self/cgroup", "4:memory:/docker/0123\n");
	put("c1/sys/fs/cgroup/memory/memory.stat", "hierarchical_memory_limit 8192\n");
	assert_int_equal(cgroup_memory_limit("c1"), 8192);
	put("c2/sys/fs/cgroup/memory.max", "4096\n");
	assert_int_equal(cgroup_memory_limit("c2"), 4096);
	assert_int_equal(cgroup_memory_limit("none"), UINT64_MAX);
}

static void test_a_cpu_quota_is_rounded_up_to_cores(void **state)
{
	put("q2/proc/self/cgroup", "0::/a/b\n");
	put("q2/sys/fs/cgroup/a/b/cpu.max", "max 100000\n");
	assert_int_equal(cgroup_core_limit("q2"), UINT64_MAX);
	put("q2/sys/fs/cgroup/a/b/cpu.max", "250000 100000\n");
	assert_int_equal(cgroup_core_limit("q2"), 3);
	put("q2/sys/fs/cgroup/a/cpu.max", "1000 50000\n");
	assert_int_equal(cgroup_core_limit("q2"), 1);

	put("q1/proc/self/cgroup", "6:cpuset:/other\n5:cpu,cpuacct:/own\n");
	put("q1/sys/fs/cgroup/cpu/own/cpu.cfs_period_us", "100000\n");
	put("q1/sys/fs/cgroup/cpu/own/cpu.cfs_quota_us", "-1\n");
	assert_int_equal(cgroup_core_limit("q1"), UINT64_MAX);
	put("q1/sys/fs/cgroup/cpu/own/cpu.cfs_quota_us", "400000\n");
	assert_int_equal(cgroup_core_limit("q1"), 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_lowest_limit_of_all_ancestors_applies),
		cmocka_unit_test(test_version_1_uses_the_memory_controller),
		cmocka_unit_test(test_a_container_has_its_cgroup_at_the_top),
		cmocka_unit_test(test_a_cpu_quota_is_rounded_up_to_cores),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
