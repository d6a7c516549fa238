/* The client's side of TLS on a non-blocking socket. A failure has a phrase that names the setting
 * to check. */
#ifndef TOPICFS_MIRROR_SERVER_SECURE_H
#define TOPICFS_MIRROR_SERVER_SECURE_H

#include "lib/base/sentence.h"
#include "shared/mirror/link_settings.h"

#include <sys/types.h>

struct ssl_st;

/* The loaded certificates. It starts zeroed. They are loaded again for a connection that starts a
 * second or more later, so they can be rotated. */
struct secure_context {
	struct ssl_ctx_st *ctx;
	int64_t loaded_ms;
};

/* Adds the host's trusted authorities. */
void secure_trust_system(struct ssl_ctx_st *ctx);
/* Returns a session for the socket, or NULL and a phrase. */
struct ssl_st *secure_new(struct secure_context *c, const struct link_settings *s, int64_t now_ms,
			  const char *host, int fd, char ret_why[SENTENCE_MAX]);
/* These fail with -EAGAIN, with -EPIPE if the peer has closed the connection, or with -EINVAL and a
 * phrase. The first returns 0 when the handshake is complete, and the others a length. */
MUST_CHECK int secure_handshake(struct ssl_st *ssl, char ret_why[SENTENCE_MAX]);
MUST_CHECK ssize_t secure_read(struct ssl_st *ssl, void *data, size_t len,
			       char ret_why[SENTENCE_MAX]);
MUST_CHECK ssize_t secure_write(struct ssl_st *ssl, const void *data, size_t len,
				char ret_why[SENTENCE_MAX]);

#endif
