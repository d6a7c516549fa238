/*
 * Decides whether the unterminated last line of a topic's file is whole. The last close stores
 * that line only if nothing suggests that its writer was cut off. See
 * docs/internals/files.md#incomplete-lines.
 *
 * The line itself is the tail of produce.h. In a cluster, the tail of a transaction's file is on
 * the coordinator, so the writer's mount only knows that there is one.
 */
#ifndef TOPICFS_FUSEFS_LAST_LINE_H
#define TOPICFS_FUSEFS_LAST_LINE_H

#include "fusefs/file_ops.h"

/* Call before the relay saves the file. These functions accept any handle. */
void last_line_open(struct fs_req *req, struct handle *h);
/* Call before the write is handled. */
void last_line_write(struct fs_req *req, struct handle *h, const struct file_write *wr);
/* Returns true if it has failed the request. */
bool last_line_flush(struct fs_req *req, struct handle *h);
/* Call during RELEASE, before file_ops.drain. */
void last_line_release(struct fs_req *req, struct handle *h);
/* Discards the line, if any, and gives the cause in `errors`. Its transaction cannot commit.
 * The cause is NULL if the client still has the line, which never belongs to a transaction. */
void last_line_discard(struct fs *fs, struct handle *h, const char *cause);
/* Reports the line of a file that is still open when the broker has stopped. */
void last_line_report_stop(const struct handle *h);

#endif
