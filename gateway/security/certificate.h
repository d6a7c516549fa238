/* The gateway's TLS certificate and key. A process has one, because GnuTLS passes no context to the
 * callback that supplies it. Every handshake gets its own copy, so it can be replaced at any time.
 */
#ifndef TOPICFS_GATEWAY_SECURITY_CERTIFICATE_H
#define TOPICFS_GATEWAY_SECURITY_CERTIFICATE_H

#include "base/buf.h"

#include <gnutls/abstract.h>

/* Takes a PEM chain and its key. Returns an error message if they are invalid or do not match; the
 * previous certificate then stays in use. */
const char *certificate_set(const struct buf *chain, const struct buf *key);
void certificate_clear(void);
gnutls_certificate_retrieve_function3 certificate_retrieve;

#endif
