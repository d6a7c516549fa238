/* Kafka groups of every protocol through moves of their coordinator, and through random faults. */
#include "tests/sim/faults/simfaults.h"
#include "tests/sim/kafka/simmembers.h"

// NOLINTNEXTLINE(bugprone-macro-parentheses): the argument is declared here.
#define EACH_GROUP(g) for (struct model_group *g = groups; g < groups + ARRAY_CNT(groups); g++)

static struct model_group groups[4];

static void member(struct program *p)
{
	member_run(p, &groups[p->number]);
}

static void start_groups(struct program *p, int32_t timeout_ms)
{
	groups[0] = (struct model_group){ .name = "classic", .protocol = ROSTER_CLASSIC };
	groups[1] = (struct model_group){ .name = "consumer", .protocol = ROSTER_CONSUMER };
	groups[2] = (struct model_group){ .name = "migrating", .migrates = true };
	groups[3] = (struct model_group){ .name = "share", .protocol = ROSTER_SHARE };
	script_make_topic(p, MEMBERS_TOPIC, MEMBERS_PARTS);
	EACH_GROUP(g) {
		g->timeout_ms = timeout_ms;
		g->cnt = g->protocol == ROSTER_SHARE ? 2 : 3;
		for (unsigned i = 0; i < g->cnt; i++)
			simcluster_program(p->c, member, (unsigned)(g - groups));
	}
}

static unsigned change_cnt(void)
{
	unsigned cnt = 0;

	EACH_GROUP(g)
		cnt += g->change_cnt;
	return cnt;
}

/* Waits until every member has sent further heartbeats with success. */
static void await_beats(struct program *p)
{
	EACH_GROUP(g)
		for (unsigned i = 0; i < g->cnt; i++)
			g->v[i].beat_cnt = 0;
	EACH_GROUP(g)
		for (unsigned i = 0; i < g->cnt; i++)
			UNTIL(p, g->v[i].beat_cnt >= 3);
}

static void await_stable(struct program *p)
{
	unsigned cnt;

	do {
		cnt = change_cnt();
		EACH_GROUP(g)
			UNTIL(p, members_are_stable(g));
		await_beats(p);
	} while (cnt != change_cnt());
}

static int64_t stored_cnt(struct simcluster *c)
{
	const struct metadata_topic *t = metadata_find_topic(script_metadata(c), OFFSETS_TOPIC);
	int64_t cnt = 0;

	for (uint32_t i = 0; i < t->partition_cnt; i++)
		cnt += MAX(script_end_of(c, OFFSETS_TOPIC, i, script_coordinator(c)), (int64_t)0);
	return cnt;
}

enum move { BY_STOP, BY_KILL, BY_POWER_LOSS, BY_ISOLATION, MOVE_CNT };

static void move_coordinator(struct program *p, enum move how)
{
	struct simcluster *c = p->c;
	unsigned old = script_coordinator(c);

	if (how == BY_STOP)
		simcluster_end(c, old);
	else if (how == BY_ISOLATION)
		script_isolate(c, old, true);
	else
		simcluster_kill(c, old, how == BY_POWER_LOSS);
	UNTIL(p, script_coordinator(c) != old && script_coordinator(c) < c->cnt);
	await_beats(p);
	if (how == BY_ISOLATION) {
		script_isolate(c, old, false);
	} else {
		UNTIL(p, !c->fleet.v[old].is_up);
		script_start(p, old);
	}
	UNTIL(p, simcluster_is_whole(c));
}

static void a_move_revokes_nothing(struct program *p)
{
	unsigned changes;
	int64_t stored;

	start_groups(p, 30000);
	await_stable(p);
	changes = change_cnt();
	stored = stored_cnt(p->c);
	await_beats(p);
	MUST(p, stored && stored == stored_cnt(p->c));
	EACH_GROUP(g)
		g->commits = true;
	for (enum move how = 0; how < MOVE_CNT; how++) {
		move_coordinator(p, how);
		MUST(p, changes == change_cnt());
	}
	script_spread(p, "consumer");
	move_coordinator(p, BY_KILL);
	MUST(p, changes == change_cnt());
	EACH_GROUP(g) {
		MUST(p, g->commit_cnt || g->protocol == ROSTER_SHARE);
		g->ends = true;
	}
}

/* The assignments are durable, although no commit or fsync has followed them. */
static void a_blackout_revokes_nothing(struct program *p)
{
	unsigned changes;

	start_groups(p, 30000);
	await_stable(p);
	changes = change_cnt();
	simcluster_blackout(p->c);
	simcluster_heal(p->c);
	await_beats(p);
	MUST(p, changes == change_cnt());
	EACH_GROUP(g)
		g->ends = true;
}

static void zombies_cannot_commit(struct program *p)
{
	start_groups(p, 1000);
	EACH_GROUP(g)
		g->commits = g->is_restless = true;
	EACH_GROUP(g)
		UNTIL(p, g->protocol == ROSTER_SHARE || g->fenced_cnt);
	program_sleep(p, 5000000);
	simnet_set_faults(p->c->fleet.net,
			  &(struct simnet_faults){ .lose = 200, .twice = 100, .overtake = 100 });
	simfaults_inject(p, 8000000, false);
	EACH_GROUP(g)
		g->is_restless = false;
	simcluster_heal(p->c);
	await_stable(p);
	EACH_GROUP(g)
		g->ends = true;
}

int main(int argc, char **argv)
{
	static const struct script scripts[] = {
		{ "a_move_revokes_nothing", a_move_revokes_nothing, 3 },
		{ "a_blackout_revokes_nothing", a_blackout_revokes_nothing, 3 },
		{ "zombies_cannot_commit", zombies_cannot_commit, 3 },
		{ "zombies_cannot_commit@consumer", zombies_cannot_commit, 5 },
	};

	return script_main(argc, argv, scripts, ARRAY_CNT(scripts), NULL);
}
