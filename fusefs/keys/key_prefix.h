/*
 * keys/%PREFIX%/values.json: the latest value of each key with a prefix, and then every change.
 */
#ifndef TOPICFS_FUSEFS_KEY_PREFIX_H
#define TOPICFS_FUSEFS_KEY_PREFIX_H

#include "fusefs/file_ops.h"

/* The data of its OPEN is a struct key_position, or is empty. */
extern const struct file_ops key_prefix_ops;

/* For a GETATTR of the node whose `follower` is h. Appends the changes so far, if a read has met
 * the end. Returns true if the request will be retried. */
bool key_prefix_waits_for_size(struct fs_req *req, struct handle *h);
uint64_t key_prefix_size(const struct handle *h);
/* Appends a struct key_position, or nothing if the file has unread text. */
void key_prefix_put_position(const struct handle *h, struct buf *out);
/* Saves how far the logs are known to lack the prefix, so that a restart ignores their deletion. */
void key_prefix_save_idle(struct fs *fs, const struct handle *h);

/* The whole state except the frontier, for a thin mount. The second function does not trust it. */
void key_prefix_put_state(const struct handle *h, struct buf *out);
MUST_CHECK int key_prefix_take_state(struct handle *h, struct cursor *state, uint64_t frontier);

#endif
