/* Reads a token file, a certificate or a key. */
#ifndef TOPICFS_CLIENT_SECRET_FILE_H
#define TOPICFS_CLIENT_SECRET_FILE_H

#include "lib/base/buf.h"

/* Appends the contents to ret. Returns 0 or a negative errno, which is -EFBIG above 16 MiB. */
MUST_CHECK int secret_file_read(const char *path, struct buf *ret);

#endif
