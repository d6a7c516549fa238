/*
 * Equality as JSON Schema defines it: numbers are compared by value, and the order of an object's
 * fields is ignored.
 */
#include "lib/base/sort.h"
#include "lib/schema/json/json_schema_impl.h"

#include "lib/base/array.h"
#include "lib/base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* Returns the value of the named field in b, or 0. The search starts at *hint, because equal
 * objects usually have their fields in the same order. */
static uint32_t find_member(const struct json_tree *b, uint32_t object, uint32_t *hint,
			    const struct json_node *name, uint64_t *steps)
{
	uint32_t end = b->nodes[object].next, at = *hint;

	for (uint32_t n = b->nodes[object].cnt; n; n--) {
		at = at < end ? at : object + 1;
		if (!steps_take(steps, 1 + name->len / STEP_BYTES))
			break;
		if (!json_node_compare(&b->nodes[at], name)) {
			*hint = b->nodes[at + 1].next;
			return at + 1;
		}
		at = b->nodes[at + 1].next;
	}
	return 0;
}

bool value_is_equal(const struct json_tree *a, uint32_t i, const struct json_tree *b, uint32_t j,
		    uint64_t *steps)
{
	const struct json_node *x = &a->nodes[i], *y = &b->nodes[j];
	struct decimal m, n;
	uint32_t hint = j + 1;

	if (!steps_take(steps, 1) || x->type != y->type || x->cnt != y->cnt ||
	    (x->type == JSON_STRING && x->len != y->len) ||
	    !steps_take(steps, steps_for_text(x) + steps_for_text(y)))
		return false;
	switch (x->type) {
	case JSON_NULL:
	case JSON_FALSE:
	case JSON_TRUE:
		return true;
	case JSON_STRING:
		return !json_node_compare(x, y);
	case JSON_NUMBER:
		steps_take(steps, NUMBER_STEPS);
		node_decimal(x, &m);
		node_decimal(y, &n);
		return !decimal_compare(&m, &n);
	case JSON_ARRAY:
		for (i++, j++; i < x->next; i = a->nodes[i].next, j = b->nodes[j].next)
			if (!value_is_equal(a, i, b, j, steps))
				return false;
		return true;
	case JSON_OBJECT:
		for (i++; i < x->next; i = a->nodes[i + 1].next) {
			uint32_t other = find_member(b, j, &hint, &a->nodes[i], steps);

			if (!other || !value_is_equal(a, i + 1, b, other, steps))
				return false;
		}
		return true;
	}
	return false;
}

static uint64_t mix(uint64_t a, uint64_t b)
{
	uint64_t both[2] = { a, b };

	return hash_xxh3(both, sizeof(both));
}

uint64_t value_hash(const struct json_tree *t, uint32_t at, uint64_t *steps)
{
	const struct json_node *n = &t->nodes[at];
	uint64_t hash = n->type;
	struct decimal d;

	if (!steps_take(steps, 2 + steps_for_text(n)))
		return 0;
	switch (n->type) {
	case JSON_NULL:
	case JSON_FALSE:
	case JSON_TRUE:
		break;
	case JSON_STRING:
		return mix(hash, hash_xxh3(n->text, n->len));
	case JSON_NUMBER:
		node_decimal(n, &d);
		return mix(hash, decimal_hash(&d));
	case JSON_ARRAY:
		for (at++; at < n->next; at = t->nodes[at].next)
			hash = mix(hash, value_hash(t, at, steps));
		break;
	case JSON_OBJECT:
		for (at++; at < n->next; at = t->nodes[at + 1].next)
			hash += mix(value_hash(t, at, steps), value_hash(t, at + 1, steps));
		break;
	}
	return hash;
}

/* ---- Sets of values ---- */

int values_new(const struct json_tree *t, uint32_t array, uint64_t *steps,
	       struct hashed_value **ret)
{
	const struct json_node *n = &t->nodes[array];
	struct hashed_value *v;
	uint32_t cnt = 0;

	/* Charge for the sort in advance. */
	if (!steps_take(steps, n->cnt * 2 * (32 - (uint64_t)__builtin_clz(n->cnt | 1))))
		return -E2BIG;
	v = malloc((n->cnt + 1) * sizeof(*v));
	if (!v)
		return -ENOMEM;
	for (uint32_t i = array + 1; i < n->next && *steps; i = t->nodes[i].next)
		v[cnt++] = (struct hashed_value){ value_hash(t, i, steps), i };
	if (!*steps) {
		free(v);
		return -E2BIG;
	}
	qsort(v, cnt, sizeof(*v), order_u64);
	*ret = v;
	return 0;
}

bool values_has(const struct json_tree *all, const struct hashed_value *v, uint32_t cnt,
		const struct json_tree *t, uint32_t at, uint64_t *steps)
{
	uint64_t hash = value_hash(t, at, steps);
	uint32_t low = ARRAY_SEARCH(i, 0, cnt, v[i].hash < hash);

	for (; low < cnt && v[low].hash == hash && *steps; low++)
		if (value_is_equal(t, at, all, v[low].at, steps))
			return true;
	return false;
}

bool values_repeat(const struct json_tree *t, const struct hashed_value *v, uint32_t cnt,
		   uint64_t *steps)
{
	/* Hashes can collide, so compare all values that share a hash. */
	for (uint32_t i = 1; i < cnt; i++)
		for (uint32_t k = i; k && v[k - 1].hash == v[i].hash && *steps; k--)
			if (value_is_equal(t, v[i].at, t, v[k - 1].at, steps))
				return true;
	return false;
}
