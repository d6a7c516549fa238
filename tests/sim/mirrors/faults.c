/* The faults of the regions and of the link between them. */
#include "tests/sim/mirrors/regions.h"

#include "tests/sim/faults/simfaults.h"

/* ---- Random faults ---- */

static void inject(struct program *p)
{
	simfaults_inject(p, p->number, false);
	simcluster_heal(p->c);
	regions->injector_cnt--;
}

static void harm_link(void)
{
	enum side side = (enum side)regions_rnd(SIDE_CNT);
	uint64_t brokers = 1 + regions_rnd((1U << BROKER_CNT) - 1);
	int64_t for_us = (int64_t)regions_rnd(2500000);

	if (regions_rnd(3)) {
		children_harm();
		return;
	}
	regions_note("the brokers 0x%x of side %d lose the other region for %lld ms",
		     (unsigned)brokers, side, (long long)for_us / 1000);
	for (unsigned i = 0; i < BROKER_CNT; i++)
		if (brokers >> i & 1)
			regions->cut_until_us[side][i] = regions->now_us + for_us;
	regions->events[EVENT_CUT]++;
}

static void inject_link(struct program *p)
{
	for (int64_t until_us = regions->now_us + p->number; regions->now_us < until_us;) {
		program_sleep(p, (int64_t)program_rnd(p, 1200000));
		harm_link();
	}
	regions->injector_cnt--;
}

/* A region without faults keeps the link busy while the other one has them. */
void faults_start(unsigned for_us)
{
	uint64_t sides = 1 + regions_rnd(3);

	regions->has_faults = true;
	for (struct region *r = regions->v; r < regions->v + SIDE_CNT; r++) {
		if (!(sides >> side_of(r) & 1))
			continue;
		if (regions_rnd(2))
			simnet_set_faults(r->c.fleet.net,
					  &(struct simnet_faults){ .slow = 200, .breaks = 3000 });
		simcluster_program(&r->c, inject, for_us);
		regions->injector_cnt++;
	}
	simcluster_program(&regions->v[EAST].c, inject_link, for_us);
	regions->injector_cnt++;
}

void faults_end(void)
{
	AWAIT("progress", !regions->injector_cnt);
	regions->has_faults = false;
	memset(regions->cut_until_us, 0, sizeof(regions->cut_until_us));
	for (struct region *r = regions->v; r < regions->v + SIDE_CNT; r++)
		regions_heal(r);
}

void faults_black_out(struct region *r)
{
	simcluster_use(&r->c);
	for (unsigned i = 0; i < BROKER_CNT; i++)
		simdisk_set_fate(r->c.fleet.v[i].sim,
				 regions->seed & 8 ? SIMDISK_MIXED : SIMDISK_LOSE);
	ledger_observe();
	simcluster_blackout(&r->c);
	r->is_dark = true;
	EACH_PART(part)
	ledger_on_loss(r, part);
	regions->events[EVENT_BLACKOUT]++;
	regions_heal(r);
}

/* ---- Aimed faults. A step takes milliseconds, so random ones would rarely hit it. ---- */

/* Changes with each step of a release or a demotion, and is 0 while there is none. */
static uint64_t step_of(struct simcluster *c)
{
	const struct metadata *md = script_metadata(c);
	const struct metadata_topic *t;
	uint64_t step = 0;

	for (uint32_t i = 0; md && (t = metadata_topic_at(md, i)); i++)
		if (t->mirror && !mirror_is_importing(t->mirror) &&
		    t->mirror->state != MIRROR_RELEASED)
			step = MAX(step, t->mirror->version);
	return step;
}

/* From then on, not even a blackout may lose a record of the source. */
static bool is_sealed(struct simcluster *c)
{
	const struct metadata *md = script_metadata(c);

	EACH_PART(part)
	{
		const struct metadata_topic *t =
			md ? metadata_find_topic(md, topic_of(part)) : NULL;

		if (!t || !t->mirror || t->mirror->state == MIRROR_RELEASED ||
		    !mirror_has_reached(t, STEP_SEALED))
			return false;
	}
	return region_of(c) == source_region();
}

static void strike(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned i = (unsigned)program_rnd(p, BROKER_CNT);
	int64_t for_us = (int64_t)program_rnd(p, 1500000);
	uint64_t kind = program_rnd(p, 5);

	if (kind < 2 && is_sealed(c) && simfaults_may_lose(c, BROKER_CNT)) {
		simcluster_blackout(c);
		region_of(c)->is_dark = true;
		simcluster_heal(c);
	} else if (kind == 2) {
		fleet_hold(&c->fleet.v[i], (unsigned)program_rnd(p, 50), for_us);
	} else if (kind == 3) {
		script_isolate(c, i, true);
		program_sleep(p, for_us);
		script_isolate(c, i, false);
	} else {
		bool loses_power = kind && simfaults_may_lose(c, i);

		simcluster_kill(c, i, loses_power);
		c->has_lost[i] |= loses_power;
		program_sleep(p, program_rnd(p, 2) ? for_us : 0);
		simcluster_start(c, i);
	}
	regions->events[EVENT_AIMED]++;
}

static void inject_at_steps(struct program *p)
{
	uint64_t step = 0;

	for (int64_t until_us = regions->now_us + FAULTS_US; regions->now_us < until_us;) {
		uint64_t last_step = step;

		program_sleep(p, 1 + (int64_t)program_rnd(p, 1000));
		step = step_of(p->c);
		/* The first strike is certain, so that a short run has one. */
		if (step && step != last_step &&
		    (!regions->events[EVENT_AIMED] ||
		     !program_rnd(p, side_of(region_of(p->c)) == regions->source ? 5 : 2)))
			strike(p);
	}
	regions->injector_cnt--;
}

void faults_start_for_command(void)
{
	uint64_t kind = regions_rnd(4);

	regions->has_faults = true;
	/* A release then waits for its sync. */
	for (unsigned i = 0; i < BROKER_CNT; i++)
		fleet_slow_disk(&mirror_region()->c.fleet.v[i], 30);
	if (kind == 1)
		faults_start(FAULTS_US / 2);
	for (struct region *r = regions->v; kind > 1 && r < regions->v + SIDE_CNT; r++) {
		simcluster_program(&r->c, inject_at_steps, 0);
		regions->injector_cnt++;
	}
}
