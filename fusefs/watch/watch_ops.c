/*
 * Answers the notifier, which sets the mtime of a symbolic link's target once for each event:
 *
 *   LOOKUP of its own name in the root   returns the link
 *   READLINK                             takes the next event, and returns topics/TOPIC/FILE
 *   LOOKUP of FILE                       returns the watched node instead of a new one
 *   SETATTR                              changes nothing, and the kernel raises IN_MODIFY
 *
 * These requests need no permission and never wait.
 */
#include "fusefs/read/inode_size.h"
#include "fusefs/watch/watch_impl.h"
#include "lib/record/key_path.h"

#include <stdio.h>

#define NAME_LEN 24

static bool is_from_notifier(fuse_req_t req)
{
	return watch_is_notifier(fs_of(req)->watches, fuse_req_ctx(req)->pid);
}

static void name_of(const struct watch_target *target, char ret[NAME_LEN])
{
	static const char *const suffixes[] = {
		"",
		[1 + VIEW_LINES] = ".lines",
		[1 + VIEW_JSON] = ".json",
		[1 + VIEW_MSG] = ".msg",
		[1 + VIEW_BATCH] = ".batch",
		[1 + VIEW_JSONL] = ".jsonl",
	};
	const char *suffix = target->suffix < ARRAY_CNT(suffixes) ? suffixes[target->suffix] : "";

	if (target->partition == WATCH_ALL)
		snprintf(ret, NAME_LEN, "all%s", suffix);
	else if (target->partition == WATCH_VALUE)
		snprintf(ret, NAME_LEN, "value%s", suffix);
	else
		snprintf(ret, NAME_LEN, "%u%s", target->partition, suffix);
}

/* A node that the node table has lost can never be opened, so any attributes will do for it. */
static void get_attr(fuse_req_t req, uint64_t nodeid, struct stat *ret)
{
	struct fs *fs = fs_of(req);
	struct where w;

	if (node_find(fs, nodeid, &w) && !where_is_gone(&w)) {
		fs_attr(fs, &w, fs->uid, ret);
		inode_size_adjust(req, &w, ret);
		return;
	}
	*ret = (struct stat){ .st_ino = nodeid,
			      .st_nlink = 1,
			      .st_mode = nodeid == WATCH_LINK_ID ? S_IFLNK | 0777 : S_IFREG,
			      .st_uid = fs->uid,
			      .st_gid = fs->gid };
}

/* Counts a lookup of the current event's node. It avoids a node that has been opened since,
 * because a waiting write holds the inode's lock. */
static uint64_t take_node(struct watches *all)
{
	struct watch *watch = watch_find(all, all->current.nodeid);
	struct where w;
	struct node *n = node_find(all->fs, all->current.nodeid, &w) ? w.node : NULL;

	if (!watch || (n && n->opens))
		return WATCH_PLACEHOLDER_ID;
	watch->entry->lookup_cnt++;
	if (n)
		n->lookups++;
	return all->current.nodeid;
}

static bool is_directory(struct fs *fs, fuse_ino_t parent, const char *name)
{
	struct where dir;

	if (parent == NODE_ROOT)
		return !strcmp(name, "topics");
	return node_find(fs, parent, &dir) &&
	       (dir.kind == NODE_TOPICS || dir.kind == NODE_KEYS ||
		(dir.key ? dir.key->is_partial : !strcmp(name, "keys")));
}

static void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct fs *fs = fs_of(req);
	struct fuse_entry_param e = { 0 };

	if (!is_from_notifier(req)) {
		fs->watches->inner.lookup(req, parent, name);
	} else if (is_directory(fs, parent, name)) {
		fs->unchecked.lookup(req, parent, name);
	} else {
		e.ino = parent == NODE_ROOT ? WATCH_LINK_ID : take_node(fs->watches);
		get_attr(req, e.ino, &e.attr);
		fuse_reply_entry(req, &e);
	}
}

static void op_readlink(fuse_req_t req, fuse_ino_t ino)
{
	char name[NAME_LEN],
		path[sizeof("topics//keys//") + TOPIC_NAME_MAX + KEY_PATH_MAX + NAME_LEN];
	struct watches *all = fs_of(req)->watches;

	while (is_from_notifier(req) && watch_next_event(all)) {
		const struct be_topic *t = watch_live_topic(all, all->current.topic);
		const struct key_dir *key = watch_key_of(all, &all->current);

		if (!t || (key && !t->has_key_index)) {
			all->current.nodeid = 0;
			continue;
		}
		name_of(&all->current, name);
		snprintf(path, sizeof(path), "topics/%s%s%s/%s", t->name, key ? "/keys/" : "",
			 key ? key->path : "", name);
		fuse_reply_readlink(req, path);
		return;
	}
	fuse_reply_err(req, ENOENT);
}

static void reply_attr(fuse_req_t req, fuse_ino_t ino)
{
	struct stat st;

	get_attr(req, ino, &st);
	fuse_reply_attr(req, &st, 0);
}

static void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	if (is_from_notifier(req))
		reply_attr(req, ino);
	else
		fs_of(req)->watches->inner.getattr(req, ino, fi);
}

static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
		       struct fuse_file_info *fi)
{
	struct watches *all = fs_of(req)->watches;

	if (!is_from_notifier(req)) {
		all->inner.setattr(req, ino, attr, to_set, fi);
		return;
	}
	all->current.nodeid = 0;
	all->stats.event_cnt++;
	reply_attr(req, ino);
}

void watch_set_ops(struct fs *fs, struct fuse_lowlevel_ops *ops)
{
	if (!fs->watches)
		return;
	fs->watches->inner = *ops;
	ops->lookup = op_lookup;
	ops->readlink = op_readlink;
	ops->getattr = op_getattr;
	ops->setattr = op_setattr;
}
