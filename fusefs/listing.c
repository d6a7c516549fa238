/*
 * Builds directory listings, and looks up the fixed names of a group or transactional ID.
 */
#include "fusefs/listing.h"

#include <dirent.h>
#include <errno.h>

void ops_list_name(struct fs_req *req, struct listing *l, const char *name, uint64_t ino, bool dir)
{
	static const uint8_t padding[8];
	const size_t name_len = strlen(name), len = dir_entry_len(name_len);
	const struct dir_entry e = { .ino = ino,
				     .next = l->text.len + len,
				     .name_len = (uint32_t)name_len,
				     .type = dir ? DT_DIR : DT_REG };

	buf_put(&l->text, &e, sizeof(e));
	buf_put(&l->text, name, name_len);
	buf_put(&l->text, padding, len - sizeof(e) - name_len);
}

void listing_add_resource(struct fs_req *req, struct listing *l, const char *name,
			  const struct where *w)
{
	if (!l->sees || l->sees(&l->viewer, w))
		ops_list_name(req, l, name, node_ino(w), true);
}

void ops_list_file(struct fs_req *req, struct listing *l, struct where w, const char *name)
{
	struct node n = { .name = (char *)(uintptr_t)name };

	w.node = &n;
	ops_list_name(req, l, name, node_ino(&w), false);
}

int ops_find_fixed(struct fs *fs, const struct where *dir, const struct fixed_name *names,
		   unsigned cnt, const char *name, uint64_t *ret_id)
{
	uint64_t serial = dir->group ? dir->group->serial : dir->transaction->serial;
	struct where w = *dir;

	for (unsigned i = 0; i < cnt; i++) {
		if (strcmp(names[i].name, name) != 0)
			continue;
		w.kind = names[i].kind;
		if (!names[i].is_dir)
			return node_new(fs, &w, NULL, name, ret_id);
		*ret_id = node_dir_id(w.kind, serial);
		return 0;
	}
	return -ENOENT;
}

void ops_list_fixed(struct fs_req *req, struct listing *l, const struct where *dir,
		    const struct fixed_name *names, unsigned cnt)
{
	struct where w = *dir;

	for (unsigned i = 0; i < cnt; i++) {
		w.kind = names[i].kind;
		if (names[i].is_dir)
			ops_list_name(req, l, names[i].name, node_ino(&w), true);
		else
			ops_list_file(req, l, w, names[i].name);
	}
}
