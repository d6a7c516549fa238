#include "lib/schema/canonical.h"

#include "lib/record/json_text.h"
#include "lib/schema/plain.h"

#include <errno.h>
#include <stdlib.h>

/* The meaning of a node. Arrays pass theirs on to their elements. */
enum role { ROLE_DATA, ROLE_TYPE, ROLE_FIELD };

struct writer {
	struct buf *out;
	const struct json_tree *t;
	struct json_node space; /* the enclosing Avro namespace */
};

static void put_node(struct writer w, uint32_t at, enum role role);

/* Splits "a.b.C". A name without a dot leaves *space as it is. */
static struct json_node split_name(const struct json_node *n, struct json_node *space)
{
	const char *dot = memrchr(n->text, '.', n->len);
	struct json_node name = *n;

	if (dot) {
		space->text = n->text;
		space->len = (uint32_t)(dot - n->text);
		name.text = dot + 1;
		name.len -= space->len + 1;
	}
	return name;
}

/* Writes a name, with its namespace only if that differs from the enclosing one. */
static void put_name(const struct writer *w, const struct json_node *n, struct json_node *space)
{
	struct json_node name = split_name(n, space);
	bool is_inherited = space->text == w->space.text && space->len == w->space.len;

	if (!is_inherited && json_node_compare(space, &w->space)) {
		json_put_string(w->out, space->text, space->len);
		buf_put_str(w->out, ".");
	}
	json_put_string(w->out, name.text, name.len);
}

static enum role role_of(const struct json_node *key, enum role outer)
{
	if (outer != ROLE_DATA && json_node_is(key, "type"))
		return ROLE_TYPE;
	if (outer == ROLE_TYPE && (json_node_is(key, "items") || json_node_is(key, "values")))
		return ROLE_TYPE;
	return outer == ROLE_TYPE && json_node_is(key, "fields") ? ROLE_FIELD : ROLE_DATA;
}

/* If the object defines a named type, writes its name, enters its namespace and returns true. */
static bool put_definition(struct writer *w, uint32_t at)
{
	const struct json_node *nodes = w->t->nodes;
	const struct json_node *type = &nodes[json_tree_find(w->t, at, "type")];
	const struct json_node *name = &nodes[json_tree_find(w->t, at, "name")];
	const struct json_node *within = &nodes[json_tree_find(w->t, at, "namespace")];
	struct json_node space = within->type == JSON_STRING ? *within : w->space;

	if (name->type != JSON_STRING ||
	    !(json_node_is(type, "record") || json_node_is(type, "enum") ||
	      json_node_is(type, "fixed")))
		return false;
	buf_put_str(w->out, "\"name\":");
	put_name(w, name, &space);
	w->space = space;
	return true;
}

static void put_object(struct writer w, uint32_t at, enum role role)
{
	const struct json_node *nodes = w.t->nodes;
	const struct json_node **keys = calloc(nodes[at].cnt + 1, sizeof(struct json_node *));
	uint32_t cnt = 0;
	bool is_named;

	if (!keys) {
		w.out->err = -ENOMEM;
		return;
	}
	buf_put_str(w.out, "{");
	is_named = role == ROLE_TYPE && put_definition(&w, at);
	for (uint32_t i = at + 1; i < nodes[at].next; i = nodes[i + 1].next)
		if (!is_named ||
		    !(json_node_is(&nodes[i], "name") || json_node_is(&nodes[i], "namespace")))
			keys[cnt++] = &nodes[i];
	qsort(keys, cnt, sizeof(struct json_node *), plain_compare_keys);
	for (uint32_t i = 0; i < cnt; i++) {
		buf_put_str(w.out, i || is_named ? "," : "");
		json_put_string(w.out, keys[i]->text, keys[i]->len);
		buf_put_str(w.out, ":");
		put_node(w, (uint32_t)(keys[i] - nodes) + 1, role_of(keys[i], role));
	}
	buf_put_str(w.out, "}");
	free(keys);
}

static void put_node(struct writer w, uint32_t at, enum role role)
{
	const struct json_node *n = &w.t->nodes[at];
	struct json_node space = w.space;

	if (n->type == JSON_OBJECT && role == ROLE_TYPE && n->cnt == 1) {
		put_node(w, at + 2, role);
	} else if (n->type == JSON_OBJECT) {
		put_object(w, at, role);
	} else if (n->type == JSON_ARRAY) {
		buf_put_str(w.out, "[");
		for (uint32_t i = at + 1; i < n->next; i = w.t->nodes[i].next) {
			buf_put_str(w.out, i > at + 1 ? "," : "");
			put_node(w, i, role);
		}
		buf_put_str(w.out, "]");
	} else if (n->type == JSON_STRING && role == ROLE_TYPE) {
		put_name(&w, n, &space);
	} else {
		plain_put_tree(w.out, w.t, at);
	}
}

void canonical_put_json(struct buf *out, const struct json_tree *t)
{
	put_node((struct writer){ .out = out, .t = t }, 0, ROLE_DATA);
}

void canonical_put_avro(struct buf *out, const struct json_tree *t)
{
	put_node((struct writer){ .out = out, .t = t }, 0, ROLE_TYPE);
}
