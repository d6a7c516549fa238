#include "protocol/place.h"

#include "base/hash.h"

/* The base of the node IDs of unregistered gateways. */
#define OTHER_ID (1U << 30)

bool place_take_ended(struct word *place)
{
	size_t len = strlen(PLACE_ENDED);

	if (place->len <= len || memcmp(place->text + place->len - len, PLACE_ENDED, len) != 0)
		return false;
	place->len -= len;
	return true;
}

int32_t place_node_id(struct word place)
{
	return (int32_t)(OTHER_ID | (hash_xxh3(place.text, place.len) & (OTHER_ID - 1)));
}

uint64_t place_weight(struct word key, int32_t node)
{
	return hash_xxh3_seed(key.text, key.len, (uint64_t)node);
}

int32_t place_split(struct word place, struct word *ret_host)
{
	const char *colon = memrchr(place.text, ':', place.len);
	struct word host = { place.text, colon ? (size_t)(colon - place.text) : place.len };
	int32_t port = 0;

	for (size_t i = host.len + 1; i < place.len && port >= 0 && port <= UINT16_MAX; i++)
		port = place.text[i] >= '0' && place.text[i] <= '9'
			       ? port * 10 + place.text[i] - '0'
			       : -1;
	if (host.len > 2 && *host.text == '[')
		host = (struct word){ host.text + 1, host.len - 2 };
	*ret_host = host;
	return port;
}

void place_put(struct call *q, struct word place)
{
	struct word host;
	int32_t port = place_split(place, &host);

	out_text(q, host);
	out_i32(q, port);
}
