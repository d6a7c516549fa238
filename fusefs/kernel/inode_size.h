/*
 * The size that the kernel stores in an inode, which can differ from the size that stat() shows.
 *
 * splice() and sendfile() stop at the stored size, so a file of size 0 would look empty. While such
 * a file is open for reading, its inode therefore has a huge *hidden size*. The kernel then asks
 * for a page, that request fails, and the program falls back to read(). See
 * docs/internals/files.md#standard-tools.
 */
#ifndef TOPICFS_FUSEFS_INODE_SIZE_H
#define TOPICFS_FUSEFS_INODE_SIZE_H

#include "fusefs/fs.h"

/* Call with 1 when a handle has been created, and with -1 before it is freed. */
void inode_size_count_reader(struct fs *fs, const struct handle *h, int change);
/* Call before the reply to a reader's OPEN. A size below `least` is out of date, and is hidden too.
 */
void inode_size_on_open(struct fs *fs, const struct handle *h, uint64_t least);
/* Call before a read. Hides the size again after SEEK_END has revealed it. */
void inode_size_on_read(struct fs *fs, const struct handle *h);
/* Whether the file has no size, so that the page cache cannot hold its contents. */
bool inode_size_is_hidden(struct fs *fs, const struct handle *h);

/* Adjusts the attributes in a reply to LOOKUP or SETATTR, which only the kernel sees. */
void inode_size_adjust(struct fs_req *req, const struct where *w, struct stat *st);
/* Replies to GETATTR. is_seek is set if the request has a file handle, as it does for SEEK_END. */
void inode_size_reply(struct fs_req *req, const struct where *w, const struct stat *st,
		      bool is_seek);
/* The same without storing the attributes in the inode. */
void inode_size_reply_once(struct fs_req *req, const struct where *w, const struct stat *st);

/* The same steps for a mount without a struct fs. The caller counts
 * the readers and sends the replies. */
void inode_size_open(struct fuse_session *se, uint64_t nodeid, struct inode_size *s,
		     uint64_t least);
void inode_size_read(struct fuse_session *se, uint64_t nodeid, struct inode_size *s);
/* Raises the stored size. The last byte becomes a newline, as it is in a partition file. */
void inode_size_raise(struct fuse_session *se, uint64_t nodeid, uint64_t size);
bool inode_size_hides(const struct inode_size *s);
void inode_size_store(struct inode_size *s, struct stat *st);
void inode_size_show(struct fuse_session *se, uint64_t nodeid, struct inode_size *s,
		     const struct stat *st, bool is_seek);

#endif
