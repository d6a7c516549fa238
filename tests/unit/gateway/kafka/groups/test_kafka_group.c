/* Tests Kafka's classic group protocol, one request at a time, with a simulated clock. */
#include "gateway/kafka/groups/group.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define SESSION_MS 1000
#define REBALANCE_MS 5000

static struct word word(const char *text)
{
	return (struct word){ text, text ? strlen(text) : 0 };
}

/* protocols is a comma-separated list of names. Each name is also that protocol's metadata. */
static int join(struct group *g, int64_t now_ms, const char *id, const char *instance,
		const char *protocols, bool is_new, struct member **ret)
{
	struct buf list;
	struct group_join j = { .who = { word(id), word(instance), 0 },
				.is_new = is_new,
				.is_expected = !is_new,
				.type = word("consumer"),
				.client_id = word("c"),
				.host = word("h"),
				.session_ms = SESSION_MS,
				.rebalance_ms = REBALANCE_MS,
				.protocols = &list };
	int error;

	buf_init(&list);
	for (const char *at = protocols; *at; at += strcspn(at, ",") + (at[strcspn(at, ",")] != 0))
		record_header_put(&list, at, (uint32_t)strcspn(at, ","), at,
				  (uint32_t)strcspn(at, ","));
	group_step(g, now_ms);
	error = group_join(g, now_ms, &j, ret);
	buf_fini(&list);
	return error;
}

/* assignments holds cnt pairs of a member ID and its assignment, or is NULL. */
static int sync_as(struct group *g, int64_t now_ms, const char *id, int32_t generation,
		   const char *const assignments[][2], unsigned cnt, struct member **ret)
{
	const struct group_who who = { word(id), word(NULL), generation };
	struct buf list;
	int error;

	buf_init(&list);
	for (unsigned i = 0; i < cnt; i++)
		record_header_put(&list, assignments[i][0], (uint32_t)strlen(assignments[i][0]),
				  assignments[i][1], (uint32_t)strlen(assignments[i][1]));
	group_step(g, now_ms);
	error = group_sync(g, now_ms, &who, &list, ret);
	buf_fini(&list);
	return error;
}

static int beat(struct group *g, int64_t now_ms, const char *id, int32_t generation)
{
	const struct group_who who = { word(id), word(NULL), generation };

	group_step(g, now_ms);
	return group_heartbeat(g, now_ms, &who);
}

static void assert_assigned(const struct member *m, const char *what)
{
	assert_int_equal(m->waits, MEMBER_FREE);
	assert_int_equal(m->assignment.len, strlen(what));
	assert_memory_equal(m->assignment.data, what, strlen(what));
}

/* Sets up a stable group in generation 2, with two members that have one half each. */
static void settle(struct group *g, struct member **a, struct member **b)
{
	static const char *const halves[][2] = { { "a", "left" }, { "b", "right" } };

	group_init(g);
	assert_int_equal(join(g, 0, "a", NULL, "range", true, a), 0);
	assert_int_equal((*a)->waits, MEMBER_FREE);
	assert_int_equal(join(g, 0, "b", NULL, "range", true, b), 0);
	assert_int_equal((*b)->waits, MEMBER_JOINS);
	assert_int_equal(beat(g, 0, "a", 1), ERROR_REBALANCE_IN_PROGRESS);
	assert_int_equal(join(g, 0, "a", NULL, "range", false, a), 0);
	assert_int_equal(g->state, GROUP_SYNCING);
	assert_int_equal(g->generation, 2);
	assert_ptr_equal(g->leader, *a);
	/* A member that syncs before the leader has to wait for it. */
	assert_int_equal(sync_as(g, 0, "b", 2, NULL, 0, b), 0);
	assert_int_equal((*b)->waits, MEMBER_SYNCS);
	assert_int_equal(sync_as(g, 0, "a", 2, halves, 2, a), 0);
	assert_assigned(*a, "left");
	assert_assigned(*b, "right");
	assert_int_equal(g->state, GROUP_STABLE);
}

static void test_two_share(void **state)
{
	struct member *a, *b;
	struct group g;

	settle(&g, &a, &b);
	assert_int_equal(beat(&g, 500, "a", 2), 0);
	assert_int_equal(beat(&g, 500, "a", 1), ERROR_ILLEGAL_GENERATION);
	assert_int_equal(beat(&g, 500, "c", 2), ERROR_UNKNOWN_MEMBER_ID);
	/* A member whose response was lost joins again without causing a rebalance. */
	assert_int_equal(join(&g, 500, "b", NULL, "range", false, &b), 0);
	assert_int_equal(g.state, GROUP_STABLE);
	assert_int_equal(sync_as(&g, 500, "b", 2, NULL, 0, &b), 0);
	assert_assigned(b, "right");
	group_fini(&g);
}

static void test_one_is_silent(void **state)
{
	struct member *a, *b;
	struct group g;

	settle(&g, &a, &b);
	assert_int_equal(beat(&g, 900, "b", 2), 0);
	assert_int_equal(group_due_ms(&g), SESSION_MS);
	/* The leader's session expires, so b must rejoin. */
	assert_int_equal(beat(&g, SESSION_MS, "b", 2), ERROR_REBALANCE_IN_PROGRESS);
	assert_int_equal(join(&g, SESSION_MS, "b", NULL, "range", false, &b), 0);
	assert_int_equal(b->waits, MEMBER_FREE);
	assert_ptr_equal(g.leader, b);
	assert_int_equal(g.cnt, 1);
	/* The last member expires. */
	group_step(&g, 3 * SESSION_MS);
	assert_int_equal(g.state, GROUP_EMPTY);
	group_fini(&g);
}

/* A member that sends heartbeats but does not rejoin is removed after the rebalance timeout. */
static void test_one_is_late(void **state)
{
	struct member *a, *b, *c;
	struct group g;
	int64_t now_ms;

	settle(&g, &a, &b);
	assert_int_equal(join(&g, 0, "c", NULL, "range", true, &c), 0);
	assert_int_equal(join(&g, 0, "a", NULL, "range", false, &a), 0);
	for (now_ms = 0; now_ms < REBALANCE_MS; now_ms += SESSION_MS / 2)
		assert_int_equal(beat(&g, now_ms, "b", 2), ERROR_REBALANCE_IN_PROGRESS);
	assert_int_equal(c->waits, MEMBER_JOINS);
	assert_int_equal(beat(&g, now_ms, "b", 2), ERROR_UNKNOWN_MEMBER_ID);
	assert_int_equal(c->waits, MEMBER_FREE);
	assert_int_equal(g.cnt, 2);
	group_fini(&g);
}

/* If the leader dies before it sends the assignment, the waiting members are released. */
static void test_leader_dies(void **state)
{
	struct member *a, *b;
	struct group g;

	settle(&g, &a, &b);
	assert_int_equal(join(&g, 0, "a", NULL, "range", false, &a), 0);
	assert_int_equal(join(&g, 0, "b", NULL, "range", false, &b), 0);
	assert_int_equal(sync_as(&g, 0, "b", 3, NULL, 0, &b), 0);
	assert_int_equal(b->waits, MEMBER_SYNCS);
	group_step(&g, SESSION_MS);
	assert_int_equal(b->waits, MEMBER_FREE);
	assert_int_equal(g.state, GROUP_JOINING);
	group_fini(&g);
}

static void test_protocols(void **state)
{
	struct member *a, *b;
	struct group g;

	group_init(&g);
	assert_int_equal(join(&g, 0, "a", NULL, "sticky,range", true, &a), 0);
	assert_string_equal(g.protocol, "sticky");
	assert_int_equal(join(&g, 0, "b", NULL, "other", true, &b),
			 ERROR_INCONSISTENT_GROUP_PROTOCOL);
	assert_int_equal(join(&g, 0, "b", NULL, "range", true, &b), 0);
	assert_int_equal(join(&g, 0, "a", NULL, "sticky,range", false, &a), 0);
	assert_string_equal(g.protocol, "range");
	assert_int_equal(member_metadata(&g, a).len, 5);
	group_fini(&g);
}

/* A static member returns with a new member ID and keeps its assignment. The old ID is fenced. */
static void test_static(void **state)
{
	static const char *const all[][2] = { { "a", "all" } };
	const struct group_who old = { word("a"), word("i"), 1 };
	struct member *m;
	struct group g;

	group_init(&g);
	assert_int_equal(join(&g, 0, "a", "i", "range", true, &m), 0);
	assert_int_equal(sync_as(&g, 0, "a", 1, all, 1, &m), 0);
	assert_int_equal(join(&g, 500, "a2", "i", "range", true, &m), 0);
	assert_string_equal(m->id, "a2");
	assert_int_equal(g.generation, 1);
	assert_assigned(m, "all");
	assert_int_equal(group_heartbeat(&g, 500, &old), ERROR_FENCED_INSTANCE_ID);
	assert_int_equal(join(&g, 500, "a", "i", "range", false, &m), ERROR_FENCED_INSTANCE_ID);
	group_fini(&g);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_two_share),   cmocka_unit_test(test_one_is_silent),
		cmocka_unit_test(test_one_is_late), cmocka_unit_test(test_leader_dies),
		cmocka_unit_test(test_protocols),   cmocka_unit_test(test_static),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
