#include "gateway/client/scan.h"

#include "base/utf8.h"

#include <string.h>

void scan_init(struct scan *s, const void *text, size_t len)
{
	*s = (struct scan){ .pos = text, .end = (const char *)text + len };
	/* Skip the byte order mark that some editors write. */
	if (len >= 3 && !memcmp(text, "\xef\xbb\xbf", 3))
		s->pos += 3;
}

bool scan_fail(struct scan *s, const char *why)
{
	if (!s->why)
		s->why = why;
	s->pos = s->end;
	return false;
}

char scan_peek(struct scan *s)
{
	for (; s->pos < s->end; s->pos++) {
		if (*s->pos == '\n')
			s->saw_newline = true;
		else if (*s->pos != ' ' && *s->pos != '\t' && *s->pos != '\r')
			return *s->pos;
	}
	return 0;
}

static bool take(struct scan *s, char c)
{
	if (scan_peek(s) != c || s->pos == s->end)
		return false;
	s->pos++;
	return true;
}

static int hex_digit(char c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	if (c >= 'A' && c <= 'F')
		return c - 'A' + 10;
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Parses the four hex digits after \u. Returns -1 if they are invalid. */
static int hex4(const char *p, const char *end)
{
	int v = 0;

	if (end - p < 4)
		return -1;
	for (int i = 0; i < 4; i++) {
		int digit = hex_digit(p[i]);

		if (digit < 0)
			return -1;
		v = v << 4 | digit;
	}
	return v;
}

/* s->pos is just after a backslash. */
static bool skip_escape(struct scan *s)
{
	int unit, other = -1;
	char c = 0;

	if (s->pos < s->end)
		c = *s->pos++;
	if (c && strchr("\"\\/bfnrt", c))
		return true;
	unit = c == 'u' ? hex4(s->pos, s->end) : -1;
	if (unit < 0)
		return scan_fail(s, "invalid escape sequence in a string");
	s->pos += 4;
	if (unit < 0xd800 || unit > 0xdfff)
		return true;
	if (unit < 0xdc00 && s->end - s->pos >= 2 && s->pos[0] == '\\' && s->pos[1] == 'u')
		other = hex4(s->pos + 2, s->end);
	if (other < 0xdc00 || other > 0xdfff)
		return scan_fail(s, "unpaired surrogate in a \\u escape");
	s->pos += 6;
	return true;
}

/* s->pos is just after the opening quote. */
static bool scan_string(struct scan *s, struct scan_value *ret)
{
	const char *begin = s->pos;
	bool has_escape = false;

	while (s->pos < s->end) {
		unsigned char c = (unsigned char)*s->pos;
		size_t len;

		if (c == '"') {
			*ret = (struct scan_value){ .type = SCAN_STRING,
						    .text = begin,
						    .len = (size_t)(s->pos++ - begin),
						    .has_escape = has_escape };
			return true;
		}
		if (c == '\\') {
			has_escape = true;
			s->pos++;
			if (!skip_escape(s))
				return false;
			continue;
		}
		if (c < 0x20)
			return scan_fail(s, "unescaped control character in a string");
		len = c < 0x80 ? 1
			       : utf8_char_len((const uint8_t *)s->pos, (size_t)(s->end - s->pos));
		if (!len)
			return scan_fail(
				s, "a string is not valid UTF-8; use value_base64 for binary data");
		s->pos += len;
	}
	return scan_fail(s, "unterminated string");
}

static bool skip_digits(struct scan *s)
{
	const char *begin = s->pos;

	while (s->pos < s->end && *s->pos >= '0' && *s->pos <= '9')
		s->pos++;
	return s->pos > begin;
}

static bool scan_number(struct scan *s, struct scan_value *ret)
{
	const char *begin = s->pos;
	bool good;

	s->pos += *s->pos == '-';
	if (s->pos < s->end && *s->pos == '0')
		good = s->pos++ != NULL;
	else
		good = skip_digits(s);
	if (good && s->pos < s->end && *s->pos == '.') {
		s->pos++;
		good = skip_digits(s);
	}
	if (good && s->pos < s->end && (*s->pos | 0x20) == 'e') {
		s->pos++;
		if (s->pos < s->end && (*s->pos == '+' || *s->pos == '-'))
			s->pos++;
		good = skip_digits(s);
	}
	if (!good)
		return scan_fail(s, "invalid number");
	*ret = (struct scan_value){ .type = SCAN_NUMBER,
				    .text = begin,
				    .len = (size_t)(s->pos - begin) };
	return true;
}

static bool scan_word(struct scan *s, const char *word, enum scan_type type, struct scan_value *ret)
{
	size_t len = strlen(word);

	if ((size_t)(s->end - s->pos) < len || memcmp(s->pos, word, len))
		return scan_fail(s, "invalid literal; expected null, true or false");
	*ret = (struct scan_value){ .type = type, .text = s->pos, .len = len };
	s->pos += len;
	return true;
}

static bool scan_scalar(struct scan *s, struct scan_value *ret)
{
	switch (scan_peek(s)) {
	case 0:
		return scan_fail(s, "unexpected end of input; expected a value");
	case '"':
		s->pos++;
		return scan_string(s, ret);
	case 'n':
		return scan_word(s, "null", SCAN_NULL, ret);
	case 't':
		return scan_word(s, "true", SCAN_BOOL, ret);
	case 'f':
		return scan_word(s, "false", SCAN_BOOL, ret);
	case '-':
	case '0' ... '9':
		return scan_number(s, ret);
	default:
		return scan_fail(s, "unexpected character; expected a value");
	}
}

static bool scan_name(struct scan *s, struct scan_value *ret)
{
	if (!take(s, '"'))
		return scan_fail(s, "a field name must be a string");
	if (!scan_string(s, ret))
		return false;
	return take(s, ':') || scan_fail(s, "expected a colon after a field name");
}

/* Skips a whole object or array. `open` is the stack of expected closing brackets. */
static bool skip_nested(struct scan *s)
{
	char open[SCAN_DEPTH_MAX];
	struct scan_value ignored;
	unsigned depth = 0;

	do {
		char c = scan_peek(s);
		bool is_empty;

		if (c == '{' || c == '[') {
			if (depth == SCAN_DEPTH_MAX)
				return scan_fail(s, "objects and arrays are nested too deeply");
			s->pos++;
			open[depth++] = c == '{' ? '}' : ']';
			is_empty = scan_peek(s) == open[depth - 1];
			if (!is_empty && c == '{' && !scan_name(s, &ignored))
				return false;
			if (!is_empty)
				continue;
		} else if (!scan_scalar(s, &ignored)) {
			return false;
		}
		while (depth && take(s, open[depth - 1]))
			depth--;
		if (!depth)
			return true;
		if (!take(s, ','))
			return scan_fail(s, "expected a comma or a closing bracket");
		if (open[depth - 1] == '}' && !scan_name(s, &ignored))
			return false;
	} while (!s->why);
	return false;
}

bool scan_value(struct scan *s, struct scan_value *ret)
{
	char c = scan_peek(s);
	const char *begin = s->pos;

	if (s->why)
		return false;
	if (c != '{' && c != '[')
		return scan_scalar(s, ret);
	s->saw_newline = false;
	if (!skip_nested(s))
		return false;
	*ret = (struct scan_value){ .type = c == '{' ? SCAN_OBJECT : SCAN_ARRAY,
				    .text = begin,
				    .len = (size_t)(s->pos - begin),
				    .has_newline = s->saw_newline };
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
	return has_next(s, '}') && scan_name(s, ret_name);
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

static void put_utf8(struct buf *out, unsigned c)
{
	if (c < 0x80) {
		buf_put_u8(out, (uint8_t)c);
		return;
	}
	if (c < 0x800) {
		buf_put_u8(out, (uint8_t)(0xc0 | c >> 6));
	} else {
		if (c < 0x10000) {
			buf_put_u8(out, (uint8_t)(0xe0 | c >> 12));
		} else {
			buf_put_u8(out, (uint8_t)(0xf0 | c >> 18));
			buf_put_u8(out, (uint8_t)(0x80 | (c >> 12 & 0x3f)));
		}
		buf_put_u8(out, (uint8_t)(0x80 | (c >> 6 & 0x3f)));
	}
	buf_put_u8(out, (uint8_t)(0x80 | (c & 0x3f)));
}

/* p is just after a backslash in a validated string. Returns the position after the escape. */
static const char *decode_escape(const char *p, const char *end, struct buf *out)
{
	static const char letters[] = "bfnrt", decoded[] = "\b\f\n\r\t";
	const char *letter = strchr(letters, *p);
	unsigned c;

	if (*p != 'u') {
		buf_put_u8(out, (uint8_t)(letter ? decoded[letter - letters] : *p));
		return p + 1;
	}
	c = (unsigned)hex4(p + 1, end);
	p += 5;
	if (c >= 0xd800 && c <= 0xdfff) {
		c = 0x10000 + ((c - 0xd800) << 10) + ((unsigned)hex4(p + 2, end) - 0xdc00);
		p += 6;
	}
	put_utf8(out, c);
	return p;
}

void scan_decode(const struct scan_value *string, struct buf *out)
{
	const char *p = string->text, *end = p + string->len;

	PRE(string->type == SCAN_STRING);
	while (p < end) {
		const char *escape = string->has_escape ? memchr(p, '\\', (size_t)(end - p)) : NULL;

		buf_put(out, p, (size_t)((escape ? escape : end) - p));
		p = escape ? decode_escape(escape + 1, end, out) : end;
	}
}

bool scan_is(const struct scan_value *string, const char *word)
{
	struct buf decoded;
	bool is;

	if (string->type != SCAN_STRING)
		return false;
	if (!string->has_escape)
		return strlen(word) == string->len && !memcmp(word, string->text, string->len);
	buf_init(&decoded);
	scan_decode(string, &decoded);
	is = decoded.len == strlen(word) && !memcmp(word, decoded.data, decoded.len);
	buf_fini(&decoded);
	return is;
}

bool scan_uint(const struct scan_value *number, uint64_t max, uint64_t *ret)
{
	uint64_t v = 0;

	if (number->type != SCAN_NUMBER)
		return false;
	for (size_t i = 0; i < number->len; i++) {
		unsigned digit = (unsigned)(number->text[i] - '0');

		if (digit > 9 || digit > max || v > (max - digit) / 10)
			return false;
		v = v * 10 + digit;
	}
	*ret = v;
	return true;
}
