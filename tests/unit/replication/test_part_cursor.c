/* Tests a cursor on a partition that another broker hosts. The test plays that broker. */
#include "replication/driver.h"
#include "replication/read/part_cursor.h"
#include "replication/replica/part_replica.h"
#include "tests/lib/fixtures/store_fixture.h"

#define SELF 1U
#define OTHER 2U
#define TIMEOUT_MS 30000

struct world {
	struct fixture *f;
	struct parts *all;
	struct be_topic topic;
	struct be_partition part, *v[1];
	struct part_cursor cursor;
	struct part_reading got;
	int64_t mono_ms;
	int32_t epoch;	   /* of the responses */
	struct query last; /* the last request that is not a watch */
	unsigned look_cnt, wake_cnt;
	struct timers timers;
};

static int on_open(void *ctx, struct be_partition *p)
{
	return 0;
}

static void on_risen(void *ctx, struct be_partition *p, bool is_late)
{
}

static bool is_reachable(void *ctx, uint32_t node)
{
	return true;
}

static void on_look(void *ctx, struct be_partition *p, uint32_t node, const struct query *l)
{
	struct world *w = ctx;

	if (l->what == QUERY_VIEW && l->v[0] >= 0)
		return;
	w->last = *l;
	w->look_cnt++;
}

static void on_wake(struct part_cursor *c)
{
	CONTAINER_OF(c, struct world, cursor)->wake_cnt++;
}

static void run_round(struct world *w, int64_t after_ms)
{
	w->mono_ms += after_ms;
	w->all->mono_ms = w->mono_ms;
	w->timers.now_ms = w->mono_ms;
	parts_step(w->all);
	timers_run(&w->timers);
	part_remote_step(w->all, 0);
}

/* Responds to the last request, with a view from offset 0 to `end`. */
static void respond(struct world *w, int err, int64_t end, int64_t next)
{
	struct query_answer a = { .id = w->last.id,
				  .err = err,
				  .v = { w->last.v[0], next },
				  .view.end = end,
				  .size.leader_epoch = w->epoch,
				  .sentence = "bad values" };

	part_on_response(&w->part, &a, NULL, 0);
	run_round(w, 0);
}

static void expect(struct world *w, enum part_result result)
{
	assert_int_equal(part_cursor_next(&w->cursor, &w->got), result);
	run_round(w, 0);
}

/* The partition has the offsets 0 to 9, and the cursor has requested the first batch. */
static void begin(struct world *w, struct fixture *f, unsigned flags, unsigned replica_cnt)
{
	struct part_events events = { .ctx = w,
				      .on_open = on_open,
				      .on_risen = on_risen,
				      .query = on_look,
				      .is_reachable = is_reachable };
	struct replica_set set = { .leader = OTHER, .epoch = 1, .version = 1, .min_insync = 1 };

	for (; set.cnt < replica_cnt; set.cnt++)
		set.v[set.cnt] = (struct replica_member){
			.node = OTHER + set.cnt, .incarnation = 1, .in_sync = true, .is_live = true
		};
	*w = (struct world){ .f = f, .mono_ms = 1000, .epoch = 1 };
	open_ok(f);
	assert_int_equal(parts_new(f->s, f->d, &events, &w->all), 0);
	w->all->self = SELF;
	w->all->timers = &w->timers;
	w->all->timeout_ms = TIMEOUT_MS;
	w->topic = (struct be_topic){
		.name = "orders", .home = "orders", .all = w->all, .parts = w->v, .part_cnt = 1
	};
	w->part = (struct be_partition){ .topic = &w->topic, .is_elsewhere = true };
	list_init(&w->topic.waiting);
	list_init(&w->part.waiting);
	list_init(&w->part.feeds);
	list_init(&w->part.fetchers);
	w->v[0] = &w->part;
	run_round(w, 0);
	assert_int_equal(part_on_set(&w->part, 1, &set), 0);
	part_cursor_init(&w->cursor, flags, on_wake);
	part_cursor_seek(&w->cursor, &w->part, 0, INT64_MAX);
	expect(w, READ_NOT_YET);
	respond(w, 0, 10, 0);
	assert_int_equal(w->wake_cnt, 1);
	expect(w, READ_NOT_YET);
	assert_int_equal(w->last.what, QUERY_BATCHES);
	w->look_cnt = w->wake_cnt = 0;
}

static void end(struct world *w)
{
	part_cursor_cancel(&w->cursor);
	part_fini(&w->part);
	parts_free(w->all);
	close_ok(w->f);
}

static void test_damage_is_reported_and_read_again_after_a_pause(void **state)
{
	struct world w;

	begin(&w, *state, CURSOR_PASSES_DAMAGE, 2);
	respond(&w, -EIO, 10, 0);
	run_round(&w, 1);
	expect(&w, READ_DAMAGED);
	assert_true(w.got.is_new && w.got.err == -EIO && !w.cursor.offset);
	assert_string_equal(w.got.why.text, "bad values");
	run_round(&w, 500);
	assert_true(w.wake_cnt == 1 && !w.look_cnt);
	assert_int_equal(parts_cursors_stalled(w.all, READ_DAMAGED), 1);
	run_round(&w, 500);
	assert_int_equal(w.wake_cnt, 2);
	expect(&w, READ_NOT_YET);
	assert_int_equal(w.look_cnt, 1);
	respond(&w, -EIO, 10, 0);
	expect(&w, READ_DAMAGED);
	assert_false(w.got.is_new);
	end(&w);
}

static void test_damage_of_the_only_replica_can_be_passed(void **state)
{
	struct world w;

	begin(&w, *state, CURSOR_PASSES_DAMAGE, 1);
	respond(&w, -EIO, 10, 0);
	expect(&w, READ_NOT_YET);
	assert_int_equal(w.last.what, QUERY_PASS_DAMAGE);
	respond(&w, 0, 10, 4);
	expect(&w, READ_DAMAGED);
	assert_true(!w.got.err && !w.got.from && w.got.to == 4 && w.cursor.offset == 4);
	end(&w);
}

static void test_a_gap_reaches_the_end(void **state)
{
	struct world w;

	begin(&w, *state, 0, 1);
	respond(&w, -ENODATA, 10, 0);
	expect(&w, READ_GAP);
	assert_true(!w.got.is_deleted && w.got.to == 10);
	expect(&w, READ_END);
	end(&w);
}

/* Whatever the replica lacks at the end of its view may still exist. */
static void test_a_replica_that_is_behind_proves_no_gap(void **state)
{
	struct world w;

	begin(&w, *state, 0, 2);
	respond(&w, -ENODATA, 0, 0);
	expect(&w, READ_NOT_YET);
	run_round(&w, 100);
	assert_true(w.look_cnt == 1 && !w.last.v[0]);
	respond(&w, -ENODATA, 6, 0);
	expect(&w, READ_NOT_YET);
	assert_true(w.look_cnt == 2 && w.last.v[0] == 6 && !w.cursor.offset);
	end(&w);
}

/* The offsets up to 6 are cached as a gap. A new leader then reports that the log ends at 2. */
static void truncate_remotely(struct world *w)
{
	respond(w, -ENODATA, 6, 0);
	expect(w, READ_NOT_YET);
	w->epoch = 2;
	respond(w, -ENODATA, 2, 0);
	assert_int_equal(part_view(&w->part)->end, 2);
}

static void test_a_truncation_drops_the_cache(void **state)
{
	struct world w;

	begin(&w, *state, 0, 2);
	truncate_remotely(&w);
	expect(&w, READ_NOT_YET);
	assert_true(w.last.what == QUERY_BATCHES && !w.last.v[0]);
	end(&w);
}

static void test_an_earlier_epoch_does_not_undo_a_truncation(void **state)
{
	const int64_t args[5] = { 0 };
	int64_t result[3];
	struct world w;

	begin(&w, *state, 0, 2);
	truncate_remotely(&w);
	assert_int_equal(part_remote_query(READ_NOW, &w.part, QUERY_POS_OF, args, result), -EAGAIN);
	run_round(&w, 0);
	w.epoch = 1;
	w.look_cnt = 0;
	respond(&w, 0, 10, 0);
	assert_int_equal(part_view(&w.part)->end, 2);
	run_round(&w, 100);
	assert_true(w.look_cnt == 1 && w.last.what == QUERY_POS_OF);
	end(&w);
}

static void test_a_silent_replica_is_unavailable(void **state)
{
	struct world w;

	begin(&w, *state, 0, 1);
	run_round(&w, TIMEOUT_MS);
	run_round(&w, 0);
	assert_int_equal(w.wake_cnt, 1);
	expect(&w, READ_UNAVAILABLE);
	assert_true(w.got.err == -EHOSTUNREACH && part_cursor_is_waiting(&w.cursor));
	end(&w);
}

static void test_a_canceled_cursor_is_not_woken(void **state)
{
	struct world w;

	begin(&w, *state, 0, 1);
	part_cursor_cancel(&w.cursor);
	respond(&w, -EIO, 10, 0);
	run_round(&w, 5000);
	assert_int_equal(w.wake_cnt, 0);
	end(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_damage_is_reported_and_read_again_after_a_pause),
		CASE(test_damage_of_the_only_replica_can_be_passed),
		CASE(test_a_gap_reaches_the_end),
		CASE(test_a_replica_that_is_behind_proves_no_gap),
		CASE(test_a_truncation_drops_the_cache),
		CASE(test_an_earlier_epoch_does_not_undo_a_truncation),
		CASE(test_a_silent_replica_is_unavailable),
		CASE(test_a_canceled_cursor_is_not_woken),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
