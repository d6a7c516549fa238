/* The endpoints in the gateways' options. The broker links this too, to check them. */
#ifndef TOPICFS_CLIENT_ENDPOINT_H
#define TOPICFS_CLIENT_ENDPOINT_H

#include "lib/net/address.h"

/* Returns a listening socket and stores the bound address in *a. If the port is in use and
 * allow_other_port is set, binds a free port instead. Returns a negative errno on failure. */
int endpoint_listen(struct address *a, bool allow_other_port);

/* An advertised address. The host may be a name, which clients resolve. */
struct advertised {
	char host[256]; /* "": the address that each client connected to */
	int32_t port;
};
bool endpoint_parse_advertised(const char *text, struct advertised *ret);
/* Parses the value of --max-connections. Returns an error message, or NULL on success. */
const char *endpoint_parse_connections(const char *text, unsigned *ret);

#endif
