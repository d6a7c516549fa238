/*
 * Reads JSON (RFC 8259, strictly) where it stands. Nothing is copied and no number is computed, so
 * values can be handed on byte for byte.
 *
 *	scan_init(&s, text, len);
 *	if (scan_open(&s, '{'))
 *		while (scan_member(&s, &name))
 *			scan_value(&s, &value);
 *	if (scan_end(&s)) ...
 *
 * The first fault sticks (s->why says what it is): everything behind it gives false, so that a
 * caller asks once, at the end. UTF-8 is checked, and that escaped surrogates come in pairs.
 */
#ifndef TOPICFS_CLIENT_SCAN_H
#define TOPICFS_CLIENT_SCAN_H

#include "base/buf.h"

#include <stdbool.h>
#include <stddef.h>

/* Objects and arrays within each other. A record of the mount's json format has 128, and one of
 * them is the line. */
#define SCAN_DEPTH_MAX 127

enum scan_type { SCAN_NULL, SCAN_BOOL, SCAN_NUMBER, SCAN_STRING, SCAN_OBJECT, SCAN_ARRAY };

struct scan_value {
	enum scan_type type;
	const char *text; /* borrowed, as it is written; of a string without its quotes */
	size_t len;
	bool has_escape;  /* of a string */
	bool has_newline; /* of an object or array, between its words */
};

struct scan {
	const char *pos, *end; /* borrowed */
	const char *why;       /* NULL: no fault yet */
	bool is_first;	       /* an object or array was opened, and nothing of it read */
	bool saw_newline;
};

void scan_init(struct scan *s, const void *text, size_t len);
/* The next value, whole, whatever it holds. */
bool scan_value(struct scan *s, struct scan_value *ret);
/* Enters the next value, which has to begin with this bracket. */
bool scan_open(struct scan *s, char bracket);
/* The name of the next member of an object; its value has to be read then. False at its end. */
bool scan_member(struct scan *s, struct scan_value *ret_name);
/* Whether an array has one more element, which has to be read then. */
bool scan_element(struct scan *s);
/* Whether all of the text was one value, and sound. */
bool scan_end(struct scan *s);
/* The first character of the next value, 0 at the end. */
char scan_peek(struct scan *s);
/* Lets a caller report what only it can see. Returns false. */
bool scan_fail(struct scan *s, const char *why);

/* What a string means: its bytes without escapes are appended. */
void scan_decode(const struct scan_value *string, struct buf *out);
/* Whether a string means this word. */
bool scan_is(const struct scan_value *string, const char *word);
/* A whole number from 0 to max. */
bool scan_uint(const struct scan_value *number, uint64_t max, uint64_t *ret);

#endif
