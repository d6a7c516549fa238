/*
 * Decides whether two subschemas have the same constraints. Annotations, unused definitions and the
 * names of definitions do not matter, because compiled parts do not have them.
 *
 * A search visits pairs of parts breadth-first and assumes that a pair it has seen is equal. Its
 * results are cached, because the compatibility check asks about every level of a schema.
 */
#include "lib/schema/json/json_schema_impl.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define PAIR_STEPS 30U

/* The result of the comparison for one part of schema `a`. */
struct likeness {
	const struct part *same, *different;
	uint32_t cause; /* index of the part that led the current search here */
	bool is_queued;
};

int sameness_init(struct sameness *s, const struct json_schema *a, const struct json_schema *b,
		  uint64_t *steps)
{
	*s = (struct sameness){ .a = a, .b = b, .steps = steps };
	s->known = calloc(a->part_cnt, sizeof(*s->known));
	s->queue = calloc(a->part_cnt, sizeof(*s->queue));
	return s->known && s->queue ? 0 : -ENOMEM;
}

void sameness_fini(struct sameness *s)
{
	free(s->known);
	free(s->queue);
}

/* Queues a pair. Returns false if it is known to differ. */
static bool assume(struct sameness *s, const struct part *x, const struct part *y)
{
	struct likeness *known = x ? &s->known[x->idx] : NULL;

	if (!x || !y)
		return x == y;
	if (known->same == y)
		return true;
	if (known->is_queued || known->different == y)
		return false;
	*known = (struct likeness){ y, known->different, s->current, true };
	s->queue[s->cnt++] = x->idx;
	return true;
}

static bool same_value(struct sameness *s, uint32_t x, uint32_t y)
{
	return x && y ? value_is_equal(&s->a->tree, x, &s->b->tree, y, s->steps) : x == y;
}

static bool same_text(struct sameness *s, const struct json_node *x, const struct json_node *y)
{
	return x->len == y->len && steps_take(s->steps, 1 + x->len / STEP_BYTES) &&
	       !memcmp(x->text, y->text, x->len);
}

static bool same_list(struct sameness *s, const struct part_list *x, const struct part_list *y)
{
	for (uint32_t i = 0; x->cnt == y->cnt && i < x->cnt; i++)
		if (!steps_take(s->steps, 1) || !assume(s, x->v[i], y->v[i]))
			return false;
	return x->cnt == y->cnt;
}

static bool same_named(struct sameness *s, const struct named_list *x, const struct named_list *y)
{
	for (uint32_t i = 0; x->cnt == y->cnt && i < x->cnt; i++)
		if (!same_text(s, &(struct json_node){ .text = x->v[i].name, .len = x->v[i].len },
			       &(struct json_node){ .text = y->v[i].name, .len = y->v[i].len }) ||
		    !assume(s, x->v[i].part, y->v[i].part))
			return false;
	return x->cnt == y->cnt;
}

static bool same_patterns(struct sameness *s, const struct pattern_list *x,
			  const struct pattern_list *y)
{
	for (uint32_t i = 0; x->cnt == y->cnt && i < x->cnt; i++)
		if (!same_text(s, x->v[i].text, y->v[i].text) ||
		    !assume(s, x->v[i].part, y->v[i].part))
			return false;
	return x->cnt == y->cnt;
}

/* Compares the lists of names in "dependentRequired" or "dependencies". */
static bool same_dependent(struct sameness *s, uint32_t x, uint32_t y)
{
	const struct json_node *a = s->a->tree.nodes, *b = s->b->tree.nodes;

	if (!x || !y || a[x].cnt != b[y].cnt)
		return !x && !y;
	for (uint32_t i = x + 1; i < a[x].next; i = a[i + 1].next) {
		uint32_t other = json_tree_child(&s->b->tree, y, a[i].text, a[i].len);

		if (!steps_take(s->steps, (uint64_t)b[y].cnt * (1 + a[i].len / STEP_BYTES)) ||
		    !other)
			return false;
		if ((a[i + 1].type == JSON_ARRAY || b[other].type == JSON_ARRAY) &&
		    !same_value(s, i + 1, other))
			return false;
	}
	return true;
}

/* The target of a dynamic reference can be any dynamic anchor. */
static bool same_anchors(struct sameness *s)
{
	for (uint32_t i = 0; s->a->anchor_cnt == s->b->anchor_cnt && i < s->a->anchor_cnt; i++) {
		const struct anchor *x = &s->a->anchors[i], *y = &s->b->anchors[i];

		if (!steps_take(s->steps, 1) || x->is_dynamic != y->is_dynamic ||
		    (x->is_dynamic &&
		     (!same_text(s, &x->name, &y->name) || !assume(s, x->part, y->part) ||
		      !assume(s, x->root, y->root))))
			return false;
	}
	return s->a->anchor_cnt == s->b->anchor_cnt;
}

static bool same_conditions(struct sameness *s, const struct part *x, const struct part *y)
{
	return assume(s, x->if_, y->if_) && assume(s, x->then, y->then) &&
	       assume(s, x->else_, y->else_) && same_named(s, &x->dependent, &y->dependent) &&
	       same_dependent(s, x->dependent_at, y->dependent_at);
}

static bool same_span(struct count_span x, struct count_span y)
{
	return x.min == y.min && x.max == y.max;
}

static bool same_assertions(struct sameness *s, const struct part *x, const struct part *y)
{
	return x->is_false == y->is_false && x->types == y->types && x->is_unique == y->is_unique &&
	       same_span(x->length, y->length) && same_span(x->items_cnt, y->items_cnt) &&
	       same_span(x->members_cnt, y->members_cnt) &&
	       same_span(x->contains_cnt, y->contains_cnt) &&
	       same_value(s, x->enum_at, y->enum_at) && same_value(s, x->const_at, y->const_at) &&
	       same_value(s, x->min_at, y->min_at) && same_value(s, x->max_at, y->max_at) &&
	       same_value(s, x->above_at, y->above_at) && same_value(s, x->below_at, y->below_at) &&
	       same_value(s, x->multiple_at, y->multiple_at) &&
	       same_value(s, x->required_at, y->required_at) &&
	       same_value(s, x->pattern_at, y->pattern_at);
}

static bool same_applicators(struct sameness *s, const struct part *x, const struct part *y)
{
	if (x->contains && (x->draft == DRAFT_2020) != (y->draft == DRAFT_2020))
		return false;
	if ((x->dynamic_name.text || y->dynamic_name.text) &&
	    !(x->dynamic_name.text && y->dynamic_name.text &&
	      same_text(s, &x->dynamic_name, &y->dynamic_name) && same_anchors(s)))
		return false;
	return same_list(s, &x->all_of, &y->all_of) && same_list(s, &x->any_of, &y->any_of) &&
	       same_list(s, &x->one_of, &y->one_of) && same_list(s, &x->prefix, &y->prefix) &&
	       assume(s, x->not, y->not) && assume(s, x->items, y->items) &&
	       assume(s, x->contains, y->contains) && assume(s, x->additional, y->additional) &&
	       assume(s, x->unevaluated_items, y->unevaluated_items) &&
	       assume(s, x->unevaluated_members, y->unevaluated_members) &&
	       assume(s, x->names, y->names) && same_named(s, &x->properties, &y->properties) &&
	       same_patterns(s, &x->patterns, &y->patterns) && assume(s, x->ref, y->ref) &&
	       assume(s, x->dynamic, y->dynamic) && same_conditions(s, x, y);
}

/* Checks the queued pairs, and keeps the assumptions only if all of them hold. */
static bool search(struct sameness *s, bool is_same)
{
	for (uint32_t i = 0; is_same && i < s->cnt; i++) {
		const struct part *x = s->a->parts[s->queue[i]], *y = s->known[x->idx].same;

		s->current = x->idx;
		is_same = steps_take(s->steps, PAIR_STEPS) && same_assertions(s, x, y) &&
			  same_applicators(s, x, y);
	}
	/* A difference also separates the pairs that led to it. */
	for (uint32_t i = s->current; !is_same && i != UINT32_MAX; i = s->known[i].cause)
		s->known[i].different = s->known[i].same;
	for (; s->cnt; s->cnt--) {
		struct likeness *known = &s->known[s->queue[s->cnt - 1]];

		known->is_queued = false;
		known->same = is_same ? known->same : NULL;
	}
	return is_same;
}

bool sameness_of_parts(struct sameness *s, const struct part *x, const struct part *y)
{
	s->current = UINT32_MAX;
	return search(s, assume(s, x, y));
}

bool sameness_of_conditions(struct sameness *s, const struct part *x, const struct part *y)
{
	s->current = UINT32_MAX;
	return search(s, same_conditions(s, x, y));
}
