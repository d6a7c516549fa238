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

#include "fusefs/backend_transactions.h"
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
/* The answer to a mkdir whose id is on stable storage. */
void transaction_mkdir_done(struct fs *fs, struct parked *p);

/* transaction_file.c */
/* What kind of open file it becomes. False: its session is not known any more. */
bool transaction_file_find(struct where *w);
/* -EINPROGRESS: after transaction_file_redo(). */
MUST_CHECK int transaction_file_open(struct fs *fs, struct handle *h, const struct where *w,
				     struct be_caller *c, struct be_why *why);
void transaction_file_redo(fuse_req_t req);
/* What the mount that has opened it is to know. Takes every handle. */
void transaction_file_tell(const struct handle *h, struct buf *out);
/* Takes every handle. */
void transaction_file_close(struct fs *fs, struct handle *h);
/* A `control` is open, or is about to commit by that request: the next process is to know. */
void transaction_file_put(struct fs *fs, const struct handle *h, const struct be_commit *c,
			  uint64_t unique);
/* Whether the next process can go on with it. Takes every handle. */
bool transaction_file_goes_on(const struct handle *h);
/* The process before has opened it. -ESTALE and others. */
MUST_CHECK int transaction_file_resume(struct fs *fs, struct handle *h);
/* Of one that does not go on: what `errors` is to call it. */
void transaction_file_lost(struct fs *fs, struct handle *h);
/* False: it is no such file, or takes the write as any other does. */
bool transaction_file_write(fuse_req_t req, fuse_ino_t ino, struct handle *h, const char *data,
			    size_t len);
/* Of `control` the session's number. */
MUST_CHECK int transaction_file_text(struct fs *fs, const struct where *w, struct buf *out);

#endif
