/*
 * A cluster's snapshot in the object store: its metadata and the durable state of its groups.
 * Restores and bucket mounts start from one. docs/internals/bucket-format.md specifies the bytes.
 *
 *   snapshots/INCARNATION/NUMBER-INDEX-TIME-RANDOM.snapshot
 *
 * The keys of an incarnation sort in the order of the states that they hold.
 */
#ifndef TOPICFS_TIER_SNAPSHOT_H
#define TOPICFS_TIER_SNAPSHOT_H

#include "lib/base/limits.h"
#include "store/tier/bucket.h"

#include <string.h>

#define TIER_SNAPSHOT_PREFIX "snapshots/"
#define TIER_SNAPSHOT_LEN_MAX (1024 * MIB)

struct tier_snapshot_name {
	uint8_t incarnation[16];
	uint64_t number; /* metadata_tiering.snapshot_cnt */
	uint64_t index;	 /* of the last metadata command that it includes */
	int64_t time_ms; /* not negative */
	uint64_t random;
};

void tier_snapshot_prefix(const uint8_t incarnation[16], char ret[BUCKET_KEY_MAX + 1]);
void tier_snapshot_key(const struct tier_snapshot_name *name, char ret[BUCKET_KEY_MAX + 1]);
/* Accepts exactly the keys that tier_snapshot_key() produces. Fails with -EINVAL. */
MUST_CHECK int tier_snapshot_parse(const char *key, struct tier_snapshot_name *ret);
/* Appends the snapshots in the response to a LIST to `names`, an array of their names. Copies the
 * last key to `after`, for the next page. */
void tier_snapshot_collect(const struct buf *keys, struct buf *names,
			   char after[BUCKET_KEY_MAX + 1]);

/* A record with this partition is a resumable producer's
 * (daemon/coordinators/producers/producer.h). Its key is a hash. Its value has the u16 length of
 * the real key, that key, the u32 length of the headers, the headers, and the real value. */
#define TIER_PRODUCER_RECORD UINT32_MAX
/* A record with this partition has a topic ID as its key. Its value has a u32 partition and an i64
 * end offset for each log that was not fully uploaded after the group offsets were read. */
#define TIER_ENDS_RECORD (UINT32_MAX - 1)

/* The newest record of one key in __consumer_offsets. It borrows its bytes. */
struct tier_group_record {
	uint32_t partition;
	const uint8_t *key, *value;
	uint8_t key_len;
	uint32_t value_len;
};

/* Orders such records by their keys. */
static inline int tier_group_record_compare(const void *a, const void *b)
{
	const struct tier_group_record *x = a, *y = b;

	return x->key_len != y->key_len ? x->key_len - y->key_len
					: memcmp(x->key, y->key, x->key_len);
}

/* To build a snapshot in an empty buffer, call begin, append the metadata, call end_metadata, put
 * the records, and call end. */
void tier_snapshot_begin(struct buf *out);
void tier_snapshot_end_metadata(struct buf *out);
void tier_snapshot_put(const struct tier_group_record *r, struct buf *out);
/* Fails with -ENOMEM, or with -EFBIG above TIER_SNAPSHOT_LEN_MAX. */
MUST_CHECK int tier_snapshot_end(struct buf *out);

/* It borrows the object. */
struct tier_snapshot {
	const uint8_t *metadata; /* for metadata_decode() */
	size_t metadata_len;
	struct cursor records;
};

/* Fails with -EBADMSG, or with -EPROTONOSUPPORT for a newer format. */
MUST_CHECK int tier_snapshot_decode(const void *data, size_t len, struct tier_snapshot *ret);
/* Returns false after the last record. */
bool tier_snapshot_next(struct cursor *records, struct tier_group_record *ret);

#endif
