/* The key index in the model. Tiny limits make short logs flush, evict, merge and wait. */
#include "lib/base/log.h"
#include "store/log/keys/key_impl.h"
#include "tests/lib/fixtures/key_scan.h"
#include "tests/sim/model_plog.h"

#define STEPS_MAX 100000U
#define COLD_RETRIES 100U

void init_keys(struct model *m)
{
	key_pool_init(&m->keys);
	m->has_keys = m->config.key_index = m->seed % 7 == 0;
	if (!m->has_keys)
		return;
	log_set_level(LOG_ERROR);
	m->keys.table_entries = 1 + below(m, 30);
	m->keys.merge_width = 2 + below(m, 3);
	m->keys.slice_work = 1 + below(m, below(m, 2) ? 50 : 5000);
	m->keys.bytes_max = below(m, 3000);
}

/* Returns whether lookups should be repeated. */
static bool step_keys(struct model *m)
{
	struct plog *ready;

	if (key_pool_step(&m->keys, &ready))
		warm(m);
	return ready;
}

static void damage_index(struct model *m)
{
	const struct key_index *x = m->log.keys.index;
	char path[16 + KEY_FILE_NAME_MAX] = "t-0/";
	size_t len;

	if (!x || !x->run_cnt)
		return;
	key_file_name(&x->runs[below(m, x->run_cnt)]->id, true, path + strlen(path));
	if (!simdisk_bytes(m->sd, path, &len) || !len)
		return;
	if (below(m, 4))
		simdisk_flip(m->sd, path, len - 1 - below(m, 1 + below(m, len)), 1U << below(m, 8));
	else
		gave_up(m, disk_unlink(m->disk, path));
}

static void await_index(struct model *m, unsigned *steps)
{
	do {
		CHECK(m, key_pool_has_work(&m->keys) && (*steps)++ < STEPS_MAX);
	} while (!step_keys(m));
}

/* Waits for what a lookup has asked for, if anything. The simulated disk forgets pages too quickly
 * for a lookup that passes many removed records. As in a broker, the background work continues
 * during its retries, and replaces the stale run. */
static bool await_retry(struct model *m, int r, unsigned *steps)
{
	if (r == -EBUSY)
		await_index(m, steps);
	if (r != -EAGAIN)
		return r == -EBUSY;
	warm(m);
	CHECK(m, (*steps)++ < STEPS_MAX);
	if (*steps > COLD_RETRIES)
		step_keys(m);
	return true;
}

static int look_up(struct model *m, const struct key_query *q, struct key_found *ret)
{
	for (unsigned steps = 0;;) {
		int r = key_by_index(&m->log, q, ret);

		if (!await_retry(m, r, &steps))
			return r;
	}
}

static int list(struct model *m, struct key_listing *l, struct key_listed *ret)
{
	for (unsigned steps = 0;;) {
		int r = key_list_step(&m->log, l, ret);

		if (!await_retry(m, r, &steps) && r != -EINPROGRESS)
			return r;
	}
}

/* The background work continues between the keys. */
static void check_listing(struct model *m)
{
	const uint64_t failed_cnt = simdisk_failed_cnt(m->sd);
	const bool has_failed = !list_is_empty(&m->keys.failed) || m->log.keys.logged_err;
	uint8_t prefix[2];
	struct key_listing l = { .prefix = { prefix, below(m, 3) } }, scan;
	struct key_listed got, scanned;
	int r, scan_err;

	memset(prefix, (int)below(m, 3), sizeof(prefix));
	l.wants_records = below(m, 2);
	l.end = below(m, 2) ? INT64_MAX : below(m, m->cnt + 1);
	scan = l;
	do {
		r = list(m, &l, &got);
		if (r && r != -ENODATA) {
			CHECK(m,
			      m->stopping || has_failed || simdisk_failed_cnt(m->sd) > failed_cnt);
			return;
		}
		m->disk->nowait = false;
		while ((scan_err = key_list_by_scan(&m->log, &scan, &scanned)) == -EINPROGRESS)
			;
		m->disk->nowait = true;
		if (scan_err != -ENODATA && gave_up(m, scan_err))
			return;
		CHECK_EQ(m, r, scan_err);
		CHECK(m, r || !record_key_compare(l.after, scan.after));
		CHECK(m, r || !memcmp(&got.found, &scanned.found, sizeof(got.found)));
		if (!below(m, 4))
			step_keys(m);
	} while (!r);
}

static void check_lookup(struct model *m)
{
	const uint64_t failed_cnt = simdisk_failed_cnt(m->sd);
	const bool has_failed = !list_is_empty(&m->keys.failed) || m->log.keys.logged_err;
	uint8_t key[4];
	struct key_query q = { .key = { key, below(m, 4) } };
	struct key_found got, scanned;
	int r;

	memset(key, (int)below(m, 4), sizeof(key));
	q.from = below(m, m->cnt + 1);
	q.stop = q.from + below(m, 300);
	q.is_backward = below(m, 2);
	r = look_up(m, &q, &got);
	CHECK(m, !r || m->stopping || has_failed || simdisk_failed_cnt(m->sd) > failed_cnt);
	m->disk->nowait = false;
	if (!r && !gave_up(m, key_by_scan(&m->log, &q, &scanned))) {
		CHECK_EQ(m, got.offset, scanned.offset);
		CHECK_EQ(m, got.digest, scanned.digest);
	}
	m->disk->nowait = true;
}

void do_keys(struct model *m)
{
	if (!below(m, m->config.key_index ? 60 : 6)) {
		m->log.config.key_index = m->config.key_index = !m->config.key_index;
		plog_keys_wake(&m->log);
	}
	if (!below(m, 10))
		damage_index(m);
	if (!below(m, 10))
		plog_keys_flush(&m->log);
	key_pool_retry(&m->keys);
	for (unsigned i = below(m, 4); i; i--)
		step_keys(m);
	if (m->config.key_index && below(m, 2))
		check_lookup(m);
	if (m->config.key_index && !below(m, 8))
		check_listing(m);
}
