/*
 * Known defects of others: what went wrong there is brought about here, step by step, on whole
 * brokers (tests/sim/lib/simcluster.h). Each is a function that has the defect's name. When its
 * script has ended, everything that was answered for must be on every mount and on every disk,
 * once.
 *
 *   known NAME [SEED]     prints the history of one
 */
#include "tests/sim/lib/simcluster.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>

/* The topic of the scripts: A, B and C keep it, and A leads. The other two of five brokers are
 * there for a quorum: what is done to the three keeps no change of the metadata waiting. */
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

/* Just after a change too few may be in sync. */
static void append(struct program *p, unsigned mount, unsigned number)
{
	script_append(p->c, T, mount, number);
	UNTIL(p, script_told(p->c, number) >= TOLD_REFUSED);
	if (is_written(p->c, number))
		return;
	program_sleep(p, 1000);
	append(p, mount, number);
}

/* Its leader has it as its last one, and nobody else. */
static void append_alone(struct program *p, unsigned mount, unsigned number, int64_t end)
{
	script_append(p->c, T, mount, number);
	UNTIL(p, script_end(p->c, T, mount) == end || script_told(p->c, number) == TOLD_REFUSED);
	if (script_end(p->c, T, mount) == end)
		return;
	program_sleep(p, 1000);
	append_alone(p, mount, number, end);
}

/* ---- KIP-101: logs are compared by epochs, and the watermark is no place to cut at ---- */

/* A follower has a committed record and does not know yet that it is committed. It starts again,
 * and the leader dies: whoever cuts to his watermark then leads without the record. */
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
	simcluster_kill(c, A, false);
	UNTIL(p, leader(c) == B);
	UNTIL(p, script_end(c, T, B) == 2);
}

/* All lose their power, and two of them the last record. If one of these led at once, it would take
 * another record in that place, and the logs would have the same length. */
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

/* ---- KIP-279: leaders change fast, and each has records that no other has ---- */

/* A and B both have an uncommitted record in the second place, of different epochs. B's epoch is
 * not in the log of A, who leads then: where it ended there says nothing of where B has to cut. */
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

/* ---- KIP-207: what was shown as the end stays there ---- */

/* B becomes leader with a watermark that has fallen behind what C has shown. C starts again, and
 * asks B where the end is, before B has heard of D, the fourth replica. */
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
	script_start(p, C);
	WHILE_MS(p, 200, !c->fleet.v[C].is_mounted || script_watermark(c, T, C) == 2);
	script_cut(c, d, B, false);
	UNTIL(p, c->fleet.v[C].is_mounted);
	script_read(p, T, C, 2);
}

/* ---- KAFKA-7164: a follower that has missed a leader ---- */

/* C follows A, is cut off, and hears of nothing until A leads again. In between B led, and A has
 * cut what only C has now. */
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

/* ---- KAFKA-10706: elections without a record ---- */

/* A comes back with a record that nobody has, after several leaders who have written nothing. That
 * is cut once, and the copies are the same then. */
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

/* A is the last one in sync that lives, and loses its power and what was acknowledged. It must not
 * lead before B is back, who has it all. */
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

/* B is killed, and of its last record a bit changes. It looks as if the record had never been
 * written whole; but A has told that it is committed, and dies before B can fetch it again. */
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

/* It is stopped for longer than its session lasts, each time a little later in its handling of an
 * append. Another one leads when it wakes, and the record must be there once. */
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

/* Somebody starts another broker with a number that is taken. It ends, and the first one does not
 * notice. */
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

/* The same while the first one is down, as for a restart: it is not taken for that one on a new
 * disk, since it is elsewhere. */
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

/* All three have the first record, and A alone is in sync. */
static void leave_a_alone(struct program *p)
{
	struct simcluster *c = p->c;

	MUST(p, !program_config(p, &c->fleet.v[A], simcluster_topic(T), "min.insync.replicas=1\n"));
	append(p, A, 1);
	simcluster_kill(c, B, false);
	simcluster_kill(c, C, false);
	UNTIL(p, !in_sync(c, B) && !in_sync(c, C));
}

/* It comes back with an empty disk: it must not lead, or the others would cut what they have. When
 * its old disk is there again nothing is lost. */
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

/* The old disk is given up, on the mount of the broker that has the empty one: another one leads.
 */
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
	/* It is refused where the partition changes meanwhile. */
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

/* Two of three have agreed on a topic. One of them is away, the other has lost its disk: with the
 * third, who has not heard of the topic, it must not be a majority. */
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

/* The old records are as long as the new ones. */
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

/* A broker that does not hear what became of its change asks for it again and again, and messages
 * come twice, also late: it is made once, and not again when it is deleted. */
static void mkdir_repeated_after_a_lost_answer(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *last = &c->fleet.v[2];
	struct program *maker;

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

/* Whoever changes something hears that all others know it, though any message may be lost and
 * nothing else happens that would be told. */
static void change_answered_though_messages_are_lost(struct program *p)
{
	simnet_set_faults(p->c->fleet.net, &(struct simnet_faults){ .lose = 10 });
	for (unsigned i = 0; i < 50; i++) {
		MUST(p, !program_mkdir(p, &p->c->fleet.v[i % 3], "heard"));
		MUST(p, !program_rmdir(p, &p->c->fleet.v[i % 3], "heard"));
	}
}

/* ---- KIP-266: calls that wait for several times their timeout ---- */

/* The partition that only the last broker keeps. */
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

/* To open a file is several requests, and each needs to know its end. */
static void kip_266_reader_of_a_broker_that_is_gone(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *first = &c->fleet.v[0];
	int64_t timeout_us = first->options.config.request_timeout_ms * 1000, since_us;
	const char *name;

	MUST(p, !program_open_at(p, first, NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !program_write(p, "create single num.partitions=3 replication.factor=1", 51));
	program_close(p);
	name = kept_by_last(c, "single");
	put(p, first, "single", name, "x\n");
	simcluster_kill(c, 2, false);
	since_us = c->fleet.now_us;
	MUST(p, program_open(p, first, "single", name, O_RDONLY) == -EHOSTUNREACH);
	MUST(p, c->fleet.now_us - since_us >= timeout_us);
	MUST(p, c->fleet.now_us - since_us < timeout_us + 1000000);
	/* It is there again as soon as the broker is. */
	script_start(p, 2);
	MUST(p, !program_open(p, first, "single", name, O_RDONLY));
	MUST(p, program_read(p, 0) == 2);
	program_close(p);
}

/* ---- Consumer groups ---- */

/* On the mount on which groups are read now. */
static void open_group(struct program *p, const char *path, int flags)
{
	for (unsigned i = 0;; i = (i + 1) % p->c->cnt) {
		struct fleet_broker *b = &p->c->fleet.v[i];

		if (b->is_mounted && !program_open_at(p, b, NODE_GROUPS, path, flags))
			return;
		program_sleep(p, 1000);
	}
}

/* The first record that the group is given is the sixth that was written. */
static void read_sixth(struct program *p)
{
	char path[40];

	snprintf(path, sizeof(path), "g%u/topics/kept-b", p->number);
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
	/* Just after the first group is made its coordinator is not there yet. */
	while (program_write(p, "kept-b 0 5\n", 11))
		program_sleep(p, 1000);
	MUST(p, !program_fsync(p));
	program_close(p);
}

/* Two groups have dealt with five records, of which a power loss of all who have them takes two.
 * is_far: their coordinator is not among those. */
static void lose_two_of_five(struct program *p, bool is_far)
{
	struct simcluster *c = p->c;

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

/* Three more come. The groups must be given all of them, also where the log is longer than it was
 * before somebody compares it with what is committed. */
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

/* The coordinator has no copy, and lives on. One group has a member who waits all the time. */
static void commit_ahead_of_a_log_that_is_elsewhere(struct program *p)
{
	lose_two_of_five(p, true);
	for (unsigned i = A; i <= C; i++)
		simcluster_start(p->c, i);
	append_three(p);
}

/* One group waits for records already, while nobody knows yet what the log has lost. */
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

/* ---- Clocks that differ ---- */

/* A dies before C hears that its record is stored, and C sends it again. To B, whose clock is
 * ahead, the records that it has look too old for that. */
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

/* ---- All of them ---- */

#define KNOWN(name, brokers)                                                                       \
	{                                                                                          \
#name, name, brokers                                                               \
	}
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
	KNOWN(commit_ahead_of_a_log_that_is_waited_for, 5),
	KNOWN(commit_ahead_of_a_log_that_is_elsewhere, 5),
	KNOWN(append_repeated_to_a_clock_that_is_ahead, 5),
};

/* A, B and C are who they should be, with five brokers. */
static void check_roles(struct simcluster *c)
{
	const struct metadata_partition *mp = &c->known.parts[T];

	if (c->cnt == ALL && (leader(c) != A || mp->replicas[0] != A + 1 ||
			      mp->replicas[1] != B + 1 || mp->replicas[2] != C + 1))
		simcluster_fail(c, "the replicas are others");
}

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), check_roles);
}
