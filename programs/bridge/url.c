/* Parses the list of gateways. No error message repeats a URL that could contain a secret. */
#include "programs/bridge/bridge_impl.h"

#include "programs/client/text.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>

#define SEPARATORS ", \t\r\n"

static bool parse_authority(struct bridge_url *u)
{
	const char *host = u->authority.text, *end = host + u->authority.len;
	bool is_ipv6 = *host == '[';
	const char *mark = memchr(host, is_ipv6 ? ']' : ':', u->authority.len);
	const char *rest = mark ? mark + is_ipv6 : end;
	size_t len = (size_t)((mark ?: end) - host) - is_ipv6;
	uint64_t port = u->has_tls ? 443 : 80;

	if (rest < end)
		port = *rest == ':' ? word_uint((struct word){ rest + 1, (size_t)(end - rest) - 1 })
				    : 0;
	if ((is_ipv6 && !mark) || !len || len >= sizeof(u->host) || !port || port > UINT16_MAX)
		return false;
	memcpy(u->host, host + is_ipv6, len);
	snprintf(u->port, sizeof(u->port), "%u", (uint16_t)port);
	return true;
}

static bool parse_url(struct bridge_url *u)
{
	const char *pos = u->text.text;

	for (size_t i = 0; i < u->text.len; i++)
		if ((uint8_t)pos[i] <= ' ' || (uint8_t)pos[i] > '~')
			return false;
	u->has_tls = !strncasecmp(pos, "https://", strlen("https://"));
	if (!u->has_tls && strncasecmp(pos, "http://", strlen("http://")) != 0)
		return false;
	pos += strlen("http://") + u->has_tls;
	u->authority = (struct word){ pos, strcspn(pos, "/" SEPARATORS) };
	pos += u->authority.len;
	u->prefix = (struct word){ pos, strcspn(pos, SEPARATORS) };
	while (u->prefix.len && pos[u->prefix.len - 1] == '/')
		u->prefix.len--;
	return parse_authority(u);
}

bool bridge_urls_parse(const char *list, struct buf *out, struct refusal *r)
{
	if (strpbrk(list, "@?#"))
		return refuse(r, EINVAL,
			      "a URL cannot contain a login, a query or a fragment; log in with "
			      "--token-file, or with --user and --password-file");
	while (*(list += strspn(list, SEPARATORS))) {
		struct bridge_url u = { .text = { list, strcspn(list, SEPARATORS) } };

		if (!parse_url(&u))
			return refuse(r, EINVAL,
				      "expected a URL such as https://HOST:PORT, not '%.*s'",
				      (int)u.text.len, list);
		buf_put(out, &u, sizeof(u));
		list += u.text.len;
	}
	if (buf_err(out))
		return refuse(r, ENOMEM, "out of memory");
	return out->len || refuse(r, EINVAL, "the list of URLs is empty");
}
