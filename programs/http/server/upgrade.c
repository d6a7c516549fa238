#include "programs/http/server/upgrade.h"

#include "lib/protocol/websocket.h"
#include "lib/record/base64.h"
#include "programs/security/scram.h"

#include <stdio.h>
#include <strings.h>

/* 16 bytes in base64. */
#define KEY_LEN 24U

/* Whether the header is a list with that item. */
static bool header_has(const struct request *q, const char *name, const char *item)
{
	for (const char *p = request_header(q, name); p && *p; p += strspn(p, ", \t")) {
		size_t len = strcspn(p, ", \t");

		if (len == strlen(item) && !strncasecmp(p, item, len))
			return true;
		p += len;
	}
	return false;
}

bool upgrade_check(struct request *q, const char *protocol)
{
	const char *key = request_header(q, "Sec-WebSocket-Key");

	if (q->is_head)
		return refuse_http(&q->refusal, 400, "HEAD cannot open a WebSocket");
	if (!header_has(q, "Upgrade", "websocket") || !header_has(q, "Connection", "upgrade"))
		return refuse_http(&q->refusal, 426,
				   "this route needs a WebSocket; a proxy must pass on the headers "
				   "Upgrade and Connection");
	if (!header_has(q, "Sec-WebSocket-Version", UPGRADE_VERSION) ||
	    !header_has(q, "Sec-WebSocket-Protocol", protocol))
		return refuse_http(
			&q->refusal, 426,
			"this gateway supports WebSocket version %s with the subprotocol %s",
			UPGRADE_VERSION, protocol);
	return (key && strlen(key) == KEY_LEN) ||
	       refuse_http(&q->refusal, 400, "Sec-WebSocket-Key must be 16 bytes in base64");
}

bool upgrade_accept(const struct request *q, struct link *l, const char *protocol)
{
	char text[KEY_LEN + sizeof(WEBSOCKET_GUID)];
	uint8_t hash[TLS_SHA1_LEN];
	struct buf out = { 0 };
	bool is_sent;

	snprintf(text, sizeof(text), "%s" WEBSOCKET_GUID, request_header(q, "Sec-WebSocket-Key"));
	if (!tls_sha1(text, strlen(text), hash))
		return false;
	buf_printf(&out,
		   "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
		   "Connection: Upgrade\r\nSec-WebSocket-Protocol: %s\r\nSec-WebSocket-Accept: ",
		   protocol);
	base64_put(&out, hash, sizeof(hash));
	buf_put_str(&out, "\r\n\r\n");
	/* The socket is full only if the client has not read its earlier responses. */
	is_sent = !buf_err(&out) &&
		  link_write(l, &(struct iovec){ out.data, out.len }, 1) == (ssize_t)out.len;
	buf_fini(&out);
	return is_sent;
}
