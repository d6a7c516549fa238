/* Scripts that delete a group whose first commit the deleting broker does not know. */
#include "tests/sim/rules/simrules.h"

#include <fcntl.h>
#include <stdio.h>

static void set_up(struct program *p)
{
	script_make_topic(p, "t", 1);
	script_put(p, "t/0", "one\n");
	MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
	program_sleep(p, SETTLE_US);
}

static int remove_on(struct program *p, unsigned i)
{
	return program_remove(p, &p->c->fleet.v[i], NODE_GROUPS, "g");
}

/* Restores the deleted group, and checks that it has the offset 1. */
static void check_restored(struct program *p)
{
	const struct metadata *md = script_metadata(p->c);
	struct buf offsets = { 0 };
	char line[TRASH_KEY_LEN + 16];
	struct trash_entry e;

	MUST(p, metadata_trash_at(md, 0, &e));
	snprintf(line, sizeof(line), "restore %s\n", e.state->key + 1);
	MUST(p, !program_administer(p, "control", line));
	program_sleep(p, SETTLE_US);
	MUST(p, !script_cat(p, script_coordinator(p->c), NODE_GROUPS, "g/state", &offsets));
	buf_put_u8(&offsets, 0);
	MUST(p, strstr((const char *)offsets.data, "\"offset\":1,"));
	buf_fini(&offsets);
}

static void remover(struct program *p)
{
	(void)remove_on(p, p->number);
}

static bool commits_on(struct program *p, unsigned i)
{
	int err = program_open_at(p, &p->c->fleet.v[i], NODE_GROUPS, "g/commit", O_WRONLY);

	if (err)
		return false;
	err = program_write(p, "t 0 1\n", 6);
	return !program_close(p) && !err;
}

/* Returns the broker that replaces the coordinator. */
static unsigned replace(struct program *p, unsigned old)
{
	unsigned next;

	script_isolate(p->c, old, true);
	UNTIL(p, (next = script_coordinator(p->c)) != old && next < p->c->cnt);
	program_sleep(p, SETTLE_US);
	return next;
}

/* In each round, the deletion has come a little further when the first commit starts. */
static void overlap(struct program *p, bool replaces_coordinator)
{
	struct simcluster *c = p->c;
	unsigned shard_cnt = metadata_find_topic(script_metadata(c), OFFSETS_TOPIC)->partition_cnt;

	for (int64_t delay_us = 0; delay_us < 2400; delay_us += 300) {
		unsigned old = script_coordinator(c);
		struct program *other = simcluster_program(c, remover, old);
		bool is_acknowledged;

		program_sleep(p, delay_us);
		is_acknowledged = commits_on(p, replaces_coordinator ? replace(p, old) : old);
		script_isolate(c, old, false);
		UNTIL(p, other->is_done);
		for (unsigned k = 0; k < shard_cnt; k++)
			UNTIL(p, script_copy(c, OFFSETS_TOPIC, k, old) == IN_SYNC);
		program_sleep(p, SETTLE_US);
		if (is_acknowledged && !metadata_find_group(script_metadata(c), "g"))
			check_restored(p);
		(void)remove_on(p, script_coordinator(c));
		program_sleep(p, SETTLE_US);
		MUST(p, !program_administer(p, "control", "purge all\n"));
		MUST(p, !program_make(p, program_mount(p), NODE_GROUPS, "g"));
		program_sleep(p, SETTLE_US);
	}
}

static void a_first_commit_during_the_deletion_is_kept(struct program *p)
{
	overlap(p, false);
}

static void a_first_commit_at_the_next_coordinator_is_kept(struct program *p)
{
	overlap(p, true);
}

/* The old coordinator knows neither its successor nor the group's first offset. */
static void a_replaced_coordinator_does_not_skip_the_trash(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned old = script_coordinator(c);

	MUST(p, commits_on(p, replace(p, old)));
	script_isolate(c, old, false);
	UNTIL(p, !remove_on(p, old));
	check_restored(p);
}

static const struct script all[] = {
	RULE(a_first_commit_at_the_next_coordinator_is_kept, 3),
	RULE(a_first_commit_during_the_deletion_is_kept, 3),
	RULE(a_replaced_coordinator_does_not_skip_the_trash, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
