#include "programs/mirror/server/web.h"

#include "lib/base/word_parse.h"
#include "lib/io/bundle.h"
#include "lib/record/json_tree.h"
#include "programs/mirror/server/secret.h"
#include "programs/mirror/server/secure.h"
#include "shared/mirror/mirror_message.h"

#include <curl/curl.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#define TOKEN_RESPONSE_MAX (64U * KIB)
#define REGISTRY_RESPONSE_MAX (32U * MIB)

struct exchange {
	struct web_job *job;
	CURL *curl;
	enum link_setting url, ca;
	struct buf body;
	size_t body_max;
	long status;
};

static size_t on_data(char *data, size_t size, size_t cnt, void *arg)
{
	struct exchange *x = arg;

	if (size * cnt > x->body_max - x->body.len)
		return 0;
	buf_put(&x->body, data, size * cnt);
	return buf_err(&x->body) ? 0 : size * cnt;
}

static CURLcode on_tls_context(CURL *e, void *ctx, void *arg)
{
	secure_trust_system(ctx);
	return CURLE_OK;
}

/* The system's certificates stay trusted for the token endpoint. It often has a public certificate,
 * while the brokers have private ones. */
static bool set_authorities(struct exchange *x)
{
	const struct link_settings *s = x->job->settings;
	const char *system_file = bundle_ca_file();
	char path[SETTING_TEXT_LEN];
	CURL *e = x->curl;

	if (!s->text[x->ca].len)
		return !system_file || !curl_easy_setopt(e, CURLOPT_CAINFO, system_file);
	if (curl_easy_setopt(e, CURLOPT_CAINFO, secret_setting(s, x->ca, path)))
		return false;
	if (!x->job->is_token)
		return !curl_easy_setopt(e, CURLOPT_CAPATH, NULL);
	return !system_file || !curl_easy_setopt(e, CURLOPT_SSL_CTX_FUNCTION, on_tls_context);
}

/* Redirects are not followed, because they would take the credentials to another address. */
static int set_options(struct exchange *x)
{
	const struct link_settings *s = x->job->settings;
	CURL *e = x->curl;

	if (s->text[x->ca].len && secret_check_file(s, x->ca, x->job->why))
		return -EINVAL;
	if (!set_authorities(x) || curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, "http,https") ||
	    curl_easy_setopt(e, CURLOPT_PATH_AS_IS, 1L) ||
	    curl_easy_setopt(e, CURLOPT_USERAGENT, "topicfs-mirror") ||
	    curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L) ||
	    curl_easy_setopt(e, CURLOPT_TIMEOUT_MS, (long)s->num[LINK_REQUEST_TIMEOUT_MS]) ||
	    curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, on_data) ||
	    curl_easy_setopt(e, CURLOPT_WRITEDATA, x))
		return -ENOMEM;
	return 0;
}

static int perform(struct exchange *x, const char *url)
{
	const char *who = x->job->is_token ? "the token endpoint" : "the source's schema registry";
	CURLcode code = curl_easy_setopt(x->curl, CURLOPT_URL, url);

	buf_reset(&x->body);
	code = code ? code : curl_easy_perform(x->curl);
	curl_easy_getinfo(x->curl, CURLINFO_RESPONSE_CODE, &x->status);
	if (!code)
		return 0;
	if (code == CURLE_WRITE_ERROR)
		return sentence_fail(x->job->why, -EMSGSIZE, "the response of %s is too large",
				     who);
	return sentence_fail(x->job->why, -EHOSTUNREACH, "no response from %s (%s); check %s", who,
			     curl_easy_strerror(code),
			     link_setting_table[code == CURLE_PEER_FAILED_VERIFICATION ||
								code == CURLE_SSL_CACERT_BADFILE
							? x->ca
							: x->url]
				     .name);
}

/* ---- The schema registry ---- */

static int get_row(struct exchange *x, struct mirror_row row, struct buf *url)
{
	struct word base = x->job->settings->text[LINK_REGISTRY_URL];
	curl_off_t retry_after = 0;
	int r;

	for (size_t i = 0; i < row.name.len; i++)
		if (row.name.text[i] <= ' ' || row.name.text[i] > '~')
			return sentence_refuse(x->job->why,
					       "a path of the registry is not escaped");
	while (base.text[base.len - 1] == '/')
		base.len--;
	buf_reset(url);
	buf_printf(url, "%.*s%s%.*s", (int)base.len, base.text,
		   row.name.len && *row.name.text == '/' ? "" : "/", (int)row.name.len,
		   row.name.text);
	r = buf_err(url) ?: perform(x, (char *)url->data);
	if (r)
		return r;
	if (x->status == 401)
		return sentence_fail(x->job->why, -EACCES,
				     "the source's schema registry requires a valid login; "
				     "check schema.registry.user.info.file");
	row.text = word_of_buf(&x->body);
	row.num[0] = x->status;
	curl_easy_getinfo(x->curl, CURLINFO_RETRY_AFTER, &retry_after);
	row.num[1] = retry_after;
	mirror_row_put(&x->job->result, &row);
	if (x->job->result.len <= MIRROR_DATA_MAX)
		return buf_err(&x->job->result);
	return sentence_fail(x->job->why, -EMSGSIZE,
			     "the responses of the source's schema registry are too large");
}

static int ask_registry(struct exchange *x, struct buf *secret)
{
	const struct link_settings *s = x->job->settings;
	struct buf url = { 0 };
	struct mirror_row row;
	struct cursor c;
	int r;

	if (!s->text[LINK_REGISTRY_URL].len)
		return sentence_refuse(x->job->why, "schema.registry.url is not set");
	x->url = LINK_REGISTRY_URL;
	x->ca = s->text[LINK_REGISTRY_CA].len || !s->text[LINK_SSL_CA].len ? LINK_REGISTRY_CA
									   : LINK_SSL_CA;
	x->body_max = REGISTRY_RESPONSE_MAX;
	r = set_options(x);
	if (!r && s->text[LINK_REGISTRY_USER_INFO_FILE].len)
		r = secret_read(s, LINK_REGISTRY_USER_INFO_FILE, secret, x->job->why);
	if (!r && secret->len && curl_easy_setopt(x->curl, CURLOPT_USERPWD, secret->data))
		r = -ENOMEM;
	cur_init(&c, x->job->rows.data, x->job->rows.len);
	while (!r && !mirror_registry_is_busy(x->status) && mirror_row_next(&c, &row))
		r = get_row(x, row, &url);
	buf_fini(&url);
	return r;
}

/* ---- The token endpoint (RFC 6749, section 4.4) ---- */

static int read_token(struct exchange *x, struct json_tree *t)
{
	struct web_job *j = x->job;
	char why[SENTENCE_MAX];
	struct word token = { 0 }, lifetime = { 0 };
	uint64_t seconds = 0;

	if (x->status == 400 || x->status == 401 || x->status == 403)
		return sentence_refuse(
			j->why,
			"the token endpoint rejected the request with status %ld; check "
			"sasl.username, sasl.password.file and sasl.oauthbearer.scope",
			x->status);
	if (x->status == 200 && x->body.len &&
	    !json_tree_parse(t, x->body.data, x->body.len, why) && t->nodes->type == JSON_OBJECT) {
		token = json_tree_field(t, "access_token", JSON_STRING);
		lifetime = json_tree_field(t, "expires_in", JSON_NUMBER);
		if (!lifetime.len)
			lifetime = json_tree_field(t, "expires_in", JSON_STRING);
	}
	if (!token.len || memchr(token.text, 1, token.len))
		return sentence_refuse(j->why,
				       "the token endpoint sent status %ld and no token; check "
				       "sasl.oauthbearer.token.endpoint.url",
				       x->status);
	word_parse_uint(word_take_item(&lifetime, '.'), UINT32_MAX, &seconds);
	j->lifetime_ms = (int64_t)seconds * 1000;
	buf_put(&j->result, token.text, token.len);
	return buf_err(&j->result);
}

static int ask_token(struct exchange *x, struct buf *secret)
{
	const struct link_settings *s = x->job->settings;
	struct json_tree tree = { 0 };
	char text[SETTING_TEXT_LEN];
	struct buf form = { 0 };
	char *scope;
	int r;

	x->url = LINK_TOKEN_URL;
	x->ca = LINK_SSL_CA;
	x->body_max = TOKEN_RESPONSE_MAX;
	r = set_options(x) ?: secret_read(s, LINK_SASL_PASSWORD_FILE, secret, x->job->why);
	if (r)
		return r;
	scope = curl_easy_escape(x->curl, secret_setting(s, LINK_TOKEN_SCOPE, text), 0);
	if (!scope)
		return -ENOMEM;
	buf_printf(&form, "grant_type=client_credentials%s%s", *scope ? "&scope=" : "", scope);
	curl_free(scope);
	if (buf_err(&form) || curl_easy_setopt(x->curl, CURLOPT_POSTFIELDS, form.data) ||
	    curl_easy_setopt(x->curl, CURLOPT_USERNAME,
			     secret_setting(s, LINK_SASL_USERNAME, text)) ||
	    curl_easy_setopt(x->curl, CURLOPT_PASSWORD, secret->data))
		r = -ENOMEM;
	r = r ?: perform(x, secret_setting(s, LINK_TOKEN_URL, text)) ?: read_token(x, &tree);
	json_tree_fini(&tree);
	buf_fini(&form);
	return r;
}

/* ---- Threads ---- */

static void *run(void *arg)
{
	struct web_job *j = arg;
	struct exchange x = { .job = j, .curl = curl_easy_init() };
	struct buf secret = { 0 };

	j->err = !x.curl       ? -ENOMEM
		 : j->is_token ? ask_token(&x, &secret)
			       : ask_registry(&x, &secret);
	if (j->err == -ENOMEM)
		sentence_refuse(j->why, "cannot set up an HTTP request");
	curl_easy_cleanup(x.curl);
	buf_erase(&secret);
	buf_fini(&x.body);
	if (write(j->done_fd, (const void *)&arg, sizeof(arg)) != sizeof(arg))
		abort();
	return NULL;
}

int web_start(struct web_job *j)
{
	pthread_t thread;
	int r = -pthread_create(&thread, NULL, run, j);

	if (!r)
		pthread_detach(thread);
	return r;
}

int web_init(void)
{
	return curl_global_init(CURL_GLOBAL_DEFAULT) ? -EIO : 0;
}

void web_job_free(struct web_job *j)
{
	if (!j)
		return;
	buf_fini(&j->rows);
	buf_erase(&j->result);
	free(j);
}
