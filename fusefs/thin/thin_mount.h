/*
 * A thin mount: a FUSE file system that passes each call to a broker (lib/protocol/thin.h), and
 * keeps only what it takes to continue its open files on another one. See
 * docs/internals/files.md#thin-clients.
 */
#ifndef TOPICFS_FUSEFS_THIN_MOUNT_H
#define TOPICFS_FUSEFS_THIN_MOUNT_H

#include "fusefs/session.h"

struct thin_mount;
struct watch_notifier;

/* The mount borrows all of these. */
struct thin_mount_host {
	const char *dir; /* the canonical mount point, after session_prepare() */
	bool allows_others;
	int signal_fd; /* becomes readable when the mount must stop */
	struct watch_notifier *notifier;
	/* As bridge_open() and bridge_probe_ms() in shared/bridge/bridge.h. */
	void *ctx;
	int (*open)(void *ctx);
	int64_t (*probe_ms)(void *ctx);
};

/* Logs in and mounts. Fails with -EINTR after a signal. */
MUST_CHECK int thin_mount_new(const struct thin_mount_host *host, struct thin_mount **ret,
			      struct session_why *why);
/* Serves until a signal or an unmount, and then finishes the pending closes. */
MUST_CHECK int thin_mount_serve(struct thin_mount *m);
/* Unmounts. Accepts NULL. */
void thin_mount_free(struct thin_mount *m);

#endif
