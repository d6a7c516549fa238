/*
 * Where a broker is, "127.0.0.1:9093", "[::1]:9093" or "localhost:9093"; and whose program is at
 * the other end of a connection on this machine.
 *
 * Names are not looked up: that would wait, on the thread that owns the mount.
 */
#ifndef TOPICFS_DAEMON_NET_ADDRESS_H
#define TOPICFS_DAEMON_NET_ADDRESS_H

#include "base/assert.h"

#include <netinet/in.h>
#include <stdbool.h>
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

/* 0 or -EINVAL. */
MUST_CHECK int address_parse(const char *text, struct address *ret);
void address_print(const struct address *a, char ret[ADDRESS_TEXT_MAX]);
uint16_t address_port(const struct address *a);
bool address_is_equal(const struct address *a, const struct address *b);
bool address_is_loopback(const struct address *a);

/* Of a socket. 0 or a negative errno. */
MUST_CHECK int address_of(int fd, struct address *ret);

/*
 * What asks the kernel whose a socket is: sock_diag(7). /proc/net/tcp says the same, but reading it
 * walks over the kernel's whole table: 12 ms on a small machine, during which the mount would wait.
 * A descriptor, or a negative errno.
 */
MUST_CHECK int address_open_asker(void);
/* Whose the socket at `at` is that is connected with `to` (port 0: one that listens). 0; -ENOENT:
 * there is none in this network namespace, or no program has it open any more. */
MUST_CHECK int address_ask(int asker, const struct address *at, const struct address *to,
			   uid_t *ret_uid);

/*
 * Whether a connection that was accepted came from another network namespace or machine, though its
 * addresses are loopback ones. The kernel takes such packets only where root has set route_localnet
 * for the interface that they came by.
 */
bool address_is_routed(int fd);

#endif
