/*
 * What a broker asks about a partition of which it has no copy, and what it is answered. A question
 * stands for the call of part.h that a broker with a copy then makes (part_remote_serve.c).
 */
#ifndef TOPICFS_DAEMON_PART_REMOTE_SERVE_H
#define TOPICFS_DAEMON_PART_REMOTE_SERVE_H

#include "replication/part.h"

/* Bytes in one answer, but for a single larger batch. */
#define LOOK_BYTES_MAX (1U * MIB)

enum look_what {
	LOOK_VIEW,	     /* start, end: answered when the view has others, or after a while */
	LOOK_POS_OF,	     /* offset */
	LOOK_OFFSET_AT,	     /* position */
	LOOK_OFFSET_OF_TIME, /* time */
	LOOK_FIND_TIME,	     /* from_ms, to_ms, inside, off, stop */
	LOOK_BACK,	     /* offset, n */
	LOOK_SEEK_DATA,	     /* position */
	LOOK_CUT,	     /* from, from_off, to */
	LOOK_PASS_DAMAGE,    /* offset */
	LOOK_BYTES,	     /* position, length: these bytes of the plain file */
	LOOK_BATCHES,	     /* offset: an export (store/copy.h) */
	LOOK_WHAT_CNT,
};

struct look {
	uint64_t id; /* of the question: the answer has it, too */
	int64_t end; /* of the view that the asker has: a copy that is behind that does not count */
	enum look_what what;
	int64_t v[5];
};

struct look_answer {
	uint64_t id;
	int32_t err;  /* what the call has returned; -EAGAIN: somebody else is to be asked */
	int64_t v[3]; /* its results */
	struct part_view view;
	struct part_size size;
	char sentence[256]; /* of an -EIO */
};

#endif
