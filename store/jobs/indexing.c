#include "store/store_impl.h"

#define RETRY_MS 1000
/* After this many page cache misses without progress, a slice waits for the disk. */
#define MISSES_MAX 16U
#define READ_AHEAD_LEN ((size_t)256 * KIB)

struct key_pool *store_key_pool(struct store *s)
{
	return &s->indexing.pool;
}

void store_rest_indexing(struct store *s, int64_t mono_ms)
{
	if (s->indexing.has_worked)
		s->indexing.rest_ms = mono_ms;
}

void indexing_tick(struct indexing *x)
{
	struct key_pool *pool = &x->pool;
	const uint64_t work = pool->work;
	const bool nowait = x->store->disk->nowait;
	struct plog *ready;
	int r;

	/* Like replicas, the indexes may use half of the reserve. */
	pool->is_disk_full = x->store->reserve.is_full &&
			     x->store->reserve.space.free_bytes < x->store->stats.reserve_bytes / 2;
	if (x->store->mono_ms >= x->retry_ms) {
		x->retry_ms = x->store->mono_ms + RETRY_MS;
		key_pool_retry(pool);
	}
	x->has_worked = false;
	if (x->is_reading || x->store->mono_ms < x->rest_ms || !key_pool_has_work(pool))
		return;
	x->store->disk->nowait = x->miss_cnt < MISSES_MAX;
	r = key_pool_step(pool, &ready);
	x->store->disk->nowait = nowait;
	x->miss_cnt = r && pool->work == work ? x->miss_cnt + 1 : 0;
	x->has_worked = pool->work - work >= pool->slice_work / 2;
	if (r)
		x->is_reading = !store_read_cold(x->store, &x->req, READ_AHEAD_LEN);
	if (ready)
		store_tell(x->store, STORE_KEYS_READY, ready, 0, "%s", "");
}

int64_t indexing_deadline(const struct indexing *x)
{
	if (key_pool_has_work(&x->pool) && !x->is_reading && !x->store->failed)
		return MAX(x->store->mono_ms, x->rest_ms);
	return key_pool_needs_retry(&x->pool) ? x->retry_ms : INT64_MAX;
}
