/*
 * Declarations private to proto*.c.
 *
 * A file is a tree of nodes that mirrors FileDescriptorProto. Both input forms produce this tree,
 * so one linker validates them, and either form can be written from it:
 *
 *   text --- proto_parse.c ------+                     +--- proto_print.c -------> text
 *                                +--> proto_link.c --->+
 *   base64 - proto_descriptor.c -+                     +--- proto_descriptor.c --> base64
 *
 * Errors during compilation are sticky. The first one is stored in struct proto_build, and later
 * steps do nothing.
 */
#ifndef TOPICFS_SCHEMA_PROTO_PROTO_IMPL_H
#define TOPICFS_SCHEMA_PROTO_PROTO_IMPL_H

#include "lib/schema/plain.h"
#include "lib/schema/proto/proto.h"
#include "lib/schema/steps.h"

/* Limits on a schema: its nodes including those of imports, nested messages, and full names. */
#define PROTO_NODE_MAX 100000U
#define PROTO_NESTING_MAX 32U
#define PROTO_NAME_MAX 512U
/* Maximum nesting of a value, as in Google's libraries. */
#define PROTO_DEPTH_MAX 100U
#define PROTO_NUMBER_MAX 536870911

enum proto_kind {
	PROTO_FILE,
	PROTO_PACKAGE,
	PROTO_IMPORT,
	PROTO_PUBLIC, /* `number` is the index of a public import */
	PROTO_WEAK,
	PROTO_MESSAGE,
	PROTO_FIELD,
	PROTO_EXTENSION,
	PROTO_ONEOF,
	PROTO_ENUM,
	PROTO_SYMBOL,
	PROTO_SERVICE,
	PROTO_METHOD,
	PROTO_EXTENSION_RANGE,
	PROTO_RESERVED_RANGE,
	PROTO_RESERVED_NAME,
	PROTO_OPTION, /* an option in a text that is not encoded in its parent's `options` */
};

/* The values of the next three enums are defined by Protobuf. */
enum proto_label { LABEL_OPTIONAL = 1, LABEL_REQUIRED, LABEL_REPEATED };
enum proto_wire { WIRE_VARINT, WIRE_64, WIRE_LEN, WIRE_GROUP, WIRE_GROUP_END, WIRE_32 };
enum proto_type {
	PB_DOUBLE = 1,
	PB_FLOAT,
	PB_INT64,
	PB_UINT64,
	PB_INT32,
	PB_FIXED64,
	PB_FIXED32,
	PB_BOOL,
	PB_STRING,
	PB_GROUP,
	PB_MESSAGE,
	PB_BYTES,
	PB_UINT32,
	PB_ENUM,
	PB_SFIXED32,
	PB_SFIXED64,
	PB_SINT32,
	PB_SINT64,
};

struct proto_type_info {
	const char *name; /* NULL if the type has no keyword */
	enum proto_wire wire;
	enum proto_type family; /* types of one family can replace each other */
	int64_t min;
	uint64_t max; /* 0 unless it is an integer type or an enum */
};
extern const struct proto_type_info proto_types[PB_SINT64 + 1];

/* Well-known messages that have their own form in plain JSON. */
enum proto_form { FORM_OBJECT, FORM_WRAPPER, FORM_VALUE, FORM_TIMESTAMP, FORM_DECIMAL };

/* Bytes that the schema owns, followed by a NUL. `data` is NULL if the attribute is absent. */
struct proto_text {
	const char *data;
	size_t len;
};

struct proto_node {
	enum proto_kind kind;
	uint32_t pos; /* in the file's text */
	struct proto_node *parent, *first, *last, *next;
	struct proto_file *file;

	/* The attributes of the descriptor. A file has its package in `type_name` and its syntax in
	 * `def`. A method has its input in `extendee` and its output in `type_name`. */
	struct proto_text name, type_name, extendee, def, json_name, options;
	int32_t number, end; /* `end` is exclusive, except in an enum */
	int32_t label, type;
	int32_t oneof; /* index + 1, or 0 */
	int32_t is_optional3, streams_in, streams_out;

	/* Set by the linker. */
	const struct proto_node *scope;	      /* NULL: outside any package */
	const char *full_name;		      /* with a leading dot; not for fields and symbols */
	struct proto_node *target, *extended; /* what `type_name` and `extendee` name */
	struct proto_node *next_extension;    /* list of the extensions of a message */
	/* A message's fields and then its extensions, an enum's symbols, or a file's imports. */
	struct proto_node **members, **by_number;
	struct proto_node **oneofs, **messages;
	uint32_t member_cnt, oneof_cnt, message_cnt;
	uint32_t idx; /* in `members` or `messages` */
	enum proto_form form;
	bool is_map_entry, is_packed;
	bool has_map_syntax; /* a message with a field that is written as map<> */
};

struct proto_file {
	const char *name, *text; /* borrowed */
	size_t len;
	struct proto_node *root;
	struct proto_file *next;
	const struct proto_file *visible_to; /* the last file found to import this one */
	bool is_descriptor, is_proto3, is_linked;
};

struct proto {
	struct proto_file *file; /* the schema itself, followed by its imports */
	struct proto_block *blocks;
	void *symbols; /* tsearch(3) tree of nodes, by scope and name */
	size_t len;    /* of all files */
};

struct proto_build {
	struct proto *p;
	const struct sources *sources;
	uint32_t node_cnt;
	uint64_t steps;
	int err;
	char *message;
	struct proto_node spare; /* replaces a node that could not be allocated */
};

/* NOLINTNEXTLINE(bugprone-macro-parentheses): n is declared here. */
#define PROTO_EACH(n, parent) for (struct proto_node *n = (parent)->first; n; n = n->next)

static inline bool proto_is_message(const struct proto_node *field)
{
	return field->type == PB_MESSAGE || field->type == PB_GROUP;
}

static inline bool proto_is_map(const struct proto_node *field)
{
	return field->label == LABEL_REPEATED && field->target && field->target->is_map_entry;
}

static inline bool proto_is_packable(const struct proto_node *field)
{
	return field->label == LABEL_REPEATED && !proto_is_message(field) &&
	       proto_types[field->type].wire != WIRE_LEN;
}

/* Whether an absent field differs from one that has the default value. */
static inline bool proto_has_presence(const struct proto_node *field)
{
	return !field->file->is_proto3 || field->oneof || proto_is_message(field) ||
	       field->kind == PROTO_EXTENSION;
}

/* ---- proto.c ---- */

/* Returns zeroed memory that the schema owns, or NULL after recording an error. */
void *proto_alloc(struct proto_build *b, size_t size);
/* Returns "" after an error. */
struct proto_text proto_copy(struct proto_build *b, const void *data, size_t len);
/* Copies the content of a buffer and frees the buffer. */
struct proto_text proto_take(struct proto_build *b, struct buf *text);
/* Appends a child. Never returns NULL. */
struct proto_node *proto_add(struct proto_build *b, struct proto_node *parent, enum proto_kind kind,
			     uint32_t pos);
/* Records an error at the position of a node. Always returns false. */
bool proto_fail(struct proto_build *b, const struct proto_node *n, const char *fmt, ...)
	PRINTF_LIKE(3, 4);
/* Returns the compiled file that an import names, or NULL after recording an error. */
struct proto_file *proto_import(struct proto_build *b, const struct proto_node *from,
				const char *name);
/* Appends a name without its underscores, and with a capital letter after each of them. */
void proto_put_camel(struct buf *out, const char *name, bool is_capital);
/* Returns the field or the first symbol with this number, or NULL. */
const struct proto_node *proto_find_number(const struct proto_node *type, int64_t number);

/* ---- proto_builtin.c ---- */

/* Returns the text of a standard import, or NULL. */
const char *proto_builtin(const char *name);

/* ---- proto_lex.c ---- */

enum proto_token { TOKEN_END, TOKEN_NAME, TOKEN_NUMBER, TOKEN_STRING, TOKEN_MARK };

struct proto_lexer {
	struct proto_build *b;
	struct proto_file *file;
	enum proto_token token; /* TOKEN_END also after an error */
	uint32_t pos, end;	/* of the token */
};

void lex_next(struct proto_lexer *l);
bool lex_is(const struct proto_lexer *l, const char *text);
/* Consumes the token if it equals `text`. */
bool lex_take(struct proto_lexer *l, const char *text);
void lex_expect(struct proto_lexer *l, const char *text);
/* Records the error "expected WHAT". */
void lex_fail(struct proto_lexer *l, const char *what);
/* Whether more tokens precede the closing mark, which it consumes. */
bool lex_until(struct proto_lexer *l, const char *mark);
struct proto_text lex_name(struct proto_lexer *l);
/* Reads a name such as "a.b" or ".a.b". */
struct proto_text lex_path(struct proto_lexer *l);
/* Reads adjacent string literals. */
struct proto_text lex_string(struct proto_lexer *l);
__int128 lex_integer(struct proto_lexer *l, __int128 min, __int128 max);
double lex_real(struct proto_lexer *l);
/* Appends bytes with the escapes of a string literal, without quotes. */
void proto_put_escaped(struct buf *out, const void *data, size_t len, bool keeps_utf8);
/* Appends a number as protoc writes it in a default value. */
void proto_put_real(struct buf *out, double v, bool is_float);

/* ---- proto_parse.c, proto_descriptor.c ---- */

void proto_parse(struct proto_build *b, struct proto_file *file);
bool proto_is_base64(const char *text, size_t len);
void proto_read_descriptor(struct proto_build *b, struct proto_file *file);

/* ---- proto_link.c, proto_rules.c, proto_options.c ---- */

/* Loads a file's imports, resolves its names and validates it. */
void proto_link(struct proto_build *b, struct proto_file *file);
/* Builds the field tables of a message or a file, after all extensions are known. */
void proto_index(struct proto_build *b, struct proto_node *n);
/* Returns the definition of a name directly in a scope, or NULL. */
struct proto_node *proto_find(const struct proto *p, const struct proto_node *scope,
			      const char *name, size_t len);
/* Returns the definition of a dotted name, searching from a scope outward, or NULL. */
struct proto_node *proto_resolve(const struct proto *p, const struct proto_node *scope,
				 const char *path, bool is_type, uint64_t *steps);
/* Checks the rules of the language on a node and its descendants. */
void proto_check_rules(struct proto_build *b, struct proto_node *n);
/* Encodes the PROTO_OPTION children of a node and of its descendants. */
void proto_encode_options(struct proto_build *b, struct proto_node *n);
/* Returns the message that describes a node's options, or NULL if it is not loaded. */
const struct proto_node *proto_options_type(const struct proto *p, const struct proto_node *n);
/* Returns the value of a boolean option, or `absent`. */
bool proto_option_is(const struct proto_node *n, uint32_t number, bool absent);

/* ---- proto_wire.c ---- */

/* One field on the wire. */
struct proto_record {
	const uint8_t *data; /* the content of a WIRE_LEN or WIRE_GROUP record */
	uint64_t value;	     /* a number, or the length of `data` */
	uint32_t number;
	uint32_t next; /* in a reader: the next record of the same field, or 0 */
	enum proto_wire wire;
};

/* Groups the records of nested messages by field. Both buffers are used as stacks. */
struct proto_reader {
	struct buf records, slots;
	uint64_t steps;
	unsigned depth;
	const char *why;		/* the reason for a failure */
	const struct proto_node *where; /* the message or field that failed */
};

/* The records of one message in a reader. */
struct proto_frame {
	size_t records, slots;
};

/* Iterates over the values of a field, packed or not. Start it with the field's first record. */
struct proto_values {
	uint32_t next;
	const uint8_t *p, *end;
};

/* Reads one record. Returns false if it is malformed or the budget runs out. */
bool proto_get_record(const uint8_t **p, const uint8_t *end, uint64_t *steps,
		      struct proto_record *ret);
/* Records the first failure. Always returns false. */
bool reader_fail(struct proto_reader *r, const struct proto_node *where, const char *why);
/* Reads a message from a record and those that follow it through `next`, merging them. */
bool reader_enter(struct proto_reader *r, const struct proto_node *type, struct proto_record from,
		  struct proto_frame *ret);
void reader_leave(struct proto_reader *r, const struct proto_frame *f);
/* Returns the first record of a field, or 0 if the field is absent. */
uint32_t reader_first(const struct proto_reader *r, const struct proto_frame *f,
		      const struct proto_node *field);
/* Returns false at the end, or after a failure. */
bool reader_next(struct proto_reader *r, const struct proto_node *field, struct proto_values *v,
		 struct proto_record *ret);
/* Frees the reader. Returns 0, -ENOMEM, or -EBADMSG with an error message. */
int reader_finish(struct proto_reader *r, char ret_sentence[SENTENCE_MAX]);
__int128 proto_get_integer(const struct proto_node *field, uint64_t value);
double proto_get_real(const struct proto_node *field, uint64_t value);

void proto_put_tag(struct buf *out, int32_t number, enum proto_wire wire);
/* These three write a value without a tag. */
void proto_put_integer(struct buf *out, const struct proto_node *field, __int128 v);
void proto_put_floating(struct buf *out, const struct proto_node *field, double v);
void proto_put_bytes(struct buf *out, const void *data, size_t len);
/* These two enclose the content of a WIRE_LEN or WIRE_GROUP record. */
size_t proto_begin(struct buf *out, int32_t number, bool is_group);
void proto_end(struct buf *out, int32_t number, bool is_group, size_t mark);

#endif
