/*
 * Authentication with SASL/PLAIN, SCRAM, OAUTHBEARER or a client certificate. With --users or
 * --tokens, any request other than ApiVersions closes the connection until the client has logged
 * in.
 *
 * After version 0 of SaslHandshake, the next frames are the bare messages instead of
 * SaslAuthenticate requests. So are the responses, and a failure closes the connection.
 */
#include "programs/kafka/call.h"

#include "programs/security/client_ca.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>

static void restart_scram(struct client *c, enum scram_mechanism m)
{
	scram_fini(&c->scram);
	c->scram = (struct scram){ .mechanism = m };
	c->sasl = SASL_SCRAM_FIRST;
}

static void count_failure(struct client *c, const char *why)
{
	c->has_failed_login = true;
	reporter_count(GATEWAY_LOGIN_FAILED, "%sfrom %s: %s", c->login.failed_user, c->peer, why);
	*c->login.failed_user = '\0';
}

static bool offers(const struct client *c, enum login_method m)
{
	return c->kafka->logins ? entrance_allows(c->entrance, m) : m == METHOD_PLAIN;
}

void call_sasl_handshake(struct call *q)
{
	static const enum login_method order[] = { METHOD_PLAIN, METHOD_SCRAM_SHA_256,
						   METHOD_SCRAM_SHA_512, METHOD_OAUTHBEARER };
	enum login_method chosen = METHOD_CNT;
	struct client *c = client_of(q);
	struct word name = in_text(q);
	int32_t cnt = 0;

	for (unsigned i = 0; i < ARRAY_CNT(order); i++) {
		cnt += offers(c, order[i]);
		if (offers(c, order[i]) && word_is(name, login_method_names[order[i]]))
			chosen = order[i];
	}
	c->sasl = chosen == METHOD_OAUTHBEARER ? SASL_BEARER : SASL_PLAIN;
	if (chosen <= METHOD_SCRAM_SHA_512)
		restart_scram(c, (enum scram_mechanism)chosen);
	if (chosen == METHOD_CNT)
		count_failure(c, "the listener does not offer its SASL mechanism");
	c->expects_token = chosen != METHOD_CNT && !q->version;
	out_error(q, chosen != METHOD_CNT ? ERROR_NONE : ERROR_UNSUPPORTED_MECHANISM);
	out_cnt(q, cnt);
	for (unsigned i = 0; i < ARRAY_CNT(order); i++)
		if (offers(c, order[i]))
			out_str(q, login_method_names[order[i]]);
}

/* Returns the text from `start` to `end`, or a word without text. */
static struct word find_between(struct word text, const char *start, char end)
{
	const char *from = memmem(text.text, text.len, start, strlen(start)), *to;

	from = from ? from + strlen(start) : NULL;
	to = from ? memchr(from, end, text.len - (size_t)(from - text.text)) : NULL;
	return to ? (struct word){ from, (size_t)(to - from) } : (struct word){ 0 };
}

/* The message is "n,", an optional "a=" with an authorization ID, a comma, and fields between bytes
 * 1 (RFC 7628). Extensions are ignored. */
static enum login_result take_bearer(struct client *c, struct word sent,
				     char ret_message[SENTENCE_MAX])
{
	struct word token = find_between(sent, "\001auth=", '\001'), name = { 0 };

	if (sent.len > 4 && !memcmp(sent.text, "n,a=", 4))
		name = find_between(sent, "a=", ',');
	if (token.len < 7 || strncasecmp(token.text, "Bearer ", 7) != 0)
		token = word_of("");
	else
		token = (struct word){ token.text + 7, token.len - 7 };
	return logins_by_jwt(c->kafka->logins, &c->login, name, token, ret_message);
}

/* The message is: authorization ID, NUL, user name, NUL, password. As in Kafka, the
 * authorization ID is empty or the user name. */
static enum login_result take_plain(struct client *c, struct word sent)
{
	const char *end = sent.text + sent.len, *name = memchr(sent.text, 0, sent.len);
	const char *secret = name ? memchr(name + 1, 0, (size_t)(end - name - 1)) : NULL;
	struct word user;

	/* A client can skip the handshake. */
	if (!secret || !offers(c, METHOD_PLAIN))
		return LOGIN_FAILED;
	user = (struct word){ name + 1, (size_t)(secret - name - 1) };
	if (name > sent.text &&
	    word_compare((struct word){ sent.text, (size_t)(name - sent.text) }, user))
		return LOGIN_FAILED;
	return logins_by_secret(c->kafka->logins, &c->login, user,
				(struct word){ secret + 1, (size_t)(end - secret - 1) });
}

/* Handles one SASL message and appends the reply. Clients do not retry after a failed login, so the
 * connection is closed instead if the credentials could not be checked. */
static bool take_message(struct call *q, struct word sent, struct buf *out,
			 char ret_message[SENTENCE_MAX])
{
	struct client *c = client_of(q);
	struct logins *all = c->kafka->logins;
	bool is_first = c->sasl == SASL_SCRAM_FIRST;
	enum login_result result;

	sentence_refuse(ret_message, "invalid user name, password or token");
	if (!all || !sent.text || q->in.err)
		result = LOGIN_FAILED;
	else if (c->sasl == SASL_PLAIN)
		result = take_plain(c, sent);
	else if (c->sasl == SASL_BEARER)
		result = take_bearer(c, sent, ret_message);
	else if (is_first)
		result = logins_begin_scram(all, &c->login, &c->scram, sent, out);
	else
		result = logins_finish_scram(all, &c->login, &c->scram, sent, out);
	if (result == LOGIN_FAILED || result == LOGIN_LIMITED)
		count_failure(c, result == LOGIN_FAILED ? ret_message : "too many failed logins");
	if (result == LOGIN_LIMITED || result == LOGIN_UNAVAILABLE)
		q->in.err = -ENOTCONN;
	if (is_first && result == LOGIN_OK) {
		c->sasl = SASL_SCRAM_FINAL;
		return true;
	}
	if (c->sasl != SASL_PLAIN && c->sasl != SASL_BEARER)
		restart_scram(c, c->scram.mechanism);
	c->expects_token = false;
	c->is_known = result == LOGIN_OK;
	/* The connection to the broker belongs to the user who logged in first. */
	if (c->is_known && !c->login.required)
		c->user = c->login.required = c->login.proof.user;
	return c->is_known;
}

bool login_take_token(struct call *q, struct word sent)
{
	char why[SENTENCE_MAX];

	if (!take_message(q, sent, q->out, why) && !q->in.err)
		q->in.err = -EACCES;
	return !q->in.err;
}

void call_sasl_authenticate(struct call *q)
{
	struct buf reply = { 0 };
	char why[SENTENCE_MAX], message[SENTENCE_MAX];
	bool is_accepted = take_message(q, in_bytes(q), &reply, why);
	int64_t lifetime_ms = is_accepted ? logins_lifetime_ms(&client_of(q)->login) : INT64_MAX;

	sentence_refuse(message, "authentication failed: %s", why);
	if (buf_err(&reply))
		q->in.err = -ENOMEM;
	out_error(q, is_accepted ? ERROR_NONE : ERROR_SASL_AUTHENTICATION_FAILED);
	out_str(q, is_accepted ? NULL : message);
	out_bytes(q, reply.data, reply.len);
	if (q->version >= 1)
		out_i64(q, lifetime_ms == INT64_MAX ? 0 : MAX(lifetime_ms, (int64_t)1));
	out_tags(q);
	buf_fini(&reply);
}

static void take_certificate(struct client *c, void *session)
{
	char name[ACCESS_USER_NAME_MAX + 1];
	const char *fault = client_ca_verify(c->entrance, session, name);

	if (fault)
		fprintf(stderr, "topicfs kafka: ignoring the certificate from %s: %s\n", c->peer,
			fault);
	if (!*name)
		return;
	c->is_known = logins_by_certificate(c->kafka->logins, &c->login, name) == LOGIN_OK;
	c->user = c->login.proof.user;
	if (!c->is_known)
		fprintf(stderr,
			"topicfs kafka: ignoring the certificate from %s: no user %s is known\n",
			c->peer, name);
}

void login_without_sasl(struct client *c, void *session)
{
	const char *name = c->entrance->policy->text[LISTENER_USER];

	if (c->entrance->takes_certificates)
		take_certificate(c, session);
	if (c->is_known || !name)
		return;
	c->is_known = logins_by_certificate(c->kafka->logins, &c->login, name) == LOGIN_OK;
	c->user = c->login.proof.user;
	if (!c->is_known)
		fprintf(stderr,
			"topicfs kafka: the user %s of listener %s is not in cluster/users\n", name,
			c->listener);
}

bool login_has_expired(const struct client *c)
{
	return logins_lifetime_ms(&c->login) <= 0;
}

void login_end(struct client *c)
{
	logins_end(c->kafka->logins, &c->login);
	scram_fini(&c->scram);
}

bool login_is_missing(const struct client *c)
{
	return c->kafka->users && !c->is_known;
}

bool login_is_anonymous(const struct client *c)
{
	const char *name = c->user && c->entrance ? c->entrance->policy->text[LISTENER_USER] : NULL;

	return !c->user || (name && !strcmp(name, c->user->name));
}
