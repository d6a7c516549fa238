/*
 * Logins on both gateways, as a user of the token file or of the cluster's metadata. Any thread may
 * call these functions.
 *
 * A login stays valid until its user is removed or gets other IDs, or until the token that it used
 * is removed. Then the client's socket is shut down. That also ends a connection that is lent to
 * the broker, and wakes a handler that is waiting.
 *
 * A login with an OIDC token also ends when that expires.
 *
 * Failures are limited for each credential, and for each address. Only the first failure of a
 * credential counts against its address, so a misconfigured client does not hold up its neighbors.
 * SCRAM cannot tell an outdated password from a guess, so a user who has logged in with SCRAM gets
 * an overflow (backoff.h) for that address. A JWT cannot be guessed, so a valid one is not limited.
 *
 * A failed attempt does not show whether the user exists. An unknown user gets a decoy salt, costs
 * a key derivation like any other, and fails after the same minimum time.
 */
#ifndef TOPICFS_GATEWAY_SECURITY_LOGINS_H
#define TOPICFS_GATEWAY_SECURITY_LOGINS_H

#include "lib/base/list.h"
#include "lib/base/sentence.h"
#include "programs/security/scram.h"
#include "shared/client/mount.h"
#include "shared/client/user.h"

#include <stdatomic.h>

/* The user and the credential of a successful attempt. */
struct login_proof {
	const struct user *user; /* valid until logins_free() */
	uint64_t file_token_id;	 /* 0: the user is one of the cluster's */
	bool is_by_token;	 /* for a user of the cluster: token_hash must stay valid */
	uint8_t token_hash[ACCESS_TOKEN_HASH_LEN];
	int64_t expires_ms; /* monotonic; 0: never */
};

/* The login of a connection or a request. Zero it, and set the first two fields. */
struct login {
	int fd;		     /* the client's socket; borrowed until logins_end() */
	const char *address; /* the client's host; borrowed */
	/* After a success, proof.user is the user. */
	struct login_proof proof;
	const struct user *required; /* if set, a login as any other user fails */
	/* After a failure, for `errors` only: "as user NAME " if that user exists, or else "". */
	char failed_user[80];
	bool has_new_groups; /* a valid token has given that user other groups */
	atomic_bool is_revoked;
	/* The socket is shut down at the expiry. Otherwise its owner checks logins_lifetime_ms().
	 */
	atomic_bool ends_at_expiry;

	/* Private. */
	struct list link;
	char attempt[24]; /* a hash of the address and the credential */
};

enum login_result {
	LOGIN_OK,
	LOGIN_FAILED,
	LOGIN_LIMITED,	   /* too many logins from the address have failed */
	LOGIN_UNAVAILABLE, /* the cluster's users or the provider's keys cannot be read */
};

struct logins;
struct provider;

/* The arguments are borrowed. Returns NULL if there is no memory. */
struct logins *logins_new(const char *gateway_name, struct users *tokens);
/* Also accepts the cluster's users from now on, and the tokens of the provider unless it is NULL.
 * Call it before the first login. */
MUST_CHECK bool logins_follow(struct logins *all, const struct mount *m, struct provider *provider);
/* Accepts NULL. */
void logins_free(struct logins *all);
/* Revokes the logins that are no longer valid. Call it after the tokens have changed. */
void logins_review(struct logins *all);
/* Revokes the expired logins that have ends_at_expiry. */
void logins_expire(struct logins *all);
/* The time until a login expires, which is not positive afterwards, or INT64_MAX. */
int64_t logins_lifetime_ms(const struct login *l);
/* Forgets the login, if there is one. Call it before the socket is closed. Accepts NULL for `all`.
 */
void logins_end(struct logins *all, struct login *l);

/* ---- Attempts. A success replaces l->proof. They may block for a few seconds. ---- */

/* The secret is a password or a token of that user. If name.text is NULL, it is anyone's token. */
enum login_result logins_by_secret(struct logins *all, struct login *l, struct word name,
				   struct word secret);
/* These two take the client's message and append the server's. LOGIN_OK from the first one means
 * that the exchange continues. */
enum login_result logins_begin_scram(struct logins *all, struct login *l, struct scram *s,
				     struct word message, struct buf *out);
enum login_result logins_finish_scram(struct logins *all, struct login *l, struct scram *s,
				      struct word message, struct buf *out);
/* Whether the token is for logins_by_jwt(). */
bool logins_is_jwt(const struct logins *all, struct word token);
/* The name, unless it is empty, must be that of the token's user. A user that does not exist is
 * created, for which the thread enters the gateway's own user. A failure is logged. */
enum login_result logins_by_jwt(struct logins *all, struct login *l, struct word name,
				struct word token, char ret_message[SENTENCE_MAX]);
/* The name is that of a verified certificate, or of a listener's user. */
enum login_result logins_by_certificate(struct logins *all, struct login *l, const char *name);

#endif
