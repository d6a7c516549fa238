/* The authorities that sign client certificates. Like the gateway's own certificate, they belong to
 * the process and can be replaced at any time. */
#ifndef TOPICFS_GATEWAY_SECURITY_CLIENT_CA_H
#define TOPICFS_GATEWAY_SECURITY_CLIENT_CA_H

#include "programs/security/entrance.h"

/* Takes PEM certificates. Returns an error message if they are invalid; the previous ones then stay
 * in use. */
const char *client_ca_set(unsigned slot, const struct buf *pem);
void client_ca_clear(unsigned slot);

/* `session` is a gnutls_session_t, or NULL for plaintext. */

/* During the handshake: asks the client for an optional certificate, if there are authorities. */
void client_ca_request(unsigned slot, void *session);
/* After the handshake: verifies the client's certificate and maps it to a user name. The name is
 * empty if there is no certificate. Returns an error message, or NULL. */
const char *client_ca_verify(const struct entrance *e, void *session,
			     char ret_name[ACCESS_USER_NAME_MAX + 1]);

#endif
