/* Checks when key.ttl.ms appends a tombstone, and that it never removes a newer value. */
#include "tests/sim/rules/simrules.h"

#include "store/log/plog.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define TOPIC "t"
#define TTL_US 8000000
/* An interval between marks, and a retry. */
#define LATE_US 1500000

static unsigned leader(struct program *p)
{
	return p->c->cnt == 1 ? 0 : script_leader(p->c, TOPIC, 0);
}

static int64_t end_on(struct program *p, unsigned i)
{
	const struct plog *log = rules_log(p, TOPIC, i);

	return log ? log->next_offset : -1;
}

static int64_t end(struct program *p)
{
	return end_on(p, leader(p));
}

static void sleep_until(struct program *p, int64_t us)
{
	MUST(p, p->c->fleet.now_us < us);
	program_sleep(p, us - p->c->fleet.now_us);
}

static bool has_value(struct program *p, const char *key)
{
	struct buf value = {};
	char path[40];
	int r;

	snprintf(path, sizeof(path), TOPIC "/keys/%s/value", key);
	r = script_cat(p, leader(p), NODE_TOPICS, path, &value);
	buf_fini(&value);
	MUST(p, !r || r == -ENOENT);
	return !r;
}

static void set_up(struct program *p)
{
	MUST(p, !program_administer(p, "control",
				    "create " TOPIC " key.index=true key.ttl.ms=8000\n"));
}

static void only_silent_keys_expire(struct program *p)
{
	const int64_t began_us = p->c->fleet.now_us;

	script_put(p, TOPIC "/0.json",
		   "{\"key\":\"old\",\"timestamp\":1000,\"value\":\"v\"}\n"
		   "{\"key\":\"busy\",\"value\":\"v\"}\n"
		   "{\"key\":\"deleted\",\"value\":\"v\"}\n"
		   "{\"key\":\"deleted\",\"value\":null}\n"
		   "{\"value\":\"no key\"}\n");
	sleep_until(p, began_us + TTL_US / 2);
	script_put(p, TOPIC "/keys/busy/all", "again\n");
	sleep_until(p, began_us + TTL_US);
	MUST(p, end(p) == 6);
	sleep_until(p, began_us + TTL_US + LATE_US);
	MUST(p, end(p) == 7 && !has_value(p, "old") && has_value(p, "busy"));
	sleep_until(p, began_us + 3 * TTL_US);
	MUST(p, end(p) == 8 && !has_value(p, "busy"));
}

static void many_keys_expire_once(struct program *p)
{
	const int64_t began_us = p->c->fleet.now_us;
	struct buf text = {};

	for (unsigned i = 0; i < 1500; i++)
		buf_printf(&text, "{\"key\":\"%u\",\"value\":\"v\"}\n", i % 1000);
	buf_put_u8(&text, 0);
	script_put(p, TOPIC "/0.json", (const char *)text.data);
	buf_fini(&text);
	sleep_until(p, began_us + TTL_US + LATE_US);
	MUST(p, end(p) == 2500);
	rules_restart(p, leader(p), true);
	program_sleep(p, TTL_US + LATE_US);
	MUST(p, end(p) == 2500);
}

/* Returns how long the partition was without a leader, at most. */
static int64_t restart_all(struct program *p, int64_t down_us)
{
	const int64_t began_us = p->c->fleet.now_us;

	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_kill(p->c, i, false);
	program_sleep(p, down_us);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	for (unsigned i = 0; i < p->c->cnt; i++)
		UNTIL(p, p->c->fleet.v[i].is_mounted);
	UNTIL(p, leader(p) < p->c->cnt);
	script_put(p, TOPIC "/0", "served\n");
	return p->c->fleet.now_us - began_us;
}

static void an_outage_does_not_count(struct program *p)
{
	const int64_t began_us = p->c->fleet.now_us;
	int64_t outage_us;

	script_put(p, TOPIC "/keys/k/all", "v\n");
	sleep_until(p, began_us + TTL_US / 4);
	outage_us = restart_all(p, TTL_US / 2);
	sleep_until(p, began_us + TTL_US + TTL_US / 2);
	MUST(p, has_value(p, "k"));
	sleep_until(p, began_us + TTL_US + outage_us + LATE_US);
	MUST(p, !has_value(p, "k"));
}

static void outages_add_at_most_one_ttl(struct program *p)
{
	const int64_t began_us = p->c->fleet.now_us;

	script_put(p, TOPIC "/keys/k/all", "v\n");
	for (unsigned i = 0; i < 2; i++) {
		program_sleep(p, TTL_US / 8);
		restart_all(p, TTL_US * 3 / 4);
	}
	sleep_until(p, began_us + 2 * TTL_US);
	MUST(p, has_value(p, "k"));
	sleep_until(p, began_us + 2 * TTL_US + LATE_US);
	MUST(p, !has_value(p, "k"));
}

static void a_failover_keeps_the_age(struct program *p)
{
	const int64_t began_us = p->c->fleet.now_us;
	const unsigned old = leader(p);
	int64_t outage_us;

	script_put(p, TOPIC "/keys/k/all", "v\n");
	sleep_until(p, began_us + TTL_US / 2);
	simcluster_kill(p->c, old, true);
	UNTIL(p, leader(p) != old && leader(p) < p->c->cnt);
	outage_us = p->c->fleet.now_us - began_us - TTL_US / 2;
	sleep_until(p, began_us + TTL_US + MAX(outage_us - 500000, 0));
	MUST(p, end(p) == 1);
	sleep_until(p, began_us + TTL_US + outage_us + LATE_US);
	MUST(p, end(p) == 2);
}

static void put_on(struct program *p, unsigned mount)
{
	MUST(p, !program_open(p, &p->c->fleet.v[mount], TOPIC, "keys/k/all", O_WRONLY));
	MUST(p, !program_write(p, "new\n", 4));
	program_close(p);
}

static void put_on_leader(struct program *p)
{
	put_on(p, leader(p));
}

/* The newer value is in the leader's log when the key's time ends, but is not committed. */
static void an_uncommitted_value_stays(struct program *p)
{
	const int64_t began_us = p->c->fleet.now_us;
	const unsigned a = leader(p), slow = script_another(p->c, a, a);

	script_put(p, TOPIC "/keys/k/all", "v\n");
	sleep_until(p, began_us + TTL_US);
	script_cut(p->c, a, slow, true);
	simcluster_program(p->c, put_on_leader, 0);
	program_sleep(p, 500000);
	MUST(p, end(p) == 2);
	script_cut(p->c, a, slow, false);
	program_sleep(p, TTL_US / 2);
	MUST(p, end(p) == 2 && has_value(p, "k"));
}

static void a_deposed_leader_removes_nothing(struct program *p)
{
	const int64_t began_us = p->c->fleet.now_us;
	const unsigned old = leader(p);

	script_put(p, TOPIC "/keys/k/all", "v\n");
	sleep_until(p, began_us + TTL_US * 3 / 4);
	script_isolate(p->c, old, true);
	UNTIL(p, leader(p) != old && leader(p) < p->c->cnt);
	put_on_leader(p);
	sleep_until(p, began_us + TTL_US + LATE_US);
	script_isolate(p->c, old, false);
	UNTIL(p, script_copy(p->c, TOPIC, 0, old) == IN_SYNC);
	MUST(p, end(p) == 2 && has_value(p, "k"));
	sleep_until(p, began_us + 3 * TTL_US);
	MUST(p, end(p) == 3 && !has_value(p, "k"));
}

static void the_setting_needs_an_index(struct program *p)
{
	struct fleet_broker *b = program_mount(p);

	MUST(p, program_administer(p, "control", "create u key.ttl.ms=1\n") == -EINVAL);
	MUST(p, program_config(p, b, TOPIC, "key.index=false\n") == -EINVAL);
	script_put(p, TOPIC "/keys/k/all", "v\n");
	MUST(p, !program_config(p, b, TOPIC, "key.ttl.ms=-1\n"));
	program_sleep(p, TTL_US + LATE_US);
	MUST(p, end(p) == 1);
}

static const struct script all[] = {
	RULE(only_silent_keys_expire, 1),     RULE(only_silent_keys_expire, 3),
	RULE(many_keys_expire_once, 1),	      RULE(many_keys_expire_once, 3),
	RULE(an_outage_does_not_count, 1),    RULE(an_outage_does_not_count, 3),
	RULE(outages_add_at_most_one_ttl, 1), RULE(a_failover_keeps_the_age, 3),
	RULE(an_uncommitted_value_stays, 3),  RULE(a_deposed_leader_removes_nothing, 3),
	RULE(the_setting_needs_an_index, 1),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
