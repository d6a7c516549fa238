/*
 * Limits the bandwidth of partition moves. replication/replica/part_fetch_serve.c decides which
 * responses are subject to the limit.
 *
 * The leaders enforce both rates, because only a leader knows whether writers are waiting for a
 * follower. The leaders that send to one broker divide its rate among them, in proportion to their
 * numbers of moves.
 */
#include "daemon/cluster/cluster_impl.h"

/* Unused bandwidth is saved for this long. It exceeds the interval at which a delayed response is
 * tried again. */
#define BURST_MS 500
/* The interval at which the moves are counted, which visits every partition. */
#define COUNT_MS 500
/* In bytes per second. A higher rate counts as unlimited, which avoids an overflow. */
#define RATE_MAX (1LL << 40)

static int64_t rate_of(const struct cluster *c, uint32_t node, unsigned idx, int64_t rate)
{
	const uint32_t scopes[] = { 0, node };

	for (unsigned i = 0; i < ARRAY_CNT(scopes); i++) {
		const struct broker_overrides *o =
			metadata_find_overrides(host_metadata(c->host), scopes[i]);

		if (o && o->set >> idx & 1)
			rate = o->values[idx];
	}
	return rate;
}

/* A response may overdraw the credit. The next one then waits for longer. */
static bool has_credit(struct throttle *t, int64_t rate, int64_t now_ms)
{
	int64_t passed_ms = MIN(now_ms - t->refilled_ms, (int64_t)BURST_MS);

	t->refilled_ms = now_ms;
	if (rate > RATE_MAX)
		t->millibytes = 0;
	else
		t->millibytes = MIN(t->millibytes + rate * passed_ms, rate * BURST_MS);
	return rate > RATE_MAX || t->millibytes > 0;
}

static void count_partition(struct cluster *c, const struct metadata_partition *mp)
{
	for (unsigned i = 0; i < mp->replica_cnt; i++) {
		struct peer *p = mp->joined >> i & 1 ? NULL : cluster_peer(c, mp->replicas[i]);

		if (!p)
			continue;
		p->move_cnt++;
		p->led_move_cnt += mp->leader == c->self.node;
	}
}

static void count_moves(struct cluster *c)
{
	const struct metadata *md = host_metadata(c->host);
	const struct metadata_topic *mt;

	if (c->moves_counted_index == metadata_applied_index(md) ||
	    c->mono_ms - c->moves_counted_ms < COUNT_MS)
		return;
	c->moves_counted_index = metadata_applied_index(md);
	c->moves_counted_ms = c->mono_ms;
	for (unsigned i = 0; i < c->peer_cnt; i++)
		c->peers[i].move_cnt = c->peers[i].led_move_cnt = 0;
	for (uint32_t i = 0; (mt = metadata_topic_at(md, i)); i++)
		for (uint32_t k = 0; mt->partitions && k < mt->partition_cnt; k++)
			if (mt->partitions[k].leaving && mt->partitions[k].leader)
				count_partition(c, &mt->partitions[k]);
}

/* This broker's share of the peer's rate. It is 0 for a move that has not been counted yet. */
static int64_t share_of(struct cluster *c, const struct peer *p)
{
	int64_t rate = rate_of(c, p->node, OVERRIDE_FOLLOWER_RATE, c->o->config.follower_rate);

	if (rate > RATE_MAX)
		return rate;
	count_moves(c);
	return p->move_cnt ? (rate + p->move_cnt - 1) / p->move_cnt * p->led_move_cnt : 0;
}

/* A response has one second's worth, or a small partition would escape a low limit. */
int64_t throttle_allows(void *ctx, uint32_t node)
{
	struct cluster *c = ((struct host *)ctx)->cluster;
	int64_t rate = rate_of(c, c->self.node, OVERRIDE_LEADER_RATE, c->o->config.leader_rate);
	struct peer *p = cluster_peer(c, node);
	bool can_send = has_credit(&c->throttle, rate, c->mono_ms);
	int64_t share = p ? share_of(c, p) : 0;

	return p && has_credit(&p->throttle, share, c->mono_ms) && can_send ? MIN(rate, share) : 0;
}

void throttle_charge(void *ctx, uint32_t node, size_t len)
{
	struct cluster *c = ((struct host *)ctx)->cluster;
	struct peer *p = cluster_peer(c, node);

	c->throttle.millibytes -= (int64_t)len * 1000;
	if (p)
		p->throttle.millibytes -= (int64_t)len * 1000;
}
