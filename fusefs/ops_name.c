/*
 * Names: look-up, attributes, directories, and everything that would make, rename or remove one.
 */
#include "fusefs/file_memory.h"
#include "fusefs/forward/remote.h"
#include "fusefs/groups/group.h"
#include "fusefs/kernel/inode_size.h"
#include "fusefs/keys/key_files.h"
#include "fusefs/keys/key_prefix.h"
#include "fusefs/keys/key_writer.h"
#include "fusefs/links/link_names.h"
#include "fusefs/listing.h"
#include "fusefs/ops.h"
#include "fusefs/read/partition_file.h"
#include "fusefs/read/path_size.h"
#include "fusefs/read/range.h"
#include "fusefs/read/reader.h"
#include "fusefs/restart/relay.h"
#include "fusefs/session.h"
#include "fusefs/transactions/transaction_file.h"
#include "fusefs/trash.h"
#include "fusefs/view_lookup.h"
#include "fusefs/watch/watch.h"
#include "fusefs/write/append_only.h"
#include "fusefs/write/held_line.h"
#include "fusefs/write/producer_file.h"
#include "fusefs/write/schema_file.h"
#include "lib/protocol/group_list.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_schemas.h"
#include "shared/backend/backend_topics.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define REMOVER_MS 60000

/* A size that is not known must not be taken for another one. */
static bool wait_for_producer(struct fs_req *req, const struct where *w)
{
	struct stat st;
	int r = producer_file_attr(fs_reading(req, true), req->fs, w, &st);

	if (r == -EAGAIN)
		fs_redo(req);
	else if (r == -EINPROGRESS)
		producer_file_redo(req);
	else if (r)
		fs_refuse(req, r, w, NULL, "cannot open the partition's log");
	return r;
}

/* Whether the attributes are told later, since the log is being recovered. Of one that cannot be
 * opened there are none. */
static bool wait_for_log(struct fs_req *req, const struct where *w)
{
	struct be_why why = { 0 };
	struct be_partition *p;
	int r;

	if (w->kind == NODE_PRODUCER)
		return !req->is_at_once && wait_for_producer(req, w);
	if (w->kind != NODE_DATA || !w->node->view.is_plain ||
	    w->node->view.partition >= w->topic->part_cnt)
		return false;
	p = w->topic->parts[w->node->view.partition];
	r = part_open(fs_reading(req, true), p, &why);
	/* With an old size, tar would silently archive only the start of the partition. */
	if (r == -EHOSTUNREACH)
		fs_refuse(req, r, w, NULL, "the size is unknown: %s", why.text);
	else if (r == -EAGAIN)
		fs_redo(req);
	else
		return false;
	return true;
}

static int new_file(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct where w = { .topic = dir->topic };
	struct view view;

	if (dir->kind == NODE_BY_KEY)
		w.kind = NODE_KEY;
	else if (dir->kind == NODE_AFTER)
		w.kind = NODE_DELAY;
	else if (!strcmp(name, "config"))
		w.kind = NODE_CONFIG;
	else if (!strcmp(name, "status"))
		w.kind = NODE_STATUS;
	else if (!strcmp(name, "redrive"))
		w.kind = NODE_REDRIVE;
	if (w.kind != NODE_NONE)
		return node_new(fs, &w, NULL, name, ret_id);
	if (view_parse(name, &view) ||
	    (view.what == VIEW_PARTITION && view.partition >= dir->topic->part_cnt))
		return -ENOENT;
	w.kind = NODE_DATA;
	return node_new(fs, &w, &view, name, ret_id);
}

/* 0 with the node id, or -ENOENT and others. */
static int look_up(struct fs *fs, struct fs_req *req, const struct where *dir, const char *name,
		   uint64_t *ret_id)
{
	struct be_topic *t;

	if (strlen(name) > NODE_NAME_MAX)
		return -ENAMETOOLONG;
	for (const struct fixed_node *f = fixed_nodes; f->path; f++) {
		if (f->parent == dir->kind && !strcmp(fixed_node_name(f), name)) {
			*ret_id = f->kind;
			return 0;
		}
	}
	if (dir->kind == NODE_CLUSTER && !strcmp(name, GROUP_SHARDS_FILE))
		return node_new(fs, &(struct where){ .kind = NODE_GROUP_SHARDS }, NULL, name,
				ret_id);
	if (dir->kind == NODE_TOPICS) {
		t = host_topic_find(fs->host, name);
		if (!t)
			return -ENOENT;
		*ret_id = node_dir_id(NODE_TOPIC, t->serial);
		return 0;
	}
	if (node_is_trash(dir->kind))
		return trash_look_up(fs, dir->kind, name, ret_id);
	if (where_is_gone(dir))
		return -ESTALE;
	if (dir->kind == NODE_TRANSACTIONS || dir->transaction)
		return transaction_look_up(fs, dir, name, ret_id);
	if (dir->kind == NODE_SCHEMAS || dir->kind == NODE_SUBJECT)
		return schema_file_look_up(fs, dir, name, ret_id);
	if (node_is_link(dir->kind))
		return link_look_up(fs, dir, name, ret_id);
	if (dir->kind == NODE_GROUPS || dir->group)
		return group_look_up(fs, req, dir, name, ret_id);
	if (!dir->topic)
		return -ENOENT;
	if (dir->kind == NODE_TOPIC && node_topic_dir(name) != NODE_NONE) {
		*ret_id = node_dir_id(node_topic_dir(name), dir->topic->serial);
		return 0;
	}
	if (dir->kind == NODE_PRODUCERS)
		return producer_file_look_up(fs_reading(req, true), fs, dir, name, ret_id);
	return new_file(fs, dir, name, ret_id);
}

/* Whether the name may have been created since the metadata of a rejoining broker was saved. */
static bool may_be_new(struct fs *fs, const struct where *dir, const char *name)
{
	struct view view;

	if (!parts_are_rejoining(fs->parts))
		return false;
	if (dir->kind == NODE_TOPIC)
		return !view_parse(name, &view);
	return dir->kind != NODE_ROOT && dir->kind != NODE_TRASH && dir->kind != NODE_CLUSTER &&
	       dir->kind != NODE_LINK;
}

/* Programs look up many names that are not there. One with a position was typed by somebody. */
static void not_found(struct fs_req *req, int err, const struct where *dir, const char *name)
{
	char why[STREAM_NAME_WHY_LEN];
	struct stream_options options;
	struct view view;

	/* Like any other invalid name, it does not exist. */
	if (dir->kind == NODE_STREAMS && strchr(name, '@') &&
	    stream_name_parse(name, &options, &view.format, why))
		fs_refuse(req, -ENOENT, dir, name, "%s", why);
	else if (dir->kind == NODE_STREAMS && group_is_misnamed(req->fs, name))
		fs_refuse(req, -ENOENT, dir, name,
			  "the end of this topic's name is taken as a format: open %s.lines", name);
	else if (err == -ENOENT && dir->kind == NODE_TOPIC && view_parse(name, &view) == -EINVAL)
		view_lookup_refuse_invalid(req, dir, name);
	else if (dir->kind == NODE_TRANSACTION_TOPIC && !strcmp(name, "keys"))
		fs_refuse(req, err, dir, name,
			  "a transaction has no conditional writes: append to by-key/KEY");
	else if (err == -ENOENT && may_be_new(req->fs, dir, name))
		fs_refuse(req, -EHOSTUNREACH, dir, name,
			  "the broker has not rejoined the quorum, so it does not know whether "
			  "this name exists");
	else if (err == -ENOENT && dir->kind == NODE_MEMBERS && !strcmp(name, "self") &&
		 session_is_hidden(req->caller.pid))
		fs_refuse(req, err, dir, name, "the caller " SESSION_HIDDEN_TEXT ": use state");
	else
		fs_reply_err(req, err);
}

void op_lookup(struct fs_req *req, const struct where *dir)
{
	const char *name = req->in.name;
	struct fs *fs = req->fs;
	struct stat st;
	struct where w;
	uint64_t id;
	int r = 0;

	fs->lookups++;
	if (fs->released.cnt && held_line_delays(req))
		return;
	if (remote_knows_name(fs, req, dir, name)) {
		remote_look_up(req, dir);
		return;
	}
	if (view_lookup_refuses_instance(req, dir, name))
		return;
	if (!key_has_name(dir, name) || where_is_gone(dir))
		r = look_up(fs, req, dir, name, &id);
	else if (!key_look_up(req, dir, name, &id))
		return;
	if (r) {
		not_found(req, r, dir, name);
		return;
	}
	if (!node_find(fs, id, &w))
		ASSERT(!"a newly created node exists");
	if (wait_for_log(req, &w)) {
		node_forget(fs, id, 1);
		return;
	}
	watch_on_lookup(req, id, &w);
	fs_attr_for(req, &w, &st);
	inode_size_adjust(req, &w, &st);
	fs_reply_entry(req, id, &st);
}

void op_forget(struct fs_req *req)
{
	const struct word more = req->in.data;

	if (req->in.node)
		node_forget(req->fs, req->in.node, req->in.pos);
	for (size_t pos = 0; pos + 16 <= more.len; pos += 16)
		node_forget(req->fs, le64_load(more.text + pos), le64_load(more.text + pos + 8));
	fs_reply_err(req, 0);
}

void op_getattr(struct fs_req *req, const struct where *w)
{
	const uint64_t fh = req->in.fh;
	struct fs *fs = req->fs;
	struct handle *range, *follower = w->node ? w->node->follower : NULL;
	struct stat st;

	if (path_size_computes(req, w))
		return;
	if (where_is_gone(w)) {
		fs_reply_err(req, -ESTALE);
		return;
	}
	if (wait_for_log(req, w))
		return;
	if (remote_has_size(fs, w)) {
		remote_attr(req, w);
		return;
	}
	range = range_of_request(req, w->node);
	if (range ? range_waits_for_size(req, range) : fs_makes_sure(req, w))
		return;
	if (fh && partition_file_stops_seek_end(req, slots_find(&fs->files, fh)))
		return;
	if (fh)
		reader_on_seek_end(fs, fh);
	else if (range ? range_waits_for_end(req, range) : range_waits_for_followers(req, w->node))
		return;
	if (follower && key_prefix_waits_for_size(req, follower))
		return;
	fs_attr_for(req, w, &st);
	if (follower)
		fs_attr_size(&st, key_prefix_size(follower));
	if (range)
		fs_attr_size(&st, range_size(range));
	if (path_size_replies(req, w, &st))
		return;
	if (w->node)
		w->node->told_size = (uint64_t)st.st_size;
	inode_size_reply(req, w, &st, fh);
}

static void finish_setattr(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct where w;
	struct stat st;

	if (node_find(fs, p->req->in.node, &w)) {
		fs_attr(fs, &w, p->req->caller.uid, &st);
		fs_reply_attr(p->req, &st);
	} else {
		fs_reply_err(p->req, -ESTALE);
	}
	unpark(fs, p);
}

/* chmod and chown of a topic's or a group's directory; elsewhere only what changes nothing. */
static void set_perm(struct fs_req *req, const struct where *w, const struct stat *now)
{
	struct fs *fs = req->fs;
	const struct fs_args *in = &req->in;
	struct be_perm perm = { .set_mode = in->flags & FS_SET_MODE &&
					    (in->mode & 07777) != (now->st_mode & 07777),
				.set_uid = in->flags & FS_SET_UID && in->uid != now->st_uid,
				.set_gid = in->flags & FS_SET_GID && in->gid != now->st_gid,
				.mode = in->mode & 0777,
				.uid = in->uid,
				.gid = in->gid };
	struct be_why why = { 0 };
	struct be_caller c;
	struct parked *p;
	int r;

	if (!perm.set_mode && !perm.set_uid && !perm.set_gid) {
		fs_reply_attr(req, now);
		return;
	}
	/* A path is looked up anew, so this came through an open file, as a copy ends: what it has
	 * stored stays, and a refusal would have it stored twice. */
	if (w->node && w->node->writers) {
		fs_reply_attr(req, now);
		return;
	}
	if (where_is_trashed(w)) {
		fs_refuse(req, -EROFS, w, NULL, TRASH_TEXT);
		return;
	}
	if (w->transaction) {
		fs_refuse(req, -EPERM, w, NULL,
			  "the owner and mode of a transactional id cannot be changed after mkdir");
		return;
	}
	if (node_is_link(w->kind)) {
		fs_refuse(req, -EPERM, w, NULL,
			  "links have no owner or mode of their own: allow describe or alter on "
			  "the cluster in cluster/acls");
		return;
	}
	if (w->kind != NODE_TOPIC && w->kind != NODE_GROUP && w->kind != NODE_SUBJECT) {
		fs_refuse(req, -EPERM, w, NULL,
			  "permissions belong to the %s: run chmod or chown on its directory",
			  w->group   ? "group"
			  : w->topic ? "topic"
				     : "subject");
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	p->finish = finish_setattr;
	fs_caller(req, &c);
	if (w->group)
		r = be_group_perm(fs->host, w->group, &c, &perm, &p->done, &why);
	else if (w->subject.name)
		r = be_subject_perm(fs->host, c.uid, w->subject.name, &perm, &p->done, &why);
	else
		r = be_topic_perm(fs->host, w->topic, &c, &perm, &p->done, &why);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &why);
}

void op_setattr(struct fs_req *req, const struct where *w)
{
	const struct fs_args *in = &req->in;
	struct fs *fs = req->fs;
	struct handle *h = slots_find(&fs->files, in->fh);
	const bool sizes_value = in->flags & FS_SET_SIZE && h && is_key_writer(h);
	struct stat now;

	if (where_is_gone(w)) {
		fs_reply_err(req, -ESTALE);
		return;
	}
	if (wait_for_log(req, w) || fs_makes_sure(req, w))
		return;
	if (in->flags & FS_SET_SIZE && in->pos && (!in->fh || w->kind == NODE_PRODUCER) &&
	    remote_has_size(fs, w)) {
		remote_attr(req, w);
		return;
	}
	if (sizes_value && !key_writer_truncate(req, h, in->pos))
		return;
	file_memory_update(fs, in->fh);
	fs_attr(fs, w, req->caller.uid, &now);
	if (in->flags & FS_SET_SIZE && !sizes_value &&
	    append_only_stops_truncate(req, w, h, (off_t)in->pos, now.st_size))
		return;
	inode_size_adjust(req, w, &now);
	/* Times are accepted and stay what they are. */
	set_perm(req, w, &now);
}

/* The directory of the topic or group that this stands in; 0: none. */
static uint64_t owner_id(const struct where *w)
{
	if (w->group)
		return node_dir_id(NODE_GROUP, w->group->serial);
	if (w->subject.name)
		return node_dir_id(NODE_SUBJECT, w->subject.serial);
	if (w->link.name)
		return node_dir_id(NODE_LINK, w->link.serial);
	return w->topic ? node_dir_id(NODE_TOPIC, w->topic->serial) : 0;
}

void fs_add_remover(struct fs *fs, pid_t pid, uint64_t nodeid)
{
	fs->removers[fs->remover_next++ % REMOVER_CNT] =
		(struct remover){ .tgid = session_tgid(pid),
				  .nodeid = nodeid,
				  .until_ms = be_now_ms(fs->host) + REMOVER_MS };
}

static void remember_remover(struct fs *fs, struct fs_req *req, const struct where *w)
{
	fs_add_remover(fs, req->caller.pid, owner_id(w));
}

static bool is_remover(struct fs *fs, struct fs_req *req, const struct where *w)
{
	int64_t now = be_now_ms(fs->host);
	int32_t tgid = session_tgid(req->caller.pid);
	/* Schemas can be unlinked, so only a failure elsewhere reveals a recursive delete. */
	bool is_schema = w->kind == NODE_SUBJECT || w->kind == NODE_SCHEMAS;

	for (unsigned i = 0; i < REMOVER_CNT; i++) {
		const struct remover *r = &fs->removers[i];

		if (r->tgid == tgid && (is_schema || r->nodeid == owner_id(w)) &&
		    r->until_ms > now && r->until_ms - now <= REMOVER_MS)
			return true;
	}
	return false;
}

/* Whether mkdir and rmdir in this directory change the metadata. */
static bool has_named(enum node_kind dir)
{
	return dir == NODE_TOPICS || dir == NODE_GROUPS || dir == NODE_SCHEMAS || dir == NODE_LINKS;
}

/* The word for the resource that a node belongs to, or `other` if there is none. */
static const char *noun_of(const struct where *w, const char *other)
{
	return w->group ? "group" : w->topic ? "topic" : w->link.name ? "link" : other;
}

/* The topic, group, subject or link of that name below topics/ and the like. False: there is none.
 */
static bool find_named(struct fs *fs, enum node_kind dir, const char *name, struct where *ret)
{
	*ret = (struct where){ .kind = dir == NODE_GROUPS    ? NODE_GROUP
				       : dir == NODE_SCHEMAS ? NODE_SUBJECT
				       : dir == NODE_LINKS   ? NODE_LINK
							     : NODE_TOPIC };
	if (dir == NODE_LINKS)
		return be_link_find(fs->host, name, &ret->link);
	if (dir == NODE_SCHEMAS)
		return be_subject_find(fs->host, name, &ret->subject);
	if (dir == NODE_GROUPS)
		ret->group = be_group_find(fs->host, name);
	else
		ret->topic = host_topic_find(fs->host, name);
	return ret->group || ret->topic;
}

static void reply_named(struct fs *fs, struct fs_req *req, const struct where *w)
{
	struct stat st;

	fs_attr(fs, w, 0, &st);
	fs_reply_entry(req, owner_id(w), &st);
}

static void finish_mkdir(struct fs *fs, struct parked *p, int err, const struct be_why *why)
{
	struct where w;

	/* It may be deleted again before this was answered. */
	if (find_named(fs, (enum node_kind)p->req->in.node, p->name, &w))
		reply_named(fs, p->req, &w);
	else
		fs_reply_err(p->req, -ENOENT);
	unpark(fs, p);
}

/* The process before was asked for it, and may have ended between the change and its answer. */
static bool was_made(struct fs *fs, enum node_kind dir, const char *name, struct where *ret)
{
	int64_t since_ms = fs->relay ? fs->relay->since_ms : INT64_MAX;

	return since_ms != INT64_MAX && find_named(fs, dir, name, ret) &&
	       (ret->group	 ? ret->group->created_ms
		: ret->topic	 ? ret->topic->created_ms
		: ret->link.name ? ret->link.created_ms
				 : ret->subject.created_ms) >= since_ms;
}

void op_mkdir(struct fs_req *req, const struct where *w)
{
	const char *name = req->in.name;
	const mode_t mode = req->in.mode;
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	struct where made;
	struct be_caller c;
	struct parked *p;
	int r;

	if (w->kind == NODE_TRANSACTIONS) {
		transaction_mkdir(req, name, mode);
		return;
	}
	if (was_made(fs, w->kind, name, &made)) {
		reply_named(fs, req, &made);
		return;
	}
	if (!has_named(w->kind)) {
		fs_refuse(req, -EPERM, w, name,
			  w->group   ? "cannot create a directory inside a group"
			  : w->topic ? "cannot create a directory inside a topic"
			  : w->link.name
				  ? "cannot create a directory inside a link"
				  : "mkdir works only in topics/, groups/, schemas/, links/ and "
				    "transactions/, to create a topic, a group, a schema subject, "
				    "a link or a transactional id");
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	p->finish = finish_mkdir;
	snprintf(p->name, sizeof(p->name), "%s", name);
	fs_caller(req, &c);
	if (w->kind == NODE_GROUPS)
		r = be_group_create(fs->host, name, &c, mode & 0777, &p->done, &why);
	else if (w->kind == NODE_SCHEMAS)
		r = be_subject_create(fs->host, name, &c, mode & 0777, &p->done, &why);
	else if (w->kind == NODE_LINKS)
		r = be_link_create(fs->host, name, &c, &p->done, &why);
	else
		r = be_topic_create(fs->host, name, &c, mode & 0777, &p->done, &why);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &why);
}

static void rmdir_named(struct fs_req *req, const char *name, const struct where *w)
{
	bool is_hidden = session_is_hidden(req->caller.pid);
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	struct be_caller c;
	struct parked *p;
	int r;

	if (is_remover(fs, req, w)) {
		/* Hidden callers share the guard, because rm -r must not delete anything. */
		fs_refuse(req, -ENOTEMPTY, w, NULL,
			  "%s tried to unlink a file %s within the last minute: rm -r "
			  "cannot delete a %s, use rmdir%s",
			  is_hidden ? "a process" : "this process",
			  w->subject.name ? "in the mount" : "here", noun_of(w, "subject"),
			  is_hidden ? " later; the caller " SESSION_HIDDEN_TEXT : "");
		return;
	}
	/* Only the coordinator knows whether it has members. */
	if (w->group && remote_is_away(fs, w->group)) {
		remote_rmdir(req, NODE_GROUPS);
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	snprintf(p->name, sizeof(p->name), "%s", name);
	fs_caller(req, &c);
	if (w->group)
		r = be_group_delete(fs->host, w->group, &c, &p->done, &why);
	else if (w->subject.name)
		r = be_subject_delete(fs->host, c.uid, w->subject.name, &p->done, &why);
	else if (w->link.name)
		r = be_link_remove(fs->host, w->link.serial, &c, &p->done, &why);
	else
		r = be_topic_delete(fs->host, w->topic, &c, &p->done, &why);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &why);
}

void op_rmdir(struct fs_req *req, const struct where *w)
{
	const char *name = req->in.name;
	struct fs *fs = req->fs;
	struct where named;

	if (has_named(w->kind)) {
		if (find_named(fs, w->kind, name, &named))
			rmdir_named(req, name, &named);
		else if (fs->relay && fs->relay->since_ms != INT64_MAX)
			fs_reply_err(req, 0); /* It was there when this was asked first. */
		else
			fs_refuse(req, -ENOENT, w, name, "no such %s",
				  w->kind == NODE_GROUPS    ? "group"
				  : w->kind == NODE_SCHEMAS ? "subject"
				  : w->kind == NODE_LINKS   ? "link"
							    : "topic");
		return;
	}
	if (node_is_trash(w->kind)) {
		remember_remover(fs, req, w);
		fs_refuse(req, -EPERM, w, name, TRASH_TEXT);
		return;
	}
	if (w->kind == NODE_TRANSACTIONS) {
		transaction_rmdir(req, name);
		return;
	}
	remember_remover(fs, req, w);
	fs_refuse(req, -EPERM, w, name, "this directory is part of every %s%s", noun_of(w, "mount"),
		  w->kind == NODE_KEYS ? KEY_DELETE_TEXT : "");
}

void op_unlink(struct fs_req *req, const struct where *w)
{
	const char *name = req->in.name;
	struct fs *fs = req->fs;

	if (w->kind == NODE_SUBJECT || w->kind == NODE_SCHEMAS) {
		if (is_remover(fs, req, w))
			fs_refuse(
				req, -EPERM, w, name,
				"the caller failed to remove another file of the mount within the "
				"last minute, like rm -r; delete schemas from another process");
		else
			schema_file_unlink(req, w, name);
		return;
	}
	/* No listing has this name, so a recursive delete never gets here. */
	if (key_is_value_name(w, name)) {
		key_value_unlink(req, w, name);
		return;
	}
	remember_remover(fs, req, w);
	fs_refuse(req, -EPERM, w, name, "files here cannot be removed%s",
		  w->key ? KEY_DELETE_TEXT
		  : w->kind == NODE_PRODUCERS
			  ? "; to delete a producer, run echo delete > NAME@control"
		  : w->group	 ? "; rmdir deletes the group"
		  : w->topic	 ? "; rmdir deletes the topic, retention removes old records"
		  : w->link.name ? "; rmdir deletes the link"
				 : "");
}

static void list_topic(struct fs_req *req, struct listing *l, struct be_topic *t)
{
	struct where w = { .kind = NODE_BY_KEY, .topic = t };
	static const struct {
		enum node_kind kind;
		const char *name;
	} files[] = { { NODE_DATA, "all" }, { NODE_CONFIG, "config" }, { NODE_STATUS, "status" } };
	struct node n = { 0 };
	char name[16];

	ops_list_name(req, l, "by-key", node_ino(&w), true);
	w.node = &n;
	for (unsigned i = 0; i < ARRAY_CNT(files); i++) {
		n.name = (char *)files[i].name;
		w.kind = files[i].kind;
		ops_list_name(req, l, files[i].name, node_ino(&w), false);
	}
	w.kind = NODE_DATA;
	n.name = name;
	for (uint32_t i = 0; i < t->part_cnt; i++) {
		snprintf(name, sizeof(name), "%u", i);
		ops_list_name(req, l, name, node_ino(&w), false);
	}
}

void ops_list_dir(struct fs_req *req, struct listing *l, const struct where *w)
{
	struct fs *fs = req->fs;

	ops_list_name(req, l, ".", node_ino(w), true);
	ops_list_name(req, l, "..", NODE_ROOT, true);
	for (const struct fixed_node *f = fixed_nodes; f->path; f++) {
		if (f->parent == w->kind)
			ops_list_name(req, l, fixed_node_name(f), f->kind, f->is_dir);
	}
	if (w->kind == NODE_TOPIC)
		list_topic(req, l, w->topic);
	if (w->key && !w->key->is_partial)
		ops_list_file(req, l,
			      (struct where){ .kind = NODE_DATA, .topic = w->topic, .key = w->key },
			      "all");
	if (node_is_trash(w->kind))
		trash_list(req, l, w->kind);
	if (w->kind == NODE_PRODUCERS)
		producer_file_list(req, l, w);
	if (w->kind == NODE_TRANSACTIONS || w->transaction)
		transaction_list(req, l, w);
	else if (w->kind == NODE_GROUPS || w->group)
		group_list(req, l, w);
	if (w->kind == NODE_SCHEMAS || w->kind == NODE_SUBJECT)
		schema_file_list(req, l, w);
	if (node_is_link(w->kind))
		link_list(req, l, w);
	if (w->kind == NODE_TOPICS) {
		struct be_topic *t = host_topic_next(fs->host, "");

		for (; t; t = host_topic_next(fs->host, t->name)) {
			struct where tw = { .kind = NODE_TOPIC, .topic = t };

			listing_add_resource(req, l, t->name, &tw);
		}
	}
}

void op_statfs(struct fs_req *req)
{
	struct fs *fs = req->fs;
	struct statvfs st = { .f_bsize = 4096, .f_frsize = 4096, .f_namemax = NODE_NAME_MAX };
	uint64_t total, free;

	be_space(fs->host, &total, &free);
	st.f_blocks = total / 4096;
	st.f_bfree = st.f_bavail = free / 4096;
	fs_reply(req, &(struct fs_reply){ .space = &st });
}
