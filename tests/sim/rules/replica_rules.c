/* Scripts for what a replica keeps and deletes after an election, an outage or a full disk. */
#include "tests/sim/rules/simrules.h"

#include "daemon/core/host.h"
#include "replication/driver.h"
#include "replication/replica/part_replica.h"
#include "store/log/segment.h"
#include "store/store_impl.h"
#include "tests/sim/lib/simdamage.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

/* Like UNTIL(), for a condition that takes seconds or a request. */
#define EVENTUALLY(p, what) UNTIL(p, (what) || (program_sleep(p, 20000), false))
#define TOMBSTONE "{\"key\":\"anna\",\"value\":null}\n"
#define COMPACTED                                                                                  \
	"cleanup.policy=compact\ndelete.retention.ms=0\nsegment.bytes=1024\n"                      \
	"min.cleanable.dirty.ratio=0\n"
#define DELAY_US 20000
#define LINE_LEN 1000U
/* The simulated disk has 1 TiB, and the reserve is 2 % of it. */
#define RESERVE_BYTES ((1ULL << 40) / 50)

static struct config *config_of(struct program *p, unsigned i)
{
	return &p->c->fleet.v[i].options.config;
}

static void set_up(struct program *p)
{
	script_make_topic(p, "t", 1);
}

static void append(struct program *p, unsigned i, const char *file, const char *text)
{
	MUST(p, !program_open(p, &p->c->fleet.v[i], "t", file, O_WRONLY));
	MUST(p, !program_write(p, text, strlen(text)) && !program_fsync(p) && !program_close(p));
}

static void append_lines(struct program *p, const char *file, unsigned cnt)
{
	char line[LINE_LEN + 1];

	for (unsigned i = 0; i < cnt; i++) {
		snprintf(line, sizeof(line), "%0*u\n", (int)LINE_LEN - 1, i);
		append(p, 0, file, line);
	}
}

static bool shows(struct program *p, unsigned i, uint64_t dir, const char *path, const char *text)
{
	struct buf b = { 0 };
	bool is_found = !script_cat(p, i, dir, path, &b) && b.len &&
			memmem(b.data, b.len, text, strlen(text));

	buf_fini(&b);
	return is_found;
}

static bool is_in_sync(struct program *p, unsigned i)
{
	return script_copy(p->c, "t", 0, i) == IN_SYNC;
}

/* ---- Unclean elections ---- */

static int take_name(void *ret, const char *name)
{
	snprintf(ret, NAME_MAX + 1, "%s", name);
	return 1;
}

/* Whether the second broker keeps dropped records, and if text is given, exactly those. */
static bool keeps(struct program *p, const char *text)
{
	struct simdisk *sim = p->c->fleet.v[1].sim;
	char name[NAME_MAX + 1], path[NAME_MAX + 64];
	const uint8_t *data;
	size_t len = 0;

	if (disk_list(simdisk_disk(sim), "dropped", take_name, name) != 1)
		return false;
	snprintf(path, sizeof(path), "dropped/%s/t-0/%020d.data", name, 1);
	data = text ? simdisk_bytes(sim, path, &len) : NULL;
	return !text || (data && len == strlen(text) && !memcmp(data, text, len));
}

/* Moves the partition to the second and third brokers. The second one leads, and can commit alone.
 */
static void use_two_replicas(struct program *p)
{
	struct simcluster *c = p->c;

	MUST(p, !program_config(p, program_mount(p), "t",
				"min.insync.replicas=1\nreplication.factor=2\n"));
	MUST(p, !program_administer(p, "control", "reassign t 0 2,3\n"));
	EVENTUALLY(p, script_copy(c, "t", 0, 0) == NO_COPY && is_in_sync(p, 1) && is_in_sync(p, 2));
	MUST(p, !program_administer(p, "control", "prefer t\n") && script_leader(c, "t", 0) == 1);
}

/* The second broker commits two records while the third one is down. */
static void commit_alone(struct program *p)
{
	use_two_replicas(p);
	append(p, 0, "0", "a\n");
	simcluster_kill(p->c, 2, false);
	EVENTUALLY(p, !is_in_sync(p, 2));
	append(p, 0, "0", "b\nc\n");
}

static void tell_first(struct program *p, const char *command)
{
	MUST(p, !program_open_at(p, &p->c->fleet.v[0], NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !program_write(p, command, strlen(command)) && !program_close(p));
}

/* Only `elect` makes the third broker the leader. */
static void elect_third(struct program *p)
{
	struct simcluster *c = p->c;

	script_start(p, 2);
	EVENTUALLY(p, c->fleet.v[2].is_mounted && script_leader(c, "t", 0) == c->cnt);
	program_sleep(p, SETTLE_US);
	tell_first(p, "prefer all\n");
	MUST(p, script_leader(c, "t", 0) == c->cnt);
	tell_first(p, "elect all\n");
	MUST(p, script_leader(c, "t", 0) == 2);
}

/* The second broker dies before it has saved the high watermark of its two records. */
static void lose_records(struct program *p)
{
	struct simcluster *c = p->c;

	commit_alone(p);
	simcluster_kill(c, 1, false);
	elect_third(p);
	script_start(p, 1);
	EVENTUALLY(p, c->fleet.v[1].is_mounted && is_in_sync(p, 1));
	MUST(p, script_end_of(c, "t", 0, 1) == 1);
}

static struct be_partition *partition_on(struct program *p, unsigned i)
{
	return host_topic_find(p->c->fleet.v[i].m.fs->host, "t")->parts[0];
}

/* The old leader reads from the new one while its own truncation waits for the disk. */
static void a_diverged_replica_does_not_mix_both_logs(struct program *p)
{
	struct simcluster *c = p->c;

	commit_alone(p);
	script_isolate(c, 1, true);
	elect_third(p);
	append(p, 2, "0", "x\ny\nz\n");
	simnet_set_links(c->fleet.net, DELAY_US, 0);
	script_isolate(c, 1, false);
	UNTIL(p, part_remote_epoch(partition_on(p, 1)) >= 0);
	simdisk_hang(c->fleet.v[1].sim);
	MUST(p, shows(p, 1, NODE_TOPICS, "t/0", "a\nx\ny\nz\n"));
	MUST(p, script_end_of(c, "t", 0, 1) == 3);
	simdisk_let_go(c->fleet.v[1].sim);
}

/* The new leader dies before it responds to a fetch. Without a quorum, no election follows. */
static void a_follower_serves_reads_without_its_new_leader(struct program *p)
{
	struct simcluster *c = p->c;

	MUST(p, !program_administer(p, "control", "reassign t 0 2,3,4\n"));
	EVENTUALLY(p, script_copy(c, "t", 0, 0) == NO_COPY && script_copy(c, "t", 0, 4) == NO_COPY);
	MUST(p, !program_administer(p, "control", "prefer t\n") && script_leader(c, "t", 0) == 1);
	append(p, 1, "0", "a\n");
	program_sleep(p, SETTLE_US);
	simnet_set_links(c->fleet.net, DELAY_US, 0);
	simcluster_kill(c, 1, false);
	UNTIL(p, part_leader(partition_on(p, 3)) == 3);
	simcluster_kill(c, 2, false);
	simcluster_kill(c, 0, false);
	MUST(p, shows(p, 4, NODE_TOPICS, "t/0@0..1", "a\n"));
	/* The new leader could have dropped that record, so the end belongs to the old epoch. */
	MUST(p, part_remote_epoch(partition_on(p, 4)) < part_leader_epoch(partition_on(p, 3)));
}

static void dropped_records_stay_until_the_purge(struct program *p)
{
	lose_records(p);
	MUST(p, shows(p, 1, NODE_ROOT, "errors", "lacks offsets 1 to 2; they are kept"));
	rules_restart(p, 1, true);
	EVENTUALLY(p, !program_rmdir(p, &p->c->fleet.v[0], "t"));
	program_sleep(p, 4 * SETTLE_US);
	MUST(p, keeps(p, "b\nc\n"));
	MUST(p, !program_administer(p, "control", "purge all\n"));
	EVENTUALLY(p, !keeps(p, NULL));
}

static void dropped_records_expire(struct program *p)
{
	script_set(p, "trash.retention.ms", 5000);
	lose_records(p);
	MUST(p, keeps(p, "b\nc\n"));
	EVENTUALLY(p, !keeps(p, NULL));
}

static void dropped_records_leave_a_full_disk(struct program *p)
{
	lose_records(p);
	p->c->is_damaged[1] = true; /* it logs an error */
	simdisk_set_free(p->c->fleet.v[1].sim, 5 * RESERVE_BYTES);
	program_sleep(p, 4 * SETTLE_US);
	MUST(p, keeps(p, "b\nc\n"));
	simdisk_set_free(p->c->fleet.v[1].sim, RESERVE_BYTES / 2);
	EVENTUALLY(p, !keeps(p, NULL) && shows(p, 1, NODE_ROOT, "errors", "purged early"));
}

static void nothing_is_kept_without_a_trash(struct program *p)
{
	config_of(p, 1)->trash_retention_ms = 0;
	script_set(p, "trash.retention.ms", 0);
	lose_records(p);
	MUST(p, !keeps(p, NULL) && !script_saw(p->c, "they are kept"));
}

/* ---- Missed tombstones ---- */

static int find_anna(void *ctx, const struct batch_head *head, const struct record *rec)
{
	return rec->key_len == 4 && !memcmp(rec->key, "anna", 4);
}

static bool has_anna(struct program *p, unsigned i)
{
	struct plog *log = host_topic_find(p->c->fleet.v[i].m.fs->host, "t")->parts[0]->log;
	bool nowait = log->disk->nowait;
	int64_t next;
	int r;

	log->disk->nowait = false;
	r = plog_walk(log, log->start_offset, find_anna, NULL, &next);
	log->disk->nowait = nowait;
	MUST(p, r >= 0);
	return r;
}

/* The third broker is down while the key is deleted. */
static void miss_a_tombstone(struct program *p, const char *config)
{
	MUST(p, !program_config(p, program_mount(p), "t", config));
	append(p, 0, "by-key/anna", "Berlin\n");
	append_lines(p, "by-key/ben", 2);
	simcluster_kill(p->c, 2, false);
	EVENTUALLY(p, !is_in_sync(p, 2));
	append_lines(p, "by-key/carl", 2);
	append(p, 0, "all.json", TOMBSTONE);
	append_lines(p, "by-key/carl", 3);
}

static void rejoin(struct program *p)
{
	script_start(p, 2);
	EVENTUALLY(p, p->c->fleet.v[2].is_mounted && is_in_sync(p, 2));
}

static void compact_soon(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++) {
		config_of(p, i)->clean_check_ms = 100;
		config_of(p, i)->request_timeout_ms = 3000;
		config_of(p, i)->replica_lag_ms = 1000;
		rules_restart(p, i, false);
		EVENTUALLY(p, script_copy(p->c, "t", 0, i) != OLD_COPY);
	}
}

/* Neither a longer retention nor a restart makes the leader forget the removed tombstones. */
static void a_replica_that_missed_a_tombstone_is_rebuilt(struct program *p)
{
	compact_soon(p);
	miss_a_tombstone(p, COMPACTED);
	EVENTUALLY(p, !has_anna(p, 0) && !has_anna(p, 1));
	MUST(p, !program_config(p, program_mount(p), "t", "delete.retention.ms=86400000\n"));
	rules_restart(p, 0, false);
	rules_restart(p, 1, false);
	rejoin(p);
	MUST(p, !has_anna(p, 2) && shows(p, 2, NODE_TOPICS, "t/all.json", "\"ben\""));
	MUST(p, !script_saw(p->c, "they are kept"));
}

static void compaction_alone_causes_no_rebuild(struct program *p)
{
	compact_soon(p);
	miss_a_tombstone(p, COMPACTED "delete.retention.ms=86400000\n");
	EVENTUALLY(p, !shows(p, 0, NODE_TOPICS, "t/all.json", "Berlin") &&
			      !shows(p, 1, NODE_TOPICS, "t/all.json", "Berlin"));
	rejoin(p);
	MUST(p, !script_saw(p->c, "later tombstones"));
}

/* The third broker returns with records of an epoch that compaction has removed from the leader. */
static void compaction_is_not_reported_as_a_loss(struct program *p)
{
	compact_soon(p);
	MUST(p, !program_config(p, program_mount(p), "t", COMPACTED));
	append_lines(p, "by-key/ben", 1);
	/* It saves its high watermark meanwhile. */
	program_sleep(p, 6000000);
	simcluster_kill(p->c, 2, false);
	for (unsigned i = 0; i < 2; i++) {
		rules_restart(p, i, false);
		EVENTUALLY(p, is_in_sync(p, 0) && is_in_sync(p, 1) && !is_in_sync(p, 2));
	}
	append_lines(p, "by-key/ben", 4);
	EVENTUALLY(p, !shows(p, 0, NODE_TOPICS, "t/all.json", "\"offset\":0,") &&
			      !shows(p, 1, NODE_TOPICS, "t/all.json", "\"offset\":0,"));
	rejoin(p);
	MUST(p, script_saw(p->c, "truncated from offset 1 to 0"));
	MUST(p, !script_saw(p->c, "they are kept"));
}

/* The second broker removes a record because of a tombstone that an unclean election then drops. */
static void a_replica_that_compacted_with_dropped_records_is_rebuilt(struct program *p)
{
	compact_soon(p);
	use_two_replicas(p);
	miss_a_tombstone(p, COMPACTED);
	EVENTUALLY(p, !has_anna(p, 1));
	simcluster_kill(p->c, 1, false);
	elect_third(p);
	script_start(p, 1);
	EVENTUALLY(p, p->c->fleet.v[1].is_mounted && is_in_sync(p, 1));
	MUST(p, has_anna(p, 2) && has_anna(p, 1));
	MUST(p, shows(p, 1, NODE_TOPICS, "t/all.json", "Berlin"));
	MUST(p, script_saw(p->c, "they are kept"));
}

/* The second broker leads, and can commit without the third and the fourth. */
static void compact_on_three_of_five(struct program *p)
{
	compact_soon(p);
	MUST(p, !program_config(p, program_mount(p), "t", COMPACTED "min.insync.replicas=1\n"));
	MUST(p, !program_administer(p, "control", "reassign t 0 2,3,4\n"));
	EVENTUALLY(p, is_in_sync(p, 1) && is_in_sync(p, 2) && is_in_sync(p, 3) &&
			      !program_administer(p, "control", "prefer t\n") &&
			      script_leader(p->c, "t", 0) == 1);
}

/* Only the second broker gets the tombstone of anna, and compacts its first segment because of it.
 * The third broker has `cnt` more records than that segment, and the fourth one has none. */
static void compact_with_a_late_tombstone(struct program *p, unsigned cnt)
{
	struct simcluster *c = p->c;

	compact_on_three_of_five(p);
	simcluster_kill(c, 3, false);
	append(p, 0, "by-key/anna", "Berlin\n");
	append_lines(p, "by-key/ben", cnt);
	simcluster_kill(c, 2, false);
	EVENTUALLY(p, !is_in_sync(p, 2));
	append_lines(p, "by-key/carl", 4);
	append(p, 0, "all.json", TOMBSTONE);
	append_lines(p, "by-key/dora", 3);
}

/* Pauses a compaction on the second broker that has seen the tombstone. */
static void compact_only_first_segment(struct program *p)
{
	struct store *s = partition_on(p, 1)->topic->all->store;

	s->clean.due_ms = INT64_MAX;
	program_sleep(p, (s->config.clean_copies_ms + 100) * 1000);
	s->clean.due_ms = 0;
	UNTIL(p, rules_log(p, "t", 1)->segs[0]->generation);
	s->clean.due_ms = INT64_MAX;
}

/* Starts the fourth broker, and lets it copy the log up to this offset. */
static void copy_up_to(struct program *p, int64_t end)
{
	struct simcluster *c = p->c;

	simnet_set_links(c->fleet.net, DELAY_US, 0);
	script_start(p, 3);
	UNTIL(p, c->fleet.v[3].is_mounted && rules_log(p, "t", 3) &&
			 rules_log(p, "t", 3)->next_offset >= end);
}

/* Every record has its own segment. The second broker cannot send a corrupt one. */
static void copy_exactly_up_to(struct program *p, int end)
{
	struct files f = simdamage_files(rules_log(p, "t", 1));

	simdamage_apply(p->c, 1, &f, end, simdamage_kind("value"));
	copy_up_to(p, end);
	program_sleep(p, SETTLE_US);
	MUST(p, rules_log(p, "t", 3)->next_offset == end);
}

static void kill_second(struct program *p)
{
	simcluster_kill(p->c, 1, false);
	simnet_set_links(p->c->fleet.net, 0, 0);
}

static void check_copy_has_anna(struct program *p)
{
	EVENTUALLY(p, p->c->fleet.v[3].is_mounted && rules_log(p, "t", 3) && is_in_sync(p, 3));
	MUST(p, has_anna(p, 2) && has_anna(p, 3));
}

/* The copy is a prefix of the third broker's log, so the unclean election truncates nothing. */
static void a_partial_copy_of_a_compacted_log_is_rebuilt(struct program *p)
{
	compact_with_a_late_tombstone(p, 4);
	EVENTUALLY(p, !has_anna(p, 1));
	copy_up_to(p, 1);
	kill_second(p);
	elect_third(p);
	check_copy_has_anna(p);
	MUST(p, !script_saw(p->c, "truncated from offset"));
}

static void a_partial_copy_is_rebuilt_after_a_snapshot(struct program *p)
{
	struct simcluster *c = p->c;

	compact_with_a_late_tombstone(p, 4);
	EVENTUALLY(p, !has_anna(p, 1));
	copy_up_to(p, 1);
	kill_second(p);
	simcluster_kill(c, 3, true);
	elect_third(p);
	for (unsigned i = 0; i < 10100; i++)
		MUST(p, !program_chmod(p, &c->fleet.v[0], "t", 0700 + i % 64));
	script_start(p, 3);
	check_copy_has_anna(p);
	MUST(p, c->seen.snapshots);
}

static void a_copy_that_overtook_a_compaction_is_rebuilt(struct program *p)
{
	const struct plog *copy;

	compact_with_a_late_tombstone(p, 4);
	compact_only_first_segment(p);
	copy_exactly_up_to(p, 3);
	kill_second(p);
	copy = rules_log(p, "t", 3);
	MUST(p, copy->segs[0]->generation && !copy->segs[copy->seg_cnt - 1]->generation);
	elect_third(p);
	check_copy_has_anna(p);
}

/* The copy has caught up, but its broker has not saved the high watermark. Only records after its
 * compacted segment are dropped. */
static void a_fresh_copy_that_drops_records_is_rebuilt(struct program *p)
{
	struct simcluster *c = p->c;

	compact_with_a_late_tombstone(p, 4);
	compact_only_first_segment(p);
	copy_up_to(p, 1);
	EVENTUALLY(p, is_in_sync(p, 3));
	program_sleep(p, SETTLE_US);
	simcluster_kill(c, 3, false);
	simdamage_unlink(simdisk_disk(c->fleet.v[3].sim), "watermarks");
	kill_second(p);
	elect_third(p);
	script_start(p, 3);
	check_copy_has_anna(p);
}

/* The copy already ends where the log of the new leader does. */
static void a_log_that_is_discarded_does_not_join_the_isr(struct program *p)
{
	struct simcluster *c = p->c;

	compact_with_a_late_tombstone(p, 1);
	compact_only_first_segment(p);
	copy_exactly_up_to(p, 2);
	kill_second(p);
	simcluster_kill(c, 3, false);
	elect_third(p);
	simnet_set_links(c->fleet.net, DELAY_US, 0);
	script_start(p, 3);
	UNTIL(p, script_saw(c, "discarding it"));
	script_cut(c, 2, 3, true);
	WHILE_MS(p, 200, !is_in_sync(p, 3) || has_anna(p, 3));
	script_cut(c, 2, 3, false);
	check_copy_has_anna(p);
}

static void a_copy_survives_a_restart_and_a_clean_election(struct program *p)
{
	struct simcluster *c = p->c;

	compact_on_three_of_five(p);
	simcluster_kill(c, 3, false);
	append(p, 0, "by-key/anna", "Berlin\n");
	append(p, 0, "all.json", TOMBSTONE);
	for (char file[] = "by-key/a"; file[7] <= 'z'; file[7]++)
		append_lines(p, file, 1);
	EVENTUALLY(p, !has_anna(p, 1));
	copy_up_to(p, 1);
	simcluster_kill(c, 3, false);
	copy_up_to(p, rules_log(p, "t", 1)->segs[2]->base_offset);
	MUST(p, rules_log(p, "t", 3)->next_offset < rules_log(p, "t", 1)->next_offset);
	kill_second(p);
	EVENTUALLY(p, is_in_sync(p, 3));
	MUST(p, !script_saw(c, "discarding it"));
}

/* The fourth broker is down during the election. Its log then has the same end as the leader's. */
static void miss_an_unclean_election(struct program *p)
{
	struct simcluster *c = p->c;

	simcluster_kill(c, 2, false);
	simcluster_kill(c, 3, false);
	EVENTUALLY(p, !is_in_sync(p, 2) && !is_in_sync(p, 3));
	simcluster_kill(c, 1, false);
	elect_third(p);
	simnet_set_links(c->fleet.net, DELAY_US, 0);
	script_start(p, 3);
	UNTIL(p, is_in_sync(p, 3));
}

/* The new leader may need this copy for a repair. */
static void a_complete_compacted_log_survives_an_unclean_election(struct program *p)
{
	compact_on_three_of_five(p);
	simcluster_kill(p->c, 3, false);
	append(p, 0, "by-key/anna", "Berlin\n");
	append(p, 0, "all.json", TOMBSTONE);
	append_lines(p, "by-key/ben", 4);
	EVENTUALLY(p, !has_anna(p, 1));
	script_start(p, 3);
	EVENTUALLY(p, p->c->fleet.v[3].is_mounted && is_in_sync(p, 3));
	program_sleep(p, SETTLE_US);
	miss_an_unclean_election(p);
	MUST(p, !script_saw(p->c, "discarding it"));
}

/* A demotion truncates committed records of in-sync followers, any of which may be elected next. */
static void an_in_sync_replica_keeps_its_compacted_log(struct program *p)
{
	struct replica_answer cut = { .is_cut = true };
	struct part_replica *pr;
	bool must = false;

	compact_soon(p);
	use_two_replicas(p);
	MUST(p, !program_config(p, program_mount(p), "t", COMPACTED));
	append(p, 0, "by-key/anna", "Berlin\n");
	append(p, 0, "all.json", TOMBSTONE);
	append_lines(p, "by-key/ben", 4);
	EVENTUALLY(p, !has_anna(p, 2));
	pr = partition_on(p, 2)->replica;
	cut.cut_end = pr->r.watermark - 1;
	MUST(p, !part_must_rebuild(pr, &cut, pr->r.end, cut.cut_end, &must) && !must);

	/* Only its place in the ISR protects the log. */
	pr->r.set.v[1].is_marked = pr->r.set.v[1].has_synced = true;
	MUST(p, !part_must_rebuild(pr, &cut, pr->r.end, cut.cut_end, &must) && must);
	MUST(p, !part_may_drop_records(pr));
}

/* The follower has every record and the high watermark, so the leader has no news for it. */
static void an_orphaned_copy_rejoins_an_idle_partition(struct program *p)
{
	const unsigned leader = script_leader(p->c, "t", 0);
	const unsigned away = script_another(p->c, leader, leader);
	struct be_partition *part = partition_on(p, away);

	append(p, leader, "0", "one\n");
	EVENTUALLY(p, part->replica->is_settled && part->log->watermark == 1);
	script_isolate(p->c, away, true);
	EVENTUALLY(p, script_copy(p->c, "t", 0, away) == OLD_COPY);
	part->log->copy_mark.epoch = 1;
	part->replica->clean_since = 2;
	script_isolate(p->c, away, false);
	EVENTUALLY(p, script_copy(p->c, "t", 0, away) == IN_SYNC);
	MUST(p, script_saw(p->c, "discarding it") && script_end_of(p->c, "t", 0, away) == 1);
}

/* A follower keeps its session through the controller, but cannot reach the leader. */
static void tombstones_wait_for_a_running_follower(struct program *p)
{
	struct simcluster *c = p->c;
	struct host *host;
	unsigned controller, leader, follower;
	char line[64];

	compact_soon(p);
	host = c->fleet.v[0].m.fs->host;
	controller = host->ops->controller(host) - 1;
	leader = (controller + 1) % 3;
	follower = (controller + 2) % 3;
	snprintf(line, sizeof(line), "reassign t 0 %u,%u,%u\n", leader + 1, controller + 1,
		 follower + 1);
	MUST(p, !program_config(p, program_mount(p), "t", COMPACTED));
	MUST(p, !program_administer(p, "control", line));
	EVENTUALLY(p, !program_administer(p, "control", "prefer t\n") &&
			      script_leader(c, "t", 0) == leader);
	append(p, leader, "by-key/anna", "Berlin\n");
	c->has_no_relays = true;
	script_cut(c, leader, follower, true);
	append(p, leader, "all.json", TOMBSTONE);
	for (unsigned i = 0; i < 20; i++)
		append(p, leader, "by-key/ben", "Rome\n");
	EVENTUALLY(p, !has_anna(p, controller));
	program_sleep(p, SETTLE_US);
	MUST(p, has_anna(p, leader));
	script_cut(c, leader, follower, false);
	EVENTUALLY(p, is_in_sync(p, follower) && !has_anna(p, leader));
	MUST(p, !script_saw(c, "later tombstones"));
}

/* ---- A full disk ---- */

static void retention_trims_the_only_segment(struct program *p)
{
	const struct plog *log;
	char first[32];

	append_lines(p, "0", 100);
	log = rules_log(p, "t", 0);
	MUST(p, !program_config(p, program_mount(p), "t", "retention.bytes=20000\n"));
	program_sleep(p, SETTLE_US);
	MUST(p, log->seg_cnt == 1 && !log->start_offset);
	simdisk_set_free(p->c->fleet.v[0].sim, RESERVE_BYTES / 2);
	EVENTUALLY(p, plog_bytes(log) < 30000);
	MUST(p, plog_bytes(log) >= 20000);
	rules_restart(p, 0, true);
	MUST(p, shows(p, 0, NODE_TOPICS, "t/0", "0099\n"));
	snprintf(first, sizeof(first), "%04d\n", (int)rules_log(p, "t", 0)->start_offset);
	MUST(p, shows(p, 0, NODE_TOPICS, "t/0", first));
}

/* While a follower's disk is full, retention deletes exactly the records that this follower has. No
 * append follows. */
static void a_follower_rejoins_at_the_log_start(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = script_leader(c, "t", 0), follower = (leader + 1) % c->cnt;

	MUST(p, !program_config(p, program_mount(p), "t", "segment.bytes=1024\n"));
	append_lines(p, "0", 1);
	simdisk_set_free(c->fleet.v[follower].sim, RESERVE_BYTES / 2);
	EVENTUALLY(p, !is_in_sync(p, follower));
	program_sleep(p, 6 * SETTLE_US);
	append_lines(p, "0", 2);
	program_sleep(p, SETTLE_US);
	MUST(p, !program_config(p, program_mount(p), "t", "retention.ms=3000\n"));
	EVENTUALLY(p, rules_log(p, "t", follower)->start_offset == 1 &&
			      rules_log(p, "t", leader)->start_offset == 1);
	MUST(p, !program_config(p, program_mount(p), "t", "retention.ms=-1\n"));
	MUST(p, script_end_of(c, "t", 0, follower) == 1);
	simdisk_set_free(c->fleet.v[follower].sim, 50 * RESERVE_BYTES);
	EVENTUALLY(p, is_in_sync(p, follower));
}

static void uploaded_segments_leave_before_writes_fail(struct program *p)
{
	MUST(p, !program_config(p, program_mount(p), "t", "remote.storage.enable=true\n"));
	append_lines(p, "0", 1100);
	MUST(p, !rules_log(p, "t", 0)->start_offset);
	simdisk_set_free(p->c->fleet.v[0].sim, RESERVE_BYTES * 3 / 2);
	EVENTUALLY(p, rules_log(p, "t", 0)->start_offset == 1100);
	append(p, 0, "0", "more\n");
	MUST(p, shows(p, 0, NODE_TOPICS, "t/0@0..", "0001\n"));
}

/* Both saves would use the same temporary file, and could leave a mixture of their contents. */
static void the_watermarks_have_one_writer(struct program *p)
{
	const struct host *host = p->c->fleet.v[0].m.fs->host;
	struct parts *parts = host->parts;
	struct disk *d = simdisk_disk(p->c->fleet.v[0].sim);

	program_sleep(p, SETTLE_US);
	append(p, 0, "0", "one\n");
	append(p, 0, "0", "two\n");
	UNTIL(p, parts_is_keeping(parts));
	MUST(p, !disk_unlink(d, "watermarks"));
	parts_keep(parts);
	MUST(p, disk_unlink(d, "watermarks") == -ENOENT);
	UNTIL(p, !parts_is_keeping(parts));
	MUST(p, !disk_unlink(d, "watermarks"));
	parts_keep(parts);
	MUST(p, !disk_unlink(d, "watermarks"));
}

/* The old leader hears its only follower again, which has led the partition in the meantime. */
static void a_minority_reports_no_outdated_end(struct program *p)
{
	struct simcluster *c = p->c;
	struct buf text = {};

	use_two_replicas(p);
	append(p, 0, "0", "a\n");
	script_isolate(c, 1, true);
	EVENTUALLY(p, script_leader(c, "t", 0) == 2);
	append(p, 2, "0", "b\n");
	script_isolate(c, 2, true);
	EVENTUALLY(p, !parts_have_quorum(c->fleet.v[2].m.fs->host->parts));
	script_cut(c, 1, 2, false);
	script_cut(c, 2, 1, false);
	WHILE_MS(p, 3000, script_cat(p, 1, NODE_TOPICS, "t/0", &text) == -EHOSTUNREACH);
	buf_fini(&text);
}

/* Returns c->cnt if no broker but `old` is the controller. */
static unsigned controller_after(struct simcluster *c, unsigned old)
{
	unsigned i = 0;

	while (i < c->cnt && (i == old || !simcluster_is_controller(&c->fleet.v[i])))
		i++;
	return i;
}

/* Each isolated broker registers again, unseen by the brokers that were the controller before. */
static void a_returning_controller_ends_no_live_session(struct program *p)
{
	struct simcluster *c = p->c;

	for (unsigned i = 0; i < 8; i++) {
		unsigned old = controller_after(c, c->cnt);

		MUST(p, old < c->cnt);
		script_isolate(c, old, true);
		EVENTUALLY(p, controller_after(c, old) < c->cnt &&
				      !simcluster_is_live(c, &c->fleet.v[old]));
		script_isolate(c, old, false);
		EVENTUALLY(p, simcluster_is_live(c, &c->fleet.v[old]));
		program_sleep(p, SETTLE_US);
	}
	MUST(p, !script_saw(c, "it has restarted"));
}

static const struct script all[] = {
	RULE(a_minority_reports_no_outdated_end, 5),
	RULE(a_returning_controller_ends_no_live_session, 3),
	RULE(the_watermarks_have_one_writer, 3),
	RULE(a_diverged_replica_does_not_mix_both_logs, 3),
	RULE(a_follower_serves_reads_without_its_new_leader, 5),
	RULE(dropped_records_stay_until_the_purge, 3),
	RULE(dropped_records_expire, 3),
	RULE(dropped_records_leave_a_full_disk, 3),
	RULE(nothing_is_kept_without_a_trash, 3),
	RULE(a_replica_that_missed_a_tombstone_is_rebuilt, 3),
	RULE(a_replica_that_compacted_with_dropped_records_is_rebuilt, 3),
	RULE(a_partial_copy_of_a_compacted_log_is_rebuilt, 5),
	RULE(a_partial_copy_is_rebuilt_after_a_snapshot, 5),
	RULE(a_copy_that_overtook_a_compaction_is_rebuilt, 5),
	RULE(a_fresh_copy_that_drops_records_is_rebuilt, 5),
	RULE(a_copy_survives_a_restart_and_a_clean_election, 5),
	RULE(a_complete_compacted_log_survives_an_unclean_election, 5),
	RULE(a_log_that_is_discarded_does_not_join_the_isr, 5),
	RULE(an_in_sync_replica_keeps_its_compacted_log, 3),
	RULE(compaction_alone_causes_no_rebuild, 3),
	RULE(compaction_is_not_reported_as_a_loss, 3),
	RULE(an_orphaned_copy_rejoins_an_idle_partition, 3),
	RULE(tombstones_wait_for_a_running_follower, 3),
	RULE(retention_trims_the_only_segment, 1),
	RULE(retention_trims_the_only_segment, 3),
	RULE(a_follower_rejoins_at_the_log_start, 3),
	RULE(uploaded_segments_leave_before_writes_fail, 1),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
