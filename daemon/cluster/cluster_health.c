/*
 * Every node derives the problems of brokers and partitions from its own metadata, so they are
 * reported even if no other broker responds.
 */
#include "daemon/cluster/cluster_health.h"
#include "daemon/cluster/cluster_impl.h"
#include "daemon/cluster/cluster_stop.h"
#include "lib/base/cert_list.h"
#include "replication/replica/part_inspect.h"

#include <stdio.h>

/* A planned restart, or a move without progress, is tolerated for this many times
 * replica.lag.time.max.ms: two minutes by default. */
#define PATIENCE_LAGS 12

struct absences {
	struct health_nodes down;
	struct health_nodes planned; /* stopped, starting or catching up after prepare-stop */
};

static int64_t patience_ms(const struct cluster *c)
{
	return PATIENCE_LAGS * c->o->config.replica_lag_ms;
}

static bool has_node(const struct health_nodes *nodes, uint32_t node)
{
	for (unsigned i = 0; i < nodes->cnt; i++)
		if (nodes->v[i] == node)
			return true;
	return false;
}

/* ---- Asking other brokers ---- */

void cluster_health_list_others(const struct cluster *c, struct health_nodes *ret)
{
	const struct metadata_broker *b;

	ret->cnt = 0;
	for (uint32_t i = 0; (b = metadata_broker_at(host_metadata(c->host), i)); i++)
		if (b->duty != DUTY_REMOVED && b->node != c->self.node)
			ret->v[ret->cnt++] = b->node;
}

bool cluster_health_is_expected(const struct cluster *c, uint32_t node)
{
	const struct metadata_broker *b = metadata_find_broker(host_metadata(c->host), node);

	return b && cluster_is_up(c, b);
}

void cluster_health_ask(struct cluster *c, uint32_t node, enum health_question question,
			uint64_t id)
{
	const struct forwarded head = { .kind = FORWARDED_ASK_HEALTH,
					.id = id,
					.epoch = (int32_t)question };

	if (cluster_is_reachable(c, node))
		cluster_forward(c->host, node, &head, NULL, 0);
}

/* ---- Brokers ---- */

static bool has_time_to_return(const struct cluster *c, const struct peer *p)
{
	int64_t limit_ms = p->is_reloading ? c->o->config.replica_lag_ms : patience_ms(c);

	return p->stopping && c->mono_ms - p->stopping_ms <= limit_ms;
}

uint32_t cluster_health_restarting(const struct cluster *c)
{
	const struct metadata_broker *b;
	const struct peer *last = NULL;

	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++)
		if (has_time_to_return(c, p) && (!last || p->stopping_ms > last->stopping_ms))
			last = p;
	if (!last)
		return 0;
	/* If it fails again after its return, that was not planned. */
	b = metadata_find_broker(host_metadata(c->host), last->node);
	return b && (b->incarnation == last->stopping || b->is_live) ? b->node : 0;
}

/* Returns true if a certificate explains why the broker is unreachable. */
static bool report_distrust(const struct cluster *c, const struct metadata_broker *b,
			    const char *path, struct health *h)
{
	const struct cert_list *certs = net_certs(c->net);
	const struct cert_expiry *own = certs ? cert_list_first(certs, false) : NULL;
	const char *why = net_distrust(c->net, b->node);

	if (cluster_is_reachable(c, b->node))
		return false;
	if (*why)
		health_report(h, HEALTH_BROKER_UNTRUSTED, HEALTH_AT(path), 0,
			      "the broker at %s is running, but its certificate is rejected: %s",
			      b->address, why);
	else if (own && own->end_s * 1000 <= c->host->now_ms)
		health_report(h, HEALTH_BROKER_UNTRUSTED, HEALTH_AT(path), 0,
			      "this node cannot connect to the broker at %s, because its own "
			      "certificate in %s has expired",
			      b->address, own->path);
	else
		return false;
	return true;
}

static void report_broker(const struct cluster *c, const struct metadata_broker *b, bool is_unheard,
			  bool is_planned, struct health *h)
{
	const char *why = NULL;
	char path[32];

	snprintf(path, sizeof(path), "brokers/%u", b->node);
	if (report_distrust(c, b, path, h) || is_planned)
		return;
	if (!cluster_is_up(c, b)) {
		health_report(h, HEALTH_BROKER_DOWN, HEALTH_AT(path), 0,
			      "the broker at %s %s, and was not asked for its problems", b->address,
			      b->duty == DUTY_AWAITED	      ? "has not joined yet"
			      : c->host->parts->has_no_quorum ? "is unreachable"
							      : "is down");
		return;
	}
	if (!cluster_is_reachable(c, b->node))
		why = "is unreachable from here";
	else if (is_unheard)
		why = "did not respond in time";
	if (why)
		health_report(h, HEALTH_BROKER_UNCHECKED, HEALTH_AT(path), 0,
			      "the broker at %s %s, so its problems are not listed", b->address,
			      why);
}

/* A restore or a rescue forgets the brokers, and admits only those that --cluster lists. */
static void report_strangers(const struct cluster *c, struct health *h)
{
	char path[32];

	for (const struct peer *p = c->peers; p < c->peers + c->peer_cnt; p++) {
		if (net_is_mount(p->node) || metadata_find_broker(host_metadata(c->host), p->node))
			continue;
		snprintf(path, sizeof(path), "brokers/%u", p->node);
		if (p->is_listed)
			health_report(h, HEALTH_BROKER_DOWN, HEALTH_AT(path), 0,
				      "the broker at %s is in --cluster, but has not joined yet",
				      p->address);
		else if (p->is_met)
			health_report(h, HEALTH_BROKER_NOT_ADDED, HEALTH_AT(path), 0,
				      "the broker is running, and waits for 'add %u@%s'", p->node,
				      p->address);
	}
}

/* ---- Partitions ---- */

/* The partitions of one topic that have the same condition. */
struct affected {
	uint32_t cnt;
	uint32_t partition, node; /* the first one, and a broker that it lacks */
};

static void add(struct affected *a, const struct metadata_partition *mp, uint32_t number,
		unsigned missing)
{
	if (a->cnt++)
		return;
	a->partition = number;
	a->node = missing ? mp->replicas[__builtin_ctz(missing)] : 0;
}

enum { OFFLINE, UNDER_MIN_ISR, UNDER_REPLICATED, AFFECTED_CNT };

/* Counts a partition for its worst condition only. */
static void check_partition(const struct metadata_topic *mt, const struct be_topic *t,
			    uint32_t number, const struct absences *absent,
			    struct affected ret[AFFECTED_CNT])
{
	const struct metadata_partition *mp = &mt->partitions[number];
	unsigned min_cnt = metadata_min_insync(mt, number);
	unsigned all = (1U << mp->replica_cnt) - 1, is_down = 0, leads = 0, sound, sound_cnt;
	unsigned expected = mp->joined & all;

	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		is_down |= (unsigned)has_node(&absent->down, mp->replicas[i]) << i;
		leads |= (unsigned)(mp->replicas[i] == mp->leader) << i;
		expected &= ~((unsigned)has_node(&absent->planned, mp->replicas[i]) << i);
	}
	sound = mp->in_sync & (~mp->marked | leads) & ~is_down;
	sound_cnt = (unsigned)__builtin_popcount(sound);
	/* The ISR does not shrink below the minimum, so only the leader knows a late follower. */
	if (sound_cnt == min_cnt && mp->leader == t->all->self) {
		const struct replica *r = part_leader_state(t->parts[number]);

		if (r)
			sound_cnt = replica_sound_cnt(r);
	}
	if (!(leads & ~is_down))
		add(&ret[OFFLINE], mp, number, mp->in_sync & is_down ?: mp->in_sync);
	else if (sound_cnt < min_cnt)
		add(&ret[UNDER_MIN_ISR], mp, number, all & ~sound);
	/* A replica that is being added has never been in sync, and nothing depends on it yet. */
	else if (expected & ~sound)
		add(&ret[UNDER_REPLICATED], mp, number, expected & ~sound);
}

/* The greatest risk among the partitions without a leader, or NULL if the metadata shows none. */
static const char *worst_risk(const struct metadata *md, const struct metadata_topic *mt)
{
	const char *worst = NULL;

	for (uint32_t i = 0; i < mt->partition_cnt; i++) {
		const struct metadata_partition *mp = &mt->partitions[i];

		if (mp->leader)
			continue;
		if (!metadata_survivors(md, mp))
			return "even synced records are at risk without its data";
		if (mp->flush != METADATA_FLUSH_COMPLETE)
			worst = mt->is_internal ? "only unsynced changes are at risk, so consumers "
						  "may repeat records"
						: "only unsynced records are at risk";
		else if (!worst)
			worst = metadata_risk(md, mt, mp);
	}
	return worst;
}

static void report_topic(const struct metadata *md, const struct metadata_topic *mt,
			 const struct be_topic *t, const struct absences *absent, struct health *h)
{
	static const struct {
		enum health_condition condition;
		const char *what;
	} kinds[AFFECTED_CNT] = {
		{ HEALTH_PARTITIONS_OFFLINE, "no leader" },
		{ HEALTH_UNDER_MIN_ISR, "writes fail below min.insync.replicas" },
		{ HEALTH_UNDER_REPLICATED, "a replica is out of sync" },
	};
	struct affected affected[AFFECTED_CNT] = { 0 };

	for (uint32_t i = 0; i < MIN(mt->partition_cnt, t->part_cnt); i++)
		check_partition(mt, t, i, absent, affected);
	for (unsigned i = 0; i < AFFECTED_CNT; i++) {
		const struct affected *a = &affected[i];
		const char *risk = i == OFFLINE && a->cnt ? worst_risk(md, mt) : NULL;

		if (a->cnt && a->node)
			health_report(
				h, kinds[i].condition, HEALTH_OF(ACL_TOPIC, t), 0,
				"%s in %u of %u partitions, and partition %u lacks broker %u%s%s%s",
				kinds[i].what, a->cnt, t->part_cnt, a->partition, a->node,
				risk ? " (" : "", risk ?: "", risk ? ")" : "");
		else if (a->cnt)
			health_report(
				h, kinds[i].condition, HEALTH_OF(ACL_TOPIC, t), 0,
				"%s in %u of %u partitions, and partition %u has a late follower "
				"or too few replicas",
				kinds[i].what, a->cnt, t->part_cnt, a->partition);
	}
}

/* ---- Moves and stops ---- */

/* The moves of this broker's leader partitions that wait for one peer. */
struct moves {
	uint32_t cnt;
	uint64_t sum;
};

/* `all` is indexed like c->peers. */
static void count_move(const struct cluster *c, const struct metadata_partition *mp,
		       const struct replica *r, struct moves *all)
{
	for (unsigned i = 0; i < mp->replica_cnt && i < r->set.cnt; i++) {
		const struct peer *p = cluster_peer(c, mp->replicas[i]);

		if (!p || (mp->leaving | mp->in_sync) >> i & 1)
			continue;
		all[p - c->peers].cnt++;
		all[p - c->peers].sum += (uint64_t)MAX(r->peers[i].end, 0) + 1;
	}
}

/* Moves take turns under a throttle, so progress is measured per receiving broker. */
static void check_moves(struct cluster *c, const struct moves *all, struct health *h)
{
	char path[32];

	for (unsigned i = 0; i < c->peer_cnt; i++) {
		struct peer *p = &c->peers[i];

		if (p->move_sum != all[i].sum)
			p->move_sum_ms = c->mono_ms;
		p->move_sum = all[i].sum;
		if (!all[i].cnt || c->mono_ms - p->move_sum_ms < patience_ms(c))
			continue;
		snprintf(path, sizeof(path), "brokers/%u", p->node);
		health_report(
			h, HEALTH_MOVE_STALLED, HEALTH_AT(path), 0,
			"it has copied nothing of %u moving partition%s from broker %u for %s",
			all[i].cnt, all[i].cnt == 1 ? "" : "s", c->self.node,
			health_age(c->mono_ms - p->move_sum_ms).text);
	}
}

static void check_stop(const struct cluster *c, const struct absences *absent, struct health *h)
{
	uint32_t node = cluster_stop_blocker(c);

	if (node && !has_node(&absent->planned, node))
		health_report(h, HEALTH_STOP_BLOCKED, HEALTH_SELF, 0,
			      "prepare-stop waits until broker %u is up and in sync", node);
}

void cluster_health(struct cluster *c, const struct health_nodes *unheard,
		    const struct health_nodes *restarting, struct health *h)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_broker *b;
	const struct metadata_topic *mt;
	uint32_t announced = cluster_health_restarting(c);
	struct moves moves[CLUSTER_MAX] = { 0 };
	struct absences absent = { 0 };

	if (c->host->parts->has_no_quorum)
		health_report(h, HEALTH_NO_QUORUM, HEALTH_AT("cluster"), 0,
			      "no controller is reachable, so metadata changes and failovers fail");
	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		bool is_planned = !c->host->parts->has_no_quorum &&
				  (b->node == announced || has_node(restarting, b->node));

		if (is_planned)
			absent.planned.v[absent.planned.cnt++] = b->node;
		if (!cluster_is_up(c, b))
			absent.down.v[absent.down.cnt++] = b->node;
		if (b->duty != DUTY_REMOVED && b->node != c->self.node)
			report_broker(c, b, has_node(unheard, b->node), is_planned, h);
	}
	if (cluster_controller(c) == c->self.node)
		report_strangers(c, h);
	for (uint32_t i = 0; (mt = metadata_live_topic_at(md, i)); i++) {
		const struct be_topic *t = host_topic_by_id(c->host, mt->id);

		if (!t || !mt->partitions)
			continue;
		report_topic(md, mt, t, &absent, h);
		for (uint32_t k = 0; k < MIN(mt->partition_cnt, t->part_cnt); k++)
			if (mt->partitions[k].leaving && part_is_led(t->parts[k]))
				count_move(c, &mt->partitions[k], part_leader_state(t->parts[k]),
					   moves);
	}
	check_moves(c, moves, h);
	check_stop(c, &absent, h);
}
