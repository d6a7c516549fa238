/* Output that bypasses libmicrohttpd, on a plaintext connection whose thread it has lent out. */
#ifndef TOPICFS_HTTP_WIRE_H
#define TOPICFS_HTTP_WIRE_H

#include "programs/http/request.h"

#include <time.h>

/* The Date header of the current second. A zeroed struct is valid. */
struct wire_date {
	time_t second;
	char line[48];
};

/* These append a whole JSON response, with the headers that server.c would give it. */
void wire_put_response(struct wire_date *date, const struct answer *a, struct buf *out);
void wire_put_error(struct wire_date *date, const struct refusal *r, struct buf *out);
/* Blocks until the socket has taken all bytes. Returns false if the client has disconnected, or
 * the gateway shuts down. */
bool wire_send(const struct request *q, const struct buf *bytes);

#endif
