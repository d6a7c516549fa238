/*
 * Finds the records of one key, and lists the keys, in a log with config.key_index.
 * docs/internals/decisions/key-index.md has the design.
 *
 * A lookup covers the whole local log, including uncommitted records. Its bounds are clamped to the
 * log's. The result is a borrowed batch of one record, valid until the next lookup in any log. Its
 * head has base_offset, cnt, leader_epoch, the timestamps, the producer's ID and the attributes.
 * Its positions are not valid.
 *
 * -ENODATA  The range has no record of the key.
 * -EAGAIN   Some bytes are not cached; see disk.h.
 * -EBUSY    The index is being built or read. The event STORE_KEYS_READY says when to try again.
 * -EIO      Corruption may hide a record of the key; plog->fault has the place.
 *
 * Other errors, such as -ENOSPC, say why the index cannot be built. Lookups count in plog_work().
 */
#ifndef TOPICFS_STORE_PLOG_KEYS_H
#define TOPICFS_STORE_PLOG_KEYS_H

#include "lib/base/hash.h"
#include "lib/record/batch.h"

struct plog;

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

static inline bool record_key_has_prefix(struct record_key key, struct record_key prefix)
{
	return key.len >= prefix.len && (!prefix.len || !memcmp(key.data, prefix.data, prefix.len));
}

/* Byte order. The result has the sign of memcmp(). */
static inline int record_key_compare(struct record_key a, struct record_key b)
{
	const size_t len = MIN(a.len, b.len);

	return (len ? memcmp(a.data, b.data, len) : 0) ?: (a.len > b.len) - (a.len < b.len);
}

/* Keys are sorted by their *name*. A key of up to KEY_NAME_PLAIN_MAX bytes is its own name. The
 * name of a longer key is that many of its bytes, followed by a digest of the whole key. */
#define KEY_NAME_PLAIN_MAX 1024U
#define KEY_NAME_MAX (KEY_NAME_PLAIN_MAX + 16U)

/* The position of a listing. */
struct key_listing {
	struct record_key prefix;
	struct record_key after; /* a name; valid only with has_after, because a key can be empty */
	bool has_after;
	bool wants_records; /* without them, a listing reads only the index */
	int64_t end;	    /* the keys are listed as they were at this offset */
};

struct key_item {
	struct record_key name;
	bool has_value;
	/* Only with has_value: the offset of the key's newest record, and with wants_records that
	 * record as a batch of one. */
	int64_t offset;
	const struct batch *batch;
};

/* The key's first record in [from, stop). */
MUST_CHECK int plog_key_next(struct plog *p, struct record_key key, int64_t from, int64_t stop,
			     const struct batch **ret);
/* The key's last record in [start, before). */
MUST_CHECK int plog_key_last(struct plog *p, struct record_key key, int64_t start, int64_t before,
			     const struct batch **ret);
/*
 * Among the records in [start, stop): the first key after the position whose newest record before
 * l->end is a value, or a key without a value at which the search has paused.
 *
 * If a key has no record before l->end, compaction may have replaced it with a later one. Its first
 * record then counts instead, if that is in a closed segment of a compacted log.
 */
MUST_CHECK int plog_key_list(struct plog *p, const struct key_listing *l, int64_t start,
			     int64_t stop, struct key_item *ret);
/* Reads the log from *at on, for the first record before `stop` whose key has a prefix. It leaves
 * *at at that record, or else where it ended. Fails with -EINPROGRESS after a slice of work. */
MUST_CHECK int plog_key_scan(struct plog *p, struct record_key prefix, int64_t *at, int64_t stop,
			     const struct batch **ret);

#endif
