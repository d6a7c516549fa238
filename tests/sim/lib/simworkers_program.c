/* The worker programs, and the checks of their output. */
#include "tests/sim/lib/simworkers.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <stdlib.h>

#define WORKERS 5U
#define DEALT_MAX 6U /* records per transaction */

/* ---- One transaction ---- */

/* Syncs a partition through the program's mount, unless that broker has restarted. */
static bool sync_input(struct program *p, const char *name)
{
	struct open_file control = program_put_aside(p);
	int r = p->life == p->b->lives ? program_open_at(p, p->b, NODE_TOPICS, name, O_WRONLY)
				       : -ENOTCONN;

	if (!r) {
		r = program_fsync(p);
		program_close(p);
	}
	program_take_up(p, &control);
	return !r;
}

/* Reads the next input records, and returns the offset after the last one. */
static int64_t take_records(struct program *p, unsigned partition, int64_t from)
{
	char name[12], text[DEALT_MAX * CONSUMED_LINE + 1];
	unsigned number, of;
	int64_t to = from;

	snprintf(name, sizeof(name), "work/%u", partition);
	if (program_look(p, NODE_TOPICS, name, (uint64_t)from * CONSUMED_LINE, text, sizeof(text)))
		return from;
	if (*text && p->c->workers->syncs_input && !sync_input(p, name))
		return from;
	for (const char *line = text; strlen(line) >= CONSUMED_LINE; line += CONSUMED_LINE) {
		if (sscanf(line, "%1u %5u", &of, &number) != 2 || of != partition)
			simcluster_fail(p->c, "%s has \"%s\"", name, line);
		consumed_learn(p->c, partition, to++, number);
	}
	return to;
}

/* Writes one line for each record to a random output partition. */
static int write_output(struct program *p, struct work *w)
{
	char texts[WORKED_OUTS][DEALT_MAX * WORKED_LINE + 1] = { "" }, path[40];
	int r = 0;

	for (int64_t off = w->from; off < w->to; off++) {
		unsigned out = (unsigned)program_rnd(p, WORKED_OUTS);

		snprintf(texts[out] + (size_t)w->lines[out]++ * WORKED_LINE, WORKED_LINE + 1,
			 "%05u %u %05u\n", (unsigned)(w - p->c->workers->works) % 100000,
			 w->partition % 10, (unsigned)off % 100000);
	}
	for (unsigned out = 0; out < WORKED_OUTS && !r; out++) {
		snprintf(path, sizeof(path), "t%u/topics/" WORKED_TOPIC "/%u", w->by.id, out);
		if (*texts[out])
			r = program_tell(p, NODE_TRANSACTIONS, path, texts[out]);
	}
	return r;
}

static int write_offset(struct program *p, const struct work *w)
{
	char path[40], text[100];

	snprintf(path, sizeof(path), "t%u/offsets/g", w->by.id);
	snprintf(text, sizeof(text), "%swork %u %lld\n", w->by.words, w->partition,
		 (long long)w->to);
	return program_tell(p, NODE_TRANSACTIONS, path, text);
}

bool work_is_refused(struct program *p, int r)
{
	switch (r) {
	case -ECONNABORTED:
	case -ETIMEDOUT:
	case -EROFS:
	case -ENOSPC:
		return true;
	case -ESTALE:
	case -EHOSTUNREACH:
	case -ENOTCONN:
		return false;
	default:
		simcluster_fail(p->c, "a commit is refused: %s", log_errno_name(r));
	}
}

/* Reads a file of the transactional ID into p->data, and terminates it with a NUL. */
static bool read_of_id(struct program *p, struct fleet_broker *b, unsigned id, const char *name)
{
	char path[40];
	int len;

	snprintf(path, sizeof(path), "t%u/%s", id, name);
	if (program_open_at(p, b, NODE_TRANSACTIONS, path, O_RDONLY))
		return false;
	len = program_read(p, 0);
	program_close(p);
	p->data[MAX(len, 0)] = '\0';
	return len > 0;
}

/*
 * Finds the outcome of a commit through any mount, with the same steps as the Kafka gateway
 * (gateway/kafka/transaction.c). The output checks later compare the result with the logs.
 */
static enum fate find_outcome(struct program *p, const struct worker *by)
{
	struct fleet_broker *b = program_mount(p);
	char text[60];
	int r;

	snprintf(text, sizeof(text), "t%u@%llu/control", by->id, (unsigned long long)by->session);
	r = b ? program_open_at(p, b, NODE_TRANSACTIONS, text, O_WRONLY) : -ENOTCONN;
	if (!r) {
		r = program_write(p, "abort", 5);
		program_close(p);
	}
	if ((r && r != -ESTALE && r != -ENOENT) || !read_of_id(p, b, by->id, "state") ||
	    strstr((const char *)p->data, "committing"))
		return FATE_UNKNOWN;
	snprintf(text, sizeof(text), "\"committed\":%llu}", (unsigned long long)by->session);
	if (strstr((const char *)p->data, text))
		return FATE_COMMITTED;
	if (!read_of_id(p, b, by->id, "control"))
		return FATE_UNKNOWN;
	return strtoull((const char *)p->data, NULL, 10) == by->session ? FATE_DROPPED
									: FATE_UNKNOWN;
}

static void settle(struct program *p, struct work *w)
{
	struct open_file control = program_put_aside(p);
	struct fleet_broker *own = p->b;
	enum fate fate = find_outcome(p, &w->by);

	p->b = own;
	program_take_up(p, &control);
	if (fate != FATE_UNKNOWN)
		work_settle(p->c, w, fate);
}

/*
 * Commits. EROFS and ENOSPC leave the transaction open, so the commit may be retried. Returns false
 * if the session is over.
 */
static bool commit(struct program *p, struct work *w)
{
	unsigned seeks = consumed_of(p->c, w->partition)->seeks;
	int r;

	work_settle(p->c, w, FATE_UNKNOWN);
	while ((r = program_write(p, "commit", 6)) == -EROFS || r == -ENOSPC) {
		if (!program_rnd(p, 4))
			break;
		program_sleep(p, 20000);
	}
	if (!r) {
		work_settle(p->c, w, FATE_COMMITTED);
		consumed_commit(p->c, w->partition, w->to, seeks);
	} else if (work_is_refused(p, r)) {
		work_settle(p->c, w, FATE_DROPPED);
	} else {
		p->c->seen.unsure++;
	}
	if (r)
		settle(p, w);
	return !r;
}

/* Returns the group's committed offset or a negative errno. */
static int64_t find_offset(struct program *p, unsigned partition, const struct worker *by)
{
	struct consumed *part = consumed_of(p->c, partition);
	unsigned seeks = part->seeks;
	char path[24], text[40];
	int64_t off;
	int r;

	snprintf(path, sizeof(path), "g/offsets/work/%u", partition);
	r = program_look(p, NODE_GROUPS, path, 0, text, sizeof(text));
	if (r)
		return r;
	off = strtoll(text, NULL, 10);
	worked_find(p->c, partition, by, off);
	consumed_commit(p->c, partition, off, seeks);
	return off;
}

/* Runs one transaction. Returns false if the session is over. */
static bool work(struct program *p, unsigned partition, const struct worker *by)
{
	int64_t from = find_offset(p, partition, by);
	int64_t to = from < 0 ? from : take_records(p, partition, from);
	struct work *w;
	int r;

	if (to == from)
		return from >= 0;
	w = work_new(p->c,
		     &(struct work){ .partition = partition, .by = *by, .from = from, .to = to });
	r = program_write(p, "begin", 5);
	if (!r)
		r = write_output(p, w);
	if (!r)
		r = write_offset(p, w);
	program_sleep(p, (int64_t)program_rnd(p, 10000));
	if (!r && program_rnd(p, 6))
		return commit(p, w);
	work_settle(p->c, w, FATE_DROPPED);
	/* Without an explicit abort, the end of the session aborts the transaction. */
	return !r && program_rnd(p, 2) && !program_write(p, "abort", 5);
}

/* Begins a session of the worker's transactional ID. */
static bool enter(struct program *p, struct fleet_broker *b, struct worker *by)
{
	char path[20];

	snprintf(path, sizeof(path), "t%u/control", by->id);
	if (program_open_at(p, b, NODE_TRANSACTIONS, path, O_RDWR))
		return false;
	by->session = program_read(p, 0) > 0 ? strtoull((const char *)p->data, NULL, 10) : 0;
	return true;
}

static void worker(struct program *p)
{
	unsigned partition = p->number % CONSUMED_PARTS;
	struct worker by = { .id = partition };

	while (!p->c->stops) {
		struct fleet_broker *b = program_mount(p);

		program_sleep(p, (int64_t)program_rnd(p, 200000));
		if (!b || !enter(p, b, &by))
			continue;
		while (by.session && !p->c->stops && program_rnd(p, 20) && work(p, partition, &by))
			program_sleep(p, (int64_t)program_rnd(p, 20000));
		program_close(p);
	}
}

/* ---- Workers that are group members ---- */

/* Reads the next line of the open file `join`, if any. Returns false if the file is gone. */
static bool find_partitions(struct program *p, struct open_file *join, struct member_line *ret)
{
	struct open_file control = program_put_aside(p);
	int len;

	program_take_up(p, join);
	len = program_read(p, 0);
	if (len > 0)
		consumers_take_line(p, len, ret);
	program_take_up(p, &control);
	return len > 0 || len == -EAGAIN || len == -ESTALE;
}

static void serve(struct program *p, struct open_file *join, struct worker *by)
{
	struct member_line line = { .partitions = 0 };
	bool goes_on = by->session;

	while (goes_on && !p->c->stops && program_rnd(p, 30) && find_partitions(p, join, &line)) {
		by->generation = line.generation;
		snprintf(by->words, sizeof(by->words), "member=%s generation=%llu ", line.member,
			 line.generation);
		for (unsigned i = 0; i < CONSUMED_PARTS && goes_on; i++)
			if (line.partitions >> i & 1)
				goes_on = work(p, i, by);
		program_sleep(p, (int64_t)program_rnd(p, 20000));
	}
}

static void member(struct program *p)
{
	struct worker by = { .id = p->number };

	while (!p->c->stops) {
		struct fleet_broker *b = program_mount(p);
		struct open_file join;

		program_sleep(p, (int64_t)program_rnd(p, 200000));
		if (!b || program_open_at(p, b, NODE_GROUPS, "g/join", O_RDWR | O_NONBLOCK))
			continue;
		join = program_put_aside(p);
		if (!program_write(p, "topics=work\n", 12) && join.life == b->lives &&
		    enter(p, b, &by)) {
			serve(p, &join, &by);
			program_close(p);
		}
		program_take_up(p, &join);
		program_close(p);
	}
}

/* ---- Output ---- */

/* Reads and checks the output from line `at` to the end that the mount shows. */
static void read_output(struct program *p, unsigned out, unsigned at)
{
	int len;

	while ((len = program_read(p, (uint64_t)at * WORKED_LINE)) > 0) {
		for (int i = 0; i < len; i += WORKED_LINE, at++) {
			unsigned number, partition, off;

			if (sscanf((const char *)p->data + i, "%5u %1u %5u\n", &number, &partition,
				   &off) != 3)
				simcluster_fail(p->c, "line %u of output %u is none", at, out);
			worked_see(p->c, out, at, (struct worked_line){ number, off });
		}
	}
}

static bool open_output(struct program *p, struct fleet_broker *b, unsigned out)
{
	char path[20];

	snprintf(path, sizeof(path), WORKED_TOPIC "/%u", out);
	return !program_open_at(p, b, NODE_TOPICS, path, O_RDONLY);
}

static void inspector(struct program *p)
{
	while (!p->c->stops) {
		unsigned out = (unsigned)program_rnd(p, WORKED_OUTS);
		struct fleet_broker *b = program_mount(p);

		program_sleep(p, (int64_t)program_rnd(p, 100000));
		if (!b || !open_output(p, b, out))
			continue;
		read_output(p, out, (unsigned)program_rnd(p, p->c->workers->out_cnts[out] + 1));
		program_close(p);
	}
}

/* Waits until mount i shows cnt lines, and reads them. Returns the number of lines seen. */
static unsigned read_all(struct program *p, unsigned i, unsigned out, unsigned cnt)
{
	int64_t until_us = p->c->fleet.now_us + CLUSTER_HEAL_US;
	int64_t size;

	if (!open_output(p, &p->c->fleet.v[i], out))
		simcluster_fail(p->c, "mount %u has no output %u", i + 1, out);
	while ((size = program_size(p)) < (int64_t)cnt * WORKED_LINE) {
		if (size < 0 || p->c->fleet.now_us > until_us)
			simcluster_fail(p->c, "mount %u has %lld bytes of output %u, of %u lines",
					i + 1, (long long)size, out, cnt);
		program_sleep(p, 10000);
	}
	read_output(p, out, 0);
	program_close(p);
	return p->c->workers->out_cnts[out];
}

/* A commit may have lost its worker. A new session waits for it, so the offsets are final then. */
static void await_commits(struct program *p)
{
	struct worker by = { 0 };

	for (; by.id < WORKERS; by.id++) {
		UNTIL(p, enter(p, program_mount(p), &by));
		program_close(p);
	}
	for (unsigned i = 0; i < CONSUMED_PARTS; i++)
		UNTIL(p, find_offset(p, i, &by) >= 0);
}

void workers_check(struct program *p)
{
	await_commits(p);
	for (unsigned out = 0; out < WORKED_OUTS; out++) {
		unsigned cnt = 0;

		for (unsigned i = 0; i < 2 * p->c->cnt; i++)
			cnt = read_all(p, i % p->c->cnt, out, i < p->c->cnt ? 0 : cnt);
	}
	worked_check(p->c);
}

/* ---- Setup ---- */

bool workers_found(struct program *p)
{
	struct fleet_broker *b = program_mount(p);
	char text[40];

	snprintf(text, sizeof(text), "num.partitions=%u\n", WORKED_OUTS);
	if (program_mkdir(p, b, WORKED_TOPIC) || program_config(p, b, WORKED_TOPIC, text))
		return false;
	for (unsigned i = 0; i < WORKERS; i++) {
		snprintf(text, sizeof(text), "t%u", i);
		if (program_make(p, b, NODE_TRANSACTIONS, text))
			return false;
	}
	return true;
}

void workers_begin(struct simcluster *c)
{
	c->workers->are_members = fleet_rnd(&c->fleet, 2);
	for (unsigned i = 0; i < WORKERS; i++)
		simcluster_program(c, c->workers->are_members ? member : worker, i);
	simcluster_program(c, inspector, 0);
}
