/*
 * Reads from the bucket. Partition 0 keeps its whole log. Partition 1 has the same records, and has
 * evicted the oldest ones. Every call of part.h must give the same result for both.
 */
#include "replication/read/part_bytes.h"
#include "replication/read/part_cursor.h"
#include "tests/lib/fixtures/tier_fixture.h"

/* ---- Comparing ---- */

static void compare_offset(struct world *w, int64_t offset)
{
	const struct batch *x, *y;
	struct part_record rec[2] = { 0 };
	int64_t back[2] = { 0 }, cnt[2] = { 0 }, n = draw(w, 2) ? draw(w, 5) : draw(w, 2000);
	uint64_t pos[2] = { 0 };
	int r = AWAIT(w, part_batch(&w->read, w->tiered, offset, &y));

	assert_int_equal(r, part_batch(READ_NOW, w->local, offset, &x));
	if (!r) {
		assert_int_equal(x->head.base_offset + x->head.cnt,
				 y->head.base_offset + y->head.cnt);
		check_same_record(x, y, MAX(offset, x->head.base_offset));
	}
	assert_int_equal(AWAIT(w, part_pos_of(&w->read, w->tiered, offset, &pos[1])),
			 part_pos_of(READ_NOW, w->local, offset, &pos[0]));
	assert_int_equal(pos[0], pos[1]);
	assert_int_equal(AWAIT(w, part_record(&w->read, w->tiered, offset, &rec[1])),
			 part_record(READ_NOW, w->local, offset, &rec[0]));
	assert_int_equal(rec[0].offset, rec[1].offset);
	assert_int_equal(rec[0].timestamp_ms, rec[1].timestamp_ms);
	assert_int_equal(rec[0].leader_epoch, rec[1].leader_epoch);
	if (r)
		return;
	assert_int_equal(part_back(READ_NOW, w->local, offset, n, &back[0], &cnt[0]), 0);
	assert_int_equal(AWAIT(w, part_back(&w->read, w->tiered, offset, n, &back[1], &cnt[1])), 0);
	assert_int_equal(cnt[0], cnt[1]);
	assert_true(!cnt[0] || back[0] == back[1]);
}

static void compare_export(struct world *w, int64_t offset)
{
	struct copy_reader reader;
	struct buf export = { 0 };
	const struct batch *b;
	int64_t next;
	int r = AWAIT(w, part_export(&w->read, w->tiered, offset, MIB, &export, &next));

	assert_true(!r || part_batch(READ_NOW, w->local, offset, &b) == r);
	assert_true(r || !copy_reader_init(&reader, export.data, export.len));
	while (!r && copy_reader_next(&reader) == 1) {
		int64_t from = offset;

		offset = reader.head.base_offset + reader.head.cnt;
		if (format_is_skip(&reader.head))
			continue;
		assert_int_equal(part_batch(READ_NOW, w->local, from, &b), 0);
		assert_int_equal(offset, b->head.base_offset + b->head.cnt);
	}
	assert_true(r || !reader.descs_len || offset == next);
	buf_fini(&export);
}

/* A cut may be at any record boundary, so it is checked against the local positions. */
static void check_cut(struct world *w, uint64_t to)
{
	int64_t from_off, at;
	struct batch_cut c;
	uint64_t from, pos;

	assert_int_equal(part_offset_at(READ_NOW, w->local, to, &at), 0);
	from_off = at - draw(w, 4);
	if (part_pos_of(READ_NOW, w->local, from_off, &from) || from >= to)
		return;
	assert_int_equal(AWAIT(w, part_cut(&w->read, w->tiered, from, from_off, to, &c)), 0);
	assert_in_range(c.pos, from, to);
	assert_int_equal(part_pos_of(READ_NOW, w->local, c.off, &pos), 0);
	assert_true(pos == c.pos || (c.pos == to && pos > to));
	assert_int_equal(part_pos_of(READ_NOW, w->local, at, &pos), 0);
	assert_true(c.pos > from || c.is_lines || pos == from);
}

static void compare_pos(struct world *w, uint64_t pos)
{
	uint64_t next[2] = { 0 }, data[2] = { 0 };
	int64_t offset[2] = { 0 };
	struct part_bytes b[2];
	char bytes[2][3000];
	size_t max = 1 + (size_t)draw(w, sizeof(bytes[0]));
	int r = AWAIT(w, part_bytes(&w->read, w->tiered, pos, max, &b[1], &next[1]));

	assert_int_equal(r, part_bytes(READ_NOW, w->local, pos, max, &b[0], &next[0]));
	if (!r) {
		assert_in_range(b[1].len, 1, max);
		assert_int_equal(part_copy(READ_NOW, &b[0], bytes[0]) |
					 part_copy(READ_NOW, &b[1], bytes[1]),
				 0);
		assert_memory_equal(bytes[0], bytes[1], MIN(b[0].len, b[1].len));
	} else if (r != -ENODATA) {
		assert_in_range(next[1], pos + 1, next[0]);
	}
	assert_int_equal(AWAIT(w, part_seek_data(&w->read, w->tiered, pos, &data[1])),
			 part_seek_data(READ_NOW, w->local, pos, &data[0]));
	assert_int_equal(data[0], data[1]);
	r = AWAIT(w, part_offset_at(&w->read, w->tiered, pos, &offset[1]));
	assert_int_equal(r, part_offset_at(READ_NOW, w->local, pos, &offset[0]));
	assert_int_equal(offset[0], offset[1]);
	if (!r)
		check_cut(w, pos);
}

static int64_t find_time(struct world *w, struct be_partition *p, const struct time_span *t,
			 bool inside, int64_t off, int64_t stop)
{
	int r;

	do
		r = AWAIT(w, part_find_time(&w->read, p, t, inside, off, stop, UINT64_MAX, &off));
	while (r == -EINPROGRESS);
	assert_int_equal(r, 0);
	return off;
}

static void compare_time_and_epoch(struct world *w, int64_t from, int64_t stop)
{
	struct time_span t = { NOW - 5 + draw(w, part_view(w->local)->end + 10), 0 };
	int32_t epoch = (int32_t)draw(w, w->local->log->leader_epoch + 2), found[2];
	int64_t offset[2];
	bool inside = draw(w, 2);

	t.to_ms = t.from_ms + draw(w, inside ? 20 : 2000);
	assert_int_equal(part_offset_of_time(READ_NOW, w->local, t.from_ms, &offset[0]), 0);
	assert_int_equal(AWAIT(w, part_offset_of_time(&w->read, w->tiered, t.from_ms, &offset[1])),
			 0);
	assert_int_equal(offset[0], offset[1]);
	assert_int_equal(find_time(w, w->local, &t, inside, from, stop),
			 find_time(w, w->tiered, &t, inside, from, stop));
	assert_int_equal(part_epoch_end(READ_NOW, w->local, epoch, &found[0], &offset[0]), 0);
	assert_int_equal(
		AWAIT(w, part_epoch_end(&w->read, w->tiered, epoch, &found[1], &offset[1])), 0);
	/* An epoch may end anywhere in a gap. */
	if (w->local->log->config.compact || w->extent.start > w->tiered->log->start_offset)
		return;
	assert_int_equal(offset[0], offset[1]);
	assert_int_equal(found[0], found[1]);
}

static void compare(struct world *w, unsigned cnt)
{
	const struct part_view v = *part_view(w->local);
	const struct plog *log = w->tiered->log;

	assert_memory_equal(&v, part_view(w->tiered), offsetof(struct part_view, max_ts_ms));
	while (cnt--) {
		bool is_near = !draw(w, 5);
		int64_t offset = is_near ? log->start_offset - 3 + draw(w, 6) : draw(w, v.end + 2);
		int64_t pos = is_near ? (int64_t)log->start_pos - 3 + draw(w, 6)
				      : draw(w, (int64_t)v.end_pos + 2);

		compare_offset(w, MAX(offset, 0));
		compare_export(w, MAX(offset, 0));
		compare_pos(w, (uint64_t)MAX(pos, 0));
		compare_time_and_epoch(w, MIN(MAX(offset, 0), v.end),
				       v.end - draw(w, 2) * draw(w, v.end - offset));
	}
}

static void play(struct fixture *f, uint64_t seed, bool is_mirror)
{
	bool is_large = seed % 8 == 0;
	struct world w;
	int64_t last;

	begin_with_spill(&w, f, seed,
			 is_large   ? 3 * MIB
			 : seed % 2 ? 64 * KIB
				    : TIER_CACHE_BYTES,
			 seed % 3 ? 8 : 0);
	w.is_mirror = is_mirror;
	w.local->log->config.compact = seed % 4 == 1;
	append_random(&w, is_large ? 12 : 300, is_large ? 500000 : 60);
	if (w.local->log->config.compact)
		assert_true(clean(f) + (is_mirror ? clean(f) + clean(f) : 0) > 0);
	copy_log(&w);
	last = w.local->log->next_offset;
	for (unsigned i = 1; i <= 3; i++) {
		struct plog *log = w.tiered->log;

		upload(&w, last * i / 3, seed % 3 ? 1 + draw(&w, is_large ? 40 : 100) : 1);
		raise_start(log, w.extent.end -
					 draw(&w, 2) * draw(&w, w.extent.end - log->start_offset));
		if (!draw(&w, 3)) {
			w.extent.start += draw(&w, (w.extent.end - w.extent.start) / 2);
			w.extent.start_pos = raise_start(w.local->log, w.extent.start);
			assert_int_equal(part_on_uploaded(w.tiered, &w.extent), 0);
		}
		/* The seal keeps a start in a trailing gap inside the extent. */
		w.local->log->start_pos = w.extent.start_pos;
		compare(&w, is_large ? 4 : 25);
	}
	end(&w);
}

static int next_batch(struct be_partition *p, int64_t *offset, const struct batch **ret)
{
	struct part_cursor cursor;
	struct part_reading got;

	part_cursor_init(&cursor, CURSOR_PASSES_DAMAGE, NULL);
	part_cursor_seek(&cursor, p, *offset, INT64_MAX);
	part_cursor_next(&cursor, &got);
	*offset = cursor.offset;
	*ret = got.batch;
	return got.err;
}

static void test_both_tiers_read_like_one_log(void **state)
{
	const char *first = getenv("TOPICFS_SEED");
	uint64_t seed = first ? strtoull(first, NULL, 10) : 1;

	for (unsigned i = 0; i < (getenv("TOPICFS_LONG") ? 400 : 8); i++) {
		void *f;

		print_message("# seed %llu\n", (unsigned long long)(seed + i));
		for (unsigned is_mirror = 0; is_mirror < 2; is_mirror++) {
			setup(&f);
			play(f, seed + i, is_mirror);
			teardown(&f);
		}
	}
}

/* ---- Requests, memory and faults ---- */

static void test_first_record_takes_three_requests(void **state)
{
	const struct batch *b;
	struct part_bytes bytes;
	struct part_size size;
	struct world w;
	uint64_t pos;
	int64_t off = 100;

	begin(&w, *state, 1, TIER_CACHE_BYTES);
	fill_and_evict(&w, 300, 20, 1);
	assert_int_equal(w.root.v[0].level, 1);
	assert_int_equal(part_view(w.tiered)->start, 0);
	assert_int_equal(part_size(w.tiered, &size), 0);
	assert_false(part_is_drained(w.tiered, 0));
	turn(&w, 1000);
	assert_int_equal(gets_of(&w), 0);
	for (unsigned i = 1; i <= 3; i++) {
		if (i == 2)
			assert_int_equal(
				AWAIT(&w, part_offset_of_time(&w.read, w.tiered, NOW + 200, &off)),
				0);
		if (i == 3)
			assert_int_equal(AWAIT(&w, part_offset_at(&w.read, w.tiered, 2000, &off)),
					 0);
		assert_int_equal(AWAIT(&w, part_pos_of(&w.read, w.tiered, off, &pos)), 0);
		assert_int_equal(AWAIT(&w, part_bytes(&w.read, w.tiered, pos, MIB, &bytes, &pos)),
				 0);
		assert_int_equal(AWAIT(&w, part_batch(&w.read, w.tiered, off, &b)), 0);
		/* A read that ends at a miss does not download the next block. */
		assert_int_equal(
			part_bytes(READ_NOW, w.tiered, bytes.file_pos + bytes.len, 1, &bytes, &pos),
			-EAGAIN);
		turn(&w, 1);
		turn(&w, 100000);
		assert_int_equal(tier_cache_bytes(w.all->cache), 0);
		assert_int_equal(gets_of(&w), 3 * i);
	}
	end(&w);
}

static void test_thread_never_waits_and_download_outlives_reader(void **state)
{
	const struct batch *b;
	struct world w;

	begin(&w, *state, 1, TIER_CACHE_BYTES);
	fill_and_evict(&w, 50, 20, 20);
	simbucket_hold(w.store, BUCKET_GET, ".data.zst");
	for (unsigned i = 0; i < 5; i++) {
		assert_int_equal(part_batch(&w.read, w.tiered, 0, &b), -EAGAIN);
		assert_true(part_defer(&w.read, w.tiered));
		turn(&w, 1000);
		assert_int_equal(part_batch(READ_NOW, w.tiered, w.extent.end, &b), 0);
	}
	w.risen_cnt = 0;
	simbucket_release(w.store);
	for (unsigned i = 0; i < 4; i++)
		turn(&w, 1);
	assert_int_equal(w.risen_cnt, 1);
	assert_int_equal(part_batch(READ_NOW, w.tiered, 0, &b), 0);
	assert_int_equal(gets_of(&w), 2);
	end(&w);
}

static void test_outage_skips_nothing(void **state)
{
	static const int errors[] = { -EHOSTUNREACH, -ENXIO, -EACCES };
	struct part_bytes bytes;
	const struct batch *b;
	struct world w;
	uint64_t pos;
	int64_t off = 0;

	begin(&w, *state, 1, TIER_CACHE_BYTES);
	fill_and_evict(&w, 50, 20, 20);
	for (unsigned i = 0; i < ARRAY_CNT(errors); i++) {
		simbucket_faults(w.store)->outage_err = errors[i];
		assert_int_equal(AWAIT(&w, part_bytes(&w.read, w.tiered, 0, 1, &bytes, &pos)),
				 -EHOSTUNREACH);
		assert_non_null(strstr(part_error(w.tiered, -EHOSTUNREACH), "bucket"));
		assert_int_equal(AWAIT(&w, next_batch(w.tiered, &off, &b)), -EHOSTUNREACH);
		assert_int_equal(AWAIT(&w, part_offset_of_time(&w.read, w.tiered, 0, &off)),
				 -EHOSTUNREACH);
		assert_int_equal(off, 0);
		turn(&w, 2000);
	}
	simbucket_heal(w.store);
	compare(&w, 10);
	end(&w);
}

static void expect_fault(struct world *w, const char *what, const char *key)
{
	const struct batch *b;

	turn(w, 100000);
	assert_int_equal(AWAIT(w, part_batch(&w->read, w->tiered, 0, &b)), -EIO);
	assert_non_null(strstr(part_fault(w->tiered), what));
	assert_non_null(strstr(part_fault(w->tiered), key));
}

static void test_corrupt_or_missing_object_is_named(void **state)
{
	char range[BUCKET_KEY_MAX + 1], root[BUCKET_KEY_MAX + 1];
	const struct batch *b;
	struct world w;
	int64_t off = 0;

	begin(&w, *state, 1, TIER_CACHE_BYTES);
	fill_and_evict(&w, 50, 20, 20);
	tier_key_format(&w.owner, &w.root.v[0].ref.name, range);
	tier_key_format(&w.owner, &w.extent.manifest.name, root);
	simbucket_flip(w.store, root, 60, 1);
	expect_fault(&w, "corrupt", root);
	simbucket_flip(w.store, root, 60, 1);
	simbucket_flip(w.store, range, 60, 1);
	expect_fault(&w, "corrupt", range);
	simbucket_truncate(w.store, range, 30);
	expect_fault(&w, "corrupt", range);
	simbucket_remove(w.store, range);
	expect_fault(&w, "missing", range);
	assert_int_equal(AWAIT(&w, next_batch(w.tiered, &off, &b)), 0);
	assert_null(b);
	assert_int_equal(off, w.root.v[0].span.end);

	/* Retention deletes the object while a reader waits for it. */
	turn(&w, 100000);
	assert_int_equal(part_batch(READ_NOW, w.tiered, 0, &b), -EAGAIN);
	w.extent.start = off;
	w.extent.start_pos = w.root.v[0].span.end_pos;
	assert_int_equal(part_on_uploaded(w.tiered, &w.extent), 0);
	assert_int_equal(AWAIT(&w, part_batch(&w.read, w.tiered, 0, &b)), -ESTALE);
	end(&w);
}

static void test_reader_survives_a_replaced_manifest(void **state)
{
	const struct batch *b;
	struct world w;
	const char *key;
	int64_t stop;

	begin(&w, *state, 1, TIER_CACHE_BYTES);
	fill_and_evict(&w, 50, 20, 20);
	for (uint32_t rewrites = 0; rewrites < 2; rewrites++) {
		assert_int_equal(AWAIT(&w, part_batch(&w.read, w.tiered, 0, &b)), 0);
		turn(&w, 100000);
		assert_int_equal(part_batch(READ_NOW, w.tiered, 90, &b), -EAGAIN);
		while ((key = simbucket_next(w.store, NULL)))
			simbucket_remove(w.store, key);
		stop = w.extent.end;
		tier_manifest_fini(&w.root);
		w.extent = (struct tier_extent){ .rewrite_cnt = rewrites };
		upload(&w, stop, 30);
		assert_int_equal(AWAIT(&w, part_batch(&w.read, w.tiered, 90, &b)), 0);
		compare_offset(&w, 0);
	}
	end(&w);
}

/* The readers take turns for one batch each, as the partitions of `all` do. */
static void test_many_readers_progress_within_the_bound(void **state)
{
	enum { READERS = 40, BATCHES = 40 };
	const struct batch *b;
	int64_t next[READERS];
	struct world w;

	begin(&w, *state, 1, 256 * KIB);
	w.local->log->config.segment_bytes = w.tiered->log->config.segment_bytes = MIB;
	fill_and_evict(&w, 7000, 60, 150);
	for (unsigned i = 0; i < READERS; i++)
		next[i] = w.extent.end / READERS * i;
	for (unsigned i = 0; i < READERS * BATCHES; i++)
		assert_int_equal(AWAIT(&w, next_batch(w.tiered, &next[i % READERS], &b)), 0);
	assert_in_range(w.peak_bytes, 128 * KIB, 272 * KIB);
	assert_in_range(gets_of(&w), READERS, READERS * BATCHES / 2);
	end(&w);
}

/* Each of 20 readers gets the first batches of its own range. Returns the number of GETs. */
static uint64_t take_turns(struct world *w)
{
	uint64_t before = gets_of(w);
	int64_t next[20];

	for (unsigned i = 0; i < ARRAY_CNT(next); i++)
		next[i] = w->root.v[2 * i].span.start;
	for (unsigned i = 0; i < 15 * ARRAY_CNT(next); i++) {
		int64_t *off = &next[i % ARRAY_CNT(next)];
		const struct batch *x, *y;

		w->read.may_block = false;
		assert_int_equal(AWAIT(w, part_batch(&w->read, w->tiered, *off, &y)), 0);
		w->read.may_block = true;
		assert_int_equal(part_batch(READ_NOW, w->local, *off, &x), 0);
		check_same_record(x, y, *off);
		*off = x->head.base_offset + x->head.cnt;
		turn(w, 1);
	}
	return gets_of(w) - before;
}

/* The part of a block that a reader has in memory can end with skips. */
static void test_readers_pass_skips_in_parts_of_blocks(void **state)
{
	const struct batch *x, *y;
	int64_t next[20];
	struct world w;

	begin_with_spill(&w, *state, 1, 128 * KIB, 8);
	w.is_mirror = true;
	w.local->log->config.segment_bytes = w.tiered->log->config.segment_bytes = MIB;
	fill_and_evict(&w, 1500, 60, 400);
	for (unsigned i = 0; i < ARRAY_CNT(next); i++)
		next[i] = w.extent.end / 30 * i;
	for (unsigned i = 0; i < 100 * ARRAY_CNT(next); i++) {
		int64_t *off = &next[i % ARRAY_CNT(next)];
		struct part_record rec;

		assert_int_equal(AWAIT(&w, part_record(&w.read, w.tiered, *off, &rec)), 0);
		assert_int_equal(AWAIT(&w, part_batch(&w.read, w.tiered, *off, &y)), 0);
		assert_int_equal(part_batch(READ_NOW, w.local, *off, &x), 0);
		assert_int_equal(x->head.base_offset, y->head.base_offset);
		assert_int_equal(rec.offset, MAX(*off, x->head.base_offset));
		*off = x->head.base_offset + x->head.cnt;
		turn(&w, 1);
	}
	end(&w);
}

static void test_spilled_blocks_are_downloaded_once(void **state)
{
	struct fixture *f = *state;
	unsigned open_cnt;
	struct world w;

	begin_with_spill(&w, f, 1, 128 * KIB, 32);
	w.local->log->config.segment_bytes = w.tiered->log->config.segment_bytes = MIB;
	fill_and_evict(&w, 2400, 60, 150);
	open_cnt = simdisk_open_cnt(f->sim);
	simdisk_set_cold(f->sim, 50);
	/* The root, and one block for each reader. */
	assert_int_equal(take_turns(&w), 21);
	assert_in_range(w.peak_bytes, 64 * KIB, 144 * KIB);
	assert_null(simdisk_bytes(f->sim, "remote.spill", &(size_t){ 0 }));
	simdisk_set_cold(f->sim, 0);
	assert_int_equal(simdisk_open_cnt(f->sim), open_cnt + 1);
	turn(&w, 1000000);
	assert_int_equal(simdisk_open_cnt(f->sim), open_cnt);

	/* A nearly full disk is left to appends, and the readers still progress. */
	simdisk_set_free(f->sim, 256 * KIB);
	assert_true(take_turns(&w) > 21);
	end(&w);
}

static void test_unreadable_spill_file_costs_a_download(void **state)
{
	struct fixture *f = *state;
	const struct batch *b;
	struct world w;
	uint64_t gets;

	begin_with_spill(&w, f, 1, 128 * KIB, 32);
	w.local->log->config.segment_bytes = w.tiered->log->config.segment_bytes = MIB;
	fill_and_evict(&w, 2400, 60, 150);
	gets = take_turns(&w);
	assert_int_equal(gets, 21);
	simdisk_fail(f->sim, 1, 1, -EIO);
	assert_int_equal(AWAIT(&w, part_batch(&w.read, w.tiered, 0, &b)), 0);
	assert_int_equal(b->head.base_offset, 0);
	assert_int_equal(gets_of(&w), gets + 1);
	end(&w);
}

static void test_sequential_reader_gets_several_blocks_per_request(void **state)
{
	struct part_bytes bytes;
	struct world w;
	uint64_t next;

	begin(&w, *state, 1, TIER_CACHE_BYTES);
	fill_and_evict(&w, 90, 80000, 10000);
	assert_true(w.root.v[0].block_cnt >= 8);
	for (uint64_t pos = 0; pos < w.extent.end_pos; pos += bytes.len)
		assert_int_equal(AWAIT(&w, part_bytes(&w.read, w.tiered, pos, MIB, &bytes, &next)),
				 0);
	assert_int_equal(gets_of(&w), 4);
	end(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_both_tiers_read_like_one_log),
		CASE(test_first_record_takes_three_requests),
		CASE(test_thread_never_waits_and_download_outlives_reader),
		CASE(test_outage_skips_nothing),
		CASE(test_corrupt_or_missing_object_is_named),
		CASE(test_reader_survives_a_replaced_manifest),
		CASE(test_many_readers_progress_within_the_bound),
		CASE(test_readers_pass_skips_in_parts_of_blocks),
		CASE(test_spilled_blocks_are_downloaded_once),
		CASE(test_unreadable_spill_file_costs_a_download),
		CASE(test_sequential_reader_gets_several_blocks_per_request),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
