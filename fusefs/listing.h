/*
 * The entries of an open directory.
 */
#ifndef TOPICFS_FUSEFS_LISTING_H
#define TOPICFS_FUSEFS_LISTING_H

#include "fusefs/fs.h"
#include "fusefs/permission/viewer.h"

/* A read at position 0 rebuilds the listing, so rewinddir(3) sees new entries. Later reads are
 * served from memory. */
struct listing {
	uint64_t fh; /* its key in fs->dirs */
	uint32_t uid;
	size_t charged; /* file_memory.h */
	struct buf text;
	size_t next;	      /* the position after the last entry that was returned */
	struct viewer viewer; /* only while the listing is being built */
	bool (*sees)(const struct viewer *v, const struct where *w); /* NULL: everything */
};

/* Adds the directory of a topic, group, subject or transactional ID, unless it is hidden. */
void listing_add_resource(struct fs_req *req, struct listing *l, const char *name,
			  const struct where *w);
/* Puts the entries of a directory into its listing. */
void ops_list_dir(struct fs_req *req, struct listing *l, const struct where *w);
/* Puts one there. */
void ops_list_name(struct fs_req *req, struct listing *l, const char *name, uint64_t ino, bool dir);
/* The same of a file; w is as it is found, but for its name. */
void ops_list_file(struct fs_req *req, struct listing *l, struct where w, const char *name);

/* A name that each directory of a group has, or of a transactional id. */
struct fixed_name {
	const char *name;
	enum node_kind kind;
	bool is_dir;
};
/* -ENOENT: dir has none of that name. */
MUST_CHECK int ops_find_fixed(struct fs *fs, const struct where *dir,
			      const struct fixed_name *names, unsigned cnt, const char *name,
			      uint64_t *ret_id);
void ops_list_fixed(struct fs_req *req, struct listing *l, const struct where *dir,
		    const struct fixed_name *names, unsigned cnt);
/* Directories that are open still. */
void ops_free_listings(struct fs *fs);

#endif
