/*
 * Avro schemas, and values as Avro writes them: its JSON, in which a value of a union that is not
 * null says of which type it is ({"string":"a"}), and its bytes.
 *
 * Logical types count as what they are made of.
 */
#ifndef TOPICFS_SCHEMA_AVRO_H
#define TOPICFS_SCHEMA_AVRO_H

#include "record/json_tree.h"

struct avro;

/* Takes the tree, also where it fails; the text that it borrows has to stay. -EINVAL with a
 * sentence, -ENOMEM. */
MUST_CHECK int avro_new(struct json_tree *tree, struct avro **ret, char ret_sentence[SENTENCE_MAX]);
/* Takes NULL. */
void avro_free(struct avro *a);
/* -EBADMSG with a sentence: the value does not fit. *steps counts down, and at 0 none does. */
MUST_CHECK int avro_check(const struct avro *a, const struct json_tree *value, uint64_t *steps,
			  char ret_sentence[SENTENCE_MAX]);
MUST_CHECK int avro_check_bytes(const struct avro *a, const void *data, size_t len, uint64_t *steps,
				char ret_sentence[SENTENCE_MAX]);
/* Whether who knows `reader` can read all that is written by `writer`. -EINVAL with a sentence that
 * names the place in the reader's schema. */
MUST_CHECK int avro_reads(const struct avro *reader, const struct avro *writer, uint64_t *steps,
			  char ret_sentence[SENTENCE_MAX]);

#endif
