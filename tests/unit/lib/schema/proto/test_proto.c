/*
 * Tests what the comparison with protoc (tests/schemas/oracles.py) does not cover: error messages,
 * limits, message indexes, the form of plain JSON, and compatibility.
 */
#include "lib/schema/schema.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define P3 "syntax = 'proto3'; "

static char sentence[SENTENCE_MAX];
static struct schema_budget budget = { UINT64_MAX, UINT64_MAX };

/* Compiles a text that may import "other.proto". */
static struct schema *compile_with(const char *text, const char *other)
{
	struct schema_reference ref = { "other.proto", other, strlen(other) };
	struct schema *s;

	if (schema_new_with(text, strlen(text), SCHEMA_ANY, &ref, 1, &s, sentence))
		fail_msg("%s: %s", text, sentence);
	assert_int_equal(schema_format(s), SCHEMA_PROTOBUF);
	return s;
}

static struct schema *compile(const char *text)
{
	return compile_with(text, "");
}

static void rejected(const char *text, int err, const char *expected)
{
	struct schema_reference ref = { "loop.proto", "import 'loop.proto';", 20 };
	struct schema *s;

	assert_int_equal(schema_new_with(text, strlen(text), SCHEMA_ANY, &ref, 1, &s, sentence),
			 err);
	assert_string_equal(sentence, expected);
}

static void test_errors_name_line_and_column(void **state)
{
	rejected("\xef\xbb\xbf// é\r\n" P3 "\r\nmessage A {\r\n  int32 a = 1\r\n}", -EINVAL,
		 "schema: line 5, column 1: expected \";\", but found \"}\"");
	rejected(P3 "\nmessage A { B b = 1; }", -EINVAL,
		 "schema: line 2, column 13: the type \"B\" is not defined");
	rejected("message A {", -ENODATA,
		 "schema: line 1, column 12: expected \"}\", but the text ends");
	rejected("edition = '2023';", -EINVAL,
		 "schema: line 1, column 1: editions are not supported; use proto2 or proto3");
	rejected("import 'a';", -EINVAL,
		 "schema: line 1, column 8: the import \"a\" is neither a reference nor a standard "
		 "import");
	rejected("import 'loop.proto';", -EINVAL,
		 "reference \"loop.proto\": line 1, column 8: \"loop.proto\" imports itself");
	rejected("IgUKA2E7Yg==", -EINVAL, "schema: the descriptor: \"a;b\" is not a valid name");
	rejected("{\"a\":1,\n \"é\":2,}", -EINVAL,
		 "invalid JSON: an object must not end with a comma, at line 2, "
		 "column 8");
}

/* Encodes JSON, and expects the decoded JSON or an error message. */
static void convert(const char *text, const char *json, const char *expected)
{
	struct schema *s = compile(text);
	struct buf packed = { 0 }, out = { 0 };

	if (schema_encode(s, 1, json, strlen(json), &budget, &packed, sentence))
		buf_put_str(&out, sentence);
	else
		assert_int_equal(schema_decode(s, packed.data, packed.len, &out, sentence), 0);
	buf_put_u8(&out, 0);
	assert_string_equal(out.data, expected);
	buf_fini(&packed);
	buf_fini(&out);
	schema_free(s);
}

static void test_plain_json_has_every_field(void **state)
{
	const char *text = P3 "import 'confluent/type/decimal.proto'; package p; message A {"
			      "int64 n = 2; optional string s = 1; repeated E e = 3;"
			      "oneof o { bool x = 4; confluent.type.Decimal d = 5; } }"
			      "enum E { Z = 0; } message B { message C { bytes b = 1; } }";

	convert(text, "{}", "{\"n\":0,\"s\":null,\"e\":[],\"x\":null,\"d\":null}");
	convert(text, "{\"d\":-1.50,\"e\":[0,7],\"s\":\"\",\"n\":\"9007199254740993\"}",
		"{\"n\":9007199254740993,\"s\":\"\",\"e\":[\"Z\",\"7\"],\"x\":null,\"d\":-1.50}");
	convert(text, "{\"@type\":\"p.B.C\",\"b\":\"AA==\"}",
		"{\"b\":\"AA==\",\"@type\":\"p.B.C\"}");
	convert(text, "{\"x\":true,\"d\":1}", "value/d: is a second value for the oneof o");
	convert(text, "{\"e\":[\"Y\"]}", "value/e/0: is not of type E");
	convert(text, "{\"m\":1}", "value/m: is not a field of p.A");
	convert("message A { required int32 a = 1; }", "{}", "value: lacks the field a");
}

static void invalid(struct schema *s, const void *data, size_t len, const char *expected)
{
	assert_int_equal(schema_check(s, data, len, true, &budget, sentence), -EBADMSG);
	assert_string_equal(sentence, expected);
}

static void test_packed_values_are_validated(void **state)
{
	struct schema *s = compile(P3 "message A { string s = 1; } message B { message C {} }");

	assert_int_equal(schema_check(s, "\4\2\0\x08\1", 5, true, &budget, sentence), 0);
	invalid(s, "\2\4", 2,
		"value: its message indexes select no message of the Protobuf schema");
	invalid(s, "\0\x08\1", 3, "value: the Protobuf field A.s has the wrong wire type");
	invalid(s, "\0\x0a\1\xff", 4, "value: the Protobuf field A.s is not UTF-8");
	invalid(s, "\0\x0a\2z", 4, "value: the Protobuf message A is truncated or malformed");
	schema_free(s);
}

static void test_work_is_bounded(void **state)
{
	struct buf text = { 0 }, value = { 0 }, out = { 0 };
	struct schema *s;

	buf_put_str(&text, P3 "message A { repeated A a = 1;");
	for (unsigned i = 2; i < 5000; i++)
		buf_printf(&text, "int32 f%u = %u;", i, i);
	buf_put(&text, "}", 2);
	s = compile((char *)text.data);
	buf_put_zero(&value, 6);
	for (unsigned i = 0; i < 20000; i++)
		buf_put(&value, "\x0a", 2);
	invalid(s, value.data + 5, value.len - 5,
		"value: validating it against the schema would take too long");
	assert_int_equal(schema_decode(s, value.data, value.len, &out, sentence), -EBADMSG);
	assert_true(out.cap <= 8U << 20);
	schema_free(s);
	buf_reset(&text);
	for (unsigned i = 0; i < 50000; i++)
		buf_put_str(&text, "message A{");
	buf_put_u8(&text, 0);
	rejected((char *)text.data, -EINVAL,
		 "schema: line 1, column 329: messages are nested deeper than 32");
	buf_fini(&text);
	buf_fini(&value);
	buf_fini(&out);
}

/* Kafka Connect uses options without importing them, and Java clients spell out map entries. */
static void test_texts_of_other_clients_compile(void **state)
{
	struct schema *s = compile(
		P3 "message A { repeated MEntry m = 1 [(confluent.field_meta)={doc:'d'}]; message "
		   "MEntry { option map_entry = true; string key = 1; bool value = 2; } }");
	struct buf out = { 0 };

	assert_int_equal(schema_canonical(s, &out), 0);
	buf_put_u8(&out, 0);
	assert_string_equal(out.data,
			    "syntax = \"proto3\";\n\nmessage A {\n  map<string, bool> m = 1 "
			    "[(confluent.field_meta) = { doc : 'd' }];\n}\n");
	buf_fini(&out);
	schema_free(s);
}

static void expect_reads(struct schema *old, struct schema *new_one, const char *expected)
{
	struct schema_budget left = SCHEMA_COMPARE_BUDGET;

	assert_string_equal(schema_reads(new_one, old, &left, sentence) ? sentence : "", expected);
	schema_free(old);
	schema_free(new_one);
}

/* The first two arguments are bodies of a message. */
static void follows(const char *old, const char *new_one, const char *expected)
{
	char a[300], b[300];

	snprintf(a, sizeof(a), "message A { %s }", old);
	snprintf(b, sizeof(b), "message A { %s }", new_one);
	expect_reads(compile(a), compile(b), expected);
}

static void test_compatibility(void **state)
{
	const char *user = P3 "import 'other.proto'; message A { B b = 1; }";

	follows("optional int32 a = 1; optional bool b = 2;", "optional uint64 c = 1;", "");
	follows("optional string a = 1;", "repeated bytes a = 1; optional A b = 2;", "");
	follows("oneof o { bool a = 1; bool b = 2; }", "", "");
	follows("optional bool a = 1;", "oneof o { bool a = 1; bool b = 2; }", "");
	follows("optional int32 a = 1;", "optional sint32 a = 1;",
		"field A.a (1) has an incompatible type");
	follows("optional int32 a = 1;", "repeated int32 a = 1;",
		"field A.a (1) is a number whose label has changed");
	follows("", "required bool a = 1;", "field A.a (1) is new and required");
	follows("required bool a = 1;", "", "field A.a (1) is required, but missing");
	follows("message B {}", "", "message A.B is missing");
	follows("map<bool, bool> a = 1;", "map<bool, float> b = 1;",
		"field BEntry.value (2) has an incompatible type");
	follows("oneof o { bool a = 1; bool b = 2; }", "oneof o { bool a = 1; }",
		"field A.b (2) is missing from its oneof");
	follows("optional bool a = 1; optional bool b = 2;", "oneof o { bool a = 1; bool b = 2; }",
		"field A.b (2) is now in a oneof with another existing field");
	expect_reads(compile("package a;"), compile("package b;"), "schema: the packages differ");
	expect_reads(compile_with(user, P3 "message B { B b = 1; float f = 2; }"),
		     compile_with(user, P3 "message B { B b = 1; double f = 2; }"),
		     "field B.f (2) has an incompatible type");
}

/* The value starts with the indexes 0 and `idx`. */
static void expect_type(struct schema *s, char idx, const char *message, const char *name)
{
	char value[32] = { 0, 0, 0, 0, 1, 4, 0, (char)(2 * idx) };
	struct buf out = { 0 };

	snprintf(value + 8, sizeof(value) - 8, "%s", message);
	assert_int_equal(schema_decode(s, value, 8 + strlen(message), &out, sentence), 0);
	buf_put_u8(&out, 0);
	assert_non_null(strstr((char *)out.data, name));
	buf_fini(&out);
}

static void test_message_indexes_may_skip_map_entries(void **state)
{
#define NESTED "message B { int32 b = 1; } message C { string c = 1; } }"
	struct schema *written = compile(P3 "message A { map<string, bool> m = 1; " NESTED);
	struct schema *generated = compile(
		P3 "message A { repeated MEntry m = 1; message MEntry { option map_entry = true; "
		   "string key = 1; bool value = 2; } " NESTED);
	struct schema *both[] = { written, generated };

	expect_type(written, 1, "", "A.C");
	expect_type(generated, 1, "", "A.B");
	for (unsigned i = 0; i < 2; i++) {
		expect_type(both[i], 0, "\x08\x07", "A.B");
		expect_type(both[i], 1, "\x08\x07", "A.B");
		expect_type(both[i], 1, "\x0a\x01x", "A.C");
		expect_type(both[i], 2, "\x0a\x01x", "A.C");
		schema_free(both[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_errors_name_line_and_column),
		cmocka_unit_test(test_plain_json_has_every_field),
		cmocka_unit_test(test_packed_values_are_validated),
		cmocka_unit_test(test_work_is_bounded),
		cmocka_unit_test(test_texts_of_other_clients_compile),
		cmocka_unit_test(test_compatibility),
		cmocka_unit_test(test_message_indexes_may_skip_map_entries),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
