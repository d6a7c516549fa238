/*
 * Tests what the official suite (tests/schemas/suite.c) does not cover: error messages, work
 * limits, and whether one schema accepts all values of another.
 */
#include "lib/schema/schema.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static char sentence[SENTENCE_MAX];

static struct schema *compile(const char *text)
{
	struct schema *s;

	if (schema_new(text, strlen(text), SCHEMA_JSON, &s, sentence))
		fail_msg("%s: %s", text, sentence);
	return s;
}

static void refused(const char *text, const char *expected)
{
	struct schema *s;

	assert_int_equal(schema_new(text, strlen(text), SCHEMA_JSON, &s, sentence), -EINVAL);
	assert_string_equal(sentence, expected);
}

/* expected is the error message, or NULL if the value is valid. */
static void check(const char *schema, const char *text, const char *expected)
{
	struct schema_budget budget = SCHEMA_BUDGET;
	struct schema *s;

	if (schema_new(schema, strlen(schema), SCHEMA_JSON, &s, sentence))
		fail_msg("%s: %s", schema, sentence);
	assert_int_equal(schema_check(s, text, strlen(text), false, &budget, sentence),
			 expected ? -EBADMSG : 0);
	if (expected)
		assert_string_equal(sentence, expected);
	schema_free(s);
}

static void test_a_misfit_names_place_and_reason(void **state)
{
	static const char order[] =
		"{\"type\":\"object\",\"required\":[\"item\",\"n\"],\"additionalProperties\":false,"
		"\"properties\":{\"item\":{\"type\":\"string\",\"pattern\":\"^[a-z ]+$\"},"
		"\"n\":{\"type\":\"integer\",\"minimum\":1},\"to\":{\"$ref\":\"#/$defs/to\"}},"
		"\"$defs\":{\"to\":{\"type\":\"array\",\"items\":{\"enum\":[\"north\",\"south\"]}}}"
		"}";

	check(order, "{\"item\":\"chair\",\"n\":2,\"to\":[\"north\"]}", NULL);
	check(order, "7", "value: is a number, but \"object\" is expected");
	check(order, "{\"item\":\"chair\"}", "value: lacks \"n\"");
	check(order, "{\"item\":\"chair\",\"n\":0}", "value/n: 0 is less than the minimum 1");
	check(order, "{\"item\":\"chair\",\"n\":1.5}",
	      "value/n: is a number, but \"integer\" is expected");
	check(order, "{\"item\":\"Chair\",\"n\":1}", "value/item: does not match ^[a-z ]+$");
	check(order, "{\"item\":\"chair\",\"n\":1,\"to\":[\"north\",\"east\"]}",
	      "value/to/1: is not one of the \"enum\" values");
	check(order, "{\"item\":\"chair\",\"n\":1,\"m\":1}",
	      "value/m: is not defined in the schema");
}

static void test_a_schema_is_refused_with_the_place(void **state)
{
	refused("[1]", "schema: is not a schema; expected an object, true or false");
	refused("{\"properties\":{\"a\":{\"type\":\"strng\"}}}",
		"schema/properties/a/type: is not one of null, boolean, object, array, number, "
		"integer, string");
	refused("{\"minLength\":-1}", "schema/minLength: is not a non-negative integer");
	refused("{\"pattern\":\"(a\"}", "schema/pattern: pattern \"(a\": missing closing "
					"parenthesis (at byte 2)");
	refused("{\"pattern\":\"a)(b\"}", "schema/pattern: pattern \"a)(b\": unmatched closing "
					  "parenthesis (at byte 1)");
	refused("{\"$ref\":\"other.json\"}", "schema/$ref: \"other.json\" is neither in this "
					     "schema nor in one of its references");
	refused("{\"$schema\":\"http://json-schema.org/draft-03/schema#\"}",
		"schema/$schema: is an unsupported draft; use 4, 6, 7, 2019-09 or 2020-12");
}

static void test_drafts_are_recognized(void **state)
{
	check("{\"$schema\":\"https://json-schema.org/draft-04/schema\",\"minimum\":1,"
	      "\"exclusiveMinimum\":true}",
	      "1", "value: 1 is not above 1");
	check("{\"$schema\":\"http://json-schema.org/draft-06/"
	      "schema#\",\"if\":true,\"then\":false}",
	      "1", NULL);
	check("{\"$schema\":\"https://json-schema.org/draft/2019-09/"
	      "schema\",\"$recursiveAnchor\":true,"
	      "\"maxItems\":1,\"items\":[{\"$recursiveRef\":\"#\"}]}",
	      "[[1,2]]", "value/0: has 2 elements, but must have at most 1");
	/* Without "$schema", only a construct of draft 7 selects that draft. */
	check("{\"items\":[true],\"additionalItems\":false}", "[1,2]",
	      "value/1: is not allowed by its schema");
	check("{\"$id\":\"#/a\",\"dependencies\":{\"a\":[\"b\"]}}", "{\"a\":1}",
	      "value: lacks \"b\"");
	refused("{\"prefixItems\":[1]}",
		"schema/prefixItems/0: is not a schema; expected an object, true or false");
}

/* Both arguments are the content of a JSON string. */
static void matches(const char *pattern, const char *text, bool yes)
{
	char schema[200], value[200];

	snprintf(schema, sizeof(schema), "{\"not\":{\"pattern\":\"%s\"}}", pattern);
	snprintf(value, sizeof(value), "\"%s\"", text);
	check(schema, value, yes ? "value: matches the schema in \"not\"" : NULL);
}

static void test_patterns_follow_ecma_262(void **state)
{
	matches("^a\\\\sb$", "a\\u3000b", true);
	matches("[\\\\S]", "\\u00a0", false);
	matches("^.+$", "a\\rb", false);
	matches("\\\\v", "\\n", false);
	matches("^[\\\\w-.]+[+-\\\\d]$", "a-b.c-", true);
	matches("^[.a.][[]$", "a[", true);
	matches("^\\\\p{Letter}\\\\ud83d\\\\ude00$", "é😀", true);
	matches("^(a|b)\\\\1$", "ab", false);
	/* Stored schemas can use PCRE2's extensions. */
	matches("(?is)\\\\A[[:alpha:].].\\\\Q.\\\\s\\\\E\\\\z", "A\\n.\\\\S", true);
	refused("{\"pattern\":\"(?i)[a-😀a-😀a-😀a-😀a-😀a-😀a-😀a-😀a-😀a-😀a-😀a-😀]\"}",
		"schema/pattern: pattern has too many wide ranges with (?i)");
	matches("^(?x) a # [\\n \\\\s", "a ", true);
}

static void test_ordinary_large_values_are_accepted(void **state)
{
	static const char *const patterns[] = {
		"^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$",
		"^(?!\\\\s*$).+", "^(.|\\\\n)*$", "\\\\S"
	};
	char *text = calloc(1, 1000003), schema[200];

	assert_non_null(text);
	memset(text, 'a', 1000002);
	text[0] = text[1000001] = '"';
	for (unsigned i = 0; i < ARRAY_CNT(patterns); i++) {
		snprintf(schema, sizeof(schema), "{\"pattern\":\"%s\"}", patterns[i]);
		check(schema, text, NULL);
	}
	/* The budget ends this search early. */
	check("{\"pattern\":\"(?=.*x)(?=.*y)\"}", text,
	      "value: matching a pattern in the schema would take too long");
	free(text);
}

static void test_nothing_stands_still(void **state)
{
	char text[20000] = "{\"$defs\":{\"a0\":{\"type\":\"string\"}", *end = text + strlen(text);
	char *a = malloc(1000000);

	/* Each definition refers twice to the previous one. */
	for (int i = 1; i < 60; i++)
		end += sprintf(end,
			       ",\"a%d\":{\"anyOf\":[{\"$ref\":\"#/$defs/a%d\"},"
			       "{\"$ref\":\"#/$defs/a%d\"}]}",
			       i, i - 1, i - 1);
	sprintf(end, "},\"$ref\":\"#/$defs/a59\"}");
	check(text, "1", "value: validating it against the schema would take too long");
	check("{\"$ref\":\"#\"}", "1", "value: the schema has an infinite reference loop");
	check("{\"pattern\":\"^(a|a)*$\"}", "\"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab\"",
	      "value: does not match ^(a|a)*$");
	/* The match scans from each letter to the end of the string. */
	assert_non_null(a);
	memset(a, 'a', 999999);
	a[0] = a[999998] = '"';
	a[999999] = '\0';
	check("{\"pattern\":\"a*b\"}", a, "value: does not match a*b");
	check("{\"pattern\":\"(a*){9}b\"}", a,
	      "value: matching a pattern in the schema would take too long");
	check("{\"pattern\":\"(?=a*b)a\"}", a,
	      "value: matching a pattern in the schema would take too long");
	check("{\"pattern\":\"a{999}b\"}", a,
	      "value: matching a pattern in the schema would take too long");
	check("{\"pattern\":\"^a+$\"}", a, NULL);
	free(a);
	/* The pattern is too large for PCRE2 with the callouts that count its work. */
	check("{\"pattern\":\"(?=x)(?:a?b?c?){4000}[yz]\"}", "\"x\"",
	      "value: matching a pattern in the schema would take too long");
}

/* Returns the text with "%" replaced by n comma-separated copies of `what`. */
static char *repeat(const char *text, const char *what, unsigned n)
{
	size_t begin = strcspn(text, "%"), len = strlen(what);
	char *all = malloc(strlen(text) + n * (len + 1)), *at = all + begin;

	assert_non_null(all);
	memcpy(all, text, begin);
	for (unsigned i = 0; i < n; i++, at += len + 1)
		sprintf(at, "%s,", what);
	strcpy(at - 1, text + begin + 1);
	return all;
}

/* Each value costs more than its one byte earns, and draws on the budget that all share. */
static void test_values_of_a_write_have_a_bound_together(void **state)
{
	static const char text[] =
		"{\"$defs\":{\"a\":{\"type\":\"integer\"},"
		"\"b\":{\"allOf\":[%]}},\"allOf\":["
		"{\"$ref\":\"#/$defs/b\"},{\"$ref\":\"#/$defs/b\"},{\"$ref\":\"#/$defs/b\"}]}";
	char *costly = repeat(text, "{\"$ref\":\"#/$defs/a\"}", 3000);
	struct schema_budget all = { SCHEMA_BUDGET.steps / 10, 0 };
	struct schema *s, *plain;
	unsigned cnt = 0;

	assert_int_equal(schema_new(costly, strlen(costly), SCHEMA_JSON, &s, sentence), 0);
	assert_int_equal(schema_new("{\"type\":\"integer\"}", 18, SCHEMA_JSON, &plain, sentence),
			 0);
	while (!schema_check(s, "1", 1, false, &all, sentence))
		assert_true(++cnt < 10000);
	assert_string_equal(sentence,
			    "value: validating it against the schema would take too long");
	assert_true(cnt > 10);
	assert_int_equal(schema_check(plain, "1", 1, false, &all, sentence), 0);
	all = SCHEMA_BUDGET;
	assert_int_equal(schema_check(s, "1", 1, false, &all, sentence), 0);
	schema_free(s);
	schema_free(plain);
	free(costly);
}

/* The limit covers many branches and many strings together. */
static void test_patterns_have_a_bound_together(void **state)
{
	char text[100000] = "[\"aaaaaaaa\"", *end = text + strlen(text);

	check("{\"items\":{\"pattern\":\"(a?){200}[bc]\"}}", "[\"aaaaaaaa\"]",
	      "value/0: does not match (a?){200}[bc]");
	for (int i = 0; i < 8000; i++)
		end += sprintf(end, ",\"aaaaaaaa\"");
	strcpy(end, "]");
	check("{\"items\":{\"not\":{\"pattern\":\"(a?){200}[bc]\"}}}", text,
	      "value: matching a pattern in the schema would take too long");
	check("{\"items\":{\"pattern\":\"^(a|b|aa|aab|c|d|e|f|g|h|i|j|k|l|m)+$\"}}", text, NULL);
	check("{\"items\":{\"pattern\":\"^(?:(?!ab).)*$\"}}", text, NULL);
}

/* A schema's lists are scanned for each value, and its names for each other name. */
static void test_long_lists_are_counted(void **state)
{
	char *names = repeat("{\"items\":{\"required\":[%]}}", "\"a\"", 120000);
	char *objects = repeat("[%]", "{\"a\":1}", 30000);
	char *others = repeat("{\"items\":{\"type\":\"integer\",%}}", "\"x\":0", 80000);
	char *numbers = repeat("[%]", "1", 100000);
	char *long_id = repeat("{\"$id\":\"http://a/%/\",\"$defs\":{^}}", "bbbb", 50000);
	char *ids = repeat("%}}", "\"d\":{\"$id\":\"n\",\"$ref\":\"n\"}", 3000);
	char *both = malloc(strlen(long_id) + strlen(ids));

	check(names, objects, "value: validating it against the schema would take too long");
	check(others, numbers, NULL);
	assert_non_null(both);
	*strchr(long_id, '^') = '\0';
	sprintf(both, "%s%s", long_id, ids);
	refused(both, "schema/$defs/d: exceeds the limit on the number or length of \"$id\" values "
		      "and references");
	free(names);
	free(objects);
	free(others);
	free(numbers);
	free(long_id);
	free(ids);
	free(both);
}

/* A lookahead is charged for the text that it reads, which a count of lookaheads would miss. */
static void test_looks_ahead_are_counted(void **state)
{
	char text[2001], *letters = malloc(50 * (sizeof(text) + 3));

	memset(text, 'a', sizeof(text) - 1);
	text[sizeof(text) - 1] = '\0';
	assert_non_null(letters);
	*letters = '\0';
	for (int i = 0; i < 50; i++)
		sprintf(letters + strlen(letters), "%s\"%s\"", i ? "," : "[", text);
	strcat(letters, "]");
	check("{\"items\":{\"pattern\":\"^(?:(?!ab).)*$\"}}", letters, NULL);
	check("{\"items\":{\"not\":{\"pattern\":\"(?=(a?){20}[bc])a\"}}}", letters,
	      "value: matching a pattern in the schema would take too long");
	check("{\"items\":{\"not\":{\"pattern\":\"(?=a{1000}[bc])a\"}}}", letters,
	      "value: matching a pattern in the schema would take too long");
	check("{\"items\":{\"not\":{\"pattern\":\"(?=a*+[bc])a\"}}}", letters,
	      "value: matching a pattern in the schema would take too long");
	free(letters);
}

/* Checks whether every value that is valid against `narrow` is valid against `wide`. */
static void covers(const char *wide, const char *narrow, bool yes)
{
	struct schema *w = compile(wide), *n = compile(narrow);
	struct schema_budget left = { SCHEMA_COMPARE_BUDGET.steps / 10,
				      SCHEMA_COMPARE_BUDGET.work };
	int r = schema_reads(w, n, &left, sentence);

	if (r != (yes ? 0 : -EINVAL) || (r && !*sentence))
		fail_msg("%s over %s: %d %s", wide, narrow, r, sentence);
	schema_free(w);
	schema_free(n);
}

#define TOO_LONG "value: validating it against the schema would take too long"

/* Returns the text with "%" replaced by a number of n digits. */
static char *put_digits(const char *text, unsigned n)
{
	size_t begin = strcspn(text, "%");
	char *all = malloc(strlen(text) + n);

	assert_non_null(all);
	memcpy(all, text, begin);
	memset(all + begin, '1', n);
	strcpy(all + begin + n, text + begin + 1);
	return all;
}

/* Each access to a value is charged for the bytes that it reads, however few nodes it has. */
static void test_looks_are_counted_by_their_work(void **state)
{
	char *uniques = repeat("{\"allOf\":[%]}", "{\"uniqueItems\":true}", 500);
	char *consts = repeat("{\"allOf\":[%]}", "{\"not\":{\"const\":12}}", 4000);
	char *rests = repeat("{\"items\":{\"allOf\":[%]}}",
			     "{\"properties\":{\"a\":{}},\"unevaluatedProperties\":false}", 200);
	char *objects = repeat("[%]", "{\"a\":1}", 5000);
	char *pair = put_digits("[%,2]", 100000), *number = put_digits("%", 100000);

	check(uniques, pair, TOO_LONG);
	check("{\"uniqueItems\":true}", pair, NULL);
	check(consts, number, TOO_LONG);
	check(consts, "13", NULL);
	check(rests, objects, TOO_LONG);
	check(rests, "[{\"a\":1},{\"a\":2}]", NULL);
	free(uniques);
	free(consts);
	free(rests);
	free(objects);
	free(pair);
	free(number);
}

/* The cost of finding an enum value does not grow with the number of values. */
static void test_one_of_many_values_is_found(void **state)
{
	char *all = malloc(100000), *end = all, *other, *last = repeat("[%]", "\"v4999\"", 20000);

	assert_non_null(all);
	end += sprintf(end, "{\"items\":{\"enum\":[");
	for (int i = 0; i < 5000; i++)
		end += sprintf(end, "%s\"v%d\"", i ? "," : "", i);
	strcpy(end, "]}}");
	check(all, last, NULL);
	check(all, "[\"v0\",\"v17\",\"v5000\"]", "value/2: is not one of the \"enum\" values");
	other = strdup(all);
	assert_non_null(other);
	strstr(other, "v4999")[4] = '8';
	covers(all, other, true);
	covers(other, all, false);
	free(all);
	free(other);
	free(last);
}

/* The Thue-Morse sequence of 1 and 2 has the same hash as its complement. */
static void test_values_with_one_hash_are_told_apart(void **state)
{
	char a[1025] = "", b[1025] = "", text[4000];

	for (unsigned i = 0; i < 1024; i++) {
		a[i] = (char)('1' + __builtin_parity(i));
		b[i] = (char)('2' - __builtin_parity(i));
	}
	snprintf(text, sizeof(text), "[%s,%s]", a, b);
	check("{\"uniqueItems\":true}", text, NULL);
	snprintf(text, sizeof(text), "[%s,%s,%s]", a, b, a);
	check("{\"uniqueItems\":true}", text, "value: has duplicate elements");
}

static void test_a_long_schema_is_compiled_in_steps(void **state)
{
	char *long_id = repeat("{\"$id\":\"http://a/%/\",\"$defs\":{^}}", "bbbb", 20000);
	char *refs = repeat("%}}", "\"d\":{\"$ref\":\".\"}", 500);
	char *patterns = repeat("{\"properties\":{%}}",
				"\"a\":{\"pattern\":\"((((ab){9}){9}){9}){2}\"}", 900);
	char *both = malloc(strlen(long_id) + strlen(refs));

	assert_non_null(both);
	*strchr(long_id, '^') = '\0';
	sprintf(both, "%s%s", long_id, refs);
	refused(both, "schema/$defs/d/$ref: exceeds the limit on the number or length of \"$id\" "
		      "values and references");
	refused(patterns,
		"schema/properties/a/pattern: exceeds the limit on the number or size of patterns");
	free(long_id);
	free(refs);
	free(patterns);
	free(both);
}

/*
 * The comparison is charged for searching keywords and names among their siblings. All earlier
 * versions are compared within one budget.
 */
static void test_to_compare_is_counted(void **state)
{
	char *wide = malloc(200000), *end = wide;
	char *narrow = repeat("{\"additionalProperties\":{%,\"dependentRequired\":{\"a\":[]}}}",
			      "\"x\":0", 30000);
	char *required = malloc(200000), *list = required;
	struct schema_budget left = { 90001, 0 };
	struct schema *s;
	unsigned cnt = 0;

	assert_non_null(wide);
	assert_non_null(required);
	end += sprintf(end, "{\"properties\":{");
	list += sprintf(list, "{\"required\":[");
	for (int i = 0; i < 2000; i++)
		end += sprintf(end, "%s\"p%d\":{\"dependentRequired\":{\"a\":[]}}", i ? "," : "",
			       i);
	for (int i = 0; i < 10000; i++)
		list += sprintf(list, "%s\"n%d\"", i ? "," : "", i);
	strcpy(end, "}}");
	strcpy(list, "]}");
	covers(wide, narrow, true);
	covers(required, required, true);
	assert_int_equal(schema_new(required, strlen(required), SCHEMA_JSON, &s, sentence), 0);
	for (; !schema_may_follow(s, s, 7, COMPATIBILITY_BACKWARD_ALL, &left, sentence); cnt++)
		assert_true(cnt < 100);
	assert_true(cnt > 0);
	assert_string_equal(sentence, "the new schema is not backward compatible with version 7: "
				      "schema: is too complex to compare");
	schema_free(s);
	free(wide);
	free(narrow);
	free(required);
}

/* Checks that `wide` covers `narrow`, but not the reverse. */
static void is_wider(const char *wide, const char *narrow)
{
	covers(wide, narrow, true);
	covers(narrow, wide, false);
	covers(wide, wide, true);
	covers(narrow, narrow, true);
}

static void test_a_schema_covers_another(void **state)
{
	is_wider("{}", "{\"type\":\"string\"}");
	is_wider("{\"type\":\"number\"}", "{\"type\":\"integer\"}");
	is_wider("{\"type\":[\"string\",\"null\"]}", "{\"type\":\"string\"}");
	is_wider("{\"minimum\":1,\"type\":\"number\"}",
		 "{\"exclusiveMinimum\":1,\"type\":\"number\"}");
	is_wider("{\"maxLength\":9,\"type\":\"string\"}", "{\"maxLength\":8,\"type\":\"string\"}");
	is_wider("{\"multipleOf\":2,\"type\":\"integer\"}",
		 "{\"multipleOf\":6,\"type\":\"integer\"}");
	is_wider("{\"enum\":[1,2,3]}", "{\"enum\":[3,1]}");
	is_wider("{\"type\":\"integer\"}", "{\"enum\":[3,1]}");
	is_wider("{\"anyOf\":[{\"type\":\"string\"},{\"type\":\"integer\"}]}",
		 "{\"type\":\"integer\"}");
	is_wider("{\"type\":\"array\",\"items\":{\"type\":\"number\"}}",
		 "{\"type\":\"array\",\"items\":{\"type\":\"integer\"},\"uniqueItems\":true}");
	is_wider("{\"not\":{\"type\":\"string\"}}", "{\"not\":{\"type\":[\"string\",\"null\"]}}");
	covers("{\"pattern\":\"^a\"}", "{\"pattern\":\"^ab\"}", false);
	covers("{\"type\":\"string\",\"minimum\":5}", "{\"type\":\"string\"}", true);
}

static void test_an_object_covers_another(void **state)
{
	static const char a[] = "{\"type\":\"object\",\"required\":[\"a\"],"
				"\"properties\":{\"a\":{\"type\":\"integer\"}}}";
	static const char closed[] = "{\"type\":\"object\",\"additionalProperties\":false,"
				     "\"properties\":{\"a\":{\"type\":\"integer\"}}}";
	static const char more[] =
		"{\"type\":\"object\",\"additionalProperties\":false,"
		"\"properties\":{\"a\":{\"type\":\"integer\"},\"b\":{\"type\":\"string\"}}}";

	is_wider("{\"type\":\"object\",\"properties\":{\"a\":{\"type\":\"integer\"}}}", a);
	/* If additional properties were allowed, b could have had any value. */
	covers("{\"type\":\"object\",\"required\":[\"a\"],\"properties\":"
	       "{\"a\":{\"type\":\"integer\"},\"b\":{\"type\":\"string\"}}}",
	       a, false);
	assert_string_equal(sentence, "schema/properties/b: \"type\" is more restrictive");
	is_wider(more, closed);
	is_wider("{\"patternProperties\":{\"^x\":{\"type\":\"number\"}}}",
		 "{\"patternProperties\":{\"^x\":{\"type\":\"integer\"}}}");
	covers("{\"patternProperties\":{\"^x\":{\"type\":\"string\"}}}", closed, true);
	covers("{\"patternProperties\":{\"^a\":{\"type\":\"string\"}}}", closed, false);
}

static void test_a_schema_that_refers_to_itself(void **state)
{
	static const char list[] =
		"{\"type\":\"object\",\"additionalProperties\":false,\"properties\":"
		"{\"v\":{\"type\":\"%s\"},\"next\":{\"$ref\":\"#\"}}}";
	char wide[200], narrow[200];

	snprintf(wide, sizeof(wide), list, "number");
	snprintf(narrow, sizeof(narrow), list, "integer");
	is_wider(wide, narrow);
}

static void test_annotations_do_not_affect_compatibility(void **state)
{
	static const char text[] =
		"{\"title\":\"%s\",\"$defs\":{\"a\":{\"type\":\"%s\",\"default\":\"%s\"}},"
		"\"if\":{\"required\":[\"b\"]},\"then\":{\"items\":{\"$ref\":\"#/$defs/a\"}},"
		"\"properties\":{\"title\":{\"contains\":{\"$ref\":\"#\"},\"maxContains\":1,"
		"\"unevaluatedItems\":false}}}";
	char a[400], b[400];

	snprintf(a, sizeof(a), text, "one", "string", "x");
	snprintf(b, sizeof(b), text, "two", "string", "y");
	covers(a, b, true);
	snprintf(b, sizeof(b), text, "one", "number", "x");
	covers(a, b, false);
	covers(b, a, false);
}

static void test_an_expensive_rejection_is_not_repeated(void **state)
{
	struct schema *s = compile("{\"pattern\":\"(?=a*b)\"}");
	struct schema_budget all = SCHEMA_BUDGET;
	char text[20000];

	memset(text, 'a', sizeof(text));
	text[0] = text[sizeof(text) - 1] = '"';
	assert_int_equal(schema_check(s, text, sizeof(text), false, &all, sentence), -EBADMSG);
	assert_true(all.work < SCHEMA_BUDGET.work);
	all = SCHEMA_BUDGET;
	*sentence = '\0';
	assert_int_equal(schema_check(s, text, sizeof(text), false, &all, sentence), -EBADMSG);
	assert_string_equal(sentence,
			    "value: matching a pattern in the schema would take too long");
	assert_true(all.work == SCHEMA_BUDGET.work);
	text[1] = 'b';
	assert_int_equal(schema_check(s, text, sizeof(text), false, &all, sentence), 0);
	schema_free(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_an_expensive_rejection_is_not_repeated),
		cmocka_unit_test(test_a_misfit_names_place_and_reason),
		cmocka_unit_test(test_a_schema_is_refused_with_the_place),
		cmocka_unit_test(test_nothing_stands_still),
		cmocka_unit_test(test_drafts_are_recognized),
		cmocka_unit_test(test_patterns_follow_ecma_262),
		cmocka_unit_test(test_ordinary_large_values_are_accepted),
		cmocka_unit_test(test_annotations_do_not_affect_compatibility),
		cmocka_unit_test(test_patterns_have_a_bound_together),
		cmocka_unit_test(test_long_lists_are_counted),
		cmocka_unit_test(test_values_of_a_write_have_a_bound_together),
		cmocka_unit_test(test_looks_ahead_are_counted),
		cmocka_unit_test(test_looks_are_counted_by_their_work),
		cmocka_unit_test(test_one_of_many_values_is_found),
		cmocka_unit_test(test_values_with_one_hash_are_told_apart),
		cmocka_unit_test(test_a_long_schema_is_compiled_in_steps),
		cmocka_unit_test(test_to_compare_is_counted),
		cmocka_unit_test(test_a_schema_covers_another),
		cmocka_unit_test(test_an_object_covers_another),
		cmocka_unit_test(test_a_schema_that_refers_to_itself),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
