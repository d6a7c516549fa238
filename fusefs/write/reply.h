/*
 * Replies to a write. A request that completes a held line (write/held_line.h) has another length
 * or opcode than the write that the file sees. Code that can answer a write to such a file must
 * therefore use these functions instead of fuse_reply_*().
 */
#ifndef TOPICFS_FUSEFS_REPLY_H
#define TOPICFS_FUSEFS_REPLY_H

#include <fuse3/fuse_lowlevel.h>

struct handle;

/* Replies to one request of an open file in place of the file's operation. */
struct interceptor {
	fuse_req_t req; /* NULL: none. It is stale while the request waits for a retry. */
	void (*reply)(struct interceptor *i, int err);
	void (*free)(struct interceptor *i);
	size_t (*bytes)(struct interceptor *i);
};

/* Passes the request's result to h->interceptor. Call it again for a retry. */
void fs_intercept(fuse_req_t req, struct handle *h);

void fs_reply_write(fuse_req_t req, size_t len);
void fs_reply_buf(fuse_req_t req, const char *data, size_t len);
/* The errno is positive, as in libfuse. */
void fs_reply_err(fuse_req_t req, int number);

/* The request's credentials, for changing them. */
static inline struct fuse_ctx *fs_context(fuse_req_t req)
{
	return (struct fuse_ctx *)(uintptr_t)fuse_req_ctx(req);
}

#endif
