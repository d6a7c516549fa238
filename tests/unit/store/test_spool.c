/* Tests spooled appends. sweep_store.c and sweep_copy.c in tests/fault cover crashes at each call.
 */
#include "lib/disk/spool.h"
#include "store/jobs/erase.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"
#include "tests/lib/fixtures/store_fixture.h"

#define LINE_LEN 50U
#define DATA_PATH "orders-0/00000000000000000000.data"

static const struct plog_config SPOOLED = { .segment_bytes = -1,
					    .segment_ms = -1,
					    .retention_ms = -1,
					    .retention_bytes = -1,
					    .index_interval_bytes = 4096,
					    .may_spool = true };

static void make_line(const struct plog *p, int64_t offset, char ret[LINE_LEN + 1])
{
	snprintf(ret, LINE_LEN + 1, "%24u %24d\n", p->partition, (int)offset);
}

static void fill(struct fixture *f, struct plog *p, unsigned cnt)
{
	char line[LINE_LEN + 1];

	for (unsigned i = 0; i < cnt; i++) {
		make_line(p, p->next_offset, line);
		assert_int_equal(append(f, p, line), 0);
	}
}

static void check(struct plog *p, int64_t end)
{
	char line[LINE_LEN + 1];
	const struct batch *b;

	assert_int_equal(p->next_offset, end);
	for (int64_t offset = 0; offset < end; offset++) {
		make_line(p, offset, line);
		assert_int_equal(plog_batch(p, offset, &b), 0);
		assert_memory_equal(b->recs[0].value, line, LINE_LEN - 1);
	}
}

static size_t lines_in_file(struct fixture *f)
{
	size_t len = 0;

	assert_non_null(simdisk_bytes(f->sim, DATA_PATH, &len));
	return len / LINE_LEN;
}

static bool has_file(struct fixture *f)
{
	return simdisk_bytes(f->sim, "spool", &(size_t){ 0 });
}

/* Returns a log with one line in its file and `cnt` spooled ones. */
static struct plog *start_spooling(struct fixture *f, size_t len, unsigned cnt)
{
	struct plog *p;

	f->d->spool_len = len;
	open_ok(f);
	tick(f, 0);
	p = plog_ok(f, 0, &SPOOLED);
	fill(f, p, 1);
	tick(f, 1);
	fill(f, p, cnt);
	assert_int_equal(lines_in_file(f), 1);
	return p;
}

static struct plog *reopen(struct fixture *f)
{
	bury(f);
	assert_int_equal(open_ok(f).damaged, 0);
	assert_false(has_file(f));
	return plog_ok(f, 0, &SPOOLED);
}

static void test_appends_syncs_and_reads_share_few_calls(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start_spooling(f, MIB, 1);
	struct buf calls = { 0 };

	assert_int_equal(store_settle_log(f->s, p), 0);
	simdisk_trace(f->sim, &calls);
	for (unsigned i = 0; i < 50; i++) {
		fill(f, p, 4);
		assert_int_equal(store_fsync(f->s, p, NOW, i), -EINPROGRESS);
		pump(f);
	}
	simdisk_trace(f->sim, NULL);
	buf_put_zero(&calls, 1);
	assert_int_equal(f->synced, 50);
	assert_non_null(strstr((char *)calls.data, "journal"));
	assert_null(strstr((char *)calls.data, "writev orders-0"));
	assert_null(strstr((char *)calls.data, "read orders-0"));
	buf_fini(&calls);
	check(p, 202);
	assert_int_equal(lines_in_file(f), 2);
	simdisk_set_fate(f->sim, SIMDISK_LOSE);
	simdisk_crash(f->sim, 1);
	check(reopen(f), 202);
}

static void test_kill_loses_nothing_at_any_place_of_the_ring(void **state)
{
	for (unsigned cnt = 1; cnt < 300; cnt++) {
		struct fixture *f;
		struct plog *logs[3];

		setup((void **)&f);
		logs[0] = start_spooling(f, SPOOL_LEN_MIN, 0);
		logs[1] = plog_ok(f, 1, &SPOOLED);
		logs[2] = plog_ok(f, 2, &SPOOLED);
		for (unsigned i = 0; i < cnt; i++)
			fill(f, logs[i % 3], 1 + i % 3);
		simdisk_kill(f->sim);
		check(reopen(f), 1 + (cnt + 2) / 3);
		check(plog_ok(f, 1, &SPOOLED), (int64_t)((cnt + 1) / 3) * 2);
		check(plog_ok(f, 2, &SPOOLED), (int64_t)(cnt / 3) * 3);
		teardown((void **)&f);
	}
}

static void test_files_catch_up_and_a_quiet_store_stops(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start_spooling(f, MIB, 9);

	assert_int_equal(store_spool_bytes(f->s), MIB);
	tick(f, 1000);
	assert_int_equal(lines_in_file(f), 10);
	tick(f, 10000);
	assert_false(has_file(f));
	assert_int_equal(store_spool_bytes(f->s), 0);
	fill(f, p, 1);
	assert_int_equal(lines_in_file(f), 11);
}

static void test_older_releases_never_meet_the_file(void **state)
{
	struct fixture *f = *state;

	open_ok(f);
	for (unsigned i = 1; i <= 3; i++) {
		fill(f, plog_ok(f, 0, &PLOG), 1);
		tick(f, 1);
		assert_false(has_file(f));
	}
}

/* The power loss undoes every change of a name that was not synced. */
static void cut_and_crash(struct fixture *f, bool is_blocking)
{
	struct plog *p = start_spooling(f, MIB, 9);
	int err;

	assert_int_equal(store_settle_log(f->s, p), 0);
	assert_int_equal(disk_sync_dir(f->d, "."), 0);
	if (is_blocking)
		err = store_cut(f->s, p, 4, &(int64_t){ 0 });
	else
		while ((err = store_cut_soon(f->s, p, 4)) == -EINPROGRESS)
			pump(f);
	assert_int_equal(err, 0);
	pump(f);
	simdisk_set_fate(f->sim, SIMDISK_LOSE);
	simdisk_crash(f->sim, 1);
	assert_false(has_file(f));
	check(reopen(f), 4);
}

static void test_truncation_removes_the_file_durably(void **state)
{
	cut_and_crash(*state, true);
}

static void test_background_truncation_does_too(void **state)
{
	cut_and_crash(*state, false);
}

static void test_erasure_removes_the_file(void **state)
{
	struct fixture *f = *state;

	start_spooling(f, MIB, 9);
	tick(f, 1);
	store_erase_journal(f->s);
	tick(f, 1);
	assert_false(has_file(f));
	assert_int_equal(lines_in_file(f), 10);
}

static void test_another_segment_with_the_name_gets_nothing(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start_spooling(f, MIB, 9);
	size_t len = 0;
	uint8_t *old = malloc(MIB);
	int fd;

	assert_non_null(old);
	memcpy(old, simdisk_bytes(f->sim, "spool", &len), MIB);
	assert_int_equal(store_restart_log(f->s, p, 0, 0), 0);
	fill(f, p, 1);
	assert_int_equal(disk_open(f->d, "spool", DISK_CREATE, &fd), 0);
	assert_int_equal(disk_write(f->d, fd, old, len, 0), 0);
	free(old);
	simdisk_kill(f->sim);
	bury(f);
	open_ok(f);
	assert_int_equal(lines_in_file(f), 1);
}

static void test_any_damage_leaves_a_prefix(void **state)
{
	for (size_t pos = 0; pos < 1500; pos += 3) {
		struct fixture *f;
		struct plog *p;

		setup((void **)&f);
		start_spooling(f, SPOOL_LEN_MIN, 5);
		simdisk_kill(f->sim);
		simdisk_flip(f->sim, "spool", pos, (uint8_t)(1U << pos % 8));
		p = reopen(f);
		assert_in_range(p->next_offset, 1, 6);
		check(p, p->next_offset);
		teardown((void **)&f);
	}
}

static void test_full_disk_loses_nothing(void **state)
{
	struct fixture *f = *state;

	start_spooling(f, MIB, 500);
	simdisk_set_free(f->sim, 0);
	tick(f, 1000);
	assert_int_equal(f->failed, 0);
	assert_int_equal(lines_in_file(f), 501);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_appends_syncs_and_reads_share_few_calls),
		cmocka_unit_test(test_kill_loses_nothing_at_any_place_of_the_ring),
		CASE(test_files_catch_up_and_a_quiet_store_stops),
		CASE(test_older_releases_never_meet_the_file),
		CASE(test_truncation_removes_the_file_durably),
		CASE(test_background_truncation_does_too),
		CASE(test_erasure_removes_the_file),
		CASE(test_another_segment_with_the_name_gets_nothing),
		cmocka_unit_test(test_any_damage_leaves_a_prefix),
		CASE(test_full_disk_loses_nothing),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
