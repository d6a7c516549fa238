/*
 * Resolves host names without blocking the caller.
 *
 * getaddrinfo(3) can block for a long time and cannot be cancelled, so each lookup has a detached
 * thread. The thread shares no memory with the caller: it sends its result through a socket. A slow
 * lookup therefore delays neither another name nor the exit of the process. At most one lookup per
 * name is in flight, which bounds the number of threads.
 */
#ifndef TOPICFS_NET_RESOLVER_H
#define TOPICFS_NET_RESOLVER_H

#include "lib/net/address.h"

struct resolver;

struct resolution {
	struct address_name name;
	int err;		   /* 0, or an error of getaddrinfo(3) */
	struct address_list found; /* without duplicates; empty after an error */
};

/* Returns 0 or a negative errno. */
MUST_CHECK int resolver_open(struct resolver **ret);
/* Does not wait for lookups in flight. Accepts NULL. */
void resolver_free(struct resolver *r);
/* A descriptor for poll(2), which is readable when a lookup has finished. */
int resolver_fd(const struct resolver *r);
/* Starts a lookup, unless one for this name is in flight. Returns 0 or a negative errno. */
MUST_CHECK int resolver_start(struct resolver *r, const struct address_name *name);
/* Gets the next finished lookup. Returns false if there is none. */
bool resolver_next(struct resolver *r, struct resolution *ret);

#endif
