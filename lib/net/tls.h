/*
 * TLS 1.3 between brokers, with mutual authentication. The certificate directory is as `topicfs
 * cert` creates it: ca.pem is the trusted CA, and ID.pem and ID.key belong to broker ID. A broker's
 * common name is its node ID. That of a client-only mount starts with a letter.
 */
#ifndef TOPICFS_DAEMON_NET_TLS_H
#define TOPICFS_DAEMON_NET_TLS_H

#include "lib/base/assert.h"
#include "lib/base/cert_list.h"
#include "lib/base/id_scope.h"
#include "lib/base/sentence.h"

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

/* The certificates of this broker. */
struct tls;
/* The TLS state of one connection. */
struct tls_conn;

/* Loads the certificate of the mount `name` or, if name is NULL, of broker `node`. Fails with
 * -EINVAL and an error message, or with -ENOMEM. */
MUST_CHECK int tls_open(const char *dir, uint32_t node, const char *name, struct tls **ret,
			char ret_sentence[SENTENCE_MAX]);
/* The node ID of the client-only mount with this name (net.h). */
uint32_t tls_mount_node(const char *name);
/* Accepts NULL. Existing connections keep working. */
void tls_free(struct tls *t);
/* Reloads the files if they have changed; new connections then use them. Returns false if they are
 * invalid, and keeps the old ones. ret_sentence is empty if nothing has changed. */
bool tls_refresh(struct tls *t, char ret_sentence[SENTENCE_MAX]);
/* This node's chain and the authorities, as they were loaded. Borrowed until tls_refresh(). */
const struct cert_list *tls_certs(const struct tls *t);
/* The restriction in this node's certificate, or NULL. Borrowed until tls_refresh(). */
const struct id_scope *tls_own_scope(const struct tls *t);

/* fd must be connected, and the caller still owns it. Returns NULL if out of memory. */
struct tls_conn *tls_begin(struct tls *t, int fd, bool dials);
/* Accepts NULL. */
void tls_end(struct tls_conn *c);
/* Continues the handshake. Returns 0 when it is complete, with the peer's node ID in *ret_node.
 * Returns -EAGAIN until then, and sets *ret_sends if it waits to write. Fails with -EACCES and an
 * error message if authentication fails, or with -EKEYREJECTED and a message if the certificate
 * cannot be verified. Any other error means that the connection broke. */
MUST_CHECK int tls_shake(struct tls_conn *c, bool *ret_sends, uint32_t *ret_node,
			 char ret_sentence[SENTENCE_MAX]);
/* After the handshake: the restriction in the peer's certificate, or NULL. */
const struct id_scope *tls_peer_scope(const struct tls_conn *c);
/* Like non-blocking recv() and writev(), but errors are a negative errno. A read may return up to
 * TLS_AHEAD bytes more than `max`, because epoll would not report data that is left in libssl's
 * buffer. */
#define TLS_AHEAD (80U << 10)
MUST_CHECK ssize_t tls_read(struct tls_conn *c, void *ret_data, size_t max);
MUST_CHECK ssize_t tls_write(struct tls_conn *c, const struct iovec *iov, int cnt);
/* The number of written bytes that are still buffered. The next tls_write() sends them, even if its
 * length is 0. */
size_t tls_unsent(const struct tls_conn *c);

#endif
