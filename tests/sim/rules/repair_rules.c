/* Scripts that move the log start into a part of a replica that is corrupt. */
#include "tests/sim/rules/simrules.h"

#include "daemon/host/host.h"
#include "replication/part_fitness.h"
#include "store/log/segment.h"
#include "tests/sim/lib/simdamage.h"

#include <fcntl.h>
#include <stdio.h>

/* Like UNTIL(), for a condition that takes seconds. */
#define EVENTUALLY(p, what) UNTIL(p, (what) || (program_sleep(p, 20000), false))
#define BATCH_CNT 20U
#define BATCH_RECORDS 3U
#define LINE_LEN 60U

static void set_up(struct program *p)
{
	script_make_topic(p, "t", 1);
}

static void fill(struct program *p, const char *config)
{
	char text[BATCH_RECORDS * LINE_LEN + 1];

	MUST(p, !program_config(p, program_mount(p), "t", "segment.bytes=2048\n"));
	MUST(p, !*config || !program_config(p, program_mount(p), "t", config));
	for (unsigned n = 0; n < BATCH_CNT; n++) {
		for (size_t k = 0; k < BATCH_RECORDS; k++)
			snprintf(text + k * LINE_LEN, LINE_LEN + 1, "%0*zu\n", (int)LINE_LEN - 1,
				 (size_t)n * BATCH_RECORDS + k);
		MUST(p, !program_open(p, program_mount(p), "t", "0", O_WRONLY));
		MUST(p, !program_write(p, text, strlen(text)) && !program_fsync(p));
		MUST(p, !program_close(p));
	}
}

static bool is_repaired(struct program *p, unsigned i, int64_t start)
{
	const struct plog *log = p->c->fleet.v[i].is_mounted ? rules_log(p, "t", i) : NULL;

	return log && log->start_offset == start && !part_unfit(log->owner) && !log->is_damaged &&
	       script_copy(p->c, "t", 0, i) == IN_SYNC;
}

/* The new start is in the middle of the first batch. No other replica serves that batch's first
 * offset any more, and the follower cannot find the start's position without a repair. */
static void delete_into(struct program *p, const char *damage)
{
	struct simcluster *c = p->c;
	unsigned leader = script_leader(c, "t", 0), i = script_another(c, leader, leader);
	struct files f = simdamage_files(rules_log(p, "t", i));
	struct buf got = { 0 }, expected = { 0 };

	simcluster_end(c, i);
	UNTIL(p, !c->fleet.v[i].is_up);
	simdamage_apply(c, i, &f, 0, simdamage_kind(damage));
	MUST(p, !program_administer(p, "control", "delete-records t 0 1\n"));
	simcluster_start(c, i);
	EVENTUALLY(p, is_repaired(p, i, 1));
	MUST(p, !script_cat(p, leader, NODE_TOPICS, "t/0@1..latest", &expected));
	MUST(p, !script_cat(p, i, NODE_TOPICS, "t/0@1..latest", &got));
	MUST(p, got.len == (BATCH_CNT * BATCH_RECORDS - 1) * LINE_LEN && got.len == expected.len);
	MUST(p, !memcmp(got.data, expected.data, got.len));
	buf_fini(&got);
	buf_fini(&expected);
}

static void the_start_is_in_lost_metadata(struct program *p)
{
	fill(p, "");
	delete_into(p, "only_header");
}

static void the_start_is_in_corrupt_values(struct program *p)
{
	fill(p, "");
	delete_into(p, "value");
}

static void a_tiered_start_is_in_lost_metadata(struct program *p)
{
	fleet_use_store(&p->c->fleet);
	for (unsigned i = 0; i < p->c->cnt; i++) {
		rules_restart(p, i, false);
		EVENTUALLY(p, script_copy(p->c, "t", 0, i) == IN_SYNC);
	}
	fill(p, "remote.storage.enable=true\nremote.upload.interval.ms=200\n");
	program_sleep(p, 4 * SETTLE_US);
	delete_into(p, "only_header");
}

static const struct script all[] = {
	RULE(the_start_is_in_lost_metadata, 3),
	RULE(the_start_is_in_corrupt_values, 3),
	RULE(a_tiered_start_is_in_lost_metadata, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
