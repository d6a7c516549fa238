#include "lib/schema/plain.h"

#include "lib/base/rfc3339.h"
#include "lib/record/json_scan.h"
#include "lib/record/json_text.h"
#include "lib/schema/decimal.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define DAY_SECONDS 86400
/* 0001-01-01 and 10000-01-01, in seconds since the epoch. */
#define FIRST_SECOND (-62135596800LL)
#define END_SECOND 253402300800LL
/* The exact decimal form of a double has at most 1,077 characters. */
#define REAL_LEN_MAX 1100U
/* Rewriting this much JSON takes about 30 ms. */
#define REWRITE_LEN_MAX (512U << 10)

static const uint32_t powers_of_ten[] = { 1,	  10,	   100,	     1000,	10000,
					  100000, 1000000, 10000000, 100000000, 1000000000 };

/* ---- Writing ---- */

void varint_put(struct buf *out, uint64_t v)
{
	uint8_t bytes[10];
	size_t len = 0;

	for (; v >= 0x80; v >>= 7)
		bytes[len++] = (uint8_t)(v | 0x80);
	bytes[len++] = (uint8_t)v;
	plain_put(out, bytes, len);
}

/* Writes exactly cnt digits, and returns the position after them. */
static inline char *put_digits(char *p, uint64_t v, unsigned cnt)
{
	static const char pairs[] = "00010203040506070809101112131415161718192021222324"
				    "25262728293031323334353637383940414243444546474849"
				    "50515253545556575859606162636465666768697071727374"
				    "75767778798081828384858687888990919293949596979899";
	unsigned i = cnt;

	for (; i >= 2; i -= 2, v /= 100)
		memcpy(p + i - 2, pairs + 2 * (v % 100), 2);
	if (i)
		*p = (char)('0' + v % 10);
	return p + cnt;
}

void plain_put_u64(struct buf *out, uint64_t v)
{
	unsigned cnt = 1;

	for (uint64_t bound = 10; cnt < 20 && v >= bound; bound *= 10)
		cnt++;
	if (out->cap - out->len < cnt && buf_reserve(out, cnt))
		return;
	put_digits((char *)out->data + out->len, v, cnt);
	out->len += cnt;
}

/*
 * Writes mantissa / 2^shift with the fewest digits that identify it (Steele and White's free-format
 * algorithm). All quantities are scaled by four, so that the distances to the midpoints between
 * neighboring values are integers. The lower neighbor of a power of two is only half as far away.
 */
static void put_fixed_point(struct buf *out, uint64_t mantissa, unsigned shift)
{
	unsigned __int128 one = (unsigned __int128)4 << shift, above = 2;
	unsigned __int128 rest = (unsigned __int128)mantissa * 4 & (one - 1);
	unsigned is_power = !(mantissa & (mantissa - 1));
	bool is_low, is_high;
	char text[48] = ".";
	size_t len = 1;

	plain_put_u64(out, shift < 64 ? mantissa >> shift : 0);
	do {
		rest *= 10;
		above *= 10;
		text[len++] = (char)('0' + (unsigned)(rest >> (shift + 2)));
		rest &= one - 1;
		is_low = rest < above >> is_power;
		is_high = rest + above > one && (rest || len > 2);
	} while (!is_low && !is_high);
	if (is_high && (!is_low || rest * 2 > one))
		text[len - 1]++;
	plain_put(out, text, len);
}

/* A shortcut for doubles with at most four decimal places, such as prices. Below 10^9, doubles are
 * so close together that only one such number can read back as v. */
static bool put_short_decimal(struct buf *out, double v)
{
	char text[5] = ".";
	size_t len = sizeof(text);
	uint64_t scaled;

	if (v >= 1e9)
		return false;
	scaled = (uint64_t)(int64_t)(v * 1e4 + 0.5);
	if ((double)(int64_t)scaled / 1e4 != v)
		return false;
	plain_put_u64(out, scaled / 10000);
	put_digits(text + 1, scaled % 10000, 4);
	while (len > 2 && text[len - 1] == '0')
		len--;
	if (out->cap - out->len < sizeof(text) && buf_reserve(out, sizeof(text)))
		return true;
	memcpy(out->data + out->len, text, sizeof(text));
	out->len += len;
	return true;
}

void plain_put_real(struct buf *out, double v, bool is_float)
{
	unsigned dropped = is_float ? 29 : 0;
	uint64_t bits;
	int shift;

	/* The string "NaN" would make sum() fail in DuckDB, and polars rejects 1e999. */
	if (!isfinite(v)) {
		plain_put(out, "null", 4);
		return;
	}
	memcpy(&bits, &v, sizeof(bits));
	shift = 1075 - (int)(bits >> 52 & 0x7ff);
	if (bits >> 63)
		plain_put(out, "-", 1);
	if (!is_float && put_short_decimal(out, fabs(v)))
		return;
	/* The decimal point keeps a tool from inferring an integer column. */
	if (!(bits << 1) || (shift <= (int)dropped && shift > -11)) {
		plain_put_u64(out, (uint64_t)fabs(v));
		plain_put(out, ".0", 2);
	} else if (shift > 0 && shift < 100) {
		put_fixed_point(out, ((bits & ((1ULL << 52) - 1)) | 1ULL << 52) >> dropped,
				(unsigned)shift - dropped);
	} else {
		char text[32];

		snprintf(text, sizeof(text), "%.*e", is_float ? 8 : 16, fabs(v));
		buf_put_str(out, text);
	}
}

static void negate(uint8_t *number, size_t len)
{
	for (unsigned carry = 1; len--; carry >>= 8) {
		carry += (uint8_t)~number[len];
		number[len] = (uint8_t)carry;
	}
}

/* Whether the first byte of a two's complement number only repeats the sign. */
static bool is_padding(const uint8_t *number)
{
	return number[0] == (number[1] & 0x80 ? 0xff : 0);
}

bool plain_put_decimal(struct buf *out, const uint8_t *data, size_t len, uint32_t scale)
{
	char text[PLAIN_DECIMAL_DIGITS + 16], *end = text + sizeof(text), *p = end;
	uint8_t number[PLAIN_DECIMAL_LEN];

	for (; len > 1 && is_padding(data); len--)
		data++;
	if (len > sizeof(number) || scale > PLAIN_DECIMAL_DIGITS)
		return false;
	memcpy(number, data, len);
	if (len && *data & 0x80) {
		plain_put(out, "-", 1);
		negate(number, len);
	}
	memset(text, '0', sizeof(text));
	for (size_t first = 0; first < len;) {
		uint64_t rest = 0;

		for (size_t i = first; i < len; i++) {
			rest = rest << 8 | number[i];
			number[i] = (uint8_t)(rest / 1000000000);
			rest %= 1000000000;
		}
		p -= 9;
		put_digits(p, rest, 9);
		while (first < len && !number[first])
			first++;
	}
	while (p < end && *p == '0')
		p++;
	p = MIN(p, end - scale - 1);
	plain_put(out, p, (size_t)(end - scale - p));
	if (scale) {
		plain_put(out, ".", 1);
		plain_put(out, end - scale, scale);
	}
	return true;
}

/* `days` counts from 0001-01-01. Years start in March here, so that a leap day comes last. */
static char *put_date(char *p, uint32_t days)
{
	uint32_t quarters = 4 * (days + 306) + 3, century = quarters / 146097;
	uint32_t in_century = quarters % 146097 | 3, year = 100 * century + in_century / 1461;
	uint32_t fifths = in_century % 1461 / 4 * 5 + 2, month = fifths / 153;

	p = put_digits(p, year + (month >= 10), 4);
	*p++ = '-';
	p = put_digits(p, month >= 10 ? month - 9 : month + 3, 2);
	*p++ = '-';
	return put_digits(p, fifths % 153 / 5 + 1, 2);
}

bool plain_put_time(struct buf *out, enum plain_time kind, struct plain_instant t, unsigned digits)
{
	char text[40] = "\"", *p = text + 1;
	uint64_t seconds;

	if (kind == PLAIN_TIME ? t.seconds < 0 || t.seconds >= DAY_SECONDS
			       : t.seconds < FIRST_SECOND || t.seconds >= END_SECOND)
		return false;
	seconds = (uint64_t)(t.seconds - FIRST_SECOND);
	if (kind != PLAIN_TIME)
		p = put_date(p, (uint32_t)(seconds / DAY_SECONDS));
	if (kind >= PLAIN_LOCAL)
		*p++ = 'T';
	if (kind != PLAIN_DATE) {
		p = put_digits(p, seconds / 3600 % 24, 2);
		*p++ = ':';
		p = put_digits(p, seconds / 60 % 60, 2);
		*p++ = ':';
		p = put_digits(p, seconds % 60, 2);
	}
	if (digits) {
		*p++ = '.';
		p = put_digits(p, t.nanos / powers_of_ten[9 - digits], digits);
	}
	if (kind == PLAIN_UTC)
		*p++ = 'Z';
	*p++ = '"';
	plain_put(out, text, (size_t)(p - text));
	return true;
}

int plain_compare_keys(const void *a, const void *b)
{
	const struct json_node *x = *(const struct json_node *const *)a;
	const struct json_node *y = *(const struct json_node *const *)b;
	int r = json_node_compare(x, y);

	return r ? r : (x > y) - (x < y);
}

/* A field whose name has lost its type is skipped. */
void plain_put_tree(struct buf *out, const struct json_tree *t, uint32_t at)
{
	const struct json_node *n = &t->nodes[at];
	bool is_object = n->type == JSON_OBJECT, is_first = true;

	if (n->type == JSON_STRING) {
		json_put_string(out, n->text, n->len);
	} else if (n->type == JSON_NUMBER) {
		plain_put(out, n->text, n->len);
	} else if (n->type < JSON_NUMBER) {
		buf_put_str(out, json_type_name(n->type));
	} else {
		plain_put(out, is_object ? "{" : "[", 1);
		for (uint32_t i = at + 1; i < n->next; i = t->nodes[i + is_object].next) {
			if (is_object && t->nodes[i].type != JSON_STRING)
				continue;
			plain_put(out, ",", !is_first);
			is_first = false;
			if (is_object)
				plain_put_tree(out, t, i);
			plain_put(out, ":", is_object);
			plain_put_tree(out, t, i + is_object);
		}
		plain_put(out, is_object ? "}" : "]", 1);
	}
}

/* Clears the type of each name that its object repeats later. */
static int mark_repeats(struct json_tree *t)
{
	struct json_node **keys = calloc(t->cnt, sizeof(struct json_node *));

	if (!keys)
		return -ENOMEM;
	for (uint32_t at = 0; at < t->cnt; at++) {
		uint32_t cnt = 0;

		if (t->nodes[at].type != JSON_OBJECT)
			continue;
		for (uint32_t i = at + 1; i < t->nodes[at].next; i = t->nodes[i + 1].next)
			keys[cnt++] = &t->nodes[i];
		qsort(keys, cnt, sizeof(struct json_node *), plain_compare_keys);
		for (uint32_t i = 1; i < cnt; i++)
			if (!json_node_compare(keys[i - 1], keys[i]))
				keys[i - 1]->type = JSON_NULL;
	}
	free(keys);
	return 0;
}

int plain_drop_repeats(struct buf *out, size_t mark, char ret_sentence[SENTENCE_MAX])
{
	struct json_tree tree = { 0 };
	struct json_scanned scanned;
	struct buf copy = { 0 };
	int r = 0;

	if (!buf_err(out) &&
	    !json_scan(out->data + mark, out->len - mark, PLAIN_DEPTH_MAX + 1, &copy, &scanned)) {
		if (out->len - mark > REWRITE_LEN_MAX)
			r = sentence_refuse(ret_sentence, "value: repeats a key in a map");
		copy.len = 0;
		buf_put(&copy, out->data + mark, r ? 0 : out->len - mark);
		r = r ? r : buf_err(&copy);
		r = r ? r : json_tree_parse(&tree, copy.data, copy.len, ret_sentence);
		r = r ? r : mark_repeats(&tree);
		out->len = mark;
		if (!r)
			plain_put_tree(out, &tree, 0);
	}
	json_tree_fini(&tree);
	buf_fini(&copy);
	return !r || r == -ENOMEM ? r : -EBADMSG;
}

/* ---- Reading ---- */

static bool skip_digits(const char **p, const char *end)
{
	const char *start = *p;

	while (*p < end && **p >= '0' && **p <= '9')
		++*p;
	return *p > start;
}

/* Whether the node is a number, or a string with the syntax of one. */
static bool is_numeric(const struct json_node *n)
{
	const char *p = n->text, *end;

	if (n->type != JSON_STRING || !n->len)
		return n->type == JSON_NUMBER;
	end = p + n->len;
	p += *p == '-';
	if (!skip_digits(&p, end))
		return false;
	if (p < end && *p == '.' && (p++, !skip_digits(&p, end)))
		return false;
	if (p == end || (*p | 32) != 'e')
		return p == end;
	p += 1 + (end - p > 1 && (p[1] == '+' || p[1] == '-'));
	return skip_digits(&p, end) && p == end;
}

/* Stores the digits of the number times 10^scale, which must be an integer of at most `max`
 * digits. Returns their count, or -1. */
static int get_digits(const struct json_node *n, uint32_t max, uint32_t scale, uint8_t *ret,
		      bool *ret_is_negative)
{
	struct decimal d;
	const char *p;
	int64_t cnt;

	if (!is_numeric(n))
		return -1;
	decimal_get(n->text, n->len, &d);
	*ret_is_negative = d.is_negative;
	cnt = d.cnt ? d.exp + scale : 0;
	if (cnt < d.cnt || cnt > max)
		return -1;
	memset(ret, 0, (size_t)cnt);
	p = d.digits;
	for (uint32_t i = 0; i < d.cnt; i++) {
		p += *p == '.';
		ret[i] = (uint8_t)(*p++ - '0');
	}
	return (int)cnt;
}

bool plain_get_integer(const struct json_node *n, __int128 min, __int128 max, __int128 *ret)
{
	uint8_t digits[20];
	bool is_negative = false;
	int cnt = get_digits(n, sizeof(digits), 0, digits, &is_negative);
	__int128 v = 0;

	for (int i = 0; i < cnt; i++)
		v = v * 10 + digits[i];
	*ret = is_negative ? -v : v;
	return cnt >= 0 && *ret >= min && *ret <= max;
}

bool plain_get_real(const struct json_node *n, bool is_float, double *ret)
{
	char text[REAL_LEN_MAX];

	if (n->type == JSON_NULL || json_node_is(n, "NaN")) {
		*ret = NAN;
		return true;
	}
	if (json_node_is(n, "Infinity") || json_node_is(n, "-Infinity")) {
		*ret = *n->text == '-' ? -INFINITY : INFINITY;
		return true;
	}
	if (n->len >= sizeof(text) || !is_numeric(n))
		return false;
	memcpy(text, n->text, n->len);
	text[n->len] = '\0';
	*ret = is_float ? strtof(text, NULL) : strtod(text, NULL);
	return isfinite(*ret);
}

bool plain_get_decimal(const struct json_node *n, uint32_t precision, uint32_t scale,
		       uint8_t ret[PLAIN_DECIMAL_LEN], size_t *ret_len)
{
	uint8_t digits[PLAIN_DECIMAL_DIGITS];
	bool is_negative = false;
	int cnt = get_digits(n, MIN(precision, PLAIN_DECIMAL_DIGITS), scale, digits, &is_negative);
	size_t first = 0;

	if (cnt < 0)
		return false;
	memset(ret, 0, PLAIN_DECIMAL_LEN);
	for (int i = 0; i < cnt; i++) {
		unsigned carry = digits[i];

		/* i + 1 digits fit into i / 2 + 1 bytes. */
		for (int k = 0; k <= MIN(i / 2, (int)PLAIN_DECIMAL_LEN - 1); k++, carry >>= 8) {
			uint8_t *byte = ret + PLAIN_DECIMAL_LEN - 1 - k;

			carry += *byte * 10U;
			*byte = (uint8_t)carry;
		}
	}
	if (is_negative)
		negate(ret, PLAIN_DECIMAL_LEN);
	while (first < PLAIN_DECIMAL_LEN - 1 && is_padding(ret + first))
		first++;
	*ret_len = PLAIN_DECIMAL_LEN - first;
	return true;
}

bool plain_get_time(const struct json_node *n, enum plain_time kind, struct plain_instant *ret)
{
	static const char *const suffixes[] = { "T00:00:00Z", "Z", "Z", "" };
	const char *dot;
	char text[64];
	int64_t ms;
	int len;

	if (n->type != JSON_STRING || n->len > 40 || memchr(n->text, 0, n->len))
		return false;
	/* Complete the text to a full timestamp. */
	len = snprintf(text, sizeof(text), "%s%.*s%s", kind == PLAIN_TIME ? "1970-01-01T" : "",
		       (int)n->len, n->text, suffixes[kind]);
	if (rfc3339_decode(text, (size_t)len, &ms))
		return false;
	*ret = (struct plain_instant){ .seconds = ms / 1000 - (ms % 1000 < 0) };
	dot = strpbrk(text, ".,");
	for (unsigned i = 1; dot && dot[i] >= '0' && dot[i] <= '9'; i++) {
		if (i > 9)
			return false;
		ret->nanos += (uint32_t)(dot[i] - '0') * powers_of_ten[9 - i];
	}
	return true;
}
