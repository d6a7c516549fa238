/*
 * The stored form of a run of the key index. docs/internals/disk-format.md specifies it.
 *
 *   | header | blocks of a B+ tree, the root last | spans | a mark of each segment |
 *
 * A file is written once and never synced. Each block therefore has a checksum that also depends on
 * its place and on the file's random salt.
 */
#ifndef TOPICFS_STORE_KEY_FILE_H
#define TOPICFS_STORE_KEY_FILE_H

#include "store/log/keys/plog_keys.h"

#define KEY_FILE_NAME_MAX 80U
#define KEY_HEAD_LEN 128U
#define KEY_BLOCK_LEN 4096U
/* A block has room for three of the longest names, so this is enough for 2^32 blocks. */
#define KEY_LEVELS_MAX 22U
#define KEY_SPAN_LEN 48U
#define KEY_SPAN_RECORDS 64U

/* The fields of a file's name. The file indexes the offsets [start, end). */
struct key_file_id {
	int64_t start, end;
	uint64_t salt;
};

/* The last batch that was indexed. */
struct key_place {
	int64_t offset;
	uint64_t seed;	   /* of its segment */
	uint64_t hash;	   /* of the first FORMAT_BATCH_LEN bytes of its metadata */
	uint32_t meta_pos; /* 0: there is no such batch */
};

/* Describes the part of the log that an index covers. */
struct key_coverage {
	struct key_place last;
	int64_t unknown_start, unknown_end; /* includes all records whose keys it may lack */
	int64_t misplaced_end; /* after the last key that belongs in another partition, or 0 */
};

struct key_head {
	struct key_coverage covered;
	uint64_t entry_cnt;
	uint32_t block_cnt; /* including block 0, which has the header */
	uint32_t last_leaf;
	uint32_t span_first, span_cnt; /* span numbers wrap around */
	uint32_t segment_cnt;
	uint64_t marks_hash;
};

/* One record in a leaf, or the last record below a child. */
struct key_entry {
	struct record_key name;
	int64_t offset;
	uint32_t ref; /* the number of the record's span, or of the child's block */
	bool is_tombstone;
};

struct key_slot {
	int64_t offset;
	uint32_t ref;
	uint16_t name_pos, name_len : 15, is_tombstone : 1;
};

/* Slots are sorted by name and then by offset. The names fill the block from its end. */
struct key_block {
	uint64_t checksum;
	uint32_t prev_leaf; /* 0: none */
	uint16_t cnt, level;
	struct key_slot slots[KEY_BLOCK_LEN / sizeof(struct key_slot) - 1];
};

/* Consecutive records that can be read and verified without the rest of their batch. */
struct key_span {
	uint32_t off, cnt; /* from the segment's base; if cnt is 0, the batch must be decoded */
	uint32_t meta_pos; /* of the batch */
	uint32_t keys_pos, keys_len, data_pos, data_len;
	int64_t base_ts_ms; /* from the Kafka header of a bare batch */
	uint64_t hash;
};

/* Whether this name, without its directory, belongs to the key index. That includes unfinished
 * files, and those of release 0.4.0. */
bool key_file_is_name(const char *name);
/* Whether it is the name of a finished run. */
bool key_file_parse(const char *name, struct key_file_id *ret);
void key_file_name(const struct key_file_id *id, bool is_finished, char ret[KEY_FILE_NAME_MAX]);

/* All decoders fail with -EBADMSG. */
void key_head_encode(const struct key_head *h, const struct key_file_id *id,
		     uint8_t ret[KEY_HEAD_LEN]);
MUST_CHECK int key_head_decode(const uint8_t in[KEY_HEAD_LEN], const struct key_file_id *id,
			       struct key_head *ret);
/* `seed` is the segment's, so a span is invalid once its segment has been rewritten. */
void key_span_encode(const struct key_span *s, uint64_t seed, uint8_t ret[KEY_SPAN_LEN]);
MUST_CHECK int key_span_decode(const uint8_t in[KEY_SPAN_LEN], uint64_t seed, struct key_span *ret);

/* Adds an entry after the others. Returns false if the block is full. */
bool key_block_put(struct key_block *b, const struct key_entry *e);
void key_block_seal(struct key_block *b, uint64_t salt, uint32_t number);
/* Blocks are searched as they are stored. A valid one refers only to earlier blocks. */
MUST_CHECK int key_block_check(const struct key_block *b, uint64_t salt, uint32_t number);

static inline struct key_entry key_block_entry(const struct key_block *b, uint32_t idx)
{
	const struct key_slot *s = &b->slots[idx];

	return (struct key_entry){ { (const uint8_t *)b + s->name_pos, s->name_len },
				   s->offset,
				   s->ref,
				   s->is_tombstone };
}

/* Like record_key_compare(). Calling memcmp() for short names would take a quarter of a listing. */
static inline int key_name_compare(struct record_key a, struct record_key b)
{
	const size_t len = MIN(a.len, b.len);

	if (len < 8 || len > 32)
		return record_key_compare(a, b);
	/* The last word overlaps the one before it. */
	for (size_t pos = 0;; pos = MIN(pos + 8, len - 8)) {
		const uint64_t x = le64_load((const uint8_t *)a.data + pos);
		const uint64_t y = le64_load((const uint8_t *)b.data + pos);

		if (x != y)
			return __builtin_bswap64(x) < __builtin_bswap64(y) ? -1 : 1;
		if (pos == len - 8)
			return (a.len > b.len) - (a.len < b.len);
	}
}

static inline bool key_entry_is_before(struct key_entry e, struct record_key name, int64_t offset)
{
	const int order = key_name_compare(e.name, name);

	return order ? order < 0 : e.offset < offset;
}

static inline uint64_t key_spans_pos(const struct key_head *h)
{
	return (uint64_t)h->block_cnt * KEY_BLOCK_LEN;
}

static inline uint64_t key_marks_pos(const struct key_head *h)
{
	return key_spans_pos(h) + (uint64_t)h->span_cnt * KEY_SPAN_LEN;
}

#endif
