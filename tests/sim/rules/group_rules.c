/* Scripts that delete a group on a coordinator that may have been replaced. */
#include "tests/sim/rules/simrules.h"

#include <errno.h>
#include <fcntl.h>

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

static void a_group_without_offsets_skips_the_trash(struct program *p)
{
	MUST(p, !remove_on(p, script_coordinator(p->c)));
	MUST(p, !metadata_find_group(script_metadata(p->c), "g"));
	MUST(p, !script_saw(p->c, "trash/groups/g"));
}

/* The old coordinator knows neither its successor nor the group's first offset. */
static void a_replaced_coordinator_does_not_skip_the_trash(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned old = script_coordinator(c), next;

	script_isolate(c, old, true);
	UNTIL(p, (next = script_coordinator(c)) != old && next < c->cnt);
	program_sleep(p, SETTLE_US);
	MUST(p, !program_open_at(p, &c->fleet.v[next], NODE_GROUPS, "g/commit", O_WRONLY));
	MUST(p, !program_write(p, "t 0 1\n", 6) && !program_close(p));
	script_isolate(c, old, false);
	MUST(p, remove_on(p, old) == -EHOSTUNREACH);
	UNTIL(p, !remove_on(p, old));
	MUST(p, script_saw(c, "trash/groups/g"));
}

static const struct script all[] = {
	RULE(a_group_without_offsets_skips_the_trash, 3),
	RULE(a_replaced_coordinator_does_not_skip_the_trash, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
