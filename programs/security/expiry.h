/* Reads the expiry times in a PEM text, with GnuTLS. */
#ifndef TOPICFS_GATEWAY_SECURITY_EXPIRY_H
#define TOPICFS_GATEWAY_SECURITY_EXPIRY_H

#include "lib/base/cert_list.h"

/* Replaces the list with the certificates in the contents of the file at `path`. It is empty if the
 * file is invalid or has more than CERT_LIST_FILE_MAX. */
void expiry_read(const struct buf *pem, const char *path, bool is_authority, struct cert_list *ret);

#endif
