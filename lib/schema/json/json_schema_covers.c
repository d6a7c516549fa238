/*
 * Checks whether one schema (wide) accepts every value that another (narrow) accepts.
 *
 * The narrow schema is treated as a conjunction of subschemas: itself, the targets of its
 * references and the elements of its "allOf". Each keyword of the wide schema must be implied by
 * one of them. A recursive schema that reaches a comparison already in progress passes that
 * comparison.
 *
 * The check is conservative: it fails if it cannot prove inclusion. The exception is "oneOf", which
 * is treated as "anyOf", as in other schema registries, so that an alternative can be added.
 */
#include "lib/schema/json/json_schema_impl.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define CONJUNCTION_MAX 32U
#define DEPTH_MAX 100U
/* Cost of one comparison, in steps. Each enclosing comparison adds one step. */
#define COMPARE_STEPS 40U

struct conjunction {
	const struct part *v[CONJUNCTION_MAX];
	unsigned cnt;
	unsigned split; /* an alternative has been chosen for the subschemas before this index */
};

/* A comparison in progress. */
struct comparison {
	const struct part *wide;
	const struct conjunction *narrow;
	const struct comparison *outer;
};

struct cover {
	const struct json_schema *wide, *narrow;
	struct sameness *same, *same_back; /* from wide to narrow, and the reverse */
	const struct comparison *comparison;
	uint64_t *steps; /* remaining budget */
	uint64_t *work;	 /* remaining budget for patterns */
	unsigned *depth;
	char *message; /* receives the first error; NULL: do not report */
};

static bool covers(struct cover *c, const struct part *w, const struct conjunction *n);

/* Reports that a keyword of the wide schema is more restrictive. Always returns false. */
static bool too_strict(struct cover *c, const struct part *w, const char *keyword)
{
	char why[SENTENCE_MAX];

	if (!c->message || *c->message)
		return false;
	snprintf(why, sizeof(why), "\"%s\" is more restrictive", keyword);
	sources_reject(c->wide->sources, w->node, why, c->message);
	return false;
}

/* Adds a subschema to the conjunction, or drops it if the array is full. Dropping a constraint can
 * make the check fail, but never makes it pass wrongly. */
static void add(struct conjunction *n, const struct part *p)
{
	if (!p || n->cnt == CONJUNCTION_MAX)
		return;
	for (unsigned i = 0; i < n->cnt; i++)
		if (n->v[i] == p)
			return;
	n->v[n->cnt++] = p;
	add(n, p->ref);
	add(n, p->dynamic);
	for (uint32_t i = 0; i < p->all_of.cnt && n->cnt < CONJUNCTION_MAX; i++)
		add(n, p->all_of.v[i]);
}

static unsigned types_of(const struct conjunction *n)
{
	unsigned types = TYPE_ANY;

	for (unsigned i = 0; i < n->cnt; i++)
		types &= n->v[i]->types;
	return types;
}

/* ---- Numbers and counts ---- */

static bool bound_of(const struct json_schema *s, uint32_t at, struct decimal *ret)
{
	if (at)
		node_decimal(schema_node(s, at), ret);
	return at;
}

/* Whether n implies a bound of the wide schema. sign is 1 for a lower bound, -1 for an upper. */
static bool has_bound(const struct cover *c, const struct conjunction *n, uint32_t at, bool is_open,
		      int sign)
{
	struct decimal wanted, d;

	if (!bound_of(c->wide, at, &wanted))
		return true;
	for (unsigned i = 0; i < n->cnt; i++) {
		const struct part *p = n->v[i];
		uint32_t closed = sign > 0 ? p->min_at : p->max_at;
		uint32_t open = sign > 0 ? p->above_at : p->below_at;

		if (bound_of(c->narrow, closed, &d) &&
		    decimal_compare(&d, &wanted) * sign >= (is_open ? 1 : 0))
			return true;
		if (bound_of(c->narrow, open, &d) && decimal_compare(&d, &wanted) * sign >= 0)
			return true;
	}
	return false;
}

static bool covers_numbers(struct cover *c, const struct part *w, const struct conjunction *n)
{
	struct decimal wanted, d;
	bool has_multiple = !w->multiple_at;

	if (!has_bound(c, n, w->min_at, false, 1))
		return too_strict(c, w, "minimum");
	if (!has_bound(c, n, w->max_at, false, -1))
		return too_strict(c, w, "maximum");
	if (!has_bound(c, n, w->above_at, true, 1))
		return too_strict(c, w, "exclusiveMinimum");
	if (!has_bound(c, n, w->below_at, true, -1))
		return too_strict(c, w, "exclusiveMaximum");
	for (unsigned i = 0; !has_multiple && i < n->cnt; i++)
		has_multiple = bound_of(c->narrow, n->v[i]->multiple_at, &d) &&
			       bound_of(c->wide, w->multiple_at, &wanted) &&
			       decimal_is_multiple(&d, &wanted);
	return has_multiple || too_strict(c, w, "multipleOf");
}

/* Whether n implies a count range of w. `field` is the offset of the range in struct part. */
static bool has_span(const struct part *w, const struct conjunction *n, size_t field)
{
	const struct count_span *wanted = (const void *)((const char *)w + field);
	struct count_span span = { 0, UINT32_MAX };

	for (unsigned i = 0; i < n->cnt; i++) {
		const struct count_span *s = (const void *)((const char *)n->v[i] + field);

		span.min = MAX(span.min, s->min);
		span.max = MIN(span.max, s->max);
	}
	return span.min >= wanted->min && span.max <= wanted->max;
}

static bool covers_strings(struct cover *c, const struct part *w, const struct conjunction *n)
{
	bool has_pattern = !w->pattern_at;

	if (!has_span(w, n, offsetof(struct part, length)))
		return too_strict(c, w, "minLength or maxLength");
	for (unsigned i = 0; !has_pattern && i < n->cnt; i++)
		has_pattern = n->v[i]->pattern_at &&
			      !json_node_compare(schema_node(c->narrow, n->v[i]->pattern_at),
						 schema_node(c->wide, w->pattern_at));
	return has_pattern || too_strict(c, w, "pattern");
}

/* ---- Arrays ---- */

static const struct part *item_of(const struct part *p, uint32_t idx)
{
	return idx < p->prefix.cnt ? p->prefix.v[idx] : p->items;
}

static bool covers_contains(struct cover *c, const struct part *w, const struct conjunction *n)
{
	for (unsigned i = 0; i < n->cnt; i++) {
		const struct part *p = n->v[i];
		struct conjunction inner = { 0 };

		add(&inner, p->contains);
		if (p->contains && p->contains_cnt.min >= w->contains_cnt.min &&
		    w->contains_cnt.max == UINT32_MAX && covers(c, w->contains, &inner))
			return true;
	}
	return too_strict(c, w, "contains");
}

static bool covers_arrays(struct cover *c, const struct part *w, const struct conjunction *n)
{
	uint32_t prefix = w->prefix.cnt, max = UINT32_MAX;
	bool is_unique = !w->is_unique;

	if (!has_span(w, n, offsetof(struct part, items_cnt)))
		return too_strict(c, w, "minItems or maxItems");
	for (unsigned i = 0; i < n->cnt; i++) {
		is_unique |= n->v[i]->is_unique;
		prefix = MAX(prefix, n->v[i]->prefix.cnt);
		max = MIN(max, n->v[i]->items_cnt.max);
	}
	if (!is_unique)
		return too_strict(c, w, "uniqueItems");
	/* The last index represents all elements after the prefixes. */
	for (uint32_t idx = 0; idx <= prefix && idx < max; idx++) {
		const struct part *item = item_of(w, idx);
		struct conjunction inner = { 0 };

		for (unsigned i = 0; i < n->cnt; i++)
			add(&inner, item_of(n->v[i], idx));
		if (item && !covers(c, item, &inner))
			return too_strict(c, w, "items");
	}
	return !w->contains || covers_contains(c, w, n);
}

/* ---- Objects ---- */

/* Calls pattern_search() and charges it to the budget. */
static int search(const struct cover *c, const struct pattern_part *p, const char *name, size_t len)
{
	return steps_take(c->steps, PATTERN_STEPS) ? pattern_search(p->pattern, name, len, c->work)
						   : -E2BIG;
}

/* Adds to `out` the subschemas of n that apply to the named field. */
static void add_member(const struct cover *c, const struct conjunction *n, const char *name,
		       size_t len, struct conjunction *out)
{
	for (unsigned i = 0; i < n->cnt; i++) {
		const struct part *p = n->v[i];
		const struct named_part *named = named_find(&p->properties, name, len);
		bool is_known = named;

		steps_take(c->steps, NAME_STEPS + len / 8);
		if (named)
			add(out, named->part);
		for (uint32_t k = 0; k < p->patterns.cnt; k++) {
			int found = search(c, &p->patterns.v[k], name, len);

			is_known |= found != 0;
			if (found > 0)
				add(out, p->patterns.v[k].part);
		}
		if (!is_known)
			add(out, p->additional);
	}
}

/* Whether n requires the field. The search starts at *hint, because the two lists usually have the
 * same order. */
static bool has_required(const struct cover *c, const struct conjunction *n, uint32_t *hint,
			 const struct json_node *name)
{
	for (unsigned i = 0; i < n->cnt; i++) {
		uint32_t list = n->v[i]->required_at;
		uint32_t cnt = list ? schema_node(c->narrow, list)->cnt : 0;

		for (uint32_t k = 0; k < cnt && steps_take(c->steps, 1); k++) {
			uint32_t idx = (*hint + k) % cnt;

			if (json_node_compare(schema_node(c->narrow, list + 1 + idx), name))
				continue;
			*hint = idx + 1;
			return true;
		}
	}
	return false;
}

static bool is_known_name(const struct cover *c, const struct part *w, const char *name, size_t len)
{
	if (named_find(&w->properties, name, len))
		return true;
	for (uint32_t i = 0; i < w->patterns.cnt; i++)
		if (search(c, &w->patterns.v[i], name, len) > 0)
			return true;
	return false;
}

static bool is_known_pattern(const struct cover *c, const struct part *w,
			     const struct json_node *text)
{
	steps_take(c->steps, w->patterns.cnt);
	for (uint32_t i = 0; i < w->patterns.cnt; i++)
		if (!json_node_compare(w->patterns.v[i].text, text))
			return true;
	return false;
}

/*
 * Checks `wanted` against the fields that match `pattern`. If pattern is NULL, checks it against
 * all fields that the wide schema does not define. Any field of the narrow schema may be among
 * them.
 */
static bool covers_others(struct cover *c, const struct part *w, const struct conjunction *n,
			  const struct pattern_part *pattern, const struct part *wanted)
{
	struct conjunction rest = { 0 };

	for (unsigned i = 0; i < n->cnt; i++) {
		const struct part *p = n->v[i];

		steps_take(c->steps, p->properties.cnt + p->patterns.cnt);
		add(&rest, p->additional);
		for (uint32_t k = 0; k < p->properties.cnt; k++) {
			const struct named_part *m = &p->properties.v[k];
			struct conjunction member = { 0 };

			if (pattern ? !search(c, pattern, m->name, m->len)
				    : is_known_name(c, w, m->name, m->len))
				continue;
			add_member(c, n, m->name, m->len, &member);
			if (!covers(c, wanted, &member))
				return false;
		}
		for (uint32_t k = 0; k < p->patterns.cnt; k++) {
			const struct pattern_part *m = &p->patterns.v[k];
			bool is_same = pattern && !json_node_compare(m->text, pattern->text);
			struct conjunction member = { 0 };

			if (!pattern && is_known_pattern(c, w, m->text))
				continue;
			add(&member, m->part);
			if (!covers(c, wanted, &member))
				return false;
			/* With an identical pattern, no other field can match. */
			if (is_same)
				return true;
		}
	}
	return covers(c, wanted, &rest);
}

static bool covers_names(struct cover *c, const struct part *w, const struct conjunction *n)
{
	struct conjunction names = { 0 };

	for (unsigned i = 0; i < n->cnt; i++)
		add(&names, n->v[i]->names);
	return covers(c, w->names, &names);
}

static bool covers_objects(struct cover *c, const struct part *w, const struct conjunction *n)
{
	uint32_t end = w->required_at ? schema_node(c->wide, w->required_at)->next : 0, hint = 0;

	if (!has_span(w, n, offsetof(struct part, members_cnt)))
		return too_strict(c, w, "minProperties or maxProperties");
	for (uint32_t i = w->required_at + 1; i < end; i++)
		if (!has_required(c, n, &hint, schema_node(c->wide, i)))
			return too_strict(c, w, "required");
	for (uint32_t i = 0; i < w->properties.cnt; i++) {
		const struct named_part *m = &w->properties.v[i];
		struct conjunction member = { 0 };

		add_member(c, n, m->name, m->len, &member);
		if (!covers(c, m->part, &member))
			return too_strict(c, w, "properties");
	}
	for (uint32_t i = 0; i < w->patterns.cnt; i++)
		if (!covers_others(c, w, n, &w->patterns.v[i], w->patterns.v[i].part))
			return too_strict(c, w, "patternProperties");
	if (w->additional && !covers_others(c, w, n, NULL, w->additional))
		return too_strict(c, w, "additionalProperties");
	return !w->names || covers_names(c, w, n) || too_strict(c, w, "propertyNames");
}

/* ---- Subschemas that apply to the same value ---- */

/* Checks the keywords that pass only if they are the same in both schemas. */
static bool covers_rest(struct cover *c, const struct part *w, const struct conjunction *n)
{
	bool has_any = w->if_ || w->dependent.cnt || w->dependent_at;

	/* "unevaluated…" depends on all sibling keywords, so it passes only in covers(). */
	if (w->collects)
		return too_strict(c, w, "unevaluated…");
	for (unsigned i = 0; has_any && i < n->cnt; i++)
		has_any = !sameness_of_conditions(c->same, w, n->v[i]);
	return !has_any || too_strict(c, w, w->if_ ? "if" : "dependent…");
}

static bool covers_not(struct cover *c, const struct part *w, const struct conjunction *n)
{
	struct conjunction excluded = { 0 };
	struct cover back = { .wide = c->narrow,
			      .narrow = c->wide,
			      .same = c->same_back,
			      .same_back = c->same,
			      .steps = c->steps,
			      .work = c->work,
			      .depth = c->depth };

	add(&excluded, w->not);
	if (!(types_of(n) & types_of(&excluded)))
		return true;
	for (unsigned i = 0; i < n->cnt; i++)
		if (n->v[i]->not && covers(&back, n->v[i]->not, &excluded))
			return true;
	return too_strict(c, w, "not");
}

static bool covers_one(struct cover *c, const struct part_list *l, const struct conjunction *n)
{
	struct cover quiet = *c;

	quiet.message = NULL;
	for (uint32_t i = 0; i < l->cnt; i++)
		if (covers(&quiet, l->v[i], n))
			return true;
	return !l->cnt;
}

static bool covers_applicators(struct cover *c, const struct part *w, const struct conjunction *n)
{
	if (w->ref && !covers(c, w->ref, n))
		return false;
	if (w->dynamic && !covers(c, w->dynamic, n))
		return false;
	for (uint32_t i = 0; i < w->all_of.cnt; i++)
		if (!covers(c, w->all_of.v[i], n))
			return false;
	if (!covers_one(c, &w->any_of, n))
		return too_strict(c, w, "anyOf");
	if (!covers_one(c, &w->one_of, n))
		return too_strict(c, w, "oneOf");
	return (!w->not || covers_not(c, w, n)) && covers_rest(c, w, n);
}

static bool covers_keywords(struct cover *c, const struct part *w, const struct conjunction *n)
{
	unsigned types = types_of(n);

	if (w->is_false)
		return too_strict(c, w, "false");
	if (types & ~(unsigned)w->types)
		return too_strict(c, w, "type");
	if (w->enum_at || w->const_at)
		return too_strict(c, w, w->enum_at ? "enum" : "const");
	if (types & TYPE_NUMBER && !covers_numbers(c, w, n))
		return false;
	if (types & TYPE_BIT(JSON_STRING) && !covers_strings(c, w, n))
		return false;
	if (types & TYPE_BIT(JSON_ARRAY) && !covers_arrays(c, w, n))
		return false;
	if (types & TYPE_BIT(JSON_OBJECT) && !covers_objects(c, w, n))
		return false;
	return covers_applicators(c, w, n);
}

/* If the narrow schema has "enum" or "const", validates each of its values against w. Returns 1 if
 * all are valid, 0 if not, and -1 if the narrow schema lists no values. */
static int covers_values(struct cover *c, const struct part *w, const struct conjunction *n)
{
	const struct part *p = NULL;
	uint32_t at, end;

	for (unsigned i = 0; i < n->cnt; i++)
		if (n->v[i]->enum_at || n->v[i]->const_at)
			p = n->v[i];
	if (!p)
		return -1;
	at = p->const_at ? p->const_at : p->enum_at + 1;
	end = schema_node(c->narrow, p->const_at ? p->const_at : p->enum_at)->next;
	for (; at < end; at = schema_node(c->narrow, at)->next) {
		bool is_valid = true;

		for (unsigned i = 0; is_valid && i < n->cnt; i++)
			is_valid = part_takes(c->narrow, n->v[i], &c->narrow->tree, at, c->steps,
					      c->work);
		if (is_valid && !part_takes(c->wide, w, &c->narrow->tree, at, c->steps, c->work))
			return too_strict(c, w, w->enum_at ? "enum" : "const");
	}
	return 1;
}

/* If the narrow schema has alternatives, checks that w covers each of them. */
static bool covers_split(struct cover *c, const struct part *w, const struct conjunction *n)
{
	for (unsigned i = n->split; i < n->cnt; i++) {
		const struct part_list *l =
			n->v[i]->any_of.cnt ? &n->v[i]->any_of : &n->v[i]->one_of;
		uint32_t covered = 0;

		for (; covered < l->cnt; covered++) {
			struct conjunction one = *n;

			one.split = i + 1;
			add(&one, l->v[covered]);
			if (!covers(c, w, &one))
				break;
		}
		if (l->cnt && covered == l->cnt)
			return true;
	}
	return false;
}

static bool is_in_progress(const struct cover *c, const struct part *w, const struct conjunction *n)
{
	for (const struct comparison *a = c->comparison; a; a = a->outer)
		if (a->wide == w && a->narrow->cnt == n->cnt && a->narrow->split == n->split &&
		    !memcmp(a->narrow->v, n->v, n->cnt * sizeof(struct part *)))
			return true;
	return false;
}

static bool covers(struct cover *c, const struct part *w, const struct conjunction *n)
{
	const struct comparison comparison = { w, n, c->comparison };
	int r;

	for (unsigned i = 0; i < n->cnt; i++)
		if (n->v[i]->is_false || sameness_of_parts(c->same, w, n->v[i]))
			return true;
	if (is_in_progress(c, w, n))
		return true;
	if (!steps_take(c->steps, COMPARE_STEPS + *c->depth) || *c->depth == DEPTH_MAX)
		return too_strict(c, w, "…");
	++*c->depth;
	c->comparison = &comparison;
	r = covers_values(c, w, n);
	if (r < 0)
		r = covers_keywords(c, w, n) || covers_split(c, w, n);
	c->comparison = comparison.outer;
	--*c->depth;
	return r;
}

int json_schema_covers(const struct json_schema *wide, const struct json_schema *narrow,
		       struct schema_budget *left, char ret_sentence[SENTENCE_MAX])
{
	struct sameness same, same_back;
	int r = sameness_init(&same, wide, narrow, &left->steps) |
		sameness_init(&same_back, narrow, wide, &left->steps);
	unsigned depth = 0;
	struct cover c = { .wide = wide,
			   .narrow = narrow,
			   .same = &same,
			   .same_back = &same_back,
			   .steps = &left->steps,
			   .work = &left->work,
			   .depth = &depth,
			   .message = ret_sentence };
	struct conjunction n = { 0 };

	*ret_sentence = '\0';
	add(&n, narrow->parts[0]);
	if (r)
		r = sentence_refuse(ret_sentence, "schema: out of memory");
	else if (!covers(&c, wide->parts[0], &n))
		r = left->steps
			    ? -EINVAL
			    : sentence_refuse(ret_sentence, "schema: is too complex to compare");
	sameness_fini(&same);
	sameness_fini(&same_back);
	return r;
}
