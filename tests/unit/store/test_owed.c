/*
 * Lines that are owed a description: what an fsync, a stop and a start make of them.
 */
#include "store/store_impl.h"
#include "tests/lib/fixtures/store_fixture.h"

#define META "orders-0/00000000000000000000.meta"

static struct plog *begin(struct fixture *f)
{
	struct plog *p;

	open_ok(f);
	tick(f, 1);
	p = plog_ok(f, 0, &PLOG);
	/* The first fsync of a segment goes in place. */
	assert_int_equal(append(f, p, "first\n"), 0);
	assert_int_equal(store_fsync(f->s, p, NOW, 0), -EINPROGRESS);
	pump(f);
	assert_int_equal(f->synced, 1);
	return p;
}

static void append_late(struct fixture *f, struct plog *p, const char *line)
{
	struct iovec iov = { (void *)line, strlen(line) };
	struct plog_appended a;

	assert_int_equal(store_append_lines(f->s, p, NOW, &iov, 1, iov.iov_len, 1, NULL, true, &a),
			 0);
}

/* Lines "line 1", "line 2", … each with its fsync. */
static void fsync_lines(struct fixture *f, struct plog *p, unsigned cnt)
{
	unsigned before = f->synced;

	for (unsigned i = 1; i <= cnt; i++) {
		char line[16];

		snprintf(line, sizeof(line), "line %u\n", i);
		append_late(f, p, line);
		assert_int_equal(store_fsync(f->s, p, NOW, i), -EINPROGRESS);
		pump(f);
	}
	assert_int_equal(f->synced - before, cnt);
}

static void check_lines(struct plog *p, unsigned cnt)
{
	char wanted[256] = "first\n", got[256];
	size_t len = 6;
	uint64_t next;

	for (unsigned i = 1; i <= cnt; i++)
		len += (size_t)snprintf(wanted + len, sizeof(wanted) - len, "line %u\n", i);
	assert_int_equal(p->next_offset, cnt + 1);
	assert_int_equal(p->end_pos, len);
	for (uint64_t pos = 0; pos < len;) {
		struct plog_extent e;

		assert_int_equal(plog_extent(p, pos, len - pos, &e, &next), 0);
		assert_int_equal(plog_extent_read(p, &e, got + pos), 0);
		pos += e.len;
	}
	assert_memory_equal(got, wanted, len);
	for (unsigned i = 0; i <= cnt; i++) {
		const struct batch *b;

		assert_int_equal(plog_batch(p, i, &b), 0);
		assert_int_equal(b->head.base_offset, i);
	}
}

static size_t meta_len(struct fixture *f)
{
	size_t len = 0;

	assert_non_null(simdisk_bytes(f->sim, META, &len));
	return len;
}

static void empty_journal(struct fixture *f)
{
	int fd;

	assert_int_equal(disk_open(f->d, "journal", 0, &fd), 0);
	assert_int_equal(disk_truncate(f->d, fd, 0), 0);
	assert_int_equal(disk_close(f->d, fd), 0);
}

static void test_an_fsync_describes_what_is_owed(void **state)
{
	struct fixture *f = *state;
	struct plog *p = begin(f);
	size_t len = meta_len(f);

	append_late(f, p, "line 1\n");
	assert_true(plog_owes(p));
	assert_int_equal(meta_len(f), len);
	assert_int_equal(store_fsync(f->s, p, NOW, 1), -EINPROGRESS);
	pump(f);
	assert_int_equal(f->synced, 2);
	assert_false(plog_owes(p));
	assert_int_equal(meta_len(f), len + FORMAT_BATCH_LEN);
	assert_int_equal(f->s->describing.debts.free_cnt, DEBT_SLOT_CNT);
	check_lines(p, 1);
}

static void test_fsynced_lines_survive_a_power_loss(void **state)
{
	struct fixture *f = *state;
	struct plog *p = begin(f);

	fsync_lines(f, p, 5);
	bury(f);
	simdisk_set_fate(f->sim, SIMDISK_LOSE);
	simdisk_crash(f->sim, 1);
	open_ok(f);
	check_lines(plog_ok(f, 0, &PLOG), 5);
}

/* The journal is not needed for what a process that dies leaves. */
static void test_a_kill_without_the_journal_loses_no_line(void **state)
{
	struct fixture *f = *state;
	struct plog *p = begin(f);

	fsync_lines(f, p, 5);
	append_late(f, p, "line 6\n");
	bury(f);
	simdisk_kill(f->sim);
	empty_journal(f);
	open_ok(f);
	check_lines(plog_ok(f, 0, &PLOG), 6);
	assert_int_equal(f->s->describing.debts.free_cnt, DEBT_SLOT_CNT);
}

/* It may fail, and then the next one knows of them. */
static void check_start_that_fails(int err)
{
	unsigned failed = 0;

	for (unsigned nth = 1; nth <= 40; nth++) {
		struct store_open_report rep;
		struct fixture *f;
		void *one = NULL;
		int r;

		assert_int_equal(setup(&one), 0);
		f = one;
		append_late(f, begin(f), "line 1\n");
		bury(f);
		simdisk_kill(f->sim);
		simdisk_fail(f->sim, nth, 1, err);
		r = store_open(f->d, &f->config, NOW, &f->s, &rep);
		simdisk_fail(f->sim, 0, 0, 0);
		failed += r == err;
		if (r)
			open_ok(f);
		check_lines(plog_ok(f, 0, &PLOG), 1);
		assert_int_equal(teardown(&one), 0);
	}
	assert_true(failed > 5);
}

static void test_a_start_without_descriptors_loses_no_line(void **state)
{
	(void)state;
	check_start_that_fails(-EMFILE);
}

static void test_a_start_that_meets_an_error_loses_no_line(void **state)
{
	(void)state;
	check_start_that_fails(-EIO);
}

/* The rest of it still vouches. */
static void test_owed_lines_outlive_a_cut_of_the_file_behind_them(void **state)
{
	struct fixture *f = *state;
	int fd;

	append_late(f, begin(f), "line 1\n");
	bury(f);
	simdisk_kill(f->sim);
	assert_int_equal(disk_open(f->d, "debts", 0, &fd), 0);
	assert_int_equal(disk_truncate(f->d, fd, DEBT_FILE_LEN / 2), 0);
	assert_int_equal(disk_close(f->d, fd), 0);
	open_ok(f);
	check_lines(plog_ok(f, 0, &PLOG), 1);
}

static void test_a_line_without_a_free_slot_is_described(void **state)
{
	struct fixture *f = *state;
	struct plog *p = begin(f);

	while (f->s->describing.debts.free_cnt)
		assert_true(debt_take(&f->s->describing.debts) >= 0);
	append_late(f, p, "line 1\n");
	assert_false(plog_owes(p));
	check_lines(p, 1);
}

static void test_a_deleted_partition_gives_its_slot_back(void **state)
{
	struct fixture *f = *state;
	struct plog *p = begin(f);

	append_late(f, p, "line 1\n");
	assert_int_equal(f->s->describing.debts.free_cnt, DEBT_SLOT_CNT - 1);
	assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
	for (unsigned i = 0; i < 5; i++)
		tick(f, 100);
	assert_int_equal(f->s->describing.debts.free_cnt, DEBT_SLOT_CNT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_an_fsync_describes_what_is_owed),
		CASE(test_fsynced_lines_survive_a_power_loss),
		CASE(test_a_kill_without_the_journal_loses_no_line),
		CASE(test_a_start_without_descriptors_loses_no_line),
		CASE(test_a_start_that_meets_an_error_loses_no_line),
		CASE(test_owed_lines_outlive_a_cut_of_the_file_behind_them),
		CASE(test_a_line_without_a_free_slot_is_described),
		CASE(test_a_deleted_partition_gives_its_slot_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
