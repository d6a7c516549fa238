/*
 * Reproduces known defects of other systems, step by step, in a cluster of complete brokers
 * (tests/sim/lib/simcluster.h). Each script is named after its defect. After a script, every
 * acknowledged record must be on every mount and every replica's disk exactly once.
 *
 *   known NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>

/*
 * The topic that the scripts use. A, B and C host its replicas, and A is the leader. The other two
 * brokers keep up the quorum, so that faults on A, B and C do not delay metadata changes.
 */
#define T 1U
enum { CONTROLLER, A, B, C, WITNESS, ALL };

static unsigned leader(const struct simcluster *c)
{
	return c->known.parts[T].leader - 1;
}

static bool nobody_leads(const struct simcluster *c)
{
	return !c->known.parts[T].leader;
}

static bool is_written(const struct simcluster *c, unsigned number)
{
	return script_told(c, number) == TOLD_WRITTEN;
}

static bool in_sync(struct simcluster *c, unsigned i)
{
	uint32_t version;

	return simcluster_is_insync(c, T, &c->fleet.v[i], &version);
}

static bool knows_dead(struct simcluster *c, unsigned i, unsigned dead)
{
	return !metadata_find_broker(simcluster_metadata_of(&c->fleet.v[i]), dead + 1)->is_live;
}

/* Appends a record, and retries because the ISR may be too small right after a change. */
static void append(struct program *p, unsigned mount, unsigned number)
{
	script_append(p->c, T, mount, number);
	UNTIL(p, script_told(p->c, number) >= TOLD_REFUSED);
	if (is_written(p->c, number))
		return;
	program_sleep(p, 1000);
	append(p, mount, number);
}

/* Appends a record that only the leader stores, as the last record of its log. */
static void append_alone(struct program *p, unsigned mount, unsigned number, int64_t end)
{
	script_append(p->c, T, mount, number);
	UNTIL(p, script_end(p->c, T, mount) == end || script_told(p->c, number) == TOLD_REFUSED);
	if (script_end(p->c, T, mount) == end)
		return;
	program_sleep(p, 1000);
	append_alone(p, mount, number, end);
}

/* ---- KIP-101: truncate by leader epoch, not to the high watermark ---- */

/*
 * A follower has a committed record, but does not know yet that it is committed. The follower
 * restarts and the leader crashes. If the follower truncated to its high watermark, it would become
 * the leader without the record.
 */
static void kip_101_truncated_to_the_watermark(struct program *p)
{
	struct simcluster *c = p->c;

	append(p, A, 1);
	script_append(c, T, A, 2);
	UNTIL(p, script_end(c, T, B) == 2);
	script_cut(c, A, B, true);
	UNTIL(p, script_watermark(c, T, A) == 2);
	MUST(p, script_watermark(c, T, B) == 1);
	script_read(p, T, A, 2);
	simcluster_kill(c, B, false);
	script_start(p, B);
	/* B must open its log while it is still a follower. */
	UNTIL(p, script_end(c, T, B) >= 0);
	simcluster_kill(c, A, false);
	UNTIL(p, leader(c) == B);
	UNTIL(p, script_end(c, T, B) == 2);
}

/*
 * All replicas lose power, and two of them lose the last record. If one of those two became the
 * leader immediately, it would accept a different record at that offset. The logs would diverge but
 * have the same length.
 */
static void kip_101_diverged_after_a_restart(struct program *p)
{
	struct simcluster *c = p->c;

	append(p, A, 1);
	append(p, A, 2);
	for (unsigned i = A; i <= C; i++) {
		simdisk_set_fate(c->fleet.v[i].sim, i == C ? SIMDISK_KEEP : SIMDISK_LOSE);
		simcluster_kill(c, i, true);
	}
	script_start(p, A);
	script_start(p, B);
	UNTIL(p, script_end(c, T, A) >= 0 && script_end(c, T, B) >= 0);
	MUST(p, script_end(c, T, A) < 2 && script_end(c, T, B) < 2);
	script_append(c, T, A, 3);
	UNTIL(p, nobody_leads(c));
	WHILE_MS(p, 3000, nobody_leads(c) && !is_written(c, 3));
	script_start(p, C);
	UNTIL(p, leader(c) == C);
	MUST(p, script_end(c, T, C) == 2);
	UNTIL(p, in_sync(c, A) && in_sync(c, B));
	append(p, A, 4);
}

/* ---- KIP-279: fast leader changes, each leaving unreplicated records ---- */

/*
 * A and B each have an uncommitted second record, from different epochs. A becomes the leader, and
 * its log does not contain B's epoch. The end of that epoch on A therefore does not show where B
 * must truncate.
 */
static void kip_279_fast_changes_of_leaders(struct program *p)
{
	struct simcluster *c = p->c;

	append(p, A, 1);
	simcluster_kill(c, C, false);
	UNTIL(p, !in_sync(c, C));
	script_cut(c, A, B, true);
	script_cut(c, B, A, true);
	append_alone(p, A, 2, 2);
	simcluster_kill(c, A, false);
	UNTIL(p, leader(c) == B);
	script_start(p, A);
	append_alone(p, B, 3, 2);
	simcluster_kill(c, B, false);
	UNTIL(p, leader(c) == A);
	UNTIL(p, script_end(c, T, A) == 2);
	script_start(p, B);
	UNTIL(p, script_end(c, T, B) == 2);
}

/* ---- KIP-207: a reported end offset never decreases ---- */

/*
 * B becomes the leader with a high watermark below the end that C has shown. C restarts and asks B
 * for the end offset before B has heard from D, the fourth replica.
 */
static void kip_207_ends_that_go_back(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned d;

	MUST(p, !program_config(p, &c->fleet.v[A], simcluster_topic(T), "replication.factor=4\n"));
	UNTIL(p, c->known.parts[T].replica_cnt == 4 && simcluster_is_whole(c));
	d = c->known.parts[T].replicas[3] - 1;
	append(p, A, 1);
	script_append(c, T, A, 2);
	UNTIL(p, script_end(c, T, B) == 2);
	script_cut(c, A, B, true);
	script_cut(c, d, B, true);
	UNTIL(p, script_watermark(c, T, C) == 2);
	script_read(p, T, C, 2);
	simcluster_kill(c, A, false);
	UNTIL(p, leader(c) == B && !in_sync(c, A));
	MUST(p, script_watermark(c, T, B) == 1);
	simcluster_kill(c, C, false);
	/* Without its saved high watermark, C depends on what B reports. */
	MUST(p, !disk_unlink(simdisk_disk(c->fleet.v[C].sim), "watermarks"));
	script_start(p, C);
	WHILE_MS(p, 200, !c->fleet.v[C].is_mounted || script_watermark(c, T, C) == 2);
	script_cut(c, d, B, false);
	UNTIL(p, c->fleet.v[C].is_mounted);
	script_read(p, T, C, 2);
}

/* ---- KAFKA-7164: a follower that has missed a leader change ---- */

/*
 * C follows A, and is isolated until A is the leader again. In between, B was the leader, and A
 * truncated a record that now only C has.
 */
static void kafka_7164_missed_change_of_leaders(struct program *p)
{
	struct simcluster *c = p->c;

	append(p, A, 1);
	script_cut(c, A, B, true);
	script_append(c, T, A, 2);
	UNTIL(p, script_end(c, T, C) == 2);
	MUST(p, script_end(c, T, B) == 1);
	script_isolate(c, C, true);
	simcluster_kill(c, A, false);
	UNTIL(p, leader(c) == B);
	script_cut(c, A, B, false);
	script_start(p, A);
	UNTIL(p, in_sync(c, A) && !in_sync(c, C));
	append(p, B, 3);
	simcluster_kill(c, B, false);
	UNTIL(p, leader(c) == A);
	MUST(p, script_end(c, T, A) == 2 && script_end(c, T, C) == 2);
	script_isolate(c, C, false);
}

/* ---- KAFKA-10706: epochs without records ---- */

/*
 * A returns with an unreplicated record after several leaders that wrote nothing. A must truncate
 * the record once, and the replicas must then be identical.
 */
static void kafka_10706_epochs_without_records(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned was;

	append(p, A, 1);
	script_cut(c, A, B, true);
	script_cut(c, A, C, true);
	append_alone(p, A, 2, 2);
	simcluster_kill(c, A, false);
	UNTIL(p, leader(c) == B);
	for (unsigned i = 0; i < 4; i++) {
		UNTIL(p, in_sync(c, B) && in_sync(c, C) && !nobody_leads(c));
		was = leader(c);
		simcluster_kill(c, was, false);
		UNTIL(p, !nobody_leads(c) && leader(c) != was);
		script_start(p, was);
	}
	script_cut(c, A, B, false);
	script_cut(c, A, C, false);
	script_start(p, A);
	UNTIL(p, in_sync(c, A) && in_sync(c, B) && in_sync(c, C));
	MUST(p, c->seen.truncated == 1);
	append(p, A, 3);
}

/* ---- KIP-966: the last replica standing ---- */

/*
 * A is the last live in-sync replica, and loses acknowledged records in a power loss. It must not
 * become the leader before B, which has all records, returns.
 */
static void kip_966_last_replica_standing(struct program *p)
{
	struct simcluster *c = p->c;

	simcluster_kill(c, C, false);
	UNTIL(p, !in_sync(c, C));
	append(p, A, 1);
	simcluster_kill(c, B, false);
	UNTIL(p, knows_dead(c, A, B));
	script_append(c, T, A, 2);
	UNTIL(p, script_told(c, 2) == TOLD_REFUSED);
	simdisk_set_fate(c->fleet.v[A].sim, SIMDISK_LOSE);
	simcluster_kill(c, A, true);
	script_start(p, A);
	script_start(p, C);
	UNTIL(p, script_end(c, T, A) == 0);
	WHILE_MS(p, 3000, nobody_leads(c));
	script_start(p, B);
	UNTIL(p, leader(c) == B);
	append(p, B, 3);
}

/* ---- A bit flip on a replica that becomes leader ---- */

static int take_values(void *ctx, const char *name)
{
	if (strstr(name, ".data"))
		snprintf(ctx, 80, "%s-0/%s", simcluster_topic(T), name);
	return 0;
}

/*
 * B is killed, and a bit flips in its last record, which now looks like a torn write. But A has
 * acknowledged that record, and crashes before B can fetch it again.
 */
static void bit_flip_on_a_replica_that_leads(struct program *p)
{
	struct simcluster *c = p->c;
	struct simdisk *disk = c->fleet.v[B].sim;
	char path[80] = "";

	simcluster_kill(c, C, false);
	UNTIL(p, !in_sync(c, C));
	append(p, A, 1);
	append(p, A, 2);
	simcluster_kill(c, B, false);
	MUST(p, !disk_list(simdisk_disk(disk), "kept-b-0", take_values, path) && *path);
	simdisk_flip(disk, path, CLUSTER_LINE + 4, 1);
	script_cut(c, A, B, true);
	script_start(p, B);
	UNTIL(p, script_end(c, T, B) >= 0);
	simcluster_kill(c, A, false);
	WHILE_MS(p, 2000, leader(c) != B || script_end(c, T, B) == 2);
	script_cut(c, A, B, false);
	script_start(p, A);
	append(p, A, 3);
	script_read(p, T, A, 3);
}

/* ---- A leader that was paused ---- */

/*
 * The leader is paused for longer than its session timeout, each time a little later in its
 * handling of an append. Another broker is the leader when it resumes. The record must be stored
 * exactly once.
 */
static void leader_paused_with_an_append_in_hand(struct program *p)
{
	struct simcluster *c = p->c;

	append(p, A, 1);
	for (unsigned i = 1; i <= 8; i++) {
		unsigned was = leader(c);

		fleet_hold(&c->fleet.v[was], i, 3 * SCRIPT_SESSION_MS * 1000);
		script_append(c, T, was, 2 * i);
		UNTIL(p, !nobody_leads(c) && leader(c) != was);
		append(p, leader(c), 2 * i + 1);
		UNTIL(p, is_written(c, 2 * i));
		UNTIL(p, in_sync(c, was));
	}
}

/* ---- Identity ---- */

/* A second broker starts with a node ID that is in use. It exits, and the first is unaffected. */
static void two_brokers_with_one_number(struct program *p)
{
	static const char sentence[] = "another broker with node ID 2 is running";
	struct simcluster *c = p->c;
	struct fleet_broker *second = &c->fleet.v[ALL];
	uint64_t incarnation = c->known.incarnations[A];

	append(p, A, 1);
	second->options.node = A + 1;
	fleet_start(second);
	append(p, A, 2);
	UNTIL(p, !second->is_up);
	MUST(p, second->status);
	MUST(p, memmem(c->history.data, c->history.len, sentence, strlen(sentence)));
	MUST(p, c->known.incarnations[A] == incarnation && leader(c) == A);
	append(p, A, 3);
}

/*
 * A second broker starts while the first is down for a restart. Its address differs, so it must not
 * be mistaken for the first broker with a new disk.
 */
static void second_broker_while_the_first_restarts(struct program *p)
{
	static const char sentence[] = "another broker with node ID 2 belongs to this cluster, at ";
	struct simcluster *c = p->c;
	struct fleet_broker *second = &c->fleet.v[ALL];

	append(p, A, 1);
	simcluster_end(c, A);
	UNTIL(p, !c->fleet.v[A].is_up);
	second->options.node = A + 1;
	fleet_start(second);
	UNTIL(p, !second->is_up);
	MUST(p, second->status);
	MUST(p, memmem(c->history.data, c->history.len, sentence, strlen(sentence)));
	script_start(p, A);
	UNTIL(p, leader(c) == A && in_sync(c, B) && in_sync(c, C));
	append(p, A, 2);
}

/* Replicates the first record to all three brokers, and then leaves only A in the ISR. */
static void leave_a_alone(struct program *p)
{
	struct simcluster *c = p->c;

	MUST(p, !program_config(p, &c->fleet.v[A], simcluster_topic(T), "min.insync.replicas=1\n"));
	append(p, A, 1);
	simcluster_kill(c, B, false);
	simcluster_kill(c, C, false);
	UNTIL(p, !in_sync(c, B) && !in_sync(c, C));
}

/*
 * The last in-sync replica returns with an empty disk. It must not become the leader, or the other
 * replicas would truncate their logs. When its old disk is restored, nothing is lost.
 */
static void empty_disk_of_the_last_in_sync(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *a = &c->fleet.v[A];
	struct simdisk *old = a->sim;

	leave_a_alone(p);
	append(p, A, 2);
	simcluster_kill(c, A, false);
	script_start(p, B);
	a->sim = simdisk_new(1);
	for (unsigned life = 0; life < 3; life++) {
		script_start(p, A);
		WHILE_MS(p, 2000, nobody_leads(c) && script_end(c, T, B) == 1);
		simcluster_kill(c, A, life == 1);
	}
	simdisk_free(a->sim);
	a->sim = old;
	script_start(p, A);
	script_start(p, C);
	UNTIL(p, leader(c) == A);
	append(p, A, 3);
}

/* The operator runs `elect` on the broker with the empty disk. Another broker must be elected. */
static void elect_beside_an_empty_disk(struct program *p)
{
	static const char command[] = "elect kept-b\n";
	struct simcluster *c = p->c;

	leave_a_alone(p);
	simcluster_kill(c, A, false);
	script_start(p, B);
	simcluster_wipe(c, A);
	script_start(p, A);
	UNTIL(p, c->fleet.v[A].is_mounted);
	MUST(p, !program_open_at(p, &c->fleet.v[A], NODE_CLUSTER, "control", O_WRONLY));
	/* The command fails if the partition changes concurrently. */
	while (program_write(p, command, strlen(command)))
		program_sleep(p, 1000);
	program_close(p);
	UNTIL(p, leader(c) == B);
	append(p, B, 2);
	script_start(p, C);
}

static bool has_topic(struct simcluster *c, unsigned i, const char *name)
{
	const struct metadata *md = simcluster_metadata_of(&c->fleet.v[i]);

	return md && metadata_find_topic(md, name);
}

/*
 * Two of three voters have committed a topic. Then one goes down and the other loses its disk. The
 * wiped voter must not form a majority with the third, which has never heard of the topic.
 */
static void wiped_voter_votes_again(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned elected;

	script_isolate(c, 2, true);
	UNTIL(p, !c->known.incarnations[2]);
	MUST(p, !program_mkdir(p, &c->fleet.v[0], "made"));
	simcluster_kill(c, 0, false);
	simcluster_kill(c, 1, true);
	simcluster_wipe(c, 1);
	script_isolate(c, 2, false);
	elected = c->seen.elected;
	simcluster_start(c, 1);
	WHILE_MS(p, 5000, c->seen.elected == elected);
	script_start(p, 0);
	UNTIL(p, has_topic(c, 1, "made") && has_topic(c, 2, "made"));
}

/* ---- Topics ---- */

static void put(struct program *p, struct fleet_broker *b, const char *topic, const char *name,
		const char *text)
{
	MUST(p, !program_open(p, b, topic, name, O_WRONLY));
	MUST(p, !program_write(p, text, strlen(text)));
	program_close(p);
}

/* A topic is recreated while a replica is down. The old and new records have the same length. */
static void topic_made_again_while_a_replica_was_away(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *first = &c->fleet.v[0], *last = &c->fleet.v[2];

	MUST(p, !program_mkdir(p, first, "again"));
	put(p, first, "again", "0", "old\n");
	simcluster_kill(c, 2, false);
	UNTIL(p, !c->known.incarnations[2]);
	MUST(p, !program_rmdir(p, first, "again"));
	MUST(p, !program_mkdir(p, first, "again"));
	put(p, first, "again", "0", "new\n");
	script_start(p, 2);
	UNTIL(p, last->is_mounted);
	MUST(p, !program_open(p, last, "again", "0", O_RDONLY));
	while (!program_read(p, 0))
		program_sleep(p, 100);
	MUST(p, p->len == 4 && !memcmp(p->data, "new\n", 4));
	program_close(p);
}

static void make_late(struct program *p)
{
	MUST(p, !program_mkdir(p, &p->c->fleet.v[2], "late"));
}

/*
 * A broker that gets no response retries its metadata change, and messages are duplicated and
 * delayed. The topic must be created once, and must not reappear after it is deleted.
 */
static void mkdir_repeated_after_a_lost_answer(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *last = &c->fleet.v[2];
	struct program *maker;

	/* A topic in the trash keeps its ID, which would also reject the duplicate. */
	script_set(p, "trash.retention.ms", 0);
	script_cut(c, 0, 2, true);
	maker = simcluster_program(c, make_late, 0);
	program_sleep(p, 1500000);
	MUST(p, !maker->is_done);
	script_cut(c, 0, 2, false);
	UNTIL(p, maker->is_done);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .twice = 1, .overtake = 2 });
	for (unsigned i = 0; i < 50; i++) {
		MUST(p, !program_rmdir(p, last, "late"));
		MUST(p, !program_mkdir(p, last, "late"));
	}
	MUST(p, !program_rmdir(p, last, "late"));
	program_sleep(p, 1000000);
	for (unsigned i = 0; i < 3; i++)
		MUST(p, !has_topic(c, i, "late"));
}

/*
 * A change is acknowledged once all brokers have it. That must happen even if messages are lost and
 * no later change triggers another notification.
 */
static void change_answered_though_messages_are_lost(struct program *p)
{
	simnet_set_faults(p->c->fleet.net, &(struct simnet_faults){ .lose = 10 });
	for (unsigned i = 0; i < 50; i++) {
		MUST(p, !program_mkdir(p, &p->c->fleet.v[i % 3], "heard"));
		MUST(p, !program_rmdir(p, &p->c->fleet.v[i % 3], "heard"));
	}
}

/* ---- KIP-266: calls that wait for several times their timeout ---- */

/* Returns the name of the partition whose only replica is on the last broker. */
static const char *kept_by_last(struct simcluster *c, const char *topic)
{
	static const char *const names[] = { "0", "1", "2" };
	const struct metadata *md = simcluster_metadata_of(&c->fleet.v[0]);
	const struct metadata_topic *mt = metadata_find_topic(md, topic);

	for (uint32_t i = 0; i < ARRAY_CNT(names); i++)
		if (mt->partitions[i].replicas[0] == c->cnt)
			return names[i];
	simcluster_fail(c, "broker %u keeps nothing of %s", c->cnt, topic);
}

/* An open takes several requests that each need the end offset. They must share one timeout. */
static void kip_266_reader_of_a_broker_that_is_gone(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *first = &c->fleet.v[0];
	int64_t timeout_us = first->options.config.request_timeout_ms * 1000, since_us;
	const char *name;

	MUST(p, !program_open_at(p, first, NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !program_write(p, "create single num.partitions=3 replication.factor=1\n", 52));
	program_close(p);
	name = kept_by_last(c, "single");
	put(p, first, "single", name, "x\n");
	simcluster_kill(c, 2, false);
	since_us = c->fleet.now_us;
	MUST(p, program_open(p, first, "single", name, O_RDONLY) == -EHOSTUNREACH);
	MUST(p, c->fleet.now_us - since_us >= timeout_us);
	MUST(p, c->fleet.now_us - since_us < timeout_us + 1000000);
	/* The partition is available as soon as its broker returns. */
	script_start(p, 2);
	MUST(p, !program_open(p, first, "single", name, O_RDONLY));
	MUST(p, program_read(p, 0) == 2);
	program_close(p);
}

/* ---- Consumer groups ---- */

/* Opens a group's file on any mount that can serve it now. */
static void open_group(struct program *p, const char *path, int flags)
{
	for (unsigned i = 0;; i = (i + 1) % p->c->cnt) {
		struct fleet_broker *b = &p->c->fleet.v[i];

		if (b->is_mounted && !program_open_at(p, b, NODE_GROUPS, path, flags))
			return;
		program_sleep(p, 1000);
	}
}

/* Checks that the first record that the group receives is the sixth that was written. */
static void read_sixth(struct program *p)
{
	char path[40];

	snprintf(path, sizeof(path), "g%u/topics/kept-b@commit=next-read", p->number);
	for (open_group(p, path, O_RDONLY); program_read(p, 0) <= 0; open_group(p, path, O_RDONLY))
		program_close(p);
	MUST(p, !memcmp(p->data + 3, "00006\n", 6));
	program_close(p);
}

static void commit_five(struct program *p, unsigned group)
{
	char path[20];

	snprintf(path, sizeof(path), "g%u", group);
	MUST(p, !program_make(p, &p->c->fleet.v[A], NODE_GROUPS, path));
	snprintf(path, sizeof(path), "g%u/commit", group);
	open_group(p, path, O_WRONLY);
	/* The coordinator is not available right after the first group is created. */
	while (program_write(p, "kept-b 0 5\n", 11))
		program_sleep(p, 1000);
	MUST(p, !program_fsync(p));
	program_close(p);
}

/*
 * Two groups have committed five records, and a power loss on all replicas loses the last two. If
 * is_far is set, the coordinator is not one of those replicas.
 */
static void lose_two_of_five(struct program *p, bool is_far)
{
	struct simcluster *c = p->c;

	/* The topic syncs until then. */
	UNTIL(p, !c->known.parts[T].slack);
	if (!is_far) {
		simcluster_kill(c, CONTROLLER, false);
		UNTIL(p, !c->known.incarnations[CONTROLLER]);
	}
	for (unsigned n = 1; n <= 3; n++)
		append(p, A, n);
	MUST(p, !program_open(p, &c->fleet.v[A], simcluster_topic(T), "0", O_WRONLY));
	MUST(p, !program_fsync(p));
	program_close(p);
	append(p, A, 4);
	append(p, A, 5);
	commit_five(p, 0);
	commit_five(p, 1);
	if (is_far) {
		struct program *waits = simcluster_program(c, read_sixth, 0);

		UNTIL(p, waits->asking == ASKING_SENT && waits->op == FUSE_READ);
		program_sleep(p, 10000);
	}
	for (unsigned i = A; i <= C; i++) {
		simdisk_set_fate(c->fleet.v[i].sim, SIMDISK_LOSE);
		simcluster_kill(c, i, true);
	}
	simcluster_on_blackout(c);
}

/*
 * Appends three more records. The groups must receive all three, even if the log has grown past its
 * old end before the coordinator compares it with the committed offset.
 */
static void append_three(struct program *p)
{
	UNTIL(p, script_end(p->c, T, A) >= 0);
	MUST(p, script_end(p->c, T, A) == 3);
	for (unsigned n = 6; n <= 8; n++)
		append(p, A, n);
	simcluster_program(p->c, read_sixth, 1);
}

static void commit_ahead_of_a_log_that_grew_again(struct program *p)
{
	lose_two_of_five(p, false);
	for (unsigned i = A; i <= C; i++)
		simcluster_start(p->c, i);
	append_three(p);
}

/*
 * The coordinator has no replica and stays up. One group has a member that is blocked throughout.
 */
static void commit_ahead_of_a_log_that_is_elsewhere(struct program *p)
{
	lose_two_of_five(p, true);
	for (unsigned i = A; i <= C; i++)
		simcluster_start(p->c, i);
	append_three(p);
}

/* The second group has no reader, so only a later coordinator with a replica checks its offset. */
static void commit_ahead_of_a_log_that_grew_before_a_failover(struct program *p)
{
	struct simcluster *c = p->c;

	lose_two_of_five(p, true);
	for (unsigned i = A; i <= C; i++)
		simcluster_start(c, i);
	UNTIL(p, script_end(c, T, A) >= 0);
	for (unsigned n = 6; n <= 8; n++)
		append(p, A, n);
	program_sleep(p, 1000000);
	MUST(p, script_coordinator(c) == CONTROLLER);
	simcluster_kill(c, CONTROLLER, false);
	UNTIL(p, script_coordinator(c) >= A && script_coordinator(c) <= C);
	simcluster_program(c, read_sixth, 1);
}

/* One group is already waiting for records before the loss is detected. */
static void commit_ahead_of_a_log_that_is_waited_for(struct program *p)
{
	struct program *waits;

	lose_two_of_five(p, false);
	simcluster_start(p->c, A);
	script_start(p, B);
	waits = simcluster_program(p->c, read_sixth, 0);
	UNTIL(p, waits->asking == ASKING_SENT && waits->op == FUSE_READ);
	script_start(p, C);
	append_three(p);
}

/* ---- Clock skew ---- */

/*
 * A crashes before C gets the acknowledgment for its record, so C retries. The clock of the new
 * leader B is ahead, which makes its records look too old to be checked for duplicates.
 */
static void append_repeated_to_a_clock_that_is_ahead(struct program *p)
{
	struct simcluster *c = p->c;

	append(p, A, 1);
	c->fleet.v[B].m.ahead_us += 5 * 60000000LL;
	script_cut(c, A, C, true);
	script_append(c, T, C, 2);
	UNTIL(p, script_end(c, T, B) == 2);
	MUST(p, !is_written(c, 2));
	simcluster_kill(c, A, false);
	UNTIL(p, is_written(c, 2));
	MUST(p, leader(c) == B && script_end(c, T, B) == 2);
}

/* ---- All scripts ---- */

#define KNOWN(name, brokers) { #name, name, brokers }
static const struct script all[] = {
	KNOWN(kip_101_truncated_to_the_watermark, 5),
	KNOWN(kip_101_diverged_after_a_restart, 5),
	KNOWN(kip_279_fast_changes_of_leaders, 5),
	KNOWN(kip_207_ends_that_go_back, 5),
	KNOWN(kafka_7164_missed_change_of_leaders, 5),
	KNOWN(kafka_10706_epochs_without_records, 5),
	KNOWN(kip_966_last_replica_standing, 5),
	KNOWN(bit_flip_on_a_replica_that_leads, 5),
	KNOWN(leader_paused_with_an_append_in_hand, 5),
	KNOWN(two_brokers_with_one_number, 5),
	KNOWN(second_broker_while_the_first_restarts, 5),
	KNOWN(empty_disk_of_the_last_in_sync, 5),
	KNOWN(elect_beside_an_empty_disk, 5),
	KNOWN(wiped_voter_votes_again, 3),
	KNOWN(topic_made_again_while_a_replica_was_away, 3),
	KNOWN(mkdir_repeated_after_a_lost_answer, 3),
	KNOWN(change_answered_though_messages_are_lost, 3),
	KNOWN(kip_266_reader_of_a_broker_that_is_gone, 3),
	KNOWN(commit_ahead_of_a_log_that_grew_again, 5),
	KNOWN(commit_ahead_of_a_log_that_grew_before_a_failover, 5),
	KNOWN(commit_ahead_of_a_log_that_is_waited_for, 5),
	KNOWN(commit_ahead_of_a_log_that_is_elsewhere, 5),
	KNOWN(append_repeated_to_a_clock_that_is_ahead, 5),
};

/* Turns off syncing, as in Kafka. With five brokers, checks the roles of A, B and C. */
static void check_roles(struct simcluster *c)
{
	const uint32_t *v = c->known.parts[T].replicas;

	simcluster_stop_syncing(c);
	if (c->cnt == ALL && (leader(c) != A || v[0] != A + 1 || v[1] != B + 1 || v[2] != C + 1))
		simcluster_fail(c, "the replicas are others");
}

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), check_roles);
}
