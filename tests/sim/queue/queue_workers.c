/*
 * Workers on all mounts of a simulated cluster empty a queue, while brokers are killed and stopped
 * and messages are lost. These rules must hold:
 *
 * - A record has one live lease, and a worker whose mount survives never loses its lease.
 * - A record is not delivered again once its `accept` or `reject` has returned.
 * - Each token of a record is higher than the previous one.
 * - With order=key, a record is delivered only after the previous one with its key.
 * - Every record is processed, and a rejected one becomes exactly one dead letter.
 *
 *   queue_workers NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define JOBS 60U
#define KEYS 7U
#define WORKERS 4U

struct job {
	const struct program *holder;
	unsigned holder_life;
	uint64_t token;
	bool is_processed, may_be_rejected, is_rejected;
	int64_t done_us; /* when its acknowledgment returned, or 0 */
};

static struct {
	struct job jobs[JOBS];
	bool is_ordered, stops;
} model;

static uint64_t field(const struct program *p, const char *name, int base)
{
	const char *at = strstr((const char *)p->data, name);

	MUST(p, at);
	return strtoull(at + strlen(name), NULL, base);
}

static bool is_held(const struct job *job)
{
	return job->holder && job->holder->b->is_up && job->holder->b->lives == job->holder_life;
}

/* Checks the record in p->data, and returns its number. */
static unsigned receive(struct program *p)
{
	uint64_t n = field(p, "\"value\":\"", 10), token = field(p, "\"lease\":\"", 16);
	struct job *job = &model.jobs[n % JOBS];

	MUST(p, n < JOBS && !job->done_us && !is_held(job) && token > job->token);
	MUST(p, !model.is_ordered || n < KEYS || model.jobs[n - KEYS].is_processed);
	job->holder = p;
	job->holder_life = p->life;
	job->token = token;
	p->c->seen.given++;
	return (unsigned)n;
}

/* Returns false if the mount is gone. */
static bool acknowledge(struct program *p, unsigned n, const char *verb)
{
	struct job *job = &model.jobs[n];
	bool accepts = !strcmp(verb, "accept"), rejects = !strcmp(verb, "reject");
	bool renews = !strcmp(verb, "renew");
	char line[80];
	int r;

	snprintf(line, sizeof(line), "%s in 0 %u lease=%016llx", verb, n,
		 (unsigned long long)job->token);
	job->holder = renews ? p : NULL;
	job->is_processed |= accepts || rejects;
	job->may_be_rejected |= rejects;
	r = program_tell(p, NODE_GROUPS, "g/ack", line);
	/* The other two may have taken effect before a failover repeated them. */
	MUST(p, r != -ESTALE || !(accepts || renews));
	if (r >= 0 && (accepts || rejects))
		job->done_us = p->c->fleet.now_us;
	job->is_rejected |= r >= 0 && rejects;
	return r >= 0;
}

static void use_stream(struct program *p)
{
	static const char *const verbs[] = { "accept", "accept", "accept", "release", "reject" };
	uint64_t pos = 0;
	int len;

	while (!model.stops && (len = program_read(p, pos)) > 0) {
		unsigned n;
		bool goes_on;

		pos += (unsigned)len;
		p->data[len] = '\0';
		n = receive(p);
		program_sleep(p, (int64_t)program_rnd(p, 400000));
		goes_on = acknowledge(p, n, "renew") && program_rnd(p, 8) &&
			  acknowledge(p, n, verbs[program_rnd(p, ARRAY_CNT(verbs))]);
		if (model.jobs[n].holder == p)
			model.jobs[n].holder = NULL;
		if (!goes_on)
			return;
	}
}

static void work(struct program *p)
{
	while (!model.stops) {
		struct fleet_broker *b = program_mount(p);

		if (b && !program_open_at(p, b, NODE_GROUPS, "g/topics/in.json", O_RDONLY)) {
			use_stream(p);
			program_close(p);
		}
		program_sleep(p, 10000);
	}
}

static void set_up(struct program *p, const char *settings)
{
	char line[80];

	script_make_topic(p, "in", 1);
	script_make_topic(p, "g.dlq", 1);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	UNTIL(p, simcluster_is_whole(p->c));
	MUST(p, !program_open_at(p, program_mount(p), NODE_GROUPS, "g/config", O_WRONLY));
	MUST(p, !program_write(p, settings, strlen(settings)));
	program_close(p);
	for (unsigned n = 0; n < JOBS; n++) {
		snprintf(line, sizeof(line), "{\"key\":\"%u\",\"value\":\"%u\"}\n", n % KEYS, n);
		script_put(p, "in/0.json", line);
	}
}

static void stop_a_broker(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned i = program_rnd(p, 3) ? script_coordinator(c) : (unsigned)program_rnd(p, c->cnt);

	if (i >= c->cnt)
		return;
	if (program_rnd(p, 3))
		simcluster_kill(c, i, false);
	else
		simcluster_end(c, i);
	UNTIL(p, !c->fleet.v[i].is_up);
	program_sleep(p, (int64_t)program_rnd(p, 1500000));
	script_start(p, i);
	UNTIL(p, simcluster_is_whole(c));
}

/* Reads a file into p->data. Returns false after an error. */
static bool look(struct program *p, uint64_t dir, const char *path)
{
	static char text[4096];
	int r = program_open_at(p, program_mount(p), dir, path, O_RDONLY);

	if (r)
		return false;
	r = program_read(p, 0);
	snprintf(text, sizeof(text), "%.*s", MAX(r, 0), (const char *)p->data);
	program_close(p);
	memcpy(p->data, text, sizeof(text));
	return r >= 0;
}

static bool is_empty(struct program *p)
{
	program_sleep(p, 200000);
	return look(p, NODE_GROUPS, "g/offsets/in/0") &&
	       strtoul((const char *)p->data, NULL, 10) == JOBS;
}

static void check_letters(struct program *p)
{
	unsigned cnt[JOBS] = { 0 };
	char *end;

	UNTIL(p, simcluster_is_settled(p->c));
	MUST(p, look(p, NODE_TOPICS, "g.dlq/0"));
	for (char *at = (char *)p->data; *at; at = end + 1)
		cnt[strtoul(at, &end, 10) % JOBS]++;
	for (unsigned n = 0; n < JOBS; n++) {
		const struct job *job = &model.jobs[n];

		MUST(p, job->is_processed);
		MUST(p, cnt[n] >= job->is_rejected && cnt[n] <= job->may_be_rejected);
	}
}

static void run(struct program *p, const char *settings)
{
	struct simcluster *c = p->c;
	struct program *workers[WORKERS];

	memset(&model, 0, sizeof(model));
	model.is_ordered = strstr(settings, "order=key");
	set_up(p, settings);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .overtake = 200, .slow = 500 });
	for (unsigned i = 0; i < WORKERS; i++)
		workers[i] = simcluster_program(c, work, i);
	for (unsigned i = 0; i < 4; i++) {
		program_sleep(p, (int64_t)program_rnd(p, 1200000));
		stop_a_broker(p);
	}
	UNTIL(p, is_empty(p));
	model.stops = true;
	for (unsigned i = 0; i < WORKERS; i++)
		UNTIL(p, (program_interrupt(workers[i]), workers[i]->is_done));
	check_letters(p);
}

static void leases_survive_failovers(struct program *p)
{
	run(p, "mode=queue\ncommit=manual\nredelivery.backoff.ms=0\n");
}

static void keys_stay_in_order(struct program *p)
{
	run(p, "mode=queue\norder=key\nmax.deliveries=1000\nredelivery.backoff.ms=20\n");
}

static const struct script all[] = {
	{ "leases_survive_failovers", leases_survive_failovers, 3 },
	{ "keys_stay_in_order", keys_stay_in_order, 5 },
	{ "leases_survive_failovers@g", leases_survive_failovers, 5 },
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
