#include "fusefs/write/json_line.h"

#include "lib/record/json_scan.h"
#include "lib/record/jsonl.h"
#include "shared/backend/backend_values.h"

/* Output has the text of a decoded string, number or array in the same field. A string is therefore
 * encoded as a string if the schema allows that, and otherwise as the JSON that it contains. */
static int encode_string(struct host *host, const struct be_topic *t, const uint8_t *text,
			 size_t len, struct buf *out, struct be_why *why)
{
	struct json_scanned json;
	struct buf scratch = { 0 };
	int r;

	json_put_string(&scratch, text, len);
	r = buf_err(&scratch);
	if (!r)
		r = be_value_encode(host, t, scratch.data, scratch.len, out, why);
	buf_reset(&scratch);
	if (r == -EBADMSG && json_scan(text, len, JSON_DEPTH_MAX, &scratch, &json))
		r = be_value_encode(host, t, json.text, json.len, out, why);
	if (buf_err(&scratch))
		r = -ENOMEM;
	buf_fini(&scratch);
	return r;
}

static int encode_value(struct host *host, const struct be_topic *t, struct buf *arena,
			struct json_record *j, struct be_why *why)
{
	const uint8_t *value = j->value.len ? arena->data + j->value.pos : (const uint8_t *)"";
	struct buf packed = { 0 };
	int r;

	/* The json format prints a packed value as a string if it happens to be valid UTF-8. */
	if (jsonl_is_packed(value, j->value.len))
		return 0;
	if (j->value_form == JSON_FORM_STRING)
		r = encode_string(host, t, value, j->value.len, &packed, why);
	else
		r = be_value_encode(host, t, value, j->value.len, &packed, why);
	if (!r) {
		j->value = (struct json_span){ .pos = arena->len, .len = (uint32_t)packed.len };
		buf_put(arena, packed.data, packed.len);
		r = buf_err(arena);
	}
	buf_fini(&packed);
	return r == -ENOENT ? 0 : r;
}

int json_line_get(struct fs *fs, const struct handle *h, const char *line, size_t len,
		  struct buf *arena, struct json_record *ret, struct be_why *why)
{
	int r;

	if (h->view.format != VIEW_JSONL)
		return json_get_record(line, len, arena, ret, why->text, sizeof(why->text));
	r = jsonl_get_record(line, len, arena, ret, why->text, sizeof(why->text));
	if (r || !h->topic->schema || ret->value.len == RECORD_NULL ||
	    ret->value_form == JSON_FORM_BYTES)
		return r;
	return encode_value(fs->host, h->topic, arena, ret, why);
}
