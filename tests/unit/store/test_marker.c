/* Missing segments in a compacted log, on a single broker. */
#include "tests/lib/fixtures/store_fixture.h"

#include "lib/base/hash.h"
#include "store/journal/checkpoint.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"

#define RECORD_CNT 60
#define SHARED_KEY 1

static const struct plog_config COMPACT = { .segment_bytes = 1500,
					    .segment_ms = -1,
					    .retention_ms = -1,
					    .retention_bytes = -1,
					    .index_interval_bytes = 500,
					    .compact = true,
					    .delete_retention_ms = 3600000 };

/* The log before the damage. */
static struct {
	int64_t bases[RECORD_CNT + 1];
	uint32_t seg_cnt;
	bool has[RECORD_CNT]; /* compaction never removes the record */
	uint64_t pos[RECORD_CNT];
} was;

static int setup_marker(void **state)
{
	int r = setup(state);
	struct fixture *f = *state;

	f->config.clean_check_ms = 100;
	f->config.scrub_ms = 2000;
	return r;
}

static void run(struct fixture *f)
{
	for (unsigned i = 0; i < 300; i++)
		tick(f, 20);
	assert_int_equal(f->failed, 0);
}

static void put(struct fixture *f, struct plog *p, unsigned key)
{
	struct record rec = { .key = (const uint8_t *)&key,
			      .key_len = sizeof(key),
			      .value = (const uint8_t *)"some value",
			      .value_len = 10,
			      .timestamp_ms = RECORD_NO_TIMESTAMP };
	struct plog_appended a;

	assert_int_equal(store_append_records(f->s, p, NOW, &rec, 1, NULL, &a), 0);
}

static unsigned key_of(unsigned offset)
{
	return offset % 2 || (offset >= 20 && offset < 40) ? SHARED_KEY : offset;
}

/* Compaction leaves gaps in every segment, and deletes the segments in the middle. */
static struct plog *fill(struct fixture *f)
{
	const struct batch *b;
	struct plog *p;

	open_ok(f);
	p = plog_ok(f, 0, &COMPACT);
	for (unsigned i = 0; i < RECORD_CNT; i++)
		put(f, p, key_of(i));
	was.seg_cnt = p->seg_cnt;
	run(f);
	assert_true(p->seg_cnt < was.seg_cnt && p->seg_cnt > 4);
	was.seg_cnt = p->seg_cnt;
	for (uint32_t i = 0; i < p->seg_cnt; i++)
		was.bases[i] = p->segs[i]->base_offset;
	was.bases[p->seg_cnt] = RECORD_CNT;
	for (int64_t off = 0; off < RECORD_CNT; off++) {
		assert_int_equal(plog_batch(p, off, &b), 0);
		was.has[off] = key_of((unsigned)off) != SHARED_KEY;
		was.pos[off] = b->head.plain_pos;
	}
	return p;
}

static void remove_segment(struct fixture *f, uint32_t idx)
{
	static const char *const suffixes[] = { "meta", "data", "index", "timeindex" };
	char path[SEGMENT_PATH_MAX];

	for (unsigned i = 0; i < ARRAY_CNT(suffixes); i++) {
		snprintf(path, sizeof(path), "orders-0/%020lld.%s", (long long)was.bases[idx],
			 suffixes[i]);
		assert_true(!disk_unlink(f->d, path) || i >= 2);
	}
	assert_int_equal(disk_sync_dir(f->d, "orders-0"), 0);
}

/* Reads of [from, to) fail, and all other records are readable, by offset and by position. */
static void expect_lost(struct plog *p, int64_t from, int64_t to)
{
	for (int64_t off = 0; off < RECORD_CNT; off++) {
		int expected = off >= from && off < to ? -EIO : 0;
		const struct batch *b;
		struct plog_extent e;
		uint64_t next;

		if (!was.has[off])
			continue;
		assert_int_equal(plog_batch(p, off, &b), expected);
		assert_true(expected || b->head.base_offset == off);
		assert_int_equal(plog_extent(p, was.pos[off], 1, &e, &next), expected);
	}
}

static struct plog *open_damaged(struct fixture *f)
{
	struct plog *p;

	open_ok(f);
	assert_int_equal(store_plog(f->s, "orders", ID, 0, &COMPACT, true, &p), -EIO);
	return p;
}

static void renew(void **state)
{
	teardown(state);
	setup_marker(state);
}

static void lose(struct fixture *f, uint32_t from, uint32_t to, bool is_clean)
{
	fill(f);
	if (is_clean) {
		close_ok(f);
	} else {
		simdisk_crash(f->sim, 1);
		bury(f);
	}
	for (uint32_t i = from; i < to; i++)
		remove_segment(f, i);
	/* Neither an append, compaction nor a restart turns the loss into a gap. */
	for (unsigned round = 0; round < 2; round++) {
		struct plog *p = open_damaged(f);
		struct store_stats stats;

		expect_lost(p, was.bases[from], was.bases[to]);
		for (unsigned i = 0; i < 20; i++)
			put(f, p, 1000 + i);
		run(f);
		store_stats(f->s, &stats);
		assert_true(stats.damaged && plog_damaged(p));
		expect_lost(p, was.bases[from], was.bases[to]);
		close_ok(f);
	}
}

static void test_any_run_of_missing_segments_is_corruption(void **state)
{
	uint32_t cnt = fill(*state)->seg_cnt;

	for (uint32_t from = 0; from < cnt; from++) {
		/* The first segment alone has no marker. The log start shows its loss. */
		for (uint32_t to = MAX(from + 1, 2U); to <= cnt; to++) {
			renew(state);
			lose(*state, from, to, (from + to) % 2);
		}
	}
}

/* Does to the checkpoint what an older release does. */
static void reset_epoch(struct fixture *f)
{
	struct checkpoint_head h;
	size_t len, at, end;
	const uint8_t *file = simdisk_bytes(f->sim, "checkpoint", &len);
	uint8_t slot[1024];
	int fd;

	at = (size_t)checkpoint_find(file, len, &h) * (len / 2);
	end = CHECKPOINT_HEAD_LEN + (size_t)h.cnt * CHECKPOINT_ENTRY_LEN;
	memcpy(slot, file + at, end);
	le32_store(slot + 52, 0);
	le64_store(slot + 8, hash_xxh3(slot + 16, end - 16));
	assert_int_equal(disk_open(f->d, "checkpoint", 0, &fd), 0);
	assert_int_equal(disk_write(f->d, fd, slot, end, at), 0);
	assert_int_equal(disk_close(f->d, fd), 0);
}

/* An older release deletes a segment that it has emptied, and leaves the marker. */
static void test_markers_are_renewed_after_a_downgrade(void **state)
{
	struct fixture *f = *state;

	fill(f);
	close_ok(f);
	reset_epoch(f);
	remove_segment(f, 1);
	open_ok(f);
	assert_false(plog_ok(f, 0, &COMPACT)->is_damaged);
	close_ok(f);
	remove_segment(f, 2);
	memset(was.has + was.bases[1], 0, (size_t)(was.bases[2] - was.bases[1]));
	expect_lost(open_damaged(f), was.bases[2], was.bases[3]);
}

/* The log grows again with other segment boundaries, after a crash at any step. */
static void test_truncation_leaves_no_marker(void **state)
{
	bool is_stopped = true;

	for (unsigned n = 1; is_stopped; n++) {
		struct fixture *f = *state;
		struct plog *p = fill(f);
		int64_t end;

		simdisk_stop_after(f->sim, n);
		is_stopped = store_cut(f->s, p, was.bases[1] + 3, &end) != 0;
		simdisk_crash(f->sim, n);
		bury(f);
		simdisk_stop_after(f->sim, ~0ULL);
		for (unsigned round = 0; round < 2; round++) {
			open_ok(f);
			p = plog_ok(f, 0, &COMPACT);
			for (unsigned i = 0; i < RECORD_CNT; i++)
				put(f, p, 1000 + i);
			close_ok(f);
		}
		renew(state);
	}
}

/* A follower receives the compacted segments, and never compacts them itself. */
static void test_an_imported_segment_is_missed(void **state)
{
	struct plog_config config = COMPACT;
	struct fixture *f = *state;
	struct plog *leader = fill(f), *p;
	struct buf b = { 0 };
	char path[SEGMENT_PATH_MAX];

	config.compact = false;
	config.segment_bytes = 600;
	p = plog_ok(f, 1, &config);
	for (int64_t next = 0; next < RECORD_CNT; buf_reset(&b)) {
		assert_int_equal(plog_export(leader, next, 0, &b, &next), 0);
		assert_int_equal(store_import(f->s, p, NOW, b.data, b.len, false), 0);
	}
	buf_fini(&b);
	assert_true(p->segs[0]->generation && p->seg_cnt > 2);
	assert_int_equal(segment_unlink(p->segs[1]), 0);
	segment_path(p->segs[1], SEGMENT_META, path);
	close_ok(f);
	open_ok(f);
	assert_int_equal(store_plog(f->s, "orders", ID, 1, &config, true, &p), -EIO);
	assert_non_null(strstr(p->fault, path));
}

#define MARKER_CASE(test) cmocka_unit_test_setup_teardown(test, setup_marker, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		MARKER_CASE(test_any_run_of_missing_segments_is_corruption),
		MARKER_CASE(test_markers_are_renewed_after_a_downgrade),
		MARKER_CASE(test_truncation_leaves_no_marker),
		MARKER_CASE(test_an_imported_segment_is_missed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
