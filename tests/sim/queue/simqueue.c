#include "tests/sim/queue/simqueue.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define WORKERS 4U

static struct simqueue {
	struct simqueue_options options;
	struct program *workers[WORKERS];
	bool is_cut_off[WORKERS]; /* at any time since the worker's last read began */
	bool stops;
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

bool simqueue_is_leased(const struct job *job)
{
	const struct program *p = job->holder;

	return p && p->b->is_up && p->b->lives == job->holder_life && !model.is_cut_off[p->number];
}

/* Whether the worker can have a live lease with this token. */
static bool may_hold(const struct program *p, const struct job *job, uint64_t token)
{
	if (job->holder != p && simqueue_is_leased(job))
		return false;
	return !job->is_done && token >= job->token;
}

struct lease simqueue_receive(struct program *p)
{
	uint64_t token = field(p, "\"lease\":\"", 16);
	struct job *job = model.options.find_job(p);
	struct lease l = { job, (unsigned)field(p, "\"partition\":", 10),
			   (unsigned)field(p, "\"offset\":", 10), token };

	simcluster_note(p->c, "queue", "p%u on %u leases %u %u with %llx", p->idx, p->b->idx + 1,
			l.partition, l.off, (unsigned long long)token);
	p->c->seen.given++;
	if (!model.is_cut_off[p->number]) {
		MUST(p, may_hold(p, job, token) && token != job->token);
		MUST(p, !model.options.is_in_order || model.options.is_in_order(l));
		job->holder = p;
		job->holder_life = p->life;
		job->token = token;
	}
	return l;
}

int simqueue_ack(struct program *p, struct lease l, const char *verb)
{
	char line[80], path[40];

	snprintf(line, sizeof(line), "%s %s %u %u lease=%016llx", verb, model.options.topic,
		 l.partition, l.off, (unsigned long long)l.token);
	snprintf(path, sizeof(path), "%s/ack", model.options.group);
	return program_tell(p, NODE_GROUPS, path, line);
}

static bool renew(struct program *p, struct lease l)
{
	bool may_be_live = may_hold(p, l.job, l.token);
	int r = simqueue_ack(p, l, "renew");

	MUST(p, r < 0 || may_be_live);
	MUST(p, r != -ESTALE || model.is_cut_off[p->number] ||
			(model.options.may_be_deleted && model.options.may_be_deleted(l)));
	return r >= 0;
}

static void let_go(struct program *p, struct lease l)
{
	if (l.job->holder == p)
		l.job->holder = NULL;
}

static bool acknowledge(struct program *p, struct lease l, const char *verb)
{
	struct job *job = l.job;
	bool accepts = !strcmp(verb, "accept"), rejects = !strcmp(verb, "reject");
	int r;

	let_go(p, l);
	job->end_cnt += accepts || rejects;
	job->may_be_rejected |= rejects;
	r = simqueue_ack(p, l, verb);
	MUST(p, r != -ESTALE || !accepts || model.is_cut_off[p->number]);
	job->end_cnt -= r == -ESTALE && (accepts || rejects);
	job->is_done |= r >= 0 && (accepts || rejects);
	job->is_rejected |=
		r >= 0 && rejects && !(model.options.may_be_gone && model.options.may_be_gone(l));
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
		l = simqueue_receive(p);
		/* The backoff doubles, so many failures would outlast the script. */
		may_fail = field(p, "\"deliveries\":", 10) < 5;
		/* Some jobs outlast a failover. */
		program_sleep(p, (int64_t)program_rnd(p, program_rnd(p, 6) ? 400000 : 3000000) /
					 model.options.speed);
		goes_on = renew(p, l);
		program_sleep(p, (int64_t)program_rnd(p, 200000) / model.options.speed);
		goes_on = goes_on && (!may_fail || program_rnd(p, 8)) &&
			  acknowledge(p, l, verbs[may_fail ? program_rnd(p, ARRAY_CNT(verbs)) : 0]);
		let_go(p, l);
	}
}

static void work(struct program *p)
{
	char path[40];

	snprintf(path, sizeof(path), "%s/topics/%s.json", model.options.group, model.options.topic);
	while (!model.stops) {
		struct fleet_broker *b = program_mount(p);

		if (b && !program_open_at(p, b, NODE_GROUPS, path, O_RDONLY)) {
			use_stream(p);
			program_close(p);
		}
		program_sleep(p, 10000);
	}
}

void simqueue_init(const struct simqueue_options *options)
{
	model = (struct simqueue){ .options = *options };
}

void simqueue_start(struct simcluster *c)
{
	for (unsigned i = 0; i < WORKERS; i++)
		model.workers[i] = simcluster_program(c, work, i);
	simcluster_program(c, watch_sessions, 0);
}

void simqueue_stop(struct program *p)
{
	model.stops = true;
	for (unsigned i = 0; i < WORKERS; i++)
		UNTIL(p, (program_interrupt(model.workers[i]), model.workers[i]->is_done));
}
