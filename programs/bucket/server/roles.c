#include "programs/bucket/server/roles.h"

#include "lib/base/rfc3339.h"
#include "lib/base/word_parse.h"
#include "programs/bucket/aws/s3_text.h"
#include "programs/bucket/server/http.h"

#include <errno.h>
#include <stdio.h>

#define RESPONSE_MAX (64U * 1024U)
#define URL_LEN 2048
#define ROLES_PATH "/latest/meta-data/iam/security-credentials/"

/* The exchanges that get one set of keys. */
struct asking {
	struct job *job;
	struct http_session *session;
	struct http_exchange x;
	struct buf headers, body;
	char url[URL_LEN];
};

static void asking_init(struct asking *a, const struct credentials *c, struct job *j,
			const char *origin)
{
	*a = (struct asking){ .job = j, .session = http_session_new() };
	a->x = (struct http_exchange){ .url = a->url,
				       .origin = origin,
				       .ca_file = "",
				       .headers = &a->headers,
				       .is_direct = true,
				       .stall_ms = c->timeout_ms / 3,
				       .response_max = RESPONSE_MAX };
}

static int asking_end(struct asking *a, int r)
{
	http_session_free(a->session);
	buf_fini(&a->headers);
	buf_fini(&a->body);
	buf_fini(&a->x.response);
	return r;
}

/* A value with a line break would add a header of its own. */
static int set_header(struct asking *a, const char *name, struct word value)
{
	buf_reset(&a->headers);
	for (size_t i = 0; i < value.len; i++)
		if ((uint8_t)value.text[i] < ' ')
			return job_fail(a->job, -EACCES, "the token for %s has a control character",
					a->x.origin);
	buf_printf(&a->headers, "%s: %.*s", name, (int)value.len, value.text);
	buf_put_u8(&a->headers, 0);
	return 0;
}

/* No message quotes a response, except for its error code. */
static int perform(struct asking *a, const char *method, const char *base, const char *path)
{
	size_t len = strlen(base);
	char code[64];
	int r;

	snprintf(a->url, sizeof(a->url), "%.*s%s", (int)(len - (*path && base[len - 1] == '/')),
		 base, path);
	a->x.method = method;
	a->x.body = strcmp(method, "GET") != 0 ? &a->body : NULL;
	if (!a->session || buf_err(&a->headers) || buf_err(&a->body))
		return job_fail(a->job, -ENOMEM, "out of memory");
	r = http_perform(a->session, a->job, &a->x);
	if (r || a->x.status == 200)
		return r;
	s3_xml_find(&a->x.response, "Code", code, sizeof(code));
	r = a->x.status >= 500 || a->x.status == 429 || !strcmp(code, "Throttling") ||
			    !strcmp(code, "IDPCommunicationError")
		    ? -EAGAIN
		    : -EACCES;
	return job_fail(a->job, r, "%s gave no credentials (HTTP %ld%s%s)", a->x.origin,
			a->x.status, *code ? " " : "", code);
}

static struct word trimmed(const struct buf *text)
{
	return word_trim(word_skip_bom(word_of_buf(text)), WORD_SPACES);
}

static int read_token(const struct credentials *c, const char *path, struct job *j, struct buf *ret)
{
	int r = credentials_read_file(c, path, ret);

	if (r || !trimmed(ret).len)
		return job_fail(j, -EACCES, "cannot read the token in %s: %s", path,
				r ? strerror(-r) : "the file is empty");
	return 0;
}

static int take_json(struct asking *a, struct access_keys *ret)
{
	const char *why = profile_decode_role(&a->x.response, ret);

	return why ? job_fail(a->job, -EACCES, "%s: %s", a->x.origin, why) : 0;
}

/* ---- Web identity ---- */

static int take_xml(struct asking *a, struct access_keys *ret)
{
	const struct buf *xml = &a->x.response;
	char time[64];

	if (s3_xml_find(xml, "AccessKeyId", ret->id, sizeof(ret->id)) ||
	    s3_xml_find(xml, "SecretAccessKey", ret->secret, sizeof(ret->secret)) ||
	    s3_xml_find(xml, "SessionToken", ret->token, sizeof(ret->token)) ||
	    s3_xml_find(xml, "Expiration", time, sizeof(time)) ||
	    rfc3339_decode(time, strlen(time), &ret->expires_ms) || profile_check_keys(ret))
		return job_fail(a->job, -EACCES, "the response of %s has no valid credentials",
				a->x.origin);
	return 0;
}

static void put_form(struct buf *out, const char *role, struct word token)
{
	const char *session = credentials_variable("AWS_ROLE_SESSION_NAME");
	struct buf text = { 0 };

	buf_put_str(out, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
	s3_encode(out, role, false);
	buf_put_str(out, "&RoleSessionName=");
	s3_encode(out, session ?: "topicfs", false);
	buf_put_str(out, "&WebIdentityToken=");
	buf_put(&text, token.text, token.len);
	buf_put_u8(&text, 0);
	if (buf_err(&text))
		out->err = -ENOMEM;
	else
		s3_encode(out, (const char *)text.data, false);
	buf_fini(&text);
}

int roles_ask_sts(const struct credentials *c, const char *role, struct job *j,
		  struct access_keys *ret)
{
	const char *endpoint = credentials_variable("AWS_ENDPOINT_URL_STS")
				       ?: credentials_variable("AWS_ENDPOINT_URL");
	const char *path = credentials_variable("AWS_WEB_IDENTITY_TOKEN_FILE");
	struct buf token = { 0 };
	char regional[URL_LEN];
	struct asking a;
	int r;

	if (!path)
		return job_fail(j, -EACCES, "AWS_ROLE_ARN requires AWS_WEB_IDENTITY_TOKEN_FILE");
	snprintf(regional, sizeof(regional), "https://sts.%s.%s", c->settings->region,
		 aws_domain(c->settings->region));
	asking_init(&a, c, j, "STS");
	a.x.is_direct = false;
	a.x.ca_file = endpoint ? c->settings->ca_file : credentials_variable("AWS_CA_BUNDLE") ?: "";
	r = read_token(c, path, j, &token)
		    ?: set_header(&a, "Content-Type", word_of("application/x-www-form-urlencoded"));
	put_form(&a.body, role, trimmed(&token));
	buf_fini(&token);
	return asking_end(&a, r ?: perform(&a, "POST", endpoint ?: regional, "/")
					    ?: take_xml(&a, ret));
}

/* ---- Containers ---- */

/* The token must not cross a network in plain text. */
static bool is_allowed(const char *uri)
{
	static const char *const hosts[] = { "127.0.0.1",     "localhost",	"[::1]",
					     "169.254.170.2", "169.254.170.23", "[fd00:ec2::23]" };

	for (unsigned i = 0; !strncmp(uri, "http://", 7) && i < ARRAY_CNT(hosts); i++) {
		const char *rest = uri + 7;

		if (strncmp(rest, hosts[i], strlen(hosts[i])) != 0)
			continue;
		rest += strlen(hosts[i]);
		rest += *rest == ':' ? 1 + strspn(rest + 1, "0123456789") : 0;
		if (!*rest || *rest == '/')
			return true;
	}
	return !strncmp(uri, "https://", 8);
}

int roles_ask_container(const struct credentials *c, const char *uri, struct job *j,
			struct access_keys *ret)
{
	const char *path = credentials_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
	struct buf token = { 0 };
	struct asking a;
	int r = 0;

	if (!is_allowed(uri))
		return job_fail(j, -EACCES,
				"the container credentials endpoint must use HTTPS, or be on a "
				"loopback address or that of ECS or EKS");
	asking_init(&a, c, j, "the container credentials endpoint");
	if (path)
		r = read_token(c, path, j, &token);
	else
		buf_put_str(&token,
			    credentials_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN") ?: "");
	if (!r)
		r = token.len ? set_header(&a, "Authorization", trimmed(&token))
			      : set_header(&a, "Accept", word_of("application/json"));
	buf_fini(&token);
	return asking_end(&a, r ?: perform(&a, "GET", uri, "") ?: take_json(&a, ret));
}

/* ---- Instances ---- */

static int find_role(struct asking *a, const char *endpoint, struct buf *ret_path)
{
	char name[256];
	struct word list;
	int r = perform(a, "GET", endpoint, ROLES_PATH);

	if (r && a->x.status == 404)
		job_fail(a->job, r, "the instance has no role");
	if (r)
		return r;
	list = trimmed(&a->x.response);
	snprintf(name, sizeof(name), "%.*s", (int)list.len, list.text);
	name[strcspn(name, "\r\n")] = 0;
	buf_put_str(ret_path, ROLES_PATH);
	s3_encode(ret_path, name, false);
	buf_put_u8(ret_path, 0);
	return buf_err(ret_path) ? job_fail(a->job, -ENOMEM, "out of memory") : 0;
}

int roles_ask_instance(const struct credentials *c, const char *endpoint, struct job *j,
		       struct access_keys *ret)
{
	struct buf path = { 0 };
	struct asking a;
	int r;

	asking_init(&a, c, j, "the instance metadata service");
	r = set_header(&a, "X-aws-ec2-metadata-token-ttl-seconds", word_of("60"));
	r = r ?: perform(&a, "PUT", endpoint, "/latest/api/token");
	r = r ?: set_header(&a, "X-aws-ec2-metadata-token", trimmed(&a.x.response));
	r = r ?: find_role(&a, endpoint, &path);
	r = r ?: perform(&a, "GET", endpoint, (const char *)path.data);
	buf_fini(&path);
	return asking_end(&a, r ?: take_json(&a, ret));
}
