/* Converts binary Avro to plain JSON in one pass. */
#include "lib/schema/avro/avro_impl.h"

#include "lib/record/json_text.h"

#include <errno.h>

struct decoder {
	const struct avro *a;
	const uint8_t *p, *end;
	struct buf *out;
	size_t limit; /* for out->len */
	unsigned depth;
	bool has_keys;	 /* a map has several entries */
	const char *why; /* set if the value exceeds a limit */
};

/* Inlined, so that the scalar fields of a record cost no function call. */
__attribute__((always_inline)) static inline bool put_value(struct decoder *d,
							    const struct avro_type *t);

static inline bool get_long(struct decoder *d, int64_t *ret)
{
	uint64_t v;

	if (!varint_get(&d->p, d->end, &v))
		return false;
	*ret = zigzag_decode(v);
	return true;
}

/* Returns the next len bytes, or NULL. */
static inline const uint8_t *get_bytes(struct decoder *d, int64_t len)
{
	if (len < 0 || len > d->end - d->p)
		return NULL;
	d->p += len;
	return d->p - len;
}

static inline bool put_string(struct decoder *d)
{
	const uint8_t *data;
	int64_t len;

	if (!get_long(d, &len))
		return false;
	data = get_bytes(d, len);
	return data && json_text_put(d->out, data, (size_t)len);
}

static void put_uuid(struct buf *out, const uint8_t *data)
{
	plain_put(out, "\"", 1);
	for (unsigned i = 0; i < 16; i++) {
		if (i >= 4 && i <= 10 && i % 2 == 0)
			plain_put(out, "-", 1);
		plain_put(out, &"0123456789abcdef"[data[i] >> 4], 1);
		plain_put(out, &"0123456789abcdef"[data[i] & 15], 1);
	}
	plain_put(out, "\"", 1);
}

__attribute__((noinline)) static bool put_bytes(struct decoder *d, const struct avro_type *t)
{
	int64_t len = t->size;
	const uint8_t *data;

	if (t->kind == AVRO_BYTES && !get_long(d, &len))
		return false;
	data = get_bytes(d, len);
	if (!data)
		return false;
	if (avro_is_plain_decimal(t))
		return plain_put_decimal(d->out, data, (size_t)len, t->scale);
	if (t->logical == AVRO_UUID)
		put_uuid(d->out, data);
	else
		json_text_put_base64(d->out, data, (size_t)len);
	return true;
}

__attribute__((noinline)) static bool put_time(struct buf *out, const struct avro_type *t,
					       int64_t v)
{
	int64_t unit = avro_per_second(t), rest = v % unit;
	struct plain_instant at = { v / unit - (rest < 0),
				    (uint32_t)((rest < 0 ? rest + unit : rest) *
					       (1000000000 / unit)) };

	if (t->time == PLAIN_DATE)
		at.seconds *= 86400;
	return plain_put_time(out, t->time, at, t->scale);
}

static inline bool put_integer(struct decoder *d, const struct avro_type *t)
{
	int64_t v;

	if (!get_long(d, &v) || (t->kind == AVRO_INT && v != (int32_t)v))
		return false;
	if (t->logical != AVRO_TIME || !put_time(d->out, t, v))
		json_text_put_i64(d->out, v);
	return true;
}

static inline bool put_real(struct decoder *d, bool is_float)
{
	const uint8_t *data = get_bytes(d, is_float ? 4 : 8);
	double wide;
	float narrow;

	if (!data)
		return false;
	if (is_float) {
		memcpy(&narrow, data, sizeof(narrow));
		wide = narrow;
	} else {
		memcpy(&wide, data, sizeof(wide));
	}
	plain_put_real(d->out, wide, is_float);
	return true;
}

/* Arrays and maps are a series of blocks. A negative count is followed by the block's size. */
static bool put_blocks(struct decoder *d, const struct avro_type *t)
{
	bool is_map = t->kind == AVRO_MAP, is_first = true;
	int64_t cnt, size;

	plain_put(d->out, is_map ? "{" : "[", 1);
	while (get_long(d, &cnt) && cnt != INT64_MIN && (cnt >= 0 || get_long(d, &size))) {
		if (!cnt) {
			plain_put(d->out, is_map ? "}" : "]", 1);
			return true;
		}
		for (cnt = cnt < 0 ? -cnt : cnt; cnt; cnt--, is_first = false) {
			if (!is_first)
				plain_put(d->out, ",", 1);
			d->has_keys |= is_map && !is_first;
			if (is_map && !put_string(d))
				return false;
			if (is_map)
				plain_put(d->out, ":", 1);
			if (!put_value(d, t->subs[0]))
				return false;
		}
	}
	return false;
}

/* Writes `before`, a quoted name and a colon. The names in a schema need no escapes. */
static inline void put_key(struct buf *out, uint8_t before, const struct json_node *name)
{
	size_t len = name->len;
	uint8_t *p;

	if (out->cap - out->len < len + 4 && buf_reserve(out, len + 4))
		return;
	p = out->data + out->len;
	out->len += len + 4;
	p[0] = before;
	p[1] = '"';
	json_text_copy(p + 2, name->text, len);
	p[len + 2] = '"';
	p[len + 3] = ':';
}

static bool put_record(struct decoder *d, const struct avro_type *t)
{
	if (!t->sub_cnt)
		plain_put(d->out, "{", 1);
	for (uint32_t i = 0; i < t->sub_cnt; i++) {
		put_key(d->out, i ? ',' : '{', avro_field_name(d->a, t, i));
		if (!put_value(d, t->subs[i]))
			return false;
	}
	plain_put(d->out, "}", 1);
	return true;
}

__attribute__((noinline)) static bool put_nested(struct decoder *d, const struct avro_type *t)
{
	bool is_valid;

	if (d->depth == PLAIN_DEPTH_MAX) {
		d->why = "is nested too deeply to decode";
		return false;
	}
	d->depth++;
	is_valid = t->kind == AVRO_RECORD ? put_record(d, t) : put_blocks(d, t);
	d->depth--;
	return is_valid;
}

static inline bool put_value(struct decoder *d, const struct avro_type *t)
{
	const struct json_node *symbols;
	int64_t v;

	if (d->out->len > d->limit || d->out->err) {
		d->why = "is too large when decoded";
		return false;
	}
	while (t->kind == AVRO_UNION) {
		if (!get_long(d, &v) || v < 0 || v >= t->sub_cnt)
			return false;
		t = t->subs[v];
	}
	switch (t->kind) {
	case AVRO_NULL:
		plain_put(d->out, "null", 4);
		return true;
	case AVRO_BOOLEAN:
		if (d->p == d->end || *d->p > 1)
			return false;
		if (*d->p++)
			plain_put(d->out, "true", 4);
		else
			plain_put(d->out, "false", 5);
		return true;
	case AVRO_INT:
	case AVRO_LONG:
		return put_integer(d, t);
	case AVRO_FLOAT:
	case AVRO_DOUBLE:
		return put_real(d, t->kind == AVRO_FLOAT);
	case AVRO_STRING:
		return put_string(d);
	case AVRO_BYTES:
	case AVRO_FIXED:
		return put_bytes(d, t);
	case AVRO_ENUM:
		symbols = avro_node(d->a, t->symbols_at);
		return get_long(d, &v) && v >= 0 && v < symbols->cnt &&
		       json_text_put(d->out, symbols[1 + v].text, symbols[1 + v].len);
	case AVRO_UNION:
	case AVRO_RECORD:
	case AVRO_ARRAY:
	case AVRO_MAP:
		break;
	}
	return put_nested(d, t);
}

int avro_decode(const struct avro *a, const uint8_t *data, size_t len, struct buf *out,
		char ret_sentence[SENTENCE_MAX])
{
	struct decoder d = { .a = a,
			     .p = data,
			     .end = data + len,
			     .out = out,
			     .limit = out->len + plain_limit(a->tree.len, len) };
	size_t mark = out->len;

	if (put_value(&d, a->root) && d.p == d.end)
		return d.has_keys ? plain_drop_repeats(out, mark, ret_sentence) : 0;
	if (d.why)
		sentence_refuse(ret_sentence, "value: %s", d.why);
	else
		sentence_refuse(ret_sentence,
				"value: is not valid against its Avro schema at byte %zu",
				(size_t)(d.p - data));
	return -EBADMSG;
}
