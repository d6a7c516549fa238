/*
 * The session of a mount that forwards its requests to this broker. guest.c owns it.
 */
#ifndef TOPICFS_FUSEFS_GUEST_H
#define TOPICFS_FUSEFS_GUEST_H

#include "fusefs/forward/remote.h"

struct guest {
	struct list link; /* fs->guests */
	struct fs *fs;
	uint32_t node;
	uint64_t session;
	uint32_t pid_base; /* added to the IDs of its processes; 0: all ranges were taken */
	struct fuse_session *se;
	int fd; /* identifies the guest in on_writev() */
	bool is_ending;
	bool has_closed; /* a file may have is_closed set */
	uint64_t oldest; /* the guest's oldest unanswered request, as last reported */
	struct list files, tasks;
	/* The current internal request, which is answered synchronously. */
	uint64_t own;
	bool is_own_done;
	struct buf own_answer;
};

/* The shard for which the current request was forwarded, or 0 if it was not. */
static inline uint32_t guest_shard(const struct fs *fs)
{
	LIST_FOREACH(pos, &fs->guests) {
		const struct guest *g = LIST_ENTRY(pos, struct guest, link);

		if (g->se == fs->asks)
			return (uint32_t)MAX(g->session >> REMOTE_SHARD_SHIFT, 1) - 1;
	}
	return 0;
}

#endif
