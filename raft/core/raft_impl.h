/*
 * State shared by raft.c, raft_log.c and raft_lead.c.
 */
#ifndef TOPICFS_RAFT_RAFT_IMPL_H
#define TOPICFS_RAFT_RAFT_IMPL_H

#include "raft/core/raft.h"

/* The leader's view of another member. */
struct raft_peer {
	uint64_t id;
	uint64_t match;	  /* its log matches and is durable up to here */
	uint64_t next;	  /* the next entry to send */
	uint64_t sent;	  /* the last entry in flight; 0: none */
	uint64_t told;	  /* the last commit index sent */
	uint64_t refused; /* index in its last rejection; UINT64_MAX: accepted since */
	int64_t sent_ms;  /* when the last message was sent */
	int64_t heard_ms;
	uint64_t snap_index, snap_offset; /* snapshot being sent; snap_index 0: none */
};

struct raft {
	struct raft_options o;
	uint64_t rnd;
	int64_t now_ms, deadline_ms; /* election timeout, or a leader's next quorum check */
	int64_t heard_ms;	     /* last message from this term's leader; INT64_MIN: none */
	enum raft_role role;
	uint64_t term, vote, leader;

	/* Saves are numbered. Votes and acknowledgements wait for save_done to reach save_cnt. */
	uint64_t save_cnt, save_done;
	bool must_save;	   /* raft_take() has not returned this save yet */
	uint64_t vote_for; /* the candidate to notify once the vote is saved; 0: none */
	uint64_t votes[RAFT_MEMBER_MAX]; /* members that granted a vote in this election */
	unsigned vote_cnt;
	struct raft_message prevote; /* the last request for a pre-vote */

	/* Entries after the snapshot: log[i] has index snap_index + 1 + i. */
	struct raft_entry *log;
	size_t log_cnt, log_cap;
	uint64_t snap_index, snap_term;
	struct raft_members snap_members, members;
	uint64_t members_index; /* the entry that set `members`, or snap_index */
	uint64_t stable;	/* the last durable index */
	uint64_t write_from;	/* the first entry to write; 0: none */
	/* Writes are numbered too. The log was truncated after those up to write_void, so their
	 * completions are ignored: a replacement entry can have the same index and term, and is not
	 * durable yet. */
	uint64_t write_cnt, write_void;
	uint64_t commit;
	uint64_t matched; /* follower only: the log matches the leader's up to here */

	struct raft_peer peers[RAFT_MEMBER_MAX]; /* leader only */
	unsigned peer_cnt;
	uint64_t peers_index; /* the members_index that `peers` was built from */
	uint64_t noop;	      /* the leader's first entry of its term */

	/* The incoming snapshot, and the number of bytes received. */
	uint64_t in_index, in_term, in_offset;
	struct raft_message piece;
	bool has_piece;

	struct raft_message *out;
	unsigned out_cnt, out_cap;
};

/* raft_log.c */
static inline uint64_t raft_last(const struct raft *r)
{
	return r->snap_index + r->log_cnt;
}
/* The term of an entry, or 0 if it is compacted or does not exist. */
uint64_t raft_term_at(const struct raft *r, uint64_t index);
/* Appends an entry, copying the data. */
MUST_CHECK int raft_log_put(struct raft *r, uint64_t term, enum raft_entry_kind kind,
			    const void *data, size_t len);
/* Truncates the log at index, which must not be committed. */
void raft_log_cut(struct raft *r, uint64_t index);
/* The last entry at or before index whose term is at most `term`. */
uint64_t raft_log_find(const struct raft *r, uint64_t index, uint64_t term);
/* Replaces the whole log with a snapshot. */
void raft_log_reset(struct raft *r, uint64_t index, uint64_t term,
		    const struct raft_members *members);

/* raft.c */
/* Queues a message in the current term. Returns NULL if out of memory, which is like a loss. */
struct raft_message *raft_send(struct raft *r, enum raft_message_kind kind, uint64_t to);
void raft_follow(struct raft *r, uint64_t term, uint64_t leader);
static inline bool raft_is_saved(const struct raft *r)
{
	return r->save_done == r->save_cnt;
}
/* Whether the IDs form a majority of the voters. */
bool raft_is_majority(const struct raft *r, const uint64_t *ids, unsigned cnt);

/* raft_lead.c */
void raft_lead_begin(struct raft *r);
void raft_lead_tick(struct raft *r);
/* Sends heartbeats, and missing entries to the members that have none in flight. */
void raft_lead_send(struct raft *r);
/* Advances the commit index after entries became durable on any member. */
void raft_lead_commit(struct raft *r);
void raft_lead_on_answer(struct raft *r, const struct raft_message *m);

#endif
