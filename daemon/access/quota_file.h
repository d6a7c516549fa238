/* The broker's side of the quotas. */
#ifndef TOPICFS_DAEMON_ACCESS_QUOTA_FILE_H
#define TOPICFS_DAEMON_ACCESS_QUOTA_FILE_H

#include "daemon/access/access_file.h"
#include "raft/metadata/access/quotas.h"

extern const struct access_file quota_file;

/* Adds a change that has passed quota_check() to the draft. */
void quota_add_change(struct access_draft *d, const struct quota *q);
/* Call after the metadata was loaded, and after the users or the quotas have changed. */
void quota_refresh(struct host *host);

#endif
