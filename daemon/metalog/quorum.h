/*
 * The metadata log of a cluster: raft/raft.h decides what stands in it, and here that is carried
 * out on the log's files. The log is the same partition as a single broker's (metalog.h), record by
 * record, and its snapshots are the same files; beside them stands `quorum-state`: term and vote.
 *
 * A change is proposed by any broker: it is sent to the controller again and again until it is seen
 * in the log (the metadata answer a repetition with the first answer), and answered to the caller
 * when every live broker has applied it.
 */
#ifndef TOPICFS_DAEMON_QUORUM_H
#define TOPICFS_DAEMON_QUORUM_H

#include "daemon/metalog/metalog.h"
#include "raft/raft.h"

struct quorum_options {
	uint32_t node;
	bool founds;	      /* where the log is empty: this broker begins a cluster with itself */
	uint64_t incarnation; /* of this life: its changes are numbered anew */
	uint64_t seed;
	int64_t election_ms, heartbeat_ms;
	int64_t timeout_ms; /* request.timeout.ms: how long a change waits for a controller */
	void *ctx;
	/* A message of Raft to a peer; a change of the metadata to the controller. */
	void (*send)(void *ctx, uint32_t node, const struct raft_message *m);
	void (*propose)(void *ctx, uint32_t node, const void *cmd, size_t len);
	/* The result of the change that metalog_propose() was given with this token. index is that
	 * of its log entry, or 0 if this broker has not applied one. */
	void (*answer)(void *ctx, struct completion *token, uint64_t index, int err,
		       const char *sentence);
	/* A snapshot has taken the place of the whole state. */
	void (*replaced)(void *ctx);
	/* Of a start, in order: where a broker was by the log, of which nobody has said yet how
	 * much counts. */
	void (*heard)(void *ctx, uint32_t node, const char *address);
};

/* Who a voter is: a node and its data directory, so that a wiped one is another. */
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

/* Whether the data directory has no metadata at all, and may join any cluster. */
MUST_CHECK int quorum_is_empty(struct store *s, bool *ret);

/* metalog_open() and metalog_free() call these. */
MUST_CHECK int quorum_open(struct metalog *m, const struct quorum_options *o, int64_t mono_ms,
			   char *sentence);
void quorum_free(struct metalog *m);
MUST_CHECK int quorum_propose(struct metalog *m, const struct metadata_cmd *cmd,
			      struct completion *token);
void quorum_on_synced(struct metalog *m, uint64_t write);
bool quorum_is_idle(const struct metalog *m);

/* Does what is due, and all that the last calls have led to. -EIO: the process must stop. */
MUST_CHECK int quorum_step(struct metalog *m, int64_t now_ms, int64_t mono_ms);
int64_t quorum_deadline(const struct metalog *m);
void quorum_on_message(struct metalog *m, int64_t mono_ms, const struct raft_message *msg);
/* Sends what follows in the log to one who is no member: see raft_feed(). */
void quorum_feed(struct metalog *m, uint64_t to, uint64_t index, uint64_t offset);
/* The process of the broker with that quorum_id() has ended. */
void quorum_on_gone(struct metalog *m, int64_t mono_ms, uint64_t id);
/* Another broker proposes a change; not taken where this one is no controller. */
void quorum_on_proposed(struct metalog *m, const void *cmd, size_t len);
/* Every live broker has applied the log up to there: who waits for that is answered. */
void quorum_on_everywhere(struct metalog *m, uint64_t index);
/* A change of the controller's own. -EAGAIN: this is none, or the change before is under way. */
MUST_CHECK int quorum_set_members(struct metalog *m, const struct raft_members *members);

/*
 * Whether this broker may have lost records since it was registered last: the machine has started
 * since, and the stop before was not a clean one of that life. clean: the last stop was.
 */
bool quorum_may_have_lost(const struct metalog *m, bool clean);
/* Whether the data directory has registered as that node since it was as it is: then it is an older
 * copy of itself, a backup perhaps, and lacks what was taken since. */
bool quorum_is_old_copy(const struct metalog *m, uint32_t node);
/* Records were lost: quorum_may_have_lost() says so at the next start, unless this broker registers
 * before. Blocking, for a small file. */
MUST_CHECK int quorum_on_lost(struct metalog *m);
/* As raft_restore_commit(). quorum_step() then applies the entries. */
bool quorum_restore(struct metalog *m, uint64_t index, uint64_t term);
/* The number of its last registration; 0: none. */
uint64_t quorum_registration(const struct metalog *m);
/* A registration was applied. Blocking, for a small file. */
MUST_CHECK int quorum_on_registered(struct metalog *m, uint64_t number);

/* NULL: there is none, this broker is alone. */
const struct raft *quorum_raft(const struct metalog *m);
/* The controller; 0: not known. */
uint32_t quorum_controller(const struct metalog *m);
/* This broker is the controller, and knows all that was ever agreed on. */
bool quorum_leads(const struct metalog *m);

#endif
