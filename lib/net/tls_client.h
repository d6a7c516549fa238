/* The client's side of TLS with a server that is not a broker: a gateway, or a link's source. */
#ifndef TOPICFS_NET_TLS_CLIENT_H
#define TOPICFS_NET_TLS_CLIENT_H

#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

/* Prepares a context for non-blocking sockets, and makes it verify the server. */
static inline void tls_client_configure(SSL_CTX *ctx)
{
	SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
	/* Frames have lengths, so a truncation is noticed without close_notify. */
	SSL_CTX_set_options(ctx, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	/* One system call reads several TLS records. */
	SSL_CTX_set_read_ahead(ctx, 1);
	SSL_CTX_set_default_read_buffer_len(ctx, (size_t)128 * 1024);
	/* As in curl and Java, an intermediate certificate can be the trust anchor. */
	X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), X509_V_FLAG_PARTIAL_CHAIN);
}

/* Names the server by a host name or an IP address. With `verifies`, its certificate must match. */
static inline bool tls_client_set_host(SSL *ssl, const char *host, bool verifies)
{
	ASN1_OCTET_STRING *ip = a2i_IPADDRESS(host);
	bool is_ip = ip;
	char name[256];
	size_t len = strlen(host);

	ASN1_OCTET_STRING_free(ip);
	SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
	if (is_ip)
		return !verifies || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1;
	/* The final dot of a host name concerns only DNS. */
	len -= len && host[len - 1] == '.';
	return snprintf(name, sizeof(name), "%.*s", (int)len, host) < (int)sizeof(name) &&
	       SSL_set_tlsext_host_name(ssl, name) == 1 &&
	       (!verifies || SSL_set1_host(ssl, name) == 1);
}

#endif
