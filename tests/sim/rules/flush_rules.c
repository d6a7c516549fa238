/* Checks the settings sync, flush.messages and flush.ms, on a single broker and in a cluster. */
#include "tests/sim/rules/simrules.h"

#include <fcntl.h>

#define TOPIC "flushed"
#define LINE "line\n"
#define LINE_LEN 5
/* A sync then takes much longer than any message, but no replica leaves the ISR. */
#define SLOWNESS 200

static unsigned leader(struct program *p)
{
	return p->c->cnt == 1 ? 0 : script_leader(p->c, TOPIC, 0);
}

/* A follower, if there is one. */
static struct fleet_broker *other(struct program *p)
{
	return &p->c->fleet.v[(leader(p) + 1) % p->c->cnt];
}

static struct be_partition *partition(struct program *p, unsigned i)
{
	return host_topic_find(p->c->fleet.v[i].m.fs->host, TOPIC)->parts[0];
}

static int64_t shown_end(struct program *p)
{
	return part_view(partition(p, leader(p)))->end;
}

/* The offset up to which all replicas have synced. */
static int64_t synced_end(struct program *p)
{
	int64_t end = INT64_MAX;

	for (unsigned i = 0; i < p->c->cnt; i++)
		end = MIN(end, rules_log(p, TOPIC, i)->synced.next_offset);
	return end;
}

static void configure(struct program *p, const char *text)
{
	MUST(p, !program_tell(p, NODE_TOPICS, TOPIC "/config", text));
}

static void open_file(struct program *p, struct fleet_broker *b, const char *path)
{
	MUST(p, !program_open_at(p, b, NODE_TOPICS, path, O_WRONLY));
}

static void write_line(struct program *p)
{
	MUST(p, !program_write(p, LINE, LINE_LEN));
}

static void set_up(struct program *p)
{
	script_make_topic(p, TOPIC, 1);
	configure(p, "sync=false\n");
	program_sleep(p, SETTLE_US);
	open_file(p, other(p), TOPIC "/0");
	write_line(p);
	MUST(p, !program_fsync(p));
}

static void lose_power(struct program *p)
{
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_kill(p->c, i, true);
	for (unsigned i = 0; i < p->c->cnt; i++)
		simcluster_start(p->c, i);
	UNTIL(p, simcluster_are_mounted(p->c));
	for (unsigned i = 0; i < p->c->cnt; i++)
		UNTIL(p, rules_log(p, TOPIC, i));
}

static void must_survive(struct program *p, int64_t end)
{
	lose_power(p);
	for (unsigned i = 0; i < p->c->cnt; i++)
		MUST(p, rules_log(p, TOPIC, i)->next_offset >= end);
}

/* Whichever disk is slow, on the leader's mount and on a follower's. */
static void every_acks_waits_for_every_disk(struct program *p)
{
	static const char *const settings[] = { "acks=0\n", "acks=1\n", "acks=all\n" };
	int64_t end = 1;

	configure(p, "flush.messages=1\n");
	for (unsigned n = 0; n < ARRAY_CNT(settings) * p->c->cnt * p->c->cnt; n++) {
		struct fleet_broker *slow = &p->c->fleet.v[n % p->c->cnt];

		configure(p, settings[n / p->c->cnt / p->c->cnt]);
		program_close(p);
		open_file(p, &p->c->fleet.v[n / p->c->cnt % p->c->cnt], TOPIC "/all");
		fleet_slow_disk(slow, SLOWNESS);
		write_line(p);
		end++;
		MUST(p, synced_end(p) == end && shown_end(p) == end);
		fleet_slow_disk(slow, 1);
	}
	must_survive(p, end);
}

/* Nobody waits for a line that close() completes. */
static void append_unawaited(struct program *p)
{
	fleet_slow_disk(other(p), SLOWNESS);
	MUST(p, !program_write(p, "tail", 4));
	program_close(p);
	UNTIL(p, rules_log(p, TOPIC, leader(p))->next_offset == 2);
	MUST(p, shown_end(p) == 1 && synced_end(p) == 1);
}

static void a_record_is_visible_only_when_synced(struct program *p)
{
	configure(p, "flush.messages=1\n");
	append_unawaited(p);
	UNTIL(p, shown_end(p) == 2);
	MUST(p, synced_end(p) == 2);
	must_survive(p, 2);
}

static void a_new_leader_shows_only_synced_records(struct program *p)
{
	unsigned old = leader(p);

	configure(p, "flush.messages=1\n");
	for (unsigned i = 0; i < p->c->cnt; i++)
		fleet_slow_disk(&p->c->fleet.v[i], SLOWNESS);
	append_unawaited(p);
	for (unsigned i = 0; i < p->c->cnt; i++)
		UNTIL(p, rules_log(p, TOPIC, i)->next_offset == 2);
	simcluster_kill(p->c, old, false);
	UNTIL(p, leader(p) != old && leader(p) < p->c->cnt && shown_end(p) == 2);
	for (unsigned i = 0; i < p->c->cnt; i++)
		MUST(p, i == old || rules_log(p, TOPIC, i)->synced.next_offset == 2);
}

static void enabling_syncs_the_visible_records(struct program *p)
{
	write_line(p);
	MUST(p, synced_end(p) == 1);
	configure(p, "flush.messages=1\n");
	MUST(p, shown_end(p) == 2);
	program_sleep(p, SETTLE_US);
	must_survive(p, 2);
}

static void disabling_ends_the_syncs(struct program *p)
{
	configure(p, "flush.messages=1\n");
	write_line(p);
	configure(p, "flush.messages=\n");
	write_line(p);
	MUST(p, shown_end(p) == 3);
	WHILE_MS(p, 500, synced_end(p) == 2);
}

static void fewer_than_the_count_are_unsynced(struct program *p)
{
	configure(p, "flush.messages=4\nacks=0\n");
	fleet_slow_disk(other(p), SLOWNESS);
	for (int64_t end = 2; end < 20; end++) {
		write_line(p);
		MUST(p, end - synced_end(p) < 4);
	}
	/* The last records do not reach the count. */
	WHILE_MS(p, 500, synced_end(p) < 19);
}

static void a_producer_waits(struct program *p)
{
	static const char json[] = "{\"value\":\"line\"}\n";

	configure(p, "flush.messages=1\n");
	fleet_slow_disk(other(p), SLOWNESS);
	program_close(p);
	open_file(p, other(p), TOPIC "/producers/lines");
	for (int i = 0; i < 3; i++) {
		MUST(p, program_write_at(p, LINE, LINE_LEN, (uint64_t)i * LINE_LEN) == LINE_LEN);
		MUST(p, synced_end(p) == i + 2);
	}
	program_close(p);
	open_file(p, other(p), TOPIC "/producers/objects.json");
	MUST(p, program_write_at(p, json, strlen(json), 0) == (int)strlen(json));
	MUST(p, synced_end(p) == 5);
	fleet_slow_disk(other(p), 1);
	program_sleep(p, SETTLE_US);
	MUST(p, program_write_at(p, json, strlen(json), strlen(json)) == (int)strlen(json));
	must_survive(p, 6);
	open_file(p, &p->c->fleet.v[0], TOPIC "/producers/lines");
	MUST(p, program_size(p) == 3LL * LINE_LEN);
	program_close(p);
	open_file(p, &p->c->fleet.v[0], TOPIC "/producers/objects.json");
	MUST(p, program_size(p) == 2 * (int64_t)strlen(json));
}

static void write_first_line(struct program *p)
{
	open_file(p, &p->c->fleet.v[0], TOPIC "/producers/first");
	if (program_write_at(p, LINE, LINE_LEN, 0) == LINE_LEN)
		program_close(p);
}

/* The sync of the producer's first record hangs. */
static void a_producer_is_known_before_its_lines(struct program *p)
{
	configure(p, "sync=\n");
	program_close(p);
	open_file(p, other(p), TOPIC "/producers/other");
	MUST(p, program_write_at(p, LINE, LINE_LEN, 0) == LINE_LEN);
	program_sleep(p, SETTLE_US);
	simdisk_hold_syncs(p->c->fleet.v[0].sim, 1);
	simcluster_program(p->c, write_first_line, 0);
	WHILE_MS(p, 100, synced_end(p) == 2);
	simdisk_let_go(p->c->fleet.v[0].sim);
	UNTIL(p, synced_end(p) == 3);
}

static void flush_ms_syncs_at_that_age(struct program *p)
{
	configure(p, "flush.ms=400\n");
	for (int64_t end = 2; end < 4; end++) {
		write_line(p);
		MUST(p, shown_end(p) == end);
		WHILE_MS(p, 300, synced_end(p) == end - 1);
		program_sleep(p, 200000);
		MUST(p, synced_end(p) == end);
	}
}

static void flush_ms_delays_no_sync(struct program *p)
{
	configure(p, "flush.ms=1h\n");
	write_line(p);
	program_sleep(p, 35000000);
	MUST(p, synced_end(p) == 2);
}

/* ---- The default ---- */

static void end_sync_later(struct program *p)
{
	program_sleep(p, SETTLE_US);
	simdisk_let_go(p->c->fleet.v[p->number].sim);
}

/* The next sync of a majority takes half a second. That includes the broker `slow`. */
static void use_default(struct program *p, unsigned slow)
{
	configure(p, "sync=\n");
	program_sleep(p, SETTLE_US);
	for (unsigned i = slow; i <= slow + p->c->cnt / 2; i++) {
		simdisk_hold_syncs(p->c->fleet.v[i % p->c->cnt].sim, 1);
		simcluster_program(p->c, end_sync_later, i % p->c->cnt);
	}
}

/* The offset up to which a majority has synced. */
static int64_t quorum_end(struct program *p)
{
	for (int64_t end = 1;; end++) {
		unsigned cnt = 0;

		for (unsigned i = 0; i < p->c->cnt; i++)
			cnt += rules_log(p, TOPIC, i)->synced.next_offset >= end;
		if (cnt <= p->c->cnt / 2)
			return end - 1;
	}
}

/* A replica outside the quorum gets the records from the others. */
static void must_recover(struct program *p, int64_t end)
{
	lose_power(p);
	for (unsigned i = 0; i < p->c->cnt; i++)
		UNTIL(p, rules_log(p, TOPIC, i)->next_offset >= end);
}

/* With each disk as the fast one, and on each mount. */
static void close_waits_but_write_does_not(struct program *p)
{
	int64_t end = 1;

	program_close(p);
	for (unsigned n = 0; n < p->c->cnt * p->c->cnt; n++) {
		use_default(p, n % p->c->cnt);
		open_file(p, &p->c->fleet.v[n / p->c->cnt], TOPIC "/all");
		write_line(p);
		MUST(p, quorum_end(p) == end && shown_end(p) == end);
		end++;
		MUST(p, !program_close(p));
		MUST(p, quorum_end(p) == end);
	}
	must_recover(p, end);
}

static void a_read_includes_the_unsynced_write(struct program *p)
{
	int64_t end = 1;

	for (unsigned n = 0; n < p->c->cnt * p->c->cnt; n++) {
		use_default(p, leader(p));
		program_close(p);
		open_file(p, &p->c->fleet.v[n % p->c->cnt], TOPIC "/0");
		write_line(p);
		MUST(p, quorum_end(p) == end);
		end++;
		/* The written file stays open, because closing it would wait. */
		MUST(p, !program_open_at(p, &p->c->fleet.v[n / p->c->cnt], NODE_TOPICS, TOPIC "/0",
					 O_RDONLY));
		MUST(p, program_size(p) == end * LINE_LEN && quorum_end(p) == end);
	}
}

static void a_write_with_an_acknowledgment_waits(struct program *p)
{
	use_default(p, leader(p));
	program_close(p);
	MUST(p, !program_open_at(p, other(p), NODE_TOPICS, TOPIC "/0", O_RDWR));
	write_line(p);
	MUST(p, quorum_end(p) == 2);
	must_recover(p, 2);
}

static void close_does_not_wait_with_acks_1(struct program *p)
{
	configure(p, "acks=1\n");
	use_default(p, leader(p));
	write_line(p);
	MUST(p, !program_close(p) && quorum_end(p) == 1);
	UNTIL(p, quorum_end(p) == 2);
}

/* No request takes this long on a steady disk. */
#define STEADY_DISK_US 600

/* Writes until the partition is left unsynced for longer than a sync takes. */
static void write_until_rest(struct program *p)
{
	int64_t since_us = p->c->fleet.now_us;

	for (unsigned cnt = 0; p->c->fleet.now_us - since_us < STEADY_DISK_US; cnt++) {
		const int64_t before = synced_end(p);

		MUST(p, cnt < 10000);
		write_line(p);
		if (synced_end(p) != before)
			since_us = p->c->fleet.now_us;
	}
}

static void a_steady_writer_gets_rests_that_delay_nobody(struct program *p)
{
	p->c->fleet.v[0].is_steady = true;
	configure(p, "sync=true\n");
	for (unsigned n = 0; n < 12; n++) {
		int64_t end, since_us;

		write_until_rest(p);
		end = rules_log(p, TOPIC, 0)->next_offset;
		since_us = p->c->fleet.now_us;
		if (n % 3 == 0)
			MUST(p, !program_fsync(p));
		else if (n % 3 == 1)
			MUST(p, !program_open_at(p, other(p), NODE_TOPICS, TOPIC "/0", O_RDONLY) &&
					program_size(p) == end * LINE_LEN);
		else
			UNTIL(p, shown_end(p) == end);
		MUST(p, n % 3 == 2 || p->c->fleet.now_us - since_us < STEADY_DISK_US + 200);
		open_file(p, other(p), TOPIC "/0");
	}
	must_survive(p, shown_end(p));
}

#define BOTH(script) RULE(script, 1), RULE(script, 3)

static const struct script all[] = {
	BOTH(close_waits_but_write_does_not),
	BOTH(a_read_includes_the_unsynced_write),
	BOTH(a_write_with_an_acknowledgment_waits),
	BOTH(close_does_not_wait_with_acks_1),
	BOTH(every_acks_waits_for_every_disk),
	BOTH(a_record_is_visible_only_when_synced),
	RULE(a_new_leader_shows_only_synced_records, 3),
	BOTH(enabling_syncs_the_visible_records),
	BOTH(disabling_ends_the_syncs),
	BOTH(fewer_than_the_count_are_unsynced),
	BOTH(a_producer_waits),
	RULE(a_producer_is_known_before_its_lines, 1),
	BOTH(flush_ms_syncs_at_that_age),
	RULE(flush_ms_delays_no_sync, 1),
	RULE(a_steady_writer_gets_rests_that_delay_nobody, 1),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
