/*
 * SASL/PLAIN authentication. With --tokens, a client must first send a user name and token. The
 * connection then has that user's permissions on the mount. Any earlier request other than
 * ApiVersions closes the connection.
 *
 * After version 0 of SaslHandshake, the next frame is the bare message instead of a
 * SaslAuthenticate request. The response is an empty frame, and a failure closes the connection.
 */
#include "gateway/kafka/call.h"

#include "gateway/client/user.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define MECHANISM "PLAIN"

void call_sasl_handshake(struct call *q)
{
	bool is_supported = word_is(in_text(q), MECHANISM);

	client_of(q)->expects_token = is_supported && !q->version;
	out_error(q, is_supported ? ERROR_NONE : ERROR_UNSUPPORTED_MECHANISM);
	out_cnt(q, 1);
	out_str(q, MECHANISM);
}

/* The message is: authorization ID, NUL, user name, NUL, token. */
static const struct user *find_user(struct users *all, struct word sent)
{
	const char *name = sent.text ? memchr(sent.text, 0, sent.len) : NULL, *token;
	const struct user *u;
	size_t left;

	if (!name++)
		return NULL;
	left = sent.len - (size_t)(name - sent.text);
	token = memchr(name, 0, left);
	if (!token++)
		return NULL;
	left -= (size_t)(token - name);
	u = users_find(all, token, left);
	return u && !strcmp(u->name, name) ? u : NULL;
}

static bool log_in(struct client *c, struct word sent)
{
	const struct user *u = c->kafka->users ? find_user(c->kafka->users, sent) : NULL;

	/* The connection to the broker belongs to the user who logged in first. */
	c->is_known = u && (!c->user || u == c->user);
	if (c->is_known)
		c->user = u;
	return c->is_known;
}

bool login_take_token(struct call *q, struct word sent)
{
	client_of(q)->expects_token = false;
	if (!log_in(client_of(q), sent))
		q->in.err = -EACCES;
	return !q->in.err;
}

void call_sasl_authenticate(struct call *q)
{
	bool is_known = log_in(client_of(q), in_bytes(q));

	out_error(q, is_known ? ERROR_NONE : ERROR_SASL_AUTHENTICATION_FAILED);
	out_str(q, is_known ? NULL : "authentication failed: invalid user name or token");
	out_bytes(q, NULL, 0);
	if (q->version >= 1)
		out_i64(q, 0); /* session lifetime: unlimited */
	out_tags(q);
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
