/* Scripts that check what an fsync reports after a failover that its mount has survived. */
#include "tests/sim/rules/simrules.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define TOPIC "synced"
/* The first HOST_CNT brokers have the replicas, and the program uses the mount of the last. */
#define HOST_CNT(p) ((p)->c->cnt / 2)

static void write_line(struct program *p)
{
	MUST(p, !program_write(p, "line\n", 5));
}

static int64_t log_end(struct program *p)
{
	return script_end_of(p->c, TOPIC, 0, 0);
}

static void open_file(struct program *p, const char *path)
{
	MUST(p, !program_open_at(p, &p->c->fleet.v[p->c->cnt - 1], NODE_TOPICS, path, O_WRONLY));
}

static void set_up(struct program *p)
{
	char line[64];

	script_make_topic(p, TOPIC, 1);
	snprintf(line, sizeof(line), "min.insync.replicas=1\nreplication.factor=%u\n", HOST_CNT(p));
	script_put(p, TOPIC "/config", line);
	snprintf(line, sizeof(line), "reassign " TOPIC " 0 %s\n", HOST_CNT(p) > 1 ? "1,2" : "1");
	MUST(p, !program_administer(p, "control", line));
	for (unsigned i = 0; i < p->c->cnt; i++)
		UNTIL(p, script_copy(p->c, TOPIC, 0, i) == (i < HOST_CNT(p) ? IN_SYNC : NO_COPY));
	program_sleep(p, SETTLE_US);
	open_file(p, TOPIC "/0");
	write_line(p);
	MUST(p, !program_fsync(p));
	write_line(p);
}

static void restart_hosts(struct program *p, bool lose_power)
{
	for (unsigned i = 0; i < HOST_CNT(p); i++)
		simcluster_kill(p->c, i, lose_power);
	for (unsigned i = 0; i < HOST_CNT(p); i++)
		simcluster_start(p->c, i);
	program_sleep(p, SETTLE_US);
	for (unsigned i = 0; i < HOST_CNT(p); i++)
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

static const struct script all[] = {
	RULE(a_loss_is_reported_once, 3),
	RULE(a_loss_is_reported_once, 5),
	RULE(later_writes_and_failovers_hide_no_loss, 5),
	RULE(a_file_that_is_opened_later_reports_the_loss, 3),
	RULE(a_failover_without_a_loss_is_no_error, 5),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
