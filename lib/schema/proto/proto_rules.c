/*
 * The rules of the Protobuf language that remain after names are resolved. A client builds its
 * descriptors from a registered schema, so it must not receive one that its library rejects.
 */
#include "lib/schema/proto/proto_impl.h"

#include <ctype.h>

#define OPTION_PACKED 2U
#define OPTION_MAP_ENTRY 7U

static int64_t end_of(const struct proto_node *range)
{
	return (int64_t)range->end + (range->parent->kind == PROTO_ENUM);
}

static bool is_range(const struct proto_node *n)
{
	return n->kind == PROTO_RESERVED_RANGE || n->kind == PROTO_EXTENSION_RANGE;
}

/* Checks a range against the members and the later ranges of its message or enum. */
static void check_range(struct proto_build *b, const struct proto_node *range)
{
	bool is_after = false;

	if (end_of(range) <= range->number ||
	    (range->parent->kind != PROTO_ENUM && range->number < 1))
		proto_fail(b, range, "the range that starts at %d is not valid", range->number);
	if (range->kind == PROTO_EXTENSION_RANGE && range->file->is_proto3)
		proto_fail(b, range, "proto3 has no extension ranges");
	for (const struct proto_node *n = range->parent->first; n && steps_take(&b->steps, 1);
	     n = n->next) {
		if ((n->kind == PROTO_FIELD || n->kind == PROTO_SYMBOL) &&
		    n->number >= range->number && n->number < end_of(range))
			proto_fail(b, n, "\"%.80s\" uses the reserved number %d", n->name.data,
				   n->number);
		if (is_after && is_range(n) && n->number < end_of(range) &&
		    range->number < end_of(n))
			proto_fail(b, n, "the range that starts at %d overlaps another", n->number);
		is_after |= n == range;
	}
}

static void check_reserved_name(struct proto_build *b, const struct proto_node *reserved)
{
	const struct proto_node *n =
		proto_find(b->p, reserved->scope, reserved->name.data, reserved->name.len);

	if (n && n->parent == reserved->parent &&
	    (n->kind == PROTO_FIELD || n->kind == PROTO_SYMBOL))
		proto_fail(b, n, "the name \"%.80s\" is reserved", n->name.data);
}

/* Whether the text is one literal of the field's type. A descriptor can contain anything. */
static bool is_literal(const struct proto_node *field)
{
	const struct proto_type_info *type = &proto_types[field->type];
	struct proto_file file = { .name = "", .text = field->def.data, .len = field->def.len };
	char message[SENTENCE_MAX];
	struct proto_build quiet = { .p = &(struct proto){ 0 }, .message = message };
	struct proto_lexer l = { .b = &quiet, .file = &file };

	lex_next(&l);
	if (type->max)
		lex_integer(&l, type->min, type->max);
	else if (field->type != PB_BOOL)
		lex_real(&l);
	else if (!lex_take(&l, "true"))
		lex_expect(&l, "false");
	return !quiet.err && l.token == TOKEN_END && !strpbrk(field->def.data, "/\n");
}

/* Whether the text can be put between quotes as it is. */
static bool is_escaped(const struct proto_text *text)
{
	for (size_t i = 0; i < text->len; i++) {
		if (text->data[i] < ' ' || text->data[i] > '~' || text->data[i] == '"')
			return false;
		if (text->data[i] == '\\' && (++i == text->len || !text->data[i] ||
					      !strchr("abfnrtv\\?'\"01234567", text->data[i])))
			return false;
	}
	return true;
}

static bool is_default_valid(const struct proto_build *b, const struct proto_node *field)
{
	const struct proto_node *symbol;

	if (field->type == PB_STRING || field->type == PB_BYTES)
		return field->type == PB_STRING || is_escaped(&field->def);
	if (field->type != PB_ENUM)
		return !proto_is_message(field) && is_literal(field);
	symbol = proto_find(b->p, field->target->scope, field->def.data, field->def.len);
	return symbol && symbol->parent == field->target;
}

static bool is_extensible(struct proto_build *b, const struct proto_node *field)
{
	for (const struct proto_node *n = field->extended->first; n && steps_take(&b->steps, 1);
	     n = n->next)
		if (n->kind == PROTO_EXTENSION_RANGE && field->number >= n->number &&
		    field->number < n->end)
			return true;
	return false;
}

static bool is_lowercase_of(const struct proto_text *a, const struct proto_text *b)
{
	for (size_t i = 0; i < a->len && a->len == b->len; i++)
		if (a->data[i] != tolower((uint8_t)b->data[i]))
			return false;
	return a->len == b->len;
}

/* Returns what is wrong with a field, or NULL. */
static const char *field_fault(struct proto_build *b, const struct proto_node *n)
{
	bool is_proto3 = n->file->is_proto3;

	if (n->number < 1 || n->number > PROTO_NUMBER_MAX || n->number / 1000 == 19)
		return "needs a number from 1 to 536870911, outside 19000 to 19999";
	if (is_proto3 && (n->label == LABEL_REQUIRED || n->def.data || n->type == PB_GROUP))
		return "cannot be required, have a default or be a group in proto3";
	if (is_proto3 && n->type == PB_ENUM && !n->target->file->is_proto3 && !n->extended)
		return "cannot use a proto2 enum in proto3";
	if (n->def.data && (n->label == LABEL_REPEATED || !is_default_valid(b, n)))
		return "has a default that is not valid for its type";
	if (proto_option_is(n, OPTION_PACKED, false) && !proto_is_packable(n))
		return "cannot be packed";
	if (n->oneof && ((uint32_t)n->oneof > n->parent->oneof_cnt || n->label != LABEL_OPTIONAL))
		return "cannot be in this oneof";
	if (n->is_optional3 &&
	    (!is_proto3 || n->label != LABEL_OPTIONAL || !(n->oneof || n->extended)))
		return "is not a valid optional field";
	if (n->extended && !is_extensible(b, n))
		return "has a number outside the extension ranges of its message";
	if (n->extended && n->label == LABEL_REQUIRED)
		return "cannot be required, because it is an extension";
	if (n->type == PB_GROUP && (n->target->parent != n->parent || *n->target->name.data > 'Z' ||
				    !is_lowercase_of(&n->name, &n->target->name)))
		return "needs a group name that starts with a capital letter";
	return NULL;
}

static void check_field(struct proto_build *b, struct proto_node *n)
{
	const char *fault = field_fault(b, n);
	struct proto_node *oneof;
	struct buf camel = { 0 };

	if (fault) {
		proto_fail(b, n, "the field \"%.80s\" %s", n->name.data, fault);
		return;
	}
	n->is_packed =
		proto_is_packable(n) && proto_option_is(n, OPTION_PACKED, n->file->is_proto3);
	/* Some descriptors spell out every JSON name. Only a custom one is part of the schema. */
	proto_put_camel(&camel, n->name.data, false);
	if (n->json_name.len == camel.len &&
	    (!camel.len || !memcmp(n->json_name.data, camel.data, camel.len)))
		n->json_name = (struct proto_text){ 0 };
	buf_fini(&camel);
	if (!n->oneof)
		return;
	oneof = n->parent->oneofs[n->oneof - 1];
	if (oneof->member_cnt++ && (n->is_optional3 || oneof->is_optional3 ||
				    n->parent->members[n->idx - 1]->oneof != n->oneof))
		proto_fail(b, n, "the fields of the oneof \"%.80s\" must be adjacent",
			   oneof->name.data);
	oneof->is_optional3 = n->is_optional3;
}

static void check_map_entry(struct proto_build *b, const struct proto_node *n)
{
	const struct proto_node *key = n->member_cnt == 2 ? n->members[0] : NULL;

	if (!key || key->number != 1 || n->members[1]->number != 2 || n->oneof_cnt ||
	    key->label != LABEL_OPTIONAL || n->members[1]->label != LABEL_OPTIONAL ||
	    n->members[1]->type == PB_GROUP)
		proto_fail(b, n, "\"%.80s\" is not a valid map entry", n->name.data);
	else if (key->type == PB_ENUM ||
		 !(proto_types[key->type].max || key->type == PB_BOOL || key->type == PB_STRING))
		proto_fail(b, key, "the key of a map must be an integer, a bool or a string");
}

void proto_check_rules(struct proto_build *b, struct proto_node *n)
{
	for (struct proto_node *child = n->first; child && !b->err; child = child->next)
		proto_check_rules(b, child);
	if (b->err)
		return;
	if (n->kind == PROTO_FIELD || n->kind == PROTO_EXTENSION)
		check_field(b, n);
	else if (is_range(n))
		check_range(b, n);
	else if (n->kind == PROTO_RESERVED_NAME)
		check_reserved_name(b, n);
	else if (n->kind == PROTO_ENUM && !n->member_cnt)
		proto_fail(b, n, "the enum \"%.80s\" has no values", n->name.data);
	else if (n->kind == PROTO_ENUM && n->file->is_proto3 && n->members[0]->number)
		proto_fail(b, n->members[0], "the first value of an enum must be 0 in proto3");
	n->is_map_entry = n->kind == PROTO_MESSAGE && proto_option_is(n, OPTION_MAP_ENTRY, false);
	if (n->is_map_entry)
		check_map_entry(b, n);
	for (uint32_t i = 0; i < n->oneof_cnt; i++)
		if (!n->oneofs[i]->member_cnt)
			proto_fail(b, n->oneofs[i], "the oneof \"%.80s\" has no fields",
				   n->oneofs[i]->name.data);
	if (!b->steps)
		proto_fail(b, n, "is too complex");
}
