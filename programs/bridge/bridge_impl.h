/* The parts of a bridge. After bridge_new(), only the bridge's thread uses them. */
#ifndef TOPICFS_BRIDGE_BRIDGE_IMPL_H
#define TOPICFS_BRIDGE_BRIDGE_IMPL_H

#include "lib/base/word.h"
#include "programs/bridge/bridge.h"

#include <openssl/types.h>
#include <sys/types.h>

struct addrinfo;

/* ---- url.c ---- */

/* The words are borrowed from the list. */
struct bridge_url {
	struct word text, authority, prefix;
	char host[256], port[6];
	bool has_tls;
};

/* Appends a struct bridge_url for each element of the list, which must have at least one. */
MUST_CHECK bool bridge_urls_parse(const char *list, struct buf *out, struct refusal *r);

/* ---- login.c ---- */

struct bridge_login {
	struct bridge_options options; /* with the defaults from the environment */
	const char *secret_file;       /* NULL if the secret cannot change */
	struct buf authorization;      /* the value of that header; may be empty */
};

MUST_CHECK bool bridge_login_init(struct bridge_login *l, const struct bridge_options *o,
				  struct refusal *r);
/* Reads the secret again, and returns whether it has changed. A file that is missing, empty or
 * invalid changes nothing, because it may be in the middle of a rotation. */
bool bridge_login_refresh(struct bridge_login *l);

/* ---- transport.c ---- */

/* A non-blocking TCP connection, with or without TLS. */
struct transport {
	int fd; /* -1: closed */
	SSL *ssl;
	short events; /* what to poll for after -EAGAIN */
	/* These two end transport_wait(). */
	int quit_fd;
	int64_t deadline_ms;
};

/* Loads the certificates, and replaces *tls on success. */
bool transport_load_tls(const struct bridge_options *o, SSL_CTX **tls, struct refusal *r);
/* The caller closes the transport even after a failure. */
MUST_CHECK bool transport_open(struct transport *t, const struct bridge_url *url,
			       const struct addrinfo *address, SSL_CTX *tls, struct refusal *r);
void transport_close(struct transport *t);
/* As in struct mux_options. The end of the input is -ECONNRESET. */
ssize_t transport_receive(void *transport, void *data, size_t len);
ssize_t transport_transmit(void *transport, const void *data, size_t len);
/* Takes the negative result of a call. Waits and returns true if the call can be repeated. */
MUST_CHECK bool transport_wait(struct transport *t, ssize_t result, struct refusal *r);

/* ---- dial.c ---- */

/* Opens a WebSocket to one of the URL's addresses. Fails with an error of bridge_open(). */
MUST_CHECK bool bridge_dial(struct transport *t, const struct bridge_url *url, SSL_CTX *tls,
			    const struct bridge_login *login, struct refusal *r);

#endif
