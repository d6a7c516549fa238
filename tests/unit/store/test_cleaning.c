#include "tests/lib/fixtures/store_fixture.h"

#include "lib/base/hash.h"
#include "store/log/clean.h"
#include "store/log/segment.h"
#include "store/replica/copy.h"

#define KEYS 20U

static const struct plog_config COMPACT = { .segment_bytes = 4000,
					    .segment_ms = -1,
					    .retention_ms = -1,
					    .retention_bytes = -1,
					    .index_interval_bytes = 4096,
					    .compact = true,
					    .min_dirty_ratio = 500000,
					    .delete_retention_ms = 1000 };

static int setup_clean(void **state)
{
	int r = setup(state);
	struct fixture *f = *state;

	f->config.clean_check_ms = 100;
	return r;
}

#define CLEAN_CASE(test) cmocka_unit_test_setup_teardown(test, setup_clean, teardown)

/* Values of one key in turn. */
static void put(struct fixture *f, struct plog *p, unsigned number)
{
	uint8_t key = (uint8_t)(number % KEYS);
	char value[64];
	struct record rec = { .key = &key,
			      .key_len = 1,
			      .value = (uint8_t *)value,
			      .value_len = (uint32_t)sprintf(value, "value %u", number),
			      .timestamp_ms = RECORD_NO_TIMESTAMP };
	struct plog_appended a;

	assert_int_equal(store_append_records(f->s, p, NOW, &rec, 1, NULL, &a), 0);
	assert_int_equal(a.base_offset, number);
}

struct newest {
	int64_t offset[KEYS];
	unsigned records;
};

static int take(void *ctx, const struct batch_head *head, const struct record *rec)
{
	struct newest *n = ctx;
	char value[64];

	sprintf(value, "value %lld", (long long)rec->offset);
	assert_int_equal(rec->value_len, strlen(value));
	assert_memory_equal(rec->value, value, rec->value_len);
	assert_int_equal(rec->key[0], rec->offset % KEYS);
	n->offset[rec->key[0]] = rec->offset;
	n->records++;
	return 0;
}

/* That the newest record of each key of so many is there; returns how many records are. */
static unsigned check_newest(struct plog *p, unsigned cnt)
{
	struct newest n = { 0 };
	int64_t next;

	assert_int_equal(plog_walk(p, 0, take, &n, &next), 0);
	assert_int_equal(next, cnt);
	for (unsigned i = 0; i < KEYS; i++)
		assert_int_equal(n.offset[i], cnt - KEYS + (i + KEYS - cnt % KEYS) % KEYS);
	return n.records;
}

static int take_none(void *ctx, const struct batch_head *head, const struct record *rec)
{
	return -EEXIST;
}

static uint64_t cleaned(struct fixture *f)
{
	struct store_stats st;

	store_stats(f->s, &st);
	return st.segments_cleaned;
}

static void test_the_size_stays_bounded(void **state)
{
	struct fixture *f = *state;
	struct plog *p;
	unsigned cnt = 0, files = 0;

	open_ok(f);
	p = plog_ok(f, 0, &COMPACT);
	for (; cnt < 20000; cnt++) {
		put(f, p, cnt);
		if (cnt % 4 == 0)
			tick(f, 20);
		while (cnt % 4 == 0 && store_deadline(f->s) <= f->mono_ms)
			tick(f, 0);
		if (cnt < 200)
			continue;
		/* One that is active, as much to be cleaned as is clean, and what comes meanwhile.
		 */
		assert_true(plog_bytes(p) < 32000);
		assert_true(p->seg_cnt < 12);
	}
	assert_int_equal(f->failed, 0);
	assert_true(check_newest(p, cnt) < 300);
	assert_true(cleaned(f) > 500);
	assert_int_equal(disk_list(f->d, "orders-0", count_name, &files), 0);
	assert_true(files < 50);
	close_ok(f);
	open_ok(f);
	p = plog_ok(f, 0, &COMPACT);
	assert_int_equal(p->next_offset, cnt);
	check_newest(p, cnt);
}

/* Each tick is followed by a rest that outlasts the next one, as on a busy broker. */
static void test_only_work_causes_a_rest(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	open_ok(f);
	p = plog_ok(f, 0, &COMPACT);
	for (unsigned i = 0; i < 100; i++)
		put(f, p, i);
	for (unsigned i = 0; i < 200 && !cleaned(f); i++) {
		tick(f, 20);
		store_rest_cleaning(f->s, f->mono_ms + 50);
	}
	assert_true(cleaned(f));
}

/* A pass maps all segments before it rewrites the first one. */
static void test_small_segments_share_a_slice(void **state)
{
	struct fixture *f = *state;
	unsigned tick_cnt = 0;
	struct plog *p;

	open_ok(f);
	p = plog_ok(f, 0, &COMPACT);
	for (unsigned i = 0; p->seg_cnt < 200; i++)
		put(f, p, i);
	for (; !cleaned(f) && !p->segs[0]->generation && tick_cnt < 1000; tick_cnt++)
		tick(f, 20);
	assert_in_range(tick_cnt, 20, 100);
}

static void damage_a_cleaned_one(struct fixture *f, struct plog *p)
{
	uint32_t idx = 1;
	char path[64];

	while (idx < p->seg_cnt && !(p->segs[idx]->generation && p->segs[idx]->data_len))
		idx++;
	assert_true(idx < p->seg_cnt);
	sprintf(path, "orders-0/%020lld.data", (long long)p->segs[idx]->base_offset);
	simdisk_flip(f->sim, path, 1, 1);
}

/* What is damaged stays, and the rest is cleaned as ever, in the next life, too. */
static void test_the_size_stays_bounded_behind_damage(void **state)
{
	struct fixture *f = *state;
	unsigned cnt = 0;

	for (unsigned life = 0; life < 2; life++) {
		struct plog *p;

		open_ok(f);
		p = plog_ok(f, 0, &COMPACT);
		for (unsigned i = 0; i < 3000; i++, cnt++) {
			put(f, p, cnt);
			if (!life && i == 5)
				simdisk_flip(f->sim, "orders-0/00000000000000000000.data", 1, 1);
			if (life && i == 20)
				damage_a_cleaned_one(f, p);
			if (cnt % 4 == 0)
				tick(f, 20);
			while (cnt % 4 == 0 && store_deadline(f->s) <= f->mono_ms)
				tick(f, 0);
			if (i >= 200)
				assert_true(plog_bytes(p) < 36000);
		}
		assert_int_equal(p->segs[0]->generation, 0);
		assert_int_equal(f->failed, 0);
		close_ok(f);
	}
}

static void test_other_logs_are_not_cleaned(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	open_ok(f);
	p = plog_ok(f, 0, &PLOG);
	for (unsigned i = 0; i < 500; i++) {
		put(f, p, i);
		tick(f, 20);
	}
	assert_int_equal(cleaned(f), 0);
	assert_int_equal(check_newest(p, 500), 500);
}

static void test_pages_that_are_cold_are_read_in_beside(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	open_ok(f);
	p = plog_ok(f, 0, &COMPACT);
	simdisk_set_cold(f->sim, 2);
	for (unsigned i = 0; i < 500; i++) {
		put(f, p, i);
		tick(f, 20);
	}
	assert_true(cleaned(f) > 10);
	assert_int_equal(f->failed, 0);
	check_newest(p, 500);
}

/* So many ticks after a log has something to clean. */
static struct plog *run_ticks(struct fixture *f, unsigned ticks)
{
	struct plog *p = plog_ok(f, 0, &COMPACT);

	for (unsigned i = 0; i < 200; i++)
		put(f, p, i);
	for (unsigned i = 0; i < ticks; i++)
		tick(f, i ? 1 : 200);
	return p;
}

static void test_a_stop_at_any_moment_is_a_clean_one(void **state)
{
	for (unsigned ticks = 1, done = 0; !done; ticks++) {
		struct fixture *f;
		unsigned names = 0;
		struct plog *p;

		assert_int_equal(setup_clean((void **)&f), 0);
		open_ok(f);
		p = run_ticks(f, ticks);
		done = cleaned(f) && store_deadline(f->s) > f->mono_ms;
		close_ok(f);
		assert_true(open_ok(f).clean);
		p = plog_ok(f, 0, &COMPACT);
		check_newest(p, 200);
		assert_int_equal(disk_list(f->d, "orders-0", count_name, &names), 0);
		/* At most four files and a marker per segment, and partition.metadata. */
		for (uint32_t i = 1; i < p->seg_cnt; i++)
			names -= p->segs[i]->is_marked;
		assert_true(names <= 1 + 4 * p->seg_cnt);
		assert_int_equal(teardown((void **)&f), 0);
		assert_true(ticks < 1000);
	}
}

static void test_a_log_is_deleted_while_it_is_cleaned(void **state)
{
	for (unsigned ticks = 1; ticks < 40; ticks++) {
		struct fixture *f;
		unsigned names = 0, before = 0;

		assert_int_equal(setup_clean((void **)&f), 0);
		open_ok(f);
		assert_int_equal(disk_list(f->d, ".", count_name, &before), 0);
		run_ticks(f, ticks);
		f->mono_ms += 1;
		store_tick(f->s, NOW, f->mono_ms);
		assert_int_equal(store_delete(f->s, "orders", ID, 0), 0);
		for (unsigned i = 0; i < 50; i++)
			tick(f, 200);
		assert_int_equal(f->failed, 0);
		assert_int_equal(disk_list(f->d, ".", count_name, &names), 0);
		assert_true(names <= before + 1);
		assert_null(store_plog_opened(f->s, ID, 0));
		assert_int_equal(teardown((void **)&f), 0);
	}
}

static void test_without_room_it_is_given_up_and_tried_later(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	f->config.journal_bytes = 0;
	f->config.reserve_bytes = 0;
	open_ok(f);
	p = run_ticks(f, 0);
	simdisk_set_free(f->sim, 100);
	for (unsigned i = 0; i < 100; i++)
		tick(f, 200);
	assert_int_equal(f->failed, 0);
	assert_int_equal(cleaned(f), 0);
	assert_int_equal(check_newest(p, 200), 200);
	simdisk_set_free(f->sim, 1 << 30);
	for (unsigned i = 0; i < 4000 && !cleaned(f); i++)
		tick(f, 200);
	assert_true(cleaned(f) > 0);
	check_newest(p, 200);
}

static const struct disk_ops *real_ops;
static const char *refused; /* what no file is renamed from that has it in its name */

static int rename_refused(struct disk *d, const char *from, const char *to)
{
	return refused && strstr(from, refused) ? -ENOSPC : real_ops->rename(d, from, to);
}

static int count_generation(void *ctx, const char *name)
{
	unsigned *cnt = ctx;

	if (strstr(name, ".data."))
		++*cnt;
	return 0;
}

/* Values that have no name yet. */
static unsigned unnamed(struct fixture *f)
{
	unsigned cnt = 0;

	assert_int_equal(disk_list(f->d, "orders-0", count_generation, &cnt), 0);
	return cnt;
}

/* Until a cleaning is at its end, for which the disk has no room for a name. */
static struct plog *run_refused(struct fixture *f, const char *what)
{
	static struct disk_ops ops;
	struct plog *p;

	real_ops = f->d->ops;
	ops = *real_ops;
	ops.rename = rename_refused;
	f->d->ops = &ops;
	refused = what;
	open_ok(f);
	p = run_ticks(f, 0);
	for (unsigned i = 0; i < 100; i++)
		tick(f, 200);
	assert_int_equal(f->failed, 0);
	return p;
}

static void test_without_room_to_take_its_place_it_is_tried_later(void **state)
{
	struct fixture *f = *state;
	struct plog *p = run_refused(f, ".meta.new");

	assert_int_equal(cleaned(f), 0);
	assert_int_equal(check_newest(p, 200), 200);
	assert_int_equal(unnamed(f), 0);
	refused = NULL;
	for (unsigned i = 0; i < 4000 && !cleaned(f); i++)
		tick(f, 200);
	assert_true(cleaned(f) > 0);
	assert_true(check_newest(p, 200) < 100);
}

/* The log is as it was meanwhile; a stop or a kill leaves the name to a start that has room. */
static void test_without_room_for_the_values_name_it_waits(void **state)
{
	enum { GOES_ON, STOPPED, KILLED };

	(void)state;
	for (unsigned how = GOES_ON; how <= KILLED; how++) {
		struct fixture *f;
		struct plog *p;

		assert_int_equal(setup_clean((void **)&f), 0);
		p = run_refused(f, ".data.");
		assert_int_equal(cleaned(f), 0);
		assert_int_equal(unnamed(f), 1);
		assert_int_equal(check_newest(p, 200), 200);
		if (how == KILLED) {
			bury(f);
			simdisk_kill(f->sim);
		} else if (how == STOPPED) {
			close_ok(f);
		}
		refused = NULL;
		if (how != GOES_ON) {
			assert_int_equal(open_ok(f).clean, how == STOPPED);
			p = plog_ok(f, 0, &COMPACT);
			assert_int_equal(unnamed(f), 0);
		}
		for (unsigned i = 0; i < 200; i++)
			tick(f, 200);
		assert_int_equal(unnamed(f), 0);
		assert_true(check_newest(p, 200) < 200);
		assert_int_equal(teardown((void **)&f), 0);
	}
}

/* Where a damaged log would be cleaned, others are. */
static void test_damage_in_one_log_keeps_no_other_from_it(void **state)
{
	struct fixture *f = *state;
	struct plog *p, *other;

	open_ok(f);
	p = run_ticks(f, 0);
	other = plog_ok(f, 1, &COMPACT);
	for (unsigned i = 0; i < 100; i++)
		put(f, other, i);
	simdisk_flip(f->sim, "orders-0/00000000000000000000.meta", FORMAT_HEAD_LEN + 50, 1);
	for (unsigned i = 0; i < 200; i++)
		tick(f, 20);
	assert_true(cleaned(f) > 0);
	assert_int_equal(p->segs[0]->generation, 0);
	assert_true(other->segs[0]->generation > 0);
	check_newest(other, 100);
}

/* Though no record comes any more, and little of it is dirty. */
static void test_an_unused_log_loses_its_tombstones(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = COMPACT;
	struct plog_appended a;
	struct plog *p;
	int64_t next;

	config.segment_ms = 500;
	config.min_dirty_ratio = 1000000;
	/* Otherwise the last record stays. */
	config.max_clean_lag_ms = 3600000;
	open_ok(f);
	p = plog_ok(f, 0, &config);
	for (uint8_t key = 0; key < KEYS; key++)
		put(f, p, key);
	assert_int_equal(plog_roll(p, NOW), 0);
	for (unsigned i = 0; i < 30 && !cleaned(f); i++)
		tick(f, 10);
	assert_int_equal(cleaned(f), 1);
	for (uint8_t key = 0; key < KEYS; key++) {
		struct record rec = { .key = &key,
				      .key_len = 1,
				      .value_len = RECORD_NULL,
				      .timestamp_ms = RECORD_NO_TIMESTAMP };

		assert_int_equal(store_append_records(f->s, p, NOW, &rec, 1, NULL, &a), 0);
	}
	for (unsigned i = 0; i < 50; i++)
		tick(f, 50);
	assert_int_equal(plog_walk(p, 0, take_none, NULL, &next), 0);
	assert_int_equal(f->failed, 0);
}

static void test_tombstones_age_from_the_true_time(void **state)
{
	struct record rec = { .key = (uint8_t *)"k",
			      .key_len = 1,
			      .value_len = RECORD_NULL,
			      .timestamp_ms = RECORD_NO_TIMESTAMP };
	struct fixture *f = *state;
	struct plog_config config = COMPACT;
	struct plog_appended a;
	struct plog *p;

	config.delete_retention_ms = 60000;
	open_ok(f);
	store_set_clocks(f->s, &(struct store_clocks){ .state = CLOCKS_AWAITED });
	p = plog_ok(f, 0, &config);
	put(f, p, 0);
	assert_int_equal(store_append_records(f->s, p, NOW, &rec, 1, NULL, &a), 0);
	assert_int_equal(plog_roll(p, NOW), 0);
	for (unsigned i = 0; i < 30 && !cleaned(f); i++)
		tick(f, 10);
	assert_int_equal(cleaned(f), 1);
	assert_false(clean_drops_tombstones(p->segs[0]->generation, p->segs[0]->created_ms,
					    NOW + 50000, config.delete_retention_ms));
}

/* What is young, or may be sent again by who wrote it. */
static void test_what_is_not_cleaned_yet(void **state)
{
	(void)state;
	for (unsigned has_copies = 0; has_copies < 2; has_copies++) {
		struct plog_config config = COMPACT;
		struct fixture *f;
		struct plog *p;

		assert_int_equal(setup_clean((void **)&f), 0);
		if (has_copies)
			f->config.clean_copies_ms = 60000;
		else
			config.min_clean_lag_ms = 60000;
		open_ok(f);
		p = plog_ok(f, 0, &config);
		for (unsigned i = 0; i < 200; i++)
			put(f, p, i);
		if (has_copies)
			p->watermark = p->next_offset;
		for (unsigned i = 0; i < 59; i++)
			tick(f, 1000);
		assert_int_equal(cleaned(f), 0);
		for (unsigned i = 0; i < 200; i++)
			tick(f, 100);
		assert_true(cleaned(f) > 0);
		check_newest(p, 200);
		assert_int_equal(teardown((void **)&f), 0);
	}
}

/* Copies what follows that offset, as if it had come out of a segment whose first keys alone were
 * cleaned, and nothing was left before it. */
static void copy_far(struct fixture *f, struct plog *to, struct plog *from, int64_t offset)
{
	struct buf b;
	int64_t next;

	buf_init(&b);
	assert_int_equal(plog_export(from, offset, 1 << 20, &b, &next), 0);
	le64_store(b.data + 8, (uint64_t)to->next_offset);
	le64_store(b.data + 32, CLEAN_PARTLY);
	le32_store(b.data + 4, (uint32_t)hash_xxh3(b.data + 8, COPY_HEAD_LEN - 8));
	assert_int_equal(store_import(f->s, to, NOW, b.data, b.len, false), 0);
	assert_int_equal(to->next_offset, next);
	buf_fini(&b);
}

/* Offsets in one segment lie further apart than 31 bits tell: what cleaning has left of much. */
static void test_offsets_far_apart_in_one_segment(void **state)
{
	static const unsigned FAR = 3000000000;
	struct plog_config config = COMPACT;
	struct fixture *f = *state;
	struct plog *p, *source;
	const struct batch *b;

	config.segment_bytes = 20000;
	open_ok(f);
	p = plog_ok(f, 0, &config);
	source = plog_ok(f, 1, &config);
	for (unsigned i = 0; i < KEYS; i++)
		put(f, source, i);
	copy_far(f, p, source, 0);
	assert_int_equal(store_restart_log(f->s, source, FAR, 1000000), 0);
	for (unsigned i = 0; i < KEYS; i++)
		put(f, source, FAR + i);
	copy_far(f, p, source, FAR);
	assert_int_equal(p->seg_cnt, 1);
	assert_int_equal(plog_batch(p, 20, &b), 0);
	assert_int_equal(b->head.base_offset, FAR);
	assert_int_equal(check_newest(p, FAR + KEYS), 2 * KEYS);

	for (unsigned i = 0; i < KEYS / 2; i++)
		put(f, p, FAR + KEYS + i);
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(plog_roll(p, NOW), 0);
		for (unsigned n = 0; n < 100; n++)
			tick(f, 20);
		assert_true(p->segs[0]->generation > 1);
		assert_int_equal(check_newest(p, FAR + KEYS + KEYS / 2), KEYS);
		assert_int_equal(plog_batch(p, FAR + KEYS - 1, &b), 0);
		assert_int_equal(b->head.base_offset + b->head.cnt, FAR + KEYS);
		close_ok(f);
		open_ok(f);
		p = plog_ok(f, 0, &config);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CLEAN_CASE(test_the_size_stays_bounded_behind_damage),
		CLEAN_CASE(test_the_size_stays_bounded),
		CLEAN_CASE(test_only_work_causes_a_rest),
		CLEAN_CASE(test_small_segments_share_a_slice),
		CLEAN_CASE(test_other_logs_are_not_cleaned),
		CLEAN_CASE(test_pages_that_are_cold_are_read_in_beside),
		cmocka_unit_test(test_a_stop_at_any_moment_is_a_clean_one),
		cmocka_unit_test(test_a_log_is_deleted_while_it_is_cleaned),
		CLEAN_CASE(test_without_room_it_is_given_up_and_tried_later),
		CLEAN_CASE(test_without_room_to_take_its_place_it_is_tried_later),
		cmocka_unit_test(test_without_room_for_the_values_name_it_waits),
		CLEAN_CASE(test_damage_in_one_log_keeps_no_other_from_it),
		CLEAN_CASE(test_an_unused_log_loses_its_tombstones),
		CLEAN_CASE(test_tombstones_age_from_the_true_time),
		cmocka_unit_test(test_what_is_not_cleaned_yet),
		CLEAN_CASE(test_offsets_far_apart_in_one_segment),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
