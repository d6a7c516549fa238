/*
 * Schemas and values, which come from users both. The input is up to three texts with a line feed
 * between: a schema, another one, and a value, which is also tried as bytes of Avro's.
 *
 * All of it ends, in a time that goes with the length of the texts, and what is refused has a
 * sentence.
 */
#include "schema/schema.h"
#include "base/utf8.h"
#include "tests/lib/fuzz.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static char sentence[SENTENCE_MAX];

static void check_refused(int err)
{
	CHECK(err == -EINVAL || err == -ENODATA || err == -EBADMSG || err == -ENOMEM);
	CHECK(strnlen(sentence, SENTENCE_MAX) < SENTENCE_MAX);
	CHECK(utf8_is_valid(sentence, strlen(sentence)));
}

/* Up to the next line feed. */
static struct schema *take_schema(const char **text, size_t *len)
{
	const char *end = memchr(*text, '\n', *len);
	size_t own = end ? (size_t)(end - *text) : *len;
	char *copy = fuzz_copy(*text, own);
	struct schema *s = NULL;
	int r = schema_new(copy, own, SCHEMA_ANY, &s, sentence);

	free(copy);
	if (r)
		check_refused(r);
	own += end != NULL;
	*text += own;
	*len -= own;
	return r ? NULL : s;
}

static bool fits(struct schema *s, const char *value, size_t len, bool packed)
{
	struct schema_budget all = SCHEMA_BUDGET;
	int r = schema_check(s, value, len, packed, &all, sentence);

	if (r)
		check_refused(r);
	return !r;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const char *text = (const char *)data;
	struct schema *a = take_schema(&text, &len), *b = take_schema(&text, &len);
	struct schema_budget left = SCHEMA_COMPARE_BUDGET;
	char *value = fuzz_copy(text, len);

	if (a) {
		fits(a, value, len, true);
		fits(a, value, len, false);
	}
	if (a && b && schema_reads(a, b, &left, sentence))
		check_refused(-EINVAL);
	schema_free(a);
	schema_free(b);
	free(value);
	return 0;
}
