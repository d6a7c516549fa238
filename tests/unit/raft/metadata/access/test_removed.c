/* Tests that removing a user or a token never widens anyone's access. */
#include "lib/base/identity.h"
#include "raft/metadata/access/acls.h"
#include "raft/metadata/access/quotas.h"
#include "raft/metadata/access/removed.h"

#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* Names, uids, gids and topics are all numbered from 1 to IDS. */
#define IDS 4U
#define SEEDS 300U

static struct access state;
static char message[SENTENCE_MAX];
static unsigned seed;

static unsigned pick(unsigned cnt)
{
	return (unsigned)rand_r(&seed) % cnt;
}

static int commit(enum access_table table, struct buf *changes, bool is_removal)
{
	struct buf sections = { 0 };
	int r;

	access_put_section(&sections, table, changes);
	if (is_removal)
		access_put_section(&sections, ACCESS_REMOVED, changes);
	r = access_check(&state, sections.data, sections.len, message);
	if (!r)
		access_apply(&state, sections.data, sections.len);
	buf_fini(&sections);
	buf_fini(changes);
	return r;
}

static int change_user(const struct user_change *c)
{
	struct buf changes = { 0 };

	user_change_encode(c, &changes);
	return commit(ACCESS_USERS, &changes, c->type == USER_REMOVE);
}

static void add_rule(const char *line)
{
	struct buf changes = { 0 };
	struct acl_rule rule;
	unsigned ops;

	assert_int_equal(acl_parse(word_of(line), &rule, &ops, message), 0);
	rule.op = (enum acl_op)__builtin_ctz(ops);
	acl_put_change(&changes, &rule, false);
	assert_int_equal(commit(ACCESS_ACLS, &changes, false), 0);
}

static void add_random_rule(void)
{
	static const char *const types[] = { "User:u", "User:", "Group:", "NotGroup:" };
	static const char *const ops[] = { "read", "describe", "all" };
	char line[100];

	snprintf(line, sizeof(line), "%s %s%u %s topic t%u", pick(2) ? "allow" : "deny",
		 types[pick(4)], 1 + pick(IDS), ops[pick(3)], 1 + pick(IDS));
	add_rule(line);
}

static void add_random_quota(void)
{
	char line[100], names[QUOTA_DIMENSION_CNT][QUOTA_NAME_MAX];
	struct buf changes = { 0 };
	struct quota q;

	snprintf(line, sizeof(line), "user=%s%u producer_byte_rate=%u", pick(3) ? "u" : "",
		 1 + pick(IDS), 1000 + pick(1000));
	assert_int_equal(quota_parse(word_of(line), false, names, &q, message), 0);
	quota_put_change(&changes, &q);
	assert_int_equal(commit(ACCESS_QUOTAS, &changes, false), 0);
}

/* The change may fail, for example because the user does not exist. */
static bool change_random_user(enum user_change_type type)
{
	struct user_change c = { .type = type,
				 .fields = USER_HAS_UID | USER_HAS_GID | USER_HAS_GROUPS,
				 .uid = 1 + pick(IDS),
				 .gid = 1 + pick(IDS),
				 .group_cnt = pick(2),
				 .groups = { 1 + pick(IDS) },
				 .labels = { word_of("") },
				 .hash = { (uint8_t)pick(256) } };

	snprintf(c.name, sizeof(c.name), "u%u", 1 + pick(IDS));
	return !change_user(&c);
}

/* For each uid, its quota and a bit for each request that is allowed. */
struct powers {
	uint64_t quota[IDS], allowed[IDS];
};

static struct powers powers_now(void)
{
	static const uint32_t modes[] = { 0700, 0740, 0704, 0744 };
	struct powers p = { 0 };

	for (uint32_t u = 0; u < IDS; u++) {
		p.quota[u] = quotas_limit(&state, u + 1, word_of(""), QUOTA_PRODUCE).value;
		for (uint32_t i = 0; i < 64; i++) {
			const char name[] = { 't', (char)('1' + i % IDS), '\0' };
			const struct identity who = { .uid = u + 1, .gid = 1 + i / 4 % IDS };
			const struct acl_object on = { ACL_TOPIC, name, 9, .gid = 1 + i % IDS,
						       .mode = modes[i / 16] };

			if (acl_is_allowed(acls_decide(&state, &who, &on, ACL_READ, MAY_READ)))
				p.allowed[u] |= 1ULL << i;
		}
	}
	return p;
}

static void pass_through_snapshot(void)
{
	struct buf snapshot = { 0 };

	access_encode(&state, &snapshot);
	access_fini(&state);
	assert_int_equal(access_decode(snapshot.data, snapshot.len, &state), 0);
	buf_fini(&snapshot);
}

static void check_removal(unsigned first_seed)
{
	struct powers before = powers_now(), after;

	if (!change_random_user(pick(4) ? USER_REMOVE : USER_REMOVE_TOKEN))
		return;
	if (pick(2))
		pass_through_snapshot();
	after = powers_now();
	for (uint32_t u = 0; u < IDS; u++)
		if (after.allowed[u] & ~before.allowed[u] || after.quota[u] > before.quota[u])
			fail_msg("seed %u: uid %u has gained access", first_seed, u + 1);
}

static void test_no_removal_widens_access(void **unused)
{
	static const enum user_change_type additions[] = { USER_PUT, USER_ADOPT, USER_SET_TOKEN };
	const char *given = getenv("TOPICFS_SEED");
	unsigned first = given ? (unsigned)strtoul(given, NULL, 10) : 1;

	for (unsigned n = 0; n < SEEDS; n++) {
		seed = first + n;
		for (unsigned step = 0; step < 60; step++) {
			unsigned what = pick(8);

			if (what == 0)
				add_random_rule();
			else if (what == 1)
				add_random_quota();
			else if (what < 6)
				change_random_user(additions[pick(3)]);
			else
				check_removal(first + n);
		}
		access_fini(&state);
	}
}

static void test_only_a_new_user_with_the_uid_replaces_a_removed_one(void **unused)
{
	struct user_change bob = { USER_PUT, "bob", USER_HAS_UID | USER_HAS_GID, .uid = 5,
				   .gid = 7 };
	const struct acl_object on = { ACL_TOPIC, "t", 9, 9, 0744, NULL };
	const struct identity who = { .uid = 5, .gid = 5 };

	assert_int_equal(change_user(&bob), 0);
	add_rule("deny Group:7 read topic t");
	bob.type = USER_REMOVE;
	assert_int_equal(change_user(&bob), 0);
	bob.type = USER_ADOPT;
	bob.gid = 5;
	assert_int_equal(change_user(&bob), 0);
	pass_through_snapshot();
	assert_int_equal(acls_decide(&state, &who, &on, ACL_READ, MAY_READ), ACL_DENIED_BY_RULE);
	bob.type = USER_PUT;
	assert_int_equal(change_user(&bob), 0);
	assert_int_equal(acls_decide(&state, &who, &on, ACL_READ, MAY_READ), ACL_ALLOWED_BY_MODE);
	access_fini(&state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_no_removal_widens_access),
		cmocka_unit_test(test_only_a_new_user_with_the_uid_replaces_a_removed_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
