/*
 * Joins the lines that a program writes in pieces to a control file. The writer's own
 * mount holds the start of a line, so a file's write operation and other brokers see only whole
 * lines. See docs/internals/decisions/held-lines.md.
 */
#ifndef TOPICFS_FUSEFS_HELD_LINE_H
#define TOPICFS_FUSEFS_HELD_LINE_H

#include "fusefs/file_ops.h"

/* The state of an open file besides its held text. The relay stores it. */
struct held_state {
	uint64_t unique; /* the last request that was answered, and its result */
	int32_t err;
	struct {
		uint32_t uid, gid;
		int32_t tid, tgid;
	} writer;	/* of the last piece */
	uint64_t owner; /* its lock owner, which also identifies a hidden process */
	uint64_t ino;
	uint64_t failed_len, failed_hash; /* of the last write, if it has failed */
	bool is_torn;			  /* the next write may be the rest of a discarded line */
	bool lacks_newline;		  /* the last command took effect without one */
	bool needs_newline;		  /* close() must not apply the line */
	bool has_writer_closed;
};

/* Call before the relay saves the file. */
void held_line_open(struct fs_req *req, struct handle *h);
/* Fails if the previous process held a line that cannot be restored. */
MUST_CHECK int held_line_resume(struct fs *fs, struct handle *h);

/* These return true if they have taken the request. */
bool held_line_write(struct fs_req *req, struct handle *h, const struct file_write *wr);
bool held_line_read(struct fs_req *req, struct handle *h); /* also for POLL */
bool held_line_fsync(struct fs_req *req, struct handle *h);
bool held_line_flush(struct fs_req *req, struct handle *h);
bool held_line_release(struct fs_req *req, struct handle *h);
/* For a LOOKUP. close() does not wait for RELEASE, so the user's next lookups wait for a command
 * that a RELEASE has applied. Returns true if the request will be retried. */
bool held_line_delays(struct fs_req *req);

/* The bytes that the file holds. */
size_t held_line_len(const struct handle *h);
/* Whether a new file that holds the same bytes can safely take the next write. */
bool held_line_can_move(const struct handle *h);

/* Iterates over the files that hold a line. Start with NULL. */
struct handle *held_line_next(struct fs *fs, const struct handle *after);
/* Discards a held line, if any, and gives the cause in `errors`. The cause is NULL if the client
 * still has the line. */
void held_line_discard(struct fs *fs, struct handle *h, const char *cause);

#endif
