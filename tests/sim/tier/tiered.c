/*
 * Randomized test of tiered storage. Five brokers share a model object store, and every user topic
 * is tiered, with small segments and a short local retention. The workloads and their checks are
 * those of tests/sim/cluster, so every reader must see the same records, in whichever tier.
 *
 * Brokers are killed, paused, isolated, or lose power or their disks. Partitions move, a topic is
 * deleted and recreated, and the store fails in every way that it can. Some seeds start with an
 * unclean election, or with a leader that is deposed during an upload.
 *
 *   tiered 1 SEED      prints the history of that seed
 */
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/faults/simfaults.h"
#include "tests/sim/kafka/simkafka.h"
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/lib/simshippers.h"
#include "tests/sim/lib/simworkers.h"
#include "tests/sim/tier/simtier.h"

#include "daemon/cluster/cluster_impl.h"
#include "store/replica/sequences_log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define SEEDS (getenv("TOPICFS_SHORT") ? 5 : 45) /* five seeds use every workload */
#define BROKERS 5U
#define FAULTS_US 6000000

static struct tiered {
	struct simcluster c;
	bool is_calm; /* the faults are over */
} *t;

static void checker(struct program *p)
{
	for (; !t->is_calm; program_sleep(p, 20000))
		simtier_check();
}

/* ---- Faults ---- */

/* Moves partitions, and deletes and recreates a tiered topic. */
static void administrator(struct program *p)
{
	while (!t->is_calm) {
		unsigned first = (unsigned)program_rnd(p, BROKERS);
		struct fleet_broker *b = program_mount(p);
		char text[80];

		snprintf(text, sizeof(text), "reassign %s 0 %u,%u,%u\n",
			 simcluster_topic((unsigned)program_rnd(p, CLUSTER_TOPICS)), first + 1,
			 (first + 1) % BROKERS + 1, (first + 2) % BROKERS + 1);
		if (b && !program_mkdir(p, b, "again") &&
		    !program_config(p, b, "again", SIMTIER_SETTINGS) &&
		    !program_open(p, b, "again", "0", O_WRONLY)) {
			program_write(p, "a record\n", 9);
			program_close(p);
		}
		program_sleep(p, 100000 + (int64_t)program_rnd(p, 800000));
		b = program_mount(p);
		if (b)
			program_rmdir(p, b, "again");
		if (!program_rnd(p, 3))
			program_administer(p, "control", text);
	}
}

static void hurt(struct program *p, unsigned i, int64_t for_us)
{
	struct simcluster *c = p->c;
	uint64_t kind = program_rnd(p, 6);

	if (kind == 0) {
		simbucket_faults(c->fleet.store)->outage_err = -EHOSTUNREACH;
		program_sleep(p, for_us);
		simbucket_faults(c->fleet.store)->outage_err = 0;
	} else if (kind == 1) {
		fleet_hold(&c->fleet.v[i], (unsigned)program_rnd(p, 200), for_us);
	} else if (kind == 2) {
		script_isolate(c, i, true);
		program_sleep(p, for_us);
		script_isolate(c, i, false);
	} else {
		bool loses = kind > 3 && simfaults_may_lose(c, i);

		simcluster_kill(c, i, loses);
		c->has_lost[i] |= loses;
		if (loses && kind == 5)
			simcluster_wipe(c, i);
		program_sleep(p, for_us);
		simcluster_start(c, i);
	}
}

static void trouble(struct program *p)
{
	struct simcluster *c = p->c;

	simbucket_shake(c->fleet.store);
	for (int64_t until_us = c->fleet.now_us + FAULTS_US; c->fleet.now_us < until_us;) {
		unsigned i = (unsigned)program_rnd(p, c->cnt);

		program_sleep(p, (int64_t)program_rnd(p, 700000));
		if (c->fleet.v[i].is_up)
			hurt(p, i, 20000 + (int64_t)program_rnd(p, 1500000));
	}
	simbucket_heal(c->fleet.store);
	/* The requests in flight may still fail. */
	program_sleep(p, 3000000);
	t->is_calm = true;
}

/* ---- Scenarios, on the first topic ---- */

/* Writes records as the last writer that the workloads leave free. */
static void write_records(struct program *p, unsigned mount, unsigned first, unsigned cnt)
{
	p->number = CLUSTER_WRITERS - 2;
	MUST(p, !program_open(p, &p->c->fleet.v[mount], simcluster_topic(0), "0", O_WRONLY));
	MUST(p, simcluster_write(p, 0, first, cnt));
	program_close(p);
}

/* Whether the broker knows the senders of the records before this offset. */
static bool has_senders(unsigned i, int64_t offset)
{
	struct sequences table = { 0 };
	size_t len;
	const uint8_t *data = simdisk_bytes(t->c.fleet.v[i].sim, "kept-a-0/" SEQUENCES_FILE, &len);
	bool has = data && !sequences_decode(data, len, simtier_log(i, 0)->topic_id, &table) &&
		   table.cnt && table.v[0]->end == offset;

	sequences_fini(&table);
	return has;
}

/* An out-of-sync replica becomes the leader, and must continue from the uploaded end. */
static void unclean_election(struct program *p)
{
	struct simcluster *c = p->c;
	struct metadata_partition mp = c->known.parts[0];
	unsigned first = mp.replicas[0] - 1, second = mp.replicas[1] - 1, last = mp.replicas[2] - 1;

	write_records(p, first, 1, 3);
	simcluster_kill(c, last, false);
	write_records(p, first, 4, 3);
	UNTIL(p, simtier_extent(0)->end == 6 && c->known.parts[0].in_sync == 3);
	simcluster_kill(c, first, false);
	simcluster_kill(c, second, false);
	script_start(p, last);
	UNTIL(p, c->fleet.v[last].is_mounted && !c->known.parts[0].leader);
	while (c->known.parts[0].leader != last + 1) {
		program_administer(p, "control", "elect kept-a\n");
		program_sleep(p, 100000);
	}
	UNTIL(p, script_end(c, 0, last) == 6 && has_senders(last, 6));
	script_start(p, first);
	script_start(p, second);
	UNTIL(p, simcluster_is_whole(c));
	write_records(p, last, 7, 1);
	script_read(p, 0, last, 7);
}

/* The leader's PUT takes effect after another leader has uploaded the same records. */
static void deposed_leader(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = c->known.parts[0].leader - 1;
	char epoch[20];

	snprintf(epoch, sizeof(epoch), "-e%d-", c->known.parts[0].epoch);
	simbucket_hold(c->fleet.store, BUCKET_PUT, epoch);
	write_records(p, leader, 1, 3);
	UNTIL(p, simbucket_held_cnt(c->fleet.store));
	script_isolate(c, leader, true);
	UNTIL(p, simtier_extent(0)->end == 3);
	simtier_await(p, simtier_is_collected, "the first sweep does not finish");
	simbucket_release(c->fleet.store);
	script_isolate(c, leader, false);
	UNTIL(p, simbucket_object_cnt(c->fleet.store, epoch));
	simtier_await(p, simtier_is_collected, "a late PUT is not collected");
}

/* Every broker loses power while records are being uploaded. They were synced first. */
static void blackout(struct program *p)
{
	struct simcluster *c = p->c;

	write_records(p, 0, 1, 3);
	UNTIL(p, simtier_extent(0)->end == 3);
	for (unsigned i = 0; i < BROKERS; i++)
		MUST(p, !simtier_log(i, 0) || simtier_log(i, 0)->synced.next_offset == 3);
	for (unsigned i = 0; i < BROKERS; i++)
		simcluster_kill(c, i, true);
	for (unsigned i = 0; i < BROKERS; i++)
		simcluster_start(c, i);
	UNTIL(p, simcluster_is_whole(c));
}

/* ---- One seed ---- */

static void enable_tiering(struct program *p)
{
	static const char *const names[] = { "kept-a", "kept-b",     "short",
					     "ship",   WORKED_TOPIC, TRANSACT_TOPIC };

	for (unsigned i = 0; i < ARRAY_CNT(names); i++)
		if (simtier_metadata() && metadata_find_topic(simtier_metadata(), names[i]))
			MUST(p, !program_config(p, program_mount(p), names[i], SIMTIER_SETTINGS));
}

static bool is_calm(struct simcluster *c)
{
	return t->is_calm;
}

static bool never(struct simcluster *c)
{
	return false;
}

static void begin_workload(struct simcluster *c)
{
	if (c->consumers) {
		consumers_begin(c);
	} else if (c->shippers) {
		shippers_begin(c);
	} else if (c->seed % 5 == 1) {
		transactors_begin(c);
	} else {
		simcluster_program(c, simcluster_producer, 0);
		simcluster_program(c, simkafka_producer, 1);
		simcluster_program(c, simcluster_writer, 2);
		simcluster_program(c, simcluster_reader, 0);
		simcluster_program(c, simcluster_follower, 0);
		simcluster_program(c, simkafka_consumer, 1);
		simcluster_program(c, simcluster_spender, 0);
	}
}

static bool prints;

static void run_seed(uint64_t seed)
{
	static void (*const scenarios[])(struct program *p) = { blackout, unclean_election,
								deposed_leader };
	struct simcluster *c;

	t = calloc(1, sizeof(*t));
	ASSERT(t);
	c = &t->c;
	simcluster_init(c, seed, BROKERS, prints);
	c->last_check = simtier_check_end;
	simtier_init(c);
	if (seed % 5 == 2)
		shippers_init(c, true);
	if (seed % 5 == 3)
		workers_init(c, false);
	for (unsigned i = 0; i < BROKERS; i++) {
		c->fleet.v[i].options.config.session_timeout_ms = SCRIPT_SESSION_MS;
		c->fleet.v[i].options.config.segment_bytes = 1024;
		c->fleet.v[i].options.config.retention_check_ms = 100;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	simcluster_program(c, enable_tiering, 0);
	simcluster_must(c, simcluster_is_idle, "tiering is not enabled");
	simcluster_program(c, scenarios[seed % 3], 0);
	simcluster_must(c, simcluster_is_idle, "the scenario does not end");
	simcluster_must(c, simcluster_is_whole, "the cluster is not whole after the scenario");
	begin_workload(c);
	simcluster_program(c, enable_tiering, 0);
	simcluster_run(c, 300000, never);
	simcluster_program(c, checker, 0);
	simcluster_program(c, administrator, 0);
	simcluster_program(c, trouble, 0);
	simcluster_must(c, is_calm, "the faults do not end");
	simcluster_finish(c);
	simcluster_fini(c);
	free(t);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && strtol(argv[1], NULL, 10) == 1;
	return seeds_main(argc, argv, SEEDS, run_seed);
}
