/*
 * Writes records in the json format (json.h) and in the jsonl format (jsonl.h).
 */
#include "lib/base/sort.h"
#include "lib/record/json_impl.h"

#include "lib/base/hash.h"
#include "lib/base/utf8.h"
#include "lib/record/json_scan.h"

#include <errno.h>
#include <stdlib.h>

/* buf_put() without a function call, which matters for the many short pieces of a line. */
static inline void put_short(struct buf *b, const char *text, size_t len)
{
	if (b->err || (b->cap - b->len < len && buf_reserve(b, len)))
		return;
	memcpy(b->data + b->len, text, len);
	b->len += len;
}

#define PUT_LITERAL(b, text) put_short(b, text, sizeof(text) - 1)

/* Appends NAME": and the bytes, or NAME_base64": and their encoding. name is what precedes, such as
 * ,"key without the closing quote. */
static void put_member(struct buf *b, const char *name, const uint8_t *data, uint32_t len)
{
	const size_t mark = b->len;

	buf_put_str(b, name);
	if (len == RECORD_NULL) {
		PUT_LITERAL(b, "\":null");
		return;
	}
	PUT_LITERAL(b, "\":");
	if (json_text_put(b, data, len))
		return;
	b->len = mark;
	buf_put_str(b, name);
	PUT_LITERAL(b, "_base64\":");
	json_text_put_base64(b, data, len);
}

struct header {
	const uint8_t *name, *value;
	uint32_t name_len, value_len;
};

static bool header_next(struct cursor *c, struct header *h)
{
	return cur_left(c) &&
	       !record_header_next(c, &h->name, &h->name_len, &h->value, &h->value_len);
}

/* Names are compared in pairs up to this many headers, and by sorted hashes beyond that. */
#define PAIRWISE_MAX 16

int json_names_are_distinct(const uint8_t *headers, size_t len)
{
	struct header first[PAIRWISE_MAX], h;
	struct buf hashes = { 0 };
	struct cursor c = cur_of(headers, len);
	size_t cnt = 0;
	int ret = 1;

	for (; header_next(&c, &h); cnt++) {
		for (size_t i = 0; cnt < PAIRWISE_MAX && i < cnt; i++)
			if (first[i].name_len == h.name_len &&
			    !memcmp(first[i].name, h.name, h.name_len))
				return 0;
		if (cnt < PAIRWISE_MAX)
			first[cnt] = h;
	}
	if (cnt <= PAIRWISE_MAX)
		return 1;
	cur_init(&c, headers, len);
	while (header_next(&c, &h))
		buf_put_le64(&hashes, hash_xxh3(h.name, h.name_len));
	if (buf_err(&hashes)) {
		ret = buf_err(&hashes);
	} else {
		qsort(hashes.data, cnt, 8, order_u64);
		for (size_t i = 1; i < cnt && ret; i++)
			ret = order_u64(hashes.data + i * 8 - 8, hashes.data + i * 8) != 0;
	}
	buf_fini(&hashes);
	return ret;
}

static bool is_text(const struct header *h)
{
	return utf8_is_valid(h->name, h->name_len) &&
	       (h->value_len == RECORD_NULL || utf8_is_valid(h->value, h->value_len));
}

/* Appends the headers that are text as an object. Returns false if it has omitted any. */
static bool put_header_object(struct buf *b, const uint8_t *headers, size_t len)
{
	bool is_distinct = json_names_are_distinct(headers, len) == 1, is_whole = is_distinct;
	const char *separator = "";
	struct cursor c;
	struct header h;

	PUT_LITERAL(b, "{");
	cur_init(&c, headers, len);
	while (is_distinct && header_next(&c, &h)) {
		if (!is_text(&h)) {
			is_whole = false;
			continue;
		}
		buf_put_str(b, separator);
		separator = ",";
		json_put_string(b, h.name, h.name_len);
		PUT_LITERAL(b, ":");
		if (h.value_len == RECORD_NULL)
			PUT_LITERAL(b, "null");
		else
			json_put_string(b, h.value, h.value_len);
	}
	PUT_LITERAL(b, "}");
	return is_whole && !c.err;
}

/* Appends all headers as an array, or null if they are malformed. */
static void put_header_array(struct buf *b, const uint8_t *headers, size_t len)
{
	const size_t mark = b->len;
	const char *separator = "";
	struct cursor c;
	struct header h;

	PUT_LITERAL(b, "[");
	cur_init(&c, headers, len);
	while (header_next(&c, &h)) {
		buf_put_str(b, separator);
		separator = ",";
		put_member(b, "{\"name", h.name, h.name_len);
		put_member(b, ",\"value", h.value, h.value_len);
		PUT_LITERAL(b, "}");
	}
	PUT_LITERAL(b, "]");
	if (c.err) {
		b->len = mark;
		PUT_LITERAL(b, "null");
	}
}

static void put_headers(struct buf *b, const uint8_t *headers, size_t len)
{
	const size_t mark = b->len;

	if (put_header_object(b, headers, len))
		return;
	b->len = mark;
	put_header_array(b, headers, len);
}

/* Appends the start of a line, up to the value of the offset. */
static void put_partition(struct buf *b, const char *topic, uint32_t partition)
{
	PUT_LITERAL(b, "{\"topic\":");
	json_put_string(b, topic, strlen(topic));
	PUT_LITERAL(b, ",\"partition\":");
	json_text_put_i64(b, partition);
	PUT_LITERAL(b, ",\"offset\":");
}

static void put_timestamp(struct buf *b, int64_t timestamp_ms)
{
	PUT_LITERAL(b, ",\"timestamp\":");
	json_text_put_i64(b, timestamp_ms);
}

/* Appends the fields that start both a record and an acknowledgment. */
static void put_place(struct buf *b, const char *topic, uint32_t partition, int64_t offset,
		      int64_t timestamp_ms)
{
	put_partition(b, topic, partition);
	json_text_put_i64(b, offset);
	put_timestamp(b, timestamp_ms);
}

void json_put_record(struct buf *out, const char *topic, uint32_t partition, const struct record *r)
{
	put_place(out, topic, partition, r->offset, r->timestamp_ms);
	put_member(out, ",\"key", r->key, r->key_len);
	put_member(out, ",\"value", r->value, r->value_len);
	PUT_LITERAL(out, ",\"headers\":");
	if (r->headers_len)
		put_headers(out, r->headers, r->headers_len);
	else
		PUT_LITERAL(out, "{}");
	PUT_LITERAL(out, "}\n");
}

void json_put_ack(struct buf *out, const char *topic, uint32_t partition, int64_t offset,
		  int64_t timestamp_ms)
{
	put_place(out, topic, partition, offset, timestamp_ms);
	PUT_LITERAL(out, "}\n");
}

/* ---- jsonl ---- */

/* A key or a value, and what it contains. */
struct content {
	enum { IS_OBJECT, IS_STRING, IS_TEXT, IS_BINARY } kind;
	/* IS_OBJECT and IS_STRING: valid JSON. IS_TEXT: bytes that are probably UTF-8. */
	struct json_scanned json;
	bool is_packed;
};

void jsonl_writer_fini(struct jsonl_writer *w)
{
	buf_fini(&w->decoded);
	buf_fini(&w->scratch);
	buf_fini(&w->before);
	buf_fini(&w->after);
}

static void scan_content(struct jsonl_writer *w, struct buf *out, struct content *c)
{
	const bool is_in_braces = c->json.text[0] == '{' && c->json.text[c->json.len - 1] == '}';
	struct json_scanned json;

	if (is_in_braces && w->skips_scan) {
		c->kind = IS_OBJECT;
		return;
	}
	/* The line itself is one level. */
	if (!json_scan(c->json.text, c->json.len, JSON_DEPTH_MAX - 1, &w->scratch, &json)) {
		if (w->scratch.err)
			out->err = w->scratch.err;
		w->scratch.err = 0;
	} else if (*json.text == '{' || (*json.text == '"' && c->is_packed)) {
		c->kind = *json.text == '{' ? IS_OBJECT : IS_STRING;
		c->json = json;
	}
	w->irregular_cnt += is_in_braces && (c->kind != IS_OBJECT || c->json.has_line_break);
}

/* *ret borrows the data or w->decoded. Running out of memory sets the error of `out`. */
static inline void classify(struct jsonl_writer *w, struct buf *out, const uint8_t *data,
			    size_t len, struct content *ret)
{
	*ret = (struct content){ IS_TEXT, { data, len, false }, jsonl_is_packed(data, len) };
	if (ret->is_packed) {
		int r;

		w->decoded.len = 0;
		w->decoded.err = 0;
		r = w->decode ? w->decode(w, data, len, &w->decoded) : -ENOENT;
		if (r == -ENOMEM)
			out->err = r;
		if (r) {
			ret->kind = IS_BINARY;
			return;
		}
		ret->json.text = w->decoded.data;
		ret->json.len = w->decoded.len;
	}
	/* Most text is ruled out by its first byte. */
	if (ret->json.len && (ret->is_packed || *data <= ' ' || *data >= '{'))
		scan_content(w, out, ret);
}

static void put_on_one_line(struct buf *out, const struct json_scanned *json)
{
	if (!json->has_line_break) {
		put_short(out, (const char *)json->text, json->len);
		return;
	}
	if (buf_reserve(out, json->len))
		return;
	for (size_t i = 0; i < json->len; i++)
		if (json->text[i] != '\n' && json->text[i] != '\r')
			out->data[out->len++] = json->text[i];
}

/* Appends the content as a JSON string. Returns false and appends nothing if it is not text. */
static bool put_as_text(struct buf *out, const struct content *c)
{
	if (c->kind != IS_STRING)
		return c->kind != IS_BINARY && json_text_put(out, c->json.text, c->json.len);
	buf_put(out, c->json.text, c->json.len);
	return true;
}

static void put_key(struct jsonl_writer *w, struct buf *out, const struct record *r)
{
	struct content c;
	bool has_text;

	if (r->key_len == RECORD_NULL) {
		PUT_LITERAL(out, ",\"key\":null,\"key_json\":{},\"key_base64\":\"\"");
		return;
	}
	classify(w, out, r->key, r->key_len, &c);
	PUT_LITERAL(out, ",\"key\":");
	/* The exact bytes select the partition, so either `key` or `key_base64` preserves them. */
	has_text = c.is_packed ? put_as_text(out, &c) : json_text_put(out, r->key, r->key_len);
	if (!has_text)
		PUT_LITERAL(out, "null");
	if (c.kind == IS_TEXT && has_text && !c.is_packed) {
		PUT_LITERAL(out, ",\"key_json\":{},\"key_base64\":\"\"");
		return;
	}
	PUT_LITERAL(out, ",\"key_json\":");
	if (c.kind == IS_OBJECT)
		put_on_one_line(out, &c.json);
	else
		PUT_LITERAL(out, "{}");
	PUT_LITERAL(out, ",\"key_base64\":");
	json_text_put_base64(out, r->key, has_text && !c.is_packed ? 0 : r->key_len);
}

/* Decodes a value straight into the line. Returns false and appends nothing unless the result is in
 * braces. */
static bool put_decoded_object(struct jsonl_writer *w, struct buf *out, const struct record *r)
{
	const size_t mark = out->len;
	size_t start;

	if (!w->decode || !jsonl_is_packed(r->value, r->value_len))
		return false;
	PUT_LITERAL(out, ",\"value\":");
	start = out->len;
	if (w->decode(w, r->value, r->value_len, out) || out->err || out->data[start] != '{' ||
	    out->data[out->len - 1] != '}') {
		out->len = mark;
		return false;
	}
	PUT_LITERAL(out, ",\"value_text\":\"\",\"value_base64\":\"\"");
	return true;
}

static void put_value(struct jsonl_writer *w, struct buf *out, const struct record *r)
{
	struct content c;

	if (r->value_len == RECORD_NULL) {
		PUT_LITERAL(out, ",\"value\":null,\"value_text\":null,\"value_base64\":null");
		return;
	}
	if (w->skips_scan && put_decoded_object(w, out, r))
		return;
	classify(w, out, r->value, r->value_len, &c);
	if (c.kind == IS_OBJECT) {
		PUT_LITERAL(out, ",\"value\":");
		put_on_one_line(out, &c.json);
		PUT_LITERAL(out, ",\"value_text\":\"\",\"value_base64\":\"\"");
		return;
	}
	PUT_LITERAL(out, ",\"value\":null,\"value_text\":");
	if (put_as_text(out, &c)) {
		PUT_LITERAL(out, ",\"value_base64\":\"\"");
		return;
	}
	PUT_LITERAL(out, "\"\",\"value_base64\":");
	json_text_put_base64(out, r->value, r->value_len);
}

/* Like put_place(). Consecutive records usually differ only in their offsets. */
static void put_cached_place(struct jsonl_writer *w, struct buf *out, const char *topic,
			     uint32_t partition, const struct record *r)
{
	if (w->topic != topic || w->partition != partition) {
		buf_reset(&w->before);
		put_partition(&w->before, topic, partition);
		w->topic = topic;
		w->partition = partition;
	}
	if (!w->after.len || w->timestamp_ms != r->timestamp_ms) {
		buf_reset(&w->after);
		put_timestamp(&w->after, r->timestamp_ms);
		w->timestamp_ms = r->timestamp_ms;
	}
	if (w->before.err || w->after.err) {
		out->err = -ENOMEM;
		w->topic = NULL;
		w->after.len = 0;
		return;
	}
	put_short(out, (const char *)w->before.data, w->before.len);
	json_text_put_i64(out, r->offset);
	put_short(out, (const char *)w->after.data, w->after.len);
}

void jsonl_put_record(struct jsonl_writer *w, struct buf *out, const char *topic,
		      uint32_t partition, const struct record *r)
{
	put_cached_place(w, out, topic, partition, r);
	put_key(w, out, r);
	put_value(w, out, r);
	if (!r->headers_len) {
		PUT_LITERAL(out, ",\"headers\":{},\"headers_text\":\"\"}\n");
		return;
	}
	PUT_LITERAL(out, ",\"headers\":");
	buf_reset(&w->decoded);
	if (!put_header_object(out, r->headers, r->headers_len))
		put_header_array(&w->decoded, r->headers, r->headers_len);
	if (w->decoded.err)
		out->err = w->decoded.err;
	PUT_LITERAL(out, ",\"headers_text\":");
	json_put_string(out, w->decoded.len ? (const char *)w->decoded.data : "", w->decoded.len);
	PUT_LITERAL(out, "}\n");
}
