/*
 * The X.509 extension that restricts a client-only mount. Its value is a UTF8String with the text
 * of lib/base/id_scope.h. It is critical, so a broker that does not know it rejects the
 * certificate.
 *
 * A certificate for a gateway or a client has a fixed comment instead, which bars it from mounts.
 * It cannot have the extension, because many TLS libraries fail to parse an OID this large.
 */
#ifndef TOPICFS_NET_CERT_SCOPE_H
#define TOPICFS_NET_CERT_SCOPE_H

#include "lib/base/id_scope.h"

#include <openssl/x509.h>

/* Derived from a UUID (ITU-T X.667), which needs no registration. */
#define CERT_SCOPE_OID "2.25.336544947029044499816534117794943404375"

#define CERT_NO_MOUNT_REMEDY "was issued without --uids; issue it with --uids LIST or --uids all"

/* A scope without uids adds no restriction. NULL bars the certificate from mounts. */
MUST_CHECK bool cert_scope_put(X509 *cert, const struct id_scope *scope);
bool cert_scope_bars_mounts(const X509 *cert);
/* Fails with -ENOENT if the certificate is unrestricted. Any other error makes it unusable. */
MUST_CHECK int cert_scope_get(const X509 *cert, struct id_scope *ret);
/* A verification callback that accepts this extension in the peer's own certificate. */
int cert_scope_verify(int is_ok, X509_STORE_CTX *ctx);

#endif
