/*
 * A strict JSON scanner (RFC 8259) that works in place. It copies nothing and does not convert
 * numbers, so values can be forwarded byte for byte.
 *
 *	scan_init(&s, text, len);
 *	if (scan_open(&s, '{'))
 *		while (scan_member(&s, &name))
 *			scan_value(&s, &value);
 *	if (scan_end(&s)) ...
 *
 * Errors are sticky: s->why keeps the first one and all later calls return false, so a caller needs
 * to check only at the end. The scanner validates UTF-8 and rejects unpaired surrogate escapes.
 */
#ifndef TOPICFS_CLIENT_SCAN_H
#define TOPICFS_CLIENT_SCAN_H

#include "base/buf.h"

#include <stdbool.h>
#include <stddef.h>

/* Maximum nesting of objects and arrays. The mount's json format allows 128 levels, and the line
 * itself uses one. */
#define SCAN_DEPTH_MAX 127

enum scan_type { SCAN_NULL, SCAN_BOOL, SCAN_NUMBER, SCAN_STRING, SCAN_OBJECT, SCAN_ARRAY };

struct scan_value {
	enum scan_type type;
	const char *text; /* borrowed source text; for a string, without the quotes */
	size_t len;
	bool has_escape;  /* strings only */
	bool has_newline; /* between the tokens of an object or array */
};

struct scan {
	const char *pos, *end; /* borrowed */
	const char *why;       /* the first error, or NULL */
	bool is_first;	       /* just after an opening bracket */
	bool saw_newline;
};

void scan_init(struct scan *s, const void *text, size_t len);
/* Reads the next value, including everything nested in it. */
bool scan_value(struct scan *s, struct scan_value *ret);
/* Enters the next value, which must start with this bracket. */
bool scan_open(struct scan *s, char bracket);
/* Reads the next field name of an object. The caller must then read the value. Returns false at the
 * end of the object. */
bool scan_member(struct scan *s, struct scan_value *ret_name);
/* Whether an array has another element. If so, the caller must read it. */
bool scan_element(struct scan *s);
/* Whether the whole text was exactly one valid value. */
bool scan_end(struct scan *s);
/* Returns the first character of the next token, or 0 at the end. */
char scan_peek(struct scan *s);
/* Records an error that the caller found. Returns false. */
bool scan_fail(struct scan *s, const char *why);

/* Appends the bytes of a string, with escapes decoded. */
void scan_decode(const struct scan_value *string, struct buf *out);
/* Whether the value is a string that equals word after decoding. */
bool scan_is(const struct scan_value *string, const char *word);
/* Parses an integer from 0 to max. */
bool scan_uint(const struct scan_value *number, uint64_t max, uint64_t *ret);

#endif
