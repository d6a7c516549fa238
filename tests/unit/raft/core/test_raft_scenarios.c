/*
 * Standard Raft scenarios with up to seven nodes, whose messages are delivered, lost or delayed one
 * at a time. The scenarios and their expected results come from the test data of etcd's Raft.
 *
 * Scenarios for features that topicfs lacks are omitted: joint consensus (members change one at a
 * time), leadership transfer, lease reads, leaders without check-quorum, and followers that lose
 * acknowledged entries (a wiped directory is a new member). Disk writes complete immediately here.
 * test_raft.c covers slow writes.
 */
#include "raft/core/raft.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define NODES 7U
#define ELECTION_MS 100
#define HEARTBEAT_MS 20
#define FIRST 10U /* all logs start after a snapshot at this index, in term 1 */
#define PACKETS 256U
#define ENTRIES 16U
#define INDEXES 64U

struct node {
	struct raft *r; /* NULL if not started */
	int64_t now_ms; /* per node, so that one node can time out alone */
	uint64_t commit;
	bool is_mute, is_deaf; /* its outgoing or incoming messages are lost */
	unsigned refused;      /* appends rejected */
	unsigned installed;    /* snapshots installed */
};

struct packet {
	struct raft_message m;
	struct raft_entry entries[ENTRIES];
	uint8_t data[ENTRIES][4 + 9 * NODES]; /* a membership entry is the longest */
};

struct group {
	struct node nodes[NODES + 1]; /* indexed by node ID */
	struct packet packets[PACKETS];
	unsigned packet_cnt;
	bool holds_snapshots;	  /* snapshots stay in flight */
	uint64_t agreed[INDEXES]; /* the term of each index that any node has committed */
};

/* ---- The group ---- */

static void send(struct group *g, const struct raft_message *m)
{
	struct packet *p = &g->packets[g->packet_cnt];

	if (m->kind == RAFT_APPENDED && !m->ok)
		g->nodes[m->from].refused++;
	if (g->nodes[m->from].is_mute || g->nodes[m->to].is_deaf)
		return;
	assert_true(g->packet_cnt < PACKETS && m->entry_cnt <= ENTRIES);
	g->packet_cnt++;
	p->m = *m;
	for (unsigned i = 0; i < m->entry_cnt; i++) {
		p->entries[i] = m->entries[i];
		assert_true(m->entries[i].len <= sizeof(p->data[i]));
		if (m->entries[i].len)
			memcpy(p->data[i], m->entries[i].data, m->entries[i].len);
	}
	if (m->kind == RAFT_SNAPSHOT) { /* the snapshot is one byte long */
		p->m.data = (const uint8_t *)"s";
		p->m.total = 1;
		p->m.len = m->offset ? 0 : 1;
	}
}

static void note_agreed(struct group *g, struct node *n, uint64_t commit)
{
	assert_true(commit >= n->commit && commit < INDEXES);
	for (uint64_t i = n->commit + 1; i <= commit; i++) {
		const struct raft_entry *e = raft_entry_at(n->r, i);

		if (!e)
			continue;
		if (!g->agreed[i])
			g->agreed[i] = e->term;
		assert_int_equal(g->agreed[i], e->term);
	}
	n->commit = commit;
}

/* Carries out the node's updates immediately. */
static void serve(struct group *g, uint64_t id)
{
	struct node *n = &g->nodes[id];
	struct raft_message piece;
	struct raft_update u;

	do {
		raft_take(n->r, &u);
		for (unsigned i = 0; i < u.message_cnt; i++)
			send(g, &u.messages[i]);
		note_agreed(g, n, u.commit);
		if (u.piece)
			piece = *u.piece;
		if (u.save)
			raft_on_saved(n->r, u.save);
		if (u.write_from)
			raft_on_written(n->r, u.write, u.write_to);
		if (u.piece) {
			raft_on_installed(n->r, piece.index, piece.log_term, &piece.members);
			n->installed++;
		}
	} while (u.save || u.write_from || u.piece);
}

static bool deliver_one(struct group *g)
{
	static struct packet p;
	struct node *to;
	unsigned i = 0;

	while (i < g->packet_cnt && g->holds_snapshots && g->packets[i].m.kind == RAFT_SNAPSHOT)
		i++;
	if (i == g->packet_cnt)
		return false;
	p = g->packets[i];
	g->packet_cnt--;
	memmove(&g->packets[i], &g->packets[i + 1], (g->packet_cnt - i) * sizeof(p));
	to = &g->nodes[p.m.to];
	if (!to->r)
		return true;
	for (i = 0; i < p.m.entry_cnt; i++)
		p.entries[i].data = p.data[i];
	p.m.entries = p.entries;
	assert_int_equal(raft_on_message(to->r, to->now_ms, &p.m), 0);
	serve(g, p.m.to);
	return true;
}

static void deliver(struct group *g)
{
	unsigned cnt = 0;

	while (deliver_one(g))
		assert_true(++cnt < 10000);
}

static void set_cut(struct group *g, uint64_t id, bool is_cut)
{
	g->nodes[id].is_mute = g->nodes[id].is_deaf = is_cut;
}

static void tick(struct group *g, uint64_t id, int64_t ms)
{
	struct node *n = &g->nodes[id];

	n->now_ms += ms;
	raft_tick(n->r, n->now_ms);
	serve(g, id);
}

/* Sends the leader's next heartbeat, and delivers all resulting messages. */
static void beat(struct group *g, uint64_t id)
{
	tick(g, id, HEARTBEAT_MS);
	deliver(g);
}

/* Expires the node's election timeout, so that it starts a pre-vote. */
static void campaign(struct group *g, uint64_t id)
{
	tick(g, id, 2 * ELECTION_MS);
	deliver(g);
}

/* Elects this node: the other nodes also miss the leader, but this one campaigns first. */
static void elect(struct group *g, uint64_t id)
{
	for (uint64_t i = 1; i <= NODES; i++)
		if (i != id && g->nodes[i].r && raft_role(g->nodes[i].r) != RAFT_LEADER)
			g->nodes[i].now_ms += ELECTION_MS;
	campaign(g, id);
	assert_int_equal(raft_role(g->nodes[id].r), RAFT_LEADER);
}

static uint64_t propose(struct group *g, uint64_t id)
{
	uint64_t index, term;

	assert_int_equal(raft_propose(g->nodes[id].r, "x", 1, &index, &term), 0);
	serve(g, id);
	deliver(g);
	return index;
}

/* Parses a member list: the voters, then a '+' and the learners. */
static struct raft_members members_of(const char *text)
{
	struct raft_members m = { 0 };
	bool votes = true;

	for (; *text; text++) {
		if (*text == '+') {
			votes = false;
			continue;
		}
		m.v[m.cnt].id = (uint64_t)(*text - '0');
		m.v[m.cnt++].votes = votes;
	}
	return m;
}

static uint64_t change_members(struct group *g, uint64_t id, const char *text)
{
	struct raft_members m = members_of(text);
	uint64_t index, term;

	assert_int_equal(raft_propose_members(g->nodes[id].r, &m, &index, &term), 0);
	serve(g, id);
	deliver(g);
	return index;
}

/*
 * Starts a node. `log` has one digit per entry, which is its term. If log is NULL, the node is
 * empty and knows no members.
 */
static void start(struct group *g, uint64_t id, const char *members, uint64_t term, const char *log)
{
	struct raft_options o = {
		.id = id, .seed = id, .election_ms = ELECTION_MS, .heartbeat_ms = HEARTBEAT_MS
	};
	struct raft_members m = members_of(members);
	struct node *n = &g->nodes[id];

	n->commit = log ? FIRST : 0;
	n->r = raft_new(&o, n->now_ms, term, 0, n->commit, log != NULL, &m);
	assert_non_null(n->r);
	for (; log && *log; log++)
		assert_int_equal(raft_load(n->r, (uint64_t)(*log - '0'), RAFT_COMMAND, "x", 1), 0);
}

/* Starts three voters. Node 1 is the leader, and all have its first entry. */
static void start_three(struct group *g)
{
	for (uint64_t id = 1; id <= 3; id++)
		start(g, id, "123", 1, "");
	elect(g, 1);
}

/* Checks that these nodes have the leader's whole log, and know that it is committed. */
static void assert_alike(struct group *g, uint64_t leader, const char *ids)
{
	struct raft *l = g->nodes[leader].r;

	assert_int_equal(raft_role(l), RAFT_LEADER);
	assert_int_equal(g->nodes[leader].commit, raft_last_index(l));
	for (; *ids; ids++) {
		struct node *n = &g->nodes[*ids - '0'];

		assert_int_equal(raft_leader(n->r), leader);
		assert_int_equal(raft_term(n->r), raft_term(l));
		assert_int_equal(raft_last_index(n->r), raft_last_index(l));
		assert_int_equal(n->commit, raft_last_index(l));
		assert_int_equal(raft_match(l, (uint64_t)(*ids - '0')), raft_last_index(l));
		for (uint64_t i = FIRST + 1; i <= raft_last_index(l); i++)
			if (raft_entry_at(n->r, i) && raft_entry_at(l, i))
				assert_int_equal(raft_entry_at(n->r, i)->term,
						 raft_entry_at(l, i)->term);
	}
}

static int setup(void **state)
{
	static struct group g;

	memset(&g, 0, sizeof(g));
	*state = &g;
	return 0;
}

static int teardown(void **state)
{
	struct group *g = *state;

	for (uint64_t id = 1; id <= NODES; id++)
		raft_free(g->nodes[id].r);
	return 0;
}

/* ---- Elections ---- */

static void test_one_stands_and_its_first_entry_is_agreed_on(void **state)
{
	struct group *g = *state;

	start_three(g);
	assert_int_equal(raft_term(g->nodes[1].r), 2);
	assert_int_equal(g->nodes[1].commit, FIRST + 1);
	assert_alike(g, 1, "23");
}

static void test_a_single_voter_needs_nobody(void **state)
{
	struct group *g = *state;

	start(g, 1, "1", 1, "");
	campaign(g, 1);
	assert_alike(g, 1, "");
	assert_int_equal(propose(g, 1), FIRST + 2);
	assert_alike(g, 1, "");
}

static void test_who_is_behind_is_not_elected_and_disturbs_nobody(void **state)
{
	struct group *g = *state;

	start_three(g);
	set_cut(g, 3, true);
	propose(g, 1);
	set_cut(g, 3, false);
	g->nodes[2].now_ms += ELECTION_MS; /* it would vote for any other node */
	campaign(g, 3);
	assert_int_equal(raft_role(g->nodes[3].r), RAFT_PRECANDIDATE);
	assert_int_equal(raft_term(g->nodes[2].r), 2);
	beat(g, 1);
	assert_alike(g, 1, "23");
	elect(g, 2);
	assert_alike(g, 2, "13");
}

static void test_nobody_is_elected_by_those_who_hear_a_leader(void **state)
{
	struct group *g = *state;

	start_three(g);
	campaign(g, 3);
	assert_int_equal(raft_role(g->nodes[3].r), RAFT_PRECANDIDATE);
	assert_int_equal(raft_role(g->nodes[1].r), RAFT_LEADER);
	g->nodes[2].now_ms += ELECTION_MS;
	campaign(g, 3);
	/* The old leader took no part in the election, and learns of it from the new leader. */
	assert_alike(g, 3, "12");
}

static void test_a_majority_that_misses_its_leader_replaces_it(void **state)
{
	struct group *g = *state;

	start_three(g);
	campaign(g, 2);
	assert_int_equal(raft_role(g->nodes[1].r), RAFT_LEADER);
	campaign(g, 3);
	assert_alike(g, 3, "12");
}

static void test_who_forgets_a_leader_votes_but_not_for_an_older_log(void **state)
{
	struct group *g = *state;

	start_three(g);
	raft_on_gone(g->nodes[2].r, g->nodes[2].now_ms, 1);
	campaign(g, 3);
	assert_alike(g, 3, "12");
	set_cut(g, 1, true);
	propose(g, 3);
	set_cut(g, 1, false);
	raft_on_gone(g->nodes[2].r, g->nodes[2].now_ms, 3);
	campaign(g, 1);
	assert_int_equal(raft_role(g->nodes[1].r), RAFT_PRECANDIDATE);
	beat(g, 3);
	assert_alike(g, 3, "12");
}

static void notice_exit(struct group *g, uint64_t id, uint64_t of)
{
	raft_on_gone(g->nodes[id].r, g->nodes[id].now_ms, of);
	tick(g, id, 0);
	deliver(g);
}

static void test_an_exited_leader_is_replaced_without_a_timer(void **state)
{
	struct group *g = *state;

	start_three(g);
	set_cut(g, 1, true);
	notice_exit(g, 3, 1);
	assert_int_equal(raft_role(g->nodes[3].r), RAFT_FOLLOWER);
	notice_exit(g, 2, 1);
	assert_int_equal(raft_role(g->nodes[2].r), RAFT_LEADER);
}

static void test_a_voter_may_notice_the_exit_after_the_candidate(void **state)
{
	struct group *g = *state;

	start_three(g);
	set_cut(g, 1, true);
	notice_exit(g, 2, 1);
	assert_int_equal(raft_role(g->nodes[2].r), RAFT_PRECANDIDATE);
	notice_exit(g, 3, 1);
	assert_int_equal(raft_role(g->nodes[2].r), RAFT_LEADER);
}

static void test_a_leader_that_hears_nobody_steps_down(void **state)
{
	struct group *g = *state;

	start_three(g);
	g->nodes[2].is_mute = g->nodes[3].is_mute = true;
	beat(g, 1);
	assert_int_equal(raft_role(g->nodes[1].r), RAFT_LEADER);
	tick(g, 1, ELECTION_MS);
	tick(g, 1, ELECTION_MS);
	assert_int_equal(raft_role(g->nodes[1].r), RAFT_FOLLOWER);
	assert_int_equal(raft_leader(g->nodes[1].r), 0);
	g->nodes[2].is_mute = g->nodes[3].is_mute = false;
	deliver(g);
	elect(g, 2);
	assert_alike(g, 2, "13");
}

/* The candidate's term is above the leader's, so it cannot accept the leader's entries. */
static void test_a_candidate_that_was_cut_off_comes_back(void **state)
{
	struct group *g = *state;

	start_three(g);
	g->nodes[2].now_ms += ELECTION_MS;
	tick(g, 3, 2 * ELECTION_MS);
	while (raft_role(g->nodes[3].r) != RAFT_CANDIDATE)
		assert_true(deliver_one(g));
	g->packet_cnt = 0; /* its vote requests are lost */
	assert_int_equal(raft_term(g->nodes[3].r), 3);
	beat(g, 1);
	assert_int_equal(raft_role(g->nodes[1].r), RAFT_FOLLOWER);
	assert_int_equal(raft_term(g->nodes[1].r), 3);
	elect(g, 1);
	assert_alike(g, 1, "23");
}

/* ---- Divergent logs ---- */

/* Figure 7 of the Raft paper, with a longer tail on the fifth log. */
static void test_a_new_leader_mends_every_log(void **state)
{
	static const char *const logs[] = { "1114455666",  "111445566",	   "1114",
					    "11144556666", "111445567777", "1114444",
					    "11122233333" };
	struct group *g = *state;

	for (uint64_t id = 1; id <= NODES; id++)
		start(g, id, "1234567", 7, logs[id - 1]);
	for (uint64_t id = 1; id <= NODES; id++)
		g->nodes[id].now_ms += ELECTION_MS;
	campaign(g, 3);
	assert_int_equal(raft_role(g->nodes[3].r), RAFT_PRECANDIDATE);
	elect(g, 1);
	assert_int_equal(raft_last_index(g->nodes[1].r), FIRST + 11);
	assert_alike(g, 1, "234567");
	/* One rejection is enough to find the common prefix. */
	for (uint64_t id = 2; id <= NODES; id++)
		assert_int_equal(g->nodes[id].refused, id != 4);
}

/* At the same index, node 1 has an entry of term 2 and node 2 has one of term 3. */
static void test_an_old_entry_that_is_agreed_on_with_a_new_one_stays(void **state)
{
	struct group *g = *state;

	start(g, 1, "123", 3, "2");
	start(g, 2, "123", 3, "3");
	start(g, 3, "123", 3, "");
	set_cut(g, 2, true);
	elect(g, 1);
	assert_int_equal(g->nodes[1].commit, FIRST + 2);
	set_cut(g, 2, false);
	g->nodes[3].now_ms += ELECTION_MS;
	campaign(g, 2);
	assert_int_equal(raft_role(g->nodes[2].r), RAFT_FOLLOWER);
	beat(g, 1);
	assert_alike(g, 1, "23");
	assert_int_equal(g->agreed[FIRST + 1], 2);
}

/* ---- Lost messages ---- */

static void test_a_heartbeat_takes_up_what_was_lost(void **state)
{
	struct group *g = *state;

	start_three(g);
	set_cut(g, 3, true);
	propose(g, 1);
	propose(g, 1);
	set_cut(g, 3, false);
	/* The leader waits for the append that it believes is in flight. */
	propose(g, 1);
	assert_int_equal(raft_match(g->nodes[1].r, 3), FIRST + 1);
	beat(g, 1);
	assert_alike(g, 1, "23");
	propose(g, 1);
	assert_alike(g, 1, "23");
}

static void test_who_has_an_entry_hears_with_a_heartbeat_that_it_is_agreed_on(void **state)
{
	struct group *g = *state;

	start_three(g);
	g->nodes[3].is_mute = true;
	propose(g, 1);
	assert_int_equal(raft_last_index(g->nodes[3].r), FIRST + 2);
	assert_int_equal(g->nodes[1].commit, FIRST + 2);
	assert_int_equal(g->nodes[3].commit, FIRST + 1);
	beat(g, 1);
	assert_int_equal(g->nodes[3].commit, FIRST + 2);
	g->nodes[3].is_mute = false;
	beat(g, 1);
	assert_alike(g, 1, "23");
}

/* ---- Snapshots ---- */

static void test_who_missed_what_is_compacted_is_sent_a_snapshot(void **state)
{
	struct group *g = *state;

	start_three(g);
	set_cut(g, 3, true);
	for (unsigned i = 0; i < 4; i++)
		propose(g, 1);
	raft_compact(g->nodes[1].r, FIRST + 4);
	set_cut(g, 3, false);
	beat(g, 1);
	assert_int_equal(g->nodes[3].installed, 1);
	assert_alike(g, 1, "23");
}

/* No later entry tells the leader that the snapshot was installed. */
static void test_a_snapshot_of_all_there_is_brings_a_new_directory_up_to_date(void **state)
{
	struct group *g = *state;

	start(g, 1, "123", 1, "");
	start(g, 2, "123", 1, "");
	elect(g, 1);
	raft_compact(g->nodes[1].r, FIRST + 1);
	start(g, 3, "", 0, NULL);
	beat(g, 1);
	assert_int_equal(g->nodes[3].installed, 1);
	assert_alike(g, 1, "23");
	propose(g, 1);
	assert_alike(g, 1, "23");
	assert_int_equal(g->nodes[3].installed, 1);
}

static void test_a_snapshot_that_is_old_when_it_comes_is_gone_on_from(void **state)
{
	struct group *g = *state;

	start(g, 1, "123", 1, "");
	start(g, 2, "123", 1, "");
	elect(g, 1);
	raft_compact(g->nodes[1].r, FIRST + 1);
	start(g, 3, "", 0, NULL);
	g->holds_snapshots = true;
	beat(g, 1);
	assert_int_equal(g->packet_cnt, 1);
	raft_compact(g->nodes[1].r, propose(g, 1));
	propose(g, 1);
	g->holds_snapshots = false;
	deliver(g);
	assert_int_equal(g->nodes[3].installed, 2);
	assert_alike(g, 1, "23");
}

/* ---- Members ---- */

/* A membership change takes effect when it is appended, before it is committed. */
static void test_a_new_voter_is_brought_up_to_date(void **state)
{
	struct group *g = *state;
	uint64_t index;

	start(g, 1, "1", 1, "");
	campaign(g, 1);
	index = change_members(g, 1, "12");
	assert_int_equal(g->nodes[1].commit, index - 1);
	start(g, 2, "", 0, NULL);
	beat(g, 1);
	assert_alike(g, 1, "2");
	assert_int_equal(raft_members(g->nodes[2].r)->cnt, 2);
}

static void test_a_learner_has_everything_and_counts_for_nothing(void **state)
{
	struct group *g = *state;

	start(g, 1, "1", 1, "");
	campaign(g, 1);
	change_members(g, 1, "1+2");
	assert_alike(g, 1, "");
	start(g, 2, "", 0, NULL);
	beat(g, 1);
	assert_alike(g, 1, "2");
	campaign(g, 2);
	assert_int_equal(raft_role(g->nodes[2].r), RAFT_FOLLOWER);
}

/* Otherwise, two of three voters could not elect a leader. */
static void test_a_voter_that_takes_itself_for_a_learner_votes(void **state)
{
	struct group *g = *state;

	for (uint64_t id = 1; id <= 3; id++)
		start(g, id, "12+3", 1, "");
	elect(g, 1);
	set_cut(g, 3, true);
	change_members(g, 1, "123");
	assert_alike(g, 1, "2");
	set_cut(g, 1, true);
	set_cut(g, 3, false);
	assert_false(raft_members(g->nodes[3].r)->v[2].votes);
	elect(g, 2);
	assert_alike(g, 2, "3");
	assert_true(raft_members(g->nodes[3].r)->v[2].votes);
}

static void test_a_leader_that_is_removed_does_not_count_and_leaves(void **state)
{
	struct group *g = *state;
	uint64_t index, term;

	start_three(g);
	g->nodes[3].is_mute = true;
	change_members(g, 1, "23");
	propose(g, 1);
	assert_int_equal(raft_match(g->nodes[1].r, 2), FIRST + 3);
	assert_int_equal(g->nodes[1].commit, FIRST + 1);
	g->nodes[3].is_mute = false;
	beat(g, 1);
	assert_int_equal(g->nodes[1].commit, FIRST + 2);
	assert_int_equal(raft_propose(g->nodes[1].r, "x", 1, &index, &term), -EAGAIN);
	campaign(g, 1);
	assert_int_equal(raft_role(g->nodes[1].r), RAFT_FOLLOWER);
	elect(g, 2);
	assert_alike(g, 2, "3");
	assert_int_equal(g->nodes[2].commit, FIRST + 4);
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_one_stands_and_its_first_entry_is_agreed_on),
		CASE(test_a_single_voter_needs_nobody),
		CASE(test_who_is_behind_is_not_elected_and_disturbs_nobody),
		CASE(test_nobody_is_elected_by_those_who_hear_a_leader),
		CASE(test_a_majority_that_misses_its_leader_replaces_it),
		CASE(test_who_forgets_a_leader_votes_but_not_for_an_older_log),
		CASE(test_an_exited_leader_is_replaced_without_a_timer),
		CASE(test_a_voter_may_notice_the_exit_after_the_candidate),
		CASE(test_a_leader_that_hears_nobody_steps_down),
		CASE(test_a_candidate_that_was_cut_off_comes_back),
		CASE(test_a_new_leader_mends_every_log),
		CASE(test_an_old_entry_that_is_agreed_on_with_a_new_one_stays),
		CASE(test_a_heartbeat_takes_up_what_was_lost),
		CASE(test_who_has_an_entry_hears_with_a_heartbeat_that_it_is_agreed_on),
		CASE(test_who_missed_what_is_compacted_is_sent_a_snapshot),
		CASE(test_a_snapshot_of_all_there_is_brings_a_new_directory_up_to_date),
		CASE(test_a_snapshot_that_is_old_when_it_comes_is_gone_on_from),
		CASE(test_a_new_voter_is_brought_up_to_date),
		CASE(test_a_learner_has_everything_and_counts_for_nothing),
		CASE(test_a_voter_that_takes_itself_for_a_learner_votes),
		CASE(test_a_leader_that_is_removed_does_not_count_and_leaves),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
