/*
 * Share consumers and the administration of their group, on every broker and through random faults.
 * Each consumer also stores its session, as the gateway does.
 */
#include "lib/protocol/error.h"
#include "lib/protocol/share_ticket.h"
#include "tests/sim/faults/simfaults.h"
#include "tests/sim/kafka/simsocket.h"

#include <errno.h>

#define TOPIC "jobs"
#define GROUP "workers"
#define RECORDS 200
#define LOCK "share.record.lock.duration.ms"
#define RESOURCE_GROUP 32

struct consumer {
	struct program *p;
	struct simsocket *socket;
	uint64_t holder;
	uint8_t state[64];
	size_t state_len;
	int32_t epoch;
	/* From the last response. */
	int ack_error, deliveries;
	int64_t first, end; /* its first run of records */
};

static struct {
	int64_t accepted_us[RECORDS]; /* when a consumer learned that; 0: never */
	uint8_t topic_id[16];
	unsigned consumer_cnt;
	bool ends;
} model;

/* Sends the request of s, and closes s after the caller has parsed the response. */
static struct call ask(struct program *p, struct simsocket *s, struct call *q)
{
	struct call a;

	out_tags(q);
	simsocket_send(s);
	MUST(p, !simsocket_receive(s, CLUSTER_HEAL_US, &a) && !in_i32(&a));
	return a;
}

static int in_error(struct call *a)
{
	int error = in_i16(a);

	in_text(a);
	return error;
}

/* ---- Administration ---- */

static int configure(struct program *p, struct simsocket *s, const char *name, const char *value)
{
	struct call *q = simsocket_begin(s, API_INCREMENTAL_ALTER_CONFIGS, 0), a;

	out_cnt(q, 1);
	out_i8(q, RESOURCE_GROUP);
	out_str(q, GROUP);
	out_cnt(q, 1);
	out_str(q, name);
	out_i8(q, 0);
	out_str(q, value);
	out_i8(q, 0);
	a = ask(p, s, q);
	MUST(p, in_cnt(&a) == 1);
	return in_error(&a);
}

static bool has_setting(struct program *p, struct simsocket *s, const char *name, const char *value)
{
	struct call *q = simsocket_begin(s, API_DESCRIBE_CONFIGS, 1), a;

	out_cnt(q, 1);
	out_i8(q, RESOURCE_GROUP);
	out_str(q, GROUP);
	out_cnt(q, 1);
	out_str(q, name);
	out_i8(q, 0);
	a = ask(p, s, q);
	return in_cnt(&a) == 1 && !in_error(&a) && in_i8(&a) == RESOURCE_GROUP &&
	       word_is(in_text(&a), GROUP) && in_cnt(&a) == 1 && word_is(in_text(&a), name) &&
	       word_is(in_text(&a), value);
}

/* Returns -1 if the group has no start offset. */
static int64_t get_start(struct program *p, struct simsocket *s)
{
	struct call *q = simsocket_begin(s, API_DESCRIBE_SHARE_GROUP_OFFSETS, 1), a;

	out_cnt(q, 1);
	out_str(q, GROUP);
	out_cnt(q, -1);
	out_tags(q);
	a = ask(p, s, q);
	MUST(p, in_cnt(&a) == 1 && word_is(in_text(&a), GROUP));
	if (!in_cnt(&a))
		return -1;
	MUST(p,
	     word_is(in_text(&a), TOPIC) && cur_get(&a.in, 16) && in_cnt(&a) == 1 && !in_i32(&a));
	return in_i64(&a);
}

/* Deletes the start offset if `off` is negative. */
static void set_start(struct program *p, struct simsocket *s, int64_t off)
{
	struct call *q = simsocket_begin(
		s, off < 0 ? API_DELETE_SHARE_GROUP_OFFSETS : API_ALTER_SHARE_GROUP_OFFSETS, 0);
	struct call a;

	out_str(q, GROUP);
	out_cnt(q, 1);
	out_str(q, TOPIC);
	if (off >= 0) {
		out_cnt(q, 1);
		out_i32(q, 0);
		out_i64(q, off);
		out_tags(q);
	}
	out_tags(q);
	a = ask(p, s, q);
	MUST(p,
	     !in_error(&a) && in_cnt(&a) == 1 && word_is(in_text(&a), TOPIC) && cur_get(&a.in, 16));
	MUST(p, (off < 0 || (in_cnt(&a) == 1 && !in_i32(&a))) && !in_error(&a));
}

/* Returns the start of the log, or a negated error code. */
static int64_t delete_records(struct program *p, struct simsocket *s, int64_t off)
{
	struct call *q = simsocket_begin(s, API_DELETE_RECORDS, 0), a;
	int64_t start;
	int error;

	out_cnt(q, 1);
	out_str(q, TOPIC);
	out_cnt(q, 1);
	out_i32(q, 0);
	out_i64(q, off);
	out_i32(q, 30000);
	a = ask(p, s, q);
	MUST(p, in_cnt(&a) == 1 && word_is(in_text(&a), TOPIC) && in_cnt(&a) == 1 && !in_i32(&a));
	start = in_i64(&a);
	error = in_i16(&a);
	return error ? -error : start;
}

/* ---- Consumers ---- */

/* Accepts the records of the last response. */
static void send_fetch(const struct consumer *c, int32_t wait_ms, uint8_t flags)
{
	struct call *q = simsocket_begin(c->socket, API_SHARE_FETCH, 1);
	const struct share_ticket ticket = {
		{ (const char *)c->state, c->state_len }, sizeof(c->state), c->holder, flags
	};

	out_str(q, GROUP);
	out_str(q, "member");
	out_i32(q, c->epoch);
	out_i32(q, wait_ms);
	out_i32(q, 1);
	out_i32(q, MIB);
	out_i32(q, 3); /* records */
	out_i32(q, 3);
	out_cnt(q, 1);
	buf_put(q->out, model.topic_id, sizeof(model.topic_id));
	out_cnt(q, 1);
	out_i32(q, 0);
	out_cnt(q, c->first < c->end);
	if (c->first < c->end) {
		out_i64(q, c->first);
		out_i64(q, c->end - 1);
		out_bytes(q, "\1", 1);
		out_tags(q);
	}
	out_tags(q);
	out_tags(q);
	out_cnt(q, 0);
	out_tags(q);
	share_ticket_put(&ticket, q->out);
	simsocket_send(c->socket);
}

static void in_partition(struct consumer *c, struct call *a, int64_t sent_us)
{
	MUST(c->p, cur_get(&a->in, 16) && in_cnt(a) == 1 && !in_i32(a));
	in_error(a);
	c->ack_error = in_error(a);
	for (; !c->ack_error && c->first < c->end; c->first++)
		model.accepted_us[c->first] = model.accepted_us[c->first] ?: c->p->c->fleet.now_us;
	c->first = c->end = 0;
	in_i64(a); /* leader and its epoch */
	in_tags(a);
	in_bytes(a);
	for (int32_t cnt = in_cnt(a); cnt > 0; cnt--) {
		int64_t first = in_i64(a), last = in_i64(a);
		int deliveries = in_i16(a);

		in_tags(a);
		MUST(c->p, first >= 0 && first <= last && last < RECORDS);
		for (int64_t off = first; off <= last; off++)
			MUST(c->p, !model.accepted_us[off] || model.accepted_us[off] >= sent_us);
		if (c->end)
			continue;
		c->first = first;
		c->end = last + 1;
		c->deliveries = deliveries;
	}
}

/* Returns false if no response has arrived. */
static bool fetch(struct consumer *c, int32_t wait_ms, uint8_t flags)
{
	int64_t sent_us = c->p->c->fleet.now_us;
	struct share_ticket ticket;
	struct word rest;
	struct call a;

	send_fetch(c, wait_ms, flags);
	if (simsocket_receive(c->socket, CLUSTER_HEAL_US, &a))
		return false;
	rest = call_rest(&a);
	MUST(c->p, share_ticket_take(&rest, &ticket) && ticket.state.len <= sizeof(c->state));
	memcpy(c->state, ticket.state.text, ticket.state.len);
	c->state_len = ticket.state.len;
	c->epoch++;
	MUST(c->p, !in_i32(&a) && !in_error(&a) && in_i32(&a));
	if (in_cnt(&a))
		in_partition(c, &a, sent_us);
	return true;
}

static void consume(struct program *p)
{
	struct consumer c = { .p = p, .holder = p->number };

	for (uint8_t flags = 0; !model.ends; program_sleep(p, (int64_t)program_rnd(p, 400000))) {
		struct fleet_broker *b = program_mount(p);

		if (!b)
			continue;
		c.socket = c.socket ?: simsocket_open(p, b);
		flags = fetch(&c, 200, flags) ? 0 : TICKET_IS_REPEATED;
		if (flags || !program_rnd(p, 10)) {
			simsocket_close(c.socket);
			c.socket = NULL;
		}
	}
	simsocket_close(c.socket);
	model.consumer_cnt--;
}

/* ---- Scripts ---- */

static void prepare(struct program *p, const char *lock_ms)
{
	struct simsocket *s = simsocket_open(p, program_mount(p));

	memset(&model, 0, sizeof(model));
	script_make_topic(p, TOPIC, 1);
	memcpy(model.topic_id, metadata_find_topic(script_metadata(p->c), TOPIC)->id,
	       sizeof(model.topic_id));
	MUST(p, !configure(p, s, "share.auto.offset.reset", "earliest") &&
			!configure(p, s, LOCK, lock_ms));
	simsocket_close(s);
}

static void produce(struct program *p, unsigned cnt)
{
	char lines[2 * RECORDS + 1] = "";

	for (size_t i = 0; i < cnt; i++)
		memcpy(lines + 2 * i, "x\n", 3);
	script_put(p, TOPIC "/0", lines);
}

static void every_broker_administers(struct program *p)
{
	prepare(p, "30000");
	produce(p, RECORDS);
	for (unsigned i = 0; i < p->c->cnt; i++) {
		struct simsocket *s = simsocket_open(p, &p->c->fleet.v[i]);
		const char *lock_ms = i % 2 ? "20000" : "40000";

		MUST(p, !configure(p, s, LOCK, lock_ms) && has_setting(p, s, LOCK, lock_ms));
		MUST(p, configure(p, s, LOCK, "never") == ERROR_INVALID_CONFIG);
		set_start(p, s, 100 + i);
		MUST(p, get_start(p, s) == 100 + i);
		set_start(p, s, -1);
		MUST(p, get_start(p, s) == -1);
		MUST(p, delete_records(p, s, RECORDS + 1) == -ERROR_OFFSET_OUT_OF_RANGE);
		MUST(p, delete_records(p, s, 10 + i) == 10 + i);
		UNTIL(p, delete_records(p, s, 0) == 10 + i);
		simsocket_close(s);
	}
}

static void a_lost_response_is_no_delivery(struct program *p)
{
	struct consumer c = { .p = p, .holder = 1 };

	prepare(p, "600000");
	produce(p, RECORDS);
	for (unsigned i = 0; i < p->c->cnt; i++) {
		struct consumer lost;

		c.socket = simsocket_open(p, &p->c->fleet.v[i]);
		lost = c;
		MUST(p, fetch(&lost, 10000, 0) && !lost.ack_error && lost.end == 3 * (i + 1L));
		MUST(p, fetch(&c, 10000, TICKET_IS_REPEATED));
		MUST(p, c.first == lost.first && c.end == lost.end && c.deliveries == 1);
		simsocket_close(c.socket);
	}
}

static void produce_later(struct program *p)
{
	program_sleep(p, 1000000);
	produce(p, 1);
}

static void a_record_ends_the_wait(struct program *p)
{
	struct consumer c = { .p = p, .holder = 1 };

	prepare(p, "600000");
	for (unsigned i = 0; i < p->c->cnt; i++) {
		int64_t start_us = p->c->fleet.now_us;

		c.socket = simsocket_open(p, &p->c->fleet.v[i]);
		MUST(p, fetch(&c, 300, 0) && !c.end && p->c->fleet.now_us >= start_us + 290000);
		simcluster_program(p->c, produce_later, 0);
		MUST(p, fetch(&c, 60000, 0) && c.first == i &&
				p->c->fleet.now_us < start_us + 3000000);
		simsocket_close(c.socket);
	}
}

static void an_accepted_record_never_returns(struct program *p)
{
	struct simsocket *s;

	prepare(p, "2000");
	MUST(p, !program_tell(p, NODE_GROUPS, GROUP "/config", "max.deliveries=1000\n"));
	produce(p, RECORDS);
	while (model.consumer_cnt < 3)
		simcluster_program(p->c, consume, ++model.consumer_cnt);
	UNTIL(p, model.accepted_us[0]);
	simnet_set_faults(p->c->fleet.net,
			  &(struct simnet_faults){ .lose = 200, .twice = 100, .overtake = 100 });
	simfaults_inject(p, 8000000, false);
	simcluster_heal(p->c);
	UNTIL(p, simcluster_is_whole(p->c));
	s = simsocket_open(p, program_mount(p));
	UNTIL(p, get_start(p, s) == RECORDS);
	simsocket_close(s);
	model.ends = true;
	UNTIL(p, !model.consumer_cnt);
}

int main(int argc, char **argv)
{
	static const struct script scripts[] = {
		{ "every_broker_administers", every_broker_administers, 3 },
		{ "a_lost_response_is_no_delivery", a_lost_response_is_no_delivery, 3 },
		{ "a_record_ends_the_wait", a_record_ends_the_wait, 3 },
		{ "an_accepted_record_never_returns", an_accepted_record_never_returns, 3 },
	};

	return script_main(argc, argv, scripts, ARRAY_CNT(scripts), NULL);
}
