/* Checks what fsync and resumable producers report after a failover that their mount survived. */
#include "tests/sim/rules/simrules.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define TOPIC "synced"
/* The last brokers have the replicas, and the program uses the mount of the one before them. */
#define HOST_CNT(p) ((p)->c->cnt / 2)
#define FIRST_HOST(p) ((p)->c->cnt - HOST_CNT(p))

static void write_line(struct program *p)
{
	MUST(p, !program_write(p, "line\n", 5));
}

static int64_t log_end(struct program *p)
{
	return script_end_of(p->c, TOPIC, 0, FIRST_HOST(p));
}

static void open_file(struct program *p, const char *path)
{
	MUST(p,
	     !program_open_at(p, &p->c->fleet.v[FIRST_HOST(p) - 1], NODE_TOPICS, path, O_WRONLY));
}

static void set_up(struct program *p)
{
	char line[64];

	program_stop_syncing(p);
	script_make_topic(p, TOPIC, 1);
	snprintf(line, sizeof(line), "min.insync.replicas=1\nreplication.factor=%u\n", HOST_CNT(p));
	script_put(p, TOPIC "/config", line);
	snprintf(line, sizeof(line), "reassign " TOPIC " 0 %s\n", HOST_CNT(p) > 1 ? "4,5" : "3");
	MUST(p, !program_administer(p, "control", line));
	for (unsigned i = 0; i < p->c->cnt; i++)
		UNTIL(p, script_copy(p->c, TOPIC, 0, i) == (i < FIRST_HOST(p) ? NO_COPY : IN_SYNC));
	program_sleep(p, SETTLE_US);
	open_file(p, TOPIC "/0");
	write_line(p);
	MUST(p, !program_fsync(p));
	write_line(p);
}

static void restart_hosts(struct program *p, bool lose_power)
{
	for (unsigned i = FIRST_HOST(p); i < p->c->cnt; i++)
		simcluster_kill(p->c, i, lose_power);
	for (unsigned i = FIRST_HOST(p); i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	program_sleep(p, SETTLE_US);
	for (unsigned i = FIRST_HOST(p); i < p->c->cnt; i++)
		UNTIL(p, p->c->fleet.v[i].is_mounted && script_copy(p->c, TOPIC, 0, i) == IN_SYNC);
	program_sleep(p, SETTLE_US);
}

static void a_loss_is_reported_once(struct program *p)
{
	restart_hosts(p, true);
	MUST(p, log_end(p) == 1);
	MUST(p, program_fsync(p) == -EIO);
	write_line(p);
	MUST(p, !program_fsync(p));
}

static void later_writes_and_failovers_hide_no_loss(struct program *p)
{
	restart_hosts(p, true);
	write_line(p);
	restart_hosts(p, false);
	write_line(p);
	MUST(p, log_end(p) == 3);
	MUST(p, program_fsync(p) == -EIO);
}

/* The partition becomes dormant on the writer's broker in the meantime. */
static void a_file_that_is_opened_later_reports_the_loss(struct program *p)
{
	program_close(p);
	restart_hosts(p, true);
	program_sleep(p, 30000000);
	open_file(p, TOPIC "/all");
	MUST(p, program_fsync(p) == -EIO);
}

static void a_failover_without_a_loss_is_no_error(struct program *p)
{
	restart_hosts(p, false);
	write_line(p);
	MUST(p, !program_fsync(p));
	restart_hosts(p, true);
	MUST(p, !program_fsync(p));
	MUST(p, log_end(p) == 3);
}

static void delete_first_records(struct program *p)
{
	write_line(p);
	write_line(p);
	program_close(p);
	MUST(p, !program_administer(p, "control", "delete-records " TOPIC " 0 3\n"));
	open_file(p, TOPIC "/0");
}

static void a_deletion_hides_no_loss(struct program *p)
{
	restart_hosts(p, true);
	delete_first_records(p);
	MUST(p, program_fsync(p) == -EIO);
	MUST(p, !program_fsync(p));
}

static void a_deletion_after_a_clean_election_is_no_error(struct program *p)
{
	simcluster_kill(p->c, script_leader(p->c, TOPIC, 0), true);
	delete_first_records(p);
	MUST(p, !program_fsync(p));
}

static void write_undelivered(struct program *p, int64_t outage_us)
{
	MUST(p, !program_tell(p, NODE_TOPICS, TOPIC "/config", "acks=0\n"));
	simcluster_kill(p->c, FIRST_HOST(p), false);
	write_line(p);
	program_sleep(p, outage_us);
	script_start(p, FIRST_HOST(p));
	program_sleep(p, SETTLE_US);
}

static void a_write_that_reached_no_leader_is_reported(struct program *p)
{
	write_undelivered(p, 35000000);
	MUST(p, log_end(p) == 2);
	MUST(p, program_fsync(p) == -EIO);
	MUST(p, !program_fsync(p));
}

static void a_delayed_write_is_no_error(struct program *p)
{
	write_undelivered(p, 1000);
	MUST(p, !program_fsync(p));
	MUST(p, log_end(p) == 3);
}

/* ---- Resumable producers ---- */

static unsigned coordinator(struct program *p)
{
	return script_leader(p->c, "__transaction_state", 0);
}

static int ship(struct program *p, uint64_t line)
{
	return program_write_at(p, "ship\n", 5, line * 5);
}

/* Leaves one synced line and one unsynced line. The coordinator is not one of the hosts. */
static void begin_shipping(struct program *p)
{
	program_close(p);
	open_file(p, TOPIC "/producers/p");
	MUST(p, ship(p, 0) == 5);
	MUST(p, coordinator(p) < FIRST_HOST(p) && coordinator(p) != p->b->idx);
	MUST(p, !program_fsync(p));
	MUST(p, ship(p, 1) == 5);
	/* The coordinator stores its checkpoint meanwhile. */
	program_sleep(p, 2LL * SETTLE_US);
}

static void resume_at_second_line(struct program *p)
{
	int64_t end = log_end(p);

	MUST(p, program_size(p) == 5);
	MUST(p, program_fsync(p) == -EIO);
	MUST(p, ship(p, 1) == 5 && !program_fsync(p));
	MUST(p, log_end(p) == end + 1);
}

static void a_producer_resumes_before_a_loss(struct program *p)
{
	begin_shipping(p);
	restart_hosts(p, true);
	MUST(p, log_end(p) == 3);
	resume_at_second_line(p);
}

static void a_new_coordinator_finds_reused_offsets(struct program *p)
{
	begin_shipping(p);
	restart_hosts(p, true);
	MUST(p, !program_tell(p, NODE_TOPICS, TOPIC "/0", "other\nother\n"));
	MUST(p, log_end(p) == 5);
	rules_restart(p, coordinator(p), false);
	program_sleep(p, SETTLE_US);
	resume_at_second_line(p);
}

static void ship_json(struct program *p, uint64_t line)
{
	MUST(p, program_write_at(p, "{\"value\":\"a\"}\n", 14, line * 14) == 14);
}

/* Leaves an unsynced line, and then restarts the hosts and the coordinator. */
static void fail_over_json(struct program *p, bool loses_power)
{
	program_close(p);
	open_file(p, TOPIC "/producers/p.json");
	ship_json(p, 0);
	MUST(p, coordinator(p) < FIRST_HOST(p) && coordinator(p) != p->b->idx);
	MUST(p, !program_fsync(p));
	ship_json(p, 1);
	program_sleep(p, 2LL * SETTLE_US);
	restart_hosts(p, loses_power);
	MUST(p, log_end(p) == 4 - loses_power);
	rules_restart(p, coordinator(p), false);
	program_sleep(p, SETTLE_US);
}

static void a_new_coordinator_reports_lost_json_lines(struct program *p)
{
	fail_over_json(p, true);
	ship_json(p, 2);
	MUST(p, program_fsync(p) == -EIO);
	MUST(p, !program_fsync(p));
	program_sleep(p, 2LL * SETTLE_US);
	rules_restart(p, coordinator(p), false);
	MUST(p, !program_fsync(p));
}

static void json_lines_that_survive_are_no_error(struct program *p)
{
	fail_over_json(p, false);
	MUST(p, !program_fsync(p));
}

static void interrupt_hosts(struct program *p)
{
	for (unsigned i = FIRST_HOST(p); i < p->c->cnt; i++)
		script_isolate(p->c, i, true);
	program_sleep(p, 50000);
	for (unsigned i = FIRST_HOST(p); i < p->c->cnt; i++)
		script_isolate(p->c, i, false);
	restart_hosts(p, p->number);
}

static int ship_across_failover(struct program *p, bool loses_power)
{
	const struct program *fault;
	int r;

	begin_shipping(p);
	fault = simcluster_program(p->c, interrupt_hosts, loses_power);
	program_sleep(p, 10000);
	r = ship(p, 2);
	UNTIL(p, fault->is_done);
	return r;
}

static void a_write_in_flight_leaves_no_gap(struct program *p)
{
	MUST(p, ship_across_failover(p, true) == -EINVAL);
	resume_at_second_line(p);
}

static void a_write_in_flight_survives_a_failover(struct program *p)
{
	MUST(p, ship_across_failover(p, false) == 5);
	MUST(p, !program_fsync(p) && program_size(p) == 15 && log_end(p) == 5);
}

static const struct script all[] = {
	RULE(a_loss_is_reported_once, 3),
	RULE(a_loss_is_reported_once, 5),
	RULE(later_writes_and_failovers_hide_no_loss, 5),
	RULE(a_file_that_is_opened_later_reports_the_loss, 3),
	RULE(a_failover_without_a_loss_is_no_error, 5),
	RULE(a_deletion_hides_no_loss, 5),
	RULE(a_deletion_after_a_clean_election_is_no_error, 5),
	RULE(a_write_that_reached_no_leader_is_reported, 3),
	RULE(a_delayed_write_is_no_error, 3),
	RULE(a_producer_resumes_before_a_loss, 5),
	RULE(a_new_coordinator_finds_reused_offsets, 5),
	RULE(a_new_coordinator_reports_lost_json_lines, 5),
	RULE(json_lines_that_survive_are_no_error, 5),
	RULE(a_write_in_flight_leaves_no_gap, 5),
	RULE(a_write_in_flight_survives_a_failover, 5),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
