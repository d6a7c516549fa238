/* Loads a Protobuf schema and its imports, and owns their memory. */
#include "lib/schema/proto/proto_impl.h"

#include "lib/base/array.h"

#include <ctype.h>
#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>

#define BLOCK_LEN 8192U

struct proto_block {
	struct proto_block *next;
	size_t len, cap;
	uint64_t data[];
};

const struct proto_type_info proto_types[] = {
	[PB_DOUBLE] = { "double", WIRE_64, PB_DOUBLE, 0, 0 },
	[PB_FLOAT] = { "float", WIRE_32, PB_FLOAT, 0, 0 },
	[PB_INT64] = { "int64", WIRE_VARINT, PB_INT64, INT64_MIN, INT64_MAX },
	[PB_UINT64] = { "uint64", WIRE_VARINT, PB_INT64, 0, UINT64_MAX },
	[PB_INT32] = { "int32", WIRE_VARINT, PB_INT64, INT32_MIN, INT32_MAX },
	[PB_FIXED64] = { "fixed64", WIRE_64, PB_FIXED64, 0, UINT64_MAX },
	[PB_FIXED32] = { "fixed32", WIRE_32, PB_FIXED32, 0, UINT32_MAX },
	[PB_BOOL] = { "bool", WIRE_VARINT, PB_INT64, 0, 0 },
	[PB_STRING] = { "string", WIRE_LEN, PB_BYTES, 0, 0 },
	[PB_GROUP] = { NULL, WIRE_GROUP, PB_GROUP, 0, 0 },
	[PB_MESSAGE] = { NULL, WIRE_LEN, PB_MESSAGE, 0, 0 },
	[PB_BYTES] = { "bytes", WIRE_LEN, PB_BYTES, 0, 0 },
	[PB_UINT32] = { "uint32", WIRE_VARINT, PB_INT64, 0, UINT32_MAX },
	[PB_ENUM] = { NULL, WIRE_VARINT, PB_INT64, INT32_MIN, INT32_MAX },
	[PB_SFIXED32] = { "sfixed32", WIRE_32, PB_FIXED32, INT32_MIN, INT32_MAX },
	[PB_SFIXED64] = { "sfixed64", WIRE_64, PB_FIXED64, INT64_MIN, INT64_MAX },
	[PB_SINT32] = { "sint32", WIRE_VARINT, PB_SINT64, INT32_MIN, INT32_MAX },
	[PB_SINT64] = { "sint64", WIRE_VARINT, PB_SINT64, INT64_MIN, INT64_MAX },
};

void *proto_alloc(struct proto_build *b, size_t size)
{
	struct proto_block *block = b->p->blocks;

	size = (size + 7) / 8 * 8;
	if (!block || block->cap - block->len < size) {
		block = calloc(1, sizeof(*block) + MAX(size, (size_t)BLOCK_LEN));
		if (!block) {
			b->err = -ENOMEM;
			return NULL;
		}
		block->cap = MAX(size, (size_t)BLOCK_LEN);
		block->next = b->p->blocks;
		b->p->blocks = block;
	}
	block->len += size;
	return (char *)block->data + block->len - size;
}

struct proto_text proto_copy(struct proto_build *b, const void *data, size_t len)
{
	char *copy = len ? proto_alloc(b, len + 1) : NULL;

	if (!copy)
		return (struct proto_text){ "", 0 };
	memcpy(copy, data, len);
	return (struct proto_text){ copy, len };
}

struct proto_text proto_take(struct proto_build *b, struct buf *text)
{
	struct proto_text copy = proto_copy(b, text->data, text->len);

	if (buf_err(text))
		b->err = -ENOMEM;
	buf_fini(text);
	return copy;
}

struct proto_node *proto_add(struct proto_build *b, struct proto_node *parent, enum proto_kind kind,
			     uint32_t pos)
{
	struct proto_node *n = b->err ? NULL : proto_alloc(b, sizeof(*n));
	struct proto_node fresh = {
		.kind = kind, .pos = pos, .parent = parent, .file = parent->file, .name = { "", 0 }
	};

	if (!n) {
		b->spare = fresh;
		return &b->spare;
	}
	*n = fresh;
	*(parent->last ? &parent->last->next : &parent->first) = n;
	parent->last = n;
	if (++b->node_cnt > PROTO_NODE_MAX)
		proto_fail(b, n, "exceeds the limit of %u definitions", PROTO_NODE_MAX);
	return n;
}

bool proto_fail(struct proto_build *b, const struct proto_node *n, const char *fmt, ...)
{
	const struct proto_file *file = n->file;
	char what[SENTENCE_MAX], who[96] = "schema", where[TEXT_POSITION_LEN] = "the descriptor";
	va_list ap;

	if (b->err)
		return false;
	va_start(ap, fmt);
	vsnprintf(what, sizeof(what), fmt, ap);
	va_end(ap);
	if (file != b->p->file)
		snprintf(who, sizeof(who), "reference \"%.64s\"", file->name);
	if (!file->is_descriptor)
		text_position(file->text, n->pos, where);
	b->err = sentence_refuse(b->message, "%s: %s: %s", who, where, what);
	return false;
}

void proto_put_camel(struct buf *out, const char *name, bool is_capital)
{
	for (; *name; is_capital = *name++ == '_')
		if (*name != '_')
			buf_put_u8(out, (uint8_t)(is_capital ? toupper((uint8_t)*name) : *name));
}

const struct proto_node *proto_find_number(const struct proto_node *type, int64_t number)
{
	struct proto_node **v = type->by_number;
	uint32_t low, high = type->member_cnt;

	/* Most fields are numbered from 1 without gaps. */
	if (type->kind == PROTO_MESSAGE && number > 0 && number <= high &&
	    v[number - 1]->number == number)
		return v[number - 1];
	low = ARRAY_SEARCH(i, 0, high, v[i]->number < number);
	return low < type->member_cnt && v[low]->number == number ? v[low] : NULL;
}

static struct proto_file *load(struct proto_build *b, const char *name, const char *text,
			       size_t len)
{
	struct proto_file *file = proto_alloc(b, sizeof(*file)), **link = &b->p->file;
	struct proto_node *root = proto_alloc(b, sizeof(*root));

	if (!file || !root)
		return NULL;
	*file = (struct proto_file){ .name = name, .text = text, .len = len, .root = root };
	*root = (struct proto_node){ .kind = PROTO_FILE, .file = file, .name = { "default", 7 } };
	while (*link)
		link = &(*link)->next;
	*link = file;
	b->p->len += len;
	file->is_descriptor = proto_is_base64(text, len);
	if (file->is_descriptor)
		proto_read_descriptor(b, file);
	else
		proto_parse(b, file);
	if (!b->err)
		proto_link(b, file);
	file->is_linked = true;
	return b->err ? NULL : file;
}

struct proto_file *proto_import(struct proto_build *b, const struct proto_node *from,
				const char *name)
{
	const char *text;

	for (struct proto_file *file = b->p->file->next; file; file = file->next) {
		steps_take(&b->steps, 2 + strlen(name) / STEP_BYTES);
		if (strcmp(file->name, name) != 0)
			continue;
		if (!file->is_linked)
			proto_fail(b, from, "\"%.100s\" imports itself", name);
		return b->err ? NULL : file;
	}
	for (uint32_t i = 1; i < b->sources->cnt; i++)
		if (!strcmp(b->sources->v[i].name, name))
			return load(b, name, b->sources->v[i].text, b->sources->v[i].len);
	text = proto_builtin(name);
	if (text)
		return load(b, name, text, strlen(text));
	proto_fail(b, from, "the import \"%.100s\" is neither a reference nor a standard import",
		   name);
	return NULL;
}

bool proto_is_likely(const char *text, size_t len)
{
	static const char *const words[] = { "syntax",	"edition", "package", "import", "option",
					     "message", "enum",	   "service", "extend" };
	struct proto_file file = { .text = text, .len = len, .name = "" };
	char message[SENTENCE_MAX];
	struct proto_build b = { .p = &(struct proto){ 0 }, .message = message };
	struct proto_lexer l = { .b = &b, .file = &file };

	lex_next(&l);
	for (unsigned i = 0; i < ARRAY_CNT(words); i++)
		if (lex_is(&l, words[i]))
			return true;
	/* A comment without anything after it is the start of a text, and JSON has no comments. */
	return (l.token == TOKEN_END && text[strspn(text, " \t\r\n")] == '/') ||
	       proto_is_base64(text, len);
}

int proto_new(const struct sources *sources, struct proto **ret, char ret_sentence[SENTENCE_MAX])
{
	struct proto_build b = { .p = calloc(1, sizeof(*b.p)),
				 .sources = sources,
				 .steps = 4ULL * STEPS_TO_COMPILE,
				 .message = ret_sentence };

	if (!b.p)
		return -ENOMEM;
	load(&b, "", sources->v->text, sources->v->len);
	for (struct proto_file *file = b.p->file; file && !b.err; file = file->next)
		proto_index(&b, file->root);
	if (b.err)
		proto_free(b.p);
	else
		*ret = b.p;
	return b.err;
}

static void free_nothing(void *node)
{
	(void)node;
}

void proto_free(struct proto *p)
{
	if (!p)
		return;
	tdestroy(p->symbols, free_nothing);
	while (p->blocks) {
		struct proto_block *block = p->blocks;

		p->blocks = block->next;
		free(block);
	}
	free(p);
}

bool proto_is_descriptor(const struct proto *p)
{
	return p->file->is_descriptor;
}
