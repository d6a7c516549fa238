/*
 * Authentication with SASL/PLAIN, SCRAM or a client certificate. With --users or --tokens, any
 * request other than ApiVersions closes the connection until the client has logged in.
 *
 * After version 0 of SaslHandshake, the next frames are the bare messages instead of
 * SaslAuthenticate requests. So are the responses, and a failure closes the connection.
 */
#include "gateway/kafka/call.h"

#include "gateway/security/client_ca.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

static void restart_scram(struct client *c, enum scram_mechanism m)
{
	scram_fini(&c->scram);
	c->scram = (struct scram){ .mechanism = m };
	c->sasl = SASL_SCRAM_FIRST;
}

void call_sasl_handshake(struct call *q)
{
	struct client *c = client_of(q);
	unsigned scram_cnt = c->kafka->logins ? SCRAM_MECHANISM_CNT : 0;
	struct word name = in_text(q);
	bool is_supported = word_is(name, "PLAIN");

	c->sasl = SASL_PLAIN;
	for (enum scram_mechanism m = 0; m < scram_cnt; m++) {
		if (word_is(name, scram_name(m))) {
			is_supported = true;
			restart_scram(c, m);
		}
	}
	c->expects_token = is_supported && !q->version;
	out_error(q, is_supported ? ERROR_NONE : ERROR_UNSUPPORTED_MECHANISM);
	out_cnt(q, 1 + (int32_t)scram_cnt);
	out_str(q, "PLAIN");
	for (enum scram_mechanism m = 0; m < scram_cnt; m++)
		out_str(q, scram_name(m));
}

/* The message is: authorization ID, NUL, user name, NUL, password. As in Kafka, the
 * authorization ID is empty or the user name. */
static enum login_result take_plain(struct client *c, struct word sent)
{
	const char *end = sent.text + sent.len, *name = memchr(sent.text, 0, sent.len);
	const char *secret = name ? memchr(name + 1, 0, (size_t)(end - name - 1)) : NULL;
	struct word user;

	if (!secret)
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
static bool take_message(struct call *q, struct word sent, struct buf *out)
{
	struct client *c = client_of(q);
	struct logins *all = c->kafka->logins;
	bool is_first = c->sasl == SASL_SCRAM_FIRST;
	enum login_result result;

	if (!all || !sent.text || q->in.err)
		result = LOGIN_FAILED;
	else if (c->sasl == SASL_PLAIN)
		result = take_plain(c, sent);
	else if (is_first)
		result = logins_begin_scram(all, &c->login, &c->scram, sent, out);
	else
		result = logins_finish_scram(all, &c->login, &c->scram, sent, out);
	if (result == LOGIN_LIMITED || result == LOGIN_UNAVAILABLE)
		q->in.err = -ENOTCONN;
	if (is_first && result == LOGIN_OK) {
		c->sasl = SASL_SCRAM_FINAL;
		return true;
	}
	if (c->sasl != SASL_PLAIN)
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
	if (!take_message(q, sent, q->out) && !q->in.err)
		q->in.err = -EACCES;
	return !q->in.err;
}

void call_sasl_authenticate(struct call *q)
{
	struct buf reply = { 0 };
	bool is_accepted = take_message(q, in_bytes(q), &reply);

	if (buf_err(&reply))
		q->in.err = -ENOMEM;
	out_error(q, is_accepted ? ERROR_NONE : ERROR_SASL_AUTHENTICATION_FAILED);
	out_str(q,
		is_accepted ? NULL : "authentication failed: invalid user name, password or token");
	out_bytes(q, reply.data, reply.len);
	if (q->version >= 1)
		out_i64(q, 0); /* session lifetime: unlimited */
	out_tags(q);
	buf_fini(&reply);
}

void login_by_certificate(struct client *c, void *session)
{
	char name[ACCESS_USER_NAME_MAX + 1];
	const char *fault = client_ca_verify(session, name);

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

void login_end(struct client *c)
{
	logins_end(c->kafka->logins, &c->login);
	scram_fini(&c->scram);
}

bool login_is_missing(const struct client *c)
{
	return c->kafka->users && !c->is_known;
}

int login_authorize_group(const struct call *q, const char *group, int mode)
{
	struct refusal r = { 0 };

	/* Anyone may create a group. */
	if (!client_of(q)->user ||
	    mount_permits(&client_of(q)->kafka->mount, mode, &r, "groups/%s/%s", group,
			  mode & W_OK ? "commit" : "state") ||
	    r.err == ENOENT)
		return ERROR_NONE;
	return error_of_group(r.err);
}
