/* The gateway's TLS certificates and keys. They belong to the process, because GnuTLS passes no
 * context to the callback that supplies them. Every handshake gets its own copy, so they can be
 * replaced at any time. */
#ifndef TOPICFS_GATEWAY_SECURITY_CERTIFICATE_H
#define TOPICFS_GATEWAY_SECURITY_CERTIFICATE_H

#include "programs/security/entrance.h"

#include <gnutls/abstract.h>

/* Takes a PEM chain and its key. Returns an error message if they are invalid or do not match; the
 * previous certificate then stays in use. */
const char *certificate_set(unsigned slot, const struct buf *chain, const struct buf *key);
/* Returns the error that certificate_set() would, without changing anything. */
const char *certificate_check(const struct buf *chain, const struct buf *key);
/* Whether clients accept the first certificate of the PEM chain for this host name or address. */
bool certificate_is_for(const struct buf *chain, const char *host);
/* The same for the certificate in use. It is false if there is none. */
bool certificate_slot_is_for(unsigned slot, const char *host);
void certificate_clear(unsigned slot);
/* The first uses slot 0. The second needs a session whose pointer is a struct entrance. */
gnutls_certificate_retrieve_function3 certificate_retrieve, certificate_retrieve_for_entrance;

#endif
