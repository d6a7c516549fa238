#include "tests/sim/faults/simfaults.h"

bool simfaults_may_lose(struct simcluster *c, unsigned victim)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		if (c->has_lost[i] && simcluster_is_recovered(c, &c->fleet.v[i]))
			c->has_lost[i] = false;
		if (i != victim && (c->has_lost[i] || c->is_flipped[i] || c->is_damaged[i]))
			return false;
	}
	return true;
}

static void cut_some(struct simcluster *c, bool heals)
{
	unsigned one = (unsigned)fleet_rnd(&c->fleet, c->cnt);
	bool to = fleet_rnd(&c->fleet, 3) != 0, from = !to || fleet_rnd(&c->fleet, 3) != 0;
	uint64_t others = fleet_rnd(&c->fleet, 2) ? UINT64_MAX : fleet_rnd(&c->fleet, 1U << c->cnt);

	simcluster_note(c, "fault", "broker %u is %s", one + 1,
			heals	     ? "connected again"
			: to && from ? "cut off"
			: to	     ? "not heard any more"
				     : "deaf");
	c->is_cut |= !heals;
	for (unsigned i = 0; i < c->cnt; i++) {
		if (i == one || (!heals && !(others >> i & 1)))
			continue;
		if (to || heals)
			simnet_cut(c->fleet.net, one, i, !heals);
		if (from || heals)
			simnet_cut(c->fleet.net, i, one, !heals);
	}
}

/* A partition that is created while the other brokers are down starts with one in-sync replica. If
 * that disk is replaced, only an operator can bring the partition back. */
static bool has_only_copy(struct simcluster *c, unsigned victim)
{
	const struct metadata *md = simcluster_metadata_of(&c->fleet.v[victim]);
	const struct metadata_topic *t;

	for (uint32_t i = 0; md && (t = metadata_topic_at(md, i)); i++) {
		for (uint32_t n = 0; t->partitions && n < t->partition_cnt; n++) {
			const struct metadata_partition *p = &t->partitions[n];

			if (__builtin_popcount(p->joined) == 1 && p->leader == victim + 1)
				return true;
		}
	}
	return false;
}

static void stop_one(struct simcluster *c, unsigned i)
{
	struct fleet_broker *b = &c->fleet.v[i];
	bool loses = simfaults_may_lose(c, i), may_wipe = !has_only_copy(c, i);

	switch (fleet_rnd(&c->fleet, 6)) {
	case 0:
		simcluster_end(c, i);
		return;
	case 1:
	case 2:
		if (loses && c->cnt > 1) {
			if ((c->seed + b->lives) % 2)
				simdisk_remount_next(b->sim);
			simcluster_kill(c, i, true);
			c->has_lost[i] = true;
			c->seen.lost_power++;
			if (!fleet_rnd(&c->fleet, 3) && may_wipe)
				simcluster_wipe(c, i);
			return;
		}
		break;
	case 3:
		simcluster_note(c, "fault", "broker %u dies amid its disk calls", i + 1);
		c->is_wanted[i] = false;
		fleet_stop_after(b, 1 + fleet_rnd(&c->fleet, 100), false);
		c->seen.killed++;
		return;
	default:
		break;
	}
	simcluster_kill(c, i, false);
	c->seen.killed++;
}

static void hold_one(struct simcluster *c, unsigned i)
{
	int64_t for_us = 20000 + (int64_t)fleet_rnd(&c->fleet, 4000000);
	unsigned looks = (unsigned)fleet_rnd(&c->fleet, 200);

	simcluster_note(c, "fault", "broker %u is held for %lld ms", i + 1,
			(long long)for_us / 1000);
	fleet_hold(&c->fleet.v[i], looks, for_us);
	c->seen.held++;
}

/* Makes a disk slow or full, or restores it. */
static void spoil_disk(struct simcluster *c, unsigned i)
{
	struct fleet_broker *b = &c->fleet.v[i];
	unsigned times = 1U << fleet_rnd(&c->fleet, 12);

	if (b->slowness > 1 || c->full_until_us[i] == INT64_MAX) {
		simcluster_fill(c, i, false);
		fleet_slow_disk(b, 1);
	} else if (fleet_rnd(&c->fleet, 2)) {
		simcluster_fill(c, i, true);
	} else {
		simcluster_note(c, "fault", "the disk of broker %u takes %u times as long", i + 1,
				times);
		fleet_slow_disk(b, times);
		c->seen.slowed++;
	}
}

/* Moves a broker's clock up to three minutes ahead or two hours back. */
static void jump_clock(struct simcluster *c, unsigned i)
{
	bool is_back = fleet_rnd(&c->fleet, 2);
	int64_t by_us = (int64_t)fleet_rnd(&c->fleet, is_back ? 7200000000 : 180000000);

	if (c->max_jump_us)
		by_us %= c->max_jump_us;
	by_us = is_back ? -by_us : by_us;
	simcluster_note(c, "fault", "the clock of broker %u jumps by %lld ms", i + 1,
			(long long)by_us / 1000);
	c->fleet.v[i].m.ahead_us += by_us;
	c->seen.jumped++;
}

/* In half of the blackouts, one disk has been slow until then, and another one is lost. */
static void black_out(struct program *p, unsigned victim)
{
	struct simcluster *c = p->c;
	const bool is_disaster = c->cnt >= 3 && c->fleet.now_us % 2;
	struct fleet_broker *slow = &c->fleet.v[(victim + 1) % c->cnt];
	bool may_wipe;

	if (is_disaster) {
		fleet_slow_disk(slow, 2000);
		program_sleep(p, 300000);
		fleet_slow_disk(slow, 1);
	}
	may_wipe = c->fleet.v[victim].is_mounted && simfaults_may_lose(c, victim) &&
		   !has_only_copy(c, victim);
	simcluster_blackout(c);
	if (is_disaster && may_wipe)
		simcluster_wipe(c, victim);
}

void simfaults_inject(struct program *p, int64_t for_us, bool has_blackout)
{
	struct simcluster *c = p->c;
	int64_t until_us = c->fleet.now_us + for_us;
	int64_t dark_us = has_blackout ? c->fleet.now_us + for_us / 2 : INT64_MAX;

	while (c->fleet.now_us < until_us) {
		unsigned i = (unsigned)program_rnd(p, c->cnt);

		if (c->fleet.now_us > dark_us) {
			black_out(p, i);
			dark_us = INT64_MAX;
		}

		program_sleep(p, (int64_t)program_rnd(p, 900000));
		if (!program_rnd(p, 4))
			spoil_disk(c, i);
		if (!program_rnd(p, 8))
			jump_clock(c, i);
		if (c->is_told[i]) {
			simcluster_replace(c, i);
			continue;
		}
		if (!c->fleet.v[i].is_up) {
			if (!has_blackout && simfaults_may_lose(c, i) && !program_rnd(p, 8))
				simcluster_flip(c, i);
			simcluster_start(c, i);
			continue;
		}
		switch (program_rnd(p, 6)) {
		case 0:
		case 1:
			cut_some(c, false);
			break;
		case 2:
			cut_some(c, true);
			break;
		case 3:
			hold_one(c, i);
			break;
		default:
			stop_one(c, i);
		}
	}
}
