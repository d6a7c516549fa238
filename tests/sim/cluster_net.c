/* Tests the simulated network (tests/sim/lib/simnet.h) as two or three brokers would use it. */
#include "tests/sim/lib/simnet.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define CNT 3U

struct fixture {
	int64_t now_us;
	struct simnet *all;
	struct net *v[CNT];
	bool refuses[CNT];
	/* The events that each host has received about each other host since the last check. */
	unsigned told[CNT][CNT][NET_REFUSED + 1];
	unsigned last[CNT][CNT]; /* number of the last message */
	unsigned swapped;
	char sentence[SENTENCE_MAX];
};

static bool admit(void *ctx, const struct net_self *peer, char *ret_sentence)
{
	const bool *refuses = ctx;

	if (*refuses)
		snprintf(ret_sentence, SENTENCE_MAX, "no word with %u", peer->node);
	return !*refuses;
}

static void begin(struct fixture *f, unsigned i)
{
	struct net_self self = { .version = 1, .node = i + 1, .incarnation = (uint64_t)f->now_us };
	char sentence[SENTENCE_MAX];

	simnet_boot(f->all, i);
	assert_int_equal(tcp_open(simnet_address(i), NULL, NULL, &self, admit, &f->refuses[i],
				  &f->v[i], sentence),
			 0);
	for (unsigned k = 0; k < CNT; k++)
		if (k != i)
			assert_int_equal(net_peer(f->v[i], k + 1, simnet_address(k)), 0);
}

static void die(struct fixture *f, unsigned i, bool power)
{
	simnet_die(f->all, i, power);
	net_free(f->v[i]);
	f->v[i] = NULL;
}

static void take(struct fixture *f, unsigned i)
{
	struct net_event ev;

	net_step(f->v[i], f->now_us / 1000);
	while (net_next(f->v[i], &ev)) {
		f->told[i][ev.node - 1][ev.kind]++;
		if (ev.kind == NET_REFUSED)
			snprintf(f->sentence, sizeof(f->sentence), "%s", ev.sentence);
		if (ev.kind == NET_MESSAGE) {
			unsigned number;

			assert_int_equal(ev.len, sizeof(number));
			memcpy(&number, ev.data, sizeof(number));
			f->swapped += number < f->last[i][ev.node - 1];
			f->last[i][ev.node - 1] = number;
		}
	}
}

static void run(struct fixture *f, int64_t for_us)
{
	int64_t until_us = f->now_us + for_us;

	memset(f->told, 0, sizeof(f->told));
	while (f->now_us < until_us) {
		f->now_us += 1000;
		simnet_step(f->all);
		for (unsigned i = 0; i < CNT; i++)
			if (f->v[i])
				take(f, i);
	}
}

static bool send(struct fixture *f, unsigned from, unsigned to, unsigned number)
{
	return net_send(f->v[from], to + 1, &(struct iovec){ &number, sizeof(number) }, 1);
}

static int set_up(void **state)
{
	struct fixture *f = test_calloc(1, sizeof(*f));

	f->all = simnet_new(7, &f->now_us);
	simnet_use(f->all);
	for (unsigned i = 0; i < CNT; i++)
		begin(f, i);
	run(f, 200000);
	*state = f;
	return 0;
}

static int tear_down(void **state)
{
	struct fixture *f = *state;

	for (unsigned i = 0; i < CNT; i++)
		if (f->v[i])
			die(f, i, false);
	simnet_free(f->all);
	test_free(f);
	return 0;
}

static void test_messages(void **state)
{
	struct fixture *f = *state;

	for (unsigned n = 1; n <= 100; n++) {
		assert_true(send(f, 0, 1, n));
		assert_true(send(f, 1, 0, n));
	}
	assert_false(send(f, 0, 7, 1));
	run(f, 10000);
	assert_int_equal(f->told[0][1][NET_MESSAGE], 100);
	assert_int_equal(f->told[1][0][NET_MESSAGE], 100);
	assert_int_equal(f->last[0][1], 100);
	assert_int_equal(f->swapped, 0);
}

static void test_faults(void **state)
{
	struct fixture *f = *state;
	struct simnet_counts c;
	unsigned sent = 0;

	simnet_set_faults(f->all, &(struct simnet_faults){
					  .lose = 10, .twice = 10, .overtake = 10, .slow = 50 });
	for (unsigned n = 1; n <= 1000; n++)
		sent += send(f, 0, 1, n);
	run(f, 1000000);
	simnet_counts(f->all, &c);
	assert_int_equal(sent, 1000);
	assert_true(c.lost > 50 && c.twice > 50 && f->swapped > 50);
	assert_int_equal(f->told[1][0][NET_MESSAGE], 1000 - c.lost + c.twice);
}

static void test_kill_and_restart(void **state)
{
	struct fixture *f = *state;

	die(f, 1, false);
	run(f, 300000);
	assert_int_equal(f->told[0][1][NET_PARTS], 1);
	assert_int_equal(f->told[0][1][NET_GONE], 1);
	assert_int_equal(f->told[0][2][NET_PARTS], 0);
	assert_false(send(f, 0, 1, 1));
	begin(f, 1);
	run(f, 2000000);
	assert_int_equal(f->told[0][1][NET_MEETS], 1);
	assert_int_equal(f->told[1][0][NET_MEETS], 1);
	assert_true(send(f, 0, 1, 1));
}

/* A power loss is silent, so the peer notices it only after a timeout. */
static void test_power_loss(void **state)
{
	struct fixture *f = *state;

	die(f, 1, true);
	for (unsigned n = 0; n < 38; n++) {
		assert_true(send(f, 0, 1, n));
		run(f, 100000);
		assert_int_equal(f->told[0][1][NET_PARTS], 0);
	}
	run(f, 1000000);
	assert_int_equal(f->told[0][1][NET_PARTS], 1);
	assert_int_equal(f->told[0][1][NET_GONE], 0);
	begin(f, 1);
	run(f, 3000000);
	assert_int_equal(f->told[0][1][NET_MEETS], 1);
}

static void test_short_cut(void **state)
{
	struct fixture *f = *state;

	simnet_cut(f->all, 0, 1, true);
	for (unsigned n = 1; n <= 10; n++)
		assert_true(send(f, 0, 1, n) && send(f, 1, 0, n));
	run(f, 1000000);
	assert_int_equal(f->told[1][0][NET_MESSAGE], 0);
	assert_int_equal(f->told[0][1][NET_MESSAGE], 10);
	simnet_cut(f->all, 0, 1, false);
	assert_true(send(f, 0, 1, 11));
	run(f, 1000000);
	assert_int_equal(f->told[1][0][NET_MESSAGE], 11);
	assert_int_equal(f->swapped, 0);
	assert_int_equal(f->told[1][0][NET_PARTS] + f->told[0][1][NET_PARTS], 0);
}

/* A cut in one direction also blocks the ACKs, so both connections break. */
static void test_long_cut(void **state)
{
	struct fixture *f = *state;
	unsigned parted = 0;

	simnet_cut(f->all, 0, 1, true);
	for (unsigned n = 1; n <= 60; n++) {
		send(f, 0, 1, n);
		send(f, 1, 0, n);
		run(f, 100000);
		parted += f->told[0][1][NET_PARTS] + f->told[1][0][NET_PARTS];
		assert_int_equal(f->told[0][1][NET_GONE] + f->told[1][0][NET_GONE], 0);
	}
	assert_int_equal(parted, 2);
	assert_false(send(f, 0, 1, 1) || send(f, 1, 0, 1));
	simnet_cut(f->all, 0, 1, false);
	run(f, 3000000);
	assert_int_equal(f->told[0][1][NET_MEETS], 1);
	assert_int_equal(f->told[1][0][NET_MEETS], 1);
	assert_true(send(f, 0, 1, 1) && send(f, 1, 0, 1));
}

static void test_refusal(void **state)
{
	struct fixture *f = *state;

	f->refuses[1] = true;
	net_introduce(f->v[0], &(struct net_self){ .version = 1, .node = 1, .incarnation = 5 });
	run(f, 100000);
	assert_true(f->told[0][1][NET_REFUSED] > 0);
	assert_string_equal(f->sentence, "no word with 1");
	assert_int_equal(f->told[0][1][NET_PARTS], 1);
	assert_false(send(f, 0, 1, 1));
	/* The other hosts connect to it again. */
	assert_int_equal(f->told[0][2][NET_MEETS], 1);
	assert_int_equal(f->told[2][0][NET_MEETS], 1);
	f->refuses[1] = false;
	run(f, 2000000);
	assert_int_equal(f->told[0][1][NET_MEETS], 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_messages, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_faults, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_kill_and_restart, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_power_loss, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_short_cut, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_long_cut, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_refusal, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
