/*
 * The operations that change names and attributes, on a read-only mount. The kernel's mount is not
 * read-only, because cluster/control must accept `reload`, and `errors` must list each rejection.
 */
#include "fusefs/fs.h"

static void reject(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	struct where w;

	if (node_find(fs_of(req), ino, &w))
		fs_refuse(req, -EROFS, &w, name, READ_ONLY_TEXT);
	else
		fuse_reply_err(req, ESTALE);
}

static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
		       struct fuse_file_info *fi)
{
	reject(req, ino, NULL);
}

static void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	reject(req, parent, name);
}

static void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
	reject(req, parent, name);
}

static void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
		      struct fuse_file_info *fi)
{
	reject(req, parent, name);
}

static void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
		      const char *new_name, unsigned flags)
{
	reject(req, parent, name);
}

static void op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
	reject(req, parent, name);
}

static void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
	reject(req, parent, name);
}

void ops_set_read_only(const struct fs *fs, struct fuse_lowlevel_ops *ops)
{
	if (!parts_are_read_only(fs->parts))
		return;
	ops->setattr = op_setattr;
	ops->mkdir = op_mkdir;
	ops->mknod = op_mknod;
	ops->create = op_create;
	ops->rename = op_rename;
	ops->symlink = op_symlink;
	ops->link = op_link;
	ops->rmdir = ops->unlink = reject;
}
