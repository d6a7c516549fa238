#include "lib/record/erased.h"

#include "lib/base/array.h"
#include "lib/base/hash.h"
#include "lib/base/sort.h"
#include "lib/record/record.h"

void erased_key_identify(struct erased_key *k, const void *key, size_t len)
{
	k->prefix = (uint32_t)hash_xxh3(key, len);
	hash_xxh3_128(key, len, k->seed, k->hash);
}

void erased_key_identify_last(struct erased_key *k, const void *key, size_t len)
{
	k->prefix = (uint32_t)hash_xxh3(key, len);
	hash_xxh3_128(key, len, ~k->seed, k->hash);
}

static bool has_hash(const struct erased_key *k, const void *key, size_t len, uint64_t seed)
{
	uint64_t hash[2];

	hash_xxh3_128(key, len, seed, hash);
	return hash[0] == k->hash[0] && hash[1] == k->hash[1];
}

void erased_keys_add(struct erased_keys *all, const struct erased_key *k)
{
	all->v[all->cnt++] = *k;
	all->epoch = MAX(all->epoch, k->epoch);
	all->end = MAX(all->end, k->end);
	all->index = MAX(all->index, k->index);
}

void erased_keys_sort(struct erased_keys *all)
{
	if (all->cnt)
		qsort(all->v, all->cnt, sizeof(*all->v), order_u32);
}

const struct erased_key *erased_keys_find(const struct erased_keys *all, const void *key,
					  uint32_t key_len, int64_t offset, int32_t epoch)
{
	uint32_t prefix;

	if (key_len == RECORD_NULL || offset >= all->end)
		return NULL;
	prefix = (uint32_t)hash_xxh3(key, key_len);
	for (uint32_t i = ARRAY_SEARCH(k, 0, all->cnt, all->v[k].prefix < prefix);
	     i < all->cnt && all->v[i].prefix == prefix; i++) {
		const struct erased_key *k = &all->v[i];

		if (offset >= k->end || epoch > k->epoch)
			continue;
		if (has_hash(k, key, key_len, k->seed) ||
		    (offset == k->end - 1 && has_hash(k, key, key_len, ~k->seed)))
			return k;
	}
	return NULL;
}
