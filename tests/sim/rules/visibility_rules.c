/*
 * Checks that a write waits for no timer, that a non-blocking read of a group finds a record as
 * soon as it is acknowledged, and that a deleted record does not return.
 */
#include "tests/sim/rules/simrules.h"

#include "daemon/core/host.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define RECORD_CNT 20
#define TOPIC_CNT 12
/* The mean virtual time of a write. Single ones meet a slow request of the simulated disk. */
#define PROMPT_US 20000LL

/* Makes the broker the partition's leader. Returns its mount. */
static struct fleet_broker *lead(struct program *p, unsigned idx)
{
	char line[64];

	snprintf(line, sizeof(line), "reassign in 0 %u,%u,%u\n", idx + 1, (idx + 1) % 3 + 1,
		 (idx + 2) % 3 + 1);
	MUST(p, !program_administer(p, "control", line));
	program_sleep(p, SETTLE_US);
	MUST(p, !program_administer(p, "control", "elect in\n"));
	program_sleep(p, SETTLE_US);
	return &p->c->fleet.v[idx];
}

/* The writer uses the leader's mount, and the reader that of the coordinator, which follows. */
static void write_and_read(struct program *p, const char *path, const char *request)
{
	unsigned coordinator = script_coordinator(p->c);
	struct fleet_broker *reader = &p->c->fleet.v[coordinator];
	struct fleet_broker *writer = lead(p, (coordinator + 1) % p->c->cnt);
	struct open_file in, out;

	MUST(p, !program_open(p, writer, "in", "0", O_WRONLY));
	out = program_put_aside(p);
	MUST(p, !program_open_at(p, reader, NODE_GROUPS, path,
				 (request ? O_RDWR : O_RDONLY) | O_NONBLOCK));
	MUST(p, !request || !program_write(p, request, strlen(request)));
	in = program_put_aside(p);
	for (uint64_t i = 0, pos = 0; i < RECORD_CNT; i++, pos += p->len) {
		MUST(p, program_read(p, pos) == -EAGAIN);
		program_sleep(p, SETTLE_US / RECORD_CNT);
		p->b = writer;
		program_take_up(p, &out);
		MUST(p, !program_write(p, "a\n", 2));
		p->b = reader;
		program_take_up(p, &in);
		MUST(p, program_read(p, pos) > 0);
	}
}

static void a_member_finds_the_record(struct program *p)
{
	write_and_read(p, "g/topics/in@commit=next-read", NULL);
}

static void a_worker_finds_the_record(struct program *p)
{
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "mode=queue\n"));
	write_and_read(p, "g/topics/in@commit=next-read", NULL);
}

static void receive_finds_the_record(struct program *p)
{
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "mode=queue\n"));
	write_and_read(p, "g/receive", "topic=in\n");
}

static void a_new_topic_takes_a_write_at_once(struct program *p)
{
	int64_t began_us = p->c->fleet.now_us;
	unsigned leaders = 0;

	for (unsigned i = 0; i < TOPIC_CNT; i++) {
		const char name[] = { (char)('a' + i), '\0' };

		MUST(p, !program_mkdir(p, &p->c->fleet.v[0], name));
		MUST(p, !program_open(p, p->b, name, "0", O_WRONLY));
		MUST(p, !program_write(p, "a\n", 2));
		program_close(p);
		leaders |= 1U << script_leader(p->c, name, 0);
	}
	MUST(p, p->c->fleet.now_us - began_us < PROMPT_US * TOPIC_CNT);
	MUST(p, leaders == (1U << p->c->cnt) - 1);
}

static void every_mount_syncs_at_once(struct program *p)
{
	int64_t began_us = p->c->fleet.now_us;

	for (unsigned i = 0; i < p->c->cnt * RECORD_CNT; i++) {
		MUST(p, !program_open(p, &p->c->fleet.v[i / RECORD_CNT], "in", "0", O_WRONLY));
		MUST(p, !program_write(p, "a\n", 2) && !program_fsync(p));
		program_close(p);
	}
	MUST(p, p->c->fleet.now_us - began_us < PROMPT_US * p->c->cnt * RECORD_CNT);
}

static void delete_record(struct program *p)
{
	MUST(p, !program_open_at(p, &p->c->fleet.v[4], NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !program_write(p, "delete-records in 0 1\n", 22));
}

/* The followers raise their log starts late. The last broker asks all replicas in turn. */
static void deleted_records_do_not_return(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[4];
	struct be_partition *part = host_topic_find(b->m.fs->host, "in")->parts[0];
	const struct program *deleter;

	lead(p, 0);
	script_put(p, "in/0", "a\n");
	program_sleep(p, SETTLE_US);
	for (unsigned i = 1; i < 3; i++)
		simdisk_hold_syncs(p->c->fleet.v[i].sim, 1);
	deleter = simcluster_program(p->c, delete_record, 0);
	UNTIL(p, part_view(part)->start == 1);
	WHILE_MS(p, 8000, part_view(part)->start == 1 && !deleter->is_done);
	for (unsigned i = 1; i < 3; i++)
		simdisk_let_go(p->c->fleet.v[i].sim);
	UNTIL(p, deleter->is_done);
}

static void set_up(struct program *p)
{
	script_make_topic(p, "in", 1);
	MUST(p, !program_make(p, p->b, NODE_GROUPS, "g"));
	program_sleep(p, SETTLE_US);
}

static const struct script all[] = {
	RULE(a_member_finds_the_record, 3), RULE(a_worker_finds_the_record, 3),
	RULE(receive_finds_the_record, 3),  RULE(a_new_topic_takes_a_write_at_once, 3),
	RULE(every_mount_syncs_at_once, 3), RULE(deleted_records_do_not_return, 5),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
