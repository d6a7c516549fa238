#include "fusefs/links/link_names.h"

#include "fusefs/listing.h"

/* In the order of enum be_link_file. */
static const char *const file_names[] = { "config", "control", "report", "status" };

static_assert(NODE_LINK_CONTROL - NODE_LINK_CONFIG == BE_LINK_CONTROL &&
		      NODE_LINK_REPORT - NODE_LINK_CONFIG == BE_LINK_REPORT &&
		      NODE_LINK_STATUS - NODE_LINK_CONFIG == BE_LINK_STATUS,
	      "a node's kind selects the backend's file");

const char *link_file_name(enum node_kind kind)
{
	PRE(node_is_link_file(kind));
	return file_names[kind - NODE_LINK_CONFIG];
}

/* Each lookup of a file creates a node. The kernel serializes the writes to one inode, so `cancel`
 * would otherwise wait for the command that it is meant to end. */
int link_look_up(struct fs *fs, const struct where *dir, const char *name, uint64_t *ret_id)
{
	const struct view view = { .from.value = (int64_t)dir->link.serial };
	struct be_link link;

	if (dir->kind == NODE_LINKS) {
		if (!be_link_find(fs->host, name, &link))
			return -ENOENT;
		*ret_id = node_dir_id(NODE_LINK, link.serial);
		return 0;
	}
	for (unsigned i = 0; i < ARRAY_CNT(file_names); i++)
		if (!strcmp(name, file_names[i]))
			return node_new(fs, &(struct where){ .kind = NODE_LINK_CONFIG + i }, &view,
					dir->link.name, ret_id);
	return -ENOENT;
}

void link_list(struct fs_req *req, struct listing *l, const struct where *dir)
{
	struct node n = { .name = (char *)dir->link.name };
	struct where w = { .kind = NODE_LINK };

	if (dir->kind == NODE_LINKS) {
		for (uint32_t i = 0; be_link_at(req->fs->host, i, &w.link); i++)
			ops_list_name(req, l, w.link.name, node_ino(&w), true);
		return;
	}
	for (unsigned i = 0; i < ARRAY_CNT(file_names); i++) {
		w = (struct where){ .kind = NODE_LINK_CONFIG + i, .node = &n };
		ops_list_name(req, l, file_names[i], node_ino(&w), false);
	}
}

/* The broker's user owns everything. Other users need a rule on the cluster. */
mode_t link_mode(enum node_kind kind)
{
	if (!node_is_link_file(kind))
		return S_IFDIR | 0700;
	return S_IFREG | (kind <= NODE_LINK_CONTROL ? 0600 : 0400);
}

int64_t link_changed_ms(struct fs *fs, const struct where *w)
{
	struct be_link link;

	if (w->kind == NODE_LINK)
		return w->link.changed_ms;
	if (w->node && be_link_by_serial(fs->host, link_serial(&w->node->view), &link))
		return link.changed_ms;
	return fs->born_ms;
}
