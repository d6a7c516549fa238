#include "replication/core/replica.h"

#include <errno.h>
#include <stddef.h>

/* A proposal may be lost, so it is repeated at this interval. */
#define REPEAT_MS 500
/* The longest that the high watermark waits for a replica that keeps pace but is not in the ISR. */
#define PACE_MS 500

/* Returns the node's index, or -1 if it is not a member. */
static int find_member(const struct replica_set *s, uint32_t node)
{
	for (unsigned i = 0; i < s->cnt; i++)
		if (s->v[i].node == node)
			return (int)i;
	return -1;
}

const struct replica_member *replica_member(const struct replica_set *s, uint32_t node)
{
	const int i = find_member(s, node);

	return i < 0 ? NULL : &s->v[i];
}

/* Checks the invariants that hold after every event. */
static void check(const struct replica *r)
{
	ERGO(r->end >= 0, r->start <= r->watermark && r->watermark <= r->end);
	ERGO(replica_leads(r), r->peers && find_member(&r->set, r->self) >= 0);
	ERGO(r->end >= 0, r->stable <= r->end && r->synced <= r->watermark);
}

/* ---- Follower lag ---- */

static bool reached_goal(const struct replica_peer *p)
{
	return p->end >= p->goal_end && p->stable >= p->goal_stable;
}

static int64_t time_for_goal(const struct replica *r, unsigned i)
{
	return r->set.v[i].in_sync ? r->lag_ms : PACE_MS;
}

/* Whether a member of the ISR is really in sync. The other members are dropped once there are
 * enough healthy ones; until then, appends are rejected. */
static bool is_healthy(const struct replica *r, unsigned i)
{
	const struct replica_member *m = &r->set.v[i];

	return m->in_sync &&
	       (m->node == r->self || (m->is_live && !m->is_marked && !r->peers[i].is_late));
}

unsigned replica_sound_cnt(const struct replica *r)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < r->set.cnt; i++)
		cnt += is_healthy(r, i);
	return cnt;
}

static bool is_full(const struct replica *r, unsigned i)
{
	return r->set.v[i].node == r->self ? r->is_full : r->peers[i].is_full;
}

/* Whether min.insync.replicas is met without this member. */
static bool is_spare(const struct replica *r, unsigned i)
{
	return replica_sound_cnt(r) - is_healthy(r, i) >= r->set.min_insync;
}

/* Probation leaves at least this many healthy members in the ISR. */
static unsigned least_members(const struct replica *r)
{
	return MAX(r->set.min_insync, r->set.cnt / 2 + 1);
}

/* Whether a replica outside the ISR is on probation, and the partition can do without it. */
static bool is_shunned(const struct replica *r, unsigned i)
{
	return r->set.v[i].is_lagging && replica_sound_cnt(r) >= least_members(r);
}

/* A new leader may know a lower high watermark than its predecessor reported. It reports none until
 * it has committed its whole initial log. With too few replicas that would never happen, so it then
 * reports the one that it knows. */
static int64_t reported_watermark(const struct replica *r)
{
	if (r->watermark < r->elected_end && replica_sound_cnt(r) >= r->set.min_insync)
		return -1;
	return r->watermark;
}

/* Gives each follower that has reached its target a new one: the current state of the log. */
static void renew_goals(struct replica *r, int64_t now_ms)
{
	for (unsigned i = 0; r->peers && i < r->set.cnt; i++) {
		struct replica_peer *p = &r->peers[i];

		if (r->set.v[i].node == r->self || !reached_goal(p))
			continue;
		p->goal_end = r->end;
		p->goal_stable = r->set.v[i].in_sync ? r->want_stable : r->end;
		p->goal_ms = now_ms;
	}
}

/* ---- High watermark ---- */

/* A topic that stops syncing keeps its slack until every member has synced the committed records.
 */
static bool syncs(const struct replica *r)
{
	return r->syncs || r->set.slack;
}

static int64_t stable_of(const struct replica *r, unsigned i)
{
	return r->set.v[i].node == r->self ? r->stable : r->peers[i].stable;
}

/* The highest offset that all but q.slack of the members have synced. */
static int64_t synced_by(const struct replica *r, struct replica_quorum q)
{
	int64_t best = -1;

	for (unsigned i = 0; i < r->set.cnt; i++) {
		unsigned behind = 0;

		for (unsigned k = 0; k < r->set.cnt; k++)
			behind += q.members >> k & 1 && stable_of(r, k) < stable_of(r, i);
		if (q.members >> i & 1 && behind <= q.slack)
			best = MAX(best, stable_of(r, i));
	}
	return best;
}

/* The syncs that a commit needs. A proposed replica may be a member already, and use up the slack.
 */
static int64_t synced_by_quorum(const struct replica *r)
{
	struct replica_quorum q = { .slack = MIN(r->set.slack, r->set.wanted_slack) };

	if (r->flush_cnt == 1)
		q.slack = 0;
	for (unsigned i = 0; i < r->set.cnt; i++)
		if (r->set.v[i].in_sync || r->peers[i].is_pending)
			q.members |= (uint8_t)(1U << i);
	return r->next.members ? MIN(synced_by(r, q), synced_by(r, r->next)) : synced_by(r, q);
}

/*
 * The high watermark waits for the ISR, and for a replica proposed for it, which may already be a
 * member and become the next leader. It also waits for a replica that keeps pace outside the ISR.
 * Otherwise that replica would stay just behind under load and never rejoin. Rejoining requires
 * synced records, so its synced offset is used.
 */
static void advance_watermark(struct replica *r)
{
	int64_t end = r->end, stable = r->stable, old_watermark = r->watermark;
	unsigned in_sync = 0;

	if (!replica_leads(r))
		return;
	if (syncs(r) || (r->flush_cnt && r->end - r->want_stable >= r->flush_cnt))
		r->want_stable = MAX(r->want_stable, r->end);
	for (unsigned i = 0; i < r->set.cnt; i++) {
		const struct replica_member *m = &r->set.v[i];
		const struct replica_peer *p = &r->peers[i];
		bool is_member = m->in_sync || p->is_pending;

		in_sync += m->in_sync;
		if (m->node == r->self)
			continue;
		if (m->is_leased)
			end = MIN(end, p->end);
		if (!is_member && (!m->is_live || p->is_late || p->is_full || is_shunned(r, i)))
			continue;
		end = MIN(end, is_member ? p->end : p->stable);
		stable = MIN(stable, p->stable);
	}
	/* A partition with a single replica commits regardless of min.insync.replicas. */
	if (in_sync < r->set.min_insync && r->set.cnt > 1)
		return;
	r->replicated = MAX(r->replicated, end);
	if (syncs(r))
		end = MIN(end, r->set.slack ? synced_by_quorum(r) : stable);
	r->watermark = MAX(r->watermark, end);
	r->synced = MAX(r->synced, MIN(r->watermark, stable));
	POST(r->synced <= r->watermark);
	/* The election of a survivor relies on this. */
	ERGO(r->syncs && !r->set.slack && r->watermark > old_watermark, r->synced == r->watermark);
}

/* ---- Events for both roles ---- */

void replica_init(struct replica *r, uint32_t self, uint64_t incarnation, int64_t lag_ms)
{
	PRE(self);
	*r = (struct replica){ .self = self,
			       .incarnation = incarnation,
			       .lag_ms = lag_ms,
			       .set.epoch = -1,
			       .end = -1,
			       .proposed_ms = INT64_MIN };
}

bool replica_set_equals(const struct replica_set *a, const struct replica_set *b)
{
	if (a->leader != b->leader || a->epoch != b->epoch || a->version != b->version ||
	    a->min_insync != b->min_insync || a->cnt != b->cnt || a->trim_epoch != b->trim_epoch ||
	    a->trim_offset != b->trim_offset || a->wanted_slack != b->wanted_slack)
		return false;
	for (unsigned i = 0; i < a->cnt; i++) {
		const struct replica_member *x = &a->v[i], *y = &b->v[i];

		if (x->node != y->node || x->incarnation != y->incarnation ||
		    x->in_sync != y->in_sync || x->is_marked != y->is_marked ||
		    x->is_live != y->is_live || x->is_lagging != y->is_lagging)
			return false;
	}
	return true;
}

bool replica_set_needs_claims(const struct replica_set *s)
{
	bool has_unmarked = false, has_survivor = false;

	if (s->leader)
		return false;
	for (unsigned i = 0; i < s->cnt; i++) {
		has_unmarked |= s->v[i].in_sync && !s->v[i].is_marked;
		has_survivor |= s->v[i].in_sync && s->v[i].has_synced;
	}
	return !has_unmarked || (has_survivor && s->elects_survivor);
}

bool replica_set_may_lose(const struct replica_set *old, const struct replica_set *s)
{
	int was = find_member(old, s->leader);

	return s->leader && old->cnt && s->epoch != old->epoch &&
	       (was < 0 || !old->v[was].in_sync || old->v[was].is_marked);
}

bool replica_set_can_commit(const struct replica_set *s)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < s->cnt; i++)
		cnt += s->v[i].in_sync && s->v[i].is_live && !s->v[i].is_marked;
	return cnt >= s->min_insync;
}

static void begin_epoch(struct replica *r)
{
	r->elected_end = r->end;
	r->synced = r->want_stable = r->replicated = r->promised = 0;
}

void replica_on_set(struct replica *r, const struct replica_set *s, struct replica_peer *peers,
		    int64_t now_ms)
{
	static const struct replica_peer unknown = {
		.end = -1, .stable = -1, .goal_end = -1, .goal_stable = -1
	};
	const struct replica_set old = r->set;
	struct replica_peer updated[REPLICA_MAX];
	bool is_new = s->epoch != old.epoch;
	int me = find_member(s, r->self);

	PRE(s->cnt <= REPLICA_MAX);
	/* Epochs only rise, and each has at most one leader. */
	PRE(s->epoch >= old.epoch);
	ERGO(!is_new && s->leader && old.leader, s->leader == old.leader);
	for (unsigned i = 0; i < s->cnt; i++) {
		int was = find_member(&old, s->v[i].node);
		struct replica_peer *p = &updated[i];

		/* A replica that may lack committed records never leads. */
		ERGO(s->v[i].node == s->leader, s->v[i].in_sync && !s->v[i].is_marked);
		ERGO(s->v[i].has_synced, s->v[i].is_marked);
		if (is_new || !r->peers || was < 0 ||
		    old.v[was].incarnation != s->v[i].incarnation) {
			*p = unknown;
			p->is_late = !s->v[i].in_sync;
			continue;
		}
		*p = r->peers[was];
		if (s->version != old.version)
			p->is_pending = false;
		if (s->v[i].in_sync != old.v[was].in_sync) {
			p->goal_end = p->goal_stable = -1;
			p->is_late = !s->v[i].in_sync;
		}
	}
	for (unsigned i = 0; peers && i < s->cnt; i++)
		peers[i] = updated[i];
	r->peers = peers;
	r->set = *s;
	/* This metadata predates this broker's registration, which ended its leadership. */
	if (replica_leads(r) && (me < 0 || s->v[me].incarnation != r->incarnation))
		r->set.leader = 0;
	if (is_new)
		begin_epoch(r);
	if (s->version != old.version) {
		r->proposed_ms = INT64_MIN;
		r->next = (struct replica_quorum){ 0 };
	}
	advance_watermark(r);
	renew_goals(r, now_ms);
	check(r);
}

bool replica_end_leases(struct replica *r)
{
	bool had_some = false;

	for (unsigned i = 0; i < r->set.cnt; i++) {
		had_some |= r->set.v[i].is_leased;
		r->set.v[i].is_leased = false;
	}
	return had_some;
}

void replica_on_log(struct replica *r, int64_t start, int64_t end, int64_t stable)
{
	PRE(start >= 0 && start <= end && stable <= end);
	/* The replica was elected before its log was open. */
	if (r->elected_end < 0)
		r->elected_end = end;
	/* A leader has truncated its log, and must request a sync of the new records again. */
	if (replica_leads(r) && end < r->end)
		r->want_stable = MIN(r->want_stable, end);
	r->start = start;
	r->end = end;
	r->stable = stable;
	/* Only committed records are deleted from the start of a log. */
	r->watermark = MAX(start, MIN(r->watermark, end));
	/* A leader discards its log before it downloads a compacted partition. */
	r->synced = MIN(r->synced, r->watermark);
	r->replicated = MIN(r->replicated, end);
	r->promised = MIN(r->promised, end);
	advance_watermark(r);
	check(r);
}

void replica_on_watermark(struct replica *r, int64_t watermark)
{
	r->watermark = MAX(r->watermark, MIN(watermark, r->end));
	check(r);
}

void replica_on_flush(struct replica *r, bool syncs, int64_t flush_cnt)
{
	PRE(flush_cnt >= 0);
	r->syncs = syncs || flush_cnt == 1;
	r->flush_cnt = flush_cnt;
	advance_watermark(r);
	check(r);
}

void replica_on_disk(struct replica *r, bool is_full)
{
	r->is_full = is_full;
}

void replica_want_stable(struct replica *r, int64_t end)
{
	r->want_stable = MAX(r->want_stable, end);
}

bool replica_promise(struct replica *r, int64_t end)
{
	if (end > MAX(r->replicated, r->watermark))
		return false;
	r->promised = MAX(r->promised, end);
	return true;
}

bool replica_wants_sync(const struct replica *r)
{
	int i = find_member(&r->set, r->self);

	if (i < 0)
		return false;
	if (!r->set.v[i].in_sync || r->set.v[i].is_marked)
		return r->stable < r->end;
	return r->stable < MIN(r->want_stable, r->end);
}

bool replica_is_unsure(const struct replica *r)
{
	if (replica_leads(r))
		return reported_watermark(r) < 0 || r->watermark < r->promised;
	return r->watermark < r->end;
}

int replica_check(const struct replica *r, unsigned *ret_insync)
{
	unsigned with_space = 0, full = 0, returning = 0;

	if (!replica_leads(r))
		return -EHOSTUNREACH;
	for (unsigned i = 0; i < r->set.cnt; i++) {
		const struct replica_member *m = &r->set.v[i];

		with_space += is_healthy(r, i) && !is_full(r, i);
		full += m->is_live && is_full(r, i);
		returning += m->is_lagging && !m->in_sync && !is_full(r, i);
	}
	*ret_insync = replica_sound_cnt(r);
	if (with_space >= r->set.min_insync)
		return r->is_full ? -EAGAIN : 0;
	if (with_space + returning >= r->set.min_insync)
		return -EAGAIN;
	return with_space + full >= r->set.min_insync ? -ENOSPC : -EROFS;
}

/* ---- Leader ---- */

/* Returns the index of the fetching member, or -1 if the fetch must be ignored. */
static int find_fetcher(const struct replica *r, const struct replica_fetch *f)
{
	int i = find_member(&r->set, f->node);

	if (!replica_leads(r) || r->end < 0 || f->epoch != r->set.epoch || i < 0 ||
	    f->node == r->self || f->incarnation != r->set.v[i].incarnation)
		return -1;
	return i;
}

/* Records before the start of this log were committed, so they cannot have diverged. */
static bool has_diverged(const struct replica *r, const struct replica_fetch *f, int32_t own_epoch)
{
	return f->end > r->end ||
	       (f->end > r->start && f->last_epoch >= 0 && own_epoch != f->last_epoch);
}

bool replica_on_fetch(struct replica *r, int64_t now_ms, const struct replica_fetch *f,
		      int32_t own_epoch, int32_t cut_epoch, int64_t cut_end,
		      struct replica_answer *ret)
{
	int i = find_fetcher(r, f);
	struct replica_peer *p;
	bool had_goal;

	if (i < 0)
		return false;
	*ret = (struct replica_answer){ .epoch = f->epoch,
					.end = f->end,
					.last_epoch = f->last_epoch,
					.watermark = -1,
					.start = r->start,
					.want_stable = r->want_stable };
	if (has_diverged(r, f, own_epoch)) {
		ret->is_cut = true;
		ret->cut_epoch = cut_epoch;
		ret->cut_end = cut_end;
		return true;
	}
	p = &r->peers[i];
	/* A follower that had every record is not late, however long the partition was idle. */
	had_goal = !reached_goal(p);
	p->end = f->end;
	p->stable = MIN(f->stable, f->end);
	p->is_full = f->is_full;
	/* A lagging follower must catch up in half the time, or it would stall writes
	 * repeatedly. */
	if (had_goal && reached_goal(p))
		p->is_late =
			now_ms - p->goal_ms >= time_for_goal(r, (unsigned)i) / (p->is_late ? 2 : 1);
	advance_watermark(r);
	renew_goals(r, now_ms);
	/* A follower that also meets its new target has every record. */
	if (reached_goal(p))
		p->is_late = false;
	ret->watermark = reported_watermark(r);
	check(r);
	return true;
}

void replica_on_stuck(struct replica *r, uint32_t node)
{
	int i = find_member(&r->set, node);

	PRE(replica_leads(r));
	if (i >= 0 && node != r->self && !reached_goal(&r->peers[i]))
		r->peers[i].is_late = true;
}

bool replica_is_fed(const struct replica *r, const struct replica_fetch *f)
{
	int i = find_member(&r->set, f->node);

	return !f->is_full || i < 0 || r->set.v[i].in_sync || !is_spare(r, (unsigned)i);
}

bool replica_has_news(const struct replica *r, const struct replica_fetch *f)
{
	return find_fetcher(r, f) < 0 || (r->end > f->end && replica_is_fed(r, f)) ||
	       reported_watermark(r) > f->watermark ||
	       r->want_stable > MAX(f->stable, f->want_stable);
}

bool replica_is_beside(const struct replica *r, const struct replica_fetch *f)
{
	return (r->end == f->end || !replica_is_fed(r, f)) &&
	       r->want_stable <= MAX(f->stable, f->want_stable);
}

/* The follower needs every record that may be acknowledged. That includes the leader's log at its
 * election, which the previous leader may have committed. The records must be synced, because all
 * other replicas may lose power next. */
static bool has_caught_up(const struct replica *r, unsigned i)
{
	const struct replica_peer *p = &r->peers[i];
	int64_t known = MAX(r->watermark, r->replicated), need = MAX(known, r->elected_end);

	return p->end >= need && p->stable >= need;
}

static bool is_to_join(const struct replica *r, unsigned i)
{
	const struct replica_member *m = &r->set.v[i];
	const struct replica_peer *p = &r->peers[i];
	const bool is_wanted =
		m->in_sync ? m->is_marked : (!p->is_full || !is_spare(r, i)) && !is_shunned(r, i);

	/* During a lease, a replica seems to have caught up because nothing is committed. */
	return p->is_pending || (is_wanted && m->is_live && !m->is_leased && has_caught_up(r, i));
}

/* Returns the members that should leave the ISR, as bits. Enough healthy ones remain. */
static unsigned find_dropped(const struct replica *r)
{
	unsigned left = replica_sound_cnt(r), dropped = 0;

	for (unsigned i = 0; i < r->set.cnt; i++) {
		if (!r->set.v[i].in_sync || r->set.v[i].node == r->self ||
		    (is_healthy(r, i) && !r->peers[i].is_full) ||
		    left - is_healthy(r, i) < r->set.min_insync)
			continue;
		left -= is_healthy(r, i);
		dropped |= 1U << i;
	}
	for (unsigned i = 0; i < r->set.cnt && left > least_members(r); i++) {
		if (!r->set.v[i].is_lagging || !is_healthy(r, i) || dropped >> i & 1)
			continue;
		left--;
		dropped |= 1U << i;
	}
	return dropped;
}

/*
 * Gets the quorum that should replace the current one. Each dropped member takes one of the slack
 * with it, so that as many copies stay synced. From now on commits wait for that quorum too,
 * because the metadata may adopt it at any time. Only a new version ends that, so a quorum is
 * proposed even if the change is no longer needed.
 */
static bool plan_quorum(struct replica *r, struct replica_quorum *ret)
{
	const unsigned dropped = r->set.slack ? find_dropped(r) : 0;
	const int slack = MIN(r->set.slack, r->set.wanted_slack) - __builtin_popcount(dropped);

	*ret = (struct replica_quorum){ .slack = (uint8_t)MAX(slack, 0) };
	if (ret->slack == r->set.slack && !r->next.members)
		return false;
	for (unsigned i = 0; i < r->set.cnt; i++)
		ret->members |= (uint8_t)((unsigned)r->set.v[i].in_sync << i & ~dropped);
	r->next.slack = r->next.members ? MIN(r->next.slack, ret->slack) : ret->slack;
	r->next.members |= ret->members;
	/* The previous leader may have committed the whole initial log. */
	return synced_by(r, *ret) >= MAX(r->watermark, r->elected_end);
}

/* Returns the member that should take over from a leader with a full disk, or set.cnt. */
static unsigned find_successor(const struct replica *r)
{
	unsigned successor = r->set.cnt, insync;

	if (!r->is_full || replica_check(r, &insync) != -EAGAIN)
		return successor;
	for (unsigned i = r->set.cnt; i-- > 0;)
		if (is_healthy(r, i) && !is_full(r, i) && r->peers[i].end >= 0)
			successor = i;
	return successor;
}

/* Returns the member to add to or drop from the ISR next, or set.cnt. */
static unsigned find_change(const struct replica *r)
{
	const unsigned dropped = r->set.slack ? 0 : find_dropped(r);
	unsigned i;

	for (i = 0; i < r->set.cnt; i++)
		if (r->peers[i].is_pending)
			return i;
	for (i = 0; i < r->set.cnt; i++)
		if (r->set.v[i].node != r->self && (is_to_join(r, i) || dropped >> i & 1))
			break;
	return i;
}

/* The previous leader may have committed the whole initial log without a sync. */
static bool propose_synced(struct replica *r, int64_t now_ms, bool has_quorum,
			   struct replica_proposal *ret)
{
	if (!has_quorum &&
	    (!r->set.awaits_flush || !r->syncs || r->synced < MAX(r->watermark, r->elected_end)))
		return false;
	ret->what = has_quorum ? REPLICA_QUORUM : REPLICA_FLUSHED;
	r->proposed_ms = now_ms;
	return true;
}

bool replica_propose(struct replica *r, int64_t now_ms, struct replica_proposal *ret)
{
	struct replica_quorum quorum;
	bool has_quorum;
	unsigned i;

	if (!replica_leads(r) || r->end < 0)
		return false;
	renew_goals(r, now_ms);
	for (i = 0; i < r->set.cnt; i++)
		if (!reached_goal(&r->peers[i]) &&
		    now_ms - r->peers[i].goal_ms >= time_for_goal(r, i))
			r->peers[i].is_late = true;
	advance_watermark(r);
	has_quorum = plan_quorum(r, &quorum);
	if (r->proposed_ms != INT64_MIN && now_ms - r->proposed_ms < REPEAT_MS)
		return false;
	r->proposed_ms = INT64_MIN;
	*ret = (struct replica_proposal){ .epoch = r->set.epoch,
					  .version = r->set.version,
					  .what = REPLICA_LEAD,
					  .quorum = quorum };
	i = find_successor(r);
	if (i == r->set.cnt) {
		i = find_change(r);
		if (i == r->set.cnt)
			return propose_synced(r, now_ms, has_quorum, ret);
		r->peers[i].is_pending = is_to_join(r, i);
		ret->what = r->peers[i].is_pending ? REPLICA_JOIN : REPLICA_DROP;
	}
	/* The in-sync replicas never shrink below min.insync.replicas. */
	ERGO(ret->what == REPLICA_DROP, is_spare(r, i));
	ERGO(ret->what == REPLICA_LEAD, r->set.v[i].in_sync && !r->set.v[i].is_marked);
	ret->node = r->set.v[i].node;
	r->proposed_ms = now_ms;
	return true;
}

int64_t replica_deadline(const struct replica *r)
{
	int64_t at = r->proposed_ms == INT64_MIN ? INT64_MAX : r->proposed_ms + REPEAT_MS;

	if (!replica_leads(r))
		return INT64_MAX;
	for (unsigned i = 0; i < r->set.cnt; i++)
		if (!r->peers[i].is_late && !reached_goal(&r->peers[i]))
			at = MIN(at, r->peers[i].goal_ms + time_for_goal(r, i));
	return at;
}

/* ---- Follower ---- */

bool replica_has_all(const struct replica *r)
{
	int i = find_member(&r->set, r->self);

	return i >= 0 && r->set.v[i].in_sync && !r->set.v[i].is_marked && r->watermark == r->end;
}

bool replica_fetch(const struct replica *r, int32_t last_epoch, struct replica_fetch *ret)
{
	if (!r->set.leader || replica_leads(r) || r->end < 0 || find_member(&r->set, r->self) < 0)
		return false;
	*ret = (struct replica_fetch){ .node = r->self,
				       .incarnation = r->incarnation,
				       .epoch = r->set.epoch,
				       .end = r->end,
				       .last_epoch = last_epoch,
				       .stable = r->stable,
				       .watermark = r->watermark,
				       .want_stable = r->want_stable,
				       .is_full = r->is_full };
	return true;
}

int64_t replica_on_answer(struct replica *r, const struct replica_answer *a, int32_t last_epoch,
			  int64_t own_end)
{
	int64_t to;

	if (!r->set.leader || replica_leads(r) || a->epoch != r->set.epoch || a->end != r->end ||
	    a->last_epoch != last_epoch)
		return -1;
	if (!a->is_cut) {
		replica_want_stable(r, a->want_stable);
		return MAX(a->start, r->end);
	}
	to = MIN(a->cut_end, own_end);
	return to < r->start ? a->start : MAX(a->start, to);
}
