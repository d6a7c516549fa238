#include "programs/client/endpoint.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

bool endpoint_parse(const char *text, struct sockaddr_storage *ret)
{
	struct sockaddr_in *v4 = (struct sockaddr_in *)ret;
	struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)ret;
	const char *colon = strrchr(text, ':');
	char host[INET6_ADDRSTRLEN + 2], *end;
	size_t len = colon ? (size_t)(colon - text) : 0;
	unsigned long port;

	if (!len || len >= sizeof(host) || colon[1] < '0' || colon[1] > '9')
		return false;
	port = strtoul(colon + 1, &end, 10);
	if (*end || port > UINT16_MAX)
		return false;
	memset(ret, 0, sizeof(*ret));
	memcpy(host, text, len);
	host[len] = 0;
	if (host[0] == '[' && host[len - 1] == ']') {
		host[len - 1] = 0;
		v6->sin6_family = AF_INET6;
		v6->sin6_port = htons((uint16_t)port);
		return inet_pton(AF_INET6, host + 1, &v6->sin6_addr) == 1;
	}
	v4->sin_family = AF_INET;
	v4->sin_port = htons((uint16_t)port);
	return inet_pton(AF_INET, strcmp(host, "localhost") ? host : "127.0.0.1", &v4->sin_addr) ==
	       1;
}

bool endpoint_parse_advertised(const char *text, struct advertised *ret)
{
	const char *colon = strrchr(text, ':');
	size_t len = colon ? (size_t)(colon - text) : 0;
	char *end;
	long port;

	if (!len || len >= sizeof(ret->host) || colon[1] < '0' || colon[1] > '9')
		return false;
	port = strtol(colon + 1, &end, 10);
	memcpy(ret->host, text, len);
	ret->host[len] = 0;
	ret->port = (int32_t)port;
	return !*end && port > 0 && port <= UINT16_MAX;
}

bool endpoint_is_loopback(const struct sockaddr_storage *a)
{
	const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)a;

	if (a->ss_family == AF_INET6)
		return IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
	return ntohl(((const struct sockaddr_in *)a)->sin_addr.s_addr) >> 24 == 127;
}

const char *endpoint_parse_connections(const char *text, unsigned *ret)
{
	size_t len = strspn(text, "0123456789");

	*ret = len && len <= 7 && !text[len] ? (unsigned)strtoul(text, NULL, 10) : 0;
	return *ret && *ret <= 1000000 ? NULL : "--max-connections must be between 1 and 1000000";
}
