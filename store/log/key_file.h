/*
 * The stored form of a segment's key index. docs/internals/disk-format.md specifies it.
 *
 * BASE.keys has the *manifest*, the *spans* and, once the segment is closed, its only *run*.
 * BASE.keyruns has the runs until then. Neither file is synced, so every part has a checksum that
 * also depends on its place and on a random salt.
 */
#ifndef TOPICFS_STORE_KEY_FILE_H
#define TOPICFS_STORE_KEY_FILE_H

#include "lib/record/format.h"

#define KEY_RUNS_MAX 64U
#define KEY_MANIFEST_LEN (96U + 32U * KEY_RUNS_MAX)
#define KEY_SPAN_LEN 48U
#define KEY_SPAN_RECORDS 64U
#define KEY_ENTRY_LEN 12U
#define KEY_BLOCK_ENTRIES 170U
#define KEY_BLOCK_LEN (8U + KEY_BLOCK_ENTRIES * KEY_ENTRY_LEN)

enum key_file { KEY_FILE_MAIN, KEY_FILE_RUNS, KEY_FILE_CNT };

/* One record. All offsets in this file are relative to the segment's base offset. */
struct key_entry {
	uint32_t off, hash;
	uint32_t span; /* its position in BASE.keys, in units of KEY_SPAN_LEN */
};

/* Entries are sorted by this number. */
static inline uint64_t key_rank(uint32_t hash, uint32_t off)
{
	return (uint64_t)hash << 32 | off;
}

/* Consecutive records that can be read and verified without the rest of their batch. */
struct key_span {
	uint32_t off, cnt; /* if cnt is 0, the whole batch must be decoded */
	uint32_t meta_pos; /* of the batch */
	uint32_t keys_pos, keys_len, data_pos, data_len;
	int64_t base_ts_ms; /* from the Kafka header of a bare batch */
	uint64_t hash;
};

/* The sorted entries of the offsets from the end of the previous run to end_off. */
struct key_run {
	uint64_t pos, salt;
	uint32_t cnt, end_off;
	uint32_t level; /* the number of merges that led to it */
	enum key_file file;
};

/* The part of a segment that is indexed. */
struct key_coverage {
	uint32_t meta_end, data_end, end_off;
	uint32_t last_pos; /* of the last batch in .meta, or 0 */
	uint64_t last_hash;
	/* All unreadable records are in [bad_off, bad_end). The first is at bad_pos in .meta. */
	uint32_t bad_pos, bad_off, bad_end;
	uint32_t misplaced_end; /* after the last key that belongs in another partition, or 0 */
};

struct key_manifest {
	uint64_t salt; /* of the spans */
	uint64_t len[KEY_FILE_CNT];
	struct key_coverage covered;
	uint32_t run_cnt;
	struct key_run *runs;
};

/* Whether this is the name of an index file, without its directory. */
bool key_file_is_name(const char *name);
const char *key_file_suffix(enum key_file file);

/* `seed` is the segment's. To decode, ret->runs must have space for KEY_RUNS_MAX runs. */
void key_manifest_encode(const struct key_manifest *m, uint64_t seed,
			 uint8_t ret[KEY_MANIFEST_LEN]);
MUST_CHECK int key_manifest_decode(const uint8_t in[KEY_MANIFEST_LEN], uint64_t seed,
				   struct key_manifest *ret);
/* `seed` is the manifest's salt plus key_entry.span. */
void key_span_encode(const struct key_span *s, uint64_t seed, uint8_t ret[KEY_SPAN_LEN]);
MUST_CHECK int key_span_decode(const uint8_t in[KEY_SPAN_LEN], uint64_t seed, struct key_span *ret);

static inline uint32_t key_block_cnt(uint32_t entry_cnt)
{
	return entry_cnt / KEY_BLOCK_ENTRIES + (entry_cnt % KEY_BLOCK_ENTRIES != 0);
}

static inline uint64_t key_run_len(uint32_t entry_cnt)
{
	return (uint64_t)entry_cnt * KEY_ENTRY_LEN + (uint64_t)key_block_cnt(entry_cnt) * 8;
}

/* Encodes entries as the run's blocks from first_block on, in key_run_len(cnt) bytes. */
void key_blocks_encode(const struct key_run *run, uint32_t first_block, const struct key_entry *v,
		       uint32_t cnt, uint8_t *ret);
/* The reverse. Like the other decoders, it fails with -EBADMSG. */
MUST_CHECK int key_blocks_decode(const struct key_run *run, uint32_t first_block, const uint8_t *in,
				 uint32_t cnt, struct key_entry *ret);

#endif
