/* The controller of the replication model. docs/internals/replication.md describes its rules. */
#include "tests/sim/model_replica.h"

#define SESSION_MS 60 /* a broker that is silent for this long is considered dead */

struct replica_set *controller_set(struct world *w)
{
	return &w->sets[w->set_cnt - 1];
}

/* Appends a copy of the current replica set, and returns it for modification. */
static struct replica_set *new_set(struct world *w, bool is_new_version)
{
	CHECK(w->set_cnt < SETS);
	w->sets[w->set_cnt] = *controller_set(w);
	w->set_cnt++;
	controller_set(w)->version += is_new_version;
	return controller_set(w);
}

struct replica_member *controller_member(struct replica_set *s, uint32_t node)
{
	for (unsigned i = 0; i < s->cnt; i++)
		if (s->v[i].node == node)
			return &s->v[i];
	return NULL;
}

/* Counts the members that are eligible to lead: in sync, alive and not flagged as incomplete. */
static unsigned good_cnt(const struct replica_set *s, const struct replica_member *without)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < s->cnt; i++)
		cnt += &s->v[i] != without && s->v[i].in_sync && s->v[i].is_live &&
		       !s->v[i].is_marked;
	return cnt;
}

/* A new replica does not raise the minimum, so adding one never makes a partition read-only. */
static void set_min(struct world *w, struct replica_set *s)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < NODES; i++)
		cnt += w->was_in_sync[i];
	if (!w->is_min_set)
		s->min_insync = cnt / 2 + 1;
}

static unsigned isr_cnt(const struct replica_set *s)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < s->cnt; i++)
		cnt += s->v[i].in_sync;
	return cnt;
}

/* The controller raises the slack by itself. Only the leader's report lowers it. */
static void settle_slack(struct world *w)
{
	struct replica_set *s = controller_set(w);
	const unsigned cnt = isr_cnt(s), quorum = MAX(s->min_insync, cnt / 2 + 1);
	const uint8_t wanted =
		w->syncs && !w->is_strict && cnt > quorum ? (uint8_t)(cnt - quorum) : 0;

	if (wanted != s->wanted_slack)
		new_set(w, false)->wanted_slack = wanted;
	if (wanted > s->slack && good_cnt(s, NULL) == cnt)
		new_set(w, true)->slack = wanted;
}

void controller_begin(struct world *w)
{
	struct replica_set *s = &w->sets[0];

	w->set_cnt = 1;
	s->cnt = below(w, 2) ? 3 : 1 + (unsigned)below(w, NODES);
	w->factor = MIN(s->cnt, 3U);
	for (unsigned i = 0; i < s->cnt; i++) {
		s->v[i] = (struct replica_member){ .node = i + 1, .in_sync = true };
		w->was_in_sync[i] = true;
	}
	s->min_insync = 1 + (unsigned)below(w, s->cnt / 2 + 1);
	w->is_min_set = below(w, 2);
	set_min(w, s);
}

/* Updates the model after all replicas lost power. Only unsynced records may be lost. */
static void forget_lost(struct world *w, struct node *leader)
{
	int64_t end = MIN(leader->start, w->agreed_cnt);

	while (end < MIN(leader->end, w->agreed_cnt) && is_same(&w->agreed[end], &leader->log[end]))
		end++;
	CHECK(end >= w->synced);
	model_count(RARE_ALL_MARKED);
	if (w->syncs)
		return;
	if (end < w->agreed_cnt)
		model_count(RARE_LOST);
	w->agreed_cnt = end;
	w->told = MIN(w->told, end);
	w->answered = 0;
	w->lost_epoch = controller_set(w)->epoch + 1;
	for (unsigned i = 0; i < NODES; i++) {
		w->nodes[i].is_stale = &w->nodes[i] != leader;
		w->nodes[i].checked = 0;
	}
}

/*
 * Elects the longest log of the highest epoch, once all in-sync replicas are flagged and back up.
 * If the topic syncs, more survivors than the slack are enough.
 */
static uint32_t find_longest(struct world *w)
{
	const struct replica_set *s = controller_set(w);
	unsigned missing = 0, survivors = 0, short_survivors = 0;
	struct node *best = NULL;

	for (unsigned i = 0; i < s->cnt; i++) {
		struct node *n = &w->nodes[s->v[i].node - 1];
		int32_t epoch = n->end ? n->log[n->end - 1].epoch : -1, best_epoch;

		if (!s->v[i].in_sync)
			continue;
		/* A replica reports its log once that is synced. */
		if (!s->v[i].is_marked || !s->v[i].is_live || !n->is_up || n->stable < n->end) {
			missing++;
			continue;
		}
		survivors += s->v[i].has_synced;
		short_survivors += s->v[i].has_synced && n->end < w->agreed_cnt;
		best_epoch = best && best->end ? best->log[best->end - 1].epoch : -1;
		if (!best || epoch > best_epoch || (epoch == best_epoch && n->end > best->end))
			best = n;
	}
	if (missing && (!w->syncs || survivors <= s->slack))
		return 0;
	CHECK(best);
	if (missing)
		model_count(short_survivors ? RARE_SHORT_SURVIVOR : RARE_SURVIVORS);
	forget_lost(w, best);
	return id_of(w, best);
}

static void elect(struct world *w)
{
	struct replica_set *s = controller_set(w);
	unsigned first = (unsigned)below(w, NODES);
	uint32_t leader = 0;

	for (unsigned i = 0; i < s->cnt && !leader; i++) {
		const struct replica_member *m = &s->v[(first + i) % s->cnt];

		if (m->in_sync && m->is_live && !m->is_marked)
			leader = m->node;
	}
	if (!leader)
		leader = find_longest(w);
	if (!leader || leader == s->leader)
		return;
	s = new_set(w, true);
	s->leader = leader;
	s->epoch++;
	controller_member(s, leader)->is_marked = controller_member(s, leader)->has_synced = false;
}

void controller_on_start(struct world *w, struct node *n)
{
	uint32_t id = id_of(w, n);
	struct replica_set *s = new_set(w, true);
	struct replica_member *m = controller_member(s, id);

	n->silent_ms = w->now_ms;
	if (m) {
		m->incarnation = n->incarnation;
		m->is_live = true;
		m->has_synced = !n->is_blank && (m->is_marked ? m->has_synced : n->has_lost);
		m->is_marked |= n->has_lost;
	}
	if (s->leader == id) {
		s->leader = 0;
		s->epoch++;
	}
	n->has_lost = n->is_blank = false;
}

static void take_quorum(struct world *w, struct replica_quorum q)
{
	struct replica_set next = *controller_set(w);

	for (unsigned i = 0; i < next.cnt; i++)
		next.v[i].in_sync &= q.members >> i & 1;
	if (isr_cnt(&next) < isr_cnt(controller_set(w)) && good_cnt(&next, NULL) < next.min_insync)
		return;
	CHECK(q.slack <= next.slack);
	model_count(RARE_SLACK_LOWERED);
	next.slack = q.slack;
	next.version++;
	*new_set(w, true) = next;
}

void controller_on_proposal(struct world *w, const struct replica_proposal *p)
{
	struct replica_set *s = controller_set(w);
	struct replica_member *m = controller_member(s, p->node);

	if (p->epoch != s->epoch || p->version != s->version)
		return;
	if (p->what == REPLICA_QUORUM) {
		take_quorum(w, p->quorum);
		return;
	}
	CHECK(m);
	if (p->what == REPLICA_LEAD) {
		if (!m->in_sync || !m->is_live || m->is_marked)
			return;
		model_count(RARE_GAVE_UP);
		s = new_set(w, true);
		s->leader = p->node;
		s->epoch++;
		return;
	}
	if (p->what == REPLICA_DROP) {
		CHECK(!s->slack);
		if (good_cnt(s, m) < s->min_insync)
			return;
		if (m->is_live && !m->is_marked)
			model_count(RARE_LAGGED);
		controller_member(new_set(w, true), p->node)->in_sync = false;
		return;
	}
	if (m->is_marked)
		model_count(RARE_MARKED_BACK);
	if (!w->nodes[p->node - 1].is_up)
		model_count(RARE_DEAD_BACK);
	s = new_set(w, true);
	m = controller_member(s, p->node);
	m->in_sync = true;
	m->is_marked = m->has_synced = false;
	w->was_in_sync[p->node - 1] = true;
	set_min(w, s);
}

/* Removes or adds a replica. Adding raises the epoch, so the replica fetches only once it knows. */
static void reassign(struct world *w)
{
	uint32_t id = 1 + (uint32_t)below(w, NODES);
	const struct node *n = &w->nodes[id - 1];
	struct replica_set *s = controller_set(w);
	struct replica_member *m = controller_member(s, id);

	if (!m && n->is_up) {
		s = new_set(w, true);
		s->epoch++;
		s->v[s->cnt++] = (struct replica_member){ .node = id,
							  .incarnation = n->incarnation,
							  .is_live = true };
	} else if (m && id != s->leader && s->cnt > w->factor && good_cnt(s, m) >= s->min_insync &&
		   (!m->in_sync || !s->slack)) {
		s = new_set(w, true);
		*controller_member(s, id) = s->v[s->cnt - 1];
		s->cnt--;
		w->was_in_sync[id - 1] = false;
		set_min(w, s);
		model_count(RARE_REPLACED);
	}
}

/*
 * The controller also removes dead or flagged members from the ISR, such as a dead former leader.
 */
static void drop_one(struct world *w)
{
	struct replica_set *s = controller_set(w);

	if (good_cnt(s, NULL) < s->min_insync || s->slack)
		return;
	for (unsigned i = 0; i < s->cnt; i++) {
		if (!s->v[i].in_sync || s->v[i].node == s->leader ||
		    (s->v[i].is_live && !s->v[i].is_marked))
			continue;
		new_set(w, true)->v[i].in_sync = false;
		return;
	}
}

void controller_step(struct world *w)
{
	struct replica_set *s = controller_set(w);

	for (unsigned i = 0; i < s->cnt; i++) {
		const struct node *n = &w->nodes[s->v[i].node - 1];
		bool is_live = w->now_ms - n->silent_ms < SESSION_MS;

		if (is_live == s->v[i].is_live)
			continue;
		s = new_set(w, false);
		s->v[i].is_live = is_live;
	}
	if (!below(w, 4))
		drop_one(w);
	s = controller_set(w);
	if (!s->leader || !controller_member(s, s->leader)->is_live ||
	    (!w->is_calm && !below(w, 400)))
		elect(w);
	else if (!w->is_calm && !below(w, 400))
		reassign(w);
	if (w->is_calm || !below(w, w->is_strict ? 100 : 600))
		w->is_strict = !w->is_calm && !w->is_strict;
	settle_slack(w);
}
