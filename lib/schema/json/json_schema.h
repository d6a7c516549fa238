/*
 * JSON Schema drafts 4, 6, 7, 2019-09 and 2020-12.
 *
 * A schema is compiled once. Validation takes time proportional to the size of the value. A budget
 * bounds the work that a small schema could otherwise cause with nested references or expensive
 * patterns. A value that exceeds the budget is rejected.
 *
 * References point into the schema or into its other sources. As the drafts allow, "format" and the
 * "content…" keywords are annotations and never reject a value.
 */
#ifndef TOPICFS_SCHEMA_JSON_JSON_SCHEMA_H
#define TOPICFS_SCHEMA_JSON_JSON_SCHEMA_H

#include "lib/schema/sources.h"

/* Maximum number of subschemas. */
#define JSON_SCHEMA_PART_MAX 50000U
/* Maximum nesting of subschemas during validation, including references. */
#define JSON_SCHEMA_DEPTH_MAX 1000U

struct json_schema;

/* Compiles a schema. The sources must be parsed, and must outlive the schema. Fails with -EINVAL
 * and an error message, or with -ENOMEM. */
MUST_CHECK int json_schema_new(const struct sources *sources, struct json_schema **ret,
			       char ret_sentence[SENTENCE_MAX]);
/* Accepts NULL. */
void json_schema_free(struct json_schema *s);
/* Validates a value and charges the work to *left. Fails with -EBADMSG if the value is invalid or
 * the budget runs out. The error message gives the location and the reason. Can also fail with
 * -ENOMEM. */
MUST_CHECK int json_schema_check(const struct json_schema *s, const struct json_tree *value,
				 struct schema_budget *left, char ret_sentence[SENTENCE_MAX]);
/*
 * Checks that every value that is valid against `narrow` is also valid against `wide`. If that is
 * false or cannot be proved, fails with -EINVAL and an error message that names the location in
 * `wide`.
 */
MUST_CHECK int json_schema_covers(const struct json_schema *wide, const struct json_schema *narrow,
				  struct schema_budget *left, char ret_sentence[SENTENCE_MAX]);

#endif
