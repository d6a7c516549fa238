/* Checks the elections after replicas have lost their page cache. */
#include "tests/sim/rules/simrules.h"

#include "lib/base/name.h"

#include <errno.h>
#include <fcntl.h>

#define TOPIC "t"
#define OFFLINE 3U
#define WAIT_MS 3000

/* The first leader and its followers. */
static unsigned first, second, third;

static unsigned leader(struct program *p)
{
	return script_leader(p->c, TOPIC, 0);
}

static const struct metadata_partition *placement(struct program *p)
{
	return metadata_find_topic(script_metadata(p->c), TOPIC)->partitions;
}

static void configure(struct program *p, const char *text)
{
	MUST(p, !program_config(p, &p->c->fleet.v[first], TOPIC, text));
}

static void set_up(struct program *p)
{
	script_make_topic(p, TOPIC, 1);
	MUST(p, !program_config(p, &p->c->fleet.v[0], TOPIC, "sync=false\n"));
	program_sleep(p, SETTLE_US);
	script_put(p, TOPIC "/0", "a\n");
	first = leader(p);
	second = script_another(p->c, first, first);
	third = script_another(p->c, first, second);
}

static void enable_flush(struct program *p)
{
	configure(p, "flush.messages=1\n");
	UNTIL(p, placement(p)->flush == METADATA_FLUSH_COMPLETE);
}

static void lose_site(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_kill(p->c, i, true);
	simcluster_start(p->c, second);
	simcluster_start(p->c, third);
	UNTIL(p, p->c->fleet.v[second].is_mounted && p->c->fleet.v[third].is_mounted);
	UNTIL(p, !metadata_find_broker(script_metadata(p->c), first + 1)->is_live);
}

static void expect_text(struct program *p, const char *path, const char *text)
{
	struct buf b = { 0 };

	MUST(p, !script_cat(p, second, NODE_ROOT, path, &b));
	MUST(p, b.len && memmem(b.data, b.len, text, strlen(text)));
	buf_fini(&b);
}

static void expect_both_records(struct program *p)
{
	UNTIL(p, leader(p) != OFFLINE && !(placement(p)->marked & placement(p)->in_sync));
	program_sleep(p, SETTLE_US);
	script_put(p, TOPIC "/0", "c\n");
	expect_text(p, "topics/" TOPIC "/0", "a\nb\nc\n");
}

static void a_remounted_leader_does_not_lead(struct program *p)
{
	simcluster_kill(p->c, third, false);
	UNTIL(p, script_copy(p->c, TOPIC, 0, third) == OLD_COPY);
	script_put(p, TOPIC "/0", "b\n");
	simdisk_remount_next(p->c->fleet.v[first].sim);
	simcluster_kill(p->c, first, true);
	simcluster_kill(p->c, second, false);
	simcluster_start(p->c, first);
	script_start(p, third);
	UNTIL(p, p->c->fleet.v[first].is_mounted);
	UNTIL(p, !metadata_find_broker(script_metadata(p->c), second + 1)->is_live);
	script_start(p, second);
	expect_both_records(p);
}

static void a_synced_survivor_is_elected(struct program *p)
{
	struct metadata *copy;

	enable_flush(p);
	script_put(p, TOPIC "/0", "b\n");
	lose_site(p);
	MUST(p, !metadata_copy(script_metadata(p->c), &copy));
	MUST(p, metadata_find_topic(copy, TOPIC)->partitions->flush == METADATA_FLUSH_COMPLETE);
	MUST(p, metadata_find_topic(copy, TOPIC)->partitions->has_synced == placement(p)->marked);
	metadata_free(copy);
	expect_both_records(p);
}

/* The dead leader still has its session when the others return. */
static void survivors_stay_with_a_minimum_of_one(struct program *p)
{
	configure(p, "sync=\nmin.insync.replicas=1\n");
	UNTIL(p, placement(p)->flush == METADATA_FLUSH_COMPLETE);
	script_put(p, TOPIC "/0", "b\n");
	lose_site(p);
	expect_both_records(p);
}

/* Reads from the moment that each broker is mounted, while the leader is being elected. */
static void no_read_ends_early_after_a_power_loss(struct program *p)
{
	unsigned complete = 0;

	configure(p, "sync=\n");
	script_put(p, TOPIC "/0", "b\n");
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_kill(p->c, i, true);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	for (unsigned n = 0; complete != (1U << p->c->cnt) - 1; n++) {
		const unsigned i = n % p->c->cnt;
		struct buf b = { 0 };

		if (p->c->fleet.v[i].is_mounted && !script_cat(p, i, NODE_TOPICS, TOPIC "/0", &b)) {
			MUST(p, b.len == 4);
			complete |= 1U << i;
		}
		buf_fini(&b);
		program_sleep(p, 200);
	}
}

static unsigned value_reader_cnt;
static uint8_t latest_value;

static void read_value(struct program *p)
{
	struct buf b = { 0 };
	int r;

	UNTIL(p, p->c->fleet.v[p->number].is_mounted);
	while ((r = script_cat(p, p->number, NODE_TOPICS, "k/keys/a/value", &b))) {
		MUST(p, r != -ENOENT);
		program_sleep(p, 200);
	}
	MUST(p, b.len == 2 && b.data[0] == latest_value);
	buf_fini(&b);
	value_reader_cnt--;
}

static void a_value_is_current_after_a_power_loss(struct program *p)
{
	MUST(p, !program_mkdir(p, program_mount(p), "k"));
	MUST(p, !program_config(p, program_mount(p), "k", "key.index=true\n"));
	for (int round = 0; round < 8; round++) {
		const char line[] = { (char)('a' + round), '\n', '\0' };

		for (unsigned i = 0; i < p->c->cnt; i++)
			UNTIL(p, script_copy(p->c, "k", 0, i) == IN_SYNC);
		script_put(p, "k/keys/a/all", line);
		latest_value = (uint8_t)line[0];
		for (unsigned i = 0; i < p->c->cnt; i++)
			simcluster_kill(p->c, i, true);
		value_reader_cnt = p->c->cnt;
		for (unsigned i = 0; i < p->c->cnt; i++) {
			simcluster_program(p->c, read_value, i);
			simcluster_start(p->c, i);
			program_sleep(p, (int64_t)program_rnd(p, 900000));
		}
		UNTIL(p, !value_reader_cnt);
	}
}

static void a_read_fails_below_the_minimum(struct program *p)
{
	struct buf b = { 0 };

	configure(p, "sync=\nmin.insync.replicas=3\n");
	UNTIL(p, placement(p)->flush == METADATA_FLUSH_COMPLETE);
	script_put(p, TOPIC "/0", "b\n");
	lose_site(p);
	UNTIL(p, leader(p) != OFFLINE);
	program_sleep(p, SETTLE_US);
	for (unsigned i = 0; i < p->c->cnt; i++) {
		buf_reset(&b);
		MUST(p, i == first || script_cat(p, i, NODE_TOPICS, TOPIC "/0", &b) || b.len == 4);
	}
	buf_fini(&b);
	script_start(p, first);
	expect_both_records(p);
}

static void latest_fails_below_the_minimum(struct program *p)
{
	static const char *const streams[] = { TOPIC "/0@latest", TOPIC "/all@-1.json" };

	configure(p, "sync=\nmin.insync.replicas=3\n");
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	MUST(p, program_tell(p, NODE_GROUPS, "g/seek", TOPIC " earliest\n") >= 0);
	UNTIL(p, placement(p)->flush == METADATA_FLUSH_COMPLETE);
	script_put(p, TOPIC "/0", "b\n");
	lose_site(p);
	UNTIL(p, leader(p) != OFFLINE && script_coordinator(p->c) != OFFLINE);
	for (unsigned i = 0; i < ARRAY_CNT(streams); i++)
		MUST(p, program_open_at(p, &p->c->fleet.v[leader(p)], NODE_TOPICS, streams[i],
					O_RDONLY) == -EHOSTUNREACH);
	MUST(p, !program_open_at(p, &p->c->fleet.v[leader(p)], NODE_GROUPS, "g/seek", O_WRONLY));
	MUST(p, program_write(p, TOPIC " latest\n", strlen(TOPIC " latest\n")) == -EHOSTUNREACH);
	program_close(p);
}

static void a_read_fails_on_an_isolated_broker(struct program *p)
{
	struct buf b = { 0 };

	/* The follower must first learn that the record is committed. */
	MUST(p, !script_cat(p, third, NODE_TOPICS, TOPIC "/0", &b) && b.len == 2);
	buf_reset(&b);
	script_isolate(p->c, third, true);
	UNTIL(p, script_copy(p->c, TOPIC, 0, third) == OLD_COPY);
	UNTIL(p, script_cat(p, third, NODE_TOPICS, TOPIC "/0", &b) == -EHOSTUNREACH);
	MUST(p, !script_cat(p, third, NODE_TOPICS, TOPIC "/0@0..1", &b) && b.len == 2);
	buf_fini(&b);
	script_isolate(p->c, third, false);
}

/* The restarted follower has a record above its saved high watermark, and its leader is silent. */
static void control_does_not_wait_for_a_partition(struct program *p)
{
	struct fleet_broker *b;
	int64_t since_us;

	configure(p, "min.insync.replicas=1\nreplication.factor=2\n");
	UNTIL(p, placement(p)->replica_cnt == 2 && leader(p) == first);
	b = &p->c->fleet.v[script_copy(p->c, TOPIC, 0, second) == IN_SYNC ? second : third];
	script_put(p, TOPIC "/0", "b\n");
	simcluster_kill(p->c, b->idx, false);
	UNTIL(p, script_copy(p->c, TOPIC, 0, b->idx) == OLD_COPY);
	script_isolate(p->c, first, true);
	script_start(p, b->idx);
	UNTIL(p, b->is_mounted && leader(p) == OFFLINE);
	since_us = p->c->fleet.now_us;
	MUST(p, !program_open_at(p, b, NODE_CLUSTER, "control", O_RDONLY) && program_size(p) >= 0);
	MUST(p, p->c->fleet.now_us - since_us < SETTLE_US);
	program_close(p);
	script_isolate(p->c, first, false);
}

static void older_records_are_synced_first(struct program *p)
{
	script_put(p, TOPIC "/0", "b\n");
	configure(p, "min.insync.replicas=3\n");
	simcluster_kill(p->c, third, true);
	UNTIL(p, !metadata_find_broker(script_metadata(p->c), third + 1)->is_live);
	configure(p, "flush.messages=1\n");
	WHILE_MS(p, WAIT_MS, placement(p)->flush == METADATA_FLUSH_PENDING);
	lose_site(p);
	WHILE_MS(p, WAIT_MS, leader(p) == OFFLINE);
}

static void an_unsynced_topic_waits(struct program *p)
{
	char remove[] = "remove 1\n";

	enable_flush(p);
	script_put(p, TOPIC "/0", "b\n");
	configure(p, "flush.messages=1000\n");
	lose_site(p);
	WHILE_MS(p, WAIT_MS, leader(p) == OFFLINE);
	expect_text(p, "health", "only unsynced records are at risk");
	remove[7] = (char)('1' + first);
	MUST(p, program_tell(p, NODE_CLUSTER, "control", remove) == -EBUSY);
	expect_text(p, "errors", "start it empty at its old address, or use elect all");
	simcluster_wipe(p->c, first);
	simcluster_start(p->c, first);
	expect_both_records(p);
}

static int remove_first(struct program *p)
{
	char line[] = "remove 1\n";

	line[7] = (char)('1' + first);
	MUST(p, !program_open_at(p, &p->c->fleet.v[second], NODE_CLUSTER, "control", O_WRONLY));
	return program_write(p, line, strlen(line));
}

/* The cluster cannot tell a broker that is cut off from a dead one. */
static void a_removal_of_a_silent_leader_loses_nothing(struct program *p)
{
	script_put(p, TOPIC "/0", "b\n");
	MUST(p, remove_first(p) == -EBUSY);
	script_isolate(p->c, first, true);
	UNTIL(p, !metadata_find_broker(script_metadata(p->c), first + 1)->is_live);
	program_sleep(p, SETTLE_US);
	p->c->is_wanted[first] = false;
	MUST(p, !remove_first(p));
	script_isolate(p->c, first, false);
	UNTIL(p, !p->c->fleet.v[first].is_up);
	expect_both_records(p);
}

static void a_silent_broker_with_the_only_copy_stays(struct program *p)
{
	char line[] = "reassign " TOPIC " 0 1\n";

	configure(p, "replication.factor=1\n");
	line[strlen(line) - 2] = (char)('1' + first);
	MUST(p, !program_administer(p, "control", line));
	UNTIL(p, placement(p)->replica_cnt == 1 && leader(p) == first);
	script_put(p, TOPIC "/0", "b\n");
	script_isolate(p->c, first, true);
	UNTIL(p, !metadata_find_broker(script_metadata(p->c), first + 1)->is_live);
	program_sleep(p, SETTLE_US);
	MUST(p, remove_first(p) == -EBUSY);
	expect_text(p, "errors", "has all records of partition 0");
	script_isolate(p->c, first, false);
	expect_both_records(p);
}

static void elect_prefers_a_survivor(struct program *p)
{
	simcluster_kill(p->c, second, false);
	UNTIL(p, script_copy(p->c, TOPIC, 0, second) == OLD_COPY);
	MUST(p, !program_open(p, &p->c->fleet.v[first], TOPIC, "0", O_WRONLY));
	MUST(p, !program_write(p, "b\n", 2) && !program_fsync(p));
	program_close(p);
	simcluster_kill(p->c, first, true);
	simcluster_kill(p->c, third, true);
	simcluster_start(p->c, second);
	script_start(p, third);
	program_sleep(p, SETTLE_US);
	UNTIL(p, p->c->fleet.v[second].is_mounted && leader(p) == OFFLINE);
	WHILE_MS(p, WAIT_MS, leader(p) == OFFLINE);
	p->b = &p->c->fleet.v[second];
	p->life = p->b->lives;
	MUST(p, program_tell(p, NODE_CLUSTER, "control", "elect all\n") >= 0);
	UNTIL(p, leader(p) != OFFLINE);
	MUST(p, leader(p) == third);
	script_start(p, first);
	expect_both_records(p);
}

static unsigned coordinator(struct program *p)
{
	return script_leader(p->c, OFFSETS_TOPIC, 0);
}

static void lose_site_with_group(struct program *p, int64_t delay_ms)
{
	MUST(p, !program_make(p, &p->c->fleet.v[first], NODE_GROUPS, "g"));
	UNTIL(p, metadata_find_topic(script_metadata(p->c), OFFSETS_TOPIC));
	program_sleep(p, SETTLE_US);
	if (delay_ms)
		script_set(p, "internal.election.delay.ms", delay_ms);
	lose_site(p);
}

static void internal_topics_continue_by_default(struct program *p)
{
	lose_site_with_group(p, 0);
	UNTIL(p, coordinator(p) != OFFLINE);
}

static void unsynced_internal_topics_wait(struct program *p)
{
	program_stop_syncing(p);
	lose_site_with_group(p, 0);
	WHILE_MS(p, WAIT_MS, coordinator(p) == OFFLINE);
	expect_text(p, "health", "consumers may repeat records");
}

static bool has_error(struct program *p, unsigned broker, const char *text)
{
	struct buf b = { 0 };
	bool has = !script_cat(p, broker, NODE_ROOT, "errors", &b) && b.len &&
		   memmem(b.data, b.len, text, strlen(text));

	buf_fini(&b);
	return has;
}

static void internal_topics_are_elected_after_the_delay(struct program *p)
{
	program_stop_syncing(p);
	lose_site_with_group(p, WAIT_MS);
	WHILE_MS(p, WAIT_MS / 2, coordinator(p) == OFFLINE);
	UNTIL(p, coordinator(p) != OFFLINE);
	MUST(p, script_saw(p->c, "internal.election.delay.ms has passed"));
	MUST(p,
	     has_error(p, second, "election.delay.ms") || has_error(p, third, "election.delay.ms"));
	WHILE_MS(p, WAIT_MS, leader(p) == OFFLINE);
	script_start(p, first);
	UNTIL(p, script_copy(p->c, OFFSETS_TOPIC, 0, first) == IN_SYNC);
}

static const struct script all[] = {
	RULE(a_remounted_leader_does_not_lead, 3),
	RULE(a_synced_survivor_is_elected, 3),
	RULE(survivors_stay_with_a_minimum_of_one, 3),
	RULE(no_read_ends_early_after_a_power_loss, 3),
	RULE(a_value_is_current_after_a_power_loss, 3),
	RULE(a_read_fails_below_the_minimum, 3),
	RULE(latest_fails_below_the_minimum, 3),
	RULE(a_read_fails_on_an_isolated_broker, 3),
	RULE(control_does_not_wait_for_a_partition, 3),
	RULE(older_records_are_synced_first, 3),
	RULE(an_unsynced_topic_waits, 3),
	RULE(a_removal_of_a_silent_leader_loses_nothing, 3),
	RULE(a_silent_broker_with_the_only_copy_stays, 3),
	RULE(elect_prefers_a_survivor, 3),
	RULE(internal_topics_continue_by_default, 3),
	RULE(unsynced_internal_topics_wait, 3),
	RULE(internal_topics_are_elected_after_the_delay, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
