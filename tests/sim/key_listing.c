/*
 * Compares listings of keys with scans, in a cluster of complete brokers
 * (tests/sim/lib/simcluster.h), under random faults, compaction and erasure. The indexes have tiny
 * limits, so they constantly flush, merge and rebuild.
 *
 * A reader scans the topic, lists the values of a prefix, and scans again, all on one mount.
 *
 *   - The listing is sorted, and has each key at most once.
 *   - A key that has the same record in both scans is listed with it, unless that is a tombstone.
 *   - Any other record is between those of the scans. A key that is never deleted is never left
 * out.
 *
 *   key_listing 1 SEED      prints the history of that seed
 */
#include "replication/parts.h"
#include "store/log/keys/key_index.h"
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/faults/simfaults.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define TOPIC "k"
#define PARTITIONS 2U
/* The keys are k00 to k39. Only the odd ones are deleted or erased. */
#define KEYS 40U
#define WRITERS 2U
#define READERS 2U
#define FAULTS_US 5000000

struct latest {
	bool exists, has_value;
	unsigned partition, value;
	int64_t offset;
};

struct table {
	struct latest keys[KEYS];
	int64_t ends[PARTITIONS];
	bool is_sorted;
};

static struct model {
	unsigned value_cnt, client_cnt, listing_cnt;
	bool clients_stop;
} model;

static const char *field(const char *line, const char *name)
{
	const char *found = strstr(line, name);

	ASSERT(found);
	return found + strlen(name);
}

/* Adds the records of a file to the table. */
static int read_table(struct program *p, unsigned mount, const char *path, struct table *t)
{
	struct buf text = {};
	const int r = script_cat(p, mount, NODE_TOPICS, path, &text);
	long last = -1;

	t->is_sorted = true;
	for (char *end; !r && text.len && (end = memchr(text.data, '\n', text.len));) {
		const char *line = (const char *)text.data, *value;
		struct latest *l;
		long key;

		*end = '\0';
		key = strtol(field(line, "\"key\":\"k"), NULL, 10);
		value = field(line, "\"value\":");
		l = &t->keys[key];
		*l = (struct latest){ true, *value == '"',
				      (unsigned)strtoul(field(line, "\"partition\":"), NULL, 10),
				      (unsigned)strtoul(value + 1, NULL, 10),
				      strtoll(field(line, "\"offset\":"), NULL, 10) };
		t->ends[l->partition] = l->offset + 1;
		t->is_sorted &= key > last;
		last = key;
		buf_consume(&text, (size_t)(end - line) + 1);
	}
	buf_fini(&text);
	return r;
}

/* Compaction can replace a record with one after the end of the read, so this reads on from there.
 */
static int scan(struct program *p, unsigned mount, struct table *t)
{
	char path[48];
	int r = 0;

	for (unsigned i = 0; !r && i < PARTITIONS; i++) {
		for (int64_t from = -1; !r && from < t->ends[i];) {
			from = t->ends[i];
			snprintf(path, sizeof(path), TOPIC "/%u@%lld..json", i, (long long)from);
			r = read_table(p, mount, path, t);
		}
	}
	return r;
}

static bool are_same(const struct latest *a, const struct latest *b)
{
	return a->exists && b->exists && a->offset == b->offset && a->value == b->value;
}

static bool is_right(unsigned key, const struct table *before, const struct latest *listed,
		     const struct table *after)
{
	const struct latest *a = &before->keys[key], *b = &after->keys[key];

	if (are_same(a, b))
		return a->has_value ? are_same(a, listed) : !listed->exists;
	if (!listed->exists)
		return key % 2 || !a->exists;
	if (!listed->has_value)
		return false;
	if (listed->offset < before->ends[listed->partition])
		return are_same(a, listed);
	return !b->exists || listed->offset <= b->offset;
}

static void shrink_limits(struct fleet_broker *b, uint64_t seed)
{
	struct key_pool *pool = store_key_pool(b->m.fs->parts->store);

	pool->table_entries = 2 + seed % 17;
	pool->merge_width = 2 + seed % 3;
	pool->slice_work = seed % 2 ? 300 : 5000;
}

/* Returns whether all reads have succeeded. */
static bool compare(struct program *p, const struct fleet_broker *b)
{
	const unsigned life = b->lives, tens = (unsigned)program_rnd(p, 2 * KEYS / 10);
	struct table before = {}, listed = {}, after = {};
	char path[48];

	if (tens < KEYS / 10)
		snprintf(path, sizeof(path), TOPIC "/keys/%%k%u%%/values.json", tens);
	else
		snprintf(path, sizeof(path), TOPIC "/keys/%%%%/values.json");
	if (scan(p, b->idx, &before) || read_table(p, b->idx, path, &listed) ||
	    scan(p, b->idx, &after) || b->lives != life)
		return false;
	MUST(p, listed.is_sorted);
	for (unsigned key = 0; key < KEYS; key++) {
		const struct latest *l = &listed.keys[key];

		if (tens < KEYS / 10 && key / 10 != tens ? l->exists
							 : !is_right(key, &before, l, &after))
			simcluster_fail(p->c,
					"%s has key %u at %lld, but the scans at %lld and %lld",
					path, key, l->exists ? (long long)l->offset : -1,
					(long long)before.keys[key].offset,
					(long long)after.keys[key].offset);
	}
	model.listing_cnt++;
	return true;
}

static void list(struct program *p)
{
	for (model.client_cnt++; !model.clients_stop;
	     program_sleep(p, (int64_t)program_rnd(p, 150000))) {
		const struct fleet_broker *b = program_mount(p);

		if (b)
			compare(p, b);
	}
	model.client_cnt--;
}

static void write_some(struct program *p, struct fleet_broker *b)
{
	struct buf text = {};

	for (unsigned i = (unsigned)program_rnd(p, 5); i < 5; i++) {
		const unsigned key = (unsigned)program_rnd(p, KEYS);

		buf_printf(&text, "{\"key\":\"k%02u\",\"value\":", key);
		if (key % 2 && !program_rnd(p, 3))
			buf_put_str(&text, "null}\n");
		else
			buf_printf(&text, "\"%u\"}\n", ++model.value_cnt);
	}
	if (!program_open(p, b, TOPIC, "all.json", O_WRONLY | O_APPEND)) {
		program_write(p, (const char *)text.data, text.len);
		program_close(p);
	}
	buf_fini(&text);
}

static void erase_one(struct program *p)
{
	char command[32];

	snprintf(command, sizeof(command), "erase " TOPIC " k%02u\n",
		 2 * (unsigned)program_rnd(p, KEYS / 2) + 1);
	program_administer(p, "control", command);
}

static void change(struct program *p)
{
	for (model.client_cnt++; !model.clients_stop;
	     program_sleep(p, (int64_t)program_rnd(p, 60000))) {
		struct fleet_broker *b = program_mount(p);

		for (unsigned i = 0; i < p->c->cnt; i++)
			if (p->c->fleet.v[i].is_up && p->c->fleet.v[i].is_mounted)
				shrink_limits(&p->c->fleet.v[i], p->c->seed);
		if (p->c->seed % 3 && !program_rnd(p, 25))
			erase_one(p);
		else if (b)
			write_some(p, b);
	}
	model.client_cnt--;
}

static bool has_recovered(struct program *p)
{
	program_sleep(p, 20000);
	for (unsigned i = 0; i < p->c->cnt; i++)
		if (p->c->full_until_us[i] > p->c->fleet.now_us)
			return false;
	return !model.client_cnt && simcluster_is_writable(p->c);
}

static void random_faults(struct program *p)
{
	struct simcluster *c = p->c;

	MUST(p, !program_administer(p, "control",
				    "create " TOPIC
				    " key.index=true num.partitions=2 segment.bytes=1024 "
				    "cleanup.policy=compact min.cleanable.dirty.ratio=0 "
				    "delete.retention.ms=500\n"));
	for (unsigned i = 0; i < WRITERS + READERS; i++)
		simcluster_program(c, i < WRITERS ? change : list, i);
	simfaults_inject(p, FAULTS_US, false);
	simcluster_heal(c);
	/* Compaction waits until no append to a segment can be retried. */
	program_sleep(p, FAULTS_US);
	model.clients_stop = true;
	UNTIL(p, has_recovered(p));
	for (unsigned i = 0; i < c->cnt; i++)
		UNTIL(p, compare(p, &c->fleet.v[i]) || (program_sleep(p, 20000), false));
}

static bool prints;

static void run_seed(uint64_t seed)
{
	struct simcluster *c = calloc(1, sizeof(*c));

	ASSERT(c);
	model = (struct model){};
	/* With five brokers, two mounts have no replica. */
	simcluster_init(c, seed, seed % 2 ? 3 : 5, prints);
	c->has_own_topics = true;
	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.session_timeout_ms = SCRIPT_SESSION_MS;
		c->fleet.v[i].options.config.request_timeout_ms = 1500;
		c->fleet.v[i].options.config.clean_check_ms = 100;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	simcluster_program(c, random_faults, 0);
	if (!simcluster_run(c, 3LL * CLUSTER_HEAL_US, simcluster_is_idle))
		simcluster_fail(c, "the programs do not end");
	simcluster_finish(c);
	simcluster_fini(c);
	free(c);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && !strcmp(argv[1], "1");
	return seeds_main(argc, argv, getenv("TOPICFS_SHORT") ? 2 : 20, run_seed);
}
