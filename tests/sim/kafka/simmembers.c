#include "tests/sim/kafka/simmembers.h"

#include <stdio.h>

#define BEAT_US 100000
#define TIMEOUT_US 1500000

/* ---- Requests ---- */

static struct call *begin(struct model_member *m, enum api_key key, int16_t version)
{
	struct call *q;

	while (!m->socket) {
		struct fleet_broker *b = program_mount(m->program);

		if (b)
			m->socket = simsocket_open(m->program, b);
		else
			program_sleep(m->program, 10000);
	}
	q = simsocket_begin(m->socket, key, version);
	out_str(q, m->group->name);
	return q;
}

static bool is_retriable(int error)
{
	return error < 0 || error == ERROR_COORDINATOR_NOT_AVAILABLE ||
	       error == ERROR_REQUEST_TIMED_OUT;
}

/* Returns the error code, or a negative errno. *ret is positioned after that code. */
static int exchange(struct model_member *m, struct call *q, struct call *ret)
{
	int16_t key = q->key;
	bool waits = key == API_JOIN_GROUP || key == API_SYNC_GROUP;
	int r;

	out_tags(q);
	simsocket_send(m->socket);
	r = simsocket_receive(m->socket, TIMEOUT_US + waits * 1000LL * m->group->timeout_ms, ret);
	if (!r) {
		in_i32(ret); /* throttle time */
		if (key == API_OFFSET_COMMIT)
			cur_get(&ret->in, 4 + 2 + strlen(MEMBERS_TOPIC) + 4 + 4);
		r = in_i16(ret);
	}
	simcluster_note(m->program->c, m->group->name,
			"member %td, epoch %d, owns %02x: API %d = %d", m - m->group->v,
			m->now.epoch, m->now.owned, key, r);
	if (is_retriable(r)) {
		simsocket_close(m->socket);
		m->socket = NULL;
	}
	return r;
}

static void out_instance(struct call *q, const struct model_member *m)
{
	out_str(q, *m->instance ? m->instance : NULL);
}

static void out_sender(struct call *q, const struct model_member *m, const struct model_view *v)
{
	out_i32(q, v->epoch);
	out_str(q, v->id);
	out_instance(q, m);
}

/* The flexible requests name the topic by its ID. */
static void out_partitions(struct call *q, const struct model_group *g, unsigned set)
{
	out_cnt(q, set != 0);
	if (!set)
		return;
	if (q->is_flexible)
		buf_put(q->out, g->topic_id, 16);
	else
		out_str(q, MEMBERS_TOPIC);
	out_cnt(q, __builtin_popcount(set));
	for (; set; set &= set - 1)
		out_i32(q, __builtin_ctz(set));
	out_tags(q);
}

static unsigned in_partitions(struct call *q, struct model_group *g)
{
	unsigned set = 0;

	if (in_cnt(q) <= 0)
		return 0;
	if (q->is_flexible)
		in_id(q, g->topic_id);
	else
		in_text(q);
	for (int32_t cnt = in_cnt(q); cnt > 0; cnt--)
		set |= 1U << in_i32(q);
	ASSERT(!q->in.err && set <= MEMBERS_ALL);
	return set;
}

/* ---- Ownership ---- */

static void own(struct model_member *m, unsigned set)
{
	struct model_group *g = m->group;

	for (unsigned i = 0; m->protocol != ROSTER_SHARE && i < MEMBERS_PARTS; i++) {
		if (!((set & ~m->now.owned) >> i & 1))
			continue;
		MUST(m->program, g->newest[i].epoch != m->now.epoch || g->newest[i].member == m);
		m->now.since[i] = m->now.epoch;
		if (g->newest[i].epoch > m->now.epoch)
			continue;
		g->newest[i].epoch = m->now.epoch;
		g->newest[i].member = m;
	}
	if (m->now.owned & ~set)
		m->past = m->now;
	g->change_cnt += set != m->now.owned;
	m->must_report |= set != m->now.owned;
	m->now.owned = set;
}

static void forget(struct model_member *m)
{
	own(m, 0);
	m->group->change_cnt++;
	m->must_join = m->must_report = true;
	m->now.epoch = 0;
	if (m->protocol == ROSTER_CLASSIC)
		*m->now.id = '\0';
	else
		snprintf(m->now.id, sizeof(m->now.id), "member-%td", m - m->group->v);
}

static bool is_fencing(int error)
{
	return error == ERROR_UNKNOWN_MEMBER_ID || error == ERROR_ILLEGAL_GENERATION ||
	       error == ERROR_FENCED_MEMBER_EPOCH || error == ERROR_STALE_MEMBER_EPOCH ||
	       error == ERROR_FENCED_INSTANCE_ID || error == ERROR_UNRELEASED_INSTANCE_ID;
}

static void commit(struct model_member *m, const struct model_view *v)
{
	unsigned part = (unsigned)program_rnd(m->program, MEMBERS_PARTS);
	struct model_group *g = m->group;
	bool is_zombie = g->newest[part].member != m && g->newest[part].epoch > v->since[part];
	struct call *q, a;
	int r;

	if (!(v->owned >> part & 1))
		return;
	q = begin(m, API_OFFSET_COMMIT, 7);
	out_sender(q, m, v);
	out_partitions(q, g, 1U << part);
	out_i64(q, 0);
	out_i32(q, -1);
	out_str(q, v->id);
	r = exchange(m, q, &a);
	if (!r && is_zombie)
		simcluster_fail(m->program->c, "%s: %s commits partition %u of another in epoch %d",
				g->name, v->id, part, v->epoch);
	MUST(m->program,
	     !r || is_retriable(r) || is_fencing(r) || r == ERROR_REBALANCE_IN_PROGRESS);
	g->commit_cnt += !r;
	g->fenced_cnt += is_zombie && is_fencing(r);
	g->change_cnt += v == &m->now && r && !is_retriable(r);
}

/* ---- The classic protocol, with eager rebalances ---- */

/* The leader deals the partitions out in turn, starting elsewhere in each generation. */
static void out_assignments(struct call *q, struct model_member *m, struct call *joined)
{
	int32_t cnt = in_cnt(joined);

	out_cnt(q, cnt);
	for (int32_t i = 0; i < cnt; i++) {
		struct buf b = { 0 };
		struct call assignment = { .out = &b };
		unsigned set = 0;

		for (int32_t part = 0; part < (int32_t)MEMBERS_PARTS; part++)
			set |= (unsigned)((part + m->now.epoch) % cnt == i) << part;
		out_i16(&assignment, 0);
		out_partitions(&assignment, m->group, set);
		out_i32(&assignment, -1);
		out_text(q, in_text(joined));
		out_bytes(q, b.data, b.len);
		in_text(joined);
		in_bytes(joined);
		buf_fini(&b);
	}
}

static int join_classic(struct model_member *m)
{
	static const char subscription[] = "\0\0\0\0\0\1\0\10" MEMBERS_TOPIC "\0\0\0";
	struct call *q = begin(m, API_JOIN_GROUP, 5), a;
	struct word w;
	int r;

	own(m, 0);
	out_i32(q, m->group->timeout_ms);
	out_i32(q, m->group->timeout_ms);
	out_str(q, m->now.id);
	out_instance(q, m);
	out_str(q, CONSUMER_PROTOCOL);
	out_cnt(q, 1);
	out_str(q, "roundrobin");
	out_bytes(q, subscription, sizeof(subscription));
	r = exchange(m, q, &a);
	if (r && r != ERROR_MEMBER_ID_REQUIRED)
		return r;
	m->now.epoch = in_i32(&a);
	in_text(&a); /* the protocol and the leader */
	in_text(&a);
	w = in_text(&a);
	snprintf(m->now.id, sizeof(m->now.id), "%.*s", (int)w.len, w.text);
	if (r)
		return ERROR_REBALANCE_IN_PROGRESS;
	q = begin(m, API_SYNC_GROUP, 3);
	out_sender(q, m, &m->now);
	out_assignments(q, m, &a);
	r = exchange(m, q, &a);
	if (r)
		return r;
	w = in_bytes(&a);
	cur_init(&a.in, w.text, w.len);
	in_i16(&a);
	own(m, in_partitions(&a, m->group));
	return ERROR_NONE;
}

static int beat_classic(struct model_member *m)
{
	struct call *q, a;

	if (m->must_join)
		return join_classic(m);
	q = begin(m, API_HEARTBEAT, 3);
	out_sender(q, m, &m->now);
	return exchange(m, q, &a);
}

/* ---- The consumer and share protocols ---- */

static int send_beat(struct model_member *m, int32_t epoch, struct call *ret)
{
	bool is_share = m->protocol == ROSTER_SHARE;
	struct call *q =
		begin(m, is_share ? API_SHARE_GROUP_HEARTBEAT : API_CONSUMER_GROUP_HEARTBEAT, 1);

	out_str(q, m->now.id);
	out_i32(q, epoch);
	if (!is_share)
		out_instance(q, m);
	out_str(q, NULL); /* rack */
	if (!is_share)
		out_i32(q, m->group->timeout_ms);
	out_cnt(q, epoch ? -1 : 1);
	if (!epoch)
		out_str(q, MEMBERS_TOPIC);
	if (is_share)
		return exchange(m, q, ret);
	out_str(q, NULL); /* regular expression and assignor */
	out_str(q, NULL);
	if (m->must_report)
		out_partitions(q, m->group, m->now.owned);
	else
		out_cnt(q, -1);
	return exchange(m, q, ret);
}

/* Like a real client, it reports its partitions only after a change or a failure. */
static int beat_modern(struct model_member *m)
{
	struct call a;
	int r = send_beat(m, m->now.epoch, &a);
	int32_t epoch;

	m->must_report = r;
	if (r)
		return r;
	in_text(&a); /* the message and the member ID */
	in_text(&a);
	epoch = in_i32(&a);
	MUST(m->program, epoch >= m->now.epoch && epoch > 0);
	m->group->change_cnt += epoch != m->now.epoch;
	m->now.epoch = epoch;
	in_i32(&a);
	if (in_i8(&a) > 0)
		own(m, in_partitions(&a, m->group));
	return ERROR_NONE;
}

/* ---- The life of a member ---- */

static int leave(struct model_member *m)
{
	struct call *q, a;

	own(m, 0);
	if (m->protocol != ROSTER_CLASSIC)
		return send_beat(m, *m->instance ? EPOCH_STATIC_LEAVES : EPOCH_LEAVES, &a);
	if (*m->instance)
		return ERROR_NONE;
	q = begin(m, API_LEAVE_GROUP, 1);
	out_str(q, m->now.id);
	return exchange(m, q, &a);
}

static void start(struct model_member *m)
{
	m->protocol = m->group->protocol;
	if (m->group->migrates && program_rnd(m->program, 2))
		m->protocol = ROSTER_CONSUMER;
	forget(m);
}

static void step(struct model_member *m)
{
	struct model_group *g = m->group;
	int r = m->protocol == ROSTER_CLASSIC ? beat_classic(m) : beat_modern(m);

	m->beat_cnt += !r;
	g->change_cnt += r == ERROR_REBALANCE_IN_PROGRESS;
	if (!r || r == ERROR_REBALANCE_IN_PROGRESS)
		m->must_join = r;
	else if (is_fencing(r))
		forget(m);
	else
		MUST(m->program, is_retriable(r));
	if (g->is_restless && !program_rnd(m->program, 40))
		program_sleep(m->program,
			      (int64_t)program_rnd(m->program, 2000ULL * g->timeout_ms));
	if (g->commits && m->protocol != ROSTER_SHARE) {
		commit(m, &m->now);
		commit(m, &m->past);
	}
	if (g->is_restless && !program_rnd(m->program, 25)) {
		while (is_retriable(leave(m)))
			program_sleep(m->program, BEAT_US);
		start(m);
	}
}

void member_run(struct program *p, struct model_group *g)
{
	struct model_member *m = g->v;

	while (m->program)
		m++;
	*m = (struct model_member){ .group = g, .program = p };
	if (m == g->v && g->protocol != ROSTER_SHARE)
		snprintf(m->instance, sizeof(m->instance), "static");
	start(m);
	while (!g->ends) {
		step(m);
		program_sleep(p, BEAT_US / 2 + (int64_t)program_rnd(p, BEAT_US));
	}
	simsocket_close(m->socket);
}

bool members_are_stable(const struct model_group *g)
{
	unsigned all = 0;

	for (const struct model_member *m = g->v; m < g->v + g->cnt; m++) {
		unsigned cnt = (unsigned)__builtin_popcount(m->now.owned);

		if (!m->program || m->must_join)
			return false;
		if (m->protocol == ROSTER_SHARE
			    ? cnt != MEMBERS_PARTS
			    : all & m->now.owned || cnt != MEMBERS_PARTS / g->cnt)
			return false;
		all |= m->now.owned;
	}
	return all == MEMBERS_ALL;
}
