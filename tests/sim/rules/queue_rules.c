/*
 * Checks which deliveries of a queue wait for the replicas of __consumer_offsets. A worker reads on
 * the coordinator's mount while the coordinator is briefly isolated.
 */
#include "tests/sim/rules/simrules.h"

#include <fcntl.h>

/* Too short for a failover. */
#define ISOLATION_US 100000

static void isolate_briefly(struct program *p)
{
	script_isolate(p->c, p->number, true);
	program_sleep(p, ISOLATION_US);
	script_isolate(p->c, p->number, false);
}

/* Reads the record at this position. Returns whether the read has outlasted the isolation. */
static bool read_waits(struct program *p, uint64_t pos)
{
	const struct program *fault = simcluster_program(p->c, isolate_briefly, p->b->idx);
	bool has_waited;

	program_sleep(p, 1000);
	MUST(p, program_read(p, pos) == 2);
	has_waited = fault->is_done;
	program_sleep(p, SETTLE_US);
	return has_waited;
}

static bool second_delivery_waits(struct program *p, const char *settings)
{
	struct simcluster *c = p->c;
	bool has_waited;

	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", settings));
	MUST(p, !program_open_at(p, &c->fleet.v[script_coordinator(c)], NODE_GROUPS, "g/topics/in",
				 O_RDONLY));
	program_sleep(p, ISOLATION_US);
	/* The first delivery reserves a block of tokens, which no other coordinator may reuse. */
	MUST(p, read_waits(p, 0));
	has_waited = read_waits(p, 2);
	program_close(p);
	return has_waited;
}

static void a_plain_delivery_does_not_wait(struct program *p)
{
	MUST(p, !second_delivery_waits(p, "commit=next-read\nmode=queue\n"));
}

static void an_ordered_delivery_waits(struct program *p)
{
	MUST(p, second_delivery_waits(p, "commit=next-read\nmode=queue\norder=key\n"));
}

static void a_counted_delivery_waits(struct program *p)
{
	MUST(p, second_delivery_waits(p, "commit=next-read\nmode=queue\nmax.deliveries=3\n"));
}

static void a_committed_delivery_waits(struct program *p)
{
	MUST(p, second_delivery_waits(p, "mode=queue\ncommit=on-read\n"));
}

static void an_invalid_delay_does_not_wait(struct program *p)
{
	script_make_topic(p, "odd", 1);
	script_put(p, "odd/0.json",
		   "{\"value\":\"a\",\"headers\":{\"deliver-at\":\"tomorrow\"}}\n");
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "commit=next-read\nmode=queue\n"));
	MUST(p, !program_open_at(p, p->b, NODE_GROUPS, "g/topics/odd", O_RDONLY));
	MUST(p, program_read(p, 0) == 2);
}

static void set_up(struct program *p)
{
	script_make_topic(p, "in", 1);
	script_put(p, "in/0.json",
		   "{\"key\":\"k\",\"value\":\"a\"}\n{\"key\":\"k\",\"value\":\"b\"}\n");
	MUST(p, !program_make(p, p->b, NODE_GROUPS, "g"));
	program_sleep(p, SETTLE_US);
}

static const struct script all[] = {
	RULE(a_plain_delivery_does_not_wait, 3), RULE(an_ordered_delivery_waits, 3),
	RULE(a_counted_delivery_waits, 3),	 RULE(a_committed_delivery_waits, 3),
	RULE(an_invalid_delay_does_not_wait, 1),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
