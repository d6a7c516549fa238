/*
 * Resolves paths as the kernel does, with its errnos. The operations check the permissions.
 */
#include "fusefs/socket/service_impl.h"

#include "fusefs/keys/key_files.h"

#include <fcntl.h>
#include <unistd.h>

static void walk(struct client *c);

void path_forget(struct client *c, struct client_node *n)
{
	if (n->id)
		node_forget(c->fs, n->id, 1);
	n->id = 0;
}

static uint64_t ms_of(struct timespec t)
{
	return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

void path_finish_stat(struct client *c)
{
	client_take(c);
	c->a.mode = c->node.attr.st_mode;
	c->a.uid = c->node.attr.st_uid;
	c->a.gid = c->node.attr.st_gid;
	c->a.value = (uint64_t)c->node.attr.st_size;
	buf_put_le64(&c->data, ms_of(c->node.attr.st_mtim));
	buf_put_le64(&c->data,
		     client_is_extended(c) ? ms_of(c->node.attr.st_ctim) : c->node.attr.st_ino);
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

/* Continues after MKNOD, or after the check that a directory is readable. */
static void on_may_open(struct client *c)
{
	if (client_take(c))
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
	if (c->q.op == FILES_MKDIR)
		client_ask(c,
			   (struct fs_args){ FS_MKDIR, .name = c->name, .mode = c->q.mode & 01777 },
			   client_on_done);
	else
		client_ask(c,
			   (struct fs_args){ FS_MKNOD, .name = c->name,
					     .mode = S_IFREG | (c->q.mode & 0777) },
			   on_may_open);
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
	if (flags & O_DIRECTORY && !S_ISDIR(c->node.attr.st_mode))
		return -ENOTDIR;
	return !(flags & O_PATH) && S_ISDIR(c->node.attr.st_mode) &&
			       flags & (O_ACCMODE | O_TRUNC | O_CREAT)
		       ? -EISDIR
		       : 0;
}

static int check_remove(const struct client *c)
{
	if (!c->dir.id)
		return c->q.op == FILES_RMDIR ? -EBUSY : -EISDIR;
	if (c->q.op == FILES_RMDIR)
		return S_ISDIR(c->node.attr.st_mode) ? 0 : -ENOTDIR;
	return S_ISDIR(c->node.attr.st_mode) ? -EISDIR : 0;
}

/* Whether the request is valid for the existing file c->node. */
static int check(const struct client *c)
{
	enum files_op op = c->q.op;

	if (op == FILES_MKDIR)
		return -EEXIST;
	if (c->q.path.len && c->q.path.text[c->q.path.len - 1] == '/' &&
	    !S_ISDIR(c->node.attr.st_mode))
		return -ENOTDIR;
	if (client_op(c) == THIN_RENAME)
		return c->dir.id ? 0 : -EBUSY;
	if (op == FILES_ACCESS)
		return c->q.mode & ~(uint32_t)(R_OK | W_OK | X_OK) ? -EINVAL : 0;
	if (op == FILES_RMDIR || op == FILES_UNLINK)
		return check_remove(c);
	return op == FILES_STAT || op == FILES_CHMOD || op == FILES_CHOWN ? 0 : check_open(c);
}

static void on_access(struct client *c)
{
	if (!path_retry(c))
		client_on_done(c);
}

static void set_owner_or_mode(struct client *c)
{
	struct fs_args in = { FS_SETATTR, .mode = c->q.mode & 07777, .uid = c->q.uid,
			      .gid = c->q.gid };

	if (c->q.op == FILES_CHMOD)
		in.flags = FS_SET_MODE;
	else
		in.flags = (in.uid == FILES_ID_KEEP ? 0 : FS_SET_UID) |
			   (in.gid == FILES_ID_KEEP ? 0 : FS_SET_GID);
	client_ask(c, in, client_on_done);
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
		client_ask(c, (struct fs_args){ FS_ACCESS, .mode = c->q.mode }, on_access);
	else if (op == FILES_STAT)
		path_finish_stat(c);
	else if (op == FILES_RMDIR || op == FILES_UNLINK)
		client_ask(c,
			   (struct fs_args){ op == FILES_RMDIR ? FS_RMDIR : FS_UNLINK,
					     .name = c->name },
			   client_on_done);
	else if (op == FILES_CHMOD || op == FILES_CHOWN)
		set_owner_or_mode(c);
	else if (op == FILES_LIST)
		open_file_list(c);
	else if (S_ISDIR(c->node.attr.st_mode) && !(c->q.flags & O_PATH))
		client_ask(c, (struct fs_args){ FS_ACCESS, .mode = R_OK }, on_may_open);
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
	if (client_take(c))
		walk(c);
	else
		client_finish(c, 0);
}

/* Whether the kernel would use the last name without asking for its attributes. */
static bool needs_only_lookup(const struct client *c)
{
	enum files_op op = c->q.op;
	struct where w;

	/* A user who may only write has no access to the attributes of a value. */
	if ((op == FILES_OPEN || op == FILES_PUT) && c->q.flags & O_TRUNC &&
	    node_find(c->fs, c->node.id, &w) && where_is_value(&w))
		return true;
	return op == FILES_MKDIR || op == FILES_RMDIR || op == FILES_UNLINK ||
	       client_op(c) == THIN_LOOKUP || (op == FILES_OPEN && client_is_extended(c));
}

/* Whether a GETATTR of this directory would only repeat its lookup. */
static bool has_no_barrier(uint64_t id)
{
	const uint64_t kind = id >> 56;

	return id == NODE_TOPICS || kind == NODE_TOPIC || kind == NODE_KEYS || kind == NODE_KEY_DIR;
}

static void on_lookup(struct client *c)
{
	enum files_op op = c->q.op;

	if (path_retry(c))
		return;
	if (c->err == -ENOENT && is_at_end(c) && (op == FILES_MKDIR || creates_file(c)))
		create(c);
	else if (!client_take(c))
		client_finish(c, 0);
	else if (is_at_end(c) && needs_only_lookup(c))
		on_resolved(c);
	else if (!is_at_end(c) && has_no_barrier(c->node.id))
		walk(c);
	else /* As on a mount, this passes the read barrier, which a lookup does not. */
		client_ask(c, (struct fs_args){ .op = FS_GETATTR }, on_attr);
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
	if (!S_ISDIR(c->node.attr.st_mode)) {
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
			client_ask(c, (struct fs_args){ FS_LOOKUP, .name = c->name }, on_lookup);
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
	if (client_op(c) == THIN_REOPEN)
		*flags |= thin_state_reopen_flags(c);
	path_forget(c, &c->dir);
	path_forget(c, &c->node);
	c->node.id = NODE_ROOT;
	c->path_pos = 0;
	if ((*flags & O_ACCMODE) == O_ACCMODE)
		client_finish(c, -EINVAL);
	else
		client_ask(c, (struct fs_args){ .op = FS_GETATTR }, on_attr);
}
