#include "lib/quota/limiter.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define RATE 1000000ULL
#define BURST (RATE * LIMITER_BURST_MS / 1000)
#define SECOND_US 1000000LL
#define START_US (5 * SECOND_US)

enum { ROOT, ANNA, BOB };

/* A program that transfers `size` bytes again and again. */
struct client {
	struct limiter_waiter waiter;
	struct limiter *limiter;
	uint32_t uid;
	uint64_t size, total;
	unsigned reset_cnt;
};

static struct quota_limit find(void *ctx, uint32_t uid, struct word client_id, enum quota_key key)
{
	if (word_is(client_id, "shared"))
		return (struct quota_limit){ .value = RATE, .client = 1, .is_shared = true };
	return (struct quota_limit){ .value = uid == ROOT	   ? QUOTA_UNLIMITED
					      : quota_is_rate(key) ? RATE
								   : 2 };
}

static int setup(void **state)
{
	struct limiter *l = malloc(sizeof(*l));

	if (!l)
		return -1;
	limiter_init(l);
	l->find = find;
	l->now_us = START_US;
	limiter_reset(l, true);
	*state = l;
	return 0;
}

static int teardown(void **state)
{
	limiter_fini(*state);
	free(*state);
	return 0;
}

static struct allowance produces(const struct limiter *l, uint32_t uid)
{
	return limiter_allowance(l, uid, word_of(""), QUOTA_PRODUCE);
}

static void run(struct client *c, bool has_turn)
{
	const struct allowance a = produces(c->limiter, c->uid);

	for (; has_turn || !limiter_must_wait(c->limiter, &a); has_turn = false) {
		limiter_charge(c->limiter, &a, c->size);
		c->total += c->size;
	}
	limiter_wait(c->limiter, &a, &c->waiter);
}

static void on_wake(struct limiter_waiter *w, bool has_turn)
{
	struct client *c = CONTAINER_OF(w, struct client, waiter);

	if (has_turn)
		run(c, true);
	else
		c->reset_cnt++;
}

static void start(struct client *c, struct limiter *l, uint32_t uid, uint64_t size)
{
	*c = (struct client){ .waiter.wake = on_wake, .limiter = l, .uid = uid, .size = size };
	run(c, false);
}

/* Like the broker, sleeps until each deadline. */
static void pass(struct limiter *l, int64_t us)
{
	int64_t end_us = l->now_us + us;

	while (limiter_deadline_ms(l) <= end_us / 1000) {
		l->now_us = MAX(l->now_us, limiter_deadline_ms(l) * 1000);
		assert_true(limiter_step(l));
	}
	l->now_us = end_us;
	limiter_step(l);
}

static void test_the_rate_holds_for_any_size(void **state)
{
	static const uint64_t sizes[] = { 33, 4096, 3 * RATE };
	struct limiter *l = *state;

	for (size_t i = 0; i < ARRAY_CNT(sizes); i++) {
		struct client c;

		start(&c, l, ANNA, sizes[i]);
		pass(l, 10 * SECOND_US);
		assert_in_range(c.total, 10 * RATE, 10 * RATE + BURST + sizes[i]);
		list_remove(&c.waiter.link);
		pass(l, 60 * SECOND_US);
		assert_int_equal(l->cnt, 0);
	}
}

static void test_clients_of_a_user_take_turns(void **state)
{
	struct client small, large, other;
	struct limiter *l = *state;

	start(&large, l, ANNA, 50000);
	start(&small, l, ANNA, 1000);
	start(&other, l, BOB, 1000);
	pass(l, 10 * SECOND_US);
	assert_in_range(small.total + large.total, 10 * RATE, 10 * RATE + BURST + large.size);
	assert_in_range(large.total / large.size - small.total / small.size, BURST / large.size,
			BURST / large.size + 2);
	assert_in_range(other.total, 10 * RATE, 10 * RATE + BURST + other.size);
	limiter_fini(l);
}

static void test_budgets_are_separate(void **state)
{
	struct limiter *l = *state;
	const struct allowance anna = produces(l, ANNA), root = produces(l, ROOT),
			       reads = limiter_allowance(l, ANNA, word_of(""), QUOTA_CONSUME),
			       first = limiter_allowance(l, ANNA, word_of("shared"), QUOTA_PRODUCE),
			       second = limiter_allowance(l, BOB, word_of("shared"), QUOTA_PRODUCE);

	limiter_charge(l, &anna, BURST + 2 * RATE);
	limiter_charge(l, &root, 100 * RATE);
	assert_int_equal(limiter_delay_ms(l, &anna), 2000);
	assert_false(limiter_must_wait(l, &root) || limiter_must_wait(l, &reads) ||
		     limiter_must_wait(l, &first));
	limiter_charge(l, &first, BURST + RATE);
	assert_int_equal(limiter_delay_ms(l, &second), 1000);
	assert_int_equal(l->throttled_ns[QUOTA_PRODUCE], 3000 * SECOND_US);
}

static void test_a_change_releases_the_waiters(void **state)
{
	struct limiter *l = *state;
	struct allowance a = produces(l, ANNA);
	struct client c;

	start(&c, l, ANNA, 1000 * RATE);
	assert_false(limiter_step(l));
	limiter_reset(l, true);
	assert_int_equal(limiter_deadline_ms(l), 0);
	assert_true(limiter_step(l));
	assert_int_equal(c.reset_cnt, 1);
	limiter_charge(l, &a, 1000 * RATE);
	a = produces(l, ANNA);
	assert_false(limiter_must_wait(l, &a));
	limiter_stop(l);
	limiter_reset(l, true);
	assert_int_equal(produces(l, ANNA).rate, 0);
}

static void test_a_client_that_retries_gets_the_rate(void **state)
{
	struct limiter *l = *state;
	const struct allowance a = produces(l, ANNA);
	uint64_t total = 0;

	while (l->now_us < START_US + 10 * SECOND_US) {
		uint32_t seconds = limiter_admit(l, &a);

		limiter_charge(l, &a, seconds ? 0 : 10000);
		total += seconds ? 0 : 10000;
		pass(l, seconds * SECOND_US + 1000);
	}
	assert_in_range(total, 9 * RATE, 11 * RATE);
}

static void test_waiters_do_not_starve_a_client_that_retries(void **state)
{
	struct limiter *l = *state;
	const struct allowance a = produces(l, ANNA);
	struct client c;

	start(&c, l, ANNA, RATE / 3);
	assert_int_equal(limiter_admit(l, &a), 1);
	pass(l, SECOND_US);
	assert_true(limiter_delay_ms(l, &a) > 0);
	assert_int_equal(limiter_admit(l, &a), 0);
	assert_int_equal(limiter_admit(l, &a), 1);
	/* An unused promise expires. */
	pass(l, 5 * SECOND_US);
	assert_int_equal(limiter_admit(l, &a), 1);
	limiter_fini(l);
}

static void test_connections_count_before_a_quota_exists(void **state)
{
	struct limiter *l = *state;

	limiter_reset(l, false);
	for (int i = 0; i < 3; i++)
		assert_true(limiter_connect(l, ANNA));
	limiter_reset(l, true);
	limiter_disconnect(l, ANNA);
	assert_false(limiter_connect(l, ANNA));
	assert_true(limiter_connect(l, BOB));
	limiter_disconnect(l, ANNA);
	assert_true(limiter_connect(l, ANNA));
	assert_int_equal(l->rejected_connection_cnt, 1);
}

static void test_a_huge_charge_overdraws_the_budget(void **state)
{
	const struct allowance a = produces(*state, ANNA);

	limiter_charge(*state, &a, UINT64_MAX);
	assert_true(limiter_delay_ms(*state, &a) > 1000);
}

static bool is_reported(const struct limiter *l)
{
	struct overdraft o;

	return limiter_next_overdraft(l, &(uint32_t){ 0 }, &o) && o.uid == ANNA && o.rate == RATE;
}

static void test_only_a_lasting_overdraft_is_reported(void **state)
{
	struct limiter *l = *state;
	struct allowance a = limiter_allowance(l, ANNA, word_of(""), QUOTA_PRODUCE);

	/* A burst delays the user for a moment, then the user needs the rate, and then it idles. */
	for (unsigned s = 0; s < 30; s++) {
		limiter_charge(l, &a, s == 0 || (s >= 10 && s < 20) ? RATE : 1);
		l->now_us += SECOND_US;
		limiter_step(l);
		if (s < 12 || s > 22)
			assert_false(is_reported(l));
		else if (s > 13 && s < 20)
			assert_true(is_reported(l));
	}
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_the_rate_holds_for_any_size),
		TEST(test_clients_of_a_user_take_turns),
		TEST(test_budgets_are_separate),
		TEST(test_a_change_releases_the_waiters),
		TEST(test_a_client_that_retries_gets_the_rate),
		TEST(test_waiters_do_not_starve_a_client_that_retries),
		TEST(test_connections_count_before_a_quota_exists),
		TEST(test_a_huge_charge_overdraws_the_budget),
		TEST(test_only_a_lasting_overdraft_is_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
