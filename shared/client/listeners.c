#include "shared/client/listeners.h"

#include "lib/net/address.h"
#include "lib/protocol/socket.h"

#include <ctype.h>
#include <stdio.h>

static const char bad_name[] = "a listener's name has 1 to 32 letters, digits, '_' or '-'";

/* Returns the address that follows the name, or NULL if the name is invalid. */
static const char *split_name(const char *value, char ret_name[PLACE_NAME_MAX + 1])
{
	const char *sign = strchr(value, '=');
	size_t len = sign ? (size_t)(sign - value) : 0;

	if (sign && !place_is_name((struct word){ value, len }))
		return NULL;
	for (size_t i = 0; i < len; i++)
		ret_name[i] = (char)toupper((unsigned char)value[i]);
	ret_name[len] = '\0';
	return sign ? sign + 1 : value;
}

static struct gateway_listener *find(struct listeners *all, const char *name)
{
	for (unsigned i = 0; i < all->cnt; i++)
		if (!strcmp(all->v[i].name, name))
			return &all->v[i];
	return NULL;
}

/* The following three functions return an error message, or NULL on success. */

static const char *add(struct listeners *all, const char *value)
{
	struct gateway_listener l = { .value = value, .fd = -1 }, *slot;
	const char *address = split_name(value, l.name);

	if (!address)
		return bad_name;
	if (address_parse(address, &l.address))
		return "expected a local IP address and a port as [NAME=]HOST:PORT, such as "
		       "127.0.0.1:9092 or [::1]:9092";
	slot = find(all, l.name);
	if (!slot) {
		PRE(all->cnt < LISTENERS_MAX);
		slot = *l.name ? &all->v[all->cnt] : all->v;
		if (!*l.name)
			memmove(all->v + 1, all->v, all->cnt * sizeof(l));
		all->cnt++;
	}
	*slot = l;
	return NULL;
}

static const char *add_advertised(struct listeners *all, const char *value)
{
	char name[PLACE_NAME_MAX + 1];
	const char *address = split_name(value, name);
	struct gateway_listener *l = address ? find(all, name) : NULL;

	if (!address)
		return bad_name;
	if (!l)
		return *name ? "no listener has this name"
			     : "every listener has a name, so use NAME=HOST:PORT";
	if (!endpoint_parse_advertised(address, &l->advertised) ||
	    (*name && !place_is_address(word_of(address))))
		return "expected HOST:PORT";
	return NULL;
}

/* Checks a listener of a gateway that has named ones. */
static const char *check_named(const struct listeners *all, const struct gateway_listener *l)
{
	char own[SOCKET_ADDRESS_LEN], other[SOCKET_ADDRESS_LEN];

	if (!listener_print_place(l, own, sizeof(own)))
		return "with named listeners, a wildcard address requires --advertise";
	if (!*l->advertised.host && !address_port(&l->address))
		return NULL;
	for (const struct gateway_listener *earlier = all->v; earlier < l; earlier++)
		if (listener_print_place(earlier, other, sizeof(other)) && !strcmp(own, other))
			return "another listener advertises the same address";
	return NULL;
}

static bool fail(struct listeners_error *ret, bool is_advertise, const char *value, const char *why)
{
	*ret = (struct listeners_error){ is_advertise, value, why };
	return false;
}

bool listeners_parse(const char *const *listen, const char *const *advertise, struct listeners *ret,
		     struct listeners_error *ret_error)
{
	static const char *const only_default[] = { LISTENERS_DEFAULT, NULL };
	char list[PLACE_LIST_MAX + 1];
	const char *why;

	*ret = (struct listeners){ .is_default = !*listen };
	for (listen = *listen ? listen : only_default; *listen; listen++)
		if ((why = add(ret, *listen)))
			return fail(ret_error, false, *listen, why);
	for (; *advertise; advertise++)
		if ((why = add_advertised(ret, *advertise)))
			return fail(ret_error, true, *advertise, why);
	for (unsigned i = 0; *ret->v[ret->cnt - 1].name && i < ret->cnt; i++)
		if ((why = check_named(ret, &ret->v[i])))
			return fail(ret_error, false, ret->v[i].value, why);
	return listeners_print(ret, list) ||
	       fail(ret_error, false, ret->v[ret->cnt - 1].value,
		    "the names and addresses of all listeners exceed 480 characters");
}

const struct gateway_listener *listeners_find_exposed(const struct listeners *all)
{
	for (unsigned i = 0; i < all->cnt; i++)
		if (!address_is_loopback(&all->v[i].address))
			return &all->v[i];
	return NULL;
}

const struct gateway_listener *listeners_open(struct listeners *all)
{
	for (struct gateway_listener *l = all->v; l < all->v + all->cnt; l++) {
		l->fd = endpoint_listen(&l->address, all->is_default);
		if (l->fd < 0)
			return l;
	}
	return NULL;
}

bool listener_print_place(const struct gateway_listener *l, char *ret, size_t len)
{
	char text[ADDRESS_TEXT_MAX];

	address_print(&l->address, text);
	if (*l->advertised.host)
		snprintf(ret, len, "%s:%d", l->advertised.host, l->advertised.port);
	else
		snprintf(ret, len, "%s", text);
	return *l->advertised.host || !address_is_any(&l->address);
}

bool listeners_print(const struct listeners *all, char ret[PLACE_LIST_MAX + 1])
{
	size_t len = 0, reserved = 0;

	*ret = '\0';
	for (const struct gateway_listener *l = all->v; l < all->v + all->cnt; l++) {
		char place[SOCKET_ADDRESS_LEN];

		if (!*l->name || !listener_print_place(l, place, sizeof(place)))
			continue;
		/* Port 0 will be replaced by up to five digits. */
		if (!*l->advertised.host && !address_port(&l->address))
			reserved += 4;
		len += (size_t)snprintf(ret + len, PLACE_LIST_MAX + 1 - len, "%s%s://%s",
					len ? "," : "", l->name, place);
		if (len + reserved > PLACE_LIST_MAX)
			return false;
	}
	return true;
}
