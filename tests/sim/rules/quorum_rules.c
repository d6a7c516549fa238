/* Checks that a quorum of syncs commits a record, and what that means for elections and the ISR. */
#include "tests/sim/rules/simrules.h"

#include <fcntl.h>

#define TOPIC "t"
/* A sync then takes much longer than an election, but no replica leaves the ISR. */
#define SLOWNESS 100000
#define WAIT_MS 3000

/* The brokers with a replica. The first one leads. */
static unsigned holders[3];

static const struct metadata_partition *placement(struct program *p)
{
	return metadata_find_topic(script_metadata(p->c), TOPIC)->partitions;
}

static bool has_synced(struct program *p, unsigned i)
{
	const struct plog *log = rules_log(p, TOPIC, i);

	return log->synced.next_offset == log->next_offset;
}

static bool is_member(struct program *p, unsigned i)
{
	const struct metadata_partition *mp = placement(p);

	for (unsigned k = 0; k < mp->replica_cnt; k++)
		if (mp->replicas[k] == i + 1)
			return mp->in_sync >> k & 1;
	return false;
}

static void set_up(struct program *p)
{
	script_make_topic(p, TOPIC, 1);
	script_put(p, TOPIC "/0", "a\n");
	UNTIL(p, placement(p)->slack == 1);
	program_sleep(p, SETTLE_US);
	for (unsigned i = 0; i < ARRAY_CNT(holders); i++)
		holders[i] = placement(p)->replicas[i] - 1;
	MUST(p, placement(p)->leader == holders[0] + 1);
}

static void store(struct program *p)
{
	MUST(p, !program_open(p, &p->c->fleet.v[holders[1]], TOPIC, "0", O_WRONLY));
	MUST(p, !program_write(p, "b\n", 2) && !program_fsync(p));
	program_close(p);
}

static void store_without(struct program *p, unsigned slow)
{
	fleet_slow_disk(&p->c->fleet.v[slow], SLOWNESS);
	store(p);
	for (unsigned i = 0; i < ARRAY_CNT(holders); i++)
		MUST(p, has_synced(p, holders[i]) == (holders[i] != slow));
}

static void expect_record(struct program *p, unsigned i)
{
	struct buf b = { 0 };

	UNTIL(p, p->c->fleet.v[i].is_mounted && !script_cat(p, i, NODE_TOPICS, TOPIC "/0", &b));
	MUST(p, b.len == 4 && !memcmp(b.data, "a\nb\n", 4));
	buf_fini(&b);
}

/* Cuts all power, and starts the brokers that are not among the bits of `gone`. */
static void lose_site(struct program *p, unsigned gone)
{
	for (unsigned i = 0; i < p->c->cnt; i++) {
		simcluster_kill(p->c, i, true);
		fleet_slow_disk(&p->c->fleet.v[i], 1);
	}
	for (unsigned i = 0; i < p->c->cnt; i++)
		if (!(gone >> i & 1))
			simcluster_start(p->c, i);
}

static void a_slow_follower_delays_nothing(struct program *p)
{
	store_without(p, holders[2]);
	expect_record(p, holders[0]);
	lose_site(p, 1U << holders[0]);
	expect_record(p, holders[2]);
}

static void a_slow_leader_delays_nothing(struct program *p)
{
	store_without(p, holders[0]);
	expect_record(p, holders[2]);
	lose_site(p, 1U << holders[1]);
	expect_record(p, holders[0]);
}

static void two_slow_drives_delay_the_commit(struct program *p)
{
	fleet_slow_disk(&p->c->fleet.v[holders[1]], SLOWNESS);
	fleet_slow_disk(&p->c->fleet.v[holders[2]], SLOWNESS);
	store(p);
	MUST(p, has_synced(p, holders[1]) || has_synced(p, holders[2]));
}

static void one_survivor_is_not_elected(struct program *p)
{
	store_without(p, holders[2]);
	lose_site(p, 1U << holders[0] | 1U << holders[1]);
	UNTIL(p, p->c->fleet.v[holders[2]].is_mounted && !placement(p)->leader);
	WHILE_MS(p, WAIT_MS, !placement(p)->leader);
	simcluster_start(p->c, holders[1]);
	expect_record(p, holders[2]);
}

static void await_departure(struct program *p, unsigned leaves)
{
	UNTIL(p, !is_member(p, leaves));
	MUST(p, has_synced(p, holders[2]));
}

static void a_dead_leader_stays_until_the_others_have_synced(struct program *p)
{
	store_without(p, holders[2]);
	simcluster_kill(p->c, holders[0], true);
	await_departure(p, holders[0]);
}

static void a_removed_replica_stays_until_the_others_have_synced(struct program *p)
{
	const unsigned removed = holders[2];

	holders[2] = holders[1];
	holders[1] = removed;
	store_without(p, holders[2]);
	MUST(p, !program_config(p, &p->c->fleet.v[holders[0]], TOPIC, "replication.factor=2\n"));
	await_departure(p, removed);
}

static void settings_take_the_slack_away(struct program *p)
{
	static const char *const settings[][2] = {
		{ "flush.messages=1\n", "flush.messages=\n" },
		{ "min.insync.replicas=3\n", "min.insync.replicas=\n" },
		{ "sync=false\n", "sync=\n" },
	};

	for (unsigned i = 0; i < ARRAY_CNT(settings); i++) {
		struct fleet_broker *b = &p->c->fleet.v[holders[0]];

		store_without(p, holders[2]);
		MUST(p, !program_config(p, b, TOPIC, settings[i][0]));
		UNTIL(p, !placement(p)->slack);
		MUST(p, has_synced(p, holders[2]));
		store(p);
		MUST(p, has_synced(p, holders[2]));
		fleet_slow_disk(&p->c->fleet.v[holders[2]], 1);
		MUST(p, !program_config(p, b, TOPIC, settings[i][1]));
		UNTIL(p, placement(p)->slack == 1);
		program_sleep(p, SETTLE_US);
	}
}

static void a_snapshot_keeps_the_slack(struct program *p)
{
	struct metadata *copy;

	MUST(p, !metadata_copy(script_metadata(p->c), &copy));
	MUST(p, metadata_find_topic(copy, TOPIC)->partitions->slack == 1);
	metadata_free(copy);
}

/* Raising the version would block the loop for two syncs. */
static void no_append_raises_the_directory_version(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++)
		MUST(p, store_format_version(p->c->fleet.v[i].m.fs->host->store) ==
				STORE_FORMAT_VERSION);
}

static const struct script all[] = {
	RULE(a_slow_follower_delays_nothing, 3),
	RULE(a_slow_leader_delays_nothing, 3),
	RULE(two_slow_drives_delay_the_commit, 3),
	RULE(one_survivor_is_not_elected, 5),
	RULE(a_dead_leader_stays_until_the_others_have_synced, 5),
	RULE(a_removed_replica_stays_until_the_others_have_synced, 3),
	RULE(settings_take_the_slack_away, 3),
	RULE(a_snapshot_keeps_the_slack, 3),
	RULE(no_append_raises_the_directory_version, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
