/*
 * Builds directory listings, and looks up the fixed names of a group or transactional ID.
 */
#include "fusefs/listing.h"

#include <errno.h>

void ops_list_name(fuse_req_t req, struct listing *l, const char *name, uint64_t ino, bool dir)
{
	struct stat st = { .st_ino = ino, .st_mode = dir ? S_IFDIR : S_IFREG };
	size_t len = fuse_add_direntry(req, NULL, 0, name, NULL, 0);

	if (buf_reserve(&l->text, len))
		return;
	fuse_add_direntry(req, (char *)l->text.data + l->text.len, len, name, &st,
			  (off_t)(l->text.len + len));
	l->text.len += len;
}

void listing_add_resource(fuse_req_t req, struct listing *l, const char *name,
			  const struct where *w)
{
	if (!l->sees || l->sees(&l->viewer, w))
		ops_list_name(req, l, name, node_ino(w), true);
}

void ops_list_file(fuse_req_t req, struct listing *l, struct where w, const char *name)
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

void ops_list_fixed(fuse_req_t req, struct listing *l, const struct where *dir,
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
