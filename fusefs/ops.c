/*
 * Chooses the operation for a request; see ops.h.
 */
#include "fusefs/ops.h"

#include "fusefs/permission/permission.h"
#include "fusefs/watch/watch.h"

static const struct op {
	op_plain *plain;
	op_on_node *on_node;
	op_on_file *on_file;
	bool changes; /* a name or an attribute */
} ops[FS_OP_CNT] = {
	[FS_FORGET] = { .plain = op_forget },
	[FS_GETATTR] = { .on_node = op_getattr },
	[FS_SETATTR] = { .on_node = op_setattr, .changes = true },
	[FS_ACCESS] = { .on_node = permission_access },
	[FS_STATFS] = { .plain = op_statfs },
	[FS_LOOKUP] = { .on_node = op_lookup },
	[FS_MKDIR] = { .on_node = op_mkdir, .changes = true },
	[FS_MKNOD] = { .on_node = op_mknod, .changes = true },
	[FS_CREATE] = { .on_node = op_create, .changes = true },
	[FS_LINK] = { .on_node = op_link, .changes = true },
	[FS_RENAME] = { .on_node = op_rename, .changes = true },
	[FS_RMDIR] = { .on_node = op_rmdir, .changes = true },
	[FS_UNLINK] = { .on_node = op_unlink, .changes = true },
	[FS_OPENDIR] = { .on_node = op_opendir },
	[FS_READDIR] = { .plain = op_readdir },
	[FS_FSYNCDIR] = { .plain = op_fsyncdir },
	[FS_RELEASEDIR] = { .plain = op_releasedir },
	[FS_OPEN] = { .on_node = op_open },
	[FS_READ] = { .on_file = op_read },
	[FS_WRITE] = { .on_file = op_write },
	[FS_FLUSH] = { .on_file = op_flush },
	[FS_FSYNC] = { .on_file = op_fsync },
	[FS_RELEASE] = { .on_file = op_release },
	[FS_POLL] = { .on_file = op_poll },
	[FS_LSEEK] = { .on_file = op_lseek },
	[FS_FALLOCATE] = { .on_file = op_fallocate },
	[FS_GETLK] = { .on_file = op_lock },
	[FS_SETLK] = { .on_file = op_lock },
	[FS_SETLKW] = { .on_file = op_lock },
	[FS_IOCTL] = { .plain = op_ioctl },
};

static void serve_node(struct fs_req *req, const struct op *op)
{
	struct where w;

	/* After ESTALE, the kernel and the socket look the path up again. */
	if (!node_find(req->fs, req->in.node, &w)) {
		fs_reply_err(req, -ESTALE);
		return;
	}
	if (!permission_admits(req, &w))
		return;
	/* The kernel's mount is never read-only, because cluster/control must accept `reload`, and
	 * `errors` must list each rejection. */
	if (op->changes && parts_are_read_only(req->fs->parts))
		fs_refuse(req, -EROFS, &w, req->in.name, READ_ONLY_TEXT);
	else
		op->on_node(req, &w);
}

void ops_serve(struct fs_req *req)
{
	const struct op *op = &ops[req->in.op];
	struct handle *h = op->on_file ? slots_find(&req->fs->files, req->in.fh) : NULL;

	if (h)
		op->on_file(req, h);
	else if (op->on_file)
		fs_reply_err(req, -EBADF);
	else if (watch_serves(req))
		return;
	else if (op->on_node)
		serve_node(req, op);
	else if (op->plain)
		op->plain(req);
	else /* The kernel then stops asking. It would otherwise send GETXATTR before each write. */
		fs_reply_err(req, -ENOSYS);
}
