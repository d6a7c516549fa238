/* The gateway's state for a request, and the handlers of the requests that it serves. */
#ifndef TOPICFS_KAFKA_CALL_H
#define TOPICFS_KAFKA_CALL_H

#include "lib/base/limits.h"
#include "lib/protocol/api.h"
#include "lib/protocol/error.h"
#include "lib/protocol/socket.h"
#include "programs/security/entrance.h"
#include "programs/security/logins.h"
#include "shared/client/budget.h"
#include "shared/client/listeners.h"
#include "shared/client/mount.h"
#include "shared/client/reporter.h"
#include "shared/client/text.h"

#include <stdatomic.h>

struct route;
struct sessions;
struct users;

/* State shared by all connections. */
struct kafka {
	struct mount mount;
	struct listeners listeners;
	const struct entrance *entrances[LISTENERS_MAX]; /* in the same order */
	char place[512];	  /* HOST:PORT that identifies this gateway to other gateways */
	atomic_bool is_placed;	  /* whether `place` may be advertised to clients */
	atomic_int node;	  /* the broker that this gateway is registered with; 0: none */
	atomic_bool is_cut_off;	  /* its broker is isolated, and cannot serve the groups */
	_Atomic uint64_t cluster; /* api_cluster_hash() of its ID, up to a second later */
	bool is_denied;		  /* the broker does not accept this gateway's commands */
	pthread_mutex_t lock;	  /* guards `brokers` */
	struct buf brokers;	  /* cluster/brokers from the last status; empty if there is none */
	struct users *users;	  /* NULL: no logins, so requests run as the process's user */
	struct logins *logins;	  /* NULL if `users` is */
	struct sessions *sessions;
	struct route *route;
	struct budget *budget;
	bool lends;	/* it may lend connections to the broker; see SOCKET_LEND */
	uint16_t umask; /* for topics that a Metadata request creates */
	int quit_fd;	/* becomes readable at shutdown */
};

/* A client's connection. */
struct client {
	struct kafka *kafka;
	const char *peer;     /* the client's address */
	const char *listener; /* the name of the listener that it used, or "" */
	const char *host;     /* this gateway's address, as seen by the client */
	int32_t port;
	const struct entrance *entrance;
	bool is_known;	       /* the last authentication on the connection succeeded */
	bool has_failed_login; /* a failure has been reported */
	bool expects_token;    /* the next frame is for login_take_token() */
	/* The connection's user. NULL before the first login, or if the gateway requires none. */
	const struct user *user;
	/* login.required is set after a SASL login, or once a request has run as `user`. Until
	 * then, SASL can replace the user of the client's certificate. */
	struct login login;
	/* The next message. */
	enum { SASL_PLAIN, SASL_SCRAM_FIRST, SASL_SCRAM_FINAL, SASL_BEARER } sasl;
	struct scram scram;
};

static inline struct client *client_of(const struct call *q)
{
	return q->ctx;
}

/* The user whose share of the memory budget the client uses. */
uint32_t client_uid(const struct client *c);
/* Prints HOST:PORT at which the client reached this gateway. */
void client_print_address(const struct client *c, char ret[SOCKET_ADDRESS_LEN]);

/* ---- Permissions ---- */
/* Whether the client has yet to authenticate. */
bool login_is_missing(const struct client *c);
/* Whether anyone who can reach the listener can act as the client's user. */
bool login_is_anonymous(const struct client *c);
/* Whether its token has expired, so that it must authenticate again. */
bool login_has_expired(const struct client *c);
/* Logs the client in if it has a valid certificate, or else as its listener's user if there is one.
 * `session` is that of its struct link. */
void login_without_sasl(struct client *c, void *session);
/* Call it before the client's socket is closed, and while no handler runs. */
void login_end(struct client *c);
/* Handles the frame that follows version 0 of SaslHandshake. Returns false if the connection must
 * be closed. */
MUST_CHECK bool login_take_token(struct call *q, struct word sent);

/* ---- The handlers ---- */
typedef void call_handler(struct call *q);
call_handler call_sasl_handshake, call_sasl_authenticate;

enum call_place {
	CALL_INLINE, /* the handler never blocks, and the request needs no login */
	CALL_LOGIN,  /* the handler may block, and the request needs no login */
	CALL_BROKER, /* the gateway has no handler */
};

/* Returns the component that serves a supported request. q is at the start of the body. */
enum call_place call_place(const struct call *q);
/* Whether a request of a group's member must close the connection, because the gateway is cut off.
 * The client then looks for the coordinator again, as it does if a broker has died. */
bool call_is_cut_off(const struct kafka *k, int16_t key);
/* Handles one request of the gateway. data excludes the length prefix. Returns false if the
 * connection must be closed. */
MUST_CHECK bool call_do(struct call *q, const void *data, size_t len);

#endif
