/* The tokens and literals of Protobuf's text syntax. A file's text ends with a NUL. */
#include "lib/schema/proto/proto_impl.h"

#include "lib/base/hex.h"
#include "lib/base/utf8.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

void lex_fail(struct proto_lexer *l, const char *what)
{
	const struct proto_node here = { .file = l->file, .pos = l->pos };

	if (l->b->err)
		return;
	if (l->token != TOKEN_END) {
		proto_fail(l->b, &here, "expected %s, but found \"%.*s\"", what,
			   (int)MIN(l->end - l->pos, 40U), l->file->text + l->pos);
	} else {
		proto_fail(l->b, &here, "expected %s, but the text ends", what);
		l->b->err = l->file == l->b->p->file ? -ENODATA : -EINVAL;
	}
	l->token = TOKEN_END;
}

/* Skips whitespace and comments. Returns false inside an unterminated comment. */
static bool skip_space(struct proto_lexer *l)
{
	const char *text = l->file->text, *p = text + l->end, *close = text;

	while (close) {
		p += strspn(p, " \t\r\n\f\v");
		if (p[0] != '/' || (p[1] != '/' && p[1] != '*'))
			break;
		close = p[1] == '/' ? strchrnul(p, '\n') : strstr(p + 2, "*/");
		if (close)
			p = close + (p[1] == '/' ? 0 : 2);
	}
	l->pos = l->end = (uint32_t)(p - text);
	return close;
}

static bool is_word(char c)
{
	return isalnum((uint8_t)c) || c == '_';
}

void lex_next(struct proto_lexer *l)
{
	const char *text = l->file->text, *start, *p;

	l->token = TOKEN_END;
	if (!l->b->err && !skip_space(l))
		lex_fail(l, "the end of this comment");
	if (l->b->err || l->pos == l->file->len)
		return;
	start = text + l->pos;
	p = start + 1;
	l->token = TOKEN_MARK;
	if (isdigit((uint8_t)*start) || (*start == '.' && isdigit((uint8_t)*p))) {
		l->token = TOKEN_NUMBER;
		while (is_word(*p) || *p == '.' ||
		       ((*p == '+' || *p == '-') && (p[-1] | 32) == 'e'))
			p++;
	} else if (is_word(*start)) {
		l->token = TOKEN_NAME;
		while (is_word(*p))
			p++;
	} else if (*start == '"' || *start == '\'') {
		while (*p && *p != *start && *p != '\n')
			p += *p == '\\' && p[1] ? 2 : 1;
		l->token = p == text + l->file->len ? TOKEN_END : TOKEN_STRING;
		l->end = (uint32_t)(p - text);
		if (*p != *start) {
			lex_fail(l, "a string with a closing quote");
			return;
		}
		p++;
	}
	l->end = (uint32_t)(p - text);
}

bool lex_is(const struct proto_lexer *l, const char *text)
{
	return l->token != TOKEN_END && l->file->text[l->pos] == *text &&
	       l->end - l->pos == strlen(text) &&
	       !memcmp(l->file->text + l->pos, text, l->end - l->pos);
}

bool lex_take(struct proto_lexer *l, const char *text)
{
	if (!lex_is(l, text))
		return false;
	lex_next(l);
	return true;
}

void lex_expect(struct proto_lexer *l, const char *text)
{
	char quoted[32];

	if (lex_take(l, text))
		return;
	snprintf(quoted, sizeof(quoted), "\"%s\"", text);
	lex_fail(l, quoted);
}

bool lex_until(struct proto_lexer *l, const char *mark)
{
	if (l->token != TOKEN_END && !l->b->err && !lex_is(l, mark))
		return true;
	lex_expect(l, mark);
	return false;
}

static void put_name(struct proto_lexer *l, struct buf *out)
{
	if (l->token == TOKEN_NAME)
		buf_put(out, l->file->text + l->pos, l->end - l->pos);
	else
		lex_fail(l, "a name");
	lex_next(l);
}

struct proto_text lex_name(struct proto_lexer *l)
{
	struct buf name = { 0 };

	put_name(l, &name);
	return proto_take(l->b, &name);
}

struct proto_text lex_path(struct proto_lexer *l)
{
	struct buf path = { 0 };

	if (!lex_is(l, "."))
		put_name(l, &path);
	while (lex_take(l, ".")) {
		buf_put_str(&path, ".");
		put_name(l, &path);
	}
	return proto_take(l->b, &path);
}

/* Reads at most `max` digits. Returns their count. */
static unsigned get_digits(const char **p, unsigned base, unsigned max, unsigned __int128 *ret)
{
	unsigned cnt = 0;

	for (*ret = 0; cnt < max && isxdigit((uint8_t)**p) && !(*ret >> 100); cnt++, ++*p) {
		unsigned digit = (unsigned)hex_get(*p, 1);

		if (digit >= base)
			break;
		*ret = *ret * base + digit;
	}
	return cnt;
}

/* Reads the rest of a \u or \U escape. */
static bool put_code_point(const char **p, unsigned cnt, struct buf *out)
{
	unsigned __int128 c, low;
	unsigned more;

	if (get_digits(p, 16, cnt, &c) != cnt || c > 0x10ffff)
		return false;
	if (c >> 10 == 0x36 && !strncmp(*p, "\\u", 2)) {
		*p += 2;
		if (get_digits(p, 16, 4, &low) != 4 || low >> 10 != 0x37)
			return false;
		c = 0x10000 + ((c & 0x3ff) << 10 | (low & 0x3ff));
	}
	more = (unsigned)((c > 0x7f) + (c > 0x7ff) + (c > 0xffff));
	buf_put_u8(out, (uint8_t)((more ? 0xff80U >> more : 0) | c >> 6 * more));
	while (more--)
		buf_put_u8(out, (uint8_t)(0x80 | (c >> 6 * more & 0x3f)));
	return true;
}

static bool put_escape(const char **p, struct buf *out)
{
	static const char letters[] = "abfnrtv\\?'\"", bytes[] = "\a\b\f\n\r\t\v\\?'\"";
	const char *letter = strchr(letters, **p);
	unsigned __int128 v;

	if (letter) {
		v = (uint8_t)bytes[letter - letters];
		++*p;
	} else if ((**p | 32) == 'u') {
		return put_code_point(p, *(*p)++ == 'u' ? 4 : 8, out);
	} else if ((**p | 32) == 'x') {
		++*p;
		if (!get_digits(p, 16, 2, &v))
			return false;
	} else if (!get_digits(p, 8, 3, &v)) {
		return false;
	}
	buf_put_u8(out, (uint8_t)v);
	return true;
}

struct proto_text lex_string(struct proto_lexer *l)
{
	struct buf text = { 0 };

	if (l->token != TOKEN_STRING)
		lex_fail(l, "a string");
	for (; l->token == TOKEN_STRING; lex_next(l)) {
		const char *p = l->file->text + l->pos + 1, *end = l->file->text + l->end - 1;

		while (p < end && !l->b->err) {
			if (*p++ != '\\')
				buf_put_u8(&text, (uint8_t)p[-1]);
			else if (!put_escape(&p, &text))
				lex_fail(l, "a string with valid escapes");
		}
	}
	return proto_take(l->b, &text);
}

static bool get_integer(const struct proto_lexer *l, unsigned __int128 *ret)
{
	const char *p = l->file->text + l->pos;
	unsigned base;

	if (l->token != TOKEN_NUMBER)
		return false;
	base = *p != '0' ? 10 : (p[1] | 32) == 'x' ? 16 : 8;
	p += base == 16 ? 2 : 0;
	return get_digits(&p, base, UINT32_MAX, ret) && p == l->file->text + l->end;
}

__int128 lex_integer(struct proto_lexer *l, __int128 min, __int128 max)
{
	bool is_negative = min < 0 && lex_take(l, "-");
	unsigned __int128 digits = 0;
	bool is_valid = get_integer(l, &digits);
	__int128 v = is_negative ? -(__int128)digits : (__int128)digits;
	char what[80];

	if (!is_valid || v < min || v > max) {
		snprintf(what, sizeof(what), "an integer from %lld to %llu", (long long)min,
			 (unsigned long long)max);
		lex_fail(l, what);
		return 0;
	}
	lex_next(l);
	return v;
}

double lex_real(struct proto_lexer *l)
{
	bool is_negative = lex_take(l, "-");
	const char *start = l->file->text + l->pos, *stop = l->file->text + l->end;
	unsigned __int128 digits;
	char *end;
	double v = strtod(start, &end);

	if (get_integer(l, &digits))
		v = (double)digits;
	else if (l->token == TOKEN_END || end == start || end + ((*end | 32) == 'f') != stop)
		lex_fail(l, "a number");
	lex_next(l);
	return is_negative ? -v : v;
}

void proto_put_escaped(struct buf *out, const void *data, size_t len, bool keeps_utf8)
{
	static const char bytes[] = "\n\r\t\"'\\", letters[] = "nrt\"'\\";
	const uint8_t *p = data;

	keeps_utf8 = keeps_utf8 && utf8_is_valid(data, len);
	for (size_t i = 0; i < len; i++) {
		const char *special = p[i] ? strchr(bytes, p[i]) : NULL;
		char octal[] = { '\\', (char)('0' + (p[i] >> 6)), (char)('0' + (p[i] >> 3 & 7)),
				 (char)('0' + (p[i] & 7)) };

		if (special)
			buf_put(out, (char[]){ '\\', letters[special - bytes] }, 2);
		else if (p[i] < ' ' || p[i] == 0x7f || (p[i] > 0x7f && !keeps_utf8))
			buf_put(out, octal, sizeof(octal));
		else
			buf_put_u8(out, p[i]);
	}
}

void proto_put_real(struct buf *out, double v, bool is_float)
{
	char text[40];

	v = is_float ? (float)v : v;
	snprintf(text, sizeof(text), "%.*g", is_float ? 6 : 15, v);
	if ((is_float ? strtof(text, NULL) : strtod(text, NULL)) != v)
		snprintf(text, sizeof(text), "%.*g", is_float ? 9 : 17, v);
	buf_put_str(out, isnan(v) ? "nan" : text);
}
