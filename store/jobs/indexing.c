/* Runs the background work of the key indexes (store/log/keys/key_index.h), one slice per tick. */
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

void indexing_tick(struct store *s)
{
	struct key_pool *pool = &s->indexing.pool;
	const uint64_t work = pool->work;
	const bool nowait = s->disk->nowait;
	struct plog *ready;
	int r;

	/* Like replicas, the indexes may use half of the reserve. */
	pool->is_disk_full = s->space_full && s->space.free_bytes < s->stats.reserve_bytes / 2;
	if (s->mono_ms >= s->indexing.retry_ms) {
		s->indexing.retry_ms = s->mono_ms + RETRY_MS;
		key_pool_retry(pool);
	}
	s->indexing.has_worked = false;
	if (s->indexing.is_reading || s->mono_ms < s->indexing.rest_ms || !key_pool_has_work(pool))
		return;
	s->disk->nowait = s->indexing.miss_cnt < MISSES_MAX;
	r = key_pool_step(pool, &ready);
	s->disk->nowait = nowait;
	s->indexing.miss_cnt = r && pool->work == work ? s->indexing.miss_cnt + 1 : 0;
	s->indexing.has_worked = pool->work - work >= pool->slice_work / 2;
	if (r)
		s->indexing.is_reading = !store_read_cold(s, &s->indexing.req, READ_AHEAD_LEN);
	if (ready)
		store_tell(s, STORE_KEYS_READY, ready, 0, "%s", "");
}

int64_t indexing_deadline(const struct store *s)
{
	if (key_pool_has_work(&s->indexing.pool) && !s->indexing.is_reading && !s->failed)
		return MAX(s->mono_ms, s->indexing.rest_ms);
	return key_pool_needs_retry(&s->indexing.pool) ? s->indexing.retry_ms : INT64_MAX;
}
