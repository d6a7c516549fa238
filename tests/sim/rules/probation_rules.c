/* Checks that the cluster continues without a broker that responds late, and that such a broker
 * never shows an old end. */
#include "tests/sim/rules/simrules.h"

#include "daemon/cluster/cluster_impl.h"

#include <fcntl.h>

#define TOPIC "t"
#define SESSION_MS 4000
#define PAUSE_US 2000000
/* The round trips of the start are forgotten by then. */
#define WARM_UP_US 10000000

/* The broker that is slowed down is not the controller. It leads one partition, and follows
 * `healthy` in another. */
static unsigned slow, healthy, other, led, followed;
static char record[4096];

static const struct cluster *cluster_of(struct program *p, unsigned i)
{
	return p->c->fleet.v[i].m.fs->host->cluster;
}

static uint64_t probations(struct program *p, unsigned i)
{
	const struct cluster *c = cluster_of(p, i);

	return c->peers[0].probe.probations + c->peers[1].probe.probations;
}

static bool is_member(struct program *p, unsigned partition)
{
	return script_copy(p->c, TOPIC, partition, slow) == IN_SYNC;
}

static bool is_paused(struct program *p)
{
	return p->c->fleet.now_us < p->c->fleet.v[slow].held_us;
}

static void store_on(struct program *p, unsigned broker, unsigned partition, const char *text)
{
	const char name[] = { (char)('0' + partition), '\0' };

	MUST(p, !program_open(p, &p->c->fleet.v[broker], TOPIC, name, O_WRONLY));
	MUST(p, !program_write(p, text, strlen(text)) && !program_fsync(p));
	program_close(p);
}

static void store(struct program *p, unsigned partition)
{
	store_on(p, healthy, partition, "b\n");
}

static void set_up(struct program *p)
{
	script_make_topic(p, TOPIC, 3);
	for (unsigned i = 0; i < 3; i++) {
		p->c->fleet.v[i].options.config.session_timeout_ms = SESSION_MS;
		other = cluster_of(p, i)->leads ? i : other;
	}
	slow = (other + 1) % 3;
	healthy = (other + 2) % 3;
	for (unsigned k = 0; k < 3; k++) {
		led = script_leader(p->c, TOPIC, k) == slow ? k : led;
		followed = script_leader(p->c, TOPIC, k) == healthy ? k : followed;
		store_on(p, healthy, k, "a\n");
	}
	program_sleep(p, WARM_UP_US);
}

static void pause_and_store(struct program *p)
{
	fleet_hold(&p->c->fleet.v[slow], 0, PAUSE_US);
	store(p, followed);
	MUST(p, is_paused(p) && !is_member(p, followed));
}

static int read_slow(struct program *p)
{
	const char path[] = { TOPIC[0], '/', (char)('0' + followed), '\0' };
	struct buf b = { 0 };
	const int r = script_cat(p, slow, NODE_TOPICS, path, &b);

	MUST(p, r || (b.len == 4 && !memcmp(b.data, "a\nb\n", 4)));
	buf_fini(&b);
	return r;
}

static void a_paused_broker_delays_nothing(struct program *p)
{
	pause_and_store(p);
	store(p, led);
	MUST(p, is_paused(p));
	for (unsigned k = 0; k < 3; k++)
		MUST(p, !is_member(p, k));
	MUST(p, !read_slow(p));
	UNTIL(p, script_end_of(p->c, TOPIC, followed, slow) == 2);
	WHILE_MS(p, 3000, !is_member(p, followed));
	/* It keeps up now, but a commit still does not wait for it. */
	store(p, followed);
	fleet_hold(&p->c->fleet.v[slow], 0, 50000);
	store(p, followed);
	MUST(p, is_paused(p));
	UNTIL(p, is_member(p, followed) && script_leader(p->c, TOPIC, led) == slow);
	MUST(p, !probations(p, slow));
}

/* Each pause is too short for an election. */
static void a_slow_controller_gives_up_its_partitions(struct program *p)
{
	const unsigned own = 3 - led - followed;

	slow = other;
	MUST(p, script_leader(p->c, TOPIC, own) == slow);
	for (unsigned i = 0; i < 6; i++) {
		fleet_hold(&p->c->fleet.v[slow], 0, 150000);
		store(p, followed);
		UNTIL(p, !is_paused(p));
		program_sleep(p, 100000);
	}
	fleet_hold(&p->c->fleet.v[slow], 0, 150000);
	for (unsigned k = 0; k < 3; k++)
		store(p, k);
	MUST(p, is_paused(p) && cluster_of(p, slow)->leads);
	UNTIL(p, is_member(p, followed) && script_leader(p->c, TOPIC, own) == slow);
}

static void an_isolated_broker_shows_no_old_end(struct program *p)
{
	script_isolate(p->c, slow, true);
	store(p, followed);
	MUST(p, !cluster_of(p, slow)->host->parts->has_no_quorum);
	MUST(p, read_slow(p) == -EHOSTUNREACH);
}

static void a_deposed_coordinator_shows_no_old_offset(struct program *p)
{
	char text[16];
	unsigned old;

	MUST(p, !program_make(p, &p->c->fleet.v[healthy], NODE_GROUPS, "g"));
	UNTIL(p, (old = script_coordinator(p->c)) < p->c->cnt);
	program_sleep(p, SETTLE_US);
	script_isolate(p->c, old, true);
	UNTIL(p, script_coordinator(p->c) != old && script_coordinator(p->c) < p->c->cnt);
	p->b = &p->c->fleet.v[old];
	p->life = p->b->lives;
	MUST(p, program_look(p, NODE_GROUPS, "g/offsets/" TOPIC "/0", 0, text, sizeof(text)) ==
			-EHOSTUNREACH);
}

static void writer(struct program *p)
{
	store(p, followed);
}

static void commits_wait_for_the_lease(struct program *p)
{
	const struct be_partition *part =
		host_topic_find(cluster_of(p, healthy)->host, TOPIC)->parts[followed];

	script_isolate(p->c, slow, true);
	simcluster_program(p->c, writer, 0);
	UNTIL(p, !is_member(p, followed));
	WHILE_MS(p, LEASE_MS - 1, part->log->watermark == 1);
	UNTIL(p, part->log->watermark == 2);
}

static void expect_no_drop(struct program *p, const char *config)
{
	MUST(p, !program_config(p, &p->c->fleet.v[healthy], TOPIC, config));
	program_sleep(p, SETTLE_US);
	MUST(p, is_member(p, followed));
	fleet_hold(&p->c->fleet.v[slow], 0, PAUSE_US);
	store(p, followed);
	MUST(p, !is_paused(p) && probations(p, healthy));
}

static void min_insync_replicas_remain(struct program *p)
{
	expect_no_drop(p, "min.insync.replicas=3\n");
}

/* Leaves the partition `followed` with its leader, and with `slow` if cnt is 2. */
static void keep_replicas(struct program *p, unsigned cnt)
{
	char text[64];

	snprintf(text, sizeof(text), "replication.factor=%u\n", cnt);
	MUST(p, !program_config(p, &p->c->fleet.v[healthy], TOPIC, text));
	program_sleep(p, SETTLE_US);
	snprintf(text, sizeof(text), "reassign " TOPIC " %u %u%s%.0u\n", followed, healthy + 1,
		 cnt > 1 ? "," : "", cnt > 1 ? slow + 1 : 0);
	MUST(p, !program_administer(p, "control", text));
	UNTIL(p, script_copy(p->c, TOPIC, followed, other) == NO_COPY &&
			 is_member(p, followed) == (cnt > 1) &&
			 script_leader(p->c, TOPIC, followed) == healthy);
}

static void a_majority_remains(struct program *p)
{
	keep_replicas(p, 2);
	expect_no_drop(p, "min.insync.replicas=1\n");
}

static void a_needed_broker_returns_at_once(struct program *p)
{
	pause_and_store(p);
	UNTIL(p, !is_paused(p));
	simcluster_kill(p->c, other, false);
	UNTIL(p, !metadata_find_broker(script_metadata(p->c), other + 1)->is_live);
	store(p, followed);
	MUST(p, is_member(p, followed) && cluster_of(p, healthy)->probes.probation_cnt);
}

static void a_recovered_broker_replaces_a_paused_one(struct program *p)
{
	const unsigned first = slow;

	pause_and_store(p);
	UNTIL(p, !is_paused(p));
	program_sleep(p, SETTLE_US);
	slow = healthy;
	healthy = other;
	pause_and_store(p);
	MUST(p, script_copy(p->c, TOPIC, followed, first) == IN_SYNC);
}

static void a_planned_stop_ends_a_probation(struct program *p)
{
	pause_and_store(p);
	UNTIL(p, !is_paused(p));
	p->b = &p->c->fleet.v[other];
	p->life = p->b->lives;
	MUST(p, !program_tell(p, NODE_CLUSTER, "control", "prepare-stop\n"));
	program_sleep(p, SETTLE_US);
	MUST(p, is_member(p, followed));
}

static void reader(struct program *p)
{
	MUST(p, !read_slow(p));
}

/* The broker has no replica. When it resumes, its request is older than request.timeout.ms, and the
 * response is about to arrive. */
static void a_pause_does_not_fail_remote_reads(struct program *p)
{
	const int64_t pause_us = (cluster_of(p, slow)->host->parts->timeout_ms + 100) * 1000;
	struct program *waits;

	store(p, followed);
	keep_replicas(p, 1);
	fleet_hold(&p->c->fleet.v[healthy], 0, pause_us + 20000);
	waits = simcluster_program(p->c, reader, 0);
	program_sleep(p, 10000);
	fleet_hold(&p->c->fleet.v[slow], 0, pause_us);
	UNTIL(p, waits->is_done);
}

static void open_followed(struct program *p, unsigned broker, const char *suffix, int flags)
{
	char name[16];

	snprintf(name, sizeof(name), "%u%s", followed, suffix);
	MUST(p, !program_open(p, &p->c->fleet.v[broker], TOPIC, name, flags));
}

/* The record is acknowledged, but cannot be committed for a while. */
static void write_uncommitted(struct program *p)
{
	fleet_slow_disk(&p->c->fleet.v[healthy], 5000);
	fleet_slow_disk(&p->c->fleet.v[other], 5000);
	open_followed(p, healthy, "", O_WRONLY);
	MUST(p, !program_write(p, "c\n", 2));
}

/* The request holds a lease, so only the read barrier delays it. */
static void stat_waits_for_the_whole_lag_time(struct program *p)
{
	int64_t began_us;

	write_uncommitted(p);
	open_followed(p, slow, "", O_RDONLY);
	MUST(p, program_read_len(p, 0, 1) == 1);
	script_isolate(p->c, slow, true);
	began_us = p->c->fleet.now_us;
	MUST(p, program_size(p) == 2);
	MUST(p, p->c->fleet.now_us - began_us >= cluster_of(p, slow)->host->parts->lag_ms * 1000);
}

static void reconnect(struct program *p)
{
	program_sleep(p, 10000);
	script_isolate(p->c, slow, false);
}

/* The request arrives while the replica is read remotely, and continues when it is in sync. */
static void a_rejoined_broker_shows_no_old_end(struct program *p)
{
	pause_and_store(p);
	UNTIL(p, !is_paused(p));
	program_sleep(p, SETTLE_US);
	UNTIL(p, !cluster_of(p, healthy)->probes.probation_cnt);
	script_cut(p->c, other, slow, true);
	UNTIL(p, is_member(p, followed));
	write_uncommitted(p);
	simcluster_program(p->c, reconnect, 0);
	open_followed(p, slow, "@0..", O_RDONLY);
	MUST(p, program_read(p, 0) == 6);
}

/* The pause lets the leader's sync complete in the round in which the request arrives. */
static void a_remote_reader_sees_a_write_that_was_just_synced(struct program *p)
{
	keep_replicas(p, 1);
	for (int64_t size = 4; size < 200; size += 2) {
		struct open_file file;

		open_followed(p, slow, "", O_RDONLY);
		file = program_put_aside(p);
		open_followed(p, healthy, "", O_WRONLY);
		MUST(p, !program_write(p, "c\n", 2));
		program_sleep(p, (int64_t)program_rnd(p, 500));
		fleet_hold(&p->c->fleet.v[healthy], 0, 2000);
		p->b = &p->c->fleet.v[slow];
		program_take_up(p, &file);
		MUST(p, program_size(p) == size);
	}
}

/* The leader cannot commit an acknowledged write, so a broker without a replica finds no end. */
static void a_remote_read_does_not_end_before_an_uncommitted_write(struct program *p)
{
	keep_replicas(p, 2);
	open_followed(p, other, "", O_RDONLY);
	MUST(p, program_read(p, 0) == 2);

	const struct open_file file = program_put_aside(p);

	fleet_slow_disk(&p->c->fleet.v[slow], 5000);
	open_followed(p, healthy, "", O_WRONLY);
	MUST(p, !program_write(p, "c\n", 2));
	script_isolate(p->c, slow, true);
	p->b = &p->c->fleet.v[other];
	program_take_up(p, &file);
	MUST(p, program_read(p, 2) == -EHOSTUNREACH);
	open_followed(p, other, "@0..1", O_RDONLY);
	MUST(p, program_read(p, 0) == 2);
	fleet_slow_disk(&p->c->fleet.v[slow], 0);
	script_isolate(p->c, slow, false);
	program_take_up(p, &file);
	UNTIL(p, program_read(p, 2) == 2);
	MUST(p, !program_read(p, 4));
}

static void loader(struct program *p)
{
	for (unsigned i = 0; i < 40; i++)
		store_on(p, p->number % 3, p->number / 3 % 3, record);
}

static void expect_no_probation(struct program *p)
{
	struct program *loaders[18];

	memset(record, 'x', sizeof(record) - 2);
	record[sizeof(record) - 2] = '\n';
	for (unsigned i = 0; i < ARRAY_CNT(loaders); i++)
		loaders[i] = simcluster_program(p->c, loader, i);
	for (unsigned i = 0; i < ARRAY_CNT(loaders); i++)
		UNTIL(p, loaders[i]->is_done);
	for (unsigned i = 0; i < 3; i++)
		MUST(p, !probations(p, i));
}

static void full_load_is_no_reason(struct program *p)
{
	simnet_set_links(p->c->fleet.net, 200, 300);
	expect_no_probation(p);
}

static void slow_links_everywhere_are_no_reason(struct program *p)
{
	simnet_set_links(p->c->fleet.net, 90000, 0);
	expect_no_probation(p);
}

static void a_slow_drive_is_no_reason(struct program *p)
{
	fleet_slow_disk(&p->c->fleet.v[slow], 1000);
	expect_no_probation(p);
}

static const struct script all[] = {
	RULE(a_paused_broker_delays_nothing, 3),
	RULE(a_slow_controller_gives_up_its_partitions, 3),
	RULE(an_isolated_broker_shows_no_old_end, 3),
	RULE(a_deposed_coordinator_shows_no_old_offset, 3),
	RULE(commits_wait_for_the_lease, 3),
	RULE(min_insync_replicas_remain, 3),
	RULE(a_majority_remains, 3),
	RULE(a_needed_broker_returns_at_once, 3),
	RULE(a_recovered_broker_replaces_a_paused_one, 3),
	RULE(a_planned_stop_ends_a_probation, 3),
	RULE(a_pause_does_not_fail_remote_reads, 3),
	RULE(stat_waits_for_the_whole_lag_time, 3),
	RULE(a_rejoined_broker_shows_no_old_end, 3),
	RULE(a_remote_reader_sees_a_write_that_was_just_synced, 3),
	RULE(a_remote_read_does_not_end_before_an_uncommitted_write, 3),
	RULE(full_load_is_no_reason, 3),
	RULE(slow_links_everywhere_are_no_reason, 3),
	RULE(a_slow_drive_is_no_reason, 3),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
