/*
 * Exposes lib/schema/schema.h to the tests that compare it with other implementations (oracles.py).
 *
 * A request is one line: a command and its arguments in hexadecimal, separated by spaces. The
 * response is "ok HEX" or "error MESSAGE".
 *
 *   new FORMAT TEXT [NAME TEXT]...   compiles a schema, which becomes the current one
 *   text | descriptor | canonical    writes the current schema
 *   check JSON | packed VALUE        validates a value
 *   decode VALUE | encode JSON       converts a value
 *   reads                            whether the current schema can read the previous one
 */
#include "lib/schema/schema.h"

#include <stdio.h>
#include <stdlib.h>

#define ARGUMENT_MAX (2 * SCHEMA_REFERENCE_MAX + 2)

struct request {
	const char *command;
	char *v[ARGUMENT_MAX];
	size_t len[ARGUMENT_MAX], cnt;
};

static struct schema *current, *previous;
static char sentence[SENTENCE_MAX];

/* Decodes the arguments in place. */
static void parse(char *line, struct request *ret)
{
	line[strcspn(line, "\n")] = '\0';
	ret->command = strsep(&line, " ");
	for (ret->cnt = 0; line && ret->cnt < ARGUMENT_MAX; ret->cnt++) {
		char *text = strsep(&line, " ");
		size_t len = strlen(text) / 2;

		for (size_t i = 0; i < len; i++)
			text[i] =
				(char)strtol((char[]){ text[2 * i], text[2 * i + 1], 0 }, NULL, 16);
		text[len] = '\0';
		ret->v[ret->cnt] = text;
		ret->len[ret->cnt] = len;
	}
}

static int compile(const struct request *q)
{
	static struct schema_reference references[SCHEMA_REFERENCE_MAX];
	struct schema *s;
	size_t cnt = 0;
	int r;

	PRE(q->cnt >= 2);
	for (size_t i = 2; i + 1 < q->cnt; i += 2)
		references[cnt++] =
			(struct schema_reference){ q->v[i], q->v[i + 1], q->len[i + 1] };
	r = schema_new_with(q->v[1], q->len[1], schema_format_find(q->v[0]), references, cnt, &s,
			    sentence);
	if (r)
		return r;
	schema_free(previous);
	previous = current;
	current = s;
	return 0;
}

static int run(const struct request *q, struct buf *out)
{
	struct schema_budget budget = SCHEMA_BUDGET, comparison = SCHEMA_COMPARE_BUDGET;

	if (!strcmp(q->command, "new"))
		return compile(q);
	if (!strcmp(q->command, "text") || !strcmp(q->command, "descriptor"))
		return schema_text(current, *q->command == 'd', out);
	if (!strcmp(q->command, "canonical"))
		return schema_canonical(current, out);
	if (!strcmp(q->command, "reads"))
		return schema_reads(current, previous, &comparison, sentence);
	PRE(q->cnt == 1);
	if (!strcmp(q->command, "decode"))
		return schema_decode(current, q->v[0], q->len[0], out, sentence);
	if (!strcmp(q->command, "encode"))
		return schema_encode(current, 1, q->v[0], q->len[0], &budget, out, sentence);
	if (!strcmp(q->command, "packed"))
		return schema_check(current, q->v[0] + SCHEMA_PACK_LEN, q->len[0] - SCHEMA_PACK_LEN,
				    true, &budget, sentence);
	return schema_check(current, q->v[0], q->len[0], false, &budget, sentence);
}

int main(void)
{
	static struct request q;
	struct buf out = { 0 };
	char *line = NULL;
	size_t cap = 0;

	while (getline(&line, &cap, stdin) > 0) {
		parse(line, &q);
		buf_reset(&out);
		if (run(&q, &out))
			printf("error %s", sentence);
		else
			printf("ok ");
		for (size_t i = 0; i < out.len; i++)
			printf("%02x", out.data[i]);
		printf("\n");
		fflush(stdout);
	}
	schema_free(current);
	schema_free(previous);
	buf_fini(&out);
	free(line);
	return 0;
}
