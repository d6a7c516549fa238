/*
 * Tests the fleet (tests/sim/lib/simmount_fleet.h) with independent brokers. The same seed must
 * reproduce the same run, and each broker must keep all acknowledged changes however it is stopped.
 */
#include "shared/backend/backend_topics.h"
#include "tests/sim/lib/simmount_fleet.h"

#include <linux/fuse.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define CNT 3U
#define LIVES 10U
#define LIFE_US 3000000

/* A client that creates topics one at a time. */
struct maker {
	struct fleet_broker *b;
	uint64_t unique; /* the request in flight; 0 if none */
	unsigned made;	 /* topics acknowledged */
	unsigned found;	 /* topics found at the start of this run */
	bool looks;	 /* it has yet to count the topics of the previous run */
	unsigned left;	 /* topics to create before it stops */
	struct buf *told;
};

static void name_of(unsigned number, char ret[16])
{
	snprintf(ret, 16, "t%u", number);
}

static unsigned count(const struct maker *m)
{
	struct host *host = m->b->m.fs->host;
	unsigned cnt = 0;
	char name[16];

	for (name_of(cnt, name); host_topic_find(host, name); name_of(cnt, name))
		cnt++;
	return cnt;
}

static bool next(void *ctx)
{
	struct fuse_mkdir_in in = { .mode = 0755 };
	struct maker *m = ctx;
	char name[16];

	if (m->looks) {
		m->looks = false;
		m->found = count(m);
		/* One topic may have been created but not acknowledged. */
		assert_in_range(m->found, m->made, m->made + 1);
		m->made = m->found;
	}
	if (m->unique || !m->left)
		return false;
	m->left--;
	name_of(m->made, name);
	m->unique = m->b->m.unique + 1;
	simmount_send(&m->b->m, FUSE_MKDIR, NODE_TOPICS, &in, sizeof(in), name, strlen(name) + 1);
	return true;
}

static void answered(void *ctx, uint64_t unique, int err, const void *data, size_t len)
{
	struct maker *m = ctx;

	assert_int_equal(unique, m->unique);
	assert_int_equal(err, 0);
	m->unique = 0;
	m->made++;
	buf_printf(m->told, "%lld %u %u\n", (long long)m->b->m.now_us, m->b->idx, m->made);
	fleet_wake(m->b);
}

static void end(struct fleet *f, struct fleet_broker *b)
{
	switch (fleet_rnd(f, 4)) {
	case 0:
		fleet_kill(b, false);
		break;
	case 1:
		fleet_kill(b, true);
		break;
	case 2:
		fleet_stop_after(b, 1 + fleet_rnd(f, 50), fleet_rnd(f, 2));
		break;
	default:
		fleet_end(b);
	}
}

static void play(uint64_t seed, struct buf *told)
{
	struct maker makers[CNT] = { 0 };
	struct fleet *f = test_calloc(1, sizeof(*f));

	fleet_init(f, seed, CNT);
	for (unsigned i = 0; i < CNT; i++) {
		makers[i] = (struct maker){ .b = &f->v[i], .told = told };
		f->v[i].next = next;
		f->v[i].answered = answered;
		f->v[i].ctx = &makers[i];
	}
	for (unsigned n = 0; n < LIVES * CNT; n++) {
		int64_t until_us = f->now_us + (int64_t)fleet_rnd(f, LIFE_US / CNT);
		struct fleet_broker *b = &f->v[n % CNT];

		if (!b->is_up) {
			makers[n % CNT].looks = true;
			makers[n % CNT].unique = 0;
			fleet_start(b);
			fleet_wake(b);
		} else if (fleet_rnd(f, 2)) {
			fleet_hold(b, (unsigned)fleet_rnd(f, 100), 700000);
		} else {
			end(f, b);
		}
		for (unsigned i = 0; i < CNT; i++) {
			makers[i].left = 4;
			fleet_wake(&f->v[i]);
		}
		while (fleet_step(f, until_us))
			;
	}
	for (unsigned i = 0; i < CNT; i++) {
		assert_true(f->v[i].lives > 1 && makers[i].made > 10);
		fleet_end(&f->v[i]);
		while (f->v[i].is_up)
			fleet_step(f, INT64_MAX);
	}
	fleet_fini(f);
	test_free(f);
}

static void test_lives(void **state)
{
	struct buf told, again;

	for (uint64_t seed = 1; seed <= 6; seed++) {
		buf_init(&told);
		buf_init(&again);
		play(seed, &told);
		play(seed, &again);
		assert_int_equal(told.len, again.len);
		assert_memory_equal(told.data, again.data, told.len);
		buf_fini(&told);
		buf_fini(&again);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_lives),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
