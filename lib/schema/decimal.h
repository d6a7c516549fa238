/*
 * Exact arithmetic on JSON numbers in their text form. Values such as 0.1, 1e400 and integers of
 * any length are compared without rounding.
 */
#ifndef TOPICFS_SCHEMA_DECIMAL_H
#define TOPICFS_SCHEMA_DECIMAL_H

#include "lib/base/assert.h"

#include <stddef.h>
#include <stdint.h>

/* The value is 0.DIGITS times 10 to the power of exp. DIGITS has no leading or trailing zeros. */
struct decimal {
	const char *digits; /* borrowed; may contain a decimal point */
	uint32_t cnt;	    /* number of digits; 0 for the number 0 */
	bool is_negative;
	int64_t exp;
};

/* Parses a number. The text must already have been validated by a JSON parser. */
void decimal_get(const char *text, size_t len, struct decimal *ret);
/* Returns a negative, zero or positive value, like strcmp(). */
int decimal_compare(const struct decimal *a, const struct decimal *b);
bool decimal_is_integer(const struct decimal *d);
/* Whether a is an integer multiple of b. b must satisfy decimal_is_divisor(). */
bool decimal_is_multiple(const struct decimal *a, const struct decimal *b);
/* Whether d is nonzero and has at most 18 significant digits. */
bool decimal_is_divisor(const struct decimal *d);
/* Equal numbers have equal hashes. */
uint64_t decimal_hash(const struct decimal *d);
/* Converts d to an integer. Fails with -ERANGE if it has a fraction or is out of range. */
MUST_CHECK int decimal_to_i64(const struct decimal *d, int64_t *ret);

#endif
