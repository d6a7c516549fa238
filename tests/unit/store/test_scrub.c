#include "tests/lib/fixtures/store_fixture.h"

#include "lib/base/hash.h"
#include "store/jobs/repair_schedule.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"

#define INTERVAL_MS 10000

static const struct plog_config CLOSED = { .segment_bytes = 2000,
					   .segment_ms = -1,
					   .retention_ms = -1,
					   .retention_bytes = -1,
					   .index_interval_bytes = 500,
					   .pack_level = 3 };

static int setup_scrub(void **state)
{
	int r = setup(state);
	struct fixture *f = *state;

	f->config.clean_check_ms = 100;
	f->config.scrub_ms = INTERVAL_MS;
	return r;
}

#define SCRUB_CASE(test) cmocka_unit_test_setup_teardown(test, setup_scrub, teardown)

static struct plog *fill(struct fixture *f, const struct plog_config *config)
{
	struct plog *p;

	open_ok(f);
	p = plog_ok(f, 0, config);
	for (unsigned i = 0; i < 100; i++)
		assert_int_equal(
			append(f, p, "a line that is in all of them, and in each of them\n"), 0);
	assert_true(p->seg_cnt > 4);
	return p;
}

/* Runs the store until the scrubber has read every closed segment. */
static void pass(struct fixture *f)
{
	for (unsigned i = 0; i < 2 * INTERVAL_MS / 50; i++)
		tick(f, 50);
	assert_int_equal(f->failed, 0);
}

static struct store_stats stats(struct fixture *f)
{
	struct store_stats st;

	store_stats(f->s, &st);
	return st;
}

static void test_all_is_read_once_in_the_interval(void **state)
{
	struct fixture *f = *state;
	struct plog *p = fill(f, &CLOSED);
	uint64_t bytes = plog_bytes(p), read;

	pass(f);
	read = stats(f).bytes_scrubbed;
	assert_true(read > bytes / 2);
	assert_true(read < 3 * bytes);
	assert_int_equal(stats(f).damaged, 0);
	assert_int_equal(plog_damaged(p), 0);
}

static void damage_is_found(struct fixture *f, const char *path, size_t pos)
{
	struct plog *p = f->s ? store_plog_opened(f->s, ID, 0) : NULL;

	ASSERT(p);
	simdisk_flip(f->sim, path, pos, 1);
	pass(f);
	assert_int_equal(plog_damaged(p), 1);
	assert_int_equal(p->segs[0]->damage > 0, true);
	assert_int_equal(stats(f).damaged, 1);
	/* The corruption is reported once, and cleared when the segment is valid again. */
	pass(f);
	assert_int_equal(stats(f).damaged, 1);
	simdisk_flip(f->sim, path, pos, 1);
	pass(f);
	assert_int_equal(plog_damaged(p), 0);
}

static void test_damage_is_found_before_it_is_read(void **state)
{
	struct fixture *f = *state;

	fill(f, &CLOSED);
	damage_is_found(f, "orders-0/00000000000000000000.data", 20);
}

static void test_damaged_descriptions_are_found(void **state)
{
	struct fixture *f = *state;

	fill(f, &CLOSED);
	damage_is_found(f, "orders-0/00000000000000000000.meta", 300);
}

static void test_a_damaged_head_is_found(void **state)
{
	struct fixture *f = *state;

	fill(f, &CLOSED);
	damage_is_found(f, "orders-0/00000000000000000000.meta", 50);
}

static void test_a_missing_file_is_found(void **state)
{
	struct fixture *f = *state;
	struct plog *p = fill(f, &CLOSED);

	assert_int_equal(disk_unlink(f->d, "orders-0/00000000000000000000.data"), 0);
	pass(f);
	assert_int_equal(plog_damaged(p), 1);
	assert_true(stats(f).damaged > 0);
}

static void test_damaged_frames_are_found(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = CLOSED;
	struct plog *p;

	config.packs = true;
	p = fill(f, &config);
	for (unsigned i = 0; i < 500 && !p->segs[0]->is_packed; i++)
		tick(f, 10);
	assert_true(p->segs[0]->is_packed);
	damage_is_found(f, "orders-0/00000000000000000000.data.zst", 20);
}

/* Segments and logs are deleted while the scrubber reads them. */
static void test_what_goes_meanwhile_is_no_damage(void **state)
{
	struct fixture *f = *state;
	struct plog *p = fill(f, &CLOSED);

	for (unsigned i = 0; i < 40; i++) {
		f->mono_ms += INTERVAL_MS / 20;
		store_tick(f->s, NOW - 5000 + f->mono_ms, f->mono_ms);
		p->config.retention_bytes = 8000 - (int64_t)i * 200;
		pump(f);
	}
	assert_true(p->seg_cnt < 4);
	assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
	pass(f);
	assert_int_equal(stats(f).damaged, 0);
}

/* Closes the store while a step of background work is in flight. */
static void stop_meanwhile(struct fixture *f, const struct plog_config *config)
{
	for (unsigned steps = 0; steps < 10; steps++) {
		fill(f, config);
		for (unsigned i = 0; i < steps; i++)
			tick(f, 100);
		f->mono_ms += INTERVAL_MS;
		store_tick(f->s, NOW - 5000 + f->mono_ms, f->mono_ms);
		close_ok(f);
	}
}

static void test_a_stop_while_it_is_read(void **state)
{
	stop_meanwhile(*state, &CLOSED);
}

static void test_a_stop_while_it_is_compressed(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = CLOSED;

	f->config.scrub_ms = 0;
	config.packs = true;
	stop_meanwhile(f, &config);
}

static void test_another_copy_mends_what_is_lacking(void **state)
{
	struct fixture *f = *state;
	struct plog *p = fill(f, &CLOSED);
	struct buf other, wrong;
	const struct batch *b;
	int64_t next;

	buf_init(&other);
	buf_init(&wrong);
	assert_int_equal(plog_export(p, 0, 0, &other, &next), 0);
	assert_int_equal(plog_export(p, next, 0, &wrong, &next), 0);
	/* Make the log one of several replicas. */
	p->watermark = p->next_offset;
	simdisk_flip(f->sim, "orders-0/00000000000000000000.data", 20, 1);
	pass(f);
	assert_int_equal(p->lack_cnt, 1);
	assert_int_equal(p->lacks[0], 0);
	/* A late response refers to a different batch. */
	assert_int_equal(store_mend(f->s, p, 0, wrong.data, wrong.len), -ERANGE);
	assert_int_equal(p->lack_cnt, 1);
	wrong.data[wrong.len - 2] ^= 1;
	assert_int_equal(store_mend(f->s, p, 0, wrong.data, wrong.len), -EBADMSG);
	assert_int_equal(store_mend(f->s, p, 0, other.data, 50), -EBADMSG);
	assert_int_equal(store_mend(f->s, p, 0, other.data, other.len), 0);
	assert_int_equal(p->lack_cnt, 0);
	for (unsigned i = 0; i < 10; i++) {
		assert_int_equal(store_lacks(f->s, p), -1);
		tick(f, 100);
	}
	assert_int_equal(plog_damaged(p), 0);
	assert_int_equal(plog_batch(p, 0, &b), 0);
	buf_fini(&other);
	buf_fini(&wrong);
}

static void test_a_repair_skips_a_batch_that_the_other_replica_has_compacted(void **state)
{
	struct fixture *f = *state;
	struct plog *p = fill(f, &CLOSED);
	struct buf gap = { 0 };
	int64_t next;

	/* Turn the export of the first batch into that of a compacted range without batches. */
	assert_int_equal(plog_export(p, 0, 0, &gap, &next), 0);
	le32_store(gap.data, 0);
	le64_store(gap.data + 32, NOW);
	le32_store(gap.data + 4, (uint32_t)hash_xxh3(gap.data + 8, COPY_HEAD_LEN - 8));
	p->watermark = p->next_offset;
	simdisk_flip(f->sim, "orders-0/00000000000000000000.data", 20, 1);
	pass(f);
	assert_int_equal(p->lack_cnt, 1);
	assert_int_equal(store_mend(f->s, p, 0, gap.data, COPY_HEAD_LEN), -ERANGE);
	assert_int_equal(p->lack_cnt, 0);
	assert_true(p->segs[0]->is_suspect);
	buf_fini(&gap);
}

struct walked {
	int64_t next;
	const char *line;
};

static int on_record(void *ctx, const struct batch_head *head, const struct record *rec)
{
	struct walked *w = ctx;

	(void)head;
	assert_int_equal(rec->offset, w->next++);
	assert_int_equal(rec->value_len, strlen(w->line));
	assert_memory_equal(rec->value, w->line, rec->value_len);
	return 0;
}

static void all_is_there(struct plog *p)
{
	struct walked w = { .line = "a line that is in all of them, and in each of them" };
	int64_t next;

	assert_int_equal(plog_walk(p, 0, on_record, &w, &next), 0);
	assert_int_equal(next, 100);
	assert_int_equal(w.next, 100);
}

/* Serves repair requests from `other` until none is left or the process has stopped. */
static void mend_from(struct fixture *f, struct plog *p, struct plog *other)
{
	struct buf b;
	int64_t next;

	buf_init(&b);
	for (unsigned i = 0; i < 2000 && p->is_damaged; i++) {
		int64_t offset = store_lacks(f->s, p);
		int r = 0;

		buf_reset(&b);
		if (offset >= 0)
			r = plog_export(other, offset, 300, &b, &next);
		if (!r && offset >= 0)
			r = store_mend(f->s, p, offset, b.data, b.len);
		if (simdisk_is_stopped(f->sim))
			break;
		assert_int_equal(r, 0);
		tick(f, 10);
	}
	assert_true(!p->is_damaged || simdisk_is_stopped(f->sim));
	buf_fini(&b);
}

/* Appends two lines as one batch. */
static void append_two(struct fixture *f, struct plog *p)
{
	char text[] = "a line that is in all of them, and in each of them\n"
		      "a line that is in all of them, and in each of them\n";
	struct iovec iov = { text, strlen(text) };
	struct plog_appended a;

	assert_int_equal(store_append_lines(f->s, p, NOW, &iov, 1, iov.iov_len, 2, NULL, false, &a),
			 0);
}

/* Corrupts a file in one of two replicas with different segment sizes, and checks the repair. */
static void is_mended(struct fixture *f, const char *file, int64_t pos)
{
	struct plog_config other_config = CLOSED, config = CLOSED;
	bool is_packed = strstr(file, ".zst") != NULL;
	struct plog *p, *other;
	char path[64];
	size_t len;

	config.packs = is_packed;
	other_config.segment_bytes = 3000;
	p = fill(f, &config);
	other = plog_ok(f, 1, &other_config);
	for (unsigned i = 0; i < 50; i++)
		append_two(f, other);
	p->watermark = p->next_offset;
	for (unsigned i = 0; i < 500 && is_packed && !p->segs[1]->is_packed; i++)
		tick(f, 10);
	snprintf(path, sizeof(path), "orders-0/%020lld.%s", (long long)p->segs[1]->base_offset,
		 file);
	simdisk_bytes(f->sim, path, &len);
	if (pos < 0)
		pos += (int64_t)len;
	simdisk_flip(f->sim, path, (size_t)pos, 1);
	pass(f);
	assert_int_equal(plog_damaged(p), 1);
	mend_from(f, p, other);
	assert_int_equal(plog_damaged(p), 0);
	all_is_there(p);
	pass(f);
	assert_int_equal(plog_damaged(p), 0);
	close_ok(f);
	open_ok(f);
	p = plog_ok(f, 0, &config);
	all_is_there(p);
}

/* Corruption that a reader finds is repaired without waiting for the scrubber. */
static void test_damage_that_a_reader_meets_is_mended_soon(void **state)
{
	struct fixture *f = *state;
	struct plog *p, *other;
	const struct batch *b;
	char path[64];

	f->config.scrub_ms = 1000000000;
	p = fill(f, &CLOSED);
	other = plog_ok(f, 1, &CLOSED);
	for (unsigned i = 0; i < 50; i++)
		append_two(f, other);
	p->watermark = p->next_offset;
	tick(f, 10);
	for (unsigned i = 1; i < 3; i++) {
		snprintf(path, sizeof(path), "orders-0/%020lld.%s",
			 (long long)p->segs[i]->base_offset, i == 1 ? "data" : "meta");
		simdisk_flip(f->sim, path, 300, 1);
		assert_int_equal(plog_batch(p, p->segs[i]->base_offset + (i == 1 ? 5 : 0), &b),
				 -EIO);
		mend_from(f, p, other);
		all_is_there(p);
	}
}

/* Counts the unreadable records. The corrupt batch has at most two. */
static unsigned bad_cnt(struct plog *p)
{
	const struct batch *b;
	unsigned cnt = 0;

	for (int64_t offset = 0; offset < p->next_offset; offset++)
		cnt += plog_batch(p, offset, &b) != 0;
	return cnt;
}

static void test_a_stop_while_a_segment_is_mended(void **state)
{
	struct fixture *f = *state;
	bool is_stopped = true;
	char path[64];

	fill(f, &CLOSED);
	for (unsigned i = 0; i < 50; i++)
		append_two(f, plog_ok(f, 1, &CLOSED));
	close_ok(f);
	for (unsigned n = 1; is_stopped; n += 2) {
		struct plog *p, *other;

		open_ok(f);
		p = plog_ok(f, 0, &CLOSED);
		other = plog_ok(f, 1, &CLOSED);
		p->watermark = p->next_offset;
		snprintf(path, sizeof(path), "orders-0/%020lld.meta",
			 (long long)p->segs[1]->base_offset);
		simdisk_flip(f->sim, path, FORMAT_HEAD_LEN + 50, 1);
		pass(f);
		assert_true(p->segs[1]->is_broken);
		simdisk_stop_after(f->sim, n);
		mend_from(f, p, other);
		is_stopped = simdisk_is_stopped(f->sim);
		if (n / 2 % 2)
			simdisk_crash(f->sim, n);
		else
			simdisk_kill(f->sim);
		bury(f);
		f->failed = 0;
		simdisk_stop_after(f->sim, ~0ULL);

		open_ok(f);
		p = plog_ok(f, 0, &CLOSED);
		p->watermark = p->next_offset;
		assert_int_equal(p->next_offset, 100);
		/* The corrupt batch is either still corrupt or repaired. */
		assert_true(bad_cnt(p) <= (is_stopped ? 2 : 0));
		pass(f);
		mend_from(f, p, plog_ok(f, 1, &CLOSED));
		all_is_there(p);
		close_ok(f);
	}
}

static void test_another_copy_mends_a_description(void **state)
{
	is_mended(*state, "meta", FORMAT_HEAD_LEN + 50);
}

static void test_another_copy_mends_a_head(void **state)
{
	is_mended(*state, "meta", 50);
}

static void append_key(struct fixture *f, struct plog *p, int64_t number)
{
	char key[24];
	struct record rec = { .key = (uint8_t *)key,
			      .key_len = (uint32_t)sprintf(key, "%lld", (long long)number),
			      .value = (const uint8_t *)"a value",
			      .value_len = 7,
			      .timestamp_ms = NOW,
			      .offset = -1 };
	struct plog_appended a;

	assert_int_equal(store_append_records(f->s, p, NOW, &rec, 1, NULL, &a), 0);
}

/* Copies batches until `to` has the end of `from`, and returns the first error. */
static int copy_rest(struct fixture *f, struct plog *from, struct plog *to)
{
	struct buf b = { 0 };
	int64_t next;
	int r = 0;

	while (!r && to->next_offset < from->next_offset) {
		buf_reset(&b);
		r = plog_export(from, to->next_offset, 300, &b, &next)
			    ?: store_import(f->s, to, NOW, b.data, b.len, true);
	}
	buf_fini(&b);
	return r;
}

/* Compaction has removed the last record of the first segment, so that segment does not show where
 * the second one starts. The second one then loses its header. */
static void test_a_header_after_a_gap_is_repaired_with_its_position(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = CLOSED;
	struct plog *p, *other, *early, *late;
	struct copy_reader reader;
	struct buf gap = { 0 };
	uint64_t pos;
	int64_t next;
	char path[64];

	config.compact = true;
	open_ok(f);
	p = plog_ok(f, 0, &config);
	other = plog_ok(f, 1, &CLOSED);
	for (int64_t i = 0; i < 100; i++)
		append_key(f, p, i == 50 ? p->segs[1]->base_offset - 1 : i);
	assert_int_equal(copy_rest(f, p, other), 0);
	pos = p->segs[1]->base_pos;
	pass(f);
	assert_true(p->segs[0]->generation && p->segs[0]->data_len < pos);
	snprintf(path, sizeof(path), "orders-0/%020lld.meta", (long long)p->segs[1]->base_offset);
	close_ok(f);
	simdisk_flip(f->sim, path, 50, 1);

	open_ok(f);
	p = plog_ok(f, 0, &config);
	other = plog_ok(f, 1, &CLOSED);
	early = plog_ok(f, 2, &CLOSED);
	late = plog_ok(f, 3, &CLOSED);
	p->watermark = p->next_offset;
	assert_int_equal(copy_rest(f, p, early), -EIO);
	/* Another replica's repair can still learn about the gap, but about nothing else. */
	assert_int_equal(plog_export_gap(p, early->next_offset - 1, &gap, &next), -EIO);
	assert_int_equal(plog_export_gap(p, early->next_offset + 1, &gap, &next), -EIO);
	assert_int_equal(plog_export_gap(p, early->next_offset, &gap, &next), 0);
	assert_int_equal(copy_reader_init(&reader, gap.data, gap.len), 0);
	assert_true(reader.is_cleaned && reader.next == p->segs[1]->base_offset);
	assert_int_equal(copy_reader_next(&reader), 0);
	buf_fini(&gap);
	pass(f);
	mend_from(f, p, other);
	assert_int_equal(p->segs[1]->base_pos, pos);
	assert_int_equal(copy_rest(f, p, late), 0);
	assert_int_equal(copy_rest(f, p, early), 0);
	close_ok(f);
}

/* The first segment loses its end after its scrub, and before the next header is rebuilt. */
static void test_a_header_is_not_rebuilt_from_a_short_segment(void **state)
{
	struct fixture *f = *state;
	struct plog *p = fill(f, &CLOSED);
	int64_t second = p->segs[1]->base_offset, lack = -1;
	char path[64];

	/* The repair waits for the high watermark. */
	p->watermark = 0;
	snprintf(path, sizeof(path), "orders-0/%020lld.meta", (long long)second);
	simdisk_flip(f->sim, path, 50, 1);
	p->segs[1]->loaded = false;
	pass(f);
	assert_true(p->segs[1]->is_broken && !p->segs[0]->damage && !p->segs[0]->is_suspect);
	simdisk_flip(f->sim, "orders-0/00000000000000000000.meta", p->segs[0]->meta_len - 5, 1);
	assert_int_equal(segment_unlink_index(p->segs[0]), 0);
	segment_index_drop(p->segs[0]);
	p->watermark = p->next_offset;
	for (unsigned i = 0; i < 100 && (lack = store_lacks(f->s, p)) < 0; i++)
		tick(f, 10);
	assert_in_range(lack, 0, second - 1);
	close_ok(f);
}

/* A compacted segment loses its batch metadata and its values, so that their lengths still agree.
 */
static void test_lost_batches_and_values_are_no_gap(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = CLOSED;
	const struct batch *batch;
	struct plog *p, *other;
	int fd;

	config.compact = true;
	open_ok(f);
	p = plog_ok(f, 0, &config);
	other = plog_ok(f, 1, &CLOSED);
	for (int64_t i = 0; i < 100; i++)
		append_key(f, p, i == 50 ? 0 : i);
	assert_int_equal(copy_rest(f, p, other), 0);
	pass(f);
	assert_int_equal(p->segs[0]->generation, 1);
	assert_int_equal(disk_unlink(f->d, "orders-0/00000000000000000000.data"), 0);
	assert_int_equal(disk_open(f->d, "orders-0/00000000000000000000.meta", 0, &fd), 0);
	assert_int_equal(disk_truncate(f->d, fd, FORMAT_HEAD_LEN), 0);
	assert_int_equal(disk_close(f->d, fd), 0);
	segment_index_drop(p->segs[0]);
	segment_close(p->segs[0], true);
	p->segs[0]->loaded = p->segs[0]->sized = false;

	p->watermark = p->next_offset;
	assert_int_equal(plog_batch(p, 1, &batch), -EIO);
	pass(f);
	mend_from(f, p, other);
	assert_int_equal(plog_batch(p, 1, &batch), 0);
	assert_int_equal(batch->head.base_offset, 1);
	close_ok(f);
}

static void test_a_file_disappears_before_its_repair(void **state)
{
	struct fixture *f = *state;
	struct buf other = { 0 };
	struct plog *p;
	int64_t next;

	fill(f, &CLOSED);
	close_ok(f);
	open_ok(f);
	p = plog_ok(f, 0, &CLOSED);
	assert_int_equal(plog_export(p, 0, 0, &other, &next), 0);
	p->watermark = p->next_offset;
	simdisk_flip(f->sim, "orders-0/00000000000000000000.data", 20, 1);
	pass(f);
	segment_close(p->segs[0], false);
	assert_int_equal(disk_unlink(f->d, "orders-0/00000000000000000000.data"), 0);
	assert_int_equal(store_mend(f->s, p, 0, other.data, other.len), -EIO);
	/* A sync of the missing file would stop the store. */
	pass(f);
	buf_fini(&other);
	close_ok(f);
}

static void test_a_repair_during_a_compression(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = CLOSED;
	struct buf other = { 0 };
	struct plog *p;
	int64_t next;

	config.packs = true;
	p = fill(f, &config);
	assert_int_equal(plog_export(p, 0, 0, &other, &next), 0);
	for (unsigned i = 0; i < 500 && !p->segs[0]->is_packed; i++) {
		size_t len;

		if (other.len &&
		    simdisk_bytes(f->sim, "orders-0/00000000000000000000.data.zst", &len)) {
			p->lacks = calloc(1, sizeof(*p->lacks));
			p->lack_cnt = 1;
			assert_int_equal(store_mend(f->s, p, 0, other.data, other.len), 0);
			buf_reset(&other);
		}
		tick(f, 10);
	}
	assert_true(p->segs[0]->is_packed && !other.len);
	all_is_there(p);
	buf_fini(&other);
	close_ok(f);
}

static void test_another_copy_mends_the_last_description(void **state)
{
	is_mended(*state, "meta", -5);
}

static void test_another_copy_mends_a_frame(void **state)
{
	is_mended(*state, "data.zst", 20);
}

static void test_another_copy_mends_the_table_of_frames(void **state)
{
	is_mended(*state, "data.zst", -9);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		SCRUB_CASE(test_all_is_read_once_in_the_interval),
		SCRUB_CASE(test_damage_is_found_before_it_is_read),
		SCRUB_CASE(test_damaged_descriptions_are_found),
		SCRUB_CASE(test_a_damaged_head_is_found),
		SCRUB_CASE(test_a_missing_file_is_found),
		SCRUB_CASE(test_damaged_frames_are_found),
		SCRUB_CASE(test_what_goes_meanwhile_is_no_damage),
		SCRUB_CASE(test_a_stop_while_it_is_read),
		SCRUB_CASE(test_a_stop_while_it_is_compressed),
		SCRUB_CASE(test_another_copy_mends_what_is_lacking),
		SCRUB_CASE(test_a_repair_skips_a_batch_that_the_other_replica_has_compacted),
		SCRUB_CASE(test_damage_that_a_reader_meets_is_mended_soon),
		SCRUB_CASE(test_a_stop_while_a_segment_is_mended),
		SCRUB_CASE(test_another_copy_mends_a_description),
		SCRUB_CASE(test_another_copy_mends_a_head),
		SCRUB_CASE(test_a_header_after_a_gap_is_repaired_with_its_position),
		SCRUB_CASE(test_a_header_is_not_rebuilt_from_a_short_segment),
		SCRUB_CASE(test_lost_batches_and_values_are_no_gap),
		SCRUB_CASE(test_a_file_disappears_before_its_repair),
		SCRUB_CASE(test_a_repair_during_a_compression),
		SCRUB_CASE(test_another_copy_mends_the_last_description),
		SCRUB_CASE(test_another_copy_mends_a_frame),
		SCRUB_CASE(test_another_copy_mends_the_table_of_frames),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
