/*
 * Fault-injection test of replicating a compacted log, with occasional fsyncs and truncations. For
 * every n, the follower is stopped after its n-th disk call by a kill or a power loss, or that call
 * fails. Its log must then be a prefix of the leader's. After a kill it has all imported records,
 * and after a power loss all records whose fsync was acknowledged. Finally, it replicates the rest.
 */
#include "store/log/plog_impl.h"
#include "store/replica/copy.h"
#include "tests/lib/fixtures/copy_fixture.h"

#define STEPS 150
#define BATCH_MAX 4 /* most records in a batch of the leader */

struct run {
	struct fixture *f;
	const struct plog_config *config;
	struct plog *log;
	struct plog *leader;
	struct fixture *from;
	uint64_t rnd, label;
	int64_t end, acked;
	int64_t cut; /* target of a truncation in flight, or -1 */
	unsigned cuts, gaps;
	bool was_cut; /* or recovered, since the last import */
};

static uint64_t rnd(struct run *r, uint64_t n)
{
	r->rnd = r->rnd * 6364136223846793005ULL + 1442695040888963407ULL;
	return (r->rnd >> 33) % n;
}

static void step_pump(struct run *r, bool with_tick);

/* Imports as a follower does. It sometimes gives up, as after an election. */
static int import_soon(struct run *r, const struct buf *b)
{
	const uint64_t blocked_cnt = simdisk_blocked_cnt(r->f->sim);
	const int64_t from = r->log->next_offset;
	int err;

	for (unsigned n = 0;; n++) {
		assert_true(n < 4);
		err = store_import_soon(r->f->s, r->log, NOW + 9, b->data, b->len, false);
		if (err != -EINPROGRESS || r->log->next_offset > from || !rnd(r, 8))
			break;
		step_pump(r, false);
		if (r->f->failed)
			return -EIO;
		assert_true(store_prepare_import(r->f->s, r->log));
	}
	/* Only a truncation can leave an empty compacted segment, whose new header needs a sync. */
	if (!r->was_cut && !simdisk_failed_cnt(r->f->sim))
		assert_int_equal(simdisk_blocked_cnt(r->f->sim), blocked_cnt);
	return err;
}

static bool import(struct run *r, size_t max_bytes, int *ret_err)
{
	int64_t next;
	struct buf b;
	int err;

	buf_init(&b);
	err = store_export(r->from->s, r->leader, r->log->next_offset, max_bytes, &b, &next);
	assert_true(!err || err == -ENODATA);
	*ret_err = 0;
	if (!err && rnd(r, 4))
		*ret_err = import_soon(r, &b);
	else if (!err)
		*ret_err = store_import(r->f->s, r->log, NOW + 9, b.data, b.len, false);
	if (!err && !*ret_err) {
		assert_int_equal(r->log->next_offset, next);
		r->was_cut = false;
	}
	if (*ret_err == -EINPROGRESS)
		*ret_err = 0;
	r->gaps += !err && b.len == COPY_HEAD_LEN;
	buf_fini(&b);
	return !err;
}

static void step_pump(struct run *r, bool with_tick)
{
	unsigned synced = r->f->synced;

	if (with_tick)
		tick(r->f, 4);
	else
		pump(r->f);
	if (r->f->synced > synced)
		r->acked = MAX(r->acked, MIN((int64_t)r->f->last_token, r->end));
}

static int cut_soon(struct run *r, int64_t *ret_end)
{
	int err;

	while ((err = store_cut_soon(r->f->s, r->log, r->cut)) == -EINPROGRESS)
		step_pump(r, false);
	*ret_end = r->log->next_offset;
	return err ?: rnd(r, 2) ? plog_finish_undo(r->log) : 0;
}

static int step_cut(struct run *r)
{
	int64_t end, most = rnd(r, 4) ? MIN(r->end, 20) : r->end;
	int err;

	r->cut = r->end - (int64_t)rnd(r, (uint64_t)most + 1);
	r->was_cut = true;
	err = r->cut < r->end && rnd(r, 2) ? cut_soon(r, &end)
					   : store_cut(r->f->s, r->log, r->cut, &end);
	if (err)
		return err;
	r->cuts += end < r->end;
	/* Pending fsyncs were acknowledged before the truncation. */
	step_pump(r, false);
	r->acked = MIN(r->acked, end);
	if (r->f->failed)
		return -EIO;
	r->cut = -1;
	return 0;
}

static int step_fsync(struct run *r)
{
	int err = store_fsync(r->f->s, r->log, NOW, (uint64_t)r->end);

	r->acked = err ? r->acked : r->end;
	return err == -EINPROGRESS ? 0 : err;
}

/* Returns true if the scenario completed. */
static bool scenario(struct run *r)
{
	for (unsigned i = 0; i < STEPS; i++) {
		uint64_t what = rnd(r, 16);
		int err = 0;

		if (what < 8 && !import(r, rnd(r, 3) * 400, &err))
			what = 8;
		r->end = r->log->next_offset;
		if (!err && what == 8)
			err = step_cut(r);
		r->end = r->log->next_offset;
		if (!err && (what == 9 || what == 10))
			err = step_fsync(r);
		if (!err && what > 9 && what < 14)
			step_pump(r, what == 13);
		if (err || r->f->failed)
			return false;
	}
	return true;
}

/* Returns the offset of the first record at or after `at`, or the log end offset. */
static int64_t find(struct plog *p, int64_t at, const struct batch **ret)
{
	int err = at < p->next_offset ? plog_batch(p, at, ret) : -ENODATA;

	if (err == -ENODATA)
		return p->next_offset;
	if (err)
		fail_msg("offset %lld: %s: %s", (long long)at, log_errno_name(err), p->fault);
	return MAX(at, (*ret)->head.base_offset);
}

static void check(struct run *r, bool power_loss)
{
	int64_t least = power_loss ? r->acked : r->end, end = r->log->next_offset, at = 0;
	const struct batch *x = NULL, *y = NULL;

	if (r->cut >= 0)
		least = MIN(least, r->cut - BATCH_MAX + 1);
	/* A gap at the end may be lost. */
	if (end < least && find(r->leader, end, &x) < least)
		fail_msg("case %llu: ends at %lld instead of %lld", (unsigned long long)r->label,
			 (long long)end, (long long)least);
	while (at < end) {
		int64_t next = find(r->log, at, &y);

		if (MIN(find(r->leader, at, &x), end) != next)
			fail_msg("case %llu: behind offset %lld comes %lld",
				 (unsigned long long)r->label, (long long)at, (long long)next);
		if (next < end && x && y)
			check_same_record(x, y, next);
		at = next + 1;
	}
	r->end = end;
	r->acked = MIN(r->acked, end);
	r->cut = -1;
}

/* Imports the remaining records, and checks that the log equals the leader's. */
static void copy_rest(struct run *r)
{
	int err;

	do
		step_pump(r, rnd(r, 2));
	while (import(r, 1000, &err) && !err);
	assert_int_equal(err, 0);
	check_same(r->leader, r->log);
}

static void reopen(struct run *r)
{
	struct store_open_report rep = open_ok(r->f);
	int err = store_plog(r->f->s, "orders", ID, 0, r->config, true, &r->log);

	r->was_cut = true;
	if (err || rep.damaged)
		fail_msg("case %llu: %s: %s", (unsigned long long)r->label, log_errno_name(err),
			 err == -EIO ? r->log->fault : "");
}

static void recover_and_check(struct run *r, bool power_loss)
{
	for (unsigned i = 0; i < 2; i++) {
		if (power_loss)
			simdisk_crash(r->f->sim, r->label * 2 + i);
		else
			simdisk_kill(r->f->sim);
		bury(r->f);
		r->f->failed = 0;
		simdisk_stop_after(r->f->sim, ~0ULL);
		reopen(r);
		check(r, power_loss);
		/* Import more records on top of the recovered log. */
		if (!i)
			assert_true(scenario(r));
	}
	copy_rest(r);
	close_ok(r->f);
	reopen(r);
	check_same(r->leader, r->log);
}

/* For each n, stops the process at its n-th disk call, or fails that call if fail is not 0. */
static void sweep_seed(struct fixture *from, struct plog *leader, uint64_t seed, bool power_loss,
		       int fail, uint64_t stride)
{
	struct plog_config config = PLOG;
	bool ended = false;

	printf("# seed %llu\n", (unsigned long long)seed);
	config.segment_bytes = seed % 2 ? 1500 : 6000;
	config.index_interval_bytes = 500;
	config.sets_has_batches = true;
	for (uint64_t n = 1 + seed % stride; !ended; n += stride) {
		struct run r = { .config = &config,
				 .leader = leader,
				 .from = from,
				 .rnd = seed,
				 .label = n,
				 .cut = -1 };

		assert_int_equal(setup((void **)&r.f), 0);
		reopen(&r);
		tick(r.f, 1);
		if (fail)
			simdisk_fail(r.f->sim, n, 1, fail);
		else
			simdisk_stop_after(r.f->sim, n);
		ended = scenario(&r) && !simdisk_failed_cnt(r.f->sim);
		simdisk_fail(r.f->sim, 0, 0, 0);
		if (ended)
			assert_true(r.cuts && r.gaps);
		recover_and_check(&r, power_loss);
		teardown((void **)&r.f);
	}
}

/* Builds a log with gaps within and between segments, and an uncompacted tail. */
static struct plog *make_leader(struct fixture *f)
{
	struct plog_config config = PLOG;
	struct plog *p;

	config.compact = true;
	config.delete_retention_ms = 1000;
	open_ok(f);
	p = plog_ok(f, 0, &config);
	put_key(f, p, "stays", "first");
	for (unsigned i = 0; i < 3; i++) {
		fill_keys(f, p, 120);
		fill(f, p, 4);
		assert_true(clean(f) > 0);
	}
	fill(f, p, 8);
	return p;
}

static void sweep(struct fixture *f, uint64_t cnt, bool power_loss, int fail)
{
	const char *first = getenv("TOPICFS_SEED");
	bool is_long = getenv("TOPICFS_LONG") != NULL;
	uint64_t seed = first ? strtoull(first, NULL, 10) : 1;
	uint64_t stride = getenv("TOPICFS_SHORT") ? 17 : 5;
	struct plog *leader = make_leader(f);

	for (uint64_t end = seed + cnt; seed < end; seed++)
		sweep_seed(f, leader, seed, power_loss, fail, is_long ? 1 : stride);
}

static void test_kill_after_each_call(void **state)
{
	sweep(*state, 2, false, 0);
}

static void test_power_loss_after_each_call(void **state)
{
	sweep(*state, 4, true, 0);
}

/* The process exits if it cannot know the state of the disk. */
static void test_each_call_fails(void **state)
{
	sweep(*state, 2, true, -EIO);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_kill_after_each_call),
		CASE(test_power_loss_after_each_call),
		CASE(test_each_call_fails),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
