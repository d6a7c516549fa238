/*
 * The Content-Encoding of request bodies. A gzip body is decompressed as it arrives, so handlers
 * see only plain bytes, and every limit on a body applies to its decompressed size.
 */
#ifndef TOPICFS_HTTP_ENCODING_H
#define TOPICFS_HTTP_ENCODING_H

#include "programs/http/request.h"

/* The encodings that are supported, for Accept-Encoding. */
#define ENCODINGS "gzip, identity"

struct decoder;

/* Applies one Content-Encoding header. *d is NULL at first, and stays NULL for a plain body. Fails
 * with 415 for an unsupported encoding. */
bool encoding_add(struct decoder **d, const char *header, struct refusal *r);
/* Appends the decoded bytes to body. Fails with 400 if they are corrupt, and with 413 if the body
 * would exceed HTTP_BODY_MAX before or after decoding. d may be NULL. */
bool encoding_decode(struct decoder *d, const char *data, size_t len, struct buf *body,
		     struct refusal *r);
/* Fails with 400 if the body ended in the middle of the compressed data. d may be NULL. */
bool encoding_end(const struct decoder *d, struct refusal *r);
void encoding_free(struct decoder *d);

#endif
