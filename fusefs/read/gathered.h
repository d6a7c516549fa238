/*
 * The bytes that a waiting read has already received from the object store or from another broker.
 *
 * A read of a regular file must be complete, so it starts again after each cache miss. The cache
 * holds whole records. If their keys or headers are much longer than their values, the last blocks
 * of one read evict the first, and the read would never finish. Each attempt therefore replays the
 * results of the earlier ones. Committed bytes never change, so those results stay valid.
 */
#ifndef TOPICFS_FUSEFS_GATHERED_H
#define TOPICFS_FUSEFS_GATHERED_H

#include "lib/base/buf.h"
#include "replication/part.h"

struct part_bytes;

/* A zeroed one is empty. */
struct gathered {
	struct buf pieces, bytes;
	size_t max_len, replayed_cnt;
};

/* Starts an attempt that gathers at most max_len bytes. Returns g. */
struct gathered *gathered_rewind(struct gathered *g, size_t max_len);
/* Like part_bytes(). Replayed bytes are borrowed until the next attempt. */
MUST_CHECK int gathered_bytes(struct read_ctx *rc, struct gathered *g, struct be_partition *part,
			      uint64_t pos, size_t max_len, struct part_bytes *ret,
			      uint64_t *ret_next);
void gathered_fini(struct gathered *g);

#endif
