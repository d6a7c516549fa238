/* Tests the ACL table and its decision function, by examples and against a simple model. */
#include "raft/metadata/access/acls.h"

#include <errno.h>
#include <setjmp.h>
#include <stdio.h>

#include <cmocka.h>

static struct access state;
static char message[SENTENCE_MAX];

static int commit(struct buf *changes)
{
	struct buf sections = { 0 };
	int r;

	access_put_section(&sections, ACCESS_ACLS, changes);
	r = access_check(&state, sections.data, sections.len, message);
	if (!r)
		access_apply(&state, sections.data, sections.len);
	buf_fini(&sections);
	buf_fini(changes);
	return r;
}

static struct acl_rule parse(const char *line)
{
	struct acl_rule rule;
	unsigned ops;

	assert_int_equal(acl_parse(word_of(line), &rule, &ops, message), 0);
	rule.op = (enum acl_op)__builtin_ctz(ops);
	return rule;
}

static int change(const struct acl_rule *rule, bool is_removal)
{
	struct buf changes = { 0 };

	acl_put_change(&changes, rule, is_removal);
	return commit(&changes);
}

static void add(const char *line)
{
	struct acl_rule rule = parse(line);

	assert_int_equal(change(&rule, false), 0);
}

static enum acl_verdict on_topic(const struct identity *who, const char *name, uint32_t mode,
				 enum acl_op op)
{
	return acls_decide(&state, who, &(struct acl_object){ ACL_TOPIC, name, 9, 9, mode, NULL },
			   op, MAY_READ);
}

static int teardown(void **unused)
{
	access_fini(&state);
	return 0;
}

static void test_deny_wins_then_allow_then_the_mode(void **unused)
{
	const struct identity user = { .uid = 1, .gid = 1 }, root = { 0 };

	assert_int_equal(on_topic(&user, "a.b", 0704, ACL_READ), ACL_ALLOWED_BY_MODE);
	assert_int_equal(on_topic(&user, "a.b", 0700, ACL_READ), ACL_DENIED_BY_MODE);
	add("allow User:1 read topic a.*");
	assert_int_equal(on_topic(&user, "a.b", 0700, ACL_READ), ACL_ALLOWED_BY_RULE);
	assert_int_equal(on_topic(&user, "a.b", 0700, ACL_DESCRIBE), ACL_ALLOWED_BY_RULE);
	assert_int_equal(on_topic(&user, "a.b", 0700, ACL_WRITE), ACL_DENIED_BY_MODE);
	assert_int_equal(on_topic(&user, "a", 0700, ACL_READ), ACL_DENIED_BY_MODE);
	add("deny User:* read topic *");
	assert_int_equal(on_topic(&user, "a.b", 0777, ACL_READ), ACL_DENIED_BY_RULE);
	assert_int_equal(on_topic(&root, "a.b", 0, ACL_READ), ACL_ALLOWED_BY_MODE);
}

static void test_unknown_groups_match_only_deny_rules(void **unused)
{
	uint32_t unknown = IDENTITY_GROUPS_UNKNOWN;
	const struct identity user = { .uid = 1, .gid = 5, .groups = &unknown, .group_cnt = 1 };

	add("allow Group:7 read topic a");
	add("allow NotGroup:7 read topic a");
	add("deny Group:7 read topic b");
	add("deny NotGroup:7 read topic c");
	add("deny NotGroup:5 read topic d");
	assert_int_equal(on_topic(&user, "a", 0700, ACL_READ), ACL_DENIED_BY_MODE);
	assert_int_equal(on_topic(&user, "b", 0777, ACL_READ), ACL_DENIED_BY_RULE);
	assert_int_equal(on_topic(&user, "c", 0777, ACL_READ), ACL_DENIED_BY_RULE);
	assert_int_equal(on_topic(&user, "d", 0777, ACL_READ), ACL_ALLOWED_BY_MODE);
}

static void test_no_rule_locks_out_the_owner_of_the_cluster(void **unused)
{
	const struct acl_object cluster = { ACL_CLUSTER, ACL_CLUSTER_NAME, .uid = 9 };

	add("deny User:* all cluster");
	assert_int_equal(
		acls_decide(&state, &(struct identity){ .uid = 9 }, &cluster, ACL_ALTER, MAY_OWN),
		ACL_ALLOWED_BY_MODE);
}

static void test_the_encoding_is_stable(void **unused)
{
	static const char golden[] = "\1\x1a\0\0\0"
				     "\6\2\4\6User:a\2b."
				     "\0\x40\3\7Group:7\1*";
	struct access copy = { 0 };
	struct buf out = { 0 };

	add("allow Group:7 read subject *");
	add("deny User:a write topic b.*");
	access_encode(&state, &out);
	assert_int_equal(out.len, sizeof(golden) - 1);
	assert_memory_equal(out.data, golden, out.len);
	assert_int_equal(access_decode(out.data, out.len, &copy), 0);
	access_fini(&copy);
	assert_int_equal(access_decode(out.data, out.len - 1, &copy), -EBADMSG);
	buf_fini(&out);
}

static void test_the_number_of_rules_is_limited(void **unused)
{
	struct acl_rule rule = parse("allow User:a read topic t");
	struct buf changes = { 0 };

	for (unsigned i = 0; i < ACL_CNT_MAX; i++) {
		snprintf(rule.name, sizeof(rule.name), "t%06u", i);
		acl_put_change(&changes, &rule, false);
	}
	assert_int_equal(commit(&changes), 0);
	assert_int_equal(change(&rule, false), 0);
	rule.is_deny = true;
	assert_int_equal(change(&rule, false), -ENOSPC);
	assert_int_equal(acls_cnt(&state), ACL_CNT_MAX);
}

/* ---- The model: a set of rules, each of which is compared with the question ---- */

static const char *const names[] = { "a", "ab", "abc", "b" };
static const char *const principals[] = { "User:*", "User:1", "User:2", "Group:1", "NotGroup:1" };
#define MODEL_CNT ((unsigned)(ARRAY_CNT(names) * ARRAY_CNT(principals) * 8))

static struct acl_rule model_rule(unsigned n)
{
	struct acl_rule rule = { .type = ACL_TOPIC,
				 .is_deny = n & 1,
				 .is_prefix = n & 2,
				 .op = n & 4 ? ACL_READ : ACL_WRITE };

	snprintf(rule.name, sizeof(rule.name), "%s", names[n / 8 % ARRAY_CNT(names)]);
	snprintf(rule.principal, sizeof(rule.principal), "%s",
		 principals[n / 8 / ARRAY_CNT(names)]);
	return rule;
}

static enum acl_verdict model_decide(const bool *has, uint32_t uid, const char *name)
{
	const bool is_subject[] = { true, uid == 1, uid == 2, uid == 1, uid != 1 };
	enum acl_verdict verdict = ACL_DENIED_BY_MODE;

	for (unsigned n = 0; n < MODEL_CNT; n++) {
		struct acl_rule rule = has[n] ? model_rule(n) : (struct acl_rule){ 0 };

		if (rule.op != ACL_READ || !is_subject[n / 8 / ARRAY_CNT(names)] ||
		    strncmp(name, rule.name, strlen(rule.name) + !rule.is_prefix) != 0)
			continue;
		if (rule.is_deny)
			return ACL_DENIED_BY_RULE;
		verdict = ACL_ALLOWED_BY_RULE;
	}
	return verdict;
}

static void test_random_changes_agree_with_the_model(void **unused)
{
	unsigned seen[ACL_ALLOWED_BY_RULE + 1] = { 0 };
	bool has[MODEL_CNT] = { 0 };
	uint64_t seed = 1;

	for (unsigned step = 0; step < 5000; step++) {
		struct acl_walk walk = { 0 };
		unsigned n, cnt = 0;
		struct acl_rule rule;

		seed = seed * 6364136223846793005ULL + 1442695040888963407ULL;
		n = (unsigned)(seed >> 33) % MODEL_CNT;
		rule = model_rule(n);
		has[n] = seed >> 61 == 0;
		assert_int_equal(change(&rule, !has[n]), 0);
		for (n = 0; n < MODEL_CNT; n++)
			cnt += has[n];
		assert_int_equal(acls_cnt(&state), cnt);
		while (acls_next(&state, &walk, &rule))
			cnt -= acls_has(&state, &rule);
		assert_int_equal(cnt, 0);
		for (n = 0; n < 3 * ARRAY_CNT(names); n++) {
			const struct identity who = { .uid = 1 + n % 3, .gid = 1 + n % 3 };
			enum acl_verdict verdict = on_topic(&who, names[n / 3], 0700, ACL_READ);

			assert_int_equal(verdict, model_decide(has, who.uid, names[n / 3]));
			seen[verdict]++;
		}
	}
	assert_true(seen[ACL_DENIED_BY_RULE] && seen[ACL_DENIED_BY_MODE] &&
		    seen[ACL_ALLOWED_BY_RULE]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(test_deny_wins_then_allow_then_the_mode, teardown),
		cmocka_unit_test_teardown(test_unknown_groups_match_only_deny_rules, teardown),
		cmocka_unit_test_teardown(test_no_rule_locks_out_the_owner_of_the_cluster,
					  teardown),
		cmocka_unit_test_teardown(test_the_encoding_is_stable, teardown),
		cmocka_unit_test_teardown(test_the_number_of_rules_is_limited, teardown),
		cmocka_unit_test_teardown(test_random_changes_agree_with_the_model, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
