/* The key index in a whole store. tests/sim/model_keys.c covers crashes and failing calls. */
#include "tests/lib/store_fixture.h"

#include "store/copy.h"
#include "store/log/key_impl.h"
#include "tests/lib/key_scan.h"
#include "tests/lib/mixed_batches.h"

#define FIRST "orders-0/00000000000000000000"
#define BATCH_MAX 2000U

/* Choices of append_mixed(). */
enum { LISTED, BARE, ZSTD = 2 * WIRE_ZSTD + 1 };

static const struct plog_config INDEXED = { .segment_bytes = -1,
					    .segment_ms = -1,
					    .retention_ms = -1,
					    .retention_bytes = -1,
					    .index_interval_bytes = 4096,
					    .pack_level = 1,
					    .key_index = true };

static struct plog *start(struct fixture *f)
{
	f->config.clean_check_ms = 100;
	open_ok(f);
	store_key_pool(f->s)->table_entries = 300;
	store_key_pool(f->s)->merge_width = 3;
	store_key_pool(f->s)->slice_work = 1000;
	return plog_ok(f, 0, &INDEXED);
}

/* Appends a batch whose keys are the numbers from `first` on, repeated after key_cnt. */
static void put(struct fixture *f, struct plog *p, uint32_t first, uint32_t key_cnt, uint32_t cnt,
		unsigned form)
{
	static struct record recs[BATCH_MAX];
	static uint32_t mem[BATCH_MAX][8];
	struct plog_appended a;

	for (uint32_t i = 0; i < cnt; i++) {
		mem[i][0] = first + i % key_cnt;
		mem[i][1] = (uint32_t)p->next_offset + i;
		recs[i] = (struct record){ .key = (uint8_t *)mem[i],
					   .key_len = 4,
					   .value = (uint8_t *)mem[i],
					   .value_len = sizeof(mem[i]),
					   .timestamp_ms = NOW - i % 7 };
	}
	assert_int_equal(append_mixed(f->s, p, NOW, recs, cnt, form, &a), 0);
}

static void fill(struct fixture *f, struct plog *p)
{
	for (uint32_t i = 0; i < 12; i++)
		put(f, p, i * 10, 70, 200, i);
}

static void finish(struct fixture *f)
{
	for (unsigned i = 0; key_pool_has_work(store_key_pool(f->s)); i++) {
		assert_true(i < 10000 && store_deadline(f->s) <= f->mono_ms);
		tick(f, 0);
	}
}

static int ask(struct fixture *f, struct plog *p, const struct key_query *q, struct key_found *ret)
{
	int r;

	while ((r = key_by_index(p, q, ret)) == -EBUSY) {
		assert_true(key_pool_has_work(store_key_pool(f->s)));
		finish(f);
	}
	return r;
}

/* The offset of the key's last record, -1, or an error. */
static int64_t last(struct fixture *f, struct plog *p, uint32_t key)
{
	struct key_found got;
	int r = ask(f, p, &(struct key_query){ { &key, 4 }, 0, INT64_MAX, true }, &got);

	return r ?: got.offset;
}

static void compare(struct fixture *f, struct plog *p)
{
	for (uint32_t key = 0; key < 200; key += 13) {
		struct key_query q = { { &key, 4 }, 0, INT64_MAX, key % 2 };
		struct key_found got, scanned;

		do {
			assert_int_equal(ask(f, p, &q, &got), 0);
			assert_int_equal(key_by_scan(p, &q, &scanned), 0);
			assert_memory_equal(&got, &scanned, sizeof(got));
			*(q.is_backward ? &q.stop : &q.from) = got.offset + !q.is_backward;
		} while (got.offset >= 0);
	}
}

static size_t file_len(struct fixture *f, const char *path)
{
	size_t len;

	return simdisk_bytes(f->sim, path, &len) ? len : 0;
}

static void roll(struct fixture *f, struct plog *p)
{
	assert_int_equal(plog_roll(p, NOW), 0);
	finish(f);
}

static void test_a_closed_segment_has_one_run_that_survives_a_restart(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);

	p->config.log_append_time = true;
	fill(f, p);
	compare(f, p);
	assert_true(file_len(f, FIRST ".keyruns"));
	roll(f, p);
	assert_false(file_len(f, FIRST ".keyruns"));
	fill(f, p);
	close_ok(f);
	p = start(f);
	compare(f, p);
	assert_int_equal(p->segs[0]->keys->stored.run_cnt, 1);
	assert_true(store_key_pool(f->s)->work < 1000);
}

static void test_one_record_costs_less_than_its_batch(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);

	put(f, p, 0, BATCH_MAX, BATCH_MAX, LISTED);
	put(f, p, BATCH_MAX, BATCH_MAX, BATCH_MAX, BARE);
	for (uint32_t key = 0; key < 2 * BATCH_MAX; key++) {
		uint64_t work = plog_work(p);

		assert_int_equal(last(f, p, key), key);
		assert_true(plog_work(p) - work < BATCH_MAX / 4);
	}
}

static void test_a_frequent_key_reads_in_linear_time(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);
	const uint32_t key = 1;
	const struct batch *b;

	/* Without ticks, the appends reach the limit on runs. */
	for (unsigned i = 0; i < KEY_RUNS_MAX + 10; i++)
		put(f, p, 0, 2, 1000, i % 2);
	roll(f, p);
	for (int64_t at = 0; at < p->next_offset; at += 2) {
		assert_int_equal(
			plog_key_next(p, (struct record_key){ &key, 4 }, at, INT64_MAX, &b), 0);
		assert_int_equal(b->recs->offset, at + 1);
	}
	assert_true(plog_work(p) < 8 * (uint64_t)p->next_offset);
}

static void test_keys_with_one_hash_are_told_apart(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);
	uint32_t *seen = calloc(1 << 20, sizeof(*seen)), a = 0, b = 0, hash;

	put(f, p, 0, 1, 1, LISTED);
	do {
		b++;
		hash = key_hash(p->segs[0], &b, 4);
		a = seen[hash >> 12];
		seen[hash >> 12] = b;
	} while (key_hash(p->segs[0], &a, 4) != hash);
	free(seen);
	put(f, p, a, 1, 1, LISTED);
	assert_int_equal(last(f, p, b), -1);
	put(f, p, b, 1, 1, LISTED);
	roll(f, p);
	assert_int_equal(last(f, p, a), 1);
	assert_int_equal(last(f, p, b), 2);
}

static void test_many_partitions_share_one_bound(void **state)
{
	struct fixture *f = *state;

	start(f);
	store_key_pool(f->s)->bytes_max = 20000;
	for (uint32_t i = 0; i < 3000; i++) {
		put(f, plog_ok(f, i % 1000, &INDEXED), i, 1, 10, LISTED);
		assert_true(store_key_pool(f->s)->bytes < 21000);
		tick(f, 0);
	}
	for (uint32_t i = 0; i < 3000; i++)
		assert_int_equal(last(f, plog_ok(f, i % 1000, &INDEXED), i), i / 1000 * 10 + 9);
}

static void test_a_follower_indexes_imports_and_truncations(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f), *follower = plog_ok(f, 1, &INDEXED);
	struct buf b = { 0 };
	int64_t end;

	fill(f, p);
	assert_int_equal(store_export(f->s, p, 0, 1 << 20, &b, &end), 0);
	assert_int_equal(store_import(f->s, follower, NOW, b.data, b.len, false), 0);
	buf_fini(&b);
	assert_int_equal(follower->segs[0]->keys->covered.end_off, p->next_offset);
	for (uint32_t i = 0; i < 8; i++) {
		compare(f, follower);
		if (i % 2)
			roll(f, follower);
		assert_int_equal(
			store_cut(f->s, follower, follower->next_offset - 1 - 100LL * i, &end), 0);
		put(f, follower, i * 20, 50, 400, i);
	}
	compare(f, follower);
	assert_int_equal(store_key_pool(f->s)->discard_cnt, 0);
}

static void test_an_index_from_before_a_truncation_is_not_trusted(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);
	int64_t end;

	put(f, p, 1, 1, 1, LISTED);
	put(f, p, 2, 1, 1, LISTED);
	roll(f, p);
	assert_int_equal(disk_rename(f->d, FIRST ".keys", "old"), 0);
	assert_int_equal(store_cut(f->s, p, 1, &end), 0);
	put(f, p, 3, 1, 1, LISTED);
	close_ok(f);
	assert_int_equal(disk_rename(f->d, "old", FIRST ".keys"), 0);
	assert_int_equal(last(f, start(f), 3), 1);
}

static void test_corruption_anywhere_in_the_file_is_repaired(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);

	put(f, p, 0, 20, 20, BARE);
	roll(f, p);
	for (size_t pos = 0; pos < file_len(f, FIRST ".keys"); pos += 3) {
		const uint64_t cnt = store_key_pool(f->s)->discard_cnt;
		const bool is_padding = pos >= KEY_MANIFEST_LEN &&
					pos / KEY_SPAN_LEN == KEY_MANIFEST_LEN / KEY_SPAN_LEN;

		if (is_padding)
			continue;
		segment_keys_forget(p->segs[0]);
		simdisk_flip(f->sim, FIRST ".keys", pos, 4);
		assert_int_equal(last(f, p, 7), 7);
		assert_int_equal(store_key_pool(f->s)->discard_cnt, cnt + 1);
		finish(f);
	}
}

static void check_corrupt_batch(struct fixture *f, unsigned form, bool is_meta)
{
	const char *path = is_meta ? FIRST ".meta" : FIRST ".data";
	struct plog *p = start(f);
	size_t pos;

	put(f, p, 1, 1, 10, form);
	put(f, p, 2, 1, 10, form);
	pos = file_len(f, path) - 2;
	put(f, p, 3, 1, 10, form);
	simdisk_flip(f->sim, path, pos, 1);
	assert_int_equal(last(f, p, 2), -EIO);
	assert_int_equal(last(f, p, 1), 9);
	assert_int_equal(segment_keys_unlink(p->segs[0]), 0);
	roll(f, p);
	close_ok(f);
	p = start(f);
	assert_int_equal(last(f, p, 3), 29);
	assert_int_equal(last(f, p, 2), -EIO);
	assert_int_equal(last(f, p, 1), form == LISTED && !is_meta ? 9 : -EIO);
	simdisk_flip(f->sim, path, pos, 1);
	assert_int_equal(last(f, p, 2), 19);
	assert_int_equal(store_restart_log(f->s, p, 0, 0), 0);
	close_ok(f);
}

static void test_a_corrupt_batch_fails_the_lookups_that_it_may_affect(void **state)
{
	for (unsigned i = 0; i < 2; i++) {
		check_corrupt_batch(*state, LISTED, i);
		check_corrupt_batch(*state, BARE, i);
		check_corrupt_batch(*state, ZSTD, i);
	}
}

static void test_a_missing_segment_is_not_an_absent_key(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);

	for (uint32_t i = 0; i < 3; i++) {
		put(f, p, i, 1, 1, LISTED);
		roll(f, p);
	}
	assert_int_equal(segment_unlink(p->segs[1]), 0);
	close_ok(f);
	p = start(f);
	assert_int_equal(last(f, p, 2), 2);
	assert_int_equal(last(f, p, 1), -EIO);
}

static void set_indexed(struct plog *p, bool is_on)
{
	p->config.key_index = is_on;
	plog_keys_wake(p);
}

static void test_the_setting_removes_and_builds_the_index(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);
	struct store_event e = { 0 };
	const struct batch *b;

	fill(f, p);
	set_indexed(p, false);
	finish(f);
	assert_false(file_len(f, FIRST ".keys") || file_len(f, FIRST ".keyruns"));
	assert_int_equal(store_key_pool(f->s)->bytes, 0);
	set_indexed(p, true);
	assert_int_equal(plog_key_last(p, (struct record_key){ "", 0 }, 0, INT64_MAX, &b), -EBUSY);
	tick(f, 0);
	assert_int_equal(store_key_pool(f->s)->building_cnt, 1);
	for (unsigned i = 0; i < 100 && e.kind != STORE_KEYS_READY; i++) {
		store_tick(f->s, NOW, f->mono_ms);
		store_next_event(f->s, &e);
	}
	assert_ptr_equal(e.plog, p);
	assert_int_equal(store_key_pool(f->s)->building_cnt, 0);
	compare(f, p);
}

static void test_a_build_resumes_after_a_full_disk(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);

	set_indexed(p, false);
	fill(f, p);
	simdisk_set_free(f->sim, 0);
	set_indexed(p, true);
	assert_int_equal(last(f, p, 0), -ENOSPC);
	finish(f);
	assert_true(store_key_pool(f->s)->failure_cnt);
	simdisk_set_free(f->sim, 1ULL << 30);
	tick(f, 1000);
	compare(f, p);
}

static void test_compaction_compression_and_retention(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);

	fill(f, p);
	roll(f, p);
	p->config.packs = true;
	for (unsigned i = 0; i < 1000 && !p->segs[0]->is_packed; i++)
		tick(f, 100);
	assert_true(p->segs[0]->is_packed);
	compare(f, p);
	p->config.compact = true;
	for (unsigned i = 0; i < 1000; i++)
		tick(f, 100);
	assert_int_equal(p->segs[0]->keys->stored.runs->cnt, 180);
	compare(f, p);
	assert_int_equal(store_raise_start(f->s, p, p->next_offset, p->end_pos), 0);
	tick(f, 100);
	assert_false(file_len(f, FIRST ".keys"));
	assert_int_equal(store_key_pool(f->s)->discard_cnt, 0);
}

static void test_a_misplaced_key_is_remembered(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);

	p->config.partition_cnt = 2;
	put(f, p, 0, 20, 20, LISTED);
	assert_true(p->has_misplaced_key);
	close_ok(f);
	p = start(f);
	finish(f);
	assert_true(p->has_misplaced_key);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_a_closed_segment_has_one_run_that_survives_a_restart),
		CASE(test_one_record_costs_less_than_its_batch),
		CASE(test_a_frequent_key_reads_in_linear_time),
		CASE(test_keys_with_one_hash_are_told_apart),
		CASE(test_many_partitions_share_one_bound),
		CASE(test_a_follower_indexes_imports_and_truncations),
		CASE(test_an_index_from_before_a_truncation_is_not_trusted),
		CASE(test_corruption_anywhere_in_the_file_is_repaired),
		CASE(test_a_corrupt_batch_fails_the_lookups_that_it_may_affect),
		CASE(test_a_missing_segment_is_not_an_absent_key),
		CASE(test_the_setting_removes_and_builds_the_index),
		CASE(test_a_build_resumes_after_a_full_disk),
		CASE(test_compaction_compression_and_retention),
		CASE(test_a_misplaced_key_is_remembered),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
