/*
 * A thin client's connection to one of several HTTP gateways. A thread keeps one WebSocket (mux.h),
 * and makes each channel look like a connection to the broker's socket (lib/protocol/thin.h). It
 * also answers pings, and sends the token again whenever its file changes.
 *
 * All channels reach the same broker. If the WebSocket fails, they all end, and the next channel
 * starts a round of attempts with the following URL. Any thread may call these functions.
 */
#ifndef TOPICFS_BRIDGE_BRIDGE_H
#define TOPICFS_BRIDGE_BRIDGE_H

#include "shared/bridge/options.h"
#include "shared/client/refusal.h"

struct bridge;

/* Returns the list of URLs from the options or the environment, or NULL. */
const char *bridge_urls(const struct bridge_options *o);
/* Checks the options, and starts the thread with all signals blocked. It does not connect yet, and
 * does not survive fork(). Borrows the strings. Returns NULL with the reason in *r. */
struct bridge *bridge_new(const struct bridge_options *o, struct refusal *r);
/* Accepts NULL. */
void bridge_free(struct bridge *b);

/*
 * Opens a channel without waiting. Returns a blocking socket that the caller owns, or a negative
 * errno. The caller sends no hello, and waits for the welcome (lib/protocol/socket.h). If a whole
 * round of attempts fails, the welcome has a message and one of these errors:
 *
 *	EHOSTUNREACH     no gateway is available at the moment
 *	EACCES           the login was rejected, or the gateway's certificate is not trusted
 *	EPROTONOSUPPORT  no gateway supports this version
 *	EINVAL           a certificate or a key cannot be loaded
 *
 * Once a URL has worked, every failure is EHOSTUNREACH, except that a gateway's own rejection of
 *the login is EACCES. If the login comes from a file, that file first gets some time to change.
 *
 * Failed rounds are spaced out, so the caller may try again at once.
 */
int bridge_open(struct bridge *b);
/* Pings the gateway without waiting. Returns for how long it has failed to answer, or 0. */
int64_t bridge_probe_ms(struct bridge *b);

#endif
