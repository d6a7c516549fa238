/* Helpers for the scripts in coordinators.c and letters.c. */
#ifndef TOPICFS_TESTS_SIM_COORDINATORS_H
#define TOPICFS_TESTS_SIM_COORDINATORS_H

#include "tests/sim/lib/simcluster.h"

#include <fcntl.h>
#include <stdio.h>

static int control(struct program *p, unsigned broker, const char *text)
{
	struct open_file own = program_put_aside(p);
	struct fleet_broker *mount = p->b;
	int r = program_open_at(p, &p->c->fleet.v[broker], NODE_CLUSTER, "control", O_WRONLY);

	MUST(p, !r);
	r = program_write(p, text, strlen(text));
	program_close(p);
	p->b = mount;
	program_take_up(p, &own);
	return r;
}

/* Moves a partition to that broker and the two after it, and makes that broker its leader. */
static void lead_with(struct program *p, const char *topic, unsigned partition, unsigned leader)
{
	struct simcluster *c = p->c;
	char text[80];

	snprintf(text, sizeof(text), "reassign %s %u %u,%u,%u\n", topic, partition, leader + 1,
		 (leader + 1) % c->cnt + 1, (leader + 2) % c->cnt + 1);
	MUST(p, !control(p, leader, text));
	UNTIL(p, script_copy(c, topic, partition, leader) == IN_SYNC && simcluster_is_whole(c));
	snprintf(text, sizeof(text), "elect %s\n", topic);
	MUST(p, !control(p, leader, text));
	UNTIL(p, script_leader(c, topic, partition) == leader);
}

/* The records that a member has received. */
static char given[80];

static void consume(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->number];
	size_t len = 0;

	while (!strstr(given, "three\n")) {
		int r = 0;

		if (!len)
			r = program_open_at(p, b, NODE_GROUPS, "g/topics/in@commit=next-read",
					    O_RDONLY);
		if (!r)
			r = program_read(p, len);
		if (r <= 0) {
			MUST(p, !len);
			program_close(p);
			program_sleep(p, 1000);
			continue;
		}
		MUST(p, len + (unsigned)r < sizeof(given));
		memcpy(given + len, p->data, (size_t)r);
		len += (size_t)r;
	}
	program_close(p);
}

/* The script looks at `given` before the program runs, so an earlier result must not remain. */
static struct program *start_consumer(struct simcluster *c, unsigned broker)
{
	memset(given, 0, sizeof(given));
	return simcluster_program(c, consume, broker);
}

#define SCRIPT(name, brokers) { #name, name, brokers }
/* Also runs it with spread coordinators. */
#define BOTH(name, brokers, id)                                                                    \
	SCRIPT(name, brokers),                                                                     \
	{                                                                                          \
		#name "@" id, name, brokers                                                        \
	}

#endif
