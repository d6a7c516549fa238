/*
 * Checks JSON text in one pass, without building anything. The jsonl format uses it to decide
 * whether a value can be embedded in a line, so it accepts only what JSON parsers agree on.
 */
#ifndef TOPICFS_RECORD_JSON_SCAN_H
#define TOPICFS_RECORD_JSON_SCAN_H

#include "base/buf.h"

struct json_scanned {
	const uint8_t *text; /* the value, without a byte-order mark or surrounding whitespace */
	size_t len;
	bool has_line_break; /* it contains a CR or an LF, which can only be whitespace */
};

/*
 * Returns true if the text is one JSON value (RFC 8259) in strict UTF-8, with no unpaired
 * surrogate, no object that repeats a name, and at most depth_max levels of nesting. Names are
 * compared by a 64-bit hash. `scratch` can be reused between calls. If it cannot grow, the result
 * is false and its error is set.
 */
MUST_CHECK bool json_scan(const void *text, size_t len, unsigned depth_max, struct buf *scratch,
			  struct json_scanned *ret);

#endif
