/* The broker's side of the quotas. */
#ifndef TOPICFS_DAEMON_ACCESS_QUOTA_FILE_H
#define TOPICFS_DAEMON_ACCESS_QUOTA_FILE_H

#include "daemon/access/access_file.h"
#include "raft/metadata/access/quotas.h"

extern const struct access_file quota_file;

/* Rejects a limit for a name that no user can have, because it would silently have no effect. */
MUST_CHECK int quota_check_user(const struct quota *q, char ret_message[SENTENCE_MAX]);
/* Adds a change that has passed quota_check() to the draft. */
void quota_add_change(struct access_draft *d, const struct quota *q);
/* Call after the metadata was loaded, and after the users or the quotas have changed. */
void quota_refresh(struct host *host);

#endif
