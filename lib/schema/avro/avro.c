#include "lib/schema/avro/avro_impl.h"

#include "lib/base/array.h"
#include "lib/base/buf.h"
#include "lib/schema/decimal.h"

#include <errno.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *const avro_kind_names[] = { "null",	  "boolean", "int",    "long",	"float",
					"double", "bytes",   "string", "fixed", "enum",
					"record", "array",   "map",    "union" };

#define TOO_COMPLEX                                                                                \
	"is too complex: too many or too long names, or a default with too many alternatives"

struct compile {
	struct avro *a;
	void *names;	/* tsearch(3) tree of the named types */
	uint64_t steps; /* remaining budget for names and defaults */
	char *message;
};

/* The namespace of a type, such as "com.example". The text is borrowed. */
struct space {
	const char *text;
	size_t len;
};

static int reject(struct compile *c, uint32_t at, const char *what)
{
	int r = sources_reject(c->a->sources, at, what, c->message);

	ASSERT(r < 0);
	return r;
}

static struct avro_type *add_type(struct compile *c, enum avro_kind kind, uint32_t at)
{
	struct avro *a = c->a;
	struct avro_type *t;

	if (ARRAY_RESERVE(a->types, a->type_cnt, a->type_cap, 16))
		return NULL;
	t = calloc(1, sizeof(*t));
	if (!t)
		return NULL;
	t->kind = kind;
	t->node = at;
	a->types[a->type_cnt++] = t;
	return t;
}

static bool is_name(const char *text, size_t len, bool may_have_dots)
{
	for (size_t i = 0; i < len; i++) {
		char c = text[i];
		bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
		bool is_first = !i || text[i - 1] == '.';

		if (!is_letter && (is_first || c < '0' || c > '9') &&
		    !(c == '.' && may_have_dots && !is_first))
			return false;
	}
	return len && text[len - 1] != '.';
}

/* Returns the allocated full name for a name in this namespace, or NULL if out of memory. */
static char *full_name(const struct json_node *n, const struct space *s)
{
	struct buf name = { 0 };

	if (s->len && !memchr(n->text, '.', n->len)) {
		buf_put(&name, s->text, s->len);
		buf_put_str(&name, ".");
	}
	buf_put(&name, n->text, n->len);
	buf_put_u8(&name, 0);
	if (!buf_err(&name))
		return (char *)name.data;
	buf_fini(&name);
	return NULL;
}

static int compare_types(const void *a, const void *b)
{
	const struct avro_type *x = a, *y = b;

	return strcmp(x->name, y->name);
}

static int compare_names(const void *a, const void *b)
{
	return json_node_compare(*(const struct json_node *const *)a,
				 *(const struct json_node *const *)b);
}

static int get_type(struct compile *c, uint32_t at, struct space space, struct avro_type **ret);

/* Resolves the name of a primitive type or of a previously defined type. */
static int get_named(struct compile *c, uint32_t at, const struct space *space,
		     struct avro_type **ret)
{
	const struct json_node *n = avro_node(c->a, at);
	struct avro_type key = { 0 }, **known;
	char why[SENTENCE_MAX];

	for (unsigned i = 0; i <= AVRO_STRING; i++) {
		if (!json_node_is(n, avro_kind_names[i]))
			continue;
		*ret = add_type(c, (enum avro_kind)i, at);
		return *ret ? 0 : -ENOMEM;
	}
	key.name = n->len ? full_name(n, space) : NULL;
	if (!key.name)
		return n->len ? -ENOMEM : reject(c, at, "is not a type");
	steps_take(&c->steps, NAME_STEPS + strlen(key.name) / 8);
	known = tfind(&key, &c->names, compare_types);
	free(key.name);
	/* Like Avro's Java library, fall back to a type without a namespace. */
	if (!known && space->len)
		return get_named(c, at, &(struct space){ "", 0 }, ret);
	*ret = known ? *known : NULL;
	if (known)
		return 0;
	snprintf(why, sizeof(why), "\"%.*s\" is neither an Avro type nor a previously defined name",
		 (int)MIN(n->len, 64U), n->text);
	return reject(c, at, why);
}

static int get_subs(struct avro_type *t, uint32_t cnt)
{
	t->subs = calloc(cnt + 1, sizeof(struct avro_type *));
	return t->subs ? 0 : -ENOMEM;
}

static int get_union(struct compile *c, uint32_t at, struct space space, struct avro_type **ret)
{
	uint32_t end = avro_node(c->a, at)->next;
	struct avro_type *t = add_type(c, AVRO_UNION, at);
	int r = t ? get_subs(t, avro_node(c->a, at)->cnt) : -ENOMEM;

	for (uint32_t i = at + 1; !r && i < end; i = avro_node(c->a, i)->next) {
		struct avro_type *sub;

		r = get_type(c, i, space, &sub);
		if (r)
			break;
		if (sub->kind == AVRO_UNION)
			return reject(c, i, "is a union within a union");
		steps_take(&c->steps, t->sub_cnt);
		for (uint32_t k = 0; k < t->sub_cnt; k++)
			if (avro_has_name(sub) ? t->subs[k] == sub : t->subs[k]->kind == sub->kind)
				return reject(c, i, "occurs twice in the union");
		t->subs[t->sub_cnt++] = sub;
	}
	*ret = t;
	return r;
}

static int put_name(struct compile *c, struct avro_type *t, struct space *space)
{
	uint32_t at = json_tree_find(&c->a->tree, t->node, "name");
	uint32_t within = json_tree_find(&c->a->tree, t->node, "namespace");
	const struct json_node *n = avro_node(c->a, at);
	const char *dot;
	struct avro_type **known;

	if (!at || n->type != JSON_STRING || !is_name(n->text, n->len, true))
		return reject(c, at ? at : t->node, at ? "is not a valid name" : "has no \"name\"");
	if (within && avro_node(c->a, within)->type == JSON_STRING)
		*space = (struct space){ avro_node(c->a, within)->text,
					 avro_node(c->a, within)->len };
	t->name = full_name(n, space);
	if (!t->name)
		return -ENOMEM;
	t->name_len = strlen(t->name);
	dot = strrchr(t->name, '.');
	t->short_name = dot ? dot + 1 : t->name;
	*space = (struct space){ t->name, dot ? (size_t)(dot - t->name) : 0 };
	/* Each name stores its own copy of the namespace, so charge for the full length. */
	steps_take(&c->steps, t->name_len * STEP_BYTES);
	known = tsearch(t, &c->names, compare_types);
	if (!known)
		return -ENOMEM;
	return *known == t ? 0 : reject(c, at, "duplicates the name of an earlier type");
}

static int sort_fields(struct compile *c, struct avro_type *t)
{
	const struct json_node **names = calloc(t->sub_cnt + 1, sizeof(struct json_node *));
	uint32_t duplicate = 0;

	if (!names)
		return -ENOMEM;
	for (uint32_t i = 0; i < t->sub_cnt; i++)
		names[i] = avro_field_name(c->a, t, i);
	qsort(names, t->sub_cnt, sizeof(struct json_node *), compare_names);
	for (uint32_t i = 1; i < t->sub_cnt && !duplicate; i++)
		if (!compare_names(&names[i - 1], &names[i]))
			duplicate = (uint32_t)(MAX(names[i - 1], names[i]) - c->a->tree.nodes);
	t->names = names;
	return duplicate ? reject(c, duplicate, "duplicates the name of an earlier field") : 0;
}

static int put_fields(struct compile *c, struct avro_type *t, struct space space)
{
	const struct avro *a = c->a;
	uint32_t list = json_tree_find(&a->tree, t->node, "fields"), end = avro_node(a, list)->next;
	int r;

	if (!list || avro_node(a, list)->type != JSON_ARRAY)
		return reject(c, t->node, "has no array \"fields\"");
	r = get_subs(t, avro_node(a, list)->cnt);
	t->fields = calloc(avro_node(a, list)->cnt + 1, sizeof(*t->fields));
	if (!t->fields)
		r = -ENOMEM;
	for (uint32_t i = list + 1; !r && i < end; i = avro_node(a, i)->next) {
		uint32_t name = json_tree_find(&a->tree, i, "name");
		uint32_t type = json_tree_find(&a->tree, i, "type");
		struct avro_field *f = &t->fields[t->sub_cnt];
		const struct json_node *n = avro_node(a, name);

		*f = (struct avro_field){ i, name, json_tree_find(&a->tree, i, "default"),
					  json_tree_find(&a->tree, i, "aliases") };
		if (!name || !type || n->type != JSON_STRING || !is_name(n->text, n->len, false))
			return reject(c, i, "must have \"name\" and \"type\"");
		r = get_type(c, type, space, &t->subs[t->sub_cnt]);
		if (!r && f->def && !avro_takes_default(a, t->subs[t->sub_cnt], f->def, &c->steps))
			r = reject(c, f->def,
				   c->steps ? "is not a value of the field's type" : TOO_COMPLEX);
		t->sub_cnt++;
	}
	return r ? r : sort_fields(c, t);
}

int64_t avro_find_symbol(const struct avro *a, const struct avro_type *t,
			 const struct json_node *symbol)
{
	const struct json_node *list = avro_node(a, t->symbols_at), **found;

	if (symbol->type != JSON_STRING)
		return -1;
	found = bsearch(&symbol, t->symbols, list->cnt, sizeof(struct json_node *), compare_names);
	return found ? *found - list - 1 : -1;
}

static int compare_field(const void *key, const void *element)
{
	uint32_t at = *(const uint32_t *)key, name = ((const struct avro_field *)element)->name;

	return (at > name) - (at < name);
}

int64_t avro_find_field(const struct avro *a, const struct avro_type *t,
			const struct json_node *name)
{
	const struct json_node **found =
		bsearch(&name, t->names, t->sub_cnt, sizeof(struct json_node *), compare_names);
	const struct avro_field *f;
	uint32_t at;

	if (!found)
		return -1;
	at = (uint32_t)(*found - a->tree.nodes);
	f = bsearch(&at, t->fields, t->sub_cnt, sizeof(*f), compare_field);
	return f - t->fields;
}

static int put_symbols(struct compile *c, struct avro_type *t)
{
	uint32_t list = json_tree_find(&c->a->tree, t->node, "symbols");
	uint32_t def = json_tree_find(&c->a->tree, t->node, "default"), cnt;

	if (!list || avro_node(c->a, list)->type != JSON_ARRAY || !avro_node(c->a, list)->cnt)
		return reject(c, t->node, "has no array \"symbols\"");
	cnt = avro_node(c->a, list)->cnt;
	t->symbols_at = list;
	t->symbols = calloc(cnt, sizeof(struct json_node *));
	if (!t->symbols)
		return -ENOMEM;
	for (uint32_t i = 0; i < cnt; i++) {
		const struct json_node *n = avro_node(c->a, list + 1 + i);

		if (n->type != JSON_STRING || !is_name(n->text, n->len, false))
			return reject(c, list + 1 + i, "is not a valid name");
		t->symbols[i] = n;
	}
	qsort(t->symbols, cnt, sizeof(struct json_node *), compare_names);
	if (def && avro_find_symbol(c->a, t, avro_node(c->a, def)) < 0)
		return reject(c, def, "is not one of the symbols");
	return 0;
}

static int put_size(struct compile *c, struct avro_type *t)
{
	uint32_t at = json_tree_find(&c->a->tree, t->node, "size");
	const struct json_node *n = avro_node(c->a, at);
	struct decimal d;
	int64_t size;

	if (!at || n->type != JSON_NUMBER)
		return reject(c, t->node, "has no number \"size\"");
	decimal_get(n->text, n->len, &d);
	if (decimal_to_i64(&d, &size) || size < 0 || size > INT32_MAX)
		return reject(c, at, "is not a valid size");
	t->size = (uint32_t)size;
	return 0;
}

/* Returns a non-negative integer attribute, `absent` if there is none, or -1 if it is invalid. */
static int64_t get_count(const struct avro *a, uint32_t object, const char *name, int64_t absent)
{
	uint32_t at = json_tree_find(&a->tree, object, name);
	__int128 v;

	if (!at)
		return absent;
	return plain_get_integer(avro_node(a, at), 0, INT32_MAX, &v) ? (int64_t)v : -1;
}

/* Applies "logicalType". As the specification requires, an unknown or invalid one is ignored. */
static void put_logical(const struct avro *a, struct avro_type *t, uint32_t at)
{
	static const struct {
		const char *name;
		enum avro_kind kind;
		enum plain_time time;
		uint32_t scale;
	} times[] = { { "date", AVRO_INT, PLAIN_DATE, 0 },
		      { "time-millis", AVRO_INT, PLAIN_TIME, 3 },
		      { "time-micros", AVRO_LONG, PLAIN_TIME, 6 },
		      { "timestamp-millis", AVRO_LONG, PLAIN_UTC, 3 },
		      { "timestamp-micros", AVRO_LONG, PLAIN_UTC, 6 },
		      { "timestamp-nanos", AVRO_LONG, PLAIN_UTC, 9 },
		      { "local-timestamp-millis", AVRO_LONG, PLAIN_LOCAL, 3 },
		      { "local-timestamp-micros", AVRO_LONG, PLAIN_LOCAL, 6 },
		      { "local-timestamp-nanos", AVRO_LONG, PLAIN_LOCAL, 9 } };
	uint32_t found = json_tree_find(&a->tree, at, "logicalType");
	const struct json_node *name = avro_node(a, found);
	int64_t precision = get_count(a, at, "precision", -1), scale = get_count(a, at, "scale", 0);
	/* A fixed of n bytes holds log10(2^(8n - 1)) digits. */
	int64_t room = t->kind == AVRO_BYTES ? INT32_MAX : (8LL * t->size - 1) * 30103 / 100000;

	for (unsigned i = 0; found && i < ARRAY_CNT(times); i++) {
		if (t->kind != times[i].kind || !json_node_is(name, times[i].name))
			continue;
		t->logical = AVRO_TIME;
		t->logical_name = times[i].name;
		t->time = times[i].time;
		t->scale = times[i].scale;
	}
	if (found && json_node_is(name, "uuid") && t->size == 16) {
		t->logical = AVRO_UUID;
		t->logical_name = "uuid";
	}
	if (found && json_node_is(name, "decimal") && precision > 0 && precision <= room &&
	    scale >= 0 && scale <= precision) {
		t->logical = AVRO_DECIMAL;
		t->logical_name = "decimal";
		t->precision = (uint32_t)precision;
		t->scale = (uint32_t)scale;
	}
}

/* Compiles a complex type other than a union, such as {"type":"array","items":…}. */
static int get_complex(struct compile *c, uint32_t at, enum avro_kind kind, struct space space,
		       struct avro_type **ret)
{
	struct avro_type *t = add_type(c, kind, at);
	uint32_t sub;
	int r = t ? 0 : -ENOMEM;

	if (r)
		return r;
	*ret = t;
	if (avro_has_name(t))
		r = put_name(c, t, &space);
	if (r || kind == AVRO_RECORD)
		return r ? r : put_fields(c, t, space);
	if (kind == AVRO_ENUM)
		return put_symbols(c, t);
	if (kind == AVRO_FIXED) {
		r = put_size(c, t);
		put_logical(c->a, t, at);
		return r;
	}
	sub = json_tree_find(&c->a->tree, at, kind == AVRO_ARRAY ? "items" : "values");
	if (!sub)
		return reject(c, at, kind == AVRO_ARRAY ? "has no \"items\"" : "has no \"values\"");
	r = get_subs(t, 1);
	t->sub_cnt = !r;
	return r ? r : get_type(c, sub, space, &t->subs[0]);
}

static int get_type(struct compile *c, uint32_t at, struct space space, struct avro_type **ret)
{
	const struct json_node *n = avro_node(c->a, at);
	uint32_t type;
	int r;

	if (!c->steps)
		return reject(c, at, TOO_COMPLEX);
	if (n->type == JSON_STRING)
		return get_named(c, at, &space, ret);
	if (n->type == JSON_ARRAY)
		return get_union(c, at, space, ret);
	type = json_tree_find(&c->a->tree, at, "type");
	if (!type)
		return reject(
			c, at,
			"is not a type; expected a name, an array or an object with \"type\"");
	for (unsigned i = AVRO_FIXED; i <= AVRO_MAP; i++)
		if (json_node_is(avro_node(c->a, type), avro_kind_names[i]))
			return get_complex(c, at, (enum avro_kind)i, space, ret);
	r = get_type(c, type, space, ret);
	if (!r && (*ret)->kind <= AVRO_STRING && (*ret)->node == type)
		put_logical(c->a, *ret, at);
	return r;
}

static void free_nothing(void *type)
{
	(void)type;
}

/* One schema can be referenced under the names of several types that it defines. */
static bool is_repeated(const struct sources *s, uint32_t idx)
{
	for (uint32_t i = 1; i < idx; i++)
		if (s->v[i].len == s->v[idx].len &&
		    !memcmp(s->v[i].text, s->v[idx].text, s->v[i].len))
			return true;
	return false;
}

int avro_new(const struct sources *sources, struct avro **ret, char ret_sentence[SENTENCE_MAX])
{
	struct avro *a = calloc(1, sizeof(*a));
	struct compile c = { .a = a,
			     .steps = steps_to_compile(&sources->joined),
			     .message = ret_sentence };
	int r = 0;

	if (!a)
		return -ENOMEM;
	a->sources = sources;
	a->tree = sources->joined;
	for (uint32_t i = 1; !r && i < sources->cnt; i++)
		if (!is_repeated(sources, i))
			r = get_type(&c, sources->v[i].root, (struct space){ "", 0 }, &a->root);
	if (!r)
		r = get_type(&c, 0, (struct space){ "", 0 }, &a->root);
	tdestroy(c.names, free_nothing);
	if (r)
		avro_free(a);
	else
		*ret = a;
	return r;
}

void avro_free(struct avro *a)
{
	if (!a)
		return;
	for (uint32_t i = 0; i < a->type_cnt; i++) {
		free(a->types[i]->name);
		free(a->types[i]->subs);
		free(a->types[i]->fields);
		free(a->types[i]->symbols);
		free(a->types[i]->names);
		free(a->types[i]);
	}
	free(a->types);
	free(a);
}
