/*
 * The gateway's side of lib/protocol/report.h. There is one reporter per process. Any thread may
 * call these functions, also before reporter_start(), and only reporter_stop() waits for the
 * broker.
 */
#ifndef TOPICFS_CLIENT_REPORTER_H
#define TOPICFS_CLIENT_REPORTER_H

#include "lib/protocol/report.h"
#include "shared/client/mount.h"

/*
 * Runs on the reporter's thread about once per second, and after each change of the metadata. It
 * must neither block nor call the reporter.
 *
 * `is_live` is false if the broker is unreachable, or rejects this gateway's reports. The
 * status then has at most `controller`, and the gateway must read other files itself.
 */
typedef void reporter_callback(void *ctx, const struct gateway_status *status, bool is_live);

/* Call it before reporter_start(), for at most two callbacks. */
void reporter_subscribe(reporter_callback *call, void *ctx);
/* The mount is borrowed until the process exits. Returns false if there is no thread. */
MUST_CHECK bool reporter_start(enum gateway_kind kind, uint16_t port, const struct mount *m);
/* Tells the broker that this exit is intended, which takes at most two seconds. No callback runs
 * afterwards. The thread is not joined, because a mount can block it. */
void reporter_stop(void);
/* The age of the running broker's last status, which it sends every REPORT_PERIOD_MS. Returns 0
 * while the broker is stopped, starting or reloading, and if it accepts no reports. */
int64_t reporter_silence_ms(void);

/* Counts an event. The broker gets the description of the last one. */
void reporter_count(enum gateway_event event, const char *fmt, ...) PRINTF_LIKE(2, 3);
/* Counts a failed handshake on the socket, unless the client has sent nothing, as a port check
 * does. */
void reporter_count_handshake(int fd, const char *peer, const char *why);
/* Sets the result of the last request for the OIDC provider's keys: a message, or "". */
void reporter_set_oidc(const char *failure);
/* Sets why a certificate does not fit an advertised host, or "". */
void reporter_set_mismatch(const char *text);
void reporter_set_stalled(bool is_stalled);
void reporter_set_certs(const struct cert_list *certs);

#endif
