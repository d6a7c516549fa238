/*
 * Reads JSON text (RFC 8259) in place, without building anything. It accepts only strict UTF-8
 * without unpaired surrogates. It copies nothing and does not convert numbers, so values can be
 * forwarded byte for byte. The libraries that are maintained either round numbers or build a tree,
 * which can take 12 times the memory of a request. This is therefore the only JSON grammar in
 * topicfs: json.h and json_tree.h are built on it.
 *
 * json_scan() checks a whole text. The jsonl format uses it to decide whether a value can be
 * embedded in a line, so it accepts only what JSON parsers agree on.
 *
 * `struct scan` steps through a text with the same grammar, and allows repeated names:
 *
 *	scan_init(&s, text, len);
 *	if (scan_open(&s, '{'))
 *		while (scan_member(&s, &name))
 *			scan_value(&s, &value);
 *	if (scan_end(&s)) ...
 *
 * Errors are sticky: s->why keeps the first one and all later calls return false, so a caller needs
 * to check only at the end.
 */
#ifndef TOPICFS_RECORD_JSON_SCAN_H
#define TOPICFS_RECORD_JSON_SCAN_H

#include "lib/base/buf.h"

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

/* Maximum nesting of objects and arrays. The mount's json format allows 128 levels, and the line
 * itself uses one. */
#define SCAN_DEPTH_MAX 127

enum scan_type { SCAN_NULL, SCAN_BOOL, SCAN_NUMBER, SCAN_STRING, SCAN_OBJECT, SCAN_ARRAY };

struct scan_value {
	enum scan_type type;
	const char *text; /* borrowed source text; for a string, without the quotes */
	size_t len;
	bool has_escape;  /* strings only */
	bool has_newline; /* a CR or an LF between the tokens of an object or array */
};

struct scan {
	const char *pos, *end; /* borrowed */
	const char *why;       /* the first error, or NULL */
	const char *error_at;  /* the token in which that error is */
	bool is_cut;	       /* the error is that the text ends too early */
	bool is_lenient;       /* form feeds and vertical tabs may separate the steps */
	bool is_first;	       /* just after an opening bracket */
};

void scan_init(struct scan *s, const void *text, size_t len);
/* Reads the next value, including everything nested in it. */
bool scan_value(struct scan *s, struct scan_value *ret);
/* Enters the next value, which must start with this bracket. */
bool scan_open(struct scan *s, char bracket);
/* Reads the next field name of an object. The caller must then read the value. Returns false at the
 * end of the object. */
bool scan_member(struct scan *s, struct scan_value *ret_name);
/* Skips fields up to the next one with this name. The caller must then read its value. */
bool scan_find(struct scan *s, const char *name);
/* Reads an object whose fields have these cnt names, and fails with `if_unknown` for any other. A
 * missing field has the type SCAN_NULL. */
bool scan_fields(struct scan *s, const char *const *names, size_t cnt, const char *if_unknown,
		 struct scan_value *ret);
/* Reads a string, whose bytes replace the contents of `out`. Fails with `if_not` for another type.
 */
bool scan_text(struct scan *s, const char *if_not, struct buf *out);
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
/* Whether the text is exactly one number. */
bool scan_is_number(const char *text, size_t len);
/* Parses an integer from 0 to max. */
bool scan_uint(const struct scan_value *number, uint64_t max, uint64_t *ret);

#endif
