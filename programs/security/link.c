#include "programs/security/link.h"

#include "programs/security/certificate.h"
#include "shared/client/program.h"

#include <errno.h>
#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#define TLS_RECORD_MAX 16384U

/* The most that one system call receives for a session. */
#define AHEAD_MAX (32U * 1024U)

/*
 * GnuTLS receives the header and the body of each record separately, and then tries once more. It
 * therefore gets its bytes from this buffer, so that a request normally takes one system call.
 */
struct link_reader {
	struct cursor unread; /* of `bytes`, or of link.ahead */
	bool is_drained;      /* the socket has nothing more, or must not be read */
	uint8_t bytes[AHEAD_MAX];
};

struct tls {
	gnutls_certificate_credentials_t credentials;
	gnutls_priority_t priorities;
};

struct tls *tls_server_new(char *ret_why, size_t why_len)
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
	if (!r) {
		gnutls_certificate_set_retrieve_function3(t->credentials,
							  certificate_retrieve_for_entrance);
		return t;
	}
	snprintf(ret_why, why_len, "cannot initialize TLS: %s", gnutls_strerror(r));
	tls_server_free(t);
	return NULL;
}

void tls_server_free(struct tls *t)
{
	if (t && t->credentials)
		gnutls_certificate_free_credentials(t->credentials);
	if (t && t->priorities)
		gnutls_priority_deinit(t->priorities);
	free(t);
}

bool link_init(struct link *l, int fd, const struct tls *t, const struct entrance *e)
{
	gnutls_session_t session;

	*l = (struct link){ .fd = fd, .is_open = !e->has_tls };
	if (!e->has_tls)
		return true;
	if (gnutls_init(&session, GNUTLS_SERVER | GNUTLS_NO_SIGNAL | GNUTLS_NONBLOCK))
		return false;
	l->session = session;
	gnutls_session_set_ptr(session, (void *)e);
	gnutls_transport_set_int(session, fd);
	return !gnutls_priority_set(session, t->priorities) &&
	       !gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, t->credentials);
}

void link_fini(struct link *l)
{
	buf_fini(&l->ahead);
	if (!l->session)
		return;
	if (l->is_open)
		gnutls_bye(l->session, GNUTLS_SHUT_WR);
	gnutls_deinit(l->session);
	l->session = NULL;
}

static ssize_t pull(gnutls_transport_ptr_t ptr, void *data, size_t len)
{
	const struct link *l = ptr;
	struct link_reader *r = l->reader;

	if (r && !cur_left(&r->unread) && !r->is_drained) {
		ssize_t got = recv(l->fd, r->bytes, sizeof(r->bytes), 0);

		if (got <= 0)
			return got;
		r->is_drained = (size_t)got < sizeof(r->bytes);
		cur_init(&r->unread, r->bytes, (size_t)got);
	}
	if (!r || !cur_left(&r->unread)) {
		errno = EAGAIN;
		return -1;
	}
	len = MIN(len, cur_left(&r->unread));
	cur_copy(&r->unread, len, data);
	return (ssize_t)len;
}

static void start_reading_ahead(struct link *l)
{
	gnutls_transport_ptr_t receiver, sender;

	gnutls_transport_get_ptr2(l->session, &receiver, &sender);
	gnutls_transport_set_ptr2(l->session, l, sender);
	gnutls_transport_set_pull_function(l->session, pull);
	l->reads_ahead = true;
}

int link_handshake(struct link *l, const char **ret_why)
{
	int r;

	do
		r = gnutls_handshake(l->session);
	while (r < 0 && !gnutls_error_is_fatal(r) && r != GNUTLS_E_AGAIN);
	if (r == GNUTLS_E_AGAIN)
		return gnutls_record_get_direction(l->session) ? EPOLLOUT : EPOLLIN;
	l->is_open = !r;
	if (l->is_open)
		start_reading_ahead(l);
	*ret_why = gnutls_strerror(r);
	/* OpenSSL does not encrypt the alert with which it rejects a certificate. */
	if (r == GNUTLS_E_DECRYPTION_FAILED)
		*ret_why = "decryption failed, so the client may distrust the certificate";
	if (r == GNUTLS_E_FATAL_ALERT_RECEIVED)
		*ret_why = gnutls_alert_get_name(gnutls_alert_get(l->session)) ?: *ret_why;
	return r ? -1 : 0;
}

static int on_finished(gnutls_session_t session, unsigned type, unsigned when, unsigned is_incoming,
		       const gnutls_datum_t *message)
{
	if (is_incoming)
		*(bool *)gnutls_db_get_ptr(session) = true;
	return 0;
}

/* The session's own pointer belongs to its library, but there is no session cache. */
void tls_watch_handshake(void *session, bool *is_done)
{
	gnutls_db_set_ptr(session, is_done);
	gnutls_handshake_set_hook_function(session, GNUTLS_HANDSHAKE_FINISHED, GNUTLS_HOOK_POST,
					   on_finished);
}

bool tls_sha1(const void *data, size_t len, unsigned char ret[TLS_SHA1_LEN])
{
	return !gnutls_hash_fast(GNUTLS_DIG_SHA1, data, len, ret);
}

bool link_has_pending(const struct link *l)
{
	return l->session &&
	       (l->is_ended || l->ahead.len || gnutls_record_check_pending(l->session));
}

static bool must_wait(ssize_t r)
{
	return r == GNUTLS_E_AGAIN || r == GNUTLS_E_INTERRUPTED;
}

/* A read that starts with pending bytes takes only those, so the caller's loop over them ends. */
static ssize_t read_tls(struct link *l, const struct iovec *v, int cnt)
{
	bool only_pending = link_has_pending(l);
	size_t pos = 0;
	ssize_t len = 0;

	while (cnt && !l->is_ended && (!only_pending || link_has_pending(l))) {
		ssize_t r =
			gnutls_record_recv(l->session, (char *)v->iov_base + pos, v->iov_len - pos);

		if (must_wait(r))
			return len ? len : -EAGAIN;
		l->is_ended = r <= 0;
		len += MAX(r, 0);
		pos += (size_t)MAX(r, 0);
		if (pos == v->iov_len) {
			v++;
			cnt--;
			pos = 0;
		}
	}
	return len;
}

static ssize_t read_ahead(struct link *l, const struct iovec *v, int cnt)
{
	struct link_reader reader;
	struct buf rest = { 0 };
	ssize_t len;

	reader.is_drained = link_has_pending(l);
	cur_init(&reader.unread, l->ahead.data, l->ahead.len);
	l->reader = &reader;
	len = read_tls(l, v, cnt);
	l->reader = NULL;
	if (cur_left(&reader.unread))
		buf_put(&rest, reader.unread.data + reader.unread.pos, cur_left(&reader.unread));
	buf_fini(&l->ahead);
	l->ahead = rest;
	/* The stream has lost bytes. */
	l->is_ended |= buf_err(&rest) != 0;
	return len;
}

ssize_t link_read(struct link *l, const struct iovec *v, int cnt)
{
	struct msghdr m = { .msg_iov = (struct iovec *)v, .msg_iovlen = (size_t)cnt };
	ssize_t len;

	if (l->session)
		return l->reads_ahead ? read_ahead(l, v, cnt) : read_tls(l, v, cnt);
	len = recvmsg(l->fd, &m, 0);
	return len < 0 ? -errno : len;
}

static ssize_t write_records(struct link *l, const struct iovec *v, int cnt)
{
	ssize_t len = 0;

	for (; cnt; v++, cnt--) {
		for (size_t pos = 0; pos < v->iov_len;) {
			ssize_t r = gnutls_record_send(l->session, (char *)v->iov_base + pos,
						       v->iov_len - pos);

			if (r <= 0)
				return !must_wait(r) ? -EPIPE : len ? len : -EAGAIN;
			pos += (size_t)r;
			len += r;
		}
	}
	return len;
}

/* GnuTLS sends each record separately. The cork lets the kernel combine them into large packets. */
static ssize_t write_tls(struct link *l, const struct iovec *v, int cnt)
{
	bool is_corked = (cnt > 1 || (cnt && v->iov_len > TLS_RECORD_MAX)) &&
			 !setsockopt(l->fd, IPPROTO_TCP, TCP_CORK, &(int){ 1 }, sizeof(int));
	ssize_t len = write_records(l, v, cnt);

	if (is_corked)
		setsockopt(l->fd, IPPROTO_TCP, TCP_CORK, &(int){ 0 }, sizeof(int));
	return len;
}

ssize_t link_write(struct link *l, const struct iovec *v, int cnt)
{
	struct msghdr m = { .msg_iov = (struct iovec *)v, .msg_iovlen = (size_t)cnt };
	ssize_t len;

	if (l->session)
		return write_tls(l, v, cnt);
	len = sendmsg(l->fd, &m, MSG_NOSIGNAL);
	return len < 0 ? -errno : len;
}
