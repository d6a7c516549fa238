#include "programs/client/text.h"

#include "lib/record/json_text.h"

bool text_line(const struct buf *text, size_t *pos, struct word *ret)
{
	const char *begin = (const char *)text->data + *pos, *end;

	if (*pos >= text->len)
		return false;
	end = memchr(begin, '\n', text->len - *pos);
	ret->text = begin;
	ret->len = end ? (size_t)(end - begin) : text->len - *pos;
	*pos += ret->len + 1;
	return true;
}

size_t text_line_cnt(const struct buf *text)
{
	struct word line;
	size_t cnt = 0;

	for (size_t pos = 0; text_line(text, &pos, &line);)
		cnt++;
	return cnt;
}

bool text_word(struct word *line, struct word *ret)
{
	const char *end;

	while (line->len && *line->text == ' ') {
		line->text++;
		line->len--;
	}
	if (!line->len)
		return false;
	end = memchr(line->text, ' ', line->len);
	ret->text = line->text;
	ret->len = end ? (size_t)(end - line->text) : line->len;
	line->text += ret->len;
	line->len -= ret->len;
	return true;
}

void text_split(struct word whole, struct word *ret_name, struct word *ret_value)
{
	const char *sign = memchr(whole.text, '=', whole.len);

	*ret_name = whole;
	*ret_value = (struct word){ .text = "" };
	if (!sign)
		return;
	ret_name->len = (size_t)(sign - whole.text);
	*ret_value = (struct word){ sign + 1, whole.len - ret_name->len - 1 };
}

struct word text_value(struct word line, const char *name)
{
	struct word w, found, value;

	while (text_word(&line, &w)) {
		text_split(w, &found, &value);
		if (word_is(found, name))
			return value;
	}
	return (struct word){ .text = "" };
}

struct word text_status_value(struct word line, const char *name)
{
	/* The hot keys that end the line may contain anything. */
	const char *keys = memmem(line.text, line.len, " unordered=", strlen(" unordered="));

	if (keys)
		line.len = (size_t)(keys - line.text);
	return text_value(line, name);
}

struct word text_status_state(struct word line)
{
	return text_status_value(line, "state");
}

struct word text_setting(const struct buf *text, const char *name)
{
	struct word line, found, value;
	size_t pos = 0;

	while (text_line(text, &pos, &line)) {
		text_split(line, &found, &value);
		if (word_is(found, name))
			return value;
	}
	return (struct word){ .text = "" };
}

uint64_t word_uint(struct word w)
{
	uint64_t v = 0;

	for (size_t i = 0; i < w.len; i++) {
		if (w.text[i] < '0' || w.text[i] > '9')
			return 0;
		v = v * 10 + (uint64_t)(w.text[i] - '0');
	}
	return v;
}

bool word_is_int(struct word w)
{
	size_t i = w.len && *w.text == '-';

	if (i == w.len || (w.text[i] == '0' && w.len > i + 1))
		return false;
	for (; i < w.len; i++)
		if (w.text[i] < '0' || w.text[i] > '9')
			return false;
	return true;
}

void word_put(struct word w, struct buf *out)
{
	json_put_string(out, w.text, w.len);
}

static bool is_list(struct word name)
{
	return word_is(name, "replicas") || word_is(name, "isr") || word_is(name, "elr") ||
	       word_is(name, "unordered");
}

/* A topic, rack, link, key or identity may look like a number. */
static bool is_text(struct word name)
{
	return word_is(name, "topic") || word_is(name, "rack") || word_is(name, "mirror") ||
	       word_is(name, "unordered") || word_is(name, "topic_instance");
}

static void put_scalar(struct word name, struct word w, struct buf *out)
{
	if (word_is_int(w) && !is_text(name))
		buf_put(out, w.text, w.len);
	else
		word_put(w, out);
}

void text_put_words(struct word line, struct buf *out)
{
	struct word w, name, value;
	char mark = '{';

	while (text_word(&line, &w)) {
		text_split(w, &name, &value);
		buf_put_u8(out, (uint8_t)mark);
		mark = ',';
		word_put(name, out);
		buf_put_u8(out, ':');
		if (!is_list(name)) {
			put_scalar(name, value, out);
			continue;
		}
		/* The keys end the line and may contain spaces. */
		if (word_is(name, "unordered")) {
			value.len += line.len;
			line.len = 0;
		}
		buf_put_u8(out, '[');
		while (value.len) {
			const char *comma = memchr(value.text, ',', value.len);
			struct word item = { value.text,
					     comma ? (size_t)(comma - value.text) : value.len };

			put_scalar(name, item, out);
			value.text += item.len + (comma != NULL);
			value.len -= item.len + (comma != NULL);
			if (comma)
				buf_put_u8(out, ',');
		}
		buf_put_u8(out, ']');
	}
	buf_put_str(out, mark == '{' ? "{}" : "}");
}

void text_put_lines(const struct buf *text, struct buf *out)
{
	struct word line;
	size_t pos = 0;
	char mark = '[';

	while (text_line(text, &pos, &line)) {
		buf_put_u8(out, (uint8_t)mark);
		text_put_words(line, out);
		mark = ',';
	}
	buf_put_str(out, mark == '[' ? "[]" : "]");
}

void text_put_settings(const struct buf *text, struct buf *out)
{
	struct word line, name, value;
	size_t pos = 0;
	char mark = '{';

	while (text_line(text, &pos, &line)) {
		text_split(line, &name, &value);
		buf_put_u8(out, (uint8_t)mark);
		word_put(name, out);
		buf_put_u8(out, ':');
		word_put(value, out);
		mark = ',';
	}
	buf_put_str(out, mark == '{' ? "{}" : "}");
}

static bool put_setting(struct scan *s, const struct scan_value *name, struct buf *out)
{
	struct scan_value value;
	size_t begin = out->len;

	if (!scan_value(s, &value))
		return false;
	if (value.type == SCAN_OBJECT || value.type == SCAN_ARRAY)
		return scan_fail(s, "a setting must be a string or a number");
	scan_decode(name, out);
	if (memchr(out->data + begin, '=', out->len - begin))
		return scan_fail(s, "a setting name must not contain '='");
	buf_put_u8(out, '=');
	/* null becomes an empty value, which resets the setting to its default. */
	if (value.type == SCAN_STRING)
		scan_decode(&value, out);
	else if (value.type != SCAN_NULL)
		buf_put(out, value.text, value.len);
	if (memchr(out->data + begin, '\n', out->len - begin))
		return scan_fail(s, "a setting must not contain a newline");
	buf_put_u8(out, '\n');
	return true;
}

bool text_take_settings(struct scan *s, struct buf *out)
{
	struct scan_value name;

	if (scan_peek(s) == 'n')
		return scan_value(s, &name);
	scan_open(s, '{');
	while (scan_member(s, &name))
		if (!put_setting(s, &name, out))
			return false;
	return !s->why;
}
