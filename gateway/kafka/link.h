/* The byte stream of one connection, in plaintext or over TLS. */
#ifndef TOPICFS_KAFKA_LINK_H
#define TOPICFS_KAFKA_LINK_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* A certificate and its key. */
struct tls;
/* Loads PEM files. Returns NULL on failure, with an error message in ret_why. */
struct tls *tls_load(const char *cert, const char *key, char *ret_why, size_t why_len);
/* Accepts NULL. */
void tls_free(struct tls *t);

struct link {
	int fd;	       /* borrowed */
	void *session; /* owned; NULL for plaintext */
};

/* Performs the TLS handshake unless t is NULL. Returns false with an error message in *ret_why. */
bool link_open(struct link *l, int fd, const struct tls *t, const char **ret_why);
void link_close(struct link *l);
/* Like recv() and send(), but they retry after EINTR. */
ssize_t link_recv(struct link *l, void *data, size_t len);
ssize_t link_send(struct link *l, const void *data, size_t len);

#endif
