/*
 * JSON Schema, draft 2020-12; and draft 7, which many schemas still name in "$schema".
 *
 * A schema is compiled once. To check a value costs time in proportion to it: what a schema could
 * make of a few bytes (references that multiply, patterns that go back and forth) has a bound, and
 * a value that would take more does not fit.
 *
 * What a schema refers to has to stand in it. "format" and the "content…" keywords say something
 * about a value and refuse none, as the draft has it.
 */
#ifndef TOPICFS_SCHEMA_JSON_SCHEMA_H
#define TOPICFS_SCHEMA_JSON_SCHEMA_H

#include "record/json_tree.h"
#include "schema/schema.h"

/* Schemas within a schema. */
#define JSON_SCHEMA_PART_MAX 10000U
/* Schemas that lead into each other. */
#define JSON_SCHEMA_DEPTH_MAX 1000U

struct json_schema;

/* Takes the tree, also where it fails; the text that it borrows has to stay. -EINVAL with a
 * sentence, -ENOMEM. */
MUST_CHECK int json_schema_new(struct json_tree *tree, struct json_schema **ret,
			       char ret_sentence[SENTENCE_MAX]);
/* Takes NULL. */
void json_schema_free(struct json_schema *s);
/* Whether the value fits. -EBADMSG with a sentence: where in it what is wrong; -ENOMEM. *left
 * counts down, and with nothing left no value fits. */
MUST_CHECK int json_schema_check(const struct json_schema *s, const struct json_tree *value,
				 struct schema_budget *left, char ret_sentence[SENTENCE_MAX]);
/*
 * Whether each value that fits `narrow` fits `wide`, too. Where that cannot be told it counts as
 * no: -EINVAL with a sentence that names the place in the schema.
 */
MUST_CHECK int json_schema_covers(const struct json_schema *wide, const struct json_schema *narrow,
				  struct schema_budget *left, char ret_sentence[SENTENCE_MAX]);

#endif
