/*
 * Hides names and statistics from a login. Every user can list topics/ and read `metrics`, so these
 * omit the objects that a confined caller (host_confines_caller()) may not describe.
 */
#ifndef TOPICFS_FUSEFS_VIEWER_H
#define TOPICFS_FUSEFS_VIEWER_H

#include "fusefs/fs.h"
#include "lib/base/identity.h"

/* A zeroed viewer sees everything. */
struct viewer {
	struct fs *fs; /* NULL unless the caller is confined */
	struct identity who;
};

/* Fails with -ENOMEM. Call viewer_fini() in any case. */
MUST_CHECK int viewer_init(struct viewer *v, struct fs *fs, const struct be_caller *c);
void viewer_fini(struct viewer *v);
/* Whether a listing has the directory of this topic, group, subject or transactional ID. */
bool viewer_sees(const struct viewer *v, const struct where *w);
/* Removes the lines about hidden objects from the text of a status file. Fails with -ENOMEM. */
MUST_CHECK int viewer_filter(struct fs *fs, const struct be_caller *c, const struct where *w,
			     struct buf *text);

#endif
