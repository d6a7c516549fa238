#include "tests/sim/rules/simrules.h"

#include "daemon/core/host.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define SCRIPT_MAX_US 180000000

static bool prints;
static void (*prepare)(struct program *p);
static const struct script *current;

const struct plog *rules_log(const struct program *p, const char *topic, unsigned i)
{
	return host_topic_find(p->c->fleet.v[i].m.fs->host, topic)->parts[0]->log;
}

void rules_restart(struct program *p, unsigned i, bool loses_power)
{
	simcluster_kill(p->c, i, loses_power);
	simcluster_start(p->c, i);
	UNTIL(p, p->c->fleet.v[i].is_mounted);
}

static void start_broker(struct simcluster *c, unsigned i)
{
	struct fleet_broker *b = &c->fleet.v[i];

	if (c->cnt == 1)
		b->options.listen = b->options.cluster = "";
	b->options.config.session_timeout_ms = SCRIPT_SESSION_MS;
	b->options.config.retention_check_ms = 20;
	b->options.config.snapshot_interval_ms = 50;
	b->options.config.snapshot_retention_ms = 50;
	/* Without a journal, the syncs of different logs are independent. */
	simdisk_refuse_direct(b->sim, true);
	simdisk_set_fate(b->sim, SIMDISK_LOSE);
	simcluster_start(c, i);
}

static void run_script(struct program *p)
{
	prepare(p);
	current->fn(p);
}

static void play(void **state)
{
	struct simcluster *c = test_calloc(1, sizeof(*c));

	current = *state;
	simcluster_init(c, 1, current->brokers, prints);
	fleet_use_store(&c->fleet);
	for (unsigned i = 0; i < c->cnt; i++)
		start_broker(c, i);
	simcluster_must(c, simcluster_are_mounted, "a broker does not start");
	simcluster_program(c, run_script, 0);
	if (!simcluster_run(c, SCRIPT_MAX_US, simcluster_is_idle))
		simcluster_fail(c, "a script does not end");
	for (unsigned i = 0; i < c->cnt; i++)
		if (c->fleet.v[i].is_up)
			simcluster_kill(c, i, false);
	simcluster_fini(c);
	test_free(c);
}

int rules_main(int argc, char **argv, const struct script *all, unsigned cnt,
	       void (*set_up)(struct program *p))
{
	struct CMUnitTest *tests = calloc(cnt, sizeof(*tests));
	int r;

	if (!tests)
		return 1;
	for (unsigned i = 0; i < cnt; i++)
		tests[i] = (struct CMUnitTest){ .name = all[i].name,
						.test_func = play,
						.initial_state = (void *)(uintptr_t)&all[i] };
	prepare = set_up;
	prints = argc > 1;
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (prints)
		cmocka_set_test_filter(argv[1]);
	r = _cmocka_run_group_tests("rules", tests, cnt, NULL, NULL);
	free(tests);
	return r;
}
