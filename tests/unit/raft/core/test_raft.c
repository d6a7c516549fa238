/* Tests Raft rules that random tests rarely reach. The test acts as the peers of one node. */
#include "raft/core/raft.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define SELF 1U
#define ELECTION_MS 100

struct fixture {
	struct raft *r;
	int64_t now_ms;
	struct raft_update u;
};

static const struct raft_members FIVE = {
	.cnt = 5, .v = { { 1, true }, { 2, true }, { 3, true }, { 4, true }, { 5, true } }
};

static int setup(void **state)
{
	static struct fixture f;
	struct raft_options o = {
		.id = SELF, .seed = 7, .election_ms = ELECTION_MS, .heartbeat_ms = 20
	};

	f = (struct fixture){ .r = raft_new(&o, 0, 3, 0, 0, 0, &FIVE) };
	assert_non_null(f.r);
	/* Entry 2 is from a leader that crashed before replicating it. */
	assert_int_equal(raft_load(f.r, 1, RAFT_COMMAND, "a", 1), 0);
	assert_int_equal(raft_load(f.r, 2, RAFT_COMMAND, "b", 1), 0);
	*state = &f;
	return 0;
}

static int teardown(void **state)
{
	raft_free(((struct fixture *)*state)->r);
	return 0;
}

/* Completes the node's disk writes immediately, and keeps the last update. */
static void settle(struct fixture *f)
{
	for (unsigned i = 0; i < 4; i++) {
		raft_take(f->r, &f->u);
		if (f->u.save)
			raft_on_saved(f->r, f->u.save);
		if (f->u.write_from)
			raft_on_written(f->r, f->u.write, f->u.write_to);
	}
}

static void hear(struct fixture *f, struct raft_message m)
{
	m.to = SELF;
	if (!m.term)
		m.term = raft_term(f->r);
	assert_int_equal(raft_on_message(f->r, f->now_ms, &m), 0);
	settle(f);
}

static void wait_ms(struct fixture *f, int64_t ms)
{
	f->now_ms += ms;
	raft_tick(f->r, f->now_ms);
	settle(f);
}

static void elect(struct fixture *f)
{
	uint64_t term = raft_term(f->r) + 1;

	wait_ms(f, 3 * ELECTION_MS);
	assert_int_equal(raft_role(f->r), RAFT_PRECANDIDATE);
	for (uint64_t id = 2; id <= 3; id++)
		hear(f, (struct raft_message){
				.kind = RAFT_PREVOTE, .from = id, .term = term, .ok = true });
	assert_int_equal(raft_role(f->r), RAFT_CANDIDATE);
	for (uint64_t id = 2; id <= 3; id++)
		hear(f, (struct raft_message){ .kind = RAFT_VOTE, .from = id, .ok = true });
	assert_int_equal(raft_role(f->r), RAFT_LEADER);
	assert_int_equal(raft_term(f->r), term);
}

static void have(struct fixture *f, uint64_t from, uint64_t index)
{
	hear(f, (struct raft_message){
			.kind = RAFT_APPENDED, .from = from, .ok = true, .index = index });
}

static void test_impossible_messages_are_rejected(void **state)
{
	struct raft_entry other = { .term = 3, .kind = RAFT_NOOP };
	struct raft_message append = { .kind = RAFT_APPEND,
				       .from = 2,
				       .to = SELF,
				       .term = 3,
				       .entries = &other,
				       .entry_cnt = 1 };
	struct fixture *f = *state;

	assert_true(raft_restore_commit(f->r, 2, 2));
	assert_int_equal(raft_on_message(f->r, 0, &append), -EBADMSG);
	assert_int_equal(raft_last_index(f->r), 2);
	elect(f);
	have(f, 2, UINT64_MAX);
	assert_int_equal(raft_match(f->r, 2), 0);
}

/* Figure 8 of the Raft paper: a majority has entry 2, but a leader of term 3 could overwrite it. */
static void test_an_old_entry_is_agreed_on_with_one_of_the_term(void **state)
{
	struct fixture *f = *state;

	elect(f);
	have(f, 2, 2);
	have(f, 3, 2);
	assert_int_equal(f->u.commit, 0);
	assert_false(raft_is_settled(f->r));
	have(f, 2, 3);
	have(f, 3, 3);
	assert_int_equal(f->u.commit, 3);
	assert_true(raft_is_settled(f->r));
}

static void test_members_change_one_by_one_and_not_before_the_term_has_begun(void **state)
{
	struct fixture *f = *state;
	struct raft_members four = FIVE, three = FIVE;
	uint64_t index, term;

	four.cnt = 4;
	three.cnt = 3;
	elect(f);
	assert_int_equal(raft_propose_members(f->r, &four, &index, &term), -EBUSY);
	have(f, 2, 3);
	have(f, 3, 3);
	assert_int_equal(raft_propose_members(f->r, &three, &index, &term), -EINVAL);
	assert_int_equal(raft_propose_members(f->r, &four, &index, &term), 0);
	assert_int_equal(raft_propose_members(f->r, &three, &index, &term), -EBUSY);
	have(f, 2, index);
	have(f, 3, index);
	assert_int_equal(raft_propose_members(f->r, &three, &index, &term), 0);
}

static void test_a_leader_that_is_removed_leads_until_that_is_agreed_on(void **state)
{
	struct fixture *f = *state;
	struct raft_members others = {
		.cnt = 4, .v = { { 2, true }, { 3, true }, { 4, true }, { 5, true } }
	};
	uint64_t index, term;

	elect(f);
	have(f, 2, 3);
	have(f, 3, 3);
	assert_int_equal(raft_propose_members(f->r, &others, &index, &term), 0);
	settle(f);
	have(f, 2, index);
	have(f, 3, index);
	/* Two of four are not a majority, and the leader's own replica is not counted. */
	assert_int_equal(raft_role(f->r), RAFT_LEADER);
	have(f, 4, index);
	assert_int_equal(f->u.commit, index);
	assert_int_equal(raft_role(f->r), RAFT_FOLLOWER);
}

static void test_while_a_leader_is_heard_from_nobody_else_is_elected(void **state)
{
	struct fixture *f = *state;

	hear(f, (struct raft_message){ .kind = RAFT_APPEND, .from = 2, .term = 4 });
	assert_int_equal(raft_leader(f->r), 2);
	hear(f, (struct raft_message){
			.kind = RAFT_ASK_VOTE, .from = 3, .term = 9, .index = 9, .log_term = 8 });
	assert_int_equal(raft_term(f->r), 4);
	f->now_ms += ELECTION_MS;
	hear(f, (struct raft_message){
			.kind = RAFT_ASK_VOTE, .from = 3, .term = 9, .index = 9, .log_term = 8 });
	assert_int_equal(raft_term(f->r), 9);
}

static void test_a_leader_whose_process_is_gone_is_not_waited_for(void **state)
{
	struct fixture *f = *state;

	hear(f, (struct raft_message){ .kind = RAFT_APPEND, .from = 2, .term = 4 });
	raft_on_gone(f->r, f->now_ms, 3);
	wait_ms(f, ELECTION_MS / 2);
	assert_int_equal(raft_role(f->r), RAFT_FOLLOWER);
	assert_int_equal(raft_leader(f->r), 2);
	raft_on_gone(f->r, f->now_ms, 2);
	wait_ms(f, ELECTION_MS / 4);
	assert_int_equal(raft_role(f->r), RAFT_PRECANDIDATE);
}

static void test_a_vote_is_given_when_it_is_saved_and_once(void **state)
{
	struct fixture *f = *state;
	struct raft_message m = {
		.kind = RAFT_ASK_VOTE, .from = 3, .to = SELF, .term = 9, .index = 9, .log_term = 8
	};
	uint64_t save;

	assert_int_equal(raft_on_message(f->r, 0, &m), 0);
	raft_take(f->r, &f->u);
	assert_int_equal(f->u.vote, 3);
	assert_int_equal(f->u.message_cnt, 0);
	save = f->u.save;
	raft_on_saved(f->r, save);
	raft_take(f->r, &f->u);
	assert_int_equal(f->u.message_cnt, 1);
	assert_true(f->u.messages[0].ok);
	m.from = 4;
	assert_int_equal(raft_on_message(f->r, 0, &m), 0);
	raft_take(f->r, &f->u);
	assert_int_equal(f->u.message_cnt, 1);
	assert_false(f->u.messages[0].ok);
}

/* Returns the last index that the node acknowledges, or 0. */
static uint64_t acknowledged(struct fixture *f)
{
	uint64_t index = 0;

	raft_take(f->r, &f->u);
	for (unsigned i = 0; i < f->u.message_cnt; i++)
		if (f->u.messages[i].kind == RAFT_APPENDED && f->u.messages[i].ok)
			index = f->u.messages[i].index;
	return index;
}

/*
 * With a slow disk, a snapshot arrives or a write fails before two entries are written. The leader
 * then sends those entries again.
 */
static void take_again_what_is_being_written(struct fixture *f, bool fails)
{
	struct raft_entry e[2] = { { .term = 4 }, { .term = 4 } };
	struct raft_message m = { .kind = RAFT_APPEND,
				  .from = 2,
				  .to = SELF,
				  .term = 4,
				  .index = 2,
				  .log_term = 2,
				  .entries = e,
				  .entry_cnt = 2 };
	uint64_t first;

	hear(f, (struct raft_message){ .kind = RAFT_APPEND, .from = 2, .term = 4 });
	assert_int_equal(raft_on_message(f->r, 0, &m), 0);
	assert_int_equal(acknowledged(f), 2);
	first = f->u.write;
	assert_int_equal(f->u.write_to, 4);
	if (fails)
		raft_on_failed(f->r, 0);
	else
		raft_on_installed(f->r, 3, 4, &FIVE);
	assert_int_equal(raft_on_message(f->r, 0, &m), 0);
	assert_int_equal(acknowledged(f), fails ? 2 : 3);
	assert_int_equal(f->u.write_to, 4);
	raft_on_written(f->r, first, 4);
	assert_int_equal(acknowledged(f), 0);
	raft_on_written(f->r, first + 1, 4);
	assert_int_equal(acknowledged(f), 4);
}

static void test_what_a_snapshot_replaced_is_written_again(void **state)
{
	take_again_what_is_being_written(*state, false);
}

static void test_what_was_behind_a_failed_write_is_written_again(void **state)
{
	take_again_what_is_being_written(*state, true);
}

static void test_a_leader_without_a_majority_steps_down(void **state)
{
	struct fixture *f = *state;

	elect(f);
	for (unsigned i = 0; i < 4; i++) {
		wait_ms(f, ELECTION_MS / 2);
		have(f, 2, 3);
		have(f, 3, 3);
	}
	assert_int_equal(raft_role(f->r), RAFT_LEADER);
	for (unsigned i = 0; i < 6; i++) {
		wait_ms(f, ELECTION_MS / 2);
		if (raft_role(f->r) == RAFT_LEADER)
			have(f, 2, 3);
	}
	assert_int_not_equal(raft_role(f->r), RAFT_LEADER);
}

/* A non-member receives only committed entries, on behalf of the leader. */
static void test_others_are_fed_what_is_agreed_on(void **state)
{
	struct fixture *f = *state;
	struct raft_message m;

	assert_false(raft_feed(f->r, 99, 0, 0, &m));
	elect(f);
	assert_true(raft_feed(f->r, 99, 0, 0, &m));
	assert_int_equal(m.entry_cnt, 0);
	have(f, 2, 3);
	have(f, 3, 3);
	assert_int_equal(f->u.commit, 3);
	assert_true(raft_feed(f->r, 99, 1, 0, &m));
	assert_int_equal(m.kind, RAFT_APPEND);
	assert_int_equal(m.from, SELF);
	assert_int_equal(m.to, 99);
	assert_int_equal(m.term, raft_term(f->r));
	assert_int_equal(m.index, 1);
	assert_int_equal(m.log_term, 1);
	assert_int_equal(m.commit, 3);
	assert_int_equal(m.entry_cnt, 2);
	assert_int_equal(m.entries[0].term, 2);
	/* It may have received more entries from another node. */
	assert_true(raft_feed(f->r, 99, 7, 0, &m));
	assert_int_equal(m.index, 3);
	assert_int_equal(m.entry_cnt, 0);
	raft_compact(f->r, 2);
	assert_true(raft_feed(f->r, 99, 1, 50, &m));
	assert_int_equal(m.kind, RAFT_SNAPSHOT);
	assert_int_equal(m.index, 2);
	assert_int_equal(m.log_term, 2);
	assert_int_equal(m.offset, 50);
	assert_int_equal(m.members.cnt, FIVE.cnt);
}

static void test_members_as_bytes(void **state)
{
	uint8_t data[RAFT_MEMBERS_LEN_MAX];
	size_t len = raft_members_encode(&FIVE, data);
	struct raft_members m;

	assert_int_equal(raft_members_decode(data, len, &m), 0);
	assert_memory_equal(&m, &FIVE, sizeof(m));
	assert_int_equal(raft_members_decode(data, len - 1, &m), -EBADMSG);
	data[0] = 200;
	assert_int_equal(raft_members_decode(data, len, &m), -EBADMSG);
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_impossible_messages_are_rejected, setup,
						teardown),
		CASE(test_an_old_entry_is_agreed_on_with_one_of_the_term),
		CASE(test_members_change_one_by_one_and_not_before_the_term_has_begun),
		CASE(test_a_leader_that_is_removed_leads_until_that_is_agreed_on),
		CASE(test_while_a_leader_is_heard_from_nobody_else_is_elected),
		CASE(test_a_leader_whose_process_is_gone_is_not_waited_for),
		CASE(test_a_vote_is_given_when_it_is_saved_and_once),
		CASE(test_what_a_snapshot_replaced_is_written_again),
		CASE(test_what_was_behind_a_failed_write_is_written_again),
		CASE(test_a_leader_without_a_majority_steps_down),
		CASE(test_others_are_fed_what_is_agreed_on),
		CASE(test_members_as_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
