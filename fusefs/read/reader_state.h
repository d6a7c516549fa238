/*
 * The state of inode_size.c and reader.c, which nodes and open files embed.
 */
#ifndef TOPICFS_FUSEFS_READER_STATE_H
#define TOPICFS_FUSEFS_READER_STATE_H

#include <stdint.h>

/* The size of a file as reported to the kernel (kernel/inode_size.h). */
struct inode_size {
	uint64_t shown;	     /* the last size that was reported */
	uint32_t reader_cnt; /* open files that need a hidden size if that is 0 */
	bool is_revealed;    /* SEEK_END has stored the visible size in the inode */
	bool was_revealed;   /* the same at any time, so later lookups need another inode */
};

enum reader_program {
	PROGRAM_NONE, /* not looked up yet */
	PROGRAM_OTHER,
	PROGRAM_CAT,
	PROGRAM_TAIL,
	PROGRAM_TAC,
	PROGRAM_CP,
	PROGRAM_BUSYBOX, /* these two run the command that their first argument names */
	PROGRAM_COREUTILS,
	PROGRAM_HIDDEN, /* /proc does not show it */
};

/* The local program that reads an open file (read/reader.h). */
struct reader_state {
	enum reader_program program;
	enum reader_program command; /* the same, or the command that a multi-call program runs */
	int32_t tid, tgid;
	int32_t opener;	       /* the thread that opened the file; on a thin mount, its process */
	uint32_t checked_size; /* of its last read that was known not to be a splice; 0: none */
	uint64_t least_size;   /* at the open, a smaller size in the inode had to be hidden */
	bool has_read, has_sought_end_first, was_interrupted;
	bool splices_by_pages; /* a splice has used the page cache */
};

#endif
