#include "lib/net/tls.h"

#include "lib/base/hash.h"
#include "lib/base/word_parse.h"
#include "lib/net/cert_file.h"
#include "lib/net/cert_scope.h"
#include "lib/net/net.h"

#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { OWN, KEY, AUTHORITY, FILE_CNT };

struct tls {
	SSL_CTX *ctx;
	char path[FILE_CNT][PATH_MAX];
	struct stat seen[FILE_CNT];
	struct cert_list certs;
	bool is_mount;
	struct id_scope scope; /* without uids if the certificate is unrestricted */
};

struct tls_conn {
	SSL *ssl;
	struct id_scope scope; /* the peer's; without uids if its certificate is unrestricted */
};

static const char *reason_of(unsigned long err)
{
	const char *reason = err ? ERR_reason_error_string(err) : NULL;

	return reason ? reason : "unknown error";
}

/* ---- Certificates ---- */

/* The first queued OpenSSL error is the cause. Later ones only add context. */
static int file_error(const char *path, char ret_sentence[SENTENCE_MAX])
{
	return sentence_refuse(ret_sentence, "%s cannot be used: %s", path,
			       errno ? strerror(errno) : reason_of(ERR_peek_error()));
}

/* An expired certificate passes, because health and the peers report that. */
static bool is_from_own_authority(SSL_CTX *ctx)
{
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	STACK_OF(X509) *chain = NULL;
	bool is_good = check && SSL_CTX_get0_chain_certs(ctx, &chain) &&
		       X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(ctx),
					   SSL_CTX_get0_certificate(ctx), chain);

	if (is_good)
		X509_STORE_CTX_set_flags(check,
					 X509_V_FLAG_NO_CHECK_TIME | X509_V_FLAG_IGNORE_CRITICAL);
	is_good = is_good && X509_verify_cert(check) == 1;
	X509_STORE_CTX_free(check);
	return is_good;
}

static int load(struct tls *t, SSL_CTX *ctx, char ret_sentence[SENTENCE_MAX])
{
	struct id_scope scope = { 0 };
	int r;

	ERR_clear_error();
	errno = 0;
	if (SSL_CTX_use_certificate_chain_file(ctx, t->path[OWN]) != 1)
		return file_error(t->path[OWN], ret_sentence);
	if (SSL_CTX_use_PrivateKey_file(ctx, t->path[KEY], SSL_FILETYPE_PEM) != 1)
		return file_error(t->path[KEY], ret_sentence);
	if (SSL_CTX_load_verify_locations(ctx, t->path[AUTHORITY], NULL) != 1)
		return file_error(t->path[AUTHORITY], ret_sentence);
	if (!is_from_own_authority(ctx))
		return sentence_refuse(ret_sentence, "%s is not from an authority in %s",
				       t->path[OWN], t->path[AUTHORITY]);
	r = cert_scope_get(SSL_CTX_get0_certificate(ctx), &scope);
	if (r && r != -ENOENT)
		return sentence_refuse(ret_sentence, "%s has an invalid list of uids",
				       t->path[OWN]);
	if (t->is_mount && cert_scope_bars_mounts(SSL_CTX_get0_certificate(ctx)))
		return sentence_refuse(ret_sentence, "%s " CERT_NO_MOUNT_REMEDY, t->path[OWN]);
	t->scope = scope;
	t->certs.cnt = 0;
	cert_file_list(t->path[OWN], false, &t->certs);
	cert_file_list(t->path[AUTHORITY], true, &t->certs);
	return 0;
}

static int make_context(struct tls *t, SSL_CTX **ret, char ret_sentence[SENTENCE_MAX])
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_method());
	int r;

	if (!ctx)
		return -ENOMEM;
	SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION);
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
			   cert_scope_verify);
	SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
	/* Sessions are never resumed. */
	SSL_CTX_set_num_tickets(ctx, 0);
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
				      SSL_MODE_RELEASE_BUFFERS);
	r = load(t, ctx, ret_sentence);
	if (r)
		SSL_CTX_free(ctx);
	else
		*ret = ctx;
	return r;
}

/* Whether the files have changed since the last call. */
static bool files_changed(struct tls *t)
{
	bool is_new = false;

	for (unsigned i = 0; i < FILE_CNT; i++) {
		struct stat st = { 0 }, *old = &t->seen[i];

		if (stat(t->path[i], &st))
			st.st_ino = 0;
		is_new |= st.st_ino != old->st_ino || st.st_size != old->st_size ||
			  st.st_mtim.tv_sec != old->st_mtim.tv_sec ||
			  st.st_mtim.tv_nsec != old->st_mtim.tv_nsec;
		*old = st;
	}
	return is_new;
}

bool tls_refresh(struct tls *t, char ret_sentence[SENTENCE_MAX])
{
	SSL_CTX *ctx;

	*ret_sentence = '\0';
	if (!files_changed(t))
		return true;
	if (make_context(t, &ctx, ret_sentence))
		return false;
	SSL_CTX_free(t->ctx);
	t->ctx = ctx;
	snprintf(ret_sentence, SENTENCE_MAX, "reloaded %.250s; new connections use it",
		 t->path[OWN]);
	return true;
}

uint32_t tls_mount_node(const char *name)
{
	return NET_MOUNT_BIT | (uint32_t)hash_xxh3(name, strlen(name));
}

int tls_open(const char *dir, uint32_t node, const char *name, struct tls **ret,
	     char ret_sentence[SENTENCE_MAX])
{
	char number[16];
	struct sigaction ignore = { .sa_handler = SIG_IGN };
	struct tls *t = calloc(1, sizeof(*t));
	int r;

	if (!t)
		return -ENOMEM;
	snprintf(number, sizeof(number), "%u", node);
	t->is_mount = name;
	name = name ? name : number;
	snprintf(t->path[OWN], PATH_MAX, "%s/%s.pem", dir, name);
	snprintf(t->path[KEY], PATH_MAX, "%s/%s.key", dir, name);
	snprintf(t->path[AUTHORITY], PATH_MAX, "%s/ca.pem", dir);
	files_changed(t);
	r = make_context(t, &t->ctx, ret_sentence);
	/* libssl may write to a closed socket, which would raise SIGPIPE. */
	if (!r && sigaction(SIGPIPE, &ignore, NULL))
		r = -errno;
	if (r)
		tls_free(t);
	else
		*ret = t;
	return r;
}

void tls_free(struct tls *t)
{
	if (!t)
		return;
	SSL_CTX_free(t->ctx);
	free(t);
}

const struct cert_list *tls_certs(const struct tls *t)
{
	return &t->certs;
}

const struct id_scope *tls_own_scope(const struct tls *t)
{
	return t->scope.uids.cnt ? &t->scope : NULL;
}

/* ---- Connections ---- */

struct tls_conn *tls_begin(struct tls *t, int fd, bool dials)
{
	struct tls_conn *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->ssl = SSL_new(t->ctx);
	if (!c->ssl || SSL_set_fd(c->ssl, fd) != 1) {
		tls_end(c);
		return NULL;
	}
	if (dials)
		SSL_set_connect_state(c->ssl);
	else
		SSL_set_accept_state(c->ssl);
	return c;
}

void tls_end(struct tls_conn *c)
{
	if (!c)
		return;
	SSL_free(c->ssl);
	free(c);
}

/* Maps the failure of a libssl call to a negative errno. */
static int ssl_errno(struct tls_conn *c, int r, bool *ret_sends)
{
	int err = errno;

	switch (SSL_get_error(c->ssl, r)) {
	case SSL_ERROR_WANT_READ:
		*ret_sends = false;
		return -EAGAIN;
	case SSL_ERROR_WANT_WRITE:
		*ret_sends = true;
		return -EAGAIN;
	case SSL_ERROR_ZERO_RETURN:
		return -ECONNRESET;
	case SSL_ERROR_SYSCALL:
		return err ? -err : -ECONNRESET;
	default:
		return -EPROTO;
	}
}

/* The node ID in the peer's certificate, or 0. */
static uint32_t node_of(const struct tls_conn *c)
{
	const X509 *cert = SSL_get0_peer_certificate(c->ssl);
	char name[65];
	uint64_t node;

	if (!cert || X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, name,
					       sizeof(name)) <= 0)
		return 0;
	if ((*name >= 'a' && *name <= 'z') || (*name >= 'A' && *name <= 'Z'))
		return tls_mount_node(name);
	return !word_parse_uint(word_of(name), INT32_MAX, &node) ? (uint32_t)node : 0;
}

/* Returns false if the restriction is malformed, or if a broker has one. */
static bool load_scope(struct tls_conn *c, uint32_t node)
{
	int r = cert_scope_get(SSL_get0_peer_certificate(c->ssl), &c->scope);

	return r == -ENOENT || (!r && net_is_mount(node));
}

const struct id_scope *tls_peer_scope(const struct tls_conn *c)
{
	return c->scope.uids.cnt ? &c->scope : NULL;
}

/* A TLS record holds at most 16 KiB. Buffering transfers several records per system call. */
static int enable_buffering(SSL *ssl)
{
	BIO *buffer = BIO_new(BIO_f_buffer()), *fd = SSL_get_wbio(ssl);

	if (!buffer || BIO_set_write_buffer_size(buffer, (long)TLS_AHEAD) != 1 || !BIO_up_ref(fd)) {
		BIO_free(buffer);
		return -ENOMEM;
	}
	SSL_set0_wbio(ssl, BIO_push(buffer, fd));
	SSL_set_default_read_buffer_len(ssl, TLS_AHEAD);
	SSL_set_read_ahead(ssl, 1);
	return 0;
}

int tls_shake(struct tls_conn *c, bool *ret_sends, uint32_t *ret_node,
	      char ret_sentence[SENTENCE_MAX])
{
	long verified;
	int r;

	ERR_clear_error();
	errno = 0;
	r = SSL_do_handshake(c->ssl);
	if (r == 1) {
		*ret_node = node_of(c);
		if (*ret_node && cert_scope_bars_mounts(SSL_get0_peer_certificate(c->ssl)))
			return sentence_fail(ret_sentence, -EACCES,
					     "the peer's certificate " CERT_NO_MOUNT_REMEDY);
		if (*ret_node && load_scope(c, *ret_node))
			return enable_buffering(c->ssl);
		return sentence_fail(ret_sentence, -EACCES, "the peer's certificate %s",
				     *ret_node ? "has an invalid list of uids"
					       : "does not identify a broker or a mount");
	}
	r = ssl_errno(c, r, ret_sends);
	if (r != -EPROTO)
		return r;
	verified = SSL_get_verify_result(c->ssl);
	sentence_refuse(ret_sentence, "%s",
			verified == X509_V_OK ? reason_of(ERR_peek_last_error())
					      : X509_verify_cert_error_string(verified));
	return verified == X509_V_OK ? -EACCES : -EKEYREJECTED;
}

ssize_t tls_read(struct tls_conn *c, void *ret_data, size_t max)
{
	char *to = ret_data;
	size_t len = 0;
	bool sends;

	while (len < max || SSL_has_pending(c->ssl)) {
		int room = (int)MIN(max + TLS_AHEAD - len, (size_t)INT_MAX), r;

		ERR_clear_error();
		errno = 0;
		r = SSL_read(c->ssl, to + len, room);
		if (r <= 0 && len)
			break;
		if (r <= 0) {
			r = ssl_errno(c, r, &sends);
			return r == -ECONNRESET ? 0 : r;
		}
		len += (size_t)r;
		/* A short record usually ends the input. Otherwise epoll reports the rest. */
		if (r < SSL3_RT_MAX_PLAIN_LENGTH && len < TLS_AHEAD && !SSL_has_pending(c->ssl))
			break;
	}
	return (ssize_t)len;
}

static ssize_t write_piece(struct tls_conn *c, const void *data, size_t len)
{
	const char *from = data;
	size_t done = 0;
	bool sends;

	while (done < len) {
		int r;

		ERR_clear_error();
		errno = 0;
		r = SSL_write(c->ssl, from + done, (int)MIN(len - done, (size_t)INT_MAX));
		if (r <= 0 && done)
			break;
		if (r <= 0)
			return ssl_errno(c, r, &sends);
		done += (size_t)r;
	}
	return (ssize_t)done;
}

ssize_t tls_write(struct tls_conn *c, const struct iovec *iov, int cnt)
{
	size_t done = 0;

	for (int i = 0; i < cnt; i++) {
		ssize_t r = write_piece(c, iov[i].iov_base, iov[i].iov_len);

		if (r < 0 && !done)
			return r;
		done += (size_t)MAX(r, 0);
		if (r != (ssize_t)iov[i].iov_len)
			break;
	}
	errno = 0;
	/* Accepted bytes must be reported. They stay buffered, so the next call gets the error. */
	if (BIO_flush(SSL_get_wbio(c->ssl)) <= 0 && !BIO_should_retry(SSL_get_wbio(c->ssl)) &&
	    !done)
		return errno ? -errno : -ECONNRESET;
	return (ssize_t)done;
}

size_t tls_unsent(const struct tls_conn *c)
{
	return BIO_wpending(SSL_get_wbio(c->ssl));
}
