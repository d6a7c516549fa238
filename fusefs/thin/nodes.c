/*
 * The kernel's inodes. A node is only a path. A directory keeps its node, and each lookup of a file
 * gets a new one (docs/internals/decisions/fresh-node-ids.md).
 */
#include "fusefs/thin/thin_impl.h"

#include "fusefs/kernel/inode_size.h"
#include "lib/base/hash.h"

#include <stdio.h>

/* The directories in the root never change, which saves a round trip for each path. */
#define FIXED_ENTRY_S 3600

struct tm_node *tm_node_find(struct thin_mount *m, uint64_t id)
{
	return id == FUSE_ROOT_ID ? &m->root : slots_find(&m->nodes, id);
}

struct tm_node *tm_node_of(fuse_req_t req, uint64_t id)
{
	struct tm_node *n = tm_node_find(tm_of(req), id);

	if (n && !n->is_replaced)
		return n;
	fuse_reply_err(req, ESTALE);
	return NULL;
}

struct tm_file *tm_file_of(fuse_req_t req, const struct fuse_file_info *fi)
{
	struct tm_file *f = slots_find(&tm_of(req)->files, fi->fh);

	if (!f)
		fuse_reply_err(req, EBADF);
	return f;
}

bool tm_node_path(fuse_req_t req, uint64_t parent, const char *name, char ret[FILES_PATH_LEN])
{
	const struct tm_node *dir = tm_node_of(req, parent);

	if (!dir)
		return false;
	if (snprintf(ret, FILES_PATH_LEN, "%s%s%s", dir->path, *dir->path ? "/" : "", name) <
	    (int)FILES_PATH_LEN)
		return true;
	fuse_reply_err(req, ENAMETOOLONG);
	return false;
}

static uint32_t hash_of(const char *path)
{
	return (uint32_t)hash_xxh3(path, strlen(path));
}

struct tm_node *tm_node_directory(struct thin_mount *m, const char *path)
{
	TABLE_FOREACH(pos, &m->directories, hash_of(path)) {
		struct tm_node *n = CONTAINER_OF(pos, struct tm_node, by_path);

		if (!n->is_replaced && !strcmp(n->path, path))
			return n;
	}
	return NULL;
}

/* Each broker has its own inode numbers for transactional IDs, subjects, links and keys. */
bool tm_node_has_lasting_ino(const struct tm_node *n)
{
	return !strstr(n->path, "/keys/") && (!strncmp(n->path, "topics/", strlen("topics/")) ||
					      !strncmp(n->path, "groups/", strlen("groups/")));
}

bool tm_node_check(struct tm_node *n, uint64_t ino)
{
	const bool is_same = n->attr.st_ino == ino || !tm_node_has_lasting_ino(n);

	n->is_replaced |= n->is_directory && !is_same;
	return is_same;
}

static struct timespec time_at(struct word data, size_t idx)
{
	const size_t pos = idx * sizeof(uint64_t);
	const uint64_t ms = data.len >= pos + sizeof(ms) ? le64_load(data.text + pos) : 0;

	return (struct timespec){ (time_t)(ms / 1000), (long)(ms % 1000 * 1000000) };
}

void tm_node_set_attr(struct tm_node *n, const struct thin_response *a)
{
	n->attr = (struct stat){ .st_ino = n->attr.st_ino ?: a->ino,
				 .st_mode = (n->is_directory ? S_IFDIR : S_IFREG) |
					    (a->base.mode & 01777),
				 .st_nlink = a->link_cnt,
				 .st_uid = a->base.uid,
				 .st_gid = a->base.gid,
				 .st_size = (off_t)a->base.value,
				 .st_blksize = (blksize_t)a->block_len,
				 .st_blocks = (blkcnt_t)a->block_cnt,
				 .st_atim = time_at(a->base.data, 1),
				 .st_mtim = time_at(a->base.data, 0),
				 .st_ctim = time_at(a->base.data, 1) };
}

struct tm_node *tm_node_new(struct thin_mount *m, const char *path, bool is_directory)
{
	struct tm_node *n = calloc(1, sizeof(*n));

	if (!n)
		return NULL;
	n->path = strdup(path);
	if (!n->path || slots_add(&m->nodes, n, &n->id)) {
		free(n->path);
		free(n);
		return NULL;
	}
	list_init(&n->files);
	n->is_directory = is_directory;
	if (is_directory)
		hash_table_add(&m->directories, &n->by_path, hash_of(path));
	return n;
}

struct tm_node *tm_node_get(struct thin_mount *m, const char *path, const struct thin_response *a)
{
	struct tm_node *n = S_ISDIR(a->base.mode) ? tm_node_directory(m, path) : NULL;

	if (!n || !tm_node_check(n, a->ino))
		n = tm_node_new(m, path, S_ISDIR(a->base.mode));
	if (!n)
		return NULL;
	n->lookup_cnt++;
	tm_node_set_attr(n, a);
	return n;
}

void tm_node_forget(struct thin_mount *m, struct tm_node *n, uint64_t cnt)
{
	n->lookup_cnt -= MIN(cnt, n->lookup_cnt);
	if (n == &m->root || n->lookup_cnt || !list_is_empty(&n->files))
		return;
	m->on_forget(m, n);
	if (n->is_directory)
		hash_table_remove(&m->directories, &n->by_path);
	slots_remove(&m->nodes, n->id);
	free(n->path);
	free(n);
}

struct fuse_entry_param tm_node_entry(struct tm_node *n)
{
	struct fuse_entry_param e = { .ino = n->id, .attr = n->attr };

	if (!n->is_directory)
		inode_size_store(&n->size, &e.attr);
	else if (!strchr(n->path, '/'))
		e.entry_timeout = FIXED_ENTRY_S;
	return e;
}

void tm_nodes_rename(struct thin_mount *m, const char *from, struct word to)
{
	const size_t len = strlen(from);
	struct tm_node *n;
	char text[FILES_PATH_LEN], *path;
	int text_len;

	for (uint32_t i = 0; (n = slots_from(&m->nodes, &i)); i++) {
		if (strncmp(n->path, from, len) != 0 || (n->path[len] && n->path[len] != '/'))
			continue;
		text_len =
			snprintf(text, sizeof(text), "%.*s%s", (int)to.len, to.text, n->path + len);
		path = text_len < (int)sizeof(text) ? strdup(text) : NULL;
		if (!path) {
			n->is_replaced = true;
			continue;
		}
		free(n->path);
		n->path = path;
		if (n->is_directory) {
			hash_table_remove(&m->directories, &n->by_path);
			hash_table_add(&m->directories, &n->by_path, hash_of(path));
		}
	}
}

void tm_nodes_free(struct thin_mount *m)
{
	struct tm_node *n;

	for (uint32_t i = 0; (n = slots_from(&m->nodes, &i)); i++) {
		free(n->path);
		free(n);
	}
	slots_fini(&m->nodes);
	hash_table_fini(&m->directories);
}
