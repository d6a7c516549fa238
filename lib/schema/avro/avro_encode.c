/*
 * Converts plain JSON to binary Avro.
 *
 * Plain JSON does not name the branch of a union, so the encoder tries the branches in order and
 * discards the output of those that fail. The budget bounds this search.
 */
#include "lib/schema/avro/avro_impl.h"

#include "lib/base/hex.h"
#include "lib/record/base64.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Cost of one value, including the conversion of a number or a time. */
#define VALUE_STEPS 12U
#define DEPTH_MAX 400U

struct encoder {
	const struct avro *a;
	const struct json_tree *tree; /* the value, or the schema while a default is encoded */
	struct buf *out;
	size_t limit; /* for out->len */
	uint64_t *steps;
	unsigned depth;
	char *message; /* NULL: do not report errors */
};

static bool put_value(struct encoder *e, const struct avro_type *t, uint32_t at);

/* Defaults use Avro's own JSON encoding for bytes and logical types. */
static bool is_default(const struct encoder *e)
{
	return e->tree == &e->a->tree;
}

static bool invalid(struct encoder *e, uint32_t at, const char *what, const char *name, size_t len)
{
	char path[JSON_PATH_LEN];

	if (!e->message)
		return false;
	json_tree_path(e->tree, at, path);
	sentence_refuse(e->message, "value%s: %s%.*s", path, what, (int)MIN(len, (size_t)80), name);
	return false;
}

static void put_long(struct encoder *e, int64_t v)
{
	varint_put(e->out, zigzag_encode(v));
}

static bool put_integer(struct encoder *e, const struct avro_type *t, const struct json_node *n)
{
	int64_t max = t->kind == AVRO_INT ? INT32_MAX : INT64_MAX;
	struct plain_instant at;
	__int128 v;

	if (t->logical == AVRO_TIME && plain_get_time(n, t->time, &at)) {
		int64_t unit = avro_per_second(t), tick = 1000000000 / unit;

		v = t->time == PLAIN_DATE ? at.seconds / 86400
					  : (__int128)at.seconds * unit + at.nanos / tick;
		if (at.nanos % tick || v > max || v < -max - 1)
			return false;
	} else if (!plain_get_integer(n, -max - 1, max, &v)) {
		return false;
	}
	put_long(e, (int64_t)v);
	return true;
}

static bool put_real(struct encoder *e, bool is_float, const struct json_node *n)
{
	double wide;
	float narrow;

	if (!plain_get_real(n, is_float, &wide))
		return false;
	narrow = (float)wide;
	if (is_float)
		buf_put(e->out, &narrow, sizeof(narrow));
	else
		buf_put(e->out, &wide, sizeof(wide));
	return true;
}

static bool get_decimal(const struct avro_type *t, const struct json_node *n, struct buf *ret)
{
	uint8_t number[PLAIN_DECIMAL_LEN];
	size_t len;

	if (!plain_get_decimal(n, t->precision, t->scale, number, &len))
		return false;
	for (size_t i = len; i < t->size; i++)
		buf_put_u8(ret, *number & 0x80 ? 0xff : 0);
	buf_put(ret, number + sizeof(number) - len, len);
	return true;
}

static bool get_uuid(const struct json_node *n, struct buf *ret)
{
	if (n->len != 36)
		return false;
	for (unsigned i = 0; i < 36; i += 2) {
		int byte;

		if (i % 5 == 3 && i >= 8 && i <= 23 && n->text[i++] != '-')
			return false;
		byte = hex_get(n->text + i, 2);
		if (byte < 0)
			return false;
		buf_put_u8(ret, (uint8_t)byte);
	}
	return true;
}

/* In a default, each of the code points U+0000 to U+00FF is one byte. */
static bool get_code_points(const struct json_node *n, struct buf *ret)
{
	const uint8_t *p = (const uint8_t *)n->text;

	for (uint32_t i = 0; i < n->len; i += p[i] < 0x80 ? 1 : 2) {
		if (p[i] > 0xc3)
			return false;
		buf_put_u8(ret, p[i] < 0x80 ? p[i] : (uint8_t)(p[i] << 6 | (p[i + 1] & 0x3f)));
	}
	return true;
}

static bool put_bytes(struct encoder *e, const struct avro_type *t, const struct json_node *n)
{
	struct buf bytes = { 0 };
	bool is_valid = steps_take(e->steps, n->len + VALUE_STEPS);

	if (avro_is_plain_decimal(t) && !is_default(e))
		is_valid = is_valid && steps_take(e->steps, t->size + 2 * t->precision) &&
			   get_decimal(t, n, &bytes);
	else if (!is_valid || n->type != JSON_STRING)
		is_valid = false;
	else if (is_default(e))
		is_valid = get_code_points(n, &bytes);
	else if (t->logical == AVRO_UUID)
		is_valid = get_uuid(n, &bytes);
	else
		is_valid = base64_get(&bytes, n->text, n->len);
	is_valid = is_valid && (t->kind == AVRO_BYTES || bytes.len == t->size);
	if (t->kind == AVRO_BYTES)
		put_long(e, (int64_t)bytes.len);
	buf_put(e->out, bytes.data, bytes.len);
	if (buf_err(&bytes))
		e->out->err = -ENOMEM;
	buf_fini(&bytes);
	return is_valid;
}

static bool put_scalar(struct encoder *e, const struct avro_type *t, const struct json_node *n)
{
	int64_t idx;

	if (t->kind == AVRO_INT || t->kind == AVRO_LONG)
		return put_integer(e, t, n);
	if (t->kind == AVRO_FLOAT || t->kind == AVRO_DOUBLE)
		return put_real(e, t->kind == AVRO_FLOAT, n);
	if (t->kind == AVRO_BYTES || t->kind == AVRO_FIXED)
		return put_bytes(e, t, n);
	if (t->kind == AVRO_BOOLEAN) {
		buf_put_u8(e->out, n->type == JSON_TRUE);
		return n->type == JSON_TRUE || n->type == JSON_FALSE;
	}
	if (t->kind == AVRO_ENUM) {
		idx = avro_find_symbol(e->a, t, n);
		put_long(e, idx);
		return idx >= 0;
	}
	if (t->kind == AVRO_STRING && n->type == JSON_STRING) {
		put_long(e, n->len);
		buf_put(e->out, n->text, n->len);
		return true;
	}
	return t->kind == AVRO_NULL && n->type == JSON_NULL;
}

/* Whether the decoder writes values of this type like this node. Such branches are tried first, so
 * that "1" in ["int","string"] is a string, and 1.0 in ["int","double"] is a double. */
static bool is_usual_form(const struct avro_type *t, const struct json_node *n)
{
	bool is_integer = t->kind == AVRO_INT || t->kind == AVRO_LONG;

	if (t->logical == AVRO_TIME)
		return n->type == JSON_STRING && n->len >= 8 &&
		       (n->text[2] == ':' || n->text[4] == '-');
	if (is_integer || t->kind == AVRO_FLOAT || t->kind == AVRO_DOUBLE ||
	    avro_is_plain_decimal(t))
		return n->type == JSON_NUMBER && !(is_integer && memchr(n->text, '.', n->len));
	return true;
}

static bool put_branch(struct encoder *e, const struct avro_type *t, uint32_t idx, uint32_t at)
{
	size_t mark = e->out->len;

	put_long(e, idx);
	if (put_value(e, t->subs[idx], at))
		return true;
	e->out->len = mark;
	return false;
}

static bool put_union(struct encoder *e, const struct avro_type *t, uint32_t at)
{
	const struct json_node *n = &e->tree->nodes[at];
	struct encoder quiet = *e;

	/* An optional value has only one candidate, whose error is the most helpful. */
	if (t->sub_cnt == 2 && (t->subs[0]->kind == AVRO_NULL || t->subs[1]->kind == AVRO_NULL))
		return put_branch(e, t, (t->subs[0]->kind == AVRO_NULL) != (n->type == JSON_NULL),
				  at);
	quiet.message = NULL;
	for (unsigned pass = 0; pass < 2; pass++)
		for (uint32_t i = 0; i < t->sub_cnt && steps_take(e->steps, 1 + steps_for_text(n));
		     i++)
			if (is_usual_form(t->subs[i], n) == !pass && put_branch(&quiet, t, i, at))
				return true;
	return invalid(e, at, "matches no type in the union", "", 0);
}

/* Encodes a field that the value lacks: its default, or null if the type allows that. */
static bool put_absent(struct encoder *e, const struct avro_type *t, uint32_t idx, uint32_t at)
{
	const struct json_node *name = avro_field_name(e->a, t, idx);
	const struct avro_type *type = t->subs[idx];
	const size_t start = e->out->len;
	struct encoder inner = *e;

	inner.tree = &e->a->tree;
	inner.message = NULL;
	/* The length of the value does not pay for its defaults. The outermost one is charged. */
	if (t->fields[idx].def && put_value(&inner, type, t->fields[idx].def))
		return e->tree == inner.tree || steps_take(e->steps, (e->out->len - start) / 8);
	for (uint32_t i = 0; !t->fields[idx].def && type->kind == AVRO_UNION && i < type->sub_cnt &&
			     steps_take(e->steps, 1);
	     i++) {
		if (type->subs[i]->kind == AVRO_NULL) {
			put_long(e, i);
			return true;
		}
	}
	return invalid(e, at, "lacks the field ", name->text, name->len);
}

static bool put_record(struct encoder *e, const struct avro_type *t, uint32_t at)
{
	const struct json_node *nodes = e->tree->nodes;
	uint32_t few[32] = { 0 }, *values = few; /* the node of each field's value, or 0 */
	bool is_valid = true;

	if (!steps_take(e->steps, t->sub_cnt))
		return false;
	if (t->sub_cnt > ARRAY_CNT(few))
		values = calloc(t->sub_cnt, sizeof(*values));
	if (!values) {
		e->out->err = -ENOMEM;
		return false;
	}
	for (uint32_t i = at + 1; is_valid && i < nodes[at].next; i = nodes[i + 1].next) {
		int64_t idx = avro_find_field(e->a, t, &nodes[i]);

		if (!steps_take(e->steps, NAME_STEPS + nodes[i].len / 8) || idx < 0)
			is_valid = invalid(e, i, "is not a field of ", t->name, t->name_len);
		else if (values[idx])
			is_valid = invalid(e, i, "occurs twice", "", 0);
		else
			values[idx] = i + 1;
	}
	for (uint32_t i = 0; is_valid && i < t->sub_cnt; i++)
		is_valid =
			values[i] ? put_value(e, t->subs[i], values[i]) : put_absent(e, t, i, at);
	if (values != few)
		free(values);
	return is_valid;
}

static bool put_items(struct encoder *e, const struct avro_type *t, uint32_t at)
{
	const struct json_node *nodes = e->tree->nodes;

	if (nodes[at].cnt)
		put_long(e, nodes[at].cnt);
	for (uint32_t i = at + 1; i < nodes[at].next; i = nodes[i].next) {
		if (t->kind == AVRO_MAP) {
			steps_take(e->steps, steps_for_text(&nodes[i]));
			put_long(e, nodes[i].len);
			buf_put(e->out, nodes[i].text, nodes[i].len);
			i++;
		}
		if (!put_value(e, t->subs[0], i))
			return false;
	}
	put_long(e, 0);
	return true;
}

static bool wrong_type(struct encoder *e, const struct avro_type *t, uint32_t at)
{
	const char *name = avro_has_name(t) ? t->short_name : avro_kind_names[t->kind];
	char text[SENTENCE_MAX];

	if (!e->message)
		return false;
	if (avro_is_plain_decimal(t))
		snprintf(text, sizeof(text), "decimal(%u,%u)", t->precision, t->scale);
	else if (t->logical == AVRO_TIME || t->logical == AVRO_UUID)
		snprintf(text, sizeof(text), "%s", t->logical_name);
	else
		snprintf(text, sizeof(text), "%.60s%s", name,
			 t->kind == AVRO_BYTES || t->kind == AVRO_FIXED ? " (in base64)" : "");
	return invalid(e, at, "is not of type ", text, strlen(text));
}

static bool put_value(struct encoder *e, const struct avro_type *t, uint32_t at)
{
	const struct json_node *n = &e->tree->nodes[at];
	bool is_valid;

	/* Defaults can refer to each other, and can be much longer than the value. */
	if (e->depth == DEPTH_MAX || e->out->len > e->limit || e->out->err)
		*e->steps = 0;
	if (!steps_take(e->steps, VALUE_STEPS + steps_for_text(n)))
		return false;
	if (t->kind < AVRO_RECORD)
		return put_scalar(e, t, n) || wrong_type(e, t, at);
	if (t->kind != AVRO_UNION && n->type != (t->kind == AVRO_ARRAY ? JSON_ARRAY : JSON_OBJECT))
		return wrong_type(e, t, at);
	e->depth++;
	is_valid = t->kind == AVRO_UNION    ? put_union(e, t, at)
		   : t->kind == AVRO_RECORD ? put_record(e, t, at)
					    : put_items(e, t, at);
	e->depth--;
	return is_valid;
}

int avro_encode(const struct avro *a, const struct json_tree *value, uint64_t *steps,
		struct buf *out, char ret_sentence[SENTENCE_MAX])
{
	struct encoder e = { .a = a,
			     .tree = value,
			     .out = out,
			     .limit = out->len + plain_limit(a->tree.len, value->len),
			     .steps = steps,
			     .message = ret_sentence };

	if (put_value(&e, a->root, 0))
		return 0;
	if (!*steps)
		sentence_refuse(ret_sentence, "value: " SCHEMA_TAKES_TOO_LONG);
	return -EBADMSG;
}
