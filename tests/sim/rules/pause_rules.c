/* Checks that failovers and moves make no broker sync on its loop. */
#include "tests/sim/rules/simrules.h"

#include "store/log/plog.h"

#include <fcntl.h>

#define TOPIC "busy"

static uint64_t blocked_cnt(const struct program *p)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < p->c->cnt; i++)
		sum += simdisk_blocked_cnt(p->c->fleet.v[i].sim);
	return sum;
}

static void append_on(struct program *p, unsigned i, bool syncs)
{
	MUST(p, !program_open(p, &p->c->fleet.v[i], TOPIC, "0", O_WRONLY));
	MUST(p, !program_write(p, "line\n", 5));
	MUST(p, !syncs || !program_fsync(p));
}

static void set_up(struct program *p)
{
	script_make_topic(p, TOPIC, 1);
	script_put(p, TOPIC "/config", "acks=1\n");
	append_on(p, 0, true);
	program_sleep(p, SETTLE_US);
}

static void a_diverged_replica_is_truncated(struct program *p)
{
	unsigned old = script_leader(p->c, TOPIC, 0), other = script_another(p->c, old, old);
	uint64_t before;

	script_isolate(p->c, old, true);
	append_on(p, old, false);
	/* The background sync puts the diverged record into the checkpoint. */
	program_sleep(p, 40000000);
	MUST(p, rules_log(p, TOPIC, old)->synced.next_offset == 2);
	append_on(p, other, true);
	before = blocked_cnt(p);
	script_isolate(p->c, old, false);
	UNTIL(p, script_saw(p->c, TOPIC "-0: truncated from offset 2 to 1"));
	UNTIL(p, script_end_of(p->c, TOPIC, 0, old) == 2);
	MUST(p, blocked_cnt(p) == before);
}

static void a_replica_moves_away_and_back(struct program *p)
{
	uint64_t before = blocked_cnt(p);

	script_put(p, TOPIC "/config", "replication.factor=2\n");
	UNTIL(p, !rules_log(p, TOPIC, 2));
	program_sleep(p, SETTLE_US);
	MUST(p,
	     !simdisk_bytes(p->c->fleet.v[2].sim, TOPIC "-0/partition.metadata", &(size_t){ 0 }));
	script_put(p, TOPIC "/config", "replication.factor=3\n");
	UNTIL(p, script_copy(p->c, TOPIC, 0, 2) == IN_SYNC);
	MUST(p, script_end_of(p->c, TOPIC, 0, 2) == 1 && blocked_cnt(p) == before);
}

static const struct script all[] = {
	RULE(a_diverged_replica_is_truncated, 3),
	RULE(a_replica_moves_away_and_back, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
