#include "lib/base/cert_list.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* The last second of the year 9999, which X.509 uses for "never". */
#define END_MAX_S 253402300799LL

void cert_expiry_init(struct cert_expiry *c, const char *path, unsigned idx, bool is_authority)
{
	char dir[sizeof(c->path) / 2];
	bool has_dir = *path != '/' && getcwd(dir, sizeof(dir));

	*c = (struct cert_expiry){ .role = idx ? CERT_CHAIN : CERT_OWN, .idx = (uint8_t)idx };
	if (is_authority)
		c->role = CERT_AUTHORITY;
	snprintf(c->path, sizeof(c->path), "%s%s%s", has_dir ? dir : "",
		 has_dir && dir[1] ? "/" : "", path);
}

void cert_expiry_add_host(struct cert_expiry *c, const char *host, size_t len)
{
	size_t pos = strlen(c->hosts);

	if (pos + len + 1 < sizeof(c->hosts))
		snprintf(c->hosts + pos, sizeof(c->hosts) - pos, "%s%.*s", pos ? "," : "", (int)len,
			 host);
}

void cert_expiry_add_address(struct cert_expiry *c, const void *address, size_t len)
{
	char text[INET6_ADDRSTRLEN];

	if ((len == 4 || len == 16) &&
	    inet_ntop(len == 4 ? AF_INET : AF_INET6, address, text, sizeof(text)))
		cert_expiry_add_host(c, text, strlen(text));
}

void cert_list_add(struct cert_list *l, const struct cert_expiry *c)
{
	int64_t end_s = MAX(MIN(c->end_s, END_MAX_S), 0);
	unsigned idx = 0;

	while (idx < l->cnt && l->v[idx].end_s <= end_s)
		idx++;
	if (idx == CERT_LIST_MAX)
		return;
	l->cnt = MIN(l->cnt + 1, CERT_LIST_MAX);
	memmove(l->v + idx + 1, l->v + idx, (l->cnt - idx - 1) * sizeof(*c));
	l->v[idx] = *c;
	l->v[idx].end_s = end_s;
}

const struct cert_expiry *cert_list_first(const struct cert_list *l, bool is_authority)
{
	for (const struct cert_expiry *c = l->v; c < l->v + l->cnt; c++)
		if ((c->role == CERT_AUTHORITY) == is_authority)
			return c;
	return NULL;
}

void short_text_put(struct buf *out, const char *text)
{
	size_t len = MIN(strlen(text), (size_t)UINT8_MAX);

	buf_put_u8(out, (uint8_t)len);
	buf_put(out, text, len);
}

void short_text_get(struct cursor *c, char *ret, size_t size)
{
	size_t len = cur_get_u8(c);
	const char *text = cur_get(c, len);

	if (!c->err && len && (len >= size || memchr(text, 0, len)))
		c->err = -EBADMSG;
	snprintf(ret, size, "%.*s", (int)len, c->err || !len ? "" : text);
}

void cert_list_encode(const struct cert_list *l, struct buf *out)
{
	buf_put_u8(out, (uint8_t)l->cnt);
	for (const struct cert_expiry *c = l->v; c < l->v + l->cnt; c++) {
		buf_put_le64(out, (uint64_t)c->end_s);
		buf_put_u8(out, (uint8_t)c->role);
		buf_put_u8(out, c->idx);
		short_text_put(out, c->path);
		short_text_put(out, c->name);
		short_text_put(out, c->hosts);
	}
}

void cert_list_decode(struct cursor *c, struct cert_list *ret)
{
	ret->cnt = 0;
	for (unsigned left = cur_get_u8(c); left && !c->err; left--) {
		struct cert_expiry one = { .end_s = (int64_t)cur_get_le64(c) };
		uint8_t role = cur_get_u8(c);

		if (role >= CERT_ROLE_CNT)
			c->err = -EBADMSG;
		else
			one.role = (enum cert_role)role;
		one.idx = cur_get_u8(c);
		short_text_get(c, one.path, sizeof(one.path));
		short_text_get(c, one.name, sizeof(one.name));
		short_text_get(c, one.hosts, sizeof(one.hosts));
		cert_list_add(ret, &one);
	}
	if (c->err)
		ret->cnt = 0;
}
