/*
 * The operations of the file layer (request.h). ops_serve() finds the node or the open file of a
 * request, checks its permissions, and calls one of the others.
 */
#ifndef TOPICFS_FUSEFS_OPS_H
#define TOPICFS_FUSEFS_OPS_H

#include "fusefs/fs.h"

typedef void op_plain(struct fs_req *req);
typedef void op_on_node(struct fs_req *req, const struct where *w);
typedef void op_on_file(struct fs_req *req, struct handle *h);

op_plain ops_serve;

/* ops_name.c */
op_plain op_forget, op_statfs;
op_on_node op_lookup, op_getattr, op_setattr, op_mkdir, op_rmdir, op_unlink;
/* ops_create.c */
op_on_node op_create, op_mknod, op_link, op_rename;
/* ops_dir.c */
op_on_node op_opendir;
op_plain op_readdir, op_fsyncdir, op_releasedir;
/* ops_file.c */
op_on_node op_open;
op_on_file op_read, op_write, op_flush, op_fsync, op_release, op_poll, op_lseek, op_fallocate,
	op_lock;
op_plain op_ioctl;

/* Prepares a new handle for what it was opened for. Returns 0, or an errno with why. */
MUST_CHECK int ops_begin_open(struct fs *fs, struct fs_req *req, struct handle *h,
			      const struct where *w, struct be_why *why);

#endif
