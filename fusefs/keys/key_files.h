/*
 * The files below topics/TOPIC/keys/. Each is a NODE_DATA of the key's partition, with handle.key
 * set. `all` is read by a window (key_feed.h), and written like a partition. The
 * values of a prefix (key_prefix.h) are a VIEW_KEY of all partitions.
 */
#ifndef TOPICFS_FUSEFS_KEY_FILES_H
#define TOPICFS_FUSEFS_KEY_FILES_H

#include "fusefs/file_ops.h"

#define KEY_NO_INDEX_TEXT "this topic has no key index: create it with key.index=true"
#define KEY_DELETE_TEXT "; to delete a key's value, remove keys/KEY/value"
#define KEY_LOCK_TEXT                                                                              \
	"a lock would not exclude the other mounts of this cluster: create the value with "        \
	"O_EXCL, or append to keys/KEY/all@OFFSET"
#define KEY_FILES_TEXT                                                                             \
	"to write a key, replace keys/KEY/value, append to keys/KEY/all, or append to "            \
	"keys/KEY/all@OFFSET for a conditional write"

/* Whether key_look_up() resolves this name. */
static inline bool key_has_name(const struct where *dir, const char *name)
{
	return dir->kind == NODE_KEYS || dir->kind == NODE_KEY_DIR ||
	       (dir->kind == NODE_TOPIC && !strcmp(name, "keys"));
}

/* Whether the existence of this name reveals something about the records. */
static inline bool key_is_value_name(const struct where *dir, const char *name)
{
	struct view view;

	return dir->kind == NODE_KEY_DIR && !dir->key->is_partial && !view_parse_key(name, &view) &&
	       view.what == VIEW_VALUE;
}

static inline bool where_is_value(const struct where *w)
{
	return w->kind == NODE_DATA && w->node->view.what == VIEW_VALUE;
}

/* Whether an exclusive lock on the file fails. */
static inline bool key_denies_locks(const struct fs *fs, const struct handle *h)
{
	return h->key && fs->remote;
}

/* Fails if the index was turned off, or the key has moved, since the file was opened. */
MUST_CHECK static inline int key_check_open_file(const struct handle *h, struct be_why *why)
{
	// NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a file with a key has a topic.
	if (!h->key || (h->topic->has_key_index &&
			(h->key->is_prefix || h->part == key_dir_part(h->key, h->topic))))
		return 0;
	*why = (struct be_why){ .text = "key.index was turned off while this file was open" };
	return -EOPNOTSUPP;
}

/* key_names.c. Returns false if it has rejected the request, or scheduled a retry. */
MUST_CHECK bool key_look_up(struct fs_req *req, const struct where *dir, const char *name,
			    uint64_t *ret_id);
/* The node of a value that is about to be written, for which key_is_value_name() is true. Nothing
 * is stored yet. Fails with -ENOMEM. */
MUST_CHECK int key_make_value(struct fs *fs, const struct where *dir, const char *name,
			      uint64_t *ret_id);

/* key_value.c. Finds a key's newest record, which is borrowed like the result of part_batch().
 * Returns -ENOENT if there is none or it is a tombstone, -EAGAIN, or another error with why. */
MUST_CHECK int key_value_find(struct read_ctx *rc, struct be_partition *p, const struct key_dir *d,
			      const struct record **ret, struct be_why *why);
extern const struct file_ops key_value_ops;

#endif
