/*
 * Continues a thin mount's reader of a topic on another broker (lib/protocol/thin.h). Unlike the
 * state in the relay, this one is independent of the architecture and of the broker, and is not
 * trusted. It holds only positions and unread text. The path decides which topic, partition and key
 * are read.
 */
#ifndef TOPICFS_FUSEFS_SOCKET_READER_RESUME_H
#define TOPICFS_FUSEFS_SOCKET_READER_RESUME_H

#include "fusefs/fs.h"

/* Call after a read at this position has returned data. Accepts any handle. */
void reader_note_read(struct handle *h, uint64_t pos, struct word data);
/* Appends the state, which excludes h->frontier so that most short reads leave it unchanged.
 * Returns false if the file is of another kind, or if `out` would exceed max_len. */
bool reader_put_state(const struct handle *h, size_t max_len, struct buf *out);
/* Applies a state to a file that has just been opened by the same path. After a failure, which is
 * -EBADMSG, -ESTALE or -ENOMEM, the file can only be released. */
MUST_CHECK int reader_take_state(struct fs *fs, struct handle *h, struct cursor *state,
				 uint64_t frontier);

#endif
