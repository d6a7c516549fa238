/* Parses the addresses in the gateways' options. The broker links this too, to check them. */
#ifndef TOPICFS_CLIENT_ENDPOINT_H
#define TOPICFS_CLIENT_ENDPOINT_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

/* Parses HOST:PORT or [HOST]:PORT. HOST is an IP address or localhost. Other names are not
 * resolved. */
bool endpoint_parse(const char *text, struct sockaddr_storage *ret);
bool endpoint_is_loopback(const struct sockaddr_storage *a);

/* An advertised address. The host may be a name, which clients resolve. */
struct advertised {
	char host[256]; /* "": the address that each client connected to */
	int32_t port;
};
bool endpoint_parse_advertised(const char *text, struct advertised *ret);
/* Parses the value of --max-connections. Returns an error message, or NULL on success. */
const char *endpoint_parse_connections(const char *text, unsigned *ret);

#endif
