#include "programs/http/message.h"

#include "lib/base/name.h"
#include "lib/base/rfc3339.h"
#include "lib/record/json_text.h"

#include <stdio.h>

/* If the request has several messages, the error names the message by its number. */
static bool refuse_message(struct refusal *r, uint32_t number, const char *why)
{
	if (number)
		return refuse_http(r, 400, "message %u: %s", number, why);
	return refuse_http(r, 400, "invalid message: %s", why);
}

static bool refuse_field(struct refusal *r, uint32_t number, const struct scan_value *name)
{
	static const char *const known[] = { "value",	  "key",	"headers",
					     "timestamp", "partition",	"value_base64",
					     "offset",	  "key_base64", "topic" };
	const char *nearest;
	char word[49], why[200];

	snprintf(word, sizeof(word), "%.*s", (int)MIN(name->len, sizeof(word) - 1), name->text);
	nearest = name_nearest(word, known, ARRAY_CNT(known));
	snprintf(why, sizeof(why), "unknown field \"%s\"%s%s%s", word,
		 nearest ? "; did you mean \"" : "", nearest ? nearest : "", nearest ? "\"?" : "");
	return refuse_message(r, number, why);
}

/* Returns where to store the value of this field, or NULL if the field is unknown. */
static struct scan_value *field_of(struct message *m, const struct scan_value *name,
				   struct scan_value *ignored)
{
	if (scan_is(name, "value"))
		return &m->value;
	if (scan_is(name, "key"))
		return &m->key;
	if (scan_is(name, "headers"))
		return &m->headers;
	if (scan_is(name, "partition"))
		return &m->partition;
	if (scan_is(name, "timestamp"))
		return &m->timestamp;
	if (scan_is(name, "value_base64")) {
		m->is_value_base64 = true;
		return &m->value;
	}
	if (scan_is(name, "key_base64")) {
		m->is_key_base64 = true;
		return &m->key;
	}
	/* Ignore these, so that a consumed message can be published again unchanged. */
	return scan_is(name, "topic") || scan_is(name, "offset") || scan_is(name, "key_decoded")
		       ? ignored
		       : NULL;
}

static const char *validate(const struct message *m)
{
	uint64_t number;

	if (m->key.type != SCAN_NULL && m->key.type != SCAN_STRING)
		return "key must be a string, a number or null";
	if (m->is_value_base64 && m->value.type != SCAN_STRING)
		return "value_base64 must be a string";
	if (m->headers.type != SCAN_NULL && m->headers.type != SCAN_OBJECT &&
	    m->headers.type != SCAN_ARRAY)
		return "headers must be an object, an array or null";
	if (m->timestamp.type != SCAN_NULL && m->timestamp.type != SCAN_STRING &&
	    m->timestamp.type != SCAN_NUMBER)
		return "timestamp must be an RFC 3339 time or milliseconds since 1970";
	if (m->partition.type != SCAN_NULL &&
	    !scan_uint(&m->partition, PARTITION_CNT_MAX - 1, &number))
		return "partition must be a valid partition number";
	return NULL;
}

bool message_parse(struct scan *s, uint32_t number, struct message *ret, struct refusal *r)
{
	struct scan_value name, ignored;
	bool has_value = false;
	const char *fault;

	*ret = (struct message){ 0 };
	scan_open(s, '{');
	while (scan_member(s, &name)) {
		struct scan_value *to = field_of(ret, &name, &ignored);

		if (!to)
			return refuse_field(r, number, &name);
		if (to != &ignored && to->text)
			return refuse_message(r, number, "duplicate field");
		if (!scan_value(s, to))
			break;
		has_value |= to == &ret->value;
	}
	/* A numeric key is its text. */
	if (ret->key.type == SCAN_NUMBER && !ret->is_key_base64)
		ret->key.type = SCAN_STRING;
	fault = s->why ? s->why : has_value ? validate(ret) : "field \"value\" is required";
	return !fault || refuse_message(r, number, fault);
}

bool message_is_line(const struct message *m)
{
	return m->value.type != SCAN_NULL && !m->value.has_escape && !m->value.has_newline &&
	       !m->is_value_base64 && m->key.type == SCAN_NULL && m->headers.type == SCAN_NULL &&
	       m->timestamp.type == SCAN_NULL && m->partition.type == SCAN_NULL;
}

void message_put_line(const struct message *m, struct buf *out)
{
	buf_put(out, m->value.text, m->value.len);
	buf_put_u8(out, '\n');
}

void message_put_text(const struct scan_value *v, struct buf *out)
{
	if (!v || v->type == SCAN_NULL) {
		buf_put_str(out, "null");
		return;
	}
	if (v->type == SCAN_STRING)
		buf_put_u8(out, '"');
	buf_put(out, v->text, v->len);
	if (v->type == SCAN_STRING)
		buf_put_u8(out, '"');
}

/* A newline between the tokens of an object would end the line, so it is replaced with a space. */
static void put_field(struct buf *out, const char *name, const struct scan_value *v)
{
	size_t begin;

	if (v->type == SCAN_NULL)
		return;
	buf_put_str(out, name);
	begin = out->len;
	message_put_text(v, out);
	for (size_t i = begin; v->has_newline && i < out->len; i++)
		if (out->data[i] == '\n')
			out->data[i] = ' ';
}

static void put_sent_value(const struct message *m, bool is_encoded, struct buf *out)
{
	size_t begin = out->len;

	buf_put_str(out, m->is_value_base64 ? "{\"value_base64\":" : "{\"value\":");
	if (m->is_value_raw) {
		if (json_text_put(out, m->value.text, m->value.len))
			return;
		out->len = begin;
		buf_put_str(out, "{\"value_base64\":");
		json_text_put_base64(out, m->value.text, m->value.len);
	} else if (m->value.has_newline && is_encoded) {
		put_field(out, "", &m->value);
	} else if (m->value.has_newline) {
		/* The value must be stored byte for byte, so send it as a string. */
		json_put_string(out, m->value.text, m->value.len);
	} else {
		message_put_text(&m->value, out);
	}
}

void message_put_json(const struct message *m, uint32_t partition, bool is_encoded, struct buf *out)
{
	put_sent_value(m, is_encoded, out);
	put_field(out, m->is_key_base64 ? ",\"key_base64\":" : ",\"key\":", &m->key);
	put_field(out, ",\"headers\":", &m->headers);
	put_field(out, ",\"timestamp\":", &m->timestamp);
	buf_put_str(out, ",\"partition\":");
	json_text_put_i64(out, partition);
	buf_put(out, "}\n", 2);
}

/* Parses a partition, offset or timestamp field. Returns false for any other field. */
static bool take_place(const struct scan_value *name, const struct scan_value *v,
		       struct place *place)
{
	uint64_t number = 0;

	if (scan_is(name, "partition") && scan_uint(v, PARTITION_CNT_MAX - 1, &number))
		place->partition = (uint32_t)number;
	else if (scan_is(name, "offset") && scan_uint(v, INT64_MAX, &number))
		place->offset = (int64_t)number;
	else if (scan_is(name, "timestamp") && scan_uint(v, INT64_MAX, &number))
		place->timestamp_ms = (int64_t)number;
	else
		return false;
	return true;
}

bool place_parse(const char *line, size_t len, struct place *ret)
{
	struct scan_value name, value;
	struct scan s;
	int found = 0;

	scan_init(&s, line, len);
	scan_open(&s, '{');
	while (scan_member(&s, &name) && scan_value(&s, &value))
		found += take_place(&name, &value, ret);
	return scan_end(&s) && found == 3;
}

void message_put_time(struct buf *out, int64_t timestamp_ms)
{
	/* The records of one write usually have the same time. */
	static _Thread_local char text[RFC3339_LEN + 1];
	static _Thread_local int64_t text_ms;

	if (!*text || text_ms != timestamp_ms)
		rfc3339_encode(timestamp_ms, text);
	text_ms = timestamp_ms;
	buf_put_u8(out, '"');
	buf_put(out, text, RFC3339_LEN);
	buf_put_u8(out, '"');
}

/* Appends a value as a string, or as an object or array if the string contains exactly that. */
static void put_value(struct buf *out, const struct scan_value *v)
{
	struct scan_value whole;
	struct buf decoded = { 0 };
	struct scan s;

	if (v->type != SCAN_STRING || !v->len || (*v->text != '{' && *v->text != '[')) {
		message_put_text(v, out);
		return;
	}
	scan_decode(v, &decoded);
	scan_init(&s, decoded.data, decoded.len);
	if (!buf_err(&decoded) && scan_value(&s, &whole) && whole.len == decoded.len)
		buf_put(out, decoded.data, decoded.len);
	else
		message_put_text(v, out);
	buf_fini(&decoded);
}

/* The fields of a jsonl line that hold the key, the value and the headers. */
enum {
	KEY,
	KEY_JSON,
	KEY_BASE64,
	VALUE,
	VALUE_TEXT,
	VALUE_BASE64,
	HEADERS,
	HEADERS_TEXT,
	FIELD_CNT
};

static bool take_decoded(const struct scan_value *name, const struct scan_value *value,
			 struct scan_value fields[FIELD_CNT])
{
	static const char *const names[FIELD_CNT] = { "key",	 "key_json",	"key_base64",
						      "value",	 "value_text",	"value_base64",
						      "headers", "headers_text" };

	for (unsigned i = 0; i < FIELD_CNT; i++) {
		if (scan_is(name, names[i])) {
			fields[i] = *value;
			return true;
		}
	}
	return false;
}

static bool has_text(const struct scan_value *v)
{
	return v->type == SCAN_STRING && v->len;
}

/* A key with a schema id stays in key_base64, so that the message can be published again. */
static void put_decoded(const struct scan_value v[FIELD_CNT], struct buf *out)
{
	buf_put_str(out, has_text(&v[KEY_BASE64]) ? ",\"key_base64\":" : ",\"key\":");
	message_put_text(&v[has_text(&v[KEY_BASE64]) ? KEY_BASE64 : KEY], out);
	if (has_text(&v[KEY_BASE64]) && v[KEY].type != SCAN_NULL) {
		buf_put_str(out, ",\"key_decoded\":");
		put_value(out, &v[KEY]);
	}
	buf_put_str(out, has_text(&v[VALUE_BASE64]) ? ",\"value_base64\":" : ",\"value\":");
	if (has_text(&v[VALUE_BASE64]))
		message_put_text(&v[VALUE_BASE64], out);
	else
		put_value(out, &v[v[VALUE].type == SCAN_NULL ? VALUE_TEXT : VALUE]);
	buf_put_str(out, ",\"headers\":");
	put_value(out, &v[has_text(&v[HEADERS_TEXT]) ? HEADERS_TEXT : HEADERS]);
}

bool message_put_given(const char *line, size_t len, bool is_decoded, struct buf *out,
		       struct place *ret)
{
	struct scan_value name, value, fields[FIELD_CNT] = { 0 };
	size_t begin = out->len;
	struct scan s;

	scan_init(&s, line, len);
	scan_open(&s, '{');
	while (scan_member(&s, &name) && scan_value(&s, &value)) {
		if (is_decoded && take_decoded(&name, &value, fields))
			continue;
		buf_put_u8(out, out->len == begin ? '{' : ',');
		message_put_text(&name, out);
		buf_put_u8(out, ':');
		take_place(&name, &value, ret);
		if (scan_is(&name, "timestamp"))
			message_put_time(out, ret->timestamp_ms);
		else if (scan_is(&name, "value"))
			put_value(out, &value);
		else
			message_put_text(&value, out);
	}
	if (is_decoded)
		put_decoded(fields, out);
	buf_put_u8(out, '}');
	if (scan_end(&s))
		return true;
	out->len = begin;
	return false;
}
