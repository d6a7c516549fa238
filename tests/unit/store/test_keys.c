/* The key index in a whole store. tests/sim/model_keys.c covers crashes and failing calls. */
#include "tests/lib/fixtures/store_fixture.h"

#include "store/log/keys/key_impl.h"
#include "store/replica/copy.h"
#include "tests/lib/fixtures/key_scan.h"
#include "tests/lib/fixtures/mixed_batches.h"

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

static int list(struct fixture *f, struct plog *p, struct key_listing *l, struct key_listed *ret)
{
	int r;

	while ((r = key_list_step(p, l, ret)) == -EBUSY || r == -EINPROGRESS)
		if (r == -EBUSY)
			finish(f);
	return r;
}

static void compare_listing(struct fixture *f, struct plog *p, struct key_listing l)
{
	struct key_listed got, scanned;
	struct key_listing scan = l;
	int r, scan_err;

	do {
		r = list(f, p, &l, &got);
		while ((scan_err = key_list_by_scan(p, &scan, &scanned)) == -EINPROGRESS)
			;
		assert_int_equal(r, scan_err);
		assert_true(r || !record_key_compare(l.after, scan.after));
		assert_true(r || !memcmp(&got.found, &scanned.found, sizeof(got.found)));
	} while (!r);
	assert_int_equal(r, -ENODATA);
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
	compare_listing(f, p, (struct key_listing){ .wants_records = true, .end = INT64_MAX });
}

static int count_index_file(void *ctx, const char *name)
{
	*(unsigned *)ctx += key_file_is_name(name);
	return 0;
}

static unsigned file_cnt(struct fixture *f)
{
	unsigned cnt = 0;

	assert_int_equal(disk_list(f->d, "orders-0", count_index_file, &cnt), 0);
	return cnt;
}

static const char *run_path(const struct plog *p, uint32_t idx)
{
	static char path[16 + KEY_FILE_NAME_MAX] = "orders-0/";

	key_file_name(&p->keys.index->runs[idx]->id, true, path + strlen("orders-0/"));
	return path;
}

static uint64_t entry_cnt(const struct plog *p)
{
	const struct key_index *x = p->keys.index;
	uint64_t cnt = x->tail.cnt;

	for (uint32_t i = 0; i < x->run_cnt; i++)
		cnt += x->runs[i]->head.entry_cnt;
	return cnt;
}

static void flush(struct plog *p)
{
	assert_int_equal(key_table_flush(&p->keys.index->tail), 0);
}

static void put_key(struct fixture *f, struct plog *p, const void *key, size_t len, bool has_value)
{
	const struct record rec = { .key = key,
				    .key_len = (uint32_t)len,
				    .value = (const uint8_t *)"v",
				    .value_len = has_value ? 1 : RECORD_NULL,
				    .timestamp_ms = NOW };
	struct plog_appended a;

	assert_int_equal(append_mixed(f->s, p, NOW, &rec, 1, p->next_offset % 2, &a), 0);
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

static void test_runs_span_segments_and_survive_a_restart(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);

	p->config.log_append_time = true;
	for (unsigned i = 0; i < 3; i++) {
		fill(f, p);
		roll(f, p);
	}
	compare(f, p);
	assert_true(p->keys.index->runs[0]->head.segment_cnt > 1);
	close_ok(f);
	p = start(f);
	finish(f);
	assert_true(store_key_pool(f->s)->work < 3000);
	assert_int_equal(file_cnt(f), p->keys.index->run_cnt);
	compare(f, p);
}

static void test_an_absent_key_costs_nothing_for_each_segment(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);
	uint64_t work;

	for (uint32_t i = 0; i < 1000; i++) {
		put(f, p, 20 * i, 20, 20, LISTED);
		roll(f, p);
	}
	work = plog_work(p);
	assert_int_equal(last(f, p, 1 << 20), -1);
	assert_true(plog_work(p) - work < 1000);
	assert_in_range(file_cnt(f), 1, 10);
}

static void test_a_prefix_costs_what_it_returns(void **state)
{
	struct key_listing l = { .prefix = { "\7", 1 }, .end = INT64_MAX };
	struct fixture *f = *state;
	struct plog *p = start(f);
	struct key_listed got;
	unsigned cnt = 0;
	uint64_t work;

	for (uint32_t i = 0; i < 64; i++) {
		put(f, p, 1024 * i, 1024, 1024, i);
		finish(f);
	}
	/* One key has most of the records. */
	for (uint32_t i = 0; i < 64; i++) {
		put(f, p, 7, 1, BATCH_MAX, LISTED);
		finish(f);
	}
	work = plog_work(p);
	while (!list(f, p, &l, &got))
		cnt++;
	assert_int_equal(cnt, 256);
	assert_true(plog_work(p) - work < 30 * (uint64_t)cnt);
}

static void test_a_listing_pauses_among_deleted_keys(void **state)
{
	struct key_listing l = { .end = INT64_MAX };
	struct fixture *f = *state;
	struct plog *p = start(f);
	struct key_listed got = { 0 };
	unsigned pause_cnt = 0;
	int r;

	for (uint32_t i = 0; i < 1000; i++)
		put_key(f, p, &i, 4, false);
	put_key(f, p, "\xff\xff", 2, true);
	finish(f);
	while ((r = key_list_step(p, &l, &got)) == -EINPROGRESS)
		pause_cnt++;
	assert_int_equal(r, 0);
	assert_int_equal(got.found.offset, 1000);
	assert_in_range(pause_cnt, 3, 20);
}

/* Keys that are prefixes of each other, end in zeros, and share all but their last bytes. */
static void test_keys_of_any_length_are_sorted(void **state)
{
	static uint8_t key[KEY_NAME_PLAIN_MAX];
	struct fixture *f = *state;
	struct plog *p = start(f);

	for (uint32_t i = 0; i < 700; i++) {
		const size_t len = i % 3 ? i * 7 % 20 : sizeof(key) - i % 17;

		memset(key, 0, sizeof(key));
		key[len / (1 + i % 2) - (len > 1)] = (uint8_t)(i % 5 * 60);
		put_key(f, p, key, len, i % 7);
		tick(f, 0);
	}
	compare_listing(f, p, (struct key_listing){ .end = INT64_MAX });
	compare_listing(f, p, (struct key_listing){ .prefix = { key, 9 }, .end = 500 });
}

static void test_long_keys_are_told_apart(void **state)
{
	struct key_listing l = { .wants_records = true, .end = INT64_MAX };
	static uint8_t key[3 * KEY_BLOCK_LEN];
	struct fixture *f = *state;
	struct plog *p = start(f);
	struct key_listed got;
	struct key_found found;
	unsigned cnt = 0;

	for (unsigned i = 0; i < 400; i++) {
		key[sizeof(key) - 1] = (uint8_t)(i % 100);
		put_key(f, p, key, sizeof(key), true);
	}
	while (!list(f, p, &l, &got))
		cnt += got.found.offset >= 300;
	assert_int_equal(cnt, 100);
	key[sizeof(key) - 1] = 5;
	assert_int_equal(
		ask(f, p, &(struct key_query){ { key, sizeof(key) }, 0, 300, true }, &found), 0);
	assert_int_equal(found.offset, 205);
}

/* A request blocks on the disk after many misses, but not for the index. */
static void test_a_cold_run_is_read_in_the_background(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);
	const struct batch *b;
	const uint32_t key = 1 << 20;

	fill(f, p);
	finish(f);
	simdisk_set_cold(f->sim, 1);
	f->d->nowait = false;
	assert_int_equal(plog_key_last(p, (struct record_key){ &key, 4 }, 0, INT64_MAX, &b),
			 -EBUSY);
	simdisk_set_cold(f->sim, 0);
	assert_int_equal(last(f, p, key), -1);
}

static void test_files_of_release_0_4_and_of_a_kill_are_deleted(void **state)
{
	const char *names[] = { FIRST ".keys", FIRST ".keyruns",
				FIRST "-00000000000000000009-0123456789abcdef.keyindex.new" };
	struct fixture *f = *state;
	struct plog *p = start(f);
	int fd;

	fill(f, p);
	close_ok(f);
	for (unsigned i = 0; i < ARRAY_CNT(names); i++) {
		assert_int_equal(disk_open(f->d, names[i], DISK_CREATE, &fd), 0);
		assert_int_equal(disk_close(f->d, fd), 0);
	}
	p = start(f);
	finish(f);
	assert_int_equal(file_cnt(f), p->keys.index->run_cnt);
	compare(f, p);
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

static void test_a_listing_reads_each_span_once(void **state)
{
	struct key_listing l = { .wants_records = true, .end = INT64_MAX };
	struct fixture *f = *state;
	struct plog *p = start(f);
	struct key_listed got;
	uint64_t work;

	/* The keys are little-endian, so neighbors in the listing are in different spans. */
	put(f, p, 0, BATCH_MAX, BATCH_MAX, BARE);
	work = plog_work(p);
	for (unsigned i = 0; i < BATCH_MAX; i++)
		assert_int_equal(list(f, p, &l, &got), 0);
	assert_true(plog_work(p) - work < 10 * (uint64_t)BATCH_MAX);
}

static void test_a_frequent_key_reads_in_linear_time(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);
	const uint32_t key = 1;
	const struct batch *b;

	/* Without ticks, the appends must merge the runs. */
	for (unsigned i = 0; i < 74; i++)
		put(f, p, 0, 2, 1000, i % 2);
	assert_true(p->keys.index->run_cnt < 60);
	roll(f, p);
	for (int64_t at = 0; at < p->next_offset; at += 2) {
		assert_int_equal(
			plog_key_next(p, (struct record_key){ &key, 4 }, at, INT64_MAX, &b), 0);
		assert_int_equal(b->recs->offset, at + 1);
	}
	assert_true(plog_work(p) < 8 * (uint64_t)p->next_offset);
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
	assert_int_equal(follower->keys.index->tail.end, p->next_offset);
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
	const char *path;
	int64_t end;

	put(f, p, 1, 1, 1, LISTED);
	put(f, p, 2, 1, 1, LISTED);
	flush(p);
	path = run_path(p, 0);
	assert_int_equal(disk_rename(f->d, path, "old"), 0);
	assert_int_equal(store_cut(f->s, p, 1, &end), 0);
	put(f, p, 3, 1, 1, LISTED);
	key_table_drop(&p->keys.index->tail);
	close_ok(f);
	assert_int_equal(disk_rename(f->d, "old", path), 0);
	assert_int_equal(last(f, start(f), 3), 1);
}

static void test_corruption_anywhere_in_the_file_is_repaired(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);

	put(f, p, 0, 20, 20, BARE);
	flush(p);
	for (size_t pos = 0; pos < 2 * KEY_BLOCK_LEN + KEY_SPAN_LEN + 8; pos += 5) {
		const uint64_t cnt = store_key_pool(f->s)->discard_cnt;

		if (pos >= KEY_HEAD_LEN && pos < KEY_BLOCK_LEN)
			continue;
		simdisk_flip(f->sim, run_path(p, 0), pos, 4);
		key_index_free(p);
		key_record_forget(store_key_pool(f->s)->scratch);
		batch_cache_trim(p->cache);
		assert_int_equal(last(f, p, 7), 7);
		assert_int_equal(store_key_pool(f->s)->discard_cnt, cnt + 1);
		finish(f);
		/* The next round needs a run that is not in the cache. */
		flush(p);
		key_run_clear(p->keys.index->runs[0]);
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
	key_table_drop(&p->keys.index->tail);
	roll(f, p);
	close_ok(f);
	p = start(f);
	assert_int_equal(last(f, p, 3), 29);
	assert_int_equal(last(f, p, 2), -EIO);
	assert_int_equal(
		list(f, p, &(struct key_listing){ .end = INT64_MAX }, &(struct key_listed){}),
		form == LISTED && !is_meta ? 0 : -EIO);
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
	flush(p);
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
	assert_int_equal(file_cnt(f), 0);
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
	assert_int_equal(entry_cnt(p), 180);
	compare(f, p);
	assert_int_equal(store_raise_start(f->s, p, p->next_offset, p->end_pos), 0);
	tick(f, 100);
	finish(f);
	assert_int_equal(file_cnt(f), 0);
	assert_int_equal(store_key_pool(f->s)->discard_cnt, 0);
}

static void test_lookups_do_not_wait_after_compaction(void **state)
{
	struct key_listing l = { .end = 200 };
	struct fixture *f = *state;
	struct plog *p = start(f);
	const uint32_t key = 65;
	const struct key_query q = { { &key, 4 }, 0, INT64_MAX, false };
	struct key_found got, scanned;
	struct key_item item;

	fill(f, p);
	flush(p);
	roll(f, p);
	store_key_pool(f->s)->slice_work = 1;
	p->config.compact = true;
	for (unsigned i = 0; i < 1000 && !p->rewrite_cnt; i++)
		tick(f, 100);
	assert_true(p->keys.index->runs[p->keys.index->run_cnt - 1]->is_stale);
	assert_int_equal(key_by_index(p, &q, &got), 0);
	assert_int_equal(key_by_scan(p, &q, &scanned), 0);
	assert_true(got.offset > 1000 && got.offset == scanned.offset);
	/* The key had a value at the listing's end, but only a later record is left. */
	l.prefix = q.key;
	assert_int_equal(plog_key_list(p, &l, 0, INT64_MAX, &item), 0);
	assert_true(item.has_value && item.offset == got.offset);
}

static void test_deleted_records_leave_the_index(void **state)
{
	struct fixture *f = *state;
	struct plog *p = start(f);
	uint64_t pos;

	fill(f, p);
	finish(f);
	assert_int_equal(plog_offset_to_pos(p, 250, &pos), 0);
	assert_int_equal(plog_raise_start(p, 250, pos), 0);
	compare(f, p);
	for (unsigned i = 0; i < 3; i++) {
		tick(f, 1000);
		finish(f);
	}
	assert_int_equal(entry_cnt(p), p->next_offset - 250);
	compare(f, p);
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
		CASE(test_runs_span_segments_and_survive_a_restart),
		CASE(test_an_absent_key_costs_nothing_for_each_segment),
		CASE(test_a_prefix_costs_what_it_returns),
		CASE(test_a_listing_pauses_among_deleted_keys),
		CASE(test_keys_of_any_length_are_sorted),
		CASE(test_long_keys_are_told_apart),
		CASE(test_a_cold_run_is_read_in_the_background),
		CASE(test_files_of_release_0_4_and_of_a_kill_are_deleted),
		CASE(test_lookups_do_not_wait_after_compaction),
		CASE(test_deleted_records_leave_the_index),
		CASE(test_one_record_costs_less_than_its_batch),
		CASE(test_a_listing_reads_each_span_once),
		CASE(test_a_frequent_key_reads_in_linear_time),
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
