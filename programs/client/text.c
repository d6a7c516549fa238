#include "programs/client/text.h"

#include "lib/record/json_text.h"

size_t text_line_cnt(const struct buf *text)
{
	struct word line;
	size_t cnt = 0;

	for (size_t pos = 0; text_line(text, &pos, &line);)
		cnt++;
	return cnt;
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
