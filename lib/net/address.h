/*
 * The addresses of brokers and gateways, and the owner of the other end of a local connection.
 *
 * An address is numeric ("127.0.0.1:9093", "[::1]:9093" or "localhost:9093") or has a host name
 * ("broker1.example.com:9093"). resolver.h resolves host names.
 */
#ifndef TOPICFS_DAEMON_NET_ADDRESS_H
#define TOPICFS_DAEMON_NET_ADDRESS_H

#include "lib/base/assert.h"

#include <netinet/in.h>
#include <stdint.h>

struct address {
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	};
	socklen_t len;
};

#define ADDRESS_TEXT_MAX 56

/* The limit on HOST:PORT, which the metadata stores with a one-byte length. */
#define ADDRESS_NAME_MAX 255
/* Further addresses of one host name are ignored. */
#define ADDRESS_LIST_MAX 32

struct address_name {
	char host[ADDRESS_NAME_MAX + 1];
	uint16_t port;
};

struct address_list {
	struct address v[ADDRESS_LIST_MAX];
	unsigned cnt;
};

/* Parses an address with a host name. Fails with -EINVAL for any other, even a numeric one. */
MUST_CHECK int address_name_parse(const char *text, struct address_name *ret);
bool address_name_is_equal(const struct address_name *a, const struct address_name *b);
/* Returns the index of the address, or -1. */
int address_list_find(const struct address_list *list, const struct address *a);

/* Parses a numeric address. Returns 0 or -EINVAL. */
MUST_CHECK int address_parse(const char *text, struct address *ret);
void address_print(const struct address *a, char ret[ADDRESS_TEXT_MAX]);
/* Prints the IP address without a port or brackets. */
void address_print_host(const struct address *a, char ret[ADDRESS_TEXT_MAX]);
uint16_t address_port(const struct address *a);
bool address_is_equal(const struct address *a, const struct address *b);
bool address_is_loopback(const struct address *a);
/* Whether the address can be reached from the internet, as opposed to a private one. */
bool address_is_public(const struct address *a);
/* Whether an interface of this machine has the address. */
bool address_is_local(const struct address *a);
/* The wildcard address with the same family and port. */
struct address address_wildcard(const struct address *a);
/* Whether this is the wildcard address (0.0.0.0 or ::). */
bool address_is_any(const struct address *a);

/* These get a socket's local or remote address. They return 0 or a negative errno. */
MUST_CHECK int address_of(int fd, struct address *ret);
MUST_CHECK int address_of_peer(int fd, struct address *ret);
/* Returns a listening socket with these flags of socket(2), or a negative errno. Stores the bound
 * address in *a. */
MUST_CHECK int address_listen(struct address *a, int flags, int backlog);

/*
 * Opens a sock_diag(7) socket for address_ask(). Returns a descriptor or a negative errno.
 *
 * /proc/net/tcp has the same information, but reading it walks the kernel's whole table. That would
 * block the mount for 12 ms on a small machine.
 */
MUST_CHECK int address_open_asker(void);
/* Finds the owner of the socket at `at` that is connected to `to` (port 0: a listening socket).
 * Fails with -ENOENT if this network namespace has no such socket, or no process has it open. */
MUST_CHECK int address_ask(int asker, const struct address *at, const struct address *to,
			   uid_t *ret_uid);

/* Whether an accepted connection came from another network namespace or machine despite its
 * loopback addresses. The kernel accepts such packets only if root has set route_localnet on the
 * incoming interface. */
bool address_is_routed(int fd);

#endif
