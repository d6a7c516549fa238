/*
 * Authentication, and protection against cross-site requests. Without logins, anyone who can reach
 * the port has the permissions of the user who started the gateway. That includes any web page in
 * that user's browser. These headers are checked:
 *
 *   Host            without logins, must be "localhost" or an IP address; otherwise DNS
 *                   rebinding would give a foreign page our origin
 *   Origin          if sent with a request that changes something, must be our own
 *   Sec-Fetch-Site  if sent with such a request, must not name another site
 *   Referer         takes the place of a missing Origin for text/plain, which an HTML form can
 *                   send without a preflight
 *   Content-Type    must be a JSON type, except that publishing also accepts text/plain
 *   Authorization   Bearer TOKEN, or Basic with a password or token. A 401 never asks for Basic,
 *                   so a browser does not store credentials that it would add to a foreign request
 *
 * A check that fails returns false with the error in q->refusal.
 */
#ifndef TOPICFS_HTTP_GUARD_H
#define TOPICFS_HTTP_GUARD_H

#include "programs/http/request.h"
#include "programs/http/server/conns.h"

bool guard_host(struct request *q);
bool guard_origin(struct request *q, const char *method);
/* HEAD must not change anything. */
bool guard_head(struct request *q, const char *method);
/* Authenticates the request and sets q->user. A request without Authorization uses the client's
 * certificate. The caller ends the login. */
bool guard_user(struct request *q);
/* Follows guard_user() for a thin client, which needs a login and must not be a browser. */
bool guard_thin_client(struct request *q);
/* Replaces the credential of a running request with another of the same user. If that cannot be
 * checked at the moment, the old one stays in effect. */
bool guard_renew(struct request *q, const char *authorization);
/* Whether the certificate that the request logged in with is still valid for its user. */
bool guard_certificate(struct request *q);
/* Checks the body's type and declared length. Sets q->body_type. */
bool guard_body(struct request *q, const char *method, const char *path);
/* Whether the body may be too long to read and discard after an error. */
bool guard_is_long(const struct request *q);
/* Makes this thread act as q->user. */
void guard_enter(const struct request *q);

#endif
