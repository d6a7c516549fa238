/*
 * Compiles a JSON Schema in two passes. The first pass walks the keywords, creates a struct part
 * for each subschema, and records "$id" values and anchors. The second pass, in json_schema_refs.c,
 * resolves references. It may compile more subschemas, because a reference can point to a location
 * that no keyword reaches.
 */
#include "lib/schema/json/json_schema_compile.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Maximum length of a numeric bound. More digits have no practical use. */
#define NUMBER_LEN_MAX 1000U
/* Cost per byte of a compiled pattern. This limits all patterns together to a few megabytes. */
#define PATTERN_BYTE_STEPS 4U
/* An "enum" with more values than this is sorted by hash for binary search. */
#define ENUM_SCAN_MAX 8U

enum keyword_kind {
	KEY_TYPE,
	KEY_VALUE,
	KEY_ENUM,
	KEY_NUMBER,
	KEY_DIVISOR,
	KEY_COUNT,
	KEY_BOOL,
	KEY_PATTERN,
	KEY_STRINGS,
	KEY_STRING_LISTS,
	KEY_PART,
	KEY_LIST,
	KEY_NAMED,
	KEY_PATTERNS,
	KEY_DEFS,
	KEY_REF,
	KEY_DYNAMIC_REF,
	/* earlier drafts only */
	KEY_EXCLUSIVE,
	KEY_ITEMS,
	KEY_MORE_ITEMS,
	KEY_DEPENDENCIES,
};

/* Sets of drafts. */
#define SINCE(draft) (2U * DRAFT_2020 - (draft))
#define UNTIL(draft) (2U * (draft) - 1)
#define ALL SINCE(DRAFT_4)

/* clang-format off */
#define FIELD(f) offsetof(struct part, f)
static const struct keyword {
	const char *name;
	unsigned drafts;
	enum keyword_kind kind;
	size_t field;
} keywords[] = {
	{ "type", ALL, KEY_TYPE, 0 },
	{ "enum", ALL, KEY_ENUM, FIELD(enum_at) },
	{ "const", SINCE(DRAFT_6), KEY_VALUE, FIELD(const_at) },
	{ "multipleOf", ALL, KEY_DIVISOR, FIELD(multiple_at) },
	{ "minimum", ALL, KEY_NUMBER, FIELD(min_at) },
	{ "maximum", ALL, KEY_NUMBER, FIELD(max_at) },
	{ "exclusiveMinimum", SINCE(DRAFT_6), KEY_NUMBER, FIELD(above_at) },
	{ "exclusiveMaximum", SINCE(DRAFT_6), KEY_NUMBER, FIELD(below_at) },
	{ "exclusiveMinimum", DRAFT_4, KEY_EXCLUSIVE, FIELD(above_at) },
	{ "exclusiveMaximum", DRAFT_4, KEY_EXCLUSIVE, FIELD(below_at) },
	{ "minLength", ALL, KEY_COUNT, FIELD(length.min) },
	{ "maxLength", ALL, KEY_COUNT, FIELD(length.max) },
	{ "minItems", ALL, KEY_COUNT, FIELD(items_cnt.min) },
	{ "maxItems", ALL, KEY_COUNT, FIELD(items_cnt.max) },
	{ "minProperties", ALL, KEY_COUNT, FIELD(members_cnt.min) },
	{ "maxProperties", ALL, KEY_COUNT, FIELD(members_cnt.max) },
	{ "minContains", SINCE(DRAFT_2019), KEY_COUNT, FIELD(contains_cnt.min) },
	{ "maxContains", SINCE(DRAFT_2019), KEY_COUNT, FIELD(contains_cnt.max) },
	{ "uniqueItems", ALL, KEY_BOOL, FIELD(is_unique) },
	{ "pattern", ALL, KEY_PATTERN, FIELD(pattern_at) },
	{ "required", ALL, KEY_STRINGS, FIELD(required_at) },
	{ "dependentRequired", SINCE(DRAFT_2019), KEY_STRING_LISTS, FIELD(dependent_at) },
	{ "allOf", ALL, KEY_LIST, FIELD(all_of) },
	{ "anyOf", ALL, KEY_LIST, FIELD(any_of) },
	{ "oneOf", ALL, KEY_LIST, FIELD(one_of) },
	{ "not", ALL, KEY_PART, FIELD(not) },
	{ "if", SINCE(DRAFT_7), KEY_PART, FIELD(if_) },
	{ "then", SINCE(DRAFT_7), KEY_PART, FIELD(then) },
	{ "else", SINCE(DRAFT_7), KEY_PART, FIELD(else_) },
	{ "prefixItems", DRAFT_2020, KEY_LIST, FIELD(prefix) },
	{ "items", DRAFT_2020, KEY_PART, FIELD(items) },
	{ "items", UNTIL(DRAFT_2019), KEY_ITEMS, FIELD(items) },
	{ "additionalItems", UNTIL(DRAFT_2019), KEY_MORE_ITEMS, FIELD(items) },
	{ "contains", SINCE(DRAFT_6), KEY_PART, FIELD(contains) },
	{ "unevaluatedItems", SINCE(DRAFT_2019), KEY_PART, FIELD(unevaluated_items) },
	{ "properties", ALL, KEY_NAMED, FIELD(properties) },
	{ "patternProperties", ALL, KEY_PATTERNS, FIELD(patterns) },
	{ "additionalProperties", ALL, KEY_PART, FIELD(additional) },
	{ "propertyNames", SINCE(DRAFT_6), KEY_PART, FIELD(names) },
	{ "dependentSchemas", SINCE(DRAFT_2019), KEY_NAMED, FIELD(dependent) },
	{ "dependencies", UNTIL(DRAFT_7), KEY_DEPENDENCIES, FIELD(dependent) },
	{ "unevaluatedProperties", SINCE(DRAFT_2019), KEY_PART, FIELD(unevaluated_members) },
	{ "$defs", ALL, KEY_DEFS, 0 },
	{ "definitions", ALL, KEY_DEFS, 0 },
	{ "$ref", ALL, KEY_REF, 0 },
	{ "$recursiveRef", DRAFT_2019, KEY_DYNAMIC_REF, 0 },
	{ "$dynamicRef", DRAFT_2020, KEY_DYNAMIC_REF, 0 },
};
/* clang-format on */

/* ---- Helpers ---- */

int compile_grow(void **array, uint32_t cnt, size_t size)
{
	if (!(cnt & (cnt - 1))) {
		void *more = realloc(*array, (cnt ? 2 * (size_t)cnt : 1) * size);

		if (!more)
			return -ENOMEM;
		*array = more;
	}
	memset((char *)*array + cnt * size, 0, size);
	return 0;
}

static int compare_named(const void *a, const void *b)
{
	const struct named_part *x = a, *y = b;
	int r = memcmp(x->name, y->name, MIN(x->len, y->len));

	return r ? r : (x->len > y->len) - (x->len < y->len);
}

struct named_part *named_find(const struct named_list *l, const char *name, size_t len)
{
	const struct named_part key = { .name = name, .len = (uint32_t)len };

	return l->cnt ? bsearch(&key, l->v, l->cnt, sizeof(key), compare_named) : NULL;
}

struct part *anchor_find(const struct json_schema *s, const struct part *root,
			 const struct json_node *name, bool is_dynamic)
{
	for (uint32_t i = 0; i < s->anchor_cnt; i++) {
		const struct anchor *a = &s->anchors[i];

		if (a->root == root && a->name.len == name->len &&
		    !memcmp(a->name.text, name->text, name->len) && (a->is_dynamic || !is_dynamic))
			return a->part;
	}
	return NULL;
}

/* ---- Keywords ---- */

static int put_types(struct compile *c, uint32_t at, struct part *p)
{
	static const struct {
		const char *name;
		unsigned types;
	} types[] = { { "null", TYPE_BIT(JSON_NULL) },	   { "boolean", TYPE_BOOLEAN },
		      { "object", TYPE_BIT(JSON_OBJECT) }, { "array", TYPE_BIT(JSON_ARRAY) },
		      { "number", TYPE_NUMBER },	   { "string", TYPE_BIT(JSON_STRING) },
		      { "integer", TYPE_INTEGER } };
	const struct json_node *n = schema_node(c->s, at);
	uint32_t end = n->next;

	p->types = 0;
	for (at += n->type == JSON_ARRAY; at < end; at = schema_node(c->s, at)->next) {
		unsigned bits = 0;

		for (size_t i = 0; i < ARRAY_CNT(types); i++)
			if (json_node_is(schema_node(c->s, at), types[i].name))
				bits = types[i].types;
		if (!bits)
			return reject(c, at,
				      "is not one of null, boolean, object, array, number, "
				      "integer, string");
		p->types |= (uint8_t)bits;
	}
	return p->types ? 0 : reject(c, end - 1, "names no type");
}

static int put_count(struct compile *c, uint32_t at, uint32_t *ret)
{
	const struct json_node *n = schema_node(c->s, at);
	struct decimal d;
	int64_t v;

	if (n->type != JSON_NUMBER)
		return reject(c, at, "is not a number");
	node_decimal(n, &d);
	if (!decimal_is_integer(&d) || d.is_negative)
		return reject(c, at, "is not a non-negative integer");
	*ret = decimal_to_i64(&d, &v) || v > UINT32_MAX ? UINT32_MAX : (uint32_t)v;
	return 0;
}

static int check_number(struct compile *c, uint32_t at, bool is_divisor)
{
	const struct json_node *n = schema_node(c->s, at);
	struct decimal d;

	if (n->type != JSON_NUMBER)
		return reject(c, at, "is not a number");
	if (n->len > NUMBER_LEN_MAX)
		return reject(c, at, "has more than 1000 digits");
	node_decimal(n, &d);
	if (is_divisor && (d.is_negative || !decimal_is_divisor(&d)))
		return reject(c, at, "is not a positive number of at most 18 digits");
	return 0;
}

static int check_strings(struct compile *c, uint32_t at)
{
	uint32_t end = schema_node(c->s, at)->next;

	if (schema_node(c->s, at)->type != JSON_ARRAY)
		return reject(c, at, "is not an array of names");
	for (at++; at < end; at++)
		if (schema_node(c->s, at)->type != JSON_STRING)
			return reject(c, at, "is not a valid name");
	return 0;
}

static int compile_pattern(struct compile *c, uint32_t at, struct pattern **ret)
{
	const struct json_node *n = schema_node(c->s, at);
	char why[SENTENCE_MAX];
	int r;

	if (n->type != JSON_STRING)
		return reject(c, at, "is not a string");
	r = pattern_compile_search(n->text, n->len, ret, why);
	if (!r && !steps_take(&c->steps, pattern_size(*ret) * PATTERN_BYTE_STEPS))
		return reject(c, at, "exceeds the limit on the number or size of patterns");
	return r == -EINVAL ? reject(c, at, why) : r;
}

static int put_list(struct compile *c, uint32_t at, struct part *p, struct part_list *l)
{
	const struct json_node *n = schema_node(c->s, at);
	uint32_t end = n->next;
	int r = 0;

	if (n->type != JSON_ARRAY || !n->cnt)
		return reject(c, at, "is not an array of schemas");
	l->v = calloc(n->cnt, sizeof(struct part *));
	if (!l->v)
		return -ENOMEM;
	for (at++; !r && at < end; at = schema_node(c->s, at)->next)
		r = compile_part(c, at, p->root, &l->v[l->cnt++]);
	return r;
}

/* Compiles an object of named subschemas. With has_lists, for "dependencies", arrays of names are
 * only validated here. The checker reads them through dependent_at. */
static int put_named(struct compile *c, uint32_t at, struct part *p, struct named_list *l,
		     bool has_lists)
{
	const struct json_node *n = schema_node(c->s, at);
	uint32_t end = n->next;
	int r = 0;

	if (n->type != JSON_OBJECT)
		return reject(c, at, "is not an object");
	l->v = calloc(n->cnt + 1, sizeof(*l->v));
	if (!l->v)
		return -ENOMEM;
	for (at++; !r && at < end; at = schema_node(c->s, at + 1)->next) {
		const struct json_node *name = schema_node(c->s, at);

		if (has_lists && schema_node(c->s, at + 1)->type == JSON_ARRAY) {
			r = check_strings(c, at + 1);
			continue;
		}
		l->v[l->cnt] = (struct named_part){ .name = name->text, .len = name->len };
		r = compile_part(c, at + 1, p->root, &l->v[l->cnt++].part);
	}
	qsort(l->v, l->cnt, sizeof(*l->v), compare_named);
	return r;
}

static int put_patterns(struct compile *c, uint32_t at, struct part *p)
{
	const struct json_node *n = schema_node(c->s, at);
	struct pattern_list *l = &p->patterns;
	uint32_t end = n->next;
	int r = 0;

	if (n->type != JSON_OBJECT)
		return reject(c, at, "is not an object");
	l->v = calloc(n->cnt + 1, sizeof(*l->v));
	if (!l->v)
		return -ENOMEM;
	for (at++; !r && at < end; at = schema_node(c->s, at + 1)->next) {
		struct pattern_part *one = &l->v[l->cnt++];

		one->text = schema_node(c->s, at);
		r = compile_pattern(c, at, &one->pattern);
		if (!r)
			r = compile_part(c, at + 1, p->root, &one->part);
	}
	return r;
}

/* Compiles definitions, which are reachable only through references. */
static int put_defs(struct compile *c, uint32_t at, struct part *p)
{
	uint32_t end = schema_node(c->s, at)->next;
	struct part *part;
	int r = 0;

	if (schema_node(c->s, at)->type != JSON_OBJECT)
		return reject(c, at, "is not an object");
	for (at++; !r && at < end; at = schema_node(c->s, at + 1)->next)
		r = compile_part(c, at + 1, p->root, &part);
	return r;
}

static int put_string_lists(struct compile *c, uint32_t at)
{
	uint32_t end = schema_node(c->s, at)->next;
	int r = 0;

	if (schema_node(c->s, at)->type != JSON_OBJECT)
		return reject(c, at, "is not an object");
	for (at++; !r && at < end; at = schema_node(c->s, at + 1)->next)
		r = check_strings(c, at + 1);
	return r;
}

static int put_items(struct compile *c, uint32_t at, struct part *p)
{
	if (schema_node(c->s, at)->type == JSON_ARRAY)
		return schema_node(c->s, at)->cnt ? put_list(c, at, p, &p->prefix) : 0;
	return compile_part(c, at, p->root, &p->items);
}

/* In draft 4, "exclusiveMinimum" is a flag that modifies "minimum". */
static int put_exclusive(struct compile *c, uint32_t at, struct part *p, uint32_t *bound)
{
	enum json_type type = schema_node(c->s, at)->type;

	if (type == JSON_TRUE)
		*bound = json_tree_find(&c->s->tree, p->node,
					bound == &p->above_at ? "minimum" : "maximum");
	return type == JSON_TRUE || type == JSON_FALSE
		       ? 0
		       : reject(c, at, "must be true or false in draft 4");
}

static int put_enum(struct compile *c, uint32_t at, struct part *p)
{
	const struct json_node *n = schema_node(c->s, at);
	int r = 0;

	if (n->type != JSON_ARRAY)
		return reject(c, at, "is not an array");
	if (n->cnt > ENUM_SCAN_MAX)
		r = values_new(&c->s->tree, at, &c->steps, &p->enum_values);
	return r == -E2BIG ? reject(c, at, "is too long") : r;
}

static int put_keyword(struct compile *c, const struct keyword *k, uint32_t at, struct part *p)
{
	void *field = (char *)p + k->field;
	const struct json_node *n = schema_node(c->s, at);
	uint32_t items;

	switch (k->kind) {
	case KEY_TYPE:
		return put_types(c, at, p);
	case KEY_COUNT:
		return put_count(c, at, field);
	case KEY_BOOL:
		*(bool *)field = n->type == JSON_TRUE;
		return n->type == JSON_TRUE || n->type == JSON_FALSE
			       ? 0
			       : reject(c, at, "is neither true nor false");
	case KEY_PART:
		c->needs_draft7 = field == &p->items && n->type == JSON_ARRAY;
		return compile_part(c, at, p->root, field);
	case KEY_LIST:
		return put_list(c, at, p, field);
	case KEY_NAMED:
		return put_named(c, at, p, field, false);
	case KEY_PATTERNS:
		return put_patterns(c, at, p);
	case KEY_DEFS:
		return put_defs(c, at, p);
	case KEY_REF:
	case KEY_DYNAMIC_REF:
		return refs_add(c, at, p, k->kind == KEY_DYNAMIC_REF);
	case KEY_EXCLUSIVE:
		return put_exclusive(c, at, p, field);
	case KEY_ITEMS:
		return put_items(c, at, p);
	case KEY_MORE_ITEMS:
		items = json_tree_find(&c->s->tree, p->node, "items");
		return items && schema_node(c->s, items)->type == JSON_ARRAY
			       ? compile_part(c, at, p->root, field)
			       : 0;
	case KEY_DEPENDENCIES:
		p->dependent_at = at;
		return put_named(c, at, p, field, true);
	case KEY_VALUE:
	case KEY_ENUM:
	case KEY_NUMBER:
	case KEY_DIVISOR:
	case KEY_PATTERN:
	case KEY_STRINGS:
	case KEY_STRING_LISTS:
		break;
	}
	*(uint32_t *)field = at;
	if (k->kind == KEY_ENUM)
		return put_enum(c, at, p);
	if (k->kind == KEY_NUMBER || k->kind == KEY_DIVISOR)
		return check_number(c, at, k->kind == KEY_DIVISOR);
	if (k->kind == KEY_PATTERN)
		return compile_pattern(c, at, &p->pattern);
	if (k->kind == KEY_STRINGS)
		return check_strings(c, at);
	return k->kind == KEY_STRING_LISTS ? put_string_lists(c, at) : 0;
}

static int walk(struct compile *c, struct part *p)
{
	const struct json_node *nodes = c->s->tree.nodes;
	/* Drafts until 7 ignore the siblings of "$ref". */
	bool is_ref = p->draft <= DRAFT_7 && json_tree_find(&c->s->tree, p->node, "$ref");
	int r = is_ref ? 0 : refs_put_names(c, p);

	for (uint32_t at = p->node + 1; !r && at < nodes[p->node].next; at = nodes[at + 1].next) {
		for (size_t i = 0; !r && i < ARRAY_CNT(keywords); i++) {
			const struct keyword *k = &keywords[i];

			if (!(k->drafts & p->draft) || !json_node_is(&nodes[at], k->name) ||
			    (is_ref && k->kind != KEY_REF && k->kind != KEY_DEFS))
				continue;
			if (json_tree_find(&c->s->tree, p->node, k->name) != at + 1)
				return reject(c, at + 1, "occurs twice");
			r = put_keyword(c, k, at + 1, p);
		}
	}
	p->collects = p->unevaluated_items || p->unevaluated_members;
	return r;
}

static int add_part(struct compile *c, uint32_t at, struct part **ret)
{
	struct json_schema *s = c->s;
	const struct json_node *n = schema_node(s, at);
	struct part *p;

	if (n->type != JSON_OBJECT && n->type != JSON_TRUE && n->type != JSON_FALSE)
		return reject(c, at, "is not a schema; expected an object, true or false");
	if (s->part_cnt == JSON_SCHEMA_PART_MAX)
		return reject(c, at, "exceeds the limit of 50000 subschemas");
	if (compile_grow((void **)&s->parts, s->part_cnt, sizeof(struct part *)))
		return -ENOMEM;
	p = calloc(1, sizeof(*p));
	if (!p)
		return -ENOMEM;
	*p = (struct part){ .node = at,
			    .idx = s->part_cnt,
			    .types = TYPE_ANY,
			    .is_false = n->type == JSON_FALSE,
			    .length.max = UINT32_MAX,
			    .items_cnt.max = UINT32_MAX,
			    .members_cnt.max = UINT32_MAX,
			    .contains_cnt = { 1, UINT32_MAX } };
	s->parts[s->part_cnt++] = c->part_of[at] = *ret = p;
	return 0;
}

int compile_part(struct compile *c, uint32_t at, struct part *root, struct part **ret)
{
	int r;

	*ret = c->part_of[at];
	if (*ret)
		return 0;
	r = add_part(c, at, ret);
	if (r)
		return r;
	ASSERT(*ret);
	(*ret)->root = root;
	(*ret)->draft = root->draft;
	return walk(c, *ret);
}

/* ---- Entry points ---- */

/* Reads "$schema", with or without "https" and "#". Leaves *draft as it is if there is none. */
static int find_draft(struct compile *c, uint32_t root, enum draft *draft)
{
	static const char *const paths[] = { "draft-04/",      "draft-06/",	 "draft-07/",
					     "draft/2019-09/", "draft/2020-12/", "" };
	uint32_t at = json_tree_find(&c->s->tree, root, "$schema");
	char uri[64];

	for (unsigned i = 0; at && i < 4 * ARRAY_CNT(paths); i++) {
		snprintf(uri, sizeof(uri), "http%s://json-schema.org/%sschema%s", i & 1 ? "s" : "",
			 paths[i / 4], i & 2 ? "#" : "");
		if (!json_node_is(schema_node(c->s, at), uri))
			continue;
		if (*paths[i / 4])
			*draft = 1U << i / 4;
		return 0;
	}
	return at ? reject(c, at, "is an unsupported draft; use 4, 6, 7, 2019-09 or 2020-12") : 0;
}

/* Compiles one source. It is a root under its name, whether or not it also has an "$id". */
static int put_source(struct compile *c, const struct source *source, enum draft draft)
{
	struct part *top = NULL;
	int r = find_draft(c, source->root, &draft);

	if (!r)
		r = add_part(c, source->root, &top);
	if (r)
		return r;
	ASSERT(top);
	top->draft = draft;
	r = refs_put_root(c, top, source->name, strlen(source->name));
	return r ? r : walk(c, top);
}

/* A source without "$schema" has the draft of the main schema, or else `assumed`. */
static int compile_all(struct compile *c, const struct sources *sources, enum draft assumed,
		       struct json_schema **ret)
{
	struct json_schema *s = calloc(1, sizeof(*s));
	int r;

	if (!s)
		return -ENOMEM;
	s->sources = sources;
	s->tree = sources->joined;
	*c = (struct compile){ .s = s, .steps = steps_to_compile(&s->tree), .message = c->message };
	c->part_of = calloc(s->tree.cnt, sizeof(struct part *));
	r = c->part_of ? 0 : -ENOMEM;
	if (!r && assumed == DRAFT_2020)
		r = find_draft(c, 0, &assumed);
	for (uint32_t i = 0; !r && i < sources->cnt; i++)
		r = put_source(c, &sources->v[i], assumed);
	if (!r)
		r = refs_resolve(c);
	refs_fini(c);
	free(c->part_of);
	if (r)
		json_schema_free(s);
	else
		*ret = s;
	return r;
}

int json_schema_new(const struct sources *sources, struct json_schema **ret,
		    char ret_sentence[SENTENCE_MAX])
{
	struct compile c = { .message = ret_sentence };
	int r = compile_all(&c, sources, DRAFT_2020, ret);

	/* Only a construct of draft 7 selects that draft. After any other error, it would merely
	 * ignore the newer keywords. */
	return r == -EINVAL && c.needs_draft7 ? compile_all(&c, sources, DRAFT_7, ret) : r;
}

static void part_free(struct part *p)
{
	struct part_list *lists[] = { &p->all_of, &p->any_of, &p->one_of, &p->prefix };

	for (unsigned i = 0; i < ARRAY_CNT(lists); i++)
		free(lists[i]->v);
	for (uint32_t i = 0; i < p->patterns.cnt; i++)
		pattern_free(p->patterns.v[i].pattern);
	free(p->patterns.v);
	free(p->properties.v);
	free(p->dependent.v);
	pattern_free(p->pattern);
	free(p->enum_values);
	free(p);
}

void json_schema_free(struct json_schema *s)
{
	if (!s)
		return;
	for (uint32_t i = 0; i < s->part_cnt; i++)
		part_free(s->parts[i]);
	free(s->parts);
	free(s->anchors);
	free(s);
}
