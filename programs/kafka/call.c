#include "programs/kafka/call.h"

#include "shared/client/shares.h"

#include <stdio.h>

static void call_api_versions(struct call *q)
{
	const struct kafka *k = client_of(q)->kafka;

	api_put_versions(q, k->cluster);
}

static call_handler *handler_of(const struct call *q)
{
	return q->key == API_VERSIONS		 ? call_api_versions
	       : q->key == API_SASL_HANDSHAKE	 ? call_sasl_handshake
	       : q->key == API_SASL_AUTHENTICATE ? call_sasl_authenticate
						 : NULL;
}

uint32_t client_uid(const struct client *c)
{
	return shares_uid(c->user);
}

void client_print_address(const struct client *c, char ret[SOCKET_ADDRESS_LEN])
{
	snprintf(ret, SOCKET_ADDRESS_LEN,
		 *c->host != '[' && strchr(c->host, ':') ? "[%s]:%d" : "%s:%d", c->host, c->port);
}

enum call_place call_place(const struct call *q)
{
	return q->key == API_SASL_AUTHENTICATE ? CALL_LOGIN
	       : handler_of(q)		       ? CALL_INLINE
					       : CALL_BROKER;
}

bool call_is_cut_off(const struct kafka *k, int16_t key)
{
	return k->is_cut_off && (api_is_from_member(key) || key == API_TXN_OFFSET_COMMIT);
}

bool call_do(struct call *q, const void *data, size_t len)
{
	call_handler *handler;

	if (client_of(q)->expects_token)
		return login_take_token(q, (struct word){ data, len }) && !buf_err(q->out);
	handler = api_begin(q, data, len) ? handler_of(q) : NULL;
	if (!handler)
		return false;
	handler(q);
	return !q->in.err && !buf_err(q->out);
}
