/*
 * Scripted regression tests for dead letters whose coordinator fails or moves.
 *
 *   letters NAME [SEED]      prints the history of one script
 */
#include "tests/sim/coordinators.h"
#include "tests/sim/tier/simtier.h"

#include <errno.h>

/* The result of the last reject_second(). */
static int rejected;

static void reject_second(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->number];

	MUST(p, !program_open_at(p, b, NODE_GROUPS, "g/reject", O_WRONLY));
	rejected = program_write(p, "in 0 1 bad\n", 11);
	program_close(p);
}

/* Prepares a group whose coordinator cannot reach the leader of its dead-letter topic. Returns that
 * leader, which is broker `first` or a later one. */
static unsigned block_letters(struct program *p, unsigned first)
{
	struct simcluster *c = p->c;
	unsigned own, to;

	script_make_topic(p, "out", 2);
	script_make_topic(p, "in", 3);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	script_make_topic(p, "g.dlq", 1);
	own = script_coordinator(c);
	/* The leader of the dead-letter topic must have no other role. */
	for (to = first; script_copy(c, "__consumer_offsets", c->home, to);)
		to++;
	lead_with(p, "g.dlq", 0, to);
	for (unsigned i = 0; i < 3; i++)
		if (script_leader(c, "in", i) == to)
			lead_with(p, "in", i, (to + 1) % c->cnt);
	script_put(p, "in/0", "one\ntwo\nthree\n");
	script_put(p, "in/1", "other\n");
	script_cut(c, own, to, true);
	return to;
}

/*
 * The coordinator crashes while it writes a dead-letter record, and its successor finishes the
 * write. Until then, no member receives that record or the ones before it. Other partitions are
 * delivered as usual.
 */
static void letter_of_the_coordinator_before(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned to = block_letters(p, 0), own = script_coordinator(c);
	struct program *rejects = simcluster_program(c, reject_second, script_another(c, own, to));

	program_sleep(p, 50000);
	MUST(p, !rejects->is_done);
	simcluster_kill(c, own, false);
	UNTIL(p, script_coordinator(c) < c->cnt && script_coordinator(c) != own);
	script_isolate(c, to, true);
	start_consumer(c, script_another(c, own, to));
	UNTIL(p, !strcmp(given, "other\n"));
	WHILE_MS(p, 50, !strcmp(given, "other\n"));
	script_isolate(c, to, false);
	UNTIL(p, !strcmp(given, "other\nthree\n"));
	script_start(p, own);
}

/* Hands the groups over to the coordinator's next replica. */
static void rotate_home(struct program *p)
{
	struct simcluster *c = p->c;
	const struct metadata_partition *home =
		&metadata_find_topic(script_metadata(c), "__consumer_offsets")->partitions[c->home];
	unsigned next = home->replicas[1] - 1;
	char text[80];

	MUST(p, home->leader == home->replicas[0]);
	snprintf(text, sizeof(text), "reassign __consumer_offsets %u %u,%u,%u\n", c->home, next + 1,
		 home->replicas[2], home->replicas[0]);
	MUST(p, !control(p, next, text) && !control(p, next, "elect __consumer_offsets\n"));
	UNTIL(p, script_coordinator(c) == next);
}

/*
 * The next coordinator finishes a rejection, and then refuses its repetition. The write must not
 * fail with an errno that promises that it had no effect.
 */
static void repeat_reject(struct program *p, bool is_at_coordinator)
{
	struct simcluster *c = p->c;
	struct program *rejects;
	unsigned to, own, mount;

	script_spread(p, "g");
	/* The coordinator must have a replica of the dead letters, and still reach the controller.
	 */
	rotate_home(p);
	to = block_letters(p, 1);
	own = script_coordinator(c);
	mount = is_at_coordinator ? own : script_another(c, own, to);
	rejects = simcluster_program(c, reject_second, mount);
	program_sleep(p, 50000);
	MUST(p, !rejects->is_done);
	rotate_home(p);
	UNTIL(p, rejects->is_done);
	script_cut(c, own, to, false);
	UNTIL(p, simcluster_is_whole(c));
	MUST(p, rejected == -EHOSTUNREACH);
	rejects = simcluster_program(c, reject_second, mount);
	UNTIL(p, rejects->is_done);
	MUST(p, rejected == -ESTALE && script_end_of(c, "g.dlq", 0, to) == 1);
}

/* The next coordinator cannot see the uncommitted dead letter, and cannot read the original record
 * from the object store. It must keep the intent, or a retry stores a second dead letter. */
static void resumed_letter_outlasts_an_outage(struct program *p)
{
	struct simcluster *c = p->c;
	char line[2000] = "";
	struct program *rejects;
	unsigned to, own;

	script_use_store(p);
	to = block_letters(p, 0);
	own = script_coordinator(c);
	script_cut(c, own, to, false);
	MUST(p, !program_config(p, p->b, "in", "segment.bytes=4096\n"));
	memset(line, 'x', sizeof(line) - 2);
	line[sizeof(line) - 2] = '\n';
	for (unsigned i = 0; i < 10; i++)
		script_put(p, "in/0", line);
	/* Only the first check of the local limits comes soon. */
	MUST(p, !program_config(p, p->b, "in", SIMTIER_SETTINGS));
	program_sleep(p, 12000000);
	script_cut(c, to, (to + 1) % c->cnt, true);
	rejects = simcluster_program(c, reject_second, own);
	UNTIL(p, script_end_of(c, "g.dlq", 0, to) == 1);
	simbucket_faults(c->fleet.store)->outage_err = -EHOSTUNREACH;
	simcluster_kill(c, own, false);
	UNTIL(p, script_saw(c, "in 0 1 has to wait: cannot read from the bucket") ||
			 script_saw(c, "cannot store the dead-letter record"));
	simbucket_heal(c->fleet.store);
	script_isolate(c, to, false);
	script_start(p, own);
	UNTIL(p, rejects->is_done && simcluster_is_whole(c));
	program_sleep(p, 2000000);
	rejects = simcluster_program(c, reject_second, own);
	UNTIL(p, rejects->is_done);
	MUST(p, script_end_of(c, "g.dlq", 0, to) == 1);
	MUST(p, rejected == -ESTALE);
}

/* The dead letter stays uncommitted, and its topic refuses writes while the next coordinator
 * repeats the append. */
static void resumed_letter_without_enough_replicas(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned to = block_letters(p, 0), own = script_coordinator(c);
	unsigned follower = (to + 1) % c->cnt;
	struct program *rejects;

	script_cut(c, own, to, false);
	MUST(p, !program_config(p, p->b, "g.dlq", "min.insync.replicas=3\n"));
	script_cut(c, to, follower, true);
	rejects = simcluster_program(c, reject_second, own);
	UNTIL(p, script_end_of(c, "g.dlq", 0, to) == 1);
	simcluster_kill(c, follower, false);
	simcluster_kill(c, own, false);
	program_sleep(p, 40000000);
	script_isolate(c, to, false);
	script_start(p, follower);
	script_start(p, own);
	UNTIL(p, rejects->is_done && simcluster_is_whole(c));
	rejects = simcluster_program(c, reject_second, own);
	UNTIL(p, rejects->is_done);
	MUST(p, script_end_of(c, "g.dlq", 0, to) == 1);
}

/* The leader rejects the next coordinator's append for lack of disk space. The first append arrives
 * later, when there is space again. */
static void resumed_letter_outlasts_a_full_disk(struct program *p)
{
	struct simcluster *c = p->c;
	struct program *rejects;
	unsigned to, own;

	script_spread(p, "g");
	rotate_home(p);
	to = block_letters(p, 1);
	own = script_coordinator(c);
	script_cut(c, own, to, false);
	MUST(p, !program_config(p, p->b, "g.dlq", "min.insync.replicas=3\n"));
	UNTIL(p, simcluster_is_whole(c));
	simdisk_set_free(c->fleet.v[to].sim, 5 * GIB);
	c->full_until_us[to] = INT64_MAX;
	program_sleep(p, 200000);
	script_cut(c, own, to, true);
	rejects = simcluster_program(c, reject_second, own);
	program_sleep(p, 50000);
	rotate_home(p);
	UNTIL(p, script_saw(c, "in 0 1 has to wait: the disk reserve is reached") ||
			 script_saw(c, "cannot store the dead-letter record"));
	program_sleep(p, 200000);
	simcluster_fill(c, to, false);
	program_sleep(p, 700000);
	script_cut(c, own, to, false);
	UNTIL(p, rejects->is_done && script_end_of(c, "g.dlq", 0, to) == 1);
	UNTIL(p, simcluster_is_writable(c));
	program_sleep(p, 2000000);
	rejects = simcluster_program(c, reject_second, own);
	UNTIL(p, rejects->is_done);
	MUST(p, script_end_of(c, "g.dlq", 0, to) == 1);
	MUST(p, rejected == -ESTALE);
}

static void repeated_forwarded_reject(struct program *p)
{
	repeat_reject(p, false);
}

static void repeated_local_reject(struct program *p)
{
	repeat_reject(p, true);
}

static const struct script all[] = {
	BOTH(letter_of_the_coordinator_before, 5, "g"),
	SCRIPT(resumed_letter_outlasts_an_outage, 5),
	SCRIPT(resumed_letter_without_enough_replicas, 5),
	SCRIPT(resumed_letter_outlasts_a_full_disk, 5),
	SCRIPT(repeated_forwarded_reject, 5),
	SCRIPT(repeated_local_reject, 5),
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
