/*
 * Fuzzes the conversions of schemas and values. The input is a schema of any format, a byte 0xfe,
 * and a value. The schema is also tried as the bytes of a Protobuf descriptor, and the value both
 * as packed data and as plain JSON.
 */
#include "lib/record/json_text.h"
#include "lib/record/json_tree.h"
#include "lib/schema/schema.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

static char sentence[SENTENCE_MAX];

/* Decoded values are JSON on one line. With `is_encoded`, the encoder produced the value. */
static bool decode(struct schema *s, const struct buf *packed, bool is_encoded, struct buf *out)
{
	struct schema_budget all = SCHEMA_BUDGET;
	uint8_t *copy = fuzz_copy(packed->data, packed->len);
	struct json_tree tree = { 0 };
	int checked = schema_check(s, copy + SCHEMA_PACK_LEN, packed->len - SCHEMA_PACK_LEN, true,
				   &all, sentence);
	int r;

	CHECK(!is_encoded || !checked || !strstr(sentence, "malformed"));
	r = schema_decode(s, copy, packed->len, out, sentence);
	CHECK(r ? !out->len : !json_tree_parse(&tree, out->data, out->len, sentence));
	CHECK(r || !memchr(out->data, '\n', out->len));
	json_tree_fini(&tree);
	free(copy);
	return !r;
}

static void encode(struct schema *s, const void *json, size_t len)
{
	struct schema_budget all = SCHEMA_BUDGET;
	struct buf packed = { 0 }, again = { 0 };
	void *copy = fuzz_copy(json, len);

	if (!schema_encode(s, 1, copy, len, &all, &packed, sentence))
		decode(s, &packed, true, &again);
	buf_fini(&packed);
	buf_fini(&again);
	free(copy);
}

/* Both forms of a schema compile, and are compatible with it. */
static void convert_schema(struct schema *s, bool as_descriptor)
{
	struct schema_budget left = SCHEMA_COMPARE_BUDGET;
	struct buf text = { 0 };
	struct schema *again;

	CHECK(!schema_canonical(s, &text));
	buf_reset(&text);
	CHECK(!schema_text(s, as_descriptor, &text));
	if (schema_new((char *)text.data, text.len, schema_format(s), &again, sentence)) {
		/* A descriptor can hold options and maps that no text can express. */
		CHECK(!as_descriptor);
	} else {
		CHECK(!schema_reads(again, s, &left, sentence) || !as_descriptor || !left.steps);
		schema_free(again);
	}
	buf_fini(&text);
}

static void try_schema(const void *text, size_t len, const uint8_t *value, size_t value_len)
{
	struct buf packed = { 0 }, json = { 0 };
	struct schema *s;

	if (schema_new(text, len, SCHEMA_ANY, &s, sentence))
		return;
	convert_schema(s, false);
	convert_schema(s, true);
	buf_put_zero(&packed, SCHEMA_PACK_LEN);
	buf_put(&packed, value, value_len);
	if (decode(s, &packed, false, &json))
		encode(s, json.data, json.len);
	encode(s, value, value_len);
	buf_fini(&packed);
	buf_fini(&json);
	schema_free(s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const uint8_t *mark = len ? memchr(data, 0xfe, len) : NULL;
	size_t own = mark ? (size_t)(mark - data) : len, start = own + !!mark;
	struct buf quoted = { 0 };

	try_schema(data, own, data + start, len - start);
	json_text_put_base64(&quoted, data, own);
	try_schema(quoted.data + 1, quoted.len - 2, data + start, len - start);
	buf_fini(&quoted);
	return 0;
}
