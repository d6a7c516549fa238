#include "raft/metadata/catalog.h"

#include "lib/base/array.h"
#include "lib/base/assert.h"
#include "lib/base/hash.h"

#include <stdlib.h>
#include <string.h>

#define CAP_MIN 64U

static char fold(char c)
{
	return c == '.' ? '_' : c;
}

/* Of any length: a look-up may bring a name that no object can have. */
static uint32_t hash_name(const struct catalog *c, const char *name)
{
	char folded[256];
	size_t len = strlen(name);

	if (!c->folds || len > sizeof(folded))
		return (uint32_t)hash_xxh3(name, len);
	for (size_t i = 0; i < len; i++)
		folded[i] = fold(name[i]);
	return (uint32_t)hash_xxh3(folded, len);
}

static bool is_same_name(const struct catalog *c, const char *a, const char *b)
{
	if (!c->folds)
		return !strcmp(a, b);
	while (*a && fold(*a) == fold(*b))
		a++, b++;
	return fold(*a) == fold(*b);
}

void catalog_fini(struct catalog *c)
{
	hash_table_fini(&c->by_name);
	hash_table_fini(&c->by_id);
	free(c->entries);
	*c = (struct catalog){ .folds = c->folds };
}

struct catalog_entry *catalog_find(const struct catalog *c, const char *name)
{
	uint32_t hash = hash_name(c, name);

	TABLE_FOREACH(pos, &c->by_name, hash) {
		struct catalog_entry *e = CONTAINER_OF(pos, struct catalog_entry, by_name);

		if (pos->hash == hash && is_same_name(c, e->name, name))
			return e;
	}
	return NULL;
}

struct catalog_entry *catalog_find_id(const struct catalog *c, const uint8_t id[16])
{
	TABLE_FOREACH(pos, &c->by_id, (uint32_t)hash_xxh3(id, 16)) {
		struct catalog_entry *e = CONTAINER_OF(pos, struct catalog_entry, by_id);

		if (!memcmp(e->id, id, 16))
			return e;
	}
	return NULL;
}

struct catalog_entry *catalog_at(const struct catalog *c, uint32_t idx)
{
	return idx < c->cnt ? c->entries[idx] : NULL;
}

uint32_t catalog_after(const struct catalog *c, const char *name)
{
	return ARRAY_SEARCH(i, 0, c->cnt, strcmp(c->entries[i]->name, name) <= 0);
}

void catalog_put(struct catalog *c, struct catalog_entry *e, const char *name, const uint8_t id[16])
{
	uint32_t idx = catalog_after(c, name);

	PRE(!catalog_find(c, name) && !catalog_find_id(c, id));
	e->name = name;
	e->id = id;
	hash_table_add(&c->by_name, &e->by_name, hash_name(c, name));
	hash_table_add(&c->by_id, &e->by_id, (uint32_t)hash_xxh3(id, 16));
	ARRAY_RESERVE_FUNDED(c->entries, c->cnt, c->cap, CAP_MIN);
	ARRAY_OPEN_GAP(c->entries, c->cnt, idx);
	c->entries[idx] = e;
}

void catalog_remove(struct catalog *c, struct catalog_entry *e)
{
	uint32_t idx = catalog_after(c, e->name) - 1;

	ASSERT(c->entries[idx] == e);
	hash_table_remove(&c->by_name, &e->by_name);
	hash_table_remove(&c->by_id, &e->by_id);
	c->cnt--;
	memmove(c->entries + idx, c->entries + idx + 1,
		(c->cnt - idx) * sizeof(struct catalog_entry *));
}
