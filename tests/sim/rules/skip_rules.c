/*
 * Scripts for mirrored appends and skips. They call part_import() on the leader, as a link does.
 * With five brokers, two mounts read the partition remotely.
 */
#include "tests/sim/rules/simrules.h"

#include "daemon/core/host.h"
#include "replication/append/part_import.h"
#include "replication/read/part_bytes.h"
#include "store/log/plog.h"
#include "tests/sim/kafka/simsocket.h"
#include "tests/sim/lib/simdamage.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define TIERED "remote.storage.enable=true\nremote.upload.interval.ms=10\n"
#define FAR 5000000000000LL
#define TIME_MS 4000000000000LL
#define RECORD_CNT_MAX 32U
/* More than fit in one response to a remote read, or in one block of the object store. */
#define RUN_CNT 10000U
#define SOURCE_EPOCH 700

/* The source's log. A record's value is its offset, and record i has the time TIME_MS + i. */
static struct source {
	int64_t v[RECORD_CNT_MAX], end;
	unsigned first, cnt;
	int32_t epoch;
} source;

static struct be_partition *part_at(struct program *p, unsigned i)
{
	return host_topic_find(p->c->fleet.v[i].m.fs->host, "t")->parts[0];
}

static unsigned leader(struct program *p)
{
	return p->c->cnt == 1 ? 0 : script_leader(p->c, "t", 0);
}

static int try_import(struct program *p, struct part_import *what)
{
	struct be_partition *part;
	struct be_why why;

	if (leader(p) == p->c->cnt || !p->c->fleet.v[leader(p)].is_mounted)
		return -EAGAIN;
	part = part_at(p, leader(p));
	if (part_open_now(READ_NOW, part, &why))
		return -EAGAIN;
	what->epoch = part_epoch(part);
	return what->end ? part_import(part, what, &why)
			 : part_import_start(part, what->epoch, what->offset, &why);
}

static void start_at(struct program *p, int64_t offset)
{
	UNTIL(p, !try_import(p, &(struct part_import){ .offset = offset }));
	source.end = offset;
}

static void import(struct program *p, const struct record *recs, int64_t cnt)
{
	struct part_import what = { source.end, source.end + cnt, recs,
				    .source_epoch = ++source.epoch };

	UNTIL(p, !try_import(p, &what));
	source.end += cnt;
}

static void skip(struct program *p, int64_t cnt)
{
	import(p, NULL, cnt);
}

static void add(struct program *p, unsigned cnt)
{
	struct record recs[4];
	char values[4][24];

	for (unsigned i = 0; i < cnt; i++) {
		source.v[source.cnt] = source.end + i;
		snprintf(values[i], sizeof(values[i]), "%lld", (long long)source.end + i);
		recs[i] = (struct record){ .value = (uint8_t *)values[i],
					   .value_len = (uint32_t)strlen(values[i]),
					   .key_len = RECORD_NULL,
					   .timestamp_ms = TIME_MS + source.cnt++ };
	}
	import(p, recs, cnt);
}

static void settle(struct program *p)
{
	UNTIL(p, part_view(part_at(p, leader(p)))->end == source.end);
	program_sleep(p, SETTLE_US);
}

/* Skips of every kind: leading, short, huge, in a long run, and trailing. */
static void fill(struct program *p)
{
	start_at(p, FAR);
	skip(p, 3);
	add(p, 2);
	skip(p, 1);
	add(p, 1);
	skip(p, 3LL << 31);
	add(p, 3);
	for (unsigned i = 0; i < RUN_CNT; i++)
		skip(p, 2);
	add(p, 1);
	skip(p, 5);
	settle(p);
}

/* Whether the text has exactly the values of the records [from, to). */
static bool is_lines(const void *text, size_t len, unsigned from, unsigned to)
{
	char want[RECORD_CNT_MAX * 24];
	size_t at = 0;

	for (unsigned i = from; i < to; i++)
		at += (size_t)snprintf(want + at, sizeof(want) - at, "%lld\n",
				       (long long)source.v[i]);
	return len == at && (!len || !memcmp(text, want, len));
}

/* Checks a range, both when it is read at once and after its size was asked for. */
static void check_range(struct program *p, unsigned i, const char *name, unsigned from, unsigned to)
{
	struct buf text = { 0 };

	for (unsigned asks_size = 0; asks_size < 2; asks_size++) {
		int64_t size = -1;
		int r;

		simcluster_note(p->c, "script", "mount %u reads %s", i, name);
		MUST(p, !program_open(p, &p->c->fleet.v[i], "t", name, O_RDONLY));
		if (asks_size)
			size = program_size(p);
		buf_reset(&text);
		while ((r = program_read(p, text.len)) > 0)
			buf_put(&text, p->data, (size_t)r);
		MUST(p, !r && is_lines(text.data, text.len, from, to));
		MUST(p, !asks_size || size == (int64_t)text.len);
		program_close(p);
	}
	buf_fini(&text);
}

static void check_mount(struct program *p, unsigned i)
{
	const unsigned first = source.first, cnt = source.cnt;
	char name[80];

	if (!first)
		check_range(p, i, "0", 0, cnt);
	check_range(p, i, "0@earliest..", first, cnt);
	check_range(p, i, "all@earliest..", first, cnt);
	check_range(p, i, "0@-2..", cnt - 2, cnt);
	check_range(p, i, "all@-3..", cnt - 3, cnt);
	check_range(p, i, "0@-100..", first, cnt);
	snprintf(name, sizeof(name), "0@%lld..%lld", (long long)source.v[3] - 9,
		 (long long)source.v[6] - 9);
	check_range(p, i, name, 3, 6);
	snprintf(name, sizeof(name), "0@%lld..", (long long)source.v[cnt - 1] + 1);
	check_range(p, i, name, cnt, cnt);
	/* TIME_MS is 2096-10-02T07:06:40Z. */
	check_range(p, i, "0@2096-10-02T07:06:40.003Z..", 3, cnt);
	check_range(p, i, "0@earliest..2096-10-02T07:06:40.006Z", first, 6);
}

static void check_mounts(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++)
		if (p->c->fleet.v[i].is_mounted)
			check_mount(p, i);
}

static int32_t source_epoch(struct program *p, unsigned i)
{
	struct be_why why;
	int32_t epoch;

	UNTIL(p, !part_open_now(READ_NOW, part_at(p, i), &why) &&
			 !part_source_epoch(READ_NOW, part_at(p, i), &epoch));
	return epoch;
}

/* Moves the replicas to these brokers. The first becomes the leader. */
static void place(struct program *p, unsigned a, unsigned b, unsigned c)
{
	char line[64];

	snprintf(line, sizeof(line), "reassign t 0 %u,%u,%u\n", a + 1, b + 1, c + 1);
	MUST(p, !program_administer(p, "control", line));
	UNTIL(p, script_copy(p->c, "t", 0, a) == IN_SYNC);
	program_sleep(p, 4 * SETTLE_US);
	MUST(p, !program_administer(p, "control", "elect t\n"));
	UNTIL(p, leader(p) == a);
}

static void fail_over(struct program *p)
{
	unsigned old = leader(p);

	simcluster_kill(p->c, old, false);
	UNTIL(p, leader(p) != old && leader(p) < p->c->cnt);
}

/* ---- Ranges ---- */

static void ranges_pass_skips(struct program *p)
{
	fill(p);
	check_mounts(p);
	MUST(p, source_epoch(p, leader(p)) == source.epoch);
	rules_restart(p, leader(p), false);
	program_sleep(p, 4 * SETTLE_US);
	check_mounts(p);
}

static bool is_evicted(struct program *p)
{
	return rules_log(p, "t", leader(p))->start_offset == source.end;
}

static void evicted_ranges_pass_skips(struct program *p)
{
	MUST(p, !program_config(p, p->b, "t", TIERED "local.retention.ms=1\n"));
	fill(p);
	UNTIL(p, is_evicted(p));
	/* The next range has only a skip. */
	skip(p, 7);
	UNTIL(p, is_evicted(p));
	settle(p);
	check_mounts(p);
	MUST(p, source_epoch(p, leader(p)) == source.epoch);
	add(p, 1);
	settle(p);
	check_mounts(p);
}

/* A new replica has no segment, so it finds the epoch in the object store. */
static void a_new_replica_knows_the_source_epoch(struct program *p)
{
	MUST(p, !program_config(p, p->b, "t", TIERED "local.retention.ms=1\n"));
	place(p, 0, 1, 2);
	add(p, 1);
	UNTIL(p, is_evicted(p));
	skip(p, 7);
	UNTIL(p, is_evicted(p));
	place(p, 3, 4, 0);
	MUST(p, source_epoch(p, leader(p)) == source.epoch);
}

/* Records without timestamps would otherwise count as written in 1970. */
static void untimed_ranges_do_not_expire_at_once(struct program *p)
{
	const struct record rec = { .key_len = RECORD_NULL, .timestamp_ms = -1 };

	MUST(p, !program_config(p, p->b, "t", TIERED "local.retention.ms=1\nretention.ms=3000\n"));
	import(p, &rec, 1);
	skip(p, 1);
	UNTIL(p, is_evicted(p));
	WHILE_MS(p, 1000, !part_view(part_at(p, 0))->start);
	UNTIL(p, part_view(part_at(p, 0))->start == 2);
}

static void delete_into_a_skip(struct program *p)
{
	char line[64];

	snprintf(line, sizeof(line), "delete-records t 0 %lld\n", (long long)source.v[3] - 99);
	MUST(p, !program_administer(p, "control", line));
	source.first = 3;
	program_sleep(p, SETTLE_US);
}

static void a_log_that_starts_in_a_skip_moves(struct program *p)
{
	place(p, 0, 1, 2);
	fill(p);
	delete_into_a_skip(p);
	place(p, 3, 4, 0);
	settle(p);
	check_mounts(p);
	MUST(p, source_epoch(p, leader(p)) == source.epoch);
}

static void a_log_that_starts_in_a_skip_is_uploaded(struct program *p)
{
	fill(p);
	delete_into_a_skip(p);
	MUST(p, !program_config(p, p->b, "t", TIERED "local.retention.ms=1\n"));
	UNTIL(p, is_evicted(p));
	check_mounts(p);
}

/* Each of the first two segments starts with a skip. */
static void a_replica_repairs_skips(struct program *p)
{
	const unsigned i = (leader(p) + 1) % 3;
	struct buf text = { 0 };
	struct files files;

	fill(p);
	files = simdamage_files(rules_log(p, "t", i));
	simcluster_end(p->c, i);
	UNTIL(p, !p->c->fleet.v[i].is_up);
	p->c->is_damaged[i] = true;
	for (int segment = 0; segment < 2; segment++)
		simdamage_apply(p->c, i, &files, segment,
				&(struct damage_kind){ "flip", "meta", FLIP, 300 });
	script_start(p, i);
	UNTIL(p, script_copy(p->c, "t", 0, i) == IN_SYNC);
	/* A read fails at the corruption, and starts its repair. */
	for (unsigned tries = 0; script_cat(p, i, NODE_TOPICS, "t/0.json", &text); tries++) {
		MUST(p, tries < 100);
		program_sleep(p, SETTLE_US);
	}
	UNTIL(p, !rules_log(p, "t", i)->is_damaged);
	MUST(p, rules_log(p, "t", i)->rewrite_cnt == 2);
	check_mount(p, i);
	buf_fini(&text);
}

/* ---- Groups and queues ---- */

static void make_group(struct program *p, const char *name, const char *settings)
{
	char path[40];

	snprintf(path, sizeof(path), "%s/config", name);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, name));
	MUST(p, !program_tell(p, NODE_GROUPS, path, settings));
	snprintf(path, sizeof(path), "%s/topics/t", name);
	MUST(p, !program_open_at(p, p->b, NODE_GROUPS, path, O_RDONLY | O_NONBLOCK));
}

/* Reads the open stream into text, until nothing comes for a while. */
static void drain(struct program *p, struct buf *text)
{
	for (unsigned idle = 0; idle < 20; idle++) {
		int r = program_read(p, text->len);

		MUST(p, r > 0 || r == -EAGAIN);
		if (r > 0) {
			buf_put(text, p->data, (size_t)r);
			idle = 0;
		}
		program_sleep(p, SETTLE_US / 10);
	}
}

/* A column of the group's line in its lag file. */
static int64_t lag_column(struct program *p, const char *name, unsigned column)
{
	char path[40], text[400], *at;

	snprintf(path, sizeof(path), "%s/lag", name);
	MUST(p, program_look(p, NODE_GROUPS, path, 0, text, sizeof(text)) >= 0);
	simcluster_note(p->c, "script", "%s", text);
	at = strchr(text, '\n');
	MUST(p, at);
	for (unsigned i = 0; i < column; i++) {
		at += strspn(at, " \n");
		at += strcspn(at, " ");
	}
	return strtoll(at, NULL, 10);
}

enum { COMMITTED = 2, LAG = 4 };

static void groups_reach_the_end(struct program *p)
{
	static const char *const settings[] = { "commit=next-read\n", "commit=on-read\n",
						"commit=next-read\nmax.poll.records=1\n",
						"commit=next-read\nmax.deliveries=3\n",
						"commit=next-read\nmode=queue\n" };
	struct buf text = { 0 };

	fill(p);
	for (unsigned i = 0; i < ARRAY_CNT(settings); i++) {
		const char name[] = { (char)('a' + i), '\0' };

		make_group(p, name, settings[i]);
		buf_reset(&text);
		drain(p, &text);
		MUST(p, is_lines(text.data, text.len, 0, source.cnt));
		skip(p, 1);
		drain(p, &text);
		MUST(p, lag_column(p, name, COMMITTED) == source.end && !lag_column(p, name, LAG));
		program_close(p);
	}
	buf_fini(&text);
}

/* The jump of the log start deletes no record, so it is not an error. */
static void waiting_readers_follow_the_start(struct program *p)
{
	struct open_file files[3];
	struct buf text = { 0 };

	for (unsigned i = 0; i < ARRAY_CNT(files); i++) {
		if (i < 2)
			make_group(p, i ? "q" : "g",
				   i ? "commit=next-read\nmode=queue\n" : "commit=next-read\n");
		else
			MUST(p, !program_open(p, p->b, "t", "all@earliest", O_RDONLY | O_NONBLOCK));
		drain(p, &text);
		files[i] = program_put_aside(p);
	}
	start_at(p, FAR);
	add(p, 2);
	for (unsigned i = 0; i < ARRAY_CNT(files); i++) {
		program_take_up(p, &files[i]);
		buf_reset(&text);
		drain(p, &text);
		MUST(p, is_lines(text.data, text.len, 0, 2));
	}
	buf_fini(&text);
}

/* A skip of the new leader comes between the records of two epochs. */
static void a_queue_passes_the_skip_of_a_new_epoch(struct program *p)
{
	struct buf text = { 0 };
	unsigned own;

	make_group(p, "q", "commit=next-read\nmode=queue\n");
	drain(p, &text);
	own = script_coordinator(p->c);
	for (unsigned i = 0; i < 4; i++) {
		struct open_file worker = program_put_aside(p);
		struct fleet_broker *b = p->b;

		/* The coordinator has a replica in the first two turns. */
		place(p, (own + 1 + i % 2) % 5, (own + 2 - i % 2) % 5, i < 2 ? own : (own + 3) % 5);
		p->b = b;
		program_take_up(p, &worker);
		skip(p, 2);
		drain(p, &text);
		add(p, 1);
		skip(p, 1);
		drain(p, &text);
		MUST(p, is_lines(text.data, text.len, 0, source.cnt) && !lag_column(p, "q", LAG));
	}
	MUST(p, !script_saw(p->c, "has lost its records"));
	buf_fini(&text);
}

/* A group commits these offsets. After a failover, those of the skip can get records. */
static void positions_end_before_an_uncommitted_skip(struct program *p)
{
	struct be_partition *part = part_at(p, leader(p));
	struct batch_cut cut;
	int64_t offset;
	uint64_t pos;

	add(p, 1);
	settle(p);
	skip(p, 10);
	pos = part_view(part)->end_pos;
	MUST(p, part_view(part)->end == 1);
	MUST(p, !part_cut(READ_NOW, part, 0, 0, pos, &cut) && cut.off == 1);
	MUST(p, !part_offset_at(READ_NOW, part, pos, &offset) && offset == 1);
}

/* ---- Failover ---- */

static int64_t ask_epoch_end(struct program *p, unsigned i, int32_t epoch)
{
	struct simsocket *s = simsocket_open(p, &p->c->fleet.v[i]);
	struct call *q = simsocket_begin(s, API_OFFSET_FOR_LEADER_EPOCH, 2), response;
	int64_t end;

	out_cnt(q, 1);
	out_str(q, "t");
	out_cnt(q, 1);
	out_i32(q, 0);
	out_i32(q, -1);
	out_i32(q, epoch);
	simsocket_send(s);
	MUST(p, !simsocket_receive(s, SETTLE_US, &response));
	cur_get(&response.in, cur_left(&response.in) - sizeof(end));
	end = in_i64(&response);
	simsocket_close(s);
	return end;
}

/* The old leader's last skip was not replicated. The new leader stores those offsets differently.
 */
static void a_failover_truncates_a_skip(struct program *p)
{
	const unsigned old = leader(p);
	int32_t epoch;

	add(p, 1);
	skip(p, 4);
	settle(p);
	epoch = part_epoch(part_at(p, old));
	script_isolate(p->c, old, true);
	skip(p, 1000);
	fail_over(p);
	script_isolate(p->c, old, false);
	source.end -= 1000;
	MUST(p, source_epoch(p, leader(p)) == source.epoch - 1);
	skip(p, 10);
	add(p, 1);
	skip(p, 1);
	script_start(p, old);
	UNTIL(p, script_end_of(p->c, "t", 0, old) == source.end);
	settle(p);
	for (unsigned i = 0; i < p->c->cnt; i++) {
		check_range(p, i, "0@0..", 0, 2);
		MUST(p, ask_epoch_end(p, i, epoch) == 5);
		MUST(p, ask_epoch_end(p, i, part_epoch(part_at(p, leader(p)))) == source.end);
	}
}

static void a_stale_import_is_rejected(struct program *p)
{
	struct be_partition *part = part_at(p, leader(p));
	struct be_why why;

	add(p, 1);
	settle(p);
	for (unsigned i = 0; i < 5; i++) {
		struct part_import what = { .offset = 1 + (i == 0),
					    .end = i == 3 ? 2 + IMPORT_SKIP_MAX : 3,
					    .epoch = part_epoch(part) - (i == 1) };
		const int results[] = { -ESTALE, -ESTALE, -ESTALE, -EMSGSIZE, 0 };

		MUST(p, part_import(i == 2 ? part_at(p, (leader(p) + 1) % 3) : part, &what, &why) ==
				results[i]);
	}
	MUST(p, part_import_start(part, part_epoch(part), 100, &why) == -ESTALE);
	MUST(p, part_written(part) == 3);
}

static void the_start_survives_a_power_loss(struct program *p)
{
	start_at(p, FAR);
	UNTIL(p, p->c->cnt == 1 || script_end_of(p->c, "t", 0, (leader(p) + 1) % 3) == FAR);
	program_sleep(p, p->c->cnt == 1 ? 0 : SETTLE_US);
	MUST(p, p->c->cnt > 1 || part_is_synced(part_at(p, 0), FAR));
	rules_restart(p, leader(p), true);
	add(p, 1);
	settle(p);
	for (unsigned i = 0; i < p->c->cnt; i++)
		check_range(p, i, "0", 0, 1);
}

/* Only the old leader has moved its start. The new one is promoted, and starts at 0. */
static void a_start_that_was_not_replicated_is_undone(struct program *p)
{
	const unsigned old = leader(p);

	script_isolate(p->c, old, true);
	start_at(p, 2);
	fail_over(p);
	script_isolate(p->c, old, false);
	source.end = 0;
	add(p, 2);
	add(p, 1);
	script_start(p, old);
	UNTIL(p, script_end_of(p->c, "t", 0, old) == 3 && !rules_log(p, "t", old)->start_offset);
	settle(p);
	check_range(p, old, "0", 0, 3);
}

static void set_up(struct program *p)
{
	source = (struct source){ .epoch = SOURCE_EPOCH };
	script_make_topic(p, "t", 1);
	program_sleep(p, SETTLE_US);
}

static const struct script all[] = {
	RULE(ranges_pass_skips, 1),
	RULE(ranges_pass_skips, 5),
	RULE(evicted_ranges_pass_skips, 1),
	RULE(evicted_ranges_pass_skips, 5),
	RULE(a_new_replica_knows_the_source_epoch, 5),
	RULE(untimed_ranges_do_not_expire_at_once, 1),
	RULE(a_log_that_starts_in_a_skip_moves, 5),
	RULE(a_log_that_starts_in_a_skip_is_uploaded, 1),
	RULE(a_replica_repairs_skips, 3),
	RULE(groups_reach_the_end, 1),
	RULE(groups_reach_the_end, 5),
	RULE(waiting_readers_follow_the_start, 1),
	RULE(a_queue_passes_the_skip_of_a_new_epoch, 5),
	RULE(positions_end_before_an_uncommitted_skip, 3),
	RULE(a_failover_truncates_a_skip, 5),
	RULE(a_stale_import_is_rejected, 3),
	RULE(the_start_survives_a_power_loss, 1),
	RULE(the_start_survives_a_power_loss, 3),
	RULE(a_start_that_was_not_replicated_is_undone, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
