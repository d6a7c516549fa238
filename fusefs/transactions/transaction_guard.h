/*
 * Keeps a transaction from committing without a part of its writes. A write can fail on the
 * writer's mount or on the coordinator, so both run these checks on their handle of `control`.
 */
#ifndef TOPICFS_FUSEFS_TRANSACTION_GUARD_H
#define TOPICFS_FUSEFS_TRANSACTION_GUARD_H

#include "fusefs/fs.h"

/* Whether h adds records or offsets to the session that `control` owns. */
bool transaction_guard_covers(const struct handle *h, const struct handle *control);
/* Call when a `begin` has succeeded. */
void transaction_guard_begin(struct fs *fs, struct handle *control);
/* A request on h has failed, which fails the commit. Accepts any handle. */
void transaction_guard_reject(struct fs *fs, const struct handle *h, int err);
/* The running request fails. If it was opening a file for the caller's transaction, that fails the
 * commit too. Accepts any request. */
void transaction_guard_fail_open(const struct fs_req *req, int err);
/* A line was lost after its write had succeeded, which also fails it. Accepts any handle. */
void transaction_guard_lose(struct fs *fs, const struct handle *h, int err);
/* Returns true if the write is a commit, and has been failed. Accepts any handle. */
bool transaction_guard_refuses(struct fs_req *req, const struct handle *h, struct word command);

#endif
