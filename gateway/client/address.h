/*
 * Addresses that programs beside the broker listen on.
 */
#ifndef TOPICFS_CLIENT_ADDRESS_H
#define TOPICFS_CLIENT_ADDRESS_H

#include <netinet/in.h>
#include <stdbool.h>

/* HOST:PORT, [HOST]:PORT; localhost is a host, other names are not looked up. */
bool address_parse(const char *text, struct sockaddr_storage *ret);
bool address_is_loopback(const struct sockaddr_storage *a);
/* Whether it stands for all addresses of this machine. */
bool address_is_any(const struct sockaddr_storage *a);
unsigned address_port(const struct sockaddr_storage *a);
/* A socket that listens there; where that port is taken and another does as well, on that. Port and
 * all are in a then. -1 and errno. */
int address_listen(struct sockaddr_storage *a, bool does_another);

#define ADDRESS_TEXT_LEN (INET6_ADDRSTRLEN + 9)
/* The address alone, without brackets. */
void address_print_host(const struct sockaddr_storage *a, char ret[ADDRESS_TEXT_LEN]);
/* As address_parse() takes it. */
void address_print(const struct sockaddr_storage *a, char ret[ADDRESS_TEXT_LEN]);

#endif
