/*
 * File members in a simulated cluster whose coordinator is killed, stopped and isolated. As long as
 * a member's own mount stays connected:
 *
 * - It keeps its ID and its partitions, and the generation does not change.
 * - The group receives each record exactly once, and in order.
 *
 * A member that was replaced cannot commit, and its old position is not used.
 *
 *   resumed_members NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

#include "fusefs/forward/remote.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define PARTS 2U
#define RECORDS 60U
/* "PARTITION NUMBER\n" */
#define LINE_LEN 5

static struct {
	unsigned spared[PARTS]; /* the brokers that cannot become the coordinator */
	unsigned next[PARTS];
	unsigned open_cnt, done_cnt;
	bool is_bytewise; /* the group has commit=shell */
} model;

static void set_up(struct program *p, const char *settings)
{
	char lines[RECORDS * LINE_LEN + 1], path[8];

	memset(&model, 0, sizeof(model));
	script_make_topic(p, "in", PARTS);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	UNTIL(p, simcluster_is_whole(p->c));
	MUST(p, program_tell(p, NODE_GROUPS, "g/config", settings) >= 0);
	for (unsigned part = 0; part < PARTS; part++) {
		for (size_t n = 0; n < RECORDS; n++)
			snprintf(lines + n * LINE_LEN, LINE_LEN + 1, "%u %02zu\n", part, n);
		snprintf(path, sizeof(path), "in/%u", part);
		script_put(p, path, lines);
	}
	for (unsigned i = 0, cnt = 0; i < p->c->cnt && cnt < PARTS; i++)
		if (script_copy(p->c, "__consumer_offsets", p->c->home, i) == NO_COPY)
			model.spared[cnt++] = i;
	UNTIL(p, simcluster_is_settled(p->c));
}

static void open_on(struct program *p, unsigned idx, const char *path, int flags)
{
	MUST(p, !program_open_at(p, &p->c->fleet.v[model.spared[idx]], NODE_GROUPS, path, flags));
}

enum fault { FAULT_KILL, FAULT_STOP, FAULT_ISOLATE, FAULT_CNT };

static void move_coordinator(struct program *p, enum fault kind)
{
	struct simcluster *c = p->c;
	unsigned old = script_coordinator(c);

	if (kind == FAULT_KILL)
		simcluster_kill(c, old, false);
	else if (kind == FAULT_STOP)
		simcluster_end(c, old);
	else
		script_isolate(c, old, true);
	UNTIL(p, script_coordinator(c) != old && (kind == FAULT_ISOLATE || !c->fleet.v[old].is_up));
	if (kind == FAULT_ISOLATE)
		script_isolate(c, old, false);
	else
		script_start(p, old);
	UNTIL(p, simcluster_is_whole(c));
}

static int read_at(struct program *p, uint64_t pos)
{
	int len;

	UNTIL(p, (len = program_read(p, pos)) != -EHOSTUNREACH);
	MUST(p, len > 0);
	p->data[len] = '\0';
	return len;
}

/* Reads a line as a shell reads an unseekable stream. Pauses let faults fall inside the line. */
static void read_bytes_at(struct program *p, uint64_t pos)
{
	char line[256];
	size_t len = 0;

	do {
		int r;

		UNTIL(p, (r = program_read_len(p, pos + len, 1)) != -EHOSTUNREACH);
		MUST(p, r == 1 && len + 1 < sizeof(line));
		line[len++] = (char)*p->data;
		if (len == 2 && program_rnd(p, 2))
			program_sleep(p, (int64_t)program_rnd(p, 500000));
	} while (line[len - 1] != '\n');
	line[len] = '\0';
	memcpy(p->data, line, len + 1);
}

static uint64_t generation(struct program *p)
{
	char text[4096];

	UNTIL(p, program_look(p, NODE_GROUPS, "g/state", 0, text, sizeof(text)) >= 0);
	MUST(p, strstr(text, "\"generation\":"));
	return strtoull(strstr(text, "\"generation\":") + 13, NULL, 10);
}

/* Like a shell, a member uses one line of each read. The second member reads JSON. */
static void consume(struct program *p)
{
	uint64_t pos = 0, first_generation;

	open_on(p, p->number, p->number ? "g/topics/in.json" : "g/topics/in", O_RDONLY);
	model.open_cnt++;
	UNTIL(p, model.open_cnt >= PARTS);
	first_generation = generation(p);
	model.open_cnt++;
	for (unsigned n = 0; n < RECORDS; n++) {
		const char *line = (const char *)p->data;

		if (model.is_bytewise)
			read_bytes_at(p, pos);
		else
			read_at(p, pos);
		pos += strcspn(line, "\n") + 1;
		line = p->number ? strstr(line, "\"value\":\"") + 9 : line;
		MUST(p, strtoul(line + 2, NULL, 10) == model.next[*line == '1']++);
		program_sleep(p, program_rnd(p, 2) ? (int64_t)program_rnd(p, 500000) : 1);
	}
	MUST(p, generation(p) == first_generation);
	model.done_cnt++;
	UNTIL(p, model.done_cnt == PARTS);
	program_close(p);
}

static void run(struct program *p, const char *settings)
{
	set_up(p, settings);
	model.is_bytewise = strstr(settings, "commit=shell");
	simnet_set_faults(p->c->fleet.net, &(struct simnet_faults){ .overtake = 200, .slow = 500 });
	for (unsigned i = 0; i < PARTS; i++)
		simcluster_program(p->c, consume, i);
	UNTIL(p, model.open_cnt == 2 * PARTS);
	for (unsigned i = 0; i < FAULT_CNT; i++) {
		program_sleep(p, (int64_t)program_rnd(p, 800000));
		move_coordinator(p, i);
	}
	UNTIL(p, model.done_cnt == PARTS);
}

static void each_record_arrives_once(struct program *p)
{
	static const char *const modes[] = { "commit=next-read\nmax.poll.records=3\n",
					     "commit=manual\nmax.poll.records=3\n",
					     "commit=on-read\nmax.poll.records=3\n" };

	run(p, modes[program_rnd(p, ARRAY_CNT(modes))]);
}

static void a_shell_gets_each_record_once(struct program *p)
{
	run(p, "commit=shell\n");
}

/* The mount's state is from the read before the seek. */
static void a_seek_overrides_the_state(struct program *p)
{
	int len;

	set_up(p, "commit=next-read\nmax.poll.records=3\n");
	open_on(p, 0, "g/topics/in", O_RDONLY);
	len = read_at(p, 0);
	len += read_at(p, (unsigned)len);
	MUST(p, program_tell(p, NODE_GROUPS, "g/seek", "in 0 1\nin 1 1\n") >= 0);
	move_coordinator(p, FAULT_KILL);
	read_at(p, (unsigned)len);
	MUST(p, !memcmp(p->data + 2, "01", 2));
	program_close(p);
}

/* The first member has not acknowledged the line that revokes a partition. */
static void a_revocation_still_waits(struct program *p)
{
	struct open_file first;

	set_up(p, "commit=next-read\nmax.poll.records=3\n");
	open_on(p, 0, "g/join", O_RDWR);
	MUST(p, !program_write(p, "topics=in\n", 10));
	read_at(p, 0);
	first = program_put_aside(p);
	open_on(p, 0, "g/topics/in", O_RDONLY | O_NONBLOCK);
	generation(p);
	move_coordinator(p, FAULT_KILL);
	generation(p);
	WHILE_MS(p, 100, program_read(p, 0) == -EAGAIN);
	program_close(p);
	program_take_up(p, &first);
	program_close(p);
}

static void a_replaced_member_stays_fenced(struct program *p)
{
	static const char request[] = "topics=in member=a instance=a\n";
	struct open_file zombie, successor;
	char commit[80];

	set_up(p, "commit=manual\n");
	/* The mount reopens its files in this order, so the zombie's claim arrives last. */
	open_on(p, 0, "g/join", O_RDWR);
	successor = program_put_aside(p);
	open_on(p, 0, "g/join", O_RDWR);
	MUST(p, !program_write(p, request, strlen(request)));
	read_at(p, 0);
	snprintf(commit, sizeof(commit), "member=a generation=%llu in 0 9\n",
		 (unsigned long long)generation(p));
	zombie = program_put_aside(p);
	program_take_up(p, &successor);
	MUST(p, !program_write(p, request, strlen(request)));
	generation(p);
	move_coordinator(p, FAULT_KILL);
	program_take_up(p, &zombie);
	MUST(p, program_write(p, "\n", 1) == -ESTALE);
	MUST(p, program_tell(p, NODE_GROUPS, "g/commit", commit) == -ESTALE);
	program_take_up(p, &successor);
	MUST(p, !program_write(p, "\n", 1));
	program_close(p);
	program_take_up(p, &zombie);
	program_close(p);
}

static void an_isolated_member_is_replaced(struct program *p)
{
	struct open_file old;
	int len;

	set_up(p, "commit=next-read\nmax.poll.records=3\nsession.timeout.ms=3600000\n");
	open_on(p, 0, "g/topics/in", O_RDONLY);
	len = read_at(p, 0);
	old = program_put_aside(p);
	script_isolate(p->c, model.spared[0], true);
	open_on(p, 1, "g/topics/in", O_RDONLY | O_NONBLOCK);
	UNTIL(p, program_tell(p, NODE_GROUPS, "g/seek", "in 0 20\nin 1 20\n") >= 0);
	program_close(p);
	script_isolate(p->c, model.spared[0], false);
	UNTIL(p, simcluster_is_whole(p->c));
	p->b = &p->c->fleet.v[model.spared[0]];
	program_take_up(p, &old);
	read_at(p, (unsigned)len);
	MUST(p, !memcmp(p->data + 2, "20", 2));
	program_close(p);
}

static void cut_link(struct simcluster *c, unsigned a, unsigned b, bool is_cut)
{
	script_cut(c, a, b, is_cut);
	script_cut(c, b, a, is_cut);
}

enum closing { CLOSE_IN_OUTAGE, CLOSE_AFTER_OUTAGE };

/* The mount abandons its session, but both brokers stay live, so the coordinator keeps it. */
static void close_around_outage(struct program *p, enum closing when)
{
	struct simcluster *c = p->c;
	unsigned idx, mount, coordinator;

	set_up(p, "commit=manual\nsession.timeout.ms=3600000\n");
	coordinator = script_coordinator(c);
	while (simcluster_is_controller(&c->fleet.v[coordinator])) {
		move_coordinator(p, FAULT_KILL);
		UNTIL(p, script_coordinator(c) == coordinator && simcluster_is_settled(c));
	}
	idx = simcluster_is_controller(&c->fleet.v[model.spared[0]]);
	mount = model.spared[idx];
	open_on(p, idx, "g/topics/in", O_RDONLY);
	read_at(p, 0);
	p->b->options.config.request_timeout_ms = 2000;
	cut_link(c, mount, coordinator, true);
	if (when == CLOSE_IN_OUTAGE)
		program_close(p);
	UNTIL(p, !remote_node(p->b->m.fs, REMOTE_FOR_GROUPS, false));
	program_sleep(p, 1000000);
	cut_link(c, mount, coordinator, false);
	UNTIL(p, simcluster_is_whole(c) && remote_node(p->b->m.fs, REMOTE_FOR_GROUPS, false));
	MUST(p, script_coordinator(c) == coordinator);
	program_sleep(p, 1000000);
	if (when == CLOSE_AFTER_OUTAGE) {
		MUST(p, !script_saw(c, "has not returned"));
		program_close(p);
		program_sleep(p, 1000000);
	}
	/* Use another mount, because any request of the first mount would end its old session. */
	open_on(p, !idx, "g/topics/in", O_RDONLY | O_NONBLOCK);
	for (unsigned tries = 0, pos = 0; pos < PARTS * RECORDS * LINE_LEN; tries++) {
		int len = program_read(p, pos);

		MUST(p, tries < 50);
		pos += (unsigned)MAX(len, 0);
		program_sleep(p, 50000);
	}
	program_close(p);
}

static void a_close_in_an_outage_leaves(struct program *p)
{
	close_around_outage(p, CLOSE_IN_OUTAGE);
}

static void a_close_after_an_outage_leaves(struct program *p)
{
	close_around_outage(p, CLOSE_AFTER_OUTAGE);
}

static void leases_of_receive_are_stored(struct program *p)
{
	static const char request[] = "topic=in records=200 holder=h lease.ms=600000\n";

	set_up(p, "commit=next-read\nmode=queue\nredelivery.backoff.ms=0\n");
	open_on(p, 0, "g/receive", O_RDWR | O_NONBLOCK);
	MUST(p, !program_write(p, request, strlen(request)));
	while (program_read(p, 0) > 0)
		;
	for (unsigned i = 0; i < FAULT_CNT; i++) {
		move_coordinator(p, i);
		MUST(p, program_tell(p, NODE_GROUPS, "g/ack", "renew in 0 59 holder=h\n") >= 0);
		MUST(p, program_read(p, 0) == -EAGAIN);
	}
	MUST(p, program_tell(p, NODE_GROUPS, "g/ack", "release in 1 7 holder=h\n") >= 0);
	move_coordinator(p, FAULT_KILL);
	UNTIL(p, program_read(p, 0) > 0);
	MUST(p, memmem(p->data, p->len, "\"1 07\"", 6) &&
			memmem(p->data, p->len, "\"deliveries\":2", 14));
	program_close(p);
}

static const struct script all[] = {
	{ "each_record_arrives_once", each_record_arrives_once, 5 },
	{ "a_shell_gets_each_record_once", a_shell_gets_each_record_once, 5 },
	{ "a_seek_overrides_the_state", a_seek_overrides_the_state, 5 },
	{ "a_revocation_still_waits", a_revocation_still_waits, 5 },
	{ "a_replaced_member_stays_fenced", a_replaced_member_stays_fenced, 5 },
	{ "an_isolated_member_is_replaced", an_isolated_member_is_replaced, 5 },
	{ "a_close_in_an_outage_leaves", a_close_in_an_outage_leaves, 5 },
	{ "a_close_after_an_outage_leaves", a_close_after_an_outage_leaves, 5 },
	{ "leases_of_receive_are_stored", leases_of_receive_are_stored, 5 },
	{ "each_record_arrives_once@g", each_record_arrives_once, 5 },
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
