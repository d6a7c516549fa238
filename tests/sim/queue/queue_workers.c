/*
 * Workers on all mounts of a simulated cluster empty a queue, while brokers are killed, stopped,
 * paused and isolated, and links are cut. Most faults hit the coordinator. simqueue.h has the
 * rules.
 *
 *   queue_workers NAME [SEED]      prints the history of one script
 */
#include "tests/sim/queue/simqueue.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define JOBS 60U
#define KEYS 7U

static struct job jobs[JOBS];

static struct job *find_job(struct program *p)
{
	const char *value = strstr((const char *)p->data, "\"value\":\"");
	uint64_t n = value ? strtoull(value + 9, NULL, 10) : JOBS;

	MUST(p, n < JOBS);
	return &jobs[n];
}

static bool is_in_order(struct lease l)
{
	ASSERT(l.job == &jobs[l.off]);
	return l.off < KEYS || jobs[l.off - KEYS].end_cnt;
}

static void set_up(struct program *p, const char *settings)
{
	char line[80];

	memset(jobs, 0, sizeof(jobs));
	simqueue_init(&(struct simqueue_options){
		.group = "g",
		.topic = "in",
		.speed = 1,
		.find_job = find_job,
		.is_in_order = strstr(settings, "order=key") ? is_in_order : NULL });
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
		const struct job *job = &jobs[n];

		MUST(p, job->end_cnt);
		MUST(p, cnt[n] >= job->is_rejected && cnt[n] <= job->may_be_rejected);
	}
}

static void run(struct program *p, const char *settings)
{
	struct simcluster *c = p->c;

	set_up(p, settings);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .overtake = 200, .slow = 500 });
	simqueue_start(c);
	for (unsigned i = 0; i <= FAULT_CNT; i++) {
		program_sleep(p, (int64_t)program_rnd(p, 1200000));
		hurt(p, i % FAULT_CNT);
	}
	UNTIL(p, is_empty(p));
	simqueue_stop(p);
	check_letters(p);
}

static void leases_survive_failovers(struct program *p)
{
	run(p, "mode=queue\ncommit=manual\nredelivery.backoff.ms=0\n");
}

static void keys_stay_in_order(struct program *p)
{
	run(p, "commit=next-read\nmode=queue\norder=key\nmax.deliveries=1000\nredelivery.backoff."
	       "ms=20\n");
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

	set_up(p, "commit=next-read\nmode=queue\n");
	old = script_coordinator(c);
	MUST(p, !program_open_at(p, &c->fleet.v[old], NODE_GROUPS, "g/topics/in.json", O_RDONLY));
	len = program_read(p, 0);
	MUST(p, len > 0);
	p->data[len] = '\0';
	l = simqueue_receive(p);
	MUST(p, simqueue_ack(p, l, "renew") >= 0);
	script_isolate(c, old, true);
	UNTIL(p, script_coordinator(c) != old);
	simcluster_program(c, reconnect_later, old);
	MUST(p, simqueue_ack(p, l, "renew") < 0);
	program_close(p);
}

static struct lease outlast_lease(struct program *p, unsigned broker, uint64_t off)
{
	struct lease l;
	int len;

	MUST(p, !program_open_at(p, &p->c->fleet.v[broker], NODE_GROUPS,
				 "g/topics/in@take=1,wait=9s,lease=1s", O_RDONLY));
	len = program_read(p, 0);
	MUST(p, len > 0);
	p->data[len] = '\0';
	l = simqueue_receive(p);
	MUST(p, (uint64_t)l.off == off);
	program_sleep(p, 2000000);
	MUST(p, simqueue_ack(p, l, "renew") == -ESTALE);
	return l;
}

/* A late accept survives a failover, but the next coordinator knows no expired token. */
static void a_late_accept_needs_the_same_coordinator(struct program *p)
{
	unsigned old, other;
	struct lease l;

	set_up(p, "commit=next-read\nmode=queue\nredelivery.backoff.ms=0\n");
	old = script_coordinator(p->c);
	other = (old + 1) % p->c->cnt;
	l = outlast_lease(p, other, 0);
	MUST(p, simqueue_ack(p, l, "accept") >= 0);
	program_close(p);
	l = outlast_lease(p, other, 1);
	restart(p, old, 3000000);
	UNTIL(p, simcluster_is_whole(p->c));
	MUST(p, simqueue_ack(p, l, "accept") == -ESTALE);
	program_close(p);
	MUST(p, look(p, NODE_GROUPS, "g/offsets/in/0") && !strcmp((char *)p->data, "1\n"));
}

static void delete_records(struct program *p)
{
	MUST(p, !program_administer(p, "control", "delete-records in 0 20062\n"));
}

/* The deletion passes the queue's look-ahead, and ends in a newer leader epoch. The local log of a
 * tiered partition still has the deleted records for a moment. */
static void deleted_records_are_not_a_lost_tail(struct program *p)
{
	struct simcluster *c = p->c;
	char lines[20000 + 1] = "";
	struct fleet_broker *b;
	unsigned leader;
	int len;

	script_use_store(p);
	set_up(p, "commit=next-read\nmode=queue\n");
	MUST(p, !program_config(p, p->b, "in",
				"remote.storage.enable=true\nremote.upload.interval.ms=200\n"));
	memset(lines, '\n', sizeof(lines) - 1);
	script_put(p, "in/0", lines);
	leader = script_leader(c, "in", 0);
	restart(p, leader, 2000000);
	UNTIL(p, simcluster_is_whole(c));
	program_sleep(p, 12000000);
	script_put(p, "in/0", "1\n2\n");
	script_put(p, "in/0", "3\n");
	program_sleep(p, 1000000);
	b = &c->fleet.v[script_coordinator(c)];
	MUST(p, !program_open_at(p, b, NODE_GROUPS, "g/topics/in", O_RDONLY));
	len = program_read(p, 0);
	MUST(p, len > 0);
	fleet_slow_disk(b, 20);
	simcluster_program(c, delete_records, 0);
	UNTIL(p, part_view(host_topic_find(b->m.fs->host, "in")->parts[0])->start);
	MUST(p, program_read(p, (unsigned)len) == -ESTALE);
	MUST(p, program_read(p, (unsigned)len) == 2 && *p->data == '3');
	MUST(p, !script_saw(c, "has lost its records"));
	program_close(p);
}

static const struct script all[] = {
	{ "deleted_records_are_not_a_lost_tail", deleted_records_are_not_a_lost_tail, 3 },
	{ "a_deposed_coordinator_renews_nothing", a_deposed_coordinator_renews_nothing, 3 },
	{ "a_late_accept_needs_the_same_coordinator", a_late_accept_needs_the_same_coordinator, 3 },
	{ "leases_survive_failovers", leases_survive_failovers, 3 },
	{ "keys_stay_in_order", keys_stay_in_order, 5 },
	{ "leases_survive_failovers@g", leases_survive_failovers, 5 },
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
