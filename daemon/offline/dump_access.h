/* The part of `topicfs dump` that shows changes of users, ACLs, quotas and links. */
#ifndef TOPICFS_DAEMON_OFFLINE_DUMP_ACCESS_H
#define TOPICFS_DAEMON_OFFLINE_DUMP_ACCESS_H

#include "raft/metadata/metadata_cmd.h"

/* Appends one JSON field for each table that the command changes. It shows no secrets. */
void dump_access(struct buf *out, const struct metadata_cmd *cmd);
/* The same for a METADATA_AUDIT command. */
void dump_audit(struct buf *out, const struct metadata_cmd *cmd);
void dump_link(struct buf *out, const struct metadata_cmd *cmd);

#endif
