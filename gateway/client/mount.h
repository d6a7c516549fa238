/*
 * File operations on the mount, for the gateways. A function that fails fills in a struct refusal
 * with the errno and the message that the broker wrote to /errors. Paths are printf formats,
 * relative to the mount point.
 */
#ifndef TOPICFS_CLIENT_MOUNT_H
#define TOPICFS_CLIENT_MOUNT_H

#include "gateway/client/refusal.h"

#include <limits.h>
#include <stdint.h>

struct mount {
	char dir[PATH_MAX - NAME_MAX * 4]; /* absolute path of the mount point, or of the socket */
	bool is_socket;			   /* file operations use the broker's socket */
};

/* The directory and the broker need not exist yet. Returns false and sets errno if the path is too
 * long. */
bool mount_init(struct mount *m, const char *dir);
/* The same for a broker that is reached through its socket. */
bool mount_init_socket(struct mount *m, const char *path);
/* Connects to the broker's socket. On a mount, cluster/socket names it. Returns a blocking
 * descriptor or a negative errno, and stores the ID for the hello. */
int mount_connect(const struct mount *m, uint64_t *ret_socket_id);

/* Wall-clock time. Read it before a system call, so that mount_refuse() can find that call's line
 * in /errors. */
int64_t mount_now_ms(void);

/* Opens a file. Returns its descriptor, or -1 with the error in *r. */
int mount_open(const struct mount *m, int flags, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(4, 5);
/* Appends the contents of a file to out. */
bool mount_read(const struct mount *m, struct buf *out, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(4, 5);
/* Whether this thread's user has the permissions in mode (R_OK, W_OK). A gateway checks this before
 * it serves a request from a descriptor or state that an earlier request left behind. */
bool mount_permits(const struct mount *m, int mode, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(4, 5);
/* Writes text to an existing file with a single write(). */
bool mount_write(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		 ...) PRINTF_LIKE(4, 5);
bool mount_mkdir(const struct mount *m, struct refusal *r, const char *path, ...) PRINTF_LIKE(3, 4);
bool mount_rmdir(const struct mount *m, struct refusal *r, const char *path, ...) PRINTF_LIKE(3, 4);
bool mount_unlink(const struct mount *m, struct refusal *r, const char *path, ...)
	PRINTF_LIKE(3, 4);
/* Like mount_write(), but creates the file if it does not exist. */
bool mount_make(const struct mount *m, const struct buf *text, struct refusal *r, const char *path,
		...) PRINTF_LIKE(4, 5);
/* Appends the names in a directory, sorted, one per line. */
bool mount_list(const struct mount *m, struct buf *out, struct refusal *r, const char *path);

/* Fills in *r for a system call on path that this thread started at begin_ms and that failed with
 * err. Returns false. */
bool mount_refuse(const struct mount *m, struct refusal *r, int err, int64_t begin_ms,
		  const char *path);
/* Whether topicfs is mounted and responds. Blocks until the mount responds. */
bool mount_answers(const struct mount *m, struct refusal *r);

#endif
