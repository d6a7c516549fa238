/* Tests the addresses, listings and profiles of AWS. */
#include "programs/bucket/aws/profile.h"
#include "programs/bucket/aws/s3_text.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct buf text_of(const char *text)
{
	return (struct buf){ .data = (uint8_t *)text, .len = strlen(text) };
}

static void test_default_addresses(void **state)
{
	struct bucket_settings s = { .url = "s3://logs/a/b", .region = "eu-west-1" };
	struct s3_address a;

	s3_address_init(&a, &s);
	assert_string_equal(a.origin, "https://logs.s3.eu-west-1.amazonaws.com");
	assert_string_equal(a.root, "");
	assert_string_equal(a.prefix, "a/b/");
	s = (struct bucket_settings){ .url = "s3://my.logs/", .region = "cn-north-1" };
	s3_address_init(&a, &s);
	assert_string_equal(a.origin, "https://s3.cn-north-1.amazonaws.com.cn");
	assert_string_equal(a.root, "/my.logs");
	assert_string_equal(a.prefix, "");
	s = (struct bucket_settings){ .url = "s3://logs", .region = "eusc-de-east-1" };
	s3_address_init(&a, &s);
	assert_string_equal(a.origin, "https://logs.s3.eusc-de-east-1.amazonaws.eu");
}

static void test_services_have_the_endpoint_of_s3(void **state)
{
	struct buf text = text_of("[profile a]\ns3 =\n endpoint_url = no\n[services a]\nsts =\n"
				  " endpoint_url = no\ns3 =\n endpoint_url = yes\n[services b]\n"
				  "endpoint_url = no");
	char value[PROFILE_VALUE_LEN];

	assert_int_equal(profile_find_s3_endpoint(&text, "a", value), 0);
	assert_string_equal(value, "yes");
	assert_int_equal(profile_find_s3_endpoint(&text, "b", value), -ENOENT);
	assert_int_equal(profile_find_s3_endpoint(&text, "c", value), -ESRCH);
	assert_int_equal(profile_find(&text, "b", "endpoint_url", value), -ENOENT);
}

static void test_profile_ignores_nested_settings(void **state)
{
	struct buf text = text_of("[profile p]\n region = a\n s3 =\n   region = b\n[q]\nregion=c");
	char value[PROFILE_VALUE_LEN];

	assert_int_equal(profile_find(&text, "p", "region", value), 0);
	assert_string_equal(value, "a");
	assert_int_equal(profile_find(&text, "default", "region", value), -ENOENT);
}

static void test_profile_has_long_values(void **state)
{
	static const int lens[] = { 8192, 8193, 100000 };
	char value[PROFILE_VALUE_LEN];

	for (size_t i = 0; i < ARRAY_CNT(lens); i++) {
		struct buf text = { 0 };

		buf_printf(&text, "[p]\rtoken = %0*d\r\nlast = a ;b=\n", lens[i], 1);
		assert_int_equal(profile_find(&text, "p", "token", value), i ? -ERANGE : 0);
		assert_true(i || strlen(value) == 8192);
		assert_int_equal(profile_find(&text, "p", "last", value), 0);
		assert_string_equal(value, "a ;b=");
		buf_fini(&text);
	}
}

static void test_profile_is_not_confused_with_a_longer_one(void **state)
{
	char name[100] = "", value[PROFILE_VALUE_LEN];
	struct buf text = { 0 };

	memset(name, 'n', sizeof(name) - 1);
	buf_printf(&text, "[profile \"%s\"]\nregion=a\n[profile \"%s-prod\"]\nregion=b", name,
		   name);
	assert_int_equal(profile_find(&text, name, "region", value), 0);
	assert_string_equal(value, "a");
	buf_fini(&text);
}

static int decode(const char *xml, struct buf *keys)
{
	struct buf text = text_of(xml);
	struct s3_page page;

	buf_reset(keys);
	return s3_page_decode(&text, "p/", "", keys, &page);
}

static void test_listings(void **state)
{
#define START "<ListBucketResult xmlns='x'><IsTruncated>false</IsTruncated>"
#define KEYS "<Key>p/a+%41&amp;&#233;</Key><Key>q/other</Key>"
#define END "</ListBucketResult>"
	struct buf keys = { 0 };

	assert_int_equal(decode(START KEYS END, &keys), 0);
	assert_int_equal(keys.len, sizeof("a+%41&\xc3\xa9"));
	assert_string_equal((char *)keys.data, "a+%41&\xc3\xa9");
	assert_int_equal(
		decode(START KEYS "<Key>p/b%00c</Key><EncodingType>url</EncodingType>" END, &keys),
		0);
	assert_int_equal(keys.len, sizeof("a A&\xc3\xa9"));
	assert_string_equal((char *)keys.data, "a A&\xc3\xa9");
	assert_int_equal(decode(START KEYS, &keys), -EBADMSG);
	assert_int_equal(decode("<ListBucketResult>" KEYS END, &keys), -EBADMSG);
	assert_int_equal(decode("<html>Welcome<br></html>", &keys), -EPROTO);
	assert_int_equal(decode("", &keys), -EPROTO);
	buf_fini(&keys);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_default_addresses),
		cmocka_unit_test(test_services_have_the_endpoint_of_s3),
		cmocka_unit_test(test_profile_ignores_nested_settings),
		cmocka_unit_test(test_profile_has_long_values),
		cmocka_unit_test(test_profile_is_not_confused_with_a_longer_one),
		cmocka_unit_test(test_listings),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
