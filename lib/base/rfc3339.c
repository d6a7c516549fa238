#include "lib/base/rfc3339.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The first millisecond of the year 0, and the last one of 9999. */
#define MIN_MS (-62167219200000LL)
#define MAX_MS 253402300799999LL
/* "2026-02-02T10:30:00" */
#define SECONDS_LEN 19
#define DATE_LEN 10
#define MINUTES_LEN 16
/* Long enough for any realistic number of fractional digits. */
#define TEXT_MAX 80

void rfc3339_encode(int64_t ms, char ret_text[RFC3339_LEN + 1])
{
	const int64_t since_min_ms = MAX(MIN_MS, MIN(MAX_MS, ms)) - MIN_MS;
	const time_t seconds = since_min_ms / 1000 + MIN_MS / 1000;
	char text[TEXT_MAX];
	struct tm tm;

	gmtime_r(&seconds, &tm);
	snprintf(text, sizeof(text), "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", tm.tm_year + 1900,
		 tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec,
		 (int)(since_min_ms % 1000));
	memcpy(ret_text, text, RFC3339_LEN + 1);
}

/* Skips a fraction of a second, if there is one. Returns the rest of the text. */
static const char *take_fraction(const char *p, int *ret_ms)
{
	size_t cnt = *p == '.' || *p == ',' ? strspn(p + 1, "0123456789") : 0;

	*ret_ms = 0;
	for (size_t i = 1; i <= 3; i++)
		*ret_ms = *ret_ms * 10 + (i <= cnt ? p[i] - '0' : 0);
	return cnt ? p + 1 + cnt : p;
}

int rfc3339_decode(const char *text, size_t len, int64_t *ret_ms)
{
	char copy[TEXT_MAX + 1] = "", canonical[RFC3339_LEN + 1];
	struct tm tm = { 0 }, zone = { 0 };
	int64_t minute_ms;
	int second, ms;
	const char *p;

	if (len <= SECONDS_LEN || len > TEXT_MAX || !memchr("Tt ", text[DATE_LEN], 3))
		return -EINVAL;
	memcpy(copy, text, len);
	copy[DATE_LEN] = 'T';
	if (copy[len - 1] == 'z')
		copy[len - 1] = 'Z';
	p = strptime(copy, "%Y-%m-%dT%H:%M:%S", &tm);
	if (p != copy + SECONDS_LEN || tm.tm_sec > 60)
		return -EINVAL;
	p = strptime(take_fraction(p, &ms), "%z", &zone);
	if (p != copy + len || labs(zone.tm_gmtoff) >= 24 * 3600L)
		return -EINVAL;
	second = tm.tm_sec;
	tm.tm_sec = 0;
	minute_ms = timegm(&tm) * 1000;
	/* timegm() would take 31 February for a day in March. */
	rfc3339_encode(minute_ms, canonical);
	if (memcmp(canonical, copy, MINUTES_LEN) != 0)
		return -EINVAL;
	*ret_ms = minute_ms + (second - zone.tm_gmtoff) * 1000 + (second == 60 ? 0 : ms);
	return 0;
}
