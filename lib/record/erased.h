/*
 * Identifies the records that an erasure removes, without the text of their key.
 *
 * A key is known by a 128-bit hash. Its seed is chosen at the erasure, so a writer cannot
 * prepare another key with the same hash. A short hash without a seed finds the candidates, so
 * that a record costs one hash however many erasures are pending.
 */
#ifndef TOPICFS_RECORD_ERASED_H
#define TOPICFS_RECORD_ERASED_H

#include <stddef.h>
#include <stdint.h>

/* The key's records before `end`. After an unclean election, newer records can have such offsets,
 * but they have a higher leader epoch than `epoch`. */
struct erased_key {
	uint32_t prefix;
	int32_t epoch;
	int64_t end;
	uint64_t seed, hash[2];
	uint64_t index; /* of the metadata command */
};

/* Zero-initialize it, and point `v` to enough memory. The last three fields are the highest values
 * of the keys. */
struct erased_keys {
	struct erased_key *v; /* by prefix */
	uint32_t cnt;
	int32_t epoch;
	int64_t end;
	uint64_t index;
};

/* Sets the prefix and the hash. The seed must be set. */
void erased_key_identify(struct erased_key *k, const void *key, size_t len);
/* Like erased_key_identify(), for an erasure of only the record at end - 1. Its hash has the
 * inverted seed. */
void erased_key_identify_last(struct erased_key *k, const void *key, size_t len);
/* The keys must be added in the order of their prefixes, or be sorted afterwards. */
void erased_keys_add(struct erased_keys *all, const struct erased_key *k);
void erased_keys_sort(struct erased_keys *all);
/* Returns an erasure that removes the record, or NULL. key_len can be RECORD_NULL. */
const struct erased_key *erased_keys_find(const struct erased_keys *all, const void *key,
					  uint32_t key_len, int64_t offset, int32_t epoch);

#endif
