#include "raft/metadata/setting.h"

#include "lib/base/duration.h"
#include "lib/base/word_parse.h"

#include <errno.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <strings.h>

/* Names in sentences are cut to so many bytes. */
#define NAME_SHOWN_MAX 64
#define NAME_COMPARED_MAX 63

#define SIZE_FORM "a number with the unit B, kB, MB, GB, TB, KiB, MiB, GiB or TiB, such as 10GiB"
#define DIGITS "0123456789"
/* With this many digits, a fraction times the largest unit fits into 64 bits. */
#define FRACTION_DIGITS_MAX 6U

const char *const setting_booleans[] = { "false", "true", NULL };

static int shown(size_t len)
{
	return (int)MIN(len, (size_t)NAME_SHOWN_MAX);
}

/* Strict: an optional minus and digits, nothing else. */
static bool parse_num(const char *text, size_t len, int64_t *ret)
{
	struct word digits = { text, len };
	bool negative = word_take_prefix(&digits, "-");
	uint64_t v;

	if (word_parse_uint(digits, (uint64_t)INT64_MAX + negative, &v))
		return false;
	*ret = negative ? (int64_t)(0 - v) : (int64_t)v;
	return true;
}

/* Returns 0 for an unknown unit. As in dd, K, M, G and T are powers of 1,024. */
static int64_t bytes_of(const char *unit)
{
	static const char prefixes[] = "KMGT";
	const char *prefix = *unit ? strchr(prefixes, strcmp(unit, "kB") ? *unit : 'K') : NULL;
	int64_t bytes = 1, base = 1024;

	if (!prefix)
		return !strcmp(unit, "B");
	if (!strcmp(unit + 1, "B"))
		base = 1000;
	else if (unit[1] && strcmp(unit + 1, "iB") != 0)
		return 0;
	for (const char *p = prefixes; p <= prefix; p++)
		bytes *= base;
	return bytes;
}

/* Rounds up to a byte. Fails with -EINVAL, or with -ERANGE above INT64_MAX. */
static int parse_size(const char *text, int64_t *ret_bytes)
{
	const char *point = text + strspn(text, DIGITS);
	size_t fraction_len = *point == '.' ? strspn(point + 1, DIGITS) : 0;
	int64_t unit = bytes_of(fraction_len ? point + 1 + fraction_len : point);
	int64_t bytes = 0, fraction = 0, scale = 1;

	if (point == text || !unit || fraction_len > FRACTION_DIGITS_MAX)
		return -EINVAL;
	for (; text < point; text++)
		if (ckd_mul(&bytes, bytes, 10) || ckd_add(&bytes, bytes, (*text - '0') * unit))
			return -ERANGE;
	for (size_t i = 1; i <= fraction_len; i++, scale *= 10)
		fraction = fraction * 10 + (point[i] - '0');
	if (ckd_add(&bytes, bytes, (fraction * unit + scale - 1) / scale))
		return -ERANGE;
	*ret_bytes = bytes;
	return 0;
}

/* Parses a duration or a size with a unit. Returns NULL, or an addition to the error message. */
static const char *parse_with_unit(const struct setting *s, const char *text, size_t len,
				   int64_t *ret)
{
	int64_t unit_ms = setting_unit_ms(s), ms = 0;
	char copy[64];
	int r;

	if ((!unit_ms && s->unit != UNIT_BYTES) || !len || len >= sizeof(copy) ||
	    memchr(text, 0, len))
		return "";
	snprintf(copy, sizeof(copy), "%.*s", (int)len, text);
	if (!copy[strspn(copy, "-0123456789")])
		return "";
	if (!unit_ms) {
		r = parse_size(copy, ret);
		return r == -EINVAL ? "; a size is " SIZE_FORM : r ? "" : NULL;
	}
	r = duration_parse(copy, &ms);
	if (r)
		return r == -EINVAL ? "; a duration is " DURATION_FORM
				    : "; a duration with a unit is limited to 100 years";
	if (ms % unit_ms)
		return "; the duration must be a whole number of this setting's units";
	*ret = ms / unit_ms;
	return NULL;
}

/* "0.5", ".5", "1": digits behind the sixth do not count. */
static bool parse_ratio(const char *text, size_t len, int64_t *ret)
{
	int64_t v = 0, unit = RATIO_ONE;
	bool has_point = false, has_digit = false;

	for (size_t i = 0; i < len && v <= RATIO_ONE; i++) {
		int digit = text[i] - '0';

		if (text[i] == '.' && !has_point) {
			has_point = true;
			continue;
		}
		if (digit < 0 || digit > 9)
			return false;
		has_digit = true;
		if (has_point)
			unit /= 10;
		v = (has_point ? v : v * 10) + digit * unit;
	}
	*ret = v;
	return has_digit && v <= RATIO_ONE;
}

static bool parse_choice(const struct setting *s, const char *text, size_t len, int64_t *ret)
{
	for (const char *const *b = setting_booleans; *b; b++)
		if (strlen(*b) == len && !strncasecmp(*b, text, len))
			text = *b;
	for (const char *const *a = s->aliases; a && *a; a += 2) {
		if (!word_is((struct word){ text, len }, a[0]))
			continue;
		text = a[1];
		len = strlen(text);
		break;
	}
	for (unsigned i = 0; s->choices[i]; i++) {
		if (!word_is((struct word){ text, len }, s->choices[i]))
			continue;
		*ret = (int64_t)i;
		return true;
	}
	return false;
}

int setting_parse(const struct setting *s, const char *text, size_t len, int64_t *ret,
		  char ret_sentence[SENTENCE_MAX])
{
	const char *hint = NULL;
	struct buf bounds;
	int64_t v = 0;
	bool ok = false;

	switch (s->type) {
	case SETTING_NUM:
		if (!parse_num(text, len, &v))
			hint = parse_with_unit(s, text, len, &v);
		ok = !hint && setting_is_valid(s, v);
		break;
	case SETTING_RATIO:
		ok = parse_ratio(text, len, &v);
		break;
	case SETTING_CHOICE:
		ok = parse_choice(s, text, len, &v);
		break;
	case SETTING_TEXT:
		ok = len <= (uint64_t)s->max;
		break;
	}
	if (ok) {
		*ret = v;
		return 0;
	}
	buf_init(&bounds);
	setting_print_bounds(s, &bounds);
	sentence_refuse(ret_sentence, "%s must be %.*s, not \"%.*s\"%s", s->name, (int)bounds.len,
			(const char *)bounds.data, shown(len), text, hint ? hint : "");
	buf_fini(&bounds);
	return -EINVAL;
}

bool setting_is_valid(const struct setting *s, int64_t value)
{
	PRE(s->type != SETTING_TEXT);
	if (s->type == SETTING_NUM)
		return value >= s->min && value <= s->max && (value || !s->is_nonzero);
	if (s->type == SETTING_RATIO)
		return value >= 0 && value <= RATIO_ONE;
	for (int64_t i = 0; s->choices[i]; i++)
		if (i == value)
			return true;
	return false;
}

/* As short as it can be written. */
static void print_ratio(int64_t value, struct buf *out)
{
	int digits = 6;

	PRE(value >= 0 && value <= RATIO_ONE);
	buf_printf(out, "%" PRId64, value / RATIO_ONE);
	value %= RATIO_ONE;
	if (!value)
		return;
	for (; value % 10 == 0; value /= 10)
		digits--;
	buf_printf(out, ".%0*" PRId64, digits, value);
}

void setting_print(const struct setting *s, int64_t value, const char *text, struct buf *out)
{
	switch (s->type) {
	case SETTING_NUM:
		buf_printf(out, "%s=%" PRId64 "\n", s->name, value);
		break;
	case SETTING_RATIO:
		buf_printf(out, "%s=", s->name);
		print_ratio(value, out);
		buf_put_u8(out, '\n');
		break;
	case SETTING_CHOICE:
		PRE(setting_is_valid(s, value));
		buf_printf(out, "%s=%s\n", s->name, s->choices[value]);
		break;
	case SETTING_TEXT:
		buf_printf(out, "%s=%s\n", s->name, text ? text : "");
		break;
	}
}

void setting_print_bounds(const struct setting *s, struct buf *out)
{
	switch (s->type) {
	case SETTING_NUM:
		if (s->min == s->max)
			buf_printf(out, "%" PRId64 " only", s->min);
		else if (s->is_nonzero && s->min == -1)
			buf_printf(out, "-1 or 1 to %" PRId64, s->max);
		else
			buf_printf(out, "%" PRId64 " to %" PRId64, s->min, s->max);
		break;
	case SETTING_RATIO:
		buf_put_str(out, "0 to 1");
		break;
	case SETTING_CHOICE:
		for (unsigned i = 0; s->choices[i]; i++)
			buf_printf(out, "%s%s", i ? " | " : "", s->choices[i]);
		if (!s->choices[1])
			buf_put_str(out, " only");
		break;
	case SETTING_TEXT:
		buf_printf(out, "at most %" PRId64 " bytes", s->max);
		break;
	}
}

int setting_find(const struct setting *table, size_t cnt, const char *name, size_t len)
{
	for (size_t i = 0; i < cnt; i++)
		if (strlen(table[i].name) == len && !memcmp(table[i].name, name, len))
			return (int)i;
	return -1;
}

const struct setting_refusal *setting_find_refusal(const struct setting_refusal *table, size_t cnt,
						   const char *name, size_t name_len,
						   const char *value, size_t value_len)
{
	for (const struct setting_refusal *r = table; r < table + cnt; r++)
		if (word_is((struct word){ name, name_len }, r->name) &&
		    (!r->value || word_is((struct word){ value, value_len }, r->value)))
			return r;
	return NULL;
}

unsigned setting_distance(const char *a, size_t a_len, const char *b, size_t b_len)
{
	/* Three rows of the classic table: a swap looks two rows back. */
	unsigned rows[3][NAME_COMPARED_MAX + 1];

	a_len = MIN(a_len, (size_t)NAME_COMPARED_MAX);
	b_len = MIN(b_len, (size_t)NAME_COMPARED_MAX);
	for (unsigned j = 0; j <= b_len; j++)
		rows[0][j] = j;
	for (unsigned i = 1; i <= a_len; i++) {
		unsigned *row = rows[i % 3], *above = rows[(i + 2) % 3];
		unsigned *two_above = rows[(i + 1) % 3];

		row[0] = i;
		for (unsigned j = 1; j <= b_len; j++) {
			unsigned d = above[j - 1] + (a[i - 1] != b[j - 1]);

			d = MIN(d, MIN(above[j], row[j - 1]) + 1);
			if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
				d = MIN(d, two_above[j - 2] + 1);
			row[j] = d;
		}
	}
	return rows[a_len % 3][b_len];
}

const char *setting_nearest(const struct setting *table, size_t cnt, const char *name, size_t len)
{
	const char *nearest = NULL;
	unsigned best = (unsigned)MAX(MIN(len, (size_t)NAME_COMPARED_MAX) / 3, (size_t)1) + 1;

	for (size_t i = 0; i < cnt; i++) {
		unsigned d = setting_distance(name, len, table[i].name, strlen(table[i].name));

		if (d >= best)
			continue;
		best = d;
		nearest = table[i].name;
	}
	return nearest;
}

int setting_refuse_unknown(const struct setting *table, size_t cnt,
			   const struct setting_refusal *refusals, size_t refusal_cnt,
			   const char *name, size_t len, char ret_sentence[SENTENCE_MAX])
{
	const struct setting_refusal *r =
		setting_find_refusal(refusals, refusal_cnt, name, len, "", 0);
	const char *nearest;

	if (r)
		return sentence_refuse(ret_sentence, "%s: %s", r->name, r->why);
	for (const struct setting *s = table; s < table + cnt; s++)
		if (s->broker_name && strlen(s->broker_name) == len &&
		    !memcmp(s->broker_name, name, len))
			return sentence_refuse(ret_sentence,
					       "%s is a broker setting; here its name is %s",
					       s->broker_name, s->name);
	nearest = setting_nearest(table, cnt, name, len);
	if (nearest)
		return sentence_refuse(ret_sentence,
				       "unknown setting \"%.*s\"; settings are listed by cat config"
				       " (did you mean \"%s\"?)",
				       shown(len), name, nearest);
	return sentence_refuse(ret_sentence,
			       "unknown setting \"%.*s\"; settings are listed by cat config",
			       shown(len), name);
}

static bool ends_line(char c)
{
	return c == '\n' || c == '\r';
}

int setting_next_line(const char *text, size_t len, size_t *pos, struct setting_line *ret,
		      char ret_sentence[SENTENCE_MAX])
{
	while (*pos < len) {
		struct word line = { text + *pos, 0 }, name, value;
		const char *equals;

		while (*pos < len && !ends_line(text[*pos]))
			++*pos, line.len++;
		/* With the blank lines behind it, so that who wants one line sees that it is. */
		while (*pos < len && ends_line(text[*pos]))
			++*pos;
		/* Each of several concatenated files may start with a byte-order mark. */
		line = word_trim(word_skip_bom(line), WORD_SPACES);
		if (!line.len || *line.text == '#')
			continue;
		if (memchr(line.text, '\0', line.len))
			return sentence_refuse(ret_sentence,
					       "a line contains a NUL byte; use UTF-8");
		equals = memchr(line.text, '=', line.len);
		if (!equals || equals == line.text)
			return sentence_refuse(ret_sentence, "\"%.*s\" is not name=value",
					       shown(line.len), line.text);
		name = (struct word){ line.text, (size_t)(equals - line.text) };
		value = word_trim((struct word){ equals + 1, line.len - name.len - 1 },
				  WORD_SPACES);
		*ret = (struct setting_line){ .name = name.text,
					      .name_len = word_trim(name, WORD_SPACES).len,
					      .value = value.text,
					      .value_len = value.len };
		return 1;
	}
	return 0;
}

int setting_change_parse(const struct setting_rules *rules, const struct setting_line *l,
			 struct setting_change *ret, char ret_sentence[SENTENCE_MAX])
{
	int idx = setting_find(rules->table, rules->cnt, l->name, l->name_len), err = 0;
	struct setting_change c = { .setting = (unsigned)idx, .reset = !l->value_len };

	if (idx < 0)
		return setting_refuse_unknown(rules->table, rules->cnt, rules->refusals,
					      rules->refusal_cnt, l->name, l->name_len,
					      ret_sentence);
	if (!c.reset && rules->table[idx].type == SETTING_TEXT) {
		c.text = l->value;
		c.text_len = l->value_len;
		err = rules->check_text(c.setting, c.text, c.text_len, ret_sentence);
	} else if (!c.reset) {
		err = setting_parse(&rules->table[idx], l->value, l->value_len, &c.num,
				    ret_sentence);
	}
	if (!err)
		*ret = c;
	return err;
}

int setting_changes_parse(const struct setting_rules *rules, const char *text, size_t len,
			  struct setting_change *ret_changes, unsigned *ret_cnt,
			  char ret_sentence[SENTENCE_MAX])
{
	struct setting_change changes[UINT8_MAX], change = { 0 };
	bool seen[UINT8_MAX] = { 0 };
	struct setting_line line = { 0 };
	size_t pos = 0;
	int more, err;

	while ((more = setting_next_line(text, len, &pos, &line, ret_sentence)) > 0) {
		err = setting_change_parse(rules, &line, &change, ret_sentence);
		if (err)
			return err;
		changes[change.setting] = change;
		seen[change.setting] = true;
	}
	if (more < 0)
		return more;
	*ret_cnt = 0;
	for (unsigned i = 0; i < rules->cnt; i++)
		if (seen[i])
			ret_changes[(*ret_cnt)++] = changes[i];
	return 0;
}

int setting_change_check(const struct setting_rules *rules, const struct setting_change *change,
			 char ret_sentence[SENTENCE_MAX])
{
	const struct setting *s;

	if (change->setting >= rules->cnt)
		return sentence_refuse(ret_sentence, "no such setting");
	s = &rules->table[change->setting];
	if (s->type == SETTING_TEXT)
		return rules->check_text(change->setting, change->text, change->text_len,
					 ret_sentence);
	if (!change->reset && !setting_is_valid(s, change->num))
		return sentence_refuse(ret_sentence, "%s: %lld is out of range", s->name,
				       (long long)change->num);
	return 0;
}
