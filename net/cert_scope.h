/*
 * The X.509 extension that restricts a client-only mount. Its value is a UTF8String with the text
 * of base/id_scope.h. It is critical, so a broker that does not know it rejects the certificate.
 */
#ifndef TOPICFS_NET_CERT_SCOPE_H
#define TOPICFS_NET_CERT_SCOPE_H

#include "base/id_scope.h"

#include <openssl/x509.h>

/* Derived from a UUID (ITU-T X.667), which needs no registration. */
#define CERT_SCOPE_OID "2.25.336544947029044499816534117794943404375"

MUST_CHECK bool cert_scope_put(X509 *cert, const struct id_scope *scope);
/* Fails with -ENOENT if the certificate is unrestricted. Any other error makes it unusable. */
MUST_CHECK int cert_scope_get(const X509 *cert, struct id_scope *ret);
/* A verification callback that accepts this extension in the peer's own certificate. */
int cert_scope_verify(int is_ok, X509_STORE_CTX *ctx);

#endif
