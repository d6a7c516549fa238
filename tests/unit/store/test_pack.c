#include "tests/lib/fixtures/store_fixture.h"

#include "store/log/pack.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"

#include <zstd.h>

#define LINE_LEN 60U

static const struct plog_config PACKED = { .segment_bytes = 6000,
					   .segment_ms = -1,
					   .retention_ms = -1,
					   .retention_bytes = -1,
					   .index_interval_bytes = 1000,
					   .packs = true,
					   .pack_level = 3 };

static int setup_pack(void **state)
{
	int r = setup(state);
	struct fixture *f = *state;

	f->config.clean_check_ms = 100;
	return r;
}

#define PACK_CASE(test) cmocka_unit_test_setup_teardown(test, setup_pack, teardown)

/* Builds line n, of LINE_LEN bytes. The lines are mostly identical, so they compress well. */
static void line_make(int64_t n, char ret[LINE_LEN + 1])
{
	snprintf(ret, LINE_LEN + 1, "%-*s%08u\n", (int)LINE_LEN - 9,
		 "GET /api/orders HTTP/1.1 200 in ms:", (unsigned)n % 100000000U);
}

static void fill(struct fixture *f, struct plog *p, int64_t cnt)
{
	char line[LINE_LEN + 1];

	for (int64_t end = p->next_offset + cnt; p->next_offset < end;) {
		line_make(p->next_offset, line);
		assert_int_equal(append(f, p, line), 0);
	}
}

static uint32_t packed_cnt(const struct plog *p)
{
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < p->seg_cnt; i++)
		cnt += p->segs[i]->is_packed;
	return cnt;
}

/* Runs the store until no more segments are compressed. */
static void rest(struct fixture *f)
{
	struct store_stats before, after;

	do {
		store_stats(f->s, &before);
		for (unsigned i = 0; i < 100; i++)
			tick(f, 20);
		store_stats(f->s, &after);
	} while (before.segments_packed != after.segments_packed);
	assert_int_equal(f->failed, 0);
}

/* Checks the records by offset, by byte position and through an export. */
static void check(struct plog *p)
{
	char want[LINE_LEN + 1], got[LINE_LEN];
	const struct batch *b;
	struct buf copy;

	for (int64_t at = p->start_offset; at < p->next_offset; at++) {
		uint64_t pos = (uint64_t)at * LINE_LEN, next;
		struct plog_extent e;

		line_make(at, want);
		assert_int_equal(plog_batch(p, at, &b), 0);
		assert_memory_equal(b->recs[at - b->head.base_offset].value, want, LINE_LEN - 1);
		assert_int_equal(plog_extent(p, pos, LINE_LEN, &e, &next), 0);
		assert_int_equal(e.len, LINE_LEN);
		assert_int_equal(plog_extent_read(p, &e, got), 0);
		assert_memory_equal(got, want, LINE_LEN);
	}
	buf_init(&copy);
	for (int64_t at = p->start_offset; at < p->next_offset;)
		assert_int_equal(plog_export(p, at, 3000, &copy, &at), 0);
	buf_fini(&copy);
}

static struct plog *open_packed(struct fixture *f, int64_t cnt)
{
	struct plog *p;

	open_ok(f);
	p = plog_ok(f, 0, &PACKED);
	fill(f, p, cnt);
	rest(f);
	assert_true(p->seg_cnt > 3);
	assert_int_equal(packed_cnt(p), p->seg_cnt - 1);
	return p;
}

static void test_closed_segments_are_read_as_before(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_packed(f, 500);
	uint64_t bytes = plog_bytes(p);
	size_t len;

	check(p);
	assert_null(simdisk_bytes(f->sim, "orders-0/00000000000000000000.data", &len));
	/* The compressed size is reported, even if it is the first thing requested. */
	assert_true(plog_data_bytes(p) < 500 * LINE_LEN / 2);
	close_ok(f);
	open_ok(f);
	p = plog_ok(f, 0, &PACKED);
	assert_int_equal(plog_bytes(p), bytes);
	check(p);
	fill(f, p, 200);
	rest(f);
	check(p);
}

static void test_any_zstd_reads_the_file(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_packed(f, 500);
	uint64_t data_len = p->segs[0]->data_len;
	char *out = malloc(data_len), want[LINE_LEN + 1];
	ZSTD_DCtx *zstd = ZSTD_createDCtx();
	size_t len;
	uint8_t *file = simdisk_bytes(f->sim, "orders-0/00000000000000000000.data.zst", &len);
	ZSTD_inBuffer in = { file, len, 0 };
	ZSTD_outBuffer to = { out, data_len, 0 };

	assert_non_null(file);
	/* Plain zstd reads the data frames and skips the seek table. */
	while (in.pos < in.size)
		assert_false(ZSTD_isError(ZSTD_decompressStream(zstd, &to, &in)));
	assert_int_equal(to.pos, data_len);
	for (uint64_t i = 0; i < data_len / LINE_LEN; i++) {
		line_make((int64_t)i, want);
		assert_memory_equal(out + i * LINE_LEN, want, LINE_LEN);
	}
	ZSTD_freeDCtx(zstd);
	free(out);
}

static void test_several_frames(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = PACKED;
	struct plog *p;

	config.segment_bytes = 5 << 20;
	open_ok(f);
	p = plog_ok(f, 0, &config);
	while (p->seg_cnt < 2)
		fill(f, p, 1000);
	rest(f);
	assert_int_equal(packed_cnt(p), 1);
	assert_true(p->segs[0]->data_len > 1 * MIB);
	check(p);
}

static void test_what_does_not_shrink_stays(void **state)
{
	struct fixture *f = *state;
	struct plog *p;
	size_t len;

	open_ok(f);
	p = plog_ok(f, 0, &PACKED);
	for (unsigned i = 0; i < 300; i++) {
		char line[42];

		for (unsigned k = 0; k < 40; k++) {
			uint8_t byte;

			assert_int_equal(disk_random(f->d, &byte, 1), 0);
			line[k] = (char)(byte == '\n' ? 0 : byte);
		}
		line[40] = '\n';
		line[41] = '\0';
		for (unsigned k = 0; k < 40; k++)
			if (!line[k])
				line[k] = 'x';
		assert_int_equal(append(f, p, line), 0);
	}
	rest(f);
	assert_true(p->seg_cnt > 2);
	assert_int_equal(packed_cnt(p), 0);
	assert_non_null(simdisk_bytes(f->sim, "orders-0/00000000000000000000.data", &len));
	assert_null(simdisk_bytes(f->sim, "orders-0/00000000000000000000.data.zst", &len));
	assert_null(simdisk_bytes(f->sim, "orders-0/00000000000000000000.data.zst.new", &len));
}

static void test_a_log_is_cut_in_a_compressed_segment(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_packed(f, 500);
	int64_t end;

	assert_int_equal(store_cut(f->s, p, 130, &end), 0);
	assert_int_equal(p->next_offset, 130);
	check(p);
	fill(f, p, 300);
	rest(f);
	check(p);
	close_ok(f);
	open_ok(f);
	check(plog_ok(f, 0, &PACKED));
}

static void test_retention_removes_them(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_packed(f, 500);
	unsigned files = 0;

	p->config.retention_bytes = 1;
	for (unsigned i = 0; i < 100; i++)
		tick(f, 100);
	assert_int_equal(p->seg_cnt, 1);
	assert_int_equal(packed_cnt(p), 0);
	assert_int_equal(disk_list(f->d, "orders-0", count_name, &files), 0);
	/* partition.metadata, .meta and .data, plus any indexes. */
	assert_true(files <= 5);
	check(p);
}

/* Without the checkpoint, recovery reads all segments and truncates at the first corruption. */
static void test_recovery_reads_them(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_packed(f, 500);
	int64_t second = p->segs[1]->base_offset, third = p->segs[2]->base_offset;

	simdisk_kill(f->sim);
	bury(f);
	assert_int_equal(disk_unlink(f->d, "checkpoint"), 0);
	open_ok(f);
	p = plog_ok(f, 0, &PACKED);
	assert_int_equal(p->next_offset, 500);
	check(p);
	simdisk_kill(f->sim);
	bury(f);
	assert_int_equal(disk_unlink(f->d, "checkpoint"), 0);
	{
		char path[64];

		snprintf(path, sizeof(path), "orders-0/%020lld.data.zst", (long long)second);
		simdisk_flip(f->sim, path, 30, 4);
	}
	open_ok(f);
	p = plog_ok(f, 0, &PACKED);
	assert_true(p->next_offset >= second && p->next_offset < third);
	check(p);
	fill(f, p, 100);
	check(p);
}

static void test_damage_is_met_by_who_reads_there(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_packed(f, 500);
	int64_t second = p->segs[1]->base_offset;
	const struct batch *b;

	close_ok(f);
	simdisk_flip(f->sim, "orders-0/00000000000000000000.data.zst", 30, 4);
	open_ok(f);
	p = plog_ok(f, 0, &PACKED);
	assert_int_equal(plog_batch(p, 0, &b), -EIO);
	assert_non_null(strstr(p->fault, ".data.zst"));
	assert_int_equal(plog_batch(p, second, &b), 0);
}

/* Reads a file of one frame whose seek table has the given length and frame count. */
static int get(struct fixture *f, uint32_t data_len, uint32_t cnt)
{
	static const char VALUE[] = "some values\n";
	struct read_cache frames;
	struct pack_file file = { .disk = f->d };
	struct pack *pk = NULL;
	char got[sizeof(VALUE)];
	uint8_t frame[100];
	struct buf b;
	size_t len = ZSTD_compress(frame, sizeof(frame), VALUE, strlen(VALUE), 3);
	int r;

	pack_cache_init(&frames);
	buf_init(&b);
	buf_put(&b, frame, len);
	buf_put_le32(&b, 0x184d2a5e);
	buf_put_le32(&b, 17);
	buf_put_le32(&b, (uint32_t)len);
	buf_put_le32(&b, data_len);
	buf_put_le32(&b, cnt);
	buf_put_u8(&b, 0);
	buf_put_le32(&b, 0x8f92eab1);
	assert_int_equal(disk_open(f->d, "file", DISK_CREATE, &file.fd), 0);
	assert_int_equal(disk_truncate(f->d, file.fd, 0), 0);
	assert_int_equal(disk_write(f->d, file.fd, b.data, b.len, 0), 0);
	r = pack_get(f->d, file.fd, b.len, &pk);
	if (!r) {
		ssize_t n;

		file.pack = pk;
		n = pack_read(&file, &frames, got, sizeof(got), 0);
		r = n < 0 ? (int)n : 0;
		if (!r) {
			assert_int_equal(n, strlen(VALUE));
			assert_memory_equal(got, VALUE, strlen(VALUE));
		}
	}
	free(pk);
	read_cache_clear(&frames);
	buf_fini(&b);
	assert_int_equal(disk_close(f->d, file.fd), 0);
	return r;
}

static void test_frames_that_claim_too_much_are_refused(void **state)
{
	struct fixture *f = *state;

	assert_int_equal(get(f, 12, 1), 0);
	assert_int_equal(get(f, 11, 1), -EBADMSG);
	assert_int_equal(get(f, 13, 1), -EBADMSG);
	assert_int_equal(get(f, PACK_FRAME_LEN + 1, 1), -EBADMSG);
	assert_int_equal(get(f, UINT32_MAX, 1), -EBADMSG);
	assert_int_equal(get(f, 12, 2), -EBADMSG);
	assert_int_equal(get(f, 12, UINT32_MAX), -EBADMSG);
	assert_int_equal(get(f, 12, 0), -EBADMSG);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		PACK_CASE(test_closed_segments_are_read_as_before),
		PACK_CASE(test_any_zstd_reads_the_file),
		PACK_CASE(test_several_frames),
		PACK_CASE(test_what_does_not_shrink_stays),
		PACK_CASE(test_a_log_is_cut_in_a_compressed_segment),
		PACK_CASE(test_retention_removes_them),
		PACK_CASE(test_recovery_reads_them),
		PACK_CASE(test_damage_is_met_by_who_reads_there),
		PACK_CASE(test_frames_that_claim_too_much_are_refused),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
