/*
 * Fault-injection test of replica logs on a simulated disk. The scenario truncates logs and appends
 * under a new leader epoch, or restarts them at a higher offset, between appends, fsyncs, segment
 * rolls and journal writes. For every n, it is stopped after its n-th disk call by a kill or a
 * power loss, or that call fails. After recovery, each offset must hold the record that was last
 * appended there.
 *
 * - After a completed truncation, all truncated records are gone and all earlier ones remain.
 * - After an interrupted truncation, the log ends between the truncation point and its old end.
 * - All other rules are those of sweep_store.c.
 */
#include "lib/base/log.h"
#include "store/log/plog_impl.h"
#include "store/replica/copy.h"
#include "tests/lib/fixtures/mixed_batches.h"
#include "tests/lib/fixtures/part.h"
#include "tests/sim/lib/simdisk.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define PARTS 2
#define RECORDS_MAX 2048
#define STEPS 70
/* The most lines that share a millisecond, and so a batch. */
#define BATCH_MAX 4

struct rec {
	int32_t epoch, life;
	uint64_t pos;
};

struct model {
	struct rec recs[RECORDS_MAX]; /* the record last appended at each offset */
	int64_t start, end;	      /* range of the completed appends */
	int64_t tried;		      /* also covers an append or truncation in flight */
	int64_t acked;		      /* an fsync up to here was acknowledged */
	int64_t cut;		      /* target of a truncation in flight, or -1 */
	int64_t restart;	      /* target of a log restart in flight, or -1 */
	uint64_t restart_pos;
	uint64_t start_pos, end_pos;
	int32_t epoch, life; /* both rise at each stop; epoch also at a truncation */
};

struct run {
	struct simdisk *sim;
	struct disk *disk;
	struct store *store;
	struct plog *plogs[PARTS];
	struct model model[PARTS];
	int64_t waiting[PARTS]; /* log end at the pending fsync, or -1 */
	uint64_t rnd, seed, label;
	int64_t now_ms, mono_ms;
	unsigned cuts, restarts;
	bool failed;   /* a call failed, so the process would exit */
	bool in_place; /* run without a journal */
};

static const uint8_t TOPIC_ID[16] = { 7, 1, 2, 3 };

static uint64_t rnd(struct run *r)
{
	r->rnd = r->rnd * 6364136223846793005ULL + 1442695040888963407ULL;
	return r->rnd >> 33;
}

/*
 * Builds a record's value. Some offsets get the same bytes before and after a truncation, so that
 * only the epoch tells the two records apart.
 */
static uint32_t value_make(const struct rec *rec, int64_t offset, char *buf)
{
	int32_t told = offset % 3 ? rec->epoch : rec->life;
	uint32_t n = (uint32_t)sprintf(buf, "%d-%lld-", told, (long long)offset);
	uint32_t extra = (uint32_t)((offset * 37 + told * 11) % 120);

	memset(buf + n, 'a' + (int)(offset % 26), extra);
	buf[n + extra] = '\n';
	return n + extra + 1;
}

static int run_open(struct run *r, struct store_open_report *rep)
{
	struct store_config sc = {
		.journal_bytes = r->in_place ? 0 : 1024 * 1024,
		.reserve_bytes = 1024,
		.retention_check_ms = 40,
		.dirty_bytes_max = 4096,
	};
	struct plog_config pc = {
		.segment_bytes = 2500,
		.segment_ms = -1,
		.retention_ms = -1,
		.retention_bytes = -1,
		.index_interval_bytes = 512,
		.may_spool = true,
		.sets_has_batches = true,
	};
	int err;

	r->disk->nowait = false;
	memset(r->plogs, 0, sizeof(r->plogs));
	err = store_open(r->disk, &sc, r->now_ms, &r->store, rep);
	if (err) {
		r->store = NULL;
		return err;
	}
	for (unsigned i = 0; i < PARTS && !err; i++) {
		err = store_plog(r->store, "orders", TOPIC_ID, i, &pc, true, &r->plogs[i]);
		r->waiting[i] = -1;
	}
	return err;
}

static void run_events(struct run *r)
{
	struct store_event e;

	for (store_next_event(r->store, &e); e.kind != STORE_NONE; store_next_event(r->store, &e)) {
		r->failed |= e.kind == STORE_FAILED;
		if (e.kind != STORE_SYNCED)
			continue;
		assert_int_equal(e.err, 0);
		assert_true(r->waiting[e.token] >= 0);
		r->model[e.token].acked = MAX(r->model[e.token].acked, r->waiting[e.token]);
		r->waiting[e.token] = -1;
	}
}

static void run_pump(struct run *r)
{
	struct disk_req *req;

	store_kick(r->store);
	run_events(r);
	while ((req = disk_reap(r->disk))) {
		store_on_disk(r->store, req);
		run_events(r);
	}
}

static void step_append(struct run *r, unsigned i, bool as_record)
{
	struct model *m = &r->model[i];
	struct rec now = { m->epoch, m->life, m->end_pos };
	char buf[512];
	uint32_t len = value_make(&now, m->end, buf);
	struct iovec iov = { .iov_base = buf, .iov_len = len };
	struct record rec = { .value = (const uint8_t *)buf,
			      .value_len = len - 1,
			      .key = (const uint8_t *)"key",
			      .key_len = 3,
			      .timestamp_ms = r->now_ms };
	struct plog_appended a;
	int err;

	if (m->end + 1 >= RECORDS_MAX)
		return;
	m->recs[m->end] = now;
	m->tried = m->end + 1;
	r->plogs[i]->leader_epoch = m->epoch;
	if (as_record)
		err = append_mixed(r->store, r->plogs[i], r->now_ms, &rec, 1, (uint64_t)m->end, &a);
	else
		err = store_append_lines(r->store, r->plogs[i], r->now_ms, &iov, 1, len, 1, NULL,
					 rnd(r) % 4, &a);
	/* A spooled append makes no call that would fail once the process is gone. */
	if (err || simdisk_is_stopped(r->sim)) {
		r->failed = true;
		return;
	}
	assert_int_equal(a.base_offset, m->end);
	m->end++;
	m->end_pos += len;
}

static void step_fsync(struct run *r, unsigned i)
{
	int err;

	if (r->waiting[i] >= 0)
		return;
	r->waiting[i] = r->model[i].end;
	err = store_fsync(r->store, r->plogs[i], r->now_ms, i);
	if (err == -EINPROGRESS)
		return;
	if (!err)
		r->model[i].acked = MAX(r->model[i].acked, r->waiting[i]);
	else
		r->failed = true;
	r->waiting[i] = -1;
}

/* Returns false for an error on which a broker would exit or retry later. */
static bool went_well(struct run *r, int err)
{
	run_events(r);
	if (err == -EAGAIN && !r->failed && !simdisk_failed_cnt(r->sim)) {
		store_tick(r->store, r->now_ms, r->mono_ms);
		run_pump(r);
		return false;
	}
	r->failed |= err != 0;
	return !err;
}

/* The truncation becomes durable through its own sync, or as it would before an append. */
static int cut_in_background(struct run *r, unsigned i, bool abandons)
{
	struct plog *p = r->plogs[i];
	uint64_t blocked_cnt = simdisk_blocked_cnt(r->sim);
	int err;

	for (unsigned n = 0; (err = store_cut_soon(r->store, p, r->model[i].cut)) == -EINPROGRESS;
	     n++) {
		assert_true(n < 100);
		if (abandons && !(rnd(r) % 3))
			return err;
		run_pump(r);
	}
	if (!err && !simdisk_failed_cnt(r->sim))
		assert_int_equal(simdisk_blocked_cnt(r->sim), blocked_cnt);
	if (err)
		return err;
	if (rnd(r) % 2)
		return plog_finish_undo(p);
	run_pump(r);
	return store_prepare_cut(r->store, p, INT64_MAX) && !r->failed ? 0 : -EIO;
}

/* Returns -EINPROGRESS if the truncation was prepared in part and then given up. */
static int cut(struct run *r, unsigned i, int64_t *ret_end)
{
	int err;

	if (r->seed % 5 != 4 && r->model[i].cut < r->model[i].end) {
		err = cut_in_background(r, i, !(rnd(r) % 3));
		*ret_end = r->plogs[i]->next_offset;
		if (err != -EINPROGRESS || rnd(r) % 2)
			return err;
	}
	return store_cut(r->store, r->plogs[i], r->model[i].cut, ret_end);
}

static void step_cut(struct run *r, unsigned i)
{
	struct model *m = &r->model[i];
	int64_t span = m->end - m->start, end = -1, reach;
	int err;

	if (span < 3)
		return;
	/* Truncate near the end most of the time. */
	reach = rnd(r) % 4 ? MIN(span, 12) : span + 1;
	m->cut = m->end - (int64_t)(rnd(r) % (uint64_t)reach);
	err = cut(r, i, &end);
	if (err == -EINPROGRESS || !went_well(r, err)) {
		m->cut = r->failed ? m->cut : -1;
		return;
	}
	assert_true(end <= m->cut && end >= m->start);
	assert_true(end > m->cut - BATCH_MAX);
	assert_int_equal(r->plogs[i]->next_offset, end);
	m->end_pos = end < m->end ? m->recs[end].pos : m->end_pos;
	assert_int_equal(r->plogs[i]->end_pos, m->end_pos);
	r->cuts += end < m->end;
	m->acked = MIN(m->acked, end);
	m->end = m->tried = end;
	m->cut = -1;
	m->epoch++;
}

static void step_restart(struct run *r, unsigned i)
{
	struct model *m = &r->model[i];

	m->restart = m->end + (int64_t)(rnd(r) % 20);
	m->restart_pos = m->end_pos + rnd(r) % 5000;
	if (m->restart + 200 > RECORDS_MAX) {
		m->restart = -1;
		return;
	}
	if (!went_well(r, store_restart_log(r->store, r->plogs[i], m->restart, m->restart_pos))) {
		m->restart = r->failed ? m->restart : -1;
		return;
	}
	m->start = m->end = m->tried = m->acked = m->restart;
	m->start_pos = m->end_pos = m->restart_pos;
	m->restart = -1;
	m->epoch++;
	r->restarts++;
}

static void step(struct run *r)
{
	unsigned i = (unsigned)(rnd(r) % PARTS);
	uint64_t what = rnd(r) % 24;

	for (uint64_t k = what < 12 ? 1 + rnd(r) % BATCH_MAX : 0; k && !r->failed; k--)
		step_append(r, i, what < 3);
	if (what > 8 && what < 17)
		step_fsync(r, i);
	r->mono_ms += 4;
	r->now_ms += 4;
	if (!r->failed && what > 10 && what < 20)
		run_pump(r);
	if (!r->failed && what > 15 && what < 20) {
		store_tick(r->store, r->now_ms, r->mono_ms);
		run_pump(r);
	}
	if (!r->failed && what >= 20)
		step_cut(r, i);
	if (!r->failed && what == 20 && !(rnd(r) % 4))
		step_restart(r, i);
}

static void run_init(struct run *r, uint64_t seed)
{
	memset(r, 0, sizeof(*r));
	r->sim = simdisk_new(seed);
	assert_non_null(r->sim);
	r->disk = simdisk_disk(r->sim);
	r->rnd = r->seed = seed;
	r->now_ms = 1770028200000;
	r->mono_ms = 1000;
	r->in_place = seed % 4 == 0;
	for (unsigned i = 0; i < PARTS; i++)
		r->model[i].cut = r->model[i].restart = -1;
}

/* Two runs with a clean shutdown in between. Returns true if the scenario completed. */
static bool scenario(struct run *r)
{
	struct store_open_report rep;

	for (unsigned life = 0; life < 2; life++) {
		if (run_open(r, &rep))
			return false;
		store_tick(r->store, r->now_ms, r->mono_ms);
		for (unsigned i = 0; i < STEPS && !r->failed; i++)
			step(r);
		if (!r->failed)
			run_pump(r);
		if (r->failed)
			return false;
		if (life == 0) {
			int err = store_close(r->store);

			r->store = NULL;
			if (err)
				return false;
			for (unsigned i = 0; i < PARTS; i++)
				r->model[i].acked = r->model[i].end;
		}
	}
	return true;
}

static void check_records(struct run *r, unsigned i)
{
	const struct model *m = &r->model[i];
	struct plog *p = r->plogs[i];
	const struct batch *b;
	uint64_t pos = p->start_pos;
	int64_t at = p->start_offset;

	while (at < p->next_offset) {
		int err = plog_batch(p, at, &b);

		if (err)
			fail_msg("seed %llu case %llu partition %u: offset %lld: %s: %s",
				 (unsigned long long)r->seed, (unsigned long long)r->label, i,
				 (long long)at, log_errno_name(err), p->fault);
		for (uint32_t k = 0; k < b->head.cnt; k++, at++) {
			const struct record *rec = &b->recs[k];
			char want[512];
			uint32_t len = value_make(&m->recs[at], at, want);

			if (rec->offset != at || b->head.leader_epoch != m->recs[at].epoch ||
			    rec->value_len != len - 1 || memcmp(rec->value, want, len - 1) != 0)
				fail_msg(
					"seed %llu case %llu partition %u: offset %lld is of epoch "
					"%d instead of %d: %.*s",
					(unsigned long long)r->seed, (unsigned long long)r->label,
					i, (long long)at, b->head.leader_epoch, m->recs[at].epoch,
					(int)rec->value_len, rec->value);
			assert_int_equal(b->head.plain_pos + b->value_pos[k], pos);
			pos += len;
		}
	}
	assert_int_equal(pos, p->end_pos);
}

/* Whether the log is in a valid state for an interrupted restart: a prefix, or the new start. */
static bool is_restarting(const struct model *m, const struct plog *p)
{
	return m->restart >= 0 && ((p->start_offset == m->restart && p->next_offset == m->restart &&
				    p->start_pos == m->restart_pos) ||
				   (p->start_offset == m->start && p->next_offset <= m->end));
}

static void check(struct run *r, bool power_loss)
{
	for (unsigned i = 0; i < PARTS; i++) {
		struct model *m = &r->model[i];
		struct plog *p = r->plogs[i];
		int64_t least = power_loss ? m->acked : m->end;

		if (m->cut >= 0)
			least = MIN(least, m->cut - BATCH_MAX + 1);
		if (!is_restarting(m, p) && (p->start_offset != m->start ||
					     p->next_offset < least || p->next_offset > m->tried))
			fail_msg(
				"seed %llu case %llu partition %u: %lld to %lld; was %lld to %lld, "
				"acknowledged %lld, tried %lld, cut to %lld, restarted at %lld",
				(unsigned long long)r->seed, (unsigned long long)r->label, i,
				(long long)p->start_offset, (long long)p->next_offset,
				(long long)m->start, (long long)m->end, (long long)m->acked,
				(long long)m->tried, (long long)m->cut, (long long)m->restart);
		check_records(r, i);
		m->start = p->start_offset;
		m->end = m->tried = p->next_offset;
		m->start_pos = p->start_pos;
		m->end_pos = p->end_pos;
		m->acked = MIN(m->acked, m->end);
		m->cut = m->restart = -1;
		m->epoch++;
		m->life++;
	}
}

static int dead_close(struct disk *d, int fd)
{
	return 0;
}

static void dead_unmap(struct disk *d, void *mem, size_t len)
{
}

/* Frees the memory of the stopped process. Its file descriptors are already gone. */
static void run_bury(struct run *r)
{
	static const struct disk_ops DEAD = { .close = dead_close, .unmap = dead_unmap };
	const struct disk_ops *ops = r->disk->ops;

	r->disk->ops = &DEAD;
	store_free(r->store);
	r->disk->ops = ops;
	r->store = NULL;
	r->failed = false;
}

static void stop(struct run *r, bool power_loss, uint64_t seed)
{
	if (power_loss)
		simdisk_crash(r->sim, seed);
	else
		simdisk_kill(r->sim);
	run_bury(r);
}

/*
 * Stops the process, recovers and checks the logs. If `again` is not 0, the first recovery is
 * itself stopped after that many calls. More steps, another crash and a clean shutdown follow, each
 * with a check.
 */
static void recover_and_check(struct run *r, bool power_loss, uint64_t seed, uint64_t again)
{
	struct store_open_report rep;

	stop(r, power_loss, seed);
	if (again) {
		simdisk_stop_after(r->sim, again);
		r->failed = run_open(r, &rep) != 0;
		stop(r, power_loss, seed + 1);
	}
	simdisk_stop_after(r->sim, ~0ULL);
	for (unsigned i = 0; i < 3; i++) {
		int err = run_open(r, &rep);

		if (err)
			fail_msg("seed %llu case %llu: recovery: %s %s",
				 (unsigned long long)r->seed, (unsigned long long)r->label,
				 log_errno_name(err), rep.sentence);
		assert_int_equal(rep.damaged, 0);
		check(r, power_loss || i == 2);
		for (unsigned k = 0; k < 12 && i < 2; k++)
			step(r);
		assert_false(r->failed);
		if (i == 0)
			stop(r, power_loss, seed + 2);
		if (i != 1)
			continue;
		assert_int_equal(store_close(r->store), 0);
		for (unsigned k = 0; k < PARTS; k++)
			r->model[k].acked = r->model[k].end;
	}
	store_free(r->store);
	r->store = NULL;
}

static uint64_t env_number(const char *name, uint64_t otherwise)
{
	const char *text = getenv(name);

	return text ? strtoull(text, NULL, 10) : otherwise;
}

/* Stops the scenario after n disk calls and checks recovery. Returns whether it had completed. */
static bool run_case(uint64_t seed, uint64_t n, bool power_loss)
{
	struct run *r = malloc(sizeof(*r));
	bool ended;

	assert_non_null(r);
	run_init(r, seed);
	r->label = n;
	simdisk_stop_after(r->sim, n);
	ended = scenario(r);
	if (ended)
		assert_true(r->cuts > 3);
	recover_and_check(r, power_loss, seed * 1000 + n, n % 3 ? 0 : 1 + n % 97);
	simdisk_free(r->sim);
	free(r);
	return ended;
}

static void sweep_seed(uint64_t seed, bool power_loss, uint64_t stride)
{
	/* Each seed covers a different subset of the calls. */
	uint64_t first = 1 + seed % stride + part_number() * stride;

	printf("# seed %llu\n", (unsigned long long)seed);
	for (uint64_t n = env_number("SWEEP_CASE", first);; n += stride * part_cnt())
		if (run_case(seed, n, power_loss) || getenv("SWEEP_CASE"))
			return;
}

/*
 * Power fails while a log with one empty segment is being restarted, and again before the header of
 * its next segment is synced. The checkpoint must not declare that header valid.
 */
static void test_checkpoint_forgets_a_deleted_empty_segment(void **state)
{
	for (uint64_t n = 335; n < 365; n++)
		run_case(20261444, n, true);
}

static void sweep(uint64_t cnt, bool power_loss)
{
	bool is_long = getenv("TOPICFS_LONG") != NULL;
	uint64_t first = env_number("TOPICFS_SEED", 1);

	cnt *= env_number("SWEEP_SEEDS", is_long ? 3 : 1);
	for (uint64_t seed = first; seed < first + cnt; seed++)
		sweep_seed(seed, power_loss, is_long ? 1 : 3);
}

static void test_kill_after_each_call(void **state)
{
	sweep(4, false);
}

static void test_power_loss_after_each_call(void **state)
{
	sweep(8, true);
}

static void fail_each(int err, uint64_t stride)
{
	for (uint64_t n = 1 + part_number() * stride;; n += stride * part_cnt()) {
		struct run *r = malloc(sizeof(*r));
		bool ended, met;

		assert_non_null(r);
		run_init(r, 5);
		r->label = n;
		simdisk_fail(r->sim, n, 1, err);
		ended = scenario(r);
		met = simdisk_failed_cnt(r->sim) > 0;
		simdisk_fail(r->sim, 0, 0, 0);
		recover_and_check(r, true, n, 0);
		simdisk_free(r->sim);
		free(r);
		if (ended && !met)
			return;
	}
}

static void test_each_call_fails(void **state)
{
	fail_each(-EIO, 2);
	fail_each(-ENOSPC, 3);
	fail_each(-EMFILE, 3);
	fail_each(SIMDISK_SHORT, 5);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_checkpoint_forgets_a_deleted_empty_segment),
		cmocka_unit_test(test_kill_after_each_call),
		cmocka_unit_test(test_power_loss_after_each_call),
		cmocka_unit_test(test_each_call_fails),
	};

	log_set_level(LOG_NONE);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
