/* The HTTP gateway's filter language. The input is a filter, a newline, and a record's value. */
#include "programs/http/filter/filter.h"
#include "lib/record/json_scan.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

/* Negating a filter inverts its result, unless the longer filter exceeds a limit. */
static void check_negation(const char *text, const struct buf *message, int matches)
{
	struct refusal r = { 0 };
	struct buf negated = { 0 };
	struct filter *f;

	buf_printf(&negated, "not (%s)%c", text, 0);
	f = filter_new((const char *)negated.data, &r);
	CHECK(!f || filter_match(f, message->data, message->len) == !matches);
	filter_free(f);
	buf_fini(&negated);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	const uint8_t *newline = len ? memchr(data, '\n', len) : NULL;
	size_t text_len = newline ? (size_t)(newline - data) : len;
	char *text = fuzz_string(data, text_len);
	struct refusal r = { 0 };
	struct filter *f = filter_new(text, &r);
	struct buf message = { 0 };
	struct scan_value value;
	struct scan s;

	CHECK(f || r.status == 400);
	scan_init(&s, data + text_len, len - text_len);
	if (f && scan_value(&s, &value) && scan_end(&s)) {
		int matches;

		buf_put_str(&message, "{\"offset\":7,\"key\":\"[1]\",\"headers\":[{\"name\":\"h\","
				      "\"value\":null}],\"value\":");
		buf_put(&message, data + text_len, len - text_len);
		buf_put_u8(&message, '}');
		matches = filter_match(f, message.data, message.len);
		CHECK(matches == 0 || matches == 1);
		check_negation(text, &message, matches);
	}
	buf_fini(&message);
	filter_free(f);
	free(text);
	return 0;
}
