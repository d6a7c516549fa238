/* Tests plain JSON for Avro and JSON Schema, references, and canonical forms. */
#include "lib/schema/plain.h"
#include "lib/schema/schema.h"

#include <errno.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static char sentence[SENTENCE_MAX];
static struct schema_budget budget = { UINT64_MAX, UINT64_MAX };

/* The tests write ' for ". The result stays valid for the next seven calls. */
static const char *q(const char *text)
{
	static char texts[8][1024];
	static unsigned turn;
	char *copy = texts[turn++ % 8];

	snprintf(copy, sizeof(*texts), "%s", text);
	for (char *p = copy; (p = strchr(p, '\''));)
		*p = '"';
	return copy;
}

static struct schema *compile(enum schema_format format, const char *text, const char *name,
			      const char *referenced)
{
	struct schema_reference ref = { name, q(referenced), strlen(referenced) };
	struct schema *s;

	if (schema_new_with(q(text), strlen(text), format, &ref, !!name, &s, sentence))
		fail_msg("%s: %s", text, sentence);
	return s;
}

/* Encodes and decodes a value, and expects this JSON or this error message. Frees the schema. */
static void convert(struct schema *s, const char *value, const char *expected)
{
	struct buf packed = { 0 }, json = { 0 };

	if (schema_encode(s, 258, q(value), strlen(value), &budget, &packed, sentence)) {
		assert_string_equal(sentence, q(expected));
		assert_int_equal(packed.len, 0);
	} else {
		assert_memory_equal(packed.data, "\0\0\0\1\2", 5);
		assert_int_equal(
			schema_check(s, packed.data + 5, packed.len - 5, true, &budget, sentence),
			0);
		assert_int_equal(schema_decode(s, packed.data, packed.len, &json, sentence), 0);
		buf_put_u8(&json, 0);
		assert_string_equal(json.data, q(expected));
	}
	buf_fini(&packed);
	buf_fini(&json);
	schema_free(s);
}

static void avro(const char *schema, const char *value, const char *expected)
{
	convert(compile(SCHEMA_AVRO, schema, NULL, ""), value, expected ? expected : value);
}

#define MONEY "{'type':'bytes','logicalType':'decimal','precision':40,'scale':2}"
#define MILLIS "{'type':'long','logicalType':'timestamp-millis'}"

static void test_scalars_survive_a_round_trip(void **state)
{
	avro("'long'", "-9223372036854775808", NULL);
	avro("'long'", "'12'", "12");
	avro("'int'", "2147483648", "value: is not of type int");
	avro("'double'", "3", "3.0");
	avro("'double'", "'NaN'", "null");
	avro("'float'", "0.1", NULL);
	avro("'float'", "1e39", "value: is not of type float");
	avro("'bytes'", "'AP8='", NULL);
	avro("'bytes'", "'a'", "value: is not of type bytes (in base64)");
	avro(MONEY, "-12345678901234567890123456789012345678.90", NULL);
	avro(MONEY, "0", "0.00");
	avro(MONEY, "'-1.28'", "-1.28");
	avro(MONEY, "0.001", "value: is not of type decimal(40,2)");
	avro(MILLIS, "-1", "'1969-12-31T23:59:59.999Z'");
	avro(MILLIS, "'2024-02-29T01:00:00+01:00'", "'2024-02-29T00:00:00.000Z'");
	avro(MILLIS, "9223372036854775807", NULL);
	avro(MILLIS, "'2024-02-29T01:00:00.0001Z'", "value: is not of type timestamp-millis");
	avro("{'type':'int','logicalType':'date'}", "'0001-01-01'", NULL);
	avro("{'type':'long','logicalType':'time-micros'}", "'23:59:59.000001'", NULL);
	avro("{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}",
	     "'123e4567-e89b-12d3-a456-426614174000'", NULL);
}

static void test_unions_have_no_wrapper_and_absent_fields_get_defaults(void **state)
{
	const char *order = "{'type':'record','name':'O','fields':[{'name':'id','type':'int'},"
			    "{'name':'b','type':'bytes','default':'\\u00ff'},"
			    "{'name':'next','type':['null','O']}]}";

	avro("['int','string']", "'1'", NULL);
	avro("['int','double','null']", "1.0", NULL);
	avro("{'type':'map','values':{'type':'array','items':['null','boolean']}}",
	     "{'a':[null,true],'b':[]}", NULL);
	avro("{'type':'map','values':'int'}", "{'a':1,'b':2,'a':3}", "{'b':2,'a':3}");
	avro(order, "{'next':{'id':2,'b':''},'id':1}",
	     "{'id':1,'b':'/w==','next':{'id':2,'b':'','next':null}}");
	avro(order, "{'id':1,'next':{}}", "value/next: lacks the field id");
	avro(order, "{'id':1,'di':2}", "value/di: is not a field of O");
	avro("{'type':'record','name':'A','fields':[{'name':'a','type':'A','default':{}}]}", "{}",
	     "value: validating it against the schema would take too long");
}

static void test_output_is_bounded(void **state)
{
	struct schema *s = compile(SCHEMA_AVRO, "{'type':'array','items':'null'}", NULL, "");
	struct buf out = { 0 };

	assert_int_equal(schema_decode(s, "\0\0\0\0\1\xfe\xff\xff\xff\x7f", 11, &out, sentence),
			 -EBADMSG);
	assert_string_equal(sentence, "value: is too large when decoded");
	assert_true(!out.len && out.cap <= 131072);
	buf_fini(&out);
	schema_free(s);
}

static void test_reals_read_back_exactly(void **state)
{
	struct buf out = { 0 };
	uint64_t bits = 1;

	for (unsigned i = 0; i < 200000; i++) {
		bool is_float = i & 1;
		double v;

		bits = bits * 6364136223846793005U + 1442695040888963407U;
		v = ldexp((double)(bits >> (11 + i / 2 % 53)), (int)(bits >> 20 & 127) - 110);
		v = is_float ? (float)v : v;
		buf_reset(&out);
		plain_put_real(&out, v, is_float);
		buf_put_u8(&out, 0);
		if (v !=
		    (is_float ? strtof((char *)out.data, NULL) : strtod((char *)out.data, NULL)))
			fail_msg("%a became %s", v, out.data);
	}
	buf_fini(&out);
}

static void test_references_are_resolved(void **state)
{
	const char *user =
		"{'$id':'http://x/a.json','properties':{'n':{'$ref':'n.json#/$defs/n'}}}";
	const char *used = "{'$defs':{'n':{'type':'integer'}}}";

	convert(compile(SCHEMA_AVRO, "{'type':'array','items':'a.E'}", "a.E",
			"{'type':'enum','name':'a.E','symbols':['Z','Y']}"),
		"['Y','Z']", "['Y','Z']");
	convert(compile(SCHEMA_JSON, user, "n.json", used), "{'n':\n1}", "{'n': 1}");
	convert(compile(SCHEMA_JSON, user, "n.json", used), "{'n':true}",
		"value/n: is true, but 'integer' is expected");
}

static bool is_same(enum schema_format format, const char *a, const char *b)
{
	struct schema *x = compile(format, a, NULL, ""), *y = compile(format, b, NULL, "");
	struct buf first = { 0 }, second = { 0 };
	bool is_equal;

	assert_int_equal(schema_canonical(x, &first) | schema_canonical(y, &second), 0);
	is_equal = first.len == second.len && !memcmp(first.data, second.data, first.len);
	buf_fini(&first);
	buf_fini(&second);
	schema_free(x);
	schema_free(y);
	return is_equal;
}

static void test_canonical_forms_ignore_only_spelling(void **state)
{
	assert_true(is_same(SCHEMA_JSON, "{'a':1, 'b':'\\u0041'}", "{'b':'A','a':1}"));
	assert_false(is_same(SCHEMA_JSON, "{'title':'a'}", "{'title':'b'}"));
	assert_true(is_same(SCHEMA_AVRO, "{'type':'int'}", "'int'"));
	assert_true(is_same(SCHEMA_AVRO,
			    "{'type':'record','name':'a.R','fields':[{'name':'r','type':['a.R']}]}",
			    "{'name':'R','namespace':'a','type':'record','fields':[{'type':['R'],'"
			    "name':'r'}]}"));
	assert_false(is_same(SCHEMA_AVRO, "{'type':'fixed','name':'a.F','size':1}",
			     "{'type':'fixed','name':'b.F','size':1}"));
	assert_false(is_same(SCHEMA_AVRO, MILLIS, "'long'"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_scalars_survive_a_round_trip),
		cmocka_unit_test(test_unions_have_no_wrapper_and_absent_fields_get_defaults),
		cmocka_unit_test(test_output_is_bounded),
		cmocka_unit_test(test_reals_read_back_exactly),
		cmocka_unit_test(test_references_are_resolved),
		cmocka_unit_test(test_canonical_forms_ignore_only_spelling),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
