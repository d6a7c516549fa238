/* The operations on names and attributes. */
#include "fusefs/thin/thin_impl.h"

#include "fusefs/kernel/inode_size.h"

#define BLOCK_LEN 4096U

/* Starts a call about a node, through its open file if f is not NULL. */
static void ask(fuse_req_t req, const struct tm_node *n, const struct tm_file *f,
		const struct thin_request *q, tm_done *done)
{
	struct tm_call *c = tm_call_new(tm_of(req), req, n->path, q, done);

	if (c)
		c->id = n->id;
	tm_call_start(c, f ? f->channel : NULL);
}

/* While the mount is offline, `done` gets -EHOSTUNREACH at once. */
static void ask_root(fuse_req_t req, const struct thin_request *q, tm_done *done)
{
	struct tm_call *c = tm_call_new(tm_of(req), req, "", q, done);

	if (c) {
		c->id = FUSE_ROOT_ID;
		c->is_optional = true;
	}
	tm_call_start(c, NULL);
}

static void ask_name(fuse_req_t req, fuse_ino_t parent, const char *name,
		     const struct thin_request *q, tm_done *done)
{
	char path[FILES_PATH_LEN];

	if (tm_node_path(req, parent, name, path))
		tm_call_start(tm_call_new(tm_of(req), req, path, q, done), NULL);
}

/* ---- Lookups ---- */

static const struct thin_request lookup = { .op = THIN_LOOKUP, .base.op = FILES_STAT };

static void reply_entry(fuse_req_t req, struct tm_node *n)
{
	const struct fuse_entry_param e = tm_node_entry(n);
	struct thin_mount *m = tm_of(req);

	if (fuse_reply_entry(req, &e))
		tm_node_forget(m, n, 1);
}

static void on_entry(struct tm_call *c, const struct thin_response *a)
{
	struct tm_node *n = a->base.err ? NULL : tm_node_get(c->m, c->path, a);

	if (!n) {
		fuse_reply_err(c->req, -a->base.err ?: ENOMEM);
		return;
	}
	if (!n->is_directory)
		n->attr.st_ino += a->frontier;
	if (c->done == on_entry)
		tm_watch_on_lookup(c, n, a);
	tm_assume_on_lookup(c->req, n);
	reply_entry(c->req, n);
}

static void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	char path[FILES_PATH_LEN];
	struct tm_node *n;

	if (!tm_node_path(req, parent, name, path))
		return;
	n = tm_assume(req, path);
	if (n)
		reply_entry(req, n);
	else
		tm_call_start(tm_call_new(tm_of(req), req, path, &lookup, on_entry), NULL);
}

static void op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t cnt)
{
	struct tm_node *n = tm_node_find(tm_of(req), ino);

	if (n)
		tm_node_forget(tm_of(req), n, cnt);
	fuse_reply_none(req);
}

/* ---- Attributes ---- */

/* fstat() does not name its open file. If the node has several, the caller's own is preferred. */
static struct tm_file *open_file(fuse_req_t req, const struct tm_node *n,
				 const struct fuse_file_info *fi)
{
	struct tm_file *found = NULL;

	LIST_FOREACH_ENTRY(struct tm_file, f, &n->files, link) {
		if (tm_file_is_over(f) || (fi && fi->fh != f->fh))
			continue;
		if (!found ||
		    session_is_thread_of(fuse_req_ctx(req)->pid, (int32_t)f->opener.base.process))
			found = f;
	}
	return found;
}

/* Fails the request if it returns NULL. After ESTALE, the kernel looks the path up again. */
static struct tm_node *take_attr(struct tm_call *c, const struct thin_response *a)
{
	struct tm_node *n = tm_node_of(c->req, c->id);
	int err = a->base.err;

	if (!n)
		return NULL;
	if (err == -ENOENT || (!err && c->q.base.op == FILES_STAT && !tm_node_check(n, a->ino)))
		err = -ESTALE;
	if (err) {
		fuse_reply_err(c->req, -err);
		return NULL;
	}
	if (c->q.base.op == FILES_STAT)
		tm_confirm_path(c->m, c->path);
	tm_node_set_attr(n, a);
	return n;
}

static void reply_attr(const struct tm_call *c, struct tm_node *n)
{
	if (!n->is_directory)
		inode_size_show(c->m->se, n->id, &n->size, &n->attr, c->q.op == THIN_SEEK_END);
	fuse_reply_attr(c->req, &n->attr, 0);
}

/* A stat() by path extends the caller's open range of that name, which uutils' tail relies on.
 * Returns such a file if the broker could not do that, because it has not been reopened yet. */
static const struct tm_file *unopened_range(const struct tm_call *c)
{
	const struct tm_file *f;

	if (c->q.base.op != FILES_STAT || !c->m->loss_cnt)
		return NULL;
	for (uint32_t i = 0; (f = slots_from(&c->m->files, &i)); i++)
		if (f->node && f->needs_size && f->recovery == THIN_RESUME &&
		    f->channel->must_reopen && f->opener.base.process == c->q.base.process &&
		    !strcmp(f->path, c->path))
			return f;
	return NULL;
}

static void on_extended(struct tm_call *c, const struct thin_response *a)
{
	struct tm_node *n = tm_node_of(c->req, c->id);

	if (n)
		reply_attr(c, n);
}

static void on_attr(struct tm_call *c, const struct thin_response *a)
{
	struct tm_node *n = take_attr(c, a);
	const struct tm_file *f = n ? unopened_range(c) : NULL;

	if (f)
		ask(c->req, n, f, &(struct thin_request){ .base.op = FILES_FSTAT }, on_extended);
	else if (n)
		reply_attr(c, n);
}

static void ask_attr(fuse_req_t req, const struct tm_node *n, const struct fuse_file_info *fi,
		     tm_done *done)
{
	const struct tm_file *f = open_file(req, n, fi);
	const struct thin_request q = { .op = f && fi ? THIN_SEEK_END : THIN_BASIC,
					.base.op = f ? FILES_FSTAT : FILES_STAT };

	ask(req, n, f, &q, done);
}

static void on_root_attr(struct tm_call *c, const struct thin_response *a)
{
	if (a->base.err == -EHOSTUNREACH)
		reply_attr(c, &c->m->root);
	else
		on_attr(c, a);
}

static void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	const struct tm_node *n = tm_node_of(req, ino);

	if (n && tm_of(req)->stat.has_attr)
		fuse_reply_attr(req, &n->attr, 0);
	else if (ino == FUSE_ROOT_ID)
		ask_root(req, &(struct thin_request){ .base.op = FILES_STAT }, on_root_attr);
	else if (n)
		ask_attr(req, n, fi, on_attr);
}

static void reply_set(fuse_req_t req, struct tm_node *n)
{
	const struct fuse_entry_param e = tm_node_entry(n);

	fuse_reply_attr(req, &e.attr, 0);
}

static void on_new_attr(struct tm_call *c, const struct thin_response *a)
{
	struct tm_node *n = take_attr(c, a);

	if (n)
		reply_set(c->req, n);
}

static void on_set(struct tm_call *c, const struct thin_response *a)
{
	const struct tm_node *n = tm_node_of(c->req, c->id);

	if (n && a->base.err)
		tm_reply_status(c, a);
	else if (n)
		ask_attr(c->req, n, NULL, on_new_attr);
}

static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
		       struct fuse_file_info *fi)
{
	const int owner = FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID;
	struct tm_node *n = tm_node_of(req, ino);
	struct thin_request q = { .base.op = FILES_CHMOD };
	const struct tm_file *f;

	if (!n)
		return;
	f = open_file(req, n, fi);
	if (to_set & FUSE_SET_ATTR_SIZE) {
		q.op = THIN_TRUNCATE;
		q.base.op = f && fi ? FILES_FSYNC : FILES_CHMOD;
		q.base.pos = (uint64_t)attr->st_size;
	} else if (!(to_set & (owner | FUSE_SET_ATTR_MODE)) || (f && f->can_write)) {
		/* Times never change. A copy must not fail after it has stored its records. */
		ask_attr(req, n, NULL, on_new_attr);
		return;
	} else if (to_set & owner) {
		q.base.op = FILES_CHOWN;
		q.base.uid = to_set & FUSE_SET_ATTR_UID ? attr->st_uid : FILES_ID_KEEP;
		q.base.gid = to_set & FUSE_SET_ATTR_GID ? attr->st_gid : FILES_ID_KEEP;
	} else {
		q.base.mode = attr->st_mode & 07777;
	}
	ask(req, n, q.base.op == FILES_FSYNC ? f : NULL, &q, on_set);
}

static void op_access(fuse_req_t req, fuse_ino_t ino, int mask)
{
	const struct thin_request q = { .base = { .op = FILES_ACCESS, .mode = (uint32_t)mask } };
	const struct tm_node *n = tm_node_of(req, ino);

	if (n)
		ask(req, n, NULL, &q, tm_reply_status);
}

static const struct thin_request statfs = { .op = THIN_STATFS, .base.op = FILES_STAT };

static void on_statfs(struct tm_call *c, const struct thin_response *a)
{
	struct statvfs *st = &c->m->space;
	struct cursor data;

	st->f_bsize = st->f_frsize = BLOCK_LEN;
	st->f_namemax = NODE_NAME_MAX;
	if (!a->base.err) {
		cur_init(&data, a->base.data.text, a->base.data.len);
		st->f_blocks = cur_get_le64(&data) / BLOCK_LEN;
		st->f_bfree = st->f_bavail = cur_get_le64(&data) / BLOCK_LEN;
	}
	if (!c->req)
		c->m->is_refreshing_space = false;
	else if (a->base.err && a->base.err != -EHOSTUNREACH)
		tm_reply_status(c, a);
	else
		fuse_reply_statfs(c->req, st);
}

static void op_statfs(fuse_req_t req, fuse_ino_t ino)
{
	ask_root(req, &statfs, on_statfs);
}

void tm_refresh_space(struct thin_mount *m)
{
	if (!m->is_refreshing_space)
		m->is_refreshing_space =
			tm_call_start(tm_call_new(m, NULL, "", &statfs, on_statfs), NULL);
}

/* ---- Changing names ---- */

/* The directory exists, so a failure of this lookup must not read as "not done". */
static void on_made_entry(struct tm_call *c, const struct thin_response *a)
{
	if (a->base.err && a->base.err != -ENOENT)
		fuse_reply_err(c->req, EHOSTUNREACH);
	else
		on_entry(c, a);
}

static void on_made(struct tm_call *c, const struct thin_response *a)
{
	if (a->base.err)
		tm_reply_status(c, a);
	else
		tm_call_start(tm_call_new(c->m, c->req, c->path, &lookup, on_made_entry),
			      c->channel);
}

static void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	const struct thin_request q = { .base = { .op = FILES_MKDIR, .mode = mode } };

	ask_name(req, parent, name, &q, on_made);
}

static void on_removed(struct tm_call *c, const struct thin_response *a)
{
	struct tm_node *n = a->base.err ? NULL : tm_node_directory(c->m, c->path);

	/* The kernel's inode is dead, even if the directory returns from the trash. */
	if (n)
		n->is_replaced = true;
	tm_removers_add(c, a->base.err);
	tm_reply_status(c, a);
}

static void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	ask_name(req, parent, name, &(struct thin_request){ .base.op = FILES_RMDIR }, on_removed);
}

static void op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	ask_name(req, parent, name, &(struct thin_request){ .base.op = FILES_UNLINK }, on_removed);
}

static void on_renamed(struct tm_call *c, const struct thin_response *a)
{
	if (!a->base.err)
		tm_nodes_rename(c->m, c->path, c->q.extra);
	tm_reply_status(c, a);
}

static void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t newparent,
		      const char *newname, unsigned flags)
{
	struct thin_request q = { .op = THIN_RENAME,
				  .base = { .op = FILES_UNLINK, .flags = flags } };
	char target[FILES_PATH_LEN];

	if (!tm_node_path(req, newparent, newname, target))
		return;
	q.extra = word_of(target);
	ask_name(req, parent, name, &q, on_renamed);
}

static void refuse_name(fuse_req_t req, fuse_ino_t parent, const char *name, const char *text)
{
	char path[FILES_PATH_LEN];

	if (tm_node_path(req, parent, name, path))
		tm_refuse(req, path, -EPERM, text);
}

static void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
	refuse_name(req, parent, name, "cannot create files here");
}

static void op_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name)
{
	refuse_name(req, parent, name, "links are not supported");
}

static void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t newparent, const char *newname)
{
	refuse_name(req, newparent, newname, "links are not supported");
}

void tm_names_set_ops(struct fuse_lowlevel_ops *ops)
{
	ops->lookup = op_lookup;
	ops->forget = op_forget;
	ops->getattr = op_getattr;
	ops->setattr = op_setattr;
	ops->access = op_access;
	ops->statfs = op_statfs;
	ops->mkdir = op_mkdir;
	ops->rmdir = op_rmdir;
	ops->unlink = op_unlink;
	ops->rename = op_rename;
	ops->mknod = op_mknod;
	ops->symlink = op_symlink;
	ops->link = op_link;
}
