/*
 * TLS 1.3 between brokers, with certificates on both sides. A directory has them as `topicfs cert`
 * makes them: ca.pem, whoever it has signed is trusted; ID.pem and ID.key, of broker ID. A
 * certificate's name is that number; that of a mount without a broker begins with a letter.
 */
#ifndef TOPICFS_DAEMON_NET_TLS_H
#define TOPICFS_DAEMON_NET_TLS_H

#include "base/assert.h"
#include "base/sentence.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* The certificates of this broker. */
struct tls;
/* One connection's. */
struct tls_conn;

/* name: of a mount; NULL: of broker `node`. -EINVAL with a sentence; -ENOMEM. */
MUST_CHECK int tls_open(const char *dir, uint32_t node, const char *name, struct tls **ret,
			char ret_sentence[SENTENCE_MAX]);
/* The number of the mount of that name (net.h). */
uint32_t tls_mount_node(const char *name);
/* Takes NULL. Connections go on. */
void tls_free(struct tls *t);
/* Reads the files again where they have changed: for new connections. False: they are no good, and
 * the old ones count. The sentence is empty where nothing has changed. */
bool tls_refresh(struct tls *t, char ret_sentence[SENTENCE_MAX]);
/* When the own certificate, and that of the authority, end: seconds since 1970. */
void tls_ends(const struct tls *t, int64_t *ret_own, int64_t *ret_authority);

/* fd is connected; it stays the caller's. NULL: there is no memory. */
struct tls_conn *tls_begin(struct tls *t, int fd, bool dials);
/* Takes NULL. */
void tls_end(struct tls_conn *c);
/* Goes on until both sides know each other. 0: *ret_node is the other one's number; -EAGAIN: not
 * yet, *ret_sends: it waits to send; -EACCES with a sentence; others: the connection broke. */
MUST_CHECK int tls_shake(struct tls_conn *c, bool *ret_sends, uint32_t *ret_node,
			 char ret_sentence[SENTENCE_MAX]);
/* As recv() and send() without waiting; a negative errno. A read gives what has come, beyond `max`
 * by at most TLS_AHEAD: the kernel does not say that there is more. */
#define TLS_AHEAD (80U << 10)
MUST_CHECK ssize_t tls_read(struct tls_conn *c, void *ret_data, size_t max);
MUST_CHECK ssize_t tls_write(struct tls_conn *c, const void *data, size_t len);
/* Of what was written so much waits for the kernel: the next tls_write(), also of nothing, sends
 * it.
 */
size_t tls_unsent(const struct tls_conn *c);

#endif
