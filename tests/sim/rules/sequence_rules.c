/* Scripts that check which broker may reject the sequence number of an idempotent producer. */
#include "tests/sim/rules/simrules.h"

#include <errno.h>

static void set_up(struct program *p)
{
	script_make_topic(p, simcluster_topic(0), 1);
	program_sleep(p, SETTLE_US);
}

static unsigned leader(struct program *p)
{
	return script_leader(p->c, simcluster_topic(0), 0);
}

static void reconnect_later(struct program *p)
{
	program_sleep(p, SETTLE_US);
	script_isolate(p->c, p->number, false);
}

/* It has missed a batch, so the next one looks like a gap. */
static void a_deposed_leader_rejects_no_sequence(struct program *p)
{
	unsigned old = leader(p);

	MUST(p, script_produce(p, old, 0) == 0);
	program_sleep(p, SETTLE_US);
	script_isolate(p->c, old, true);
	UNTIL(p, leader(p) != old && leader(p) < p->c->cnt);
	MUST(p, script_produce(p, leader(p), 1) == 1);
	simcluster_program(p->c, reconnect_later, old);
	MUST(p, script_produce(p, old, 2) == 2);
	MUST(p, script_produce(p, leader(p), 4) == -EILSEQ);
}

static const struct script all[] = {
	RULE(a_deposed_leader_rejects_no_sequence, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
