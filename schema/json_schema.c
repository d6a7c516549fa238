/*
 * Compiles a JSON Schema in two passes. The first pass walks the keywords, creates a struct part
 * for each subschema, and records "$id" values and anchors. The second pass resolves references. It
 * may compile more subschemas, because a reference can point to a location that no keyword reaches.
 */
#include "schema/json_schema_impl.h"
#include "schema/uri.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Maximum length of a numeric bound. More digits have no practical use. */
#define NUMBER_LEN_MAX 1000U
/* Cost of resolving a reference, per byte of the reference and its base URI. */
#define URI_STEPS 4U
/* Cost per byte of a compiled pattern. This limits all patterns together to a few megabytes. */
#define PATTERN_BYTE_STEPS 4U
/* An "enum" with more values than this is sorted by hash for binary search. */
#define ENUM_SCAN_MAX 8U
#define TOO_MANY_NAMES "exceeds the limit on the number or length of \"$id\" values and references"

struct root {
	struct part *part;
	struct buf uri;
};

struct ref {
	struct part *part;
	uint32_t at; /* node of the reference string */
	bool is_dynamic;
};

struct compile {
	struct json_schema *s;
	struct part **part_of; /* indexed by node; NULL: not compiled yet */
	struct root *roots;
	struct ref *refs;
	uint32_t root_cnt, ref_cnt;
	uint64_t steps; /* remaining budget for names and references */
	bool is_draft7; /* draft 7 */
	char *message;
};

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
	/* draft 7 only */
	KEY_ITEMS,
	KEY_MORE_ITEMS,
	KEY_DEPENDENCIES,
};

enum draft { NEW = 1, OLD = 2, BOTH = 3 };

/* clang-format off */
#define FIELD(f) offsetof(struct part, f)
static const struct keyword {
	const char *name;
	enum draft drafts;
	enum keyword_kind kind;
	size_t field;
} keywords[] = {
	{ "type", BOTH, KEY_TYPE, 0 },
	{ "enum", BOTH, KEY_ENUM, FIELD(enum_at) },
	{ "const", BOTH, KEY_VALUE, FIELD(const_at) },
	{ "multipleOf", BOTH, KEY_DIVISOR, FIELD(multiple_at) },
	{ "minimum", BOTH, KEY_NUMBER, FIELD(min_at) },
	{ "maximum", BOTH, KEY_NUMBER, FIELD(max_at) },
	{ "exclusiveMinimum", BOTH, KEY_NUMBER, FIELD(above_at) },
	{ "exclusiveMaximum", BOTH, KEY_NUMBER, FIELD(below_at) },
	{ "minLength", BOTH, KEY_COUNT, FIELD(length.min) },
	{ "maxLength", BOTH, KEY_COUNT, FIELD(length.max) },
	{ "minItems", BOTH, KEY_COUNT, FIELD(items_cnt.min) },
	{ "maxItems", BOTH, KEY_COUNT, FIELD(items_cnt.max) },
	{ "minProperties", BOTH, KEY_COUNT, FIELD(members_cnt.min) },
	{ "maxProperties", BOTH, KEY_COUNT, FIELD(members_cnt.max) },
	{ "minContains", NEW, KEY_COUNT, FIELD(contains_cnt.min) },
	{ "maxContains", NEW, KEY_COUNT, FIELD(contains_cnt.max) },
	{ "uniqueItems", BOTH, KEY_BOOL, FIELD(is_unique) },
	{ "pattern", BOTH, KEY_PATTERN, FIELD(pattern_at) },
	{ "required", BOTH, KEY_STRINGS, FIELD(required_at) },
	{ "dependentRequired", NEW, KEY_STRING_LISTS, FIELD(dependent_at) },
	{ "allOf", BOTH, KEY_LIST, FIELD(all_of) },
	{ "anyOf", BOTH, KEY_LIST, FIELD(any_of) },
	{ "oneOf", BOTH, KEY_LIST, FIELD(one_of) },
	{ "not", BOTH, KEY_PART, FIELD(not) },
	{ "if", BOTH, KEY_PART, FIELD(if_) },
	{ "then", BOTH, KEY_PART, FIELD(then) },
	{ "else", BOTH, KEY_PART, FIELD(else_) },
	{ "prefixItems", NEW, KEY_LIST, FIELD(prefix) },
	{ "items", NEW, KEY_PART, FIELD(items) },
	{ "items", OLD, KEY_ITEMS, FIELD(items) },
	{ "additionalItems", OLD, KEY_MORE_ITEMS, FIELD(items) },
	{ "contains", BOTH, KEY_PART, FIELD(contains) },
	{ "unevaluatedItems", NEW, KEY_PART, FIELD(unevaluated_items) },
	{ "properties", BOTH, KEY_NAMED, FIELD(properties) },
	{ "patternProperties", BOTH, KEY_PATTERNS, FIELD(patterns) },
	{ "additionalProperties", BOTH, KEY_PART, FIELD(additional) },
	{ "propertyNames", BOTH, KEY_PART, FIELD(names) },
	{ "dependentSchemas", NEW, KEY_NAMED, FIELD(dependent) },
	{ "dependencies", OLD, KEY_DEPENDENCIES, FIELD(dependent) },
	{ "unevaluatedProperties", NEW, KEY_PART, FIELD(unevaluated_members) },
	{ "$defs", BOTH, KEY_DEFS, 0 },
	{ "definitions", BOTH, KEY_DEFS, 0 },
	{ "$ref", BOTH, KEY_REF, 0 },
	{ "$dynamicRef", NEW, KEY_DYNAMIC_REF, 0 },
};
/* clang-format on */

/* ---- Helpers ---- */

/* Appends a zeroed element to an array whose capacity doubles as needed. */
static int grow(void **array, uint32_t cnt, size_t size)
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

static int reject(struct compile *c, uint32_t at, const char *what)
{
	return sources_reject(c->s->sources, at, what, c->message);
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

static int get_part(struct compile *c, uint32_t at, struct part *root, struct part **ret);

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
		r = get_part(c, at, p->root, &l->v[l->cnt++]);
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
		r = get_part(c, at + 1, p->root, &l->v[l->cnt++].part);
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
			r = get_part(c, at + 1, p->root, &one->part);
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
		r = get_part(c, at + 1, p->root, &part);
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

static int put_ref(struct compile *c, uint32_t at, struct part *p, bool is_dynamic)
{
	int r;

	if (schema_node(c->s, at)->type != JSON_STRING)
		return reject(c, at, "is not a string");
	r = grow((void **)&c->refs, c->ref_cnt, sizeof(*c->refs));
	if (!r)
		c->refs[c->ref_cnt++] =
			(struct ref){ .part = p, .at = at, .is_dynamic = is_dynamic };
	return r;
}

static int put_items(struct compile *c, uint32_t at, struct part *p)
{
	if (schema_node(c->s, at)->type == JSON_ARRAY)
		return schema_node(c->s, at)->cnt ? put_list(c, at, p, &p->prefix) : 0;
	return get_part(c, at, p->root, &p->items);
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
		return get_part(c, at, p->root, field);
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
		return put_ref(c, at, p, k->kind == KEY_DYNAMIC_REF);
	case KEY_ITEMS:
		return put_items(c, at, p);
	case KEY_MORE_ITEMS:
		items = json_tree_find(&c->s->tree, p->node, "items");
		return items && schema_node(c->s, items)->type == JSON_ARRAY
			       ? get_part(c, at, p->root, field)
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

static int put_root(struct compile *c, struct part *p, const char *id, size_t len)
{
	const struct root *outer = NULL;
	struct root *root;
	int r = grow((void **)&c->roots, c->root_cnt, sizeof(*c->roots));

	if (r)
		return r;
	for (uint32_t i = 0; i < c->root_cnt; i++)
		if (c->roots[i].part == p->root)
			outer = &c->roots[i];
	root = &c->roots[c->root_cnt++];
	root->part = p->root = p;
	buf_init(&root->uri);
	if (len)
		uri_resolve(outer ? (char *)outer->uri.data : "", outer ? outer->uri.len : 0, id,
			    len, &root->uri);
	/* Each root stores its own copy of the base URI, so charge for the full length. */
	if (!steps_take(&c->steps, c->root_cnt + root->uri.len * STEP_BYTES))
		return reject(c, p->node, TOO_MANY_NAMES);
	return buf_err(&root->uri);
}

static int put_anchor(struct compile *c, struct part *p, uint32_t at, bool is_dynamic)
{
	struct json_schema *s = c->s;
	struct json_node name = *schema_node(s, at);
	int r;

	if (name.type != JSON_STRING || !name.len)
		return reject(c, at, "is not a valid name");
	name.text += c->is_draft7;
	name.len -= c->is_draft7;
	r = grow((void **)&s->anchors, s->anchor_cnt, sizeof(*s->anchors));
	if (!r)
		s->anchors[s->anchor_cnt++] = (struct anchor){
			.root = p->root, .part = p, .name = name, .is_dynamic = is_dynamic
		};
	return r;
}

/* Records the "$id" and the anchors of a subschema. In draft 7, "$id" can define an anchor. */
static int put_names(struct compile *c, struct part *p)
{
	static const char *const anchors[] = { "$anchor", "$dynamicAnchor" };
	uint32_t id = json_tree_find(&c->s->tree, p->node, "$id"), at;
	struct json_node *n = id ? &c->s->tree.nodes[id] : NULL;
	int r = 0;

	if (n && n->type != JSON_STRING)
		return reject(c, id, "is not a string");
	if (n && c->is_draft7 && n->len > 1 && *n->text == '#')
		return put_anchor(c, p, id, false);
	if (n && uri_fragment(n->text, n->len) + 1 < n->len)
		return reject(c, id, "has a fragment: use \"$anchor\"");
	if (n)
		r = put_root(c, p, n->text, n->len);
	for (unsigned i = 0; !r && i < ARRAY_CNT(anchors) && !c->is_draft7; i++) {
		at = json_tree_find(&c->s->tree, p->node, anchors[i]);
		if (at)
			r = put_anchor(c, p, at, i == 1);
	}
	return r;
}

static int walk(struct compile *c, struct part *p)
{
	const struct json_node *nodes = c->s->tree.nodes;
	/* Draft 7 ignores the siblings of "$ref". */
	bool is_ref = c->is_draft7 && json_tree_find(&c->s->tree, p->node, "$ref");
	int r = is_ref ? 0 : put_names(c, p);

	for (uint32_t at = p->node + 1; !r && at < nodes[p->node].next; at = nodes[at + 1].next) {
		for (size_t i = 0; !r && i < ARRAY_CNT(keywords); i++) {
			const struct keyword *k = &keywords[i];

			if (!(k->drafts & (c->is_draft7 ? OLD : NEW)) ||
			    !json_node_is(&nodes[at], k->name) ||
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

static int get_part(struct compile *c, uint32_t at, struct part *root, struct part **ret)
{
	struct json_schema *s = c->s;
	const struct json_node *n = schema_node(s, at);
	struct part *p = c->part_of[at];

	if (p) {
		*ret = p;
		return 0;
	}
	if (n->type != JSON_OBJECT && n->type != JSON_TRUE && n->type != JSON_FALSE)
		return reject(c, at, "is not a schema; expected an object, true or false");
	if (s->part_cnt == JSON_SCHEMA_PART_MAX)
		return reject(c, at, "exceeds the limit of 10000 subschemas");
	p = grow((void **)&s->parts, s->part_cnt, sizeof(struct part *)) ? NULL
									 : calloc(1, sizeof(*p));
	if (!p)
		return -ENOMEM;
	*p = (struct part){ .node = at,
			    .root = root ? root : p,
			    .types = TYPE_ANY,
			    .is_false = n->type == JSON_FALSE,
			    .length.max = UINT32_MAX,
			    .items_cnt.max = UINT32_MAX,
			    .members_cnt.max = UINT32_MAX,
			    .contains_cnt = { 1, UINT32_MAX } };
	s->parts[s->part_cnt++] = c->part_of[at] = *ret = p;
	return n->type == JSON_OBJECT ? walk(c, p) : 0;
}

/* ---- References ---- */

/* "~1" is a slash, "~0" a tilde. */
static size_t unescape(char *text, size_t len)
{
	size_t n = 0;

	for (size_t i = 0; i < len; i++) {
		bool is_escape = text[i] == '~' && i + 1 < len;

		text[n] = text[i];
		if (is_escape && text[++i] == '1')
			text[n] = '/';
		n++;
	}
	return n;
}

/* Follows a JSON pointer such as "/a/0", unescaping it in place. */
static int follow(struct compile *c, struct part *root, char *path, size_t len, struct part **ret)
{
	uint32_t at = root->node;

	while (len) {
		const char *slash = memchr(path + 1, '/', len - 1);
		size_t step = slash ? (size_t)(slash - path) : len;

		steps_take(&c->steps, schema_node(c->s, at)->cnt);
		at = json_tree_child(&c->s->tree, at, path + 1, unescape(path + 1, step - 1));
		if (!at)
			return -ENOENT;
		if (c->part_of[at])
			root = c->part_of[at]->root;
		path += step;
		len -= step;
	}
	return get_part(c, at, root, ret);
}

static int find_root(struct compile *c, const struct ref *ref, struct part **ret)
{
	const struct json_node *n = schema_node(c->s, ref->at);
	struct buf uri;
	int r;

	/* Most references are only a fragment, and so stay within their own root. */
	if (!uri_fragment(n->text, n->len)) {
		*ret = ref->part->root;
		return 0;
	}
	buf_init(&uri);
	for (uint32_t i = 0; i < c->root_cnt; i++) {
		const struct buf *base = &c->roots[i].uri;

		if (c->roots[i].part != ref->part->root)
			continue;
		if (steps_take(&c->steps, (base->len + n->len) * URI_STEPS))
			uri_resolve((char *)base->data, base->len, n->text, n->len, &uri);
		break;
	}
	r = buf_err(&uri) ? -ENOMEM : -ENOENT;
	for (uint32_t i = 0; r == -ENOENT && i < c->root_cnt; i++) {
		const struct buf *other = &c->roots[i].uri;

		steps_take(&c->steps, 1 + MIN(other->len, uri.len) / STEP_BYTES);
		if (other->len != uri.len || (uri.len && memcmp(other->data, uri.data, uri.len)))
			continue;
		*ret = c->roots[i].part;
		r = 0;
	}
	buf_fini(&uri);
	return r;
}

static int find_ref(struct compile *c, const struct ref *ref, struct part **ret)
{
	const struct json_node *n = schema_node(c->s, ref->at);
	size_t hash = uri_fragment(n->text, n->len);
	struct json_node name;
	struct buf fragment;
	struct part *root;
	int r = find_root(c, ref, &root);

	if (r)
		return r;
	buf_init(&fragment);
	if (hash < n->len)
		uri_decode(n->text + hash + 1, n->len - hash - 1, &fragment);
	name = (struct json_node){ .text = (char *)fragment.data, .len = (uint32_t)fragment.len };
	r = buf_err(&fragment);
	if (!r && (!name.len || *name.text == '/')) {
		r = follow(c, root, (char *)fragment.data, fragment.len, ret);
	} else if (!r) {
		steps_take(&c->steps, c->s->anchor_cnt);
		*ret = anchor_find(c->s, root, &name, false);
		r = *ret ? 0 : -ENOENT;
	}
	/* "$dynamicRef" behaves like "$ref" unless its target is a dynamic anchor. */
	for (uint32_t i = 0; !r && ref->is_dynamic && i < c->s->anchor_cnt; i++) {
		const struct anchor *a = &c->s->anchors[i];

		if (a->part == *ret && a->is_dynamic && a->name.len == name.len && name.len &&
		    !memcmp(a->name.text, name.text, name.len))
			ref->part->dynamic_name = schema_node(
				c->s, json_tree_find(&c->s->tree, a->part->node, "$dynamicAnchor"));
	}
	buf_fini(&fragment);
	return r;
}

static int find_refs(struct compile *c)
{
	for (uint32_t i = 0; i < c->ref_cnt; i++) {
		struct ref ref = c->refs[i]; /* a copy, because find_ref() may grow the array */
		struct part *to = NULL;
		int r = c->steps ? find_ref(c, &ref, &to) : -E2BIG;

		if (r == -E2BIG || (r == -ENOENT && !c->steps))
			return reject(c, ref.at, TOO_MANY_NAMES);
		if (r == -ENOENT)
			return reject(c, ref.at,
				      "cannot be resolved; it must point into this schema or one "
				      "of its references");
		if (r)
			return r;
		if (ref.is_dynamic)
			ref.part->dynamic = to;
		else
			ref.part->ref = to;
	}
	return 0;
}

/* ---- Entry points ---- */

static int find_draft(struct compile *c, uint32_t root)
{
	uint32_t at = json_tree_find(&c->s->tree, root, "$schema");
	const struct json_node *n = at ? schema_node(c->s, at) : NULL;

	c->is_draft7 = false;
	if (!n || json_node_is(n, "https://json-schema.org/draft/2020-12/schema") ||
	    json_node_is(n, "https://json-schema.org/draft/2020-12/schema#"))
		return 0;
	c->is_draft7 = json_node_is(n, "http://json-schema.org/draft-07/schema#") ||
		       json_node_is(n, "http://json-schema.org/draft-07/schema") ||
		       json_node_is(n, "https://json-schema.org/draft-07/schema#");
	return c->is_draft7 ? 0 : reject(c, at, "is an unsupported draft; use 2020-12 or draft-07");
}

/* Compiles one source. It is a root under its name, whether or not it also has an "$id". */
static int put_source(struct compile *c, const struct source *source)
{
	struct part *top = NULL;
	uint32_t cnt = c->root_cnt;
	int r = find_draft(c, source->root);

	if (!r)
		r = get_part(c, source->root, NULL, &top);
	ASSERT(r || top);
	if (r || (!*source->name && c->root_cnt > cnt && c->roots[cnt].part == top))
		return r;
	top->root = NULL;
	r = put_root(c, top, source->name, strlen(source->name));
	/* A relative name is also valid relative to the "$id" of the schema that uses it. */
	if (!r && top != c->s->parts[0]) {
		top->root = c->s->parts[0];
		r = put_root(c, top, source->name, strlen(source->name));
	}
	return r;
}

int json_schema_new(const struct sources *sources, struct json_schema **ret,
		    char ret_sentence[SENTENCE_MAX])
{
	struct json_schema *s = calloc(1, sizeof(*s));
	struct compile c = { .s = s,
			     .steps = steps_to_compile(&sources->joined),
			     .message = ret_sentence };
	int r;

	if (!s)
		return -ENOMEM;
	s->sources = sources;
	s->tree = sources->joined;
	c.part_of = calloc(s->tree.cnt, sizeof(struct part *));
	r = c.part_of ? 0 : -ENOMEM;
	for (uint32_t i = 0; !r && i < sources->cnt; i++)
		r = put_source(&c, &sources->v[i]);
	if (!r)
		r = find_refs(&c);
	for (uint32_t i = 0; i < c.root_cnt; i++)
		buf_fini(&c.roots[i].uri);
	free(c.roots);
	free(c.refs);
	free(c.part_of);
	if (r)
		json_schema_free(s);
	else
		*ret = s;
	return r;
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
