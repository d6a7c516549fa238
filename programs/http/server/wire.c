#include "programs/http/server/wire.h"

#include "lib/record/json_text.h"

#include <errno.h>
#include <microhttpd.h>
#include <poll.h>
#include <sys/socket.h>

static void put_head(struct wire_date *date, unsigned status, struct buf *out)
{
	const time_t now = time(NULL);
	struct tm utc;

	/* The gateway keeps the C locale, so the names are English. */
	if (now != date->second && gmtime_r(&now, &utc))
		strftime(date->line, sizeof(date->line), "Date: %a, %d %b %Y %T GMT\r\n", &utc);
	date->second = now;
	buf_put_str(out, "HTTP/1.1 ");
	json_text_put_i64(out, status);
	buf_put_u8(out, ' ');
	buf_put_str(out, MHD_get_reason_phrase_for(status));
	buf_put_str(out, "\r\n");
	buf_put_str(out, date->line);
}

static void put_body(const struct buf *body, struct buf *out)
{
	buf_put_str(out, "X-Content-Type-Options: nosniff\r\nContent-Length: ");
	json_text_put_i64(out, (int64_t)body->len);
	buf_put_str(out, "\r\n\r\n");
	buf_put(out, body->data, body->len);
	out->err = out->err ?: body->err;
}

void wire_put_response(struct wire_date *date, const struct answer *a, struct buf *out)
{
	put_head(date, a->status, out);
	buf_put_str(out, "Content-Type: application/json\r\nCache-Control: no-store\r\n");
	put_body(&a->body, out);
}

void wire_put_error(struct wire_date *date, const struct refusal *r, struct buf *out)
{
	struct buf body = { 0 };

	problem_put(r, &body);
	put_head(date, r->status, out);
	buf_put_str(out, "Content-Type: application/problem+json\r\n");
	if (refusal_retry_s(r))
		buf_printf(out, "Retry-After: %u\r\n", refusal_retry_s(r));
	put_body(&body, out);
	buf_fini(&body);
}

bool wire_send(const struct request *q, const struct buf *bytes)
{
	for (size_t done = 0; done < bytes->len;) {
		struct pollfd p[] = { { .fd = request_socket(q), .events = POLLOUT },
				      { .fd = q->http->quit_fd, .events = POLLIN } };
		ssize_t len;

		poll(p, ARRAY_CNT(p), -1);
		len = send(p[0].fd, bytes->data + done, bytes->len - done,
			   MSG_DONTWAIT | MSG_NOSIGNAL);
		if (p[1].revents || (len < 0 && errno != EAGAIN && errno != EINTR))
			return false;
		done += (size_t)MAX(len, 0);
	}
	return true;
}
