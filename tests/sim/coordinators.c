/*
 * Scripted regression tests for consumer groups in a cluster of complete brokers
 * (tests/sim/lib/simcluster.h). Each script reproduces one defect.
 *
 *   coordinators NAME [SEED]      prints the history of one script
 */
#include "tests/sim/coordinators.h"

#include "tests/sim/kafka/simsocket.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <stdlib.h>

/* Reorders the replicas of a partition in a cluster of three brokers. */
static void prefer(struct program *p, const char *topic, unsigned partition, unsigned first,
		   unsigned second)
{
	char text[80];

	snprintf(text, sizeof(text), "reassign %s %u %u,%u,%u\n", topic, partition, first + 1,
		 second + 1, script_another(p->c, first, second) + 1);
	MUST(p, !control(p, first, text));
}

static bool is_spread(struct simcluster *c)
{
	return metadata_is_spread(script_metadata(c));
}

static void sit(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->number];

	while (!program_open_at(p, b, NODE_GROUPS, "g/topics/out@commit=next-read", O_RDONLY) &&
	       program_read(p, 0) == -ESTALE)
		program_close(p);
	program_close(p);
}

/* While this is set, be_busy() sends requests continuously, so that its broker polls less often. */
static bool is_busy;

static void be_busy(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->number];

	while (is_busy && !program_open_at(p, b, NODE_TOPICS, "in/0", O_RDONLY)) {
		(void)program_read(p, 0);
		program_close(p);
		program_sleep(p, 100);
	}
}

static void commit_three(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->number];

	MUST(p, !program_open_at(p, b, NODE_GROUPS, "g/commit", O_WRONLY));
	MUST(p, !program_write(p, "in 0 3\n", 7));
	program_close(p);
}

/* Whether the broker knows that it is no longer the group coordinator. */
static bool knows_of_another(struct simcluster *c, unsigned broker)
{
	const struct metadata *md = simcluster_metadata_of(&c->fleet.v[broker]);

	return metadata_find_topic(md, "__consumer_offsets")->partitions[c->home].leader !=
	       broker + 1;
}

/*
 * The coordinator is isolated and replaced. A commit that it receives at that moment must not be
 * stored after the commits of the new coordinator.
 */
static void commit_at_the_last_coordinator(struct program *p)
{
	struct simcluster *c = p->c;
	struct program *sits, *commits, *busy;
	unsigned own, next;
	char text[20];
	int r;

	script_make_topic(p, "out", 1);
	script_make_topic(p, "in", 1);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	script_put(p, "in/0", "one\ntwo\nthree\n");
	own = script_coordinator(c);
	MUST(p, !program_open_at(p, &c->fleet.v[own], NODE_GROUPS, "g/commit", O_WRONLY));
	script_isolate(c, own, true);
	UNTIL(p, script_coordinator(c) < c->cnt && script_coordinator(c) != own);
	next = script_coordinator(c);
	sits = simcluster_program(c, sit, next);
	UNTIL(p, sits->asking == ASKING_SENT && sits->op == FUSE_READ);
	commits = simcluster_program(c, commit_three, next);
	UNTIL(p, commits->is_done);
	is_busy = true;
	busy = simcluster_program(c, be_busy, own);
	script_isolate(c, own, false);
	UNTIL(p, knows_of_another(c, own));
	r = program_write(p, "in 0 1\n", 7);
	/* If it has stored the commit locally, it cannot know whether its successor has a copy. */
	MUST(p, r == -ESTALE || r == -EHOSTUNREACH);
	program_close(p);
	is_busy = false;
	UNTIL(p, busy->is_done && simcluster_is_whole(c));
	simcluster_kill(c, next, false);
	UNTIL(p, script_coordinator(c) < c->cnt && script_coordinator(c) != next);
	p->b = &c->fleet.v[own];
	p->life = p->b->lives;
	UNTIL(p, !program_look(p, NODE_GROUPS, "g/offsets/in/0", 0, text, sizeof(text)));
	MUST(p, !strcmp(text, "3\n"));
	script_start(p, next);
}

/*
 * The only replica of a partition is down. Members receive the records of other partitions, and
 * resume this partition when its broker returns.
 */
static void partition_that_is_away(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned own, away;

	script_make_topic(p, "in", 5);
	MUST(p, !program_config(p, program_mount(p), "in", "replication.factor=1\n"));
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	UNTIL(p, script_coordinator(c) < c->cnt);
	own = script_coordinator(c);
	away = script_leader(c, "in", 0);
	MUST(p, away != own && away != script_leader(c, "in", 1));
	UNTIL(p, !script_copy(c, "in", 0, own));
	script_put(p, "in/0", "three\n");
	script_put(p, "in/1", "other\n");
	simcluster_kill(c, away, false);
	UNTIL(p, script_leader(c, "in", 0) == c->cnt);
	start_consumer(c, own);
	UNTIL(p, !strcmp(given, "other\n"));
	script_start(p, away);
	UNTIL(p, !strcmp(given, "other\nthree\n"));
}

/* A consumer that retries failed reads on the same open file. */
static void insist(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->number];

	MUST(p, !program_open_at(p, b, NODE_GROUPS, "g/topics/in@commit=next-read", O_RDONLY));
	while (program_read(p, 0) < 0)
		program_sleep(p, 1000000);
	MUST(p, !memcmp(p->data, "one\n", 4));
	program_close(p);
}

/*
 * The only replica of a log has lost its tail, and is unreachable when the group resumes reading.
 * Once it is reachable, the group must receive the records that replaced the tail.
 */
static void lost_end_that_nobody_tells(struct program *p)
{
	struct simcluster *c = p->c;
	struct program *reads;
	unsigned own, keeper;

	program_stop_syncing(p);
	script_make_topic(p, "in", 5);
	MUST(p, !program_config(p, program_mount(p), "in", "replication.factor=1\n"));
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	UNTIL(p, script_coordinator(c) < c->cnt);
	/* Restart the coordinator so that it is not the controller, which would notice the cut. */
	own = script_coordinator(c);
	simcluster_kill(c, own, false);
	UNTIL(p, script_coordinator(c) < c->cnt && script_coordinator(c) != own);
	script_start(p, own);
	UNTIL(p, script_coordinator(c) == own);
	keeper = script_leader(c, "in", 0);
	MUST(p, own != keeper && !simcluster_is_controller(&c->fleet.v[own]));
	script_put(p, "in/0", "lost\nlost\nlost\n");
	commit_three(p);
	simdisk_set_fate(c->fleet.v[keeper].sim, SIMDISK_LOSE);
	simcluster_kill(c, keeper, true);
	UNTIL(p, script_leader(c, "in", 0) == c->cnt);
	script_start(p, keeper);
	script_put(p, "in/0", "one\ntwo\nthree\n");
	MUST(p, !program_open_at(p, &c->fleet.v[own], NODE_TOPICS, "in/0", O_RDONLY));
	MUST(p, program_read(p, 0) == 14);
	program_close(p);
	script_cut(c, keeper, own, true);
	reads = simcluster_program(c, insist, own);
	program_sleep(p, c->fleet.v[own].options.config.request_timeout_ms * 1000 + 500000);
	script_cut(c, keeper, own, false);
	UNTIL(p, reads->is_done);
}

/*
 * Creates the topic "in" with a follower on the coordinator, and a leader that the groups do not
 * need. Returns the leader.
 */
static unsigned make_lagging_topic(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned own = script_coordinator(c), leader;

	for (unsigned tries = 0;; tries++) {
		MUST(p, tries < 10);
		script_make_topic(p, "in", 1);
		leader = script_leader(c, "in", 0);
		if (leader != own && script_copy(c, "in", 0, own) &&
		    !script_copy(c, "__consumer_offsets", c->home, leader))
			break;
		MUST(p, !program_rmdir(p, program_mount(p), "in"));
	}
	return leader;
}

static bool has_committed(struct program *p, unsigned broker, const char *expected)
{
	char text[20];

	p->b = &p->c->fleet.v[broker];
	p->life = p->b->lives;
	return !program_look(p, NODE_GROUPS, "g/offsets/in/0", 0, text, sizeof(text)) &&
	       !strcmp(text, expected);
}

/* A coordinator whose replica is behind serves the group from a current one. After a restart it
 * does not take the groups back before it has caught up, unless they are spread. */
static void coordinator_with_a_lagging_replica(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned own, leader;
	char lag[200];

	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	own = script_coordinator(c);
	leader = make_lagging_topic(p);
	/* Another broker becomes the controller, so that both sessions survive the cut. */
	while (simcluster_is_controller(&c->fleet.v[own]) ||
	       simcluster_is_controller(&c->fleet.v[leader])) {
		unsigned i = simcluster_is_controller(&c->fleet.v[own]) ? own : leader;

		simcluster_kill(c, i, false);
		script_start(p, i);
		UNTIL(p, simcluster_is_whole(c) && script_coordinator(c) == own &&
				 script_leader(c, "in", 0) == leader);
	}
	script_cut(c, leader, own, true);
	script_cut(c, own, leader, true);
	MUST(p, !program_open(p, &c->fleet.v[leader], "in", "0", O_WRONLY));
	MUST(p, !program_write(p, "one\ntwo\nthree\n", 14));
	program_close(p);
	MUST(p, script_copy(c, "in", 0, own) == OLD_COPY && script_coordinator(c) == own);
	start_consumer(c, own);
	UNTIL(p, !strcmp(given, "one\ntwo\nthree\n"));
	p->number = own;
	commit_three(p);
	MUST(p, !program_look(p, NODE_GROUPS, "g/lag", 0, lag, sizeof(lag)));
	MUST(p, strstr(lag, "in 0 3 3 0 "));

	simcluster_kill(c, own, false);
	UNTIL(p, script_coordinator(c) != own);
	script_start(p, own);
	UNTIL(p, script_copy(c, "__consumer_offsets", c->home, own) == IN_SYNC);
	if (is_spread(c)) {
		UNTIL(p, script_coordinator(c) == own);
		MUST(p, script_copy(c, "in", 0, own) == OLD_COPY);
		MUST(p, has_committed(p, own, "3\n"));
	} else {
		WHILE_MS(p, 8000, script_coordinator(c) != own);
	}
	script_isolate(c, own, false);
	UNTIL(p, script_coordinator(c) == own);
}

/* The broker stops replicating topics, but can still write the internal ones. */
static void reach_disk_reserve(struct program *p, unsigned broker)
{
	simdisk_set_free(p->c->fleet.v[broker].sim, 5 * GIB);
	p->c->full_until_us[broker] = INT64_MAX;
	program_sleep(p, 200000);
}

/* A restarted leader that cannot commit reports an old high watermark. A new coordinator whose own
 * replica is behind must not conclude from it that records were lost. */
static void old_watermark_of_a_new_leader(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned first, next, leader;

	script_make_topic(p, "in", 1);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	first = script_coordinator(c);
	next = script_another(c, first, script_leader(c, "in", 0));
	leader = script_another(c, first, next);
	reach_disk_reserve(p, next);
	MUST(p, !program_open(p, &c->fleet.v[first], "in", "0", O_WRONLY));
	MUST(p, !program_write(p, "one\ntwo\nthree\n", 14));
	program_close(p);
	p->number = first;
	commit_three(p);
	MUST(p, script_copy(c, "in", 0, next) == OLD_COPY);
	simcluster_kill(c, first, false);
	simcluster_kill(c, leader, false);
	script_start(p, leader);
	/* A shard returns only to its preferred leader. */
	if (is_spread(c))
		prefer(p, "__consumer_offsets", c->home, next, leader);
	UNTIL(p, script_coordinator(c) == next && script_leader(c, "in", 0) == leader);
	UNTIL(p, has_committed(p, next, "3\n") || has_committed(p, next, "0\n"));
	WHILE_MS(p, 50, has_committed(p, next, "3\n"));
	simcluster_fill(c, next, false);
	script_start(p, first);
	UNTIL(p, simcluster_is_whole(c) && has_committed(p, next, "3\n"));
}

/* The only in-sync replica has really lost its tail. The new coordinator lowers the offset when its
 * own replica has caught up, although the log has no new records. */
static void lost_tail_and_a_lagging_replica(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned first, next, leader;

	program_stop_syncing(p);
	script_make_topic(p, "out", 2);
	script_make_topic(p, "in", 1);
	MUST(p, !program_config(p, program_mount(p), "in", "min.insync.replicas=1\n"));
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	first = script_coordinator(c);
	if (script_leader(c, "in", 0) == first)
		lead_with(p, "in", 0, (first + 1) % 3);
	leader = script_leader(c, "in", 0);
	next = script_another(c, first, leader);
	if (is_spread(c))
		prefer(p, "__consumer_offsets", c->home, first, next);
	reach_disk_reserve(p, first);
	reach_disk_reserve(p, next);
	MUST(p, !program_open(p, &c->fleet.v[leader], "in", "0", O_WRONLY));
	MUST(p, !program_write(p, "one\ntwo\nthree\n", 14));
	program_close(p);
	p->number = first;
	commit_three(p);
	simdisk_set_fate(c->fleet.v[leader].sim, SIMDISK_LOSE);
	simcluster_kill(c, leader, true);
	UNTIL(p, script_leader(c, "in", 0) == c->cnt);
	script_start(p, leader);
	UNTIL(p, script_copy(c, "__consumer_offsets", c->home, leader) == IN_SYNC);
	simcluster_kill(c, first, false);
	UNTIL(p, script_coordinator(c) == next);
	simcluster_fill(c, next, false);
	UNTIL(p, has_committed(p, next, "0\n"));
	simcluster_fill(c, first, false);
	script_start(p, first);
}

/* Sends the requests that the kernel sends for `cat members/self`. */
static void expect_own_member(struct program *p)
{
	struct open_file stream = program_put_aside(p);

	MUST(p, !program_open_at(p, p->b, NODE_GROUPS, "g/members/self", O_RDONLY));
	program_sleep(p, (int64_t)program_rnd(p, 3000));
	MUST(p, program_size(p) >= 0);
	MUST(p, program_read(p, 0) > 0);
	program_close(p);
	program_take_up(p, &stream);
}

static void watch_own_member(struct program *p)
{
	MUST(p, !program_open_at(p, &p->c->fleet.v[p->number], NODE_GROUPS,
				 "g/topics/in@commit=next-read", O_RDONLY));
	while (is_busy)
		expect_own_member(p);
	program_close(p);
}

/* The stream and members/self are both opened on the coordinator's own mount. */
static void stat_after_a_move(struct program *p)
{
	unsigned own = script_coordinator(p->c);
	struct open_file stream;

	MUST(p, !program_open_at(p, &p->c->fleet.v[own], NODE_GROUPS,
				 "g/topics/in@commit=next-read", O_RDONLY));
	stream = program_put_aside(p);
	MUST(p, !program_open_at(p, p->b, NODE_GROUPS, "g/members/self", O_RDONLY));
	lead_with(p, "__consumer_offsets", p->c->home, (own + 1) % 3);
	MUST(p, program_size(p) >= 0);
	program_close(p);
	program_take_up(p, &stream);
	program_close(p);
}

/* A process with an open stream is a member wherever the coordinator moves, even if it does not
 * read. That includes a process on the coordinator's own mount. */
static void member_while_the_coordinator_moves(struct program *p)
{
	struct simcluster *c = p->c;
	struct program *members[3];
	unsigned own;

	script_make_topic(p, "in", 3);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	own = script_coordinator(c);
	MUST(p, !program_open_at(p, &c->fleet.v[own], NODE_GROUPS, "g/topics/in@commit=next-read",
				 O_RDONLY));
	expect_own_member(p);
	script_isolate(c, own, true);
	UNTIL(p, script_coordinator(c) < c->cnt && script_coordinator(c) != own);
	script_isolate(c, own, false);
	UNTIL(p, script_coordinator(c) == own && simcluster_is_whole(c));
	expect_own_member(p);
	is_busy = true;
	for (unsigned i = 0; i < 3; i++)
		members[i] = simcluster_program(c, watch_own_member, i);
	script_spread(p, "g");
	for (unsigned i = 0; i < 6; i++)
		lead_with(p, "__consumer_offsets", c->home, (script_coordinator(c) + 1) % 3);
	is_busy = false;
	UNTIL(p, members[0]->is_done && members[1]->is_done && members[2]->is_done);
	expect_own_member(p);
	program_close(p);
	stat_after_a_move(p);
}

static void elect_in(struct program *p)
{
	MUST(p, !control(p, p->number, "elect in\n"));
}

/* The partitions change while `elect` is in flight. It succeeds, and has then elected the preferred
 * leader of every partition. */
static void elect_while_partitions_change(struct program *p)
{
	struct simcluster *c = p->c;

	script_make_topic(p, "in", 2);
	for (unsigned round = 0; round < 4; round++) {
		unsigned changed = round % 2, far = 0, first[2];
		struct program *elects;

		while (simcluster_is_controller(&c->fleet.v[far]))
			far++;
		for (unsigned i = 0; i < 2; i++) {
			first[i] = (script_leader(c, "in", i) + 1) % 3;
			prefer(p, "in", i, first[i], (first[i] + 1) % 3);
		}
		/* The commands are lost, and are sent again after the next change. */
		script_isolate(c, far, true);
		elects = simcluster_program(c, elect_in, far);
		program_sleep(p, 1000);
		script_isolate(c, far, false);
		MUST(p, !elects->is_done);
		prefer(p, "in", changed, first[changed], (first[changed] + 2) % 3);
		UNTIL(p, elects->is_done);
		for (unsigned i = 0; i < 2; i++)
			MUST(p, script_leader(c, "in", i) == first[i]);
	}
}

/* Returns Kafka's error code, or a negative errno. */
static int commit_for_kafka(struct program *p, unsigned broker, const char *group, int64_t offset)
{
	return simsocket_commit(p, &p->c->fleet.v[broker], group, "in", offset, 0);
}

/* Whether OffsetFetch would return this offset and leader epoch. */
static bool kafka_fetches(struct program *p, unsigned broker, const char *group, int64_t offset,
			  int32_t leader_epoch)
{
	struct simsocket *s = simsocket_open(p, &p->c->fleet.v[broker]);
	struct call *q = simsocket_begin(s, API_OFFSET_FETCH, 5), a;
	bool is_so;

	out_str(q, group);
	out_cnt(q, -1);
	simsocket_send(s);
	is_so = !simsocket_receive(s, CLUSTER_HEAL_US, &a) && !in_i32(&a) && in_cnt(&a) == 1 &&
		word_is(in_text(&a), "in") && in_cnt(&a) == 1 && !in_i32(&a) &&
		in_i64(&a) == offset && in_i32(&a) == leader_epoch;
	simsocket_close(s);
	return is_so;
}

/* The log loses its tail and the coordinator fails over. Two groups have the same offset, but only
 * the one that had read up to it is lowered. */
static void past_the_end_and_a_lost_tail(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned first, next, keeper;

	program_stop_syncing(p);
	script_make_topic(p, "in", 5);
	MUST(p, !program_config(p, program_mount(p), "in", "replication.factor=1\n"));
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "ahead"));
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "negative"));
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	UNTIL(p, script_coordinator(c) < c->cnt && simcluster_is_whole(c));
	first = script_coordinator(c);
	keeper = script_leader(c, "in", 0);
	MUST(p, first != keeper);
	MUST(p, !commit_for_kafka(p, first, "ahead", 3));
	MUST(p, !commit_for_kafka(p, keeper, "negative", -7));
	script_put(p, "in/0", "lost\nlost\nlost\n");
	MUST(p, !commit_for_kafka(p, first, "g", 3));
	simdisk_set_fate(c->fleet.v[keeper].sim, SIMDISK_LOSE);
	simcluster_kill(c, keeper, true);
	UNTIL(p, script_leader(c, "in", 0) == c->cnt);
	script_start(p, keeper);
	script_put(p, "in/0", "new\n");
	UNTIL(p, simcluster_is_whole(c));
	simcluster_kill(c, first, false);
	UNTIL(p, script_coordinator(c) < c->cnt && script_coordinator(c) != first);
	next = script_coordinator(c);
	UNTIL(p, kafka_fetches(p, next, "g", 0, -1));
	MUST(p, kafka_fetches(p, next, "ahead", 3, 0));
	MUST(p, kafka_fetches(p, next, "negative", -7, 0));
	script_start(p, first);
}

/* A mounted broker that catches up from a snapshot of the metadata learns which groups exist. */
static void groups_in_a_snapshot(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *one = &c->fleet.v[0], *away = &c->fleet.v[2];

	MUST(p, !program_make(p, one, NODE_GROUPS, "deleted"));
	script_isolate(c, 2, true);
	MUST(p, !program_make(p, one, NODE_GROUPS, "created"));
	MUST(p, !program_remove(p, one, NODE_GROUPS, "deleted"));
	/* The log is retained back to the second-newest snapshot. */
	for (unsigned i = 0; i < 10100; i++)
		MUST(p, !program_chmod(p, one, simcluster_topic(0), 0700 + i % 64));
	script_isolate(c, 2, false);
	UNTIL(p, c->seen.snapshots && simcluster_is_whole(c));
	MUST(p, program_open_at(p, away, NODE_GROUPS, "deleted/config", O_RDONLY) == -ENOENT);
	MUST(p, !program_open_at(p, away, NODE_GROUPS, "created/config", O_RDONLY));
	program_close(p);
}

/* ---- All scripts ---- */

static const struct script all[] = {
	BOTH(commit_at_the_last_coordinator, 3, "g"),
	BOTH(partition_that_is_away, 5, "g"),
	BOTH(lost_end_that_nobody_tells, 5, "g"),
	BOTH(coordinator_with_a_lagging_replica, 5, "g"),
	BOTH(old_watermark_of_a_new_leader, 3, "g"),
	SCRIPT(member_while_the_coordinator_moves, 3),
	SCRIPT(elect_while_partitions_change, 3),
	BOTH(groups_in_a_snapshot, 3, "g"),
	BOTH(past_the_end_and_a_lost_tail, 5, "g"),
	BOTH(lost_tail_and_a_lagging_replica, 3, "g"),
};

int main(int argc, char **argv)
{
	/* The last script is slow, so `make test` leaves it to the long run. */
	bool is_short = argc == 1 && getenv("TOPICFS_SHORT");

	return script_main(argc, argv, all, ARRAY_CNT(all) - is_short, NULL);
}
