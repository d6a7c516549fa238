/*
 * A range: one object with consecutive records of a partition. It is a valid zstd file, and zstdcat
 * prints its values as the partition file has them.
 *
 *   | block | block | ... | skippable frame: the producers' sequence table |
 *   block:  | skippable frame: compressed batch metadata | zstd frame: values |
 *
 * A block decodes to an export (store/replica/copy.h). The manifest has the index of the blocks and
 * their checksums. A checksum covers the decoded bytes, which include the offsets, and its seed
 * depends on the topic id and the partition. docs/internals/bucket-format.md specifies the bytes.
 *
 * Building and decoding take milliseconds per block. They touch only their arguments, so they can
 * run on any thread.
 */
#ifndef TOPICFS_TIER_RANGE_H
#define TOPICFS_TIER_RANGE_H

#include "store/tier/key.h"

/* Smaller exports are merged up to this size, and a larger batch is a block by itself. */
#define TIER_BLOCK_BYTES ((size_t)MIB)
/* A range is full at this decoded size, or with this many blocks. */
#define TIER_RANGE_BYTES (64 * MIB)
#define TIER_RANGE_BLOCKS_MAX 128U

/* Summarizes the records of a block, a range or a page. */
struct tier_span {
	int64_t start, end;
	uint64_t start_pos, end_pos;
	int64_t min_ts_ms, max_ts_ms; /* INT64_MAX and INT64_MIN if it has no records */
	int64_t record_cnt;	      /* less than end - start with gaps or skips */
	uint64_t bytes;		      /* in the bucket */
	int32_t last_epoch;	      /* of the last record before `end`, or -1 */
};

/* A part of a range that one GET can fetch and verify. */
struct tier_frame {
	uint32_t pos, len; /* in the object */
	uint32_t decoded_len;
	uint64_t hash; /* of the decoded bytes */
};

struct tier_block {
	struct tier_span span;
	struct tier_frame frame;
};

/* An entry of a manifest: a range or a page, according to ref.name.kind. */
struct tier_entry {
	struct tier_ref ref;
	struct tier_span span;
	uint8_t level; /* 0: a range; 1: a page of ranges; 2: a page of such pages; and so on */
	/* Ranges only. */
	struct tier_frame sequences; /* len is 0 if there is no table */
	uint32_t block_cnt;
	struct tier_block *blocks; /* owned */
};

/* A *placeholder* stands for lost records. No object has its name, so reading them fails. */
#define TIER_PLACEHOLDER_LEN 1U

static inline bool tier_is_placeholder(const struct tier_entry *e)
{
	return !e->level && e->ref.len == TIER_PLACEHOLDER_LEN;
}

/* Extends a span by the one that follows it. */
void tier_span_add(struct tier_span *s, const struct tier_span *next);
/* Writes the header of an export that covers the span. */
void tier_export_head(uint8_t *head, size_t metadata_len, const struct tier_span *s,
		      int64_t cleaned_ms);
/* Replaces an export from a compacted segment with one that covers the span and has no batches. */
void tier_export_gap(struct buf *export, const struct tier_span *s);
/* Removes the batches of an export that end at or before the offset. */
void tier_export_skip(struct buf *export, int64_t offset);

struct tier_builder {
	struct buf object;
	/* range.span covers all that was added, so span.end is the offset of the next export. The
	 * rest is valid after tier_builder_finish(). */
	struct tier_entry range;
	/* Set by the caller. A mirrored range without any timestamp gets this one as its largest,
	 * so that it does not expire at once. */
	int64_t appended_ms;

	/* Private. */
	uint64_t seed, decoded_bytes;
	int level;
	void *zstd;
	struct buf metadata, values; /* of the open block */
	struct tier_span open;
	int64_t cleaned_ms;
	bool is_mirrored;
};

/* Starts a range at this offset and position. last_epoch is that of the record before it, or -1.
 * level is a zstd level. */
void tier_builder_init(struct tier_builder *b, const struct tier_owner *o, int64_t start,
		       uint64_t start_pos, int32_t last_epoch, int level);
/* Accepts a zeroed struct. */
void tier_builder_fini(struct tier_builder *b);
/*
 * Adds the batches of an export that end at or before the offset `limit`, which may be none. The
 * builder must not be full. Fails with -ERANGE if the export does not continue the range, -EBADMSG
 * or -ENOMEM. After a failure the builder can only be freed.
 */
MUST_CHECK int tier_builder_add(struct tier_builder *b, const void *export, size_t len,
				int64_t limit);
bool tier_builder_is_full(const struct tier_builder *b);
/* Completes and names the object. `sequences` is the output of sequences_encode() for the end of
 * the range, and may be empty. Fails with -ENODATA if the range covers no offset, or -ENOMEM. */
MUST_CHECK int tier_builder_finish(struct tier_builder *b, const void *sequences, size_t len,
				   const struct tier_stamp *stamp);

/* The location of a batch in a decoded block. */
struct tier_batch {
	int64_t start, end;
	uint64_t pos;
	uint32_t len;			 /* of its values */
	uint32_t metadata_at, values_at; /* in the export */
	bool is_skip;
};

struct tier_decoded {
	struct buf export;
	struct tier_batch *batches; /* owned */
	uint32_t batch_cnt;
};

/* Decodes and verifies the bytes at block->frame. seed is tier_seed(). Fails with -EBADMSG or
 * -ENOMEM. */
MUST_CHECK int tier_block_decode(uint64_t seed, const struct tier_block *block, const void *data,
				 size_t len, struct tier_decoded *ret);
/*
 * Decodes the block at *pos of a range without a manifest, and replaces the content of `export`.
 * Only zstd's checksums verify it. *pos moves past the block. If its length is unknown, *pos moves
 * to the next bytes that look like a block, or to the end. Fails with -EBADMSG or -ENOMEM.
 */
MUST_CHECK int tier_block_salvage(const struct buf *object, size_t *pos, struct buf *export);
/* Accepts a zeroed struct. */
void tier_decoded_fini(struct tier_decoded *d);
/* Decodes and verifies the bytes at range->sequences, and appends the input of sequences_decode()
 * to out. Fails with -EBADMSG or -ENOMEM. */
MUST_CHECK int tier_sequences_decode(uint64_t seed, const struct tier_entry *range,
				     const void *data, size_t len, struct buf *out);

#endif
