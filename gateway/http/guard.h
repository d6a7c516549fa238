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

#include "gateway/http/conns.h"
#include "gateway/http/request.h"

bool guard_host(struct request *q);
bool guard_origin(struct request *q, const char *method);
/* HEAD must not change anything. */
bool guard_head(struct request *q, const char *method);
/* Authenticates the request and sets q->user. A request without Authorization uses the client's
 * certificate. The caller ends the login. `session` is the TLS session, or NULL. */
bool guard_user(struct request *q, struct conn *c, void *session, struct login *login);
/* Checks the body's type and declared length. Sets q->body_type. */
bool guard_body(struct request *q, const char *method, const char *path);
/* Whether the body may be too long to read and discard after an error. */
bool guard_is_long(const struct request *q);
/* Switches this thread to the credentials of q->user. */
bool guard_enter(struct request *q);

#endif
