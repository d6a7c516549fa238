#include "lib/base/duration.h"

#include <errno.h>
#include <string.h>

#define DIGITS "0123456789"
#define TEXT_LEN_MAX 63U
#define FRACTION_DIGITS_MAX 9U

static const struct {
	const char *name;
	int64_t ms;
} units[] = { { "ms", 1 },	{ "s", 1000 },	   { "m", 60000 },
	      { "h", 3600000 }, { "d", 86400000 }, { "w", 604800000 } };

/* Saturates above DURATION_MAX_MS. */
static int64_t number_of(const char *digits, size_t len)
{
	int64_t n = 0;

	for (size_t i = 0; i < len && n <= DURATION_MAX_MS; i++)
		n = n * 10 + (digits[i] - '0');
	return n;
}

/* Consumes one number with its unit. */
static int parse_term(const char **text, int64_t *ret_ms)
{
	const char *whole = *text, *point = whole + strspn(whole, DIGITS);
	size_t fraction_len = *point == '.' ? strspn(point + 1, DIGITS) : 0;
	const char *unit = fraction_len ? point + 1 + fraction_len : point;
	int64_t n = number_of(whole, (size_t)(point - whole)), scale = 1;

	if (point == whole || fraction_len > FRACTION_DIGITS_MAX)
		return -EINVAL;
	for (size_t i = 0; i < fraction_len; i++)
		scale *= 10;
	for (size_t i = 0; i < sizeof(units) / sizeof(*units); i++) {
		int64_t ms = units[i].ms;

		if (strncmp(unit, units[i].name, strlen(units[i].name)) != 0)
			continue;
		if (n > DURATION_MAX_MS / ms)
			return -ERANGE;
		*text = unit + strlen(units[i].name);
		*ret_ms = n * ms + (number_of(point + 1, fraction_len) * ms + scale - 1) / scale;
		return 0;
	}
	return -EINVAL;
}

int duration_parse(const char *text, int64_t *ret_ms)
{
	int64_t total = 0;

	do {
		int64_t ms;
		int r = parse_term(&text, &ms);

		if (r)
			return r;
		total += ms;
		if (total > DURATION_MAX_MS)
			return -ERANGE;
	} while (*text);
	*ret_ms = total;
	return 0;
}

int duration_parse_in(const char *text, size_t len, int64_t unit_ms, int64_t *ret_ms)
{
	char copy[TEXT_LEN_MAX + 1] = "";

	if (!len || len > TEXT_LEN_MAX || memchr(text, 0, len))
		return -EINVAL;
	memcpy(copy, text, len);
	if (!unit_ms || strspn(copy, DIGITS) < len)
		return duration_parse(copy, ret_ms);
	if (number_of(copy, len) > DURATION_MAX_MS / unit_ms)
		return -ERANGE;
	*ret_ms = number_of(copy, len) * unit_ms;
	return 0;
}
