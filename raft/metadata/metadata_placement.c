/*
 * Chooses the brokers for a partition's replicas.
 *
 * Brokers are chosen round-robin, so that each gets its share of replicas and leaders. Replicas go
 * to different racks if possible. A broker without a rack is treated as a rack of its own. Internal
 * topics do not rotate: one broker leads all partitions of such a topic. The exceptions are
 * __topicfs_producers, and the topics that hold shards of groups or transactions.
 *
 * Different hosts matter more than different racks, but only after BALANCE_SPREAD_HOSTS. Older
 * brokers ignore hosts, and so must a replay of their log.
 */
#include "lib/base/name.h"
#include "raft/metadata/metadata_state.h"

/* The penalties of a broker for the next replica. The first two add up. */
enum { SAME_RACK = 1, SAME_HOST = 2, IS_LEAVING = 4, IS_REPLICA };

uint32_t metadata_keeper_cnt(const struct metadata *md)
{
	uint32_t cnt = 0;

	for (uint32_t i = 0; i < md->broker_cnt; i++)
		cnt += md->brokers[i].duty == DUTY_KEEPS;
	return cnt;
}

/* The idx-th broker that can host replicas. idx wraps around. */
static const struct metadata_broker *eligible_at(const struct metadata *md, uint32_t idx)
{
	const struct metadata_broker *b = md->brokers;

	for (idx %= metadata_keeper_cnt(md);; b++) {
		ASSERT(b < md->brokers + md->broker_cnt);
		if (b->duty == DUTY_KEEPS && !idx--)
			return b;
	}
}

bool metadata_same_host(const struct metadata_broker *a, const struct metadata_broker *b)
{
	const char *port = strrchr(a->address, ':');

	return port && !strncmp(a->address, b->address, (size_t)(port - a->address) + 1);
}

/* What b shares with the replicas that are not leaving. */
static unsigned shared(const struct metadata *md, const struct metadata_partition *p,
		       const struct metadata_broker *b)
{
	unsigned sum = 0;

	for (unsigned i = 0; i < p->replica_cnt; i++) {
		const struct metadata_broker *other = metadata_broker(md, p->replicas[i]);

		if (p->leaving >> i & 1)
			continue;
		if (*b->rack && !strcmp(other->rack, b->rack))
			sum |= SAME_RACK;
		if (md->balance.spreads_hosts && metadata_same_host(other, b))
			sum |= SAME_HOST;
	}
	return sum;
}

bool metadata_is_spread(const struct metadata *md)
{
	return md->is_spread;
}

bool metadata_has_one_leader(const struct metadata *md, const struct metadata_topic *t)
{
	return t->is_internal && !metadata_has_role(md, t, ROLE_PRODUCER_SHARDS) &&
	       !(md->is_spread && !strcmp(t->name, OFFSETS_TOPIC)) &&
	       !(t->partition_cnt > 1 && metadata_has_role(md, t, ROLE_TRANSACTION_DATA));
}

/* Replicas and leaders are spread evenly: whose turn it is. */
static uint32_t metadata_take_turn(struct metadata *md, const struct metadata_topic *t)
{
	return metadata_has_one_leader(md, t) ? 0 : md->turn++;
}

/* Rates a broker for the next replica: 0 is best, and IS_REPLICA is impossible. */
static unsigned penalty(const struct metadata *md, const struct metadata_partition *p,
			const struct metadata_broker *b)
{
	uint8_t bit = metadata_replica(p, b->node);

	if (bit)
		return p->leaving & bit ? IS_LEAVING : IS_REPLICA;
	return shared(md, p, b);
}

/* The step is large, because neighbors in the list of brokers often share a rack. */
uint32_t metadata_stride(uint32_t n)
{
	uint32_t step = MAX(n * 5 / 8, 1U), a, b;

	for (;; step++) {
		for (a = n, b = step; b;) {
			uint32_t rest = a % b;

			a = b;
			b = rest;
		}
		if (a == 1)
			return step;
	}
}

uint32_t metadata_next_broker(struct metadata *md, const struct metadata_topic *t,
			      const struct metadata_partition *p)
{
	uint32_t turn = metadata_take_turn(md, t), cnt = metadata_keeper_cnt(md);
	const struct metadata_broker *best = NULL;
	uint32_t step = metadata_stride(cnt);
	unsigned least = IS_REPLICA;

	for (uint32_t i = 0; i < cnt && least; i++) {
		const struct metadata_broker *b = eligible_at(md, turn % cnt + i * step);
		unsigned m = penalty(md, p, b);

		if (m >= least)
			continue;
		best = b;
		least = m;
	}
	ASSERT(best);
	return best->node;
}

static unsigned live_keeper_cnt(const struct metadata *md)
{
	unsigned cnt = 0;

	for (uint32_t i = 0; i < md->broker_cnt; i++)
		cnt += md->brokers[i].duty == DUTY_KEEPS && md->brokers[i].is_live;
	return cnt;
}

/* The first replica rotates over all brokers. The order of the other replicas changes with each
 * rotation, so that a failed broker's leaderships are spread over several brokers. */
void metadata_choose_replicas(struct metadata *md, const struct metadata_topic *t,
			      struct metadata_partition *p, unsigned live_min)
{
	uint32_t cnt = metadata_keeper_cnt(md), turn = metadata_take_turn(md, t);
	unsigned factor = metadata_factor(md, t);
	unsigned down_left = factor - MIN(live_min, live_keeper_cnt(md));
	uint32_t first, round, step = 1;

	PRE(cnt && live_min <= factor && !(live_min && metadata_has_one_leader(md, t)));
	while (!down_left && !eligible_at(md, turn)->is_live)
		turn = metadata_take_turn(md, t);
	first = turn % cnt;
	round = turn / cnt;
	if (*eligible_at(md, first)->rack || md->balance.spreads_hosts)
		step = metadata_stride(MAX(cnt - 1, 1U));
	p->replicas[p->replica_cnt++] = eligible_at(md, first)->node;
	down_left -= !eligible_at(md, first)->is_live;
	/* Later passes also accept racks and hosts that are already used. */
	for (unsigned worst = 0; worst < IS_LEAVING; worst++)
		for (uint32_t i = 0; i + 1 < cnt && p->replica_cnt < factor; i++) {
			uint32_t distance = 1 + (round + i * step) % (cnt - 1);
			const struct metadata_broker *b = eligible_at(md, first + distance);

			if (penalty(md, p, b) > worst || (!b->is_live && !down_left))
				continue;
			p->replicas[p->replica_cnt++] = b->node;
			down_left -= !b->is_live;
		}
}
