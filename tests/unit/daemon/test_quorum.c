/* Tests the cluster's metadata log on one of its brokers. */
#include "lib/base/log.h"
#include "raft/metalog/quorum.h"
#include "tests/sim/lib/simdisk.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define NOW 1770028200000
#define TIMEOUT_MS 30000

struct fixture {
	struct simdisk *sim;
	struct store *s;
	struct metalog *m;
	int64_t mono_ms;
	unsigned answer_cnt;
	struct completion tokens[8], *last_token;
	int last_err;
	unsigned refused_cnt;
};

static void on_applied(void *ctx, const struct metadata_result *res, struct completion *token)
{
	struct fixture *f = ctx;

	f->refused_cnt += res->err != 0;
}

static void on_answer(void *ctx, struct completion *token, uint64_t index, int err,
		      const char *sentence)
{
	struct fixture *f = ctx;

	f->answer_cnt++;
	f->last_token = token;
	f->last_err = err;
}

static void no_send(void *ctx, uint32_t node, const struct raft_message *m)
{
}

static void no_propose(void *ctx, uint32_t node, const void *cmd, size_t len)
{
}

static void start_life(struct fixture *f, bool founds, uint64_t incarnation)
{
	struct store_config config = { .reserve_bytes = 1 << 20, .dirty_bytes_max = 1 << 20 };
	struct quorum_options o = { .node = 1,
				    .founds = founds,
				    .incarnation = incarnation,
				    .seed = 7,
				    .election_ms = 1000,
				    .heartbeat_ms = 100,
				    .timeout_ms = TIMEOUT_MS,
				    .ctx = f,
				    .send = no_send,
				    .propose = no_propose,
				    .answer = on_answer };
	struct store_open_report rep;
	char sentence[SENTENCE_MAX];

	assert_int_equal(store_open(simdisk_disk(f->sim), &config, NOW, &f->s, &rep), 0);
	assert_int_equal(metalog_open_quorum(f->s, on_applied, f, &o, f->mono_ms, &f->m, sentence),
			 0);
}

static void start(struct fixture *f, bool founds)
{
	start_life(f, founds, 1);
}

static int set_up(void **state)
{
	struct fixture *f = calloc(1, sizeof(*f));

	assert_non_null(f);
	log_set_level(LOG_NONE);
	f->sim = simdisk_new(7);
	*state = f;
	return 0;
}

static int tear_down(void **state)
{
	struct fixture *f = *state;

	metalog_free(f->m);
	store_free(f->s);
	simdisk_free(f->sim);
	free(f);
	return 0;
}

/* Advances the time by ms, and completes all disk requests along the way. */
static void pass(struct fixture *f, int64_t ms)
{
	struct disk *d = simdisk_disk(f->sim);
	struct disk_req *req;
	struct store_event e;

	for (int64_t end = f->mono_ms + ms; f->mono_ms < end; f->mono_ms += 10) {
		assert_int_equal(quorum_step(f->m, NOW, f->mono_ms), 0);
		store_kick(f->s);
		while ((req = disk_reap(d)))
			store_on_disk(f->s, req);
		for (store_next_event(f->s, &e); e.kind != STORE_NONE; store_next_event(f->s, &e))
			if (e.kind == STORE_SYNCED)
				complete(completion_of(e.token), 0, NULL);
	}
}

static void propose(struct fixture *f, const char *name, unsigned number)
{
	struct completion *token = number ? &f->tokens[number] : NULL;
	struct metadata_cmd cmd = { .kind = METADATA_CREATE,
				    .time_ms = NOW,
				    .topic_id = { (uint8_t)name[0], 1 },
				    .partition_cnt = 1,
				    .mode = 0755 };

	snprintf(cmd.name, sizeof(cmd.name), "%s", name);
	assert_int_equal(quorum_propose(f->m, &cmd, token), -EINPROGRESS);
}

static bool is_there(struct fixture *f, const char *name)
{
	return metadata_find_topic(metalog_state(f->m), name) != NULL;
}

static void test_a_change_is_answered_when_all_have_it(void **state)
{
	struct fixture *f = *state;

	start(f, true);
	pass(f, 3000);
	assert_true(quorum_leads(f->m));
	assert_int_equal(quorum_controller(f->m), 1);
	propose(f, "orders", 5);
	pass(f, 100);
	assert_true(is_there(f, "orders"));
	assert_int_equal(f->answer_cnt, 0);
	assert_false(quorum_is_idle(f->m));
	quorum_on_everywhere(f->m, metadata_applied_index(metalog_state(f->m)));
	pass(f, 10);
	assert_int_equal(f->answer_cnt, 1);
	assert_ptr_equal(f->last_token, &f->tokens[5]);
	assert_int_equal(f->last_err, 0);
	assert_true(quorum_is_idle(f->m));
}

static void test_without_a_controller_a_change_is_given_up(void **state)
{
	struct fixture *f = *state;

	start(f, false);
	propose(f, "own", 0);
	assert_true(quorum_is_idle(f->m)); /* no client waits for that proposal */
	propose(f, "orders", 5);
	assert_false(quorum_is_idle(f->m));
	pass(f, TIMEOUT_MS - 100);
	assert_int_equal(f->answer_cnt, 0);
	pass(f, 200);
	assert_int_equal(f->answer_cnt, 1);
	assert_int_equal(f->last_err, -EHOSTUNREACH);
	assert_false(is_there(f, "orders"));
	assert_true(quorum_is_idle(f->m));
}

/* Appends an entry of the heartbeat's sender that makes it the only voter. */
static void depose(struct fixture *f, const struct raft_message *beat)
{
	struct raft_members members = {
		.cnt = 2, .v = { { .id = beat->to }, { .id = beat->from, .votes = true } }
	};
	uint8_t encoded[RAFT_MEMBERS_LEN_MAX];
	struct raft_entry entry = { .term = beat->term, .kind = RAFT_MEMBERS, .data = encoded };
	struct raft_message append = *beat;

	entry.len = (uint32_t)raft_members_encode(&members, encoded);
	append.index = metadata_applied_index(metalog_state(f->m));
	append.log_term = metadata_applied_term(metalog_state(f->m));
	append.entries = &entry;
	append.entry_cnt = 1;
	quorum_on_message(f->m, f->mono_ms, &append);
}

static void test_an_applied_change_times_out_only_without_a_controller(void **state)
{
	struct fixture *f = *state;
	struct raft_message beat = { .kind = RAFT_APPEND, .from = 2ULL << 32, .term = 9 };

	start(f, true);
	pass(f, 3000);
	propose(f, "orders", 5);
	pass(f, 2LL * TIMEOUT_MS);
	assert_true(is_there(f, "orders"));
	assert_int_equal(f->answer_cnt, 0);

	/* Another broker becomes the controller, and this one no longer votes. */
	beat.to = quorum_id(1, store_directory_id(f->s));
	depose(f, &beat);
	for (int i = 0; i < 4; i++) {
		quorum_on_message(f->m, f->mono_ms, &beat);
		pass(f, TIMEOUT_MS / 2);
	}
	assert_int_equal(f->answer_cnt, 0);
	assert_true(quorum_deadline(f->m) <= f->mono_ms + TIMEOUT_MS / 2);
	pass(f, TIMEOUT_MS / 2 + 100);
	assert_int_equal(f->answer_cnt, 1);
	assert_int_equal(f->last_err, -EHOSTUNREACH);
}

/* Internal topics are created this way. The code that needs one checks again afterward. */
static void test_what_nobody_waits_for_is_made_or_refused_later(void **state)
{
	struct fixture *f = *state;

	start(f, true);
	propose(f, "own", 0);
	pass(f, 100);
	assert_false(is_there(f, "own"));
	pass(f, 3000);
	assert_true(is_there(f, "own"));
	assert_int_equal(f->refused_cnt, 0);
	propose(f, "own", 0);
	pass(f, 100);
	assert_int_equal(f->refused_cnt, 1);
}

static void test_what_was_agreed_on_is_there_after_a_kill(void **state)
{
	struct fixture *f = *state;
	uint64_t term;

	start(f, true);
	pass(f, 3000);
	propose(f, "orders", 5);
	pass(f, 100);
	assert_true(is_there(f, "orders"));
	term = raft_term(quorum_raft(f->m));
	metalog_free(f->m);
	store_free(f->s);
	simdisk_kill(f->sim);
	start(f, false);
	pass(f, 3000);
	assert_true(is_there(f, "orders"));
	assert_true(quorum_leads(f->m));
	assert_true(raft_term(quorum_raft(f->m)) > term);
}

/* The broker learns of its earlier run only when a controller commits those log entries. */
static void test_changes_of_a_life_that_looks_older_are_answered(void **state)
{
	struct fixture *f = *state;
	const uint8_t *id;

	start_life(f, true, 10);
	pass(f, 3000);
	propose(f, "orders", 5);
	pass(f, 100);
	assert_true(is_there(f, "orders"));
	metalog_free(f->m);
	store_free(f->s);
	simdisk_kill(f->sim);

	start_life(f, false, 5);
	id = store_directory_id(f->s);
	propose(f, "early", 6);
	while (metadata_forwarder_life(metalog_state(f->m), id) != 10)
		pass(f, 10);
	propose(f, "late", 7);
	pass(f, 100);
	assert_true(is_there(f, "late"));
	quorum_on_everywhere(f->m, metadata_applied_index(metalog_state(f->m)));
	assert_int_equal(f->answer_cnt, 2);
	assert_true(quorum_is_idle(f->m));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_change_is_answered_when_all_have_it),
		TEST(test_without_a_controller_a_change_is_given_up),
		TEST(test_an_applied_change_times_out_only_without_a_controller),
		TEST(test_what_nobody_waits_for_is_made_or_refused_later),
		TEST(test_what_was_agreed_on_is_there_after_a_kill),
		TEST(test_changes_of_a_life_that_looks_older_are_answered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
