#include "store/log/read_cache.h"

#include "lib/base/assert.h"

#include <stdlib.h>

/* The most spent entries, and the most entries of one log, which bounds a lookup. */
#define FEW_CNT 32U
/* Up to FEW_CNT entries of at most this size stay even if they are idle. */
#define SMALL_BYTES ((size_t)128 * 1024)

static struct cache_entry *entry_at(struct list *link)
{
	return LIST_ENTRY(link, struct cache_entry, link);
}

void read_cache_init(struct read_cache *c, size_t entry_size, void (*fini)(struct cache_entry *e))
{
	*c = (struct read_cache){ .max_bytes = READ_CACHE_BYTES_MIN,
				  .entry_size = entry_size,
				  .fini = fini };
	list_init(&c->current);
	list_init(&c->spent);
}

/* Inserts e before `place`, which is in the list that is_spent selects. */
static void move(struct read_cache *c, struct cache_entry *e, bool is_spent, struct list *place)
{
	c->spent_cnt += (unsigned)is_spent - (unsigned)e->is_spent;
	c->spent_bytes += (is_spent ? e->bytes : 0) - (e->is_spent ? e->bytes : 0);
	e->is_spent = is_spent;
	if (place == &e->link)
		return;
	list_move(place, &e->link);
}

struct cache_entry *read_cache_newest(const struct read_cache *c)
{
	return list_is_empty(&c->current) ? NULL : entry_at(c->current.prev);
}

void read_cache_use(struct read_cache *c, struct cache_entry *e)
{
	PRE(e->is_valid);
	e->tick = ++c->tick;
	move(c, e, false, &c->current);
}

void read_cache_release(struct read_cache *c, struct cache_entry *e)
{
	e->tick = 0;
	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed entry leaves its list.
	move(c, e, true, c->spent.next);
}

static void invalidate(struct read_cache *c, struct cache_entry *e)
{
	if (e->is_valid)
		hash_table_remove(&c->by_log, &e->by_log);
	e->is_valid = false;
	read_cache_release(c, e);
}

static void entry_free(struct read_cache *c, struct cache_entry *e)
{
	invalidate(c, e);
	list_remove(&e->link);
	c->spent_cnt--;
	c->spent_bytes -= e->bytes;
	c->cnt--;
	c->bytes -= e->bytes;
	c->fini(e);
	free(e);
}

static void free_oldest(struct read_cache *c)
{
	PRE(c->cnt);
	// NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed entry has left its list.
	entry_free(c, entry_at(c->spent_cnt ? c->spent.next : c->current.next));
}

void read_cache_clear(struct read_cache *c)
{
	while (c->cnt)
		free_oldest(c);
	POST(!c->bytes && !c->spent_bytes && !c->spent_cnt);
	hash_table_fini(&c->by_log);
}

static struct cache_entry *next_of_log(const struct read_cache *c, uint64_t log,
				       const struct cache_entry *e)
{
	const struct hash_table *t = &c->by_log;
	struct table_link *pos = e	      ? e->by_log.next
				 : t->buckets ? t->buckets[(uint32_t)log & t->mask]
					      : t->only;

	while (pos && CONTAINER_OF(pos, struct cache_entry, by_log)->key.log != log)
		pos = pos->next;
	return pos ? CONTAINER_OF(pos, struct cache_entry, by_log) : NULL;
}

struct cache_entry *read_cache_next(const struct read_cache *c, struct cache_key key,
				    const struct cache_entry *e)
{
	struct cache_entry *next = next_of_log(c, key.log, e);

	while (next && next->key.segment != key.segment)
		next = next_of_log(c, key.log, next);
	return next;
}

void read_cache_forget(struct read_cache *c, struct cache_key key)
{
	for (struct cache_entry *e; (e = read_cache_next(c, key, NULL));)
		invalidate(c, e);
}

static struct cache_entry *entry_new(struct read_cache *c)
{
	struct cache_entry *e = calloc(1, c->entry_size);

	if (!e)
		return NULL;
	list_init(&e->link);
	c->cnt++;
	return e;
}

/* Marks the pieces before pos as spent. Returns an old or a new entry for the next one, or NULL. */
static struct cache_entry *choose_entry(struct read_cache *c, struct cache_key key, uint64_t pos)
{
	struct cache_entry *oldest = NULL;
	unsigned cnt = 0;

	for (struct cache_entry *e = NULL; (e = next_of_log(c, key.log, e)); cnt++) {
		bool is_earlier = e->key.base == key.base ? e->end <= pos : e->key.base < key.base;

		if (is_earlier && !e->is_spent)
			move(c, e, true, &c->spent);
		if (!oldest || e->tick < oldest->tick)
			oldest = e;
	}
	if (cnt >= FEW_CNT)
		return oldest;
	if (c->spent_cnt && (c->spent_cnt >= FEW_CNT || !entry_at(c->spent.next)->tick))
		return entry_at(c->spent.next);
	return entry_new(c);
}

struct cache_entry *read_cache_take(struct read_cache *c, struct cache_key key, uint64_t pos)
{
	struct cache_entry *e;

	while (c->bytes > c->max_bytes || c->spent_bytes > READ_CACHE_BYTES_MIN ||
	       c->spent_cnt > FEW_CNT)
		free_oldest(c);
	e = choose_entry(c, key, pos);
	if (!e)
		return NULL;
	invalidate(c, e);
	e->key = key;
	e->pos = pos;
	return e;
}

void read_cache_charge(struct read_cache *c, struct cache_entry *e, size_t bytes)
{
	PRE(!e->is_valid && e->is_spent);
	c->bytes += c->entry_size + bytes - e->bytes;
	c->spent_bytes += c->entry_size + bytes - e->bytes;
	e->bytes = c->entry_size + bytes;
}

void read_cache_put(struct read_cache *c, struct cache_entry *e, uint64_t end)
{
	PRE(!e->is_valid);
	e->end = end;
	e->is_valid = true;
	hash_table_add(&c->by_log, &e->by_log, (uint32_t)e->key.log);
	read_cache_use(c, e);
}

static void free_idle(struct read_cache *c, struct list *entries)
{
	LIST_FOREACH_SAFE(pos, tmp, entries) {
		struct cache_entry *e = entry_at(pos);

		if (e->tick <= c->aged_tick && (e->bytes > SMALL_BYTES || c->cnt > FEW_CNT))
			entry_free(c, e);
	}
}

size_t read_cache_age(struct read_cache *c)
{
	const size_t before = c->bytes;

	free_idle(c, &c->spent);
	free_idle(c, &c->current);
	c->aged_tick = c->tick;
	return before - c->bytes;
}
