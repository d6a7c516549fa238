/* Tests Avro schemas, values in both encodings, and reader-writer compatibility. */
#include "lib/schema/schema.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static char sentence[SENTENCE_MAX];
static struct schema_budget budget = { UINT64_MAX, UINT64_MAX };

#define ORDER                                                                                      \
	"{\"type\":\"record\",\"name\":\"Order\",\"namespace\":\"shop\",\"fields\":["              \
	"{\"name\":\"item\",\"type\":\"string\"},{\"name\":\"n\",\"type\":\"int\",\"default\":1}," \
	"{\"name\":\"note\",\"type\":[\"null\",\"string\",\"Order\"],\"default\":null},"           \
	"{\"name\":\"to\",\"type\":{\"type\":\"enum\",\"name\":\"To\","                            \
	"\"symbols\":[\"NORTH\",\"SOUTH\"]}}]}"

static struct schema *compile(const char *text)
{
	struct schema *s;

	if (schema_new(text, strlen(text), SCHEMA_AVRO, &s, sentence))
		fail_msg("%s: %s", text, sentence);
	return s;
}

static void refused(const char *text, const char *expected)
{
	struct schema *s;

	assert_int_equal(schema_new(text, strlen(text), SCHEMA_AVRO, &s, sentence), -EINVAL);
	assert_string_equal(sentence, expected);
}

static void check(const char *schema, const char *value, const char *expected)
{
	struct schema *s = compile(schema);

	assert_int_equal(schema_check(s, value, strlen(value), false, &budget, sentence),
			 expected ? -EBADMSG : 0);
	if (expected)
		assert_string_equal(sentence, expected);
	schema_free(s);
}

static void test_a_schema_is_refused_with_the_place(void **state)
{
	refused("\"strng\"",
		"schema: \"strng\" is neither an Avro type nor a previously defined name");
	refused("{\"type\":\"record\",\"name\":\"a\",\"fields\":[{\"name\":\"b\",\"type\":\"c\"}]}",
		"schema/fields/0/type: \"c\" is neither an Avro type nor a previously defined "
		"name");
	refused("{\"type\":\"record\",\"name\":\"a\",\"fields\":["
		"{\"name\":\"b\",\"type\":\"int\",\"default\":\"x\"}]}",
		"schema/fields/0/default: is not a value of the field's type");
	refused("[\"int\",\"int\"]", "schema/1: occurs twice in the union");
	refused("{\"type\":\"enum\",\"name\":\"1\",\"symbols\":[\"a\"]}",
		"schema/name: is not a valid name");
}

/* Each nested value of the default could match either record type. */
static void test_a_default_has_not_too_many_ways(void **state)
{
	char text[1000] =
		"{\"type\":\"record\",\"name\":\"r\",\"fields\":["
		"{\"name\":\"a\",\"type\":{\"type\":\"record\",\"name\":\"A\",\"fields\":["
		"{\"name\":\"n\",\"type\":[{\"type\":\"record\",\"name\":\"B\",\"fields\":["
		"{\"name\":\"n\",\"type\":[\"A\",\"B\"]}]},\"A\"]}]}},"
		"{\"name\":\"x\",\"type\":\"A\",\"default\":";
	char *end = text + strlen(text);

	for (int i = 0; i < 60; i++)
		end += sprintf(end, "{\"n\":");
	*end++ = '5';
	memset(end, '}', 61);
	strcpy(end + 61, "]}");
	refused(text, "schema/fields/1/default: is too complex: too many or too long names, or a "
		      "default with too many alternatives");
}

static void test_values_as_json(void **state)
{
	check(ORDER, "{\"item\":\"chair\",\"n\":2,\"note\":null,\"to\":\"NORTH\"}", NULL);
	check(ORDER, "{\"to\":\"SOUTH\",\"note\":{\"string\":\"soon\"},\"n\":2,\"item\":\"\"}",
	      NULL);
	check(ORDER,
	      "{\"item\":\"a\",\"n\":2,\"to\":\"NORTH\",\"note\":{\"shop.Order\":"
	      "{\"item\":\"b\",\"n\":2.5,\"note\":null,\"to\":\"NORTH\"}}}",
	      "value/note/shop.Order/n: is not of type int");
	check(ORDER, "{\"item\":\"a\",\"n\":2,\"to\":\"NORTH\"}", "value: lacks the field note");
	check(ORDER, "{\"item\":\"a\",\"n\":2,\"to\":\"EAST\",\"note\":null}",
	      "value/to: is not of type To");
	check(ORDER, "{\"item\":\"a\",\"n\":2,\"to\":\"NORTH\",\"note\":null,\"x\":1}",
	      "value: has fields that are not in Order");
	check("{\"type\":\"map\",\"values\":\"long\"}", "{\"a\":9223372036854775807}", NULL);
	check("{\"type\":\"map\",\"values\":\"long\"}", "{\"a\":9223372036854775808}",
	      "value/a: is not of type long");
	check("{\"type\":\"fixed\",\"name\":\"f\",\"size\":2}", "\"\\u00ff\\u0000\"", NULL);
	check("{\"type\":\"fixed\",\"name\":\"f\",\"size\":2}", "\"\\u0100\\u0000\"",
	      "value: is not of type f");
}

static void test_values_as_bytes(void **state)
{
	static const char good[] = "\x0a"
				   "chair"
				   "\x04"
				   "\x02\x08"
				   "soon"
				   "\x02";
	static const char nulls[] = "\xfe\xff\xff\xff\xff\xff\xff\xff\x7f";
	struct schema *s = compile(ORDER), *array;
	uint32_t id;

	assert_int_equal(schema_check(s, good, sizeof(good) - 1, true, &budget, sentence), 0);
	for (size_t len = 0; len < sizeof(good) - 1; len++)
		assert_int_equal(schema_check(s, good, len, true, &budget, sentence), -EBADMSG);
	assert_int_equal(schema_check(s, good, sizeof(good), true, &budget, sentence), -EBADMSG);
	schema_free(s);
	/* More elements than the budget allows. */
	array = compile("{\"type\":\"array\",\"items\":\"null\"}");
	assert_int_equal(schema_check(array, nulls, sizeof(nulls) - 1, true, &budget, sentence),
			 -EBADMSG);
	schema_free(array);
	assert_true(schema_is_packed("\0\0\0\1\2x", 6, &id));
	assert_int_equal(id, 258);
	assert_false(schema_is_packed("\0\0\0\1", 4, &id));
	assert_false(schema_is_packed("{\"a\":1}", 7, &id));
}

static void reads(const char *reader, const char *writer, const char *expected)
{
	struct schema *r = compile(reader), *w = compile(writer);

	assert_int_equal(schema_reads(r, w, &budget, sentence), expected ? -EINVAL : 0);
	if (expected)
		assert_string_equal(sentence, expected);
	schema_free(r);
	schema_free(w);
}

#define RECORD(fields) "{\"type\":\"record\",\"name\":\"r\",\"fields\":[" fields "]}"
#define A "{\"name\":\"a\",\"type\":\"int\"}"
#define B "{\"name\":\"b\",\"type\":\"int\"}"
#define B_DEFAULT "{\"name\":\"b\",\"type\":\"int\",\"default\":7}"
#define C_WAS_A "{\"name\":\"c\",\"type\":\"long\",\"aliases\":[\"a\"]}"

static void test_who_reads_what(void **state)
{
	reads(ORDER, ORDER, NULL);
	reads(RECORD(A "," B_DEFAULT), RECORD(A), NULL);
	reads(RECORD(A "," B), RECORD(A), "schema/fields/1: the field is new, and has no default");
	reads(RECORD(A), RECORD(A "," B), NULL);
	reads(RECORD(C_WAS_A), RECORD(A), NULL);
	/* A field's name takes precedence over its aliases. */
	reads(RECORD(C_WAS_A),
	      RECORD("{\"name\":\"a\",\"type\":\"string\"},{\"name\":\"c\",\"type\":\"int\"}"),
	      NULL);
	reads("\"double\"", "\"int\"", NULL);
	reads("\"int\"", "\"long\"", "schema: the types differ");
	reads("\"string\"", "\"bytes\"", NULL);
	reads("[\"null\",\"string\"]", "\"string\"", NULL);
	reads("\"string\"", "[\"null\",\"string\"]", "schema: the types differ");
	reads("{\"type\":\"enum\",\"name\":\"e\",\"symbols\":[\"a\"]}",
	      "{\"type\":\"enum\",\"name\":\"e\",\"symbols\":[\"a\",\"b\"]}",
	      "schema/symbols: a symbol is missing, and there is no default");
	reads("{\"type\":\"enum\",\"name\":\"e\",\"symbols\":[\"a\"],\"default\":\"a\"}",
	      "{\"type\":\"enum\",\"name\":\"e\",\"symbols\":[\"a\",\"b\"]}", NULL);
}

/* The cost of finding a symbol does not grow with the number of symbols. */
static void test_one_of_many_symbols_is_found(void **state)
{
	static char e[100000], back[100000], items[100100], value[200000];
	char *at = e, *back_at = back, *end = value;

	at += sprintf(at, "{\"type\":\"enum\",\"name\":\"e\",\"symbols\":[");
	memcpy(back, e, (size_t)(at - e));
	back_at += at - e;
	for (int i = 0; i < 8000; i++) {
		at += sprintf(at, "%s\"s%d\"", i ? "," : "", i);
		back_at += sprintf(back_at, "%s\"s%d\"", i ? "," : "", 7999 - i);
	}
	strcpy(at, "]}");
	strcpy(back_at, "]}");
	reads(e, back, NULL);
	*strrchr(back, '0') = '_';
	reads(e, back, "schema/symbols: a symbol is missing, and there is no default");
	snprintf(items, sizeof(items), "{\"type\":\"array\",\"items\":%s}", e);
	for (int i = 0; i < 20000; i++)
		end += sprintf(end, "%s\"s7999\"", i ? "," : "[");
	strcpy(end, "]");
	check(items, value, NULL);
	check(items, "[\"s0\",\"s8000\"]", "value/1: is not of type e");
}

static void test_a_name_is_taken_once(void **state)
{
	refused(RECORD(A "," B "," A),
		"schema/fields/2/name: duplicates the name of an earlier field");
	refused("[{\"type\":\"fixed\",\"name\":\"n.f\",\"size\":1},"
		"{\"type\":\"fixed\",\"namespace\":\"n\",\"name\":\"f\",\"size\":2}]",
		"schema/1/name: duplicates the name of an earlier type");
}

static void test_the_format_is_told_from_the_text(void **state)
{
	static const struct {
		const char *text;
		enum schema_format format;
	} cases[] = { { "\"string\"", SCHEMA_AVRO },
		      { ORDER, SCHEMA_AVRO },
		      { "{\"type\":\"array\",\"items\":\"string\"}", SCHEMA_AVRO },
		      { "{\"type\":\"array\",\"items\":{\"type\":\"string\"}}", SCHEMA_JSON },
		      { "{\"type\":\"object\"}", SCHEMA_JSON },
		      { "true", SCHEMA_JSON } };
	struct schema *s;

	for (size_t i = 0; i < ARRAY_CNT(cases); i++) {
		assert_int_equal(
			schema_new(cases[i].text, strlen(cases[i].text), SCHEMA_ANY, &s, sentence),
			0);
		assert_int_equal(schema_format(s), cases[i].format);
		schema_free(s);
	}
	assert_int_equal(schema_new(ORDER, 50, SCHEMA_ANY, &s, sentence), -ENODATA);
}

static void test_what_may_follow(void **state)
{
	struct schema *old = compile(RECORD(A)), *more = compile(RECORD(A "," B));

	assert_int_equal(schema_may_follow(more, old, 1, COMPATIBILITY_NONE, &budget, sentence), 0);
	assert_int_equal(
		schema_may_follow(more, old, 1, COMPATIBILITY_FORWARD_ALL, &budget, sentence), 0);
	assert_int_equal(schema_may_follow(more, old, 1, COMPATIBILITY_BACKWARD, &budget, sentence),
			 -EPERM);
	assert_string_equal(sentence, "the new schema is not backward compatible with version 1: "
				      "schema/fields/1: the field is new, and has no default");
	assert_int_equal(schema_may_follow(old, more, 2, COMPATIBILITY_FULL, &budget, sentence),
			 -EPERM);
	assert_string_equal(sentence, "the new schema is not forward compatible with version 2: in "
				      "2, schema/fields/1: the field is new, and has no default");
	schema_free(old);
	schema_free(more);
}

#define LOGICAL(type, name) "{\"type\":\"" type "\",\"logicalType\":\"" name "\"}"
#define DECIMAL(p, s)                                                                              \
	"{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":" #p ",\"scale\":" #s "}"

static void test_logical_types_keep_their_meaning(void **state)
{
	const char *differ = "schema/type: the logical types differ";
	const char *narrower = "schema/type: the decimal has another scale or a lower precision";

	reads(LOGICAL("long", "timestamp-micros"), LOGICAL("long", "timestamp-millis"), differ);
	reads(LOGICAL("long", "timestamp-millis"), LOGICAL("int", "date"), differ);
	reads(LOGICAL("long", "timestamp-millis"), "\"long\"", NULL);
	reads(LOGICAL("long", "unknown"), LOGICAL("long", "time-micros"), NULL);
	reads(DECIMAL(9, 2), DECIMAL(5, 2), NULL);
	reads(DECIMAL(5, 2), DECIMAL(9, 2), narrower);
	reads(DECIMAL(9, 3), DECIMAL(9, 2), narrower);
	reads(DECIMAL(9, 2), "\"string\"", differ);
}

static void test_a_misspelled_record_is_reported_as_avro(void **state)
{
	const char *text = "{\"type\":\"Record\",\"name\":\"P\",\"fields\":[]}";
	struct schema *s;

	assert_int_equal(schema_new(text, strlen(text), SCHEMA_ANY, &s, sentence), -EINVAL);
	assert_string_equal(
		sentence,
		"schema/type: \"Record\" is neither an Avro type nor a previously defined name");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_logical_types_keep_their_meaning),
		cmocka_unit_test(test_a_misspelled_record_is_reported_as_avro),
		cmocka_unit_test(test_a_schema_is_refused_with_the_place),
		cmocka_unit_test(test_a_default_has_not_too_many_ways),
		cmocka_unit_test(test_values_as_json),
		cmocka_unit_test(test_values_as_bytes),
		cmocka_unit_test(test_who_reads_what),
		cmocka_unit_test(test_one_of_many_symbols_is_found),
		cmocka_unit_test(test_a_name_is_taken_once),
		cmocka_unit_test(test_the_format_is_told_from_the_text),
		cmocka_unit_test(test_what_may_follow),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
