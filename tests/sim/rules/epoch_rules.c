/* Scripts that check what a Kafka consumer learns about leader epochs during a failover. */
#include "tests/sim/rules/simrules.h"

#include "lib/protocol/error.h"
#include "tests/sim/kafka/simsocket.h"

#include <stdio.h>

#define TOPIC simcluster_topic(0)
/* Longer than replica.lag.time.max.ms, after which the read barrier gives up. */
#define OUTAGE_US 11000000
#define DELAY_US 20000

static void set_up(struct program *p)
{
	script_make_topic(p, TOPIC, 1);
	program_sleep(p, SETTLE_US);
}

static int32_t leader_epoch(struct program *p)
{
	return metadata_find_topic(script_metadata(p->c), TOPIC)->partitions->epoch;
}

static void put_partition(struct call *q, int32_t known_epoch)
{
	out_cnt(q, 1);
	out_str(q, TOPIC);
	out_cnt(q, 1);
	out_i32(q, 0);
	out_i32(q, known_epoch);
}

/* Sends the request and closes the socket. Returns the offset that ends the response, or -1 if
 * there is none at once. */
static int64_t ask_offset(struct simsocket *s)
{
	struct call response;
	int64_t end = -1;

	simsocket_send(s);
	if (!simsocket_receive(s, DELAY_US / 4, &response)) {
		cur_get(&response.in, cur_left(&response.in) - sizeof(end));
		end = in_i64(&response);
	}
	simsocket_close(s);
	return end;
}

static int64_t ask_epoch_end(struct program *p, unsigned i, int32_t epoch)
{
	struct simsocket *s = simsocket_open(p, &p->c->fleet.v[i]);
	struct call *q = simsocket_begin(s, API_OFFSET_FOR_LEADER_EPOCH, 2);

	put_partition(q, -1);
	out_i32(q, epoch);
	return ask_offset(s);
}

static int64_t ask_latest(struct program *p, unsigned i)
{
	struct simsocket *s = simsocket_open(p, &p->c->fleet.v[i]);
	struct call *q = simsocket_begin(s, API_LIST_OFFSETS, 1);

	out_i32(q, -1);
	out_cnt(q, 1);
	out_str(q, TOPIC);
	out_cnt(q, 1);
	out_i32(q, 0);
	out_i64(q, -1);
	return ask_offset(s);
}

/* The followers have a committed record, and do not know for a long time that it is committed. A
 * consumer that has read it would take a lower end for a truncation. */
static void an_old_epoch_ends_after_its_committed_records(struct program *p)
{
	struct simcluster *c = p->c;
	unsigned old = script_leader(c, TOPIC, 0), a = (old + 1) % 3, b = (old + 2) % 3;
	int32_t epoch = leader_epoch(p);

	simnet_set_links(c->fleet.net, DELAY_US, 0);
	script_append(c, 0, old, 1);
	UNTIL(p, script_end(c, 0, a) == 1 && script_end(c, 0, b) == 1);
	script_cut(c, old, a, true);
	script_cut(c, old, b, true);
	UNTIL(p, script_watermark(c, 0, old) == 1);
	script_cut(c, a, b, true);
	script_cut(c, b, a, true);
	simcluster_kill(c, old, false);
	program_sleep(p, OUTAGE_US);
	MUST(p, !script_watermark(c, 0, a) && !script_watermark(c, 0, b));
	script_cut(c, a, b, false);
	script_cut(c, b, a, false);
	for (unsigned i = 0; !script_watermark(c, 0, a) || !script_watermark(c, 0, b); i++) {
		int64_t end = ask_epoch_end(p, i % 2 ? a : b, epoch);

		MUST(p, i < 10000 && (end == -1 || end == 1));
		program_sleep(p, 1000);
	}
	UNTIL(p, ask_epoch_end(p, a, epoch) == 1);
}

static int fetch_error(struct program *p, unsigned i, int32_t epoch)
{
	struct simsocket *s = simsocket_open(p, &p->c->fleet.v[i]);
	struct call *q = simsocket_begin(s, API_FETCH, 9), response;
	int error;

	out_i32(q, -1);
	out_i32(q, 1000); /* the wait */
	out_i32(q, 1);	  /* minimum bytes */
	out_i32(q, CLUSTER_ANSWER);
	out_i8(q, 0);
	out_i32(q, 0); /* no session */
	out_i32(q, -1);
	put_partition(q, epoch);
	out_i64(q, 0);
	out_i64(q, -1);
	out_i32(q, CLUSTER_ANSWER);
	out_cnt(q, 0);
	simsocket_send(s);
	MUST(p, !simsocket_receive(s, 4 * SETTLE_US, &response));
	/* The head of the response, one topic with its name, and the number of one partition. */
	cur_get(&response.in, 10 + 4 + 2 + strlen(TOPIC) + 4 + 4);
	error = in_i16(&response);
	simsocket_close(s);
	return error;
}

/* The last broker has no replica, and has not heard of the election. */
static void remote_records_of_a_later_epoch_are_fenced(struct program *p)
{
	struct simcluster *c = p->c;
	char line[64];
	int32_t epoch;

	snprintf(line, sizeof(line), "reassign %s 0 2,3,4\n", TOPIC);
	MUST(p, !program_administer(p, "control", line));
	UNTIL(p, script_copy(c, TOPIC, 0, 0) == NO_COPY);
	program_sleep(p, SETTLE_US);
	MUST(p, script_leader(c, TOPIC, 0) == 1);
	epoch = leader_epoch(p);
	c->has_no_relays = true;
	script_cut(c, 0, 4, true);
	simcluster_kill(c, 1, false);
	UNTIL(p, leader_epoch(p) > epoch);
	MUST(p, script_produce(p, 2, 0) == 0);
	MUST(p, fetch_error(p, 4, epoch) == ERROR_FENCED_LEADER_EPOCH);
}

/* The first broker has no replica. The new leader is alone, and so cannot learn that its last
 * record is committed. */
static void a_remote_epoch_ends_after_its_committed_records(struct program *p)
{
	const unsigned old = 2, heir = 3, other = 4;
	struct simcluster *c = p->c;
	char line[64];
	int32_t epoch;

	snprintf(line, sizeof(line), "reassign %s 0 3,4,5\n", TOPIC);
	MUST(p, !program_administer(p, "control", line));
	UNTIL(p, script_copy(c, TOPIC, 0, 0) == NO_COPY && script_copy(c, TOPIC, 0, 1) == NO_COPY);
	program_sleep(p, SETTLE_US);
	MUST(p, !program_administer(p, "control", "elect all\n"));
	MUST(p, script_leader(c, TOPIC, 0) == old);
	epoch = leader_epoch(p);
	simnet_set_links(c->fleet.net, DELAY_US, 0);
	c->has_no_relays = true;
	script_append(c, 0, old, 1);
	UNTIL(p, script_end(c, 0, heir) == 1 && script_end(c, 0, other) == 1);
	for (unsigned i = 0; i < c->cnt; i++)
		if (i != old)
			script_cut(c, old, i, true);
	UNTIL(p, script_watermark(c, 0, old) == 1);
	simcluster_kill(c, other, false);
	simcluster_kill(c, old, false);
	UNTIL(p, script_leader(c, TOPIC, 0) == heir);
	simnet_set_links(c->fleet.net, 0, 0);
	for (unsigned i = 0; i < 100; i++) {
		int64_t end = ask_epoch_end(p, 0, epoch);

		MUST(p, end == -1 || end == 1);
		end = ask_latest(p, 0);
		MUST(p, end == -1 || end == 1);
		program_sleep(p, OUTAGE_US / 50);
	}
	MUST(p, !script_watermark(c, 0, heir));
	script_start(p, other);
	UNTIL(p, ask_epoch_end(p, 0, epoch) == 1 && ask_latest(p, 0) == 1);
}

static const struct script all[] = {
	RULE(an_old_epoch_ends_after_its_committed_records, 3),
	RULE(remote_records_of_a_later_epoch_are_fenced, 5),
	RULE(a_remote_epoch_ends_after_its_committed_records, 5),
};

int main(int argc, char **argv)
{
	return rules_main(argc, argv, all, ARRAY_CNT(all), set_up);
}
