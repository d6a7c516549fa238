#include "programs/bucket/server/s3.h"

#include "lib/base/clock.h"
#include "lib/base/time/backoff.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#define BACKOFF_MIN_MS 50
#define BACKOFF_MAX_MS 3200
#define PROBE_ATTEMPT_CNT 3
#define STALL_MIN_MS 1000
/* A server may store a large object before it responds. It is given this rate. */
#define STORED_BYTES_PER_MS 1024
/* Bounds a listing or an error, even if every key is long and fully escaped. */
#define TEXT_MAX (16UL << 20)
/* The result of a successful attempt after which the job needs another request. */
#define CONTINUES 1

/* ---- Settings ---- */

/* Gives an unset setting the value of a variable, or else that of the profile. */
static void set_default(struct s3 *s, const char *name, const char *const variables[2],
			const char *in_profile)
{
	const struct bucket_setting *setting = bucket_setting_find(name, strlen(name));
	char text[PROFILE_VALUE_LEN], sentence[SENTENCE_MAX];
	const char *value = NULL, *source = NULL;

	if (*((const char *)&s->settings + setting->field))
		return;
	for (unsigned i = 0; i < 2 && variables[i] && !value; i++) {
		source = variables[i];
		value = credentials_variable(source);
	}
	if (!value && credentials_setting(&s->credentials, in_profile, text)) {
		source = in_profile;
		value = text;
	}
	if (value &&
	    bucket_setting_set(setting, &s->settings, value, strcspn(value, "\r\n"), sentence))
		sentence_refuse(s->problem, "%s is invalid: %s", source, sentence);
}

/* As in AWS's tools, the variables override the profile's `services`, which overrides the rest. */
static void set_default_endpoint(struct s3 *s)
{
	static const char name[] = "remote.storage.endpoint";
	static const char *const variables[] = { "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL" };
	char text[PROFILE_VALUE_LEN], why[SENTENCE_MAX] = "the section is missing or unreadable";
	int r = -ENOENT;

	if (!*s->settings.endpoint && !credentials_variable(variables[0]) &&
	    !credentials_variable(variables[1]))
		r = credentials_s3_endpoint(&s->credentials, text);
	if (r == -ENOENT)
		set_default(s, name, variables, "endpoint_url");
	else if (r || bucket_setting_set(bucket_setting_find(name, strlen(name)), &s->settings,
					 text, strlen(text), why))
		sentence_refuse(s->problem, "the AWS profile's services is invalid: %s", why);
}

void s3_init(struct s3 *s, const struct bucket_settings *settings)
{
	s->settings = *settings;
	*s->problem = 0;
	credentials_init(&s->credentials, &s->settings);
	set_default_endpoint(s);
	set_default(s, "remote.storage.region",
		    (const char *[]){ "AWS_REGION", "AWS_DEFAULT_REGION" }, "region");
	set_default(s, "remote.storage.ca.file", (const char *[]){ "AWS_CA_BUNDLE", NULL },
		    "ca_bundle");
	if (!*s->settings.region)
		snprintf(s->settings.region, sizeof(s->settings.region), "us-east-1");
	if (*s->settings.sse_key && !*s->settings.sse)
		snprintf(s->settings.sse, sizeof(s->settings.sse), "aws:kms");
	if (*s->settings.sse_key && !strcmp(s->settings.sse, "AES256"))
		sentence_refuse(s->problem,
				"remote.storage.sse.kms.key.id cannot be used with AES256");
	s3_address_init(&s->address, &s->settings);
	if (http_init())
		sentence_refuse(s->problem, "cannot initialize libcurl");
}

/* ---- Requests ---- */

static void put_key(struct buf *out, const struct s3_call *c, const char *key, bool is_path)
{
	s3_encode(out, c->s3->address.prefix, is_path);
	s3_encode(out, key, is_path);
}

/* Appends the path and the query, each with a NUL. The parameters are in alphabetical order. */
static void put_target(struct buf *out, const struct s3_call *c)
{
	const struct bucket_request *r = &c->job->request;
	const char *root = c->s3->address.root;

	if (r->op != BUCKET_LIST) {
		buf_printf(out, "%s/", root);
		put_key(out, c, r->key, true);
		buf_put_zero(out, 2);
		return;
	}
	buf_printf(out, "%s%c", *root ? root : "/", 0);
	if (*c->page.token) {
		buf_put_str(out, "continuation-token=");
		s3_encode(out, c->page.token, false);
		buf_put_str(out, "&");
	}
	buf_printf(out, "encoding-type=url&list-type=2&max-keys=%u&prefix=", BUCKET_PAGE_CNT);
	put_key(out, c, r->key, false);
	if (!*c->page.token && strcmp(r->after, r->key) >= 0 && *r->after) {
		buf_put_str(out, "&start-after=");
		put_key(out, c, r->after, false);
	}
	buf_put_zero(out, 1);
}

static void put_headers(struct buf *out, const struct s3_call *c)
{
	const struct bucket_request *r = &c->job->request;

	if (r->op == BUCKET_GET && c->wants_length)
		buf_printf(out, "Range: bytes=0-0%c", 0);
	else if (r->op == BUCKET_GET)
		buf_printf(out, "Range: bytes=%" PRIu64 "-%" PRIu64 "%c", r->pos,
			   (uint64_t)(r->pos + MIN(r->len, BUCKET_BODY_MAX + 1) - 1), 0);
}

static int send_request(struct s3_call *c)
{
	struct buf target = { 0 }, url = { 0 }, headers = { 0 };
	struct sigv4_request request = c->request;
	int r;

	put_target(&target, c);
	put_headers(&headers, c);
	r = buf_err(&target);
	if (!r) {
		request.path = (const char *)target.data;
		request.query = request.path + strlen(request.path) + 1;
		buf_printf(&url, "%s%s%s%s%c", c->exchange.origin, request.path,
			   *request.query ? "?" : "", request.query, 0);
		r = buf_err(&url) ? -ENOMEM : sigv4_sign(&request, &c->keys, time(NULL), &headers);
	}
	c->exchange.url = (const char *)url.data;
	c->exchange.headers = &headers;
	r = r ? job_fail(c->job, r, "cannot sign the request")
	      : http_perform(c->session, c->job, &c->exchange);
	c->exchange.url = NULL;
	c->exchange.headers = NULL;
	buf_fini(&target);
	buf_fini(&url);
	buf_fini(&headers);
	return r;
}

/* ---- Responses ---- */

/* Whether "bytes FIRST-LAST/LENGTH" describes the bytes that were requested and received. */
static bool is_requested_range(struct s3_call *c)
{
	const char *header = http_header(c->session, "Content-Range"), *slash = strchr(header, '/');
	uint64_t pos = c->wants_length ? 0 : c->job->request.pos;
	uint64_t len = c->wants_length ? 1 : c->job->request.len;
	uint64_t object_len = slash ? strtoull(slash + 1, NULL, 10) : 0;
	char expected[80];

	c->job->response.object_len = object_len;
	len = MIN(len, object_len - pos);
	snprintf(expected, sizeof(expected), "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, pos,
		 pos + len - 1, object_len);
	return !strcmp(header, expected) && c->exchange.response.len == len;
}

static int on_get(struct s3_call *c)
{
	struct buf *body = &c->exchange.response;
	struct job *j = c->job;

	/* The range is past the end. Not every server says where the end is, so read the first
	 * byte. If that fails too, the object is empty. */
	if (c->exchange.status == 416) {
		bool is_empty = c->wants_length || !j->request.pos;

		c->wants_length = true;
		j->response.object_len = 0;
		return is_empty ? 0 : CONTINUES;
	}
	if (c->exchange.status == 200 && *http_header(c->session, "ETag")) {
		/* The server has ignored the range. */
		j->response.object_len = body->len;
		if (body->len)
			buf_consume(body, MIN(j->request.pos, body->len));
		body->len = MIN(body->len, j->request.len);
	} else if (c->exchange.status != 206) {
		return s3_explain(c);
	} else if (!is_requested_range(c)) {
		return job_fail(j, -EAGAIN, "%s returned the wrong range of bytes",
				c->exchange.origin);
	}
	if (c->wants_length && j->request.len && j->request.pos < j->response.object_len)
		return job_fail(j, -EIO, "%s rejected a valid range of bytes", c->exchange.origin);
	if (!c->wants_length) {
		j->out = *body;
		buf_init(body);
	}
	return 0;
}

static bool has_key(const struct buf *keys, const char *key)
{
	for (size_t pos = 0; pos < keys->len; pos += strlen((char *)keys->data + pos) + 1)
		if (!strcmp((char *)keys->data + pos, key))
			return true;
	return false;
}

static int on_list(struct s3_call *c)
{
	struct job *j = c->job;
	struct s3_page page;
	int r = c->exchange.status != 200
			? -EPROTO
			: s3_page_decode(&c->exchange.response, c->s3->address.prefix,
					 j->request.key, &j->out, &page);

	if (r == -EPROTO)
		return s3_explain(c);
	if (r == -EBADMSG)
		return job_fail(j, -EAGAIN, "%s returned an incomplete listing",
				c->exchange.origin);
	if (r)
		return job_fail(j, r, "out of memory");
	j->response.has_more = page.has_more;
	/* The client continues after the last key, so a page that has more must have a key. */
	if (!has_key(&j->out, j->request.after) && (j->out.len || !page.has_more))
		return 0;
	if (j->out.len || !*page.token || !strcmp(page.token, c->page.token))
		return job_fail(j, -EIO, "%s cannot continue a listing (ListObjectsV2)",
				c->exchange.origin);
	c->page = page;
	return CONTINUES;
}

static int on_response(struct s3_call *c)
{
	long status = c->exchange.status;
	int r;

	switch (c->job->request.op) {
	case BUCKET_GET:
		return on_get(c);
	case BUCKET_LIST:
		r = on_list(c);
		break;
	case BUCKET_PUT:
		r = status == 200 && *http_header(c->session, "ETag") ? 0 : s3_explain(c);
		break;
	case BUCKET_DELETE:
		r = status == 204 || (status == 200 && !c->exchange.response.len) ? 0
										  : s3_explain(c);
		c->job->response.has_more =
			!strcmp(http_header(c->session, "x-amz-delete-marker"), "true");
		return r == -ENOENT ? 0 : r;
	case BUCKET_OP_CNT:
	default:
		return -EIO;
	}
	/* In path style, a server that expects the bucket in the host name sees an object's key. */
	if (r == -ENOENT)
		return job_fail(c->job, -ENXIO,
				"%s took the bucket for an object; check remote.storage.path.style",
				c->exchange.origin);
	return r;
}

/* ---- Retries ---- */

static int perform_with_retries(struct s3_call *c)
{
	struct job *j = c->job;
	int64_t until_ms = clock_read_ms(CLOCK_MONOTONIC) + c->s3->settings.timeout_ms;
	unsigned retry_cnt = 0;
	bool has_renewed = false;

	for (;;) {
		int r = credentials_get(&c->s3->credentials, j, &c->keys, c->source);
		int64_t wait_ms;
		uint32_t jitter;

		j->response.attempts++;
		if (!r)
			r = send_request(c);
		if (!r)
			r = on_response(c);
		if (r == CONTINUES)
			continue;
		if (r == -EKEYEXPIRED && !has_renewed) {
			credentials_expire(&c->s3->credentials);
			has_renewed = true;
		} else if (r != -EAGAIN) {
			return r == -EKEYEXPIRED ? -EACCES : r;
		} else if (clock_read_ms(CLOCK_MONOTONIC) >= until_ms ||
			   (j->request.is_probe && j->response.attempts >= PROBE_ATTEMPT_CNT)) {
			return -EHOSTUNREACH;
		}
		wait_ms = backoff_nth_ms(retry_cnt++, BACKOFF_MIN_MS, BACKOFF_MAX_MS);
		/* The jitter keeps throttled clients from retrying together. */
		if (getrandom(&jitter, sizeof(jitter), GRND_NONBLOCK) == sizeof(jitter))
			wait_ms -= jitter % (wait_ms / 2 + 1);
		wait_ms = MIN(wait_ms, until_ms - clock_read_ms(CLOCK_MONOTONIC));
		if (job_is_cancelled(j, (int)MAX(wait_ms, 0)))
			return -ECANCELED;
		j->response.failures++;
	}
}

int s3_perform(struct s3 *s, struct http_session *session, struct job *j)
{
	static const char *const methods[BUCKET_OP_CNT] = { "GET", "PUT", "DELETE", "GET" };
	const struct bucket_request *request = &j->request;
	const struct buf *body = request->op == BUCKET_PUT ? &j->in : NULL;
	struct s3_call c = {
		.s3 = s,
		.session = session,
		.job = j,
		.request = { .method = methods[request->op],
			     .host = strstr(s->address.origin, "://") + 3,
			     .region = s->settings.region,
			     .content_type = body ? "application/octet-stream" : NULL,
			     .sse = body ? s->settings.sse : NULL,
			     .sse_key = body ? s->settings.sse_key : NULL },
		.exchange = { .method = methods[request->op],
			      .origin = s->address.origin,
			      .ca_file = s->settings.ca_file,
			      .body = body,
			      .stall_ms = MAX(s->settings.timeout_ms / 3, STALL_MIN_MS) +
					  (int64_t)(j->in.len / STORED_BYTES_PER_MS),
			      .response_max =
				      request->op == BUCKET_GET ? BUCKET_BODY_MAX : TEXT_MAX },
		.wants_length = !request->len || request->pos > INT64_MAX / 2,
	};
	int r;

	if (*s->problem)
		return job_fail(j, -ENXIO, "%s", s->problem);
	if (sigv4_hash_body(&c.request, body))
		return job_fail(j, -EIO, "cannot compute a SHA-256 hash");
	r = perform_with_retries(&c);
	buf_fini(&c.exchange.response);
	return r;
}
