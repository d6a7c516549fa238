/* Tests the store's work on helper threads: preallocation, saves and the checkpoint's growth. */
#include "store/journal/checkpoint.h"
#include "tests/lib/fixtures/store_fixture.h"

#define FIRST_DATA "orders-0/00000000000000000000.data"

static struct disk_stat stat_of(struct fixture *f, const char *path)
{
	struct disk_stat st;

	assert_int_equal(disk_stat(f->d, path, &st), 0);
	return st;
}

static void append_mib(struct fixture *f, struct plog *p, unsigned cnt)
{
	static char line[MIB + 1];

	memset(line, 'x', MIB);
	line[MIB - 1] = '\n';
	while (cnt--)
		assert_int_equal(append(f, p, line), 0);
}

static struct plog *allocating_log(struct fixture *f, uint64_t free_bytes)
{
	struct plog_config config = PLOG;
	struct plog *p;

	config.segment_bytes = 7 * MIB;
	open_ok(f);
	p = plog_ok(f, 0, &config);
	append_mib(f, p, 3);
	assert_false(store_is_allocating(f->s, p));
	simdisk_set_free(f->sim, free_bytes);
	append_mib(f, p, 1);
	assert_true(store_is_allocating(f->s, p));
	return p;
}

static void test_preallocation_ends_with_the_segment(void **state)
{
	struct fixture *f = *state;
	struct plog *p = allocating_log(f, GIB);

	assert_false(store_is_allocating(f->s, plog_ok(f, 1, &PLOG)));
	pump(f);
	assert_false(store_is_allocating(f->s, p));
	assert_int_equal(stat_of(f, FIRST_DATA).blocks * 512, 7 * MIB);
	append_mib(f, p, 3);
	pump(f);
	assert_int_equal(p->seg_cnt, 2);
	assert_int_equal(stat_of(f, FIRST_DATA).blocks * 512, 6 * MIB);
	assert_int_equal(stat_of(f, FIRST_DATA).size, 6 * MIB);
}

static void test_an_idle_roll_frees_the_preallocation(void **state)
{
	struct fixture *f = *state;
	struct plog *p = allocating_log(f, GIB);

	pump(f);
	assert_int_equal(plog_roll(p, NOW), 0);
	assert_int_equal(stat_of(f, FIRST_DATA).blocks * 512, 4 * MIB);
}

static void test_a_failed_preallocation_rejects_no_append(void **state)
{
	struct fixture *f = *state;
	struct plog *p = allocating_log(f, 3 * MIB);

	pump(f);
	assert_int_equal(stat_of(f, FIRST_DATA).blocks * 512, 4 * MIB);
	append_mib(f, p, 1);
	close_ok(f);
	open_ok(f);
	assert_int_equal(plog_ok(f, 0, &PLOG)->end_pos, 5 * MIB);
}

static void test_a_line_needs_no_allocation_during_a_large_sync(void **state)
{
	struct fixture *f = *state;
	struct plog *bulk = allocating_log(f, GIB), *light = plog_ok(f, 1, &PLOG);
	const struct iovec iov = { "x\n", 2 };
	struct plog_appended a;

	append_mib(f, bulk, 30);
	assert_int_equal(store_fsync(f->s, bulk, NOW, 0), -EINPROGRESS);
	store_kick(f->s);
	assert_int_equal(store_append_lines(f->s, light, NOW, &iov, 1, 2, 1, NULL, true, &a), 0);
	assert_int_equal(light->debt.cnt, 0);
	pump(f);
	assert_int_equal(store_append_lines(f->s, light, NOW, &iov, 1, 2, 1, NULL, true, &a), 0);
	assert_int_equal(light->debt.cnt, 1);
}

static void test_a_blocking_write_follows_a_save(void **state)
{
	struct fixture *f = *state;
	struct buf b = { 0 };

	open_ok(f);
	buf_put_str(&b, "older");
	assert_int_equal(store_save_begin(f->s, STORE_SAVE_VOTE, "file", &b, 0), 0);
	assert_int_equal(store_save_result(f->s, STORE_SAVE_VOTE), -EINPROGRESS);
	assert_int_equal(store_write_file(f->s, "file", "new", 3), 0);
	pump(f);
	assert_int_equal(store_save_result(f->s, STORE_SAVE_VOTE), 0);
	assert_int_equal(stat_of(f, "file").size, 3);
}

static void make_growth_due(struct fixture *f)
{
	f->config.journal_bytes = 0;
	open_ok(f);
	assert_int_equal(append(f, plog_ok(f, 0, &PLOG), "line\n"), 0);
	close_ok(f);
	open_ok(f);
	for (unsigned i = 1; i < 500; i++)
		plog_ok(f, i, &PLOG);
}

/* Stops at each call of the growth, and of the shutdown that waits for it. */
static void test_a_crash_during_growth_leaves_a_checkpoint(void **state)
{
	bool is_stopped = true;

	for (uint64_t n = 0; is_stopped; n++) {
		struct fixture *f = *state;

		make_growth_due(f);
		simdisk_stop_after(f->sim, n);
		store_tick(f->s, NOW, f->mono_ms);
		is_stopped = store_close(f->s) != 0;
		simdisk_set_fate(f->sim, SIMDISK_GARBLE);
		simdisk_crash(f->sim, n);
		open_ok(f);
		events(f);
		assert_int_equal(f->damaged, 0);
		assert_true(store_expects(f->s, ID, 0));
		assert_true(is_stopped || stat_of(f, "checkpoint").size == 4 * CHECKPOINT_SLOT_MIN);
		teardown(state);
		setup(state);
	}
}

static void test_a_full_disk_keeps_the_old_checkpoint_in_use(void **state)
{
	struct fixture *f = *state;

	make_growth_due(f);
	simdisk_set_free(f->sim, 0);
	tick(f, 1);
	assert_true(store_is_idle(f->s) && !f->failed);
	assert_int_equal(stat_of(f, "checkpoint").size, 2 * CHECKPOINT_SLOT_MIN);
	close_ok(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_preallocation_ends_with_the_segment),
		CASE(test_an_idle_roll_frees_the_preallocation),
		CASE(test_a_failed_preallocation_rejects_no_append),
		CASE(test_a_line_needs_no_allocation_during_a_large_sync),
		CASE(test_a_blocking_write_follows_a_save),
		CASE(test_a_crash_during_growth_leaves_a_checkpoint),
		CASE(test_a_full_disk_keeps_the_old_checkpoint_in_use),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
