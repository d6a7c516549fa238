/*
 * Idle partitions cause no work and no messages (replication/replica/part_schedule.c), and they
 * still recover from lost messages and failovers. Those that a broker does not host become dormant
 * (replication/replica/part_placement.c).
 *
 *   idle NAME [SEED]      prints the history of one script
 */
#include "tests/sim/lib/simcluster.h"

#include "daemon/cluster/cluster_impl.h"
#include "replication/driver.h"
#include "replication/read/part_cursor.h"
#include "replication/replica/part_replica.h"

#include <fcntl.h>

#define T 1U
/* More than one round opens or processes. */
#define MANY 600U

static bool is_resting(struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++) {
		const struct cluster *cluster = simnet_owner(c->fleet.net, i);
		const struct host *host = cluster ? cluster->host : NULL;

		if (!host || !host->ready || !list_is_empty(&host->parts->replicas_tended) ||
		    !list_is_empty(&host->parts->replicas_queued) || parts_have_more(host->parts))
			return false;
		if (metadata_applied_index(metalog_state(host->meta)) <
		    metadata_applied_index(script_metadata(c)))
			return false;
	}
	return true;
}

static uint64_t messages_in(struct program *p, int64_t ms)
{
	struct simnet_counts before, after;

	simnet_counts(p->c->fleet.net, &before);
	WHILE_MS(p, ms, is_resting(p->c));
	simnet_counts(p->c->fleet.net, &after);
	return after.sent - before.sent;
}

static bool is_network_empty(const struct simcluster *c)
{
	for (unsigned i = 0; i < c->cnt; i++)
		if (simnet_is_readable(c->fleet.net, i))
			return false;
	return simnet_next_us(c->fleet.net) == INT64_MAX;
}

static bool is_balanced(struct simcluster *c)
{
	const struct metadata_topic *t = metadata_find_topic(script_metadata(c), "many");

	for (unsigned i = 0; i < MANY; i++)
		if (t->partitions[i].leader != t->partitions[i].replicas[0] ||
		    t->partitions[i].in_sync != 7)
			return false;
	return is_resting(c) && is_network_empty(c);
}

static void many_partitions_send_nothing(struct program *p)
{
	struct simcluster *c = p->c;
	uint64_t heartbeats;

	UNTIL(p, is_resting(c));
	heartbeats = messages_in(p, 3000);
	script_make_topic(p, "many", MANY);
	script_put(p, "many/599", "line\n");
	UNTIL(p, is_balanced(c));
	MUST(p, messages_in(p, 3000) < heartbeats + MANY / 10);

	simcluster_kill(c, 2, false);
	UNTIL(p, script_copy(c, "many", 0, 2) == OLD_COPY);
	script_start(p, 2);
	UNTIL(p, is_balanced(c));
	MUST(p, messages_in(p, 3000) < heartbeats + MANY / 10);
}

/* A resting follower does not repeat its fetch, so the leader must notice a lost response. */
static void records_are_lost_on_the_way(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = c->known.parts[T].leader - 1;
	uint32_t version = c->known.parts[T].version;

	UNTIL(p, is_resting(c));
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ .lose = 1 });
	script_append(c, T, leader, 1);
	UNTIL(p, script_end(c, T, leader) == 1);
	WHILE_MS(p, 20, script_watermark(c, T, leader) == 0);
	simnet_set_faults(c->fleet.net, &(struct simnet_faults){ 0 });
	UNTIL(p, script_told(c, 1) == TOLD_WRITTEN);
	MUST(p, c->known.parts[T].version == version);
	UNTIL(p, is_resting(c));
}

/* The time without appends is not lag. */
static void an_append_follows_a_long_rest(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned leader = c->known.parts[T].leader - 1;
	uint32_t version = c->known.parts[T].version;

	UNTIL(p, is_resting(c));
	program_sleep(p, 2000 * c->fleet.v[leader].options.config.replica_lag_ms);
	script_append(c, T, leader, 1);
	UNTIL(p, script_told(c, 1) >= TOLD_REFUSED && is_resting(c));
	MUST(p, script_told(c, 1) == TOLD_WRITTEN && c->known.parts[T].version == version);
}

static struct be_partition *partition_on(struct simcluster *c, unsigned i)
{
	const struct cluster *cluster = simnet_owner(c->fleet.net, i);

	return host_topic_find(cluster->host, "few")->parts[0];
}

/* Creates a topic with one record, and returns the only broker that has no replica of it. */
static unsigned make_remote_topic(struct program *p)
{
	unsigned outsider = 0;

	script_make_topic(p, "few", 1);
	while (script_copy(p->c, "few", 0, outsider) != NO_COPY)
		outsider++;
	MUST(p,
	     !program_open(p, &p->c->fleet.v[script_leader(p->c, "few", 0)], "few", "0", O_WRONLY));
	MUST(p, !program_write(p, "one\n", 4));
	program_close(p);
	return outsider;
}

static void wait_dormant(struct program *p, unsigned i)
{
	program_sleep(p, 20000000);
	UNTIL(p, partition_on(p->c, i)->is_dormant);
}

/* The file stays open while its partition is dormant, even through a failover. */
static void an_unused_partition_becomes_dormant(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned outsider = make_remote_topic(p), leader = script_leader(c, "few", 0);
	struct be_partition *part = partition_on(c, outsider);

	MUST(p,
	     part->is_dormant && part_state(part) == PART_ONLINE && !part_end_is(part, END_KNOWN));
	MUST(p, !program_open(p, &c->fleet.v[outsider], "few", "0", O_RDONLY));
	MUST(p, program_read(p, 0) == 4 && !part->is_dormant);
	wait_dormant(p, outsider);
	MUST(p, part_end_is(part, END_KNOWN) && part_remote_epoch(part) == part_leader_epoch(part));

	simcluster_kill(c, leader, false);
	UNTIL(p, part_leader(part) && part_leader(part) != leader + 1);
	MUST(p, part->is_dormant && part->may_have_lost && !part_is_away(part));
	MUST(p, program_read(p, 0) == 4 && !memcmp(p->data, "one\n", 4) && program_size(p) == 4);
	program_close(p);
	script_start(p, leader);
}

/* If its sequence numbers started again, the leader would drop the second record as a retry. */
static void a_writer_keeps_its_sequence_numbers(struct program *p)
{
	unsigned outsider = make_remote_topic(p);

	MUST(p, !program_open(p, &p->c->fleet.v[outsider], "few", "0", O_WRONLY));
	MUST(p, !program_write(p, "two\n", 4));
	MUST(p, partition_on(p->c, outsider)->replica->answers);
	program_sleep(p, 25000000);
	MUST(p, !partition_on(p->c, outsider)->replica->answers);
	MUST(p, !program_write(p, "three\n", 6));
	program_close(p);
	MUST(p, script_end_of(p->c, "few", 0, script_leader(p->c, "few", 0)) == 3);
}

static void a_dormant_partition_gets_a_replica(struct program *p)
{
	unsigned outsider = make_remote_topic(p);

	MUST(p, partition_on(p->c, outsider)->is_dormant);
	script_put(p, "few/config", "replication.factor=4\n");
	UNTIL(p, script_copy(p->c, "few", 0, outsider) == IN_SYNC);
	MUST(p, script_end_of(p->c, "few", 0, outsider) == 1);
	script_put(p, "few/config", "replication.factor=3\n");
	wait_dormant(p, outsider);
}

/* If the broker is paused at the right moment, a remote read times out before it is sent. */
static void a_timeout_is_not_cached(struct program *p)
{
	unsigned outsider = make_remote_topic(p), failed_cnt = 0;
	struct fleet_broker *b = &p->c->fleet.v[outsider];

	partition_on(p->c, outsider)->topic->all->timeout_ms = 200;
	MUST(p, !program_open(p, b, "few", "0", O_RDONLY));
	for (unsigned looks = 1; looks < 12; looks++) {
		fleet_hold(b, looks, 250000);
		failed_cnt += program_size(p) < 0;
		program_sleep(p, 1500000);
		MUST(p, program_size(p) == 4);
	}
	MUST(p, failed_cnt);
	program_close(p);
}

static struct part_events real_events;

static void lose_watches(void *ctx, struct be_partition *part, uint32_t node, const struct query *l)
{
	if (l->what != QUERY_VIEW || l->v[0] < 0)
		real_events.query(ctx, part, node, l);
}

static void ignore_wake(struct part_cursor *cursor)
{
}

/* A view from the time when too few replicas were in sync does not show the committed end. */
static void a_waiting_cursor_renews_its_view(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned outsider = make_remote_topic(p), leader = script_leader(c, "few", 0);
	unsigned follower = script_another(c, outsider, leader);
	struct be_partition *part = partition_on(c, outsider);
	struct part_cursor cursor;
	struct part_reading got;

	MUST(p, !program_config(p, &c->fleet.v[leader], "few", "min.insync.replicas=3\n"));
	real_events = part->topic->all->events;
	part->topic->all->events.query = lose_watches;
	simcluster_kill(c, follower, false);
	UNTIL(p, !part_end_is(part, END_COMPLETE));
	part_cursor_init(&cursor, CURSOR_TO_COMMITTED, ignore_wake);
	part_cursor_seek(&cursor, part, 0, INT64_MAX);
	UNTIL(p, part_cursor_open(&cursor, &got) == READ_NOT_YET && cursor.behind_ms >= 0);
	script_start(p, follower);
	UNTIL(p, part_end_is(part, END_COMPLETE) && simcluster_is_whole(c));
	MUST(p, !program_tell(p, NODE_TOPICS, "few/0", "two\n"));
	UNTIL(p, part_cursor_open(&cursor, &got) == READ_END);
	MUST(p, part_view(part)->end == 2);
	part_cursor_cancel(&cursor);
	part->topic->all->events = real_events;
}

static uint32_t asked_node;

static void ask_one_node(void *ctx, struct be_partition *part, uint32_t node, const struct query *l)
{
	real_events.query(ctx, part, asked_node, l);
}

/* The requester's metadata may be older or newer than the view, so the follower must decide. */
static void a_wiped_follower_serves_no_view(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned outsider = make_remote_topic(p), leader = script_leader(c, "few", 0);
	unsigned follower = script_another(c, outsider, leader);
	struct be_partition *part = partition_on(c, outsider);

	/* A new disk must reach the controller, so the kill must not cause an election. */
	while (follower == outsider || follower == leader ||
	       simcluster_is_controller(&c->fleet.v[follower]))
		follower = (follower + 1) % c->cnt;
	MUST(p, !program_config(p, &c->fleet.v[leader], "few", "min.insync.replicas=3\n"));
	real_events = part->topic->all->events;
	part->topic->all->events.query = ask_one_node;
	asked_node = follower + 1;
	simcluster_kill(c, follower, false);
	simcluster_wipe(c, follower);
	script_cut(c, leader, follower, true);
	script_cut(c, follower, leader, true);
	script_start(p, follower);
	UNTIL(p, c->fleet.v[follower].is_mounted);
	/* Without another replica to ask, the follower falls back to its own empty log. */
	for (unsigned i = 0; i < c->cnt; i++)
		if (i != follower && i != outsider) {
			script_cut(c, i, follower, true);
			script_cut(c, follower, i, true);
		}
	WHILE_MS(p, 8000, part_view(part)->end == 1 || !part_end_is(part, END_KNOWN));
	script_isolate(c, follower, false);
	UNTIL(p, part_view(part)->end == 1);
	part->topic->all->events = real_events;
}

struct timed_cursor {
	struct part_cursor cursor;
	unsigned wake_cnt;
	int64_t late_ms;
};

static void pause_again(struct part_cursor *cursor)
{
	struct timed_cursor *t = CONTAINER_OF(cursor, struct timed_cursor, cursor);
	struct part_reading got;

	/* The first pause starts outside the broker's loop, so it is not measured. */
	if (t->wake_cnt++ > 1)
		t->late_ms =
			MAX(t->late_ms, cursor->part->topic->all->timers->now_ms - cursor->due_ms);
	if (part_cursor_fail(cursor, -ENODATA, &got) != READ_NOT_YET)
		t->late_ms = INT64_MAX;
}

static void a_paused_cursor_wakes_on_time(struct program *p)
{
	struct be_partition *part = partition_on(p->c, make_remote_topic(p));
	struct timed_cursor t = { 0 };

	part_cursor_init(&t.cursor, 0, pause_again);
	part_cursor_seek(&t.cursor, part, 0, INT64_MAX);
	pause_again(&t.cursor);
	UNTIL(p, t.wake_cnt > 12);
	part_cursor_cancel(&t.cursor);
	MUST(p, t.late_ms <= 2);
}

static void keep_asking(struct program *p)
{
	MUST(p, !program_open_at(p, &p->c->fleet.v[0], NODE_ROOT, "README", O_RDONLY));
	while (program_size(p) >= 0)
		;
}

/* A request makes the shutdown take a second round. Each round abandons the store's reads. */
static void a_shutdown_does_not_spin(struct program *p)
{
	struct simcluster *c = p->c;
	struct fleet_broker *b = &c->fleet.v[0];
	uint64_t looks;

	script_use_store(p);
	MUST(p, !program_config(p, b, simcluster_topic(T), "remote.storage.enable=true\n"));
	simcluster_program(c, keep_asking, 0);
	program_sleep(p, 10000);
	looks = b->looks;
	simcluster_end(c, 0);
	UNTIL(p, !b->is_up);
	MUST(p, b->looks - looks < 100000);
}

int main(int argc, char **argv)
{
	static const struct script all[] = {
		{ "many_partitions_send_nothing", many_partitions_send_nothing, 3 },
		{ "records_are_lost_on_the_way", records_are_lost_on_the_way, 3 },
		{ "an_append_follows_a_long_rest", an_append_follows_a_long_rest, 3 },
		{ "an_unused_partition_becomes_dormant", an_unused_partition_becomes_dormant, 4 },
		{ "a_writer_keeps_its_sequence_numbers", a_writer_keeps_its_sequence_numbers, 4 },
		{ "a_dormant_partition_gets_a_replica", a_dormant_partition_gets_a_replica, 4 },
		{ "a_timeout_is_not_cached", a_timeout_is_not_cached, 4 },
		{ "a_waiting_cursor_renews_its_view", a_waiting_cursor_renews_its_view, 4 },
		{ "a_wiped_follower_serves_no_view", a_wiped_follower_serves_no_view, 4 },
		{ "a_paused_cursor_wakes_on_time", a_paused_cursor_wakes_on_time, 4 },
		{ "a_shutdown_does_not_spin", a_shutdown_does_not_spin, 3 },
	};

	return script_main(argc, argv, all, ARRAY_CNT(all), NULL);
}
