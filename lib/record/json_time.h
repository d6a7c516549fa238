/*
 * Parses a record timestamp in JSON, given as a number or as text.
 *
 *   1770028200123                    milliseconds since 1970, optionally quoted
 *   "2026-02-02T10:30:00.123+01:00"  RFC 3339; a decimal comma and +0100 are also accepted
 *
 * Text without a time zone or a time of day is rejected, because a guess could be wrong by hours. A
 * number with a fraction is rejected too. The error message names the problem.
 *
 * Producers sometimes send a number in the wrong unit. json_time_unit() infers the unit from the
 * magnitude:
 *
 *   below 10^9            milliseconds: 0, and small counters in tests
 *   10^9 to 10^10         seconds, 2001 to 2286 (as milliseconds: 12 January to 26 April 1970)
 *   10^10 to 10^15        milliseconds, up to the year 33658
 *   10^15 to 10^17        microseconds, from 2001
 *   from 10^17            nanoseconds, from 1973
 */
#ifndef TOPICFS_STORE_JSON_TIME_H
#define TOPICFS_STORE_JSON_TIME_H

#include "lib/base/assert.h"

#include <stddef.h>
#include <stdint.h>

#define JSON_TIME_WHY_LEN 160

/* Returns 0, or -EINVAL with a reason that the caller prints after the text. *ret_is_number is true
 * if the input was a number rather than a date, so that its unit is uncertain. */
MUST_CHECK int json_time_get(const void *text, size_t len, int64_t *ret_ms, bool *ret_is_number,
			     char ret_why[JSON_TIME_WHY_LEN]);

/* Returns "seconds", "microseconds" or "nanoseconds", or NULL if milliseconds are plausible. */
const char *json_time_unit(int64_t number);

#endif
