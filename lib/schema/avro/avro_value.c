#include "lib/schema/avro/avro_impl.h"

#include "lib/base/buf.h"
#include "lib/base/utf8.h"
#include "lib/schema/decimal.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* ---- JSON ---- */

struct validator {
	const struct avro *a;
	const struct json_tree *value;
	uint64_t *steps; /* remaining budget */
	bool is_default; /* in a default, union values do not name their type */
	char *message;	 /* NULL: do not report errors */
};

static bool invalid(struct validator *l, uint32_t at, const char *what, const char *name)
{
	char path[JSON_PATH_LEN];

	if (!l->message)
		return false;
	json_tree_path(l->value, at, path);
	sentence_refuse(l->message, "value%s: %s%.80s", path, what, name);
	return false;
}

/* Bytes are encoded as the code points U+0000 to U+00FF. */
static bool is_bytes(const struct json_node *n, uint32_t *ret_len)
{
	const uint8_t *p = (const uint8_t *)n->text, *end = p + n->len;

	if (n->type != JSON_STRING)
		return false;
	for (*ret_len = 0; p < end; ++*ret_len) {
		if (*p > 0xc3)
			return false;
		p += *p < 0x80 ? 1 : 2;
	}
	return true;
}

static bool is_integer(const struct json_node *n, int64_t min, int64_t max)
{
	struct decimal d;
	int64_t v;

	if (n->type != JSON_NUMBER)
		return false;
	decimal_get(n->text, n->len, &d);
	return !decimal_to_i64(&d, &v) && v >= min && v <= max;
}

static bool matches_kind(const struct validator *l, const struct avro_type *t,
			 const struct json_node *n)
{
	uint32_t len;

	switch (t->kind) {
	case AVRO_NULL:
		return n->type == JSON_NULL;
	case AVRO_BOOLEAN:
		return n->type == JSON_TRUE || n->type == JSON_FALSE;
	case AVRO_INT:
		return is_integer(n, INT32_MIN, INT32_MAX);
	case AVRO_LONG:
		return is_integer(n, INT64_MIN, INT64_MAX);
	case AVRO_FLOAT:
	case AVRO_DOUBLE:
		return n->type == JSON_NUMBER;
	case AVRO_BYTES:
		return is_bytes(n, &len);
	case AVRO_STRING:
		return n->type == JSON_STRING;
	case AVRO_FIXED:
		return is_bytes(n, &len) && len == t->size;
	case AVRO_ENUM:
		return avro_find_symbol(l->a, t, n) >= 0;
	case AVRO_RECORD:
	case AVRO_MAP:
		return n->type == JSON_OBJECT;
	case AVRO_ARRAY:
		return n->type == JSON_ARRAY;
	case AVRO_UNION:
		break;
	}
	return false;
}

static bool check(struct validator *l, const struct avro_type *t, uint32_t at);

static bool is_named(const struct json_node *n, const struct avro_type *t)
{
	if (!avro_has_name(t))
		return json_node_is(n, avro_kind_names[t->kind]);
	return n->len == t->name_len && !memcmp(n->text, t->name, n->len);
}

/* A non-null value of a union names its type: {"string":"a"}. */
static bool check_union(struct validator *l, const struct avro_type *t, uint32_t at)
{
	const struct json_node *n = &l->value->nodes[at];

	for (uint32_t i = 0; i < t->sub_cnt && steps_take(l->steps, 1); i++) {
		const struct avro_type *sub = t->subs[i];
		struct validator quiet = *l;

		quiet.message = NULL;
		if (l->is_default ? check(&quiet, sub, at)
				  : sub->kind == AVRO_NULL && n->type == JSON_NULL)
			return true;
		if (!l->is_default && sub->kind != AVRO_NULL && n->type == JSON_OBJECT &&
		    n->cnt == 1 && is_named(n + 1, sub))
			return check(l, sub, at + 2);
	}
	return invalid(l, at, "matches no type in the union; write non-null values as {\"TYPE\":…}",
		       "");
}

static bool check_record(struct validator *l, const struct avro_type *t, uint32_t at)
{
	const struct json_node *nodes = l->value->nodes;
	uint32_t known = 0, next = at + 1;

	for (uint32_t i = 0; i < t->sub_cnt; i++) {
		const struct json_node *name = avro_field_name(l->a, t, i);
		uint32_t member = next, left = nodes[at].cnt;

		/* Start after the previous match, because fields are usually in schema order. */
		for (; left && steps_take(l->steps, 1); left--, member = nodes[member + 1].next) {
			member = member < nodes[at].next ? member : at + 1;
			if (nodes[member].len != name->len)
				continue;
			steps_take(l->steps, steps_for_text(name));
			if (!memcmp(nodes[member].text, name->text, name->len))
				break;
		}
		if (!left && t->fields[i].def && l->is_default)
			continue;
		if (!left) {
			char field[80];

			snprintf(field, sizeof(field), "%.*s", (int)name->len, name->text);
			return invalid(l, at, "lacks the field ", field);
		}
		known++;
		next = nodes[member + 1].next;
		if (!check(l, t->subs[i], member + 1))
			return false;
	}
	return known == nodes[at].cnt ||
	       invalid(l, at, "has fields that are not in ", t->short_name);
}

static bool check(struct validator *l, const struct avro_type *t, uint32_t at)
{
	const struct json_node *nodes = l->value->nodes;
	bool is_map = t->kind == AVRO_MAP;

	if (!steps_take(l->steps, 2 + steps_for_text(&nodes[at])))
		return false;
	if (t->kind == AVRO_UNION)
		return check_union(l, t, at);
	if (!matches_kind(l, t, &nodes[at]))
		return invalid(l, at, "is not of type ",
			       avro_has_name(t) ? t->short_name : avro_kind_names[t->kind]);
	if (t->kind == AVRO_RECORD)
		return check_record(l, t, at);
	if (!is_map && t->kind != AVRO_ARRAY)
		return true;
	for (uint32_t i = at + 1 + is_map; i < nodes[at].next; i = nodes[i].next + is_map)
		if (!check(l, t->subs[0], i))
			return false;
	return true;
}

int avro_check(const struct avro *a, const struct json_tree *value, uint64_t *steps,
	       char ret_sentence[SENTENCE_MAX])
{
	struct validator l = { .a = a, .value = value, .steps = steps, .message = ret_sentence };

	if (check(&l, a->root, 0))
		return 0;
	if (!*steps)
		sentence_refuse(ret_sentence, "value: " SCHEMA_TAKES_TOO_LONG);
	return -EBADMSG;
}

bool avro_takes_default(const struct avro *a, const struct avro_type *t, uint32_t at,
			uint64_t *steps)
{
	struct validator l = { .a = a, .value = &a->tree, .steps = steps, .is_default = true };

	return check(&l, t, at);
}

/* ---- Binary encoding ---- */

/* Maximum nesting depth of a value. */
#define DEPTH_MAX 256U

struct bytes {
	struct cursor c;
	const struct avro *a;
	uint64_t *steps; /* remaining budget; bounds arrays of nulls, which take no bytes */
	unsigned depth;
};

static bool get_bytes(struct cursor *c, bool is_text)
{
	int64_t len = cur_get_varint(c);
	const void *data = len >= 0 ? cur_get(c, (size_t)len) : NULL;

	return data && !c->err && (!is_text || utf8_is_valid(data, (size_t)len));
}

static bool get_value(struct bytes *b, const struct avro_type *t);

/* Arrays and maps are a series of blocks that ends with an empty one. A negative count is followed
 * by the block's size in bytes. */
static bool get_blocks(struct bytes *b, const struct avro_type *t)
{
	for (int64_t cnt = cur_get_varint(&b->c); cnt; cnt = cur_get_varint(&b->c)) {
		if (b->c.err || cnt == INT64_MIN)
			return false;
		if (cnt < 0)
			cur_get_varint(&b->c);
		for (cnt = cnt < 0 ? -cnt : cnt; cnt; cnt--)
			if ((t->kind == AVRO_MAP && !get_bytes(&b->c, true)) ||
			    !get_value(b, t->subs[0]))
				return false;
	}
	return !b->c.err;
}

static bool get_simple(struct bytes *b, const struct avro_type *t)
{
	int64_t v;

	switch (t->kind) {
	case AVRO_NULL:
		return true;
	case AVRO_BOOLEAN:
		return cur_get_u8(&b->c) <= 1;
	case AVRO_INT:
		v = cur_get_varint(&b->c);
		return v >= INT32_MIN && v <= INT32_MAX;
	case AVRO_LONG:
		cur_get_varint(&b->c);
		return true;
	case AVRO_FLOAT:
		return cur_get(&b->c, 4);
	case AVRO_DOUBLE:
		return cur_get(&b->c, 8);
	case AVRO_BYTES:
	case AVRO_STRING:
		return get_bytes(&b->c, t->kind == AVRO_STRING);
	case AVRO_FIXED:
		return !t->size || cur_get(&b->c, t->size);
	case AVRO_ENUM:
		v = cur_get_varint(&b->c);
		return v >= 0 && v < avro_node(b->a, t->symbols_at)->cnt;
	case AVRO_ARRAY:
	case AVRO_MAP:
		return get_blocks(b, t);
	case AVRO_UNION:
		v = cur_get_varint(&b->c);
		return v >= 0 && v < t->sub_cnt && get_value(b, t->subs[v]);
	case AVRO_RECORD:
		break;
	}
	for (uint32_t i = 0; i < t->sub_cnt; i++)
		if (!get_value(b, t->subs[i]))
			return false;
	return true;
}

static bool get_value(struct bytes *b, const struct avro_type *t)
{
	bool is_good;

	if (!steps_take(b->steps, 2) || b->depth == DEPTH_MAX)
		return false;
	b->depth++;
	is_good = get_simple(b, t) && !b->c.err;
	b->depth--;
	return is_good;
}

int avro_check_bytes(const struct avro *a, const void *data, size_t len, uint64_t *steps,
		     char ret_sentence[SENTENCE_MAX])
{
	struct bytes b = { .a = a, .steps = steps };

	cur_init(&b.c, data, len);
	if (get_value(&b, a->root) && !cur_left(&b.c))
		return 0;
	return sentence_fail(ret_sentence, -EBADMSG,
			     "value: is not valid against its Avro schema at byte %zu", b.c.pos);
}
