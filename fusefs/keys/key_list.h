/*
 * The directories that list keys: keys/, keys/%PREFIX%/, and those in which a long key continues.
 */
#ifndef TOPICFS_FUSEFS_KEY_LIST_H
#define TOPICFS_FUSEFS_KEY_LIST_H

#include "fusefs/file_ops.h"

/* Such an open directory is a struct handle. This bit marks its fh, which no struct listing has. */
#define KEY_LIST_FH_BIT (1ULL << 31)

extern const struct file_ops key_list_ops;

static inline bool key_dir_lists_keys(const struct where *w)
{
	return w->kind == NODE_KEYS || (w->kind == NODE_KEY_DIR && w->key->is_partial);
}

/* These handle OPENDIR, READDIR and RELEASEDIR. If the OPENDIR has data, the listing continues
 * after the entry with that name. */
void key_list_open(struct fs_req *req, const struct where *w);
void key_list_read(struct fs_req *req);
void key_list_release(struct fs_req *req);

#endif
