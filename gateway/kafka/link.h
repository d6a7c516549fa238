/*
 * One connection's bytes, in the clear or by TLS.
 */
#ifndef TOPICFS_KAFKA_LINK_H
#define TOPICFS_KAFKA_LINK_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* A certificate and its key. */
struct tls;
/* PEM files. NULL with a sentence. */
struct tls *tls_load(const char *cert, const char *key, char *ret_why, size_t why_len);
/* Takes NULL. */
void tls_free(struct tls *t);

struct link {
	int fd;	       /* borrowed */
	void *session; /* owned; NULL: in the clear */
};

/* Greets the client by TLS, where t is not NULL. False with a sentence. */
bool link_open(struct link *l, int fd, const struct tls *t, const char **ret_why);
void link_close(struct link *l);
/* As recv() and send(); they go on after signals. */
ssize_t link_recv(struct link *l, void *data, size_t len);
ssize_t link_send(struct link *l, const void *data, size_t len);

#endif
