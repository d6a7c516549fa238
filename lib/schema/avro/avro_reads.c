/*
 * Schema resolution as defined by the Avro specification: checks that data written with one schema
 * can be read with another. Fields are matched by name or alias. A field that the writer lacks must
 * have a default.
 */
#include "lib/schema/avro/avro_impl.h"

#include <errno.h>
#include <string.h>

#define DEPTH_MAX 200U
/* Cost of comparing one pair of types, in steps. */
#define COMPARE_STEPS 10U
#define TOO_COMPLEX "is too complex to compare"

/* A comparison in progress. A recursive type that reaches the same pair again is compatible. */
struct comparison {
	const struct avro_type *reader, *writer;
	const struct comparison *outer;
};

struct resolve {
	const struct avro *reader, *writer;
	const struct comparison *comparison;
	uint64_t *steps; /* remaining budget */
	unsigned depth;
	char *message; /* receives the first error; NULL: do not report */
};

static bool reads(struct resolve *r, const struct avro_type *t, const struct avro_type *w);

static bool incompatible(struct resolve *r, uint32_t at, const char *why)
{
	if (!r->message || *r->message)
		return false;
	sources_reject(r->reader->sources, at, why, r->message);
	return false;
}

/* Whether the name is in an "aliases" list. */
static bool has_alias(struct resolve *r, uint32_t list, const char *name, size_t len)
{
	const struct avro *a = r->reader;

	for (uint32_t i = list + 1; list && i < avro_node(a, list)->next; i++) {
		const struct json_node *n = avro_node(a, i);

		if (!steps_take(r->steps, 1))
			return false;
		if (n->type == JSON_STRING && n->len == len && !memcmp(n->text, name, len))
			return true;
	}
	return false;
}

static bool is_same_name(struct resolve *r, const struct avro_type *t, const struct avro_type *w)
{
	const char *name = w->short_name;
	uint32_t aliases;

	if (!steps_take(r->steps, 1 + w->name_len / STEP_BYTES))
		return false;
	if (!strcmp(t->short_name, name))
		return true;
	steps_take(r->steps, avro_node(r->reader, t->node)->cnt);
	aliases = json_tree_find(&r->reader->tree, t->node, "aliases");
	return has_alias(r, aliases, w->name, w->name_len) ||
	       has_alias(r, aliases, name, strlen(name));
}

/* Returns the index of the writer's field that matches f, or w->sub_cnt if none does. The search
 * starts at `from`, because fields usually keep their position. */
static uint32_t find_field(struct resolve *r, const struct avro_field *f, const struct avro_type *w,
			   uint32_t from)
{
	const struct json_node *name = avro_node(r->reader, f->name);
	uint32_t found = w->sub_cnt, passed = 0;

	for (; passed < w->sub_cnt && found == w->sub_cnt && steps_take(r->steps, 1); passed++) {
		uint32_t k = (from + passed) % w->sub_cnt;
		const struct json_node *other = avro_field_name(r->writer, w, k);

		if (other->len == name->len && !memcmp(other->text, name->text, name->len))
			found = k;
	}
	for (uint32_t k = 0; f->aliases && k < w->sub_cnt && found == w->sub_cnt; k++) {
		const struct json_node *other = avro_field_name(r->writer, w, k);

		if (has_alias(r, f->aliases, other->text, other->len))
			found = k;
	}
	return found;
}

static bool reads_record(struct resolve *r, const struct avro_type *t, const struct avro_type *w)
{
	for (uint32_t i = 0; i < t->sub_cnt; i++) {
		uint32_t k = find_field(r, &t->fields[i], w, i);

		if (k == w->sub_cnt && !t->fields[i].def)
			return incompatible(r, t->fields[i].node,
					    "the field is new, and has no default");
		if (k < w->sub_cnt && !reads(r, t->subs[i], w->subs[k]))
			return false;
	}
	return true;
}

static bool reads_enum(struct resolve *r, const struct avro_type *t, const struct avro_type *w)
{
	uint32_t end = avro_node(r->writer, w->symbols_at)->next;

	if (json_tree_find(&r->reader->tree, t->node, "default"))
		return true;
	if (!steps_take(r->steps, (uint64_t)(end - w->symbols_at) * NAME_STEPS))
		return incompatible(r, t->symbols_at, TOO_COMPLEX);
	for (uint32_t i = w->symbols_at + 1; i < end; i++)
		if (avro_find_symbol(r->reader, t, avro_node(r->writer, i)) < 0)
			return incompatible(r, t->symbols_at,
					    "a symbol is missing, and there is no default");
	return true;
}

/* Numbers can be promoted to wider types, and strings and bytes are interchangeable. */
static bool is_promoted(enum avro_kind to, enum avro_kind from)
{
	if (from >= AVRO_INT && from <= AVRO_FLOAT)
		return to > from && to <= AVRO_DOUBLE;
	return (from == AVRO_STRING && to == AVRO_BYTES) ||
	       (from == AVRO_BYTES && to == AVRO_STRING);
}

/* A time or a UUID can gain or lose its logical type, but a value must not change its meaning. */
static bool reads_logical(struct resolve *r, const struct avro_type *t, const struct avro_type *w)
{
	if (t->logical == AVRO_DECIMAL && w->logical == AVRO_DECIMAL)
		return (t->scale == w->scale && t->precision >= w->precision) ||
		       incompatible(r, t->node,
				    "the decimal has another scale or a lower precision");
	if (t->logical && w->logical ? strcmp(t->logical_name, w->logical_name) != 0
				     : t->logical == AVRO_DECIMAL || w->logical == AVRO_DECIMAL)
		return incompatible(r, t->node, "the logical types differ");
	return true;
}

static bool reads_union(struct resolve *r, const struct avro_type *t, const struct avro_type *w)
{
	struct resolve quiet = *r;

	quiet.message = NULL;
	for (uint32_t i = 0; i < t->sub_cnt; i++)
		if (reads(&quiet, t->subs[i], w))
			return true;
	return incompatible(r, t->node, "no type in the union can read the writer's type");
}

static bool reads_type(struct resolve *r, const struct avro_type *t, const struct avro_type *w)
{
	if (w->kind == AVRO_UNION) {
		for (uint32_t i = 0; i < w->sub_cnt; i++)
			if (!reads(r, t, w->subs[i]))
				return false;
		return true;
	}
	if (t->kind == AVRO_UNION)
		return reads_union(r, t, w);
	if ((t->kind == w->kind || is_promoted(t->kind, w->kind)) && !reads_logical(r, t, w))
		return false;
	if (t->kind != w->kind)
		return is_promoted(t->kind, w->kind) ||
		       incompatible(r, t->node, "the types differ");
	if (avro_has_name(t) && !is_same_name(r, t, w))
		return incompatible(r, t->node, "the names differ");
	if (t->kind == AVRO_RECORD)
		return reads_record(r, t, w);
	if (t->kind == AVRO_ENUM)
		return reads_enum(r, t, w);
	if (t->kind == AVRO_FIXED)
		return t->size == w->size || incompatible(r, t->node, "the sizes differ");
	return t->kind < AVRO_ARRAY || reads(r, t->subs[0], w->subs[0]);
}

static bool reads(struct resolve *r, const struct avro_type *t, const struct avro_type *w)
{
	const struct comparison comparison = { t, w, r->comparison };
	bool is_compatible;

	for (const struct comparison *a = r->comparison; a; a = a->outer)
		if (a->reader == t && a->writer == w)
			return true;
	if (r->depth == DEPTH_MAX || !steps_take(r->steps, COMPARE_STEPS + r->depth))
		return incompatible(r, t->node, TOO_COMPLEX);
	r->depth++;
	r->comparison = &comparison;
	is_compatible = reads_type(r, t, w);
	r->comparison = comparison.outer;
	r->depth--;
	return is_compatible;
}

int avro_reads(const struct avro *reader, const struct avro *writer, uint64_t *steps,
	       char ret_sentence[SENTENCE_MAX])
{
	struct resolve r = {
		.reader = reader, .writer = writer, .steps = steps, .message = ret_sentence
	};

	*ret_sentence = '\0';
	if (reads(&r, reader->root, writer->root))
		return 0;
	return *steps ? -EINVAL : sentence_refuse(ret_sentence, "schema: " TOO_COMPLEX);
}
