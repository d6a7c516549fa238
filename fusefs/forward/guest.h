/*
 * The session of a mount that forwards its requests to this broker. guest.c owns it.
 */
#ifndef TOPICFS_FUSEFS_GUEST_H
#define TOPICFS_FUSEFS_GUEST_H

#include "fusefs/forward/remote.h"

/* The size of a host name. */

struct guest {
	struct list link; /* fs->guests */
	struct fs_transport transport;
	struct fs *fs;
	uint32_t node;
	char host[GUEST_HOST_LEN]; /* "" until it has opened a file */
	uint64_t session;
	uint64_t incarnation; /* of its broker, as registered when the session began */
	uint32_t pid_base;    /* added to the IDs of its processes; 0: all ranges were taken */
	bool is_restricted;   /* by its certificate, so its permissions are checked here */
	bool is_ending;
	bool has_closed; /* a file may have is_closed set */
	uint64_t oldest; /* the guest's oldest unanswered request, as last reported */
	struct list files, tasks;
};

/* The guest that has sent the current request, or NULL. */
static inline const struct guest *guest_of(const struct fs *fs)
{
	return fs_is_from(fs, FROM_GUEST)
		       ? CONTAINER_OF(fs->request->transport, struct guest, transport)
		       : NULL;
}

/* Whether the current request comes from a mount that is trusted to have checked permissions. */
static inline bool guest_is_trusted(const struct fs *fs)
{
	const struct guest *g = guest_of(fs);

	return g && !g->is_restricted;
}

/* The node whose mount the current request's caller uses. */
static inline uint32_t guest_node(const struct fs *fs)
{
	const struct guest *g = guest_of(fs);

	return g ? g->node : fs->be.node;
}

struct caller;
/* Decodes what remote_put_path() has added to the path. The field ends with a NUL. */
void guest_take_origin(struct guest *g, const char *path, size_t path_len, struct caller *caller);
/* The host name of a node that has files open here, or "". The node 0 is this process. */
void guest_host(const struct fs *fs, uint32_t node, char ret[GUEST_HOST_LEN]);

/* The shard for which the current request was forwarded, or 0 if it was not. */
static inline uint32_t guest_shard(const struct fs *fs)
{
	const struct guest *g = guest_of(fs);

	return g ? (uint32_t)MAX(g->session >> REMOTE_SHARD_SHIFT, 1) - 1 : 0;
}

#endif
