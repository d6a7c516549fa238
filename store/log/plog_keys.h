/*
 * Finds the records of one key in a log with config.key_index.
 * docs/internals/decisions/key-index.md has the design.
 *
 * A lookup covers the whole local log, including uncommitted records. Its bounds are clamped to the
 * log's. The result is a borrowed batch of one record, valid until the next lookup in any log. Its
 * head has base_offset, cnt, leader_epoch, the timestamps, the producer's ID and the attributes.
 * Its positions are not valid.
 *
 * -ENODATA  The range has no record of the key.
 * -EAGAIN   Some bytes are not cached; see disk.h.
 * -EBUSY    The index is being built. The event STORE_KEYS_READY says when to try again.
 * -EIO      Corruption may hide a record of the key; plog->fault has the place.
 *
 * Other errors, such as -ENOSPC, say why the index cannot be built. Lookups count in plog_work().
 */
#ifndef TOPICFS_STORE_PLOG_KEYS_H
#define TOPICFS_STORE_PLOG_KEYS_H

#include "store/log/plog.h"

/* The empty key is a key. Records without a key, and control records, are not indexed. */
struct record_key {
	const void *data;
	size_t len;
};

static inline uint64_t record_key_hash(struct record_key key)
{
	return hash_xxh3(key.data, key.len);
}

static inline bool record_has_key(const struct record *rec, struct record_key key)
{
	return rec->key_len == key.len && (!key.len || !memcmp(rec->key, key.data, key.len));
}

/* The key's first record in [from, stop). */
MUST_CHECK int plog_key_next(struct plog *p, struct record_key key, int64_t from, int64_t stop,
			     const struct batch **ret);
/* The key's last record in [start, before). */
MUST_CHECK int plog_key_last(struct plog *p, struct record_key key, int64_t start, int64_t before,
			     const struct batch **ret);

#endif
