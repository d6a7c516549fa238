/*
 * Workers on all mounts of a simulated cluster empty a queue, while brokers are killed, stopped,
 * paused and isolated, and links are cut. Most faults hit the coordinator. These rules must hold:
 *
 * - A record has one live lease, and a worker whose broker keeps its session never loses its lease.
 * - A record is not delivered again once its `accept` or `reject` has returned.
 * - Each token of a record is higher than the previous one.
 * - With order=key, a record is delivered only after the previous one with its key.
 * - Every record is processed, and a rejected one becomes exactly one dead letter.
 *
 * A worker whose broker has lost its session is "cut off". It can lose its lease, and a deposed
 * coordinator can hand it an outdated one. It must not be able to renew such a lease.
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
	unsigned end_cnt; /* writes of `accept` or `reject` that may have taken effect */
	bool may_be_rejected, is_rejected;
	bool is_done; /* such a write has returned */
};

struct lease {
	unsigned job;
	uint64_t token;
};

static struct {
	struct job jobs[JOBS];
	struct program *workers[WORKERS];
	bool is_cut_off[WORKERS]; /* at any time since the worker's last read began */
	bool is_ordered, stops;
} model;

static uint64_t field(const struct program *p, const char *name, int base)
{
	const char *at = strstr((const char *)p->data, name);

	MUST(p, at);
	return strtoull(at + strlen(name), NULL, base);
}

static bool has_session(const struct program *p)
{
	return !p->b || p->c->known.incarnations[p->b->idx];
}

static void watch_sessions(struct program *p)
{
	for (; !model.stops; program_sleep(p, 10000))
		for (unsigned i = 0; i < WORKERS; i++)
			model.is_cut_off[i] |= !has_session(model.workers[i]);
}

/* Whether the worker can have a live lease with this token. */
static bool may_hold(const struct program *p, const struct job *job, uint64_t token)
{
	const struct program *other = job->holder == p ? NULL : job->holder;

	if (other && other->b->is_up && other->b->lives == job->holder_life &&
	    !model.is_cut_off[other->number])
		return false;
	return !job->is_done && token >= job->token;
}

/* Checks the record in p->data. */
static struct lease receive(struct program *p)
{
	uint64_t n = field(p, "\"value\":\"", 10), token = field(p, "\"lease\":\"", 16);
	struct job *job = &model.jobs[n % JOBS];

	MUST(p, n < JOBS);
	p->c->seen.given++;
	if (!model.is_cut_off[p->number]) {
		MUST(p, may_hold(p, job, token) && token != job->token);
		MUST(p, !model.is_ordered || n < KEYS || model.jobs[n - KEYS].end_cnt);
		job->holder = p;
		job->holder_life = p->life;
		job->token = token;
	}
	return (struct lease){ (unsigned)n, token };
}

static int tell(struct program *p, struct lease l, const char *verb)
{
	char line[80];

	snprintf(line, sizeof(line), "%s in 0 %u lease=%016llx", verb, l.job,
		 (unsigned long long)l.token);
	return program_tell(p, NODE_GROUPS, "g/ack", line);
}

static bool renew(struct program *p, struct lease l)
{
	bool may_be_live = may_hold(p, &model.jobs[l.job], l.token);
	int r = tell(p, l, "renew");

	MUST(p, r < 0 || may_be_live);
	MUST(p, r != -ESTALE || model.is_cut_off[p->number]);
	return r >= 0;
}

static void let_go(struct program *p, struct lease l)
{
	if (model.jobs[l.job].holder == p)
		model.jobs[l.job].holder = NULL;
}

static bool acknowledge(struct program *p, struct lease l, const char *verb)
{
	struct job *job = &model.jobs[l.job];
	bool accepts = !strcmp(verb, "accept"), rejects = !strcmp(verb, "reject");
	int r;

	let_go(p, l);
	job->end_cnt += accepts || rejects;
	job->may_be_rejected |= rejects;
	r = tell(p, l, verb);
	/* The other two may have taken effect before a failover repeated them. */
	if (r == -ESTALE && accepts) {
		MUST(p, model.is_cut_off[p->number]);
		job->end_cnt--;
	}
	job->is_done |= r >= 0 && (accepts || rejects);
	job->is_rejected |= r >= 0 && rejects;
	return r >= 0;
}

static void use_stream(struct program *p)
{
	static const char *const verbs[] = { "accept", "accept", "accept", "release", "reject" };
	uint64_t pos = 0;

	for (bool goes_on = true; goes_on && !model.stops;) {
		struct lease l;
		bool may_fail;
		int len;

		model.is_cut_off[p->number] = !has_session(p);
		len = program_read(p, pos);
		if (len <= 0)
			return;
		pos += (unsigned)len;
		p->data[len] = '\0';
		l = receive(p);
		/* The backoff doubles, so many failures would outlast the script. */
		may_fail = field(p, "\"deliveries\":", 10) < 5;
		/* Some jobs outlast a failover. */
		program_sleep(p, (int64_t)program_rnd(p, program_rnd(p, 6) ? 400000 : 3000000));
		goes_on = renew(p, l);
		program_sleep(p, (int64_t)program_rnd(p, 200000));
		goes_on = goes_on && (!may_fail || program_rnd(p, 8)) &&
			  acknowledge(p, l, verbs[may_fail ? program_rnd(p, ARRAY_CNT(verbs)) : 0]);
		let_go(p, l);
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

static void restart(struct program *p, unsigned i, int64_t after_us)
{
	if (program_rnd(p, 3))
		simcluster_kill(p->c, i, false);
	else
		simcluster_end(p->c, i);
	UNTIL(p, !p->c->fleet.v[i].is_up);
	program_sleep(p, after_us);
	script_start(p, i);
}

enum fault { FAULT_RESTART, FAULT_ISOLATE, FAULT_PAUSE, FAULT_CUT, FAULT_CNT };

static void hurt(struct program *p, enum fault kind)
{
	struct simcluster *c = p->c;
	unsigned i = program_rnd(p, 4) ? script_coordinator(c) : (unsigned)program_rnd(p, c->cnt);
	unsigned other = (i + 1 + (unsigned)program_rnd(p, c->cnt - 1)) % c->cnt;
	int64_t for_us = (int64_t)program_rnd(p, 3500000);
	bool is_outbound = program_rnd(p, 2);

	if (i >= c->cnt)
		return;
	if (kind == FAULT_RESTART) {
		restart(p, i, for_us / 2);
	} else if (kind == FAULT_ISOLATE) {
		script_isolate(c, i, true);
		program_sleep(p, for_us);
		script_isolate(c, i, false);
	} else if (kind == FAULT_PAUSE) {
		fleet_hold(&c->fleet.v[i], (unsigned)program_rnd(p, 200), for_us);
		UNTIL(p, !c->fleet.v[i].hold_at && c->fleet.v[i].held_us <= c->fleet.now_us);
	} else {
		script_cut(c, is_outbound ? i : other, is_outbound ? other : i, true);
		program_sleep(p, for_us);
		script_isolate(c, i, false);
	}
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

		MUST(p, job->end_cnt);
		MUST(p, cnt[n] >= job->is_rejected && cnt[n] <= job->may_be_rejected);
	}
}

static void run(struct program *p, const char *settings)
{
	struct simcluster *c = p->c;
	struct program **workers = model.workers;

	memset(&model, 0, sizeof(model));
	model.is_ordered = strstr(settings, "order=key");
	set_up(p, settings);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .overtake = 200, .slow = 500 });
	for (unsigned i = 0; i < WORKERS; i++)
		workers[i] = simcluster_program(c, work, i);
	simcluster_program(c, watch_sessions, 0);
	for (unsigned i = 0; i <= FAULT_CNT; i++) {
		program_sleep(p, (int64_t)program_rnd(p, 1200000));
		hurt(p, i % FAULT_CNT);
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

static void reconnect_later(struct program *p)
{
	program_sleep(p, 6000 * SCRIPT_SESSION_MS);
	script_isolate(p->c, p->number, false);
}

/* The old coordinator has nothing else to replicate, and does not know that it is deposed. */
static void a_deposed_coordinator_renews_nothing(struct program *p)
{
	struct simcluster *c = p->c;
	struct lease l;
	unsigned old;
	int len;

	memset(&model, 0, sizeof(model));
	set_up(p, "mode=queue\n");
	old = script_coordinator(c);
	MUST(p, !program_open_at(p, &c->fleet.v[old], NODE_GROUPS, "g/topics/in.json", O_RDONLY));
	len = program_read(p, 0);
	MUST(p, len > 0);
	p->data[len] = '\0';
	l = receive(p);
	MUST(p, tell(p, l, "renew") >= 0);
	script_isolate(c, old, true);
	UNTIL(p, script_coordinator(c) != old);
	simcluster_program(c, reconnect_later, old);
	MUST(p, tell(p, l, "renew") < 0);
	program_close(p);
}

static const struct script all[] = {
	{ "a_deposed_coordinator_renews_nothing", a_deposed_coordinator_renews_nothing, 3 },
	{ "leases_survive_failovers", leases_survive_failovers, 3 },
	{ "keys_stay_in_order", keys_stay_in_order, 5 },
	{ "leases_survive_failovers@g", leases_survive_failovers, 5 },
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
