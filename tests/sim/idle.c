/*
 * Idle partitions cause no work and no messages (replication/part_schedule.c), and they still
 * recover from lost messages and failovers.
 *
 *   idle NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

#include "daemon/cluster/cluster_impl.h"
#include "replication/part_replica.h"

#define T 1U
/* More than one round opens or processes. */
#define MANY 600U

static bool is_resting(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		const struct cluster *cluster = simnet_owner(c->fleet.net, i);
		const struct host *host = cluster ? cluster->host : NULL;

		if (!host || !host->ready || !list_is_empty(&host->parts->replicas_tended) ||
		    !list_is_empty(&host->parts->replicas_queued) || parts_have_more(host->parts))
			return false;
		if (metadata_applied_index(metalog_state(host->meta)) <
		    metadata_applied_index(script_metadata(c)))
			return false;
	}
	return true;
}

static uint64_t messages_in(struct program *p, int64_t ms)
{
	struct simnet_counts before, after;

	simnet_counts(p->c->fleet.net, &before);
	WHILE_MS(p, ms, is_resting(p->c));
	simnet_counts(p->c->fleet.net, &after);
	return after.sent - before.sent;
}

static bool is_balanced(struct simcluster *c)
{
	const struct metadata_topic *t = metadata_find_topic(script_metadata(c), "many");

	for (unsigned i = 0; i < MANY; i++)
		if (t->partitions[i].leader != t->partitions[i].replicas[0] ||
		    t->partitions[i].in_sync != 7)
			return false;
	return is_resting(c);
}

static void many_partitions_send_nothing(struct program *p)
{
	struct simcluster *c = p->c;
	uint64_t heartbeats;

	UNTIL(p, is_resting(c));
	heartbeats = messages_in(p, 3000);
	script_make_topic(p, "many", MANY);
	script_put(p, "many/599", "line\n");
	UNTIL(p, is_balanced(c));
	MUST(p, messages_in(p, 3000) < heartbeats + MANY / 10);

	simcluster_kill(c, 2, false);
	UNTIL(p, script_copy(c, "many", 0, 2) == OLD_COPY);
	script_start(p, 2);
	UNTIL(p, is_balanced(c));
	MUST(p, messages_in(p, 3000) < heartbeats + MANY / 10);
}

/* A resting follower does not repeat its fetch, so the leader must notice a lost response. */
static void records_are_lost_on_the_way(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = c->known.parts[T].leader - 1;
	uint32_t version = c->known.parts[T].version;

	UNTIL(p, is_resting(c));
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .lose = 1 });
	script_append(c, T, leader, 1);
	UNTIL(p, script_end(c, T, leader) == 1);
	WHILE_MS(p, 20, script_watermark(c, T, leader) == 0);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ 0 });
	UNTIL(p, script_told(c, 1) == TOLD_WRITTEN);
	MUST(p, c->known.parts[T].version == version);
	UNTIL(p, is_resting(c));
}

/* The time without appends is not lag. */
static void an_append_follows_a_long_rest(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = c->known.parts[T].leader - 1;
	uint32_t version = c->known.parts[T].version;

	UNTIL(p, is_resting(c));
	program_sleep(p, 2000 * c->fleet.v[leader].options.config.replica_lag_ms);
	script_append(c, T, leader, 1);
	UNTIL(p, script_told(c, 1) >= TOLD_REFUSED && is_resting(c));
	MUST(p, script_told(c, 1) == TOLD_WRITTEN && c->known.parts[T].version == version);
}

int main(int argc, char **argv)
{
	static const struct script all[] = {
		{ "many_partitions_send_nothing", many_partitions_send_nothing, 3 },
		{ "records_are_lost_on_the_way", records_are_lost_on_the_way, 3 },
		{ "an_append_follows_a_long_rest", an_append_follows_a_long_rest, 3 },
	};

	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
