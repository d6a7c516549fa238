#include "programs/client/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

bool address_is_any(const struct sockaddr_storage *a)
{
	const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)a;

	if (a->ss_family == AF_INET6)
		return IN6_IS_ADDR_UNSPECIFIED(&v6->sin6_addr);
	return !((const struct sockaddr_in *)a)->sin_addr.s_addr;
}

/* The port has the same offset in IPv4 and IPv6 addresses. */
unsigned address_get_port(const struct sockaddr_storage *a)
{
	return ntohs(((const struct sockaddr_in *)a)->sin_port);
}

static int listen_on(struct sockaddr_storage *a)
{
	int fd = socket(a->ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0), one = 1, err;
	socklen_t len = sizeof(*a);

	/* Allow binding a port that still has connections in TIME_WAIT. */
	if (fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) &&
	    !bind(fd, (struct sockaddr *)a, len) && !listen(fd, SOMAXCONN) &&
	    !getsockname(fd, (struct sockaddr *)a, &len))
		return fd;
	err = errno;
	if (fd >= 0)
		close(fd);
	errno = err;
	return -1;
}

int address_listen(struct sockaddr_storage *a, bool allow_other_port)
{
	int fd = listen_on(a);

	/* [::] stands for all addresses, also on a kernel without IPv6. */
	if (fd < 0 && errno == EAFNOSUPPORT && a->ss_family == AF_INET6 && address_is_any(a)) {
		in_port_t port = htons((uint16_t)address_get_port(a));

		*(struct sockaddr_in *)a =
			(struct sockaddr_in){ .sin_family = AF_INET, .sin_port = port };
		fd = listen_on(a);
	}
	if (fd >= 0 || errno != EADDRINUSE || !allow_other_port)
		return fd;
	((struct sockaddr_in *)a)->sin_port = 0;
	return listen_on(a);
}

void address_print_host(const struct sockaddr_storage *a, char ret[ADDRESS_TEXT_LEN])
{
	const struct in6_addr *v6 = &((const struct sockaddr_in6 *)a)->sin6_addr;
	const void *bytes = &((const struct sockaddr_in *)a)->sin_addr;
	int family = a->ss_family;

	/* A socket on [::] reports an IPv4 connection as ::ffff:A.B.C.D. */
	if (family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(v6)) {
		family = AF_INET;
		bytes = &v6->s6_addr[12];
	} else if (family == AF_INET6) {
		bytes = v6;
	}
	if (!inet_ntop(family, bytes, ret, ADDRESS_TEXT_LEN))
		*ret = 0;
}

void address_format(const struct sockaddr_storage *a, char ret[ADDRESS_TEXT_LEN])
{
	char host[ADDRESS_TEXT_LEN];

	address_print_host(a, host);
	snprintf(ret, ADDRESS_TEXT_LEN, strchr(host, ':') ? "[%.45s]:%u" : "%.45s:%u", host,
		 address_get_port(a));
}
