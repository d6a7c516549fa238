/*
 * The metadata log of a cluster. raft/core/raft.h decides its contents, and this module does the
 * I/O. The log and its snapshots are the same files as on a standalone broker (metalog.h). An
 * additional file, `quorum-state`, holds the term and the vote.
 *
 * Any broker can propose a change. It resends the change to the controller until the change appears
 * in the log; the metadata gives a duplicate the result of the original. The caller gets the result
 * when every live broker has applied the change.
 */
#ifndef TOPICFS_DAEMON_QUORUM_H
#define TOPICFS_DAEMON_QUORUM_H

#include "raft/core/raft.h"
#include "raft/metalog/metalog.h"

struct quorum_options {
	uint32_t node;
	bool founds; /* if the log is empty, create a cluster with this broker as its only voter */
	uint64_t incarnation; /* identifies this run; each run numbers its changes from 1 */
	uint64_t seed;
	int64_t election_ms, heartbeat_ms;
	int64_t timeout_ms; /* request.timeout.ms: how long a change waits for a controller */
	void *ctx;
	/* Send a Raft message to a peer, and a metadata change to the controller. */
	void (*send)(void *ctx, uint32_t node, const struct raft_message *m);
	void (*propose)(void *ctx, uint32_t node, const void *cmd, size_t len);
	/* The result of the change that metalog_propose() was given with this token. index is that
	 * of its log entry, or 0 if this broker has not applied one. */
	void (*answer)(void *ctx, struct completion *token, uint64_t index, int err,
		       const char *sentence);
	/* A snapshot has replaced the whole state. */
	void (*replaced)(void *ctx);
	/* Called at startup for each broker address in the log, in order. The entries may not be
	 * committed. */
	void (*heard)(void *ctx, uint32_t node, const char *address);
	/* A METADATA_INSYNC has changed some of the partitions that it names. May be NULL. */
	void (*insync_changed)(void *ctx, const struct metadata_cmd *cmd);
};

/* A voter's ID combines its node ID and its data directory, so a wiped broker is a new voter. */
static inline uint64_t quorum_id(uint32_t node, const uint8_t directory_id[16])
{
	uint32_t low;

	memcpy(&low, directory_id, sizeof(low));
	return (uint64_t)node << 32 | low;
}

static inline uint32_t quorum_node(uint64_t id)
{
	return (uint32_t)(id >> 32);
}

/* Whether the node is a member, with any data directory. */
static inline bool quorum_has_node(const struct raft_members *m, uint32_t node)
{
	for (unsigned i = 0; i < m->cnt; i++)
		if (quorum_node(m->v[i].id) == node)
			return true;
	return false;
}

/* Whether the data directory has no metadata, and can therefore join any cluster. */
MUST_CHECK int quorum_is_empty(struct store *s, bool *ret);

/* metalog_open() and metalog_free() call these. */
MUST_CHECK int quorum_open(struct metalog *m, const struct quorum_options *o, int64_t mono_ms,
			   char *sentence);
void quorum_free(struct metalog *m);
MUST_CHECK int quorum_propose(struct metalog *m, const struct metadata_cmd *cmd,
			      struct completion *token);
void quorum_on_synced(struct metalog *m, uint64_t write);
bool quorum_is_idle(const struct metalog *m);
/* The number of this broker's proposals that it has not applied yet. */
unsigned quorum_unapplied_cnt(const struct metalog *m);

/* Handles timeouts and does the work that Raft has requested. On -EIO the process must exit. */
MUST_CHECK int quorum_step(struct metalog *m, int64_t now_ms, int64_t mono_ms);
int64_t quorum_deadline(const struct metalog *m);
void quorum_on_message(struct metalog *m, int64_t mono_ms, const struct raft_message *msg);
/* Sends the next committed entries to a non-member; see raft_feed(). */
void quorum_feed(struct metalog *m, uint64_t to, uint64_t index, uint64_t offset);
/* Reports that the process of the broker with this quorum_id() has exited. */
void quorum_on_gone(struct metalog *m, int64_t mono_ms, uint64_t id);
/* Handles another broker's proposal. It is ignored unless this broker is the controller. */
void quorum_on_proposed(struct metalog *m, const void *cmd, size_t len);
/* Every live broker has applied the log up to index. Completes the changes that waited for that. */
void quorum_on_everywhere(struct metalog *m, uint64_t index);
/* Proposes a membership change. Returns -EAGAIN if this broker is not the controller, or if the
 * previous change is still pending. */
MUST_CHECK int quorum_set_members(struct metalog *m, const struct raft_members *members);

enum quorum_loss { QUORUM_LOST_NOTHING, QUORUM_LOST_CACHE, QUORUM_LOST_SYNCED };
/* Classifies this broker's possible data loss since its last registration. Set clean if the last
 * shutdown was clean. */
enum quorum_loss quorum_loss(const struct metalog *m, bool clean);
/* Whether the metadata has a newer registration of this data directory than the directory itself
 * records. It is then an old copy, such as a restored backup, and lacks later records. */
bool quorum_is_old_copy(const struct metalog *m, uint32_t node);
/* Records that data was lost, so that quorum_loss() reports it at the next startup unless
 * this broker registers first. Blocks to write a small file. */
MUST_CHECK int quorum_on_lost(struct metalog *m);
/* As raft_restore_commit(). quorum_step() then applies the entries. */
bool quorum_restore(struct metalog *m, uint64_t index, uint64_t term);
/* The number of this broker's last registration, or 0. */
uint64_t quorum_registration(const struct metalog *m);
/* The highest wire version in the snapshot and the log at startup. It may not be committed. */
unsigned quorum_loaded_version(const struct metalog *m);
/* Records that a registration was applied. Blocks to write a small file. */
MUST_CHECK int quorum_on_registered(struct metalog *m, uint64_t number);

/* NULL on a standalone broker. */
const struct raft *quorum_raft(const struct metalog *m);
/* The controller's node ID, or 0 if it is unknown. */
uint32_t quorum_controller(const struct metalog *m);
/* Whether this broker is the controller and has applied all entries of earlier terms. */
bool quorum_leads(const struct metalog *m);

#endif
