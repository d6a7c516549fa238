/* Checks that no failover brings back the records of a successful delete-records. */
#include "tests/sim/kafka/simtransact.h"
#include "tests/sim/rules/simrules.h"

#include "store/replica/sequences.h"

#include <errno.h>
#include <fcntl.h>

#define TOPIC "trimmed"

static unsigned leader(struct program *p)
{
	return script_leader(p->c, TOPIC, 0);
}

static int64_t start_on(struct program *p, unsigned i)
{
	return rules_log(p, TOPIC, i)->start_offset;
}

static void set_up(struct program *p)
{
	script_make_topic(p, TOPIC, 1);
	script_put(p, TOPIC "/0", "a\nb\nc\n");
	program_sleep(p, SETTLE_US);
}

static void delete_on(struct program *p, unsigned mount)
{
	static const char line[] = "delete-records " TOPIC " 0 2\n";

	MUST(p, !program_open_at(p, &p->c->fleet.v[mount], NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !program_write(p, line, sizeof(line) - 1));
}

static void check_blackout(struct program *p)
{
	bool has_replica[FLEET_MAX] = { 0 };

	for (unsigned i = 0; i < p->c->cnt; i++)
		has_replica[i] = script_copy(p->c, TOPIC, 0, i) == IN_SYNC;
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_kill(p->c, i, true);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	for (unsigned i = 0; i < p->c->cnt; i++) {
		if (!has_replica[i])
			continue;
		UNTIL(p, p->c->fleet.v[i].is_mounted && rules_log(p, TOPIC, i));
		MUST(p, start_on(p, i) == 2);
	}
}

static void a_failover_keeps_the_deletion(struct program *p)
{
	unsigned old = leader(p);

	delete_on(p, old);
	script_isolate(p->c, old, true);
	UNTIL(p, leader(p) != old && leader(p) < p->c->cnt);
	MUST(p, start_on(p, leader(p)) == 2);
}

static void every_replica_has_stored_the_deletion(struct program *p)
{
	unsigned mount = 0;

	/* With five brokers, this is one without a replica. */
	while (mount == leader(p) ||
	       (p->c->cnt > 3 && script_copy(p->c, TOPIC, 0, mount) != NO_COPY))
		mount++;
	delete_on(p, mount);
	check_blackout(p);
}

static void end_losses_soon(struct program *p)
{
	program_sleep(p, 20000);
	simnet_set_faults(p->c->fleet.net, &(struct simnet_faults){ 0 });
}

static void a_follower_that_missed_the_deletion_is_awaited(struct program *p)
{
	simnet_set_faults(p->c->fleet.net, &(struct simnet_faults){ .lose = 1 });
	simcluster_program(p->c, end_losses_soon, 0);
	delete_on(p, leader(p));
	for (unsigned i = 0; i < p->c->cnt; i++)
		MUST(p, start_on(p, i) == 2);
}

static void a_dead_follower_is_not_awaited(struct program *p)
{
	simcluster_kill(p->c, script_another(p->c, leader(p), leader(p)), false);
	delete_on(p, leader(p));
}

static int64_t shown_start(struct program *p, unsigned i)
{
	return part_view(host_topic_find(p->c->fleet.v[i].m.fs->host, TOPIC)->parts[0])->start;
}

/* The ISR cannot shrink, so the absent replica is elected cleanly. */
static void a_replica_that_was_down_leads(struct program *p)
{
	unsigned old = leader(p), absent = script_another(p->c, old, old);

	MUST(p, !program_config(p, &p->c->fleet.v[old], TOPIC, "min.insync.replicas=3\n"));
	simcluster_kill(p->c, absent, false);
	delete_on(p, old);
	simcluster_kill(p->c, old, false);
	rules_restart(p, script_another(p->c, old, absent), true);
	script_start(p, absent);
	UNTIL(p,
	      p->c->fleet.v[absent].is_mounted && rules_log(p, TOPIC, absent) &&
		      part_leader(
			      host_topic_find(p->c->fleet.v[absent].m.fs->host, TOPIC)->parts[0]) ==
			      absent + 1);
	MUST(p, shown_start(p, absent) == 2);
	UNTIL(p, start_on(p, absent) == 2);
}

static unsigned another_replica(struct program *p, unsigned a, unsigned b)
{
	unsigned i = 0;

	while (i < p->c->cnt && (i == a || i == b || script_copy(p->c, TOPIC, 0, i) != IN_SYNC))
		i++;
	MUST(p, i < p->c->cnt);
	return i;
}

/* The outdated replica is elected only while the whole ISR is down, which needs five voters. */
static void new_records_at_deleted_offsets_stay(struct program *p)
{
	unsigned old = leader(p), absent = another_replica(p, old, old);
	unsigned third = another_replica(p, old, absent);

	simcluster_kill(p->c, absent, false);
	UNTIL(p, script_copy(p->c, TOPIC, 0, absent) == OLD_COPY);
	script_put(p, TOPIC "/0", "d\ne\nf\n");
	MUST(p, !program_administer(p, "control", "delete-records " TOPIC " 0 6\n"));
	simcluster_kill(p->c, old, false);
	simcluster_kill(p->c, third, true);
	script_start(p, absent);
	UNTIL(p, leader(p) == p->c->cnt);
	program_sleep(p, SETTLE_US);
	MUST(p, !program_open_at(p, &p->c->fleet.v[absent], NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !program_write(p, "elect all\n", 10));
	MUST(p, leader(p) == absent && shown_start(p, absent) == 3);
	script_start(p, third);
	UNTIL(p, script_copy(p->c, TOPIC, 0, third) == IN_SYNC);
	script_put(p, TOPIC "/0", "new\n");
	rules_restart(p, absent, false);
	UNTIL(p, leader(p) < p->c->cnt && rules_log(p, TOPIC, absent));
	/* A replica that has returned updates its view of the leader's log when it is read. */
	MUST(p, !program_open(p, &p->c->fleet.v[third], TOPIC, "0", O_RDONLY));
	MUST(p, program_read(p, 0) == 4 && !memcmp(p->data, "new\n", 4));
	WHILE_MS(p, 500, shown_start(p, absent) == 3 && shown_start(p, third) == 3);
}

/* ---- A commit that stays unfinished while more senders follow than a table has room for ---- */

#define FLOOD_CNT (SENDERS_MAX + 8192)
#define DELETE_FIRST "delete-records " TOPIC " 0 4\n"

static int64_t leader_end(struct program *p)
{
	return script_end_of(p->c, TOPIC, 0, leader(p));
}

/* Its second topic accepts no records. */
static struct transact_client begin_stuck_commit(struct program *p)
{
	struct transact_client k = {
		.program = p, .id = "k", .producer = -1, .epoch = -1, .timeout_us = 200000
	};
	struct transact_batch b = { .cnt = 1 };

	script_make_topic(p, "stuck", 1);
	UNTIL(p, !transact_retries(&k, transact_init(&k)));
	for (unsigned i = 0; i < 2; i++) {
		k.topic = i ? "stuck" : TOPIC;
		TRANSACT_RETRY(&k, transact_begin(&k));
		TRANSACT_RETRY(&k, transact_send(&k, &b, 1));
	}
	script_put(p, "stuck/config", "min.insync.replicas=4\n");
	program_sleep(p, SETTLE_US);
	UNTIL(p, (transact_retries(&k, transact_finish(&k, true)), leader_end(p) == 4));
	transact_disconnect(&k);
	return k;
}

static void flood_with_commits(struct program *p)
{
	struct be_partition *part =
		host_topic_find(p->c->fleet.v[leader(p)].m.fs->host, TOPIC)->parts[0];
	const struct record rec = { .key_len = RECORD_NULL, .timestamp_ms = -1 };
	struct part_appended done;
	struct be_why why;

	for (int64_t i = 1; i <= FLOOD_CNT; i++) {
		const struct part_origin from = { .kind = ORIGIN_COMMIT, .sender = 1000 + i };

		MUST(p, !part_append(part, PART_RECORDS(&rec, 1), &from, NULL, &done, &why));
		if (i % 512 == 0)
			UNTIL(p, part_view(part)->end == 4 + i);
	}
	/* The replicas save their tables. */
	program_sleep(p, 12 * SETTLE_US);
}

/* Neither the coordinator nor the leader remembers anything that it has not stored. */
static void finish_after_failovers(struct program *p, struct transact_client *k)
{
	rules_restart(p, leader(p), false);
	UNTIL(p, script_coordinator(p->c) < p->c->cnt);
	rules_restart(p, script_coordinator(p->c), false);
	script_put(p, "stuck/config", "min.insync.replicas=\n");
	/* This succeeds only when the commit is complete. */
	TRANSACT_RETRY(k, transact_init(k));
	transact_disconnect(k);
	MUST(p, leader_end(p) == 4 + FLOOD_CNT);
}

static void a_deleted_commit_outlasts_a_flood(struct program *p)
{
	struct transact_client k = begin_stuck_commit(p);

	MUST(p, !program_administer(p, "control", DELETE_FIRST));
	flood_with_commits(p);
	finish_after_failovers(p, &k);
}

static void a_deletion_after_a_flood_waits_for_the_commit(struct program *p)
{
	struct transact_client k = begin_stuck_commit(p);
	int r;

	flood_with_commits(p);
	r = program_administer(p, "control", DELETE_FIRST);
	finish_after_failovers(p, &k);
	MUST(p, r == -EHOSTUNREACH);
	program_sleep(p, 30000000);
	MUST(p, !program_administer(p, "control", DELETE_FIRST));
}

static const struct script all[] = {
	RULE(a_failover_keeps_the_deletion, 3),
	RULE(every_replica_has_stored_the_deletion, 3),
	RULE(every_replica_has_stored_the_deletion, 5),
	RULE(a_follower_that_missed_the_deletion_is_awaited, 3),
	RULE(a_dead_follower_is_not_awaited, 3),
	RULE(a_replica_that_was_down_leads, 3),
	RULE(new_records_at_deleted_offsets_stay, 5),
	RULE(a_deleted_commit_outlasts_a_flood, 3),
	RULE(a_deletion_after_a_flood_waits_for_the_commit, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
