/* The key index in the model. Tiny limits make short logs flush, evict, merge and wait. */
#include "lib/base/log.h"
#include "store/log/key_file.h"
#include "tests/lib/key_scan.h"
#include "tests/sim/model_plog.h"

#define STEPS_MAX 100000U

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
	char path[64];
	size_t len;

	snprintf(path, sizeof(path), "t-0/%020" PRId64 "%s",
		 m->log.segs[below(m, m->log.seg_cnt)]->base_offset, key_file_suffix(below(m, 2)));
	if (!simdisk_bytes(m->sd, path, &len) || !len)
		return;
	if (below(m, 4))
		simdisk_flip(m->sd, path, len - 1 - below(m, 1 + below(m, len)), 1U << below(m, 8));
	else
		gave_up(m, disk_unlink(m->disk, path));
}

static int look_up(struct model *m, const struct key_query *q, struct key_found *ret)
{
	for (unsigned steps = 0;;) {
		int r;

		WARM(m, r, key_by_index(&m->log, q, ret));
		if (r != -EBUSY)
			return r;
		do {
			CHECK(m, key_pool_has_work(&m->keys) && steps++ < STEPS_MAX);
		} while (!step_keys(m));
	}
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
	if (!below(m, 10) && m->log.seg_cnt)
		damage_index(m);
	if (!below(m, 10))
		plog_keys_flush(&m->log);
	key_pool_retry(&m->keys);
	for (unsigned i = below(m, 4); i; i--)
		step_keys(m);
	if (m->config.key_index && below(m, 2))
		check_lookup(m);
}
