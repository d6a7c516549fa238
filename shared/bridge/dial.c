/* The client's side of the WebSocket handshake (RFC 6455, section 4.1). */
#include "shared/bridge/bridge_impl.h"

#include "lib/base/word_parse.h"
#include "lib/protocol/thin.h"
#include "lib/protocol/websocket.h"
#include "shared/client/text.h"

#include <ctype.h>
#include <errno.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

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
		   (int)url->prefix.len, url->prefix.len ? (const char *)url->prefix.data : "",
		   (int)url->authority.len, (const char *)url->authority.data, key);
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
	buf_erase(&text);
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

/* Returns the size in the next line of a chunked body that has one, or 0. */
static size_t receive_chunk_len(struct transport *t)
{
	char line[64] = "";

	for (size_t len = 0; len < sizeof(line) - 1; len++) {
		if (!receive_all(t, line + len, 1, &(struct refusal){ 0 }))
			break;
		/* The previous chunk ends with an empty line. */
		if (line[len] == '\n' && len > 1)
			return strtoul(line, NULL, 16);
	}
	return 0;
}

/* Returns the length of the part that has arrived and fits. A proxy may have changed the way in
 * which the body ends. */
static size_t receive_body(struct transport *t, const char *headers, char ret[RESPONSE_MAX])
{
	const struct word announced = find_header(headers, "\nContent-Length:");
	const bool is_chunked = find_header(headers, "\nTransfer-Encoding:").len;
	uint64_t left = is_chunked ? 0 : announced.len ? word_uint(announced) : RESPONSE_MAX;
	size_t len = 0;

	for (; len < RESPONSE_MAX; len++, left--) {
		if (!left && is_chunked)
			left = receive_chunk_len(t);
		if (!left || !receive_all(t, ret + len, 1, &(struct refusal){ 0 }))
			break;
	}
	return len;
}

/* Appends the message of a problem+json body, and returns whether a gateway has written it. Proxies
 * can use that format too, but only a gateway, of any release, adds the field "outcome". */
static bool receive_problem(struct transport *t, const char *headers, struct buf *detail)
{
	char body[RESPONSE_MAX];
	struct scan s;
	size_t len;

	if (!word_starts_with(find_header(headers, "\nContent-Type:"), "application/problem+json"))
		return false;
	len = receive_body(t, headers, body);
	scan_init(&s, body, len);
	if (scan_open(&s, '{') && scan_find(&s, "detail"))
		scan_text(&s, "expected a string", detail);
	for (size_t i = 0; i < detail->len; i++)
		if (iscntrl(detail->data[i]))
			detail->data[i] = ' ';
	scan_init(&s, body, len);
	return scan_open(&s, '{') && scan_find(&s, "outcome");
}

static enum dial_result refuse_status(struct transport *t, const char *headers, unsigned status,
				      const struct bridge_login *login, struct refusal *r)
{
	const char *what = "the server does not accept this client; check the URL, the gateway's "
			   "version, and that proxies pass WebSockets";
	struct buf detail = { 0 };
	const bool is_gateway = receive_problem(t, headers, &detail);
	const bool is_denied = status == 401 || status == 403;
	int err = EPROTONOSUPPORT;

	if (status == 401 && !login->authorization.len && !login->options.cert_file) {
		what = "a login is required; use --token-file, --user or --cert-file";
		err = EACCES;
	} else if (is_denied) {
		what = is_gateway ? "the login was rejected" : "a proxy has rejected the request";
		err = EACCES;
	} else if (status == 408 || status == 429 || status >= 500) {
		what = "the gateway is unavailable";
		err = EHOSTUNREACH;
	} else if (status / 100 == 3) {
		what = "redirects are not followed; use the gateway's own URL";
	}
	refuse(r, err, "%s (HTTP %u%s%.*s)", what, status, detail.len ? ": " : "", (int)detail.len,
	       detail.len ? (const char *)detail.data : "");
	buf_fini(&detail);
	return is_gateway && is_denied ? DIAL_REJECTED : DIAL_FAILED;
}

static enum dial_result upgrade(struct transport *t, const struct bridge_url *url,
				const struct bridge_login *login, struct refusal *r)
{
	char key[KEY_LEN + 1], accept[ACCEPT_LEN + 1], headers[RESPONSE_MAX] = "";
	unsigned status;

	if (!make_key(key, accept)) {
		refuse(r, EHOSTUNREACH, "cannot create a WebSocket key");
		return DIAL_FAILED;
	}
	if (!send_request(t, url, key, &login->authorization, r) || !receive_headers(t, headers, r))
		return DIAL_FAILED;
	status = (unsigned)word_uint((struct word){ headers + strlen("HTTP/1.1 "), 3 });
	if (status != 101)
		return refuse_status(t, headers, status, login, r);
	if (word_is(find_header(headers, "\nSec-WebSocket-Accept:"), accept) &&
	    word_is(find_header(headers, "\nSec-WebSocket-Protocol:"), THIN_PROTOCOL) &&
	    !find_header(headers, "\nSec-WebSocket-Extensions:").len)
		return DIAL_CONNECTED;
	refuse(r, EPROTONOSUPPORT, "the server's WebSocket is not " THIN_PROTOCOL);
	return DIAL_FAILED;
}

/* libcurl moves on to a name's next address only if it cannot connect. A gateway that has lost its
 * broker does accept connections, so each further attempt skips the addresses that have failed. */
enum dial_result bridge_dial(struct transport *t, const struct bridge_url *url,
			     const struct bridge_login *login, struct refusal *r)
{
	enum dial_result reported = DIAL_FAILED;
	bool has_response = false;

	for (t->tried.cnt = 0;;) {
		const unsigned skipped_cnt = t->tried.cnt;
		struct refusal failure = { 0 };
		const bool is_open = transport_open(t, url, login, &failure);
		const enum dial_result result =
			is_open ? upgrade(t, url, login, &failure) : DIAL_FAILED;
		const bool has_tried = t->tried.cnt > skipped_cnt;

		if (result == DIAL_CONNECTED)
			return result;
		transport_close(t);
		/* A gateway's response explains more than an address on which nothing listens. */
		if (!has_response && (has_tried || !skipped_cnt)) {
			*r = failure;
			reported = result;
		}
		has_response |= is_open || failure.err != EHOSTUNREACH;
		if (!has_tried)
			return reported;
	}
}
