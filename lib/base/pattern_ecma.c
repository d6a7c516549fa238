#include "lib/base/pattern_ecma.h"

#include "lib/base/hex.h"

#include <ctype.h>

/* The members of \s and \S, for use inside a character class. */
#define SPACES "\\t-\\r \\xa0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f\\u3000\\ufeff"
#define NON_SPACES                                                                                 \
	"\\x00-\\x08\\x0e-\\x1f!-\\x9f\\xa1-\\u167f\\u1681-\\u1fff\\u200b-\\u2027\\u202a-\\u202e"  \
	"\\u2030-\\u205e\\u2060-\\u2fff\\u3001-\\ufefe\\uff00-\\u{10ffff}"

#define FLAGS "imnsxJU^-"

/* The long names of Unicode's general categories, each followed by the short name. */
static const char categories[] =
	" Letter L Cased_Letter L& Uppercase_Letter Lu Lowercase_Letter Ll Titlecase_Letter Lt"
	" Modifier_Letter Lm Other_Letter Lo Mark M Combining_Mark M Nonspacing_Mark Mn"
	" Spacing_Mark Mc Enclosing_Mark Me Number N Decimal_Number Nd digit Nd Letter_Number Nl"
	" Other_Number No Punctuation P punct P Connector_Punctuation Pc Dash_Punctuation Pd"
	" Open_Punctuation Ps Close_Punctuation Pe Initial_Punctuation Pi Final_Punctuation Pf"
	" Other_Punctuation Po Symbol S Math_Symbol Sm Currency_Symbol Sc Modifier_Symbol Sk"
	" Other_Symbol So Separator Z Space_Separator Zs Line_Separator Zl Paragraph_Separator Zp"
	" Other C Control Cc cntrl Cc Format Cf Surrogate Cs Private_Use Co Unassigned Cn ";

struct translator {
	const char *p, *end;
	struct buf *out;
	bool in_class;
	bool is_caseless; /* the pattern sets the flag i, which makes NON_SPACES slow to compile */
	bool has_dotall;  /* the pattern sets the flag s, so a dot keeps PCRE2's meaning */
};

static bool starts(const struct translator *t, const char *text)
{
	return (size_t)(t->end - t->p) >= strlen(text) && !memcmp(t->p, text, strlen(text));
}

static void copy(struct translator *t, size_t len)
{
	len = MIN(len, (size_t)(t->end - t->p));
	buf_put(t->out, t->p, len);
	t->p += len;
}

static void replace(struct translator *t, size_t len, const char *text)
{
	buf_put_str(t->out, text);
	t->p += len;
}

/* Returns the value of a \uXXXX escape at p, or 0. */
static unsigned long code_unit(const char *p, const char *end)
{
	int unit = end - p >= 6 && p[0] == '\\' && p[1] == 'u' ? hex_get(p + 2, 4) : -1;

	return unit < 0 ? 0 : (unsigned long)unit;
}

/* Translates the rest of \p{NAME}, after the brace. */
static void put_property(struct translator *t)
{
	char name[40] = " ";
	const char *close, *found;
	size_t len;

	t->p += starts(t, "General_Category=") ? 17 : starts(t, "gc=") ? 3 : 0;
	close = memchr(t->p, '}', MIN((size_t)(t->end - t->p), sizeof(name) - 3));
	len = close ? (size_t)(close - t->p) : 0;
	memcpy(name + 1, t->p, len);
	name[len + 1] = ' ';
	found = len > 2 ? memmem(categories, sizeof(categories), name, len + 2) : NULL;
	if (found) {
		buf_put(t->out, found + len + 2, strcspn(found + len + 2, " "));
		t->p = close;
	}
	if (close)
		copy(t, (size_t)(close - t->p) + 1);
}

static bool is_set_escape(const char *p, const char *end)
{
	return end - p >= 2 && p[0] == '\\' && p[1] && strchr("dDwWsSpP", p[1]);
}

static void put_escape(struct translator *t)
{
	unsigned long high = code_unit(t->p, t->end), low = high ? code_unit(t->p + 6, t->end) : 0;
	bool is_set = is_set_escape(t->p, t->end);
	const char *close;

	if (high >> 10 == 0x36 && low >> 10 == 0x37) {
		buf_printf(t->out, "\\u{%lx}", 0x10000 + ((high & 0x3ff) << 10 | (low & 0x3ff)));
		t->p += 12;
	} else if (starts(t, "\\s")) {
		replace(t, 2, t->in_class ? SPACES : "[" SPACES "]");
	} else if (starts(t, "\\S") && !(t->in_class && t->is_caseless)) {
		replace(t, 2, t->in_class ? NON_SPACES : "[^" SPACES "]");
	} else if (starts(t, "\\v")) {
		replace(t, 2, "\\x0b");
	} else if (starts(t, "\\p{") || starts(t, "\\P{")) {
		copy(t, 3);
		put_property(t);
	} else if (starts(t, "\\Q")) {
		close = memmem(t->p, (size_t)(t->end - t->p), "\\E", 2);
		copy(t, (size_t)((close ? close : t->end) - t->p));
	} else {
		copy(t, starts(t, "\\c") ? 3 : 2);
	}
	/* A set cannot start a range, so the hyphen in [\w-.] is literal. */
	if (is_set && t->in_class && starts(t, "-"))
		replace(t, 1, "\\-");
}

/* Returns the length of a POSIX class such as [:alpha:], or 0. */
static size_t posix_len(const struct translator *t)
{
	struct translator rest = *t;

	if (!starts(t, "[:"))
		return 0;
	rest.p += starts(t, "[:^") ? 3 : 2;
	while (rest.p < rest.end && islower((uint8_t)*rest.p))
		rest.p++;
	if (starts(&rest, "<:]") || starts(&rest, ">:]"))
		rest.p++;
	return rest.p - t->p > 2 && starts(&rest, ":]") ? (size_t)(rest.p - t->p) + 2 : 0;
}

static void put_in_class(struct translator *t)
{
	if (posix_len(t)) {
		copy(t, posix_len(t));
		return;
	}
	if (*t->p == '[' || (*t->p == '-' && is_set_escape(t->p + 1, t->end)))
		buf_put_str(t->out, "\\");
	t->in_class = *t->p != ']';
	copy(t, 1);
}

/* Returns false if the group starts comments or verbs, whose text cannot be translated. */
static bool open_group(struct translator *t)
{
	if (starts(t, "(?#") || starts(t, "(*"))
		return false;
	if (starts(t, "(?"))
		for (const char *p = t->p + 2; p < t->end && *p && strchr(FLAGS, *p); p++) {
			if (*p == 'x')
				return false;
			t->has_dotall |= *p == 's';
			t->is_caseless |= *p == 'i';
		}
	copy(t, 1);
	return true;
}

static size_t count_caseless(struct translator t)
{
	bool is_caseless = false;
	size_t cnt = 0;

	for (; t.p < t.end; t.p++) {
		for (const char *p = t.p + 2;
		     starts(&t, "(?") && p < t.end && *p && strchr(FLAGS, *p); p++)
			is_caseless |= *p == 'i';
		if (!is_caseless || *t.p != '-' || t.end - t.p < 4)
			continue;
		if ((uint8_t)t.p[1] >= 0xf0 || (uint8_t)t.p[2] >= 0xf0 ||
		    (t.p[1] == '\\' && t.p[3] == '{') || starts(&t, "-\\ud") || starts(&t, "-\\uD"))
			cnt += 17;
		else
			cnt += (uint8_t)t.p[1] >= 0xe0 || starts(&t, "-\\u");
	}
	return cnt;
}

size_t pattern_ecma_translate(const char *text, size_t len, struct buf *out)
{
	struct translator t = { .p = text, .end = text + len, .out = out };
	size_t cnt = count_caseless(t);

	while (t.p < t.end) {
		if (*t.p == '\\') {
			put_escape(&t);
		} else if (t.in_class) {
			put_in_class(&t);
		} else if (*t.p == '[') {
			t.in_class = true;
			copy(&t, 1);
			/* PCRE2 would take [.a.] for a POSIX collating element. */
			if (starts(&t, ".") || starts(&t, ":") || starts(&t, "="))
				buf_put_str(out, "\\");
		} else if (*t.p == '.' && !t.has_dotall) {
			replace(&t, 1, "[^\\n\\r\\u2028\\u2029]");
		} else if (*t.p != '(') {
			copy(&t, 1);
		} else if (!open_group(&t)) {
			copy(&t, len);
		}
	}
	return cnt;
}
