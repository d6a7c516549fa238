/*
 * The time of a record as people and programs write it into JSON: a number, or text.
 *
 *   1770028200123                    milliseconds since 1970; also in quotes
 *   "2026-02-02T10:30:00.123+01:00"  RFC 3339; a comma before the fraction and +0100 are taken too
 *
 * What has no zone, no time of day or a fraction of a millisecond is refused, and the sentence says
 * which of these it is: a guess would move the record by hours.
 *
 * A number may be in another unit than its writer thinks. json_time_unit() knows those that are so
 * by their size:
 *
 *   below 10^9            milliseconds: 0, and what a test counts up
 *   10^9 to 10^10         seconds, of 2001 to 2286 (milliseconds: 12 January to 26 April 1970)
 *   10^10 to 10^15        milliseconds, up to the year 33658
 *   10^15 to 10^17        microseconds, from 2001 on
 *   from 10^17            nanoseconds, from 1973 on
 */
#ifndef TOPICFS_STORE_JSON_TIME_H
#define TOPICFS_STORE_JSON_TIME_H

#include "base/assert.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define JSON_TIME_WHY_LEN 160

/* 0; or -EINVAL with what is wrong, to be put behind the text. *ret_is_number: no text had a say in
 * what unit it is. */
MUST_CHECK int json_time_get(const void *text, size_t len, int64_t *ret_ms, bool *ret_is_number,
			     char ret_why[JSON_TIME_WHY_LEN]);

/* "seconds", "microseconds" or "nanoseconds"; NULL for what may be milliseconds. */
const char *json_time_unit(int64_t number);

#endif
