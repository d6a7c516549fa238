/*
 * Names below groups/:
 *
 *   groups/G/                   join commit seek reject config state lag ack receive
 *   groups/G/topics/T[.FORMAT]  a stream; looks empty: reading one joins, and waits
 *   groups/G/offsets/T/P        listed where something is committed; every topic and partition
 *                               resolves
 *   groups/G/members/ID         and `self`, the caller's own, which is not listed
 *   groups/G/list[@T]           not listed; see lib/protocol/group_list.h
 */
#include "fusefs/groups/group.h"

#include "fusefs/groups/member.h"
#include "fusefs/listing.h"
#include "fusefs/probe.h"
#include "fusefs/session.h"
#include "lib/base/name.h"
#include "lib/protocol/group_list.h"
#include "shared/backend/backend_groups.h"
#include "shared/backend/backend_topics.h"

#include <errno.h>
#include <stdio.h>

static const struct fixed_name names[] = {
	{ "topics", NODE_STREAMS, true },  { "offsets", NODE_OFFSETS, true },
	{ "members", NODE_MEMBERS, true }, { "join", NODE_JOIN, false },
	{ "commit", NODE_COMMIT, false },  { "seek", NODE_SEEK, false },
	{ "reject", NODE_REJECT, false },  { "config", NODE_GROUP_CONFIG, false },
	{ "state", NODE_STATE, false },	   { "lag", NODE_LAG, false },
};

/* Every group has these names, but only a queue lists them. */
static const struct fixed_name queue_names[] = {
	{ "ack", NODE_ACK, false },
	{ "receive", NODE_RECEIVE, false },
};

/* The group's bits on its files: r to consume, w to commit. config is the owner's to write. */
mode_t group_mode(const struct where *w)
{
	mode_t bits = w->group->mode & 0777;

	switch (w->kind) {
	case NODE_GROUP:
	case NODE_STREAMS:
	case NODE_OFFSETS:
	case NODE_MEMBERS:
	case NODE_OFFSETS_TOPIC:
		return bits;
	case NODE_GROUP_CONFIG:
		return (bits & 0444) | (bits & 0200);
	case NODE_STATE:
	case NODE_LAG:
	case NODE_GROUP_LIST:
	case NODE_MEMBER:
		return bits & 0444;
	default:
		return bits & 0666;
	}
}

/* A group has no batch format, so that suffix is part of the topic's name. */
static enum view_format cut_format(const char *name, size_t *len)
{
	enum view_format format = view_cut_format(name, len);

	if (format != VIEW_BATCH)
		return format;
	*len = strlen(name);
	return VIEW_LINES;
}

bool group_is_misnamed(struct fs *fs, const char *name)
{
	char stem[NODE_NAME_MAX + 1];
	size_t len = strlen(name);

	cut_format(name, &len);
	snprintf(stem, sizeof(stem), "%.*s", (int)len, name);
	return host_topic_find(fs->host, name) && !host_topic_find(fs->host, stem);
}

/* A stream may be opened before its topic exists. A name that tools probe for resolves only if the
 * topic exists, since the tool would otherwise join the group and wait forever. */
static int find_stream(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct where w = { .kind = NODE_STREAM, .group = dir->group };
	struct view view = { .what = VIEW_ALL };
	char topic[NODE_NAME_MAX + 1];
	size_t len = strlen(name);

	if (strchr(name, '@')) {
		struct stream_options options;
		char why[STREAM_NAME_WHY_LEN];

		if (stream_name_parse(name, &options, &view.format, why))
			return -ENOENT;
		len = strcspn(name, "@");
	} else {
		view.format = cut_format(name, &len);
	}
	snprintf(topic, sizeof(topic), "%.*s", (int)len, name);
	if (topic_name_check(topic) || group_is_misnamed(fs, name) ||
	    (name_is_probe(name) && !host_topic_find(fs->host, topic)))
		return -ENOENT;
	return node_new(fs, &w, &view, name, ret_id);
}

static int find_offsets(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct be_topic *t = host_topic_find(fs->host, name);

	if (!t)
		return -ENOENT;
	*ret_id = node_offsets_id(dir->group, t);
	return *ret_id ? 0 : -EOVERFLOW;
}

static int find_offset(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	struct where w = { .kind = NODE_OFFSET, .group = dir->group, .topic = dir->topic };
	struct view view;

	/* Only a bare number: a position or a format has no meaning here. */
	if (name[strspn(name, "0123456789")] || view_parse(name, &view) ||
	    view.partition >= dir->topic->part_cnt)
		return -ENOENT;
	return node_new(fs, &w, &view, name, ret_id);
}

static int find_member(struct fs *fs, struct fs_req *req, const struct where *dir, const char *name,
		       uint64_t *ret_id)
{
	struct where w = { .kind = NODE_MEMBER, .group = dir->group };
	struct be_caller c;
	struct buf text;
	int r;

	fs_caller(req, &c);
	c.tgid = session_tgid(c.pid);
	buf_init(&text);
	r = be_member_text(fs->host, dir->group, name, &c, &text);
	buf_fini(&text);
	return r ? r : node_new(fs, &w, NULL, name, ret_id);
}

int group_look_up(struct fs *fs, struct fs_req *req, const struct where *dir, const char *name,
		  uint64_t *ret_id)
{
	struct where list = { .kind = NODE_GROUP_LIST, .group = dir->group };
	const char *topic;
	struct be_group *g;
	int r;

	switch (dir->kind) {
	case NODE_GROUPS:
		g = be_group_find(fs->host, name);
		if (!g)
			return -ENOENT;
		*ret_id = node_dir_id(NODE_GROUP, g->serial);
		return 0;
	case NODE_GROUP:
		if (group_list_parse_name(name, &topic))
			return node_new(fs, &list, NULL, name, ret_id);
		r = ops_find_fixed(fs, dir, names, ARRAY_CNT(names), name, ret_id);
		if (r == -ENOENT)
			r = ops_find_fixed(fs, dir, queue_names, ARRAY_CNT(queue_names), name,
					   ret_id);
		return r;
	case NODE_STREAMS:
		return find_stream(fs, dir, name, ret_id);
	case NODE_OFFSETS:
		return find_offsets(fs, dir, name, ret_id);
	case NODE_OFFSETS_TOPIC:
		return find_offset(fs, dir, name, ret_id);
	case NODE_MEMBERS:
		return find_member(fs, req, dir, name, ret_id);
	default:
		return -ENOENT;
	}
}

static void list_groups(struct fs *fs, struct fs_req *req, struct listing *l)
{
	struct be_group *g = be_group_next(fs->host, "");

	for (; g; g = be_group_next(fs->host, g->name)) {
		struct where w = { .kind = NODE_GROUP, .group = g };

		listing_add_resource(req, l, g->name, &w);
	}
}

static bool is_shown(struct fs *fs, struct fs_req *req, struct be_topic *t)
{
	struct be_caller c;
	struct be_why why;

	fs_caller(req, &c);
	return !be_group_check_shown(fs->host, &c, t, &why);
}

/* A file's number is that of its node, whose name counts. */
static void list_offsets(struct fs *fs, struct fs_req *req, struct listing *l, struct be_group *g)
{
	struct buf topics = { 0 };
	struct be_topic **v;

	be_group_offset_topics(fs->host, g, &topics);
	v = (struct be_topic **)topics.data;
	for (size_t i = 0; i < topics.len / sizeof(struct be_topic *); i++) {
		struct where w = { .kind = NODE_OFFSETS_TOPIC, .group = g, .topic = v[i] };

		if ((!i || v[i] != v[i - 1]) && is_shown(fs, req, v[i]))
			ops_list_name(req, l, v[i]->name, node_ino(&w), true);
	}
	if (buf_err(&topics))
		l->text.err = buf_err(&topics);
	buf_fini(&topics);
}

static void list_partitions(struct fs *fs, struct fs_req *req, struct listing *l,
			    const struct where *w)
{
	struct where file = { .kind = NODE_OFFSET, .group = w->group, .topic = w->topic };
	char name[16];

	if (!is_shown(fs, req, w->topic))
		return;
	for (uint32_t i = 0; i < w->topic->part_cnt; i++) {
		snprintf(name, sizeof(name), "%u", i);
		if (be_group_has_offset(fs->host, w->group, w->topic, i))
			ops_list_file(req, l, file, name);
	}
}

static void list_members(struct fs *fs, struct fs_req *req, struct listing *l, struct be_group *g)
{
	struct where w = { .kind = NODE_MEMBER, .group = g };
	uint32_t slot = UINT32_MAX;
	const char *id;

	while ((id = be_member_id_next(g, &slot)))
		ops_list_file(req, l, w, id);
}

void group_list(struct fs_req *req, struct listing *l, const struct where *w)
{
	struct fs *fs = req->fs;

	member_flush(fs);
	switch (w->kind) {
	case NODE_GROUPS:
		list_groups(fs, req, l);
		break;
	case NODE_GROUP:
		ops_list_fixed(req, l, w, names, ARRAY_CNT(names));
		if (w->group->is_queue)
			ops_list_fixed(req, l, w, queue_names, ARRAY_CNT(queue_names));
		break;
	case NODE_OFFSETS:
		list_offsets(fs, req, l, w->group);
		break;
	case NODE_OFFSETS_TOPIC:
		list_partitions(fs, req, l, w);
		break;
	case NODE_MEMBERS:
		list_members(fs, req, l, w->group);
		break;
	default: /* topics/ looks empty */
		break;
	}
}

void group_refuse_create(struct fs_req *req, const struct where *w, const char *name)
{
	const char *text = "cannot create files in a group: its set of files is fixed";
	int err = -EPERM;

	if (w->kind == NODE_GROUPS)
		text = "a group is a directory: use mkdir";
	else if (w->kind == NODE_STREAMS)
		text = "a group's stream must have a topic's name: 1 to 249 characters from A-Z "
		       "a-z 0-9 . _ -";
	else if (w->kind == NODE_OFFSETS_TOPIC || w->kind == NODE_OFFSETS) {
		/* What a commit through `commit` gets, also where the shell opens with O_CREAT. */
		text = w->kind == NODE_OFFSETS ? "no such topic" : "no such partition of the topic";
		err = -ENOENT;
	} else if (w->kind == NODE_MEMBERS) {
		text = "no such member; consumers join through topics/ or join";
	}
	fs_refuse(req, err, w, name, "%s", text);
}
