/*
 * The compressed form of recently produced batches, so that the gateway need not compress them
 * again for each consumer. All event loops share one cache.
 *
 * The key is a digest of the uncompressed records. An entry therefore never becomes wrong, and a
 * consumer gets only the bytes of records that the broker has sent it. The digest has a secret key,
 * so a producer cannot construct a collision.
 */
#ifndef TOPICFS_KAFKA_CACHE_H
#define TOPICFS_KAFKA_CACHE_H

#include "base/buf.h"
#include "base/word.h"

struct cache;
/* One thread's access to the cache. */
struct cache_user;

/* Returns NULL on failure. */
struct cache *cache_new(size_t max_bytes);
/* Accepts NULL. */
void cache_free(struct cache *c);
/* Drops the entries that were added before the previous call. */
void cache_age(struct cache *c);

/* Returns NULL on failure. */
struct cache_user *cache_user_new(struct cache *c);
/* Accepts NULL. */
void cache_user_free(struct cache_user *u);
/* Stores a copy of `packed`, and evicts the oldest entries to make room. */
void cache_put(struct cache_user *u, uint8_t codec, struct word plain, struct word packed);
/* Appends the compressed form of `plain` to out. Returns false if there is none. */
bool cache_get(struct cache_user *u, uint8_t codec, struct word plain, struct buf *out);

#endif
