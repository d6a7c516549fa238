/*
 * Crashes a broker at each step of a transaction, and of a write by a resumable producer. Three
 * brokers run without faults, with workers (tests/sim/lib/simworkers.h) or shippers (simshippers.h)
 * on their mounts. When a message arrives between brokers, the process forks. In the child, one
 * broker crashes at that point, and the cluster must recover with correct data. In every other pair
 * of seeds, all brokers lose power instead, under workers or Kafka producers (simtransact.h).
 * Of every twelve seeds, four spread the coordinators first, and four crash during that switch.
 * In three further seeds, all brokers lose power under writers and readers with flush.messages=1.
 *
 *   steps 1 SEED [STEP]      prints the history of that seed, with the crash at that step
 */
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/kafka/simkafka.h"
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/lib/simshippers.h"
#include "tests/sim/lib/simworkers.h"

#include "daemon/coordinators/transactions/transactions_impl.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* Sanitizers are too slow for the switch, except in a long run. */
#ifdef __SANITIZE_ADDRESS__
#define SEEDS 8
#else
#define SEEDS 15
#endif
#define DEATHS 6U /* crashes per seed, APART messages apart */
#define APART 14U
#define DEATHS_LONG 400U /* one crash at every message */
#define BEFORE_US 300000 /* run time before the first crash */

static struct steps {
	struct simcluster c;
	unsigned cnt, number;
	uint64_t arrived;
	bool has_died, goes_dark;
} *g;

static unsigned deaths = DEATHS, apart = APART, only_step;

static uint64_t arrived(void)
{
	struct simnet_counts counts;

	simnet_counts(g->c.fleet.net, &counts);
	return counts.arrived;
}

/* Forks. Returns false in the child, and true in the parent once the child has passed. */
static bool has_gone(struct simcluster *c)
{
	int status = 0;
	pid_t pid;

	fflush(stdout);
	pid = only_step ? 0 : fork();
	if (pid < 0)
		simcluster_fail(c, "no process: %s", log_errno_name(-errno));
	if (!pid) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		return false;
	}
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	if (status) {
		printf("seed %llu: the death at step %u has failed\n", (unsigned long long)c->seed,
		       g->number);
		fflush(stdout);
		abort();
	}
	return true;
}

/* Crashes a broker in one of three ways: a kill, a kill at its next disk call, or a power loss. */
static void die(struct simcluster *c)
{
	unsigned victim = (unsigned)fleet_rnd(&c->fleet, c->cnt);

	g->has_died = true;
	if (g->goes_dark) {
		simcluster_blackout(c);
		return;
	}
	switch (fleet_rnd(&c->fleet, 3)) {
	case 0:
		simcluster_note(c, "fault", "broker %u dies at its next disk call", victim + 1);
		c->is_wanted[victim] = false;
		fleet_stop_after(&c->fleet.v[victim], 1, false);
		break;
	default:
		simcluster_kill(c, victim, fleet_rnd(&c->fleet, 2));
		break;
	}
}

/* Called between any two events of the simulation. */
static bool at_step(struct simcluster *c)
{
	if (arrived() == g->arrived)
		return g->number == g->cnt;
	g->arrived = arrived();
	g->number++;
	if (only_step ? g->number != only_step : g->number % apart || has_gone(c))
		return g->number == g->cnt;
	/* Reseed, or every child would crash in the same way. */
	c->fleet.rnd += g->number * 0x9e3779b97f4a7c15ULL;
	die(c);
	return true;
}

static bool never(struct simcluster *c)
{
	(void)c;
	return false;
}

/* Whether the groups are spread, and the leaders have moved. */
static bool has_own_coordinators(struct simcluster *c)
{
	return c->seen.spread && script_leader(c, "__consumer_offsets", 0) !=
					 script_leader(c, "__consumer_offsets", 1);
}

static bool is_switching(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		const struct host *host = c->fleet.v[i].m.fs->host;

		if (host->transactions->change.step != SWITCH_NONE)
			return true;
	}
	return false;
}

static void begin_writers(struct simcluster *c)
{
	simcluster_program(c, simcluster_producer, 0);
	simcluster_program(c, simkafka_producer, 1);
	simcluster_program(c, simcluster_writer, 2);
	simcluster_program(c, simcluster_writer, 3);
	simcluster_program(c, simcluster_follower, 0);
	simcluster_program(c, simkafka_consumer, 1);
}

static void play(uint64_t seed, bool prints)
{
	struct simcluster *c = &g->c;

	simcluster_init(c, seed, 3, prints);
	c->flushes = seed % 16 > 12;
	g->goes_dark = c->flushes || seed / 2 % 2;
	if (seed % 2 && !c->flushes)
		workers_init(c, g->goes_dark);
	else if (!g->goes_dark)
		shippers_init(c, true);
	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.session_timeout_ms = 700;
		c->fleet.v[i].options.config.flush_messages = c->flushes ? 1 : INT64_MAX;
		if (c->flushes && seed % 2)
			simdisk_set_fate(c->fleet.v[i].sim, SIMDISK_LOSE);
		simcluster_start(c, i);
	}
	simcluster_found(c);
	if (seed / 16 % 2)
		simcluster_stop_syncing(c);
	if (c->workers)
		consumers_begin(c);
	else if (c->shippers)
		shippers_begin(c);
	else if (c->flushes)
		begin_writers(c);
	else
		transactors_begin(c);
	if (seed / 4 % 3 == 1 && !c->shippers && !c->flushes) {
		simcluster_program(c, simcluster_spreader, 0);
		simcluster_must(c, has_own_coordinators, "the groups are not spread");
	}
	simcluster_run(c, BEFORE_US + (int64_t)fleet_rnd(&c->fleet, 1000000), never);
	if (seed / 4 % 3 == 2 && !c->shippers && !c->flushes) {
		simcluster_program(c, simcluster_spreader, 0);
		simcluster_must(c, is_switching, "the switch does not begin");
	}
	g->cnt = only_step ? only_step + 1 : deaths * apart;
	g->arrived = arrived();
	simcluster_run(c, CLUSTER_HEAL_US, at_step);
	/* The broker may return before or after the other brokers notice the crash. */
	if (g->has_died)
		simcluster_run(c, (int64_t)fleet_rnd(&c->fleet, 2000000), never);
	simcluster_finish(c);
	simcluster_fini(c);
	if (g->has_died && !only_step)
		_exit(0);
}

static bool prints_all;

static void run_seed(uint64_t seed)
{
	g = calloc(1, sizeof(*g));
	ASSERT(g);
	play(seed, prints_all);
	free(g);
}

int main(int argc, char **argv)
{
	prints_all = argc > 1 && atoi(argv[1]) == 1;
	if (argc > 3)
		only_step = (unsigned)strtoul(argv[3], NULL, 10);
	if (getenv("TOPICFS_LONG")) {
		deaths = DEATHS_LONG;
		apart = 1;
	} else if (getenv("TOPICFS_SHORT")) {
		deaths = DEATHS / 3;
		apart = APART * 3;
	}
	return seeds_main(argc, argv, SEEDS, run_seed);
}
