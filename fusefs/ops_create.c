/*
 * Creating, renaming and linking files. Only the files of a schema subject and the value of a key
 * can be created.
 */
#include "fusefs/groups/group.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/ops.h"
#include "fusefs/trash.h"
#include "fusefs/write/schema_file.h"

void op_rename(struct fs_req *req, const struct where *w)
{
	const struct fs_args *in = &req->in;

	if (node_is_trash(w->kind))
		trash_rename(req, w, in->name, in->new_dir, in->new_name, in->flags);
	else
		fs_refuse(req, -EPERM, w, in->name, "rename is not supported");
}

static void refuse_create(struct fs_req *req, const struct where *w, const char *name)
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

/* Returns false if it has rejected the request. */
static bool make_node(struct fs_req *req, const struct where *dir, uint64_t *ret_id)
{
	const char *name = req->in.name;
	int r;

	if (dir->kind == NODE_SUBJECT)
		return !schema_file_make(req, dir, name, ret_id);
	if (!key_is_value_name(dir, name)) {
		refuse_create(req, dir, name);
		return false;
	}
	r = key_make_value(req->fs, dir, name, ret_id);
	if (r)
		fs_reply_err(req, r);
	return !r;
}

/* Only this request shows O_EXCL. After a reply of ENOSYS, the kernel would never send it again. */
void op_create(struct fs_req *req, const struct where *w)
{
	uint64_t id;

	if (req->transport->origin != FROM_KERNEL) {
		refuse_create(req, w, req->in.name);
	} else if (make_node(req, w, &id)) {
		req->in.op = FS_OPEN;
		req->in.node = req->created = id;
		req->in.name = NULL;
		req->in.data = (struct word){ 0 };
		req->in.flags &= ~(uint32_t)O_CREAT;
		req->fs->serve(req);
	}
}

void op_mknod(struct fs_req *req, const struct where *dir)
{
	struct where w;
	struct stat st;
	uint64_t id;

	if (!S_ISREG(req->in.mode)) {
		fs_refuse(req, -EPERM, dir, req->in.name, "cannot create files here");
	} else if (make_node(req, dir, &id)) {
		if (!node_find(req->fs, id, &w))
			ASSERT(!"a newly created node exists");
		fs_attr(req->fs, &w, req->caller.uid, &st);
		fs_reply_entry(req, id, &st);
	}
}

void op_link(struct fs_req *req, const struct where *w)
{
	fs_refuse(req, -EPERM, w, req->in.name, "links are not supported");
}
