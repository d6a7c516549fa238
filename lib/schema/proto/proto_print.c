/*
 * Writes a Protobuf schema as text. The result depends only on the descriptor, so it also serves as
 * the canonical form.
 *
 * Message indexes count nested messages, including the ones that maps and groups define. Each map
 * and group is therefore written after the messages that precede its type, and before the others.
 */
#include "lib/schema/proto/proto_impl.h"

#include <errno.h>

struct printer {
	const struct proto *p;
	struct buf *out;
	unsigned depth;
	uint64_t steps; /* for decoding options */
};

/* The body of a file or a message that is being written. */
struct body {
	const struct proto_node *n;
	struct buf is_inline; /* one byte for each nested message: its field defines it */
	uint32_t done;	      /* nested messages before this index are written */
};

/* How options are joined: as statements, in brackets, or as the fields of a message. */
enum style { AS_STATEMENTS, IN_BRACKETS, IN_BRACES };

static void put_body(struct printer *w, const struct proto_node *n);

static void start_line(struct printer *w, const char *text)
{
	buf_printf(w->out, "%*s%s", 2 * (int)w->depth, "", text);
}

static void put_string(struct printer *w, const void *data, size_t len)
{
	buf_put_str(w->out, "\"");
	if (len)
		proto_put_escaped(w->out, data, len, true);
	buf_put_str(w->out, "\"");
}

/* ---- Options ---- */

static void start_option(struct printer *w, enum style style, unsigned *cnt)
{
	if (style == AS_STATEMENTS)
		start_line(w, "option ");
	else
		buf_put_str(w->out, style == IN_BRACES ? " " : *cnt ? ", " : " [");
	++*cnt;
}

static void put_scalar(struct printer *w, const struct proto_node *field, struct proto_record one)
{
	const struct proto_node *symbol =
		field->type == PB_ENUM ? proto_find_number(field->target, (int32_t)one.value)
				       : NULL;
	__int128 v = proto_get_integer(field, one.value);

	if (one.wire == WIRE_LEN)
		put_string(w, one.data, one.value);
	else if (symbol)
		buf_put_str(w->out, symbol->name.data);
	else if (field->type == PB_BOOL)
		buf_put_str(w->out, v ? "true" : "false");
	else if (proto_types[field->type].max)
		buf_printf(w->out, "%s%llu", v < 0 ? "-" : "",
			   (unsigned long long)(v < 0 ? -v : v));
	else
		proto_put_real(w->out, proto_get_real(field, one.value), field->type == PB_FLOAT);
}

static void put_encoded(struct printer *w, struct proto_reader *r, const struct proto_node *type,
			struct proto_record from, enum style style, unsigned *cnt)
{
	struct proto_frame f;

	if (r->depth > PROTO_NESTING_MAX || !reader_enter(r, type, from, &f))
		return;
	for (uint32_t i = 0; i < type->member_cnt && !r->why; i++) {
		const struct proto_node *field = type->by_number[i];
		struct proto_values v = { .next = reader_first(r, &f, field) };
		const char *name =
			(field->type == PB_GROUP && style == IN_BRACES ? field->target : field)
				->name.data;
		struct proto_record one;

		while (!r->why && steps_take(&r->steps, v.next || v.p ? PROTO_NAME_MAX / 8 : 0) &&
		       reader_next(r, field, &v, &one)) {
			/* protoc drops a zero without presence when it serializes an option. */
			if (!one.value && field->label == LABEL_OPTIONAL &&
			    !proto_has_presence(field))
				continue;
			start_option(w, style, cnt);
			if (field->extended)
				buf_printf(w->out, style == IN_BRACES ? "[%s]" : "(%s)",
					   field->full_name + 1);
			else
				buf_put_str(w->out, name);
			buf_put_str(w->out, style == IN_BRACES ? ": " : " = ");
			if (proto_is_message(field)) {
				buf_put_str(w->out, "{");
				put_encoded(w, r, field->target, one, IN_BRACES, cnt);
				buf_put_str(w->out, " }");
			} else {
				put_scalar(w, field, one);
			}
			buf_put_str(w->out, style == AS_STATEMENTS ? ";\n" : "");
		}
	}
	reader_leave(r, &f);
}

/* `cnt` options are already in the brackets. Encoded options that cannot be read are left out. */
static void put_options(struct printer *w, const struct proto_node *n, enum style style,
			unsigned cnt)
{
	const struct proto_node *type = n->options.len ? proto_options_type(w->p, n) : NULL;
	struct proto_record from = { .data = (const uint8_t *)n->options.data,
				     .value = n->options.len };
	struct proto_reader r = { .steps = w->steps };
	char ignored[SENTENCE_MAX];

	if (type)
		put_encoded(w, &r, type, from, style, &cnt);
	else if (n->is_map_entry)
		start_line(w, "option map_entry = true;\n");
	w->steps = r.steps;
	if (reader_finish(&r, ignored) == -ENOMEM)
		w->out->err = -ENOMEM;
	PROTO_EACH(option, n) {
		if (option->kind != PROTO_OPTION || !option->def.data)
			continue;
		start_option(w, style, &cnt);
		buf_put(w->out, option->def.data, option->def.len);
		buf_put_str(w->out, style == AS_STATEMENTS ? ";\n" : "");
	}
	buf_put_str(w->out, style == IN_BRACKETS && cnt ? "]" : "");
}

/* ---- Definitions ---- */

static void open_block(struct printer *w, const char *keyword, const char *name)
{
	start_line(w, keyword);
	buf_printf(w->out, " %s {\n", name);
	w->depth++;
}

static void close_block(struct printer *w)
{
	w->depth--;
	start_line(w, "}\n");
}

/* Whether the field is written as a map or a group, which defines its type. */
static bool defines_type(const struct proto_node *field)
{
	struct buf name = { 0 };
	bool is_entry;

	if (!proto_is_map(field) || field->extended || field->target->parent != field->parent)
		return field->type == PB_GROUP;
	proto_put_camel(&name, field->name.data, true);
	buf_put(&name, "Entry", 6);
	is_entry = !buf_err(&name) && !strcmp((char *)name.data, field->target->name.data);
	buf_fini(&name);
	return is_entry;
}

/* Writes the nested messages before index `end` that are not written yet. */
static void put_messages(struct printer *w, struct body *b, uint32_t end)
{
	for (; b->done < end; b->done++) {
		if (b->is_inline.data[b->done])
			continue;
		open_block(w, "message", b->n->messages[b->done]->name.data);
		put_body(w, b->n->messages[b->done]);
		close_block(w);
	}
}

static void put_messages_before(struct printer *w, struct body *b, const struct proto_node *field)
{
	if (defines_type(field))
		put_messages(w, b, field->target->idx);
}

static const char *type_of(const struct proto_node *field)
{
	return field->target ? field->target->full_name : proto_types[field->type].name;
}

static void put_field(struct printer *w, const struct proto_node *n)
{
	static const char *const labels[] = { "", "optional ", "required ", "repeated " };
	bool is_map = n->type != PB_GROUP && defines_type(n);
	bool is_bare =
		n->label == LABEL_OPTIONAL && !n->is_optional3 && (n->oneof || n->file->is_proto3);
	unsigned cnt = 0;

	start_line(w, labels[is_map || is_bare ? 0 : n->label]);
	if (is_map)
		buf_printf(w->out, "map<%s, %s> %s", type_of(n->target->members[0]),
			   type_of(n->target->members[1]), n->name.data);
	else if (n->type == PB_GROUP)
		buf_printf(w->out, "group %s", n->target->name.data);
	else
		buf_printf(w->out, "%s %s", type_of(n), n->name.data);
	buf_printf(w->out, " = %d", n->number);
	if (n->def.data) {
		start_option(w, IN_BRACKETS, &cnt);
		buf_put_str(w->out, "default = ");
		if (n->type == PB_STRING)
			put_string(w, n->def.data, n->def.len);
		else
			buf_printf(w->out, n->type == PB_BYTES ? "\"%s\"" : "%s", n->def.data);
	}
	if (n->json_name.data) {
		start_option(w, IN_BRACKETS, &cnt);
		buf_put_str(w->out, "json_name = ");
		put_string(w, n->json_name.data, n->json_name.len);
	}
	put_options(w, n, IN_BRACKETS, cnt);
	buf_put_str(w->out, n->type == PB_GROUP ? " {\n" : ";\n");
	if (n->type == PB_GROUP) {
		w->depth++;
		put_body(w, n->target);
		close_block(w);
	}
}

static void put_fields(struct printer *w, struct body *b)
{
	struct proto_node *const *v = b->n->members;

	for (uint32_t i = 0; i < b->n->member_cnt && !v[i]->extended;) {
		const struct proto_node *oneof =
			v[i]->oneof && !v[i]->is_optional3 ? b->n->oneofs[v[i]->oneof - 1] : NULL;
		uint32_t end = i + (oneof ? oneof->member_cnt : 1);

		for (uint32_t k = i; k < end; k++)
			put_messages_before(w, b, v[k]);
		if (oneof) {
			open_block(w, "oneof", oneof->name.data);
			put_options(w, oneof, AS_STATEMENTS, 0);
		}
		for (; i < end; i++)
			put_field(w, v[i]);
		if (oneof)
			close_block(w);
	}
}

static void put_range(struct printer *w, const struct proto_node *n)
{
	bool is_enum = n->parent->kind == PROTO_ENUM;
	int32_t last = n->end - !is_enum;

	start_line(w, n->kind == PROTO_EXTENSION_RANGE ? "extensions " : "reserved ");
	buf_printf(w->out, "%d", n->number);
	if (last != n->number && last >= (is_enum ? INT32_MAX : PROTO_NUMBER_MAX))
		buf_put_str(w->out, " to max");
	else if (last != n->number)
		buf_printf(w->out, " to %d", last);
	put_options(w, n, IN_BRACKETS, 0);
	buf_put_str(w->out, ";\n");
}

static void put_method(struct printer *w, const struct proto_node *n)
{
	start_line(w, "rpc ");
	buf_printf(w->out, "%s(%s%s) returns (%s%s) {\n", n->name.data,
		   n->streams_in ? "stream " : "", n->extendee.data,
		   n->streams_out ? "stream " : "", n->type_name.data);
	w->depth++;
	put_options(w, n, AS_STATEMENTS, 0);
	close_block(w);
}

static void put_child(struct printer *w, struct body *b, const struct proto_node *n)
{
	if (n->kind == PROTO_EXTENSION) {
		put_messages_before(w, b, n);
		open_block(w, "extend", n->extendee.data);
		put_field(w, n);
		close_block(w);
	} else if (n->kind == PROTO_ENUM || n->kind == PROTO_SERVICE) {
		open_block(w, n->kind == PROTO_ENUM ? "enum" : "service", n->name.data);
		put_body(w, n);
		close_block(w);
	} else if (n->kind == PROTO_SYMBOL) {
		start_line(w, n->name.data);
		buf_printf(w->out, " = %d", n->number);
		put_options(w, n, IN_BRACKETS, 0);
		buf_put_str(w->out, ";\n");
	} else if (n->kind == PROTO_RESERVED_NAME) {
		start_line(w, "reserved ");
		put_string(w, n->name.data, n->name.len);
		buf_put_str(w->out, ";\n");
	} else if (n->kind == PROTO_METHOD) {
		put_method(w, n);
	} else {
		put_range(w, n);
	}
}

static void put_kind(struct printer *w, struct body *b, enum proto_kind kind)
{
	PROTO_EACH(child, b->n)
		if (child->kind == kind)
			put_child(w, b, child);
}

static void put_body(struct printer *w, const struct proto_node *n)
{
	static const enum proto_kind rest[] = { PROTO_SYMBOL,	       PROTO_ENUM,
						PROTO_SERVICE,	       PROTO_METHOD,
						PROTO_EXTENSION_RANGE, PROTO_RESERVED_RANGE,
						PROTO_RESERVED_NAME };
	struct body b = { .n = n };

	buf_put_zero(&b.is_inline, n->message_cnt + 1);
	if (buf_err(&b.is_inline)) {
		w->out->err = -ENOMEM;
		return;
	}
	PROTO_EACH(child, n)
		if ((child->kind == PROTO_FIELD || child->kind == PROTO_EXTENSION) &&
		    defines_type(child))
			b.is_inline.data[child->target->idx] = 1;
	put_options(w, n, AS_STATEMENTS, 0);
	if (n->kind == PROTO_MESSAGE)
		put_fields(w, &b);
	put_kind(w, &b, PROTO_EXTENSION);
	put_messages(w, &b, n->message_cnt);
	for (unsigned i = 0; i < ARRAY_CNT(rest); i++)
		put_kind(w, &b, rest[i]);
	buf_fini(&b.is_inline);
}

void proto_put_text(const struct proto *p, struct buf *out)
{
	struct printer w = { .p = p, .out = out, .steps = 4ULL * STEPS_TO_COMPILE };
	const struct proto_node *root = p->file->root;

	buf_printf(out, "syntax = \"proto%d\";\n", p->file->is_proto3 ? 3 : 2);
	if (root->type_name.len)
		buf_printf(out, "package %s;\n", root->type_name.data);
	for (uint32_t i = 0; i < root->member_cnt; i++) {
		const struct proto_node *import = root->members[i];

		buf_put_str(out, import->label == PROTO_PUBLIC ? "import public "
				 : import->label == PROTO_WEAK ? "import weak "
							       : "import ");
		put_string(&w, import->name.data, import->name.len);
		buf_put_str(out, ";\n");
	}
	buf_put_str(out, "\n");
	put_body(&w, root);
}
