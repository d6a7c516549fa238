/* Verifies the access tokens of an OIDC provider. libjose checks the signatures. */
#ifndef TOPICFS_GATEWAY_SECURITY_JWT_H
#define TOPICFS_GATEWAY_SECURITY_JWT_H

#include "programs/security/policy.h"

/* A token is accepted this long before its `nbf`. Its expiry has no such margin. */
#define JWT_SKEW_S 30

struct jwt_identity {
	char name[ACCESS_USER_NAME_MAX + 1];
	uint32_t groups[ACCESS_USER_GROUPS_MAX]; /* ascending */
	unsigned group_cnt;
	int64_t lifetime_ms; /* what remains of it */
};

/* A provider's public keys. Any number of threads may verify with them. */
struct jwt_keys;

/* Takes a JWK set. Returns NULL if it is none, or has no key for signatures. */
struct jwt_keys *jwt_keys_parse(struct word text);
/* Accepts NULL. */
void jwt_keys_free(struct jwt_keys *keys);

/* Whether the text has the form of a JWT. */
bool jwt_is_one(struct word token);
/* Fails with a message that has no part of the signature: with -ENOKEY if newer keys may verify the
 * token, and otherwise with -EACCES. `keys` may be NULL. now_ms is the wall clock. */
MUST_CHECK int jwt_verify(const struct policy *p, const struct jwt_keys *keys, struct word token,
			  int64_t now_ms, struct jwt_identity *ret, char ret_message[SENTENCE_MAX]);

#endif
