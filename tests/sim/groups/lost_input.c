/*
 * A group's input loses records that were already read, and new records take their offsets. The
 * group must not skip the new records. Other scripts cut the power of the offsets topic.
 *
 *   lost_input NAME [SEED]      prints the history of one script
 */
#include "tests/sim/kafka/simsocket.h"
#include "tests/sim/lib/simcluster.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define OLD "old0\nold1\nold2\n"
#define NEW "new0\nnew1\nnew2\nnew3\nnew4\n"

/* The input's only replica is not on the coordinator. */
static void set_up(struct program *p, const char *settings)
{
	struct simcluster *c = p->c;

	script_make_topic(p, "in", 5);
	MUST(p, !program_config(p, program_mount(p), "in", "replication.factor=1\n"));
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	UNTIL(p, script_coordinator(c) < c->cnt && simcluster_is_whole(c));
	MUST(p, script_coordinator(c) != script_leader(c, "in", 0));
	MUST(p, program_tell(p, NODE_GROUPS, "g/config", settings) >= 0);
	script_put(p, "in/0", OLD);
}

static void open_file(struct program *p, const char *path, int flags)
{
	MUST(p, !program_open_at(p, &p->c->fleet.v[script_coordinator(p->c)], NODE_GROUPS, path,
				 flags));
}

static void cut_power(struct simcluster *c, unsigned idx)
{
	simdisk_set_fate(c->fleet.v[idx].sim, SIMDISK_LOSE);
	simcluster_kill(c, idx, true);
}

static void replace_input(struct program *p)
{
	unsigned leader = script_leader(p->c, "in", 0);
	struct fleet_broker *mount = p->b;
	struct open_file file = program_put_aside(p);

	cut_power(p->c, leader);
	UNTIL(p, script_leader(p->c, "in", 0) == p->c->cnt);
	script_start(p, leader);
	script_put(p, "in/0", NEW);
	UNTIL(p, simcluster_is_whole(p->c));
	p->b = mount;
	p->life = mount->lives;
	program_take_up(p, &file);
}

static bool reads(struct program *p, uint64_t pos, const char *text)
{
	return program_read(p, pos) == (int)strlen(text) && !memcmp(p->data, text, strlen(text));
}

static bool has_committed(struct program *p, const char *offset)
{
	char text[64];

	UNTIL(p, program_look(p, NODE_GROUPS, "g/offsets/in/0", 0, text, sizeof(text)) >= 0);
	return !strcmp(text, offset);
}

static void read_and_lose(struct program *p, const char *settings)
{
	set_up(p, settings);
	open_file(p, "g/topics/in", O_RDONLY);
	MUST(p, reads(p, 0, OLD));
	replace_input(p);
}

static void a_stream_moves_back(struct program *p)
{
	read_and_lose(p, program_rnd(p, 4) ? "commit=next-read\n" : "commit=on-read\n");
	MUST(p, reads(p, strlen(OLD), NEW));
	program_close(p);
}

static void a_manual_commit_fails(struct program *p)
{
	read_and_lose(p, "commit=manual\n");
	for (unsigned i = 0; i < 2; i++)
		MUST(p, program_tell(p, NODE_GROUPS, "g/commit", "in 0 3\n") == -ESTALE);
	MUST(p, reads(p, strlen(OLD), NEW));
	MUST(p, program_tell(p, NODE_GROUPS, "g/commit", "in 0 5\n") >= 0);
	MUST(p, has_committed(p, "5\n"));
	program_close(p);
}

/* The next coordinator learns the epoch of the last read from the member's mount. */
static void commit_after_a_failover(struct program *p, bool reads_ahead)
{
	struct simcluster *c = p->c;
	unsigned coordinator, leader;
	struct fleet_broker *mount;
	struct open_file file;

	set_up(p, "commit=manual\n");
	coordinator = script_coordinator(c);
	leader = script_leader(c, "in", 0);
	for (mount = c->fleet.v; mount->idx == coordinator || mount->idx == leader;)
		mount++;
	MUST(p, !program_open_at(p, mount, NODE_GROUPS, "g/topics/in", O_RDONLY));
	MUST(p, reads(p, 0, OLD));
	replace_input(p);
	MUST(p, !reads_ahead || reads(p, strlen(OLD), NEW));
	file = program_put_aside(p);
	simcluster_kill(c, coordinator, false);
	UNTIL(p, script_coordinator(c) < c->cnt && script_coordinator(c) != coordinator);
	script_start(p, coordinator);
	UNTIL(p, simcluster_is_whole(c));
	p->b = mount;
	p->life = mount->lives;
	program_take_up(p, &file);
	MUST(p, program_tell(p, NODE_GROUPS, "g/commit", "in 0 3\n") == -ESTALE);
	MUST(p, reads_ahead || reads(p, strlen(OLD), NEW));
	MUST(p, program_tell(p, NODE_GROUPS, "g/commit", "in 0 5\n") >= 0);
	program_close(p);
}

static void a_manual_commit_fails_after_a_failover(struct program *p)
{
	commit_after_a_failover(p, false);
}

static void a_known_loss_survives_a_failover(struct program *p)
{
	commit_after_a_failover(p, true);
}

static void a_commit_fails_after_reading_ahead(struct program *p)
{
	read_and_lose(p, "commit=manual\n");
	MUST(p, reads(p, strlen(OLD), NEW));
	MUST(p, program_tell(p, NODE_GROUPS, "g/commit", "in 0 3\n") == -ESTALE);
	MUST(p, program_tell(p, NODE_GROUPS, "g/commit", "in 0 5\n") >= 0);
	program_close(p);
}

static void a_kafka_commit_is_lowered(struct program *p)
{
	int64_t offset = program_rnd(p, 2) ? 3 : 9;
	int32_t epoch;

	set_up(p, "commit=manual\n");
	epoch = metadata_find_topic(script_metadata(p->c), "in")->partitions[0].epoch;
	replace_input(p);
	MUST(p, !simsocket_commit(p, program_mount(p), "g", "in", offset, epoch));
	/* The last mount that was used may be the one that lost power. */
	open_file(p, "g/config", O_RDONLY);
	program_close(p);
	MUST(p, has_committed(p, "0\n"));
}

static bool is_feeding;
static unsigned feeder_cnt;

static void feed(struct program *p)
{
	while (is_feeding) {
		struct fleet_broker *b = program_mount(p);

		if (!b || program_open(p, b, "in", "0", O_WRONLY)) {
			program_sleep(p, 200);
			continue;
		}
		while (is_feeding && !program_write(p, "new\n", 4))
			continue;
		program_close(p);
	}
	feeder_cnt--;
}

/* The writers never pause, so the coordinator's replica is always ahead of its high watermark. */
static void lose_and_join(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *b;
	char text[32];

	UNTIL(p, script_coordinator(c) < c->cnt && simcluster_is_whole(c));
	MUST(p, !program_open(p, program_mount(p), "in", "0", O_WRONLY) && !program_fsync(p));
	program_close(p);
	snprintf(text, sizeof(text), "\"offset\":%lld,", (long long)script_end_of(c, "in", 0, 0));
	script_put(p, "in/0", OLD);
	MUST(p, program_tell(p, NODE_GROUPS, "g/seek", "in 0 latest\n") >= 0);
	for (unsigned i = 0; i < c->cnt; i++)
		cut_power(c, i);
	is_feeding = true;
	for (; feeder_cnt < 8; feeder_cnt++)
		simcluster_program(c, feed, 0);
	for (unsigned i = 0; i < c->cnt; i++) {
		program_sleep(p, (int64_t)program_rnd(p, 200000));
		simcluster_start(c, i);
	}
	UNTIL(p, (b = program_mount(p)) &&
			 !program_open_at(p, b, NODE_GROUPS, "g/topics/in.json", O_RDONLY) &&
			 program_read(p, 0) > 0);
	is_feeding = false;
	MUST(p, memmem(p->data, p->len, text, strlen(text)));
	program_close(p);
	UNTIL(p, !feeder_cnt);
}

static void a_new_member_moves_back(struct program *p)
{
	script_make_topic(p, "in", 1);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	MUST(p, program_tell(p, NODE_GROUPS, "g/config", "commit=manual\n") >= 0);
	for (unsigned round = 0; round < 16; round++)
		lose_and_join(p);
}

static bool is_committing;

static void transact(struct program *p)
{
	struct fleet_broker *coordinator = &p->c->fleet.v[p->number];

	MUST(p, !program_make(p, coordinator, NODE_TRANSACTIONS, "x"));
	MUST(p, !program_open_at(p, coordinator, NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !program_write(p, "begin", 5));
	MUST(p, program_tell(p, NODE_TRANSACTIONS, "x/offsets/g", "in 0 3\n") >= 0);
	is_committing = true;
	if (!program_write(p, "commit", 6))
		program_close(p);
}

/* The coordinator is killed during the commit, which another one may then complete. */
static void a_transaction_is_lowered(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned coordinator, leader;

	set_up(p, "commit=manual\n");
	coordinator = script_coordinator(c);
	leader = script_leader(c, "in", 0);
	is_committing = false;
	simcluster_program(c, transact, coordinator);
	while (!is_committing)
		program_sleep(p, 20);
	program_sleep(p, 500 + (int64_t)program_rnd(p, 2000));
	simcluster_kill(c, coordinator, false);
	cut_power(c, leader);
	script_start(p, leader);
	script_put(p, "in/0", NEW);
	script_start(p, coordinator);
	UNTIL(p, simcluster_is_whole(c) && simcluster_is_settled(c));
	MUST(p, has_committed(p, "") || has_committed(p, "0\n"));
}

static void survives(struct program *p, const char *path, const char *offset)
{
	char line[32];

	snprintf(line, sizeof(line), "in 0 %s", offset);
	MUST(p, program_tell(p, NODE_GROUPS, path, line) >= 0);
	for (unsigned i = 0; i < p->c->cnt; i++)
		cut_power(p->c, i);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	UNTIL(p, simcluster_is_whole(p->c) && script_coordinator(p->c) < p->c->cnt);
	p->b = program_mount(p);
	p->life = p->b->lives;
	MUST(p, has_committed(p, offset));
}

static void first_and_lower_offsets_are_synced(struct program *p)
{
	set_up(p, "commit=manual\n");
	MUST(p, !program_open_at(p, program_mount(p), NODE_TOPICS, "in/0", O_RDONLY));
	MUST(p, !program_fsync(p));
	program_close(p);
	survives(p, "g/commit", "2\n");
	survives(p, "g/commit", "1\n");
	survives(p, "g/seek", "3\n");
}

static const struct script all[] = {
	{ "a_stream_moves_back", a_stream_moves_back, 5 },
	{ "a_manual_commit_fails", a_manual_commit_fails, 5 },
	{ "a_manual_commit_fails_after_a_failover", a_manual_commit_fails_after_a_failover, 5 },
	{ "a_known_loss_survives_a_failover", a_known_loss_survives_a_failover, 5 },
	{ "a_commit_fails_after_reading_ahead", a_commit_fails_after_reading_ahead, 5 },
	{ "a_new_member_moves_back", a_new_member_moves_back, 3 },
	{ "a_kafka_commit_is_lowered", a_kafka_commit_is_lowered, 5 },
	{ "a_transaction_is_lowered", a_transaction_is_lowered, 5 },
	{ "first_and_lower_offsets_are_synced", first_and_lower_offsets_are_synced, 5 },
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), simcluster_stop_syncing);
}
