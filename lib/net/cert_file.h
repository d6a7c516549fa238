/* Reads the expiry times in a PEM file, with OpenSSL. */
#ifndef TOPICFS_NET_CERT_FILE_H
#define TOPICFS_NET_CERT_FILE_H

#include "lib/base/cert_list.h"

/* Adds the file's certificates to the list. It adds none if the path is not a readable regular
 * file, or if the file has more than CERT_LIST_FILE_MAX. */
void cert_file_list(const char *path, bool is_authority, struct cert_list *list);
/* The same for the contents of that file. */
void cert_text_list(const struct buf *pem, const char *path, bool is_authority,
		    struct cert_list *list);

#endif
