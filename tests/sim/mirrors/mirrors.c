/*
 * Two clusters with a link (regions.h). Each seed copies under random faults, and then plays one of
 * the stories below. ledger.c lists the invariants.
 *
 *   mirrors 1 SEED     prints the histories of that seed
 */
#include "tests/sim/mirrors/regions.h"

#include "lib/base/hash.h"
#include "tests/lib/fixtures/seeds.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#ifdef __SANITIZE_ADDRESS__
#define SEEDS (getenv("TOPICFS_SHORT") ? 2 : ARRAY_CNT(stories))
#else
#define SEEDS ((getenv("TOPICFS_SHORT") ? 1 : 3) * ARRAY_CNT(stories))
#endif
/* With this seed, a broker exits after a disk error while it copies partitions. */
#define DISK_ERROR_SEED 20261253
/* One seed in this many runs twice. */
#define AGAIN_EACH 64

#define TIERED                                                                                     \
	"topic.remote.storage.enable=true\ntopic.remote.upload.interval.ms=200\n"                  \
	"topic.local.retention.ms=1\ntopic.segment.bytes=1024\n"

#define COMMAND(r, ...) regions_tell(r, NODE_LINKS, LINK_NAME "/control", __VA_ARGS__)
#define ADMINISTER(r, ...) regions_tell(r, NODE_CLUSTER, "control", __VA_ARGS__)

/* ---- The state of the regions ---- */

static unsigned leader_of(struct region *r, enum part part)
{
	return script_leader(&r->c, topic_of(part), number_of(part));
}

static const struct metadata_partition *placement_of(struct region *r, enum part part)
{
	return &metadata_find_topic(script_metadata(&r->c), topic_of(part))
			->partitions[number_of(part)];
}

static int64_t end_of(struct region *r, enum part part)
{
	unsigned i = leader_of(r, part);

	return i < BROKER_CNT ? script_end_of(&r->c, topic_of(part), number_of(part), i) : -1;
}

static bool has_state(enum part part, const char *state)
{
	char line[64];

	snprintf(line, sizeof(line), "topic=%s partition=%u state=%s ", topic_of(part),
		 number_of(part), state);
	return strstr(regions_cat(mirror_region(), NODE_LINKS, LINK_NAME "/status"), line);
}

static bool has_caught_up(enum part part)
{
	return has_state(part, "mirroring") && end_of(source_region(), part) >= 0 &&
	       end_of(mirror_region(), part) == end_of(source_region(), part);
}

static bool is_released(void)
{
	EACH_PART(part)
	if (regions->released[part] < 0)
		return false;
	return true;
}

static void stop_writers(struct region *r)
{
	r->writes = false;
	AWAIT("progress", !r->busy_cnt);
}

/* Waits until the partition has that many more offsets. */
static void await_records(struct region *r, enum part part, int64_t cnt)
{
	int64_t end;

	AWAIT("progress", (end = end_of(r, part)) >= 0);
	AWAIT("progress", end_of(r, part) >= end + cnt && r->seen[part].end >= end + cnt);
}

/* ---- Stories ---- */

static void copy_under_faults(void)
{
	static const char *const subjects[] = { "", " plain", " keyed", " all" };
	struct region *r = mirror_region();

	faults_start(FAULTS_US);
	while (regions->injector_cnt) {
		const char *subject = subjects[regions_rnd(ARRAY_CNT(subjects))];

		regions_sleep((int64_t)regions_rnd(2000000));
		regions->events[EVENT_PAUSE] += !COMMAND(r, "pause%s\n", subject);
		regions_sleep((int64_t)regions_rnd(500000));
		COMMAND(r, "resume%s\n", subject);
	}
	faults_end();
	AWAIT("progress", !COMMAND(r, "resume\n") && !COMMAND(r, "resume all\n"));
	if (!regions_rnd(4))
		faults_black_out(r);
}

static void catch_up(void)
{
	stop_writers(source_region());
	EACH_PART(part)
	AWAIT("progress", has_caught_up(part));
	ledger_compare();
}

static int64_t group_offset_of(struct region *r)
{
	const char *text = regions_cat(r, NODE_GROUPS, "group/offsets/plain/0");

	return *text ? atoll(text) : -1;
}

/* A commit that has timed out may have lowered the source's offset later. */
static bool has_group_offset(int64_t acknowledged)
{
	int64_t current = group_offset_of(source_region());

	return current >= 0 && group_offset_of(mirror_region()) >= MIN(current, acknowledged);
}

static void fall_behind(void)
{
	regions->lag_until_us = regions->now_us + 2LL * FAULTS_US;
	regions_sleep(800000);
}

/* The power fails before anything but the release can have synced the mirrored records. */
static void use_released(void)
{
	struct region *r = mirror_region();

	AWAIT("progress", is_released());
	faults_black_out(r);
	r->writes = true;
	EACH_PART(part)
	await_records(r, part, 1);
	stop_writers(source_region());
	ledger_compare();
}

static void promote(void)
{
	int64_t ends[PART_CNT];

	fall_behind();
	stop_writers(source_region());
	EACH_PART(part)
	ends[part] = source_region()->seen[part].end;
	faults_start_for_command();
	while (regions->injector_cnt && !is_released()) {
		COMMAND(mirror_region(), "promote all\n");
		regions_sleep(100000);
	}
	faults_end();
	AWAIT("progress", is_released() || !COMMAND(mirror_region(), "promote all\n"));
	use_released();
	EACH_PART(part)
	if (regions->released[part] < ends[part])
		regions_fail("promote_loses_nothing", "%s ends early", topic_of(part));
	ledger_check_acknowledged("promote_loses_nothing", regions->source);
	AWAIT("promote_loses_nothing", has_group_offset(source_region()->group_offset));
	regions->events[EVENT_PROMOTED]++;
}

/* The source keeps running, as it would behind a broken network. */
static void fail_over(void)
{
	faults_start_for_command();
	regions_sleep(500000 + (int64_t)regions_rnd(1000000));
	while (regions->injector_cnt && COMMAND(mirror_region(), "failover all\n"))
		regions_sleep(100000);
	faults_end();
	AWAIT("progress", is_released() || !COMMAND(mirror_region(), "failover all\n"));
	use_released();
	regions->events[EVENT_FAILOVER_LAG] +=
		regions->released[INPUT] < source_region()->seen[INPUT].end;
}

static void apply_retention(void)
{
	struct region *r = source_region();

	AWAIT("progress", !regions_tell(r, NODE_TOPICS, "brief/config",
					"retention.bytes=1\nsegment.bytes=1024\n"));
	await_records(r, BRIEF, 60);
	AWAIT("progress", !regions_tell(r, NODE_TOPICS, "brief/config", "retention.bytes=-1\n"));
}

/* Gives all replicas the same log start, which is past the end of the paused mirror. */
static void delete_records(void)
{
	struct region *r = source_region();

	await_records(r, BRIEF, 3);
	regions->start = r->seen[BRIEF].end - 1;
	AWAIT("progress",
	      !ADMINISTER(r, "delete-records brief 0 %lld\n", (long long)regions->start));
}

/* The first acceptance must not cover the second gap. */
static void overtake(void)
{
	struct region *r = mirror_region();

	AWAIT("progress", !COMMAND(r, "pause keyed\n"));
	for (unsigned round = 0; round < 2; round++) {
		AWAIT("progress", r->seen[BRIEF].end > regions->start);
		AWAIT("progress", !COMMAND(r, "pause brief\n") && has_state(BRIEF, "paused"));
		if (round)
			delete_records();
		else
			apply_retention();
		AWAIT("progress", !COMMAND(r, "resume brief\n"));
		if (round)
			faults_start(FAULTS_US / 2);
		faults_end();
		AWAIT("no_hole", has_state(BRIEF, "overtaken"));
		if (!round)
			delete_records();
		ledger_compare();
		regions->accepted_end = regions->start;
		AWAIT("progress", !COMMAND(r, "accept brief\n"));
		regions->events[EVENT_ACCEPTED]++;
	}
	/* By now, the source has compacted records that this mirror lacks. */
	AWAIT("progress", !COMMAND(r, "resume keyed\n"));
	catch_up();
	AWAIT("progress", has_group_offset(source_region()->group_offset));
}

static bool is_judged(enum part part)
{
	return has_state(part, "diverged") || has_caught_up(part);
}

/* The source writes other records at the lost offsets, while the link has faults. */
static void check_divergence(void)
{
	faults_start(FAULTS_US / 2);
	source_region()->writes = true;
	faults_end();
	EACH_PART(part)
	await_records(source_region(), part, 1);
	stop_writers(source_region());
	EACH_PART(part)
	AWAIT("divergence_detected", is_judged(part));
	ledger_compare();
	EACH_PART(part)
	{
		bool is_detected = has_state(part, "diverged");

		/* A loss that concerns only skips or compacted records is not visible. */
		if (is_detected != ledger_has_diverged(part) &&
		    !(is_detected && regions->has_lost[part] && part != BRIEF))
			regions_fail("divergence_detected", "%s-%u has the wrong state",
				     topic_of(part), number_of(part));
		regions->events[EVENT_DIVERGED] += is_detected;
	}
}

static void elect_uncleanly(void)
{
	struct region *r = source_region();
	const struct metadata_partition *mp;
	unsigned leader, stale;
	int64_t end;

	AWAIT("progress", !regions_tell(r, NODE_TOPICS, "plain/config",
					"replication.factor=2\nmin.insync.replicas=1\n"));
	AWAIT("progress", (mp = placement_of(r, INPUT))->replica_cnt == 2 && mp->in_sync == 3 &&
				  placement_of(r, OUTPUT)->replica_cnt == 2);
	leader = mp->leader - 1;
	stale = mp->replicas[mp->replicas[0] == mp->leader] - 1;
	simcluster_use(&r->c);
	simcluster_kill(&r->c, stale, false);
	AWAIT("progress", script_copy(&r->c, "plain", 0, stale) == OLD_COPY);
	await_records(r, INPUT, 5);
	end = r->seen[INPUT].end;
	AWAIT("progress", mirror_region()->reached[INPUT] >= end);
	/* Half of the mirrors learn of the loss only when the source has passed their end. */
	for (unsigned i = 0; i < BROKER_CNT && regions->seed & 8; i++)
		regions->cut_until_us[WEST][i] = INT64_MAX;
	simcluster_use(&r->c);
	simcluster_kill(&r->c, leader, false);
	simcluster_start(&r->c, stale);
	AWAIT("progress", leader_of(r, INPUT) == BROKER_CNT && r->c.known.incarnations[stale]);
	ledger_on_loss(r, INPUT);
	ledger_on_loss(r, OUTPUT);
	r->is_dark = true;
	AWAIT("progress", !ADMINISTER(r, "elect plain\n") && leader_of(r, INPUT) == stale);
	AWAIT("progress", !regions_tell(r, NODE_TOPICS, "plain/config",
					"replication.factor=3\nmin.insync.replicas=2\n"));
	regions_heal(r);
	AWAIT("progress",
	      placement_of(r, INPUT)->in_sync == 7 && placement_of(r, OUTPUT)->in_sync == 7);
	if (regions->seed & 8)
		AWAIT("progress", end_of(r, INPUT) > mirror_region()->reached[INPUT]);
	/* A new child knows the source's epoch only from the mirror's log. */
	if (regions->seed & 4)
		children_kill();
	memset(regions->cut_until_us, 0, sizeof(regions->cut_until_us));
	check_divergence();
	if (!has_state(INPUT, "diverged"))
		regions_fail("divergence_detected", "the unclean election has gone unnoticed");
}

static void lose_source_power(void)
{
	regions_sleep(1000000);
	faults_black_out(source_region());
	check_divergence();
}

static void replace_topic(struct program *p)
{
	MUST(p, !program_rmdir(p, program_mount(p), "brief"));
	region_of(p->c)->deleted_index = p->c->known.index;
	ledger_on_loss(region_of(p->c), BRIEF);
	regions->start = 0;
	MUST(p, !program_mkdir(p, program_mount(p), "brief"));
}

static void recreate(void)
{
	struct region *to = mirror_region();
	uint32_t first_new_id;

	AWAIT("progress", to->seen[BRIEF].end > regions->start);
	stop_writers(source_region());
	first_new_id = regions->write_cnt;
	regions_run(source_region(), replace_topic, 0);
	source_region()->writes = true;
	faults_start(FAULTS_US / 2);
	faults_end();
	AWAIT("progress", end_of(source_region(), BRIEF) > to->reached[BRIEF]);
	AWAIT("divergence_detected", has_state(BRIEF, "recreated"));
	stop_writers(source_region());
	if (!COMMAND(to, "promote brief\n"))
		regions_fail("promote_loses_nothing", "a recreated topic was promoted");
	ledger_compare();
	if (to->seen[BRIEF].v[to->seen[BRIEF].end - 1].id >= first_new_id)
		regions_fail("divergence_detected", "the mirror has a record of the new topic");
	regions->events[EVENT_RECREATED]++;
}

/* ---- Changes of roles ---- */

/* A broker may still be paused by the last fault, and the outcome is then unknown. */
static void create_link(struct program *p)
{
	int err = program_make(p, program_mount(p), NODE_LINKS, LINK_NAME);

	for (unsigned i = 0; err == -EHOSTUNREACH && i < 5; i++) {
		program_sleep(p, 1000000);
		err = program_make(p, program_mount(p), NODE_LINKS, LINK_NAME);
		err = err == -EEXIST ? 0 : err;
	}
	MUST(p, !err);
}

static void add_link(struct region *r)
{
	char host = "we"[side_of(r)];

	regions_run(r, create_link, 0);
	AWAIT("progress",
	      !regions_tell(r, NODE_LINKS, LINK_NAME "/config",
			    "bootstrap.servers=%c1:9092,%c2:9092,%c3:9092\n"
			    "topics=plain,keyed,brief\ngroups=group\nsync.interval.ms=200\n"
			    "request.timeout.ms=2000\npromote.quiet.ms=200\n"
			    "promote.timeout.ms=5000\ntopic.retention.bytes=-1\n%s",
			    host, host, host, regions->is_tiered ? TIERED : ""));
	AWAIT("progress", !COMMAND(r, "start\n"));
}

static void swap_roles(void)
{
	struct region *old = source_region();

	regions->lag_until_us = 0;
	stop_writers(old);
	ledger_swap_roles();
	old->writes = true;
	if (regions_rnd(2))
		faults_black_out(old);
}

static void reverse_roles(void)
{
	struct region *to = mirror_region();

	source_region()->writes = to->writes = true;
	if (regions->source == EAST)
		fall_behind();
	faults_start_for_command();
	regions_sleep((int64_t)regions_rnd(500000));
	while (regions->injector_cnt && COMMAND(to, "reverse all\n"))
		regions_sleep(100000);
	faults_end();
	AWAIT("progress", !COMMAND(to, "reverse all\n"));
	EACH_PART(part)
	await_records(to, part, 1);
	stop_writers(source_region());
	ledger_compare();
	ledger_check_acknowledged("reverse_loses_nothing", regions->source);
	swap_roles();
	catch_up();
	regions->events[EVENT_REVERSED]++;
}

static void reverse(void)
{
	add_link(source_region());
	reverse_roles();
	reverse_roles();
	for (struct region *r = regions->v; r < regions->v + SIDE_CNT; r++)
		if (script_saw(&r->c, "status: split:"))
			regions_fail("no_false_alarm", "a link has reported a split");
}

static bool is_demoted(void)
{
	int r = COMMAND(source_region(), "demote all\n");

	return !r || r == -ENOTRECOVERABLE;
}

/* The old source gets records until the demotion fences its writers. */
static void fail_back(void)
{
	struct region *old = source_region();
	bool is_stuck = false;

	add_link(old);
	old->writes = old->is_demoting = true;
	faults_start_for_command();
	while (regions->injector_cnt && !is_demoted())
		regions_sleep(100000);
	faults_end();
	AWAIT("progress", is_demoted());
	EACH_PART(part)
	{
		const struct metadata *md = script_metadata(&old->c);

		regions->is_stuck[part] =
			mirror_is_demoting(metadata_find_topic(md, topic_of(part))->mirror);
		is_stuck |= regions->is_stuck[part];
		if (regions->is_stuck[part] && part != KEYED && !regions->has_lost[part])
			regions_fail("progress", "the demotion of %s has stopped", topic_of(part));
	}
	swap_roles();
	stop_writers(source_region());
	EACH_PART(part)
	AWAIT("progress", regions->is_stuck[part] || has_caught_up(part));
	ledger_compare();
	ledger_check_failback();
	if (!is_stuck)
		reverse_roles();
}

static void fail_over_and_back(void)
{
	fail_over();
	fail_back();
}

/* The new source has records that the old one has lost. */
static void diverge_and_fail_back(void)
{
	if (regions->seed & 16)
		elect_uncleanly();
	else
		lose_source_power();
	fail_over_and_back();
}

static const struct story {
	void (*play)(void);
	bool needs_topicfs;
} stories[] = {
	{ promote, false },	    { fail_over, false },	  { overtake, false },
	{ elect_uncleanly, false }, { lose_source_power, false }, { recreate, false },
	{ reverse, true },	    { fail_over_and_back, true }, { diverge_and_fail_back, true },
};

/* ---- Seeds ---- */

static void create_topics(struct program *p)
{
	script_make_topic(p, "plain", 2);
	script_make_topic(p, "brief", 1);
	script_make_topic(p, "keyed", 1);
	MUST(p, !program_config(p, p->b, "keyed",
				"cleanup.policy=compact\nsegment.bytes=1024\n"
				"min.cleanable.dirty.ratio=0.1\n"));
	MUST(p, !program_make(p, p->b, NODE_GROUPS, "group"));
}

static void set_up(const struct story *story)
{
	struct region *east = &regions->v[EAST], *west = &regions->v[WEST];
	unsigned gateway_cnt;

	regions->is_like_kafka = !story->needs_topicfs && regions_rnd(2);
	/* A gateway that is not registered presents itself as the leader of every partition. */
	gateway_cnt = regions_rnd(4) ? BROKER_CNT : 0;
	for (unsigned i = 0; i < gateway_cnt; i++) {
		simcluster_program(&east->c, gateway_register, i);
		simcluster_program(&west->c, gateway_register, i);
	}
	regions_run(east, create_topics, 0);
	clients_start(east);
	AWAIT("progress", east->seen[BRIEF].end > 3);
	regions->first_start = regions->start = (int64_t)regions_rnd(3);
	AWAIT("progress",
	      !ADMINISTER(east, "delete-records brief 0 %lld\n", (long long)regions->start));
	/* A follower's gateway could report the old log start, which the mirror would expect. */
	for (unsigned i = gateway_cnt; i < BROKER_CNT; i++)
		AWAIT("progress", script_start_of(&east->c, "brief", 0, i) >= regions->start);
	add_link(west);
	AWAIT("progress", leader_of(west, OUTPUT) < BROKER_CNT);
	clients_start(west);
}

static const char *const event_names[EVENT_CNT] = {
	[EVENT_COPIED] = "records compared",
	[EVENT_HOLE] = "compacted offsets",
	[EVENT_ABORTED] = "aborted records left out",
	[EVENT_TRANSACTION] = "transactions committed",
	[EVENT_REJECTED] = "writes that a mirror rejected",
	[EVENT_GROUP_OFFSET] = "group offsets copied",
	[EVENT_SOURCE_ELECTION] = "elections on the source",
	[EVENT_MIRROR_ELECTION] = "elections on the mirror",
	[EVENT_CONTROLLER] = "changes of the steward",
	[EVENT_POWER_LOSS] = "brokers that lost power",
	[EVENT_BLACKOUT] = "clusters that lost power",
	[EVENT_CHILD_KILLED] = "children killed",
	[EVENT_CUT] = "cuts between the regions",
	[EVENT_DELAY] = "responses delayed",
	[EVENT_PAUSE] = "pauses",
	[EVENT_DIVERGED] = "partitions that diverged",
	[EVENT_RECREATED] = "topics recreated",
	[EVENT_ACCEPTED] = "gaps accepted",
	[EVENT_PROMOTED] = "promotions",
	[EVENT_FAILOVER_LAG] = "failovers that left records behind",
	[EVENT_AIMED] = "faults during a change of roles",
	[EVENT_REVERSED] = "reversals",
	[EVENT_SAVED] = "records that a demotion saved",
};

static bool prints;
static atomic_ullong *totals; /* by event; shared by all processes */

/* Returns a hash of the histories. */
static uint64_t play(uint64_t seed)
{
	const struct story *story = &stories[seed % ARRAY_CNT(stories)];
	uint64_t hash = 0;

	regions_start(seed, prints);
	set_up(story);
	copy_under_faults();
	story->play();
	regions_finish();
	for (unsigned i = 0; i < EVENT_CNT; i++)
		atomic_fetch_add(&totals[i], regions->events[i]);
	for (struct region *r = regions->v; r < regions->v + SIDE_CNT; r++)
		hash = hash_xxh3_seed(r->c.history.data, r->c.history.len, hash);
	regions_free();
	return hash;
}

static void run_seed(uint64_t seed)
{
	uint64_t hash = play(seed);

	if (seed % AGAIN_EACH != 7 || prints || play(seed) == hash)
		return;
	fprintf(stderr, "seed %llu: the second run has another history\n",
		(unsigned long long)seed);
	abort();
}

int main(int argc, char **argv)
{
	/* A timed run can end before every story has had a seed. */
	bool is_batch = !getenv("TOPICFS_LONG") &&
			(argc < 2 ? SEEDS : (size_t)atoi(argv[1])) >= ARRAY_CNT(stories);
	int r;

	prints = argc > 1 && atoi(argv[1]) == 1;
	totals = mmap(NULL, sizeof(*totals) * EVENT_CNT, PROT_READ | PROT_WRITE,
		      MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (totals == MAP_FAILED)
		return 1;
	if (argc < 2) {
		play(DISK_ERROR_SEED);
		memset(totals, 0, sizeof(*totals) * EVENT_CNT);
	}
	r = seeds_main(argc, argv, SEEDS, run_seed);
	for (unsigned i = 0; i < EVENT_CNT; i++) {
		printf("# %llu %s\n", (unsigned long long)totals[i], event_names[i]);
		r |= is_batch && !totals[i];
	}
	return r;
}
