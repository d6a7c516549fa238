/*
 * Who may ask, and what a browser's pages from elsewhere may not: without tokens whoever reaches
 * this port has the rights of the user who started it, and a page in that user's browser reaches
 * it.
 *
 *   Host            without tokens, "localhost" or an address: a name that somebody else points to
 *                   this machine would make his page one of ours
 *   Origin          where a browser sends it with a request that changes something, it is ours
 *   Content-Type    that of JSON, which no form of another page can send
 *   Authorization   Bearer TOKEN
 *
 * Each function returns false with a refusal.
 */
#ifndef TOPICFS_HTTP_GUARD_H
#define TOPICFS_HTTP_GUARD_H

#include "gateway/http/request.h"

bool guard_host(struct request *q);
bool guard_origin(struct request *q, const char *method);
/* HEAD must not change anything. */
bool guard_head(struct request *q, const char *method);
/* Fills q->user. */
bool guard_user(struct request *q);
/* The type and the announced length of a body. Fills q->body_type. */
bool guard_body(struct request *q, const char *method, const char *path);
/* Whether a body follows that is not worth reading only to refuse it. */
bool guard_is_long(const struct request *q);
/* This thread takes on the rights of q->user. */
bool guard_enter(struct request *q);

#endif
