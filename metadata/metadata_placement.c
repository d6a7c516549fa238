/*
 * Chooses the brokers for a partition's replicas.
 *
 * Brokers are chosen round-robin, so that each gets its share of replicas and leaders. Replicas go
 * to different racks if possible. A broker without a rack is treated as a rack of its own. Internal
 * topics do not rotate: one broker leads all partitions of such a topic, and therefore coordinates
 * all consumer groups.
 */
#include "base/name.h"
#include "metadata/metadata_state.h"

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

/* Whether b shares a rack with a replica that is not leaving. */
static bool shares_rack(const struct metadata *md, const struct metadata_partition *p,
			const struct metadata_broker *b)
{
	for (unsigned i = 0; i < p->replica_cnt; i++)
		if (!(p->leaving >> i & 1) && *b->rack &&
		    !strcmp(metadata_broker(md, p->replicas[i])->rack, b->rack))
			return true;
	return false;
}

uint32_t metadata_take_turn(struct metadata *md, const struct metadata_topic *t)
{
	return topic_name_is_internal(t->name) ? 0 : md->turn++;
}

/* Rates a broker for the next replica: 0 is best, and 3 is impossible. */
static unsigned penalty(const struct metadata *md, const struct metadata_partition *p,
			const struct metadata_broker *b)
{
	uint8_t bit = metadata_replica(p, b->node);

	if (bit)
		return p->leaving & bit ? 2 : 3;
	return shares_rack(md, p, b);
}

/* A step that visits each of n brokers once. It is large, because neighbors in the list often share
 * a rack. */
static uint32_t stride(uint32_t n)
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
	uint32_t step = stride(cnt);
	unsigned least = 3;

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

/* The first replica rotates over all brokers. The order of the other replicas changes with each
 * rotation, so that a failed broker's leaderships are spread over several brokers. */
void metadata_choose_replicas(struct metadata *md, const struct metadata_topic *t,
			      struct metadata_partition *p)
{
	uint32_t cnt = metadata_keeper_cnt(md), turn = metadata_take_turn(md, t);
	unsigned factor = metadata_factor(md, t);
	uint32_t first, round, step;

	PRE(cnt);
	first = turn % cnt;
	round = turn / cnt;
	step = *eligible_at(md, first)->rack ? stride(MAX(cnt - 1, 1U)) : 1;
	p->replicas[p->replica_cnt++] = eligible_at(md, first)->node;
	/* The second pass also accepts racks that are already used. */
	for (unsigned worst = 0; worst < 2; worst++)
		for (uint32_t i = 0; i + 1 < cnt && p->replica_cnt < factor; i++) {
			uint32_t distance = 1 + (round + i * step) % (cnt - 1);
			const struct metadata_broker *b = eligible_at(md, first + distance);

			if (penalty(md, p, b) <= worst)
				p->replicas[p->replica_cnt++] = b->node;
		}
}
