#include "shared/client/endpoint.h"

#include <errno.h>
#include <string.h>

#include "lib/base/word_parse.h"

int endpoint_listen(struct address *a, bool allow_other_port)
{
	int fd = address_listen(a, 0, SOMAXCONN);

	/* [::] stands for all addresses, also on a kernel without IPv6. */
	if (fd == -EAFNOSUPPORT && a->any.sa_family == AF_INET6 && address_is_any(a)) {
		*a = (struct address){ .v4 = { .sin_family = AF_INET, .sin_port = a->v6.sin6_port },
				       .len = sizeof(a->v4) };
		fd = address_listen(a, 0, SOMAXCONN);
	}
	if (fd != -EADDRINUSE || !allow_other_port)
		return fd;
	/* The port has the same offset in IPv4 and IPv6 addresses. */
	a->v4.sin_port = 0;
	return address_listen(a, 0, SOMAXCONN);
}

bool endpoint_parse_advertised(const char *text, struct advertised *ret)
{
	const char *colon = strrchr(text, ':');
	size_t len = colon ? (size_t)(colon - text) : 0;
	uint64_t port;

	if (!len || len >= sizeof(ret->host) ||
	    word_parse_uint(word_of(colon + 1), UINT16_MAX, &port))
		return false;
	memcpy(ret->host, text, len);
	ret->host[len] = 0;
	ret->port = (int32_t)port;
	return port > 0;
}

const char *endpoint_parse_connections(const char *text, unsigned *ret)
{
	uint64_t cnt = 0;

	word_parse_uint(word_of(text), 1000000, &cnt);
	*ret = (unsigned)cnt;
	return cnt ? NULL : "--max-connections must be between 1 and 1000000";
}
