/*
 * Resolves URI references in schemas (RFC 3986), such as "item.json#/name" against the base
 * "http://example.com/order.json".
 */
#ifndef TOPICFS_SCHEMA_JSON_URI_H
#define TOPICFS_SCHEMA_JSON_URI_H

#include "lib/base/buf.h"

/* Appends the absolute form of ref, without its fragment and without a NUL. `base` is an absolute
 * URI, or "" for a schema without "$id". */
void uri_resolve(const char *base, size_t base_len, const char *ref, size_t ref_len,
		 struct buf *out);
/* Returns the position of the '#', or len if there is none. */
size_t uri_fragment(const char *ref, size_t len);
/* Appends the percent-decoded text: %41 becomes A. Invalid escapes are copied unchanged. */
void uri_decode(const char *text, size_t len, struct buf *out);

#endif
