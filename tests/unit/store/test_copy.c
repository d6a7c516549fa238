/* Tests exporting batches from one store's log and importing them into another store. */
#include "store/log/cleaner.h"
#include "store/log/plog_impl.h"
#include "store/replica/copy.h"
#include "tests/lib/fixtures/copy_fixture.h"

#include <stdlib.h>

/* Two brokers with one replica each. */
struct pair {
	struct fixture *from, *to;
	struct plog *a, *b;
	struct plog_config config;
};

static int set_up_pair(void **state)
{
	struct pair *t = calloc(1, sizeof(*t));

	assert_non_null(t);
	t->config = PLOG;
	t->config.index_interval_bytes = 500;
	assert_int_equal(setup((void **)&t->from), 0);
	assert_int_equal(setup((void **)&t->to), 0);
	open_ok(t->from);
	open_ok(t->to);
	t->a = plog_ok(t->from, 0, &t->config);
	t->b = plog_ok(t->to, 0, &t->config);
	*state = t;
	return 0;
}

static int tear_down_pair(void **state)
{
	struct pair *t = *state;

	teardown((void **)&t->from);
	teardown((void **)&t->to);
	free(t);
	return 0;
}

#define PAIR(t) cmocka_unit_test_setup_teardown(t, set_up_pair, tear_down_pair)

/* Replicates all records. Each export has at most max_bytes, or one batch. */
static void copy_all(struct pair *t, size_t max_bytes)
{
	int64_t next;
	struct buf b;
	int r;

	buf_init(&b);
	while (!(r = store_export(t->from->s, t->a, t->b->next_offset, max_bytes, &b, &next))) {
		assert_int_equal(store_import(t->to->s, t->b, NOW + 9, b.data, b.len, false), 0);
		assert_int_equal(t->b->next_offset, next);
		buf_reset(&b);
	}
	assert_int_equal(r, -ENODATA);
	assert_int_equal(b.len, 0);
	buf_fini(&b);
}

/* Checks that the batches of an export equal those of the source log. */
static void check_reader(struct plog *p, const struct buf *b)
{
	struct copy_reader r;
	int more;

	assert_int_equal(copy_reader_init(&r, b->data, b->len), 0);
	while ((more = copy_reader_next(&r)) > 0) {
		uint32_t value_pos[64];
		struct record recs[63];
		struct batch got = { .head = r.head, .recs = recs, .value_pos = value_pos };
		const struct batch *own;

		assert_in_range(r.head.cnt, 1, ARRAY_CNT(recs));
		assert_int_equal(copy_reader_records(&r, NULL, recs, value_pos), 0);
		assert_int_equal(plog_batch(p, r.head.base_offset, &own), 0);
		assert_int_equal(r.head.cnt, own->head.cnt);
		for (uint32_t i = 0; i < r.head.cnt; i++)
			check_same_record(own, &got, r.head.base_offset + i);
	}
	assert_int_equal(more, 0);
}

static void test_an_export_is_read_without_a_log(void **state)
{
	struct pair *t = *state;
	struct copy_reader r;
	int64_t off = 0;
	struct buf b;

	buf_init(&b);
	fill(t->from, t->a, 50);
	while (off < t->a->next_offset) {
		buf_reset(&b);
		assert_int_equal(store_export(t->from->s, t->a, off, 2000, &b, &off), 0);
		check_reader(t->a, &b);
	}
	/* A corrupt export is rejected. */
	b.data[b.len - 2] ^= 1;
	assert_int_equal(copy_reader_init(&r, b.data, b.len), 0);
	while ((off = copy_reader_next(&r)) > 0)
		;
	assert_int_equal(off, -EBADMSG);
	b.data[9] ^= 1;
	assert_int_equal(copy_reader_init(&r, b.data, b.len), -EBADMSG);
	buf_fini(&b);
}

static void reopen(struct fixture *f, struct plog **p, const struct plog_config *config, bool kill)
{
	struct store_open_report rep;

	if (kill) {
		simdisk_kill(f->sim);
		bury(f);
	} else {
		close_ok(f);
	}
	rep = open_ok(f);
	assert_int_equal(rep.damaged, 0);
	*p = plog_ok(f, 0, config);
}

static void check_reopened(struct pair *t)
{
	check_same(t->a, t->b);
	reopen(t->to, &t->b, &t->config, true);
	check_same(t->a, t->b);
	reopen(t->from, &t->a, &t->config, false);
	reopen(t->to, &t->b, &t->config, false);
	check_same(t->a, t->b);
}

static void test_all_records_are_the_same(void **state)
{
	struct pair *t = *state;

	fill(t->from, t->a, 40);
	assert_true(t->a->seg_cnt > 2);
	copy_all(t, 1000);
	assert_true(t->b->seg_cnt > 2);
	check_reopened(t);
	fill(t->from, t->a, 2);
	copy_all(t, 0);
	check_reopened(t);
}

static void test_segments_are_those_of_the_copy(void **state)
{
	struct pair *t = *state;

	t->b->config.segment_bytes = 1000;
	fill(t->from, t->a, 40);
	copy_all(t, 1 << 20);
	assert_true(t->b->seg_cnt > t->a->seg_cnt + 3);
	check_same(t->a, t->b);
}

/* A leader pays this cost for every line that is written on its own. */
static void test_one_line_costs_two_reads(void **state)
{
	struct pair *t = *state;
	int64_t next;
	struct buf b;

	fill(t->from, t->a, 5);
	copy_all(t, 0);
	assert_int_equal(append(t->from, t->a, "one line\n"), 0);
	for (unsigned follower = 0; follower < 2; follower++) {
		uint64_t calls = simdisk_call_cnt(t->from->sim);

		buf_init(&b);
		assert_int_equal(
			store_export(t->from->s, t->a, t->b->next_offset, 1 << 20, &b, &next), 0);
		assert_int_equal(simdisk_call_cnt(t->from->sim) - calls, 2);
		buf_fini(&b);
	}
}

/* A leader never blocks on the disk. It requests the cold bytes and retries. */
static void test_bytes_that_are_not_in_memory(void **state)
{
	struct pair *t = *state;
	struct disk *d = t->from->d;
	unsigned cold = 0;
	int64_t next;
	struct buf b;
	int r;

	buf_init(&b);
	fill(t->from, t->a, 20);
	reopen(t->from, &t->a, &t->config, false);
	simdisk_set_cold(t->from->sim, 3);
	d->nowait = true;
	do {
		buf_reset(&b);
		buf_put_u8(&b, 'x');
		r = store_export(t->from->s, t->a, t->b->next_offset, 500, &b, &next);
		if (r == -EAGAIN) {
			struct disk_req q = { .op = DISK_OP_READ,
					      .fd = d->cold.fd,
					      .pos = d->cold.pos,
					      .len = d->cold.len };

			assert_int_equal(b.len, 1);
			assert_int_equal(disk_submit(d, &q), 0);
			assert_ptr_equal(disk_reap(d), &q);
			cold++;
		} else if (!r) {
			r = store_import(t->to->s, t->b, NOW, b.data + 1, b.len - 1, false);
		}
	} while (!r || r == -EAGAIN);
	assert_int_equal(r, -ENODATA);
	assert_true(cold > 0);
	d->nowait = false;
	simdisk_set_cold(t->from->sim, 0);
	check_same(t->a, t->b);
	buf_fini(&b);
}

static void test_an_export_begins_inside_of_a_batch(void **state)
{
	static const char *const values[] = { "one", "two", "three", "four" };
	struct pair *t = *state;
	struct record recs[4];

	for (unsigned i = 0; i < 4; i++)
		recs[i] = (struct record){ .value = (const uint8_t *)values[i],
					   .value_len = (uint32_t)strlen(values[i]),
					   .key = (const uint8_t *)"key",
					   .key_len = i,
					   .timestamp_ms = NOW - 10 * i };
	append_records(t->from, t->a, recs, 4);
	append_records(t->to, t->b, recs, 2);
	copy_all(t, 1 << 20);
	check_same(t->a, t->b);
	for (unsigned i = 0; i < 4; i++) {
		recs[i].key_len = RECORD_NULL;
		recs[i].timestamp_ms = NOW;
	}
	append_records(t->from, t->a, recs, 4);
	append_records(t->to, t->b, recs, 3);
	copy_all(t, 1 << 20);
	check_same(t->a, t->b);
}

static void make_compact(struct pair *t)
{
	t->config.compact = t->a->config.compact = t->b->config.compact = true;
	t->config.delete_retention_ms = t->a->config.delete_retention_ms = 1000;
}

static bool has_cleaned(struct plog *p)
{
	bool found = false;

	for (uint32_t i = 0; i < p->seg_cnt; i++) {
		assert_int_equal(segment_load(p->segs[i]), 0);
		found |= p->segs[i]->generation > 0;
	}
	return found;
}

/* Some of the gaps are between segments. */
static void test_gaps_are_the_same(void **state)
{
	struct pair *t = *state;

	make_compact(t);
	put_key(t->from, t->a, "stays", "first");
	for (unsigned i = 0; i < 4; i++) {
		fill_keys(t->from, t->a, 200);
		assert_true(clean(t->from) > 0);
		if (i == 2)
			fill(t->from, t->a, 3);
	}
	copy_all(t, 700);
	assert_true(has_cleaned(t->b) && !plog_active(t->b)->generation);
	check_reopened(t);
	fill_keys(t->from, t->a, 3);
	fill_keys(t->to, t->b, 3);
	check_reopened(t);
}

/* Forces one compaction pass over all closed segments. */
static void clean_at(struct plog *p, int64_t now_ms)
{
	enum cleaner_need need = CLEANER_STEP;
	struct cleaner *c;

	assert_int_equal(cleaner_new(p, plog_active(p)->base_offset, now_ms, 1 << 20, &c), 0);
	while (need != CLEANER_END)
		assert_int_equal(cleaner_step(c, &need), 0);
	cleaner_free(c);
}

static void copy_one(struct pair *t, int64_t want_end)
{
	int64_t next;
	struct buf b;

	buf_init(&b);
	assert_int_equal(store_export(t->from->s, t->a, t->b->next_offset, 0, &b, &next), 0);
	assert_int_equal(next, want_end);
	assert_int_equal(store_import(t->to->s, t->b, NOW, b.data, b.len, false), 0);
	assert_int_equal(t->b->next_offset, want_end);
	buf_fini(&b);
}

/*
 * Compaction has removed the last record of a segment. The replica ends at that gap, perhaps
 * permanently.
 */
static void end_at_gap(struct pair *t)
{
	make_compact(t);
	for (unsigned i = 0; i < 3; i++) {
		put_key(t->from, t->a, i ? "last" : "first", "stays");
		put_key(t->from, t->a, "gone", i ? "again" : NULL);
		if (i < 2)
			assert_int_equal(plog_roll(t->a, NOW), 0);
		clean_at(t->a, NOW + 5000 * i);
	}
	copy_one(t, 1);
	copy_one(t, 2);
	assert_int_equal(t->b->end_pos, 7);
}

static void test_a_log_goes_on_behind_a_gap(void **state)
{
	struct pair *t = *state;

	end_at_gap(t);
	copy_all(t, 0);
	check_reopened(t);
}

/* The log start has the position of the next record, which is past the end of its own segment. */
static void test_a_start_in_a_gap_across_segments(void **state)
{
	static const char *const keys[] = { "first", "gone", "gone", "second", "gone", "last" };
	struct pair *t = *state;
	uint64_t pos;

	make_compact(t);
	for (unsigned i = 0; i < ARRAY_CNT(keys); i++) {
		put_key(t->from, t->a, keys[i], "value");
		if (i == 1 || i == 4)
			assert_int_equal(plog_roll(t->a, NOW), 0);
	}
	t->a->config.segment_bytes = 1; /* so that no segments are merged */
	clean_at(t->a, NOW);
	assert_int_equal(plog_offset_to_pos(t->a, 1, &pos), 0);
	assert_true(pos > plog_seg_end(t->a, 0));
	assert_int_equal(plog_raise_start(t->a, 1, pos), 0);
	assert_int_equal(store_restart_log(t->to->s, t->b, 1, pos), 0);
	copy_all(t, 0);
	check_same(t->a, t->b);
	reopen(t->to, &t->b, &t->config, true);
	check_same(t->a, t->b);
}

static void test_a_gap_at_the_end_is_there_after_a_stop(void **state)
{
	struct pair *t = *state;

	end_at_gap(t);
	for (unsigned kill = 0; kill < 2; kill++) {
		reopen(t->to, &t->b, &t->config, kill);
		assert_int_equal(t->b->next_offset, 2);
		assert_int_equal(t->b->end_pos, 7);
	}
	copy_all(t, 0);
	check_reopened(t);
}

/*
 * A compacted batch replaces the .meta file of the empty segment after a gap, while that segment is
 * being synced. The sync keeps its descriptor, and does not count for the new file.
 */
static void test_a_segment_is_renewed_during_its_sync(void **state)
{
	struct pair *t = *state;
	struct segment *seg;

	end_at_gap(t);
	seg = plog_active(t->b);
	assert_int_equal(seg->generation, 0);
	simdisk_hold_syncs(t->to->sim, 1);
	assert_int_equal(store_fsync(t->to->s, t->b, NOW, 1), -EINPROGRESS);
	pump(t->to);
	/* The first request is for the previous segment. */
	simdisk_let_go(t->to->sim);
	simdisk_hold_syncs(t->to->sim, 1);
	pump(t->to);
	assert_int_equal(t->to->synced, 0);
	copy_one(t, 3);
	assert_ptr_equal(plog_active(t->b), seg);
	assert_int_equal(seg->generation, 1);
	simdisk_let_go(t->to->sim);
	pump(t->to);
	assert_int_equal(t->to->synced, 1);
	assert_int_equal(t->to->failed, 0);
	assert_false(seg->head_synced);
	copy_all(t, 0);
	check_reopened(t);
}

static void test_what_does_not_follow_on_is_refused(void **state)
{
	struct pair *t = *state;
	int64_t next;
	struct buf b;

	buf_init(&b);
	fill(t->from, t->a, 3);
	assert_int_equal(store_export(t->from->s, t->a, 0, 0, &b, &next), 0);
	assert_int_equal(store_import(t->to->s, t->b, NOW, b.data, b.len, false), 0);
	assert_int_equal(store_import(t->to->s, t->b, NOW, b.data, b.len, false), -ERANGE);
	buf_reset(&b);
	assert_int_equal(store_export(t->from->s, t->a, next + 1, 0, &b, &next), 0);
	assert_int_equal(store_import(t->to->s, t->b, NOW, b.data, b.len, false), -ERANGE);
	assert_int_equal(store_export(t->from->s, t->a, t->a->next_offset, 0, &b, &next), -ENODATA);
	assert_int_equal(store_export(t->from->s, t->a, -1, 0, &b, &next), -ESTALE);
	buf_fini(&b);
}

static void test_what_does_not_hold_is_refused(void **state)
{
	struct pair *t = *state;
	int64_t next;
	struct buf b;

	buf_init(&b);
	fill(t->from, t->a, 4);
	assert_int_equal(store_export(t->from->s, t->a, 0, 1 << 20, &b, &next), 0);
	for (size_t i = 0; i < b.len; i++) {
		int r;

		b.data[i] ^= 1U << (i % 8);
		r = store_import(t->to->s, t->b, NOW, b.data, b.len, false);
		assert_true(r == -EBADMSG || r == -ERANGE);
		b.data[i] ^= 1U << (i % 8);
		assert_int_equal(store_import(t->to->s, t->b, NOW, b.data, i, false), -EBADMSG);
	}
	assert_int_equal(t->b->next_offset, 0);
	assert_int_equal(store_import(t->to->s, t->b, NOW, b.data, b.len, false), 0);
	buf_fini(&b);
}

static void test_damage_is_not_copied(void **state)
{
	struct pair *t = *state;
	int64_t next;
	struct buf b;

	buf_init(&b);
	for (unsigned i = 0; i < 5; i++)
		assert_int_equal(append(t->from, t->a, "0123456789\n"), 0);
	simdisk_flip(t->from->sim, "orders-0/00000000000000000000.data", 25, 1);
	assert_int_equal(store_export(t->from->s, t->a, 0, 1 << 20, &b, &next), 0);
	assert_int_equal(next, 1);
	buf_reset(&b);
	assert_int_equal(store_export(t->from->s, t->a, 2, 1 << 20, &b, &next), -EIO);
	assert_int_equal(store_export(t->from->s, t->a, 3, 1 << 20, &b, &next), 0);
	assert_int_equal(next, 5);
	buf_fini(&b);
}

static void check_epoch(struct plog *p, int32_t epoch, int32_t want, int64_t want_end)
{
	int32_t got;
	int64_t end;

	assert_int_equal(plog_epoch_end(p, epoch, &got, &end), 0);
	assert_int_equal(got, want);
	assert_int_equal(end, want_end);
}

static void test_epochs(void **state)
{
	static const int32_t epochs[] = { 2, 3, 3, 7, 9 };
	struct pair *t = *state;
	int32_t got;

	check_epoch(t->a, 5, -1, 0);
	/* Other replicas may have more records. */
	assert_int_equal(plog_epoch_before(t->a, 6, &got), 0);
	assert_int_equal(got, -1);
	for (unsigned i = 0; i < 500; i++) {
		t->a->leader_epoch = epochs[i / 100];
		assert_int_equal(append(t->from, t->a, "a line of an epoch\n"), 0);
	}
	copy_all(t, 3000);
	reopen(t->to, &t->b, &t->config, false);
	for (unsigned i = 0; i < 2; i++) {
		struct plog *p = i ? t->b : t->a;

		check_epoch(p, 1, -1, 0);
		check_epoch(p, 2, 2, 100);
		check_epoch(p, 3, 3, 300);
		check_epoch(p, 6, 3, 300);
		check_epoch(p, 7, 7, 400);
		check_epoch(p, 8, 7, 400);
		check_epoch(p, 9, 9, 500);
		check_epoch(p, 90, 9, 500);
		for (int64_t k = 0; k <= 500; k++) {
			assert_int_equal(plog_epoch_before(p, k, &got), 0);
			assert_int_equal(got, k ? epochs[(k - 1) / 100] : -1);
		}
	}
}

/*
 * A replica that still has the compacted records is compared by the epoch of the next record, and
 * is truncated if that record is from another leader.
 */
static void test_epochs_of_records_that_are_gone(void **state)
{
	static const int32_t want[] = { -1, 3, 3, 3, 3, 3, 3, 5 };
	struct pair *t = *state;
	int32_t got;

	make_compact(t);
	for (unsigned i = 0; i < 7; i++) {
		t->a->leader_epoch = i < 3 ? 1 : i < 6 ? 3 : 5;
		put_key(t->from, t->a, i < 6 ? "x" : "y", "value");
		if (i == 2 || i == 5)
			assert_int_equal(plog_roll(t->a, NOW), 0);
	}
	clean_at(t->a, NOW);
	for (int64_t k = 0; k <= 7; k++) {
		assert_int_equal(plog_epoch_before(t->a, k, &got), 0);
		assert_int_equal(got, want[k]);
	}
	check_epoch(t->a, 1, -1, 0);
	check_epoch(t->a, 3, 3, 6);
	check_epoch(t->a, 4, 3, 6);
	check_epoch(t->a, 5, 5, 7);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		PAIR(test_all_records_are_the_same),
		PAIR(test_segments_are_those_of_the_copy),
		PAIR(test_one_line_costs_two_reads),
		PAIR(test_bytes_that_are_not_in_memory),
		PAIR(test_an_export_begins_inside_of_a_batch),
		PAIR(test_an_export_is_read_without_a_log),
		PAIR(test_gaps_are_the_same),
		PAIR(test_epochs_of_records_that_are_gone),
		PAIR(test_a_log_goes_on_behind_a_gap),
		PAIR(test_a_start_in_a_gap_across_segments),
		PAIR(test_a_gap_at_the_end_is_there_after_a_stop),
		PAIR(test_a_segment_is_renewed_during_its_sync),
		PAIR(test_what_does_not_follow_on_is_refused),
		PAIR(test_what_does_not_hold_is_refused),
		PAIR(test_damage_is_not_copied),
		PAIR(test_epochs),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
