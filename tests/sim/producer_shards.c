/*
 * Resumable producers on several topics, while their coordinators are spread over the brokers and
 * fail (tests/sim/lib/simcluster.h). A producer's size must cover every acknowledged byte, and its
 * topic must hold each line up to that size exactly once.
 *
 *   producer_shards NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

#include "lib/base/hash.h"
#include "lib/base/name.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define TOPICS 6U
#define SHARDS 4U
#define LINES 3000U
#define WRITE_MAX 60U
/* The lengths of "NNNNN\n" and of {"key":"K","value":"NNNNN"} with its newline. */
#define PLAIN_LEN 6U
#define JSON_LEN 28U
#define FIRST_TOPIC "__transaction_state"

/* The producer of one topic. */
static struct source {
	char topic[8], path[32];
	char text[LINES * JSON_LEN + 1];
	unsigned line_len;
	uint64_t sent, acked, synced;
	struct program *shipper;
} sources[TOPICS];

static bool stops;
static unsigned blackout_cnt;

/* ---- Shippers ---- */

static int64_t check_size(struct program *p, const struct source *s)
{
	unsigned blackouts = blackout_cnt;
	uint64_t acked = s->acked;
	int64_t size = program_size(p);

	/* An isolated broker may still believe that it is the coordinator. */
	bool is_current = blackouts == blackout_cnt && simcluster_is_live(p->c, p->b);

	if (size >= 0 && ((uint64_t)size > s->sent || (is_current && (uint64_t)size < acked)))
		simcluster_fail(p->c, "%s has size %lld; %llu bytes were acknowledged, %llu sent",
				s->path, (long long)size, (unsigned long long)acked,
				(unsigned long long)s->sent);
	return size;
}

/* Most writes end inside a line, and some repeat stored bytes. */
static void ship(struct program *p, struct source *s)
{
	unsigned blackouts = blackout_cnt;
	int64_t pos = check_size(p, s);

	while (pos >= 0 && !stops && program_rnd(p, 40)) {
		size_t len = 1 + program_rnd(p, WRITE_MAX);
		int r;

		if (!program_rnd(p, 6))
			pos -= (int64_t)program_rnd(p, (uint64_t)MIN(pos, (int64_t)WRITE_MAX) + 1);
		if ((uint64_t)pos + len > (uint64_t)LINES * s->line_len)
			return;
		s->sent = MAX(s->sent, (uint64_t)pos + len);
		r = program_write_at(p, s->text + pos, len, (uint64_t)pos);
		if (!r || r == -EINVAL)
			simcluster_fail(p->c, "%s rejects %zu bytes at %lld", s->path, len,
					(long long)pos);
		if (r < 0 || blackouts != blackout_cnt)
			return;
		pos += r;
		s->acked = MAX(s->acked, (uint64_t)pos);
		if (!program_rnd(p, 8) && !program_fsync(p) && blackouts == blackout_cnt)
			s->synced = MAX(s->synced, (uint64_t)(pos - pos % s->line_len));
		program_sleep(p, (int64_t)program_rnd(p, 60000));
	}
}

static void shipper(struct program *p)
{
	struct source *s = &sources[p->number];

	for (; !stops; program_sleep(p, 1000 + (int64_t)program_rnd(p, 30000))) {
		struct fleet_broker *b = program_mount(p);

		if (!b || program_open_at(p, b, NODE_TOPICS, s->path, O_WRONLY))
			continue;
		ship(p, s);
		program_close(p);
	}
}

/* ---- Setup and final checks ---- */

static int64_t size_on(struct program *p, unsigned mount, const char *path)
{
	int64_t size;

	MUST(p, !program_open_at(p, &p->c->fleet.v[mount], NODE_TOPICS, path, O_RDONLY));
	size = program_size(p);
	program_close(p);
	return size;
}

static void put_synced(struct program *p, const char *path, const char *text)
{
	MUST(p, !program_open_at(p, program_mount(p), NODE_TOPICS, path, O_WRONLY));
	MUST(p, program_write_at(p, text, strlen(text), 0) == (int)strlen(text));
	MUST(p, !program_fsync(p) && !program_close(p));
}

/* Each topic also gets a producer that stays idle, and whose bytes are only in its record. */
static void make_sources(struct program *p, bool has_json)
{
	char path[40];

	stops = false;
	for (unsigned i = 0; i < p->c->cnt; i++)
		p->c->fleet.v[i].options.config.offsets_partitions = SHARDS;
	for (unsigned i = 0; i < TOPICS; i++) {
		struct source *s = &sources[i];
		bool is_json = has_json && i % 3 == 2;

		*s = (struct source){ .line_len = is_json ? JSON_LEN : PLAIN_LEN };
		snprintf(s->topic, sizeof(s->topic), "s%u", i);
		snprintf(s->path, sizeof(s->path), "s%u/producers/a%s", i, is_json ? ".json" : "");
		for (unsigned n = 0; n < LINES; n++) {
			char *line = s->text + (size_t)n * s->line_len;

			if (is_json)
				sprintf(line, "{\"key\":\"%u\",\"value\":\"%05u\"}\n", n % 7, n);
			else
				sprintf(line, "%05u\n", n);
		}
		script_make_topic(p, s->topic, 2);
		snprintf(path, sizeof(path), "s%u/producers/idle", i);
		put_synced(p, path, "idle");
	}
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
}

/* Waits until every producer has made progress. */
static void await_progress(struct program *p)
{
	uint64_t before[TOPICS];

	for (unsigned i = 0; i < TOPICS; i++)
		before[i] = sources[i].acked;
	for (unsigned i = 0; i < TOPICS; i++)
		UNTIL(p, sources[i].acked > before[i] + WRITE_MAX);
}

static void start_shippers(struct program *p)
{
	for (unsigned i = 0; i < TOPICS; i++)
		sources[i].shipper = simcluster_program(p->c, shipper, i);
	await_progress(p);
}

static bool has_shards(const struct metadata *md)
{
	return md && metadata_find_topic(md, PRODUCER_SHARDS_TOPIC);
}

static int control(struct program *p, const char *line)
{
	int r;

	MUST(p, !program_open_at(p, program_mount(p), NODE_CLUSTER, "control", O_WRONLY));
	r = program_write(p, line, strlen(line));
	program_close(p);
	return r;
}

/* Returns as soon as the first broker has seen the switch. */
static void spread(struct program *p)
{
	MUST(p, !has_shards(script_metadata(p->c)));
	MUST(p, !control(p, "spread\n"));
	UNTIL(p, has_shards(script_metadata(p->c)));
}

static unsigned coordinator_of(struct simcluster *c, const char *topic)
{
	return script_leader(c, PRODUCER_SHARDS_TOPIC,
			     hash_partition(topic, strlen(topic), SHARDS));
}

/* Marks the lines of a partition in `seen`, and returns their number. */
static unsigned read_lines(struct program *p, const struct source *s, unsigned partition,
			   unsigned cnt, bool seen[LINES])
{
	unsigned next = 0, found = 0;
	uint64_t pos = 0;
	char path[20];
	int len;

	snprintf(path, sizeof(path), "%s/%u", s->topic, partition);
	MUST(p, !program_open_at(p, program_mount(p), NODE_TOPICS, path, O_RDONLY));
	for (; (len = program_read(p, pos)) > 0; pos += (unsigned)len) {
		MUST(p, (unsigned)len % PLAIN_LEN == 0);
		for (unsigned at = 0; at < (unsigned)len; at += PLAIN_LEN, found++) {
			unsigned n = (unsigned)strtoul((const char *)p->data + at, NULL, 10);

			if (n < next || n >= cnt || seen[n])
				simcluster_fail(p->c, "%s has line %u twice, late or past the size",
						path, n);
			seen[n] = true;
			next = n + 1;
		}
	}
	MUST(p, !len && !program_close(p));
	return found;
}

static void check_source(struct program *p, const struct source *s)
{
	int64_t size = size_on(p, 0, s->path);
	unsigned cnt = (unsigned)size / s->line_len;
	bool seen[LINES] = { 0 };
	char idle[40];

	MUST(p, size >= (int64_t)s->acked && size <= (int64_t)s->sent);
	snprintf(idle, sizeof(idle), "%s/producers/idle", s->topic);
	for (unsigned i = 0; i < p->c->cnt; i++)
		MUST(p, size_on(p, i, s->path) == size && size_on(p, i, idle) == 4);
	MUST(p, read_lines(p, s, 0, cnt, seen) + read_lines(p, s, 1, cnt, seen) == cnt);
}

static void finish(struct program *p)
{
	bool has_several = false;

	await_progress(p);
	stops = true;
	for (unsigned i = 0; i < TOPICS; i++)
		UNTIL(p, sources[i].shipper->is_done);
	UNTIL(p, simcluster_is_settled(p->c));
	for (unsigned i = 0; i < TOPICS; i++)
		check_source(p, &sources[i]);
	for (unsigned i = 1; !has_several; i = i % (TOPICS - 1) + 1) {
		has_several = coordinator_of(p->c, sources[i].topic) != coordinator_of(p->c, "s0");
		program_sleep(p, 10000);
	}
}

/* ---- Scripts ---- */

/* Kills or isolates a broker until its roles have moved, and lets it return. */
static void disturb(struct program *p, unsigned i)
{
	struct simcluster *c = p->c;
	uint64_t how = program_rnd(p, 3);

	if (i == c->cnt)
		return;
	if (how == 2)
		script_isolate(c, i, true);
	else
		simcluster_kill(c, i, how == 1);
	program_sleep(p, (int64_t)program_rnd(p, 2000LL * SCRIPT_SESSION_MS));
	if (how == 2)
		script_isolate(c, i, false);
	else
		script_start(p, i);
	UNTIL(p,
	      simcluster_is_live(c, &c->fleet.v[i]) && simcluster_is_recovered(c, &c->fleet.v[i]));
}

/* The first fault hits the old coordinator or a new one while the records are being copied. */
static void coordinators_fail(struct program *p)
{
	struct simcluster *c = p->c;

	make_sources(p, true);
	start_shippers(p);
	spread(p);
	program_sleep(p, (int64_t)program_rnd(p, 40000));
	disturb(p, program_rnd(p, 2) ? script_leader(c, FIRST_TOPIC, 0) : coordinator_of(c, "s0"));
	for (unsigned i = 0; i < 3; i++) {
		await_progress(p);
		disturb(p, coordinator_of(c, sources[program_rnd(p, TOPICS)].topic));
	}
	finish(p);
}

/* A shard leaves its coordinator, which loses its replica, and then returns to it. */
static void shard_is_reassigned(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned shard = hash_partition("s0", 2, SHARDS), own;
	char line[80];

	make_sources(p, true);
	spread(p);
	start_shippers(p);
	own = coordinator_of(c, "s0");
	for (unsigned step = 2; step--;) {
		unsigned first = (own + step) % c->cnt;

		snprintf(line, sizeof(line), "reassign " PRODUCER_SHARDS_TOPIC " %u %u,%u,%u\n",
			 shard, first + 1, (first + 1) % c->cnt + 1, (first + 2) % c->cnt + 1);
		MUST(p, !control(p, line));
		UNTIL(p, script_copy(c, PRODUCER_SHARDS_TOPIC, shard, first) == IN_SYNC);
		MUST(p, !control(p, "elect " PRODUCER_SHARDS_TOPIC "\n"));
		UNTIL(p, coordinator_of(c, "s0") == first &&
				 (!step || !script_copy(c, PRODUCER_SHARDS_TOPIC, shard, own)));
		await_progress(p);
	}
	finish(p);
}

static void black_out(struct program *p)
{
	simcluster_blackout(p->c);
	blackout_cnt++;
	for (unsigned i = 0; i < TOPICS; i++)
		sources[i].acked = sources[i].synced;
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	await_progress(p);
}

static void all_brokers_lose_power(struct program *p)
{
	make_sources(p, false);
	start_shippers(p);
	spread(p);
	program_sleep(p, (int64_t)program_rnd(p, 60000));
	black_out(p);
	black_out(p);
	finish(p);
}

static unsigned find_controller(struct simcluster *c)
{
	unsigned i = 0;

	while (i < c->cnt && !simcluster_is_controller(&c->fleet.v[i]))
		i++;
	return i;
}

/* Returns a controller that has no replica of the old coordinator's log. */
static unsigned elect_elsewhere(struct program *p)
{
	struct simcluster *c = p->c;

	for (;;) {
		unsigned controller = find_controller(c);

		if (!script_copy(c, FIRST_TOPIC, 0, controller))
			return controller;
		simcluster_kill(c, controller, false);
		UNTIL(p, find_controller(c) < c->cnt);
		script_start(p, controller);
		UNTIL(p, simcluster_is_whole(c) && find_controller(c) < c->cnt);
	}
}

static unsigned waiting_cnt;

/* p->number is mount * TOPICS + topic. The first write needs the leaders of the topic, which the
 * mount may be unable to reach later. */
static void write_late(struct program *p)
{
	char path[40];

	snprintf(path, sizeof(path), "s%u/producers/late", p->number % TOPICS);
	MUST(p,
	     !program_open_at(p, &p->c->fleet.v[p->number / TOPICS], NODE_TOPICS, path, O_WRONLY));
	MUST(p, program_write_at(p, "la", 2, 0) == 2);
	waiting_cnt++;
	UNTIL(p, !waiting_cnt);
	MUST(p, program_write_at(p, "te", 2, 2) == 2 && !program_close(p));
}

/* The old coordinator misses the switch, and still acknowledges writes on its own mount. */
static void old_coordinator_misses_the_switch(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned old, controller;
	struct program *writers[TOPICS];
	char path[40];

	make_sources(p, true);
	/* Otherwise, the switch would first move the producers to the groups' coordinator. */
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "first"));
	old = metadata_find_topic(script_metadata(c), OFFSETS_TOPIC)->partitions->replicas[0] - 1;
	UNTIL(p, script_leader(c, FIRST_TOPIC, 0) == old);
	controller = elect_elsewhere(p);
	UNTIL(p, script_leader(c, FIRST_TOPIC, 0) == old);
	start_shippers(p);
	for (unsigned i = 0; i < TOPICS; i++)
		writers[i] = simcluster_program(c, write_late, old * TOPICS + i);
	UNTIL(p, waiting_cnt == TOPICS);
	spread(p);
	script_cut(c, controller, old, true);
	program_sleep(p, SCRIPT_SESSION_MS / 4 * 1000LL);
	waiting_cnt = 0;
	program_sleep(p, SCRIPT_SESSION_MS / 4 * 1000LL);
	script_cut(c, controller, old, false);
	for (unsigned i = 0; i < TOPICS; i++)
		UNTIL(p, writers[i]->is_done);
	finish(p);
	for (unsigned i = 0; i < TOPICS; i++) {
		snprintf(path, sizeof(path), "s%u/producers/late", i);
		MUST(p, size_on(p, old, path) == 4);
	}
}

/* A topic's producers end with it, whether it is deleted before or after the switch. */
static void topics_are_recreated(struct program *p)
{
	struct simcluster *c = p->c;
	struct open_file stale;
	unsigned own, mount;

	make_sources(p, false);
	MUST(p, !program_rmdir(p, program_mount(p), "s0"));
	script_make_topic(p, "s0", 1);
	spread(p);
	MUST(p, size_on(p, 0, "s0/producers/idle") == 0 && size_on(p, 0, "s1/producers/idle") == 4);
	own = coordinator_of(c, "s1");
	mount = script_another(c, own, own);
	MUST(p, !program_open_at(p, &c->fleet.v[mount], NODE_TOPICS, "s1/producers/b", O_WRONLY));
	stale = program_put_aside(p);
	MUST(p, !program_rmdir(p, p->b, "s1") && !program_mkdir(p, p->b, "s1"));
	MUST(p, size_on(p, mount, "s1/producers/idle") == 0);
	put_synced(p, "s1/producers/idle", "new\nx");
	simcluster_kill(c, own, false);
	MUST(p, size_on(p, mount, "s1/producers/idle") == 5);
	/* The file is not reopened in the new topic. */
	program_take_up(p, &stale);
	MUST(p, program_write_at(p, "old\n", 4, 0) == -ENODEV && program_fsync(p) == -ENODEV);
	program_close(p);
	MUST(p, size_on(p, mount, "s1/producers/b") == 0);
	script_start(p, own);
}

static const struct script all[] = {
	{ "coordinators_fail_of_three", coordinators_fail, 3 },
	{ "coordinators_fail_of_five", coordinators_fail, 5 },
	{ "shard_is_reassigned", shard_is_reassigned, 5 },
	{ "all_brokers_lose_power", all_brokers_lose_power, 3 },
	{ "old_coordinator_misses_the_switch", old_coordinator_misses_the_switch, 5 },
	{ "topics_are_recreated", topics_are_recreated, 3 },
};

int main(int argc, char **argv)
{
	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
