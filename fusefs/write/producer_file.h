/*
 * The files topics/T/producers/ID. The size of each is the number of bytes received from that
 * producer, so a program can use stat(2) to find its resume position after a crash. Unlike in other
 * files, the position of a write is significant.
 */
#ifndef TOPICFS_FUSEFS_PRODUCER_FILE_H
#define TOPICFS_FUSEFS_PRODUCER_FILE_H

#include "fusefs/file_ops.h"

/* Looks up a name in producers/. Returns -ENOENT if the name is invalid. */
MUST_CHECK int producer_file_look_up(struct read_ctx *rc, struct fs *fs, const struct where *dir,
				     const char *name, uint64_t *ret_id);
/* Retry with fs_redo() after -EAGAIN, and with producer_file_redo() after -EINPROGRESS. */
MUST_CHECK int producer_file_attr(struct read_ctx *rc, struct fs *fs, const struct where *w,
				  struct stat *st);
void producer_file_list(struct fs_req *req, struct listing *l, const struct where *w);
void producer_file_redo(struct fs_req *req);
/* Like produce_at_once(). unique is the request id. */
bool producer_file_at_once(struct fs *fs, struct handle *h, uint64_t unique, const char *data,
			   size_t len, uint64_t pos, int flags);

/* A file that is opened with O_TRUNC is a *copy* of a whole input. Its close fails unless the topic
 * has that whole input. The writer's own mount calls these, which accept any handle. */
void producer_copy_open(struct fs_req *req, struct handle *h);
void producer_copy_write(struct fs_req *req, struct handle *h, const struct file_write *wr);
/* Returns true if it has failed the FLUSH. */
bool producer_copy_flush(struct fs_req *req, struct handle *h);

#endif
