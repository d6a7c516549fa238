/*
 * Tests opening logs in the background. A helper thread recovers the log, with the same result as
 * if the owner thread had opened it. A concurrent deletion or shutdown must lose nothing.
 */
#include "tests/lib/fixtures/store_fixture.h"

/* The STORE_OPENED events received. */
struct opened {
	unsigned cnt;
	struct store_event last;
};

static struct opened wait_opened(struct fixture *f)
{
	struct opened o = { 0 };
	struct disk_req *req;
	struct store_event e;

	for (unsigned i = 0; i < 100; i++) {
		while ((req = disk_reap(f->d)))
			store_on_disk(f->s, req);
		for (store_next_event(f->s, &e); e.kind != STORE_NONE; store_next_event(f->s, &e)) {
			if (e.kind != STORE_OPENED)
				continue;
			o.cnt++;
			o.last = e;
		}
	}
	return o;
}

/* Appends three lines and kills the store, so that the last line needs recovery. */
static void killed_with_lines(struct fixture *f)
{
	struct plog *p;

	open_ok(f);
	tick(f, 1);
	p = plog_ok(f, 0, &PLOG);
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(append(f, p, "line\n"), 0);
	simdisk_kill(f->sim);
	bury(f);
	open_ok(f);
}

static int begin(struct fixture *f, const uint8_t id[16], uint64_t token, struct plog **ret)
{
	return store_plog_begin(f->s, "orders", id, 0, &PLOG, token, ret);
}

static void test_what_needs_no_recovery_is_there_at_once(void **state)
{
	struct fixture *f = *state;
	struct plog *p = NULL;

	open_ok(f);
	assert_int_equal(begin(f, ID, 7, &p), 0);
	assert_int_equal(append(f, p, "line\n"), 0);
	close_ok(f);
	open_ok(f);
	p = NULL;
	assert_int_equal(begin(f, ID, 7, &p), 0);
	assert_int_equal(p->next_offset, 1);
	assert_int_equal(wait_opened(f).cnt, 0);
}

static void test_after_a_kill_it_is_told_when_it_is_open(void **state)
{
	struct fixture *f = *state;
	struct plog *p = NULL;
	struct opened o;

	killed_with_lines(f);
	assert_int_equal(begin(f, ID, 7, &p), -EINPROGRESS);
	assert_null(p);
	o = wait_opened(f);
	assert_int_equal(o.cnt, 1);
	assert_int_equal(o.last.token, 7);
	assert_int_equal(o.last.err, 0);
	assert_int_equal(o.last.plog->next_offset, 3);
	assert_ptr_equal(o.last.plog, plog_ok(f, 0, &PLOG));
	assert_int_equal(append(f, o.last.plog, "line\n"), 0);
}

static void test_one_that_is_deleted_meanwhile_goes_after_that(void **state)
{
	struct fixture *f = *state;
	struct plog *p = NULL;
	struct opened o;

	killed_with_lines(f);
	assert_int_equal(begin(f, ID, 7, &p), -EINPROGRESS);
	assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
	/* A recreated topic cannot use the name until the pending open completes. */
	assert_int_equal(begin(f, OTHER_ID, 8, &p), -EAGAIN);
	o = wait_opened(f);
	assert_int_equal(o.cnt, 1);
	assert_int_equal(o.last.err, -ESTALE);
	assert_null(o.last.plog);
	assert_int_equal(begin(f, OTHER_ID, 8, &p), 0);
	assert_int_equal(p->next_offset, 0);
}

static void test_who_cannot_wait_gets_a_name_that_was_taken(void **state)
{
	struct fixture *f = *state;
	struct plog *p = NULL;

	killed_with_lines(f);
	assert_int_equal(begin(f, ID, 7, &p), -EINPROGRESS);
	assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
	assert_int_equal(store_plog(f->s, "orders", OTHER_ID, 0, &PLOG, true, &p), 0);
	assert_int_equal(p->next_offset, 0);
	assert_int_equal(append(f, p, "line\n"), 0);
	assert_int_equal(wait_opened(f).last.err, -ESTALE);
}

static void test_a_stop_meanwhile_loses_nothing(void **state)
{
	struct fixture *f = *state;
	struct plog *p = NULL;

	killed_with_lines(f);
	assert_int_equal(begin(f, ID, 7, &p), -EINPROGRESS);
	close_ok(f);
	open_ok(f);
	assert_int_equal(plog_ok(f, 0, &PLOG)->next_offset, 3);
}

static void test_a_kill_meanwhile_loses_nothing(void **state)
{
	struct fixture *f = *state;
	struct plog *p = NULL;

	for (unsigned i = 0; i < 8; i++) {
		killed_with_lines(f);
		assert_int_equal(begin(f, ID, 7, &p), -EINPROGRESS);
		simdisk_kill(f->sim);
		bury(f);
		open_ok(f);
		assert_int_equal(plog_ok(f, 0, &PLOG)->next_offset, 3 * (i + 1));
		simdisk_kill(f->sim);
		bury(f);
	}
}

/* A helper thread creates the directory of such a partition. */
#define HIGH 100

static struct plog *open_high(struct fixture *f, const uint8_t id[16])
{
	struct plog *p = NULL;
	struct opened o;

	assert_int_equal(store_plog_begin(f->s, "orders", id, HIGH, &PLOG, 7, &p), -EINPROGRESS);
	o = wait_opened(f);
	assert_true(o.cnt == 1 && o.last.token == 7 && !o.last.err);
	return o.last.plog;
}

static void test_a_creation_recovers_an_existing_directory(void **state)
{
	struct fixture *f = *state;

	open_ok(f);
	assert_int_equal(append(f, open_high(f, ID), "line\n"), 0);
	simdisk_kill(f->sim);
	bury(f);
	open_ok(f);
	assert_int_equal(open_high(f, ID)->next_offset, 1);
	store_delete_topic(f->s, "orders", ID, HIGH + 1);
	assert_int_equal(open_high(f, OTHER_ID)->next_offset, 0);
}

static void test_a_creation_on_a_full_disk_gives_an_empty_log(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	open_ok(f);
	simdisk_fill_after(f->sim, 0, true);
	p = open_high(f, ID);
	simdisk_fill_after(f->sim, UINT64_MAX, false);
	assert_int_equal(append(f, p, "line\n"), 0);
}

static void test_a_replica_returns_while_its_directory_is_created(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	open_ok(f);
	assert_int_equal(store_plog_begin(f->s, "orders", ID, HIGH, &PLOG, 7, &p), -EINPROGRESS);
	assert_int_equal(store_delete(f->s, "orders", ID, HIGH), 0);
	assert_int_equal(store_plog_begin(f->s, "orders", ID, HIGH, &PLOG, 7, &p), -EAGAIN);
	assert_int_equal(wait_opened(f).last.err, -ESTALE);
	assert_int_equal(append(f, open_high(f, ID), "line\n"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_what_needs_no_recovery_is_there_at_once),
		CASE(test_after_a_kill_it_is_told_when_it_is_open),
		CASE(test_one_that_is_deleted_meanwhile_goes_after_that),
		CASE(test_who_cannot_wait_gets_a_name_that_was_taken),
		CASE(test_a_creation_recovers_an_existing_directory),
		CASE(test_a_creation_on_a_full_disk_gives_an_empty_log),
		CASE(test_a_replica_returns_while_its_directory_is_created),
		CASE(test_a_stop_meanwhile_loses_nothing),
		CASE(test_a_kill_meanwhile_loses_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
