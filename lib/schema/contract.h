/*
 * A schema's *contract*: its `metadata` and its `ruleSet`, as in Confluent's registry API.
 * Serializers run the rules. topicfs stores them in a canonical form, so that equal contracts have
 * equal bytes however a client has spelled them.
 */
#ifndef TOPICFS_SCHEMA_CONTRACT_H
#define TOPICFS_SCHEMA_CONTRACT_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"
#include "lib/base/word.h"

struct contract {
	/* Borrowed JSON objects. The length is 0 if there is none, and the text is NULL if the
	 * client has not specified the part at all. */
	struct word metadata, rules;
	/* The property confluent:version, which is not in `metadata`, or 0. */
	uint32_t version;
};

/*
 * Parses a JSON object with the fields metadata and ruleSet. Unless is_strict, it may have other
 * fields, and rules may have unknown kinds and modes. *ret borrows from `room`. Fails with -EBADMSG
 * or -EMSGSIZE and a message, or with -ENOMEM.
 */
MUST_CHECK int contract_parse(struct word json, bool is_strict, struct buf *room,
			      struct contract *ret, char ret_message[SENTENCE_MAX]);
bool contract_is_empty(const struct contract *c);
/* Appends the stored form, which is three lines: the version, the metadata and the rules. That of
 * an empty contract has no bytes. */
void contract_encode(const struct contract *c, struct buf *out);
/* Accepts any bytes. The result borrows them. */
struct contract contract_decode(const void *data, size_t len);
/* Appends the JSON object, on one line. */
void contract_print(const struct contract *c, struct buf *out);

#endif
