/*
 * Passes a coordinator's replies to LOOKUP and GETATTR on to the caller.
 */
#include "fusefs/forward/remote_impl.h"

#include "fusefs/groups/group.h"
#include "fusefs/kernel/inode_size.h"
#include "fusefs/write/append_only.h"

/* Combines the local owner and mode with the size and times from the coordinator. */
static void take_attr(struct fs *fs, const struct where *w, const struct stat *there,
		      struct stat *ret)
{
	fs_attr(fs, w, 0, ret);
	ret->st_size = there->st_size;
	/* `cp` looks for holes if there are too few blocks. */
	ret->st_blocks = there->st_blocks;
	if (w->node)
		w->node->told_size = (uint64_t)there->st_size;
	if (is_nameless(w)) {
		ret->st_mode = there->st_mode;
		ret->st_uid = there->st_uid;
		ret->st_gid = there->st_gid;
	}
	if (w->kind != NODE_PRODUCER && !w->transaction && !is_nameless(w))
		return;
	ret->st_ctim = ret->st_mtim = there->st_mtim;
}

void remote_on_name(struct remote *r, const struct remote_req *a, struct fs_req *req,
		    const struct fs_reply *entry)
{
	uint64_t id = 0;
	struct stat st;
	struct where w;
	int err = -ENOENT;

	/* The directory may have been deleted in the meantime. */
	if (!node_find(r->fs, a->in.node, &w) || where_is_gone(&w)) {
		fs_reply_err(req, -ESTALE);
		return;
	}
	if (w.kind == NODE_MEMBERS || w.kind == NODE_PRODUCERS) {
		w.kind = w.kind == NODE_MEMBERS ? NODE_MEMBER : NODE_PRODUCER;
		err = node_new(r->fs, &w, NULL, a->name, &id);
	} else if (w.kind == NODE_TRANSACTIONS) {
		id = remote_transaction_named(r->fs, a->name, entry);
		err = id ? 0 : -ENOMEM;
	} else if (w.group) {
		err = group_look_up(r->fs, req, &w, a->name, &id);
	}
	if (err || !node_find(r->fs, id, &w)) {
		fs_reply_err(req, err);
		return;
	}
	take_attr(r->fs, &w, entry->attr, &st);
	inode_size_adjust(req, &w, &st);
	fs_reply_entry(req, id, &st);
}

void remote_on_attr(struct remote *r, const struct remote_req *a, struct fs_req *req,
		    const struct stat *there)
{
	const bool truncates = req->in.op == FS_SETATTR;
	struct where w;
	struct stat st;

	if (!node_find(r->fs, a->in.node, &w)) {
		fs_reply_err(req, -ESTALE);
		return;
	}
	take_attr(r->fs, &w, there, &st);
	if (truncates && req->in.pos != (uint64_t)st.st_size)
		fs_refuse(req, -EPERM, &w, NULL, APPEND_ONLY_SIZE_TEXT, (long long)st.st_size);
	else
		inode_size_reply(req, &w, &st, !truncates && req->in.fh);
}
