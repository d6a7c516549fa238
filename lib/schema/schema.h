/*
 * A compiled JSON Schema, Avro schema or Protobuf schema: validation of values, conversion to and
 * from plain JSON, and compatibility checks.
 *
 * A value is either JSON text (for Avro its JSON encoding, for Protobuf plain JSON) or *packed*.
 * Packed is the wire format of Kafka's schema registry serializers: a zero byte, the schema id
 * (four bytes, big-endian), and then JSON, binary Avro, or Protobuf's message indexes and a
 * message.
 */
#ifndef TOPICFS_SCHEMA_SCHEMA_H
#define TOPICFS_SCHEMA_SCHEMA_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"

#include <stddef.h>
#include <stdint.h>

/* These values are persisted in the cluster metadata. */
enum schema_format { SCHEMA_ANY, SCHEMA_JSON, SCHEMA_AVRO, SCHEMA_PROTOBUF };
#define SCHEMA_PACK_LEN 5U

struct schema;

/*
 * Compiles a copy of the text. SCHEMA_ANY detects the format from the content. Fails with -ENODATA
 * if the text is incomplete, -EINVAL with an error message, or -ENOMEM. A Protobuf text can compile
 * although more definitions follow, and can fail because they are missing, so pass all of it.
 */
MUST_CHECK int schema_new(const char *text, size_t len, enum schema_format format,
			  struct schema **ret, char ret_sentence[SENTENCE_MAX]);

/* Another schema of the same format that a schema uses. */
struct schema_reference {
	/* The full name of an Avro type, the URI in a "$ref", or the path in an "import". */
	const char *name;
	const char *text;
	size_t len;
};
/* Limits on the direct and indirect references of a schema: their number and total length. */
#define SCHEMA_REFERENCE_MAX 1000U
#define SCHEMA_REFERENCES_LEN_MAX (4U << 20)
/*
 * Like schema_new(), and copies the references too. The list holds the direct and the indirect
 * references, each after those that it depends on. Repeated entries are ignored. Two different
 * texts under one name fail with -EINVAL.
 */
MUST_CHECK int schema_new_with(const char *text, size_t len, enum schema_format format,
			       const struct schema_reference *references, size_t reference_cnt,
			       struct schema **ret, char ret_sentence[SENTENCE_MAX]);
/* Accepts NULL. */
void schema_free(struct schema *s);
enum schema_format schema_format(const struct schema *s);
/* Convert between a format and its name: "json", "avro" or "protobuf". An unknown name is
 * SCHEMA_ANY. */
const char *schema_format_name(enum schema_format format);
enum schema_format schema_format_find(const char *name);

/*
 * Appends bytes that are equal for two texts of one format if they have the same parsed form. The
 * bytes are for comparison in memory, not for display or storage. They do not cover the references,
 * which the caller compares itself. Fails with -ENOMEM.
 */
MUST_CHECK int schema_canonical(const struct schema *s, struct buf *out);

/*
 * Appends the schema's text. A Protobuf schema can be given as text or as a FileDescriptorProto in
 * base64, and is converted to the form that `as_descriptor` selects. Fails with -ENOMEM.
 */
MUST_CHECK int schema_text(const struct schema *s, bool as_descriptor, struct buf *out);

/* Whether the value is packed. If so, *ret receives its schema id. */
bool schema_is_packed(const void *value, size_t len, uint32_t *ret);
/* Limits the cost of a check: general steps, and work for pattern matching. */
struct schema_budget {
	uint64_t steps, work;
};
/* Shared by all values of one write, on top of each value's per-byte allowance. It amounts to one
 * or two seconds. */
#define SCHEMA_BUDGET ((struct schema_budget){ 200000000U, 50000000U })
/* Validates a value and charges the work to *all. If `packed`, the caller has already removed the
 * SCHEMA_PACK_LEN bytes of the prefix. Fails with -EBADMSG and an error message if the value is
 * invalid or the budget runs out, or with -ENOMEM. */
MUST_CHECK int schema_check(struct schema *s, const void *value, size_t len, bool packed,
			    struct schema_budget *all, char ret_sentence[SENTENCE_MAX]);
/*
 * Appends a packed value, given with its prefix, as plain JSON on one line. Plain JSON has no union
 * wrappers (lib/schema/plain.h). The result can be any JSON value, not only an object. Output and
 * time are bounded by plain_limit(). Several threads may decode with one schema at the same time.
 * Fails with -EBADMSG and an error message, or with -ENOMEM, and then leaves out->len unchanged.
 */
MUST_CHECK int schema_decode(const struct schema *s, const void *value, size_t len, struct buf *out,
			     char ret_sentence[SENTENCE_MAX]);
/* Validates plain JSON and appends it as a packed value with the schema id `id`. Charges the work
 * to *all. Fails like schema_check(), and then leaves out->len unchanged. */
MUST_CHECK int schema_encode(struct schema *s, uint32_t id, const void *json, size_t len,
			     struct schema_budget *all, struct buf *out,
			     char ret_sentence[SENTENCE_MAX]);
/* Budget for comparing a schema with all earlier versions: about half a second. */
#define SCHEMA_COMPARE_BUDGET ((struct schema_budget){ 100000000U, 20000000U })
/* Checks that `reader` can read every value that is valid against `writer`. Fails with -EINVAL and
 * an error message if it cannot, or if the budget in *left runs out. */
MUST_CHECK int schema_reads(const struct schema *reader, const struct schema *writer,
			    struct schema_budget *left, char ret_sentence[SENTENCE_MAX]);

/* The compatibility level that a subject requires of a new version. */
enum schema_compatibility {
	COMPATIBILITY_NONE,
	COMPATIBILITY_BACKWARD, /* the new version can read the latest version's data */
	COMPATIBILITY_FORWARD,	/* the latest version can read the new version's data */
	COMPATIBILITY_FULL,	/* both */
	COMPATIBILITY_BACKWARD_ALL,
	COMPATIBILITY_FORWARD_ALL,
	COMPATIBILITY_FULL_ALL, /* *_ALL: checked against all earlier versions */
};
/* Checks the new schema against an old one at this compatibility level. Fails with -EPERM and an
 * error message that refers to the old schema as `version`. */
MUST_CHECK int schema_may_follow(const struct schema *new_one, const struct schema *old,
				 uint32_t version, enum schema_compatibility compatibility,
				 struct schema_budget *left, char ret_sentence[SENTENCE_MAX]);

#endif
