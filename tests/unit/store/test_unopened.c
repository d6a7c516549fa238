/*
 * What the store tells of logs that are not open: whenever it tells their ends, opening them finds
 * the same; and what was synced, or a clean stop has seen, is told.
 */
#include "store/replica/copy.h"
#include "store/store_impl.h"
#include "tests/lib/fixtures/store_fixture.h"

#include <sys/uio.h>

#define SEEDS 600
#define PARTS 4U

static bool ends(struct fixture *f, uint32_t partition, int64_t *ret_end)
{
	int64_t start = -1;

	return store_ends(f->s, "orders", ID, partition, &start, ret_end);
}

static void assert_end(struct fixture *f, uint32_t partition, int64_t want)
{
	int64_t end = -1;

	assert_true(ends(f, partition, &end));
	assert_int_equal(end, want);
	assert_int_equal(plog_ok(f, partition, &PLOG)->next_offset, want);
}

static void two_lines(struct fixture *f)
{
	struct plog *p;

	open_ok(f);
	tick(f, 1);
	p = plog_ok(f, 0, &PLOG);
	assert_int_equal(append(f, p, "one\n"), 0);
	assert_int_equal(append(f, p, "two\n"), 0);
}

/* What nobody syncs is synced in place at an age, and the checkpoint tells it. */
static void settle(struct fixture *f)
{
	tick(f, 31000);
	tick(f, 6000);
	tick(f, 1);
}

static void test_a_clean_stop_tells_the_ends(void **state)
{
	struct fixture *f = *state;

	two_lines(f);
	close_ok(f);
	open_ok(f);
	assert_end(f, 0, 2);
	assert_end(f, 1, 0);
}

/* Also where it was another life that had it open, and that is killed, too. */
static void test_a_kill_leaves_the_ends_of_what_was_synced(void **state)
{
	struct fixture *f = *state;

	two_lines(f);
	settle(f);
	for (unsigned i = 0; i < 2; i++) {
		simdisk_kill(f->sim);
		bury(f);
		open_ok(f);
	}
	assert_end(f, 0, 2);
}

static void test_what_was_not_synced_is_looked_for(void **state)
{
	struct fixture *f = *state;
	struct iovec iov = { (void *)"three\n", 6 };
	struct plog_appended a;
	int64_t end;

	for (unsigned late = 0; late < 2; late++) {
		two_lines(f);
		settle(f);
		assert_int_equal(store_append_lines(f->s, plog_ok(f, 0, &PLOG), NOW, &iov, 1, 6, 1,
						    NULL, late, &a),
				 0);
		simdisk_kill(f->sim);
		bury(f);
		open_ok(f);
		assert_false(ends(f, 0, &end));
		assert_int_equal(plog_ok(f, 0, &PLOG)->next_offset, 3 * (late + 1));
		close_ok(f);
	}
}

static void test_a_file_that_is_shorter_is_looked_at(void **state)
{
	struct fixture *f = *state;
	int64_t end;
	int fd;

	two_lines(f);
	settle(f);
	simdisk_kill(f->sim);
	bury(f);
	assert_int_equal(disk_open(f->d, "orders-0/00000000000000000000.data", 0, &fd), 0);
	assert_int_equal(disk_truncate(f->d, fd, 5), 0);
	assert_int_equal(disk_close(f->d, fd), 0);
	open_ok(f);
	assert_false(ends(f, 0, &end));
}

static void test_of_an_open_log_nothing_is_told(void **state)
{
	struct fixture *f = *state;
	int64_t end;

	two_lines(f);
	assert_false(ends(f, 0, &end));
}

static uint64_t next(uint64_t *seed)
{
	*seed = *seed * 6364136223846793005U + 1442695040888963407U;
	return *seed >> 33;
}

/* One thing happens: lines of several kinds, an fsync, time. */
static void act(struct fixture *f, uint64_t *seed)
{
	struct plog *p = plog_ok(f, (uint32_t)(next(seed) % PARTS), &PLOG);
	char line[700];
	struct iovec iov = { line, 1 + next(seed) % sizeof(line) };
	struct plog_appended a;

	memset(line, 'x', sizeof(line));
	line[iov.iov_len - 1] = '\n';
	switch (next(seed) % 6) {
	case 0:
	case 1:
	case 2:
		assert_int_equal(store_append_lines(f->s, p, NOW, &iov, 1, iov.iov_len, 1, NULL,
						    next(seed) % 2, &a),
				 0);
		break;
	case 3:
		if (store_fsync(f->s, p, NOW, 1) == -EINPROGRESS && next(seed) % 2)
			pump(f);
		break;
	case 4:
		tick(f, (int64_t)(next(seed) % 3) * 16000 + 6);
		break;
	case 5:
		pump(f);
		break;
	}
}

static void compare(struct fixture *f, unsigned *told)
{
	for (uint32_t i = 0; i < PARTS; i++) {
		int64_t start = -1, end = -1;
		bool is_told = store_ends(f->s, "orders", ID, i, &start, &end);
		struct plog *p = plog_ok(f, i, &PLOG);

		if (!is_told)
			continue;
		assert_int_equal(start, p->start_offset);
		assert_int_equal(end, p->next_offset);
		*told += end > 0;
	}
}

static void test_what_is_told_is_what_opening_finds(void **state)
{
	struct fixture *f = *state;
	unsigned told[3] = { 0 }, how = 0; /* a clean stop, a kill, a power loss */

	for (uint64_t s = 1; s <= SEEDS; s++) {
		uint64_t seed = s;

		open_ok(f);
		compare(f, &told[how]);
		how = (unsigned)(next(&seed) % 3);
		for (uint64_t n = next(&seed) % 24; n; n--)
			act(f, &seed);
		assert_int_equal(f->failed, 0);
		if (how == 0) {
			close_ok(f);
		} else {
			if (how == 1)
				simdisk_kill(f->sim);
			else
				simdisk_crash(f->sim, s);
			bury(f);
		}
	}
	for (unsigned i = 0; i < 3; i++)
		assert_true(told[i] > 0);
}

/* Nobody has used it yet, so there is nothing to be read: that needs no directory. */
static void test_an_unused_partition_is_read_without_room(void **state)
{
	struct fixture *f = *state;
	struct disk_stat st;
	struct plog *p;

	f->config.reserve_bytes = 0;
	open_ok(f);
	tick(f, 1);
	assert_int_equal(append(f, plog_ok(f, 0, &PLOG), "line\n"), 0);
	pump(f);
	simdisk_fill_after(f->sim, 0, true);
	for (unsigned life = 0; life < 2; life++) {
		for (uint32_t i = 1; i < 100; i++) {
			p = plog_ok(f, i, &PLOG);
			assert_int_equal(p->start_offset, 0);
			assert_int_equal(p->next_offset, 0);
		}
		assert_int_equal(append(f, p, "line\n"), -ENOSPC);
		for (unsigned i = 0; i < 10; i++)
			tick(f, 5000);
		assert_int_equal(f->failed, 0);
		assert_int_equal(disk_stat(f->d, "orders-99", &st), -ENOENT);
		if (life)
			break;
		simdisk_kill(f->sim);
		bury(f);
		open_ok(f);
	}
	simdisk_fill_after(f->sim, ~0ULL, false);
	assert_int_equal(append(f, p, "line\n"), 0);
	assert_int_equal(store_fsync(f->s, p, NOW, 1), -EINPROGRESS);
	pump(f);
	assert_int_equal(f->synced, 1);
	close_ok(f);
	open_ok(f);
	assert_int_equal(plog_ok(f, 99, &PLOG)->next_offset, 1);
	assert_int_equal(plog_ok(f, 98, &PLOG)->next_offset, 0);
	assert_int_equal(disk_stat(f->d, "orders-98", &st), 0);
}

static const struct disk_ops *real_ops;

static int open_without_room(struct disk *d, const char *path, unsigned flags, int *ret_fd)
{
	bool is_id = (flags & DISK_CREATE) && strstr(path, "/partition.metadata");

	return is_id ? -ENOSPC : real_ops->open(d, path, flags, ret_fd);
}

/* There was room for the directory, and none for what says whose it is. */
static void test_an_unused_partition_is_deleted_with_its_directory(void **state)
{
	struct fixture *f = *state;
	struct disk_ops ops;
	struct disk_stat st;

	open_ok(f);
	tick(f, 1);
	real_ops = f->d->ops;
	ops = *real_ops;
	ops.open = open_without_room;
	f->d->ops = &ops;
	plog_ok(f, 0, &PLOG);
	assert_int_equal(disk_stat(f->d, "orders-0", &st), 0);
	f->d->ops = real_ops;
	assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
	assert_int_equal(disk_stat(f->d, "orders-0", &st), -ENOENT);
	close_ok(f);
	assert_true(open_ok(f).clean);
}

static bool knows_all(void *ctx, const uint8_t topic_id[16], uint32_t partition)
{
	return true;
}

static bool is_orders(void *ctx, const char *topic, uint8_t ret_id[16])
{
	memcpy(ret_id, ID, 16);
	return !strcmp(topic, "orders");
}

/* A start with a hundred thousand of them would take seconds. */
static void test_directories_are_not_looked_into_after_a_clean_stop(void **state)
{
	struct fixture *f = *state;
	uint64_t before;

	open_ok(f);
	for (uint32_t i = 0; i < 50; i++)
		assert_int_equal(append(f, plog_ok(f, i, &PLOG), "line\n"), 0);
	close_ok(f);
	open_ok(f);
	before = simdisk_call_cnt(f->sim);
	assert_int_equal(store_sweep(f->s, &(struct store_sweeper){ .is_known = knows_all,
								    .is_named = is_orders }),
			 0);
	assert_true(simdisk_call_cnt(f->sim) - before < 10);
}

static void copy_first_segment(struct fixture *f, const char *dir)
{
	static const char *const suffixes[] = { "meta", "data" };

	for (unsigned i = 0; i < ARRAY_CNT(suffixes); i++) {
		char path[64], bytes[8192];
		struct disk_stat st;
		int fd;

		snprintf(path, sizeof(path), "orders-0/%020d.%s", 0, suffixes[i]);
		assert_int_equal(disk_stat(f->d, path, &st), 0);
		st.size = MIN((size_t)st.size, sizeof(bytes));
		assert_int_equal(disk_open(f->d, path, DISK_RDONLY, &fd), 0);
		assert_int_equal(disk_read_full(f->d, fd, bytes, st.size, 0), 0);
		assert_int_equal(disk_close(f->d, fd), 0);
		snprintf(path, sizeof(path), "%s/%020d.%s", dir, 0, suffixes[i]);
		assert_int_equal(disk_open(f->d, path, DISK_CREATE, &fd), 0);
		assert_int_equal(disk_write(f->d, fd, bytes, st.size, 0), 0);
		assert_int_equal(disk_fsync(f->d, fd), 0);
		assert_int_equal(disk_close(f->d, fd), 0);
	}
	assert_int_equal(disk_sync_dir(f->d, dir), 0);
	assert_int_equal(disk_sync_dir(f->d, "."), 0);
}

/* One of the copies is listed before the partition's own directory. */
static void test_a_copied_directory_does_not_divert_the_journal(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	open_ok(f);
	assert_int_equal(disk_mkdir(f->d, "backup-0"), 0);
	assert_int_equal(append(f, plog_ok(f, 0, &PLOG), "line\n"), 0);
	assert_int_equal(disk_mkdir(f->d, "saved-0"), 0);
	close_ok(f);
	copy_first_segment(f, "backup-0");
	copy_first_segment(f, "saved-0");
	open_ok(f);
	tick(f, 1);
	p = plog_ok(f, 0, &PLOG);
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(append(f, p, "line\n"), 0);
		assert_int_equal(store_fsync(f->s, p, NOW, i), -EINPROGRESS);
		pump(f);
	}
	bury(f);
	simdisk_set_fate(f->sim, SIMDISK_LOSE);
	simdisk_crash(f->sim, 1);
	open_ok(f);
	assert_int_equal(plog_ok(f, 0, &PLOG)->next_offset, 4);
}

/* Partition 0 is deleted completely. The power fails before partition 1 is renamed. */
static void test_a_moved_replica_returns_after_a_power_loss(void **state)
{
	struct fixture *f = *state;

	open_ok(f);
	for (uint32_t i = 0; i < 2000; i++)
		assert_int_equal(append(f, plog_ok(f, i % 2, &PLOG), "line\n"), 0);
	close_ok(f);
	open_ok(f);
	for (uint32_t i = 0; i < 2; i++)
		assert_int_equal(store_forget_log(f->s, plog_ok(f, i, &PLOG)), 0);
	assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
	tick(f, 1);
	simdisk_crash(f->sim, 1);
	bury(f);
	open_ok(f);
	assert_int_equal(plog_ok(f, 0, &PLOG)->next_offset, 0);
	assert_int_equal(plog_ok(f, 1, &PLOG)->next_offset, 1000);
}

static int reject_rename(struct disk *d, const char *from, const char *to)
{
	return -ENOSPC;
}

static void test_a_deletion_resumes_after_a_full_disk(void **state)
{
	struct fixture *f = *state;
	const struct disk_ops *real = f->d->ops;
	struct disk_ops full = *real;
	struct disk_stat st;

	open_ok(f);
	assert_int_equal(append(f, plog_ok(f, 0, &PLOG), "line\n"), 0);
	tick(f, 1);
	full.rename = reject_rename;
	f->d->ops = &full;
	assert_int_equal(store_delete(f->s, "orders", ID, 0), -ENOSPC);
	tick(f, 1000);
	f->d->ops = real;
	assert_int_equal(disk_stat(f->d, "orders-0", &st), 0);
	tick(f, 1000);
	assert_int_equal(disk_stat(f->d, "orders-0", &st), -ENOENT);
}

static bool is_not_first(void *ctx, const uint8_t topic_id[16], uint32_t partition)
{
	return partition;
}

static bool is_deleted(void *ctx, const char *topic, const uint8_t id[16], uint32_t partition)
{
	return true;
}

/* Partition 0 has moved to another broker. */
static void sweep_first(struct fixture *f)
{
	const struct store_sweeper sweeper = { .is_known = is_not_first,
					       .is_named = is_orders,
					       .is_deleted = is_deleted };

	assert_int_equal(store_sweep(f->s, &sweeper), 0);
}

static void append_synced(struct fixture *f, uint32_t partition, const char *line, unsigned cnt)
{
	struct plog *p = plog_ok(f, partition, &PLOG);

	while (cnt--) {
		unsigned before = f->synced;

		assert_int_equal(append(f, p, line), 0);
		assert_int_equal(store_fsync(f->s, p, NOW, 1), -EINPROGRESS);
		while (f->synced == before)
			tick(f, 1);
	}
}

static void open_supervised(struct fixture *f)
{
	f->config.kept_len = store_kept_len(PARTS);
	f->config.kept = test_calloc(1, f->config.kept_len);
	open_ok(f);
}

/* The next process continues in the same journal. */
static void kill_process(struct fixture *f)
{
	simdisk_kill(f->sim);
	bury(f);
	assert_true(open_ok(f).goes_on);
}

static void lose_power(struct fixture *f)
{
	simdisk_set_fate(f->sim, SIMDISK_LOSE);
	simdisk_crash(f->sim, 1);
	bury(f);
	test_free(f->config.kept);
	f->config.kept = NULL;
	open_ok(f);
}

static void test_a_replica_returns_after_a_kill_during_its_move(void **state)
{
	struct fixture *f = *state;
	const uint8_t *data;
	size_t len;

	open_supervised(f);
	append_synced(f, 0, "old\n", 10);
	kill_process(f);
	sweep_first(f);
	for (unsigned i = 0; i < 10; i++)
		assert_int_equal(append(f, plog_ok(f, 0, &PLOG), "new\n"), 0);
	assert_int_equal(store_settle_log(f->s, plog_ok(f, 0, &PLOG)), 0);
	lose_power(f);
	data = simdisk_bytes(f->sim, "orders-0/00000000000000000000.data", &len);
	assert_true(len == 40 && !memmem(data, len, "old", 3));
}

/* Partition 1 is not open when the sweep restarts the journal. */
static void test_a_second_kill_finds_the_restarted_journal(void **state)
{
	struct fixture *f = *state;

	open_supervised(f);
	append_synced(f, 0, "old\n", 25);
	append_synced(f, 1, "one\n", 3);
	kill_process(f);
	sweep_first(f);
	kill_process(f);
	/* A block number of the old journal would let the new one drop this partition's entries. */
	assert_true(store_part_find(f->s, ID, 1)->ring_first == NO_BLOCK);
	append_synced(f, 1, "two\n", 3);
	ckpt_begin(&f->s->checkpoint);
	pump(f);
	append_synced(f, 1, "end\n", 2);
	lose_power(f);
	assert_int_equal(plog_ok(f, 1, &PLOG)->next_offset, 8);
	assert_int_equal(plog_damaged(plog_ok(f, 1, &PLOG)), 0);
}

static void test_a_swept_replica_leaves_no_end_in_the_checkpoint(void **state)
{
	struct fixture *f = *state;

	two_lines(f);
	close_ok(f);
	open_supervised(f);
	sweep_first(f);
	plog_ok(f, 0, &PLOG);
	kill_process(f);
	assert_int_equal(plog_ok(f, 0, &PLOG)->next_offset, 0);
	lose_power(f);
}

/* The broker deletes an open replica in several steps, and the sweep can come between them. */
static void test_the_sweep_leaves_an_open_replica_to_its_owner(void **state)
{
	struct fixture *f = *state;
	struct disk_stat st;
	struct plog *p;

	two_lines(f);
	p = plog_ok(f, 0, &PLOG);
	sweep_first(f);
	assert_int_equal(store_settle_log(f->s, p), 0);
	assert_int_equal(disk_stat(f->d, "orders-0", &st), 0);
	assert_int_equal(store_forget_log(f->s, p), 0);
	assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
	assert_int_equal(disk_stat(f->d, "orders-0", &st), -ENOENT);
}

static void test_the_sweep_leaves_a_recovering_replica_to_its_owner(void **state)
{
	struct fixture *f = *state;
	struct disk_stat st;
	struct plog *p;

	two_lines(f);
	settle(f);
	simdisk_kill(f->sim);
	bury(f);
	open_ok(f);
	assert_int_equal(store_plog_begin(f->s, "orders", ID, 0, &PLOG, 1, &p), -EINPROGRESS);
	sweep_first(f);
	assert_int_equal(disk_stat(f->d, "orders-0", &st), 0);
	assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
	pump(f);
	assert_int_equal(disk_stat(f->d, "orders-0", &st), -ENOENT);
}

static void count_unknown(void *ctx, const char *dir)
{
	++*(unsigned *)ctx;
}

static void test_startup_removes_only_renamed_directories(void **state)
{
	struct fixture *f = *state;
	char truncated[256];
	const char *const renamed[] = { "t-0.0102abcd-0.gone", "a.b-12.0102abcd-12.gone",
					truncated };
	const char *const foreign[] = { "notes.gone", "orders-0.gone", "t-0.original-0.gone",
					"t-0.20260101-1.gone", "notes.20260101-1.gone" };
	unsigned unknown_cnt = 0;
	const struct store_sweeper sweeper = { .ctx = &unknown_cnt, .on_unknown = count_unknown };
	struct disk_stat st;

	snprintf(truncated, sizeof(truncated), "%0220d.0102abcd-7.gone", 0);
	open_ok(f);
	for (unsigned i = 0; i < ARRAY_CNT(renamed); i++)
		assert_int_equal(disk_mkdir(f->d, renamed[i]), 0);
	for (unsigned i = 0; i < ARRAY_CNT(foreign); i++)
		assert_int_equal(disk_mkdir(f->d, foreign[i]), 0);
	assert_int_equal(store_sweep(f->s, &sweeper), 0);
	for (unsigned i = 0; i < 5; i++)
		tick(f, 100);
	for (unsigned i = 0; i < ARRAY_CNT(renamed); i++)
		assert_int_equal(disk_stat(f->d, renamed[i], &st), -ENOENT);
	for (unsigned i = 0; i < ARRAY_CNT(foreign); i++)
		assert_int_equal(disk_stat(f->d, foreign[i], &st), 0);
	assert_int_equal(unknown_cnt, ARRAY_CNT(foreign));
}

static bool has_no_name(void *ctx, const char *topic, uint8_t id[16])
{
	return false;
}

/* A power loss can leave values, but neither a header nor a topic ID. */
static void test_records_without_an_owner_are_reported(void **state)
{
	struct fixture *f = *state;
	unsigned unknown_cnt = 0;
	const struct store_sweeper sweeper = { .ctx = &unknown_cnt,
					       .is_named = has_no_name,
					       .on_unknown = count_unknown };
	int fd;

	open_ok(f);
	assert_int_equal(disk_mkdir(f->d, "lost-0"), 0);
	assert_int_equal(disk_open(f->d, "lost-0/00000000000000000000.data", DISK_CREATE, &fd), 0);
	assert_int_equal(store_sweep(f->s, &sweeper), 0);
	assert_int_equal(unknown_cnt, 0);
	assert_int_equal(disk_write(f->d, fd, "one\n", 4, 0), 0);
	assert_int_equal(disk_close(f->d, fd), 0);
	assert_int_equal(store_sweep(f->s, &sweeper), 0);
	assert_int_equal(unknown_cnt, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_a_clean_stop_tells_the_ends),
		CASE(test_a_kill_leaves_the_ends_of_what_was_synced),
		CASE(test_what_was_not_synced_is_looked_for),
		CASE(test_a_file_that_is_shorter_is_looked_at),
		CASE(test_of_an_open_log_nothing_is_told),
		CASE(test_what_is_told_is_what_opening_finds),
		CASE(test_an_unused_partition_is_read_without_room),
		CASE(test_an_unused_partition_is_deleted_with_its_directory),
		CASE(test_directories_are_not_looked_into_after_a_clean_stop),
		CASE(test_a_copied_directory_does_not_divert_the_journal),
		CASE(test_a_moved_replica_returns_after_a_power_loss),
		CASE(test_a_deletion_resumes_after_a_full_disk),
		CASE(test_a_replica_returns_after_a_kill_during_its_move),
		CASE(test_a_second_kill_finds_the_restarted_journal),
		CASE(test_a_swept_replica_leaves_no_end_in_the_checkpoint),
		CASE(test_the_sweep_leaves_an_open_replica_to_its_owner),
		CASE(test_the_sweep_leaves_a_recovering_replica_to_its_owner),
		CASE(test_startup_removes_only_renamed_directories),
		CASE(test_records_without_an_owner_are_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
