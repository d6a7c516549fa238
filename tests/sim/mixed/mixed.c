/*
 * Randomized test of the features in combination. Each seed picks a mix of them, and applies it to
 * one topic (mix.h) under the faults of tests/sim/cluster. One workload of that test runs as well,
 * and its topics are also tiered, moved and damaged.
 *
 * When the faults stop, all readers, the queue and the brokers' background work must finish. The
 * cluster must then be idle. A full run fails unless every pair of features has had an effect in
 * one seed.
 *
 *   mixed 1 SEED      prints the history of that seed
 */
#include "store/store_impl.h"
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/faults/simfaults.h"
#include "tests/sim/kafka/simkafka.h"
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/lib/simshippers.h"
#include "tests/sim/mixed/mix.h"
#include "tests/sim/tier/simtier.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#define FULL_RUN 40U	  /* seeds */
#define SHORT_RUN 1U	  /* seed 1 has every feature */
#define SNAPSHOT_SEEDS 8U /* one in 8 has a snapshot of the metadata; too slow for seed 1 */
#define FAULT_ROUNDS 3U
#define FAULTS_US 2000000 /* per round */
#define RECOVERY_US 1500000
#define SCRUB_MS 3000
#define IDLE_S 2U
/* The internal topics may still be compacted at first. The store then needs two of its passes to
 * close the idle segments. */
#define IDLE_TRIES (8U + 2 * STORE_IDLE_MS / 1000 / IDLE_S)
/* The limits per idle broker and second. They leave room for heartbeats and periodic checks. */
#define IDLE_CLOCK_READS 2000U
#define IDLE_MESSAGES 180U
#define IDLE_DISK_CALLS 40U
/* The limit for a broker that does not wait in between, also during the faults. */
#define BURST_CLOCK_READS 20000U

static const char *const names[MIX_FEATURE_CNT] = { "queues",
						    "tiering",
						    "compaction",
						    "retention",
						    "mount transactions",
						    "Kafka transactions",
						    "moves",
						    "spread coordinators",
						    "ACLs",
						    "quotas",
						    "damaged replicas",
						    "unhosted partitions",
						    "the trash" };

static bool prints;
/* Shared by all processes. */
static struct totals {
	atomic_uint seed_cnt, record_cnt;
	atomic_uint pairs[MIX_FEATURE_CNT][MIX_FEATURE_CNT];
} *totals;

/* ---- Setup ---- */

static void configure_ledger(struct program *p, const char *text)
{
	MUST(p, !program_config(p, program_mount(p), LEDGER, text));
}

static void create_ledger(struct program *p)
{
	char text[40];

	script_make_topic(p, LEDGER, LEDGER_PARTS);
	MUST(p, mix_has(MIX_ACLS) || !program_chmod(p, p->b, LEDGER, 0777));
	if (mix_has(MIX_COMPACTION)) {
		configure_ledger(p, mix_has(MIX_RETENTION) ? "cleanup.policy=compact,delete\n"
							   : "cleanup.policy=compact\n");
		configure_ledger(p, "min.cleanable.dirty.ratio=0\n");
	}
	snprintf(text, sizeof(text), "retention.bytes=%d\n", LEDGER_RETENTION_BYTES);
	if (mix_has(MIX_RETENTION))
		configure_ledger(p, text);
	if (!program_rnd(p, 4))
		configure_ledger(p, "compression.type=zstd\n");
	/* This also creates the coordinator's topic. */
	mix_create_queue(p);
	if (mix_has(MIX_UNHOSTED))
		mix_unhost(p);
}

static void start_workload(struct simcluster *c)
{
	if (c->consumers) {
		consumers_begin(c);
	} else if (c->shippers) {
		shippers_begin(c);
	} else if (mix_has(MIX_KAFKA_TRANSACTIONS) && fleet_rnd(&c->fleet, 2)) {
		transactors_begin(c);
	} else {
		simcluster_program(
			c, fleet_rnd(&c->fleet, 2) ? simkafka_producer : simcluster_writer, 0);
		simcluster_program(c, simkafka_consumer, 0);
	}
}

static void start_brokers(struct simcluster *c)
{
	uint64_t workload = fleet_rnd(&c->fleet, 6);
	int64_t session_ms = fleet_rnd(&c->fleet, 2) ? 2000 : SCRIPT_SESSION_MS;

	if (mix_has(MIX_TIERING))
		simtier_init(c);
	if (workload == 0)
		shippers_init(c, true);
	else if (workload == 1 && !mix_has(MIX_COMPACTION))
		consumers_init(c); /* Its members do not expect a request to time out. */
	else if (workload <= 2 && mix_has(MIX_MOUNT_TRANSACTIONS))
		workers_init(c, false);
	for (unsigned i = 0; i < c->cnt; i++) {
		struct config *config = &c->fleet.v[i].options.config;

		config->session_timeout_ms = session_ms;
		config->segment_bytes = 1024;
		config->offsets_partitions = 4;
		config->offsets_segment_bytes = 16384;
		config->retention_check_ms = config->clean_check_ms = 200;
		config->scrub_ms = mix_has(MIX_DAMAGE) ? SCRUB_MS : 0;
		/* Records are not compacted until they are twice this old. */
		if (mix_has(MIX_COMPACTION))
			config->request_timeout_ms = 2500;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
}

static void enable_tiering(struct program *p)
{
	const struct metadata_topic *t;
	char name[TOPIC_NAME_MAX + 1];

	for (uint32_t i = 0; (t = metadata_live_topic_at(script_metadata(p->c), i)); i++) {
		snprintf(name, sizeof(name), "%s", t->name);
		MUST(p,
		     *name == '_' || !program_config(p, program_mount(p), name, SIMTIER_SETTINGS));
	}
}

/* ---- Changes and faults ---- */

static void spreader(struct program *p)
{
	if (program_rnd(p, 2))
		program_sleep(p, (int64_t)program_rnd(p, (uint64_t)FAULT_ROUNDS * FAULTS_US));
	MIX_AWAIT(p, !program_administer(p, "control", "spread\n"));
	MIX_AWAIT(p, script_metadata(p->c) && metadata_is_spread(script_metadata(p->c)));
	if (!mix_now()->is_calm)
		mix_count(MIX_SPREAD);
}

static void deleter(struct program *p)
{
	for (; !mix_now()->is_calm; program_sleep(p, (int64_t)program_rnd(p, 5000000))) {
		unsigned partition = (unsigned)program_rnd(p, LEDGER_PARTS);
		struct ledger_partition *part = &mix_now()->parts[partition];
		int off = (int)program_rnd(p, (uint64_t)part->end);
		char text[60];

		part->requested_start = MAX(part->requested_start, off);
		snprintf(text, sizeof(text), "delete-records " LEDGER " %u %d\n", partition, off);
		program_administer(p, "control", text);
	}
}

static void tier_checker(struct program *p)
{
	for (; !mix_now()->is_calm; program_sleep(p, 100000)) {
		simtier_check();
		mix_sample_ranges();
	}
}

/* The faults accumulate until little works, so each round ends with a short recovery. */
static void inject_round(struct program *p)
{
	struct fleet *f = &p->c->fleet;

	if (program_rnd(p, 2))
		simnet_set_faults(f->net, &(struct simnet_faults){ .lose = 200,
								   .overtake = 200,
								   .slow = 500,
								   .breaks = 2000 });
	simbucket_shake(f->store);
	if (!program_rnd(p, 6))
		simbucket_faults(f->store)->outage_err = -EHOSTUNREACH;
	simfaults_inject(p, FAULTS_US, false);
	simbucket_heal(f->store);
	simcluster_heal(p->c);
	program_sleep(p, RECOVERY_US);
}

static void direct(struct program *p)
{
	static void (*const programs[MIX_FEATURE_CNT])(struct program *p) = {
		[MIX_TIERING] = tier_checker, [MIX_RETENTION] = deleter,  [MIX_MOVES] = mix_mover,
		[MIX_SPREAD] = spreader,      [MIX_DAMAGE] = mix_damager, [MIX_TRASH] = mix_trasher,
	};

	if (mix_has(MIX_TIERING))
		enable_tiering(p);
	mix_start_writers(p->c);
	mix_start_readers(p->c);
	for (enum feature f = 0; f < MIX_FEATURE_CNT; f++)
		if (mix_has(f) && programs[f])
			simcluster_program(p->c, programs[f], 0);
	program_sleep(p, RECOVERY_US);
	for (unsigned i = 0; i < FAULT_ROUNDS; i++)
		inject_round(p);
	mix_now()->is_calm = true;
	mix_finish_scrub(p);
	mix_now()->is_scrubbed = true;
}

/* ---- The final checks ---- */

struct activity {
	uint64_t clock_reads, messages, disk_calls, metadata_changes;
};

static struct activity measure(const struct simcluster *c)
{
	struct activity a = { .metadata_changes = c->known.index };
	struct simnet_counts net;

	simnet_counts(c->fleet.net, &net);
	a.messages = net.sent;
	for (unsigned i = 0; i < c->cnt; i++) {
		a.clock_reads += c->fleet.v[i].looks;
		a.disk_calls += simdisk_call_cnt(c->fleet.v[i].sim);
	}
	return a;
}

/* Each round of a broker's loop reads the clock. */
static bool is_idle(struct program *p)
{
	struct activity before = measure(p->c), a;
	uint64_t scale = (uint64_t)IDLE_S * p->c->cnt;

	PRE(scale);
	program_sleep(p, IDLE_S * 1000000LL);
	a = measure(p->c);
	a.clock_reads = (a.clock_reads - before.clock_reads) / scale;
	a.messages = (a.messages - before.messages) / scale;
	a.disk_calls = (a.disk_calls - before.disk_calls) / scale;
	simcluster_note(p->c, "idle",
			"per broker and second: %u clock reads, %u messages, %u disk calls",
			(unsigned)a.clock_reads, (unsigned)a.messages, (unsigned)a.disk_calls);
	return a.metadata_changes == before.metadata_changes && a.clock_reads <= IDLE_CLOCK_READS &&
	       a.messages <= IDLE_MESSAGES && a.disk_calls <= IDLE_DISK_CALLS;
}

static void check_end(struct program *p)
{
	if (mix_has(MIX_TRASH))
		mix_empty_trash(p);
	mix_await_replicas(p);
	mix_check_reads(p);
	if (mix_has(MIX_KAFKA_TRANSACTIONS))
		transact_await_trim(p);
	if (mix_has(MIX_TIERING))
		simtier_check_end(p);
	for (unsigned i = 0; !is_idle(p); i++)
		if (i == IDLE_TRIES)
			simcluster_fail(p->c, "the cluster does not become idle");
}

/* ---- Seeds ---- */

static bool is_scrubbed(struct simcluster *c)
{
	return mix_now()->is_scrubbed;
}

static void add_to_totals(const struct mix *m)
{
	totals->seed_cnt++;
	for (unsigned i = 0; i < LEDGER_PARTS; i++)
		totals->record_cnt += (unsigned)m->parts[i].end;
	for (unsigned a = 0; a < MIX_FEATURE_CNT; a++)
		for (unsigned b = 0; b < MIX_FEATURE_CNT; b++)
			totals->pairs[a][b] += m->occurred >> a & m->occurred >> b & 1;
}

static void run_seed(uint64_t seed)
{
	struct mix *m = calloc(1, sizeof(*m));
	struct fleet dice = { .rnd = ~seed };
	struct simcluster *c;
	unsigned min_cnt;

	ASSERT(m);
	c = &m->c;
	for (unsigned f = 0; f < MIX_FEATURE_CNT; f++)
		m->chosen |= (unsigned)(fleet_rnd(&dice, 5) < 3 || seed == 1) << f;
	min_cnt = m->chosen & (1U << MIX_MOVES | 1U << MIX_UNHOSTED) ? 4 : 3;
	simcluster_init(c, seed, fleet_rnd(&dice, 3) ? min_cnt : 5, prints);
	for (enum feature f = 0; f < MIX_FEATURE_CNT; f++)
		if (mix_has(f))
			simcluster_note(c, "mix", "%s", names[f]);
	c->has_own_topics = true;
	/* A wrong clock delays compaction, sweeps and redeliveries by the size of its error. */
	c->max_jump_us = 2000000;
	c->last_check = check_end;
	start_brokers(c);
	simcluster_found(c);
	simcluster_program(c, create_ledger, 0);
	simcluster_must(c, simcluster_is_idle, "the ledger is not created");
	if (mix_has(MIX_TRASH) && seed % SNAPSHOT_SEEDS == 2) {
		simcluster_program(c, mix_trash_snapshot, 0);
		simcluster_must(c, simcluster_is_idle, "a broker does not catch up");
	}
	start_workload(c);
	simcluster_program(c, direct, 0);
	simcluster_must(c, is_scrubbed, "the faults do not end");
	simcluster_finish(c);
	for (unsigned i = 0; i < c->cnt; i++)
		if (c->fleet.v[i].max_burst > BURST_CLOCK_READS)
			simcluster_fail(c, "broker %u has spun without waiting", i + 1);
	add_to_totals(m);
	simcluster_fini(c);
	free(m);
}

/* Returns whether every feature has occurred together with every other one. */
static bool report(void)
{
	bool is_covered = true;

	printf("# %u records in the ledger\n", totals->record_cnt);
	for (unsigned a = 0; a < MIX_FEATURE_CNT; a++) {
		unsigned rarest = a;

		for (unsigned b = 0; b < MIX_FEATURE_CNT; b++)
			if (totals->pairs[a][b] < totals->pairs[a][rarest])
				rarest = b;
		printf("# %u seeds with %s, and %u of them with %s\n", totals->pairs[a][a],
		       names[a], totals->pairs[a][rarest], names[rarest]);
		is_covered &= totals->pairs[a][rarest] > 0;
	}
	return is_covered;
}

int main(int argc, char **argv)
{
	int r;

	prints = argc > 1 && strtol(argv[1], NULL, 10) == 1;
	setvbuf(stdout, NULL, _IOLBF, 0);
	totals = mmap(NULL, sizeof(*totals), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1,
		      0);
	if (totals == MAP_FAILED)
		return 1;
	r = seeds_main(argc, argv, getenv("TOPICFS_SHORT") ? SHORT_RUN : FULL_RUN, run_seed);
	if (!report() && totals->seed_cnt >= FULL_RUN) {
		printf("# a feature or a pair of features has never occurred\n");
		return 1;
	}
	return r;
}
