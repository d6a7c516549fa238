/*
 * An OIDC provider. A thread of its own fetches the keys: periodically, and when a token has a key
 * that is not known yet. The last keys stay in use while the provider is down.
 */
#ifndef TOPICFS_GATEWAY_SECURITY_PROVIDER_H
#define TOPICFS_GATEWAY_SECURITY_PROVIDER_H

#include "programs/security/jwt.h"

struct provider;

/* `name` is that of the gateway, for its messages. The arguments are borrowed. Returns NULL if
 * there is no memory or thread. */
struct provider *provider_start(const char *name, const struct policy *policy);
/* Accepts NULL. */
void provider_stop(struct provider *p);
const struct policy *provider_policy(const struct provider *p);

/* The following calls can block for a few seconds. They fail with a message, and with -EAGAIN if
 * the provider is needed and does not respond. */

/* Fails with -EACCES for an invalid token. */
MUST_CHECK int provider_verify(struct provider *p, struct word token, struct jwt_identity *ret,
			       char ret_message[SENTENCE_MAX]);
/* Appends the URL at which a browser signs in. */
MUST_CHECK int provider_get_sign_in_url(struct provider *p, struct buf *out,
					char ret_message[SENTENCE_MAX]);
/* Requests tokens as the console's client, and appends the JSON response. `fields` has names and
 * values in turn, and ends with NULL. Fails with -EACCES if the provider rejects the grant. */
MUST_CHECK int provider_get_tokens(struct provider *p, const char *const *fields, struct buf *out,
				   char ret_message[SENTENCE_MAX]);

#endif
