/*
 * Tests appends that were sent for a producer's owner in an older term. They must be dropped, and
 * must not block the appends of the next owner, even if that is the same broker. Also tests
 * the retries after a gap and after a restart.
 */
#include "replication/driver.h"
#include "replication/replica/part_replica.h"
#include "store/replica/sequences.h"
#include "tests/lib/fixtures/store_fixture.h"

#define SELF 1U
#define INCARNATION 100
#define PRODUCER 77

struct world {
	struct fixture *f;
	struct parts *all;
	struct be_topic topic;
	struct be_partition part, *v[1];
	struct plog_config config;
	int32_t term;
	struct append_head sent; /* the last append to another leader */
	unsigned sent_cnt;
};

static int64_t now_ms(void *ctx)
{
	return NOW;
}

static int32_t term(void *ctx, const struct be_partition *p)
{
	return ((struct world *)ctx)->term;
}

static int on_open(void *ctx, struct be_partition *p)
{
	return 0;
}

static void on_risen(void *ctx, struct be_partition *p, bool is_late)
{
}

/* Sets up a partition that this broker leads, without followers. */
static void begin(struct world *w, struct fixture *f)
{
	struct part_events events = {
		.ctx = w, .now_ms = now_ms, .term = term, .on_open = on_open, .on_risen = on_risen
	};
	struct replica_set set = { .leader = SELF,
				   .epoch = 1,
				   .version = 1,
				   .min_insync = 1,
				   .cnt = 1,
				   .v = { { .node = SELF,
					    .incarnation = INCARNATION,
					    .in_sync = true,
					    .is_live = true } } };
	struct be_why why;

	*w = (struct world){ .f = f, .config = PLOG };
	open_ok(f);
	tick(f, 1);
	assert_int_equal(parts_new(f->s, f->d, &events, &w->all), 0);
	w->all->self = SELF;
	w->topic = (struct be_topic){ .name = "orders",
				      .home = "orders",
				      .all = w->all,
				      .parts = w->v,
				      .part_cnt = 1,
				      .log_config = &w->config };
	memcpy(w->topic.id, ID, sizeof(ID));
	w->part = (struct be_partition){ .topic = &w->topic };
	w->v[0] = &w->part;
	assert_int_equal(part_open_now(READ_NOW, &w->part, &why), 0);
	assert_int_equal(part_on_set(&w->part, INCARNATION, &set), 0);
}

static void end(struct world *w)
{
	part_fini(&w->part);
	parts_free(w->all);
	close_ok(w->f);
}

static void append_from(struct world *w, const struct part_origin *from)
{
	struct record rec = { .value = (const uint8_t *)"x",
			      .value_len = 1,
			      .key_len = RECORD_NULL,
			      .timestamp_ms = NOW,
			      .offset = -1 };
	struct part_appended done;
	struct be_why why;

	assert_int_equal(part_append(&w->part, PART_RECORDS(&rec, 1), from, NULL, &done, &why), 0);
}

/* Appends a record whose last byte has this sequence number, as the owner in as_term. */
static void send(struct world *w, uint32_t sequence, int32_t as_term)
{
	append_from(w, &(struct part_origin){ .kind = ORIGIN_PRODUCER,
					      .sender = PRODUCER,
					      .sequence = sequence,
					      .term = as_term });
}

static void test_an_older_term_holds_up_nothing(void **state)
{
	struct world w;

	begin(&w, *state);
	w.term = 1;
	send(&w, 10, 1);
	assert_int_equal(w.part.log->next_offset, 1);
	/* Another broker owned the producers in between. */
	w.term = 3;
	send(&w, 20, 1);
	assert_int_equal(w.part.log->next_offset, 1);
	send(&w, 30, 3);
	assert_int_equal(w.part.log->next_offset, 2);
	/* A dropped append is not retried. */
	for (unsigned i = 1; i < 100; i++)
		parts_replica_step(w.all, i * 10000);
	assert_int_equal(w.part.log->next_offset, 2);
	end(&w);
}

static void on_send(void *ctx, struct be_partition *p, uint32_t node, const struct append_head *h,
		    const void *data, size_t len)
{
	struct world *w = ctx;

	w->sent = *h;
	w->sent_cnt++;
}

static void test_a_lasting_gap_causes_few_retries(void **state)
{
	struct part_replica *pr;
	struct world w;

	begin(&w, *state);
	pr = w.part.replica;
	pr->r.set.leader = SELF + 1;
	w.all->events.send = on_send;
	w.all->timeout_ms = 1000;
	send(&w, 10, 1);
	send(&w, 30, 1);
	for (w.all->mono_ms = 0; w.all->mono_ms < 100; w.all->mono_ms++) {
		unsigned before = w.sent_cnt;

		part_send_step(pr);
		if (w.sent_cnt > before)
			part_on_answer(&w.part, &(struct append_answer){ .sender = PRODUCER,
									 .id = w.sent.id,
									 .err = -ERANGE });
	}
	assert_in_range(w.sent_cnt, 10, 24);
	end(&w);
}

/* After a crash, the mount replays its newest write first. */
static void test_replays_in_any_order(void **state)
{
	static const uint32_t order[] = { 7, 5, 6 };
	struct world w;

	begin(&w, *state);
	w.all->timeout_ms = 1000;
	for (unsigned i = 0; i < ARRAY_CNT(order); i++) {
		append_from(&w, &(struct part_origin){ .kind = ORIGIN_RESENT,
						       .sender = PRODUCER,
						       .sequence = order[i] });
	}
	for (w.all->mono_ms = 0; w.all->mono_ms < 100; w.all->mono_ms++)
		part_send_step(w.part.replica);
	assert_int_equal(w.part.log->next_offset, ARRAY_CNT(order));
	end(&w);
}

/* A new coordinator sends a transaction's part again, after retention has deleted it. */
static void test_a_deleted_part_counts_as_stored(void **state)
{
	struct world w;

	begin(&w, *state);
	w.all->timeout_ms = 1000;
	append_from(&w, &(struct part_origin){
				.kind = ORIGIN_RESENT, .sender = PRODUCER, .sequence = 0 });
	assert_int_equal(plog_raise_start(w.part.log, 1, strlen("x\n")), 0);
	append_from(&w, &(struct part_origin){
				.kind = ORIGIN_RESENT, .sender = PRODUCER, .sequence = 0 });
	assert_int_equal(w.part.log->next_offset, 1);
	end(&w);
}

struct outcome {
	struct completion done;
	int err;
};

static void on_outcome(struct completion *done, int err, const struct be_why *why)
{
	CONTAINER_OF(done, struct outcome, done)->err = err;
}

static int append_at_start(struct world *w, const struct part_origin *from)
{
	struct record rec = { .key_len = RECORD_NULL, .timestamp_ms = NOW, .offset = -1 };
	struct outcome outcome = { .done.done = on_outcome, .err = -EINPROGRESS };
	struct part_appended done;
	struct be_why why;

	assert_int_equal(part_append(&w->part, PART_RECORDS(&rec, 1), from,
				     &(struct part_condition){ 0 }, &done, &why),
			 0);
	assert_int_equal(part_wait(&w->part, PART_COMMITTED, &outcome.done), -EINPROGRESS);
	part_send_step(w->part.replica);
	return outcome.err;
}

/* A replay arrives after the leader has dropped its sender from the table. */
static void test_a_late_retry_is_not_a_conflict(void **state)
{
	struct part_origin first;
	struct world w;

	begin(&w, *state);
	w.all->timeout_ms = 1000;
	first = part_next_origin(&w.part, &(struct part_condition){ 0 });
	assert_int_equal(append_at_start(&w, NULL), 0);
	sequences_expire(w.part.sequences,
			 &(struct sequences_expiry){ INT64_MAX, INT64_MAX, INT64_MAX });
	assert_null(sequences_find(w.part.sequences, first.sender));
	assert_int_equal(append_at_start(&w, &first), 0);
	assert_int_equal(append_at_start(&w, NULL), -EEXIST);
	assert_int_equal(w.part.log->next_offset, 1);
	end(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_an_older_term_holds_up_nothing),
		CASE(test_a_lasting_gap_causes_few_retries),
		CASE(test_replays_in_any_order),
		CASE(test_a_deleted_part_counts_as_stored),
		CASE(test_a_late_retry_is_not_a_conflict),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
