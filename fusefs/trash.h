/* trash/topics and trash/groups. Their entries are the directories of deleted topics and groups. */
#ifndef TOPICFS_FUSEFS_TRASH_H
#define TOPICFS_FUSEFS_TRASH_H

#include "fusefs/fs.h"
#include "fusefs/listing.h"

#define TRASH_TEXT                                                                                 \
	"the trash is read-only: mv restores an entry, and purge in cluster/control deletes it"

static inline bool node_is_trash(enum node_kind kind)
{
	return kind == NODE_TRASH_TOPICS || kind == NODE_TRASH_GROUPS;
}

/* Fails with -ENOENT. */
MUST_CHECK int trash_look_up(struct fs *fs, enum node_kind dir, const char *name, uint64_t *ret_id);
void trash_list(struct fs_req *req, struct listing *l, enum node_kind dir);
/* Restores an entry of `from`, and responds to the request. */
void trash_rename(struct fs_req *req, const struct where *from, const char *name,
		  uint64_t new_parent, const char *new_name, unsigned flags);

#endif
