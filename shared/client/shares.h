/*
 * Divides a gateway's resources among its users, by the rules in lib/quota/tally.h. Any thread may
 * call these functions. Without logins, everything belongs to one user.
 */
#ifndef TOPICFS_CLIENT_SHARES_H
#define TOPICFS_CLIENT_SHARES_H

#include "lib/base/list.h"
#include "lib/quota/tally.h"
#include "shared/client/user.h"

#include <pthread.h>

/* Stands for all clients that have not logged in. No user has this uid. */
#define SHARES_NOBODY UINT32_MAX

static inline uint32_t shares_uid(const struct user *u)
{
	return u ? u->uid : SHARES_NOBODY;
}

/* Owns no memory while nothing is taken, so it has no destructor. */
struct shares {
	pthread_mutex_t lock;
	struct tally tally;
};

void shares_init(struct shares *s);
/* Takes the amount if tally_has_room() allows it. */
MUST_CHECK bool shares_take(struct shares *s, uint32_t uid, uint64_t amount, uint64_t share);
/* Counts a descriptor that was just opened, unless the user must leave it to the others. */
MUST_CHECK bool shares_take_descriptor(struct shares *s, uint32_t uid, int fd);
void shares_give_back(struct shares *s, uint32_t uid, uint64_t amount);

/*
 * ---- Connections of a gateway with logins ----
 *
 * The user of a new connection is not known yet. Rejecting such connections would let anybody lock
 * out everybody, so the oldest connection without a login is shut down instead.
 */

/* Connections without a login may number this many even if the share is smaller. Clients that
 * connect at the same moment would otherwise end each other's logins. */
#define SEATS_STRANGERS_MIN 128U

/* The room for all connections: two shares for the users, and one for those without a login. An
 * eighth more is for the reserve, and for connections that are being closed. */
static inline unsigned seats_total(unsigned share)
{
	return (2 * share + MAX(share, SEATS_STRANGERS_MIN)) * 9 / 8;
}

struct seats {
	struct shares users;   /* its lock guards all fields */
	struct list strangers; /* the seats without a login, oldest first */
	unsigned stranger_cnt, share, max;
};

/* Only one thread at a time may pass a seat to these functions. */
struct conn_seat {
	struct list link; /* in `strangers`, or empty */
	int fd;		  /* borrowed until seats_leave() */
	uint32_t uid;	  /* SHARES_NOBODY before the login */
};

/* The caller itself limits the number of connections to max. */
void seats_init(struct seats *all, unsigned share, unsigned max);
void seats_enter(struct seats *all, struct conn_seat *s, int fd);
/* Counts the connection for the user. Returns false instead if the user has too many. */
MUST_CHECK bool seats_claim(struct seats *all, struct conn_seat *s, uint32_t uid);
/* Whether the connection's user may use more of the room. */
bool seats_may_grow(struct seats *all, const struct conn_seat *s);
void seats_set_max(struct seats *all, unsigned max);
/* Call it before the socket is closed. */
void seats_leave(struct seats *all, struct conn_seat *s);

#endif
