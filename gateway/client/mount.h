/*
 * The mount as this client uses it: whole small files, one write, and for each refusal the sentence
 * that the broker wrote to /errors. Paths are relative to the mount, and printed like printf's.
 */
#ifndef TOPICFS_CLIENT_MOUNT_H
#define TOPICFS_CLIENT_MOUNT_H

#include "gateway/client/refusal.h"

#include <limits.h>
#include <stdint.h>

struct mount {
	char dir[PATH_MAX - NAME_MAX * 4]; /* absolute */
};

/* The directory need not be there yet, nor a broker. False, and errno, where its name is too long.
 */
bool mount_init(struct mount *m, const char *dir);

/* Where a call began, for finding its line in /errors. */
int64_t mount_now_ms(void);

/* Opens a file. Its descriptor, or -1 with a refusal. */
int mount_open(const struct mount *m, int flags, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(4, 5);
/* Appends all that a file holds. */
bool mount_read(const struct mount *m, struct buf *out, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(4, 5);
/* Whether the user of this thread has the permissions in mode (R_OK, W_OK). A gateway asks before
 * it serves a request from a descriptor or from state that an earlier request left behind. */
bool mount_permits(const struct mount *m, int mode, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(4, 5);
/* One write. */
bool mount_write(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		 ...) PRINTF_LIKE(4, 5);
bool mount_mkdir(const struct mount *m, struct refusal *r, const char *path, ...) PRINTF_LIKE(3, 4);
bool mount_rmdir(const struct mount *m, struct refusal *r, const char *path, ...) PRINTF_LIKE(3, 4);
bool mount_unlink(const struct mount *m, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(3, 4);
/* As mount_write(), of a file that need not be there yet. */
bool mount_make(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		...) PRINTF_LIKE(4, 5);
/* The names in a directory, in their order, each with a newline. */
bool mount_list(const struct mount *m, struct buf *out, struct refusal *r, const char *path);

/* Refuses by what a call of this thread, begun at begin_ms, failed with. Returns false. */
bool mount_refuse(const struct mount *m, struct refusal *r, int err, int64_t begin_ms,
		  const char *path);
/* Whether a mount of topicfs is there and answers. Waits for that. */
bool mount_answers(const struct mount *m, struct refusal *r);

#endif
