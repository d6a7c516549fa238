/* Checks that failovers and moves make no broker sync on its loop. */
#include "tests/sim/rules/simrules.h"

#include "store/log/segment.h"

#include <fcntl.h>
#include <stdio.h>

#define TOPIC "busy"

static uint64_t blocked_cnt(const struct program *p)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < p->c->cnt; i++)
		sum += simdisk_blocked_cnt(p->c->fleet.v[i].sim);
	return sum;
}

static void append_on(struct program *p, unsigned i, bool syncs)
{
	MUST(p, !program_open(p, &p->c->fleet.v[i], TOPIC, "0", O_WRONLY));
	MUST(p, !program_write(p, "line\n", 5));
	MUST(p, !syncs || !program_fsync(p));
}

static void set_up(struct program *p)
{
	script_make_topic(p, TOPIC, 1);
	script_put(p, TOPIC "/config", "acks=1\n");
	append_on(p, 0, true);
	program_sleep(p, SETTLE_US);
}

static void a_diverged_replica_is_truncated(struct program *p)
{
	unsigned old = script_leader(p->c, TOPIC, 0), other = script_another(p->c, old, old);
	uint64_t before;

	script_isolate(p->c, old, true);
	append_on(p, old, false);
	/* The background sync puts the diverged record into the checkpoint. */
	program_sleep(p, 40000000);
	MUST(p, rules_log(p, TOPIC, old)->synced.next_offset == 2);
	append_on(p, other, true);
	before = blocked_cnt(p);
	script_isolate(p->c, old, false);
	UNTIL(p, script_saw(p->c, TOPIC "-0: truncated from offset 2 to 1"));
	UNTIL(p, script_end_of(p->c, TOPIC, 0, old) == 2);
	MUST(p, blocked_cnt(p) == before);
}

/* With segment.bytes=1024, each of these records fills a segment. */
static void append_long(struct program *p, unsigned i, const char *file, bool syncs)
{
	char line[1000];

	memset(line, 'x', sizeof(line));
	line[sizeof(line) - 1] = '\n';
	MUST(p, !program_open(p, &p->c->fleet.v[i], TOPIC, file, O_WRONLY));
	MUST(p, !program_write(p, line, sizeof(line)));
	MUST(p, !syncs || (!program_fsync(p) && !program_close(p)));
}

static void a_truncation_removes_segments(struct program *p)
{
	unsigned old = script_leader(p->c, TOPIC, 0), other = script_another(p->c, old, old);
	uint64_t before;

	script_put(p, TOPIC "/config", "acks=1\nsegment.bytes=1024\n");
	program_sleep(p, SETTLE_US);
	script_isolate(p->c, old, true);
	for (unsigned i = 0; i < 3; i++)
		append_long(p, old, "0", false);
	program_sleep(p, 40000000);
	MUST(p, rules_log(p, TOPIC, old)->seg_cnt == 4);
	append_on(p, other, true);
	before = blocked_cnt(p);
	script_isolate(p->c, old, false);
	UNTIL(p, script_saw(p->c, TOPIC "-0: truncated from offset 4 to 1"));
	UNTIL(p, script_end_of(p->c, TOPIC, 0, old) == 2);
	MUST(p, blocked_cnt(p) == before);
}

/* The copy needs a copy mark, senders, gaps, and new headers for empty segments. */
static void a_compacted_log_is_copied(struct program *p)
{
	static const char *const keys[] = { "a", "b", "b", "b", "c", "a", "d", "e" };
	const struct plog *log;
	uint64_t before;
	int64_t start_us;
	char file[16];

	script_put(p, TOPIC "/config",
		   "replication.factor=2\ncleanup.policy=compact\nsegment.bytes=1024\n"
		   "min.cleanable.dirty.ratio=0\n");
	UNTIL(p, !rules_log(p, TOPIC, 2));
	for (unsigned i = 0; i < ARRAY_CNT(keys); i++) {
		snprintf(file, sizeof(file), "by-key/%s", keys[i]);
		append_long(p, i % 3, file, true);
	}
	program_sleep(p, 100000000);
	before = blocked_cnt(p);
	script_put(p, TOPIC "/config", "replication.factor=3\n");
	UNTIL(p, (log = rules_log(p, TOPIC, 2)));
	start_us = p->c->fleet.now_us;
	UNTIL(p, log->next_offset == 1 + ARRAY_CNT(keys));
	/* No dropped response has waited for the fetch's timeout. */
	MUST(p, p->c->fleet.now_us - start_us < SETTLE_US);
	UNTIL(p, log->copy_mark.end == 1 + ARRAY_CNT(keys));
	MUST(p, log->seg_cnt > 3 && log->segs[1]->generation);
	MUST(p, simdisk_bytes(p->c->fleet.v[2].sim, TOPIC "-0/sequences", &(size_t){ 0 }));
	MUST(p, blocked_cnt(p) == before);
}

static void a_replica_moves_away_and_back(struct program *p)
{
	uint64_t before = blocked_cnt(p);

	script_put(p, TOPIC "/config", "replication.factor=2\n");
	UNTIL(p, !rules_log(p, TOPIC, 2));
	program_sleep(p, SETTLE_US);
	MUST(p,
	     !simdisk_bytes(p->c->fleet.v[2].sim, TOPIC "-0/partition.metadata", &(size_t){ 0 }));
	script_put(p, TOPIC "/config", "replication.factor=3\n");
	UNTIL(p, script_copy(p->c, TOPIC, 0, 2) == IN_SYNC);
	MUST(p, script_end_of(p->c, TOPIC, 0, 2) == 1 && blocked_cnt(p) == before);
}

static const struct script all[] = {
	RULE(a_diverged_replica_is_truncated, 3),
	RULE(a_truncation_removes_segments, 3),
	RULE(a_compacted_log_is_copied, 3),
	RULE(a_replica_moves_away_and_back, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
