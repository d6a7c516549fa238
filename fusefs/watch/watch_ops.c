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
#include "fusefs/kernel/inode_size.h"
#include "fusefs/ops.h"
#include "fusefs/watch/watch_impl.h"
#include "lib/record/key_path.h"

#include <stdio.h>

#define NAME_LEN 24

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
static void get_attr(struct fs_req *req, uint64_t nodeid, struct stat *ret)
{
	struct fs *fs = req->fs;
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

static bool is_directory(const struct where *dir, const char *name)
{
	if (dir->kind == NODE_ROOT)
		return !strcmp(name, "topics");
	return dir->kind == NODE_TOPICS || dir->kind == NODE_KEYS ||
	       (dir->key ? dir->key->is_partial : !strcmp(name, "keys"));
}

static void look_up(struct fs_req *req)
{
	struct where dir;
	struct stat st;
	uint64_t id;

	if (node_find(req->fs, req->in.node, &dir) && is_directory(&dir, req->in.name)) {
		op_lookup(req, &dir);
		return;
	}
	id = req->in.node == NODE_ROOT ? WATCH_LINK_ID : take_node(req->fs->watches);
	get_attr(req, id, &st);
	fs_reply(req, &(struct fs_reply){ .value = id, .attr = &st });
}

static void read_link(struct fs_req *req)
{
	char name[NAME_LEN],
		path[sizeof("topics//keys//") + TOPIC_NAME_MAX + KEY_PATH_MAX + NAME_LEN];
	struct watches *all = req->fs->watches;

	while (watch_next_event(all)) {
		const struct be_topic *t = watch_live_topic(all, all->current.topic);
		const struct key_dir *key = watch_key_of(all, &all->current);

		if (!t || (key && !t->has_key_index)) {
			all->current.nodeid = 0;
			continue;
		}
		name_of(&all->current, name);
		snprintf(path, sizeof(path), "topics/%s%s%s/%s", t->name, key ? "/keys/" : "",
			 key ? key->path : "", name);
		fs_reply_buf(req, path, strlen(path));
		return;
	}
	fs_reply_err(req, -ENOENT);
}

bool watch_serves(struct fs_req *req)
{
	struct watches *all = req->fs->watches;
	const enum fs_op op = req->in.op;
	struct stat st;

	if (!all || req->transport->origin != FROM_KERNEL ||
	    !watch_is_notifier(all, req->caller.pid))
		return false;
	if (op == FS_SETATTR) {
		all->current.nodeid = 0;
		all->stats.event_cnt++;
	}
	if (op == FS_LOOKUP) {
		look_up(req);
	} else if (op == FS_READLINK) {
		read_link(req);
	} else if (op == FS_GETATTR || op == FS_SETATTR) {
		get_attr(req, req->in.node, &st);
		fs_reply_attr(req, &st);
	} else {
		return false;
	}
	return true;
}
