/*
 * Randomized test of the claim and the floor (store/tier/signs.h). A restore takes over a snapshot
 * while the old cluster uploads and sweeps, or before it returns. If the restore accepts the
 * snapshot, none of the snapshot's objects is ever deleted.
 *
 *   take_over 1 SEED      prints the history of that seed
 */
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/rules/simrules.h"
#include "tests/sim/tier/simtier.h"

#include "store/tier/signs.h"
#include "store/tier/snapshot.h"

#include <fcntl.h>
#include <stdlib.h>

#define SEEDS (getenv("TOPICFS_SHORT") ? 6 : 60)

/* Each upload supersedes a manifest, and retention drops a range. */
static void writer(struct program *p)
{
	for (; !p->c->stops; program_sleep(p, 50000)) {
		struct fleet_broker *b = program_mount(p);

		if (b && !program_open(p, b, "t", "0", O_WRONLY)) {
			program_write(p, "a record\n", 9);
			program_close(p);
		}
	}
}

static void on_response(struct bucket_req *req)
{
}

static void put_claim(struct program *p, const uint8_t incarnation[16])
{
	struct bucket *client = simbucket_connect(p->c->fleet.store);
	struct bucket_req req = { .op = BUCKET_PUT, .done = on_response };

	tier_claim_key(incarnation, req.key);
	do {
		bucket_submit(client, &req);
		UNTIL(p, simbucket_step(client));
	} while (req.err);
	simbucket_disconnect(client);
}

static bool is_below_floor(struct program *p, const struct tier_snapshot_name *name)
{
	char key[BUCKET_KEY_MAX + 1];

	for (uint64_t at = 0; (at = tier_floor_probe(name->number, at));) {
		tier_floor_key(name->incarnation, at, key);
		if (simbucket_find(p->c->fleet.store, key))
			return true;
		program_sleep(p, (int64_t)program_rnd(p, 50000));
	}
	return false;
}

static void choose_snapshot(struct program *p, bool newest, struct tier_snapshot_name *ret_name,
			    struct buf *ret)
{
	struct simbucket *store = p->c->fleet.store;
	unsigned cnt = simbucket_object_cnt(store, TIER_SNAPSHOT_PREFIX);
	const char *key = TIER_SNAPSHOT_PREFIX;
	const struct buf *object;

	for (uint64_t left = newest ? cnt : 1 + program_rnd(p, cnt); left; left--)
		key = simbucket_next(store, key);
	MUST(p, !tier_snapshot_parse(key, ret_name));
	object = simbucket_find(store, key);
	buf_put(ret, object->data, object->len);
}

static void script(struct program *p)
{
	struct simcluster *c = p->c;
	struct simbucket *store = c->fleet.store;
	bool returns = c->seed % 3 == 0, is_accepted;
	struct tier_snapshot_name name;
	struct buf snapshot = { 0 };

	script_make_topic(p, "t", 1);
	MUST(p, !program_config(p, program_mount(p), "t", SIMTIER_SETTINGS "retention.bytes=1\n"));
	simcluster_program(c, writer, 0);
	UNTIL(p, simbucket_object_cnt(store, "/floor/"));
	if (program_rnd(p, 2))
		simbucket_shake(store);
	/* A listing that shows the claim would also stop the cluster. */
	simbucket_faults(store)->stale_us = (int64_t)program_rnd(p, 6000000);
	program_sleep(p, (int64_t)program_rnd(p, 3000000));
	for (unsigned i = 0; i < c->cnt; i++) {
		c->is_damaged[i] = true;
		if (returns)
			simcluster_kill(c, i, true);
	}
	choose_snapshot(p, returns, &name, &snapshot);
	program_sleep(p, (int64_t)program_rnd(p, 800000));
	put_claim(p, name.incarnation);
	is_accepted = !is_below_floor(p, &name);
	MUST(p, is_accepted || !returns);
	for (unsigned i = 0; returns && i < c->cnt; i++)
		simcluster_start(c, i);
	program_sleep(p, 4000000);
	simbucket_heal(store);
	while (!script_saw(c, "were taken over"))
		program_sleep(p, SETTLE_US);
	program_sleep(p, 2LL * SETTLE_US);
	if (is_accepted)
		simtier_check_snapshot(&snapshot);
	buf_fini(&snapshot);
	c->stops = true;
}

static bool prints;

static void run_seed(uint64_t seed)
{
	simtier_play(seed, prints, (int64_t)(seed % 5) * 100, script);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && strtol(argv[1], NULL, 10) == 1;
	return seeds_main(argc, argv, SEEDS, run_seed);
}
