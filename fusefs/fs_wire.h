/*
 * Requests and replies (request.h) as FUSE messages. The kernel uses this format, and so do brokers
 * that forward requests (forward/remote.h). A message needs no alignment.
 */
#ifndef TOPICFS_FUSEFS_FS_WIRE_H
#define TOPICFS_FUSEFS_FS_WIRE_H

#include "fusefs/request.h"
#include "lib/base/buf.h"

/* The longest fixed part of a reply. */
#define FS_WIRE_REPLY_MAX 128U

enum fs_op fs_wire_op(uint32_t opcode);
/* *ret borrows from the message, and its `data` is whatever follows the arguments. After -EBADMSG,
 * its op, id and who are still set if the message has a header. */
MUST_CHECK int fs_wire_get_request(struct word message, struct fs_args *ret);
/* Appends a request with at most one name. */
void fs_wire_put_request(struct buf *out, const struct fs_args *in);

/* Encodes the fixed part of a successful reply, which its data follows. Returns its length. */
size_t fs_wire_put_reply(enum fs_op op, const struct fs_reply *reply,
			 uint8_t ret[FS_WIRE_REPLY_MAX]);
/* Decodes a successful reply to an operation that is forwarded. *ret borrows from the body, and
 * may point to *ret_attr. Fails with -EBADMSG. */
MUST_CHECK int fs_wire_get_reply(enum fs_op op, struct word body, struct fs_reply *ret,
				 struct stat *ret_attr);

#endif
