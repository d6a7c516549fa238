/*
 * Reads a partition as a file of lines, for the file layer. The bytes are the stored ones, so a
 * read can hand them to the kernel without a copy.
 */
#ifndef TOPICFS_REPLICATION_PART_BYTES_H
#define TOPICFS_REPLICATION_PART_BYTES_H

#include "replication/part.h"

struct segment;

/* A contiguous byte range in one file, or in the response to a remote read. */
struct part_bytes {
	const uint8_t *mem;  /* borrowed until the end of the round; NULL if in a file */
	struct segment *seg; /* borrowed; part_hold() keeps it readable; NULL if remote */
	uint64_t file;	     /* identifies the file, whose bytes never change once written */
	int os_fd;	     /* for splice; -1 if the bytes can only be copied */
	int fd;
	uint64_t file_pos;
	size_t len;
};

/* Locates at most max_len bytes of the partition file at pos. Fails with PART_HOLE in a hole and
 * PART_DELETED before the start; both set *ret_next to the next position that has data. Fails with
 * PART_AT_END at the end. */
MUST_CHECK enum read_verdict part_bytes(struct read_ctx *rc, struct be_partition *p, uint64_t pos,
					size_t max_len, struct part_bytes *ret, uint64_t *ret_next);
/* The same for a held segment that compaction has replaced. PART_HOLE if pos is outside it. */
MUST_CHECK enum read_verdict part_held_bytes(struct read_ctx *rc, struct segment *seg, uint64_t pos,
					     size_t max_len, struct part_bytes *ret);
/* Copies the bytes to buf. Can fail with PART_MISSED or PART_CORRUPT. */
MUST_CHECK enum read_verdict part_copy(struct read_ctx *rc, const struct part_bytes *b, void *buf);
/* Whether the bytes can be spliced without blocking. If not, part_fetch() loads them. */
bool part_is_warm(struct read_ctx *rc, struct parts *all, const struct part_bytes *b);
/* Keep a segment readable for an open file, even if it is deleted or replaced. */
void part_hold(struct segment *seg);   /* Accepts NULL. */
void part_unhold(struct segment *seg); /* Accepts NULL. */
/* SEEK_DATA: the first position >= pos that has data. PART_HOLE at or past the end. */
MUST_CHECK enum read_verdict part_seek_data(struct read_ctx *rc, struct be_partition *p,
					    uint64_t pos, uint64_t *ret_pos);

/*
 * Finds a record boundary in the byte range [from, to) of the partition file, which starts with
 * record from_off. The result is in (from, to], though not always the last boundary, or is `from`
 * if no record ends in the range.
 *
 * A batch of plain lines is not searched. If the range ends inside one, ret->pos is the start of
 * that batch (or `from`), and the caller finds the last newline before `to`.
 */
MUST_CHECK enum read_verdict part_cut(struct read_ctx *rc, struct be_partition *p, uint64_t from,
				      int64_t from_off, uint64_t to, struct batch_cut *ret);

#endif
