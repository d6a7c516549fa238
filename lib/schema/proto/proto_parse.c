/*
 * Parses the text of a .proto file into the tree that protoc would produce. Maps, groups and
 * proto3's optional fields are expanded here. Options are only delimited, because their meaning
 * depends on the imports (proto_options.c).
 */
#include "lib/schema/proto/proto_impl.h"

#include <ctype.h>

static void parse_body(struct proto_lexer *l, struct proto_node *message);

static struct proto_node *add(struct proto_lexer *l, struct proto_node *parent,
			      enum proto_kind kind)
{
	return proto_add(l->b, parent, kind, l->pos);
}

/* Copies the token to `out`, after a space. */
static void copy_token(struct proto_lexer *l, struct buf *out, bool has_space)
{
	if (l->token == TOKEN_END)
		lex_fail(l, "the rest of the option");
	buf_put_str(out, has_space ? " " : "");
	buf_put(out, l->file->text + l->pos, l->end - l->pos);
	lex_next(l);
}

/* Stores "NAME = VALUE" with uniform spacing in the option's `def`. */
static void parse_option(struct proto_lexer *l, struct proto_node *owner)
{
	struct proto_node *option = add(l, owner, PROTO_OPTION);
	struct buf text = { 0 };
	unsigned depth = 0;

	do {
		bool is_custom = lex_take(l, "(");
		const char *name = is_custom ? lex_path(l).data : lex_name(l).data;

		buf_printf(&text, "%s%s%s%s", text.len ? "." : "", is_custom ? "(" : "", name,
			   is_custom ? ")" : "");
		if (is_custom)
			lex_expect(l, ")");
	} while (lex_take(l, "."));
	lex_expect(l, "=");
	buf_put_str(&text, " =");
	if (lex_is(l, "-"))
		copy_token(l, &text, true);
	if (l->token == TOKEN_MARK && !lex_is(l, "{") && !lex_is(l, "["))
		lex_fail(l, "a value");
	do {
		depth += lex_is(l, "{") || lex_is(l, "[");
		depth -= lex_is(l, "}") || lex_is(l, "]");
		copy_token(l, &text, true);
	} while (!l->b->err && (depth || l->token == TOKEN_STRING));
	option->def = proto_take(l->b, &text);
}

/* Parses an empty statement or an option, if one comes next. */
static bool parse_common(struct proto_lexer *l, struct proto_node *owner)
{
	if (!lex_take(l, "option"))
		return lex_take(l, ";");
	parse_option(l, owner);
	lex_expect(l, ";");
	return true;
}

static struct proto_text parse_default(struct proto_lexer *l, const struct proto_node *field)
{
	const struct proto_type_info *type = &proto_types[field->type];
	struct buf text = { 0 };
	struct proto_text bytes;
	__int128 v;

	if (field->type == PB_STRING)
		return lex_string(l);
	if (field->type == PB_BYTES) {
		bytes = lex_string(l);
		proto_put_escaped(&text, bytes.data, bytes.len, false);
	} else if (field->type == PB_DOUBLE || field->type == PB_FLOAT) {
		proto_put_real(&text, lex_real(l), field->type == PB_FLOAT);
	} else if (type->max) {
		v = lex_integer(l, type->min, type->max);
		buf_put_str(&text, v < 0 ? "-" : "");
		plain_put_u64(&text, (uint64_t)(v < 0 ? -v : v));
	} else {
		return lex_name(l);
	}
	return proto_take(l->b, &text);
}

/* Parses the options in brackets. In a field, "default" and "json_name" look like options. */
static void parse_brackets(struct proto_lexer *l, struct proto_node *owner)
{
	bool is_field = owner->kind == PROTO_FIELD || owner->kind == PROTO_EXTENSION;

	if (!lex_take(l, "["))
		return;
	do {
		if (is_field && !owner->def.data && lex_take(l, "default")) {
			lex_expect(l, "=");
			owner->def = parse_default(l, owner);
		} else if (is_field && !owner->json_name.data && lex_take(l, "json_name")) {
			lex_expect(l, "=");
			owner->json_name = lex_string(l);
		} else if (is_field && (lex_is(l, "default") || lex_is(l, "json_name"))) {
			lex_fail(l, "each option only once");
		} else {
			parse_option(l, owner);
		}
	} while (lex_take(l, ","));
	lex_expect(l, "]");
}

static void parse_type(struct proto_lexer *l, struct proto_node *field)
{
	for (int32_t type = PB_DOUBLE; type <= PB_SINT64; type++) {
		if (proto_types[type].name && lex_take(l, proto_types[type].name)) {
			field->type = type;
			return;
		}
	}
	field->type_name = lex_path(l);
}

/* Parses "<KEY, VALUE>" into the message that represents one entry. */
static struct proto_node *parse_map(struct proto_lexer *l, struct proto_node *message)
{
	struct proto_node *entry = add(l, message, PROTO_MESSAGE);

	message->has_map_syntax = true;
	entry->options = (struct proto_text){ "\x38\x01", 2 }; /* map_entry = true */
	for (int32_t number = 1; number <= 2; number++) {
		struct proto_node *field;

		lex_expect(l, number == 1 ? "<" : ",");
		field = add(l, entry, PROTO_FIELD);
		field->name = number == 1 ? (struct proto_text){ "key", 3 }
					  : (struct proto_text){ "value", 5 };
		field->number = number;
		field->label = LABEL_OPTIONAL;
		parse_type(l, field);
	}
	lex_expect(l, ">");
	return entry;
}

/* "map" is also a valid name for a message. */
static bool is_map(const struct proto_lexer *l)
{
	struct proto_lexer ahead = *l;

	return lex_take(&ahead, "map") && lex_is(&ahead, "<");
}

static void parse_label(struct proto_lexer *l, struct proto_node *field)
{
	bool has_label = lex_is(l, "optional") || lex_is(l, "required") || lex_is(l, "repeated");

	field->label = lex_is(l, "repeated")   ? LABEL_REPEATED
		       : lex_is(l, "required") ? LABEL_REQUIRED
					       : LABEL_OPTIONAL;
	field->is_optional3 = l->file->is_proto3 && lex_is(l, "optional");
	if (has_label && field->oneof)
		lex_fail(l, "a type, because a field in a oneof has no label");
	if (has_label)
		lex_next(l);
	else if (!l->file->is_proto3 && !field->oneof && !is_map(l))
		lex_fail(l, "\"optional\", \"required\" or \"repeated\" in proto2");
	if (is_map(l) && (has_label || field->oneof || field->kind == PROTO_EXTENSION))
		lex_fail(l, "another type, because a map cannot have a label or be in a oneof or "
			    "an extension");
}

static void parse_field(struct proto_lexer *l, struct proto_node *field)
{
	struct proto_node *type = NULL;
	struct buf name = { 0 };

	parse_label(l, field);
	if (is_map(l)) {
		lex_next(l);
		type = parse_map(l, field->parent);
		field->label = LABEL_REPEATED;
	} else if (lex_take(l, "group")) {
		type = add(l, field->parent, PROTO_MESSAGE);
		field->type = PB_GROUP;
	} else {
		parse_type(l, field);
	}
	field->name = lex_name(l);
	if (type && field->type == PB_GROUP) {
		field->type_name = type->name = field->name;
		for (size_t i = 0; i < type->name.len; i++)
			buf_put_u8(&name, (uint8_t)tolower((uint8_t)type->name.data[i]));
		field->name = proto_take(l->b, &name);
	} else if (type) {
		proto_put_camel(&name, field->name.data, true);
		buf_put_str(&name, "Entry");
		field->type_name = type->name = proto_take(l->b, &name);
	}
	lex_expect(l, "=");
	field->number = (int32_t)lex_integer(l, 1, PROTO_NUMBER_MAX);
	parse_brackets(l, field);
	if (type && field->type == PB_GROUP)
		parse_body(l, type);
	else
		lex_expect(l, ";");
}

static void parse_ranges(struct proto_lexer *l, struct proto_node *owner, enum proto_kind kind)
{
	bool is_enum = owner->kind == PROTO_ENUM;
	int32_t min = is_enum ? INT32_MIN : 1, max = is_enum ? INT32_MAX : PROTO_NUMBER_MAX;
	bool has_names = kind == PROTO_RESERVED_RANGE && l->token == TOKEN_STRING;
	struct proto_node *n;

	do {
		n = add(l, owner, has_names ? PROTO_RESERVED_NAME : kind);
		if (has_names) {
			n->name = lex_string(l);
			continue;
		}
		n->end = n->number = (int32_t)lex_integer(l, min, max);
		if (lex_take(l, "to"))
			n->end = lex_take(l, "max") ? max : (int32_t)lex_integer(l, min, max);
		n->end += !is_enum;
	} while (lex_take(l, ","));
	if (kind == PROTO_EXTENSION_RANGE)
		parse_brackets(l, n);
	lex_expect(l, ";");
}

static void parse_enum(struct proto_lexer *l, struct proto_node *n)
{
	n->name = lex_name(l);
	lex_expect(l, "{");
	while (lex_until(l, "}")) {
		struct proto_node *symbol;

		if (parse_common(l, n))
			continue;
		if (lex_take(l, "reserved")) {
			parse_ranges(l, n, PROTO_RESERVED_RANGE);
			continue;
		}
		symbol = add(l, n, PROTO_SYMBOL);
		symbol->name = lex_name(l);
		lex_expect(l, "=");
		symbol->number = (int32_t)lex_integer(l, INT32_MIN, INT32_MAX);
		parse_brackets(l, symbol);
		lex_expect(l, ";");
	}
}

static void parse_extend(struct proto_lexer *l, struct proto_node *parent)
{
	struct proto_text extendee = lex_path(l);

	lex_expect(l, "{");
	while (lex_until(l, "}")) {
		struct proto_node *field;

		if (lex_take(l, ";"))
			continue;
		field = add(l, parent, PROTO_EXTENSION);
		field->extendee = extendee;
		parse_field(l, field);
	}
}

/* Parses a definition that a file and a message can both contain, if one comes next. */
static bool parse_definition(struct proto_lexer *l, struct proto_node *parent)
{
	struct proto_node *message;

	if (lex_take(l, "message")) {
		message = add(l, parent, PROTO_MESSAGE);
		message->name = lex_name(l);
		parse_body(l, message);
	} else if (lex_take(l, "enum")) {
		parse_enum(l, add(l, parent, PROTO_ENUM));
	} else if (lex_take(l, "extend")) {
		parse_extend(l, parent);
	} else {
		return parse_common(l, parent);
	}
	return true;
}

static void parse_oneof(struct proto_lexer *l, struct proto_node *message, int32_t number)
{
	struct proto_node *oneof = add(l, message, PROTO_ONEOF), *field;

	oneof->name = lex_name(l);
	lex_expect(l, "{");
	while (lex_until(l, "}")) {
		if (parse_common(l, oneof))
			continue;
		field = add(l, message, PROTO_FIELD);
		field->oneof = number;
		parse_field(l, field);
	}
}

static void parse_body(struct proto_lexer *l, struct proto_node *message)
{
	int32_t oneof_cnt = 0;
	unsigned depth = 0;

	for (const struct proto_node *n = message; !l->b->err && n->parent; n = n->parent)
		if (++depth > PROTO_NESTING_MAX)
			proto_fail(l->b, message, "messages are nested deeper than %u",
				   PROTO_NESTING_MAX);
	lex_expect(l, "{");
	while (lex_until(l, "}")) {
		if (lex_take(l, "oneof"))
			parse_oneof(l, message, ++oneof_cnt);
		else if (lex_take(l, "reserved"))
			parse_ranges(l, message, PROTO_RESERVED_RANGE);
		else if (lex_take(l, "extensions"))
			parse_ranges(l, message, PROTO_EXTENSION_RANGE);
		else if (!parse_definition(l, message))
			parse_field(l, add(l, message, PROTO_FIELD));
	}
	/* Each optional field of proto3 gets a oneof of its own. The linker names it. */
	for (struct proto_node *n = message->first; n && !l->b->err; n = n->next) {
		if (n->kind == PROTO_FIELD && n->is_optional3) {
			n->oneof = ++oneof_cnt;
			proto_add(l->b, message, PROTO_ONEOF, n->pos)->target = n;
		}
	}
}

static struct proto_text parse_argument(struct proto_lexer *l, int32_t *ret_is_stream)
{
	struct proto_text type;

	lex_expect(l, "(");
	*ret_is_stream = lex_take(l, "stream");
	type = lex_path(l);
	lex_expect(l, ")");
	return type;
}

static void parse_service(struct proto_lexer *l, struct proto_node *service)
{
	service->name = lex_name(l);
	lex_expect(l, "{");
	while (lex_until(l, "}")) {
		struct proto_node *method;

		if (parse_common(l, service))
			continue;
		lex_expect(l, "rpc");
		method = add(l, service, PROTO_METHOD);
		method->name = lex_name(l);
		method->extendee = parse_argument(l, &method->streams_in);
		lex_expect(l, "returns");
		method->type_name = parse_argument(l, &method->streams_out);
		if (lex_take(l, ";"))
			continue;
		lex_expect(l, "{");
		while (lex_until(l, "}"))
			if (!parse_common(l, method))
				lex_fail(l, "an option");
	}
}

static void parse_import(struct proto_lexer *l, struct proto_node *root, int32_t idx)
{
	struct proto_node *import = add(l, root, PROTO_IMPORT);

	if (lex_take(l, "public"))
		add(l, root, PROTO_PUBLIC)->number = idx;
	else if (lex_take(l, "weak"))
		add(l, root, PROTO_WEAK)->number = idx;
	import->name = lex_string(l);
	lex_expect(l, ";");
}

void proto_parse(struct proto_build *b, struct proto_file *file)
{
	struct proto_lexer lexer = { .b = b, .file = file }, *l = &lexer;
	struct proto_node *root = file->root;
	int32_t import_cnt = 0;

	lex_next(l);
	if (l->token == TOKEN_END)
		lex_fail(l, "a definition");
	root->pos = l->pos;
	if (lex_is(l, "edition"))
		proto_fail(b, root, "editions are not supported; use proto2 or proto3");
	if (lex_take(l, "syntax")) {
		lex_expect(l, "=");
		root->def = lex_string(l);
		file->is_proto3 = !strcmp(root->def.data, "proto3");
		lex_expect(l, ";");
	}
	while (l->token != TOKEN_END && !b->err) {
		if (!root->type_name.data && lex_take(l, "package")) {
			root->type_name = lex_path(l);
			lex_expect(l, ";");
		} else if (lex_take(l, "import")) {
			parse_import(l, root, import_cnt++);
		} else if (lex_take(l, "service")) {
			parse_service(l, add(l, root, PROTO_SERVICE));
		} else if (!parse_definition(l, root)) {
			lex_fail(l, "a definition such as \"message\"");
		}
	}
}
