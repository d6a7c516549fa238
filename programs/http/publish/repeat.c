#include "programs/http/publish/repeat.h"

#include "programs/http/limits.h"

#include <linux/tcp.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/ioctl.h>

/* Entering a lane can start a thread, so a short series of requests would lose by it. */
#define REPEATS_MIN 7U
/* Concurrent producers share that thread, and gain most from leaving their own. */
#define REPEATS_SHARED_MIN 1U

void repeat_begin(struct repeat *r, const char *target)
{
	buf_reset(&r->target);
	if (strlen(target) < HTTP_LANE_HEAD_BYTES)
		buf_put_str(&r->target, target);
}

static enum MHD_Result put_header(void *ctx, enum MHD_ValueKind kind, const char *name,
				  const char *value)
{
	struct lane_head *head = ctx;
	const bool is_length = !strcasecmp(name, "Content-Length");

	if ((is_length && head->length_at) || !strcasecmp(name, "Content-Encoding") ||
	    !strcasecmp(name, "Expect")) {
		head->length_at = 0;
		return MHD_NO;
	}
	buf_put_str(&head->text, name);
	buf_put_str(&head->text, ": ");
	if (is_length)
		head->length_at = head->text.len;
	else
		buf_put_str(&head->text, value ?: "");
	buf_put_str(&head->text, "\r\n");
	return MHD_YES;
}

/* Writes the request's head as clients usually format it. Returns false if a lane cannot serve such
 * requests. */
static bool put_head(const struct repeat *r, const struct request *q, struct lane_head *head)
{
	buf_put_str(&head->text, "POST ");
	buf_put(&head->text, r->target.data, r->target.len);
	buf_put_str(&head->text, " HTTP/1.1\r\n");
	MHD_get_connection_values(q->connection, MHD_HEADER_KIND, put_header, head);
	buf_put_str(&head->text, "\r\n");
	return r->target.len && head->length_at && !buf_err(&head->text);
}

/* Whether libmicrohttpd has read no more than the completed requests. Bytes that arrive between the
 * two questions can only make the answer false. */
static bool is_between_requests(const struct repeat *r, int fd)
{
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);
	int unread;

	return !ioctl(fd, FIONREAD, &unread) &&
	       !getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) &&
	       info.tcpi_bytes_received - (uint64_t)unread == r->request_bytes;
}

bool repeat_end(struct repeat *r, const struct request *q, bool is_published)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(q->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
	const uint64_t body_bytes = strtoull(request_header(q, "Content-Length") ?: "", NULL, 10);
	struct lane_head last = r->head;
	bool is_repeated;

	r->had_chunks |= !info || request_header(q, "Transfer-Encoding");
	r->request_bytes += (info ? info->header_size : 0) + body_bytes;
	r->head = (struct lane_head){ 0 };
	if (!is_published || !info || r->had_chunks || info->header_size > HTTP_LANE_HEAD_BYTES ||
	    info->header_size + body_bytes >= HTTP_LANE_REQUEST_BYTES ||
	    request_arg(q, "expected_offset") || !request_is_plain_chunked(q) ||
	    !put_head(r, q, &r->head))
		buf_fini(&r->head.text);
	is_repeated = r->head.text.len &&
		      !word_compare(word_of_buf(&r->head.text), word_of_buf(&last.text));
	buf_fini(&last.text);
	r->cnt = is_repeated ? r->cnt + 1 : 0;
	return r->cnt >= (q->has_company ? REPEATS_SHARED_MIN : REPEATS_MIN) &&
	       is_between_requests(r, request_socket(q));
}

void repeat_resume(struct repeat *r, uint64_t taken_bytes)
{
	r->request_bytes += taken_bytes;
	buf_fini(&r->head.text);
}

void repeat_fini(struct repeat *r)
{
	buf_fini(&r->target);
	buf_fini(&r->head.text);
}
