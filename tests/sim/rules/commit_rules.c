/* Scripts that act between the slices of a large commit through the mount. */
#include "tests/sim/rules/simrules.h"

#include "daemon/coordinators/transactions/transactions_impl.h"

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
	return host_topic_find(mount->m.fs->be.ctx, topic)->parts[0];
}

static int64_t end_of(const char *topic)
{
	return part_view(part_of(topic))->end;
}

/* Whether the commit is in this step, and past its first slice. */
static bool is_in(unsigned step)
{
	const struct transactions *all = transactions_for(coordinator->m.fs->be.ctx, "x");
	const struct txn_intent *i = txn_find_intent(all, 0);

	return i && i->step == step && i->next != i->parts.next;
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

static void run_until(struct program *p, unsigned step)
{
	simcluster_program(p->c, commit_large, 0);
	UNTIL(p, is_in(step));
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
	run_until(p, SLICE_APPEND);
	MUST(p, part_written(part_of("first")) == 1 && program_read(p, 0) == 0);
	UNTIL(p, end_of("first") || end_of("bulk") || end_of("last"));
	MUST(p, end_of("first") == 1 && end_of("bulk") == LINES && end_of("last") == 1);
}

static void append_mine(struct program *p)
{
	MUST(p, !program_open(p, mount, "bulk", "0", O_WRONLY));
	UNTIL(p, is_in(SLICE_APPEND));
	MUST(p, !say(p, "mine\n"));
}

static void only_appends_to_its_partitions_wait(struct program *p)
{
	simcluster_program(p->c, append_mine, 0);
	MUST(p, !program_open(p, mount, "other", "0", O_WRONLY));
	run_until(p, SLICE_APPEND);
	UNTIL(p, part_written(part_of("bulk")) >= LINES / 2);
	MUST(p, !say(p, "one\n") && is_in(SLICE_APPEND));
	check_mine_is_last(p);
}

static void a_line_that_a_close_ends_follows_it(struct program *p)
{
	MUST(p, !program_open(p, mount, "bulk", "0", O_WRONLY) && !say(p, "mine"));
	run_until(p, SLICE_APPEND);
	program_close(p);
	check_mine_is_last(p);
}

static void a_small_commit_follows_it(struct program *p)
{
	MUST(p, !program_make(p, mount, NODE_TRANSACTIONS, "y"));
	MUST(p, !program_open_at(p, mount, NODE_TRANSACTIONS, "y/control", O_RDWR));
	MUST(p, !say(p, "begin"));
	MUST(p, !program_tell(p, NODE_TRANSACTIONS, "y/topics/bulk/0", "mine\n"));
	run_until(p, SLICE_APPEND);
	MUST(p, !say(p, "commit"));
	check_mine_is_last(p);
}

/* Stops the slices for a while, as an earlier large commit would. */
static void pause_slices(void)
{
	struct transactions *all = transactions_for(coordinator->m.fs->be.ctx, "x");

	all->slice_ms += 4 * SETTLE_US / 1000;
}

static void a_deleted_topic_does_not_stop_it(struct program *p)
{
	run_until(p, SLICE_APPEND);
	pause_slices();
	MUST(p, !program_rmdir(p, mount, "bulk") && is_in(SLICE_APPEND));
	UNTIL(p, outcome != PENDING);
	MUST(p, !outcome && size_of(p, "first") && size_of(p, "last"));
	MUST(p, end_of("first") == 1 && end_of("last") == 1);
	MUST(p, !parts_have_backlog(mount->m.fs->parts));
}

/* Recovery would take a log start past the intent's offset as proof that the part was stored. */
static void check_start_is_pinned(struct program *p, void (*deleter)(struct program *p))
{
	run_until(p, SLICE_APPEND);
	pause_slices();
	script_put(p, "last/0", "old\n");
	simcluster_program(p->c, deleter, 0);
	program_sleep(p, SETTLE_US);
	MUST(p, is_in(SLICE_APPEND));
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

/* The sync of the intent is held back. */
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

static void trim_both_of_last(struct program *p)
{
	MUST(p, !program_administer(p, "control", "delete-records last 0 2\n"));
}

/* On a full disk, the commit could not end without that space. */
static void earlier_records_are_deleted_at_once(struct program *p)
{
	script_put(p, "last/0", "early\n");
	run_until(p, SLICE_APPEND);
	pause_slices();
	script_put(p, "last/0", "late\n");
	simcluster_program(p->c, trim_both_of_last, 0);
	UNTIL(p, part_view(part_of("last"))->start);
	MUST(p, is_in(SLICE_APPEND) && part_view(part_of("last"))->start == 1);
	UNTIL(p, part_view(part_of("last"))->start == 2);
}

static void hidden_records_are_not_uploaded(struct program *p)
{
	MUST(p, !program_config(p, mount, "first",
				"remote.storage.enable=true\nremote.upload.interval.ms=200\n"));
	script_put(p, "first/0", "old\n");
	run_until(p, SLICE_APPEND);
	pause_slices();
	UNTIL(p, part_remote(part_of("first")) && part_remote(part_of("first"))->end);
	WHILE_MS(p, 500, part_remote(part_of("first"))->end == 1);
	UNTIL(p, part_remote(part_of("first"))->end == 2);
}

static void a_full_disk_leaves_it_open(struct program *p)
{
	retries = true;
	run_until(p, SLICE_WRITE);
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

static void a_crash_before_the_seal_aborts_it(struct program *p)
{
	run_until(p, SLICE_WRITE);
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

static void a_crash_after_the_seal_completes_it(struct program *p)
{
	run_until(p, SLICE_WRITE);
	UNTIL(p, part_written(part_of("bulk")));
	rules_restart(p, coordinator->idx, true);
	UNTIL(p, outcome != PENDING);
	MUST(p, outcome == (mount == coordinator ? -ENOTCONN : 0));
	UNTIL(p, size_of(p, "bulk") >= (int64_t)LINES * LINE_LEN);
	check_stored(p, 1);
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
	RULE(a_crash_before_the_seal_aborts_it, 1),
	RULE(a_crash_before_the_seal_aborts_it, 3),
	RULE(a_crash_after_the_seal_completes_it, 1),
	RULE(a_crash_after_the_seal_completes_it, 3),
	RULE(earlier_records_are_deleted_at_once, 1),
	RULE(deleting_records_waits_for_a_small_commit, 1),
	RULE(a_read_waits_for_a_recovered_commit, 1),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
