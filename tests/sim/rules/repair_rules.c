/* Scripts that corrupt a replica in ways that are hard to notice or to repair. */
#include "tests/sim/rules/simrules.h"

#include "daemon/core/host.h"
#include "replication/replica/part_fitness.h"
#include "store/log/segment.h"
#include "store/replica/tombstones.h"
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

/* ---- A compacted segment that is cut to its header ---- */

static bool is_compacted(struct program *p, unsigned i)
{
	const struct plog *log = p->c->fleet.v[i].is_mounted ? rules_log(p, "t", i) : NULL;

	return log && log->seg_cnt > 3 && log->segs[2]->generation && is_repaired(p, i, 0);
}

/* Returns a follower. It copies the leader's compacted segments if it `was_down`. */
static unsigned compact(struct program *p, bool was_down)
{
	struct simcluster *c = p->c;
	unsigned leader, i;

	for (i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.clean_check_ms = 100;
		c->fleet.v[i].options.config.request_timeout_ms = 1000;
		rules_restart(p, i, false);
		EVENTUALLY(p, script_copy(c, "t", 0, i) == IN_SYNC);
	}
	leader = script_leader(c, "t", 0);
	i = script_another(c, leader, leader);
	if (was_down)
		simcluster_kill(c, i, false);
	MUST(p, !program_config(p, program_mount(p), "t",
				"cleanup.policy=compact\nmin.cleanable.dirty.ratio=0\n"
				"segment.bytes=1024\n"));
	for (char file[] = "by-key/a"; file[7] <= 'z'; file[7]++) {
		MUST(p, !program_open(p, &c->fleet.v[leader], "t", file, O_WRONLY));
		MUST(p, !program_write(p, "value\n", 6) && !program_close(p));
	}
	EVENTUALLY(p, is_compacted(p, leader));
	if (was_down)
		script_start(p, i);
	EVENTUALLY(p, is_compacted(p, i));
	return i;
}

static bool reads_all(struct program *p, unsigned i)
{
	struct buf got = { 0 };
	const int r = script_cat(p, i, NODE_TOPICS, "t/0@0..latest", &got);

	MUST(p, r || got.len == 26 * strlen("value\n"));
	buf_fini(&got);
	return !r;
}

static void cut_to_header(struct program *p, unsigned i, bool restarts)
{
	struct simcluster *c = p->c;
	struct files f = simdamage_files(rules_log(p, "t", i));

	if (restarts) {
		simcluster_end(c, i);
		UNTIL(p, !c->fleet.v[i].is_up);
	}
	simdamage_apply(c, i, &f, 0, simdamage_kind("only_header"));
	simdamage_apply(c, i, &f, 0, simdamage_kind("empty_data"));
	if (restarts)
		script_start(p, i);
	EVENTUALLY(p, c->fleet.v[i].is_mounted && reads_all(p, i) && is_repaired(p, i, 0) &&
			      rules_log(p, "t", i)->segs[0]->data_len);
	MUST(p, script_saw(c, "repaired segment 0"));
}

static void a_running_broker_repairs_an_emptied_segment(struct program *p)
{
	cut_to_header(p, compact(p, false), false);
}

static void an_emptied_segment_is_repaired_after_a_restart(struct program *p)
{
	unsigned i = compact(p, false);

	cut_to_header(p, i, true);
	/* The repaired segment is protected too. */
	cut_to_header(p, i, true);
}

static void an_emptied_copy_is_repaired(struct program *p)
{
	cut_to_header(p, compact(p, true), true);
}

/* ---- A repair from replicas whose compaction lags ---- */

#define KEY_CNT ('z' - 'a' + 1U)

static void put_key(struct program *p, char key, const char *value)
{
	char path[32];

	snprintf(path, sizeof(path), "t/by-key/%c", key);
	MUST(p, !program_open_at(p, program_mount(p), NODE_TOPICS, path, O_WRONLY));
	MUST(p, !program_write(p, value, strlen(value)) && !program_close(p));
}

static bool has_purged(struct program *p, unsigned i)
{
	int64_t end;

	return !tombstones_removed_end((struct plog *)(uintptr_t)rules_log(p, "t", i), 0, &end) &&
	       end;
}

/* Key 0 has a value in the first segment, and a tombstone in a later one. Only the brokers in the
 * mask compact on their own, and they remove both. */
static void delete_key(struct program *p, unsigned compacting)
{
	struct simcluster *c = p->c;

	for (unsigned i = 0; i < c->cnt; i++) {
		c->fleet.v[i].options.config.clean_check_ms = compacting >> i & 1 ? 100 : 3600000;
		c->fleet.v[i].options.config.request_timeout_ms = 1000;
		rules_restart(p, i, false);
		EVENTUALLY(p, script_copy(c, "t", 0, i) == IN_SYNC);
	}
	MUST(p, !program_config(p, program_mount(p), "t",
				"cleanup.policy=compact\nmin.cleanable.dirty.ratio=0\n"
				"segment.bytes=1024\ndelete.retention.ms=1000\n"));
	put_key(p, '0', "deleted\n");
	for (int key = 'a'; key <= 'z'; key++) {
		put_key(p, (char)key, "value\n");
		if (key == 'm')
			script_put(p, "t/all.json", "{\"key\":\"0\",\"value\":null}\n");
	}
	for (unsigned i = 0; i < c->cnt; i++)
		EVENTUALLY(p, !(compacting >> i & 1) || has_purged(p, i));
	for (unsigned i = 0; i < c->cnt; i++)
		MUST(p, compacting >> i & 1 || !rules_log(p, "t", i)->segs[0]->generation);
}

/* Corrupts the segment with that offset, while the broker is down. */
static void corrupt(struct program *p, unsigned i, int64_t offset, const char *damage)
{
	const struct plog *log = rules_log(p, "t", i);
	struct files f = simdamage_files(log);
	int idx = 0;

	while (log->segs[idx + 1]->base_offset <= offset)
		idx++;
	simcluster_end(p->c, i);
	UNTIL(p, !p->c->fleet.v[i].is_up);
	simdamage_apply(p->c, i, &f, idx, simdamage_kind(damage));
	script_start(p, i);
}

/* Reads the log of broker 0. Returns the number of keys that were not deleted, or 0 on failure. */
static unsigned count_values(struct program *p)
{
	struct buf got = { 0 };
	unsigned cnt = 0;

	if (p->c->fleet.v[0].is_mounted && !script_cat(p, 0, NODE_TOPICS, "t/0@0..latest", &got))
		for (size_t i = 0; i < got.len; i++)
			cnt += got.data[i] == 'v';
	buf_fini(&got);
	return cnt;
}

/* Waits for the repair of broker 0, whose own log must then have the other keys. */
static void expect_keys(struct program *p)
{
	struct buf got = { 0 };

	EVENTUALLY(p, p->c->fleet.v[0].is_mounted &&
			      !script_cat(p, 0, NODE_TOPICS, "t/0@0..latest", &got) &&
			      script_saw(p->c, "repaired segment") && is_repaired(p, 0, 0));
	MUST(p, !script_cat(p, 0, NODE_TOPICS, "t/0@0..latest", &got));
	MUST(p, !memmem(got.data, got.len, "deleted", strlen("deleted")));
	MUST(p, count_values(p) == KEY_CNT);
	buf_fini(&got);
}

static void a_repair_brings_back_no_deleted_key(struct program *p)
{
	delete_key(p, 1U << 0);
	corrupt(p, 0, 0, "only_header");
	expect_keys(p);
}

/* ---- A repair from replicas that have removed a lost tombstone ---- */

#define TOMBSTONE_OFFSET ('m' - 'a' + 2)
#define REFETCH_TEXT "has removed tombstones that this replica has lost"

static void read_everything(struct program *p)
{
	EVENTUALLY(p, count_values(p));
}

static void lose_tombstone(struct program *p, const char *damage)
{
	delete_key(p, ~(1U << 0));
	corrupt(p, 0, TOMBSTONE_OFFSET, damage);
	expect_keys(p);
}

static void a_lost_tombstone_still_deletes_its_key(struct program *p)
{
	lose_tombstone(p, "only_header");
}

static void a_missing_tombstone_still_deletes_its_key(struct program *p)
{
	lose_tombstone(p, "no_segment");
}

static void a_refetch_survives_a_power_loss(struct program *p)
{
	delete_key(p, ~(1U << 0));
	corrupt(p, 0, TOMBSTONE_OFFSET, "only_header");
	simcluster_program(p->c, read_everything, 0);
	UNTIL(p, script_saw(p->c, "repaired segment 0"));
	rules_restart(p, 0, true);
	expect_keys(p);
}

/* Only broker 0 has the first segment, and nothing shows which of its values are deleted. */
static void a_repair_waits_rather_than_bring_a_key_back(struct program *p)
{
	delete_key(p, ~(1U << 0));
	corrupt(p, 0, TOMBSTONE_OFFSET, "only_header");
	/* The others notice this only when they are asked for the segment, and then refuse it. */
	for (unsigned i = 1; i < p->c->cnt; i++) {
		struct files f = simdamage_files(rules_log(p, "t", i));

		simdamage_apply(p->c, i, &f, 0, simdamage_kind("empty_data"));
	}
	EVENTUALLY(p, count_values(p) || script_saw(p->c, "no replica has an intact copy"));
	/* The others get their values from the copy that was kept, and can then supply it. */
	expect_keys(p);
	MUST(p, script_saw(p->c, "no replica has an intact copy of offset 0"));
}

static void an_applied_tombstone_needs_no_refetch(struct program *p)
{
	delete_key(p, ~0U);
	corrupt(p, 0, TOMBSTONE_OFFSET, "only_header");
	expect_keys(p);
	MUST(p, !script_saw(p->c, REFETCH_TEXT));
}

static const struct script all[] = {
	RULE(a_repair_brings_back_no_deleted_key, 3),
	RULE(a_lost_tombstone_still_deletes_its_key, 3),
	RULE(a_missing_tombstone_still_deletes_its_key, 3),
	RULE(a_refetch_survives_a_power_loss, 3),
	RULE(a_repair_waits_rather_than_bring_a_key_back, 3),
	RULE(an_applied_tombstone_needs_no_refetch, 3),
	RULE(a_running_broker_repairs_an_emptied_segment, 3),
	RULE(an_emptied_segment_is_repaired_after_a_restart, 3),
	RULE(an_emptied_copy_is_repaired, 3),
	RULE(the_start_is_in_lost_metadata, 3),
	RULE(the_start_is_in_corrupt_values, 3),
	RULE(a_tiered_start_is_in_lost_metadata, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
