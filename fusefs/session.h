/*
 * The mount itself, driven by the caller's own loop (kernel/session.c). libfuse mounts and
 * negotiates the connection. A broker passes all later messages to its own transport
 * (kernel/kernel.h), and a thin mount passes them to libfuse.
 */
#ifndef TOPICFS_FUSEFS_SESSION_H
#define TOPICFS_FUSEFS_SESSION_H

#include "shared/callers/session_process.h"

#include <stddef.h>
#include <stdint.h>

struct fs;
struct fuse_lowlevel_ops;
struct session;

struct session_why {
	char text[400]; /* one sentence that says what to do */
};

/*
 * Looks at the mount point before anything else is begun: makes the directory where it is missing,
 * takes away a stale mount of a broker that died, and refuses what is mounted otherwise (-EBUSY;
 * also where it does not answer), a missing /dev/fuse (-ENODEV), a kernel that would abort waiting
 * readers (-EOPNOTSUPP). dir must be absolute.
 */
MUST_CHECK int session_prepare(const char *dir, struct session_why *why);
/* Finds out whether session_mount() would be permitted. Nothing is mounted on `dir` itself. */
MUST_CHECK int session_try(const char *dir, struct session_why *why);
/* Mounts. -EPERM with a sentence; -ENOMEM. The session is the caller's; fs outlives it. */
MUST_CHECK int session_mount(struct fs *fs, const char *dir, bool no_splice, struct session **ret,
			     struct session_why *why);

struct session_thin {
	const struct fuse_lowlevel_ops *ops;
	void *userdata;
	/* Sees each message of the kernel before libfuse does. It may be NULL. */
	void (*on_request)(void *userdata, const void *message);
	bool allows_others;
};
/* The same for a thin mount, which has its own operations. */
MUST_CHECK int session_mount_thin(const struct session_thin *thin, const char *dir,
				  struct session **ret, struct session_why *why);
struct fuse_session *session_fuse(const struct session *s);
/* The descriptor to poll for requests. */
int session_fd(const struct session *s);
/* Handles one request without waiting. 1: one was handled; 0: none is there. Nothing more will
 * come: -ENODEV: the mount was taken away; once -ECONNABORTED: it is there, but the kernel ended
 * its connection (a write to its `abort`, umount -f). */
int session_step(struct session *s);
/* Detaches the mount: no new opens; what is open goes on until session_free(). */
void session_detach(struct session *s);
/* Ends it. Takes NULL. */
void session_free(struct session *s);

/* How often a read lets the event loop run while its caller has not gone to sleep yet. */
#define SESSION_CALL_TRIES_MAX 4096U
/* The same while the caller's command line is being read. */
#define SESSION_COMMAND_TRIES_MAX 16384U
/* The command that a local busybox or coreutils runs. After -EAGAIN, call again in a later round.
 */
MUST_CHECK int session_command(int32_t tid, char *ret, size_t len);

/* Thin mounts send these values too. */
enum session_close {
	SESSION_CLOSE_LAST,	 /* the process has no other descriptor for writing the file */
	SESSION_CLOSE_DUPLICATE, /* it has one */
	SESSION_CLOSE_UNKNOWN,	 /* it keeps running, and may have one */
	SESSION_CLOSE_KILLED,	 /* it exits with a signal or a status other than 0 */
	SESSION_CLOSE_HIDDEN,	 /* /proc does not show it */
};
/* Call during a thread's FLUSH of the file with this st_ino, which is 0 if it is unknown. */
enum session_close session_close_kind(int32_t tid, uint64_t ino);

#endif
