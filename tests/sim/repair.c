/*
 * Damages one replica of three in every way, in every kind of segment, and lets every kind of
 * reader find it. The replica must give up the leadership, be repaired, and lead again. Further
 * scripts cover replicas that cannot be repaired at once, stalled disks and logs that do not open.
 *
 *   repair NAME [SEED]      prints the history of the matching cases
 */
#include "tests/sim/lib/simdamage.h"

#include "daemon/cluster/cluster_impl.h"
#include "replication/replica/part_replica.h"
#include "store/log/segment.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define BROKERS 3U
#define BATCH_CNT 26U
/* Like UNTIL(), for a condition that takes seconds or a request. */
#define EVENTUALLY(p, what) UNTIL(p, (what) || (program_sleep(p, 20000), false))

static const struct place {
	const char *name, *config;
	int segment; /* negative: from the end */
	bool is_packed, is_compacted;
} places[] = {
	{ "active", "", .segment = -1 },
	{ "first", "", .segment = 0 },
	{ "closed", "", .segment = 1 },
	{ "compressed", "compression.type=zstd\n", 1, .is_packed = true },
	{ "compacted", "cleanup.policy=compact\nmin.cleanable.dirty.ratio=0\n", 1,
	  .is_compacted = true },
	{ "tiered", "remote.storage.enable=true\nremote.upload.interval.ms=3000\n", .segment = 1 },
	{ "active_of_compacted", "cleanup.policy=compact\nmin.cleanable.dirty.ratio=0\n", -1,
	  .is_compacted = true },
	{ "first_of_compacted", "cleanup.policy=compact\nmin.cleanable.dirty.ratio=0\n", 0,
	  .is_compacted = true },
	{ "last_compacted", "cleanup.policy=compact\nmin.cleanable.dirty.ratio=0\n", -2,
	  .is_compacted = true },
};

/* READ and KILL: a reader, or the opening of the log, after a clean or an unclean stop. */
enum finder { READ, KILL, SCRUB, FETCH, FINDER_CNT };
static const char *const finders[] = { "read", "kill", "scrub", "fetch" };

struct repair_case {
	char name[80];
	void (*fn)(struct program *p);
	const struct damage_kind *kind;
	const struct place *place;
	enum finder finder;
	unsigned seed_cnt; /* in addition to the first */
};

static const struct repair_case *now;
static uint64_t seed = 1;
static bool prints;
static struct buf expected;

/* ---- Looking at the brokers ---- */

static struct be_partition *part_of(struct simcluster *c, unsigned i, const char *topic, unsigned n)
{
	const struct cluster *cl = simnet_owner(c->fleet.net, i);
	struct be_topic *t = cl && cl->host && cl->host->ready && c->fleet.v[i].is_mounted
				     ? host_topic_find(cl->host, topic)
				     : NULL;

	return t ? t->parts[n] : NULL;
}

static struct plog *log_of(struct simcluster *c, unsigned i)
{
	const struct be_partition *part = part_of(c, i, "t", 0);

	return part ? part->log : NULL;
}

static unsigned leader(struct simcluster *c)
{
	return script_leader(c, "t", 0);
}

static bool shows(struct program *p, unsigned i, uint64_t dir, const char *path, const char *text)
{
	struct buf b = { 0 };
	bool is_found = !script_cat(p, i, dir, path, &b) && b.len &&
			memmem(b.data, b.len, text, strlen(text));

	buf_fini(&b);
	return is_found;
}

static bool is_unfit(struct program *p, unsigned mount, unsigned i, const char *reason)
{
	char text[40];

	snprintf(text, sizeof(text), "%u:%s", i + 1, reason);
	return shows(p, mount, NODE_TOPICS, "t/status", text);
}

/* A read may fail, but must never return other records. */
static bool reads_all(struct program *p, unsigned i)
{
	struct buf b = { 0 };
	int r = script_cat(p, i, NODE_TOPICS, "t/0@0..", &b);
	size_t same = 0;

	while (same < MIN(b.len, expected.len) && b.data[same] == expected.data[same])
		same++;
	if (same < b.len || (!r && same < expected.len))
		simcluster_fail(p->c, "mount %u returns %zu of %zu bytes, which differ at %zu",
				i + 1, b.len, expected.len, same);
	buf_fini(&b);
	return !r;
}

/* ---- Writing and damaging ---- */

static int append_synced(struct program *p, unsigned i, const char *path, const char *text)
{
	int r = program_open_at(p, &p->c->fleet.v[i], NODE_TOPICS, path, O_WRONLY);

	if (r)
		return r;
	r = program_write(p, text, strlen(text));
	if (!r)
		r = program_fsync(p);
	program_close(p);
	return r;
}

static void append_line(struct program *p, unsigned i, const char *line)
{
	MUST(p, !append_synced(p, i, "t/by-key/later", line));
	buf_put_str(&expected, line);
}

static bool is_prepared(struct simcluster *c, unsigned i, const struct place *place)
{
	const struct plog *log = log_of(c, i);
	const struct segment *last = log && log->seg_cnt > 4 ? log->segs[log->seg_cnt - 2] : NULL;

	return !log ||
	       (last && last->is_packed == place->is_packed &&
		!last->generation == !place->is_compacted && log->watermark == log->next_offset);
}

static void create_topic(struct program *p, const struct place *place)
{
	script_make_topic(p, "t", 1);
	MUST(p, !program_config(p, p->b, "t", "segment.bytes=2048\nindex.interval.bytes=600\n"));
	MUST(p, !*place->config || !program_config(p, p->b, "t", place->config));
}

/* The first batches share a key, so compaction leaves gaps. */
static void fill(struct program *p, const struct place *place)
{
	unsigned mount = leader(p->c);
	struct buf text = { 0 };

	for (unsigned n = 0; n < BATCH_CNT; n++) {
		buf_reset(&text);
		for (unsigned k = 0; k < 3; k++)
			buf_printf(&text, "{\"key\":\"k%u\",\"value\":\"%060u\"}\n",
				   k == 1 && n < BATCH_CNT / 2 ? 1 : 10 + 3 * n + k, 3 * n + k);
		buf_put_u8(&text, 0);
		MUST(p, !append_synced(p, mount, "t/0.json", (const char *)text.data));
	}
	buf_fini(&text);
	for (unsigned i = 0; i < BROKERS; i++)
		EVENTUALLY(p, is_prepared(p->c, i, place));
	MUST(p, !script_cat(p, mount, NODE_TOPICS, "t/0@0..", &expected));
}

static void stop(struct program *p, unsigned i)
{
	simcluster_end(p->c, i);
	UNTIL(p, !p->c->fleet.v[i].is_up);
}

static void start(struct program *p, unsigned i)
{
	simcluster_start(p->c, i);
	EVENTUALLY(p, p->c->fleet.v[i].is_mounted && simcluster_is_live(p->c, &p->c->fleet.v[i]));
}

/* A kill leaves the checkpoint at the end of the log, and the saved high watermark before it. */
static void kill_after_checkpoint(struct program *p, unsigned i)
{
	struct disk *d = simdisk_disk(p->c->fleet.v[i].sim);

	stop(p, i);
	simdamage_unlink(d, "clean-shutdown");
	simdamage_unlink(d, "watermarks");
}

static bool is_repaired(struct program *p, unsigned i)
{
	const struct be_partition *part = part_of(p->c, i, "t", 0);

	return part && reads_all(p, i) && !part->remote && !part_unfit(part) &&
	       script_copy(p->c, "t", 0, i) == IN_SYNC;
}

static void await_all_repaired(struct program *p)
{
	for (unsigned i = 0; i < BROKERS; i++)
		EVENTUALLY(p, is_repaired(p, i));
	EVENTUALLY(p, !shows(p, 0, NODE_TOPICS, "t/status", "unfit="));
}

/* ---- The table ---- */

static void repair_one(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned victim, other, third;
	struct files f;

	create_topic(p, now->place);
	victim = leader(c);
	other = script_another(c, victim, victim);
	third = script_another(c, victim, other);
	/* This follower will need all records, and must get them from the victim. */
	if (now->finder == FETCH)
		stop(p, third);
	fill(p, now->place);
	f = simdamage_files(log_of(c, victim));
	if (now->finder == KILL)
		kill_after_checkpoint(p, victim);
	else if (now->finder == READ)
		stop(p, victim);
	simdamage_apply(c, victim, &f, now->place->segment, now->kind);
	if (now->finder != SCRUB)
		start(p, now->finder == FETCH ? third : victim);
	if (now->finder == SCRUB)
		EVENTUALLY(p, script_saw(c, "t-0: repaired") || script_saw(c, "t-0: the end of"));
	if (now->finder == FETCH)
		EVENTUALLY(p, script_copy(c, "t", 0, third) == IN_SYNC);
	await_all_repaired(p);
	append_line(p, other, "after the repair\n");
	/* The repair is durable, and the replica leads again. */
	simcluster_kill(c, victim, true);
	start(p, victim);
	await_all_repaired(p);
	EVENTUALLY(p, leader(c) == victim);
}

/* A follower's fetch finds only damage that the leader's open files show. */
static bool is_detectable(const struct repair_case *rc)
{
	enum action action = rc->kind->action;

	/* An index is checked when it is loaded, and rebuilt from the local batch metadata. */
	if (strstr(rc->kind->suffix, "index"))
		return rc->finder == READ && !rc->place->is_compacted;
	if (rc->finder == FETCH && !strcmp(rc->kind->suffix, "meta") && action == FLIP)
		return rc->kind->pos < 0 || rc->kind->pos > FORMAT_HEAD_LEN;
	if (rc->finder == FETCH)
		return action == FLIP || action == TRUNCATE;
	return true;
}

/* ---- Scripts ---- */

static void script_begin(struct program *p, unsigned *ret_leader, unsigned *ret_other,
			 unsigned *ret_third)
{
	create_topic(p, &places[0]);
	fill(p, &places[0]);
	*ret_leader = leader(p->c);
	*ret_other = script_another(p->c, *ret_leader, *ret_leader);
	*ret_third = script_another(p->c, *ret_leader, *ret_other);
}

/* A repair gives a segment of an uncompacted topic a generation, which permits gaps. */
static void a_segment_after_a_repaired_one_is_missing(struct program *p)
{
	unsigned a, b, third;

	script_begin(p, &a, &b, &third);
	for (int segment = 0; segment < 3; segment++) {
		struct files f = simdamage_files(log_of(p->c, a));

		stop(p, a);
		simdamage_apply(p->c, a, &f, segment, simdamage_kind("no_segment"));
		start(p, a);
		await_all_repaired(p);
	}
}

static void lose_request(void *ctx, struct be_partition *p, uint32_t node, int64_t offset)
{
}

/* The replica's repair requests are lost for a while. */
static void an_unrepaired_replica_does_not_lead(struct program *p)
{
	struct simcluster *c = p->c;
	struct part_events *events, saved;
	unsigned a, b, third;
	struct files f;

	script_begin(p, &a, &b, &third);
	f = simdamage_files(log_of(c, a));
	stop(p, a);
	simdamage_apply(c, a, &f, -1, simdamage_kind("value"));
	start(p, a);
	EVENTUALLY(p, leader(c) == a);
	events = &part_of(c, a, "t", 0)->topic->all->events;
	saved = *events;
	events->ask_repair = lose_request;
	MUST(p, !reads_all(p, a));
	EVENTUALLY(p, leader(c) != a);
	EVENTUALLY(p, is_unfit(p, b, a, "damaged") && is_unfit(p, a, a, "damaged"));
	MUST(p, shows(p, a, NODE_ROOT, "errors", "unfit to lead until its corruption is repaired"));
	MUST(p, shows(p, a, NODE_ROOT, "metrics", "topicfs_unfit_replicas{reason=\"damaged\"} 1"));
	append_line(p, a, "meanwhile\n");
	WHILE_MS(p, 30000, leader(c) != a && script_copy(c, "t", 0, a) == IN_SYNC);
	*events = saved;
	await_all_repaired(p);
	EVENTUALLY(p, leader(c) == a);
}

/* A corrupt value can be repaired in place, but only after the rewrite that is in progress. */
static void a_scrub_finds_damage_during_a_rewrite(struct program *p)
{
	struct part_events *events, saved;
	unsigned a, b, third;
	struct files f;

	script_begin(p, &a, &b, &third);
	f = simdamage_files(log_of(p->c, b));
	events = &part_of(p->c, b, "t", 0)->topic->all->events;
	saved = *events;
	events->ask_repair = lose_request;
	simdamage_apply(p->c, b, &f, 0, simdamage_kind("first_metadata"));
	EVENTUALLY(p, part_of(p->c, b, "t", 0)->replica->repair.tries);
	simdamage_apply(p->c, b, &f, 2, simdamage_kind("value"));
	EVENTUALLY(p, log_of(p->c, b)->segs[2]->damage || log_of(p->c, b)->segs[2]->is_suspect);
	*events = saved;
	await_all_repaired(p);
}

/* Each record is intact on only one of the two live replicas. */
static void two_replicas_repair_each_other(struct program *p)
{
	struct simcluster *c = p->c;
	struct files fa, fb;
	unsigned a, b, third;

	script_begin(p, &a, &b, &third);
	fa = simdamage_files(log_of(c, a));
	fb = simdamage_files(log_of(c, b));
	for (unsigned i = 0; i < BROKERS; i++)
		stop(p, i);
	simdamage_apply(c, a, &fa, 0, simdamage_kind("no_data"));
	simdamage_apply(c, b, &fb, 2, simdamage_kind("header"));
	simdamage_apply(c, a, &fa, 1, simdamage_kind("first_metadata"));
	simdamage_apply(c, b, &fb, 1, simdamage_kind("last_metadata"));
	simdamage_apply(c, a, &fa, -1, simdamage_kind("value"));
	simdamage_apply(c, b, &fb, -1, simdamage_kind("last_metadata"));
	simcluster_start(c, a);
	start(p, b);
	EVENTUALLY(p, (reads_all(p, b), is_repaired(p, a)) && is_repaired(p, b));
	start(p, third);
	await_all_repaired(p);
}

/* The only intact copy of a batch is on a broker that is down. */
static void repair_waits_for_the_intact_replica(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned a, b, third;
	struct files f[2];
	int64_t end;

	script_begin(p, &a, &b, &third);
	end = script_end_of(c, "t", 0, a);
	f[0] = simdamage_files(log_of(c, a));
	f[1] = simdamage_files(log_of(c, b));
	stop(p, third);
	for (unsigned k = 0; k < 2; k++)
		simdamage_apply(c, k ? b : a, &f[k], 1, simdamage_kind("first_metadata"));
	EVENTUALLY(p, is_unfit(p, a, a, "damaged") && is_unfit(p, a, b, "damaged"));
	EVENTUALLY(p, script_saw(c, "cannot be repaired now"));
	MUST(p, script_end_of(c, "t", 0, a) == end && script_end_of(c, "t", 0, b) == end);
	/* Neither is a better leader, so the leadership stays where it is. */
	end = part_leader_epoch(part_of(c, a, "t", 0));
	append_line(p, b, "meanwhile\n");
	WHILE_MS(p, 10000, part_leader_epoch(part_of(c, a, "t", 0)) == end);
	WHILE_MS(p, 60000, !part_is_beyond_repair(part_of(c, a, "t", 0)));
	start(p, third);
	await_all_repaired(p);
}

/* Flips the same bit in all replicas while the cluster is down. */
static void damage_all(struct program *p, const struct files f[BROKERS], int segment,
		       const struct damage_kind *kind)
{
	for (unsigned i = 0; i < BROKERS; i++)
		stop(p, i);
	for (unsigned i = 0; i < BROKERS; i++) {
		simdamage_apply(p->c, i, &f[i], segment, kind);
		simcluster_start(p->c, i);
	}
	EVENTUALLY(p, simcluster_are_mounted(p->c));
}

/* Flips the bit back in one replica, as a restore from a backup would. */
static void restore(struct program *p, unsigned i, const struct files *f, int segment,
		    const struct damage_kind *kind)
{
	stop(p, i);
	simdamage_apply(p->c, i, f, segment, kind);
	start(p, i);
}

/* Each replica learns that the batch is lost, keeps its other records, and still retries. */
static void no_replica_has_the_batch(struct program *p)
{
	static const char *const names[] = { "value", "first_metadata", "header", "last_metadata" };
	const struct damage_kind *kind = simdamage_kind(names[p->c->seed % ARRAY_CNT(names)]);
	struct simcluster *c = p->c;
	struct files f[BROKERS];
	unsigned a, b, third;
	int64_t end;

	script_begin(p, &a, &b, &third);
	end = script_end_of(c, "t", 0, a);
	for (unsigned i = 0; i < BROKERS; i++)
		f[i] = simdamage_files(log_of(c, i));
	damage_all(p, f, 1, kind);
	for (unsigned i = 0; i < BROKERS; i++) {
		EVENTUALLY(p, part_is_beyond_repair(part_of(c, i, "t", 0)));
		MUST(p, script_end_of(c, "t", 0, i) == end);
	}
	append_line(p, b, "meanwhile\n");
	restore(p, third, &f[third], 1, kind);
	await_all_repaired(p);
}

/* The corrupt batch was never committed, and the old leader must truncate across it. */
static void a_diverged_tail_is_corrupt(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned a, b, third;
	struct files f;

	script_begin(p, &a, &b, &third);
	MUST(p, !program_config(p, p->b, "t", "acks=1\nsegment.bytes=1024\n"));
	script_isolate(c, a, true);
	MUST(p, !program_open(p, &c->fleet.v[a], "t", "0", O_WRONLY));
	for (unsigned n = 0; n < 3; n++)
		MUST(p, !program_write(p, "lost\nlost\n", 10));
	f = simdamage_files(log_of(c, a));
	EVENTUALLY(p, leader(c) != a && leader(c) < BROKERS);
	append_line(p, b, "committed\n");
	/* Wait for the checkpoint, or recovery would take the corruption for a torn write. */
	program_sleep(p, 40000000);
	simcluster_kill(c, a, false);
	simdamage_apply(c, a, &f, -1, simdamage_kind("first_metadata"));
	script_isolate(c, a, false);
	start(p, a);
	await_all_repaired(p);
	MUST(p, script_saw(c, "the end of the log is corrupt"));
}

static bool is_writing;

static void keep_writing(struct program *p)
{
	char line[80];

	MUST(p, !program_open(p, &p->c->fleet.v[p->number], "t", "0", O_WRONLY));
	while (is_writing) {
		int r;

		snprintf(line, sizeof(line), "%060zu\n", expected.len);
		r = program_write(p, line, strlen(line));
		MUST(p, !r || r == -EROFS);
		if (!r)
			buf_put_str(&expected, line);
		program_sleep(p, (int64_t)program_rnd(p, 200000));
	}
	program_close(p);
}

/* The broker restarts with damage and an old high watermark, and may crash during the repair. */
static void damage_under_load(struct program *p)
{
	struct simcluster *c = p->c;
	const struct damage_kind *kind;
	struct program *writer;
	unsigned a, b, third;
	struct files f;

	script_begin(p, &a, &b, &third);
	a = (unsigned)program_rnd(p, BROKERS);
	kind = &damage_kinds[program_rnd(p, DAMAGE_KIND_CNT)];
	is_writing = true;
	writer = simcluster_program(c, keep_writing, script_another(c, a, a));
	program_sleep(p, (int64_t)program_rnd(p, 3000000));
	f = simdamage_files(log_of(c, a));
	if (program_rnd(p, 2))
		stop(p, a);
	else
		kill_after_checkpoint(p, a);
	if (!strstr(kind->suffix, "index"))
		simdamage_apply(c, a, &f, program_rnd(p, 2) ? -1 : (int)program_rnd(p, f.cnt),
				kind);
	start(p, a);
	for (uint64_t crashes = program_rnd(p, 3); crashes; crashes--) {
		struct buf ignored = { 0 };

		script_cat(p, a, NODE_TOPICS, "t/0@0..", &ignored);
		buf_fini(&ignored);
		program_sleep(p, (int64_t)program_rnd(p, program_rnd(p, 2) ? 5000 : 500000));
		simcluster_kill(c, a, program_rnd(p, 2));
		start(p, a);
	}
	program_sleep(p, (int64_t)program_rnd(p, 3000000));
	is_writing = false;
	EVENTUALLY(p, writer->is_done && script_copy(c, "t", 0, a) == IN_SYNC);
	await_all_repaired(p);
}

/* Commits twice. Returns the partition of __consumer_offsets that has the commits. */
static unsigned commit_twice(struct program *p, unsigned mount)
{
	unsigned n = 0;

	MUST(p, !program_make(p, &p->c->fleet.v[mount], NODE_GROUPS, "g"));
	MUST(p, !program_tell(p, NODE_GROUPS, "g/commit", "t 0 3\n"));
	MUST(p, !program_tell(p, NODE_GROUPS, "g/commit", "t 0 7\n"));
	while (script_end_of(p->c, "__consumer_offsets", n, mount) <= 0)
		n++;
	return n;
}

/* The returning coordinator must not fall back to the older commit. */
static void committed_offsets_are_repaired(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned a, b, third, home;
	struct files f;

	script_begin(p, &a, &b, &third);
	home = commit_twice(p, a);
	a = script_coordinator(c);
	b = script_another(c, a, a);
	f = simdamage_files(part_of(c, a, "__consumer_offsets", home)->log);
	stop(p, a);
	simdamage_apply(c, a, &f, -1, simdamage_kind("last_value"));
	start(p, a);
	EVENTUALLY(p, script_saw(c, ": repaired") && script_coordinator(c) == a);
	EVENTUALLY(p, shows(p, b, NODE_GROUPS, "g/offsets/t/0", "7\n"));
	MUST(p, !script_saw(c, "skipping the records"));
}

/* The coordinator skips a commit that no replica has, and the group can commit again. */
static void lost_offsets_are_skipped(struct program *p)
{
	static const struct damage_kind second_value = { "second_value", "data", FLIP, 60 };
	const struct damage_kind *kind =
		p->c->seed % 2 ? &second_value : simdamage_kind("last_metadata");
	struct simcluster *c = p->c;
	unsigned a, b, third, home;
	struct files f[BROKERS];

	script_begin(p, &a, &b, &third);
	home = commit_twice(p, a);
	for (unsigned i = 0; i < BROKERS; i++) {
		const struct be_partition *part = part_of(c, i, "__consumer_offsets", home);

		EVENTUALLY(p,
			   part->log->watermark == script_end_of(c, "__consumer_offsets", home, a));
		f[i] = simdamage_files(part->log);
	}
	damage_all(p, f, -1, kind);
	EVENTUALLY(p, shows(p, b, NODE_GROUPS, "g/offsets/t/0", "3\n"));
	for (unsigned i = 0; i < BROKERS; i++)
		EVENTUALLY(p, part_is_beyond_repair(part_of(c, i, "__consumer_offsets", home)));
	p->b = &c->fleet.v[b];
	EVENTUALLY(p, !program_tell(p, NODE_GROUPS, "g/commit", "t 0 9\n"));
	restore(p, third, &f[third], -1, kind);
	for (unsigned i = 0; i < BROKERS; i++)
		EVENTUALLY(p, !part_unfit(part_of(c, i, "__consumer_offsets", home)));
	EVENTUALLY(p, shows(p, b, NODE_GROUPS, "g/offsets/t/0", "9\n"));
}

/* This includes the internal topics, whose leaders coordinate groups and transactions. */
static bool leads_any(struct simcluster *c, unsigned viewer, unsigned i)
{
	const struct cluster *cl = simnet_owner(c->fleet.net, viewer);

	LIST_FOREACH(pos, &cl->host->parts->hosted)
		if (LIST_ENTRY(pos, struct part_replica, hosted)->r.set.leader == i + 1)
			return true;
	return false;
}

/* The stalled broker leads a partition, coordinates the groups, and may be the controller. */
static void stall(struct program *p, bool is_controller)
{
	struct simcluster *c = p->c;
	unsigned a, b, third;
	char text[40];

	script_begin(p, &a, &b, &third);
	commit_twice(p, a);
	a = script_coordinator(c);
	while (simcluster_is_controller(&c->fleet.v[a]) != is_controller) {
		unsigned i = 0;

		EVENTUALLY(p, simcluster_is_controller(&c->fleet.v[i = (i + 1) % BROKERS]));
		stop(p, i);
		start(p, i);
		EVENTUALLY(p, simcluster_is_whole(c) && script_coordinator(c) == a);
	}
	b = script_another(c, a, a);
	snprintf(text, sizeof(text), "reassign t 0 %u,%u,%u\n", a + 1, b + 1,
		 script_another(c, a, b) + 1);
	p->b = &c->fleet.v[b];
	MUST(p, !program_open_at(p, p->b, NODE_CLUSTER, "control", O_WRONLY));
	MUST(p, !program_write(p, text, strlen(text)) && !program_close(p));
	EVENTUALLY(p, leader(c) == a);
	simdisk_hang(c->fleet.v[a].sim);
	/* The followers commit until the failover. The stalled broker's own mount works too. */
	append_line(p, b, "stalled\n");
	MUST(p, leader(c) == a);
	EVENTUALLY(p, leader(c) != a && is_unfit(p, b, a, "stalled"));
	append_line(p, a, "still stalled\n");
	MUST(p, shows(p, a, NODE_ROOT, "errors", "the disk is stalled"));
	MUST(p, shows(p, a, NODE_ROOT, "metrics", "topicfs_disk_stalled 1"));
	EVENTUALLY(p, script_coordinator(c) != a);
	EVENTUALLY(p, !program_tell(p, NODE_GROUPS, "g/commit", "t 0 9\n"));
	MUST(p, !program_mkdir(p, &c->fleet.v[b], "new"));
	EVENTUALLY(p, !append_synced(p, b, "new/0", "first\n"));
	WHILE_MS(p, 10000, leader(c) != a && script_coordinator(c) != a);
	EVENTUALLY(p, !leads_any(c, b, a));
	simdisk_let_go(c->fleet.v[a].sim);
	EVENTUALLY(p, leader(c) == a && script_coordinator(c) == a);
	MUST(p, shows(p, a, NODE_ROOT, "metrics", "topicfs_disk_stalled 0"));
	EVENTUALLY(p, shows(p, b, NODE_GROUPS, "g/offsets/t/0", "9\n"));
	await_all_repaired(p);
}

static void a_stalled_leader_hands_over(struct program *p)
{
	stall(p, false);
}

static void a_stalled_controller_hands_over(struct program *p)
{
	stall(p, true);
}

/* The directory has a segment of another partition, until an operator removes it. */
static void an_unopened_log_is_retried(struct program *p)
{
	static const char stray[] = "t-0/00000000000000009999.meta";
	static const char origin[] = "kept-a-0/00000000000000000000.meta";
	struct simcluster *c = p->c;
	unsigned a, b, third;
	uint8_t header[FORMAT_HEAD_LEN];
	struct disk *d;
	size_t len;
	int fd;

	script_begin(p, &a, &b, &third);
	script_append(c, 0, b, 1);
	UNTIL(p, script_told(c, 1) == TOLD_WRITTEN);
	d = simdisk_disk(c->fleet.v[a].sim);
	stop(p, a);
	memcpy(header, simdisk_bytes(c->fleet.v[a].sim, origin, &len), sizeof(header));
	assert_int_equal(disk_open(d, stray, DISK_CREATE, &fd), 0);
	assert_int_equal(disk_write(d, fd, header, sizeof(header), 0), 0);
	assert_int_equal(disk_fsync(d, fd), 0);
	assert_int_equal(disk_close(d, fd), 0);
	start(p, a);
	EVENTUALLY(p, is_unfit(p, b, a, "unopened"));
	append_line(p, b, "meanwhile\n");
	WHILE_MS(p, 10000, leader(c) != a);
	MUST(p, shows(p, a, NODE_ROOT, "errors", "until its log can be opened"));
	simdamage_unlink(d, stray);
	/* No request and no change of the metadata concerns this replica. */
	EVENTUALLY(p, leader(c) == a);
	await_all_repaired(p);
}

/* ---- Running the cases ---- */

static void play_seed(uint64_t own_seed)
{
	struct simcluster *c = test_calloc(1, sizeof(*c));

	simcluster_init(c, own_seed, BROKERS, prints);
	if (now->place && strstr(now->place->config, "remote"))
		fleet_use_store(&c->fleet);
	for (unsigned i = 0; i < BROKERS; i++) {
		struct config *config = &c->fleet.v[i].options.config;

		config->session_timeout_ms = 2000;
		config->request_timeout_ms = 5000;
		config->replica_lag_ms = 2000;
		config->clean_check_ms = 500;
		config->scrub_ms = now->finder == SCRUB ? 3000 : 0;
		simcluster_start(c, i);
	}
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_found(c);
	simcluster_program(c, now->fn, 0);
	if (!simcluster_run(c, 10LL * CLUSTER_HEAL_US, simcluster_is_idle))
		simcluster_fail(c, "a script does not end");
	simcluster_finish(c);
	simcluster_fini(c);
	buf_fini(&expected);
	test_free(c);
}

static void play(void **state)
{
	unsigned more;

	now = *state;
	more = prints ? 0 : now->seed_cnt / (getenv("TOPICFS_SHORT") ? 5 : 1);
	for (unsigned i = 0; i <= more; i++)
		play_seed(seed + i);
}

#define SCRIPT(script, ...) { .name = #script, .fn = script, __VA_ARGS__ }

static const struct repair_case scripts[] = {
	SCRIPT(an_unrepaired_replica_does_not_lead),
	SCRIPT(a_segment_after_a_repaired_one_is_missing),
	SCRIPT(a_scrub_finds_damage_during_a_rewrite, .finder = SCRUB),
	SCRIPT(two_replicas_repair_each_other),
	SCRIPT(repair_waits_for_the_intact_replica, .finder = SCRUB),
	SCRIPT(no_replica_has_the_batch, .finder = SCRUB, .seed_cnt = 3),
	SCRIPT(a_diverged_tail_is_corrupt),
	SCRIPT(damage_under_load, .seed_cnt = 100),
	SCRIPT(committed_offsets_are_repaired),
	SCRIPT(lost_offsets_are_skipped, .finder = SCRUB, .seed_cnt = 5),
	SCRIPT(a_stalled_leader_hands_over),
	SCRIPT(a_stalled_controller_hands_over),
	SCRIPT(an_unopened_log_is_retried),
};

#define TABLE_CNT (DAMAGE_KIND_CNT * ARRAY_CNT(places) * FINDER_CNT)

int main(int argc, char **argv)
{
	static struct CMUnitTest tests[TABLE_CNT + ARRAY_CNT(scripts)];
	static struct repair_case table[TABLE_CNT];
	/* The step shares no factor with the size of a dimension. */
	unsigned step = getenv("TOPICFS_SHORT") && argc == 1 ? 5 : 1, cnt = 0;

	for (unsigned i = 0; i < TABLE_CNT; i += step) {
		struct repair_case *rc = &table[i];

		*rc = (struct repair_case){
			.fn = repair_one,
			.finder = (enum finder)(i % FINDER_CNT),
			.place = &places[i / FINDER_CNT % ARRAY_CNT(places)],
			.kind = &damage_kinds[i / FINDER_CNT / ARRAY_CNT(places)]
		};
		snprintf(rc->name, sizeof(rc->name), "%s.%s.%s", rc->kind->name, rc->place->name,
			 finders[rc->finder]);
		if (is_detectable(rc))
			tests[cnt++] = (struct CMUnitTest){ rc->name, play, .initial_state = rc };
	}
	for (unsigned i = 0; i < ARRAY_CNT(scripts); i++)
		tests[cnt++] =
			(struct CMUnitTest){ scripts[i].name, play,
					     .initial_state = (void *)(uintptr_t)&scripts[i] };
	prints = argc > 1;
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	if (argc > 2 || getenv("TOPICFS_SEED"))
		seed = strtoull(argc > 2 ? argv[2] : getenv("TOPICFS_SEED"), NULL, 10);
	return _cmocka_run_group_tests("repair", tests, cnt, NULL, NULL);
}
