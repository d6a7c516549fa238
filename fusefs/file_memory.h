/*
 * Counts the buffers of open files, listings and waiting requests against the memory budget.
 *
 * A buffer is charged after it has grown. Once the budget is short, a user whose files hold a lot
 * gets ENOMEM before the next request has any effect. Closing a file always works.
 */
#ifndef TOPICFS_FUSEFS_FILE_MEMORY_H
#define TOPICFS_FUSEFS_FILE_MEMORY_H

#include "fusefs/fs.h"

#define FILE_MEMORY_TEXT                                                                           \
	"this user's open files have used up the broker's memory: close some, or raise "           \
	"memory.budget.bytes"

/* Replaces the user's charge *charged, which starts at 0. */
void file_memory_set(struct fs *fs, uint32_t uid, size_t *charged, size_t bytes);
/* Updates the charge of the file with this key, if it is still open. */
void file_memory_update(struct fs *fs, uint64_t fh);
/* Whether the user's request must fail. A modest one, which probably needs little more memory, may
 * also use the last quarter of the budget. */
bool file_memory_refuses(struct fs *fs, uint32_t uid, bool is_modest);
/* These return -ENOMEM with why if the request must fail. */
MUST_CHECK int file_memory_check_open(struct fs *fs, const struct handle *h, struct be_why *why);
MUST_CHECK int file_memory_check_write(struct fs *fs, const struct handle *h, struct word data,
				       struct be_why *why);
/* Call if an append has failed for lack of memory. The next write may be the rest of that line,
 * so file_memory_check_repeat() fails every other write until this one is repeated. */
void file_memory_note_refusal(struct handle *h, struct word data);
MUST_CHECK int file_memory_check_repeat(struct handle *h, struct word data, struct be_why *why);

#endif
