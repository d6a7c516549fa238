/* Records the "$id" values and anchors of a JSON Schema, and resolves its references. */
#include "lib/schema/json/json_schema_compile.h"
#include "lib/schema/json/uri.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Cost of resolving a reference, per byte of the reference and its base URI. */
#define URI_STEPS 4U
#define TOO_MANY_NAMES "exceeds the limit on the number or length of \"$id\" values and references"

/* A URI that names a part. If a part has several, the last one is its base URI. */
struct root {
	struct part *part;
	struct buf uri;
};

struct ref {
	struct part *part;
	uint32_t at; /* node of the reference string */
	bool is_dynamic;
};

int refs_put_root(struct compile *c, struct part *p, const char *id, size_t len)
{
	const struct root *outer = NULL;
	struct root *root;
	int r = compile_grow((void **)&c->roots, c->root_cnt, sizeof(*c->roots));

	if (r)
		return r;
	for (uint32_t i = 0; i < c->root_cnt; i++)
		if (c->roots[i].part == p->root)
			outer = &c->roots[i];
	root = &c->roots[c->root_cnt++];
	root->part = p->root = p;
	buf_init(&root->uri);
	if (len)
		uri_resolve(outer && outer->uri.len ? (char *)outer->uri.data : "",
			    outer ? outer->uri.len : 0, id, len, &root->uri);
	/* Each root stores its own copy of the base URI, so charge for the full length. */
	if (!steps_take(&c->steps, c->root_cnt + root->uri.len * STEP_BYTES))
		return reject(c, p->node, TOO_MANY_NAMES);
	return buf_err(&root->uri);
}

static int put_anchor(struct compile *c, struct part *p, struct json_node name, bool is_dynamic)
{
	struct json_schema *s = c->s;
	int r = compile_grow((void **)&s->anchors, s->anchor_cnt, sizeof(*s->anchors));

	if (!r)
		s->anchors[s->anchor_cnt++] = (struct anchor){
			.root = p->root, .part = p, .name = name, .is_dynamic = is_dynamic
		};
	return r;
}

/* Until draft 7, a fragment in the identifier defines an anchor. */
static int put_id(struct compile *c, struct part *p, uint32_t at)
{
	const struct json_node *n = schema_node(c->s, at);
	uint32_t hash;
	int r = 0;

	if (n->type != JSON_STRING)
		return reject(c, at, "is not a string");
	hash = (uint32_t)uri_fragment(n->text, n->len);
	if (hash + 1 >= n->len)
		return refs_put_root(c, p, n->text, n->len);
	if (p->draft > DRAFT_7) {
		c->needs_draft7 = true;
		return reject(c, at, "has a fragment: use \"$anchor\"");
	}
	if (hash)
		r = refs_put_root(c, p, n->text, n->len);
	return r ? r
		 : put_anchor(c, p,
			      (struct json_node){ .text = n->text + hash + 1,
						  .len = n->len - hash - 1 },
			      false);
}

int refs_put_names(struct compile *c, struct part *p)
{
	static const char *const anchors[] = { "$anchor", "$dynamicAnchor" };
	const struct json_tree *t = &c->s->tree;
	uint32_t at = json_tree_find(t, p->node, p->draft == DRAFT_4 ? "id" : "$id");
	unsigned cnt = p->draft == DRAFT_2020 ? 2 : p->draft == DRAFT_2019;
	int r = at ? put_id(c, p, at) : 0;

	for (unsigned i = 0; !r && i < cnt; i++) {
		at = json_tree_find(t, p->node, anchors[i]);
		if (at && (t->nodes[at].type != JSON_STRING || !t->nodes[at].len))
			return reject(c, at, "is not a valid name");
		if (at)
			r = put_anchor(c, p, t->nodes[at], i == 1);
	}
	/* "$recursiveAnchor" is a dynamic anchor with an empty name. */
	at = p->draft == DRAFT_2019 ? json_tree_find(t, p->node, "$recursiveAnchor") : 0;
	if (!r && at && t->nodes[at].type == JSON_TRUE && p->root == p)
		r = put_anchor(c, p, (struct json_node){ .text = "" }, true);
	return r;
}

int refs_add(struct compile *c, uint32_t at, struct part *p, bool is_dynamic)
{
	int r;

	if (schema_node(c->s, at)->type != JSON_STRING)
		return reject(c, at, "is not a string");
	r = compile_grow((void **)&c->refs, c->ref_cnt, sizeof(*c->refs));
	if (!r)
		c->refs[c->ref_cnt++] =
			(struct ref){ .part = p, .at = at, .is_dynamic = is_dynamic };
	return r;
}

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
	return compile_part(c, at, root, ret);
}

/* Finds the root that a reference names, relative to a base URI. */
static int find_uri(struct compile *c, const struct buf *base, const struct json_node *n,
		    struct part **ret)
{
	struct buf uri = { 0 };
	int r;

	if (!steps_take(&c->steps, (base->len + n->len) * URI_STEPS))
		return -ENOENT;
	uri_resolve(base->len ? (char *)base->data : "", base->len, n->text, n->len, &uri);
	r = buf_err(&uri) ? -ENOMEM : -ENOENT;
	for (uint32_t i = 0; r == -ENOENT && i < c->root_cnt; i++) {
		const struct buf *other = &c->roots[i].uri;

		steps_take(&c->steps, 1 + MIN(other->len, uri.len) / STEP_BYTES);
		if (other->len != uri.len ||
		    (uri.len && memcmp(other->data, uri.data, uri.len) != 0))
			continue;
		*ret = c->roots[i].part;
		r = 0;
	}
	buf_fini(&uri);
	return r;
}

static int find_root(struct compile *c, const struct ref *ref, struct part **ret)
{
	const struct json_node *n = schema_node(c->s, ref->at);
	uint32_t base = c->root_cnt - 1;
	int r;

	/* Most references are only a fragment, and so stay within their own root. */
	if (!uri_fragment(n->text, n->len)) {
		*ret = ref->part->root;
		return 0;
	}
	while (c->roots[base].part != ref->part->root)
		base--;
	steps_take(&c->steps, c->root_cnt - base);
	r = find_uri(c, &c->roots[base].uri, n, ret);
	/* Clients name a referenced schema by the text of the "$ref", whatever the base is. */
	return r == -ENOENT ? find_uri(c, &(struct buf){ 0 }, n, ret) : r;
}

static int find_ref(struct compile *c, const struct ref *ref, struct part **ret)
{
	const struct json_node *n = schema_node(c->s, ref->at);
	size_t hash = uri_fragment(n->text, n->len);
	struct json_node name;
	struct buf fragment = { 0 };
	struct part *root;
	int r = find_root(c, ref, &root);

	if (r)
		return r;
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

		if (steps_take(&c->steps, 1) && a->part == *ret && a->is_dynamic &&
		    a->name.len == name.len &&
		    (!name.len || !memcmp(a->name.text, name.text, name.len)))
			ref->part->dynamic_name = a->name;
	}
	buf_fini(&fragment);
	return r;
}

static int unresolved(struct compile *c, uint32_t at)
{
	const struct json_node *n = schema_node(c->s, at);
	char why[SENTENCE_MAX];

	snprintf(why, sizeof(why),
		 "\"%.*s\" is neither in this schema nor in one of its references",
		 (int)MIN(n->len, 100U), n->text);
	return reject(c, at, why);
}

int refs_resolve(struct compile *c)
{
	for (uint32_t i = 0; i < c->ref_cnt; i++) {
		struct ref ref = c->refs[i]; /* a copy, because find_ref() may grow the array */
		struct part *to = NULL;
		int r = c->steps ? find_ref(c, &ref, &to) : -E2BIG;

		if (r == -E2BIG || (r == -ENOENT && !c->steps))
			return reject(c, ref.at, TOO_MANY_NAMES);
		if (r == -ENOENT)
			return unresolved(c, ref.at);
		if (r)
			return r;
		if (ref.is_dynamic)
			ref.part->dynamic = to;
		else
			ref.part->ref = to;
	}
	return 0;
}
void refs_fini(struct compile *c)
{
	for (uint32_t i = 0; i < c->root_cnt; i++)
		buf_fini(&c->roots[i].uri);
	free(c->roots);
	free(c->refs);
}
