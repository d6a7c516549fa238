/*
 * Logs with mirrored batches and skips. Seeded histories compare every lookup with a model, on the
 * log and on a replica of it. The other cases check single rules.
 */
#include "tests/lib/fixtures/store_fixture.h"

#include "store/log/plog_impl.h"
#include "store/replica/copy.h"

#define RECORDS_MAX 2048U
#define VALUE_LEN 9U /* with its line feed */
#define FAR 5000000000000LL

struct model {
	struct fixture *f;
	struct plog *log, *copy;
	struct plog_config config;
	uint64_t rnd;
	struct {
		int64_t offset, ts_ms;
	} v[RECORDS_MAX]; /* record i is at position i * VALUE_LEN */
	uint32_t cnt;
	int64_t end;
	int32_t source_epoch;
};

static uint64_t rnd(struct model *m, uint64_t n)
{
	m->rnd = m->rnd * 6364136223846793005ULL + 1442695040888963407ULL;
	return (m->rnd >> 20) % n;
}

static int try_skip(struct fixture *f, struct plog *p, uint32_t cnt, int32_t source_epoch)
{
	return store_append_mirrored(
		f->s, p, NOW, &(struct plog_mirrored){ .cnt = cnt, .source_epoch = source_epoch });
}

static void put_skip(struct fixture *f, struct plog *p, uint32_t cnt, int32_t source_epoch)
{
	assert_int_equal(try_skip(f, p, cnt, source_epoch), 0);
}

static int try_record(struct fixture *f, struct plog *p, const char *key, int64_t ts_ms)
{
	const struct record rec = { .key = (const uint8_t *)key,
				    .key_len = (uint32_t)strlen(key),
				    .value = (const uint8_t *)"v",
				    .value_len = 1,
				    .timestamp_ms = ts_ms };

	return store_append_mirrored(f->s, p, NOW,
				     &(struct plog_mirrored){ .recs = &rec, .cnt = 1 });
}

static void put_record(struct fixture *f, struct plog *p, const char *key, int64_t ts_ms)
{
	assert_int_equal(try_record(f, p, key, ts_ms), 0);
}

static int32_t source_epoch(struct plog *p)
{
	int32_t epoch;

	assert_int_equal(plog_source_epoch(p, &epoch), 0);
	return epoch;
}

static void sync_log(struct fixture *f, struct plog *p)
{
	int r = store_fsync(f->s, p, NOW, 1);

	assert_true(!r || r == -EINPROGRESS);
	pump(f);
}

static void raise_start(struct fixture *f, struct plog *p, int64_t offset)
{
	struct store_start start = { .log = p, .offset = offset };
	int r;

	assert_int_equal(plog_offset_to_pos(p, offset, &start.pos), 0);
	r = store_raise_starts(f->s, &start, 1, 1);
	assert_true(!r || r == -EINPROGRESS);
	pump(f);
	assert_int_equal(p->start_offset, offset);
}

static void replicate(struct fixture *f, struct plog *from, struct plog *to, size_t max_bytes)
{
	if (to->next_offset < from->start_offset)
		assert_int_equal(store_restart_log(f->s, to, from->start_offset, from->start_pos),
				 0);
	while (to->next_offset < from->next_offset) {
		struct buf export = { 0 };
		int64_t next;

		assert_int_equal(
			store_export(f->s, from, to->next_offset, max_bytes, &export, &next), 0);
		assert_int_equal(store_import(f->s, to, NOW, export.data, export.len, false), 0);
		assert_int_equal(to->next_offset, next);
		buf_fini(&export);
	}
}

/* ---- The model ---- */

static void add_records(struct model *m)
{
	static const int64_t odd_times[] = { -1, -86400000, INT64_MAX - 1 };
	const unsigned kind = (unsigned)rnd(m, 8);
	struct record recs[4];
	char values[4][24];
	struct plog_mirrored what = { .recs = recs, .cnt = 1 + (uint32_t)rnd(m, 4) };
	struct expansion x = { 0 };
	struct buf mem = { 0 };
	struct compressed c;

	for (uint32_t i = 0; i < what.cnt; i++, m->cnt++) {
		snprintf(values[i], sizeof(values[i]), "%08u", m->cnt);
		recs[i] =
			(struct record){ .value = (uint8_t *)values[i],
					 .value_len = VALUE_LEN - 1,
					 .key_len = kind % 2 ? 0 : RECORD_NULL,
					 .timestamp_ms = NOW + m->cnt / 4 - (kind == 3 ? 40 : 0) };
		if (kind == 4)
			recs[i].timestamp_ms = odd_times[rnd(m, ARRAY_CNT(odd_times))];
		m->v[m->cnt].offset = m->end++;
		m->v[m->cnt].ts_ms = recs[i].timestamp_ms;
	}
	if (kind == 5) {
		assert_true(compressed_build(&x, WIRE_LZ4, recs, what.cnt, &mem, &c));
		what = (struct plog_mirrored){ .batch = &c, .cnt = c.cnt };
	}
	m->source_epoch = what.source_epoch = kind ? (int32_t)m->cnt : -1;
	assert_int_equal(kind ? store_append_mirrored(m->f->s, m->log, NOW, &what)
			      : store_append_records(m->f->s, m->log, NOW, recs, what.cnt, NULL,
						     &(struct plog_appended){ 0 }),
			 0);
	expansion_fini(&x);
	buf_fini(&mem);
}

static void add_skips(struct model *m)
{
	for (uint64_t left = rnd(m, 6) ? 1 : rnd(m, 30); left; left--) {
		uint32_t cnt = rnd(m, 20) ? 1 + (uint32_t)rnd(m, 3) : FORMAT_SKIP_MAX;

		m->source_epoch = (int32_t)rnd(m, INT32_MAX);
		put_skip(m->f, m->log, cnt, m->source_epoch);
		m->end += cnt;
	}
}

/* The index of the first record at or after the offset. */
static uint32_t index_of(const struct model *m, int64_t offset)
{
	uint32_t i = 0;

	while (i < m->cnt && m->v[i].offset < offset)
		i++;
	return i;
}

static int64_t offset_of(const struct model *m, uint32_t i)
{
	return i < m->cnt ? m->v[i].offset : m->end;
}

/* An offset of the log, or its end. Most are near a record. */
static int64_t some_offset(struct model *m, const struct plog *p)
{
	int64_t offset = offset_of(m, (uint32_t)rnd(m, m->cnt + 1)) - (int64_t)rnd(m, 5);

	return MAX(offset, p->start_offset);
}

static void check_offset(const struct model *m, struct plog *p, int64_t offset)
{
	const uint32_t i = index_of(m, offset);
	const struct batch *b;
	int64_t found;
	uint64_t pos;

	assert_int_equal(plog_offset_to_pos(p, offset, &pos), 0);
	assert_int_equal(pos, (uint64_t)i * VALUE_LEN);
	assert_int_equal(plog_pos_to_offset(p, pos, &found), 0);
	assert_int_equal(found, offset_of(m, i));
	assert_int_equal(plog_batch(p, offset, &b), i < m->cnt ? 0 : -ENODATA);
	if (i == m->cnt)
		return;
	assert_in_range(found - b->head.base_offset, 0, b->head.cnt - 1);
	assert_int_equal(b->recs[found - b->head.base_offset].timestamp_ms, m->v[i].ts_ms);
	assert_int_equal(b->head.plain_pos + b->value_pos[found - b->head.base_offset], pos);
}

static void check_back(struct model *m, struct plog *p, int64_t offset)
{
	const uint32_t i = index_of(m, offset), n = (uint32_t)rnd(m, rnd(m, 2) ? 4 : 200);
	const uint32_t want = MIN(n, i - index_of(m, p->start_offset));
	int64_t first, cnt;

	assert_int_equal(plog_back(p, offset, n, &first, &cnt), 0);
	assert_int_equal(cnt, want);
	assert_int_equal(first, want ? m->v[i - want].offset : offset);
	assert_int_equal(plog_back_offsets(p, offset, n, &first, &cnt), 0);
	assert_int_equal(first, MAX(offset - n, p->start_offset));
}

static void check_time(struct model *m, struct plog *p, int64_t offset)
{
	const int64_t from_ms = NOW + (int64_t)rnd(m, m->cnt / 4 + 2);
	const struct time_span t = { from_ms, from_ms + (int64_t)rnd(m, 20) };
	const bool inside = rnd(m, 2);
	uint32_t i = index_of(m, p->start_offset);
	int64_t found;

	while (i < m->cnt && m->v[i].ts_ms < from_ms)
		i++;
	assert_int_equal(plog_time_to_offset(p, from_ms, &found), 0);
	assert_int_equal(found, offset_of(m, i));
	i = index_of(m, offset);
	while (i < m->cnt && (m->v[i].ts_ms >= t.from_ms && m->v[i].ts_ms < t.to_ms) != inside)
		i++;
	assert_int_equal(plog_find_time(p, &t, inside, offset, m->end, UINT64_MAX, &found), 0);
	assert_int_equal(found, offset_of(m, i));
}

/* A group's stream counts the lines after a cut to find its next offset. */
static void check_cut(struct model *m, struct plog *p, int64_t offset)
{
	const uint64_t from = (uint64_t)index_of(m, offset) * VALUE_LEN;
	const uint64_t len = 1 + rnd(m, 100), to = MIN(from + len, p->end_pos);
	struct batch_cut c;

	if (from == to)
		return;
	assert_int_equal(plog_cut(p, from, offset, to, &c), 0);
	assert_in_range(c.pos, from, to);
	assert_int_equal((uint64_t)index_of(m, c.off) * VALUE_LEN, c.pos);
	if (c.is_lines)
		assert_int_equal(c.off, m->v[c.pos / VALUE_LEN].offset);
}

static void check_bytes(struct plog *p)
{
	static char got[RECORDS_MAX * VALUE_LEN];
	struct plog_extent e;
	uint64_t next;
	char want[24];

	for (uint64_t pos = p->start_pos; pos < p->end_pos; pos += e.len) {
		assert_int_equal(plog_extent(p, pos, 300, &e, &next), 0);
		assert_int_equal(plog_extent_read(p, &e, got + pos), 0);
	}
	for (uint64_t pos = p->start_pos; pos < p->end_pos; pos += VALUE_LEN) {
		snprintf(want, sizeof(want), "%08u\n", (unsigned)(pos / VALUE_LEN));
		assert_memory_equal(got + pos, want, VALUE_LEN);
	}
}

static void check(struct model *m, struct plog *p)
{
	assert_int_equal(p->next_offset, m->end);
	assert_int_equal(p->end_pos, (uint64_t)m->cnt * VALUE_LEN);
	if (p->seg_cnt)
		assert_int_equal(source_epoch(p), m->source_epoch);
	for (unsigned i = 0; i < 8; i++) {
		check_offset(m, p, some_offset(m, p));
		check_back(m, p, some_offset(m, p));
		check_time(m, p, some_offset(m, p));
		check_cut(m, p, some_offset(m, p));
	}
	check_bytes(p);
	assert_false(p->is_damaged);
}

static void open_logs(struct model *m)
{
	struct plog_config other = m->config;

	other.segment_bytes *= 3;
	other.packs = true;
	open_ok(m->f);
	m->log = plog_ok(m->f, 0, &m->config);
	m->copy = plog_ok(m->f, 1, &other);
}

static void restart(struct model *m)
{
	sync_log(m->f, m->log);
	if (rnd(m, 2)) {
		close_ok(m->f);
	} else {
		simdisk_crash(m->f->sim, rnd(m, 1000));
		bury(m->f);
	}
	open_logs(m);
}

static void step(struct model *m)
{
	const uint64_t what = rnd(m, 100);
	int64_t end;

	if (what < 45) {
		add_records(m);
	} else if (what < 80) {
		add_skips(m);
	} else if (what < 82) {
		restart(m);
	} else if (what < 84) {
		raise_start(m->f, m->log, some_offset(m, m->log));
	} else if (what < 86) {
		assert_int_equal(store_cut(m->f->s, m->copy, some_offset(m, m->copy), &end), 0);
	} else if (what < 88) {
		assert_int_equal(plog_roll(m->log, NOW), 0);
	} else if (what < 92) {
		tick(m->f, 1000);
	} else if (what < 96) {
		check(m, m->log);
	} else {
		replicate(m->f, m->log, m->copy, rnd(m, 3000));
		check(m, m->copy);
	}
}

static void test_lookups_agree_with_a_model(void **state)
{
	static struct model m;

	for (uint64_t seed = 1; seed <= 60; seed++) {
		m = (struct model){ .rnd = seed, .config = PLOG, .source_epoch = -1 };
		assert_int_equal(setup((void **)&m.f), 0);
		m.config.index_interval_bytes = 1U << rnd(&m, 11);
		m.config.segment_bytes = 1000 << rnd(&m, 6);
		open_logs(&m);
		if (seed % 3 == 0) {
			m.end = FAR;
			assert_int_equal(store_restart_log(m.f->s, m.log, FAR, 0), 0);
		}
		for (unsigned i = 0; i < 300; i++)
			step(&m);
		check(&m, m.log);
		assert_int_equal(m.f->failed + m.f->damaged, 0);
		teardown((void **)&m.f);
	}
}

/* ---- Single rules ---- */

static struct plog *open_large(struct fixture *f)
{
	struct plog_config config = PLOG;

	config.segment_bytes = -1;
	open_ok(f);
	return plog_ok(f, 0, &config);
}

static void test_skips_start_no_segment(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_large(f), *copy = plog_ok(f, 1, &p->config);

	for (unsigned i = 0; i < 1000; i++) {
		put_record(f, p, "k", NOW);
		put_skip(f, p, 1000000, 0);
	}
	replicate(f, p, copy, MIB);
	assert_int_equal(p->seg_cnt, 1);
	assert_int_equal(copy->seg_cnt, 1);
	assert_int_equal(copy->segs[0]->generation, 0);
}

/* Reading all of the run's metadata would take more than 300 calls. */
static void test_a_run_of_skips_is_not_read(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_large(f);
	const struct batch *b;
	struct plog_extent e;
	int64_t offset, cnt;
	uint64_t calls, next;

	put_record(f, p, "first", NOW);
	for (unsigned run = 0; run < 2; run++) {
		for (unsigned i = 0; i < 100000; i++)
			put_skip(f, p, 1, 0);
		if (!run)
			put_record(f, p, "second", NOW + 1);
	}
	calls = simdisk_call_cnt(f->sim);
	assert_int_equal(plog_batch(p, 1, &b), 0);
	assert_int_equal(b->head.base_offset, 100001);
	assert_int_equal(plog_batch(p, 100002, &b), -ENODATA);
	assert_int_equal(plog_back(p, p->next_offset, 5, &offset, &cnt), 0);
	assert_int_equal(cnt, 2);
	assert_int_equal(plog_time_to_offset(p, NOW + 1, &offset), 0);
	assert_int_equal(offset, 100001);
	for (uint64_t pos = 0; pos < p->end_pos; pos += e.len)
		assert_int_equal(plog_extent(p, pos, MIB, &e, &next), 0);
	assert_in_range(simdisk_call_cnt(f->sim) - calls, 1, 40);
}

/* A lost batch must not pass for a skip. */
static void test_corruption_after_a_skip_is_reported(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_large(f);
	const struct batch *b;
	uint64_t pos;

	put_skip(f, p, 5, 0);
	pos = p->segs[0]->meta_len;
	put_record(f, p, "lost", NOW);
	put_skip(f, p, 5, 0);
	put_record(f, p, "intact", NOW);
	simdisk_flip(f->sim, "orders-0/00000000000000000000.meta", pos + 50, 1);
	assert_int_equal(plog_batch(p, 2, &b), -EIO);
	assert_int_equal(plog_batch(p, 7, &b), 0);
	assert_int_equal(b->head.base_offset, 11);
}

static void test_timestamps_are_kept(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_large(f);
	struct record recs[2] = { { .key_len = RECORD_NULL, .timestamp_ms = 5 },
				  { .key_len = RECORD_NULL, .timestamp_ms = 7 } };
	struct plog_mirrored what = { .cnt = 2, .source_epoch = 900, .is_append_time = true };
	struct expansion x = { 0 };
	struct buf mem = { 0 };
	const struct batch *b;
	struct compressed c;

	p->config.log_append_time = true;
	put_record(f, p, "k", -1);
	assert_true(compressed_build(&x, WIRE_GZIP, recs, 2, &mem, &c));
	what.batch = &c;
	assert_int_equal(store_append_mirrored(f->s, p, NOW, &what), 0);
	assert_int_equal(plog_batch(p, 0, &b), 0);
	assert_int_equal(b->head.attr, BATCH_MIRRORED);
	assert_int_equal(b->recs->timestamp_ms, -1);
	assert_int_equal(plog_batch(p, 1, &b), 0);
	assert_int_equal(b->head.attr, BATCH_MIRRORED | BATCH_COMPRESSED | BATCH_LOG_APPEND_TIME);
	assert_int_equal(b->recs->timestamp_ms, 7);
	assert_int_equal(b->head.source_epoch, 900);
	assert_int_equal(b->head.base_sequence, -1);
	assert_int_equal(b->head.producer_id, -1);
	expansion_fini(&x);
	buf_fini(&mem);
}

/* A skip keeps no old record. A segment without timestamps ages from its last append. */
static void test_retention_by_time(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_large(f);
	int64_t offset;
	uint64_t pos;

	put_record(f, p, "old", NOW - 5000);
	put_skip(f, p, 9, 0);
	assert_int_equal(plog_roll(p, NOW), 0);
	put_record(f, p, "untimed", -1);
	put_skip(f, p, 9, 77);
	assert_int_equal(plog_retention_by(p, NOW + 1, 1000, -1, &offset, &pos), 1);
	assert_int_equal(offset, 10);
	assert_int_equal(plog_retention_by(p, NOW + 2000, 1000, -1, &offset, &pos), 1);
	assert_int_equal(offset, 20);
	raise_start(f, p, offset);
	close_ok(f);
	p = open_large(f);
	assert_int_equal(p->seg_cnt, 1);
	assert_int_equal(source_epoch(p), 77);
}

static int count_skip(void *cnt, const struct batch_head *h)
{
	*(unsigned *)cnt += format_is_skip(h);
	return 0;
}

static void test_compaction_keeps_only_the_last_skip(void **state)
{
	struct fixture *f = *state;
	struct plog *p = open_large(f), *copy = plog_ok(f, 1, &p->config);
	unsigned skip_cnt = 0;
	int64_t offset, cnt;

	p->config.compact = true;
	for (int32_t i = 0; i < 30; i++) {
		put_record(f, p, i % 2 ? "a" : "b", NOW);
		put_skip(f, p, i % 10 == 9 ? FORMAT_SKIP_MAX : 2, i);
	}
	assert_int_equal(plog_roll(p, NOW), 0);
	for (unsigned i = 0; i < 300; i++)
		tick(f, 100);
	replicate(f, p, copy, MIB);
	assert_int_equal(plog_walk_heads(copy, 0, count_skip, &skip_cnt), 0);
	assert_int_equal(skip_cnt, 1);
	assert_int_equal(plog_back(copy, copy->next_offset, 100, &offset, &cnt), 0);
	assert_int_equal(cnt, 2);
	assert_int_equal(source_epoch(p), 29);
	assert_int_equal(source_epoch(copy), 29);
	pump(f);
}

static bool has_version_2(struct fixture *f)
{
	size_t len;

	return !memcmp(simdisk_bytes(f->sim, "meta.properties", &len), "version=2", 9);
}

/* An older release would truncate a mirrored batch as a torn write. */
static void test_a_replica_raises_its_version(void **state)
{
	struct fixture *f = *state, *other;
	struct plog *p = open_large(f), *copy;

	assert_int_equal(setup((void **)&other), 0);
	copy = open_large(other);
	assert_false(has_version_2(f));
	put_skip(f, p, 1, 0);
	replicate(other, p, copy, MIB);
	assert_true(has_version_2(f) && has_version_2(other));
	teardown((void **)&other);
}

/* Runs until the disk stops. Returns the end that was last reported as durable. */
static int64_t mirror_until_stopped(struct fixture *f, struct plog *p)
{
	int64_t durable = 0;

	if (store_restart_log_soon(f->s, p, FAR, 0))
		return 0;
	for (unsigned i = 0; i < 6; i++) {
		unsigned synced = f->synced;

		if ((i % 2 && try_record(f, p, "k", NOW)) ||
		    try_skip(f, p, FORMAT_SKIP_MAX, (int32_t)i) ||
		    store_fsync(f->s, p, NOW, 1) != -EINPROGRESS)
			break;
		pump(f);
		if (f->synced == synced || simdisk_is_stopped(f->sim))
			break;
		durable = p->next_offset;
	}
	return durable;
}

static void test_power_loss_at_every_call(void **state)
{
	bool is_stopped = true;

	for (uint64_t n = 0; is_stopped; n++) {
		struct fixture *f;
		struct plog *p;
		int64_t durable, offset, cnt;

		assert_int_equal(setup((void **)&f), 0);
		p = open_large(f);
		for (unsigned i = 0; n % 2 && i < 20; i++)
			tick(f, 100); /* creates the journal */
		simdisk_stop_after(f->sim, n / 2);
		durable = mirror_until_stopped(f, p);
		is_stopped = simdisk_is_stopped(f->sim);
		simdisk_crash(f->sim, n);
		bury(f);
		p = open_large(f);
		assert_true(p->next_offset >= durable);
		assert_true(p->start_offset == FAR || !p->next_offset);
		assert_true(p->next_offset == p->start_offset || has_version_2(f));
		assert_int_equal(plog_back(p, p->next_offset, 9, &offset, &cnt), 0);
		assert_int_equal(cnt, (p->next_offset - p->start_offset) % FORMAT_SKIP_MAX);
		put_record(f, p, "next", NOW);
		assert_false(p->is_damaged);
		teardown((void **)&f);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_lookups_agree_with_a_model),
		CASE(test_skips_start_no_segment),
		CASE(test_a_run_of_skips_is_not_read),
		CASE(test_corruption_after_a_skip_is_reported),
		CASE(test_timestamps_are_kept),
		CASE(test_retention_by_time),
		CASE(test_compaction_keeps_only_the_last_skip),
		CASE(test_a_replica_raises_its_version),
		cmocka_unit_test(test_power_loss_at_every_call),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
