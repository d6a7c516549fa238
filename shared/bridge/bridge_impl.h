/* The parts of a bridge. After bridge_new(), only the bridge's thread uses them. */
#ifndef TOPICFS_BRIDGE_BRIDGE_IMPL_H
#define TOPICFS_BRIDGE_BRIDGE_IMPL_H

#include "lib/base/word.h"
#include "lib/net/address.h"
#include "shared/bridge/bridge.h"
#include "shared/bridge/libcurl.h"

#include <sys/types.h>

/* ---- url.c ---- */

struct bridge_url {
	char *text;		      /* owned */
	struct buf authority, prefix; /* for the Host header and the request line */
	uint16_t port;
	bool has_tls;
};

/* Appends a struct bridge_url for each element of the list, which must have at least one. */
MUST_CHECK bool bridge_urls_parse(const char *list, struct buf *out, struct refusal *r);
void bridge_urls_fini(struct buf *urls);

/* ---- login.c ---- */

enum bridge_pem { BRIDGE_CA, BRIDGE_CERT, BRIDGE_KEY, BRIDGE_PEM_CNT };

struct bridge_login {
	struct bridge_options options;	 /* with the defaults from the environment */
	const char *secret_file;	 /* NULL if the secret cannot change */
	struct buf authorization;	 /* the value of that header; may be empty */
	struct buf pems[BRIDGE_PEM_CNT]; /* each is empty if its file is not set */
};

MUST_CHECK bool bridge_login_init(struct bridge_login *l, const struct bridge_options *o,
				  struct refusal *r);
/* Reads the secret again, and returns whether it has changed. A file that is missing, empty or
 * invalid changes nothing, because it may be in the middle of a rotation. */
bool bridge_login_refresh(struct bridge_login *l);
/* Reads the files for TLS, and returns whether one has changed. If one cannot be read or is empty,
 * all stay as they were, and it returns false with the reason in *r. */
bool bridge_login_load_pems(struct bridge_login *l, struct refusal *r);
void bridge_login_fini(struct bridge_login *l);

/* ---- transport.c ---- */

/* A non-blocking connection to a gateway, with or without TLS and a proxy. */
struct transport {
	CURLM *multi;
	CURL *easy; /* NULL: closed */
	int fd;
	short events; /* what to poll for after -EAGAIN */
	/* These two end transport_open() and transport_wait(). */
	int quit_fd;
	int64_t deadline_ms;

	const struct bridge_url *url;
	struct address_list tried; /* transport_open() skips these addresses, and adds its own */
	bool has_proxy;
	bool is_insecure; /* an address of an http:// URL is not a loopback address */
	char error[CURL_ERROR_SIZE];
};

MUST_CHECK bool transport_init(struct transport *t);
void transport_fini(struct transport *t);
/* The caller closes the transport even after a failure. */
MUST_CHECK bool transport_open(struct transport *t, const struct bridge_url *url,
			       const struct bridge_login *login, struct refusal *r);
void transport_close(struct transport *t);
/* As in struct mux_options. The end of the input is -ECONNRESET. */
ssize_t transport_receive(void *transport, void *data, size_t len);
ssize_t transport_transmit(void *transport, const void *data, size_t len);
/* Takes the negative result of a call. Waits and returns true if the call can be repeated. */
MUST_CHECK bool transport_wait(struct transport *t, ssize_t result, struct refusal *r);

/* ---- dial.c ---- */

enum dial_result {
	DIAL_CONNECTED,
	DIAL_FAILED,   /* for any reason that a proxy or the network may have caused */
	DIAL_REJECTED, /* a gateway itself has rejected the login */
};

/* Opens a WebSocket to one of the URL's addresses, or stores the reason in *r. */
MUST_CHECK enum dial_result bridge_dial(struct transport *t, const struct bridge_url *url,
					const struct bridge_login *login, struct refusal *r);

#endif
