/*
 * Randomized test of repairs. Manifests, pages and ranges are deleted or corrupted, and an operator
 * writes repair-store. Afterwards:
 *
 *   - The store has every record that a replica or an intact object had.
 *   - The reported offsets are exactly the ones that cannot be read.
 *   - Uploads, eviction, retention and sweeps continue.
 *
 *   lost_objects 1 SEED      prints the history of that seed
 */
#include "tests/lib/fixtures/seeds.h"
#include "tests/sim/rules/simrules.h"
#include "tests/sim/tier/simtier.h"

#include "store/tier/manifest.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define SEEDS (getenv("TOPICFS_SHORT") ? 4 : 42)
#define LINE_LEN 100
#define BATCH_MAX 4
#define RECORDS_MAX 8192
#define LOSS_TEXT "has lost the offsets "

static struct model {
	int64_t start, end;
	int64_t exposed_end; /* later records were written after the damage */
	bool exists[RECORDS_MAX], is_reported[RECORDS_MAX];
	struct buf text;
} m;

static const struct tier_extent *extent(struct program *p)
{
	return &metadata_find_topic(script_metadata(p->c), "t")->remote->extent;
}

static void configure(struct program *p, const char *text)
{
	MUST(p, !program_config(p, program_mount(p), "t", text));
}

static void format_record(int64_t offset, char *ret)
{
	snprintf(ret, LINE_LEN + 1, "%0*lld\n", LINE_LEN - 1, (long long)offset);
}

static void append(struct program *p)
{
	char text[BATCH_MAX * LINE_LEN + 1];
	size_t cnt = 1 + program_rnd(p, BATCH_MAX);

	for (size_t i = 0; i < cnt; i++)
		format_record(m.end++, text + i * LINE_LEN);
	script_put(p, "t/0", text);
}

static const char *cat(struct program *p, unsigned i, const char *name)
{
	MUST(p, !script_cat(p, i, NODE_ROOT, name, &m.text));
	buf_put_zero(&m.text, 1);
	return (const char *)m.text.data;
}

static void restart(struct program *p, unsigned i)
{
	rules_restart(p, i, false);
	program_sleep(p, SETTLE_US);
	UNTIL(p, p->c->cnt == 1 || script_copy(p->c, "t", 0, i) == IN_SYNC);
}

/* Failed uploads leave ranges that overlap the committed ones. */
static void fill(struct program *p, bool has_pages)
{
	struct simbucket_faults *faults = simbucket_faults(p->c->fleet.store);

	faults->lost_one_in = has_pages ? 0 : 8;
	for (unsigned i = 0; i < (has_pages ? TIER_PAGE_RANGES + 20 : 50); i++) {
		append(p);
		UNTIL(p, !has_pages || extent(p)->end == m.end);
		program_sleep(p, has_pages ? 0 : (int64_t)program_rnd(p, 100000));
	}
	faults->lost_one_in = 0;
	UNTIL(p, extent(p)->end == m.end);
}

/* In some clusters, one follower keeps the records that the others evict. */
static void set_up(struct program *p)
{
	struct simcluster *c = p->c;
	struct simbucket *empty = simbucket_new(1, &c->fleet.now_us);
	unsigned keeper = c->cnt;
	char text[80];

	script_make_topic(p, "t", 1);
	snprintf(text, sizeof(text), "local.retention.bytes=%u\nremote.upload.interval.ms=10\n",
		 (unsigned)program_rnd(p, 4) * 2000);
	configure(p, SIMTIER_SETTINGS);
	configure(p, text);
	program_sleep(p, SETTLE_US);
	if (c->cnt > 1 && program_rnd(p, 2)) {
		keeper = (script_leader(c, "t", 0) + 1) % c->cnt;
		c->fleet.v[keeper].store = empty;
		c->is_damaged[keeper] = true;
		restart(p, keeper);
	}
	fill(p, c->seed % 7 == 0);
	configure(p, "local.retention.bytes=-2\n");
	if (keeper < c->cnt) {
		c->fleet.v[keeper].store = c->fleet.store;
		restart(p, keeper);
	}
	simbucket_free(empty);
	m.start = program_rnd(p, 3) ? 0 : (int64_t)program_rnd(p, (uint64_t)m.end);
	snprintf(text, sizeof(text), "delete-records t 0 %lld\n", (long long)m.start);
	MUST(p, !program_administer(p, "control", text));
	/* No sweep may delete an orphan that the model counts on. */
	program_sleep(p, 12LL * SETTLE_US);
}

static void damage_object(struct program *p, const char *key)
{
	struct simbucket *store = p->c->fleet.store;
	uint64_t kind = program_rnd(p, 4), pos = program_rnd(p, simbucket_find(store, key)->len);

	simcluster_note(p->c, "store", "damage %u at %u: %s", (unsigned)kind, (unsigned)pos, key);
	if (kind == 0)
		simbucket_flip(store, key, pos, 1);
	else if (kind == 1)
		simbucket_truncate(store, key, pos);
	else
		simbucket_remove(store, key);
}

static void damage(struct program *p)
{
	struct simbucket *store = p->c->fleet.store;
	unsigned cnt = simbucket_object_cnt(store, ".data.zst");
	bool is_emptied = !program_rnd(p, 8);
	struct tier_key k;

	MUST(p, m.end <= RECORDS_MAX);
	m.exposed_end = m.end;
	for (const char *key = NULL; (key = simbucket_next(store, key));) {
		if (is_emptied)
			simbucket_remove(store, key);
		else if (tier_key_parse(key, &k))
			continue;
		else if (k.name.kind == TIER_RANGE ? program_rnd(p, cnt) < 5 : program_rnd(p, 2))
			damage_object(p, key);
		else if (k.name.kind == TIER_RANGE)
			memset(m.exists + k.name.start, true, (size_t)(k.name.end - k.name.start));
	}
	for (unsigned i = 0; i < p->c->cnt; i++)
		for (int64_t at = rules_log(p, "t", i)->start_offset; at < m.end; at++)
			m.exists[at] = true;
}

/* The appends make the leader's uploads compete with a follower's repair. */
static void repair(struct program *p, bool appends)
{
	int64_t limit_us = p->c->fleet.now_us + 2LL * CLUSTER_HEAL_US;

	UNTIL(p, !program_administer(p, "control", "repair-store\n"));
	for (unsigned quiet = 0; quiet < 6; quiet++) {
		for (unsigned i = 0; i < 8; i++) {
			if (appends)
				append(p);
			program_sleep(p, 30000);
		}
		for (unsigned i = 0; i < p->c->cnt; i++)
			if (!strstr(cat(p, i, "metrics"), "\ntopicfs_remote_repairs_pending 0\n"))
				quiet = 0;
		MUST(p, p->c->fleet.now_us < limit_us);
	}
}

static void read_report(struct program *p, unsigned i)
{
	for (char *at = strstr(cat(p, i, "errors"), LOSS_TEXT); at; at = strstr(at, LOSS_TEXT)) {
		int64_t first = strtoll(at + strlen(LOSS_TEXT), &at, 10);
		int64_t last = strtoll(at + strlen(" to "), &at, 10);

		MUST(p, m.start <= first && first <= last && last < m.exposed_end);
		memset(m.is_reported + first, true, (size_t)(last + 1 - first));
	}
}

static void check_record(struct program *p, int64_t offset)
{
	bool is_lost = offset < m.exposed_end && m.is_reported[offset];
	char path[60], line[LINE_LEN + 1];
	int r;

	if (is_lost && m.exists[offset])
		simcluster_fail(p->c, "the repair has lost offset %lld", (long long)offset);
	snprintf(path, sizeof(path), "t/0@%lld..%lld", (long long)offset, (long long)offset + 1);
	format_record(offset, line);
	r = script_cat(p, (unsigned)program_rnd(p, p->c->cnt), NODE_TOPICS, path, &m.text);
	if (r != (is_lost ? -EIO : 0))
		simcluster_fail(p->c, "reading %s gives %d, contrary to the report", path, r);
	MUST(p, r || (m.text.len == LINE_LEN && !memcmp(m.text.data, line, LINE_LEN)));
}

static bool keeps_orphans(uint64_t seed)
{
	return seed % 3;
}

static void script(struct program *p)
{
	struct simcluster *c = p->c;

	set_up(p);
	damage(p);
	simbucket_faults(c->fleet.store)->page_cnt = 10 + (unsigned)program_rnd(p, 100);
	simbucket_faults(c->fleet.store)->lost_one_in = c->seed % 7 == 1 ? 100 : 0;
	repair(p, program_rnd(p, 2));
	simbucket_heal(c->fleet.store);
	append(p);
	configure(p, "local.retention.ms=1\n");
	for (unsigned i = 0; i < c->cnt; i++)
		UNTIL(p, rules_log(p, "t", i)->start_offset == m.end);

	/* This empties the caches, and removes the reports about records that were found later. */
	for (unsigned i = 0; i < c->cnt; i++)
		restart(p, i);
	repair(p, false);
	read_report(p, c->cnt > 1 ? script_leader(c, "t", 0) : 0);
	MUST(p, extent(p)->start == m.start);
	for (int64_t offset = m.start; offset < MIN(m.end, m.exposed_end + 10); offset++)
		check_record(p, offset);

	configure(p, "retention.ms=1\n");
	UNTIL(p, extent(p)->start == m.end);
	while (!keeps_orphans(c->seed) && simbucket_object_cnt(c->fleet.store, "/topics/"))
		program_sleep(p, SETTLE_US);
}

static bool prints;

static void run_seed(uint64_t seed)
{
	m = (struct model){ 0 };
	simtier_play(seed, prints, keeps_orphans(seed) ? 3600000 : 200, script);
	buf_fini(&m.text);
}

int main(int argc, char **argv)
{
	prints = argc > 1 && strtol(argv[1], NULL, 10) == 1;
	return seeds_main(argc, argv, SEEDS, run_seed);
}
