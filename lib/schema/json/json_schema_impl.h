/* Declarations private to json_schema*.c. */
#ifndef TOPICFS_SCHEMA_JSON_JSON_SCHEMA_IMPL_H
#define TOPICFS_SCHEMA_JSON_JSON_SCHEMA_IMPL_H

#include "lib/base/pattern.h"
#include "lib/schema/decimal.h"
#include "lib/schema/json/json_schema.h"
#include "lib/schema/steps.h"

struct part;

enum draft { DRAFT_4 = 1, DRAFT_6 = 2, DRAFT_7 = 4, DRAFT_2019 = 8, DRAFT_2020 = 16 };

struct part_list {
	struct part **v; /* owned; the schema owns the parts */
	uint32_t cnt;
};

/* An entry of "properties" or a similar keyword. Lists of entries are sorted by name. */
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

/* A node and the hash of its value, used to find equal values quickly. */
struct hashed_value {
	uint64_t hash;
	uint32_t at;
};

struct count_span {
	uint32_t min, max;
};

/* Bits for value types: one per JSON type, and one that distinguishes integers. */
#define TYPE_BIT(json) (1U << (json))
#define TYPE_INTEGER (1U << 7)
#define TYPE_BOOLEAN (TYPE_BIT(JSON_FALSE) | TYPE_BIT(JSON_TRUE))
#define TYPE_NUMBER (TYPE_BIT(JSON_NUMBER) | TYPE_INTEGER)
#define TYPE_ANY 0xffU

/* A compiled subschema. `node` and the *_at fields index the schema's tree. An *_at field is 0 if
 * the keyword is absent. */
struct part {
	uint32_t node;
	uint32_t idx; /* in the schema's parts */
	enum draft draft;
	bool is_false;	   /* the schema `false`, which rejects every value */
	bool collects;	   /* has an "unevaluated…" keyword */
	bool is_unique;	   /* uniqueItems */
	uint8_t types;	   /* TYPE_… */
	struct part *root; /* the nearest enclosing schema with "$id", or the top level */
	uint32_t enum_at, const_at, min_at, max_at, above_at, below_at, multiple_at;
	uint32_t required_at, dependent_at, pattern_at;
	struct pattern *pattern;	  /* owned */
	struct hashed_value *enum_values; /* owned; NULL for a short "enum" */
	struct count_span length, items_cnt, members_cnt, contains_cnt;
	struct part_list all_of, any_of, one_of, prefix;
	struct part * not, *if_, *then, *else_;
	struct part *items, *contains, *unevaluated_items;
	struct part *additional, *names, *unevaluated_members;
	struct named_list properties, dependent;
	struct pattern_list patterns;
	struct part *ref;
	/* Target of "$dynamicRef". If dynamic_name has a text, the outermost root in the dynamic
	 * scope that has a "$dynamicAnchor" of that name overrides it. */
	struct part *dynamic;
	struct json_node dynamic_name;
};

struct anchor {
	struct part *root, *part;
	struct json_node name;
	bool is_dynamic;
};

struct json_schema {
	const struct sources *sources;
	struct json_tree tree; /* borrowed from the sources */
	struct part **parts;   /* owns the array and the parts; the top level is first */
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

/* Returns the entry with this name, or NULL. */
struct named_part *named_find(const struct named_list *l, const char *name, size_t len);
/* Returns the subschema that an anchor in this root names, or NULL. */
struct part *anchor_find(const struct json_schema *s, const struct part *root,
			 const struct json_node *name, bool is_dynamic);

/* json_schema_check.c: whether the value at node `at` is valid against a subschema. Returns false
 * if the budget in *steps runs out. *work is the budget for pattern_search(). */
bool part_takes(const struct json_schema *s, const struct part *p, const struct json_tree *value,
		uint32_t at, uint64_t *steps, uint64_t *work);

/* json_schema_same.c: compares the constraints of parts of two schemas. */
struct sameness {
	const struct json_schema *a, *b;
	uint64_t *steps;
	struct likeness *known; /* owned; one for each part of `a` */
	uint32_t *queue;	/* owned */
	uint32_t cnt, current;
};

/* Fails with -ENOMEM. Call sameness_fini() in either case. */
MUST_CHECK int sameness_init(struct sameness *s, const struct json_schema *a,
			     const struct json_schema *b, uint64_t *steps);
void sameness_fini(struct sameness *s);
/* x is a part of `a`, and y of `b`. Both functions return false if the budget runs out. */
bool sameness_of_parts(struct sameness *s, const struct part *x, const struct part *y);
/* Compares only "if", "then", "else" and the "dependent…" keywords. */
bool sameness_of_conditions(struct sameness *s, const struct part *x, const struct part *y);

/* json_schema_value.c: equality and hashing of values. Both charge their work to *steps. Once it
 * reaches 0, it stays 0 and all values compare as unequal. */
bool value_is_equal(const struct json_tree *a, uint32_t i, const struct json_tree *b, uint32_t j,
		    uint64_t *steps);
uint64_t value_hash(const struct json_tree *t, uint32_t at, uint64_t *steps);
/* Returns the elements of an array, sorted by hash. The caller frees *ret. Fails with -E2BIG if the
 * budget runs out, or with -ENOMEM. */
MUST_CHECK int values_new(const struct json_tree *t, uint32_t array, uint64_t *steps,
			  struct hashed_value **ret);
/* Whether v, whose nodes belong to the tree `all`, contains the value at node `at` of t. */
bool values_has(const struct json_tree *all, const struct hashed_value *v, uint32_t cnt,
		const struct json_tree *t, uint32_t at, uint64_t *steps);
/* Whether v contains two equal values. */
bool values_repeat(const struct json_tree *t, const struct hashed_value *v, uint32_t cnt,
		   uint64_t *steps);

#endif
