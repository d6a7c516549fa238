/*
 * Decodes one line of the json or jsonl format; see json.h. Each function consumes one part of the
 * line, and returns false after any error. decoder.rc has the errors of the content, and the
 * scanner those of the syntax.
 */
#include "lib/record/json_impl.h"

#include "lib/base/limits.h"
#include "lib/base/name.h"
#include "lib/base/utf8.h"
#include "lib/base/word_parse.h"
#include "lib/record/base64.h"
#include "lib/record/json_scan.h"
#include "lib/record/json_time.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum member {
	MEMBER_VALUE,
	MEMBER_VALUE_BASE64,
	MEMBER_KEY,
	MEMBER_KEY_BASE64,
	MEMBER_HEADERS,
	MEMBER_TIMESTAMP,
	MEMBER_PARTITION,
	MEMBER_TOPIC,
	MEMBER_OFFSET,
	MEMBER_DELIVERIES,
	MEMBER_LEASE,
	MEMBER_VALUE_TEXT, /* this and the following fields exist only in jsonl */
	MEMBER_KEY_JSON,
	MEMBER_HEADERS_TEXT,
	MEMBER_CNT,
};
static const char *const member_names[MEMBER_CNT] = {
	"value",     "value_base64", "key",	 "key_base64",	 "headers",
	"timestamp", "partition",    "topic",	 "offset",	 "deliveries",
	"lease",     "value_text",   "key_json", "headers_text",
};

enum header_member {
	HEADER_NAME,
	HEADER_NAME_BASE64,
	HEADER_VALUE,
	HEADER_VALUE_BASE64,
	HEADER_MEMBER_CNT,
};
static const char *const header_names[HEADER_MEMBER_CNT] = {
	"name",
	"name_base64",
	"value",
	"value_base64",
};

struct decoder {
	struct scan scan;
	struct buf *arena; /* borrowed */
	char *err;
	size_t err_len;
	int rc;
	bool is_jsonl;
	struct json_record rec;
	struct buf unescaped; /* for text_of() */
	struct buf header;    /* the name and the value of the current header */
	/* The fields that give the key, the value or the headers in another form; in the arena. */
	struct json_span key_base64, key_json, value_text, value_base64, headers_text;
};

static const struct json_span null_span = { .len = RECORD_NULL };

PRINTF_LIKE(2, 3) static bool refuse(struct decoder *d, const char *fmt, ...)
{
	va_list ap;

	d->rc = -EINVAL;
	va_start(ap, fmt);
	vsnprintf(d->err, d->err_len, fmt, ap);
	va_end(ap);
	return false;
}

/* How much of a text is quoted in an error message. */
#define QUOTE_MAX 48
#define QUOTE(w) (int)MIN((w).len, (size_t)QUOTE_MAX), (w).text

/* The content of a string, or the text of any other value. It is valid until the next call. */
static struct word text_of(struct decoder *d, const struct scan_value *v)
{
	if (!v->has_escape)
		return (struct word){ v->text, v->len };
	d->unescaped.len = 0;
	scan_decode(v, &d->unescaped);
	return (struct word){ (const char *)d->unescaped.data ?: "", d->unescaped.len };
}

/* Appends what text_of() would return. */
static struct json_span put_value(struct buf *b, const struct scan_value *v)
{
	const size_t pos = b->len;

	if (v->type == SCAN_NULL)
		return null_span;
	if (v->type == SCAN_STRING)
		scan_decode(v, b);
	else
		buf_put(b, v->text, v->len);
	return (struct json_span){ .pos = pos, .len = (uint32_t)(b->len - pos) };
}

static bool put_base64(struct decoder *d, const struct scan_value *v, struct buf *b,
		       const char *name, struct json_span *ret)
{
	const struct word text = text_of(d, v);
	const size_t pos = b->len;

	if (d->is_jsonl && v->type == SCAN_NULL && b == d->arena)
		return true;
	if (v->type != SCAN_STRING || !base64_get(b, text.text, text.len))
		return refuse(d, "%s is not a base64 string (RFC 4648, with padding)", name);
	*ret = (struct json_span){ .pos = pos, .len = (uint32_t)(b->len - pos) };
	return true;
}

static bool is_text(const struct scan_value *v)
{
	return v->type == SCAN_STRING || v->type == SCAN_NULL;
}

/* Finds a field among `names`, and adds it to `seen`. Rejects an unknown or repeated one. */
static bool find_member(struct decoder *d, const struct scan_value *field,
			const char *const names[], size_t cnt, unsigned *seen, unsigned *ret_idx)
{
	const struct word name = text_of(d, field);
	char word[QUOTE_MAX + 1];
	const char *nearest;

	for (unsigned i = 0; i < cnt; i++) {
		if (!word_is(name, names[i]))
			continue;
		if (*seen & 1U << i)
			return refuse(d, "duplicate field \"%s\"", names[i]);
		*seen |= 1U << i;
		*ret_idx = i;
		return true;
	}
	snprintf(word, sizeof(word), "%.*s", QUOTE(name));
	nearest = name_nearest(word, names, cnt);
	if (nearest)
		return refuse(d, "unknown field \"%s\"; did you mean \"%s\"?", word, nearest);
	return refuse(d, "unknown field \"%s\"", word);
}

/* ---- Headers ---- */

static const uint8_t *span_view(const struct json_span *s, const struct buf *b)
{
	if (!s->len || s->len == RECORD_NULL)
		return NULL;
	PRE(s->pos <= b->len && s->len <= b->len - s->pos);
	return b->data + s->pos;
}

static bool put_header(struct decoder *d, struct json_span name, struct json_span value)
{
	d->rc = buf_err(&d->header);
	if (d->rc)
		return false;
	record_header_put(d->arena, span_view(&name, &d->header), name.len,
			  span_view(&value, &d->header), value.len);
	d->header.len = 0;
	return true;
}

/* {"name":"value",…} */
static bool get_header_object(struct decoder *d)
{
	const size_t pos = d->arena->len;
	struct scan_value name, value;
	int distinct;

	scan_open(&d->scan, '{');
	while (scan_member(&d->scan, &name) && scan_value(&d->scan, &value)) {
		const struct json_span put_name = put_value(&d->header, &name);

		if (!is_text(&value))
			return refuse(d, "header \"%.*s\" is neither a string nor null",
				      QUOTE(text_of(d, &name)));
		if (!put_header(d, put_name, put_value(&d->header, &value)))
			return false;
	}
	if (d->scan.why || buf_err(d->arena))
		return false;
	distinct = json_names_are_distinct(d->arena->data + pos, d->arena->len - pos);
	if (!distinct)
		return refuse(d,
			      "headers has a duplicate name; to repeat a header, use an array of "
			      "{\"name\":…,\"value\":…}");
	d->rc = MIN(distinct, 0);
	return !d->rc;
}

/* {"name":…,"value":…}, as an element of an array */
static bool get_header(struct decoder *d)
{
	struct json_span name = null_span, value = null_span;
	struct scan_value field, v;
	unsigned seen = 0, idx = 0;
	bool is_ok = true;

	if (scan_peek(&d->scan) != '{')
		return scan_value(&d->scan, &v) &&
		       refuse(d, "each element of headers must be {\"name\":…,\"value\":…}");
	scan_open(&d->scan, '{');
	while (is_ok && scan_member(&d->scan, &field)) {
		if (!find_member(d, &field, header_names, HEADER_MEMBER_CNT, &seen, &idx) ||
		    !scan_value(&d->scan, &v))
			return false;
		if (idx == HEADER_NAME && v.type != SCAN_STRING)
			return refuse(d, "a header name must be a string");
		if (idx == HEADER_VALUE && !is_text(&v))
			return refuse(d, "the value of a header is neither a string nor null");
		if (idx == HEADER_NAME_BASE64)
			is_ok = put_base64(d, &v, &d->header, "name_base64 of a header", &name);
		else if (idx == HEADER_VALUE_BASE64)
			is_ok = put_base64(d, &v, &d->header, "value_base64 of a header", &value);
		else
			*(idx == HEADER_NAME ? &name : &value) = put_value(&d->header, &v);
	}
	if (!is_ok || d->scan.why)
		return false;
	if (__builtin_popcount(seen & (1U << HEADER_NAME | 1U << HEADER_NAME_BASE64)) != 1)
		return refuse(d, "a header must have exactly one of name and name_base64");
	if (__builtin_popcount(seen & (1U << HEADER_VALUE | 1U << HEADER_VALUE_BASE64)) != 1)
		return refuse(d, "a header must have exactly one of value and value_base64");
	return put_header(d, name, value);
}

static bool get_headers(struct decoder *d)
{
	const char bracket = scan_peek(&d->scan);
	const size_t pos = d->arena->len;
	struct scan_value v;
	bool is_ok;

	if (bracket != '{' && bracket != '[')
		return scan_value(&d->scan, &v) &&
		       (v.type == SCAN_NULL ||
			refuse(d, "headers is neither an object nor an array"));
	is_ok = bracket == '{' ? get_header_object(d) : scan_open(&d->scan, '[');
	while (is_ok && bracket == '[' && scan_element(&d->scan))
		is_ok = get_header(d);
	d->rec.headers = (struct json_span){ .pos = pos, .len = (uint32_t)(d->arena->len - pos) };
	return is_ok && !d->scan.why;
}

/* ---- The record ---- */

static bool get_timestamp(struct decoder *d, const struct scan_value *v)
{
	const struct word text = text_of(d, v);
	char why[JSON_TIME_WHY_LEN];

	if (v->type != SCAN_NUMBER && v->type != SCAN_STRING)
		return refuse(d, "timestamp is neither a number nor a string");
	if (json_time_get(text.text, text.len, &d->rec.timestamp_ms, &d->rec.is_loose_time, why))
		return refuse(d, "timestamp %.*s %s", QUOTE(text), why);
	return true;
}

static bool get_partition(struct decoder *d, const struct scan_value *v)
{
	uint64_t partition;

	if (!scan_uint(v, PARTITION_CNT_MAX - 1, &partition))
		return refuse(d, "partition must be an integer from 0 to %u",
			      PARTITION_CNT_MAX - 1);
	d->rec.has_partition = true;
	d->rec.partition = (uint32_t)partition;
	return true;
}

static bool get_member(struct decoder *d, enum member member)
{
	struct scan_value v;

	if (member == MEMBER_HEADERS)
		return get_headers(d);
	if (!scan_value(&d->scan, &v))
		return false;
	switch (member) {
	case MEMBER_VALUE:
		d->rec.value_form = v.type == SCAN_STRING ? JSON_FORM_STRING : JSON_FORM_JSON;
		d->rec.value = put_value(d->arena, &v);
		return true;
	case MEMBER_KEY:
		if (!d->is_jsonl && !is_text(&v) && v.type != SCAN_NUMBER)
			return refuse(d, "key is not a string, a number or null");
		d->rec.key = put_value(d->arena, &v);
		return true;
	case MEMBER_KEY_JSON:
		if (v.type == SCAN_OBJECT)
			d->key_json = put_value(d->arena, &v);
		else if (v.type != SCAN_NULL)
			return refuse(d, "key_json is neither an object nor null");
		return true;
	case MEMBER_VALUE_TEXT:
	case MEMBER_HEADERS_TEXT:
		if (v.type == SCAN_STRING)
			*(member == MEMBER_VALUE_TEXT ? &d->value_text : &d->headers_text) =
				put_value(d->arena, &v);
		else if (v.type != SCAN_NULL)
			return refuse(d, "%s is neither a string nor null", member_names[member]);
		return true;
	case MEMBER_VALUE_BASE64:
		return put_base64(d, &v, d->arena, "value_base64", &d->value_base64);
	case MEMBER_KEY_BASE64:
		return put_base64(d, &v, d->arena, "key_base64", &d->key_base64);
	case MEMBER_TIMESTAMP:
		return v.type == SCAN_NULL || get_timestamp(d, &v);
	case MEMBER_PARTITION:
		return v.type == SCAN_NULL || get_partition(d, &v);
	case MEMBER_TOPIC:
		if (v.type == SCAN_STRING)
			d->rec.topic = put_value(d->arena, &v);
		return true;
	default: /* the other fields are ignored */
		return true;
	}
}

static bool has_bytes(const struct json_span *s)
{
	return s->len && s->len != RECORD_NULL;
}

/* Selects the fields that give the key and the value. In jsonl, the unused ones are empty. */
static bool choose_fields(struct decoder *d)
{
	struct json_record *r = &d->rec;

	if (has_bytes(&r->value) + has_bytes(&d->value_text) + has_bytes(&d->value_base64) > 1)
		return refuse(d, "only one of value, value_text and value_base64 may have content");
	if (has_bytes(&d->value_text) || r->value.len == RECORD_NULL) {
		r->value = d->value_text;
		r->value_form = JSON_FORM_STRING;
	}
	if (has_bytes(&d->value_base64) || r->value.len == RECORD_NULL) {
		r->value = d->value_base64;
		r->value_form = JSON_FORM_BYTES;
	}
	if (has_bytes(&d->key_base64) || (!d->is_jsonl && r->key.len == RECORD_NULL))
		r->key = d->key_base64;
	else if (r->key.len == RECORD_NULL && d->key_json.len > strlen("{}"))
		r->key = d->key_json;
	return true;
}

static bool has_both(unsigned seen, enum member a, enum member b)
{
	return seen >> a & seen >> b & 1;
}

static bool get_fields(struct decoder *d)
{
	const size_t name_cnt = d->is_jsonl ? MEMBER_CNT : MEMBER_VALUE_TEXT;
	unsigned seen = 0, member = 0;
	struct scan_value name;

	if (scan_peek(&d->scan) != '{')
		return scan_value(&d->scan, &name) &&
		       refuse(d, "line is not a JSON object: it is another JSON value");
	scan_open(&d->scan, '{');
	while (scan_member(&d->scan, &name)) {
		if (!find_member(d, &name, member_names, name_cnt, &seen, &member))
			return false;
		if (!d->is_jsonl && has_both(seen, MEMBER_VALUE, MEMBER_VALUE_BASE64))
			return refuse(d, "value and value_base64 are mutually exclusive");
		if (!d->is_jsonl && has_both(seen, MEMBER_KEY, MEMBER_KEY_BASE64))
			return refuse(d, "key and key_base64 are mutually exclusive");
		if (!get_member(d, (enum member)member))
			return false;
	}
	if (d->scan.why)
		return false;
	if (!(seen & (1U << MEMBER_VALUE | 1U << MEMBER_VALUE_BASE64 | 1U << MEMBER_VALUE_TEXT)))
		return refuse(d, "field \"value\" (or \"value_base64\") is missing");
	if (seen & 1U << MEMBER_OFFSET)
		d->rec.is_loose_time = false;
	return choose_fields(d);
}

/* Decodes a whole text with `get`, and leaves the result in d->rc. */
static void parse(struct decoder *d, struct word text, bool (*get)(struct decoder *d))
{
	d->scan = (struct scan){ .pos = text.text, .end = text.text + text.len };
	if (text.len >= RECORD_NULL)
		refuse(d, "line is too long");
	else if (get(d) && scan_end(&d->scan))
		d->rc = 0;
	else if (!utf8_is_valid(text.text, text.len))
		refuse(d, "line is not UTF-8; use value_base64 for binary data");
	/* Tools that print for people, and jq without -c, spread an object over several lines. */
	else if (d->scan.is_cut)
		refuse(d, "line is not a JSON object: it is incomplete (write one object per line, "
			  "as jq -c does)");
	else if (d->scan.why)
		refuse(d, "line is not a JSON object: %s", d->scan.why);
	d->rc = buf_err(d->arena) ?: buf_err(&d->unescaped) ?: d->rc;
	buf_fini(&d->unescaped);
	buf_fini(&d->header);
}

bool json_is_blank(const void *line, size_t len)
{
	return !word_trim(word_skip_bom((struct word){ line, len }), WORD_SPACES "\v\f").len;
}

/* Replaces the headers with those in headers_text, by parsing that text as the field's value. */
static void parse_headers_text(struct decoder *d)
{
	char reason[JSON_ERR_LEN];
	struct decoder inner = { .arena = d->arena, .err = reason, .err_len = sizeof(reason) };
	struct buf text = { 0 };

	/* The arena may move while the text is parsed. */
	buf_put(&text, d->arena->data + d->headers_text.pos, d->headers_text.len);
	inner.rc = buf_err(&text);
	if (!inner.rc)
		parse(&inner, (struct word){ (const char *)text.data, text.len }, get_headers);
	d->rec.headers = inner.rec.headers;
	d->rc = inner.rc;
	if (d->rc == -EINVAL)
		refuse(d, "headers_text is not a JSON array of headers: %s", reason);
	buf_fini(&text);
}

static int get_record(const void *line, size_t len, bool is_jsonl, struct buf *arena,
		      struct json_record *ret_record, char *err, size_t err_len)
{
	const size_t mark = arena->len;
	struct decoder d = {
		.arena = arena,
		.err = err,
		.err_len = err_len,
		.rec = { .value = null_span,
			 .key = null_span,
			 .timestamp_ms = RECORD_NO_TIMESTAMP },
		.is_jsonl = is_jsonl,
		.key_base64 = null_span,
		.value_text = null_span,
		.value_base64 = null_span,
	};

	parse(&d, word_skip_bom((struct word){ line, len }), get_fields);
	if (!d.rc && d.headers_text.len)
		parse_headers_text(&d);
	if (d.rc)
		arena->len = mark;
	else
		*ret_record = d.rec;
	return d.rc;
}

int json_get_record(const void *line, size_t len, struct buf *arena, struct json_record *ret_record,
		    char *err, size_t err_len)
{
	return get_record(line, len, false, arena, ret_record, err, err_len);
}

int jsonl_get_record(const void *line, size_t len, struct buf *arena,
		     struct json_record *ret_record, char *err, size_t err_len)
{
	return get_record(line, len, true, arena, ret_record, err, err_len);
}

void json_record_view(const struct json_record *jr, const struct buf *arena,
		      struct record *ret_record)
{
	*ret_record = (struct record){
		.value = span_view(&jr->value, arena),
		.value_len = jr->value.len,
		.key = span_view(&jr->key, arena),
		.key_len = jr->key.len,
		.headers = span_view(&jr->headers, arena),
		.headers_len = jr->headers.len,
		.timestamp_ms = jr->timestamp_ms,
		.offset = -1,
	};
}
