/* The store's work for many partitions. The tests count disk calls instead of measuring time. */
#include "store/log/segment.h"
#include "store/replica/copy.h"
#include "tests/lib/fixtures/store_fixture.h"

#define CNT 200U

static void write_all(struct fixture *f, bool syncs)
{
	for (uint32_t i = 0; i < CNT; i++) {
		struct plog *p = plog_ok(f, i, &PLOG);

		assert_int_equal(append(f, p, "line\n"), 0);
		if (syncs)
			assert_int_equal(store_fsync(f->s, p, NOW, i), -EINPROGRESS);
		pump(f);
	}
}

static unsigned open_cnt(struct fixture *f)
{
	unsigned cnt = 0;

	for (uint32_t i = 0; i < CNT; i++)
		cnt += plog_ok(f, i, &PLOG)->segs[0]->data_fd >= 0;
	return cnt;
}

static void test_idle_logs_are_closed_in_slices(void **state)
{
	struct fixture *f = *state;
	struct disk_stat st;

	open_ok(f);
	tick(f, 1);
	write_all(f, true);
	assert_int_equal(open_cnt(f), CNT);
	for (unsigned i = 0; i < 300; i++) {
		unsigned before = open_cnt(f);

		tick(f, 100);
		assert_true(open_cnt(f) + CNT / 4 >= before);
	}
	assert_int_equal(open_cnt(f), 0);
	assert_int_equal(disk_stat(f->d, "orders-0/00000000000000000000.index", &st), -ENOENT);
}

static void test_a_lack_of_descriptors_starts_background_syncs(void **state)
{
	struct fixture *f = *state;
	uint64_t blocked_cnt;
	unsigned left;

	open_ok(f);
	tick(f, 1);
	write_all(f, false);
	assert_true(f->d->relieve(f->d->relieve_ctx));
	left = open_cnt(f);
	assert_in_range(left, CNT - 16, CNT - 1);
	blocked_cnt = simdisk_blocked_cnt(f->sim);
	for (unsigned i = 0; i < CNT; i++)
		tick(f, 1);
	assert_true(f->d->relieve(f->d->relieve_ctx));
	assert_true(open_cnt(f) <= left - CNT / 4);
	assert_int_equal(simdisk_blocked_cnt(f->sim), blocked_cnt);
}

static void test_the_journal_is_replayed_into_many_directories(void **state)
{
	struct fixture *f = *state;
	uint64_t blocked_cnt;

	f->config.journal_bytes = 8 * MIB;
	open_ok(f);
	tick(f, 1);
	/* The first sync of a segment bypasses the journal. */
	for (unsigned i = 0; i < 3; i++)
		write_all(f, true);
	bury(f);
	simdisk_set_fate(f->sim, SIMDISK_LOSE);
	simdisk_crash(f->sim, 1);
	blocked_cnt = simdisk_blocked_cnt(f->sim);
	assert_true(open_ok(f).put_back_entries >= 2 * CNT);
	assert_true(simdisk_blocked_cnt(f->sim) - blocked_cnt < CNT / 8);
	for (uint32_t i = 0; i < CNT; i++)
		assert_int_equal(plog_ok(f, i, &PLOG)->next_offset, 3);
}

static void test_a_truncation_syncs_the_journaled_logs_in_parallel(void **state)
{
	struct fixture *f = *state;
	uint64_t blocked_cnt;
	int64_t end;

	f->config.journal_bytes = 8 * MIB;
	open_ok(f);
	tick(f, 1);
	write_all(f, true);
	write_all(f, true);
	blocked_cnt = simdisk_blocked_cnt(f->sim);
	assert_int_equal(store_cut(f->s, plog_ok(f, 0, &PLOG), 1, &end), 0);
	assert_true(simdisk_blocked_cnt(f->sim) - blocked_cnt < CNT / 8);
	bury(f);
	simdisk_set_fate(f->sim, SIMDISK_LOSE);
	simdisk_crash(f->sim, 1);
	open_ok(f);
	for (uint32_t i = 0; i < CNT; i++)
		assert_int_equal(plog_ok(f, i, &PLOG)->next_offset, i ? 2 : 1);
}

/* The segment syncs that wait for the only thread of a pool. */
static struct {
	struct disk_req *v[CNT];
	unsigned cnt;
	const struct disk_ops *real;
} queued;

static int queue_sync(struct disk *d, struct disk_req *req)
{
	if (req->op != DISK_OP_SYNC_SEGMENT)
		return queued.real->submit(d, req);
	queued.v[queued.cnt++] = req;
	return 0;
}

static void test_waiting_for_a_thread_is_no_stall(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = PLOG;
	struct disk_ops ops = *f->d->ops;

	f->config.stall_ms = 2000;
	config.is_users = true;
	open_ok(f);
	tick(f, 1);
	for (uint32_t i = 0; i < CNT; i++)
		assert_int_equal(append(f, plog_ok(f, i, &config), "line\n"), 0);
	queued.real = f->d->ops;
	ops.submit = queue_sync;
	f->d->ops = &ops;
	for (uint32_t i = 0; i < CNT; i++)
		assert_int_equal(store_fsync(f->s, plog_ok(f, i, &config), NOW, i), -EINPROGRESS);
	store_kick(f->s);
	/* Many run at once, but they leave threads for other requests. */
	assert_in_range(queued.cnt, 16, 48);
	for (unsigned i = 0; i < CNT; i++) {
		assert_false(store_is_stalled(f->s));
		/* The last sync does hang. */
		for (unsigned k = 0; i == CNT - 1 && !store_is_stalled(f->s); k++) {
			assert_true(k < 30);
			tick(f, 100);
		}
		assert_int_equal(queued.real->submit(f->d, queued.v[i]), 0);
		pump(f);
		tick(f, 250);
	}
	f->d->ops = queued.real;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_idle_logs_are_closed_in_slices),
		CASE(test_a_lack_of_descriptors_starts_background_syncs),
		CASE(test_the_journal_is_replayed_into_many_directories),
		CASE(test_a_truncation_syncs_the_journaled_logs_in_parallel),
		CASE(test_waiting_for_a_thread_is_no_stall),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
