/* Lets the console sign in through the OIDC provider. The gateway makes the token requests, so the
 * provider needs no CORS settings and the console talks only to its own origin. */
#include "lib/record/json_tree.h"
#include "programs/http/calls.h"
#include "programs/security/provider.h"
#include "shared/client/text.h"

#include <errno.h>
#include <stdlib.h>

static const char *client_id(const struct request *q)
{
	return q->http->provider ? provider_policy(q->http->provider)->oidc[OIDC_CLIENT_ID] : NULL;
}

bool call_sign_in_get(struct request *q, struct answer *a)
{
	char why[SENTENCE_MAX];
	struct buf url = { 0 };
	const char *const *settings;

	if (!client_id(q)) {
		buf_put_str(&a->body, "{\"provider\":null}");
		return true;
	}
	if (provider_get_sign_in_url(q->http->provider, &url, why))
		return refuse_http(&q->refusal, 503, "%s", why);
	settings = provider_policy(q->http->provider)->oidc;
	buf_put_str(&a->body, "{\"provider\":{\"url\":");
	word_put(word_of_buf(&url), &a->body);
	buf_put_str(&a->body, ",\"client_id\":");
	word_put(word_of(client_id(q)), &a->body);
	buf_put_str(&a->body, ",\"scope\":");
	word_put(word_of(settings[OIDC_SCOPE]), &a->body);
	if (settings[OIDC_CLIENT_AUDIENCE]) {
		buf_put_str(&a->body, ",\"audience\":");
		word_put(word_of(settings[OIDC_CLIENT_AUDIENCE]), &a->body);
	}
	buf_put_str(&a->body, "}}");
	a->body.err = a->body.err ?: buf_err(&url);
	buf_fini(&url);
	return true;
}

/* Returns a copy of the member, or NULL unless it is a string. */
static char *copy_member(const struct json_tree *t, const char *name)
{
	struct word value = json_tree_field(t, name, JSON_STRING);

	return value.text ? strndup(value.text, value.len) : NULL;
}

/* Only these two grants are passed on. With others, anyone could use the client's secret. */
static bool request_tokens(struct request *q, const struct json_tree *t, struct answer *a)
{
	char *code = copy_member(t, "code"), *verifier = copy_member(t, "code_verifier");
	char *uri = copy_member(t, "redirect_uri"), *refresh = copy_member(t, "refresh_token");
	const char *const by_code[] = {
		"grant_type", "authorization_code", "code", code, "code_verifier",
		verifier,     "redirect_uri",	    uri,    NULL
	};
	const char *const by_refresh[] = { "grant_type", "refresh_token", "refresh_token", refresh,
					   NULL };
	char why[SENTENCE_MAX] = "expected refresh_token, or code, code_verifier and redirect_uri";
	int r = -EACCES;

	if (refresh || (code && verifier && uri))
		r = provider_get_tokens(q->http->provider, refresh ? by_refresh : by_code, &a->body,
					why);
	free(code);
	free(verifier);
	free(uri);
	free(refresh);
	return !r || refuse_http(&q->refusal, r == -EACCES ? 400 : 503, "%s", why);
}

bool call_sign_in(struct request *q, struct answer *a)
{
	char why[SENTENCE_MAX];
	struct json_tree t = { 0 };
	bool good;

	if (!client_id(q))
		return refuse_http(&q->refusal, 404, "oidc.client.id is not set");
	good = !json_tree_parse(&t, q->body.data, q->body.len, why) && t.nodes->type == JSON_OBJECT;
	good = good ? request_tokens(q, &t, a)
		    : refuse_http(&q->refusal, 400, "the body must be a JSON object");
	json_tree_fini(&t);
	return good;
}
