#include "lib/net/address.h"

#include "lib/base/word_parse.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

/* The interface lo has this index in every network namespace. */
#define LO_INDEX 1

/* The limit on one part of a DNS name. */
#define LABEL_MAX 63

/* Accepts only "0" to "65535". */
static bool parse_port(const char *text, in_port_t *ret)
{
	uint64_t port;

	if (word_parse_canonical(word_of(text), UINT16_MAX, &port))
		return false;
	*ret = htons((uint16_t)port);
	return true;
}

int address_parse(const char *text, struct address *ret)
{
	const char *colon = strrchr(text, ':');
	struct address a = { 0 };
	char host[ADDRESS_TEXT_MAX];
	in_port_t port;
	size_t len;

	if (!colon || !parse_port(colon + 1, &port))
		return -EINVAL;
	len = (size_t)(colon - text);
	if (len >= sizeof(host))
		return -EINVAL;
	memcpy(host, text, len);
	host[len] = 0;
	if (!strcmp(host, "localhost"))
		snprintf(host, sizeof(host), "127.0.0.1");
	if (len > 2 && *host == '[' && host[len - 1] == ']') {
		host[len - 1] = 0;
		a.v6 = (struct sockaddr_in6){ .sin6_family = AF_INET6, .sin6_port = port };
		a.len = sizeof(a.v6);
		if (inet_pton(AF_INET6, host + 1, &a.v6.sin6_addr) != 1)
			return -EINVAL;
	} else {
		a.v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = port };
		a.len = sizeof(a.v4);
		if (inet_pton(AF_INET, host, &a.v4.sin_addr) != 1)
			return -EINVAL;
	}
	*ret = a;
	return 0;
}

/* DNS host names have no underscores, but the names of containers do. */
static bool is_host_name(const char *host)
{
	static const char allowed[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
	bool is_number = true;
	struct in_addr unused;

	for (const char *at = host; *at;) {
		size_t len = strspn(at, allowed);

		if (!len || len > LABEL_MAX || *at == '-' || (at[len] && at[len] != '.'))
			return false;
		is_number = strspn(at, "0123456789") == len;
		at += len + (at[len] == '.');
	}
	/* Reject a mistyped IP address, and forms such as 0x7f000001 that libc takes for one. */
	return !is_number && !inet_aton(host, &unused);
}

int address_name_parse(const char *text, struct address_name *ret)
{
	const char *colon = strrchr(text, ':');
	struct address_name name = { 0 };
	struct address numeric;
	in_port_t port;

	if (!colon || strlen(text) > ADDRESS_NAME_MAX || !parse_port(colon + 1, &port) ||
	    !address_parse(text, &numeric))
		return -EINVAL;
	memcpy(name.host, text, (size_t)(colon - text));
	name.port = ntohs(port);
	if (!name.port || !is_host_name(name.host))
		return -EINVAL;
	*ret = name;
	return 0;
}

bool address_name_is_equal(const struct address_name *a, const struct address_name *b)
{
	return a->port == b->port && !strcmp(a->host, b->host);
}

int address_list_find(const struct address_list *list, const struct address *a)
{
	for (unsigned i = 0; i < list->cnt; i++)
		if (address_is_equal(&list->v[i], a))
			return (int)i;
	return -1;
}

void address_print(const struct address *a, char ret[ADDRESS_TEXT_MAX])
{
	char host[INET6_ADDRSTRLEN] = "?";
	bool is_v6 = a->any.sa_family == AF_INET6;
	const void *from = is_v6 ? (const void *)&a->v6.sin6_addr : &a->v4.sin_addr;

	inet_ntop(a->any.sa_family, from, host, sizeof(host));
	snprintf(ret, ADDRESS_TEXT_MAX, is_v6 ? "[%s]:%u" : "%s:%u", host, address_port(a));
}

void address_print_host(const struct address *a, char ret[ADDRESS_TEXT_MAX])
{
	*ret = '\0';
	if (a->any.sa_family != AF_INET6)
		inet_ntop(a->any.sa_family, &a->v4.sin_addr, ret, ADDRESS_TEXT_MAX);
	/* A socket on [::] reports an IPv4 connection as ::ffff:A.B.C.D. */
	else if (IN6_IS_ADDR_V4MAPPED(&a->v6.sin6_addr))
		inet_ntop(AF_INET, &a->v6.sin6_addr.s6_addr[12], ret, ADDRESS_TEXT_MAX);
	else
		inet_ntop(AF_INET6, &a->v6.sin6_addr, ret, ADDRESS_TEXT_MAX);
}

uint16_t address_port(const struct address *a)
{
	return ntohs(a->any.sa_family == AF_INET6 ? a->v6.sin6_port : a->v4.sin_port);
}

bool address_is_equal(const struct address *a, const struct address *b)
{
	if (a->any.sa_family != b->any.sa_family || address_port(a) != address_port(b))
		return false;
	if (a->any.sa_family == AF_INET6)
		return !memcmp(&a->v6.sin6_addr, &b->v6.sin6_addr, sizeof(a->v6.sin6_addr));
	return a->v4.sin_addr.s_addr == b->v4.sin_addr.s_addr;
}

bool address_is_loopback(const struct address *a)
{
	if (a->any.sa_family == AF_INET6)
		return IN6_IS_ADDR_LOOPBACK(&a->v6.sin6_addr);
	return ntohl(a->v4.sin_addr.s_addr) >> 24 == 127;
}

bool address_is_public(const struct address *a)
{
	const uint32_t ip = ntohl(a->v4.sin_addr.s_addr);

	if (a->any.sa_family == AF_INET6)
		return a->v6.sin6_addr.s6_addr[0] >> 5 == 1;
	/* "This network", RFC 1918, loopback, link-local, RFC 6598, and multicast and above. */
	return !(ip >> 24 == 0 || ip >> 24 == 10 || ip >> 20 == 0xac1 || ip >> 16 == 0xc0a8 ||
		 ip >> 24 == 127 || ip >> 16 == 0xa9fe || ip >> 22 == 0x191 || ip >> 29 == 7);
}

bool address_is_local(const struct address *a)
{
	const int fd = socket(a->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct address probe = *a;
	bool is_local;

	/* The port has the same offset in IPv4 and IPv6 addresses. */
	probe.v4.sin_port = 0;
	is_local = fd >= 0 && (!bind(fd, &probe.any, probe.len) || errno != EADDRNOTAVAIL);
	if (fd >= 0)
		close(fd);
	return is_local;
}

struct address address_wildcard(const struct address *a)
{
	struct address any = *a;

	if (any.any.sa_family == AF_INET6)
		any.v6.sin6_addr = in6addr_any;
	else
		any.v4.sin_addr.s_addr = htonl(INADDR_ANY);
	return any;
}

bool address_is_any(const struct address *a)
{
	if (a->any.sa_family == AF_INET6)
		return IN6_IS_ADDR_UNSPECIFIED(&a->v6.sin6_addr);
	return !a->v4.sin_addr.s_addr;
}

int address_of_peer(int fd, struct address *ret)
{
	*ret = (struct address){ .len = sizeof(ret->v6) };
	return getpeername(fd, &ret->any, &ret->len) ? -errno : 0;
}

int address_of(int fd, struct address *ret)
{
	*ret = (struct address){ .len = sizeof(ret->v6) };
	return getsockname(fd, &ret->any, &ret->len) ? -errno : 0;
}

int address_listen(struct address *a, int flags, int backlog)
{
	int fd = socket(a->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | flags, 0), err;

	if (fd < 0)
		return -errno;
	/* [::] stands for all addresses, whatever the sysctl net.ipv6.bindv6only says. */
	if (a->any.sa_family == AF_INET6 && address_is_any(a))
		setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){ 0 }, sizeof(int));
	/* A restarted process must be able to bind while its old connections are in TIME_WAIT. */
	if (!setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) &&
	    !bind(fd, &a->any, a->len) && !listen(fd, backlog) && !address_of(fd, a))
		return fd;
	err = errno;
	close(fd);
	return -err;
}

int address_open_asker(void)
{
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);

	return fd < 0 ? -errno : fd;
}

static void put_address(const struct address *a, __be16 *ret_port, __be32 ret_ip[4])
{
	if (a->any.sa_family == AF_INET6) {
		*ret_port = a->v6.sin6_port;
		memcpy(ret_ip, &a->v6.sin6_addr, 16);
	} else {
		*ret_port = a->v4.sin_port;
		*ret_ip = a->v4.sin_addr.s_addr;
	}
}

/* The kernel responds during send(). An orphaned socket has no owner: its uid and inode are 0. */
int address_ask(int asker, const struct address *at, const struct address *to, uid_t *ret_uid)
{
	struct {
		struct nlmsghdr head;
		struct inet_diag_req_v2 r;
	} ask = { .head = { .nlmsg_len = sizeof(ask),
			    .nlmsg_type = SOCK_DIAG_BY_FAMILY,
			    .nlmsg_flags = NLM_F_REQUEST },
		  .r = { .sdiag_family = (uint8_t)at->any.sa_family,
			 .sdiag_protocol = IPPROTO_TCP,
			 .idiag_states = UINT32_MAX,
			 .id.idiag_cookie = { INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE } } };
	union {
		struct nlmsghdr head;
		uint8_t raw[4096];
	} answer;
	struct inet_diag_msg m;
	ssize_t len;

	put_address(at, &ask.r.id.idiag_sport, ask.r.id.idiag_src);
	put_address(to, &ask.r.id.idiag_dport, ask.r.id.idiag_dst);
	if (send(asker, &ask, sizeof(ask), 0) < 0)
		return -errno;
	len = recv(asker, &answer, sizeof(answer), MSG_DONTWAIT);
	if (len < 0)
		return -errno;
	if ((size_t)len < NLMSG_HDRLEN + sizeof(m) || answer.head.nlmsg_type != SOCK_DIAG_BY_FAMILY)
		return -ENOENT;
	memcpy(&m, answer.raw + NLMSG_HDRLEN, sizeof(m));
	/* If the connection no longer exists, the kernel reports the listening socket. */
	if (!m.idiag_inode || (m.idiag_state == TCP_LISTEN) != !ask.r.id.idiag_dport)
		return -ENOENT;
	*ret_uid = m.idiag_uid;
	return 0;
}

bool address_is_routed(int fd)
{
	union {
		struct cmsghdr head;
		uint8_t raw[256];
	} said = { 0 };
	struct in_pktinfo info;
	socklen_t len = sizeof(said);
	int on = 1;

	if (setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof(on)) ||
	    getsockopt(fd, IPPROTO_IP, IP_PKTOPTIONS, &said, &len) ||
	    len < CMSG_LEN(sizeof(info)) || said.head.cmsg_type != IP_PKTINFO)
		return false;
	memcpy(&info, CMSG_DATA(&said.head), sizeof(info));
	return info.ipi_ifindex != LO_INDEX;
}
