/*
 * Reads, followers and conditional writes by key, in a cluster of complete brokers
 * (tests/sim/lib/simcluster.h). Even seeds inject random faults, and odd ones run a script. At the
 * end, every result is compared with a scan of the partition.
 *
 *   - A stored write met its condition and is stored once. A rejected one is never stored.
 *   - EEXIST means that the condition was false at some time during the call.
 *   - A read omits no record of the key that its mount had shown in the partition before.
 *   - A follower gets each record of its key, without the help of a later append.
 *
 *   keys 1 SEED      prints the history of that seed
 */
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/faults/simfaults.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define TOPIC "k"
#define KEYS 4U
#define WRITERS 4U
#define OPS_MAX 8192U
#define FAULTS_US 4000000
#define ANYWHERE (-1)
#define PENDING 1

/* Each record has the index of its attempt in a header. */
struct attempt {
	unsigned key;
	bool is_tombstone;
	int64_t expected, offset; /* offset is -1 unless the final scan finds it */
	int64_t began_us, ended_us;
	int result;
};

struct row {
	int64_t offset;
	unsigned id;
};

struct rows {
	struct row *v;
	unsigned cnt;
};

enum read_kind { READ_FROM, READ_LAST, READ_LATEST_VALUE, READ_KINDS };

struct reading {
	enum read_kind kind;
	unsigned key;
	int64_t arg;
	int64_t known_end; /* of the partition, on this mount and before the read */
	struct rows got;
};

static struct model {
	struct attempt attempts[OPS_MAX];
	struct reading readings[OPS_MAX];
	unsigned attempt_cnt, reading_cnt, client_cnt;
	struct rows followed[FLEET_MAX];
	bool clients_stop, followers_stop;
} *model;

/* ---- Files ---- */

/* Moves the complete lines of the text to the rows. */
static void parse(struct buf *text, struct rows *out)
{
	for (char *end; text->len && (end = memchr(text->data, '\n', text->len));) {
		const char *line = (const char *)text->data, *offset, *id;

		*end = '\0';
		offset = strstr(line, "\"offset\":");
		id = strstr(line, "\"id\":\"");
		out->v = reallocarray(out->v, out->cnt + 1, sizeof(*out->v));
		ASSERT(offset && id && out->v);
		out->v[out->cnt++] =
			(struct row){ strtoll(strchr(offset, ':') + 1, NULL, 10),
				      (unsigned)strtoul(strchr(id, ':') + 2, NULL, 10) };
		buf_consume(text, (size_t)(end - line) + 1);
	}
}

static int read_rows(struct program *p, unsigned mount, const char *path, struct rows *out)
{
	struct buf text;
	int r;

	buf_init(&text);
	r = script_cat(p, mount, NODE_TOPICS, path, &text);
	if (!r)
		parse(&text, out);
	buf_fini(&text);
	return r;
}

static int64_t end_of(const struct rows *rows)
{
	return rows->cnt ? rows->v[rows->cnt - 1].offset + 1 : 0;
}

/* Returns NULL if the read fails. */
static const struct reading *read_key(struct program *p, enum read_kind kind, unsigned key)
{
	const struct fleet_broker *b = program_mount(p);
	const unsigned life = b ? b->lives : 0;
	struct rows last = { 0 };
	int r = b ? read_rows(p, b->idx, TOPIC "/0@-1..json", &last) : -ENOTCONN;
	struct reading g = { .kind = kind, .key = key, .known_end = end_of(&last) };
	char path[64];

	free(last.v);
	if (r || !b->is_mounted || b->lives != life)
		return NULL;
	g.arg = kind == READ_FROM ? (int64_t)program_rnd(p, (uint64_t)g.known_end + 1)
				  : -1 - (int64_t)program_rnd(p, 3);
	if (kind == READ_LATEST_VALUE)
		snprintf(path, sizeof(path), TOPIC "/keys/%u/value.json", key);
	else
		snprintf(path, sizeof(path), TOPIC "/keys/%u/all@%lld..json", key,
			 (long long)g.arg);
	r = read_rows(p, b->idx, path, &g.got);
	if (r && (r != -ENOENT || kind != READ_LATEST_VALUE))
		return NULL;
	ASSERT(model->reading_cnt < OPS_MAX);
	model->readings[model->reading_cnt] = g;
	return &model->readings[model->reading_cnt++];
}

static unsigned attempt_new(unsigned key, int64_t expected, bool is_tombstone)
{
	ASSERT(model->attempt_cnt < OPS_MAX);
	model->attempts[model->attempt_cnt] = (struct attempt){ .key = key,
								.is_tombstone = is_tombstone,
								.expected = expected,
								.offset = -1,
								.result = PENDING };
	return model->attempt_cnt++;
}

static int write_key(struct program *p, struct fleet_broker *b, unsigned id)
{
	struct attempt *a = &model->attempts[id];
	char text[80];
	int r;

	if (a->expected == ANYWHERE)
		snprintf(text, sizeof(text), "keys/%u/all.json", a->key);
	else
		snprintf(text, sizeof(text), "keys/%u/all@%lld.json", a->key,
			 (long long)a->expected);
	r = b ? program_open(p, b, TOPIC, text, O_WRONLY) : -ENOTCONN;
	if (r) {
		a->result = -EBADF;
		return r;
	}
	snprintf(text, sizeof(text), "{\"headers\":{\"id\":\"%u\"},\"value\":%s}\n", id,
		 a->is_tombstone ? "null" : "\"some value\"");
	a->began_us = p->c->fleet.now_us;
	a->result = program_write(p, text, strlen(text));
	a->ended_us = p->c->fleet.now_us;
	MUST(p, a->result != -ERANGE && a->result != -EDOM && a->result != -EBUSY);
	program_close(p);
	return a->result;
}

/* ---- The comparison with a scan. A *state* is the number of records that a key has. ---- */

static const struct attempt *attempt_at(const struct rows *log, unsigned idx)
{
	return &model->attempts[log->v[idx].id];
}

static bool has_value(const struct rows *log, unsigned state)
{
	return state && !attempt_at(log, state - 1)->is_tombstone;
}

static bool holds(const struct rows *log, unsigned state, int64_t expected)
{
	if (expected <= 0)
		return expected == ANYWHERE || !has_value(log, state);
	return state && log->v[state - 1].offset == expected - 1;
}

static bool is_conflict_real(const struct rows *log, const struct attempt *a)
{
	for (unsigned state = log->cnt; state; state--) {
		const struct attempt *newest = attempt_at(log, state - 1);

		if (newest->began_us <= a->ended_us && !holds(log, state, a->expected))
			return true;
		if (!newest->result && newest->ended_us < a->began_us)
			return false;
	}
	return !holds(log, 0, a->expected);
}

static bool are_rows(const struct rows *got, const struct rows *log, unsigned from, unsigned to)
{
	if (got->cnt != to - from)
		return false;
	for (unsigned i = 0; i < got->cnt; i++)
		if (got->v[i].id != log->v[from + i].id ||
		    got->v[i].offset != log->v[from + i].offset)
			return false;
	return true;
}

static unsigned state_at(const struct rows *log, int64_t end)
{
	unsigned state = 0;

	while (state < log->cnt && log->v[state].offset < end)
		state++;
	return state;
}

static bool is_reading_right(const struct rows *log, const struct reading *g)
{
	for (unsigned state = state_at(log, g->known_end); state <= log->cnt; state++) {
		const unsigned from = g->kind == READ_FROM   ? state_at(log, g->arg)
				      : g->kind == READ_LAST ? state - MIN(state, (unsigned)-g->arg)
							     : state - has_value(log, state);

		if (are_rows(&g->got, log, from, state))
			return true;
	}
	return false;
}

static void check_key(struct program *p, unsigned key)
{
	struct rows log = { 0 };
	unsigned cnt = 0;

	MUST(p, !read_rows(p, 0, TOPIC "/0@0..json", &log));
	for (unsigned i = 0; i < log.cnt; i++)
		if (attempt_at(&log, i)->key == key)
			log.v[cnt++] = log.v[i];
	log.cnt = cnt;
	for (unsigned i = 0; i < log.cnt; i++) {
		struct attempt *a = &model->attempts[log.v[i].id];

		MUST(p, !a->result || a->result == -EHOSTUNREACH || a->result == -ENOTCONN ||
				a->result == -ECONNABORTED);
		MUST(p, a->offset < 0 && holds(&log, i, a->expected));
		a->offset = log.v[i].offset;
	}
	for (unsigned id = 0; id < model->attempt_cnt; id++) {
		const struct attempt *a = &model->attempts[id];

		if (a->key == key && (a->result ? a->result == -EEXIST && !is_conflict_real(&log, a)
						: a->offset < 0))
			simcluster_fail(p->c, "write %u wrongly returned %d", id, a->result);
	}
	for (unsigned kind = 0; kind < READ_KINDS; kind++)
		MUST(p, read_key(p, kind, key));
	for (const struct reading *g = model->readings; g < model->readings + model->reading_cnt;
	     g++)
		if (g->key == key && !is_reading_right(&log, g))
			simcluster_fail(p->c, "read %u of key %u at %lld ended at %lld of %lld",
					g->kind, key, (long long)g->arg, (long long)end_of(&g->got),
					(long long)g->known_end);
	for (unsigned i = key; model->followers_stop && i < p->c->cnt; i += KEYS)
		MUST(p, are_rows(&model->followed[i], &log, 0, log.cnt));
	free(log.v);
}

static void check_keys(struct program *p)
{
	for (unsigned key = 0; key < KEYS; key++)
		check_key(p, key);
}

/* ---- Random faults ---- */

static void compete(struct program *p)
{
	for (model->client_cnt++; !model->clients_stop;) {
		const unsigned key = (unsigned)program_rnd(p, KEYS);
		const struct reading *g = read_key(p, (unsigned)program_rnd(p, READ_KINDS), key);
		int64_t expected = g ? end_of(&g->got) : 0;

		program_sleep(p, (int64_t)program_rnd(p, 80000));
		if (!program_rnd(p, 4))
			expected = program_rnd(p, 2) ? ANYWHERE : expected + 1;
		write_key(p, program_mount(p), attempt_new(key, expected, !program_rnd(p, 4)));
	}
	model->client_cnt--;
}

/* Follows one key on the mount with the program's number, and resumes after every error. */
static void follow(struct program *p)
{
	struct fleet_broker *b = &p->c->fleet.v[p->number];
	struct rows *got = &model->followed[p->number];
	struct buf text;
	char name[48];

	buf_init(&text);
	for (; !model->followers_stop; program_sleep(p, 20000)) {
		uint64_t pos = 0;

		snprintf(name, sizeof(name), "keys/%u/all@%lld.json", p->number % KEYS,
			 (long long)end_of(got));
		if (!b->is_up || !b->is_mounted || program_open(p, b, TOPIC, name, O_RDONLY))
			continue;
		buf_reset(&text);
		for (int len; !model->followers_stop && (len = program_read(p, pos)) > 0;) {
			pos += (uint64_t)len;
			buf_put(&text, p->data, (size_t)len);
			parse(&text, got);
		}
		program_close(p);
	}
	buf_fini(&text);
}

static void await_followers(struct program *p, unsigned key)
{
	const struct reading *g = read_key(p, READ_LAST, key);

	MUST(p, g);
	for (unsigned i = key; i < p->c->cnt; i += KEYS)
		UNTIL(p, end_of(&model->followed[i]) >= end_of(&g->got));
}

static bool has_recovered(struct program *p)
{
	program_sleep(p, 20000);
	for (unsigned i = 0; i < p->c->cnt; i++)
		if (p->c->full_until_us[i] > p->c->fleet.now_us)
			return false;
	return !model->client_cnt && simcluster_is_writable(p->c);
}

static void random_faults(struct program *p)
{
	struct program *followers[FLEET_MAX] = { 0 };
	struct simcluster *c = p->c;

	if (program_rnd(p, 2))
		simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .lose = 200,
									 .overtake = 200,
									 .slow = 500,
									 .breaks = 2000 });
	for (unsigned i = 0; i < WRITERS; i++)
		simcluster_program(c, compete, i);
	for (unsigned i = 0; i < c->cnt; i++)
		followers[i] = simcluster_program(c, follow, i);
	simfaults_inject(p, FAULTS_US, false);
	model->clients_stop = true;
	simcluster_heal(c);
	UNTIL(p, has_recovered(p));
	for (unsigned key = 0; key < KEYS; key++)
		await_followers(p, key);
	for (unsigned key = 0; key < KEYS; key++) {
		MUST(p, !write_key(p, program_mount(p), attempt_new(key, ANYWHERE, false)));
		await_followers(p, key);
	}
	model->followers_stop = true;
	for (unsigned i = 0; i < c->cnt; i++)
		program_interrupt(followers[i]);
}

/* ---- Scripts ---- */

static void write_once(struct program *p)
{
	write_key(p, &p->c->fleet.v[p->order.mount], p->number);
}

/* Starts a write, and returns the place of its result. */
static const int *start(struct simcluster *c, unsigned mount, unsigned key, int64_t expected)
{
	const unsigned id = attempt_new(key, expected, false);

	simcluster_program(c, write_once, id)->order.mount = mount;
	return &model->attempts[id].result;
}

static unsigned leader(struct simcluster *c)
{
	return script_leader(c, TOPIC, 0);
}

/* Gives key 0 a record at offset 0, which connects every follower to the leader. */
static void warm_up(struct program *p)
{
	/* Each cache miss makes a remote writer retry. Several in a row would outlast the session
	 * of the follower that a script cuts off. The seeds with random faults keep the misses. */
	simdisk_set_cold(p->c->fleet.v[leader(p->c)].sim, 0);
	MUST(p, !write_key(p, program_mount(p), attempt_new(0, 0, false)));
	program_sleep(p, 100000);
}

/* No writer is rejected because of a record that one replica lacks, and no other key waits. */
static void conflict_waits_for_the_commit(struct program *p)
{
	struct simcluster *c = p->c;
	const unsigned a = leader(c), b = script_another(c, a, a), slow = script_another(c, a, b);
	const int *winner, *other, *losers[4];

	warm_up(p);
	script_cut(c, a, slow, true);
	winner = start(c, a, 0, 1);
	UNTIL(p, script_end_of(c, TOPIC, 0, a) == 2);
	for (unsigned i = 0; i < ARRAY_CNT(losers); i++)
		losers[i] = start(c, i % 2 ? a : b, 0, i / 2);
	program_sleep(p, 10000);
	other = start(c, b, 1, 0);
	UNTIL(p, script_end_of(c, TOPIC, 0, a) == 3);
	program_sleep(p, 100000);
	for (unsigned i = 0; i < ARRAY_CNT(losers); i++)
		MUST(p, *losers[i] == PENDING);
	script_cut(c, a, slow, false);
	for (unsigned i = 0; i < ARRAY_CNT(losers); i++)
		UNTIL(p, *losers[i] == -EEXIST);
	UNTIL(p, !*winner && !*other);
}

/* A deposed leader has missed the tombstone of one key, and the first record of another. */
static void deposed_leader_reports_no_conflict(struct program *p)
{
	struct simcluster *c = p->c;
	const unsigned a = leader(c);
	const int *create, *update;

	warm_up(p);
	script_isolate(c, a, true);
	UNTIL(p, leader(c) != a && leader(c) < c->cnt);
	MUST(p, !write_key(p, &c->fleet.v[leader(c)], attempt_new(0, 1, true)));
	MUST(p, !write_key(p, &c->fleet.v[leader(c)], attempt_new(1, 0, false)));
	create = start(c, a, 0, 0);
	update = start(c, a, 1, 3);
	WHILE_MS(p, 500, *create == PENDING && *update == PENDING);
	script_isolate(c, a, false);
	UNTIL(p, !*create && !*update);
}

/* The leader dies before it responds. Its successor has the record, and recognizes the retry. */
static void retry_is_not_a_conflict(struct program *p)
{
	struct simcluster *c = p->c;
	const unsigned a = leader(c), b = script_another(c, a, a), other = script_another(c, a, b);
	const int *winner, *loser;

	warm_up(p);
	script_cut(c, other, a, true);
	winner = start(c, b, 0, 1);
	UNTIL(p, script_end_of(c, TOPIC, 0, b) == 2 && script_end_of(c, TOPIC, 0, other) == 2);
	loser = start(c, b, 0, 1);
	WHILE_MS(p, 10, *winner == PENDING && *loser == PENDING);
	simcluster_kill(c, a, false);
	UNTIL(p, !*winner && *loser == -EEXIST);
}

static void make_topic(struct program *p)
{
	MUST(p, !program_administer(p, "control",
				    "create " TOPIC " key.index=true segment.bytes=2048\n"));
}

static void play(struct simcluster *c)
{
	static typeof(&make_topic)
		const scripts[] = { conflict_waits_for_the_commit,
				    deposed_leader_reports_no_conflict, retry_is_not_a_conflict };
	const bool is_scripted = c->seed % 2;

	c->has_no_relays = is_scripted || c->seed % 3 == 0;
	c->has_own_topics = true;
	c->last_check = check_keys;
	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.session_timeout_ms = SCRIPT_SESSION_MS;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	simcluster_program(c, make_topic, 0);
	simcluster_must(c, simcluster_is_idle, "the topic is not created");
	simcluster_program(
		c, is_scripted ? scripts[c->seed / 2 % ARRAY_CNT(scripts)] : random_faults, 0);
	if (!simcluster_run(c, 3LL * CLUSTER_HEAL_US, simcluster_is_idle))
		simcluster_fail(c, "the programs do not end");
	simcluster_finish(c);
}

static bool prints;

static void run_seed(uint64_t seed)
{
	struct simcluster *c = calloc(1, sizeof(*c));

	model = calloc(1, sizeof(*model));
	ASSERT(c && model);
	/* With five brokers, two mounts have no replica. */
	simcluster_init(c, seed, seed % 4 ? 3 : 5, prints);
	play(c);
	simcluster_fini(c);
	for (unsigned i = 0; i < model->reading_cnt; i++)
		free(model->readings[i].got.v);
	for (unsigned i = 0; i < FLEET_MAX; i++)
		free(model->followed[i].v);
	free(model);
	free(c);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && !strcmp(argv[1], "1");
	return seeds_main(argc, argv, getenv("TOPICFS_SHORT") ? 12 : 100, run_seed);
}
