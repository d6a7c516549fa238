/*
 * Translates an ECMA-262 regular expression, as used by JSON Schema, to PCRE2's syntax.
 *
 * Only constructs that PCRE2 rejects or interprets differently are rewritten. PCRE2's extensions,
 * such as \A, (?i) and [[:alpha:]], pass through, because stored schemas can contain them.
 */
#ifndef TOPICFS_BASE_PATTERN_ECMA_H
#define TOPICFS_BASE_PATTERN_ECMA_H

#include "lib/base/buf.h"

/*
 * Appends the translation of a UTF-8 pattern. An invalid pattern stays invalid.
 *
 * With the flag (?i), PCRE2 looks at every character of a range while it compiles. The result is an
 * upper bound on their number, in units of 65,536.
 */
size_t pattern_ecma_translate(const char *text, size_t len, struct buf *out);

#endif
