/*
 * Replacing and removing keys/KEY/value. See docs/internals/files.md#keys.
 */
#ifndef TOPICFS_FUSEFS_KEY_WRITER_H
#define TOPICFS_FUSEFS_KEY_WRITER_H

#include "fusefs/file_ops.h"

extern const struct file_ops key_writer_ops;

static inline bool is_key_writer(const struct handle *h)
{
	return h->ops == &key_writer_ops;
}

/* Rejects the flags with which a program would expect the old value to stay. */
MUST_CHECK int key_writer_check_open(const struct where *w, int flags, const char **ret_why);
/* Asks the leader whether a file that has just been opened could be stored. Returns the result, or
 * -EINPROGRESS and completes the token. */
MUST_CHECK int key_writer_admit(struct fs_req *req, struct handle *h, struct completion *token,
				struct be_why *why);
/* Handles ftruncate(). Returns false if it has rejected the request. */
MUST_CHECK bool key_writer_truncate(struct fs_req *req, struct handle *h, uint64_t len);
/* Handles a RELEASE that stores the value. Returns false if there is nothing to wait for. */
bool key_writer_release(struct fs_req *req, struct handle *h);
/* Whether the request is retried after such a RELEASE, because it could miss that value. */
bool key_writer_delays(struct fs_req *req, const struct where *where);
/* Makes sure that the file stores nothing more, and gives the cause in `errors`. The cause is NULL
 * if the client still has the bytes. */
void key_writer_discard(struct fs *fs, struct handle *h, const char *cause);

/* The state that lets a thin mount continue the file on a new connection (socket/thin_state.c). */
struct key_writer_progress {
	size_t held_len; /* the bytes that it must write again */
	uint64_t claim;	 /* of a creation with O_EXCL that has not stored yet, or 0 */
	bool is_lost;	 /* it cannot */
	bool is_dirty;	 /* a close would store the value, which may be empty */
	bool is_sealed;	 /* the file has bytes that it no longer holds, but none is unstored */
};

struct key_writer_progress key_writer_progress(const struct handle *h);
/* Continues a file that has been reopened, before its bytes are written again. */
void key_writer_resume(struct handle *h, bool is_dirty);
/* Continues a file that was sealed. It can be synced and closed, but not changed. */
void key_writer_seal(struct handle *h);
/* Continues a creation with O_EXCL. */
void key_writer_resume_claim(struct handle *h, uint64_t claim);

/* Handles the UNLINK of a value in this directory, by appending a tombstone. */
void key_value_unlink(struct fs_req *req, const struct where *dir, const char *name);

#endif
