/*
 * The names and files under transactions/ (docs/guides/exactly-once.md):
 *
 *   ID/                a transactional id
 *   ID@N/              the same files for its current session N, for processes that do not
 *                      descend from the one that started the session
 *   ID/control         opening it read-write starts a session, and closing it ends the session
 *   ID/state           the status of the session and its transaction
 *   ID/topics/T/...    like topics/T/, but write-only; lists as empty, as in a group
 *   ID/offsets/GROUP   accepts the same lines as groups/GROUP/commit
 *
 * A topic's file behaves like any other (produce.h), but its records are buffered in the session.
 */
#ifndef TOPICFS_FUSEFS_TRANSACTION_FILE_H
#define TOPICFS_FUSEFS_TRANSACTION_FILE_H

#include "fusefs/fs.h"

/* transaction_names.c */
/* Looks up a name in or under transactions/. Returns 0, -ENOENT, -ESTALE or another errno. */
MUST_CHECK int transaction_look_up(struct fs *fs, const struct where *dir, const char *name,
				   uint64_t *ret_id);
void transaction_list(struct fs_req *req, struct listing *l, const struct where *w);
void transaction_mkdir(struct fs_req *req, const char *name, mode_t mode);
void transaction_rmdir(struct fs_req *req, const char *name);

/* transaction_file.c */
/* Maps w->kind to the kind of the open file. Returns false if its session is no longer known. */
bool transaction_file_find(struct where *w);
/* Restores the path of a file that could not be resumed, for messages in `errors`. */
void transaction_file_lost(struct handle *h, const struct buf *saved);
/* Renders `state`, or the session number for `control`. */
MUST_CHECK int transaction_file_text(struct fs *fs, const struct where *w, struct buf *out);

/* Whether this is the `control` that owns a session, not one opened only to read or to abort. */
static inline bool transaction_file_is_owner(const struct handle *h)
{
	return h->kind == NODE_TRANSACTION_CONTROL && h->can_read && h->can_write;
}

/* Whether the next process can resume the file. Accepts any handle. */
static inline bool transaction_file_goes_on(const struct handle *h)
{
	return (!h->node || h->node->kind == h->kind) &&
	       (!h->transaction || transaction_file_is_owner(h));
}

#endif
