/*
 * Protobuf schemas in proto2 and proto3 syntax, given as text or as a FileDescriptorProto in
 * base64.
 *
 * A value starts with Confluent's message indexes, which select a message type in the schema: a
 * count and that many positions, all as zigzag varints. A count of 0 selects the first message.
 */
#ifndef TOPICFS_SCHEMA_PROTO_PROTO_H
#define TOPICFS_SCHEMA_PROTO_PROTO_H

#include "lib/schema/sources.h"

struct proto;

/* Whether the text starts like a Protobuf schema. */
bool proto_is_likely(const char *text, size_t len);
/* Compiles a schema. The sources must outlive it. Fails with -ENODATA if the text ends inside a
 * definition, -EINVAL with an error message, or -ENOMEM. */
MUST_CHECK int proto_new(const struct sources *sources, struct proto **ret,
			 char ret_sentence[SENTENCE_MAX]);
/* Accepts NULL. */
void proto_free(struct proto *p);
/* Whether the schema was given as a descriptor. */
bool proto_is_descriptor(const struct proto *p);

/* The caller checks buf_err() after each function that has an `out`. */

/* Appends the schema as text, with a fixed layout, full type names and no comments. */
void proto_put_text(const struct proto *p, struct buf *out);
/* Appends the schema as a FileDescriptorProto in base64. */
void proto_put_descriptor(const struct proto *p, struct buf *out);

/* These three fail with -EBADMSG and an error message, or with -ENOMEM. */
MUST_CHECK int proto_check(const struct proto *p, const uint8_t *data, size_t len, uint64_t *steps,
			   char ret_sentence[SENTENCE_MAX]);
MUST_CHECK int proto_decode(const struct proto *p, const uint8_t *data, size_t len, struct buf *out,
			    char ret_sentence[SENTENCE_MAX]);
MUST_CHECK int proto_encode(const struct proto *p, const struct json_tree *value, uint64_t *steps,
			    struct buf *out, char ret_sentence[SENTENCE_MAX]);
/* Checks that `reader` may replace `writer`. Fails with -EINVAL and an error message. */
MUST_CHECK int proto_reads(const struct proto *reader, const struct proto *writer, uint64_t *steps,
			   char ret_sentence[SENTENCE_MAX]);

#endif
