/*
 * Creating, renaming and linking files. Only the files of a schema subject can be created.
 */
#include "fusefs/groups/group.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/trash.h"
#include "fusefs/write/schema_file.h"

static void refuse_name(fuse_req_t req, fuse_ino_t parent, const char *name, const char *what)
{
	struct where w;

	if (!node_find(fs_of(req), parent, &w)) {
		fuse_reply_err(req, ESTALE);
		return;
	}
	fs_refuse(req, -EPERM, &w, name, "%s", what);
}

static void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t newparent,
		      const char *newname, unsigned flags)
{
	struct where w;

	if (node_find(fs_of(req), parent, &w) && node_is_trash(w.kind))
		trash_rename(req, &w, name, newparent, newname, flags);
	else
		refuse_name(req, parent, name, "rename is not supported");
}

static void refuse_create(fuse_req_t req, const struct where *w, const char *name)
{
	if (w->transaction || w->kind == NODE_TRANSACTIONS)
		fs_refuse(req, w->kind == NODE_TRANSACTIONS ? -EPERM : -ENOENT, w, name, "%s",
			  w->kind == NODE_TRANSACTIONS
				  ? "a transactional id is a directory: use mkdir"
				  : "there is no such topic, file or group");
	else if (w->group || w->kind == NODE_GROUPS)
		group_refuse_create(req, w, name);
	else if (node_is_link(w->kind))
		fs_refuse(req, -EPERM, w, name, "%s",
			  w->kind == NODE_LINKS ? "a link is a directory: use mkdir"
						: "cannot create files in a link; it has config, "
						  "control, report and status");
	else if (w->kind == NODE_TOPIC && strchr(name, '@'))
		fs_refuse(req, -EPERM, w, name,
			  "to append at an expected offset, write to PARTITION@OFFSET, with a "
			  "partition from 0 to %u and no leading zeros",
			  w->topic->part_cnt - 1);
	else if (w->kind == NODE_TOPIC)
		fs_refuse(req, -EPERM, w, name,
			  "cannot create files in a topic; it has partitions 0 to %u, "
			  "and num.partitions in config adds more",
			  w->topic->part_cnt - 1);
	else if (w->key)
		fs_refuse(req, -EPERM, w, name, KEY_FILES_TEXT);
	else if (w->kind == NODE_CLUSTER)
		fs_refuse(req, -EPERM, w, name,
			  "cannot create or replace files here: append with >>; a line that starts "
			  "with `remove` deletes a user, an ACL or a quota");
	else if (w->kind == NODE_PRODUCERS)
		fs_refuse(req, -EPERM, w, name,
			  "invalid producer name: use 1 to %d bytes of printable text, without a "
			  "leading dot or a .lines, .msg or .batch suffix; an @ must be followed "
			  "by one of the %u partitions (run rsync with --append-verify to avoid "
			  "its temporary file)",
			  GROUP_NAME_MAX, w->topic->part_cnt);
	else
		fs_refuse(req, -EPERM, w, name, "%s",
			  w->kind == NODE_TOPICS    ? "a topic is a directory: use mkdir"
			  : w->kind == NODE_SCHEMAS ? "a subject is a directory: use mkdir"
						    : "cannot create files here");
}

/* Of a schema the kernel is told that there is no such call. From then on, for all names, it makes
 * a file by mknod and opens it as any other, so that an open file always has a name of its own. */
static void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
		      struct fuse_file_info *fi)
{
	struct where w;

	(void)mode;
	(void)fi;
	if (!node_find(fs_of(req), parent, &w))
		fuse_reply_err(req, ESTALE);
	else if (w.kind == NODE_SUBJECT)
		fuse_reply_err(req, ENOSYS);
	else
		refuse_create(req, &w, name);
}

static void reply_made(fuse_req_t req, uint64_t id)
{
	struct fs *fs = fs_of(req);
	struct fuse_entry_param e = { .ino = id };
	struct where w;

	if (!node_find(fs, id, &w))
		ASSERT(!"a newly created node exists");
	fs_attr(fs, &w, fuse_req_ctx(req)->uid, &e.attr);
	if (fuse_reply_entry(req, &e))
		node_forget(fs, id, 1);
}

static void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
	struct where w;
	uint64_t id;

	(void)rdev;
	if (!node_find(fs_of(req), parent, &w))
		fuse_reply_err(req, ESTALE);
	else if (!S_ISREG(mode))
		fs_refuse(req, -EPERM, &w, name, "cannot create files here");
	else if (w.kind != NODE_SUBJECT)
		refuse_create(req, &w, name);
	else if (!schema_file_make(req, &w, name, &id))
		reply_made(req, id);
}

static void op_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name)
{
	(void)link;
	refuse_name(req, parent, name, "links are not supported");
}

static void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t newparent, const char *newname)
{
	(void)ino;
	refuse_name(req, newparent, newname, "links are not supported");
}

void ops_set_creates(struct fuse_lowlevel_ops *ops)
{
	ops->rename = op_rename;
	ops->create = op_create;
	ops->mknod = op_mknod;
	ops->symlink = op_symlink;
	ops->link = op_link;
}
