/* Runs the two clusters in turns, and lets the test act on them from outside. */
#include "tests/sim/mirrors/regions.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

/* The length of a turn, and so the least latency between the regions. */
#define TURN_US 1000
#define SHOWN_LEN 10000U

struct regions *regions;

static const char *const names[SIDE_CNT] = { "east", "west" };

/* The arguments and the result of regions_tell() and regions_cat(). */
static struct {
	uint64_t dir;
	const char *path;
	char text[400];
	struct buf contents;
	int err;
} errand;

uint64_t regions_rnd(uint64_t n)
{
	return fleet_rnd(&regions->v[EAST].c.fleet, n);
}

void regions_note(const char *fmt, ...)
{
	char text[400];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	simcluster_note(&mirror_region()->c, "link", "%s", text);
}

static void print_history(enum side side, size_t max_len)
{
	const struct buf *history = &regions->v[side].c.history;
	size_t len = MIN(history->len, max_len);

	printf("==== %s ====\n%.*s", names[side], (int)len, history->data + history->len - len);
}

static bool prints_all;

[[noreturn]] void regions_fail(const char *invariant, const char *fmt, ...)
{
	va_list args;

	for (enum side side = EAST; side < SIDE_CNT; side++)
		print_history(side, prints_all ? SIZE_MAX : SHOWN_LEN);
	printf("the last file that was read:\n%.*s\n", (int)MIN(errand.contents.len, SHOWN_LEN),
	       errand.contents.len ? (const char *)errand.contents.data : "");
	printf("seed %llu at %lld ms: %s: ", (unsigned long long)regions->seed,
	       (long long)regions->now_us / 1000, invariant);
	va_start(args, fmt);
	vprintf(fmt, args);
	va_end(args);
	printf("\n");
	fflush(stdout);
	abort();
}

/* ---- Time ---- */

static bool never(struct simcluster *c)
{
	return false;
}

static void take_turns(void)
{
	regions->now_us += TURN_US;
	for (struct region *r = regions->v; r < regions->v + SIDE_CNT; r++) {
		simcluster_use(&r->c);
		simcluster_run(&r->c, MAX(regions->now_us - r->c.fleet.now_us, 0), never);
		r->is_dark = r->is_dark && !simcluster_is_whole(&r->c);
	}
	children_step();
	ledger_observe();
}

void regions_sleep(int64_t us)
{
	for (int64_t until_us = regions->now_us + us; regions->now_us < until_us;)
		take_turns();
}

void regions_wait(int64_t until_us, const char *invariant, const char *what)
{
	if (regions->now_us >= until_us) {
		regions_cat(mirror_region(), NODE_LINKS, LINK_NAME "/status");
		regions_fail(invariant, "timed out waiting for %s", what);
	}
	regions_sleep(20000);
}

void regions_run(struct region *r, void (*fn)(struct program *p), unsigned number)
{
	const struct program *p = simcluster_program(&r->c, fn, number);

	for (int64_t until_us = regions->now_us + 2LL * CLUSTER_HEAL_US; !p->is_done; take_turns())
		if (regions->now_us > until_us)
			regions_fail("progress", "a call on %s does not return", p->path);
}

/* ---- Files ---- */

static void write_file(struct program *p)
{
	struct fleet_broker *b = program_mount(p);

	errand.err = b ? program_open_at(p, b, errand.dir, errand.path, O_WRONLY) : -ENOTCONN;
	if (errand.err)
		return;
	errand.err = program_write(p, errand.text, strlen(errand.text));
	program_close(p);
}

int regions_tell(struct region *r, uint64_t dir, const char *path, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vsnprintf(errand.text, sizeof(errand.text), fmt, args);
	va_end(args);
	errand.dir = dir;
	errand.path = path;
	regions_run(r, write_file, 0);
	return errand.err;
}

static void read_file(struct program *p)
{
	struct fleet_broker *b = program_mount(p);

	if (!b || script_cat(p, b->idx, errand.dir, errand.path, &errand.contents))
		buf_reset(&errand.contents);
	buf_put_u8(&errand.contents, 0);
}

const char *regions_cat(struct region *r, uint64_t dir, const char *path)
{
	errand.dir = dir;
	errand.path = path;
	regions_run(r, read_file, 0);
	return (const char *)errand.contents.data;
}

/* ---- Start and end ---- */

void regions_heal(struct region *r)
{
	simcluster_use(&r->c);
	simcluster_heal(&r->c);
	AWAIT("progress", simcluster_is_whole(&r->c));
}

static void start_region(struct region *r, uint64_t seed)
{
	struct simcluster *c = &r->c;

	simcluster_init(c, seed, BROKER_CNT, false);
	c->has_own_topics = true;
	r->gateway.c = c;
	if (regions->is_tiered)
		fleet_use_store(&c->fleet);
	for (unsigned i = 0; i < BROKER_CNT; i++) {
		struct config *config = &c->fleet.v[i].options.config;

		config->replica_lag_ms = 2000;
		config->session_timeout_ms = 1000;
		config->request_timeout_ms = 2000;
		config->clean_check_ms = config->retention_check_ms = 300;
		config->offsets_partitions = 2;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	regions->now_us = MAX(regions->now_us, c->fleet.now_us);
}

void regions_start(uint64_t seed, bool prints)
{
	regions = calloc(1, sizeof(*regions));
	ASSERT(regions);
	prints_all = prints;
	regions->seed = seed;
	regions->is_tiered = seed % 5 == 3;
	regions->write_cnt = 1;
	list_init(&regions->children);
	EACH_PART(part)
	regions->released[part] = -1;
	for (enum side side = EAST; side < SIDE_CNT; side++) {
		start_region(&regions->v[side], side ? ~seed : seed);
		regions->v[side].c.seed = seed;
	}
}

static unsigned count_terms(const struct simcluster *c)
{
	unsigned cnt = 0;

	for (unsigned i = 0; i < ARRAY_CNT(c->controllers); i++)
		cnt += c->controllers[i] != 0;
	return cnt;
}

void regions_finish(void)
{
	regions->stops = true;
	for (struct region *r = regions->v; r < regions->v + SIDE_CNT; r++) {
		const struct metadata_topic *t;

		AWAIT("progress", simcluster_is_idle(&r->c));
		t = metadata_find_topic(script_metadata(&r->c), topic_of(INPUT));
		regions->events[side_of(r) ? EVENT_MIRROR_ELECTION : EVENT_SOURCE_ELECTION] +=
			(unsigned)t->partitions[0].epoch;
		regions->events[EVENT_POWER_LOSS] += r->c.seen.lost_power;
	}
	regions->events[EVENT_CONTROLLER] += count_terms(&regions->v[WEST].c) - 1;
	children_kill();
	for (struct region *r = regions->v; r < regions->v + SIDE_CNT; r++) {
		simcluster_use(&r->c);
		simcluster_finish(&r->c);
	}
}

void regions_free(void)
{
	for (enum side side = EAST; side < SIDE_CNT; side++) {
		if (prints_all)
			print_history(side, SIZE_MAX);
		simcluster_fini(&regions->v[side].c);
	}
	fflush(stdout);
	ASSERT(list_is_empty(&regions->children));
	buf_fini(&errand.contents);
	free(regions);
	regions = NULL;
}
