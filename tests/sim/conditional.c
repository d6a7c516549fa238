/*
 * Appends at an expected offset, in a cluster of complete brokers (tests/sim/lib/simcluster.h). One
 * seed in four runs a script around a failover. In the others, writers compete under random faults.
 *
 *   - A stored record has its expected offset, and a rejected record is never stored.
 *   - After EEXIST, that offset keeps a record that was written before the rejection.
 *   - An offset that is not past the committed records never gets ERANGE.
 *   - An unconditional write or an fsync never gets another writer's conflict.
 *
 *   conditional 1 SEED      prints the history of that seed
 */
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/faults/simfaults.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define T 0U
#define WRITERS (CLUSTER_WRITERS - 1) /* simcluster_finish() uses the last writer */
#define LINES_MAX 3U
#define FAULTS_US 4000000
#define ANYWHERE (-1)
#define FAR_AHEAD 1000000 /* no log gets this long */
#define PENDING 1

static struct model {
	struct attempt {
		int64_t offset;
		int64_t began_us, ended_us;
		int result;
	} attempts[CLUSTER_WRITERS][CLUSTER_NUMBERS];
	unsigned used[WRITERS]; /* the last record number */
	bool is_injected;
} *model;

static int open_at(struct program *p, struct fleet_broker *b, int64_t offset)
{
	char name[32] = "0";

	if (offset != ANYWHERE)
		snprintf(name, sizeof(name), "0@%lld", (long long)offset);
	return b ? program_open(p, b, simcluster_topic(T), name, O_WRONLY) : -ENOTCONN;
}

static bool is_conflict(int r)
{
	return r == -EEXIST || r == -ERANGE;
}

/* Writes cnt new records to the open file, which expects this offset. */
static int write_at(struct program *p, int64_t offset, unsigned cnt)
{
	unsigned first = model->used[p->number] + 1;
	struct attempt *a = &model->attempts[p->number][first];
	struct writing *w = &p->c->writings[p->number][first];
	char text[LINES_MAX * CLUSTER_LINE + 16];
	int r;

	ASSERT(first + cnt <= CLUSTER_NUMBERS);
	model->used[p->number] += cnt;
	for (unsigned i = 0; i < cnt; i++) {
		a[i] = (struct attempt){ offset == ANYWHERE ? offset : offset + i,
					 p->c->fleet.now_us, 0, PENDING };
		w[i] = (struct writing){ .told = TOLD_ASKED,
					 .topic = T,
					 .broker = (uint8_t)p->b->idx,
					 .life = (uint16_t)p->life };
		snprintf(text + (size_t)i * CLUSTER_LINE, 16, "%02u %05u\n", p->number, first + i);
	}
	r = program_write(p, text, (size_t)cnt * CLUSTER_LINE);
	a->result = r;
	a->ended_us = p->c->fleet.now_us;
	MUST(p, r != -ERANGE || offset >= FAR_AHEAD);
	MUST(p, r != -EEXIST || (offset != ANYWHERE && offset < FAR_AHEAD));
	for (unsigned i = 0; i < cnt && r != -EHOSTUNREACH && r != -ENOTCONN && r != -ECONNABORTED;
	     i++) {
		MUST(p, !r || !w[i].is_there);
		w[i].told = r ? TOLD_REFUSED : TOLD_WRITTEN;
	}
	return r;
}

static void check_offsets(struct program *p)
{
	const struct part_truth *log = &p->c->parts[T];

	for (unsigned offset = 0; offset < log->cnt; offset++) {
		const struct record_truth *r = &log->v[offset];
		int64_t expected = model->attempts[r->writer][r->number].offset;

		MUST(p, r->writer >= WRITERS || expected == ANYWHERE || expected == offset);
	}
	for (unsigned writer = 0; writer < WRITERS; writer++) {
		for (unsigned n = 1; n <= model->used[writer]; n++) {
			const struct attempt *a = &model->attempts[writer][n];
			const struct record_truth *winner;

			if (a->result != -EEXIST)
				continue;
			MUST(p, a->offset < log->cnt);
			winner = &log->v[a->offset];
			MUST(p, model->attempts[winner->writer][winner->number].began_us <=
					a->ended_us);
		}
	}
}

/* ---- Random faults ---- */

/* The end of the partition on this mount, or a negative errno. */
static int64_t read_end(struct program *p, struct fleet_broker *b)
{
	int64_t size = b ? program_open(p, b, simcluster_topic(T), "0", O_RDONLY) : -ENOTCONN;

	if (size)
		return size;
	size = program_size(p);
	program_close(p);
	return size < 0 ? size : size / CLUSTER_LINE;
}

/* Writer 0 sets no condition. The others keep writing to one file until a write fails. */
static void compete(struct program *p)
{
	while (!p->c->stops) {
		int64_t offset = p->number ? read_end(p, program_mount(p)) : ANYWHERE;
		int r = 0;

		program_sleep(p, (int64_t)program_rnd(p, p->number ? 40000 : 200000));
		if (p->number && offset < 0)
			continue;
		if (p->number && !program_rnd(p, 10))
			offset += FAR_AHEAD;
		if (open_at(p, program_mount(p), offset))
			continue;
		while (!r && program_rnd(p, 4)) {
			unsigned cnt = 1 + (unsigned)program_rnd(p, LINES_MAX);

			r = write_at(p, offset, cnt);
			offset += p->number ? cnt : 0;
			program_sleep(p, (int64_t)program_rnd(p, 10000));
		}
		if (r != -ENOTCONN && !program_rnd(p, 3))
			MUST(p, !is_conflict(program_fsync(p)));
		program_close(p);
	}
}

static void inject(struct program *p)
{
	for (unsigned i = 0; i < WRITERS; i++)
		simcluster_program(p->c, compete, i);
	simcluster_program(p->c, simcluster_reader, 0);
	simfaults_inject(p, FAULTS_US, false);
	model->is_injected = true;
}

static bool is_injected(struct simcluster *c)
{
	/* A pause can outlast the other faults, and cause a failover during the last checks. */
	for (unsigned i = 0; i < c->cnt; i++) {
		const struct fleet_broker *b = &c->fleet.v[i];

		if (b->is_up && (b->hold_at || b->held_us > c->fleet.now_us))
			return false;
	}
	return model->is_injected;
}

/* ---- Scripts. Each writer makes one attempt. ---- */

static void write_once(struct program *p)
{
	int64_t offset = model->attempts[p->number][1].offset;

	MUST(p, !open_at(p, &p->c->fleet.v[p->order.mount], offset));
	write_at(p, offset, 1);
	program_close(p);
}

static void start(struct simcluster *c, unsigned writer, unsigned mount, int64_t offset)
{
	model->attempts[writer][1] = (struct attempt){ .offset = offset, .result = PENDING };
	simcluster_program(c, write_once, writer)->order.mount = mount;
}

static int result(unsigned writer)
{
	return model->attempts[writer][1].result;
}

static unsigned leader(struct simcluster *c)
{
	return script_leader(c, simcluster_topic(T), 0);
}

/* Neither a local nor a remote writer is rejected because of a record that one replica lacks. */
static void conflict_waits_for_the_commit(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned a = leader(c), b = script_another(c, a, a), slow = script_another(c, a, b);

	script_cut(c, a, slow, true);
	start(c, 0, a, 0);
	UNTIL(p, script_end(c, T, a) == 1);
	start(c, 1, a, 0);
	start(c, 2, b, 0);
	program_sleep(p, 10000);
	/* A later append from the same mount does not wait for the rejection. */
	start(c, 3, b, ANYWHERE);
	UNTIL(p, script_end(c, T, a) == 2);
	WHILE_MS(p, 100, result(0) == PENDING && result(1) == PENDING && result(2) == PENDING);
	script_cut(c, a, slow, false);
	UNTIL(p, !result(0) && result(1) == -EEXIST && result(2) == -EEXIST && !result(3));
}

/* A deposed leader's log is too short for an offset that is correct. */
static void deposed_leader_reports_no_range_error(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned a = leader(c);

	script_isolate(c, a, true);
	UNTIL(p, leader(c) != a && leader(c) < c->cnt);
	start(c, 0, leader(c), 0);
	UNTIL(p, !result(0));
	start(c, 1, a, 1);
	WHILE_MS(p, 500, result(1) == PENDING);
	script_isolate(c, a, false);
	UNTIL(p, !result(1));
}

/* The leader dies before it responds. Its successor has the record, and recognizes the retry. */
static void retry_is_not_a_conflict(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned a = leader(c), b = script_another(c, a, a), other = script_another(c, a, b);

	script_cut(c, other, a, true);
	start(c, 0, b, 0);
	UNTIL(p, script_end(c, T, b) == 1 && script_end(c, T, other) == 1);
	start(c, 1, b, 0);
	WHILE_MS(p, 10, result(0) == PENDING && result(1) == PENDING);
	simcluster_kill(c, a, false);
	UNTIL(p, !result(0) && result(1) == -EEXIST);
}

/* Makes sure that every follower is connected to the leader before a script cuts links. */
static void warm_up(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++)
		script_read(p, T, i, 0);
	start(p->c, WRITERS - 1, script_another(p->c, leader(p->c), leader(p->c)), FAR_AHEAD);
	UNTIL(p, result(WRITERS - 1) == -ERANGE);
	program_sleep(p, 100000);
	model->used[WRITERS - 1] = 0;
}

static void play(struct simcluster *c)
{
	static void (*const scripts[])(struct program *p) = { conflict_waits_for_the_commit,
							      deposed_leader_reports_no_range_error,
							      retry_is_not_a_conflict };
	bool is_scripted = c->seed % 4 == 1;

	c->has_no_relays = is_scripted || c->seed % 3 == 0;
	c->last_check = check_offsets;
	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.session_timeout_ms = SCRIPT_SESSION_MS;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	if (is_scripted) {
		simcluster_program(c, warm_up, 0);
		simcluster_must(c, simcluster_is_idle, "the first append gets no response");
		simcluster_program(c, scripts[c->seed / 4 % ARRAY_CNT(scripts)], 0);
		simcluster_must(c, simcluster_is_idle, "a script does not end");
	} else {
		if (fleet_rnd(&c->fleet, 2))
			simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .lose = 200,
										 .overtake = 200,
										 .slow = 500,
										 .breaks = 2000 });
		simcluster_program(c, inject, 0);
		simcluster_must(c, is_injected, "the faults do not end");
	}
	simcluster_finish(c);
}

static bool prints;

static void run_seed(uint64_t seed)
{
	struct simcluster *c = calloc(1, sizeof(*c));

	model = calloc(1, sizeof(*model));
	ASSERT(c && model);
	/* With five brokers, two mounts have no replica. */
	simcluster_init(c, seed, seed % 4 == 3 ? 5 : 3, prints);
	play(c);
	simcluster_fini(c);
	free(model);
	free(c);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && atoi(argv[1]) == 1;
	return seeds_main(argc, argv, getenv("TOPICFS_SHORT") ? 12 : 100, run_seed);
}
