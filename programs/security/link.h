/* The byte stream of one connection, in plaintext or over TLS. */
#ifndef TOPICFS_GATEWAY_SECURITY_LINK_H
#define TOPICFS_GATEWAY_SECURITY_LINK_H

#include "lib/base/assert.h"
#include "lib/base/buf.h"

#include <stddef.h>
#include <sys/uio.h>

/* The settings of TLS. It uses the certificate in programs/security/certificate.h. */
struct tls;
struct entrance;
/* Returns NULL on failure, with an error message in ret_why. */
struct tls *tls_server_new(char *ret_why, size_t why_len);
/* Accepts NULL. */
void tls_server_free(struct tls *t);

/* For a gnutls_session_t of another library: sets *is_done when the client has finished the
 * handshake. The flag is borrowed until the session ends. */
void tls_watch_handshake(void *session, bool *is_done);

#define TLS_SHA1_LEN 20U
/* For the WebSocket handshake, whose security does not depend on the hash. */
MUST_CHECK bool tls_sha1(const void *data, size_t len, unsigned char ret[TLS_SHA1_LEN]);

struct link {
	int fd;	       /* borrowed; non-blocking */
	void *session; /* owned; NULL for plaintext */
	bool is_open;  /* the TLS handshake, if any, has finished */
	bool is_ended; /* TLS: the next read reports the end */
	/* Private. Received bytes that GnuTLS has not taken yet, and the read that is running. */
	struct buf ahead;
	struct link_reader *reader;
	bool reads_ahead;
};

/* t may be NULL if the entrance has no TLS. Both are borrowed. Returns false if there is no memory.
 */
MUST_CHECK bool link_init(struct link *l, int fd, const struct tls *t, const struct entrance *e);
void link_fini(struct link *l);
/* Continues the TLS handshake. Returns 0 when it has finished, the epoll event that it waits for,
 * or -1 with an error message in *ret_why. */
int link_handshake(struct link *l, const char **ret_why);
/* Like readv() and writev(), but they return a negative errno. After -EAGAIN, the next write must
 * start with the same bytes. */
ssize_t link_read(struct link *l, const struct iovec *v, int cnt);
ssize_t link_write(struct link *l, const struct iovec *v, int cnt);
/* Whether a read would make progress although the descriptor may not be readable. */
bool link_has_pending(const struct link *l);

#endif
