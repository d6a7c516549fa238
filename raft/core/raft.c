/*
 * Terms, elections and the follower's side of Raft; see raft.h. The leader is in raft_lead.c.
 */
#include "raft/core/raft_impl.h"

#include "lib/base/array.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* xorshift64*, which is random enough to spread out election timeouts. */
static uint64_t next_random(struct raft *r)
{
	r->rnd ^= r->rnd >> 12;
	r->rnd ^= r->rnd << 25;
	r->rnd ^= r->rnd >> 27;
	return r->rnd * 0x2545f4914f6cdd1dULL;
}

static void wait_for_leader(struct raft *r)
{
	r->deadline_ms = r->now_ms + r->o.election_ms +
			 (int64_t)(next_random(r) % (uint64_t)r->o.election_ms);
}

struct raft *raft_new(const struct raft_options *o, int64_t now_ms, uint64_t term, uint64_t vote,
		      uint64_t snap_index, uint64_t snap_term, const struct raft_members *members)
{
	struct raft *r = calloc(1, sizeof(*r));

	PRE(o->id && o->election_ms > 0 && o->heartbeat_ms > 0);
	if (!r)
		return NULL;
	r->o = *o;
	r->rnd = o->seed | 1;
	r->now_ms = now_ms;
	r->heard_ms = INT64_MIN;
	r->term = term;
	r->vote = vote;
	r->snap_members = r->members = *members;
	r->snap_index = r->members_index = r->stable = r->commit = r->matched = snap_index;
	r->snap_term = snap_term;
	wait_for_leader(r);
	return r;
}

int raft_load(struct raft *r, uint64_t term, enum raft_entry_kind kind, const void *data,
	      size_t len)
{
	int err = raft_log_put(r, term, kind, data, len);

	if (!err)
		r->stable = raft_last(r);
	r->write_from = 0;
	return err;
}

void raft_free(struct raft *r)
{
	if (!r)
		return;
	for (size_t i = 0; i < r->log_cnt; i++)
		free(r->log[i].data);
	free(r->log);
	free(r->out);
	free(r);
}

struct raft_message *raft_send(struct raft *r, enum raft_message_kind kind, uint64_t to)
{
	if (ARRAY_RESERVE(r->out, r->out_cnt, r->out_cap, 16))
		return NULL;
	r->out[r->out_cnt] =
		(struct raft_message){ .kind = kind, .from = r->o.id, .to = to, .term = r->term };
	return &r->out[r->out_cnt++];
}

bool raft_is_majority(const struct raft *r, const uint64_t *ids, unsigned cnt)
{
	unsigned voters = 0, granted = 0;

	for (unsigned i = 0; i < r->members.cnt; i++)
		voters += r->members.v[i].votes;
	for (unsigned i = 0; i < cnt; i++)
		granted += raft_members_has_voter(&r->members, ids[i]);
	return voters && granted * 2 > voters;
}

static void save(struct raft *r)
{
	r->save_cnt++;
	r->must_save = true;
}

void raft_follow(struct raft *r, uint64_t term, uint64_t leader)
{
	PRE(term >= r->term);
	if (term > r->term) {
		r->term = term;
		r->vote = 0;
		r->vote_for = 0;
		r->matched = r->commit;
		r->in_index = 0;
		r->heard_ms = INT64_MIN;
		save(r);
	}
	if (r->role != RAFT_FOLLOWER)
		wait_for_leader(r);
	r->role = RAFT_FOLLOWER;
	r->leader = leader;
	if (!leader)
		return;
	r->heard_ms = r->now_ms;
	wait_for_leader(r);
}

/* ---- Elections ---- */

static void request_votes(struct raft *r, enum raft_message_kind kind, uint64_t term)
{
	for (unsigned i = 0; i < r->members.cnt; i++) {
		struct raft_message *m;

		if (!r->members.v[i].votes || r->members.v[i].id == r->o.id)
			continue;
		m = raft_send(r, kind, r->members.v[i].id);
		if (!m)
			return;
		m->term = term;
		m->index = raft_last(r);
		m->log_term = raft_term_at(r, raft_last(r));
	}
}

/* Starts a new term as a candidate. Votes are requested once the term is saved. */
static void start_election(struct raft *r)
{
	PRE(r->role == RAFT_PRECANDIDATE);
	r->role = RAFT_CANDIDATE;
	r->term++;
	r->vote = r->o.id;
	r->vote_for = r->leader = 0;
	r->matched = r->commit;
	r->vote_cnt = 0;
	r->in_index = 0;
	save(r);
	wait_for_leader(r);
}

static void on_vote(struct raft *r, uint64_t from)
{
	for (unsigned i = 0; i < r->vote_cnt; i++)
		if (r->votes[i] == from)
			return;
	if (r->vote_cnt == RAFT_MEMBER_MAX)
		return;
	r->votes[r->vote_cnt++] = from;
	if (!raft_is_majority(r, r->votes, r->vote_cnt))
		return;
	if (r->role == RAFT_PRECANDIDATE)
		start_election(r);
	else
		raft_lead_begin(r);
}

/* Pre-vote: first checks whether this node could win. A node that was partitioned then does not
 * disrupt the others with a higher term when it returns. */
static void start_prevote(struct raft *r)
{
	r->role = RAFT_PRECANDIDATE;
	r->leader = 0;
	r->vote_cnt = 0;
	wait_for_leader(r);
	request_votes(r, RAFT_ASK_PREVOTE, r->term + 1);
	on_vote(r, r->o.id);
}

/* Whether this node believes that a leader is alive. */
static bool has_leader(const struct raft *r)
{
	return r->role == RAFT_LEADER || (r->leader && r->heard_ms != INT64_MIN &&
					  r->now_ms - r->heard_ms < r->o.election_ms);
}

static bool is_up_to_date(const struct raft *r, const struct raft_message *m)
{
	uint64_t term = raft_term_at(r, raft_last(r));

	return m->log_term > term || (m->log_term == term && m->index >= raft_last(r));
}

static void answer_prevote(struct raft *r, const struct raft_message *m)
{
	struct raft_message *a = raft_send(r, RAFT_PREVOTE, m->from);

	if (!a)
		return;
	a->ok = m->term > r->term && !has_leader(r) && is_up_to_date(r, m);
	/* A grant echoes the proposed term. A rejection reports the current term. */
	if (a->ok)
		a->term = m->term;
}

static void answer_vote(struct raft *r, const struct raft_message *m)
{
	struct raft_message *a;

	if ((!r->vote || r->vote == m->from) && is_up_to_date(r, m)) {
		r->role = RAFT_FOLLOWER;
		if (!r->vote) {
			r->vote = m->from;
			save(r);
		}
		wait_for_leader(r);
		if (!raft_is_saved(r)) {
			r->vote_for = m->from;
			return;
		}
		a = raft_send(r, RAFT_VOTE, m->from);
		if (a)
			a->ok = true;
		return;
	}
	/* Silence would reject too, but a response tells the candidate the current term. */
	raft_send(r, RAFT_VOTE, m->from);
}

/* ---- The follower's log ---- */

/* Reports to the leader how far the local log matches and is durable. */
static void acknowledge(struct raft *r)
{
	struct raft_message *a;

	if (r->role != RAFT_FOLLOWER || !r->leader || !raft_is_saved(r))
		return;
	a = raft_send(r, RAFT_APPENDED, r->leader);
	if (!a)
		return;
	a->ok = true;
	a->index = MIN(r->stable, r->matched);
}

/* Rejects an append. index is where the leader should continue searching for a match. */
static void reject_append(struct raft *r, const struct raft_message *m, uint64_t index)
{
	struct raft_message *a = raft_send(r, RAFT_APPENDED, m->from);

	if (!a)
		return;
	a->index = index;
	a->log_term = raft_term_at(r, index);
}

static int take_entries(struct raft *r, const struct raft_message *m)
{
	for (unsigned i = 0; i < m->entry_cnt; i++) {
		const struct raft_entry *e = &m->entries[i];
		uint64_t index = m->index + 1 + i;
		int err;

		if (index <= r->snap_index ||
		    (index <= raft_last(r) && raft_term_at(r, index) == e->term))
			continue;
		/* Only a faulty leader contradicts a committed entry. */
		if (index <= r->commit)
			return -EBADMSG;
		if (index <= raft_last(r))
			raft_log_cut(r, index);
		err = raft_log_put(r, e->term, e->kind, e->data, e->len);
		if (err)
			return err;
		r->matched = MAX(r->matched, index);
	}
	r->matched = MAX(r->matched, m->index + m->entry_cnt);
	return 0;
}

static int on_append(struct raft *r, const struct raft_message *m)
{
	int err;

	raft_follow(r, m->term, m->from);
	if (m->index > raft_last(r)) {
		reject_append(r, m, raft_last(r));
		return 0;
	}
	if (m->index >= r->snap_index && raft_term_at(r, m->index) != m->log_term) {
		reject_append(r, m, raft_log_find(r, m->index - 1, m->log_term));
		return 0;
	}
	err = take_entries(r, m);
	r->commit = MAX(r->commit, MIN(m->commit, r->matched));
	acknowledge(r);
	return err;
}

static void on_snapshot(struct raft *r, const struct raft_message *m)
{
	struct raft_message *a;

	raft_follow(r, m->term, m->from);
	if (m->index <= r->commit) {
		acknowledge(r);
		return;
	}
	if (m->index != r->in_index || m->log_term != r->in_term || !m->offset) {
		r->in_index = m->index;
		r->in_term = m->log_term;
		r->in_offset = 0;
	}
	if (m->offset == r->in_offset && m->len) {
		r->piece = *m;
		r->has_piece = true;
		r->in_offset += m->len;
	}
	a = raft_send(r, RAFT_SNAPSHOT_ACK, m->from);
	if (!a)
		return;
	a->index = r->in_index;
	a->offset = r->in_offset;
}

/* ---- Incoming messages ---- */

/* Handles the term of a message that has a newer one. Returns false to ignore the message. */
static bool on_newer_term(struct raft *r, const struct raft_message *m)
{
	switch (m->kind) {
	case RAFT_ASK_PREVOTE:
		return true; /* the term is only proposed */
	case RAFT_PREVOTE:
		if (m->ok)
			return true;
		break;
	case RAFT_ASK_VOTE:
		/* Do not let a candidate depose a leader that is still heard from. */
		if (has_leader(r))
			return false;
		break;
	case RAFT_VOTE:
	case RAFT_APPEND:
	case RAFT_APPENDED:
	case RAFT_SNAPSHOT:
	case RAFT_SNAPSHOT_ACK:
		break;
	}
	raft_follow(r, m->term, 0);
	return true;
}

/* Responds to a message from an older term, so that its sender learns the current term. */
static void answer_stale(struct raft *r, const struct raft_message *m)
{
	if (m->kind == RAFT_APPEND || m->kind == RAFT_SNAPSHOT)
		reject_append(r, m, r->commit);
	else if (m->kind == RAFT_ASK_PREVOTE)
		answer_prevote(r, m);
	else if (m->kind == RAFT_ASK_VOTE)
		raft_send(r, RAFT_VOTE, m->from);
}

int raft_on_message(struct raft *r, int64_t now_ms, const struct raft_message *m)
{
	r->now_ms = MAX(r->now_ms, now_ms);
	if (m->to != r->o.id || m->from == r->o.id)
		return 0;
	if (m->term > r->term && !on_newer_term(r, m))
		return 0;
	if (m->term < r->term) {
		answer_stale(r, m);
		return 0;
	}
	switch (m->kind) {
	case RAFT_ASK_PREVOTE:
		r->prevote = *m;
		answer_prevote(r, m);
		return 0;
	case RAFT_ASK_VOTE:
		answer_vote(r, m);
		return 0;
	case RAFT_PREVOTE:
		if (m->ok && r->role == RAFT_PRECANDIDATE && m->term == r->term + 1)
			on_vote(r, m->from);
		return 0;
	case RAFT_VOTE:
		if (m->ok && r->role == RAFT_CANDIDATE && raft_is_saved(r))
			on_vote(r, m->from);
		return 0;
	case RAFT_APPEND:
		return r->role == RAFT_LEADER ? 0 : on_append(r, m);
	case RAFT_SNAPSHOT:
		if (r->role != RAFT_LEADER)
			on_snapshot(r, m);
		return 0;
	case RAFT_APPENDED:
	case RAFT_SNAPSHOT_ACK:
		raft_lead_on_answer(r, m);
		return 0;
	}
	return 0;
}

void raft_on_saved(struct raft *r, uint64_t number)
{
	PRE(number <= r->save_cnt);
	r->save_done = MAX(r->save_done, number);
	if (!raft_is_saved(r))
		return;
	if (r->role == RAFT_CANDIDATE && !r->vote_cnt) {
		request_votes(r, RAFT_ASK_VOTE, r->term);
		on_vote(r, r->o.id);
	}
	if (r->vote_for) {
		struct raft_message *a = raft_send(r, RAFT_VOTE, r->vote_for);

		ASSERT(r->vote_for == r->vote);
		if (a)
			a->ok = true;
		r->vote_for = 0;
	}
	acknowledge(r);
}

void raft_on_written(struct raft *r, uint64_t write, uint64_t index)
{
	PRE(write <= r->write_cnt);
	if (write <= r->write_void || index <= r->stable)
		return;
	ASSERT(index <= raft_last(r));
	r->stable = index;
	if (r->role == RAFT_LEADER)
		raft_lead_commit(r);
	else
		acknowledge(r);
}

void raft_on_failed(struct raft *r, int64_t now_ms)
{
	r->now_ms = MAX(r->now_ms, now_ms);
	if (r->role == RAFT_LEADER)
		raft_follow(r, r->term, 0);
	/* Drop the unwritten entries. A leader will resend those that others have. */
	if (raft_last(r) > MAX(r->stable, r->commit))
		raft_log_cut(r, MAX(r->stable, r->commit) + 1);
	r->write_from = r->stable < r->commit ? r->stable + 1 : 0;
	r->write_void = r->write_cnt;
}

void raft_on_installed(struct raft *r, uint64_t index, uint64_t term,
		       const struct raft_members *members)
{
	r->in_index = 0;
	if (index <= r->commit)
		return;
	raft_log_reset(r, index, term, members);
	acknowledge(r);
}

bool raft_restore_commit(struct raft *r, uint64_t index, uint64_t term)
{
	if (index <= r->commit)
		return true;
	/* Logs that have the same entry are identical up to it. */
	if (index > r->stable || raft_term_at(r, index) != term)
		return false;
	r->commit = index;
	r->matched = MAX(r->matched, index);
	return true;
}

/* A removed member may campaign until its removal is committed, because it may be the only one that
 * has that entry. */
static bool may_campaign(const struct raft *r)
{
	return raft_members_has_voter(&r->members, r->o.id) || r->members_index > r->commit;
}

void raft_tick(struct raft *r, int64_t now_ms)
{
	r->now_ms = MAX(r->now_ms, now_ms);
	if (r->role == RAFT_LEADER)
		raft_lead_tick(r);
	else if (r->now_ms < r->deadline_ms)
		return;
	else if (may_campaign(r))
		start_prevote(r);
	else
		wait_for_leader(r);
}

void raft_on_gone(struct raft *r, int64_t now_ms, uint64_t id)
{
	int64_t wait_ms = 0;

	r->now_ms = MAX(r->now_ms, now_ms);
	if (r->role != RAFT_FOLLOWER || r->leader != id)
		return;
	/* Stagger the candidates in membership order, to avoid a split vote. */
	for (unsigned i = 0; i < r->members.cnt && r->members.v[i].id != r->o.id; i++)
		if (r->members.v[i].votes && r->members.v[i].id != id)
			wait_ms += r->o.heartbeat_ms;
	r->leader = 0;
	r->deadline_ms = MIN(r->deadline_ms, r->now_ms + wait_ms);
	/* A candidate that noticed the exit first was rejected, because the leader seemed alive. */
	if (r->prevote.term > r->term)
		answer_prevote(r, &r->prevote);
}

int64_t raft_deadline(const struct raft *r)
{
	return r->role == RAFT_LEADER ? MIN(r->deadline_ms, r->now_ms + r->o.heartbeat_ms)
				      : r->deadline_ms;
}

/* ---- Output ---- */

/* Checks the state before the caller acts on it. These invariants hold whatever a peer sends. */
static void check(const struct raft *r)
{
	ASSERT(r->snap_index <= r->commit && r->commit <= raft_last(r));
	ASSERT(r->snap_index <= r->stable && r->stable <= raft_last(r));
	ASSERT(r->matched <= raft_last(r));
	ASSERT(r->snap_index <= r->members_index && r->members_index <= raft_last(r));
	ASSERT(r->save_done <= r->save_cnt && r->write_void <= r->write_cnt);
	ERGO(r->role == RAFT_CANDIDATE, r->vote == r->o.id && !r->leader);
	ERGO(r->role == RAFT_LEADER, r->vote == r->o.id && r->leader == r->o.id);
	ERGO(r->role == RAFT_LEADER, raft_term_at(r, raft_last(r)) == r->term);
}

/* Fills in a queued message's entries. Returns false to drop it, if it is from an earlier term or
 * this node is no longer the leader. */
static bool finish_message(struct raft *r, struct raft_message *m)
{
	if (m->kind == RAFT_APPEND) {
		uint64_t last = raft_last(r);

		if (r->role != RAFT_LEADER || m->index < r->snap_index)
			return false;
		m->entry_cnt = (unsigned)MIN(m->entry_cnt, last - MIN(m->index, last));
		m->entries = m->entry_cnt ? raft_entry_at(r, m->index + 1) : NULL;
	}
	return m->term >= r->term;
}

void raft_take_save(struct raft *r, struct raft_update *ret)
{
	*ret = (struct raft_update){ 0 };
	if (r->must_save) {
		ret->save = r->save_cnt;
		ret->term = r->term;
		ret->vote = r->vote;
		r->must_save = false;
	}
}

void raft_take(struct raft *r, struct raft_update *ret)
{
	unsigned cnt = 0;

	check(r);
	raft_take_save(r, ret);
	ret->commit = r->commit;
	if (r->role == RAFT_LEADER)
		raft_lead_send(r);
	for (unsigned i = 0; i < r->out_cnt; i++)
		if (finish_message(r, &r->out[i]))
			r->out[cnt++] = r->out[i];
	ret->messages = r->out;
	ret->message_cnt = cnt;
	r->out_cnt = 0;
	if (r->write_from && r->write_from <= raft_last(r)) {
		ret->write = ++r->write_cnt;
		ret->write_from = r->write_from;
		ret->write_to = raft_last(r);
		r->write_from = 0;
	}
	if (r->has_piece)
		ret->piece = &r->piece;
	r->has_piece = false;
}

enum raft_role raft_role(const struct raft *r)
{
	return r->role;
}

uint64_t raft_leader(const struct raft *r)
{
	return r->leader;
}

uint64_t raft_term(const struct raft *r)
{
	return r->term;
}

uint64_t raft_last_index(const struct raft *r)
{
	return raft_last(r);
}

uint64_t raft_stable_index(const struct raft *r)
{
	return r->stable;
}

const struct raft_members *raft_members(const struct raft *r)
{
	return &r->members;
}
