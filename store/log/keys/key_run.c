/*
 * Searches the B+ tree of a run, through a cache of blocks that all runs share.
 *
 * A listing has no state but its last key, and searches every run again for each key. Each run
 * therefore remembers where its last search ended. Two comparisons show whether the next search can
 * continue there, so nothing ever has to invalidate that hint.
 */
#include "store/log/keys/key_impl.h"

/* The cache holds every block of one lookup, so a lookup that is retried gets further. */
#define CACHED_BLOCKS_MIN 256U

static uint32_t hash_of(uint64_t salt, uint32_t number)
{
	return (uint32_t)salt + number;
}

static void touch(struct key_scratch *s, struct key_cached *c)
{
	list_move(&s->lru, &c->link);
}

/* Returns an unused entry, which is the first in s->lru, or NULL. */
static struct key_cached *take_entry(struct key_pool *pool)
{
	struct key_scratch *s = pool->scratch;
	struct key_cached *c = LIST_ENTRY(s->lru.next, struct key_cached, link);

	if (s->block_cnt && !c->number)
		return c;
	if (s->block_cnt >= MAX(pool->bytes_max / 8 / KEY_BLOCK_LEN, (uint64_t)CACHED_BLOCKS_MIN)) {
		hash_table_remove(&s->blocks, &c->by_place);
	} else {
		c = malloc(sizeof(*c));
		if (!c)
			return NULL;
		list_put(s->lru.next, &c->link);
		s->block_cnt++;
	}
	c->number = 0;
	return c;
}

int key_run_block(struct key_run *run, uint32_t number, struct key_cached **ret)
{
	struct key_pool *pool = key_pool_of(run->index);
	const uint64_t salt = run->id.salt;
	struct key_scratch *s = pool->scratch;
	struct key_cached *c;
	int r;

	TABLE_FOREACH(pos, &s->blocks, hash_of(salt, number)) {
		*ret = CONTAINER_OF(pos, struct key_cached, by_place);
		if ((*ret)->salt == salt && (*ret)->number == number) {
			touch(s, *ret);
			return 0;
		}
	}
	c = take_entry(pool);
	if (!c)
		return -ENOMEM;
	r = key_run_read(run, &c->block, KEY_BLOCK_LEN, (uint64_t)number * KEY_BLOCK_LEN)
		    ?: key_block_check(&c->block, salt, number);
	if (r)
		return r;
	run->index->plog->cache->work += 32;
	c->salt = salt;
	c->number = number;
	c->hint = 0;
	hash_table_add(&s->blocks, &c->by_place, hash_of(salt, number));
	touch(s, c);
	*ret = c;
	return 0;
}

static int get_block(struct key_run *run, uint32_t number, struct key_cached **ret)
{
	struct key_index *x = run->index;
	struct disk *d = x->plog->disk;
	const bool nowait = d->nowait;
	int r;

	d->nowait = true;
	r = key_run_block(run, number, ret);
	d->nowait = nowait;
	if (r != -EAGAIN || nowait)
		return r;
	x->wanted_run = run;
	x->wanted_block = number;
	return -EBUSY;
}

static uint32_t search_block(const struct key_block *b, uint32_t low, uint32_t high,
			     struct record_key name, int64_t offset)
{
	return ARRAY_SEARCH(i, low, high, key_entry_is_before(key_block_entry(b, i), name, offset));
}

/* Returns the run's last leaf with an updated hint, if the search ends in it. Otherwise NULL. */
static struct key_cached *follow_hint(struct key_run *run, struct record_key name, int64_t offset)
{
	struct key_cached *c = run->hint;
	const struct key_block *b;
	uint32_t low, step = 1;

	if (!c || !c->number || c->salt != run->id.salt || c->block.level)
		return NULL;
	b = &c->block;
	low = c->hint;
	if (low ? !key_entry_is_before(key_block_entry(b, low - 1), name, offset) : b->prev_leaf)
		return NULL;
	for (; low + step <= b->cnt &&
	       key_entry_is_before(key_block_entry(b, low + step - 1), name, offset);
	     step *= 2)
		low += step;
	low = search_block(b, low, MIN(low + step - 1, (uint32_t)b->cnt), name, offset);
	if (low == b->cnt && c->number != run->head.last_leaf)
		return NULL;
	c->hint = low;
	touch(key_pool_of(run->index)->scratch, c);
	return c;
}

/* Gets the leaf with the first entry at or after the target, or else the last leaf. */
static int descend(struct key_run *run, struct record_key name, int64_t offset,
		   struct key_cached **ret)
{
	for (uint32_t number = run->head.block_cnt - 1;;) {
		const int r = get_block(run, number, ret);
		const struct key_block *b;

		if (r)
			return r;
		b = &(*ret)->block;
		(*ret)->hint = search_block(b, 0, b->cnt, name, offset);
		if (!b->level)
			return 0;
		number = b->slots[MIN((*ret)->hint, b->cnt - 1U)].ref;
	}
}

int key_run_find(struct key_run *run, struct record_key name, int64_t offset, bool is_backward,
		 struct key_entry *ret)
{
	struct key_cached *c;
	uint32_t idx;
	int r;

	if (!run->head.entry_cnt)
		return 0;
	c = follow_hint(run, name, offset);
	r = c ? 0 : descend(run, name, offset, &c);
	if (r)
		return r;
	run->hint = c;
	idx = c->hint;
	if (is_backward && !idx && c->block.prev_leaf) {
		r = get_block(run, c->block.prev_leaf, &c);
		if (r)
			return r;
		idx = c->block.cnt;
	}
	if (idx == (is_backward ? 0 : c->block.cnt))
		return 0;
	*ret = key_block_entry(&c->block, idx - is_backward);
	return 1;
}
