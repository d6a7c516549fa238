/* Tests broker addresses, and finding the user who owns a socket. */
#include "lib/net/address.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

static void test_addresses_are_numbers(void **state)
{
	static const struct {
		const char *text, *printed;
		bool is_loopback;
	} good[] = {
		{ "127.0.0.1:9093", "127.0.0.1:9093", true },
		{ "127.66.0.3:65535", "127.66.0.3:65535", true },
		{ "localhost:0", "127.0.0.1:0", true },
		{ "[::1]:1", "[::1]:1", true },
		{ "0.0.0.0:0", "0.0.0.0:0", false },
		{ "192.0.2.1:9093", "192.0.2.1:9093", false },
		{ "[2001:db8::1]:9093", "[2001:db8::1]:9093", false },
		{ "[::ffff:127.0.0.1]:9093", "[::ffff:127.0.0.1]:9093", false },
	};
	char text[ADDRESS_TEXT_MAX];
	struct address a;

	for (unsigned i = 0; i < ARRAY_CNT(good); i++) {
		assert_int_equal(address_parse(good[i].text, &a), 0);
		address_print(&a, text);
		assert_string_equal(text, good[i].printed);
		assert_int_equal(address_is_loopback(&a), good[i].is_loopback);
	}
}

static void test_anything_else_is_none(void **state)
{
	static const char *const wrong[] = {
		"",
		":",
		":9093",
		"127.0.0.1",
		"127.0.0.1:",
		"127.0.0.1:65536",
		"127.0.0.1:-1",
		"127.0.0.1:0x10",
		"127.0.0.1:01",
		"127.0.0.1:9093 ",
		" 127.0.0.1:9093",
		"127.1:9093",
		"::1:9093",
		"[::1]",
		"[::1:9093",
		"[]:1",
		"[127.0.0.1]:9093",
		"[fe80::1%lo]:9093",
		"a.example:9093",
		"[localhost]:1",
		"a-name-that-is-longer-than-any-address-which-can-be-written.example:9093",
	};
	struct address a;

	for (unsigned i = 0; i < ARRAY_CNT(wrong); i++)
		assert_int_equal(address_parse(wrong[i], &a), -EINVAL);
}

static void test_host_names(void **state)
{
	static const char *const good[] = { "a:1", "kafka_1:9311",
					    "B-0.b.ns.svc.cluster.local.:9311", "1.example:65535" };
	static const char *const wrong[] = { "localhost:1",  "127.0.0.1:1", "[::1]:1",	   "a",
					     "a:0",	     ":1",	    ".:1",	   "a..b:1",
					     "-a:1",	     "a b:1",	    "a\n:1",	   "a:1:1",
					     "10.0.0.256:1", "127.1:1",	    "0x7f000001:1" };
	struct address_name name;
	char text[300];

	for (unsigned i = 0; i < ARRAY_CNT(good); i++) {
		assert_int_equal(address_name_parse(good[i], &name), 0);
		snprintf(text, sizeof(text), "%s:%u", name.host, name.port);
		assert_string_equal(text, good[i]);
	}
	for (unsigned i = 0; i < ARRAY_CNT(wrong); i++)
		assert_int_equal(address_name_parse(wrong[i], &name), -EINVAL);
	snprintf(text, sizeof(text), "%063d.%063d.%063d.%060da:1", 0, 0, 0, 0);
	assert_int_equal(strlen(text), ADDRESS_NAME_MAX);
	assert_int_equal(address_name_parse(text, &name), 0);
	snprintf(text, sizeof(text), "%063d.%063d.%063d.%061da:1", 0, 0, 0, 0);
	assert_int_equal(address_name_parse(text, &name), -EINVAL);
	snprintf(text, sizeof(text), "%064d.a:1", 0);
	assert_int_equal(address_name_parse(text, &name), -EINVAL);
}

static void test_the_kernel_says_whose_a_socket_is(void **state)
{
	int asker = address_open_asker(), one, two, listener = socket(AF_INET, SOCK_STREAM, 0);
	struct address at, from, none;
	uid_t uid = 1234;

	assert_true(asker >= 0);
	assert_int_equal(address_parse("127.0.0.1:0", &at), 0);
	none = at;
	assert_int_equal(bind(listener, &at.any, at.len), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(address_of(listener, &at), 0);
	assert_int_equal(address_ask(asker, &at, &none, &uid), 0);
	assert_int_equal(uid, geteuid());

	one = socket(AF_INET, SOCK_STREAM, 0);
	assert_int_equal(connect(one, &at.any, at.len), 0);
	assert_int_equal(address_of(one, &from), 0);
	uid = 1234;
	assert_int_equal(address_ask(asker, &from, &at, &uid), 0);
	assert_int_equal(uid, geteuid());
	/* The connection has not been accepted yet. */
	assert_int_equal(address_ask(asker, &at, &from, &uid), -ENOENT);
	two = accept(listener, NULL, NULL);
	assert_int_equal(address_ask(asker, &at, &from, &uid), 0);
	assert_false(address_is_routed(two));

	close(one);
	assert_int_equal(address_ask(asker, &from, &at, &uid), -ENOENT);
	close(two);
	/* The listening socket must not be mistaken for the closed connection. */
	assert_int_equal(address_ask(asker, &at, &from, &uid), -ENOENT);
	close(listener);
	close(asker);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_addresses_are_numbers),
		cmocka_unit_test(test_anything_else_is_none),
		cmocka_unit_test(test_host_names),
		cmocka_unit_test(test_the_kernel_says_whose_a_socket_is),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
