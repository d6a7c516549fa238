/*
 * Compiles Avro schemas and validates values in Avro's JSON and binary encodings. In the JSON
 * encoding, a non-null value of a union names its type: {"string":"a"}.
 * Validation treats logical types as their underlying types.
 */
#ifndef TOPICFS_SCHEMA_AVRO_AVRO_H
#define TOPICFS_SCHEMA_AVRO_AVRO_H

#include "lib/schema/sources.h"

struct avro;

/* Compiles a schema. The sources must be parsed, and must outlive the schema. Fails with -EINVAL
 * and an error message, or with -ENOMEM. */
MUST_CHECK int avro_new(const struct sources *sources, struct avro **ret,
			char ret_sentence[SENTENCE_MAX]);
/* Accepts NULL. */
void avro_free(struct avro *a);
/* These two validate a JSON-encoded and a binary value. They fail with -EBADMSG and an error
 * message if the value is invalid or the budget in *steps runs out. */
MUST_CHECK int avro_check(const struct avro *a, const struct json_tree *value, uint64_t *steps,
			  char ret_sentence[SENTENCE_MAX]);
MUST_CHECK int avro_check_bytes(const struct avro *a, const void *data, size_t len, uint64_t *steps,
				char ret_sentence[SENTENCE_MAX]);
/* These two convert between binary Avro and plain JSON. They fail with -EBADMSG and an error
 * message, and may leave partial output. The caller checks buf_err(). */
MUST_CHECK int avro_decode(const struct avro *a, const uint8_t *data, size_t len, struct buf *out,
			   char ret_sentence[SENTENCE_MAX]);
MUST_CHECK int avro_encode(const struct avro *a, const struct json_tree *value, uint64_t *steps,
			   struct buf *out, char ret_sentence[SENTENCE_MAX]);
/* Checks that the `reader` schema can read all data written with the `writer` schema. Otherwise
 * fails with -EINVAL and an error message that names the location in the reader's schema. */
MUST_CHECK int avro_reads(const struct avro *reader, const struct avro *writer, uint64_t *steps,
			  char ret_sentence[SENTENCE_MAX]);

#endif
