/* Reads and writes FileDescriptorProto. One table describes both directions. */
#include "lib/schema/proto/proto_impl.h"

#include "lib/record/base64.h"

#include <errno.h>

enum storage {
	AS_TEXT,
	AS_NUMBER, /* always written */
	AS_FLAG,   /* written unless it is 0 */
	AS_INDEX,  /* stored plus one */
	AS_CHILD,
	AS_NAMED_CHILD,	   /* a string that becomes the name of a child */
	AS_NUMBERED_CHILD, /* an integer that becomes the number of a child */
};

#define AT(member) offsetof(struct proto_node, member)
#define KIND(kind) (1U << (kind))
#define FIELDS (KIND(PROTO_FIELD) | KIND(PROTO_EXTENSION))
#define RANGES (KIND(PROTO_EXTENSION_RANGE) | KIND(PROTO_RESERVED_RANGE))

/* The rows of each kind are sorted by number, which is the order that protoc writes. */
static const struct row {
	unsigned kinds;
	uint32_t number;
	enum storage storage;
	size_t place; /* an offset in the node, or the kind of a child */
} rows[] = {
	{ ~RANGES, 1, AS_TEXT, AT(name) },
	{ KIND(PROTO_FILE), 2, AS_TEXT, AT(type_name) },
	{ KIND(PROTO_FILE), 3, AS_NAMED_CHILD, PROTO_IMPORT },
	{ KIND(PROTO_FILE), 4, AS_CHILD, PROTO_MESSAGE },
	{ KIND(PROTO_FILE), 5, AS_CHILD, PROTO_ENUM },
	{ KIND(PROTO_FILE), 6, AS_CHILD, PROTO_SERVICE },
	{ KIND(PROTO_FILE), 7, AS_CHILD, PROTO_EXTENSION },
	{ KIND(PROTO_FILE), 8, AS_TEXT, AT(options) },
	{ KIND(PROTO_FILE), 10, AS_NUMBERED_CHILD, PROTO_PUBLIC },
	{ KIND(PROTO_FILE), 11, AS_NUMBERED_CHILD, PROTO_WEAK },
	{ KIND(PROTO_FILE), 12, AS_TEXT, AT(def) },
	{ KIND(PROTO_MESSAGE), 2, AS_CHILD, PROTO_FIELD },
	{ KIND(PROTO_MESSAGE), 3, AS_CHILD, PROTO_MESSAGE },
	{ KIND(PROTO_MESSAGE), 4, AS_CHILD, PROTO_ENUM },
	{ KIND(PROTO_MESSAGE), 5, AS_CHILD, PROTO_EXTENSION_RANGE },
	{ KIND(PROTO_MESSAGE), 6, AS_CHILD, PROTO_EXTENSION },
	{ KIND(PROTO_MESSAGE), 7, AS_TEXT, AT(options) },
	{ KIND(PROTO_MESSAGE), 8, AS_CHILD, PROTO_ONEOF },
	{ KIND(PROTO_MESSAGE), 9, AS_CHILD, PROTO_RESERVED_RANGE },
	{ KIND(PROTO_MESSAGE), 10, AS_NAMED_CHILD, PROTO_RESERVED_NAME },
	{ KIND(PROTO_EXTENSION) | KIND(PROTO_METHOD), 2, AS_TEXT, AT(extendee) },
	{ FIELDS, 3, AS_NUMBER, AT(number) },
	{ FIELDS, 4, AS_FLAG, AT(label) },
	{ FIELDS, 5, AS_FLAG, AT(type) },
	{ FIELDS, 6, AS_TEXT, AT(type_name) },
	{ FIELDS, 7, AS_TEXT, AT(def) },
	{ FIELDS, 8, AS_TEXT, AT(options) },
	{ KIND(PROTO_FIELD), 9, AS_INDEX, AT(oneof) },
	{ FIELDS, 10, AS_TEXT, AT(json_name) },
	{ FIELDS, 17, AS_FLAG, AT(is_optional3) },
	{ KIND(PROTO_ONEOF), 2, AS_TEXT, AT(options) },
	{ KIND(PROTO_ENUM), 2, AS_CHILD, PROTO_SYMBOL },
	{ KIND(PROTO_SYMBOL), 2, AS_NUMBER, AT(number) },
	{ KIND(PROTO_SERVICE), 2, AS_CHILD, PROTO_METHOD },
	{ RANGES, 1, AS_NUMBER, AT(number) },
	{ RANGES, 2, AS_NUMBER, AT(end) },
	{ KIND(PROTO_ENUM) | KIND(PROTO_SYMBOL) | KIND(PROTO_SERVICE) | KIND(PROTO_EXTENSION_RANGE),
	  3, AS_TEXT, AT(options) },
	{ KIND(PROTO_ENUM), 4, AS_CHILD, PROTO_RESERVED_RANGE },
	{ KIND(PROTO_ENUM), 5, AS_NAMED_CHILD, PROTO_RESERVED_NAME },
	{ KIND(PROTO_METHOD), 3, AS_TEXT, AT(type_name) },
	{ KIND(PROTO_METHOD), 4, AS_TEXT, AT(options) },
	{ KIND(PROTO_METHOD), 5, AS_FLAG, AT(streams_in) },
	{ KIND(PROTO_METHOD), 6, AS_FLAG, AT(streams_out) },
};

bool proto_is_base64(const char *text, size_t len)
{
	static const char digits[] =
		"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=\r\n";
	size_t start = strspn(text, " \t\r\n"), end = start + strspn(text + start, digits);

	/* The first digit encodes the tag of a low field number. No keyword starts with one. */
	return text[start] >= 'A' && text[start] <= 'Z' &&
	       end + strspn(text + end, " \t\r\n") == len;
}

static void read_node(struct proto_build *b, struct proto_node *n, const uint8_t *p, size_t len,
		      unsigned depth);

static void read_row(struct proto_build *b, struct proto_node *n, const struct row *row,
		     const struct proto_record *record, unsigned depth)
{
	bool is_len = row->storage == AS_TEXT || row->storage == AS_CHILD ||
		      row->storage == AS_NAMED_CHILD;
	void *place = (char *)n + row->place;

	if (record->wire != (is_len ? WIRE_LEN : WIRE_VARINT)) {
		proto_fail(b, n, "is not a valid FileDescriptorProto");
		return;
	}
	if (row->storage >= AS_CHILD)
		n = proto_add(b, n, (enum proto_kind)row->place, 0);
	if (row->storage == AS_CHILD)
		read_node(b, n, record->data, record->value, depth + 1);
	else if (row->storage == AS_NAMED_CHILD)
		n->name = proto_copy(b, record->data, record->value);
	else if (row->storage == AS_NUMBERED_CHILD)
		n->number = (int32_t)record->value;
	else if (row->storage == AS_TEXT)
		*(struct proto_text *)place = proto_copy(b, record->data, record->value);
	else
		*(int32_t *)place = (int32_t)(record->value + (row->storage == AS_INDEX));
}

static void read_node(struct proto_build *b, struct proto_node *n, const uint8_t *p, size_t len,
		      unsigned depth)
{
	const uint8_t *end = p + len;
	struct proto_record record;

	if (n->kind == PROTO_MESSAGE && depth > PROTO_NESTING_MAX)
		proto_fail(b, n, "messages are nested deeper than %u", PROTO_NESTING_MAX);
	while (p < end && !b->err) {
		if (!proto_get_record(&p, end, &b->steps, &record)) {
			proto_fail(b, n, "is not a valid FileDescriptorProto");
			return;
		}
		for (const struct row *row = rows; row < rows + ARRAY_CNT(rows); row++) {
			if (row->number == record.number && row->kinds & KIND(n->kind)) {
				read_row(b, n, row, &record, depth);
				break;
			}
		}
	}
}

void proto_read_descriptor(struct proto_build *b, struct proto_file *file)
{
	struct buf digits = { 0 }, bytes = { 0 };
	struct proto_node *root = file->root;

	for (size_t i = 0; i < file->len; i++)
		if (file->text[i] > ' ')
			plain_put(&digits, file->text + i, 1);
	if (!base64_get(&bytes, digits.data, digits.len))
		proto_fail(b, root, "is not valid base64");
	if (buf_err(&digits) || buf_err(&bytes))
		b->err = -ENOMEM;
	if (!b->err)
		read_node(b, root, bytes.data, bytes.len, 0);
	file->is_proto3 = root->def.data && !strcmp(root->def.data, "proto3");
	buf_fini(&digits);
	buf_fini(&bytes);
}

static void put_node(struct buf *out, const struct proto_node *n);

static void put_number(struct buf *out, const struct row *row, int64_t v)
{
	proto_put_tag(out, (int32_t)row->number, WIRE_VARINT);
	varint_put(out, (uint64_t)v);
}

static void put_text(struct buf *out, const struct row *row, const struct proto_text *text)
{
	if (!text->data)
		return;
	proto_put_tag(out, (int32_t)row->number, WIRE_LEN);
	proto_put_bytes(out, text->data, text->len);
}

static void put_children(struct buf *out, const struct row *row, const struct proto_node *n)
{
	PROTO_EACH(child, n) {
		size_t mark;

		if (child->kind != row->place)
			continue;
		if (row->storage == AS_NAMED_CHILD) {
			put_text(out, row, &child->name);
		} else if (row->storage == AS_NUMBERED_CHILD) {
			put_number(out, row, child->number);
		} else {
			mark = proto_begin(out, (int32_t)row->number, false);
			put_node(out, child);
			proto_end(out, (int32_t)row->number, false, mark);
		}
	}
}

static void put_node(struct buf *out, const struct proto_node *n)
{
	for (const struct row *row = rows; row < rows + ARRAY_CNT(rows); row++) {
		const void *place = (const char *)n + row->place;

		if (!(row->kinds & KIND(n->kind)))
			continue;
		if (row->storage >= AS_CHILD)
			put_children(out, row, n);
		else if (row->storage == AS_TEXT)
			put_text(out, row, place);
		else if (row->storage == AS_NUMBER || *(const int32_t *)place)
			put_number(out, row, *(const int32_t *)place - (row->storage == AS_INDEX));
	}
}

void proto_put_descriptor(const struct proto *p, struct buf *out)
{
	struct buf bytes = { 0 };

	put_node(&bytes, p->file->root);
	if (buf_err(&bytes))
		out->err = -ENOMEM;
	else
		base64_put(out, bytes.data, bytes.len);
	buf_fini(&bytes);
}
