/*
 * After a kill, logs are recovered a few at a time while the rest are queued. Every request for a
 * log must complete, even if a caller that cannot wait opens queued logs in the meantime.
 */
#include "replication/driver.h"
#include "replication/part_impl.h"
#include "tests/lib/fixtures/store_fixture.h"

#define PARTS 12U

struct counted {
	struct completion token;
	unsigned cnt;
};

struct world {
	struct fixture *f;
	struct parts *all;
	struct be_topic topic;
	struct be_partition parts[PARTS], *v[PARTS];
	struct plog_config config;
	struct counted done[PARTS];
};

static void on_done(struct completion *token, int err, const struct be_why *why)
{
	assert_int_equal(err, 0);
	CONTAINER_OF(token, struct counted, token)->cnt++;
}

static int on_open(void *ctx, struct be_partition *p)
{
	return 0;
}

/* Appends one line to each partition, then kills and reopens the store. */
static void begin(struct world *w, struct fixture *f)
{
	struct part_events events = { .ctx = w, .on_open = on_open };

	*w = (struct world){ .f = f, .config = PLOG };
	open_ok(f);
	tick(f, 1);
	for (unsigned i = 0; i < PARTS; i++)
		assert_int_equal(append(f, plog_ok(f, i, &PLOG), "line\n"), 0);
	simdisk_kill(f->sim);
	bury(f);
	open_ok(f);

	assert_int_equal(parts_new(f->s, f->d, &events, &w->all), 0);
	w->topic = (struct be_topic){ .name = "orders",
				      .home = "orders",
				      .all = w->all,
				      .parts = w->v,
				      .part_cnt = PARTS,
				      .log_config = &w->config };
	memcpy(w->topic.id, ID, sizeof(ID));
	for (unsigned i = 0; i < PARTS; i++) {
		w->parts[i] = (struct be_partition){ .topic = &w->topic, .number = i };
		w->v[i] = &w->parts[i];
	}
}

static void end(struct world *w)
{
	for (unsigned i = 0; i < PARTS; i++)
		part_fini(w->v[i]);
	parts_free(w->all);
}

/* Processes disk completions and events until none is pending. */
static void go_on(struct world *w)
{
	struct fixture *f = w->f;
	struct disk_req *req;
	struct store_event e;

	do {
		while ((req = disk_reap(f->d)))
			store_on_disk(f->s, req);
		store_next_event(f->s, &e);
		if (e.kind == STORE_OPENED)
			part_on_opened(w->all, &e);
	} while (e.kind != STORE_NONE);
}

static void test_everybody_gets_what_they_wait_for(void **state)
{
	struct be_why why;
	struct world w;

	/* `others` is the number of queued logs that another caller opens in the meantime. */
	for (unsigned others = 0; others < PARTS; others++) {
		begin(&w, *state);
		for (unsigned i = 0; i < PARTS; i++) {
			struct read_ctx rc = {};

			assert_int_equal(part_open(&rc, w.v[i], &why), -EAGAIN);
			w.done[i].token.done = on_done;
			assert_int_equal(part_fetch(&rc, w.all, &w.done[i].token), -EINPROGRESS);
		}
		for (unsigned i = 0; i < others; i++)
			assert_int_equal(part_open_now(READ_NOW, w.v[PARTS - 2 - i], &why), 0);
		go_on(&w);
		for (unsigned i = 0; i < PARTS; i++) {
			assert_int_equal(w.done[i].cnt, 1);
			assert_true(w.v[i]->is_open);
		}
		end(&w);
		close_ok(w.f);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_everybody_gets_what_they_wait_for),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
