/*
 * A standalone broker with records forms a cluster with two empty brokers, as after a restore or a
 * rescue. The records must survive, however the three startups interleave.
 */
#include "tests/lib/fixtures/part.h"
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/lib/simcluster.h"

#include <fcntl.h>
#include <stdlib.h>

#define SEEDS 30
#define RECORD "written by the standalone broker\n"

static bool prints;

static void run_standalone(struct program *p, struct fleet_broker *b)
{
	const struct broker_options options = b->options;

	b->options.listen = b->options.cluster = "";
	simcluster_start(p->c, b->idx);
	UNTIL(p, b->is_mounted);
	script_make_topic(p, "old", 1);
	script_put(p, "old/0", RECORD);
	simcluster_end(p->c, b->idx);
	UNTIL(p, !b->is_up);
	b->options = options;
}

static void grow(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *founder = &c->fleet.v[program_rnd(p, c->cnt)];
	bool crashes = !program_rnd(p, 3);

	run_standalone(p, founder);
	for (unsigned i = 0; i < c->cnt; i++)
		simcluster_start(c, i);
	/* Pauses let the registrations of the other brokers overtake that of the founder. */
	for (unsigned i = 0; i < 300 && !founder->is_mounted; i++) {
		fleet_hold(founder, 1 + (unsigned)program_rnd(p, 4), 10000);
		program_sleep(p, 10000);
	}
	if (crashes) {
		simcluster_kill(c, founder->idx, program_rnd(p, 2));
		simcluster_start(c, founder->idx);
	}
}

static void check(struct program *p)
{
	/* The founder is in sync even before its election, but the others need a leader. */
	for (unsigned i = 0; i < p->c->cnt; i++)
		UNTIL(p, script_copy(p->c, "old", 0, i) == IN_SYNC);
	for (unsigned i = 0; i < p->c->cnt; i++) {
		MUST(p, !program_open(p, &p->c->fleet.v[i], "old", "0", O_RDONLY));
		MUST(p, program_read(p, 0) == strlen(RECORD) && !memcmp(p->data, RECORD, p->len));
		program_close(p);
	}
}

static void run_seed(uint64_t seed)
{
	struct simcluster *c = calloc(1, sizeof(*c));

	ASSERT(c);
	simcluster_init(c, seed, 3, prints);
	simcluster_program(c, grow, 0);
	simcluster_must(c, simcluster_is_idle, "the standalone broker does not finish");
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	c->last_check = check;
	simcluster_finish(c);
	simcluster_fini(c);
	free(c);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && !strcmp(argv[1], "1");
	return seeds_main(argc, argv, part_if_short(SEEDS), run_seed);
}
