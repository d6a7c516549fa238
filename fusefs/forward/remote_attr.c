/*
 * Passes a coordinator's replies to LOOKUP and GETATTR on to the caller.
 */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/groups/group.h"
#include "fusefs/read/inode_size.h"
#include "fusefs/write/append_only.h"

/* Combines the local owner and mode with the size and times from the coordinator. */
static void take_attr(struct fs *fs, const struct where *w, const struct fuse_attr *there,
		      struct stat *ret)
{
	fs_attr(fs, w, 0, ret);
	ret->st_size = (off_t)there->size;
	/* `cp` looks for holes if there are too few blocks. */
	ret->st_blocks = (blkcnt_t)there->blocks;
	if (w->node)
		w->node->told_size = there->size;
	if (is_nameless(w)) {
		ret->st_mode = there->mode;
		ret->st_uid = there->uid;
		ret->st_gid = there->gid;
	}
	if (w->kind != NODE_PRODUCER && !w->transaction && !is_nameless(w))
		return;
	ret->st_mtim.tv_sec = (time_t)there->mtime;
	ret->st_mtim.tv_nsec = there->mtimensec;
	ret->st_ctim = ret->st_mtim;
}

void remote_on_name(struct remote *r, const struct remote_req *a, fuse_req_t req, const void *body)
{
	struct fuse_entry_param e = { 0 };
	struct fuse_entry_out there;
	struct where w;
	int err = -ENOENT;

	/* The directory may have been deleted in the meantime. */
	if (!node_find(r->fs, a->head.nodeid, &w) || where_is_gone(&w)) {
		fuse_reply_err(req, ESTALE);
		return;
	}
	if (w.kind == NODE_MEMBERS || w.kind == NODE_PRODUCERS) {
		w.kind = w.kind == NODE_MEMBERS ? NODE_MEMBER : NODE_PRODUCER;
		err = node_new(r->fs, &w, NULL, a->name, &e.ino);
	} else if (w.kind == NODE_TRANSACTIONS) {
		e.ino = remote_transaction_named(r->fs, a->name, body);
		err = e.ino ? 0 : -ENOMEM;
	} else if (w.group) {
		err = group_look_up(r->fs, req, &w, a->name, &e.ino);
	}
	if (err || !node_find(r->fs, e.ino, &w)) {
		fuse_reply_err(req, -err);
		return;
	}
	memcpy(&there, body, sizeof(there));
	take_attr(r->fs, &w, &there.attr, &e.attr);
	inode_size_adjust(req, &w, &e.attr);
	if (fuse_reply_entry(req, &e))
		node_forget(r->fs, e.ino, 1);
}

void remote_on_attr(struct remote *r, const struct remote_req *a, fuse_req_t req, const void *body)
{
	struct fuse_attr_out there;
	struct where w;
	struct stat st;

	if (!node_find(r->fs, a->head.nodeid, &w)) {
		fuse_reply_err(req, ESTALE);
		return;
	}
	memcpy(&there, body, sizeof(there));
	take_attr(r->fs, &w, &there.attr, &st);
	if (a->cut && a->cut != there.attr.size)
		fs_refuse(req, -EPERM, &w, NULL, APPEND_ONLY_SIZE_TEXT, (long long)st.st_size);
	else
		inode_size_reply(req, &w, &st, a->is_seek);
}
