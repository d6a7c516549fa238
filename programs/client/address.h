/* Prints and listens on the socket addresses of the gateways. */
#ifndef TOPICFS_CLIENT_ADDRESS_H
#define TOPICFS_CLIENT_ADDRESS_H

#include <netinet/in.h>
#include <stdbool.h>

/* Whether this is the wildcard address (0.0.0.0 or ::). */
bool address_is_any(const struct sockaddr_storage *a);
unsigned address_get_port(const struct sockaddr_storage *a);
/* Returns a listening socket and stores the bound address in *a. If the port is in use and
 * allow_other_port is set, binds a free port instead. Returns -1 and sets errno on failure. */
int address_listen(struct sockaddr_storage *a, bool allow_other_port);

#define ADDRESS_TEXT_LEN (INET6_ADDRSTRLEN + 9)
/* Prints the IP address without port or brackets. */
void address_print_host(const struct sockaddr_storage *a, char ret[ADDRESS_TEXT_LEN]);
/* Prints the form that endpoint_parse() accepts. */
void address_format(const struct sockaddr_storage *a, char ret[ADDRESS_TEXT_LEN]);

#endif
