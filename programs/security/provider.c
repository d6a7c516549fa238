#include "programs/security/provider.h"

#include "lib/base/clock.h"
#include "lib/base/limits.h"
#include "lib/base/word_parse.h"
#include "lib/io/bundle.h"
#include "lib/io/thread.h"
#include "lib/record/json_tree.h"
#include "shared/client/reporter.h"
#include "shared/client/secret_file.h"

#include <curl/curl.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

/* A key that the provider has withdrawn is accepted for at most this long. */
#define REFRESH_MS (5LL * 60 * 1000)
#define RETRY_MS 5000
/* The least time between two fetches, whatever tokens arrive. */
#define PAUSE_MS 1000
/* How long a login waits for the next fetch. */
#define WAIT_MS 4000
#define REQUEST_MS 5000L
#define RESPONSE_MAX (1U * MIB)
#define URL_MAX 2048

struct endpoints {
	char keys[URL_MAX], sign_in[URL_MAX], token[URL_MAX];
};

struct provider {
	const char *name;
	const struct policy *policy;
	pthread_t thread;
	atomic_bool is_stopping;

	pthread_rwlock_t keys_lock;
	struct jwt_keys *keys; /* NULL until the first success */

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t has_changed;
	struct endpoints endpoints;
	uint64_t started_cnt, ended_cnt, wanted_cnt; /* of fetches */
	char failure[SENTENCE_MAX];		     /* of the last fetch, or "" */
};

/* ---- HTTP ---- */

static size_t on_data(char *data, size_t size, size_t cnt, void *arg)
{
	struct buf *body = arg;

	buf_put(body, data, size * cnt);
	return buf_err(body) || body->len > RESPONSE_MAX ? 0 : size * cnt;
}

static int on_progress(void *arg, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
	return ((struct provider *)arg)->is_stopping;
}

/* Returns the status, or -EAGAIN. Redirects are not followed, because one could drop TLS. */
static long perform(struct provider *p, CURL *e, const char *url, struct buf *out,
		    char ret_message[SENTENCE_MAX])
{
	const char *ca = p->policy->oidc[OIDC_CA_FILE] ?: bundle_ca_file();
	CURLcode code = CURLE_OUT_OF_MEMORY;
	long status = 0;

	if (e && !curl_easy_setopt(e, CURLOPT_URL, url) &&
	    !curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, "http,https") &&
	    !curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L) &&
	    !curl_easy_setopt(e, CURLOPT_TIMEOUT_MS, REQUEST_MS) &&
	    !curl_easy_setopt(e, CURLOPT_USERAGENT, "topicfs") &&
	    !curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, on_data) &&
	    !curl_easy_setopt(e, CURLOPT_WRITEDATA, out) &&
	    !curl_easy_setopt(e, CURLOPT_XFERINFOFUNCTION, on_progress) &&
	    !curl_easy_setopt(e, CURLOPT_XFERINFODATA, p) &&
	    !curl_easy_setopt(e, CURLOPT_NOPROGRESS, 0L) &&
	    (strncmp(url, "http:", 5) != 0 || !curl_easy_setopt(e, CURLOPT_PROXY, "")) &&
	    (!ca || (!curl_easy_setopt(e, CURLOPT_CAINFO, ca) &&
		     !curl_easy_setopt(e, CURLOPT_CAPATH, NULL))))
		code = curl_easy_perform(e);
	if (code)
		return sentence_fail(ret_message, -EAGAIN, "%.150s: %s", url,
				     curl_easy_strerror(code));
	curl_easy_getinfo(e, CURLINFO_RESPONSE_CODE, &status);
	sentence_refuse(ret_message, "%.150s: status %ld", url, status);
	return status;
}

static bool get(struct provider *p, const char *url, struct buf *out,
		char ret_message[SENTENCE_MAX])
{
	CURL *e = curl_easy_init();
	long status = perform(p, e, url, out, ret_message);

	curl_easy_cleanup(e);
	return status == 200;
}

/* Copies a string field of a response. Leaves it empty if the field is missing. Returns false if
 * only a part was copied. */
static bool copy_field(const struct buf *response, const char *name, char *ret, size_t size)
{
	struct json_tree t = { 0 };
	char why[SENTENCE_MAX];
	uint32_t at = 0;
	bool is_whole;

	if (response->len && !json_tree_parse(&t, response->data, response->len, why))
		at = json_tree_find(&t, 0, name);
	*ret = 0;
	if (at && t.nodes[at].type == JSON_STRING)
		snprintf(ret, size, "%.*s", (int)t.nodes[at].len, t.nodes[at].text);
	is_whole = !at || strlen(ret) == t.nodes[at].len;
	json_tree_fini(&t);
	return is_whole;
}

/* ---- Fetching the keys ---- */

/* Leaves the URL empty if it is missing or unsafe. */
static void copy_url(const struct buf *document, const char *name, char ret[URL_MAX])
{
	if (!copy_field(document, name, ret, URL_MAX) || !policy_is_safe_url(ret))
		*ret = 0;
}

static bool discover(struct provider *p, struct endpoints *ret, char ret_message[SENTENCE_MAX])
{
	const char *issuer = p->policy->oidc[OIDC_ISSUER];
	struct buf text = { 0 };
	char url[URL_MAX], named[URL_MAX];
	bool is_good, is_whole;

	snprintf(url, sizeof(url), "%s%s.well-known/openid-configuration", issuer,
		 issuer[strlen(issuer) - 1] == '/' ? "" : "/");
	is_good = get(p, url, &text, ret_message);
	is_whole = copy_field(&text, "issuer", named, sizeof(named));
	copy_url(&text, "jwks_uri", ret->keys);
	copy_url(&text, "authorization_endpoint", ret->sign_in);
	copy_url(&text, "token_endpoint", ret->token);
	if (is_good && (!is_whole || strcmp(named, issuer) != 0))
		is_good = !sentence_refuse(ret_message,
					   "the provider calls itself \"%.150s\"; correct "
					   "oidc.issuer",
					   named);
	else if (is_good && !*ret->keys)
		is_good = !sentence_refuse(ret_message, "%.150s has no HTTPS jwks_uri", url);
	buf_fini(&text);
	return is_good;
}

static bool fetch(struct provider *p, struct endpoints *ret, char ret_message[SENTENCE_MAX])
{
	const char *url = p->policy->oidc[OIDC_KEYS_URL];
	struct buf text = { 0 };
	struct jwt_keys *keys;
	bool is_good = (url || discover(p, ret, ret_message)) &&
		       get(p, url ?: ret->keys, &text, ret_message);

	keys = is_good ? jwt_keys_parse(word_of_buf(&text)) : NULL;
	buf_fini(&text);
	if (is_good && !keys)
		sentence_refuse(ret_message, "%.150s has no RSA or EC key", url ?: ret->keys);
	if (!keys)
		return false;
	pthread_rwlock_wrlock(&p->keys_lock);
	jwt_keys_free(p->keys);
	p->keys = keys;
	pthread_rwlock_unlock(&p->keys_lock);
	return true;
}

/* The lock is held. Returns false after the deadline, or at shutdown. */
static bool await_change(struct provider *p, const struct timespec *until)
{
	return !p->is_stopping &&
	       !pthread_cond_clockwait(&p->has_changed, &p->lock, CLOCK_MONOTONIC, until);
}

static void report(struct provider *p, const char *failure)
{
	if (*failure && strcmp(failure, p->failure) != 0 && !p->is_stopping)
		fprintf(stderr, "topicfs %s: cannot fetch the keys of the OIDC provider%s: %s\n",
			p->name, p->keys ? ", so the previous ones stay in use" : "", failure);
	else if (!*failure && *p->failure)
		fprintf(stderr, "topicfs %s: fetched the keys of the OIDC provider\n", p->name);
	if (!p->is_stopping)
		reporter_set_oidc(failure);
	snprintf(p->failure, sizeof(p->failure), "%s", failure);
}

static void *follow(void *arg)
{
	struct provider *p = arg;

	pthread_mutex_lock(&p->lock);
	while (!p->is_stopping) {
		struct timespec until = timespec_of_ms(clock_read_ms(CLOCK_MONOTONIC) + PAUSE_MS);
		struct endpoints found = { 0 };
		char why[SENTENCE_MAX];
		bool is_good;

		p->started_cnt++;
		pthread_mutex_unlock(&p->lock);
		is_good = fetch(p, &found, why);
		pthread_mutex_lock(&p->lock);
		if (is_good)
			p->endpoints = found;
		report(p, is_good ? "" : why);
		p->ended_cnt++;
		pthread_cond_broadcast(&p->has_changed);
		while (await_change(p, &until))
			continue;
		until = timespec_of_ms(clock_read_ms(CLOCK_MONOTONIC) +
				       (is_good ? REFRESH_MS : RETRY_MS));
		while (p->wanted_cnt <= p->started_cnt && await_change(p, &until))
			continue;
	}
	pthread_mutex_unlock(&p->lock);
	return NULL;
}

/* Waits for a fetch that starts after this call, or for the first one. */
static int refresh(struct provider *p, char ret_message[SENTENCE_MAX])
{
	const struct timespec until = timespec_of_ms(clock_read_ms(CLOCK_MONOTONIC) + WAIT_MS);
	uint64_t wanted_cnt;
	bool is_good;

	pthread_mutex_lock(&p->lock);
	wanted_cnt = p->ended_cnt ? p->started_cnt + 1 : 1;
	p->wanted_cnt = MAX(p->wanted_cnt, wanted_cnt);
	pthread_cond_broadcast(&p->has_changed);
	while (p->ended_cnt < wanted_cnt && await_change(p, &until))
		continue;
	is_good = p->ended_cnt >= wanted_cnt && !*p->failure;
	pthread_mutex_unlock(&p->lock);
	if (!is_good)
		sentence_refuse(ret_message, "cannot fetch the keys of the OIDC provider");
	return is_good ? 0 : -EAGAIN;
}

/* ---- Logins ---- */

static int verify(struct provider *p, struct word token, struct jwt_identity *ret,
		  char ret_message[SENTENCE_MAX])
{
	int r;

	pthread_rwlock_rdlock(&p->keys_lock);
	r = jwt_verify(p->policy, p->keys, token, clock_read_ms(CLOCK_REALTIME), ret, ret_message);
	pthread_rwlock_unlock(&p->keys_lock);
	return r;
}

int provider_verify(struct provider *p, struct word token, struct jwt_identity *ret,
		    char ret_message[SENTENCE_MAX])
{
	int r = verify(p, token, ret, ret_message);

	if (r == -ENOKEY)
		r = refresh(p, ret_message) ?: verify(p, token, ret, ret_message);
	return r == -ENOKEY ? -EACCES : r;
}

static int get_endpoints(struct provider *p, struct endpoints *ret, char ret_message[SENTENCE_MAX])
{
	for (unsigned i = 0; i < 2; i++) {
		pthread_mutex_lock(&p->lock);
		*ret = p->endpoints;
		pthread_mutex_unlock(&p->lock);
		if (*ret->sign_in && *ret->token)
			return 0;
		if (!i && refresh(p, ret_message))
			return -EAGAIN;
	}
	return sentence_fail(ret_message, -EAGAIN,
			     "the OIDC provider has no HTTPS endpoints for browsers");
}

int provider_get_sign_in_url(struct provider *p, struct buf *out, char ret_message[SENTENCE_MAX])
{
	struct endpoints urls;
	int r = get_endpoints(p, &urls, ret_message);

	if (!r)
		buf_put_str(out, urls.sign_in);
	return r;
}

static void put_field(struct buf *form, const char *name, struct word value)
{
	char *escaped = curl_easy_escape(NULL, value.len ? value.text : "", (int)value.len);

	if (escaped)
		buf_printf(form, "%s%s=%s", form->len ? "&" : "", name, escaped);
	else
		form->err = -ENOMEM;
	curl_free(escaped);
}

static int put_client(const struct policy *policy, struct buf *form, char ret_message[SENTENCE_MAX])
{
	const char *path = policy->oidc[OIDC_CLIENT_SECRET_FILE];
	struct buf secret = { 0 };
	int r = path ? secret_file_read(path, &secret) : 0;

	put_field(form, "client_id", word_of(policy->oidc[OIDC_CLIENT_ID]));
	while (secret.len && strchr(" \r\n", secret.data[secret.len - 1]))
		secret.len--;
	if (secret.len)
		put_field(form, "client_secret", word_skip_bom(word_of_buf(&secret)));
	buf_fini(&secret);
	buf_put_u8(form, 0);
	r = r ?: buf_err(form);
	if (r)
		sentence_refuse(ret_message, "cannot read oidc.client.secret.file: %s",
				strerror(-r));
	return r ? -EAGAIN : 0;
}

static int explain_grant(long status, const struct buf *body, char ret_message[SENTENCE_MAX])
{
	char reason[201], token[2];

	copy_field(body, "error_description", reason, sizeof(reason));
	if (!*reason)
		copy_field(body, "error", reason, sizeof(reason));
	if (*reason)
		sentence_refuse(ret_message, "the OIDC provider responded: %s", reason);
	copy_field(body, "access_token", token, sizeof(token));
	if (status == 200 && *token)
		return 0;
	return status == 400 || status == 401 ? -EACCES : -EAGAIN;
}

int provider_get_tokens(struct provider *p, const char *const *fields, struct buf *out,
			char ret_message[SENTENCE_MAX])
{
	struct endpoints urls;
	struct buf form = { 0 };
	CURL *e = curl_easy_init();
	int r;

	for (; *fields; fields += 2)
		put_field(&form, fields[0], word_of(fields[1]));
	r = get_endpoints(p, &urls, ret_message) ?: put_client(p->policy, &form, ret_message);
	if (!r && e)
		curl_easy_setopt(e, CURLOPT_POSTFIELDS, form.data);
	if (!r)
		r = explain_grant(perform(p, e, urls.token, out, ret_message), out, ret_message);
	curl_easy_cleanup(e);
	buf_fini(&form);
	return r;
}

/* ---- Startup and shutdown ---- */

const struct policy *provider_policy(const struct provider *p)
{
	return p->policy;
}

struct provider *provider_start(const char *name, const struct policy *policy)
{
	struct provider *p = curl_global_init(CURL_GLOBAL_DEFAULT) ? NULL : calloc(1, sizeof(*p));

	if (!p)
		return NULL;
	p->name = name;
	p->policy = policy;
	pthread_rwlock_init(&p->keys_lock, NULL);
	pthread_mutex_init(&p->lock, NULL);
	pthread_cond_init(&p->has_changed, NULL);
	if (!thread_start(&p->thread, follow, p))
		return p;
	free(p);
	return NULL;
}

void provider_stop(struct provider *p)
{
	if (!p)
		return;
	pthread_mutex_lock(&p->lock);
	p->is_stopping = true;
	pthread_cond_broadcast(&p->has_changed);
	pthread_mutex_unlock(&p->lock);
	pthread_join(p->thread, NULL);
	jwt_keys_free(p->keys);
	free(p);
	curl_global_cleanup();
}
