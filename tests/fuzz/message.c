/*
 * Fuzzes the messages that HTTP clients send. The mount's json format must accept a valid message
 * with the same bytes. The JSON that a client receives for the record must be valid input that
 * yields the same record.
 */
#include "programs/http/message.h"

#include "lib/record/json.h"
#include "tests/lib/fixtures/fuzz.h"

#include <stdlib.h>

/* Decodes a line of the mount's json format. Returns false if it is rejected. */
static bool decode(const struct buf *line, struct buf *arena, struct record *ret)
{
	struct json_record jr;
	char err[JSON_ERR_LEN];

	CHECK(!buf_err(line) && line->data[line->len - 1] == '\n');
	CHECK(!memchr(line->data, '\n', line->len - 1));
	if (json_get_record(line->data, line->len, arena, &jr, err, sizeof(err)))
		return false;
	CHECK(jr.has_partition && jr.partition == 3);
	json_record_view(&jr, arena, ret);
	return true;
}

static void check_value(const struct message *m, const struct record *r)
{
	struct buf meant;

	buf_init(&meant);
	if (m->value.type == SCAN_STRING)
		scan_decode(&m->value, &meant);
	else if (m->value.type != SCAN_NULL)
		buf_put(&meant, m->value.text, m->value.len);
	CHECK((r->value_len == RECORD_NULL) == (m->value.type == SCAN_NULL));
	if (!m->is_value_base64 && r->value_len != RECORD_NULL)
		CHECK(fuzz_equal(r->value, r->value_len, meant.data, meant.len));
	buf_reset(&meant);
	if (message_is_line(m)) {
		message_put_line(m, &meant);
		CHECK(fuzz_equal(r->value, r->value_len, meant.data, meant.len - 1));
	}
	buf_fini(&meant);
}

/* Checks that the JSON which a client receives for a record can be sent again. */
static void check_again(struct record *r)
{
	struct buf stored, given, line, arena;
	struct refusal refusal = { 0 };
	struct record again;
	struct message m;
	struct place place;
	struct scan s;

	buf_init(&stored);
	buf_init(&given);
	buf_init(&line);
	buf_init(&arena);
	r->offset = 7;
	r->timestamp_ms = 1000;
	json_put_record(&stored, "t", 3, r);
	CHECK(message_put_given((char *)stored.data, stored.len - 1, false, &given, &place));
	CHECK(place.partition == 3 && place.offset == 7 && place.timestamp_ms == 1000);
	scan_init(&s, given.data, given.len);
	CHECK(message_parse(&s, 0, &m, &refusal) && scan_end(&s));
	message_put_json(&m, 3, false, &line);
	CHECK(decode(&line, &arena, &again));
	CHECK(r->value_len == again.value_len && r->key_len == again.key_len);
	if (r->value_len != RECORD_NULL)
		CHECK(fuzz_equal(r->value, r->value_len, again.value, again.value_len));
	if (r->key_len != RECORD_NULL)
		CHECK(fuzz_equal(r->key, r->key_len, again.key, again.key_len));
	CHECK(fuzz_equal(r->headers, r->headers_len, again.headers, again.headers_len));
	buf_fini(&stored);
	buf_fini(&given);
	buf_fini(&line);
	buf_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char *text = fuzz_copy(data, len);
	struct refusal refusal = { 0 };
	struct buf line, arena;
	struct message m;
	struct record r;
	struct scan s;
	bool is_sound;

	buf_init(&line);
	buf_init(&arena);
	scan_init(&s, text, len);
	is_sound = message_parse(&s, 0, &m, &refusal) && scan_end(&s);
	CHECK(is_sound || refusal.status || s.why);
	if (is_sound) {
		message_put_json(&m, 3, false, &line);
		/* Only the broker validates headers, timestamps and base64. */
		if (decode(&line, &arena, &r)) {
			check_value(&m, &r);
			check_again(&r);
		} else {
			CHECK(m.headers.type != SCAN_NULL || m.timestamp.type != SCAN_NULL ||
			      m.is_value_base64 || m.is_key_base64);
		}
	}
	buf_fini(&line);
	buf_fini(&arena);
	free(text);
	return 0;
}
