/* The background work of the key indexes: it takes one log or one merge at a time. */
#include "lib/base/log.h"
#include "store/log/keys/key_impl.h"

static void set_building(struct plog *p, bool is_building)
{
	if (is_building == p->keys.is_building)
		return;
	p->keys.pool->building_cnt -= p->keys.is_building;
	p->keys.pool->building_cnt += is_building;
	p->keys.is_building = is_building;
	if (is_building)
		LOG_AT(LOG_INFO, p->dir, 0, "started building the key index");
	else if (p->config.key_index)
		LOG_AT(LOG_INFO, p->dir, 0, "finished building the key index");
}

/* Whether a lookup may have to wait for records to be indexed. */
static bool lacks_records(const struct key_index *x)
{
	bool lacks = x->tail.end < key_log_end(x->plog);

	for (uint32_t i = 0; !lacks && i < x->run_cnt; i++) {
		const struct key_run *run = x->runs[i];

		lacks = run->is_stale && key_is_unknown(&run->head.covered, run->from, INT64_MAX);
	}
	return lacks;
}

static int read_wanted(struct key_index *x)
{
	struct key_run *run = x->wanted_run;
	struct key_cached *c;
	const int r = key_run_block(run, x->wanted_block, &c);

	if (r == -EAGAIN)
		return r;
	x->wanted_run = NULL;
	key_pool_of(x)->work++;
	if (r == -EBADMSG)
		key_run_discard(run);
	return r == -EBADMSG ? 0 : r;
}

static int tidy(struct key_index *x, uint64_t work_max)
{
	struct key_pool *pool = key_pool_of(x);
	int r = 0;

	while (!r && x->litter.len) {
		r = pool->work < work_max ? key_index_tidy(x) : -EBUSY;
		pool->work += r ? 0 : KEY_OPEN_WORK;
	}
	return r;
}

/* Fails with -EBUSY if work remains, and with -EINPROGRESS if it must wait. */
static int maintain(struct key_index *x, uint64_t work_max)
{
	struct plog *p = x->plog;
	int r = x->wanted_run ? read_wanted(x) : 0, later = 0;

	if (!r)
		r = key_index_complete(x, work_max);
	if (r == -EAGAIN)
		return r;
	x->err = r == -EBUSY ? 0 : r;
	set_building(p, x->is_loaded ? lacks_records(x) : p->keys.is_building);
	/* Deleting files may cure a full disk. */
	if (r != -EBUSY)
		later = tidy(x, p->keys.pool->work + p->keys.pool->slice_work);
	if (x->is_loaded && !x->err && !later) {
		later = key_merge_begin(x);
		later = later == -EBUSY ? -EINPROGRESS : later;
	}
	return r ?: later;
}

static int remove_all(struct key_index *x, uint64_t work_max)
{
	struct plog *p = x->plog;
	int r;

	set_building(p, false);
	key_table_drop(&x->tail);
	while (x->run_cnt) {
		if (p->keys.pool->work >= work_max)
			return -EBUSY;
		key_index_remove(x, x->run_cnt - 1);
		p->keys.pool->work += KEY_OPEN_WORK;
	}
	r = tidy(x, work_max);
	if (r)
		return r;
	key_index_free(p);
	p->keys.has_files = false;
	return 0;
}

static void postpone(struct plog *p, int err)
{
	struct plog_keys *k = &p->keys;

	if (err != k->logged_err)
		LOG_AT(LOG_WARN, p->dir, err, "cannot update the key index; retrying");
	k->logged_err = err;
	k->pool->failure_cnt++;
	k->is_resting = false;
	list_move(&k->pool->failed, &k->link);
}

static int step_merge(struct key_pool *pool)
{
	struct plog *p = pool->merge->inputs[0].run->index->plog;
	WORK_ON_LOG(p);
	const int r = key_merge_step(pool);

	if (!r || r == -EAGAIN)
		return r;
	postpone(p, r);
	/* A waiting lookup does not need the merge. */
	if (p->keys.is_awaited)
		list_move(&pool->queue, &p->keys.link);
	return 0;
}

static int step_log(struct plog *p)
{
	WORK_ON_LOG(p);
	struct plog_keys *k = &p->keys;
	const uint64_t work_max = k->pool->work + k->pool->slice_work;
	int r = plog_cache(p) ? key_index_open(p) : -ENOMEM;

	if (!r)
		r = (p->config.key_index ? maintain : remove_all)(k->index, work_max);
	else if (k->index)
		k->index->err = r;
	if (r == -EAGAIN)
		return r;
	list_remove(&k->link);
	k->is_resting = r == -EINPROGRESS;
	if (r == -EBUSY || k->is_resting)
		list_put(k->is_resting ? &k->pool->resting : &k->pool->queue, &k->link);
	else if (r)
		postpone(p, r);
	else if (!k->pool->merge)
		k->logged_err = 0;
	// NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): work_end() resets it.
	return 0;
}

/* Nearly every lookup needs the tail. */
static bool is_worth_a_retry(const struct plog *p)
{
	const struct key_index *x = p->keys.index;

	return !p->config.key_index || !x || x->err ||
	       (x->is_loaded && x->tail.end >= key_log_end(p));
}

static struct plog *first_queued(const struct key_pool *pool)
{
	return list_is_empty(&pool->queue) ? NULL
					   : LIST_ENTRY(pool->queue.next, struct plog, keys.link);
}

int key_pool_step(struct key_pool *pool, struct plog **ret_ready)
{
	const uint64_t work_max = pool->work + pool->slice_work;
	int r = 0;

	*ret_ready = NULL;
	/* Most logs in the queue have nothing to do. */
	for (struct plog *p;
	     !r && !*ret_ready && pool->work < work_max && (p = first_queued(pool));) {
		r = step_log(p);
		if (r)
			break;
		pool->work += 16;
		if (p->keys.is_awaited && is_worth_a_retry(p)) {
			p->keys.is_awaited = false;
			*ret_ready = p;
		}
	}
	if (!r && pool->merge)
		r = step_merge(pool);
	if (pool->scratch)
		key_scratch_trim(pool->scratch);
	return r;
}
