/* Scripts that act between the steps of a commit through the mount, or of a dead letter. */
#include "tests/sim/rules/simrules.h"

#include "daemon/coordinators/transactions/transactions_stage.h"

#include <errno.h>
#include <fcntl.h>

/* The transaction has one record for "first", LINES for "bulk", and then one for "last". */
#define LINES 40
#define LINE_LEN 300000
#define PENDING 1

static struct fleet_broker *coordinator, *mount;
static int outcome;
static bool retries;

static struct be_partition *part_of(const char *topic)
{
	return host_topic_find(mount->m.fs->host, topic)->parts[0];
}

static int64_t end_of(const char *topic)
{
	return part_view(part_of(topic))->end;
}

/* Whether the commit is in this state, and past its first slice. */
static bool is_in(enum commit_state state)
{
	const struct transactions *all = transactions_for(coordinator->m.fs->host, "x");
	const struct txn_stage *st = LIST_ENTRY(all->stages.commits.next, struct txn_stage, link);

	return !list_is_empty(&all->stages.commits) && st->commit.state == state &&
	       (state == COMMIT_OPEN ? st->cnt > 0 : all->shards->engine.hiding == &st->commit);
}

static int say(struct program *p, const char *text)
{
	return program_write(p, text, strlen(text));
}

static void commit_large(struct program *p)
{
	static char line[LINE_LEN + 1];

	memset(line, 'x', LINE_LEN);
	line[LINE_LEN - 1] = '\n';
	MUST(p, !program_open_at(p, mount, NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !say(p, "begin"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/first/0", "one\n"));
	for (unsigned i = 0; i < LINES; i++)
		MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/bulk/0", line));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/last/0", "one\n"));
	outcome = say(p, "commit");
	if (retries) {
		UNTIL(p, outcome == PENDING);
		outcome = say(p, "commit");
	}
}

static void set_up(struct program *p)
{
	static const char *const topics[] = { "first", "bulk", "last", "other" };
	struct simcluster *c = p->c;

	for (size_t i = 0; i < ARRAY_CNT(topics); i++)
		script_make_topic(p, topics[i], 1);
	MUST(p, !program_make(p, program_mount(p), NODE_TRANSACTIONS, "x"));
	program_sleep(p, SETTLE_US);
	coordinator = &c->fleet.v[c->cnt > 1 ? script_coordinator(c) : 0];
	mount = &c->fleet.v[(coordinator->idx + 1) % c->cnt];
	outcome = PENDING;
	retries = false;
}

static void run_until(struct program *p, enum commit_state state)
{
	simcluster_program(p->c, commit_large, 0);
	UNTIL(p, is_in(state));
}

static int64_t size_of(struct program *p, const char *topic)
{
	int64_t size;

	MUST(p, !program_open(p, mount, topic, "0", O_RDONLY));
	size = program_size(p);
	program_close(p);
	return size;
}

static void check_stored(struct program *p, int64_t cnt)
{
	MUST(p, size_of(p, "first") == cnt * 4 && size_of(p, "last") == cnt * 4);
	MUST(p, size_of(p, "bulk") == cnt * LINES * LINE_LEN);
}

static void check_mine_is_last(struct program *p)
{
	char text[8];

	UNTIL(p, outcome != PENDING && end_of("bulk") == LINES + 1);
	MUST(p, !program_look(p, NODE_TOPICS, "bulk/0", (uint64_t)LINES * LINE_LEN, text,
			      sizeof(text)));
	MUST(p, !outcome && !strcmp(text, "mine\n"));
}

static void all_partitions_show_it_at_once(struct program *p)
{
	MUST(p, !program_open(p, mount, "first", "0", O_RDONLY));
	run_until(p, COMMIT_APPENDING);
	MUST(p, part_written(part_of("first")) == 1 && program_read(p, 0) == 0);
	UNTIL(p, end_of("first") || end_of("bulk") || end_of("last"));
	MUST(p, end_of("first") == 1 && end_of("bulk") == LINES && end_of("last") == 1);
}

static void append_mine(struct program *p)
{
	MUST(p, !program_open(p, mount, "bulk", "0", O_WRONLY));
	UNTIL(p, is_in(COMMIT_APPENDING));
	MUST(p, !say(p, "mine\n"));
}

static void only_appends_to_its_partitions_wait(struct program *p)
{
	simcluster_program(p->c, append_mine, 0);
	MUST(p, !program_open(p, mount, "other", "0", O_WRONLY));
	run_until(p, COMMIT_APPENDING);
	UNTIL(p, part_written(part_of("bulk")) >= LINES / 2);
	MUST(p, !say(p, "one\n") && is_in(COMMIT_APPENDING));
	check_mine_is_last(p);
}

static void a_line_that_a_close_ends_follows_it(struct program *p)
{
	MUST(p, !program_open(p, mount, "bulk", "0", O_WRONLY) && !say(p, "mine"));
	run_until(p, COMMIT_APPENDING);
	program_close(p);
	check_mine_is_last(p);
}

static void a_small_commit_follows_it(struct program *p)
{
	MUST(p, !program_make(p, mount, NODE_TRANSACTIONS, "y"));
	MUST(p, !program_open_at(p, mount, NODE_TRANSACTIONS, "y/control", O_RDWR));
	MUST(p, !say(p, "begin"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "y/topics/bulk/0", "mine\n"));
	run_until(p, COMMIT_APPENDING);
	MUST(p, !say(p, "commit"));
	check_mine_is_last(p);
}

/* Stops the slices for a while, as an earlier large commit would. */
static void pause_slices(void)
{
	struct transactions *all = transactions_for(coordinator->m.fs->host, "x");

	all->slice_ms += 4 * SETTLE_US / 1000;
}

static void a_deleted_topic_does_not_stop_it(struct program *p)
{
	run_until(p, COMMIT_APPENDING);
	pause_slices();
	MUST(p, !program_rmdir(p, mount, "bulk") && is_in(COMMIT_APPENDING));
	UNTIL(p, outcome != PENDING);
	MUST(p, !outcome && size_of(p, "first") && size_of(p, "last"));
	MUST(p, end_of("first") == 1 && end_of("last") == 1);
	MUST(p, !parts_have_backlog(mount->m.fs->parts));
}

/* Recovery would take a log start past the staged offset as proof that the part was stored. */
static void check_start_is_pinned(struct program *p, void (*deleter)(struct program *p))
{
	run_until(p, COMMIT_APPENDING);
	pause_slices();
	script_put(p, "last/0", "old\n");
	simcluster_program(p->c, deleter, 0);
	program_sleep(p, SETTLE_US);
	MUST(p, is_in(COMMIT_APPENDING));
	rules_restart(p, 0, false);
	MUST(p, size_of(p, "last") == 8);
}

static void expire_last(struct program *p)
{
	MUST(p, !program_config(p, mount, "last", "retention.ms=1\n"));
}

static void trim_last(struct program *p)
{
	MUST(p, program_administer(p, "control", "delete-records last 0 1\n") == -ENOTCONN);
}

static void retention_waits_for_it(struct program *p)
{
	check_start_is_pinned(p, expire_last);
}

static void deleting_records_waits_for_it(struct program *p)
{
	check_start_is_pinned(p, trim_last);
}

/* The sync of the decision is held back. */
static void commit_small(struct program *p)
{
	MUST(p, !program_open_at(p, mount, NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !say(p, "begin"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/first/0", "one\n"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/last/0", "one\n"));
	simdisk_hold_syncs(mount->sim, 1);
	MUST(p, say(p, "commit") == -ENOTCONN);
}

static void try_to_trim_last(struct program *p)
{
	program_administer(p, "control", "delete-records last 0 1\n");
}

static void deleting_records_waits_for_a_small_commit(struct program *p)
{
	simcluster_program(p->c, commit_small, 0);
	program_sleep(p, SETTLE_US);
	script_put(p, "last/0", "old\n");
	simcluster_program(p->c, try_to_trim_last, 0);
	program_sleep(p, SETTLE_US);
	/* The broker does not run again before it is killed. */
	simdisk_let_go(mount->sim);
	rules_restart(p, 0, false);
	MUST(p, size_of(p, "first") == 4 && size_of(p, "last") == 8);
}

static void let_syncs_go(struct program *p)
{
	program_sleep(p, SETTLE_US);
	simdisk_let_go(mount->sim);
}

/* Recovery appends the parts, and the mount serves before their syncs have finished. */
static void a_read_waits_for_a_recovered_commit(struct program *p)
{
	simcluster_program(p->c, commit_small, 0);
	program_sleep(p, SETTLE_US);
	simdisk_let_go(mount->sim);
	simcluster_kill(p->c, 0, false);
	simdisk_hold_syncs_in(mount->sim, "last-0");
	simcluster_start(p->c, 0);
	UNTIL(p, mount->is_mounted);
	MUST(p, part_written(part_of("last")) == 1 && !end_of("last"));
	MUST(p, !end_of("first"));
	simcluster_program(p->c, let_syncs_go, 0);
	MUST(p, size_of(p, "last") == 4 && size_of(p, "first") == 4);
}

/* The power loss takes another writer's record, so recovery appends the commit's record before the
 * offset from which the next recovery searches. */
static void a_shortened_log_gets_it_once(struct program *p)
{
	MUST(p, !program_config(p, mount, "last", "sync=false\n"));
	script_put(p, "last/0", "lost\n");
	MUST(p, !program_open_at(p, mount, NODE_TRANSACTIONS, "x/control", O_RDWR));
	MUST(p, !say(p, "begin"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/first/0", "one\n"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "x/topics/last/0", "one\n"));
	MUST(p, !say(p, "commit") && !program_close(p));
	rules_restart(p, 0, true);
	MUST(p, size_of(p, "last") == 4);
	rules_restart(p, 0, false);
	MUST(p, size_of(p, "first") == 4 && size_of(p, "last") == 4);
}

static void trim_both_of_last(struct program *p)
{
	MUST(p, !program_administer(p, "control", "delete-records last 0 2\n"));
}

/* On a full disk, the commit could not end without that space. */
static void earlier_records_are_deleted_at_once(struct program *p)
{
	script_put(p, "last/0", "early\n");
	run_until(p, COMMIT_APPENDING);
	pause_slices();
	script_put(p, "last/0", "late\n");
	simcluster_program(p->c, trim_both_of_last, 0);
	UNTIL(p, part_view(part_of("last"))->start);
	MUST(p, is_in(COMMIT_APPENDING) && part_view(part_of("last"))->start == 1);
	UNTIL(p, part_view(part_of("last"))->start == 2);
}

static void hidden_records_are_not_uploaded(struct program *p)
{
	MUST(p, !program_config(p, mount, "first",
				"remote.storage.enable=true\nremote.upload.interval.ms=200\n"));
	script_put(p, "first/0", "old\n");
	run_until(p, COMMIT_APPENDING);
	pause_slices();
	UNTIL(p, part_uploaded(part_of("first")) && part_uploaded(part_of("first"))->end);
	WHILE_MS(p, 500, part_uploaded(part_of("first"))->end == 1);
	UNTIL(p, part_uploaded(part_of("first"))->end == 2);
}

static void a_full_disk_leaves_it_open(struct program *p)
{
	retries = true;
	run_until(p, COMMIT_OPEN);
	simdisk_fill_after(mount->sim, 0, true);
	UNTIL(p, outcome != PENDING);
	MUST(p, outcome == -ENOSPC);
	simdisk_fill_after(mount->sim, UINT64_MAX, false);
	program_sleep(p, SETTLE_US);
	check_stored(p, 0);
	outcome = PENDING;
	UNTIL(p, outcome != PENDING);
	MUST(p, !outcome);
	rules_restart(p, 0, true);
	check_stored(p, 1);
}

static void a_crash_before_the_decision_aborts_it(struct program *p)
{
	run_until(p, COMMIT_OPEN);
	pause_slices();
	program_sleep(p, SETTLE_US);
	rules_restart(p, coordinator->idx, false);
	UNTIL(p, outcome != PENDING);
	MUST(p, outcome == (mount == coordinator ? -ENOTCONN : -ECONNABORTED));
	check_stored(p, 0);
	commit_large(p);
	MUST(p, !outcome);
	check_stored(p, 1);
}

static void a_crash_after_the_decision_completes_it(struct program *p)
{
	run_until(p, COMMIT_OPEN);
	UNTIL(p, part_written(part_of("bulk")));
	rules_restart(p, coordinator->idx, true);
	UNTIL(p, outcome != PENDING);
	MUST(p, outcome == (mount == coordinator ? -ENOTCONN : 0));
	UNTIL(p, size_of(p, "bulk") >= (int64_t)LINES * LINE_LEN);
	check_stored(p, 1);
}

/* ---- Intents, as release 0.4.0 writes them ---- */

#define NUMBER 1001

static struct host *coordinator_host(void)
{
	return coordinator->m.fs->host;
}

static const struct record one = { .key_len = RECORD_NULL,
				   .value = (const uint8_t *)"one",
				   .value_len = 3,
				   .timestamp_ms = RECORD_NO_TIMESTAMP,
				   .offset = -1 };

/* Takes the value. */
static void put_intent_record(struct program *p, uint32_t idx, struct buf *value)
{
	struct transactions *shard = transactions_for(coordinator_host(), "x");
	uint8_t key[TXN_KEY_MAX];
	struct record rec =
		txn_keyed(shard, &(struct txn_key){ .type = TXN_KEY_PART, .idx = idx }, value, key);

	MUST(p, !txn_append_home(shard, &rec, 1, NULL));
	buf_fini(value);
}

/* It has one record for "first", and two parts with one record each for "last". */
static void put_intent(struct program *p, bool is_open)
{
	struct buf value = { 0 };

	buf_put_u8(&value, 1);
	buf_put_le64(&value, 7);
	buf_put_le64(&value, 3);
	buf_put_str(&value, "x");
	put_intent_record(p, 0, &value);
	for (uint32_t idx = 1; idx <= 3; idx++) {
		buf_put(&value, (uint8_t[]){ 1, TXN_RECORDS }, 2);
		buf_put_le64(&value, NUMBER);
		buf_put(&value, part_of(idx == 1 ? "first" : "last")->topic->id, 16);
		buf_put_zero(&value, 12);
		buf_put_le32(&value, 1);
		txn_record_put(&value, &one);
		put_intent_record(p, idx, &value);
	}
	if (is_open) {
		buf_put(&value, (uint8_t[]){ 1, TXN_OPEN_PART }, 2);
		put_intent_record(p, 4, &value);
	}
	program_sleep(p, SETTLE_US);
}

/* The second load finds what the first one has left. */
static void load_twice(struct program *p)
{
	for (unsigned i = 0; i < 2; i++) {
		rules_restart(p, coordinator->idx, false);
		program_sleep(p, 6LL * SETTLE_US);
		coordinator = &p->c->fleet.v[p->c->cnt > 1 ? script_coordinator(p->c) : 0];
	}
}

static void a_stored_intent_is_completed(struct program *p)
{
	const bool is_alone = p->c->cnt == 1;
	const struct part_origin label = { .kind = is_alone ? ORIGIN_PRODUCER : ORIGIN_RESENT,
					   .sender = is_alone ? NUMBER : NUMBER + 2,
					   .sequence = is_alone ? 2 : 0 };
	struct part_appended done;
	struct be_why why = { 0 };
	const struct transactions *shard;

	MUST(p, !size_of(p, "last"));
	MUST(p, !part_append(part_of("last"), PART_RECORDS(&one, 1), &label, NULL, &done, &why));
	put_intent(p, false);
	load_twice(p);
	MUST(p, size_of(p, "first") == 4 && size_of(p, "last") == 8);
	shard = transactions_for(coordinator_host(), "x");
	MUST(p, list_is_empty(&shard->stages.commits) && list_is_empty(&shard->stages.copied));
	MUST(p, txn_find(shard, "x")->done_session == 7 && txn_find(shard, "x")->done_turn == 3);
}

static void an_incomplete_intent_is_discarded(struct program *p)
{
	put_intent(p, true);
	load_twice(p);
	MUST(p, !size_of(p, "first") && !size_of(p, "last"));
}

/* ---- Dead letters ---- */

static void reject_first(struct program *p)
{
	MUST(p, !program_open_at(p, mount, NODE_GROUPS, "g/reject", O_WRONLY));
	outcome = say(p, "first 0 0 bad\n");
}

/* The group sends the record of "first" to "last". Neither topic syncs by itself. */
static void prepare_letter(struct program *p)
{
	MUST(p, !program_config(p, mount, "first", "sync=false\n"));
	MUST(p, !program_config(p, mount, "last", "sync=false\n"));
	MUST(p, !program_make(p, mount, NODE_GROUPS, "g"));
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "dlq=last\n"));
	script_put(p, "other/0", "one\n");
	/* The group's log has been synced before. */
	MUST(p, !program_open_at(p, mount, NODE_GROUPS, "g/commit", O_WRONLY));
	MUST(p, !say(p, "other 0 1\n") && !program_fsync(p) && !program_close(p));
	program_sleep(p, SETTLE_US);
	script_put(p, "first/0", "one\n");
}

static void hold_intent(struct program *p)
{
	prepare_letter(p);
	simdisk_hold_syncs(mount->sim, 1);
	simcluster_program(p->c, reject_first, 0);
	program_sleep(p, SETTLE_US);
	MUST(p, outcome == PENDING && !size_of(p, "last"));
}

static void a_dead_letter_waits_for_each_sync(struct program *p)
{
	hold_intent(p);
	simdisk_let_go(mount->sim);
	simdisk_hold_syncs_in(mount->sim, "last-0");
	program_sleep(p, SETTLE_US);
	MUST(p, outcome == PENDING && part_written(part_of("last")) == 1);
	simdisk_let_go(mount->sim);
	UNTIL(p, outcome != PENDING);
	MUST(p, !outcome);
}

/* Release 0.4.0 has appended it, without a sender. */
static void a_dead_letter_is_found_by_its_headers(struct program *p)
{
	struct record letter = one;
	struct part_appended done;
	struct buf headers = { 0 };

	hold_intent(p);
	record_header_put(&headers, "dlq.topic", 9, "first", 5);
	record_header_put(&headers, "dlq.partition", 13, "0", 1);
	record_header_put(&headers, "dlq.offset", 10, "0", 1);
	letter.headers = headers.data;
	letter.headers_len = (uint32_t)headers.len;
	MUST(p, !part_append_own(part_of("last"), &letter, 1, &done));
	buf_fini(&headers);
	simdisk_let_go(mount->sim);
	rules_restart(p, 0, false);
	program_sleep(p, SETTLE_US);
	MUST(p, size_of(p, "last") == 4);
}

/* The power loss keeps the intent and the dead letter. It takes the record and the offset. */
static void no_offset_passes_a_lost_record(struct program *p)
{
	char text[8] = "";

	hold_intent(p);
	simdisk_let_go(mount->sim);
	UNTIL(p, part_written(part_of("last")) && part_is_durable(part_of("last"), PART_STABLE, 1));
	rules_restart(p, 0, true);
	program_sleep(p, SETTLE_US);
	MUST(p, !size_of(p, "first") && size_of(p, "last") == 4);
	(void)!program_look(p, NODE_GROUPS, "g/offsets/first/0", 0, text, sizeof(text));
	MUST(p, *text != '1');
}

static const struct script all[] = {
	RULE(all_partitions_show_it_at_once, 1),
	RULE(only_appends_to_its_partitions_wait, 1),
	RULE(a_line_that_a_close_ends_follows_it, 1),
	RULE(a_small_commit_follows_it, 1),
	RULE(a_deleted_topic_does_not_stop_it, 1),
	RULE(retention_waits_for_it, 1),
	RULE(deleting_records_waits_for_it, 1),
	RULE(hidden_records_are_not_uploaded, 1),
	RULE(a_full_disk_leaves_it_open, 1),
	RULE(a_crash_before_the_decision_aborts_it, 1),
	RULE(a_crash_before_the_decision_aborts_it, 3),
	RULE(a_crash_after_the_decision_completes_it, 1),
	RULE(a_crash_after_the_decision_completes_it, 3),
	RULE(earlier_records_are_deleted_at_once, 1),
	RULE(deleting_records_waits_for_a_small_commit, 1),
	RULE(a_read_waits_for_a_recovered_commit, 1),
	RULE(a_shortened_log_gets_it_once, 1),
	RULE(a_stored_intent_is_completed, 1),
	RULE(a_stored_intent_is_completed, 3),
	RULE(an_incomplete_intent_is_discarded, 1),
	RULE(an_incomplete_intent_is_discarded, 3),
	RULE(a_dead_letter_waits_for_each_sync, 1),
	RULE(a_dead_letter_is_found_by_its_headers, 1),
	RULE(no_offset_passes_a_lost_record, 1),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
