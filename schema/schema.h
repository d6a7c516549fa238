/*
 * A schema of either kind, compiled: whether a value fits it, and whether another schema reads what
 * it describes.
 *
 * A value is JSON, of Avro its JSON encoding; or it is packed, as the serializers of Kafka's
 * clients write it: a byte 0, the number of the schema (big-endian, four bytes), and behind that
 * JSON, or Avro's bytes.
 */
#ifndef TOPICFS_SCHEMA_SCHEMA_H
#define TOPICFS_SCHEMA_SCHEMA_H

#include "base/sentence.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* As the metadata keep them. */
enum schema_format { SCHEMA_ANY, SCHEMA_JSON, SCHEMA_AVRO };
#define SCHEMA_PACK_LEN 5U

struct schema;

/*
 * Compiles a text, which is copied. SCHEMA_ANY: what it is made of tells. -ENODATA: it ends before
 * it is whole; -EINVAL with a sentence; -ENOMEM.
 */
MUST_CHECK int schema_new(const char *text, size_t len, enum schema_format format,
			  struct schema **ret, char ret_sentence[SENTENCE_MAX]);
/* Takes NULL. */
void schema_free(struct schema *s);
enum schema_format schema_format(const struct schema *s);
/* "json", "avro"; and back, SCHEMA_ANY: it is none. */
const char *schema_format_name(enum schema_format format);
enum schema_format schema_format_find(const char *name);

/* Whether the value is packed; *ret: the number of its schema. */
bool schema_is_packed(const void *value, size_t len, uint32_t *ret);
/* What checking may take: steps, and work for patterns. */
struct schema_budget {
	uint64_t steps, work;
};
/* For all values of a write together, beyond what each has for its bytes: a second or two. */
#define SCHEMA_BUDGET ((struct schema_budget){ 200000000U, 1U << 30 })
/* -EBADMSG with a sentence: it does not fit, or would take more than is left of *all, which counts
 * down. packed: the value has lost its first bytes. -ENOMEM. */
MUST_CHECK int schema_check(struct schema *s, const void *value, size_t len, bool packed,
			    struct schema_budget *all, char ret_sentence[SENTENCE_MAX]);
/* To compare a schema with all versions before it: half a second. */
#define SCHEMA_COMPARE_BUDGET ((struct schema_budget){ 100000000U, 1U << 28 })
/* Whether who knows `reader` can read all that fits `writer`. -EINVAL with a sentence: not so, or
 * it would take more than *left, which counts down. */
MUST_CHECK int schema_reads(const struct schema *reader, const struct schema *writer,
			    struct schema_budget *left, char ret_sentence[SENTENCE_MAX]);

/* What a subject asks of a new version. */
enum schema_compatibility {
	COMPATIBILITY_NONE,
	COMPATIBILITY_BACKWARD, /* the new one reads what fits the last */
	COMPATIBILITY_FORWARD,	/* the last reads what fits the new one */
	COMPATIBILITY_FULL,	/* both */
	COMPATIBILITY_BACKWARD_ALL,
	COMPATIBILITY_FORWARD_ALL,
	COMPATIBILITY_FULL_ALL, /* the same with all versions before */
};
/* Whether the new one may follow the old one. -EPERM with a sentence that calls the old one
 * `version`. */
MUST_CHECK int schema_may_follow(const struct schema *new_one, const struct schema *old,
				 uint32_t version, enum schema_compatibility compatibility,
				 struct schema_budget *left, char ret_sentence[SENTENCE_MAX]);

#endif
