/* Declarations private to avro*.c. */
#ifndef TOPICFS_SCHEMA_AVRO_AVRO_IMPL_H
#define TOPICFS_SCHEMA_AVRO_AVRO_IMPL_H

#include "lib/schema/avro/avro.h"
#include "lib/schema/plain.h"
#include "lib/schema/steps.h"

enum avro_kind {
	AVRO_NULL,
	AVRO_BOOLEAN,
	AVRO_INT,
	AVRO_LONG,
	AVRO_FLOAT,
	AVRO_DOUBLE,
	AVRO_BYTES,
	AVRO_STRING, /* the last primitive type */
	AVRO_FIXED,
	AVRO_ENUM,
	AVRO_RECORD, /* the last named type */
	AVRO_ARRAY,
	AVRO_MAP,
	AVRO_UNION,
};

enum avro_logical { AVRO_PLAIN, AVRO_DECIMAL, AVRO_UUID, AVRO_TIME };

/* A field of a record. Each member is a node of the schema's tree, or 0 if absent. */
struct avro_field {
	uint32_t node, name, def, aliases;
};

struct avro_type {
	enum avro_kind kind;
	uint32_t node;
	char *name; /* owned: "com.example.Order"; NULL for an unnamed type */
	size_t name_len;
	const char *short_name;	 /* points into name: "Order" */
	struct avro_type **subs; /* owned array of item, value, branch or field types */
	uint32_t sub_cnt;
	struct avro_field *fields;	  /* owned; parallel to subs */
	uint32_t symbols_at;		  /* enum: node of the symbol list */
	const struct json_node **symbols; /* enum: owned; the symbols, sorted */
	uint32_t size;			  /* fixed: size in bytes */
	const struct json_node **names;	  /* record: owned; the field names, sorted */
	enum avro_logical logical;
	const char *logical_name;
	enum plain_time time;
	uint32_t precision;
	uint32_t scale; /* decimal places of a decimal, or of a time's seconds */
};

struct avro {
	const struct sources *sources;
	struct json_tree tree; /* borrowed from the sources */
	struct avro_type *root;
	struct avro_type **types; /* owns the array and the types */
	uint32_t type_cnt, type_cap;
};

extern const char *const avro_kind_names[];

static inline const struct json_node *avro_node(const struct avro *a, uint32_t at)
{
	return &a->tree.nodes[at];
}

static inline const struct json_node *avro_field_name(const struct avro *a,
						      const struct avro_type *t, uint32_t idx)
{
	return avro_node(a, t->fields[idx].name);
}

static inline bool avro_has_name(const struct avro_type *t)
{
	return t->kind >= AVRO_FIXED && t->kind <= AVRO_RECORD;
}

/* Larger decimals are treated as bytes in plain JSON. */
static inline bool avro_is_plain_decimal(const struct avro_type *t)
{
	return t->logical == AVRO_DECIMAL && t->precision <= PLAIN_DECIMAL_DIGITS;
}

/* The units of a time type in one second. */
static inline int64_t avro_per_second(const struct avro_type *t)
{
	return t->scale == 9 ? 1000000000 : t->scale == 6 ? 1000000 : t->scale ? 1000 : 1;
}

/* These two return the index of a symbol or a field, or -1. */
int64_t avro_find_symbol(const struct avro *a, const struct avro_type *t,
			 const struct json_node *symbol);
int64_t avro_find_field(const struct avro *a, const struct avro_type *t,
			const struct json_node *name);
/* Whether the default at node `at` of the schema is a valid value of the type. Returns false if the
 * budget in *steps runs out. */
bool avro_takes_default(const struct avro *a, const struct avro_type *t, uint32_t at,
			uint64_t *steps);

#endif
