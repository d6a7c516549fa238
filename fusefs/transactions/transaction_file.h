/*
 * Names and files below transactions/ (docs/semantics.md, "Transactions"):
 *
 *   ID/                  ID@N/: the same of its present session, for processes that do not descend
 *                        from the one that has begun it
 *   ID/control           opened read-write it begins a session, which ends when it is closed
 *   ID/state
 *   ID/topics/T/...      as topics/T/, for writing; looks empty, as those of groups
 *   ID/offsets/GROUP     takes the lines of groups/GROUP/commit
 *
 * An open file of a topic is one like any other (produce.h), but what it appends goes to its
 * session.
 */
#ifndef TOPICFS_FUSEFS_TRANSACTION_FILE_H
#define TOPICFS_FUSEFS_TRANSACTION_FILE_H

#include "fusefs/fs.h"

/* transaction_names.c */
/* A name in transactions/, or below: 0 with its node id, -ENOENT, -ESTALE and others. */
MUST_CHECK int transaction_look_up(struct fs *fs, const struct where *dir, const char *name,
				   uint64_t *ret_id);
void transaction_list(fuse_req_t req, struct listing *l, const struct where *w);
/* Of what is neither a topic's nor a group's. */
mode_t transaction_file_mode(const struct where *w);
void transaction_mkdir(fuse_req_t req, const char *name, mode_t mode);
void transaction_rmdir(fuse_req_t req, const char *name);

/* transaction_file.c */
/* What kind of open file it becomes. False: its session is not known any more. */
bool transaction_file_find(struct where *w);
/* Of one that does not go on: what `errors` is to call it. */
void transaction_file_lost(struct fs *fs, struct handle *h);
/* Of `control` the session's number. */
MUST_CHECK int transaction_file_text(struct fs *fs, const struct where *w, struct buf *out);

/* Whether it is the `control` of a session, and not of who looks, or aborts. */
static inline bool transaction_file_is_owner(const struct handle *h)
{
	return h->kind == NODE_TRANSACTION_CONTROL && h->can_read && h->can_write;
}

/* Whether the next process can go on with it. Takes every handle. */
static inline bool transaction_file_goes_on(const struct handle *h)
{
	return (!h->node || h->node->kind == h->kind) &&
	       (!h->transaction || transaction_file_is_owner(h));
}

#endif
