/* The client's side of the WebSocket handshake (RFC 6455, section 4.1). */
#include "lib/base/clock.h"
#include "programs/bridge/bridge_impl.h"

#include "lib/protocol/thin.h"
#include "lib/protocol/websocket.h"
#include "programs/client/text.h"

#include <ctype.h>
#include <netdb.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <sys/random.h>

/* The time for one address, from connect() to the end of the response. */
#define DIAL_MS 5000
/* The bound for a response's headers, and for the body of an error. */
#define RESPONSE_MAX 8192U
#define KEY_LEN 24
#define ACCEPT_LEN 28

static bool make_key(char ret_key[KEY_LEN + 1], char ret_accept[ACCEPT_LEN + 1])
{
	uint8_t nonce[16], digest[SHA_DIGEST_LENGTH];
	char joined[KEY_LEN + sizeof(WEBSOCKET_GUID)];

	if (getrandom(nonce, sizeof(nonce), 0) != sizeof(nonce))
		return false;
	EVP_EncodeBlock((uint8_t *)ret_key, nonce, sizeof(nonce));
	snprintf(joined, sizeof(joined), "%.*s" WEBSOCKET_GUID, KEY_LEN, ret_key);
	return SHA1((uint8_t *)joined, strlen(joined), digest) &&
	       EVP_EncodeBlock((uint8_t *)ret_accept, digest, sizeof(digest));
}

static bool send_request(struct transport *t, const struct bridge_url *url, const char *key,
			 const struct buf *authorization, struct refusal *r)
{
	struct buf text = { 0 };
	bool good;

	buf_printf(&text,
		   "GET %.*s" THIN_ROUTE " HTTP/1.1\r\n"
		   "Host: %.*s\r\n"
		   "User-Agent: topicfs\r\n"
		   "Connection: Upgrade\r\n"
		   "Upgrade: websocket\r\n"
		   "Sec-WebSocket-Version: 13\r\n"
		   "Sec-WebSocket-Protocol: " THIN_PROTOCOL "\r\n"
		   "Sec-WebSocket-Key: %s\r\n",
		   (int)url->prefix.len, url->prefix.text, (int)url->authority.len,
		   url->authority.text, key);
	if (authorization->len)
		buf_printf(&text, "Authorization: %.*s\r\n", (int)authorization->len,
			   (const char *)authorization->data);
	buf_put_str(&text, "\r\n");
	good = !buf_err(&text) || refuse(r, EHOSTUNREACH, "out of memory");
	for (size_t pos = 0; good && pos < text.len;) {
		ssize_t len = transport_transmit(t, text.data + pos, text.len - pos);

		good = len > 0 || transport_wait(t, len, r);
		pos += (size_t)MAX(len, 0);
	}
	buf_fini(&text);
	return good;
}

static bool receive_all(struct transport *t, char *data, size_t len, struct refusal *r)
{
	for (size_t pos = 0; pos < len;) {
		ssize_t got = transport_receive(t, data + pos, len - pos);

		if (got < 0 && !transport_wait(t, got, r))
			return false;
		pos += (size_t)MAX(got, 0);
	}
	return true;
}

/* Reads single bytes, because the first frame may follow the headers. ret must be zeroed. */
static bool receive_headers(struct transport *t, char ret[RESPONSE_MAX], struct refusal *r)
{
	for (size_t len = 1; len < RESPONSE_MAX; len++) {
		if (!receive_all(t, ret + len - 1, 1, r))
			return false;
		if (strncmp(ret, "HTTP/1.", MIN(len, strlen("HTTP/1."))) != 0)
			return refuse(r, EPROTONOSUPPORT,
				      "the response is not HTTP; check the URL's scheme and port");
		if (len > 4 && !strcmp(ret + len - 4, "\r\n\r\n"))
			return true;
	}
	return refuse(r, EPROTONOSUPPORT, "the response's headers are too long");
}

/* Returns the first word of a header's value. `start` is a newline, the name and a colon. */
static struct word find_header(const char *headers, const char *start)
{
	const char *value = strcasestr(headers, start);

	if (!value)
		return word_of("");
	value += strlen(start);
	value += strspn(value, " \t");
	return (struct word){ value, strcspn(value, " \t\r\n") };
}

/* Appends the message of a problem+json body, if the response has one. */
static void receive_detail(struct transport *t, const char *headers, struct buf *out)
{
	uint64_t len = word_uint(find_header(headers, "\nContent-Length:"));
	char body[RESPONSE_MAX] = "";
	struct scan s;

	if (len > sizeof(body) || !receive_all(t, body, len, &(struct refusal){ 0 }))
		return;
	scan_init(&s, body, len);
	scan_open(&s, '{');
	if (scan_find(&s, "detail"))
		scan_text(&s, "expected a string", out);
	for (size_t i = 0; i < out->len; i++)
		if (iscntrl(out->data[i]))
			out->data[i] = ' ';
}

static bool refuse_status(struct transport *t, const char *headers, unsigned status,
			  const struct bridge_login *login, struct refusal *r)
{
	const char *what = "the server does not accept this client; check the URL, the gateway's "
			   "version, and that proxies pass WebSockets";
	struct buf detail = { 0 };
	int err = EPROTONOSUPPORT;

	if (status == 401 && !login->authorization.len && !login->options.cert_file)
		return refuse(r, EACCES,
			      "a login is required; use --token-file, --user or --cert-file");
	if (status == 401 || status == 403) {
		what = "the login was rejected";
		err = EACCES;
	} else if (status == 408 || status == 429 || status >= 500) {
		what = "the gateway is unavailable";
		err = EHOSTUNREACH;
	} else if (status / 100 == 3) {
		what = "redirects are not followed; use the gateway's own URL";
	}
	receive_detail(t, headers, &detail);
	refuse(r, err, "%s (HTTP %u%s%.*s)", what, status, detail.len ? ": " : "", (int)detail.len,
	       detail.len ? (const char *)detail.data : "");
	buf_fini(&detail);
	return false;
}

static bool upgrade(struct transport *t, const struct bridge_url *url,
		    const struct bridge_login *login, struct refusal *r)
{
	char key[KEY_LEN + 1], accept[ACCEPT_LEN + 1], headers[RESPONSE_MAX] = "";
	unsigned status;

	if (!make_key(key, accept))
		return refuse(r, EHOSTUNREACH, "cannot create a WebSocket key");
	if (!send_request(t, url, key, &login->authorization, r) || !receive_headers(t, headers, r))
		return false;
	status = (unsigned)word_uint((struct word){ headers + strlen("HTTP/1.1 "), 3 });
	if (status != 101)
		return refuse_status(t, headers, status, login, r);
	return (word_is(find_header(headers, "\nSec-WebSocket-Accept:"), accept) &&
		word_is(find_header(headers, "\nSec-WebSocket-Protocol:"), THIN_PROTOCOL) &&
		!find_header(headers, "\nSec-WebSocket-Extensions:").len) ||
	       refuse(r, EPROTONOSUPPORT, "the server's WebSocket is not " THIN_PROTOCOL);
}

bool bridge_dial(struct transport *t, const struct bridge_url *url, SSL_CTX *tls,
		 const struct bridge_login *login, struct refusal *r)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV };
	struct addrinfo *addresses;
	int err = getaddrinfo(url->host, url->port, &hints, &addresses);
	bool good = false, has_response = false;

	if (err)
		return refuse(r, EHOSTUNREACH, "cannot resolve the host name: %s",
			      gai_strerror(err));
	for (const struct addrinfo *a = addresses; a && !good; a = a->ai_next) {
		struct refusal failure = { 0 };
		bool is_open;

		t->deadline_ms = clock_read_ms(CLOCK_BOOTTIME) + DIAL_MS;
		is_open = transport_open(t, url, a, tls, &failure);
		good = is_open && upgrade(t, url, login, &failure);
		if (!good)
			transport_close(t);
		/* A gateway's response explains more than an address on which nothing listens. */
		if (!has_response)
			*r = failure;
		has_response |= is_open || failure.err != EHOSTUNREACH;
	}
	freeaddrinfo(addresses);
	return good;
}
