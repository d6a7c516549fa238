/* A link's settings, its addresses and its name filters. */
#include "shared/mirror/link_settings.h"
#include "shared/mirror/name_filter.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void assert_rejected(const char *text, const char *part)
{
	char why[SENTENCE_MAX];
	struct link_settings s;

	link_settings_init(&s);
	assert_int_equal(link_settings_apply(&s, word_of(text), why)
				 ?: link_settings_check(&s, why),
			 -EINVAL);
	assert_non_null(strstr(why, part));
	assert_null(strstr(why, "hunter2"));
}

static void test_rejected_settings(void **state)
{
	assert_rejected("", "bootstrap.servers is not set");
	assert_rejected("bootstrap.servers=kafka", "HOST:PORT");
	assert_rejected("sasl.password=hunter2", "sasl.password.file");
	assert_rejected("sasl.password.file=hunter2", "absolute path");
	assert_rejected("schema.registry.url=http://ann:hunter2@registry", "password");
	assert_rejected("topics=*", "write .*");
	assert_rejected("bootstrap.servers=k:1\nsecurity.protocol=sasl_ssl", "sasl.username");
	assert_rejected("bootstrap.servers=k:1\nssl.key.location=/k", "together");
}

static void test_stored_form(void **state)
{
	char why[SENTENCE_MAX];
	struct link_settings s;
	struct buf out = { 0 };

	link_settings_init(&s);
	assert_int_equal(link_settings_apply(&s,
					     word_of("security.protocol=ssl\r\n\r\nbyte.rate=5\n"
						     "bootstrap.servers=k:1\nbyte.rate=\n"),
					     why),
			 0);
	link_settings_print(&s, false, &out);
	buf_put_u8(&out, 0);
	assert_string_equal(out.data, "bootstrap.servers=k:1\nsecurity.protocol=SSL\n");
	buf_fini(&out);
}

static void test_addresses(void **state)
{
	static const char *const invalid[] = {
		"k", ":1", "k:", "k:0", "k:65536", "::1:1", "a b:1"
	};
	struct word host;
	uint16_t port;

	assert_true(link_split_address(word_of("[::1]:9092"), &host, &port));
	assert_true(word_is(host, "::1") && port == 9092);
	assert_true(link_split_address(word_of("SASL_SSL://k:65535"), &host, &port));
	assert_true(word_is(host, "k") && port == 65535);
	for (size_t i = 0; i < ARRAY_CNT(invalid); i++)
		assert_false(link_split_address(word_of(invalid[i]), &host, &port));
}

static void test_filter(void **state)
{
	char why[SENTENCE_MAX];
	struct name_filter f;

	assert_int_equal(name_filter_init(&f, word_of(" orders ,, a{1,2},billing\\..*"), why), 0);
	assert_true(name_filter_matches(&f, "orders"));
	assert_true(name_filter_matches(&f, "aa"));
	assert_true(name_filter_matches(&f, "billing.eu"));
	assert_false(name_filter_matches(&f, "orders2"));
	assert_false(name_filter_matches(&f, "aaa"));
	name_filter_fini(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rejected_settings),
		cmocka_unit_test(test_stored_form),
		cmocka_unit_test(test_addresses),
		cmocka_unit_test(test_filter),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
