/* Fails the lookup of a name whose position or options are wrong. view.h has the grammar. */
#ifndef TOPICFS_FUSEFS_VIEW_LOOKUP_H
#define TOPICFS_FUSEFS_VIEW_LOOKUP_H

#include "fusefs/fs.h"

/* Rejects a name for which view_parse() returned -EINVAL, so the name contains an "@". */
void view_lookup_refuse_invalid(struct fs_req *req, const struct where *dir, const char *name);
/* Returns true if the name has the topic_instance= of another topic, and has been rejected. That
 * value is the inode number of the topic's directory. */
bool view_lookup_refuses_instance(struct fs_req *req, const struct where *dir, const char *name);

#endif
