/*
 * Partial network partitions: links between brokers are cut, in one direction or both, while the
 * other links keep working. The cuts stay until the progress check is over. Every mount that still
 * has a path to the majority must acknowledge appends within a bound in virtual time, show them on
 * the other mounts, and change the metadata. Every mount, even an isolated one, must return
 * `health` within two seconds.
 *
 *   links 1 SEED     prints the history of that seed
 */
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/lib/simcluster.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define SEEDS 24
#define LAG_MS 2000
/* The first append may wait for a session to end, and then for one retry. */
#define FIRST_US 6500000
/* Once the cluster has adapted, no append waits for a timer. */
#define SETTLED_US 1500000
#define CUT_US 12000000
#define PACE_US 200000
#define HEALTH_US 2000000

enum shape {
	LEADER_FOLLOWER,   /* the leader and a follower that is not the controller */
	LEADER_CONTROLLER, /* the leader cannot reach the controller */
	FOLLOWER_CONTROLLER,
	BRIDGE,	  /* random links, except those of one broker */
	ISOLATED, /* all links of the leader; only the other mounts can make progress */
	SHAPE_CNT
};

static int64_t cut_us;
static unsigned isolated; /* a broker's index, or FLEET_MAX */

static unsigned find_controller(struct simcluster *c)
{
	unsigned i = 0;

	while (!simcluster_is_controller(&c->fleet.v[i]))
		ASSERT(++i < c->cnt);
	return i;
}

static void cut_link(struct simcluster *c, unsigned a, unsigned b)
{
	uint64_t ways = fleet_rnd(&c->fleet, 4);

	if (ways != 0)
		script_cut(c, a, b, true);
	if (ways != 1)
		script_cut(c, b, a, true);
}

static void cut_around_bridge(struct simcluster *c)
{
	unsigned bridge = (unsigned)fleet_rnd(&c->fleet, c->cnt);

	for (unsigned a = 0; a < c->cnt; a++)
		for (unsigned b = a + 1; b < c->cnt; b++)
			if (a != bridge && b != bridge && fleet_rnd(&c->fleet, 4))
				cut_link(c, a, b);
}

static void cut(struct simcluster *c, enum shape shape)
{
	unsigned controller = find_controller(c);
	/* The two topics have different leaders, so one of them is not the controller. */
	const struct metadata_partition *mp =
		&c->known.parts[c->known.parts[0].leader - 1 == controller];
	unsigned leader = mp->leader - 1, i = 0;

	while (mp->replicas[i] - 1 == leader || mp->replicas[i] - 1 == controller)
		i++;
	ASSERT(leader != controller && i < mp->replica_cnt);
	isolated = shape == ISOLATED ? leader : FLEET_MAX;
	cut_us = c->fleet.now_us;
	if (shape == LEADER_FOLLOWER)
		cut_link(c, leader, mp->replicas[i] - 1);
	else if (shape == LEADER_CONTROLLER)
		cut_link(c, leader, controller);
	else if (shape == FOLLOWER_CONTROLLER)
		cut_link(c, mp->replicas[i] - 1, controller);
	else if (shape == BRIDGE)
		cut_around_bridge(c);
	else
		script_isolate(c, leader, true);
}

static void check_time(struct program *p, int64_t began_us, const char *what)
{
	int64_t now_us = p->c->fleet.now_us;

	if (now_us > MAX(cut_us + FIRST_US, began_us + SETTLED_US))
		simcluster_fail(p->c, "%s on mount %u took %lld ms", what, p->b->idx + 1,
				(long long)(now_us - began_us) / 1000);
}

/* Retries while too few replicas are in sync. Returns the writer's next record number. */
static unsigned append(struct program *p, struct fleet_broker *b, unsigned topic, unsigned number)
{
	int64_t began_us = p->c->fleet.now_us;
	bool is_written = false;

	while (!is_written) {
		MUST(p, !program_open(p, b, simcluster_topic(topic), "0", O_WRONLY));
		MUST(p, simcluster_write(p, topic, number, 1));
		program_close(p);
		check_time(p, began_us, "an append");
		is_written = p->c->writings[p->number][number++].told == TOLD_WRITTEN;
		program_sleep(p, PACE_US);
	}
	return number;
}

/* The mount must show every record that any reader has seen. */
static void read_all(struct program *p, struct fleet_broker *b, unsigned topic)
{
	int64_t began_us = p->c->fleet.now_us;
	unsigned known = p->c->parts[topic].cnt;

	MUST(p, !program_open(p, b, simcluster_topic(topic), "0", O_RDONLY));
	MUST(p, program_size(p) >= (int64_t)known * CLUSTER_LINE);
	simcluster_read(p, topic, 0);
	program_close(p);
	check_time(p, began_us, "a read");
}

/* Returns whether `health` contains the text. */
static bool health_has(struct program *p, struct fleet_broker *b, const char *text)
{
	int64_t began_us = p->c->fleet.now_us;
	bool has;
	int len;

	MUST(p, !program_open_at(p, b, NODE_ROOT, "health", O_RDONLY));
	len = program_read(p, 0);
	MUST(p, len >= 0 && p->c->fleet.now_us - began_us < HEALTH_US);
	has = memmem(p->data, (size_t)len, text, strlen(text));
	program_close(p);
	return has;
}

static void work(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned mount = (unsigned)(p->number + c->seed / 2) % c->cnt, number = 1;
	struct fleet_broker *b = &c->fleet.v[mount];
	int64_t began_us;
	char name[20];

	if (mount == isolated) {
		while (!health_has(p, b, "critical no-quorum cluster ")) {
			MUST(p, c->fleet.now_us < cut_us + CUT_US);
			program_sleep(p, PACE_US);
		}
		return;
	}
	for (unsigned n = p->number; c->fleet.now_us < cut_us + CUT_US; n++)
		number = append(p, b, n % CLUSTER_TOPICS, number);
	for (unsigned topic = 0; topic < CLUSTER_TOPICS; topic++)
		read_all(p, b, topic);
	began_us = c->fleet.now_us;
	snprintf(name, sizeof(name), "made-on-%u", mount + 1);
	MUST(p, !program_mkdir(p, b, name));
	check_time(p, began_us, "mkdir");
	/* The request is relayed around a broken link. */
	MUST(p, !health_has(p, b, " broker-unchecked "));
	MUST(p, isolated == FLEET_MAX || health_has(p, b, "warning broker-down "));
}

static bool prints;

static void run_seed(uint64_t seed)
{
	struct simcluster *c = calloc(1, sizeof(*c));

	ASSERT(c);
	simcluster_init(c, seed, seed % 3 != 2 ? 3 : seed % 6 == 2 ? 5 : 6, prints);
	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.replica_lag_ms = LAG_MS;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	cut(c, (enum shape)(seed % SHAPE_CNT));
	/* The last writer's number is used by simcluster_finish(). */
	for (unsigned i = 0; i < MIN(c->cnt, CLUSTER_WRITERS - 1); i++)
		simcluster_program(c, work, i);
	simcluster_must(c, simcluster_is_idle, "a call is not answered");
	simcluster_finish(c);
	simcluster_fini(c);
	free(c);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && atoi(argv[1]) == 1;
	return seeds_main(argc, argv, SEEDS, run_seed);
}
