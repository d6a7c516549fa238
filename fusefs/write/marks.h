/*
 * The state of the write path that is a part of struct handle or struct fs.
 */
#ifndef TOPICFS_FUSEFS_MARKS_H
#define TOPICFS_FUSEFS_MARKS_H

#include "lib/base/buf.h"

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

/* Who has written to an open file, and where (write/close_sync.h). */
struct written {
	uint64_t owners[4]; /* the lock owners that have written since their last close */
	uint8_t owner_cnt;
	bool has_more_owners; /* then every close waits */
	int32_t opener;	      /* after a restart, it counts as an owner; -1: every process does */
	int32_t epoch;	      /* the lowest leader epoch at the time of a write */
	uint64_t parts;	      /* a bit for each partition number modulo 64 */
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
