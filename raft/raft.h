/*
 * Consensus: one log that a majority of voters agrees on, after the Raft paper (Ongaro, Ousterhout:
 * "In Search of an Understandable Consensus Algorithm"), with pre-vote, check-quorum, learners, and
 * membership that changes by one voter at a time.
 *
 * A pure state machine. Time is an argument, chance comes from a seed, and everything that has to
 * be done outside is said by raft_take(): messages to be sent, a term and a vote to be saved,
 * entries to be written. When that is on stable storage the caller says so (raft_on_saved(),
 * raft_on_written()). Nothing that promises something to others leaves before: a vote, an
 * acknowledgement, a leader's own copy in a majority.
 *
 *                     no leader for a timeout
 *      follower ─────────────────────────────▶ precandidate
 *        ▲  ▲   a leader, or a newer term          │ a majority would vote for it
 *        │  └───────────────────────────────┐      ▼
 *        │                                  └─ candidate
 *        │ a newer term; no majority heard         │ a majority has voted for it
 *        └─────────────────────────────── leader ◀─┘
 *
 * Indexes count from 1. What stands at or before snap_index is in a snapshot that the caller keeps.
 */
#ifndef TOPICFS_RAFT_RAFT_H
#define TOPICFS_RAFT_RAFT_H

#include "base/assert.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Voters and learners: more brokers than these follow the metadata by asking one of them. */
#define RAFT_MEMBER_MAX 64U
/* Bytes of entries in one message, but for a single longer one. */
#define RAFT_MESSAGE_BYTES (256U * 1024U)
/* Entries in one message. */
#define RAFT_MESSAGE_ENTRIES 256U

/* Who takes part. An id names a broker and its data directory: one that was wiped is another. */
struct raft_members {
	unsigned cnt;
	struct {
		uint64_t id; /* not 0 */
		bool votes;  /* else a learner: it is sent everything, and counts for nothing */
	} v[RAFT_MEMBER_MAX];
};

enum raft_entry_kind { RAFT_NOOP, RAFT_COMMAND, RAFT_MEMBERS };

struct raft_entry {
	uint64_t term;
	enum raft_entry_kind kind;
	uint32_t len;
	uint8_t *data; /* of RAFT_MEMBERS: raft_members_encode() */
};

enum raft_message_kind {
	RAFT_ASK_PREVOTE, /* index, log_term: of the last entry; term: the one it would begin */
	RAFT_ASK_VOTE,	  /* the same, with the term that it has begun */
	RAFT_PREVOTE,	  /* ok */
	RAFT_VOTE,	  /* ok */
	RAFT_APPEND,	  /* entries behind (index, log_term); commit */
	RAFT_APPENDED, /* ok: the log is that of the leader up to index, and stable; else index and
			* log_term are where it may be */
	RAFT_SNAPSHOT, /* of (index, log_term), with members; bytes from offset on */
	RAFT_SNAPSHOT_ACK, /* index; offset: what is there */
};

struct raft_message {
	enum raft_message_kind kind;
	uint64_t from, to, term;
	uint64_t index, log_term, commit;
	bool ok;
	/* RAFT_APPEND: entry i has index + 1 + i. Borrowed until the next call. */
	const struct raft_entry *entries;
	unsigned entry_cnt;
	/* RAFT_SNAPSHOT; the sender's caller fills in data, len and total. */
	struct raft_members members;
	uint64_t offset, total;
	const uint8_t *data;
	size_t len;
};

/* What is to be done. All of it is borrowed until the next call on this raft. */
struct raft_update {
	struct raft_message *messages;
	unsigned message_cnt;
	/* Term and vote are to be saved; then raft_on_saved(save). 0: nothing. */
	uint64_t save, term, vote;
	/* Entries from here on are to be written, and whatever stood there is cut before; then
	 * raft_on_written(write, write_to). 0: nothing. */
	uint64_t write, write_from, write_to;
	/* Entries up to here are agreed on, and can be applied. */
	uint64_t commit;
	/* A piece of a snapshot that comes in, or NULL. Pieces come in order, the first at offset
	 * 0; with the last one (offset + len == total) it is to be installed: raft_on_installed().
	 */
	const struct raft_message *piece;
};

struct raft_options {
	uint64_t id, seed;
	int64_t election_ms; /* silence of the leader, once to twice that, begins an election */
	int64_t heartbeat_ms;
};

enum raft_role { RAFT_FOLLOWER, RAFT_PRECANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

struct raft;

/*
 * A raft with what was saved of it: term and vote; the snapshot; then the caller gives the entries
 * of the log by raft_load(), in order. NULL: no memory.
 */
struct raft *raft_new(const struct raft_options *o, int64_t now_ms, uint64_t term, uint64_t vote,
		      uint64_t snap_index, uint64_t snap_term, const struct raft_members *members);
MUST_CHECK int raft_load(struct raft *r, uint64_t term, enum raft_entry_kind kind, const void *data,
			 size_t len);
/* Takes NULL. */
void raft_free(struct raft *r);

/* What all calls since the last raft_take() ask for. */
void raft_take(struct raft *r, struct raft_update *ret);

void raft_tick(struct raft *r, int64_t now_ms);
/* When raft_tick() wants to be called. */
int64_t raft_deadline(const struct raft *r);
/* A message came. It may be late, doubled or from nobody we know. -ENOMEM: it is as if it was lost.
 */
MUST_CHECK int raft_on_message(struct raft *r, int64_t now_ms, const struct raft_message *m);
/* That member's process has ended: where it leads, its silence need not be waited for. */
void raft_on_gone(struct raft *r, int64_t now_ms, uint64_t id);
void raft_on_saved(struct raft *r, uint64_t save);
/* With it all that was to be written before is stable, too. */
void raft_on_written(struct raft *r, uint64_t write, uint64_t index);
/* What was to be written could not be, and is not there. A leader steps down, and since a new term
 * comes before it leads again, no index and term mean two things. */
void raft_on_failed(struct raft *r, int64_t now_ms);
/* The snapshot took the place of state and log. */
void raft_on_installed(struct raft *r, uint64_t index, uint64_t term,
		       const struct raft_members *members);
/* The caller saved, in an earlier run, that the entry with this index and term was committed.
 * False: the log does not have that entry. */
bool raft_restore_commit(struct raft *r, uint64_t index, uint64_t term);
/* The caller has a snapshot of its own up to index, which is committed. */
void raft_compact(struct raft *r, uint64_t index);

/* Appends a command and says where: it is agreed on when `commit` gets there and the entry still
 * has that term. -EAGAIN: this is not the leader. -ENOMEM. */
MUST_CHECK int raft_propose(struct raft *r, const void *data, size_t len, uint64_t *ret_index,
			    uint64_t *ret_term);
/* The same of a change of members, one voter more or less. -EBUSY: the last one, or the first entry
 * of the term, is not agreed on yet. -EINVAL: more than one voter changes, or none is left. */
MUST_CHECK int raft_propose_members(struct raft *r, const struct raft_members *m,
				    uint64_t *ret_index, uint64_t *ret_term);

/*
 * What is agreed on, for one who is no member: the message for him whose log is good up to index,
 * and who has `offset` bytes of the snapshot that he is being sent. False: no leader is known, in
 * whose name it would be. Borrowed until the next call.
 */
bool raft_feed(struct raft *r, uint64_t to, uint64_t index, uint64_t offset,
	       struct raft_message *ret);

enum raft_role raft_role(const struct raft *r);
/* 0: not known. */
uint64_t raft_leader(const struct raft *r);
uint64_t raft_term(const struct raft *r);
uint64_t raft_last_index(const struct raft *r);
/* All up to here is written. */
uint64_t raft_stable_index(const struct raft *r);
/* A leader has made out that it has all that was ever agreed on. */
bool raft_is_settled(const struct raft *r);
const struct raft_members *raft_members(const struct raft *r);
/* NULL: it is in the snapshot, or not there. */
const struct raft_entry *raft_entry_at(const struct raft *r, uint64_t index);
/* Of a leader: up to where that member's log is the same, and stable; 0: not known. */
uint64_t raft_match(const struct raft *r, uint64_t id);

/* Members as an entry's data: u32 count, then for each u64 id, u8 votes; little-endian. */
#define RAFT_MEMBERS_LEN_MAX (4U + 9U * RAFT_MEMBER_MAX)
size_t raft_members_encode(const struct raft_members *m, uint8_t ret[RAFT_MEMBERS_LEN_MAX]);
MUST_CHECK int raft_members_decode(const void *data, size_t len, struct raft_members *ret);

#endif
