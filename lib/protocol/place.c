#include "lib/protocol/place.h"

#include "lib/base/hash.h"
#include "lib/base/word_parse.h"
#include "lib/protocol/call.h"

/* The base of the node IDs of unregistered gateways. */
#define OTHER_ID (1U << 30)

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"

static bool consists_of(struct word w, const char *allowed)
{
	for (size_t i = 0; i < w.len; i++)
		if (!w.text[i] || !strchr(allowed, w.text[i]))
			return false;
	return w.len;
}

bool place_is_name(struct word name)
{
	return name.len <= PLACE_NAME_MAX && consists_of(name, NAME_CHARACTERS);
}

bool place_is_address(struct word address)
{
	struct word host;
	int32_t port;

	if (!consists_of(address, NAME_CHARACTERS ".:[]%"))
		return false;
	port = place_split(address, &host);
	return host.len && port > 0 && port <= UINT16_MAX;
}

/* Removes the first entry from a list that is not empty. A malformed entry has no address. */
static void take_listener(struct word *list, struct word *ret_name, struct word *ret_address)
{
	struct word entry = word_take_item(list, ',');
	const char *sign = memmem(entry.text, entry.len, "://", 3);

	*ret_name = (struct word){ entry.text, sign ? (size_t)(sign - entry.text) : 0 };
	*ret_address =
		sign ? (struct word){ sign + 3, entry.len - ret_name->len - 3 } : word_of("");
}

bool place_is_list(struct word list)
{
	struct word name, address;

	if (!list.len || list.len > PLACE_LIST_MAX || list.text[list.len - 1] == ',')
		return false;
	while (list.len) {
		take_listener(&list, &name, &address);
		if (!place_is_name(name) || !place_is_address(address))
			return false;
	}
	return true;
}

struct word place_find_listener(struct word list, const char *name)
{
	struct word listed, address;

	while (list.len) {
		take_listener(&list, &listed, &address);
		if (word_is(listed, name))
			return address;
	}
	return word_of("");
}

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
