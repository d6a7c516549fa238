#include "daemon/cluster/cluster_impl.h"

#include "lib/base/log.h"
#include "lib/base/metrics.h"
#include "lib/base/sort.h"

#include <stdio.h>
#include <stdlib.h>

/* The time between two rounds, for each GROUP_SIZE brokers. */
#define ROUND_MS 20
#define GROUP_SIZE 10U
/* The rounds continue for this long after the last activity. */
#define ACTIVE_MS 250
/* A broker is late if it takes this many times as long as the longest recent round trip to any
 * broker. That time is halved every HALF_LIFE_MS, and is FIRST_RTT_MS after a broker connects. */
#define LATE_FACTOR 3
#define HALF_LIFE_MS 2000
#define FIRST_RTT_MS 250
/* A probation ends when the broker has not been late for this long. */
#define PROBATION_MS 5000
/* A broker that has another one on probation repeats that at least this often. */
#define ACCUSATION_MS 1000
/* The time between probes after the voters have failed to renew the lease. */
#define RETRY_MS 500

/* Only a broker of three or more can be left behind. */
static bool is_enabled(const struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);

	return !is_mount(c) && metadata_version(md) >= SINCE_WIRE_PROBE &&
	       metadata_broker_at(md, 2);
}

static uint64_t last_index(const struct cluster *c)
{
	return raft_last_index(quorum_raft(c->host->meta));
}

static void send_probe(struct cluster *c, uint32_t node, const struct wire_probe *m)
{
	wire_put_probe(&c->out, m);
	cluster_send(c, node);
}

/* ---- The read lease ---- */

/* A newer report must not displace one that is about to be applied. A lower index means that the
 * older report named entries that were never committed. */
static void witness_put(struct probe_witness *w, uint64_t index, int64_t sent_ms)
{
	if (w->pending_index && index > w->pending_index)
		return;
	w->pending_index = index;
	w->pending_ms = sent_ms;
}

static int64_t witness_time(const struct cluster *c, struct probe_witness *w)
{
	if (w->pending_index &&
	    w->pending_index <= metadata_applied_index(host_metadata(c->host))) {
		w->applied_ms = MAX(w->applied_ms, w->pending_ms);
		w->pending_index = 0;
	}
	return w->applied_ms;
}

/* A committed entry is in the logs of a majority. If another majority had no entry that is not
 * applied here, the local metadata was therefore current. Returns the latest such time. */
static int64_t confirmed_time(struct cluster *c)
{
	const struct raft_members *m = raft_members(quorum_raft(c->host->meta));
	int64_t times[ARRAY_CNT(m->v)];
	unsigned cnt = 0;

	for (unsigned i = 0; i < m->cnt; i++) {
		const uint32_t node = quorum_node(m->v[i].id);
		struct peer *p = cluster_peer(c, node);

		if (!m->v[i].votes)
			continue;
		if (node == c->self.node && cluster_votes(c, &c->self))
			times[cnt++] = witness_time(c, &c->probes.witness);
		else
			times[cnt++] = p && cluster_votes(c, &p->self)
					       ? witness_time(c, &p->probe.witness)
					       : 0;
	}
	qsort(times, cnt, sizeof(*times), order_i64);
	return cnt ? times[(cnt - 1) / 2] : 0;
}

/* Returns when to send the next probe for the lease. Without a quorum, part_require_end() decides
 * what can be read. */
static int64_t renew_lease(struct cluster *c)
{
	struct probes *all = &c->probes;
	struct parts *parts = c->host->parts;
	const int64_t confirmed_ms = MAX(all->confirmed_ms, confirmed_time(c));
	const bool is_wanted = parts_want_lease(parts, confirmed_ms);
	bool has_failed;

	if (!is_wanted || confirmed_ms > all->confirmed_ms)
		all->asked_cnt = 0;
	all->confirmed_ms = confirmed_ms;
	/* A pause does not count, and a broker that is cut off notices that first. */
	has_failed = all->asked_cnt * ROUND_MS >= 2 * c->o->config.session_timeout_ms;
	parts_on_lease(parts, has_failed || parts->has_no_quorum || parts->is_rejoining
				      ? LEASE_UNUSED
				      : confirmed_ms);
	return is_wanted ? all->sent_ms + (has_failed ? RETRY_MS : ROUND_MS) : INT64_MAX;
}

/* ---- Probation ---- */

static bool is_probed(const struct cluster *c, const struct peer *p)
{
	const struct metadata_broker *b = metadata_find_broker(host_metadata(c->host), p->node);

	return b && b->is_live && cluster_is_reachable(c, p->node);
}

static int64_t round_ms(const struct cluster *c)
{
	unsigned factor = 1;

	while (metadata_broker_at(host_metadata(c->host), factor * GROUP_SIZE))
		factor++;
	return (int64_t)factor * ROUND_MS;
}

static int64_t usual_rtt_ms(const struct cluster *c)
{
	return c->probes.peak_rtt_ms >> MIN((c->mono_ms - c->probes.peak_ms) / HALF_LIFE_MS, 62);
}

static void note_rtt(struct cluster *c, int64_t rtt_ms)
{
	if (rtt_ms <= usual_rtt_ms(c))
		return;
	c->probes.peak_rtt_ms = rtt_ms;
	c->probes.peak_ms = c->mono_ms;
}

/* The controller checks the leaders in its next step. */
static void review_leaders(struct cluster *c, bool is_unfit)
{
	c->has_unfit |= is_unfit;
	c->preferred_index = 0;
	c->preferred_ms = INT64_MIN / 2;
}

static void set_probation(struct cluster *c, struct peer *p, bool is_on)
{
	if (p->probe.is_on_probation == is_on)
		return;
	p->probe.is_on_probation = is_on;
	c->probes.probation_cnt += is_on ? 1 : -1U;
	p->probe.probations += is_on;
	if (is_on)
		LOG_AT(LOG_WARN, p->address, 0,
		       "broker %u responds %lld ms later than the others, and is on probation",
		       p->node, (long long)p->probe.lag_ms);
	else
		LOG_AT(LOG_INFO, p->address, 0, "the probation of broker %u has ended", p->node);
	review_leaders(c, is_on);
	c->has_changed_brokers = true;
}

/* The last round that at least half of the other brokers have answered. */
static uint64_t usual_round(const struct cluster *c)
{
	uint64_t rounds[CLUSTER_MAX];
	unsigned cnt = 0;

	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (p->probe.round)
			rounds[cnt++] = p->probe.round;
	qsort(rounds, cnt, sizeof(*rounds), order_u64);
	return cnt ? rounds[cnt / 2] : 0;
}

/* The partitions can do without only one broker, so that must be the one that is late or about to
 * stop now. */
static void recall_recovered(struct cluster *c, uint64_t usual)
{
	bool is_needed = c->stop != STOP_NONE;

	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		is_needed |= p->probe.round &&
			     (p->stop_intent != WIRE_STAYS || p->probe.late_ms == c->mono_ms);
	for (struct peer *p = c->peers; is_needed && p < c->peers + c->peer_cnt; p++)
		if (p->probe.round >= usual && usual + 1 >= c->probes.round)
			set_probation(c, p, false);
}

/* The lag is counted in rounds that other brokers have answered, so a pause or a bad link of this
 * broker accuses nobody. Returns whether the rounds must continue. */
static bool judge(struct cluster *c)
{
	const int64_t limit_ms = MAX(c->o->config.broker_lag_ms, LATE_FACTOR * usual_rtt_ms(c));
	const uint64_t usual = usual_round(c);
	bool is_awaited = false;

	for (struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++) {
		struct probe_peer *probe = &p->probe;
		int64_t lag_ms;

		if (!probe->round || !is_probed(c, p)) {
			probe->round = 0;
			set_probation(c, p, false);
			continue;
		}
		lag_ms = ((int64_t)usual - (int64_t)probe->round - 1) * round_ms(c);
		is_awaited |= probe->round < usual || probe->is_on_probation;
		if (lag_ms >= limit_ms) {
			probe->lag_ms = MAX(lag_ms, probe->is_on_probation ? probe->lag_ms : 0);
			probe->late_ms = c->mono_ms;
			set_probation(c, p, true);
		} else if (c->mono_ms - probe->late_ms >= PROBATION_MS) {
			set_probation(c, p, false);
		}
	}
	recall_recovered(c, usual);
	return is_awaited;
}

/* Only the controller can move leaderships, so it must also give up its own. */
static void judge_self(struct cluster *c)
{
	unsigned cnt = 0, accusing_cnt = 0;
	bool is_late;

	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++) {
		if (!is_probed(c, p))
			continue;
		cnt++;
		accusing_cnt +=
			p->probe.accusing_ms && c->mono_ms - p->probe.accusing_ms < ACCUSATION_MS;
	}
	is_late = c->leads && accusing_cnt > cnt / 2;
	if (is_late != c->probes.is_late)
		review_leaders(c, is_late);
	c->probes.is_late = is_late;
	c->probes.is_accused = accusing_cnt;
}

bool probes_is_on_probation(const struct cluster *c, uint32_t node)
{
	const struct peer *p = c->probes.probation_cnt ? cluster_peer(c, node) : NULL;

	return p && p->probe.is_on_probation;
}

/* ---- Messages ---- */

void probes_on_met(struct cluster *c, struct peer *p)
{
	p->probe.witness = (struct probe_witness){ 0 };
	p->probe.round = 0;
	if (!net_is_mount(p->node))
		note_rtt(c, FIRST_RTT_MS);
}

/* A broker responds only if it takes leases itself. Until then it is not put on probation. */
void probes_on_message(struct cluster *c, struct peer *p, const struct wire_probe *m)
{
	struct wire_probe response = *m;

	if (!is_enabled(c))
		return;
	if (!m->last_index) {
		p->probe.accusing_ms = m->is_late ? c->mono_ms : 0;
		c->probes.is_accused |= m->is_late;
		response.last_index = MAX(last_index(c), 1);
		send_probe(c, p->node, &response);
		return;
	}
	if (m->incarnation != c->self.incarnation || m->round > c->probes.round || m->sent_ms < 0 ||
	    m->sent_ms > c->probes.sent_ms)
		return;
	witness_put(&p->probe.witness, m->last_index, m->sent_ms);
	p->probe.round = MAX(p->probe.round, m->round);
	if (!p->probe.is_on_probation)
		note_rtt(c, c->mono_ms - m->sent_ms);
}

static void send_probes(struct cluster *c, bool is_round)
{
	struct probes *all = &c->probes;
	struct wire_probe m = { .incarnation = c->self.incarnation, .sent_ms = c->mono_ms };

	if (is_round) {
		m.round = ++all->round;
		all->round_ms = c->mono_ms;
	}
	all->sent_ms = c->mono_ms;
	all->asked_cnt++;
	witness_put(&all->witness, last_index(c), c->mono_ms);
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++) {
		m.is_late = p->probe.is_on_probation;
		if ((is_round && is_probed(c, p)) ||
		    (cluster_is_reachable(c, p->node) && cluster_votes(c, &p->self)))
			send_probe(c, p->node, &m);
	}
}

void probes_step(struct cluster *c)
{
	struct probes *all = &c->probes;
	const struct parts *parts = c->host->parts;
	const uint64_t activity = parts->copies.in_bytes + parts->copies.out_bytes +
				  metadata_applied_index(host_metadata(c->host));
	int64_t round_due_ms = INT64_MAX;

	all->due_ms = INT64_MAX;
	if (all->is_accused)
		judge_self(c);
	if (!is_enabled(c)) {
		parts_on_lease(c->host->parts, LEASE_UNUSED);
		return;
	}
	if (activity != all->activity && c->o->config.broker_lag_ms)
		all->active_ms = c->mono_ms;
	all->activity = activity;
	if (all->active_ms && c->mono_ms - all->round_ms >= round_ms(c)) {
		if (judge(c) || c->mono_ms - all->active_ms < ACTIVE_MS)
			send_probes(c, true);
		else
			all->active_ms = 0;
	}
	if (all->active_ms)
		round_due_ms = all->round_ms + round_ms(c);
	all->due_ms = renew_lease(c);
	if (all->due_ms <= c->mono_ms) {
		send_probes(c, false);
		all->due_ms = renew_lease(c);
	}
	all->due_ms = MIN(all->due_ms, round_due_ms);
}

/* ---- Reports ---- */

/* Only the controller reports, so that `health` has one line for each broker. */
void probes_health(const struct cluster *c, struct health *h)
{
	if (c->probes.is_late)
		health_report(h, HEALTH_BROKER_SLOW, HEALTH_SELF, 0,
			      "it responds later than the other brokers, so partitions that can do "
			      "without it have new leaders, but it is still the controller");
	for (const struct peer *p = c->peers; c->leads && p < c->peers + c->peer_cnt; p++) {
		char path[32];

		if (!p->probe.is_on_probation)
			continue;
		snprintf(path, sizeof(path), "brokers/%u", p->node);
		health_report(
			h, HEALTH_BROKER_SLOW, HEALTH_AT(path), 0,
			"it has responded %lld ms later than the other brokers, so partitions "
			"that can do without it have new leaders and do not wait for it",
			(long long)p->probe.lag_ms);
	}
}

void probes_metrics(const struct cluster *c, struct buf *out)
{
	metrics_family(out, "topicfs_probations", "counter", "",
		       "Times that this broker has put the other one on probation.");
	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (!net_is_mount(p->node))
			buf_printf(out, "topicfs_probations_total{broker=\"%u\"} %llu\n", p->node,
				   (unsigned long long)p->probe.probations);
}
