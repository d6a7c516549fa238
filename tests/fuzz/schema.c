/*
 * Fuzzes schemas and values, which both come from users. The input is up to three texts separated
 * by newlines: a schema, a second schema, and a value. The value is also tried as Avro binary data.
 *
 * Every call must finish in time proportional to the length of the input, and every rejection must
 * have an error message.
 */
#include "lib/schema/schema.h"
#include "lib/base/utf8.h"
#include "tests/lib/fixtures/fuzz.h"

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

/* Parses a schema from the text up to the next newline. */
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
