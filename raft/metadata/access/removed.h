/*
 * The table of removed users. A local process can still have a removed user's uid, and the rules,
 * quotas and mode bits that restricted it through that user's name or groups must keep applying.
 * An entry never grants anything. It lasts until a user with its uid is created or changed.
 *
 * The changes are those of user_change.h. REMOVE copies a user from the table of users as it was
 * before the command. PUT adds an entry of a snapshot.
 */
#ifndef TOPICFS_METADATA_ACCESS_REMOVED_H
#define TOPICFS_METADATA_ACCESS_REMOVED_H

#include "raft/metadata/access/users.h"

/* A full table drops the lowest uid that the cluster has assigned, as no Unix account has it. */
#define REMOVED_USERS_MAX 100000U

extern const struct access_table_ops removed_users_ops;

/* The entries in the order of uids, without credentials. Returns NULL past the last one. */
const struct access_user *removed_user_at(const struct access *a, uint32_t idx);
/* A uid can have several entries. Returns NULL past the last one. */
const struct access_user *removed_user_find(const struct access *a, uint32_t uid, uint32_t idx);
void removed_users_forget(struct access *a, uint32_t uid);

#endif
