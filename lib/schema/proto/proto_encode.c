/* Converts plain JSON to a Protobuf message with its message indexes. */
#include "lib/schema/proto/proto_impl.h"

#include "lib/record/base64.h"

#include <ctype.h>
#include <errno.h>

/* Cost of one value, including the conversion of a number or a time. */
#define VALUE_STEPS 16U
/* The top-level field that selects a message other than the first. */
#define TYPE_KEY "@type"

struct encoder {
	const struct proto *p;
	const struct json_node *nodes;
	const struct json_tree *tree;
	struct buf *out;
	struct buf seen; /* a stack with one byte for each field and oneof of the open messages */
	uint64_t *steps;
	unsigned depth;
	char *message;
};

static bool put_message(struct encoder *e, const struct proto_node *type, uint32_t at);

static bool invalid(struct encoder *e, uint32_t at, const char *what, const char *name)
{
	char path[JSON_PATH_LEN];

	json_tree_path(e->tree, at, path);
	sentence_refuse(e->message, "value%s: %s%.100s", path, what, name);
	return false;
}

static bool put_base64(struct encoder *e, const struct json_node *n)
{
	size_t padding = 0;

	while (padding < MIN(n->len, 2U) && n->text[n->len - 1 - padding] == '=')
		padding++;
	varint_put(e->out, n->len / 4 * 3 - padding);
	return steps_take(e->steps, n->len) && base64_get(e->out, n->text, n->len);
}

/* Writes a scalar without a tag. The key of a map is always a string in JSON. */
static bool put_scalar(struct encoder *e, const struct proto_node *field, const struct json_node *n)
{
	const struct proto_type_info *type = &proto_types[field->type];
	const struct proto_node *symbol = NULL;
	double real;
	__int128 v;

	if (type->wire == WIRE_LEN && n->type != JSON_STRING)
		return false;
	if (field->type == PB_BYTES)
		return put_base64(e, n);
	if (field->type == PB_ENUM && n->type == JSON_STRING)
		symbol = proto_find(e->p, field->target->scope, n->text, n->len);
	if (field->type == PB_STRING) {
		proto_put_bytes(e->out, n->text, n->len);
	} else if (symbol && symbol->parent == field->target) {
		proto_put_integer(e->out, field, symbol->number);
	} else if (type->max) {
		if (!plain_get_integer(n, type->min, type->max, &v))
			return false;
		proto_put_integer(e->out, field, v);
	} else if (field->type == PB_BOOL) {
		v = n->type == JSON_TRUE || json_node_is(n, "true");
		buf_put_u8(e->out, (uint8_t)v);
		return v || n->type == JSON_FALSE || json_node_is(n, "false");
	} else {
		if (!plain_get_real(n, field->type == PB_FLOAT, &real))
			return false;
		proto_put_floating(e->out, field, real);
	}
	return true;
}

static bool put_untagged(struct encoder *e, const struct proto_node *field, uint32_t at)
{
	const char *name = field->target ? field->target->name.data : proto_types[field->type].name;

	return (steps_take(e->steps, VALUE_STEPS + steps_for_text(&e->nodes[at])) &&
		put_scalar(e, field, &e->nodes[at])) ||
	       invalid(e, at, "is not of type ",
		       field->type == PB_BYTES ? "bytes (in base64)" : name);
}

static bool put_value(struct encoder *e, const struct proto_node *field, uint32_t at)
{
	size_t start = e->out->len, mark;

	if (proto_is_message(field)) {
		mark = proto_begin(e->out, field->number, field->type == PB_GROUP);
		if (!put_message(e, field->target, at))
			return false;
		proto_end(e->out, field->number, field->type == PB_GROUP, mark);
		return steps_take(e->steps, (e->out->len - mark) / STEP_BYTES);
	}
	proto_put_tag(e->out, field->number, proto_types[field->type].wire);
	mark = e->out->len;
	if (!put_untagged(e, field, at))
		return false;
	/* A field without presence is omitted if it has the default, which is all zero bytes. */
	while (mark < e->out->len && !e->out->data[mark])
		mark++;
	if (mark == e->out->len && field->label == LABEL_OPTIONAL && !proto_has_presence(field) &&
	    !field->parent->is_map_entry)
		e->out->len = start;
	return true;
}

static bool put_map(struct encoder *e, const struct proto_node *field, uint32_t at)
{
	if (e->nodes[at].type != JSON_OBJECT)
		return invalid(e, at, "is not an object", "");
	e->depth++;
	for (uint32_t i = at + 1; i < e->nodes[at].next; i = e->nodes[i + 1].next) {
		size_t mark = proto_begin(e->out, field->number, false);

		if (e->depth > PROTO_DEPTH_MAX)
			return invalid(e, at, "is nested too deeply", "");
		if (!put_value(e, field->target->members[0], i) ||
		    !put_value(e, field->target->members[1], i + 1))
			return false;
		proto_end(e->out, field->number, false, mark);
	}
	e->depth--;
	return true;
}

static bool put_field(struct encoder *e, const struct proto_node *field, uint32_t at)
{
	const struct json_node *n = &e->nodes[at];
	bool is_packed = field->is_packed && n->cnt;
	size_t mark;

	if (field->label != LABEL_REPEATED)
		return put_value(e, field, at);
	if (proto_is_map(field))
		return put_map(e, field, at);
	if (n->type != JSON_ARRAY)
		return invalid(e, at, "is not an array", "");
	mark = is_packed ? proto_begin(e->out, field->number, false) : 0;
	for (uint32_t i = at + 1; i < n->next; i = e->nodes[i].next)
		if (!(is_packed ? put_untagged(e, field, i) : put_value(e, field, i)))
			return false;
	if (is_packed)
		proto_end(e->out, field->number, false, mark);
	return true;
}

/* Whether the key is the field's name in Protobuf's own JSON format, or "[EXTENSION]". */
static bool is_other_name(const struct proto_node *field, const struct json_node *key)
{
	const char *name = field->name.data;
	bool is_capital = false;
	uint32_t i = 0;

	if (field->extended)
		return key->len == strlen(field->full_name) + 1 && *key->text == '[' &&
		       !memcmp(key->text + 1, field->full_name + 1, key->len - 2);
	if (field->json_name.data)
		return key->len == field->json_name.len &&
		       !memcmp(key->text, field->json_name.data, key->len);
	for (; *name; is_capital = *name++ == '_')
		if (*name != '_' &&
		    (i == key->len || key->text[i++] != (is_capital ? toupper(*name) : *name)))
			return false;
	return i == key->len;
}

static const struct proto_node *find_field(struct encoder *e, const struct proto_node *type,
					   const struct json_node *key)
{
	const struct proto_node *field = proto_find(e->p, type, key->text, key->len);

	steps_take(e->steps, 2ULL * NAME_STEPS + key->len / 8);
	if (field && field->kind == PROTO_FIELD)
		return field;
	for (uint32_t i = 0; i < type->member_cnt; i++) {
		if (!steps_take(e->steps, 1 + type->members[i]->name.len / 8))
			break;
		if (is_other_name(type->members[i], key))
			return type->members[i];
	}
	return NULL;
}

static bool put_object(struct encoder *e, const struct proto_node *type, uint32_t at)
{
	size_t base = e->seen.len, cnt = (size_t)type->member_cnt + type->oneof_cnt;

	if (e->nodes[at].type != JSON_OBJECT)
		return invalid(e, at, "is not of type ", type->name.data);
	buf_put_zero(&e->seen, cnt + 1);
	if (buf_err(&e->seen) || !steps_take(e->steps, cnt / 2))
		return false;
	for (uint32_t i = at + 1; i < e->nodes[at].next; i = e->nodes[i + 1].next) {
		const struct proto_node *field = find_field(e, type, &e->nodes[i]);
		uint8_t *seen = e->seen.data + base;

		if (!at && json_node_is(&e->nodes[i], TYPE_KEY))
			continue;
		if (!field)
			return invalid(e, i, "is not a field of ", type->full_name + 1);
		if (e->nodes[i + 1].type == JSON_NULL)
			continue;
		if (seen[field->idx]++)
			return invalid(e, i, "occurs twice", "");
		if (field->oneof && seen[type->member_cnt + (uint32_t)field->oneof - 1]++)
			return invalid(e, i, "is a second value for the oneof ",
				       type->oneofs[field->oneof - 1]->name.data);
		if (!put_field(e, field, i + 1))
			return false;
	}
	for (uint32_t i = 0; i < type->member_cnt; i++)
		if (type->members[i]->label == LABEL_REQUIRED && !e->seen.data[base + i])
			return invalid(e, at, "lacks the field ", type->members[i]->name.data);
	e->seen.len = base;
	return true;
}

static void put_nonzero(struct encoder *e, int32_t number, uint64_t v)
{
	if (!v)
		return;
	proto_put_tag(e->out, number, WIRE_VARINT);
	varint_put(e->out, v);
}

/* The number keeps its own decimal places as the scale. */
static bool put_decimal(struct encoder *e, const struct json_node *n)
{
	const char *dot = n->len ? memchr(n->text, '.', n->len) : NULL;
	uint32_t scale = dot ? (uint32_t)(n->text + n->len - dot - 1) : 0;
	uint8_t number[PLAIN_DECIMAL_LEN];
	size_t len;

	/* An exponent can call for more places. */
	for (; scale <= PLAIN_DECIMAL_DIGITS && steps_take(e->steps, 100 + n->len); scale++) {
		if (!plain_get_decimal(n, PLAIN_DECIMAL_DIGITS, scale, number, &len))
			continue;
		proto_put_tag(e->out, 1, WIRE_LEN);
		proto_put_bytes(e->out, number + sizeof(number) - len, len);
		put_nonzero(e, 3, scale);
		return true;
	}
	return false;
}

static bool put_form(struct encoder *e, const struct proto_node *type, uint32_t at)
{
	/* The member of google.protobuf.Value for each JSON type. */
	static const uint8_t members[] = { [JSON_FALSE] = 3,  [JSON_TRUE] = 3,	[JSON_NUMBER] = 1,
					   [JSON_STRING] = 2, [JSON_ARRAY] = 5, [JSON_OBJECT] = 4 };
	const struct json_node *n = &e->nodes[at];
	struct plain_instant time;

	if (type->form == FORM_WRAPPER)
		return put_field(e, type->members[0], at);
	if (type->form == FORM_VALUE && n->type != JSON_NULL)
		return put_field(e, type->members[members[n->type]], at);
	if (type->form == FORM_VALUE) {
		buf_put(e->out, "\x08", 2); /* null_value = NULL_VALUE */
		return true;
	}
	if (type->form == FORM_DECIMAL && put_decimal(e, n))
		return true;
	if (type->form != FORM_TIMESTAMP || !plain_get_time(n, PLAIN_UTC, &time))
		return put_object(e, type, at);
	put_nonzero(e, 1, (uint64_t)time.seconds);
	put_nonzero(e, 2, time.nanos);
	return true;
}

static bool put_message(struct encoder *e, const struct proto_node *type, uint32_t at)
{
	bool is_valid;

	if (e->depth >= PROTO_DEPTH_MAX)
		return invalid(e, at, "is nested too deeply", "");
	e->depth++;
	is_valid = steps_take(e->steps, VALUE_STEPS) && put_form(e, type, at);
	e->depth--;
	return is_valid;
}

/* Counts as Confluent's Java deserializer does for the text of the schema; see get_type(). */
static void put_indexes(struct buf *out, const struct proto_node *type, int64_t cnt)
{
	uint32_t idx = type->idx;

	if (type->kind == PROTO_FILE) {
		varint_put(out, zigzag_encode(cnt));
		return;
	}
	put_indexes(out, type->parent, cnt + 1);
	for (uint32_t i = 0; type->parent->has_map_syntax && i < type->idx; i++)
		idx -= type->parent->messages[i]->is_map_entry;
	varint_put(out, zigzag_encode(idx));
}

static const struct proto_node *find_type(struct encoder *e)
{
	const struct proto_node *root = e->p->file->root, *type = NULL;
	uint32_t at = json_tree_find(e->tree, 0, TYPE_KEY);
	char name[PROTO_NAME_MAX + 2] = "";

	if (!at && root->message_cnt)
		return root->messages[0];
	if (e->nodes[at].type == JSON_STRING && e->nodes[at].len < sizeof(name)) {
		memcpy(name, e->nodes[at].text, e->nodes[at].len);
		type = proto_resolve(e->p, root->scope, name, true, e->steps);
	}
	if (type && type->kind == PROTO_MESSAGE && type->file == root->file && !type->is_map_entry)
		return type;
	invalid(e, at, "selects no message of the Protobuf schema", "");
	return NULL;
}

int proto_encode(const struct proto *p, const struct json_tree *value, uint64_t *steps,
		 struct buf *out, char ret_sentence[SENTENCE_MAX])
{
	struct encoder e = { .p = p,
			     .nodes = value->nodes,
			     .tree = value,
			     .out = out,
			     .steps = steps,
			     .message = ret_sentence };
	const struct proto_node *type = find_type(&e);
	int r;

	if (!type)
		return -EBADMSG;
	/* The first message has the short form: a count of 0. */
	put_indexes(out, type == p->file->root->messages[0] ? type->parent : type, 0);
	r = put_message(&e, type, 0) ? 0 : buf_err(&e.seen) ? -ENOMEM : -EBADMSG;
	if (r && !*steps)
		sentence_refuse(ret_sentence, "value: " SCHEMA_TAKES_TOO_LONG);
	buf_fini(&e.seen);
	return r;
}
