/*
 * An answer to a READ that is made of stretches of .data: gathered, cut, looked up in the page
 * cache, and sent by splice where it is long.
 */
#ifndef TOPICFS_FUSEFS_ANSWER_H
#define TOPICFS_FUSEFS_ANSWER_H

#include "fusefs/fs.h"
#include "replication/read/part_bytes.h"

#define ANSWER_EXTENT_CNT_MAX 16U

struct answer {
	size_t copied; /* bytes before the extents that stand in fs->scratch already */
	struct part_bytes extents[ANSWER_EXTENT_CNT_MAX];
	unsigned cnt;
	size_t len;
	struct gathered *earlier; /* borrowed; set if a read that must be complete is retried */
};

/* Adds what stands at position pos of the plain file, at most max bytes. As part_bytes(); -E2BIG
 * where there is no room for one more. */
MUST_CHECK int answer_add(struct read_ctx *rc, struct answer *a, struct be_partition *part,
			  uint64_t pos, size_t max, uint64_t *ret_next);
/* Reads what is gathered into fs->scratch, so that there is room for more. -EAGAIN, -EIO. */
MUST_CHECK int answer_fold(struct read_ctx *rc, struct fs *fs, struct answer *a);
/* Keeps the first len bytes. */
void answer_cut(struct answer *a, size_t len);
/* Whether a splice of the answer, which ends at position plain_end of log, would find all its
 * pages. Sets the disk's `cold` where not. */
bool answer_is_warm(struct read_ctx *rc, struct fs *fs, const struct answer *a,
		    struct be_partition *part, uint64_t plain_end);
/* Whether it is better copied than spliced: then answer_copy() comes before answer_send(). */
bool answer_is_short(struct fs *fs, const struct answer *a);
/* Reads the bytes into fs->scratch. -EAGAIN: some of them are cold. */
MUST_CHECK int answer_copy(struct read_ctx *rc, struct fs *fs, const struct answer *a);
/* Answers the request. copied: what answer_copy() has read. */
void answer_send(struct fs *fs, struct fs_req *req, const struct answer *a, bool copied);

#endif
