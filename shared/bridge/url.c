/* Splits the list of gateways. No error message repeats a URL that could contain a secret. */
#include "shared/bridge/bridge_impl.h"

#include "shared/client/text.h"

#include <errno.h>
#include <stdlib.h>

#define SEPARATORS ", \t\r\n"

/* Appends the part without the characters `unwanted` at its end. */
static bool put_part(struct buf *out, CURLU *url, CURLUPart part, unsigned flags, char unwanted)
{
	char *text;
	size_t len;

	if (libcurl.url_get(url, part, &text, flags))
		return false;
	for (len = strlen(text); len && text[len - 1] == unwanted;)
		len--;
	buf_put(out, text, len);
	libcurl.free(text);
	return true;
}

static bool parse_url(struct bridge_url *u, CURLU *url)
{
	struct buf scheme = { 0 }, port = { 0 };
	/* The final dot of a host name concerns only DNS. A virtual host may not match with it. */
	bool good = !libcurl.url_set(url, CURLUPART_URL, u->text, 0) &&
		    put_part(&scheme, url, CURLUPART_SCHEME, 0, 0) &&
		    put_part(&u->authority, url, CURLUPART_HOST, CURLU_PUNYCODE, '.') &&
		    put_part(&port, url, CURLUPART_PORT, CURLU_DEFAULT_PORT, 0) &&
		    put_part(&u->prefix, url, CURLUPART_PATH, 0, '/');

	u->has_tls = word_is(word_of_buf(&scheme), "https");
	u->port = (uint16_t)word_uint(word_of_buf(&port));
	if (u->port != (u->has_tls ? 443 : 80))
		buf_printf(&u->authority, ":%u", u->port);
	good = good && u->port && (u->has_tls || word_is(word_of_buf(&scheme), "http"));
	buf_fini(&scheme);
	buf_fini(&port);
	return good;
}

static bool add_url(struct word text, struct buf *out, struct refusal *r)
{
	struct bridge_url *u;
	CURLU *url;
	bool good;

	buf_put(out, &(struct bridge_url){ 0 }, sizeof(*u));
	if (buf_err(out))
		return refuse(r, ENOMEM, "out of memory");
	u = (struct bridge_url *)(out->data + out->len) - 1;
	u->text = strndup(text.text, text.len);
	url = libcurl.url();
	good = u->text && url && parse_url(u, url);
	libcurl.url_cleanup(url);
	if (!u->text || !url || buf_err(&u->authority) || buf_err(&u->prefix))
		return refuse(r, ENOMEM, "out of memory");
	return good ||
	       refuse(r, EINVAL, "expected a URL such as https://HOST:PORT, not '%s'", u->text);
}

bool bridge_urls_parse(const char *list, struct buf *out, struct refusal *r)
{
	if (strpbrk(list, "@?#"))
		return refuse(r, EINVAL,
			      "a URL cannot contain a login, a query or a fragment; log in with "
			      "--token-file, or with --user and --password-file");
	while (*(list += strspn(list, SEPARATORS))) {
		const struct word text = { list, strcspn(list, SEPARATORS) };

		if (!add_url(text, out, r))
			return false;
		list += text.len;
	}
	return out->len || refuse(r, EINVAL, "the list of URLs is empty");
}

void bridge_urls_fini(struct buf *urls)
{
	for (size_t pos = 0; pos < urls->len; pos += sizeof(struct bridge_url)) {
		struct bridge_url *u = (struct bridge_url *)(urls->data + pos);

		free(u->text);
		buf_fini(&u->authority);
		buf_fini(&u->prefix);
	}
	buf_fini(urls);
}
