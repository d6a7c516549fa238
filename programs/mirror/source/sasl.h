/* The client's side of PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628). As in Kafka,
 * names and passwords are used as they are, without SASLprep. */
#ifndef TOPICFS_MIRROR_SOURCE_SASL_H
#define TOPICFS_MIRROR_SOURCE_SASL_H

#include "lib/base/buf.h"
#include "lib/base/sentence.h"
#include "shared/mirror/link_settings.h"

/* One login. It starts zeroed. */
struct sasl {
	enum link_mechanism mechanism;
	struct buf secret;
	struct buf transcript; /* SCRAM's AuthMessage */
	size_t nonce_pos;
	bool has_sent_proof;
	uint8_t signature[64]; /* the one that the server must send */
};

/* Erases the secret, and makes the struct ready for another login. */
void sasl_fini(struct sasl *x);
/* Appends the first message. Fails with -ENOMEM. */
MUST_CHECK int sasl_begin(struct sasl *x, const struct link_settings *settings, struct word secret,
			  struct word random, struct buf *out);
/* Takes the server's message. Returns 1 and appends the next message, or returns 0 if the login has
 * succeeded. Fails with -ENOMEM, or with -EINVAL and a phrase. */
MUST_CHECK int sasl_step(struct sasl *x, struct word message, struct buf *out,
			 char ret_why[SENTENCE_MAX]);
/* Returns the part of the server's text that can be shown: not too much, and never the secret. */
struct word sasl_quote(const struct sasl *x, struct word text);

#endif
