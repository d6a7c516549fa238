#include "gateway/kafka/link.h"

#include "gateway/client/program.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

struct tls {
	gnutls_certificate_credentials_t credentials;
	gnutls_priority_t priorities;
};

struct tls *tls_load(const char *cert, const char *key, char *ret_why, size_t why_len)
{
	struct tls *t = calloc(1, sizeof(*t));
	int r;

	if (!t) {
		snprintf(ret_why, why_len, "out of memory");
		return NULL;
	}
	r = gnutls_priority_init2(&t->priorities, PROGRAM_TLS_VERSIONS, NULL,
				  GNUTLS_PRIORITY_INIT_DEF_APPEND);
	if (!r)
		r = gnutls_certificate_allocate_credentials(&t->credentials);
	if (!r)
		r = gnutls_certificate_set_x509_key_file(t->credentials, cert, key,
							 GNUTLS_X509_FMT_PEM);
	if (r >= 0)
		return t;
	snprintf(ret_why, why_len, "%s, %s: %s", cert, key, gnutls_strerror(r));
	tls_free(t);
	return NULL;
}

void tls_free(struct tls *t)
{
	if (t && t->credentials)
		gnutls_certificate_free_credentials(t->credentials);
	if (t && t->priorities)
		gnutls_priority_deinit(t->priorities);
	free(t);
}

bool link_open(struct link *l, int fd, const struct tls *t, const char **ret_why)
{
	gnutls_session_t session;
	int r;

	*l = (struct link){ .fd = fd };
	if (!t)
		return true;
	r = gnutls_init(&session, GNUTLS_SERVER | GNUTLS_NO_SIGNAL);
	if (r) {
		*ret_why = gnutls_strerror(r);
		return false;
	}
	gnutls_priority_set(session, t->priorities);
	gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, t->credentials);
	gnutls_transport_set_int(session, fd);
	do
		r = gnutls_handshake(session);
	while (r < 0 && !gnutls_error_is_fatal(r) && r != GNUTLS_E_AGAIN);
	if (!r) {
		l->session = session;
		return true;
	}
	*ret_why = gnutls_strerror(r);
	gnutls_deinit(session);
	return false;
}

void link_close(struct link *l)
{
	if (!l->session)
		return;
	gnutls_bye(l->session, GNUTLS_SHUT_WR);
	gnutls_deinit(l->session);
	l->session = NULL;
}

ssize_t link_recv(struct link *l, void *data, size_t len)
{
	ssize_t got;

	do
		got = l->session ? gnutls_record_recv(l->session, data, len)
				 : recv(l->fd, data, len, 0);
	while (got < 0 && (l->session ? got == GNUTLS_E_INTERRUPTED : errno == EINTR));
	return got;
}

ssize_t link_send(struct link *l, const void *data, size_t len)
{
	ssize_t sent;

	do
		sent = l->session ? gnutls_record_send(l->session, data, len)
				  : send(l->fd, data, len, MSG_NOSIGNAL);
	while (sent < 0 && (l->session ? sent == GNUTLS_E_INTERRUPTED : errno == EINTR));
	return sent;
}
