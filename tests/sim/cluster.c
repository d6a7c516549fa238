/*
 * Randomized cluster test (tests/sim/lib/simcluster.h). Three to five complete brokers serve
 * programs on their mounts while a seed injects machine and network faults. When the faults stop,
 * the cluster must recover. No acknowledged record may be lost, duplicated or reordered on any
 * broker.
 *
 *   cluster 1 SEED      prints the history of that seed
 */
#include "tests/lib/seeds.h"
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
/* Sanitizers make a seed six times slower. The suite also runs more seeds without them. */
#ifdef __SANITIZE_ADDRESS__
#define SEEDS (getenv("TOPICFS_SHORT") ? 16 : 40)
#else
#define SEEDS (getenv("TOPICFS_SHORT") ? 100 : BATCH)
#endif
#define CHANGERS 12
#define CHANGES_EACH 1000 /* enough for two snapshots (daemon/metalog/metalog.c) */
#define DARK_EACH 16	  /* one seed in this many has a blackout */
#define AGAIN_EACH 64	  /* one seed in this many runs twice */
#define OLDER_EACH 8	  /* one seed in this many has a rolling upgrade */
#define KINDS 5		  /* workloads, which the seeds use in rotation */
#define FAULTS_US 8000000

static bool never(struct simcluster *c)
{
	(void)c;
	return false;
}

/* ---- Faults ---- */

/* Whether the victim's disk may lose data, which requires that all other disks are complete. */
static bool may_lose(struct simcluster *c, unsigned victim)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		if (c->has_lost[i] && simcluster_is_recovered(c, &c->fleet.v[i]))
			c->has_lost[i] = false;
		if (i != victim && (c->has_lost[i] || c->is_flipped[i]))
			return false;
	}
	return true;
}

static void cut_some(struct simcluster *c, bool heals)
{
	unsigned one = (unsigned)fleet_rnd(&c->fleet, c->cnt);
	bool to = fleet_rnd(&c->fleet, 3) != 0, from = !to || fleet_rnd(&c->fleet, 3) != 0;
	uint64_t others = fleet_rnd(&c->fleet, 2) ? UINT64_MAX : fleet_rnd(&c->fleet, 1U << c->cnt);

	simcluster_note(c, "fault", "broker %u is %s", one + 1,
			heals	     ? "connected again"
			: to && from ? "cut off"
			: to	     ? "not heard any more"
				     : "deaf");
	c->is_cut |= !heals;
	for (unsigned i = 0; i < c->cnt; i++) {
		if (i == one || (!heals && !(others >> i & 1)))
			continue;
		if (to || heals)
			simnet_cut(c->fleet.net, one, i, !heals);
		if (from || heals)
			simnet_cut(c->fleet.net, i, one, !heals);
	}
}

static void stop_one(struct simcluster *c, unsigned i)
{
	struct fleet_broker *b = &c->fleet.v[i];
	bool loses = may_lose(c, i);

	switch (fleet_rnd(&c->fleet, 6)) {
	case 0:
		simcluster_end(c, i);
		return;
	case 1:
	case 2:
		if (loses && c->cnt > 1) {
			simcluster_kill(c, i, true);
			c->has_lost[i] = true;
			c->seen.lost_power++;
			if (!fleet_rnd(&c->fleet, 3))
				simcluster_wipe(c, i);
			return;
		}
		break;
	case 3:
		simcluster_note(c, "fault", "broker %u dies amid its disk calls", i + 1);
		c->is_wanted[i] = false;
		fleet_stop_after(b, 1 + fleet_rnd(&c->fleet, 100), false);
		c->seen.killed++;
		return;
	default:
		break;
	}
	simcluster_kill(c, i, false);
	c->seen.killed++;
}

static void hold_one(struct simcluster *c, unsigned i)
{
	int64_t for_us = 20000 + (int64_t)fleet_rnd(&c->fleet, 4000000);
	unsigned looks = (unsigned)fleet_rnd(&c->fleet, 200);

	simcluster_note(c, "fault", "broker %u is held for %lld ms", i + 1,
			(long long)for_us / 1000);
	fleet_hold(&c->fleet.v[i], looks, for_us);
	c->seen.held++;
}

/* Makes a disk slow or full, or restores it. */
static void spoil_disk(struct simcluster *c, unsigned i)
{
	struct fleet_broker *b = &c->fleet.v[i];
	unsigned times = 1U << fleet_rnd(&c->fleet, 12);

	if (b->slowness > 1 || c->full_until_us[i] == INT64_MAX) {
		simcluster_fill(c, i, false);
		fleet_slow_disk(b, 1);
	} else if (fleet_rnd(&c->fleet, 2)) {
		simcluster_fill(c, i, true);
	} else {
		simcluster_note(c, "fault", "the disk of broker %u takes %u times as long", i + 1,
				times);
		fleet_slow_disk(b, times);
		c->seen.slowed++;
	}
}

/* Moves a broker's clock up to three minutes ahead or two hours back. */
static void jump_clock(struct simcluster *c, unsigned i)
{
	bool is_back = fleet_rnd(&c->fleet, 2);
	int64_t by_us = (int64_t)fleet_rnd(&c->fleet, is_back ? 7200000000 : 180000000);

	by_us = is_back ? -by_us : by_us;
	simcluster_note(c, "fault", "the clock of broker %u jumps by %lld ms", i + 1,
			(long long)by_us / 1000);
	c->fleet.v[i].m.ahead_us += by_us;
	c->seen.jumped++;
}

static void trouble(struct program *p)
{
	struct simcluster *c = p->c;
	int64_t until_us = c->fleet.now_us + FAULTS_US;
	int64_t dark_us = c->seed % DARK_EACH == 9 ? c->fleet.now_us + FAULTS_US / 2 : INT64_MAX;

	while (c->fleet.now_us < until_us) {
		unsigned i = (unsigned)program_rnd(p, c->cnt);

		if (c->fleet.now_us > dark_us) {
			simcluster_blackout(c);
			dark_us = INT64_MAX;
		}

		program_sleep(p, (int64_t)program_rnd(p, 900000));
		if (!program_rnd(p, 4))
			spoil_disk(c, i);
		if (!program_rnd(p, 8))
			jump_clock(c, i);
		if (c->is_told[i]) {
			simcluster_replace(c, i);
			continue;
		}
		if (!c->fleet.v[i].is_up) {
			if (c->seed % DARK_EACH != 9 && may_lose(c, i) && !program_rnd(p, 8))
				simcluster_flip(c, i);
			simcluster_start(c, i);
			continue;
		}
		switch (program_rnd(p, 6)) {
		case 0:
		case 1:
			cut_some(c, false);
			break;
		case 2:
			cut_some(c, true);
			break;
		case 3:
			hold_one(c, i);
			break;
		default:
			stop_one(c, i);
		}
	}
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
		if (!c->has_older)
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

/* Kafka transactions need the newer version. */
static bool has_transactors(const struct simcluster *c)
{
	return c->seed % KINDS == 1 && c->seed % 4 && !c->has_older;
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
	choose_programs(c);
	int64_t segment_bytes = fleet_rnd(f, 3) ? 1024 * 1024 : 1024;

	for (unsigned i = 0; i < c->cnt; i++) {
		f->v[i].options.config.session_timeout_ms = session_ms;
		f->v[i].options.config.segment_bytes = segment_bytes;
		f->v[i].options.config.retention_check_ms = 100;
		f->v[i].m.ahead_us = (int64_t)fleet_rnd(f, 2000000);
		simcluster_start(c, i);
	}
	simcluster_found(c);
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
#define WANTED(what, field)                                                                        \
	{                                                                                          \
		what, offsetof(struct simcluster_seen, field)                                      \
	}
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

static void run_seed(uint64_t seed)
{
	struct buf history, again;

	play_one(seed, &history);
	if (seed % AGAIN_EACH == 1 && !prints) {
		play_one(seed, &again);
		if (history.len != again.len || memcmp(history.data, again.data, again.len) != 0) {
			printf("seed %llu: another history at the second time\n",
			       (unsigned long long)seed);
			abort();
		}
		buf_fini(&again);
	}
	buf_fini(&history);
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
	for (unsigned i = 0; i < ARRAY_CNT(wanted); i++) {
		printf("# %llu %s\n", (unsigned long long)totals[i], wanted[i].what);
		if (is_batch && !totals[i])
			r = 1;
	}
	return r;
}
