/* Logs whose .data files are shorter than their part of the partition file. */
#include "tests/unit/store/clean_fixture.h"

#include "store/log/plog_impl.h"
#include "store/log/stored_run.h"
#include "store/replica/copy.h"

#define LEN 1000000U

static uint8_t text[LEN];

/* Appends cnt batches of one record each. */
static void append_in(enum wire_compression codec, struct bench *b, unsigned cnt, uint32_t key_len,
		      uint32_t value_len)
{
	const struct record rec = {
		.key = text, .key_len = key_len, .value = text, .value_len = value_len
	};
	struct expansion x = { 0 };
	struct buf mem = { 0 };
	struct plog_appended a;
	struct compressed c;

	memset(text, 'x', sizeof(text));
	assert_true(compressed_build(&x, codec, &rec, 1, &mem, &c));
	while (cnt--)
		assert_int_equal(plog_append_compressed(&b->log, 1, &c, NULL, &a), 0);
	expansion_fini(&x);
	buf_fini(&mem);
}

static void append_large(struct bench *b, unsigned cnt, uint32_t key_len, uint32_t value_len)
{
	append_in(WIRE_ZSTD, b, cnt, key_len, value_len);
}

static void overwrite(struct bench *b, const char *path, uint64_t pos)
{
	int fd;

	assert_int_equal(disk_open(b->log.disk, path, 0, &fd), 0);
	assert_int_equal(disk_write(b->log.disk, fd, "junk", 4, pos), 0);
	assert_int_equal(disk_close(b->log.disk, fd), 0);
}

static void restart(struct bench *b)
{
	struct plog_point end;

	assert_int_equal(plog_point(&b->log, &end), 0);
	assert_int_equal(reopen(b, &end), 0);
}

static struct bench *replicate(struct bench *from, bool expands)
{
	struct bench *to;

	assert_int_equal(set_up((void **)&to), 0);
	to->log.config.segment_bytes = -1;
	for (int64_t next = 0; next < from->log.next_offset;) {
		struct buf export = { 0 };

		assert_int_equal(plog_export(&from->log, next, MIB, &export, &next), 0);
		if (expands)
			assert_int_equal(copy_expand(&export, 3 * MIB, &next), 0);
		assert_true(export.len <= 3 * MIB);
		assert_int_equal(plog_import(&to->log, 1, export.data, export.len, true), 0);
		buf_fini(&export);
	}
	assert_int_equal(to->log.end_pos, from->log.end_pos);
	return to;
}

static void test_positions_beyond_32_bits(void **state)
{
	struct bench *b = *state, *copy;

	b->config.segment_bytes = b->log.config.segment_bytes = -1;
	append_large(b, 2000, 0, LEN - 1);
	restart(b);
	append_large(b, 3000, 0, LEN - 1);
	copy = replicate(b, false);
	assert_int_equal(b->log.seg_cnt, 3);
	assert_int_equal(copy->log.seg_cnt, 3);
	for (uint64_t i = 500; i <= 5000; i += 500) {
		assert_int_equal(read_byte(b, i * LEN - 1), '\n');
		assert_int_equal(read_byte(copy, i * LEN - 2), 'x');
	}
	tear_down((void **)&copy);
}

/* Compaction may have to expand the keys. */
static void test_keys_count_toward_a_roll(void **state)
{
	struct bench *b = *state;

	append_large(b, 1000, LEN, 1);
	assert_int_equal(b->log.seg_cnt, 1);
	restart(b);
	append_large(b, 1200, LEN, 1);
	assert_int_equal(b->log.seg_cnt, 3);
}

static void test_expanded_exports_are_bounded(void **state)
{
	struct bench *b = *state, *copy;

	append(b, 1, "line\n", false);
	append_large(b, 7, 3, LEN - 1);
	copy = replicate(b, true);
	assert_int_equal(plog_data_bytes(&copy->log), 5 + 7 * LEN);
	tear_down((void **)&copy);
}

static void test_corrupt_header_after_compressed_segment(void **state)
{
	struct bench *b = *state;

	for (unsigned i = 0; i < 3; i++) {
		append_large(b, 2, 0, 9999);
		roll(b);
	}
	overwrite(b, path_of(2, "meta"), 20);
	restart(b);
	assert_int_equal(read_byte(b, 19998), 'x');
	assert_int_equal(read_byte(b, 20000), -EIO);
	assert_int_equal(read_byte(b, 40000), 'x');
}

/* The keys make .data much longer than the partition file. */
static void test_retention_after_two_corrupt_headers(void **state)
{
	struct bench *b = *state;
	int64_t offset;
	uint64_t pos;

	for (unsigned i = 0; i < 3; i++) {
		append_large(b, 2, 9999, 0);
		roll(b);
	}
	overwrite(b, path_of(0, "meta"), 20);
	overwrite(b, path_of(2, "meta"), 20);
	restart(b);
	assert_int_equal(plog_retention_by(&b->log, 0, -1, (int64_t)plog_bytes(&b->log) * 6 / 10,
					   &offset, &pos),
			 1);
	assert_true(offset == 2 && pos <= 4);
}

/* Returns the number of batches in the run. */
static unsigned read_run(struct bench *b, int64_t offset, int64_t end, size_t max_len, bool is_full)
{
	struct stored_run run = { .offset = offset, .end = end, .max_len = max_len };
	const struct batch *batch;
	struct buf out = { 0 };
	unsigned cnt = 0;

	plog_read_run(&b->log, &run, &out);
	assert_int_equal(run.is_full, is_full);
	for (size_t pos = 0; pos < out.len; pos += batch->head.data_len, cnt++) {
		assert_int_equal(plog_batch_stored(&b->log, offset + cnt, &batch), 0);
		assert_memory_equal(out.data + pos, batch->compressed, batch->head.data_len);
		assert_int_equal(run.leader_epoch, batch->head.leader_epoch);
	}
	buf_fini(&out);
	return cnt;
}

static void test_where_a_run_ends(void **state)
{
	struct bench *b = *state;
	size_t len;

	append_large(b, 4, 1, 999);
	len = plog_data_bytes(&b->log) / 4;
	append(b, 1, "line\n", false);
	append_large(b, 2, 1, 999);
	b->log.leader_epoch++;
	append_large(b, 3, 1, 999);
	assert_int_equal(read_byte(b, 0), 'x');
	assert_int_equal(read_run(b, 0, 10, MIB, false), 4);
	assert_int_equal(read_run(b, 0, 3, MIB, false), 3);
	assert_int_equal(read_run(b, 1, 10, 2 * len, true), 2);
	assert_int_equal(read_run(b, 3, 10, len - 1, true), 0);
	assert_int_equal(read_run(b, 4, 10, MIB, false), 0);
	assert_int_equal(read_run(b, 5, 10, MIB, false), 2);
	assert_int_equal(read_run(b, 7, 10, MIB, false), 3);
	overwrite(b, path_of(0, "data"), 2 * len - 4);
	assert_int_equal(read_run(b, 0, 10, 3 * len, false), 1);
	assert_int_equal(read_run(b, 1, 10, MIB, false), 0);
}

/* Returns the number of records that can be sent from the file. */
static int64_t find_range(struct bench *b, int64_t offset, int64_t end, size_t max_len)
{
	struct stored_run run = { .offset = offset, .end = end, .max_len = max_len };
	struct stored_range range;

	return plog_find_range(&b->log, &run, &range) ? range.next - offset : 0;
}

static void test_a_range_has_only_verified_batches(void **state)
{
	struct bench *b = *state;
	size_t len;

	append_in(WIRE_PLAIN, b, 4, 1, 5000);
	len = plog_data_bytes(&b->log) / 4;
	append_large(b, 1, 1, 999);
	assert_int_equal(find_range(b, 0, 5, MIB), 4);
	assert_int_equal(find_range(b, 0, 3, MIB), 3);
	assert_int_equal(find_range(b, 1, 5, 3 * len - 1), 2);
	restart(b);
	overwrite(b, path_of(0, "data"), 3 * len - 100);
	assert_int_equal(read_byte(b, 0), 'x');
	assert_int_equal(find_range(b, 0, 5, MIB), 2);
	assert_int_equal(find_range(b, 2, 5, MIB), 0);
	assert_int_equal(read_run(b, 0, 5, MIB, false), 2);
	assert_int_equal(find_range(b, 0, 5, MIB), 2);
}

static void test_truncation_leaves_a_sent_file_unchanged(void **state)
{
	struct bench *b = *state;
	struct plog_point at;
	uint64_t len;
	uint8_t byte;
	int fd;

	append_in(WIRE_PLAIN, b, 4, 1, 5000);
	len = plog_data_bytes(&b->log);
	assert_int_equal(find_range(b, 0, 4, MIB), 4);
	assert_int_equal(disk_open(b->log.disk, path_of(0, "data"), 0, &fd), 0);
	assert_int_equal(plog_find_end(&b->log, 2, &at), 0);
	assert_int_equal(plog_truncate(&b->log, &at, true), 0);
	assert_int_equal(disk_read_full(b->log.disk, fd, &byte, 1, len - 100), 0);
	assert_int_equal(byte, 'x');
	assert_int_equal(disk_close(b->log.disk, fd), 0);
	append_in(WIRE_PLAIN, b, 1, 1, 6000);
	restart(b);
	assert_int_equal(read_byte(b, 0), 'x');
	assert_int_equal(read_run(b, 0, 3, MIB, false), 3);
}

static void test_unused_batches_are_freed(void **state)
{
	struct bench *b = *state;

	append_large(b, 2, 0, LEN - 1);
	assert_int_equal(read_byte(b, 0), 'x');
	for (int64_t ms = 10000; ms <= 20000; ms += 10000) {
		assert_int_equal(read_byte(b, LEN), 'x');
		batch_cache_age(b->log.cache, ms);
	}
	assert_null(segment_cached_offset(b->log.segs[0], 0));
	assert_non_null(segment_cached_offset(b->log.segs[0], 1));
	assert_int_equal(read_byte(b, 0), 'x');
}

static void test_corrupt_batch_is_never_returned(void **state)
{
	struct bench *b = *state;
	const struct batch *batch;
	int64_t from, next;

	append_large(b, 3, 1, 9999);
	overwrite(b, path_of(0, "data"), plog_data_bytes(&b->log) / 2);
	roll(b);
	assert_int_equal(plog_batch_stored(&b->log, 0, &batch), 0);
	assert_int_equal(plog_batch_stored(&b->log, 1, &batch), -EIO);
	assert_int_equal(read_byte(b, 10000), -EIO);
	assert_int_equal(plog_pass_damage(&b->log, 1, &from, &next, &batch), 0);
	assert_true(from == 1 && next == 2 && !batch);
	assert_int_equal(clean(b, 5).set_aside, 1);
	assert_int_equal(read_byte(b, 0), 'x');
	assert_int_equal(read_byte(b, 20000), 'x');
}

/* Equal lengths do not prove that a batch is plain. */
static void test_batch_as_long_as_its_values(void **state)
{
	struct bench *b = *state;
	unsigned equal_cnt = 0;

	for (uint32_t len = 60; len < 120; len++) {
		uint64_t pos = b->log.end_pos, before = plog_data_bytes(&b->log);

		roll(b);
		append_large(b, 1, 0, len - 1);
		equal_cnt += plog_data_bytes(&b->log) - before == len;
		assert_int_equal(read_byte(b, pos), 'x');
	}
	assert_true(equal_cnt);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_positions_beyond_32_bits),
		CLEAN_CASE(test_keys_count_toward_a_roll),
		CASE(test_expanded_exports_are_bounded),
		CASE(test_corrupt_header_after_compressed_segment),
		CASE(test_retention_after_two_corrupt_headers),
		CASE(test_where_a_run_ends),
		CASE(test_a_range_has_only_verified_batches),
		CASE(test_truncation_leaves_a_sent_file_unchanged),
		CASE(test_unused_batches_are_freed),
		CLEAN_CASE(test_corrupt_batch_is_never_returned),
		CASE(test_batch_as_long_as_its_values),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
