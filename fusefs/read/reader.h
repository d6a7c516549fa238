/*
 * Recognizes how a local program reads a file, and rejects the reads that would lose records or
 * never show them. See docs/internals/files.md#standard-tools.
 */
#ifndef TOPICFS_FUSEFS_READER_H
#define TOPICFS_FUSEFS_READER_H

#include "fusefs/fs.h"

/* The calling program. The handle remembers it until another process calls. */
enum reader_program reader_program(struct fs_req *req, struct handle *h);
/* The same, but for a multi-call program, the command that it runs. After PROGRAM_NONE, call again
 * in a later round. */
enum reader_program reader_command(struct fs_req *req, struct handle *h);
/* Whether the caller is `tail`. */
bool reader_is_tail(struct fs_req *req, struct handle *h);
/* Call before the reply to an OPEN. */
void reader_on_open(struct fs_req *req, struct handle *h);
/* Call for a GETATTR with a file handle, which comes from SEEK_END. */
void reader_on_seek_end(struct fs *fs, uint64_t fh);
/* Call before a READ has any effect. Returns true if the request has failed or will be retried. */
bool reader_is_stopped(struct fs_req *req, struct handle *h, size_t size, uint64_t off,
		       unsigned flags);

#endif
