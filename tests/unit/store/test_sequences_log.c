/* Producer sequences survive retention, compaction, truncation and power loss. */
#include "store/replica/copy.h"
#include "store/replica/sequences_log.h"
#include "tests/lib/fixtures/store_fixture.h"

#define SNAPSHOT "orders-0/" SEQUENCES_FILE
#define PRODUCERS 4
#define STEPS 300

static int64_t now_ms(const struct fixture *f)
{
	return NOW - 5000 + f->mono_ms;
}

/* Every record has the same key and a timestamp from 1970. */
static void produce(struct fixture *f, struct plog *p, int64_t id, uint32_t sequence)
{
	static const uint8_t value[300];
	struct record rec = { .value = value,
			      .value_len = sizeof(value),
			      .key = value,
			      .key_len = 1,
			      .timestamp_ms = 1,
			      .offset = -1 };
	struct plog_producer producer = { .id = id, .base_sequence = (int32_t)sequence };
	struct plog_appended done;

	assert_int_equal(store_append_records(f->s, p, now_ms(f), &rec, 1, &producer, &done), 0);
}

static void load(struct fixture *f, struct plog *p, struct sequences *ret)
{
	*ret = (struct sequences){ 0 };
	assert_int_equal(store_load_sequences(f->s, p, ret), 0);
	assert_int_equal(ret->offset, p->next_offset);
}

static enum sequence_verdict check(struct fixture *f, struct plog *p, int64_t id, uint32_t sequence)
{
	enum sequence_verdict verdict;
	struct sequences t;

	load(f, p, &t);
	verdict = sequences_check_client(&t, id, 0, sequence, 1,
					 store_sequences_expiry(f->s, p).client_ms);
	sequences_fini(&t);
	return verdict;
}

static void begin_delete(struct fixture *f, struct plog *p, int64_t offset)
{
	struct store_start start = { .log = p, .offset = offset };

	assert_int_equal(plog_offset_to_pos(p, offset, &start.pos), 0);
	assert_int_equal(store_raise_starts(f->s, &start, 1, 1), -EINPROGRESS);
}

static void delete_before(struct fixture *f, struct plog *p, int64_t offset)
{
	begin_delete(f, p, offset);
	tick(f, 1);
	assert_int_equal(p->start_offset, offset);
}

static struct plog *begin(struct fixture *f, const struct plog_config *config)
{
	open_ok(f);
	tick(f, 1);
	return plog_ok(f, 0, config);
}

static bool has_snapshot(struct fixture *f)
{
	struct disk_stat st;

	return !disk_stat(f->d, SNAPSHOT, &st);
}

static void test_a_log_without_senders_gets_no_snapshot(void **state)
{
	struct fixture *f = *state;
	struct plog *p = begin(f, &PLOG);

	assert_int_equal(append(f, p, "one\n"), 0);
	delete_before(f, p, 1);
	assert_false(has_snapshot(f));
}

static void test_a_long_log_gets_one_in_the_background(void **state)
{
	struct fixture *f = *state;
	struct plog_config config = PLOG;
	struct plog *p;
	struct buf b = { 0 };

	config.segment_bytes = 1 << 30;
	p = begin(f, &config);
	produce(f, p, 7, 0);
	for (unsigned i = 0; i < 70000; i++)
		assert_int_equal(append(f, p, "x\n"), 0);
	tick(f, 1);
	tick(f, 60000);
	assert_int_equal(store_read_file(f->s, SNAPSHOT, &b), 0);
	assert_int_equal(sequences_encoded_offset(b.data), 70001);
	assert_int_equal(check(f, p, 7, 1), SEQUENCE_NEXT);
	buf_fini(&b);
}

static void test_a_producer_expires_by_the_brokers_clock(void **state)
{
	struct fixture *f = *state;
	struct plog *p;

	f->config.producer_expiration_ms = 10000;
	p = begin(f, &PLOG);
	produce(f, p, 7, 0);
	delete_before(f, p, 1);
	tick(f, 9000);
	assert_int_equal(check(f, p, 7, 1), SEQUENCE_NEXT);
	tick(f, 2000);
	assert_int_equal(check(f, p, 7, 1), SEQUENCE_UNKNOWN);
}

static void test_a_corrupt_snapshot_makes_producers_unknown(void **state)
{
	struct fixture *f = *state;
	struct plog *p = begin(f, &PLOG);

	produce(f, p, 7, 0);
	produce(f, p, 8, 0);
	delete_before(f, p, 1);
	assert_int_equal(store_write_file(f->s, SNAPSHOT, "junk", 4), 0);
	assert_int_equal(check(f, p, 7, 1), SEQUENCE_UNKNOWN);
	assert_int_equal(check(f, p, 8, 1), SEQUENCE_NEXT);
}

static void test_imported_senders_become_durable_in_the_background(void **state)
{
	struct fixture *f = *state;
	struct plog *leader = begin(f, &PLOG), *p = plog_ok(f, 1, &PLOG);
	struct buf b = { 0 };
	uint64_t blocked_cnt;
	int err;

	produce(f, leader, 7, 0);
	produce(f, leader, 7, 1);
	delete_before(f, leader, 2);
	assert_int_equal(store_export_sequences(f->s, leader, 0, 2, &b), 0);
	produce(f, p, 8, 0);
	blocked_cnt = simdisk_blocked_cnt(f->sim);
	while ((err = store_import_sequences(f->s, p, b.data, b.len)) == -EINPROGRESS) {
		assert_false(store_prepare_import(f->s, p));
		pump(f);
		assert_true(store_prepare_import(f->s, p));
	}
	assert_int_equal(err, 0);
	assert_int_equal(simdisk_blocked_cnt(f->sim), blocked_cnt);
	simdisk_crash(f->sim, 1);
	bury(f);
	open_ok(f);
	p = plog_ok(f, 1, &PLOG);
	assert_int_equal(check(f, p, 7, 2), SEQUENCE_NEXT);
	assert_int_equal(check(f, p, 8, 1), SEQUENCE_NEXT);
	buf_fini(&b);
}

static void test_a_snapshot_does_not_outlive_truncated_records(void **state)
{
	struct fixture *f = *state;
	struct plog *p = begin(f, &PLOG);
	int64_t end;

	for (uint32_t i = 0; i < 3; i++)
		produce(f, p, 7, i);
	delete_before(f, p, 1);
	assert_true(has_snapshot(f));
	assert_int_equal(store_cut(f->s, p, 2, &end), 0);
	produce(f, p, 8, 0);
	produce(f, p, 8, 1);
	assert_int_equal(check(f, p, 7, 2), SEQUENCE_NEXT);
	assert_int_equal(check(f, p, 8, 2), SEQUENCE_NEXT);
}

static void test_a_snapshot_covers_only_committed_records(void **state)
{
	struct fixture *f = *state;
	struct plog *p = begin(f, &PLOG);
	int64_t end;

	produce(f, p, 8, 0);
	for (uint32_t i = 0; i < 3; i++)
		produce(f, p, 7, i);
	p->watermark = 2;
	delete_before(f, p, 1);
	assert_int_equal(store_cut(f->s, p, 2, &end), 0);
	assert_int_equal(check(f, p, 7, 1), SEQUENCE_NEXT);
	assert_int_equal(check(f, p, 8, 1), SEQUENCE_NEXT);
}

/* Which producer wrote each offset. */
struct model {
	uint8_t ids[STEPS];
	uint64_t random;
};

static unsigned draw(struct model *m, unsigned n)
{
	m->random = m->random * 6364136223846793005ULL + 1442695040888963407ULL;
	return (unsigned)(m->random >> 33) % n;
}

static uint32_t next_of(const struct model *m, const struct plog *p, unsigned id)
{
	uint32_t next = 0;

	for (int64_t offset = 0; offset < p->next_offset; offset++)
		next += m->ids[offset] == id;
	return next;
}

static void assert_model(struct fixture *f, struct plog *p, const struct model *m)
{
	struct sequences t;

	load(f, p, &t);
	for (unsigned id = 0; id < PRODUCERS; id++) {
		const struct sender *s = sequences_find(&t, id);

		assert_int_equal(s ? s->next : 0, next_of(m, p, id));
	}
	sequences_fini(&t);
}

/* Requests complete one at a time, so the power fails at every stage of a removal. Returns how
 * many segments were compacted or deleted. */
static uint64_t run_seed(struct fixture *f, uint64_t seed)
{
	struct plog_config config = PLOG;
	struct model m = { .random = seed };
	struct store_stats stats;
	struct disk_req *req;
	uint64_t removed = 0;
	struct plog *p;

	config.compact = seed & 1;
	f->config.clean_check_ms = 1;
	p = begin(f, &config);
	for (unsigned step = 0; step < STEPS; step++) {
		unsigned id = draw(&m, 8) ? 0 : draw(&m, PRODUCERS);

		m.ids[p->next_offset] = (uint8_t)id;
		produce(f, p, id, next_of(&m, p, id));
		if (!config.compact && !draw(&m, 20))
			begin_delete(f, p, p->next_offset - draw(&m, 2));
		f->mono_ms += 5;
		store_tick(f->s, now_ms(f), f->mono_ms);
		for (unsigned n = draw(&m, 3); n && (req = disk_reap(f->d)); n--)
			store_on_disk(f->s, req);
		events(f);
		if (!draw(&m, 40)) {
			store_stats(f->s, &stats);
			removed += stats.segments_cleaned + stats.segments_deleted;
			simdisk_crash(f->sim, seed + step);
			bury(f);
			open_ok(f);
			p = plog_ok(f, 0, &config);
		}
		assert_model(f, p, &m);
	}
	pump(f);
	assert_int_equal(f->failed, 0);
	return removed;
}

static void test_sequences_survive_removal_and_power_loss(void **state)
{
	uint64_t removed[2] = { 0 };

	for (uint64_t seed = 1; seed <= 40; seed++) {
		removed[seed & 1] += run_seed(*state, seed);
		teardown(state);
		setup(state);
	}
	assert_true(removed[0] > 20 && removed[1] > 20);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_a_log_without_senders_gets_no_snapshot),
		CASE(test_a_long_log_gets_one_in_the_background),
		CASE(test_a_producer_expires_by_the_brokers_clock),
		CASE(test_a_corrupt_snapshot_makes_producers_unknown),
		CASE(test_imported_senders_become_durable_in_the_background),
		CASE(test_a_snapshot_does_not_outlive_truncated_records),
		CASE(test_a_snapshot_covers_only_committed_records),
		CASE(test_sequences_survive_removal_and_power_loss),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
