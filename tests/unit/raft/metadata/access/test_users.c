/* Tests the table of users: IDs, credentials, protected uids and snapshots. */
#include "raft/metadata/access/users.h"

#include <errno.h>
#include <setjmp.h>
#include <stdio.h>

#include <cmocka.h>

static struct access state;
static struct buf changes;
static char message[SENTENCE_MAX];

#define ADD(...) user_change_encode(&(struct user_change){ __VA_ARGS__ }, &changes)
#define PUT(user, ...) ADD(.type = USER_PUT, .name = user, __VA_ARGS__) // NOLINT(bugprone-macro-*)
#define WITH_UID(id) .fields = USER_HAS_UID, .uid = (id)

static struct cursor cursor_of(const struct buf *b)
{
	return (struct cursor){ .data = b->data, .len = b->len };
}

static void assert_same(const struct buf *a, const struct buf *b)
{
	assert_int_equal(a->len, b->len);
	if (a->len)
		assert_memory_equal(a->data, b->data, a->len);
}

/* Also checks that a check changes nothing, and continues with a state from a snapshot. */
static int commit(void)
{
	struct buf before = { 0 }, after = { 0 };
	int r;

	access_users_ops.encode(&state, &before);
	r = access_users_ops.check(&state, cursor_of(&changes), message);
	access_users_ops.encode(&state, &after);
	assert_same(&before, &after);
	if (!r) {
		access_users_ops.apply(&state, cursor_of(&changes));
		buf_reset(&before);
		buf_reset(&after);
		access_users_ops.encode(&state, &before);
		access_fini(&state);
		state = (struct access){ 0 };
		access_users_ops.apply(&state, cursor_of(&before));
		access_users_ops.encode(&state, &after);
		assert_same(&before, &after);
	}
	buf_fini(&before);
	buf_fini(&after);
	buf_reset(&changes);
	return r;
}

static int clear(void **unused)
{
	access_fini(&state);
	state = (struct access){ 0 };
	buf_fini(&changes);
	buf_init(&changes);
	return 0;
}

static const struct access_user *user(const char *name)
{
	return access_user_find(&state, name);
}

static void set_token(const char *name, const char *label, uint8_t hash)
{
	struct user_change c = { .type = USER_SET_TOKEN,
				 .labels = { word_of(label) },
				 .hash = { hash } };

	snprintf(c.name, sizeof(c.name), "%s", name);
	user_change_encode(&c, &changes);
}

static const struct access_token *token(uint8_t hash)
{
	return access_token_find(&state, (uint8_t[ACCESS_TOKEN_HASH_LEN]){ hash });
}

static void set_scram(enum scram_mechanism m)
{
	ADD(.type = USER_SET_SCRAM, .name = "anna", .mechanism = m,
	    .scram = { 4096, 4, "SALT", "STORED", "SERVER" });
}

static void test_an_assigned_uid_is_never_assigned_again(void **unused)
{
	PUT("anna", .fields = 0);
	PUT("bob", .fields = 0);
	assert_int_equal(commit(), 0);
	assert_int_equal(user("anna")->uid, ACCESS_UID_FIRST);
	assert_int_equal(user("bob")->gid, ACCESS_UID_FIRST + 1);
	ADD(.type = USER_REMOVE, .name = "anna");
	ADD(.type = USER_REMOVE, .name = "bob");
	assert_int_equal(commit(), 0);
	assert_null(access_user_find_uid(&state, ACCESS_UID_FIRST));
	PUT("bob", .fields = 0);
	PUT("carl", WITH_UID(ACCESS_UID_END - 2));
	PUT("dora", .fields = 0);
	assert_int_equal(commit(), 0);
	assert_ptr_equal(access_user_find_uid(&state, ACCESS_UID_FIRST + 2), user("bob"));
	assert_int_equal(user("dora")->uid, ACCESS_UID_END - 1);
	PUT("emil", .fields = 0);
	assert_int_equal(commit(), -ENOSPC);
}

static void test_an_account_gives_only_a_new_user_its_ids(void **unused)
{
	PUT("anna", .fields = USER_HAS_ACCOUNT, .account_uid = 1001, .account_gid = 100);
	PUT("anna", .fields = USER_HAS_ACCOUNT, .account_uid = 7, .account_gid = 8);
	PUT("bob", .fields = USER_HAS_ACCOUNT | USER_HAS_UID, .uid = 5, .account_uid = 6);
	ADD(.type = USER_ADOPT, .name = "anna", .uid = 9);
	ADD(.type = USER_ADOPT, .name = "alias", .uid = 1001);
	ADD(.type = USER_ADOPT, .name = "carl", .uid = 10, .gid = 11);
	ADD(.type = USER_ADOPT, .name = "carl", .uid = 10, .gid = 11);
	assert_int_equal(commit(), 0);
	assert_int_equal(user("anna")->uid, 1001);
	assert_int_equal(user("anna")->gid, 100);
	assert_int_equal(user("bob")->gid, 5);
	assert_int_equal(user("carl")->gid, 11);
	assert_null(user("alias"));
}

static void test_uids_are_unique_after_every_change(void **unused)
{
	PUT("anna", WITH_UID(1));
	PUT("bob", WITH_UID(2));
	assert_int_equal(commit(), 0);
	PUT("carl", WITH_UID(3));
	PUT("bob", WITH_UID(1));
	assert_int_equal(commit(), -EEXIST);
	assert_string_equal(message, "user bob: uid 1 already belongs to user anna");
	PUT("anna", WITH_UID(3));
	PUT("bob", WITH_UID(1));
	PUT("anna", WITH_UID(2));
	assert_int_equal(commit(), 0);
	assert_ptr_equal(access_user_find_uid(&state, 1), user("bob"));
	assert_null(access_user_find_uid(&state, 3));
}

static void test_the_serial_changes_with_the_identity(void **unused)
{
	PUT("anna", WITH_UID(1));
	assert_int_equal(commit(), 0);
	PUT("anna", .fields = USER_HAS_UID | USER_HAS_GROUPS, .uid = 1, .group_cnt = 1);
	set_scram(SCRAM_SHA_256);
	assert_int_equal(commit(), 0);
	assert_int_equal(user("anna")->serial, 1);
	PUT("anna", .fields = USER_HAS_GID, .gid = 2);
	assert_int_equal(commit(), 0);
	assert_int_equal(user("anna")->serial, 3);
	ADD(.type = USER_REMOVE, .name = "anna");
	PUT("anna", .fields = USER_HAS_UID | USER_HAS_GID, .uid = 1, .gid = 2);
	assert_int_equal(commit(), 0);
	assert_int_equal(user("anna")->serial, 4);
	assert_null(user("anna")->scram[SCRAM_SHA_256]);
}

static void test_credentials(void **unused)
{
	PUT("anna", .fields = 0);
	PUT("bob", .fields = 0);
	set_scram(SCRAM_SHA_256);
	set_scram(SCRAM_SHA_512);
	set_token("anna", "ci", 1);
	set_token("anna", "", 2);
	set_token("anna", "ci", 3);
	assert_int_equal(commit(), 0);
	assert_null(token(1));
	assert_null(access_token_find(&state, (uint8_t[ACCESS_TOKEN_HASH_LEN]){ 3, [31] = 1 }));
	assert_string_equal(token(3)->label, "ci");
	assert_ptr_equal(token(2)->user, user("anna"));
	set_token("bob", "", 2);
	assert_int_equal(commit(), -EEXIST);
	ADD(.type = USER_RETAIN, .name = "anna", .mechanisms = 2, .label_cnt = 1,
	    .labels = { word_of("ci") });
	set_token("bob", "", 2);
	assert_int_equal(commit(), 0);
	assert_ptr_equal(token(2)->user, user("bob"));
	assert_true(token(3) && user("anna")->scram[SCRAM_SHA_512]);
	ADD(.type = USER_REMOVE_SCRAM, .name = "anna", .mechanisms = 1);
	assert_int_equal(commit(), -ENOENT);
	ADD(.type = USER_REMOVE_TOKEN, .name = "anna", .labels = { word_of("") });
	assert_int_equal(commit(), -ENOENT);
	for (unsigned i = 0; i < ACCESS_USER_TOKENS_MAX; i++)
		set_token("anna", (char[]){ (char)('a' + i), 0 }, (uint8_t)(10 + i));
	assert_int_equal(commit(), -ENOSPC);
}

static void test_a_protected_uid_cannot_be_created_or_changed(void **unused)
{
	ADD(.type = USER_PROTECT, .uid = 0);
	ADD(.type = USER_ADOPT, .name = "root", .uid = 0);
	PUT("bob", .fields = 0);
	assert_int_equal(commit(), 0);
	assert_null(user("root"));
	ADD(.type = USER_PROTECT, .uid = 0);
	PUT("root", .fields = USER_HAS_ACCOUNT);
	assert_int_equal(commit(), -EPERM);
	ADD(.type = USER_PROTECT, .uid = 0);
	PUT("bob", WITH_UID(0));
	assert_int_equal(commit(), -EPERM);
	PUT("anna", WITH_UID(0));
	assert_int_equal(commit(), 0);
	ADD(.type = USER_PROTECT, .uid = 0);
	set_scram(SCRAM_SHA_256);
	assert_int_equal(commit(), -EPERM);
	ADD(.type = USER_PROTECT, .uid = 0);
	PUT("anna", WITH_UID(5));
	assert_int_equal(commit(), -EPERM);
}

static void test_the_number_of_users_is_limited(void **unused)
{
	struct user_change c = { .type = USER_PUT };

	for (unsigned i = 0; i < ACCESS_USERS_MAX; i++) {
		snprintf(c.name, sizeof(c.name), "u%05u", i);
		user_change_encode(&c, &changes);
	}
	assert_int_equal(commit(), 0);
	PUT("anna", .fields = 0);
	assert_int_equal(commit(), -ENOSPC);
}

static void test_names(void **unused)
{
	static const char *const bad[] = { "",	  "123", "*",	"remove", "#a",
					   "a b", "a\n", "a=b", "User:a", "\xff" };

	for (size_t i = 0; i < ARRAY_CNT(bad); i++)
		assert_non_null(access_user_name_fault(word_of(bad[i])));
	assert_null(access_user_name_fault(word_of("alice@example.com")));
	assert_null(access_user_name_fault(word_of("1a,\xc3\xa4")));
}

static void test_golden_bytes_and_description(void **unused)
{
	struct buf out = { 0 }, expected = { 0 };

	buf_put(&expected, "\x0b\1\0\0\0\0\0\0\0\x00\x94\x35\x77\12KEY", 17);
	buf_put_zero(&expected, 29);
	buf_put(&expected, "\1\4anna\x17\5\0\0\0\5\0\0\0\1\7\0\0\0\1\0\0\0\0\0\0\0", 28);
	buf_put(&expected, "\4\4anna\0\0\x10\0\0\4SALTSTORED", 22);
	buf_put_zero(&expected, 26);
	buf_put_str(&expected, "SERVER");
	buf_put_zero(&expected, 26);
	buf_put(&expected, "\6\4anna\2ciH", 10);
	buf_put_zero(&expected, 31);
	ADD(.type = USER_DECOY_KEY, .hash = "KEY");
	ADD(.type = USER_DECOY_KEY, .hash = "ignored");
	PUT("anna", .fields = USER_HAS_UID | USER_HAS_GROUPS, .uid = 5, .group_cnt = 1,
	    .groups = { 7 });
	set_scram(SCRAM_SHA_256);
	set_token("anna", "ci", 'H');
	access_users_ops.describe(cursor_of(&changes), &out);
	buf_put_u8(&out, 0);
	assert_string_equal((char *)out.data,
			    "anna uid=5 groups=7\nanna set=SCRAM-SHA-256\nanna set=token.ci\n");
	assert_int_equal(commit(), 0);
	buf_reset(&out);
	access_users_ops.encode(&state, &out);
	assert_same(&out, &expected);
	/* Only an empty table accepts a snapshot. */
	buf_put(&changes, out.data, out.len);
	assert_int_equal(commit(), -EBADMSG);
	buf_fini(&out);
	buf_fini(&expected);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(test_an_assigned_uid_is_never_assigned_again, clear),
		cmocka_unit_test_teardown(test_an_account_gives_only_a_new_user_its_ids, clear),
		cmocka_unit_test_teardown(test_uids_are_unique_after_every_change, clear),
		cmocka_unit_test_teardown(test_the_serial_changes_with_the_identity, clear),
		cmocka_unit_test_teardown(test_credentials, clear),
		cmocka_unit_test_teardown(test_a_protected_uid_cannot_be_created_or_changed, clear),
		cmocka_unit_test_teardown(test_the_number_of_users_is_limited, clear),
		cmocka_unit_test(test_names),
		cmocka_unit_test_teardown(test_golden_bytes_and_description, clear),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
