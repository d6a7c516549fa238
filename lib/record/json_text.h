/*
 * The pieces that JSON is made of: strings, numbers, base64 (RFC 4648). Records in JSON are json.h.
 *
 * Strings are on the path of every record that is read as JSON: clean spans are found and copied in
 * one pass, 16 bytes at a time. Escaped are the quote, the backslash and control characters, these
 * with their short forms (\n) where they have one; everything else stands as it is.
 */
#ifndef TOPICFS_STORE_JSON_TEXT_H
#define TOPICFS_STORE_JSON_TEXT_H

#include "lib/base/buf.h"

#include <stdint.h>

/* memcpy() for text that is usually too short to be worth a function call. */
static inline void json_text_copy(void *to, const void *from, size_t len)
{
	const uint8_t *in = from;
	uint8_t *out = to;

	if (len > 16) {
		memcpy(out, in, len);
	} else if (len >= 8) {
		le64_store(out, le64_load(in));
		le64_store(out + len - 8, le64_load(in + len - 8));
	} else if (len >= 4) {
		le32_store(out, le32_load(in));
		le32_store(out + len - 4, le32_load(in + len - 4));
	} else if (len) {
		out[0] = in[0];
		out[len / 2] = in[len / 2];
		out[len - 1] = in[len - 1];
	}
}

/* Appends bytes as a JSON string with its quotes. False, and out as it was, where they are not
 * strict UTF-8. (True after a failure to grow, which sticks in out.) */
MUST_CHECK bool json_text_put(struct buf *out, const void *data, size_t len);

/* The same for any bytes: each that is not UTF-8 becomes U+FFFD. */
void json_put_string(struct buf *out, const void *data, size_t len);

/* Appends a decimal number. */
void json_text_put_i64(struct buf *out, int64_t v);

/* Appends bytes as a JSON string of base64, with quotes and padding. */
void json_text_put_base64(struct buf *out, const void *data, size_t len);

#endif
