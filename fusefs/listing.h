/*
 * The entries of an open directory. fs.h declares the functions that add entries.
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

#endif
