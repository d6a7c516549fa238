#include "lib/record/json_scan.h"

#include "lib/base/hash.h"
#include "lib/base/hex.h"
#include "lib/base/sort.h"
#include "lib/base/utf8.h"
#include "lib/base/word_parse.h"

#include <stdlib.h>
#if defined(__SSE2__)
#include <emmintrin.h>
#endif

/* Names are compared in pairs up to this many fields, and sorted in larger objects. */
#define PAIRWISE_MAX 24U

/* Each scan_*() function returns the position after its token, or NULL if the token is invalid. */
struct lexer {
	const uint8_t *end;
	/* The next free entry in a stack of hashes of the open objects' names. If it is NULL, names
	 * may repeat. */
	uint64_t *names;
	uint8_t *unescaped; /* space for one name */
	const char *why;    /* NULL unless the error has a more specific cause than the syntax */
	bool is_cut;	    /* more text could have avoided the error */
	bool has_line_break;
	bool has_escape; /* in the last string */
};

static const uint8_t *fail(struct lexer *s, const char *why)
{
	s->why = why;
	return NULL;
}

/* The syntax does not allow what is at p. */
static const uint8_t *unexpected(struct lexer *s, const uint8_t *p)
{
	s->is_cut = p == s->end;
	return NULL;
}

static inline const uint8_t *skip_space(struct lexer *s, const uint8_t *p)
{
	for (; p < s->end && *p <= ' '; p++) {
		if (*p == '\n' || *p == '\r')
			s->has_line_break = true;
		else if (*p != ' ' && *p != '\t')
			break;
	}
	return p;
}

/* Finds the first quote, backslash, control character or non-ASCII byte. */
static inline const uint8_t *skip_plain(const uint8_t *p, const uint8_t *end)
{
#if defined(__SSE2__)
	for (; end - p >= 16; p += 16) {
		__m128i v = _mm_loadu_si128((const __m128i *)p);
		/* The comparison is signed, so non-ASCII bytes are also below the space. */
		unsigned mask = (unsigned)_mm_movemask_epi8(
			_mm_or_si128(_mm_cmplt_epi8(v, _mm_set1_epi8(' ')),
				     _mm_or_si128(_mm_cmpeq_epi8(v, _mm_set1_epi8('"')),
						  _mm_cmpeq_epi8(v, _mm_set1_epi8('\\')))));

		if (mask)
			return p + __builtin_ctz(mask);
	}
#endif
	while (p < end && *p >= ' ' && *p < 0x80 && *p != '"' && *p != '\\')
		p++;
	return p;
}

/* Returns the code unit of a \uXXXX escape, or -1. */
static int32_t code_unit(const uint8_t *p, const uint8_t *end)
{
	return end - p >= 6 && p[0] == '\\' && p[1] == 'u' ? hex_get(p + 2, 4) : -1;
}

static const uint8_t *scan_escape(const uint8_t *p, const uint8_t *end, uint32_t *ret_char)
{
	static const char letters[] = "\"\\/bfnrt", chars[] = "\"\\/\b\f\n\r\t";
	const char *letter = end - p >= 2 ? memchr(letters, p[1], sizeof(letters) - 1) : NULL;
	int32_t high, low;

	if (letter) {
		*ret_char = (uint8_t)chars[letter - letters];
		return p + 2;
	}
	high = code_unit(p, end);
	if (high < 0)
		return NULL;
	*ret_char = (uint32_t)high;
	if (high < 0xd800 || high > 0xdfff)
		return p + 6;
	low = code_unit(p + 6, end);
	if (high > 0xdbff || low < 0xdc00 || low > 0xdfff)
		return NULL;
	*ret_char = 0x10000U + ((uint32_t)(high - 0xd800) << 10) + (uint32_t)(low - 0xdc00);
	return p + 12;
}

__attribute__((noinline)) static const uint8_t *scan_string_rest(struct lexer *s, const uint8_t *p)
{
	while ((p = skip_plain(p, s->end)) < s->end) {
		const uint8_t *next;
		uint32_t ignored;
		size_t len;

		if (*p == '"')
			return p + 1;
		if (*p < ' ')
			return fail(s, "unescaped control character in a string");
		if (*p == '\\') {
			s->has_escape = true;
			next = scan_escape(p, s->end, &ignored);
			s->is_cut =
				!next && s->end - p < 12 && !memchr(p, '"', (size_t)(s->end - p));
			if (!next)
				return fail(
					s,
					"a string has an invalid escape or an unpaired surrogate");
			p = next;
			continue;
		}
		len = utf8_char_len(p, (size_t)(s->end - p));
		if (!len)
			return fail(
				s, "a string is not valid UTF-8; use value_base64 for binary data");
		p += len;
	}
	s->is_cut = true;
	return fail(s, "unterminated string");
}

/* p is after the opening quote. */
static inline const uint8_t *scan_string(struct lexer *s, const uint8_t *p)
{
	s->has_escape = false;
	p = skip_plain(p, s->end);
	return p < s->end && *p == '"' ? p + 1 : scan_string_rest(s, p);
}

/* Most names are short, and a function call would cost more than hashing them. */
static inline uint64_t hash_name(const uint8_t *p, size_t len)
{
	uint64_t head = 0, tail = 0;
	unsigned __int128 product;

	if (len > 16)
		return hash_xxh3(p, len);
	if (len >= 8) {
		head = le64_load(p);
		tail = le64_load(p + len - 8);
	} else if (len >= 4) {
		head = le32_load(p);
		tail = le32_load(p + len - 4);
	} else if (len) {
		head = (uint64_t)p[0] << 16 | (uint64_t)p[len / 2] << 8 | p[len - 1];
	}
	/* The constants contain the byte 0xff, which UTF-8 does not, so neither factor is zero. */
	product = (unsigned __int128)(head ^ 0xff51afd7ed558ccdU) * (tail ^ 0xc4ceb9ff1a85ec53U);
	return ((uint64_t)product ^ (uint64_t)(product >> 64)) + len;
}

/* Writes the bytes of a valid string, and returns their length. They are no longer than the text.
 */
static size_t unescape(const uint8_t *p, const uint8_t *end, uint8_t *to)
{
	uint8_t *out = to;

	while (p < end) {
		uint32_t c = 0;
		unsigned more;

		if (*p != '\\') {
			*out++ = *p++;
			continue;
		}
		p = scan_escape(p, end, &c);
		ASSERT(p);
		more = (unsigned)(c >= 0x80) + (c >= 0x800) + (c >= 0x10000);
		*out++ = (uint8_t)(more ? 0xff80U >> more | c >> 6 * more : c);
		while (more--)
			*out++ = (uint8_t)(0x80 | (c >> 6 * more & 0x3f));
	}
	return (size_t)(out - to);
}

static inline const uint8_t *scan_digits(struct lexer *s, const uint8_t *p)
{
	const uint8_t *start = p;

	while (p < s->end && *p >= '0' && *p <= '9')
		p++;
	return p > start ? p : unexpected(s, p);
}

static inline const uint8_t *scan_number(struct lexer *s, const uint8_t *p)
{
	const uint8_t *end = s->end;

	p += *p == '-';
	p = p < end && *p == '0' ? p + 1 : scan_digits(s, p);
	if (p && p < end && *p == '.')
		p = scan_digits(s, p + 1);
	if (p && p < end && (*p | 0x20) == 'e') {
		p++;
		p = scan_digits(s, p + (p < end && (*p == '+' || *p == '-')));
	}
	return p;
}

static inline const uint8_t *scan_word(struct lexer *s, const uint8_t *p, const char *word)
{
	size_t len = strlen(word), left = (size_t)(s->end - p);

	if (left >= len && !memcmp(p, word, len))
		return p + len;
	s->is_cut = left < len && !memcmp(p, word, left);
	return fail(s, "invalid literal; expected null, true or false");
}

static bool are_distinct(uint64_t *names, size_t cnt)
{
	if (cnt > PAIRWISE_MAX)
		qsort(names, cnt, sizeof(*names), order_u64);
	for (size_t i = 1; i < cnt; i++) {
		for (size_t k = cnt > PAIRWISE_MAX ? i - 1 : 0; k < i; k++)
			if (names[k] == names[i])
				return false;
	}
	return true;
}

/* Scans a field's name and the colon, and pushes the name's hash. */
static inline const uint8_t *scan_name(struct lexer *s, const uint8_t *p)
{
	const uint8_t *name;

	if (p == s->end || *p != '"')
		return unexpected(s, p);
	name = p + 1;
	p = scan_string(s, name);
	if (!p)
		return NULL;
	if (s->names && s->has_escape)
		*s->names++ = hash_name(s->unescaped, unescape(name, p - 1, s->unescaped));
	else if (s->names)
		*s->names++ = hash_name(name, (size_t)(p - 1 - name));
	p = skip_space(s, p);
	return p < s->end && *p == ':' ? skip_space(s, p + 1) : unexpected(s, p);
}

static const uint8_t *scan_container(struct lexer *s, const uint8_t *p, unsigned depth_left);

// NOLINTNEXTLINE(misc-no-recursion): depth_left bounds the recursion.
static inline const uint8_t *scan_any(struct lexer *s, const uint8_t *p, unsigned depth_left)
{
	if (!p || p == s->end)
		return p ? unexpected(s, p) : NULL;
	switch (*p) {
	case '"':
		return scan_string(s, p + 1);
	case '{':
	case '[':
		return depth_left ? scan_container(s, p, depth_left - 1)
				  : fail(s, "objects and arrays are nested deeper than 128");
	case 't':
		return scan_word(s, p, "true");
	case 'f':
		return scan_word(s, p, "false");
	case 'n':
		return scan_word(s, p, "null");
	default:
		return scan_number(s, p);
	}
}

// NOLINTNEXTLINE(misc-no-recursion): depth_left bounds the recursion.
__attribute__((noinline)) static const uint8_t *scan_container(struct lexer *s, const uint8_t *p,
							       unsigned depth_left)
{
	const uint8_t close = *p == '{' ? '}' : ']';
	uint64_t *names = s->names;
	size_t cnt;

	p = skip_space(s, p + 1);
	if (p < s->end && *p == close)
		return p + 1;
	for (;;) {
		p = scan_any(s, close == '}' ? scan_name(s, p) : p, depth_left);
		if (!p)
			return NULL;
		p = skip_space(s, p);
		if (p == s->end || *p != ',')
			break;
		p = skip_space(s, p + 1);
	}
	cnt = (size_t)(s->names - names);
	s->names = names;
	return p < s->end && *p == close && are_distinct(names, cnt) ? p + 1 : unexpected(s, p);
}

bool json_scan(const void *text, size_t len, unsigned depth_max, struct buf *scratch,
	       struct json_scanned *ret)
{
	/* A name takes at least three bytes, counting the brace or comma before it. */
	const size_t names_len = (len / 3 + 1) * sizeof(uint64_t);
	const uint8_t *start = (const uint8_t *)word_skip_bom((struct word){ text, len }).text, *p;
	struct lexer s;
	bool has_line_break;

	if (!len || (scratch->cap < names_len + len && buf_reserve(scratch, names_len + len)))
		return false;
	s = (struct lexer){ .end = (const uint8_t *)text + len,
			    .names = (uint64_t *)scratch->data,
			    .unescaped = scratch->data + names_len };
	start = skip_space(&s, start);
	s.has_line_break = false;
	p = scan_any(&s, start, depth_max);
	has_line_break = s.has_line_break;
	if (!p || skip_space(&s, p) != s.end)
		return false;
	*ret = (struct json_scanned){ start, (size_t)(p - start), has_line_break };
	return true;
}

/* ---- Stepping through a text ---- */

void scan_init(struct scan *s, const void *text, size_t len)
{
	*s = (struct scan){ .pos = word_skip_bom((struct word){ text, len }).text,
			    .end = (const char *)text + len };
}

bool scan_fail(struct scan *s, const char *why)
{
	if (!s->why) {
		s->why = why;
		s->error_at = s->pos;
		s->is_cut |= s->pos == s->end;
	}
	s->pos = s->end;
	return false;
}

char scan_peek(struct scan *s)
{
	struct lexer l = { .end = (const uint8_t *)s->end };

	s->pos = (const char *)skip_space(&l, (const uint8_t *)s->pos);
	while (s->is_lenient && s->pos < s->end && (*s->pos == '\f' || *s->pos == '\v'))
		s->pos = (const char *)skip_space(&l, (const uint8_t *)s->pos + 1);
	return (char)(s->pos < s->end ? *s->pos : 0);
}

static bool take(struct scan *s, char c)
{
	if (scan_peek(s) != c || s->pos == s->end)
		return false;
	s->pos++;
	return true;
}

static enum scan_type type_of(char first)
{
	switch (first) {
	case '"':
		return SCAN_STRING;
	case '{':
		return SCAN_OBJECT;
	case '[':
		return SCAN_ARRAY;
	case 'n':
		return SCAN_NULL;
	case 't':
	case 'f':
		return SCAN_BOOL;
	default:
		return SCAN_NUMBER;
	}
}

bool scan_value(struct scan *s, struct scan_value *ret)
{
	const enum scan_type type = type_of(scan_peek(s));
	const bool is_string = type == SCAN_STRING;
	struct lexer l = { .end = (const uint8_t *)s->end };
	const char *after;

	if (s->pos == s->end)
		return scan_fail(s, "unexpected end of input; expected a value");
	after = (const char *)scan_any(&l, (const uint8_t *)s->pos, SCAN_DEPTH_MAX);
	s->is_cut = l.is_cut;
	if (!after)
		return scan_fail(s,
				 l.why ?: "a value has a character that JSON does not allow there");
	*ret = (struct scan_value){ .type = type,
				    .text = s->pos + is_string,
				    .len = (size_t)(after - s->pos) - (is_string ? 2 : 0),
				    .has_escape = is_string && l.has_escape,
				    .has_newline = l.has_line_break };
	s->pos = after;
	return true;
}

bool scan_open(struct scan *s, char bracket)
{
	if (!scan_peek(s))
		return scan_fail(s, "unexpected end of input; expected an object or array");
	if (!take(s, bracket))
		return scan_fail(s, bracket == '{' ? "expected an object" : "expected an array");
	s->is_first = true;
	return true;
}

/* Whether the innermost object or array has another item. */
static bool has_next(struct scan *s, char closing)
{
	bool is_first = s->is_first;

	s->is_first = false;
	if (s->why || take(s, closing))
		return false;
	return is_first || take(s, ',') || scan_fail(s, "expected a comma or a closing bracket");
}

bool scan_member(struct scan *s, struct scan_value *ret_name)
{
	if (!has_next(s, '}'))
		return false;
	if (scan_peek(s) == '}')
		return scan_fail(s, "an object must not end with a comma");
	if (scan_peek(s) != '"')
		return scan_fail(s, "a field name must be a string");
	return scan_value(s, ret_name) &&
	       (take(s, ':') || scan_fail(s, "expected a colon after a field name"));
}

bool scan_element(struct scan *s)
{
	return has_next(s, ']');
}

bool scan_end(struct scan *s)
{
	scan_peek(s);
	if (s->pos != s->end)
		scan_fail(s, "unexpected data after the JSON value");
	return !s->why;
}

void scan_decode(const struct scan_value *string, struct buf *out)
{
	const uint8_t *p = (const uint8_t *)string->text;

	PRE(string->type == SCAN_STRING);
	if (!string->has_escape)
		buf_put(out, p, string->len);
	else if (!buf_reserve(out, string->len))
		out->len += unescape(p, p + string->len, out->data + out->len);
}

bool scan_is(const struct scan_value *string, const char *word)
{
	struct buf decoded = { 0 };
	bool is;

	if (string->type != SCAN_STRING)
		return false;
	if (!string->has_escape)
		return strlen(word) == string->len && !memcmp(word, string->text, string->len);
	scan_decode(string, &decoded);
	is = decoded.len == strlen(word) && !memcmp(word, decoded.data, decoded.len);
	buf_fini(&decoded);
	return is;
}

bool scan_uint(const struct scan_value *number, uint64_t max, uint64_t *ret)
{
	return number->type == SCAN_NUMBER &&
	       !word_parse_uint((struct word){ number->text, number->len }, max, ret);
}

bool scan_is_number(const char *text, size_t len)
{
	struct scan_value v;
	struct scan s;

	scan_init(&s, text, len);
	return scan_value(&s, &v) && v.type == SCAN_NUMBER && v.len == len;
}

bool scan_find(struct scan *s, const char *name)
{
	struct scan_value found, value;

	while (scan_member(s, &found)) {
		if (scan_is(&found, name))
			return true;
		scan_value(s, &value);
	}
	return false;
}

bool scan_fields(struct scan *s, const char *const *names, size_t cnt, const char *if_unknown,
		 struct scan_value *ret)
{
	struct scan_value name, value;

	memset(ret, 0, cnt * sizeof(*ret));
	scan_open(s, '{');
	while (scan_member(s, &name) && scan_value(s, &value)) {
		size_t i = 0;

		while (i < cnt && !scan_is(&name, names[i]))
			i++;
		if (i == cnt)
			return scan_fail(s, if_unknown);
		ret[i] = value;
	}
	return !s->why;
}

bool scan_text(struct scan *s, const char *if_not, struct buf *out)
{
	struct scan_value value;

	buf_reset(out);
	if (!scan_value(s, &value) || value.type != SCAN_STRING)
		return scan_fail(s, if_not);
	scan_decode(&value, out);
	return true;
}
