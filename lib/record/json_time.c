#include "lib/record/json_time.h"

#include "lib/base/rfc3339.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SECONDS_MIN 1000000000LL
#define SECONDS_END 10000000000LL
#define MICROSECONDS_MIN 1000000000000000LL
#define NANOSECONDS_MIN 100000000000000000LL

const char *json_time_unit(int64_t number)
{
	if (number >= NANOSECONDS_MIN)
		return "nanoseconds";
	if (number >= MICROSECONDS_MIN)
		return "microseconds";
	return number >= SECONDS_MIN && number < SECONDS_END ? "seconds" : NULL;
}

static bool is_number(const char *text, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (!strchr("0123456789+-.eE", text[i]) || !text[i])
			return false;
	/* A date also starts with digits. */
	return len && !(len > 4 && text[4] == '-');
}

static int get_number(const char *text, size_t len, int64_t *ret_ms, char *why)
{
	int64_t ms = 0;

	for (size_t i = 0; i < len; i++) {
		int digit = text[i] - '0';

		if (digit < 0 || digit > 9) {
			snprintf(why, JSON_TIME_WHY_LEN,
				 "is not an integer number of milliseconds since 1970; multiply "
				 "fractional seconds by 1000 and round");
			return -EINVAL;
		}
		if (ms > (INT64_MAX - digit) / 10) {
			snprintf(why, JSON_TIME_WHY_LEN, "is too large");
			return -EINVAL;
		}
		ms = ms * 10 + digit;
	}
	*ret_ms = ms;
	return 0;
}

static int get_text(const char *text, size_t len, int64_t *ret_ms, char *why)
{
	if (rfc3339_decode(text, len, ret_ms))
		snprintf(
			why, JSON_TIME_WHY_LEN,
			"is neither a number of milliseconds nor an RFC 3339 time with seconds and "
			"a time zone, such as \"2026-02-02T10:30:00Z\"");
	else if (*ret_ms < 0)
		snprintf(why, JSON_TIME_WHY_LEN, "is before 1970");
	else
		return 0;
	return -EINVAL;
}

int json_time_get(const void *text, size_t len, int64_t *ret_ms, bool *ret_is_number,
		  char ret_why[JSON_TIME_WHY_LEN])
{
	*ret_is_number = is_number(text, len);
	return *ret_is_number ? get_number(text, len, ret_ms, ret_why)
			      : get_text(text, len, ret_ms, ret_why);
}
