/*
 * Resolves the names below topics/TOPIC/keys/.
 */
#include "fusefs/keys/key_files.h"

#include "fusefs/permission/permission.h"
#include "lib/record/key_path.h"

#include <stdio.h>

static int find_dir(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id,
		    struct be_why *why)
{
	char path[KEY_PATH_MAX + NODE_NAME_MAX + 2];
	struct key_dir *d;
	int r;

	snprintf(path, sizeof(path), "%s%s%s", dir->key ? dir->key->path : "", dir->key ? "/" : "",
		 name);
	r = key_dir_get(&fs->keys, dir->topic->serial, path, &d);
	if (!r)
		*ret_id = d->id;
	else if (r == -EINVAL)
		snprintf(why->text, sizeof(why->text),
			 "this name starts with %%, so each further %% needs two hexadecimal "
			 "digits, except for the last one of a prefix; write a final + as %%2B");
	else if (r == -ENAMETOOLONG)
		snprintf(why->text, sizeof(why->text), "a key in a path is limited to %u bytes",
			 KEY_PATH_KEY_MAX);
	return r;
}

static int find_value(struct fs_req *req, const struct where *w, const struct view *view,
		      const char *name, uint64_t *ret_id, struct be_why *why)
{
	struct fs *fs = req->fs;
	const struct record *rec;
	struct where made;
	int r = key_value_find(fs_reading(req, false), key_dir_part(w->key, w->topic), w->key, &rec,
			       why);
	uint64_t size = 0, end;
	int64_t time_ms;

	if (r)
		return r;
	if (!view_is_json(view->format))
		size = (uint64_t)rec->value_len + (view->format == VIEW_LINES);
	time_ms = rec->timestamp_ms;
	end = (uint64_t)rec->offset + 1;
	r = node_new(fs, w, view, name, ret_id);
	if (!r && node_find(fs, *ret_id, &made)) {
		made.node->value = (struct node_value){ size, time_ms };
		made.node->value_end = end;
	}
	return r;
}

int key_make_value(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	const struct where w = { .kind = NODE_DATA, .topic = dir->topic, .key = dir->key };
	struct view view;

	if (view_parse_key(name, &view))
		ASSERT(!"the caller has checked the name");
	view.key_tag = dir->key->tag;
	return node_new(fs, &w, &view, name, ret_id);
}

/* A user who may only write gets the same result whether or not the key has a value. */
static int hide_value(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	const int r = key_make_value(fs, dir, name, ret_id);
	struct where made;

	if (!r && node_find(fs, *ret_id, &made))
		made.node->is_write_only = true;
	return r;
}

/* Returns -EINPROGRESS if the request waits for the read barrier. */
static int find_file(struct fs_req *req, const struct where *dir, const char *name,
		     uint64_t *ret_id, struct be_why *why)
{
	const struct where w = { .kind = NODE_DATA, .topic = dir->topic, .key = dir->key };
	struct view view;
	const int r = view_parse_key(name, &view);

	if (r == -EINVAL)
		snprintf(why->text, sizeof(why->text),
			 "invalid position or option after @; a position is " POSITION_FORM);
	if (r)
		return -ENOENT;
	view.key_tag = dir->key->tag;
	if (view.what == VIEW_KEY)
		return node_new(req->fs, &w, &view, name, ret_id);
	if (!permission_may_read_records(req, dir))
		return hide_value(req->fs, dir, name, ret_id);
	return fs_makes_sure(req, &w) ? -EINPROGRESS
				      : find_value(req, &w, &view, name, ret_id, why);
}

/* The name has the grammar of `all`, but only two positions. */
static int find_values(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id,
		       struct be_why *why)
{
	const struct where w = { .kind = NODE_DATA, .topic = dir->topic, .key = dir->key };
	char as_all[NODE_NAME_MAX + 1];
	struct view v;

	snprintf(as_all, sizeof(as_all), "all%s", name + strlen("values"));
	if (view_parse_key(as_all, &v) || !view_is_json(v.format) || (v.has_at && v.is_range) ||
	    (v.from.kind != POSITION_EARLIEST && v.from.kind != POSITION_LATEST))
		return why_fail(why, -ENOENT,
				"a prefix has values.json, values@earliest.json and "
				"values@latest.json, and the same in jsonl");
	v.key_tag = dir->key->tag;
	return node_new(fs, &w, &v, name, ret_id);
}

bool key_look_up(struct fs_req *req, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct be_why why = { 0 };
	int r = 0;

	/* ENOENT would mean that the key has no value. */
	if (!dir->topic->has_key_index) {
		fs_refuse(req, -EOPNOTSUPP, dir, name, KEY_NO_INDEX_TEXT);
		return false;
	}
	if (strlen(name) > NODE_NAME_MAX)
		r = -ENAMETOOLONG;
	else if (dir->kind == NODE_TOPIC)
		*ret_id = node_dir_id(NODE_KEYS, dir->topic->serial);
	else if (dir->key && dir->key->is_prefix && key_path_is_values(name, strlen(name)))
		r = find_values(req->fs, dir, name, ret_id, &why);
	else if (!dir->key || dir->key->is_partial)
		r = find_dir(req->fs, dir, name, ret_id, &why);
	else
		r = find_file(req, dir, name, ret_id, &why);
	if (r == -EAGAIN)
		fs_redo(req);
	else if (r && *why.text)
		fs_refuse(req, r, dir, name, "%s", why.text);
	else if (r && r != -EINPROGRESS)
		fs_reply_err(req, r);
	return !r;
}
