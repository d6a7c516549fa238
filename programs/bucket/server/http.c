#include "programs/bucket/server/http.h"

#include "lib/base/clock.h"
#include "lib/io/bundle.h"

#include <curl/curl.h>
#include <errno.h>
#include <stdlib.h>

#define POLL_MS 100
#define TRANSFER_BUFFER_LEN (256 * 1024L)

struct http_session {
	CURLM *multi; /* owns the open connection */
	CURL *easy;
	char error[CURL_ERROR_SIZE];
};

int http_init(void)
{
	return curl_global_init(CURL_GLOBAL_DEFAULT) ? -EIO : 0;
}

struct http_session *http_session_new(void)
{
	struct http_session *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	s->multi = curl_multi_init();
	s->easy = curl_easy_init();
	if (s->multi && s->easy)
		return s;
	http_session_free(s);
	return NULL;
}

void http_session_free(struct http_session *s)
{
	if (!s)
		return;
	curl_easy_cleanup(s->easy);
	curl_multi_cleanup(s->multi);
	free(s);
}

static size_t on_data(char *data, size_t size, size_t cnt, void *ctx)
{
	struct http_exchange *x = ctx;

	if (size * cnt > x->response_max - x->response.len)
		return 0;
	buf_put(&x->response, data, size * cnt);
	return buf_err(&x->response) ? 0 : size * cnt;
}

static struct curl_slist *list_headers(const struct buf *headers)
{
	struct curl_slist *list = NULL;

	for (size_t pos = 0; pos < headers->len;) {
		const char *line = (const char *)headers->data + pos;
		struct curl_slist *longer = curl_slist_append(list, line);

		if (!longer) {
			curl_slist_free_all(list);
			return NULL;
		}
		list = longer;
		pos += strlen(line) + 1;
	}
	return list;
}

/* Redirects are not followed, because they would take the session token to another host. */
static bool set_options(struct http_session *s, struct http_exchange *x, struct curl_slist *headers)
{
	const char *ca_file = *x->ca_file ? x->ca_file : bundle_ca_file();
	CURL *e = s->easy;

	curl_easy_reset(e);
	*s->error = 0;
	if (x->body &&
	    (curl_easy_setopt(e, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)x->body->len) ||
	     curl_easy_setopt(e, CURLOPT_POSTFIELDS, x->body->len ? (char *)x->body->data : "")))
		return false;
	if (x->is_direct && curl_easy_setopt(e, CURLOPT_PROXY, ""))
		return false;
	if (ca_file && (curl_easy_setopt(e, CURLOPT_CAINFO, ca_file) ||
			curl_easy_setopt(e, CURLOPT_CAPATH, NULL)))
		return false;
	return !(curl_easy_setopt(e, CURLOPT_URL, x->url) ||
		 curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, x->method) ||
		 curl_easy_setopt(e, CURLOPT_HTTPHEADER, headers) ||
		 curl_easy_setopt(e, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) ||
		 curl_easy_setopt(e, CURLOPT_USERAGENT, "topicfs") ||
		 curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L) ||
		 curl_easy_setopt(e, CURLOPT_TCP_KEEPALIVE, 1L) ||
		 curl_easy_setopt(e, CURLOPT_BUFFERSIZE, TRANSFER_BUFFER_LEN) ||
		 curl_easy_setopt(e, CURLOPT_UPLOAD_BUFFERSIZE, TRANSFER_BUFFER_LEN) ||
		 curl_easy_setopt(e, CURLOPT_ERRORBUFFER, s->error) ||
		 curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, on_data) ||
		 curl_easy_setopt(e, CURLOPT_WRITEDATA, x));
}

static int explain(const struct http_session *s, struct job *j, const struct http_exchange *x,
		   CURLcode code)
{
	const char *detail = *s->error ? s->error : curl_easy_strerror(code);

	if (code == CURLE_OUT_OF_MEMORY || buf_err(&x->response))
		return job_fail(j, -ENOMEM, "out of memory");
	if (code == CURLE_WRITE_ERROR)
		return job_fail(j, -EIO, "the response of %s is too large", x->origin);
	if (code == CURLE_PEER_FAILED_VERIFICATION)
		return job_fail(j, -ENXIO,
				"cannot verify the certificate of %s (%s); check "
				"remote.storage.endpoint and remote.storage.ca.file",
				x->origin, detail);
	if (code == CURLE_SSL_CACERT_BADFILE)
		return job_fail(
			j, -ENXIO,
			"cannot load the CA certificates (%s); check remote.storage.ca.file",
			detail);
	if (code == CURLE_URL_MALFORMAT)
		return job_fail(j, -ENXIO, "%s is not a valid address (%s)", x->origin, detail);
	if (code == CURLE_SSL_CONNECT_ERROR)
		return job_fail(j, -EAGAIN,
				"the TLS handshake with %s failed (%s); if the server has no TLS, "
				"use http:// in remote.storage.endpoint",
				x->origin, detail);
	return job_fail(j, -EAGAIN, "no complete response from %s: %s", x->origin, detail);
}

static int drive(struct http_session *s, struct job *j, struct http_exchange *x)
{
	int64_t progress_ms = clock_read_ms(CLOCK_MONOTONIC);
	curl_off_t moved = 0;

	for (;;) {
		struct curl_waitfd client = { .fd = j->fd, .events = CURL_WAIT_POLLIN };
		const struct CURLMsg *done;
		curl_off_t sent = 0;
		int cnt;

		if (curl_multi_perform(s->multi, &cnt))
			return job_fail(j, -ENOMEM, "out of memory");
		done = curl_multi_info_read(s->multi, &cnt);
		if (done)
			return done->data.result ? explain(s, j, x, done->data.result) : 0;
		curl_easy_getinfo(s->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
		if (sent + (curl_off_t)x->response.len != moved) {
			moved = sent + (curl_off_t)x->response.len;
			progress_ms = clock_read_ms(CLOCK_MONOTONIC);
		}
		if (clock_read_ms(CLOCK_MONOTONIC) - progress_ms >= x->stall_ms)
			return job_fail(j, -EAGAIN, "no response from %s for %lld ms", x->origin,
					(long long)x->stall_ms);
		if (curl_multi_poll(s->multi, &client, 1, POLL_MS, NULL))
			return job_fail(j, -ENOMEM, "out of memory");
		if (client.revents)
			return job_fail(j, -ECANCELED, "the request was cancelled");
	}
}

int http_perform(struct http_session *s, struct job *j, struct http_exchange *x)
{
	struct curl_slist *headers = list_headers(x->headers);
	int r;

	buf_reset(&x->response);
	x->status = 0;
	if (!headers || !set_options(s, x, headers) || curl_multi_add_handle(s->multi, s->easy)) {
		curl_slist_free_all(headers);
		return job_fail(j, -ENOMEM, "cannot set up an HTTP request");
	}
	r = drive(s, j, x);
	curl_easy_getinfo(s->easy, CURLINFO_RESPONSE_CODE, &x->status);
	curl_multi_remove_handle(s->multi, s->easy);
	curl_slist_free_all(headers);
	return r;
}

const char *http_header(struct http_session *s, const char *name)
{
	struct curl_header *header;

	return curl_easy_header(s->easy, name, 0, CURLH_HEADER, -1, &header) ? "" : header->value;
}
