/* Checks that a redrive sends each dead letter exactly once, whenever its brokers fail. */
#include "tests/sim/rules/simrules.h"

#include "daemon/coordinators/groups/letters/redrive_impl.h"
#include "tests/sim/faults/simfaults.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#define PARTITIONS 2U
#define ROUND_LETTERS 600U
#define ROUNDS_MAX 16U
#define LETTERS_A_WRITE 50U

/* Dead letter N has the value N, and comes from partition N % PARTITIONS of "jobs". */
static unsigned letter_cnt;
static bool stops_asking;

static void add_letters(struct program *p, unsigned cnt)
{
	struct buf text = {};

	for (const unsigned end = letter_cnt + cnt; letter_cnt < end;) {
		buf_reset(&text);
		for (unsigned i = 0; i < LETTERS_A_WRITE && letter_cnt < end; i++, letter_cnt++)
			buf_printf(&text,
				   "{\"value\":\"%u\",\"headers\":{\"dlq.topic\":\"jobs\","
				   "\"dlq.partition\":\"%u\"}}\n",
				   letter_cnt, letter_cnt % PARTITIONS);
		buf_put_u8(&text, 0);
		script_put(p, "dead/0.json", (const char *)text.data);
	}
	buf_fini(&text);
}

static void set_up(struct program *p)
{
	letter_cnt = 0;
	stops_asking = false;
	script_make_topic(p, "jobs", PARTITIONS);
	script_make_topic(p, "dead", 1);
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "other"));
	program_sleep(p, SETTLE_US);
}

static int say(struct program *p, struct fleet_broker *b, const char *text)
{
	int r = b ? program_open(p, b, "dead", "redrive", O_WRONLY) : -ENOTCONN;

	if (r)
		return r;
	r = program_write(p, text, strlen(text));
	program_close(p);
	return r;
}

static bool status_has(struct program *p, const char *text)
{
	struct fleet_broker *b = program_mount(p);
	struct buf status = {};
	bool has = b && !script_cat(p, b->idx, NODE_TOPICS, "dead/redrive", &status) &&
		   status.len && memmem(status.data, status.len, text, strlen(text));

	buf_fini(&status);
	if (!has)
		program_sleep(p, 20000);
	return has;
}

static void await_finish(struct program *p)
{
	UNTIL(p, status_has(p, "\"state\":\"finished\""));
}

/* Each partition must have exactly its dead letters from `first` to `end`, in order. */
static void check_sent(struct program *p, unsigned first, unsigned end)
{
	struct buf got = {}, wanted = {};

	for (unsigned k = 0; k < PARTITIONS; k++) {
		char path[16];

		snprintf(path, sizeof(path), "jobs/%u", k);
		buf_reset(&wanted);
		for (unsigned n = first; n < end; n++)
			if (n % PARTITIONS == k)
				buf_printf(&wanted, "%u\n", n);
		MUST(p, !script_cat(p, program_mount(p)->idx, NODE_TOPICS, path, &got));
		MUST(p, !word_compare(word_of_buf(&got), word_of_buf(&wanted)));
	}
	buf_fini(&got);
	buf_fini(&wanted);
}

static unsigned coordinator_of(struct simcluster *c)
{
	return c->cnt > 1 ? script_coordinator(c) : 0;
}

static const struct redrive_job *job_on(struct simcluster *c, unsigned i)
{
	const struct list *jobs = i < c->cnt && c->fleet.v[i].is_mounted
					  ? &c->fleet.v[i].m.fs->host->groups->redrive_jobs
					  : NULL;

	return jobs && !list_is_empty(jobs) ? LIST_ENTRY(jobs->next, struct redrive_job, link)
					    : NULL;
}

static bool is_in(struct simcluster *c, unsigned i, enum commit_state state)
{
	const struct redrive_job *j = job_on(c, i);

	return j && j->phase == PHASE_DECIDED && j->commit.state == state;
}

static bool is_healthy(struct simcluster *c)
{
	const struct metadata_topic *t;

	for (unsigned i = 0; i < c->cnt; i++)
		if (!c->fleet.v[i].is_mounted)
			return false;
	for (uint32_t i = 0; c->cnt > 1 && (t = metadata_topic_at(script_metadata(c), i)); i++)
		for (uint32_t k = 0; k < t->partition_cnt; k++)
			if (!t->partitions[k].leader ||
			    t->partitions[k].in_sync != (1U << t->partitions[k].replica_cnt) - 1)
				return false;
	return true;
}

/* The outcome does not matter, because the mount may be about to die. */
static void ask_once(struct program *p)
{
	say(p, &p->c->fleet.v[p->number], "start\n");
}

static void ask_often(struct program *p)
{
	char text[32];

	while (!stops_asking) {
		snprintf(text, sizeof(text), "start 0 %u\n",
			 letter_cnt - 1 - (unsigned)program_rnd(p, ROUND_LETTERS));
		say(p, program_mount(p), program_rnd(p, 200) ? text : "start\n");
		if (!program_rnd(p, 4))
			say(p, program_mount(p), "cancel\n");
		program_sleep(p, (int64_t)program_rnd(p, 10000));
	}
}

static void everybody_asks_at_once(struct program *p)
{
	add_letters(p, 1200);
	for (unsigned i = 0; i < 6; i++)
		simcluster_program(p->c, ask_once, i % p->c->cnt);
	await_finish(p);
	MUST(p, !say(p, program_mount(p), "start\n") && !say(p, program_mount(p), "start 0 7\n"));
	MUST(p, status_has(p, "\"id\":1,") && status_has(p, "\"total\":1200,\"sent\":1200,"));
	check_sent(p, 0, 1200);
}

static void the_coordinators_are_spread(struct program *p)
{
	MUST(p, !program_administer(p, "control", "spread\n"));
	UNTIL(p, metadata_is_spread(script_metadata(p->c)));
	program_sleep(p, 4LL * SETTLE_US);
	everybody_asks_at_once(p);
}

/* The command is sent once. The coordinator fails before and during the appends of a run's second
 * step, and during those of its first. */
static void crash_at_each_moment(struct program *p, bool loses_power)
{
	struct simcluster *c = p->c;

	for (unsigned i = 1; i < 4; i++) {
		const enum commit_state state = i < 2 ? COMMIT_DECIDING : COMMIT_APPENDING;
		const unsigned own = coordinator_of(c), sent_cnt = i % 2 * REDRIVE_ENTRIES_MAX;

		add_letters(p, 520);
		simcluster_program(c, ask_once, own);
		UNTIL(p, is_in(c, own, state) && job_on(c, own)->step.sent_cnt == sent_cnt);
		rules_restart(p, own, loses_power);
		UNTIL(p, is_healthy(c));
		await_finish(p);
		MUST(p, status_has(p, "\"total\":520,\"sent\":520,"));
	}
	check_sent(p, 0, letter_cnt);
}

static void it_survives_a_kill(struct program *p)
{
	crash_at_each_moment(p, false);
}

static void it_survives_a_power_loss(struct program *p)
{
	crash_at_each_moment(p, true);
}

/* Leaves a single broker with a durable decision, and with batches that are not synced. */
static void hold_batches(struct program *p)
{
	add_letters(p, 10);
	simdisk_hold_syncs_in(p->c->fleet.v[0].sim, "jobs-0");
	MUST(p, !say(p, program_mount(p), "start\n"));
	UNTIL(p, is_in(p->c, 0, COMMIT_APPENDED));
}

static void the_marks_wait_for_the_sync(struct program *p)
{
	hold_batches(p);
	program_sleep(p, SETTLE_US);
	MUST(p, status_has(p, "\"sent\":0,") && status_has(p, "\"offset\":0,"));
	MUST(p, program_remove(p, program_mount(p), NODE_GROUPS, "dead.redrive") == -EBUSY);
	MUST(p, say(p, program_mount(p), "start\n") == -EBUSY);
	simdisk_let_go(p->c->fleet.v[0].sim);
	await_finish(p);
	check_sent(p, 0, 10);
}

static void stored_batches_are_found(struct program *p)
{
	hold_batches(p);
	simdisk_let_go(p->c->fleet.v[0].sim);
	rules_restart(p, 0, false);
	await_finish(p);
	check_sent(p, 0, 10);
}

static void lost_batches_are_sent_again(struct program *p)
{
	hold_batches(p);
	simdisk_let_go(p->c->fleet.v[0].sim);
	rules_restart(p, 0, true);
	await_finish(p);
	check_sent(p, 0, 10);
}

static void it_stops_at_the_end_that_it_saw(struct program *p)
{
	hold_batches(p);
	add_letters(p, 10);
	simdisk_let_go(p->c->fleet.v[0].sim);
	rules_restart(p, 0, false);
	await_finish(p);
	check_sent(p, 0, 10);
}

/* The deposed coordinator keeps sending, and does not know that its first appends were stored. */
static void two_coordinators_send_it(struct program *p)
{
	struct simcluster *c = p->c;
	const unsigned own = coordinator_of(c);

	add_letters(p, 10);
	simcluster_program(c, ask_once, own);
	UNTIL(p, is_in(c, own, COMMIT_APPENDING));
	script_isolate(c, own, true);
	UNTIL(p, coordinator_of(c) < c->cnt && coordinator_of(c) != own);
	program_sleep(p, SETTLE_US);
	script_isolate(c, own, false);
	UNTIL(p, is_healthy(c));
	await_finish(p);
	program_sleep(p, 4LL * SETTLE_US);
	check_sent(p, 0, 10);
}

static void hold_decisions(struct program *p)
{
	const struct fleet_broker *b = &p->c->fleet.v[0];
	static char dir[40];

	snprintf(dir, sizeof(dir), "__consumer_offsets-%u",
		 be_group_find(b->m.fs->host, "dead.redrive")->hash %
			 host_topic_find(b->m.fs->host, "__consumer_offsets")->part_cnt);
	simdisk_hold_syncs_in(b->sim, dir);
}

/* Some dead letters are deleted between the decision and the append. */
static void deleted_letters_do_not_stop_it(struct program *p)
{
	struct simdisk *disk = p->c->fleet.v[0].sim;

	MUST(p, !program_config(p, program_mount(p), "jobs", "min.insync.replicas=2\n"));
	add_letters(p, 10);
	MUST(p, !say(p, program_mount(p), "start\n"));
	UNTIL(p, status_has(p, "\"state\":\"waiting\""));
	hold_decisions(p);
	MUST(p, !program_config(p, program_mount(p), "jobs", "min.insync.replicas=1\n"));
	UNTIL(p, is_in(p->c, 0, COMMIT_DECIDING));
	MUST(p, !program_administer(p, "control", "delete-records dead 0 4\n"));
	check_sent(p, 0, 0);
	simdisk_let_go(disk);
	UNTIL(p, status_has(p, "\"total\":10,\"sent\":6,\"error\":\"dead letters were deleted"));
	check_sent(p, 4, 10);
}

/* The target stops accepting records between the decision and the append. */
static void a_rejected_batch_stays_unmarked(struct program *p)
{
	struct simdisk *disk = p->c->fleet.v[0].sim;

	add_letters(p, 10);
	MUST(p, !say(p, program_mount(p), "start 0 0\n"));
	hold_decisions(p);
	simcluster_program(p->c, ask_once, 0);
	UNTIL(p, is_in(p->c, 0, COMMIT_DECIDING));
	MUST(p, !program_config(p, program_mount(p), "jobs", "min.insync.replicas=2\n"));
	simdisk_let_go(disk);
	UNTIL(p, status_has(p, "\"state\":\"waiting\"") && !is_in(p->c, 0, COMMIT_APPENDING));
	MUST(p, !say(p, program_mount(p), "cancel\n"));
	rules_restart(p, 0, true);
	UNTIL(p, status_has(p, "\"state\":\"canceled\""));
	MUST(p, !program_config(p, program_mount(p), "jobs", "min.insync.replicas=1\n"));
	check_sent(p, 0, 1);
	MUST(p, !say(p, program_mount(p), "start\n"));
	await_finish(p);
	check_sent(p, 0, 10);
}

static void check_each_once(struct program *p)
{
	static uint8_t cnts[ROUNDS_MAX * ROUND_LETTERS];
	struct buf got = {};

	memset(cnts, 0, sizeof(cnts));
	MUST(p, !script_cat(p, program_mount(p)->idx, NODE_TOPICS, "jobs/all", &got));
	buf_put_u8(&got, 0);
	for (char *at = (char *)got.data; *at; at++) {
		const unsigned long n = strtoul(at, &at, 10);

		MUST(p, n < letter_cnt && !cnts[n]++);
	}
	for (unsigned n = 0; n < letter_cnt; n++)
		MUST(p, cnts[n]);
	buf_fini(&got);
}

/* Single records and cancellations keep runs starting while the faults last. */
static void it_survives_random_faults(struct program *p)
{
	struct simcluster *c = p->c;
	struct program *askers[2];
	char done[48];

	for (unsigned round = 0; round < (getenv("TOPICFS_LONG") ? ROUNDS_MAX : 3); round++) {
		add_letters(p, ROUND_LETTERS);
		stops_asking = false;
		for (unsigned i = 0; i < ARRAY_CNT(askers); i++)
			askers[i] = simcluster_program(c, ask_often, 0);
		simfaults_inject(p, 3000000, false);
		simcluster_heal(c);
		stops_asking = true;
		UNTIL(p, askers[0]->is_done && askers[1]->is_done && is_healthy(c));
	}
	snprintf(done, sizeof(done), "\"offset\":%u,", letter_cnt);
	UNTIL(p, (say(p, program_mount(p), "start\n"), status_has(p, done)));
	program_sleep(p, 4LL * SETTLE_US);
	check_each_once(p);
}

static const struct script all[] = {
	RULE(everybody_asks_at_once, 1),	  RULE(everybody_asks_at_once, 5),
	RULE(the_coordinators_are_spread, 3),	  RULE(it_survives_a_kill, 3),
	RULE(it_survives_a_power_loss, 3),	  RULE(the_marks_wait_for_the_sync, 1),
	RULE(stored_batches_are_found, 1),	  RULE(lost_batches_are_sent_again, 1),
	RULE(it_stops_at_the_end_that_it_saw, 1), RULE(two_coordinators_send_it, 3),
	RULE(deleted_letters_do_not_stop_it, 1),  RULE(a_rejected_batch_stays_unmarked, 1),
	RULE(it_survives_random_faults, 3),	  RULE(it_survives_random_faults, 5),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
