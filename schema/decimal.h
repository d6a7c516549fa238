/*
 * Numbers of JSON as they are written, compared without rounding: 0.1, 1e400 and integers of any
 * length mean what they say.
 */
#ifndef TOPICFS_SCHEMA_DECIMAL_H
#define TOPICFS_SCHEMA_DECIMAL_H

#include "base/assert.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* 0.DIGITS times 10 to the power of exp; neither the first digit nor the last is 0. */
struct decimal {
	const char *digits; /* borrowed; a point may stand among them */
	uint32_t cnt;	    /* of them; 0: the number is 0 */
	bool is_negative;
	int64_t exp;
};

/* Text: a number that a parser of JSON has let through. */
void decimal_get(const char *text, size_t len, struct decimal *ret);
/* Below, at or above 0, as a is to b. */
int decimal_compare(const struct decimal *a, const struct decimal *b);
bool decimal_is_integer(const struct decimal *d);
/* Whether a is a whole number of times b, which decimal_is_divisor(). */
bool decimal_is_multiple(const struct decimal *a, const struct decimal *b);
/* Not 0, and not more than 18 digits. */
bool decimal_is_divisor(const struct decimal *d);
/* Equal numbers have the same. */
uint64_t decimal_hash(const struct decimal *d);
/* The value of a whole number; -ERANGE where it does not fit. */
MUST_CHECK int decimal_to_i64(const struct decimal *d, int64_t *ret);

#endif
