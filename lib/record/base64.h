/* Base64 (RFC 4648), with libcrypto. */
#ifndef TOPICFS_RECORD_BASE64_H
#define TOPICFS_RECORD_BASE64_H

#include "lib/base/buf.h"

/* Kafka writes an ID of 16 bytes in base64url, without padding. */
#define BASE64_ID_LEN 22U

/* Appends the encoding, with padding. */
void base64_put(struct buf *out, const void *data, size_t len);
/* Appends the decoded bytes. Returns false unless base64_put() would write exactly this text. A
 * lack of memory is reported only in `out`. */
MUST_CHECK bool base64_get(struct buf *out, const void *text, size_t len);
void base64_put_id(const uint8_t id[16], char ret[BASE64_ID_LEN + 1]);
/* Returns false unless base64_put_id() would write exactly this text. */
MUST_CHECK bool base64_get_id(const char *text, size_t len, uint8_t ret[16]);

#endif
