/*
 * The state of the write path that is a part of struct handle or struct fs.
 */
#ifndef TOPICFS_FUSEFS_MARKS_H
#define TOPICFS_FUSEFS_MARKS_H

#include "base/buf.h"

/* What the writes to a topic's file mean for its fsync() and close(). The relay stores it. */
struct write_marks {
	/* The unterminated last line (write/last_line.h). */
	int32_t writer : 24;	   /* the process that wrote its last piece; 0: hidden */
	uint32_t is_shared : 1;	   /* several processes have written it */
	uint32_t is_doubtful : 1;  /* only its newline or fsync() can store it */
	uint32_t is_unhandled : 1; /* the next write has not reached produce_write() */
	uint32_t is_flushed : 1;   /* a descriptor was closed after the last write */
	uint32_t is_forwarded : 1; /* a transaction's coordinator has it */
	/* The file has continued after a rejected line (write/refused.c). */
	uint32_t fails_sync : 1, fails_close : 1;
};

#define MARKS_LINE_MISSING_TEXT                                                                    \
	"an earlier line of this open file was rejected and is missing from the topic: correct "   \
	"that line and write it again"

/* The commands that RELEASE requests are applying (held_line.c). */
struct released_lines {
	unsigned cnt;
	struct buf waits; /* u64: the tokens of the lookups that wait for them */
};

#endif
