/*
 * Every node derives the problems of brokers and partitions from its own metadata, so they are
 * reported even if no other broker responds.
 */
#include "daemon/cluster/cluster_health.h"
#include "daemon/cluster/cluster_impl.h"
#include "metadata/versions/table.h"
#include "replication/part_replica.h"

#include <stdio.h>

static bool has_node(const struct health_nodes *nodes, uint32_t node)
{
	for (unsigned i = 0; i < nodes->cnt; i++)
		if (nodes->v[i] == node)
			return true;
	return false;
}

/* ---- Asking other brokers ---- */

/* Only a direct connection proves that a peer has not been downgraded since its last handshake. */
static bool can_ask(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	if (p && p->is_met)
		return cluster_peer_version(c, node) >= SINCE_FORWARDED_ASK_HEALTH;
	return p && p->via &&
	       metadata_version(metalog_state(c->host->meta)) >= SINCE_FORWARDED_ASK_HEALTH;
}

static bool is_too_old(const struct cluster *c, uint32_t node)
{
	const struct peer *p = cluster_peer(c, node);

	return p && p->is_met && !can_ask(c, node);
}

void cluster_health_list_others(const struct cluster *c, struct health_nodes *ret)
{
	const struct metadata_broker *b;

	ret->cnt = 0;
	for (uint32_t i = 0; (b = metadata_broker_at(metalog_state(c->host->meta), i)); i++)
		if (b->duty != DUTY_REMOVED && b->node != c->self.node)
			ret->v[ret->cnt++] = b->node;
}

bool cluster_health_is_expected(const struct cluster *c, uint32_t node)
{
	const struct metadata_broker *b = metadata_find_broker(metalog_state(c->host->meta), node);

	return b && cluster_is_up(c, b) && !is_too_old(c, node);
}

void cluster_health_ask(struct cluster *c, uint32_t node, uint64_t id)
{
	const struct forwarded head = { .kind = FORWARDED_ASK_HEALTH, .id = id };

	if (can_ask(c, node))
		cluster_forward(c->host, node, &head, NULL, 0);
}

/* ---- Brokers ---- */

static void report_broker(const struct cluster *c, const struct metadata_broker *b, bool is_unheard,
			  struct health *h)
{
	const char *why = NULL;
	char path[32];

	snprintf(path, sizeof(path), "brokers/%u", b->node);
	if (!cluster_is_up(c, b)) {
		health_report(h, HEALTH_BROKER_DOWN, HEALTH_AT(path), 0,
			      "the broker at %s %s, and was not asked for its problems", b->address,
			      b->duty == DUTY_AWAITED	      ? "has not joined yet"
			      : c->host->parts->has_no_quorum ? "is unreachable"
							      : "is down");
		return;
	}
	if (is_too_old(c, b->node))
		why = "runs an older release";
	else if (!cluster_is_reachable(c, b->node))
		why = "is unreachable from here";
	else if (is_unheard)
		why = "did not respond in time";
	if (why)
		health_report(h, HEALTH_BROKER_UNCHECKED, HEALTH_AT(path), 0,
			      "the broker at %s %s, so its problems are not listed", b->address,
			      why);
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
			    uint32_t number, const struct health_nodes *down,
			    struct affected ret[AFFECTED_CNT])
{
	const struct metadata_partition *mp = &mt->partitions[number];
	unsigned min_cnt = metadata_min_insync(mt, number);
	unsigned all = (1U << mp->replica_cnt) - 1, is_down = 0, leads = 0, sound, sound_cnt;

	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		is_down |= (unsigned)has_node(down, mp->replicas[i]) << i;
		leads |= (unsigned)(mp->replicas[i] == mp->leader) << i;
	}
	sound = mp->in_sync & (~mp->marked | leads) & ~is_down;
	sound_cnt = (unsigned)__builtin_popcount(sound);
	/* The ISR does not shrink below the minimum, so only the leader knows a late follower. */
	if (sound_cnt == min_cnt && mp->leader == t->all->self) {
		const struct part_replica *pr = t->parts[number]->replica;

		if (pr && replica_leads(&pr->r))
			sound_cnt = replica_sound_cnt(&pr->r);
	}
	if (!(leads & ~is_down))
		add(&ret[OFFLINE], mp, number, mp->in_sync & is_down ?: mp->in_sync);
	else if (sound_cnt < min_cnt)
		add(&ret[UNDER_MIN_ISR], mp, number, all & ~sound);
	/* A replica that is being added has never been in sync, and nothing depends on it yet. */
	else if (mp->joined & all & ~sound)
		add(&ret[UNDER_REPLICATED], mp, number, mp->joined & all & ~sound);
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
			return "even synced records are at risk: start it with its data, or use "
			       "elect if it returns empty";
		if (!worst || mp->flush != METADATA_FLUSH_COMPLETE)
			worst = metadata_risk(md, mt, mp);
	}
	return worst;
}

static void report_topic(const struct metadata *md, const struct metadata_topic *mt,
			 const struct be_topic *t, const struct health_nodes *down,
			 struct health *h)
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
		check_partition(mt, t, i, down, affected);
	for (unsigned i = 0; i < AFFECTED_CNT; i++) {
		const struct affected *a = &affected[i];
		const char *risk = i == OFFLINE && a->cnt ? worst_risk(md, mt) : NULL;

		if (a->cnt && a->node)
			health_report(
				h, kinds[i].condition, HEALTH_OF(ACL_TOPIC, t), 0,
				"%s in %u of %u partitions, and partition %u lacks broker %u%s%s",
				kinds[i].what, a->cnt, t->part_cnt, a->partition, a->node,
				risk ? "; " : "", risk ?: "");
		else if (a->cnt)
			health_report(
				h, kinds[i].condition, HEALTH_OF(ACL_TOPIC, t), 0,
				"%s in %u of %u partitions, and partition %u has a late follower "
				"or too few replicas",
				kinds[i].what, a->cnt, t->part_cnt, a->partition);
	}
}

void cluster_health(struct cluster *c, const struct health_nodes *unheard, struct health *h)
{
	const struct metadata *md = metalog_state(c->host->meta);
	const struct metadata_broker *b;
	const struct metadata_topic *mt;
	struct health_nodes down = { 0 };

	if (c->host->parts->has_no_quorum)
		health_report(h, HEALTH_NO_QUORUM, HEALTH_AT("cluster"), 0,
			      "no controller is reachable, so metadata changes and failovers fail");
	for (uint32_t i = 0; (b = metadata_broker_at(md, i)); i++) {
		if (!cluster_is_up(c, b))
			down.v[down.cnt++] = b->node;
		if (b->duty != DUTY_REMOVED && b->node != c->self.node)
			report_broker(c, b, has_node(unheard, b->node), h);
	}
	for (uint32_t i = 0; (mt = metadata_live_topic_at(md, i)); i++) {
		const struct be_topic *t = host_topic_by_id(c->host, mt->id);

		if (t && mt->partitions)
			report_topic(md, mt, t, &down, h);
	}
}
