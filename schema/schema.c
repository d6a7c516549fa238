#include "schema/schema.h"

#include "base/pattern.h"
#include "schema/avro.h"
#include "schema/json_schema.h"
#include "schema/steps.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The value tree is freed after a check if it has grown beyond this many nodes or bytes. */
#define REUSE_CNT_MAX 65536U

struct schema {
	enum schema_format format;
	char *text; /* owned; borrowed by `json` or `avro`, whichever is set */
	struct json_schema *json;
	struct avro *avro;
	struct json_tree value; /* the last value checked; its memory is reused */
};

static const char *const format_names[] = { "any", "json", "avro" };

const char *schema_format_name(enum schema_format format)
{
	return format_names[format];
}

enum schema_format schema_format_find(const char *name)
{
	for (unsigned i = SCHEMA_JSON; i <= SCHEMA_AVRO; i++)
		if (!strcmp(name, format_names[i]))
			return (enum schema_format)i;
	return SCHEMA_ANY;
}

/* Detects the format. A string or an array is an Avro schema, and so is an object with a type that
 * JSON Schema does not have. */
static enum schema_format guess(const struct json_tree *t)
{
	static const char *const types[] = { "record", "enum", "fixed", "map",	 "bytes",
					     "int",    "long", "float", "double" };
	uint32_t at = json_tree_find(t, 0, "type"), items = json_tree_find(t, 0, "items");

	if (t->nodes->type == JSON_STRING || t->nodes->type == JSON_ARRAY)
		return SCHEMA_AVRO;
	if (items && t->nodes[items].type == JSON_STRING)
		return SCHEMA_AVRO;
	for (unsigned i = 0; at && i < ARRAY_CNT(types); i++)
		if (json_node_is(&t->nodes[at], types[i]))
			return SCHEMA_AVRO;
	return SCHEMA_JSON;
}

int schema_new(const char *text, size_t len, enum schema_format format, struct schema **ret,
	       char ret_sentence[SENTENCE_MAX])
{
	struct schema *s = calloc(1, sizeof(*s));
	struct json_tree tree = { 0 };
	int r = -ENOMEM;

	if (s)
		s->text = malloc(len + 1);
	if (s && s->text) {
		memcpy(s->text, text, len);
		r = json_tree_parse(&tree, s->text, len, ret_sentence);
	}
	if (r) {
		json_tree_fini(&tree);
		schema_free(s);
		return r;
	}
	s->format = format == SCHEMA_ANY ? guess(&tree) : format;
	r = s->format == SCHEMA_AVRO ? avro_new(&tree, &s->avro, ret_sentence)
				     : json_schema_new(&tree, &s->json, ret_sentence);
	if (r)
		schema_free(s);
	else
		*ret = s;
	return r;
}

void schema_free(struct schema *s)
{
	if (!s)
		return;
	json_schema_free(s->json);
	avro_free(s->avro);
	json_tree_fini(&s->value);
	free(s->text);
	free(s);
}

enum schema_format schema_format(const struct schema *s)
{
	return s->format;
}

bool schema_is_packed(const void *value, size_t len, uint32_t *ret)
{
	const uint8_t *p = value;

	if (len < SCHEMA_PACK_LEN || *p)
		return false;
	*ret = (uint32_t)p[1] << 24 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 8 | p[4];
	return true;
}

static int check(struct schema *s, const void *value, size_t len, bool packed,
		 struct schema_budget *left, char ret_sentence[SENTENCE_MAX])
{
	int r;

	if (packed && s->avro)
		return avro_check_bytes(s->avro, value, len, &left->steps, ret_sentence);
	r = json_tree_parse(&s->value, value, len, ret_sentence);
	if (!r)
		r = s->avro ? avro_check(s->avro, &s->value, &left->steps, ret_sentence)
			    : json_schema_check(s->json, &s->value, left, ret_sentence);
	if (s->value.cap > REUSE_CNT_MAX || s->value.decoded_cap > REUSE_CNT_MAX)
		json_tree_fini(&s->value);
	return r == -EINVAL || r == -ENODATA ? -EBADMSG : r;
}

int schema_check(struct schema *s, const void *value, size_t len, bool packed,
		 struct schema_budget *all, char ret_sentence[SENTENCE_MAX])
{
	uint64_t steps = MIN(all->steps, STEPS_TO_CHECK), work = MIN(all->work, PATTERN_WORK);
	struct schema_budget left = { steps + (uint64_t)len * STEPS_FOR_BYTE,
				      work + (uint64_t)len * WORK_FOR_BYTE };
	int r = check(s, value, len, packed, &left, ret_sentence);

	all->steps -= steps - MIN(steps, left.steps);
	all->work -= work - MIN(work, left.work);
	return r;
}

int schema_reads(const struct schema *reader, const struct schema *writer,
		 struct schema_budget *left, char ret_sentence[SENTENCE_MAX])
{
	if (reader->format != writer->format)
		return sentence_refuse(ret_sentence, "schema: the formats differ (%s and %s)",
				       schema_format_name(reader->format),
				       schema_format_name(writer->format));
	return reader->avro ? avro_reads(reader->avro, writer->avro, &left->steps, ret_sentence)
			    : json_schema_covers(reader->json, writer->json, left, ret_sentence);
}

int schema_may_follow(const struct schema *new_one, const struct schema *old, uint32_t version,
		      enum schema_compatibility compatibility, struct schema_budget *left,
		      char ret_sentence[SENTENCE_MAX])
{
	bool is_all = compatibility >= COMPATIBILITY_BACKWARD_ALL;
	unsigned wanted = compatibility - (is_all ? COMPATIBILITY_BACKWARD_ALL - 1 : 0);
	char why[SENTENCE_MAX];

	if (wanted & COMPATIBILITY_BACKWARD && schema_reads(new_one, old, left, why)) {
		sentence_refuse(ret_sentence,
				"the new schema is not backward compatible with version %u: %.200s",
				version, why);
		return -EPERM;
	}
	if (wanted & COMPATIBILITY_FORWARD && schema_reads(old, new_one, left, why)) {
		sentence_refuse(
			ret_sentence,
			"the new schema is not forward compatible with version %u: in %u, %.200s",
			version, version, why);
		return -EPERM;
	}
	return 0;
}

static_assert(COMPATIBILITY_FULL == (COMPATIBILITY_BACKWARD | COMPATIBILITY_FORWARD),
	      "they are bits");
