/*
 * Erases keys under random faults, in a cluster of complete brokers (tests/sim/lib/simcluster.h).
 *
 *   - After an erasure has succeeded, its mount shows no earlier value of the key. Neither does a
 *     broker that has started since then.
 *   - Once no erasure is pending, no file of any broker has such a value.
 *   - The listing of the values then agrees with a scan of the partition.
 *   - Every other acknowledged record is stored exactly once, and all mounts show the same.
 *     With compaction, which odd seeds have, a key keeps at least one value.
 *
 *   erasure 1 SEED      prints the history of that seed
 */
#include "daemon/core/host.h"
#include "lib/base/word_parse.h"
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/faults/simfaults.h"
#include "tests/sim/lib/simerasure.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define TOPIC "e"
/* The last of them stands for the records without a key. */
#define KEYS 6U
#define VALUES_MAX 8192U
#define FAULTS_US 5000000
#define CREATE "create " TOPIC " key.index=true segment.bytes=2048"
#define COMPACT " cleanup.policy=compact min.cleanable.dirty.ratio=0"
#define PREFIX "value#"

struct value {
	unsigned key;
	bool is_written, is_erased;
	bool is_at_risk; /* an erasure of its key was running during the write, or began later */
	bool is_doomed;	 /* it was acknowledged before the running erasure began */
	/* The runs of the brokers when the erasure succeeded, or 0 for the one that made it. */
	unsigned lives[FLEET_MAX];
};

static struct model {
	struct value values[VALUES_MAX];
	unsigned value_cnt, client_cnt;
	bool is_erasing[KEYS]; /* after an error, the erasure can take effect at any time */
	bool clients_stop, is_compacted;
} *model;

/* Returns the next value in the text, or NULL. */
static struct value *next_value(struct word *text)
{
	const size_t len = strlen(PREFIX "0000#");

	for (;;) {
		const char *at = memmem(text->text, text->len, PREFIX, strlen(PREFIX));

		if (!at || (size_t)(text->text + text->len - at) < len)
			return NULL;
		text->len -= (size_t)(at + 1 - text->text);
		text->text = at + 1;
		if (at[len - 1] == '#')
			return &model->values[strtoul(at + strlen(PREFIX), NULL, 10) % VALUES_MAX];
	}
}

static void write_batch(struct program *p)
{
	const unsigned first = model->value_cnt, cnt = 1 + (unsigned)program_rnd(p, 4);
	struct fleet_broker *b = program_mount(p);
	struct buf text = {};

	ASSERT(first + cnt <= VALUES_MAX);
	for (; model->value_cnt < first + cnt; model->value_cnt++) {
		struct value *v = &model->values[model->value_cnt];

		v->key = (unsigned)program_rnd(p, KEYS - model->is_compacted);
		v->is_at_risk = model->is_erasing[v->key];
		if (v->key < KEYS - 1)
			buf_printf(&text, "{\"key\":\"%u\",", v->key);
		else
			buf_put_u8(&text, '{');
		buf_printf(&text, "\"value\":\"" PREFIX "%04u#\"}\n", model->value_cnt);
	}
	if (b && !program_open(p, b, TOPIC, "0.json", O_WRONLY)) {
		const int r =
			program_write(p, (const char *)text.data, text.len) ?: program_fsync(p);

		for (unsigned i = first; !r && i < first + cnt; i++)
			model->values[i].is_written = true;
		program_close(p);
	}
	buf_fini(&text);
}

static int erase(struct program *p, unsigned key)
{
	const bool was_erasing = model->is_erasing[key];
	char line[32];
	int r;

	for (struct value *v = model->values; v < model->values + model->value_cnt; v++) {
		v->is_doomed = v->key == key && v->is_written && !v->is_erased;
		v->is_at_risk |= v->key == key;
	}
	model->is_erasing[key] = true;
	snprintf(line, sizeof(line), "erase " TOPIC " %u\n", key);
	r = program_administer(p, "control", line);
	model->is_erasing[key] = was_erasing || r;
	for (struct value *v = model->values; !r && v < model->values + model->value_cnt; v++) {
		v->is_erased |= v->is_doomed;
		for (unsigned i = 0; v->is_doomed && i < p->c->cnt; i++)
			v->lives[i] = i == p->b->idx ? 0 : p->c->fleet.v[i].lives;
	}
	return r;
}

static void read_some(struct program *p)
{
	static const char *const paths[] = {
		TOPIC "/0",	     TOPIC "/0@0..json",    TOPIC "/0@-5..",
		TOPIC "/keys/0/all", TOPIC "/keys/1/value", TOPIC "/keys/%%/values.json"
	};
	const struct fleet_broker *b = program_mount(p);
	const unsigned cnt = model->value_cnt;
	bool *is_hidden = calloc(VALUES_MAX, sizeof(bool));
	const struct value *v;
	struct buf data = {};
	struct word text;

	ASSERT(is_hidden);
	for (unsigned i = 0; b && i < cnt; i++)
		is_hidden[i] =
			model->values[i].is_erased && b->lives > model->values[i].lives[b->idx];
	if (b)
		script_cat(p, b->idx, NODE_TOPICS, paths[program_rnd(p, ARRAY_CNT(paths))], &data);
	for (text = word_of_buf(&data); (v = next_value(&text));)
		MUST(p, !is_hidden[v - model->values]);
	buf_fini(&data);
	free(is_hidden);
}

static void client(struct program *p)
{
	for (model->client_cnt++; !model->clients_stop;) {
		if (!p->number)
			erase(p, (unsigned)program_rnd(p, KEYS - 1));
		else if (p->number % 2)
			write_batch(p);
		else
			read_some(p);
		program_sleep(p, (int64_t)program_rnd(p, p->number ? 100000 : 1000000));
	}
	model->client_cnt--;
}

static bool has_recovered(struct program *p)
{
	program_sleep(p, 20000);
	for (unsigned i = 0; i < p->c->cnt; i++)
		if (p->c->full_until_us[i] > p->c->fleet.now_us)
			return false;
	return !model->client_cnt && simcluster_is_writable(p->c);
}

/* After a remote read has timed out, further ones fail for a second. */
static bool is_online(const struct simcluster *c, unsigned i)
{
	return part_state(host_topic_find(c->fleet.v[i].m.fs->host, TOPIC)->parts[0]) ==
	       PART_ONLINE;
}

static void check_file(void *c, const char *path, struct word contents)
{
	const struct value *v;

	while ((v = next_value(&contents)))
		if (v->is_erased)
			simcluster_fail(c, "%s has the erased value %td", path, v - model->values);
}

static void check_mount(struct program *p, unsigned mount, struct buf *data)
{
	uint8_t cnts[VALUES_MAX] = {};
	bool has_value[KEYS] = {};
	const struct value *v;
	struct word text;

	MUST(p, !script_cat(p, mount, NODE_TOPICS, TOPIC "/0@0..json", data));
	for (text = word_of_buf(data); (v = next_value(&text));) {
		MUST(p, !v->is_erased && !cnts[v - model->values]++);
		has_value[v->key] = true;
	}
	for (v = model->values; v < model->values + model->value_cnt; v++)
		MUST(p, cnts[v - model->values] || !v->is_written || v->is_at_risk ||
				(model->is_compacted && has_value[v->key]));
}

/* The listing has the last record of each key in the scan, unless that is a tombstone. */
static void check_listing(struct program *p, unsigned mount, struct word scan)
{
	static const char field[] = "\"key\":\"";
	const struct value *last[KEYS] = {};
	struct buf listing = {};
	struct word text;

	while (scan.len) {
		struct word line = word_take_item(&scan, '\n');
		const char *key = memmem(line.text, line.len, field, strlen(field));

		if (key)
			last[(unsigned)(key[strlen(field)] - '0') % KEYS] = next_value(&line);
	}
	MUST(p, !script_cat(p, mount, NODE_TOPICS, TOPIC "/keys/%%/values.json", &listing));
	text = word_of_buf(&listing);
	for (unsigned key = 0; key < KEYS; key++)
		MUST(p, !last[key] || next_value(&text) == last[key]);
	MUST(p, !next_value(&text));
	buf_fini(&listing);
}

static void run(struct program *p)
{
	struct simcluster *c = p->c;
	struct buf first = {}, other = {};

	MUST(p, !program_administer(p, "control",
				    model->is_compacted ? CREATE COMPACT "\n" : CREATE "\n"));
	if (program_rnd(p, 2))
		simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .lose = 200,
									 .overtake = 200,
									 .slow = 500,
									 .breaks = 2000 });
	for (unsigned i = 0; i < 5; i++)
		simcluster_program(c, client, i);
	simfaults_inject(p, FAULTS_US, false);
	model->clients_stop = true;
	simcluster_heal(c);
	UNTIL(p, has_recovered(p));
	MUST(p, !erase(p, 0));
	UNTIL(p, has_recovered(p) && simerasure_is_complete(c));
	for (unsigned i = 0; i < c->cnt; i++) {
		UNTIL(p, is_online(c, i));
		simerasure_each_file(c, i, check_file, c);
		check_mount(p, i, i ? &other : &first);
		check_listing(p, i, word_of_buf(&first));
		MUST(p, !i || model->is_compacted ||
				!word_compare(word_of_buf(&first), word_of_buf(&other)));
	}
	buf_fini(&first);
	buf_fini(&other);
}

static bool prints;

static void run_seed(uint64_t seed)
{
	struct simcluster *c = calloc(1, sizeof(*c));

	model = calloc(1, sizeof(*model));
	ASSERT(c && model);
	/* With five brokers, two mounts have no replica. */
	simcluster_init(c, seed, seed % 3 ? 3 : 5, prints);
	c->has_own_topics = true;
	model->is_compacted = seed % 2;
	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.session_timeout_ms = SCRIPT_SESSION_MS;
		if (model->is_compacted) {
			c->fleet.v[i].options.config.request_timeout_ms = 1500;
			c->fleet.v[i].options.config.clean_check_ms = 100;
		}
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	simcluster_program(c, run, 0);
	if (!simcluster_run(c, 4LL * CLUSTER_HEAL_US, simcluster_is_idle))
		simcluster_fail(c, "the programs do not end");
	simcluster_finish(c);
	simcluster_fini(c);
	free(model);
	free(c);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && !strcmp(argv[1], "1");
	return seeds_main(argc, argv, getenv("TOPICFS_SHORT") ? 6 : 50, run_seed);
}
