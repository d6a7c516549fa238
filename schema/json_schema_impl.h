/* What the files json_schema*.c share. */
#ifndef TOPICFS_SCHEMA_JSON_SCHEMA_IMPL_H
#define TOPICFS_SCHEMA_JSON_SCHEMA_IMPL_H

#include "base/pattern.h"
#include "schema/decimal.h"
#include "schema/json_schema.h"
#include "schema/steps.h"

struct part;

struct part_list {
	struct part **v; /* owned; the parts are the schema's */
	uint32_t cnt;
};

/* A member of "properties" and the like, in the order of names. */
struct named_part {
	const char *name; /* borrowed */
	uint32_t len;
	struct part *part;
};

struct named_list {
	struct named_part *v; /* owned */
	uint32_t cnt;
};

struct pattern_part {
	const struct json_node *text;
	struct pattern *pattern; /* owned */
	struct part *part;
};

struct pattern_list {
	struct pattern_part *v; /* owned */
	uint32_t cnt;
};

/* A node with the hash of its value: so equal ones are found among many. */
struct hashed_value {
	uint64_t hash;
	uint32_t at;
};

struct count_span {
	uint32_t min, max;
};

/* Types of values, as bits: those of JSON, and whole numbers apart from the others. */
#define TYPE_BIT(json) (1U << (json))
#define TYPE_INTEGER (1U << 7)
#define TYPE_BOOLEAN (TYPE_BIT(JSON_FALSE) | TYPE_BIT(JSON_TRUE))
#define TYPE_NUMBER (TYPE_BIT(JSON_NUMBER) | TYPE_INTEGER)
#define TYPE_ANY 0xffU

/* One schema of those within a schema. Nodes are those of its tree; 0: the keyword is not there. */
struct part {
	uint32_t node;
	bool is_false;	   /* the schema `false`, which nothing fits */
	bool collects;	   /* it has an "unevaluated…" */
	bool is_unique;	   /* uniqueItems */
	uint8_t types;	   /* TYPE_… */
	struct part *root; /* that with the "$id" around it, or the whole */
	uint32_t enum_at, const_at, min_at, max_at, above_at, below_at, multiple_at;
	uint32_t required_at, dependent_at, pattern_at;
	struct pattern *pattern;	  /* owned */
	struct hashed_value *enum_values; /* owned; NULL: there are few */
	struct count_span length, items_cnt, members_cnt, contains_cnt;
	struct part_list all_of, any_of, one_of, prefix;
	struct part * not, *if_, *then, *else_;
	struct part *items, *contains, *unevaluated_items;
	struct part *additional, *names, *unevaluated_members;
	struct named_list properties, dependent;
	struct pattern_list patterns;
	struct part *ref;
	/* "$dynamicRef" to a "$dynamicAnchor": the outermost root on the way that has one of that
	 * name counts, else this. */
	struct part *dynamic;
	const struct json_node *dynamic_name;
};

struct anchor {
	struct part *root, *part;
	const struct json_node *name;
	bool is_dynamic;
};

struct json_schema {
	struct json_tree tree;
	struct part **parts; /* owned, as they are; the first is the whole */
	uint32_t part_cnt;
	struct anchor *anchors; /* owned */
	uint32_t anchor_cnt;
};

static inline const struct json_node *schema_node(const struct json_schema *s, uint32_t at)
{
	return &s->tree.nodes[at];
}

static inline void node_decimal(const struct json_node *n, struct decimal *ret)
{
	decimal_get(n->text, n->len, ret);
}

/* The part of that name; NULL: there is none. */
struct named_part *named_find(const struct named_list *l, const char *name, size_t len);
/* What an anchor of that root names. */
struct part *anchor_find(const struct json_schema *s, const struct part *root,
			 const struct json_node *name, bool is_dynamic);

/* json_schema_check.c: whether a value within a tree fits a part. *steps counts down, and at 0
 * nothing does; *work as in pattern_search(). */
bool part_takes(const struct json_schema *s, const struct part *p, const struct json_tree *value,
		uint32_t at, uint64_t *steps, uint64_t *work);

/* json_schema_value.c: whether two values are equal, and what equal ones have in common. *steps
 * counts down; at 0 they are not, and it stays 0. */
bool value_is_equal(const struct json_tree *a, uint32_t i, const struct json_tree *b, uint32_t j,
		    uint64_t *steps);
uint64_t value_hash(const struct json_tree *t, uint32_t at, uint64_t *steps);
/* The elements of an array, in the order of their hashes, for the caller to free. -E2BIG: no steps
 * are left; -ENOMEM. */
MUST_CHECK int values_new(const struct json_tree *t, uint32_t array, uint64_t *steps,
			  struct hashed_value **ret);
/* Whether the value at a node of t is among those, which are of the tree `all`. */
bool values_has(const struct json_tree *all, const struct hashed_value *v, uint32_t cnt,
		const struct json_tree *t, uint32_t at, uint64_t *steps);
/* Whether two of them are equal. */
bool values_repeat(const struct json_tree *t, const struct hashed_value *v, uint32_t cnt,
		   uint64_t *steps);

#endif
