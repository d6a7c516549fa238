/* Declarations private to avro*.c. */
#ifndef TOPICFS_SCHEMA_AVRO_IMPL_H
#define TOPICFS_SCHEMA_AVRO_IMPL_H

#include "schema/avro.h"
#include "schema/steps.h"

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
};

struct avro {
	struct json_tree tree;
	struct avro_type **types; /* owns the array and the types; the root is first */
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

bool avro_has_symbol(const struct avro *a, const struct avro_type *t,
		     const struct json_node *symbol);
/* Whether the default at node `at` of the schema is a valid value of the type. Returns false if the
 * budget in *steps runs out. */
bool avro_takes_default(const struct avro *a, const struct avro_type *t, uint32_t at,
			uint64_t *steps);

#endif
