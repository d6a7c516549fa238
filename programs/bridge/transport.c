/* The connection below the WebSocket. Its thread blocks SIGPIPE, which OpenSSL could raise. */
#include "lib/base/clock.h"
#include "lib/net/address.h"
#include "lib/net/tls_client.h"
#include "programs/bridge/bridge_impl.h"

#include "lib/io/bundle.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <poll.h>
#include <unistd.h>

static const char *tls_reason(void)
{
	unsigned long e = ERR_peek_error();

	if (ERR_SYSTEM_ERROR(e))
		return strerror(ERR_GET_REASON(e));
	return ERR_reason_error_string(e) ?: "unknown error";
}

static bool load_files(SSL_CTX *ctx, const struct bridge_options *o, struct refusal *r)
{
	const char *ca = o->ca_file ?: bundle_ca_file(), *key = o->key_file ?: o->cert_file;

	if (!ca)
		SSL_CTX_set_default_verify_paths(ctx);
	else if (SSL_CTX_load_verify_file(ctx, ca) != 1)
		return refuse(r, EINVAL, "cannot load PEM certificates from %s: %s", ca,
			      tls_reason());
	if (!o->cert_file)
		return true;
	if (SSL_CTX_use_certificate_chain_file(ctx, o->cert_file) != 1)
		return refuse(r, EINVAL, "cannot load a PEM certificate from %s: %s", o->cert_file,
			      tls_reason());
	/* Without this, OpenSSL would ask the terminal for a passphrase. */
	SSL_CTX_set_default_passwd_cb_userdata(ctx, "");
	if (SSL_CTX_use_PrivateKey_file(ctx, key, SSL_FILETYPE_PEM) != 1 ||
	    SSL_CTX_check_private_key(ctx) != 1)
		return refuse(r, EINVAL,
			      "cannot load the certificate's unencrypted PEM key from %s: %s; "
			      "check --key-file",
			      key, tls_reason());
	return true;
}

bool transport_load_tls(const struct bridge_options *o, SSL_CTX **tls, struct refusal *r)
{
	SSL_CTX *ctx;

	ERR_clear_error();
	ctx = SSL_CTX_new(TLS_client_method());
	if (!ctx)
		return refuse(r, ENOMEM, "cannot set up TLS: %s", tls_reason());
	if (!load_files(ctx, o, r)) {
		SSL_CTX_free(ctx);
		return false;
	}
	tls_client_configure(ctx);
	SSL_CTX_free(*tls);
	*tls = ctx;
	return true;
}

static int tls_result(struct transport *t, int result)
{
	int error;

	if (result > 0)
		return result;
	error = SSL_get_error(t->ssl, result);
	t->events = error == SSL_ERROR_WANT_WRITE ? POLLOUT : POLLIN;
	if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
		return -EAGAIN;
	return error == SSL_ERROR_SSL ? -EPROTO : -ECONNRESET;
}

static ssize_t plain_result(struct transport *t, ssize_t result, short events)
{
	t->events = events;
	return result < 0 ? -errno : result ?: -ECONNRESET;
}

ssize_t transport_receive(void *transport, void *data, size_t len)
{
	struct transport *t = transport;

	if (!t->ssl)
		return plain_result(t, recv(t->fd, data, len, 0), POLLIN);
	ERR_clear_error();
	return tls_result(t, SSL_read(t->ssl, data, (int)len));
}

ssize_t transport_transmit(void *transport, const void *data, size_t len)
{
	struct transport *t = transport;

	if (!t->ssl)
		return plain_result(t, send(t->fd, data, len, MSG_NOSIGNAL), POLLOUT);
	ERR_clear_error();
	return tls_result(t, SSL_write(t->ssl, data, (int)len));
}

static bool refuse_tls(const struct transport *t, struct refusal *r)
{
	long verdict = SSL_get_verify_result(t->ssl);
	int reason = ERR_GET_REASON(ERR_peek_error());

	if (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH)
		return refuse(r, EACCES, "the gateway's certificate is for another host name");
	if (verdict != X509_V_OK)
		return refuse(r, EACCES,
			      "the gateway's certificate is not trusted (%s); check --ca-file",
			      X509_verify_cert_error_string(verdict));
	if (reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED ||
	    reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA ||
	    (reason >= SSL_R_SSLV3_ALERT_BAD_CERTIFICATE &&
	     reason <= SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN))
		return refuse(r, EACCES,
			      "the client certificate was rejected (%s); check --cert-file",
			      tls_reason());
	return refuse(r, EHOSTUNREACH, "TLS error (%s); check that the port serves HTTPS",
		      tls_reason());
}

bool transport_wait(struct transport *t, ssize_t result, struct refusal *r)
{
	struct pollfd p[] = { { t->fd, t->events, 0 }, { t->quit_fd, POLLIN, 0 } };
	int64_t left_ms = t->deadline_ms - clock_read_ms(CLOCK_BOOTTIME);

	if (result == -EPROTO && t->ssl)
		return refuse_tls(t, r);
	if (result != -EAGAIN)
		return refuse(r, EHOSTUNREACH, "%s", strerror((int)-result));
	return (left_ms > 0 && poll(p, ARRAY_CNT(p), (int)left_ms) && !p[1].revents) ||
	       refuse(r, EHOSTUNREACH, "the gateway does not respond");
}

static bool start_tls(struct transport *t, SSL_CTX *tls, const char *host, struct refusal *r)
{
	int result;

	t->ssl = SSL_new(tls);
	if (!t->ssl || SSL_set_fd(t->ssl, t->fd) != 1 || !tls_client_set_host(t->ssl, host, true))
		return refuse(r, EHOSTUNREACH, "cannot set up TLS: %s", tls_reason());
	do {
		ERR_clear_error();
		result = tls_result(t, SSL_connect(t->ssl));
	} while (result < 0 && transport_wait(t, result, r));
	return result > 0;
}

bool transport_open(struct transport *t, const struct bridge_url *url,
		    const struct addrinfo *address, SSL_CTX *tls, struct refusal *r)
{
	struct address to = { 0 };
	int err = 0;

	memcpy(&to.v6, address->ai_addr, MIN(address->ai_addrlen, sizeof(to.v6)));
	if (!url->has_tls && !address_is_loopback(&to))
		return refuse(r, EACCES,
			      "http:// is allowed only for loopback addresses; use https://");
	t->fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (t->fd < 0 ||
	    (connect(t->fd, address->ai_addr, address->ai_addrlen) && errno != EINPROGRESS))
		return refuse(r, EHOSTUNREACH, "%s", strerror(errno));
	setsockopt(t->fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
	t->events = POLLOUT;
	if (!transport_wait(t, -EAGAIN, r))
		return false;
	if (getsockopt(t->fd, SOL_SOCKET, SO_ERROR, &err, &(socklen_t){ sizeof(err) }) || err)
		return refuse(r, EHOSTUNREACH, "%s", strerror(err ?: errno));
	return !url->has_tls || start_tls(t, tls, url->host, r);
}

void transport_close(struct transport *t)
{
	SSL_free(t->ssl);
	t->ssl = NULL;
	if (t->fd >= 0)
		close(t->fd);
	t->fd = -1;
}
