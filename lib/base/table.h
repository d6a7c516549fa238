/*
 * A hash table whose items embed their link. The owner computes the hashes and compares the keys,
 * so several items can have the same key. A zeroed table is empty. Adding an item never fails:
 * without memory for more buckets, the chains only get longer.
 */
#ifndef TOPICFS_BASE_TABLE_H
#define TOPICFS_BASE_TABLE_H

#include "lib/base/list.h"

#include <stdint.h>

struct table_link {
	struct table_link *next;
	uint32_t hash;
};

struct hash_table {
	struct table_link **buckets; /* owned; mask + 1 of them, or NULL */
	struct table_link *only;     /* the chain of a table without buckets */
	uint32_t mask, cnt;
};

/* Visits the links that have this hash, and possibly others. The body must not change the table. */
#define TABLE_FOREACH(pos, t, hash)                                                                \
	for (struct table_link * (pos) = (t)->buckets ? (t)->buckets[(hash) & (t)->mask]           \
						      : (t)->only;                                 \
	     (pos); (pos) = (pos)->next)

void hash_table_add(struct hash_table *t, struct table_link *link, uint32_t hash);
void hash_table_remove(struct hash_table *t, struct table_link *link);
/* Forgets the items, without touching them. */
void hash_table_fini(struct hash_table *t);

#endif
