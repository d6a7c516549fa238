#include "lib/record/json_impl.h"

#include "lib/base/limits.h"
#include "lib/base/name.h"
#include "lib/base/utf8.h"
#include "lib/base/word_parse.h"
#include "lib/record/base64.h"
#include "lib/record/json_text.h"
#include "lib/record/json_time.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <yajl/yajl_parse.h>

/*
 * Reading
 *
 * yajl's callbacks are turned into tokens, and where the last one was says what the next may be:
 *
 *              {              key             scalar
 *   PLACE_LINE ──> PLACE_RECORD ──> PLACE_MEMBER ──> back to PLACE_RECORD
 *                    │ }                 │ { or [ of a value that is text, or ignored
 *                    v                   ├──> PLACE_NESTED ──> its end: PLACE_RECORD
 *                  PLACE_END             │ { of headers
 *                                        ├──> PLACE_HEADERS ──> }: PLACE_RECORD
 *                                        │ [ of headers          {
 *                                        └──> PLACE_HEADER_LIST <──> PLACE_HEADER
 *                                               ]: PLACE_RECORD   }
 *
 * yajl has already seen to it that names and values take turns and brackets match.
 */
enum place {
	PLACE_LINE,
	PLACE_RECORD,
	PLACE_MEMBER,
	PLACE_NESTED,
	PLACE_HEADERS,
	PLACE_HEADER_LIST,
	PLACE_HEADER,
	PLACE_END,
};

enum token_type {
	TOKEN_NULL,
	TOKEN_BOOL,
	TOKEN_NUMBER,
	TOKEN_STRING,
	TOKEN_KEY,
	TOKEN_MAP,
	TOKEN_MAP_END,
	TOKEN_LIST,
	TOKEN_LIST_END,
};

struct token {
	enum token_type type;
	const uint8_t *text; /* of a scalar: as written, but strings and keys decoded */
	size_t len;
};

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
	yajl_handle yajl;
	const uint8_t *line;
	struct buf *arena; /* borrowed */
	char *err;
	size_t err_len;
	int rc; /* 0 or what stopped it */
	struct json_record rec;
	enum place place;
	unsigned depth;	      /* open objects and lists */
	unsigned seen;	      /* bits of enum member */
	enum member member;   /* whose value is awaited or nested */
	size_t nested_pos;    /* where the nested value begins in line */
	unsigned header_seen; /* bits of enum header_member */
	enum header_member header_member;
	struct buf scratch; /* owned; a header's parts until it is complete */
	struct json_span header_name, header_value; /* in scratch */
	bool is_jsonl;
	/* The fields that give the key, the value or the headers in another form; in the arena. */
	struct json_span key_base64, key_json, value_text, value_base64, headers_text;
};

/* Stops the decoder with a sentence; returns what tells yajl to stop. */
PRINTF_LIKE(2, 3) static int refuse(struct decoder *d, const char *fmt, ...)
{
	va_list ap;

	d->rc = -EINVAL;
	if (d->err_len) {
		va_start(ap, fmt);
		vsnprintf(d->err, d->err_len, fmt, ap);
		va_end(ap);
	}
	return 0;
}

/* How much of a text is quoted in a sentence. */
#define QUOTE_MAX 48
#define QUOTE(t) (int)MIN((t)->len, (size_t)QUOTE_MAX), (const char *)(t)->text

static bool unsigned_number(const uint8_t *text, size_t len, int64_t max, int64_t *ret)
{
	int64_t v = 0;

	for (size_t i = 0; i < len; i++) {
		int digit = text[i] - '0';

		if (digit < 0 || digit > 9 || v > (max - digit) / 10)
			return false;
		v = v * 10 + digit;
	}
	*ret = v;
	return len > 0;
}

static struct json_span put_span(struct buf *b, const void *data, size_t len)
{
	struct json_span s = { .pos = b->len, .len = (uint32_t)len };

	buf_put(b, data, len);
	return s;
}

/* Decodes t, which has to be a string of base64, into b. what and name are for the sentence. */
static int get_base64_span(struct decoder *d, const struct token *t, struct buf *b,
			   const char *name, struct json_span *ret)
{
	const size_t pos = b->len;

	if (d->is_jsonl && t->type == TOKEN_NULL && b == d->arena)
		return 1;
	if (t->type != TOKEN_STRING || !base64_get(b, t->text, t->len))
		return refuse(d, "%s is not a base64 string (RFC 4648, with padding)", name);
	*ret = (struct json_span){ .pos = pos, .len = (uint32_t)(b->len - pos) };
	return 1;
}

/* Finds t among names, marks it in seen, and refuses what is unknown or there already. */
static int find_member(struct decoder *d, const struct token *t, const char *const names[],
		       size_t cnt, unsigned *seen, unsigned *ret_idx)
{
	char word[QUOTE_MAX + 1];
	const char *nearest;

	for (unsigned i = 0; i < cnt; i++) {
		if (strlen(names[i]) != t->len || memcmp(names[i], t->text, t->len))
			continue;
		if (*seen & 1U << i)
			return refuse(d, "duplicate field \"%s\"", names[i]);
		*seen |= 1U << i;
		*ret_idx = i;
		return 1;
	}
	snprintf(word, sizeof(word), "%.*s", QUOTE(t));
	nearest = name_nearest(word, names, cnt);
	if (nearest)
		return refuse(d, "unknown field \"%s\"; did you mean \"%s\"?", word, nearest);
	return refuse(d, "unknown field \"%s\"", word);
}

static int on_record_key(struct decoder *d, const struct token *t)
{
	unsigned idx = 0;

	if (!find_member(d, t, member_names, d->is_jsonl ? MEMBER_CNT : MEMBER_VALUE_TEXT, &d->seen,
			 &idx))
		return 0;
	d->member = (enum member)idx;
	d->place = PLACE_MEMBER;
	if (d->is_jsonl)
		return 1;
	if ((d->seen & 1U << MEMBER_VALUE) && (d->seen & 1U << MEMBER_VALUE_BASE64))
		return refuse(d, "value and value_base64 are mutually exclusive");
	if ((d->seen & 1U << MEMBER_KEY) && (d->seen & 1U << MEMBER_KEY_BASE64))
		return refuse(d, "key and key_base64 are mutually exclusive");
	return 1;
}

static bool has_bytes(const struct json_span *s)
{
	return s->len && s->len != RECORD_NULL;
}

/* Selects the fields that give the key and the value. In jsonl, the unused ones are empty. */
static int choose_fields(struct decoder *d)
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
	return 1;
}

static int on_record_end(struct decoder *d)
{
	if (!(d->seen & (1U << MEMBER_VALUE | 1U << MEMBER_VALUE_BASE64 | 1U << MEMBER_VALUE_TEXT)))
		return refuse(d, "field \"value\" (or \"value_base64\") is missing");
	if (d->seen & 1U << MEMBER_OFFSET)
		d->rec.is_loose_time = false;
	d->place = PLACE_END;
	return choose_fields(d);
}

static int on_timestamp(struct decoder *d, const struct token *t)
{
	char why[JSON_TIME_WHY_LEN];

	if (t->type != TOKEN_NUMBER && t->type != TOKEN_STRING)
		return refuse(d, "timestamp is neither a number nor a string");
	if (json_time_get(t->text, t->len, &d->rec.timestamp_ms, &d->rec.is_loose_time, why))
		return refuse(d, "timestamp %.*s %s", QUOTE(t), why);
	return 1;
}

static int on_partition(struct decoder *d, const struct token *t)
{
	int64_t partition = 0;

	if (t->type != TOKEN_NUMBER ||
	    !unsigned_number(t->text, t->len, PARTITION_CNT_MAX - 1, &partition))
		return refuse(d, "partition must be an integer from 0 to %u",
			      PARTITION_CNT_MAX - 1);
	d->rec.has_partition = true;
	d->rec.partition = (uint32_t)partition;
	return 1;
}

/* The destination of a field that may be any JSON value, or NULL if that value is ignored. */
static struct json_span *json_field(struct decoder *d)
{
	if (d->member == MEMBER_VALUE)
		return &d->rec.value;
	if (d->member == MEMBER_KEY)
		return &d->rec.key;
	return d->member == MEMBER_KEY_JSON ? &d->key_json : NULL;
}

static int on_json_field(struct decoder *d, const struct token *t)
{
	if (d->member == MEMBER_VALUE)
		d->rec.value_form = t->type == TOKEN_STRING ? JSON_FORM_STRING : JSON_FORM_JSON;
	if (t->type == TOKEN_MAP || t->type == TOKEN_LIST) {
		d->nested_pos = yajl_get_bytes_consumed(d->yajl) - 1;
		d->place = PLACE_NESTED;
	} else if (json_field(d) && t->type != TOKEN_NULL) {
		*json_field(d) = put_span(d->arena, t->text, t->len);
	} else if (d->member == MEMBER_TOPIC && t->type == TOKEN_STRING) {
		d->rec.topic = put_span(d->arena, t->text, t->len);
	}
	return 1;
}

static int on_text_field(struct decoder *d, const struct token *t, struct json_span *ret)
{
	if (t->type == TOKEN_STRING)
		*ret = put_span(d->arena, t->text, t->len);
	else if (t->type != TOKEN_NULL)
		return refuse(d, "%s is neither a string nor null", member_names[d->member]);
	return 1;
}

/* A scalar, or the beginning of an object or list, as the awaited member's value. */
static int on_member(struct decoder *d, const struct token *t)
{
	bool is_nested = t->type == TOKEN_MAP || t->type == TOKEN_LIST;

	d->place = PLACE_RECORD;
	switch (d->member) {
	case MEMBER_VALUE:
	case MEMBER_TOPIC:
	case MEMBER_OFFSET:
	case MEMBER_DELIVERIES:
	case MEMBER_LEASE:
		return on_json_field(d, t);
	case MEMBER_VALUE_TEXT:
		return on_text_field(d, t, &d->value_text);
	case MEMBER_VALUE_BASE64:
		return get_base64_span(d, t, d->arena, "value_base64", &d->value_base64);
	case MEMBER_KEY:
		if (!d->is_jsonl && (is_nested || t->type == TOKEN_BOOL))
			return refuse(d, "key is not a string, a number or null");
		return on_json_field(d, t);
	case MEMBER_KEY_JSON:
		if (t->type != TOKEN_MAP && t->type != TOKEN_NULL)
			return refuse(d, "key_json is neither an object nor null");
		return on_json_field(d, t);
	case MEMBER_KEY_BASE64:
		return get_base64_span(d, t, d->arena, "key_base64", &d->key_base64);
	case MEMBER_HEADERS:
		if (t->type == TOKEN_NULL)
			return 1;
		if (!is_nested)
			return refuse(d, "headers is neither an object nor an array");
		d->rec.headers.pos = d->arena->len;
		d->place = t->type == TOKEN_MAP ? PLACE_HEADERS : PLACE_HEADER_LIST;
		return 1;
	case MEMBER_HEADERS_TEXT:
		return on_text_field(d, t, &d->headers_text);
	case MEMBER_TIMESTAMP:
		return t->type == TOKEN_NULL || on_timestamp(d, t);
	case MEMBER_PARTITION:
		return t->type == TOKEN_NULL || on_partition(d, t);
	case MEMBER_CNT:
		break;
	}
	ASSERT(!"a member without a rule");
	return 0;
}

static int on_nested(struct decoder *d)
{
	/* The record itself is the one level that stays open. */
	if (d->depth > 1)
		return 1;
	if (json_field(d))
		*json_field(d) = put_span(d->arena, d->line + d->nested_pos,
					  yajl_get_bytes_consumed(d->yajl) - d->nested_pos);
	d->place = PLACE_RECORD;
	return 1;
}

static int on_headers_end(struct decoder *d)
{
	d->rec.headers.len = (uint32_t)(d->arena->len - d->rec.headers.pos);
	d->place = PLACE_RECORD;
	return 1;
}

/* Puts the header whose parts are in scratch; returns what yajl goes by. */
static int header_put(struct decoder *d)
{
	const uint8_t *parts = d->scratch.data;
	const struct json_span *name = &d->header_name, *value = &d->header_value;

	d->rc = buf_err(&d->scratch);
	if (d->rc)
		return 0;
	record_header_put(d->arena, name->len ? parts + name->pos : NULL, name->len,
			  value->len && value->len != RECORD_NULL ? parts + value->pos : NULL,
			  value->len);
	return 1;
}

static int on_headers(struct decoder *d, const struct token *t)
{
	int distinct;

	switch (t->type) {
	case TOKEN_KEY:
		buf_reset(&d->scratch);
		d->header_name = put_span(&d->scratch, t->text, t->len);
		d->header_value = (struct json_span){ .len = RECORD_NULL };
		return 1;
	case TOKEN_STRING:
		d->header_value = put_span(&d->scratch, t->text, t->len);
		return header_put(d);
	case TOKEN_NULL:
		return header_put(d);
	case TOKEN_MAP_END:
		if (buf_err(d->arena))
			return 0;
		distinct = json_names_are_distinct(d->arena->data + d->rec.headers.pos,
						   d->arena->len - d->rec.headers.pos);
		if (distinct < 0)
			return d->rc = distinct, 0;
		if (!distinct)
			return refuse(d, "headers has a duplicate name; to repeat a header, use an "
					 "array of {\"name\":…,\"value\":…}");
		return on_headers_end(d);
	default:
		return refuse(d, "header \"%.*s\" is neither a string nor null",
			      (int)MIN(d->header_name.len, (uint32_t)QUOTE_MAX),
			      d->scratch.len ? (const char *)d->scratch.data : "");
	}
}

static int on_header_list(struct decoder *d, const struct token *t)
{
	if (t->type == TOKEN_LIST_END)
		return on_headers_end(d);
	if (t->type != TOKEN_MAP)
		return refuse(d, "each element of headers must be {\"name\":…,\"value\":…}");
	buf_reset(&d->scratch);
	d->header_seen = 0;
	d->header_value = (struct json_span){ .len = RECORD_NULL };
	d->place = PLACE_HEADER;
	return 1;
}

static int on_header_value(struct decoder *d, const struct token *t)
{
	switch (d->header_member) {
	case HEADER_NAME:
		if (t->type != TOKEN_STRING)
			return refuse(d, "a header name must be a string");
		d->header_name = put_span(&d->scratch, t->text, t->len);
		return 1;
	case HEADER_NAME_BASE64:
		return get_base64_span(d, t, &d->scratch, "name_base64 of a header",
				       &d->header_name);
	case HEADER_VALUE:
		if (t->type == TOKEN_STRING)
			d->header_value = put_span(&d->scratch, t->text, t->len);
		else if (t->type != TOKEN_NULL)
			return refuse(d, "the value of a header is neither a string nor null");
		return 1;
	case HEADER_VALUE_BASE64:
		return get_base64_span(d, t, &d->scratch, "value_base64 of a header",
				       &d->header_value);
	case HEADER_MEMBER_CNT:
		break;
	}
	ASSERT(!"a header's member without a rule");
	return 0;
}

static int on_header(struct decoder *d, const struct token *t)
{
	const unsigned names = 1U << HEADER_NAME | 1U << HEADER_NAME_BASE64;
	const unsigned values = 1U << HEADER_VALUE | 1U << HEADER_VALUE_BASE64;
	unsigned idx = 0;

	if (t->type == TOKEN_KEY) {
		if (!find_member(d, t, header_names, HEADER_MEMBER_CNT, &d->header_seen, &idx))
			return 0;
		d->header_member = (enum header_member)idx;
		return 1;
	}
	if (t->type != TOKEN_MAP_END)
		return on_header_value(d, t);
	if (__builtin_popcount(d->header_seen & names) != 1)
		return refuse(d, "a header must have exactly one of name and name_base64");
	if (__builtin_popcount(d->header_seen & values) != 1)
		return refuse(d, "a header must have exactly one of value and value_base64");
	d->place = PLACE_HEADER_LIST;
	return header_put(d);
}

static int on_token(struct decoder *d, enum token_type type, const void *text, size_t len)
{
	const struct token t = { .type = type, .text = text, .len = len };

	if ((type == TOKEN_MAP || type == TOKEN_LIST) && ++d->depth > JSON_DEPTH_MAX)
		return refuse(d, "objects and arrays are nested deeper than %d", JSON_DEPTH_MAX);
	if (type == TOKEN_MAP_END || type == TOKEN_LIST_END)
		d->depth--;
	switch (d->place) {
	case PLACE_LINE:
		if (type != TOKEN_MAP)
			return refuse(d, "line is not a JSON object: it is another JSON value");
		d->place = PLACE_RECORD;
		return 1;
	case PLACE_RECORD:
		return type == TOKEN_KEY ? on_record_key(d, &t) : on_record_end(d);
	case PLACE_MEMBER:
		return on_member(d, &t);
	case PLACE_NESTED:
		return on_nested(d);
	case PLACE_HEADERS:
		return on_headers(d, &t);
	case PLACE_HEADER_LIST:
		return on_header_list(d, &t);
	case PLACE_HEADER:
		return on_header(d, &t);
	case PLACE_END:
		break;
	}
	ASSERT(!"a token behind the end");
	return 0;
}

static int on_null(void *ctx)
{
	return on_token(ctx, TOKEN_NULL, "null", 4);
}

static int on_boolean(void *ctx, int value)
{
	return on_token(ctx, TOKEN_BOOL, value ? "true" : "false", value ? 4 : 5);
}

static int on_number(void *ctx, const char *text, size_t len)
{
	return on_token(ctx, TOKEN_NUMBER, text, len);
}

static int on_string(void *ctx, const unsigned char *text, size_t len)
{
	return on_token(ctx, TOKEN_STRING, text, len);
}

static int on_map(void *ctx)
{
	return on_token(ctx, TOKEN_MAP, NULL, 0);
}

static int on_key(void *ctx, const unsigned char *text, size_t len)
{
	return on_token(ctx, TOKEN_KEY, text, len);
}

static int on_map_end(void *ctx)
{
	return on_token(ctx, TOKEN_MAP_END, NULL, 0);
}

static int on_list(void *ctx)
{
	return on_token(ctx, TOKEN_LIST, NULL, 0);
}

static int on_list_end(void *ctx)
{
	return on_token(ctx, TOKEN_LIST_END, NULL, 0);
}

static const yajl_callbacks callbacks = {
	.yajl_null = on_null,
	.yajl_boolean = on_boolean,
	.yajl_number = on_number,
	.yajl_string = on_string,
	.yajl_start_map = on_map,
	.yajl_map_key = on_key,
	.yajl_end_map = on_map_end,
	.yajl_start_array = on_list,
	.yajl_end_array = on_list_end,
};

/* Turns what yajl says about the syntax into our sentence. */
static void refuse_syntax(struct decoder *d, size_t len)
{
	unsigned char *text = yajl_get_error(d->yajl, 0, d->line, len);
	size_t text_len = text ? strlen((char *)text) : 0;

	while (text_len && (text[text_len - 1] == '\n' || text[text_len - 1] == '.'))
		text_len--;
	/* Tools that print for people, and jq without -c, spread an object over several lines. */
	if (text && strstr((char *)text, "premature EOF"))
		refuse(d, "line is not a JSON object: it is incomplete (write one object per line, "
			  "as jq -c does)");
	else
		refuse(d, "line is not a JSON object: %.*s", (int)text_len,
		       text ? (char *)text : "");
	if (text)
		yajl_free_error(d->yajl, text);
}

static void parse(struct decoder *d, size_t len)
{
	yajl_status status;

	if (len >= RECORD_NULL) {
		refuse(d, "line is too long");
		return;
	}
	if (!utf8_is_valid(d->line, len)) {
		refuse(d, "line is not UTF-8; use value_base64 for binary data");
		return;
	}
	if (!json_text_is_paired(d->line, len)) {
		refuse(d, "line has a \\u escape that is an unpaired surrogate");
		return;
	}
	d->yajl = yajl_alloc(&callbacks, NULL, d);
	if (!d->yajl) {
		d->rc = -ENOMEM;
		return;
	}
	yajl_config(d->yajl, yajl_dont_validate_strings, 1);
	status = yajl_parse(d->yajl, d->line, len);
	if (status == yajl_status_ok)
		status = yajl_complete_parse(d->yajl);
	if (status != yajl_status_ok && !d->rc && !buf_err(d->arena))
		refuse_syntax(d, len);
	yajl_free(d->yajl);
}

bool json_is_blank(const void *line, size_t len)
{
	return !word_trim(word_skip_bom((struct word){ line, len }), WORD_SPACES "\v\f").len;
}

/* Replaces the headers with those in headers_text, by parsing that text as the field's value. */
static void parse_headers_text(struct decoder *d)
{
	char reason[JSON_ERR_LEN];
	struct decoder inner = { .arena = d->arena,
				 .err = reason,
				 .err_len = sizeof(reason),
				 .place = PLACE_MEMBER,
				 .member = MEMBER_HEADERS };
	struct buf text = { 0 };

	/* The arena may move while the text is parsed. */
	buf_put(&text, d->arena->data + d->headers_text.pos, d->headers_text.len);
	inner.line = text.data;
	inner.rc = buf_err(&text);
	if (!inner.rc)
		parse(&inner, text.len);
	d->rec.headers = inner.rec.headers;
	d->rc = inner.rc;
	if (d->rc == -EINVAL)
		refuse(d, "headers_text is not a JSON array of headers: %s", reason);
	buf_fini(&inner.scratch);
	buf_fini(&text);
}

static int get_record(const void *line, size_t len, bool is_jsonl, struct buf *arena,
		      struct json_record *ret_record, char *err, size_t err_len)
{
	const struct word text = word_skip_bom((struct word){ line, len });
	const size_t mark = arena->len;
	const struct json_span null = { .len = RECORD_NULL };
	struct decoder d = {
		.line = (const uint8_t *)text.text,
		.arena = arena,
		.err = err,
		.err_len = err_len,
		.rec = { .value = null, .key = null, .timestamp_ms = RECORD_NO_TIMESTAMP },
		.place = PLACE_LINE,
		.is_jsonl = is_jsonl,
		.key_base64 = null,
		.value_text = null,
		.value_base64 = null,
	};

	buf_init(&d.scratch);
	parse(&d, text.len);
	if (!d.rc && !arena->err && d.headers_text.len)
		parse_headers_text(&d);
	if (!d.rc)
		d.rc = buf_err(arena);
	buf_fini(&d.scratch);
	if (d.rc) {
		arena->len = mark;
		return d.rc;
	}
	POST(d.place == PLACE_END && !d.depth);
	*ret_record = d.rec;
	return 0;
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

static const uint8_t *span_view(const struct json_span *s, const struct buf *arena)
{
	if (!s->len || s->len == RECORD_NULL)
		return NULL;
	PRE(s->pos <= arena->len && s->len <= arena->len - s->pos);
	return arena->data + s->pos;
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
