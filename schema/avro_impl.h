/* What the files avro*.c share. */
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
	AVRO_STRING, /* the last that needs no more than its name */
	AVRO_FIXED,
	AVRO_ENUM,
	AVRO_RECORD, /* the last that has a name of its own */
	AVRO_ARRAY,
	AVRO_MAP,
	AVRO_UNION,
};

/* Of a record. Nodes of the schema; 0: it is not there. */
struct avro_field {
	uint32_t node, name, def, aliases;
};

struct avro_type {
	enum avro_kind kind;
	uint32_t node;
	char *name; /* owned: "com.example.Order"; NULL: it has none */
	size_t name_len;
	const char *short_name;	 /* borrowed from that: "Order" */
	struct avro_type **subs; /* owned array: of items or values; branches; one for each field */
	uint32_t sub_cnt;
	struct avro_field *fields;	  /* owned: the same */
	uint32_t symbols_at;		  /* of an enum */
	const struct json_node **symbols; /* owned: the same, in the order of their names */
	uint32_t size;			  /* of a fixed */
};

struct avro {
	struct json_tree tree;
	struct avro_type **types; /* owned, as they are; the first is the whole */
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
/* Whether a default, as a schema writes it, is one of that type. *steps counts down, and at 0 the
 * answer is no. */
bool avro_takes_default(const struct avro *a, const struct avro_type *t, uint32_t at,
			uint64_t *steps);

#endif
