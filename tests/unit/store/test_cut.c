/*
 * Tests truncating a replica, and restarting it at a higher offset. tests/fault/sweep_copy.c covers
 * crashes during these operations.
 */
#include "store/log/plog_impl.h"
#include "store/replica/copy.h"
#include "tests/lib/fixtures/store_fixture.h"

static struct plog *open_both(struct fixture *f, bool kill)
{
	struct store_open_report rep;

	if (f->s && kill) {
		simdisk_kill(f->sim);
		bury(f);
	} else if (f->s) {
		close_ok(f);
	}
	rep = open_ok(f);
	assert_int_equal(rep.damaged, 0);
	return plog_ok(f, 0, &PLOG);
}

static void fill(struct fixture *f, struct plog *p, int32_t epoch, unsigned cnt)
{
	char line[64];

	p->leader_epoch = epoch;
	for (unsigned i = 0; i < cnt; i++) {
		snprintf(line, sizeof(line), "offset %lld of epoch %d\n", (long long)p->next_offset,
			 epoch);
		assert_int_equal(append(f, p, line), 0);
	}
}

/* Checks that each line names its offset and epoch: `before` below `from`, and then `after`. */
static void check_lines(struct plog *p, int64_t from, int32_t before, int32_t after)
{
	for (int64_t at = p->start_offset; at < p->next_offset; at++) {
		const struct batch *b;
		char want[64];
		int n = snprintf(want, sizeof(want), "offset %lld of epoch %d", (long long)at,
				 at < from ? before : after);

		assert_int_equal(plog_batch(p, at, &b), 0);
		assert_int_equal(b->recs[at - b->head.base_offset].value_len, n);
		assert_memory_equal(b->recs[at - b->head.base_offset].value, want, n);
	}
}

static int64_t cut(struct fixture *f, struct plog *p, int64_t offset)
{
	int64_t end = -1;

	assert_int_equal(store_cut(f->s, p, offset, &end), 0);
	assert_int_equal(p->next_offset, end);
	return end;
}

static void test_other_records_take_the_place(void **state)
{
	static const int64_t cuts[] = { 299, 240, 103, 1, 0 };
	struct fixture *f = *state;
	struct plog *p = open_both(f, false);
	int32_t epoch;

	for (unsigned i = 0; i < ARRAY_CNT(cuts); i++) {
		fill(f, p, 1, 300 - (unsigned)p->next_offset);
		check_lines(p, 300, 1, 1);
		assert_int_equal(cut(f, p, cuts[i]), cuts[i]);
		assert_int_equal(plog_epoch_before(p, cuts[i], &epoch), 0);
		assert_int_equal(epoch, cuts[i] ? 1 : -1);
		check_lines(p, 300, 1, 1);
		fill(f, p, 2, 150);
		check_lines(p, cuts[i], 1, 2);
		p = open_both(f, i % 2);
		assert_int_equal(p->next_offset, cuts[i] + 150);
		check_lines(p, cuts[i], 1, 2);
		assert_int_equal(cut(f, p, cuts[i]), cuts[i]);
	}
}

static void test_inside_of_a_batch_it_goes_whole(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_both(f, false);
	struct iovec iov = { "a\nb\nc\n", 6 };
	struct plog_appended a;

	fill(f, p, 0, 3);
	assert_int_equal(store_append_lines(f->s, p, NOW, &iov, 1, 6, 3, NULL, false, &a), 0);
	assert_int_equal(cut(f, p, 6), 6);
	assert_int_equal(cut(f, p, 9), 6);
	assert_int_equal(cut(f, p, 5), 3);
	assert_int_equal(store_cut(f->s, p, -1, &a.base_offset), -ESTALE);
}

/* Cached batches, exports and lookups must not survive a truncation. */
static void test_nothing_remembers_what_was_cut(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_both(f, false);
	const struct batch *batch;
	struct plog_extent e;
	uint64_t next_pos;
	int64_t next;
	struct buf b;
	char got[64];

	buf_init(&b);
	fill(f, p, 1, 20);
	assert_int_equal(store_export(f->s, p, 10, 0, &b, &next), 0);
	check_lines(p, 20, 1, 1);
	cut(f, p, 5);
	assert_int_equal(append(f, p, "a longer line than those that were here before\n"), 0);
	fill(f, p, 2, 14);
	buf_reset(&b);
	assert_int_equal(store_export(f->s, p, 11, 0, &b, &next), 0);
	assert_int_equal(next, 12);
	assert_int_equal(plog_batch(p, 5, &batch), 0);
	assert_int_equal(batch->recs[0].value_len, 46);
	assert_int_equal(plog_batch(p, 12, &batch), 0);
	assert_memory_equal(batch->recs[0].value, "offset 12 of epoch 2", 20);
	assert_int_equal(plog_extent(p, p->end_pos - 21, 21, &e, &next_pos), 0);
	assert_int_equal(plog_extent_read(p, &e, got), 0);
	assert_memory_equal(got, "offset 19 of epoch 2\n" + (21 - e.len), e.len);
	buf_fini(&b);
}

static void test_who_walks_along_meets_what_took_the_place(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_both(f, false);
	const struct batch *b;

	fill(f, p, 1, 20);
	for (int64_t at = 0; at < 10; at++)
		assert_int_equal(plog_batch(p, at, &b), 0);
	cut(f, p, 10);
	fill(f, p, 2, 10);
	assert_int_equal(plog_batch(p, 10, &b), 0);
	assert_memory_equal(b->recs[0].value, "offset 10 of epoch 2", 20);
}

static void test_who_holds_a_segment_reads_no_more_of_it(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_both(f, false);
	struct segment *seg;
	struct plog_extent e;
	uint64_t next, pos;

	fill(f, p, 1, 300);
	seg = plog_active(p);
	assert_true(seg->base_offset > 10);
	pos = seg->base_pos;
	segment_hold(seg);
	cut(f, p, 10);
	assert_int_equal(plog_extent(p, pos, 10, &e, &next), -ENODATA);
	assert_int_equal(plog_extent_held(seg, pos, 10, &e), -ENXIO);
	fill(f, p, 2, 290);
	assert_int_equal(plog_extent_held(seg, pos, 10, &e), -ENXIO);
	assert_int_equal(plog_extent(p, pos, 10, &e, &next), 0);
	assert_true(e.seg != seg);
	segment_unhold(seg);
}

static void test_fsyncs_that_wait_are_answered(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_both(f, false), *q = plog_ok(f, 1, &PLOG);

	tick(f, 1);
	for (unsigned i = 0; i < 5; i++) {
		fill(f, p, 1, 10);
		fill(f, q, 1, 10);
		f->synced = 0;
		assert_int_equal(store_fsync(f->s, p, NOW, 1), -EINPROGRESS);
		if (i % 2)
			store_kick(f->s);
		assert_int_equal(store_fsync(f->s, p, NOW, 2), -EINPROGRESS);
		assert_int_equal(store_fsync(f->s, q, NOW, 3), -EINPROGRESS);
		cut(f, p, p->next_offset - 5);
		assert_int_equal(store_fsync(f->s, p, NOW, 4), 0);
		pump(f);
		assert_int_equal(f->synced, 3);
	}
	simdisk_crash(f->sim, 1);
	bury(f);
	p = open_both(f, false);
	assert_int_equal(p->next_offset, 25);
	assert_int_equal(plog_ok(f, 1, &PLOG)->next_offset, 50);
}

static void test_a_log_begins_anew_further_on(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_both(f, false);
	struct plog_extent e;
	uint64_t next;

	fill(f, p, 1, 300);
	f->raised = 0;
	assert_int_equal(store_restart_log(f->s, p, 1000, 50000), 0);
	pump(f);
	assert_int_equal(f->raised, 1);
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(p->start_offset, 1000);
		assert_int_equal(p->next_offset, 1000);
		assert_int_equal(p->end_pos, 50000);
		assert_int_equal(plog_extent(p, 49999, 10, &e, &next), -ESTALE);
		p = open_both(f, i == 1);
	}
	fill(f, p, 2, 200);
	check_lines(p, 0, 2, 2);
	assert_int_equal(cut(f, p, 1000), 1000);
	p = open_both(f, true);
	assert_int_equal(p->start_offset, 1000);
	assert_int_equal(p->next_offset, 1000);
}

static void test_new_starts_share_a_checkpoint(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_both(f, false), *other = plog_ok(f, 1, &PLOG);
	struct store_stats before, after;

	store_stats(f->s, &before);
	assert_int_equal(store_restart_log_soon(f->s, p, 1000, 0), 0);
	assert_int_equal(store_restart_log_soon(f->s, other, 2000, 0), 0);
	assert_false(store_is_start_saved(f->s, other));
	fill(f, p, 1, 1);
	assert_true(store_is_start_saved(f->s, other));
	assert_int_equal(store_save_start(f->s, other), 0);
	store_stats(f->s, &after);
	assert_int_equal(after.checkpoints, before.checkpoints + 1);
	assert_int_equal(open_both(f, true)->start_offset, 1000);
	assert_int_equal(plog_ok(f, 1, &PLOG)->next_offset, 2000);
}

/* Runs maintenance, and returns whether retention or compaction has changed a segment. */
static bool is_removed(struct fixture *f, struct plog *p)
{
	struct store_stats before, after;

	store_stats(f->s, &before);
	for (unsigned i = 0; i < 300; i++)
		tick(f, 100);
	store_stats(f->s, &after);
	return after.segments_cleaned > before.segments_cleaned ||
	       after.segments_deleted > before.segments_deleted;
}

static void test_what_may_be_cut_does_not_go_otherwise(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = PLOG;

	for (unsigned i = 0; i < 2; i++) {
		struct plog *p;
		struct record r = { .value = (const uint8_t *)"value",
				    .value_len = 5,
				    .key = (const uint8_t *)"key",
				    .key_len = 3,
				    .timestamp_ms = 1 };
		struct plog_appended a;
		int64_t second;

		config.compact = i;
		config.retention_ms = i ? -1 : 1000;
		if (!f->s)
			open_ok(f);
		p = plog_ok(f, i, &config);
		p->watermark = 0;
		for (unsigned k = 0; k < 200; k++)
			assert_int_equal(store_append_records(f->s, p, NOW, &r, 1, NULL, &a), 0);
		assert_false(is_removed(f, p));
		second = p->segs[1]->base_offset;
		p->watermark = second - 1;
		assert_false(is_removed(f, p));
		p->watermark = second + 1;
		p->is_unconfirmed = config.compact;
		if (config.compact)
			assert_false(is_removed(f, p));
		p->is_unconfirmed = false;
		assert_true(is_removed(f, p));
		assert_int_equal(i ? p->segs[1]->base_offset : p->start_offset, second);
		assert_int_equal(p->segs[1]->generation, 0);
		p->watermark = 200;
		assert_true(is_removed(f, p));
	}
}

static void test_an_empty_directory_joins_a_cluster(void **state)
{
	struct fixture *f = *state;
	struct store_open_report rep = open_ok(f);

	assert_memory_not_equal(rep.cluster_id, OTHER_ID, 16);
	plog_ok(f, 0, &PLOG);
	assert_int_equal(store_adopt_cluster(f->s, OTHER_ID), 0);
	assert_memory_equal(store_cluster_id(f->s), OTHER_ID, 16);
	simdisk_crash(f->sim, 1);
	bury(f);
	rep = open_ok(f);
	assert_memory_equal(rep.cluster_id, OTHER_ID, 16);
	fill(f, plog_ok(f, 0, &PLOG), 0, 1);
	assert_int_equal(store_adopt_cluster(f->s, ID), -ENOTEMPTY);
	close_ok(f);
	open_ok(f);
	assert_int_equal(store_adopt_cluster(f->s, ID), -ENOTEMPTY);
	assert_memory_equal(store_cluster_id(f->s), OTHER_ID, 16);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_other_records_take_the_place),
		CASE(test_inside_of_a_batch_it_goes_whole),
		CASE(test_nothing_remembers_what_was_cut),
		CASE(test_who_walks_along_meets_what_took_the_place),
		CASE(test_who_holds_a_segment_reads_no_more_of_it),
		CASE(test_fsyncs_that_wait_are_answered),
		CASE(test_a_log_begins_anew_further_on),
		CASE(test_new_starts_share_a_checkpoint),
		CASE(test_what_may_be_cut_does_not_go_otherwise),
		CASE(test_an_empty_directory_joins_a_cluster),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
