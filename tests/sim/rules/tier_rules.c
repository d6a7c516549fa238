/*
 * Scripts for the rules of tiered storage that random faults rarely exercise. The topic "t" evicts
 * its records as soon as they are uploaded.
 */
#include "tests/sim/rules/simrules.h"

#include "daemon/tiering/tiering.h"
#include "store/replica/sequences_log.h"
#include "store/tier/manifest.h"
#include "store/tier/snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define TIERED "remote.storage.enable=true\nremote.upload.interval.ms=10\nlocal.retention.ms=1\n"

static const struct plog *log_at(struct program *p, unsigned i)
{
	return rules_log(p, "t", i);
}

static const struct metadata_topic *topic(struct program *p)
{
	return metadata_find_topic(script_metadata(p->c), "t");
}

static int64_t uploaded_end(struct program *p)
{
	return topic(p)->remote->extent.end;
}

static void manifest_key(struct program *p, char ret[BUCKET_KEY_MAX + 1])
{
	struct tier_owner owner = { .topic = "t" };

	memcpy(owner.topic_id, topic(p)->id, sizeof(owner.topic_id));
	tier_key_format(&owner, &topic(p)->remote->extent.manifest.name, ret);
}

static void make_tiered(struct program *p, const char *name)
{
	script_make_topic(p, name, 1);
	MUST(p, !program_config(p, program_mount(p), name, TIERED));
}

static void append(struct program *p, unsigned i, const char *text)
{
	MUST(p, !program_open(p, &p->c->fleet.v[i], "t", "0", O_WRONLY));
	MUST(p, !program_write(p, text, strlen(text)) && !program_close(p));
}

static bool contains(struct program *p, unsigned i, const char *name, const char *text)
{
	bool is_equal;

	MUST(p, !program_open(p, &p->c->fleet.v[i], name, "0", O_RDONLY));
	is_equal = program_read(p, 0) == (int)strlen(text) && !memcmp(p->data, text, strlen(text));
	program_close(p);
	return is_equal;
}

/* Deleting a tiered topic raises the generation, which leads to a sweep. */
static void sweep(struct program *p)
{
	make_tiered(p, "other");
	MUST(p, !program_rmdir(p, program_mount(p), "other"));
	program_sleep(p, SETTLE_US);
}

/* ---- A standalone broker ---- */

static void uploaded_records_are_synced(struct program *p)
{
	MUST(p, !program_config(p, p->b, "t", "local.retention.ms=-2\n"));
	append(p, 0, "a\n");
	UNTIL(p, uploaded_end(p) == 1);
	MUST(p, log_at(p, 0)->synced.next_offset == 1);
}

/* Commits one record to each of two topics. The sync of the intent is held back. */
static void commit_slowly(struct program *p)
{
	struct fleet_broker *b = program_mount(p);

	script_make_topic(p, "plain", 1);
	MUST(p, !program_make(p, b, NODE_TRANSACTIONS, "x"));
	MUST(p, !program_open_at(p, b, NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !program_write(p, "begin\n", 6));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/t/0", "x\n"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/plain/0", "x\n"));
	simdisk_hold_syncs(b->sim, 1);
	MUST(p, program_write(p, "commit\n", 7) == -ENOTCONN);
}

/* Another record is uploaded between the intent and the transaction's record. If it were evicted,
 * recovery would assume that the transaction's record had been appended and deleted. */
static void eviction_waits_for_a_commit(struct program *p)
{
	simcluster_program(p->c, commit_slowly, 0);
	program_sleep(p, SETTLE_US);
	append(p, 0, "a\n");
	UNTIL(p, uploaded_end(p) == 1);
	program_sleep(p, SETTLE_US);
	/* The broker does not run again before it is killed. */
	simdisk_let_go(p->b->sim);
	rules_restart(p, 0, false);
	MUST(p, contains(p, 0, "plain", "x\n") && contains(p, 0, "t", "a\nx\n"));
	UNTIL(p, log_at(p, 0)->start_offset == 2);
}

/* Recovery cannot count the evicted bytes, so the producer would send them again. */
static void eviction_saves_the_producers(struct program *p)
{
	MUST(p, !program_open_at(p, p->b, NODE_TOPICS, "t/producers/a", O_WRONLY));
	MUST(p, program_write_at(p, "a\n", 2, 0) == 2);
	UNTIL(p, log_at(p, 0)->start_offset == 1);
	rules_restart(p, 0, true);
	MUST(p, !program_open_at(p, p->b, NODE_TOPICS, "t/producers/a", O_RDONLY));
	MUST(p, program_size(p) == 2 && !program_close(p));
}

static void retention_keeps_its_bytes(struct program *p)
{
	append(p, 0, "a\n");
	program_sleep(p, SETTLE_US);
	append(p, 0, "b\n");
	program_sleep(p, SETTLE_US);
	MUST(p, !program_config(p, p->b, "t", "retention.bytes=1\n"));
	program_sleep(p, SETTLE_US);
	MUST(p, topic(p)->remote->extent.start == 1 && uploaded_end(p) == 2);
}

/* A sweep overtakes the first attempt. The next sweep finds the range of the second attempt. */
static void a_sweep_spares_a_reserved_upload(struct program *p)
{
	struct simbucket *store = p->c->fleet.store;

	append(p, 0, "a\n");
	for (unsigned attempt = 0; attempt < 2; attempt++) {
		simbucket_hold(store, BUCKET_PUT, "manifest");
		UNTIL(p, simbucket_held_cnt(store));
		sweep(p);
		MUST(p, !uploaded_end(p) && !topic(p)->remote->reserved == !attempt);
		simbucket_release(store);
	}
	UNTIL(p, log_at(p, 0)->start_offset == 1);
	MUST(p, contains(p, 0, "t", "a\n") && !script_saw(p->c, "a repair has"));
}

static void a_sweep_spares_the_ranges_of_a_corrupt_manifest(struct program *p)
{
	char key[BUCKET_KEY_MAX + 1];

	append(p, 0, "a\n");
	UNTIL(p, log_at(p, 0)->start_offset == 1);
	manifest_key(p, key);
	simbucket_flip(p->c->fleet.store, key, 20, 1);
	sweep(p);
	simbucket_flip(p->c->fleet.store, key, 20, 1);
	MUST(p, contains(p, 0, "t", "a\n"));
}

static void eviction_finds_a_truncated_range(struct program *p)
{
	struct simbucket *store = p->c->fleet.store;

	MUST(p, !program_config(p, p->b, "t", "local.retention.ms=-2\n"));
	append(p, 0, "a\n");
	UNTIL(p, uploaded_end(p) == 1);
	for (const char *key = NULL; (key = simbucket_next(store, key));)
		if (strstr(key, ".data.zst"))
			simbucket_truncate(store, key, 10);
	MUST(p, !program_config(p, p->b, "t", TIERED));
	UNTIL(p, log_at(p, 0)->start_offset == 1);
	MUST(p, contains(p, 0, "t", "a\n"));
}

/* ---- A cluster ---- */

static void a_replica_with_another_store_evicts_nothing(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = script_leader(c, "t", 0), odd = script_another(c, leader, leader);
	struct simbucket *empty = simbucket_new(1, &c->fleet.now_us);

	c->fleet.v[odd].store = empty;
	c->is_damaged[odd] = true;
	rules_restart(p, odd, false);
	program_sleep(p, SETTLE_US);
	UNTIL(p, script_copy(c, "t", 0, odd) == IN_SYNC);
	append(p, leader, "a\n");
	UNTIL(p, log_at(p, leader)->start_offset == 1 && script_end_of(c, "t", 0, odd) == 1);
	WHILE_MS(p, SETTLE_US / 1000, log_at(p, odd)->start_offset == 0);
	simcluster_kill(c, odd, false);
	simbucket_free(empty);
}

static void append_constantly(struct program *p)
{
	for (; !p->c->stops; program_sleep(p, 10000))
		append(p, p->number, "b\n");
}

static bool has_losses(struct program *p, unsigned leader)
{
	static const char none[] = "lost_records{topic=\"t\"} 0\n";
	struct buf text = { 0 };
	bool has;

	MUST(p, !script_cat(p, leader, NODE_ROOT, "metrics", &text));
	has = !memmem(text.data, text.len, none, strlen(none));
	buf_fini(&text);
	return has;
}

/* Deletes all ranges. Only the keeper still has their records, because its store is `empty`. */
static void lose_ranges(struct program *p, unsigned keeper, struct simbucket *empty)
{
	struct simcluster *c = p->c;
	unsigned leader = script_leader(c, "t", 0);
	struct simbucket *store = c->fleet.store;

	program_sleep(p, SETTLE_US);
	c->fleet.v[keeper].store = empty;
	c->is_damaged[keeper] = true;
	rules_restart(p, keeper, false);
	for (unsigned i = 0; i < 5; i++) {
		program_sleep(p, SETTLE_US);
		append(p, leader, "a\n");
	}
	program_sleep(p, SETTLE_US);
	for (const char *key = NULL; (key = simbucket_next(store, key));)
		if (strstr(key, ".data.zst"))
			simbucket_remove(store, key);
}

/* The follower has a record whose commit it awaits, for as long as its repair takes. */
static void a_follower_repairs_during_an_append(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = script_leader(c, "t", 0), keeper = script_another(c, leader, leader);
	struct simbucket *store = c->fleet.store, *empty = simbucket_new(1, &c->fleet.now_us);
	char report[40];

	lose_ranges(p, keeper, empty);
	MUST(p, !program_config(p, &c->fleet.v[leader], "t", "local.retention.ms=-2\n"));
	c->fleet.v[keeper].store = store;
	rules_restart(p, keeper, false);
	simbucket_free(empty);
	program_sleep(p, SETTLE_US);
	simbucket_faults(store)->min_us = simbucket_faults(store)->max_us = 50000;
	MUST(p, !program_administer(p, "control", "repair-store\n"));
	/* The leader then asks the followers. */
	UNTIL(p, script_saw(c, "has no copy"));
	program_sleep(p, 20000);
	script_isolate(c, script_another(c, leader, keeper), true);
	append(p, leader, "b\n");
	program_sleep(p, 10LL * SETTLE_US);
	snprintf(report, sizeof(report), "broker %u has no copy", keeper + 1);
	MUST(p, !script_saw(c, report) && !has_losses(p, leader));
}

/* Each request is so slow that the leader commits an upload during each attempt to repair. */
static void a_follower_repairs_while_the_leader_uploads(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = script_leader(c, "t", 0), keeper = script_another(c, leader, leader);
	struct simbucket *store = c->fleet.store, *empty = simbucket_new(1, &c->fleet.now_us);

	lose_ranges(p, keeper, empty);
	simbucket_faults(store)->min_us = 5000;
	simcluster_program(c, append_constantly, leader);
	program_sleep(p, 4LL * SETTLE_US);
	MUST(p, has_losses(p, leader));
	c->fleet.v[keeper].store = store;
	rules_restart(p, keeper, false);
	simbucket_free(empty);
	for (unsigned i = 0; has_losses(p, leader); i++) {
		MUST(p, i < 30);
		program_sleep(p, SETTLE_US);
	}
	c->stops = true;
}

static void reconnect_soon(struct program *p)
{
	program_sleep(p, 100000);
	script_isolate(p->c, p->number, false);
}

/* An isolated broker cannot know whether retention has deleted the object. */
static void a_missing_object_needs_current_metadata(struct program *p)
{
	const struct program *isolation;
	char key[BUCKET_KEY_MAX + 1];

	append(p, 0, "a\n");
	program_sleep(p, SETTLE_US);
	manifest_key(p, key);
	simbucket_remove(p->c->fleet.store, key);
	MUST(p, !program_open(p, p->b, "t", "0", O_RDONLY));
	script_isolate(p->c, 0, true);
	isolation = simcluster_program(p->c, reconnect_soon, 0);
	MUST(p, program_read(p, 0) == -EIO && isolation->is_done);
}

/* The number of senders in the sequence table on a broker's disk. */
static unsigned sender_cnt(struct program *p, unsigned i)
{
	struct sequences table = { 0 };
	size_t len = 0;
	const uint8_t *data = simdisk_bytes(p->c->fleet.v[i].sim, "t-0/" SEQUENCES_FILE, &len);
	unsigned cnt = data && !sequences_decode(data, len, topic(p)->id, &table) ? table.cnt : 0;

	sequences_fini(&table);
	return cnt;
}

/* Broker i must be the only replica that runs. */
static void force_election(struct program *p, unsigned i)
{
	struct simcluster *c = p->c;

	UNTIL(p, c->fleet.v[i].is_mounted && script_leader(c, "t", 0) == c->cnt);
	MUST(p, !program_open_at(p, &c->fleet.v[i], NODE_CLUSTER, "control", O_WRONLY));
	UNTIL(p, !program_write(p, "elect t\n", 8));
	program_close(p);
	program_sleep(p, SETTLE_US);
}

/* An unclean election chooses a replica that has another record at an uploaded offset. It must
 * continue with the records and the senders of both ranges. */
static void a_diverged_leader_continues_from_the_store(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned old = script_leader(c, "t", 0), second = topic(p)->partitions->replicas[1] - 1,
		 third = topic(p)->partitions->replicas[2] - 1;

	MUST(p, !program_config(p, p->b, "t", "acks=1\nlocal.retention.ms=-2\n"));
	append(p, third, "a\n");
	UNTIL(p, uploaded_end(p) == 1);
	script_isolate(c, old, true);
	append(p, old, "x\n");
	simcluster_kill(c, old, false);
	append(p, second, "b\n");
	UNTIL(p, uploaded_end(p) == 2 && script_copy(c, "t", 0, old) == OLD_COPY);
	simcluster_kill(c, second, false);
	simcluster_kill(c, third, false);
	script_isolate(c, old, false);
	script_start(p, old);
	force_election(p, old);
	MUST(p, contains(p, old, "t", "a\nb\n"));
	MUST(p, sender_cnt(p, old) == 2);
}

/* The leader dies after it has stored a range, and an unclean election gives the offset to another
 * record. The range of that record is lost before the sweep has deleted the first one. */
static void check_deposed_range(struct program *p, const char *lost, bool is_inner)
{
	struct simcluster *c = p->c;
	struct simbucket *store = c->fleet.store;
	const uint32_t *replicas = topic(p)->partitions->replicas;
	unsigned first = replicas[0] - 1, second = replicas[1] - 1, stale = replicas[2] - 1;
	char orphan[BUCKET_KEY_MAX + 1] = "";

	MUST(p, !program_config(p, p->b, "t", "min.insync.replicas=1\n"));
	simcluster_kill(c, stale, false);
	UNTIL(p, script_copy(c, "t", 0, stale) != IN_SYNC);
	simbucket_hold(store, BUCKET_PUT, "manifest");
	append(p, first, "x\n");
	UNTIL(p, simbucket_held_cnt(store));
	simcluster_kill(c, first, false);
	simcluster_kill(c, second, false);
	for (const char *key = NULL; (key = simbucket_next(store, key));)
		if (strstr(key, ".data.zst"))
			snprintf(orphan, sizeof(orphan), "%s", key);
	simbucket_release(store);
	simbucket_hold(store, BUCKET_DELETE, orphan);
	script_start(p, stale);
	program_sleep(p, SETTLE_US);
	force_election(p, stale);
	append(p, stale, "b\n");
	UNTIL(p, log_at(p, stale)->start_offset == 1);
	if (is_inner)
		append(p, stale, "c\n");
	UNTIL(p, log_at(p, stale)->start_offset == 1 + is_inner);
	for (const char *key = NULL; (key = simbucket_next(store, key));)
		if (strstr(key, lost) && strcmp(key, orphan) != 0 &&
		    !(strstr(key, "/00000000000000000001-") && strstr(key, ".data.zst")))
			simbucket_remove(store, key);
	MUST(p, simbucket_find(store, orphan) && !contains(p, stale, "t", "b\n"));
	UNTIL(p, has_losses(p, stale));
	MUST(p, !contains(p, stale, "t", "x\n"));
}

static void a_repair_ignores_a_deposed_leaders_range(struct program *p)
{
	check_deposed_range(p, ".data.zst", false);
}

static void it_does_so_without_a_manifest(struct program *p)
{
	check_deposed_range(p, "/topics/", false);
}

/* The next range continues the deposed leader's one at the same offset and position. */
static void it_does_so_before_the_last_range(struct program *p)
{
	check_deposed_range(p, "/topics/", true);
}

/* The follower has all uploaded records, but not the newest one. */
static void a_lagging_follower_does_not_call_the_backup_complete(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = script_leader(c, "t", 0), follower = script_another(c, leader, leader);
	struct tiering *tiering = c->fleet.v[follower].m.fs->host->tiering;

	MUST(p, !program_config(p, p->b, "t", "remote.upload.interval.ms=3600000\n"));
	MUST(p, !program_config(p, p->b, "t", "local.retention.ms=-2\n"));
	program_sleep(p, SETTLE_US);
	c->is_damaged[follower] = true;
	simdisk_set_free(c->fleet.v[follower].sim, 0);
	append(p, leader, "a\n");
	UNTIL(p, script_copy(c, "t", 0, follower) != IN_SYNC);
	tiering_flush(tiering);
	UNTIL(p, tiering_is_flushed(tiering));
	MUST(p, !uploaded_end(p) && script_saw(c, "the backup of 1 partitions may lack records"));
}

/* Whether the newest snapshot waits for this end in all three partitions of a topic. */
static bool snapshot_has_ends(struct program *p, uint64_t end)
{
	struct simbucket *store = p->c->fleet.store;
	const struct buf *object = NULL;
	struct tier_group_record r;
	struct tier_snapshot s;
	unsigned cnt = 0;

	for (const char *key = NULL; (key = simbucket_next(store, key));)
		if (strstr(key, ".snapshot"))
			object = simbucket_find(store, key);
	if (!object || tier_snapshot_decode(object->data, object->len, &s))
		return false;
	while (tier_snapshot_next(&s.records, &r))
		for (size_t i = 0; r.partition == TIER_ENDS_RECORD && i < r.value_len; i += 12)
			cnt += le64_load(r.value + i + 4) == end;
	return cnt == 3;
}

/* The controller has a replica of only one partition. */
static void a_snapshot_has_the_ends_of_remote_logs(struct program *p)
{
	char text[32];

	MUST(p, !program_administer(p, "control",
				    "create out num.partitions=3 replication.factor=1 "
				    "remote.storage.enable=true\n"));
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	for (unsigned end = 1; end <= 2; end++) {
		append(p, 0, "a\n");
		for (unsigned i = 0; i < 3; i++) {
			snprintf(text, sizeof(text), "out/%u", i);
			script_put(p, text, "a\n");
		}
		snprintf(text, sizeof(text), "t 0 %u\n", end);
		MUST(p, !program_tell(p, NODE_GROUPS, "g/commit", text));
		UNTIL(p, snapshot_has_ends(p, end));
		/* The partitions become dormant. */
		program_sleep(p, end == 1 ? 30000000 : 0);
	}
}

static void set_up(struct program *p)
{
	make_tiered(p, "t");
}

static const struct script all[] = {
	RULE(uploaded_records_are_synced, 1),
	RULE(eviction_waits_for_a_commit, 1),
	RULE(eviction_saves_the_producers, 1),
	RULE(retention_keeps_its_bytes, 1),
	RULE(a_sweep_spares_a_reserved_upload, 1),
	RULE(a_sweep_spares_the_ranges_of_a_corrupt_manifest, 1),
	RULE(eviction_finds_a_truncated_range, 1),
	RULE(a_replica_with_another_store_evicts_nothing, 3),
	RULE(a_follower_repairs_during_an_append, 3),
	RULE(a_follower_repairs_while_the_leader_uploads, 3),
	RULE(a_missing_object_needs_current_metadata, 3),
	RULE(a_diverged_leader_continues_from_the_store, 5),
	RULE(a_repair_ignores_a_deposed_leaders_range, 5),
	RULE(it_does_so_without_a_manifest, 5),
	RULE(it_does_so_before_the_last_range, 5),
	RULE(a_lagging_follower_does_not_call_the_backup_complete, 3),
	RULE(a_snapshot_has_the_ends_of_remote_logs, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
