/*
 * Randomized cluster test (tests/sim/lib/simcluster.h). Three to five complete brokers serve
 * programs on their mounts while a seed injects machine and network faults. When the faults stop,
 * the cluster must recover. No acknowledged record may be lost, duplicated or reordered on any
 * broker.
 *
 *   cluster 1 SEED      prints the history of that seed
 */
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/faults/simfaults.h"
#include "tests/sim/kafka/simkafka.h"
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/lib/simshippers.h"
#include "tests/sim/lib/simworkers.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#define BATCH 500
#define EXTRA_BATCHES_MAX 6U
/* Sanitizers make a seed six times slower. The suite also runs more seeds without them. */
#ifdef __SANITIZE_ADDRESS__
#define SEEDS (getenv("TOPICFS_SHORT") ? 16 : 40)
#else
#define SEEDS (getenv("TOPICFS_SHORT") ? 100 : BATCH)
#endif
#define CHANGERS 12
#define CHANGES_EACH 1000 /* enough for two snapshots (raft/metalog/metalog.c) */
#define DARK_EACH 16	  /* one seed in this many has a blackout */
#define AGAIN_EACH 64	  /* one seed in this many runs twice */
#define OLDER_EACH 8	  /* one seed in this many has a rolling upgrade */
#define FLUSH_EACH 11	  /* one seed in this many has flush.messages=1 */
#define KINDS 5		  /* workloads, which the seeds use in rotation */
#define FAULTS_US 8000000

static bool never(struct simcluster *c)
{
	(void)c;
	return false;
}

static void trouble(struct program *p)
{
	simfaults_inject(p, FAULTS_US, p->c->seed % DARK_EACH == 9);
}

/* ---- One seed ---- */

static void changer(struct program *p)
{
	for (unsigned i = 0; i < CHANGES_EACH; i++) {
		unsigned mode = 0700 + (p->idx + i) % 64;
		int r = program_chmod(p, &p->c->fleet.v[p->number], simcluster_topic(0), mode);

		if (r)
			simcluster_fail(p->c, "a change is refused: %s", log_errno_name(r));
	}
}

/*
 * Changes the metadata so often while a broker is down that the other brokers drop the log entries
 * that it needs. The broker must catch up from a snapshot.
 */
static void miss_much(struct simcluster *c)
{
	simcluster_kill(c, 2, false);
	for (unsigned i = 0; i < CHANGERS; i++)
		simcluster_program(c, changer, i % 2);
	simcluster_must(c, simcluster_is_idle, "a change is not answered");
	simcluster_start(c, 2);
	simcluster_must(c, simcluster_is_whole, "a broker that was away long does not catch up");
}

/* Chooses the workload. Two seeds in five have writers and readers, or Kafka producers. */
static void choose_programs(struct simcluster *c)
{
	bool goes_dark = c->seed % DARK_EACH == 9;

	switch (c->seed % KINDS) {
	case 2:
		shippers_init(c, !goes_dark);
		break;
	case 3:
		workers_init(c, goes_dark);
		break;
	case 4:
		if (!goes_dark)
			consumers_init(c);
		break;
	default:
		break;
	}
}

static bool has_transactors(const struct simcluster *c)
{
	return c->seed % KINDS == 1 && c->seed % 4;
}

static void begin_programs(struct simcluster *c)
{
	simcluster_program(c, simcluster_producer, 0);
	simcluster_program(c, simkafka_producer, 1);
	for (unsigned i = 2; i + 1 < CLUSTER_WRITERS; i++)
		simcluster_program(c, simcluster_writer, i);
	for (unsigned i = 0; i < 2; i++) {
		simcluster_program(c, simcluster_reader, i);
		simcluster_program(c, i ? simkafka_consumer : simcluster_follower, i);
		simcluster_program(c, simcluster_administrator, i);
	}
	simcluster_program(c, simcluster_spender, 0);
}

/* Spreads the groups before the faults begin, or during them. */
static void spreader(struct program *p)
{
	if (program_rnd(p, 2))
		program_sleep(p, (int64_t)program_rnd(p, FAULTS_US / 2));
	simcluster_spreader(p);
}

static void play(struct simcluster *c)
{
	struct fleet *f = &c->fleet;

	int64_t session_ms = fleet_rnd(f, 2) ? 3000 : 700;

	c->has_older = c->seed % OLDER_EACH == 2;
	c->has_no_relays = c->seed % 3 == 0;
	c->flushes = c->seed % FLUSH_EACH == 3;
	choose_programs(c);
	int64_t segment_bytes = fleet_rnd(f, 3) ? 1024 * 1024 : 1024;

	for (unsigned i = 0; i < c->cnt; i++) {
		f->v[i].options.config.session_timeout_ms = session_ms;
		f->v[i].options.config.segment_bytes = segment_bytes;
		f->v[i].options.config.retention_check_ms = 100;
		f->v[i].options.config.replica_compression = c->seed % 5 < 2;
		f->v[i].options.config.flush_messages = c->flushes ? 1 : INT64_MAX;
		f->v[i].m.ahead_us = (int64_t)fleet_rnd(f, 2000000);
		simcluster_start(c, i);
	}
	simcluster_found(c);
	if (!c->has_older && c->seed / 8 % 3 == 1)
		simcluster_stop_syncing(c);
	if (c->seed % 250 == 77)
		miss_much(c);
	/* No transport duplicates messages, and rerouted appends rely on that (cluster_links.c). */
	if (fleet_rnd(f, 2))
		simnet_set_faults(f->net,
				  &(struct simnet_faults){ .lose = 200,
							   .twice = c->has_no_relays ? 200 : 0,
							   .overtake = 200,
							   .slow = 500,
							   .breaks = 2000 });
	if (c->consumers)
		consumers_begin(c);
	else if (c->shippers)
		shippers_begin(c);
	else if (has_transactors(c))
		transactors_begin(c);
	else
		begin_programs(c);
	if ((c->consumers || c->transactors || c->shippers) && !c->has_older && c->seed % 7 < 4)
		simcluster_program(c, spreader, 0);
	simcluster_program(c, trouble, 0);
	simcluster_run(c, FAULTS_US + 1000000, never);
	simcluster_finish(c);
}

/* ---- A batch of seeds ---- */

/* Events that every batch must cover. Seeds that miss the hard cases prove nothing. */
struct wanted {
	const char *what;
	size_t offset;
};
#define WANTED(what, field) { what, offsetof(struct simcluster_seen, field) }
static const struct wanted wanted[] = {
	WANTED("records acknowledged", written),
	WANTED("records refused", refused),
	WANTED("retries of an unknown outcome", retried),
	WANTED("kills", killed),
	WANTED("power losses", lost_power),
	WANTED("brokers held", held),
	WANTED("slow disks", slowed),
	WANTED("full disks", filled),
	WANTED("records refused by full disks", no_room),
	WANTED("elections", elected),
	WANTED("elections during a cut", elected_in_cut),
	WANTED("truncated logs", truncated),
	WANTED("leaders that truncated", truncated_leaders),
	WANTED("voters back on a new disk", wiped_returned),
	WANTED("in-sync sets that shrank", shrank),
	WANTED("in-sync sets that grew", grew),
	WANTED("snapshots taken over", snapshots),
	WANTED("brokers that mounted without a quorum, and rejoined", rejoined),
	WANTED("clocks that jumped", jumped),
	WANTED("bits flipped at rest", flipped),
	WANTED("flipped bits found", told),
	WANTED("changes held back for an older broker", held_back),
	WANTED("changes that older brokers do not know", permitted),
	WANTED("upgrades", upgraded),
	WANTED("records given to members of a group", given),
	WANTED("records given again", given_again),
	WANTED("commits", committed),
	WANTED("seeks", sought),
	WANTED("dead letters", rejected),
	WANTED("partitions claimed in a generation", claimed),
	WANTED("groups taken over", coordinated),
	WANTED("clusters whose groups were spread", spread),
	WANTED("transactions committed", transacted),
	WANTED("transactions dropped", dropped),
	WANTED("commits without an answer", unsure),
	WANTED("commits that another broker went on with", inherited),
	WANTED("writes of producers that resume", shipped),
	WANTED("producers that another one ended", fenced),
	WANTED("Kafka transactions committed", kafka_committed),
	WANTED("Kafka transactions aborted", kafka_aborted),
	WANTED("transactional requests retried", kafka_retried),
	WANTED("delayed requests of an ended epoch", kafka_delayed),
	WANTED("compressed batches stored", compressed),
};

static bool prints;
static atomic_ullong *totals; /* indexed like `wanted`; shared by all processes */

/* Runs one seed. The caller owns ret_history afterward. */
static void play_one(uint64_t seed, struct buf *ret_history)
{
	struct simcluster *c = calloc(1, sizeof(*c));

	ASSERT(c);
	simcluster_init(c, seed, seed % 8 != 7 ? 3 : seed % 16 == 7 ? 5 : 6, prints);
	play(c);
	for (unsigned i = 0; i < ARRAY_CNT(wanted); i++) {
		const char *at = (const char *)&c->seen + wanted[i].offset;

		atomic_fetch_add(&totals[i], *(const unsigned *)(const void *)at);
	}
	*ret_history = c->history;
	buf_init(&c->history);
	simcluster_fini(c);
	free(c);
}

static void check_same(uint64_t seed, const struct buf *a, const struct buf *b)
{
	const size_t context = 600;
	size_t pos = 0;

	while (pos < a->len && pos < b->len && a->data[pos] == b->data[pos])
		pos++;
	if (pos == a->len && pos == b->len)
		return;
	pos -= MIN(pos, context);
	fprintf(stderr, "seed %llu: the second run has another history\n%.*s\n----\n%.*s\n",
		(unsigned long long)seed, (int)MIN(a->len - pos, 2 * context), a->data + pos,
		(int)MIN(b->len - pos, 2 * context), b->data + pos);
	abort();
}

static void run_seed(uint64_t seed)
{
	struct buf history, again;

	play_one(seed, &history);
	if (seed % AGAIN_EACH == 1 && !prints) {
		play_one(seed, &again);
		check_same(seed, &history, &again);
		buf_fini(&again);
	}
	buf_fini(&history);
}

static bool is_covered(void)
{
	for (unsigned i = 0; i < ARRAY_CNT(wanted); i++)
		if (!totals[i])
			return false;
	return true;
}

/* The rarest events occur in one of some 300 seeds, so a batch of new seeds can miss them by
 * chance. It continues with further batches until it has covered them. */
static int run_extra_batches(char *program)
{
	const char *seed = getenv("TOPICFS_SEED");
	unsigned long long first = seed ? strtoull(seed, NULL, 10) : 0;
	char cnt_text[24], first_text[24], *argv[] = { program, cnt_text, first_text };
	int r = 0;

	snprintf(cnt_text, sizeof(cnt_text), "%d", BATCH);
	for (unsigned long long i = 1; i <= EXTRA_BATCHES_MAX && !r && !is_covered(); i++) {
		snprintf(first_text, sizeof(first_text), "%llu", first + (i << 32));
		r = seeds_main(ARRAY_CNT(argv), argv, BATCH, run_seed);
	}
	return r;
}

int main(int argc, char **argv)
{
	bool is_batch = (argc < 2 ? SEEDS : atoi(argv[1])) >= BATCH;
	int r;

	prints = argc > 1 && atoi(argv[1]) == 1;
	totals = mmap(NULL, sizeof(*totals) * ARRAY_CNT(wanted), PROT_READ | PROT_WRITE,
		      MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (totals == MAP_FAILED)
		return 1;
	r = seeds_main(argc, argv, SEEDS, run_seed);
	if (!r && is_batch && argc < 2)
		r = run_extra_batches(argv[0]);
	for (unsigned i = 0; i < ARRAY_CNT(wanted); i++)
		printf("# %llu %s\n", (unsigned long long)totals[i], wanted[i].what);
	return r || (is_batch && !is_covered());
}
