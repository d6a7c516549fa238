#include "lib/base/table.h"

#include <stdlib.h>

static struct table_link **bucket_of(struct hash_table *t, uint32_t hash)
{
	return t->buckets ? &t->buckets[hash & t->mask] : &t->only;
}

static void push(struct hash_table *t, struct table_link *link)
{
	link->next = *bucket_of(t, link->hash);
	*bucket_of(t, link->hash) = link;
	t->cnt++;
}

static void grow(struct hash_table *t)
{
	struct hash_table larger = { .mask = 2 * t->mask + 1 };

	larger.buckets = calloc((size_t)larger.mask + 1, sizeof(struct table_link *));
	if (!larger.buckets)
		return;
	for (uint32_t i = 0; i <= t->mask; i++) {
		for (struct table_link *link = *bucket_of(t, i), *next; link; link = next) {
			next = link->next;
			push(&larger, link);
		}
	}
	free(t->buckets);
	*t = larger;
}

void hash_table_add(struct hash_table *t, struct table_link *link, uint32_t hash)
{
	if (t->cnt > t->mask)
		grow(t);
	link->hash = hash;
	push(t, link);
}

void hash_table_remove(struct hash_table *t, struct table_link *link)
{
	struct table_link **at = bucket_of(t, link->hash);

	while (*at != link)
		at = &(*at)->next;
	*at = link->next;
	if (!--t->cnt)
		hash_table_fini(t);
}

void hash_table_fini(struct hash_table *t)
{
	free(t->buckets);
	*t = (struct hash_table){ 0 };
}
