/*
 * A request is a struct fuse_in_header, a fixed body, its names with their NULs, and data. One
 * table describes the bodies for both directions, so the encoder and the decoder cannot disagree.
 */
#include "fusefs/fs_wire.h"

#include <errno.h>
#include <linux/fuse.h>

/* FUSE does not use this opcode. */
#define OPCODE_RECLAIMED 0x7401U

static_assert(FS_SET_MODE == FATTR_MODE && FS_SET_UID == FATTR_UID && FS_SET_GID == FATTR_GID &&
		      FS_SET_SIZE == FATTR_SIZE && FS_SET_TIMES == (FATTR_ATIME | FATTR_MTIME) &&
		      FS_SET_TIMES_NOW == (FATTR_ATIME_NOW | FATTR_MTIME_NOW) &&
		      FS_OPEN_NONSEEKABLE == FOPEN_NONSEEKABLE && FS_OPEN_STREAM == FOPEN_STREAM &&
		      FS_WRITE_MAPPED == FUSE_WRITE_CACHE && FS_LOCK_FLOCK == FUSE_LK_FLOCK &&
		      FS_POLL_NOTIFY == FUSE_POLL_SCHEDULE_NOTIFY,
	      "flags need no translation");
static_assert(sizeof(struct dir_entry) == FUSE_NAME_OFFSET &&
		      sizeof(struct fs_lock) == sizeof(struct fuse_file_lock),
	      "neither do listings and locks");

struct field {
	uint8_t body_pos, arg_pos, len;
};

struct format {
	uint32_t opcode;
	enum fs_op op;
	uint8_t name_cnt, reply_len, body_len;
	struct field fields[7]; /* the unused ones have the length 0 */
};

#define IN(type) .body_len = sizeof(struct fuse_##type##_in)
#define OUT(type) .reply_len = sizeof(struct fuse_##type##_out)
/* The member of the body and the argument have the same size. */
#define AS(type, member, arg)                                                                      \
	{ offsetof(struct fuse_##type##_in, member), offsetof(struct fs_args, arg),                \
	  sizeof(((struct fs_args *)0)->arg) }
#define AT(type, member) AS(type, member, member)
#define READ_FIELDS                                                                                \
	{ AT(read, fh), AS(read, offset, pos), AT(read, size), AS(read, lock_owner, owner),        \
	  AT(read, flags) }
#define LOCK_FIELDS { AT(lk, fh), AT(lk, owner), AS(lk, lk, lock), AS(lk, lk_flags, flags) }

/* The most frequent requests come first. The last row stands for all other opcodes. */
// clang-format off
static const struct format formats[] = {
	{ FUSE_WRITE, .op = FS_WRITE, OUT(write), IN(write),
	  { AT(write, fh), AS(write, offset, pos), AT(write, size), AT(write, write_flags),
	    AS(write, lock_owner, owner), AT(write, flags) } },
	{ FUSE_READ, .op = FS_READ, IN(read), READ_FIELDS },
	{ FUSE_LOOKUP, .op = FS_LOOKUP, .name_cnt = 1, OUT(entry) },
	{ FUSE_GETATTR, .op = FS_GETATTR, OUT(attr), IN(getattr),
	  { AS(getattr, getattr_flags, flags), AT(getattr, fh) } },
	{ FUSE_OPEN, .op = FS_OPEN, OUT(open), IN(open), { AT(open, flags) } },
	{ FUSE_FLUSH, .op = FS_FLUSH, IN(flush), { AT(flush, fh), AS(flush, lock_owner, owner) } },
	{ FUSE_RELEASE, .op = FS_RELEASE, IN(release),
	  { AT(release, fh), AS(release, release_flags, flags) } },
	{ FUSE_FSYNC, .op = FS_FSYNC, IN(fsync), { AT(fsync, fh) } },
	{ FUSE_POLL, .op = FS_POLL, OUT(poll), IN(poll),
	  { AT(poll, fh), AS(poll, kh, poll_key), AT(poll, flags) } },
	{ FUSE_FORGET, .op = FS_FORGET, IN(forget), { AS(forget, nlookup, pos) } },
	{ FUSE_BATCH_FORGET, .op = FS_FORGET, IN(batch_forget) },
	/* The kernel sends the ID of the interrupted request as data. Brokers send nothing. */
	{ FUSE_INTERRUPT, .op = FS_INTERRUPT },
	{ FUSE_SETATTR, .op = FS_SETATTR, OUT(attr), IN(setattr),
	  { AS(setattr, valid, flags), AT(setattr, fh), AS(setattr, size, pos), AT(setattr, mode),
	    AT(setattr, uid), AT(setattr, gid) } },
	{ FUSE_ACCESS, .op = FS_ACCESS, IN(access), { AS(access, mask, mode) } },
	{ FUSE_READLINK, .op = FS_READLINK },
	{ FUSE_STATFS, .op = FS_STATFS, OUT(statfs) },
	{ FUSE_MKDIR, .op = FS_MKDIR, .name_cnt = 1, OUT(entry), IN(mkdir), { AT(mkdir, mode) } },
	{ FUSE_MKNOD, .op = FS_MKNOD, .name_cnt = 1, OUT(entry), IN(mknod), { AT(mknod, mode) } },
	{ FUSE_CREATE, .op = FS_CREATE, .name_cnt = 1, IN(create), { AT(create, flags) } },
	{ FUSE_LINK, .op = FS_LINK, .name_cnt = 1, IN(link) },
	{ FUSE_SYMLINK, .op = FS_LINK, .name_cnt = 1 },
	{ FUSE_RENAME, .op = FS_RENAME, .name_cnt = 2, IN(rename),
	  { AS(rename, newdir, new_dir) } },
	{ FUSE_RENAME2, .op = FS_RENAME, .name_cnt = 2, IN(rename2),
	  { AS(rename2, newdir, new_dir), AT(rename2, flags) } },
	{ FUSE_RMDIR, .op = FS_RMDIR, .name_cnt = 1 },
	{ FUSE_UNLINK, .op = FS_UNLINK, .name_cnt = 1 },
	{ FUSE_OPENDIR, .op = FS_OPENDIR, OUT(open), IN(open) },
	{ FUSE_READDIR, .op = FS_READDIR, IN(read), READ_FIELDS },
	{ FUSE_FSYNCDIR, .op = FS_FSYNCDIR, IN(fsync) },
	{ FUSE_RELEASEDIR, .op = FS_RELEASEDIR, IN(release), { AT(release, fh) } },
	{ FUSE_LSEEK, .op = FS_LSEEK, OUT(lseek), IN(lseek),
	  { AT(lseek, fh), AS(lseek, offset, pos), AS(lseek, whence, mode) } },
	{ FUSE_FALLOCATE, .op = FS_FALLOCATE, IN(fallocate), { AT(fallocate, fh) } },
	{ FUSE_GETLK, .op = FS_GETLK, OUT(lk), IN(lk), LOCK_FIELDS },
	{ FUSE_SETLK, .op = FS_SETLK, IN(lk), LOCK_FIELDS },
	{ FUSE_SETLKW, .op = FS_SETLKW, IN(lk), LOCK_FIELDS },
	{ FUSE_IOCTL, .op = FS_IOCTL, OUT(ioctl), IN(ioctl),
	  { AT(ioctl, fh), AT(ioctl, flags), AS(ioctl, cmd, mode) } },
	{ OPCODE_RECLAIMED, .op = FS_RECLAIMED },
	{ 0, .op = FS_UNSUPPORTED },
};
// clang-format on

static const struct format *find_opcode(uint32_t opcode)
{
	const struct format *f = formats;

	while (f->opcode && f->opcode != opcode)
		f++;
	return f;
}

static const struct format *find_op(enum fs_op op)
{
	const struct format *f = formats;

	while (f->opcode && f->op != op)
		f++;
	return f;
}

enum fs_op fs_wire_op(uint32_t opcode)
{
	return find_opcode(opcode)->op;
}

/* ---- Requests ---- */

/* Removes a name and its NUL from the start of *rest. Returns NULL if there is none. */
static const char *take_name(struct word *rest)
{
	const char *name = rest->text, *end = memchr(name, '\0', rest->len);

	if (!end)
		return NULL;
	*rest = (struct word){ end + 1, rest->len - (size_t)(end + 1 - name) };
	return name;
}

int fs_wire_get_request(struct word message, struct fs_args *ret)
{
	struct fuse_in_header head = { 0 };
	const struct format *f;
	const char *body;

	if (message.len >= sizeof(head))
		memcpy(&head, message.text, sizeof(head));
	f = find_opcode(head.opcode);
	*ret = (struct fs_args){ .op = f->op,
				 .who = { head.uid, head.gid, (int32_t)head.pid },
				 .id = head.unique,
				 .node = head.nodeid };
	if (message.len < sizeof(head) + f->body_len || head.len != message.len)
		return -EBADMSG;
	body = message.text + sizeof(head);
	for (const struct field *v = f->fields; v->len; v++)
		memcpy((char *)ret + v->arg_pos, body + v->body_pos, v->len);
	ret->data = (struct word){ body + f->body_len, message.len - sizeof(head) - f->body_len };
	if (f->name_cnt > 0)
		ret->name = take_name(&ret->data);
	if (f->name_cnt > 1)
		ret->new_name = take_name(&ret->data);
	if (!!ret->name + !!ret->new_name != f->name_cnt)
		return -EBADMSG;
	return f->op == FS_WRITE && ret->size != ret->data.len ? -EBADMSG : 0;
}

void fs_wire_put_request(struct buf *out, const struct fs_args *in)
{
	const struct format *f = find_op(in->op);
	const size_t name_len = in->name ? strlen(in->name) + 1 : 0;
	const struct fuse_in_header head = {
		.len = (uint32_t)(sizeof(head) + f->body_len + name_len + in->data.len),
		.opcode = f->opcode,
		.unique = in->id,
		.nodeid = in->node,
		.uid = in->who.uid,
		.gid = in->who.gid,
		.pid = (uint32_t)in->who.pid,
	};
	uint8_t body[UINT8_MAX] = { 0 };

	PRE(f->name_cnt == !!in->name && (in->op != FS_WRITE || in->size == in->data.len));
	for (const struct field *v = f->fields; v->len; v++)
		memcpy(body + v->body_pos, (const char *)in + v->arg_pos, v->len);
	buf_put(out, &head, sizeof(head));
	buf_put(out, body, f->body_len);
	buf_put(out, in->name, name_len);
	buf_put(out, in->data.text, in->data.len);
}

/* ---- Replies ---- */

/* `value` overlays the first field of every reply that has one, and any zeros that follow it. All
 * timeouts are 0, so the kernel caches neither names nor attributes. */
union reply_body {
	uint64_t value;
	struct fuse_entry_out entry;
	struct fuse_attr_out attr;
	struct fuse_open_out open;
	struct fuse_statfs_out statfs;
	struct fs_lock lock;
};

static_assert(sizeof(union reply_body) == FS_WIRE_REPLY_MAX, "every reply fits");

static struct fuse_attr *attr_in(union reply_body *body, enum fs_op op)
{
	return op == FS_GETATTR || op == FS_SETATTR ? &body->attr.attr : &body->entry.attr;
}

size_t fs_wire_put_reply(enum fs_op op, const struct fs_reply *reply,
			 uint8_t ret[FS_WIRE_REPLY_MAX])
{
	const size_t len = find_op(op)->reply_len;
	const struct stat *st = reply->attr;
	union reply_body body;

	memset(&body, 0, sizeof(body));
	body.value = reply->value;
	/* With the page cache, the kernel would split writes and keep stale data. */
	if (op == FS_OPEN)
		body.open.open_flags = reply->open_flags | FOPEN_DIRECT_IO;
	if (st)
		*attr_in(&body, op) =
			(struct fuse_attr){ .ino = st->st_ino,
					    .size = (uint64_t)st->st_size,
					    .blocks = (uint64_t)st->st_blocks,
					    .atime = (uint64_t)st->st_atim.tv_sec,
					    .mtime = (uint64_t)st->st_mtim.tv_sec,
					    .ctime = (uint64_t)st->st_ctim.tv_sec,
					    .atimensec = (uint32_t)st->st_atim.tv_nsec,
					    .mtimensec = (uint32_t)st->st_mtim.tv_nsec,
					    .ctimensec = (uint32_t)st->st_ctim.tv_nsec,
					    .mode = st->st_mode,
					    .nlink = (uint32_t)st->st_nlink,
					    .uid = st->st_uid,
					    .gid = st->st_gid,
					    .blksize = (uint32_t)st->st_blksize };
	if (reply->space)
		body.statfs.st =
			(struct fuse_kstatfs){ .blocks = reply->space->f_blocks,
					       .bfree = reply->space->f_bfree,
					       .bavail = reply->space->f_bavail,
					       .bsize = (uint32_t)reply->space->f_bsize,
					       .namelen = (uint32_t)reply->space->f_namemax,
					       .frsize = (uint32_t)reply->space->f_frsize };
	if (reply->lock)
		body.lock = *reply->lock;
	memcpy(ret, &body, len);
	return len;
}

int fs_wire_get_reply(enum fs_op op, struct word body, struct fs_reply *ret, struct stat *ret_attr)
{
	const size_t len = find_op(op)->reply_len;
	union reply_body fixed;
	const struct fuse_attr *a = attr_in(&fixed, op);

	if (body.len < len)
		return -EBADMSG;
	memset(&fixed, 0, sizeof(fixed));
	memcpy(&fixed, body.text, len);
	*ret = (struct fs_reply){ .value = fixed.value,
				  .data = { body.text + len, body.len - len } };
	if (op == FS_OPEN)
		ret->open_flags = fixed.open.open_flags;
	if (op != FS_LOOKUP && op != FS_MKDIR && op != FS_GETATTR)
		return 0;
	/* The forwarding mount takes the other attributes from its own metadata. */
	*ret_attr = (struct stat){ .st_size = (off_t)a->size,
				   .st_blocks = (blkcnt_t)a->blocks,
				   .st_mtim = { (time_t)a->mtime, a->mtimensec },
				   .st_mode = a->mode,
				   .st_uid = a->uid,
				   .st_gid = a->gid };
	ret->attr = ret_attr;
	return 0;
}
