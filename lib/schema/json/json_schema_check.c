/*
 * Validates a value against a compiled JSON Schema.
 *
 * "unevaluatedItems" and "unevaluatedProperties" need to know which children of a value a matching
 * subschema has evaluated. The `seen` array records this with one byte per child. It is allocated
 * only for a schema that has one of these keywords, and the subschemas that apply to the same value
 * add to it.
 */
#include "lib/schema/json/json_schema_impl.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Cost of "multipleOf", per digit. */
#define DIGIT_STEPS 4U
/* Number of `seen` entries that can be cleared and merged in one step. */
#define SEEN_CNT 32U

/* The dynamic scope: the roots entered so far, innermost first. */
struct scope {
	const struct part *root;
	const struct scope *outer;
};

struct run {
	const struct json_schema *s;
	const struct json_tree *value;
	uint64_t steps; /* remaining budget */
	uint64_t work;	/* remaining budget for patterns */
	unsigned depth;
	unsigned quiet; /* nonzero while a mismatch is tentative and must not be reported */
	int err;	/* a fatal error that aborts the validation */
	char *message;
};

/* One subschema applied to one node of the value. */
struct visit {
	const struct part *p;
	uint32_t at;
	uint8_t *seen; /* one flag per child; NULL if not tracked */
	const struct scope *scope;
};

static bool check(struct run *r, const struct part *p, uint32_t at, uint8_t *seen,
		  const struct scope *scope);

static const struct json_node *value_node(const struct run *r, uint32_t at)
{
	return &r->value->nodes[at];
}

/* Reports why the value at a node is invalid. Always returns false. */
PRINTF_LIKE(3, 4)
static bool invalid(struct run *r, uint32_t at, const char *fmt, ...)
{
	char path[JSON_PATH_LEN], why[SENTENCE_MAX];
	va_list ap;

	if (r->quiet || r->err)
		return false;
	va_start(ap, fmt);
	vsnprintf(why, sizeof(why), fmt, ap);
	va_end(ap);
	json_tree_path(r->value, at, path);
	sentence_refuse(r->message, "value%s: %s", path, why);
	return false;
}

static bool fail(struct run *r, int err, const char *why)
{
	if (!r->err && err == -EBADMSG)
		sentence_refuse(r->message, "value: %s", why);
	r->err = r->err ? r->err : err;
	return false;
}

static bool spend(struct run *r, uint64_t steps)
{
	return steps_take(&r->steps, steps) || fail(r, -EBADMSG, SCHEMA_TAKES_TOO_LONG);
}

/* ---- Scalars ---- */

static unsigned type_of(const struct run *r, uint32_t at)
{
	const struct json_node *n = value_node(r, at);
	struct decimal d;

	if (n->type != JSON_NUMBER)
		return TYPE_BIT(n->type);
	node_decimal(n, &d);
	return decimal_is_integer(&d) ? TYPE_INTEGER : TYPE_BIT(JSON_NUMBER);
}

static bool check_type(struct run *r, const struct part *p, uint32_t at)
{
	const struct json_node *n, *first;

	if (p->types & type_of(r, at) || r->quiet)
		return p->types & type_of(r, at);
	n = schema_node(r->s, json_tree_find(&r->s->tree, p->node, "type"));
	first = n->type == JSON_ARRAY ? n + 1 : n;
	return invalid(r, at, "is %s, but \"%.*s\"%s is expected",
		       json_type_name(value_node(r, at)->type), (int)first->len, first->text,
		       n->type == JSON_ARRAY && n->cnt > 1 ? " or another type" : "");
}

static bool is_in_enum(struct run *r, const struct part *p, uint32_t at)
{
	const struct json_node *n = schema_node(r->s, p->enum_at);

	if (p->enum_values)
		return values_has(&r->s->tree, p->enum_values, n->cnt, r->value, at, &r->steps);
	for (uint32_t i = p->enum_at + 1; i < n->next; i = schema_node(r->s, i)->next)
		if (value_is_equal(r->value, at, &r->s->tree, i, &r->steps))
			return true;
	return false;
}

static bool check_enum(struct run *r, const struct part *p, uint32_t at)
{
	bool is_const =
		!p->const_at || value_is_equal(r->value, at, &r->s->tree, p->const_at, &r->steps);
	bool is_in = !is_const || !p->enum_at || is_in_enum(r, p, at);

	if (!spend(r, 0))
		return false;
	if (!is_const)
		return invalid(r, at, "does not equal the \"const\" value");
	return is_in || invalid(r, at, "is not one of the \"enum\" values");
}

static bool check_number(struct run *r, const struct part *p, uint32_t at)
{
	const struct {
		uint32_t at;
		int sign;     /* sign of the comparison that violates the bound */
		bool is_open; /* equality violates it too */
		const char *text;
	} bounds[] = { { p->min_at, -1, false, "less than the minimum" },
		       { p->max_at, 1, false, "more than the maximum" },
		       { p->above_at, -1, true, "not above" },
		       { p->below_at, 1, true, "not below" } };
	const struct json_node *n = value_node(r, at), *bound;
	struct decimal d, b;

	if (!p->min_at && !p->max_at && !p->above_at && !p->below_at && !p->multiple_at)
		return true;
	node_decimal(n, &d);
	for (unsigned i = 0; i < ARRAY_CNT(bounds); i++) {
		int order;

		if (!bounds[i].at)
			continue;
		bound = schema_node(r->s, bounds[i].at);
		if (!spend(r, NUMBER_STEPS + steps_for_text(bound)))
			return false;
		node_decimal(bound, &b);
		order = decimal_compare(&d, &b) * bounds[i].sign;
		if (order > 0 || (!order && bounds[i].is_open))
			return invalid(r, at, "%.*s is %s %.*s", (int)MIN(n->len, 32U), n->text,
				       bounds[i].text, (int)MIN(bound->len, 32U), bound->text);
	}
	if (!p->multiple_at)
		return true;
	bound = schema_node(r->s, p->multiple_at);
	if (!spend(r, (uint64_t)n->len * DIGIT_STEPS + steps_for_text(bound)))
		return false;
	node_decimal(bound, &b);
	return decimal_is_multiple(&d, &b) ||
	       invalid(r, at, "%.*s is not a multiple of %.*s", (int)MIN(n->len, 32U), n->text,
		       (int)MIN(bound->len, 32U), bound->text);
}

static bool check_count(struct run *r, uint32_t at, const struct count_span *span, uint32_t cnt,
			const char *what)
{
	if (cnt >= span->min && cnt <= span->max)
		return true;
	return invalid(r, at, "has %u %s, but must have %s %u", cnt, what,
		       cnt < span->min ? "at least" : "at most",
		       cnt < span->min ? span->min : span->max);
}

static bool matches(struct run *r, struct pattern *pattern, const struct json_node *n)
{
	uint64_t left = r->work + r->steps;
	int found = pattern_search(pattern, n->text, n->len, &left);

	/* Patterns use their own budget first, and then the general one. */
	r->steps = MIN(r->steps, left);
	r->work = left - r->steps;
	if (found < 0)
		return fail(r, -EBADMSG, "matching a pattern in the schema would take too long");
	return spend(r, PATTERN_STEPS) && found;
}

static bool check_string(struct run *r, const struct part *p, uint32_t at)
{
	const struct json_node *n = value_node(r, at);
	uint32_t cnt = 0;

	/* A character has one to four bytes, so the byte length often suffices. */
	if (p->length.min > n->len / 4 || p->length.max < n->len) {
		if (!spend(r, n->len / 4))
			return false;
		for (uint32_t i = 0; i < n->len; i++)
			cnt += (n->text[i] & 0xc0) != 0x80;
		if (!check_count(r, at, &p->length, cnt, "characters"))
			return false;
	}
	if (!p->pattern || matches(r, p->pattern, n))
		return true;
	n = schema_node(r->s, p->pattern_at);
	return invalid(r, at, "does not match %.*s", (int)MIN(n->len, 80U), n->text);
}

/* ---- Arrays ---- */

static bool check_unique(struct run *r, uint32_t at)
{
	const struct json_node *n = value_node(r, at);
	struct hashed_value *all;
	bool has_duplicates;
	int err;

	if (n->cnt < 2)
		return true;
	err = values_new(r->value, at, &r->steps, &all);
	if (err)
		return err == -ENOMEM ? fail(r, err, "") : spend(r, 0);
	has_duplicates = values_repeat(r->value, all, n->cnt, &r->steps);
	free(all);
	return spend(r, 0) && (!has_duplicates || invalid(r, at, "has duplicate elements"));
}

/* Since draft 2020-12, elements that match "contains" are marked as evaluated. */
static bool check_contains(struct run *r, const struct visit *l)
{
	const struct json_node *n = value_node(r, l->at);
	uint32_t cnt = 0, idx = 0;

	r->quiet++;
	for (uint32_t i = l->at + 1; i < n->next && !r->err; i = value_node(r, i)->next, idx++) {
		if (!check(r, l->p->contains, i, NULL, l->scope))
			continue;
		cnt++;
		if (l->seen && l->p->draft == DRAFT_2020)
			l->seen[idx] = 1;
	}
	r->quiet--;
	return !r->err &&
	       check_count(r, l->at, &l->p->contains_cnt, cnt, "elements that match \"contains\"");
}

static bool check_array(struct run *r, const struct visit *l)
{
	const struct part *p = l->p;
	const struct json_node *n = value_node(r, l->at);
	uint32_t idx = 0;

	if (!check_count(r, l->at, &p->items_cnt, n->cnt, "elements"))
		return false;
	if (p->prefix.cnt || p->items) {
		for (uint32_t i = l->at + 1; i < n->next; i = value_node(r, i)->next, idx++) {
			const struct part *item = idx < p->prefix.cnt ? p->prefix.v[idx] : p->items;

			if (!item)
				break;
			if (!check(r, item, i, NULL, l->scope))
				return false;
			if (l->seen)
				l->seen[idx] = 1;
		}
	}
	if (p->is_unique && !check_unique(r, l->at))
		return false;
	return !p->contains || check_contains(r, l);
}

/* ---- Objects ---- */

/* Whether the object has the named field. The search starts at *hint, because fields are usually in
 * schema order. */
static bool has_member(struct run *r, uint32_t at, uint32_t *hint, const struct json_node *name)
{
	const struct json_node *n = value_node(r, at);
	uint64_t passed = 0, each = 1 + name->len / STEP_BYTES;
	uint32_t i = *hint;
	bool found = false;

	for (; passed < n->cnt && !found && passed * each <= r->steps; passed++) {
		const struct json_node *member;

		if (i >= n->next)
			i = at + 1;
		member = value_node(r, i);
		i = value_node(r, i + 1)->next;
		found = member->len == name->len && !memcmp(member->text, name->text, name->len);
	}
	if (found)
		*hint = i;
	return spend(r, 1 + passed * each) && found;
}

/* Whether the object has every field that the list names. */
static bool check_required(struct run *r, uint32_t at, uint32_t list)
{
	uint32_t end = schema_node(r->s, list)->next, hint = at + 1;

	for (uint32_t i = list + 1; i < end; i++) {
		const struct json_node *name = schema_node(r->s, i);

		if (!has_member(r, at, &hint, name))
			return invalid(r, at, "lacks \"%.*s\"", (int)MIN(name->len, 80U),
				       name->text);
	}
	return true;
}

static bool check_dependent(struct run *r, const struct visit *l)
{
	const struct part *p = l->p;
	uint32_t hint = l->at + 1;

	if (p->dependent_at) {
		uint32_t end = schema_node(r->s, p->dependent_at)->next;

		for (uint32_t i = p->dependent_at + 1; i < end; i = schema_node(r->s, i + 1)->next)
			if (schema_node(r->s, i + 1)->type == JSON_ARRAY &&
			    has_member(r, l->at, &hint, schema_node(r->s, i)) &&
			    !check_required(r, l->at, i + 1))
				return false;
	}
	for (uint32_t i = 0; i < p->dependent.cnt; i++) {
		const struct named_part *d = &p->dependent.v[i];
		const struct json_node name = { .text = d->name, .len = d->len };

		if (has_member(r, l->at, &hint, &name) &&
		    !check(r, d->part, l->at, l->seen, l->scope))
			return false;
	}
	return !r->err;
}

static bool check_member(struct run *r, const struct visit *l, uint32_t i, uint32_t idx)
{
	const struct part *p = l->p;
	const struct json_node *name = value_node(r, i);
	const struct named_part *named = named_find(&p->properties, name->text, name->len);
	bool is_known = named;

	if (!spend(r, NAME_STEPS + name->len / 8))
		return false;
	if (named && !check(r, named->part, i + 1, NULL, l->scope))
		return false;
	for (uint32_t k = 0; k < p->patterns.cnt; k++) {
		if (!matches(r, p->patterns.v[k].pattern, name))
			continue;
		is_known = true;
		if (!check(r, p->patterns.v[k].part, i + 1, NULL, l->scope))
			return false;
	}
	if (!is_known && p->additional && p->additional->is_false)
		return invalid(r, i, "is not defined in the schema");
	if (!is_known && p->additional && !check(r, p->additional, i + 1, NULL, l->scope))
		return false;
	if (l->seen && (is_known || p->additional))
		l->seen[idx] = 1;
	return (!p->names || check(r, p->names, i, NULL, l->scope)) && !r->err;
}

static bool check_object(struct run *r, const struct visit *l)
{
	const struct part *p = l->p;
	const struct json_node *n = value_node(r, l->at);
	uint32_t idx = 0;

	if (!check_count(r, l->at, &p->members_cnt, n->cnt, "members"))
		return false;
	if (p->required_at && !check_required(r, l->at, p->required_at))
		return false;
	if (p->properties.cnt || p->patterns.cnt || p->additional || p->names)
		for (uint32_t i = l->at + 1; i < n->next; i = value_node(r, i + 1)->next, idx++)
			if (!check_member(r, l, i, idx))
				return false;
	return check_dependent(r, l);
}

/* ---- Subschemas that apply to the same value ---- */

static void add_seen(uint8_t *restrict to, const uint8_t *restrict from, uint32_t cnt)
{
	for (uint32_t i = 0; i < cnt; i++)
		to[i] |= from[i];
}

/* Tries a subschema without reporting a mismatch. The children that it evaluated are merged into
 * l->seen only if it matches. */
static bool try_part(struct run *r, const struct visit *l, const struct part *p)
{
	uint32_t cnt = value_node(r, l->at)->cnt;
	uint8_t *seen = l->seen ? calloc(cnt + 1, 1) : NULL;
	bool is_valid;

	if (l->seen && !seen)
		return fail(r, -ENOMEM, "");
	r->quiet++;
	is_valid = spend(r, seen ? cnt / SEEN_CNT : 0) && check(r, p, l->at, seen, l->scope);
	r->quiet--;
	if (is_valid && seen)
		add_seen(l->seen, seen, cnt);
	free(seen);
	return is_valid && !r->err;
}

static bool check_any(struct run *r, const struct visit *l)
{
	const struct part *p = l->p;
	uint32_t cnt = 0;

	/* If evaluated children are tracked, every alternative must be tried. */
	for (uint32_t i = 0; i < p->any_of.cnt && (!cnt || l->seen); i++)
		cnt += try_part(r, l, p->any_of.v[i]);
	if (p->any_of.cnt && !cnt)
		return invalid(r, l->at, "matches none of the %u schemas of \"anyOf\"",
			       p->any_of.cnt);
	cnt = 0;
	for (uint32_t i = 0; i < p->one_of.cnt && cnt < 2; i++)
		cnt += try_part(r, l, p->one_of.v[i]);
	if (p->one_of.cnt && cnt != 1)
		return invalid(r, l->at, "matches %s of the %u schemas of \"oneOf\"",
			       cnt ? "several" : "none", p->one_of.cnt);
	return !r->err;
}

static const struct part *find_dynamic(struct run *r, const struct visit *l)
{
	const struct part *found = l->p->dynamic;

	for (const struct scope *s = l->scope; l->p->dynamic_name.text && s; s = s->outer) {
		if (!spend(r, r->s->anchor_cnt))
			return found;
		const struct part *p = anchor_find(r->s, s->root, &l->p->dynamic_name, true);

		found = p ? p : found;
	}
	return found;
}

static bool check_applicators(struct run *r, const struct visit *l)
{
	const struct part *p = l->p;
	const struct part *dynamic = p->dynamic ? find_dynamic(r, l) : NULL;

	if (p->ref && !check(r, p->ref, l->at, l->seen, l->scope))
		return false;
	if (dynamic && !check(r, dynamic, l->at, l->seen, l->scope))
		return false;
	for (uint32_t i = 0; i < p->all_of.cnt; i++)
		if (!check(r, p->all_of.v[i], l->at, l->seen, l->scope))
			return false;
	if (!check_any(r, l))
		return false;
	if (p->not) {
		struct visit alone = { p, l->at, NULL, l->scope };

		if (try_part(r, &alone, p->not))
			return invalid(r, l->at, "matches the schema in \"not\"");
	}
	if (p->if_) {
		const struct part *next = try_part(r, l, p->if_) ? p->then : p->else_;

		if (!r->err && next && !check(r, next, l->at, l->seen, l->scope))
			return false;
	}
	return !r->err;
}

/* Applies "unevaluatedItems" or "unevaluatedProperties" to the remaining children. */
static bool check_unevaluated(struct run *r, const struct visit *l)
{
	const struct json_node *n = value_node(r, l->at);
	bool is_object = n->type == JSON_OBJECT;
	const struct part *p = is_object ? l->p->unevaluated_members : l->p->unevaluated_items;
	uint32_t idx = 0;

	if (!p || n->type < JSON_ARRAY)
		return true;
	if (!spend(r, n->cnt))
		return false;
	ASSERT(l->seen);
	for (uint32_t i = l->at + 1 + is_object; i < n->next; idx++) {
		if (!l->seen[idx] && p->is_false)
			return invalid(r, i, "is not defined in the schema");
		if (!l->seen[idx] && !check(r, p, i, NULL, l->scope))
			return false;
		l->seen[idx] = 1;
		i = value_node(r, i)->next + is_object;
	}
	return true;
}

static bool check_all(struct run *r, const struct visit *l)
{
	const struct part *p = l->p;
	enum json_type type = value_node(r, l->at)->type;

	if (p->is_false)
		return invalid(r, l->at, "is not allowed by its schema");
	if (p->types != TYPE_ANY && !check_type(r, p, l->at))
		return false;
	if ((p->enum_at || p->const_at) && !check_enum(r, p, l->at))
		return false;
	if (type == JSON_NUMBER && !check_number(r, p, l->at))
		return false;
	if (type == JSON_STRING && !check_string(r, p, l->at))
		return false;
	if (type == JSON_ARRAY && !check_array(r, l))
		return false;
	if (type == JSON_OBJECT && !check_object(r, l))
		return false;
	return check_applicators(r, l) && (!p->collects || check_unevaluated(r, l));
}

static bool check(struct run *r, const struct part *p, uint32_t at, uint8_t *seen,
		  const struct scope *scope)
{
	struct scope own = { p->root, scope };
	struct visit l = { p, at, seen, scope && scope->root == p->root ? scope : &own };
	const struct json_node *n = value_node(r, at);
	uint32_t cnt = n->cnt;
	bool is_valid;

	/* Telling an integer from a fraction requires reading all digits. */
	if (r->err || !spend(r, LOOK_STEPS + (n->type == JSON_NUMBER ? steps_for_text(n) : 0)))
		return false;
	if (r->depth == JSON_SCHEMA_DEPTH_MAX)
		return fail(r, -EBADMSG, "the schema has an infinite reference loop");
	/* "unevaluated…" must not see what enclosing schemas have evaluated. */
	if (p->collects) {
		l.seen = spend(r, cnt / SEEN_CNT) ? calloc(cnt + 1, 1) : NULL;
		if (!l.seen)
			return fail(r, -ENOMEM, "");
	}
	r->depth++;
	is_valid = check_all(r, &l) && !r->err;
	r->depth--;
	if (is_valid && seen && p->collects)
		add_seen(seen, l.seen, cnt);
	if (p->collects)
		free(l.seen);
	return is_valid;
}

bool part_takes(const struct json_schema *s, const struct part *p, const struct json_tree *value,
		uint32_t at, uint64_t *steps, uint64_t *work)
{
	char message[SENTENCE_MAX];
	struct run r = { .s = s,
			 .value = value,
			 .steps = *steps,
			 .work = *work,
			 .quiet = 1,
			 .message = message };
	bool takes = check(&r, p, at, NULL, NULL);

	*steps = r.steps;
	*work = r.work;
	return takes;
}

int json_schema_check(const struct json_schema *s, const struct json_tree *value,
		      struct schema_budget *left, char ret_sentence[SENTENCE_MAX])
{
	struct run r = { .s = s,
			 .value = value,
			 .steps = left->steps,
			 .work = left->work,
			 .message = ret_sentence };
	bool is_valid = check(&r, s->parts[0], 0, NULL, NULL);

	*left = (struct schema_budget){ r.steps, r.work };
	if (is_valid)
		return 0;
	return r.err ? r.err : -EBADMSG;
}
