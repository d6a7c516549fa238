/*
 * Encodes the options of a text as protoc does, so that a text and its descriptor compare as equal.
 *
 * An option that names something unknown stays a PROTO_OPTION node. protoc rejects it, but
 * Confluent's registry accepts it, and Kafka Connect writes such options without their import.
 */
#include "lib/schema/proto/proto_impl.h"

#define DESCRIPTOR_FILE "google/protobuf/descriptor.proto"

struct option {
	struct proto_lexer l;
	const struct proto_node *scope;
	struct buf *out;
	unsigned depth;
};

/* Functions that return bool return false for an unknown name. */
static bool put_value(struct option *o, const struct proto_node *field);

const struct proto_node *proto_options_type(const struct proto *p, const struct proto_node *n)
{
	static const char *const names[PROTO_OPTION + 1] = {
		[PROTO_FILE] = "FileOptions",
		[PROTO_MESSAGE] = "MessageOptions",
		[PROTO_FIELD] = "FieldOptions",
		[PROTO_EXTENSION] = "FieldOptions",
		[PROTO_ONEOF] = "OneofOptions",
		[PROTO_ENUM] = "EnumOptions",
		[PROTO_SYMBOL] = "EnumValueOptions",
		[PROTO_SERVICE] = "ServiceOptions",
		[PROTO_METHOD] = "MethodOptions",
		[PROTO_EXTENSION_RANGE] = "ExtensionRangeOptions",
	};
	const struct proto_node *type = proto_find(p, NULL, "google", 6);

	type = type ? proto_find(p, type, "protobuf", 8) : NULL;
	type = type ? proto_find(p, type, names[n->kind], strlen(names[n->kind])) : NULL;
	return type && type->kind == PROTO_MESSAGE ? type : NULL;
}

bool proto_option_is(const struct proto_node *n, uint32_t number, bool absent)
{
	const uint8_t *p = (const uint8_t *)n->options.data, *end = p ? p + n->options.len : NULL;
	uint64_t steps = UINT64_MAX;
	struct proto_record record;

	while (p != end && proto_get_record(&p, end, &steps, &record))
		if (record.number == number && record.wire == WIRE_VARINT)
			absent = record.value;
	return absent;
}

/* Reads the name of a field of `type`. An extension's name is between `open` and `close`. */
static const struct proto_node *get_field(struct option *o, const struct proto_node *type,
					  const char *open, const char *close)
{
	struct proto_build *b = o->l.b;
	const struct proto_node *n;
	struct proto_text name;

	if (lex_take(&o->l, open)) {
		n = proto_resolve(b->p, o->scope, lex_path(&o->l).data, false, &b->steps);
		return lex_take(&o->l, close) && n && n->kind == PROTO_EXTENSION &&
				       n->extended == type
			       ? n
			       : NULL;
	}
	name = lex_name(&o->l);
	n = proto_find(b->p, type, name.data, name.len);
	/* A group is written with the name of its type. */
	for (uint32_t i = 0;
	     n && n->kind == PROTO_MESSAGE && i < type->member_cnt && steps_take(&b->steps, 1); i++)
		if (type->members[i]->type == PB_GROUP && type->members[i]->target == n)
			return type->members[i];
	return n && n->kind == PROTO_FIELD ? n : NULL;
}

/* Reads one value, or several in brackets. */
static bool put_values(struct option *o, const struct proto_node *field)
{
	if (field->label != LABEL_REPEATED || !lex_take(&o->l, "["))
		return put_value(o, field);
	while (lex_until(&o->l, "]")) {
		if (!put_value(o, field))
			return false;
		lex_take(&o->l, ",");
	}
	return true;
}

/* Reads a message in Protobuf's text format. */
static bool put_message(struct option *o, const struct proto_node *field)
{
	size_t mark = proto_begin(o->out, field->number, field->type == PB_GROUP);
	const char *close = lex_is(&o->l, "<") ? ">" : "}";

	if (++o->depth > PROTO_NESTING_MAX)
		lex_fail(&o->l, "an option with less nesting");
	lex_expect(&o->l, *close == '>' ? "<" : "{");
	while (lex_until(&o->l, close)) {
		const struct proto_node *inner = get_field(o, field->target, "[", "]");

		lex_take(&o->l, ":");
		if (!inner || !put_values(o, inner))
			return false;
		if (!lex_take(&o->l, ","))
			lex_take(&o->l, ";");
	}
	o->depth--;
	proto_end(o->out, field->number, field->type == PB_GROUP, mark);
	return true;
}

static int32_t get_symbol(struct proto_lexer *l, const struct proto_node *type)
{
	const struct proto_node *symbol;

	if (l->token != TOKEN_NAME)
		return (int32_t)lex_integer(l, INT32_MIN, INT32_MAX);
	symbol = proto_find(l->b->p, type->scope, l->file->text + l->pos, l->end - l->pos);
	if (!symbol || symbol->parent != type)
		lex_fail(l, "a value of the option's enum");
	lex_next(l);
	return symbol ? symbol->number : 0;
}

static bool put_value(struct option *o, const struct proto_node *field)
{
	const struct proto_type_info *type = &proto_types[field->type];
	struct proto_lexer *l = &o->l;
	struct proto_text text;
	bool is_true;

	if (proto_is_message(field))
		return put_message(o, field);
	proto_put_tag(o->out, field->number, type->wire);
	if (type->wire == WIRE_LEN) {
		text = lex_string(l);
		proto_put_bytes(o->out, text.data, text.len);
	} else if (field->type == PB_ENUM) {
		proto_put_integer(o->out, field, get_symbol(l, field->target));
	} else if (type->max) {
		proto_put_integer(o->out, field, lex_integer(l, type->min, type->max));
	} else if (field->type == PB_BOOL) {
		is_true = lex_take(l, "true") || (o->depth && lex_take(l, "True"));
		if (!is_true && !lex_take(l, "false") && !(o->depth && lex_take(l, "False")))
			lex_fail(l, "true or false");
		buf_put_u8(o->out, is_true);
	} else {
		proto_put_floating(o->out, field, lex_real(l));
	}
	return true;
}

/* Reads "a.(b).c = VALUE". */
static bool put_option(struct option *o, const struct proto_node *type)
{
	const struct proto_node *field = get_field(o, type, "(", ")");
	size_t mark;

	if (!field)
		return false;
	if (!proto_is_message(field) || o->depth == PROTO_NESTING_MAX || !lex_take(&o->l, ".")) {
		lex_expect(&o->l, "=");
		return put_values(o, field);
	}
	mark = proto_begin(o->out, field->number, field->type == PB_GROUP);
	o->depth++;
	if (!put_option(o, field->target))
		return false;
	proto_end(o->out, field->number, field->type == PB_GROUP, mark);
	return true;
}

static void encode_own(struct proto_build *b, struct proto_node *n, const struct proto_node *type)
{
	struct buf out = { 0 };

	buf_put(&out, n->options.data, n->options.len);
	for (struct proto_node *child = n->first; child && !b->err; child = child->next) {
		struct option o = { .l = { .b = b, .file = n->file, .end = child->pos },
				    .scope = n->scope,
				    .out = &out };
		size_t mark = out.len;

		if (child->kind != PROTO_OPTION)
			continue;
		lex_next(&o.l);
		if (put_option(&o, type))
			child->def = (struct proto_text){ 0 };
		else
			out.len = mark;
	}
	if (out.len || buf_err(&out))
		n->options = proto_take(b, &out);
	buf_fini(&out);
}

void proto_encode_options(struct proto_build *b, struct proto_node *n)
{
	/* The entry of a map has an option, but its text shows none. */
	bool is_entry = n->kind == PROTO_MESSAGE && n->options.len == 2 && !n->file->is_descriptor;
	const struct proto_node *type;
	bool has_text = false;

	for (struct proto_node *child = n->first; child && !b->err; child = child->next) {
		has_text |= child->kind == PROTO_OPTION;
		proto_encode_options(b, child);
	}
	if (b->err || !(has_text || (n->options.len && !is_entry)))
		return;
	if (!proto_options_type(b->p, n) && strcmp(n->file->name, DESCRIPTOR_FILE) != 0)
		proto_import(b, n, DESCRIPTOR_FILE);
	type = proto_options_type(b->p, n);
	if (type && has_text && !b->err)
		encode_own(b, n, type);
}
