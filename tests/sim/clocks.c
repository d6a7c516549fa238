/*
 * One broker of three has a wrong wall clock, and no record or committed offset may expire early.
 * Each broker takes its turn, so the wrong clock is that of a leader, a follower, a coordinator and
 * the writer's mount.
 *
 *   clocks NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

#include "daemon/cluster/cluster_impl.h"

#include <stdio.h>

#define MINUTE_US 60000000LL
#define MONTH_US (30LL * 24 * 60 * MINUTE_US)
#define BROKERS 3U

static const struct plog *log_of(struct simcluster *c, const char *topic, unsigned part, unsigned i)
{
	const struct cluster *cl = simnet_owner(c->fleet.net, i);
	const struct be_topic *t = cl ? host_topic_find(cl->host, topic) : NULL;

	return t && part < t->part_cnt ? t->parts[part]->log : NULL;
}

/* Whether every replica has exactly the records from start to 1. */
static bool starts_at(struct simcluster *c, const char *topic, int64_t start)
{
	for (unsigned n = 0; n < BROKERS * BROKERS; n++) {
		const struct plog *log = log_of(c, topic, n / BROKERS, n % BROKERS);

		if (!log || log->start_offset != start || log->next_offset != 1)
			return false;
	}
	return true;
}

static void restart(struct program *p, unsigned i)
{
	simcluster_kill(p->c, i, false);
	p->c->fleet.v[i].options.config.retention_check_ms = 100;
	p->c->fleet.v[i].options.config.offsets_retention_minutes = 1;
	p->c->fleet.v[i].options.config.offsets_retention_check_ms = 100;
	script_start(p, i);
	program_sleep(p, 1000000);
}

static void put(struct program *p, const char *topic, const char *file, const char *text)
{
	char path[64];

	snprintf(path, sizeof(path), "%s/%s", topic, file);
	script_put(p, path, text);
}

static void check_retention(struct program *p, unsigned turn)
{
	char topic[16];

	snprintf(topic, sizeof(topic), "aged%u", turn);
	script_make_topic(p, topic, BROKERS);
	put(p, topic, "config", "retention.ms=5000\n");
	if (turn % 2)
		put(p, topic, "config", "message.timestamp.type=LogAppendTime\n");
	for (unsigned part = 0; part < BROKERS; part++)
		put(p, topic, (char[]){ (char)('0' + part), '\0' }, "precious\n");
	UNTIL(p, starts_at(p->c, topic, 0));
	program_sleep(p, 4000000);
	MUST(p, starts_at(p->c, topic, 0));
	/* Retention still works, unless the leader has stamped a later time. After its own turn, a
	 * broker may hold back expiry for an hour. */
	for (unsigned part = 0; turn < BROKERS - 1 && part < BROKERS; part++)
		UNTIL(p, p->c->fleet.v[script_leader(p->c, topic, part)].m.ahead_us > 0 ||
				 log_of(p->c, topic, part, BROKERS - 1)->start_offset == 1);
}

static void take_turns(struct program *p, int64_t wrong_us, bool is_at_startup)
{
	for (unsigned i = 0; i < BROKERS; i++)
		restart(p, i);
	for (unsigned i = 0; i < BROKERS; i++) {
		p->c->fleet.v[i].m.ahead_us = wrong_us;
		if (is_at_startup)
			restart(p, i);
		check_retention(p, i);
		p->c->fleet.v[i].m.ahead_us = 0;
		program_sleep(p, 4000000);
	}
}

static void clock_jumps_back(struct program *p)
{
	take_turns(p, -MONTH_US, false);
}

static void clock_jumps_forward(struct program *p)
{
	take_turns(p, MONTH_US, false);
}

static void clock_is_behind_at_startup(struct program *p)
{
	take_turns(p, -MONTH_US, true);
}

/* A broker cannot tell such a small error from its own downtime. */
static void clock_is_ahead_at_startup(struct program *p)
{
	take_turns(p, 30 * MINUTE_US, true);
}

/* Whether the object store has exactly the records from start to 1 of each partition. */
static bool is_tiered_from(struct simcluster *c, int64_t start)
{
	const struct metadata_topic *mt = metadata_find_topic(script_metadata(c), "tiered");

	for (unsigned part = 0; part < BROKERS; part++)
		if (!mt->remote || mt->remote[part].extent.start != start ||
		    mt->remote[part].extent.end != 1)
			return false;
	return true;
}

/* Each broker leads one partition, so one turn is enough. */
static void check_tiered(struct program *p, int64_t wrong_us)
{
	unsigned wrong;

	fleet_use_store(&p->c->fleet);
	for (unsigned i = 0; i < BROKERS; i++)
		restart(p, i);
	UNTIL(p, simcluster_is_whole(p->c));
	script_make_topic(p, "tiered", BROKERS);
	put(p, "tiered", "config",
	    "remote.storage.enable=true\nremote.upload.interval.ms=200\nretention.ms=10000\n");
	wrong = script_leader(p->c, "tiered", 0);
	/* A clock that is behind is wrong during the writes. One that is ahead would stamp the
	 * records, which then stay for a month, so it jumps after the writes. */
	p->c->fleet.v[wrong].m.ahead_us = MIN(wrong_us, 0);
	for (unsigned part = 0; part < BROKERS; part++)
		put(p, "tiered", (char[]){ (char)('0' + part), '\0' }, "precious\n");
	UNTIL(p, is_tiered_from(p->c, 0));
	p->c->fleet.v[wrong].m.ahead_us = wrong_us;
	WHILE_MS(p, 3000, is_tiered_from(p->c, 0));
	/* The next leader judges the timestamps by a right clock. */
	simcluster_kill(p->c, wrong, false);
	WHILE_MS(p, 4000, is_tiered_from(p->c, 0));
	UNTIL(p, is_tiered_from(p->c, 1));
	p->c->fleet.v[wrong].m.ahead_us = 0;
	script_start(p, wrong);
}

static void tiered_records_outlast_a_clock_that_is_behind(struct program *p)
{
	check_tiered(p, -MONTH_US);
}

static void tiered_records_outlast_a_clock_that_is_ahead(struct program *p)
{
	check_tiered(p, MONTH_US);
}

static bool has_offset(struct program *p)
{
	char text[32];

	return !program_look(p, NODE_GROUPS, "g/offsets/in/0", 0, text, sizeof(text)) &&
	       !strcmp(text, "1\n");
}

static void make_group(struct program *p)
{
	for (unsigned i = 0; i < BROKERS; i++)
		restart(p, i);
	UNTIL(p, simcluster_is_whole(p->c));
	script_make_topic(p, "in", 1);
	put(p, "in", "0", "record\n");
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	UNTIL(p, script_coordinator(p->c) < BROKERS);
}

/* Deletes the record at the committed offset, so that the offset can expire. */
static void pass_offset(struct program *p)
{
	put(p, "in", "0", "second\n");
	UNTIL(p, !program_administer(p, "control", "delete-records in 0 2\n"));
}

static void offsets_expire_unless_the_group_keeps_them(struct program *p)
{
	make_group(p);
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "offsets.expire=false\n"));
	UNTIL(p, program_tell(p, NODE_GROUPS, "g/seek", "in 0 1\n") >= 0);
	/* No setting accepts this value. */
	for (unsigned i = 0; i < BROKERS; i++) {
		struct host *host = p->c->fleet.v[i].m.fs->host;

		host->config.offsets_retention_minutes = 0;
	}
	program_sleep(p, 5000000);
	MUST(p, has_offset(p));
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "offsets.expire=\n"));
	/* The offset also stays while the log still has it. */
	program_sleep(p, 5000000);
	MUST(p, has_offset(p));
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "offsets.expire=false\n"));
	pass_offset(p);
	program_sleep(p, 5000000);
	MUST(p, has_offset(p));
	MUST(p, !program_tell(p, NODE_GROUPS, "g/config", "offsets.expire=\n"));
	UNTIL(p, !has_offset(p));
}

/* The coordinator's clock is behind during the commit, and later ahead. */
static void offsets_outlast_a_wrong_clock(struct program *p)
{
	int64_t *ahead_us;

	make_group(p);
	ahead_us = &p->c->fleet.v[script_coordinator(p->c)].m.ahead_us;
	*ahead_us = -MONTH_US;
	UNTIL(p, program_tell(p, NODE_GROUPS, "g/seek", "in 0 1\n") >= 0);
	pass_offset(p);
	program_sleep(p, 4000000);
	*ahead_us = 0;
	program_sleep(p, 4000000);
	MUST(p, has_offset(p));
	*ahead_us = MONTH_US;
	program_sleep(p, 10000000);
	MUST(p, has_offset(p));
	*ahead_us = 0;
}

int main(int argc, char **argv)
{
	static const struct script all[] = {
		{ "clock_jumps_back", clock_jumps_back, BROKERS },
		{ "clock_jumps_forward", clock_jumps_forward, BROKERS },
		{ "clock_is_behind_at_startup", clock_is_behind_at_startup, BROKERS },
		{ "clock_is_ahead_at_startup", clock_is_ahead_at_startup, BROKERS },
		{ "tiered_records_outlast_a_clock_that_is_behind",
		  tiered_records_outlast_a_clock_that_is_behind, BROKERS },
		{ "tiered_records_outlast_a_clock_that_is_ahead",
		  tiered_records_outlast_a_clock_that_is_ahead, BROKERS },
		{ "offsets_outlast_a_wrong_clock", offsets_outlast_a_wrong_clock, BROKERS },
		{ "offsets_expire_unless_the_group_keeps_them",
		  offsets_expire_unless_the_group_keeps_them, BROKERS },
	};

	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
