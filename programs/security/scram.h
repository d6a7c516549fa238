/*
 * The server's side of SCRAM (RFC 5802 and RFC 7677), without channel binding. As in Kafka, names
 * and passwords are used as they are, without SASLprep.
 *
 *   client-first   n,,n=NAME,r=CLIENT_NONCE
 *   server-first   r=NONCE,s=SALT,i=ITERATIONS
 *   client-final   c=biws,r=NONCE,p=PROOF
 *   server-final   v=SIGNATURE
 */
#ifndef TOPICFS_GATEWAY_SECURITY_SCRAM_H
#define TOPICFS_GATEWAY_SECURITY_SCRAM_H

#include "lib/record/scram_text.h"
#include "raft/metadata/access/user_change.h"

/* The random bytes in the server's nonce. */
#define SCRAM_RANDOM_LEN 24U

/* One login. Zero it and set the mechanism. */
struct scram {
	enum scram_mechanism mechanism;
	char name[ACCESS_USER_NAME_MAX + 1];
	/* The salt and the iterations. The caller sets them before scram_put_challenge(). */
	struct access_scram offer;

	/* Private. */
	struct buf transcript; /* the GS2 header, and then the AuthMessage */
	size_t header_len, nonce_pos, nonce_len;
	uint8_t proof[SCRAM_KEY_MAX];
};

void scram_fini(struct scram *s);
/* Takes client-first and sets the name. Returns false if the message is malformed. */
MUST_CHECK bool scram_take_first(struct scram *s, struct word message);
/* Appends server-first. The server's nonce has printable characters other than ','. */
void scram_put_challenge(struct scram *s, struct word server_nonce, struct buf *out);
/* Takes client-final. Returns false if the message is malformed or belongs to another login. */
MUST_CHECK bool scram_take_final(struct scram *s, struct word message);
/* Whether the client has proved that it knows the password of these keys. If so, appends
 * server-final. */
MUST_CHECK bool scram_verify(const struct scram *s, const struct access_scram *keys,
			     struct buf *out);

/* Sets the keys from the password, the salt and the iterations. Takes milliseconds. */
MUST_CHECK bool scram_derive(enum scram_mechanism m, struct word password, struct access_scram *s);

/* ---- Primitives. Each writes scram_key_len() bytes, and returns false if the library fails. */
MUST_CHECK bool scram_hash(enum scram_mechanism m, const void *data, size_t len, uint8_t *ret);
MUST_CHECK bool scram_hmac(enum scram_mechanism m, const void *key, size_t key_len,
			   struct word data, uint8_t *ret);
/* Takes the same time for any contents. */
bool scram_is_equal(const void *a, const void *b, size_t len);

#endif
