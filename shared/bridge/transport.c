/*
 * The connection below the WebSocket. libcurl resolves the name, passes the proxy that the
 * environment names, and verifies the server. It sends no request, so no credential can leave
 * before transport_open() has succeeded. The thread blocks SIGPIPE, which a write could raise.
 */
#include "lib/base/clock.h"
#include "lib/net/tls_client.h"
#include "shared/bridge/bridge_impl.h"

#include "lib/io/bundle.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* The time for one address, from connect() to the end of the response. */
#define DIAL_MS 5000
/* CURLMOPT_QUICK_EXIT. Since 8.20, the multi handle owns the resolver's threads, and would wait for
 * them. Older libraries reject the option. */
#define MULTI_QUICK_EXIT ((CURLMoption)21)
#define RECEIVE_LEN (256 * 1024L)

bool transport_init(struct transport *t)
{
	int fds[2];

	t->quit_fd = eventfd(0, EFD_CLOEXEC);
	if (t->quit_fd < 0 || pipe(fds))
		return false;
	/* The multi handle opens two descriptors that the jobs of `work` would inherit. They get
	 * the lowest free numbers, which the pipe has revealed. */
	close(fds[0]);
	close(fds[1]);
	t->multi = libcurl.multi_init();
	fcntl(fds[0], F_SETFD, FD_CLOEXEC);
	fcntl(fds[1], F_SETFD, FD_CLOEXEC);
	if (t->multi)
		libcurl.multi_setopt(t->multi, MULTI_QUICK_EXIT, 1L);
	return t->multi;
}

void transport_fini(struct transport *t)
{
	if (t->multi)
		libcurl.multi_cleanup(t->multi);
	if (t->quit_fd >= 0)
		close(t->quit_fd);
}

/* ---- Options ---- */

static curl_socket_t on_socket(void *transport, curlsocktype purpose, struct curl_sockaddr *a)
{
	struct transport *t = transport;
	struct address to = { .len = MIN(a->addrlen, (socklen_t)sizeof(to.v6)) };

	memcpy(&to.v6, &a->addr, to.len);
	if (!t->url->has_tls && !address_is_loopback(&to)) {
		t->is_insecure = true;
		return CURL_SOCKET_BAD;
	}
	if (address_list_find(&t->tried, &to) >= 0 || t->tried.cnt == ADDRESS_LIST_MAX)
		return CURL_SOCKET_BAD;
	t->tried.v[t->tried.cnt++] = to;
	/* This libcurl does not say whether it uses a proxy. Only messages depend on the guess. */
	t->has_proxy = address_port(&to) != t->url->port;
	/* The resolver has its own timeouts, and may need longer to reach its second server. */
	t->deadline_ms = MIN(t->deadline_ms, clock_read_ms(CLOCK_BOOTTIME) + DIAL_MS);
	return socket(a->family, a->socktype | SOCK_CLOEXEC, a->protocol);
}

/* The multiplexer's buffer may move between two attempts to write it, which libcurl's own settings
 * do not allow. */
static CURLcode on_tls_context(CURL *easy, void *context, void *unused)
{
	tls_client_configure(context);
	return CURLE_OK;
}

static CURLcode set_pem(CURL *easy, CURLoption option, const struct buf *pem)
{
	struct curl_blob blob = { pem->data, pem->len, CURL_BLOB_COPY };

	return pem->len ? libcurl.easy_setopt(easy, option, &blob) : CURLE_OK;
}

static CURLcode set_paths(CURL *easy, CURLoption gateway, CURLoption proxy, const char *path)
{
	if (!path || !*path)
		return CURLE_OK;
	return libcurl.easy_setopt(easy, gateway, path) ?: libcurl.easy_setopt(easy, proxy, path);
}

/* --ca-file replaces the system's authorities for the gateway, but not for an https:// proxy. */
static bool set_tls_options(CURL *e, const struct buf pems[BRIDGE_PEM_CNT])
{
	const char *system_file = bundle_ca_file() ?: getenv("SSL_CERT_FILE");

	if (set_paths(e, CURLOPT_CAINFO, CURLOPT_PROXY_CAINFO, system_file) ||
	    set_paths(e, CURLOPT_CAPATH, CURLOPT_PROXY_CAPATH, getenv("SSL_CERT_DIR")))
		return false;
	if (pems[BRIDGE_CA].len && (libcurl.easy_setopt(e, CURLOPT_CAINFO, NULL) ||
				    libcurl.easy_setopt(e, CURLOPT_CAPATH, NULL)))
		return false;
	return !(set_pem(e, CURLOPT_CAINFO_BLOB, &pems[BRIDGE_CA]) ||
		 set_pem(e, CURLOPT_SSLCERT_BLOB, &pems[BRIDGE_CERT]) ||
		 set_pem(e, CURLOPT_SSLKEY_BLOB, &pems[BRIDGE_KEY]) ||
		 /* Without this, OpenSSL would ask the terminal for a passphrase. */
		 libcurl.easy_setopt(e, CURLOPT_KEYPASSWD, "") ||
		 libcurl.easy_setopt(e, CURLOPT_CA_CACHE_TIMEOUT, 0L) ||
		 libcurl.easy_setopt(e, CURLOPT_SSL_CTX_FUNCTION, on_tls_context));
}

static bool set_options(struct transport *t, const struct bridge_login *login)
{
	CURL *e = t->easy;

	/* A proxy could read the login of an http:// URL. */
	if (t->url->has_tls ? !set_tls_options(e, login->pems)
			    : libcurl.easy_setopt(e, CURLOPT_PROXY, "") != CURLE_OK)
		return false;
	return !(libcurl.easy_setopt(e, CURLOPT_URL, t->url->text) ||
		 libcurl.easy_setopt(e, CURLOPT_CONNECT_ONLY, 1L) ||
		 libcurl.easy_setopt(e, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) ||
		 libcurl.easy_setopt(e, CURLOPT_USERAGENT, "topicfs") ||
		 libcurl.easy_setopt(e, CURLOPT_NOSIGNAL, 1L) ||
		 /* A mount that stops does not wait for the resolver. */
		 libcurl.easy_setopt(e, CURLOPT_QUICK_EXIT, 1L) ||
		 libcurl.easy_setopt(e, CURLOPT_DNS_CACHE_TIMEOUT, 0L) ||
		 libcurl.easy_setopt(e, CURLOPT_BUFFERSIZE, RECEIVE_LEN) ||
		 libcurl.easy_setopt(e, CURLOPT_ERRORBUFFER, t->error) ||
		 libcurl.easy_setopt(e, CURLOPT_OPENSOCKETFUNCTION, on_socket) ||
		 libcurl.easy_setopt(e, CURLOPT_OPENSOCKETDATA, t));
}

/* ---- Errors ---- */

static long info(const struct transport *t, CURLINFO what)
{
	long value = 0;

	libcurl.easy_getinfo(t->easy, what, &value);
	return value;
}

static bool refuse_certificate(const struct transport *t, struct refusal *r)
{
	const long verdict = info(t, CURLINFO_SSL_VERIFYRESULT);

	if (info(t, CURLINFO_PROXY_SSL_VERIFYRESULT))
		return refuse(r, EACCES, "cannot verify the proxy's certificate (%s)", t->error);
	/* libcurl checks the name itself, and then has no verdict from OpenSSL. */
	if (verdict == X509_V_OK || verdict == X509_V_ERR_UNSPECIFIED)
		return refuse(r, EACCES, "the gateway's certificate is for another host name");
	return refuse(r, EACCES, "the gateway's certificate is not trusted (%s); check --ca-file",
		      X509_verify_cert_error_string(verdict));
}

/* libcurl's message is not used here, because it can contain the proxy's password. */
static bool refuse_connection(const struct transport *t, struct refusal *r)
{
	const int err = (int)info(t, CURLINFO_OS_ERRNO);
	const char *reason = err ? strerror(err) : "cannot connect";

	if (t->is_insecure && !t->tried.cnt)
		return refuse(r, EACCES,
			      "http:// is allowed only for loopback addresses; use https://");
	if (!t->tried.cnt)
		return refuse(r, EHOSTUNREACH, "the proxy's URL is invalid; check https_proxy");
	if (t->has_proxy)
		return refuse(r, EHOSTUNREACH, "cannot reach the proxy (%s); check https_proxy",
			      reason);
	return refuse(r, EHOSTUNREACH, "%s", reason);
}

static bool refuse_silence(const struct transport *t, struct refusal *r)
{
	return refuse(r, EHOSTUNREACH, "the gateway %sdoes not respond",
		      t->has_proxy ? "or the proxy " : "");
}

static bool refuse_code(const struct transport *t, CURLcode code, struct refusal *r)
{
	const char *detail = *t->error ? t->error : libcurl.easy_strerror(code);
	const long proxy_status = info(t, CURLINFO_HTTP_CONNECTCODE);

	if (proxy_status >= 300)
		return refuse(r, EHOSTUNREACH,
			      "the proxy does not connect to the gateway (HTTP %ld); check "
			      "https_proxy and no_proxy",
			      proxy_status);
	switch (code) {
	case CURLE_COULDNT_RESOLVE_HOST:
		return refuse(r, EHOSTUNREACH, "cannot resolve the host name");
	case CURLE_COULDNT_RESOLVE_PROXY:
		return refuse(r, EHOSTUNREACH, "cannot resolve the proxy; check https_proxy");
	case CURLE_COULDNT_CONNECT:
		return refuse_connection(t, r);
	case CURLE_OPERATION_TIMEDOUT:
		return refuse_silence(t, r);
	case CURLE_PEER_FAILED_VERIFICATION:
		return refuse_certificate(t, r);
	case CURLE_SSL_CACERT_BADFILE:
		return refuse(r, EINVAL, "cannot load PEM certificates (%s); check --ca-file",
			      detail);
	case CURLE_SSL_CERTPROBLEM:
		return refuse(r, EINVAL,
			      "cannot load the client certificate and its unencrypted PEM key "
			      "(%s); check --key-file and --cert-file",
			      detail);
	case CURLE_SSL_CONNECT_ERROR:
		return refuse(r, EHOSTUNREACH, "TLS error (%s); check that the port serves HTTPS",
			      detail);
	default:
		return refuse(r, EHOSTUNREACH, "%s", detail);
	}
}

/* ---- The connection ---- */

static int left_ms(const struct transport *t)
{
	return (int)MAX(MIN(t->deadline_ms - clock_read_ms(CLOCK_BOOTTIME), (int64_t)DIAL_MS), 0);
}

static CURLcode await_connection(struct transport *t)
{
	for (;;) {
		struct curl_waitfd quit = { .fd = t->quit_fd, .events = CURL_WAIT_POLLIN };
		const struct CURLMsg *done;
		int cnt;

		if (libcurl.multi_perform(t->multi, &cnt))
			return CURLE_OUT_OF_MEMORY;
		done = libcurl.multi_info_read(t->multi, &cnt);
		if (done)
			return done->data.result;
		if (libcurl.multi_poll(t->multi, &quit, 1, left_ms(t), NULL))
			return CURLE_OUT_OF_MEMORY;
		if (quit.revents || !left_ms(t))
			return CURLE_OPERATION_TIMEDOUT;
	}
}

bool transport_open(struct transport *t, const struct bridge_url *url,
		    const struct bridge_login *login, struct refusal *r)
{
	CURLcode code;

	t->url = url;
	t->deadline_ms = INT64_MAX;
	t->has_proxy = t->is_insecure = false;
	*t->error = '\0';
	t->easy = libcurl.easy_init();
	if (!t->easy || !set_options(t, login) || libcurl.multi_add_handle(t->multi, t->easy))
		return refuse(r, EHOSTUNREACH,
			      "cannot set up libcurl; version 7.88 with OpenSSL is required");
	code = await_connection(t) ?: libcurl.easy_getinfo(t->easy, CURLINFO_ACTIVESOCKET, &t->fd);
	return !code || refuse_code(t, code, r);
}

void transport_close(struct transport *t)
{
	if (t->easy) {
		libcurl.multi_remove_handle(t->multi, t->easy);
		libcurl.easy_cleanup(t->easy);
	}
	t->easy = NULL;
	t->fd = -1;
}

static ssize_t result_of(struct transport *t, CURLcode code, size_t len, short events)
{
	t->events = events;
	if (code == CURLE_AGAIN)
		return -EAGAIN;
	return code || !len ? -ECONNRESET : (ssize_t)len;
}

ssize_t transport_receive(void *transport, void *data, size_t len)
{
	struct transport *t = transport;
	const CURLcode code = libcurl.easy_recv(t->easy, data, len, &len);

	return result_of(t, code, len, POLLIN);
}

ssize_t transport_transmit(void *transport, const void *data, size_t len)
{
	struct transport *t = transport;
	const CURLcode code = libcurl.easy_send(t->easy, data, len, &len);

	return result_of(t, code, len, POLLOUT);
}

bool transport_wait(struct transport *t, ssize_t result, struct refusal *r)
{
	struct pollfd p[] = { { t->fd, t->events, 0 }, { t->quit_fd, POLLIN, 0 } };

	/* With TLS 1.3, a server's rejection of the client certificate arrives only now. */
	if (result != -EAGAIN)
		return refuse(r, EHOSTUNREACH, "%s", *t->error ? t->error : strerror((int)-result));
	return (left_ms(t) && poll(p, ARRAY_CNT(p), left_ms(t)) && !p[1].revents) ||
	       refuse_silence(t, r);
}
