/*
 * References of schemas (RFC 3986): which text does "item.json#/name" mean, seen from
 * "http://example.com/order.json"?
 */
#ifndef TOPICFS_SCHEMA_URI_H
#define TOPICFS_SCHEMA_URI_H

#include "base/buf.h"

/* Appends the absolute form of ref, without its fragment and without a NUL. base: an absolute one,
 * or what stands in its place ("" for a schema without "$id"). */
void uri_resolve(const char *base, size_t base_len, const char *ref, size_t ref_len,
		 struct buf *out);
/* Where the '#' stands, or len. */
size_t uri_fragment(const char *ref, size_t len);
/* Appends what the bytes mean: %41 is A. What is no such thing stays. */
void uri_decode(const char *text, size_t len, struct buf *out);

#endif
