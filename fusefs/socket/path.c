/*
 * Resolves paths as the kernel does, with its errnos. The FUSE operations check the permissions.
 */
#include "fusefs/socket/service_impl.h"

#include <fcntl.h>
#include <unistd.h>

static void walk(struct client *c);

void path_forget(struct client *c, struct client_node *n)
{
	if (n->id)
		node_forget(c->fs, n->id, 1);
	n->id = 0;
}

/* Sends a FUSE request about c->name in c->dir. */
static void ask_name(struct client *c, uint32_t opcode, const void *in, size_t len,
		     client_step *next)
{
	client_ask(c, opcode, c->dir.id, in, len, (struct word){ c->name, strlen(c->name) + 1 },
		   next);
}

static void set_attr(struct client_node *n, const struct fuse_attr *attr)
{
	n->mode = attr->mode;
	n->uid = attr->uid;
	n->gid = attr->gid;
	n->size = attr->size;
	n->ino = attr->ino;
	n->link_cnt = attr->nlink;
	n->block_len = attr->blksize;
	n->block_cnt = attr->blocks;
	n->ctime_ms = attr->ctime * 1000 + attr->ctimensec / 1000000;
	n->mtime_ms = attr->mtime * 1000 + attr->mtimensec / 1000000;
}

static bool take_entry(struct client *c)
{
	struct fuse_entry_out out;

	if (!client_take(c, &out, sizeof(out)))
		return false;
	c->node.id = out.nodeid;
	set_attr(&c->node, &out.attr);
	return true;
}

void path_ask_attr(struct client *c, client_step *next)
{
	struct fuse_getattr_in in = { 0 };

	client_ask(c, FUSE_GETATTR, c->node.id, &in, sizeof(in), (struct word){ 0 }, next);
}

bool path_take_attr(struct client *c)
{
	struct fuse_attr_out out;

	if (!client_take(c, &out, sizeof(out)))
		return false;
	set_attr(&c->node, &out.attr);
	return true;
}

void path_finish_stat(struct client *c)
{
	c->a.mode = c->node.mode;
	c->a.uid = c->node.uid;
	c->a.gid = c->node.gid;
	c->a.value = c->node.size;
	buf_put_le64(&c->data, c->node.mtime_ms);
	buf_put_le64(&c->data, client_is_extended(c) ? c->node.ctime_ms : c->node.ino);
	client_finish(c, 0);
}

bool path_retry(struct client *c)
{
	if (c->err != -ESTALE || c->is_retry)
		return false;
	c->is_retry = true;
	path_begin(c);
	return true;
}

/* ---- The last name of a path ---- */

static void on_changed(struct client *c)
{
	client_take(c, NULL, 0);
	client_finish(c, 0);
}

static void on_directory_made(struct client *c)
{
	take_entry(c);
	client_finish(c, 0);
}

static void on_file_made(struct client *c)
{
	if (take_entry(c))
		open_file_open(c);
	else
		client_finish(c, 0);
}

static bool creates_file(const struct client *c)
{
	return (c->q.op == FILES_OPEN || c->q.op == FILES_PUT) &&
	       (c->q.flags & (O_CREAT | O_PATH)) == O_CREAT;
}

static void create(struct client *c)
{
	struct fuse_mkdir_in dir = { .mode = c->q.mode & 01777 };
	struct fuse_mknod_in file = { .mode = S_IFREG | (c->q.mode & 0777) };

	if (c->q.op == FILES_MKDIR)
		ask_name(c, FUSE_MKDIR, &dir, sizeof(dir), on_directory_made);
	else
		ask_name(c, FUSE_MKNOD, &file, sizeof(file), on_file_made);
}

/* Whether the path is groups/GROUP/receive. A topic or a producer can have that name too. */
static bool is_receive(const struct client *c)
{
	struct word path = c->q.path;
	unsigned slash_cnt = 0;

	for (size_t i = 0; i < path.len; i++)
		slash_cnt += path.text[i] == '/';
	return slash_cnt == 2 &&
	       word_is((struct word){ path.text, MIN(path.len, strlen("groups/")) }, "groups/") &&
	       !strcmp(c->name, "receive");
}

static int check_open(const struct client *c)
{
	uint32_t flags = c->q.flags;

	if (files_is_query(&c->q) && !is_receive(c))
		return -EINVAL;
	if (creates_file(c) && flags & O_EXCL)
		return -EEXIST;
	if (flags & O_DIRECTORY && !S_ISDIR(c->node.mode))
		return -ENOTDIR;
	return !(flags & O_PATH) && S_ISDIR(c->node.mode) && flags & (O_ACCMODE | O_TRUNC | O_CREAT)
		       ? -EISDIR
		       : 0;
}

static int check_remove(const struct client *c)
{
	if (!c->dir.id)
		return c->q.op == FILES_RMDIR ? -EBUSY : -EISDIR;
	if (c->q.op == FILES_RMDIR)
		return S_ISDIR(c->node.mode) ? 0 : -ENOTDIR;
	return S_ISDIR(c->node.mode) ? -EISDIR : 0;
}

/* Whether the request is valid for the existing file c->node. */
static int check(const struct client *c)
{
	enum files_op op = c->q.op;

	if (op == FILES_MKDIR)
		return -EEXIST;
	if (c->q.path.len && c->q.path.text[c->q.path.len - 1] == '/' && !S_ISDIR(c->node.mode))
		return -ENOTDIR;
	if (client_op(c) == THIN_RENAME)
		return c->dir.id ? 0 : -EBUSY;
	if (op == FILES_ACCESS)
		return c->q.mode & ~(uint32_t)(R_OK | W_OK | X_OK) ? -EINVAL : 0;
	if (op == FILES_RMDIR || op == FILES_UNLINK)
		return check_remove(c);
	return op == FILES_STAT || op == FILES_CHMOD || op == FILES_CHOWN ? 0 : check_open(c);
}

static void ask_access(struct client *c, uint32_t mask, client_step *next)
{
	struct fuse_access_in in = { .mask = mask };

	client_ask(c, FUSE_ACCESS, c->node.id, &in, sizeof(in), (struct word){ 0 }, next);
}

static void on_access(struct client *c)
{
	if (!path_retry(c))
		on_changed(c);
}

static void on_directory_readable(struct client *c)
{
	if (client_take(c, NULL, 0))
		open_file_open(c);
	else
		client_finish(c, 0);
}

static void set_owner_or_mode(struct client *c)
{
	struct fuse_setattr_in in = { .mode = (c->node.mode & S_IFMT) | (c->q.mode & 07777),
				      .uid = c->q.uid,
				      .gid = c->q.gid };

	if (c->q.op == FILES_CHMOD)
		in.valid = FATTR_MODE;
	else
		in.valid = (in.uid == FILES_ID_KEEP ? 0 : FATTR_UID) |
			   (in.gid == FILES_ID_KEEP ? 0 : FATTR_GID);
	client_ask(c, FUSE_SETATTR, c->node.id, &in, sizeof(in), (struct word){ 0 }, on_changed);
}

/* The source of a rename exists. The walk continues with its target. */
static void walk_to_target(struct client *c)
{
	c->thin->old_dir = c->dir;
	memcpy(c->thin->old_name, c->name, sizeof(c->name));
	c->dir.id = 0;
	c->q.path = c->thin->q.extra;
	path_begin(c);
}

static void on_resolved(struct client *c)
{
	enum files_op op = c->q.op;
	int r = check(c);

	if (r || (op == FILES_ACCESS && !c->q.mode))
		client_finish(c, r);
	else if (client_op(c) == THIN_RENAME)
		walk_to_target(c);
	else if (client_op(c) == THIN_TRUNCATE)
		thin_truncate(c);
	else if (op == FILES_ACCESS)
		ask_access(c, c->q.mode, on_access);
	else if (op == FILES_STAT)
		path_finish_stat(c);
	else if (op == FILES_RMDIR || op == FILES_UNLINK)
		ask_name(c, op == FILES_RMDIR ? FUSE_RMDIR : FUSE_UNLINK, NULL, 0, on_changed);
	else if (op == FILES_CHMOD || op == FILES_CHOWN)
		set_owner_or_mode(c);
	else if (op == FILES_LIST)
		open_file_list(c);
	else if (S_ISDIR(c->node.mode) && !(c->q.flags & O_PATH))
		ask_access(c, R_OK, on_directory_readable);
	else
		open_file_open(c);
}

/* ---- The walk ---- */

/* Skips slashes, and returns whether the path has no further name. */
static bool is_at_end(struct client *c)
{
	while (c->path_pos < c->q.path.len && c->q.path.text[c->path_pos] == '/')
		c->path_pos++;
	return c->path_pos == c->q.path.len;
}

static void on_attr(struct client *c)
{
	if (path_retry(c))
		return;
	if (path_take_attr(c))
		walk(c);
	else
		client_finish(c, 0);
}

/* Whether the kernel would use the last name without asking for its attributes. */
static bool needs_only_lookup(const struct client *c)
{
	enum files_op op = c->q.op;

	return op == FILES_MKDIR || op == FILES_RMDIR || op == FILES_UNLINK ||
	       client_op(c) == THIN_LOOKUP || (op == FILES_OPEN && client_is_extended(c));
}

static void on_lookup(struct client *c)
{
	enum files_op op = c->q.op;

	if (path_retry(c))
		return;
	if (c->err == -ENOENT && is_at_end(c) && (op == FILES_MKDIR || creates_file(c)))
		create(c);
	else if (!take_entry(c))
		client_finish(c, 0);
	else if (is_at_end(c) && needs_only_lookup(c))
		on_resolved(c);
	else /* As on a mount, this passes the read barrier, which a lookup does not. */
		path_ask_attr(c, on_attr);
}

/* Looks up the next name in c->node. */
static void walk(struct client *c)
{
	struct word name;
	const char *slash;

	if (is_at_end(c)) {
		on_resolved(c);
		return;
	}
	name = (struct word){ c->q.path.text + c->path_pos, c->q.path.len - c->path_pos };
	slash = memchr(name.text, '/', name.len);
	if (slash)
		name.len = (size_t)(slash - name.text);
	if (!S_ISDIR(c->node.mode)) {
		client_finish(c, -ENOTDIR);
	} else if (name.len > NODE_NAME_MAX) {
		client_finish(c, -ENAMETOOLONG);
	} else if (word_is(name, ".") || word_is(name, "..")) {
		client_finish(c, -EINVAL);
	} else {
		memcpy(c->name, name.text, name.len);
		c->name[name.len] = '\0';
		c->path_pos += name.len;
		path_forget(c, &c->dir);
		c->dir = c->node;
		c->node.id = 0;
		if (c->thin && c->thin->old_dir.id && is_at_end(c))
			thin_rename(c);
		else
			ask_name(c, FUSE_LOOKUP, NULL, 0, on_lookup);
	}
}

void path_begin(struct client *c)
{
	uint32_t *flags = &c->q.flags;

	if (c->q.op == FILES_GET || c->q.op == FILES_LIST)
		*flags = c->q.op == FILES_LIST ? O_RDONLY | O_DIRECTORY : O_RDONLY;
	if (c->q.op == FILES_PUT)
		*flags = (*flags & ~(uint32_t)(O_ACCMODE | O_PATH)) | O_WRONLY;
	if (files_is_query(&c->q))
		*flags = O_RDWR | O_NONBLOCK;
	path_forget(c, &c->dir);
	path_forget(c, &c->node);
	c->node.id = FUSE_ROOT_ID;
	c->path_pos = 0;
	if ((*flags & O_ACCMODE) == O_ACCMODE)
		client_finish(c, -EINVAL);
	else
		path_ask_attr(c, on_attr);
}
