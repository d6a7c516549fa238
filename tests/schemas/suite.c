/*
 * JSON Schema's official test suite, of draft 2020-12 and draft 7, from a copy whose place is the
 * argument (`make check-schemas`). Its optional tests are left out, and so are schemas that refer
 * to others, which are refused here.
 */
#include "schema/plain.h"
#include "schema/schema.h"

#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const char *place;
static unsigned wrong_cnt, tried_cnt, outside_cnt;

static void try_value(struct schema *s, const struct json_tree *suite, uint32_t test,
		      const char *name)
{
	char sentence[SENTENCE_MAX] = "";
	const struct json_node *about = &suite->nodes[json_tree_find(suite, test, "description")];
	bool is_valid = suite->nodes[json_tree_find(suite, test, "valid")].type == JSON_TRUE;
	struct schema_budget budget = SCHEMA_BUDGET;
	struct buf text;
	int r;

	buf_init(&text);
	plain_put_tree(&text, suite, json_tree_find(suite, test, "data"));
	r = schema_check(s, text.data, text.len, false, &budget, sentence);
	tried_cnt++;
	if (!r != is_valid || (r && !*sentence)) {
		wrong_cnt++;
		printf("%s: %.*s: %d, %s\n", name, (int)about->len, about->text, r, sentence);
	}
	buf_fini(&text);
}

static void try_group(const struct json_tree *suite, uint32_t group, const char *file,
		      const char *draft)
{
	const struct json_node *about = &suite->nodes[json_tree_find(suite, group, "description")];
	uint32_t tests = json_tree_find(suite, group, "tests");
	uint32_t at = json_tree_find(suite, group, "schema");
	char sentence[SENTENCE_MAX] = "", name[300];
	struct schema *s = NULL;
	struct buf text;
	int r;

	buf_init(&text);
	/* Those of the older draft do not say so. */
	if (*draft && suite->nodes[at].type == JSON_OBJECT &&
	    !json_tree_find(suite, at, "$schema")) {
		plain_put_tree(&text, suite, at);
		text.len--;
		buf_printf(&text, "%s\"$schema\":\"%s\"}", suite->nodes[at].cnt ? "," : "", draft);
	} else {
		plain_put_tree(&text, suite, at);
	}
	snprintf(name, sizeof(name), "%.40s: %.*s", file, (int)about->len, about->text);
	r = schema_new((char *)text.data, text.len, SCHEMA_JSON, &s, sentence);
	if (r && (strstr(sentence, "cannot be resolved") || strstr(sentence, "unsupported draft") ||
		  strstr(sentence, "unknown property"))) {
		outside_cnt++;
		buf_fini(&text);
		return;
	}
	if (r) {
		wrong_cnt++;
		printf("%s: refused: %s\n", name, sentence);
	}
	for (uint32_t i = tests + 1; s && i < suite->nodes[tests].next; i = suite->nodes[i].next)
		try_value(s, suite, i, name);
	schema_free(s);
	buf_fini(&text);
}

static void try_file(const char *dir, const char *name, const char *draft)
{
	char path[800], sentence[SENTENCE_MAX];
	static char text[4 << 20];
	struct json_tree suite = { 0 };
	FILE *f;
	size_t len;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	f = fopen(path, "r");
	assert_non_null(f);
	len = fread(text, 1, sizeof(text), f);
	fclose(f);
	assert_int_equal(json_tree_parse(&suite, text, len, sentence), 0);
	for (uint32_t i = 1; i < suite.cnt; i = suite.nodes[i].next)
		try_group(&suite, i, name, draft);
	json_tree_fini(&suite);
}

static void try_draft(const char *name, const char *draft, unsigned least)
{
	const struct dirent *e;
	char dir[400];
	DIR *d;

	snprintf(dir, sizeof(dir), "%s/tests/%s", place, name);
	d = opendir(dir);
	if (!d) {
		fail_msg("%s cannot be read", dir);
		return;
	}
	wrong_cnt = tried_cnt = outside_cnt = 0;
	while ((e = readdir(d)))
		if (strstr(e->d_name, ".json"))
			try_file(dir, e->d_name, draft);
	closedir(d);
	printf("%u values; %u schemas are refused\n", tried_cnt, outside_cnt);
	assert_int_equal(wrong_cnt, 0);
	assert_true(tried_cnt >= least);
}

static void test_draft_2020_12(void **state)
{
	try_draft("draft2020-12", "", 1200);
}

static void test_draft_7(void **state)
{
	try_draft("draft7", "http://json-schema.org/draft-07/schema#", 800);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_draft_2020_12),
		cmocka_unit_test(test_draft_7),
	};

	place = argc > 1 ? argv[1] : "";
	return cmocka_run_group_tests(tests, NULL, NULL);
}
