/* Tracks the open connections, to limit their number and to close idle ones. */
#ifndef TOPICFS_HTTP_CONNS_H
#define TOPICFS_HTTP_CONNS_H

#include "lib/base/list.h"
#include "lib/net/address.h"
#include "programs/http/publish/repeat.h"
#include "programs/security/logins.h"
#include "shared/client/shares.h"

#include <pthread.h>
#include <stdint.h>

struct conn {
	struct list link;
	int fd;			 /* borrowed while it is in the list */
	_Atomic int64_t last_ms; /* when data last arrived or a response was completed */
	_Atomic bool is_busy;	 /* a handler is running or responding */
	bool is_over;		 /* accepted above the connection limit */
	/* Only for the connection's thread. */
	struct conn_seat seat; /* unused without logins, and above the limit */
	struct repeat repeat;
	char peer[ADDRESS_TEXT_MAX];
	bool is_admitted;      /* by local_peer_is_admitted() */
	bool has_shaken_hands; /* the TLS handshake has finished */
	bool has_checked_certificate;
	const char *certificate_fault;
	char certificate_name[ACCESS_USER_NAME_MAX + 1];
};

struct conns {
	pthread_mutex_t lock;
	struct list all;
	unsigned cnt, max; /* without those above the limit */
	uint32_t idle_ms;
	bool has_logins;
	struct seats seats;
};

/* `share` is the limit for one user. */
void conns_init(struct conns *cs, unsigned share, bool has_logins, uint32_t idle_ms);
/* Returns NULL if out of memory. */
struct conn *conns_add(struct conns *cs, int fd);
/* Accepts NULL. */
void conns_remove(struct conns *cs, struct conn *c);
/* Restarts the idle timer after data has arrived or a response is complete. c may be NULL. */
void conn_touch(struct conn *c, bool is_busy);
/* Shuts down the connections that have been idle for too long. */
void conns_tick(struct conns *cs);
/* For a gateway that stops: makes each connection end after the requests that have arrived. Returns
 * false if there is no connection. */
bool conns_stop_reading(struct conns *cs);

#endif
