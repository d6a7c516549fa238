/* The server's side of the WebSocket handshake (RFC 6455, section 4.2). */
#ifndef TOPICFS_HTTP_UPGRADE_H
#define TOPICFS_HTTP_UPGRADE_H

#include "programs/http/request.h"
#include "programs/security/link.h"

#define UPGRADE_VERSION "13"

/* Whether the request asks for a WebSocket with this subprotocol. If not, sets q->refusal. */
bool upgrade_check(struct request *q, const char *protocol);
/* Sends the response 101 to a checked request. After a failure, the connection must be closed. */
bool upgrade_accept(const struct request *q, struct link *l, const char *protocol);

#endif
