/*
 * The leader's side of Raft: replicates the log and advances the commit index.
 */
#include "raft/core/raft_impl.h"

#include "lib/base/sort.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static struct raft_peer *peer_of(struct raft *r, uint64_t id)
{
	for (unsigned i = 0; i < r->peer_cnt; i++)
		if (r->peers[i].id == id)
			return &r->peers[i];
	return NULL;
}

/* Rebuilds the peer list. A new member is first probed at the end of the log. */
static void update_peers(struct raft *r)
{
	struct raft_peer peers[RAFT_MEMBER_MAX];
	unsigned cnt = 0;

	for (unsigned i = 0; i < r->members.cnt; i++) {
		uint64_t id = r->members.v[i].id;
		const struct raft_peer *old = peer_of(r, id);

		if (id == r->o.id)
			continue;
		peers[cnt++] = old ? *old
				   : (struct raft_peer){ .id = id,
							 .next = raft_last(r) + 1,
							 .sent_ms = INT64_MIN / 2,
							 .heard_ms = r->now_ms };
	}
	memcpy(r->peers, peers, cnt * sizeof(*peers));
	r->peer_cnt = cnt;
}

void raft_lead_begin(struct raft *r)
{
	/* A vote that a power loss could undo would allow a second leader in this term. */
	PRE(r->role == RAFT_CANDIDATE && raft_is_saved(r));
	r->role = RAFT_LEADER;
	r->leader = r->o.id;
	r->peer_cnt = 0;
	update_peers(r);
	r->peers_index = r->members_index;
	r->deadline_ms = r->now_ms + r->o.election_ms;
	r->noop = raft_last(r) + 1;
	/* Only entries of this term commit by majority. The no-op commits the earlier ones too. */
	if (raft_log_put(r, r->term, RAFT_NOOP, NULL, 0))
		raft_follow(r, r->term, 0);
}

bool raft_is_settled(const struct raft *r)
{
	return r->role == RAFT_LEADER && r->commit >= r->noop;
}

void raft_lead_commit(struct raft *r)
{
	uint64_t matches[RAFT_MEMBER_MAX], index;
	unsigned cnt = 0;
	bool is_member = false;

	PRE(r->role == RAFT_LEADER);
	for (unsigned i = 0; i < r->members.cnt; i++) {
		const struct raft_peer *p = peer_of(r, r->members.v[i].id);
		bool is_self = r->members.v[i].id == r->o.id;

		is_member |= is_self;
		if (r->members.v[i].votes)
			matches[cnt++] = is_self ? r->stable : p ? p->match : 0;
	}
	if (!cnt)
		return;
	qsort(matches, cnt, sizeof(*matches), order_u64);
	index = matches[(cnt - 1) / 2];
	if (index <= r->commit || raft_term_at(r, index) != r->term)
		return;
	r->commit = index;
	/* A removed leader steps down once its removal is committed. */
	if (!is_member && r->commit >= r->members_index)
		raft_follow(r, r->term, 0);
}

/* Steps down if a majority has not been heard from, even if no other leader is known. */
void raft_lead_tick(struct raft *r)
{
	uint64_t heard[RAFT_MEMBER_MAX];
	unsigned cnt = 0;

	if (r->now_ms < r->deadline_ms)
		return;
	heard[cnt++] = r->o.id;
	for (unsigned i = 0; i < r->peer_cnt; i++)
		if (r->now_ms - r->peers[i].heard_ms <= r->o.election_ms)
			heard[cnt++] = r->peers[i].id;
	r->deadline_ms = r->now_ms + r->o.election_ms;
	if (!raft_is_majority(r, heard, cnt))
		raft_follow(r, r->term, 0);
}

/* The number of entries from index that fit in one message. */
static unsigned entries_from(const struct raft *r, uint64_t index)
{
	size_t bytes = 0;
	unsigned cnt = 0;

	while (cnt < RAFT_MESSAGE_ENTRIES && index + cnt <= raft_last(r)) {
		bytes += raft_entry_at(r, index + cnt)->len;
		if (cnt && bytes > RAFT_MESSAGE_BYTES)
			break;
		cnt++;
	}
	return cnt;
}

static void send_snapshot(struct raft *r, struct raft_peer *p)
{
	struct raft_message *m = raft_send(r, RAFT_SNAPSHOT, p->id);

	if (!m)
		return;
	if (p->snap_index != r->snap_index) {
		p->snap_index = r->snap_index;
		p->snap_offset = 0;
	}
	m->index = r->snap_index;
	m->log_term = r->snap_term;
	m->members = r->snap_members;
	m->offset = p->snap_offset;
	p->sent = r->snap_index;
}

static void send_entries(struct raft *r, struct raft_peer *p)
{
	struct raft_message *m = raft_send(r, RAFT_APPEND, p->id);

	if (!m)
		return;
	m->index = p->next - 1;
	m->log_term = raft_term_at(r, p->next - 1);
	m->commit = r->commit;
	m->entry_cnt = entries_from(r, p->next);
	p->sent = m->entry_cnt ? m->index + m->entry_cnt : 0;
	p->told = r->commit;
}

void raft_lead_send(struct raft *r)
{
	if (r->members_index != r->peers_index) {
		update_peers(r);
		r->peers_index = r->members_index;
	}
	for (unsigned i = 0; i < r->peer_cnt; i++) {
		struct raft_peer *p = &r->peers[i];
		bool is_due = r->now_ms - p->sent_ms >= r->o.heartbeat_ms;
		bool has_news = p->next <= raft_last(r) || p->told < r->commit;

		ASSERT(p->match < p->next && p->match <= raft_last(r));
		if (!is_due && (p->sent || !has_news))
			continue;
		if (p->next <= r->snap_index)
			send_snapshot(r, p);
		else
			send_entries(r, p);
		p->sent_ms = r->now_ms;
	}
}

void raft_lead_on_answer(struct raft *r, const struct raft_message *m)
{
	struct raft_peer *p = r->role == RAFT_LEADER ? peer_of(r, m->from) : NULL;

	if (!p)
		return;
	p->heard_ms = r->now_ms;
	if (m->kind == RAFT_SNAPSHOT_ACK) {
		if (m->index != p->snap_index || m->offset == p->snap_offset)
			return;
		/* After progress, send the next piece at once. A restarted member starts over. */
		if (m->offset > p->snap_offset)
			p->sent_ms = INT64_MIN / 2;
		p->snap_offset = m->offset;
		return;
	}
	if (!m->ok) {
		uint64_t found = raft_log_find(r, m->index, m->log_term);

		/* A single rejection below `match` may just be late. A repeated one means that the
		 * member was restored from an older copy, and has lost entries that it
		 * acknowledged. */
		if (found < p->match && m->index == p->refused)
			p->match = found;
		p->refused = m->index;
		p->next = MAX(found, p->match) + 1;
		p->sent = 0;
		return;
	}
	/* This leader has sent no such entry. */
	if (m->index > raft_last(r))
		return;
	p->refused = UINT64_MAX;
	if (m->index > p->match) {
		p->match = m->index;
		p->next = MAX(p->next, p->match + 1);
		raft_lead_commit(r);
	}
	if (p->sent && p->match >= p->sent)
		p->sent = 0;
}

uint64_t raft_match(const struct raft *r, uint64_t id)
{
	for (unsigned i = 0; r->role == RAFT_LEADER && i < r->peer_cnt; i++)
		if (r->peers[i].id == id)
			return r->peers[i].match;
	return 0;
}

int64_t raft_silence_ms(const struct raft *r, uint64_t id)
{
	for (unsigned i = 0; r->role == RAFT_LEADER && i < r->peer_cnt; i++)
		if (r->peers[i].id == id)
			return r->now_ms - r->peers[i].heard_ms;
	return 0;
}

static int propose(struct raft *r, enum raft_entry_kind kind, const void *data, size_t len,
		   uint64_t *ret_index, uint64_t *ret_term)
{
	int err = raft_log_put(r, r->term, kind, data, len);

	if (err)
		return err;
	*ret_index = raft_last(r);
	*ret_term = r->term;
	return 0;
}

int raft_propose(struct raft *r, const void *data, size_t len, uint64_t *ret_index,
		 uint64_t *ret_term)
{
	if (r->role != RAFT_LEADER)
		return -EAGAIN;
	return propose(r, RAFT_COMMAND, data, len, ret_index, ret_term);
}

/* The number of voters in a that are not voters in b. */
static unsigned voters_not_in(const struct raft_members *a, const struct raft_members *b)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < a->cnt; i++)
		cnt += a->v[i].votes && !raft_members_has_voter(b, a->v[i].id);
	return cnt;
}

int raft_propose_members(struct raft *r, const struct raft_members *m, uint64_t *ret_index,
			 uint64_t *ret_term)
{
	static const struct raft_members none;
	uint8_t data[RAFT_MEMBERS_LEN_MAX];

	if (r->role != RAFT_LEADER)
		return -EAGAIN;
	/* Two uncommitted changes could have disjoint majorities. That includes a change left by a
	 * previous leader. */
	if (!raft_is_settled(r) || r->members_index > r->commit)
		return -EBUSY;
	if (m->cnt > RAFT_MEMBER_MAX || !voters_not_in(m, &none) ||
	    voters_not_in(m, &r->members) + voters_not_in(&r->members, m) > 1)
		return -EINVAL;
	return propose(r, RAFT_MEMBERS, data, raft_members_encode(m, data), ret_index, ret_term);
}
