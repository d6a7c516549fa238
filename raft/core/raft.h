/*
 * Raft consensus (Ongaro, Ousterhout: "In Search of an Understandable Consensus Algorithm"), with
 * pre-vote, check-quorum, learners, and membership changes of one voter at a time.
 *
 * This is a pure state machine. Time is an argument and randomness comes from a seed. raft_take()
 * returns the work for the caller: messages to send, a term and a vote to save, and entries to
 * write. The caller reports when these are durable (raft_on_saved(), raft_on_written()). Until then
 * no vote or acknowledgement is sent, and the leader's own log does not count toward a majority.
 *
 *                     no leader for a timeout
 *      follower ─────────────────────────────▶ precandidate
 *        ▲  ▲   a leader, or a newer term          │ a majority would vote for it
 *        │  └───────────────────────────────┐      ▼
 *        │                                  └─ candidate
 *        │ a newer term; no majority heard         │ a majority has voted for it
 *        └─────────────────────────────── leader ◀─┘
 *
 * Indexes start at 1. Entries up to and including snap_index are in a snapshot, which the caller
 * stores.
 */
#ifndef TOPICFS_RAFT_RAFT_H
#define TOPICFS_RAFT_RAFT_H

#include "lib/base/assert.h"

#include <stddef.h>
#include <stdint.h>

/* The limit on voters plus learners. Other nodes follow the log by fetching it from a member. */
#define RAFT_MEMBER_MAX 64U
/* Maximum size of the entries in one message, unless a single entry is larger. */
#define RAFT_MESSAGE_BYTES (256U * 1024U)
/* Maximum number of entries in one message. */
#define RAFT_MESSAGE_ENTRIES 256U

/* The membership. An ID identifies a broker and its data directory, so a wiped broker is new. */
struct raft_members {
	unsigned cnt;
	struct {
		uint64_t id; /* not 0 */
		bool votes;  /* false: a learner, which gets the log but is in no majority */
	} v[RAFT_MEMBER_MAX];
};

static inline bool raft_members_has_voter(const struct raft_members *m, uint64_t id)
{
	for (unsigned i = 0; i < m->cnt; i++)
		if (m->v[i].id == id)
			return m->v[i].votes;
	return false;
}

enum raft_entry_kind { RAFT_NOOP, RAFT_COMMAND, RAFT_MEMBERS };

struct raft_entry {
	uint64_t term;
	enum raft_entry_kind kind;
	uint32_t len;
	uint8_t *data; /* of RAFT_MEMBERS: raft_members_encode() */
};

enum raft_message_kind {
	RAFT_ASK_PREVOTE, /* index, log_term: of the last entry; term: the proposed term */
	RAFT_ASK_VOTE,	  /* the same, with the term that the candidate has started */
	RAFT_PREVOTE,	  /* ok */
	RAFT_VOTE,	  /* ok */
	RAFT_APPEND,	  /* entries after (index, log_term); commit */
	/* ok: the log matches the leader's up to index, and is durable. Otherwise index and
	 * log_term are a hint at where the logs may match. */
	RAFT_APPENDED,
	RAFT_SNAPSHOT,	   /* of (index, log_term), with members; bytes from offset on */
	RAFT_SNAPSHOT_ACK, /* index; offset: the number of bytes received */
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

/* Work for the caller. Everything is borrowed until the next call on this raft. */
struct raft_update {
	struct raft_message *messages;
	unsigned message_cnt;
	/* If save is not 0: persist term and vote, then call raft_on_saved(save). */
	uint64_t save, term, vote;
	/* If write is not 0: truncate the log at write_from, write the entries up to write_to, then
	 * call raft_on_written(write, write_to). */
	uint64_t write, write_from, write_to;
	/* Entries up to this index are committed and can be applied. */
	uint64_t commit;
	/* A piece of an incoming snapshot, or NULL. Pieces arrive in order, starting at offset 0.
	 * After the last one (offset + len == total), install the snapshot and call
	 * raft_on_installed(). */
	const struct raft_message *piece;
};

struct raft_options {
	uint64_t id, seed;
	int64_t election_ms; /* the election timeout is between this and twice this */
	int64_t heartbeat_ms;
};

enum raft_role { RAFT_FOLLOWER, RAFT_PRECANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

struct raft;

/* Creates a raft from its persisted term, vote and snapshot. The caller then passes the log entries
 * to raft_load(), in order. Returns NULL if out of memory. */
struct raft *raft_new(const struct raft_options *o, int64_t now_ms, uint64_t term, uint64_t vote,
		      uint64_t snap_index, uint64_t snap_term, const struct raft_members *members);
MUST_CHECK int raft_load(struct raft *r, uint64_t term, enum raft_entry_kind kind, const void *data,
			 size_t len);
/* Accepts NULL. */
void raft_free(struct raft *r);

/* Gets the work that has accumulated since the last raft_take(). */
void raft_take(struct raft *r, struct raft_update *ret);
/* Gets only the save, and leaves the other work for later. */
void raft_take_save(struct raft *r, struct raft_update *ret);

void raft_tick(struct raft *r, int64_t now_ms);
/* When to call raft_tick() next. */
int64_t raft_deadline(const struct raft *r);
/* Handles a message, which may be late, duplicated or from an unknown node. On -ENOMEM the message
 * is treated as lost. */
MUST_CHECK int raft_on_message(struct raft *r, int64_t now_ms, const struct raft_message *m);
/* Reports that a member's process has exited. If it was the leader, an election starts early. */
void raft_on_gone(struct raft *r, int64_t now_ms, uint64_t id);
void raft_on_saved(struct raft *r, uint64_t save);
/* Reports that this write, and all earlier ones, are durable. */
void raft_on_written(struct raft *r, uint64_t write, uint64_t index);
/* Reports that a write failed and stored nothing. A leader steps down. It can lead again only in a
 * new term, so an index and a term still identify one entry. */
void raft_on_failed(struct raft *r, int64_t now_ms);
/* Reports that the snapshot has replaced the state and the log. */
void raft_on_installed(struct raft *r, uint64_t index, uint64_t term,
		       const struct raft_members *members);
/* The caller saved, in an earlier run, that the entry with this index and term was committed.
 * False: the log does not have that entry. */
bool raft_restore_commit(struct raft *r, uint64_t index, uint64_t term);
/* Discards the entries up to this committed index, for which the caller has a snapshot. */
void raft_compact(struct raft *r, uint64_t index);

/* Appends a command and returns its index and term. The command has taken effect when `commit`
 * reaches that index and the entry still has that term. Fails with -EAGAIN if this is not the
 * leader, or with -ENOMEM. */
MUST_CHECK int raft_propose(struct raft *r, const void *data, size_t len, uint64_t *ret_index,
			    uint64_t *ret_term);
/* Like raft_propose(), for a membership change that adds or removes at most one voter. Fails with
 * -EBUSY if the previous change or the term's first entry is not committed yet, and with -EINVAL if
 * more than one voter changes or none would be left. */
MUST_CHECK int raft_propose_members(struct raft *r, const struct raft_members *m,
				    uint64_t *ret_index, uint64_t *ret_term);

/* Builds a message with committed entries for a non-member whose log is valid up to index, and
 * which has received `offset` bytes of the snapshot. The message is sent in the leader's name, so
 * this returns false if no leader is known. *ret is borrowed until the next call. */
bool raft_feed(struct raft *r, uint64_t to, uint64_t index, uint64_t offset,
	       struct raft_message *ret);

enum raft_role raft_role(const struct raft *r);
/* 0 if unknown. */
uint64_t raft_leader(const struct raft *r);
uint64_t raft_term(const struct raft *r);
uint64_t raft_last_index(const struct raft *r);
/* The last index that is durable. */
uint64_t raft_stable_index(const struct raft *r);
/* Whether this is a leader that has committed an entry of its term, and so all earlier ones. */
bool raft_is_settled(const struct raft *r);
const struct raft_members *raft_members(const struct raft *r);
/* NULL if the entry is in the snapshot or does not exist. */
const struct raft_entry *raft_entry_at(const struct raft *r, uint64_t index);
/* Leader only: the last index that this member has replicated durably, or 0 if unknown. */
uint64_t raft_match(const struct raft *r, uint64_t id);
/* Leader only: the time since this member's last response, or since the election. */
int64_t raft_silence_ms(const struct raft *r, uint64_t id);

/* Encoding of a membership: u32 count, then u64 id and u8 votes per member; little-endian. */
#define RAFT_MEMBERS_LEN_MAX (4U + 9U * RAFT_MEMBER_MAX)
size_t raft_members_encode(const struct raft_members *m, uint8_t ret[RAFT_MEMBERS_LEN_MAX]);
MUST_CHECK int raft_members_decode(const void *data, size_t len, struct raft_members *ret);

#endif
