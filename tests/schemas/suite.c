/*
 * Runs JSON Schema's official test suite from the directory in the argument (`make check-schemas`).
 * The suite's remote documents are passed as references. Groups that need a metaschema are skipped,
 * and of the optional tests only those for regular expressions are run.
 */
#include "lib/base/assert.h"
#include "lib/schema/plain.h"
#include "lib/schema/schema.h"

#include <dirent.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const char *place;
static unsigned wrong_cnt, tried_cnt, outside_cnt;
static struct schema_reference remotes[SCHEMA_REFERENCE_MAX];
static size_t remote_cnt;

/* The caller frees the text. */
static char *read_file(const char *path, size_t *ret_len)
{
	FILE *f = fopen(path, "r");
	char *text = NULL;
	size_t cap = 0;

	ASSERT(f);
	*ret_len = (size_t)getdelim(&text, &cap, 0, f);
	fclose(f);
	return text;
}

static int add_remote(const char *path, const struct stat *st, int type)
{
	struct schema_reference *r = &remotes[remote_cnt];
	char name[400];

	if (type != FTW_F)
		return 0;
	assert_true(++remote_cnt < SCHEMA_REFERENCE_MAX);
	snprintf(name, sizeof(name), "http://localhost:1234%s",
		 path + strlen(place) + strlen("/remotes"));
	r->name = strdup(name);
	r->text = read_file(path, &r->len);
	return 0;
}

/* Compiles a schema with the remote documents of its draft that it can reach by their file names.
 */
static int compile(const struct buf *text, const char *dir, struct schema **ret, char *sentence)
{
	struct schema_reference used[SCHEMA_REFERENCE_MAX] = { { "", (char *)text->data,
								 text->len } };
	bool is_used[SCHEMA_REFERENCE_MAX] = { 0 };
	size_t cnt = 1;

	for (size_t k = 0; k < cnt; k++) {
		for (size_t i = 0; i < remote_cnt; i++) {
			const char *name = remotes[i].name, *file = strrchr(name, '/') + 1;
			bool is_foreign = strstr(name, "/v1/") ||
					  (strstr(name, "/draft") && !strstr(name, dir) &&
					   !memmem(text->data, text->len, name, strlen(name)));

			if (is_used[i] || is_foreign ||
			    !memmem(used[k].text, used[k].len, file, strlen(file)))
				continue;
			is_used[i] = true;
			used[cnt++] = remotes[i];
		}
	}
	return schema_new_with(used->text, used->len, SCHEMA_JSON, used + 1, cnt - 1, ret,
			       sentence);
}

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
		      const char *dir, const char *draft)
{
	const struct json_node *about = &suite->nodes[json_tree_find(suite, group, "description")];
	uint32_t tests = json_tree_find(suite, group, "tests");
	uint32_t at = json_tree_find(suite, group, "schema");
	char sentence[SENTENCE_MAX] = "", name[300];
	struct schema *s = NULL;
	struct buf text;
	int r;

	buf_init(&text);
	/* The schemas of the older drafts have no "$schema". */
	if (*draft && suite->nodes[at].type == JSON_OBJECT &&
	    !json_tree_find(suite, at, "$schema")) {
		plain_put_tree(&text, suite, at);
		text.len--;
		buf_printf(&text, "%s\"$schema\":\"%s\"}", suite->nodes[at].cnt ? "," : "", draft);
	} else {
		plain_put_tree(&text, suite, at);
	}
	snprintf(name, sizeof(name), "%.40s: %.*s", file, (int)about->len, about->text);
	r = compile(&text, dir, &s, sentence);
	if (r &&
	    (strstr(sentence, "://json-schema.org/") || strstr(sentence, "unsupported draft"))) {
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
	char path[800], sentence[SENTENCE_MAX], *text;
	struct json_tree suite = { 0 };
	size_t len;

	snprintf(path, sizeof(path), "%s/tests/%s/%s", place, dir, name);
	text = read_file(path, &len);
	assert_int_equal(json_tree_parse(&suite, text, len, sentence), 0);
	for (uint32_t i = 1; i < suite.cnt; i = suite.nodes[i].next)
		try_group(&suite, i, name, dir, draft);
	json_tree_fini(&suite);
	free(text);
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
			try_file(name, e->d_name, draft);
	closedir(d);
	try_file(name, "optional/ecmascript-regex.json", draft);
	try_file(name, "optional/non-bmp-regex.json", draft);
	printf("%u values; %u groups need a metaschema\n", tried_cnt, outside_cnt);
	assert_int_equal(wrong_cnt, 0);
	assert_true(tried_cnt >= least);
}

static void test_draft_4(void **state)
{
	try_draft("draft4", "http://json-schema.org/draft-04/schema#", 600);
}

static void test_draft_6(void **state)
{
	try_draft("draft6", "http://json-schema.org/draft-06/schema#", 800);
}

static void test_draft_7(void **state)
{
	try_draft("draft7", "http://json-schema.org/draft-07/schema#", 900);
}

static void test_draft_2019_09(void **state)
{
	try_draft("draft2019-09", "", 1200);
}

static void test_draft_2020_12(void **state)
{
	try_draft("draft2020-12", "", 1200);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_draft_4),	      cmocka_unit_test(test_draft_6),
		cmocka_unit_test(test_draft_7),	      cmocka_unit_test(test_draft_2019_09),
		cmocka_unit_test(test_draft_2020_12),
	};
	char dir[400];

	place = argc > 1 ? argv[1] : "";
	snprintf(dir, sizeof(dir), "%s/remotes", place);
	if (ftw(dir, add_remote, 8))
		perror(dir);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
