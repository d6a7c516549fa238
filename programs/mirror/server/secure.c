#include "programs/mirror/server/secure.h"

#include "lib/io/bundle.h"
#include "lib/net/tls_client.h"
#include "programs/mirror/server/secret.h"

#include <errno.h>
#include <openssl/err.h>

#define RELOAD_MS 1000

static const char *last_reason(void)
{
	return ERR_reason_error_string(ERR_peek_error()) ?: "unknown error";
}

/* Without this callback, OpenSSL would prompt on the terminal. */
static int give_password(char *out, int cap, int is_writing, void *arg)
{
	const struct buf *password = arg;

	if (!password || !password->len || password->len > (size_t)cap)
		return -1;
	memcpy(out, password->data, password->len);
	return (int)password->len;
}

static int load_identity(SSL_CTX *ctx, const struct link_settings *s, char ret_why[SENTENCE_MAX])
{
	struct buf password = { 0 };
	char path[SETTING_TEXT_LEN];
	int r = secret_check_file(s, LINK_SSL_CERTIFICATE, ret_why)
			?: secret_check_file(s, LINK_SSL_KEY, ret_why);

	if (!r && s->text[LINK_SSL_KEY_PASSWORD_FILE].len)
		r = secret_read(s, LINK_SSL_KEY_PASSWORD_FILE, &password, ret_why);
	SSL_CTX_set_default_passwd_cb(ctx, give_password);
	SSL_CTX_set_default_passwd_cb_userdata(ctx, &password);
	if (!r && SSL_CTX_use_certificate_chain_file(
			  ctx, secret_setting(s, LINK_SSL_CERTIFICATE, path)) != 1)
		r = sentence_refuse(ret_why,
				    "cannot load a PEM certificate (%s); check "
				    "ssl.certificate.location",
				    last_reason());
	if (!r && (SSL_CTX_use_PrivateKey_file(ctx, secret_setting(s, LINK_SSL_KEY, path),
					       SSL_FILETYPE_PEM) != 1 ||
		   SSL_CTX_check_private_key(ctx) != 1))
		r = sentence_refuse(ret_why,
				    "cannot load the certificate's PEM key (%s); check "
				    "ssl.key.location and ssl.key.password.file",
				    last_reason());
	SSL_CTX_set_default_passwd_cb_userdata(ctx, NULL);
	buf_erase(&password);
	return r;
}

void secure_trust_system(SSL_CTX *ctx)
{
	const char *file = bundle_ca_file();

	if (!file || SSL_CTX_load_verify_file(ctx, file) != 1)
		SSL_CTX_set_default_verify_paths(ctx);
}

static int configure(SSL_CTX *ctx, const struct link_settings *s, char ret_why[SENTENCE_MAX])
{
	char path[SETTING_TEXT_LEN];

	tls_client_configure(ctx);
	if (!s->text[LINK_SSL_CA].len)
		secure_trust_system(ctx);
	else if (secret_check_file(s, LINK_SSL_CA, ret_why))
		return -EINVAL;
	else if (SSL_CTX_load_verify_file(ctx, secret_setting(s, LINK_SSL_CA, path)) != 1)
		return sentence_refuse(ret_why,
				       "cannot load PEM certificates (%s); check ssl.ca.location",
				       last_reason());
	return s->text[LINK_SSL_CERTIFICATE].len ? load_identity(ctx, s, ret_why) : 0;
}

SSL *secure_new(struct secure_context *c, const struct link_settings *s, int64_t now_ms,
		const char *host, int fd, char ret_why[SENTENCE_MAX])
{
	SSL *ssl;

	ERR_clear_error();
	sentence_refuse(ret_why, "cannot set up TLS");
	if (!c->ctx || now_ms - c->loaded_ms >= RELOAD_MS) {
		SSL_CTX_free(c->ctx);
		c->ctx = SSL_CTX_new(TLS_client_method());
		c->loaded_ms = now_ms;
		if (c->ctx && configure(c->ctx, s, ret_why)) {
			SSL_CTX_free(c->ctx);
			c->ctx = NULL;
		}
	}
	ssl = c->ctx ? SSL_new(c->ctx) : NULL;
	if (ssl && SSL_set_fd(ssl, fd) == 1 &&
	    tls_client_set_host(ssl, host, s->num[LINK_SSL_IDENTIFICATION]))
		return ssl;
	SSL_free(ssl);
	return NULL;
}

static bool is_about_our_certificate(int reason)
{
	return reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED ||
	       reason == SSL_R_TLSV1_ALERT_UNKNOWN_CA ||
	       reason == SSL_R_TLSV1_ALERT_DECRYPT_ERROR ||
	       (reason >= SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE &&
		reason <= SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN);
}

static int explain(SSL *ssl, int result, char ret_why[SENTENCE_MAX])
{
	int error = SSL_get_error(ssl, result);
	long verdict = SSL_get_verify_result(ssl);

	if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
		return -EAGAIN;
	if (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH)
		return sentence_refuse(
			ret_why, "its certificate is for another host name; check the address "
				 "and ssl.endpoint.identification.algorithm");
	if (verdict != X509_V_OK)
		return sentence_refuse(ret_why,
				       "cannot verify its certificate (%s); check ssl.ca.location",
				       X509_verify_cert_error_string(verdict));
	if (error != SSL_ERROR_SSL)
		return -EPIPE;
	if (is_about_our_certificate(ERR_GET_REASON(ERR_peek_error())))
		return sentence_refuse(ret_why,
				       "it rejected the TLS handshake (%s); check "
				       "ssl.certificate.location",
				       last_reason());
	return sentence_refuse(ret_why, "TLS failed (%s); check security.protocol and the port",
			       last_reason());
}

int secure_handshake(SSL *ssl, char ret_why[SENTENCE_MAX])
{
	int r;

	ERR_clear_error();
	r = SSL_connect(ssl);
	r = r == 1 ? 0 : explain(ssl, r, ret_why);
	if (r != -EPIPE)
		return r;
	return sentence_refuse(ret_why, "it closed the connection during the TLS handshake, so it "
					"may not use TLS; check security.protocol and the port");
}

ssize_t secure_read(SSL *ssl, void *data, size_t len, char ret_why[SENTENCE_MAX])
{
	ERR_clear_error();
	return SSL_read_ex(ssl, data, len, &len) ? (ssize_t)len : explain(ssl, 0, ret_why);
}

ssize_t secure_write(SSL *ssl, const void *data, size_t len, char ret_why[SENTENCE_MAX])
{
	ERR_clear_error();
	return SSL_write_ex(ssl, data, len, &len) ? (ssize_t)len : explain(ssl, 0, ret_why);
}
