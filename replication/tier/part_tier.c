/*
 * The records of a partition that are in the bucket. part_read.c decides which tier serves a call.
 * This file keeps the extent, and lets requests wait for the cache.
 */
#include "replication/tier/part_tier.h"

#include <errno.h>
#include <stdlib.h>

/* Retention may have deleted an object that this broker's metadata still names. */
static uint64_t confirm(void *ctx)
{
	struct parts *all = ctx;

	if (list_is_empty(&all->replicas))
		return 0;
	return all->confirmations.wanted = all->confirmations.proposed + 1;
}

static bool is_confirmed(void *ctx, uint64_t confirmation)
{
	const struct parts *all = ctx;

	return all->confirmations.done >= confirmation;
}

static void on_fault(void *ctx, const struct tier_fault *fault)
{
	const struct parts *all = ctx;

	if (all->events.on_remote_fault)
		all->events.on_remote_fault(all->events.ctx, fault);
}

static int tier_new(struct be_partition *p)
{
	struct parts *all = p->topic->all;
	struct tier_owner owner = { .topic = p->topic->home, .partition = p->number };

	if (!all->cache) {
		all->cache = tier_cache_new(&(struct tier_cache_options){
			.bucket = all->bucket,
			.disk = all->disk,
			.disk_owner = PART_OWNER,
			.max_bytes = TIER_CACHE_BYTES,
			.slot_cnt = TIER_SPILL_SLOTS,
			.slot_bytes = TIER_SPILL_SLOT_BYTES,
			.ctx = all,
			.confirm = confirm,
			.is_confirmed = is_confirmed,
			.on_fault = on_fault,
		});
		if (!all->cache)
			return -ENOMEM;
	}
	p->tier = calloc(1, sizeof(*p->tier));
	if (!p->tier)
		return -ENOMEM;
	p->tier->part = p;
	list_init(&p->tier->link);
	memcpy(owner.topic_id, p->topic->id, sizeof(owner.topic_id));
	tier_reader_init(&p->tier->reader, all->cache, &owner);
	return 0;
}

void part_tier_free(struct be_partition *p)
{
	if (!p->tier)
		return;
	list_remove(&p->tier->link);
	tier_reader_fini(&p->tier->reader);
	free(p->tier);
	p->tier = NULL;
}

void part_tier_erase(struct be_partition *p)
{
	if (p->tier)
		tier_cache_erase(p->topic->all->cache, &p->tier->reader.owner);
	part_tier_free(p);
}

int part_on_uploaded(struct be_partition *p, const struct tier_extent *extent)
{
	int r = extent && !p->tier ? tier_new(p) : 0;

	/* The ends of a closed log are looked up again. */
	p->has_asked = false;
	if (!extent)
		part_tier_erase(p);
	else if (!r)
		tier_reader_set(&p->tier->reader, extent);
	return r;
}

const struct tier_extent *part_uploaded(const struct be_partition *p)
{
	return p->tier ? &p->tier->reader.extent : NULL;
}

void part_tier_view(const struct be_partition *p, struct part_view *v)
{
	const struct tier_extent *e = part_uploaded(p);

	/* If the local log starts after the uploaded end, its start was raised past those records.
	 */
	if (v->start <= e->end) {
		v->start = e->start;
		v->start_pos = e->start_pos;
	}
	if (v->end < e->start) {
		v->end = e->start;
		v->end_pos = e->start_pos;
	}
	if (tier_extent_has_manifest(e))
		v->max_ts_ms = MAX(v->max_ts_ms, e->max_ts_ms);
}

int part_tier_result(struct read_ctx *rc, struct be_partition *p, int err)
{
	if (err == -EIO || err == -EHOSTUNREACH)
		p->tier->has_fault = true;
	return err == -EAGAIN ? read_misses(rc, MISS_BUCKET) : err;
}

void part_tier_defer(struct be_partition *p)
{
	struct parts *all = p->topic->all;

	tier_cache_waiters(all->cache);
	list_set(&all->deferred, &p->tier->link, true);
}

void parts_tier_step(struct parts *all)
{
	struct list due;

	if (!all->cache || !tier_cache_step(all->cache, &all->turns))
		return;
	list_init(&due);
	list_put_all(&due, &all->deferred);
	while (!list_is_empty(&due)) {
		struct part_tier *t = LIST_ENTRY(due.next, struct part_tier, link);

		list_remove(&t->link);
		all->events.on_risen(all->events.ctx, t->part, true);
	}
}

int64_t parts_tier_tick(struct parts *all, int64_t mono_ms)
{
	return all->cache ? tier_cache_tick(all->cache, mono_ms) : INT64_MAX;
}
