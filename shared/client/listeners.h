/*
 * The listeners of the Kafka gateway, from the values of --listen and --advertise. A value is
 * NAME=HOST:PORT, or HOST:PORT for the listener without a name. The broker links this too, to check
 * its options.
 */
#ifndef TOPICFS_CLIENT_LISTENERS_H
#define TOPICFS_CLIENT_LISTENERS_H

#include "lib/base/assert.h"
#include "lib/protocol/place.h"
#include "shared/client/endpoint.h"

#define LISTENERS_MAX 8
/* A broker passes the HOST:PORT of its --advertise to its HTTP gateway in this variable. */
#define LISTENERS_ADVERTISED_ENV "TOPICFS_RELAY_ADVERTISED"
#define LISTENERS_DEFAULT "127.0.0.1:9092"

struct gateway_listener {
	char name[PLACE_NAME_MAX + 1]; /* in upper case; "": it has none */
	const char *value;	       /* borrowed; the value of --listen */
	struct address address;
	struct advertised advertised; /* the host is "" without --advertise */
	int fd;			      /* valid after listeners_open() */
};

/* v[0] identifies the gateway. It is the listener without a name if there is one. */
struct listeners {
	struct gateway_listener v[LISTENERS_MAX];
	unsigned cnt;
	bool is_default; /* no --listen was given, so any free port will do */
};

struct listeners_error {
	bool is_advertise; /* otherwise the value belongs to --listen */
	const char *value, *why;
};

/* Both arrays end with NULL and have at most LISTENERS_MAX values. The last value for a name takes
 * effect. */
MUST_CHECK bool listeners_parse(const char *const *listen, const char *const *advertise,
				struct listeners *ret, struct listeners_error *ret_error);
/* The first listener that is not on a loopback address, or NULL. */
const struct gateway_listener *listeners_find_exposed(const struct listeners *all);
/* Starts listening, and stores the bound ports. On failure, returns the listener, whose fd is a
 * negative errno. */
const struct gateway_listener *listeners_open(struct listeners *all);
/* Prints the advertised HOST:PORT. Returns false if a wildcard address leaves it unknown. */
bool listener_print_place(const struct gateway_listener *l, char *ret, size_t len);
/* Prints the named listeners as a list (lib/protocol/place.h). Returns false if it is too long. */
bool listeners_print(const struct listeners *all, char ret[PLACE_LIST_MAX + 1]);

#endif
