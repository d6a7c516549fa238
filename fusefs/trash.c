#include "fusefs/trash.h"

#include "fusefs/listing.h"
#include "fusefs/restart/relay.h"
#include "shared/backend/backend_topics.h"

#include <stdio.h>

/* Returns the name of the next entry of the directory, or NULL. */
static const char *next_entry(struct fs *fs, enum node_kind dir, uint32_t *idx, struct where *ret)
{
	const char *name;

	*ret = (struct where){ .kind = dir == NODE_TRASH_TOPICS ? NODE_TOPIC : NODE_GROUP };
	do
		name = be_trash_at(fs->host, (*idx)++, &ret->topic, &ret->group);
	while (name && (ret->kind == NODE_TOPIC ? !ret->topic : !ret->group));
	return name;
}

int trash_look_up(struct fs *fs, enum node_kind dir, const char *name, uint64_t *ret_id)
{
	uint32_t idx = be_trash_find(fs->host, name);
	struct where w;
	const char *entry = next_entry(fs, dir, &idx, &w);

	if (!entry || strcmp(entry, name) != 0)
		return -ENOENT;
	*ret_id = node_dir_id(w.kind, w.topic ? w.topic->serial : w.group->serial);
	return 0;
}

void trash_list(struct fs_req *req, struct listing *l, enum node_kind dir)
{
	const char *entry;
	uint32_t idx = 0;
	struct where w;

	while ((entry = next_entry(req->fs, dir, &idx, &w)))
		listing_add_resource(req, l, entry, &w);
}

void trash_rename(struct fs_req *req, const struct where *from, const char *name,
		  uint64_t new_parent, const char *new_name, unsigned flags)
{
	bool is_topic = from->kind == NODE_TRASH_TOPICS;
	struct fs *fs = req->fs;
	struct be_why why = { 0 };
	struct be_caller c;
	struct parked *p;
	struct where to;
	uint64_t unused;
	int r;

	/* If the target is a directory, mv moves the entry into it. */
	if (node_find(fs, new_parent, &to) && to.kind == (is_topic ? NODE_TOPIC : NODE_GROUP)) {
		fs_refuse(req, -EEXIST, from, name,
			  "%s exists; restore under another name, or delete it first",
			  is_topic ? to.topic->name : to.group->name);
		return;
	}
	if (new_parent != (is_topic ? NODE_TOPICS : NODE_GROUPS) || flags & ~RENAME_NOREPLACE) {
		fs_refuse(req, -EPERM, from, name, "this entry can only be moved to %s/",
			  is_topic ? "topics" : "groups");
		return;
	}
	/* The previous broker process may have restored it without responding. */
	if (fs->relay && fs->relay->since_ms != INT64_MAX &&
	    trash_look_up(fs, from->kind, name, &unused)) {
		fs_refuse(req, -EHOSTUNREACH, from, name,
			  "the broker has restarted, and the entry was restored or purged");
		return;
	}
	p = park(fs, req, PARK_CHANGE, NULL);
	if (!p)
		return;
	snprintf(p->name, sizeof(p->name), "%s", name);
	fs_caller(req, &c);
	r = be_trash_restore(fs->host, name, new_name, &c, &p->done, &why);
	if (r != -EINPROGRESS)
		fs_on_done(fs, &p->done, r, &why);
}
