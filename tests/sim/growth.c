/*
 * Reconfigures a cluster of four complete brokers (tests/sim/lib/simcluster.h) while programs write
 * and read. Partitions move, a broker is drained and returns, and a fifth broker joins and is
 * removed.
 *
 * Each seed injects one fault, some number of messages into one of these steps: a leader, the
 * controller or another broker is killed, isolated or paused. Half of the seeds also lose messages
 * throughout. Every step must still complete, and no acknowledged record may be lost or moved.
 *
 *   growth 1 SEED      prints the history of that seed
 */
#include "tests/lib/fixtures/part.h"
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/lib/simworkers.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#define BATCH 120
#ifdef __SANITIZE_ADDRESS__
#define SEEDS 30
#else
#define SEEDS BATCH
#endif
/* The slot of the fifth broker, which is not in the initial cluster. */
#define GUEST 4U
#define STEPS 6U
#define GROUP_EACH 4 /* one seed in this many has a group, and one has workers */
#define MESSAGES 800U

static struct growth {
	struct simcluster c;
	unsigned step;	/* the current step, starting at 1 */
	uint64_t begun; /* messages sent before the step began */
	bool is_over;	/* all steps are complete */
	bool is_quiet;	/* the fault is over */
	enum { CONTROLLER, LEADER, ANY, VICTIM_CNT } who;
	/* Event counts. A batch of seeds must cover every event. */
	struct growth_seen {
		unsigned moved, drained, joined, removed, repeated;
		unsigned controllers, leaders, others, cut;
	} seen;
} *g;

/* ---- Reconfiguration steps ---- */

static uint64_t sent(void)
{
	struct simnet_counts counts;

	simnet_counts(g->c.fleet.net, &counts);
	return counts.sent;
}

/* Waits for a mount whose broker has a session, and so has current metadata. */
static struct fleet_broker *mount(struct program *p)
{
	struct fleet_broker *b = program_mount(p);

	while (!b || !simcluster_is_live(p->c, b)) {
		program_sleep(p, 20000);
		b = program_mount(p);
	}
	return b;
}

/*
 * Writes a command to cluster/control, and retries on any mount until it succeeds. is_done is the
 * error which shows that an earlier, unacknowledged attempt took effect.
 */
static void tell(struct program *p, const char *text, int is_done)
{
	int r = -EAGAIN;
	char line[200];

	snprintf(line, sizeof(line), "%s\n", text);
	for (unsigned i = 0; r; i++) {
		struct fleet_broker *b = mount(p);

		r = program_open_at(p, b, NODE_CLUSTER, "control", O_WRONLY);
		if (r)
			continue;
		r = program_write(p, line, strlen(line));
		program_close(p);
		if (r == is_done && i) {
			g->seen.repeated++;
			return;
		}
		if (r)
			program_sleep(p, 50000);
	}
}

/* Whether no job is pending. */
static bool is_quiet(struct program *p)
{
	int r = program_open_at(p, mount(p), NODE_CLUSTER, "control", O_RDONLY);

	if (r)
		return false;
	r = program_read(p, 0);
	program_close(p);
	return !r;
}

static void next_step(void)
{
	g->step++;
	g->begun = sent();
}

static void wait_quiet(struct program *p)
{
	int64_t until_us = p->c->fleet.now_us + CLUSTER_HEAL_US;

	while (!is_quiet(p)) {
		if (p->c->fleet.now_us > until_us)
			simcluster_fail(p->c, "what was wanted does not come");
		program_sleep(p, 50000);
	}
}

/* Reassigns the topic's partition to three consecutive brokers, starting at `first`. */
static void move(struct program *p, unsigned topic, unsigned first, unsigned cnt)
{
	char text[80];

	next_step();
	snprintf(text, sizeof(text), "reassign %s 0 %u,%u,%u", simcluster_topic(topic),
		 first % cnt + 1, (first + 1) % cnt + 1, (first + 2) % cnt + 1);
	tell(p, text, 0);
	wait_quiet(p);
	g->seen.moved++;
}

static void drain(struct program *p, unsigned i)
{
	char text[80];

	next_step();
	snprintf(text, sizeof(text), "drain %u", i + 1);
	tell(p, text, 0);
	wait_quiet(p);
	g->seen.drained++;
}

static void add(struct program *p, unsigned i)
{
	char text[80];

	next_step();
	snprintf(text, sizeof(text), "add %u@%s", i + 1, simnet_address(i));
	tell(p, text, -EEXIST);
}

static void host(struct program *p)
{
	struct simcluster *c = p->c;

	add(p, GUEST);
	c->cnt = GUEST + 1;
	simcluster_start(c, GUEST);
	UNTIL(p, c->known.incarnations[GUEST]);
	g->seen.joined++;
	move(p, 0, GUEST, GUEST + 1);
	drain(p, GUEST);
	next_step();
	/* A removed broker exits on its own. */
	c->is_wanted[GUEST] = false;
	tell(p, "remove 5", -ENOENT);
	UNTIL(p, !c->fleet.v[GUEST].is_up);
	c->cnt = GUEST;
	g->seen.removed++;
}

static void steer(struct program *p)
{
	if (p->c->seed % 3 == 0) {
		host(p);
	} else if (p->c->seed % 3 == 1) {
		unsigned i = (unsigned)program_rnd(p, GUEST);

		drain(p, i);
		add(p, i);
		wait_quiet(p);
	} else {
		for (unsigned i = 0; i < 3; i++)
			move(p, (unsigned)program_rnd(p, CLUSTER_TOPICS),
			     (unsigned)program_rnd(p, GUEST), GUEST);
	}
	g->is_over = true;
}

/* ---- Faults ---- */

static unsigned choose(struct program *p)
{
	struct simcluster *c = p->c;

	for (unsigned i = 0; i < c->cnt; i++)
		if (g->who == CONTROLLER && simcluster_is_controller(&c->fleet.v[i]))
			return i;
	if (g->who == LEADER && c->known.parts[0].leader)
		return c->known.parts[0].leader - 1;
	return (unsigned)program_rnd(p, c->cnt);
}

static void count(unsigned i)
{
	struct fleet_broker *b = &g->c.fleet.v[i];

	g->seen.controllers += b->is_up && simcluster_is_controller(b);
	g->seen.leaders += g->c.known.parts[0].leader == i + 1;
	g->seen.others += g->c.known.parts[0].leader != i + 1;
}

static void bring_fault(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned step = 1 + (unsigned)program_rnd(p, c->seed % 3 ? 3 : STEPS), i;
	uint64_t messages = program_rnd(p, MESSAGES);

	while (!g->is_over && (g->step < step || (g->step == step && sent() < g->begun + messages)))
		program_sleep(p, 20);
	i = choose(p);
	/* A removed broker must not be restarted. */
	if (g->is_over || !c->fleet.v[i].is_up || !c->is_wanted[i])
		return;
	count(i);
	if (program_rnd(p, 3)) {
		simcluster_kill(c, i, program_rnd(p, 3) == 0);
		program_sleep(p, 1000 + (int64_t)program_rnd(p, 3000000));
		if (i < c->cnt)
			simcluster_start(c, i);
		return;
	}
	g->seen.cut++;
	script_isolate(c, i, true);
	program_sleep(p, 1000 + (int64_t)program_rnd(p, 3000000));
	script_isolate(c, i, false);
}

static void interrupt(struct program *p)
{
	bring_fault(p);
	g->is_quiet = true;
}

/* ---- One seed ---- */

static bool are_mounted(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++)
		if (!c->fleet.v[i].is_mounted)
			return false;
	return true;
}

static bool is_steered(struct simcluster *c)
{
	(void)c;
	return g->is_over && g->is_quiet;
}

static void play(uint64_t seed, bool prints)
{
	struct simcluster *c = &g->c;
	char guests[120];

	simcluster_init(c, seed, GUEST + 1, prints);
	c->cnt = GUEST;
	*strrchr(c->list, ',') = '\0';
	snprintf(guests, sizeof(guests), "5@%s,1@%s", simnet_address(GUEST), simnet_address(0));
	c->fleet.v[GUEST].options.cluster = guests;
	for (unsigned i = 0; i <= GUEST; i++)
		c->fleet.v[i].options.config.session_timeout_ms = 700;
	if (seed % GROUP_EACH == 1)
		consumers_init(c);
	if (seed % GROUP_EACH == 3)
		workers_init(c, false);
	for (unsigned i = 0; i < GUEST; i++)
		simcluster_start(c, i);
	simcluster_must(c, are_mounted, "a broker does not start");
	simcluster_found(c);
	g->who = (unsigned)fleet_rnd(&c->fleet, VICTIM_CNT);
	/* Rerouted appends rely on messages not being duplicated (cluster_links.c). */
	c->has_no_relays = c->seed % 3 == 0;
	if (fleet_rnd(&c->fleet, 2))
		simnet_set_faults(c->fleet.net,
				  &(struct simnet_faults){ .lose = 200,
							   .twice = c->has_no_relays ? 200 : 0,
							   .slow = 500 });
	for (unsigned i = 0; i < 3 && !c->consumers; i++)
		simcluster_program(c, simcluster_writer, i);
	if (c->consumers)
		consumers_begin(c);
	simcluster_program(c, simcluster_reader, 0);
	simcluster_program(c, simcluster_follower, 0);
	simcluster_program(c, interrupt, 0);
	simcluster_program(c, steer, 0);
	simcluster_must(c, is_steered, "what was wanted is not done");
	simcluster_finish(c);
	simcluster_fini(c);
}

/* ---- A batch of seeds ---- */

#define WANTED(what, field) { what, offsetof(struct growth_seen, field) }
static const struct {
	const char *what;
	size_t offset;
} wanted[] = {
	WANTED("partitions moved", moved),
	WANTED("brokers drained", drained),
	WANTED("brokers joined", joined),
	WANTED("brokers removed", removed),
	WANTED("commands that were carried out and not answered", repeated),
	WANTED("controllers interrupted", controllers),
	WANTED("leaders interrupted", leaders),
	WANTED("others interrupted", others),
	WANTED("brokers cut off", cut),
};

static bool prints_all;
static atomic_ullong *totals; /* indexed like `wanted`; shared by all processes */

static void run_seed(uint64_t seed)
{
	g = calloc(1, sizeof(*g));
	ASSERT(g);
	play(seed, prints_all);
	for (unsigned i = 0; i < ARRAY_CNT(wanted); i++) {
		const char *at = (const char *)&g->seen + wanted[i].offset;

		atomic_fetch_add(&totals[i], *(const unsigned *)(const void *)at);
	}
	free(g);
}

int main(int argc, char **argv)
{
	bool is_batch = (argc < 2 ? (int)part_if_short(SEEDS) : atoi(argv[1])) >= BATCH;
	int r;

	prints_all = argc > 1 && atoi(argv[1]) == 1;
	totals = mmap(NULL, sizeof(*totals) * ARRAY_CNT(wanted), PROT_READ | PROT_WRITE,
		      MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (totals == MAP_FAILED)
		return 1;
	r = seeds_main(argc, argv, part_if_short(SEEDS), run_seed);
	for (unsigned i = 0; i < ARRAY_CNT(wanted); i++) {
		printf("# %llu %s\n", (unsigned long long)totals[i], wanted[i].what);
		if (is_batch && !totals[i])
			r = 1;
	}
	return r;
}
