#include "lib/schema/decimal.h"

#include <errno.h>
#include <stdckdint.h>

#define DIVISOR_DIGITS 18U
/* Larger than the number of digits in any possible text. */
#define EXP_MAX (1LL << 40)

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

/* Parses the exponent after the 'e' and clamps it to EXP_MAX. */
static int64_t get_exp(const char *p, const char *end)
{
	bool is_negative = p < end && *p == '-';
	int64_t exp = 0;

	p += p < end && (*p == '-' || *p == '+');
	for (; p < end && is_digit(*p); p++)
		exp = MIN(exp * 10 + (*p - '0'), EXP_MAX);
	return is_negative ? -exp : exp;
}

void decimal_get(const char *text, size_t len, struct decimal *ret)
{
	const char *end = text + len, *p = text;
	uint32_t zeros = 0; /* trailing zeros so far */
	struct decimal d = { .is_negative = len && *text == '-' };
	bool is_fraction = false; /* past the decimal point */

	for (p += d.is_negative; p < end && (is_digit(*p) || *p == '.'); p++) {
		if (*p == '.') {
			is_fraction = true;
			continue;
		}
		if (!d.digits && *p == '0') {
			d.exp -= is_fraction;
			continue;
		}
		if (!d.digits)
			d.digits = p;
		d.exp += !is_fraction;
		if (*p == '0') {
			zeros++;
			continue;
		}
		d.cnt += zeros + 1;
		zeros = 0;
	}
	if (!d.cnt)
		d = (struct decimal){ 0 };
	else if (p < end)
		d.exp += get_exp(p + 1, end);
	*ret = d;
}

/* Returns the digit at *p and advances *p, skipping a decimal point. */
static int next_digit(const char **p)
{
	if (**p == '.')
		++*p;
	return *(*p)++ - '0';
}

static int compare_magnitude(const struct decimal *a, const struct decimal *b)
{
	const char *p = a->digits, *q = b->digits;

	if (a->exp != b->exp)
		return a->exp < b->exp ? -1 : 1;
	for (uint32_t i = 0; i < MIN(a->cnt, b->cnt); i++) {
		int x = next_digit(&p), y = next_digit(&q);

		if (x != y)
			return x - y;
	}
	return (a->cnt > b->cnt) - (a->cnt < b->cnt);
}

int decimal_compare(const struct decimal *a, const struct decimal *b)
{
	int size;

	if (!a->cnt || !b->cnt || a->is_negative != b->is_negative)
		return (a->cnt ? 1 - 2 * a->is_negative : 0) -
		       (b->cnt ? 1 - 2 * b->is_negative : 0);
	size = compare_magnitude(a, b);
	return a->is_negative ? -size : size;
}

bool decimal_is_integer(const struct decimal *d)
{
	return !d->cnt || d->exp >= d->cnt;
}

bool decimal_is_divisor(const struct decimal *d)
{
	return d->cnt && d->cnt <= DIVISOR_DIGITS;
}

/* Returns the significant digits, read as an integer, modulo `by`. */
static uint64_t digits_modulo(const struct decimal *d, uint64_t by)
{
	const char *p = d->digits;
	unsigned __int128 rest = 0;

	for (uint32_t i = 0; i < d->cnt; i++)
		rest = (rest * 10 + (unsigned)next_digit(&p)) % by;
	return (uint64_t)rest;
}

bool decimal_is_multiple(const struct decimal *a, const struct decimal *b)
{
	int64_t shift = (a->exp - a->cnt) - (b->exp - b->cnt);
	uint64_t by = digits_modulo(b, UINT64_MAX);
	unsigned __int128 rest, power;

	PRE(decimal_is_divisor(b) && by);
	if (!a->cnt)
		return true;
	power = 10 % by;
	/* The digits of `a` would have to end in 0, but trailing zeros have been stripped. */
	if (shift < 0)
		return false;
	rest = digits_modulo(a, by);
	for (; shift; shift /= 2) {
		if (shift % 2)
			rest = rest * power % by;
		power = power * power % by;
	}
	return !rest;
}

uint64_t decimal_hash(const struct decimal *d)
{
	uint64_t hash = (uint64_t)d->exp * 2 + d->is_negative;
	const char *p = d->digits;

	for (uint32_t i = 0; i < d->cnt; i++)
		hash = hash * 0x9e3779b97f4a7c15ULL + (unsigned)next_digit(&p) + 1;
	return hash;
}

int decimal_to_i64(const struct decimal *d, int64_t *ret)
{
	const char *p = d->digits;
	int64_t v = 0;

	if (!decimal_is_integer(d) || d->exp > 19)
		return -ERANGE;
	for (int64_t i = 0; i < (d->cnt ? d->exp : 0); i++) {
		int digit = i < d->cnt ? next_digit(&p) : 0;

		if (ckd_mul(&v, v, 10) || ckd_add(&v, v, d->is_negative ? -digit : digit))
			return -ERANGE;
	}
	*ret = v;
	return 0;
}
